/*
 * What the public API adds to the engine: the handle callers hold, sized argument structs, one
 * function per operation.
 */
#ifndef API_API_H
#define API_API_H

#include "base/error.h"
#include "client/client.h"
#include "engine/engine.h"

/* Exactly one of `engine` and `client` is set. src/open creates the handles that have no layers. */
struct ff_engine {
  struct layers *layers; /* calls pass through them; what follows is that of the engine below. NULL: none */
  struct engine *engine;
  struct client *client; /* the engine is in a server, or in the owner of the file */
  uint32_t forks;        /* api_forks when it was opened */
  bool rejects_plaintext; /* see plaintext.h */
};

/* Forks between the first process and this one. An engine's threads and locks stay with the process that
 * opened it; a remote one is made good in the child (open/open.c). */
extern uint32_t api_forks;
static inline bool api_is_left_behind(const struct ff_engine *e) { return e->forks != api_forks; }
/* What calls of such an engine answer. */
enum ff_rc api_refuse_forked(struct ff_error *) MUST_USE;

/* A call: through the layers when there are some, then in this process or over HTTP. done NULL: blocks. */
enum ff_rc api_dispatch(struct ff_engine *, enum op_id, const void *args, void *result,
                        engine_done_fn *done, void *user, struct ff_error *error) MUST_USE;
/* Like ff_call_async, for a call that a server has received. This process's encryption keys don't apply to it. */
enum ff_rc api_call_for_client(struct ff_engine *, enum op_id, const void *args,
                               engine_done_fn *done, void *user, struct ff_error *) MUST_USE;
/* Fails if this engine would reject the results and errors of a worker's runs. */
enum ff_rc api_check_worker_can_save(const struct ff_engine *, struct ff_error *) MUST_USE;
/* Takes the place of api_dispatch for this thread's blocking public calls, unless it is NULL. */
extern _Thread_local enum ff_rc (*api_interceptor)(struct ff_engine *, enum op_id, const void *args,
                                                   void *result, struct ff_error *);
/* Is this thread one that calls back, in a callback? */
bool api_in_callback(void);
/* Once *stop is true, a call of this thread does not wait for a server that is away. NULL: every call does. */
static inline void api_waits_until(const atomic_bool *stop) { client_tries_until(stop); }

/* ---- layer.c: what differs for an engine with layers ---- */
enum ff_rc layers_dispatch(struct ff_engine *, enum op_id, const void *args, void *result,
                           engine_done_fn *done, void *user, struct ff_error *error) MUST_USE;
bool layers_end_wait(struct ff_engine *, const void *user);
void layers_close(struct ff_engine *);

/* Reads the first `size` bytes of a caller's struct into ours; the missing tail stays as it is in
 * `full`. A larger struct is fine as long as what this library does not know is zero (LB-5). */
enum ff_rc api_sized_copy(void *full, size_t full_size, const void *given, uint32_t size,
                          const char *field, struct ff_error *error) MUST_USE;

#endif
