/*
 * What `ff run` and `ff flow run` show: a progress bar on a terminal, plain lines elsewhere, and the summary.
 *
 * Progress goes to standard error, the summary to standard output.
 */
#include "cli/flow/file.h"
#include "base/os/terminal.h"
#include "cli/output/run_details.h"
#include "cli/output/style.h"
#include "flow.h"
#include "retry_advice.h"
#include "versions.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { FAILURES_SHOWN = 50, BAR_MAX = 30 };

static pthread_mutex_t screen = PTHREAD_MUTEX_INITIALIZER;

/* A consistent copy of the counters. */
static struct run_counts counts_now(struct run *run) {
  pthread_mutex_lock(&run->lock);
  struct run_counts counts = run->counts;
  pthread_mutex_unlock(&run->lock);
  return counts;
}

static double rate_of(const struct run *run, const struct run_counts *c) {
  int64_t elapsed = cli_monotonic_ms() - run->started;
  size_t ended = c->done + c->failed - c->done_before - c->failed_before;
  return elapsed > 0 ? (double)ended * 1000.0 / (double)elapsed : 0.0;
}

static void eta_text(const struct run_counts *c, double rate, char out[40]) {
  char span[32];
  out[0] = '\0';
  if (rate > 0 && c->left)
    snprintf(out, 40, ", ETA %s", cli_span_text((int64_t)((double)c->left * 1000.0 / rate), span));
}

static void show_bar(struct run *run, const struct run_counts *c, double rate) {
  size_t columns = os_terminal_size(STDERR_FILENO).columns;
  size_t ended = c->total - c->left - c->unmatched, total = c->total ? c->total : 1;
  size_t width = columns ? columns : 80;
  char eta[40], tail[160], bar[BAR_MAX + 1];
  eta_text(c, rate, eta);
  if (run->plan)
    snprintf(tail, sizeof(tail), " %zu/%zu  running %zu  failed %zu  waiting for approval %zu",
             ended, c->total, c->running, c->failed, c->asking);
  else
    snprintf(tail, sizeof(tail), " %zu/%zu %3zu%%  %.1f/s%s  running %zu  failed %zu", ended,
             c->total, ended * 100 / total, rate, eta, c->running, c->failed);
  size_t room = width > strlen(tail) + 4 ? width - strlen(tail) - 4 : 0;
  if (room > BAR_MAX) room = BAR_MAX;
  for (size_t i = 0; i < room; i++) bar[i] = i < ended * room / total ? '#' : '-';
  bar[room] = '\0';
  fprintf(stderr, "\r[%s]%.*s\033[K", bar, (int)(width > room + 3 ? width - room - 3 : 0), tail);
  fflush(stderr);
  run->shown = true;
}

static void show_line(const struct run *run, const struct run_counts *c, double rate) {
  char eta[40];
  eta_text(c, rate, eta);
  fprintf(stderr, "done %zu/%zu, running %zu, failed %zu", c->total - c->left - c->unmatched,
          c->total, c->running, c->failed);
  if (c->asking) fprintf(stderr, ", waiting for approval %zu", c->asking);
  if (run->plan) fputc('\n', stderr);
  else fprintf(stderr, ", %.1f/s%s\n", rate, eta);
}

void run_show_progress(struct run *run, bool last) {
  if (run->cli->quiet) return;
  struct run_counts c = counts_now(run);
  bool terminal = isatty(STDERR_FILENO);
  /* People may take days to answer: a log hears of changes only. */
  if (run->plan && !terminal && memcmp(&c, &run->said, sizeof(c)) == 0) return;
  run->said = c;
  pthread_mutex_lock(&screen);
  if (terminal) show_bar(run, &c, rate_of(run, &c));
  else show_line(run, &c, rate_of(run, &c));
  if (last && run->shown) fputc('\n', stderr);
  if (last) run->shown = false;
  pthread_mutex_unlock(&screen);
}

void run_show_event(struct run *run, const struct run_line *line, const char *format, ...) {
  char text[12000]; /* a question names a store, quoted */
  if (run->cli->quiet) return;
  va_list values;
  va_start(values, format);
  vsnprintf(text, sizeof(text), format, values);
  va_end(values);
  cli_plain_ids(text);
  char step[256], *file = cli_clean_copy(run->file.name);
  pthread_mutex_lock(&screen);
  if (run->shown) fputs("\r\033[K", stderr);
  run->shown = false;
  if (line && line->job->step)
    fprintf(stderr, "%s: %s\n", cli_line(line->job->name, step, sizeof(step)), text);
  else if (line) fprintf(stderr, "%s:%" PRIu32 ": %s\n", file, line->job->line, text);
  else fprintf(stderr, "ff: %s\n", text);
  pthread_mutex_unlock(&screen);
  free(file);
}

/* ---- the summary ---- */
static void text_or_null(const char *text) {
  if (text) cli_json_text(stdout, text, strlen(text));
  else fputs("null", stdout);
}

