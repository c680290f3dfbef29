/*
 * list_totals: reads the totals behind the outcome metrics (totals.h).
 */
#include "op/stats/totals.h"

#include "op/op.h"

static_assert(METRIC_TOTAL_COUNTS <= 16, "larger values share the buckets of a histogram");

static struct metric_totals decode_totals(const struct task_stats *row) {
  struct metric_totals totals = {.labels = row->task};
  struct histogram positions = {0};
  histogram_add_stored(&positions, row->durations);
  memcpy(totals.counts, positions.counts, sizeof totals.counts);
  return totals;
}

enum ff_rc totals_scan(struct tx *tx, uint32_t limit, struct metric_totals *items,
                       uint32_t *count) {
  struct task_stats from = {.minutes = 0};
  struct tx_scan scan;
  TRY(tx_scan_open(tx, INDEX_stats_by_time, &from, false, TOTALS_ROWS_MAX, &scan));
  for (*count = 0; *count < limit; ++*count) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    if (!record) break;
    if (items) items[*count] = decode_totals(record);
  }
  return FF_OK;
}

static enum ff_rc list_run(struct tx *tx, const void *args, const void *prep, void *result,
                           struct ff_error *e) {
  struct list_totals_result *out = result;
  (void)args, (void)prep, (void)e;
  TRY(totals_scan(tx, UINT32_MAX, NULL, &out->count));
  struct metric_totals *items = ARENA_ARRAY(tx_arena(tx), struct metric_totals, out->count + 1);
  out->items = items;
  return totals_scan(tx, out->count, items, &out->count);
}

const struct op_code op_code_list_totals = {0, NULL, NULL, list_run};
