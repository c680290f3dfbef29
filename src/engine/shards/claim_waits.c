/*
 * Remembers which shards were empty for which claims, and holds the claims that wait.
 *
 * Claims for the same queues, tasks and capabilities form a group if their callers may see the same
 * runs. A shard counts as empty for a group until a commit makes work for it, another engine changes
 * the shard, or a second has passed.
 * One waiting claim then tries the shard, and each claim that is filled wakes two more.
 *
 * Claims visit the shards in turn. A shard that has just received permits gets an extra visit,
 * because its runs have already missed one claim.
 */
#include "engine/common/clock.h"
#include "engine/common/interval.h"
#include "engine/executor/effects.h"
#include "engine/shards/claims.h"

#include <stdlib.h>

enum {
  /* A partial result usually drains a shard, but large inputs also cut a claim short. */
  AFTER_PARTIAL_MS = 20,
  WOKEN_MAX = 64
};

struct supply {
  int64_t empty_until; /* engine time */
  uint64_t changes;
  uint32_t woken;       /* claims that are trying the shard after a wait */
  uint32_t extra_wakes; /* how many may do so besides the first */
  int64_t wake_all_at;  /* engine time from which a declined run may wake all claims again */
};

struct claim_group {
  struct claim_group *next;
  uint64_t hash;
  uint64_t names;              /* a Bloom filter of its queues and tasks */
  const struct caller *caller; /* of its first claim */
  uint32_t claim_count, next_shard;
  int64_t used_at;
  struct claim *waiting, **waiting_end;
  struct supply supplies[SHARDS_MAX];
};

struct claim_waits {
  struct background_thread timer;
  pthread_mutex_t lock; /* guards the rest; no other lock is taken while it is held */
  struct claim_group *groups;
  uint64_t groups_created;
  int64_t timer_at;
  /* Filters like a group's `names`. They are not in the groups, which don't outlast the pauses of a busy worker. */
  uint64_t granted[SHARDS_MAX]; /* have received permits since a claim last came */
  uint64_t made_extra_visit;    /* at their latest claim */
};

static void check_by(struct claim_waits *waits, int64_t at) {
  if (at >= waits->timer_at) return;
  waits->timer_at = at;
  background_wake(&waits->timer);
}

/* ---- choosing a shard; the lock is held ---- */

static void set_target(struct claim *claim, uint32_t index) {
  claim->target = &claim->call->shards->members[index];
  claim->target_changes = claim->group->supplies[index].changes;
  claim->tried |= 1U << index;
  claim->group->next_shard = index + 1;
  claim->call->shards->claim_waits->granted[index] &= ~claim->group->names;
}

static bool choose_among(struct claim *claim, uint32_t candidates) {
  const struct shards *shards = claim->call->shards;
  for (uint32_t i = 0; i < shards->count; i++) {
    uint32_t index = (claim->group->next_shard + i) % shards->count;
    if (!((candidates & ~claim->tried) >> index & 1)) continue;
    if (shard_is_down(&shards->members[index])) continue;
    set_target(claim, index);
    return true;
  }
  return false;
}

/* At most every second claim makes an extra visit, so a shard with constant grants can't starve the others. */
static bool choose_granted(struct claim *claim) {
  const struct shards *shards = claim->call->shards;
  struct claim_waits *waits = shards->claim_waits;
  struct claim_group *group = claim->group;
  uint32_t granted = 0, next_shard = group->next_shard;
  if (claim->tried) return false;
  for (uint32_t i = 0; i < shards->count; i++)
    if (waits->granted[i] & group->names) granted |= 1U << i;
  bool visits = !(waits->made_extra_visit & group->names) && choose_among(claim, granted);
  if (visits) waits->made_extra_visit |= group->names;
  else waits->made_extra_visit &= ~group->names;
  group->next_shard = next_shard;
  return visits;
}

static uint32_t shards_with_work(const struct shards *shards, const struct claim_group *group,
                                 bool is_for_waking) {
  int64_t now = engine_now(&shards->front);
  uint32_t found = 0;
  for (uint32_t i = 0; i < shards->count; i++) {
    const struct supply *supply = &group->supplies[i];
    if (is_for_waking && supply->woken > supply->extra_wakes) continue;
    /* After a decline, the shard may be empty only for the workers that have tried it. */
    bool has_declined_runs = supply->wake_all_at && now < supply->wake_all_at + POLL_MS;
    if (supply->empty_until <= now || (has_declined_runs && !is_for_waking)) found |= 1U << i;
    else if (is_for_waking) check_by(shards->claim_waits, supply->empty_until);
  }
  return found;
}

