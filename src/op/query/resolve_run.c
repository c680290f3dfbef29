/*
 * resolve_run: finds the run that an ID, a key or the start of an ID names.
 */
#include "flowfabric/control.h"
#include "op/query/find_executions.h"
#include "op/query/query.h"

enum { LISTED_MAX = 3, SHOWN_MAX_BYTES = 48 }; /* so that the message fits into an error */

static enum ff_rc prepare(const struct op_config *config, const void *args, void *prep,
                          struct arena *arena, struct ff_error *e) {
  const struct ff_resolve_run_args *a = args;
  (void)config, (void)prep, (void)arena;
  if (!a->run.len) return error_field(e, FF_CODE_invalid_input, "run", "must not be empty");
  TRY(text_check(a->run, "run", NAME_MAX_BYTES, e));
  TRY(text_check(a->namespace_, "namespace", NAME_MAX_BYTES, e));
  return text_check(a->execution_kind, "execution_kind", NAME_MAX_BYTES, e);
}

static enum ff_rc find_by_prefix(struct tx *tx, const struct ff_resolve_run_args *a,
                                 struct run_candidates *out) {
  TRY(shortlist_load(tx, &(struct ff_query_executions_args){.id_prefix = a->run}, NULL, out));
  if (!out->complete) return FF_OK; /* it is ambiguous */
  uint32_t count = 0;
  for (uint32_t i = 0; i < out->count; i++) {
    const struct execution *x = out->items[i];
    if (a->execution_kind.len && !text_equal(a->execution_kind, x->execution_kind)) continue;
    if (a->namespace_.len && !text_equal(a->namespace_, x->namespace_)) continue;
    out->items[count++] = x;
  }
  out->count = count;
  return FF_OK;
}

static struct ff_str list_ids(struct arena *arena, struct run_candidates runs) {
  struct ff_str list = TEXT_LIT("");
  for (uint32_t i = 0; i < runs.count && i < LISTED_MAX; i++) {
    struct ff_id id;
    exec_id_format_plain(execution_id_of(runs.items[i]), &id);
    list = arena_printf(arena, TEXT_FMT "%s%s", TEXT_ARG(list), i ? ", " : "", id.text);
  }
  return runs.count > LISTED_MAX ? arena_printf(arena, TEXT_FMT ", …", TEXT_ARG(list)) : list;
}

static enum ff_rc resolve_run(struct tx *tx, const void *args, const void *prep, void *result,
                              struct ff_error *e) {
  const struct ff_resolve_run_args *a = args;
  struct ff_resolve_run_result *r = result;
  struct ff_str shown = text_cut(a->run, SHOWN_MAX_BYTES);
  struct ff_find_executions_args key = {
      .idempotency_key = a->run, .namespace_ = a->namespace_, .execution_kind = a->execution_kind};
  struct run_candidates runs;
  struct exec_id id;
  (void)prep;
  if (exec_id_parse(a->run, "run", UINT16_MAX + 1, &id, NULL) == FF_OK) {
    exec_id_format(id, &r->execution_id);
    return FF_OK;
  }
  TRY(key_find_current_runs(tx, &key, &runs, e));
  bool is_key = runs.count > 0;
  if (!is_key && !a->exact) TRY(find_by_prefix(tx, a, &runs));
  if (!runs.count)
    return error_field(e, FF_CODE_execution_not_found, "run",
                       "no run has the ID or key `" TEXT_FMT "`", TEXT_ARG(a->run));
  if (runs.count == 1) {
    exec_id_format(execution_id_of(runs.items[0]), &r->execution_id);
    return FF_OK;
  }
  struct ff_str ids = list_ids(tx_arena(tx), runs);
  return error_field(e, FF_CODE_invalid_input, is_key ? "execution_kind" : "run",
                     "more than one run has %s `" TEXT_FMT "`; use a whole ID: " TEXT_FMT,
                     is_key ? "the key" : "an ID that starts with", TEXT_ARG(shown), TEXT_ARG(ids));
}

const struct op_code op_code_resolve_run = {0, prepare, NULL, resolve_run};
