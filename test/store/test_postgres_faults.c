/*
 * PostgreSQL when things break: connections cut at every request, a killed and restarted server, a
 * stopped process, rivals, messages for what is set up wrongly, plans beside dead rows.
 */
#include "test/store/lost_connections.h"
#include "test/store/postgres_tools.h"

#include <libpq-fe.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

/* ---- helpers ---- */

static void open_on(struct place *p, uint16_t port, const char *schema, const char *more) {
  char url[256];
  url_on(port, schema, more, url, sizeof url);
  place_open(p, url, NULL);
}

/* With the usual time-outs: the short ones of a test are too short for making tables on a busy machine. */
static void prepare(const char *schema, uint32_t row) {
  struct place p;
  open_on(&p, server.port[0], schema, "");
  insert_one(&p, row);
  place_close(&p);
}

/* ---- stopped processes ---- */

/* A stopped process holds nothing for longer than it is allowed, and its late write is refused. */
static void a_stopped_writer_is_thrown_out(void **state) {
  (void)state;
  struct place stopped, rival;
  const void *read, *theirs;
  enum store_outcome outcome;
  prepare("stopped", 1);
  open_on(&stopped, server.port[0], "stopped", "&idle_in_transaction_timeout_ms=300");
  open_on(&rival, server.port[0], "stopped", "");
  assert_fine(load(stopped.writer, numbered(1), &read));
  assert_fine(load(rival.writer, numbered(1), &theirs)); /* waits for the lock */
  struct execution *next = record_copy(RECORD_KIND_execution, theirs, &arena);
  next->head.version = 2;
  assert_fine(write_one(rival.writer, RECORD_UPDATE, next, 1, &outcome));
  assert_int_equal(outcome, STORE_APPLIED);
  struct execution *late = record_copy(RECORD_KIND_execution, read, &arena);
  late->head.version = 2;
  assert_fine(write_one(stopped.writer, RECORD_UPDATE, late, 1, &outcome));
  assert_int_not_equal(outcome, STORE_APPLIED);
  for (int i = 0; i < 20 && outcome != STORE_APPLIED; i++) {
    int64_t since = clock_monotonic_us();
    assert_fine(load(stopped.writer, numbered(2), &read));
    assert_fine(write_one(stopped.writer, RECORD_INSERT, numbered(2), 0, &outcome));
    if (clock_monotonic_us() - since < 300000) break; /* else it may have stood still again */
  }
  assert_int_equal(outcome, STORE_APPLIED);
  place_close(&stopped);
  place_close(&rival);
}

/* In the middle of a pipeline, whose rest the server waits for without a time-out, it has locked every row. */
static PGconn *stopped_while_it_sends(void) {
  static const char *const texts[] = {"BEGIN", "SELECT 1 FROM half.execution FOR NO KEY UPDATE"};
  char url[256];
  url_on(server.port[0], "x", "", url, sizeof url);
  *strstr(url, "&schema") = '\0';
  PGconn *stopped = PQconnectdb(url);
  PQclear(PQexec(stopped, "SET idle_in_transaction_session_timeout=300"));
  assert_int_equal(PQenterPipelineMode(stopped), 1);
  for (size_t i = 0; i < ARRAY_LEN(texts); i++)
    assert_int_equal(PQsendQueryParams(stopped, texts[i], 0, NULL, NULL, NULL, NULL, 0), 1);
  assert_int_equal(PQsendFlushRequest(stopped), 1);
  assert_int_equal(PQflush(stopped), 0);
  for (size_t i = 0; i < ARRAY_LEN(texts); i++) { /* its locks are taken */
    PQclear(PQgetResult(stopped));
    assert_null(PQgetResult(stopped));
  }
  return stopped;
}

static void a_writer_stopped_while_it_sends_is_thrown_out(void **state) {
  (void)state;
  struct place rival;
  const void *record;
  prepare("half", 1);
  open_on(&rival, server.port[0], "half",
          "&statement_timeout_ms=1000&idle_in_transaction_timeout_ms=300");
  PGconn *stopped = stopped_while_it_sends();
  assert_refused(load(rival.writer, numbered(1), &record), FF_CODE_transport, "timed out");
  assert_fine(load(rival.writer, numbered(1), &record));
  assert_fine(store_apply(rival.writer, NULL, 0, &error));
  PQfinish(stopped);
  place_close(&rival);
}

