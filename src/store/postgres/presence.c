/*
 * Tracks the connected engines. Engines hold an advisory lock in shared mode, and a process that needs to keep them out
 * takes it exclusively.
 *
 * Since format 5, each writer also holds a second lock, whose key encodes the program's version and format.
 *
 * Behind a pooler, each write transaction takes these locks (pipe.c), which keeps copies safe. To be visible between
 * transactions, the engine also renews a row in the table `setting`, whose version is its expiry time. The row is not
 * copied (store/mark.h).
 */
#include "store/mark.h"
#include "store/postgres/connection.h"

#include "base/os/socket.h"

#include <stdlib.h>
#include <unistd.h>

#define ROW_PREFIX ENGINE_ROW_PREFIX
#define IS_ENGINE_ROW "name LIKE '" ROW_PREFIX "%'"
#define ROW_TTL_MS "15000"
#define RENEW_US 4000000
/* The row is not worth waiting for a disk or a standby. */
#define ASYNC_COMMIT " RETURNING set_config('synchronous_commit','off',true)"

/* The first half of the second lock's key. The other half is program_number(). */
static int32_t class_of(const char *schema) {
  return (int32_t)(postgres_lock_key(schema, "programs") & INT32_MAX);
}

static int program_number(void) {
  unsigned major = 0, minor = 0, patch = 0;
  static_assert(RECORD_FORMAT < 128, "one byte of a signed number");
  (void)sscanf(PROGRAM_VERSION, "%3u.%3u.%3u", &major, &minor, &patch);
  return RECORD_FORMAT << 24 | (int)((major & 255) << 16 | (minor & 255) << 8 | (patch & 255));
}

void postgres_enter_sql(const struct postgres_store *s, bool pooled, struct buffer *out) {
  const char *lock = pooled ? "pg_try_advisory_xact_lock_shared" : "pg_try_advisory_lock_shared";
  buffer_printf(out, "%s(%d,%d) AND %s(%lld)", lock, class_of(s->target.schema), program_number(),
                lock, (long long)postgres_lock_key(s->target.schema, "engines"));
}

static enum ff_rc try_presence(struct postgres_store *s, PGconn *conn, bool engine, bool *got,
                               struct ff_error *e) {
  bool pooled = postgres_link(conn)->pooled;
  struct buffer sql;
  PGresult *r;
  buffer_init(&sql);
  buffer_append_c(&sql, "SELECT ");
  if (engine) postgres_enter_sql(s, pooled, &sql);
  else
    buffer_printf(&sql, "pg_try_advisory%s_lock(%lld)", pooled ? "_xact" : "",
                  (long long)postgres_lock_key(s->target.schema, "engines"));
  enum ff_rc rc = postgres_query(s, conn, sql.ptr, NULL, "check for other processes", &r, e);
  buffer_fini(&sql);
  if (rc) return rc;
  *got = PQgetvalue(r, 0, 0)[0] == 't';
  PQclear(r);
  return FF_OK;
}

enum ff_rc postgres_enter(struct postgres_store *s, PGconn *conn, struct ff_error *e) {
  bool got = s->visitor;
  enum ff_rc rc = got ? FF_OK : try_presence(s, conn, true, &got, e);
  if (rc || got) return rc;
  return error_set(e, FF_CODE_store_busy,
                   "%s: the store is being moved, backed up or restored; retry when that has "
                   "finished",
                   s->target.shown);
}

void postgres_marks_sql(const struct postgres_store *s, struct buffer *out) {
  buffer_append_c(out, " FROM ");
  postgres_table(out, s->target.schema, "setting", "");
  buffer_printf(out, " WHERE name IN ('%s','%s')", mark_names[MARK_SOURCE],
                mark_names[MARK_TARGET]);
}

enum ff_rc postgres_check_marks(struct postgres_store *s, PGconn *conn, struct ff_error *e) {
  struct buffer sql;
  PGresult *r;
  buffer_init(&sql);
  buffer_append_c(&sql, "SELECT value");
  postgres_marks_sql(s, &sql);
  buffer_append_c(&sql, " ORDER BY name");
  enum ff_rc rc = postgres_query(s, conn, sql.ptr, NULL, "check for a move", &r, e);
  buffer_fini(&sql);
  if (rc) return rc;
  if (PQntuples(r)) rc = mark_check_value(ff_text(PQgetvalue(r, 0, 0)), s->running, e);
  PQclear(r);
  if (!rc) atomic_store(&s->running, true);
  return rc;
}

