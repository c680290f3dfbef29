/*
 * ff edit: changes the input or the start time of runs.
 */
#include "cli/control/change.h"

#include "base/json/json.h"

#include <stdlib.h>
#include <string.h>

struct edit {
  const char *input, *start_at;
  bool now, has_other_than_json;
  char *input_bytes;
  struct ff_edit_run_args args;
};

static const struct cli_option options[] = {
    CHANGE_ROWS,
    [OWN] = {"input", 0, "DATA", "new input: a string, @FILE, or - for standard input"},
    {"start-at", 0, "WHEN", "new start: a time, or a duration from now"},
    {"now", 0, NULL, "let the runs start now"},
    {NULL, 0, NULL, NULL},
};

static int take_option(struct change *change, const char *name, const char *value) {
  struct edit *edit = change->own;
  if (strcmp(name, "input") == 0) edit->input = value;
  else if (strcmp(name, "start-at") == 0) edit->start_at = value;
  else edit->now = true;
  return CLI_OK;
}

/* A duration counts from the store's time, which can differ from this machine's. */
static int parse_start(struct cli *cli, const char *text, struct ff_edit_run_args *args) {
  int64_t at = 0, delay_ms = 0;
  if (!cli_parse_time(text, &at))
    return cli_usage(cli, "--start-at expects a value such as 2h or 2031-05-06T09:00:00Z, got '%s'",
                     text);
  args->has_delay_ms = cli_parse_duration(*text == '+' ? text + 1 : text, &delay_ms) || at < 1;
  if (args->has_delay_ms) args->delay_ms = (uint64_t)delay_ms;
  else args->delay_until = at;
  return CLI_OK;
}

static bool is_json(struct ff_bytes input) {
  const struct json *value = NULL;
  struct arena arena;
  arena_init(&arena);
  bool is_valid = json_parse_nul(text_of(input.ptr, input.len), &arena, &value, NULL);
  arena_fini(&arena);
  return is_valid;
}

static bool has_json_input(struct cli *cli, struct ff_str id) {
  struct ff_read_execution_context_result run;
  if (ff_read_execution_context(cli->engine, FF_WITH(read_execution_context, .execution_id = id),
                                &run, NULL) != FF_OK)
    return false;
  bool has_json = run.input_payload.len && is_json(run.input_payload);
  ff_clear(&run);
  return has_json;
}

static int check_options(struct change *change) {
  struct edit *edit = change->own;
  struct cli *cli = change->cli;
  size_t size = 0;
  if (!edit->input && !edit->start_at && !edit->now)
    return cli_usage(cli, "edit expects --input, --start-at or --now");
  if (edit->start_at && edit->now)
    return cli_usage(cli, "--now cannot be combined with --start-at");
  if (edit->input && change->from_stdin && strcmp(edit->input, "-") == 0)
    return cli_usage(cli, "--input - cannot be combined with --stdin; use --input @FILE");
  edit->args.has_delay_ms = edit->now;
  int code = edit->start_at ? parse_start(cli, edit->start_at, &edit->args) : CLI_OK;
  if (code != CLI_OK || !edit->input) return code;
  code = cli_read_value(cli, "the input", edit->input, &edit->input_bytes, &size);
  edit->args.input_payload = (struct ff_bytes){edit->input_bytes, size};
  edit->has_other_than_json = code == CLI_OK && !is_json(edit->args.input_payload);
  return code;
}

static enum ff_rc apply_edit(struct change *change, size_t index, struct ff_error *error) {
  const struct edit *edit = change->own;
  struct ff_edit_run_args args = edit->args;
  struct ff_edit_run_result result;
  args.execution_id = ff_text(cli_change_id(change, index));
  bool loses_json = edit->has_other_than_json && has_json_input(change->cli, args.execution_id);
  enum ff_rc rc = ff_edit_run(change->cli->engine, &args, &result, error);
  if (rc != FF_OK) return rc;
  cli_change_print(change, "edit_run", index, "edited", &result);
  if (loses_json)
    cli_note(change->cli,
             "ff: warning: the input of run %s was JSON, but the new input is not valid JSON; "
             "a task that expects JSON will fail",
             cli_change_id(change, index));
  ff_clear(&result);
  return FF_OK;
}

static int run_edit(struct cli *cli, int argc, char **argv) {
  struct edit edit = {.args = FF_ARGS(edit_run)};
  struct change change = {.cli = cli,
                          .apply = apply_edit,
                          .done = "edited",
                          .moot = FF_CODE_execution_not_eligible,
                          .why = "they have started or cannot be edited",
                          .own = &edit,
                          .take_option = take_option,
                          .check_options = check_options};
  int code = cli_change_run(&change, "waiting,delayed,rate_limited,waiting_children", argc, argv);
  free(edit.input_bytes);
  return code;
}

const struct cli_verb cli_verb_edit = {
    .name = "edit",
    .summary = "change the input or start time of runs",
    .usage = "edit RUN... | --stdin | FILTER [OPTIONS]",
    .examples =
        "ff edit RUN --input '{\"id\":8}'\n"
        "ff edit RUN --start-at 2h\n"
        "ff edit RUN --now",
    .notes =
        "You can edit a run until it starts. It keeps its ID, key, signals and pause.\n"
        "You can also replace the input of an unsuccessful run before `ff retry`.\n"
        "A filter selects finished runs only if you add --status." BULK_NOTES,
    .options = options,
    .run = run_edit,
};
