/*
 * One attempt of a line: runs its command, reports how it exited, and shows the outcome.
 *
 * The library's runtime claims, renews and reports. The engine decides whether a failure is retried or final.
 */
#include "cli/folder.h"
#include "flow.h"
#include "cli/child/signals.h"
#include "cli/inspect/watch.h"

#include <errno.h>
#include <limits.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>

enum { PARK_MIN_MS = 500, PARK_MAX_MS = 30000, PARK_GAP_MS = 5, RESTART_MS = 1000 };

/* ---- describing the exit ---- */

void run_last_line(const char *output, size_t size, char out[512]) {
  while (size && strchr(" \t\r\n", output[size - 1]) && output[size - 1]) size--;
  size_t start = size;
  while (start && output[start - 1] != '\n') start--;
  cli_line((struct ff_str){output + start, size - start}, out, 512);
}

/* "exit 3" and the end of the output, as UTF-8 of at most RUN_REASON_MAX bytes. */
static void make_reason(const struct run_attempt *a, const char *how,
                        char reason[RUN_REASON_MAX + 1], char last[512]) {
  size_t size, used = (size_t)snprintf(reason, RUN_REASON_MAX + 1, "%s\n", how);
  char *output = run_output(a, &size);
  size_t room = RUN_REASON_MAX - used, at = size > room ? size - room : 0;
  run_last_line(output, size, last);
  while (at < size && ((unsigned char)output[at] & 0xc0) == 0x80) at++;
  while (at < size) {
    size_t step = cli_utf8_length(output + at, size - at);
    bool plain = step > 0 && output[at] != '\0';
    if (plain) memcpy(reason + used, output + at, step);
    else reason[used] = '?';
    used += plain ? step : 1;
    at += step ? step : 1;
  }
  while (used && reason[used - 1] == '\n') used--;
  reason[used] = '\0';
  free(output);
}

bool run_exit_is_final(int status) {
  return (status >= 64 && status <= 78 && status != 75) || status == 126 || status == 127;
}

struct verdict run_judge(const struct run_line *line, struct run_outcome outcome) {
  struct verdict v = {.class_ = FF_failure_class_transient};
  if (outcome.end == RUN_DENIED) {
    snprintf(v.how, sizeof(v.how), "rejected");
    snprintf(v.category, sizeof(v.category), "rejected");
    v.class_ = FF_failure_class_permanent;
  } else if (outcome.end == RUN_IMPOSSIBLE) {
    snprintf(v.how, sizeof(v.how), "cannot be started: %s", strerror(outcome.status));
    snprintf(v.category, sizeof(v.category), "not_started");
    v.class_ = FF_failure_class_permanent;
  } else if (outcome.end == RUN_TIMED_OUT) {
    char span[32];
    snprintf(v.how, sizeof(v.how), "timed out after %s",
             cli_span_text(line->job->timeout_ms, span));
    snprintf(v.category, sizeof(v.category), "timeout");
    v.class_ = FF_failure_class_timeout;
  } else if (WIFSIGNALED(outcome.status)) {
    int number = WTERMSIG(outcome.status);
    const char *name = cli_signal_name(number);
    snprintf(v.how, sizeof(v.how), "signal %d%s%s", number, name ? " SIG" : "", name ? name : "");
    snprintf(v.category, sizeof(v.category), "signal_%d", number);
  } else {
    int status = WEXITSTATUS(outcome.status);
    snprintf(v.how, sizeof(v.how), "exit %d", status);
    snprintf(v.category, sizeof(v.category), "exit_%d", status);
    if (outcome.final || run_exit_is_final(status)) v.class_ = FF_failure_class_permanent;
  }
  return v;
}

/* ---- the engine's decision ---- */

static void settle(struct run *run, struct run_line *line, enum run_state state) {
  pthread_mutex_lock(&run->lock);
  run_settle(run, line, state, NULL, NULL);
  pthread_mutex_unlock(&run->lock);
}

