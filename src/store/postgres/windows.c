/*
 * Sorts, joins and selects windows (windows.h). These functions don't use the database.
 */
#include "store/postgres/windows.h"

#include <stdlib.h>

/* A joined window includes the dead entries between its parts, so windows are joined only above this number. */
enum { WINDOWS_WANTED = 256, GAP_FACTOR = 4 };

static int compare_numbers(int64_t a, int64_t b) { return (a > b) - (a < b); }

static int compare_lines(const struct ready_line *a, const struct ready_line *b) {
  int order = text_compare(a->lane_id, b->lane_id);
  if (!order) order = text_compare(a->task, b->task);
  if (!order) order = text_compare(a->required, b->required);
  if (!order) order = compare_numbers(a->kind_offer, b->kind_offer);
  return order ? order : compare_numbers(a->attempt_state, b->attempt_state);
}

static int compare_windows(const void *left, const void *right) {
  const struct line_window *a = left, *b = right;
  int order = compare_lines(&a->line, &b->line);
  if (!order) order = compare_numbers(b->line.priority, a->line.priority);
  return order ? order : compare_numbers(a->line.created_at, b->line.created_at);
}

bool window_shares_line(const struct line_window *a, const struct line_window *b) {
  return compare_lines(&a->line, &b->line) == 0;
}

/* Joins sorted windows that are at most gap_ms apart. Returns whether a larger gap would join more. */
static bool join_windows(struct window_set *set, int64_t gap_ms) {
  uint32_t count = 0;
  bool can_join_more = false;
  for (uint32_t i = 0; i < set->count; i++) {
    const struct line_window *next = &set->items[i];
    struct line_window *last = count ? &set->items[count - 1] : NULL;
    bool is_neighbor =
        last && last->line.priority == next->line.priority && window_shares_line(last, next);
    if (!is_neighbor || next->line.created_at > add_saturating(last->last_created_at, gap_ms)) {
      can_join_more |= is_neighbor;
      set->items[count++] = *next;
    } else if (next->last_created_at > last->last_created_at) {
      last->last_created_at = next->last_created_at;
    }
  }
  set->count = count;
  return can_join_more;
}

void window_set_merge(struct window_set *set) {
  int64_t gap_ms = 1;
  if (set->count > 1) qsort(set->items, set->count, sizeof *set->items, compare_windows);
  while (join_windows(set, gap_ms) && set->count > WINDOWS_WANTED &&
         gap_ms < INT64_MAX / GAP_FACTOR)
    gap_ms *= GAP_FACTOR;
}

struct window_set window_set_copy(const struct window_set *set, struct arena *arena) {
  struct window_set copy = *set;
  copy.items = ARENA_ARRAY(arena, struct line_window, set->count + 1);
  copy.open_transactions = ARENA_ARRAY(arena, int64_t, set->open_count + 1);
  for (uint32_t i = 0; i < set->count; i++)
    copy.items[i] = (struct line_window){ready_line_copy(&set->items[i].line, arena),
                                         set->items[i].last_created_at};
  for (uint32_t i = 0; i < set->open_count; i++)
    copy.open_transactions[i] = set->open_transactions[i];
  return copy;
}

bool window_set_covers(const struct window_set *set, const struct ready_line *position) {
  for (uint32_t i = 0; i < set->count; i++) {
    const struct line_window *window = &set->items[i];
    if (window->line.priority == position->priority &&
        window->line.created_at <= position->created_at &&
        position->created_at <= window->last_created_at &&
        compare_lines(&window->line, position) == 0)
      return true;
  }
  return false;
}

bool window_set_could_see(const struct window_set *set, int64_t transaction) {
  for (uint32_t i = 0; i < set->open_count; i++)
    if (set->open_transactions[i] == transaction) return false;
  return transaction < set->xmax;
}

static bool is_in_range(const struct ready_line *line, enum index_id index,
                        const struct execution *prefix) {
  if (text_compare(line->lane_id, prefix->lane_id) != 0) return false;
  if (index == INDEX_execution_eligible_in_lane) return true;
  if (text_compare(line->required, prefix->required_capabilities) != 0) return false;
  return index == INDEX_execution_eligible ||
         (text_compare(line->task, prefix->execution_kind) == 0 &&
          line->kind_offer == prefix->kind_offer && line->attempt_state == prefix->attempt_state);
}

struct window_set window_set_of_range(const struct window_set *set, enum index_id index,
                                      const struct execution *from, bool after,
                                      struct arena *arena) {
  struct window_set range = {.items = ARENA_ARRAY(arena, struct line_window, set->count + 1)};
  for (uint32_t i = 0; i < set->count; i++) {
    const struct ready_line *line = &set->items[i].line;
    struct line_window window = {{.priority = line->priority, .created_at = line->created_at},
                                 set->items[i].last_created_at};
    if (!is_in_range(line, index, from) || (after && line->priority > from->priority)) continue;
    if (after && line->priority == from->priority && line->created_at < from->created_at)
      window.line.created_at = from->created_at;
    if (window.line.created_at <= window.last_created_at) range.items[range.count++] = window;
  }
  window_set_merge(&range);
  return range;
}

void window_set_list_lines(const struct window_set *set, struct ready_listing *listing,
                           struct arena *arena) {
  for (uint32_t i = 0; i < set->count; i++)
    if (i == 0 || !window_shares_line(&set->items[i - 1], &set->items[i]))
      (void)ready_listing_add(listing, &set->items[i].line, arena);
}