/* ---- much to do ---- */

/* Every execution so often, quickly. */
static void change_all(struct place *p, uint32_t first, uint32_t end) {
  enum { ROWS = 1024 };
  const void *none;
  struct record_write *writes = ARENA_ARRAY(&arena, struct record_write, ROWS);
  for (uint32_t version = first; version < end; version++) {
    struct store_group group = {
        .changes.writes = writes, .changes.write_count = ROWS, .changes.valid_until = INT64_MAX};
    for (uint32_t i = 0; i < ROWS; i++) {
      struct execution *x = numbered(i);
      x->head.version = version;
      writes[i] = (struct record_write){version == 1 ? RECORD_INSERT : RECORD_UPDATE,
                                       RECORD_KIND_execution, x, version - 1, false};
    }
    assert_fine(load(p->writer, numbered(0), &none));
    assert_fine(store_apply(p->writer, &group, 1, &error));
    assert_int_equal(group.outcome, STORE_APPLIED);
  }
}

/* Until there were more than `before`; answers how many. */
static long await_vacuum(long before) {
  long count = 0;
  for (int i = 0; i < 1200 && count <= before; i++) {
    usleep(50000);
    sql("SELECT vacuum_count FROM pg_stat_user_tables WHERE schemaname='busy' AND "
        "relname='execution'");
    count = strtol(answer, NULL, 10);
  }
  assert_true(count > before);
  return count;
}

/* Claims read past what was claimed before until somebody clears it away, also after a lost connection. */
static void many_changes_are_vacuumed(void **state) {
  (void)state;
  struct place p;
  open_on(&p, server.port[0], "busy", "");
  change_all(&p, 1, 19);
  long vacuums = await_vacuum(0);
  sql("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE query LIKE 'VACUUM (SKIP%%'");
  usleep(1100000); /* the pause between two */
  change_all(&p, 19, 36);
  (void)await_vacuum(vacuums);
  server_signal(&server, 0, SIGSTOP); /* nobody waits for a server that does not answer */
  place_close(&p);
  server_signal(&server, 0, SIGCONT);
}

/* ---- rivals ---- */

static struct record_scan heads(struct store_session *session, uint32_t limit) {
  struct record_scan s = {
      .index = INDEX_execution_eligible, .from = numbered(0), .limit = limit};
  int64_t now;
  assert_fine(store_fetch(session, &arena, NULL, 0, &s, 1, &now, &error));
  return s;
}

/* Nobody waits for what claims pass over: they find it again all the same. */
static void a_stopped_writer_gives_up_what_it_was_to_claim(void **state) {
  (void)state;
  struct place rival;
  prepare("half", 2);
  open_on(&rival, server.port[0], "half",
          "&statement_timeout_ms=300&idle_in_transaction_timeout_ms=300");
  PGconn *stopped = stopped_while_it_sends();
  uint32_t found = heads(rival.writer, 1).count;
  assert_int_equal(found, 0);
  for (int i = 0; i < 200 && !found; i++) {
    assert_fine(store_apply(rival.writer, NULL, 0, &error));
    usleep(50000);
    found = heads(rival.writer, 1).count;
  }
  assert_int_equal(found, 1);
  PQfinish(stopped);
  place_close(&rival);
}

/* What a rival is about to claim is left to it; nobody waits, nobody takes it twice. */
static void rivals_take_different_heads(void **state) {
  (void)state;
  struct place a, b;
  open_on(&a, server.port[0], "heads", "");
  open_on(&b, server.port[0], "heads", "");
  for (uint32_t n = 1; n <= 6; n++) insert_one(&a, n);
  struct record_scan first = heads(a.writer, 3), second = heads(b.writer, 5);
  assert_int_equal(first.count, 3);
  assert_int_equal(second.count, 3);
  assert_true(second.complete);
  for (uint32_t i = 0; i < 3; i++) {
    assert_int_equal(number_of(first.records[i]), 1 + i);
    assert_int_equal(number_of(second.records[i]), 4 + i);
  }
  assert_fine(store_apply(a.writer, NULL, 0, &error));
  assert_fine(store_apply(b.writer, NULL, 0, &error));
  assert_int_equal(heads(b.writer, 9).count, 6); /* what was not claimed is offered again */
  assert_fine(store_apply(b.writer, NULL, 0, &error));
  place_close(&a);
  place_close(&b);
}

