/*
 * Answers from memory, and their proof.
 *
 * A writer of an engine need not ask for what this process last saw (recall.h). When that is all it
 * wants, no transaction is open and no round trip was made: the pipeline that applies the batch begins
 * with the proof. An execution that the batch changes proves itself by its version, others are locked as
 * a load would have; of lanes and settings it is enough that none has changed anywhere (`changes` in the
 * table meta). A wrong guess is a conflict: it is forgotten, and the batch runs again on what is loaded.
 */
#include "store/postgres/transaction.h"

#include <stdlib.h>

struct guess {
  const struct execution *key;
  uint64_t version;
  bool is_resting;
};

/* If another engine changes runs that rest in our cache, most commits that used them would fail. */
static void pause_using_resting_runs(struct postgres_store *s) {
  enum { PAUSE_US = 10000000 };
  s->resting_paused_us = clock_monotonic_us() + PAUSE_US;
}

/* A ready run is cached only for its rows, because any engine may have claimed it. */
static bool is_probably_current(const struct postgres_store *s, const struct execution *run) {
  if (run->ownership_state == FF_ownership_state_leased) return true;
  return recall_is_resting(run) && clock_monotonic_us() >= s->resting_paused_us;
}

static const struct guess *guess_at(const struct postgres_session *c, uint32_t i) {
  return (const struct guess *)(const void *)c->guesses.ptr + i;
}

static bool guess_execution(struct postgres_session *c, struct arena *arena,
                            struct record_get *get) {
  if (get->kind != RECORD_KIND_execution || c->is_contended ||
      !recall_row(c->store->recall, get->kind, get->key, 0, arena, &get->record))
    return false;
  const struct execution *run = get->record;
  if (!is_probably_current(c->store, run)) return false;
  postgres_see(c, run);
  c->guessed_waits |= recall_rows_are_useful(run) || !uuid_is_nil(run->parent_id);
  struct guess g = {get->key, run->head.version, recall_is_resting(run)};
  buffer_append(&c->guesses, &g, sizeof g);
  c->guess_count++;
  return c->guessed = true;
}

static bool guess_global(struct postgres_session *c, struct arena *arena, struct record_get *get) {
  if (c->guessed_changes < 0) c->guessed_changes = atomic_load(&c->store->changes);
  return recall_row(c->store->recall, get->kind, get->key, c->guessed_changes, arena, &get->record);
}

int64_t postgres_guess_globals(struct postgres_session *c, struct arena *arena,
                               struct record_get *gets, uint32_t get_count, bool *known) {
  int64_t changes = atomic_load(&c->store->changes);
  bool any = false;
  for (uint32_t i = 0; i < get_count && changes >= 0; i++) {
    if (known[i] || !recall_is_global(gets[i].kind)) continue;
    known[i] = recall_row(c->store->recall, gets[i].kind, gets[i].key, changes, arena,
                          &gets[i].record);
    any |= known[i];
  }
  return any ? changes : -1;
}

/* One range can be proven. */
static bool guess_range(struct postgres_session *c, struct record_scan *s) {
  if (c->guessed_range || !recall_is_empty(c->store->recall, s)) return false;
  store_scan_reset(s);
  s->complete = true;
  c->guessed_range = s->from;
  return true;
}

static bool guess_clock(struct postgres_session *c, int64_t *now) {
  struct postgres_store *s = c->store;
  int64_t server;
  if (!server_clock_guess(&s->clock, &server) && !s->clock_ms) return false;
  *now = postgres_clock(s, server);
  if (!c->guessed_now) c->guessed_now = *now; /* a batch keeps the time of its first round */
  return true;
}

static bool guess_row(struct postgres_session *c, struct arena *arena, struct record_get *get) {
  if (get->likely_absent && postgres_assume_absent(c, get)) return true;
  if (recall_is_global(get->kind)) return guess_global(c, arena, get);
  return postgres_serve_row(c, arena, get);
}

/* Executions are locked when they are loaded, which costs the server most: those that are known are left
 * out of any question. The rest only when nothing is left to ask. */
