/*
 * The life of one API call: preparing its requests, making its answer, handing it back.
 *
 * Argument checks run here, in the caller's thread, before anything is loaded. Answers are made by
 * the leader after the commit.
 */
#include "engine/common/clock.h"
#include "engine/executor/audit.h"
#include "engine/executor/entry.h"
#include "engine/executor/gate.h"
#include "engine/executor/state.h"
#include "engine/executor/test_clock.h"

void list_push(struct call_list *list, struct call *call) {
  call->next = NULL;
  call->previous = list->last;
  if (list->last)
    list->last->next = call;
  else
    list->first = call;
  list->last = call;
  list->count++;
}

void list_push_first(struct call_list *list, struct call *call) {
  call->previous = NULL;
  call->next = list->first;
  if (list->first)
    list->first->previous = call;
  else
    list->last = call;
  list->first = call;
  list->count++;
}

void list_remove(struct call_list *list, struct call *call) {
  if (call->previous)
    call->previous->next = call->next;
  else
    list->first = call->next;
  if (call->next)
    call->next->previous = call->previous;
  else
    list->last = call->previous;
  call->next = call->previous = NULL;
  list->count--;
}

void call_reserve(struct call *call, uint32_t count) {
  call->requests = count == 1 ? &call->one : ARENA_ARRAY(&call->arena, struct request, count);
}

struct request *call_request(struct engine *e, struct call *call, enum op_id op, const void *args) {
  struct request *r = &call->requests[call->request_count++];
  const struct op_code *code = op_infos[op].code;
  memset(r, 0, offsetof(struct request, error));
  error_none(&r->error);
  r->op = op;
  if (op == OP_acquire) call->acquire.only_repeats = call->only_repeats;
  r->args = args;
  r->caller = caller_current();
  uint64_t n = __atomic_fetch_add(&executor_of(e)->seed_count, 1, __ATOMIC_RELAXED);
  r->seed = hash_mix64(e->seed + (n + 1) * 0x9e3779b97f4a7c15u);
  r->sequence = (uint32_t)n;
  bool fits = r == &call->one && code->prep_size <= sizeof call->one_prep;
  r->prep = fits ? memset(call->one_prep, 0, code->prep_size)
                 : arena_zalloc(&call->arena, code->prep_size + 1);
  if (code->prepare) r->rc = code->prepare(&e->config, args, r->prep, &call->arena, &r->error);
  r->refused = r->done = r->rc != FF_OK;
  return r;
}

static enum ff_rc build_requests(struct engine *e, struct call *call, struct ff_error *error) {
  composite_build_fn *build = executor_of(e)->composites[call->op].build;
  if (build) return build(e, call, error);
  call_reserve(call, 1);
  struct request *r = call_request(e, call, call->op, call->args);
  if (r->refused && error) *error = r->error;
  return r->rc;
}

enum ff_rc call_prepare(struct engine *e, struct call *call, struct ff_error *error) {
  TRY(build_requests(e, call, error));
  audit_mark_requests(e, call);
  return FF_OK;
}

void call_answered(struct engine *e, struct call *call) {
  if (e->clock) test_clock_claim_ended(e, call);
  call->state = CALL_DONE;
  gate_leave(e);
  gate_leave_stream(e, call->op);
  list_push(&executor_of(e)->service.answered, call);
  service_wake(e);
}

void call_run_callback(struct engine *e, struct call *c) {
  gate_leave_async(e, c);
  if (c->rc == FF_OK) time_result(e, c->op, c->out);
  const struct caller *previous = caller_swap(c->caller);
  if (c->rc != FF_OK) c->done(c->user, c->rc, NULL, &c->error);
  else if (c->is_converted) engine_deliver_converted(c->op, c->out, c->done, c->user);
  else c->done(c->user, FF_OK, c->out, NULL);
  caller_swap(previous);
  call_free_async(c);
}

static void copy_out(struct call *call, const void *view) {
  values_deep_copy(op_infos[call->op].result, view, call->out, (struct ff_memory **)call->out);
}

/* True when a claim found nothing and may go on waiting. */
static bool may_wait(struct engine *e, const struct call *call) {
  if (call->rc != FF_OK || call->deadline == 0 || e->gate.closing) return false;
  const struct acquire_result *found = call->requests[0].result;
  return found->tasks.count == 0 && engine_now(e) < call->deadline;
}

/* Only reads what the batch holds: answers may point into the arguments of any call of the batch, so
 * that nobody may be let go before all of them are made. */
void call_conclude(struct engine *e, struct call *call, struct arena *arena) {
  const struct composite *c = &executor_of(e)->composites[call->op];
  struct request *last = &call->requests[call->request_count - 1];
  if (call->internal) {
    if (call->out && last->rc == FF_OK)
      memcpy(call->out, last->result, op_infos[last->op].result_size);
    if (call->copy_texts && last->rc == FF_OK) call->copy_texts(call->out, call->user);
    return;
  }
  void *view = last->result;
  call->rc = FF_OK;
  if (c->finish) {
    view = arena_zalloc(arena, op_infos[call->op].result_size);
    call->rc = c->finish(e, call, view, arena, &call->error);
  } else {
    call->rc = last->rc;
    if (last->rc != FF_OK) call->error = last->error;
  }
  call->waits = may_wait(e, call);
  if (!call->waits && call->rc == FF_OK) copy_out(call, view);
}
