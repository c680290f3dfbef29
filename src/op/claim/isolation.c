/*
 * See isolation.h. Nothing here runs until a claim meets a run that must execute alone.
 */
#include "op/claim/isolation.h"

#include "op/claim/reserved_workers.h"
#include "op/claim/trial.h"
#include "op/limit/run_status.h"
#include "op/task/hold.h"

enum {
  LEASES_COUNTED_MAX = 2000, /* above this, the workers are compared by a sample */
  /* A drained worker may have no free slot. This long after its drain, any worker gets the run. */
  DRAINED_WORKER_PATIENCE_MS = 30000
};

struct isolation_fleet {
  const struct worker *self; /* the claiming worker */
  struct reserved_workers reserved;
  struct roster roster; /* loaded when it is first needed */
};

/* The workers that could execute one run. */
struct worker_pool {
  const struct worker **unreserved;
  uint32_t unreserved_count, reserved_count;
  bool is_self_reserved;
};

static bool is_same_worker(const struct worker *a, const struct worker *b) {
  return text_equal(a->worker_instance_id, b->worker_instance_id);
}

/* A worker without definitions registers no SDK, but the C runtime sets no_batches in every claim. */
static bool reports_idleness(const struct worker *w, const struct acquire_args *args) {
  return text_present(w->tasks) ? worker_uses_sdk(w) : args->no_batches;
}

/* A run in its own process is unlikely to end other runs when it crashes. */
static bool needs_idle_worker(const struct isolation_claim *claim, const struct execution *x) {
  return !x->has_own_process && !(claim->args->own_processes && x->lease_reclaim_count < 2);
}

/* Leaves the fleet NULL unless the claiming worker reports when it is idle. */
static enum ff_rc load_fleet(struct tx *tx, struct isolation_claim *claim) {
  if (claim->fleet || !claim->args->invocations) return FF_OK;
  struct isolation_fleet *fleet = ARENA_NEW(tx_arena(tx), struct isolation_fleet);
  struct worker key = roster_key(claim->args->worker_instance_id);
  enum ff_rc worst = tx_get_worker(tx, &key, &fleet->self);
  tx_note(reserved_workers_load(tx, &fleet->reserved), &worst);
  TRY(worst);
  if (worker_is_live(fleet->self, tx_now(tx)) && reports_idleness(fleet->self, claim->args))
    claim->fleet = fleet;
  return FF_OK;
}

/* There is no index by worker, but the due index has the active runs together. */
static enum ff_rc count_leases(struct tx *tx, const struct worker *const *workers, uint32_t count,
                               uint32_t *leases) {
  struct execution first = {.lifecycle_phase = FF_lifecycle_phase_active};
  struct tx_scan scan;
  TRY(tx_scan_open(tx, INDEX_execution_due, &first, false, LEASES_COUNTED_MAX, &scan));
  for (uint32_t seen = 0; seen < LEASES_COUNTED_MAX; seen++) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    const struct execution *x = record;
    if (!x) break;
    if (x->ownership_state != FF_ownership_state_leased) continue;
    for (uint32_t i = 0; i < count; i++)
      leases[i] += text_equal(x->worker_instance_id, workers[i]->worker_instance_id);
  }
  return FF_OK;
}

static enum ff_rc count_roster_leases(struct tx *tx, const struct roster *roster, uint32_t **held) {
  const struct worker **all = ARENA_ARRAY(tx_arena(tx), const struct worker *, roster->count);
  *held = ARENA_ARRAY(tx_arena(tx), uint32_t, roster->count);
  for (size_t i = 0; i < roster->count; i++) all[i] = roster->items[i].worker;
  return count_leases(tx, all, (uint32_t)roster->count, *held);
}

