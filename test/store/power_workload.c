/*
 * The random steps of a history. Each write goes to both the SQLite store and the model.
 */
#include "test/store/power_history.h"

#include "flowfabric/flowfabric.h"
#include "store/calls.h"
#include "store/sqlite/recent.h"
#include "store/sqlite/redo_impl.h"

enum { KEYS = 24, CALLERS = 4, LARGE_BYTES = 600000 };

static uint32_t draw(struct power_history *h, uint32_t below) {
  return power_draw(&h->random, below);
}

static struct sqlite_store *disk_store(struct power_history *h) {
  return sqlite_store_of(h->disk.store);
}

/* Inserts the record if its key is absent. Otherwise, updates or deletes it. */
static struct record_write draw_write(struct power_history *h, enum record_kind kind,
                                      struct record_head *record) {
  struct record_get get = {.kind = kind, .key = record};
  int64_t now;
  POWER_MUST(h, store_fetch(h->model_reader, &h->disk.arena, &get, 1, NULL, 0, &now, &h->error));
  const struct record_head *stored = get.record;
  record->version = stored ? stored->version + 1 : 1;
  if (!stored) return (struct record_write){RECORD_INSERT, kind, record, 0};
  bool updates = kind == RECORD_KIND_execution && draw(h, 3);
  return (struct record_write){updates ? RECORD_UPDATE : RECORD_DELETE, kind, record,
                               stored->version};
}

static struct store_group draw_group(struct power_history *h, uint32_t key, size_t payload_bytes) {
  struct arena *arena = &h->disk.arena;
  struct record_write *writes = ARENA_ARRAY(arena, struct record_write, 2);
  const struct event **events = ARENA_ARRAY(arena, const struct event *, 1);
  struct execution *run = fixture_execution(&h->disk, key, 1000 + key);
  run->priority = (int32_t)draw(h, 9000);
  run->next_due_at = draw(h, 2) ? 5000 + draw(h, 1000) : 0;
  writes[0] = draw_write(h, RECORD_KIND_execution, &run->head);
  events[0] = fixture_event(&h->disk, run, 1000);
  if (payload_bytes) {
    struct payload *payload = ARENA_NEW(arena, struct payload);
    void *bytes = memset(arena_alloc(arena, payload_bytes), 1 + (int)draw(h, 255), payload_bytes);
    *payload = (struct payload){{0}, run->partition, run->id, {bytes, payload_bytes}};
    writes[1] = draw_write(h, RECORD_KIND_payload, &payload->head);
  }
  return (struct store_group){.changes = {.writes = writes,
                                          .write_count = payload_bytes ? 2 : 1,
                                          .events = events,
                                          .event_count = draw(h, 2),
                                          .valid_until = INT64_MAX}};
}

static void commit_groups(struct power_history *h, struct store_group *groups, uint32_t count) {
  struct store_group expected[CALLERS];
  memcpy(expected, groups, count * sizeof *groups);
  POWER_MUST(h, store_apply(h->model_writer, expected, count, &h->error));
  uint64_t started = vfs_power_now();
  uint32_t cached = disk_store(h)->recent->count;
  POWER_MUST(h, store_apply(h->disk.writer, groups, count, &h->error));
  power_note_commit(h, started);
  power_totals.evictions += disk_store(h)->recent->count < cached;
  for (uint32_t i = 0; i < count; i++) assert_int_equal(groups[i].outcome, expected[i].outcome);
  if (!draw(h, 8)) power_plan_cuts(h, started, 1);
  arena_reset(&h->disk.arena);
}

/* The engine commits concurrent calls as one batch. Calls that chose the same key conflict. */
static void commit_batch(struct power_history *h) {
  struct store_group groups[CALLERS];
  uint32_t count = 1 + draw(h, CALLERS);
  for (uint32_t i = 0; i < count; i++) {
    uint32_t key = draw(h, KEYS);
    groups[i] = draw_group(h, key, draw(h, 4) ? 0 : 1 + draw(h, 12000));
  }
  commit_groups(h, groups, count);
}

static void flush_tables(struct power_history *h) {
  POWER_MUST(h, sqlite_flush(disk_store(h), &h->error));
}

static void stay_idle(struct power_history *h) {
  fixture_rest(&h->disk);
  power_totals.idle_periods++;
}

static void trim_events(struct power_history *h) {
  uint32_t removed, limit = 1 + draw(h, 20);
  uint64_t started = vfs_power_now();
  POWER_MUST(h, store_trim_log(h->model_writer, INT64_MAX, 0, limit, &removed, &h->error));
  POWER_MUST(h, store_trim_log(h->disk.writer, INT64_MAX, 0, limit, &removed, &h->error));
  power_note_commit(h, started);
}

/* The part of an erasure that rewrites the files. */
static void scrub_files(struct power_history *h) {
  POWER_MUST(h, store_clear_scratch(h->disk.writer, &h->error));
  if (draw(h, 2)) commit_batch(h);
  POWER_MUST(h, store_sqlite_scrub(h->disk.store, &h->error));
}

static void restart_store(struct power_history *h) {
  fixture_close(&h->disk);
  if (!draw(h, 4)) h->without_wal = !h->without_wal;
  power_open_store(h);
}

/* A failed store closes without writing, so its unsynced writes stay exposed to a later cut. */
static void kill_store(struct power_history *h) {
  sqlite_poison(disk_store(h), SQLITE_IOERR);
  restart_store(h);
}

static void compact_file(struct power_history *h) {
  char url[256];
  power_url(h, url);
  fixture_close(&h->disk);
  POWER_MUST(h, ff_compact(url, NULL, NULL, &h->error));
  power_open_store(h);
}

void power_run_steps(struct power_history *h, uint32_t count) {
  static const struct step {
    void (*run)(struct power_history *);
    uint32_t percent, cuts;
  } steps[] = {{commit_batch, 68},    {flush_tables, 12},  {stay_idle, 12},
               {trim_events, 2, 1},   {scrub_files, 2, 3}, {kill_store, 2, 2},
               {restart_store, 1, 2}, {compact_file, 1, 3}};
  uint64_t first = vfs_power_now();
  while (count--) {
    const struct step *step = steps;
    for (uint32_t left = draw(h, 100); left >= step->percent; step++) left -= step->percent;
    uint64_t started = vfs_power_now();
    step->run(h);
    if (step->cuts) power_plan_cuts(h, started, step->cuts);
  }
  power_plan_cuts(h, first, 2);
}

void power_wrap_log(struct power_history *h) {
  const struct redo *log = disk_store(h)->flusher->redo;
  for (uint32_t switches = 0; switches < 2;) {
    uint64_t started = vfs_power_now();
    unsigned file = log->current;
    if (!draw(h, 6)) flush_tables(h);
    struct store_group group = draw_group(h, 0, 1 + draw(h, LARGE_BYTES));
    commit_groups(h, &group, 1);
    if (log->current == file) continue;
    switches++;
    power_plan_cuts(h, started, 2);
  }
  power_totals.wraps++;
}
