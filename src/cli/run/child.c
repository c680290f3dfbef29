/*
 * The command of a line: its environment, its output, and why it ended.
 */
#include "cli/child/child.h"
#include "background.h"
#include "base/os/file.h"
#include "flow.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

/* The kernel takes one argument of at most 128 KiB; longer commands go through a file in memory. */
enum { ARGUMENT_MAX = 120 * 1024, READS_MAX = 64 };

/* A command under way. */
struct command {
  struct run_attempt *attempt;
  struct child child;
  struct task task;
  int out, err;    /* -1 = ended; err also when it is one with out */
  bool err_apart;  /* a step: its standard output alone is its result */
  enum run_end end;
  int64_t timeout_at; /* monotonic ms, INT64_MAX = never */
};

/* ---- starting ---- */

static void set(struct child_environment *e, const char *name, const char *value) {
  child_environment_set(e, "", ff_text(name), ff_text(value));
}

static void set_number(struct child_environment *e, const char *name, uint32_t value) {
  char number[16];
  snprintf(number, sizeof(number), "%" PRIu32, value);
  set(e, name, number);
}

static void set_pairs(struct child_environment *e, const struct ff_pairs *pairs) {
  for (size_t i = 0; i < pairs->count; i++)
    child_environment_set(e, "", pairs->items[i].key, pairs->items[i].value);
}

static void set_environment(struct child_environment *e, const struct command *c,
                            const char *results) {
  const struct run_attempt *a = c->attempt;
  const struct run *run = a->run;
  const struct run_line *line = a->line;
  const struct ff_task *task = ff_job_task(a->job);
  if (line->job->step) {
    set_pairs(e, &run->plan->env);
    set_pairs(e, &line->job->step->env);
    set_pairs(e, &line->job->values);
    set(e, "FF_FLOW_ID", run->flow_id);
    child_environment_set(e, "", ff_text("FF_STEP"), line->job->name);
    if (*results) set(e, "FF_RESULTS", results);
  } else {
    set_number(e, "FF_RUN_LINE", line->job->line);
  }
  set(e, "FF_RUN_FILE", run->file.path);
  set(e, "FF_EXECUTION_ID", task->execution_id.text);
  set_number(e, "FF_ATTEMPT", task->attempt_index);
  task_set_environment(&c->task, e);
  child_environment_inherit(e, run->cli);
}

/* A file in memory with the command in it, above 3; -1 with errno. */
static int script_file(struct ff_bytes command) {
  int made = os_anonymous_file("ff-run-command");
  int fd = made < 0 ? -1 : fcntl(made, F_DUPFD_CLOEXEC, 4);
  if (made >= 0) close(made);
  for (size_t at = 0; fd >= 0 && at < command.len;) {
    ssize_t put = write(fd, (const char *)command.ptr + at, command.len - at);
    if (put > 0) at += (size_t)put;
    else if (errno != EINTR) child_close(&fd);
  }
  if (fd >= 0) (void)lseek(fd, 0, SEEK_SET); /* on macOS, /dev/fd/3 shares this offset */
  return fd;
}

/* 0, or errno. */
static int start_shell(struct command *c, struct arena *arena, struct ff_bytes command,
                       char **environment, int out, int err) {
  static char name[] = "sh", script_path[] = "/dev/fd/3", option[] = "-c", ends_options[] = "--";
  struct interpreter *interpreter = &c->attempt->run->shell;
  /* Under the name "sh", bash would switch to POSIX mode. */
  bool is_sh = strcmp(interpreter->path, INTERPRETER_DEFAULT) == 0;
  char *argv[INTERPRETER_OPTIONS_MAX + 5] = {is_sh ? name : interpreter->path};
  char **rest = argv + 1 + interpreter->option_count;
  memcpy(argv + 1, interpreter->options, interpreter->option_count * sizeof *argv);
  rest[0] = script_path;
  int script = -1;
  struct ff_str text =
      background_script(arena, interpreter->path, (struct ff_str){command.ptr, command.len});
  command = (struct ff_bytes){text.ptr, text.len};
  if (command.len <= ARGUMENT_MAX) {
    rest[0] = option;
    rest[1] = ends_options; /* a command may begin with '-' */
    rest[2] = (char *)text.ptr;
  } else {
    script = script_file(command);
    if (script < 0) return errno;
  }
  bool again = ff_job_task(c->attempt->job)->attempt_index > 0;
  struct child_program shell = {
      interpreter->path, argv, environment, {-1, out, err, script}, again};
  int failed = child_start(&c->child, &c->attempt->run->guard, &shell);
  child_close(&script);
  return failed;
}

