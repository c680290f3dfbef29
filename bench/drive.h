/*
 * The load of `throughput`, driven by callers that are threads (load.c), asynchronous calls
 * (load_async.c) or connections to a server (load_http.c).
 */
#ifndef BENCH_DRIVE_H
#define BENCH_DRIVE_H

#include "cli/args.h"
#include "bench.h"

#include <pthread.h>
#include <stdatomic.h>

#define DRIVE_LEASE_MS 30000
#define DRIVE_PATIENCE_MS 1000 /* a claim that finds nothing for this long has lost an execution */
#define DRIVE_LOST "a claim returned nothing although runs were waiting"

/* One phase under way. */
struct drive {
  struct bench *b;
  struct bench_load *load;
  const unsigned char *payload;
  struct member *members;
  _Atomic uint64_t next; /* how many executions are spoken for */
  _Atomic bool failed;
  pthread_mutex_t lock; /* of error */
  struct ff_error error;
  struct bench_flight flight;
};
/* A caller. */
struct member {
  struct bench_times creates, claims, completes;
  /* of an asynchronous one */
  struct drive *drive;
  int64_t asked_ns;
  char worker[32];
};

/* Takes up to `most` of what is left to do; 0 = over. */
uint64_t drive_take(struct drive *, uint64_t most);
/* The first error counts; both answer false. */
bool drive_give_up(struct drive *, const struct ff_error *);
bool drive_give_up_saying(struct drive *, const char *detail);

struct ff_create_execution_args drive_create_args(const struct drive *);
struct ff_submit_args drive_submit_args(const struct drive *);

/* typical.c. `strings` holds what the arguments point to. */
struct drive_strings {
  char key[FF_ID_MAX], trace[64], customer[16];
  struct ff_pair tags[BENCH_TYPICAL_TAGS];
};
struct ff_pairs drive_tags(const struct drive *, struct drive_strings *strings);
void drive_add_key_and_trace(struct ff_submit_args *, struct drive_strings *strings);
bool drive_save_steps(struct drive *, struct ff_handle, struct ff_error *);

void drive_worker_name(unsigned index, char out[32]);
/* Points to both. */
struct ff_claim_task_args drive_claim_args(const struct ff_str *lane, const char *worker);

/* Where an asynchronous caller begins: minted ids, one operation a call. */
void drive_create_async(void *drive, unsigned index);
void drive_drain_async(void *drive, unsigned index);

/* All callers at once, which are connections of one thread. */
void drive_create_http(void *drive, unsigned index);
void drive_drain_http(void *drive, unsigned index);

#endif
