/*
 * One command of `ff work`: payload in, result out, reports on file descriptor 3.
 */
#include "cli/child/child.h"
#include "cli/run/run.h"
#include "cli/output/terminal.h"
#include "work.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

enum { RESULT_MAX = 16 * 1024 * 1024, READ_SIZE = 65536 };
enum { REPORT_MAX = 512 * 1024 }; /* holds a frame of 64 KiB even if every byte is escaped */
enum { SAID_MAX = 4096, TAGS_MAX = 256, RESTART_MS = 1000 };
/* What a pipe holds, and some more: who writes without end does not keep us from looking after the rest. */
enum { TURNS = 4 };

/* The command's end of each pipe: payload, result, what it says on standard error, reports. */
enum { PIPES = 4 };

/* What was read from one end of a pipe. */
struct stream {
  int fd; /* -1 = ended */
  char *text;
  size_t len, capacity;
};

struct command {
  struct ff_job *job;
  const struct work *work;
  struct child child;
  struct task task;
  int in;
  size_t sent; /* of the payload */
  struct stream out, reports;
  struct work_reports told;
  int errors;          /* its standard error */
  char said[SAID_MAX]; /* the end of what came from there */
  size_t said_len;
  struct cli_output shown; /* a command often echoes its input, which anyone may have submitted */
};

/* ---- starting ---- */

/* Small enough for any command: the tags of an execution have 16 KiB at most. Of tags whose names become one, the first
 * counts. */
static void set_environment(struct child_environment *e, const struct command *c) {
  static const struct ff_str whole;
  const struct ff_task *task = ff_job_task(c->job);
  char attempt[16];
  snprintf(attempt, sizeof attempt, "%" PRIu32, task->attempt_index);
  for (size_t i = task->tags.count < TAGS_MAX ? task->tags.count : TAGS_MAX; i-- > 0;)
    child_environment_set(e, "FF_TAG_", task->tags.items[i].key, task->tags.items[i].value);
  child_environment_set(e, "FF_EXECUTION_ID", whole, ff_text(task->execution_id.text));
  child_environment_set(e, "FF_FLOW_ID", whole, ff_text(task->flow_id.text));
  child_environment_set(e, "FF_ATTEMPT", whole, ff_text(attempt));
  child_environment_set(e, "FF_KIND", whole, task->execution_kind);
  child_environment_set(e, "FF_LANE", whole, task->lane_id);
  task_set_environment(&c->task, e);
  child_environment_inherit(e, c->work->cli);
}

/* 0, or errno. */
static int start(struct command *c) {
  struct arena arena = {0};
  struct child_environment environment = {.arena = &arena};
  int theirs[PIPES] = {-1, -1, -1, -1}, failed;
  c->in = c->out.fd = c->reports.fd = c->errors = -1;
  if (child_pipe(&c->in, &theirs[0], false) && child_pipe(&c->out.fd, &theirs[1], true) &&
      child_pipe(&c->errors, &theirs[2], true) && child_pipe(&c->reports.fd, &theirs[3], true)) {
    char **command = c->work->command;
    set_environment(&environment, c);
    struct child_program program = {command[0], command, environment.all,
                                    {theirs[0], theirs[1], theirs[2], theirs[3]},
                                    ff_job_task(c->job)->attempt_index > 0};
    failed = child_start(&c->child, &c->work->guard, &program);
  } else {
    failed = errno;
  }
  for (int i = 0; i < PIPES; i++) child_close(&theirs[i]);
  arena_fini(&arena);
  return failed;
}

/* ---- while it runs ---- */

static void send_payload(void *user) {
  struct command *c = user;
  struct ff_bytes payload = ff_job_task(c->job)->input_payload;
  while (c->sent < payload.len) {
    ssize_t n = write(c->in, (const char *)payload.ptr + c->sent, payload.len - c->sent);
    if (n > 0) c->sent += (size_t)n;
    else if (errno == EAGAIN) return;
    else if (errno != EINTR) break; /* it does not want the rest */
  }
  child_close(&c->in);
}

/* What a pipe holds; false when there is nothing, for now or for good. */
static bool take(struct stream *s) {
  if (s->capacity - s->len < READ_SIZE) {
    s->capacity = 2 * s->capacity + READ_SIZE;
    s->text = cli_grow(s->text, s->capacity);
  }
  ssize_t n;
  while ((n = read(s->fd, s->text + s->len, READ_SIZE)) < 0 && errno == EINTR) {}
  if (n > 0) s->len += (size_t)n;
  else if (n == 0 || errno != EAGAIN) child_close(&s->fd);
  return n > 0;
}

/* Keeps at most RESULT_MAX bytes and one more, which says that there were more. */
static void take_result(void *user) {
  struct command *c = user;
  for (int turn = 0; turn < TURNS && take(&c->out); turn++)
    if (c->out.len > RESULT_MAX) c->out.len = RESULT_MAX + 1;
}

/* Whole lines are acted on; a longer one than REPORT_MAX is dropped. */
static bool take_some_reports(struct command *c) {
  struct stream *s = &c->reports;
  size_t begin = 0;
  if (!take(s)) return false;
  for (char *end; (end = memchr(s->text + begin, '\n', s->len - begin));) {
    size_t len = (size_t)(end - s->text) - begin;
    if (len) work_report(&c->told, s->text + begin, len);
    begin += len + 1;
  }
  s->len = begin || s->len <= REPORT_MAX ? s->len - begin : 0;
  memmove(s->text, s->text + begin, s->len);
  return true;
}

