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
  TRY(ff_check_input(call->engine,
                     FF_WITH(check_input, .execution_kind = args->execution_kind,
                             .input_payload = args->input_payload),
                     NULL, &call->error));
  TRY(ff_submit(call->engine, args, &result, &call->error));
  call->run_id = arena_text(call->arena, ff_text(result.execution_id.text));
  write_name(&call->data, "created");
  buffer_append_c(&call->data, result.outcome == FF_outcome_duplicate ? "false" : "true");
  ff_clear(&result);
  warn_of_unknown_task(call);
  return write_changed_run(call);
}

enum ff_rc mcp_signal_run(struct mcp_call *call) {
  struct ff_send_signal_args *args = call->request.args;
  struct ff_send_signal_result result;
  args->execution_id = call->run_id;
  args->name = mcp_string(call, "name");
  args->sender = SENDER;
  TRY(ff_send_signal(call->engine, args, &result, &call->error));
  ff_clear(&result);
  return write_changed_run(call);
}

/* The agent may have read the run long ago. A waitpoint has no `asked_at` that the agent could pass. */
static enum ff_rc reject_unseen_question(struct mcp_call *call) {
  struct ff_describe_run_result run;
  TRY(ff_describe_run(call->engine, FF_WITH(describe_run, .execution_id = call->run_id), &run,
                      &call->error));
  bool has_question = run.details.approvals.count;
  ff_clear(&run);
  if (!has_question) return FF_OK;
  return error_field(&call->error, FF_CODE_invalid_input, "asked_at",
                     "is required, so that the answer goes to the question that the user saw; "
                     "take it from the run's `approvals`");
}

enum ff_rc mcp_approve_run(struct mcp_call *call) {
  struct ff_answer_approval_args *args = call->request.args;
  struct ff_answer_approval_result result;
  args->execution_id = call->run_id;
  args->sender = SENDER;
  if (!args->asked_at) TRY(reject_unseen_question(call));
  TRY(ff_answer_approval(call->engine, args, &result, &call->error));
  write_text(&call->data, "outcome", ff_text(ff_word(FF_WORD_outcome, result.outcome)));
  ff_clear(&result);
  return write_changed_run(call);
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
