/*
 * The overview's `incidents` and `backlog`: runs that need attention, grouped by cause, and unfinished runs by task and
 * queue. They come from count_runs and count_stuck_runs, which share one count of a large backlog.
 */
#include "flowfabric/flowfabric.h"
#include "server/overview.h"
#include "wire/json_writer.h"

#include <stdlib.h>

enum {
  PAGE = 1000,
  UNFINISHED_COUNTED = 250, /* loaded of each status */
  SPAN_MS = 3600000,
  REST_FACTOR = 50,  /* reading takes at most a fiftieth of the time, */
  REST_MAX_MS = 5000 /* unless the figures would get older than this */
};
#define UNFINISHED                                                                            \
  "scheduled,queued,throttled,paused,running,sleeping,retrying,awaiting_signal,awaiting_approval," \
  "awaiting_children"

struct pause {
  struct ff_str name;
  int64_t paused_at;
};

struct incident_sources {
  struct ff_count_runs_result unfinished;
  struct arena arena;
  VEC(struct pause) paused_tasks, paused_queues;
  struct ff_count_stuck_runs_result stuck;
  int64_t now_ms; /* by the store's clock */
};

/* ---- reading ---- */

static void clear_sources(struct incident_sources *s) {
  if (!s) return;
  ff_clear(&s->unfinished);
  arena_fini(&s->arena);
  ff_clear(&s->stuck);
  free(s);
}

static bool read_paused_tasks(struct overview_parts *p, struct incident_sources *s) {
  struct ff_list_tasks_args args = *FF_WITH(list_tasks, .limit = PAGE);
  do {
    struct ff_list_tasks_result page;
    if (!parts_call(p, "list_tasks", &args, &page)) return false;
    for (size_t i = 0; i < page.tasks.count; i++) {
      const struct ff_registered_task *task = &page.tasks.items[i];
      if (!task->paused_at) continue;
      struct pause pause = {arena_text(&s->arena, task->current.name), task->paused_at};
      VEC_PUSH(&s->arena, s->paused_tasks, pause);
    }
    args.cursor = arena_text(&s->arena, page.next_cursor);
    ff_clear(&page);
  } while (args.cursor.len);
  return true;
}

static int64_t paused_at_of(struct ff_lane_pauses pauses, struct ff_str queue) {
  for (size_t i = 0; i < pauses.count; i++)
    if (text_equal(pauses.items[i].lane_id, queue)) return pauses.items[i].paused_at;
  return 0;
}

static bool read_paused_queues(struct overview_parts *p, struct incident_sources *s) {
  struct ff_list_lanes_args args = *FF_WITH(list_lanes, .limit = PAGE);
  do {
    struct ff_list_lanes_result page;
    if (!parts_call(p, "list_lanes", &args, &page)) return false;
    for (size_t i = 0; i < page.lanes.count; i++) {
      const struct ff_lane *lane = &page.lanes.items[i];
      if (lane->state != FF_lane_state_paused && lane->state != FF_lane_state_disabled) continue;
      struct pause pause = {arena_text(&s->arena, lane->lane_id),
                            paused_at_of(page.pauses, lane->lane_id)};
      VEC_PUSH(&s->arena, s->paused_queues, pause);
    }
    args.cursor = arena_text(&s->arena, page.next_cursor);
    ff_clear(&page);
  } while (args.cursor.len);
  return true;
}

static bool read_sources(struct overview_parts *p, struct incident_sources *s) {
  struct ff_server_time_ms_args time = FF_ARGS(server_time_ms);
  struct ff_server_time_ms_result now;
  struct ff_count_runs_args unfinished = FF_ARGS(count_runs);
  struct ff_count_stuck_runs_args stuck = FF_ARGS(count_stuck_runs);
  if (!parts_call(p, "server_time_ms", &time, &now)) return false;
  s->now_ms = now.now_ms;
  ff_clear(&now);
  unfinished.filter.limit = UNFINISHED_COUNTED;
  unfinished.filter.status = TEXT_LIT(UNFINISHED);
  return failures_read(p, s->now_ms > SPAN_MS ? s->now_ms - SPAN_MS : 1) &&
         parts_call(p, "count_runs", &unfinished, &s->unfinished) && read_paused_tasks(p, s) &&
         read_paused_queues(p, s) && parts_call(p, "count_stuck_runs", &stuck, &s->stuck);
}