/* Loads that meet crosswise: the server breaks the tie, nobody fails, one of them runs again. */
static void deadlocks_are_conflicts(void **state) {
  (void)state;
  struct place a, b;
  const void *record;
  enum store_outcome outcome;
  open_on(&a, server.port[0], "deadlock", "");
  open_on(&b, server.port[0], "deadlock", "");
  insert_one(&a, 1);
  insert_one(&a, 2);
  assert_fine(load(a.writer, numbered(1), &record));
  pid_t child = fork();
  if (child == 0) { /* holds 2 and wants 1 */
    struct place c;
    open_on(&c, server.port[0], "deadlock", "");
    bool ok = load(c.writer, numbered(2), &record) == FF_OK;
    usleep(300000);
    ok = ok && load(c.writer, numbered(1), &record) == FF_OK;
    _exit(ok ? 0 : 1);
  }
  usleep(200000);
  assert_fine(load(a.writer, numbered(2), &record));
  struct execution *next = record_copy(RECORD_KIND_execution, record, &arena);
  next->head.version = 2;
  assert_fine(write_one(a.writer, RECORD_UPDATE, next, 1, &outcome));
  assert_int_not_equal(outcome, STORE_UNKNOWN);
  int status;
  assert_int_equal(waitpid(child, &status, 0), child);
  assert_true(WIFEXITED(status) && WEXITSTATUS(status) == 0);
  place_close(&a);
  place_close(&b);
}

/* ---- guesses that meet ---- */

/* A session that changes two executions its process knows; of one of them more than a usual step does,
 * so that it takes two statements. */
struct crossing {
  struct store_session *session;
  struct record_write writes[2];
  struct store_group group;
  struct ff_error error;
  enum ff_rc rc;
};

static void *cross(void *user) {
  struct crossing *x = user;
  x->rc = store_apply(x->session, &x->group, 1, &x->error);
  return NULL;
}

static void know_both(struct crossing *x) {
  struct record_get gets[2];
  int64_t now;
  for (uint32_t i = 0; i < 2; i++)
    gets[i] = (struct record_get){.kind = RECORD_KIND_execution, .key = numbered(i + 1)};
  assert_fine(store_fetch(x->session, &arena, gets, 2, NULL, 0, &now, &error));
}

static struct crossing crossing(struct store_session *session, uint32_t large) {
  struct crossing x = {.session = session};
  for (uint32_t i = 0; i < 2; i++) {
    struct execution *next = numbered(i + 1);
    next->head.version = 2;
    next->eligibility_state = FF_eligibility_state_not_applicable;
    next->ownership_state = FF_ownership_state_leased;
    if (i + 1 == large) next->delay_until = 5;
    x.writes[i] = (struct record_write){RECORD_UPDATE, RECORD_KIND_execution, next, 1};
  }
  know_both(&x);
  return x;
}

/* Nobody locks what is known before it is written. A third holds the second row, for which the second
 * session came first: did the first session take the first row meanwhile, each would wait for the other
 * until the server broke the tie. */
