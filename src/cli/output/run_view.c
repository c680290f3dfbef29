/*
 * See run_view.h.
 */
#include "run_view.h"

#include "cli/args.h"
#include "children.h"
#include "history.h"
#include "run_details.h"
#include "status.h"
#include "style.h"
#include "cli/output/reasons.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { LINE_MAX_BYTES = 2048, VALUE_SHOWN_BYTES = 200, NAME_WIDTH = 18 };

/* A step has its own attempts, and a permanent failure leaves the run's other attempts unused. */
static const char *attempt_text(const struct ff_execution *x, const struct ff_run_details *details,
                                char out[64]) {
  uint32_t attempt = x->total_attempt_count;
  if (!attempt) return "";
  bool ended_early = details->status == FF_run_status_failed && attempt < details->max_attempts;
  if (details->step_attempts && details->step_max_attempts > 1)
    snprintf(out, 64, "%" PRIu32 " (step: %" PRIu32 " of %" PRIu32 ")", attempt,
             details->step_attempts, details->step_max_attempts);
  else if (details->max_attempts < 2 || ended_early) snprintf(out, 64, "%" PRIu32, attempt);
  else snprintf(out, 64, "%" PRIu32 " of %" PRIu32, attempt, details->max_attempts);
  return out;
}

/* ---- lists ---- */

static const char *age_text(int64_t since, char out[32]) {
  long long seconds = (cli_now_ms() - since) / 1000;
  if (seconds < 120) snprintf(out, 32, "%llds", seconds < 0 ? 0 : seconds);
  else if (seconds < 2 * 3600) snprintf(out, 32, "%lldm", seconds / 60);
  else if (seconds < 2 * 86400) snprintf(out, 32, "%lldh", seconds / 3600);
  else snprintf(out, 32, "%lldd", seconds / 86400);
  return out;
}

static const char *detail_text(const struct ff_execution *x, const struct ff_run_details *details,
                               char out[LINE_MAX_BYTES]) {
  char name[300], message[400];
  if (details->step_name.len)
    snprintf(out, LINE_MAX_BYTES, "%s: %s", cli_line(details->step_name, name, sizeof name),
             cli_line(cli_reason(details->cause_message), message, sizeof message));
  else if (details->throttled_by.len)
    snprintf(out, LINE_MAX_BYTES, "limit %s", cli_line(details->throttled_by, name, sizeof name));
  else if (details->approvals.count)
    cli_first_line(details->approvals.items[0].question, out, LINE_MAX_BYTES);
  else if (x->public_state == FF_public_state_cancelled)
    cli_first_line(cli_reason(x->cancellation_reason), out, LINE_MAX_BYTES);
  else if (x->completed_at ? x->public_state != FF_public_state_completed
                           : details->status == FF_run_status_retrying)
    cli_first_line(cli_reason(x->failure_reason), out, LINE_MAX_BYTES);
  else cli_detail(x->blocking_detail, out, LINE_MAX_BYTES);
  return out;
}

/* The steps of a flow file all have the same task and no key, so their name tells them apart. */
static struct ff_str task_of(const struct ff_execution *x) {
  for (size_t i = 0; x->flow_id.text[0] && i < x->tags.count; i++)
    if (text_equal(x->tags.items[i].key, ff_text("flow.step"))) return x->tags.items[i].value;
  return x->execution_kind;
}

void cli_run_table_init(const struct cli *cli, struct cli_table *table) {
  static const char *const usual[] = {"KEY", "TASK", "STATUS", "RUN", "AGE", "DETAIL"};
  static const char *const wide[] = {"KEY",   "TASK",    "STATUS", "RUN",   "CREATED",
                                     "QUEUE", "ATTEMPT", "PARENT", "DETAIL"};
  cli_table_init(table, cli->wide ? wide : usual, cli->wide ? CLI_COUNT(wide) : CLI_COUNT(usual));
}

