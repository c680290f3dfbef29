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

enum ff_rc cli_resolve_run(struct ff_engine *engine, const char *namespace_, const char *name,
                           bool exact, struct ff_id *id, struct ff_error *error) {
  struct ff_resolve_run_args args = *FF_WITH(resolve_run, .run = ff_text(name),
                                             .namespace_ = ff_text(namespace_), .exact = exact);
  struct ff_resolve_run_result found;
  enum ff_rc rc = ff_resolve_run(engine, &args, &found, error);
  if (rc != FF_OK) return rc;
  *id = found.execution_id;
  ff_clear(&found);
  return FF_OK;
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

/* alone: the command has no other runs to continue with. */
static int resolve_key(struct cli *cli, const char **id, bool alone) {
  struct ff_id found;
  struct ff_error error = {0};
  const char *given = *id, *uuid = strpbrk(given, ".}");
  bool is_id = cli_is_id(given);
  if (is_id && uuid && strlen(uuid) > UUID_LEN + (*uuid == '}')) return CLI_OK;
  if (cli_resolve_run(cli->engine, cli->namespace_, given, false, &found, &error) == FF_OK) {
    *id = retain_id(ff_text(found.text));
    return CLI_OK;
  }
  if (error.rc == FF_NOT_FOUND) {
    resolve_id_suffix(cli, id);
    return *id == given && alone && !is_id ? cli_fail(cli, &error) : CLI_OK;
  }
  if (error.code == FF_CODE_invalid_input) {
    error.field[0] = '\0';
    (void)cli_fail(cli, &error);
    return CLI_USAGE;
  }
  /* The command's own call will report a denied request or a mistyped ID. */
  return !is_id && cli_exit_of(&error) == CLI_UNREACHABLE ? cli_fail_about(cli, given, &error)
                                                          : CLI_OK;
}

int cli_take_key(struct cli *cli, const char **id) { return resolve_key(cli, id, false); }

int cli_open_execution(struct cli *cli, enum cli_access how, const char **id) {
  int code = cli_open_of(cli, how, *id);
  return code == CLI_OK && *id ? resolve_key(cli, id, true) : code;
}
