/*
 * Finds lines, and counts their index entries (store/line_count.h).
 */
#include "store/line_count.h"

#include "store/postgres/postgres.h"

enum { RUNS_PER_CALL = 8192 };

/* The parameters are the first `count` parts of the position. */
static enum ff_rc query_from(struct postgres_session *c, const struct buffer *sql,
                             enum index_id index, const struct execution *at, int count,
                             const PGresult **rows, struct ff_error *e) {
  struct postgres_param params[INDEX_PARTS_MAX];
  for (int i = 0; i < count; i++)
    params[i] = postgres_param_of(&c->out[i], index_infos[index].parts[i].field, at);
  postgres_pipe_begin(c);
  uint32_t entry = postgres_pipe_add_text(c, sql->ptr, params, count);
  if (!postgres_pipe_run(c))
    return postgres_error(c->store, c->conn, postgres_pipe_failure(c), "read", e);
  *rows = postgres_pipe_result(c, entry);
  return FF_OK;
}

static enum ff_rc begin_call(struct postgres_session *c, struct buffer *sql, struct ff_error *e) {
  TRY(postgres_session_ready(c, e));
  arena_reset(&c->scratch);
  buffer_init(sql);
  return FF_OK;
}

static enum ff_rc end_call(struct postgres_session *c, struct buffer *sql, enum ff_rc rc) {
  buffer_fini(sql);
  postgres_pipe_clear(c);
  if (rc) postgres_session_drop(c);
  return rc;
}

enum ff_rc postgres_find_line(struct store_session *session, struct line_count *count,
                              struct arena *arena, struct ff_error *e) {
  struct postgres_session *c = postgres_session_of(session);
  const PGresult *rows = NULL;
  struct buffer sql;
  TRY(begin_call(c, &sql, e));
  if (!count->at.lane_id.ptr) line_count_enter(count, &(struct ready_line){0}, arena);
  buffer_append_c(&sql,
                  "SELECT lane_id,required_capabilities,coalesce(execution_kind,''),"
                  "kind_offer::int8,attempt_state::int8,NULL,NULL FROM ");
  postgres_table(&sql, c->store->target.schema, "execution", "");
  buffer_printf(&sql,
                " WHERE eligibility_state=%d AND " POSTGRES_LINE_OF_ROW ">" POSTGRES_LINE_OF_PARAMS
                " ORDER BY " POSTGRES_LINE_OF_ROW " LIMIT 1",
                FF_eligibility_state_eligible_now);
  enum ff_rc rc = query_from(c, &sql, INDEX_execution_ready, &count->at,
                             index_infos[INDEX_execution_ready].prefix_count, &rows, e);
  count->is_done = !rc && !PQntuples(rows);
  if (!rc && !count->is_done) {
    struct ready_line line = postgres_read_line(rows, 0);
    line_count_enter(count, &line, arena);
  }
  return end_call(c, &sql, rc);
}

static void append_positions(struct buffer *sql, const char *schema, enum index_id index) {
  const struct index_info *info = &index_infos[index];
  unsigned at = info->part_count - LINE_POSITION_PARTS;
  buffer_append_c(sql, "SELECT created_at,partition,id FROM ");
  postgres_table(sql, schema, "execution", "");
  buffer_printf(sql, " WHERE (created_at,partition,id)>($%u::int8,$%u::int4,$%u::uuid) AND ",
                at + 1, at + 2, at + 3);
  if (index == INDEX_execution_ready)
    buffer_printf(sql, "%s AND priority=$6::int4", postgres_line_condition(false));
  else if (index == INDEX_execution_queued)
    buffer_append_c(sql, "queue_id=$1::uuid AND priority=$2::int4");
  else buffer_append_c(sql, "execution_kind=$1::text AND task_hold=$2::int2");
  postgres_append_index_condition(sql, info, " AND ", "");
  buffer_append_c(sql, " ORDER BY 1,2,3");
}

/* Returns the last key of a full chunk. The second arm runs only if there is none, and counts the rest. */
enum ff_rc postgres_count_line(struct store_session *session, struct line_count *count,
                               struct ff_error *e) {
  struct postgres_session *c = postgres_session_of(session);
  const PGresult *rows = NULL;
  struct buffer sql;
  TRY(begin_call(c, &sql, e));
  buffer_printf(&sql, "SELECT %d::int8,created_at,partition::int8,id FROM (", RUNS_PER_CALL);
  append_positions(&sql, c->store->target.schema, count->index);
  buffer_printf(&sql, " OFFSET %d LIMIT 1) chunk UNION ALL SELECT count(*),NULL,NULL,NULL FROM (",
                RUNS_PER_CALL - 1);
  append_positions(&sql, c->store->target.schema, count->index);
  buffer_printf(&sql, " LIMIT %d) rest LIMIT 1", RUNS_PER_CALL);
  enum ff_rc rc =
      query_from(c, &sql, count->index, &count->at, index_infos[count->index].part_count, &rows, e);
  if (rc) return end_call(c, &sql, rc);
  count->runs += (uint32_t)postgres_get_i64(PQgetvalue(rows, 0, 0));
  count->is_done = PQgetisnull(rows, 0, 1);
  if (!count->is_done) {
    count->at.created_at = postgres_get_i64(PQgetvalue(rows, 0, 1));
    count->at.partition = (uint16_t)postgres_get_i64(PQgetvalue(rows, 0, 2));
    memcpy(&count->at.id, PQgetvalue(rows, 0, 3), sizeof count->at.id);
  }
  return end_call(c, &sql, FF_OK);
}
