/*
 * Prefetched subtrees, reservations and merges in the overlay: see contention.h.
 */
#include "op/tx/contention.h"

#include "op/tx/overlay_impl.h"
#include "op/values/place.h"

#include <stdlib.h>

enum { SPARES_MIN = 4, SPARES_MAX = 2048 };

struct merging {
  struct contention *learned;
  VEC(struct record_root) roots; /* for the next round */
  struct reservation *reservations;
  uint32_t claimed; /* the most runs that the batch's claims take */
  uint32_t lost;
};

static uint32_t capped(uint32_t runs) { return runs < SPARES_MAX ? runs : SPARES_MAX; }

void overlay_enable_merges(struct overlay *o, struct contention *learned) {
  o->merging = ARENA_NEW(o->arena, struct merging);
  o->merging->learned = learned;
}

bool overlay_lost_runs(const struct overlay *o) { return o->merging && o->merging->lost; }

bool tx_merges(const struct tx *tx) { return tx->overlay->merging != NULL; }

/* ---- prefetching ---- */

void tx_note_tree_use(struct tx *tx, enum tree_use use) {
  if (tx_merges(tx)) tx->overlay->merging->learned->tree_uses |= use;
}

bool declare_prefetches_tree(const struct declare *d, enum tree_use use) {
  return d->overlay->merging && (d->overlay->merging->learned->tree_uses & use);
}

struct arena *declare_arena(struct declare *d) { return d->overlay->arena; }

void declare_subtree(struct declare *d, struct record_root root) {
  struct overlay *o = d->overlay;
  struct merging *m = o->merging;
  struct range *children =
      range_find(o, INDEX_queue_inside, &(struct queue){.around = root.id}, false, false);
  if (children->asked) return;
  uint32_t at = children->root_position;
  if (at < m->roots.count && uuid_equal(m->roots.items[at].id, root.id)) {
    struct record_root *known = &m->roots.items[at];
    known->runs = capped(known->runs + root.runs);
    if (!text_equal(known->only, root.only)) known->only = TEXT_LIT("");
    return;
  }
  children->root_position = m->roots.count;
  root.runs = capped(root.runs + m->learned->spares);
  VEC_PUSH(o->arena, m->roots, root);
}

static void load_subtrees(struct overlay *o, const struct record_subtrees *found) {
  for (uint32_t i = 0; i < found->get_count; i++) {
    const struct record_get *get = &found->gets[i];
    struct slot *slot = overlay_slot_of_row(o, get->kind, get->key);
    if (!slot->loaded) overlay_slot_load(o, slot, get->record, NULL);
  }
  for (uint32_t i = 0; i < found->scan_count; i++) {
    const struct record_scan *scan = &found->scans[i];
    struct range *range = range_find(o, scan->index, scan->from, false, false);
    if (!range->asked) range_load(o, range, scan);
  }
}

/* ---- reserving ---- */

void declare_claim(struct declare *d, uint32_t runs) {
  if (d->overlay->merging) d->overlay->merging->claimed += runs;
}

bool tx_node_is_stored(struct tx *tx, const struct queue *node) {
  return overlay_slot(tx->overlay, RECORD_KIND_queue, node)->stored != NULL;
}

enum run_holder tx_run_holder(struct tx *tx, const struct execution *x) {
  const struct slot *slot = overlay_slot(tx->overlay, RECORD_KIND_execution, x);
  return slot->dirty ? RUN_OURS : (enum run_holder)slot->holder;
}

struct reservation *tx_reservations(struct tx *tx) { return tx->overlay->merging->reservations; }

uint32_t tx_spare_candidates(const struct tx *tx, uint32_t own) {
  const struct merging *m = tx->overlay->merging;
  return capped((m->claimed > own ? m->claimed - own : 0) + m->learned->spares);
}

void tx_reserve(struct tx *tx, const void *claim, struct record_reservation request) {
  struct merging *m = tx->overlay->merging;
  struct reservation *r = ARENA_NEW(tx_arena(tx), struct reservation);
  request.reserved = ARENA_ARRAY(tx_arena(tx), bool, request.count);
  *r = (struct reservation){.earlier = m->reservations, .claim = claim, .request = request};
  m->reservations = r;
}

