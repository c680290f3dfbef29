/*
 * PostgreSQL as operators set it up: TLS, a standby, a pooler, roles with few privileges, a full
 * disk, an old server, other partition counts. Each works, or says what to do.
 */
#include "test/store/faults.h"
#include "test/store/postgres_tools.h"

#include <arpa/inet.h>
#include <libpq-fe.h>
#include <poll.h>
#include <pthread.h>
#include <pwd.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "flowfabric/flowfabric.h"
#include "test/lib/certificates.h"

/* ---- helpers ---- */

/* User, host and port as given; the schema and more parameters behind. */
static const char *url_of(const char *user, const char *password, const char *host, uint16_t port,
                          const char *more) {
  static char url[1600];
  snprintf(url, sizeof url, "postgres://%s:%s@%s:%u/postgres?%s", user, password, host, port, more);
  return url;
}
static const char *url_at(uint16_t port, const char *more) {
  return url_of("ff", server.password, "127.0.0.1", port, more);
}

static struct ff_engine *open_engine(const char *url) {
  struct ff_open_options options = FF_OPEN_OPTIONS_INIT;
  struct ff_engine *engine;
  assert_fine(ff_open(url, &options, &engine, &error));
  return engine;
}

static enum ff_rc submit(struct ff_engine *engine, size_t payload_size) {
  struct ff_submit_args args = FF_ARGS(submit);
  struct ff_submit_result result;
  char *payload = calloc(1, payload_size + 1);
  args.lane_id = TEXT_LIT("lane");
  /* not to be compressed away */
  uint64_t dice = random_u64();
  for (size_t i = 0; i < payload_size; i++) payload[i] = (char)(dice = hash_mix64(dice));
  args.input_payload = (struct ff_bytes){payload, payload_size};
  enum ff_rc rc = ff_submit(engine, &args, &result, &error);
  if (rc == FF_OK) ff_clear(&result);
  free(payload);
  return rc;
}

/* One execution from its submission to its end. */
static enum ff_rc work(struct ff_engine *engine) {
  struct ff_str lane = TEXT_LIT("lane");
  struct ff_claim_task_args claim = FF_ARGS(claim_task);
  struct ff_claim_task_result claimed;
  struct ff_complete_args complete = FF_ARGS(complete);
  struct ff_complete_result completed;
  enum ff_rc rc = submit(engine, 100);
  claim.lane_ids = (struct ff_strs){&lane, 1};
  claim.worker_id = claim.worker_instance_id = TEXT_LIT("w");
  claim.lease_ttl_ms = 60000;
  if (rc == FF_OK) rc = ff_claim_task(engine, &claim, &claimed, &error);
  if (rc != FF_OK) return rc;
  assert_int_equal(claimed.outcome, FF_outcome_claimed);
  complete.handle = claimed.task.handle;
  rc = ff_complete(engine, &complete, &completed, &error);
  if (rc == FF_OK) ff_clear(&completed);
  ff_clear(&claimed);
  return rc;
}

static size_t count_of(struct ff_engine *engine) {
  struct ff_query_executions_args args = FF_ARGS(query_executions);
  struct ff_query_executions_result page;
  args.limit = 1000;
  assert_fine(ff_query_executions(engine, &args, &page, &error));
  size_t count = page.executions.count;
  ff_clear(&page);
  return count;
}

/* Fails where everything must be there, else says loudly what is passed over. */
static void missing(const char *program) {
  const char *ci = getenv("CI");
  if (ci && strcmp(ci, "true") == 0) fail_msg("no %s", program);
  fprintf(stderr, "SKIP: %s is not installed; `./dev setup` installs it\n", program);
  skip();
}

/* ---- TLS ---- */

