/*
 * The engine's part of the audit log: see audit.h.
 */
#include "engine/executor/audit.h"

#include "engine/executor/state.h"
#include "op/audit/audit.h"

/* The action of the composite that this thread is running, until a commit has stored it. */
static _Thread_local struct audit_action *unrecorded;

static void mark_request(struct call *call, struct request *request, enum op_id op,
                         const void *args) {
  struct audit_action *action = ARENA_NEW(&call->arena, struct audit_action);
  audit_describe(op, args, &call->arena, action);
  request->audit = action;
}

/* Home has only an inactive copy of a schedule, so the schedule's shard stores the entry. */
static bool is_recorded_by_shard(const struct engine *e, enum op_id op) {
  bool changes_schedule = op == OP_put_schedule || op == OP_edit_schedule ||
                          op == OP_delete_schedule || op == OP_pause_schedule ||
                          op == OP_resume_schedule;
  return changes_schedule && config_is_home(&e->config);
}

void audit_mark_requests(const struct engine *e, struct call *call) {
  if (!audit_applies(call->op, call->args, e->config.audits_submissions)) return;
  if (is_recorded_by_shard(e, call->op)) return;
  for (uint32_t i = 0; i < call->request_count; i++) {
    struct request *request = &call->requests[i];
    bool is_implicit = request->op == OP_register_lane && call->op != OP_register_lane;
    if (request->refused || is_implicit) continue;
    if (audit_applies(request->op, request->args, e->config.audits_submissions))
      mark_request(call, request, request->op, request->args);
    else if (i + 1 == call->request_count) mark_request(call, request, call->op, call->args);
  }
}

enum ff_rc audit_run_direct(struct engine *e, enum op_id op, const void *args, void *result,
                            struct ff_error *error) {
  struct audit_action *outer = unrecorded;
  struct audit_action action;
  struct arena arena;
  bool is_maintenance = op == OP_run_scanner || op == OP_prepare;
  arena_init(&arena);
  unrecorded = NULL;
  if (!is_maintenance && !is_recorded_by_shard(e, op) &&
      audit_applies(op, args, e->config.audits_submissions)) {
    audit_describe(op, args, &arena, &action);
    unrecorded = &action;
  }
  enum ff_rc rc = executor_of(e)->composites[op].direct(e, args, result, error);
  unrecorded = outer;
  arena_fini(&arena);
  return rc;
}

void audit_begin_internal(struct call *call) {
  if (!unrecorded) return;
  unrecorded->shared_id = call->request_count > 1 ? call->requests[0].seed | 1U : 0;
  for (uint32_t i = 0; i < call->request_count; i++) call->requests[i].audit = unrecorded;
}

void audit_end_internal(const struct call *call) {
  for (uint32_t i = 0; unrecorded && i < call->request_count; i++)
    if (call->requests[i].rc == FF_OK && call->requests[i].wrote) unrecorded = NULL;
}

void audit_request_deletions(struct engine *e, struct call *call, const void *listed) {
  const struct list_expired_audit_result *expired = listed;
  call_reserve(call, expired->count);
  for (uint32_t i = 0; i < expired->count; i++) {
    struct drop_audit_entry_args *drop = ARENA_NEW(&call->arena, struct drop_audit_entry_args);
    drop->entry = expired->items[i];
    call_request(e, call, OP_drop_audit_entry, drop);
  }
}
