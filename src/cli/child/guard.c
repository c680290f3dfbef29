/*
 * The guard of the commands we start.
 *
 * The parent-death signal reaches only the process a worker started, not what that started. The guard reads the groups
 * from a pipe; when we die the pipe ends and the guard kills them all, and removes our folder. A command enters itself
 * before it becomes its program, so no instant is left uncovered; it is taken out as soon as its group
 * is empty or has been killed.
 */
#include "guard.h"

#include "base/os/process.h"
#include "cli/folder.h"
#include "descendants.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

/* One message of the pipe; smaller than PIPE_BUF, so writes do not mix. */
struct message {
  int32_t group;
  int32_t add;
};

static void send_message(int fd, pid_t group, bool add) {
  struct message message = {(int32_t)group, add};
  int before = errno;
  while (write(fd, &message, sizeof(message)) < 0 && errno == EINTR) {}
  errno = before;
}

void guard_add(const struct guard *guard, pid_t group) { send_message(guard->fd, group, true); }

void guard_remove(const struct guard *guard, pid_t group) {
  send_message(guard->fd, group, false);
}

static void note(int32_t *groups, const struct message *message) {
  for (size_t i = 0; i < GUARD_GROUPS_MAX; i++) {
    if (groups[i] != (message->add ? 0 : message->group)) continue;
    groups[i] = message->add ? message->group : 0;
    return;
  }
}

/* Away from our terminal and output: whoever waits for the end of our pipe must not wait for the guard. */
static void detach(void) {
  setsid();
  os_set_process_name("ff-run-guard");
  signal(SIGINT, SIG_IGN);
  signal(SIGTERM, SIG_IGN);
  signal(SIGHUP, SIG_IGN);
  int null = open("/dev/null", O_RDWR);
  for (int fd = 0; null >= 0 && fd <= 2; fd++) dup2(null, fd);
  if (null > 2) close(null);
}

static _Noreturn void watch(int fd, const char *folder) {
  static int32_t groups[GUARD_GROUPS_MAX];
  struct message message;
  pid_t session = getsid(0);
  bool has_commands = false;
  detach();
  for (;;) {
    ssize_t got = read(fd, &message, sizeof(message));
    if (got == (ssize_t)sizeof(message)) note(groups, &message);
    else if (got >= 0 || errno != EINTR) break;
  }
  for (size_t i = 0; i < GUARD_GROUPS_MAX; i++) has_commands |= groups[i] > 1;
  /* The first search needs living parents. The second finds a process that has changed its group meanwhile. */
  if (has_commands) descendants_kill_all(getpid(), session);
  for (size_t i = 0; i < GUARD_GROUPS_MAX; i++)
    if (groups[i] > 1) kill(-groups[i], SIGKILL);
  if (has_commands) descendants_kill_all(getpid(), session);
  folder_remove(folder);
  _exit(0);
}

bool guard_start(struct guard *guard, const char *folder) {
  int ends[2];
  *guard = (struct guard){.fd = -1};
  if (!first_process_split() || !os_pipe(ends)) return false;
  fflush(NULL);
  guard->pid = fork();
  if (guard->pid == 0) {
    close(ends[1]);
    watch(ends[0], folder);
  }
  close(ends[0]);
  guard->fd = ends[1];
  return guard->pid > 0;
}

void guard_stop(struct guard *guard) {
  if (guard->pid <= 0) return;
  close(guard->fd);
  while (waitpid(guard->pid, NULL, 0) < 0 && errno == EINTR) {}
  *guard = (struct guard){.fd = -1};
}
