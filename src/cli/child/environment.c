/*
 * Builds a command's environment: the variables that we set for it, then the inherited ones.
 */
#include "cli/args.h"
#include "child.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* These describe an enclosing command, so they would be wrong for this one. */
static const char *const others[] = {
    "FF_RUN_",  "FF_TAG_",  "FF_ATTEMPT=", "FF_STEP=", "FF_RESULTS=", "FF_EXECUTION_ID=",
    "FF_KIND=", "FF_LANE=", "FF_FLOW_ID=", "FF_TASK=", "FF_STEP_KEY="};

static void put(struct child_environment *e, size_t at, char *text) {
  if (at == e->capacity) {
    size_t capacity = e->capacity ? 2 * e->capacity : 64;
    char **all = arena_zalloc(e->arena, capacity * sizeof *all);
    if (e->used) memcpy(all, e->all, e->used * sizeof *all);
    e->all = all;
    e->capacity = capacity;
  }
  e->all[at] = text;
  if (at == e->used) e->used++;
}

/* Returns the index of "NAME=…" among the first `count` variables, or `count` if it is missing. */
static size_t find(const struct child_environment *e, const char *text, size_t count) {
  size_t name = strcspn(text, "=") + 1, at = 0;
  while (at < count && strncmp(e->all[at], text, name) != 0) at++;
  return at;
}

void child_environment_set(struct child_environment *e, const char *prefix, struct ff_str name,
                           struct ff_str value) {
  size_t len = strlen(prefix);
  char *text = arena_zalloc(e->arena, len + name.len + value.len + 2);
  memcpy(text, prefix, len);
  for (size_t i = 0; i < name.len; i++)
    text[len++] = !*prefix || isalnum((unsigned char)name.ptr[i]) ? name.ptr[i] : '_';
  text[len++] = '=';
  if (value.len) memcpy(text + len, value.ptr, value.len);
  text[len + value.len] = '\0';
  put(e, find(e, text, e->used), text);
}

void child_environment_add_path(struct child_environment *e, const char *folder) {
  char usual[256];
  size_t at = find(e, "PATH=", e->used);
  const char *path = at < e->used ? e->all[at] + strlen("PATH=") : getenv("PATH");
  if (!path) {
    confstr(_CS_PATH, usual, sizeof usual);
    path = usual;
  }
  size_t size = strlen(folder) + strlen(path) + 2;
  char *all = arena_zalloc(e->arena, size);
  snprintf(all, size, "%s:%s", folder, path);
  child_environment_set(e, "", ff_text("PATH"), ff_text(all));
}

void child_environment_inherit(struct child_environment *e, const struct cli *cli) {
  extern char **environ;
  size_t own = e->used;
  for (char **at = environ; *at; at++) {
    size_t i = 0;
    while (i < CLI_COUNT(others) && strncmp(*at, others[i], strlen(others[i])) != 0) i++;
    if (i == CLI_COUNT(others) && find(e, *at, own) == own && !cli_holds_token(cli, *at))
      put(e, e->used, *at);
  }
  put(e, e->used, NULL);
}
