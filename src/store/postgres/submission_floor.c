/*
 * The floor of the submissions: a due time before which the index submission_due has only dead entries.
 *
 * Under an old snapshot, scans start at the floor. A submission can commit long after its due time, so the engine also
 * remembers the earliest time that each open transaction can have written. A statement lowers the floor for those that
 * its own snapshot sees. See doc/internals/old-snapshots.md.
 *
 * The poll of due times raises the floor. Once a minute it reads from the beginning, and logs a submission that the
 * floor had hidden.
 */
#include "store/postgres/transaction.h"

enum { MARGIN_MS = 100 }; /* for small corrections of the clock */
enum {
  COLUMN_FLOOR,
  COLUMN_DUE_AT,
  COLUMN_RUN,
  COLUMN_NOW,
  COLUMN_XMAX,
  COLUMN_NEXT_ID,
  COLUMN_OPEN
};

static int64_t earlier(int64_t a, int64_t b) { return a < b ? a : b; }

/* Returns false, and clears *floor, if the engine has none for this connection. */
static bool copy_floor(struct postgres_store *store, PGconn *conn,
                       struct postgres_submission_floor *floor, uint32_t *generation) {
  const struct postgres_link *link = postgres_link(conn);
  pthread_mutex_lock(&store->windows.lock);
  *floor = store->windows.submissions;
  if (generation) *generation = store->windows.generation;
  pthread_mutex_unlock(&store->windows.lock);
  if (floor->xmax && floor->history == store->history && floor->started_us == link->started_us)
    return true;
  *floor = (struct postgres_submission_floor){0};
  return false;
}

/* Transaction 1 is visible in every snapshot. */
static void encode_floor(const struct postgres_submission_floor *floor, struct buffer *json) {
  buffer_printf(json, "{\"1\":%lld", (long long)floor->due_at);
  for (uint32_t i = 0; i < floor->open_count; i++)
    buffer_printf(json, ",\"%lld\":%lld", (long long)floor->open[i].id,
                  (long long)floor->open[i].earliest);
  buffer_append_char(json, '}');
}

bool postgres_encode_submission_floor(struct postgres_store *store, PGconn *conn,
                                      struct buffer *json) {
  struct postgres_submission_floor floor;
  bool has_floor = copy_floor(store, conn, &floor, NULL);
  encode_floor(&floor, json);
  return has_floor;
}

/* ---- raising the floor ---- */

/* $1 is the floor, and $2 is 1 to ignore it. age() counts up to the next transaction ID, which it reads after now(). */
static void append_update(const char *schema, struct buffer *out) {
  buffer_append_c(out,
                  "SELECT f.due_at,s.due_at,int4send(s.\"partition\")||uuid_send(s.execution_id),"
                  "floor(date_part('epoch',now())*1000)::int8,x::text::int8,"
                  "x::text::int8+age(x::xid),o::text::int8 FROM (SELECT " POSTGRES_SUBMISSION_FLOOR(
                      "$1") " OFFSET 0) f(due_at) LEFT JOIN LATERAL (SELECT * FROM ");
  postgres_table(out, schema, "submission", "");
  buffer_append_c(out,
                  " t WHERE t.due_at>=f.due_at*(1-$2::int8) ORDER BY t.due_at LIMIT 1) s ON true "
                  "CROSS JOIN pg_snapshot_xmax(pg_current_snapshot()) x "
                  "LEFT JOIN pg_snapshot_xip(pg_current_snapshot()) o ON true");
}

/* A standby's snapshots don't list the open transactions. */
bool postgres_uses_submission_floor(const struct postgres_session *c) {
  return c->store->base.keeps_dead_rows && !postgres_link(c->conn)->standby;
}

