/*
 * Everything once, without any service: the store lives in this process and goes with it. That a
 * crash loses all of it wants your consent:
 *
 *   cc quickstart.c $(pkg-config --cflags --libs flowfabric) -o quickstart && FF_DEV_MODE=1
 * ./quickstart
 */
#include "example.h"

static struct ff_id flow;

/* An execution of the flow: its id is made for the flow, then it joins. */
static struct ff_id add_member(const char *kind) {
  struct ff_submit_result submitted;
  call(ff_submit, &submitted, .lane_id = ff_text("demo"), .execution_kind = ff_text(kind),
       .flow_id = ff_text(flow.text));
  struct ff_id id = submitted.execution_id;
  call(ff_add_execution_to_flow, NULL, .flow_id = ff_text(flow.text),
       .execution_id = ff_text(id.text));
  ff_clear(&submitted);
  step(true, "added %s to the flow", kind);
  return id;
}

static void expect(struct ff_id id, enum ff_public_state state, int32_t priority) {
  struct ff_read_execution_info_result info;
  call(ff_read_execution_info, &info, .execution_id = ff_text(id.text));
  step(info.public_state == state && info.priority == priority, "%.*s is %s, with priority %d",
       FF_SHOW(info.execution_kind), ff_word(FF_WORD_public_state, state), priority);
  ff_clear(&info);
}

int main(void) {
  struct ff_subscribe_completion_result from_now, ends;
  check(ff_open("sqlite::memory:", NULL, &engine, &error));
  call(ff_subscribe_completion, &from_now);

  ff_new_uuid(&flow);
  call(ff_create_flow, NULL, .flow_id = ff_text(flow.text), .flow_kind = ff_text("tour"),
       .namespace_ = ff_text("demo"));
  struct ff_id hello = add_member("hello"), goodbye = add_member("goodbye");

  struct ff_claim_task_result claimed = claim("demo");
  call(ff_complete, NULL, .handle = claimed.task.handle, .result_payload = {"hi", 2});
  expect(hello, FF_public_state_completed, 0);
  call(ff_change_priority, NULL, .execution_id = ff_text(goodbye.text), .new_priority = 100);
  expect(goodbye, FF_public_state_waiting, 100);
  call(ff_cancel_execution, NULL, .execution_id = ff_text(goodbye.text),
       .reason = ff_text("not needed"));
  expect(goodbye, FF_public_state_cancelled, 100);

  call(ff_subscribe_completion, &ends, .cursor = from_now.next_cursor, .max_wait_ms = 5000);
  step(ends.events.count == 2 && ends.events.items[0].outcome == FF_terminal_outcome_success &&
           ends.events.items[1].outcome == FF_terminal_outcome_cancelled,
       "the subscriber received both completion events");
  ff_clear(&from_now);
  ff_clear(&claimed);
  ff_clear(&ends);
  ff_close(engine);
  return 0;
}
