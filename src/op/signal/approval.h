/*
 * Approvals at waitpoints, such as those of flow files (signal.c).
 */
#ifndef OP_SIGNAL_APPROVAL_H
#define OP_SIGNAL_APPROVAL_H

#include "flowfabric/control.h"
#include "op/execution/execution.h"

/* The name of the flow's step, or "approval". */
struct ff_str approval_name_at_waitpoint(struct arena *, const struct execution *);
/* The waitpoint at which the sender has already given this answer. Leaves *waitpoint unchanged if there is none. */
enum ff_rc approval_find_answered_waitpoint(struct tx *, const struct execution *,
                                            const struct ff_answer_approval_args *,
                                            struct uuid *waitpoint) MUST_USE;
/* Sets the result's outcome, signal and effect. */
enum ff_rc approval_answer_waitpoint(struct tx *, const struct execution *, struct uuid waitpoint,
                                     const struct ff_answer_approval_args *,
                                     struct ff_answer_approval_result *,
                                     struct ff_error *) MUST_USE;

#endif
