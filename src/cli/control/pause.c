/*
 * ff pause and ff unpause.
 */
#include "cli/control/change.h"

#define UNFINISHED "waiting,delayed,rate_limited,waiting_children,active,suspended"

static const struct cli_option pause_options[] = {
    CHANGE_ROWS,
    [OWN] = {"reason", 0, "TEXT", "reason for ff why to show"},
    {NULL, 0, NULL, NULL},
};
static const struct cli_option unpause_options[] = {CHANGE_ROWS, {NULL, 0, NULL, NULL}};

static enum ff_rc apply_pause(struct change *change, size_t index, struct ff_error *error) {
  struct ff_pause_run_args args = {FF_SIZES(pause_run), ff_text(cli_change_id(change, index)),
                                   ff_text(change->reason)};
  struct ff_pause_run_result result;
  enum ff_rc rc = ff_pause_run(change->cli->engine, &args, &result, error);
  if (rc != FF_OK) return rc;
  cli_change_print(change, "pause_run", index, "paused", &result);
  ff_clear(&result);
  return FF_OK;
}

static int run_pause(struct cli *cli, int argc, char **argv) {
  struct change change = {.cli = cli,
                          .apply = apply_pause,
                          .done = "paused",
                          .moot = FF_CODE_execution_not_eligible,
                          .why = "they have finished"};
  return cli_change_run(&change, UNFINISHED, argc, argv);
}

const struct cli_verb cli_verb_pause = {
    .name = "pause",
    .summary = "stop unfinished runs from continuing until you unpause them",
    .usage = "pause RUN... | --stdin | FILTER [--reason TEXT] [--dry-run]",
    .examples =
        "ff pause RUN --reason 'fraud review'\n"
        "ff pause --tag customer=acme --yes",
    .notes =
        "Running steps finish first and are saved. Signals are stored, and timers,\n"
        "deadlines and started children continue. To pause a task, including its\n"
        "future runs, use `ff tasks pause`." BULK_NOTES,
    .options = pause_options,
    .run = run_pause,
};

static enum ff_rc apply_unpause(struct change *change, size_t index, struct ff_error *error) {
  struct ff_unpause_run_args args =
      *FF_WITH(unpause_run, .execution_id = ff_text(cli_change_id(change, index)),
               .paused_at = change->named_at);
  struct ff_unpause_run_result result;
  enum ff_rc rc = ff_unpause_run(change->cli->engine, &args, &result, error);
  if (rc != FF_OK) return rc;
  bool was_paused = result.outcome == FF_outcome_released;
  if (!was_paused) change->unchanged++;
  if (was_paused || !change->selection.given)
    cli_change_print(change, "unpause_run", index, was_paused ? "unpaused" : "not paused", &result);
  ff_clear(&result);
  return FF_OK;
}

static int run_unpause(struct cli *cli, int argc, char **argv) {
  struct change change = {.cli = cli,
                          .apply = apply_unpause,
                          .checks_pause = true,
                          .done = "unpaused",
                          .moot = FF_CODE_execution_not_eligible,
                          .why = "their flows are cancelled"};
  return cli_change_run(&change, UNFINISHED, argc, argv);
}

const struct cli_verb cli_verb_unpause = {
    .name = "unpause",
    .summary = "let paused runs continue",
    .usage = "unpause RUN... | --stdin | FILTER [--dry-run]",
    .examples =
        "ff unpause RUN\n"
        "ff unpause --tag customer=acme --yes",
    .notes =
        "Ends the effect of `ff pause` or `ff hold`. If the run's task or queue is\n"
        "paused, use `ff tasks resume` or `ff queues resume`." BULK_NOTES,
    .options = unpause_options,
    .run = run_unpause,
};
