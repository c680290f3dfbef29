/*
 * Vacuums the table of executions while there is much to do.
 *
 * A claim reads the index of what is eligible from its beginning, past the entries of all that was claimed
 * since the last VACUUM. Autovacuum comes once a minute at the most; with some thousand claims a second
 * that is soon most of a claim's time. So a thread with a connection of its own sees to it. Nothing rests on
 * it: what fails or takes long is left to autovacuum.
 */
#include "store/postgres/postgres.h"

#include "base/os/socket.h"
#include "base/os/wait.h"
#include "base/thread.h"

#define CHANGES 8192     /* of executions, of which a lifecycle has two */
#define FAST_MS 10000    /* who needs longer for them has no use for it */
#define PAUSE_MS 1000    /* between two at least, */
#define SHARE 10         /* and so many times what the last one took */
#define PAUSE_FAILED_MS 60000
#define TIMEOUT_MS 5000   /* far less than a migration waits for the table */
#define LOOK_MS 20       /* for the end of the store, while the server works */

static bool is_stopping(struct postgres_vacuum *v) {
  pthread_mutex_lock(&v->lock);
  bool stop = v->stop;
  pthread_mutex_unlock(&v->lock);
  return stop;
}

static void cancel(PGconn *conn) {
  char ignored[256];
  PGcancel *request = PQgetCancel(conn);
  if (request) (void)PQcancel(request, ignored, sizeof ignored);
  PQfreeCancel(request);
}

/* NULL when the connection broke, the time is up or the store is closed meanwhile. VACUUM can't run in a transaction,
 * so it has no statement timeout behind a pooler and must be cancelled. */
static PGresult *run(struct postgres_vacuum *v, PGconn *conn, const char *sql, const char *param) {
  struct pollfd ready = {PQsocket(conn), POLLIN, 0};
  int64_t deadline_us = clock_monotonic_us() + TIMEOUT_MS * 1000;
  if (!PQsendQueryParams(conn, sql, param != NULL, NULL, &param, NULL, NULL, 0)) return NULL;
  while (PQflush(conn) == 1 || PQisBusy(conn)) {
    if (is_stopping(v) || clock_monotonic_us() > deadline_us) {
      if (postgres_link(conn)->pooled) cancel(conn);
      return NULL;
    }
    if (os_poll(&ready, 1, LOOK_MS) > 0 && !PQconsumeInput(conn)) return NULL;
  }
  PGresult *result = PQgetResult(conn);
  for (PGresult *r; (r = PQgetResult(conn));) PQclear(r);
  return result;
}

static PGconn *open_connection(struct postgres_store *s) {
  PGconn *conn;
  struct ff_error ignored;
  if (postgres_connect(s, &conn, &ignored) != FF_OK) return NULL;
  if (postgres_link(conn)->pooled) return conn;
  char sql[48];
  snprintf(sql, sizeof sql, "SET statement_timeout=%d", TIMEOUT_MS);
  PGresult *r = run(&s->vacuum, conn, sql, NULL);
  bool ok = PQresultStatus(r) == PGRES_COMMAND_OK;
  PQclear(r);
  if (ok) return conn;
  PQfinish(conn);
  return NULL;
}

/* The owner alone may, and another process may just have done it. */
static bool is_wanted(struct postgres_store *s, PGconn *conn) {
  PGresult *r = run(&s->vacuum, conn,
                    "SELECT 1 FROM pg_class c JOIN pg_namespace n ON n.oid=c.relnamespace "
                    "LEFT JOIN pg_stat_all_tables t ON t.relid=c.oid WHERE n.nspname=$1 AND "
                    "c.relname='execution' AND pg_has_role(c.relowner,'USAGE') AND "
                    "coalesce(greatest(t.last_vacuum,t.last_autovacuum)<"
                    "clock_timestamp()-interval '1 s',true)",
                    s->target.schema);
  bool is = PQntuples(r) == 1;
  PQclear(r);
  return is;
}

