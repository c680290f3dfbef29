/*
 * How the arguments and results of the operations of calendar.h are laid out, in its order.
 */
#include "op/fields/fields.h"

extern const struct ff_struct op_struct_schedule, op_struct_schedule_skip;

#define NAMED(S) FIELD_AS(S, TEXT, namespace_, "namespace"), FIELD(S, TEXT, name)

#define S struct ff_put_schedule_args
STRUCT_TABLE(op_args_put_schedule, ff_put_schedule_args, NAMED(S), FIELD(S, TEXT, expression),
             FIELD(S, TEXT, zone), FIELD(S, TEXT, lane_id), FIELD(S, TEXT, execution_kind),
             FIELD(S, BYTES, input_payload), FIELD(S, TEXT, payload_encoding),
             FIELD(S, I32, priority), FIELD(S, TEXT, creator_identity), FIELD(S, PAIRS, tags),
             FIELD_POLICY(S, policy), FIELD_WORD(S, missed, schedule_missed),
             FIELD_WORD(S, overlap, schedule_overlap), FIELD(S, U64, jitter_ms),
             FIELD(S, TEXT, source));
#undef S

#define S struct ff_put_schedule_result
STRUCT_TABLE(op_result_put_schedule, ff_put_schedule_result, FIELD_WORD(S, outcome, outcome),
             FIELD(S, I64, next_at));
#undef S

#define S struct ff_schedule
STRUCT_TABLE(op_struct_schedule, ff_schedule, NAMED(S), FIELD(S, TEXT, expression),
             FIELD(S, TEXT, zone), FIELD(S, TEXT, lane_id), FIELD(S, TEXT, execution_kind),
             FIELD(S, BYTES, input_payload), FIELD(S, TEXT, payload_encoding),
             FIELD(S, I32, priority), FIELD(S, TEXT, creator_identity), FIELD(S, PAIRS, tags),
             FIELD_POLICY(S, policy), FIELD_WORD(S, missed, schedule_missed),
             FIELD_WORD(S, overlap, schedule_overlap), FIELD(S, U64, jitter_ms),
             FIELD(S, TEXT, source), FIELD(S, I64, created_at), FIELD(S, I64, updated_at),
             FIELD(S, I64, next_at), FIELD(S, I64, paused_at), FIELD(S, TEXT, note),
             FIELD(S, ID, execution_id), FIELD(S, I64, run_at), FIELD(S, U32, waiting),
             FIELD(S, U64, run_count), FIELD(S, U64, missed_count), FIELD(S, U64, overlap_count),
             FIELD(S, U64, paused_count), FIELD(S, U64, refused_count));
#undef S

#define S struct ff_schedule_skip
STRUCT_TABLE(op_struct_schedule_skip, ff_schedule_skip, FIELD(S, I64, at), FIELD(S, TEXT, reason),
             FIELD(S, I64, from), FIELD(S, I64, until), FIELD(S, U32, count));
#undef S

#define S struct ff_get_schedule_args
STRUCT_TABLE(op_args_get_schedule, ff_get_schedule_args, NAMED(S));
#undef S

#define S struct ff_get_schedule_result
STRUCT_TABLE(op_result_get_schedule, ff_get_schedule_result,
             FIELD_OF(S, STRUCT, schedule, op_struct_schedule),
             FIELD_OF(S, LIST, skips, op_struct_schedule_skip));
#undef S

#define S struct ff_list_schedules_args
STRUCT_TABLE(op_args_list_schedules, ff_list_schedules_args,
             FIELD_AS(S, TEXT, namespace_, "namespace"), FIELD(S, TEXT, cursor),
             FIELD(S, U32, limit));
#undef S

#define S struct ff_list_schedules_result
STRUCT_TABLE(op_result_list_schedules, ff_list_schedules_result,
             FIELD_OF(S, LIST, schedules, op_struct_schedule), FIELD(S, TEXT, next_cursor),
             FIELD(S, STRS, orphaned));
#undef S

#define S struct ff_pause_schedule_args
STRUCT_TABLE(op_args_pause_schedule, ff_pause_schedule_args, NAMED(S), FIELD(S, TEXT, note));
#undef S

#define S struct ff_pause_schedule_result
STRUCT_TABLE(op_result_pause_schedule, ff_pause_schedule_result, FIELD_WORD(S, outcome, outcome));
#undef S

#define S struct ff_resume_schedule_args
STRUCT_TABLE(op_args_resume_schedule, ff_resume_schedule_args, NAMED(S), FIELD(S, BOOL, make_up));
#undef S

#define S struct ff_resume_schedule_result
STRUCT_TABLE(op_result_resume_schedule, ff_resume_schedule_result, FIELD_WORD(S, outcome, outcome));
#undef S

#define S struct ff_run_schedule_args
STRUCT_TABLE(op_args_run_schedule, ff_run_schedule_args, NAMED(S));
#undef S

#define S struct ff_run_schedule_result
STRUCT_TABLE(op_result_run_schedule, ff_run_schedule_result, FIELD_WORD(S, outcome, outcome),
             FIELD(S, ID, execution_id));
#undef S

#define S struct ff_backfill_schedule_args
STRUCT_TABLE(op_args_backfill_schedule, ff_backfill_schedule_args, NAMED(S), FIELD(S, I64, from),
             FIELD(S, I64, until));
#undef S

#define S struct ff_backfill_schedule_result
STRUCT_TABLE(op_result_backfill_schedule, ff_backfill_schedule_result,
             FIELD_WORD(S, outcome, outcome));
#undef S

#define S struct ff_delete_schedule_args
STRUCT_TABLE(op_args_delete_schedule, ff_delete_schedule_args, NAMED(S));
#undef S

#define S struct ff_delete_schedule_result
STRUCT_TABLE(op_result_delete_schedule, ff_delete_schedule_result, FIELD_WORD(S, outcome, outcome));
#undef S