void cli_run_table_add(const struct cli *cli, struct cli_table *table, const struct ff_execution *x,
                       const struct ff_run_details *details) {
  static const struct ff_run_details none;
  char key[300], task[300], queue[80], time[32], attempt[64], detail[LINE_MAX_BYTES];
  if (!details) details = &none;
  detail_text(x, details, detail);
  const char *cells[] = {
      cli_run_label(cli, x->execution_id.text, details->key, details->parent.text, key, sizeof key),
      cli_line(task_of(x), task, sizeof task),
      cli_status_word(x, details),
      x->execution_id.text,
      cli->wide ? cli_time_text(x->created_at, time) : age_text(x->created_at, time),
      cli->wide ? cli_line(details->queue.len ? details->queue : x->lane_id, queue, sizeof queue)
                : detail,
      attempt_text(x, details, attempt),
      details->parent.text,
      detail};
  cli_table_add(table, cells);
}

/* ---- one run ---- */

static void show_str(const char *name, struct ff_str value) {
  char text[LINE_MAX_BYTES];
  cli_show(stdout, name, cli_line(value, text, sizeof text));
}

void cli_show_time(const char *name, int64_t ms) {
  char text[32];
  cli_show(stdout, name, cli_time_text(ms, text));
}

static void show_lines(const char *name, struct ff_str text) {
  for (char line[LINE_MAX_BYTES]; text.len; name = "") {
    const char *end = memchr(text.ptr, '\n', text.len);
    size_t taken = end ? (size_t)(end - text.ptr) + 1 : text.len;
    cli_show(stdout, name, cli_first_line(text, line, sizeof line));
    text = (struct ff_str){text.ptr + taken, text.len - taken};
  }
}

static void show_value(const char *name, struct ff_bytes value) {
  char start[VALUE_SHOWN_BYTES + 1], line[VALUE_SHOWN_BYTES + 100];
  cli_line((struct ff_str){value.ptr, value.len}, start, sizeof start);
  if (!cli_is_text(value.ptr, value.len))
    snprintf(line, sizeof line, "%zu bytes (see `ff %s`)", value.len, name);
  else if (value.len > VALUE_SHOWN_BYTES)
    snprintf(line, sizeof line, "%s… (see `ff %s` for all %zu bytes)", start, name, value.len);
  else snprintf(line, sizeof line, "%s", start);
  cli_show(stdout, name, line);
}

static void show_earlier_results(struct cli *cli, const struct ff_execution *x) {
  struct ff_list_step_attempts_args args = FF_ARGS(list_step_attempts);
  struct ff_list_step_attempts_result log;
  char start[VALUE_SHOWN_BYTES + 1], line[VALUE_SHOWN_BYTES + 100];
  args.execution_id = ff_text(x->execution_id.text);
  if (!x->replay_count || ff_list_step_attempts(cli->engine, &args, &log, NULL) != FF_OK) return;
  for (size_t i = log.attempts.count; i-- > 0;) {
    struct ff_bytes result = log.attempts.items[i].result;
    cli_line(text_of(result.ptr, result.len), start, sizeof start);
    snprintf(line, sizeof line, "attempt %" PRIu32 ": %s%s", log.attempts.items[i].attempt + 1,
             cli_is_text(result.ptr, result.len) ? start : "binary data",
             result.len > VALUE_SHOWN_BYTES ? "…" : "");
    cli_show(stdout, "earlier result", line);
  }
  ff_clear(&log);
}

static void show_why(struct cli *cli, const struct ff_execution *x) {
  struct ff_why_args args = FF_ARGS(why);
  struct ff_why_result why;
  args.execution_id = ff_text(x->execution_id.text);
  if (x->completed_at || ff_why(cli->engine, &args, &why, NULL) != FF_OK) return;
  char sentence[LINE_MAX_BYTES];
  cli_line(why.sentence, sentence, sizeof sentence);
  cli_show(stdout, "why", cli_reword_sentence(sentence, sizeof sentence));
  ff_clear(&why);
}

