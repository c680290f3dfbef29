/*
 * Running one operation over the overlay: reads, staged edits, taking over or dropping them.
 *
 * In debug builds (FF_DEBUG_PURITY) every operation runs twice and the write sets are compared:
 * "pure", made executable.
 */
#include "op/tx/answers.h"
#include "op/tx/contention.h"
#include "op/hooks.h"
#include "op/tx/overlay_impl.h"
#include "op/tx/packed_steps.h"

int64_t tx_now(const struct tx *tx) { return tx->overlay->time.now; }
int64_t tx_clock(const struct tx *tx, int64_t time) {
  return add_saturating(time, tx->overlay->time.ahead_ms);
}
int64_t tx_from_clock(const struct tx *tx, int64_t clock) {
  return add_saturating(clock, -tx->overlay->time.ahead_ms);
}
int64_t tx_standstill_ended_at(const struct tx *tx, int64_t min_ms) {
  const struct overlay_time *t = &tx->overlay->time;
  if (t->latest.duration_ms >= min_ms) return t->latest.ended_at;
  if (t->longest.duration_ms >= min_ms) return t->longest.ended_at;
  return t->downtime.duration_ms >= min_ms ? t->downtime.ended_at : 0;
}
const struct op_config *tx_config(const struct tx *tx) { return tx->overlay->config; }
const struct caller *tx_caller(const struct tx *tx) { return tx->run->caller; }
int64_t tx_newest_event(const struct tx *tx) { return tx->newest_event; }
int64_t tx_relayed_through(const struct tx *tx, uint16_t partition) {
  if (!tx->overlay->relayed_through || config_owns(tx_config(tx), partition)) return INT64_MAX;
  return tx->overlay->relayed_through[partition % tx_config(tx)->shard_count];
}
int config_format(const struct op_config *config) {
  int format = config->raised_format ? *config->raised_format : 0;
  return format ? format : RECORD_FORMAT;
}
bool config_has_feature(const struct op_config *config, enum format_feature feature) {
  return feature_is_enabled(feature, config_format(config));
}
bool tx_has_feature(const struct tx *tx, enum format_feature feature) {
  return feature_is_enabled(feature, tx->format);
}
static enum ff_rc require_feature(int format, enum format_feature feature, const char *usage,
                                  struct ff_error *e) {
  if (feature_is_enabled(feature, format)) return FF_OK;
  return error_set(e, FF_CODE_schema_upgrade_required,
                   "%s needs store format %d, but the store is still compatible with format %d; "
                   "upgrade every server, then run `ff schema upgrade`",
                   usage, feature_info(feature)->format, format);
}
enum ff_rc config_require_feature(const struct op_config *config, enum format_feature feature,
                                  const char *usage, struct ff_error *e) {
  return require_feature(config_format(config), feature, usage, e);
}
enum ff_rc tx_require_feature(const struct tx *tx, enum format_feature feature, const char *usage,
                              struct ff_error *e) {
  return require_feature(tx->format, feature, usage, e);
}
bool tx_contended(const struct tx *tx) { return tx->run->contended; }
void tx_misses_first(struct tx *tx, const void *args) { tx->overlay->missed_first = args; }
const void *tx_missed_first(const struct tx *tx) { return tx->overlay->missed_first; }
bool tx_hurried(const struct tx *tx) { return tx->run->hurried; }
uint32_t tx_company(const struct tx *tx) { return tx->run->company; }
struct arena *tx_arena(struct tx *tx) { return tx->overlay->arena; }
struct graph **tx_graph(struct tx *tx) { return &tx->graph; }
void tx_commit_on_error(struct tx *tx) { tx->commit_on_error = true; }
void tx_answers(struct tx *tx, size_t octets) { tx->answers = octets; }
size_t tx_answered(const struct tx *tx) { return tx->overlay->answered; }
void tx_valid_before(struct tx *tx, int64_t time) {
  if (time < tx->valid_before) tx->valid_before = time;
}

