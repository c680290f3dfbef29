/*
 * Requests that let many engines use the admission tree at once, without a lock that spans a round trip.
 *
 * Only a store with the trait `merges` receives them. doc/internals/admission-tree.md describes the protocol.
 */
#ifndef RECORD_ADMISSION_H
#define RECORD_ADMISSION_H

#include "record/access.h"

static inline bool record_is_of_admission(enum record_kind kind) {
  return kind == RECORD_KIND_queue || kind == RECORD_KIND_named_limit ||
         kind == RECORD_KIND_lane_share;
}

/* The time that orders runs of equal priority. The indexes of runs are sorted by created_at, so a requeued run waits
 * in a separate node for its time. */
static inline int64_t execution_rank_time(const struct execution *run) {
  return run->requeued_at ? run->requeued_at : run->created_at;
}

struct record_root {
  struct uuid id;
  struct ff_str only; /* the places of the children to descend into, concatenated; empty means all */
  uint32_t runs;      /* how many runs the claims will look at */
};

/* Prefetches the nodes, runs, limits and shares that a walk from these roots is likely to read. The store returns them
 * as answered requests. It may return any subset, because the walk loads whatever is missing. */
struct record_subtrees {
  const struct record_root *roots;
  uint32_t root_count;
  struct record_get *gets;   /* out */
  struct record_scan *scans; /* out */
  uint32_t get_count, scan_count;
};

/* Reserves the first `wanted` candidates that are unchanged and not reserved by another transaction, until this
 * transaction ends. A reservation only avoids conflicts: the commit still checks the version of each run. */
struct record_reservation {
  const struct execution **candidates;
  uint32_t count, wanted;
  bool *reserved; /* out: `count` flags, allocated by the caller */
};

/* A change to a node, limit or share, which the store combines with concurrent changes. In a list of
 * changes, a node comes before its parent. */
struct record_merge {
  enum record_kind kind;
  const void *base;   /* as it was loaded; NULL if it was absent */
  const void *record; /* NULL if it was deleted */
};
static inline const void *record_merge_row(const struct record_merge *m) {
  return m->record ? m->record : m->base;
}

/* The number of updated runs, which bounds how far the changes can have advanced a share's turn. */
static inline uint32_t record_changes_count_runs(const struct record_changes *changes) {
  uint32_t count = 0;
  for (uint32_t i = 0; i < changes->write_count; i++) {
    const struct record_write *w = &changes->writes[i];
    count += w->record_kind == RECORD_KIND_execution && w->kind == RECORD_UPDATE;
  }
  return count;
}

#endif
