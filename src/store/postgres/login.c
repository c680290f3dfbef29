/*
 * Logging in, and identifying the server.
 */
#include "store/postgres/connection.h"

#include "base/descriptor.h"
#include "base/os/wait.h"

#include <pthread.h>
#include <stdlib.h>

#define FORK_WAITS_MS 500 /* a slower login is waiting for the network, and holds no lock */

static void silence(void *user, const PGresult *r) { (void)user, (void)r; }

/* A login takes locks in Kerberos and OpenSSL, which would stay locked in a forked child. A fork
 * therefore waits for logins. */
static pthread_rwlock_t logins = PTHREAD_RWLOCK_INITIALIZER;
static pthread_mutex_t fork_lock = PTHREAD_MUTEX_INITIALIZER;
static bool has_logins; /* fork_lock */

static void before_fork(void) {
  pthread_mutex_lock(&fork_lock);
  has_logins = os_write_lock_within(&logins, FORK_WAITS_MS);
}

static void after_fork(void) {
  if (has_logins) pthread_rwlock_unlock(&logins);
  pthread_mutex_unlock(&fork_lock);
}

static void in_child(void) {
  pthread_rwlock_init(&logins, NULL);
  pthread_mutex_unlock(&fork_lock);
}

static void watch_forks(void) { (void)pthread_atfork(before_fork, after_fork, in_child); }

/* libpq exposes the SQLSTATE of a rejected login only in verbose messages. Verbosity can only be set on an existing
 * connection, so the login is repeated. The C locale keeps libpq's own messages in English, but the server's can be in
 * any language. */
static PGconn *log_in(const char *const *keywords, const char *const *values) {
  static pthread_once_t once = PTHREAD_ONCE_INIT;
  pthread_once(&once, watch_forks);
  pthread_rwlock_rdlock(&logins);
  void *locale = os_use_c_locale();
  struct descriptor_guard guard;
  descriptor_guard_begin(&guard);
  PGconn *conn = PQconnectdbParams(keywords, values, 0);
  if (conn && PQstatus(conn) != CONNECTION_OK && postgres_server_said(PQerrorMessage(conn))) {
    (void)PQsetErrorVerbosity(conn, PQERRORS_VERBOSE);
    PQreset(conn);
    (void)PQsetErrorVerbosity(conn, PQERRORS_DEFAULT);
  }
  descriptor_guard_end(&guard);
  os_restore_locale(locale);
  pthread_rwlock_unlock(&logins);
  return conn;
}

/* Of two entries for one keyword, libpq uses the later. */
static PGconn *log_in_with(const struct postgres_target *t, const char *const *overrides) {
  size_t count = 0, extra = 0;
  while (t->keywords[count]) count++;
  while (overrides && overrides[2 * extra]) extra++;
  const char **keywords = heap_zalloc((count + extra + 1) * sizeof *keywords);
  const char **values = heap_zalloc((count + extra + 1) * sizeof *values);
  for (size_t i = 0; i < count; i++) keywords[i] = t->keywords[i], values[i] = t->values[i];
  for (size_t i = 0; i < extra; i++)
    keywords[count + i] = overrides[2 * i], values[count + i] = overrides[2 * i + 1];
  PGconn *conn = log_in(keywords, values);
  free(keywords);
  free(values);
  return conn;
}

enum ff_rc postgres_log_in(struct postgres_store *s, const char *const *overrides, PGconn **out,
                           struct ff_error *e) {
  *out = NULL;
  PGconn *conn = log_in_with(&s->target, overrides);
  if (!conn)
    return error_set(e, FF_CODE_no_memory, "%s: cannot connect: out of memory", s->target.shown);
  if (PQstatus(conn) == CONNECTION_OK && PQsetnonblocking(conn, 1) == 0) {
    PQsetNoticeReceiver(conn, silence, NULL);
    postgres_link_attach(conn);
    postgres_link(conn)->epoch = atomic_load(&s->epoch);
    *out = conn;
    return FF_OK;
  }
  enum ff_rc rc = postgres_error(s, conn, NULL, "connect", e);
  PQfinish(conn);
  return rc;
}

