/*
 * Runs the engine's own calls in commits of bounded size (op/tx/commit_budget.h).
 *
 * The executor gets a window of the call's requests, and shortens the window if the commit fills up.
 * The next window is sized from the last one, so that a network store loads few rows in vain.
 */
#include "engine/executor/internal.h"

#include "engine/executor/audit.h"
#include "engine/executor/executor.h"
#include "engine/executor/service_calls.h"
#include "store/sqlite/backlog.h"

enum { BACKLOG_BYTES = 1 << 20, BUSY_CALLERS_BYTES = 256 << 10, PACE_MAX_US = 5000000 };
enum { FIRST_DELETIONS = 16, WINDOW_GROWTH = 4 };

/* If callers keep the backlog large, waiting for it would starve the background work. */
void internal_pace(struct engine *e) {
  if (e->options.manual) return;
  int64_t until_us = clock_monotonic_us() + PACE_MAX_US;
  size_t least = SIZE_MAX;
  while (!e->gate.closing && clock_monotonic_us() < until_us) {
    duties_give_way(e);
    size_t bytes = store_sqlite_reduce_backlog(e->store, BACKLOG_BYTES);
    if (bytes < least) least = bytes;
    if (bytes <= BACKLOG_BYTES || bytes > least + BUSY_CALLERS_BYTES) return;
  }
}

/* Otherwise each remaining window would wait for the unreachable store. */
static bool fail_rest_after_outage(const struct call *window, const struct request *end) {
  struct request *last = &window->requests[window->request_count - 1];
  if (last->rc != FF_TRANSPORT) return false;
  for (struct request *r = last + 1; r < end; r++) {
    if (r->done) continue;
    r->rc = last->rc;
    r->error = last->error;
    r->done = true;
  }
  return true;
}

static enum ff_rc run_window(struct engine *e, struct call *call, struct ff_error *error) {
  audit_begin_internal(call);
  enum ff_rc rc = executor_run_internal(e, call, error);
  audit_end_internal(call);
  return rc;
}

/* Deleting a run loads its input and results, and their size is unknown until they are in memory. */
static uint32_t first_window_size(const struct call *call) {
  for (uint32_t i = 0, deletions = 0; i < call->request_count; i++) {
    enum op_id op = call->requests[i].op;
    deletions += op == OP_purge_execution || op == OP_erase_run_page || op == OP_discard_run;
    if (deletions > FIRST_DELETIONS) return i;
  }
  return call->request_count;
}

enum ff_rc internal_run(struct engine *e, struct call *call, struct ff_error *error) {
  if (call->request_count < 2 || call->out || call->chained) return run_window(e, call, error);
  const struct request *end = call->requests + call->request_count;
  uint32_t size = first_window_size(call);
  for (struct request *next = call->requests;;) {
    struct call window = {.op = call->op,
                          .requests = next,
                          .request_count = size,
                          .acknowledges = call->acknowledges,
                          .alone = call->alone,
                          .is_divisible = true};
    enum ff_rc rc = run_window(e, &window, error);
    arena_fini(&window.arena);
    next += window.request_count;
    if (rc != FF_OK || next == end || fail_rest_after_outage(&window, end)) return rc;
    size = window.request_count < size ? window.request_count + 1 : WINDOW_GROWTH * size;
    if (size > end - next) size = (uint32_t)(end - next);
    internal_pace(e);
  }
}

enum ff_rc internal_run_all(struct engine *e, struct call *call, struct ff_error *error) {
  if (call->request_count) TRY(internal_run(e, call, error));
  for (uint32_t i = 0; i < call->request_count; i++) {
    const struct request *request = &call->requests[i];
    if (request->rc != FF_OK && error) *error = request->error;
    TRY(request->rc);
  }
  return FF_OK;
}

enum ff_rc run_step(struct engine *e, enum op_id op, const void *args, void *out,
                    struct ff_error *error) {
  struct call call = {.op = OP_run_scanner, .out = out};
  memset(out, 0, op_infos[op].result_size);
  arena_init(&call.arena);
  call_reserve(&call, 1);
  struct request *r = call_request(e, &call, op, args);
  enum ff_rc rc = r->refused ? FF_OK : internal_run(e, &call, error);
  if (rc == FF_OK && r->rc != FF_OK) {
    rc = r->rc;
    if (error) *error = r->error;
  }
  arena_fini(&call.arena);
  return rc;
}
