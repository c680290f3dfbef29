/*
 * Under an old snapshot, claims scan only windows (store/postgres/windows.h). This test plays a random history on
 * several stores, and compares what their claims and listings find with a reader's plain scan.
 *
 * A writer gets its transaction ID when it locks a run, so one that commits later has an old stamp.
 */
#include "record/ready.h"
#include "store/probe.h"
#include "test/lib/seed.h"
#include "test/store/faults.h"
#include "test/store/postgres_tools.h"

#include <libpq-fe.h>

enum { ENGINES = 3, RUNS = 120, FILLERS = 1001, FIRST_FILLER = 1000, ALL = 2000 };

static struct engine {
  struct place place;
  const struct execution *locked; /* by its open transaction, or NULL */
} engines[ENGINES];

static PGconn *report; /* holds the old snapshot */
static uint64_t random_state;

static uint32_t random_below(uint32_t limit) {
  return (uint32_t)(hash_mix64(++random_state) % limit);
}

static void apply(struct engine *engine, const struct record_write *writes, uint32_t count) {
  struct store_group group = {
      .changes = {.writes = writes, .write_count = count, .valid_until = INT64_MAX}};
  assert_fine(store_apply(engine->place.writer, &group, 1, &error));
  assert_int_equal(group.outcome, STORE_APPLIED);
  engine->locked = NULL;
}

static void roll_back(struct engine *engine) { apply(engine, NULL, 0); }

static struct record_scan fetch_scan(struct store_session *session, struct record_scan scan) {
  int64_t now;
  assert_fine(store_fetch(session, &arena, NULL, 0, &scan, 1, &now, &error));
  return scan;
}

/* ---- an old snapshot ---- */

/* Each filler has its own priority. */
static void write_fillers(struct engine *engine, bool are_ready) {
  static uint64_t version;
  struct record_write *writes = ARENA_ARRAY(&arena, struct record_write, FILLERS);
  for (uint32_t i = 0; i < FILLERS; i++) {
    struct execution *run = numbered(FIRST_FILLER + i);
    run->lane_id = TEXT_LIT("fillers");
    run->priority = (int32_t)i;
    run->head.version = version + 1;
    if (!are_ready) run->eligibility_state = FF_eligibility_state_not_applicable;
    writes[i] = (struct record_write){version ? RECORD_UPDATE : RECORD_INSERT,
                                      RECORD_KIND_execution, run, version};
  }
  version++;
  apply(engine, writes, FILLERS);
}

static void write_until_snapshot_is_noticed(struct engine *engine) {
  for (int round = 0; !engine->place.store->keeps_dead_rows; round++) {
    assert_true(round < 20);
    write_fillers(engine, false);
    (void)fetch_scan(
        engine->place.writer,
        (struct record_scan){.index = INDEX_execution_eligible, .from = numbered(0), .limit = 1});
    roll_back(engine);
  }
}

static int open_engines(void **state) {
  if (server_begin(state)) return -1;
  for (struct engine *engine = engines; engine < engines + ENGINES; engine++) {
    place_open(&engine->place, server.url, NULL);
    if (engine == engines)
      continue; /* it writes every column, and the others only those that change */
    store_session_close(engine->place.writer);
    assert_fine(
        store_session_open(engine->place.store, STORE_RECALLER, &engine->place.writer, &error));
    store_set_contended(engine->place.writer, true); /* so that it locks what it loads */
  }
  report = PQconnectdb(server.url);
  PQclear(PQexec(report,
                 "SET idle_in_transaction_session_timeout=0;"
                 "BEGIN ISOLATION LEVEL REPEATABLE READ;SELECT 1"));
  for (int i = 0; i < ENGINES; i++) write_until_snapshot_is_noticed(&engines[i]);
  return 0;
}

static int close_engines(void **state) {
  PQfinish(report);
  for (int i = 0; i < ENGINES; i++) place_close(&engines[i].place);
  return server_end(state);
}

/* ---- random writes ---- */

/* The fixed fields follow from the number. Creation times repeat, and are seconds apart. */
static struct execution *new_run(uint32_t number) {
  struct execution *run = numbered(number);
  run->lane_id = number % 2 ? TEXT_LIT("a") : TEXT_LIT("b");
  if (number % 3) run->execution_kind = TEXT_LIT("mail");
  if (number % 5 == 0) run->required_capabilities = TEXT_LIT("gpu");
  run->created_at = 1 + (int64_t)(hash_mix64(number) % 30) * 700;
  return run;
}

static bool is_locked(uint32_t number) {
  for (int i = 0; i < ENGINES; i++)
    if (engines[i].locked && number_of(engines[i].locked) == number) return true;
  return false;
}

