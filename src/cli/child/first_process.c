/*
 * The first process of a container inherits the orphans that commands leave behind, and has to reap them.
 *
 * That process does nothing else. The real work continues in its child, so neither process can reap the other's
 * children. Signals are forwarded, except the terminal's, which reach the child directly.
 */
#include "guard.h"

#include "base/os/process.h"

#include <errno.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

static _Noreturn void reap_until(pid_t ours) {
  sigset_t all;
  int code;
  sigfillset(&all);
  /* Job control signals must stop both processes. */
  sigdelset(&all, SIGTSTP), sigdelset(&all, SIGTTIN), sigdelset(&all, SIGTTOU);
  sigprocmask(SIG_SETMASK, &all, NULL);
  for (;;) {
    int status;
    for (pid_t pid; (pid = waitpid(-1, &status, WNOHANG)) > 0;)
      if (pid == ours) _exit(WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status));
    int number = os_signal_wait(&all, -1, &code);
    if (number > 0 && number != SIGCHLD && !os_signal_is_from_keyboard(code)) kill(ours, number);
  }
}

bool first_process_split(void) {
  sigset_t all, before;
  if (!os_adopts_orphans()) return true;
  sigfillset(&all);
  sigprocmask(SIG_SETMASK, &all, &before);
  fflush(NULL);
  pid_t pid = fork();
  if (pid > 0) reap_until(pid);
  if (pid == 0) os_die_with_parent();
  int failed = errno;
  sigprocmask(SIG_SETMASK, &before, NULL);
  errno = failed;
  return pid == 0;
}
