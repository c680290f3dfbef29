/*
 * Who is here: engines share an advisory lock, who wants none here takes it alone.
 *
 * Each engine's writers hold it, and since format 5 one more, whose number says the version and the format that the
 * program knows.
 */
#include "store/mark.h"
#include "store/postgres/connection.h"

#include <stdlib.h>
#include <unistd.h>

/* Of the locks that say it; the other half of their key is the number. */
static int32_t class_of(const char *schema) {
  return (int32_t)(postgres_lock_key(schema, "programs") & INT32_MAX);
}

/* What a statement that enters has more, to say which program it is. */
static void say_program(const char *schema, char *out, size_t size) {
  unsigned major = 0, minor = 0, patch = 0;
  static_assert(RECORD_FORMAT < 128, "one byte of a signed number");
  (void)sscanf(PROGRAM_VERSION, "%3u.%3u.%3u", &major, &minor, &patch);
  snprintf(out, size, ",pg_advisory_lock_shared(%d,%d)", class_of(schema),
           RECORD_FORMAT << 24 | (int)(major & 255) << 16 | (int)(minor & 255) << 8 |
               (int)(patch & 255));
}

static enum ff_rc try_presence(struct postgres_store *s, PGconn *conn, bool engine, bool *got,
                               struct ff_error *e) {
  char sql[192], says[96] = "";
  PGresult *r;
  if (engine) say_program(s->target.schema, says, sizeof says);
  snprintf(sql, sizeof sql, "SELECT pg_try_advisory_lock%s(%lld)%s", engine ? "_shared" : "",
           (long long)postgres_lock_key(s->target.schema, "engines"), says);
  enum ff_rc rc = postgres_run(s, conn, sql, "check for other processes", &r, e);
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

enum ff_rc postgres_check_marks(struct postgres_store *s, PGconn *conn, struct ff_error *e) {
  struct buffer sql;
  PGresult *r;
  buffer_init(&sql);
  buffer_append_c(&sql, "SELECT value FROM ");
  postgres_table(&sql, s->target.schema, "setting", "");
  buffer_printf(&sql, " WHERE name IN ('%s','%s') ORDER BY name", mark_names[MARK_SOURCE],
                mark_names[MARK_TARGET]);
  enum ff_rc rc = postgres_run(s, conn, sql.ptr, "check for a move", &r, e);
  buffer_fini(&sql);
  if (rc) return rc;
  if (PQntuples(r)) rc = mark_check_value(ff_text(PQgetvalue(r, 0, 0)), s->running, e);
  PQclear(r);
  if (!rc) atomic_store(&s->running, true);
  return rc;
}

/* The lock is there as long as the connection, which has nothing to say for as long as a store is copied. */
static enum ff_rc connect_guard(struct postgres_store *s, struct ff_error *e) {
  PQfinish(s->guard);
  TRY(postgres_connect(s, &s->guard, e));
  return postgres_run(s, s->guard, "SET idle_session_timeout=0", "disable the idle timeout", NULL,
                      e);
}

/* A connection that was just closed may still be there for a moment. */
enum ff_rc postgres_others(struct store *store, bool *any, struct ff_error *e) {
  struct postgres_store *s = postgres_store_of(store);
  enum ff_rc rc = FF_OK;
  bool got = false;
  if (!postgres_alive(s->guard)) rc = connect_guard(s, e);
  for (int i = 0; i < 20 && !rc && !got; i++) {
    if (i) usleep(25000);
    rc = try_presence(s, s->guard, false, &got, e);
  }
  *any = !got;
  return rc;
}

/* ---- which programs ---- */

static void tell(PGresult *r, int row, void (*each)(void *user, const struct ff_program *),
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
                "a.datname=current_database() GROUP BY 1,2,3 ORDER BY 3,1,2",
                class_of(s->target.schema), (unsigned)(engines >> 32), (unsigned)engines);
  enum ff_rc rc = postgres_run(s, conn, sql.ptr, "list the connected programs", &r, e);
  buffer_fini(&sql);
  for (int row = 0; !rc && row < PQntuples(r); row++) tell(r, row, each, user);
  if (!rc) PQclear(r);
  PQfinish(conn);
  return rc;
}