#define DATABASE "(SELECT oid FROM pg_database WHERE datname=current_database())"
#define CAN_USE_LZ4                                                            \
  "EXISTS(SELECT FROM pg_settings WHERE name='default_toast_compression' AND " \
  "source='default' AND 'lz4'=ANY(enumvals))"
/* Aurora's storage service builds pages from the WAL, so a crash cannot tear one. */
#define IS_AURORA "to_regprocedure('aurora_version()') IS NOT NULL"
/* The setting with which a crash can lose commits, or NULL. connect.c overrides synchronous_commit=off. */
#define UNSAFE_SETTING                                                                      \
  "CASE WHEN " POSTGRES_IS_NEON " THEN CASE current_setting('synchronous_commit') "         \
  "WHEN 'local' THEN 'synchronous_commit=local' END "                                       \
  "WHEN current_setting('fsync')='off' THEN 'fsync=off' "                                   \
  "WHEN current_setting('full_page_writes')='off' AND NOT " IS_AURORA                       \
  " THEN '" POSTGRES_TORN_PAGES "' END"
#define HAS_META "(SELECT count(*)=2 FROM (" POSTGRES_META_COLUMNS ") t)"
#define BACKEND                                                                                   \
  "SELECT pg_backend_pid()," POSTGRES_STARTED_US ",pg_is_in_recovery()," DATABASE "," CAN_USE_LZ4 \
  "," UNSAFE_SETTING "," POSTGRES_IS_NEON "," HAS_META
#define TIMELINE \
  "CASE WHEN NOT pg_is_in_recovery() THEN left(pg_walfile_name(pg_current_wal_lsn()),8) END"
#define SYSTEM "(SELECT system_identifier FROM pg_control_system())"

/* One statement, so that a pooler cannot mix two servers. Some services block one of the functions. */
enum ff_rc postgres_identify(struct postgres_store *s, PGconn *conn, int64_t timeout_ms,
                             struct ff_error *e) {
  static const char *const queries[] = {BACKEND "," TIMELINE "," SYSTEM, BACKEND "," TIMELINE ",0",
                                        BACKEND ",0," SYSTEM, BACKEND ",0,0"};
  struct postgres_link *link = postgres_link(conn);
  PGresult *r = NULL;
  for (size_t i = 0; i < ARRAY_LEN(queries); i++) {
    PQclear(r);
    r = postgres_exec(conn, queries[i], (const char *[]){s->target.schema, NULL}, timeout_ms);
    bool was_cancelled = postgres_state_is(r, "57");
    if (PQntuples(r) || was_cancelled || PQstatus(conn) != CONNECTION_OK) break;
  }
  TRY(postgres_check_result(s, conn, r, "connect", &r, e));
  link->pid = strtoll(PQgetvalue(r, 0, 0), NULL, 10);
  link->started_us = strtoll(PQgetvalue(r, 0, 1), NULL, 10);
  link->standby = *PQgetvalue(r, 0, 2) == 't';
  link->database = (Oid)strtoul(PQgetvalue(r, 0, 3), NULL, 10);
  link->can_use_lz4 = *PQgetvalue(r, 0, 4) == 't';
  snprintf(link->unsafe_setting, sizeof link->unsafe_setting, "%s", PQgetvalue(r, 0, 5));
  link->is_neon = *PQgetvalue(r, 0, 6) == 't';
  link->has_meta = *PQgetvalue(r, 0, 7) == 't';
  link->timeline = (uint32_t)strtoul(PQgetvalue(r, 0, 8), NULL, 16);
  link->system = strtoll(PQgetvalue(r, 0, 9), NULL, 10);
  PQclear(r);
  return FF_OK;
}
