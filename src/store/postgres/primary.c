/*
 * Keeps an engine on the newest primary after a failover, and reports writes that the failover has lost.
 *
 * Promoting a standby starts a timeline with a higher number. If the old primary returns, it accepts writes that no
 * other engine will see. The store therefore remembers the highest timeline of each recent cluster. Its counter
 * `history` increases when it moves to another timeline or cluster.
 *
 * Rules:
 * - A new connection prefers the host of the URL with the highest timeline. It fails if that is lower than a timeline
 *   which this process has already seen.
 * - Timelines are compared only within one cluster, because a restored dump or a major upgrade starts again at timeline
 *   1.
 * - These checks are skipped for a read-only URL, and if the server's timeline is unknown.
 * - A connection from an earlier history or epoch is retired. Its session replaces it before the next transaction.
 * - Each writer's last write to a run is remembered. After a change of history, a missing write causes one warning.
 *
 * Costs: if the URL has several hosts, connecting tries each of the others, with a timeout of 2 s each. That is skipped
 * for a second after the last check, unless a connection was lost or the timeline differs. A commit that writes a run
 * takes one mutex, and sends no extra statement.
 */
#include "store/postgres/connection.h"

#define LOOK_S "2"        /* the connect timeout for each of the other hosts */
#define LOOKED_US 1000000 /* between checks of all hosts, unless a connection was lost */

static const char *value_of(const PQconninfoOption *all, const char *keyword) {
  for (const PQconninfoOption *o = all; o && o->keyword; o++)
    if (strcmp(o->keyword, keyword) == 0) return o->val ? o->val : "";
  return "";
}

static unsigned pieces(const char *list) {
  unsigned count = *list != '\0';
  for (const char *p = list; *p; p++) count += *p == ',';
  return count;
}

/* Extracts one item of a comma-separated list. A single port applies to all hosts. */
static void piece(const char *list, unsigned which, char out[256]) {
  if (pieces(list) == 1) which = 0;
  for (; which > 0 && *list; which--) {
    list += strcspn(list, ",");
    list += *list == ',';
  }
  snprintf(out, 256, "%.*s", (int)strcspn(list, ","), list);
}

/* Connects to one of the hosts, with otherwise unchanged settings. */
static PGconn *connect_one(struct postgres_store *s, const PQconninfoOption *all, unsigned which) {
  char host[256], address[256], port[256];
  struct ff_error ignored;
  PGconn *conn;
  piece(value_of(all, "host"), which, host);
  piece(value_of(all, "hostaddr"), which, address);
  piece(value_of(all, "port"), which, port);
  const char *const overrides[] = {
      "host", host, "hostaddr", address, "port", port, "connect_timeout", LOOK_S, NULL};
  (void)!postgres_connect_with(s, overrides, &conn, &ignored);
  return conn;
}

static bool is_same_cluster(int64_t a, int64_t b) { return a == b || !a || !b; }

/* The cluster that the store is using comes first, and then the newer timeline. */
static bool is_preferred(const struct postgres_link *a, const struct postgres_link *b,
                         int64_t current_system) {
  if (is_same_cluster(a->system, b->system)) return a->timeline > b->timeline;
  return a->timeline && a->system == current_system;
}

/* Replaces the connection if another host of the URL is preferred. */
static void try_other_hosts(struct postgres_store *s, PGconn **conn, int64_t current_system) {
  PQconninfoOption *all = PQconninfo(*conn);
  unsigned hosts = pieces(value_of(all, "host")), addresses = pieces(value_of(all, "hostaddr"));
  unsigned count = hosts > addresses ? hosts : addresses;
  for (unsigned i = 0; count > 1 && i < count; i++) {
    char host[256], port[256];
    piece(value_of(all, hosts ? "host" : "hostaddr"), i, host);
    piece(value_of(all, "port"), i, port);
    if (strcmp(host, PQhost(*conn)) == 0 && strcmp(port, PQport(*conn)) == 0) continue;
    PGconn *other = connect_one(s, all, i);
    bool is_better =
        other && is_preferred(postgres_link(other), postgres_link(*conn), current_system);
    PQfinish(is_better ? *conn : other);
    if (is_better) *conn = other;
  }
  PQconninfoFree(all);
  atomic_store(&s->hosts_looked_us, clock_monotonic_us());
}

