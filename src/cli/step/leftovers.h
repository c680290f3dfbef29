/*
 * The background processes that outlive a step's command.
 *
 * A step shares the process group of its script, so that the runner can stop both. `ff step` therefore finds these
 * processes by adopting them.
 */
#ifndef CLI_STEP_LEFTOVERS_H
#define CLI_STEP_LEFTOVERS_H

#include <stdbool.h>

/* Call once, before starting the command. */
void leftovers_begin(void);
/* Call periodically while the command runs, so that exited processes disappear. */
void leftovers_reap(int command);
/* Call these after the command has been reaped. */
bool leftovers_are_running(void);
void leftovers_kill(void);

#endif
