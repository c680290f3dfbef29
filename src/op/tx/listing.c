/*
 * The lines of ready runs in the overlay: see listing.h.
 */
#include "op/tx/listing.h"

#include "base/lines.h"
#include "op/tx/overlay_impl.h"

enum { LANE_BUCKETS = 256 };

struct listed_lane {
  struct listed_lane *next;
  struct ff_str lane_id;
  struct listed_lines lines;
  bool is_wanted, is_loaded;
};

struct scope_entry {
  struct scope_entry *next;
  const void *args;
  struct claim_scope *scope;
};

struct listing {
  struct listed_lane *buckets[LANE_BUCKETS];
  VEC(struct ff_str) wanted, with_lines;
  /* The first sorted request. Most of its lanes are idle, so they get no entries in `buckets` or `wanted`. */
  struct ff_strs sorted;
  bool is_sorted_loaded, has_requests;
  struct scope_entry *scopes;
  struct declare declare;
};

static struct listing *listing_of(struct overlay *o) {
  if (o->listing) return o->listing;
  o->listing = ARENA_NEW(o->arena, struct listing);
  o->listing->declare.overlay = o;
  for (uint32_t i = 0; i < o->dirty.count; i++) listing_consider(o, o->dirty.items[i]);
  return o->listing;
}

struct declare *tx_declare(struct tx *tx) { return &listing_of(tx->overlay)->declare; }

uint32_t tx_round(const struct tx *tx) { return tx->overlay->round; }

struct claim_scope **declare_claim_scope(struct declare *d, const void *args) {
  struct scope_entry **at = &listing_of(d->overlay)->scopes;
  while (*at && (*at)->args != args) at = &(*at)->next;
  if (!*at) *at = ARENA_NEW(d->overlay->arena, struct scope_entry);
  (*at)->args = args;
  return &(*at)->scope;
}

static struct listed_lane *find_lane(struct overlay *o, struct ff_str lane_id) {
  struct listed_lane **at =
      &o->listing->buckets[hash_fnv1a64(lane_id.ptr, lane_id.len) % LANE_BUCKETS];
  while (*at && !text_equal((*at)->lane_id, lane_id)) at = &(*at)->next;
  if (!*at) *at = ARENA_NEW(o->arena, struct listed_lane);
  (*at)->lane_id = lane_id;
  return *at;
}

/* ---- the lines of a lane ---- */

static int compare_lines(const struct ready_line *a, const struct ready_line *b) {
  int order = b->is_root - a->is_root;
  if (!order) order = text_compare(a->required, b->required);
  if (!order) order = text_compare(a->task, b->task);
  if (!order) order = a->kind_offer - b->kind_offer;
  return order ? order : a->attempt_state - b->attempt_state;
}

static bool find_line(struct listed_lines lines, const struct ready_line *line, uint32_t *at) {
  *at = 0;
  for (uint32_t high = lines.count; *at < high;) {
    uint32_t middle = (*at + high) / 2;
    if (compare_lines(&lines.items[middle].line, line) < 0) *at = middle + 1;
    else high = middle;
  }
  return *at < lines.count && !compare_lines(&lines.items[*at].line, line);
}

bool listed_lines_contain(struct listed_lines lines, const struct ready_line *line) {
  uint32_t ignored;
  return find_line(lines, line, &ignored);
}

static void add_line(struct overlay *o, struct listed_line added) {
  struct listed_lines *lines = &find_lane(o, added.line.lane_id)->lines;
  uint32_t at;
  if (!lines->count) VEC_PUSH(o->arena, o->listing->with_lines, added.line.lane_id);
  if (!find_line(*lines, &added.line, &at)) {
    VEC_PUSH(o->arena, *lines, added);
    memmove(lines->items + at + 1, lines->items + at, (lines->count - at - 1) * sizeof added);
    lines->items[at] = added;
  }
  struct ready_line *known = &lines->items[at].line;
  lines->items[at].is_stored |= added.is_stored;
  if (added.line.priority > known->priority ||
      (added.line.priority == known->priority && added.line.created_at < known->created_at))
    *known = added.line;
}

void listing_consider(struct overlay *o, const struct slot *slot) {
  struct listed_line added = {.is_stored = false};
  if (slot->current && ready_line_of(slot->kind, slot->current, &added.line)) add_line(o, added);
}

/* ---- loading ---- */

static size_t seek_lane(struct ff_strs sorted, struct ff_str lane_id) {
  return ready_listing_seek(&(struct ready_listing){.lanes = sorted}, lane_id);
}