/* ---- waking; claims are collected under the lock and resumed after it ---- */

static void take_waiting(struct claim_group *group, struct claim **link, struct claim **taken) {
  struct claim *claim = *link;
  *link = claim->next_waiting;
  if (!*link) group->waiting_end = link;
  claim->next_waiting = *taken;
  *taken = claim;
  claim->call->shards->busy_calls++; /* until it has resumed */
}

static bool is_over(const struct claim *claim) {
  return claim->call->is_wait_over || claim->deadline <= engine_now(&claim->call->shards->front);
}

static void take_for_work(struct shards *shards, struct claim_group *group, struct claim **taken) {
  for (struct claim *claim; (claim = group->waiting); take_waiting(group, &group->waiting, taken)) {
    if (is_over(claim)) continue;
    if (!choose_among(claim, shards_with_work(shards, group, true))) return;
    claim->was_woken = true;
    group->supplies[claim->target->index].woken++;
  }
}

static bool unlock_and_resume(struct shards *shards, struct claim *taken) {
  pthread_mutex_unlock(&shards->claim_waits->lock);
  bool has_any = taken != NULL;
  for (struct claim *next; taken; taken = next) {
    next = taken->next_waiting;
    route_resume(taken->call);
    shards->busy_calls--;
  }
  return has_any;
}

static void unlock_and_wake(struct shards *shards, struct claim_group *group) {
  struct claim *taken = NULL;
  take_for_work(shards, group, &taken);
  unlock_and_resume(shards, taken);
}

/* ---- one claim ---- */

static uint64_t name_bit(struct ff_str name) {
  return UINT64_C(1) << hash_mix64(hash_fnv1a64(name.ptr, name.len)) % 64;
}

static void add_names(struct claim_group *group, struct ff_strs names) {
  group->hash = hash_mix64(group->hash + names.count);
  for (size_t i = 0; i < names.count; i++) {
    group->hash = hash_mix64(group->hash + hash_fnv1a64(names.items[i].ptr, names.items[i].len));
    group->names |= name_bit(names.items[i]);
  }
}

static bool group_suits(const struct claim_group *group, uint64_t hash, const struct claim *claim) {
  return group->hash == hash && callers_have_same_limits(group->caller, claim->call->caller);
}

static void free_group(struct claim_group *group) {
  caller_release(group->caller);
  free(group);
}

void claim_join_group(struct claim *claim) {
  struct shards *shards = claim->call->shards;
  struct claim_waits *waits = shards->claim_waits;
  struct claim_group wanted = {.hash = hash_mix64(2 * (uint64_t)claim->op + claim->apart)};
  add_names(&wanted, claim->queues);
  add_names(&wanted, claim->tasks);
  add_names(&wanted, claim->capabilities);
  if (claim->is_draining) add_names(&wanted, (struct ff_strs){&claim->worker_instance_id, 1});
  pthread_mutex_lock(&waits->lock);
  struct claim_group *group = waits->groups;
  while (group && !group_suits(group, wanted.hash, claim)) group = group->next;
  if (!group) {
    group = memcpy(heap_alloc(sizeof wanted), &wanted, sizeof wanted);
    group->next_shard = hash_mix64(shards->front.seed + waits->groups_created++) % shards->count;
    group->caller = caller_retain(claim->call->caller);
    group->waiting_end = &group->waiting;
    group->next = waits->groups;
    waits->groups = group;
  }
  group->claim_count++;
  claim->group = group;
  pthread_mutex_unlock(&waits->lock);
}

void claim_leave_group(struct claim *claim) {
  struct shards *shards = claim->call->shards;
  struct claim_group *group = claim->group;
  pthread_mutex_lock(&shards->claim_waits->lock);
  if (claim->was_woken) { /* it has failed, so another claim takes its turn */
    group->supplies[claim->target->index].woken--;
    check_by(shards->claim_waits, 0);
  }
  group->used_at = engine_now(&shards->front);
  if (!--group->claim_count) check_by(shards->claim_waits, group->used_at + POLL_MS);
  pthread_mutex_unlock(&shards->claim_waits->lock);
}