uint64_t tx_random(struct tx *tx) {
  return hash_mix64(tx->run->seed + ++tx->draws * 0x9e3779b97f4a7c15u);
}

/* The first 26 bits behind the time count what this process has minted, so that ids of one ms keep
 * the order of minting. */
struct uuid tx_mint_uuid(struct tx *tx) {
  uint32_t counter = (tx->run->sequence + tx->minted++) & 0x3ffffff;
  uint64_t random = tx_random(tx) & (((uint64_t)1 << 48) - 1);
  return uuid_v7(tx_now(tx), (uint16_t)(counter >> 14),
                 ((uint64_t)(counter & 0x3fff) << 48) | random);
}

/* ---- reads ---- */

/* A run that is being erased is absent for every read. Writes see it, because its ID is still taken.
 * So does the scanner, which finishes deleting a run that retention has hidden. */
static inline bool is_hidden(const struct tx *tx, const struct slot *s) {
  return tx->run->read_only && s->kind == RECORD_KIND_execution && s->current &&
         ((const struct execution *)s->current)->erasing && tx->run->op != OP_list_due;
}

enum ff_rc tx_get(struct tx *tx, enum record_kind kind, const void *key, const void **out) {
  struct slot *s = overlay_slot(tx->overlay, kind, key);
  *out = NULL;
  if (kind == RECORD_KIND_step) TRY(packed_steps_load_slot(tx, s));
  if (!s->loaded && !overlay_has(tx->overlay, s)) return FF_MISS;
  if (s->unreadable && !s->current && s->how == STAGED_NONE) {
    tx->unreadable = s->unreadable;
    return FF_UNREADABLE;
  }
  if (is_hidden(tx, s)) return FF_OK;
  *out = s->how == STAGED_NONE ? s->current : s->how == STAGED_DELETE ? NULL : s->staged;
  return FF_OK;
}

void tx_expect_absent(struct tx *tx, enum record_kind kind, const void *key) {
  overlay_slot(tx->overlay, kind, key)->likely_absent = true;
}

enum ff_rc tx_get_for_deletion(struct tx *tx, enum record_kind kind, const void *key,
                               const void **out) {
  struct slot *s = overlay_slot(tx->overlay, kind, key);
  bool is_wanted_whole = s->wanted && !s->only_for_deletion;
  if (!s->loaded && s->outline && s->how == STAGED_NONE) {
    *out = s->outline;
    return FF_OK;
  }
  enum ff_rc rc = tx_get(tx, kind, key, out);
  s->only_for_deletion = rc == FF_MISS && !is_wanted_whole;
  return rc;
}

/* A list with a row missing would be a wrong answer. */
static enum ff_rc range_check(struct tx *tx, const struct range *r) {
  if (!r->unreadable || index_is_queue(r->index)) return FF_OK;
  tx->unreadable = r->unreadable;
  return FF_UNREADABLE;
}

static enum ff_rc open_range(struct tx *tx, struct range *r, uint32_t expect,
                             struct tx_scan *scan) {
  bool is_of_steps = index_infos[r->index].kind == RECORD_KIND_step;
  enum ff_rc unpacked = is_of_steps ? packed_steps_load_range(tx, r) : FF_OK;
  *scan = (struct tx_scan){.tx = tx, .range = r, .position = r->first_live};
  TRY(unpacked);
  if (r->asked) return range_check(tx, r);
  r->wanted += expect ? expect : 1; /* every operation of the batch wants its own share */
  if (overlay_has_more(tx->overlay, r)) return range_check(tx, r);
  tx->cost.scanned_rows += expect;
  return FF_MISS;
}

enum ff_rc tx_scan_open(struct tx *tx, enum index_id index, const void *from, bool after,
                        uint32_t expect, struct tx_scan *scan) {
  return open_range(tx, range_find(tx->overlay, index, from, after, false), expect, scan);
}

