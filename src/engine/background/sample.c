/*
 * Schedules the sweeps behind the gauges, and runs the slow one: live workers, flows that owe cancellations, the
 * store's size, and the unfinished runs that are neither in the backlog nor running (M-4, M-20, M-21, M-23; FB-7).
 *
 * A sweep runs only while the metrics are being read. It loads runs page by page, at the same pace in a store of any
 * size, and publishes its counts at the end. The service thread reads most pages, and serves calls in between.
 */
#include "engine/background/sample.h"

#include "engine/background/run_gauges.h"
#include "engine/background/sample_queues.h"
#include "engine/background/sample_stuck.h"
#include "engine/background/sample_totals.h"
#include "engine/common/clock.h"
#include "engine/executor/read.h"
#include "engine/executor/state.h"
#include "op/execution/internal_queue.h"
#include "store/calls.h"

#define EACH_MS 1000       /* M-20 allows 15 s */
#define OTHERS_EACH_MS 15000 /* workers, cancels, the room: a server is asked for them */
#define SWEEP_SHARE 50     /* a fiftieth of the time at most is spent on sweeps, */
#define PAGE_SHARE 4       /* and a fifth of it while one is under way; */
#define BUSY_SHARE 24      /* a twenty-fifth, when there were calls since the last page */
#define AT_ONCE_US 100000  /* so long whoever asks may wait for a small store; others do not */
#define OVERVIEW_US 40000  /* the same for the overview */
#define PAGE 256           /* rows: the service thread has others to serve */

/* Executions being counted for the metrics, by the thread that has `taken` it. */
struct sample {
  struct gauge_sweep sweep;
  bool no_room; /* the store does not know its own: it is not asked again */
  int64_t next_others;
  uint64_t batches;          /* engine.counts.batches at the last page */
  uint32_t part;        /* what it looks at: `parts` */
  char cursor[640];     /* in that part, as are */
  struct owing_flow last_owing;
  uint64_t found;
  struct arena arena, position; /* of `ranges`, and of the key in the last of them */
  struct run_ranges ranges;     /* a stack of those that are still to be read */
  struct held_tallies tallies;
  struct backlog_groups groups;
};

static void init_sample(void *state) {
  struct sample *s = state;
  gauge_sweep_init(&s->sweep, SWEEP_HELD);
  arena_init(&s->arena);
  arena_init(&s->position);
}

static void free_sample(void *state) {
  struct sample *s = state;
  gauge_sweep_fini(&s->sweep);
  arena_fini(&s->arena);
  arena_fini(&s->position);
}

const struct module sample_module = {
    .state_size = sizeof(struct sample), .init = init_sample, .fini = free_sample};

enum { OTHERS = 4 }; /* how many of the parts are read more seldom */

static void begin_part(struct sample *s, uint32_t part) {
  s->part = part;
  s->cursor[0] = '\0';
  s->found = 0;
}

static void begin(struct sample *s, int64_t now, uint64_t batches) {
  memset(&s->tallies, 0, sizeof s->tallies);
  arena_reset(&s->arena);
  s->ranges = (struct run_ranges){0};
  s->groups = (struct backlog_groups){0};
  s->sweep.next_sweep = now + EACH_MS;
  s->sweep.busy_us = 0;
  s->batches = batches;
  s->sweep.under_way = true;
  bool others = now >= s->next_others;
  if (others) s->next_others = now + OTHERS_EACH_MS;
  begin_part(s, others ? 0 : OTHERS);
}

static int64_t later(int64_t a, int64_t b) { return a > b ? a : b; }

static void end(struct engine *e, struct sample *s, bool has_failed, int64_t now) {
  s->groups.is_incomplete |= has_failed;
  gauge_sweep_publish(&s->sweep, &s->groups, s->sweep.busy_us * SWEEP_SHARE);
  s->sweep.under_way = false;
  if (has_failed) return;
  run_gauges_set_held(e, &s->tallies);
  s->sweep.next_sweep = later(s->sweep.next_sweep, now + s->sweep.busy_us / 1000 * SWEEP_SHARE);
}

/* ---- the parts of a sweep: each reads one page, and says whether there is another ---- */

static bool keep_cursor(struct sample *s, struct ff_str cursor) {
  INVARIANT(cursor.len < sizeof s->cursor);
  if (cursor.len) memcpy(s->cursor, cursor.ptr, cursor.len);
  s->cursor[cursor.len] = '\0';
  return cursor.len > 0;
}

static enum ff_rc read_lanes(struct engine *e, struct sample *s, struct arena *arena, bool *more) {
  struct ff_list_lanes_args args = {.size = sizeof args, .limit = METRIC_NAMES};
  struct ff_list_lanes_result page;
  struct ff_error error;
  (void)s, (void)more;
  TRY(read_step(e, OP_list_lanes, &args, &page, arena, &error));
  if (page.lanes.count > METRIC_LANES_MAX) return FF_OK; /* save the labels for busy queues */
  for (size_t i = 0; i < page.lanes.count; i++)
    if (!queue_is_internal(page.lanes.items[i].lane_id))
      (void)metric_name(METRIC_LABEL_lane, page.lanes.items[i].lane_id);
  return FF_OK;
}