bool incidents_read(struct overview_parts *p, int64_t now_ms) {
  int64_t began_us = clock_monotonic_us();
  if (now_ms < p->incidents_at) return true;
  struct incident_sources *s = heap_zalloc(sizeof *s);
  arena_init(&s->arena);
  bool fine = read_sources(p, s);
  clear_sources(fine ? p->incidents : s);
  if (!fine) return false;
  int64_t rest_ms = (clock_monotonic_us() - began_us) * REST_FACTOR / 1000;
  p->incidents = s;
  trends_add(&p->trends, s->unfinished.groups, s->now_ms);
  p->incidents_at = now_ms + (rest_ms < REST_MAX_MS ? rest_ms : REST_MAX_MS);
  return true;
}

void incidents_fini(struct overview_parts *p) {
  clear_sources(p->incidents);
  failures_free(p->failures);
  trends_free(p->trends);
}

/* ---- merging groups ---- */

enum { BY_TASK = 1, BY_QUEUE = 2, BY_ERROR = 4, BY_LIMIT = 8 };

static int by_count(const void *left, const void *right) {
  const struct ff_run_group *a = left, *b = right;
  return a->count != b->count ? (a->count < b->count ? 1 : -1) : text_compare(a->task, b->task);
}

static bool is_same(const struct ff_run_group *a, const struct ff_run_group *b, unsigned by) {
  return (!(by & BY_TASK) || text_equal(a->task, b->task)) &&
         (!(by & BY_QUEUE) || text_equal(a->queue, b->queue)) &&
         (!(by & BY_ERROR) || text_equal(a->error_type, b->error_type)) &&
         (!(by & BY_LIMIT) || text_equal(a->throttled_by, b->throttled_by));
}

/* The sum of the groups that have the status and resemble `like`. */
static struct ff_run_group sum_of(struct ff_run_groups groups, uint8_t status,
                                  const struct ff_run_group *like, unsigned by) {
  struct ff_run_group sum = *like;
  sum.count = sum.children = 0;
  sum.more = false;
  for (size_t i = 0; i < groups.count; i++) {
    const struct ff_run_group *g = &groups.items[i];
    if (g->status != status || !is_same(g, like, by)) continue;
    sum.count += g->count;
    sum.children += g->children;
    sum.more |= g->more;
    if (g->oldest_at < sum.oldest_at) sum.oldest_at = g->oldest_at;
    if (g->latest_at > sum.latest_at) sum.latest_at = g->latest_at, sum.message = g->message;
  }
  return sum;
}

/* The caller frees the result. */
static struct ff_run_group *merge(struct ff_run_groups groups, uint8_t status, unsigned by,
                                  size_t *count) {
  struct ff_run_group *out = heap_alloc((groups.count + 1) * sizeof *out);
  *count = 0;
  for (size_t i = 0; i < groups.count; i++) {
    const struct ff_run_group *g = &groups.items[i];
    size_t known = 0;
    if (g->status != status) continue;
    while (known < *count && !is_same(&out[known], g, by)) known++;
    if (known == *count) out[(*count)++] = sum_of(groups, status, g, by);
  }
  qsort(out, *count, sizeof *out, by_count);
  return out;
}

/* ---- incidents ---- */

/* The caller closes the object. */
static void begin_incident(struct buffer *out, struct ff_str cause, const struct ff_run_group *g,
                           unsigned by) {
  write_item(out);
  buffer_append_char(out, '{');
  write_text(out, "cause", cause);
  if (by & BY_TASK) write_text(out, "task", g->task);
  if (by & BY_QUEUE) write_text(out, "queue", g->queue);
  if (by & BY_LIMIT) write_text(out, "limit", g->throttled_by);
  if (by & BY_ERROR) {
    write_text(out, "error_type", g->error_type);
    write_text(out, "message", g->message);
    write_number(out, "at", (uint64_t)g->latest_at);
    write_flag(out, "children", g->children == g->count);
  }
  buffer_printf(out, ",\"count\":%u", g->count);
  write_flag(out, "more", g->more);
}

