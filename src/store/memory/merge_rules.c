/*
 * The rules for merging: see merge_rules.h.
 */
#include "store/memory/merge_rules.h"

/* The layout of a rate window (op/limit/window.c), and one round of shares (op/limit/share.h). */
enum { SLICE_AT = 8, COUNTS_AT = 16, COUNTS = 33, WINDOW_BYTES = 148, ROUND = 1 << 20 };

static int64_t least(int64_t a, int64_t b) { return a < b ? a : b; }
static int64_t greatest(int64_t a, int64_t b) { return a > b ? a : b; }
static int64_t earlier_due(int64_t a, int64_t b) { return a && b ? least(a, b) : a + b; }

/* Consumes a decimal number and the separator after it. */
static int64_t next_number(struct ff_str *text) {
  int64_t number = 0;
  while (text->len) {
    char digit = text->ptr[0];
    *text = text_of(text->ptr + 1, text->len - 1);
    if (digit < '0' || digit > '9') break;
    number = number * 10 + (digit - '0');
  }
  return number;
}

/* ---- rate windows ---- */

static int64_t read_big_endian(const uint8_t *at, size_t size) {
  uint64_t number = 0;
  for (size_t i = 0; i < size; i++) number = number << 8 | at[i];
  return (int64_t)number;
}

static bool same_starts(const struct named_limit *a, const struct named_limit *b) {
  return text_equal(text_of(a->starts.ptr, a->starts.len), text_of(b->starts.ptr, b->starts.len));
}

/* Adds our new starts to the newest slice, and returns the window's total. `base` may be NULL. */
static int64_t merge_window(const uint8_t *base, const uint8_t *ours, const uint8_t *stored,
                            uint8_t *merged) {
  int64_t added = read_big_endian(ours + COUNTS_AT, 4), total = 0;
  if (base && memcmp(base, ours, COUNTS_AT) == 0) added -= read_big_endian(base + COUNTS_AT, 4);
  int64_t shift =
      greatest(0, read_big_endian(ours + SLICE_AT, 8) - read_big_endian(stored + SLICE_AT, 8));
  memcpy(merged, shift ? ours : stored, COUNTS_AT);
  for (int64_t i = 0; i < COUNTS; i++) {
    int64_t count = i < shift ? 0 : read_big_endian(stored + COUNTS_AT + 4 * (i - shift), 4);
    if (i == 0) count += added;
    total += count;
    for (int byte = 0; byte < 4; byte++)
      merged[COUNTS_AT + 4 * i + byte] = (uint8_t)(count >> (24 - 8 * byte));
  }
  return total;
}

/* Fails if the starts don't fit, or the rate has been redefined. */
static bool merge_windows(struct limit_merge *m, struct arena *arena) {
  const uint8_t *base = m->base->starts.ptr, *ours = m->ours->starts.ptr;
  const uint8_t *stored = m->stored->starts.ptr;
  size_t size = m->ours->starts.len, at = 0;
  if (size != m->stored->starts.len || !m->bounds->per.len) return false;
  uint8_t *merged = arena_alloc(arena, size);
  for (struct ff_str rates = m->bounds->per; rates.len; at += WINDOW_BYTES) {
    int64_t duration_ms = next_number(&rates);
    if (at >= size || read_big_endian(ours + at, 8) != duration_ms ||
        read_big_endian(stored + at, 8) != duration_ms)
      return false;
    const uint8_t *loaded = at < m->base->starts.len ? base + at : NULL;
    if (merge_window(loaded, ours + at, stored + at, merged + at) > next_number(&rates))
      return false;
  }
  m->ours->starts = (struct ff_bytes){merged, at};
  return true;
}

static bool merge_starts(struct limit_merge *m, struct arena *arena) {
  if (same_starts(m->stored, m->base)) return true;
  if (same_starts(m->ours, m->base) || !m->ours->starts.len) {
    m->ours->starts = m->stored->starts;
    return true;
  }
  return !m->stored->starts.len || merge_windows(m, arena);
}

/* ---- limits ---- */

/* A counter may stay above a lowered bound, but must not grow. A shard is also bound by its permits,
 * whose first two numbers are its running and open slots (op/limit/holding.h). */
static bool merge_counter(uint32_t base, uint32_t *ours, uint32_t stored, int64_t bound,
                          struct ff_str *permits) {
  *ours = (uint32_t)greatest(0, (int64_t)stored + (int32_t)*ours - base);
  if (permits->len) bound = least(bound, next_number(permits));
  return bound < 0 || *ours <= greatest(bound, stored);
}

static bool same_unmerged_fields(const struct named_limit *a, const struct named_limit *b) {
  return a->defined_at == b->defined_at && a->max_running == b->max_running &&
         a->max_open == b->max_open && text_equal(a->per, b->per) &&
         text_equal(a->settled_to, b->settled_to) && text_equal(a->definitions, b->definitions) &&
         text_equal(a->permits, b->permits);
}