static void guesses_are_locked_in_one_order(void **state) {
  (void)state;
  struct place p;
  struct store_session *second;
  struct crossing a = {0}, b;
  pthread_t threads[2];
  char url[256];
  open_on(&p, server.port[0], "crosswise", "&options=-c%20deadlock_timeout%3D1h");
  store_session_close(p.writer);
  assert_fine(store_session_open(p.store, STORE_RECALLER, &p.writer, &error));
  assert_fine(store_session_open(p.store, STORE_RECALLER, &second, &error));
  struct record_write made[2];
  for (uint32_t i = 0; i < 2; i++) {
    struct execution *x = numbered(i + 1);
    x->ownership_state = FF_ownership_state_leased;
    x->eligibility_state = FF_eligibility_state_not_applicable;
    made[i] = (struct record_write){RECORD_INSERT, RECORD_KIND_execution, x, 0};
  }
  struct store_group none = {.changes.valid_until = INT64_MAX},
                     group = {.changes.writes = made,
                              .changes.write_count = 2,
                              .changes.valid_until = INT64_MAX};
  a.session = second; /* it is connected by then */
  know_both(&a);
  assert_fine(store_apply(second, &none, 1, &error));
  a.session = p.writer;
  know_both(&a);
  assert_fine(store_apply(p.writer, &group, 1, &error));
  assert_int_equal(group.outcome, STORE_APPLIED);

  url_on(server.port[0], "x", "", url, sizeof url);
  *strstr(url, "&schema") = '\0';
  PGconn *third = PQconnectdb(url);
  PQclear(PQexec(third, "BEGIN; SELECT 1 FROM crosswise.execution WHERE created_at=1002 "
                        "FOR UPDATE"));
  a = crossing(p.writer, 1);
  b = crossing(second, 2);
  a.group = (struct store_group){
      .changes.writes = a.writes, .changes.write_count = 2, .changes.valid_until = INT64_MAX};
  b.group = (struct store_group){
      .changes.writes = b.writes, .changes.write_count = 2, .changes.valid_until = INT64_MAX};
  pthread_create(&threads[0], NULL, cross, &b);
  usleep(200000);
  pthread_create(&threads[1], NULL, cross, &a);
  usleep(200000);
  PQfinish(third);
  for (size_t i = 0; i < 2; i++) pthread_join(threads[i], NULL);
  assert_int_equal(a.rc, FF_OK);
  assert_int_equal(b.rc, FF_OK);
  assert_int_equal((a.group.outcome == STORE_APPLIED) + (b.group.outcome == STORE_APPLIED), 1);
  store_session_close(second);
  place_close(&p);
}

/* There are more combinations than a connection prepares statements for. */
static void any_combination_of_columns_is_updated(void **state) {
  (void)state;
  struct place p;
  const void *record;
  enum store_outcome outcome;
  open_on(&p, server.port[0], "columns", "");
  insert_one(&p, 1);
  store_session_close(p.writer);
  assert_fine(store_session_open(p.store, STORE_RECALLER, &p.writer, &error));
  for (unsigned bits = 0; bits < 64; bits++) {
    assert_fine(load(p.writer, numbered(1), &record));
    struct execution *next = record_copy(RECORD_KIND_execution, record, &arena);
    if (bits & 1) next->worker_id = ff_text(text_equal_c(next->worker_id, "a") ? "b" : "a");
    if (bits & 2) next->worker_instance_id = next->worker_id;
    if (bits & 4) next->result = (struct ff_bytes){next->result.ptr ? NULL : "", 0};
    if (bits & 8) next->retry_count = !next->retry_count;
    if (bits & 16) next->delay_until = !next->delay_until;
    if (bits & 32) next->priority++;
    assert_fine(write_one(p.writer, RECORD_UPDATE, next, next->head.version++, &outcome));
    assert_int_equal(outcome, STORE_APPLIED);
    assert_fine(load(p.reader, numbered(1), &record));
    assert_true(record_equal(RECORD_KIND_execution, record, next));
  }
  place_close(&p);
}

/* ---- what is set up wrongly ---- */

