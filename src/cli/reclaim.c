/*
 * ff reclaim: lets a worker take over an execution whose worker is lost.
 */
#include "args.h"
#include "out.h"

#include <inttypes.h>
#include <stdlib.h>

enum { GRANT_MS = 60000 }; /* the longest there is */

enum { WORKER, INSTANCE, LANE, CAPABILITY };
static const struct cli_option options[] = {
    [WORKER] = {"worker", 0, "ID", "the worker that may have it"},
    [INSTANCE] = {"instance", 0, "ID", "which of its processes"},
    [LANE] = {"queue", 'l', "QUEUE", "the lane of the execution"},
    [CAPABILITY] = {"capability", 'c', "NAME", "what that worker can do; may be repeated"},
    {NULL, 0, NULL, NULL},
};

static void show(const struct cli *cli, const char *id,
                 const struct ff_issue_reclaim_grant_result *r) {
  char detail[300], until[32];
  if (cli->format != CLI_TABLE) {
    cli_json_struct(stdout, ff_operation_find(ff_text("issue_reclaim_grant"))->result, r);
    putchar('\n');
  } else if (r->outcome == FF_outcome_granted) {
    printf("%s  granted until %s\n", id, cli_time_text(r->expires_at_ms, until));
  } else if (r->outcome == FF_outcome_reclaim_cap_exceeded) {
    printf("%s  failed: its worker was lost %" PRIu32 " times before\n", id, r->reclaim_count);
  } else {
    printf("%s  not reclaimable: %s\n", id, cli_line(r->detail, detail, sizeof(detail)));
  }
}

static int grant(struct cli *cli, const char *id, struct ff_issue_reclaim_grant_args *call) {
  struct ff_error error = {0};
  struct ff_issue_reclaim_grant_result result;
  int code = cli_open_execution(cli, CLI_WRITE, &id);
  if (code != CLI_OK) return code;
  call->execution_id = ff_text(id);
  call->grant_ttl_ms = GRANT_MS;
  if (ff_issue_reclaim_grant(cli->engine, call, &result, &error) != FF_OK)
    return cli_fail_about(cli, id, &error);
  show(cli, id, &result);
  code = result.outcome == FF_outcome_granted ? CLI_OK : CLI_REFUSED;
  ff_clear(&result);
  return code;
}

static int run_reclaim(struct cli *cli, int argc, char **argv) {
  struct ff_issue_reclaim_grant_args call = FF_ARGS(issue_reclaim_grant);
  struct ff_str *capabilities = cli_alloc((size_t)argc * sizeof(*capabilities));
  struct ff_str *const texts[] = {&call.worker_id, &call.worker_instance_id, &call.lane_id};
  struct cli_args args;
  int option, code;
  cli_args_init(&args, cli, argc, argv);
  while ((option = cli_args_next(&args)) >= 0)
    if (option == CAPABILITY)
      capabilities[call.worker_capabilities.count++] = ff_text(args.value);
    else *texts[option] = ff_text(args.value);
  call.worker_capabilities.items = capabilities;
  if (option != CLI_ARGS_END) code = cli_args_stop(option);
  else if (args.word_count != 1) code = cli_usage(cli, "reclaim expects one execution id");
  else if (!call.worker_id.len || !call.worker_instance_id.len || !call.lane_id.len)
    code = cli_usage(cli, "reclaim expects --worker, --instance and --lane");
  else code = grant(cli, args.words[0], &call);
  free(capabilities);
  return code;
}

const struct cli_verb cli_verb_reclaim = {
    .name = "reclaim",
    .summary = "let a worker take over an execution whose worker is lost",
    .usage = "reclaim EID --worker ID --instance ID --lane LANE [--capability NAME...]",
    .examples = "ff reclaim {fp:7}:550e8400-e29b-41d4-a716-446655440000 \\\n"
                "  --worker resizer --instance host7-4711 --lane images",
    .notes = "That worker has a minute to take it (reclaim_execution); no other gets it before.\n"
             "Without this any worker gets it a few seconds after the loss. Exit code 1: it\n"
             "cannot be reclaimed. To take a running one from its worker first: ff revoke.",
    .options = options,
    .run = run_reclaim,
};
