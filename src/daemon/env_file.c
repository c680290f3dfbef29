/*
 * Reads an --env-file: see env_file.h.
 *
 * Quotes, spaces and comments stay in a value and only cause a warning. Removing them would change
 * the store path or the token of an existing deployment.
 */
#include "daemon/env_file.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>

enum { FILE_MAX_BYTES = 1 << 20 };
#define BYTE_ORDER_MARK "\xef\xbb\xbf"
#define NO_BREAK_SPACE "\xc2\xa0"

struct reader {
  const char *path;
  int line;
  struct buffer names; /* of the earlier lines, each followed by a NUL */
  struct buffer *warnings;
};

static void add_warning(const struct reader *r, const char *name, const char *message) {
  buffer_printf(r->warnings, "%s:%d: %s %s\n", r->path, r->line, name, message);
}

static bool is_repeated(const struct reader *r, const char *name) {
  for (size_t at = 0; at < r->names.len; at += strlen(r->names.ptr + at) + 1)
    if (strcmp(r->names.ptr + at, name) == 0) return true;
  return false;
}

static void check_spelling(const struct reader *r, const char *name, const char *value) {
  size_t len = strlen(value);
  if (strncasecmp(name, "FF_", 3) == 0 && strpbrk(name, "abcdefghijklmnopqrstuvwxyz"))
    add_warning(r, name, "is not a setting; write the name in upper case");
  if (!len) return;
  if (value[0] == '"' || value[0] == '\'')
    add_warning(r, name, "has quotes, which are part of the value");
  if (strstr(value, " #") || strstr(value, "\t#"))
    add_warning(r, name, "has a comment, which is part of the value");
  if (isspace((unsigned char)value[0]) || isspace((unsigned char)value[len - 1]))
    add_warning(r, name, "starts or ends with whitespace, which is part of the value");
  if (strstr(value, NO_BREAK_SPACE))
    add_warning(r, name, "has a no-break space, which is part of the value");
  if (value[0] == '$' || strstr(value, "${"))
    add_warning(r, name, "refers to a variable, which is not expanded");
}

/* Docker Compose passes an unset variable as an empty one, which must not turn off authentication. */
static bool is_empty_token(const char *name, const char *value) {
  if (strcmp(name, "FF_API_TOKEN_HASHES") == 0) return !value[strspn(value, ", \t\r\n")];
  return (strcmp(name, "FF_API_TOKEN") == 0 || strcmp(name, "FF_ACCESS_FILE") == 0) && !*value;
}

static bool apply_setting(const struct reader *r, const char *name, const char *value) {
  const char *current = getenv(name);
  if (!current || is_empty_token(name, current)) {
    check_spelling(r, name, value);
    return setenv(name, value, 1) == 0;
  }
  if (strcmp(current, value) == 0) return true;
  if (is_repeated(r, name))
    add_warning(r, name, "is ignored because an earlier line sets it; remove one of the lines");
  else if (!*current)
    add_warning(r, name, "is ignored because the environment has an empty value; unset it there");
  return true;
}

/* Returns an error message, or NULL. */
static const char *load_line(struct reader *r, char *line) {
  char *end = line + strcspn(line, "\r");
  if (end[strspn(end, "\r \t")]) return "the line ends with CR; save the file with LF or CRLF";
  *end = '\0';
  char *name = line + strspn(line, " \t"), *equals = name;
  if (!*name || *name == '#') return NULL;
  while (isalnum((unsigned char)*equals) || *equals == '_') equals++;
  if (equals == name || *equals != '=') return "expected NAME=VALUE";
  *equals = '\0';
  if (!apply_setting(r, name, equals + 1)) return "cannot set the variable";
  buffer_append(&r->names, name, strlen(name) + 1);
  return NULL;
}

/* Returns an error message, or NULL. */
static const char *read_text(const char *path, struct buffer *text) {
  char block[4096];
  FILE *file = fopen(path, "re");
  if (!file) return strerror(errno);
  while (text->len <= FILE_MAX_BYTES && !feof(file) && !ferror(file))
    buffer_append(text, block, fread(block, 1, sizeof block, file));
  const char *error = ferror(file) ? strerror(errno) : NULL;
  fclose(file);
  if (error) return error;
  if (text->len > FILE_MAX_BYTES) return "the file is larger than 1 MiB";
  buffer_append_char(text, '\0');
  if (strlen(text->ptr) + 1 < text->len) return "the file is UTF-16 or binary; save it as UTF-8";
  return NULL;
}

bool env_file_load(const char *path, struct buffer *warnings, char *problem, size_t size) {
  struct reader r = {.path = path, .warnings = warnings};
  struct buffer text;
  buffer_init(&text);
  buffer_init(&r.names);
  const char *error = read_text(path, &text);
  if (error) snprintf(problem, size, "cannot read %s: %s", path, error);
  for (char *line = text.ptr, *next; line && !error; line = next) {
    next = strchr(line, '\n');
    if (next) *next++ = '\0';
    r.line++;
    if (strncmp(line, BYTE_ORDER_MARK, 3) == 0) line += 3;
    error = load_line(&r, line);
    if (error) snprintf(problem, size, "%s:%d: %s", path, r.line, error);
  }
  buffer_fini(&r.names);
  buffer_fini(&text);
  return !error;
}
