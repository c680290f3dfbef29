/*
 * Signal handling in `ff`. A signal that was ignored at startup stays ignored, and commands inherit the dispositions
 * that `ff` started with.
 *
 * A shell ignores INT and QUIT in jobs that it starts with `&`, to protect them from the keyboard. An INT that is sent
 * to such a process by its ID still takes effect.
 */
#ifndef CLI_CHILD_SIGNALS_H
#define CLI_CHILD_SIGNALS_H

#include "cli/cli.h"

#include <signal.h>

/* Records the inherited dispositions. Call this early in main(). */
void cli_signals_begin(void);
/* The signals that stop this process: INT, TERM and HUP. */
sigset_t cli_signals_of_end(void);
/* Whether to act on a received signal. `code` is its si_code. */
bool cli_signal_counts(int number, int code);
/* Calls the handler for each signal that counts. With `once`, the second signal terminates the program. */
void cli_signal_catch(int number, void (*handler)(int number), bool once);
/* Returns a descriptor that becomes readable when an INT, TERM or HUP counts, or -1 with errno set. A process has
 * only one, and may close it when nothing waits on it any more. */
int cli_signals_open(void);
/* Consumes the pending signals, so that the next one can be detected. Returns their number. */
unsigned cli_signals_take(int fd);
/* Returns "KILL" for SIGKILL, or NULL for an unknown signal. */
const char *cli_signal_name(int number);
/* Restores the inherited dispositions between fork and exec. Async-signal-safe. */
void cli_signals_hand_on(void);

#endif
