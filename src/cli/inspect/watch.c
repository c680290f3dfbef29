/*
 * ff wait and ff result: waiting for executions to end, and what they left.
 *
 * A waiter never owns a SQLite file, or nobody could work on what it waits for: it reads beside the owner. Changes
 * made by another process are found by asking again; the pause grows from 20 ms to 250 ms.
 */
#include "watch.h"

#include "cli/args.h"
#include "cli/output/out.h"
#include "cli/output/reasons.h"
#include "cli/output/run_details.h"
#include "cli/output/status.h"
#include "cli/output/style.h"
#include "cli/output/terminal.h"

#include "base/json/omission.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

enum { PAUSE_FIRST_MS = 20, PAUSE_LAST_MS = 250, SLICE_MS = 1000, IDLE_MS = 900 };
enum { AWAY_PAUSE_MS = 500, AWAY_AGAIN_MS = 30000 }; /* after so long another absence is told of */

bool cli_outlast(struct cli *cli, int64_t until, const struct ff_error *error) {
  char path[4096], url[512];
  if (error->rc != FF_TRANSPORT || ff_code_class(error->code) != FF_CLASS_RETRYABLE ||
      cli_store_path(cli, path, sizeof(path)) || cli_monotonic_ms() >= until)
    return false;
  if (!cli->away_at || cli_monotonic_ms() - cli->away_at > AWAY_AGAIN_MS)
    cli_note(cli, "ff: note: %s is unreachable; retrying", cli_url_shown(cli, url, sizeof(url)));
  cli->away_at = cli_monotonic_ms();
  cli_sleep_ms(AWAY_PAUSE_MS);
  return true;
}

static bool is_ended(const struct ff_execution *execution) {
  return execution->lifecycle_phase == FF_lifecycle_phase_terminal;
}

/* One look, or in the process that owns the store one wait of at most a slice. */
static enum ff_rc look(struct cli *cli, const char *execution_id, int64_t slice_ms,
                       struct ff_describe_execution_result *out, struct ff_error *error) {
  if (cli->read_only) {
    struct ff_describe_execution_args args = FF_ARGS(describe_execution);
    args.execution_id = ff_text(execution_id);
    return ff_describe_execution(cli->engine, &args, out, error);
  }
  struct ff_wait_execution_args args = FF_ARGS(wait_execution);
  struct ff_wait_execution_result waited;
  args.execution_id = ff_text(execution_id);
  args.timeout_ms = (uint64_t)slice_ms;
  enum ff_rc rc = ff_wait_execution(cli->engine, &args, &waited, error);
  if (rc != FF_OK) return rc;
  if (waited.outcome == FF_outcome_timed_out) waited.outcome = FF_outcome_ok;
  *out = (struct ff_describe_execution_result){
      .memory = waited.memory, .outcome = waited.outcome, .execution = waited.execution};
  return FF_OK;
}

/* ---- nobody works on it ---- */

static bool has_lane(const struct ff_worker *worker, struct ff_str lane) {
  for (size_t i = 0; i < worker->lanes.count; i++)
    if (text_equal(worker->lanes.items[i], lane)) return true;
  return false;
}

bool cli_is_worked_on(struct cli *cli, struct ff_str lane) {
  struct ff_list_workers_args list = FF_ARGS(list_workers);
  struct ff_list_workers_result workers;
  struct ff_query_executions_args query = FF_ARGS(query_executions);
  struct ff_query_executions_result active;
  list.limit = 1000;
  if (ff_list_workers(cli->engine, &list, &workers, NULL) != FF_OK) return true;
  bool found = workers.cursor.len > 0; /* the others may serve it */
  for (size_t i = 0; i < workers.workers.count && !found; i++)
    found = has_lane(&workers.workers.items[i], lane);
  ff_clear(&workers);
  query.lane_id = lane;
  query.public_state = ff_text("active");
  query.limit = 1;
  if (found || ff_query_executions(cli->engine, &query, &active, NULL) != FF_OK) return true;
  found = active.executions.count || active.next_cursor.len;
  ff_clear(&active);
  return found;
}

