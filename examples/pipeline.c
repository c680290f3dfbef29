/*
 * A recording is transcribed, summarised and indexed, each by a worker that can do it. When there
 * is none, the work says so and waits for one. A summary is reviewed first, and no more people may
 * follow a stream than the store allows.
 *
 *   cc pipeline.c $(pkg-config --cflags --libs flowfabric) -o pipeline && ./pipeline
 *
 * A server that it is to run against wants FF_MAX_CONCURRENT_STREAM_OPS=2 as well.
 */
#include "example.h"

#include <stdatomic.h>
#include <time.h>

static struct ff_id flow;
static struct ff_graph_ids steps;

#define NEEDS(capability) \
  ff_text("{\"routing_requirements\":{\"required_capabilities\":[\"" capability "\"]}}")

static struct ff_create_flow_graph_result begin(void) {
  struct ff_str lane = ff_text("media");
  struct ff_graph_member members[] = {
      {.name = ff_text("transcribe"), .lane_id = lane, .policy = NEEDS("speech")},
      {.name = ff_text("summarise"), .lane_id = lane, .policy = NEEDS("language")},
      {.name = ff_text("index"), .lane_id = lane, .policy = NEEDS("vectors")}};
  struct ff_graph_edge edges[] = {{members[0].name, members[1].name, ff_text("result")},
                                  {members[1].name, members[2].name, ff_text("result")}};
  struct ff_create_flow_graph_result made;
  ff_new_uuid(&flow);
  call(ff_create_flow_graph, &made, .flow_id = ff_text(flow.text), .flow_kind = ff_text("media"),
       .namespace_ = ff_text("demo"), .members = {members, 3}, .edges = {edges, 2});
  steps = made.execution_ids;
  return made;
}

/* A worker that can do one thing asks for work. */
static struct ff_claim_task_result claim_for(const char *capability, uint64_t max_wait_ms) {
  struct ff_str lane = ff_text("media"), can = ff_text(capability);
  struct ff_claim_task_result claimed;
  call(ff_claim_task, &claimed, .lane_ids = {&lane, 1}, .capabilities = {&can, 1}, .worker_id = can,
       .worker_instance_id = can, .lease_ttl_ms = 30000, .max_wait_ms = max_wait_ms);
  step((claimed.outcome == FF_outcome_claimed) == (max_wait_ms > 0),
       "a worker with the capability %s finds %s",
       capability, max_wait_ms ? "a run" : "no run");
  return claimed;
}

static void complete(struct ff_claim_task_result *claimed, const char *result) {
  call(ff_complete, NULL, .handle = claimed->task.handle,
       .result_payload = {result, strlen(result)});
  ff_clear(claimed);
}

static atomic_int refused;

static void heard(void *user, enum ff_rc rc, struct ff_tail_stream_result *result,
                  const struct ff_error *why) {
  (void)user, (void)result, (void)why;
  if (rc == FF_RESOURCE_EXHAUSTED) refused++;
}

/* Three want to follow the stream; they wait in the engine, no thread waits with them. */
static void follow(struct ff_str id) {
  for (int i = 0; i < 3; i++) {
    enum ff_rc rc =
        ff_tail_stream_async(engine,
                             FF_WITH(tail_stream, .execution_id = id, .after = ff_text("0-0"),
                                     .block_ms = 10000, .count_limit = 1),
                             heard, NULL, &error);
    if (rc != FF_OK) heard(NULL, rc, NULL, &error); /* what is not taken is not called back */
  }
  for (int ms = 0; ms < 5000 && !refused; ms++)
    nanosleep(&(struct timespec){.tv_nsec = 1000000}, NULL);
  step(refused == 1, "two readers can follow the stream, and a third is rejected");
}

/* The summary waits for a reviewer, who has the token. */
static void review(struct ff_handle handle) {
  struct ff_suspend_result waits = suspend(
      handle, "review", "{\"Single\":{\"waitpoint_key\":\"review\",\"matcher\":\"Wildcard\"}}");
  struct ff_id signal;
  char token[256];
  snprintf(token, sizeof token, "%.*s", FF_SHOW(waits.details.waitpoint_token));
  ff_new_uuid(&signal);
  const struct ff_deliver_signal_args *fine = FF_WITH(
      deliver_signal, .execution_id = ff_text(steps.items[1].id.text),
      .waitpoint_id = ff_text(waits.details.waitpoint_id.text), .waitpoint_token = ff_text(token),
      .signal_id = ff_text(signal.text), .signal_name = ff_text("fine"));
  char *last = &token[strlen(token) - 1], right = *last;
  *last = right == '0' ? '1' : '0';
  enum ff_rc rc = ff_deliver_signal(engine, fine, NULL, &error);
  step(rc != FF_OK && error.code == FF_CODE_invalid_token,
       "a review with a forged token is rejected");
  *last = right;
  check(ff_deliver_signal(engine, fine, NULL, &error));
  step(true, "the reviewer approves");
  ff_clear(&waits);
}

int main(void) {
  struct ff_why_result why;
  struct ff_describe_flow_result end;
  setenv("FF_MAX_CONCURRENT_STREAM_OPS", "2", 1);
  open_store("sqlite:pipeline.db");
  struct ff_create_flow_graph_result made = begin();

  struct ff_claim_task_result work = claim_for("speech", 5000);
  follow(ff_text(steps.items[0].id.text));
  complete(&work, "many words");
  work = claim_for("language", 5000);
  review(work.task.handle);
  ff_clear(&work);
  work = claim_for("language", 5000);
  complete(&work, "few words");

  work = claim_for("language", 0);
  ff_clear(&work);
  struct ff_str last = ff_text(steps.items[2].id.text);
  call(ff_why, &why, .execution_id = last);
  step(why.blockers.count == 1 && ff_text_is(why.blockers.items[0].kind, "capability"),
       "why the last step is waiting: %.*s", FF_SHOW(why.sentence));
  work = claim_for("vectors", 5000);
  complete(&work, "done");
  call(ff_describe_flow, &end, .flow_id = ff_text(flow.text));
  step(end.flow.public_flow_state == FF_flow_public_state_completed, "the recording is indexed");
  ff_clear(&why);
  ff_clear(&end);
  ff_clear(&made);
  ff_close(engine);
  return 0;
}
