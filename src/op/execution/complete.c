/*
 * complete: the attempt ends with success and an optional result.
 *
 * One hot row and one event; a result too large to ride in the row is a record of its own.
 */
#include "op/execution/execution.h"
#include "op/values/value_types.h"

#include "flowfabric/lifecycle.h"

enum ff_rc execution_check_result(const struct op_config *config, struct ff_bytes payload,
                                  struct ff_str encoding, struct ff_error *e) {
  if (payload.len > config->max_result_payload_bytes) {
    unsigned long long limit = config->max_result_payload_bytes;
    enum ff_rc rc = error_field(e, FF_CODE_payload_too_large, "result_payload",
                                "%zu bytes exceeds the limit of %llu; store the result elsewhere "
                                "and pass a reference to it", payload.len, limit);
    error_context(e, "limit_bytes", "%llu", limit);
    return rc;
  }
  return encoding_check(encoding, "result_encoding", e);
}

/* The result record cannot exist yet: a replay deletes the former one (L-157). */
static void store_result(struct tx *tx, struct execution *x, struct ff_bytes payload,
                         struct ff_str encoding) {
  if (encoding.len) x->result_encoding = encoding;
  if (payload.len <= tx_config(tx)->inline_bytes) {
    x->result = payload;
    return;
  }
  x->result_external = 1;
  tx_insert_new_result(tx, EXECUTION_KEY(result, execution_id_of(x)))->data = payload;
}

/* L-106 */
enum ff_rc execution_complete(struct tx *tx, const struct lease_holder *holder,
                              struct ff_bytes payload, struct ff_str encoding, struct ff_error *e) {
  static const struct ff_str none;
  struct receipt_answer repeated;
  if (!holder->is_override &&
      receipt_match(holder->execution, &holder->fence, FF_receipt_op_complete, &repeated))
    return FF_OK;
  TRY(fence_check(tx, holder->execution, &holder->fence, FENCE_FULL, e));
  struct execution *x = tx_edit_execution(tx, holder->execution);
  attempt_end(tx, x, FF_attempt_lifecycle_ended_success, none, none);
  x->failure_reason = none;
  x->failure_category = none;
  if (!x->no_history) store_result(tx, x, payload, encoding);
  struct event *event = lease_release(tx, x, TEXT_LIT("completed"), holder->released_by);
  receipt_store(x, FF_receipt_op_complete, 0, -1);
  return execution_terminate(tx, x, FF_terminal_outcome_success, FF_attempt_lifecycle_ended_success,
                             event);
}

static enum ff_rc complete_prepare(const struct op_config *config, const void *args, void *prep,
                                   struct arena *arena, struct ff_error *e) {
  const struct ff_complete_args *a = args;
  (void)arena;
  TRY(handle_check_tag(config, &a->handle, e));
  TRY(execution_check_result(config, a->result_payload, a->result_encoding, e));
  return handle_decode(&a->handle, config->backend, config->flow_partitions, prep, e);
}

static enum ff_rc complete_run(struct tx *tx, const void *args, const void *prep, void *result_,
                               struct ff_error *e) {
  const struct ff_complete_args *a = args;
  const struct handle_body *handle = prep;
  struct ff_complete_result *result = result_;
  struct lease_holder holder;
  TRY(lease_holder_load(tx, handle, &holder, e));
  TRY(execution_complete(tx, &holder, a->result_payload, a->result_encoding, e));
  exec_id_format(handle->execution, &result->execution_id);
  result->outcome = FF_outcome_completed;
  result->public_state = FF_public_state_completed;
  return FF_OK;
}

const struct op_code op_code_complete = {sizeof(struct handle_body), complete_prepare,
                                         declare_prepared_execution, complete_run};