enum ff_rc tx_scan_open_backwards(struct tx *tx, enum index_id index, const void *from, bool after,
                                  uint32_t expect, struct tx_scan *scan) {
  INVARIANT(tx->run->read_only);
  return open_range(tx, range_find(tx->overlay, index, from, after, true), expect, scan);
}

enum ff_rc tx_scan_open_finished(struct tx *tx, const struct execution *from, bool after,
                                 bool backwards, uint32_t expect, struct tx_scan *scan) {
  INVARIANT(tx->run->read_only);
  return open_range(tx, range_find_finished(tx->overlay, from, after, backwards), expect, scan);
}

/* A range doubles, so that the rounds of a batch are enough for the longest there are. */
#define SCAN_GROWTH 64
#define SCAN_GROWTH_NEAR 2 /* where a load is no round */

const void *tx_scan_next_loaded(struct tx_scan *scan) {
  struct range *r = scan->range;
  while (scan->position < r->count) {
    struct range_entry *e = &r->entries[scan->position];
    bool live = e->slot->current == e->record;
    if (!live && scan->position == r->first_live) r->first_live++;
    scan->position++;
    if (!live || e->slot->how != STAGED_NONE || is_hidden(scan->tx, e->slot)) continue;
    scan->served++;
    scan->tx->cost.scanned_rows++;
    return e->record;
  }
  return NULL;
}

static struct range *foreseen_of(struct tx_scan *scan) {
  struct range *r = scan->range;
  if (r->foreseen_round == scan->tx->overlay->round) return r;
  memset(r->foreseen, 0, sizeof r->foreseen);
  r->foreseen_round = scan->tx->overlay->round;
  return r;
}

bool tx_scan_foresees(struct tx_scan *scan, enum tx_foresight what) {
  return !foreseen_of(scan)->foreseen[what]++;
}

const void *tx_scan_next_unseen(struct tx_scan *scan, enum tx_foresight what) {
  struct range *r = foreseen_of(scan);
  if (scan->position < r->foreseen[what]) scan->position = r->foreseen[what];
  const void *record = tx_scan_next_loaded(scan);
  r->foreseen[what] = scan->position;
  return record;
}

enum ff_rc tx_scan_next(struct tx_scan *scan, const void **record) {
  struct range *r = scan->range;
  uint32_t least = scan->tx->overlay->source ? SCAN_GROWTH_NEAR : SCAN_GROWTH;
  do {
    TRY(range_check(scan->tx, r));
    *record = tx_scan_next_loaded(scan);
    if (*record || r->complete) return FF_OK;
    uint32_t more = r->loaded > least ? r->loaded : least;
    if (r->wanted < r->loaded + more) r->wanted = r->loaded + more;
  } while (overlay_has_more(scan->tx->overlay, r));
  return FF_MISS;
}

void tx_scan_want(struct tx_scan *scan, uint32_t more) {
  struct range *r = scan->range;
  if (!r->complete && r->wanted < r->loaded + more) r->wanted = r->loaded + more;
}

enum ff_rc tx_eligible_keys(struct tx *tx, struct ff_str lane_id, struct ff_str required,
                            uint32_t limit, struct record_scan *out) {
  struct overlay *o = tx->overlay;
  INVARIANT(tx->run->read_only);
  for (uint32_t i = 0; i < o->key_scans.count; i++) {
    *out = o->key_scans.items[i];
    const struct execution *from = out->from;
    if (out->limit == limit && text_equal(from->required_capabilities, required) &&
        text_equal(from->lane_id, lane_id))
      return i < o->key_scans_loaded ? FF_OK : FF_MISS;
  }
  struct execution from = {.lane_id = lane_id, .required_capabilities = required};
  *out = (struct record_scan){.index = INDEX_execution_eligible,
                              .from = record_clone(RECORD_KIND_execution, &from, o->arena),
                              .keys_only = true,
                              .limit = limit};
  VEC_PUSH(o->arena, o->key_scans, *out);
  return FF_MISS;
}

/* ---- staging ---- */

