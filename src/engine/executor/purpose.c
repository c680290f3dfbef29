/*
 * Classifies a batch for a full store: see purpose.h.
 */
#include "engine/executor/purpose.h"

/* Children, signals and event deliveries are not new work, because accepted work depends on them. */
static enum store_purpose purpose_of_operation(enum op_id op) {
  switch (op) {
    case OP_submit:
    case OP_create_execution:
    case OP_create_flow:
    case OP_create_flow_graph:
    case OP_publish_event:
    case OP_fire_schedule:
    case OP_run_schedule:
    case OP_backfill_schedule: return STORE_ADDS_WORK;
    case OP_cancel_execution:
    case OP_mark_erased_runs: return STORE_ENDS_WORK;
    case OP_set_task_state: /* removing a backlog begins with a pause */
    case OP_set_lane_state:
    case OP_discard_run:
    case OP_forget_run_names:
    case OP_erase_run_page:
    case OP_end_erasure:
    case OP_purge_execution:
    case OP_purge_flow:
    case OP_purge_event:
    case OP_expire_stream:
    case OP_drop_idempotency:
    case OP_drop_audit_entry:
    case OP_drop_budget_dedup:
    case OP_drop_budget_ledger: return STORE_DELETES_WORK;
    default: return STORE_CONTINUES_WORK;
  }
}

enum store_purpose purpose_of_calls(const struct call_list *calls) {
  enum store_purpose strictest = STORE_DELETES_WORK;
  for (const struct call *call = calls->first; call; call = call->next)
    for (uint32_t i = 0; i < call->request_count; i++) {
      const struct request *request = &call->requests[i];
      enum store_purpose purpose = purpose_of_operation(request->op);
      if (request->wrote && !request->settled && purpose < strictest) strictest = purpose;
    }
  return strictest;
}