/* 0, or errno. */
static int start(struct command *c, const char *results) {
  struct arena arena = {0};
  struct child_environment environment = {.arena = &arena};
  struct ff_bytes payload = ff_job_task(c->attempt->job)->input_payload;
  int out = -1, err = -1, failed = 0;
  if (child_pipe(&c->out, &out, true) && (!c->err_apart || child_pipe(&c->err, &err, true))) {
    set_environment(&environment, c, results);
    failed = start_shell(c, &arena, payload, environment.all, out, c->err_apart ? err : out);
  } else {
    failed = errno;
  }
  arena_fini(&arena);
  child_close(&out);
  child_close(&err);
  return failed;
}

/* ---- its output ---- */

/* The ring keeps the last RUN_OUTPUT_MAX bytes of everything. */
static void keep_output(struct run_attempt *a, const char *data, size_t size) {
  while (size) {
    size_t at = a->output_total % RUN_OUTPUT_MAX, room = RUN_OUTPUT_MAX - at;
    size_t part = size < room ? size : room;
    memcpy(a->output + at, data, part);
    a->output_total += part;
    data += part;
    size -= part;
  }
}

static void keep_result(struct run_attempt *a, const char *data, size_t size) {
  size_t total = a->result_total + size;
  if (total <= RUN_RESULT_MAX) {
    if (total > a->result_capacity) {
      a->result_capacity = total * 2 < RUN_RESULT_MAX ? total * 2 : RUN_RESULT_MAX;
      a->result = cli_grow(a->result, a->result_capacity);
    }
    memcpy(a->result + a->result_total, data, size);
  }
  a->result_total = total;
}

void run_output_set(struct run_attempt *a, const char *text) {
  a->output_total = a->result_total = 0;
  keep_output(a, text, strlen(text));
  keep_result(a, text, strlen(text));
}

/* Takes what there is. Endless output must not keep us from looking at the clock. A stream that has ended is closed. */
static void take_output(struct run_attempt *a, int *fd, bool is_result) {
  char data[RUN_READ_MAX];
  for (int reads = 0; *fd >= 0 && reads < READS_MAX; reads++) {
    ssize_t got = read(*fd, data, sizeof(data));
    if (got < 0 && errno == EINTR) continue;
    if (got < 0 && errno == EAGAIN) return;
    if (got <= 0) {
      child_close(fd);
      return;
    }
    keep_output(a, data, (size_t)got);
    if (is_result) keep_result(a, data, (size_t)got);
    run_frames_send_if_full(a);
  }
}

static void take_out(void *user) {
  struct command *c = user;
  take_output(c->attempt, &c->out, c->err_apart);
}

static void take_err(void *user) {
  struct command *c = user;
  take_output(c->attempt, &c->err, false);
}

/* ---- its end ---- */

/* Reasons from outside: a lost lease, the end of the run; and its own time. */
static int64_t look(void *user) {
  struct command *c = user;
  struct run_attempt *a = c->attempt;
  bool first = !c->child.ending;
  enum runner_reason reason = runner_stop_if_needed(&a->run->runner, &c->task, &c->child);
  if (first && reason != RUNNER_GOES_ON) c->end = reason == RUNNER_LOST ? RUN_LOST : RUN_STOPPED;
  int64_t now = cli_monotonic_ms();
  if (now >= c->timeout_at && !c->child.ending) {
    c->end = RUN_TIMED_OUT;
    child_end(&c->child, CHILD_GRACE_MS);
  }
  if (now >= run_frames_due(a)) run_frames_send(a, false);
  int64_t frame = run_frames_due(a), timeout = c->child.ending ? INT64_MAX : c->timeout_at;
  return frame < timeout ? frame : timeout;
}

