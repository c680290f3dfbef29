/*
 * Counts the entries of a line in execution_line (store/line_count.h).
 */
#include "store/line_count.h"

#include "store/postgres/postgres.h"

enum { RUNS_PER_CALL = 8192 };

/* The parameters are the first `count` parts of the position, followed by the limit. */
static enum ff_rc query_from(struct postgres_session *c, const struct buffer *sql,
                             const struct execution *at, int count, const PGresult **rows,
                             struct ff_error *e) {
  const struct index_info *info = &index_infos[INDEX_execution_ready];
  struct postgres_param params[INDEX_PARTS_MAX + 1];
  struct buffer *limit = &c->out[count];
  for (int i = 0; i < count; i++)
    params[i] = postgres_param_of(&c->out[i], info->parts[i].field, at);
  buffer_clear(limit);
  postgres_put_i64(limit, count == info->part_count ? RUNS_PER_CALL : 1);
  params[count] = (struct postgres_param){limit->ptr, limit->len};
  postgres_pipe_begin(c);
  uint32_t entry = postgres_pipe_add_text(c, sql->ptr, params, count + 1);
  if (!postgres_pipe_run(c))
    return postgres_error(c->store, c->conn, postgres_pipe_failure(c), "read", e);
  *rows = postgres_pipe_result(c, entry);
  return FF_OK;
}

static enum ff_rc enter_next_line(struct postgres_session *c, struct line_count *count,
                                  struct buffer *sql, struct arena *arena, struct ff_error *e) {
  const PGresult *rows = NULL;
  if (!count->at.lane_id.ptr) line_count_enter(count, &(struct ready_line){0}, arena);
  buffer_append_c(sql,
                  "SELECT lane_id,required_capabilities,coalesce(execution_kind,''),"
                  "kind_offer::int8,attempt_state::int8,NULL,NULL FROM ");
  postgres_table(sql, c->store->target.schema, "execution", "");
  buffer_printf(sql,
                " WHERE eligibility_state=%d AND " POSTGRES_LINE_OF_ROW ">" POSTGRES_LINE_OF_PARAMS
                " ORDER BY " POSTGRES_LINE_OF_ROW " LIMIT $6::int8",
                FF_eligibility_state_eligible_now);
  TRY(query_from(c, sql, &count->at, index_infos[INDEX_execution_ready].prefix_count, &rows, e));
  count->is_done = !PQntuples(rows);
  if (count->is_done) return FF_OK;
  struct ready_line line = postgres_read_line(rows, 0);
  line_count_enter(count, &line, arena);
  return FF_OK;
}

/* Returns only the last key, with its number. */
static enum ff_rc count_keys(struct postgres_session *c, struct line_count *count,
                             struct buffer *sql, struct ff_error *e) {
  static const char *const arms[] = {
      "priority=$6::int4 AND (created_at,partition,id)>($7::int8,$8::int4,$9::uuid)",
      "priority<$6::int4"};
  const PGresult *rows = NULL;
  buffer_clear(sql);
  buffer_append_c(sql,
                  "SELECT n,priority::int8,created_at,partition::int8,id FROM "
                  "(SELECT row_number() OVER() n,lead(1) OVER() more,* FROM (");
  for (size_t i = 0; i < ARRAY_LEN(arms); i++) {
    buffer_printf(sql, "%s(SELECT priority,created_at,partition,id FROM ", i ? " UNION ALL " : "");
    postgres_table(sql, c->store->target.schema, "execution", "");
    buffer_printf(sql, " WHERE eligibility_state=%d AND %s AND %s ORDER BY 1 DESC,2,3,4 LIMIT $10)",
                  FF_eligibility_state_eligible_now, postgres_line_condition(false), arms[i]);
  }
  buffer_append_c(sql, " LIMIT $10) page) numbered WHERE more IS NULL");
  TRY(query_from(c, sql, &count->at, index_infos[INDEX_execution_ready].part_count, &rows, e));
  if (PQntuples(rows)) {
    count->runs = (uint32_t)postgres_get_i64(PQgetvalue(rows, 0, 0));
    count->at.priority = (int32_t)postgres_get_i64(PQgetvalue(rows, 0, 1));
    count->at.created_at = postgres_get_i64(PQgetvalue(rows, 0, 2));
    count->at.partition = (uint16_t)postgres_get_i64(PQgetvalue(rows, 0, 3));
    memcpy(&count->at.id, PQgetvalue(rows, 0, 4), sizeof count->at.id);
  }
  count->is_in_line = count->runs == RUNS_PER_CALL;
  return FF_OK;
}

enum ff_rc postgres_count_line(struct store_session *session, struct line_count *count,
                               struct arena *arena, struct ff_error *e) {
  struct postgres_session *c = postgres_session_of(session);
  struct buffer sql;
  count->runs = 0;
  if (!store_has_feature(&c->store->base, FEATURE_line_keys)) return line_count_unavailable(e);
  TRY(postgres_session_ready(c, e));
  arena_reset(&c->scratch);
  buffer_init(&sql);
  enum ff_rc rc = count->is_in_line ? FF_OK : enter_next_line(c, count, &sql, arena, e);
  if (!rc && !count->is_done) rc = count_keys(c, count, &sql, e);
  buffer_fini(&sql);
  postgres_pipe_clear(c);
  if (rc) postgres_session_drop(c);
  return rc;
}