bool claim_choose_target(struct claim *claim, uint32_t fallbacks) {
  struct shards *shards = claim->call->shards;
  claim->target = NULL;
  pthread_mutex_lock(&shards->claim_waits->lock);
  bool has_target = choose_granted(claim) ||
                    choose_among(claim, shards_with_work(shards, claim->group, false)) ||
                    choose_among(claim, fallbacks);
  pthread_mutex_unlock(&shards->claim_waits->lock);
  return has_target;
}

void claim_report(struct claim *claim, enum claim_yield yield) {
  struct shards *shards = claim->call->shards;
  const struct engine *e = claim->target->engine;
  struct supply *supply = &claim->group->supplies[claim->target->index];
  if (yield == CLAIM_PARTIAL && (e->options.manual || e->clock)) yield = CLAIM_FULL;
  pthread_mutex_lock(&shards->claim_waits->lock);
  supply->woken -= claim->was_woken;
  if (yield != CLAIM_FULL) supply->extra_wakes = 0;
  else if (claim->was_woken && supply->extra_wakes < WOKEN_MAX) supply->extra_wakes++;
  claim->was_woken = false;
  if (yield == CLAIM_FULL) supply->empty_until = 0;
  else if (supply->changes == claim->target_changes)
    supply->empty_until = engine_now(e) + (yield == CLAIM_EMPTY ? POLL_MS : AFTER_PARTIAL_MS);
  unlock_and_wake(shards, claim->group);
}

void claim_wait(struct claim *claim) {
  struct shards *shards = claim->call->shards;
  struct claim_group *group = claim->group;
  claim->tried = 0;
  claim->next_waiting = NULL;
  pthread_mutex_lock(&shards->claim_waits->lock);
  if (!is_over(claim)) {
    route_suspend(claim->call);
    *group->waiting_end = claim;
    group->waiting_end = &claim->next_waiting;
    check_by(shards->claim_waits, claim->deadline);
  }
  unlock_and_wake(shards, group);
}

/* ---- changes ---- */

static uint64_t names_with_work(const struct ready_work *ready) {
  uint64_t names = 0;
  for (; ready; ready = ready->next) {
    const struct execution *x = ready->execution;
    names |= name_bit(x->lane_id);
    if (x->task_lane.len) names |= name_bit(x->task_lane);
    if (x->kind_offer) names |= x->execution_kind.len ? name_bit(x->execution_kind) : UINT64_MAX;
  }
  return names;
}

static void note_change(struct supply *supply) {
  supply->changes++;
  supply->empty_until = 0;
}

void claim_waits_committed(struct shard *shard, const struct effects *effects) {
  struct shards *shards = shard->shards;
  struct claim *taken = NULL;
  uint64_t names = effects->retry_all ? UINT64_MAX : names_with_work(effects->ready);
  if (!names || shard >= shards->home) return;
  pthread_mutex_lock(&shards->claim_waits->lock);
  if (effects->has_grant) shards->claim_waits->granted[shard->index] |= names;
  for (struct claim_group *group = shards->claim_waits->groups; group; group = group->next) {
    if (!(group->names & names)) continue;
    note_change(&group->supplies[shard->index]);
    take_for_work(shards, group, &taken);
  }
  unlock_and_resume(shards, taken);
}

/* The workers of a group can have different definitions, so one claim can't try such a run for all of them. */
void shard_runs_declined(struct shard *shard, const struct effects *effects) {
  struct shards *shards = shard->shards;
  struct claim *taken = NULL;
  uint64_t names = 0;
  int64_t now = engine_now(&shards->front);
  if (shard >= shards->home) return;
  for (const struct declined_work *work = effects->declined; work; work = work->next)
    names |= names_with_work(work->runs);
  pthread_mutex_lock(&shards->claim_waits->lock);
  for (struct claim_group *group = shards->claim_waits->groups; group; group = group->next) {
    struct supply *supply = &group->supplies[shard->index];
    if (!(group->names & names) || now < supply->wake_all_at) continue;
    supply->wake_all_at = now + POLL_MS;
    supply->extra_wakes = group->claim_count;
    note_change(supply);
    take_for_work(shards, group, &taken);
  }
  unlock_and_resume(shards, taken);
}