static void lock_or_create_run(struct engine *engine) {
  uint32_t number = random_below(RUNS);
  const void *stored;
  if (is_locked(number)) return;
  assert_fine(load(engine->place.writer, new_run(number), &stored));
  engine->locked = stored;
  if (!stored)
    apply(engine, &(struct record_write){RECORD_INSERT, RECORD_KIND_execution, new_run(number)}, 1);
}

static void change_locked_run(struct engine *engine) {
  struct execution *run = arena_copy(&arena, engine->locked, sizeof *run);
  struct record_write write = {RECORD_UPDATE, RECORD_KIND_execution, run, run->head.version++};
  bool is_ready = run->eligibility_state == FF_eligibility_state_eligible_now;
  switch (random_below(10)) {
    case 0: write.kind = RECORD_DELETE; break;
    case 1: run->priority = (int32_t)random_below(3); break;
    case 2: run->attempt_state = (uint8_t)random_below(3); break;
    case 3: run->kind_offer = (uint8_t)random_below(2); break;
    case 4: run->last_mutation_at++; break;
    default:
      run->eligibility_state =
          is_ready ? FF_eligibility_state_not_applicable : FF_eligibility_state_eligible_now;
  }
  apply(engine, &write, 1);
}

/* ---- comparisons ---- */

/* Pages through a range as a claim does, which skips the runs that others have locked. */
static void compare_range(struct engine *engine, enum index_id index,
                          const struct execution *prefix) {
  struct record_scan all = {.index = index, .from = prefix, .limit = ALL};
  struct record_scan plain = fetch_scan(engine->place.reader, all), page = all;
  uint32_t expected = 0;
  page.limit = 1 + random_below(plain.count + 1);
  for (bool is_done = false; !is_done;) {
    struct record_scan found = fetch_scan(engine->place.writer, page);
    for (uint32_t i = 0; i < found.count; i++, expected++) {
      while (expected < plain.count && is_locked(number_of(plain.records[expected]))) expected++;
      assert_true(expected < plain.count);
      assert_int_equal(number_of(found.records[i]), number_of(plain.records[expected]));
      page.from = found.records[i];
      page.after = true;
    }
    is_done = found.complete;
  }
  for (; expected < plain.count; expected++)
    assert_true(is_locked(number_of(plain.records[expected])));
  roll_back(engine);
}

static struct record_scan scan_lane(struct engine *engine, struct ff_str lane) {
  struct execution *prefix = numbered(0);
  prefix->lane_id = lane;
  return fetch_scan(engine->place.reader,
                    (struct record_scan){
                        .index = INDEX_execution_eligible_in_lane, .from = prefix, .limit = ALL});
}

static bool is_same_line(const struct ready_line *a, const struct ready_line *b) {
  return text_compare(a->task, b->task) == 0 && text_compare(a->required, b->required) == 0 &&
         a->kind_offer == b->kind_offer && a->attempt_state == b->attempt_state;
}

/* The listing has exactly the lines with runs, each with the rank of its first run. */
static void compare_listing(struct engine *engine, struct store_session *session,
                            struct ff_str lane) {
  struct ready_listing listing = {.lanes = {&lane, 1}};
  (void)fetch_scan(
      session,
      (struct record_scan){
          .index = INDEX_execution_ready, .from = numbered(0), .limit = 1, .listing = &listing});
  struct record_scan plain = scan_lane(engine, lane);
  bool *was_found = ARENA_ARRAY(&arena, bool, listing.count + 1);
  for (uint32_t i = 0; i < plain.count; i++) {
    struct ready_line run;
    uint32_t at = 0;
    assert_true(ready_line_of(RECORD_KIND_execution, plain.records[i], &run));
    while (at < listing.count && !is_same_line(&listing.lines[at], &run)) at++;
    assert_true(at < listing.count);
    if (was_found[at]) continue;
    was_found[at] = true;
    assert_int_equal(listing.lines[at].priority, run.priority);
    assert_int_equal(listing.lines[at].created_at, run.created_at);
  }
  for (uint32_t i = 0; i < listing.count; i++) assert_true(was_found[i]);
}

static void compare_probe(struct engine *engine, const struct execution *prefix) {
  struct store_probe probe = {.is_range = true, .index = INDEX_execution_ready, .key = prefix};
  struct record_scan plain = {.index = probe.index, .from = prefix, .limit = 1};
  assert_fine(store_probe(engine->place.reader, &probe, 1, &error));
  assert_int_equal(probe.value != PROBE_NOTHING, fetch_scan(engine->place.reader, plain).count);
}

