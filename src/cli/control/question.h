/*
 * Steps that wait for a signal or an answer (question.c).
 */
#ifndef CLI_CONTROL_QUESTION_H
#define CLI_CONTROL_QUESTION_H

#include "cli/cli.h"

/* Warns that a signal or an answer has not reached a step, perhaps because of a misspelled name. */
void cli_note_unread_signal(struct cli *cli, const char *id, const char *signal);
bool cli_step_waits_for(const struct cli *cli, const char *id, const char *signal);

typedef void (*cli_wait_fn)(void *user, const struct ff_suspended_entry *entry);
/* Lists the first 1,000 steps that are waiting for a signal or an answer. */
int cli_list_waits(struct cli *cli, cli_wait_fn show, void *user);
/* Says so if the run is paused although its wait has finished. */
void cli_note_pause(struct cli *cli, const char *id);

#endif