bool merge_limit_usage(struct limit_merge *m, struct arena *arena) {
  const struct named_limit *base = m->base, *stored = m->stored;
  struct named_limit *ours = m->ours;
  struct ff_str permits = ours->permits;
  /* A negative counter releases a slot that was taken after the limit was loaded. */
  m->is_contended |= (int32_t)ours->running < 0 || (int32_t)ours->open < 0;
  bool fits = merge_counter(base->running, &ours->running, stored->running, m->bounds->max_running,
                            &permits);
  fits &= merge_counter(base->open, &ours->open, stored->open, m->bounds->max_open, &permits);
  if (!m->is_contended) return true;
  if (!fits || !same_unmerged_fields(stored, base)) return false;
  if (!text_equal(ours->permits, base->permits) || ours->name.ptr[0] == '#') return false;
  if (text_equal(ours->turns, base->turns)) ours->turns = stored->turns;
  if (!text_equal(stored->turns, base->turns) && !text_equal(stored->turns, ours->turns))
    return false;
  if (stored->next_due_at != base->next_due_at) {
    int64_t our_due_at = ours->next_due_at == base->next_due_at ? 0 : ours->next_due_at;
    ours->next_due_at = earlier_due(stored->next_due_at, our_due_at);
  }
  return merge_starts(m, arena);
}

/* Neither commit saw the other's change, so background work decides what to reopen or clean up. */
bool merge_limit_waiters(struct limit_merge *m, bool has_closed_node, bool has_throttled_step,
                         int64_t now) {
  struct named_limit *ours = m->ours;
  bool is_due = false;
  if ((m->is_contended || !ours->closes) && (ours->closes || m->stored->closes)) {
    bool is_full = m->bounds->max_running >= 0 && ours->running >= m->bounds->max_running;
    ours->closes = has_closed_node;
    is_due = has_closed_node && !(m->is_contended && is_full);
  }
  if (m->is_contended) {
    if (ours->steps_wait || m->stored->steps_wait) ours->steps_wait = has_throttled_step;
    bool has_only_starts = ours->starts.len && !ours->defined_at && !ours->running;
    is_due |= ours->steps_wait || (has_only_starts && !ours->next_due_at);
  }
  if (is_due) ours->next_due_at = earlier_due(ours->next_due_at, now);
  return is_due;
}

bool merged_limit_is_unused(const struct limit_merge *m) {
  struct named_limit unused;
  record_init(RECORD_KIND_named_limit, &unused);
  unused.name = m->ours->name;
  unused.turns = m->ours->turns;
  return (m->is_contended || !m->ours->head.version) &&
         record_equal(RECORD_KIND_named_limit, m->ours, &unused);
}

/* ---- shares ---- */

/* Turns add up, but a jump to the current round counts once. */
void merge_share(const struct lane_share *base, struct lane_share *ours,
                 const struct lane_share *stored, uint32_t claims) {
  if (stored->head.version && stored->turn != base->turn) {
    int64_t overlap = least(stored->turn, ours->turn) - base->turn;
    int64_t claimed = (int64_t)claims * ROUND / greatest(stored->weight, 1);
    ours->turn = greatest(stored->turn, ours->turn) + greatest(0, least(overlap, claimed));
  }
  if (ours->weight == base->weight) ours->weight = stored->weight;
  ours->latest = greatest(stored->latest, ours->latest);
  ours->queues = stored->queues; /* counted when nodes are created and deleted */
}

/* ---- nodes ---- */

static void set_rank(struct queue *node, int64_t turn, int32_t priority, int64_t created_at) {
  node->turn = turn;
  node->priority = priority;
  node->created_at = created_at;
}

/* Lets claims find a run or child of this rank. */
static void cover_rank(struct queue *node, int64_t turn, int32_t priority, int64_t created_at) {
  bool is_earlier = created_at < node->created_at;
  if (priority != node->priority) is_earlier = priority > node->priority;
  if (turn != node->turn) is_earlier = turn < node->turn;
  if (is_earlier) set_rank(node, turn, priority, created_at);
  node->idle = 0;
}

static bool has_one_share(struct ff_str place) {
  for (size_t i = 0; i < place.len; i++)
    if (place.ptr[i] == '/' && (i == 0 || place.ptr[i - 1] == ' ')) return true;
  return false;
}

bool merge_node(const struct queue *base, const struct queue *ours, const struct queue *stored,
                const struct node_contents *contents, struct queue *merged) {
  const struct execution *run = contents->first_run;
  const struct queue *child = contents->first_child;
  bool we_deleted = !ours->head.version, they_deleted = base->head.version && !stored->head.version;
  if (we_deleted && they_deleted) return false;
  if ((we_deleted || they_deleted) && !run && !child) return false;
  if (we_deleted) ours = base;
  *merged = stored->head.version ? *stored : *ours;
  merged->closed_by = stored->closed_by;
  if (!text_equal(ours->closed_by, base->closed_by) || ours->closed_at != base->closed_at) {
    merged->closed_by = ours->closed_by;
    merged->closed_at = ours->closed_at;
  }
  if (ours->idle != base->idle) merged->idle = ours->idle;
  if (ours->turn != base->turn || ours->priority != base->priority ||
      ours->created_at != base->created_at)
    set_rank(merged, ours->turn, ours->priority, ours->created_at);
  /* The runs of one share all have the same turn. */
  bool in_share = has_one_share(merged->place);
  int64_t run_turn = in_share || !merged->turn ? merged->turn : contents->default_turn;
  if (run) cover_rank(merged, run_turn, run->priority, execution_rank_time(run));
  if (child && !child->shut)
    cover_rank(merged, in_share ? merged->turn : child->turn, child->priority, child->created_at);
  merged->shut = merged->idle || merged->closed_by.len;
  return true;
}
