/*
 * Saves the load before a commit by assuming that rows are absent and ranges are empty.
 *
 * Most loads for a step or a submission only find that it is new. The commit checks the assumptions instead, before it
 * writes. That is as strong as a load, which cannot lock an absent row either. A wrong assumption repeats the batch, so
 * the store stops making that kind of assumption until its loads have agreed with it for a while.
 */
#include "record/key_hash.h"
#include "store/postgres/transaction.h"

#include <stdlib.h>

enum { PAUSE_US = 10000000, HANDOVER_US = 50000, RANGES_MAX = 32 };

/* ---- hints: each is a hash in a table where a newer one replaces an older one ---- */

static _Atomic uint64_t *hint_slot(struct postgres_absence *a, uint64_t hash) {
  return &a->hints[hash % ARRAY_LEN(a->hints)];
}

static bool has_hint(struct postgres_absence *a, uint64_t hash) {
  return atomic_load_explicit(hint_slot(a, hash), memory_order_relaxed) == hash;
}

static void set_hint(struct postgres_absence *a, uint64_t hash, bool holds) {
  if (holds || has_hint(a, hash))
    atomic_store_explicit(hint_slot(a, hash), holds ? hash : 0, memory_order_relaxed);
}

static uint64_t range_hash(struct postgres_session *c, enum index_id index, const void *record) {
  unsigned parts = index_infos[index].prefix_count;
  uint8_t *key =
      arena_alloc(&c->scratch, index_key_size(index, record, parts) + RECORD_KEY_FIXED_MAX);
  return hash_mix64(hash_fnv1a64(key, index_key_encode(index, record, parts, key)) + index);
}

/* The hint that a lane has a line. */
static uint64_t busy_lane_hash(struct ff_str lane) {
  return hash_mix64(hash_fnv1a64(lane.ptr, lane.len));
}

/* The hint that these lanes have been listed. */
static uint64_t listing_hash(const struct ready_listing *listing) {
  uint64_t hash = 1;
  for (size_t i = 0; i < listing->lanes.count; i++) hash += busy_lane_hash(listing->lanes.items[i]);
  return hash;
}

static void pause_assuming(_Atomic int64_t *until_us) {
  *until_us = clock_monotonic_us() + PAUSE_US;
}

/* ---- assuming ---- */

static bool expects_no_row(struct postgres_absence *a, const struct record_get *get) {
  return get->likely_absent && !has_hint(a, record_key_hash(get->kind, get->key));
}

bool postgres_expects_no_lines(struct postgres_absence *a, const struct ready_listing *listing) {
  for (size_t i = 0; i < listing->lanes.count; i++)
    if (has_hint(a, busy_lane_hash(listing->lanes.items[i]))) return false;
  return has_hint(a, listing_hash(listing));
}

static bool expects_empty(struct postgres_session *c, const struct record_scan *scan) {
  if (scan->listing) return postgres_expects_no_lines(&c->store->absence, scan->listing);
  if (scan->after || scan->backwards) return false;
  if (scan->index == INDEX_execution_claim_request) return true;
  return postgres_gives_work(scan->index) &&
         has_hint(&c->store->absence, range_hash(c, scan->index, scan->from));
}

bool postgres_assume_absent(struct postgres_session *c, struct record_get *get) {
  struct postgres_absence *a = &c->store->absence;
  if (!expects_no_row(a, get) || clock_monotonic_us() < a->rows_paused_us[get->kind]) return false;
  get->record = NULL;
  get->unreadable = NULL;
  buffer_append(&c->absent_rows, get, sizeof *get);
  return true;
}

bool postgres_assume_empty(struct postgres_session *c, struct record_scan *scan) {
  if (c->empty_ranges.len == RANGES_MAX * sizeof *scan || !expects_empty(c, scan)) return false;
  if (clock_monotonic_us() < c->store->absence.ranges_paused_us) return false;
  store_scan_reset(scan);
  scan->complete = true;
  buffer_append(&c->empty_ranges, scan, sizeof *scan);
  return true;
}

bool postgres_follows_handover(const struct postgres_session *c) {
  return clock_monotonic_us() < c->store->absence.handed_over_us + HANDOVER_US;
}

/* ---- checking ---- */

/* The primary key checks the runs that the commit inserts. Other tables don't rely on theirs, because PostgreSQL would
 * log the duplicate key, which can be personal data. Returns the number of keys that remain. */
static uint32_t omit_inserted_runs(struct postgres_session *c, const struct record_changes *changes,
                                   const void **keys, uint32_t count) {
  const void **inserted = ARENA_ARRAY(&c->scratch, const void *, changes->write_count + 1);
  uint32_t inserts = 0, left = 0;
  for (uint32_t i = 0; i < changes->write_count; i++) {
    const struct record_write *w = &changes->writes[i];
    if (w->kind == RECORD_INSERT && w->record_kind == RECORD_KIND_execution)
      inserted[inserts++] = w->record;
  }
  qsort(inserted, inserts, sizeof *inserted, postgres_compare_run_pointers);
  for (uint32_t i = 0; i < count; i++)
    if (!bsearch(&keys[i], inserted, inserts, sizeof *inserted, postgres_compare_run_pointers))
      keys[left++] = keys[i];
  return left;
}

