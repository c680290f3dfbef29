/*
 * How the arguments and results of the operations of step.h are laid out, in its order.
 */
#include "op/fields/fields.h"

#include "flowfabric/step.h"

extern const struct ff_struct op_struct_step;
#define S struct ff_step
STRUCT_TABLE(op_struct_step, ff_step, FIELD(S, TEXT, name), FIELD(S, TEXT, key),
             FIELD_WORD(S, state, step_state), FIELD(S, BYTES, result),
             FIELD(S, TEXT, result_encoding), FIELD(S, U64, result_size), FIELD(S, TEXT, reason),
             FIELD(S, TEXT, category), FIELD(S, U32, tries), FIELD(S, U32, attempt_index),
             FIELD(S, U64, saved), FIELD(S, U64, behind), FIELD(S, I64, began_at),
             FIELD(S, I64, ended_at), FIELD(S, I64, next_try_at), FIELD(S, I64, due_at),
             FIELD(S, TEXT, signal), FIELD(S, TEXT, question), FIELD(S, TEXT, sender),
             FIELD(S, ID, child_execution_id), FIELD(S, BOOL, unused));
#undef S

#define S struct ff_kept_steps
STRUCT_TABLE(op_struct_kept_steps, ff_kept_steps, FIELD(S, ID, execution_id),
             FIELD_OF(S, LIST, steps, op_struct_step), FIELD(S, BOOL, more), FIELD(S, U64, saved),
             FIELD(S, U32, generation), FIELD(S, TEXT, cancel_asked), FIELD(S, U64, alone_ms),
             FIELD(S, U32, deaths), FIELD(S, U64, next_signal));
#undef S

#define S struct ff_save_step_args
STRUCT_TABLE(op_args_save_step, ff_save_step_args, FIELD(S, HANDLE, handle), FIELD(S, TEXT, name),
             FIELD(S, TEXT, key), FIELD(S, BYTES, result), FIELD(S, TEXT, result_encoding),
             FIELD(S, U64, behind), FIELD(S, U64, took_ms), FIELD(S, BOOL, unused));
#undef S

#define S struct ff_save_step_result
STRUCT_TABLE(op_result_save_step, ff_save_step_result, FIELD_WORD(S, outcome, outcome),
             FIELD(S, I64, lease_expires_at), FIELD_OF(S, STRUCT, step, op_struct_step),
             FIELD(S, TEXT, cancel_asked));
#undef S

#define S struct ff_fail_step_args
STRUCT_TABLE(op_args_fail_step, ff_fail_step_args, FIELD(S, HANDLE, handle), FIELD(S, TEXT, name),
             FIELD(S, TEXT, key), FIELD(S, TEXT, reason), FIELD(S, TEXT, category),
             FIELD_JSON(S, retry_policy_json), FIELD(S, U32, tries), FIELD(S, BOOL, final),
             FIELD(S, U64, behind), FIELD(S, U64, took_ms), FIELD(S, BYTES, result),
             FIELD(S, TEXT, result_encoding));
#undef S

#define S struct ff_fail_step_result
STRUCT_TABLE(op_result_fail_step, ff_fail_step_result, FIELD_WORD(S, outcome, outcome),
             FIELD(S, U64, pause_ms), FIELD(S, I64, lease_expires_at),
             FIELD_OF(S, STRUCT, step, op_struct_step), FIELD(S, TEXT, cancel_asked),
             FIELD(S, BOOL, rate_limited));
#undef S

#define S struct ff_await_step_args
STRUCT_TABLE(op_args_await_step, ff_await_step_args, FIELD(S, HANDLE, handle), FIELD(S, TEXT, name),
             FIELD(S, TEXT, key), FIELD(S, TEXT, signal), FIELD(S, TEXT, question),
             FIELD(S, U64, wait_ms), FIELD(S, I64, until), FIELD(S, U64, behind),
             FIELD(S, BOOL, cleanup), FIELD(S, BOOL, stay), FIELD(S, U64, news),
             FIELD(S, U32, children));
#undef S

#define S struct ff_await_step_result
STRUCT_TABLE(op_result_await_step, ff_await_step_result, FIELD_WORD(S, outcome, outcome),
             FIELD(S, I64, lease_expires_at), FIELD_OF(S, STRUCT, step, op_struct_step),
             FIELD(S, TEXT, cancel_asked), FIELD(S, U64, news));
#undef S

#define S struct ff_send_signal_args
STRUCT_TABLE(op_args_send_signal, ff_send_signal_args, FIELD(S, TEXT, execution_id),
             FIELD(S, TEXT, name), FIELD(S, BYTES, payload), FIELD(S, TEXT, payload_encoding),
             FIELD(S, TEXT, sender), FIELD(S, TEXT, idempotency_key), FIELD(S, BOOL, answer),
             FIELD(S, TEXT, comment));
#undef S

#define S struct ff_send_signal_result
STRUCT_TABLE(op_result_send_signal, ff_send_signal_result, FIELD_WORD(S, outcome, outcome));
#undef S

