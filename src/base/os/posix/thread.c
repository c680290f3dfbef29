/*
 * The only place where the library starts threads.
 */
#include "base/thread.h"

#include "base/os/wait.h"

#include <signal.h>

int thread_start(pthread_t *thread, const pthread_attr_t *attributes, void *(*run)(void *),
                 void *user) {
  static const int faults[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGSYS};
  sigset_t all, before;
  sigfillset(&all);
  for (size_t i = 0; i < sizeof faults / sizeof *faults; i++) sigdelset(&all, faults[i]);
  pthread_sigmask(SIG_BLOCK, &all, &before);
  int failed = os_thread_create(thread, attributes, run, user);
  pthread_sigmask(SIG_SETMASK, &before, NULL);
  return failed;
}
