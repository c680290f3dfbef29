/*
 * Reading executions: ff get and ff attempts.
 */
#include "cli/args.h"
#include "cli/operation.h"
#include "cli/output/out.h"
#include "cli/output/reasons.h"
#include "cli/output/status.h"
#include "cli/output/run_details.h"
#include "cli/output/run_view.h"
#include "cli/output/style.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

int cli_open_for_one(struct cli *cli, int argc, char **argv, const char **id) {
  struct cli_args args;
  *id = NULL;
  cli_args_init(&args, cli, argc, argv);
  int code = cli_args_next(&args);
  if (code != CLI_ARGS_END) return cli_args_stop(code);
  if (args.word_count != 1) return cli_usage(cli, "%s expects one run ID or key", cli->verb->name);
  *id = args.words[0];
  return cli_open_execution(cli, CLI_READ, id);
}

static void show_number(const char *name, uint64_t value) {
  char text[32];
  if (!value) return;
  snprintf(text, sizeof(text), "%" PRIu64, value);
  cli_show(stdout, name, text);
}

static void show_str(const char *name, struct ff_str value) {
  char text[2048];
  cli_show(stdout, name, cli_line(value, text, sizeof(text)));
}

/* With its lines below each other, as those of a traceback. */
static void show_text(const char *name, struct ff_str text) {
  while (text.len) {
    const char *end = memchr(text.ptr, '\n', text.len);
    struct ff_str line = {text.ptr, end ? (size_t)(end - text.ptr) : text.len};
    char shown[2048];
    printf("%-16s  %s\n", name, cli_line(line, shown, sizeof(shown)));
    size_t taken = line.len + (end != NULL);
    text = (struct ff_str){text.ptr + taken, text.len - taken};
    name = "";
  }
}

static void show_lease(const struct ff_execution *e) {
  if (!e->leased) return;
  show_str("worker", e->worker_id);
  show_str("instance", e->worker_instance_id);
  cli_show_time("lease expires", e->lease_expires_at);
  cli_show(stdout, "lease", e->lease_id.text);
  show_number("epoch", e->current_lease_epoch);
}

static void show_tags(const struct ff_pairs *tags) {
  for (size_t i = 0; i < tags->count; i++) {
    char key[300], value[2048], line[2400];
    cli_line(tags->items[i].key, key, sizeof(key));
    cli_line(tags->items[i].value, value, sizeof(value));
    snprintf(line, sizeof(line), "%s=%s", key, value);
    cli_show(stdout, "tag", line);
  }
}

const char *cli_kept_until(const struct cli *cli, const char *execution_id, char out[32]) {
  struct ff_read_exec_core_fields_args args = FF_ARGS(read_exec_core_fields);
  struct ff_read_exec_core_fields_result found;
  struct ff_str name = ff_text("purge_at");
  char ms[32] = "";
  args.execution_id = ff_text(execution_id);
  args.partition = (struct ff_str){execution_id, strcspn(execution_id, "}") + 1};
  args.names = (struct ff_strs){&name, 1};
  if (ff_read_exec_core_fields(cli->engine, &args, &found, NULL) != FF_OK) return NULL;
  if (found.fields.count) cli_str(found.fields.items[0].value, ms, sizeof(ms));
  ff_clear(&found);
  return *cli_time_text(strtoll(ms, NULL, 10), out) ? out : NULL;
}

static void show_execution(const struct cli *cli, const struct ff_execution *e,
                           const struct ff_run_details *details) {
  cli_show(stdout, "run", e->execution_id.text);
  cli_show(stdout, "state", ff_word(FF_WORD_public_state, e->public_state));
  cli_show(stdout, "status", ff_word(FF_WORD_run_status, details->status));
  if (e->blocking_reason != FF_blocking_reason_none)
    cli_show(stdout, "why", ff_word(FF_WORD_blocking_reason, e->blocking_reason));
  char detail[2048];
  cli_show(stdout, "detail", cli_detail(e->blocking_detail, detail, sizeof(detail)));
  show_str("task", e->execution_kind);
  show_str("queue", details->queue.len ? details->queue : e->lane_id);
  show_str("key", details->key);
  cli_show(stdout, "parent", details->parent.text);
  show_str("namespace", e->namespace_);
  show_str("created by", e->creator_identity);
  show_number("priority", e->priority > 0 ? (uint64_t)e->priority : 0);
  show_str("capabilities", e->required_capabilities);
  cli_show(stdout, "flow", e->flow_id.text);
  show_number("attempts", e->total_attempt_count);
  show_number("retries", e->retry_count);
  show_number("reclaims", e->lease_reclaim_count);
  show_number("replays", e->replay_count);
  show_lease(e);
  cli_show_steps(cli, e->execution_id.text);
  cli_show_time("created", e->created_at);
  cli_show_time("started", e->started_at);
  cli_show_time("not before", e->delay_until);
  cli_show_time("deadline", e->execution_deadline_at);
  cli_show_time("finished", e->completed_at);
  char kept[32];
  if (e->completed_at)
    cli_show(stdout, "retained until", cli_kept_until(cli, e->execution_id.text, kept));
  show_text("failure", e->failure_reason);
  show_str("category", e->failure_category);
  show_str("cancel reason", e->cancellation_reason);
  show_str("cancelled by", e->cancelled_by);
  if (e->has_progress) {
    char text[16];
    snprintf(text, sizeof(text), "%u%%", (unsigned)e->progress_percent);
    cli_show(stdout, "progress", text);
    show_str("progress message", e->progress_message);
  }
  show_tags(&e->tags);
}