/* ---- the rows of pooled engines ---- */

static PGresult *exec_on_settings(struct postgres_store *s, PGconn *conn, const char *before,
                                  const char *after, const char *const *params) {
  struct buffer sql;
  buffer_init(&sql);
  buffer_append_c(&sql, before);
  postgres_table(&sql, s->target.schema, "setting", "");
  buffer_append_c(&sql, after);
  PGresult *r = postgres_exec(conn, sql.ptr, params, POSTGRES_BRIEF_MS);
  buffer_fini(&sql);
  return r;
}

/* Deletes this engine's row, and those of engines that were killed. */
static void delete_rows(struct postgres_store *s, PGconn *conn) {
  PQclear(exec_on_settings(s, conn, "DELETE FROM ",
                           " WHERE " IS_ENGINE_ROW " AND (name=$1 OR version<" POSTGRES_NOW_MS
                           ")" ASYNC_COMMIT,
                           (const char *[]){s->presence.name, NULL}));
}

/* Failures are ignored, because the database may be read-only and no write depends on the row. */
static void write_row(struct postgres_store *s, PGconn *conn) {
  struct postgres_presence *p = &s->presence;
  char host[256] = "", program[16], writers[16];
  if (!p->name[0]) {
    snprintf(p->name, sizeof p->name, ROW_PREFIX "%016llx", (unsigned long long)random_u64());
    delete_rows(s, conn);
  }
  (void)gethostname(host, sizeof host - 1);
  snprintf(program, sizeof program, "%d", program_number());
  snprintf(writers, sizeof writers, "%u", s->target.writers);
  PQclear(exec_on_settings(
      s, conn, "INSERT INTO ",
      "(name,version,value) VALUES($1," POSTGRES_NOW_MS "+" ROW_TTL_MS
      ",json_build_object('name',current_setting('application_name'),'host',$2::text,"
      "'program',$3::int4,'writers',$4::int4)::text) "
      "ON CONFLICT(name) DO UPDATE SET version=excluded.version" ASYNC_COMMIT,
      (const char *[]){p->name, host, program, writers, NULL}));
  p->renew_at_us = clock_monotonic_us() + RENEW_US;
}

void postgres_presence_renew(struct postgres_store *s, PGconn *conn) {
  struct postgres_presence *p = &s->presence;
  if (s->visitor || !atomic_load(&s->pooled) || pthread_mutex_trylock(&p->lock)) return;
  if (p->writers && clock_monotonic_us() >= p->renew_at_us) write_row(s, conn);
  pthread_mutex_unlock(&p->lock);
}

void postgres_presence_open(struct postgres_store *s) {
  pthread_mutex_lock(&s->presence.lock);
  if (s->presence.writers++ == 0) s->presence.renew_at_us = 0;
  pthread_mutex_unlock(&s->presence.lock);
}

void postgres_presence_close(struct postgres_store *s, PGconn *conn) {
  pthread_mutex_lock(&s->presence.lock);
  if (--s->presence.writers == 0 && s->presence.name[0] && conn) delete_rows(s, conn);
  pthread_mutex_unlock(&s->presence.lock);
}

/* The name, host, program number and connections of the pooled engines. *out is NULL if there is no schema yet. */
static enum ff_rc read_rows(struct postgres_store *s, PGconn *conn, PGresult **out,
                            struct ff_error *e) {
  PGresult *r = exec_on_settings(
      s, conn,
      "SELECT value::json->>'name',value::json->>'host',value::json->>'program',"
      "sum((value::json->>'writers')::int4) FROM ",
      " WHERE " IS_ENGINE_ROW " AND version>=" POSTGRES_NOW_MS " GROUP BY 1,2,3 ORDER BY 3,1,2",
      NULL);
  *out = NULL;
  if (!postgres_state_is(r, "42P01"))
    return postgres_check_result(s, conn, r, "list the connected programs", out, e);
  PQclear(r);
  return FF_OK;
}

/* ---- keeping engines out ---- */

