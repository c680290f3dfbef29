/*
 * Calls that watch: wait_execution, tail_stream, subscriptions … what they ask for, and one look at it.
 *
 * Between two looks they are among the waiters (waiters.h), which costs no thread of ours and no polling.
 */
#include "engine/composite/commands.h"
#include "engine/impl.h"
#include "op/query/feed.h"

/* ---- wait_execution, tail_stream, subscriptions: arguments, one look ---- */

#define WAIT_MAX_MS 3600000
#define TAIL_MAX_MS 30000

bool op_watches(enum op_id op) {
  return op == OP_wait_execution || op == OP_advance_clock || op == OP_tail_stream ||
         op == OP_read_run_stream || op == OP_wait_for_flow_cancellation ||
         op == OP_watch_runs || op_is_feed(op);
}

static enum ff_rc wait_time(struct engine *e, struct call *call, const char *field, uint64_t ms,
                            uint32_t max_ms, struct ff_error *error) {
  if (ms > max_ms)
    return error_field(error, FF_CODE_invalid_input, field, "must be at most %u, got %llu", max_ms,
                       (unsigned long long)ms);
  call->deadline = engine_now(e) + (int64_t)ms;
  return FF_OK;
}

enum ff_rc wait_arguments(struct engine *e, struct call *call, struct ff_error *error) {
  struct ff_str id;
  if (op_is_feed(call->op)) return subscribe_begin(e, call, error);
  if (call->op == OP_advance_clock) return test_clock_begin(e, call, error);
  if (call->op == OP_watch_runs) {
    const struct ff_watch_runs_args *args = call->args;
    TRY(wait_time(e, call, "max_wait_ms", args->max_wait_ms, TAIL_MAX_MS, error));
    return run_watch_begin(e, call, error);
  }
  if (call->op == OP_wait_for_flow_cancellation) {
    const struct ff_wait_for_flow_cancellation_args *args = call->args;
    TRY(wait_time(e, call, "timeout_ms", args->timeout_ms, WAIT_MAX_MS, error));
    TRY(own_uuid_parse(args->flow_id, "flow_id", &call->watched.uuid, error));
    call->watched.partition = partition_of_uuid(call->watched.uuid, e->config.flow_partitions);
    return FF_OK;
  }
  if (call->op == OP_tail_stream) {
    const struct ff_tail_stream_args *args = call->args;
    id = args->execution_id;
    TRY(wait_time(e, call, "block_ms", args->block_ms, TAIL_MAX_MS, error));
  } else if (call->op == OP_read_run_stream) {
    const struct ff_read_run_stream_args *args = call->args;
    id = args->execution_id;
    TRY(wait_time(e, call, "max_wait_ms", args->max_wait_ms, TAIL_MAX_MS, error));
  } else {
    const struct ff_wait_execution_args *args = call->args;
    id = args->execution_id;
    TRY(wait_time(e, call, "timeout_ms", args->timeout_ms, WAIT_MAX_MS, error));
  }
  return exec_id_parse(id, "execution_id", e->config.flow_partitions, &call->watched, error);
}

static enum ff_rc look_at_state(struct engine *e, struct call *call, bool *over,
                                struct ff_error *error) {
  const struct ff_wait_execution_args *args = call->args;
  struct ff_describe_execution_args describe = {.size = sizeof describe,
                                                .execution_id = args->execution_id};
  struct ff_describe_execution_result found;
  struct ff_wait_execution_result *out = call->out;
  TRY(read_call(e, OP_describe_execution, &describe, &found, error));
  *over = found.outcome == FF_outcome_none ||
          found.execution.lifecycle_phase == FF_lifecycle_phase_terminal ||
          (args->until_change && found.execution.version != args->after_version);
  out->memory = found.memory;
  out->outcome = *over ? found.outcome : FF_outcome_timed_out;
  out->execution = found.execution;
  return FF_OK;
}

