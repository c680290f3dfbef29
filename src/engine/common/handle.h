/*
 * The calls on an open engine, which has either one store (engine.c) or shards (shards/front.c).
 *
 * Any thread may call these functions, with no lock held. Nothing may follow engine_close.
 */
#ifndef ENGINE_COMMON_HANDLE_H
#define ENGINE_COMMON_HANDLE_H

#include "op/op.h"
#include "store/store.h"

struct engine;

struct engine_options {
  struct ff_open_options open;
  bool manual; /* no threads: everything happens in engine_step (simulation) */
  const struct store_faults *faults; /* memory store only */
  int64_t (*boot_ms)(void *user); /* with open.clock_ms and its user (store.h) */
  bool is_standalone_server; /* its workers outlive it, and get time to renew when it starts */
};

/* Implements ff_start_scanners. Leaves *started unchanged on error. */
enum ff_rc engine_start_scanners(struct engine *, bool *started, struct ff_error *) MUST_USE;
/* True when the URL carries exactly this parameter, for example mode=ro. */
bool engine_url_says(struct ff_str url, const char *parameter);
/* Rejects new calls, finishes those in progress and frees the engine, which may be NULL. */
void engine_close(struct engine *);
/* Rejects new calls. Returns false if calls are still in progress after grace_ms. */
bool engine_quiesce(struct engine *, int64_t grace_ms);

/* Blocks until the call has finished. The result is zeroed on error. */
enum ff_rc engine_call(struct engine *, enum op_id, const void *args, void *result,
                       struct ff_error *) MUST_USE;
typedef void engine_done_fn(void *user, enum ff_rc, void *result, const struct ff_error *);
enum ff_rc engine_call_async(struct engine *, enum op_id, const void *args, engine_done_fn *,
                             void *user, struct ff_error *) MUST_USE;

/* Times out the waiting asynchronous call with that `user`. Returns false if there is none. */
bool engine_end_wait(struct engine *, const void *user);

/* Only for a manual engine. Does one piece of work that is due at `now`, and returns false if there
 * is none. A batch loads in one step and commits in the next, so that other engines can act in
 * between. */
bool engine_step(struct engine *, int64_t now);

const struct op_config *engine_config(const struct engine *);
const struct store_traits *engine_traits(const struct engine *);
struct store *engine_store(struct engine *);

#endif