/* The guard is idle for as long as a store is copied. Behind a pooler, its lock needs an open transaction. */
static enum ff_rc hold_guard(struct postgres_store *s, struct ff_error *e) {
  const char *sql = postgres_link(s->guard)->pooled
                        ? "BEGIN ISOLATION LEVEL READ COMMITTED;SELECT set_config(name,'0',true) "
                          "FROM pg_settings WHERE name IN "
                          "('idle_in_transaction_session_timeout','transaction_timeout')"
                        : "SET idle_session_timeout=0";
  if (PQtransactionStatus(s->guard) != PQTRANS_IDLE) return FF_OK;
  return postgres_query(s, s->guard, sql, NULL, "disable the idle timeout", NULL, e);
}

void postgres_guard_close(struct postgres_store *s) {
  if (PQtransactionStatus(s->guard) == PQTRANS_INTRANS)
    PQclear(postgres_exec(s->guard, "ROLLBACK", NULL, POSTGRES_BRIEF_MS));
  PQfinish(s->guard);
  s->guard = NULL;
}

/* Retries briefly, because a connection that was just closed may still hold its lock. */
enum ff_rc postgres_others(struct store *store, bool *any, struct ff_error *e) {
  struct postgres_store *s = postgres_store_of(store);
  PGresult *pooled;
  bool got = false;
  if (!postgres_alive(s->guard)) {
    postgres_guard_close(s);
    TRY(postgres_connect(s, &s->guard, e));
  }
  TRY(read_rows(s, s->guard, &pooled, e));
  *any = PQntuples(pooled) > 0;
  PQclear(pooled);
  if (*any) return FF_OK; /* taking the lock would make their writes fail */
  enum ff_rc rc = hold_guard(s, e);
  for (int i = 0; i < 20 && !rc && !got; i++) {
    if (i) usleep(25000);
    rc = try_presence(s, s->guard, false, &got, e);
  }
  *any = !got;
  return rc;
}

/* ---- listing the programs ---- */

static void report_engine(PGresult *r, int row, void (*each)(void *user, const struct ff_program *),
                          void *user) {
  char version[16] = "";
  unsigned long said = strtoul(PQgetvalue(r, row, 2), NULL, 10);
  if (said)
    snprintf(version, sizeof version, "%lu.%lu.%lu", said >> 16 & 255, said >> 8 & 255, said & 255);
  struct ff_program program = {.name = PQgetvalue(r, row, 0),
                               .version = version,
                               .address = PQgetvalue(r, row, 1),
                               .connections = (uint32_t)strtoul(PQgetvalue(r, row, 3), NULL, 10),
                               .format = (uint32_t)(said >> 24)};
  each(user, &program);
}

enum ff_rc postgres_programs(struct store *store,
                             void (*each)(void *user, const struct ff_program *), void *user,
                             struct ff_error *e) {
  struct postgres_store *s = postgres_store_of(store);
  uint64_t engines = (uint64_t)postgres_lock_key(s->target.schema, "engines");
  struct buffer sql;
  PGconn *conn;
  PGresult *r;
  TRY(postgres_connect(s, &conn, e));
  buffer_init(&sql);
  buffer_printf(&sql,
                "SELECT coalesce(a.application_name,''),coalesce(host(a.client_addr),''),"
                "coalesce(p.objid::int8,0),count(*) FROM pg_locks l JOIN pg_stat_activity a "
                "USING(pid) LEFT JOIN pg_locks p ON p.pid=l.pid AND p.locktype='advisory' AND "
                "p.objsubid=2 AND p.classid=%d WHERE l.locktype='advisory' AND l.objsubid=1 AND "
                "l.classid=%u AND l.objid=%u AND l.mode='ShareLock' AND l.granted AND "
                "a.application_name NOT LIKE '" POSTGRES_TAG_PREFIX
                "%%' AND "
                "a.datname=current_database() GROUP BY 1,2,3 ORDER BY 3,1,2",
                class_of(s->target.schema), (unsigned)(engines >> 32), (unsigned)engines);
  enum ff_rc rc = postgres_query(s, conn, sql.ptr, NULL, "list the connected programs", &r, e);
  buffer_fini(&sql);
  for (int row = 0; !rc && row < PQntuples(r); row++) report_engine(r, row, each, user);
  PQclear(r);
  if (!rc) rc = read_rows(s, conn, &r, e);
  for (int row = 0; !rc && row < PQntuples(r); row++) report_engine(r, row, each, user);
  if (!rc) PQclear(r);
  PQfinish(conn);
  return rc;
}
