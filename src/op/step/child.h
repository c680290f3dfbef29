/*
 * What others need to know of children (child.c).
 */
#ifndef OP_STEP_CHILD_H
#define OP_STEP_CHILD_H

#include "op/step/step.h"

/* Beside its parent: the first half of an id is its time. A replay that clears the step starts another. */
struct uuid child_id(struct arena *, const struct step *, uint32_t replays);
/* What the end of any execution means for its steps, its parent and who waits there. */
enum ff_rc family_end(struct tx *, struct execution *, enum ff_terminal_outcome) MUST_USE;

/* Whether the step is a child that counts as open. */
bool child_goes_on(const struct step *);

struct children {
  const struct execution **items;
  uint32_t count;
};
/* Adds the child of that step, if it has one that goes on. */
enum ff_rc children_add(struct tx *, const struct step *, struct children *) MUST_USE;
/* Those of the present generation that go on. */
enum ff_rc children_find(struct tx *, const struct execution *parent, uint32_t most,
                         struct children *) MUST_USE;
enum ff_rc children_cancel(struct tx *, struct children, struct ff_str reason) MUST_USE;
/* The parent that may read its result, also in a replay; NULL = none, or it has begun again. */
enum ff_rc child_reader(struct tx *, const struct execution *, const struct execution **) MUST_USE;

#endif
