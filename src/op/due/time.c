/*
 * read_time and keep_time: the offset between the store's clock and its time (src/store/time.h), stored as a setting.
 *
 * The setting doesn't exist until the clock has been set. Its value has four numbers: the clock's offset, the size of
 * its last step, the time of that step, and the offset to which all dates have been adjusted.
 */
#include "op/execution/execution.h"

#include <stdio.h>

static const struct setting row = {.name = {"time", 4}};

static enum ff_rc parse(const struct setting *stored, struct kept_time *out, struct ff_error *e) {
  char text[80];
  long long ahead, step, at, dates;
  *out = (struct kept_time){0};
  if (!stored) return FF_OK;
  snprintf(text, sizeof text, TEXT_FMT, TEXT_ARG(stored->value));
  if (sscanf(text, "%lld %lld %lld %lld", &ahead, &step, &at, &dates) != 4)
    return error_field(e, FF_CODE_corruption, "value", "setting: value: invalid stored time: %.60s",
                       text);
  *out = (struct kept_time){ahead, step, at, dates};
  return FF_OK;
}

/* ---- read_time ---- */

static void read_declare(struct declare *d, const void *args, const void *prep) {
  const struct read_time_args *a = args;
  (void)prep;
  declare_get(d, RECORD_KIND_setting, &row);
  for (unsigned i = 0; a->latest && i < KIND_PARTS; i++)
    declare_scan_backwards(d, INDEX_execution_created, &(struct execution){.kind_part = (uint8_t)i},
                           false, 1);
}

/* The creation time of the newest execution of any kind. */
static enum ff_rc find_latest(struct tx *tx, int64_t *latest) {
  for (unsigned i = 0; i < KIND_PARTS; i++) {
    const struct execution from = {.kind_part = (uint8_t)i};
    const void *newest = NULL;
    struct tx_scan scan;
    TRY(tx_scan_open_backwards(tx, INDEX_execution_created, &from, false, 1, &scan));
    TRY(tx_scan_next(&scan, &newest));
    const struct execution *x = newest;
    if (x && x->created_at > *latest) *latest = x->created_at;
  }
  return FF_OK;
}

static enum ff_rc read_run(struct tx *tx, const void *args, const void *prep, void *result,
                           struct ff_error *e) {
  const struct read_time_args *a = args;
  struct read_time_result *r = result;
  const struct setting *stored = NULL;
  (void)prep;
  TRY(tx_get_setting(tx, &row, &stored));
  TRY(parse(stored, &r->kept, e));
  return a->latest ? find_latest(tx, &r->latest) : FF_OK;
}

const struct op_code op_code_read_time = {0, NULL, read_declare, read_run};

/* ---- keep_time ---- */

static void keep_declare(struct declare *d, const void *args, const void *prep) {
  (void)args, (void)prep;
  declare_get(d, RECORD_KIND_setting, &row);
}

static bool is_near(int64_t a, int64_t b, int64_t near_ms) {
  return a - b <= near_ms && b - a <= near_ms;
}

static enum ff_rc keep_run(struct tx *tx, const void *args, const void *prep, void *result,
                           struct ff_error *e) {
  const struct keep_time_args *a = args;
  struct keep_time_result *r = result;
  const struct setting *stored = NULL;
  (void)prep;
  TRY(tx_get_setting(tx, &row, &stored));
  TRY(parse(stored, &r->kept, e));
  struct kept_time to = a->dates ? r->kept : a->time;
  to.dates_ahead_ms = a->dates ? a->time.dates_ahead_ms : r->kept.dates_ahead_ms;
  bool same = is_near(to.ahead_ms, r->kept.ahead_ms, a->near_ms) &&
              is_near(to.dates_ahead_ms, r->kept.dates_ahead_ms, a->near_ms);
  if (same && (stored || a->dates)) return FF_OK;
  struct setting *edit = stored ? tx_edit_setting(tx, stored) : tx_insert_setting(tx, &row);
  edit->value =
      arena_printf(tx_arena(tx), "%lld %lld %lld %lld", (long long)to.ahead_ms,
                   (long long)to.step_ms, (long long)to.step_time, (long long)to.dates_ahead_ms);
  r->kept = to;
  return FF_OK;
}

const struct op_code op_code_keep_time = {0, NULL, keep_declare, keep_run};
