/*
 * Adds up the two sweeps of unfinished runs: see run_gauges.h.
 */
#include "engine/background/run_gauges.h"

#include "engine/executor/state.h"

static_assert(METRIC_state_waiting == (int)FF_public_state_waiting &&
                  METRIC_state_resumable == (int)FF_public_state_resumable &&
                  METRIC_state_WORDS == (int)FF_public_state_completed,
              "the states of unfinished runs, in their order");

struct run_gauges {
  pthread_mutex_t lock;
  struct arena arena; /* of backlog.mixed */
  struct backlog_tallies backlog;
  struct held_tallies held;
  bool has_backlog, has_held;
};

static void init_gauges(void *state) {
  module_init_lock(state);
  arena_init(&((struct run_gauges *)state)->arena);
}

static void free_gauges(void *state) {
  arena_fini(&((struct run_gauges *)state)->arena);
  module_fini_lock(state);
}

const struct module run_gauges_module = {
    .state_size = sizeof(struct run_gauges), .init = init_gauges, .fini = free_gauges};

static void add_runs(struct run_tally *tally, unsigned name, const struct counted_runs *runs) {
  int64_t *since = &tally->waits_since[name];
  if (runs->public_state >= METRIC_state_WORDS) return;
  tally->runs[name][runs->public_state] += runs->count;
  if (runs->waits_since && (!*since || runs->waits_since < *since)) *since = runs->waits_since;
}

void run_tally_add_lane(struct run_tally *tally, const struct counted_runs *runs) {
  add_runs(tally, metric_name(METRIC_LABEL_lane, runs->lane_id), runs);
}

void run_tally_add_work(struct run_tally *tally, const struct counted_runs *runs,
                        struct arena *arena) {
  struct ff_str work = metric_work(arena, runs->namespace_, runs->task, runs->lane_id);
  add_runs(tally, metric_name(METRIC_LABEL_work, work), runs);
}

void run_ranges_add(struct run_ranges *ranges, struct run_range range, struct arena *arena) {
  range.from = record_copy(RECORD_KIND_execution, range.from, arena);
  VEC_PUSH(arena, *ranges, range);
}

/* Prometheus gets the sums only after both sweeps have finished once. The overview gets them at once. */
static void show_counts(const struct run_gauges *g) {
  void (*set)(enum metric, unsigned, unsigned, uint64_t) =
      g->has_backlog && g->has_held ? metric_set : metric_set_part;
  for (unsigned name = 0; name < METRIC_NAMES; name++) {
    for (unsigned state = 0; state < METRIC_state_WORDS; state++) {
      uint64_t mixed = g->backlog.mixed.count ? g->held.mixed_works.runs[name][state] : 0;
      set(METRIC_executions, name, state,
          g->backlog.lanes.runs[name][state] + g->held.lanes.runs[name][state]);
      set(METRIC_work_executions, name, state,
          g->backlog.works.runs[name][state] + g->held.works.runs[name][state] + mixed);
    }
  }
}

static uint64_t age_ms(int64_t since, int64_t now) {
  return since && since < now ? (uint64_t)(now - since) : 0;
}

static void show_waits(const struct run_gauges *g, int64_t now) {
  for (unsigned name = 0; name < METRIC_NAMES; name++) {
    uint64_t work = age_ms(g->backlog.works.waits_since[name], now);
    uint64_t mixed =
        g->backlog.mixed.count ? age_ms(g->held.mixed_works.waits_since[name], now) : 0;
    metric_set(METRIC_oldest_waiting, name, 0, age_ms(g->backlog.lanes.waits_since[name], now));
    metric_set(METRIC_work_oldest_waiting, name, 0, work > mixed ? work : mixed);
  }
}

void run_gauges_set_backlog(struct engine *e, const struct backlog_tallies *counted, int64_t now) {
  struct run_gauges *g = modules_of(e)->run_gauges;
  pthread_mutex_lock(&g->lock);
  arena_reset(&g->arena);
  g->backlog = *counted;
  g->backlog.mixed = (struct run_ranges){0};
  for (uint32_t i = 0; i < counted->mixed.count; i++)
    run_ranges_add(&g->backlog.mixed, counted->mixed.items[i], &g->arena);
  g->has_backlog = true;
  show_counts(g);
  show_waits(g, now);
  pthread_mutex_unlock(&g->lock);
}

void run_gauges_set_held(struct engine *e, const struct held_tallies *counted) {
  struct run_gauges *g = modules_of(e)->run_gauges;
  pthread_mutex_lock(&g->lock);
  g->held = *counted;
  g->has_held = true;
  show_counts(g);
  pthread_mutex_unlock(&g->lock);
}

void run_gauges_add_mixed(struct engine *e, struct run_ranges *ranges, struct arena *arena) {
  struct run_gauges *g = modules_of(e)->run_gauges;
  pthread_mutex_lock(&g->lock);
  for (uint32_t i = 0; i < g->backlog.mixed.count; i++)
    run_ranges_add(ranges, g->backlog.mixed.items[i], arena);
  pthread_mutex_unlock(&g->lock);
}
