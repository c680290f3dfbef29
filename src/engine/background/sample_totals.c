/*
 * Updates the outcome metrics: see sample_totals.h.
 */
#include "engine/background/sample_totals.h"

#include "engine/common/clock.h"
#include "engine/executor/read.h"
#include "engine/executor/state.h"
#include "engine/executor/stats.h"

enum { INTERVAL_MS = 1000 };

struct totals_sample {
  _Atomic bool is_taken; /* guards the rest, and keeps an older read from replacing a newer one */
  int64_t due_at;
  uint64_t own_writes; /* at the last read */
};

const struct module totals_sample_module = {.state_size = sizeof(struct totals_sample)};

static void update_metrics(struct engine *e) {
  struct list_totals_args args = {sizeof args};
  struct list_totals_result found;
  struct ff_error error;
  struct arena arena;
  arena_init(&arena);
  if (read_step(e, OP_list_totals, &args, &found, &arena, &error) == FF_OK)
    metric_set_totals(found.items, found.count);
  arena_fini(&arena);
}

/* A sum without one shard would be smaller, and Prometheus would treat that as a reset. */
void totals_sample_refresh(struct engine *e) {
  struct totals_sample *s = modules_of(e)->totals_sample;
  if (view_is_partial(e) || atomic_exchange(&s->is_taken, true)) return;
  uint64_t own_writes = stats_count_writes(e);
  if (store_now(e) >= s->due_at || own_writes != s->own_writes) {
    s->due_at = store_now(e) + INTERVAL_MS;
    s->own_writes = own_writes;
    update_metrics(e);
  }
  s->is_taken = false;
}
