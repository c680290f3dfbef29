/*
 * The fields of the arguments and results in run.h.
 */
#include "op/fields/fields.h"

#define S struct ff_pending_approval
STRUCT_TABLE(op_struct_pending_approval, ff_pending_approval, FIELD(S, TEXT, name),
             FIELD(S, TEXT, key), FIELD(S, TEXT, question), FIELD(S, I64, asked_at),
             FIELD(S, I64, due_at));
#undef S

#define S struct ff_run_details
STRUCT_TABLE(op_struct_run_details, ff_run_details, FIELD_WORD(S, status, run_status),
             FIELD(S, TEXT, key), FIELD(S, ID, parent), FIELD(S, TEXT, queue),
             FIELD(S, TEXT, definition), FIELD(S, TEXT, trace), FIELD(S, TEXT, error_type),
             FIELD(S, TEXT, error_message), FIELD_JSON(S, error_details),
             FIELD_RARE(S, LIST, approvals, &op_struct_pending_approval), FIELD(S, TEXT, step_name),
             FIELD(S, TEXT, step_key), FIELD(S, TEXT, cause_type), FIELD(S, TEXT, cause_message),
             FIELD(S, U32, step_attempts), FIELD(S, U32, step_max_attempts),
             FIELD(S, U32, max_attempts), FIELD(S, U32, child_count), FIELD(S, TEXT, throttled_by),
             FIELD(S, STRS, limits), FIELD(S, TEXT, share), FIELD(S, I64, retained_until));
#undef S

#define S struct ff_run_ancestor
STRUCT_TABLE(op_struct_run_ancestor, ff_run_ancestor, FIELD(S, ID, execution_id),
             FIELD(S, TEXT, task), FIELD(S, TEXT, key));
#undef S

#define S struct ff_describe_run_args
STRUCT_TABLE(op_args_describe_run, ff_describe_run_args, FIELD(S, TEXT, execution_id),
             FIELD(S, BOOL, with_input), FIELD(S, BOOL, with_result),
             FIELD(S, BOOL, with_ancestors));
#undef S

#define S struct ff_describe_run_result
STRUCT_TABLE(op_result_describe_run, ff_describe_run_result, FIELD_WORD(S, outcome, outcome),
             FIELD_OF(S, STRUCT, execution, op_struct_execution),
             FIELD_OF(S, STRUCT, details, op_struct_run_details), FIELD(S, BYTES, input_payload),
             FIELD(S, TEXT, payload_encoding), FIELD(S, BYTES, result_payload),
             FIELD(S, TEXT, result_encoding),
             FIELD_RARE(S, LIST, ancestors, &op_struct_run_ancestor));
#undef S

#define S struct ff_submit_slot
STRUCT_TABLE(op_struct_submit_slot, ff_submit_slot, FIELD(S, ERROR, error),
             FIELD_WORD(S, outcome, outcome), FIELD(S, ID, execution_id),
             FIELD_WORD(S, public_state, public_state), FIELD_WORD(S, status, run_status));
#undef S

#define S struct ff_submit_many_args
STRUCT_TABLE(op_args_submit_many, ff_submit_many_args, FIELD_OF(S, LIST, items, op_args_submit));
#undef S

#define S struct ff_submit_many_result
STRUCT_TABLE(op_result_submit_many, ff_submit_many_result,
             FIELD_OF(S, LIST, slots, op_struct_submit_slot));
#undef S
