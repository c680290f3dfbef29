/*
 * Reads an input, a signal's value or a policy from an argument, a file or standard input.
 *
 * A value can be any bytes, and stays unchanged. The exception is a JSON file, which is converted to plain UTF-8,
 * because a task would otherwise receive it as a string.
 */
#include "base/json/json.h"
#include "base/text_file.h"
#include "cli/args.h"

#include <errno.h>
#include <stdlib.h>

enum { VALUE_MAX_BYTES = 64 << 20 };

static bool is_json(const char *text, size_t size) {
  struct arena arena = {0};
  struct json_error problem;
  const struct json *root = NULL;
  bool is_valid = json_parse_last_wins(text_of(text, size), &arena, &root, &problem);
  arena_fini(&arena);
  return is_valid;
}

/* Whether the value's ASCII characters alone are a JSON object or array, as they are in any legacy encoding. */
static bool has_json_structure(const char *data, size_t size) {
  char *ascii = cli_alloc(size + 1);
  size_t len = 0;
  for (size_t i = 0; i < size; i++)
    if (data[i] && (uint8_t)data[i] < 0x80) ascii[len++] = data[i];
  ascii[len] = '\0';
  char first = ascii[strspn(ascii, " \t\r\n")];
  bool has_structure = (first == '{' || first == '[') && is_json(ascii, len);
  free(ascii);
  return has_structure;
}

/* Returns NULL, or why a JSON file can't be read. */
static const char *decode_json_file(char **data, size_t *size) {
  if ((uint8_t)**data < 0x80 && text_is_utf8(text_of(*data, *size))) return NULL;
  size_t len = *size;
  char *text = cli_copy(*data, len);
  const char *problem = text_file_decode(&text, &len);
  if (problem || !is_json(text, len)) {
    free(text);
    return problem && has_json_structure(*data, *size) ? problem : NULL;
  }
  free(*data);
  *data = text;
  *size = len;
  return NULL;
}

int cli_read_value(const struct cli *cli, const char *what, const char *text, char **data,
                   size_t *size) {
  bool is_file = text[0] == '@';
  if (!is_file && strcmp(text, "-") != 0) {
    *size = strlen(text);
    *data = cli_copy(text, *size);
    return CLI_OK;
  }
  const char *problem = NULL;
  if (!cli_read_file(is_file ? text + 1 : "-", VALUE_MAX_BYTES, data, size)) {
    problem = errno == EFBIG ? "it exceeds the limit of 64 MiB; store the data elsewhere and pass "
                               "a reference to it"
                             : strerror(errno);
  } else if ((problem = decode_json_file(data, size))) {
    free(*data);
    *data = NULL;
  }
  if (!problem) return CLI_OK;
  return cli_usage(cli, "cannot read %s from %s: %s", what, is_file ? text + 1 : "standard input",
                   problem);
}
