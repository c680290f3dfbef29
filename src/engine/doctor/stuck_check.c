/*
 * The doctor's checks of stuck runs: see stuck_check.h.
 */
#include "engine/doctor/stuck_check.h"

void stuck_check_workers(struct ff_stuck_groups groups, struct arena *arena,
                         struct ff_check *check) {
  struct ff_str first = {0}, last = {0};
  uint32_t queues = 0;
  for (size_t i = 0; i < groups.count; i++) {
    const struct ff_stuck_group *g = &groups.items[i];
    bool lacks_worker = text_equal_c(g->cause, "no_worker");
    if (!lacks_worker || text_equal(g->queue, last)) continue;
    last = g->queue;
    if (!queues++) first = last;
  }
  if (!queues) return;
  check->status = FF_check_status_warn;
  check->detail = arena_printf(
      arena, "queues whose runs are waiting without a worker: %u, for example " TEXT_FMT, queues,
      TEXT_ARG(first));
}

void stuck_check_runs(const struct ff_count_stuck_runs_result *stuck, struct arena *arena,
                      struct ff_check *check) {
  struct ff_str text = TEXT_LIT(""), cause = {0};
  const char *bound = stuck->more ? "at least " : "";
  uint32_t others = 0;
  for (size_t i = 0; i < stuck->groups.count; i++) {
    const struct ff_stuck_group *g = &stuck->groups.items[i];
    struct ff_str name = g->task.len ? g->task : g->queue;
    if (text_equal(g->cause, cause)) { /* one example of each cause */
      others += g->count;
      continue;
    }
    cause = g->cause;
    text =
        arena_printf(arena, TEXT_FMT "%s%s%u run%s %s " TEXT_FMT " (" TEXT_FMT ")", TEXT_ARG(text),
                     text.len ? ", " : "", bound, g->count, g->count == 1 ? "" : "s",
                     g->task.len ? "of task" : "in queue", TEXT_ARG(name), TEXT_ARG(g->message));
  }
  if (!text.len) return;
  if (others)
    text = arena_printf(arena, TEXT_FMT ", and %s%u more; see `ff call count_stuck_runs`",
                        TEXT_ARG(text), bound, others);
  check->status = FF_check_status_warn;
  check->detail = text;
}
