/*
 * The horizon of the event log on PostgreSQL (SU-2, SU-10): writers commit beside one another, and no reader
 * passes an id below which one is still to come.
 *
 * A trigger holds the first writer up when its id is drawn but nothing is written yet: the test has the lock
 * that it waits for.
 */
#include "test/store/faults.h"
#include "test/store/postgres_tools.h"

#include <libpq-fe.h>
#include <signal.h>
#include <unistd.h>

#define SLOW 77 /* the lease epoch whose event is held up, and the lock that it waits for */

static struct place slow, quick;
static PGconn *gate;

static void run(PGconn *conn, const char *text) {
  PGresult *r = PQexec(conn, text);
  if (PQresultStatus(r) != PGRES_COMMAND_OK && PQresultStatus(r) != PGRES_TUPLES_OK)
    fail_msg("%s: %s", text, PQerrorMessage(conn));
  PQclear(r);
}

static void place_at(struct place *p, const char *more) {
  char url[512];
  snprintf(url, sizeof url, "%s%cschema=horizon%s", server.url, strchr(server.url, '?') ? '&' : '?',
           more);
  place_open(p, url, NULL);
}

static int open_places(void **state) {
  (void)state;
  place_at(&slow, "&statement_timeout_ms=20000");
  place_at(&quick, "");
  sql("CREATE OR REPLACE FUNCTION horizon.wait() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN "
      "PERFORM pg_advisory_xact_lock(%d);RETURN NEW;END$$;"
      "CREATE TRIGGER slow BEFORE INSERT ON horizon.event FOR EACH ROW WHEN "
      "(NEW.lease_epoch=%d) EXECUTE FUNCTION horizon.wait()",
      SLOW, SLOW);
  gate = PQconnectdb(server.url);
  return 0;
}

static int close_places(void **state) {
  (void)state;
  PQfinish(gate);
  place_close(&slow);
  place_close(&quick);
  sql("SET client_min_messages=error;DROP SCHEMA horizon CASCADE");
  return 0;
}

/* ---- writing and reading ---- */

static enum store_outcome append(struct store_session *session, uint64_t epoch) {
  struct event event;
  struct arena room;
  struct ff_error e;
  int64_t now;
  record_init(RECORD_KIND_event, &event);
  event.execution_id.b[15] = 1;
  event.lease_epoch = epoch;
  event.at = 1000;
  const struct event *events[] = {&event};
  struct store_group group = {
      .changes.events = events, .changes.event_count = 1, .changes.valid_until = INT64_MAX};
  arena_init(&room);
  bool ok = store_fetch(session, &room, NULL, 0, NULL, 0, &now, &e) == FF_OK &&
            store_apply(session, &group, 1, &e) == FF_OK;
  arena_fini(&room);
  if (!ok) fprintf(stderr, "%s\n", e.detail);
  return ok ? group.outcome : STORE_UNKNOWN;
}

static void *append_slowly(void *user) {
  *(enum store_outcome *)user = append(slow.writer, SLOW);
  return NULL;
}

/* Begins a write that the gate holds up, and waits until it does. */
static pthread_t held_up(enum store_outcome *outcome) {
  char text[64];
  pthread_t thread;
  snprintf(text, sizeof text, "SELECT pg_advisory_lock(%d)", SLOW);
  run(gate, text);
  assert_int_equal(pthread_create(&thread, NULL, append_slowly, outcome), 0);
  for (int i = 0; i < 5000; i++, usleep(1000)) {
    sql("SELECT count(*) FROM pg_locks WHERE locktype='advisory' AND objid=%d AND NOT granted",
        SLOW);
    if (strcmp(answer, "1") == 0) return thread;
  }
  fail_msg("nobody is held up");
  return thread;
}

static void let_go(void) { run(gate, "SELECT pg_advisory_unlock_all()"); }

/* How many events there are behind the cursor; their epochs go to `epochs`. */
static uint32_t behind(struct ff_bytes cursor, uint64_t epochs[4]) {
  const struct event **events;
  struct ff_bytes next;
  uint32_t count;
  bool dropped;
  assert_fine(store_read_log(quick.reader, &arena, cursor, 4, &events, &count, &next, &dropped,
                             &error));
  assert_false(dropped);
  for (uint32_t i = 0; i < count; i++) epochs[i] = events[i]->lease_epoch;
  return count;
}

