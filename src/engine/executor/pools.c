/*
 * Assigns deferred calls to their pools (pools.h), and runs them.
 */
#include "engine/executor/pools.h"

#include "engine/executor/entry.h"
#include "engine/executor/event_loop.h"
#include "engine/executor/state.h"
#include "engine/executor/wait.h"

enum { READ_BATCH_MAX = 64 }; /* bounds the payloads that are in memory at once */

static const struct {
  uint32_t threads, batch;
} limits[CALL_CLASSES] = {
    [CALLS_POINT_READS] = {2, READ_BATCH_MAX},
    [CALLS_WHY] = {2, READ_BATCH_MAX / 2},
    [CALLS_QUERIES] = {2, 1},
    [CALLS_COMPOSITES] = {POOL_THREADS_MAX, 1},
};

static const bool is_point_read[OP_CALL_COUNT] = {
    [OP_describe_execution] = true,
    [OP_describe_run] = true,
    [OP_find_executions] = true,
    [OP_get_execution_namespace] = true,
    [OP_get_execution_result] = true,
    [OP_get_execution_tag] = true,
    [OP_get_execution_tags] = true,
    [OP_observe_signals] = true,
    [OP_read_current_attempt_index] = true,
    [OP_read_exec_core_fields] = true,
    [OP_read_execution_context] = true,
    [OP_read_execution_info] = true,
    [OP_read_execution_state] = true,
    [OP_read_step] = true,
    [OP_read_stream] = true,
    [OP_read_summary] = true,
    [OP_read_total_attempt_count] = true,
    [OP_read_waitpoint_token] = true,
    [OP_resolve_execution_flow_id] = true,
    [OP_resolve_run] = true,
    [OP_server_time_ms] = true,
    [OP_worker_run_history] = true,
    [OP_worker_steps] = true,
};

static enum call_class class_of(const struct engine *e, const struct call *call) {
  enum op_id op = call->op;
  if (composite_runs_direct(&executor_of(e)->composites[op], call->args)) return CALLS_COMPOSITES;
  if (op == OP_why) return CALLS_WHY;
  return is_point_read[op] || wait_is_read(op) ? CALLS_POINT_READS : CALLS_QUERIES;
}

static void finish_read(struct engine *e, const struct read *read) {
  struct call *c = read->user;
  c->rc = read->rc;
  if (c->rc != FF_OK) c->error = read->error;
  if (op_watches(c->op)) {
    c->found = c->rc == FF_OK && wait_take_result(c, read->result);
    wait_end_look(e, c);
    return;
  }
  const struct composite *row = &executor_of(e)->composites[c->op];
  if (composite_has_missed(row, e, c->op, c->args, c->rc, read->result)) {
    c->alone = true;
    call_defer(e, c);
    return;
  }
  if (c->rc == FF_OK)
    values_deep_copy(op_infos[c->op].result, read->result, c->out, (struct ff_memory **)c->out);
  if (c->is_from_loop) {
    event_loop_deliver(e, c);
    return;
  }
  engine_lock(e);
  call_answered(e, c);
  engine_unlock(e);
}

static void run_reads(struct engine *e, struct call *const *calls, uint32_t count) {
  struct arena arena;
  arena_init(&arena);
  struct read *reads = ARENA_ARRAY(&arena, struct read, count);
  uint32_t read_count = 0;
  for (uint32_t i = 0; i < count; i++) {
    struct call *c = calls[i];
    if (op_watches(c->op)) wait_begin_look(e, c);
    if (op_watches(c->op) && wait_end_from_cache(e, c, c->caller, &arena)) {
      c->rc = FF_OK;
      c->found = true;
      wait_end_look(e, c);
      continue;
    }
    struct read *read = &reads[read_count++];
    *read = (struct read){
        .op = c->op, .args = c->args, .caller = c->caller, .user = c, .on_done = finish_read};
    if (op_watches(c->op)) wait_plan_read(e, c, &arena, read);
  }
  read_batch_run(e, reads, read_count, &arena);
  arena_fini(&arena);
}

static uint32_t take_calls(struct engine *e, struct pool_thread *t, struct call **calls) {
  struct call_list *queued = &executor_of(e)->pools[t->call_class].calls;
  uint32_t limit = limits[t->call_class].batch, count = 0;
  engine_lock(e);
  for (; count < limit && queued->first; count++) {
    calls[count] = queued->first;
    list_remove(queued, calls[count]);
  }
  t->is_idle = count == 0;
  engine_unlock(e);
  return count;
}

/* A round takes the calls that were queued when it began, so that later calls try an unreachable
 * store again. */
static int64_t pool_round(struct engine *e, struct background_thread *thread) {
  struct pool_thread *t = (struct pool_thread *)thread;
  int64_t left = executor_of(e)->pools[t->call_class].calls.count;
  do {
    struct call *calls[READ_BATCH_MAX];
    uint32_t count = take_calls(e, t, calls);
    if (!count) return UNTIL_WOKEN;
    if (limits[t->call_class].batch > 1) run_reads(e, calls, count);
    else call_run_deferred(e, calls[0]);
    left -= count;
  } while (left > 0);
  return 0;
}

static bool wake_idle_thread(struct call_pool *pool) {
  for (struct pool_thread *t = pool->threads; t < pool->threads + pool->thread_count; t++) {
    if (!t->is_idle) continue;
    t->is_idle = false;
    background_wake(&t->base);
    return true;
  }
  return false;
}

bool call_pools_offer(struct engine *e, struct call *call) {
  enum call_class call_class = call->alone ? CALLS_COMPOSITES : class_of(e, call);
  struct call_pool *pool = &executor_of(e)->pools[call_class];
  if (!wake_idle_thread(pool) && pool->thread_count < limits[call_class].threads) {
    struct pool_thread *t = &pool->threads[pool->thread_count];
    t->call_class = call_class;
    pool->thread_count += background_start(e, &t->base, pool_round);
  }
  if (pool->thread_count) list_push(&pool->calls, call);
  return pool->thread_count > 0;
}

void call_pools_stop(struct engine *e) {
  for (struct call_pool *pool = executor_of(e)->pools; pool < executor_of(e)->pools + CALL_CLASSES;
       pool++)
    for (uint32_t i = 0; i < pool->thread_count; i++) background_stop(&pool->threads[i].base);
}
