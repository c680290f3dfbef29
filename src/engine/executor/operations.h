/*
 * How the executor runs each public operation. The table of these rows is in open.c, and is constant.
 *
 * An operation without a row is one request or one read, and its result is copied. No lock is held when the
 * functions of a row are called.
 */
#ifndef ENGINE_EXECUTOR_OPERATIONS_H
#define ENGINE_EXECUTOR_OPERATIONS_H

#include "engine/executor/call.h"

/* Adds the call's requests with call_reserve and call_request, on the caller's thread. They share a
 * commit. It must not block. */
typedef enum ff_rc composite_build_fn(struct engine *, struct call *, struct ff_error *);
/* Fills in `view`, the operation's result struct, after the commit. It runs on the batch's leader,
 * and must not block. The result may point into the arena and the requests' results. */
typedef enum ff_rc composite_finish_fn(struct engine *, struct call *, void *view, struct arena *,
                                       struct ff_error *);
/* Runs the whole call, and may block in read_step and run_step. Calls can run concurrently. Use
 * values_deep_copy if the result has strings or lists. */
typedef enum ff_rc composite_direct_fn(struct engine *, const void *args, void *result,
                                       struct ff_error *);

struct composite {
  composite_build_fn *build;
  composite_finish_fn *finish;
  composite_direct_fn *direct; /* instead of both */
  bool (*is_direct)(const void *args); /* if set, `direct` runs only these calls of a read */
  /* Runs before `direct`, and again while it returns true. Other calls are served in between. If `direct`
   * then returns FF_MISS, the call starts again here. */
  bool (*ahead)(struct engine *, const void *args);
  /* Returns true if it has taken over an asynchronous call, to run it on another thread. */
  bool (*hand_off)(struct engine *, struct call *);
  /* If a read has missed something, `catch_up` runs and the read is repeated once. Only `catch_up`
   * may block. `result` is NULL after FF_NOT_FOUND. */
  bool (*has_missed)(const struct engine *, enum op_id, const void *args, const void *result);
  void (*catch_up)(struct engine *);
};

static inline bool composite_has_missed(const struct composite *row, const struct engine *e,
                                        enum op_id op, const void *args, enum ff_rc rc,
                                        const void *result) {
  if (!row->has_missed || (rc != FF_OK && rc != FF_NOT_FOUND)) return false;
  return row->has_missed(e, op, args, rc == FF_OK ? result : NULL);
}

static inline bool composite_runs_direct(const struct composite *row, const void *args) {
  return row->direct && (!row->is_direct || row->is_direct(args));
}

#endif
