/*
 * The lifecycle of a session: connecting on demand, reconnecting, and rolling back.
 *
 * The server terminates a stalled client that is idle in a transaction, so that the client blocks neither rows nor
 * readers of the event log.
 */
#include "store/postgres/session.h"

#include <unistd.h>

#define BACKOFF_MAX_MS 1000
#define FROZEN_PAUSE_MS 200

/* Clears all cached state, because a failover may have lost writes. */
static void forget(struct postgres_store *s) {
  recall_forget_all(s->recall);
  atomic_store(&s->changes, -1);
  server_clock_forget(&s->clock);
  postgres_forget_windows(s);
}

void postgres_session_drop(struct postgres_session *c) {
  postgres_pipe_clear(c);
  if (c->conn)
    atomic_store(&c->store->hosts_looked_us, 0); /* its server may return as an old primary */
  PQfinish(c->conn);
  c->conn = NULL;
  c->in_transaction = c->frozen = false;
  memset(c->prepared, 0, sizeof c->prepared);
  if (c->recalls) forget(c->store);
}

static PGconn *take_spare(struct postgres_store *s) {
  pthread_mutex_lock(&s->spare_lock);
  PGconn *conn = s->spare;
  s->spare = NULL;
  pthread_mutex_unlock(&s->spare_lock);
  if (postgres_alive(conn) && !postgres_is_retired(s, conn)) return conn;
  PQfinish(conn);
  return NULL;
}

bool postgres_is_replica(const struct postgres_session *c) {
  const struct postgres_link *link = postgres_link(c->conn);
  if (link->pooled) return link->standby; /* a pooler reports the status of its first server */
  const char *standby = PQparameterStatus(c->conn, "in_hot_standby");
  return standby && strcmp(standby, "on") == 0;
}

/* After a failover, the host name may still lead to the old primary, which is now a standby. Readers reject it too,
 * because they must see the latest writes. */
static enum ff_rc reject_standby(const struct postgres_session *c, struct ff_error *e) {
  if (c->store->target.read_only || !postgres_is_replica(c)) return FF_OK;
  return error_set(e, FF_CODE_store_read_only,
                   "%s: the server has become a read-only replica; work resumes when the URL leads "
                   "to a primary",
                   c->store->target.shown);
}

/* A COMMIT that is cancelled while it waits for a standby succeeds with a warning. The text may be localized, so this
 * checks the source function. */
static void handle_notice(void *user, const PGresult *r) {
  struct postgres_session *c = user;
  const char *function = PQresultErrorField(r, PG_DIAG_SOURCE_FUNCTION);
  c->unreplicated |= function && strcmp(function, "SyncRepWaitForLSN") == 0;
}

static enum ff_rc connect_session(struct postgres_session *c, struct ff_error *e) {
  enum ff_rc rc = FF_OK;
  c->conn = take_spare(c->store);
  if (!c->conn) rc = postgres_connect(c->store, &c->conn, e);
  if (!rc) rc = reject_standby(c, e);
  if (!rc && c->writer) rc = postgres_recheck_durability(c->store, c->conn, e);
  if (!rc) rc = postgres_check_session(c, e);
  if (rc) {
    postgres_session_drop(c);
    return rc;
  }
  PQsetNoticeReceiver(c->conn, handle_notice, c);
  if (c->writer) postgres_presence_renew(c->store, c->conn);
  postgres_skip_lost_event_ids(c);
  postgres_check_lost_writes(c);
  c->reconnected = true;
  return FF_OK;
}

static bool must_reconnect(const struct postgres_session *c) {
  return postgres_is_left(c) || (c->writer && atomic_load(&c->store->is_unsafe));
}

