/*
 * Isolates runs that may have crashed their worker: see trial.h.
 *
 * A setting lists the most recent trials. Each line holds the crashed worker, the time of that worker's first trial,
 * and the run. The outcome of a trial is derived from the run's state, so it never has to be stored.
 */
#include "op/claim/trial.h"

#include "op/flow/cancel.h"
#include "op/hooks.h"
#include "op/reclaim/reclaim.h"

#include <stdio.h>

enum { TRIALS_MAX = 16, LINE_MAX_BYTES = 96, AHEAD_MAX = 64 };

static const struct setting row = {.name = {"trials", 6}};

struct entry {
  uint64_t worker; /* a hash of its instance */
  int64_t since;
  struct exec_id on;
};

struct entries {
  struct entry items[TRIALS_MAX]; /* the oldest first */
  unsigned count;
};

static uint64_t worker_of(const struct execution *x) {
  return hash_fnv1a64(x->worker_instance_id.ptr, x->worker_instance_id.len);
}

/* ---- the setting ---- */

static bool parse_line(const char *line, struct entry *out) {
  unsigned long long worker;
  long long since;
  unsigned partition;
  char id[40];
  if (sscanf(line, "%llx %lld %u %39s", &worker, &since, &partition, id) != 4) return false;
  *out = (struct entry){worker, since, {.partition = (uint16_t)partition}};
  return uuid_parse(ff_text(id), &out->on.uuid);
}

static enum ff_rc load(struct tx *tx, const struct setting **stored, struct entries *out) {
  char text[TRIALS_MAX * LINE_MAX_BYTES];
  *out = (struct entries){.count = 0};
  TRY(tx_get_setting(tx, &row, stored));
  if (!*stored) return FF_OK;
  snprintf(text, sizeof text, TEXT_FMT, TEXT_ARG((*stored)->value));
  for (const char *line = text; line && out->count < TRIALS_MAX;) {
    if (!parse_line(line, &out->items[out->count])) break;
    out->count++;
    line = strchr(line, '\n');
    if (line) line++;
  }
  return FF_OK;
}

static struct ff_str print(struct arena *arena, const struct entries *all) {
  char text[TRIALS_MAX * LINE_MAX_BYTES];
  int len = 0;
  for (unsigned i = 0; i < all->count; i++) {
    const struct entry *t = &all->items[i];
    char id[37];
    uuid_format(t->on.uuid, id);
    len += snprintf(text + len, sizeof text - (size_t)len, "%s%016llx %lld %u %s", i ? "\n" : "",
                    (unsigned long long)t->worker, (long long)t->since, t->on.partition, id);
  }
  return arena_text(arena, text_of(text, (size_t)len));
}

/* Whether the entry refers to the crash that interrupted x. A worker with the same name may have
 * crashed again later. */
static bool is_about(const struct entry *t, const struct execution *x) {
  return t->worker == worker_of(x) && x->attempt_ended_at < t->since + TRIAL_MS;
}

static const struct entry *find(const struct entries *all, const struct execution *x) {
  const struct entry *t = all->items, *end = t + all->count;
  while (t < end && !is_about(t, x)) t++;
  return t < end ? t : NULL;
}

/* ---- deciding ---- */

bool trial_is_running(const struct tx *tx, const struct execution *x) {
  return x->ownership_state == FF_ownership_state_leased && !lease_is_over(tx, x) &&
         x->attempt_type == FF_attempt_type_reclaim && !x->attempt_resumed_at;
}

static bool has_killed_again(const struct tx *tx, const struct execution *x) {
  return execution_lost_its_worker(x) || lease_is_lost(x) || lease_is_due(tx, x) ||
         text_equal_c(x->failure_reason, "max_reclaims_exceeded");
}

static bool is_claimable(struct tx *tx, const struct execution *x) {
  bool refused = false;
  return x->grant_expires_at <= tx_now(tx) && candidate_load(tx, x, true) != FF_UNREADABLE &&
         !(flow_refuses(tx, x, false, &refused) == FF_OK && refused);
}

static bool is_likelier(struct tx *tx, const struct execution *y, const struct execution *x) {
  return trial_is_needed(y) && worker_of(y) == worker_of(x) &&
         y->attempt_started_at > x->attempt_started_at && is_claimable(tx, y);
}

