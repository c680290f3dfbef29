/*
 * The SQL function `submit` (doc/reference/stores.md): a task exists if, and only if, the transaction that handed
 * it in was committed; it is run once, and at once.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <libpq-fe.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/base.h"
#include "flowfabric/flowfabric.h"
#include "test/lib/servers.h"

static struct server server;
static struct ff_error error;
static char url[700];
static PGconn *sql;
static char said[600];

static void assert_fine(enum ff_rc rc) {
  if (rc != FF_OK) fail_msg("%s: %s", ff_code_name(error.code), error.detail);
}

/* The first value of the answer, or the SQLSTATE and the message of the error. */
static bool run(PGconn *conn, const char *text) {
  PGresult *r = PQexec(conn, text);
  ExecStatusType status = PQresultStatus(r);
  bool ok = status == PGRES_COMMAND_OK || status == PGRES_TUPLES_OK;
  const char *state = PQresultErrorField(r, PG_DIAG_SQLSTATE);
  if (!ok) snprintf(said, sizeof said, "%s %s", state ? state : "?", PQresultErrorMessage(r));
  else snprintf(said, sizeof said, "%s", PQntuples(r) ? PQgetvalue(r, 0, 0) : "");
  PQclear(r);
  return ok;
}
static void must(const char *text) {
  if (!run(sql, text)) fail_msg("%s: %s", text, said);
}
static void refused(PGconn *conn, const char *text, const char *why) {
  if (run(conn, text) || !strstr(said, why)) fail_msg("%s: wanted ~ %s, got %s", text, why, said);
}

static void quiet(void *user, enum ff_log_level level, const char *message) {
  (void)user, (void)level, (void)message;
}

static struct ff_engine *open_engine(void) {
  struct ff_open_options options = FF_OPEN_OPTIONS_INIT;
  struct ff_engine *engine;
  options.dev_mode = true;
  options.log = quiet;
  assert_fine(ff_open(url, &options, &engine, &error));
  return engine;
}

/* Claims within so long, and completes; false: there was nothing. id: whose it was. */
static bool work(struct ff_engine *engine, const char *lane, int64_t wait_ms, struct ff_id *id) {
  struct ff_str lanes = ff_text(lane);
  struct ff_claim_task_result claimed;
  struct ff_complete_result completed;
  assert_fine(ff_claim_task(engine,
                            FF_WITH(claim_task, .lane_ids = {&lanes, 1}, .worker_id = ff_text("w"),
                                    .worker_instance_id = ff_text("w"), .lease_ttl_ms = 30000,
                                    .max_wait_ms = (uint32_t)wait_ms),
                            &claimed, &error));
  bool found = claimed.outcome == FF_outcome_claimed;
  if (found) {
    *id = claimed.task.execution_id;
    assert_fine(ff_complete(engine, FF_WITH(complete, .handle = claimed.task.handle), &completed,
                            &error));
    ff_clear(&completed);
  }
  ff_clear(&claimed);
  return found;
}

/* ---- */

static void only_what_was_committed(void **state) {
  struct ff_engine *engine = open_engine();
  struct ff_id id;
  char handed[sizeof said];
  (void)state;
  must("BEGIN");
  must("SELECT flowfabric.submit('mail','{}',lane=>'once')");
  must("ROLLBACK");
  must("BEGIN");
  must("SELECT flowfabric.submit('mail','{}',lane=>'once',tags=>'{\"order\":7}',priority=>5)");
  snprintf(handed, sizeof handed, "%s", said);
  assert_false(work(engine, "once", 300, &id)); /* nobody sees it yet */
  must("COMMIT");
  assert_true(work(engine, "once", 10000, &id));
  assert_string_equal(id.text, handed);
  assert_false(work(engine, "once", 300, &id));
  must("SELECT tags::text||priority FROM flowfabric.v_execution WHERE lane_id='once'");
  assert_string_equal(said, "{\"order\":\"7\"}5");
  must("SELECT count(*) FROM flowfabric.submission");
  assert_string_equal(said, "0");
  ff_close(engine);
}

