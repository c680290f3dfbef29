/*
 * Warnings about histories that a correct and an incorrect program can both have.
 *
 * execution.warnings is a JSON object with a field for each code, whose value is [step, key]. Messages are composed
 * when they are read, and codes of later releases are preserved.
 */
#ifndef OP_STEP_WARNINGS_H
#define OP_STEP_WARNINGS_H

#include "op/step/open_steps.h"

enum warning_code {
  WARNING_undeclared_undo,
  WARNING_compensation_cleared,
  WARNING_cleanup_may_be_skipped,
  WARNING_undo_key_mismatch,
  WARNING_unknown_undo,
  WARNING_handler_delayed,
  WARNING_consumed_wait_cleared,
  WARNING_retried_after_cleanup,
  WARNING_retried_after_request,
  WARNING_cleanup_not_reached,
  WARNING_set_aside_after_cleanup,
  WARNING_steps_not_reached,
  WARNING_cancellation_ignored,
  WARNING_cancellation_repeated,
  WARNING_invoked_for_request,
  WARNING_child_discarded,
  WARNING_dismissed_run,
  WARNING_blocked_child,
  WARNING_message_overtaken,
  WARNING_message_taken_by_older_wait,
  WARNING_parent_keeps_failure,
  WARNING_undecryptable_value,
  WARNING_child_outlasted_wait,
  WARNING_result_incomplete,
  WARNING_COUNT
};

/* The step's name in quotes, and its key if it has one. */
struct ff_str step_label(struct arena *, struct ff_str name, struct ff_str key);
/* Appends a warning to a list, without storing it. The step is NULL if the code has none. */
void warning_append(struct arena *, const struct execution *, enum warning_code,
                    const struct step *, struct ff_run_warnings *);
/* The same for a message that names something other than a step. The detail becomes the warning's key. */
void warning_append_detail(struct arena *, const struct execution *, enum warning_code,
                           const char *detail, struct ff_run_warnings *);
/* Replaces the run's warning with that code. Returns false if the run already had this warning. */
bool warning_store(struct arena *, struct execution *, const struct ff_run_warning *);
/* Removes the warnings that a retry makes obsolete, because they describe the last ending or the last retry. */
void warnings_forget_ending(struct arena *, struct execution *);
struct ff_run_warnings warnings_view(struct arena *, const struct execution *);

#endif
