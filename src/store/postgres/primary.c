/*
 * One engine works on one database: the primary with the newest history.
 *
 * Each promotion of a standby begins a timeline, with a higher number. The primary from before it, once it is back,
 * takes writes that nobody else will see. So the highest timeline seen is remembered, an older one is left for the
 * next host of the URL or refused, and who connects looks at every host. What a fail-over has lost is told.
 */
#include "store/postgres/connection.h"

#include <stdlib.h>

#define LOOK_S "2"        /* for one host beside the one that answered */
#define LOOKED_US 1000000 /* so long nobody looks again, unless a connection was lost */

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

/* A port may stand alone for all hosts. */
static void piece(const char *list, unsigned which, char out[256]) {
  if (pieces(list) == 1) which = 0;
  for (; which > 0 && *list; which--) {
    list += strcspn(list, ",");
    list += *list == ',';
  }
  snprintf(out, 256, "%.*s", (int)strcspn(list, ","), list);
}

uint32_t postgres_timeline(PGconn *conn) {
  char digits[9] = "";
  PGresult *r = PQexec(conn,
                       "SELECT CASE WHEN NOT pg_is_in_recovery() THEN "
                       "pg_walfile_name(pg_current_wal_lsn()) END");
  if (PQresultStatus(r) == PGRES_TUPLES_OK)
    snprintf(digits, sizeof digits, "%s", PQgetvalue(r, 0, 0));
  PQclear(r);
  return (uint32_t)strtoul(digits, NULL, 16);
}

/* The same settings for one of the hosts; where one is given twice libpq takes the last. */
static PGconn *connect_one(struct postgres_store *s, const PQconninfoOption *all, unsigned which) {
  static const char *const names[] = {"host", "hostaddr", "port"};
  const struct postgres_target *t = &s->target;
  char places[ARRAY_LEN(names)][256];
  struct ff_error ignored;
  PGconn *conn;
  size_t count = 0;
  while (t->keywords[count]) count++;
  size_t room = count + ARRAY_LEN(names) + 2;
  const char **keywords = heap_alloc(room * sizeof *keywords);
  const char **values = heap_alloc(room * sizeof *values);
  for (size_t i = 0; i < count; i++) keywords[i] = t->keywords[i], values[i] = t->values[i];
  for (size_t i = 0; i < ARRAY_LEN(names); i++) {
    piece(value_of(all, names[i]), which, places[i]);
    keywords[count] = names[i];
    values[count++] = places[i];
  }
  keywords[count] = "connect_timeout";
  values[count++] = LOOK_S;
  keywords[count] = values[count] = NULL;
  (void)!postgres_connect_with(s, keywords, values, &conn, &ignored);
  free(keywords);
  free(values);
  return conn;
}

/* Takes the connection's place if another host is on a newer timeline, which is answered. */
static uint32_t look_elsewhere(struct postgres_store *s, PGconn **conn, uint32_t timeline) {
  PQconninfoOption *all = PQconninfo(*conn);
  unsigned hosts = pieces(value_of(all, "host")), addresses = pieces(value_of(all, "hostaddr"));
  unsigned count = hosts > addresses ? hosts : addresses;
  for (unsigned i = 0; count > 1 && i < count; i++) {
    char host[256], port[256];
    piece(value_of(all, hosts ? "host" : "hostaddr"), i, host);
    piece(value_of(all, "port"), i, port);
    if (strcmp(host, PQhost(*conn)) == 0 && strcmp(port, PQport(*conn)) == 0) continue;
    PGconn *other = connect_one(s, all, i);
    uint32_t its = other ? postgres_timeline(other) : 0;
    PGconn *worse = its > timeline ? *conn : other;
    if (its > timeline) *conn = other, timeline = its;
    PQfinish(worse);
  }
  PQconninfoFree(all);
  atomic_store(&s->hosts_looked_us, clock_monotonic_us());
  return timeline;
}

static enum ff_rc refuse(const struct postgres_store *s, uint32_t timeline, uint32_t newest,
                         struct ff_error *e) {
  enum ff_rc rc = error_set(
      e, FF_CODE_store_read_only,
      "%s: the server is an old primary on timeline %u, and a promoted standby is on timeline %u; "
      "work resumes when the new primary is reachable",
      s->target.shown, timeline, newest);
  error_context(e, "waits_for", "writes");
  return rc;
}

enum ff_rc postgres_settle(struct postgres_store *s, uint32_t timeline, struct ff_error *e) {
  uint32_t newest = atomic_load(&s->timeline);
  while (newest < timeline)
    if (atomic_compare_exchange_weak(&s->timeline, &newest, timeline)) return FF_OK;
  return timeline && timeline < newest ? refuse(s, timeline, newest, e) : FF_OK;
}

enum ff_rc postgres_connect(struct postgres_store *s, PGconn **out, struct ff_error *e) {
  const struct postgres_target *t = &s->target;
  TRY(postgres_connect_with(s, (const char *const *)t->keywords, (const char *const *)t->values,
                            out, e));
  if (t->read_only) return FF_OK;
  uint32_t timeline = postgres_timeline(*out), newest = atomic_load(&s->timeline);
  bool looked = newest && clock_monotonic_us() - atomic_load(&s->hosts_looked_us) < LOOKED_US;
  if (timeline && (!looked || timeline < newest)) timeline = look_elsewhere(s, out, timeline);
  enum ff_rc rc = postgres_settle(s, timeline, e);
  if (!rc) return FF_OK;
  PQfinish(*out);
  *out = NULL;
  return rc;
}

bool postgres_is_left(const struct postgres_session *c) {
  return c->timeline && c->timeline < atomic_load(&c->store->timeline);
}

/* ---- what a fail-over has lost ---- */

/* The place of a writer, or a free one. Lock held. */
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
    *place = (struct postgres_wrote){c, last->kind == RECORD_DELETE ? 0 : c->timeline, x->partition,
                                     x->id, x->head.version};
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
  enum ff_rc rc = postgres_run(c->store, c->conn, sql.ptr, "check for lost commits", &r, &ignored);
  buffer_fini(&sql);
  if (rc) return true;
  bool is = PQntuples(r) == 1;
  PQclear(r);
  return is;
}

static void tell_of_loss(struct postgres_session *c, const struct postgres_wrote *w) {
  struct postgres_store *s = c->store;
  char id[37], text[700];
  uuid_format(w->id, id);
  if (is_there(c, w, id)) return;
  hints_doubt(s->hints);
  if (atomic_exchange(&s->lost_before, c->timeline) == c->timeline || !s->warn) return;
  snprintf(text, sizeof text,
           "%s: the server has lost acknowledged writes, including the last write to run "
           "{fp:%u}:%s, because a standby without the latest data was promoted",
           s->target.shown, w->partition, id);
  s->warn(s->warn_user, text);
}

/* The commits of a writer follow one another: if any of them is lost, so is the last. */
void postgres_look_for_losses(struct postgres_session *c) {
  struct postgres_store *s = c->store;
  struct postgres_wrote old[POSTGRES_WROTE_MAX];
  size_t count = 0;
  pthread_mutex_lock(&s->wrote_lock);
  for (size_t i = 0; i < POSTGRES_WROTE_MAX; i++) {
    if (!s->wrote[i].timeline || s->wrote[i].timeline >= c->timeline) continue;
    old[count++] = s->wrote[i];
    s->wrote[i].timeline = 0;
  }
  pthread_mutex_unlock(&s->wrote_lock);
  for (size_t i = 0; i < count; i++) tell_of_loss(c, &old[i]);
}
