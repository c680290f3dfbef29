/*
 * Waits for a pipeline, and distinguishes a slow server from a connection that has gone silent.
 *
 * A proxy that has lost its backend still acknowledges packets, so TCP timeouts don't fire. After a few quiet seconds,
 * a new connection asks the server what our backend is doing. If both ends are waiting for each other, the connection
 * is dead. The other connections of the store then usually are too, so they are all replaced.
 */
#include "store/postgres/session.h"

#define QUIET_MS 3000          /* before the first probe; doubles after each one */
#define IN_FLIGHT_MS 1000      /* for a response that was sent just before the probe */
#define UPLOAD_BYTES_PER_MS 64 /* a large request may still be in the buffers of a slow network */

enum backend_state { BACKEND_UNKNOWN, BACKEND_WORKING, BACKEND_DISCONNECTED };

/* A commit that waits for a standby is not "working", because no statement timeout would end that wait. */
static enum backend_state query_backend(PGconn *probe, const struct postgres_link *link) {
  char pid[24];
  snprintf(pid, sizeof pid, "%lld", link->pooled ? 0 : (long long)link->pid);
  PGresult *r = postgres_exec(probe,
                              "SELECT wait_event IN ('ClientRead','ClientWrite'),"
                              "state='active' AND wait_event IS DISTINCT FROM 'SyncRep' "
                              "FROM pg_stat_activity WHERE pid=$1 OR application_name=$2",
                              (const char *[]){pid, link->tag, NULL}, POSTGRES_BRIEF_MS);
  enum backend_state state = BACKEND_UNKNOWN;
  if (PQresultStatus(r) == PGRES_TUPLES_OK) {
    if (!PQntuples(r) || *PQgetvalue(r, 0, 0) == 't') state = BACKEND_DISCONNECTED;
    else if (*PQgetvalue(r, 0, 1) == 't') state = BACKEND_WORKING;
  }
  PQclear(r);
  return state;
}

/* A pooler serves its clients in order, so if the probe gets a backend, our request is no longer queued. */
static enum backend_state probe_backend(struct postgres_store *s,
                                        const struct postgres_link *link) {
  PGconn *probe;
  struct ff_error ignored;
  const char *const overrides[] = {"connect_timeout", "2", NULL};
  if (postgres_log_in(s, overrides, &probe, &ignored)) return BACKEND_UNKNOWN;
  enum backend_state state = BACKEND_UNKNOWN;
  if (postgres_identify(s, probe, QUIET_MS, &ignored) == FF_OK) {
    const struct postgres_link *found = postgres_link(probe);
    bool is_successor =
        found->timeline && (found->system != link->system || found->timeline >= link->timeline);
    if (found->started_us == link->started_us) state = query_backend(probe, link);
    else if (is_successor && !s->target.read_only) state = BACKEND_DISCONNECTED;
  }
  PQfinish(probe);
  return state;
}

bool postgres_await(struct postgres_session *c, bool writing, uint32_t *extensions) {
  struct postgres_link *link = postgres_link(c->conn);
  int64_t limit_ms = c->store->target.statement_timeout_ms;
  limit_ms += limit_ms < POSTGRES_BRIEF_MS ? limit_ms : POSTGRES_BRIEF_MS;
  int64_t deadline_ms = clock_monotonic_us() / 1000 + limit_ms;
  int64_t quiet_ms = QUIET_MS + (int64_t)(c->pipe.bytes / UPLOAD_BYTES_PER_MS);
  for (;;) {
    int64_t left_ms = deadline_ms - clock_monotonic_us() / 1000;
    bool expires = left_ms <= quiet_ms;
    int ready = postgres_poll(c->conn, writing, expires ? left_ms : quiet_ms);
    if (ready) return ready > 0;
    enum backend_state state = probe_backend(c->store, link);
    bool is_dead = state == BACKEND_DISCONNECTED;
    ready = postgres_poll(c->conn, writing, is_dead && !expires ? IN_FLIGHT_MS : 0);
    if (ready) return ready > 0;
    if (is_dead) postgres_retire_connections(c->store, c->conn);
    link->timed_out = is_dead || (expires && (state != BACKEND_WORKING || !*extensions));
    if (link->timed_out) return false;
    if (expires) {
      --*extensions;
      deadline_ms = clock_monotonic_us() / 1000 + limit_ms;
    } else {
      quiet_ms *= 2;
    }
  }
}
