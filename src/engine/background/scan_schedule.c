/*
 * Fires the schedules that are due. Each is a separate operation, and many share one commit.
 *
 * Any number of engines may scan concurrently. An engine that loses the race finds that the next time has changed, and
 * does nothing.
 */
#include "engine/background/scan_schedule.h"

#include "engine/common/clock.h"
#include "engine/common/counts.h"
#include "engine/common/due.h"
#include "engine/common/log.h"
#include "engine/composite/composite.h"
#include "engine/composite/schedule_times.h"
#include "engine/executor/internal.h"
#include "engine/executor/read.h"

#define PAGE 1024
#define BATCH 256
#define ROUNDS 4       /* before it yields to other duties */
#define BEHIND_MS 20   /* before checking whether another engine has left any schedules unfired */
#define PAUSE_MS 1000  /* before a retry */
#define AGAIN_MS 60000 /* before retrying a schedule whose times this machine can't compute */

/* ---- one page ---- */

/* Most schedules of a page have the same zone as the previous one. */
struct last_zone {
  struct ff_str name;
  struct zone zone;
  bool read;
};

static enum ff_rc read_one(const struct schedule *s, struct arena *arena, struct last_zone *last,
                           struct calendar *out, struct ff_error *error) {
  TRY(cron_parse(s->expression, &out->cron, error));
  if (!last->read || !text_equal(last->name, s->zone)) {
    TRY(zone_load(s->zone, arena, &last->zone, error));
    last->name = s->zone;
    last->read = true;
  }
  out->zone = last->zone;
  return FF_OK;
}

/* An engine of format 11 records its skips only in the event log. Those that can't be read count as fired. */
static struct ff_schedule_skips read_new_skips(struct engine *e, const struct schedule *s,
                                               struct arena *arena) {
  struct ff_get_schedule_args get = {
      .size = sizeof get, .namespace_ = s->namespace_, .name = s->name};
  struct ff_get_schedule_result found = {0};
  struct ff_error ignored;
  if (s->event_count <= s->events_in_gaps ||
      read_step(e, OP_get_schedule, &get, &found, arena, &ignored) != FF_OK)
    return (struct ff_schedule_skips){0};
  uint64_t count = s->event_count - s->events_in_gaps;
  if (found.skips.count > count) found.skips.count = (size_t)count;
  return found.skips;
}

static void add_fire_request(struct engine *e, struct call *call, const struct schedule *s,
                             struct last_zone *last, int64_t clock) {
  struct fire_schedule_args *a = ARENA_NEW(&call->arena, struct fire_schedule_args);
  struct calendar calendar = {.start_at = s->start_at, .end_at = s->end_at}, backfill = calendar;
  struct ff_error error;
  *a = (struct fire_schedule_args){.size = sizeof *a,
                                   .partition = s->partition,
                                   .schedule_id = s->schedule_id,
                                   .revision = s->revision,
                                   .next_at = s->next_at};
  enum ff_rc rc = read_one(s, &call->arena, last, &calendar, &error);
  bool has_own_times = text_nonempty(s->backfill_expression);
  if (rc == FF_OK && has_own_times)
    rc = calendar_read(s->backfill_expression, s->backfill_zone, &call->arena, &backfill, &error);
  if (rc == FF_OK) rc = lane_assure(e, s->lane_id, s->policy, &error);
  if (rc == FF_OK) {
    calendar_due(&calendar, s, clock, &call->arena, a);
    calendar_span(has_own_times ? &backfill : &calendar, s, &call->arena, a);
    a->events_in_gaps = s->events_in_gaps;
    a->skips = read_new_skips(e, s, &call->arena);
  } else {
    a->again_at = clock + AGAIN_MS;
    engine_log(e, FF_LOG_WARN, "schedule " TEXT_FMT ": %s", TEXT_ARG(s->name), error.detail);
  }
  call_request(e, call, OP_fire_schedule, a);
}