static struct ff_bytes end_of_log(void) {
  const struct event **events;
  struct ff_bytes next;
  uint32_t count;
  bool dropped;
  assert_fine(store_read_log(quick.reader, &arena, (struct ff_bytes){0}, 1, &events, &count, &next,
                             &dropped, &error));
  return next;
}

/* ---- the tests ---- */

static void a_lower_id_is_waited_for(void **state) {
  (void)state;
  enum store_outcome outcome = STORE_UNKNOWN;
  uint64_t epochs[4];
  uint32_t removed;
  struct ff_bytes before = end_of_log();
  pthread_t thread = held_up(&outcome);
  assert_int_equal(append(quick.writer, 1), STORE_APPLIED); /* who writes waits for nobody */
  assert_int_equal(behind(before, epochs), 0);
  struct ff_bytes meanwhile = end_of_log();
  assert_fine(store_trim_log(quick.writer, INT64_MAX, 0, 10, &removed, &error));
  assert_int_equal(removed, 0);
  let_go();
  pthread_join(thread, NULL);
  assert_int_equal(outcome, STORE_APPLIED);
  assert_int_equal(behind(before, epochs), 2);
  assert_int_equal(epochs[0], SLOW);
  assert_int_equal(epochs[1], 1);
  assert_int_equal(behind(meanwhile, epochs), 2); /* SU-10: it was committed after that end */
  assert_fine(store_trim_log(quick.writer, INT64_MAX, 0, 10, &removed, &error));
  assert_int_equal(removed, 2);
}

static void an_id_that_never_comes_holds_nobody_up(void **state) {
  (void)state;
  enum store_outcome outcome = STORE_APPLIED;
  uint64_t epochs[4];
  struct ff_bytes before = end_of_log();
  pthread_t thread = held_up(&outcome);
  assert_int_equal(append(quick.writer, 2), STORE_APPLIED);
  /* It says that it ends before it gives up its locks: the end is waited for. */
  sql("SELECT pg_terminate_backend(pid,60000) FROM pg_locks WHERE locktype='advisory' AND "
      "objid=%d AND NOT granted",
      SLOW);
  pthread_join(thread, NULL);
  let_go();
  assert_int_not_equal(outcome, STORE_APPLIED);
  assert_int_equal(behind(before, epochs), 1);
  assert_int_equal(epochs[0], 2);
}

/* Nobody waits for a lock of his, so only readers can notice. */
static void a_stopped_writer_does_not_hold_readers_up(void **state) {
  (void)state;
  static const char *const texts[] = {
      "BEGIN", "SELECT generation FROM horizon.meta",
      ("SELECT pg_advisory_xact_lock_shared((regexp_match(prosrc,'classid=(\\d+)'))[1]::int4,0) "
       "FROM pg_proc WHERE proname='event_horizon' AND pronamespace='horizon'::regnamespace")};
  uint64_t epochs[4];
  struct ff_bytes before = end_of_log();
  PGconn *stopped = PQconnectdb(server.url);
  assert_int_equal(PQenterPipelineMode(stopped), 1);
  for (size_t i = 0; i < ARRAY_LEN(texts); i++)
    assert_int_equal(PQsendQueryParams(stopped, texts[i], 0, NULL, NULL, NULL, NULL, 0), 1);
  assert_int_equal(PQsendFlushRequest(stopped), 1);
  assert_int_equal(PQflush(stopped), 0);
  for (size_t i = 0; i < ARRAY_LEN(texts); i++) {
    PGresult *r = PQgetResult(stopped);
    assert_int_equal(PQntuples(r), i > 0);
    PQclear(r);
    assert_null(PQgetResult(stopped));
  }
  assert_int_equal(append(quick.writer, 3), STORE_APPLIED);
  assert_int_equal(behind(before, epochs), 0);
  place_close(&quick); /* only now one with little patience: it would not bear with its own writes either */
  place_at(&quick, "&idle_in_transaction_timeout_ms=300");
  for (int i = 0; i < 200 && !behind(before, epochs); i++) usleep(50000);
  assert_int_equal(behind(before, epochs), 1);
  PQfinish(stopped);
}

