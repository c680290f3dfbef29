/*
 * Turns at a limit: see turns.h.
 */
#include "op/limit/turns.h"

#include "op/limit/capacity.h"
#include "op/limit/permit.h"

enum {
  WAITERS_MAX = 32,
  OVERDUE_MS = 2000,
  QUEUE_HOLD_MS = 1000,
  STEPS_HOLD_MS = 3000, /* a step's run must be woken, claimed and replayed first */
  KEPT_UNUSED_MS = 10000
};

/* Added to waiter.kinds when a claim that doesn't yield overtakes the party again. */
enum { WAS_BYPASSED = 1 << 8 };

struct waiter {
  int64_t party;      /* PARTY_NONE ends the line */
  int64_t kinds;      /* the set of bounds that it waits for (enum permit_kind) */
  int64_t overdue_at; /* 0 once another party has taken a slot after that time */
  int64_t held_until; /* 0 until another party has left a slot for it */
};

/* Stored in this order in named_limit.turns, without the unused end of the line. */
struct turns {
  /* This party can't join until another one takes a slot. The turns of a limit with one party
   * therefore never change, and cause no conflicts between engines. */
  int64_t served;
  int64_t kept_until; /* when an unused record is deleted despite its line */
  struct waiter line[WAITERS_MAX];
};

int64_t party_of_queue(struct ff_str queue) {
  return (int64_t)(hash_mix64(hash_fnv1a64(queue.ptr, queue.len)) >> 32) + PARTY_FIRST_QUEUE;
}

/* ---- the line ---- */

/* PARTY_NONE finds the first unused entry. */
static struct waiter *find_waiter(struct turns *turns, int64_t party) {
  for (size_t i = 0; i < WAITERS_MAX; i++) {
    if (turns->line[i].party == party) return &turns->line[i];
    if (!turns->line[i].party) break;
  }
  return NULL;
}

/* Returns whether a slot was being held for the party. */
static bool remove_waiter(struct turns *turns, int64_t party) {
  struct waiter *waiter = find_waiter(turns, party), *last = &turns->line[WAITERS_MAX - 1];
  if (!waiter) return false;
  bool was_held = waiter->held_until != 0;
  memmove(waiter, waiter + 1, (size_t)(last - waiter) * sizeof *waiter);
  *last = (struct waiter){0};
  return was_held;
}

static bool expire_holds(struct turns *turns, int64_t time) {
  bool has_expired = false;
  for (size_t i = 0; i < WAITERS_MAX && turns->line[i].party;) {
    const struct waiter *waiter = &turns->line[i];
    if (!waiter->held_until || waiter->held_until > time) i++;
    else has_expired = remove_waiter(turns, waiter->party);
  }
  return has_expired;
}

/* ---- the record ---- */

/* A hold would never expire on a test clock. Only shards end their holds with turns_end_holds. */
static bool is_enabled(const struct tx *tx) {
  if (config_is_shard(tx_config(tx))) return true;
  return !tx_config(tx)->has_test_clock;
}

static bool has_line(const struct named_limit *l) {
  return l && l->turns.len && memchr(l->turns.ptr, ' ', l->turns.len);
}

/* A party still sees its own turn at the instant at which that turn ends: see turns_leave. */
static void load_turns_for(const struct tx *tx, const struct named_limit *l, int64_t party,
                           struct turns *turns) {
  limit_state_decode(l->turns, turns, sizeof *turns);
  struct waiter *own = find_waiter(turns, party);
  if (own && own->held_until == tx_now(tx)) own->held_until = 0;
  expire_holds(turns, tx_now(tx));
  if (!l->steps_wait) remove_waiter(turns, PARTY_STEPS);
}

static void load_turns(const struct tx *tx, const struct named_limit *l, struct turns *turns) {
  load_turns_for(tx, l, PARTY_NONE, turns);
}

/* With `reopens`, background work wakes the parties that have yielded to a hold. */
static void save_turns(struct tx *tx, struct named_limit *l, struct turns *turns, bool reopens) {
  const struct waiter *end = find_waiter(turns, PARTY_NONE);
  size_t size = end ? (size_t)((const char *)end - (const char *)turns) : sizeof *turns;
  if (end == turns->line) size = sizeof turns->served;
  l->turns = limit_state_encode(tx_arena(tx), turns, size);
  if (reopens) limit_due_by(l, tx_now(tx));
}

/* ---- holding ---- */

/* The set of bounds of which the party would take the last unit. */
static unsigned scarce_kinds(const struct tx *tx, const struct named_limit *own,
                             const struct named_limit *bounds, struct limit_want want) {
  want.running++;
  want.open++;
  want.started++;
  return limit_lacks(tx, own, bounds, &want);
}

/* Holds the last slot for the first overtaken party that is ahead, and returns until when. */
static int64_t hold_slot(const struct tx *tx, struct turns *turns, const struct named_limit *own,
                         const struct named_limit *bounds, const struct limit_want *want) {
  static const struct limit_want all_kinds = {.opens = true, .starts = true};
  for (size_t i = 0; i < WAITERS_MAX; i++) {
    struct waiter *ahead = &turns->line[i];
    if (!ahead->party || ahead->party == want->party) break;
    if (ahead->overdue_at || !(ahead->kinds & scarce_kinds(tx, own, bounds, *want))) continue;
    /* Steps rejoin after every release, even while another bound keeps them from using the slot. */
    bool is_steps = ahead->party == PARTY_STEPS;
    if (is_steps && (ahead->kinds & limit_lacks(tx, own, bounds, &all_kinds))) continue;
    if (!ahead->held_until)
      ahead->held_until = tx_now(tx) + (is_steps ? STEPS_HOLD_MS : QUEUE_HOLD_MS);
    return ahead->held_until;
  }
  return 0;
}

