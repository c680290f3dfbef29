/*
 * The recent sizes of each queue's backlog, and whether the queue will catch up (doc/internals/console.md).
 */
#include "server/overview.h"
#include "wire/json_writer.h"

#include <stdlib.h>

enum {
  QUEUES_MAX = 100,
  SAMPLES = 90,
  SAMPLE_MS = 10000, /* at least this far apart */
  KEPT_MS = 900000,
  RATE_MS = 120000,       /* the rate is measured over this time, */
  RATE_MIN_MS = 15000,    /* but at least over this */
  CHANGE_MIN = 10,        /* runs; a smaller change is noise */
  GROWTH_STEP_MS = 60000, /* an incident needs growth in two consecutive steps */
  INCIDENT_RUNS_MIN = 100,
  STALL_MS = 5000,
  STALL_FACTOR = 3 /* times the usual gap between two starts */
};

struct backlog_sample {
  int64_t at;
  uint32_t unpaused, paused;
};

/* Whether runs are leaving the queue, as of the latest count. */
struct queue_progress {
  uint32_t queued, throttled, running;
  int64_t oldest_at; /* of the queued runs */
  int64_t moved_at;  /* when a run was last seen to leave */
  int64_t idle_at;   /* since when runs have been queued and none has been running, or 0 */
  int64_t gap_ms, usual_gap_ms; /* the time without progress so far, and the longest recent one */
};

struct queue_trend {
  struct queue_progress progress;
  char *queue; /* NULL if the entry is free */
  bool is_lower_bound;
  uint32_t count;
  struct backlog_sample samples[SAMPLES]; /* the oldest first; the last is the current size */
};

struct backlog_trends {
  struct queue_trend items[QUEUES_MAX];
};

/* ---- sampling ---- */

static bool is_backlog(uint8_t status) {
  return status == FF_run_status_queued || status == FF_run_status_throttled ||
         status == FF_run_status_paused;
}

static const struct backlog_sample *current(const struct queue_trend *t) {
  return &t->samples[t->count - 1];
}

/* Replaces the last sample if that is too close to its predecessor. */
static void add_sample(struct queue_trend *t, struct backlog_sample sample) {
  uint32_t dropped = 0;
  if (t->count && sample.at < current(t)->at) t->count = 0; /* the clock was set back */
  bool is_close = t->count > 1 && current(t)->at - t->samples[t->count - 2].at < SAMPLE_MS;
  if (is_close || (t->count && current(t)->at == sample.at)) t->count--;
  while (dropped < t->count && t->samples[dropped].at < sample.at - KEPT_MS) dropped++;
  if (!dropped && t->count == SAMPLES) dropped = 1;
  t->count -= dropped;
  memmove(t->samples, t->samples + dropped, t->count * sizeof sample);
  t->samples[t->count++] = sample;
}

static uint32_t size_of(const struct backlog_sample *s) { return s->unpaused + s->paused; }

static uint32_t largest_size(const struct queue_trend *t) {
  uint32_t largest = 0;
  for (uint32_t i = 0; i < t->count; i++)
    if (size_of(&t->samples[i]) > largest) largest = size_of(&t->samples[i]);
  return largest;
}

/* If all entries are in use, the queue replaces one whose backlog has always been smaller. */
static void track_queue(struct backlog_trends *all, const struct ff_run_group *g) {
  struct queue_trend *smallest = NULL;
  uint32_t smallest_size = g->count;
  for (struct queue_trend *t = all->items; t < all->items + QUEUES_MAX; t++)
    if (t->queue && text_equal_c(g->queue, t->queue)) return;
  for (struct queue_trend *t = all->items; t < all->items + QUEUES_MAX && smallest_size; t++) {
    uint32_t size = t->queue && !t->count ? UINT32_MAX : largest_size(t);
    if (size < smallest_size) smallest = t, smallest_size = size;
  }
  if (!smallest) return;
  free(smallest->queue);
  *smallest = (struct queue_trend){.queue = heap_zalloc(g->queue.len + 1)};
  memcpy(smallest->queue, g->queue.ptr, g->queue.len);
}

