/*
 * A release: build, three tests, then a deployment that two different people must approve, then a
 * look whether it works. The first release does; the second does not, and its flow is cancelled.
 *
 *   cc deploy.c $(pkg-config --cflags --libs flowfabric) -o deploy && ./deploy
 */
#include "example.h"

static struct ff_id flow;

static void begin(void) {
  static const char *const names[] = {"build", "unit", "lint", "browser", "deploy", "verify"};
  static const char *const needs[][2] = {
      {"build", "unit"},  {"build", "lint"},     {"build", "browser"}, {"unit", "deploy"},
      {"lint", "deploy"}, {"browser", "deploy"}, {"deploy", "verify"}};
  struct ff_graph_member members[6];
  struct ff_graph_edge edges[7];
  for (int i = 0; i < 6; i++)
    members[i] = (struct ff_graph_member){.name = ff_text(names[i]),
                                          .execution_kind = ff_text(names[i]),
                                          .lane_id = ff_text("release")};
  for (int i = 0; i < 7; i++)
    edges[i] = (struct ff_graph_edge){ff_text(needs[i][0]), ff_text(needs[i][1]), {0}};
  ff_new_uuid(&flow);
  call(ff_create_flow_graph, NULL, .flow_id = ff_text(flow.text), .flow_kind = ff_text("release"),
       .namespace_ = ff_text("demo"), .members = {members, 6}, .edges = {edges, 7});
}

/* The operator's way to say yes: no token, but a name. */
static uint8_t approve(struct ff_str execution, struct ff_str waitpoint, const char *who,
                       const char *time) {
  struct ff_deliver_approval_signal_result result;
  call(ff_deliver_approval_signal, &result, .execution_id = execution,
       .lane_id = ff_text("release"), .waitpoint_id = waitpoint, .signal_name = ff_text("approved"),
       .source_identity = ff_text(who), .idempotency_suffix = ff_text(time));
  uint8_t effect = result.effect;
  ff_clear(&result);
  return effect;
}

static void ask_two_people(const struct ff_task *task) {
  struct ff_suspend_result waits =
      suspend(task->handle, "approval",
              "{\"Composite\":{\"kind\":\"Count\",\"n\":2,\"count_kind\":\"DistinctSources\","
              "\"matcher\":{\"ByName\":\"approved\"},\"waitpoints\":[\"approval\"]}}");
  struct ff_str id = ff_text(task->execution_id.text);
  struct ff_str at = ff_text(waits.details.waitpoint_id.text);
  const uint8_t enough = FF_signal_effect_resume_condition_satisfied;
  step(approve(id, at, "ann", "1") != enough, "ann approves, one more is needed");
  step(approve(id, at, "ann", "2") != enough, "ann approves again, which does not count");
  step(approve(id, at, "bob", "1") == enough, "bob approves, so the deployment resumes");
  ff_clear(&waits);
}

/* Does the next step of the flow; `verify` finds out whether the release works. */
static void work(const char *kind, bool works) {
  struct ff_claim_task_result claimed = claim("release");
  struct ff_handle handle = claimed.task.handle;
  if (strcmp(kind, "test") != 0) /* tests come in any order */
    step(ff_text_is(claimed.task.execution_kind, kind), "the next task is %s", kind);
  if (works)
    call(ff_complete, NULL, .handle = handle);
  else
    call(ff_fail, NULL, .handle = handle, .reason = ff_text("the service is not responding"));
  ff_clear(&claimed);
}

static void release(bool works, enum ff_flow_public_state wanted) {
  struct ff_describe_flow_result end;
  begin();
  work("build", true);
  for (int i = 0; i < 3; i++) work("test", true);
  struct ff_claim_task_result deployment = claim("release");
  ask_two_people(&deployment.task);
  work("deploy", true);
  work("verify", works);
  if (!works)
    call(ff_cancel_flow, NULL, .flow_id = ff_text(flow.text),
         .cancellation_policy = ff_text("cancel_all"), .reason = ff_text("the release is broken"));
  call(ff_describe_flow, &end, .flow_id = ff_text(flow.text));
  step(end.flow.public_flow_state == wanted && end.flow.members_alive == 0, "the release is %s",
       ff_word(FF_WORD_flow_public_state, wanted));
  ff_clear(&deployment);
  ff_clear(&end);
}

int main(void) {
  open_store("sqlite:deploy.db");
  release(true, FF_flow_public_state_completed);
  release(false, FF_flow_public_state_cancelled);
  ff_close(engine);
  return 0;
}
