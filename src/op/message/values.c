/*
 * read_values, and the other uses of a run's exposed values. op/command/expose.c writes them.
 */
#include "op/message/message.h"

struct value_list {
  const struct exposed_value *items[FF_EXPOSED_VALUES_MAX];
  size_t count;
};

static enum ff_rc load_all(struct tx *tx, const struct execution *x, struct value_list *out) {
  struct exposed_value from = {.partition = x->partition, .execution_id = x->id};
  struct tx_scan scan;
  TRY(tx_scan_open(tx, INDEX_exposed_value_by_execution, &from, false, x->value_count + 1, &scan));
  for (const void *record; out->count < ARRAY_LEN(out->items);) {
    TRY(tx_scan_next(&scan, &record));
    if (!record) break;
    out->items[out->count++] = record;
  }
  return FF_OK;
}

static enum ff_rc load_one(struct tx *tx, const struct execution *x, struct ff_str name,
                           struct value_list *out) {
  struct exposed_value key = {.partition = x->partition, .execution_id = x->id, .name = name};
  TRY(tx_get_exposed_value(tx, &key, &out->items[0]));
  out->count = out->items[0] != NULL;
  return FF_OK;
}

enum ff_rc exposed_values_delete(struct tx *tx, const struct execution *x) {
  if (!x->value_count) return FF_OK;
  struct value_list all = {.count = 0};
  TRY(load_all(tx, x, &all));
  for (size_t i = 0; i < all.count; i++) tx_delete_exposed_value(tx, all.items[i]);
  return FF_OK;
}

enum ff_rc exposed_values_reopen(struct tx *tx, const struct execution *x) {
  struct value_list all = {.count = 0};
  if (x->value_count) TRY(load_all(tx, x, &all));
  for (size_t i = 0; i < all.count; i++)
    if (all.items[i]->attempt_index == x->attempt_index)
      tx_edit_exposed_value(tx, all.items[i])->attempt_index = INT32_MAX; /* no attempt has it */
  return FF_OK;
}

/* ---- read_values ---- */

static enum ff_rc prepare(const struct op_config *config, const void *args, void *prep,
                          struct arena *arena, struct ff_error *e) {
  const struct ff_read_values_args *a = args;
  (void)arena;
  if (text_present(a->name)) TRY(message_check_name(a->name, "name", e));
  return exec_id_parse(a->execution_id, "execution_id", config->flow_partitions, prep, e);
}

static enum ff_rc run(struct tx *tx, const void *args, const void *prep, void *result,
                      struct ff_error *e) {
  const struct ff_read_values_args *a = args;
  struct ff_read_values_result *r = result;
  struct value_list found = {.count = 0};
  const struct execution *x = NULL;
  TRY(execution_load(tx, *(const struct exec_id *)prep, &x, e));
  r->finished = x->lifecycle_phase == FF_lifecycle_phase_terminal;
  if (!x->value_count) return FF_OK;
  TRY(text_present(a->name) ? load_one(tx, x, a->name, &found) : load_all(tx, x, &found));
  struct ff_exposed_value *items =
      ARENA_ARRAY(tx_arena(tx), struct ff_exposed_value, found.count + 1);
  for (size_t i = 0; i < found.count; i++) {
    const struct exposed_value *v = found.items[i];
    items[i] = (struct ff_exposed_value){v->name, text_of(v->data.ptr, v->data.len), v->encoding,
                                         v->updated_at};
  }
  r->values = (struct ff_exposed_values){items, found.count};
  return FF_OK;
}

const struct op_code op_code_read_values = {sizeof(struct exec_id), prepare,
                                            declare_prepared_execution, run};