static void take_reports(void *user) {
  struct command *c = user;
  for (int turn = 0; turn < TURNS && c->reports.fd >= 0; turn++)
    if (!take_some_reports(c)) return;
}

static void keep_end(struct command *c, const char *text, size_t len) {
  size_t kept = c->said_len + len > SAID_MAX ? SAID_MAX - len : c->said_len;
  memmove(c->said, c->said + c->said_len - kept, kept);
  memcpy(c->said + kept, text, len);
  c->said_len = kept + len;
}

/* Shown on our standard error as it comes. */
static void take_errors(void *user) {
  struct command *c = user;
  char text[SAID_MAX];
  for (int turn = 0; turn < TURNS * READ_SIZE / SAID_MAX; turn++) {
    ssize_t n = read(c->errors, text, sizeof text);
    if (n < 0 && (errno == EINTR || errno == EAGAIN)) return;
    if (n <= 0) {
      child_close(&c->errors);
      return;
    }
    flockfile(stderr);
    cli_output_write(&c->shown, (struct ff_bytes){text, (size_t)n});
    funlockfile(stderr);
    keep_end(c, text, (size_t)n);
  }
}

static int64_t look(void *user) {
  struct command *c = user;
  (void)runner_stop_if_needed(&c->work->runner, &c->task, &c->child);
  if (c->told.breach[0]) child_end(&c->child, CHILD_GRACE_MS);
  return INT64_MAX;
}

static int watch(struct command *c) {
  struct child_stream streams[] = {{&c->in, POLLOUT, send_payload},
                                   {&c->out.fd, POLLIN, take_result},
                                   {&c->reports.fd, POLLIN, take_reports},
                                   {&c->errors, POLLIN, take_errors}};
  struct child_care care = {
      .streams = streams, .count = CLI_COUNT(streams), .look = look, .user = c};
  runner_wakes(&c->work->runner, &c->task, care.wake);
  cli_output_begin(&c->shown, stderr, c->work->raw);
  int status = child_watch(&c->child, &care);
  cli_output_end(&c->shown);
  if (c->reports.len) work_report(&c->told, c->reports.text, c->reports.len);
  return status;
}

/* ---- how it ended ---- */

static void say_end(struct command *c, int status) {
  if (c->task.given_back) { /* it goes on when the wait of its step is over */
    if (c->task.question)
      cli_note(c->work->cli, "%s %s", ff_job_task(c->job)->execution_id.text, c->task.question);
    return;
  }
  struct task_verdict verdict = task_apply_steps(&c->task, status);
  status = verdict.status;
  char category[32], last[512] = "";
  bool signalled = WIFSIGNALED(status);
  int number = signalled ? WTERMSIG(status) : WEXITSTATUS(status);
  /* A script that traps the signal can exit with 0 although a step was interrupted. */
  bool is_cut_short = c->task.cut_step && atomic_load(&c->work->runner.ending);
  bool succeeded = !signalled && number == 0 && !is_cut_short;
  if (succeeded && c->out.len <= RESULT_MAX) {
    ff_job_result(c->job, (struct ff_bytes){c->out.text ? c->out.text : "", c->out.len});
  } else if (succeeded) {
    ff_job_fail(c->job, FF_failure_class_permanent, "result_too_large",
                "standard output exceeds the limit of %d bytes; write it to a file instead",
                RESULT_MAX);
  } else if (c->told.breach[0]) {
    ff_job_fail(c->job, FF_failure_class_permanent, "budget_hard_breach", "%s", c->told.breach);
  } else if (c->child.ending) {
    ff_job_delay(c->job, 1); /* we have ended it: others go on with the same attempt */
    if (atomic_load(&c->work->runner.ending))
      cli_note(c->work->cli,
               "ff: warning: the shutdown interrupted run %s, so its unsaved work runs again; use "
               "an idempotency key for its effects",
               ff_job_task(c->job)->execution_id.text);
  } else if (ff_job_cancel_asked(c->job)) {
    ff_job_cancel(c->job, ff_job_cancel_asked(c->job));
  } else {
    bool final = !signalled && (run_exit_is_final(number) || verdict.is_final);
    snprintf(category, sizeof category, signalled ? "signal_%d" : "exit_%d", number);
    const char *cause = c->child.had_leftovers ? CHILD_LEFTOVER_REASON : verdict.reason;
    if (cause) cli_line(ff_text(cause), last, sizeof last);
    else run_last_line(c->said, c->said_len, last);
    ff_job_fail(c->job, final ? FF_failure_class_permanent : FF_failure_class_transient, category,
                "%s %d%s%s", signalled ? "signal" : "exit", number, *last ? ": " : "", last);
  }
}

int work_handle(struct ff_job *job, void *user) {
  struct work *work = user;
  struct command c = {.job = job, .work = work, .told = {work->cli, job}};
  task_begin(&c.task, &work->runner.tasks, job, &c.child);
  int failed = start(&c), status = failed ? 0 : watch(&c);
  task_end(&c.task);
  if (failed && child_may_start_later(failed)) ff_job_delay(job, cli_now_ms() + RESTART_MS);
  else if (failed)
    ff_job_fail(job, FF_failure_class_permanent, "not_started", "%s: %s", c.work->command[0],
                strerror(failed));
  else say_end(&c, status);
  child_close(&c.in);
  child_close(&c.out.fd);
  child_close(&c.reports.fd);
  child_close(&c.errors);
  free(c.out.text);
  free(c.reports.text);
  free(c.task.question);
  return 0;
}