static void wrong_settings_say_what_to_do(void **state) {
  (void)state;
  char url[320];
  uint16_t port = server.port[0];
  snprintf(url, sizeof url, "postgres://ff:wrong-%s@127.0.0.1:%u/postgres", server.password, port);
  assert_refused(try_open(url), FF_CODE_config, "check the user name and password");
  snprintf(url, sizeof url, "postgres://ff:%s@127.0.0.1:%u/nowhere", server.password, port);
  assert_refused(try_open(url), FF_CODE_config, "create the database");
  snprintf(url, sizeof url, "postgres://ff:%s@127.0.0.1:1/postgres", server.password);
  assert_refused(try_open(url), FF_CODE_transport, "refused");
  snprintf(url, sizeof url, "postgres://ff:%s@host.invalid/postgres", server.password);
  assert_refused(try_open(url), FF_CODE_config, "check the host name");
  snprintf(url, sizeof url, "postgres://ff:%s@127.0.0.1:%u/postgres?sslmode=require",
           server.password, port);
  assert_refused(try_open(url), FF_CODE_config, "TLS");
  sql("CREATE ROLE guest LOGIN PASSWORD 'guest'");
  snprintf(url, sizeof url, "postgres://guest:guest@127.0.0.1:%u/postgres?schema=closed", port);
  assert_refused(try_open(url), FF_CODE_config, "privilege");
  sql("ALTER ROLE guest CONNECTION LIMIT 0");
  assert_refused(try_open(url), FF_CODE_transport, "raise the connection limit");
  sql("CREATE DATABASE latin ENCODING 'LATIN1' LOCALE 'C' TEMPLATE template0");
  snprintf(url, sizeof url, "postgres://ff:%s@127.0.0.1:%u/latin", server.password, port);
  assert_refused(try_open(url), FF_CODE_config, "ENCODING 'UTF8'");
  url_on(port, "wrong", "", url, sizeof url);
  unsetenv("FF_DEV_MODE");
  assert_refused(try_open(url), FF_CODE_requires_dev_mode, "fsync=off");
  setenv("FF_DEV_MODE", "1", 1);
  url_on(port, "wrong", "&mode=ro", url, sizeof url);
  assert_refused(try_open(url), FF_CODE_unavailable, "has not been created yet");
}

static void wrong_urls_say_what_is_wrong(void **state) {
  (void)state;
  static const struct {
    const char *url, *cause;
  } wrong[] = {
      {"postgres:db", "the form postgres://"},
      {"postgres://h/d?colour=blue", "unknown parameter `colour`"},
      {"postgres://h/d?writers=0", "writers must be from 1 to 8"},
      {"postgres://h/d?writers=9", "writers must be from 1 to 8"},
      {"postgres://h/d?statement_timeout_ms=x", "statement_timeout_ms must be"},
      {"postgres://h/d?idle_in_transaction_timeout_ms=5", "idle_in_transaction_timeout_ms must be"},
      {"postgres://h/d?mode=rx", "mode must be ro or rw"},
      {"postgres://h/d?schema=", "schema must be a name"},
      {"postgres://h/d?schema=pg_x", "schema must be a name"},
      {"postgres://h/d?schema=%zz", "schema must be a name"},
      {"postgres://u:secret%zz@h/d", "not valid"},
      {"postgres://[::1/d", "not valid"},
      {"postgres://u:a@secret@h/d", "@ as %40"},
      {"postgres://u:a/secret@h/d", "/ as %2F"},
      {"postgres://u:secret/b@h/d", "/ as %2F"},
      {"postgres://u:a?secret@h/d", "? as %3F"},
      {"postgres://h:99999/d", "invalid port number"},
      {"postgres://h/d?sslmode=x", "invalid sslmode"},
      {"postgres://h/d?service=nowhere", "PGSERVICEFILE"},
  };
  for (size_t i = 0; i < ARRAY_LEN(wrong); i++) {
    assert_refused(try_open(wrong[i].url), FF_CODE_config, wrong[i].cause);
    assert_null(strstr(error.detail, "secret"));
  }
}

/* What was right when a store was opened is not a mistake later: who waits for the server goes on. */
static void a_role_that_is_away_comes_back(void **state) {
  (void)state;
  struct place p;
  const void *record;
  char url[256];
  sql("CREATE ROLE once LOGIN SUPERUSER PASSWORD 'once'");
  snprintf(url, sizeof url, "postgres://once:once@127.0.0.1:%u/postgres?schema=away",
           server.port[0]);
  place_open(&p, url, NULL);
  insert_one(&p, 1);
  sql("ALTER ROLE once PASSWORD 'other'");
  sql("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename='once'");
  while (load(p.reader, numbered(1), &record) == FF_OK) usleep(10000);
  assert_int_equal(error.code, FF_CODE_transport);
  assert_non_null(strstr(error.detail, "check the user name and password"));
  assert_refused(try_open(url), FF_CODE_config, "check the user name and password");
  sql("ALTER ROLE once PASSWORD 'once'");
  assert_true(is_there(&p, numbered(1)));
  place_close(&p);
}

