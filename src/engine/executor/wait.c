/*
 * Calls that watch: wait_execution, tail_stream, subscriptions … what they ask for, and one look at it.
 *
 * Between two looks they are among the waiters (waiters.h), which costs no thread of ours and no polling.
 */
#include "engine/executor/wait.h"

#include "engine/common/clock.h"
#include "engine/executor/event_loop.h"
#include "engine/executor/read.h"
#include "engine/executor/run_watch.h"
#include "engine/executor/state.h"
#include "engine/executor/subscribe.h"
#include "engine/executor/test_clock.h"
#include "op/query/feed.h"
#include "op/stream/run_stream.h"
#include "store/probe.h"

/* ---- wait_execution, tail_stream, subscriptions: arguments, one look ---- */

#define WAIT_MAX_MS 3600000
#define TAIL_MAX_MS 30000

bool wait_is_read(enum op_id op) {
  return op == OP_wait_execution || op == OP_tail_stream || op == OP_read_run_stream ||
         op == OP_wait_for_flow_cancellation || op == OP_worker_events || watch_is_for_message(op);
}

bool op_watches(enum op_id op) {
  return wait_is_read(op) || op == OP_advance_clock || op_is_feed(op);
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
  if (call->op == OP_worker_events) {
    const struct worker_events_args *args = call->args;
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
  } else if (call->op == OP_read_values) {
    const struct ff_read_values_args *args = call->args;
    id = args->execution_id;
    TRY(wait_time(e, call, "max_wait_ms", args->max_wait_ms, WAIT_MAX_MS, error));
  } else if (call->op == OP_read_reply) {
    const struct ff_read_reply_args *args = call->args;
    id = args->execution_id;
    TRY(wait_time(e, call, "max_wait_ms", args->max_wait_ms, WAIT_MAX_MS, error));
  } else {
    const struct ff_wait_execution_args *args = call->args;
    call->waits_since_us = clock_monotonic_us();
    id = args->execution_id;
    TRY(wait_time(e, call, "timeout_ms", args->timeout_ms, WAIT_MAX_MS, error));
  }
  return exec_id_parse(id, "execution_id", e->config.flow_partitions, &call->watched, error);
}

void wait_fini(struct call *call) {
  subscribe_end(call);
  run_watch_end(call);
  buffer_fini(&call->seen_rows);
  watch_cache_fini(&call->watch_cache);
}

static void clear_result(struct call *call) {
  values_free(*(struct ff_memory **)call->out);
  memset(call->out, 0, op_infos[call->op].result_size);
}

/* Every new frame changes the version of this row. */
static const struct record_get *stream_row(struct exec_id id, uint32_t attempt_index,
                                           struct arena *arena) {
  struct stream key = {
      .partition = id.partition, .execution_id = id.uuid, .attempt_index = attempt_index};
  struct record_get row = {.kind = RECORD_KIND_stream, .key = arena_copy(arena, &key, sizeof key)};
  return arena_copy(arena, &row, sizeof row);
}

static void watch_save_versions(void *call, const struct read_loads *loads) {
  for (const struct record_get *g = loads->gets; g < loads->gets + loads->get_count; g++) {
    struct seen_row row = {.kind = g->kind, .version = probe_value_of(g)};
    if (!watched_id_of(g->kind, g->key, &row.id)) continue;
    if (g->kind == RECORD_KIND_stream)
      row.attempt_index = ((const struct stream *)g->key)->attempt_index;
    buffer_append(&((struct call *)call)->seen_rows, &row, sizeof row);
  }
}

static void save_run_and_versions(void *user, const struct read_loads *loads) {
  struct call *call = user;
  watch_save_versions(call, loads);
  for (const struct record_get *g = loads->gets; g < loads->gets + loads->get_count; g++) {
    const struct execution *run = g->kind == RECORD_KIND_execution ? g->record : NULL;
    if (run && uuid_equal(run->id, call->watched.uuid)) call->looked_run = run;
  }
}

static void save_rows_and_versions(void *user, const struct read_loads *loads) {
  struct call *call = user;
  watch_save_versions(call, loads);
  watch_cache_add_loads(&call->watch_cache, loads);
}

