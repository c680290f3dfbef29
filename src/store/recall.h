/*
 * What this process last saw of a store that others write too: the executions it has leased or that wait, with
 * their rows (recall_rows.h), lanes and settings, and where nothing was eligible.
 *
 * Never the truth, only a guess that spares a round trip. Who builds on one has the store prove it in
 * the transaction that rests on it, and forgets it when it was wrong. Any thread.
 */
#ifndef STORE_RECALL_H
#define STORE_RECALL_H

#include "store/recall_rows.h"

/* Who asks for so many rows at a time gains less by a load that is spared than remembering them costs. */
#define RECALL_MANY 64u

struct recall;
/* What is eligible first, and queues, are remembered too, where `heads`: nobody can prove them row by row, so only for
 * a store that notices every write of others. */
struct recall *recall_new(bool heads);
void recall_free(struct recall *); /* NULL is fine */

/* Lanes, settings and their like: all read them, few change them. They are known for one `epoch`, whose
 * meaning is the store's. */
bool recall_is_global(enum record_kind);

/* Whether the run is neither leased nor ready. Any engine may be the next to change such a run. */
static inline bool recall_is_resting(const struct execution *run) {
  return run->ownership_state != FF_ownership_state_leased &&
         run->eligibility_state != FF_eligibility_state_eligible_now;
}

/* False: nothing is known. *record is a copy in the arena, NULL = there was no such row. */
bool recall_row(struct recall *, enum record_kind, const void *key, int64_t epoch, struct arena *,
                const void **record);
/* Serve the rows of a run, if they were cached for this version of it. See recall_rows.h. */
bool recall_run_row(struct recall *, const struct execution *, struct record_get *, struct arena *);
bool recall_run_scan(struct recall *, const struct execution *, struct record_scan *,
                     struct arena *, struct recalled_range *);
/* Was the range empty? */
bool recall_is_empty(struct recall *, const struct record_scan *);
/* The same for the other ranges that a claim reads, which are known only with `heads`. */
bool recall_claim_range_is_empty(struct recall *, const struct record_scan *);
/* Answers the range as a fetch does. False: too little is known. */
bool recall_scan(struct recall *, struct record_scan *, struct arena *);
/* The same for the children or the runs of a node in the admission tree, which are known only with `heads`. */
bool recall_tree_scan(struct recall *, struct record_scan *, struct arena *);
/* How many rows to load beyond the limit of such a scan. */
uint32_t recall_tree_read_ahead(struct recall *, const struct record_scan *);

/* Takes in what a fetch answered. epoch < 0, here and below: nothing global. */
void recall_loaded(struct recall *, const struct record_get *gets, uint32_t get_count,
                   const struct record_scan *scans, uint32_t scan_count, int64_t epoch);
/* And what a group has written, or may have: then its rows are forgotten. */
void recall_applied(struct recall *, const struct store_group *, bool applied, int64_t epoch);
/* Forgets the cached copies of these runs that have an older version. Returns whether one of them was resting. */
bool recall_forget_outdated(struct recall *, const struct execution *const *loaded, uint32_t count);
void recall_forget_execution(struct recall *, const struct execution *key);
void recall_forget_range(struct recall *, const struct execution *from);
void recall_forget_all(struct recall *);

#endif