/* Reads the state of a line whose outcome the engine did not accept. */
static void read_line_state(struct run *run, struct run_line *line) {
  struct ff_describe_execution_args args = FF_ARGS(describe_execution);
  struct ff_describe_execution_result found;
  struct ff_error error;
  enum ff_rc rc;
  args.execution_id = ff_text(line->id.text);
  do rc = ff_describe_execution(run->cli->engine, &args, &found, &error);
  while (rc != FF_OK && !atomic_load(&run->runner.ending) &&
         cli_outlast(run->cli, INT64_MAX, &error));
  pthread_mutex_lock(&run->lock);
  if (rc == FF_OK && found.outcome != FF_outcome_none) run_settle_as(run, line, &found.execution);
  else run_settle(run, line, RUN_WAITING, NULL, NULL);
  pthread_mutex_unlock(&run->lock);
  if (rc != FF_OK) run_fatal(run, &error);
  else ff_clear(&found);
}

static void not_recorded(struct run_attempt *a, const struct ff_error *error) {
  bool lost = error->rc == FF_OK || error->rc == FF_STATE || error->rc == FF_NOT_FOUND ||
              error->code == FF_CODE_execution_not_active;
  read_line_state(a->run, a->line);
  if (!lost) run_fatal(a->run, error);
  else if (a->outcome.end == RUN_LOST)
    run_show_event(a->run, a->line,
                   a->line->state == RUN_SKIPPED ? "stopped because its result is not needed"
                                                 : "stopped because the run was cancelled or "
                                                   "its lease was lost");
}

static void settle_failed(struct run_attempt *a, const struct ff_job_ending *ending) {
  struct run *run = a->run;
  const char *how = a->verdict.how, *last = a->last, *colon = last[0] ? ": " : "";
  bool retried = ending->outcome == FF_outcome_retry_scheduled;
  pthread_mutex_lock(&run->lock);
  if (retried) run->counts.retried++;
  run_settle(run, a->line, retried ? RUN_WAITING : RUN_FAILED, how, last);
  pthread_mutex_unlock(&run->lock);
  if (!retried) run_show_event(run, a->line, "failed: %s%s%s", how, colon, last);
  if (!retried || !run->cli->verbose) return;
  char span[32];
  run_show_event(run, a->line, "%s%s%s; retrying in %s", how, colon, last,
                 cli_span_text(ending->delay_until - cli_now_ms(), span));
}

/* The same attempt resumes when its step's wait is over. */
static void settle_waiting(struct run_attempt *a) {
  char url[2 * PATH_MAX];
  settle(a->run, a->line, RUN_WAITING);
  if (a->question)
    run_show_event(a->run, a->line, "%s --url %s", a->question, run_url(a->run, url, sizeof url));
}

/* The same attempt resumes when the question is answered. */
static void settle_asking(struct run *run, struct run_line *line) {
  pthread_mutex_lock(&run->lock);
  run_settle(run, line, RUN_WAITING, NULL, NULL);
  line->asks = true;
  run->counts.asking++;
  pthread_mutex_unlock(&run->lock);
  run_flow_show_question(run, line);
}

static void ended(struct ff_job *job, const struct ff_job_ending *ending, void *user) {
  struct run_attempt *a = user;
  (void)job;
  switch (ending->outcome) {
    case FF_outcome_none: not_recorded(a, &ending->error); break;
    case FF_outcome_completed: settle(a->run, a->line, RUN_DONE); break;
    case FF_outcome_retry_scheduled: settle_failed(a, ending); break;
    case FF_outcome_suspended:
      if (a->outcome.end == RUN_GIVEN_BACK) settle_waiting(a);
      else settle_asking(a->run, a->line);
      break;
    case FF_outcome_delayed: settle(a->run, a->line, RUN_WAITING); break;
    default:
      if (a->verdict.how[0]) settle_failed(a, ending);
      else
        read_line_state(a->run,
                        a->line); /* the runtime failed it, perhaps for an oversized result */
      break;
  }
  free(a->output);
  free(a->result);
  free(a->question);
  free(a);
}

/* ---- the attempt ---- */

