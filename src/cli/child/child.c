/*
 * Starts, watches, stops and reaps one command.
 *
 * A command has finished when its process group is empty and it has no other descendants (descendants.h). The group's
 * ID can't be reused while it has a process, and the group is signalled for only a few seconds after it was last
 * seen.
 */
#include "child.h"

#include "base/os/process.h"
#include "cli/args.h"
#include "shield.h"
#include "signals.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

enum { STREAMS_MAX = 4, BLIND_MS = 20, ENDING_MS = 100, KILLED_MS = 200, POLL_MAX_MS = 3600000 };

/* ---- pipes ---- */

bool child_pipe(int *ours, int *theirs, bool we_read) {
  int ends[2];
  if (!os_pipe(ends)) return false;
  for (int i = 0; i < 2; i++) {
    if (ends[i] > 3) continue;
    int moved = fcntl(ends[i], F_DUPFD_CLOEXEC, 4);
    close(ends[i]);
    ends[i] = moved;
  }
  *ours = ends[!we_read];
  *theirs = ends[we_read];
  if (*ours >= 0 && *theirs >= 0) return fcntl(*ours, F_SETFL, O_NONBLOCK) == 0;
  child_close(ours);
  child_close(theirs);
  errno = EMFILE;
  return false;
}

ssize_t child_read(int fd, void *bytes, size_t size) { return read(fd, bytes, size); }

void child_close(int *fd) {
  if (*fd >= 0) close(*fd);
  *fd = -1;
}

/* Scripts use the descriptors up to 9 for their own files. Sets errno on failure. */
static bool open_lifeline(int *ours, int *theirs) {
  int low = -1;
  if (!child_pipe(ours, &low, true)) return false;
  *theirs = low > 9 ? low : fcntl(low, F_DUPFD_CLOEXEC, 10);
  if (*theirs != low) close(low);
  if (*theirs >= 0) return true;
  child_close(ours);
  errno = EMFILE;
  return false;
}

/* ---- starting ---- */

struct launch {
  const struct child_program *program;
  const struct guard *guard;
  char **shield; /* the shield's arguments; NULL = no shield */
  const char *own_program;
  char *const *environment;
  int lifeline; /* the command's end */
  pid_t parent;
};

static bool place_files(const int files[4]) {
  int null = files[0] < 0 ? open("/dev/null", O_RDONLY | O_CLOEXEC) : files[0];
  if (null < 0) return false;
  if (null > 0 && dup2(null, 0) < 0) return false;
  for (int i = 1; i < 4; i++)
    if (files[i] >= 0 && dup2(files[i], i) < 0) return false;
  return true;
}

/* Runs in the new process, which shares our memory until exec. It may write only its own stack and its error, and
 * may make only async-signal-safe calls. */
static int exec_command(void *user) {
  const struct launch *launch = user;
  if (launch->guard) {
    setpgid(0, 0);
    guard_add(launch->guard, getpid());
    (void)fcntl(launch->lifeline, F_SETFD, 0);
  }
  os_die_with_parent();
  if (getppid() != launch->parent) _exit(127); /* we died before the line above */
  cli_signals_hand_on();
  if (place_files(launch->program->files)) {
    if (launch->shield) execve(launch->own_program, launch->shield, launch->environment);
    os_exec(launch->program->path, launch->program->argv, launch->environment);
  }
  return errno;
}

static int reap(struct child *child) {
  int status = 0;
  while (waitpid(child->pid, &status, 0) < 0 && errno == EINTR) {
  }
  child_close(&child->pidfd);
  child->exited = true;
  return status;
}

int child_start(struct child *child, const struct guard *guard,
                const struct child_program *program) {
  struct launch launch = {.program = program, .guard = guard, .lifeline = -1, .parent = getpid()};
  *child = (struct child){.pidfd = -1, .guard = guard, .lifeline = -1, .kill_at = INT64_MAX};
  if (guard && !open_lifeline(&child->lifeline, &launch.lifeline)) return errno;
  char **marked =
      guard ? descendants_mark(child->mark, guard->pid, launch.lifeline, program->environment)
            : NULL;
  launch.environment = marked ? marked : program->environment;
  if (program->shielded) launch.shield = shield_arguments(program->path, program->argv);
  if (launch.shield) launch.own_program = os_own_program();
  int failed;
  child->pid = os_spawn(exec_command, &launch, &failed);
  free(launch.shield);
  free(marked);
  child_close(&launch.lifeline);
  if (failed) child_close(&child->lifeline);
  if (child->pid > 0 && failed) {
    if (guard) guard_remove(guard, child->pid);
    reap(child);
  }
  if (failed) return failed;
  child->pidfd = os_process_watch(child->pid);
  return 0;
}

bool child_may_start_later(int failed) {
  return failed == EAGAIN || failed == ENOMEM || failed == EMFILE || failed == ENFILE ||
         failed == ENOSPC || failed == ETXTBSY;
}

/* ---- ending ---- */

/* Signals all of the command's processes if it has its own group. */
static void send_signal(const struct child *child, int number) {
  if (child->guard) descendants_signal(child->mark, child->pid, number);
  else if (!child->exited) kill(child->pid, number);
}

void child_end(struct child *child, int64_t grace_ms) {
  if (child->killed) return;
  int64_t kill_at = cli_monotonic_ms() + grace_ms;
  if (kill_at < child->kill_at) child->kill_at = kill_at;
  if (child->ending) return;
  child->ending = true;
  send_signal(child, SIGTERM);
  send_signal(child, SIGCONT); /* a stopped command must receive the signal too */
}