/* A run that crashes its worker usually does so quickly, so the run that started last is tried first. */
static enum ff_rc find_likelier(const struct candidates *c, const struct execution *x,
                                bool *found) {
  *found = false;
  for (uint32_t i = 0; i < c->count && !*found; i++) {
    struct tx_scan ahead = c->heads[i].scan;
    const void *y = c->heads[i].next;
    for (uint32_t seen = 0; seen < AHEAD_MAX && !*found; seen++) {
      *found = y && is_likelier(c->tx, y, x);
      enum ff_rc rc = tx_scan_next(&ahead, &y);
      if (rc == FF_MISS) tx_scan_want(&ahead, AHEAD_MAX);
      if (rc) return rc;
      if (!y) break;
    }
  }
  return FF_OK;
}

/* Finds the outcomes of the earlier trials for the same crash. */
static enum ff_rc check_other_trials(struct tx *tx, const struct entries *all,
                                     const struct execution *x, bool *killed, bool *any_goes_on) {
  enum ff_rc worst = FF_OK;
  *killed = *any_goes_on = false;
  for (unsigned i = 0; i < all->count; i++) {
    const struct execution *on = NULL;
    struct execution key = {.partition = all->items[i].on.partition, .id = all->items[i].on.uuid};
    if (!is_about(&all->items[i], x) || uuid_equal(key.id, x->id)) continue;
    enum ff_rc rc = tx_get_execution(tx, &key, &on);
    if (rc == FF_MISS) worst = rc;
    if (rc != FF_OK || !on) continue;
    bool at_work = trial_is_running(tx, on);
    *any_goes_on |= at_work;
    *killed |= !at_work && has_killed_again(tx, on);
  }
  return worst;
}

/* After only one crash, there is too little reason to execute every run of the worker in turn. */
static bool has_used_up_its_crashes(const struct execution *x) {
  return x->lease_reclaim_count >= 2 && x->lease_reclaim_count >= reclaim_cap(x, false, 0);
}

enum ff_rc trial_decide(const struct candidates *c, const struct execution *x, enum trial *out) {
  const struct setting *stored;
  struct entries all;
  bool killed, any_goes_on, other = false;
  *out = TRIAL_ALONE;
  TRY(load(c->tx, &stored, &all));
  const struct entry *first = find(&all, x);
  TRY(check_other_trials(c->tx, &all, x, &killed, &any_goes_on));
  if (killed || (first && tx_now(c->tx) >= first->since + TRIAL_MS))
    *out = has_used_up_its_crashes(x) ? TRIAL_ALONE : TRIAL_NONE;
  else if (any_goes_on) *out = c->apart ? TRIAL_ALONE : TRIAL_WAITS;
  else TRY(find_likelier(c, x, &other));
  if (other) *out = TRIAL_WAITS;
  return FF_OK;
}

/* If the list is full, evicts this worker's oldest entry, or else the oldest of all. */
static void evict_if_full(struct entries *all, const struct entry *of) {
  if (all->count < TRIALS_MAX) return;
  unsigned at = of ? (unsigned)(of - all->items) : 0;
  memmove(all->items + at, all->items + at + 1, (--all->count - at) * sizeof *all->items);
}

enum ff_rc trial_begin(struct tx *tx, const struct execution *x) {
  const struct setting *stored;
  struct entries all;
  TRY(load(tx, &stored, &all));
  const struct entry *first = find(&all, x);
  struct entry next = {worker_of(x), first ? first->since : tx_now(tx), execution_id_of(x)};
  evict_if_full(&all, first);
  all.items[all.count++] = next;
  struct setting *edit = stored ? tx_edit_setting(tx, stored) : tx_insert_setting(tx, &row);
  edit->value = print(tx_arena(tx), &all);
  return FF_OK;
}

enum ff_rc trial_is_on(struct tx *tx, const struct execution *x, bool *out) {
  const struct setting *stored;
  struct entries all;
  *out = trial_is_running(tx, x);
  if (!*out) return FF_OK;
  TRY(load(tx, &stored, &all));
  unsigned i = 0;
  while (i < all.count && !uuid_equal(all.items[i].on.uuid, x->id)) i++;
  *out = i < all.count;
  return FF_OK;
}