static void write_status(struct buffer *out, const struct overview_parts *p,
                         struct ff_run_groups groups, uint8_t status, unsigned by) {
  size_t count;
  struct ff_run_group *merged = merge(groups, status, by, &count);
  for (const struct ff_run_group *g = merged; g < merged + count; g++) {
    if (by == BY_LIMIT && !g->throttled_by.len)
      continue; /* a budget or quota: see attention.full */
    begin_incident(out, ff_text(ff_word(FF_WORD_run_status, status)), g, by);
    for (uint32_t i = 0; by == BY_LIMIT && i < p->labels.count; i++)
      if (text_equal(p->labels.items[i].key, g->throttled_by))
        write_text(out, "label", p->labels.items[i].value);
    buffer_append_char(out, '}');
  }
  free(merged);
}

static void write_paused(struct buffer *out, const struct incident_sources *s, struct pause pause,
                         unsigned by) {
  struct ff_run_group like = {.task = pause.name, .queue = pause.name};
  struct ff_run_group sum = sum_of(s->unfinished.groups, FF_run_status_paused, &like, by);
  begin_incident(out, TEXT_LIT("paused"), &sum, by);
  write_number(out, "paused_at", (uint64_t)pause.paused_at);
  buffer_append_char(out, '}');
}

bool incidents_queue_lacks_worker(const struct overview_parts *p, struct ff_str queue) {
  for (size_t i = 0; p->incidents && i < p->incidents->stuck.groups.count; i++) {
    const struct ff_stuck_group *g = &p->incidents->stuck.groups.items[i];
    if (text_equal_c(g->cause, "no_worker") && text_equal(g->queue, queue)) return true;
  }
  return false;
}

static int by_stuck_count(const void *left, const void *right) {
  const struct ff_stuck_group *a = left, *b = right;
  if (a->count != b->count) return a->count < b->count ? 1 : -1;
  int order = text_compare(a->task, b->task);
  return order ? order : strcmp(a->execution_id.text, b->execution_id.text);
}

static void write_stuck(const struct incident_sources *s, bool ages, struct buffer *out) {
  size_t count = s->stuck.groups.count;
  if (!count) return;
  struct ff_stuck_group *sorted = heap_alloc(count * sizeof *sorted);
  memcpy(sorted, s->stuck.groups.items, count * sizeof *sorted);
  qsort(sorted, count, sizeof *sorted, by_stuck_count);
  for (const struct ff_stuck_group *g = sorted; g < sorted + count; g++) {
    struct ff_run_group runs = {.task = g->task, .queue = g->queue, .count = g->count};
    struct ff_run_group queued =
        sum_of(s->unfinished.groups, FF_run_status_queued, &runs, BY_TASK | BY_QUEUE);
    bool has_all_queued = queued.count && !queued.more && g->count >= queued.count;
    runs.more = s->stuck.more && !has_all_queued;
    begin_incident(out, g->cause, &runs, BY_TASK | BY_QUEUE);
    write_text(out, "needs", g->needs);
    write_text(out, "message", g->message);
    write_text(out, "run", ff_text(g->execution_id.text));
    if (ages && s->now_ms > g->oldest_at)
      write_number(out, "oldest_ms", (uint64_t)(s->now_ms - g->oldest_at));
    buffer_append_char(out, '}');
  }
  free(sorted);
}

/* The snapshot concerns the whole database, so a limited token doesn't see it. */
static void write_old_snapshot(const struct overview_parts *p, bool ages, struct buffer *out) {
  enum { INCIDENT_AGE_MS = 30000 };
  uint64_t age_ms = metric_get(METRIC_store_snapshot_age, 0, 0);
  if (p->caller || age_ms < INCIDENT_AGE_MS) return;
  write_item(out);
  buffer_append_char(out, '{');
  write_text(out, "cause", TEXT_LIT("old_snapshot"));
  if (ages) write_number(out, "oldest_ms", age_ms);
  buffer_append_char(out, '}');
}

/* ---- backlog ---- */

static void write_backlog(struct buffer *out, struct ff_run_groups groups, unsigned by) {
  write_open(out, by == BY_TASK ? "tasks" : "queues", '[');
  for (size_t i = 0; i < groups.count; i++) {
    const struct ff_run_group *g = &groups.items[i];
    uint32_t counts[FF_run_status_COUNT] = {0};
    size_t first = 0;
    while (!is_same(&groups.items[first], g, by)) first++;
    if (first < i || (by == BY_TASK && !g->task.len)) continue;
    for (size_t k = i; k < groups.count; k++)
      if (is_same(&groups.items[k], g, by)) counts[groups.items[k].status] += groups.items[k].count;
    write_item(out);
    buffer_append_char(out, '{');
    write_text(out, by == BY_TASK ? "task" : "queue", by == BY_TASK ? g->task : g->queue);
    write_open(out, "counts", '{');
    for (int status = 1; status < FF_run_status_COUNT; status++)
      write_number(out, ff_word(FF_WORD_run_status, status), counts[status]);
    buffer_append_c(out, "}}");
  }
  buffer_append_char(out, ']');
}