static void a_key_is_one_execution(void **state) {
  struct ff_engine *engine = open_engine();
  struct ff_id id;
  char first[sizeof said];
  (void)state;
  must("SELECT flowfabric.submit('mail',lane=>'keys',key=>'order-7')");
  snprintf(first, sizeof first, "%s", said);
  must("SELECT flowfabric.submit('mail',lane=>'keys',key=>'order-7')");
  assert_string_equal(said, first);
  assert_true(work(engine, "keys", 10000, &id));
  must("SELECT flowfabric.submit('mail',lane=>'keys',key=>'order-7')");
  assert_string_equal(said, first);
  assert_false(work(engine, "keys", 1500, &id));
  must("SELECT flowfabric.submit('bill',lane=>'keys',key=>'order-7')");
  assert_string_not_equal(said, first);
  assert_true(work(engine, "keys", 10000, &id));
  must("SELECT flowfabric.submit('mail',lane=>'keys',delay=>'1 hour')");
  assert_false(work(engine, "keys", 1500, &id));
  must("SELECT count(*) FROM flowfabric.v_execution WHERE lane_id='keys' AND "
       "delay_until BETWEEN now()+'59 min' AND now()+'61 min'");
  assert_string_equal(said, "1");
  ff_close(engine);
}

static void bad_arguments_are_refused(void **state) {
  (void)state;
  refused(sql, "SELECT flowfabric.submit('')", "22023 ERROR:  kind: must be 1 to 256 bytes long");
  refused(sql, "SELECT flowfabric.submit(NULL)", "kind: must be 1 to 256 bytes long, got 0");
  refused(sql, "SELECT flowfabric.submit(repeat('k',257))", "1 to 256 bytes long, got 257");
  refused(sql, "SELECT flowfabric.submit('a',namespace=>repeat('n',257))",
          "namespace: must be at most");
  refused(sql, "SELECT flowfabric.submit('a',repeat('p',1048577))",
          "payload: must be at most 1048576 bytes long, got 1048577; store the data in your own "
          "table and submit a reference to it");
  refused(sql, "SELECT flowfabric.submit('a',lane=>'')", "lane: must be 1 to 64 printable");
  refused(sql, "SELECT flowfabric.submit('a',lane=>'\u00e9')", "1 to 64 printable ASCII");
  refused(sql, "SELECT flowfabric.submit('a',tags=>'[]')",
          "tags: must be a JSON object, not array");
  refused(sql, "SELECT flowfabric.submit('a',policy=>'7')",
          "policy: must be a JSON object, not number");
  refused(sql, "SELECT flowfabric.submit('a',tags=>'{\"b\":null}')",
          "the value of 'b' must be a string");
  must("SELECT count(*) FROM flowfabric.submission");
  assert_string_equal(said, "0");
}

/* What only the engine finds stays, with the reason, until it is handed in anew. */
static void refused_ones_say_why(void **state) {
  struct ff_engine *engine = open_engine();
  struct ff_id id;
  (void)state;
  /* The function rejects this policy, but that of an older release stored it. */
  must("SELECT flowfabric.submit('a',lane=>'odd',key=>'odd');"
       "UPDATE flowfabric.submission SET arguments=arguments::jsonb||"
       "jsonb_build_object('policy','{\"priority\":\"high\"}')");
  assert_false(work(engine, "odd", 1500, &id));
  for (int i = 0; i < 200; i++) { /* a slow machine */
    must("SELECT problem FROM flowfabric.v_submission WHERE due_at IS NULL");
    if (said[0]) break;
    usleep(100000);
  }
  if (!strstr(said, "invalid_policy_json")) fail_msg("%s", said);
  must("SELECT flowfabric.submit('a',lane=>'odd',key=>'odd')");
  assert_true(work(engine, "odd", 10000, &id));
  must("SELECT count(*) FROM flowfabric.submission");
  assert_string_equal(said, "0");
  ff_close(engine);
}