static void tls(void **state) {
  (void)state;
  char more[900];
  const char *d = server.directory;
  certificates_need_openssl();
  certificates_make(d, "data");
  sql("ALTER SYSTEM SET ssl_cert_file='%s/server.pem'", d);
  sql("ALTER SYSTEM SET ssl_key_file='%s/server.key'", d);
  sql("ALTER SYSTEM SET ssl=on");
  sql("SELECT pg_reload_conf()");
  snprintf(more, sizeof more, "sslmode=verify-full&sslrootcert=%s/ca.pem&schema=tls", d);
  char good[1600];
  snprintf(good, sizeof good, "%s", url_at(server.port[0], more));
  for (int i = 0; i < 600 && try_open(good) != FF_OK; i++) usleep(50000); /* until it is reloaded */
  struct ff_engine *engine = open_engine(good);
  assert_fine(work(engine));
  sql("SELECT count(*) FROM pg_stat_ssl s JOIN pg_stat_activity a USING(pid) WHERE s.ssl AND "
      "a.pid<>pg_backend_pid() AND a.backend_type='client backend'");
  int64_t over_tls;
  assert_true(parse_i64(ff_text(answer), &over_tls) && over_tls >= 3);
  ff_close(engine);
  snprintf(more, sizeof more, "sslmode=verify-full&sslrootcert=%s/other.pem&schema=tls", d);
  assert_refused(try_open(url_at(server.port[0], more)), FF_CODE_config, "check sslrootcert");
  snprintf(more, sizeof more, "sslmode=verify-full&sslrootcert=%s/ca.pem&schema=tls", d);
  assert_refused(try_open(url_of("ff", server.password, "localhost", server.port[0], more)),
                 FF_CODE_config, "the host name");
  snprintf(more, sizeof more, "sslmode=verify-full&sslrootcert=%s/nowhere.pem&schema=tls", d);
  assert_refused(try_open(url_at(server.port[0], more)), FF_CODE_config, "check sslrootcert");
}

/* ---- a standby ---- */

static void standby(void **state) {
  (void)state;
  struct server replica;
  char both[1600];
  struct ff_engine *writer = open_engine(url_at(server.port[0], "schema=standby"));
  assert_fine(work(writer));
  if (!server_start_standby(&replica, &server)) fail_msg("%s", replica.reason);
  assert_refused(try_open(url_at(replica.port[0], "schema=standby&target_session_attrs=any")),
                 FF_CODE_store_read_only, "mode=ro");
  assert_int_not_equal(try_open(url_at(replica.port[0], "schema=standby")), FF_OK);
  assert_int_equal(error.code, FF_CODE_store_read_only);
  struct ff_engine *reader = open_engine(url_at(replica.port[0], "schema=standby&mode=ro"));
  assert_int_equal(count_of(reader), 1);
  assert_fine(work(writer));
  for (int i = 0; i < 200 && count_of(reader) < 2; i++) usleep(50000);
  assert_int_equal(count_of(reader), 2);
  assert_refused(submit(reader, 10), FF_CODE_store_read_only, "mode=ro");
  ff_close(reader);
  ff_close(writer);
  /* of several hosts the one that can be written is taken */
  snprintf(both, sizeof both,
           "postgres://ff:%s@127.0.0.1:%u,127.0.0.1:%u/postgres?schema=standby", server.password,
           replica.port[0], server.port[0]);
  writer = open_engine(both);
  assert_fine(work(writer));
  ff_close(writer);
  /* who was led to the standby while there was no primary does not stay there */
  snprintf(both, sizeof both,
           "postgres://ff:%s@127.0.0.1:%u,127.0.0.1:%u/postgres?schema=standby"
           "&target_session_attrs=any",
           server.password, server.port[0], replica.port[0]);
  writer = open_engine(both);
  assert_fine(work(writer));
  server_signal(&server, 0, SIGKILL);
  /* its backends serve on until they notice */
  for (int i = 0; i < 600; i++, usleep(50000))
    if (submit(writer, 10) != FF_OK && error.code == FF_CODE_store_read_only) break;
  assert_int_not_equal(submit(writer, 10), FF_OK);
  assert_int_equal(error.code, FF_CODE_store_read_only);
  assert_true(server_restart(&server, 0));
  for (int i = 0; i < 300 && submit(writer, 10) != FF_OK; i++) usleep(100000);
  assert_fine(work(writer));
  ff_close(writer);
  server_stop(&replica);
}

/* ---- a pooler ---- */

