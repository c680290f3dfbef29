/*
 * What named routes say of bad ids and words, as older clients know it (WT-1, WT-2, RT-36). It is said before
 * the operation is asked, so that a bad path is reported before a bad body (HT-12).
 */
#include "base/ids/ids.h"
#include "base/json/json.h"
#include "op/values/values.h"
#include "wire/rest/route_impl.h"

#define ANY_PARTITION 65536
#define WORKER_MAX_BYTES 256 /* LM-5 */
#define GRANT_TTL_MAX_MS 60000

bool route_check_execution(struct ff_str text, const char *name, struct exec_id *id,
                           struct ff_error *e) {
  struct ff_error cause;
  if (exec_id_parse(text, name, ANY_PARTITION, id, &cause) == FF_OK) return true;
  (void)error_field(e, FF_CODE_invalid_input, name, "invalid %s: %s", name, cause.detail);
  return false;
}

bool route_check_param(struct ff_str argument, struct ff_str text, struct ff_error *e) {
  static const struct {
    const char *name, *before;
  } uuids[] = {{"flow_id", "invalid "},
               {"budget_id", "invalid "},
               {"quota_policy_id", "invalid "},
               {"edge_id", "invalid "},
               {"waitpoint_id", ""}};
  struct exec_id id;
  struct uuid uuid;
  struct ff_error cause;
  if (text_equal_c(argument, "execution_id") || text_equal_c(argument, "downstream_execution_id"))
    return route_check_execution(text, "execution_id", &id, e);
  for (size_t i = 0; i < ARRAY_LEN(uuids); i++) {
    const char *name = uuids[i].name;
    if (!text_equal_c(argument, name) || uuid_parse_field(text, name, &uuid, &cause) == FF_OK)
      continue;
    (void)error_field(e, FF_CODE_invalid_input, name, "%s%s: %s", uuids[i].before, name,
                      cause.detail);
    return false;
  }
  return true;
}

/* ---- ids and lanes of a body ---- */

enum id_kind { NO_ID, EXECUTION_ID, UUID, LANE };

static enum id_kind kind_of(const char *name) {
  static const struct {
    const char *name;
    enum id_kind kind;
  } ids[] = {{"execution_id", EXECUTION_ID},
             {"upstream_execution_id", EXECUTION_ID},
             {"downstream_execution_id", EXECUTION_ID},
             {"flow_id", UUID},
             {"budget_id", UUID},
             {"quota_policy_id", UUID},
             {"edge_id", UUID},
             {"waitpoint_id", UUID},
             {"signal_id", UUID},
             {"lease_id", UUID},
             {"attempt_id", UUID},
             {"lane_id", LANE}};
  for (size_t i = 0; i < ARRAY_LEN(ids); i++)
    if (strcmp(ids[i].name, name) == 0) return ids[i].kind;
  return NO_ID;
}

bool route_same(const char *name, struct ff_str path, struct ff_str body) {
  enum id_kind kind = kind_of(name);
  struct exec_id a, b;
  if (kind != EXECUTION_ID && kind != UUID) return text_equal(path, body);
  if (kind == EXECUTION_ID && exec_id_parse(path, name, ANY_PARTITION, &a, NULL) == FF_OK &&
      exec_id_parse(body, name, ANY_PARTITION, &b, NULL) == FF_OK)
    return exec_id_equal(a, b);
  return path.len == body.len && strncasecmp(path.ptr, body.ptr, path.len) == 0;
}

bool route_check_ids(const struct ff_struct *args, const void *values, const struct json *body,
                     struct ff_error *e) {
  struct exec_id id;
  struct uuid uuid;
  for (uint32_t i = 0; i < args->field_count; i++) {
    const struct ff_field *f = &args->fields[i];
    enum id_kind kind = f->type == FF_FIELD_TEXT ? kind_of(f->name) : NO_ID;
    struct ff_str text;
    if (kind == NO_ID || !json_member(body, f->name)) continue;
    memcpy(&text, (const char *)values + f->offset, sizeof text);
    if (!text.len) continue; /* absent, or for the operation to judge */
    enum ff_rc rc = kind == LANE   ? lane_check(text, f->name, e)
                    : kind == UUID ? uuid_parse_field(text, f->name, &uuid, e)
                                   : exec_id_parse(text, f->name, ANY_PARTITION, &id, e);
    if (rc != FF_OK) return false;
  }
  return true;
}

bool route_check_policy(const struct ff_struct *args, const void *values, struct ff_error *e) {
  const struct ff_field *f = values_field(args, TEXT_LIT("cancellation_policy"));
  struct ff_str word;
  if (!f) return true;
  memcpy(&word, (const char *)values + f->offset, sizeof word);
  if (text_equal_c(word, "cancel_flow_only") ||
      ff_word_parse(FF_WORD_flow_cancel_policy, word) > FF_flow_cancel_policy_none)
    return true;
  (void)error_field(e, FF_CODE_invalid_input, f->name, "unknown value");
  return false;
}

static bool check_worker(struct ff_str text, const char *name, struct ff_error *e) {
  struct ff_error cause;
  if (worker_id_check(text, name, &cause) == FF_OK) return true;
  if (!text.len)
    (void)error_field(e, FF_CODE_invalid_input, name, "%s: must not be empty", name);
  else if (text.len > WORKER_MAX_BYTES)
    (void)error_field(e, FF_CODE_invalid_input, name, "%s: exceeds %d bytes (got %zu)", name,
                      WORKER_MAX_BYTES, text.len);
  else
    (void)error_field(e, FF_CODE_invalid_input, name,
                      "%s: must not contain whitespace or control characters", name);
  return false;
}

bool route_check_grant(const struct ff_struct *args, const void *values, struct ff_error *e) {
  static const char *const workers[] = {"worker_id", "worker_instance_id"};
  const struct ff_field *ttl = values_field(args, TEXT_LIT("grant_ttl_ms"));
  uint64_t ms;
  if (!ttl) return true;
  for (size_t i = 0; i < ARRAY_LEN(workers); i++) {
    const struct ff_field *f = values_field(args, ff_text(workers[i]));
    struct ff_str text;
    INVARIANT(f);
    memcpy(&text, (const char *)values + f->offset, sizeof text);
    if (!check_worker(text, workers[i], e)) return false;
  }
  memcpy(&ms, (const char *)values + ttl->offset, sizeof ms);
  if (ms >= 1 && ms <= GRANT_TTL_MAX_MS) return true;
  (void)error_field(e, FF_CODE_invalid_input, "grant_ttl_ms",
                    "grant_ttl_ms must be in 1..=%d", GRANT_TTL_MAX_MS);
  return false;
}
