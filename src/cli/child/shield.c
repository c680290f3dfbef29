/*
 * Starts one command, waits for it, and exits in the same way. Signals to the group reach the command directly.
 */
#include "shield.h"

#include "base/os/process.h"
#include "cli/args.h"

#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

static char name[] = "ff-shield";
static bool is_known; /* main() handles shield arguments; any other program would restart */

char **shield_arguments(const char *path, char *const *argv) {
  size_t count = 0;
  if (!is_known) return NULL;
  while (argv[count]) count++;
  char **all = cli_alloc((count + 3) * sizeof *all);
  all[0] = name;
  all[1] = (char *)path;
  memcpy(all + 2, argv, (count + 1) * sizeof *all);
  return all;
}

bool shield_is_meant(int argc, char **argv) {
  is_known = true;
  return argc > 2 && strcmp(argv[0], name) == 0;
}

static _Noreturn void exec_command(char **argv, pid_t parent, const sigset_t *mask) {
  os_die_with_parent();
  if (getppid() != parent) _exit(127);
  sigprocmask(SIG_SETMASK, mask, NULL);
  execvp(argv[1], argv + 2);
  _exit(errno == ENOENT ? 127 : 126);
}

static void end_by(int number) {
  struct rlimit none = {0, 0};
  sigset_t set;
  sigemptyset(&set);
  sigaddset(&set, number);
  setrlimit(RLIMIT_CORE, &none); /* the command has already dumped core */
  signal(number, SIG_DFL);
  raise(number);
  sigprocmask(SIG_UNBLOCK, &set, NULL);
}

int shield_run(char **argv) {
  sigset_t all, before;
  int status;
  sigfillset(&all);
  sigprocmask(SIG_SETMASK, &all, &before);
  pid_t parent = getpid(), pid = fork();
  if (pid == 0) exec_command(argv, parent, &before);
  if (pid < 0) return 126;
  for (int fd = 0; fd <= 3; fd++)
    close(fd); /* a reader that waits for EOF must wait only for the command */
  while (waitpid(pid, &status, 0) < 0 && errno == EINTR) {
  }
  if (WIFEXITED(status)) return WEXITSTATUS(status);
  end_by(WTERMSIG(status));
  return 128 + WTERMSIG(status);
}
