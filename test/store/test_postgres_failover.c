/*
 * PostgreSQL with a standby that is promoted while the old primary returns, or that is missing while commits wait for
 * it. Acknowledged writes must survive, or their loss must be reported.
 */
#include "flowfabric/flowfabric.h"
#include "test/store/faults.h"
#include "test/store/postgres_tools.h"

#include <libpq-fe.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

static struct server standby;

/* Runs SQL on either server without waiting for a standby. Returns the first field. */
static const char *run_sql(const struct server *s, const char *text) {
  static char said[256];
  PGconn *conn = PQconnectdb(s->url);
  PQclear(PQexec(conn, "SET synchronous_commit=local"));
  PGresult *r = PQexec(conn, text);
  if (PQresultStatus(r) != PGRES_COMMAND_OK && PQresultStatus(r) != PGRES_TUPLES_OK)
    fail_msg("%s: %s", text, PQerrorMessage(conn));
  snprintf(said, sizeof said, "%s", PQntuples(r) ? PQgetvalue(r, 0, 0) : "");
  PQclear(r);
  PQfinish(conn);
  return said;
}

static void await(const struct server *s, const char *text, const char *wanted) {
  for (int i = 0; i < 1200 && strcmp(run_sql(s, text), wanted) != 0; i++) usleep(50000);
  assert_string_equal(run_sql(s, text), wanted);
}

static void url_of_both(const char *more, char out[400]) {
  snprintf(out, 400, "postgres://ff:%s@127.0.0.1:%u,127.0.0.1:%u/postgres?%s", server.password,
           server.port[0], standby.port[0], more);
}

static char warned[800];
static void warn(void *user, enum ff_log_level level, const char *text) {
  (void)user, (void)level;
  if (strstr(text, "lost acknowledged")) snprintf(warned, sizeof warned, "%s", text);
}

static struct ff_engine *open_engine(const char *url) {
  struct ff_open_options options = FF_OPEN_OPTIONS_INIT;
  struct ff_engine *engine;
  options.log = warn;
  assert_fine(ff_open(url, &options, &engine, &error));
  return engine;
}

static enum ff_rc submit(struct ff_engine *engine, const char *key) {
  struct ff_submit_args args = FF_ARGS(submit);
  struct ff_submit_result result;
  args.lane_id = TEXT_LIT("lane");
  if (key) args.idempotency_key = ff_text(key);
  enum ff_rc rc = ff_submit(engine, &args, &result, &error);
  if (rc == FF_OK) ff_clear(&result);
  return rc;
}

static void submit_soon(struct ff_engine *engine) {
  for (int i = 0; i < 600 && submit(engine, NULL) != FF_OK; i++) usleep(50000);
  assert_fine(submit(engine, NULL));
}

#define COUNT "SELECT count(*) FROM history.execution"

static void assert_open_fails(unsigned first_port, unsigned second_port, const char *more,
                              enum ff_code code, const char *advice) {
  char url[400];
  struct ff_engine *engine;
  snprintf(url, sizeof url, "postgres://ff:%s@127.0.0.1:%u,127.0.0.1:%u/postgres?schema=other%s",
           server.password, first_port, second_port, more);
  assert_refused(ff_open(url, NULL, &engine, &error), code, advice);
}

/* The old primary is the first host of the URL, and takes writes again. */
static void an_old_primary_is_left(void **state) {
  (void)state;
  char url[400], before[32];
  url_of_both("schema=history", url);
  assert_true(server_start_standby(&standby, &server));
  url_of_both("schema=history", url);
  struct ff_engine *engine = open_engine(url);
  assert_fine(submit(engine, NULL));
  await(&standby, "SELECT to_regclass('history.execution') IS NOT NULL", "t");
  await(&standby, COUNT, "1");
  run_sql(&standby, "ALTER SYSTEM SET primary_conninfo=''");
  run_sql(&standby, "SELECT pg_reload_conf()");
  await(&standby, "SELECT count(*) FROM pg_stat_wal_receiver", "0");
  for (int i = 0; i < 3; i++) assert_fine(submit(engine, NULL)); /* these will be lost */
  /* A frozen primary is a permanent error, but clients must retry while the primary is down. */
  assert_open_fails(server.port[0], standby.port[0],
                    "&options=-cdefault_transaction_read_only%3Don", FF_CODE_store_read_only,
                    "no host in the URL accepts writes");
  server_signal(&server, 0, SIGKILL);
  assert_open_fails(server.port[0], standby.port[0], "", FF_CODE_transport, "promote a standby");
  assert_open_fails(standby.port[0], server.port[0], "", FF_CODE_transport, "promote a standby");
  run_sql(&standby, "SELECT pg_promote()");
  assert_true(server_restart(&server, 0));
  snprintf(before, sizeof before, "%s", run_sql(&server, COUNT));
  assert_string_equal(before, "4");
  submit_soon(engine);
  for (int i = 0; i < 5; i++) assert_fine(submit(engine, NULL));
  /* The connection that wrote them detects the loss when it is next used. */
  for (int i = 0; i < 1200 && !warned[0]; i++, usleep(50000)) (void)submit(engine, NULL);
  assert_non_null(strstr(warned, "lost acknowledged writes"));
  assert_null(strstr(warned, server.password));
  struct ff_engine *later = open_engine(url); /* has never seen either server */
  assert_fine(submit(later, NULL));
  ff_close(later);
  assert_string_equal(run_sql(&server, COUNT), before);
  long there = strtol(run_sql(&standby, COUNT), NULL, 10);
  assert_true(there >= 1 + 1 + 5 + 1);
  server_signal(&standby, 0, SIGKILL); /* now only the old one answers */
  error.code = 0;
  for (int i = 0; i < 600 && error.code != FF_CODE_store_read_only; i++)
    assert_int_not_equal(submit(engine, NULL), FF_OK);
  assert_non_null(strstr(error.detail, "old primary"));
  assert_string_equal(run_sql(&server, COUNT), before);
  assert_true(server_restart(&standby, 0));
  submit_soon(engine);
  assert_string_equal(run_sql(&server, COUNT), before);
  ff_close(engine);
  server_stop(&standby);
}