void claim_waits_hinted(struct shard *shard) {
  struct claim_waits *waits = shard->shards->claim_waits;
  if (shard >= shard->shards->home) return;
  pthread_mutex_lock(&waits->lock);
  for (struct claim_group *group = waits->groups; group; group = group->next) {
    note_change(&group->supplies[shard->index]);
    if (group->waiting) check_by(waits, 0);
  }
  pthread_mutex_unlock(&waits->lock);
}

void claim_waits_end_worker(struct shards *shards, struct ff_str worker_instance_id) {
  const struct caller *caller = caller_current();
  pthread_mutex_lock(&shards->claim_waits->lock);
  for (struct claim_group *group = shards->claim_waits->groups; group; group = group->next)
    for (struct claim *claim = group->waiting; claim; claim = claim->next_waiting)
      if (text_equal(claim->worker_instance_id, worker_instance_id) &&
          (!caller_is_limited(caller) || callers_have_same_limits(caller, group->caller)))
        claim->call->is_wait_over = true;
  check_by(shards->claim_waits, 0);
  pthread_mutex_unlock(&shards->claim_waits->lock);
}

bool shards_have_waiting_claim(struct shard *member, uint64_t worker) {
  struct claim_waits *waits = member->shards->claim_waits;
  bool is_waiting = false;
  pthread_mutex_lock(&waits->lock);
  for (const struct claim_group *group = waits->groups; group; group = group->next)
    for (const struct claim *claim = group->waiting; claim; claim = claim->next_waiting) {
      struct ff_str id = claim->worker_instance_id;
      is_waiting |=
          !claim->call->is_wait_over && (!worker || hash_fnv1a64(id.ptr, id.len) == worker);
    }
  pthread_mutex_unlock(&waits->lock);
  return is_waiting;
}

/* ---- the timer ---- */

/* Returns when the group has to be checked again. */
static int64_t check_group(struct shards *shards, struct claim_group *group, struct claim **taken) {
  int64_t now = engine_now(&shards->front);
  int64_t next = group->claim_count ? INT64_MAX : group->used_at + POLL_MS;
  take_for_work(shards, group, taken);
  for (struct claim **link = &group->waiting; *link;) {
    if (is_over(*link)) {
      take_waiting(group, link, taken);
      continue;
    }
    if ((*link)->deadline < next) next = (*link)->deadline;
    link = &(*link)->next_waiting;
  }
  for (uint32_t i = 0; group->waiting && i < shards->count; i++) {
    int64_t until = group->supplies[i].empty_until;
    if (until > now && until < next) next = until;
  }
  return next;
}

bool claim_waits_check(struct shards *shards) {
  struct claim_waits *waits = shards->claim_waits;
  struct claim *taken = NULL;
  int64_t next = INT64_MAX;
  pthread_mutex_lock(&waits->lock);
  for (struct claim_group **link = &waits->groups, *group; (group = *link);) {
    int64_t at = check_group(shards, group, &taken);
    if (!group->claim_count && at <= engine_now(&shards->front)) {
      *link = group->next;
      free_group(group);
      continue;
    }
    if (at < next) next = at;
    link = &group->next;
  }
  waits->timer_at = next;
  return unlock_and_resume(shards, taken);
}

static int64_t run_timer(struct engine *front, struct background_thread *thread) {
  struct claim_waits *waits = shards_of(front)->claim_waits;
  (void)thread;
  claim_waits_check(shards_of(front));
  pthread_mutex_lock(&waits->lock);
  int64_t at = waits->timer_at, now = engine_now(front);
  pthread_mutex_unlock(&waits->lock);
  if (at == INT64_MAX) return UNTIL_WOKEN;
  return at > now ? at - now : 0;
}

void claim_waits_init(struct shards *shards) {
  shards->claim_waits = heap_zalloc(sizeof *shards->claim_waits);
  pthread_mutex_init(&shards->claim_waits->lock, NULL);
}

bool claim_waits_start(struct shards *shards) {
  return background_start(&shards->front, &shards->claim_waits->timer, run_timer);
}

void claim_waits_stop(struct shards *shards) { background_stop(&shards->claim_waits->timer); }

void claim_waits_fini(struct shards *shards) {
  struct claim_waits *waits = shards->claim_waits;
  for (struct claim_group *group; (group = waits->groups); free_group(group))
    waits->groups = group->next;
  pthread_mutex_destroy(&waits->lock);
  free(waits);
}
