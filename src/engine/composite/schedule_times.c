/*
 * Enumerates the times of a schedule from next_at until now.
 *
 * A schedule that fires every second may be years behind. Only the latest times matter, so after a few thousand the
 * walk restarts closer to the present.
 */
#include "engine/composite/schedule_times.h"

#include "base/lines.h"
#include "engine/common/clock.h"

enum { STEPS_MAX = 4 * SCHEDULE_TIMES_MAX, SPAN_MAX = 500 };

/* A replaced expression, and the period in which it applied. */
struct period {
  struct calendar calendar;
  int64_t after, until;
};

/* The last times of a walk, in a ring. */
struct walk {
  const struct calendar *calendar;
  const struct schedule *schedule;
  struct period *earlier;
  size_t earlier_count;
  int64_t now;
  int64_t last[SCHEDULE_TIMES_MAX];
  uint64_t count;
  int64_t older_until;
  bool has_jumped; /* over thousands of times, which `count` lacks */
  int64_t at;      /* the first time that is not due yet, or 0 */
};

int64_t calendar_next(const struct calendar *c, int64_t after) {
  int64_t next;
  if (c->start_at && after < c->start_at) after = c->start_at - 1;
  if (!cron_next(&c->cron, &c->zone, after, &next)) return 0;
  return c->end_at && next > c->end_at ? 0 : next;
}

/* An unreadable expression is left out, because replacing it must repair the schedule. */
static void read_earlier_times(struct walk *w, struct arena *arena) {
  struct ff_strs lines = lines_split(arena, w->schedule->earlier_times);
  if (lines.count) w->earlier = ARENA_ARRAY(arena, struct period, lines.count);
  for (size_t i = 0; i < lines.count; i++) {
    struct period *p = &w->earlier[w->earlier_count];
    struct ff_pair after = line_pair(lines.items[i]);
    struct ff_pair until = line_pair(after.value);
    struct ff_pair zone = line_pair(until.value);
    struct ff_error ignored;
    *p = (struct period){0};
    w->earlier_count += parse_i64(after.key, &p->after) && parse_i64(until.key, &p->until) &&
                        cron_parse(zone.value, &p->calendar.cron, &ignored) == FF_OK &&
                        zone_load(zone.key, arena, &p->calendar.zone, &ignored) == FF_OK;
  }
}

static int64_t next_time(const struct walk *w, int64_t after) {
  for (size_t i = 0; i < w->earlier_count; i++) {
    const struct period *p = &w->earlier[i];
    if (after >= p->until) continue;
    int64_t next = calendar_next(&p->calendar, after > p->after ? after : p->after);
    if (next && next <= p->until) return next;
  }
  int64_t changed_at = w->schedule->starts_after;
  return calendar_next(w->calendar, after > changed_at ? after : changed_at);
}

/* Returns whether the walk reached the present within `steps` times. */
static bool walk_times(struct walk *w, int64_t from, uint64_t steps) {
  w->count = 0;
  w->at = from;
  while (w->at && schedule_due_at(w->schedule, w->at) <= w->now) {
    if (w->count == steps) return false;
    int64_t *place = &w->last[w->count % SCHEDULE_TIMES_MAX];
    if (w->count >= SCHEDULE_TIMES_MAX) w->older_until = *place;
    *place = w->at;
    w->count++;
    w->at = next_time(w, w->at);
  }
  return true;
}

static void walk_to_present(struct walk *w, int64_t from) {
  if (walk_times(w, from, STEPS_MAX)) return;
  int64_t length = w->at - from;
  w->has_jumped = true;
  do {
    length *= 2;
    bool whole = length >= w->now - from;
    int64_t begin = whole ? from : next_time(w, w->now - length);
    (void)walk_times(w, begin, UINT64_MAX);
    if (whole) return;
  } while (w->count <= SCHEDULE_TIMES_MAX);
}

