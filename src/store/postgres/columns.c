/*
 * Chooses the columns and the prepared statement for a set of writes, and encodes their values.
 * See columns.h.
 */
#include "record/difference.h"
#include "store/postgres/transaction.h"

/* Sending this many unnecessary columns or arrays is better than preparing another statement. */
#define EXCESS_MAX 2

/* ---- choosing columns ---- */

/* The stored worker_instance_id can be a reference to worker_id, which is the column before it. */
static uint64_t with_worker_instance(const struct postgres_layout *layout, uint64_t columns) {
  return columns | (columns << 1 & layout->worker_instance);
}

static uint64_t differing_columns(enum record_kind kind, const struct record_head *a,
                                  const struct record_head *b) {
  const struct postgres_layout *layout = postgres_layout(kind);
  uint64_t columns = bytes_equal(a->unknown, b->unknown) ? 0 : COLUMN_BIT(COLUMN_COLD);
  struct field_list fields;
  record_list_differences(kind, ALL_FIELDS, a, b, &fields);
  for (unsigned i = 0; i < fields.count; i++)
    columns |= COLUMN_BIT(layout->column_of_field[fields.positions[i]]);
  return with_worker_instance(layout, columns);
}

uint64_t postgres_changed_columns(struct postgres_session *c, const struct record_write *w) {
  const struct postgres_layout *layout = postgres_layout(RECORD_KIND_execution);
  const void *before = postgres_seen(c, w->record, w->base_version);
  uint64_t columns = (COLUMN_BIT(layout->hot_count) - 1) | COLUMN_BIT(COLUMN_COLD);
  if (before) columns = differing_columns(RECORD_KIND_execution, before, w->record);
  /* Without the times, two writes within a millisecond would need a statement of their own. */
  return (columns & ~layout->fixed) | layout->change_times;
}

static uint64_t version_of(const struct record_write *w, unsigned column) {
  const struct record_head *head = w->record;
  return column == COLUMN_VERSION ? head->version : w->base_version;
}

static uint64_t varying_columns(struct postgres_writes writes) {
  const struct record_write *first = writes.items;
  uint64_t columns = 0;
  for (const struct record_write *w = first + 1; w < first + writes.count; w++) {
    columns |= differing_columns(w->record_kind, first->record, w->record);
    for (unsigned column = COLUMN_VERSION; column < COLUMN_COUNT; column++)
      if (version_of(w, column) != version_of(first, column)) columns |= COLUMN_BIT(column);
  }
  return columns;
}

/* ---- choosing a statement ---- */

static enum postgres_family family_of(const struct column_plan *plan, uint32_t rows) {
  if (rows == 1) return plan->is_update ? POSTGRES_RUN_UPDATES : POSTGRES_SINGLE_INSERTS;
  return rows < POSTGRES_LARGE_BATCH ? POSTGRES_SMALL_BATCHES : POSTGRES_LARGE_BATCHES;
}

/* An additional column gets the value that it would have anyway, so it too needs an array if that
 * value varies. */
static bool can_replace(const struct column_plan *known, const struct column_plan *wanted,
                        uint64_t varying) {
  return known->kind == wanted->kind && known->is_update == wanted->is_update &&
         known->has_deadline == wanted->has_deadline && !(wanted->sent & ~known->sent) &&
         !(varying & known->sent & ~known->arrays);
}

/* May widen the plan to that of an earlier statement. Returns 0 if none fits and no slot is free. */
static unsigned choose_statement(struct postgres_session *c, struct column_plan *plan,
                                 uint64_t varying, uint32_t rows) {
  enum postgres_family family = family_of(plan, rows);
  if (c->pipe.lost || postgres_link(c->conn)->pooled) return POSTGRES_ST_VARIANT(family, 0);
  struct column_plan *known = c->column_plans[family];
  unsigned slot = 0, best = POSTGRES_VARIANTS;
  int least_excess = 2 * COLUMN_COUNT;
  for (; slot < POSTGRES_VARIANTS && known[slot].sent && least_excess; slot++) {
    if (!can_replace(&known[slot], plan, varying)) continue;
    int excess = __builtin_popcountll(known[slot].sent ^ plan->sent) +
                 __builtin_popcountll(known[slot].arrays ^ plan->arrays);
    if (excess >= least_excess) continue;
    least_excess = excess;
    best = slot;
  }
  if (least_excess > EXCESS_MAX && slot < POSTGRES_VARIANTS) {
    known[slot] = *plan;
    best = slot;
  }
  if (best == POSTGRES_VARIANTS) return 0;
  *plan = known[best];
  return POSTGRES_ST_VARIANT(family, best);
}

/* ---- encoding ---- */

