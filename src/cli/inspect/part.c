/*
 * ff state, input and tags: one part of an execution, for scripts and for operators.
 */
#include "cli/args.h"
#include "cli/operation.h"
#include "cli/output/out.h"
#include "cli/output/terminal.h"

#include <string.h>

/* ---- state ---- */

static int run_state(struct cli *cli, int argc, char **argv) {
  struct ff_error error = {0};
  struct ff_read_execution_state_args call = FF_ARGS(read_execution_state);
  struct ff_read_execution_state_result found;
  const char *id;
  int code = cli_open_for_one(cli, argc, argv, &id);
  if (code != CLI_OK || !id) return code;
  call.execution_id = ff_text(id);
  if (ff_read_execution_state(cli->engine, &call, &found, &error) != FF_OK)
    return cli_fail_about(cli, id, &error);
  const char *quote = cli->format == CLI_TABLE ? "" : "\"";
  if (found.outcome == FF_outcome_none) code = cli_missing(cli, id);
  else printf("%s%s%s\n", quote, ff_word(FF_WORD_public_state, found.public_state), quote);
  ff_clear(&found);
  return code;
}

const struct cli_verb cli_verb_state = {
    .name = "state",
    .summary = "print the state of a run as one word",
    .usage = "state RUN",
    .examples = "[ \"$(ff state RUN)\" = completed ]",
    .notes = "Prints the low-level state, such as waiting or active. `ff get` shows the\n"
             "status, such as queued or running.",
    .run = run_state,
    .watches = true,
};

/* ---- input ---- */

static const struct cli_option input_options[] = {CLI_RAW_OPTION, {NULL, 0, NULL, NULL}};

/* read_execution_context has one error code for a missing run and for a malformed ID. */
static bool is_missing(struct cli *cli, const char *id) {
  struct ff_read_execution_state_args call = {FF_SIZES(read_execution_state), ff_text(id)};
  struct ff_read_execution_state_result found;
  if (ff_read_execution_state(cli->engine, &call, &found, NULL) != FF_OK) return false;
  bool missing = found.outcome == FF_outcome_none;
  ff_clear(&found);
  return missing;
}

static int run_input(struct cli *cli, int argc, char **argv) {
  struct ff_error error = {0};
  struct ff_read_execution_context_args call = FF_ARGS(read_execution_context);
  struct ff_read_execution_context_result found;
  struct cli_args args;
  bool raw = false;
  int code;
  cli_args_init(&args, cli, argc, argv);
  while ((code = cli_args_next(&args)) >= 0) raw = true;
  if (code != CLI_ARGS_END) return cli_args_stop(code);
  if (args.word_count != 1) return cli_usage(cli, "input expects one run ID or key");
  const char *id = args.words[0];
  code = cli_open_execution(cli, CLI_READ, &id);
  if (code != CLI_OK) return code;
  call.execution_id = ff_text(id);
  if (ff_read_execution_context(cli->engine, &call, &found, &error) != FF_OK) {
    bool missing = error.code == FF_CODE_invalid_input && is_missing(cli, id);
    return missing ? cli_missing(cli, id) : cli_fail_about(cli, id, &error);
  }
  if (cli->format == CLI_TABLE) {
    cli_print_bytes(found.input_payload, raw);
  } else {
    cli_print_json("read_execution_context", &found);
  }
  ff_clear(&found);
  return CLI_OK;
}

const struct cli_verb cli_verb_input = {
    .name = "input",
    .summary = "print the input of a run",
    .usage = "input RUN [--raw]",
    .examples = "ff input RUN > photo.jpg",
    .notes = "A pipe or file receives the exact bytes. On a terminal, escape sequences other\n"
             "than colors are removed unless you pass --raw.",
    .options = input_options,
    .run = run_input,
};

/* ---- tags, of an execution or of a flow ---- */

static enum ff_rc get_tags(struct cli *cli, bool flow, const char *id,
                           struct ff_get_execution_tags_result *found, struct ff_error *error) {
  struct ff_get_execution_tags_args call = FF_ARGS(get_execution_tags);
  struct ff_get_flow_tags_args flow_call = FF_ARGS(get_flow_tags);
  struct ff_get_flow_tags_result of_flow;
  call.execution_id = flow_call.flow_id = ff_text(id);
  if (!flow) return ff_get_execution_tags(cli->engine, &call, found, error);
  enum ff_rc rc = ff_get_flow_tags(cli->engine, &flow_call, &of_flow, error);
  if (rc == FF_OK)
    *found = (struct ff_get_execution_tags_result){
        .memory = of_flow.memory, .outcome = of_flow.outcome, .tags = of_flow.tags};
  return rc;
}

