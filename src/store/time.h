/*
 * The time of a store, which advances steadily even if the clock is set.
 *
 * The store's clock is this machine's for a file, and the server's for a database. The time since boot predicts how far
 * the clock should advance between two readings. A large deviation means that the clock was set. The time then
 * continues unaffected, and the offset between clock and time changes. Smaller deviations are drift, which the time
 * follows.
 *
 * These functions read no clocks, so the caller passes the readings in (calls.h). They are thread-safe and take no
 * locks. src/engine/background/time.c saves the offset in the store, for processes that open it later.
 */
#ifndef STORE_TIME_H
#define STORE_TIME_H

#include "base/base.h"

#include <stdatomic.h>

/* A deviation is a step if it exceeds this plus a thousandth of the time between the two readings. */
#define TIME_STEP_MS 500
/* Oversleeping by more than this is a standstill: the process was stopped, or the machine was suspended. */
#define TIME_STILL_MS 500
/* The longest standstill that an outage counts as. A server's unknown downtime counts as this too. */
#define TIME_OUTAGE_MAX_MS 60000

struct store_time {
  bool given; /* the clock was injected, and is used as the time (tests) */
  int64_t (*boot_ms)(void *user); /* NULL: this machine's */
  void *boot_user;
  /* Adding this machine's time since boot gives the store's clock and the store's time. */
  _Atomic int64_t clock_base, time_base;
  _Atomic int64_t told;       /* the highest time returned so far */
  _Atomic int64_t read_at;    /* since boot: the approximate time of the last reading; 0 = none */
  _Atomic int64_t stepped_at; /* since boot: readings requested before this may show the old clock */
  _Atomic int64_t look_by;    /* since boot: when a sleeping thread should wake; 0 = none sleeps */
  /* The duration of the last standstill, and the time at which it ended; 0 = there was none. */
  _Atomic int64_t still_ms, awake_from;
  /* The longest recent one. A shorter standstill after it may be too short to protect the same leases. */
  _Atomic int64_t long_still_ms, long_awake_from;
  /* When a standalone server started, or 0. It is separate so that it hides no later standstill. */
  _Atomic int64_t serving_from;
  _Atomic int64_t opened_at; /* when this engine opened the store; 0 under an injected clock */
  atomic_bool unreachable; /* a call has failed to reach the store since the last reading */
  _Atomic int64_t step_ms, step_time; /* the last step of the clock, and when; 0 = there was none */
};

/* Takes a reading of the clock that was requested and received at these times since boot. Returns the store's time. */
int64_t store_time_read(struct store_time *, int64_t clock_ms, int64_t asked_ms,
                        int64_t answered_ms);
/* Estimates the store's time without reading its clock. */
int64_t store_time_at(const struct store_time *, int64_t boot_ms);
/* Whether the store's time has reached `time`, by a reading or by the estimate. If it has, no later reading is earlier.
 * Otherwise, while the estimate is ahead of the clock, every retry of a late call would read an earlier time. */
bool store_time_has_reached(struct store_time *, int64_t time, int64_t boot_ms);
/* How far the clock is ahead of the store's time. Add this to times that are shown to users. */
int64_t store_time_ahead(const struct store_time *);

/* Call once, after the first reading, with the stored offset and the latest time in the store. If the clock is earlier
 * than that, it was set back while no engine was running. */
void store_time_begin(struct store_time *, int64_t ahead, int64_t latest, int64_t boot_ms);
/* Adopts the offset that another process has stored. */
void store_time_agree(struct store_time *, int64_t ahead, int64_t boot_ms);

/* Call when a thread sleeps for `for_ms` (-1 = until woken), and when it wakes. It is then expected
 * to read the time soon. */
void store_time_sleeps(struct store_time *, int64_t boot_ms, int64_t for_ms);
void store_time_wakes(struct store_time *, int64_t boot_ms);
/* A thread has been busy since then. If that is long, it counts as a standstill. */
void store_time_held_up(struct store_time *, int64_t since_boot_ms, int64_t boot_ms);

#endif
