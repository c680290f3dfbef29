/*
 * What `ff dev` has to show at once: a worker that greets, and a flow of four steps for it.
 *
 * The worker is the runtime of the library on a thread of its own, a client of the server like any other.
 */
#include "cli/args.h"
#include "base/os/wait.h"
#include "dev.h"
#include "cli/output/out.h"
#include "cli/inspect/watch.h"

#include <inttypes.h>
#include <string.h>

enum { STEP_MS = 150, DRAIN_MS = 2000, AT_ONCE = 4, ANSWER_SIZE = 256 };
enum { WAITING_MAX = 20, GREET_MS = 10000 };
#define LANE "demo"

#define USUAL "default" /* the lane of work that nobody gave one */

/* ---- the worker ---- */

/* The payload, or the beginning of a long one, between two texts. */
static struct ff_bytes answer(char text[ANSWER_SIZE], const char *before, struct ff_bytes name,
                              const char *behind) {
  int len = snprintf(text, ANSWER_SIZE, "%s%.*s%s\n", before, name.len < 200 ? (int)name.len : 200,
                     name.len ? (const char *)name.ptr : "", behind);
  return (struct ff_bytes){text, (size_t)len};
}

/* What somebody has typed as JSON is a name all the same. */
static struct ff_bytes plain(struct ff_bytes name) {
  const char *text = name.ptr;
  bool quoted = name.len > 1 && text[0] == '"' && text[name.len - 1] == '"';
  return quoted ? (struct ff_bytes){text + 1, name.len - 2} : name;
}

static int greet(struct ff_job *job, void *user) {
  char text[ANSWER_SIZE];
  (void)user;
  ff_job_result(job, answer(text, "hello ", plain(ff_job_task(job)->input_payload), ""));
  return 0;
}

static int step(struct ff_job *job, void *user) {
  char text[ANSWER_SIZE];
  (void)user;
  cli_sleep_ms(STEP_MS);
  ff_job_result(job, answer(text, "", ff_job_task(job)->input_payload, " is done"));
  return 0;
}

static void *work(void *user) {
  struct dev_demo *demo = user;
  struct ff_error error = {0};
  if (ff_runtime_run(demo->runtime, &error) != FF_OK) (void)cli_fail(demo->cli, &error);
  return NULL;
}

/* ---- the other lane ---- */

static void answer_one(struct cli *cli, struct ff_str id, bool greets, struct ff_bytes name) {
  struct ff_issue_grant_and_claim_args claim = FF_ARGS(issue_grant_and_claim);
  struct ff_issue_grant_and_claim_result claimed;
  struct ff_complete_args args = FF_ARGS(complete);
  struct ff_complete_result result;
  char text[ANSWER_SIZE];
  claim.execution_id = id;
  claim.lane_id = ff_text(USUAL);
  claim.lease_duration_ms = GREET_MS;
  if (ff_issue_grant_and_claim(cli->engine, &claim, &claimed, NULL) != FF_OK) return;
  args.handle = claimed.handle;
  args.result_payload =
      answer(text, greets ? "hello " : "", plain(name), greets ? "" : " is done");
  if (ff_complete(cli->engine, &args, &result, NULL) == FF_OK) ff_clear(&result);
  ff_clear(&claimed);
}

/* A worker there would take everybody's work only to give it back: so each one is claimed by its id. */
void dev_demo_greet(const struct dev_demo *demo) {
  struct cli *cli = demo->cli;
  struct ff_scan_eligible_executions_args scan = FF_ARGS(scan_eligible_executions);
  struct ff_scan_eligible_executions_result waiting;
  scan.lane_id = ff_text(USUAL);
  scan.limit = WAITING_MAX;
  if (ff_scan_eligible_executions(cli->engine, &scan, &waiting, NULL) != FF_OK) return;
  bool ours = waiting.executions.count && !cli_is_worked_on(cli, scan.lane_id);
  for (size_t i = 0; ours && i < waiting.executions.count; i++) {
    struct ff_read_execution_context_args args = FF_ARGS(read_execution_context);
    struct ff_read_execution_context_result found;
    args.execution_id = ff_text(waiting.executions.items[i].execution_id.text);
    if (ff_read_execution_context(cli->engine, &args, &found, NULL) != FF_OK) continue;
    bool greets = text_equal(found.execution_kind, ff_text("greet"));
    bool known = greets || text_equal(found.execution_kind, ff_text("step"));
    if (known && !cli_is_worked_on(cli, found.execution_kind))
      answer_one(cli, args.execution_id, greets, found.input_payload);
    ff_clear(&found);
  }
  ff_clear(&waiting);
}

