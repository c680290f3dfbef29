/*
 * The place of a piece of work in a trace, and the header that carries it: W3C Trace Context, version 00.
 * The thread's own is in flowfabric/trace.h.
 */
#ifndef BASE_IDS_TRACE_H
#define BASE_IDS_TRACE_H

#include "base/base.h"
#include "flowfabric/trace.h"

struct trace_context {
  uint64_t trace_high, trace_low; /* never both 0 */
  uint64_t span;                  /* never 0 */
  bool sampled;                   /* somebody records it */
};
#define TRACE_ID_SIZE 33 /* as text */

/* Strict: anything but version 00 as the standard writes it is none. */
bool traceparent_parse(struct ff_str text, struct trace_context *out) MUST_USE;

#endif
