/*
 * Connections, made with every setting the store rests on.
 *
 * Plans are pinned: rows are found by the index that was declared for it, whatever the statistics
 * say about dead rows.
 */
#include "store/postgres/connection.h"

#include "base/descriptor.h"

#include <locale.h>
#include <poll.h>
#include <pthread.h>

#define SERVER_MIN 140000
#define FORK_WAITS_MS 500 /* a login that takes longer waits for the network, and holds no lock */

static void silence(void *user, const PGresult *r) { (void)user, (void)r; }

enum ff_rc postgres_run(struct postgres_store *s, PGconn *conn, const char *sql, const char *doing,
                        PGresult **out, struct ff_error *e) {
  PGresult *r = PQexec(conn, sql);
  ExecStatusType status = PQresultStatus(r);
  enum ff_rc rc = FF_OK;
  if (status != PGRES_COMMAND_OK && status != PGRES_TUPLES_OK)
    rc = postgres_error(s, conn, PQresultErrorField(r, PG_DIAG_SQLSTATE) ? r : NULL, doing, e);
  if (!rc && out) *out = r;
  else PQclear(r);
  return rc;
}

/* What operators set for the server, the database or the role holds: of two time-outs the shorter one, and a
 * default_transaction_read_only=on. A machine that is gone without a word is noticed as soon there as here
 * (url.c). */
static enum ff_rc configure(struct postgres_store *s, PGconn *conn, struct ff_error *e) {
  struct buffer sql;
  buffer_init(&sql);
  buffer_printf(&sql,
                "SET search_path=pg_catalog;"
                "SET plan_cache_mode=force_generic_plan;SET jit=off;SET enable_seqscan=off;"
                "SET enable_hashjoin=off;SET enable_mergejoin=off;SET enable_bitmapscan=off;"
                "SET enable_sort=off;SET enable_memoize=off;SET max_parallel_workers_per_gather=0;"
                "SET default_transaction_isolation='read committed';%s"
                "SELECT set_config(name,ours::text,false) FROM (VALUES('statement_timeout',%lld),"
                "('idle_in_transaction_session_timeout',%lld),('tcp_user_timeout',30000),"
                "('tcp_keepalives_idle',30),('tcp_keepalives_interval',10)) t(name,ours) "
                "JOIN pg_settings USING(name) WHERE setting::int8 NOT BETWEEN 1 AND ours",
                s->target.read_only ? "SET default_transaction_read_only=on;" : "",
                (long long)s->target.statement_timeout_ms, (long long)s->target.idle_timeout_ms);
  enum ff_rc rc = postgres_run(s, conn, sql.ptr, "configure the connection", NULL, e);
  buffer_fini(&sql);
  return rc;
}

/* A login takes locks of Kerberos and OpenSSL, which a child would find held for ever: a fork waits for its end. */
static pthread_rwlock_t logins = PTHREAD_RWLOCK_INITIALIZER;
static pthread_mutex_t fork_lock = PTHREAD_MUTEX_INITIALIZER;
static bool has_logins; /* fork_lock */

static void before_fork(void) {
  int64_t ms = clock_wall_ms() + FORK_WAITS_MS;
  struct timespec until = {ms / 1000, ms % 1000 * 1000000};
  pthread_mutex_lock(&fork_lock);
  has_logins = pthread_rwlock_timedwrlock(&logins, &until) == 0;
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

/* libpq has no SQLSTATE for a refused login, but writes it into its message when told to; it can be told only once
 * there is a connection. Its own words are English in the C locale, the server's are in any language. */
static PGconn *log_in(const char *const *keywords, const char *const *values) {
  static pthread_once_t once = PTHREAD_ONCE_INIT;
  pthread_once(&once, watch_forks);
  pthread_rwlock_rdlock(&logins);
  locale_t english = newlocale(LC_ALL_MASK, "C", (locale_t)0), before = uselocale(english);
  struct descriptor_guard guard;
  descriptor_guard_begin(&guard);
  PGconn *conn = PQconnectdbParams(keywords, values, 0);
  if (conn && PQstatus(conn) != CONNECTION_OK && postgres_server_said(PQerrorMessage(conn))) {
    (void)PQsetErrorVerbosity(conn, PQERRORS_VERBOSE);
    PQreset(conn);
    (void)PQsetErrorVerbosity(conn, PQERRORS_DEFAULT);
  }
  descriptor_guard_end(&guard);
  uselocale(before);
  freelocale(english);
  pthread_rwlock_unlock(&logins);
  return conn;
}

enum ff_rc postgres_connect_with(struct postgres_store *s, const char *const *keywords,
                                 const char *const *values, PGconn **out, struct ff_error *e) {
  *out = NULL;
  PGconn *conn = log_in(keywords, values);
  if (!conn) return error_set(e, FF_CODE_no_memory, "%s: connect", s->target.shown);
  enum ff_rc rc = FF_OK;
  if (PQstatus(conn) != CONNECTION_OK) rc = postgres_error(s, conn, NULL, "connect", e);
  if (!rc && PQserverVersion(conn) < SERVER_MIN) {
    rc = error_set(e, FF_CODE_config, "%s: the server is PostgreSQL %s; at least 14 is needed",
                   s->target.shown, PQparameterStatus(conn, "server_version"));
    error_context(e, "waits_for", "upgrade");
  }
  if (!rc) {
    PQsetNoticeReceiver(conn, silence, NULL);
    rc = configure(s, conn, e);
  }
  if (!rc && PQsetnonblocking(conn, 1) != 0) rc = postgres_error(s, conn, NULL, "connect", e);
  if (rc) PQfinish(conn);
  else *out = conn;
  return rc;
}

/* ---- what the server promises ---- */

/* ---- who is here: engines share an advisory lock, who wants none here takes it alone ---- */

/* ---- sessions ---- */

bool postgres_alive(PGconn *conn) {
  if (!conn || PQstatus(conn) != CONNECTION_OK) return false;
  struct pollfd ready = {PQsocket(conn), POLLIN, 0};
  /* Whatever the server said unasked is read: a farewell, and then the end of the stream. */
  for (int i = 0; i < 8 && poll(&ready, 1, 0) == 1; i++)
    if (!PQconsumeInput(conn)) return false;
  return PQstatus(conn) == CONNECTION_OK;
}
