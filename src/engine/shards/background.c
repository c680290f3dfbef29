/*
 * The background work that involves several members.
 *
 * Each member has threads for these duties, so an unreachable member delays neither the duties of
 * other shards nor any scanner.
 */
#include "engine/common/clock.h"
#include "engine/executor/state.h"
#include "engine/shards/claims.h"
#include "engine/shards/permits.h"

static const struct shard_duty {
  size_t due_at; /* the offset of an engine time, which is reset to INT64_MAX before each run */
  void (*run)(struct shard *shard);
  enum duty_group group;
} duties[] = {
    {offsetof(struct shard, health.probe_at), health_probe, DUTIES_PROBE},
    {offsetof(struct shard, relays.due_at), relay_run, DUTIES_RELAY},
    {offsetof(struct shard, copy_at), definitions_check, DUTIES_WITH_HOME},
    {offsetof(struct shard, exchange_at), permits_exchange, DUTIES_WITH_HOME},
    {offsetof(struct shard, heartbeat_at), permits_heartbeat, DUTIES_WITH_HOME},
    {offsetof(struct shard, reservations_end_at), permits_end_reservations, DUTIES_WITH_HOME},
};

static _Atomic int64_t *due_time(struct shard *shard, const struct shard_duty *duty) {
  return (void *)((char *)shard + duty->due_at);
}

void shard_duty_due(struct shard *shard, _Atomic int64_t *due_at, int64_t at) {
  int64_t seen = *due_at;
  while (at < seen && !atomic_compare_exchange_weak(due_at, &seen, at)) {
  }
  for (size_t i = 0; at < seen && i < ARRAY_LEN(duties); i++)
    if (due_time(shard, &duties[i]) == due_at)
      background_wake(&shard->threads[duties[i].group].base);
}

/* DUTY_GROUPS selects all groups. */
static const struct shard_duty *earliest_duty(struct shard *shard, enum duty_group group) {
  const struct shard_duty *earliest = NULL;
  for (const struct shard_duty *duty = duties; duty < duties + ARRAY_LEN(duties); duty++) {
    if (group != DUTY_GROUPS && duty->group != group) continue;
    if (!earliest || *due_time(shard, duty) < *due_time(shard, earliest)) earliest = duty;
  }
  INVARIANT(earliest);
  return earliest;
}

static bool run_if_due(struct shard *shard, const struct shard_duty *duty) {
  if (*due_time(shard, duty) > engine_now(shard->engine)) return false;
  shard->shards->busy_calls++;
  *due_time(shard, duty) = INT64_MAX;
  duty->run(shard);
  shard->shards->busy_calls--;
  return true;
}

bool shard_run_duty(struct shard *shard) {
  return run_if_due(shard, earliest_duty(shard, DUTY_GROUPS));
}

static int64_t run_round(struct engine *e, struct background_thread *base) {
  struct duty_thread *thread = (struct duty_thread *)base;
  struct shard *shard = thread->shard;
  enum duty_group group = (enum duty_group)(thread - shard->threads);
  if (shard->engine->gate.closing) return UNTIL_WOKEN;
  (void)run_if_due(shard, earliest_duty(shard, group));
  int64_t at = *due_time(shard, earliest_duty(shard, group)), now = engine_now(e);
  if (at == INT64_MAX) return UNTIL_WOKEN;
  return at > now ? at - now : 0;
}

enum ff_rc shard_start_duties(struct shard *shard, struct ff_error *error) {
  struct engine *e = shard->engine;
  if (e->options.manual) return FF_OK;
  bool has_started = shard != shard->shards->home || claim_waits_start(shard->shards);
  for (int group = 0; group < DUTY_GROUPS && has_started; group++) {
    shard->threads[group].shard = shard;
    has_started = background_start(e, &shard->threads[group].base, run_round);
  }
  if (has_started) return FF_OK;
  return error_set(error, FF_CODE_resource_exhausted,
                   "cannot start a shard's background thread; check the process's limits on "
                   "threads and memory");
}

void shard_stop_duties(struct shard *shard) {
  for (int group = 0; group < DUTY_GROUPS; group++) background_stop(&shard->threads[group].base);
}

bool shards_are_busy(struct shard *member) {
  struct shards *shards = member->shards;
  for (struct shard *shard = shards->members; shard <= shards->home; shard++) {
    if (executor_of(shard->engine)->queue.active_calls) return true;
    if (*due_time(shard, earliest_duty(shard, DUTY_GROUPS)) <= engine_now(shard->engine))
      return true;
  }
  return shards->busy_calls > 0;
}
