/*
 * Stop requests on Linux and macOS. All threads block the signals, and the main thread waits for them.
 */
#include "base/os/stop.h"

#include "base/os/process.h"
#include "base/thread.h"

#include <unistd.h>

static sigset_t awaited;
static bool ignores_keyboard;
static int exit_code;

static bool is_ignored(int number) {
  struct sigaction given;
  return sigaction(number, NULL, &given) == 0 && given.sa_handler == SIG_IGN;
}

void os_stop_ignore_other_signals(void) {
  signal(SIGPIPE, SIG_IGN);
  signal(SIGXFSZ, SIG_IGN);
  if (getpid() == 1) signal(SIGCHLD, SIG_IGN);
}

/* A shell ignores INT and QUIT for a command that it starts with `&`. That is meant only for the
 * keyboard, so an INT that is sent to this process still counts. */
void os_stop_begin(bool stops_itself) {
  ignores_keyboard = is_ignored(SIGINT);
  sigemptyset(&awaited);
  if (!is_ignored(SIGINT) || is_ignored(SIGQUIT)) sigaddset(&awaited, SIGINT);
  if (stops_itself || !is_ignored(SIGTERM)) sigaddset(&awaited, SIGTERM);
  sigaddset(&awaited, SIGHUP);
  pthread_sigmask(SIG_BLOCK, &awaited, NULL);
  /* macOS discards an ignored signal even while it is blocked. */
  if (stops_itself && os_is_portable()) signal(SIGTERM, SIG_DFL);
}

void os_stop_request(void) { kill(getpid(), SIGTERM); }

enum os_stop os_stop_wait(int64_t timeout_ms) {
  int code = 0, number = os_signal_wait(&awaited, timeout_ms, &code);
  if (number == SIGINT && ignores_keyboard && os_signal_is_from_keyboard(code)) return OS_STOP_NONE;
  if (number == SIGHUP) return OS_STOP_RELOAD;
  return number == SIGINT || number == SIGTERM ? OS_STOP_REQUESTED : OS_STOP_NONE;
}

static void exit_now(int number) {
  (void)number;
  _exit(exit_code);
}

void os_stop_exits(int code) {
  struct sigaction now = {.sa_handler = exit_now};
  exit_code = code;
  sigaction(SIGINT, &now, NULL);
  sigaction(SIGTERM, &now, NULL);
  pthread_sigmask(SIG_UNBLOCK, &awaited, NULL);
}

static struct {
  void (*stop)(const void *user);
  const void *user;
  sigset_t signals, before; /* SIGUSR1 ends the thread */
  pthread_t thread;
  bool started;
} watcher;

static void *watch(void *unused) {
  int number = 0;
  /* On macOS, an interrupted sigwait succeeds without storing a signal. */
  while (number == 0)
    if (sigwait(&watcher.signals, &number) != 0) return unused;
  if (number != SIGUSR1) watcher.stop(watcher.user);
  return unused;
}

void os_stop_watch(void (*stop)(const void *user), const void *user) {
  watcher.stop = stop;
  watcher.user = user;
  sigemptyset(&watcher.signals);
  sigaddset(&watcher.signals, SIGINT);
  sigaddset(&watcher.signals, SIGTERM);
  sigaddset(&watcher.signals, SIGUSR1);
  pthread_sigmask(SIG_BLOCK, &watcher.signals, &watcher.before);
  watcher.started = thread_start(&watcher.thread, NULL, watch, NULL) == 0;
}

void os_stop_unwatch(void) {
  if (watcher.started) {
    /* macOS would discard an ignored SIGUSR1, and the join would never return. */
    bool overrides = os_is_portable() && is_ignored(SIGUSR1);
    if (overrides) signal(SIGUSR1, SIG_DFL);
    pthread_kill(watcher.thread, SIGUSR1);
    pthread_join(watcher.thread, NULL);
    if (overrides) signal(SIGUSR1, SIG_IGN);
  }
  pthread_sigmask(SIG_SETMASK, &watcher.before, NULL);
}