static bool wants_result(const struct call *call) {
  return call->op == OP_wait_execution &&
         ((const struct ff_wait_execution_args *)call->args)->with_result;
}

void wait_plan_read(struct engine *e, struct call *call, struct arena *arena, struct read *read) {
  clear_result(call);
  buffer_clear(&call->seen_rows);
  read->op = call->op;
  read->args = call->args;
  read->user = call;
  watch_cache_clear_loads(&call->watch_cache);
  bool caches = e->is_remote && (call->op == OP_read_reply || call->op == OP_read_run_stream);
  read->on_loaded = caches ? save_rows_and_versions : watch_save_versions;
  if (call->op == OP_wait_execution) {
    struct ff_describe_execution_args *args = ARENA_NEW(arena, struct ff_describe_execution_args);
    args->size = sizeof *args;
    args->execution_id = ((const struct ff_wait_execution_args *)call->args)->execution_id;
    read->op = OP_describe_execution;
    read->args = args;
    read->on_loaded = save_run_and_versions;
    read->known_run = call->looked_run;
  } else if (call->op == OP_tail_stream) {
    struct look_at_stream_args *args = ARENA_NEW(arena, struct look_at_stream_args);
    args->tail = *(const struct ff_tail_stream_args *)call->args;
    if (call->passed[0]) args->tail.after = arena_text(arena, ff_text(call->passed));
    read->op = OP_look_at_stream;
    read->args = args;
    read->extra_row = stream_row(call->watched, args->tail.attempt_index, arena);
  } else if (call->op == OP_read_run_stream) {
    read->extra_row = stream_row(call->watched, RUN_STREAM_ATTEMPT, arena);
  }
}

static void copy_result(struct call *call, const void *view) {
  values_deep_copy(op_infos[call->op].result, view, call->out, (struct ff_memory **)call->out);
}

static bool take_state(struct call *call, const struct ff_describe_execution_result *found) {
  const struct ff_wait_execution_args *args = call->args;
  bool over = found->outcome == FF_outcome_none ||
              found->execution.lifecycle_phase == FF_lifecycle_phase_terminal ||
              (args->until_change && found->execution.version != args->after_version);
  struct ff_wait_execution_result view = {.outcome = over ? found->outcome : FF_outcome_timed_out,
                                          .execution = found->execution};
  const struct execution *run = call->looked_run;
  if (wants_result(call) && found->execution.public_state == FF_public_state_completed &&
      !run->result_external && !run->no_history && run->result.ptr) {
    view.result_payload = run->result;
    view.result_encoding = run->result_encoding;
  }
  copy_result(call, &view);
  return over;
}

/* ST-100, ST-101. What is left out is read once, not again with each frame that comes. */
static bool take_frames(struct call *call, const struct look_at_stream_result *found) {
  if (found->passed.len)
    snprintf(call->passed, sizeof call->passed, TEXT_FMT, TEXT_ARG(found->passed));
  copy_result(call, &found->tail);
  return found->tail.frames.count || found->tail.closed_at;
}

bool wait_take_result(struct call *call, const void *result) {
  if (call->op == OP_wait_execution) return take_state(call, result);
  if (call->op == OP_tail_stream) return take_frames(call, result);
  copy_result(call, result);
  if (call->op == OP_worker_events)
    return ((const struct worker_events_result *)result)->events.count > 0;
  if (call->op == OP_wait_for_flow_cancellation) /* FX-20 */
    return ((const struct ff_wait_for_flow_cancellation_result *)result)->outcome == FF_outcome_ok;
  if (call->op == OP_read_reply)
    return ((const struct ff_read_reply_result *)result)->outcome != FF_outcome_timed_out;
  if (call->op == OP_read_values) {
    const struct ff_read_values_result *found = result;
    return found->values.count || found->finished;
  }
  const struct ff_read_run_stream_result *page = result;
  return page->events.count || page->ended;
}

