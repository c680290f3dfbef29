/*
 * The parts of cli/child that `ff dev` and the client commands need, on Windows.
 */
#include "cli/args.h"

#include "base/os/process.h"
#include "base/os/wait.h"
#include "base/os/wakeup.h"
#include "cli/child/child.h"
#include "cli/child/signals.h"

enum { LOOK_MS = 50 };

/* ---- signals: the C library reports Ctrl-C as SIGINT ---- */

static struct {
  void (*handler)(int number);
  bool once;
} caught[NSIG];
static int signal_fd = -1;

static void dispatch(int number) {
  if (!caught[number].once) signal(number, dispatch);
  caught[number].handler(number);
}

void cli_signals_begin(void) {}

void cli_signal_catch(int number, void (*handler)(int number), bool once) {
  if (number == SIGHUP) number = SIGBREAK; /* Ctrl-Break, and closing the console */
  caught[number].handler = handler;
  caught[number].once = once;
  signal(number, dispatch);
}

static void report_signal(int number) {
  (void)number;
  os_wakeup_signal(signal_fd);
}

int cli_signals_open(void) {
  signal_fd = os_wakeup_open();
  cli_signal_catch(SIGINT, report_signal, false);
  cli_signal_catch(SIGHUP, report_signal, false);
  return signal_fd;
}

unsigned cli_signals_take(int fd) { return os_wakeup_take(fd); }

/* ---- the guard: os_spawn_owned does its job ---- */

bool guard_start(struct guard *guard, const char *folder) {
  (void)folder;
  *guard = (struct guard){.fd = -1};
  return true;
}

void guard_stop(struct guard *guard) { (void)guard; }

/* ---- output: os_poll cannot wait for a pipe, so a thread copies the pipe to a socket ---- */

static struct {
  int pipe[2], sockets[2];
} output;

static void *copy_output(void *unused) {
  char bytes[4096];
  for (int got; (got = read(output.pipe[0], bytes, sizeof bytes)) > 0;)
    if (os_send(output.sockets[1], bytes, (size_t)got) < 0) break;
  close(output.pipe[0]);
  os_socket_close(output.sockets[1]);
  return unused;
}

/* There is only one pipe, from the server. */
bool child_pipe(int *ours, int *theirs, bool we_read) {
  pthread_t thread;
  (void)we_read;
  if (!os_pipe(output.pipe) || !os_socket_pair(output.sockets) ||
      !os_socket_set_blocking(output.sockets[1]) ||
      (errno = os_thread_create(&thread, NULL, copy_output, NULL)))
    return false;
  pthread_detach(thread);
  *ours = output.sockets[0];
  *theirs = output.pipe[1];
  return true;
}

ssize_t child_read(int fd, void *bytes, size_t size) { return os_recv(fd, bytes, size); }

void child_close(int *fd) {
  if (*fd == output.pipe[1]) {
    close(*fd);
    output.pipe[1] = -2;
  } else {
    os_socket_close(*fd);
  }
  *fd = -1;
}

/* ---- the process ---- */

int child_start(struct child *child, const struct guard *guard,
                const struct child_program *program) {
  *child = (struct child){.pidfd = -1, .guard = guard, .kill_at = INT64_MAX};
  if (!guard) return ENOTSUP; /* a shell */
  child->pid = os_spawn_owned(program->path, program->argv, program->files[1], program->files[2]);
  return child->pid < 0 ? errno : 0;
}

void child_end(struct child *child, int64_t grace_ms) {
  if (!child->ending && !os_process_interrupt((int)child->pid)) grace_ms = 0;
  int64_t kill_at = cli_monotonic_ms() + grace_ms;
  if (kill_at < child->kill_at) child->kill_at = kill_at;
  child->ending = true;
}

/* The output ends when the process does. */
int child_watch(struct child *child, const struct child_care *care) {
  while (care->count && *care->streams[0].fd >= 0) {
    struct pollfd stream = {.fd = (SOCKET)*care->streams[0].fd, .events = POLLIN};
    (void)care->look(care->user);
    if (cli_monotonic_ms() >= child->kill_at) os_process_kill((int)child->pid);
    if (os_poll(&stream, 1, LOOK_MS) > 0) care->streams[0].take(care->user);
  }
  return os_process_wait((int)child->pid);
}
