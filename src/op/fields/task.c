/*
 * The layout of the arguments and results of the operations in flowfabric/task.h.
 */
#include "op/fields/fields.h"

extern const struct ff_struct op_struct_renew_item;

#define S struct ff_task_schedule
STRUCT_TABLE(op_struct_task_schedule, ff_task_schedule, FIELD(S, TEXT, cron), FIELD(S, TEXT, zone));
#undef S

#define S struct ff_task_definition
STRUCT_TABLE(op_struct_task_definition, ff_task_definition, FIELD(S, TEXT, name),
             FIELD(S, TEXT, definition), FIELD(S, TEXT, lane_id), FIELD(S, U32, retries),
             FIELD_JSON(S, backoff), FIELD(S, U64, timeout_ms), FIELD(S, U64, deadline_ms),
             FIELD(S, STRS, limits), FIELD(S, TEXT, share), FIELD_JSON(S, budget),
             FIELD_OF(S, LIST, schedules, op_struct_task_schedule), FIELD(S, U64, retention_ms),
             FIELD(S, U32, batch_size), FIELD(S, U64, batch_wait_ms), FIELD_JSON(S, input_schema));
#undef S

#define S struct ff_limit_definition
STRUCT_TABLE(op_struct_limit_definition, ff_limit_definition, FIELD(S, TEXT, name),
             FIELD(S, U32, running), FIELD(S, U32, open), FIELD(S, TEXT, per));
#undef S

#define S struct ff_neighbor
STRUCT_TABLE(op_struct_neighbor, ff_neighbor, FIELD(S, TEXT, worker_instance_id),
             FIELD(S, U32, pid), FIELD(S, TEXT, process_start));
#undef S

#define S struct ff_register_tasks_args
STRUCT_TABLE(op_args_register_tasks, ff_register_tasks_args, FIELD(S, TEXT, worker_instance_id),
             FIELD(S, TEXT, worker_id), FIELD(S, U64, liveness_ttl_ms), FIELD(S, TEXT, host),
             FIELD(S, TEXT, sdk), FIELD(S, U32, pid), FIELD(S, U32, slots), FIELD(S, TEXT, machine),
             FIELD(S, TEXT, process_start), FIELD(S, TEXT, app), FIELD(S, STRS, lanes),
             FIELD_OF(S, LIST, tasks, op_struct_task_definition),
             FIELD_OF(S, LIST, limits, op_struct_limit_definition), FIELD(S, BOOL, keep_schedules),
             FIELD(S, BOOL, keep_limits));
#undef S

#define S struct ff_register_tasks_result
STRUCT_TABLE(op_result_register_tasks, ff_register_tasks_result, FIELD_WORD(S, outcome, outcome),
             FIELD(S, I64, next_expiry_ms), FIELD(S, STRS, warnings),
             FIELD_OF(S, LIST, neighbors, op_struct_neighbor));
#undef S

#define S struct ff_lost_lease
STRUCT_TABLE(op_struct_lost_lease, ff_lost_lease, FIELD(S, U32, index));
#undef S

#define S struct ff_renew_worker_args
STRUCT_TABLE(op_args_renew_worker, ff_renew_worker_args, FIELD(S, TEXT, worker_instance_id),
             FIELD_OF(S, LIST, leases, op_struct_renew_item), FIELD(S, STRS, claims));
#undef S

#define S struct ff_renew_worker_result
STRUCT_TABLE(op_result_renew_worker, ff_renew_worker_result, FIELD_WORD(S, outcome, outcome),
             FIELD_OF(S, LIST, lost, op_struct_lost_lease));
#undef S

#define S struct ff_retire_worker_args
STRUCT_TABLE(op_args_retire_worker, ff_retire_worker_args, FIELD(S, TEXT, worker_instance_id),
             FIELD(S, BOOL, crashed));
#undef S

#define S struct ff_retire_worker_result
STRUCT_TABLE(op_result_retire_worker, ff_retire_worker_result, FIELD_WORD(S, outcome, outcome),
             FIELD(S, U32, reclaimed));
#undef S

#define S struct ff_task_deployment
STRUCT_TABLE(op_struct_task_deployment, ff_task_deployment, FIELD(S, TEXT, definition),
             FIELD(S, U32, workers));
#undef S

#define S struct ff_registered_task
STRUCT_TABLE(op_struct_registered_task, ff_registered_task,
             FIELD_OF(S, STRUCT, current, op_struct_task_definition), FIELD(S, TEXT, app),
             FIELD(S, I64, registered_at), FIELD(S, I64, updated_at), FIELD(S, I64, paused_at),
             FIELD(S, BOOL, lane_paused), FIELD(S, BOOL, orphaned),
             FIELD_OF(S, LIST, deployments, op_struct_task_deployment));
#undef S

#define S struct ff_list_tasks_args
STRUCT_TABLE(op_args_list_tasks, ff_list_tasks_args, FIELD(S, TEXT, name), FIELD(S, TEXT, cursor),
             FIELD(S, U32, limit));
#undef S

#define S struct ff_list_tasks_result
STRUCT_TABLE(op_result_list_tasks, ff_list_tasks_result,
             FIELD_OF(S, LIST, tasks, op_struct_registered_task), FIELD(S, TEXT, next_cursor));
#undef S

#define S struct ff_set_task_state_args
STRUCT_TABLE(op_args_set_task_state, ff_set_task_state_args, FIELD(S, TEXT, name),
             FIELD(S, TEXT, state));
#undef S

#define S struct ff_set_task_state_result
STRUCT_TABLE(op_result_set_task_state, ff_set_task_state_result, FIELD_WORD(S, outcome, outcome));
#undef S
