/*
 * Hints (hints.h) by NOTIFY.
 *
 * LISTEN does not work through a pooler in transaction mode. Unless `listen_url` gives a direct connection, the store
 * then polls the server's snapshot, which changes with every commit. That needs nothing from the writers, which may be
 * older engines or SQL clients. Other applications cause spurious hints, so only our own events speed the polling up.
 */
#include "store/postgres/postgres.h"

#include <stdlib.h>

#define POLL_MIN_MS 50
#define POLL_MAX_MS 200
#define LISTEN_RETRY_US 30000000

struct listening {
  struct postgres_store *store;
  const char *channel;
  PGconn *conn;
  PGconn *listener; /* `conn`, or a connection to `listen_url`, or NULL while polling */
  int64_t due_us, listen_at_us; /* monotonic: the next poll or ping, and the next try of `listen_url` */
  int64_t poll_ms;
  uint64_t snapshot_hash, last_event_id;
  bool warned, has_prepared;
};

static bool consume_result(PGresult *r) {
  bool ok = r && PQresultStatus(r) != PGRES_FATAL_ERROR;
  PQclear(r);
  return ok;
}

static bool succeeds(PGconn *conn, const char *sql, const char *const *params) {
  return consume_result(postgres_exec(conn, sql, params, POSTGRES_BRIEF_MS));
}

static bool completes(PGconn *conn, bool sent) {
  return consume_result(postgres_await_result(conn, sent, POSTGRES_BRIEF_MS));
}

static enum ff_rc subscribe(struct listening *l, PGconn *conn, struct ff_error *e) {
  char sql[64];
  snprintf(sql, sizeof sql, "LISTEN %s", l->channel);
  TRY(postgres_query(l->store, conn, sql, NULL, "listen", NULL, e));
  l->listener = conn;
  return FF_OK;
}

static enum ff_rc subscribe_directly(struct listening *l, PGconn **conn, struct ff_error *e) {
  struct postgres_store *s = l->store;
  const char *const *overrides = (const char *const *)s->target.listen;
  PGresult *r;
  TRY(postgres_log_in(s, overrides, conn, e));
  TRY(postgres_identify(s, *conn, POSTGRES_BRIEF_MS, e));
  TRY(postgres_detect_pooler(s, *conn, overrides, true, e));
  if (postgres_link(*conn)->pooled)
    return error_set(e, FF_CODE_config, "it leads to a pooler in transaction mode");
  TRY(postgres_query(s, *conn, "SELECT " POSTGRES_STARTED_US "||current_database()", NULL, "listen",
                     &r, e));
  bool is_same =
      succeeds(l->conn, "SELECT 1/(" POSTGRES_STARTED_US "||current_database()=$1)::int4",
               (const char *[]){PQgetvalue(r, 0, 0), NULL});
  PQclear(r);
  if (!is_same) return error_set(e, FF_CODE_config, "it leads to another database");
  return subscribe(l, *conn, e);
}

static void try_listen_url(struct listening *l) {
  struct postgres_store *s = l->store;
  struct ff_error why;
  char text[sizeof why.detail + 64];
  PGconn *conn;
  if (!s->target.listen || clock_monotonic_us() < l->listen_at_us) return;
  enum ff_rc rc = subscribe_directly(l, &conn, &why);
  l->listen_at_us = clock_monotonic_us() + LISTEN_RETRY_US;
  if (!rc) return;
  PQfinish(conn);
  snprintf(text, sizeof text, "polling for changes, because listen_url failed: %s", why.detail);
  if (s->warn && !l->warned) s->warn(s->warn_user, text);
  l->warned = true;
}

static void disconnect(void *connection) {
  struct listening *l = connection;
  if (l->listener != l->conn) PQfinish(l->listener);
  PQfinish(l->conn);
  free(l);
}

static void *connect_hints(struct store *store, const char *channel) {
  struct listening *l = heap_alloc(sizeof *l);
  struct ff_error ignored;
  *l = (struct listening){postgres_store_of(store), channel, .poll_ms = POLL_MIN_MS};
  enum ff_rc rc = postgres_connect(l->store, &l->conn, &ignored);
  if (!rc && !postgres_link(l->conn)->pooled) rc = subscribe(l, l->conn, &ignored);
  if (!rc) return l;
  disconnect(l);
  return NULL;
}

/* A notification is a commit of its own, and may be lost: it waits for no disk. */
static const char notify_sql[] =
    "SELECT pg_notify($1,$2),set_config('synchronous_commit','off',true)";

static bool publish_once(void *conn, const char *channel, const char *payload) {
  return succeeds(conn, notify_sql, (const char *[]){channel, payload, NULL});
}

