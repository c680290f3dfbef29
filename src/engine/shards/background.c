/*
 * The background work that involves several members, and the hooks that make it due.
 *
 * Each member has a thread for these duties, so an unreachable member delays neither the duties of
 * other shards nor any scanner.
 */
#include "engine/shards/claims.h"
#include "engine/shards/permits.h"

enum { PROBE_INTERVAL_MS = 200 };

void shard_duty_due(struct shard *shard, _Atomic int64_t *due_at, int64_t at) {
  int64_t seen = *due_at;
  while (at < seen && !atomic_compare_exchange_weak(due_at, &seen, at)) {
  }
  if (at < seen) background_wake(&shard->thread);
}

/* ---- members that are down ---- */

void shard_note_error(struct shard *shard, const struct ff_error *error) {
  int64_t never = INT64_MAX, now = engine_now(shard->engine);
  if (error->rc != FF_TRANSPORT || shard > shard->shards->home || shard_is_down(shard)) return;
  /* After a failed commit, the probe decides. */
  if (shard->engine->store->time.unreachable)
    atomic_compare_exchange_strong(&shard->down_since, &never, now);
  shard_duty_due(shard, &shard->probe_at, now);
}

bool shards_are_all_down(const struct shards *shards) {
  for (uint32_t i = 0; i < shards->count; i++)
    if (!shard_is_down(&shards->members[i])) return false;
  return true;
}

/* Leases survive an outage of the whole store, although its shards return one after another. */
static void restart_outages(struct shards *shards) {
  for (struct shard *shard = shards->members; shard < shards->home; shard++) {
    int64_t since = shard->down_since;
    if (since != INT64_MAX)
      atomic_compare_exchange_strong(&shard->down_since, &since, engine_now(shard->engine));
  }
}

static void probe(struct shard *shard) {
  struct ff_ping_args args = {.size = sizeof args};
  struct ff_ping_result result = {0};
  struct ff_error error;
  if (read_call(shard->engine, OP_ping, &args, &result, &error) != FF_OK) {
    shard_note_error(shard, &error);
    shard->probe_at = engine_now(shard->engine) + PROBE_INTERVAL_MS;
    return;
  }
  if (!shard_is_down(shard)) return;
  /* It may have missed a pause or a deploy. */
  if (!shard_is_down(shard->shards->home)) definitions_check(shard);
  if (shards_are_all_down(shard->shards)) restart_outages(shard->shards);
  shard->down_since = INT64_MAX;
  claim_waits_hinted(shard);
}

/* ---- the duties ---- */

static const struct shard_duty {
  size_t due_at; /* the offset of an engine time, which is reset to INT64_MAX before each run */
  void (*run)(struct shard *shard);
} duties[] = {
    {offsetof(struct shard, probe_at), probe},
    {offsetof(struct shard, relays.due_at), relay_run},
    {offsetof(struct shard, copy_at), definitions_check},
    {offsetof(struct shard, exchange_at), permits_exchange},
    {offsetof(struct shard, heartbeat_at), permits_heartbeat},
    {offsetof(struct shard, reservations_end_at), permits_end_reservations},
};

static _Atomic int64_t *due_time(struct shard *shard, const struct shard_duty *duty) {
  return (void *)((char *)shard + duty->due_at);
}

static const struct shard_duty *earliest_duty(struct shard *shard) {
  const struct shard_duty *earliest = duties;
  for (size_t i = 1; i < ARRAY_LEN(duties); i++)
    if (*due_time(shard, &duties[i]) < *due_time(shard, earliest)) earliest = &duties[i];
  return earliest;
}

bool shard_run_duty(struct shard *shard) {
  const struct shard_duty *duty = earliest_duty(shard);
  if (*due_time(shard, duty) > engine_now(shard->engine)) return false;
  shard->shards->busy_calls++;
  *due_time(shard, duty) = INT64_MAX;
  duty->run(shard);
  shard->shards->busy_calls--;
  return true;
}

static int64_t run_round(struct engine *e, struct background_thread *thread) {
  struct shard *shard = (struct shard *)thread;
  if (e->gate.closing) return UNTIL_WOKEN;
  (void)shard_run_duty(shard);
  int64_t at = *due_time(shard, earliest_duty(shard)), now = engine_now(e);
  if (at == INT64_MAX) return UNTIL_WOKEN;
  return at > now ? at - now : 0;
}

enum ff_rc shard_start_duties(struct shard *shard, struct ff_error *error) {
  struct engine *e = shard->engine;
  if (e->options.manual) return FF_OK;
  bool has_timer = shard != shard->shards->home || claim_waits_start(shard->shards);
  if (has_timer && background_start(e, &shard->thread, run_round)) return FF_OK;
  return error_set(error, FF_CODE_resource_exhausted,
                   "cannot start a shard's background thread; check the process's limits on "
                   "threads and memory");
}

bool shards_are_busy(struct shard *member) {
  struct shards *shards = member->shards;
  for (struct shard *shard = shards->members; shard <= shards->home; shard++) {
    if (shard->engine->queue.active_calls) return true;
    if (*due_time(shard, earliest_duty(shard)) <= engine_now(shard->engine)) return true;
  }
  return shards->busy_calls > 0;
}

/* ---- hooks ---- */

void shard_committed(struct shard *shard, const struct record_changes *changes,
                     const struct effects *effects) {
  claim_waits_committed(shard, effects);
  definitions_committed(shard, changes);
  permits_committed(shard, changes);
}

void shard_hinted(struct shard *shard, const struct store_hint *hint) {
  claim_waits_hinted(shard);
  definitions_hinted(shard, hint);
  permits_hinted(shard, hint);
}

void shard_scanners_started(struct shard *shard) {
  shard_duty_due(shard, &shard->relays.due_at,
                 relay_first_due_at(shard->shards->home->engine, shard->index));
}
