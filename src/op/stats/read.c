/*
 * scan_stats, the read behind read_stats: sums the rows of one resolution by task, by interval and in total.
 */
#include "base/time/duration.h"
#include "op/access/access.h"
#include "op/execution/execution.h"
#include "op/stats/stats.h"

#include <stdlib.h>

enum { POINTS_BY_DEFAULT = 120, ROWS_MAX = 100000, FIRST_ROWS = 2000, PERIOD_MAX = 30 * 24 * 60 };

struct read_prep {
  uint32_t minutes, points; /* the interval, and how many of them */
};

static enum ff_rc parse_period(struct ff_str text, uint64_t *minutes, struct ff_error *e) {
  *minutes = 60;
  if (!text_present(text)) return FF_OK;
  uint64_t ms;
  if (!duration_parse(text, &ms) || ms < STATS_MINUTE_MS || ms > PERIOD_MAX * STATS_MINUTE_MS)
    return error_field(e, FF_CODE_invalid_input, "period",
                       "must be from 1m to 30d, such as 15m, 1h30m or 7d, got \"%.*s\"",
                       (int)(text.len < 40 ? text.len : 40), text.ptr);
  *minutes = (ms + STATS_MINUTE_MS - 1) / STATS_MINUTE_MS;
  return FF_OK;
}

static enum ff_rc read_prepare(const struct op_config *config, const void *args, void *prep,
                               struct arena *arena, struct ff_error *e) {
  const struct scan_stats_args *a = args;
  struct read_prep *p = prep;
  uint64_t period;
  (void)config, (void)arena;
  TRY(text_check(a->task, "task", NAME_MAX_BYTES, e));
  TRY(text_check(a->period, "period", NAME_MAX_BYTES, e));
  TRY(text_check(a->interval, "interval", NAME_MAX_BYTES, e));
  TRY(parse_period(a->period, &period, e));
  for (unsigned i = 0; i < STATS_RESOLUTIONS; i++) {
    const struct stats_resolution *r = &stats_resolutions[i];
    *p = (struct read_prep){r->minutes, (uint32_t)((period + r->minutes - 1) / r->minutes)};
    bool named = text_present(a->interval);
    if (named ? !text_equal_c(a->interval, r->name) : p->points > POINTS_BY_DEFAULT) continue;
    if (period <= r->retained_minutes) return FF_OK;
    return error_field(e, FF_CODE_invalid_input, "interval",
                       "%s is stored for only 24h, but the period is %.*s; use 1h or 6h", r->name,
                       TEXT_ARG(a->period));
  }
  return error_field(e, FF_CODE_invalid_input, "interval", "must be 1m, 1h or 6h, got \"%.*s\"",
                     (int)(a->interval.len < 40 ? a->interval.len : 40), a->interval.ptr);
}

/* ---- loading ---- */

struct rows {
  const struct task_stats **items; /* oldest first */
  uint32_t count;
};

/* Counts the rows, and also collects them if `rows` has space. */
static enum ff_rc scan_rows(struct tx *tx, const struct scan_stats_args *a,
                            const struct ff_read_stats_result *r, struct rows *rows) {
  bool one_task = text_present(a->task);
  struct task_stats before = {.minutes = (uint32_t)(r->interval_ms / STATS_MINUTE_MS),
                              .starts_at = (int64_t)r->from - 1,
                              .task = one_task ? a->task : TEXT_LIT("")};
  struct tx_scan scan;
  TRY(tx_scan_open(tx, one_task ? INDEX_stats_by_task : INDEX_stats_by_time, &before, true,
                   FIRST_ROWS, &scan));
  for (rows->count = 0; rows->count <= ROWS_MAX; rows->count++) {
    const void *record = NULL;
    enum ff_rc rc = access_scan_next(&scan, &record);
    if (rc == FF_MISS) tx_scan_want(&scan, 2 * rows->count);
    if (rc != FF_OK) return rc;
    const struct task_stats *row = record;
    if (!row || row->starts_at > (int64_t)r->to) break;
    if (rows->items) rows->items[rows->count] = row;
  }
  return FF_OK;
}

/* ---- summing ---- */

