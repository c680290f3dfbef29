/*
 * Digests of the inputs of calls and children, with which a replay recognizes what it has already sent.
 */
#include "worker/task/task.h"

#include <stdlib.h>
#include <time.h>

enum { DATE_LEN = 10, MIN_EPOCH_DIGITS = 10, HOUR_S = 3600, DAY_S = 86400 };

static size_t count_prefix(struct ff_str text, const char *characters) {
  size_t len = 0;
  while (len < text.len && text.ptr[len] && strchr(characters, text.ptr[len])) len++;
  return len;
}

/* The length of an ISO date-time at the start of the text, if its date is within a day of now. */
static size_t measure_current_date(struct ff_str text, time_t now) {
  if (text.len <= DATE_LEN + 1 || text.ptr[4] != '-') return 0;
  if (text.ptr[DATE_LEN] != 'T' && text.ptr[DATE_LEN] != ' ') return 0;
  size_t time_len =
      count_prefix(text_of(text.ptr + DATE_LEN + 1, text.len - DATE_LEN - 1), "0123456789:.+-Z");
  for (time_t day = now - DAY_S; time_len && day <= now + DAY_S; day += DAY_S) {
    char date[DATE_LEN + 1];
    struct tm parts;
    if (gmtime_r(&day, &parts) && strftime(date, sizeof date, "%Y-%m-%d", &parts) &&
        memcmp(date, text.ptr, DATE_LEN) == 0)
      return DATE_LEN + 1 + time_len;
  }
  return 0;
}

/* Seconds, milliseconds, microseconds and nanoseconds since the epoch all start with the seconds. */
static bool is_current_epoch(struct ff_str digits, time_t now) {
  char seconds[MIN_EPOCH_DIGITS + 1] = "";
  if (digits.len < MIN_EPOCH_DIGITS || (digits.len - MIN_EPOCH_DIGITS) % 3) return false;
  memcpy(seconds, digits.ptr, MIN_EPOCH_DIGITS);
  return llabs(strtoll(seconds, NULL, 10) - now) <= HOUR_S;
}

static void append_without_current_times(struct buffer *out, struct ff_str input) {
  time_t now = (time_t)(clock_wall_ms() / 1000);
  for (size_t at = 0, len = 0; at < input.len; at += len) {
    struct ff_str rest = text_of(input.ptr + at, input.len - at);
    size_t digits = count_prefix(rest, "0123456789");
    if (is_current_epoch(text_of(rest.ptr, digits), now)) len = count_prefix(rest, "0123456789.");
    else len = digits ? measure_current_date(rest, now) : 0;
    if (len) continue;
    len = digits;
    while (len < rest.len && (rest.ptr[len] < '0' || rest.ptr[len] > '9')) len++;
    buffer_append(out, rest.ptr, len);
  }
}

void task_digest_input(struct ff_bytes input, struct input_digests *out) {
  const struct ff_str empty = TEXT_LIT("");
  struct buffer timeless;
  buffer_init(&timeless);
  effect_key_make(text_of(input.ptr, input.len), empty, empty, out->exact);
  append_without_current_times(&timeless, text_of(input.ptr, input.len));
  if (timeless.len == input.len) memcpy(out->timeless, out->exact, sizeof out->exact);
  else effect_key_make(buffer_text(&timeless), empty, empty, out->timeless);
  buffer_fini(&timeless);
}