static void stage(struct tx *tx, struct slot *s, enum staged_how how, void *staged) {
  if (s->how == STAGED_NONE) VEC_PUSH(tx->overlay->arena, tx->staged, s);
  s->how = (uint8_t)how;
  s->staged = staged;
}

const void *tx_next_staged(const struct tx *tx, enum record_kind kind, uint32_t *position) {
  while (*position < tx->staged.count) {
    const struct slot *s = tx->staged.items[(*position)++];
    if (s->kind == kind && s->staged) return s->staged;
  }
  return NULL;
}

void *tx_edit(struct tx *tx, enum record_kind kind, const void *read) {
  struct slot *s = overlay_slot(tx->overlay, kind, read);
  INVARIANT(s->loaded && s->how != STAGED_DELETE);
  if (s->how != STAGED_NONE) return s->staged;
  INVARIANT(s->current != NULL);
  stage(tx, s, STAGED_EDIT, record_clone(kind, s->current, tx->overlay->arena));
  return s->staged;
}

static void *insert(struct tx *tx, struct slot *s, const void *key) {
  void *record = arena_alloc(tx->overlay->arena, record_infos[s->kind].size);
  INVARIANT(s->how == STAGED_NONE ? !s->current || s->collides : s->how == STAGED_DELETE);
  record_init(s->kind, record);
  record_copy_key(s->kind, key, record);
  stage(tx, s, STAGED_INSERT, record);
  return record;
}

void *tx_insert(struct tx *tx, enum record_kind kind, const void *key) {
  struct slot *s = overlay_slot(tx->overlay, kind, key);
  INVARIANT(s->loaded);
  return insert(tx, s, key);
}

/* An unread key counts as absent: a wrong claim is a conflict in the store. So is a key that the batch has
 * loaded: another writer can add the row after its parent was read, and before another operation reads the row. */
void *tx_insert_new(struct tx *tx, enum record_kind kind, const void *key) {
  struct slot *s = overlay_slot(tx->overlay, kind, key);
  if (tx->overlay->config->rivals && s->how == STAGED_NONE && s->stored && s->current)
    s->collides = true;
  return insert(tx, s, key);
}

void tx_delete(struct tx *tx, enum record_kind kind, const void *read) {
  struct slot *s = overlay_slot(tx->overlay, kind, read);
  INVARIANT(s->loaded || s->outline);
  stage(tx, s, STAGED_DELETE, NULL);
}

struct event *tx_append_event(struct tx *tx) {
  struct event *e = arena_alloc(tx->overlay->arena, sizeof *e);
  record_init(RECORD_KIND_event, e);
  VEC_PUSH(tx->overlay->arena, tx->events, e);
  return e;
}

void tx_count(struct tx *tx, enum metric metric, struct ff_str name, unsigned word, uint64_t n) {
  struct overlay_count count = {metric, word, name, n};
  VEC_PUSH(tx->overlay->arena, tx->counts, count);
}

void tx_timed_out(struct tx *tx) { tx->timed_out = true; }
void tx_expect_heartbeats(struct tx *tx) { tx->expects_heartbeats = true; }
bool tx_expects_heartbeats(const struct tx *tx) { return tx->expects_heartbeats; }

/* ---- taking over ---- */

static void queue_changed(const struct overlay *o, const struct queue *before,
                          const struct queue *after) {
  if (text_present(before->closed_by) && !after->shut) o->watch->opened(o->watch->user, after);
}

static void event_published(const struct overlay *o, const struct published_event *event) {
  _Atomic int64_t *newest = o->config->newest_event;
  int64_t seen = newest ? *newest : INT64_MAX;
  while (seen < event->position && !atomic_compare_exchange_weak(newest, &seen, event->position)) {
  }
  if (o->watch) o->watch->events(o->watch->user, event->published_at);
}

