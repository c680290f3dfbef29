/*
 * Steps that wait for a signal or an answer (question.c).
 */
#ifndef CLI_CONTROL_QUESTION_H
#define CLI_CONTROL_QUESTION_H

#include "cli/cli.h"

/* The signal that answers the question with this name, or the first question if it is NULL. False if there is none. */
bool cli_question_of(const struct cli *cli, const char *id, const char *name, char *signal,
                     size_t size);
/* The quoted names of the run's pending approvals, or "" if it has none. Returns `out`. */
const char *cli_pending_approvals(struct cli *cli, const char *id, char *out, size_t size);
/* Warns that a signal or an answer has not reached a step, perhaps because of a misspelled name. */
void cli_note_unread_signal(struct cli *cli, const char *id, const char *signal);
int cli_answer(struct cli *cli, const char *id, const char *signal, const char *by,
               const char *comment, bool reject);
bool cli_step_waits_for(const struct cli *cli, const char *id, const char *signal);

typedef void (*cli_wait_fn)(void *user, const struct ff_suspended_entry *entry);
/* Lists the first 1,000 steps that are waiting for a signal or an answer. */
int cli_list_waits(struct cli *cli, cli_wait_fn show, void *user);
/* Says so if the run is paused although its wait has finished. */
void cli_note_pause(struct cli *cli, const char *id);

#endif
