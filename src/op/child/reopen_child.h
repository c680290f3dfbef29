/*
 * Retrying a failed child of a group reopens its parent's step, unless the task has received the failure.
 *
 * A received outcome must never change, so a worker sends confirm_failures before it delivers such a failure.
 *
 * step.unconfirmed_epoch   the lease epoch that started the child; 0 if the step cannot be reopened
 * step.reopened_epoch      the parent's lease epoch at the latest reopening; that lease may know the old failure
 * execution.confirms_since every lease from this epoch on went to a worker that confirms failures; 0 = none
 */
#ifndef OP_CHILD_REOPEN_CHILD_H
#define OP_CHILD_REOPEN_CHILD_H

#include "op/tx/tx.h"

static inline bool child_failure_is_unconfirmed(const struct execution *parent,
                                                const struct step *step) {
  return parent->confirms_since && step->unconfirmed_epoch >= parent->confirms_since &&
         step->state == FF_step_state_failed;
}

/* For a child that has just been started. */
enum ff_rc child_allow_reopening(struct tx *tx, struct execution *parent, struct ff_str name,
                                 struct ff_str key) MUST_USE;
/* For a claimed run that has confirms_since. An older worker makes the outcomes of its children final. */
enum ff_rc children_note_claim(struct tx *tx, struct execution *parent) MUST_USE;

/* For a run that is retried on its own, and not by its parent. */
enum ff_rc child_reopen_step(struct tx *tx, const struct execution *child) MUST_USE;
/* Whether an unfinished parent would ignore the result of such a retry. */
enum ff_rc child_retry_is_ignored(struct tx *tx, const struct execution *child,
                                  bool *is_ignored) MUST_USE;

#endif