/* Fires the schedules in one commit. Sets *theirs if another engine had already fired the last one. */
static uint32_t fire(struct engine *e, const void *const *schedules, uint32_t count, int64_t now,
                     uint32_t *errors, bool *theirs) {
  struct fire_schedule_result end = {.outcome = FF_outcome_applied};
  struct call call = {.op = OP_run_scanner, .out = &end};
  struct last_zone last = {.read = false};
  struct ff_error error;
  uint32_t fired = 0;
  arena_init(&call.arena);
  call_reserve(&call, count + 1);
  for (uint32_t i = 0; i < count; i++)
    add_fire_request(e, &call, schedules[i], &last, now + store_clock_ahead(e));
  enum ff_rc rc = internal_run(e, &call, &error);
  if (rc != FF_OK) scan_log_failure(e, SCANNER_SCHEDULES, &error);
  for (uint32_t i = 0; i < count && rc == FF_OK; i++) {
    const struct request *r = &call.requests[i];
    if (r->rc != FF_OK) scan_log_failure(e, SCANNER_SCHEDULES, &r->error);
    fired += r->rc == FF_OK;
  }
  *errors += count - fired;
  *theirs = end.outcome == FF_outcome_not_due;
  arena_fini(&call.arena);
  return fired;
}

/* Concurrent engines start at different parts of a page. An engine that reaches a part which another has fired stops,
 * and reads the index again. */
static uint32_t fire_page(struct engine *e, const struct list_schedules_due_result *due,
                          int64_t now, uint32_t *errors, bool *theirs) {
  uint32_t parts = (due->count + BATCH - 1) / BATCH, fired = 0;
  uint32_t first = (uint32_t)(hash_mix64(e->seed ^ (uint64_t)now) % parts);
  for (uint32_t i = 0; i < parts && !*theirs; i++) {
    uint32_t at = (first + i) % parts * BATCH, left = due->count - at;
    fired += fire(e, due->items + at, left < BATCH ? left : BATCH, now, errors, theirs);
  }
  return fired;
}

uint32_t scan_schedules(struct engine *e, int64_t now, uint32_t *errors) {
  int64_t began_us = clock_monotonic_us();
  uint32_t fired = 0, failed = 0, count = PAGE;
  bool theirs = false;
  /* Reset it before the scan, so that an earlier time from a concurrent commit is not overwritten. */
  atomic_store(&e->due->next_schedule, INT64_MAX);
  if (config_is_home(&e->config)) return 0; /* schedules fire in their shards */
  for (int round = 0; round < ROUNDS && (count == PAGE || theirs) && !failed; round++) {
    struct list_schedules_due_args args = {sizeof args, PAGE};
    struct list_schedules_due_result due = {.next_due_at = INT64_MAX};
    struct ff_error error;
    struct arena arena;
    theirs = false;
    arena_init(&arena);
    if (read_step(e, OP_list_schedules_due, &args, &due, &arena, &error) != FF_OK) {
      failed++;
      scan_log_failure(e, SCANNER_SCHEDULES, &error);
    } else if (due.count) {
      fired += fire_page(e, &due, now, &failed, &theirs);
    }
    count = due.count;
    if (due.next_due_at != INT64_MAX) schedules_hint(e, due.next_due_at + store_clock_ahead(e));
    arena_fini(&arena);
  }
  int64_t clock = now + store_clock_ahead(e);
  if (failed) schedules_hint(e, clock + PAUSE_MS);
  else if (count == PAGE) schedules_hint(e, clock);
  else if (theirs) schedules_hint(e, clock + BEHIND_MS);
  if (e->store->traits.shared && !e->is_remote)
    schedules_hint(e, clock + interval_ms(e, SCANNER_SCHEDULES));
  count_cycle(e, SCANNER_SCHEDULES, now, began_us);
  count_scanned(e, SCANNER_SCHEDULES, fired, failed);
  *errors += failed;
  return fired;
}
