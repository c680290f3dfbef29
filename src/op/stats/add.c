/*
 * add_stats: adds an engine's sums to the stored rows of every resolution and to the totals, and deletes rows that
 * have expired.
 */
#include "op/op.h"
#include "op/stats/totals.h"

enum { EXPIRED_MAX = 500 }; /* for each resolution; more than one call can insert */

static struct task_stats key_of(const struct task_stats *sum, const struct stats_resolution *r) {
  if (stats_is_totals(sum)) return (struct task_stats){.task = sum->task};
  return (struct task_stats){.minutes = r->minutes,
                             .starts_at = stats_interval_start(sum->starts_at, r->minutes),
                             .task = sum->task};
}

static void add_declare(struct declare *d, const void *args, const void *prep) {
  const struct add_stats_args *a = args;
  (void)prep;
  for (const struct stats_resolution *r = stats_resolutions;
       r < stats_resolutions + STATS_RESOLUTIONS; r++) {
    declare_scan(d, INDEX_stats_by_time, &(struct task_stats){.minutes = r->minutes}, false, 1);
    for (uint32_t i = 0; i < a->count; i++) {
      struct task_stats key = key_of(&a->sums[i], r);
      declare_get(d, RECORD_KIND_task_stats, &key);
    }
  }
}

static int64_t oldest_retained(struct tx *tx, const struct stats_resolution *r) {
  int64_t current = stats_interval_start(tx_clock(tx, tx_now(tx)), r->minutes);
  return current - r->retained_minutes * STATS_MINUTE_MS;
}

static enum ff_rc delete_expired(struct tx *tx, const struct stats_resolution *r) {
  int64_t oldest = oldest_retained(tx, r);
  struct task_stats from = {.minutes = r->minutes};
  struct tx_scan scan;
  TRY(tx_scan_open(tx, INDEX_stats_by_time, &from, false, 1, &scan));
  for (unsigned deleted = 0; deleted < EXPIRED_MAX; deleted++) {
    const void *record = NULL;
    enum ff_rc rc = tx_scan_next(&scan, &record);
    if (rc == FF_MISS && deleted) tx_scan_want(&scan, EXPIRED_MAX - deleted);
    if (rc != FF_OK) return rc == FF_UNREADABLE ? FF_OK : rc;
    const struct task_stats *row = record;
    if (!row || row->starts_at >= oldest) break;
    tx_delete_task_stats(tx, row);
  }
  return FF_OK;
}

/* The write commits as a whole, so one row that has its id shows that all of it was applied. */
static enum ff_rc was_applied(struct tx *tx, const struct add_stats_args *a,
                              const struct task_stats *totals, bool *applied) {
  *applied = false;
  for (uint32_t i = 0; i < a->count && !*applied; i++) {
    struct task_stats key =
        stats_is_totals(&a->sums[i]) ? totals[i] : key_of(&a->sums[i], &stats_resolutions[0]);
    const struct task_stats *row;
    enum ff_rc rc = tx_get_task_stats(tx, &key, &row);
    if (rc != FF_OK && rc != FF_UNREADABLE) return rc;
    *applied = row && row->last_write == a->write_id;
  }
  return FF_OK;
}

static enum ff_rc add_to_row(struct tx *tx, const struct task_stats *key,
                             const struct task_stats *addition, uint64_t write_id) {
  const struct task_stats *stored;
  enum ff_rc rc = tx_get_task_stats(tx, key, &stored);
  if (rc != FF_OK) return rc == FF_UNREADABLE ? FF_OK : rc;
  struct stats_sum sum = {0};
  if (stored) stats_sum_add_row(&sum, stored);
  stats_sum_add_row(&sum, addition);
  struct task_stats *row = stored ? tx_edit_task_stats(tx, stored) : tx_insert_task_stats(tx, key);
  stats_sum_to_row(&sum, row, tx_arena(tx));
  row->last_write = write_id;
  return FF_OK;
}

/* Returns the key of each sum's row of totals. A new name gets the row of `other` if there are too many rows. */
static enum ff_rc choose_totals(struct tx *tx, const struct add_stats_args *a,
                                struct task_stats *keys) {
  uint32_t rows = 0;
  for (uint32_t i = 0; i < a->count; i++) {
    if (!stats_is_totals(&a->sums[i])) continue;
    const struct task_stats *stored;
    keys[i].task = arena_text(tx_arena(tx), a->sums[i].task);
    enum ff_rc rc = tx_get_task_stats(tx, &keys[i], &stored);
    if (rc == FF_UNREADABLE) continue;
    TRY(rc);
    if (stored) continue;
    if (!rows) rc = totals_scan(tx, TOTALS_ROWS_MAX, NULL, &rows);
    if (rc != FF_UNREADABLE) TRY(rc);
    if (rows++ < TOTALS_ROWS_MAX) continue;
    keys[i].task =
        metric_format_labels(metric_parse_label(keys[i].task), (struct ff_str){0}, tx_arena(tx));
  }
  return FF_OK;
}

static enum ff_rc add_run(struct tx *tx, const void *args, const void *prep, void *result,
                          struct ff_error *e) {
  const struct add_stats_args *a = args;
  bool applied;
  (void)prep, (void)result, (void)e;
  struct task_stats *totals = ARENA_ARRAY(tx_arena(tx), struct task_stats, a->count + 1);
  TRY(choose_totals(tx, a, totals));
  TRY(was_applied(tx, a, totals, &applied));
  /* Before the edits, because a scan skips edited rows and would need more round trips to get past them. */
  for (unsigned r = 0; r < STATS_RESOLUTIONS; r++) TRY(delete_expired(tx, &stats_resolutions[r]));
  for (unsigned r = 0; r < STATS_RESOLUTIONS && !applied; r++) {
    for (uint32_t i = 0; i < a->count; i++) {
      struct task_stats key = key_of(&a->sums[i], &stats_resolutions[r]);
      if (stats_is_totals(&key) || key.starts_at < oldest_retained(tx, &stats_resolutions[r]))
        continue;
      key.task = arena_text(tx_arena(tx), key.task);
      TRY(add_to_row(tx, &key, &a->sums[i], a->write_id));
    }
  }
  for (uint32_t i = 0; i < a->count && !applied; i++)
    if (stats_is_totals(&a->sums[i])) TRY(add_to_row(tx, &totals[i], &a->sums[i], a->write_id));
  return FF_OK;
}

const struct op_code op_code_add_stats = {0, NULL, add_declare, add_run};