/* Includes the leases of each worker's siblings. */
static enum ff_rc count_process_leases(struct tx *tx, const struct roster *roster,
                                       const struct worker *const *workers, uint32_t count,
                                       uint32_t *leases) {
  uint32_t *held = NULL;
  TRY(count_roster_leases(tx, roster, &held));
  for (size_t i = 0; i < roster->count; i++)
    for (uint32_t j = 0; held[i] && j < count; j++)
      if (workers_share_process(roster->items[i].worker, workers[j])) leases[j] += held[i];
  return FF_OK;
}

/* While this claim was waiting, another claim of the worker may have returned runs. */
static enum ff_rc check_idle(struct tx *tx, const struct isolation_claim *claim, bool *is_idle) {
  uint32_t leases = 0;
  if (claim->args->apart)
    TRY(count_process_leases(tx, &claim->fleet->roster, &claim->fleet->self, 1, &leases));
  *is_idle = claim->args->apart && !leases;
  return FF_OK;
}

static bool is_reserved_for_another_run(struct tx *tx, const struct reserved_workers *all,
                                        const struct worker *w, const struct execution *x) {
  for (const struct reserved_worker *r = all->items; r < all->items + all->count; r++)
    if (workers_share_process(r->worker, w) && tx_now(tx) < r->until &&
        !uuid_equal(r->run->id, x->id))
      return true;
  return false;
}

static bool is_peer(const struct worker *self, const struct worker *w, const struct execution *x,
                    struct ff_str queue) {
  /* The crashed worker is still registered while its runs return to the queue. */
  if (w->stopping || text_equal(w->worker_instance_id, x->worker_instance_id)) return false;
  if (!text_present(self->tasks)) return workers_are_replicas(w, self);
  if (hold_needs_definition(x) && !text_equal(w->tasks, self->tasks)) return false;
  return worker_uses_sdk(w) && worker_is_registered_for(w, x, queue);
}

static enum ff_rc find_pool(struct tx *tx, struct isolation_fleet *fleet, const struct execution *x,
                            struct worker_pool *pool) {
  struct ff_str queue;
  TRY(run_queue(tx, x, &queue));
  bool has_tasks = text_present(fleet->self->tasks);
  if (!fleet->roster.items)
    TRY((has_tasks ? roster_load : roster_load_taskless)(tx, (struct ff_str){0}, &fleet->roster));
  /* A killed worker without definitions stays registered, so only a lease shows that a replica is alive. */
  uint32_t *held = NULL;
  if (!has_tasks) TRY(count_roster_leases(tx, &fleet->roster, &held));
  pool->unreserved = ARENA_ARRAY(tx_arena(tx), const struct worker *, fleet->roster.count + 1);
  for (size_t i = 0; i < fleet->roster.count; i++) {
    const struct worker *w = fleet->roster.items[i].worker;
    bool is_self = is_same_worker(w, fleet->self);
    if (!is_self && ((held && !held[i]) || !is_peer(fleet->self, w, x, queue))) continue;
    if (is_reserved_for_another_run(tx, &fleet->reserved, w, x)) {
      pool->reserved_count++;
      pool->is_self_reserved |= is_self;
    } else {
      pool->unreserved[pool->unreserved_count++] = w;
    }
  }
  return FF_OK;
}

/* At most half of the workers, or the only one. */
static bool may_reserve_another(const struct worker_pool *pool) {
  if (!pool->reserved_count) return pool->unreserved_count > 0;
  return pool->reserved_count < (pool->reserved_count + pool->unreserved_count) / 2;
}

static enum ff_rc find_least_busy(struct tx *tx, const struct roster *roster,
                                  const struct worker_pool *pool, const struct worker **out) {
  uint32_t *leases = ARENA_ARRAY(tx_arena(tx), uint32_t, pool->unreserved_count);
  uint32_t best = 0;
  TRY(count_process_leases(tx, roster, pool->unreserved, pool->unreserved_count, leases));
  for (uint32_t i = 1; i < pool->unreserved_count; i++)
    if (leases[i] < leases[best]) best = i;
  *out = pool->unreserved[best];
  return FF_OK;
}

