/*
 * The metrics of a process, for Prometheus: as text, or served to it (M-30). ff-server
 * serves the same by itself; these are for processes of your own, workers for example.
 *
 * Counts belong to the process: of all engines it has open, the workers it runs, the stores it calls.
 */
#ifndef FLOWFABRIC_METRICS_H
#define FLOWFABRIC_METRICS_H

#include "flowfabric/engine.h"

#ifdef __cplusplus
extern "C" {
#endif

/* The text; release it with ff_clear. */
struct ff_metrics {
  struct ff_memory *memory;
  struct ff_str text; /* Prometheus text format 0.0.4 */
};

/* Everything counted so far. engine: whose executions, workers and flows are looked at for the gauges,
 * at most once a second and for a few ms; NULL, and an engine that is in a server: nobody's, the gauges stay as
 * they are. Any thread. */
FF_API void ff_metrics_render(struct ff_engine *engine, struct ff_metrics *out);

/* A listener of one thread that knows GET /metrics and GET /healthz only, and asks nobody for a token. */
struct ff_metrics_server;

/* address: "host:port", an IPv6 host in brackets; port 0 = any that is free. engine: as above; it must stay
 * open until ff_metrics_stop. On success *out must be stopped. Errors: config (not an address, field
 * `address`; or nobody can listen there). */
FF_API FF_MUST_USE enum ff_rc ff_metrics_serve(const char *address, struct ff_engine *engine,
                                               struct ff_metrics_server **out,
                                               struct ff_error *error);
/* The port it listens at. */
FF_API uint32_t ff_metrics_port(const struct ff_metrics_server *server);
/* Lets an answer under way go out, at most a second, and ends it. NULL is a no-op. */
FF_API void ff_metrics_stop(struct ff_metrics_server *server);

#ifdef __cplusplus
}
#endif
#endif
