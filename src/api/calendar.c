/*
 * The public API for cron expressions: see flowfabric/calendar.h.
 */
#include "flowfabric/calendar.h"

#include "base/time/cron.h"

#define AFTER_MAX_MS 253402300799999 /* the end of 9999 */

static enum ff_rc next(const struct cron *cron, const struct zone *zone, int64_t after_ms,
                       struct ff_calendar_time *out, struct ff_error *error) {
  int64_t at_ms;
  if (!cron_next(cron, zone, after_ms, &at_ms))
    return error_field(error, FF_CODE_invalid_input, "expression",
                       "expression: matches no date in the next %d years", CRON_YEARS);
  *out = (struct ff_calendar_time){at_ms, zone_span(zone, at_ms / 1000).offset_s};
  return FF_OK;
}

enum ff_rc ff_calendar_next(struct ff_str expression, struct ff_str zone, int64_t after_ms,
                            struct ff_calendar_time *out, struct ff_error *error) {
  struct arena arena;
  struct cron cron;
  struct zone place;
  if (after_ms < 0 || after_ms > AFTER_MAX_MS)
    return error_field(error, FF_CODE_invalid_input, "after_ms",
                       "after_ms: must be between 0 and %lld, got %lld", (long long)AFTER_MAX_MS,
                       (long long)after_ms);
  TRY(cron_split_zone(&expression, &zone, error));
  TRY(cron_parse(expression, &cron, error));
  arena_init(&arena);
  enum ff_rc rc = zone_load(zone, &arena, &place, error);
  if (rc == FF_OK) rc = next(&cron, &place, after_ms, out, error);
  arena_fini(&arena);
  return rc;
}
