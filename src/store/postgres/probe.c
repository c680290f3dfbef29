/*
 * Probes (store/probe.h) as one statement.
 *
 * The probes of one table or index form a group. Its keys are sent as an array for each column, and
 * its values come back as one array in the same order.
 */
#include "store/probe.h"

#include "store/postgres/index_key.h"
#include "store/postgres/postgres.h"

enum {
  GROUPS = RECORD_KIND_COUNT + INDEX_COUNT,
  ARRAY_HEADER_BYTES = 20, /* of a binary array with one dimension */
  LENGTH_BYTES = 4,
  ELEMENT_BYTES = LENGTH_BYTES + 8
};

struct group {
  uint32_t size, values_read;
  int column; /* of the result */
};

struct query {
  struct postgres_session *session;
  struct store_probe *probes;
  uint32_t count;
  struct group groups[GROUPS];
  struct buffer sql;
  struct postgres_param *params;
  int param_count, column_count;
  bool raises_floor; /* of the submissions, which also answers their probe */
  int64_t first_submission_at;
};

static unsigned group_of(const struct store_probe *p) {
  return p->is_range ? RECORD_KIND_COUNT + (unsigned)p->index : (unsigned)p->kind;
}

static bool is_about_lines(const struct store_probe *p) {
  return p->is_range &&
         (p->index == INDEX_execution_ready || p->index == INDEX_execution_eligible ||
          p->index == INDEX_execution_eligible_in_lane);
}

static bool is_answered_by_windows(const struct query *q, const struct store_probe *p) {
  return q->session->windows && is_about_lines(p);
}

static bool is_about_submissions(const struct store_probe *p) {
  return p->is_range && p->index == INDEX_submission_due;
}

static bool is_answered_by_floor(const struct query *q, const struct store_probe *p) {
  return q->raises_floor && is_about_submissions(p);
}

static unsigned key_count(const struct store_probe *p) {
  return p->is_range ? index_infos[p->index].prefix_count : record_infos[p->kind].key_count;
}

static const struct field *key_field(const struct store_probe *p, unsigned i) {
  return p->is_range ? index_infos[p->index].parts[i].field : &record_infos[p->kind].fields[i];
}

static void write_first_entry(struct buffer *sql, enum index_id index) {
  const struct index_info *info = &index_infos[index];
  postgres_append_index_condition(sql, info, " AND ", "t.");
  for (unsigned i = info->prefix_count; i < postgres_index_key_count(index); i++)
    buffer_printf(sql, "%st.\"%s\"%s", i == info->prefix_count ? " ORDER BY " : ",",
                  info->parts[i].field->name, info->parts[i].descending ? " DESC" : "");
  buffer_append_c(sql, " LIMIT 1");
}

/* The subquery for one probe, whose key is the row k. */
static void write_lookup(struct query *q, const struct store_probe *p) {
  const struct field *time = p->is_range ? probe_time_field(p->index) : NULL;
  enum record_kind kind = p->is_range ? index_infos[p->index].kind : p->kind;
  if (time) buffer_printf(&q->sql, "SELECT coalesce(t.\"%s\",0) FROM ", time->name);
  else buffer_printf(&q->sql, "SELECT %s FROM ", p->is_range ? "0" : "t.version");
  postgres_table(&q->sql, q->session->store->target.schema, record_infos[kind].name,
                 p->is_range && postgres_index_is_aside(p->index) ? "_fixed" : "");
  buffer_append_c(&q->sql, " AS t WHERE true");
  for (unsigned i = 0; i < key_count(p); i++)
    buffer_printf(&q->sql, " AND t.\"%s\"=k.p%u", key_field(p, i)->name, i);
  if (time && p->until) {
    buffer_printf(&q->sql, " AND t.\"%s\" BETWEEN $%d::int8 AND $%d::int8", time->name,
                  q->param_count + 1, q->param_count + 2);
    q->params[q->param_count++] = postgres_param_i64(q->session, p->from);
    q->params[q->param_count++] = postgres_param_i64(q->session, p->until);
  }
  if (p->is_range) write_first_entry(&q->sql, p->index);
}

static void add_key_array(struct query *q, unsigned group, const struct field *field) {
  struct buffer *array = &q->session->out[0];
  buffer_clear(array);
  postgres_put_array(array, postgres_type_oid(field), q->groups[group].size);
  for (uint32_t i = 0; i < q->count; i++)
    if (group_of(&q->probes[i]) == group) postgres_put_field(array, field, q->probes[i].key);
  q->params[q->param_count++] = postgres_param_copy(q->session, array->ptr, array->len);
  buffer_printf(&q->sql, "$%d::%s[]", q->param_count, postgres_type(field));
}

