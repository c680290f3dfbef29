/*
 * Counts the ready and running runs of each queue: see sample_queues.h.
 */
#include "engine/background/sample_queues.h"

#include "engine/common/clock.h"
#include "engine/executor/read.h"
#include "engine/executor/state.h"
#include "store/line_count.h"

enum {
  PAGE = 256,
  LINES_PAGE_US = 3000,
  /* Loading the runs is cheaper than counting many short lines. */
  FREE_COUNTS = 64,
  RUNS_PER_COUNT = 64,
  INTERVAL_MS = 1000,
  PAGE_PAUSE = 8,  /* as a multiple of the time that the page took */
  SWEEP_PAUSE = 25 /* as a multiple of the time that all full pages took */
};

struct queue_sample {
  struct gauge_sweep sweep;
  struct arena arena; /* exists while the sweep is in progress */
  enum queue_run_range range;
  const struct execution *after;
  struct line_sweep *lines; /* set while the store counts */
  bool has_tried_lines;
  uint64_t ready_runs, previous_ready_runs;
  VEC(struct metric_series) queues; /* sorted by name */
};

struct line_sweep {
  struct line_count count;
  uint64_t calls, total;
  VEC(struct ready_line) lines;
  VEC(uint32_t) runs; /* of each line */
};

static struct metric_series *find_or_add_queue(struct queue_sample *s, struct ff_str name) {
  uint32_t low = 0, high = s->queues.count;
  while (low < high) {
    uint32_t middle = (low + high) / 2;
    int order = text_compare(s->queues.items[middle].name, name);
    if (!order) return &s->queues.items[middle];
    if (order < 0) low = middle + 1;
    else high = middle;
  }
  struct metric_series added = {.name = arena_text(&s->arena, name)};
  VEC_PUSH(&s->arena, s->queues, added);
  struct metric_series *queue = &s->queues.items[low];
  memmove(queue + 1, queue, (s->queues.count - 1 - low) * sizeof *queue);
  *queue = added;
  return queue;
}

static void begin_sweep(struct queue_sample *s) {
  arena_init(&s->arena);
  s->sweep.under_way = true;
  s->sweep.busy_us = 0;
  s->range = QUEUE_RUNS_READY;
  s->after = NULL;
  s->lines = NULL;
  s->has_tried_lines = false;
  s->previous_ready_runs = s->ready_runs;
  s->ready_runs = 0;
  s->queues.count = s->queues.capacity = 0;
  /* One series always exists, so that a query can distinguish no runs from no count. */
  (void)find_or_add_queue(s, TEXT_LIT("default"));
}

static void end_sweep(void *state) {
  struct queue_sample *s = state;
  if (s->sweep.under_way) arena_fini(&s->arena);
  s->sweep.under_way = false;
}

static void init_sample(void *state) {
  ((struct queue_sample *)state)->sweep.next_page = INT64_MAX;
}

const struct module queue_sample_module = {
    .state_size = sizeof(struct queue_sample), .init = init_sample, .fini = end_sweep};

static enum metric_demand demand_of(uint8_t public_state) {
  if (public_state == FF_public_state_active) return METRIC_demand_active;
  return public_state == FF_public_state_waiting ? METRIC_demand_waiting
                                                 : METRIC_demand_rate_limited;
}

/* ---- counting by line ---- */

static bool count_next_line(struct engine *e, struct queue_sample *s) {
  struct line_sweep *l = s->lines;
  struct store_session *session;
  struct ff_error error;
  struct ready_line line;
  if (view_is_partial(e) || service_store_silent(&error)) return false;
  int64_t began_us = clock_monotonic_us();
  enum ff_rc rc = reader_take(e, &session, &error);
  if (rc == FF_OK) {
    rc = store_count_line(session, &l->count, &s->arena, &error);
    reader_give(e, session);
  }
  if (rc != FF_OK) service_waited(e, began_us, &error);
  if (rc != FF_OK) return false;
  l->count.at.eligibility_state = FF_eligibility_state_eligible_now;
  if (l->count.runs && ready_line_of(RECORD_KIND_execution, &l->count.at, &line)) {
    VEC_PUSH(&s->arena, l->lines, line);
    VEC_PUSH(&s->arena, l->runs, l->count.runs);
    l->total += l->count.runs;
  }
  l->calls += l->count.at.lane_id.len > 0;
  return l->calls <= FREE_COUNTS + (l->total + s->previous_ready_runs) / RUNS_PER_COUNT;
}