static void take_slot(struct tx *tx, struct slot *s) {
  struct overlay *o = tx->overlay;
  if (s->collides) { /* written as an insert, which the store rejects, so the batch runs again */
    s->stored = s->current = NULL;
    s->unread = s->replaced = false;
  }
  if (!s->loaded && s->outline && s->how == STAGED_DELETE)
    overlay_slot_load(o, s, s->outline, NULL);
  const void *before = s->current;
  void *after = s->how == STAGED_DELETE ? NULL : s->staged;
  if (after) {
    struct record_head *head = after;
    hook_seal_record(tx, s->kind, before, after);
    /* A row that replaces a deleted one is a new row. Its version starts again, unless one operation did both. */
    const struct record_head *same = s->how == STAGED_INSERT ? NULL : before;
    head->version = before ? ((const struct record_head *)before)->version + 1 : 1;
    head->store_row = same ? same->store_row : 0;
    if (!before) head->unknown = (struct ff_bytes){NULL, 0};
  }
  if (before && s->stored && s->how != STAGED_EDIT) s->replaced = true;
  s->current = after;
  s->unread |= !s->loaded;
  s->loaded = true;
  overlay_mark_dirty(o, s);
  ranges_consider(o, s);
  if (after) hook_record_changed(tx, s->kind, before, after);
  if (s->kind == RECORD_KIND_execution && o->watch)
    o->watch->changed(o->watch->user, before, after);
  bool backlog =
      s->kind == RECORD_KIND_cascade_backlog || s->kind == RECORD_KIND_pending_cancel_group;
  if (backlog && after && o->watch) o->watch->left(o->watch->user);
  if (s->kind == RECORD_KIND_cancel_backlog && o->watch && after)
    o->watch->owes(o->watch->user, ((const struct cancel_backlog *)after)->due_at);
  if (s->kind == RECORD_KIND_schedule && o->watch && after)
    o->watch->schedules(o->watch->user, ((const struct schedule *)after)->due_at);
  if (s->kind == RECORD_KIND_published_event && after) event_published(o, after);
  if (s->kind == RECORD_KIND_event_listener && o->watch && after)
    o->watch->events(o->watch->user, ((const struct event_listener *)after)->check_at);
  if (s->kind == RECORD_KIND_budget && o->watch && after)
    o->watch->falls_due(o->watch->user, ((const struct budget *)after)->next_due_at);
  if (s->kind == RECORD_KIND_quota && o->watch && after)
    o->watch->falls_due(o->watch->user, ((const struct quota *)after)->next_due_at);
  if (s->kind == RECORD_KIND_flow && o->watch && after)
    o->watch->falls_due(o->watch->user, ((const struct flow *)after)->purge_at);
  if (s->kind == RECORD_KIND_named_limit && o->watch && after)
    o->watch->falls_due(o->watch->user, ((const struct named_limit *)after)->next_due_at);
  if (s->kind == RECORD_KIND_shard_notice && o->watch && after)
    o->watch->falls_due(o->watch->user, ((const struct shard_notice *)after)->next_due_at);
  if (s->kind == RECORD_KIND_task_backlog && o->watch && after)
    o->watch->falls_due(o->watch->user, ((const struct task_backlog *)after)->check_at);
  if (s->kind == RECORD_KIND_queue && o->watch && before && after) queue_changed(o, before, after);
}

static void clear_staged(struct tx *tx) {
  for (uint32_t i = 0; i < tx->staged.count; i++) {
    tx->staged.items[i]->how = STAGED_NONE;
    tx->staged.items[i]->staged = NULL;
    tx->staged.items[i]->collides = false;
  }
  tx->staged.count = 0;
  tx->events.count = 0;
  tx->counts.count = 0;
  tx->cost = (struct commit_cost){0};
}

void tx_discard(struct tx *tx) {
  clear_staged(tx);
  tx->graph = NULL;
}

