/*
 * worker_run_history and worker_open_histories: runs as a claim would return them, without a lease.
 */
#include "op/access/access.h"
#include "op/execution/status.h"
#include "op/invocation/history.h"
#include "op/limit/run_status.h"

static_assert(offsetof(struct worker_run_history_args, execution_id) == READ_ID_OFFSET,
              "read_prepare_id needs execution_id first");

static enum ff_rc view_run(struct tx *tx, const struct execution *x, struct run_history *out) {
  struct ff_task task = {.execution_kind = x->execution_kind,
                         .payload_encoding = x->payload_encoding,
                         .attempt_index = x->attempt_index};
  exec_id_format(execution_id_of(x), &task.execution_id);
  if (text_present(x->tags)) task.tags = tags_decode(tx_arena(tx), x->tags);
  *out = (struct run_history){
      .error_type = x->failure_category, .more = true, .names_queue = !x->kind_offer};
  invocation_describe(tx, x, &task, &out->run);
  history_identify(tx, x, &out->run.history);
  return run_status(tx, x, &out->status);
}

static enum ff_rc view_page(struct history_reader *reader, const struct execution *x,
                            uint64_t after, struct run_history *out) {
  enum ff_rc worst = view_run(reader->tx, x, out);
  if (!after) tx_note(view_payload(reader->tx, x, &out->run.task.input_payload), &worst);
  tx_note(history_read_page(reader, x, after, &out->run.history), &worst);
  out->more = !out->run.history.complete;
  return worst;
}

static enum ff_rc read_run_history(struct tx *tx, const void *args, const void *prep, void *result,
                                   struct ff_error *e) {
  const struct worker_run_history_args *a = args;
  struct worker_run_history_result *r = result;
  struct history_reader reader = {.tx = tx};
  const struct execution *x = NULL;
  TRY(execution_load(tx, *(const struct exec_id *)prep, &x, e));
  return view_page(&reader, x, a->after, &r->page);
}

const struct op_code op_code_worker_run_history = {sizeof(struct exec_id), read_prepare_id,
                                                   declare_prepared_execution, read_run_history};

/* ---- worker_open_histories ---- */

struct id_list {
  struct exec_id *ids;
};

static enum ff_rc prepare_ids(const struct op_config *config, const void *args, void *prep,
                              struct arena *arena, struct ff_error *e) {
  struct ff_strs given = ((const struct worker_open_histories_args *)args)->execution_ids;
  struct id_list *list = prep;
  if (given.count > READ_PAGE_MAX)
    return error_field(e, FF_CODE_invalid_input, "execution_ids",
                       "must have at most %d items, got %zu", READ_PAGE_MAX, given.count);
  list->ids = ARENA_ARRAY(arena, struct exec_id, given.count + 1);
  for (size_t i = 0; i < given.count; i++)
    TRY(exec_id_parse(given.items[i], "execution_ids", config->flow_partitions, &list->ids[i], e));
  return FF_OK;
}

static enum ff_rc view_if_small(struct history_reader *reader, const struct execution *x,
                                struct run_history *out) {
  reader->bytes += x->payload.len;
  if (history_is_small(x) && !execution_has_payload_record(x) && history_has_room(reader))
    return view_page(reader, x, 0, out);
  return view_run(reader->tx, x, out);
}

static enum ff_rc read_open_histories(struct tx *tx, const void *args, const void *prep,
                                      void *result, struct ff_error *e) {
  size_t count = ((const struct worker_open_histories_args *)args)->execution_ids.count;
  const struct id_list *list = prep;
  struct run_histories *out = &((struct worker_open_histories_result *)result)->runs;
  struct run_history *items = ARENA_ARRAY(tx_arena(tx), struct run_history, count + 1);
  struct history_reader reader = {.tx = tx};
  enum ff_rc worst = FF_OK;
  (void)e;
  out->items = items;
  for (size_t i = 0; i < count; i++) {
    const struct execution *x = NULL;
    tx_note(read_execution(tx, &list->ids[i], &x), &worst);
    if (access_sees_run(tx, x) && x->started_at &&
        x->lifecycle_phase != FF_lifecycle_phase_terminal)
      tx_note(view_if_small(&reader, x, &items[out->count++]), &worst);
  }
  return worst;
}

const struct op_code op_code_worker_open_histories = {sizeof(struct id_list), prepare_ids, NULL,
                                                      read_open_histories};