static struct queue_progress count_progress(const char *queue, struct ff_run_groups groups) {
  struct queue_progress p = {.oldest_at = INT64_MAX};
  for (const struct ff_run_group *g = groups.items; g < groups.items + groups.count; g++) {
    if (!text_equal_c(g->queue, queue)) continue;
    if (g->status == FF_run_status_running) p.running += g->count;
    if (g->status == FF_run_status_throttled) p.throttled += g->count;
    if (g->status != FF_run_status_queued) continue;
    p.queued += g->count;
    if (g->oldest_at < p.oldest_at) p.oldest_at = g->oldest_at;
  }
  return p;
}

/* A gap ends at the last count without progress, so that the time in which nothing was counted adds nothing to it. */
static void follow_progress(struct queue_trend *t, struct ff_run_groups groups, int64_t now) {
  struct queue_progress before = t->progress, p = count_progress(t->queue, groups);
  bool has_moved = !before.queued || p.queued < before.queued || p.oldest_at != before.oldest_at ||
                   now < before.moved_at;
  p.moved_at = has_moved ? now : before.moved_at;
  p.gap_ms = now - p.moved_at;
  p.usual_gap_ms = before.usual_gap_ms - (has_moved ? before.usual_gap_ms / 8 : 0);
  if (has_moved && before.running && before.gap_ms > p.usual_gap_ms) p.usual_gap_ms = before.gap_ms;
  if (p.queued && !p.running) p.idle_at = before.idle_at && !has_moved ? before.idle_at : now;
  t->progress = p;
}

static void sample_queue(struct queue_trend *t, struct ff_run_groups groups, int64_t now) {
  struct backlog_sample sample = {.at = now};
  bool is_lower_bound = false;
  for (size_t i = 0; i < groups.count; i++) {
    const struct ff_run_group *g = &groups.items[i];
    if (!is_backlog(g->status) || !text_equal_c(g->queue, t->queue)) continue;
    *(g->status == FF_run_status_paused ? &sample.paused : &sample.unpaused) += g->count;
    is_lower_bound |= g->more;
  }
  follow_progress(t, groups, now);
  /* A lower bound says nothing about the trend, so the next count replaces it. */
  if (t->is_lower_bound) t->count--;
  add_sample(t, sample);
  t->is_lower_bound = is_lower_bound;
  if (largest_size(t)) return;
  free(t->queue);
  *t = (struct queue_trend){0};
}

void trends_add(struct backlog_trends **trends, struct ff_run_groups groups, int64_t now_ms) {
  struct backlog_trends *all = *trends ? *trends : (*trends = heap_zalloc(sizeof **trends));
  for (size_t i = 0; i < groups.count; i++)
    if (is_backlog(groups.items[i].status) && groups.items[i].queue.len)
      track_queue(all, &groups.items[i]);
  for (struct queue_trend *t = all->items; t < all->items + QUEUES_MAX; t++)
    if (t->queue) sample_queue(t, groups, now_ms);
}

void trends_free(struct backlog_trends *all) {
  for (size_t i = 0; all && i < QUEUES_MAX; i++) free(all->items[i].queue);
  free(all);
}

/* ---- estimates ---- */

struct outlook {
  const char *direction;
  int64_t per_minute; /* the change of the runs that aren't paused */
  int64_t drain_ms;
};

/* The latest sample that is at least that old, or else the oldest. A pause or a resume moves runs without any having
 * arrived or started, so the search stops at one. */
static const struct backlog_sample *sample_before(const struct queue_trend *t,
                                                  const struct backlog_sample *from, int64_t ms) {
  const struct backlog_sample *s = from;
  for (; s > t->samples && from->at - s->at < ms; s--) {
    int64_t moved = (int64_t)s->paused - s[-1].paused;
    if (!s->paused != !s[-1].paused && llabs(moved) >= CHANGE_MIN) break;
  }
  return s;
}