void postgres_submission_floor_ask(struct postgres_session *c,
                                   struct postgres_floor_update *update) {
  struct buffer sql, json;
  bool has_floor = copy_floor(c->store, c->conn, &update->old, &update->generation);
  update->searches =
      !has_floor || clock_monotonic_us() - update->old.searched_us >= POSTGRES_SEARCH_EVERY_US;
  update->injected_now = postgres_clock(c->store, 0);
  buffer_init(&sql);
  buffer_init(&json);
  append_update(c->store->target.schema, &sql);
  encode_floor(&update->old, &json);
  struct postgres_param params[] = {postgres_param_copy(c, json.ptr, json.len),
                                    postgres_param_i64(c, update->searches)};
  update->entry = postgres_pipe_add_text(c, sql.ptr, params, ARRAY_LEN(params));
  buffer_fini(&sql);
  buffer_fini(&json);
}

/* The earliest due time that a transaction can write, if the floor's snapshot couldn't see that transaction. */
static int64_t earliest_time_of(const struct postgres_submission_floor *floor, int64_t id) {
  if (id >= floor->next_id) return floor->read_at;
  if (id >= floor->xmax) return floor->earliest_from_xmax;
  for (uint32_t i = 0; i < floor->open_count; i++)
    if (floor->open[i].id == id) return floor->open[i].earliest;
  return floor->due_at;
}

static int64_t read_number(const PGresult *rows, int row, int column) {
  return postgres_get_i64(PQgetvalue(rows, row, column));
}

static struct postgres_submission_floor read_floor(const struct postgres_submission_floor *old,
                                                   const PGresult *rows, int64_t now,
                                                   int64_t first_due_at) {
  struct postgres_submission_floor floor = {.xmax = read_number(rows, 0, COLUMN_XMAX),
                                            .next_id = read_number(rows, 0, COLUMN_NEXT_ID),
                                            .read_at = now - MARGIN_MS};
  floor.earliest_from_xmax =
      floor.xmax < floor.next_id ? earliest_time_of(old, floor.xmax) : floor.read_at;
  floor.due_at = earlier(first_due_at, earlier(floor.read_at, floor.earliest_from_xmax));
  for (int row = 0; row < PQntuples(rows) && !PQgetisnull(rows, row, COLUMN_OPEN); row++) {
    int64_t id = read_number(rows, row, COLUMN_OPEN), earliest = earliest_time_of(old, id);
    if (floor.open_count == ARRAY_LEN(floor.open)) floor.due_at = earlier(floor.due_at, earliest);
    else floor.open[floor.open_count++] = (struct postgres_open_transaction){id, earliest};
  }
  return floor;
}

int64_t postgres_submission_floor_read(struct postgres_session *c,
                                       const struct postgres_floor_update *update) {
  const PGresult *rows = postgres_pipe_result(c, update->entry);
  const struct postgres_submission_floor *old = &update->old;
  struct postgres_windows *shared = &c->store->windows;
  int64_t now = c->store->clock_ms ? update->injected_now : read_number(rows, 0, COLUMN_NOW);
  int64_t first_due_at =
      PQgetisnull(rows, 0, COLUMN_DUE_AT) ? INT64_MAX : read_number(rows, 0, COLUMN_DUE_AT);
  if (old->xmax && first_due_at < read_number(rows, 0, COLUMN_FLOOR))
    postgres_warn_of_missed_run(c->store, "scans missed the submission", "submission",
                                PQgetvalue(rows, 0, COLUMN_RUN));
  struct postgres_submission_floor floor = read_floor(old, rows, now, first_due_at);
  floor.history = postgres_link(c->conn)->history;
  floor.started_us = postgres_link(c->conn)->started_us;
  floor.searched_us = update->searches ? clock_monotonic_us() : old->searched_us;
  /* The clock was set back, or a crash has lost transactions. */
  if (now < old->read_at || floor.xmax < old->xmax) floor.xmax = 0;
  pthread_mutex_lock(&shared->lock);
  if (shared->generation == update->generation) shared->submissions = floor;
  pthread_mutex_unlock(&shared->lock);
  return first_due_at;
}
