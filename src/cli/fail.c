/*
 * Everything said on standard error, and the exit code each error stands for.
 *
 * Errors are never silenced by -q; texts that came from a store, a file or the command line are shown without control
 * characters and without what could be a token or a secret: a long run of hex digits (H-18).
 */
#include "out.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

int cli_exit_of(const struct ff_error *error) {
  if (error->code == FF_CODE_unauthorized) return CLI_AUTH;
  switch (error->rc) {
  case FF_OK: return CLI_OK;
  case FF_NOT_FOUND: return CLI_MISSING;
  case FF_CONFIG: return CLI_USAGE;
  case FF_TRANSPORT:
  case FF_UNAVAILABLE:
  case FF_RESOURCE_EXHAUSTED:
  case FF_TIMEOUT:
  case FF_DISCONNECTED:
  case FF_NO_MEMORY: return CLI_UNREACHABLE;
  default: return CLI_REFUSED;
  }
}

/* What a person can do about it; NULL when the detail says all. */
static const char *hint_of(const struct cli *cli, const struct ff_error *error) {
  enum ff_code code = error->code;
  char path[4096];
  bool of_file = code == FF_CODE_store_busy || code == FF_CODE_store_read_only;
  if (of_file && !cli_store_path(cli, path, sizeof(path))) return NULL;
  if (strcmp(error->field, "from_step") == 0)
    return "ff replay EID runs failed steps again: with --from STEP [--from-key KEY] that one and "
           "what was begun behind it, with --fresh all, with --keep none";
  switch (code) {
  case FF_CODE_store_busy:
    return "one process owns a SQLite file and shares it or not: stop it, or only read (get, list, "
           "events, result, wait do), or use another --url";
  case FF_CODE_store_read_only:
    return "the file can only be read here; check its permissions and ?mode=ro in --url";
  case FF_CODE_store_full: return "make room for it there; nothing that was acknowledged is lost";
  case FF_CODE_schema_too_new: return "a newer ff wrote this file: use that version";
  case FF_CODE_requires_dev_mode:
    return "set FF_DEV_MODE=1 to consent to a store that can lose acknowledged work";
  case FF_CODE_execution_not_found:
    return "an id looks like {fp:7}:550e8400-e29b-41d4-a716-446655440000; is --url the store it "
           "was made in?";
  case FF_CODE_handle_from_other_backend:
    return "the handle belongs to another store; is --url the one where the work was claimed?";
  case FF_CODE_execution_not_terminal: return "only ended executions can be replayed; see ff get";
  case FF_CODE_invalid_blocking_reason:
    return "ff why says what keeps it from running; ff release-hold lifts what ff hold did";
  case FF_CODE_lane_not_accepting: return "ff lanes resume LANE lets it accept work again";
  case FF_CODE_unauthorized:
    return "the token of a server is $FF_API_TOKEN, or that of a profile: ff help profiles";
  case FF_CODE_config:
    return error->field[0] ? "see ff help for --url and the options of this verb" : NULL;
  default: return NULL;
  }
}

#define HEX_DIGITS "0123456789abcdefABCDEF"
#define HEX_RUN_MAX 32 /* a uuid without its hyphens */

static void print_clean(const char *text) {
  char *copy = cli_clean_copy(text);
  for (const char *at = copy; *at;) {
    size_t run = strspn(at, HEX_DIGITS);
    size_t step = run ? run : 1;
    if (run > HEX_RUN_MAX) fprintf(stderr, "<REDACTED:len=%zu>", run);
    else fwrite(at, 1, step, stderr);
    at += step;
  }
  free(copy);
}

static void print_formatted(const char *format, va_list values)
    __attribute__((format(printf, 1, 0)));
static void print_formatted(const char *format, va_list values) {
  char *text = cli_formatted(format, values);
  print_clean(text);
  free(text);
}

/* Where it was looked for: often it is in another store. */
static const char *looked_into(const struct cli *cli, char *out, size_t out_size) {
  return cli->looked_into ? cli->looked_into : cli_url_shown(cli, out, out_size);
}

/* A value that was cut to fit an error's context, or that would be redacted, makes a wrong command. */
static bool is_shown_whole(const char *value) {
  for (const char *at = value; *at; at++)
    if (strspn(at, HEX_DIGITS) > HEX_RUN_MAX) return false;
  return strlen(value) + 1 < sizeof((struct ff_error_context){0}).value;
}

