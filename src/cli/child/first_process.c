/*
 * The first process of a container is given every orphan there, and has to reap them: commands leave some behind.
 *
 * It does nothing else. The work goes on in its child, which has no children but its own, so that neither can take the
 * other's. Signals are passed on; the terminal's reach the child by themselves.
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
  /* The terminal's ways to stop a job stop both of us. */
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
