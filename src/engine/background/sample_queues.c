/*
 * Counts the backlog and the running runs: see sample_queues.h.
 */
#include "engine/background/sample_queues.h"

#include "engine/background/backlog_groups.h"
#include "engine/background/run_gauges.h"
#include "engine/common/clock.h"
#include "engine/executor/read.h"
#include "engine/executor/state.h"
#include "store/line_count.h"

enum {
  PAGE = 256,
  SHORT_PAGE = 64,     /* if a long stretch is likely, because the store counts that */
  LINES_PER_PAGE = 32, /* finding more costs as much as loading a page */
  SAMPLES_MAX = 16,
  STEP_US = 3000,
  INTERVAL_MS = 1000,
  PAGE_PAUSE = 3,           /* as a multiple of the time that the page took */
  SWEEP_PAUSE = 30,         /* the same for a whole sweep, */
  LONG_PAUSE_US = 15000000, /* unless the pause would exceed this, */
  SWEEP_PAUSE_MIN = 16      /* but never less */
};

/* What the sweep does next. */
enum sweep_phase { LOADING, FINDING_LINES, COUNTING_STRETCH };

/* Everything that a sweep has counted. */
struct totals {
  struct backlog_tallies tallies;
  struct backlog_groups groups;
};

/* Lives in the sweep's arena. */
struct progress {
  enum sweep_phase phase;
  int64_t began_at;
  int64_t idle_us;          /* of this step, spent waiting for SQLite to write its tables */
  struct run_ranges ranges; /* a stack, whose top is being read */
  bool is_large, has_long_stretch, has_parked_ranges, cannot_count;
  uint32_t page_size;
  struct line_count finder;
  struct run_ranges lines;
  uint32_t finder_calls, finder_calls_allowed;
  struct line_count counter;
  struct counted_runs stretch; /* the last run that was loaded, in the position's arena */
  enum run_mix mix;
  bool loads_stretch; /* its sample has shown different runs */
  struct totals totals;
};

/* The module has one for the lines, and one for the tree. */
struct queue_sample {
  struct gauge_sweep sweep;
  struct arena arena, position; /* both exist while the sweep is in progress */
  struct progress *progress;
  uint32_t first_page_size; /* of each range */
};

/* ---- totals ---- */

static void clear_totals(struct queue_sample *s) {
  memset(&s->progress->totals, 0, sizeof s->progress->totals);
}

static enum metric_demand demand_of(uint8_t public_state) {
  if (public_state == FF_public_state_active) return METRIC_demand_active;
  return public_state == FF_public_state_waiting ? METRIC_demand_waiting
                                                 : METRIC_demand_rate_limited;
}

static void add_runs(struct queue_sample *s, const struct counted_runs *runs, bool has_namespace,
                     struct arena *scratch) {
  struct totals *t = &s->progress->totals;
  run_tally_add_lane(&t->tallies.lanes, runs);
  if (has_namespace) run_tally_add_work(&t->tallies.works, runs, scratch);
  backlog_groups_add(&t->groups, runs, &s->arena);
  if (runs->place == RUN_PARKED) return;
  struct metric_series *queue =
      queue_series_find_or_add(&t->tallies.queues, runs->queue, &s->arena);
  queue->values[demand_of(runs->public_state)] += runs->count;
  if (runs->is_paused && runs->public_state == FF_public_state_waiting)
    queue->paused += runs->count;
}

/* ---- calls ---- */

static struct run_range *current_range(const struct queue_sample *s) {
  return &s->progress->ranges.items[s->progress->ranges.count - 1];
}

static void push_range(struct queue_sample *s, enum index_id index, struct execution key,
                       bool backwards) {
  run_ranges_add(&s->progress->ranges, (struct run_range){index, &key, .backwards = backwards},
                 &s->arena);
}

