/*
 * Translates a PostgreSQL connection string in keyword form into a URL: see database_url.h.
 */
#include "daemon/database_url.h"

#include <ctype.h>

static const char *skip_spaces(const char *at) {
  while (isspace((unsigned char)*at)) at++;
  return at;
}

/* Reads `key = value` or `key='a \'b\''`. Returns the start of the next pair, or NULL if the syntax is invalid. */
static const char *read_pair(const char *at, struct arena *arena, struct ff_pair *pair) {
  size_t len = 0;
  while (isalnum((unsigned char)at[len]) || at[len] == '_') len++;
  pair->key = text_of(at, len);
  at = skip_spaces(at + len);
  if (!len || *at != '=') return NULL;
  at = skip_spaces(at + 1);
  bool is_quoted = *at == '\'';
  char *value = arena_zalloc(arena, strlen(at) + 1), *end = value;
  for (at += is_quoted; *at && (is_quoted ? *at != '\'' : !isspace((unsigned char)*at)); at++) {
    if (*at == '\\' && at[1]) at++;
    *end++ = *at;
  }
  pair->value = ff_text(value);
  return is_quoted && !*at ? NULL : skip_spaces(at + is_quoted);
}

static void append_parameter(struct buffer *query, struct ff_pair pair) {
  buffer_printf(query, "%c" TEXT_FMT "=", query->len ? '&' : '?', TEXT_ARG(pair.key));
  for (const char *at = pair.value.ptr; *at; at++)
    if (isalnum((unsigned char)*at) || strchr("_.-", *at)) buffer_append_char(query, *at);
    else buffer_printf(query, "%%%02X", (unsigned char)*at);
}

/* In `host= password=x`, the host is "password=x". */
static const char *safe_to_show(const char *value) {
  return value && !strchr(value, '=') ? value : "";
}

bool connection_string_parse(const char *text, struct arena *arena, struct database_url *out) {
  const char *host = NULL, *database = NULL, *at = skip_spaces(text);
  struct buffer query;
  struct ff_pair pair;
  size_t count = 0;
  buffer_init(&query);
  for (; *at && (at = read_pair(at, arena, &pair)); count++) {
    if (text_equal_c(pair.key, "host")) host = pair.value.ptr;
    if (text_equal_c(pair.key, "dbname")) database = pair.value.ptr;
    append_parameter(&query, pair);
  }
  /* A single pair, such as `host=web-1/jobs.db`, can be a file name. */
  bool is_valid = at && (count > 1 ? host || database : database && !strpbrk(text, "./\\"));
  if (is_valid)
    *out = (struct database_url){
        "postgres", arena_printf(arena, "postgres:///%s", buffer_text(&query).ptr),
        arena_printf(arena, "postgres://%s/%s", safe_to_show(host), safe_to_show(database))};
  buffer_fini(&query);
  return is_valid;
}
