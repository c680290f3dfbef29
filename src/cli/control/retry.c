/*
 * ff retry, rerun, replay and dismiss. The server decides what a retry does, and this file reports the outcomes.
 */
#include "change.h"
#include "family.h"

#include "cli/output/run_view.h"
#include "cli/output/status.h"

#include <stdlib.h>
#include <string.h>

#define UNSUCCESSFUL_STATES "failed,expired,cancelled,skipped"

enum { HANDLER_PATIENCE_MS = 30000, HANDLER_POLL_MS = 100 };

/* The last row stands for the reasons of later releases. */
static const struct {
  const char *reason, *explanation;
} skips[] = {
    {"manual", "they were dismissed"},
    {"cancelled", "a cancellation has dismissed them"},
    {"superseded", "newer runs have replaced them"},
    {"parent", "an ancestor was cancelled or dismissed"},
    {"completed", "they have completed since they were selected"},
    {"retried", "they have been retried and have finished again since they were selected"},
    {"parent_completed", "an ancestor has completed or was deleted"},
    {"ancestor", "only the retry of an ancestor can resume them"},
    {"handler",
     "their after_failure handlers must complete first; retry those that failed, and then repeat "
     "this command"},
    {"blocked_child", "they would repeat an undone step while a child run is blocked"},
    {"undeclared_undo", "their after_failure handlers have no `undoes`"},
    {"undo_key_mismatch", "the keys of their undos match no step"},
    {"unknown_undo", "their undos name steps that they don't have"},
    {"retried_after_cleanup", "a cleanup step may have undone their earlier steps"},
    {"key_taken", "other unfinished runs have their keys"},
    {"expired", "they expired before they started, or their child runs did"},
    {"deadline_passed", "their deadlines are dates that have passed, or those of their child runs"},
    {"", "use `ff retry RUN --dry-run` to see why"},
};

struct selected_run {
  uint8_t status;
  bool is_handler, is_retried;
  size_t *awaited_skips; /* the counter of its skip, if a failure handler may be the cause */
};

struct retry {
  struct ff_replay_execution_args args;
  bool ends_backoff;
  struct cli_family family;
  atomic_size_t left_to_parent;
  struct cli_spool
      runs; /* of struct selected_run; parallel to the IDs, and empty without a filter */
  size_t selected[FF_run_status_COUNT], retried[FF_run_status_COUNT];
  size_t retried_handlers, awaiting_handlers;
  size_t dismissed[FF_dismissal_COUNT], skipped[CLI_COUNT(skips)], rejected;
};

/* ---- counting ---- */

static struct selected_run get_run(const struct retry *retry, size_t index) {
  struct selected_run run;
  cli_spool_get(&retry->runs, index, &run);
  return run;
}

static void count_selected(struct change *change, const struct ff_execution *execution) {
  struct retry *retry = change->own;
  const struct ff_run_details *run = change->selection.details;
  uint8_t status = run && run->status < FF_run_status_COUNT ? run->status : 0;
  uint8_t reason = run && run->dismissed < FF_dismissal_COUNT ? run->dismissed : 0;
  struct selected_run selected;
  memset(&selected, 0, sizeof selected); /* the padding is written to a file too */
  selected.status = status;
  selected.is_handler = cli_is_handler_task(execution->execution_kind);
  cli_spool_append(&retry->runs, &selected);
  if (reason) retry->dismissed[reason]++;
  else retry->selected[status]++;
}

static void count_retried(struct retry *retry, size_t index) {
  if (index >= retry->runs.count) return;
  struct selected_run run = get_run(retry, index);
  retry->retried[run.status]++;
  retry->retried_handlers += run.is_handler;
  run.is_retried = true;
  cli_spool_set(&retry->runs, index, &run);
}

static void count_skipped(struct retry *retry, size_t index, struct ff_str reason) {
  size_t row = 0;
  while (row + 1 < CLI_COUNT(skips) && !text_equal_c(reason, skips[row].reason)) row++;
  retry->skipped[row]++;
  if (index >= retry->runs.count) return;
  if (!text_equal_c(reason, "handler") && !text_equal_c(reason, "blocked_child")) return;
  struct selected_run run = get_run(retry, index);
  run.awaited_skips = &retry->skipped[row];
  cli_spool_set(&retry->runs, index, &run);
  retry->awaiting_handlers++;
}

/* NULL if the error is not a skip. */
static const char *skip_reason_of(const struct ff_error *error) {
  if (error->code == FF_CODE_duplicate_run) return "key_taken";
  return error->code == FF_CODE_replay_not_allowed ? ff_error_context_get(error, "reason") : NULL;
}