/* A run that names no queue is stored in `default`, but waits for the workers of its task's queue. */
static bool waits_in_task_queue(struct cli *cli, const struct ff_execution *e) {
  struct ff_describe_run_result run;
  struct ff_error error = {0};
  if (cli_describe_run(cli, e->execution_id.text, false, &run, &error) != FF_OK) return false;
  bool differs = run.details.queue.len && !text_equal(run.details.queue, e->lane_id);
  ff_clear(&run);
  return differs;
}

/* Why it waits, and how to run a worker when there is none. */
static void note_idle(struct cli *cli, const struct ff_execution *e) {
  struct ff_why_args args = FF_ARGS(why);
  struct ff_why_result why;
  char sentence[512], lane[80], quoted[400], url[4200], named[4300] = "", store[4200];
  args.execution_id = ff_text(e->execution_id.text);
  if (ff_why(cli->engine, &args, &why, NULL) != FF_OK) return;
  bool offered = why.reason == FF_why_reason_claimable || why.reason == FF_why_reason_behind_others;
  bool held = why.reason == FF_why_reason_lane_closed || why.reason == FF_why_reason_held;
  cli_line(why.sentence, sentence, sizeof sentence);
  cli_reword_sentence(sentence, sizeof sentence);
  ff_clear(&why);
  cli_url_shown(cli, store, sizeof store);
  if (held) cli_note(cli, "ff: note: %s", sentence);
  if (!offered || cli_is_worked_on(cli, e->lane_id)) return;
  if (waits_in_task_queue(cli, e)) {
    cli_note(cli, "ff: note: %s", sentence);
    return;
  }
  if (cli->url_from != CLI_URL_DEFAULT)
    snprintf(named, sizeof named, " --url %s", cli_quoted(store, url, sizeof url));
  cli_str(e->lane_id, lane, sizeof lane);
  cli_note(cli,
           "ff: note: no worker is serving queue %s in %s; start one with: ff work %s%s -- COMMAND",
           lane, store, cli_quoted(lane, quoted, sizeof quoted), named);
}

int cli_watch(struct cli *cli, const char *execution_id,
              struct ff_describe_execution_result *execution) {
  int64_t until = cli->timeout_ms < 0 ? INT64_MAX : cli_monotonic_ms() + cli->timeout_ms;
  int64_t idle_at = cli_monotonic_ms() + IDLE_MS;
  for (int64_t pause = PAUSE_FIRST_MS;;) {
    struct ff_error error = {0};
    int64_t left = until - cli_monotonic_ms();
    int64_t slice = left < 1 ? 1 : left < SLICE_MS ? left : SLICE_MS;
    if (look(cli, execution_id, slice, execution, &error) != FF_OK) {
      if (cli_outlast(cli, until, &error)) continue;
      return cli_fail_about(cli, execution_id, &error);
    }
    if (execution->outcome == FF_outcome_none) {
      ff_clear(execution);
      return cli_missing(cli, execution_id);
    }
    if (is_ended(&execution->execution)) return CLI_OK;
    if (cli_monotonic_ms() >= idle_at) {
      if (execution->execution.public_state == FF_public_state_waiting)
        note_idle(cli, &execution->execution);
      idle_at = INT64_MAX;
    }
    left = until - cli_monotonic_ms();
    if (left <= 0) {
      cli_error(CLI_UNREACHABLE, "timeout: %s is still %s", execution_id,
                cli_read_status(cli, execution_id, execution->execution.public_state));
      ff_clear(execution);
      return CLI_UNREACHABLE;
    }
    ff_clear(execution);
    if (!cli->read_only) continue;
    cli_sleep_ms(pause < left ? pause : left);
    pause = pause * 2 < PAUSE_LAST_MS ? pause * 2 : PAUSE_LAST_MS;
  }
}

