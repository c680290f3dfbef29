/*
 * A batch's side of sharing the admission tree with other engines (record/admission.h).
 */
#ifndef OP_TX_CONTENTION_H
#define OP_TX_CONTENTION_H

#include "op/tx/tx.h"
#include "record/admission.h"

enum tree_use { TREE_BY_LANE = 1, TREE_BY_TASK = 2 };

/* ---- for the executor ---- */

/* What an engine has learned from its earlier batches. */
struct contention {
  _Atomic unsigned tree_uses; /* bits of enum tree_use; an engine that meets no limits prefetches nothing */
  _Atomic uint32_t spares;    /* candidates to add to a reservation, because other engines take some */
};

struct overlay;
/* Makes the batch prefetch, reserve and merge. Call it before the first declaration. */
void overlay_enable_merges(struct overlay *, struct contention *);
/* Whether another transaction had taken a run that a claim of this batch wanted. */
bool overlay_lost_runs(const struct overlay *);

/* ---- for operations ---- */

bool tx_merges(const struct tx *);
void tx_note_tree_use(struct tx *, enum tree_use);
bool declare_prefetches_tree(const struct declare *, enum tree_use);
struct arena *declare_arena(struct declare *);
void declare_subtree(struct declare *, struct record_root);
/* Announces a claim of up to `runs` runs. */
void declare_claim(struct declare *, uint32_t runs);
bool tx_node_is_stored(struct tx *, const struct queue *);

enum run_holder { RUN_UNRESERVED, RUN_OURS, RUN_THEIRS };
enum run_holder tx_run_holder(struct tx *, const struct execution *);

/* The runs that a group of equivalent claims has asked for in one round. */
struct reservation {
  struct reservation *earlier;
  const void *claim; /* the arguments of the group's first claim */
  struct record_reservation request;
  bool answered;
  bool shared; /* several claims or engines competed for the candidates */
};
/* The batch's latest reservation, or NULL. */
struct reservation *tx_reservations(struct tx *);
/* How many more candidates a claim of `own` runs should list, for other claims and other engines. */
uint32_t tx_spare_candidates(const struct tx *, uint32_t own);
/* Adds a reservation to the next round. The operation must then return FF_MISS. */
void tx_reserve(struct tx *, const void *claim, struct record_reservation);
/* Drops everything that the operation has staged, so that it can start over. */
void tx_discard(struct tx *);

#endif