static void failure_json(const struct run_line *line) {
  if (line->job->step) {
    fputs("{\"step\":", stdout);
    cli_json_text(stdout, line->job->name.ptr, line->job->name.len);
  } else {
    printf("{\"line\":%" PRIu32, line->job->line);
  }
  printf(",\"execution_id\":\"%s\",\"exit\":", line->id.text);
  text_or_null(line->how);
  printf(",\"attempts\":%" PRIu32 ",\"last_output\":", line->attempts);
  text_or_null(line->last);
  putchar('}');
}

static size_t count_truncated_logs(const struct run *run) {
  size_t count = 0;
  for (size_t i = 0; i < run->file.job_count; i++) count += run->lines[i].is_log_truncated;
  return count;
}

static void summary_json(struct run *run, const struct run_counts *c, int64_t elapsed) {
  fputs("{\"file\":", stdout);
  cli_json_text(stdout, run->file.path, strlen(run->file.path));
  if (run->plan) printf(",\"flow_id\":\"%s\"", run->flow_id);
  printf(",\"lane\":\"%s\",\"url\":", run->file.lanes[0]);
  char url[4200];
  text_or_null(cli_url_shown(run->cli, url, sizeof(url)));
  bool interrupted = atomic_load(&run->runner.ending) && run->code == CLI_OK;
  printf(",\"%s\":%zu,\"completed\":%zu,\"failed\":%zu", run->plan ? "steps" : "lines", c->total,
         c->done, c->failed);
  if (run->plan) printf(",\"skipped\":%zu", c->skipped);
  printf(",\"already_completed\":%zu,\"already_failed\":%zu", c->done_before, c->failed_before);
  printf(",\"forgotten\":%zu,\"retried\":%zu", c->forgotten, c->retried);
  size_t truncated = count_truncated_logs(run);
  if (truncated) printf(",\"truncated_logs\":%zu", truncated);
  printf(",\"not_ended\":%zu,\"interrupted\":%s", c->left + c->unmatched,
         interrupted ? "true" : "false");
  printf(",\"elapsed_ms\":%" PRId64 ",\"rate_per_s\":%.2f,\"failures\":[", elapsed,
         rate_of(run, c));
  bool first = true;
  for (size_t i = 0; i < run->file.job_count; i++) {
    if (run->lines[i].state != RUN_FAILED) continue;
    if (!first) putchar(',');
    failure_json(&run->lines[i]);
    first = false;
  }
  fputs("]}\n", stdout);
}

/* Cancelled with its members, not the flow alone, it is sealed: none of its steps ever runs again. */
static bool is_sealed(const struct run *run, bool *was_replaced) {
  struct ff_describe_flow_args args = FF_ARGS(describe_flow);
  struct ff_describe_flow_result found;
  args.flow_id = ff_text(run->flow_id);
  if (ff_describe_flow(run->cli->engine, &args, &found, NULL) != FF_OK) return false;
  bool sealed = found.flow.cancelled_at != 0 &&
                found.flow.cancellation_policy > FF_flow_cancel_policy_flow_only;
  *was_replaced = text_equal_c(found.flow.cancel_reason, FLOW_REPLACED);
  ff_clear(&found);
  return sealed;
}

/* How to look at them and run them again, in the same words this run was begun with. */
static void show_again(const struct run *run) {
  enum { WORD_MAX = 8400 };
  char shown_url[4200], url_word[WORD_MAX], name_word[WORD_MAX], key_word[WORD_MAX];
  bool own = run->cli->url_from == CLI_URL_DEFAULT; /* it is found again without a flag */
  cli_url_shown(run->cli, shown_url, sizeof(shown_url));
  const char *option = own ? "" : " --url ", *key = run->flow_key ? " --key " : "";
  const char *name = cli_quoted(run->file.name, name_word, sizeof(name_word));
  const char *url = own ? "" : cli_quoted(shown_url, url_word, sizeof(url_word));
  const char *value = run->flow_key ? cli_quoted(run->flow_key, key_word, sizeof(key_word)) : "";
  char shell[WORD_MAX] = " --shell ";
  if (!run->shell.chosen) shell[0] = '\0';
  else cli_quoted(run->shell.chosen, shell + strlen(shell), sizeof(shell) - strlen(shell));
  if (run->plan) {
    printf("show the flow: ff flow show %s%s%s%s%s\n", name, key, value, option, url);
    bool was_replaced = false, sealed = is_sealed(run, &was_replaced);
    if (was_replaced) {
      printf("a newer version replaced this flow; to resume that version: ff flow run "
             "%s%s%s%s%s%s\n",
             name, key, value, shell, option, url);
      return;
    }
    if (sealed) {
      printf("the flow was cancelled and cannot be resumed; start a new one: ff flow run %s "
             "--key TEXT%s%s%s\n",
             name, shell, option, url);
      return;
    }
  } else {
    printf("list them: ff list --run %s --state failed%s%s\n", name, option, url);
  }
  const char *verb = run->plan ? "flow run" : "run";
  struct retry_advice advice = run_advise_retries(run, FAILURES_SHOWN, option, url);
  if (advice.needs_resume)
    printf("then resume: ff %s %s%s%s%s%s%s\n", verb, name, key, value, shell, option, url);
  if (advice.has_plain_retry)
    printf("retry %s: ff %s %s --retry-failed%s%s%s%s%s\n",
           advice.needs_resume ? "the others" : "them", verb, name, key, value, shell, option, url);
}