static enum ff_rc read_workers(struct engine *e, struct sample *s, struct arena *arena,
                               bool *more) {
  struct ff_list_workers_args args = {
      .size = sizeof args, .after = ff_text(s->cursor), .limit = PAGE};
  struct ff_list_workers_result page;
  struct ff_error error;
  TRY(read_step(e, OP_list_workers, &args, &page, arena, &error));
  s->found += page.workers.count;
  *more = keep_cursor(s, page.cursor);
  if (!*more) metric_set(METRIC_workers_alive, 0, 0, s->found);
  return FF_OK;
}

static enum ff_rc read_cancels(struct engine *e, struct sample *s, struct arena *arena,
                               bool *more) {
  struct list_owing_flows_args args = {
      .size = sizeof args, .after = s->found ? &s->last_owing : NULL, .limit = PAGE};
  struct list_owing_flows_result page;
  struct ff_error error;
  TRY(read_step(e, OP_list_owing_flows, &args, &page, arena, &error));
  s->found += page.count;
  *more = page.count == PAGE;
  if (*more) s->last_owing = page.items[page.count - 1];
  else metric_set(METRIC_cancel_backlog, 0, 0, s->found);
  return FF_OK;
}

static enum ff_rc read_events(struct engine *e, struct sample *s, struct arena *arena, bool *more) {
  struct find_undelivered_args args = {sizeof args};
  struct find_undelivered_result oldest;
  struct ff_error error;
  (void)s, (void)more;
  TRY(read_step(e, OP_find_undelivered, &args, &oldest, arena, &error));
  metric_set(METRIC_oldest_undelivered, 0, 0, (uint64_t)oldest.age_ms);
  return FF_OK;
}

static enum ff_rc read_room(struct engine *e, struct sample *s, struct arena *arena, bool *more) {
  struct store_use use;
  struct ff_error error;
  (void)arena, (void)more;
  if (s->no_room) return FF_OK;
  if (service_store_silent(&error)) return error.rc;
  TRY(store_room(e->store, &use, &error));
  uint64_t left = use.limit > use.used ? use.limit - use.used : 0;
  s->no_room = !use.used;
  if (s->no_room) return FF_OK;
  metric_set(METRIC_store_size, 0, 0, use.used);
  if (use.peak) metric_set(METRIC_store_peak, 0, 0, use.peak);
  if (!use.disk && !use.limit) return FF_OK;
  metric_set(METRIC_store_free, 0, 0, use.disk ? use.disk_free : left);
  metric_set(METRIC_store_capacity, 0, 0, use.disk ? use.disk : use.limit);
  return FF_OK;
}

static enum ff_rc find_ranges(struct engine *e, struct sample *s, struct arena *arena) {
  struct find_held_runs_args args = {sizeof args};
  struct find_held_runs_result found;
  struct execution key = {0};
  struct run_range range = {INDEX_execution_lease_lost, &key, .backwards = true};
  struct ff_error error;
  TRY(view_read_available(e, OP_find_held_runs, &args, &found, arena, &error));
  run_ranges_add(&s->ranges, range, &s->arena);
  range.index = INDEX_execution_held;
  for (; key.blocking_reason < FF_blocking_reason_COUNT; key.blocking_reason++)
    if (found.reasons >> key.blocking_reason & 1) run_ranges_add(&s->ranges, range, &s->arena);
  run_gauges_add_mixed(e, &s->ranges, &s->arena);
  return FF_OK;
}

static void count_run(struct sample *s, const struct run_range *range,
                      const struct counted_runs *run, struct arena *arena) {
  if (range->in_stretch) run_tally_add_work(&s->tallies.mixed_works, run, arena);
  if (run->place != RUN_HELD) return; /* sample_queues.c counts it */
  backlog_groups_add(&s->groups, run, &s->arena);
  run_tally_add_lane(&s->tallies.lanes, run);
  run_tally_add_work(&s->tallies.works, run, arena);
}

static enum ff_rc read_executions(struct engine *e, struct sample *s, struct arena *arena,
                                  bool *more) {
  if (!s->ranges.count) TRY(find_ranges(e, s, arena));
  for (uint32_t loaded = 0; s->ranges.count && loaded < PAGE;) {
    struct run_range *r = &s->ranges.items[s->ranges.count - 1];
    struct list_queue_runs_args args = {sizeof args, PAGE - loaded, r->index,     r->from,
                                        r->after,    r->backwards,  r->in_stretch};
    struct list_queue_runs_result page;
    struct ff_error error;
    TRY(view_read_available(e, OP_list_queue_runs, &args, &page, arena, &error));
    for (uint32_t i = 0; i < page.count; i++) count_run(s, r, &page.items[i], arena);
    loaded += page.count;
    arena_reset(&s->position);
    if (page.last) r->from = record_copy(RECORD_KIND_execution, page.last, &s->position);
    else s->ranges.count--;
    r->after = true;
  }
  *more = s->ranges.count > 0;
  return FF_OK;
}

