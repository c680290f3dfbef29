/*
 * What both kinds of engine share, and the calls through their vtable.
 */
#include "engine/common/base.h"
#include "op/command/public_structs.h"
#include "op/values/values.h"

#include <stdlib.h>

void engine_base_init(struct engine *e, const struct engine_vtable *vtable,
                      const struct engine_options *options) {
  e->vtable = vtable;
  e->options = *options;
  e->seed = options->open.seed ? options->open.seed : random_u64();
  e->front = e;
  pthread_mutex_init(&e->drains.lock, NULL);
}

void engine_base_fini(struct engine *e) { pthread_mutex_destroy(&e->drains.lock); }

const struct op_config *engine_config(const struct engine *e) { return &e->config; }
const struct store_traits *engine_traits(const struct engine *e) { return &e->store->traits; }
struct store *engine_store(struct engine *e) { return e->store; }

bool engine_url_says(struct ff_str url, const char *parameter) {
  const char *query = url.len ? memchr(url.ptr, '?', url.len) : NULL;
  while (query) {
    struct ff_str rest = text_of(query + 1, url.len - (size_t)(query + 1 - url.ptr));
    const char *end = rest.len ? memchr(rest.ptr, '&', rest.len) : NULL;
    if (text_equal_c(text_of(rest.ptr, end ? (size_t)(end - rest.ptr) : rest.len), parameter))
      return true;
    query = end;
  }
  return false;
}

enum ff_rc engine_check_writable(const struct engine *e, struct ff_error *error) {
  if (e->is_writable) return FF_OK;
  return error_set(error, FF_CODE_store_read_only,
                   "the store is read-only because it was opened with mode=ro");
}

/* The call is counted before `closing` is read, and closing sets it before reading the count. One of
 * the two therefore sees the other. */
enum ff_rc gate_enter(struct engine *e, struct ff_error *error) {
  e->gate.calls++;
  if (!e->gate.closing) return FF_OK;
  e->gate.calls--;
  return error_set(error, FF_CODE_unavailable, "the engine is closing");
}

void gate_leave(struct engine *e) { e->gate.calls--; }

/* ---- the vtable ---- */

static enum ff_rc call_converted(struct engine *e, enum op_id op, const void *args, void *result,
                                 struct ff_error *error) {
  struct arena arena;
  arena_init(&arena);
  void *internal = arena_zalloc(&arena, op_infos[op].result_size);
  enum ff_rc rc = args_from_public(op, &args, &arena, error);
  if (rc == FF_OK) rc = e->vtable->call(e, op, args, internal, error);
  if (rc == FF_OK) result_to_public(op, internal, result);
  values_free(*(struct ff_memory **)internal);
  arena_fini(&arena);
  return rc;
}

void engine_deliver_converted(enum op_id op, const void *result, engine_done_fn *done, void *user) {
  void *converted = heap_alloc(op_infos[op_public_form(op)].result_size);
  result_to_public(op, result, converted);
  done(user, FF_OK, converted, NULL);
  values_free(*(struct ff_memory **)converted);
  free(converted);
}

enum ff_rc engine_call(struct engine *e, enum op_id op, const void *args, void *result,
                       struct ff_error *error) {
  memset(result, 0, op_infos[op].result_size);
  if (op_internal_form(op) != op)
    return call_converted(e, op_internal_form(op), args, result, error);
  return e->vtable->call(e, op, args, result, error);
}

enum ff_rc engine_call_async(struct engine *e, enum op_id op, const void *args,
                             engine_done_fn *done, void *user, struct ff_error *error) {
  enum op_id internal = op_internal_form(op);
  if (internal == op) return e->vtable->call_async(e, op, args, false, done, user, error);
  struct arena arena;
  arena_init(&arena);
  enum ff_rc rc = args_from_public(internal, &args, &arena, error);
  if (rc == FF_OK) rc = e->vtable->call_async(e, internal, args, true, done, user, error);
  arena_fini(&arena);
  return rc;
}

bool engine_end_wait(struct engine *e, const void *user) { return e->vtable->end_wait(e, user); }

enum ff_rc engine_start_scanners(struct engine *e, bool *started, struct ff_error *error) {
  TRY(engine_check_writable(e, error));
  TRY(gate_enter(e, error));
  *started = e->vtable->start_scanners(e);
  gate_leave(e);
  return FF_OK;
}

bool engine_quiesce(struct engine *e, int64_t grace_ms) { return e->vtable->quiesce(e, grace_ms); }

bool engine_step(struct engine *e, int64_t now) {
  INVARIANT(e->options.manual);
  e->step_now = now;
  return e->vtable->step(e, now);
}

void engine_close(struct engine *e) {
  if (e) e->vtable->close(e);
}
