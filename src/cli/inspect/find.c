/*
 * Finds runs by the key that they were submitted with. Every command that accepts an ID also accepts a key, or an ID
 * prefix if no key matches.
 */
#include "cli/args.h"
#include "cli/output/out.h"
#include "cli/output/style.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

enum { UUID_LEN = 36 };

/* `{fp:N}:UUID`, `N.UUID`, or the UUID of a flow. */
bool cli_is_id(const char *word) {
  const char *dot = strchr(word, '.');
  if (word[0] == '{') return true;
  if (dot && strspn(word, "0123456789") == (size_t)(dot - word)) word = dot + 1;
  if (strlen(word) != UUID_LEN) return false;
  for (int i = 0; i < UUID_LEN; i++) {
    bool hyphen = i == 8 || i == 13 || i == 18 || i == 23;
    if (hyphen ? word[i] != '-' : !isxdigit((unsigned char)word[i])) return false;
  }
  return true;
}

enum ff_rc cli_find(struct ff_engine *engine, const char *namespace_, const char *key,
                    struct ff_find_executions_result *found, struct ff_error *error) {
  struct ff_find_executions_args args = FF_ARGS(find_executions);
  args.idempotency_key = ff_text(key);
  args.namespace_ = ff_text(namespace_);
  return ff_find_executions(engine, &args, found, error);
}

enum ff_rc cli_find_by_prefix(struct ff_engine *engine, const char *namespace_, const char *text,
                              struct ff_query_executions_result *found) {
  struct ff_query_executions_args args = FF_ARGS(query_executions);
  if (!*text || text[strspn(text, "0123456789abcdefABCDEF-.{p:}")]) return FF_VALIDATION;
  args.id_prefix = ff_text(text);
  args.namespace_ = ff_text(namespace_);
  return ff_query_executions(engine, &args, found, NULL);
}

/* The copy lives until the process exits, because commands use IDs after closing the store. */
static const char *retain_id(struct ff_str id) {
  static struct kept {
    struct kept *next;
    char id[FF_ID_MAX];
  } *all;
  struct kept *one = cli_alloc(sizeof *one);
  one->next = all;
  all = one;
  return cli_str(id, one->id, sizeof one->id);
}

static int say_unknown(const struct cli *cli, const char *key) {
  struct ff_error error = {
      .rc = FF_VALIDATION, .code = FF_CODE_invalid_input, .field = "execution_id"};
  snprintf(error.detail, sizeof error.detail,
           "no run has the key '%.100s', and it is not a run ID such as "
           "7.550e8400-e29b-41d4-a716-446655440000",
           key);
  return cli_fail(cli, &error);
}

/* The last 16 digits, such as 801e-9f84c618c84b, which only the search index can find. */
static void resolve_id_suffix(struct cli *cli, const char **id) {
  enum { ENDING_LEN = 17 };
  struct ff_search_args args = FF_ARGS(search);
  struct ff_search_result found;
  if (strlen(*id) != ENDING_LEN || (*id)[4] != '-' || (*id)[strspn(*id, "0123456789abcdef-")])
    return;
  args.words = ff_text(*id);
  if (ff_search(cli->engine, &args, &found, NULL) != FF_OK) return;
  const char *whole =
      found.executions.count == 1 ? found.executions.items[0].execution_id.text : "";
  if (*whole && strcmp(whole + strlen(whole) - ENDING_LEN, *id) == 0)
    *id = retain_id(ff_text(whole));
  ff_clear(&found);
}

static void print_candidate(struct ff_str id) {
  char shown[FF_ID_MAX];
  cli_str(id, shown, sizeof shown);
  fprintf(stderr, "    %s\n", cli_plain_ids(shown));
}

/* Leaves *id as it is if no run matches. */
static int resolve_prefix(struct cli *cli, const char **id) {
  struct ff_query_executions_result found;
  int code = CLI_OK;
  if (cli_find_by_prefix(cli->engine, cli->namespace_, *id, &found) != FF_OK) return CLI_OK;
  if (found.executions.count > 1) {
    code = cli_error(CLI_USAGE, "more than one run has an ID that starts with '%s', such as:", *id);
    for (size_t i = 0; i < found.executions.count; i++)
      print_candidate(ff_text(found.executions.items[i].execution_id.text));
  } else if (found.executions.count) {
    *id = retain_id(ff_text(found.executions.items[0].execution_id.text));
  } else {
    resolve_id_suffix(cli, id);
  }
  ff_clear(&found);
  return code;
}

/* alone: the command has no other runs to continue with. */
static int resolve_key(struct cli *cli, const char **id, bool alone) {
  struct ff_find_executions_result found;
  struct ff_error error = {0};
  const char *given = *id, *uuid = strpbrk(given, ".}");
  bool is_id = cli_is_id(given);
  if (is_id && uuid && strlen(uuid) > UUID_LEN + (*uuid == '}')) return CLI_OK;
  /* The command's own call will report a denied request or a mistyped ID. */
  if (cli_find(cli->engine, cli->namespace_, *id, &found, &error) != FF_OK)
    return !is_id && cli_exit_of(&error) == CLI_UNREACHABLE ? cli_fail_about(cli, given, &error)
                                                            : CLI_OK;
  int code = CLI_OK;
  if (found.execution_ids.count > 1) {
    code = cli_error(CLI_USAGE, "more than one run has the key '%s'; use one of these IDs:", *id);
    for (size_t i = 0; i < found.execution_ids.count; i++)
      print_candidate(found.execution_ids.items[i]);
  } else if (found.execution_ids.count) {
    *id = retain_id(found.execution_ids.items[0]);
  } else {
    code = resolve_prefix(cli, id);
    if (code == CLI_OK && *id == given && alone && !is_id) code = say_unknown(cli, given);
  }
  ff_clear(&found);
  return code;
}

int cli_take_key(struct cli *cli, const char **id) { return resolve_key(cli, id, false); }

int cli_open_execution(struct cli *cli, enum cli_access how, const char **id) {
  int code = cli_open_of(cli, how, *id);
  return code == CLI_OK && *id ? resolve_key(cli, id, true) : code;
}