static void add_group(struct query *q, const struct store_probe *first) {
  unsigned group = group_of(first), keys = key_count(first);
  if (q->column_count++) buffer_append_char(&q->sql, ',');
  buffer_append_c(&q->sql, "ARRAY(SELECT coalesce((");
  write_lookup(q, first);
  buffer_printf(&q->sql, "),%lld) FROM ", (long long)PROBE_NOTHING);
  if (!keys) {
    buffer_printf(&q->sql, "generate_series(1,%u))", q->groups[group].size);
    return;
  }
  for (unsigned i = 0; i < keys; i++) {
    buffer_append_c(&q->sql, i ? "," : "unnest(");
    add_key_array(q, group, key_field(first, i));
  }
  buffer_append_c(&q->sql, ") WITH ORDINALITY AS k(");
  for (unsigned i = 0; i < keys; i++) buffer_printf(&q->sql, "p%u,", i);
  buffer_append_c(&q->sql, "ord) ORDER BY k.ord)");
}

static void build_query(struct query *q) {
  const struct store_probe *firsts[GROUPS];
  int columns = 0;
  size_t params = 0;
  for (const struct store_probe *p = q->probes; p < q->probes + q->count; p++) {
    struct group *group = &q->groups[group_of(p)];
    if (is_answered_by_windows(q, p) || is_answered_by_floor(q, p) || group->size++) continue;
    group->column = columns;
    firsts[columns++] = p;
    params += key_count(p) + 2;
  }
  buffer_append_c(&q->sql, "SELECT ");
  q->params = ARENA_ARRAY(&q->session->scratch, struct postgres_param, params + 1);
  for (int i = 0; i < columns; i++) add_group(q, firsts[i]);
}

static void read_values(struct query *q, const PGresult *result) {
  for (struct store_probe *p = q->probes; p < q->probes + q->count; p++) {
    if (is_answered_by_windows(q, p)) {
      struct window_set range =
          window_set_of_range(q->session->windows, p->index, p->key, false, &q->session->scratch);
      p->value = range.count ? 0 : PROBE_NOTHING;
      continue;
    }
    if (is_answered_by_floor(q, p)) {
      p->value = q->first_submission_at;
      continue;
    }
    struct group *group = &q->groups[group_of(p)];
    size_t at = ARRAY_HEADER_BYTES + (size_t)ELEMENT_BYTES * group->values_read++;
    INVARIANT(at + ELEMENT_BYTES <= (size_t)PQgetlength(result, 0, group->column));
    p->value = postgres_get_i64(PQgetvalue(result, 0, group->column) + at + LENGTH_BYTES);
  }
}

/* Returns false if a pipeline failed. */
static bool run_query(struct query *q) {
  struct postgres_session *c = q->session;
  struct postgres_floor_update floor;
  bool has_lines = false;
  for (uint32_t i = 0; i < q->count; i++) {
    has_lines |= is_about_lines(&q->probes[i]);
    q->raises_floor |= is_about_submissions(&q->probes[i]) && postgres_uses_submission_floor(c);
  }
  arena_reset(&c->scratch);
  c->windows = NULL;
  if (has_lines && postgres_uses_windows(c->store) && !postgres_update_windows(c)) return false;
  build_query(q);
  postgres_pipe_begin(c);
  if (q->raises_floor) postgres_submission_floor_ask(c, &floor);
  uint32_t entry = postgres_pipe_add_text(c, q->sql.ptr, q->params, q->param_count);
  if (!postgres_pipe_run(c)) return false;
  if (q->raises_floor) q->first_submission_at = postgres_submission_floor_read(c, &floor);
  read_values(q, postgres_pipe_result(c, entry));
  return true;
}

static enum ff_rc probe_once(struct postgres_session *c, struct store_probe *probes, uint32_t count,
                             bool *lost, struct ff_error *e) {
  struct query q = {.session = c, .probes = probes, .count = count};
  enum ff_rc rc = postgres_session_ready(c, e);
  if (rc) return rc;
  buffer_init(&q.sql);
  if (!run_query(&q)) rc = postgres_error(c->store, c->conn, postgres_pipe_failure(c), "read", e);
  *lost = c->pipe.lost;
  postgres_pipe_clear(c);
  if (rc) postgres_session_drop(c);
  else postgres_check_old_snapshot(c);
  buffer_fini(&q.sql);
  return rc;
}

enum ff_rc postgres_probe(struct store_session *session, struct store_probe *probes, uint32_t count,
                          struct ff_error *e) {
  struct postgres_session *c = postgres_session_of(session);
  bool lost = false;
  enum ff_rc rc = probe_once(c, probes, count, &lost, e);
  return lost ? probe_once(c, probes, count, &lost, e) : rc;
}
