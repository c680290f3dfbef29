/*
 * A policy that somebody wrote by hand: a member that does not exist is refused, for it would do nothing.
 *
 * The engine rejects such fields too, but this check lists the valid names, and needs no store.
 */
#include "cli/args.h"
#include "cli/output/out.h"
#include "json.h"

#include <string.h>

enum { PATH_SIZE = 80, NAMES_SIZE = 512 };

/* What the i-th member of a policy is called below `path` ("" or "retry_policy."), up to the next dot; no text when it
 * is elsewhere. */
static struct ff_str name_below(const char *path, size_t i) {
  size_t count, len = strlen(path);
  const char *member = ff_policy_members(&count)[i];
  if (strncmp(member, path, len) != 0) return (struct ff_str){NULL, 0};
  return (struct ff_str){member + len, strcspn(member + len, ".")};
}

/* "max_retries, backoff, retryable_categories": members of one object stand together in the list. */
static void list_names(const char *path, char *out) {
  size_t count, used = 0;
  struct ff_str last = {NULL, 0};
  (void)ff_policy_members(&count);
  out[0] = '\0';
  for (size_t i = 0; i < count && used < NAMES_SIZE; i++) {
    struct ff_str name = name_below(path, i);
    if (!name.len || text_equal(name, last)) continue;
    used += (size_t)snprintf(out + used, NAMES_SIZE - used, "%s%.*s", used ? ", " : "",
                             FF_SHOW(name));
    last = name;
  }
}

/* The member of that name in another object, NULL when there is none. */
static const char *find_elsewhere(struct ff_str name) {
  size_t count;
  const char *const *members = ff_policy_members(&count);
  for (size_t i = 0; i < count; i++) {
    const char *dot = strrchr(members[i], '.');
    if (dot && text_equal(ff_text(dot + 1), name)) return members[i];
  }
  return NULL;
}

static int refuse(const struct cli *cli, const char *path, struct ff_str name) {
  char names[NAMES_SIZE];
  const char *meant = find_elsewhere(name);
  if (name.len > 64) name.len = 64;
  list_names(path, names);
  return cli_usage(cli, "unknown policy field \"%s%.*s\"%s%s%s; expected one of %s", path,
                   FF_SHOW(name), meant ? " (did you mean " : "", meant ? meant : "",
                   meant ? "?)" : "", names);
}

/* Is there such a member below the path? name NULL: any at all? */
static bool exists(const char *path, const struct ff_str *name) {
  size_t count;
  (void)ff_policy_members(&count);
  for (size_t i = 0; i < count; i++) {
    struct ff_str found = name_below(path, i);
    if (found.len && (!name || text_equal(found, *name))) return true;
  }
  return false;
}

/* Objects where none belongs are left to the engine, which names them. */
static int check(const struct cli *cli, const struct json *value, const char *path) {
  bool is_object = value->type == JSON_OBJECT;
  int code = CLI_OK;
  for (const struct json *m = value->first; m && code == CLI_OK; m = m->next) {
    char inner[PATH_SIZE];
    if (is_object && !exists(path, &m->key)) return refuse(cli, path, m->key);
    snprintf(inner, sizeof inner, "%s%.*s.", path, FF_SHOW(m->key));
    if (!is_object) code = check(cli, m, path);
    else if (exists(inner, NULL)) code = check(cli, m, inner);
  }
  return code;
}

int cli_check_policy(const struct cli *cli, struct ff_str policy) {
  struct arena arena = {0};
  struct json_error error;
  const struct json *value = cli_json_parse(&arena, policy.ptr, policy.len, &error);
  int code = value ? check(cli, value, "") : CLI_OK;
  arena_fini(&arena);
  return code;
}