/* The replay that a refusal suggests, to be copied. */
static void print_replay(const char *id, const struct ff_error *error) {
  const char *step = ff_error_context_get(error, "from_step");
  const char *key = ff_error_context_get(error, "from_key");
  char quoted[3][300], line[1000];
  if (!id || !step || !is_shown_whole(step) || (key && !is_shown_whole(key))) return;
  snprintf(line, sizeof line, "    ff replay %s --from %s%s%s",
           cli_quoted(id, quoted[0], sizeof quoted[0]),
           cli_quoted(step, quoted[1], sizeof quoted[1]), key ? " --from-key " : "",
           key ? cli_quoted(key, quoted[2], sizeof quoted[2]) : "");
  print_clean(line);
  fputc('\n', stderr);
}

int cli_fail_about(const struct cli *cli, const char *subject, const struct ff_error *error) {
  fflush(stdout);
  fprintf(stderr, "ff: %s", ff_code_name(error->code));
  if (error->detail[0]) {
    fputs(": ", stderr);
    print_clean(error->detail);
  }
  if (subject && *subject) {
    fputs(" (", stderr);
    print_clean(subject);
    fputc(')', stderr);
  }
  if (error->field[0]) {
    fputs(" [field ", stderr);
    print_clean(error->field);
    fputc(']', stderr);
  }
  for (uint32_t i = 0; i < error->context_count && i < FF_ERROR_CONTEXT_MAX; i++) {
    if (!error->context[i].value[0]) continue;
    fputs(" [", stderr);
    print_clean(error->context[i].key);
    fputc(' ', stderr);
    print_clean(error->context[i].value);
    fputc(']', stderr);
  }
  fputc('\n', stderr);
  const char *hint = hint_of(cli, error);
  if (hint) fprintf(stderr, "    hint: %s\n", hint);
  print_replay(subject, error);
  if (error->rc == FF_NOT_FOUND && cli->engine) {
    char url[4200];
    fputs("    looked into ", stderr);
    print_clean(looked_into(cli, url, sizeof url));
    fputc('\n', stderr);
  }
  return cli_exit_of(error);
}

int cli_fail(const struct cli *cli, const struct ff_error *error) {
  return cli_fail_about(cli, NULL, error);
}

int cli_usage(const struct cli *cli, const char *format, ...) {
  fflush(stdout);
  fputs("ff: usage: ", stderr);
  va_list values;
  va_start(values, format);
  print_formatted(format, values);
  va_end(values);
  bool own = cli->verb && strcmp(cli->verb->name, "help") != 0;
  fprintf(stderr, "\n    hint: ff help%s%s shows how\n", own ? " " : "",
          own ? cli->verb->name : "");
  return CLI_USAGE;
}

int cli_missing(const struct cli *cli, const char *execution_id) {
  char url[4200];
  return cli_error(CLI_MISSING, "execution_not_found: there is no execution %s in %s", execution_id,
                   looked_into(cli, url, sizeof url));
}

void cli_none(const struct cli *cli, const char *what) {
  char url[4200];
  if (!cli->watch && cli->format == CLI_TABLE)
    cli_note(cli, "ff: note: no %s in %s", what, looked_into(cli, url, sizeof url));
}

int cli_error(int code, const char *format, ...) {
  fflush(stdout);
  fputs("ff: ", stderr);
  va_list values;
  va_start(values, format);
  print_formatted(format, values);
  va_end(values);
  fputc('\n', stderr);
  return code;
}

__attribute__((format(printf, 1, 0))) static void say(const char *format, va_list values) {
  char *text = cli_formatted(format, values);
  fflush(stdout);
  fprintf(stderr, "%s\n", text);
  free(text);
}

void cli_note(const struct cli *cli, const char *format, ...) {
  va_list values;
  va_start(values, format);
  if (!cli->quiet) say(format, values);
  va_end(values);
}

void cli_partial(const struct cli *cli, bool asked, const char *format, ...) {
  va_list values;
  va_start(values, format);
  if (!cli->quiet || !asked) say(format, values);
  va_end(values);
}

int cli_confirm(const struct cli *cli, const char *format, ...) {
  if (cli->yes) return CLI_OK;
  va_list values;
  va_start(values, format);
  char *question = cli_formatted(format, values);
  va_end(values);
  bool asks = isatty(STDIN_FILENO);
  if (asks) fprintf(stderr, "%s? [y/N] ", question);
  else cli_usage(cli, "%s: give --yes (there is no terminal to ask on)", question);
  free(question);
  if (!asks) return CLI_USAGE;
  char answer[16];
  if (fgets(answer, sizeof(answer), stdin) && (answer[0] == 'y' || answer[0] == 'Y')) return CLI_OK;
  return cli_error(CLI_REFUSED, "not confirmed, nothing was changed");
}
