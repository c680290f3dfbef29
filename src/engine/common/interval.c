/*
 * How often scanners look, and which of them do at all (CF-40, BG-1).
 *
 * What falls due is applied when it does. Intervals are for what nobody tells this engine of: the work
 * of other processes, and what is swept from time to time.
 */
#include "engine/common/interval.h"

#include "engine/common/due.h"
#include "engine/common/log.h"

#include <stdlib.h>

#define INTERVAL_MIN_MS 100

#define X(id, name, interval_ms, variable) {name, variable, interval_ms},
const struct scanner_info scanner_infos[SCANNER_COUNT] = {SCANNERS(X)};
#undef X
static_assert(SCANNER_COUNT <= 32, "a set of scanners is a uint32_t");

static bool is_digit(char c) { return c >= '0' && c <= '9'; }

/* Seconds may have a fraction; a small one is not 0. */
static bool parse_interval(const char *p, bool seconds, int64_t *ms) {
  int64_t n = 0;
  bool any = false;
  if (!is_digit(*p)) return false;
  for (; is_digit(*p); p++) {
    n = n * 10 + (*p - '0');
    if (n > 1000000000000) return false;
  }
  if (seconds) n *= 1000;
  if (seconds && *p == '.') {
    if (!is_digit(*++p)) return false;
    for (int64_t weight = 100; is_digit(*p); p++, weight /= 10) {
      n += weight * (*p - '0');
      any |= *p != '0';
    }
  }
  *ms = (n || any) && n < INTERVAL_MIN_MS ? INTERVAL_MIN_MS : n;
  return *p == '\0';
}

static enum ff_rc read_interval(const char *variable, int64_t *ms, struct ff_error *error) {
  const char *text = getenv(variable);
  bool seconds = variable[strlen(variable) - 2] == '_'; /* …_S, not …_MS */
  if (!text || !*text || parse_interval(text, seconds, ms)) return FF_OK;
  return error_field(error, FF_CODE_config, variable,
                     "must be a %snumber of %s, or 0 to disable the scanner, got \"%.64s\"",
                     seconds ? "" : "whole ", seconds ? "seconds" : "milliseconds", text);
}

enum ff_rc intervals_read(struct engine *e, struct ff_error *error) {
  for (int i = 0; i < SCANNER_COUNT; i++) {
    int64_t ms = scanner_infos[i].interval_ms;
    TRY(read_interval(scanner_infos[i].variable, &ms, error));
    e->due->intervals_ms[i] = ms;
    if (ms) e->due->scanning |= SCANNER_BIT(i);
  }
  return FF_OK;
}

void intervals_warn(const struct engine *e) {
  for (int i = 0; i < SCANNER_COUNT; i++)
    if (!e->due->intervals_ms[i])
      engine_log(e, FF_LOG_WARN, "the %s scanner is disabled in this process by %s=0",
                 scanner_infos[i].name, scanner_infos[i].variable);
}

int64_t interval_ms(const struct engine *e, enum scanner_id scanner) {
  int64_t ms = e->due->intervals_ms[scanner];
  return ms ? ms : scanner_infos[scanner].interval_ms;
}

int64_t interval_shortest_ms(const struct engine *e, uint32_t scanners, int64_t otherwise) {
  int64_t least = INT64_MAX;
  for (int i = 0; i < SCANNER_COUNT; i++)
    if ((scanners & e->due->scanning & SCANNER_BIT(i)) && e->due->intervals_ms[i] < least)
      least = e->due->intervals_ms[i];
  return least == INT64_MAX ? otherwise : least;
}