static void report_outcome(struct run_attempt *a) {
  struct run_outcome outcome = a->outcome;
  char reason[RUN_REASON_MAX + 1];
  if (outcome.end == RUN_LOST || outcome.end == RUN_GIVEN_BACK)
    return; /* a report would be ignored */
  if (outcome.end == RUN_STOPPED) {
    ff_job_delay(a->job, 1);
  } else if (outcome.end == RUN_NOT_STARTED) {
    run_show_event(a->run, a->line, "cannot start the command: %s; retrying",
                   strerror(outcome.status));
    ff_job_delay(a->job, cli_now_ms() + RESTART_MS);
  } else if (outcome.end == RUN_EXITED && WIFEXITED(outcome.status) &&
             WEXITSTATUS(outcome.status) == 0) {
    size_t size;
    const char *encoding;
    char *output = run_result(a, &size, &encoding);
    ff_job_result_as(a->job, (struct ff_bytes){output, size}, encoding);
    free(output);
  } else if (ff_job_cancel_asked(a->job)) {
    ff_job_cancel(a->job, ff_job_cancel_asked(a->job));
  } else {
    a->verdict = run_judge(a->line, outcome);
    make_reason(a, a->verdict.how, reason, a->last);
    ff_job_fail(a->job, a->verdict.class_, a->verdict.category, "%s", reason);
  }
}

/* Waits while another worker is still killing the line's previous command, so that this process never runs a line
 * twice concurrently. */
static bool begin(struct run *run, struct run_line *line, uint32_t attempt) {
  pthread_mutex_lock(&run->lock);
  while (line->state == RUN_RUNNING && !atomic_load(&run->runner.ending))
    pthread_cond_wait(&run->idle, &run->lock);
  bool ok = line->state != RUN_RUNNING && !atomic_load(&run->runner.ending);
  run_reopen(run, line);
  if (ok) run_settle(run, line, RUN_RUNNING, NULL, NULL);
  if (line->attempts < attempt + 1) line->attempts = attempt + 1;
  pthread_mutex_unlock(&run->lock);
  return ok;
}

/* Runs the command with the output of other steps available in a directory. */
static struct run_outcome run_step(struct run_attempt *a) {
  struct ff_error error = {0};
  char results[PATH_MAX];
  struct run_outcome outcome;
  if (run_results_write(a->run, a->line, results, sizeof(results), &error))
    outcome = run_command(a, results);
  else outcome = (struct run_outcome){RUN_NOT_STARTED, error.rc != FF_OK ? EIO : errno, false};
  folder_remove(results);
  return outcome;
}

/* Suspends the step until its question is answered. */
static void await_approval(struct run_attempt *a) {
  struct ff_error error = {0};
  char *names;
  enum run_answer answer = run_flow_ask(a->line, a->job, &names, &error);
  if (answer == RUN_ASKED) return;
  if (answer == RUN_NO_ANSWER) {
    a->outcome.end = RUN_STOPPED;
    if (!ff_job_cancelled(a->job)) run_fatal(a->run, &error);
  } else {
    run_output_set(a, names);
    free(names);
    a->outcome.end = answer == RUN_APPROVED ? RUN_EXITED : RUN_DENIED;
  }
  report_outcome(a);
}

/* A line that isn't in this file may belong to a concurrent `ff run` of an edited file, so it must be due again soon.
 * The gap limits the rate at which this process claims such lines. */
static int64_t next_park_time(struct run *run) {
  int64_t now = cli_now_ms(), until = now + PARK_MIN_MS;
  pthread_mutex_lock(&run->lock);
  if (until < run->parked_until + PARK_GAP_MS) until = run->parked_until + PARK_GAP_MS;
  if (until > now + PARK_MAX_MS) until = now + PARK_MAX_MS;
  run->parked_until = until;
  pthread_mutex_unlock(&run->lock);
  return until;
}

int run_handle(struct ff_job *job, void *user) {
  struct run *run = user;
  const struct ff_task *task = ff_job_task(job);
  struct run_line *line = run_find(run, task->execution_id.text);
  if (!line || !begin(run, line, task->attempt_index)) {
    ff_job_delay(job, line ? 1 : next_park_time(run));
    return 0;
  }
  struct run_attempt *a = cli_alloc(sizeof *a);
  *a = (struct run_attempt){.run = run, .line = line, .job = job};
  a->output = cli_alloc(RUN_OUTPUT_MAX);
  ff_job_on_end(job, ended, a);
  if (line->job->step && line->job->step->approve.ptr) {
    await_approval(a);
  } else {
    a->outcome = run_step(a);
    report_outcome(a);
  }
  return 0;
}