/* After a failure, the rest of the sweep loads the runs. */
static bool call_store(struct engine *e, struct queue_sample *s) {
  struct progress *p = s->progress;
  struct store_session *session;
  struct ff_error error;
  int64_t began_us = clock_monotonic_us();
  p->cannot_count = view_is_partial(e) || service_store_silent(&error);
  if (p->cannot_count) return false;
  const struct line_count *c = p->phase == FINDING_LINES ? &p->finder : &p->counter;
  struct line_count before = *c;
  enum ff_rc rc = reader_take(e, &session, &error);
  if (rc == FF_OK) {
    rc = p->phase == FINDING_LINES ? store_find_line(session, &p->finder, &s->arena, &error)
                                   : store_count_line(session, &p->counter, &error);
    reader_give(e, session);
  }
  if (rc != FF_OK) service_waited(e, began_us, &error);
  if (!c->is_done && c->runs == before.runs && c->member == before.member &&
      c->at.lane_id.ptr == before.at.lane_id.ptr)
    p->idle_us += clock_monotonic_us() - began_us;
  p->cannot_count = rc != FF_OK;
  return rc == FF_OK;
}

/* ---- lines ---- */

static bool is_same_line(const struct execution *a, const struct execution *b) {
  return a->kind_offer == b->kind_offer && a->attempt_state == b->attempt_state &&
         text_equal(a->execution_kind, b->execution_kind) && text_equal(a->lane_id, b->lane_id) &&
         text_equal(a->required_capabilities, b->required_capabilities);
}

/* Only a later shard can report a line that isn't the latest one again. */
static bool is_known_line(const struct progress *p) {
  for (uint32_t i = p->lines.count; i-- > 0;) {
    if (is_same_line(p->lines.items[i].from, &p->finder.at)) return true;
    if (!p->finder.member) break;
  }
  return false;
}

/* Alternates with loading the ready runs, so that the cheaper of the two methods finishes first. */
static void find_next_line(struct engine *e, struct queue_sample *s) {
  struct progress *p = s->progress;
  const char *before = p->finder.at.lane_id.ptr;
  if (!call_store(e, s)) {
    p->phase = LOADING;
  } else if (p->finder.is_done) {
    p->phase = LOADING;
    p->ranges.count--;
    p->counter.awaited = e->viewed_home ? 0 : p->finder.awaited;
    for (uint32_t i = 0; i < p->lines.count; i++) VEC_PUSH(&s->arena, p->ranges, p->lines.items[i]);
    p->page_size = s->first_page_size;
    clear_totals(s); /* the ready runs are the first range of a sweep */
  } else if (p->finder.at.lane_id.len && p->finder.at.lane_id.ptr != before) {
    if (!is_known_line(p))
      run_ranges_add(&p->lines, (struct run_range){INDEX_execution_ready, &p->finder.at},
                     &s->arena);
    if (++p->finder_calls >= p->finder_calls_allowed) p->phase = LOADING;
  }
}

/* ---- stretches ---- */

static void skip_stretch(struct queue_sample *s) {
  struct execution *end = record_clone(RECORD_KIND_execution, current_range(s)->from, &s->position);
  end->created_at = INT64_MAX;
  current_range(s)->from = end;
}

static void begin_stretch(struct queue_sample *s, const struct list_queue_runs_result *page) {
  struct progress *p = s->progress;
  const struct run_range *range = current_range(s);
  bool is_in_tree = range->index == INDEX_execution_queued_all;
  p->phase = COUNTING_STRETCH;
  p->counter = (struct line_count){is_in_tree ? INDEX_execution_queued : range->index, range->from,
                                   *range->from, .awaited = p->counter.awaited};
  p->stretch = counted_runs_copy(&page->items[page->count - 1], &s->position);
  p->mix = page->mix;
}

/* The index has neither the namespace nor the queue of a run, so a sample must show that the runs are alike. */
static enum ff_rc add_stretch(struct engine *e, struct queue_sample *s, struct arena *arena) {
  struct progress *p = s->progress;
  const struct line_count *c = &p->counter;
  uint32_t samples = c->runs / PAGE < SAMPLES_MAX ? c->runs / PAGE : SAMPLES_MAX;
  struct list_queue_runs_args args = {sizeof args, samples, c->index, c->start, .samples = true};
  struct list_queue_runs_result sample;
  struct ff_error error;
  TRY(view_read_available(e, OP_list_queue_runs, &args, &sample, arena, &error));
  p->loads_stretch = sample.mix == RUNS_DIFFER;
  if (p->loads_stretch) return FF_OK;
  bool is_mixed = p->mix != RUNS_ALIKE || sample.mix != RUNS_ALIKE;
  p->stretch.count = c->runs;
  p->stretch.children = p->stretch.children ? c->runs : 0;
  for (uint32_t i = 0; i < sample.count; i++) {
    counted_runs_merge_times(&p->stretch, &sample.items[i]);
    if (!sample.items[i].children) p->stretch.children = 0;
  }
  if (p->stretch.is_paused) p->stretch.waits_since = 0;
  add_runs(s, &p->stretch, !is_mixed, arena);
  if (is_mixed)
    run_ranges_add(&p->totals.tallies.mixed,
                   (struct run_range){c->index, c->start, .after = true, .in_stretch = true},
                   &s->arena);
  if (c->runs >= PAGE) p->page_size = SHORT_PAGE;
  p->has_long_stretch |= c->runs >= PAGE;
  skip_stretch(s);
  return FF_OK;
}