static bool add_counted_lines(struct engine *e, struct queue_sample *s, struct arena *arena) {
  const struct line_sweep *l = s->lines;
  struct list_queue_runs_args args = {sizeof args, l->lines.count, .lines = l->lines.items};
  struct list_queue_runs_result found;
  struct ff_error error;
  if (!args.limit || view_read_available(e, OP_list_queue_runs, &args, &found, arena, &error))
    return false;
  if (found.count < args.limit) return false;
  for (uint32_t i = 0; i < found.count; i++) {
    struct metric_series *queue = find_or_add_queue(s, found.items[i].queue);
    queue->values[METRIC_demand_waiting] += l->runs.items[i];
    if (found.items[i].is_paused) queue->paused += l->runs.items[i];
  }
  s->ready_runs = l->total;
  return true;
}

/* Clears s->lines at the end. After a failure, the sweep loads the ready runs instead. */
static void count_lines_briefly(struct engine *e, struct queue_sample *s, struct arena *arena) {
  int64_t until_us = clock_monotonic_us() + LINES_PAGE_US;
  while (count_next_line(e, s) && !s->lines->count.is_done)
    if (clock_monotonic_us() > until_us) return;
  if (s->lines->count.is_done && add_counted_lines(e, s, arena)) s->range++;
  s->lines = NULL;
}

/* ---- the sweep ---- */

static enum ff_rc count_until_full_page(struct engine *e, struct queue_sample *s,
                                        struct arena *arena) {
  if (s->lines) count_lines_briefly(e, s, arena);
  for (; !s->lines && s->range < QUEUE_RUN_RANGES; s->range++) {
    struct list_queue_runs_args args = {sizeof args, PAGE, s->range, s->after, NULL};
    struct list_queue_runs_result page;
    struct ff_error error;
    TRY(view_read_available(e, OP_list_queue_runs, &args, &page, arena, &error));
    if (s->range == QUEUE_RUNS_READY && page.count == PAGE && !s->has_tried_lines) {
      s->lines = ARENA_NEW(&s->arena, struct line_sweep);
      s->has_tried_lines = true;
      break;
    }
    if (s->range == QUEUE_RUNS_READY) s->ready_runs += page.count;
    for (uint32_t i = 0; i < page.count; i++) {
      struct metric_series *queue = find_or_add_queue(s, page.items[i].queue);
      queue->values[demand_of(page.items[i].public_state)]++;
      queue->paused += page.items[i].is_paused;
    }
    s->after = page.count == PAGE ? record_copy(RECORD_KIND_execution, page.last, &s->arena) : NULL;
    if (s->after) break;
  }
  return FF_OK;
}

void queue_sample_step(struct engine *e) {
  struct queue_sample *s = modules_of(e)->queue_sample;
  int64_t began_us = clock_monotonic_us(), now = store_now(e), next_page = INT64_MAX;
  struct arena arena;
  if (!s->sweep.under_way) begin_sweep(s);
  arena_init(&arena);
  bool failed = count_until_full_page(e, s, &arena) != FF_OK;
  arena_fini(&arena);
  if (failed || s->range == QUEUE_RUN_RANGES) {
    if (!failed) metric_set_queue_runs(s->queues.items, s->queues.count);
    s->sweep.next_sweep = now + INTERVAL_MS + s->sweep.busy_us / 1000 * SWEEP_PAUSE;
    end_sweep(s);
  } else {
    int64_t took_us = clock_monotonic_us() - began_us;
    /* The sweep would miss the leases that are renewed during a pause. */
    int64_t pause_ms = s->range == QUEUE_RUNS_RUNNING ? 0 : took_us * PAGE_PAUSE / 1000;
    s->sweep.busy_us += took_us;
    if (!s->sweep.asked_until_us) next_page = now + pause_ms;
  }
  atomic_store(&s->sweep.next_page, next_page);
}

struct gauge_sweep *queue_sample_sweep(const struct engine *e) {
  return &modules_of(e)->queue_sample->sweep;
}
