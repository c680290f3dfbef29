/*
 * Which responses report a temporary failure, and how long Retry-After asks a client to wait (N-11, N-12).
 */
#include "client/impl.h"

#include <stdio.h>
#include <time.h>

#define RETRY_AFTER_MAX_S 3600

/* "Sun, 06 Nov 1994 08:49:37 GMT". Not strptime, whose month names depend on the locale. */
static bool parse_http_date(struct ff_str text, int64_t *unix_s) {
  static const char months[] = "JanFebMarAprMayJunJulAugSepOctNovDec";
  char date[30], month[4];
  struct tm utc = {0};
  if (text.len != sizeof date - 1) return false;
  memcpy(date, text.ptr, text.len);
  date[text.len] = '\0';
  if (sscanf(date, "%*3s, %2d %3s %4d %2d:%2d:%2d", &utc.tm_mday, month, &utc.tm_year, &utc.tm_hour,
             &utc.tm_min, &utc.tm_sec) != 6)
    return false;
  const char *found = strstr(months, month);
  if (!found) return false;
  utc.tm_mon = (int)(found - months) / 3;
  utc.tm_year -= 1900;
  *unix_s = timegm(&utc);
  return true;
}

int64_t retry_after_of(const struct http_head *h) {
  struct ff_str value = http_header(h, "retry-after", NULL);
  uint64_t seconds;
  int64_t at_s;
  if (!value.len) return -1;
  if (!parse_u64(value, &seconds)) {
    if (!parse_http_date(value, &at_s)) return -1;
    int64_t now_s = clock_wall_ms() / 1000;
    seconds = at_s > now_s ? (uint64_t)(at_s - now_s) : 0;
  }
  return (int64_t)(seconds < RETRY_AFTER_MAX_S ? seconds : RETRY_AFTER_MAX_S) * 1000;
}

static bool field_is(const struct json *object, const char *name, const char *value) {
  const struct json *field = json_member(object, name);
  return field && field->type == JSON_STRING && text_equal_c(field->text, value);
}

/* A 502 to 504 of a proxy does not tell whether the server has acted. Its 429 comes before forwarding. */
static enum retry classify_proxy_error(int status) {
  if (status == 429) return RETRY_ALWAYS;
  bool temporary = status == 408 || status == 500 || (status >= 502 && status <= 504);
  return temporary ? RETRY_IF_IDEMPOTENT : RETRY_NEVER;
}

/* Quotas, rate limits and other decisions of the engine go to the caller, as they do without a network. */
static enum retry classify_server_error(const struct answer *a, const struct json *body) {
  const struct json *context = json_member(body, "context");
  if (a->status == 429 && field_is(context, "pool", "bodies")) return RETRY_ALWAYS; /* unread */
  bool temporary = field_is(context, "pool", "answers") || field_is(body, "code", "transport") ||
                   field_is(body, "code", "store_busy") ||
                   field_is(body, "detail", "the engine is closing") ||
                   (a->status == 503 && a->retry_after_ms >= 0);
  return temporary ? RETRY_IF_IDEMPOTENT : RETRY_NEVER;
}

enum retry retry_classify(const struct answer *a) {
  struct arena arena;
  const struct json *body = NULL;
  struct json_error problem;
  if (a->status < 500 && a->status != 408 && a->status != 429) return RETRY_NEVER;
  arena_init(&arena);
  if (!json_parse(buffer_text(&a->body), &arena, &body, &problem)) body = NULL;
  const struct json *code = json_member(body, "code");
  bool is_ours = code && code->type == JSON_STRING && ff_code_parse(code->text) != FF_CODE_none;
  enum retry retry = is_ours ? classify_server_error(a, body) : classify_proxy_error(a->status);
  arena_fini(&arena);
  return retry;
}