static void poolers(void **state) {
  (void)state;
  struct server pooler;
  if (!server_pooler_installed()) missing("pgbouncer");
  if (!server_start_pooler(&pooler, &server, "session")) fail_msg("%s", pooler.reason);
  struct ff_engine *engine = open_engine(url_at(pooler.port[0], "schema=pooled&sslmode=disable"));
  for (int i = 0; i < 5; i++) assert_fine(work(engine));
  assert_int_equal(count_of(engine), 5);
  ff_close(engine);
  engine = open_engine(url_at(pooler.port[0], "schema=pooled&sslmode=disable"));
  assert_fine(work(engine));
  ff_close(engine);
  server_stop(&pooler);
  if (!server_start_pooler(&pooler, &server, "transaction")) fail_msg("%s", pooler.reason);
  struct place p;
  place_open(&p, url_at(pooler.port[0], "schema=pooled&sslmode=disable"), NULL);
  assert_fine(store_listen(p.store, hear, &p, &error));
  for (uint32_t i = 1; i <= 5; i++) { /* polling finds commits that send no notification */
    uint32_t before = heard_anything;
    insert_one(&p, i);
    await_any(before);
  }
  place_close(&p);
  server_stop(&pooler);
  if (!server_start_pooler(&pooler, &server, "statement")) fail_msg("%s", pooler.reason);
  assert_refused(try_open(url_at(pooler.port[0], "schema=pooled&sslmode=disable")), FF_CODE_config,
                 "pool_mode=transaction");
  server_stop(&pooler);
}

/* ---- privileges ---- */

/* The three lines of doc/reference/stores.md are enough; with less, reading works and writing says why. */
static void privileges(void **state) {
  (void)state;
  uint16_t port = server.port[0];
  char app[1600];
  ff_close(open_engine(url_at(port, "schema=granted")));
  sql("CREATE ROLE app LOGIN PASSWORD 'app'; CREATE ROLE looker LOGIN PASSWORD 'looker';"
      "GRANT USAGE ON SCHEMA granted TO app;"
      "GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA granted TO app;"
      "GRANT USAGE ON ALL SEQUENCES IN SCHEMA granted TO app;"
      "GRANT USAGE ON SCHEMA granted TO looker;"
      "GRANT SELECT ON ALL TABLES IN SCHEMA granted TO looker");
  snprintf(app, sizeof app, "%s", url_of("app", "app", "127.0.0.1", port, "schema=granted"));
  struct ff_engine *engine = open_engine(app);
  assert_fine(work(engine));
  ff_close(engine);
  engine = open_engine(url_of("looker", "looker", "127.0.0.1", port, "schema=granted&mode=ro"));
  assert_int_equal(count_of(engine), 1);
  ff_close(engine);
  engine = open_engine(url_of("looker", "looker", "127.0.0.1", port, "schema=granted"));
  assert_refused(submit(engine, 10), FF_CODE_config, "lacks a privilege");
  assert_int_equal(count_of(engine), 1);
  ff_close(engine);
  assert_refused(try_open(url_of("looker", "looker", "127.0.0.1", port, "schema=standby")),
                 FF_CODE_config, "privilege");
}

/* ---- a schema with things of others in it ---- */

/* Ours are put beside them; what is derived from ours is made anew with a new version, theirs is not
 * touched. */