static void take_over(struct tx *tx, bool *wrote) {
  struct overlay *o = tx->overlay;
  o->answered += tx->answers;
  *wrote = tx->staged.count || tx->events.count;
  INVARIANT(!*wrote || !tx->run->read_only);
  o->wrote |= *wrote;
  if (*wrote && tx->valid_before < o->valid_until) o->valid_until = tx->valid_before;
  for (uint32_t i = 0; i < tx->staged.count; i++) take_slot(tx, tx->staged.items[i]);
  for (uint32_t i = 0; i < tx->events.count; i++) {
    const struct event *e = tx->events.items[i];
    VEC_PUSH(o->arena, o->events, e);
  }
  for (uint32_t i = 0; i < tx->counts.count; i++)
    VEC_PUSH(o->arena, o->counts, tx->counts.items[i]);
}

/* ---- running ---- */

static enum ff_rc run_once(struct tx *tx, void *result, uint32_t result_size, struct ff_error *e) {
  tx->draws = 0;
  tx->minted = 0;
  tx->commit_on_error = tx->timed_out = false;
  tx->answers = 0;
  tx->valid_before = INT64_MAX;
  tx->unreadable = NULL;
  tx->graph = NULL;
  memset(result, 0, result_size);
  enum ff_rc allowed = caller_is_limited(tx->run->caller) ? access_apply_rule(tx, e) : FF_OK;
  if (allowed != FF_OK && allowed != FF_MISS) return allowed;
  enum ff_rc rc = tx->run->code->run(tx, tx->run->args, tx->run->prep, result, e);
  if (allowed == FF_MISS) return FF_MISS; /* it ran only to load its records in the same round */
  return hook_operation_ran(tx, rc, result);
}

#ifdef FF_DEBUG_PURITY
struct staged_copy {
  struct slot *slot;
  uint8_t how;
  void *staged;
};

static void purity_check(struct tx *tx, void *result, uint32_t result_size, struct ff_error *e,
                         enum ff_rc first_rc) {
  struct arena *arena = tx->overlay->arena;
  uint32_t n = tx->staged.count, m = tx->events.count;
  struct staged_copy *copies = ARENA_ARRAY(arena, struct staged_copy, n + 1);
  for (uint32_t i = 0; i < n; i++)
    copies[i] = (struct staged_copy){tx->staged.items[i], tx->staged.items[i]->how,
                                     tx->staged.items[i]->staged};
  struct event **events = arena_copy(arena, tx->events.items, m * sizeof *events);
  clear_staged(tx);
  enum ff_rc rc = run_once(tx, result, result_size, e);
  INVARIANT(rc == first_rc && tx->staged.count == n && tx->events.count == m);
  for (uint32_t i = 0; i < n; i++) {
    struct slot *s = tx->staged.items[i];
    INVARIANT(s == copies[i].slot && s->how == copies[i].how);
    INVARIANT(!s->staged || record_equal(s->kind, s->staged, copies[i].staged));
  }
  for (uint32_t i = 0; i < m; i++)
    INVARIANT(record_equal(RECORD_KIND_event, events[i], tx->events.items[i]));
}
#endif

enum ff_rc overlay_run(struct overlay *o, const struct overlay_run *run, uint32_t result_size,
                       bool *wrote, struct ff_error *e) {
  struct tx tx = {.overlay = o, .run = run};
  if (o->config && o->config->raised_format) tx.format = *o->config->raised_format;
  if (o->config && o->config->newest_event) tx.newest_event = *o->config->newest_event;
  *wrote = false;
  enum ff_rc rc = run_once(&tx, run->result, result_size, e);
#ifdef FF_DEBUG_PURITY
  if (rc != FF_MISS) purity_check(&tx, run->result, result_size, e, rc);
#endif
  if (run->cost) *run->cost = tx_cost(&tx);
  if (run->dry) rc = FF_MISS;
  if (rc == FF_UNREADABLE) {
    INVARIANT(tx.unreadable);
    if (e) *e = *tx.unreadable;
    rc = tx.unreadable->rc;
    tx.commit_on_error = false;
  }
  if (rc == FF_OK || (rc != FF_MISS && tx.commit_on_error)) take_over(&tx, wrote);
  clear_staged(&tx);
  return rc;
}
