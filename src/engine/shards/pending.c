/*
 * The routes that a sharded store rejects by name.
 */
#include "engine/shards/shards.h"

#define PENDING(route)                                                                           \
  enum ff_rc route_##route(struct routed_call *call) {                                            \
    return error_set(&call->error, FF_CODE_invalid_input,                                        \
                     "%s is not supported on a store with shards", op_infos[call->op].name);     \
  }

/* Reads of all shards */
PENDING(all)
PENDING(doctor)
PENDING(engine_stats)
PENDING(list_scanners)
PENDING(trim_retention)
PENDING(publish_event)
PENDING(why)

/* Limits, budgets and quotas */
PENDING(list_limits)
PENDING(read_quota_policy_limits)
PENDING(list_quota_policies)
