/*
 * The interface to child runs (child.c).
 */
#ifndef OP_CHILD_CHILD_H
#define OP_CHILD_CHILD_H

#include "op/step/dismissal.h"
#include "op/step/step.h"

/* The ID sorts next to the parent's, because both have the same first half, which holds the time. A
 * child that replaces another has a new ID. */
struct uuid child_id(struct arena *, const struct step *, uint32_t replays);
/* A caller may reuse a deleted run's id while that run's children still exist. This id differs from
 * theirs, because it also depends on when the parent was created. */
struct uuid child_id_by_creation(struct arena *, const struct step *, uint32_t replays,
                                 int64_t parent_created_at);
/* Called when any run finishes. Closes its waits, updates its parent's step, and wakes the parent
 * if its wait is over. */
enum ff_rc family_end(struct tx *, struct execution *, enum ff_terminal_outcome) MUST_USE;

struct children {
  const struct execution **items;
  uint32_t count;
};
/* Adds the step's child, if it has an unfinished one. */
enum ff_rc children_add(struct tx *, const struct step *, struct children *) MUST_USE;
/* Finds the unfinished children of the current generation. */
enum ff_rc children_find(struct tx *, const struct execution *parent, uint32_t most,
                         struct children *) MUST_USE;
enum ff_rc children_cancel(struct tx *, struct children, struct ff_str reason) MUST_USE;
/* The same, but stops when the commit is full. */
enum ff_rc children_cancel_page(struct tx *, struct children, struct ff_str reason) MUST_USE;
/* The parent that may still read the child's result, even in a replay. NULL if there is no parent, or if the parent has
 * started a new generation. */
enum ff_rc child_reader(struct tx *, const struct execution *, const struct execution **) MUST_USE;
/* Ends the parent's step with the child's outcome. */
void child_end_step(struct tx *, struct execution *parent, struct step *,
                    const struct execution *child, enum ff_terminal_outcome);

bool child_is_of_generation(const struct execution *child, const struct execution *parent);

/* The blocking_detail of a run that waits for its children. */
struct ff_str children_explain(struct arena *, const struct execution *parent);

#endif
