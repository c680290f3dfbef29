/*
 * See expire_output.h.
 */
#include "op/erase/expire_output.h"

#include "op/flow/state.h"
#include "op/retry/replay_steps.h"
#include "op/step/step_log.h"
#include "op/tx/commit_budget.h"

enum { FLOW_CHECK_MS = 86400000, ROWS_EXPECTED = 64 };

static enum ff_rc delete_rows(struct tx *tx, enum index_id index, const void *from) {
  struct tx_scan scan;
  TRY(tx_scan_open(tx, index, from, false, ROWS_EXPECTED, &scan));
  while (!tx_is_full(tx)) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    if (!record) break;
    tx_delete(tx, index_infos[index].kind, record);
  }
  return FF_OK;
}

static enum ff_rc delete_logs(struct tx *tx, struct exec_id id) {
  enum ff_rc worst = delete_rows(tx, INDEX_stream_by_execution, EXECUTION_KEY(stream, id));
  tx_note(delete_rows(tx, INDEX_summary_by_execution, EXECUTION_KEY(summary, id)), &worst);
  tx_note(delete_rows(tx, INDEX_frame_by_execution, EXECUTION_KEY(frame, id)), &worst);
  return worst;
}

/* `ff flow run` knows this encoding, and doesn't pass such a result to another step. */
static enum ff_rc replace_result(struct tx *tx, struct execution *x) {
  static const char notice[] = "[ff: the output has expired]\n";
  const struct result *stored = NULL;
  if (x->result_external)
    TRY(tx_get_result(tx, EXECUTION_KEY(result, execution_id_of(x)), &stored));
  if (stored) tx_delete_result(tx, stored);
  x->result_external = 0;
  x->result = (struct ff_bytes){notice, sizeof notice - 1};
  x->result_encoding = TEXT_LIT("output-expired");
  return FF_OK;
}

enum ff_rc run_expire_output(struct tx *tx, const struct execution *read, struct ff_error *e) {
  const struct flow *flow = NULL;
  if (read->purge_held_until == INT64_MAX) return FF_OK;
  if (!uuid_is_nil(read->flow_id)) TRY(flow_get(tx, flow_of_member(read), &flow));
  if (flow && flow_alive(flow)) { /* an unfinished step may need the result */
    tx_edit_execution(tx, read)->purge_held_until = tx_now(tx) + FLOW_CHECK_MS;
    return FF_OK;
  }
  if (read->has_stream) TRY(delete_logs(tx, execution_id_of(read)));
  if (tx_is_full(tx)) return FF_OK;
  struct execution *x = tx_edit_execution(tx, read);
  TRY(replace_result(tx, x));
  TRY(step_log_delete(tx, x));
  x->step_log_bytes = 0;
  x->has_stream = false;
  if (x->step_count) TRY(steps_new_generation(tx, x, e));
  x->purge_held_until = INT64_MAX;
  return FF_OK;
}
