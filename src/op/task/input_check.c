/*
 * check_input: see input_check.h.
 *
 * This is not a JSON Schema validator. The SDKs' decoders accept more than their schemas say, so only values that none
 * of them accepts are rejected.
 */
#include "op/task/input_check.h"

#include "base/json/json_scan.h"
#include "base/time/timestamp.h"
#include "flowfabric/control.h"
#include "op/access/access.h"
#include "op/execution/execution.h"
#include "op/execution/task_and_queue.h"
#include "op/values/encrypted.h"

enum { SHOWN_MAX_BYTES = 60, CHOICES_MAX_BYTES = 100 };

static bool is_string(const struct json *value, const char *text) {
  return value && value->type == JSON_STRING && text_equal_c(value->text, text);
}

static bool lists_string(const struct json *list, struct ff_str text) {
  for (const struct json *item = list ? list->first : NULL; item; item = item->next)
    if (item->type == JSON_STRING && text_equal(item->text, text)) return true;
  return false;
}

static const struct json *find_field(const struct json *object, struct ff_str name) {
  const struct json *field = object->first;
  while (field && !text_equal(field->key, name)) field = field->next;
  return field;
}

/* ---- one value ---- */

/* Python also accepts the other forms of ISO 8601, which all start with the year. */
static bool starts_with_date(struct arena *arena, struct ff_str text) {
  enum { YEAR_LEN = 4, DATE_LEN = 10 };
  uint64_t year = 0;
  int64_t at = 0;
  if (text.len <= YEAR_LEN || !parse_u64(text_of(text.ptr, YEAR_LEN), &year)) return false;
  if (text.ptr[YEAR_LEN] != '-' || memchr(text.ptr, 'W', text.len)) return true;
  return text.len >= DATE_LEN &&
         timestamp_parse(arena_printf(arena, "%.*sT00:00:00Z", DATE_LEN, text.ptr), &at);
}

static bool is_whole_number(const struct json *value) {
  struct ff_str digits = value->text;
  const char *point = value->type == JSON_NUMBER ? memchr(digits.ptr, '.', digits.len) : NULL;
  if (!point) return value->type == JSON_NUMBER;
  const char *at = point + 1;
  while (at < digits.ptr + digits.len && *at == '0') at++;
  return at == digits.ptr + digits.len || *at == 'e' || *at == 'E';
}

/* NULL if the value fits. */
static const char *expected_choice(struct arena *arena, const struct json *choices,
                                   const struct json *value) {
  struct ff_str all = TEXT_LIT("one of");
  if (value->type == JSON_STRING && lists_string(choices, value->text)) return NULL;
  for (const struct json *choice = choices->first; choice; choice = choice->next) {
    if (choice->type != JSON_STRING) return NULL; /* such as flags, which can be combined */
    if (all.len > CHOICES_MAX_BYTES) continue;
    all = arena_printf(arena, TEXT_FMT "%s \"" TEXT_FMT "\"", TEXT_ARG(all),
                       choice == choices->first ? "" : ",", TEXT_ARG(choice->text));
  }
  return all.ptr;
}

/* What the schema expects instead of the value, or NULL if the value fits. */
static const char *expected_value(struct arena *arena, const struct json *schema,
                                  const struct json *value) {
  const struct json *type = json_member(schema, "type");
  const struct json *format = json_member(schema, "format");
  const struct json *choices = json_member(schema, "enum");
  if (choices && choices->type == JSON_ARRAY) return expected_choice(arena, choices, value);
  if (is_string(type, "null")) return value->type == JSON_NULL ? NULL : "null";
  if (is_string(type, "boolean"))
    return value->type == JSON_TRUE || value->type == JSON_FALSE ? NULL : "true or false";
  if (is_string(type, "integer")) return is_whole_number(value) ? NULL : "a whole number";
  if (is_string(type, "number")) return value->type == JSON_NUMBER ? NULL : "a number";
  if (is_string(type, "array"))
    return value->type == JSON_ARRAY || value->type == JSON_NULL ? NULL : "an array";
  if (!is_string(type, "string")) return NULL; /* a class can be built from any value */
  if (value->type != JSON_STRING) return "a string";
  bool is_date = is_string(format, "date") || is_string(format, "date-time");
  return !is_date || starts_with_date(arena, value->text) ? NULL : "a valid date";
}

static const char *expected_parameter(struct arena *arena, const struct json *schema,
                                      const struct json *value) {
  const struct json *any = json_member(schema, "anyOf");
  const char *expected = any ? NULL : expected_value(arena, schema, value);
  for (const struct json *choice = any ? any->first : NULL; choice; choice = choice->next) {
    const char *other = expected_value(arena, choice, value);
    if (!other) return NULL;
    expected = expected ? arena_printf(arena, "%s or %s", expected, other).ptr : other;
  }
  return expected;
}

/* ---- the whole input ---- */