/* Appends a list such as "2 failed, 1 cancelled", and returns the number of its items. */
static size_t append_counts(struct buffer *out, const char *prefix, enum ff_word_enum words,
                            const size_t *counts) {
  size_t items = 0;
  for (int value = 1; ff_word(words, value); value++)
    if (counts[value])
      buffer_printf(out, "%s%zu %s", items++ ? ", " : prefix, counts[value], ff_word(words, value));
  return items;
}

static void describe_selection(const struct change *change, struct buffer *out) {
  const struct retry *retry = change->own;
  append_counts(out, " (", FF_WORD_run_status, retry->selected);
  append_counts(out, out->len ? "; skipped as dismissed: " : " (skipped as dismissed: ",
                FF_WORD_dismissal, retry->dismissed);
  if (out->len) buffer_append_char(out, ')');
}

static void print_summary(const struct change *change) {
  const struct retry *retry = change->own;
  struct buffer statuses;
  buffer_init(&statuses);
  if (append_counts(&statuses, "", FF_WORD_run_status, retry->retried) > 1)
    cli_note(change->cli, "ff: note: by status: " TEXT_FMT, TEXT_ARG(buffer_text(&statuses)));
  buffer_fini(&statuses);
  if (retry->left_to_parent)
    cli_note(change->cli, "ff: note: %zu skipped: child runs are retried through their parent",
             (size_t)retry->left_to_parent);
  for (size_t row = 0; row < CLI_COUNT(skips); row++)
    if (retry->skipped[row])
      cli_note(change->cli, "ff: note: %zu skipped: %s", retry->skipped[row],
               skips[row].explanation);
  if (retry->rejected)
    cli_note(change->cli, "ff: note: %zu would be rejected without another option",
             retry->rejected);
}

/* ---- one run ---- */

static enum ff_rc preview_run(struct change *change, size_t index, struct ff_error *error) {
  struct retry *retry = change->own;
  const struct ff_replay_execution_args *a = &retry->args;
  struct ff_preview_retry_args args = *FF_WITH(
      preview_retry, .execution_id = ff_text(cli_change_id(change, index)),
      .from_step = a->from_step, .from_key = a->from_key, .fresh = a->fresh, .keep = a->keep,
      .force = a->force, .failed_steps = a->failed_steps, .skip_replaced = a->skip_replaced,
      .reject_completed = a->reject_completed, .reject_unwanted = a->reject_unwanted,
      .completed_at = cli_change_finished_at(change, index));
  struct ff_preview_retry_result plan;
  enum ff_rc rc = ff_preview_retry(change->cli->engine, &args, &plan, error);
  if (rc != FF_OK) return rc;
  bool is_skipped = plan.retry_outcome.len ? text_equal_c(plan.retry_outcome, "skip")
                                           : a->skip_replaced && plan.replaced;
  bool is_rejected = text_equal_c(plan.retry_outcome, "reject");
  cli_change_await_turn(change, index);
  if (is_skipped)
    count_skipped(retry, index, plan.reason.len ? plan.reason : ff_text("superseded"));
  else if (change->cli->format == CLI_TABLE) cli_show_retry_plan(change->cli, &plan);
  else cli_change_print(change, "preview_retry", index, "", &plan);
  retry->rejected += is_rejected;
  if (is_skipped || is_rejected) change->unchanged++;
  else count_retried(retry, index);
  ff_clear(&plan);
  return FF_OK;
}

static enum ff_rc retry_run(struct change *change, size_t index, struct ff_error *error) {
  struct retry *retry = change->own;
  struct ff_replay_execution_args args = retry->args;
  struct ff_replay_execution_result result;
  args.execution_id = ff_text(cli_change_id(change, index));
  args.completed_at = cli_change_finished_at(change, index);
  enum ff_rc rc = ff_replay_execution(change->cli->engine, &args, &result, error);
  if (rc != FF_OK) return rc;
  cli_change_print(change, "replay_execution", index,
                   cli_read_status(change->cli, args.execution_id.ptr, result.public_state),
                   &result);
  cli_print_warnings(result.warnings);
  count_retried(retry, index);
  ff_clear(&result);
  return FF_OK;
}

