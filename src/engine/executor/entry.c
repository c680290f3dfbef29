/*
 * Receives blocking and asynchronous calls, and runs each as a wait, a direct call or a queued write.
 */
#include "engine/executor/entry.h"

#include "engine/common/clock.h"
#include "engine/executor/audit.h"
#include "engine/executor/event_loop.h"
#include "engine/executor/executor.h"
#include "engine/executor/gate.h"
#include "engine/executor/read.h"
#include "engine/executor/state.h"
#include "engine/executor/wait.h"
#include "engine/executor/warm_up.h"

#include <stdlib.h>

/* ---- blocking calls ---- */

/* A read that catches up may write. */
static enum ff_rc run_read(struct engine *e, enum op_id op, const void *args, void *result,
                           struct ff_error *error) {
  struct batch *slot = executor_of(e)->composites[op].catch_up ? NULL : warm_up_borrow_writer(e);
  enum ff_rc rc = read_call(e, op, args, result, error);
  warm_up_return_writer(slot);
  return rc;
}

static enum ff_rc run_direct(struct engine *e, enum op_id op, const void *args, void *result,
                             struct ff_error *error) {
  TRY(gate_enter(e, error));
  const struct composite *row = &executor_of(e)->composites[op];
  enum ff_rc rc;
  do {
    while (row->ahead && row->ahead(e, args)) {
    }
    if (composite_runs_direct(row, args)) rc = audit_run_direct(e, op, args, result, error);
    else rc = run_read(e, op, args, result, error);
  } while (rc == FF_MISS && row->ahead);
  gate_leave(e);
  return rc;
}

static enum ff_rc run_wait(struct engine *e, enum op_id op, const void *args, void *result,
                           struct ff_error *error) {
  struct call call = {.op = op, .args = args, .out = result, .blocking = true};
  TRY(gate_enter(e, error));
  enum ff_rc rc = wait_blocking(e, &call, error);
  wait_fini(&call);
  arena_fini(&call.arena);
  gate_leave(e);
  return rc;
}

static enum ff_rc run_queued(struct engine *e, enum op_id op, const void *args, void *result,
                             struct ff_error *error) {
  struct call call = {.op = op, .args = args, .out = result, .blocking = true};
  TRY(engine_check_writable(e, error));
  arena_init(&call.arena);
  error_none(&call.error);
  enum ff_rc rc = call_prepare(e, &call, error);
  if (rc == FF_OK && call.request_count) {
    rc = executor_run(e, &call, &call.error);
    if (rc != FF_OK && error) *error = call.error;
  }
  arena_fini(&call.arena);
  return rc;
}

static bool runs_direct(const struct engine *e, enum op_id op) {
  return op_infos[op].how == OP_HOW_READER || executor_of(e)->composites[op].direct;
}

enum ff_rc executor_call(struct engine *e, enum op_id op, const void *args, void *result,
                         struct ff_error *error) {
  if (engine_is_cold(e)) warm_up_for_call(e, op);
  TRY(gate_enter_stream(e, op, error));
  struct ff_memory *memory = NULL;
  void *moved = time_args(e, op, args, &memory);
  if (moved) args = moved;
  enum ff_rc rc = op_watches(op)       ? run_wait(e, op, args, result, error)
                  : runs_direct(e, op) ? run_direct(e, op, args, result, error)
                                       : run_queued(e, op, args, result, error);
  free(moved);
  values_free(memory);
  gate_leave_stream(e, op);
  if (rc == FF_OK) {
    time_result(e, op, result);
  } else {
    values_free(*(struct ff_memory **)result);
    memset(result, 0, op_infos[op].result_size);
  }
  return rc;
}

/* ---- async calls ---- */

void call_free_async(struct call *c) {
  wait_fini(c);
  values_free(*(struct ff_memory **)c->out);
  values_free(c->args_memory);
  caller_release(c->caller);
  arena_fini(&c->arena);
  free(c);
}

/* True if the service thread has to run the call. Lock held. */
static bool assign_deferred(struct engine *e, struct call *c) {
  bool may_take_long = e->is_remote || (op_erases(c->op) && !e->options.manual);
  if (may_take_long && call_pools_offer(e, c)) return false;
  list_push(&executor_of(e)->service.deferred, c);
  return true;
}

