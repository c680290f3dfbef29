/*
 * Which span of a trace a thread is working for (W3C Trace Context): calls of an engine behind `http://`
 * tell it to the server, whose spans then hang below it.
 *
 * The library makes no spans itself. A program that does sets the `traceparent` of its span before it calls, or
 * in a layer around every call (layer.h); one that serves requests can hand on the header it was sent:
 *
 *   if (ff_trace_set(header, NULL) != FF_OK) log("not a traceparent, goes on without");
 *   ff_submit(engine, …);
 *   ff_trace_set(NULL, NULL);
 */
#ifndef FLOWFABRIC_TRACE_H
#define FLOWFABRIC_TRACE_H

#include "flowfabric/error.h"

#ifdef __cplusplus
extern "C" {
#endif

/* `00-<32 hex digits: trace>-<16: span>-<2: flags>` and its NUL. */
#define FF_TRACEPARENT_SIZE 56

/* Sets the span that this thread works for from now on; NULL or "": for no span. It is copied, and belongs to this
 * thread alone: others, also those that call back, have none until they set it. An asynchronous call carries what its
 * caller had. A handler of a worker begins without one; a span that it sets goes with the calls that end its job, and
 * is gone with the next. Engines of this process do nothing with it.
 * Errors: invalid_input (not version 00 in lower-case digits, or an id of zeros; field `traceparent`): then the
 * thread has none, so that nothing is taken for the work of an earlier request. */
FF_API enum ff_rc ff_trace_set(const char *traceparent, struct ff_error *error);
/* The value that was set, "" for none; until the thread's next ff_trace_set. */
FF_API const char *ff_trace_get(void);

#ifdef __cplusplus
}
#endif
#endif
