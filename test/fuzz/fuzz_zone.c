/*
 * Zone files are untrusted input. Each must be rejected, or yield consecutive periods without gaps.
 */
#include "fuzz.h"

#include "base/time/cron.h"

#define ZEROS_10 "\0\0\0\0\0\0\0\0\0\0"
#define HEADER(changes, types, letters)                                                        \
  "TZif2" ZEROS_10 ZEROS_10 ZEROS_10 changes "\0\0\0" types "\0\0\0" letters
#define TYPES "\0\0\x0e\x10\0\0" "\0\0\x1c\x20\1\4"
/* Two transitions in 2024, followed by the rule. */
#define BERLIN                                                                                   \
  HEADER("\0", "\1", "\4") "\0\0\0\0\0\0" "CET\0"                                           \
  HEADER("\2", "\2", "\x09") "\0\0\0\0\x66\x07\x6e\x10" "\0\0\0\0\x67\x1c\x2b\x90" "\1\0"   \
  TYPES "CET\0CEST\0"

const struct ff_str fuzz_seeds[] = {SEED(BERLIN "\nCET-1CEST,M3.5.0,M10.5.0/3\n"),
                                    SEED(BERLIN "\n<-03>3\n"),
                                    SEED(BERLIN "\nXXX3EDT4,0/0,J365/23\n"),
                                    SEED(BERLIN "\nIST-2IDT,M3.4.4/26,M10.5.0\n"),
                                    SEED(BERLIN "\n\n"),
                                    {NULL, 0}};

static void check(const struct zone *zone, int64_t at) {
  struct zone_span span = zone_span(zone, at);
  INVARIANT(span.from <= at && at < span.until);
  if (span.from != INT64_MIN) INVARIANT(zone_span(zone, span.from - 1).until == span.from);
  if (span.until != INT64_MAX) INVARIANT(zone_span(zone, span.until).from == span.until);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  static const int64_t times[] = {0, 1711846800, 1729990799, 1800000000, 4102444800};
  struct cron cron;
  struct arena arena;
  struct zone zone;
  arena_init(&arena);
  INVARIANT(cron_parse(TEXT_LIT("30 2 * * *"), &cron, NULL) == FF_OK);
  bool ok = zone_parse((struct ff_bytes){data, size}, &arena, &zone);
  for (size_t i = 0; ok && i < ARRAY_LEN(times); i++) {
    int64_t next;
    check(&zone, times[i]);
    INVARIANT(cron_next(&cron, &zone, times[i] * 1000, &next) && next > times[i] * 1000);
  }
  arena_fini(&arena);
  return 0;
}
