/*
 * A background thread of the engine. It repeats one function, its round, and sleeps between rounds.
 */
#ifndef ENGINE_COMMON_THREAD_H
#define ENGINE_COMMON_THREAD_H

#include "base/park.h"
#include "flowfabric/error.h"

#include <pthread.h>
#include <stdatomic.h>

struct engine;
struct background_thread;

#define UNTIL_WOKEN INT64_MAX

/* Returns how long to sleep before the next round, in milliseconds. */
typedef int64_t background_round_fn(struct engine *, struct background_thread *);

struct background_thread {
  struct engine *engine;
  background_round_fn *round;
  pthread_t id;
  struct park park;
  _Atomic bool started, stopping;
};

bool background_start(struct engine *, struct background_thread *, background_round_fn *) MUST_USE;
/* Another round will begin after this call. The thread need not have started yet. */
static inline void background_wake(struct background_thread *t) { park_wake(&t->park, 1); }
/* Waits for one last round. Does nothing if the thread has not started. */
void background_stop(struct background_thread *);

/* Once a read has timed out, the other reads of the round fail at once, because each would wait as
 * long. These functions do nothing on other threads. */

/* Has a read of this round timed out? If so, copies its error. */
bool service_store_silent(struct ff_error *error);
/* Reports that a read which began at since_us has failed. */
void service_waited(const struct engine *, int64_t since_us, const struct ff_error *);
/* True for every transport error of the round but the first, so that an outage is logged once. */
bool outage_was_logged(const struct ff_error *);

#endif