void calendar_due(const struct calendar *c, const struct schedule *s, int64_t now,
                  struct arena *arena, struct fire_schedule_args *out) {
  struct walk *w = ARENA_NEW(arena, struct walk);
  *w = (struct walk){.calendar = c, .schedule = s, .now = now};
  read_earlier_times(w, arena);
  int64_t first = s->starts_after && !s->next_at ? next_time(w, 0) : s->next_at;
  if (first) walk_to_present(w, first);
  bool more = w->count > SCHEDULE_TIMES_MAX;
  uint32_t count = more ? SCHEDULE_TIMES_MAX : (uint32_t)w->count;
  int64_t *times = ARENA_ARRAY(arena, int64_t, count + 1);
  for (uint32_t i = 0; i < count; i++)
    times[i] = w->last[(w->count - count + i) % SCHEDULE_TIMES_MAX];
  out->times = times;
  out->count = count;
  out->older_until = more ? w->older_until : 0;
  uint64_t older = w->count - count;
  if (w->has_jumped || older > SCHEDULE_TIMES_MAX) older = SCHEDULE_TIMES_MAX;
  out->older_count = (uint32_t)older;
  out->following = w->at;
}

void calendar_span(const struct calendar *c, const struct schedule *s, struct arena *arena,
                   struct fire_schedule_args *out) {
  if (!s->backfill_from || text_nonempty(s->waiting)) return;
  int64_t *times = ARENA_ARRAY(arena, int64_t, SPAN_MAX);
  int64_t at = calendar_next(c, s->backfill_from - 1);
  for (; at && at < s->backfill_until && out->span_count < SPAN_MAX; at = calendar_next(c, at))
    times[out->span_count++] = at;
  out->span = times;
  out->span_goes_on = at && at < s->backfill_until ? at : 0;
}

/* ---- reading expressions and zones ---- */

enum ff_rc calendar_read(struct ff_str expression, struct ff_str zone, struct arena *arena,
                         struct calendar *out, struct ff_error *error) {
  TRY(cron_parse(expression, &out->cron, error));
  return zone_load(zone, arena, &out->zone, error);
}

static enum ff_rc check_bound(const char *field, int64_t at, struct ff_error *error) {
  const int64_t end_of_9999 = 253402300799999;
  if (at >= 0 && at <= end_of_9999) return FF_OK;
  return error_field(error, FF_CODE_invalid_input, field,
                     "must be a time from 1970 to 9999, in milliseconds, got %lld", (long long)at);
}

static enum ff_rc check_calendar(const struct calendar *c, struct ff_error *error) {
  TRY(check_bound("start_at", c->start_at, error));
  TRY(check_bound("end_at", c->end_at, error));
  if (c->end_at && c->end_at < c->start_at)
    return error_field(error, FF_CODE_invalid_input, "end_at",
                       "must not be before start_at, but is %lld ms earlier",
                       (long long)(c->start_at - c->end_at));
  return FF_OK;
}

enum ff_rc schedule_fill_times(struct engine *e, struct store_schedule_args *store,
                               struct arena *arena, struct ff_error *error) {
  struct ff_put_schedule_args *a = arena_copy(arena, store->put, sizeof *a);
  int64_t ahead = store_clock_ahead(e), now = store_now(e) + ahead;
  struct calendar c = {.start_at = a->start_at ? add_saturating(a->start_at, ahead) : 0,
                       .end_at = a->end_at ? add_saturating(a->end_at, ahead) : 0};
  TRY(schedule_check_name(a->namespace_, a->name, error));
  TRY(cron_split_zone(&a->expression, &a->zone, error)); /* stored apart, as readers expect */
  store->put = a;
  TRY(calendar_read(a->expression, a->zone, arena, &c, error));
  TRY(check_calendar(&c, error));
  a->start_at = c.start_at; /* in clock time, like next_at */
  a->end_at = c.end_at;
  store->shortest_gap_ms = cron_shortest_gap_ms(&c.cron);
  store->next_at = calendar_next(&c, now);
  c.end_at = 0; /* an application may repeat its call after the schedule's end */
  if (store->next_at || calendar_next(&c, now)) return FF_OK;
  return error_field(error, FF_CODE_invalid_input, "expression",
                     "expression: matches no date in the next %d years", CRON_YEARS);
}
