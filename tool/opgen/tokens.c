/*
 * Tokens, memory and errors: the parts that the readers of structs and operations share.
 */
#include "opgen.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

/* Precedes each block of a model. */
union allocation {
  union allocation *next;
  max_align_t alignment;
};

void *model_allocate(struct model *model, size_t size) {
  union allocation *block = calloc(1, sizeof *block + size);
  if (!block) {
    fputs("opgen: out of memory\n", stderr);
    exit(1);
  }
  block->next = model->allocations;
  model->allocations = block;
  return block + 1;
}

void model_free(struct model *model) {
  while (model->allocations) {
    union allocation *block = model->allocations;
    model->allocations = block->next;
    free(block);
  }
}

const char *model_format(struct model *model, const char *format, ...) {
  va_list values;
  va_start(values, format);
  size_t size = (size_t)vsnprintf(NULL, 0, format, values) + 1;
  va_end(values);
  char *text = model_allocate(model, size);
  va_start(values, format);
  vsnprintf(text, size, format, values);
  va_end(values);
  return text;
}

void model_fail(struct model *model, const struct token *at, const char *format, ...) {
  va_list values;
  char problem[512];
  va_start(values, format);
  vsnprintf(problem, sizeof problem, format, values);
  va_end(values);
  exit_with_error(model_format(model, "%s:%d: error: %s", at->path, at->line, problem));
}

static bool is_name_character(char c) { return isalnum((unsigned char)c) || c == '_'; }

/* Skips white space and comments, and updates the line and the directive flag of `place`. */
static const char *skip_space(struct model *model, const char *at, struct token *place) {
  for (;;) {
    const char *end = at + 1;
    if (at[0] == '/' && at[1] == '*') {
      for (end = at + 2; end[0] != '*' || end[1] != '/'; end++)
        if (!*end) model_fail(model, place, "this comment has no closing */");
      end += 2;
    } else if (at[0] == '/' && at[1] == '/') {
      while (*end && *end != '\n') end++;
    } else if (at[0] == '\\' && (at[1] == '\n' || (at[1] == '\r' && at[2] == '\n'))) {
      end = at + (at[1] == '\n' ? 2 : 3);
    } else if (at[0] == '\n') {
      place->in_directive = false;
    } else if (!isspace((unsigned char)at[0])) {
      return at;
    }
    for (; at < end; at++) place->line += *at == '\n';
  }
}

static const char *token_end(struct model *model, const char *at, const struct token *place) {
  if (*at == '"') {
    for (at++; *at != '"'; at++) {
      if (*at == '\\') at++;
      if (!*at || *at == '\n') model_fail(model, place, "this string has no closing quote");
    }
    return at + 1;
  }
  if (!is_name_character(*at)) return *at ? at + 1 : at;
  while (is_name_character(*at)) at++;
  return at;
}

/* The last token is its own successor, so looking ahead is always safe. */
const struct token *tokenize(struct model *model, const struct input *input) {
  struct token place = {.path = input->path, .line = 1}, head = {0}, *last = &head;
  const char *at = input->text;
  do {
    at = skip_space(model, at, &place);
    const char *end = token_end(model, at, &place);
    size_t length = (size_t)(end - at);
    struct token *token = model_allocate(model, sizeof *token + length + 1);
    place.in_directive = *at == '#' || (place.in_directive && *at);
    *token = place;
    token->text = memcpy(token + 1, at, length);
    last->next = token->next = token;
    last = token;
    at = end;
  } while (*last->text);
  return head.next;
}

bool token_is(const struct token *token, const char *text) {
  return strcmp(token->text, text) == 0;
}

bool token_is_name(const struct token *token) { return is_name_character(*token->text); }

bool token_accept(const struct token **cursor, const char *text) {
  if (!token_is(*cursor, text)) return false;
  *cursor = (*cursor)->next;
  return true;
}

void token_expect(struct model *model, const struct token **cursor, const char *text) {
  if (!token_accept(cursor, text))
    model_fail(model, *cursor, "expected `%s` but found `%s`", text, (*cursor)->text);
}

const struct token *token_expect_name(struct model *model, const struct token **cursor) {
  const struct token *name = *cursor;
  if (!token_is_name(name)) model_fail(model, name, "expected a name but found `%s`", name->text);
  *cursor = name->next;
  return name;
}

bool ends_with(const char *text, const char *suffix) {
  size_t length = strlen(text), suffix_length = strlen(suffix);
  return length >= suffix_length && strcmp(text + length - suffix_length, suffix) == 0;
}

const char *next_word(struct model *model, const char **list) {
  const char *word = *list + strspn(*list, " ");
  size_t length = strcspn(word, " ");
  *list = word + length;
  return length ? memcpy(model_allocate(model, length + 1), word, length) : NULL;
}
