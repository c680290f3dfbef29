/*
 * Calls on their way through the layers of an engine: inwards to the engine below, and back.
 *
 * The handle that callers hold copies `engine` or `client` of the one below, so that everything but calls works on it
 * as on that. It knows nothing of what layers do.
 */
#include "api/api.h"
#include "flowfabric/layer.h"
#include "flowfabric/trace.h"

#include <pthread.h>
#include <stdlib.h>

enum { LAYERS_MAX = 16 };

/* One call. items[count - 1] is the first to see it. */
struct passage {
  struct ff_engine *engine;
  const struct ff_operation *operation;
  struct {
    uint64_t mark;
    int64_t began_us;
  } at[LAYERS_MAX];
  engine_done_fn *done; /* of an asynchronous call, with what its caller knows it by */
  void *user;
  struct passage *next, *previous; /* of all asynchronous ones */
};

struct layers {
  struct ff_engine *below;
  struct ff_layer items[LAYERS_MAX];
  size_t count;
  pthread_mutex_t lock; /* guards what follows */
  pthread_cond_t quiet;
  uint64_t calls; /* not back yet */
  bool abandoned; /* closed in a callback: the last call to come back frees it all */
  struct passage *passages;
};

/* ---- one call ---- */

static void leave(struct passage *p, size_t from, const struct ff_error *error) {
  struct layers *l = p->engine->layers;
  for (size_t i = from; i < l->count; i++) {
    struct ff_layer_call call = {.operation = p->operation,
                                 .mark = p->at[i].mark,
                                 .elapsed_us = clock_monotonic_us() - p->at[i].began_us};
    if (l->items[i].after) l->items[i].after(l->items[i].user, &call, error);
  }
}

/* What the layer has not filled in. */
static enum ff_rc complete_refusal(struct ff_error *error) {
  if (error->code == FF_CODE_none) error->code = FF_CODE_unavailable;
  return error->rc = ff_code_family(error->code);
}

static enum ff_rc enter(struct passage *p, const void *args, struct ff_error *error) {
  struct layers *l = p->engine->layers;
  for (size_t i = l->count; i-- > 0;) {
    struct ff_layer_call call = {.operation = p->operation, .args = args};
    p->at[i].began_us = clock_monotonic_us();
    bool passes = !l->items[i].before || l->items[i].before(l->items[i].user, &call, error);
    p->at[i].mark = call.mark;
    if (passes) continue;
    enum ff_rc rc = complete_refusal(error);
    leave(p, i + 1, error);
    return rc;
  }
  return FF_OK;
}

/* ---- who is under way ---- */

static void layers_free(struct ff_engine *e) {
  struct layers *l = e->layers;
  for (size_t i = 0; i < l->count; i++)
    if (l->items[i].release) l->items[i].release(l->items[i].user);
  pthread_cond_destroy(&l->quiet);
  pthread_mutex_destroy(&l->lock);
  free(l);
  free(e);
}

static void begin(struct layers *l, struct passage *asynchronous) {
  pthread_mutex_lock(&l->lock);
  l->calls++;
  if (asynchronous) {
    asynchronous->next = l->passages;
    if (l->passages) l->passages->previous = asynchronous;
    l->passages = asynchronous;
  }
  pthread_mutex_unlock(&l->lock);
}

/* Lock held. */
static void forget(struct layers *l, const struct passage *p) {
  if (p->next) p->next->previous = p->previous;
  if (p->previous) p->previous->next = p->next;
  else l->passages = p->next;
}

static void end(struct ff_engine *e, const struct passage *asynchronous) {
  struct layers *l = e->layers;
  pthread_mutex_lock(&l->lock);
  if (asynchronous) forget(l, asynchronous);
  bool last = --l->calls == 0 && l->abandoned;
  if (!l->calls) pthread_cond_broadcast(&l->quiet);
  pthread_mutex_unlock(&l->lock);
  if (last) layers_free(e);
}

/* ---- blocking and asynchronous ---- */

/* The call is over after its callback: who waits in ff_close for that frees what the callback uses. A
 * close in the callback leaves the rest to end(). */