static enum ff_rc reject_unknown(struct arena *arena, const struct json *parameters,
                                 struct ff_str name, struct ff_error *e) {
  struct ff_str known = TEXT_LIT("none");
  for (const struct json *p = parameters->first; p && known.len < CHOICES_MAX_BYTES; p = p->next)
    known = p == parameters->first
                ? p->key
                : arena_printf(arena, TEXT_FMT ", " TEXT_FMT, TEXT_ARG(known), TEXT_ARG(p->key));
  name = text_cut(name, SHOWN_MAX_BYTES);
  return error_field(e, FF_CODE_invalid_input, "input_payload",
                     "the task has no parameter `" TEXT_FMT "`; its parameters are: " TEXT_FMT,
                     TEXT_ARG(name), TEXT_ARG(known));
}

static enum ff_rc check_parameters(struct arena *arena, const struct json *schema,
                                   const struct json *input, struct ff_error *e) {
  const struct json *parameters = json_member(schema, "properties");
  const struct json *required = json_member(schema, "required");
  const struct json *others = json_member(schema, "additionalProperties");
  for (const struct json *value = input->first; value; value = value->next) {
    const struct json *parameter = find_field(parameters, value->key);
    if (!parameter && others && others->type == JSON_FALSE)
      return reject_unknown(arena, parameters, value->key, e);
    /* Go reads null as the zero value of any type. */
    if (!parameter || (value->type == JSON_NULL && !required)) continue;
    const char *expected = expected_parameter(arena, parameter, value);
    if (!expected) continue;
    struct buffer given;
    buffer_init(&given);
    json_write(&given, value);
    struct ff_str shown = arena_text(arena, text_cut(buffer_text(&given), SHOWN_MAX_BYTES));
    buffer_fini(&given);
    return error_field(e, FF_CODE_invalid_input, "input_payload",
                       "the parameter `" TEXT_FMT "` must be %s, got " TEXT_FMT,
                       TEXT_ARG(parameter->key), expected, TEXT_ARG(shown));
  }
  for (const struct json *name = required ? required->first : NULL; name; name = name->next)
    if (name->type == JSON_STRING && !find_field(input, name->text))
      return error_field(e, FF_CODE_invalid_input, "input_payload",
                         "the input lacks the required parameter `" TEXT_FMT "`",
                         TEXT_ARG(name->text));
  return FF_OK;
}

static enum ff_rc check_against_schema(struct arena *arena, struct ff_str schema_text,
                                       struct ff_str text, struct ff_error *e) {
  const struct json *schema = NULL;
  const struct json *input = &(struct json){.type = JSON_NULL};
  struct ff_str value = TEXT_LIT("null");
  if (!json_parse(schema_text, arena, &schema, NULL)) return FF_OK;
  const struct json *parameters = json_member(schema, "properties");
  if (!parameters || parameters->type != JSON_OBJECT) return FF_OK;
  bool is_json = !text.len || json_scan_all(text, &value, NULL);
  if (!is_json || (value.ptr[0] != '{' && value.ptr[0] != 'n'))
    return error_field(e, FF_CODE_invalid_input, "input_payload",
                       "the input must be a JSON object with the task's parameters");
  /* Valid JSON can still exceed the parser's depth. */
  return json_parse_nul(value, arena, &input, NULL) ? check_parameters(arena, schema, input, e)
                                                    : FF_OK;
}

enum ff_rc task_check_input(struct tx *tx, struct ff_str name, struct ff_str submitted_for,
                            struct ff_bytes input, struct ff_error *e) {
  struct ff_str text = text_of(input.ptr, input.len);
  const struct registered_task *task = NULL;
  const struct task_definition *definition = NULL;
  TRY(task_find(tx, name, &task));
  if (!access_sees_task(tx, task) || value_is_encrypted(text)) return FF_OK;
  if (submitted_for.len && !text_equal(submitted_for, task->definition)) return FF_OK;
  struct task_definition key = {.name = task->name, .definition = task->definition};
  TRY(tx_get_task_definition(tx, &key, &definition));
  if (!definition || !definition->input_schema.len) return FF_OK;
  return check_against_schema(tx_arena(tx), definition->input_schema, text, e);
}

/* ---- the operation ---- */

static enum ff_rc prepare(const struct op_config *config, const void *args, void *prep,
                          struct arena *arena, struct ff_error *e) {
  const struct ff_check_input_args *a = args;
  (void)config, (void)prep, (void)arena;
  return text_check(a->execution_kind, "execution_kind", NAME_MAX_BYTES, e);
}

static enum ff_rc check_input(struct tx *tx, const void *args, const void *prep, void *result,
                              struct ff_error *e) {
  const struct ff_check_input_args *a = args;
  (void)prep;
  ((struct ff_check_input_result *)result)->outcome = FF_outcome_ok;
  return task_check_input(tx, a->execution_kind, text_of(NULL, 0), a->input_payload, e);
}

const struct op_code op_code_check_input = {0, prepare, NULL, check_input};