/* Breaks lines at spaces, because the terminal would break them inside words. */
static void show_wrapped(const char *name, char *text) {
  size_t width = cli_table_width(stdout);
  size_t room = width > 2 * NAME_WIDTH ? width - NAME_WIDTH : SIZE_MAX;
  for (; strlen(text) > room; name = "") {
    char *space = text + room;
    while (space > text && *space != ' ') space--;
    if (space == text && !(space = strchr(text + room, ' '))) break;
    *space = '\0';
    cli_show(stdout, name, text);
    text = space + 1;
  }
  cli_show(stdout, name, text);
}

/* The failed step and the original error, without the errors that wrap it. True for a child. */
static bool show_cause(const struct cli *cli, const struct ff_describe_run_result *run) {
  const struct ff_run_details *d = &run->details;
  char name[300], key[300], line[LINE_MAX_BYTES];
  if (!d->step_name.len) return false;
  struct ff_id child =
      cli_child_of_step(cli, run->execution.execution_id.text, d->step_name, d->step_key);
  snprintf(line, sizeof line, "%s%s%s%s", cli_line(d->step_name, name, sizeof name),
           d->step_key.len ? "[" : "", cli_line(d->step_key, key, sizeof key),
           d->step_key.len ? "]" : "");
  cli_show(stdout, "failed step", line);
  cli_show(stdout, "failed child", child.text);
  cli_line(cli_reason(d->cause_message), line, sizeof line);
  show_wrapped("cause", line);
  return child.text[0] != '\0';
}

static void show_family(const struct ff_describe_run_result *run) {
  char task[300], key[300], line[800], id[FF_ID_MAX];
  if (!run->ancestors.count) cli_show(stdout, "parent", run->details.parent.text);
  for (size_t i = run->ancestors.count; i-- > 0;) {
    const struct ff_run_ancestor *a = &run->ancestors.items[i];
    snprintf(line, sizeof line, "%s  %s %s", a->execution_id.text,
             cli_line(a->task, task, sizeof task), cli_line(a->key, key, sizeof key));
    cli_show(stdout, i + 1 == run->ancestors.count ? "parent" : "ancestor", line);
  }
  snprintf(line, sizeof line, "%" PRIu32 " of %" PRIu32 " finished (ff list --parent %s)",
           run->details.finished_child_count, run->details.child_count,
           cli_id(run->execution.execution_id.text, id));
  if (run->details.child_count) cli_show(stdout, "children", line);
}

static void show_settings(const struct ff_execution *x, const struct ff_run_details *details) {
  char key[300], value[LINE_MAX_BYTES], line[LINE_MAX_BYTES + 304];
  show_str("queue", details->queue);
  show_str("namespace", x->namespace_);
  snprintf(line, sizeof line, "%" PRId32, x->priority);
  if (x->priority) cli_show(stdout, "priority", line);
  for (size_t i = 0; i < details->limits.count; i++) show_str("limit", details->limits.items[i]);
  show_str("share", details->share);
  show_str("capabilities", x->required_capabilities);
  cli_show(stdout, "flow", x->flow_id.text);
  for (size_t i = 0; i < x->tags.count; i++) {
    snprintf(line, sizeof line, "%s=%s", cli_line(x->tags.items[i].key, key, sizeof key),
             cli_line(x->tags.items[i].value, value, sizeof value));
    cli_show(stdout, "tag", line);
  }
}

enum { WARNING_MAX_BYTES = 2048 };

static char *warning_text(const struct ff_run_warning *warning, char out[WARNING_MAX_BYTES]) {
  char message[WARNING_MAX_BYTES / 2], remedy[WARNING_MAX_BYTES / 2];
  snprintf(out, WARNING_MAX_BYTES, "%s %s", cli_line(warning->message, message, sizeof message),
           cli_line(warning->remedy, remedy, sizeof remedy));
  return out;
}

