/*
 * The argument and result fields of the operations in run_stream.h.
 */
#include "op/fields/fields.h"

#define S struct ff_emit_events_args
STRUCT_TABLE(op_args_emit_events, ff_emit_events_args, FIELD(S, HANDLE, handle),
             FIELD(S, STRS, values), FIELD(S, U64, position), FIELD(S, TEXT, name),
             FIELD(S, TEXT, key), FIELD(S, U32, attempt));
#undef S

#define S struct ff_emit_events_result
STRUCT_TABLE(op_result_emit_events, ff_emit_events_result, FIELD(S, U32, appended),
             FIELD(S, TEXT, cancel_asked));
#undef S

extern const struct ff_struct op_struct_stream_event;
#define S struct ff_stream_event
STRUCT_TABLE(op_struct_stream_event, ff_stream_event, FIELD(S, U64, id), FIELD(S, TEXT, step),
             FIELD(S, TEXT, key), FIELD(S, TEXT, value), FIELD(S, U64, discard_from));
#undef S

#define S struct ff_read_run_stream_args
STRUCT_TABLE(op_args_read_run_stream, ff_read_run_stream_args, FIELD(S, TEXT, execution_id),
             FIELD(S, U64, after), FIELD(S, U32, limit), FIELD(S, U64, max_wait_ms),
             FIELD_SECRET(S, run_token));
#undef S

#define S struct ff_read_run_stream_result
STRUCT_TABLE(op_result_read_run_stream, ff_read_run_stream_result,
             FIELD_OF(S, LIST, events, op_struct_stream_event), FIELD(S, BOOL, ended),
             FIELD_WORD(S, status, run_status));
#undef S

#define S struct ff_create_run_token_args
STRUCT_TABLE(op_args_create_run_token, ff_create_run_token_args, FIELD(S, TEXT, execution_id),
             FIELD(S, U64, ttl_ms));
#undef S

#define S struct ff_create_run_token_result
STRUCT_TABLE(op_result_create_run_token, ff_create_run_token_result, FIELD_SECRET(S, run_token),
             FIELD(S, I64, expires_at));
#undef S