/* Unlike `lanes`, this counts a run that names no queue under its task's queue. */
static void write_waits(const struct incident_sources *s, uint8_t status, const char *name,
                        struct buffer *out) {
  size_t count;
  struct ff_run_group *queues = merge(s->unfinished.groups, status, BY_QUEUE, &count);
  write_open(out, name, '[');
  for (const struct ff_run_group *g = queues; g < queues + count; g++) {
    write_item(out);
    buffer_append_char(out, '{');
    write_text(out, "queue", g->queue);
    if (s->now_ms > g->oldest_at)
      write_number(out, "oldest_ms", (uint64_t)(s->now_ms - g->oldest_at));
    buffer_append_char(out, '}');
  }
  buffer_append_char(out, ']');
  free(queues);
}

static void write_lower_bounds(struct ff_strs statuses, struct buffer *out) {
  if (!statuses.count) return;
  write_flag(out, "more", true);
  write_open(out, "lower_bounds", '[');
  for (size_t i = 0; i < statuses.count; i++) {
    write_item(out);
    json_write_text(out, statuses.items[i]);
  }
  buffer_append_char(out, ']');
}

static bool has_lower_bound(const struct incident_sources *s, const char *status) {
  for (size_t i = 0; i < s->unfinished.more.count; i++)
    if (text_equal_c(s->unfinished.more.items[i], status)) return true;
  return false;
}

/* Names the parts in which an incident may be missing. */
static void write_partial(const struct overview_parts *p, bool more_failures, struct buffer *out) {
  const struct incident_sources *s = p->incidents;
  const char *names[] = {
      more_failures ? "failures" : NULL,
      has_lower_bound(s, "retrying") || has_lower_bound(s, "throttled") ? "unfinished" : NULL,
      s->stuck.more && !s->stuck.groups.count ? "stuck" : NULL, p->more_budgets ? "budgets" : NULL};
  bool is_open = false;
  for (size_t i = 0; i < ARRAY_LEN(names); i++) {
    if (!names[i]) continue;
    if (!is_open) write_open(out, "partial", '[');
    is_open = true;
    write_item(out);
    json_write_text(out, ff_text(names[i]));
  }
  if (is_open) buffer_append_char(out, ']');
}

void incidents_write(const struct overview_parts *p, bool ages, struct buffer *out) {
  const struct incident_sources *s = p->incidents;
  if (!s) return;
  write_open(out, "incidents", '[');
  bool more_failures = false;
  static const uint8_t failures[] = {FF_run_status_failed, FF_run_status_timed_out};
  for (size_t i = 0; i < ARRAY_LEN(failures); i++)
    write_status(out, p, failures_of(p->failures, failures[i], &more_failures), failures[i],
                 BY_TASK | BY_ERROR);
  write_status(out, p, s->unfinished.groups, FF_run_status_retrying, BY_TASK | BY_ERROR);
  write_status(out, p, s->unfinished.groups, FF_run_status_throttled, BY_LIMIT);
  for (uint32_t i = 0; i < s->paused_tasks.count; i++)
    write_paused(out, s, s->paused_tasks.items[i], BY_TASK);
  for (uint32_t i = 0; i < s->paused_queues.count; i++)
    write_paused(out, s, s->paused_queues.items[i], BY_QUEUE);
  write_stuck(s, ages, out);
  trends_write_incidents(p->trends, out);
  write_old_snapshot(p, ages, out);
  buffer_append_char(out, ']');
  write_open(out, "backlog", '{');
  write_backlog(out, s->unfinished.groups, BY_TASK);
  write_backlog(out, s->unfinished.groups, BY_QUEUE);
  if (ages) write_waits(s, FF_run_status_queued, "waits", out);
  if (ages) write_waits(s, FF_run_status_throttled, "throttled_waits", out);
  trends_write(p->trends, ages, out);
  write_lower_bounds(s->unfinished.more, out);
  buffer_append_char(out, '}');
  write_partial(p, more_failures, out);
}