void cli_show_warnings(struct ff_run_warnings warnings) {
  char text[WARNING_MAX_BYTES];
  for (size_t i = 0; i < warnings.count; i++)
    show_wrapped("warning", warning_text(&warnings.items[i], text));
}

void cli_print_warnings(struct ff_run_warnings warnings) {
  char text[WARNING_MAX_BYTES], id[FF_ID_MAX];
  if (warnings.count) fflush(stdout);
  for (size_t i = 0; i < warnings.count; i++)
    fprintf(stderr, "ff: warning: run %s: %s\n", cli_id(warnings.items[i].execution_id.text, id),
            warning_text(&warnings.items[i], text));
}

void cli_show_failure_handler(struct cli *cli, const struct ff_execution *x) {
  struct ff_why_args args = FF_ARGS(why);
  struct ff_why_result why;
  char detail[320], line[400];
  args.execution_id = ff_text(x->execution_id.text);
  if (!x->completed_at || x->public_state == FF_public_state_completed) return;
  if (ff_why(cli->engine, &args, &why, NULL) != FF_OK) return;
  for (size_t i = 0; i < why.blockers.count; i++) {
    const struct ff_blocker *b = &why.blockers.items[i];
    if (!text_equal_c(b->kind, "handler")) continue;
    snprintf(line, sizeof line, TEXT_FMT " %s", TEXT_ARG(b->id),
             cli_line(b->detail, detail, sizeof detail));
    cli_show(stdout, "handler", line);
  }
  ff_clear(&why);
}

void cli_show_run(struct cli *cli, const struct ff_describe_run_result *run) {
  const struct ff_execution *x = &run->execution;
  char attempt[64], message[400], progress[420];
  show_str("key", run->details.key);
  show_str("task", x->execution_kind);
  cli_show(stdout, "status", cli_status_word(x, &run->details));
  show_why(cli, x);
  if (x->blocking_reason == FF_blocking_reason_waiting_for_capable_worker)
    show_str("detail", x->blocking_detail);
  bool child_failed = show_cause(cli, run);
  cli_show_warnings(run->warnings);
  cli_show(stdout, "run", x->execution_id.text);
  show_family(run);
  cli_show_failure_handler(cli, x);
  cli_show(stdout, "attempt", attempt_text(x, &run->details, attempt));
  snprintf(progress, sizeof progress, "%" PRIu32 "%% %s", x->progress_percent,
           cli_line(x->progress_message, message, sizeof message));
  cli_show(stdout, "progress", x->has_progress ? progress : message);
  cli_show_steps(cli, x->execution_id.text);
  show_settings(x, &run->details);
  cli_show_time("created", x->created_at);
  cli_show_time("started", x->started_at);
  cli_show_time("expires", run->expires_at);
  cli_show_time("deadline", x->execution_deadline_at);
  cli_show_time("finished", x->completed_at);
  cli_show_time_spent(cli, x);
  cli_show_dismissal(run);
  cli_show_time("retained until", run->details.retained_until);
  show_value("input", run->input_payload);
  show_value("result", run->result_payload);
  show_earlier_results(cli, x);
  if (x->public_state != FF_public_state_completed && (!child_failed || cli->wide))
    show_lines("error", cli_reason(x->failure_reason));
  show_str("cancel reason", cli_reason(x->cancellation_reason));
  show_str("cancelled by", cli_reason(x->cancelled_by));
  char *link = cli_console_link(cli, x->execution_id.text);
  cli_show(stdout, "console", link);
  free(link);
}

bool cli_show_failed_step(struct cli *cli, const char *id) {
  struct ff_describe_run_result run;
  if (cli_describe_run(cli, id, false, &run, &(struct ff_error){0}) != FF_OK) return false;
  bool failed = run.details.status == FF_run_status_failed && run.details.step_name.len;
  if (failed) {
    cli_show(stdout, "status", "failed");
    show_cause(cli, &run);
  }
  ff_clear(&run);
  return failed;
}

