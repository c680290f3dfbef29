/*
 * The fields of the arguments and results in operate.h.
 */
#include "op/fields/fields.h"

#define S struct ff_run_group
STRUCT_TABLE(op_struct_run_group, ff_run_group, FIELD_WORD(S, status, run_status),
             FIELD(S, TEXT, task), FIELD(S, TEXT, queue), FIELD(S, TEXT, error_type),
             FIELD(S, TEXT, throttled_by), FIELD(S, U32, count), FIELD(S, U32, children),
             FIELD(S, BOOL, more), FIELD(S, I64, oldest_at), FIELD(S, I64, latest_at),
             FIELD(S, TEXT, message));
#undef S

#define S struct ff_count_runs_args
STRUCT_TABLE(op_args_count_runs, ff_count_runs_args,
             FIELD_OF(S, STRUCT, filter, op_args_query_executions));
#undef S

#define S struct ff_count_runs_result
STRUCT_TABLE(op_result_count_runs, ff_count_runs_result,
             FIELD_OF(S, LIST, groups, op_struct_run_group), FIELD(S, STRS, more));
#undef S

#define S struct ff_planned_step
STRUCT_TABLE(op_struct_planned_step, ff_planned_step, FIELD(S, TEXT, name), FIELD(S, TEXT, key),
             FIELD(S, TEXT, status), FIELD(S, U32, count));
#undef S

#define S struct ff_planned_run
STRUCT_TABLE(op_struct_planned_run, ff_planned_run, FIELD(S, ID, execution_id),
             FIELD(S, ID, parent), FIELD(S, TEXT, task), FIELD(S, TEXT, key),
             FIELD(S, TEXT, action), FIELD(S, TEXT, reason), FIELD(S, U32, kept),
             FIELD(S, U32, repeated), FIELD_OF(S, LIST, kept_steps, op_struct_planned_step),
             FIELD_OF(S, LIST, repeated_steps, op_struct_planned_step));
#undef S

#define S struct ff_preview_retry_args
STRUCT_TABLE(op_args_preview_retry, ff_preview_retry_args, FIELD(S, TEXT, execution_id),
             FIELD(S, TEXT, from_step), FIELD(S, TEXT, from_key), FIELD(S, BOOL, fresh),
             FIELD(S, BOOL, keep));
#undef S

#define S struct ff_preview_retry_result
STRUCT_TABLE(op_result_preview_retry, ff_preview_retry_result, FIELD(S, U32, kept),
             FIELD(S, U32, repeated), FIELD(S, TEXT, from_step), FIELD(S, TEXT, from_key),
             FIELD_OF(S, LIST, runs, op_struct_planned_run), FIELD(S, BOOL, more));
#undef S

#define S struct ff_retry_now_args
STRUCT_TABLE(op_args_retry_now, ff_retry_now_args, FIELD(S, TEXT, execution_id));
#undef S

#define S struct ff_retry_now_result
STRUCT_TABLE(op_result_retry_now, ff_retry_now_result, FIELD_WORD(S, outcome, outcome));
#undef S

#define S struct ff_step_attempt
STRUCT_TABLE(op_struct_step_attempt, ff_step_attempt, FIELD(S, U32, attempt),
             FIELD_WORD(S, status, history_state), FIELD(S, BOOL, superseded),
             FIELD(S, I64, started_at), FIELD(S, I64, finished_at), FIELD(S, TEXT, error_type),
             FIELD(S, TEXT, error_message), FIELD(S, BYTES, result),
             FIELD(S, TEXT, result_encoding), FIELD(S, U64, result_size));
#undef S

#define S struct ff_list_step_attempts_args
STRUCT_TABLE(op_args_list_step_attempts, ff_list_step_attempts_args, FIELD(S, TEXT, execution_id),
             FIELD(S, TEXT, name), FIELD(S, TEXT, key));
#undef S

#define S struct ff_list_step_attempts_result
STRUCT_TABLE(op_result_list_step_attempts, ff_list_step_attempts_result, FIELD(S, BYTES, input),
             FIELD_OF(S, LIST, attempts, op_struct_step_attempt));
#undef S

#define S struct ff_approval
STRUCT_TABLE(op_struct_approval, ff_approval, FIELD(S, ID, execution_id), FIELD(S, TEXT, task),
             FIELD(S, TEXT, run_key), FIELD(S, TEXT, name), FIELD(S, TEXT, key),
             FIELD(S, TEXT, question), FIELD(S, I64, asked_at), FIELD(S, I64, due_at),
             FIELD(S, I64, answered_at), FIELD(S, TEXT, answer), FIELD(S, TEXT, by),
             FIELD(S, TEXT, comment));
#undef S

#define S struct ff_list_approvals_args
STRUCT_TABLE(op_args_list_approvals, ff_list_approvals_args, FIELD(S, TEXT, state),
             FIELD(S, U32, limit));
#undef S

#define S struct ff_list_approvals_result
STRUCT_TABLE(op_result_list_approvals, ff_list_approvals_result,
             FIELD_OF(S, LIST, approvals, op_struct_approval), FIELD(S, BOOL, more));
#undef S