static void print_payload_json(const char *execution_id,
                               const struct ff_get_execution_result_result *result) {
  char encoding[128];
  printf("{\"execution_id\":\"%s\",\"encoding\":", execution_id);
  cli_str(result->encoding, encoding, sizeof(encoding));
  if (result->encoding.ptr) cli_json_text(stdout, encoding, strlen(encoding));
  else fputs("null", stdout);
  printf(",\"size\":%zu,\"payload\":\"", result->payload.len);
  cli_base64(stdout, result->payload.ptr, result->payload.len);
  fputs("\",\"text\":", stdout);
  if (cli_is_text(result->payload.ptr, result->payload.len))
    cli_json_text(stdout, result->payload.ptr, result->payload.len);
  else fputs("null", stdout);
  fputs("}\n", stdout);
}

static const char *reason_text(const struct ff_execution *e, char *out, size_t out_size) {
  return cli_first_line(cli_reason(cli_run_reason(e)), out, out_size);
}

/* Why there is no result. */
static int no_result(struct cli *cli, const char *execution_id) {
  struct ff_error error = {0};
  struct ff_describe_execution_args args = FF_ARGS(describe_execution);
  struct ff_describe_execution_result found;
  args.execution_id = ff_text(execution_id);
  if (ff_describe_execution(cli->engine, &args, &found, &error) != FF_OK)
    return cli_fail_about(cli, execution_id, &error);
  int code = CLI_MISSING;
  if (found.outcome == FF_outcome_none) {
    cli_missing(cli, execution_id);
  } else {
    const char *state = cli_read_status(cli, execution_id, found.execution.public_state);
    bool completed = found.execution.public_state == FF_public_state_completed;
    cli_error(code, "no result: %s is %s%s", execution_id, state,
              completed ? " but returned no result" : "");
    char reason[512];
    bool cancelled = found.execution.public_state == FF_public_state_cancelled;
    if (cli_run_reason(&found.execution).len)
      cli_error(code, "%s reason: %s", cancelled ? "cancel" : "failure",
                reason_text(&found.execution, reason, sizeof(reason)));
  }
  ff_clear(&found);
  return code;
}

static int write_file(const struct cli *cli, const char *path, const struct ff_bytes *bytes) {
  struct ff_error error = {0};
  if (ff_check_file(path, true, &error) != FF_OK) return cli_fail(cli, &error);
  FILE *file = fopen(path, "wbe");
  bool ok = file && fwrite(bytes->ptr, 1, bytes->len, file) == bytes->len;
  if (file) ok = fclose(file) == 0 && ok;
  return ok ? CLI_OK : cli_error(CLI_UNREACHABLE, "cannot write %s: %s", path, strerror(errno));
}

int cli_print_result(struct cli *cli, const char *execution_id, const char *path, bool raw) {
  struct ff_error error = {0};
  struct ff_get_execution_result_args args = FF_ARGS(get_execution_result);
  struct ff_get_execution_result_result result;
  args.execution_id = ff_text(execution_id);
  if (ff_get_execution_result(cli->engine, &args, &result, &error) != FF_OK)
    return cli_fail_about(cli, execution_id, &error);
  int code = CLI_OK;
  if (result.outcome == FF_outcome_none) code = no_result(cli, execution_id);
  else if (path) code = write_file(cli, path, &result.payload);
  else if (cli->format != CLI_TABLE) print_payload_json(execution_id, &result);
  else cli_print_bytes(result.payload, raw);
  if (code == CLI_OK && json_has_omission(result.payload, result.encoding)) {
    fflush(stdout);
    /* A script may need only the other parts, or take a failure to mean that the run had no effect. */
    code = cli_error(CLI_OK,
                     "the result of %s is incomplete, because JSON cannot hold a part of it; the "
                     "worker's log names the part",
                     execution_id);
  }
  ff_clear(&result);
  return code;
}