bool postgres_guess(struct postgres_session *c, struct arena *arena, struct record_get *gets,
                    uint32_t get_count, struct record_scan *scans, uint32_t scan_count, bool *known,
                    int64_t *now) {
  const struct execution *range_before = c->guessed_range;
  int64_t changes_before = c->guessed_changes;
  size_t rows_before = c->absent_rows.len, ranges_before = c->empty_ranges.len;
  size_t served_before = c->served_rows.len;
  bool all = true, submits = false;
  for (uint32_t i = 0; i < get_count; i++) {
    known[i] = guess_execution(c, arena, &gets[i]);
    all &= known[i] || gets[i].kind != RECORD_KIND_execution || gets[i].likely_absent;
    submits |= gets[i].likely_absent && gets[i].kind == RECORD_KIND_execution;
  }
  c->guessed_waits |= submits && c->guess_count; /* a run may be starting its first child */
  for (uint32_t i = 0; i < get_count && all; i++) all = known[i] || guess_row(c, arena, &gets[i]);
  /* A claim beside a submission or a wake-up has usually been waiting, and one beside a suspension only refills the
   * slot. Most other claims have a reason to look. */
  bool expects_no_runs =
      submits || c->guessed_waits || (scan_count > 1 && postgres_follows_handover(c));
  for (uint32_t i = 0; i < scan_count && all; i++)
    all = postgres_serve_range(c, arena, &scans[i]) ||
          (expects_no_runs ? postgres_assume_empty(c, &scans[i]) : guess_range(c, &scans[i]));
  /* Only a load notices a new schema, so a batch must load after a failed proof. */
  bool reads_cache = (get_count || scan_count) && c->absent_rows.len == rows_before;
  all &= reads_cache || atomic_load(&c->store->changes) >= 0;
  if (all && guess_clock(c, now)) return c->guessed = true;
  c->guessed_range = range_before;
  c->guessed_changes = changes_before;
  c->absent_rows.len = rows_before;
  c->empty_ranges.len = ranges_before;
  c->served_rows.len = served_before;
  return false;
}

/* ---- proof ---- */

static int compare_guesses(const void *a, const void *b) {
  return postgres_compare_runs(((const struct guess *)a)->key, ((const struct guess *)b)->key);
}

static int compare_writes(const void *a, const void *b) {
  return postgres_compare_runs(((const struct record_write *)a)->record,
                               ((const struct record_write *)b)->record);
}

/* ---- turns ---- */

/* Both are sorted. */
static bool overlap(const struct postgres_session *a, const struct postgres_session *b) {
  for (uint32_t i = 0, k = 0; i < a->guess_count && k < b->guess_count;) {
    int d = compare_guesses(guess_at(a, i), guess_at(b, k));
    if (d == 0) return true;
    if (d < 0) i++;
    else k++;
  }
  return false;
}

static bool must_wait(const struct postgres_session *c) {
  for (const struct postgres_session *o = c->store->applying; o; o = o->applying_next)
    if (overlap(c, o)) return true;
  return false;
}

bool postgres_turn_take(struct postgres_session *c) {
  struct postgres_store *s = c->store;
  if (c->guess_count > 1)
    qsort(c->guesses.ptr, c->guess_count, sizeof(struct guess), compare_guesses);
  pthread_mutex_lock(&s->turn_lock);
  bool ours = !must_wait(c);
  if (ours) c->applying_next = s->applying, s->applying = c;
  pthread_mutex_unlock(&s->turn_lock);
  if (ours) return true;
  postgres_rollback(c); /* who waits here holds nothing there */
  pthread_mutex_lock(&s->turn_lock);
  while (must_wait(c)) pthread_cond_wait(&s->turn_ended, &s->turn_lock);
  pthread_mutex_unlock(&s->turn_lock);
  return false;
}

void postgres_turn_end(struct postgres_session *c) {
  struct postgres_store *s = c->store;
  pthread_mutex_lock(&s->turn_lock);
  struct postgres_session **at = &s->applying;
  while (*at != c) at = &(*at)->applying_next;
  *at = c->applying_next;
  pthread_cond_broadcast(&s->turn_ended);
  pthread_mutex_unlock(&s->turn_lock);
}

const struct record_write *postgres_in_order(struct postgres_session *c,
                                            const struct store_group *g) {
  struct record_write *all =
      ARENA_ARRAY(&c->scratch, struct record_write, g->changes.write_count + 1);
  struct record_write *sorted =
      ARENA_ARRAY(&c->scratch, struct record_write, g->changes.write_count + 1);
  uint32_t count = 0, at = 0;
  for (uint32_t i = 0; i < g->changes.write_count; i++) {
    all[i] = g->changes.writes[i];
    if (all[i].record_kind == RECORD_KIND_execution) sorted[count++] = all[i];
  }
  if (count > 1) qsort(sorted, count, sizeof *sorted, compare_writes);
  for (uint32_t i = 0; i < g->changes.write_count; i++)
    if (all[i].record_kind == RECORD_KIND_execution) all[i] = sorted[at++];
  return all;
}

/* The guesses, sorted by now, that the group's own changes do not prove. */
static uint32_t unproven(struct postgres_session *c, const struct store_group *g,
                         struct postgres_named *rows) {
  const struct guess *all = (const void *)c->guesses.ptr;
  bool *proven = ARENA_ARRAY(&c->scratch, bool, c->guess_count + 1);
  uint32_t count = 0;
  for (uint32_t w = 0; w < g->changes.write_count && c->guess_count; w++) {
    struct guess changed = {.key = g->changes.writes[w].record};
    if (g->changes.writes[w].record_kind != RECORD_KIND_execution) continue;
    const struct guess *found =
        bsearch(&changed, all, c->guess_count, sizeof *all, compare_guesses);
    if (found) proven[found - all] = true;
  }
  for (uint32_t i = 0; i < c->guess_count; i++)
    if (!proven[i]) rows[count++] = (struct postgres_named){all[i].key, all[i].version};
  return count;
}

