/*
 * The state of a paged count of unfinished runs, and its latest result (doc/internals/counting.md).
 */
#ifndef ENGINE_BACKGROUND_GAUGE_SWEEP_H
#define ENGINE_BACKGROUND_GAUGE_SWEEP_H

#include "engine/background/backlog_groups.h"

#include <pthread.h>

/* Each part has its own sweep and pace, so that a part that is slow to count doesn't make the others stale. */
enum sweep_part { SWEEP_LINES, SWEEP_TREE, SWEEP_HELD, SWEEP_PARTS };

static inline uint32_t sweep_places(enum sweep_part part) {
  if (part == SWEEP_TREE) return PLACE_BIT(RUN_IN_TREE);
  if (part == SWEEP_HELD) return PLACE_BIT(RUN_HELD);
  return PLACE_BIT(RUN_IN_LINE) | PLACE_BIT(RUN_PARKED) | PLACE_BIT(RUN_ACTIVE);
}

/* A finished sweep. The times are monotonic. */
struct backlog_count {
  struct shared_backlog backlog; /* has no known places if the sweep failed */
  uint64_t number;               /* of finished sweeps */
  int64_t finished_us, busy_us;
  int64_t pause_us; /* until the next sweep, so that counting takes a small share of the time */
};

/* The thread that has set `taken` owns the count. */
struct gauge_sweep {
  enum sweep_part part;
  _Atomic bool taken;
  bool under_way;
  int64_t next_sweep, busy_us;
  int64_t asked_until_us;    /* a caller waits for the sweep until then; 0 if none does */
  _Atomic int64_t next_page; /* INT64_MAX if no page is due */
  pthread_mutex_t lock;      /* for `latest` and its arena */
  struct backlog_count latest;
  struct arena latest_arena;
};

void gauge_sweep_init(struct gauge_sweep *, enum sweep_part);
void gauge_sweep_fini(struct gauge_sweep *);
/* Copies the groups of a sweep that has finished. */
void gauge_sweep_publish(struct gauge_sweep *, const struct backlog_groups *, int64_t pause_us);
/* Any thread may call it. Without an arena, the result has no groups. */
struct backlog_count gauge_sweep_latest(struct gauge_sweep *, struct arena *);

#endif
