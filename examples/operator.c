/*
 * An operator's morning: two tenants get a budget and a quota each; what is urgent goes first, what
 * has failed runs again, a flow that hangs is cancelled member by member; at the end, what has
 * happened to whom.
 *
 *   cc operator.c $(pkg-config --cflags --libs flowfabric) -o operator && ./operator
 */
#include "example.h"

enum { ACME, GLOBEX, HANGING, WAITING, COUNT };
static const char *const names[] = {"acme's report", "globex's report", "a hanging import",
                                    "a waiting import"};
static struct ff_id work[COUNT];
static struct ff_id flow;

/* The policy that binds a tenant's work to what the tenant may use. */
static void provision(const char *tenant, char *policy, size_t size) {
  struct ff_budget_limit limit = {ff_text("cents"), .hard_limit = 10000};
  struct ff_id budget, quota;
  ff_new_uuid(&budget);
  ff_new_uuid(&quota);
  call(ff_create_budget, NULL, .budget_id = ff_text(budget.text), .scope_type = ff_text("tenant"),
       .scope_id = ff_text(tenant), .limits = {&limit, 1});
  call(ff_create_quota_policy, NULL, .quota_policy_id = ff_text(quota.text), .max_concurrent = 2);
  snprintf(policy, size, "{\"budget_ids\":[\"%s\"],\"quota_policy_id\":\"%s\"}", budget.text,
           quota.text);
  step(true, "%s may spend 100.00 and run 2 at a time", tenant);
}

static void submit(int which, const char *lane, const char *policy, struct ff_str flow_id) {
  struct ff_submit_result submitted;
  call(ff_submit, &submitted, .lane_id = ff_text(lane), .policy = ff_text(policy),
       .flow_id = flow_id);
  work[which] = submitted.execution_id;
  ff_clear(&submitted);
}

static struct ff_str id(int which) { return ff_text(work[which].text); }

static struct ff_handle take(int which, const char *lane) {
  struct ff_claim_task_result claimed = claim(lane);
  struct ff_handle handle = claimed.task.handle;
  step(strcmp(claimed.task.execution_id.text, work[which].text) == 0, "the claimed run is %s",
       names[which]);
  ff_clear(&claimed);
  return handle;
}

static void reports(void) {
  char acme[160], globex[160];
  provision("acme", acme, sizeof acme);
  provision("globex", globex, sizeof globex);
  submit(ACME, "reports", acme, (struct ff_str){0});
  submit(GLOBEX, "reports", globex, (struct ff_str){0});
  call(ff_change_priority, NULL, .execution_id = id(GLOBEX), .new_priority = 100);
  struct ff_handle handle = take(GLOBEX, "reports");
  call(ff_fail, NULL, .handle = handle, .reason = ff_text("no paper"));
  call(ff_replay_execution, NULL, .execution_id = id(GLOBEX));
  step(true, "the run failed and is retried");
  for (int i = GLOBEX; i >= ACME; i--) {
    handle = take(i, "reports");
    call(ff_complete, NULL, .handle = handle);
  }
}

/* One member hangs, the other waits for somebody who never comes. */
static void imports(void) {
  struct ff_waitpoint_spec approval = {.matcher = {"approved", 8}};
  struct ff_list_pending_waitpoints_result pending;
  struct ff_cancel_flow_header_result sealed;
  struct ff_wait_for_flow_cancellation_result done;
  struct ff_str flow_id;
  ff_new_uuid(&flow);
  flow_id = ff_text(flow.text);
  call(ff_create_flow, NULL, .flow_id = flow_id, .flow_kind = ff_text("import"),
       .namespace_ = ff_text("demo"));
  for (int i = HANGING; i <= WAITING; i++) {
    submit(i, "imports", "", flow_id);
    call(ff_add_execution_to_flow, NULL, .flow_id = flow_id, .execution_id = id(i));
  }
  take(HANGING, "imports");
  call(ff_suspend_waitpoints, NULL, .handle = take(WAITING, "imports"),
       .waitpoints = {&approval, 1});
  call(ff_list_pending_waitpoints, &pending, .execution_id = id(WAITING));
  step(pending.entries.count == 1 &&
           ff_text_is(pending.entries.items[0].required_signal_names.items[0], "approved"),
       "the waiting import needs an approval");

  call(ff_cancel_flow_header, &sealed, .flow_id = flow_id,
       .cancellation_policy = ff_text("cancel_all"), .reason = ff_text("not today"));
  step(sealed.member_execution_ids.count == 2,
       "the flow starts no more runs; 2 runs remain to be cancelled");
  for (int i = HANGING; i <= WAITING; i++) {
    call(ff_cancel_execution, NULL, .execution_id = id(i), .reason = ff_text("not today"));
    call(ff_ack_cancel_member, NULL, .flow_id = flow_id, .execution_id = id(i));
  }
  call(ff_wait_for_flow_cancellation, &done, .flow_id = flow_id, .timeout_ms = 5000);
  step(done.outcome == FF_outcome_ok, "both runs and the flow are cancelled");
  ff_clear(&pending);
  ff_clear(&sealed);
  ff_clear(&done);
}

int main(void) {
  open_store("sqlite:operator.db");
  reports();
  imports();
  for (int i = 0; i < COUNT; i++) {
    struct ff_describe_execution_result end;
    struct ff_list_events_result events;
    call(ff_describe_execution, &end, .execution_id = id(i));
    call(ff_list_events, &events, .execution_id = id(i));
    step(end.execution.public_state ==
             (i < HANGING ? FF_public_state_completed : FF_public_state_cancelled),
         "%s: %s, attempts: %u, events: %zu", names[i],
         ff_word(FF_WORD_public_state, end.execution.public_state),
         end.execution.total_attempt_count, events.events.count);
    ff_clear(&end);
    ff_clear(&events);
  }
  ff_close(engine);
  return 0;
}
