/*
 * Stop requests on Windows, where console events arrive in a thread of their own.
 */
#include "base/os/stop.h"

#include "base/os/windows/win32.h"

static HANDLE requested;
static SRWLOCK lock = SRWLOCK_INIT;
static void (*watcher)(const void *user);
static const void *watcher_user;
static volatile int exit_code = -1;

void os_stop_request(void) {
  AcquireSRWLockExclusive(&lock);
  if (watcher) watcher(watcher_user);
  SetEvent(requested);
  ReleaseSRWLockExclusive(&lock);
}

/* After any event but the two keys, Windows ends the process as soon as the handler returns. */
static BOOL WINAPI handle_console_event(DWORD event) {
  if (event == CTRL_LOGOFF_EVENT) return TRUE;
  if (exit_code >= 0) _exit(exit_code);
  os_stop_request();
  if (event != CTRL_C_EVENT && event != CTRL_BREAK_EVENT) Sleep(INFINITE);
  return TRUE;
}

void os_stop_ignore_other_signals(void) {}

void os_stop_begin(bool stops_itself) {
  (void)stops_itself;
  requested = CreateEventW(NULL, TRUE, FALSE, NULL);
  SetConsoleCtrlHandler(handle_console_event, TRUE);
}

enum os_stop os_stop_wait(int64_t timeout_ms) {
  DWORD result = WaitForSingleObject(requested, timeout_ms < 0 ? INFINITE : (DWORD)timeout_ms);
  return result == WAIT_TIMEOUT ? OS_STOP_NONE : OS_STOP_REQUESTED;
}

void os_stop_exits(int code) { exit_code = code; }

void os_stop_watch(void (*stop)(const void *user), const void *user) {
  AcquireSRWLockExclusive(&lock);
  watcher = stop;
  watcher_user = user;
  ReleaseSRWLockExclusive(&lock);
}

void os_stop_unwatch(void) { os_stop_watch(NULL, NULL); }
