/*
 * The state of the test clock: a store time that is frozen until advance_clock moves it
 * (background/clock_advance.h). The caller of advance_clock waits like a watch on a run.
 *
 * Any thread may call these functions. The members of a sharded store share home's clock.
 */
#ifndef ENGINE_EXECUTOR_TEST_CLOCK_H
#define ENGINE_EXECUTOR_TEST_CLOCK_H

#include "engine/executor/call.h"

#define CLOCK_WORKERS 64             /* the most recent workers that are tracked */
#define CLOCK_ABANDONED 16           /* the latest calls whose callers have hung up */

/* A leased run. Fields in microseconds are real time. */
struct held_run {
  struct exec_id execution;
  struct uuid lease_id, attempt_id;
  uint64_t epoch;
  int64_t expires_at, ttl_ms;
  int64_t since_us, heard_us; /* the claim, and the last heartbeat since then (0 if none) */
  uint64_t worker;
  int64_t idle_since_us; /* 0 unless its worker reports that it only waits */
  bool has_children;
};

struct test_clock {
  _Atomic int64_t now;
  pthread_mutex_t duties; /* see test_clock_lock_duties; taken before engine.lock */
  pthread_mutex_t lock;   /* guards the rest; taken after engine.lock */
  _Atomic bool moving;
  int64_t target, began_us, wait_us;
  int64_t stopped_at;
  uint64_t stops, calls, ended; /* `ended` is the number of the last finished call */
  struct held_run *held;
  uint32_t held_count, held_room;
  int64_t claimable; /* the number of ready runs */
  struct seen_worker {
    uint64_t worker;
    int64_t seen_us;
    uint32_t slots;     /* 0 if unknown */
    bool is_registered; /* and has not left since */
    size_t queue_count;
    int64_t grew_us; /* when a later registration raised queue_count (0 if never) */
  } workers[CLOCK_WORKERS];
  struct {
    const void *user;
    uint32_t sequence; /* a later call may have the same `user` */
  } abandoned[CLOCK_ABANDONED];
  uint32_t next_worker, next_abandoned;
  bool had_workers; /* or the wait for the first worker has timed out */
};

/* Sets engine.clock if FF_TEST_CLOCK asks for it. Call it before the store is opened. */
enum ff_rc test_clock_open(struct engine *, struct ff_str url, struct ff_error *) MUST_USE;
void test_clock_close(struct engine *);
/* advance_clock as a call that waits. */
enum ff_rc test_clock_begin(struct engine *, struct call *, struct ff_error *) MUST_USE;
void test_clock_poll(struct engine *, const struct call *, bool *over);

/* ---- tracking; engine.clock must be set ---- */

/* An operation has changed an execution. Either version may be NULL. */
void test_clock_changed(struct engine *, const struct execution *before,
                        const struct execution *after);
/* Tracks the lease renewals or the registration of a call that has finished. */
void test_clock_note_call(struct engine *, const struct call *);
/* A claim has finished, with or without a run. */
void test_clock_claim_ended(struct engine *, const struct call *);
/* A worker has registered its tasks, or has left. */
void test_clock_set_registered(struct engine *, struct ff_str instance, bool is_registered,
                               uint32_t slots);
/* A call was abandoned while it was not waiting. If it starts to wait, its worker is not idle. */
void test_clock_abandoned(struct engine *, const void *user);

/* The hash by which the clock knows a worker. */
uint64_t test_clock_worker(struct ff_str instance);
/* NULL if the run is not leased. The clock's lock must be held. */
struct held_run *test_clock_find_run(struct test_clock *, struct exec_id);

#endif
