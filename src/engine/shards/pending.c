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
PENDING(create_budget)
PENDING(update_budget_limits)
PENDING(reset_budget)
PENDING(delete_budget)
PENDING(get_budget_status)
PENDING(list_budgets)
PENDING(read_budget_usage_and_limits)
PENDING(report_usage)
PENDING(report_usage_admin)
PENDING(record_spend)
PENDING(list_spend)
PENDING(release_budget)
PENDING(reconcile_budget_counters)
PENDING(set_limit)
PENDING(delete_limit)
PENDING(list_limits)
PENDING(create_quota_policy)
PENDING(update_quota_policy)
PENDING(delete_quota_policy)
PENDING(check_admission)
PENDING(release_admission)
PENDING(read_quota_policy_limits)
PENDING(list_quota_policies)
PENDING(reconcile_quota_counters)