static void a_shared_schema(void **state) {
  (void)state;
  static const char theirs[] = "SELECT count(*) FROM pg_class c JOIN pg_namespace n ON "
                               "n.oid=c.relnamespace WHERE n.nspname='mixed' AND c.relname IN "
                               "('orders','orders_by_customer','recent_orders','address')";
  char url[1600];
  sql("CREATE SCHEMA mixed; CREATE TABLE mixed.orders(id int PRIMARY KEY, customer text);"
      "CREATE INDEX orders_by_customer ON mixed.orders(customer);"
      "CREATE VIEW mixed.recent_orders AS SELECT * FROM mixed.orders;"
      "CREATE TYPE mixed.address AS (street text)");
  snprintf(url, sizeof url, "%s", url_at(server.port[0], "schema=mixed"));
  struct ff_engine *engine = open_engine(url);
  assert_fine(work(engine));
  ff_close(engine);
  sql("%s", theirs);
  assert_string_equal(answer, "4");
  sql("UPDATE mixed.meta SET fingerprint=0");
  assert_fine(try_open(url));
  sql("%s", theirs);
  assert_string_equal(answer, "4");
  sql("UPDATE mixed.meta SET fingerprint=0; CREATE VIEW mixed.busy AS SELECT * FROM mixed.v_lane");
  assert_fine(try_open(url));
  sql("SELECT count(*) FROM mixed.busy");
  /* A view that loses a column cannot be replaced in place. */
  sql("UPDATE mixed.meta SET fingerprint=0; ALTER VIEW mixed.v_lane RENAME version TO removed");
  assert_refused(try_open(url), FF_CODE_config, "drop the objects that depend on");
  sql("DROP VIEW mixed.busy");
  assert_fine(try_open(url));
  sql("SELECT count(version) FROM mixed.v_lane");
  sql("CREATE SCHEMA taken; CREATE TABLE taken.setting(name text, value text)");
  assert_refused(try_open(url_at(server.port[0], "schema=taken")), FF_CODE_config,
                 "a table setting that belongs to another application");
}

/* Published tables without a key would refuse updates: of lanes, of what has ended, of the log. */
static void a_published_schema(void **state) {
  (void)state;
  struct ff_engine *engine = open_engine(url_at(server.port[0], "schema=published"));
  sql("CREATE PUBLICATION everything FOR ALL TABLES");
  assert_fine(work(engine));
  ff_close(engine);
  sql("DELETE FROM published.execution_fixed; UPDATE published.event_mark SET trimmed=trimmed;"
      "DROP PUBLICATION everything");
}

struct told {
  atomic_uint submitted, refused;
};
static void told_submit(void *user, enum ff_rc rc, struct ff_submit_result *result,
                        const struct ff_error *e) {
  struct told *told = user;
  (void)result, (void)e;
  atomic_fetch_add(rc ? &told->refused : &told->submitted, 1);
}
static void told_pause(void *user, enum ff_rc rc, struct ff_set_lane_state_result *result,
                       const struct ff_error *e) {
  (void)user, (void)result, (void)e;
  assert_int_not_equal(rc, FF_OK);
}

/* What the server refuses of one call fails that call alone, whoever shares its transaction. */
static void a_refused_write_fails_alone(void **state) {
  (void)state;
  enum { CALLS = 200 };
  struct told told = {0};
  struct ff_engine *engine = open_engine(url_at(server.port[0], "schema=alone"));
  struct ff_submit_args args = FF_ARGS(submit);
  struct ff_set_lane_state_args pause = FF_ARGS(set_lane_state);
  args.lane_id = TEXT_LIT("lane");
  pause.lane_id = TEXT_LIT("lane");
  pause.state = TEXT_LIT("paused");
  assert_fine(submit(engine, 10));
  sql("ALTER TABLE alone.lane ADD CHECK (lane_state=%d)", FF_lane_state_active);
  for (int i = 0; i < CALLS; i++) {
    if (i % 10 == 0) assert_fine(ff_set_lane_state_async(engine, &pause, told_pause, NULL, &error));
    assert_fine(ff_submit_async(engine, &args, told_submit, &told, &error));
  }
  ff_close(engine); /* waits for all of them */
  assert_int_equal(told.submitted, CALLS);
  assert_int_equal(told.refused, 0);
}

/* ---- a clock that is wrong ---- */

static _Atomic int64_t ahead_s; /* this process' clock before the server's */
static int64_t suite_ahead_s;   /* tool/with-clock-offset, whose clock_gettime this one hides */
__attribute__((constructor)) static void read_suite_offset(void) {
  const char *text = getenv("SUITE_CLOCK_OFFSET");
  suite_ahead_s = text ? strtoll(text, NULL, 10) : 0;
}