static int run_get(struct cli *cli, int argc, char **argv) {
  const char *id;
  int code = cli_open_for_one(cli, argc, argv, &id);
  if (code != CLI_OK || !id) return code;
  struct ff_error error = {0};
  struct ff_describe_run_result found;
  if (cli_describe_run(cli, id, cli_for_people(), &found, &error) != FF_OK)
    return cli_fail_about(cli, id, &error);
  if (found.outcome == FF_outcome_none) {
    code = cli_missing(cli, id);
  } else if (cli_for_people()) {
    cli_show_run(cli, &found);
  } else if (cli->format == CLI_TABLE) {
    show_execution(cli, &found.execution, &found.details);
    cli_show_dismissal(&found);
    cli_show_failure_handler(cli, &found.execution);
    cli_show_warnings(found.warnings);
  } else {
    cli_json_struct(stdout, cli_run_description(),
                    &(struct cli_run){found.execution, found.details});
    putchar('\n');
    cli_print_warnings(found.warnings);
  }
  ff_clear(&found);
  return code;
}

const struct cli_verb cli_verb_get = {
    .name = "get",
    .summary = "show the details of a run",
    .usage = "get RUN",
    .examples = "ff get 7.550e8400-e29b-41d4-a716-446655440000\n"
                "ff get RUN -o json | jq .public_state",
    .notes = "RUN is the key that a run was submitted with, its ID in any form, or a unique\n"
             "start of the ID with at least 4 digits after the dot. An exact key wins.\n"
             "\n"
             "An unknown key exits with 1, and an unknown ID exits with 3.",
    .run = run_get,
    .watches = true,
};

/* ---- why ---- */

static void show_failed_attempt(const struct ff_blocker *b) {
  char text[1024];
  snprintf(text, sizeof(text), "%" PRIu64 " of %" PRIu64, b->current, b->limit);
  cli_show(stdout, "attempt", text);
  cli_show(stdout, "error", cli_first_line(cli_reason(b->detail), text, sizeof(text)));
}

static void show_blocker(struct cli *cli, const struct ff_blocker *b) {
  char id[160], detail[1024], until[32] = "", count[48] = "", line[1400];
  if (text_equal(b->kind, ff_text("unread_signal"))) return; /* the sentence names it */
  if (b->limit && text_equal(b->kind, ff_text("attempt"))) {
    show_failed_attempt(b);
    return;
  }
  if (b->limit) snprintf(count, sizeof(count), " %" PRIu64 "/%" PRIu64, b->current, b->limit);
  else if (b->current) snprintf(count, sizeof(count), " %" PRIu64, b->current);
  cli_line(b->id, id, sizeof(id));
  cli_line(b->detail, detail, sizeof(detail));
  const char *after_id = text_equal_c(b->kind, "quota") ? strstr(detail, ": ") : NULL;
  if (after_id) { /* a quota's detail has its ID, and can have its usage too */
    memmove(detail, after_id + strlen(": "), strlen(after_id + strlen(": ")) + 1);
    if (strstr(detail, count)) count[0] = '\0';
  }
  int state = ff_word_parse(FF_WORD_public_state, b->detail);
  if (state >= 0 && text_equal(b->kind, ff_text("dependency")))
    snprintf(detail, sizeof(detail), "%s", cli_output_status(cli, id, (uint8_t)state));
  if (b->until) cli_time_text(b->until, until);
  snprintf(line, sizeof(line), "%s%s%s%s%s%s", id, b->id.len && b->detail.len ? " " : "", detail,
           count, b->until ? " until " : "", until);
  char kind[32];
  cli_show(stdout, cli_line(b->kind, kind, sizeof(kind)), line + (line[0] == ' '));
}

static int show_why(struct cli *cli, const char *id, const struct ff_why_result *found) {
  char sentence[4096];
  bool failed = found->public_state == FF_public_state_failed;
  if (failed && cli_for_people() && cli_show_failed_step(cli, id)) {
    for (size_t i = 0; i < found->blockers.count; i++) show_blocker(cli, &found->blockers.items[i]);
    return CLI_OK;
  }
  cli_line(found->sentence, sentence, sizeof(sentence));
  if (cli_for_people()) cli_reword_sentence(sentence, sizeof sentence);
  puts(cli_for_people() ? cli_plain_ids(sentence) : sentence);
  if (cli_for_people()) {
    int code = cli_show_status(cli, id);
    if (code != CLI_OK) return code;
  } else {
    cli_show(stdout, "state", ff_word(FF_WORD_public_state, found->public_state));
    cli_show(stdout, "reason", ff_word(FF_WORD_why_reason, found->reason));
  }
  cli_show_time("until", found->until);
  for (size_t i = 0; i < found->blockers.count; i++) show_blocker(cli, &found->blockers.items[i]);
  return CLI_OK;
}

