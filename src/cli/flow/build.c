/*
 * Flows made by hand: ff flow create and ff submit --flow.
 */
#include "build.h"

#include "cli/operation.h"
#include "cli/output/out.h"

int cli_flow_find(struct cli *cli, const char *id, struct ff_describe_flow_result *found) {
  struct ff_error error = {0};
  struct ff_describe_flow_args call = FF_ARGS(describe_flow);
  call.flow_id = ff_text(id);
  if (ff_describe_flow(cli->engine, &call, found, &error) != FF_OK)
    return cli_fail_about(cli, id, &error);
  if (found->outcome != FF_outcome_none) return CLI_OK;
  ff_clear(found);
  return cli_error(CLI_MISSING, "%s: no such flow", id);
}

int cli_flow_check(struct cli *cli, const char *id) {
  struct ff_error error = {0};
  struct ff_get_flow_tags_args call = FF_ARGS(get_flow_tags);
  struct ff_get_flow_tags_result found;
  call.flow_id = ff_text(id);
  if (ff_get_flow_tags(cli->engine, &call, &found, &error) != FF_OK)
    return cli_fail_about(cli, id, &error);
  bool there = found.outcome != FF_outcome_none;
  ff_clear(&found);
  return there ? CLI_OK : cli_error(CLI_MISSING, "%s: no such flow", id);
}

int cli_flow_create(struct cli *cli, const char *kind, const char *id) {
  struct ff_error error = {0};
  struct ff_create_flow_args call = FF_ARGS(create_flow);
  struct ff_create_flow_result result;
  struct ff_id fresh;
  int code = cli_open(cli, CLI_WRITE);
  if (code != CLI_OK) return code;
  ff_new_uuid(&fresh);
  call.flow_id = ff_text(id ? id : fresh.text);
  call.flow_kind = ff_text(kind);
  call.namespace_ = ff_text(cli->namespace_ ? cli->namespace_ : "default");
  if (ff_create_flow(cli->engine, &call, &result, &error) != FF_OK) return cli_fail(cli, &error);
  if (result.outcome == FF_outcome_already_satisfied)
    cli_note(cli, "ff: note: the flow already exists and was not changed");
  if (cli->format == CLI_TABLE) {
    puts(result.flow_id.text);
  } else {
    cli_print_json("create_flow", &result);
  }
  ff_clear(&result);
  return CLI_OK;
}

int cli_flow_join(struct cli *cli, const char *id, const char *execution_id) {
  struct ff_error error = {0};
  struct ff_add_execution_to_flow_args call = FF_ARGS(add_execution_to_flow);
  struct ff_add_execution_to_flow_result result;
  call.flow_id = ff_text(id);
  call.execution_id = ff_text(execution_id);
  if (ff_add_execution_to_flow(cli->engine, &call, &result, &error) != FF_OK)
    return cli_fail_about(cli, execution_id, &error);
  ff_clear(&result);
  return CLI_OK;
}
