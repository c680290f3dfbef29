/*
 * ff hold and ff release-hold.
 */
#include "cli/control/change_options.h"

static enum ff_rc apply_hold(struct change *change, size_t index, struct ff_error *error) {
  struct ff_place_hold_args args = FF_ARGS(place_hold);
  struct ff_place_hold_result result;
  args.execution_id = ff_text(cli_change_id(change, index));
  args.reason_detail = ff_text(change->reason);
  enum ff_rc rc = ff_place_hold(change->cli->engine, &args, &result, error);
  if (rc != FF_OK) return rc;
  cli_change_print(change, "place_hold", index, "held", &result);
  ff_clear(&result);
  return rc;
}

static enum ff_rc apply_release(struct change *change, size_t index, struct ff_error *error) {
  struct ff_release_hold_args args = FF_ARGS(release_hold);
  struct ff_release_hold_result result;
  args.execution_id = ff_text(cli_change_id(change, index));
  enum ff_rc rc = ff_release_hold(change->cli->engine, &args, &result, error);
  if (rc != FF_OK) return rc;
  cli_change_print(change, "release_hold", index, "released", &result);
  ff_clear(&result);
  return rc;
}

static int run_hold(struct cli *cli, int argc, char **argv) {
  struct change change = {.cli = cli,
                          .apply = apply_hold,
                          .done = "held",
                          .moot = FF_CODE_execution_not_eligible,
                          .why = "they are not waiting for a worker"};
  return cli_change_run(&change, "waiting,rate_limited", argc, argv);
}

const struct cli_verb cli_verb_hold = {
    .name = "hold",
    .summary = "stop queued runs from starting until you release them",
    .usage = "hold RUN... | --stdin | FILTER [--reason TEXT] [--dry-run]",
    .examples =
        "ff hold RUN --reason 'bad input'\n"
        "ff hold --queue images --tag customer=acme",
    .notes = "Workers cannot claim a held run. Use `ff release-hold` to release it." BULK_NOTES,
    .options = cancel_options,
    .run = run_hold,
};

static int run_release(struct cli *cli, int argc, char **argv) {
  struct change change = {.cli = cli,
                          .apply = apply_release,
                          .action = "release the hold on",
                          .done = "released",
                          .moot = FF_CODE_execution_not_eligible,
                          .why = "they are not on hold"};
  return cli_change_run(&change, "waiting", argc, argv);
}

const struct cli_verb cli_verb_release_hold = {
    .name = "release-hold",
    .summary = "release runs that were held with ff hold",
    .usage = "release-hold RUN... | --stdin | FILTER [--dry-run]",
    .examples = "ff release-hold RUN",
    .notes = "Workers can claim the released runs again." BULK_NOTES,
    .options = options,
    .run = run_release,
};
