/*
 * Finds the groups in an index of ready runs, so that a list can merge them in creation order
 * without reading a whole backlog.
 */
#include "op/query/query.h"

/* The place in the group that a run would have if it was created at the same time as `at`. */
static struct execution position_in(const struct execution *group, const struct execution *at) {
  return (struct execution){.lane_id = group->lane_id,
                            .required_capabilities = group->required_capabilities,
                            .queue_id = group->queue_id,
                            .priority = group->priority,
                            .created_at = at->created_at,
                            .partition = at->partition,
                            .id = at->id};
}

static const struct execution before_all = {.created_at = -1},
                              after_all = {.created_at = INT64_MAX};

enum ff_rc ready_groups_find(struct tx *tx, enum index_id index, struct ready_groups *out) {
  struct execution from = {0};
  for (out->count = 0;; out->count++) {
    struct tx_scan scan;
    const void *record = NULL;
    TRY(tx_scan_open(tx, index, &from, out->count > 0, 1, &scan));
    TRY(tx_scan_next(&scan, &record));
    out->complete = !record;
    if (!record || out->count == READY_GROUPS_MAX) return FF_OK;
    out->first[out->count] = record;
    from = position_in(record, &after_all);
  }
}

enum ff_rc ready_group_open(struct tx *tx, enum index_id index, const struct execution *group,
                            const struct execution *start, bool backwards, uint32_t expect,
                            struct tx_scan *scan) {
  struct execution from = position_in(group, start ? start : backwards ? &after_all : &before_all);
  return (backwards ? tx_scan_open_backwards : tx_scan_open)(tx, index, &from, true, expect, scan);
}

bool ready_group_has(const struct execution *group, const struct execution *x) {
  if (x->priority != group->priority) return false;
  if (group->eligibility_state == FF_eligibility_state_eligible_in_turn)
    return uuid_equal(x->queue_id, group->queue_id);
  return text_equal(x->lane_id, group->lane_id) &&
         text_equal(x->required_capabilities, group->required_capabilities);
}
