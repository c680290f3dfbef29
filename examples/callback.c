/*
 * An order waits for the payment service to call back. The worker makes a waitpoint, hands its
 * token to the service, and gives the order back until the call comes: no worker is busy, nothing
 * is polled. Who has the token may go on, nobody else.
 *
 *   cc callback.c $(pkg-config --cflags --libs flowfabric) -o callback && ./callback
 */
#include "example.h"

/* Gives the order back until `paid` arrives at the waitpoint. */
static void wait_for_payment(struct ff_handle handle, const char *waitpoint) {
  struct ff_waitpoint_binding binding = {.waitpoint_id = ff_text(waitpoint), .pending = true};
  struct ff_suspend_result suspended;
  struct ff_id suspension;
  ff_new_uuid(&suspension);
  call(ff_suspend, &suspended, .handle = handle, .suspension_id = ff_text(suspension.text),
       .waitpoints = {&binding, 1}, .reason_code = ff_text("waiting_for_callback"),
       .resume_condition = ff_text("{\"Single\":{\"waitpoint_key\":\"payment\","
                                   "\"matcher\":{\"ByName\":\"paid\"}}}"));
  step(suspended.outcome == FF_outcome_suspended, "the order is suspended and holds no worker");
  ff_clear(&suspended);
}

/* The payment service: all it knows is what it was given. */
static enum ff_rc call_back(const char *order, const char *waitpoint, const char *token,
                            struct ff_deliver_signal_result *answer) {
  struct ff_id signal;
  ff_new_uuid(&signal);
  return ff_deliver_signal(
      engine,
      FF_WITH(deliver_signal, .execution_id = ff_text(order), .waitpoint_id = ff_text(waitpoint),
              .waitpoint_token = ff_text(token), .signal_id = ff_text(signal.text),
              .signal_name = ff_text("paid"), .payload = {"{\"cents\":4200}", 14}),
      answer, &error);
}

int main(void) {
  open_store("sqlite:callback.db");
  call(ff_submit, NULL, .lane_id = ff_text("orders"));
  struct ff_claim_task_result first = claim("orders");
  const char *order = first.task.execution_id.text;

  /* The token exists before anybody waits, so that the service can have it in time. */
  struct ff_create_waitpoint_result made;
  call(ff_create_waitpoint, &made, .handle = first.task.handle, .waitpoint_key = ff_text("payment"),
       .expires_in_ms = 300000);
  const char *waitpoint = made.waitpoint_id.text;
  char token[256];
  snprintf(token, sizeof token, "%.*s", FF_SHOW(made.waitpoint_token));
  wait_for_payment(first.task.handle, waitpoint);

  char *last = &token[made.waitpoint_token.len - 1], right = *last;
  *last = right == '0' ? '1' : '0';
  enum ff_rc rc = call_back(order, waitpoint, token, NULL);
  step(rc != FF_OK && error.code == FF_CODE_invalid_token, "a forged token is rejected");
  struct ff_read_execution_state_result state;
  call(ff_read_execution_state, &state, .execution_id = ff_text(order));
  step(state.public_state == FF_public_state_suspended, "the order is still suspended");

  *last = right;
  struct ff_deliver_signal_result delivered;
  check(call_back(order, waitpoint, token, &delivered));
  step(delivered.effect == FF_signal_effect_resume_condition_satisfied,
       "the payment service sent its signal");

  struct ff_claim_task_result second = claim("orders");
  step(second.task.attempt_index == first.task.attempt_index,
       "the run resumed in the same attempt");
  const struct ff_resume_signals *came = &second.task.resume_signals;
  step(came->count == 1, "the run received: %.*s", FF_SHOW(came->items[0].payload));
  call(ff_complete, NULL, .handle = second.task.handle);
  step(true, "the order completed");

  ff_clear(&second);
  ff_clear(&delivered);
  ff_clear(&state);
  ff_clear(&made);
  ff_clear(&first);
  ff_close(engine);
  return 0;
}