/* Adds the cause of a failure that the command itself doesn't report to the end of its output. */
static void append_cause(struct run_attempt *a, const char *cause) {
  if (a->output_total && a->output[(a->output_total - 1) % RUN_OUTPUT_MAX] != '\n')
    keep_output(a, "\n", 1);
  keep_output(a, cause, strlen(cause));
  keep_output(a, "\n", 1);
}

static void explain_status(const struct command *c, int status) {
  static const char broken_pipe[] =
      "a pipeline's reader stopped early; append \"|| true\" if that is intended";
  struct run_attempt *a = c->attempt;
  bool is_broken_pipe = WIFEXITED(status) && WEXITSTATUS(status) == 128 + SIGPIPE;
  const char *cause = c->child.had_leftovers ? CHILD_LEFTOVER_REASON
                      : is_broken_pipe       ? broken_pipe
                                             : NULL;
  if (cause) append_cause(a, cause);
}

struct run_outcome run_command(struct run_attempt *a, const char *results) {
  struct command c = {.attempt = a,
                      .out = -1,
                      .err = -1,
                      .err_apart = a->line->job->step != NULL,
                      .end = RUN_EXITED,
                      .timeout_at = INT64_MAX};
  struct child_stream streams[] = {{&c.out, POLLIN, take_out}, {&c.err, POLLIN, take_err}};
  struct child_care care = {
      .streams = streams, .count = CLI_COUNT(streams), .look = look, .user = &c};
  task_begin(&c.task, &a->run->runner.tasks, a->job, &c.child);
  runner_wakes(&a->run->runner, &c.task, care.wake);
  run_frames_begin(a);
  int status = start(&c, results);
  if (status) {
    c.end = child_may_start_later(status) ? RUN_NOT_STARTED : RUN_IMPOSSIBLE;
  } else {
    if (a->line->job->timeout_ms) c.timeout_at = cli_monotonic_ms() + a->line->job->timeout_ms;
    status = child_watch(&c.child, &care);
    explain_status(&c, status);
    if (c.end != RUN_LOST) run_frames_send(a, true);
  }
  task_end(&c.task);
  struct task_verdict verdict = task_apply_steps(&c.task, status);
  if (c.end == RUN_EXITED && verdict.reason) append_cause(a, verdict.reason);
  a->question = c.task.question;
  if (c.task.given_back) c.end = RUN_GIVEN_BACK;
  if (c.end != RUN_LOST && c.end != RUN_GIVEN_BACK && run_frames_are_truncated(a))
    a->line->is_log_truncated = true;
  child_close(&c.out);
  child_close(&c.err);
  if (c.end != RUN_EXITED) return (struct run_outcome){c.end, status, false};
  return (struct run_outcome){c.end, verdict.status, verdict.is_final};
}

char *run_output(const struct run_attempt *a, size_t *size) {
  size_t total = a->output_total, kept = total < RUN_OUTPUT_MAX ? total : RUN_OUTPUT_MAX;
  char marker[80] = "";
  if (total > kept)
    snprintf(marker, sizeof(marker), "[ff run: the first %zu bytes of the output were cut]\n",
             total - kept);
  size_t before = strlen(marker), start = total > kept ? total % RUN_OUTPUT_MAX : 0;
  char *out = cli_alloc(before + kept + 1);
  memcpy(out, marker, before);
  memcpy(out + before, a->output + start, kept - start);
  memcpy(out + before + kept - start, a->output, start);
  out[before + kept] = '\0';
  *size = before + kept;
  return out;
}

char *run_result(const struct run_attempt *a, size_t *size, const char **encoding) {
  const struct run_line *line = a->line;
  bool whole = a->result_total <= RUN_RESULT_MAX;
  *encoding = whole || !line->job->step ? "output" : RUN_CUT;
  if (!line->job->step || !whole) return run_output(a, size);
  *size = a->result_total;
  return cli_copy(a->result ? a->result : "", *size);
}