static struct listed_lane *want_lane(struct overlay *o, struct ff_str lane_id) {
  struct listing *listing = listing_of(o);
  struct listed_lane *lane = find_lane(o, lane_id);
  if (lane->is_wanted || lane->is_loaded) return lane;
  size_t at = seek_lane(listing->sorted, lane_id);
  lane->is_wanted = at == listing->sorted.count || !text_equal(listing->sorted.items[at], lane_id);
  if (lane->is_wanted) VEC_PUSH(o->arena, listing->wanted, lane_id);
  else lane->is_loaded = listing->is_sorted_loaded;
  listing->has_requests = true;
  return lane;
}

bool declare_lines(struct declare *d, struct ff_str lane_id) {
  return !want_lane(d->overlay, lane_id)->is_loaded;
}

static bool are_same_lanes(struct ff_strs a, struct ff_strs b) {
  if (a.count != b.count) return false;
  for (size_t i = 0; a.items != b.items && i < a.count; i++)
    if (!text_equal(a.items[i], b.items[i])) return false;
  return true;
}

bool declare_sorted_lines(struct declare *d, struct ff_strs lanes) {
  struct listing *listing = listing_of(d->overlay);
  bool is_new = false;
  if (!listing->has_requests) listing->sorted = lanes;
  listing->has_requests = true;
  if (are_same_lanes(listing->sorted, lanes)) return !listing->is_sorted_loaded;
  for (size_t i = 0; i < lanes.count; i++) is_new |= declare_lines(d, lanes.items[i]);
  return is_new;
}

/* Sorts the lanes that were requested singly, and merges them with the others. */
static struct ff_strs requested_lanes(struct listing *listing, struct arena *arena) {
  struct ff_strs single = names_sort_unique(listing->wanted.items, listing->wanted.count);
  struct ff_strs sorted = listing->is_sorted_loaded ? (struct ff_strs){0} : listing->sorted;
  struct ff_str *lanes = arena_alloc(arena, (single.count + sorted.count + 1) * sizeof *lanes);
  size_t count = 0, taken = 0;
  for (size_t i = 0; i < single.count; i++) {
    for (size_t end = seek_lane(sorted, single.items[i]); taken < end;)
      lanes[count++] = sorted.items[taken++];
    lanes[count++] = single.items[i];
  }
  while (taken < sorted.count) lanes[count++] = sorted.items[taken++];
  return (struct ff_strs){lanes, count};
}

bool listing_request(struct overlay *o, struct record_scan *scan) {
  static const struct execution no_run;
  if (!o->listing) return false;
  struct ff_strs lanes = requested_lanes(o->listing, o->arena);
  if (!lanes.count) return false;
  *scan = (struct record_scan){.index = INDEX_execution_ready, .from = &no_run, .limit = 1};
  scan->listing = ARENA_NEW(o->arena, struct ready_listing);
  scan->listing->lanes = lanes;
  return true;
}

void listing_load(struct overlay *o, const struct ready_listing *found) {
  for (uint32_t i = 0; i < o->listing->wanted.count; i++)
    find_lane(o, o->listing->wanted.items[i])->is_loaded = true;
  o->listing->wanted.count = 0;
  o->listing->is_sorted_loaded = true;
  for (uint32_t i = 0; i < found->count; i++)
    add_line(o, (struct listed_line){found->lines[i], true});
}

/* The store didn't list the line, so a claim can take the batch's new runs without another load. */
static void load_as_empty(struct overlay *o, const struct ready_line *line) {
  struct execution from = ready_line_key(line);
  struct range *range = range_find(o, INDEX_execution_ready, &from, false, false);
  if (!range->asked) range_load(o, range, &(struct record_scan){.complete = true});
}

struct ff_strs tx_lanes_with_lines(struct tx *tx) {
  const struct listing *listing = listing_of(tx->overlay);
  return (struct ff_strs){listing->with_lines.items, listing->with_lines.count};
}

enum ff_rc tx_lines(struct tx *tx, struct ff_str lane_id, struct listed_lines *out) {
  const struct listed_lane *lane = want_lane(tx->overlay, lane_id);
  if (!lane->is_loaded && !overlay_has_lines(tx->overlay)) return FF_MISS;
  *out = lane->lines;
  for (uint32_t i = 0; i < out->count; i++)
    if (!out->items[i].is_stored && !out->items[i].line.is_root)
      load_as_empty(tx->overlay, &out->items[i].line);
  return FF_OK;
}
