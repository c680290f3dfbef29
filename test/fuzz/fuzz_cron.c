/*
 * Cron expressions are untrusted input. Each must be rejected with a message, or yield increasing times that don't
 * depend on where the search starts.
 */
#include "fuzz.h"

#include "base/time/cron.h"

const struct ff_str fuzz_seeds[] = {SEED("*/15 2 * * *"),
                                    SEED("0 0 13 * 5"),
                                    SEED("5-50/5,3 0,12 1-7 jan-mar,12 mon-sun"),
                                    SEED("@daily"),
                                    SEED("30 2 L,l-30 * *"),
                                    SEED("30 2 * 3,10 sun#L,5L,7#5"),
                                    SEED("0 30 9 * * 1-5"),
                                    SEED("every 30 minutes"),
                                    SEED("@every 5m"),
                                    SEED("every 90s"),
                                    SEED("0 0 29 2 */3"),
                                    SEED("CRON_TZ='Asia/Tokyo' 0/5 */24 * * *"),
                                    SEED("TZ=UTC */60 003 * january/2 tues-friday"),
                                    SEED("0~30 H 15W * 5#3"),
                                    {NULL, 0}};

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  struct ff_str text = text_of((const char *)data, size);
  struct zone zone = zone_utc;
  struct ff_error error;
  struct cron cron;
  struct ff_str name = {0};
  if (cron_split_zone(&text, &name, &error) != FF_OK || cron_parse(text, &cron, &error) != FF_OK) {
    INVARIANT(error.code == FF_CODE_invalid_input && strcmp(error.field, "expression") == 0);
    INVARIANT(error.detail[0] && text_is_utf8(ff_text(error.detail)));
    return 0;
  }
  bool has_days = cron.days || cron.days_before_last;
  bool has_weekdays = cron.weekdays || cron.nth_weekdays;
  INVARIANT(name.len + text.len <= size);
  INVARIANT(cron.every_s || (cron.minutes && cron.hours && has_days && cron.months));
  INVARIANT(cron.every_s || (has_weekdays && !(cron.minutes >> 60) && !(cron.hours >> 24)));
  INVARIANT(zone_rule_parse(TEXT_LIT("CET-1CEST,M3.5.0,M10.5.0/3"), &zone.rule));
  int64_t at = 1800000000000, next;
  for (int i = 0; i < 4 && cron_next(&cron, &zone, at, &next); i++, at = next) {
    int64_t again;
    INVARIANT(next > at && next % 1000 == 0);
    INVARIANT(cron_next(&cron, &zone, at + (next - at) / 2, &again) && again == next);
  }
  return 0;
}
