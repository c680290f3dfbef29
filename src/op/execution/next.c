/*
 * count_next: increments counters in a column, a table and a string that only the next format has. See op/next.h.
 */
#include "op/next.h"

#ifdef FF_TEST_NEXT
#include "op/execution/execution.h"
#include "op/op.h"

#define COUNT_FIELD(...) +1
_Static_assert(0 RECORD_execution(COUNT_FIELD) >= 300, "the tests need a record with 300 fields");

static enum ff_rc next_prepare(const struct op_config *config, const void *args, void *prep,
                               struct arena *arena, struct ff_error *e) {
  const struct ff_count_next_args *a = args;
  (void)arena;
  return exec_id_parse(a->execution_id, "execution_id", config->flow_partitions, prep, e);
}

/* Gives each field of RECORD_NEXT_WIDE a value of its own for this count. */
static void fill_wide_fields(struct execution *x, uint32_t count, struct arena *arena) {
  uint64_t number = (uint64_t)count << 32;
#define FILL_UUID(field) memcpy(&field, (uint64_t[]){++number, count}, sizeof field);
#define FILL_TEXT(field) field = arena_printf(arena, "%0200llu", (unsigned long long)++number);
#define FILL_U64(field) field = ++number;
#define FILL(type, name, flags, words) FILL_##type(x->name)
  RECORD_NEXT_WIDE(FILL)
}

static enum ff_rc check_wide_fields(struct tx *tx, const struct execution *x, struct ff_error *e) {
  struct execution expected = *x;
  if (x->next_count) fill_wide_fields(&expected, x->next_count, tx_arena(tx));
  if (record_equal(RECORD_KIND_execution, x, &expected)) return FF_OK;
  return error_set(e, FF_CODE_corruption, "the run has lost fields of count %u", x->next_count);
}

static enum ff_rc next_run(struct tx *tx, const void *args, const void *prep, void *result,
                           struct ff_error *e) {
  struct exec_id id = *(const struct exec_id *)prep;
  struct next_row key = {.partition = id.partition, .execution_id = id.uuid};
  struct ff_count_next_result *r = result;
  const struct execution *read = NULL;
  const void *before = NULL;
  (void)args;
  TRY(execution_load(tx, id, &read, e));
  TRY(tx_get(tx, RECORD_KIND_next_row, &key, &before));
  TRY(check_wide_fields(tx, read, e));
  struct execution *x = tx_edit_execution(tx, read);
  struct next_row *row = before ? tx_edit(tx, RECORD_KIND_next_row, before)
                                : tx_insert(tx, RECORD_KIND_next_row, &key);
  r->column = ++x->next_count;
  r->row = ++row->count;
  fill_wide_fields(x, x->next_count, tx_arena(tx));
  r->note = x->next_note = arena_printf(tx_arena(tx), "counted %u", x->next_count);
  return FF_OK;
}

const struct op_code op_code_count_next = {sizeof(struct exec_id), next_prepare,
                                           declare_prepared_execution, next_run};

static enum ff_rc count_indexed(struct tx *tx, const void *args, const void *prep, void *result,
                                struct ff_error *e) {
  const struct ff_count_indexed_args *a = args;
  struct ff_count_indexed_result *r = result;
  struct execution from = {.lane_id = a->lane_id};
  struct tx_scan scan;
  (void)prep;
  TRY(tx_require_feature(tx, FEATURE_next, "count_indexed", e));
  TRY(tx_scan_open(tx, INDEX_execution_next, &from, false, 1000, &scan));
  for (const void *record;; r->count++) {
    TRY(tx_scan_next(&scan, &record));
    if (!record) return FF_OK;
  }
}

const struct op_code op_code_count_indexed = {.run = count_indexed};
#endif
