/*
 * See plaintext.h. Every field of bytes is a value unless it is listed here, so new operations are covered too.
 */
#include "api/plaintext.h"

#include "op/values/encrypted.h"

#include <stdlib.h>

#define DECRYPT_ONLY "none:"

struct field_name {
  const char *owner, *name; /* an owner of NULL matches every struct */
};

static const struct field_name unstored_bytes[] = {
    {NULL, "cursor"}, {NULL, "matcher"}, {"ff_cascade_completion_args", "payload"}};
static const struct field_name error_strings[] = {
    {"ff_fail_args", "reason"},      {"ff_fail_item", "reason"},
    {"ff_fail_step_args", "reason"}, {"ff_fail_execution_args", "failure_reason"},
    {"ff_failure", "message"},       {"ff_failure", "details"}};

bool plaintext_is_forbidden(void) {
  const char *keys = getenv("FF_ENCRYPTION_KEYS");
  if (!keys) return false;
  keys += strspn(keys, " \t\r\n");
  return *keys && strncmp(keys, DECRYPT_ONLY, strlen(DECRYPT_ONLY)) != 0;
}

static bool is_listed(const struct field_name *list, size_t count, const struct ff_struct *owner,
                      const struct ff_field *field) {
  for (size_t i = 0; i < count; i++)
    if (strcmp(list[i].name, field->name) == 0 &&
        (!list[i].owner || strcmp(list[i].owner, owner->name) == 0))
      return true;
  return false;
}

static bool holds_value(const struct ff_struct *owner, const struct ff_field *field) {
  if (field->type == FF_FIELD_BYTES)
    return !is_listed(unstored_bytes, ARRAY_LEN(unstored_bytes), owner, field);
  return field->type == FF_FIELD_TEXT &&
         is_listed(error_strings, ARRAY_LEN(error_strings), owner, field);
}

static enum ff_rc check_value(const char *field, struct ff_str value, struct ff_error *error) {
  if (!value.len || value_is_encrypted(value)) return FF_OK;
  return error_field(
      error, FF_CODE_invalid_input, field,
      "FF_ENCRYPTION_KEYS is set, but this program can't encrypt values; " PLAINTEXT_ADVICE);
}

static enum ff_rc check_struct(const struct ff_struct *owner, const uint8_t *values,
                               struct ff_error *error) {
  for (uint32_t i = 0; i < owner->field_count; i++) {
    const struct ff_field *field = &owner->fields[i];
    struct ff_str span; /* strings, bytes and lists have the same layout */
    if (field->type == FF_FIELD_STRUCT) {
      TRY(check_struct(field->fields, values + field->offset, error));
    } else if (field->type == FF_FIELD_LIST) {
      memcpy(&span, values + field->offset, sizeof span);
      for (size_t k = 0; k < span.len; k++)
        TRY(check_struct(field->fields, (const uint8_t *)span.ptr + k * field->fields->size,
                         error));
    } else if (holds_value(owner, field)) {
      memcpy(&span, values + field->offset, sizeof span);
      TRY(check_value(field->name, span, error));
    }
  }
  return FF_OK;
}

/* Other commands use the same fields for strings that stay readable. */
static enum ff_rc check_logs_and_streams(struct ff_commands commands, struct ff_error *error) {
  for (size_t i = 0; i < commands.count; i++) {
    const struct ff_command *command = &commands.items[i];
    if (command->type == FF_command_type_log) TRY(check_value("text", command->text, error));
    for (size_t k = 0; command->type == FF_command_type_emit && k < command->values.count; k++)
      TRY(check_value("values", command->values.items[k], error));
  }
  return FF_OK;
}

enum ff_rc plaintext_reject(enum op_id op, const void *args, struct ff_error *error) {
  /* The SDKs don't encrypt the answer to an approval either. */
  if (op == OP_send_signal && ((const struct ff_send_signal_args *)args)->answer) return FF_OK;
  if (op == OP_apply_commands)
    TRY(check_logs_and_streams(((const struct ff_apply_commands_args *)args)->commands, error));
  return check_struct(op_infos[op].args, args, error);
}