static void take_random_step(struct engine *engine) {
  struct execution *prefix = new_run(random_below(RUNS));
  uint32_t choice = random_below(10);
  prefix->attempt_state = (uint8_t)(random_below(4) == 0);
  if (choice == 0) compare_probe(engine, prefix);
  else if (choice == 1) compare_listing(engine, engine->place.reader, prefix->lane_id);
  else if (!engine->locked && choice == 2) compare_range(engine, INDEX_execution_ready, prefix);
  else if (!engine->locked && choice == 3) compare_range(engine, INDEX_execution_eligible, prefix);
  else if (!engine->locked) lock_or_create_run(engine);
  else if (choice <= 4) compare_listing(engine, engine->place.writer, prefix->lane_id);
  else if (choice == 5) roll_back(engine);
  else change_locked_run(engine);
}

static void claims_match_plain_scans(void **state) {
  (void)state;
  int steps = getenv("FF_SOAK") ? 60000 : 4000;
  random_state = test_first_seed() << 32;
  for (int step = 0; step < steps; step++) take_random_step(&engines[random_below(ENGINES)]);
  for (int i = 0; i < ENGINES; i++) {
    assert_true(engines[i].place.store->keeps_dead_rows);
    roll_back(&engines[i]);
  }
  print_message("cases: %d tried, 0 failed\n", steps);
}

/* Lists the lane beside a submission, which lets the store assume that it is empty. Returns the commit's outcome. */
static enum store_outcome submit_if_empty(struct engine *engine, struct ff_str lane,
                                          uint32_t number) {
  struct ready_listing listing = {.lanes = {&lane, 1}};
  struct record_scan scan = {
      .index = INDEX_execution_ready, .from = numbered(0), .limit = 1, .listing = &listing};
  struct record_get get = {
      .kind = RECORD_KIND_execution, .key = leased(number, 1), .likely_absent = true};
  enum store_outcome outcome;
  int64_t now;
  assert_fine(store_fetch(engine->place.writer, &arena, &get, 1, &scan, 1, &now, &error));
  if (listing
          .count) { /* it was loaded, which the store also does if its estimate of the time is too old */
    roll_back(engine);
    return STORE_CONFLICT;
  }
  assert_fine(write_one(engine->place.writer, RECORD_INSERT, get.key, 0, &outcome));
  return outcome;
}

static void commits_verify_assumptions_by_stamps(void **state) {
  enum { LATE = 7000 };
  (void)state;
  struct engine *late = &engines[0], *assuming = &engines[1];
  struct ff_str lane = TEXT_LIT("assumed");
  struct execution *run = numbered(LATE);
  run->lane_id = lane;
  run->eligibility_state = FF_eligibility_state_not_applicable;
  apply(late, &(struct record_write){RECORD_INSERT, RECORD_KIND_execution, run}, 1);
  const void *locked;
  assert_fine(load(late->place.writer, run, &locked));
  for (uint32_t i = 1; i <= 3; i++) { /* the windows' snapshot moves past the open transaction */
    compare_listing(assuming, assuming->place.reader, lane);
    assert_int_equal(submit_if_empty(assuming, lane, LATE + i), STORE_APPLIED);
  }
  run->eligibility_state = FF_eligibility_state_eligible_now;
  run->head.version++;
  apply(late, &(struct record_write){RECORD_UPDATE, RECORD_KIND_execution, run, 1}, 1);
  assert_int_not_equal(submit_if_empty(assuming, lane, LATE + 4), STORE_APPLIED);
}

/* More than 256 windows are joined, which must lose no run. */
static void distant_runs_share_windows(void **state) {
  enum { COUNT = 400, FIRST = 5000 };
  (void)state;
  struct record_write writes[COUNT];
  for (uint32_t i = 0; i < COUNT; i++) {
    struct execution *run = numbered(FIRST + i);
    run->created_at = 1 + (int64_t)i * i * 1000;
    writes[i] = (struct record_write){RECORD_INSERT, RECORD_KIND_execution, run};
  }
  apply(&engines[0], writes, COUNT);
  compare_range(&engines[1], INDEX_execution_ready, writes[0].record);
}

/* Priorities can't share a window, so the engine scans whole lines. */
static void too_many_priorities_end_windows(void **state) {
  (void)state;
  struct execution *prefix = numbered(0);
  prefix->lane_id = TEXT_LIT("fillers");
  write_fillers(&engines[0], true);
  compare_range(&engines[1], INDEX_execution_ready, prefix);
  compare_listing(&engines[1], engines[1].place.reader, prefix->lane_id);
}

int main(int argc, char **argv) {
  if (argc > 1) cmocka_set_test_filter(argv[1]);
  if (!server_installed(SERVER_POSTGRES)) return server_missing(SERVER_POSTGRES);
  const struct CMUnitTest tests[] = {cmocka_unit_test(commits_verify_assumptions_by_stamps),
                                     cmocka_unit_test(claims_match_plain_scans),
                                     cmocka_unit_test(distant_runs_share_windows),
                                     cmocka_unit_test(too_many_priorities_end_windows)};
  return cmocka_run_group_tests(tests, open_engines, close_engines);
}