static uint64_t count_of(const char *query) {
  uint64_t n = UINT64_MAX;
  sql("%s", query);
  assert_true(parse_u64(ff_text(answer), &n));
  return n;
}

static enum ff_rc try_upgrade(const char *url) {
  struct store_options options = {.upgrades = true};
  struct store *store;
  bool applied = false;
  enum ff_rc rc = store_open(ff_text(url), &options, &store, &error);
  if (rc) return rc;
  rc = store_migrate(store, &applied, &error);
  store_close(store);
  return rc;
}

/* Loads a row and changes one field of it. */
static void update_one(struct place *p, uint32_t n) {
  const void *record;
  enum store_outcome outcome;
  assert_fine(load(p->writer, numbered(n), &record));
  struct execution *next = record_copy(RECORD_KIND_execution, record, &arena);
  next->priority++;
  assert_fine(write_one(p->writer, RECORD_UPDATE, next, next->head.version++, &outcome));
  assert_int_equal(outcome, STORE_APPLIED);
}

/* CP-7: an engine that a schema has left behind stops, also in the middle of its work, who reads as well. */
static void a_newer_schema_stops_who_cannot_go_on(void **state) {
  (void)state;
  struct place p;
  const void *record;
  char url[256];
  url_on(server.port[0], "newer", "", url, sizeof url);
  open_on(&p, server.port[0], "newer", "");
  insert_one(&p, 1);
  sql("UPDATE newer.meta SET generation=99,oldest=99");
  assert_refused(load(p.writer, numbered(1), &record), FF_CODE_schema_too_new, "newer");
  assert_refused(load(p.reader, numbered(1), &record), FF_CODE_schema_too_new, "newer");
  assert_refused(try_open(url), FF_CODE_schema_too_new, "newer");
  place_close(&p);
}

/* What a later version adds is no reason to stop: others go on, and what they do not know stays in the rows that
 * they change. */
static void a_newer_schema_keeps_what_is_added(void **state) {
  (void)state;
  struct place p;
  char url[256];
  url_on(server.port[0], "added", "", url, sizeof url);
  open_on(&p, server.port[0], "added", "");
  insert_one(&p, 1);
  sql("UPDATE added.meta SET generation=99,fingerprint=7;"
      "ALTER TABLE added.execution ADD COLUMN extra int NOT NULL DEFAULT 3;"
      "UPDATE added.execution SET extra=4,cold='{\"later\":\"kept\"}'");
  assert_true(is_there(&p, numbered(1)));
  insert_one(&p, 2);
  update_one(&p, 1);
  assert_int_equal(count_of("SELECT count(*) FROM added.execution WHERE extra=4 AND "
                            "cold::jsonb->>'later'='kept' AND version>1"), 1);
  assert_fine(try_open(url));
  /* a store that a later version has made has its types alone */
  sql("DROP TYPE added.execution_row_%u CASCADE", record_since(RECORD_KIND_execution));
  assert_fine(try_open(url));
  place_close(&p);
  open_on(&p, server.port[0], "added", "");
  insert_one(&p, 3);
  place_close(&p);
}

static void an_older_schema_waits_for_a_word(void **state) {
  (void)state;
  struct place p;
  char url[256];
  url_on(server.port[0], "older", "", url, sizeof url);
  open_on(&p, server.port[0], "older", "");
  insert_one(&p, 1);
  place_close(&p);
  sql("UPDATE older.meta SET generation=1,fingerprint=0;ALTER TABLE older.meta DROP COLUMN oldest;"
      "ALTER TABLE older.execution DROP COLUMN worker_id CASCADE");
  assert_refused(try_open(url), FF_CODE_unavailable, "ff schema upgrade");
  assert_string_equal(ff_error_context_get(&error, "waits_for"), "schema");
  assert_fine(try_upgrade(url)); /* data and all */
  open_on(&p, server.port[0], "older", "");
  assert_true(is_there(&p, numbered(1)));
  insert_one(&p, 2);
  place_close(&p);
}