/* An open transaction that names a row again holds up no engine, and what was removed is not run. */
static void waiting_rows_are_free(void **state) {
  struct ff_engine *engine = open_engine();
  struct ff_id id;
  (void)state;
  struct ff_register_lane_result lane;
  struct ff_set_lane_state_result shut;
  assert_fine(ff_register_lane(engine, FF_WITH(register_lane, .lane_id = ff_text("shut")), &lane,
                               &error));
  assert_fine(ff_set_lane_state(engine, FF_WITH(set_lane_state, .lane_id = ff_text("shut"),
                                                .state = ff_text("disabled")),
                                &shut, &error));
  ff_clear(&lane);
  ff_clear(&shut);
  must("SELECT flowfabric.submit('a',lane=>'shut',key=>'k')");
  assert_false(work(engine, "shut", 1500, &id));
  must("BEGIN");
  must("SELECT flowfabric.submit('a',lane=>'shut',key=>'k')");
  must("SELECT flowfabric.submit('a',lane=>'free')");
  PGconn *other = PQconnectdb(server.url);
  if (!run(other, "SELECT flowfabric.submit('a',lane=>'free')")) fail_msg("%s", said);
  assert_true(work(engine, "free", 10000, &id));
  PQfinish(other);
  must("ROLLBACK");
  must("DELETE FROM flowfabric.submission");
  ff_close(engine);
}

/* What is handed in to a store that is being copied, or has moved, would be lost. */
static void copies_keep_it_out(void **state) {
  struct ff_transfer_options options = FF_TRANSFER_OPTIONS_INIT;
  char target[700];
  (void)state;
  options.dev_mode = true;
  snprintf(target, sizeof target, "%s%sschema=elsewhere", server.url,
           strchr(server.url, '?') ? "&" : "?");
  must("BEGIN");
  must("SELECT flowfabric.submit('a',lane=>'moved')");
  assert_int_not_equal(ff_move(url, target, &options, NULL, &error), FF_OK); /* who knows if it commits? */
  must("COMMIT");
  enum ff_rc rc = FF_TRANSPORT;
  for (int i = 0; i < 200 && rc != FF_OK; i++) { /* the server has not noticed yet who is gone */
    rc = ff_move(url, target, &options, NULL, &error);
    if (rc != FF_OK && error.code != FF_CODE_store_busy) break;
    if (rc != FF_OK) usleep(100000);
  }
  assert_fine(rc);
  for (int i = 0; i < 100 && !run(sql, "SELECT flowfabric.submit('a',lane=>'moved')") &&
                  strncmp(said, "55006", 5) == 0;
       i++)
    usleep(50000); /* the server has not noticed yet that the mover is gone */
  refused(sql, "SELECT flowfabric.submit('a',lane=>'moved')", "55000 ERROR:  the store has moved");
  snprintf(url, sizeof url, "%s", target);
  struct ff_engine *engine = open_engine();
  struct ff_id id;
  assert_true(work(engine, "moved", 10000, &id));
  ff_close(engine);
}

/* A program that only submits needs no right on any table. */
static void a_role_may_submit_and_no_more(void **state) {
  char as[700];
  (void)state;
  must("CREATE ROLE clerk LOGIN PASSWORD 'clerk'");
  snprintf(as, sizeof as, "postgres://clerk:clerk@127.0.0.1:%u/postgres", server.port[0]);
  PGconn *clerk = PQconnectdb(as);
  assert_int_equal(PQstatus(clerk), CONNECTION_OK);
  refused(clerk, "SELECT flowfabric.submit('a',lane=>'clerk')", "42501");
  must("GRANT USAGE ON SCHEMA flowfabric TO clerk");
  refused(clerk, "SELECT flowfabric.submit('a',lane=>'clerk')", "42501");
  must("GRANT EXECUTE ON FUNCTION flowfabric.submit TO clerk");
  if (!run(clerk, "SELECT flowfabric.submit('a',lane=>'clerk')")) fail_msg("%s", said);
  refused(clerk, "SELECT * FROM flowfabric.execution", "42501");
  refused(clerk, "SELECT * FROM flowfabric.submission", "42501");
  PQfinish(clerk);
}

