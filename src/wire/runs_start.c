/*
 * `start_at`, `expires` and `task_defaults` of a submission. The engine takes the last two as fields
 * of the policy.
 */
#include "base/time/duration.h"
#include "base/time/timestamp.h"
#include "flowfabric/control.h"
#include "op/create/debounce_options.h"
#include "wire/runs.h"

#define SHOWN_MAX 60
/* March 1973. A smaller number was meant as seconds or as a duration. */
#define EARLIEST_NUMBER INT64_C(100000000000)
#define TIME_FORMS \
  "a time with a zone such as \"2031-05-06T09:00:00Z\", or milliseconds since the Unix epoch"

static bool parse_time(struct ff_str text, int64_t *at) {
  if (parse_i64(text, at)) return *at >= EARLIEST_NUMBER;
  if (!timestamp_parse(text, at)) return false;
  if (*at < 1) *at = 1; /* 0 means absent */
  return true;
}

static enum ff_rc reject_value(const char *field, const char *expected, struct ff_str value,
                               struct ff_error *e) {
  value = text_cut(value, SHOWN_MAX);
  return error_field(e, FF_CODE_invalid_input, field, "%s: expected %s, got `" TEXT_FMT "`", field,
                     expected, TEXT_ARG(value));
}

static enum ff_rc apply_start(struct ff_str text, struct ff_submit_args *submit,
                              struct ff_error *e) {
  if (!parse_time(text, &submit->delay_until)) return reject_value("start_at", TIME_FORMS, text, e);
  if (!submit->delay_ms && !submit->debounce_ms) return FF_OK;
  return error_field(e, FF_CODE_invalid_input, "start_at", "start_at: cannot be combined with `%s`",
                     submit->delay_ms ? "delay" : "debounce");
}

/* The policy has been checked to be an object. */
static enum ff_rc add_to_policy(struct ff_submit_args *submit, const char *name, int64_t value,
                                struct arena *arena, struct ff_error *e) {
  struct ff_str text = submit->policy.len ? submit->policy : TEXT_LIT("{}");
  const struct json *policy = NULL;
  bool is_parsed = json_parse(text, arena, &policy, &(struct json_error){0});
  INVARIANT(is_parsed);
  bool is_expiry = strcmp(name, POLICY_TASK_DEFAULTS) != 0;
  if (is_expiry && (json_member(policy, "start_within_ms") || json_member(policy, "start_by")))
    return error_field(e, FF_CODE_invalid_input, "expires",
                       "expires: the policy has an expiry too; send only one");
  submit->policy = arena_printf(arena, "{\"%s\":%lld%s%.*s", name, (long long)value,
                                policy->count ? "," : "", (int)text.len - 1, text.ptr + 1);
  return FF_OK;
}

enum ff_rc run_request_apply_start(const struct run_request *request, struct arena *arena,
                                   struct ff_error *e) {
  struct ff_submit_args *submit = request->args;
  struct ff_str expires = request->expires;
  uint64_t duration_ms;
  int64_t at;
  if (request->start_at.ptr) TRY(apply_start(request->start_at, submit, e));
  if (!expires.ptr) return FF_OK;
  if (parse_time(expires, &at))
    return at > submit->delay_until
               ? add_to_policy(submit, "start_by", at, arena, e)
               : reject_value("expires", "a time after `start_at`", expires, e);
  if (!duration_parse(expires, &duration_ms) || !duration_ms)
    return reject_value("expires", "a positive duration such as \"10m\", " TIME_FORMS, expires, e);
  return add_to_policy(submit, "start_within_ms", (int64_t)duration_ms, arena, e);
}

enum ff_rc run_request_apply_edit(const struct run_request *request, struct ff_error *e) {
  struct ff_edit_run_args *edit = request->args;
  if (!request->start_at.ptr || parse_time(request->start_at, &edit->delay_until)) return FF_OK;
  return reject_value("start_at", TIME_FORMS, request->start_at, e);
}

enum ff_rc run_request_apply_bounds(const struct run_request *request, struct ff_error *e) {
  struct ff_put_schedule_args *put = request->args;
  if (request->start_at.ptr && !parse_time(request->start_at, &put->start_at))
    return reject_value("start_at", TIME_FORMS, request->start_at, e);
  if (request->end_at.ptr && !parse_time(request->end_at, &put->end_at))
    return reject_value("end_at", TIME_FORMS, request->end_at, e);
  return FF_OK;
}

enum ff_rc run_request_apply_debounce(const struct run_request *request, struct arena *arena,
                                      struct ff_error *e) {
  struct ff_submit_args *submit = request->args;
  int64_t defaults = 0;
  for (size_t i = 0; i < request->task_defaults.count; i++) {
    struct ff_str name = request->task_defaults.items[i];
    if (text_equal_c(name, "queue")) defaults |= INHERITS_QUEUE;
    else if (text_equal_c(name, "limits")) defaults |= INHERITS_LIMITS;
    else if (text_equal_c(name, "share")) defaults |= INHERITS_SHARE;
    else return reject_value("task_defaults", "queue, limits or share", name, e);
  }
  if (!submit->debounce_ms) return FF_OK;
  if (request->has_priority && !submit->priority) submit->priority = -1; /* 0 means absent */
  return defaults ? add_to_policy(submit, POLICY_TASK_DEFAULTS, defaults, arena, e) : FF_OK;
}