enum ff_rc postgres_session_ready(struct postgres_session *c, struct ff_error *e) {
  if (c->conn && PQstatus(c->conn) == CONNECTION_OK && (c->in_transaction || !must_reconnect(c)))
    return FF_OK;
  if (c->conn) postgres_session_drop(c);
  int64_t wait = c->retry_at_us - clock_monotonic_us();
  if (wait > 0) usleep((useconds_t)wait);
  enum ff_rc rc = connect_session(c, e);
  if (!rc) {
    c->failures = 0;
    return rc;
  }
  int64_t pause = c->failures < 7 ? 10 << c->failures : BACKOFF_MAX_MS;
  c->failures++;
  c->retry_at_us = clock_monotonic_us() + pause * 1000;
  return rc;
}

/* ---- transactions that don't commit ---- */

/* In the middle of a pipeline, the server waits for the client to send or read with no timeout, because the session
 * doesn't count as idle. This terminates sessions that have been in that state for too long, if they have changed or
 * locked rows of this schema or are blocking the readers of its events (horizon.c). */
static void terminate_stalled(struct postgres_session *c, int64_t older_than_ms) {
  char age[24], events[24];
  const char *params[] = {c->store->target.schema, age, events, NULL};
  snprintf(events, sizeof events, "%d", postgres_horizon_class(c->store->target.schema));
  snprintf(age, sizeof age, "%lld ms", (long long)older_than_ms);
  PQclear(postgres_exec(
      c->conn,
      "SELECT pg_terminate_backend(a.pid) FROM pg_stat_activity a WHERE "
      "a.datname=current_database() AND pg_has_role(a.usesysid,'USAGE') AND a.state='active' AND "
      "a.wait_event IN ('ClientRead','ClientWrite') AND "
      "a.state_change<clock_timestamp()-$2::interval AND EXISTS(SELECT 1 FROM pg_locks l "
      "LEFT JOIN pg_class c ON c.oid=l.relation LEFT JOIN pg_namespace n ON n.oid=c.relnamespace "
      "WHERE l.pid=a.pid AND (n.nspname=$1 AND l.mode IN ('RowShareLock','RowExclusiveLock') OR "
      "l.locktype='advisory' AND l.classid=$3::oid AND l.objsubid=2))",
      params, POSTGRES_BRIEF_MS));
}

void postgres_free_locks(struct postgres_session *c) {
  terminate_stalled(c, c->store->target.idle_timeout_ms);
}

/* Claims skip locked rows, so a stalled client's locks may never cause a timeout, and need this periodic check. The
 * threshold includes the statement timeout, to spare clients that are only slow. */
void postgres_free_forgotten(struct postgres_session *c) {
  const struct postgres_target *t = &c->store->target;
  int64_t now = clock_monotonic_us(), looked = atomic_load(&c->store->looked_us);
  if (!c->conn || now - looked < t->idle_timeout_ms * 1000) return;
  if (atomic_compare_exchange_strong(&c->store->looked_us, &looked, now))
    terminate_stalled(c, t->idle_timeout_ms + t->statement_timeout_ms);
}

void postgres_session_failed(struct postgres_session *c, const PGresult *r) {
  if (!c->writer) return;
  c->blocked |= postgres_state_is(r, "57014") || postgres_state_is(r, "55P03");
  c->frozen |= postgres_state_is(r, "25006");
}

/* A session that connected while the server was read-only stays read-only, but a new connection may
 * be able to write. */
static void thaw(struct postgres_session *c) {
  postgres_session_drop(c);
  c->retry_at_us = clock_monotonic_us() + FROZEN_PAUSE_MS * 1000;
}

void postgres_rollback(struct postgres_session *c) {
  if (!c->in_transaction) return;
  c->in_transaction = false;
  if (!c->conn) return;
  bool ok = PQtransactionStatus(c->conn) == PQTRANS_IDLE; /* an implicit transaction has failed */
  if (!ok) {
    postgres_pipe_begin(c);
    (void)postgres_pipe_add(c, POSTGRES_ST_FIXED(POSTGRES_ROLLBACK), NULL, 0);
    ok = postgres_pipe_run(c);
  }
  postgres_pipe_clear(c);
  if (!ok) postgres_session_drop(c);
  else if (c->blocked) postgres_free_locks(c);
  if (c->frozen) thaw(c);
  c->blocked = false;
}
