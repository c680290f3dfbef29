/*
 * The SQL for a column plan (columns.h).
 */
#include "store/postgres/columns.h"

static const char *column_name(const struct column_plan *plan, unsigned column) {
  if (column < COLUMN_COLD) return postgres_layout(plan->kind)->hot[column]->name;
  return column == COLUMN_COLD ? "cold" : "version";
}

static void append_parameter(const struct column_plan *plan, unsigned column, struct buffer *out) {
  const char *type = column == COLUMN_COLD ? "text" : "int8";
  if (column < COLUMN_COLD) type = postgres_type(postgres_layout(plan->kind)->hot[column]);
  int earlier = __builtin_popcountll(plan->sent & (COLUMN_BIT(column) - 1));
  buffer_printf(out, "$%d::%s", earlier + 1, type);
}

static void append_value(const struct column_plan *plan, unsigned column, struct buffer *out) {
  if (plan->arrays & COLUMN_BIT(column)) buffer_printf(out, "r.c%u", column);
  else append_parameter(plan, column, out);
}

static void append_name(const struct column_plan *plan, unsigned column, struct buffer *out) {
  postgres_name(out, column_name(plan, column));
}

static void append_equation(const struct column_plan *plan, unsigned column, struct buffer *out) {
  append_name(plan, column, out);
  buffer_append_char(out, '=');
  append_value(plan, column, out);
}

/* With `=` on the first column, a plan that is made while the table is nearly empty joins the batch
 * to a scan of the whole primary key. That plan would remain in use during a burst. */
static void append_match(const struct column_plan *plan, unsigned column, struct buffer *out) {
  if (column == 0 && plan->arrays)
    buffer_printf(out, "\"%s\"=ANY(ARRAY[r.c0])", column_name(plan, column));
  else append_equation(plan, column, out);
}

static void append_unnest(const struct column_plan *plan, unsigned column, struct buffer *out) {
  buffer_append_c(out, "unnest(");
  append_parameter(plan, column, out);
  buffer_printf(out, "[]) c%u", column);
}

typedef void append_column_fn(const struct column_plan *, unsigned column, struct buffer *out);

static void append_each(const struct column_plan *plan, uint64_t columns, append_column_fn *append,
                        const char *separator, struct buffer *out) {
  for (uint64_t left = columns; left; left &= left - 1) {
    if (left != columns) buffer_append_c(out, separator);
    append(plan, (unsigned)__builtin_ctzll(left), out);
  }
}

/* In a FROM clause, unnest would first copy each array to a tuple store. */
static void append_rows(const struct column_plan *plan, const char *prefix, struct buffer *out) {
  if (!plan->arrays) return;
  buffer_printf(out, "%s(SELECT ", prefix);
  append_each(plan, plan->arrays, append_unnest, ",", out);
  buffer_append_c(out, ") r");
}

static void insert_sql(const char *schema, const struct column_plan *plan, struct buffer *out) {
  bool is_event = plan->kind == RECORD_KIND_event;
  postgres_insert_begin(schema, plan->kind, out);
  append_each(plan, plan->sent, append_name, ",", out);
  buffer_append_c(out, is_event ? ",event_id) SELECT " : ") SELECT ");
  append_each(plan, plan->sent, append_value, ",", out);
  if (is_event) {
    buffer_append_c(out, ",nextval(");
    postgres_event_sequence(schema, out);
    buffer_append_c(out, ") FROM l");
  }
  append_rows(plan, is_event ? "," : " FROM ", out);
  postgres_insert_end(schema, plan->kind, out);
}

static void append_stamp_if_needed(const struct column_plan *plan, struct buffer *out) {
  const struct postgres_layout *layout = postgres_layout(plan->kind);
  const struct field *eligibility = index_infos[INDEX_execution_ready].when_field;
  struct buffer sent_eligibility;
  bool may_move = false;
  buffer_init(&sent_eligibility);
  for (unsigned column = 0; column < layout->hot_count; column++) {
    if (!(plan->sent & COLUMN_BIT(column))) continue;
    may_move |= postgres_moves_ready_run(layout->hot[column]);
    if (layout->hot[column] == eligibility) append_value(plan, column, &sent_eligibility);
  }
  if (may_move)
    postgres_append_stamp(out, sent_eligibility.len ? sent_eligibility.ptr : eligibility->name);
  buffer_fini(&sent_eligibility);
}

/* The aggregate consumes the UPDATE before the clock is read, so the deadline is checked after any
 * wait for a row. */
static void update_sql(const char *schema, const struct column_plan *plan, struct buffer *out) {
  const struct record_info *info = &record_infos[plan->kind];
  uint64_t matched = (COLUMN_BIT(info->key_count) - 1) | COLUMN_BIT(COLUMN_BASE_VERSION);
  unsigned column_count = (unsigned)__builtin_popcountll(plan->sent);
  buffer_append_c(out, "WITH u AS (UPDATE ");
  postgres_table(out, schema, info->name, "");
  buffer_append_c(out, " SET ");
  append_each(plan, plan->sent & ~matched, append_equation, ",", out);
  append_stamp_if_needed(plan, out);
  append_rows(plan, " FROM ", out);
  buffer_append_c(out, " WHERE ");
  append_each(plan, matched, append_match, " AND ", out);
  buffer_printf(out, " RETURNING 1) SELECT CASE WHEN count(*)=$%u::int8", column_count + 1);
  postgres_else_conflict(schema, POSTGRES_ROW_CHANGED, out);
  if (plan->has_deadline) {
    buffer_append_char(out, ',');
    postgres_deadline_sql(schema, column_count + 2, out);
  }
  buffer_append_c(out, " FROM u");
}

void postgres_columns_sql(const char *schema, const struct column_plan *plan, struct buffer *out) {
  (plan->is_update ? update_sql : insert_sql)(schema, plan, out);
}
