/*
 * Notices when an old snapshot keeps PostgreSQL from removing the dead versions of runs.
 *
 * A snapshot is old if it precedes the previous check. Dead rows matter only once there are many, so the store reports
 * them after enough updates of runs. This engine counts its own updates, and PostgreSQL's statistics add those of other
 * engines after a short delay.
 */
#include "base/ids/ids.h"
#include "store/postgres/transaction.h"

#include <stdio.h>

enum { CHECK_EVERY_US = 5000000, CHECK_EVERY_UPDATES = 4000, MANY_UPDATES = 8000 };
enum { COLUMN_XMAX, COLUMN_OLDEST, COLUMN_AGE_MS, COLUMN_UPDATES };

/* Our own backend's xmin covers the transactions of other databases. xact_start can be hidden from our role. */
static void append_check(const char *schema, struct buffer *out) {
  buffer_append_c(out,
                  "SELECT pg_snapshot_xmax(pg_current_snapshot())::text::int8,id::text::int8,"
                  "(date_part('epoch',now()-xact_start)*1000)::int8,"
                  "pg_stat_get_tuples_updated(t)-pg_stat_get_tuples_hot_updated(t) FROM (SELECT ");
  postgres_sequence(schema, "execution", out);
  buffer_append_c(
      out,
      ") r(t),(SELECT unnest(ARRAY[backend_xmin,backend_xid]),xact_start FROM pg_stat_activity "
      "WHERE (datid IS NULL OR datname=current_database()) AND "
      "pid NOT IN (SELECT pid FROM pg_stat_progress_vacuum) "
      "UNION ALL SELECT xmin,NULL FROM pg_replication_slots) s(id) "
      "ORDER BY age(id) DESC NULLS LAST,xact_start LIMIT 1");
}

static int64_t read_number(const PGresult *row, int column) {
  return PQgetisnull(row, 0, column) ? 0 : postgres_get_i64(PQgetvalue(row, 0, column));
}

static void record_check(struct postgres_store *store, const PGresult *row) {
  struct postgres_old_snapshot *old = &store->old_snapshot;
  uint32_t oldest = (uint32_t)read_number(row, COLUMN_OLDEST); /* these IDs wrap around */
  int64_t all_updates = read_number(row, COLUMN_UPDATES), own_updates = old->own_updates;
  bool is_old = old->xmax && !PQgetisnull(row, 0, COLUMN_OLDEST) &&
                (int32_t)(oldest - (uint32_t)old->xmax) < 0;
  if (!is_old) {
    old->all_updates_before = all_updates;
    old->own_updates_before = own_updates;
  }
  if (!is_old || oldest != old->oldest) old->held_since_us = old->checked_us;
  int64_t seen_ms = (old->checked_us - old->held_since_us) / 1000;
  int64_t open_ms = is_old ? read_number(row, COLUMN_AGE_MS) : 0;
  store->base.snapshot_age_ms = open_ms > seen_ms ? open_ms : seen_ms;
  old->oldest = oldest;
  old->xmax = read_number(row, COLUMN_XMAX);
  store->base.keeps_dead_rows = all_updates - old->all_updates_before >= MANY_UPDATES ||
                                own_updates - old->own_updates_before >= MANY_UPDATES;
  if (!store->base.keeps_dead_rows) postgres_forget_windows(store);
}

/* A writer's check delays a batch, so writers leave the checks that are due by time to the polls, if they can. */
static bool is_check_due(const struct postgres_session *c) {
  const struct postgres_old_snapshot *old = &c->store->old_snapshot;
  if (old->own_updates - old->checked_updates >= CHECK_EVERY_UPDATES) return true;
  if (c->writer && !c->store->base.keeps_dead_rows) return false;
  return clock_monotonic_us() - old->checked_us >= (c->writer ? 2 : 1) * (int64_t)CHECK_EVERY_US;
}

void postgres_check_old_snapshot(struct postgres_session *c) {
  struct postgres_old_snapshot *old = &c->store->old_snapshot;
  if (!c->conn || c->in_transaction || c->store->visitor || !is_check_due(c)) return;
  if (atomic_exchange(&old->is_checking, true)) return;
  old->checked_updates = old->own_updates;
  old->checked_us = clock_monotonic_us();
  struct buffer sql;
  bool reconnected = c->reconnected;
  buffer_init(&sql);
  append_check(c->store->target.schema, &sql);
  postgres_pipe_begin(c);
  uint32_t entry = postgres_pipe_add_text(c, sql.ptr, NULL, 0);
  if (postgres_pipe_run(c) && PQntuples(postgres_pipe_result(c, entry)))
    record_check(c->store, postgres_pipe_result(c, entry));
  else c->store->base.keeps_dead_rows = false;
  c->reconnected = reconnected;
  if (c->pipe.lost) postgres_session_drop(c);
  postgres_pipe_clear(c);
  buffer_fini(&sql);
  old->is_checking = false;
}

void postgres_warn_of_missed_run(const struct postgres_store *store, const char *what,
                                 const char *table, const char *key) {
  struct exec_id run = {.partition = (uint16_t)((uint8_t)key[2] << 8 | (uint8_t)key[3])};
  struct ff_id id;
  char text[320];
  memcpy(run.uuid.b, key + sizeof(int32_t), sizeof run.uuid.b);
  exec_id_format_plain(run, &id);
  snprintf(text, sizeof text,
           "%s %s for up to two minutes while PostgreSQL had an old snapshot, and have found it "
           "now; check whether another program writes to the table %s",
           what, id.text, table);
  if (store->warn) store->warn(store->warn_user, text);
}
