/*
 * Time faults in a simulation: the store's clock jumps in either direction, and all machines sleep.
 *
 * Simulated real time advances steadily, and store time must follow it whatever happens to the store's clock.
 */
#include "test/lib/simulation_impl.h"

#include "op/execution/execution.h"
#include "store/calls.h"

#include <stdlib.h>

#define AHEAD_MAX 1800000
#define SLEEPERS 32
#define APART_MS 5 /* between two readings of a clock */
#define DRIFT_MS 90000 /* possible drift in a day; a smaller jump looks the same after that long */

/* The oracle must read the clock before a jump in order to detect it. */
static void read_clock(struct simulation *s) {
  struct store_session *session;
  struct ff_error error;
  struct arena arena;
  int64_t now;
  arena_init(&arena);
  INVARIANT(store_session_open(s->store, STORE_READER, &session, &error) == FF_OK);
  INVARIANT(store_fetch(session, &arena, NULL, 0, NULL, 0, &now, &error) == FF_OK);
  store_session_close(session);
  arena_fini(&arena);
}

/* Suspends crashes and faults until the live engines have seen the jump and recorded it. */
static void let_engines_see_clock(struct simulation *s) {
  struct weather weather = s->weather;
  s->weather = (struct weather){0};
  s->now += 1001;
  for (uint32_t i = 0; i < s->rival_count; i++)
    for (int step = 0; step < 50 && s->rivals[i].engine && !s->stopped; step++)
      (void)rival_step(&s->rivals[i]);
  s->weather = weather;
}

bool sim_set_clock(struct simulation *s) {
  int64_t before = s->clock_ahead;
  read_clock(s);
  s->clock_ahead = (int64_t)sim_dice(s, 2 * AHEAD_MAX) - AHEAD_MAX;
  if (llabs(s->clock_ahead - before) < DRIFT_MS) s->clock_ahead = before;
  sim_trace(s, "the clock is set to %+lld ms", (long long)s->clock_ahead);
  let_engines_see_clock(s);
  read_clock(s); /* hours later it would look like drift */
  for (uint32_t i = 0; i < s->rival_count && !s->stopped; i++) {
    if (!s->rivals[i].engine) continue;
    int64_t time = s->now + s->clock_ahead - rival_clock_ahead(&s->rivals[i]);
    if (llabs(time - s->now) > APART_MS)
      return sim_fail(s, "the clock went %+lld ms, and the time of engine %u %+lld ms",
                      (long long)(s->clock_ahead - before), i, (long long)(time - s->now));
  }
  return !s->stopped;
}

struct sleeper {
  struct exec_id id;
  uint64_t epoch;
};

/* Finds the leases that are renewed rarely enough to expire during a sleep of this duration. */
static uint32_t find_sleepers(struct simulation *s, int64_t sleep_ms, struct sleeper *sleepers) {
  const struct execution *x;
  uint32_t count = 0;
  for (uint32_t n = 0; count < SLEEPERS && (x = oracle_alive(s->oracle, n)); n++) {
    int64_t length_ms = x->lease_expires_at - x->lease_last_renewed_at;
    bool out = x->lease_expires_at > s->now && x->lease_expires_at <= s->now + sleep_ms;
    if (x->ownership_state != FF_ownership_state_leased || !out || length_ms < 3000 ||
        sleep_ms < length_ms / 6 + 1000)
      continue;
    sleepers[count++] = (struct sleeper){execution_id_of(x), x->current_lease_epoch};
  }
  return count;
}

static const struct execution *find(const struct simulation *s, struct exec_id id) {
  const struct execution *x;
  uint32_t n = 0;
  while ((x = oracle_alive(s->oracle, n++)) && !uuid_equal(x->id, id.uuid)) {
  }
  return x;
}

void sim_tell_waking(struct simulation *s) {
  for (uint32_t i = 0; i < s->rival_count; i++) {
    if (!s->rivals[i].engine) continue;
    const struct store_time *time = &engine_store(s->rivals[i].engine)->time;
    oracle_awake(s->oracle, atomic_load(&time->awake_from));
    oracle_awake(s->oracle, atomic_load(&time->opened_at)); /* L-65 */
  }
}

bool sim_stand_still(struct simulation *s) {
  struct sleeper sleepers[SLEEPERS];
  int64_t sleep_ms = 8000 + sim_dice(s, 50000);
  uint32_t count = find_sleepers(s, sleep_ms, sleepers);
  sim_trace(s, "everybody sleeps for %lld ms, %u leases run out", (long long)sleep_ms, count);
  for (uint32_t i = 0; i < s->rival_count; i++) {
    if (!s->rivals[i].engine) continue;
    struct store *store = engine_store(s->rivals[i].engine);
    store_time_sleeps(&store->time, store->time.boot_ms(store->time.boot_user), 0);
  }
  s->now += sleep_ms;
  oracle_awake(s->oracle, s->now);
  for (int step = 0; step < 60 && !s->stopped; step++) {
    struct rival *r = rival_any(s);
    if (r) (void)rival_step(r);
  }
  for (uint32_t i = 0; i < count && !s->stopped; i++) {
    const struct execution *x = find(s, sleepers[i].id);
    if (x && x->current_lease_epoch == sleepers[i].epoch &&
        x->ownership_state == FF_ownership_state_lease_expired_reclaimable)
      return sim_fail(s,
                      "a lease that ran out while everybody slept was judged before its owner "
                      "could renew it");
  }
  return !s->stopped;
}
