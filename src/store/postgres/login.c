/*
 * Logging in, and single statements on such a connection.
 */
#include "store/postgres/connection.h"

#include "base/descriptor.h"

#include <locale.h>
#include <pthread.h>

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

enum ff_rc postgres_log_in(struct postgres_store *s, const char *const *keywords,
                           const char *const *values, PGconn **out, struct ff_error *e) {
  *out = NULL;
  PGconn *conn = log_in(keywords, values);
  if (!conn)
    return error_set(e, FF_CODE_no_memory, "%s: cannot connect: out of memory", s->target.shown);
  if (PQstatus(conn) == CONNECTION_OK) {
    PQsetNoticeReceiver(conn, silence, NULL);
    *out = conn;
    return FF_OK;
  }
  enum ff_rc rc = postgres_error(s, conn, NULL, "connect", e);
  PQfinish(conn);
  return rc;
}
