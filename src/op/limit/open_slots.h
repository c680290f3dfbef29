/*
 * The open slots that a run shares with its ancestors after a retry.
 *
 * A retried run can outlive its ancestors. Its steps and descendants then need their own open slots. If an ancestor is
 * retried too, those that still wait must share its slots again, because the ancestor is about to wait for them.
 */
#ifndef OP_LIMIT_OPEN_SLOTS_H
#define OP_LIMIT_OPEN_SLOTS_H

#include "op/execution/execution.h"

/* Recomputes which limits of a child are covered by its ancestors. */
enum ff_rc open_slots_update(struct tx *, struct execution *child) MUST_USE;
/* A retried parent has resumed a child that is unfinished. */
enum ff_rc open_slots_rejoin(struct tx *, const struct execution *parent,
                             const struct execution *child) MUST_USE;

#endif
