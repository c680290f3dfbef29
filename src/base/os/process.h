/*
 * Starting and watching other processes.
 */
#ifndef BASE_OS_PROCESS_H
#define BASE_OS_PROCESS_H

#include "base/os/os.h"

/* The absolute path of this program, with forward slashes. */
bool os_executable_path(char *out, size_t size);
/* A blocking pipe for read(), write() and close(), which other programs do not inherit. */
bool os_pipe(int ends[2]);
/* Starts a program that outlives this process and its terminal, with this process's environment. Its
 * standard input is empty. `out` and `err` become its standard output and error. Returns its ID. */
int os_spawn_detached(const char *path, char *const *argv, int out, int err);
/* Waits for a process from os_spawn_detached. Returns its exit code, or 128 plus the signal. */
int os_process_wait(int pid);
/* Stops Ctrl-C in the terminal from reaching this process. */
void os_detach(void);

#ifdef _WIN32
/* Like os_spawn_detached, but the program shares this console and is killed when this process ends.
 * Ctrl-C does not reach it. */
int os_spawn_owned(const char *path, char *const *argv, int out, int err);
/* Sends Ctrl-Break to a process from os_spawn_owned. Fails if there is no console. */
bool os_process_interrupt(int pid);
void os_process_kill(int pid);
#else
#include <signal.h>

/* Calls `become` in a new process, which may share this one's memory. `become` must make only
 * async-signal-safe calls and end with an exec, or return an errno value, which *failed receives.
 * Returns the process ID, which the caller must reap even if *failed is set. */
int os_spawn(int (*become)(void *user), void *user, int *failed);
/* execvp with an environment, for `become`. */
void os_exec(const char *program, char *const *argv, char *const *environment);
/* A path for exec that runs this program again. */
const char *os_own_program(void);
/* Kills this process when the thread that started it ends. Only Linux does this. */
void os_die_with_parent(void);
/* A descriptor that becomes readable when the child exits. The portable back end returns -1. */
int os_process_watch(int pid);
/* Whether the child has exited. It is not reaped. */
bool os_child_has_exited(int pid);
/* Whether a process group still has a process that has not exited. */
bool os_group_is_running(int group);
/* Whether orphans become children of this process, as they do for the first one of a container. */
bool os_adopts_orphans(void);
/* The name that process listings show. Only Linux does this. */
void os_set_process_name(const char *name);

/* Like sigtimedwait, for signals that all threads block. A timeout of -1 never expires. Returns the
 * signal and its si_code, or a value below 1. Only the main thread may call this. */
int os_signal_wait(const sigset_t *signals, int64_t timeout_ms, int *code);
/* Whether a signal with this si_code may come from the keyboard. macOS does not identify the sender. */
bool os_signal_is_from_keyboard(int code);
#endif

#endif
