/*
 * The fields of the arguments and results in invocation.h, in its order.
 */
#include "op/fields/fields.h"

#include "flowfabric/invocation.h"

extern const struct ff_struct op_struct_failure;
#define S struct ff_failure
STRUCT_TABLE(op_struct_failure, ff_failure, FIELD(S, TEXT, type), FIELD(S, TEXT, message),
             FIELD_JSON(S, details));
#undef S

extern const struct ff_struct op_struct_step_name;
#define S struct ff_step_name
STRUCT_TABLE(op_struct_step_name, ff_step_name, FIELD(S, TEXT, name), FIELD(S, TEXT, key));
#undef S

extern const struct ff_struct op_struct_history_step;
#define S struct ff_history_step
STRUCT_TABLE(op_struct_history_step, ff_history_step, FIELD(S, TEXT, name), FIELD(S, TEXT, key),
             FIELD_WORD(S, kind, step_kind), FIELD_WORD(S, state, history_state),
             FIELD(S, U64, seq), FIELD(S, BYTES, value), FIELD(S, TEXT, value_encoding),
             FIELD_OF(S, STRUCT, error, op_struct_failure), FIELD(S, U32, attempts),
             FIELD(S, ID, child_execution_id), FIELD(S, TEXT, signal), FIELD(S, TEXT, question),
             FIELD(S, TEXT, limit), FIELD(S, I64, began_at), FIELD(S, I64, ended_at),
             FIELD(S, I64, due_at));
#undef S

extern const struct ff_struct op_struct_history;
#define S struct ff_history
STRUCT_TABLE(op_struct_history, ff_history, FIELD(S, TEXT, id), FIELD(S, U64, last),
             FIELD_OF(S, LIST, steps, op_struct_history_step), FIELD(S, BOOL, complete));
#undef S

extern const struct ff_struct op_struct_invocation;
#define S struct ff_invocation
STRUCT_TABLE(op_struct_invocation, ff_invocation, FIELD_OF(S, STRUCT, task, op_struct_task),
             FIELD(S, TEXT, key), FIELD(S, ID, parent_execution_id),
             FIELD(S, TEXT, idempotency_prefix), FIELD(S, TEXT, trace),
             FIELD(S, I64, scheduled_for), FIELD(S, U32, batch), FIELD(S, U64, emitted),
             FIELD(S, STRS, limits), FIELD(S, U32, retried), FIELD(S, TEXT, cancel_requested),
             FIELD(S, U64, alone_ms), FIELD_OF(S, STRUCT, history, op_struct_history));
#undef S

extern const struct ff_struct op_struct_command;
#define S struct ff_command
STRUCT_TABLE(op_struct_command, ff_command, FIELD_WORD(S, type, command_type),
             FIELD(S, HANDLE, handle), FIELD(S, TEXT, name), FIELD(S, TEXT, key),
             FIELD(S, BYTES, value), FIELD(S, BOOL, has_started_after),
             FIELD(S, U64, started_after), FIELD(S, U64, took_ms), FIELD(S, BYTES, input),
             FIELD(S, BOOL, failed), FIELD_OF(S, STRUCT, error, op_struct_failure),
             FIELD(S, BOOL, final), FIELD(S, BOOL, has_retry_after_ms),
             FIELD(S, U64, retry_after_ms), FIELD(S, U32, attempt), FIELD(S, BOOL, has_retries),
             FIELD(S, U32, retries), FIELD_JSON(S, backoff), FIELD(S, TEXT, signal),
             FIELD(S, TEXT, question), FIELD(S, BOOL, has_duration_ms),
             FIELD_LENGTH(S, duration_ms), FIELD(S, I64, until), FIELD(S, TEXT, execution_kind),
             FIELD(S, TEXT, lane_id), FIELD(S, I32, priority), FIELD(S, PAIRS, tags),
             FIELD_POLICY(S, policy), FIELD(S, STRS, limits), FIELD(S, STRS, extra_limits),
             FIELD(S, TEXT, share), FIELD(S, TEXT, definition), FIELD(S, TEXT, trace),
             FIELD(S, BOOL, detached), FIELD(S, TEXT, unit), FIELD(S, U64, amount),
             FIELD(S, TEXT, text), FIELD(S, TEXT, id), FIELD(S, BOOL, has_percent),
             FIELD(S, U32, percent), FIELD(S, STRS, values), FIELD(S, U64, position),
             FIELD(S, U64, after), FIELD(S, U32, children), FIELD(S, BOOL, cancel_seen),
             FIELD(S, TEXT, cancelled), FIELD_OF(S, LIST, unused, op_struct_step_name),
             FIELD(S, U64, delay_ms));
