/*
 * The tools that --allow-writes adds. Each one makes a single change and returns the run.
 */
#include "cli/mcp/mcp.h"

/* Recorded as the sender of signals and answers. It is fixed so that an agent can't sign as a person. */
#define SENDER TEXT_LIT("mcp")

/* The change is committed, so an error now would invite the agent to repeat it. */
static enum ff_rc write_changed_run(struct mcp_call *call) {
  size_t before = call->data.len;
  if (mcp_write_run(call, false) == FF_OK || call->data.len > before) return FF_OK;
  write_open(&call->data, "run", '{');
  run_write_id(&call->data, "id", call->run_id);
  buffer_append_char(&call->data, '}');
  return FF_OK;
}

/* Only a warning, because a run can be submitted before its first worker has started. */
static void warn_of_unknown_task(struct mcp_call *call) {
  struct ff_list_tasks_args args = FF_ARGS(list_tasks);
  struct ff_list_tasks_result found;
  args.name = mcp_string(call, "task");
  if (ff_list_tasks(call->engine, &args, &found, &call->error) != FF_OK) return;
  if (!found.tasks.count)
    write_text(&call->data, "warning",
               TEXT_LIT("No worker has registered this task. Check its name with list_tasks."));
  ff_clear(&found);
}

enum ff_rc mcp_start_run(struct mcp_call *call) {
  struct ff_submit_args *args = call->request.args;
  struct ff_submit_result result;
  args->namespace_ = call->server->namespace_;
  args->creator_identity = SENDER;
  TRY(ff_submit(call->engine, args, &result, &call->error));
  call->run_id = arena_text(call->arena, ff_text(result.execution_id.text));
  write_name(&call->data, "created");
  buffer_append_c(&call->data, result.outcome == FF_outcome_duplicate ? "false" : "true");
  ff_clear(&result);
  warn_of_unknown_task(call);
  return write_changed_run(call);
}

static enum ff_rc send_signal(struct mcp_call *call, struct ff_send_signal_args *args) {
  struct ff_send_signal_result result;
  args->execution_id = call->run_id;
  args->sender = SENDER;
  TRY(ff_send_signal(call->engine, args, &result, &call->error));
  ff_clear(&result);
  return write_changed_run(call);
}

enum ff_rc mcp_signal_run(struct mcp_call *call) {
  struct ff_send_signal_args *args = call->request.args;
  args->name = mcp_string(call, "name");
  return send_signal(call, args);
}

/* Counts the pending approvals with that name, or all of them, and returns the signal that answers one. */
static enum ff_rc find_approval(struct mcp_call *call, struct ff_str name, struct ff_str *signal,
                                size_t *count) {
  struct ff_list_steps_args args = FF_ARGS(list_steps);
  struct ff_list_steps_result page;
  args.execution_id = call->run_id;
  args.limit = 1000;
  for (bool more = true; more;) {
    TRY(ff_list_steps(call->engine, &args, &page, &call->error));
    for (size_t i = 0; i < page.steps.count; i++) {
      const struct ff_step *step = &page.steps.items[i];
      bool is_named = !name.len || text_equal(name, step->name) || text_equal(name, step->signal);
      if (step->state == FF_step_state_waiting && step->question.len && is_named && !(*count)++)
        *signal = arena_text(call->arena, step->signal);
      if (i + 1 < page.steps.count) continue;
      args.after_name = arena_text(call->arena, step->name);
      args.after_key = arena_text(call->arena, step->key);
    }
    more = page.more && page.steps.count;
    ff_clear(&page);
  }
  return FF_OK;
}

/* The steps of flow files wait at a waitpoint instead of in a step. */
static enum ff_rc approve_waitpoint(struct mcp_call *call) {
  struct ff_describe_run_args describe = FF_ARGS(describe_run);
  struct ff_describe_run_result run;
  struct ff_deliver_approval_signal_args args = FF_ARGS(deliver_approval_signal);
  struct ff_deliver_approval_signal_result result;
  describe.execution_id = args.execution_id = call->run_id;
  TRY(ff_describe_run(call->engine, &describe, &run, &call->error));
  args.lane_id = arena_text(call->arena, run.execution.lane_id);
  args.waitpoint_id = arena_text(call->arena, ff_text(run.execution.current_waitpoint_id.text));
  bool is_pending = run.details.status == FF_run_status_awaiting_approval;
  ff_clear(&run);
  if (!is_pending || !args.waitpoint_id.len)
    return error_set(&call->error, FF_CODE_target_not_signalable,
                     "the run is not waiting for %s approval; see `approvals` in describe_run",
                     mcp_string(call, "name").len ? "that" : "an");
  args.comment = mcp_string(call, "comment");
  args.signal_name = call->request.reject ? TEXT_LIT("rejected") : TEXT_LIT("approved");
  args.idempotency_suffix = args.source_identity = SENDER;
  args.signal_dedup_ttl_ms = 86400000;
  TRY(ff_deliver_approval_signal(call->engine, &args, &result, &call->error));
  ff_clear(&result);
  return write_changed_run(call);
}

/* Unlike /v1/runs, this never answers a question that the run has not asked yet. */
enum ff_rc mcp_approve_run(struct mcp_call *call) {
  struct ff_send_signal_args *args = call->request.args;
  struct ff_str name = args->name;
  size_t count = 0;
  TRY(find_approval(call, name, &args->name, &count));
  if (!count) return approve_waitpoint(call);
  if (count > 1 && !name.len)
    return error_field(&call->error, FF_CODE_invalid_input, "name",
                       "is required, because the run is waiting for %zu approvals", count);
  args->answer = true;
  args->payload = call->request.reject ? (struct ff_bytes){"no", 2} : (struct ff_bytes){"yes", 3};
  args->payload_encoding = TEXT_LIT("text");
  return send_signal(call, args);
}

enum ff_rc mcp_cancel_run(struct mcp_call *call) {
  struct ff_cancel_execution_args *args = call->request.args;
  struct ff_cancel_execution_result result;
  args->execution_id = call->run_id;
  TRY(ff_cancel_execution(call->engine, args, &result, &call->error));
  ff_clear(&result);
  return write_changed_run(call);
}

enum ff_rc mcp_retry_run(struct mcp_call *call) {
  struct ff_replay_execution_args *args = call->request.args;
  struct ff_replay_execution_result result;
  args->execution_id = call->run_id;
  args->source_identity = SENDER;
  TRY(mcp_preview_retry(call));
  TRY(ff_replay_execution(call->engine, args, &result, &call->error));
  ff_clear(&result);
  return write_changed_run(call);
}