int cli_show_status(struct cli *cli, const char *id) {
  struct ff_describe_run_result run;
  struct ff_error error = {0};
  if (cli_describe_run(cli, id, false, &run, &error) != FF_OK)
    return cli_fail_about(cli, id, &error);
  cli_show(stdout, "status", cli_status_word(&run.execution, &run.details));
  ff_clear(&run);
  return CLI_OK;
}

void cli_show_dismissal(const struct ff_describe_run_result *run) {
  if (!run->details.dismissed) return;
  show_str("dismissed", ff_text(ff_word(FF_WORD_dismissal, run->details.dismissed)));
  show_str("dismiss reason", run->dismiss_reason);
}

const char *cli_attempt_status(const struct ff_attempt *attempt) {
  static const char *const words[][2] = {{"started", "running"},
                                         {"ended_success", "completed"},
                                         {"ended_failure", "failed"},
                                         {"ended_cancelled", "cancelled"},
                                         {"interrupted_reclaimed", "interrupted"}};
  const char *state = ff_word(FF_WORD_attempt_lifecycle, attempt->attempt_state);
  for (size_t i = 0; state && i < CLI_COUNT(words); i++)
    if (strcmp(state, words[i][0]) == 0) return words[i][1];
  return state;
}

/* ---- the retry preview ---- */

static const char *plural(uint32_t count) { return count == 1 ? "" : "s"; }

static void show_planned_run(const struct cli *cli, const struct ff_planned_run *run) {
  char task[300], key[300], action[16], text[LINE_MAX_BYTES], id[FF_ID_MAX];
  uint32_t kept = 0;
  cli_run_label(cli, run->execution_id.text, run->key, run->parent.text, key, sizeof key);
  cli_print_line("%s %s%s %s%s%s", cli_line(run->action, action, sizeof action),
                 run->parent.text[0] ? "child " : "", cli_id(run->execution_id.text, id),
                 cli_line(run->task, task, sizeof task), *key ? " " : "", key);
  if (run->reason.len && !run->parent.text[0])
    puts("  The run cleaned up after a cancellation, so this plan needs --fresh");
  else if (run->reason.len)
    cli_print_line("  Retry this child first: %s", cli_line(run->reason, text, sizeof text));
  for (size_t i = 0; i < run->kept_steps.count; i++) {
    const struct ff_planned_step *s = &run->kept_steps.items[i];
    printf("  keep    %s", cli_line(s->name, text, sizeof text));
    if (s->count > 1) printf(" (%" PRIu32 " results)", s->count);
    putchar('\n');
    kept += s->count;
  }
  if (kept < run->kept) printf("  keep    %" PRIu32 " more\n", run->kept - kept);
  for (size_t i = 0; i < run->repeated_steps.count; i++) {
    const struct ff_planned_step *s = &run->repeated_steps.items[i];
    cli_print_line("  repeat  %s%s%s (%s)", cli_line(s->name, text, sizeof text),
                   s->key.len ? " " : "", cli_line(s->key, key, sizeof key),
                   cli_line(s->status, action, sizeof action));
  }
  if (run->repeated_steps.count < run->repeated)
    printf("  repeat  %zu more\n", run->repeated - run->repeated_steps.count);
}

static void show_from_flags(const char *sentence, struct ff_str step, struct ff_str key) {
  char text[300], quoted[1300];
  if (!step.len) return;
  printf("%s --from %s", sentence,
         cli_quoted(cli_str(step, text, sizeof text), quoted, sizeof quoted));
  if (key.len)
    printf(" --from-key %s", cli_quoted(cli_str(key, text, sizeof text), quoted, sizeof quoted));
  putchar('\n');
}

