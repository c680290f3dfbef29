/*
 * Three providers are asked the same; the first answer wins, the others are cancelled, and a person
 * has the last word. While they work, each keeps a document of how far it is that anybody can
 * follow.
 *
 *   cc race.c $(pkg-config --cflags --libs flowfabric) -o race && ./race
 */
#include "example.h"

#include <pthread.h>

enum { PROVIDERS = 3, WINNER = 1 };
static struct ff_id flow;

/* Who follows a provider: every frame, then how it ended. */
struct reader {
  pthread_t thread;
  struct ff_id execution;
  unsigned frames;
  char end[32], reason[64];
};

static void *follow(void *user) {
  struct reader *r = user;
  struct ff_str id = ff_text(r->execution.text);
  struct ff_tail_stream_result tail = {0};
  struct ff_describe_execution_result end;
  char after[48] = "0-0";
  while (!tail.closed_at || tail.frames.count) {
    ff_clear(&tail);
    call(ff_tail_stream, &tail, .execution_id = id, .after = ff_text(after), .block_ms = 10000,
         .count_limit = 100);
    r->frames += (unsigned)tail.frames.count;
    if (tail.frames.count)
      snprintf(after, sizeof after, "%.*s", FF_SHOW(tail.frames.items[tail.frames.count - 1].id));
  }
  call(ff_describe_execution, &end, .execution_id = id);
  snprintf(r->end, sizeof r->end, "%s", ff_word(FF_WORD_public_state, end.execution.public_state));
  snprintf(r->reason, sizeof r->reason, "%.*s", FF_SHOW(end.execution.cancellation_reason));
  ff_clear(&tail);
  ff_clear(&end);
  return NULL;
}

static void begin(void) {
  struct ff_graph_member members[] = {
      {.name = ff_text("north"), .lane_id = ff_text("providers")},
      {.name = ff_text("south"), .lane_id = ff_text("providers")},
      {.name = ff_text("west"), .lane_id = ff_text("providers")},
      {.name = ff_text("answer"),
       .lane_id = ff_text("answers"),
       .edge_policy = ff_text("{\"kind\":\"any_of\",\"on_satisfied\":\"cancel_remaining\"}")}};
  struct ff_graph_edge edges[PROVIDERS]; /* the result of the one becomes the input of the other */
  for (int i = 0; i < PROVIDERS; i++)
    edges[i] = (struct ff_graph_edge){members[i].name, ff_text("answer"), ff_text("result")};
  ff_new_uuid(&flow);
  call(ff_create_flow_graph, NULL, .flow_id = ff_text(flow.text), .flow_kind = ff_text("race"),
       .namespace_ = ff_text("demo"), .members = {members, PROVIDERS + 1},
       .edges = {edges, PROVIDERS});
}

/* A frame that changes the document of the attempt: only what is new travels. */
static void note(struct ff_handle handle, const char *patch) {
  call(ff_append_frame, NULL, .handle = handle, .mode = FF_frame_mode_summary,
       .bytes = {patch, strlen(patch)});
}

static void race(void) {
  struct ff_claim_task_result runners[PROVIDERS];
  struct reader readers[PROVIDERS] = {0};
  struct ff_read_summary_result summary;
  for (int i = 0; i < PROVIDERS; i++) {
    runners[i] = claim("providers");
    readers[i].execution = runners[i].task.execution_id;
    if (pthread_create(&readers[i].thread, NULL, follow, &readers[i])) exit(1);
    note(runners[i].task.handle, "{\"state\":\"thinking\",\"words\":0}");
    note(runners[i].task.handle, "{\"words\":12}");
  }
  const struct ff_task *first = &runners[WINNER].task;
  call(ff_read_summary, &summary, .execution_id = ff_text(first->execution_id.text));
  step(summary.version == 2, "a provider's partial answer: %.*s", FF_SHOW(summary.document_json));
  call(ff_complete, NULL, .handle = first->handle, .result_payload = {"42", 2});
  for (int i = 0; i < PROVIDERS; i++) {
    pthread_join(readers[i].thread, NULL);
    step(readers[i].frames == 2 &&
             ff_text_is(ff_text(readers[i].reason), i == WINNER ? "" : "sibling_quorum_satisfied"),
         "provider %d: 2 frames, then %s %s", i + 1, readers[i].end, readers[i].reason);
    ff_clear(&runners[i]);
  }
  ff_clear(&summary);
}

/* The answer waits for a person. */
static void approve(void) {
  struct ff_claim_task_result asked = claim("answers");
  step(asked.task.input_payload.len == 2 && memcmp(asked.task.input_payload.ptr, "42", 2) == 0,
       "the winner's answer is: %.*s", FF_SHOW(asked.task.input_payload));
  struct ff_suspend_result waits = suspend(
      asked.task.handle, "approval",
      "{\"Single\":{\"waitpoint_key\":\"approval\",\"matcher\":{\"ByName\":\"approved\"}}}");
  call(ff_deliver_approval_signal, NULL, .execution_id = ff_text(asked.task.execution_id.text),
       .lane_id = ff_text("answers"), .waitpoint_id = ff_text(waits.details.waitpoint_id.text),
       .signal_name = ff_text("approved"), .source_identity = ff_text("ann"));
  step(true, "ann approves the answer");
  struct ff_claim_task_result approved = claim("answers");
  call(ff_complete, NULL, .handle = approved.task.handle);
  ff_clear(&approved);
  ff_clear(&waits);
  ff_clear(&asked);
}

int main(void) {
  struct ff_describe_flow_result end;
  open_store("sqlite:race.db");
  begin();
  race();
  approve();
  call(ff_describe_flow, &end, .flow_id = ff_text(flow.text));
  step(end.flow.public_flow_state == FF_flow_public_state_completed, "the flow completed");
  ff_clear(&end);
  ff_close(engine);
  return 0;
}