#define S struct ff_start_child_args
STRUCT_TABLE(op_args_start_child, ff_start_child_args, FIELD(S, HANDLE, handle),
             FIELD(S, TEXT, name), FIELD(S, TEXT, key), FIELD(S, TEXT, lane_id),
             FIELD(S, TEXT, execution_kind), FIELD(S, BYTES, input_payload),
             FIELD(S, TEXT, payload_encoding), FIELD(S, I32, priority), FIELD(S, PAIRS, tags),
             FIELD_POLICY(S, policy), FIELD(S, BOOL, detached), FIELD(S, U64, behind),
             FIELD(S, STRS, limits), FIELD(S, STRS, extra_limits), FIELD(S, TEXT, share),
             FIELD(S, TEXT, definition), FIELD(S, TEXT, trace), FIELD(S, BOOL, inherit));
#undef S

#define S struct ff_start_child_result
STRUCT_TABLE(op_result_start_child, ff_start_child_result, FIELD_WORD(S, outcome, outcome),
             FIELD(S, I64, lease_expires_at), FIELD_OF(S, STRUCT, step, op_struct_step));
#undef S

#define S struct ff_await_children_args
STRUCT_TABLE(op_args_await_children, ff_await_children_args, FIELD(S, HANDLE, handle),
             FIELD(S, TEXT, name), FIELD(S, TEXT, key), FIELD(S, U32, open));
#undef S

#define S struct ff_await_children_result
STRUCT_TABLE(op_result_await_children, ff_await_children_result, FIELD_WORD(S, outcome, outcome),
             FIELD(S, U32, open), FIELD(S, I64, lease_expires_at));
#undef S

#define S struct ff_begin_again_args
STRUCT_TABLE(op_args_begin_again, ff_begin_again_args, FIELD(S, HANDLE, handle),
             FIELD(S, BYTES, input_payload), FIELD(S, BOOL, keep_input));
#undef S

#define S struct ff_begin_again_result
STRUCT_TABLE(op_result_begin_again, ff_begin_again_result, FIELD_WORD(S, outcome, outcome),
             FIELD(S, U32, generation));
#undef S

extern const struct ff_struct op_struct_wait;
#define S struct ff_wait
STRUCT_TABLE(op_struct_wait, ff_wait, FIELD(S, ID, execution_id), FIELD(S, TEXT, execution_kind),
             FIELD(S, TEXT, lane_id), FIELD_OF(S, STRUCT, step, op_struct_step),
             FIELD(S, I64, asked_at));
#undef S

#define S struct ff_list_waits_args
STRUCT_TABLE(op_args_list_waits, ff_list_waits_args, FIELD(S, BOOL, questions),
             FIELD(S, U32, limit));
#undef S

#define S struct ff_list_waits_result
STRUCT_TABLE(op_result_list_waits, ff_list_waits_result, FIELD_OF(S, LIST, waits, op_struct_wait),
             FIELD(S, BOOL, more));
#undef S

#define S struct ff_find_executions_args
STRUCT_TABLE(op_args_find_executions, ff_find_executions_args, FIELD(S, TEXT, idempotency_key),
             FIELD_AS(S, TEXT, namespace_, "namespace"), FIELD(S, TEXT, execution_kind));
#undef S

#define S struct ff_find_executions_result
STRUCT_TABLE(op_result_find_executions, ff_find_executions_result, FIELD(S, STRS, execution_ids));
#undef S

#define S struct ff_read_step_args
STRUCT_TABLE(op_args_read_step, ff_read_step_args, FIELD(S, TEXT, execution_id),
             FIELD(S, TEXT, name), FIELD(S, TEXT, key));
#undef S

#define S struct ff_read_step_result
STRUCT_TABLE(op_result_read_step, ff_read_step_result, FIELD_WORD(S, outcome, outcome),
             FIELD_OF(S, STRUCT, step, op_struct_step), FIELD(S, U32, generation),
             FIELD(S, U32, step_count));
#undef S

#define S struct ff_list_steps_args
STRUCT_TABLE(op_args_list_steps, ff_list_steps_args, FIELD(S, TEXT, execution_id),
             FIELD(S, TEXT, after_name), FIELD(S, TEXT, after_key), FIELD(S, U32, limit),
             FIELD(S, TEXT, omit));
#undef S

extern const struct ff_struct op_struct_step_detail;
#define S struct ff_step_detail
STRUCT_TABLE(op_struct_step_detail, ff_step_detail, FIELD_WORD(S, state, history_state),
             FIELD_JSON(S, error_details), FIELD(S, TEXT, comment));
#undef S

#define S struct ff_list_steps_result
STRUCT_TABLE(op_result_list_steps, ff_list_steps_result, FIELD_OF(S, LIST, steps, op_struct_step),
             FIELD(S, BOOL, more), FIELD(S, U32, generation), FIELD(S, TEXT, cancel_asked),
             FIELD_RARE(S, LIST, details, &op_struct_step_detail));
#undef S
