/*
 * A quota: at most 2 starts a minute and 1 at a time. A scheduler of your own asks before it starts
 * something; work that is bound to the quota by its policy is let in by the engine, or says that it
 * waits.
 *
 *   cc admission.c $(pkg-config --cflags --libs flowfabric) -o admission && ./admission
 */
#include "example.h"

static struct ff_id quota;

static uint8_t ask(const struct ff_id *who, uint64_t *retry_after_ms) {
  struct ff_check_admission_result result;
  call(ff_check_admission, &result, .quota_policy_id = ff_text(quota.text),
       .execution_id = ff_text(who->text));
  uint8_t outcome = result.outcome;
  if (retry_after_ms) *retry_after_ms = result.retry_after_ms;
  ff_clear(&result);
  return outcome;
}

static void release(const struct ff_id *who) {
  call(ff_release_admission, NULL, .quota_policy_id = ff_text(quota.text),
       .execution_id = ff_text(who->text));
}

static uint64_t running(void) {
  struct ff_read_quota_policy_limits_result limits;
  call(ff_read_quota_policy_limits, &limits, .quota_policy_id = ff_text(quota.text));
  uint64_t count = limits.active_concurrency;
  ff_clear(&limits);
  return count;
}

static struct ff_id submit(void) {
  struct ff_submit_result result;
  char policy[FF_ID_MAX + 32];
  snprintf(policy, sizeof policy, "{\"quota_policy_id\":\"%s\"}", quota.text);
  call(ff_submit, &result, .lane_id = ff_text("calls"), .policy = ff_text(policy));
  struct ff_id id = result.execution_id;
  ff_clear(&result);
  return id;
}

static void cancel(const struct ff_id *who) {
  call(ff_cancel_execution, NULL, .execution_id = ff_text(who->text),
       .reason = ff_text("the example is over"));
}

int main(void) {
  struct ff_str worker = ff_text("worker-1");
  struct ff_claim_result claimed;
  struct ff_describe_execution_result waiting;
  struct ff_why_result why;
  uint64_t retry_after_ms;
  open_store("sqlite:admission.db");
  ff_new_uuid(&quota);
  call(ff_create_quota_policy, NULL, .quota_policy_id = ff_text(quota.text), .window_seconds = 60,
       .max_requests_per_window = 2, .max_concurrent = 1);
  struct ff_id first = submit(), second = submit(), third = submit();

  step(ask(&first, NULL) == FF_outcome_admitted, "the first run is admitted");
  step(ask(&first, NULL) == FF_outcome_already_admitted,
       "a repeated request does not use another slot");
  step(ask(&second, NULL) == FF_outcome_concurrency_exceeded,
       "the second run must wait: the concurrency limit is 1");
  release(&first);
  step(ask(&second, NULL) == FF_outcome_admitted,
       "the first run finished, so the second is admitted");
  release(&second);
  release(&second);
  step(running() == 0, "releasing a slot twice frees only one slot");
  step(ask(&third, &retry_after_ms) == FF_outcome_rate_exceeded && retry_after_ms > 0,
       "the third run must wait: the rate limit is 2 per minute");

  call(ff_claim, &claimed, .lane_id = ff_text("calls"), .worker_id = worker,
       .worker_instance_id = worker, .lease_ttl_ms = 30000);
  step(claimed.outcome == FF_outcome_none, "a worker cannot claim it either");
  call(ff_describe_execution, &waiting, .execution_id = ff_text(third.text));
  step(waiting.execution.blocking_reason == FF_blocking_reason_waiting_for_quota,
       "the third run reports waiting_for_quota");
  call(ff_why, &why, .execution_id = ff_text(third.text));
  step(why.reason == FF_why_reason_quota, "%.*s", FF_SHOW(why.sentence));
  cancel(&first);
  cancel(&second);
  cancel(&third);
  ff_clear(&claimed);
  ff_clear(&waiting);
  ff_clear(&why);
  ff_close(engine);
  return 0;
}
