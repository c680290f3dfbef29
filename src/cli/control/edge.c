/*
 * ff edge: what a member of a flow waits for, and how much of it is enough.
 */
#include "cli/args.h"
#include "cli/flow/build.h"
#include "cli/operation.h"
#include "cli/output/out.h"
#include "cli/output/style.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { STAGE_TRIES = 100 };

enum { LET_RUN };
static const struct cli_option options[] = {
    [LET_RUN] = {"let-run", 0, NULL, "for policy: don't cancel the remaining upstream runs"},
    {NULL, 0, NULL, NULL},
};

static int find_flow_of(struct cli *cli, const char *execution_id, struct ff_id *flow) {
  struct ff_error error = {0};
  struct ff_resolve_execution_flow_id_args call = FF_ARGS(resolve_execution_flow_id);
  struct ff_resolve_execution_flow_id_result found;
  call.execution_id = ff_text(execution_id);
  if (ff_resolve_execution_flow_id(cli->engine, &call, &found, &error) != FF_OK)
    return cli_fail_about(cli, execution_id, &error);
  bool none = found.outcome == FF_outcome_none;
  *flow = found.flow_id;
  ff_clear(&found);
  if (!none) return CLI_OK;
  return cli_error(CLI_MISSING, "execution_not_in_flow: run %s is not part of a flow",
                   execution_id);
}

/* ---- add ---- */

/* Others may change the graph between a refusal and the next try. An edge that is there already, perhaps because we
 * were killed before it was applied, is as good as a new one. */
static int stage(struct cli *cli, struct ff_apply_dependency_to_child_args *edge,
                 struct ff_id *edge_id) {
  struct ff_error error = {0};
  struct ff_stage_dependency_edge_args call = FF_ARGS(stage_dependency_edge);
  struct ff_stage_dependency_edge_result staged;
  ff_new_uuid(edge_id);
  call.flow_id = edge->flow_id;
  call.edge_id = ff_text(edge_id->text);
  call.upstream_execution_id = edge->upstream_execution_id;
  call.downstream_execution_id = edge->downstream_execution_id;
  for (int tries = 0; tries < STAGE_TRIES; tries++) {
    if (ff_stage_dependency_edge(cli->engine, &call, &staged, &error) == FF_OK) {
      ff_clear(&staged);
      return CLI_OK;
    }
    const char *revision = ff_error_context_get(&error, "graph_revision");
    if (error.code != FF_CODE_stale_graph_revision || !revision) break;
    call.expected_graph_revision = strtoull(revision, NULL, 10);
  }
  const char *existing = ff_error_context_get(&error, "edge_id");
  if (error.code != FF_CODE_dependency_already_exists || !existing) return cli_fail(cli, &error);
  snprintf(edge_id->text, sizeof(edge_id->text), "%s", existing);
  return CLI_OK;
}

static int show_edge(struct cli *cli, const char *flow_id, const char *edge_id) {
  struct ff_error error = {0};
  struct ff_describe_edge_args call = FF_ARGS(describe_edge);
  struct ff_describe_edge_result found;
  call.flow_id = ff_text(flow_id);
  call.edge_id = ff_text(edge_id);
  if (ff_describe_edge(cli->engine, &call, &found, &error) != FF_OK)
    return cli_fail_about(cli, edge_id, &error);
  if (cli->format == CLI_TABLE) {
    printf("%s  %s\n", edge_id, ff_word(FF_WORD_edge_state, found.edge.edge_state));
  } else {
    cli_json_struct(stdout, cli_described("describe_edge", "edge"), &found.edge);
    putchar('\n');
  }
  ff_clear(&found);
  return CLI_OK;
}

static int add_edge(struct cli *cli, const char *up, const char *down) {
  struct ff_error error = {0};
  struct ff_apply_dependency_to_child_args call = FF_ARGS(apply_dependency_to_child);
  struct ff_apply_dependency_to_child_result result;
  struct ff_id flow, edge;
  int code = find_flow_of(cli, down, &flow);
  if (code != CLI_OK) return code;
  call.flow_id = ff_text(flow.text);
  call.upstream_execution_id = ff_text(up);
  call.downstream_execution_id = ff_text(down);
  code = stage(cli, &call, &edge);
  if (code != CLI_OK) return code;
  call.edge_id = ff_text(edge.text);
  if (ff_apply_dependency_to_child(cli->engine, &call, &result, &error) != FF_OK)
    return cli_fail_about(cli, edge.text, &error);
  ff_clear(&result);
  return show_edge(cli, flow.text, edge.text);
}

