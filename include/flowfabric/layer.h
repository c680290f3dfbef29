/*
 * Layers: something of yours around every call of an engine, and four that are ready made.
 *
 *   struct ff_layer layers[] = {ff_layer_circuit_breaker(0, 0), ff_layer_trace(FF_LOG_INFO, NULL, NULL)};
 *   struct ff_engine *watched;
 *   if (ff_engine_with_layers(engine, layers, 2, &watched, &error)) …
 *   ff_runtime_new(watched, &options, &runtime, &error);
 *
 * A worker on `watched` makes all its calls through them: claims, renewals, reports, and what handlers
 * call on ff_job_engine. Calls on `engine` itself go past them.
 *
 * Spans for a tracer of your own (M-43): `before` begins one below ff_trace_get() and passes its traceparent to
 * ff_trace_set, which in there holds for this call alone: a server's spans hang below it. `after` ends it. The
 * leases of a worker are renewed by one `renew_many` each third of their length; ff_handle_execution says whose.
 */
#ifndef FLOWFABRIC_LAYER_H
#define FLOWFABRIC_LAYER_H

#include "flowfabric/engine.h"

#ifdef __cplusplus
extern "C" {
#endif

/* One call as one layer sees it. */
struct ff_layer_call {
  const struct ff_operation *operation; /* its name, class and arguments */
  const void *args;   /* struct ff_<operation>_args, in `before` only; NULL in `after` */
  uint64_t mark;      /* the layer's own: `after` finds the value that `before` leaves here */
  int64_t elapsed_us; /* since the layer's `before`; in `after` only */
};

/* A layer. Either function may be NULL. Both run on any thread, several at once, and must be quick:
 * `after` of an asynchronous call runs where its callback does. Neither may call the engine it is
 * around. */
struct ff_layer {
  /* false refuses the call: no inner layer nor the engine hears of it. error->code says why, with
   * detail and retry_after_ms as you like; without a code it is `unavailable`. */
  bool (*before)(void *user, struct ff_layer_call *call, struct ff_error *error);
  /* How it went, also when an inner layer refused it: error->rc is FF_OK after a success. Not called
   * for what this layer's own `before` refused. */
  void (*after)(void *user, const struct ff_layer_call *call, const struct ff_error *error);
  void (*release)(void *user); /* when the engine with the layer is closed; NULL = nothing to do */
  void *user;
};

/* Makes a second handle of an engine, whose calls pass through the layers: the last is the outermost,
 * first before and last after (Y-1 … Y-4). An engine with layers may get further ones around them.
 * count: 1 to 16. `release` of every layer is called in any case, at once when this fails. Close it with
 * ff_close, before the engine it was made of, which stays open; that waits until all calls under way have
 * been answered and their callbacks are over. In a callback it returns at once, and the last call that
 * ends releases the layers. Errors: invalid_input (count). Any thread. */
FF_API FF_MUST_USE enum ff_rc ff_engine_with_layers(struct ff_engine *engine,
                                                    const struct ff_layer *layers, size_t count,
                                                    struct ff_engine **out, struct ff_error *error);

/* Y-1: one line for each call, when it is over:
 *   ff_sdk.backend engine_backend.call method=claim_task elapsed_us=812 ok=true
 * A failed one has ok=false and its code. level is that of the lines (FF_LOG_INFO is usual); log NULL =
 * standard error. Never an argument, a payload or a token. */
FF_API struct ff_layer ff_layer_trace(enum ff_log_level level,
                                      void (*log)(void *user, enum ff_log_level level,
                                                  const char *message),
                                      void *user);

/* A bucket of calls. It holds per_second of them, is full at first, and fills evenly. */
struct ff_rate_limit {
  const char *bucket;  /* a name that `classify` answers; NULL = whatever has no bucket of its own */
  uint32_t per_second; /* 1..1,000,000 */
};

/* Y-2: refuses what comes faster, with rate_limit_exceeded and the time to wait; never blocks. classify
 * names the bucket of an operation; NULL = the operation's name is it. A call without a bucket passes. So
 * {NULL, 100} alone is one bucket for all calls. Copied; a worker of ff_runtime_new waits and tries
 * again. */
FF_API struct ff_layer ff_layer_rate_limit(const struct ff_rate_limit *limits, size_t count,
                                           const char *(*classify)(void *user,
                                                                   const struct ff_operation *),
                                           void *user);

/* Y-3: tells `sink` of every call: the operation, how long it took, and NULL after a success, else the
 * category: not_found, validation, contention, conflict, state, bug, transport, unavailable, unknown. */
FF_API struct ff_layer ff_layer_metrics(void (*sink)(void *user, const char *method,
                                                     int64_t elapsed_us, const char *category),
                                        void *user);

/* Y-4: after `failures` (0 = 5) calls in a row that the store did not answer (transport, timeout),
 * refuses all for open_ms (0 = 30,000) with transport, `ff-sdk-layer: circuit open` and the time that is
 * left. Then one call is let through to try: when the store answers it, in whatever way, all pass again,
 * else none for open_ms more. Other errors are ignored. */
FF_API struct ff_layer ff_layer_circuit_breaker(uint32_t failures, int64_t open_ms);

#ifdef __cplusplus
}
#endif
#endif