/* The number of spares follows a rise in contention at once, and decays slowly. */
static void adapt_spares(struct merging *m) {
  uint32_t needed = m->lost ? capped(2 * m->lost + SPARES_MIN) : 0;
  uint32_t decayed = m->learned->spares * 15 / 16;
  m->learned->spares = needed > decayed ? needed : decayed;
}

static void load_reservation(struct overlay *o, struct reservation *r) {
  const struct record_reservation *request = &r->request;
  for (uint32_t i = 0, held = 0; i < request->count && held < request->wanted; i++) {
    struct slot *slot = overlay_slot(o, RECORD_KIND_execution, request->candidates[i]);
    slot->holder = request->reserved[i] ? RUN_OURS : RUN_THEIRS;
    held += request->reserved[i];
    o->merging->lost += !request->reserved[i];
  }
  r->answered = true;
  r->shared |= o->merging->lost > 0;
  adapt_spares(o->merging);
}

/* ---- rounds ---- */

uint32_t contention_request_count(const struct overlay *o) {
  uint32_t count = o->merging->roots.count > 0;
  for (const struct reservation *r = o->merging->reservations; r && !r->answered; r = r->earlier)
    count++;
  return count;
}

void contention_add_requests(struct overlay *o) {
  static const struct queue no_node;
  const struct record_scan carrier = {.index = INDEX_queue_inside, .from = &no_node, .limit = 1};
  struct merging *m = o->merging;
  for (struct reservation *r = m->reservations; r && !r->answered; r = r->earlier) {
    o->scans[o->scan_count] = carrier;
    o->scans[o->scan_count++].reservation = &r->request;
  }
  if (!m->roots.count) return;
  struct record_subtrees request = {.roots = m->roots.items, .root_count = m->roots.count};
  o->scans[o->scan_count] = carrier;
  if (m->claimed) o->scans[o->scan_count].limit = m->claimed; /* the store may reserve that many */
  o->scans[o->scan_count++].subtrees = arena_copy(o->arena, &request, sizeof request);
}

/* A node that was loaded before a budget closed it would be missing from the scan that reopens it. The store repairs
 * that case for limits, but it doesn't merge budgets, so the batch must run again. */
static void reject_stale_nodes(struct overlay *o, const struct record_scan *closed) {
  for (uint32_t i = 0; i < closed->count; i++) {
    const struct queue *now = closed->records[i];
    const struct queue *loaded = overlay_slot(o, RECORD_KIND_queue, now)->stored;
    if (!now->closed_by.len || !part_is_budgets(now->closed_by)) continue;
    if (!loaded || !text_equal(loaded->closed_by, now->closed_by)) o->valid_until = 0;
  }
}

void contention_loaded(struct overlay *o) {
  struct merging *m = o->merging;
  for (struct reservation *r = m->reservations; r && !r->answered; r = r->earlier)
    load_reservation(o, r);
  for (uint32_t i = 0; i < o->scan_count; i++) {
    if (o->scans[i].subtrees) load_subtrees(o, o->scans[i].subtrees);
    if (o->scans[i].index == INDEX_queue_closed) reject_stale_nodes(o, &o->scans[i]);
  }
  m->roots.count = 0;
}

/* ---- merging ---- */

static size_t path_length(const struct record_merge *m) {
  return m->kind == RECORD_KIND_queue ? ((const struct queue *)record_merge_row(m))->place.len : 0;
}

static int compare_deepest_first(const void *a, const void *b) {
  return (path_length(a) < path_length(b)) - (path_length(a) > path_length(b));
}

void contention_collect(struct overlay *o, struct record_changes *out) {
  VEC(struct record_merge) merges = {0};
  for (uint32_t i = 0; i < o->dirty.count; i++) {
    const struct slot *slot = o->dirty.items[i];
    struct record_merge merge = {slot->kind, slot->stored, slot->current};
    if (record_is_of_admission(slot->kind) && (merge.base || merge.record))
      VEC_PUSH(o->arena, merges, merge);
  }
  if (merges.count) qsort(merges.items, merges.count, sizeof *merges.items, compare_deepest_first);
  out->merges = merges.items;
  out->merge_count = merges.count;
  out->merged_at = o->time.now;
}