static struct ff_stats view_of(const struct stats_sum *sum) {
  struct ff_percentiles queue_delay = histogram_percentiles(&sum->queue_delays);
  return (struct ff_stats){.started = queue_delay.count,
                           .completed = sum->completed,
                           .failed = sum->failed,
                           .timed_out = sum->timed_out,
                           .cancelled = sum->cancelled,
                           .retried = sum->retried,
                           .queue_delay = queue_delay,
                           .duration = histogram_percentiles(&sum->durations)};
}

static void sum_by_interval(const struct rows *rows, uint32_t points,
                            struct ff_read_stats_result *r, struct arena *arena) {
  struct ff_stats *series = ARENA_ARRAY(arena, struct ff_stats, points);
  for (uint32_t point = 0, next = 0; point < points; point++) {
    uint64_t at = r->from + point * r->interval_ms;
    struct stats_sum sum = {0};
    for (; next < rows->count && rows->items[next]->starts_at <= (int64_t)at; next++)
      stats_sum_add_row(&sum, rows->items[next]);
    series[point] = view_of(&sum);
    series[point].at = at;
  }
  r->series = (struct ff_stats_list){series, points};
}

static int compare_tasks(const void *a, const void *b) {
  return text_compare((*(const struct task_stats *const *)a)->task,
                      (*(const struct task_stats *const *)b)->task);
}

/* Reorders the rows. */
static void sum_by_task(struct rows *rows, struct ff_read_stats_result *r, struct arena *arena) {
  qsort(rows->items, rows->count, sizeof(const struct task_stats *), compare_tasks);
  uint32_t count = 0;
  for (uint32_t i = 0; i < rows->count; i++)
    count += i == 0 || !text_equal(rows->items[i - 1]->task, rows->items[i]->task);
  struct ff_stats *tasks = ARENA_ARRAY(arena, struct ff_stats, count + 1);
  for (uint32_t task = 0, next = 0; task < count; task++) {
    struct ff_str name = rows->items[next]->task;
    struct stats_sum sum = {0};
    for (; next < rows->count && text_equal(rows->items[next]->task, name); next++)
      stats_sum_add_row(&sum, rows->items[next]);
    tasks[task] = view_of(&sum);
    tasks[task].task = name;
  }
  r->tasks = (struct ff_stats_list){tasks, count};
}

static void sum_total(const struct rows *rows, struct ff_read_stats_result *r,
                      struct arena *arena) {
  struct stats_sum sum = {0};
  for (uint32_t i = 0; i < rows->count; i++) stats_sum_add_row(&sum, rows->items[i]);
  r->total = view_of(&sum);
  r->queue_delay_histogram = histogram_coarse_buckets(&sum.queue_delays, arena);
  r->duration_histogram = histogram_coarse_buckets(&sum.durations, arena);
}

static enum ff_rc read_run(struct tx *tx, const void *args, const void *prep, void *result,
                           struct ff_error *e) {
  const struct read_prep *p = prep;
  struct ff_read_stats_result *r = &((struct scan_stats_result *)result)->stats;
  struct arena *arena = tx_arena(tx);
  int64_t now = tx_clock(tx, tx_now(tx)), interval_ms = p->minutes * STATS_MINUTE_MS;
  int64_t from = stats_interval_start(now, p->minutes) - (p->points - 1) * interval_ms;
  r->from = from > 0 ? (uint64_t)from : 0; /* an injected clock can start at 0 */
  r->to = (uint64_t)now;
  r->interval_ms = (uint64_t)interval_ms;
  struct rows rows = {NULL, 0};
  TRY(scan_rows(tx, args, r, &rows));
  if (rows.count > ROWS_MAX)
    return error_field(e, FF_CODE_invalid_input, "period",
                       "holds more than %d rows of statistics; name a task, or use a shorter "
                       "period or a longer interval",
                       ROWS_MAX);
  rows.items = ARENA_ARRAY(arena, const struct task_stats *, rows.count + 1);
  TRY(scan_rows(tx, args, r, &rows));
  sum_total(&rows, r, arena);
  sum_by_interval(&rows, (uint32_t)((r->to - r->from) / r->interval_ms + 1), r, arena);
  sum_by_task(&rows, r, arena);
  return FF_OK;
}

const struct op_code op_code_scan_stats = {sizeof(struct read_prep), read_prepare, NULL, read_run};
