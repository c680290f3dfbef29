/*
 * Writer slots: each is a writer session of the store and the batch under way on it.
 *
 * A slot belongs to the thread that took it, which leads its batch, and needs no lock. A thread that gives one up
 * hands it to the next leader:
 *
 *   calls at work     who leads                         who sleeps
 *   fewer than 8      a caller, until it is answered    the other callers
 *   8 and more        a leader thread, batch by batch   all callers
 *   asynchronous      the service thread; leader threads where 8 requests wait and the store takes several writers
 *
 * On a network store, the writer thread takes the part of the service thread here. A server's thread can stand in for
 * the writer thread (event_loop.h).
 *
 * Leader threads begin with the first load and stay. There are as many as slots, so that one is there for each slot
 * that is free; where the system refuses so many, callers lead.
 */
#ifndef ENGINE_EXECUTOR_SLOTS_H
#define ENGINE_EXECUTOR_SLOTS_H

#include "engine/executor/batch.h"
#include "engine/executor/linger.h"
#include "op/contention.h"

#include <pthread.h>

#define SLOTS_MAX 8
/* So many requests of asynchronous calls need more than one batch at a time. */
#define MANY_REQUESTS 8

struct slots {
  struct batch batches[SLOTS_MAX];
  uint32_t count;        /* 0: the store is read-only */
  _Atomic uint32_t free; /* a bit each */
  struct leader {
    struct engine *engine;
    pthread_t thread;
    struct park park;
  } leaders[SLOTS_MAX];
  _Atomic uint32_t leader_count;
  _Atomic uint32_t idle_leaders; /* a bit each */
  _Atomic bool leaders_wanted;   /* the service thread is to start them */
  _Atomic bool stopping;
  struct contention contention;
  struct batch_linger linger;
  _Atomic uint32_t exclusive;         /* the bit of the slot whose batch was exclusive, or 0 */
  _Atomic int64_t exclusive_until_us; /* monotonic */
};

/* NULL when all are taken. */
struct batch *slot_take(struct engine *);
/* To the next leader, if anything waits. */
void slot_give(struct batch *);
/* Notes whether the store ran the slot's batch exclusively (store_group.exclusive). */
void slot_note_commit(struct batch *, bool exclusive);
/* Pauses briefly and returns true if the queued calls should be left to another slot. */
bool slot_defers(struct batch *);
/* No batch is under way. */
bool slots_all_free(const struct slots *);

/* Do leader threads lead, so that callers only need to sleep? */
bool leaders_lead(struct engine *);
/* Wakes one if a slot is free. */
void leaders_wake(struct engine *);
/* Sees to it that somebody leads what waits. The service thread's. */
void leaders_serve(struct engine *);
void leaders_stop(struct engine *);

#endif
