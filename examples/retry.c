/*
 * Work that always fails is tried as often as its policy says, and the last reason is kept. Then a
 * flow is cancelled with all that waits in it.
 *
 *   cc retry.c $(pkg-config --cflags --libs flowfabric) -o retry && ./retry
 */
#include "example.h"

/* Two retries, each 20 ms after the failure before it. */
static const char policy[] =
    "{\"retry_policy\":{\"max_retries\":2,\"backoff\":{\"type\":\"fixed\",\"delay_ms\":20}}}";

/* Claims it and fails; false when that was the last time. */
static bool fail_once(unsigned attempt) {
  struct ff_claim_task_result claimed = claim("retry");
  struct ff_fail_result failed;
  char reason[32];
  snprintf(reason, sizeof reason, "attempt %u failed", attempt);
  call(ff_fail, &failed, .handle = claimed.task.handle, .reason = ff_text(reason));
  bool again = failed.outcome == FF_outcome_retry_scheduled;
  ff_clear(&claimed);
  ff_clear(&failed);
  return again;
}

static void retries(void) {
  struct ff_submit_result submitted;
  struct ff_describe_execution_result end;
  unsigned attempts = 1;
  call(ff_submit, &submitted, .lane_id = ff_text("retry"), .policy = ff_text(policy));
  while (fail_once(attempts)) attempts++;
  call(ff_describe_execution, &end, .execution_id = ff_text(submitted.execution_id.text));
  const struct ff_execution *e = &end.execution;
  step(attempts == 3 && e->total_attempt_count == 3 && e->public_state == FF_public_state_failed,
       "the run failed permanently after 3 attempts");
  step(ff_text_is(e->failure_reason, "attempt 3 failed"), "the last failure reason is saved: %.*s",
       FF_SHOW(e->failure_reason));
  ff_clear(&submitted);
  ff_clear(&end);
}

static void cancels(void) {
  struct ff_create_flow_graph_result made;
  struct ff_cancel_flow_result cancelled;
  struct ff_describe_flow_result end;
  struct ff_server_time_ms_result now;
  struct ff_id flow;
  ff_new_uuid(&flow);
  call(ff_server_time_ms, &now);
  struct ff_graph_member members[] = {
      {.name = ff_text("tomorrow"), .delay_until = now.now_ms + 86400000},
      {.name = ff_text("next week"), .delay_until = now.now_ms + 7 * 86400000}};
  call(ff_create_flow_graph, &made, .flow_id = ff_text(flow.text),
       .flow_kind = ff_text("reminders"), .namespace_ = ff_text("demo"), .members = {members, 2});
  call(ff_cancel_flow, &cancelled, .flow_id = ff_text(flow.text),
       .cancellation_policy = ff_text("cancel_all"), .reason = ff_text("not needed"),
       .wait = FF_flow_wait_wait_timeout, .timeout_ms = 5000);
  step(cancelled.outcome == FF_outcome_cancelled && cancelled.member_execution_ids.count == 2,
       "the flow and its 2 runs are cancelled");
  call(ff_describe_flow, &end, .flow_id = ff_text(flow.text));
  step(end.flow.public_flow_state == FF_flow_public_state_cancelled &&
           end.flow.members_cancelled == 2,
       "neither run will start");
  ff_clear(&now);
  ff_clear(&made);
  ff_clear(&cancelled);
  ff_clear(&end);
}

int main(void) {
  open_store("sqlite:retry.db");
  retries();
  cancels();
  ff_close(engine);
  return 0;
}
