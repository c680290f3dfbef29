/*
 * Saves competing claims a round trip, by reserving runs in the statement that prefetches the admission tree.
 *
 * That statement locks the first free runs by priority and age. It knows nothing of limits or shares, so the claim
 * still walks the tree and asks to reserve its own candidates. If those are the locked runs, the request needs no
 * round trip. A lock that goes unused hides its run from other engines until the transaction ends, so such locks
 * pause the guessing.
 */
#include "store/postgres/transaction.h"

enum {
  CONTENDED_FOR_US = 1000000,
  PAUSE_US = 5000000,
  RUNS_MAX = 64, /* the lookups below are linear */
  WASTE_PER_MISS = 3,
  WASTE_MAX = 12
};

uint32_t postgres_early_begin(struct postgres_session *c, uint32_t runs) {
  const struct postgres_store *s = c->store;
  int64_t now_us = clock_monotonic_us();
  bool guesses =
      c->recalls && runs <= RUNS_MAX && now_us < s->early_until_us && now_us >= s->early_from_us;
  c->early = (struct postgres_early){.wanted = guesses ? runs : 0};
  c->held_unseen |= guesses;
  return c->early.wanted;
}

void postgres_early_add(struct postgres_session *c, const struct execution *run, bool is_locked,
                        struct arena *arena) {
  struct postgres_early *early = &c->early;
  struct postgres_early_run *entry = ARENA_NEW(arena, struct postgres_early_run);
  *entry = (struct postgres_early_run){early->runs, run, is_locked};
  early->runs = entry;
  early->locked += is_locked;
}

static const struct postgres_early_run *find_run(const struct postgres_early *early,
                                                 const struct execution *run) {
  for (const struct postgres_early_run *entry = early->runs; entry; entry = entry->next)
    if (uuid_equal(entry->run->id, run->id) && entry->run->partition == run->partition)
      return entry->run->head.version == run->head.version ? entry : NULL;
  return NULL;
}

/* Whether the statement tried to lock this run, or locked one of the same priority and age. */
static bool was_reached(const struct postgres_early *early, const struct execution *run) {
  if (early->locked < early->wanted) return true;
  for (const struct postgres_early_run *entry = early->runs; entry; entry = entry->next) {
    const struct execution *other = entry->run;
    if (!entry->is_locked || other->priority > run->priority) continue;
    if (other->priority < run->priority || execution_rank_time(other) >= execution_rank_time(run))
      return true;
  }
  return false;
}

bool postgres_early_answer(struct postgres_session *c, struct record_reservation *r) {
  struct postgres_early *early = &c->early;
  uint32_t used = 0;
  if (!early->wanted || early->is_used) return false;
  memset(r->reserved, 0, r->count * sizeof *r->reserved);
  for (uint32_t i = 0; i < r->count && used < r->wanted; i++) {
    const struct postgres_early_run *entry = find_run(early, r->candidates[i]);
    if (!entry || !was_reached(early, entry->run)) return false;
    r->reserved[i] = entry->is_locked;
    used += entry->is_locked;
  }
  if (used < early->locked || (used < r->wanted && used == early->wanted)) return false;
  postgres_early_note_reservation(c, r);
  return early->is_used = true;
}

void postgres_early_note_reservation(struct postgres_session *c,
                                     const struct record_reservation *r) {
  if (r->count && !r->reserved[0])
    c->store->early_until_us = clock_monotonic_us() + CONTENDED_FOR_US;
}

void postgres_early_end(struct postgres_session *c) {
  struct postgres_store *s = c->store;
  if (c->early.locked) {
    uint32_t waste = s->early_waste;
    if (!c->early.is_used) waste += WASTE_PER_MISS;
    else if (waste) waste--;
    if (waste > WASTE_MAX) s->early_from_us = clock_monotonic_us() + PAUSE_US;
    s->early_waste = waste > WASTE_MAX ? WASTE_MAX - WASTE_PER_MISS : waste;
  }
  c->early = (struct postgres_early){0};
}