/* ---- the flow ---- */

static const struct {
  const char *name, *needs; /* as `ff flow show` reads them */
} steps[] = {
    {"fetch", ""}, {"resize", "fetch"}, {"caption", "fetch"}, {"publish", "resize caption"}};
static const struct ff_graph_edge edges[] = {{{"fetch", 5}, {"resize", 6}, {0}},
                                             {{"fetch", 5}, {"caption", 7}, {0}},
                                             {{"resize", 6}, {"publish", 7}, {0}},
                                             {{"caption", 7}, {"publish", 7}, {0}}};

static enum ff_rc make_flow(struct dev_demo *demo, struct ff_error *error) {
  struct ff_create_flow_graph_args args = FF_ARGS(create_flow_graph);
  struct ff_create_flow_graph_result result;
  struct ff_graph_member members[CLI_COUNT(steps)];
  struct ff_pair tags[CLI_COUNT(steps)][2];
  for (size_t i = 0; i < CLI_COUNT(steps); i++) {
    struct ff_str name = ff_text(steps[i].name);
    tags[i][0] = (struct ff_pair){ff_text("flow.step"), name};
    tags[i][1] = (struct ff_pair){ff_text("flow.needs"), ff_text(steps[i].needs)};
    members[i] = (struct ff_graph_member){.name = name,
                                          .lane_id = ff_text(LANE),
                                          .execution_kind = ff_text("step"),
                                          .input_payload = {name.ptr, name.len},
                                          .tags = {tags[i], 2}};
  }
  ff_new_uuid(&demo->flow_id);
  args.flow_id = ff_text(demo->flow_id.text);
  args.flow_kind = args.namespace_ = ff_text("demo");
  args.members = (struct ff_graph_members){members, CLI_COUNT(members)};
  args.edges = (struct ff_graph_edges){edges, CLI_COUNT(edges)};
  demo->begun = cli_monotonic_ms();
  enum ff_rc rc = ff_create_flow_graph(demo->cli->engine, &args, &result, error);
  if (rc == FF_OK) ff_clear(&result);
  return rc;
}

/* A flow that cannot be seen is no reason to end the server. */
void dev_demo_look(struct dev_demo *demo) {
  struct ff_describe_flow_args args = FF_ARGS(describe_flow);
  struct ff_describe_flow_result found;
  char span[32];
  args.flow_id = ff_text(demo->flow_id.text);
  if (ff_describe_flow(demo->cli->engine, &args, &found, NULL) != FF_OK) return;
  demo->over = found.outcome == FF_outcome_none || found.flow.members_alive == 0;
  if (demo->over && found.outcome == FF_outcome_ok && demo->cli->format == CLI_TABLE) {
    printf("\n"
           "The demo flow finished: %" PRIu32 " of %zu steps completed in %s. To see it:\n"
           "  ff --url %s flow show %s\n",
           found.flow.members_completed, CLI_COUNT(steps),
           cli_span_text(cli_monotonic_ms() - demo->begun, span), demo->cli->url,
           demo->flow_id.text);
    fflush(stdout);
  }
  ff_clear(&found);
}

/* ---- both ---- */

int dev_demo_start(struct dev_demo *demo) {
  struct ff_runtime_options options = FF_RUNTIME_OPTIONS_INIT;
  struct ff_str lane = ff_text(LANE);
  struct ff_error error = {0};
  options.lane_ids = (struct ff_strs){&lane, 1};
  options.max_concurrent = AT_ONCE;
  options.worker_id = ff_text("ff-dev");
  if (ff_runtime_new(demo->cli->engine, &options, &demo->runtime, &error) != FF_OK ||
      make_flow(demo, &error) != FF_OK)
    return cli_fail(demo->cli, &error);
  ff_runtime_on(demo->runtime, "greet", greet, NULL);
  ff_runtime_on(demo->runtime, "step", step, NULL);
  if (os_thread_create(&demo->thread, NULL, work, demo) == 0) return CLI_OK;
  ff_runtime_free(demo->runtime);
  demo->runtime = NULL;
  return cli_error(CLI_UNREACHABLE, "cannot start a thread");
}

void dev_demo_stop(struct dev_demo *demo) {
  if (!demo->runtime) return;
  ff_runtime_stop(demo->runtime, DRAIN_MS);
  pthread_join(demo->thread, NULL);
  ff_runtime_free(demo->runtime);
  demo->runtime = NULL;
}
