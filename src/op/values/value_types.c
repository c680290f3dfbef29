/*
 * See value_types.h.
 */
#include "op/values/value_types.h"

#include "base/json/json_scan.h"
#include "base/submit_limits.h"
#include "flowfabric/invocation.h"

#define PREFIX "json;types="

enum ff_rc value_types_encode(struct ff_str types, const char *field, struct arena *arena,
                              struct ff_str *encoding, struct ff_error *e) {
  struct ff_str json;
  struct json_error problem;
  *encoding = TEXT_LIT("json");
  if (!types.len) return FF_OK;
  TRY(text_check(types, field, FF_VALUE_TYPES_MAX, e));
  if (!json_scan_all(types, &json, &problem))
    return error_field(e, FF_CODE_invalid_input, field, "invalid JSON at byte %zu: %s",
                       problem.offset, problem.message);
  *encoding = arena_printf(arena, PREFIX TEXT_FMT, TEXT_ARG(json));
  return FF_OK;
}

struct ff_str value_types_of(struct ff_str encoding) {
  struct ff_str prefix = TEXT_LIT(PREFIX), json;
  if (encoding.len <= prefix.len || !text_equal(text_of(encoding.ptr, prefix.len), prefix))
    return (struct ff_str){NULL, 0};
  struct ff_str types = text_of(encoding.ptr + prefix.len, encoding.len - prefix.len);
  return json_scan_all(types, &json, NULL) ? json : (struct ff_str){NULL, 0};
}

enum ff_rc encoding_check(struct ff_str encoding, const char *field, struct ff_error *e) {
  if (!value_types_of(encoding).len) return text_check(encoding, field, NAME_MAX_BYTES, e);
  return text_check(encoding, field, sizeof PREFIX - 1 + FF_VALUE_TYPES_MAX, e);
}