static enum ff_rc decide_for_busy_worker(struct tx *tx, struct isolation_claim *claim,
                                         const struct execution *x,
                                         enum isolation_verdict *verdict) {
  struct isolation_fleet *fleet = claim->fleet;
  const struct reserved_worker *drain = reserved_workers_find(&fleet->reserved, x);
  struct worker_pool pool = {0};
  *verdict = ISOLATION_LEAVE;
  if (drain) {
    bool is_own = is_same_worker(drain->worker, fleet->self);
    if (is_own) *verdict = ISOLATION_DRAIN;
    if (tx_now(tx) < drain->until + (is_own ? 0 : DRAINED_WORKER_PATIENCE_MS)) return FF_OK;
    *verdict = ISOLATION_TAKE;
    claim->overdue = x;
    return FF_OK;
  }
  if (claim->drain_for) return FF_OK; /* a claim starts at most one drain */
  TRY(find_pool(tx, fleet, x, &pool));
  if (!may_reserve_another(&pool)) return FF_OK;
  TRY(find_least_busy(tx, &fleet->roster, &pool, &claim->worker_to_drain));
  claim->drain_for = x;
  if (is_same_worker(claim->worker_to_drain, fleet->self)) *verdict = ISOLATION_DRAIN;
  return FF_OK;
}

enum ff_rc isolation_decide(struct tx *tx, struct isolation_claim *claim, const struct execution *x,
                            bool has_runs, enum isolation_verdict *verdict) {
  struct worker_pool pool = {0};
  bool is_idle = false;
  *verdict = ISOLATION_TAKE;
  if (!needs_idle_worker(claim, x)) return FF_OK;
  TRY(load_fleet(tx, claim));
  if (!claim->fleet) return FF_OK;
  if (claim->args->apart && !has_runs) TRY(find_pool(tx, claim->fleet, x, &pool));
  if (pool.is_self_reserved || may_reserve_another(&pool)) TRY(check_idle(tx, claim, &is_idle));
  if (!is_idle) TRY(decide_for_busy_worker(tx, claim, x, verdict));
  claim->has_left_run |= *verdict != ISOLATION_TAKE;
  claim->is_draining = *verdict == ISOLATION_DRAIN;
  return FF_OK;
}

enum ff_rc isolation_check_drain(struct tx *tx, struct isolation_claim *claim) {
  TRY(load_fleet(tx, claim));
  bool self_drains = false, sibling_drains = false, sibling_isolates = false;
  for (uint32_t i = 0; claim->fleet && i < claim->fleet->reserved.count; i++) {
    const struct reserved_worker *r = &claim->fleet->reserved.items[i];
    if (tx_now(tx) >= r->until || !workers_share_process(r->worker, claim->fleet->self)) continue;
    if (is_same_worker(r->worker, claim->fleet->self)) self_drains |= !r->is_isolating;
    else if (r->is_isolating) sibling_isolates = true;
    else sibling_drains = true;
  }
  /* Two draining siblings must not wait for each other. */
  claim->yields_to_sibling = sibling_isolates || (sibling_drains && !self_drains);
  claim->is_draining = claim->yields_to_sibling || (self_drains && !claim->args->apart);
  return FF_OK;
}

enum ff_rc isolation_save(struct tx *tx, const struct isolation_claim *claim,
                          const struct execution *taken) {
  struct reserved_workers *all = &claim->fleet->reserved;
  struct reserved_worker entry = {.until = tx_now(tx) + TRIAL_MS};
  if (taken && needs_idle_worker(claim, taken)) {
    entry.run = taken;
    entry.worker = taken == claim->overdue ? NULL : claim->fleet->self;
  } else {
    entry.run = claim->drain_for;
    entry.worker = claim->worker_to_drain;
  }
  if (!entry.run) return FF_OK;
  reserved_workers_set(all, entry);
  return reserved_workers_save(tx, all);
}