static enum ff_rc count_stretch(struct engine *e, struct queue_sample *s, struct arena *arena) {
  struct progress *p = s->progress;
  bool has_counted = call_store(e, s);
  if (has_counted && !p->counter.is_done) return FF_OK;
  p->phase = LOADING;
  return has_counted && p->counter.runs ? add_stretch(e, s, arena) : FF_OK;
}

/* ---- pages ---- */

static enum ff_rc push_parked_ranges(struct engine *e, struct queue_sample *s,
                                     struct arena *arena) {
  struct find_held_runs_args args = {sizeof args, .only_parked = true};
  struct find_held_runs_result found;
  struct ff_error error;
  TRY(view_read_available(e, OP_find_held_runs, &args, &found, arena, &error));
  for (size_t i = 0; i < found.tasks.count; i++) {
    struct execution key = {.execution_kind = found.tasks.items[i],
                            .task_hold = FF_task_hold_parked};
    push_range(s, INDEX_execution_task_held, key, false);
  }
  s->progress->has_parked_ranges = true;
  return FF_OK;
}

static void continue_after_page(struct queue_sample *s, const struct list_queue_runs_result *page) {
  struct progress *p = s->progress;
  struct run_range *range = current_range(s);
  arena_reset(&s->position);
  range->from = record_copy(RECORD_KIND_execution, page->last, &s->position);
  range->after = p->is_large = true;
  if (page->in_last_stretch < page->count) p->loads_stretch = false;
  bool is_long = page->in_last_stretch >= page->count / 2;
  if (range->index == INDEX_execution_eligible_all && !p->cannot_count) {
    p->phase = FINDING_LINES;
    p->finder_calls_allowed += LINES_PER_PAGE;
  } else if (range->backwards) {
    return;
  } else if (is_long && page->mix != RUNS_DIFFER && !p->loads_stretch && !p->cannot_count) {
    begin_stretch(s, page);
  } else if (page->last->created_at > p->began_at + INTERVAL_MS) {
    skip_stretch(s); /* otherwise the sweep might follow a flood forever */
  }
}

static enum ff_rc load_page(struct engine *e, struct queue_sample *s, struct arena *arena,
                            bool *is_full) {
  struct progress *p = s->progress;
  const struct run_range *r = current_range(s);
  struct list_queue_runs_args args = {sizeof args, p->page_size, r->index,
                                      r->from,     r->after,     r->backwards};
  struct list_queue_runs_result page;
  struct ff_error error;
  TRY(view_read_available(e, OP_list_queue_runs, &args, &page, arena, &error));
  for (uint32_t i = 0; i < page.count; i++) add_runs(s, &page.items[i], true, arena);
  p->page_size = PAGE;
  *is_full = page.count == PAGE;
  if (page.last) {
    continue_after_page(s, &page);
    return FF_OK;
  }
  p->loads_stretch = false;
  p->page_size = s->first_page_size;
  p->ranges.count--;
  return p->ranges.count || p->has_parked_ranges ? FF_OK : push_parked_ranges(e, s, arena);
}

/* ---- the sweep ---- */

/* New runs and renewed leases enter their indexes at the end. Those pages go backwards, so that a sweep of a busy
 * store ends and counts no lease twice. */
static void begin_sweep(struct queue_sample *s, int64_t now) {
  arena_init(&s->arena);
  arena_init(&s->position);
  s->sweep.under_way = true;
  s->sweep.busy_us = 0;
  s->progress = ARENA_NEW(&s->arena, struct progress);
  s->progress->began_at = now;
  s->progress->has_parked_ranges = s->sweep.part == SWEEP_TREE; /* the other sweep counts them */
  s->progress->page_size = s->first_page_size;
  clear_totals(s);
  if (s->sweep.part == SWEEP_TREE) {
    push_range(s, INDEX_execution_queued_all, (struct execution){0}, false);
    return;
  }
  push_range(s, INDEX_execution_due,
             (struct execution){.lifecycle_phase = FF_lifecycle_phase_active}, true);
  push_range(s, INDEX_execution_eligible_all, (struct execution){0}, true);
}