static enum ff_rc apply_retry(struct change *change, size_t index, struct ff_error *error) {
  struct retry *retry = change->own;
  const char *id = cli_change_id(change, index);
  bool is_covered;
  enum ff_rc rc = cli_family_covers(&retry->family, change->cli->engine, id, retry->args.fresh,
                                    &is_covered, error);
  retry->left_to_parent += is_covered;
  change->unchanged += is_covered;
  if (rc != FF_OK || is_covered) return rc;
  rc = change->dry_run ? preview_run(change, index, error) : retry_run(change, index, error);
  const char *reason = rc == FF_OK ? NULL : skip_reason_of(error);
  if (!reason || !retry->args.skip_replaced) return rc;
  cli_change_await_turn(change, index);
  count_skipped(retry, index, ff_text(reason));
  change->unchanged++;
  return FF_OK;
}

static enum ff_rc apply_retry_now(struct change *change, size_t index, struct ff_error *error) {
  struct ff_retry_now_args args = {FF_SIZES(retry_now), ff_text(cli_change_id(change, index))};
  struct ff_retry_now_result result;
  args.retrying_since = cli_change_last_transition_at(change, index);
  enum ff_rc rc = ff_retry_now(change->cli->engine, &args, &result, error);
  if (rc != FF_OK) return rc;
  cli_change_print(change, "retry_now", index, "queued", &result);
  ff_clear(&result);
  return rc;
}

/* ---- runs whose failure handlers had failed too ---- */

static bool is_final(uint8_t state) {
  return state == FF_public_state_completed || state == FF_public_state_failed ||
         state == FF_public_state_cancelled || state == FF_public_state_expired;
}

/* Returns false if the handler is still unfinished after HANDLER_PATIENCE_MS. */
static bool await_handler(struct change *change, size_t index) {
  struct ff_id id;
  cli_spool_get(&change->ids, index, &id);
  struct ff_read_execution_state_args args =
      *FF_WITH(read_execution_state, .execution_id = ff_text(id.text));
  for (int64_t until = cli_monotonic_ms() + HANDLER_PATIENCE_MS; cli_monotonic_ms() < until;
       cli_sleep_ms(HANDLER_POLL_MS)) {
    struct ff_read_execution_state_result read;
    struct ff_error error = {0};
    if (ff_read_execution_state(change->cli->engine, &args, &read, &error) != FF_OK) break;
    bool is_finished = read.outcome == FF_outcome_none || is_final(read.public_state);
    ff_clear(&read);
    if (is_finished) return true;
  }
  return false;
}

/* A long outage fails both a run and its handler, and one command should recover both. */
static void repeat_after_handlers(struct change *change) {
  struct retry *retry = change->own;
  size_t count = retry->runs.count;
  size_t handlers = retry->retried_handlers, waiting = retry->awaiting_handlers;
  if (!handlers || !waiting) return;
  fflush(stdout);
  cli_note(change->cli,
           "ff: note: %s for %zu failure handler%s before trying %zu skipped run%s again",
           change->dry_run ? "the retry would wait" : "waiting", handlers, handlers == 1 ? "" : "s",
           waiting, waiting == 1 ? "" : "s");
  if (change->dry_run) return;
  for (size_t i = 0; i < count; i++) {
    struct selected_run run = get_run(retry, i);
    if (run.is_handler && run.is_retried && !await_handler(change, i)) break;
  }
  for (size_t i = 0; i < count; i++) {
    struct selected_run run = get_run(retry, i);
    if (!run.awaited_skips) continue;
    --*run.awaited_skips;
    cli_spool_append(&retry->runs, &run);
    cli_change_repeat(change, i);
  }
}

/* ---- ff retry, ff rerun and ff replay ---- */

static int take_option(struct change *change, const char *name, const char *value) {
  struct retry *retry = change->own;
  if (strcmp(name, "from") == 0) retry->args.from_step = ff_text(value);
  else if (strcmp(name, "from-key") == 0) retry->args.from_key = ff_text(value);
  else if (strcmp(name, "failed-steps") == 0) retry->args.failed_steps = true;
  else if (strcmp(name, "now") == 0) retry->ends_backoff = true;
  else if (strcmp(name, "fresh") == 0) retry->args.fresh = true;
  else if (strcmp(name, "force") == 0) retry->args.force = true;
  else if (strcmp(name, "keep") == 0) retry->args.keep = true;
  return CLI_OK;
}

