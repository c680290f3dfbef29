/*
 * The path from the server down to an engine.
 */
#include "api/api.h"
#include "op/command/public_structs.h"
#include "op/describe.h"
#include "op/values/values.h"
#include "server/server.h"

#include <stdlib.h>

/* A call of the worker protocol that travels as its public operation. */
struct public_call {
  enum op_id op;    /* the internal one */
  const void *args; /* the public ones, whose strings are valid only until the call has started */
  struct arena arena;
  engine_done_fn *done;
  void *user;
};

static void free_public_call(struct public_call *call) {
  arena_fini(&call->arena);
  free(call);
}

static void finish_public_call(void *user, enum ff_rc rc, void *result,
                               const struct ff_error *error) {
  struct public_call *call = user;
  void *internal = arena_zalloc(&call->arena, op_infos[call->op].result_size);
  if (rc == FF_OK) result_from_public(call->op, call->args, result, internal);
  call->done(call->user, rc, rc == FF_OK ? internal : NULL, error);
  values_free(*(struct ff_memory **)internal);
  free_public_call(call);
}

static enum ff_rc start_public_call(struct ff_engine *engine, enum op_id op, const void *args,
                                    engine_done_fn *done, void *user, struct ff_error *error) {
  struct public_call *call = heap_alloc(sizeof *call);
  *call = (struct public_call){.op = op, .args = args, .done = done, .user = user};
  arena_init(&call->arena);
  enum ff_rc rc = args_to_public(op, &call->args, &call->arena, error);
  if (rc == FF_OK)
    rc = ff_call_async(engine, &op_descriptions[op_public_form(op)], call->args, finish_public_call,
                       call, error);
  if (rc != FF_OK) free_public_call(call);
  return rc;
}

static enum ff_rc call_engine(void *engine, const struct ff_operation *op, const void *args,
                              void (*done)(void *, enum ff_rc, void *, const struct ff_error *),
                              void *done_user, struct ff_error *error) {
  const struct ff_engine *handle = engine;
  /* Layers, and the process that owns a SQLite file in this server's place, know only public operations. */
  if (op_described_by(op) >= OP_COUNT && (handle->client || handle->layers))
    return start_public_call(engine, op_described_by(op), args, done, done_user, error);
  return ff_call_async(engine, op, args, done, done_user, error);
}

static bool end_wait(void *engine, const void *done_user) { return ff_end_wait(engine, done_user); }

struct backend backend_of_engine(struct ff_engine *engine) {
  return (struct backend){engine, call_engine, end_wait};
}

struct engine *backend_loop_engine(const struct backend *backend) {
  const struct ff_engine *handle = backend->call == call_engine ? backend->user : NULL;
  if (!handle || !handle->engine || handle->layers) return NULL;
  return engine_supports_loops(handle->engine) ? handle->engine : NULL;
}
