/*
 * Adds up the sweeps of unfinished runs: see run_gauges.h.
 */
#include "engine/background/run_gauges.h"

#include "engine/executor/state.h"
#include "op/execution/internal_queue.h"

static_assert(METRIC_state_waiting == (int)FF_public_state_waiting &&
                  METRIC_state_resumable == (int)FF_public_state_resumable &&
                  METRIC_state_WORDS == (int)FF_public_state_completed,
              "the states of unfinished runs, in their order");

struct run_gauges {
  pthread_mutex_t lock;
  struct arena arenas[SWEEP_HELD]; /* of the lists in `parts` */
  struct backlog_tallies parts[SWEEP_HELD];
  struct held_tallies held;
  bool is_counted[SWEEP_PARTS];
};

static void init_gauges(void *state) {
  module_init_lock(state);
  for (int i = 0; i < SWEEP_HELD; i++) arena_init(&((struct run_gauges *)state)->arenas[i]);
}

static void free_gauges(void *state) {
  for (int i = 0; i < SWEEP_HELD; i++) arena_fini(&((struct run_gauges *)state)->arenas[i]);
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
  if (queue_is_internal(runs->lane_id)) return;
  add_runs(tally, metric_name(METRIC_LABEL_lane, runs->lane_id), runs);
}

void run_tally_add_work(struct run_tally *tally, const struct counted_runs *runs,
                        struct arena *arena) {
  if (queue_is_internal(runs->lane_id)) return;
  struct ff_str work = metric_work(arena, runs->namespace_, runs->task, runs->lane_id);
  add_runs(tally, metric_name(METRIC_LABEL_work, work), runs);
}

void run_ranges_add(struct run_ranges *ranges, struct run_range range, struct arena *arena) {
  range.from = record_copy(RECORD_KIND_execution, range.from, arena);
  VEC_PUSH(arena, *ranges, range);
}

struct metric_series *queue_series_find_or_add(struct queue_series *all, struct ff_str name,
                                               struct arena *arena) {
  uint32_t low = 0, high = all->count;
  while (low < high) {
    uint32_t middle = (low + high) / 2;
    int order = text_compare(all->items[middle].name, name);
    if (!order) return &all->items[middle];
    if (order < 0) low = middle + 1;
    else high = middle;
  }
  struct metric_series added = {.name = arena_text(arena, name)};
  VEC_PUSH(arena, *all, added);
  struct metric_series *queue = &all->items[low];
  memmove(queue + 1, queue, (all->count - 1 - low) * sizeof *queue);
  *queue = added;
  return queue;
}

static void add_series(struct queue_series *sum, const struct queue_series *more,
                       struct arena *arena) {
  for (const struct metric_series *q = more->items; q < more->items + more->count; q++) {
    if (queue_is_internal(q->name)) continue;
    struct metric_series *total = queue_series_find_or_add(sum, q->name, arena);
    for (size_t i = 0; i < ARRAY_LEN(q->values); i++) total->values[i] += q->values[i];
    total->paused += q->paused;
  }
}

static bool has_backlog(const struct run_gauges *g) {
  return g->is_counted[SWEEP_LINES] && g->is_counted[SWEEP_TREE];
}

static bool has_mixed(const struct run_gauges *g) {
  return g->parts[SWEEP_LINES].mixed.count || g->parts[SWEEP_TREE].mixed.count;
}

static void show_queues(const struct run_gauges *g) {
  struct queue_series sum = {0};
  struct arena arena;
  arena_init(&arena);
  /* One series always exists, so that a query can distinguish no runs from no count. */
  (void)queue_series_find_or_add(&sum, TEXT_LIT("default"), &arena);
  for (int i = 0; i < SWEEP_HELD; i++) add_series(&sum, &g->parts[i].queues, &arena);
  metric_set_queue_runs(sum.items, sum.count);
  arena_fini(&arena);
}

/* Prometheus gets the sums only after every sweep has finished once. The overview gets them at once. */
static void show_counts(const struct run_gauges *g) {
  const struct backlog_tallies *lines = &g->parts[SWEEP_LINES], *tree = &g->parts[SWEEP_TREE];
  void (*set)(enum metric, unsigned, unsigned, uint64_t) =
      has_backlog(g) && g->is_counted[SWEEP_HELD] ? metric_set : metric_set_part;
  for (unsigned name = 0; name < METRIC_NAMES; name++) {
    for (unsigned state = 0; state < METRIC_state_WORDS; state++) {
      uint64_t mixed = has_mixed(g) ? g->held.mixed_works.runs[name][state] : 0;
      set(METRIC_executions, name, state,
          lines->lanes.runs[name][state] + tree->lanes.runs[name][state] +
              g->held.lanes.runs[name][state]);
      set(METRIC_work_executions, name, state,
          lines->works.runs[name][state] + tree->works.runs[name][state] +
              g->held.works.runs[name][state] + mixed);
    }
  }
}

static int64_t earliest(int64_t a, int64_t b) { return !a || (b && b < a) ? b : a; }

static uint64_t age_ms(int64_t since, int64_t now) {
  return since && since < now ? (uint64_t)(now - since) : 0;
}

static void show_waits(const struct run_gauges *g, int64_t now) {
  const struct backlog_tallies *lines = &g->parts[SWEEP_LINES], *tree = &g->parts[SWEEP_TREE];
  for (unsigned name = 0; name < METRIC_NAMES; name++) {
    int64_t lane = earliest(lines->lanes.waits_since[name], tree->lanes.waits_since[name]);
    int64_t work = earliest(lines->works.waits_since[name], tree->works.waits_since[name]);
    if (has_mixed(g)) work = earliest(work, g->held.mixed_works.waits_since[name]);
    metric_set(METRIC_oldest_waiting, name, 0, age_ms(lane, now));
    metric_set(METRIC_work_oldest_waiting, name, 0, age_ms(work, now));
  }
}

void run_gauges_set_backlog(struct engine *e, enum sweep_part part,
                            const struct backlog_tallies *counted, int64_t now) {
  struct run_gauges *g = modules_of(e)->run_gauges;
  struct backlog_tallies *copy = &g->parts[part];
  pthread_mutex_lock(&g->lock);
  arena_reset(&g->arenas[part]);
  *copy = *counted;
  copy->mixed = (struct run_ranges){0};
  copy->queues = (struct queue_series){0};
  for (uint32_t i = 0; i < counted->mixed.count; i++)
    run_ranges_add(&copy->mixed, counted->mixed.items[i], &g->arenas[part]);
  add_series(&copy->queues, &counted->queues, &g->arenas[part]);
  g->is_counted[part] = true;
  if (has_backlog(g)) show_queues(g);
  show_counts(g);
  show_waits(g, now);
  pthread_mutex_unlock(&g->lock);
}

void run_gauges_set_held(struct engine *e, const struct held_tallies *counted) {
  struct run_gauges *g = modules_of(e)->run_gauges;
  pthread_mutex_lock(&g->lock);
  g->held = *counted;
  g->is_counted[SWEEP_HELD] = true;
  show_counts(g);
  pthread_mutex_unlock(&g->lock);
}

void run_gauges_add_mixed(struct engine *e, struct run_ranges *ranges, struct arena *arena) {
  struct run_gauges *g = modules_of(e)->run_gauges;
  pthread_mutex_lock(&g->lock);
  for (const struct backlog_tallies *part = g->parts; part < g->parts + SWEEP_HELD; part++)
    for (uint32_t i = 0; i < part->mixed.count; i++)
      run_ranges_add(ranges, part->mixed.items[i], arena);
  pthread_mutex_unlock(&g->lock);
}