int clock_gettime(clockid_t clock, struct timespec *out) {
  int rc = (int)syscall(SYS_clock_gettime, clock, out);
  if (clock == CLOCK_REALTIME) out->tv_sec += ahead_s + suite_ahead_s;
  return rc;
}

static int64_t transactions(void) {
  int64_t n;
  sql("SELECT xact_commit FROM pg_stat_database WHERE datname='postgres'");
  assert_true(parse_i64(ff_text(answer), &n));
  return n;
}

/* What falls due in a minute is not looked for all the time by who takes that minute for past. */
static void a_clock_ahead(void **state) {
  (void)state;
  ahead_s = 300;
  struct ff_engine *engine = open_engine(url_at(server.port[0], "schema=ahead"));
  struct ff_submit_args args = FF_ARGS(submit);
  struct ff_submit_result result;
  args.lane_id = TEXT_LIT("lane");
  sql("SELECT (extract(epoch FROM now())*1000)::int8+60000");
  assert_true(parse_i64(ff_text(answer), &args.delay_until));
  assert_fine(ff_submit(engine, &args, &result, &error));
  ff_clear(&result);
  sleep(2); /* counters come a second late */
  int64_t before = transactions();
  sleep(3);
  int64_t looks = transactions() - before;
  ff_close(engine);
  ahead_s = 0;
  if (looks > 120) fail_msg("%lld transactions in 3 s of rest", (long long)looks);
}

/* ---- partition counts ---- */

static void partition_counts(void **state) {
  (void)state;
  struct ff_open_options options = FF_OPEN_OPTIONS_INIT;
  struct ff_engine *engine;
  char url[1600];
  snprintf(url, sizeof url, "%s", url_at(server.port[0], "schema=counts"));
  options.flow_partitions = 64;
  assert_fine(ff_open(url, &options, &engine, &error));
  ff_close(engine);
  options.flow_partitions = 32;
  assert_refused(ff_open(url, &options, &engine, &error), FF_CODE_corruption,
                 "partition_mismatch: num_flow_partitions: stored=64, config=32; this setting");
  snprintf(url, sizeof url, "%s", url_at(server.port[0], "schema=counts&mode=ro"));
  assert_refused(ff_open(url, &options, &engine, &error), FF_CODE_corruption, "partition_mismatch");
}

/* ---- a full disk ---- */

static char small[600]; /* where the small disk is mounted */

/* A file system of so few bytes, where that may be made. */
static bool small_disk(void) {
  const struct passwd *user = getpwnam("postgres");
  char directory[600];
  snprintf(directory, sizeof directory, "%s/small", server.directory);
  if (geteuid() != 0 || !user || mkdir(directory, 0700) != 0) return false;
  if (mount("none", directory, "tmpfs", 0, "size=12m") != 0) return false;
  memcpy(small, directory, sizeof small);
  return chown(directory, user->pw_uid, user->pw_gid) == 0;
}

/* What does not fit is refused as store_full and not stored; with room again, work goes on. */
static void fill_up(struct ff_engine *engine, void (*make_room)(void)) {
  size_t taken = count_of(engine);
  enum ff_rc rc = FF_OK;
  while (rc == FF_OK && taken < 500) {
    rc = submit(engine, 200000);
    taken += rc == FF_OK;
  }
  assert_refused(rc, FF_CODE_store_full, "disk is full");
  assert_int_equal(count_of(engine), taken);
  assert_refused(submit(engine, 200000), FF_CODE_store_full, "disk is full");
  make_room();
  assert_fine(submit(engine, 200000));
  assert_int_equal(count_of(engine), taken + 1);
}

static void drop_filler(void) { sql("DROP TABLE filler"); }
static void drop_trigger(void) { sql("DROP TRIGGER full_disk ON fullish.payload"); }