static enum ff_rc (*const parts[])(struct engine *, struct sample *, struct arena *,
                                   bool *more) = {read_workers, read_cancels, read_room,
                                                  read_events, read_lanes, read_executions};

/* ---- when ---- */

/* Up to a full page. FB-7: what could not be read leaves its gauge as it was; without the executions the
 * sweep is begun anew at the next time. */
static void step(struct engine *e) {
  struct sample *s = modules_of(e)->sample;
  int64_t began_us = clock_monotonic_us(), now = store_now(e);
  bool failed = false, more = false;
  struct arena arena;
  arena_init(&arena);
  if (!s->sweep.under_way) begin(s, now, e->counts->batches);
  while (!more && s->part < ARRAY_LEN(parts)) {
    bool would_wait = parts[s->part] != read_executions && view_is_partial(e);
    failed = would_wait || parts[s->part](e, s, &arena, &more) != FF_OK;
    if (!more) begin_part(s, s->part + 1);
  }
  arena_fini(&arena);
  int64_t took_us = clock_monotonic_us() - began_us;
  s->sweep.busy_us += took_us;
  s->groups.is_incomplete |= view_is_partial(e);
  if (failed || !more) end(e, s, failed, now);
  uint64_t batches = e->counts->batches;
  int64_t share = batches == s->batches ? PAGE_SHARE : BUSY_SHARE;
  int64_t pause_ms = (took_us * share + 999) / 1000;
  s->batches = batches;
  atomic_store(&s->sweep.next_page,
               s->sweep.under_way && !s->sweep.asked_until_us ? now + pause_ms : INT64_MAX);
}

struct gauge_sweep *sample_sweep(const struct engine *e, enum sweep_part part) {
  return part == SWEEP_HELD ? &modules_of(e)->sample->sweep : queue_sample_sweep(e, part);
}

void sample_step(struct engine *e, enum sweep_part part) {
  if (part == SWEEP_HELD) step(e);
  else queue_sample_step(e, part);
}

static bool refresh_sweep(struct engine *e, enum sweep_part part, bool is_for_overview) {
  struct gauge_sweep *s = sample_sweep(e, part);
  if (atomic_exchange(&s->taken, true)) return false;
  bool mine = s->under_way ? s->asked_until_us || !executor_of(e)->service.started
                           : store_now(e) >= s->next_sweep;
  int64_t wait_us = is_for_overview ? OVERVIEW_US : AT_ONCE_US;
  /* If the previous sweep took longer than the wait, waiting would only delay the old figures. */
  if (is_for_overview && s->busy_us > wait_us) wait_us = 0;
  if (mine && !s->asked_until_us) s->asked_until_us = clock_monotonic_us() + wait_us;
  if (mine) sample_step(e, part);
  bool more = mine && s->under_way && clock_monotonic_us() < s->asked_until_us;
  bool left = mine && s->under_way && !more; /* to the service thread */
  if (!more) s->asked_until_us = 0;
  if (left) atomic_store(&s->next_page, store_now(e));
  atomic_store(&s->taken, false);
  if (left) duties_wake(e);
  return more;
}

static bool refresh_sweeps(struct engine *e, bool is_for_overview) {
  for (enum sweep_part part = 0; part < SWEEP_PARTS; part++)
    if (refresh_sweep(e, part, is_for_overview)) return true;
  return false;
}

bool sample_refresh(struct engine *e, const void *args) {
  const struct ff_engine_stats_args *a = args;
  if (a->skip_gauges) return false;
  if (a->overview_gauges) return refresh_sweeps(e, true);
  uint32_t stream_ops = e->gate.stream_ops;
  for (uint32_t i = 0; view_member(e, i); i++) stream_ops += view_member(e, i)->gate.stream_ops;
  metric_set(METRIC_stream_ops, 0, 0, stream_ops);
  bool more = refresh_sweeps(e, false) || stuck_gauge_refresh(e);
  if (!more) totals_sample_refresh(e);
  return more;
}

int64_t sample_next_page(const struct engine *e) {
  int64_t first = INT64_MAX;
  for (enum sweep_part part = 0; part < SWEEP_PARTS; part++) {
    int64_t next = sample_sweep(e, part)->next_page;
    if (next < first) first = next;
  }
  return first;
}

void sample_go_on(struct engine *e, int64_t now) {
  for (enum sweep_part part = 0; part < SWEEP_PARTS; part++) {
    struct gauge_sweep *s = sample_sweep(e, part);
    if (atomic_load(&s->next_page) > now || atomic_exchange(&s->taken, true)) continue;
    if (s->under_way) sample_step(e, part);
    atomic_store(&s->taken, false);
  }
}