void call_defer_locked(struct engine *e, struct call *c) {
  if (assign_deferred(e, c)) service_wake(e);
}

void call_defer(struct engine *e, struct call *c) {
  engine_lock(e);
  bool for_service = assign_deferred(e, c);
  engine_unlock(e);
  if (for_service) service_wake(e);
}

static void run_deferred(struct engine *e, struct call *c) {
  const struct composite *row = &executor_of(e)->composites[c->op];
  if (row->hand_off && row->hand_off(e, c)) return;
  if (op_watches(c->op)) {
    wait_begin_look(e, c);
    c->rc = wait_look(e, c, &c->found, &c->error);
    wait_end_look(e, c);
    return;
  }
  if (row->ahead && row->ahead(e, c->args)) {
    call_defer(e, c);
    return;
  }
  if (c->work) c->work(c->user);
  else if (composite_runs_direct(row, c->args))
    c->rc = audit_run_direct(e, c->op, c->args, c->out, &c->error);
  else c->rc = read_call(e, c->op, c->args, c->out, &c->error);
  if (c->rc == FF_MISS && row->ahead) {
    call_defer(e, c);
    return;
  }
  engine_lock(e);
  call_answered(e, c);
  engine_unlock(e);
}

void call_run_deferred(struct engine *e, struct call *c) {
  const struct caller *previous = caller_swap(c->caller);
  run_deferred(e, c);
  caller_swap(previous);
}

static size_t align_up(size_t size) { return (size + 15) & ~(size_t)15; }

/* Allocates the call, its arguments and its result in one block. */
struct call *call_new_async(const struct engine *e, enum op_id op, const void *args,
                            engine_done_fn *done, void *user) {
  const struct op_info *info = &op_infos[op];
  size_t args_at = align_up(sizeof(struct call)), out_at = args_at + align_up(info->args_size);
  struct call *c = heap_zalloc(out_at + info->result_size);
  c->args = (char *)c + args_at;
  c->out = (char *)c + out_at;
  c->async_bytes =
      info->args_size + values_deep_copy(info->args, args, (char *)c + args_at, &c->args_memory);
  time_args_move(e, op, (char *)c + args_at);
  c->op = op;
  c->caller = caller_retain(caller_current());
  c->done = done;
  c->user = user;
  c->error.retry_after_ms = -1;
  arena_init(&c->arena);
  return c;
}

static enum ff_rc submit_async(struct engine *e, struct call *c, struct ff_error *error) {
  if (op_watches(c->op)) TRY(wait_arguments(e, c, error));
  if (op_watches(c->op) || runs_direct(e, c->op)) {
    TRY(gate_enter(e, error));
    call_defer(e, c);
    return FF_OK;
  }
  TRY(engine_check_writable(e, error));
  TRY(call_prepare(e, c, error));
  if (c->request_count) return executor_submit(e, c, error);
  TRY(gate_enter(e, error));
  engine_lock(e);
  call_answered(e, c);
  engine_unlock(e);
  return FF_OK;
}

enum ff_rc call_start_async(struct engine *e, struct call *c, struct ff_error *error) {
  enum op_id op = c->op;
  if (engine_is_cold(e)) warm_up_for_call(e, op);
  enum ff_rc rc = gate_enter_stream(e, op, error);
  if (rc != FF_OK) {
    call_free_async(c);
    return rc;
  }
  rc = gate_enter_async(e, c, error);
  if (rc == FF_OK) rc = submit_async(e, c, error);
  if (rc == FF_OK) return rc;
  gate_leave_async(e, c);
  gate_leave_stream(e, op);
  call_free_async(c);
  return rc;
}

enum ff_rc executor_call_async(struct engine *e, enum op_id op, const void *args, bool is_converted,
                               engine_done_fn *done, void *user, struct ff_error *error) {
  struct call *call = call_new_async(e, op, args, done, user);
  call->is_converted = is_converted;
  call->is_from_loop = event_loop_is_attached(e);
  return call_start_async(e, call, error);
}
