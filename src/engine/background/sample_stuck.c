/*
 * Updates ff_stuck_runs: see sample_stuck.h.
 */
#include "engine/background/sample_stuck.h"

#include "engine/background/shared_count.h"
#include "engine/common/clock.h"
#include "engine/executor/state.h"
#include "flowfabric/operate.h"

enum { INTERVAL_MS = 10000, ON_NEXT_CALL = -1 };

struct stuck_gauge {
  _Atomic int64_t due_at; /* INT64_MAX while a thread updates the gauge */
};

const struct module stuck_gauge_module = {.state_size = sizeof(struct stuck_gauge)};

static void update_gauge(struct engine *e) {
  struct ff_count_stuck_runs_result found;
  struct ff_error error;
  struct arena arena;
  arena_init(&arena);
  if (shared_count_stuck_runs(e, 0, &found, &arena, &error) == FF_OK) {
    /* The last series stays empty, so that a query can distinguish no stuck runs from no count. */
    struct metric_stuck *series = ARENA_ARRAY(&arena, struct metric_stuck, found.groups.count + 1);
    for (size_t i = 0; i < found.groups.count; i++) {
      const struct ff_stuck_group *g = &found.groups.items[i];
      series[i] = (struct metric_stuck){g->cause, g->task, g->queue, g->needs, g->count};
    }
    metric_set_stuck_runs(series, found.groups.count + 1);
  }
  arena_fini(&arena);
}

/* The first call only schedules the read, so that waiting calls get their turn before it. */
bool stuck_gauge_refresh(struct engine *e) {
  struct stuck_gauge *stuck_gauge = modules_of(e)->stuck_gauge;
  int64_t due_at = atomic_load(&stuck_gauge->due_at);
  bool reads = due_at == ON_NEXT_CALL;
  int64_t next = reads ? INT64_MAX : ON_NEXT_CALL;
  if (store_now(e) < due_at || view_is_partial(e)) return false;
  if (!atomic_compare_exchange_strong(&stuck_gauge->due_at, &due_at, next)) return false;
  if (!reads) return true;
  update_gauge(e);
  atomic_store(&stuck_gauge->due_at, store_now(e) + INTERVAL_MS);
  return false;
}
