/*
 * Who comes in: nobody while the engine closes; at the same time so many asynchronous calls, so many bytes of their
 * arguments, and so many reads and tails of streams, waiting ones included.
 *
 * Never queues: who finds it full is refused at once. A place is held until the call is answered.
 */
#include "engine/executor/gate.h"

#include <stdlib.h>

/* ---- calls ---- */

/* An empty engine takes any call: a larger one than the limit would be refused for ever. */
enum ff_rc gate_enter_async(struct engine *e, const struct call *c, struct ff_error *error) {
  const struct ff_open_options *o = &e->options.open;
  uint32_t calls = e->gate.async_calls++;
  uint64_t bytes = atomic_fetch_add(&e->gate.async_bytes, c->async_bytes);
  bool few = calls < o->async_limit;
  bool small = !bytes || bytes + c->async_bytes <= o->async_bytes_limit;
  if (few && small) return FF_OK;
  (void)error_set(error, FF_CODE_resource_exhausted,
                  few ? "pending asynchronous calls already hold %llu bytes of arguments"
                      : "too many pending asynchronous calls (%llu)",
                  (unsigned long long)(few ? bytes : calls));
  error_context(error, "pool", few ? "async_bytes" : "async");
  error_context(error, "max", "%llu",
                (unsigned long long)(few ? o->async_bytes_limit : o->async_limit));
  return FF_RESOURCE_EXHAUSTED;
}

void gate_leave_async(struct engine *e, const struct call *c) {
  e->gate.async_calls--;
  e->gate.async_bytes -= c->async_bytes;
}

/* ---- reads and tails of streams ---- */

#define PLACES 64
#define PLACES_MAX 1000000

static bool is_gated(enum op_id op) { return op == OP_read_stream || op == OP_tail_stream; }

/* The older name counts when the newer is not set (ST-120). */
enum ff_rc gate_configure(struct engine *e, struct ff_error *error) {
  uint32_t *places = &e->options.open.max_stream_ops;
  const char *name = "FF_MAX_CONCURRENT_STREAM_OPS";
  const char *text = getenv(name);
  int64_t parsed;
  if (*places > PLACES_MAX)
    return error_field(error, FF_CODE_config, "max_stream_ops", "must be at most %d, got %u",
                       PLACES_MAX, *places);
  if (*places) return FF_OK;
  if (!text || !*text) text = getenv(name = "FF_MAX_CONCURRENT_TAIL");
  *places = PLACES;
  if (!text || !*text) return FF_OK;
  if (!parse_i64(ff_text(text), &parsed) || parsed < 1 || parsed > PLACES_MAX)
    return error_field(error, FF_CODE_config, name,
                       "must be an integer from 1 to %d, got \"%.64s\"", PLACES_MAX, text);
  *places = (uint32_t)parsed;
  return FF_OK;
}

/* ST-121, ST-122 */
enum ff_rc gate_enter_stream(struct engine *e, enum op_id op, struct ff_error *error) {
  if (!is_gated(op)) return FF_OK;
  uint32_t max = e->options.open.max_stream_ops;
  if (e->gate.closing) {
    (void)error_set(error, FF_CODE_unavailable, "the engine is closing");
    error_context(error, "op", "stream_ops");
    return FF_UNAVAILABLE;
  }
  if (atomic_fetch_add(&e->gate.stream_ops, 1) < max) return FF_OK;
  e->gate.stream_ops--;
  (void)error_set(error, FF_CODE_resource_exhausted,
                  "too many stream reads in progress (%u); retry with backoff", max);
  error_context(error, "pool", "stream_ops");
  error_context(error, "max", "%u", max);
  if (error) error->retry_after_ms = 25 * (int64_t)max;
  return FF_RESOURCE_EXHAUSTED;
}

void gate_leave_stream(struct engine *e, enum op_id op) {
  if (is_gated(op)) e->gate.stream_ops--;
}
