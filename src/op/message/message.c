/*
 * The argument checks of message.h. Names and values have the same limits as those of a signal.
 */
#include "op/message/message.h"

#include "base/json/json_scan.h"

enum ff_rc message_check_name(struct ff_str name, const char *field, struct ff_error *e) {
  if (!text_nonempty(name))
    return error_field(e, FF_CODE_invalid_input, field, "must not be empty");
  return text_check(name, field, STEP_NAME_MAX_BYTES, e);
}

enum ff_rc message_check_size(struct ff_bytes value, const char *field, struct ff_error *e) {
  if (value.len <= FF_MESSAGE_MAX_BYTES) return FF_OK;
  return error_field(e, FF_CODE_invalid_input, field,
                     "%zu bytes exceeds the limit of %d; store the data elsewhere and pass a "
                     "reference to it",
                     value.len, FF_MESSAGE_MAX_BYTES);
}

enum ff_rc message_check_json(struct ff_bytes value, struct ff_error *e) {
  struct ff_str text = value.ptr ? text_of(value.ptr, value.len) : TEXT_LIT(""), json;
  struct json_error problem;
  TRY(message_check_size(value, "value", e));
  if (json_scan_all(text, &json, &problem)) return FF_OK;
  return error_field(e, FF_CODE_invalid_input, "value", "invalid JSON at byte %zu: %s",
                     problem.offset, problem.message);
}