/* A run has no rows for its steps if it has no steps, or if they are packed. The batch has loaded the run, or the
 * commit checks its version. */
static bool is_proven_by_run(struct postgres_session *c, const struct record_get *get) {
  if (get->kind != RECORD_KIND_step) return false;
  const struct step *step = get->key;
  const struct execution *run = postgres_seen_run(
      c, &(struct execution){.partition = step->partition, .id = step->execution_id});
  return run && run->generation == step->generation &&
         (!run->step_count || text_present(run->packed_steps));
}

static void add_row_checks(struct postgres_session *c, const struct record_changes *changes,
                           struct postgres_guard *guard) {
  const struct record_get *gets = (const void *)c->absent_rows.ptr;
  size_t total = c->absent_rows.len / sizeof *gets;
  const void **keys = ARENA_ARRAY(&c->scratch, const void *, total + 1);
  bool is_assumed[RECORD_KIND_COUNT] = {false};
  for (size_t i = 0; i < total; i++) is_assumed[gets[i].kind] = true;
  for (unsigned kind = 0; kind < RECORD_KIND_COUNT; kind++) {
    uint32_t count = 0;
    if (!is_assumed[kind]) continue;
    for (size_t i = 0; i < total; i++)
      if (gets[i].kind == kind && !is_proven_by_run(c, &gets[i])) keys[count++] = gets[i].key;
    if (kind == RECORD_KIND_execution) count = omit_inserted_runs(c, changes, keys, count);
    postgres_guard_add_keys(c, guard, POSTGRES_ST_KIND(kind, POSTGRES_PROVE_ABSENT), keys, count);
  }
}

static bool has_windows(unsigned index) {
  return index == INDEX_execution_eligible || index == INDEX_execution_ready;
}

static void add_lane_of(const void *run, struct buffer *lanes) {
  buffer_append(lanes, &((const struct execution *)run)->lane_id, sizeof(struct ff_str));
}

/* A whole lane is checked in place of a range. `lanes` has those of the listings, and is unchanged afterwards. */
static bool add_windows_check(struct postgres_session *c, struct postgres_guard *guard,
                              struct buffer *lanes) {
  const struct record_scan *scans = (const void *)c->empty_ranges.ptr;
  size_t listed_bytes = lanes->len;
  if (c->guessed_range) add_lane_of(c->guessed_range, lanes);
  for (size_t i = 0; i < c->empty_ranges.len / sizeof *scans; i++)
    if (!scans[i].listing && has_windows(scans[i].index)) add_lane_of(scans[i].from, lanes);
  struct ff_strs all = {(const void *)lanes->ptr, lanes->len / sizeof(struct ff_str)};
  lanes->len = listed_bytes;
  return all.count && postgres_windows_add_check(c, guard, all, listed_bytes / sizeof *all.items);
}

/* Returns whether the check also covers the ranges of ready runs, which it does under an old snapshot. */
static bool add_lines_check(struct postgres_session *c, struct postgres_guard *guard) {
  const struct record_scan *scans = (const void *)c->empty_ranges.ptr;
  struct buffer *lanes = &c->out[1];
  unsigned listings = 0;
  buffer_clear(lanes);
  for (size_t i = 0; i < c->empty_ranges.len / sizeof *scans; i++) {
    const struct ready_listing *listing = scans[i].listing;
    if (!listing || !listing->lanes.count) continue;
    buffer_append(lanes, listing->lanes.items, listing->lanes.count * sizeof(struct ff_str));
    listings++;
  }
  if (postgres_uses_windows(c->store) && add_windows_check(c, guard, lanes)) return true;
  if (!listings) return false;
  struct ff_strs all = {(const void *)lanes->ptr, lanes->len / sizeof(struct ff_str)};
  if (listings > 1) qsort(lanes->ptr, all.count, sizeof *all.items, text_compare_items);
  postgres_lines_add_check(c, guard, all);
  return false;
}

static void add_range_checks(struct postgres_session *c, struct postgres_guard *guard,
                             bool omits_ready_runs) {
  const struct record_scan *scans = (const void *)c->empty_ranges.ptr;
  size_t total = c->empty_ranges.len / sizeof *scans;
  for (unsigned index = 0; index < INDEX_COUNT && (total || c->guessed_range); index++) {
    const void *prefixes[RANGES_MAX + 1];
    uint32_t count = 0;
    if (omits_ready_runs && has_windows(index)) continue;
    if (index == INDEX_execution_eligible && c->guessed_range) prefixes[count++] = c->guessed_range;
    for (size_t i = 0; i < total; i++)
      if (scans[i].index == index && !scans[i].listing) prefixes[count++] = scans[i].from;
    unsigned stored = postgres_index_in_use(index);
    postgres_guard_add_keys(c, guard, POSTGRES_ST_SCAN(stored, POSTGRES_SCAN_PROVE_EMPTY), prefixes,
                            count);
  }
}