static void add_cache_check(struct postgres_session *c, struct postgres_guard *guard) {
  struct postgres_param *params =
      postgres_guard_add(c, guard, POSTGRES_ST_FIXED(POSTGRES_PROVE_CACHE));
  params[0] = postgres_param_i64(c, c->store->clock_ms ? INT64_MAX : c->guessed_now);
  params[1] = postgres_param_i64(c, c->guessed_changes);
  params[2] = postgres_param_i64(c, atomic_load(&c->store->accepted_format));
  params[3] = postgres_param_i64(c, (int64_t)atomic_load(&c->store->accepted_fingerprint));
}

uint32_t postgres_prove(struct postgres_session *c, const struct store_group *g) {
  struct postgres_guard guard = {.count = 0};
  postgres_absence_add_checks(c, &g->changes, &guard);
  postgres_served_add_checks(c, &g->changes, &guard);
  if (!c->in_transaction || c->guessed_range || c->guessed_changes >= 0) add_cache_check(c, &guard);
  uint32_t clock = postgres_guard_queue(c, &guard);
  struct postgres_named *rows = ARENA_ARRAY(&c->scratch, struct postgres_named, c->guess_count + 1);
  uint32_t count = unproven(c, g, rows);
  if (count) postgres_pipe_named(c, POSTGRES_PROVE, RECORD_KIND_execution, rows, count);
  return clock;
}

/* ---- learning ---- */

void postgres_learn_loaded(struct postgres_session *c, const struct record_get *gets,
                           uint32_t get_count, const struct record_scan *scans,
                           uint32_t scan_count, int64_t before, int64_t changes) {
  uint32_t seen_before = c->seen_count;
  for (uint32_t i = 0; i < get_count; i++)
    if (gets[i].kind == RECORD_KIND_execution && gets[i].record) postgres_see(c, gets[i].record);
  for (uint32_t i = 0; i < scan_count; i++)
    for (uint32_t k = 0; k < scans[i].count; k++)
      if (index_infos[scans[i].index].kind == RECORD_KIND_execution)
        postgres_see(c, scans[i].records[k]);
  const struct execution *const *seen = (const void *)c->seen.ptr;
  if (c->seen_count > seen_before &&
      recall_forget_outdated(c->store->recall, seen + seen_before, c->seen_count - seen_before))
    pause_using_resting_runs(c->store);
  postgres_absence_loaded(c, gets, get_count, scans, scan_count);
  if (changes >= 0) atomic_store(&c->store->changes, changes);
  /* Counted before the load and behind it: what changed in between may have come too late for it. */
  recall_loaded(c->store->recall, gets, get_count, scans, scan_count,
                before == changes ? changes : -1);
}

/* A run that this engine has changed meanwhile explains a conflict without another engine. */
static bool is_still_cached(struct postgres_session *c, const struct guess *guess) {
  const void *run = NULL;
  return recall_row(c->store->recall, RECORD_KIND_execution, guess->key, 0, &c->scratch, &run) &&
         ((const struct record_head *)run)->version == guess->version;
}

void postgres_learn_applied(struct postgres_session *c, const struct store_group *g, bool applied) {
  struct recall *r = c->store->recall;
  for (uint32_t i = 0; i < c->guess_count && !applied; i++) {
    const struct guess *guess = guess_at(c, i);
    if (guess->is_resting && g->outcome == STORE_CONFLICT && is_still_cached(c, guess))
      pause_using_resting_runs(c->store);
    recall_forget_execution(r, guess->key);
  }
  postgres_served_end(c, applied);
  if (c->guessed_range && !applied) recall_forget_range(r, c->guessed_range);
  bool only_clock = c->guessed && !c->guess_count && !c->guessed_range;
  bool changed = (c->guessed_changes >= 0 || only_clock) && !applied;
  for (uint32_t i = 0; i < g->changes.write_count; i++)
    changed |= recall_is_global(g->changes.writes[i].record_kind);
  if (changed) atomic_store(&c->store->changes, -1);
  recall_applied(r, g, applied, -1);
  postgres_absence_applied(c, &g->changes);
  c->guessed_now = 0;
  postgres_unsee(c);
  buffer_clear(&c->guesses);
  c->guess_count = 0;
  c->guessed = c->guessed_waits = false;
  c->guessed_range = NULL;
  c->guessed_changes = -1;
}
