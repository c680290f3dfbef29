/*
 * ff reclaim: lets a worker take over an execution whose worker is lost.
 */
#include "cli/args.h"
#include "cli/operation.h"
#include "cli/output/out.h"
#include "cli/output/style.h"

#include <inttypes.h>
#include <stdlib.h>

enum { GRANT_MS = 60000 }; /* the longest there is */

enum { WORKER, INSTANCE, LANE, CAPABILITY };
static const struct cli_option options[] = {
    [WORKER] = {"worker", 0, "ID", "worker that takes over the run"},
    [INSTANCE] = {"instance", 0, "ID", "instance (process) of that worker"},
    [LANE] = {"queue", 'l', "QUEUE", "queue of the run"},
    [CAPABILITY] = {"capability", 'c', "NAME", "a capability of that worker (repeatable)"},
    {NULL, 0, NULL, NULL},
};

static void show(const struct cli *cli, const char *id,
                 const struct ff_issue_reclaim_grant_result *r) {
  char detail[300], until[32], shown[FF_ID_MAX];
  id = cli_id(id, shown);
  if (cli->format != CLI_TABLE) {
    cli_print_json("issue_reclaim_grant", r);
  } else if (r->outcome == FF_outcome_granted) {
    printf("%s  granted until %s\n", id, cli_time_text(r->expires_at_ms, until));
  } else if (r->outcome == FF_outcome_reclaim_cap_exceeded) {
    printf("%s  failed: the run has already lost its worker %" PRIu32 " times\n", id,
           r->reclaim_count);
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
  else if (args.word_count != 1) code = cli_usage(cli, "reclaim expects one run ID or key");
  else if (!call.worker_id.len || !call.worker_instance_id.len || !call.lane_id.len)
    code = cli_usage(cli, "reclaim requires --worker, --instance and --queue");
  else code = grant(cli, args.words[0], &call);
  free(capabilities);
  return code;
}

const struct cli_verb cli_verb_reclaim = {
    .name = "reclaim",
    .summary = "reserve a lost worker's run for a specific worker",
    .usage = "reclaim RUN --worker ID --instance ID --queue QUEUE [--capability NAME]...",
    .examples = "ff reclaim RUN --worker resizer --instance host7-4711 --queue images",
    .notes = "Normally, any worker can take over a run a few seconds after its worker is\n"
             "lost. This command reserves the run for one worker, which then has one minute\n"
             "to call reclaim_execution.\n"
             "\n"
             "If the run is still running, use `ff revoke` first. Exits with 1 if the run\n"
             "cannot be reclaimed.",
    .options = options,
    .run = run_reclaim,
};