static enum ff_rc reject_old_primary(const struct postgres_store *s, uint32_t timeline,
                                     uint32_t newest, struct ff_error *e) {
  enum ff_rc rc = error_set(
      e, FF_CODE_store_read_only,
      "%s: the server is an old primary on timeline %u, and a promoted standby is on timeline %u; "
      "work resumes when the new primary is reachable",
      s->target.shown, timeline, newest);
  error_context(e, "waits_for", "writes");
  return rc;
}

/* Makes the link's cluster and timeline the current ones, unless that cluster has had a newer timeline. */
static enum ff_rc adopt_server(struct postgres_store *s, struct postgres_link *link,
                               struct ff_error *e) {
  struct postgres_cluster *seen = s->clusters;
  size_t i = 0;
  INVARIANT(link->timeline != 0);
  pthread_mutex_lock(&s->clusters_lock);
  while (i + 1 < ARRAY_LEN(s->clusters) && !is_same_cluster(seen[i].system, link->system)) i++;
  uint32_t newest = is_same_cluster(seen[i].system, link->system) ? seen[i].timeline : 0;
  if (link->timeline > newest || (i > 0 && link->timeline == newest)) {
    memmove(seen + 1, seen, i * sizeof *seen);
    seen[0] = (struct postgres_cluster){link->system, link->timeline};
    atomic_fetch_add(&s->history, 1);
  }
  link->history = atomic_load(&s->history);
  pthread_mutex_unlock(&s->clusters_lock);
  return link->timeline < newest ? reject_old_primary(s, link->timeline, newest, e) : FF_OK;
}

static enum ff_rc choose_primary(struct postgres_store *s, PGconn **out, struct ff_error *e) {
  const struct postgres_link *link = postgres_link(*out);
  if (s->target.read_only || !link->timeline) return FF_OK;
  pthread_mutex_lock(&s->clusters_lock);
  struct postgres_cluster current = s->clusters[0];
  pthread_mutex_unlock(&s->clusters_lock);
  bool looked = clock_monotonic_us() - atomic_load(&s->hosts_looked_us) < LOOKED_US;
  if (!looked || link->timeline != current.timeline || link->system != current.system)
    try_other_hosts(s, out, current.system);
  return adopt_server(s, postgres_link(*out), e);
}

/* The SDKs compare this with the application's connection before they submit in its transaction. */
static void publish_database_id(struct postgres_store *s, const struct postgres_link *link) {
  char id[40];
  int length = snprintf(id, sizeof id, "%u", link->database);
  if (link->system)
    snprintf(id + length, sizeof id - (size_t)length, "@%lld", (long long)link->system);
  pthread_mutex_lock(&s->clusters_lock);
  const char *known = s->base.traits.database_id;
  if (!known || strcmp(known, id) != 0)
    s->base.traits.database_id = arena_printf(&s->database_ids, "%s", id).ptr;
  pthread_mutex_unlock(&s->clusters_lock);
}

enum ff_rc postgres_connect(struct postgres_store *s, PGconn **out, struct ff_error *e) {
  TRY(postgres_connect_with(s, NULL, out, e));
  enum ff_rc rc = choose_primary(s, out, e);
  if (rc) {
    PQfinish(*out);
    *out = NULL;
    return rc;
  }
  publish_database_id(s, postgres_link(*out));
  return FF_OK;
}

void postgres_retire_connections(struct postgres_store *s, const PGconn *conn) {
  uint32_t epoch = postgres_link(conn)->epoch;
  atomic_compare_exchange_strong(&s->epoch, &epoch, epoch + 1);
}

bool postgres_is_retired(const struct postgres_store *s, const PGconn *conn) {
  const struct postgres_link *link = postgres_link(conn);
  return link->epoch != atomic_load(&s->epoch) ||
         (link->history && link->history != atomic_load(&s->history));
}