static int run_why(struct cli *cli, int argc, char **argv) {
  const char *id;
  int code = cli_open_for_one(cli, argc, argv, &id);
  if (code != CLI_OK || !id) return code;
  struct ff_error error = {0};
  struct ff_why_args call = FF_ARGS(why);
  struct ff_why_result found;
  call.execution_id = ff_text(id);
  if (ff_why(cli->engine, &call, &found, &error) != FF_OK)
    return cli_fail_about(cli, id, &error);
  if (found.outcome == FF_outcome_none) {
    code = cli_missing(cli, id);
  } else if (cli->format == CLI_TABLE) {
    code = show_why(cli, id, &found);
    if (code == CLI_OK) cli_show_steps(cli, id);
  } else {
    cli_print_json("why", &found);
  }
  ff_clear(&found);
  return code;
}

const struct cli_verb cli_verb_why = {
    .name = "why",
    .summary = "explain why a run is not running",
    .usage = "why RUN",
    .examples = "ff why RUN\n"
                "ff why RUN -o json | jq -r .sentence",
    .notes = "Shows the run's position in its queue, the worker that holds it, or what it is\n"
             "waiting for and until when. The explanation comes from the same checks that\n"
             "decide whether a worker can claim the run.",
    .run = run_why,
    .watches = true,
};

static void add_attempt(struct cli_table *table, const struct ff_attempt *a) {
  char index[16], started[32], took[32] = "", worker[64], why[512];
  bool people = cli_for_people();
  snprintf(index, sizeof(index), "%" PRIu32, a->attempt_index + people);
  if (a->ended_at && a->started_at) cli_span_text(a->ended_at - a->started_at, took);
  struct ff_str reason = a->failure_reason.len ? cli_reason(a->failure_reason) : a->suspension_id;
  const char *cells[] = {index,
                         ff_word(FF_WORD_attempt_type, a->attempt_type),
                         people ? cli_attempt_status(a)
                                : ff_word(FF_WORD_attempt_lifecycle, a->attempt_state),
                         cli_time_text(a->started_at, started),
                         took,
                         cli_line(a->worker_instance_id, worker, sizeof(worker)),
                         (people ? cli_first_line : cli_line)(reason, why, sizeof(why))};
  const char *shown[] = {index, cells[2], cells[3], took, cells[5], cells[6]};
  cli_table_add(table, people ? shown : cells);
}

static void print_attempts(struct cli *cli, const struct ff_attempts *attempts) {
  static const char *const headings[] = {"ATTEMPT", "TYPE",     "STATE", "STARTED",
                                         "DURATION",    "INSTANCE", "REASON"};
  if (cli->format == CLI_TABLE) {
    struct cli_table table;
    static const char *const shown[] = {"ATTEMPT",  "STATUS", "STARTED",
                                        "DURATION", "WORKER", "ERROR"};
    if (cli_for_people()) cli_table_init(&table, shown, CLI_COUNT(shown));
    else cli_table_init(&table, headings, CLI_COUNT(headings));
    for (size_t i = 0; i < attempts->count; i++) add_attempt(&table, &attempts->items[i]);
    cli_table_print(&table, stdout);
    return;
  }
  struct cli_list list;
  cli_list_begin(&list, cli);
  const struct ff_struct *described = cli_described("list_attempts", "attempts");
  for (size_t i = 0; i < attempts->count; i++) cli_list_item(&list, described, &attempts->items[i]);
  cli_list_end(&list);
}

static int run_attempts(struct cli *cli, int argc, char **argv) {
  const char *id;
  int code = cli_open_for_one(cli, argc, argv, &id);
  if (code != CLI_OK || !id) return code;
  struct ff_error error = {0};
  struct ff_list_attempts_args call = FF_ARGS(list_attempts);
  struct ff_list_attempts_result found;
  call.execution_id = ff_text(id);
  if (ff_list_attempts(cli->engine, &call, &found, &error) != FF_OK)
    return cli_fail_about(cli, id, &error);
  if (found.outcome == FF_outcome_none) code = cli_missing(cli, id);
  else print_attempts(cli, &found.attempts);
  ff_clear(&found);
  return code;
}

const struct cli_verb cli_verb_attempts = {
    .name = "attempts",
    .summary = "list the attempts of a run",
    .usage = "attempts RUN",
    .examples = "ff attempts RUN",
    .notes = "Attempts count from 1 on a terminal and with -o wide. A pipe gets the attempt\n"
             "index, which starts at 0.",
    .run = run_attempts,
    .watches = true,
};
