/*
 * signal_run: see signal_run.h.
 */
#include "engine/composite/signal_run.h"

enum ff_rc signal_run_build(struct engine *e, struct call *call, struct ff_error *error) {
  const struct ff_signal_run_args *a = call->args;
  struct ff_send_signal_args send = {.size = sizeof send,
                                     .execution_id = a->execution_id,
                                     .name = a->name,
                                     .payload = a->payload,
                                     .payload_encoding = a->payload_encoding,
                                     .sender = a->sender,
                                     .idempotency_key = a->idempotency_key};
  struct ff_describe_run_args describe = {.size = sizeof describe, .execution_id = a->execution_id};
  call_reserve(call, 2);
  call->chained = true;
  const struct request *sending =
      call_request(e, call, OP_send_signal, arena_copy(&call->arena, &send, sizeof send));
  if (sending->refused && error) *error = sending->error;
  TRY(sending->rc);
  call_request(e, call, OP_describe_run, arena_copy(&call->arena, &describe, sizeof describe));
  return FF_OK;
}

enum ff_rc signal_run_finish(struct engine *e, struct call *call, void *view, struct arena *arena,
                             struct ff_error *error) {
  (void)e, (void)arena;
  for (uint32_t i = 0; i < call->request_count; i++) {
    if (call->requests[i].rc != FF_OK) *error = call->requests[i].error;
    TRY(call->requests[i].rc);
  }
  const struct ff_send_signal_result *sent = call->requests[0].result;
  const struct ff_describe_run_result *run = call->requests[1].result;
  *(struct ff_signal_run_result *)view = (struct ff_signal_run_result){
      .outcome = sent->outcome, .execution = run->execution, .details = run->details};
  return FF_OK;
}