/* A filter reruns completed runs only if it selects them, and not because another client has retried them first. */
static int choose_rejections(struct change *change) {
  struct retry *retry = change->own;
  const struct cli_verb *verb = change->cli->verb;
  bool has_filter = change->selection.given;
  bool selects_completed = has_filter && cli_select_has_completed(&change->selection);
  if (verb == &cli_verb_retry && selects_completed)
    return cli_usage(change->cli,
                     "the filter selects completed runs; to run them again, use ff rerun");
  retry->args.reject_completed = has_filter ? !selects_completed : verb == &cli_verb_retry;
  retry->args.reject_unwanted = verb != &cli_verb_replay;
  return CLI_OK;
}

static int check_options(struct change *change) {
  struct retry *retry = change->own;
  struct ff_replay_execution_args *a = &retry->args;
  struct cli_selection *selection = &change->selection;
  a->source_identity = ff_text(change->by);
  a->skip_replaced = selection->given != 0;
  selection->args.with_details = !retry->ends_backoff;
  if (!retry->ends_backoff) return choose_rejections(change);
  if (a->from_step.ptr || a->from_key.ptr || a->fresh || a->keep)
    return cli_usage(change->cli, "--now cannot be combined with --from, --fresh or --keep");
  if (a->failed_steps)
    return cli_usage(change->cli, "--now cannot be combined with --failed-steps");
  change->apply = apply_retry_now;
  change->previews = false;
  change->moot = FF_CODE_execution_not_eligible;
  change->why = "they are not in backoff";
  if (!(selection->given & 1U << CLI_SELECT_STATE)) selection->args.public_state = ff_text(NULL);
  if (!selection->args.status.ptr) selection->args.status = ff_text("retrying");
  return CLI_OK;
}

static void index_families(struct change *change) {
  struct retry *retry = change->own;
  if (!retry->args.keep) cli_family_init(&retry->family, &change->ids);
}

static int run_retry(struct cli *cli, int argc, char **argv) {
  bool is_retry = cli->verb != &cli_verb_replay;
  struct retry retry = {.args = FF_ARGS(replay_execution),
                        .runs = {.record_size = sizeof(struct selected_run)}};
  struct change change = {.cli = cli,
                          .own = &retry,
                          .take_option = take_option,
                          .check_options = check_options,
                          .count_selected = count_selected,
                          .describe_selection = describe_selection,
                          .before_applying = index_families,
                          .apply = apply_retry,
                          .add_second_pass = repeat_after_handlers,
                          .print_summary = print_summary,
                          .checks_outcome = true,
                          .previews = is_retry,
                          .done = is_retry ? "retried" : "replayed",
                          .moot = FF_CODE_execution_not_terminal,
                          .why = is_retry ? "they have not finished or were already retried"
                                          : "they have not finished or were already replayed"};
  int code = cli_change_run(&change, UNSUCCESSFUL_STATES, argc, argv);
  cli_spool_fini(&retry.runs);
  cli_family_fini(&retry.family);
  return code;
}

#define REPLAY_ROWS                                                              \
  [OWN] = {"from", 0, "STEP", "repeat this step and every step that started after it"}, \
  {"from-key", 0, "KEY", "key of the --from step (default: all that failed)"},   \
  {"fresh", 0, NULL, "discard all saved results and repeat every step"},         \
  {"keep", 0, NULL, "reuse the saved results of failed steps too"}
static const struct cli_option replay_options[] = {CHANGE_ROWS, REPLAY_ROWS, {NULL, 0, NULL, NULL}};
static const struct cli_option retry_options[] = {
    TARGET_ROWS,
    [DRY_RUN] = {"dry-run", 0, NULL, "show which results would be kept and which steps repeat"},
    REPLAY_ROWS,
    {"failed-steps", 0, NULL, "repeat only failed, interrupted and undone steps"},
    {"force", 0, NULL,
     "override the retry limit, a dismissal, a past deadline and the checks of undone steps"},
    {"skip-expired", 0, NULL, NULL},
    {"keep-start", 0, NULL, NULL},
    {"now", 0, NULL, "end the backoff of runs that are retrying"},
    {NULL, 0, NULL, NULL},
};

