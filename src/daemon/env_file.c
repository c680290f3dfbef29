/*
 * See env_file.h.
 */
#include "daemon/env_file.h"

#include "base/text_file.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>

enum { FILE_MAX_BYTES = 1 << 20 };
#define BLANKS " \t"
#define NO_BREAK_SPACE "\xc2\xa0"

/* ---- one line ---- */

static size_t name_length(const char *text) {
  size_t len = 0;
  while (isalnum((unsigned char)text[len]) || text[len] == '_') len++;
  return len;
}

static bool is_reference(const char *text) {
  return text[0] == '$' &&
         (text[1] == '{' || text[1] == '(' || text[1] == '_' || isalpha((unsigned char)text[1]));
}

/* Only a reference in braces is shown, because `$word` can be part of a password. */
static const char *reject_reference(struct arena *arena, const char *text) {
  if (text[1] != '{')
    return "$ refers to a variable, which isn't expanded here; write the value itself, in single "
           "quotes if it has a $";
  return arena_printf(arena, "${%.*s} isn't expanded here; write the value itself",
                      (int)name_length(text + 2), text + 2)
      .ptr;
}

/* The character that the two at `text` stand for, or 0 if they are not an escape sequence. */
static char unescape(const char *text, char quote) {
  if (quote != '\'' && text[0] == '$' && text[1] == '$') return '$';
  if (!quote || text[0] != '\\') return 0;
  if (text[1] == quote) return quote;
  if (quote == '\'') return 0;
  switch (text[1]) {
    case 'n': return '\n';
    case 'r': return '\r';
    case 't': return '\t';
    case '\\':
    case '$': return text[1];
    default: return 0;
  }
}

static void remove_comment(char *value) {
  char *end = value;
  while (*end && !(*end == '#' && strchr(BLANKS, end[-1]))) end++;
  while (end > value && strchr(BLANKS, end[-1])) end--;
  *end = '\0';
}

static const char *parse_value(struct arena *arena, char *value) {
  char quote = *value == '"' || *value == '\'' ? *value : '\0';
  if (!quote) remove_comment(value);
  if (!quote && strstr(value, NO_BREAK_SPACE))
    return "the value has a no-break space; remove it, or put the value in quotes";
  char *from = value + (quote != '\0'), *to = value;
  while (*from && *from != quote) {
    char escaped = unescape(from, quote);
    if (!escaped && quote != '\'' && is_reference(from)) return reject_reference(arena, from);
    *to++ = escaped ? escaped : *from;
    from += escaped ? 2 : 1;
  }
  if (quote && !*from++) return "the value has no closing quote on this line";
  from += strspn(from, BLANKS);
  if (*from && *from != '#') return "expected only a comment after the closing quote";
  *to = '\0';
  return NULL;
}

const char *env_file_parse_line(struct arena *arena, char *line, char **name, char **value) {
  *name = *value = NULL;
  if (strchr(line, '\r')) return "the line ends with CR; save the file with LF or CRLF";
  line += strspn(line, BLANKS);
  if (!*line || *line == '#') return NULL;
  if (strncmp(line, "export", 6) == 0 && strspn(line + 6, BLANKS))
    line += 6 + strspn(line + 6, BLANKS);
  size_t len = name_length(line);
  char *equals = line + len + strspn(line + len, BLANKS);
  if (!len || *equals != '=') return "expected NAME=VALUE";
  *name = line;
  *value = equals + 1 + strspn(equals + 1, BLANKS);
  const char *problem = parse_value(arena, *value);
  line[len] = '\0';
  return problem;
}

/* ---- the file ---- */

struct setting {
  char *name, *value;
  const struct setting *previous;
};

/* Docker Compose passes an unset variable as an empty one, which must not turn off authentication. */
static bool is_empty_token(const char *name, const char *value) {
  if (strcmp(name, "FF_API_TOKEN_HASHES") == 0) return !value[strspn(value, ", \t\r\n")];
  return (strcmp(name, "FF_API_TOKEN") == 0 || strcmp(name, "FF_ACCESS_FILE") == 0) && !*value;
}

/* Starts at the last line, which takes precedence over earlier ones. */
static void apply_settings(const struct setting *setting) {
  for (; setting; setting = setting->previous) {
    const char *current = getenv(setting->name);
    if (!current || is_empty_token(setting->name, current))
      setenv(setting->name, setting->value, 1);
  }
}

/* Returns an error message, or NULL. The caller frees `*text`. */
static const char *read_text(const char *path, char **text) {
  *text = heap_alloc(FILE_MAX_BYTES + 1);
  FILE *file = fopen(path, "rbe");
  if (!file) return strerror(errno);
  size_t size = fread(*text, 1, FILE_MAX_BYTES + 1, file);
  const char *error = ferror(file) ? strerror(errno) : NULL;
  fclose(file);
  if (error) return error;
  return size > FILE_MAX_BYTES ? "the file is larger than 1 MiB" : text_file_decode(text, &size);
}

bool env_file_load(const char *path, char *problem, size_t size) {
  const struct setting *last = NULL;
  struct arena arena;
  char *text = NULL;
  const char *error = read_text(path, &text);
  if (error) snprintf(problem, size, "cannot read %s: %s", path, error);
  arena_init(&arena);
  int number = 1;
  for (char *line = text, *next = NULL; line && !error; line = next, number++) {
    struct setting setting = {.previous = last};
    next = strchr(line, '\n');
    if (next) *next++ = '\0';
    error = env_file_parse_line(&arena, line, &setting.name, &setting.value);
    if (error) snprintf(problem, size, "%s:%d: %s", path, number, error);
    else if (setting.name) last = arena_copy(&arena, &setting, sizeof setting);
  }
  if (!error) apply_settings(last);
  arena_fini(&arena);
  free(text);
  return !error;
}