static bool publish(void *connection, const char *channel, const char *payload) {
  struct listening *l = connection;
  const char *params[] = {channel, payload, NULL};
  PGconn *conn = l->conn;
  if (postgres_is_retired(l->store, conn)) return false;
  if (postgres_link(conn)->pooled) return publish_once(conn, channel, payload);
  if (!l->has_prepared)
    l->has_prepared = completes(conn, PQsendPrepare(conn, "ff_notify", notify_sql, 0, NULL));
  return l->has_prepared &&
         completes(conn, PQsendQueryPrepared(conn, "ff_notify", 2, params, NULL, NULL, 0));
}

static bool poll_changes(struct listening *l, void (*take)(void *user, const char *payload),
                         void *user) {
  const char *schema = l->store->target.schema;
  struct buffer sql, floor;
  buffer_init(&sql);
  buffer_init(&floor);
  buffer_append_c(&sql, "SELECT pg_current_snapshot(),greatest((SELECT max(event_id) FROM ");
  postgres_table(&sql, schema, "event", "");
  buffer_append_c(&sql, "),(SELECT max(id_1) FROM ");
  postgres_table(&sql, schema, "event_pack", "");
  buffer_append_c(&sql, ")),(SELECT min(due_at)<=extract(epoch FROM clock_timestamp())*1000 FROM ");
  postgres_table(&sql, schema, "submission", "");
  bool has_floor = postgres_encode_submission_floor(l->store, l->conn, &floor);
  if (has_floor) buffer_append_c(&sql, " WHERE due_at>=" POSTGRES_SUBMISSION_FLOOR("$1"));
  buffer_append_char(&sql, ')');
  const char *params[] = {has_floor ? floor.ptr : NULL, NULL};
  PGresult *r = postgres_exec(l->conn, sql.ptr, params, POSTGRES_BRIEF_MS);
  buffer_fini(&sql);
  buffer_fini(&floor);
  bool ok = PQntuples(r) == 1;
  if (ok) {
    uint64_t snapshot_hash = hash_fnv1a64(PQgetvalue(r, 0, 0), (size_t)PQgetlength(r, 0, 0));
    uint64_t last_event_id = strtoull(PQgetvalue(r, 0, 1), NULL, 10);
    if (snapshot_hash != l->snapshot_hash)
      take(user, *PQgetvalue(r, 0, 2) == 't' ? "0 " HINTS_SUBMITTED : "0 0");
    if (last_event_id != l->last_event_id) l->poll_ms = POLL_MIN_MS;
    else if (l->poll_ms < POLL_MAX_MS) l->poll_ms *= 2;
    l->snapshot_hash = snapshot_hash;
    l->last_event_id = last_event_id;
  }
  PQclear(r);
  return ok;
}

/* A listener is pinged, because it would not notice that its connection has gone silent. */
static bool poll_or_ping(struct listening *l, void (*take)(void *user, const char *payload),
                         void *user) {
  bool polls = !l->listener;
  if (postgres_is_retired(l->store, l->conn)) return false;
  postgres_presence_renew(l->store, l->conn);
  if (polls) try_listen_url(l);
  bool ok = polls ? poll_changes(l, take, user) : succeeds(l->listener, "", NULL);
  l->due_us = clock_monotonic_us() + (l->listener ? POSTGRES_BRIEF_MS : l->poll_ms) * 1000;
  return ok && PQstatus(l->conn) == CONNECTION_OK;
}

static bool receive(void *connection, void (*take)(void *user, const char *payload), void *user) {
  struct listening *l = connection;
  if (clock_monotonic_us() >= l->due_us && !poll_or_ping(l, take, user)) return false;
  if (!l->listener) return true;
  bool ok = PQconsumeInput(l->listener);
  for (PGnotify *n; (n = PQnotifies(l->listener)); PQfreemem(n)) take(user, n->extra);
  return ok;
}

static int socket_of(void *connection) {
  return PQsocket(((struct listening *)connection)->listener);
}

static int64_t due_us(void *connection) { return ((struct listening *)connection)->due_us; }

/* A separate listener could go silent while hints can still be sent. */
static bool hears_all_listeners(void *connection) {
  const struct listening *l = connection;
  return l->listener == l->conn;
}

const struct hints_link postgres_hints_link = {
    connect_hints, publish, receive, socket_of, disconnect, due_us, hears_all_listeners};

enum ff_rc postgres_listen(struct store *store, store_hint_fn fn, void *user, struct ff_error *e) {
  (void)e;
  hints_listen(postgres_store_of(store)->hints, fn, user);
  return FF_OK;
}

void postgres_unlisten(struct store *store, void *user) {
  hints_unlisten(postgres_store_of(store)->hints, user);
}

bool postgres_notify_on(struct store_session *writer, const void *sender_user) {
  struct postgres_session *c = postgres_session_of(writer);
  return c->conn && hints_notify_on(c->store->hints, sender_user, publish_once, c->conn);
}

void postgres_notify(struct store *store, const void *sender_user, const struct store_hint *hints,
                     uint32_t count) {
  hints_notify(postgres_store_of(store)->hints, sender_user, hints, count);
}
