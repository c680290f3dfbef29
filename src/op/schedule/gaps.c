/*
 * The gaps between the fired times of a schedule: see gaps.h.
 *
 * schedule.gaps has the first and last time of each gap, in ascending order and in the format of schedule.waiting.
 */
#include "op/schedule/gaps.h"

#include "op/schedule/schedule.h"

/* The record is written for every run. Beyond this number, the shortest gaps count as fired. */
enum { GAPS_MAX = 100 };

struct gap {
  int64_t first, last;
};

struct gaps {
  struct gap items[2 * GAPS_MAX]; /* in a corrupt record, one range can split every gap */
  uint32_t count;
};

static struct gaps read_gaps(const struct schedule *s) {
  if (!s->gaps.len) return (struct gaps){{{1, s->created_at}}, 1};
  int64_t ends[2 * GAPS_MAX];
  struct gaps gaps = {.count = waiting_read(s->gaps, ends, 2 * GAPS_MAX) / 2};
  for (size_t i = 0; i < gaps.count; i++)
    gaps.items[i] = (struct gap){ends[2 * i], ends[2 * i + 1]};
  return gaps;
}

static int64_t duration_ms(struct gap gap) { return gap.last - gap.first; }

static void write_gaps(struct arena *arena, struct schedule *s, const struct gaps *gaps) {
  int64_t ends[2 * GAPS_MAX];
  uint32_t shortest = 0;
  uint32_t count = 0;
  for (uint32_t i = 1; i < gaps->count; i++)
    if (duration_ms(gaps->items[i]) < duration_ms(gaps->items[shortest])) shortest = i;
  for (uint32_t i = 0; i < gaps->count && count < ARRAY_LEN(ends); i++) {
    if (gaps->count > GAPS_MAX && i == shortest) continue;
    ends[count++] = gaps->items[i].first;
    ends[count++] = gaps->items[i].last;
  }
  s->gaps = count ? waiting_add(arena, (struct ff_str){0}, ends, count) : TEXT_LIT("none");
}

void schedule_mark_unfired(struct arena *arena, struct schedule *s, int64_t first, int64_t last) {
  if (first > last) return;
  struct gaps old = read_gaps(s);
  struct gaps gaps = {.count = 0};
  uint32_t i = 0;
  while (i < old.count && old.items[i].last < first - 1) gaps.items[gaps.count++] = old.items[i++];
  for (; i < old.count && old.items[i].first <= last + 1; i++) {
    if (old.items[i].first < first) first = old.items[i].first;
    if (old.items[i].last > last) last = old.items[i].last;
  }
  gaps.items[gaps.count++] = (struct gap){first, last};
  while (i < old.count) gaps.items[gaps.count++] = old.items[i++];
  write_gaps(arena, s, &gaps);
}

void schedule_mark_fired(struct arena *arena, struct schedule *s, int64_t first, int64_t last) {
  if (first > last) return;
  struct gaps old = read_gaps(s);
  struct gaps gaps = {.count = 0};
  bool has_changed = false;
  for (const struct gap *gap = old.items; gap < old.items + old.count; gap++) {
    if (gap->last < first || gap->first > last) {
      gaps.items[gaps.count++] = *gap;
      continue;
    }
    has_changed = true;
    if (gap->first < first) gaps.items[gaps.count++] = (struct gap){gap->first, first - 1};
    if (gap->last > last) gaps.items[gaps.count++] = (struct gap){last + 1, gap->last};
  }
  if (has_changed) write_gaps(arena, s, &gaps);
}

bool schedule_backfill_next_gap(struct arena *arena, struct schedule *s) {
  struct gaps gaps = read_gaps(s);
  for (const struct gap *gap = gaps.items; gap < gaps.items + gaps.count; gap++) {
    int64_t from = gap->first > s->backfill_rest_from ? gap->first : s->backfill_rest_from;
    int64_t until = gap->last < s->backfill_rest_until ? gap->last + 1 : s->backfill_rest_until;
    if (from >= until) continue;
    s->backfill_from = from;
    s->backfill_until = s->backfill_rest_from = until;
    if (until == s->backfill_rest_until) s->backfill_rest_from = s->backfill_rest_until = 0;
    schedule_mark_fired(arena, s, from, until - 1);
    return true;
  }
  return false;
}