/* Locks name ids by 31 bits. */
static void ids_beyond_the_circle(void **state) {
  (void)state;
  static const char *const lasts[] = {"2147483640", "2147483647", "4294967290",
                                      "9007199254740993"};
  uint64_t epochs[4];
  for (size_t i = 0; i < ARRAY_LEN(lasts); i++) {
    enum store_outcome outcome = STORE_UNKNOWN;
    sql("SELECT setval('horizon.event_id',%s)", lasts[i]);
    struct ff_bytes before = end_of_log();
    pthread_t thread = held_up(&outcome);
    assert_int_equal(append(quick.writer, 4), STORE_APPLIED);
    sql("SELECT horizon.event_horizon()");
    assert_string_equal(answer, lasts[i]);
    let_go();
    pthread_join(thread, NULL);
    assert_int_equal(behind(before, epochs), 2);
  }
}

/* What a replica has is not told apart from what is still to come. */
static void a_replica_is_not_followed(void **state) {
  (void)state;
  struct server replica;
  struct place p = {0};
  const struct event **events;
  struct ff_bytes next;
  uint32_t count;
  bool dropped;
  char url[512];
  if (!server_start_standby(&replica, &server)) fail_msg("%s", replica.reason);
  snprintf(url, sizeof url, "postgres://ff:%s@127.0.0.1:%u/postgres?schema=horizon&mode=ro",
           server.password, replica.port[0]);
  assert_fine(store_open(ff_text(url), NULL, &p.store, &error));
  assert_fine(store_session_open(p.store, STORE_READER, &p.reader, &error));
  assert_refused(store_read_log(p.reader, &arena, (struct ff_bytes){0}, 1, &events, &count, &next,
                                &dropped, &error),
                 FF_CODE_store_read_only, "connect to the primary");
  place_close(&p);
  server_stop(&replica);
}

/* The log of a store that was moved ends where its events end, whatever the sequence says after a crash. */
static void a_crash_moves_no_end(void **state) {
  (void)state;
  uint64_t epochs[4];
  assert_int_equal(append(quick.writer, 1), STORE_APPLIED);
  struct ff_bytes before = end_of_log();
  server_signal(&server, 0, SIGKILL);
  assert_true(server_restart(&server, 0));
  struct ff_bytes after = end_of_log();
  assert_true(bytes_equal(before, after));
  assert_int_equal(behind(after, epochs), 0);
  PQfinish(gate);
  gate = PQconnectdb(server.url);
}

/* Shapes of every second event: one statement all the same. */
static void events_of_all_shapes(void **state) {
  (void)state;
  enum { COUNT = 1200 };
  static struct event events[COUNT];
  const struct event *pointers[COUNT];
  uint64_t epochs[4];
  int64_t now;
  struct ff_bytes before = end_of_log();
  for (int i = 0; i < COUNT; i++) {
    record_init(RECORD_KIND_event, &events[i]);
    events[i].execution_id.b[15] = 1;
    events[i].lease_epoch = (uint64_t)i;
    if (i & 1) events[i].tags = TEXT_LIT("{\"k\":\"v\"}");
    pointers[i] = &events[i];
  }
  struct store_group group = {
      .changes.events = pointers, .changes.event_count = COUNT, .changes.valid_until = INT64_MAX};
  assert_fine(store_fetch(quick.writer, &arena, NULL, 0, NULL, 0, &now, &error));
  assert_fine(store_apply(quick.writer, &group, 1, &error));
  assert_int_equal(group.outcome, STORE_APPLIED);
  assert_int_equal(behind(before, epochs), 4);
  for (uint64_t i = 0; i < 4; i++) assert_int_equal(epochs[i], i);
}

int main(int argc, char **argv) {
  if (argc > 1) cmocka_set_test_filter(argv[1]);
  if (!server_installed(SERVER_POSTGRES)) return server_missing(SERVER_POSTGRES);
#define PLACED(test) cmocka_unit_test_setup_teardown(test, open_places, close_places)
  const struct CMUnitTest tests[] = {
      PLACED(a_lower_id_is_waited_for), PLACED(an_id_that_never_comes_holds_nobody_up),
      PLACED(a_stopped_writer_does_not_hold_readers_up), PLACED(ids_beyond_the_circle),
      PLACED(a_replica_is_not_followed), PLACED(a_crash_moves_no_end),
      PLACED(events_of_all_shapes)};
  return cmocka_run_group_tests(tests, server_begin, server_end);
}