static void full_disk(void **state) {
  (void)state;
  struct ff_engine *engine = open_engine(url_at(server.port[0], "schema=fullish"));
  assert_fine(submit(engine, 10));
  if (small_disk()) {
    sql("CREATE TABLESPACE small LOCATION '%s'", small);
    sql("CREATE TABLE filler(t text) TABLESPACE small;"
        "ALTER TABLE filler ALTER t SET STORAGE EXTERNAL;"
        "INSERT INTO filler SELECT repeat(md5(i::text),100) FROM generate_series(1,1000) i");
    sql("ALTER TABLE fullish.payload SET TABLESPACE small");
    fill_up(engine, drop_filler);
    sql("ALTER TABLE fullish.payload SET TABLESPACE pg_default");
    ff_close(engine);
    sql("DROP TABLESPACE small");
    return;
  }
  /* no disk of one's own here: the server says the same by a trigger */
  sql("CREATE FUNCTION fullish.full_disk() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN "
      "IF (SELECT count(*) FROM fullish.payload)>5 THEN RAISE EXCEPTION 'could not extend file' "
      "USING ERRCODE='53100'; END IF; RETURN NEW; END$$");
  sql("CREATE TRIGGER full_disk BEFORE INSERT ON fullish.payload FOR EACH ROW EXECUTE FUNCTION "
      "fullish.full_disk()");
  fill_up(engine, drop_trigger);
  ff_close(engine);
}

/* ---- an old server ---- */

/* Says what PostgreSQL 13 says to whoever logs in, and no more. */
static void *old_server(void *user) {
  static const char hello[] = "R\0\0\0\x08\0\0\0\0"
                              "S\0\0\0\x18server_version\0" "13.4\0"
                              "S\0\0\0\x19" "client_encoding\0UTF8\0"
                              "K\0\0\0\x0c\0\0\0\1\0\0\0\2"
                              "Z\0\0\0\x05I";
  char startup[1024];
  int listener = *(int *)user, fd = accept(listener, NULL, NULL);
  if (fd < 0) return NULL;
  if (recv(fd, startup, sizeof startup, 0) > 0) {
    (void)!send(fd, hello, sizeof hello - 1, MSG_NOSIGNAL);
    (void)!recv(fd, startup, sizeof startup, 0); /* until it hangs up */
  }
  close(fd);
  return NULL;
}

static void an_old_server(void **state) {
  (void)state;
  uint16_t port;
  pthread_t thread;
  int listener = bound_socket(&port);
  assert_int_equal(listen(listener, 1), 0);
  assert_int_equal(pthread_create(&thread, NULL, old_server, &listener), 0);
  const char *more = "sslmode=disable&gssencmode=disable&target_session_attrs=any";
  assert_refused(try_open(url_at(port, more)), FF_CODE_config,
                 "PostgreSQL 13.4 is not supported; upgrade the server to version 14");
  assert_string_equal(ff_error_context_get(&error, "waits_for"), "upgrade");
  pthread_join(thread, NULL);
  close(listener);
}

/* ---- a server that speaks German ---- */

static char bad_password[] = "E\0\0\0\0SFATAL\0VFATAL\0C28P01\0"
                                   "MPasswort-Authentifizierung f\xc3\xbcr "
                                   "Benutzer \"ff\" fehlgeschlagen\0";

static void *german_server(void *listener) {
  char startup[1024];
  for (int fd; (fd = accept(*(int *)listener, NULL, NULL)) >= 0; close(fd))
    if (recv(fd, startup, sizeof startup, 0) > 0)
      (void)!send(fd, bad_password, sizeof bad_password, MSG_NOSIGNAL);
  return NULL;
}

static void errors_in_any_language(void **state) {
  (void)state;
  uint16_t port;
  pthread_t thread;
  int listener = bound_socket(&port);
  bad_password[4] = sizeof bad_password - 1; /* behind the first byte */
  assert_int_equal(listen(listener, 4), 0);
  assert_int_equal(pthread_create(&thread, NULL, german_server, &listener), 0);
  assert_refused(try_open(url_at(port, "sslmode=disable&gssencmode=disable")), FF_CODE_config,
                 "check the user name and password");
  assert_non_null(strstr(error.detail, "fehlgeschlagen"));
  shutdown(listener, SHUT_RDWR);
  pthread_join(thread, NULL);
  close(listener);
}

/* ---- what operators have set holds ---- */

