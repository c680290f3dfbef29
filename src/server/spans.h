/*
 * Spans: what requests and their engine calls did, and when (M-43). Threads that serve leave them here, one
 * that sends takes them (export.h). Whoever leaves one never waits for a collector: what finds no room is
 * dropped and counted.
 *
 * A span holds names of the program, numbers and codes, nothing a request has carried.
 */
#ifndef SERVER_SPANS_H
#define SERVER_SPANS_H

#include "base/error.h"
#include "base/ids/trace.h"

#include <pthread.h>

/* Of an answer. A 504 without an error says that what somebody waited for has not happened yet. */
static inline bool status_is_failure(int status, enum ff_code code) {
  return status >= 500 && (status != 504 || code != FF_CODE_none);
}

struct span {
  uint64_t trace_high, trace_low, id;
  uint64_t parent;           /* 0: the trace begins here */
  int64_t from_us, to_us;    /* clock_monotonic_us */
  const char *op;            /* of an engine call; NULL: it is a request */
  const char *method, *path; /* of a request; path: the template, NULL for an unknown one */
  int status;                /* of a request; 0: the caller had gone before the answer */
  enum ff_code code;         /* of an error */
};

struct sampler {
  bool by_parent; /* who comes with a trace has decided already */
  uint64_t below; /* traces whose number of 63 bits is below are recorded: every service takes the same */
};
#define SAMPLE_ALL ((uint64_t)1 << 63)
/* parent: NULL for none. */
bool sampler_takes(const struct sampler *, const struct trace_context *parent, uint64_t trace_low);

#define SPANS_MAX 4096
struct spans {
  struct sampler sampler;
  pthread_mutex_t lock; /* guards what follows */
  pthread_cond_t filled;
  struct span *items; /* SPANS_MAX */
  size_t count;
  bool closing;
};
void spans_init(struct spans *, struct sampler);
void spans_fini(struct spans *);
/* Any thread. */
void spans_add(struct spans *, const struct span *);
/* Waits until there are some, and a moment longer for more; swaps them for *empty. 0: it is closing and all
 * are taken. */
size_t spans_take(struct spans *, struct span **empty);
/* Waits that long. False: it is closing. */
bool spans_pause(struct spans *, int64_t ms);
void spans_close(struct spans *);

#endif
