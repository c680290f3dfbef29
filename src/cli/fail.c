/*
 * Everything said on standard error, and the exit code each error stands for.
 *
 * Errors are never silenced by -q; texts that came from a store, a file or the command line are shown without control
 * characters and without what could be a token or a secret: a long run of hex digits (H-18).
 */
#include "base/net/password.h"
#include "cli/output/out.h"
#include "cli/output/style.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define SERVICE_SETTINGS "/etc/default/flowfabric" /* the Debian package saves its token there */

int cli_exit_of(const struct ff_error *error) {
  if (error->code == FF_CODE_unauthorized || error->code == FF_CODE_forbidden) return CLI_AUTH;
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

/* For the errors whose released responses have no message. */
static const char *default_message(const struct cli *cli, const struct ff_error *error) {
  const char *phase = ff_error_context_get(error, "lifecycle_phase");
  const char *verb = cli->verb ? cli->verb->name : "";
  switch (error->code) {
  case FF_CODE_execution_not_terminal: return "the run has not finished";
  case FF_CODE_execution_not_active:
    return phase && strcmp(phase, "terminal") == 0 ? "the run has already finished"
                                                   : "the run is not running";
  case FF_CODE_execution_not_eligible:
    if (strcmp(verb, "release-hold") == 0) return "the run is not on hold";
    if (strcmp(verb, "unblock") == 0) return "the run is not blocked for this reason";
    if (strcmp(verb, "call") == 0) return "the run's status does not allow this operation";
    return "the run must be queued and ready to start";
  case FF_CODE_execution_not_suspended: return "the run is not suspended";
  case FF_CODE_already_suspended: return "the run is already suspended";
  case FF_CODE_not_runnable: return "the run is not waiting to start";
  case FF_CODE_deps_not_satisfied: return "the run is still waiting for its dependencies";
  case FF_CODE_not_blocked_by_deps: return "the run is not waiting for dependencies";
  case FF_CODE_target_not_signalable: return "the run cannot receive a signal now";
  case FF_CODE_waitpoint_not_found: return "the waitpoint does not exist";
  case FF_CODE_waitpoint_closed: return "the waitpoint no longer accepts signals";
  case FF_CODE_pending_waitpoint_expired: return "the waitpoint has expired";
  case FF_CODE_missing_token: return "the waitpoint's token is required";
  case FF_CODE_invalid_token: return "the token is not valid for this waitpoint";
  case FF_CODE_stale_lease: return "the lease is no longer the run's current lease";
  case FF_CODE_lease_expired: return "the worker's lease has expired";
  case FF_CODE_lease_revoked: return "the worker's lease was revoked";
  case FF_CODE_stream_closed: return "the stream is closed";
  default: return NULL;
  }
}

/* What a person can do about it; NULL when the detail says all. */
static const char *hint_of(const struct cli *cli, const struct ff_error *error) {
  enum ff_code code = error->code;
  char path[4096];
  bool of_file = code == FF_CODE_store_busy || code == FF_CODE_store_read_only;
  if (of_file && !cli_store_path(cli, path, sizeof(path))) return NULL;
  if (strcmp(error->field, "from_step") == 0)
    return "use `ff retry RUN` with --from STEP [--from-key KEY] to repeat a step and all later "
           "steps, --fresh to repeat all steps, or --keep to repeat none";
  const char *reason = ff_error_context_get(error, "reason");
  if (code == FF_CODE_replay_not_allowed && reason && strcmp(reason, "completed") != 0)
    return "check the plan with `ff retry RUN --dry-run`, and use --force to retry the run anyway";
  switch (code) {
  case FF_CODE_timeout:
    if (!strstr(error->detail, "no response within") || strstr(error->detail, "last error"))
      return NULL;
    return "the server is slow, or its store is unavailable; run `ff doctor` for the cause";
  case FF_CODE_transport:
    if (!cli_store_is_database(cli) || ff_error_context_get(error, "shard")) return NULL;
    return "the store is unavailable; check that the database is running and reachable, and that "
           "its URL is correct";
  case FF_CODE_store_busy:
    if (cli->verb && strcmp(cli->verb->name, "move") == 0) return NULL;
    return "this command can't share the SQLite file with its owner. Stop that process, or use a "
           "different --url, such as the owner's HTTP address. Read-only commands such as get, "
           "list and wait still work";
  case FF_CODE_store_read_only:
    return "the file is read-only. Check its permissions, and check that --url does not include "
           "?mode=ro";
  case FF_CODE_max_replays_exhausted:
    return "use `ff retry RUN --force` to retry the run anyway";
  case FF_CODE_store_full:
    return "free some space in the store. No acknowledged work has been lost";
  case FF_CODE_schema_too_new:
    return "this store was written by a newer version of ff. Upgrade ff to use it";
  case FF_CODE_requires_dev_mode:
    return "this store can lose acknowledged work. Set FF_DEV_MODE=1 to use it anyway";
  case FF_CODE_execution_not_found:
    return "check that --url points to the store that the run was submitted to. A run ID looks "
           "like 7.550e8400-e29b-41d4-a716-446655440000";
  case FF_CODE_handle_from_other_backend:
    return "the handle belongs to another store. Check that --url points to the store where the "
           "run was claimed";
  case FF_CODE_execution_not_terminal:
    return "only finished runs can be retried. Use `ff get RUN` to check the state";
  case FF_CODE_execution_not_eligible: return "use `ff why RUN` to see the run's status";
  case FF_CODE_invalid_blocking_reason:
    return "use `ff why RUN` to see what is blocking the run. If the run is on hold, use `ff "
           "release-hold RUN`";
  case FF_CODE_duplicate_run:
    if (!cli->verb || strcmp(cli->verb->name, "submit") != 0) return NULL;
    return strstr(error->detail, "on_conflict") ? "pass --on-conflict replace" : NULL;
  case FF_CODE_lane_not_accepting:
    return "run `ff queues resume QUEUE` to make the queue accept new runs";
  case FF_CODE_unauthorized:
    if (strstr(error->detail, "lacks the scope"))
      return "the token is valid. Add this scope to it, or use a token that has the scope";
    if (strstr(error->detail, "FF_API_TOKEN")) return NULL;
    if (access(SERVICE_SETTINGS, F_OK) == 0)
      return "set FF_API_TOKEN; the service's token is in " SERVICE_SETTINGS;
    return "set FF_API_TOKEN to a token for this server, or use a profile (see `ff help profiles`)";
  case FF_CODE_config:
    return error->field[0] ? "check --url and the other options (see `ff help options`)" : NULL;
  default: return NULL;
  }
}

#define HEX_DIGITS "0123456789abcdefABCDEF"
#define HEX_RUN_MAX 32 /* a uuid without its hyphens */

static void print_clean(const char *text) {
  char *copy = cli_clean_copy(text);
  password_strip_message(copy);
  cli_plain_ids(copy);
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

static bool is_retry_or_rerun(const struct cli *cli) {
  const char *name = cli->verb ? cli->verb->name : "";
  return strcmp(name, "retry") == 0 || strcmp(name, "rerun") == 0;
}

/* The replay that a refusal suggests, to be copied. */
static void print_replay(const struct cli *cli, const char *id, const struct ff_error *error,
                         unsigned long count) {
  const char *step = ff_error_context_get(error, "from_step");
  const char *key = ff_error_context_get(error, "from_key");
  char quoted[3][300], line[1000], shown[FF_ID_MAX];
  const char *verb = is_retry_or_rerun(cli) ? cli->verb->name : "replay";
  bool suggests_fresh = id && ff_error_context_get(error, "fresh");
  if (suggests_fresh) {
    if (step) fputs("    If earlier steps were undone:\n", stderr);
    snprintf(line, sizeof line, "    ff %s %s --fresh%s", verb,
             cli_quoted(cli_id(id, shown), quoted[0], sizeof quoted[0]),
             ff_error_context_get(error, "force") ? " --force" : "");
    print_clean(line);
    fputc('\n', stderr);
  }
  if (!id || !step || !is_shown_whole(step) || (key && !is_shown_whole(key))) return;
  if (suggests_fresh) fputs("    If nothing was undone:\n", stderr);
  if (count)
    fprintf(stderr, "    To repeat %lu step%s from the failure on:\n", count,
            count == 1 ? "" : "s");
  snprintf(line, sizeof line, "    ff %s %s --from %s%s%s", verb,
           cli_quoted(cli_id(id, shown), quoted[0], sizeof quoted[0]),
           cli_quoted(step, quoted[1], sizeof quoted[1]), key ? " --from-key " : "",
           key ? cli_quoted(key, quoted[2], sizeof quoted[2]) : "");
  print_clean(line);
  fputc('\n', stderr);
}

static void print_failed_steps(const struct cli *cli, const char *id, unsigned long count) {
  char quoted[300], shown[FF_ID_MAX];
  fprintf(stderr, "    To repeat only %lu failed or undone step%s:\n",
          count, count == 1 ? "" : "s");
  fprintf(stderr, "    ff %s ", cli->verb->name);
  print_clean(cli_quoted(cli_id(id, shown), quoted, sizeof quoted));
  fputs(" --failed-steps\n", stderr);
}

/* Prints the commands that a rejected retry suggests, the most suitable first. */
static void print_retries(const struct cli *cli, const char *id, const struct ff_error *error) {
  const char *repeats = ff_error_context_get(error, "repeats"); /* "from_step=9 failed_steps=1" */
  bool has_counts = is_retry_or_rerun(cli) && id && repeats && strchr(repeats, '=');
  bool is_preferred = ff_error_context_get(error, "failed_steps") != NULL;
  unsigned long from_count = has_counts ? strtoul(strchr(repeats, '=') + 1, NULL, 10) : 0;
  unsigned long failed_count = has_counts ? strtoul(strrchr(repeats, '=') + 1, NULL, 10) : 0;
  if (has_counts && is_preferred) print_failed_steps(cli, id, failed_count);
  else if (has_counts)
    fprintf(stderr, "    --failed-steps repeats %lu, but is safe only if no step undid another.\n",
            failed_count);
  print_replay(cli, id, error, from_count);
}

int cli_fail_about(const struct cli *cli, const char *subject, const struct ff_error *error) {
  struct ff_error unknown_key = {.rc = FF_NOT_FOUND,
                                 .code = FF_CODE_execution_not_found,
                                 .detail = "no run has this ID or key"};
  if (subject && strcmp(error->field, "execution_id") == 0 &&
      text_starts_with(ff_text(error->detail), "MissingTag"))
    error = &unknown_key;
  fflush(stdout);
  fprintf(stderr, "ff: %s", ff_code_name(error->code));
  const char *message = error->detail[0] ? error->detail : default_message(cli, error);
  if (message) {
    fputs(": ", stderr);
    if (error->field[0] && text_starts_with(ff_text(message), "must be at most")) {
      print_clean(error->field);
      fputc(' ', stderr);
    }
    print_clean(message);
  }
  if (subject && *subject) {
    fputs(" (", stderr);
    print_clean(subject);
    fputc(')', stderr);
  }
  /* The hint and the suggested commands give this field and its context as options. */
  bool is_retry_option = strcmp(error->field, "from_step") == 0;
  if (error->field[0] && !is_retry_option) {
    fputs(" [field ", stderr);
    print_clean(error->field);
    fputc(']', stderr);
  }
  for (uint32_t i = 0; i < error->context_count && i < FF_ERROR_CONTEXT_MAX; i++) {
    if (!error->context[i].value[0] || is_retry_option) continue;
    fputs(" [", stderr);
    print_clean(error->context[i].key);
    fputc(' ', stderr);
    print_clean(error->context[i].value);
    fputc(']', stderr);
  }
  fputc('\n', stderr);
  const char *hint = hint_of(cli, error);
  if (hint) fprintf(stderr, "    hint: %s\n", hint);
  print_retries(cli, subject, error);
  if (error->rc == FF_NOT_FOUND && cli->engine) {
    char url[4200];
    fputs("    searched ", stderr);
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
  fprintf(stderr, "\n    hint: run `ff help%s%s` for usage\n", own ? " " : "",
          own ? cli->verb->name : "");
  return CLI_USAGE;
}

int cli_unknown_subcommand(const struct cli *cli, const char *name) {
  return cli_usage(cli, "unknown subcommand '%s'; expected one of: %s", name, cli->verb->words);
}

int cli_missing(const struct cli *cli, const char *execution_id) {
  char url[4200];
  return cli_error(CLI_MISSING, "execution_not_found: run %s was not found in %s", execution_id,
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
  fprintf(stderr, "%s\n", cli_plain_ids(text));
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
  if (asks) fprintf(stderr, "%s? [y/N] ", cli_plain_ids(question));
  else
    cli_usage(cli, "pass --yes to %s (standard input is not a terminal, so ff cannot ask)",
              question);
  free(question);
  if (!asks) return CLI_USAGE;
  char answer[16];
  if (fgets(answer, sizeof(answer), stdin) && (answer[0] == 'y' || answer[0] == 'Y')) return CLI_OK;
  return cli_error(CLI_REFUSED, "not confirmed; nothing was changed");
}