/* For connections to come; also those that are there end. */
static void set_default(const char *setting) {
  sql("BEGIN READ WRITE; ALTER DATABASE postgres %s; COMMIT", setting);
  sql("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE pid<>pg_backend_pid() AND "
      "application_name='flowfabric'");
}

static bool doctor_says(struct ff_engine *engine, const char *words) {
  struct ff_doctor_args args = FF_ARGS(doctor);
  struct ff_doctor_result r;
  bool said = false;
  assert_fine(ff_doctor(engine, &args, &r, &error));
  for (size_t i = 0; i < r.checks.count; i++) {
    char detail[400];
    snprintf(detail, sizeof detail, TEXT_FMT, TEXT_ARG(r.checks.items[i].detail));
    said |= strstr(detail, words) != NULL;
  }
  ff_clear(&r);
  return said;
}

/* Background work may have connected during the freeze. That connection is read-only, and the engine replaces it when
 * a write on it fails. */
static enum ff_rc work_after_freeze(struct ff_engine *engine) {
  enum ff_rc rc = work(engine);
  for (int writers = 2; writers && rc != FF_OK && error.code == FF_CODE_store_read_only; writers--)
    rc = work(engine);
  return rc;
}

static void a_freeze_holds(void **state) {
  (void)state;
  const char *frozen = "default_transaction_read_only is on";
  struct ff_engine *engine = open_engine(url_at(server.port[0], "schema=frozen"));
  assert_fine(work(engine));
  set_default("SET default_transaction_read_only=on");
  while (submit(engine, 10) != FF_OK && error.code == FF_CODE_transport) {
  }
  assert_refused(submit(engine, 10), FF_CODE_store_read_only, frozen);
  assert_int_equal(count_of(engine), 1);
  assert_true(doctor_says(engine, frozen));
  struct ff_engine *later = open_engine(url_at(server.port[0], "schema=frozen"));
  assert_refused(submit(later, 10), FF_CODE_store_read_only, frozen);
  assert_refused(try_open(url_at(server.port[0], "schema=new")), FF_CODE_store_read_only, frozen);
  assert_string_equal(ff_error_context_get(&error, "waits_for"), "writes");
  sql("BEGIN READ WRITE; ALTER DATABASE postgres RESET default_transaction_read_only; COMMIT");
  assert_fine(work_after_freeze(engine)); /* by itself */
  assert_fine(work_after_freeze(later));
  assert_false(doctor_says(engine, frozen));
  ff_close(engine);
  ff_close(later);
}

/* Rights may be taken for a while, too: to who could write that is no mistake of his settings. */
static void a_right_that_is_away_comes_back(void **state) {
  (void)state;
  sql("CREATE ROLE clerk LOGIN PASSWORD 'clerk'; GRANT CREATE ON DATABASE postgres TO clerk");
  struct ff_engine *engine =
      open_engine(url_of("clerk", "clerk", "127.0.0.1", server.port[0], "schema=rights"));
  assert_fine(work(engine));
  sql("REVOKE INSERT ON rights.execution FROM clerk");
  assert_refused(submit(engine, 10), FF_CODE_transport, "lacks a privilege");
  sql("GRANT INSERT ON rights.execution TO clerk");
  assert_fine(work(engine));
  ff_close(engine);
}

/* Somebody holds what every submission changes. */
static void time_out_holds(const char *setting, const char *cause) {
  char on[80], off[80];
  const char *value = strchr(setting, '=');
  snprintf(on, sizeof on, "SET %s", setting);
  snprintf(off, sizeof off, "RESET %.*s", (int)(value - setting), setting);
  struct ff_engine *engine = open_engine(url_at(server.port[0], "schema=limited"));
  assert_fine(work(engine));
  set_default(on);
  PGconn *rival = PQconnectdb(server.url);
  PQclear(PQexec(rival, "BEGIN; LOCK limited.execution"));
  int64_t since = clock_monotonic_us();
  while (submit(engine, 10) != FF_OK && !strstr(error.detail, cause))
    if (clock_monotonic_us() - since > 10000000) fail_msg("%s", error.detail);
  PQfinish(rival);
  set_default(off);
  ff_close(engine);
}

