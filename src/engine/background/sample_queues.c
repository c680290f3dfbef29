/*
 * Counts the ready and running runs of each queue: see sample_queues.h.
 */
#include "engine/impl.h"

enum {
  PAGE = 256,
  INTERVAL_MS = 1000,
  PAGE_PAUSE = 8,  /* as a multiple of the time that the page took */
  SWEEP_PAUSE = 25 /* as a multiple of the time that all full pages took */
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
  s->queues.count = s->queues.capacity = 0;
  /* One series always exists, so that a query can distinguish no runs from no count. */
  (void)find_or_add_queue(s, TEXT_LIT("default"));
}

void queue_sample_fini(struct queue_sample *s) {
  if (s->sweep.under_way) arena_fini(&s->arena);
  s->sweep.under_way = false;
}

static enum metric_demand demand_of(uint8_t public_state) {
  if (public_state == FF_public_state_active) return METRIC_demand_active;
  return public_state == FF_public_state_waiting ? METRIC_demand_waiting
                                                 : METRIC_demand_rate_limited;
}

static enum ff_rc count_until_full_page(struct engine *e, struct queue_sample *s,
                                        struct arena *arena) {
  for (; s->range < QUEUE_RUN_RANGES; s->range++) {
    struct list_queue_runs_args args = {sizeof args, PAGE, s->range, s->after};
    struct list_queue_runs_result page;
    struct ff_error error;
    TRY(view_read_available(e, OP_list_queue_runs, &args, &page, arena, &error));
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
  struct queue_sample *s = &e->queue_sample;
  int64_t began_us = clock_monotonic_us(), now = store_now(e), next_page = INT64_MAX;
  struct arena arena;
  if (!s->sweep.under_way) begin_sweep(s);
  arena_init(&arena);
  bool failed = count_until_full_page(e, s, &arena) != FF_OK;
  arena_fini(&arena);
  if (failed || !s->after) {
    if (!failed) metric_set_queue_runs(s->queues.items, s->queues.count);
    s->sweep.next_sweep = now + INTERVAL_MS + s->sweep.busy_us / 1000 * SWEEP_PAUSE;
    queue_sample_fini(s);
  } else {
    int64_t took_us = clock_monotonic_us() - began_us;
    /* The sweep would miss the leases that are renewed during a pause. */
    int64_t pause_ms = s->range == QUEUE_RUNS_RUNNING ? 0 : took_us * PAGE_PAUSE / 1000;
    s->sweep.busy_us += took_us;
    if (!s->sweep.asked_until_us) next_page = now + pause_ms;
  }
  atomic_store(&s->sweep.next_page, next_page);
}