/* Answers the pause behind it. */
static int64_t vacuum(struct postgres_store *s, PGconn **conn) {
  if (!postgres_alive(*conn) || PQisBusy(*conn) || postgres_is_retired(s, *conn)) {
    PQfinish(*conn);
    *conn = open_connection(s);
  }
  if (!*conn) return PAUSE_FAILED_MS;
  if (!is_wanted(s, *conn)) return PAUSE_MS;
  struct buffer sql;
  buffer_init(&sql);
  /* No end of the table is given back: writers would wait for the lock which that takes. */
  buffer_append_c(&sql, "VACUUM (SKIP_LOCKED, INDEX_CLEANUP ON, TRUNCATE OFF, PARALLEL 0) ");
  postgres_table(&sql, s->target.schema, record_infos[RECORD_KIND_execution].name, "");
  buffer_append_char(&sql, ','); /* the nodes of the admission tree come and go as fast as runs */
  postgres_table(&sql, s->target.schema, record_infos[RECORD_KIND_queue].name, "");
  int64_t began_us = clock_monotonic_us();
  PGresult *r = run(&s->vacuum, *conn, sql.ptr, NULL);
  int64_t pause_ms = (clock_monotonic_us() - began_us) / 1000 * SHARE;
  bool ok = PQresultStatus(r) == PGRES_COMMAND_OK;
  PQclear(r);
  buffer_fini(&sql);
  if (ok) return pause_ms > PAUSE_MS ? pause_ms : PAUSE_MS;
  PQfinish(*conn);
  *conn = NULL;
  return PAUSE_FAILED_MS;
}

/* Under the lock. */
static void rest(struct postgres_vacuum *v, int64_t ms) {
  int64_t until_us = clock_monotonic_us() + ms * 1000;
  while (!v->stop && os_cond_wait_until(&v->wake, &v->lock, until_us)) continue;
}

static void *vacuum_main(void *user) {
  struct postgres_store *s = user;
  struct postgres_vacuum *v = &s->vacuum;
  PGconn *conn = NULL;
  pthread_mutex_lock(&v->lock);
  while (!v->stop) {
    if (!v->due) {
      pthread_cond_wait(&v->wake, &v->lock);
      continue;
    }
    v->due = false;
    pthread_mutex_unlock(&v->lock);
    int64_t pause_ms = vacuum(s, &conn);
    pthread_mutex_lock(&v->lock);
    rest(v, pause_ms);
  }
  pthread_mutex_unlock(&v->lock);
  PQfinish(conn);
  return NULL;
}

void postgres_vacuum_init(struct postgres_vacuum *v) {
  pthread_mutex_init(&v->lock, NULL);
  os_cond_init(&v->wake);
}

void postgres_vacuum_fini(struct postgres_vacuum *v) {
  pthread_mutex_lock(&v->lock);
  v->stop = true;
  pthread_cond_signal(&v->wake);
  pthread_mutex_unlock(&v->lock);
  if (v->started) pthread_join(v->thread, NULL);
  pthread_mutex_destroy(&v->lock);
  pthread_cond_destroy(&v->wake);
}

void postgres_vacuum_note(struct postgres_store *s, uint32_t changes) {
  struct postgres_vacuum *v = &s->vacuum;
  s->old_snapshot.own_updates += changes;
  if (atomic_fetch_add(&v->changes, changes) + changes < CHANGES) return;
  pthread_mutex_lock(&v->lock);
  if (atomic_load(&v->changes) >= CHANGES) { /* nobody was quicker */
    int64_t now_ms = clock_monotonic_us() / 1000;
    v->due |= now_ms - v->counted_from_ms < FAST_MS;
    v->counted_from_ms = now_ms;
    atomic_store(&v->changes, 0);
    if (v->due && !v->started)
      v->started = thread_start(&v->thread, NULL, vacuum_main, s) == 0;
    pthread_cond_signal(&v->wake);
  }
  pthread_mutex_unlock(&v->lock);
}