static struct outlook extrapolate(const struct queue_trend *t) {
  const struct backlog_sample *now = current(t), *from = sample_before(t, now, RATE_MS);
  if (!now->unpaused) return (struct outlook){now->paused ? "paused" : "empty"};
  if (t->is_lower_bound || now->at - from->at < RATE_MIN_MS) return (struct outlook){"unknown"};
  /* After a flood, only the time since its peak shows how fast the queue drains. */
  for (const struct backlog_sample *s = from; now->at - s->at >= RATE_MIN_MS; s++)
    if (s->unpaused > from->unpaused && s->unpaused >= now->unpaused) from = s;
  int64_t change = (int64_t)now->unpaused - from->unpaused, span_ms = now->at - from->at;
  if (llabs(change) < CHANGE_MIN) return (struct outlook){"steady"};
  return (struct outlook){change > 0 ? "growing" : "draining", change * 60000 / span_ms,
                          change > 0 ? 0 : t->progress.queued * span_ms / -change};
}

/* The runs of a dead worker count as running until their leases expire, so an unusual gap is a stall too. */
static bool is_stalled(const struct queue_trend *t, bool was_draining) {
  const struct queue_progress *p = &t->progress;
  if (t->is_lower_bound || p->gap_ms < STALL_MS) return false;
  if (p->idle_at && current(t)->at - p->idle_at >= STALL_MS) return true;
  return was_draining && p->gap_ms > STALL_FACTOR * p->usual_gap_ms;
}

/* The rate at which a limit has released runs says nothing about when it will release the next. */
static struct outlook estimate(const struct queue_trend *t) {
  struct outlook outlook = extrapolate(t);
  const struct queue_progress *p = &t->progress;
  if (is_stalled(t, outlook.per_minute < 0)) return (struct outlook){"stalled"};
  if (p->throttled > p->queued && outlook.per_minute <= 0) return (struct outlook){"throttled"};
  return outlook;
}

static bool keeps_growing(const struct queue_trend *t, const struct outlook *outlook) {
  const struct backlog_sample *later = current(t);
  if (outlook->per_minute <= 0 || later->unpaused < INCIDENT_RUNS_MIN) return false;
  for (int step = 0; step < 2; step++) {
    const struct backlog_sample *earlier = sample_before(t, later, GROWTH_STEP_MS);
    if (later->at - earlier->at < GROWTH_STEP_MS) return false;
    if (later->unpaused < earlier->unpaused + CHANGE_MIN) return false;
    later = earlier;
  }
  return true;
}

/* ---- writing ---- */

void trends_write_incidents(const struct backlog_trends *all, struct buffer *out) {
  for (const struct queue_trend *t = all->items; t < all->items + QUEUES_MAX; t++) {
    if (!t->queue) continue;
    struct outlook outlook = extrapolate(t);
    if (!keeps_growing(t, &outlook)) continue;
    write_item(out);
    buffer_append_char(out, '{');
    write_text(out, "cause", TEXT_LIT("backlog_growing"));
    write_text(out, "queue", ff_text(t->queue));
    write_number(out, "count", current(t)->unpaused);
    write_number(out, "per_minute", (uint64_t)outlook.per_minute);
    buffer_append_char(out, '}');
  }
}

static void write_samples(const struct queue_trend *t, struct buffer *out) {
  write_open(out, "samples", '[');
  for (const struct backlog_sample *s = t->samples; s <= current(t); s++) {
    if (s == current(t) && t->is_lower_bound) break;
    write_item(out);
    buffer_printf(out, "[%lld,%u]", (long long)(current(t)->at - s->at), size_of(s));
  }
  buffer_append_char(out, ']');
}

void trends_write(const struct backlog_trends *all, bool ages, struct buffer *out) {
  write_open(out, "trends", '[');
  for (const struct queue_trend *t = all->items; t < all->items + QUEUES_MAX; t++) {
    if (!t->queue) continue;
    struct outlook outlook = estimate(t);
    write_item(out);
    buffer_append_char(out, '{');
    write_text(out, "queue", ff_text(t->queue));
    write_number(out, "size", size_of(current(t)));
    write_flag(out, "more", t->is_lower_bound);
    write_text(out, "direction", ff_text(outlook.direction));
    if (ages) {
      write_number(out, "per_minute", (uint64_t)llabs(outlook.per_minute));
      write_number(out, "drain_ms", (uint64_t)outlook.drain_ms);
      write_samples(t, out);
    }
    buffer_append_char(out, '}');
  }
  buffer_append_char(out, ']');
}