bool postgres_is_left(const struct postgres_session *c) {
  return c->conn && postgres_is_retired(c->store, c->conn);
}

static uint32_t history_of(const struct postgres_session *c) {
  return postgres_link(c->conn)->history;
}

/* ---- detecting lost writes ---- */

/* Returns the writer's entry, or else a free one. wrote_lock must be held. */
static struct postgres_wrote *place_of(struct postgres_session *c) {
  struct postgres_wrote *all = c->store->wrote, *free_one = NULL;
  for (size_t i = 0; i < POSTGRES_WROTE_MAX; i++) {
    if (all[i].by == c) return &all[i];
    if (!all[i].by) free_one = &all[i];
  }
  return free_one;
}

void postgres_wrote(struct postgres_session *c, const struct store_group *g) {
  const struct record_write *last = NULL;
  for (uint32_t i = 0; i < g->changes.write_count; i++)
    if (g->changes.writes[i].record_kind == RECORD_KIND_execution) last = &g->changes.writes[i];
  if (!last) return;
  const struct execution *x = last->record;
  pthread_mutex_lock(&c->store->wrote_lock);
  struct postgres_wrote *place = place_of(c);
  if (place)
    *place = (struct postgres_wrote){c, last->kind == RECORD_DELETE ? 0 : history_of(c),
                                     x->partition, x->id, x->head.version};
  pthread_mutex_unlock(&c->store->wrote_lock);
}

void postgres_writes_no_more(struct postgres_session *c) {
  pthread_mutex_lock(&c->store->wrote_lock);
  struct postgres_wrote *place = place_of(c);
  if (place) *place = (struct postgres_wrote){NULL};
  pthread_mutex_unlock(&c->store->wrote_lock);
}

static bool is_there(struct postgres_session *c, const struct postgres_wrote *w, const char *id) {
  struct buffer sql;
  PGresult *r;
  struct ff_error ignored;
  buffer_init(&sql);
  buffer_append_c(&sql, "SELECT 1 FROM ");
  postgres_table(&sql, c->store->target.schema, "execution", "");
  buffer_printf(&sql, " WHERE partition=%u AND id='%s' AND version>=%llu", w->partition, id,
                (unsigned long long)w->version);
  enum ff_rc rc =
      postgres_query(c->store, c->conn, sql.ptr, NULL, "check for lost commits", &r, &ignored);
  buffer_fini(&sql);
  if (rc) return true;
  bool is = PQntuples(r) == 1;
  PQclear(r);
  return is;
}

static void report_if_lost(struct postgres_session *c, const struct postgres_wrote *w) {
  struct postgres_store *s = c->store;
  char id[37], text[700];
  uuid_format(w->id, id);
  if (is_there(c, w, id)) return;
  hints_doubt(s->hints);
  if (atomic_exchange(&s->lost_before, history_of(c)) == history_of(c) || !s->warn) return;
  snprintf(text, sizeof text,
           "%s: the server has lost acknowledged writes, including the last write to run "
           "{fp:%u}:%s, because a standby without the latest data was promoted or a backup was "
           "restored",
           s->target.shown, w->partition, id);
  s->warn(s->warn_user, text);
}

/* A writer's commits are sequential, so if any of them is lost, the last one is too. */
void postgres_check_lost_writes(struct postgres_session *c) {
  struct postgres_store *s = c->store;
  struct postgres_wrote old[POSTGRES_WROTE_MAX];
  size_t count = 0;
  pthread_mutex_lock(&s->wrote_lock);
  for (size_t i = 0; i < POSTGRES_WROTE_MAX; i++) {
    if (!s->wrote[i].history || s->wrote[i].history >= history_of(c)) continue;
    old[count++] = s->wrote[i];
    s->wrote[i].history = 0;
  }
  pthread_mutex_unlock(&s->wrote_lock);
  for (size_t i = 0; i < count; i++) report_if_lost(c, &old[i]);
}