void postgres_absence_add_checks(struct postgres_session *c, const struct record_changes *changes,
                                 struct postgres_guard *guard) {
  bool covers_ready_runs = add_lines_check(c, guard);
  add_range_checks(c, guard, covers_ready_runs);
  add_row_checks(c, changes, guard);
}

static bool is_duplicate_run(const PGresult *failure) {
  const char *table = PQresultErrorField(failure, PG_DIAG_TABLE_NAME);
  return postgres_state_is(failure, "23505") && table && strcmp(table, "execution") == 0;
}

bool postgres_absence_refuted(struct postgres_session *c) {
  struct postgres_absence *a = &c->store->absence;
  const PGresult *failure = postgres_pipe_failure(c);
  if (c->pipe.lost || !failure) return false;
  /* The checks of all ranges have the same message. */
  if (c->empty_ranges.len &&
      postgres_check_has_failed(failure, POSTGRES_ST_FIXED(POSTGRES_PROVE_NO_LINES))) {
    pause_assuming(&a->ranges_paused_us);
    return true;
  }
  const struct record_get *gets = (const void *)c->absent_rows.ptr;
  for (size_t i = 0; i < c->absent_rows.len / sizeof *gets; i++) {
    enum record_kind kind = gets[i].kind;
    if (postgres_check_has_failed(failure, POSTGRES_ST_KIND(kind, POSTGRES_PROVE_ABSENT)) ||
        (kind == RECORD_KIND_execution && is_duplicate_run(failure))) {
      pause_assuming(&a->rows_paused_us[kind]);
      return true;
    }
  }
  return false;
}

/* ---- learning ---- */

static void learn_listing(struct postgres_absence *a, const struct ready_listing *listing) {
  bool *is_busy = ready_listing_busy_lanes(listing);
  if (listing->count && postgres_expects_no_lines(a, listing)) pause_assuming(&a->ranges_paused_us);
  set_hint(a, listing_hash(listing), true);
  for (size_t i = 0; i < listing->lanes.count; i++)
    set_hint(a, busy_lane_hash(listing->lanes.items[i]), is_busy[i]);
  free(is_busy);
}

void postgres_absence_loaded(struct postgres_session *c, const struct record_get *gets,
                             uint32_t get_count, const struct record_scan *scans,
                             uint32_t scan_count) {
  struct postgres_absence *a = &c->store->absence;
  for (uint32_t i = 0; i < get_count; i++) {
    if (!gets[i].record) continue;
    if (expects_no_row(a, &gets[i])) pause_assuming(&a->rows_paused_us[gets[i].kind]);
    set_hint(a, record_key_hash(gets[i].kind, gets[i].key), true);
  }
  for (uint32_t i = 0; i < scan_count; i++) {
    const struct record_scan *scan = &scans[i];
    bool is_empty = !scan->count && !scan->unreadable_count;
    if (scan->listing) learn_listing(a, scan->listing);
    if (!postgres_gives_work(scan->index) || scan->after || scan->listing) continue;
    if (!is_empty && expects_empty(c, scan)) pause_assuming(&a->ranges_paused_us);
    set_hint(a, range_hash(c, scan->index, scan->from), is_empty);
  }
}

static bool is_handover(struct postgres_session *c, const struct record_write *w) {
  const struct execution *run = w->record;
  if (w->record_kind != RECORD_KIND_execution || run->ownership_state != FF_ownership_state_leased)
    return false;
  if (w->kind == RECORD_INSERT) return true;
  const struct execution *before = run->last_wait_seq ? postgres_seen_run(c, run) : NULL;
  return before && recall_is_resting(before);
}

void postgres_absence_applied(struct postgres_session *c, const struct record_changes *changes) {
  static const enum index_id queues[] = {INDEX_execution_eligible, INDEX_execution_ready};
  struct postgres_absence *a = &c->store->absence;
  if (c->empty_ranges.len) a->handed_over_us = 0;
  for (uint32_t i = 0; i < changes->write_count; i++) {
    const struct record_write *w = &changes->writes[i];
    struct ready_line line;
    if (w->kind != RECORD_DELETE && ready_line_of(w->record_kind, w->record, &line))
      set_hint(a, busy_lane_hash(line.lane_id), true);
    if (is_handover(c, w)) a->handed_over_us = clock_monotonic_us();
    set_hint(a, record_key_hash(w->record_kind, w->record), w->kind != RECORD_DELETE);
    for (size_t k = 0; w->record_kind == RECORD_KIND_execution && k < ARRAY_LEN(queues); k++)
      if (index_matches(queues[k], w->record))
        set_hint(a, range_hash(c, queues[k], w->record), false);
  }
  buffer_clear(&c->absent_rows);
  buffer_clear(&c->empty_ranges);
}
