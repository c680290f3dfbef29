/*
 * An RFC 3339 time is either rejected or names the same second as the C library computes for it.
 */
#include "fuzz.h"

#include "base/time/timestamp.h"

#include <stdlib.h>
#include <time.h>

const struct ff_str fuzz_seeds[] = {SEED("2031-05-06T09:00:00Z"),
                                    SEED("2032-02-29t23:59:60.123456z"),
                                    SEED("1969-12-31T00:00:00.5-11:30"),
                                    SEED("9999-12-31T23:59:59+02:00"),
                                    {NULL, 0}};

static int number_at(const char *digits, size_t count) {
  char copy[5] = {0};
  memcpy(copy, digits, count);
  return (int)strtol(copy, NULL, 10);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  const char *text = (const char *)data;
  int64_t ms;
  if (!timestamp_parse(text_of(text, size), &ms)) return 0;
  struct tm day = {.tm_year = number_at(text, 4) - 1900,
                   .tm_mon = number_at(text + 5, 2) - 1,
                   .tm_mday = number_at(text + 8, 2)};
  int minutes = number_at(text + 11, 2) * 60 + number_at(text + 14, 2);
  const char *offset = text + size - 6;
  if (*offset == '+' || *offset == '-')
    minutes -=
        (*offset == '-' ? -1 : 1) * (number_at(offset + 1, 2) * 60 + number_at(offset + 4, 2));
  int64_t expected = (timegm(&day) + (int64_t)minutes * 60 + number_at(text + 17, 2)) * 1000;
  INVARIANT(day.tm_mday == number_at(text + 8, 2));
  INVARIANT(ms >= expected && ms < expected + 1000);
  return 0;
}