static void encode_column(struct postgres_session *c, struct postgres_writes writes,
                          unsigned column, bool is_array, struct buffer *out) {
  enum record_kind kind = writes.items->record_kind;
  const struct field *field = column < COLUMN_COLD ? postgres_layout(kind)->hot[column] : NULL;
  bool is_compact = store_is_compact(&c->store->base);
  Oid type = column == COLUMN_COLD ? OID_TEXT : OID_INT8;
  if (is_array) postgres_put_array(out, field ? postgres_type_oid(field) : type, writes.count);
  for (uint32_t i = 0; i < (is_array ? writes.count : 1); i++) {
    const struct record_write *w = &writes.items[i];
    if (field) postgres_put_column(out, field, w->record, is_compact);
    else if (column == COLUMN_COLD) postgres_put_cold(c, out, kind, w->record);
    else postgres_put_i64_element(out, (int64_t)version_of(w, column));
    if (out->len > POSTGRES_STATEMENT_BYTES) return;
  }
}

/* Returns the number of parameters, which point into c->out[0], or 0 if they are too large. */
static int encode_columns(struct postgres_session *c, const struct column_plan *plan,
                          struct postgres_writes writes, struct postgres_param *params) {
  enum { LENGTH_BYTES = 4 };
  struct buffer *values = &c->out[0];
  size_t starts[COLUMN_COUNT];
  int count = 0;
  buffer_clear(values);
  for (uint64_t left = plan->sent; left; left &= left - 1, count++) {
    unsigned column = (unsigned)__builtin_ctzll(left);
    bool is_array = plan->arrays & COLUMN_BIT(column);
    size_t start = values->len;
    encode_column(c, writes, column, is_array, values);
    if (values->len > POSTGRES_STATEMENT_BYTES) return 0;
    bool is_null = !is_array && (uint8_t)values->ptr[start] == 0xff; /* its length is -1 */
    if (!is_array) start += LENGTH_BYTES;
    starts[count] = is_null ? SIZE_MAX : start;
    params[count].len = values->len - start;
  }
  for (int i = 0; i < count; i++)
    params[i].data = starts[i] == SIZE_MAX ? NULL : values->ptr + starts[i];
  return count;
}

static bool queue_plan(struct postgres_session *c, struct column_plan plan, uint64_t varying,
                       struct postgres_writes writes, int64_t deadline) {
  struct postgres_param params[COLUMN_COUNT + 2];
  plan.arrays = plan.sent & varying;
  unsigned statement = choose_statement(c, &plan, varying, writes.count);
  int count = statement ? encode_columns(c, &plan, writes, params) : 0;
  if (!count) return false;
  if (plan.is_update) params[count++] = postgres_param_i64(c, writes.count);
  if (plan.has_deadline) params[count++] = postgres_param_i64(c, deadline);
  struct buffer *sql = &c->out[1];
  buffer_clear(sql);
  if (!c->prepared[statement]) postgres_columns_sql(c->store->target.schema, &plan, sql);
  (void)postgres_pipe_add_variant(c, statement, sql->ptr, params, count);
  return true;
}

bool postgres_update_columns(struct postgres_session *c, struct postgres_writes writes,
                             uint64_t changed, int64_t deadline) {
  uint64_t keys = COLUMN_BIT(record_infos[RECORD_KIND_execution].key_count) - 1;
  struct column_plan plan = {
      .sent = keys | changed | COLUMN_BIT(COLUMN_VERSION) | COLUMN_BIT(COLUMN_BASE_VERSION),
      .kind = RECORD_KIND_execution,
      .is_update = true,
      .has_deadline = deadline != INT64_MAX};
  /* If the partition were a constant, the planner might scan all of its runs. */
  uint64_t varying = writes.count > 1 ? varying_columns(writes) | keys : 0;
  return queue_plan(c, plan, varying, writes, deadline);
}

bool postgres_insert_columns(struct postgres_session *c, struct postgres_writes writes) {
  enum record_kind kind = writes.items->record_kind;
  const struct postgres_layout *layout = postgres_layout(kind);
  uint64_t keys = COLUMN_BIT(record_infos[kind].key_count) - 1, varying = varying_columns(writes);
  uint64_t set = differing_columns(kind, writes.items->record, layout->blank) | varying;
  struct column_plan plan = {.kind = kind};
  if (layout->log) plan.sent = set & (COLUMN_BIT(layout->hot_count) - 1) & ~keys;
  else plan.sent = (set | keys | COLUMN_BIT(COLUMN_VERSION)) & ~COLUMN_BIT(COLUMN_BASE_VERSION);
  /* Only an array can give the number of rows. */
  if (!(writes.count > 1 ? plan.sent & varying : plan.sent)) return false;
  return queue_plan(c, plan, varying, writes, INT64_MAX);
}
