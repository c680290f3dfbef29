/*
 * Chooses runs from the admission tree so that concurrent transactions take different ones.
 *
 * All engines compute the same order of runs. A claim proposes the first runs of that order, and the store reserves the
 * first ones that are still free. The claim then runs again and takes the reserved runs.
 */
#ifndef OP_CLAIM_RESERVE_H
#define OP_CLAIM_RESERVE_H

#include "op/claim/queue_walk.h"
#include "op/tx/contention.h"

/* One pass of a claim over its candidates. */
struct claim_pass {
  bool reserved_only; /* take only the runs that this batch holds */
  bool skipped;       /* out: passed over a run that this batch doesn't hold */
  bool found;         /* out: chose a run, or stopped before the end of the tree */
  struct record_reservation proposal;
  uint32_t proposal_room;
};

struct claimant {
  void *user;
  const void *args;
  uint32_t max; /* runs */
  /* Whether two claims would choose the same runs. */
  bool (*is_equivalent)(const void *args, const void *other);
  /* Chooses from scratch, and sets pass->found. With a NULL pass, it ignores reservations. */
  enum ff_rc (*choose)(void *user, struct claim_pass *);
  /* Calls claim_pass_add_spares for each walk of the last choice. */
  void (*add_spares)(void *user, struct claim_pass *, uint32_t total);
};

/* Calls `choose` until its choice needs no further reservation. */
enum ff_rc claim_choose_reserved(struct tx *, const struct claimant *) MUST_USE;

/* Moves the walk past its first run, `x`, if this pass must not take that run. */
enum ff_rc claim_pass_filter(struct claim_pass *, struct queue_walk *, const struct execution *x,
                             bool *skipped) MUST_USE;
void claim_pass_note_chosen(struct claim_pass *, struct tx *, const struct execution *);
/* Continues a walk, which may be NULL, until the proposal has `total` candidates or the loaded runs end. */
void claim_pass_add_spares(struct claim_pass *, struct queue_walk *, uint32_t total);

#endif