void cli_show_retry_plan(struct cli *cli, const struct ff_preview_retry_result *plan) {
  printf("Keeps %" PRIu32 " result%s. Repeats %" PRIu32 " step%s.\n", plan->kept,
         plural(plan->kept), plan->repeated, plural(plan->repeated));
  if (plan->message.len && !text_equal_c(plan->reason, "needs_option"))
    cli_print_line("This plan %s: %s",
                   text_equal_c(plan->reason, "completed") ? "is rejected" : "needs --force",
                   cli_line(plan->message, (char[300]){0}, 300));
  if (plan->failed_steps) puts("To repeat only the failed steps instead, use --failed-steps");
  show_from_flags("The run continued after a failed step, so this plan needs", plan->from_step,
                  plan->from_key);
  show_from_flags("To repeat everything from the first failure, use", plan->alternative_step,
                  plan->alternative_key);
  for (size_t i = 0; i < plan->runs.count; i++) show_planned_run(cli, &plan->runs.items[i]);
  if (plan->uncertain) puts("A worker lost its lease, so a step that had just started may repeat.");
  if (plan->more) puts("More child runs would run again than are listed.");
  cli_print_warnings(plan->warnings);
}

/* ---- queues ---- */

static void add_queue(struct cli_table *table, const struct ff_lane *lane,
                      const struct ff_count_runs_result *counted) {
  static const uint8_t statuses[] = {FF_run_status_queued, FF_run_status_running,
                                     FF_run_status_retrying, FF_run_status_throttled,
                                     FF_run_status_paused};
  enum { OTHER = CLI_COUNT(statuses) };
  uint32_t counts[OTHER + 1] = {0};
  bool more[OTHER + 1] = {false};
  char name[80], texts[OTHER + 1][16];
  const char *cells[2 + OTHER + 1] = {cli_line(lane->lane_id, name, sizeof name),
                                      ff_word(FF_WORD_lane_state, lane->state)};
  for (size_t i = 0; i < counted->groups.count; i++) {
    const struct ff_run_group *group = &counted->groups.items[i];
    size_t at = 0;
    if (!text_equal(group->queue, lane->lane_id)) continue;
    while (at < OTHER && statuses[at] != group->status) at++;
    counts[at] += group->count;
  }
  for (size_t i = 0; i < counted->more.count; i++) {
    int status = ff_word_parse(FF_WORD_run_status, counted->more.items[i]);
    size_t at = 0;
    while (at < OTHER && statuses[at] != status) at++;
    more[at] = true;
  }
  for (size_t i = 0; i <= OTHER; i++) {
    snprintf(texts[i], sizeof texts[i], "%" PRIu32 "%s", counts[i], more[i] ? "+" : "");
    cells[2 + i] = texts[i];
  }
  cli_table_add(table, cells);
}

enum ff_rc cli_count_unfinished(struct cli *cli, struct ff_count_runs_result *counted,
                                struct ff_error *error) {
  struct ff_count_runs_args args = FF_ARGS(count_runs);
  args.filter.status = ff_text(
      "scheduled,queued,throttled,paused,running,sleeping,retrying,"
      "awaiting_signal,awaiting_approval,awaiting_children");
  args.filter.namespace_ = ff_text(cli->namespace_);
  args.filter.limit = 1000;
  return ff_count_runs(cli->engine, &args, counted, error);
}

int cli_show_queues(struct cli *cli, struct ff_lanes lanes) {
  static const char *const headings[] = {"QUEUE",    "STATE",     "QUEUED", "RUNNING",
                                         "RETRYING", "THROTTLED", "PAUSED", "WAITING"};
  struct ff_count_runs_result counted;
  struct ff_error error = {0};
  struct cli_table table;
  if (cli_count_unfinished(cli, &counted, &error) != FF_OK) return cli_fail(cli, &error);
  cli_table_init(&table, headings, CLI_COUNT(headings));
  for (size_t i = 0; i < lanes.count; i++) add_queue(&table, &lanes.items[i], &counted);
  cli_end_rows(cli, CLI_OK, &table, NULL, "queues");
  ff_clear(&counted);
  return CLI_OK;
}
