/*
 * The path from the server down to an engine.
 */
#include "api/api.h"
#include "op/describe.h"
#include "server/server.h"

static enum ff_rc call_engine(void *engine, const struct ff_operation *op, const void *args,
                              void (*done)(void *, enum ff_rc, void *, const struct ff_error *),
                              void *done_user, struct ff_error *error) {
  const struct ff_engine *handle = engine;
  /* Layers and remote engines know only public operations. Servers run on the engine that owns the store. */
  INVARIANT(op_described_by(op) < OP_COUNT || (handle->engine && !handle->layers));
  return api_call_for_client(engine, op_described_by(op), args, done, done_user, error);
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