/* A dump holds the tables for as long as it takes. Who would change them does not wait for its end,
 * with all writers behind it. */
static void a_migration_waits_for_no_dump(void **state) {
  (void)state;
  char url[256], hasty[256];
  url_on(server.port[0], "dumped", "", url, sizeof url);
  url_on(server.port[0], "dumped", "&statement_timeout_ms=600", hasty, sizeof hasty);
  assert_fine(try_open(url));
  sql("UPDATE dumped.meta SET fingerprint=0;ALTER TABLE dumped.stream DROP truncated CASCADE");
  PGconn *dump = PQconnectdb(server.url);
  PQclear(PQexec(dump, "BEGIN; SELECT 1 FROM dumped.meta,dumped.stream"));
  assert_refused(try_open(hasty), FF_CODE_store_busy, "such as pg_dump");
  PQfinish(dump);
  assert_fine(try_open(url));
}

/* Unlike a run, a lane is always sent in a composite type. */
static enum store_outcome insert_lane(struct place *p, const char *name) {
  struct lane lane = {.head.version = 1, .lane_id = ff_text(name)};
  struct record_write write = {RECORD_INSERT, RECORD_KIND_lane, &lane};
  struct store_group group = {
      .changes = {.writes = &write, .write_count = 1, .valid_until = INT64_MAX}};
  const void *record;
  assert_fine(load(p->writer, numbered(2), &record));
  assert_fine(store_apply(p->writer, &group, 1, &error));
  return group.outcome;
}

/* A newer version came and went while this process was running: its types were made anew. */
static void a_schema_that_comes_back(void **state) {
  (void)state;
  struct place p;
  const void *record;
  char url[256];
  url_on(server.port[0], "back", "", url, sizeof url);
  place_open(&p, url, NULL);
  insert_one(&p, 1);
  assert_int_equal(insert_lane(&p, "before"), STORE_APPLIED);
  sql("UPDATE back.meta SET generation=1,fingerprint=0");
  assert_refused(load(p.writer, numbered(1), &record), FF_CODE_unavailable, "upgrade");
  assert_fine(try_upgrade(url));
  assert_int_equal(insert_lane(&p, "after"), STORE_CONFLICT); /* the batch runs again */
  assert_int_equal(insert_lane(&p, "after"), STORE_APPLIED);
  insert_one(&p, 2);
  place_close(&p);
}

/* What is stored may have been edited by hand: named, never believed, never fatal. */
static void spoiled_rows_are_corruption(void **state) {
  (void)state;
  struct place p;
  const void *record;
  open_on(&p, server.port[0], "spoiled", "");
  insert_one(&p, 1);
  static const struct {
    const char *set, *back, *cause;
  } spoiled[] = {{"lifecycle_phase=99", "lifecycle_phase=0", "execution: lifecycle_phase: unknown"},
                 {"has_policy=-1", "has_policy=0", "execution: has_policy: out of range"},
                 {"version=0", "version=1", "execution: version"},
                 {"cold='nonsense'", "cold=NULL", "cold"},
                 {"attempt_index=-5", "attempt_index=0", "execution: attempt_index"}};
  for (size_t i = 0; i < ARRAY_LEN(spoiled); i++) {
    sql("UPDATE spoiled.execution SET %s", spoiled[i].set);
    assert_refused(load(p.reader, numbered(1), &record), FF_CODE_corruption, spoiled[i].cause);
    assert_refused(load(p.writer, numbered(1), &record), FF_CODE_corruption, spoiled[i].cause);
    assert_fine(store_apply(p.writer, NULL, 0, &error)); /* gives up its lock on the row */
    sql("UPDATE spoiled.execution SET %s", spoiled[i].back);
    assert_true(is_there(&p, numbered(1)));
  }
  place_close(&p);
}

/* ---- plans ---- */

/* With statistics that count thousands of dead rows, loads and claims still go by their own index,
 * and nothing reads a whole table. */