int64_t turns_held_until(const struct tx *tx, const struct named_limit *own,
                         const struct named_limit *bounds, const struct limit_want *want) {
  struct turns turns;
  if (!want->yields || !has_line(own)) return 0;
  load_turns_for(tx, own, want->party, &turns);
  return hold_slot(tx, &turns, own, bounds, want);
}

bool turns_end_holds(struct tx *tx, const struct named_limit *l) {
  struct turns turns;
  load_turns(tx, l, &turns);
  if (!expire_holds(&turns, INT64_MAX)) return false;
  save_turns(tx, tx_edit_named_limit(tx, l), &turns, true);
  return true;
}

/* ---- joining and leaving ---- */

enum ff_rc turns_wait(struct tx *tx, struct named_limit *l, const struct limit_want *want) {
  const struct named_limit *own = NULL, *bounds = NULL;
  struct turns turns;
  TRY(limit_find(tx, l->name, &own, &bounds));
  if (!bounds || !is_enabled(tx)) return FF_OK;
  load_turns(tx, l, &turns);
  unsigned kinds = limit_lacks(tx, l, bounds, want);
  if (!kinds) {
    int64_t held_until = hold_slot(tx, &turns, l, bounds, want);
    if (!held_until) return FF_OK;
    capacity_keep_spares(tx, l, bounds, held_until);
    kinds = scarce_kinds(tx, l, bounds, *want);
  }
  struct waiter *waiter = find_waiter(&turns, want->party);
  struct waiter *unused = find_waiter(&turns, PARTY_NONE);
  if (waiter) waiter->kinds |= kinds;
  else if (unused && want->party != turns.served)
    *unused = (struct waiter){want->party, kinds, tx_now(tx) + OVERDUE_MS, 0};
  save_turns(tx, l, &turns, false);
  return FF_OK;
}

static void mark_bypassed(struct turns *turns, int64_t by) {
  for (size_t i = 0; i < WAITERS_MAX && turns->line[i].party && turns->line[i].party != by; i++)
    if (!turns->line[i].overdue_at) turns->line[i].kinds |= WAS_BYPASSED;
}

bool turns_was_bypassed(const struct tx *tx, const struct named_limit *l, int64_t party) {
  struct turns turns;
  if (!has_line(l)) return false;
  load_turns(tx, l, &turns);
  const struct waiter *waiter = find_waiter(&turns, party);
  return waiter && waiter->kinds & WAS_BYPASSED;
}

enum ff_rc turns_note_start(struct tx *tx, struct ff_str name, const struct limit_want *want) {
  const struct named_limit *own = NULL, *bounds = NULL;
  struct turns turns;
  TRY(limit_find(tx, name, &own, &bounds));
  if (!bounds || !is_enabled(tx) || (want->has_slot && !bounds->per.len)) return FF_OK;
  struct named_limit *l = limit_edit(tx, name, own);
  load_turns_for(tx, l, want->party, &turns);
  if (!l->turns.len || find_waiter(&turns, want->party)) turns.served = want->party;
  else if (turns.served != want->party) turns.served = PARTY_NONE;
  if (!want->yields && want->party != PARTY_STEPS) mark_bypassed(&turns, want->party);
  for (size_t i = 0; i < WAITERS_MAX && turns.line[i].party; i++)
    if (turns.line[i].overdue_at <= tx_now(tx)) turns.line[i].overdue_at = 0;
  turns.kept_until = 0;
  save_turns(tx, l, &turns, remove_waiter(&turns, want->party));
  return FF_OK;
}

enum ff_rc turns_leave(struct tx *tx, struct ff_str name, int64_t party) {
  const struct named_limit *read = NULL;
  struct turns turns;
  TRY(tx_get_named_limit(tx, &(struct named_limit){.name = name}, &read));
  if (!has_line(read)) return FF_OK;
  load_turns(tx, read, &turns);
  struct waiter *waiter = find_waiter(&turns, party);
  if (!waiter) return FF_OK;
  bool was_held = waiter->held_until != 0;
  /* The claim that found an empty node may still find a run in another node of the queue. An
   * expired hold ends the turn for the other parties, but lets this claim use it. */
  if (party != PARTY_STEPS && !waiter->overdue_at) waiter->held_until = tx_now(tx);
  else remove_waiter(&turns, party);
  save_turns(tx, tx_edit_named_limit(tx, read), &turns, was_held || turns.kept_until);
  return FF_OK;
}

bool turns_keep_record(struct tx *tx, struct named_limit *l) {
  struct turns turns;
  if (!has_line(l)) return false;
  load_turns(tx, l, &turns);
  if (!turns.kept_until) turns.kept_until = tx_now(tx) + KEPT_UNUSED_MS;
  if (!turns.line[0].party || turns.kept_until <= tx_now(tx)) return false;
  save_turns(tx, l, &turns, false);
  limit_due_by(l, turns.kept_until);
  return true;
}