const struct cli_verb cli_verb_retry = {
    .name = "retry",
    .summary = "retry runs that have failed or timed out",
    .usage =
        "retry RUN... | --stdin | FILTER [--dry-run] [--force]\n"
        "                [--from STEP [--from-key KEY] | --failed-steps | --fresh |\n"
        "                 --keep | --now]",
    .examples =
        "ff retry RUN --dry-run\n"
        "ff retry --task sync_crm --ended 1h --yes",
    .notes =
        "By default, completed steps reuse their saved results, failed steps run again\n"
        "and failed children resume. The run gets its full number of retries again.\n"
        "Steps that a failure handler has undone run again with new idempotency keys.\n"
        "A future start time is kept, and a deadline that is a duration restarts.\n"
        "A completed run is rejected. To run it again, use `ff rerun`.\n"
        "\n"
        "Without --status, a filter matches failed, timed-out, cancelled and skipped\n"
        "runs, or with --now the runs that are retrying. Even with --force, it skips\n"
        "cancelled, dismissed and expired runs, and the children of completed runs.\n"
        "If it matches both a run and its failure handler, ff retries the handler, waits\n"
        "up to 30 seconds for it, and then retries the run.\n"
        "\n"
        "ff never retries a failure that happened after it selected the run. To save a\n"
        "selection for later, use `ff list -o jsonl`, which includes each run's outcome.\n"
        "\n"
        "With --fresh, --force also ignores an undo that has failed." BULK_NOTES,
    .options = retry_options,
    .run = run_retry,
};

const struct cli_verb cli_verb_rerun = {
    .name = "rerun",
    .summary = "run completed runs again",
    .usage =
        "rerun RUN... | --stdin | FILTER [--dry-run] [--force]\n"
        "                [--from STEP [--from-key KEY] | --fresh]",
    .examples =
        "ff rerun RUN --dry-run\n"
        "ff rerun --task sync_crm --status completed --ended 1h --yes",
    .notes =
        "This command works like `ff retry`, but also accepts completed runs. A filter\n"
        "matches completed runs only with --status completed.\n"
        "\n"
        "Completed steps reuse their saved results unless you pass --from or --fresh.\n"
        "A job without steps runs again in full, so its side effects repeat.\n"
        "Afterwards, `ff get` shows the run's earlier result." BULK_NOTES,
    .options = retry_options,
    .run = run_retry,
};

const struct cli_verb cli_verb_replay = {
    .name = "replay",
    .summary = "like rerun, but prints low-level states and IDs",
    .usage =
        "replay RUN... | --stdin | FILTER\n"
        "                 [--from STEP [--from-key KEY] | --fresh | --keep]",
    .examples =
        "ff replay RUN\n"
        "ff replay --queue images --state failed --newer 1d --yes",
    .notes =
        "By default, completed steps reuse their saved results and failed steps run\n"
        "again. The run gets its full number of retries again.\n"
        "\n"
        "Without --state, a filter matches failed, expired, cancelled and skipped runs." BULK_NOTES,
    .options = replay_options,
    .run = run_retry,
};

/* ---- ff dismiss ---- */

static enum ff_rc apply_dismiss(struct change *change, size_t index, struct ff_error *error) {
  struct ff_dismiss_run_args args = *FF_WITH(
      dismiss_run, .execution_id = ff_text(cli_change_id(change, index)),
      .reason = ff_text(change->reason), .completed_at = cli_change_finished_at(change, index));
  struct ff_dismiss_run_result result;
  enum ff_rc rc = ff_dismiss_run(change->cli->engine, &args, &result, error);
  if (rc != FF_OK) return rc;
  cli_change_print(change, "dismiss_run", index, "dismissed", &result);
  ff_clear(&result);
  return rc;
}

static int run_dismiss(struct cli *cli, int argc, char **argv) {
  struct change change = {.cli = cli,
                          .apply = apply_dismiss,
                          .checks_outcome = true,
                          .done = "dismissed",
                          .moot = FF_CODE_execution_not_eligible,
                          .why = "they are unfinished or have completed"};
  return cli_change_run(&change, UNSUCCESSFUL_STATES, argc, argv);
}

static const struct cli_option dismiss_options[] = {
    CHANGE_ROWS,
    [OWN] = {"reason", 0, "TEXT", "reason to record on the run"},
    {NULL, 0, NULL, NULL},
};

const struct cli_verb cli_verb_dismiss = {
    .name = "dismiss",
    .summary = "mark unsuccessful runs as no longer wanted",
    .usage = "dismiss RUN... | --stdin | FILTER [--reason TEXT] [--dry-run]",
    .examples = "ff dismiss --task order --key order-7 --reason 'shipped by hand' --yes",
    .notes =
        "A dismissed run keeps its status. Incidents omit it, and a retry by filter\n"
        "skips it and its children. `ff retry RUN --force` retries it anyway.\n"
        "\n"
        "Without --status, a filter matches failed, timed-out, cancelled and skipped\n"
        "runs." BULK_NOTES,
    .options = dismiss_options,
    .run = run_dismiss,
};