static void plans_do_not_change_with_dead_rows(void **state) {
  (void)state;
  struct place p;
  enum store_outcome outcome;
  const void *record;
  open_on(&p, server.port[0], "plans", "");
  for (uint32_t n = 1; n <= 40; n++) insert_one(&p, n);
  sql("ALTER TABLE plans.execution SET (autovacuum_enabled=false);"
      "INSERT INTO plans.execution SELECT r.* FROM (SELECT (jsonb_populate_record(t,"
      "jsonb_build_object('id',gen_random_uuid()))).* FROM plans.execution t,"
      "generate_series(1,200)) r;"
      "UPDATE plans.execution SET priority=priority+1;"
      "UPDATE plans.execution SET eligibility_state=2 WHERE created_at>1020;"
      "ANALYZE plans.execution");
  place_close(&p);
  sql("SELECT pg_stat_reset()");
  open_on(&p, server.port[0], "plans", "");
  for (uint32_t n = 1; n <= 20; n++) {
    assert_fine(load(p.writer, numbered(n), &record));
    assert_non_null(record);
    assert_int_equal(heads(p.writer, 5).count, 5);
    struct execution *next = record_copy(RECORD_KIND_execution, record, &arena);
    next->head.version++;
    assert_fine(write_one(p.writer, RECORD_UPDATE, next, next->head.version - 1, &outcome));
    assert_int_equal(outcome, STORE_APPLIED);
  }
  place_close(&p); /* a backend hands its counters in when it ends */
  for (int i = 0; i < 600; i++) {
    if (count_of("SELECT idx_scan FROM pg_stat_user_indexes WHERE schemaname='plans' AND "
                 "indexrelname='execution_eligible'") >= 20)
      break;
    usleep(50000);
  }
  assert_true(count_of("SELECT idx_scan FROM pg_stat_user_indexes WHERE schemaname='plans' AND "
                       "indexrelname='execution_key'") >= 40);
  assert_int_equal(count_of("SELECT idx_scan FROM pg_stat_user_indexes WHERE schemaname='plans' "
                            "AND indexrelname='execution_eligible'"),
                   20);
  assert_int_equal(count_of("SELECT sum(idx_scan) FROM pg_stat_user_indexes WHERE "
                            "schemaname='plans' AND indexrelname IN ('execution_due',"
                            "'execution_created','execution_by_lane','execution_claim_request')"),
                   0);
  assert_int_equal(count_of("SELECT seq_scan FROM pg_stat_user_tables WHERE schemaname='plans' AND "
                            "relname='execution'"),
                   0);
}

int main(int argc, char **argv) {
  if (argc > 1) cmocka_set_test_filter(argv[1]);
  if (!server_installed(SERVER_POSTGRES)) return server_missing(SERVER_POSTGRES);
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(wrong_urls_say_what_is_wrong),
      cmocka_unit_test(wrong_settings_say_what_to_do),
      cmocka_unit_test(cuts_at_every_request),
      cmocka_unit_test(readers_survive_lost_connections),
      cmocka_unit_test(a_stopped_writer_is_thrown_out),
      cmocka_unit_test(a_writer_stopped_while_it_sends_is_thrown_out),
      cmocka_unit_test(a_stopped_writer_gives_up_what_it_was_to_claim),
      cmocka_unit_test(many_changes_are_vacuumed),
      cmocka_unit_test(rivals_take_different_heads),
      cmocka_unit_test(deadlocks_are_conflicts),
      cmocka_unit_test(guesses_are_locked_in_one_order),
      cmocka_unit_test(any_combination_of_columns_is_updated),
      cmocka_unit_test(hints_reach_other_processes),
      cmocka_unit_test(subscribers_outlive_their_connections),
      cmocka_unit_test(a_role_that_is_away_comes_back),
      cmocka_unit_test(a_newer_schema_stops_who_cannot_go_on),
      cmocka_unit_test(a_newer_schema_keeps_what_is_added),
      cmocka_unit_test(an_older_schema_waits_for_a_word),
      cmocka_unit_test(a_migration_waits_for_no_dump),
      cmocka_unit_test(a_schema_that_comes_back),
      cmocka_unit_test(spoiled_rows_are_corruption),
      cmocka_unit_test(plans_do_not_change_with_dead_rows),
      cmocka_unit_test(a_restarted_server_is_found_again),
  };
  return cmocka_run_group_tests(tests, server_begin, server_end);
}