static void came_back(void *user, enum ff_rc rc, void *result, const struct ff_error *error) {
  static const struct ff_error none = {.retry_after_ms = -1};
  struct passage *p = user;
  leave(p, 0, rc != FF_OK && error ? error : &none);
  p->done(p->user, rc, result, error);
  end(p->engine, p);
  free(p);
}

static enum ff_rc send_off(struct passage *p, enum op_id op, const void *args,
                           struct ff_error *error) {
  struct passage *own = heap_alloc(sizeof *own);
  *own = *p;
  begin(p->engine->layers, own);
  enum ff_rc rc = enter(own, args, error);
  if (rc == FF_OK) {
    rc = api_dispatch(p->engine->layers->below, op, args, NULL, came_back, own, error);
    if (rc == FF_OK) return FF_OK;
    leave(own, 0, error);
  }
  end(p->engine, own);
  free(own);
  return rc;
}

static enum ff_rc ask(struct passage *p, enum op_id op, const void *args, void *result,
                      struct ff_error *error) {
  begin(p->engine->layers, NULL);
  enum ff_rc rc = enter(p, args, error);
  if (rc == FF_OK) {
    rc = api_dispatch(p->engine->layers->below, op, args, result, NULL, NULL, error);
    leave(p, 0, error);
  } else if (result) {
    memset(result, 0, op_infos[op].result_size);
  }
  end(p->engine, NULL);
  return rc;
}

enum ff_rc layers_dispatch(struct ff_engine *e, enum op_id op, const void *args, void *result,
                           engine_done_fn *done, void *user, struct ff_error *error) {
  size_t count;
  struct passage p = {
      .engine = e, .operation = ff_operations(&count) + op, .done = done, .user = user};
  struct ff_error why = {.retry_after_ms = -1};
  char trace[FF_TRACEPARENT_SIZE]; /* what layers set is for this call */
  memcpy(trace, ff_trace_get(), sizeof trace);
  enum ff_rc rc = done ? send_off(&p, op, args, &why) : ask(&p, op, args, result, &why);
  if (strcmp(trace, ff_trace_get()) != 0) (void)ff_trace_set(trace, NULL);
  if (rc != FF_OK && error) *error = why;
  return rc;
}

/* The engine below knows the call by its passage. It answers on another thread or later, never in here.
 * A call whose callback still runs does not wait any more; one that it made may, with the same `user`. */
bool layers_end_wait(struct ff_engine *e, const void *user) {
  struct layers *l = e->layers;
  pthread_mutex_lock(&l->lock);
  bool ended = false;
  for (const struct passage *p = l->passages; p && !ended; p = p->next)
    ended = p->user == user && ff_end_wait(l->below, p);
  pthread_mutex_unlock(&l->lock);
  return ended;
}

/* ---- making and closing ---- */

enum ff_rc ff_engine_with_layers(struct ff_engine *engine, const struct ff_layer *layers,
                                 size_t count, struct ff_engine **out, struct ff_error *error) {
  *out = NULL;
  if (count < 1 || count > LAYERS_MAX) {
    for (size_t i = 0; i < count; i++)
      if (layers[i].release) layers[i].release(layers[i].user);
    return error_field(error, FF_CODE_invalid_input, "count", "must be 1 to %d layers, got %zu",
                       LAYERS_MAX, count);
  }
  struct ff_engine *e = heap_zalloc(sizeof *e);
  struct layers *l = heap_zalloc(sizeof *l);
  e->layers = l;
  e->engine = engine->engine;
  e->client = engine->client;
  e->forks = engine->forks;
  e->rejects_plaintext = engine->rejects_plaintext;
  l->below = engine;
  l->count = count;
  memcpy(l->items, layers, count * sizeof *layers);
  pthread_mutex_init(&l->lock, NULL);
  pthread_cond_init(&l->quiet, NULL);
  *out = e;
  return FF_OK;
}

void layers_close(struct ff_engine *e) {
  struct layers *l = e->layers;
  pthread_mutex_lock(&l->lock);
  while (l->calls && !api_in_callback()) pthread_cond_wait(&l->quiet, &l->lock);
  l->abandoned = l->calls > 0;
  bool later = l->abandoned;
  pthread_mutex_unlock(&l->lock);
  if (!later) layers_free(e);
}
