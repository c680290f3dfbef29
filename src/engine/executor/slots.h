/*
 * Writer slots. Each is a writer session of the store and its current batch.
 *
 * A slot belongs to the thread that took it, which leads its batch without a lock and then hands it to the next leader:
 *
 *   Active calls  Leader                              Sleeping threads
 *   fewer than 8  a caller, until its call finishes   the other callers
 *   8 or more     a leader thread, batch after batch  all callers
 *
 * The service thread leads asynchronous calls. Leader threads take over if 8 requests are queued and the store allows
 * several writers. On a network store, the writer thread replaces the service thread in this role, and a server's
 * thread can stand in for the writer thread (event_loop.h).
 *
 * Leader threads start when they are first needed, and run until the engine closes. There is one for each slot, so a
 * free slot always has a leader. If the system can't create them all, callers lead.
 */
#ifndef ENGINE_EXECUTOR_SLOTS_H
#define ENGINE_EXECUTOR_SLOTS_H

#include "engine/executor/batch.h"
#include "engine/executor/linger.h"
#include "op/tx/contention.h"

#include <pthread.h>

#define SLOTS_MAX 8
/* From this many queued asynchronous requests, batches run concurrently. */
#define MANY_REQUESTS 8

struct slots {
  struct batch batches[SLOTS_MAX];
  _Atomic uint32_t count; /* 0: the store is read-only. It can grow (warm_up.h). */
  _Atomic uint32_t free;  /* one bit for each slot */
  struct leader {
    struct engine *engine;
    pthread_t thread;
    struct park park;
  } leaders[SLOTS_MAX];
  _Atomic uint32_t leader_count;
  _Atomic uint32_t idle_leaders; /* one bit for each leader */
  _Atomic bool leaders_wanted;   /* asks the service thread to start them */
  _Atomic bool stopping;
  struct contention contention;
  struct batch_linger linger;
  _Atomic uint32_t exclusive;         /* the bit of the slot whose batch was exclusive, or 0 */
  _Atomic int64_t exclusive_until_us; /* monotonic */
};

/* NULL when all are taken. */
struct batch *slot_take(struct engine *);
/* Releases the slot, and hands it to the next leader if calls are queued. */
void slot_give(struct batch *);
/* Notes whether the store ran the slot's batch exclusively (store_group.exclusive). */
void slot_note_commit(struct batch *, bool exclusive);
/* Pauses briefly and returns true if the queued calls should be left to another slot. */
bool slot_defers(struct batch *);
/* Whether no batch is in progress. */
bool slots_all_free(const struct slots *);

/* Whether leader threads are leading, so that callers only need to sleep. */
bool leaders_lead(struct engine *);
/* Wakes a leader thread if a slot is free. */
void leaders_wake(struct engine *);
/* Makes sure that the queued calls get a leader. Called by the service thread. */
void leaders_serve(struct engine *);
void leaders_stop(struct engine *);

#endif
