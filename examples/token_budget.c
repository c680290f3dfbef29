/*
 * Five agents share a budget of tokens: 1,200 and not one more, a warning from 800 on. They say
 * what they use as they go. The first one that would go beyond fails, nobody else is let in, and
 * what has not begun is cancelled.
 *
 *   cc token_budget.c $(pkg-config --cflags --libs flowfabric) -o token_budget && ./token_budget
 */
#include "example.h"

enum { AGENTS = 5, ANSWERS = 5, TOKENS = 90 };
static struct ff_id flow, budget;

/* The budget is that of the flow: it binds every member. */
static void begin(void) {
  struct ff_budget_limit limit = {ff_text("tokens"), .hard_limit = 1200, .soft_limit = 800};
  struct ff_graph_member agents[AGENTS];
  char names[AGENTS][24];
  ff_new_uuid(&flow);
  ff_new_uuid(&budget);
  call(ff_create_budget, NULL, .budget_id = ff_text(budget.text), .scope_type = ff_text("flow"),
       .scope_id = ff_text(flow.text), .limits = {&limit, 1});
  for (int i = 0; i < AGENTS; i++) {
    snprintf(names[i], sizeof names[i], "agent %d", i + 1);
    agents[i] = (struct ff_graph_member){.name = ff_text(names[i]), .lane_id = ff_text("agents")};
  }
  call(ff_create_flow_graph, NULL, .flow_id = ff_text(flow.text), .flow_kind = ff_text("research"),
       .namespace_ = ff_text("demo"), .members = {agents, AGENTS});
}

/* Each report carries a key: sent twice, after a lost reply say, it counts once. */
static uint8_t report(const struct ff_task *task, int answer) {
  struct ff_budget_amount tokens = {ff_text("tokens"), TOKENS};
  struct ff_report_usage_result result;
  uint8_t first = FF_outcome_none;
  char key[FF_ID_MAX + 16];
  snprintf(key, sizeof key, "%s %d", task->attempt_id.text, answer);
  for (int sent = 0; sent < 2; sent++) {
    call(ff_report_usage, &result, .handle = task->handle, .budget_id = ff_text(budget.text),
         .custom = {&tokens, 1}, .dedup_key = ff_text(key));
    if (sent == 0) first = result.outcome;
    if (first == FF_outcome_hard_breach) sent = 2; /* refused: nothing to repeat */
    if (sent == 1 && result.outcome != FF_outcome_already_applied)
      step(false, "a repeated report is counted once");
    ff_clear(&result);
  }
  return first;
}

/* One agent from beginning to end. False: there was none to claim. */
static bool work(void) {
  struct ff_str lane = ff_text("agents"), worker = ff_text("worker-1");
  struct ff_claim_task_result claimed;
  call(ff_claim_task, &claimed, .lane_ids = {&lane, 1}, .worker_id = worker,
       .worker_instance_id = worker, .lease_ttl_ms = 30000);
  bool found = claimed.outcome == FF_outcome_claimed, warned = false, broke = false;
  for (int answer = 0; found && !broke && answer < ANSWERS; answer++) {
    uint8_t outcome = report(&claimed.task, answer);
    warned |= outcome == FF_outcome_soft_breach;
    broke = outcome == FF_outcome_hard_breach;
  }
  if (broke)
    call(ff_fail, NULL, .handle = claimed.task.handle, .reason = ff_text("out of tokens"),
         .detail = ff_text("budget_hard_breach"), .failure_class = FF_failure_class_permanent);
  else if (found)
    call(ff_complete, NULL, .handle = claimed.task.handle);
  if (found)
    printf("an agent %s%s\n", broke ? "failed: out of tokens" : "completed",
           warned ? " (after a soft limit warning)" : "");
  ff_clear(&claimed);
  return found;
}

int main(void) {
  struct ff_get_budget_status_result used;
  struct ff_cancel_flow_result cancelled;
  struct ff_describe_flow_result end;
  int begun = 0;
  open_store("sqlite:token_budget.db");
  begin();
  while (work()) begun++;
  step(begun == 3, "3 of 5 agents started, and the budget blocks the other 2");
  call(ff_get_budget_status, &used, .budget_id = ff_text(budget.text));
  step(used.usage.count == 1 && used.usage.items[0].amount == 13 * TOKENS && used.exhausted,
       "13 responses of 90 tokens were each counted once");
  call(ff_cancel_flow, &cancelled, .flow_id = ff_text(flow.text),
       .cancellation_policy = ff_text("cancel_pending"), .reason = ff_text("out of tokens"),
       .wait = FF_flow_wait_wait_indefinite);
  call(ff_describe_flow, &end, .flow_id = ff_text(flow.text));
  step(end.flow.members_completed == 2 && end.flow.members_failed == 1 &&
           end.flow.members_cancelled == 2,
       "the flow is cancelled: 2 agents completed, 1 failed, 2 never started");
  ff_clear(&used);
  ff_clear(&cancelled);
  ff_clear(&end);
  ff_close(engine);
  return 0;
}