static void shorter_time_outs_hold(void **state) {
  (void)state;
  time_out_holds("statement_timeout='200ms'", "the statement timed out");
  time_out_holds("lock_timeout='200ms'", "has locked the tables");
}

/* ---- long silence ---- */

/* Who keeps engines out has nothing to say for as long as a store is copied. */
static void a_guard_outlives_idle_time_outs(void **state) {
  (void)state;
  struct store_options visitor = {.visitor = true};
  struct store *store;
  bool any;
  assert_fine(try_open(url_at(server.port[0], "schema=guarded")));
  set_default("SET idle_session_timeout='300ms'");
  assert_fine(store_open(ff_text(url_at(server.port[0], "schema=guarded")), &visitor, &store,
                         &error));
  assert_fine(store_others(store, &any, &error));
  assert_false(any);
  PGconn *idle = PQconnectdb(server.url);
  struct pollfd closed = {PQsocket(idle), POLLIN, 0};
  assert_int_equal(poll(&closed, 1, 30000), 1);
  PQfinish(idle);
  struct ff_open_options options = FF_OPEN_OPTIONS_INIT;
  struct ff_engine *engine;
  assert_refused(ff_open(url_at(server.port[0], "schema=guarded"), &options, &engine, &error),
                 FF_CODE_store_busy, "moved, backed up or restored");
  store_close(store);
  set_default("RESET idle_session_timeout");
}

/* Each statement stays within its time-out, all together do not: the server is not heard of until the end. */
static void slow_statements_add_up(void **state) {
  (void)state;
  struct ff_engine *engine =
      open_engine(url_at(server.port[0], "schema=slow&statement_timeout_ms=1000"));
  assert_fine(submit(engine, 5000));
  sql("CREATE FUNCTION slow.nap() RETURNS trigger LANGUAGE plpgsql AS "
      "'BEGIN PERFORM pg_sleep(0.55); RETURN NULL; END'");
  static const char *const tables[] = {"execution", "policy", "payload", "idempotency"};
  for (size_t i = 0; i < ARRAY_LEN(tables); i++)
    sql("CREATE TRIGGER nap AFTER INSERT ON slow.%s FOR EACH STATEMENT EXECUTE FUNCTION slow.nap()",
        tables[i]);
  static char payload[100000];
  struct ff_submit_args args = FF_ARGS(submit);
  for (size_t i = 0; i < sizeof payload; i++) payload[i] = (char)random_u64();
  args.lane_id = args.idempotency_key = TEXT_LIT("lane");
  args.policy = TEXT_LIT("{\"priority\":0}");
  args.input_payload = (struct ff_bytes){payload, sizeof payload};
  int64_t since = clock_monotonic_us();
  assert_fine(ff_submit(engine, &args, NULL, &error));
  assert_true(clock_monotonic_us() - since > 2000000);
  ff_close(engine);
}

static int end(void **state) {
  if (small[0]) umount2(small, MNT_DETACH);
  return server_end(state);
}

int main(int argc, char **argv) {
  if (!server_installed(SERVER_POSTGRES)) return server_missing(SERVER_POSTGRES);
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(an_old_server), cmocka_unit_test(partition_counts),
      cmocka_unit_test(standby),       cmocka_unit_test(privileges),
      cmocka_unit_test(a_published_schema),
      cmocka_unit_test(a_refused_write_fails_alone),
      cmocka_unit_test(a_shared_schema), cmocka_unit_test(a_clock_ahead),
      cmocka_unit_test(poolers),       cmocka_unit_test(full_disk),
      cmocka_unit_test(tls),           cmocka_unit_test(errors_in_any_language),
      cmocka_unit_test(a_guard_outlives_idle_time_outs), cmocka_unit_test(slow_statements_add_up),
      cmocka_unit_test(a_right_that_is_away_comes_back),
      cmocka_unit_test(a_freeze_holds), cmocka_unit_test(shorter_time_outs_hold),
  };
  if (argc > 1) cmocka_set_test_filter(argv[1]);
  return cmocka_run_group_tests(tests, server_begin, end);
}