/* ST-100, ST-101. What is left out is read once, not again with each frame that comes. */
static enum ff_rc look_at_stream(struct engine *e, struct call *call, bool *over,
                                 struct ff_error *error) {
  struct look_at_stream_args args = {*(const struct ff_tail_stream_args *)call->args};
  struct look_at_stream_result found;
  struct arena arena;
  if (call->passed[0]) args.tail.after = ff_text(call->passed);
  arena_init(&arena);
  enum ff_rc rc = read_step(e, OP_look_at_stream, &args, &found, &arena, error);
  if (rc == FF_OK) {
    *over = found.tail.frames.count || found.tail.closed_at;
    if (found.passed.len)
      snprintf(call->passed, sizeof call->passed, TEXT_FMT, TEXT_ARG(found.passed));
    values_deep_copy(op_infos[OP_tail_stream].result, &found.tail, call->out,
                     (struct ff_memory **)call->out);
  }
  arena_fini(&arena);
  return rc;
}

static enum ff_rc look_at_run_stream(struct engine *e, struct call *call, bool *over,
                                     struct ff_error *error) {
  struct ff_read_run_stream_result *out = call->out;
  TRY(read_call(e, OP_read_run_stream, call->args, out, error));
  *over = out->events.count || out->ended;
  return FF_OK;
}

/* FX-20 */
static enum ff_rc look_at_cancel(struct engine *e, struct call *call, bool *over,
                                 struct ff_error *error) {
  struct ff_wait_for_flow_cancellation_result *out = call->out;
  TRY(read_call(e, OP_wait_for_flow_cancellation, call->args, out, error));
  *over = out->outcome == FF_outcome_ok;
  return FF_OK;
}

/* Reads what is there into the call's result, which stands as long as the wait is not over. */
enum ff_rc wait_look(struct engine *e, struct call *call, bool *over, struct ff_error *error) {
  values_free(*(struct ff_memory **)call->out);
  memset(call->out, 0, op_infos[call->op].result_size);
  if (op_is_feed(call->op)) return subscribe_look(e, call, over, error);
  if (call->op == OP_wait_for_flow_cancellation) return look_at_cancel(e, call, over, error);
  if (call->op == OP_read_run_stream) return look_at_run_stream(e, call, over, error);
  if (call->op == OP_watch_runs) {
    TRY(read_call(e, OP_watch_runs, call->args, call->out, error));
    *over = ((const struct ff_watch_runs_result *)call->out)->events.count > 0;
    return FF_OK;
  }
  if (call->op == OP_advance_clock) {
    test_clock_look(e, call, over);
    return FF_OK;
  }
  return call->op == OP_tail_stream ? look_at_stream(e, call, over, error)
                                    : look_at_state(e, call, over, error);
}

/* Leaves the list. A batch that has taken the call out meanwhile still holds it: its wake-up must
 * be awaited. */
static void stop_watching(struct engine *e, struct call *call) {
  pthread_mutex_lock(&e->lock);
  bool waits = call->state == CALL_WAITING;
  if (waits) watch_remove(e, call);
  pthread_mutex_unlock(&e->lock);
  while (!waits && park_wait(&call->park, -1) != WAKE_DONE) {
  }
}

/* Waits first and looks afterwards: a change between the two finds the call waiting. */
enum ff_rc wait_blocking(struct engine *e, struct call *call, struct ff_error *error) {
  bool over = false;
  TRY(wait_arguments(e, call, error));
  for (;;) {
    pthread_mutex_lock(&e->lock);
    bool closing = e->gate.closing;
    watch_add(e, call);
    pthread_mutex_unlock(&e->lock);
    enum ff_rc rc = wait_look(e, call, &over, error);
    int64_t left = call->deadline - engine_now(e);
    bool again = rc == FF_OK && !over && call->look_again;
    if (again || rc != FF_OK || over || left <= 0 || closing) stop_watching(e, call);
    if (again) continue;
    if (rc != FF_OK || over || left <= 0 || closing) return rc;
    if (park_wait(&call->park, left * 1000) != WAKE_DONE) stop_watching(e, call);
  }
}