void child_kill(struct child *child) {
  child->ending = true;
  if (!child->killed) child->kill_at = 0;
}

/* ---- watching ---- */

static bool is_open(const struct child_care *care) {
  for (size_t i = 0; i < care->count; i++)
    if (care->streams[i].events == POLLIN && *care->streams[i].fd >= 0) return true;
  return false;
}

/* After asking a group to stop, waits until it closes its output, because all of its processes may need the grace
 * period. */
static bool is_over(const struct child *child, const struct child_care *care) {
  return child->exited &&
         (!child->ending || !is_open(care) || cli_monotonic_ms() >= child->kill_at);
}

static int poll_timeout(const struct child *child, int64_t next) {
  int64_t now = cli_monotonic_ms();
  if (child->kill_at < next) next = child->kill_at;
  if (child->pidfd < 0 && !child->exited && next > now + BLIND_MS) next = now + BLIND_MS;
  if (child->ending && next > now + ENDING_MS) next = now + ENDING_MS; /* no event would wake us */
  if (next == INT64_MAX) return -1;
  return next <= now ? 0 : next - now > POLL_MAX_MS ? POLL_MAX_MS : (int)(next - now);
}

static void take_all(const struct child_care *care) {
  for (size_t i = 0; i < care->count; i++)
    if (care->streams[i].events == POLLIN && *care->streams[i].fd >= 0)
      care->streams[i].take(care->user);
}

static void read_lifeline(struct child *child) {
  char bytes[64];
  ssize_t got = child->lifeline < 0 ? -1 : read(child->lifeline, bytes, sizeof bytes);
  if (got == 0) child_close(&child->lifeline);
  if (got > 0 && !child->leftovers_since) child->leftovers_since = cli_monotonic_ms();
}

static void wait_once(struct child *child, const struct child_care *care, int64_t next) {
  struct pollfd fds[STREAMS_MAX + 4];
  for (size_t i = 0; i < care->count; i++)
    fds[i] = (struct pollfd){*care->streams[i].fd, care->streams[i].events, 0};
  fds[care->count] = (struct pollfd){child->lifeline, POLLIN, 0};
  fds[care->count + 1] = (struct pollfd){child->pidfd, POLLIN, 0};
  for (size_t i = 0; i < 2; i++)
    fds[care->count + 2 + i] = (struct pollfd){child->ending ? -1 : care->wake[i], POLLIN, 0};
  if (os_poll(fds, care->count + 4, poll_timeout(child, next)) <= 0) return;
  for (size_t i = 0; i < care->count; i++)
    if (fds[i].revents) care->streams[i].take(care->user);
  if (fds[care->count].revents) read_lifeline(child);
}

/* Searches outside the group only if some process still has one of the command's pipes. */
static bool has_processes(struct child *child, const struct child_care *care) {
  if (os_group_is_running(child->pid)) return true;
  read_lifeline(child);
  take_all(care);
  return (child->lifeline >= 0 || is_open(care)) && descendants_are_running(child->mark);
}

static bool are_leftovers_overdue(struct child *child) {
  int64_t now = cli_monotonic_ms();
  if (atomic_load(&child->awaited_count)) child->leftovers_since = now;
  child->had_leftovers = now >= child->leftovers_since + CHILD_LEFTOVER_MS;
  return child->had_leftovers;
}

/* Waits for the processes that an exited command has left. Returns false if some are still running. */
static bool await_leftovers(struct child *child, const struct child_care *care) {
  if (!child->leftovers_since) child->leftovers_since = cli_monotonic_ms();
  for (int64_t pause_ms = 1; has_processes(child, care);) {
    int64_t next = care->look(care->user), now = cli_monotonic_ms();
    if (child->ending || are_leftovers_overdue(child)) return false;
    wait_once(child, care, next < now + pause_ms ? next : now + pause_ms);
    if (pause_ms < ENDING_MS) pause_ms *= 2;
  }
  return true;
}

int child_watch(struct child *child, const struct child_care *care) {
  int status = 0;
  bool is_empty = false;
  for (;;) {
    int64_t next = child->exited && !child->ending ? 0 : care->look(care->user);
    bool awaits_jobs = child->leftovers_since && !child->exited && !child->ending;
    /* No event marks the time limit of the jobs, and there may have been no descriptor left to wake us. */
    if ((awaits_jobs || care->wake[0] < 0) && next > cli_monotonic_ms() + ENDING_MS)
      next = cli_monotonic_ms() + ENDING_MS;
    if (is_over(child, care)) break;
    if (awaits_jobs && are_leftovers_overdue(child)) {
      send_signal(child, SIGKILL);
      (void)reap(child);
      status = CHILD_LEFTOVER_STATUS << 8;
      break;
    }
    if (cli_monotonic_ms() >= child->kill_at) {
      send_signal(child, SIGKILL);
      child->killed = true;
      child->kill_at = cli_monotonic_ms() + KILLED_MS;
    }
    wait_once(child, care, next);
    if (child->exited || !os_child_has_exited(child->pid)) continue;
    status = reap(child);
    if (!child->guard || child->ending || !WIFEXITED(status)) continue;
    is_empty = await_leftovers(child, care);
    if (!is_empty && !status) status = CHILD_LEFTOVER_STATUS << 8;
  }
  if (child->guard) {
    if (is_empty) kill(-child->pid, SIGKILL);
    else send_signal(child, SIGKILL);
    guard_remove(child->guard, child->pid);
  }
  child_close(&child->lifeline);
  take_all(care);
  return status;
}
