/*
 * What operators see of the engine's work: counts of calls and commits.
 *
 * What operations count is added once their writes have taken effect, and before their callers are
 * answered: whoever has an answer finds it counted.
 */
#include "engine/executor/count.h"
#include "op/execution/internal_queue.h"

/* ---- claims (M-5) ---- */

/* Where the claims that name one lane have it. */
#define LANE_OF(op) [OP_##op] = offsetof(struct ff_##op##_args, lane_id)
static const uint32_t lane_at[OP_CALL_COUNT] = {
    LANE_OF(claim_for_worker),        LANE_OF(claim_execution),    LANE_OF(claim_resumed_execution),
    LANE_OF(claim_from_resume_grant), LANE_OF(claim_from_reclaim), LANE_OF(issue_grant_and_claim)};

void count_begin(struct call *call) {
  if (call->acquire.size || lane_at[call->op]) call->began_us = clock_monotonic_us();
}

/* Of a claim over several lanes the one that gave work, else the first. */
static struct ff_str lane_of(const struct call *call) {
  struct ff_str lane = {0};
  if (lane_at[call->op]) {
    memcpy(&lane, (const char *)call->args + lane_at[call->op], sizeof lane);
    return lane;
  }
  for (uint32_t i = 0; i < call->request_count; i++) {
    const struct request *r = &call->requests[i];
    const struct acquire_result *found = r->result;
    if (r->op == OP_acquire && r->rc == FF_OK && found->tasks.count)
      return found->tasks.items[0].lane_id;
  }
  return call->acquire.lane_ids.count ? call->acquire.lane_ids.items[0] : lane;
}

/* ---- calls ---- */

static void count_request(const struct request *r) {
  if (op_renews_handle(r->op) || r->op == OP_renew_lease) { /* M-6 */
    if (!r->refused)
      metric_add(METRIC_lease_renewal, 0, r->rc == FF_OK ? METRIC_renewal_ok : METRIC_renewal_err,
                 1);
  } else if (r->op == OP_register_lane && r->rc == FF_OK) {
    struct ff_str lane = ((const struct ff_register_lane_args *)r->args)->lane_id;
    if (!queue_is_internal(lane)) (void)metric_name(METRIC_LABEL_lane, lane);
  }
}

void count_call(const struct call *call, int64_t now_us) {
  for (uint32_t i = 0; i < call->request_count; i++) count_request(&call->requests[i]);
  if (call->began_us && !call->waits)
    metric_add(METRIC_claim, metric_name_known(METRIC_LABEL_lane, lane_of(call)), 0,
               (uint64_t)(now_us - call->began_us));
}

/* ---- commits ---- */

void count_batch(const struct overlay *overlay) {
  uint32_t count;
  const struct overlay_count *counts = overlay_counts(overlay, &count);
  struct ff_str text = {0}; /* the latest: the counts of one execution follow each other */
  unsigned name = 0;
  for (uint32_t i = 0; i < count; i++) {
    const struct overlay_count *c = &counts[i];
    if (metric_total_position(c->metric, c->word) >= 0) continue; /* stats_collect adds it */
    if (c->name.ptr != text.ptr) name = metric_name_of(c->metric, text = c->name);
    metric_add(c->metric, name, c->word, c->n);
  }
}
