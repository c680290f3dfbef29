/*
 * The time of a store: it never goes back, and a second of it lasts a second whatever is done to the clock.
 *
 * A store has a clock: this machine's of a file, the server's of a database. Between two readings of it the time
 * since boot says how far it should have come. When it has come elsewhere somebody has set it: the time goes on as if
 * nothing had happened, and what lies between clock and time is another from then on. Smaller differences are
 * drift, which the time follows.
 *
 * Pure: whoever reads the clocks hands the readings in (calls.h). Any thread, without a lock. What lies between the
 * two is kept in the store by src/engine/time.c, for who opens it later.
 */
#ifndef STORE_TIME_H
#define STORE_TIME_H

#include "base/base.h"

#include <stdatomic.h>

/* A smaller difference is no step; nor is a thousandth of the time between two readings. */
#define TIME_STEP_MS 500
/* Who oversleeps by more has stood still: the process was stopped, or the machine slept. */
#define TIME_STILL_MS 500
/* The longest standstill that an outage counts as. A server's unknown downtime counts as this too. */
#define TIME_OUTAGE_MAX_MS 60000

struct store_time {
  bool given; /* by who opened the store: the clock is the time (tests) */
  int64_t (*boot_ms)(void *user); /* NULL: this machine's */
  void *boot_user;
  /* Each is this plus the time since boot here. */
  _Atomic int64_t clock_base, time_base;
  _Atomic int64_t told;       /* no time before it is told again */
  _Atomic int64_t read_at;    /* since boot: the last reading, about; 0 = none */
  _Atomic int64_t stepped_at; /* since boot: readings asked for before it may be of the clock as it was */
  _Atomic int64_t look_by;    /* since boot: a thread that sleeps wants to be awake by then; 0 = none sleeps */
  /* The last standstill, by how much somebody overslept, and the time at which it ended; 0 = there was none. */
  _Atomic int64_t still_ms, awake_from;
  /* The longest recent one. A shorter standstill after it may be too short to protect the same leases. */
  _Atomic int64_t long_still_ms, long_awake_from;
  /* When a standalone server started, or 0. It is separate so that it hides no later standstill. */
  _Atomic int64_t serving_from;
  atomic_bool unreachable; /* a call has failed to reach the store since the last reading */
  _Atomic int64_t step_ms, step_time; /* the last step of the clock, and when; 0 = there was none */
};

/* What the clock said to a question asked and answered at these times since boot. Answers the time. */
int64_t store_time_read(struct store_time *, int64_t clock_ms, int64_t asked_ms,
                        int64_t answered_ms);
/* The time, as far as it can be told without asking. */
int64_t store_time_at(const struct store_time *, int64_t boot_ms);
/* How far the clock is ahead of the time: what is told to people is the time and this. */
int64_t store_time_ahead(const struct store_time *);

/* Once, behind the first reading: what was kept in the store as `ahead`, and the latest time that is written
 * there. When the clock lies before that, it was set back while nobody was at work. */
void store_time_begin(struct store_time *, int64_t ahead, int64_t latest, int64_t boot_ms);
/* Somebody else has kept another one, and knows better. */
void store_time_agree(struct store_time *, int64_t ahead, int64_t boot_ms);

/* A thread goes to sleep for so long (-1: until it is woken), and is awake again: then it looks soon, too. */
void store_time_sleeps(struct store_time *, int64_t boot_ms, int64_t for_ms);
void store_time_wakes(struct store_time *, int64_t boot_ms);
/* A thread has been busy since then. If that is long, it counts as a standstill. */
void store_time_held_up(struct store_time *, int64_t since_boot_ms, int64_t boot_ms);

#endif