int cli_watch_result(struct cli *cli, const char *execution_id) {
  int code = cli_open_execution(cli, CLI_WATCH, &execution_id);
  if (code != CLI_OK) return code;
  struct ff_describe_execution_result found;
  code = cli_watch(cli, execution_id, &found);
  if (code != CLI_OK) return code;
  bool completed = found.execution.public_state == FF_public_state_completed;
  if (!completed) {
    char reason[512];
    reason_text(&found.execution, reason, sizeof(reason));
    cli_error(CLI_NOT_COMPLETED, "%s finished as %s%s%s", execution_id,
              cli_read_status(cli, execution_id, found.execution.public_state),
              reason[0] ? ": " : "", reason);
  }
  ff_clear(&found);
  if (!completed) return CLI_NOT_COMPLETED;
  /* Completed without a result is fine here: there is nothing to print. */
  struct ff_error error = {0};
  struct ff_get_execution_result_args args = FF_ARGS(get_execution_result);
  struct ff_get_execution_result_result result;
  args.execution_id = ff_text(execution_id);
  if (ff_get_execution_result(cli->engine, &args, &result, &error) != FF_OK)
    return error.code == FF_CODE_result_discarded ? CLI_OK
                                                  : cli_fail_about(cli, execution_id, &error);
  bool some = result.outcome != FF_outcome_none;
  ff_clear(&result);
  return some ? cli_print_result(cli, execution_id, NULL, false) : CLI_OK;
}

static int wait_one(struct cli *cli, const char *execution_id) {
  struct ff_describe_execution_result found;
  int code = cli_watch(cli, execution_id, &found);
  if (code != CLI_OK) return code;
  if (cli->format == CLI_TABLE) {
    printf("%s  %s\n", cli_id(execution_id, (char[FF_ID_MAX]){0}),
           cli_read_status(cli, execution_id, found.execution.public_state));
  } else {
    cli_json_struct(stdout, cli_described("describe_execution", "execution"), &found.execution);
    putchar('\n');
  }
  if (found.execution.public_state != FF_public_state_completed) code = CLI_NOT_COMPLETED;
  ff_clear(&found);
  return code;
}

static int run_wait(struct cli *cli, int argc, char **argv) {
  struct cli_args args;
  cli_args_init(&args, cli, argc, argv);
  int code = cli_args_next(&args);
  if (code != CLI_ARGS_END) return cli_args_stop(code);
  if (!args.word_count) return cli_usage(cli, "wait expects at least one run ID or key");
  code = cli_open_of(cli, CLI_WATCH, args.words[0]);
  if (code != CLI_OK) return code;
  for (int i = 0; i < args.word_count; i++) {
    const char *id = args.words[i];
    int one = cli_take_key(cli, &id);
    if (one == CLI_OK) one = wait_one(cli, id);
    if (one != CLI_OK && code == CLI_OK) code = one;
  }
  return code;
}

const struct cli_verb cli_verb_wait = {
    .name = "wait",
    .summary = "wait for runs to finish",
    .usage = "wait RUN... [--timeout DURATION]",
    .examples = "ff wait RUN --timeout 30s && echo completed",
    .notes = "Exits with 0 if every run completed, 6 if a run finished in another state, 5\n"
             "on timeout, and 3 if a run does not exist.",
    .run = run_wait,
};

enum { OUT, RAW };
static const struct cli_option result_options[] = {
    [OUT] = {"out", 0, "FILE", "write the result to FILE instead of standard output"},
    [RAW] = CLI_RAW_OPTION,
    {NULL, 0, NULL, NULL},
};

static int run_result(struct cli *cli, int argc, char **argv) {
  struct cli_args args;
  const char *path = NULL;
  bool raw = false;
  cli_args_init(&args, cli, argc, argv);
  int code;
  while ((code = cli_args_next(&args)) >= 0)
    if (code == RAW) raw = true;
    else path = args.value;
  if (code != CLI_ARGS_END) return cli_args_stop(code);
  if (args.word_count != 1) return cli_usage(cli, "result expects one run ID or key");
  const char *id = args.words[0];
  code = cli_open_execution(cli, CLI_READ, &id);
  return code == CLI_OK ? cli_print_result(cli, id, path, raw) : code;
}

const struct cli_verb cli_verb_result = {
    .name = "result",
    .summary = "print the result of a run",
    .usage = "result RUN [--out FILE] [--raw]",
    .examples = "ff result RUN > result.bin",
    .notes = "A pipe or file receives the exact bytes. On a terminal, escape sequences other\n"
             "than colors are removed unless you pass --raw.\n"
             "\n"
             "-o json prints an object that has the result as base64, and also as a string\n"
             "if it is text. Exits with 3 if the run has no result.",
    .options = result_options,
    .run = run_result,
};