static int show_tags(struct cli *cli, bool flow, const char *id, const char *key) {
  struct ff_error error = {0};
  struct ff_get_execution_tags_result found;
  if (get_tags(cli, flow, id, &found, &error) != FF_OK) return cli_fail_about(cli, id, &error);
  int code = key ? CLI_MISSING : CLI_OK;
  if (found.outcome == FF_outcome_none)
    code = flow ? cli_error(CLI_MISSING, "flow %s was not found", id) : cli_missing(cli, id);
  for (size_t i = 0; i < found.tags.count; i++) {
    const struct ff_pair *tag = &found.tags.items[i];
    char name[300], value[4096];
    cli_line(tag->key, name, sizeof(name));
    cli_line(tag->value, value, sizeof(value));
    if (key && strcmp(key, name) != 0) continue;
    if (key) puts(value);
    else if (cli->format == CLI_TABLE) printf("%s=%s\n", name, value);
    if (key) code = CLI_OK;
  }
  if (code == CLI_OK && !key && cli->format != CLI_TABLE) {
    cli_print_json("get_execution_tags", &found);
  }
  ff_clear(&found);
  return code;
}

static int set_tags(struct cli *cli, bool flow, const char *id, const struct cli_pairs *tags) {
  struct ff_error error = {0};
  struct ff_set_execution_tags_args call = FF_ARGS(set_execution_tags);
  struct ff_set_execution_tags_result result;
  struct ff_set_flow_tags_args flow_call = FF_ARGS(set_flow_tags);
  struct ff_set_flow_tags_result flow_result;
  call.execution_id = flow_call.flow_id = ff_text(id);
  call.tags = flow_call.tags = (struct ff_pairs){tags->items, tags->count};
  enum ff_rc rc = flow ? ff_set_flow_tags(cli->engine, &flow_call, &flow_result, &error)
                       : ff_set_execution_tags(cli->engine, &call, &result, &error);
  if (rc != FF_OK) return cli_fail_about(cli, id, &error);
  if (flow) ff_clear(&flow_result);
  else ff_clear(&result);
  return CLI_OK;
}

int cli_tags(struct cli *cli, bool flow, const char *id, char **words, int count) {
  struct cli_pairs tags = {0};
  const char *key = count == 1 && !strchr(words[0], '=') ? words[0] : NULL;
  int code = CLI_OK;
  for (int i = 0; i < count && !key && code == CLI_OK; i++)
    if (!cli_pairs_add(&tags, words[i]))
      code =
          cli_usage(cli, "expected one KEY to read, or KEY=VALUE pairs to set, got '%s'", words[i]);
  if (code == CLI_OK) code = cli_open_of(cli, tags.count ? CLI_WRITE : CLI_READ, id);
  if (code == CLI_OK && !flow) code = cli_take_key(cli, &id);
  if (code == CLI_OK)
    code = tags.count ? set_tags(cli, flow, id, &tags) : show_tags(cli, flow, id, key);
  cli_pairs_fini(&tags);
  return code;
}

static int run_tags(struct cli *cli, int argc, char **argv) {
  struct cli_args args;
  cli_args_init(&args, cli, argc, argv);
  int code = cli_args_next(&args);
  if (code != CLI_ARGS_END) return cli_args_stop(code);
  if (!args.word_count) return cli_usage(cli, "tags expects a run ID or key");
  return cli_tags(cli, false, args.words[0], args.words + 1, args.word_count - 1);
}

const struct cli_verb cli_verb_tags = {
    .name = "tags",
    .summary = "list, read or set the tags of a run",
    .usage = "tags RUN [KEY | KEY=VALUE...]",
    .examples = "ff tags RUN\n"
                "ff tags RUN app.stage=2",
    .notes = "With KEY, prints the value of that tag, or exits with 3 if the run does not\n"
             "have the tag.",
    .run = run_tags,
};
