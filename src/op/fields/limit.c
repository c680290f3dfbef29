/*
 * How the arguments and results of the operations of limit.h are laid out, in its order.
 */
#include "op/fields/fields.h"

#define S struct ff_set_limit_args
STRUCT_TABLE(op_args_set_limit, ff_set_limit_args, FIELD(S, TEXT, limit), FIELD(S, U32, running),
             FIELD(S, U32, open), FIELD(S, TEXT, per));
#undef S

#define S struct ff_set_limit_result
STRUCT_TABLE(op_result_set_limit, ff_set_limit_result, FIELD_WORD(S, outcome, outcome));
#undef S

#define S struct ff_delete_limit_args
STRUCT_TABLE(op_args_delete_limit, ff_delete_limit_args, FIELD(S, TEXT, limit));
#undef S

#define S struct ff_delete_limit_result
STRUCT_TABLE(op_result_delete_limit, ff_delete_limit_result, FIELD_WORD(S, outcome, outcome));
#undef S

#define S struct ff_limit
extern const struct ff_struct op_struct_limit;
STRUCT_TABLE(op_struct_limit, ff_limit, FIELD(S, TEXT, limit), FIELD(S, BOOL, defined),
             FIELD(S, BOOL, inherited), FIELD(S, U32, max_running), FIELD(S, U32, max_open),
             FIELD(S, TEXT, per), FIELD(S, U32, running), FIELD(S, U32, open),
             FIELD(S, BOOL, waits), FIELD(S, I64, room_at), FIELD(S, TEXT, waiting_lane_id),
             FIELD(S, TEXT, waiting_share));
#undef S

#define S struct ff_list_limits_args
STRUCT_TABLE(op_args_list_limits, ff_list_limits_args, FIELD(S, TEXT, cursor),
             FIELD(S, U32, limit));
#undef S

#define S struct ff_list_limits_result
STRUCT_TABLE(op_result_list_limits, ff_list_limits_result,
             FIELD_OF(S, LIST, limits, op_struct_limit), FIELD(S, TEXT, next_cursor));
#undef S

#define S struct ff_set_share_args
STRUCT_TABLE(op_args_set_share, ff_set_share_args, FIELD(S, TEXT, lane_id), FIELD(S, TEXT, share),
             FIELD(S, U32, weight));
#undef S

#define S struct ff_set_share_result
STRUCT_TABLE(op_result_set_share, ff_set_share_result, FIELD_WORD(S, outcome, outcome));
#undef S