/* ---- policy ---- */

/* The engine's JSON for the word; false when it is none. */
static bool policy_text(const char *word, bool let_run, char *out, size_t size) {
  const char *rest = let_run ? "let_run" : "cancel_remaining";
  int64_t k;
  if (strcmp(word, "all_of") == 0 && !let_run) {
    snprintf(out, size, "{\"kind\":\"all_of\"}");
  } else if (strcmp(word, "any_of") == 0) {
    snprintf(out, size, "{\"kind\":\"any_of\",\"on_satisfied\":\"%s\"}", rest);
  } else if (strncmp(word, "quorum=", 7) == 0 && cli_parse_number(word + 7, 1, INT32_MAX, &k)) {
    snprintf(out, size, "{\"kind\":\"quorum\",\"k\":%" PRId64 ",\"on_satisfied\":\"%s\"}", k, rest);
  } else {
    return false;
  }
  return true;
}

static int set_policy(struct cli *cli, const char *down, const char *word, const char *policy) {
  struct ff_error error = {0};
  struct ff_set_edge_group_policy_args call = FF_ARGS(set_edge_group_policy);
  struct ff_set_edge_group_policy_result result;
  struct ff_id flow;
  int code = find_flow_of(cli, down, &flow);
  if (code != CLI_OK) return code;
  call.flow_id = ff_text(flow.text);
  call.downstream_execution_id = ff_text(down);
  call.policy = ff_text(policy);
  if (ff_set_edge_group_policy(cli->engine, &call, &result, &error) != FF_OK)
    return cli_fail_about(cli, down, &error);
  if (cli->format != CLI_TABLE) {
    cli_print_json("set_edge_group_policy", &result);
  } else {
    printf("%s  %s%s\n", cli_id(down, (char[FF_ID_MAX]){0}), word,
           result.outcome == FF_outcome_already_set ? " already" : "");
  }
  ff_clear(&result);
  return CLI_OK;
}

static int run_edge(struct cli *cli, int argc, char **argv) {
  struct cli_args args;
  bool let_run = false;
  char policy[128];
  int option;
  cli_args_init(&args, cli, argc, argv);
  while ((option = cli_args_next(&args)) >= 0) let_run = true;
  if (option != CLI_ARGS_END) return cli_args_stop(option);
  bool add = args.word_count == 3 && strcmp(args.words[0], "add") == 0;
  bool change = args.word_count == 3 && strcmp(args.words[0], "policy") == 0;
  if (!add && !change)
    return cli_usage(cli, "edge expects `add UPSTREAM DOWNSTREAM` or `policy DOWNSTREAM POLICY`");
  if (add && let_run) return cli_usage(cli, "--let-run applies only to `ff edge policy`");
  if (change && !policy_text(args.words[2], let_run, policy, sizeof(policy)))
    return cli_usage(cli,
                     "expected the policy all_of, any_of or quorum=K, got '%s'; --let-run applies "
                     "only to any_of and quorum",
                     args.words[2]);
  const char *up = args.words[1], *down = args.words[add ? 2 : 1];
  int code = cli_open_execution(cli, CLI_WRITE, &down);
  if (code == CLI_OK && add) code = cli_take_key(cli, &up);
  if (code != CLI_OK) return code;
  return add ? add_edge(cli, up, down) : set_policy(cli, down, args.words[2], policy);
}

const struct cli_verb cli_verb_edge = {
    .name = "edge",
    .summary = "add dependencies between the runs of a flow",
    .usage = "edge add UPSTREAM DOWNSTREAM\n"
             "       ff edge policy DOWNSTREAM all_of|any_of|quorum=K [--let-run]",
    .examples = "flow=$(ff flow create nightly)\n"
                "load=$(ff submit load --flow $flow)\n"
                "sum=$(ff submit sum --flow $flow --delay 10s)\n"
                "ff edge add $load $sum             sum waits for load",
    .notes = "`edge add` makes DOWNSTREAM wait for UPSTREAM. Both runs must be in the same\n"
             "flow. Adding an edge twice is harmless. In the example, --delay stops workers\n"
             "from claiming sum before its edge exists.\n"
             "\n"
             "`edge policy` sets how many upstream runs must complete: all, any one, or K.\n"
             "Set the policy before you add the first edge to DOWNSTREAM. When enough\n"
             "upstream runs have completed, the rest are cancelled unless you pass\n"
             "--let-run.",
    .options = options,
    .words = "add policy",
    .run = run_edge,
};
