/*
 * See gauge_sweep.h.
 */
#include "engine/background/gauge_sweep.h"

void gauge_sweep_init(struct gauge_sweep *s, enum sweep_part part) {
  s->part = part;
  s->next_page = INT64_MAX;
  pthread_mutex_init(&s->lock, NULL);
  arena_init(&s->latest_arena);
}

void gauge_sweep_fini(struct gauge_sweep *s) {
  arena_fini(&s->latest_arena);
  pthread_mutex_destroy(&s->lock);
}

void gauge_sweep_publish(struct gauge_sweep *s, const struct backlog_groups *all,
                         int64_t pause_us) {
  struct shared_backlog backlog = {0};
  if (!all->is_incomplete)
    backlog = (struct shared_backlog){all->groups.items, all->groups.count, sweep_places(s->part),
                                      all->omits_limit_keys};
  pthread_mutex_lock(&s->lock);
  arena_reset(&s->latest_arena);
  s->latest =
      (struct backlog_count){shared_backlog_copy(&backlog, &s->latest_arena), s->latest.number + 1,
                             clock_monotonic_us(), s->busy_us, pause_us};
  pthread_mutex_unlock(&s->lock);
}

struct backlog_count gauge_sweep_latest(struct gauge_sweep *s, struct arena *arena) {
  pthread_mutex_lock(&s->lock);
  struct backlog_count latest = s->latest;
  if (!arena) latest.backlog.count = 0;
  else latest.backlog = shared_backlog_copy(&latest.backlog, arena);
  pthread_mutex_unlock(&s->lock);
  return latest;
}