/* Nobody looks at intervals here: the commit itself wakes the engines. Both take rows; each task runs once. */
static void two_engines_are_woken(void **state) {
  enum { TASKS = 200 };
  struct ff_id id;
  uint32_t done = 0;
  (void)state;
  struct ff_engine *engines[] = {open_engine(), open_engine()};
  assert_false(work(engines[0], "many", 1000, &id)); /* both hear by now */
  must("SELECT flowfabric.submit('a',lane=>'many')");
  assert_true(work(engines[0], "many", 10000, &id));
  for (int i = 0; i < TASKS / 10; i++)
    must("SELECT count(flowfabric.submit('a',lane=>'many')) FROM generate_series(1,10)");
  while (work(engines[done % 2], "many", done < TASKS ? 20000 : 3000, &id)) done++;
  assert_int_equal(done, TASKS);
  must("SELECT count(*)||' '||sum(total_attempt_count) FROM flowfabric.v_execution "
       "WHERE lane_id='many'");
  assert_string_equal(said, "201 201");
  ff_close(engines[1]);
  ff_close(engines[0]);
}

/* An engine that has looked once, and hears a moment later, misses nothing in between. */
static void nothing_falls_between(void **state) {
  struct ff_id id;
  (void)state;
  for (int i = 1; i <= 5; i++) {
    struct ff_engine *engine = open_engine();
    usleep((useconds_t)i * 10000);
    must("SELECT flowfabric.submit('a',lane=>'between')");
    assert_true(work(engine, "between", 10000, &id));
    ff_close(engine);
  }
}

/* ---- */

static int begin(void **state) {
  (void)state;
  /* Nothing looks by itself for what is due, but for submissions once a minute. */
  static const char *const off[] = {
      "FF_DELAYED_PROMOTER_INTERVAL_MS", "FF_LEASE_EXPIRY_INTERVAL_MS",
      "FF_ATTEMPT_TIMEOUT_INTERVAL_S",   "FF_EXECUTION_DEADLINE_INTERVAL_S",
      "FF_AUTO_RECLAIM_INTERVAL_MS",     "FF_SUSPENSION_TIMEOUT_INTERVAL_S",
      "FF_PENDING_WP_EXPIRY_INTERVAL_S", "FF_RETENTION_TRIMMER_INTERVAL_S",
      "FF_DEPENDENCY_RECONCILER_INTERVAL_S", "FF_EDGE_CANCEL_DISPATCHER_INTERVAL_S"};
  for (size_t i = 0; i < ARRAY_LEN(off); i++) setenv(off[i], "0", 1);
  setenv("FF_SUBMISSIONS_INTERVAL_S", "60", 1);
  snprintf(url, sizeof url, "%s", server.url);
  ff_close(open_engine());
  sql = PQconnectdb(server.url);
  return PQstatus(sql) != CONNECTION_OK;
}

static int end(void **state) {
  (void)state;
  PQfinish(sql);
  return 0;
}

int main(void) {
  static const struct CMUnitTest tests[] = {
      cmocka_unit_test(only_what_was_committed),  cmocka_unit_test(a_key_is_one_execution),
      cmocka_unit_test(bad_arguments_are_refused), cmocka_unit_test(refused_ones_say_why),
      cmocka_unit_test(a_role_may_submit_and_no_more), cmocka_unit_test(two_engines_are_woken),
      cmocka_unit_test(waiting_rows_are_free), cmocka_unit_test(nothing_falls_between),
      cmocka_unit_test(copies_keep_it_out)};
  if (!server_installed(SERVER_POSTGRES)) return server_missing(SERVER_POSTGRES);
  if (!server_start(&server, SERVER_POSTGRES)) {
    fprintf(stderr, "%s\n", server.reason);
    return 1;
  }
  int failed = cmocka_run_group_tests(tests, begin, end);
  server_stop(&server);
  return failed;
}
