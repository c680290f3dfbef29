/*
 * Questions that only certain actors can answer.
 *
 * A caller's groups are known only during its call. A wait with approvers therefore takes a signal
 * only in the call that sends it (send_signal.c), and never from the mailbox or from another wait.
 */
#ifndef OP_STEP_APPROVERS_H
#define OP_STEP_APPROVERS_H

#include "op/step/step.h"

static inline bool step_has_approvers(const struct step *s) {
  return s->approvers.len > 0;
}

enum ff_rc approvers_check(const struct ff_await_step_args *, struct ff_error *) MUST_USE;
/* The value of step.approvers, with one approver on each line. */
struct ff_str approvers_encode(struct arena *, struct ff_strs approvers);
struct ff_wait_access step_view_access(struct arena *, const struct step *);

/* Fails with `forbidden` unless the transaction's caller may answer the wait. */
enum ff_rc approvers_authorize(struct tx *, const struct step *wait, struct ff_error *) MUST_USE;
/* Removes the wait's signals from the mailbox. The first few remain visible as steps. */
enum ff_rc approvers_set_aside_early(struct tx *, struct execution *,
                                     const struct step *wait) MUST_USE;

/* Adds a withdrawn step named "rejected signal", where people can see the signal. */
enum ff_rc mailbox_record_rejected(struct tx *, struct execution *, const struct step *wait,
                                   const struct mail *, struct ff_str reason) MUST_USE;

#endif
