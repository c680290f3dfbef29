/*
 * Reading traceparent, and the one of each thread.
 */
#include "base/ids/trace.h"

#include "base/error.h"

static _Thread_local char current[FF_TRACEPARENT_SIZE];

/* Lower-case digits alone. */
static bool read_hex(const char *digits, size_t count, uint64_t *out) {
  *out = 0;
  for (size_t i = 0; i < count; i++) {
    char c = digits[i];
    bool decimal = c >= '0' && c <= '9';
    if (!decimal && (c < 'a' || c > 'f')) return false;
    *out = *out << 4 | (uint64_t)(decimal ? c - '0' : c - 'a' + 10);
  }
  return true;
}

bool traceparent_parse(struct ff_str text, struct trace_context *out) {
  const char *t = text.ptr;
  uint64_t flags;
  if (text.len != FF_TRACEPARENT_SIZE - 1 || memcmp(t, "00-", 3) != 0 || t[35] != '-' ||
      t[52] != '-')
    return false;
  if (!read_hex(t + 3, 16, &out->trace_high) || !read_hex(t + 19, 16, &out->trace_low) ||
      !read_hex(t + 36, 16, &out->span) || !read_hex(t + 53, 2, &flags))
    return false;
  out->sampled = flags & 1;
  return (out->trace_high || out->trace_low) && out->span;
}

enum ff_rc ff_trace_set(const char *traceparent, struct ff_error *e) {
  struct trace_context read;
  current[0] = '\0';
  if (!traceparent || !*traceparent) return FF_OK;
  if (!traceparent_parse(ff_text(traceparent), &read))
    return error_field(e, FF_CODE_invalid_input, "traceparent",
                       "expected 00-<32 hex>-<16 hex>-<2 hex>");
  memcpy(current, traceparent, sizeof current);
  return FF_OK;
}

const char *ff_trace_get(void) { return current; }