static void show_failures(struct run *run, const struct run_counts *c) {
  const char *const headings[] = {run->plan ? "STEP" : "LINE", "ERROR", "ATTEMPTS", "LAST OUTPUT"};
  struct cli_table table;
  const char *first = NULL;
  size_t shown = 0;
  if (!c->failed) return;
  puts(run->plan ? "\nfailed steps:" : "\nfailed lines:");
  cli_table_init(&table, headings, CLI_COUNT(headings));
  for (size_t i = 0; i < run->file.job_count && shown < FAILURES_SHOWN; i++) {
    const struct run_line *line = &run->lines[i];
    char number[256], attempts[16];
    if (line->state != RUN_FAILED) continue;
    if (!first) first = line->id.text;
    if (run->plan) cli_line(line->job->name, number, sizeof(number));
    else snprintf(number, sizeof(number), "%" PRIu32, line->job->line);
    snprintf(attempts, sizeof(attempts), "%" PRIu32, line->attempts);
    const char *cells[] = {number, line->how, attempts, line->last};
    cli_table_add(&table, cells);
    shown++;
  }
  cli_table_print(&table, stdout);
  if (shown < c->failed) printf("… and %zu more\n", c->failed - shown);
  if (run->cli->quiet || cli_store_is_memory(run->cli)) return; /* it is gone by then */
  show_again(run);
  struct ff_describe_run_result failed;
  if (cli_describe_run(run->cli, first, false, &failed, &(struct ff_error){0}) != FF_OK) return;
  if (failed.details.retained_until)
    printf("their records are kept until %s\n",
           cli_time_text(failed.details.retained_until, (char[32]){0}));
  ff_clear(&failed);
}

static size_t count_stranded(const struct run *run) {
  size_t count = 0;
  for (size_t i = 0; i < run->file.job_count; i++)
    count += run_flow_is_stranded(run, &run->lines[i]);
  return count;
}

static void summary_text(struct run *run, const struct run_counts *c, int64_t elapsed) {
  char span[32];
  printf("%zu %s%s: %zu completed, %zu failed", c->total, run->plan ? "step" : "line",
         c->total == 1 ? "" : "s", c->done, c->failed);
  if (c->skipped) printf(", %zu skipped", c->skipped);
  if (c->left + c->unmatched) printf(", %zu unfinished", c->left + c->unmatched);
  if (c->retried) printf(", %zu retr%s", c->retried, c->retried == 1 ? "y" : "ies");
  size_t before = c->done_before + c->failed_before + c->skipped_before;
  if (before) printf(", %zu finished earlier", before);
  if (run->plan) printf("; %s\n", cli_span_text(elapsed, span));
  else printf("; %s, %.1f lines/s\n", cli_span_text(elapsed, span), rate_of(run, c));
  if (c->forgotten)
    printf("%zu ran earlier and will not run again, although their records have been deleted\n",
           c->forgotten);
  if (c->unmatched)
    printf("%zu did not run for lack of a required capability; add --capability NAME\n",
           c->unmatched);
  if (run->leftovers)
    printf("did not run %zu unfinished %s%s from an earlier version of the file\n", run->leftovers,
           run->plan ? "step" : "line", run->leftovers == 1 ? "" : "s");
  size_t truncated = count_truncated_logs(run);
  if (truncated)
    printf("some output of %zu command%s was discarded; redirect long output to a file\n",
           truncated, truncated == 1 ? "" : "s");
  show_failures(run, c);
  if (c->failed || !count_stranded(run)) return;
  puts("some steps are still skipped because of a failure that has been retried since");
  show_again(run);
}

int run_show_summary(struct run *run) {
  struct run_counts c = counts_now(run);
  int64_t elapsed = cli_monotonic_ms() - run->started;
  if (run->cli->format != CLI_TABLE) summary_json(run, &c, elapsed);
  else if (!run->cli->quiet || c.failed) summary_text(run, &c, elapsed);
  if (run->code != CLI_OK) return run->code;
  if (atomic_load(&run->runner.ending)) {
    cli_note(run->cli, "interrupted; run the same command again to resume");
    return CLI_INTERRUPTED;
  }
  return c.failed || c.unmatched || c.left || count_stranded(run) ? CLI_REFUSED : CLI_OK;
}
