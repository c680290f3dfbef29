/*
 * count_next: increments counters in a column, a table and a string that only the next format has. See op/next.h.
 */
#include "op/next.h"

#ifdef FF_TEST_NEXT
#include "op/execution/execution.h"
#include "op/op.h"

static enum ff_rc next_prepare(const struct op_config *config, const void *args, void *prep,
                               struct arena *arena, struct ff_error *e) {
  const struct ff_count_next_args *a = args;
  (void)arena;
  return exec_id_parse(a->execution_id, "execution_id", config->flow_partitions, prep, e);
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
  struct execution *x = tx_edit_execution(tx, read);
  struct next_row *row = before ? tx_edit(tx, RECORD_KIND_next_row, before)
                                : tx_insert(tx, RECORD_KIND_next_row, &key);
  r->column = ++x->next_count;
  r->row = ++row->count;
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