bool wait_end_from_cache(struct engine *e, struct call *call, const struct caller *caller,
                         struct arena *arena) {
  if (call->run_watch) {
    const struct worker_events_result *result = run_watch_read_commit(e, call, caller, arena);
    clear_result(call);
    return result && wait_take_result(call, result);
  }
  struct read_loads rows;
  if (!watch_cache_merge(&call->watch_cache, &rows, arena)) return false;
  struct read read = {.op = call->op, .args = call->args, .caller = caller};
  read_run_on_rows(e, &read, &rows, arena);
  clear_result(call);
  return read.rc == FF_OK && wait_take_result(call, read.result);
}

/* Only a read batch reports the rows that it loaded, with their versions and the result. */
static enum ff_rc look_by_read(struct engine *e, struct call *call, bool *over,
                               struct ff_error *error) {
  struct read read = {.caller = caller_current()};
  struct arena arena;
  arena_init(&arena);
  *over = wait_end_from_cache(e, call, read.caller, &arena);
  if (*over) {
    arena_fini(&arena);
    return FF_OK;
  }
  wait_plan_read(e, call, &arena, &read);
  if (e->is_remote || wants_result(call)) {
    read_batch_run(e, &read, 1, &arena);
    if (read.rc != FF_OK && error) *error = read.error;
  } else {
    read.result = arena_zalloc(&arena, op_infos[read.op].result_size);
    read.rc = read_step(e, read.op, read.args, read.result, &arena, error);
  }
  if (read.rc == FF_OK) *over = wait_take_result(call, read.result);
  arena_fini(&arena);
  return read.rc;
}

/* Reads what is there into the call's result, which stands as long as the wait is not over. */
enum ff_rc wait_look(struct engine *e, struct call *call, bool *over, struct ff_error *error) {
  if (wait_is_read(call->op)) return look_by_read(e, call, over, error);
  clear_result(call);
  if (op_is_feed(call->op)) return subscribe_look(e, call, over, error);
  test_clock_poll(e, call, over);
  return FF_OK;
}

/* ---- asynchronous calls ---- */

/* The call joins the waiters first, so that it cannot miss a commit during its read. */
void wait_begin_look(struct engine *e, struct call *c) {
  engine_lock(e);
  c->is_looking = true;
  c->was_woken = false;
  c->is_last_look = e->gate.closing;
  watch_add(e, c);
  engine_unlock(e);
}

void wait_end_look(struct engine *e, struct call *c) {
  engine_lock(e);
  c->is_looking = false;
  bool timed_out = !c->look_again && c->deadline <= engine_now(e), delivers = false;
  if (c->rc != FF_OK || c->found || c->is_last_look || timed_out) {
    watch_remove(e, c);
    delivers = c->is_from_loop;
    if (!delivers) call_answered(e, c);
  } else if (c->look_again || c->was_woken) {
    watch_wake(e, c);
  } else {
    watch_sleep(e, c);
  }
  engine_unlock(e);
  if (delivers) event_loop_deliver(e, c);
}

/* ---- blocking calls ---- */

/* Leaves the list. A batch that has taken the call out meanwhile still holds it: its wake-up must
 * be awaited. */
static void stop_watching(struct engine *e, struct call *call) {
  engine_lock(e);
  bool waits = call->state == CALL_WAITING;
  if (waits) watch_remove(e, call);
  engine_unlock(e);
  while (!waits && park_wait(&call->park, -1) != WAKE_DONE) {
  }
}

/* Waits first and looks afterwards: a change between the two finds the call waiting. */
enum ff_rc wait_blocking(struct engine *e, struct call *call, struct ff_error *error) {
  bool over = false;
  TRY(wait_arguments(e, call, error));
  for (;;) {
    engine_lock(e);
    bool closing = e->gate.closing;
    watch_add(e, call);
    engine_unlock(e);
    enum ff_rc rc = wait_look(e, call, &over, error);
    int64_t left = call->deadline - engine_now(e);
    bool again = rc == FF_OK && !over && call->look_again;
    if (again || rc != FF_OK || over || left <= 0 || closing) stop_watching(e, call);
    if (again) continue;
    if (rc != FF_OK || over || left <= 0 || closing) return rc;
    if (watches_blind(e)) {
      engine_lock(e);
      watch_sleep(e, call);
      engine_unlock(e);
    }
    if (park_wait(&call->park, left * 1000) != WAKE_DONE) stop_watching(e, call);
  }
}
