/*
 * JSON that people write: the limits and the error messages of the command line.
 */
#include "cli/input/json.h"

/* A problem that is not listed has the library's message. */
static const char *const messages[JSON_PROBLEM_COUNT] = {
    [JSON_EXPECTED_VALUE] = "expected a JSON value",
    [JSON_EXPECTED_STRING] = "expected a field name in double quotes",
    [JSON_EXPECTED_COLON] = "expected ':' after the field name",
    [JSON_EXPECTED_ARRAY_END] = "expected ',' or ']'",
    [JSON_EXPECTED_OBJECT_END] = "expected ',' or '}'",
    [JSON_EXPECTED_FRACTION] = "expected a digit",
    [JSON_EXPECTED_EXPONENT] = "expected a digit",
    [JSON_EXPECTED_HEX] = "expected four hexadecimal digits after \\u",
    [JSON_LEADING_ZERO] = "a number must not begin with 0",
    [JSON_CONTROL_CHARACTER] = "a control character must be escaped in a string",
    [JSON_UNKNOWN_ESCAPE] = "unknown escape in a string",
    [JSON_ESCAPED_NUL] = "a NUL character is not allowed",
    [JSON_LONE_SURROGATE] = "unpaired UTF-16 surrogate",
    [JSON_DUPLICATE_KEY] = "duplicate field",
    [JSON_TOO_DEEP] = "nested deeper than 32 levels",
    [JSON_TOO_MANY_FIELDS] = "an object can have at most 1000 fields",
    [JSON_TRAILING_DATA] = "unexpected text after the end of the JSON value"};

const struct json *cli_json_parse(struct arena *arena, const char *text, size_t len,
                                  struct json_error *error) {
  const struct json_options limits = {.max_levels = CLI_JSON_LEVELS, .max_fields = CLI_JSON_FIELDS};
  const struct json *root;
  struct json_error found;
  if (json_parse_with(text_of(text, len), limits, arena, &root, &found)) return root;
  size_t token = found.token_offset;
  bool in_string = token < found.offset && text[token] == '"';
  const char *message = messages[found.problem] ? messages[found.problem] : found.message;
  /* A missing quote is more likely the cause than the line break that the string runs into. */
  bool unterminated = in_string && !memchr(text + token + 1, '"', len - token - 1);
  if (unterminated) message = "unterminated string";
  if (found.problem == JSON_EXPECTED_VALUE && token == len)
    message = "unexpected end of JSON input";
  size_t offset = unterminated || found.problem == JSON_LEADING_ZERO ? token : found.offset;
  *error = (struct json_error){.offset = offset, .message = message};
  return NULL;
}

const char *cli_json_type_name(enum json_type type) {
  static const char *const names[] = {"null",     "false",    "true",     "a number",
                                      "a string", "an array", "an object"};
  return names[type];
}