#undef S

extern const struct ff_struct op_struct_command_slot;
#define S struct ff_command_slot
STRUCT_TABLE(op_struct_command_slot, ff_command_slot, FIELD(S, ERROR, error),
             FIELD(S, BOOL, lease_lost), FIELD_OF(S, STRUCT, step, op_struct_history_step),
             FIELD(S, BOOL, saved), FIELD(S, BOOL, acquired), FIELD(S, U64, used),
             FIELD(S, BOOL, has_budget), FIELD(S, U64, budget),
             FIELD_WORD(S, public_state, public_state), FIELD_WORD(S, action, reject_action),
             FIELD(S, TEXT, cancel_requested));
#undef S

#define S struct ff_apply_commands_args
STRUCT_TABLE(op_args_apply_commands, ff_apply_commands_args,
             FIELD_OF(S, LIST, commands, op_struct_command), FIELD(S, U32, max),
             FIELD(S, STRS, lane_ids), FIELD(S, STRS, kinds), FIELD(S, STRS, capabilities),
             FIELD(S, TEXT, worker_id), FIELD(S, TEXT, worker_instance_id),
             FIELD(S, U64, lease_ttl_ms), FIELD(S, U64, max_wait_ms), FIELD(S, TEXT, request_id),
             FIELD(S, BOOL, apart));
#undef S

#define S struct ff_apply_commands_result
STRUCT_TABLE(op_result_apply_commands, ff_apply_commands_result, FIELD_WORD(S, outcome, outcome),
             FIELD_OF(S, LIST, results, op_struct_command_slot),
             FIELD_OF(S, LIST, runs, op_struct_invocation));
#undef S

#define S struct ff_read_history_args
STRUCT_TABLE(op_args_read_history, ff_read_history_args, FIELD(S, HANDLE, handle),
             FIELD(S, TEXT, execution_id), FIELD(S, U64, after));
#undef S

#define S struct ff_read_history_result
STRUCT_TABLE(op_result_read_history, ff_read_history_result,
             FIELD_OF(S, STRUCT, history, op_struct_history));
#undef S

extern const struct ff_struct op_struct_watched_run;
#define S struct ff_watched_run
STRUCT_TABLE(op_struct_watched_run, ff_watched_run, FIELD(S, HANDLE, handle), FIELD(S, U64, after),
             FIELD(S, BOOL, cancel_seen), FIELD_OF(S, LIST, retrying, op_struct_step_name));
#undef S

extern const struct ff_struct op_struct_run_event;
#define S struct ff_run_event
STRUCT_TABLE(op_struct_run_event, ff_run_event, FIELD(S, U32, run),
             FIELD_WORD(S, type, run_event_type), FIELD_OF(S, STRUCT, step, op_struct_history_step),
             FIELD(S, TEXT, reason));
#undef S

#define S struct ff_watch_runs_args
STRUCT_TABLE(op_args_watch_runs, ff_watch_runs_args, FIELD_OF(S, LIST, runs, op_struct_watched_run),
             FIELD(S, U64, max_wait_ms));
#undef S

#define S struct ff_watch_runs_result
STRUCT_TABLE(op_result_watch_runs, ff_watch_runs_result,
             FIELD_OF(S, LIST, events, op_struct_run_event));
#undef S
