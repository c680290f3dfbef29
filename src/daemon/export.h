/*
 * Sends spans to a collector: OTLP over HTTP as JSON, from a thread of its own. ff-server alone does.
 */
#ifndef DAEMON_EXPORT_H
#define DAEMON_EXPORT_H

#include "client/client.h"
#include "server/server.h"
#include "server/spans.h"

struct export_options {
  struct client *collector; /* NULL: there is none, no spans are made */
  char path[1024];
  const char *service; /* whose spans they are */
  char backend[32];    /* the store's label */
  struct sampler sampler;
};

struct exporter;
/* Takes over the collector. NULL: no thread could be started. */
struct exporter *export_start(const struct export_options *, const struct log *) MUST_USE;
/* Where spans are left for it. */
struct spans *export_spans(struct exporter *);
/* Sends what is left, for 3 s at most, and ends. Nobody may leave any more. NULL is fine. */
void export_stop(struct exporter *);

/* ---- otlp.c ---- */
/* The body of one request, after what `out` has. wall_us: what clock_monotonic_us lacks to Unix time. */
void otlp_write(const struct export_options *, const struct span *, size_t count, int64_t wall_us,
                struct buffer *out);

#endif