static void free_sweep(struct queue_sample *s) {
  if (!s->sweep.under_way) return;
  arena_fini(&s->arena);
  arena_fini(&s->position);
  s->sweep.under_way = false;
}

static int64_t pause_after_us(int64_t busy_us) {
  int64_t usual = busy_us * SWEEP_PAUSE, least = busy_us * SWEEP_PAUSE_MIN;
  if (usual <= LONG_PAUSE_US) return usual;
  return least > LONG_PAUSE_US ? least : LONG_PAUSE_US;
}

static void end_sweep(struct engine *e, struct queue_sample *s, bool has_failed, int64_t now) {
  struct totals *t = &s->progress->totals;
  int64_t pause_us = pause_after_us(s->sweep.busy_us);
  s->first_page_size = s->progress->has_long_stretch ? SHORT_PAGE : PAGE;
  t->groups.is_incomplete |= has_failed;
  if (!has_failed) run_gauges_set_backlog(e, s->sweep.part, &t->tallies, now);
  gauge_sweep_publish(&s->sweep, &t->groups, pause_us);
  s->sweep.next_sweep = now + INTERVAL_MS + pause_us / 1000;
  free_sweep(s);
}

/* A small store is counted in one step. */
static enum ff_rc count_briefly(struct engine *e, struct queue_sample *s, struct arena *arena) {
  struct progress *p = s->progress;
  int64_t until_us = clock_monotonic_us() + STEP_US;
  for (bool is_full = false; p->ranges.count && !is_full;) {
    if (p->phase == FINDING_LINES) find_next_line(e, s);
    else if (p->phase == COUNTING_STRETCH) TRY(count_stretch(e, s, arena));
    else TRY(load_page(e, s, arena, &is_full));
    p->totals.groups.is_incomplete |= view_is_partial(e);
    if (p->is_large && clock_monotonic_us() > until_us) break;
  }
  return FF_OK;
}

void queue_sample_step(struct engine *e, enum sweep_part part) {
  struct queue_sample *s = &modules_of(e)->queue_sample[part];
  int64_t began_us = clock_monotonic_us(), now = store_now(e), next_page = INT64_MAX;
  struct arena arena;
  if (!s->sweep.under_way) begin_sweep(s, now);
  arena_init(&arena);
  bool has_failed = count_briefly(e, s, &arena) != FF_OK;
  arena_fini(&arena);
  int64_t took_us = clock_monotonic_us() - began_us - s->progress->idle_us;
  s->progress->idle_us = 0;
  if (s->progress->is_large && !has_failed) s->sweep.busy_us += took_us;
  if (has_failed || !s->progress->ranges.count) {
    end_sweep(e, s, has_failed, now);
  } else if (!s->sweep.asked_until_us) {
    /* The sweep would miss the leases that are renewed during a pause. */
    bool reads_leases = current_range(s)->index == INDEX_execution_due;
    next_page = now + (reads_leases ? 0 : took_us * (PAGE_PAUSE + 1) / 1000);
  }
  atomic_store(&s->sweep.next_page, next_page);
}

struct gauge_sweep *queue_sample_sweep(const struct engine *e, enum sweep_part part) {
  return &modules_of(e)->queue_sample[part].sweep;
}

static void init_samples(void *state) {
  struct queue_sample *samples = state;
  for (enum sweep_part part = 0; part < SWEEP_HELD; part++) {
    gauge_sweep_init(&samples[part].sweep, part);
    samples[part].first_page_size = PAGE;
  }
}

static void free_samples(void *state) {
  struct queue_sample *samples = state;
  for (enum sweep_part part = 0; part < SWEEP_HELD; part++) {
    free_sweep(&samples[part]);
    gauge_sweep_fini(&samples[part].sweep);
  }
}

const struct module queue_sample_module = {.state_size = SWEEP_HELD * sizeof(struct queue_sample),
                                           .init = init_samples,
                                           .fini = free_samples};
