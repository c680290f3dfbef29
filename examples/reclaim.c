/*
 * A worker dies in the middle of an incident and nobody notices but the clock. A supervisor sees
 * the lost lease and lets another worker take over, twice and no more; the first one comes back too
 * late. (Without `"off"` the engine does this by itself.)
 *
 *   cc reclaim.c $(pkg-config --cflags --libs flowfabric) -o reclaim && ./reclaim
 */
#include "example.h"

static const char policy[] = "{\"max_reclaim_count\":2,\"auto_reclaim_delay_ms\":\"off\"}";
static struct ff_id incident;

/* Returns when the holder has let the lease run out. */
static void wait_for_loss(void) {
  struct ff_wait_execution_result seen = {0};
  do {
    uint64_t version = seen.execution.version;
    ff_clear(&seen);
    call(ff_wait_execution, &seen, .execution_id = ff_text(incident.text), .until_change = true,
         .after_version = version, .timeout_ms = 10000);
    if (seen.outcome != FF_outcome_ok) step(false, "the lease expires");
  } while (seen.execution.ownership_state != FF_ownership_state_lease_expired_reclaimable);
  step(true, "the lease expired, so the incident has no worker");
  ff_clear(&seen);
}

/* The supervisor gives the right to take over. */
static uint8_t grant(const char *worker) {
  struct ff_issue_reclaim_grant_result granted;
  call(ff_issue_reclaim_grant, &granted, .execution_id = ff_text(incident.text),
       .worker_id = ff_text(worker), .worker_instance_id = ff_text(worker),
       .lane_id = ff_text("incidents"), .grant_ttl_ms = 10000);
  uint8_t outcome = granted.outcome;
  ff_clear(&granted);
  return outcome;
}

/* The worker uses it, and dies as well. */
static void take_over(const char *worker, uint32_t attempt) {
  struct ff_reclaim_execution_result taken;
  struct ff_id lease, attempt_id;
  ff_new_uuid(&lease);
  ff_new_uuid(&attempt_id);
  call(ff_reclaim_execution, &taken, .execution_id = ff_text(incident.text),
       .worker_id = ff_text(worker), .worker_instance_id = ff_text(worker),
       .lane_id = ff_text("incidents"), .lease_id = ff_text(lease.text),
       .attempt_id = ff_text(attempt_id.text), .lease_ttl_ms = 100);
  step(taken.outcome == FF_outcome_claimed && taken.claimed.attempt_index == attempt &&
           taken.claimed.lease_epoch == attempt + 1,
       "%s takes over: attempt %u, lease epoch %u", worker, attempt, attempt + 1);
  ff_clear(&taken);
}

int main(void) {
  struct ff_submit_result submitted;
  struct ff_claim_result claimed;
  struct ff_describe_execution_result end;
  open_store("sqlite:reclaim.db");
  call(ff_submit, &submitted, .lane_id = ff_text("incidents"), .policy = ff_text(policy));
  incident = submitted.execution_id;
  call(ff_claim, &claimed, .lane_id = ff_text("incidents"), .worker_id = ff_text("ann"),
       .worker_instance_id = ff_text("ann"), .lease_ttl_ms = 1000);
  struct ff_frame_input steps[] = {{.bytes = {"restarted the database", 22}},
                                   {.bytes = {"it is still slow", 16}}};
  call(ff_append_frames, NULL, .handle = claimed.handle, .frames = {steps, 2});
  step(true, "ann works on the incident, logs 2 steps and then stops responding");

  wait_for_loss();
  step(grant("bob") == FF_outcome_granted, "the supervisor offers the incident to bob");
  take_over("bob", 1);
  wait_for_loss();
  step(grant("cid") == FF_outcome_granted, "the supervisor offers the incident to cid");
  take_over("cid", 2);
  enum ff_rc rc = ff_complete(engine, FF_WITH(complete, .handle = claimed.handle), NULL, &error);
  step(rc != FF_OK, "ann returns and tries to complete it: rejected with %s",
       ff_code_name(error.code));
  wait_for_loss();
  step(grant("dan") == FF_outcome_reclaim_cap_exceeded,
       "dan cannot take over: the limit is two takeovers");
  call(ff_describe_execution, &end, .execution_id = ff_text(incident.text));
  step(end.execution.public_state == FF_public_state_failed, "the run failed: %.*s",
       FF_SHOW(end.execution.failure_reason));
  ff_clear(&submitted);
  ff_clear(&claimed);
  ff_clear(&end);
  ff_close(engine);
  return 0;
}