#define WAITING "FROM pg_stat_activity WHERE wait_event='SyncRep'"

/* A newly opened engine must report the problem too. */
static void assert_doctor_knows(const char *url) {
  struct ff_engine *engine = open_engine(url);
  struct ff_doctor_args args = FF_ARGS(doctor);
  struct ff_doctor_result found;
  assert_fine(ff_doctor(engine, &args, &found, &error));
  assert_int_equal(found.checks.items[0].status, FF_check_status_warn);
  assert_non_null(strstr(found.checks.items[0].detail.ptr, "waiting for a synchronous standby"));
  ff_clear(&found);
  assert_fine(ff_ping(engine, &(struct ff_ping_args)FF_ARGS(ping), NULL, &error));
  assert_refused(ff_ping(engine, FF_WITH(ping, .commits = true), NULL, &error), FF_CODE_unavailable,
                 "waiting for a synchronous standby");
  assert_string_equal(ff_error_context_get(&error, "waits_for"), "standby");
  ff_close(engine);
}

/* Unlike a repeated submission, a repetition of this call locks no row. */
static enum ff_rc set_limit(struct ff_engine *engine) {
  return ff_set_limit(engine, FF_WITH(set_limit, .limit = TEXT_LIT("one"), .running = 1), NULL,
                      &error);
}

static enum ff_rc claim_nothing(struct ff_engine *engine) {
  struct ff_str lane = TEXT_LIT("empty");
  struct ff_claim_task_args args = FF_ARGS(claim_task);
  struct ff_claim_task_result result;
  args.lane_ids = (struct ff_strs){&lane, 1};
  args.worker_id = args.worker_instance_id = TEXT_LIT("w");
  args.lease_ttl_ms = 60000;
  enum ff_rc rc = ff_claim_task(engine, &args, &result, &error);
  if (rc == FF_OK) ff_clear(&result);
  return rc;
}

/* No call on any engine may acknowledge a write that only the primary has committed. */
static void a_repeated_call_waits_for_the_standby(void **state) {
  (void)state;
  char url[400];
  snprintf(url, sizeof url,
           "postgres://ff:%s@127.0.0.1:%u/postgres?schema=together&statement_timeout_ms=1000",
           server.password, server.port[0]);
  assert_true(server_start_standby(&standby, &server));
  struct ff_engine *engine = open_engine(url), *other = open_engine(url);
  assert_fine(submit(other, NULL));
  assert_fine(set_limit(other));
  run_sql(&server, "ALTER SYSTEM SET synchronous_standby_names='*'");
  run_sql(&server, "SELECT pg_reload_conf()");
  await(&server, "SELECT sync_state FROM pg_stat_replication", "sync");
  assert_fine(submit(engine, "first"));
  server_signal(&standby, 0, SIGKILL);
  assert_fine(claim_nothing(engine));
  assert_refused(submit(engine, "second"), FF_CODE_transport, "unknown");
  await(&server, "SELECT count(*)>0 " WAITING " AND clock_timestamp()-state_change>interval '2 s'",
        "t");
  assert_doctor_knows(url);
  *strstr(url, "&statement") = '\0';
  assert_int_equal(run_ff(url, "--timeout 3s submit third", 25), 5);
  char new_store[sizeof url + 4];
  snprintf(new_store, sizeof new_store, "%s_new", url); /* has to create its tables first */
  assert_int_equal(run_ff(new_store, "--timeout 3s submit third", 25), 5);
  run_sql(&server, "SELECT pg_cancel_backend(pid) " WAITING); /* committed on the primary only */
  await(&server, "SELECT count(*) FROM together.idempotency", "2");
  assert_int_not_equal(set_limit(other), FF_OK);
  assert_int_not_equal(submit(engine, "second"), FF_OK);
  assert_int_not_equal(submit(other, "second"), FF_OK);
  assert_true(server_restart(&standby, 0));
  for (int i = 0; i < 600 && submit(other, "second") != FF_OK; i++) usleep(50000);
  assert_fine(submit(engine, "second"));
  await(&standby, "SELECT count(*) FROM together.idempotency", "2");
  assert_fine(ff_ping(engine, FF_WITH(ping, .commits = true), NULL, &error));
  ff_close(engine);
  ff_close(other);
  run_sql(&server, "ALTER SYSTEM RESET synchronous_standby_names");
  run_sql(&server, "SELECT pg_reload_conf()");
  server_stop(&standby);
}

int main(int argc, char **argv) {
  if (argc > 1) cmocka_set_test_filter(argv[1]);
  if (!server_installed(SERVER_POSTGRES)) return server_missing(SERVER_POSTGRES);
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_repeated_call_waits_for_the_standby),
      cmocka_unit_test(an_old_primary_is_left),
  };
  return cmocka_run_group_tests(tests, server_begin, server_end);
}
