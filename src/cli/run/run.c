/*
 * ff run: runs every line of a job file once, durably.
 *
 * The main thread opens the store, submits the lines, starts the workers, and then only waits for signals and shows
 * progress. Nothing is remembered outside the store: killed at any instant, the same command line goes on from there.
 */
#include "cli/output/status.h"
#include "cli/output/reasons.h"
#include "flow.h"
#include "place.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum { CHECK = RUN_OPTION_COUNT };
enum { LEASE_DEFAULT_MS = 15000, TICK_MS = 100, LINE_EVERY_MS = 2000, QUIET_MS = 2000 };
enum { FILE_PATIENCE_MS = 5000 };

static const struct cli_option options[] = {
    [RUN_JOBS] = {"jobs", 'j', "N", "number of concurrent commands (default: one per CPU)"},
    [RUN_RETRY_FAILED] = {"retry-failed", 0, NULL, "also retry the lines that failed earlier"},
    [RUN_LEASE] = {"lease", 0, "DURATION", "how long a lease lasts unless renewed (default: 15s)"},
    [RUN_RETRIES_OPTION] = {"retries", 0, "N", "retries for lines that set none (default: 2)"},
    [RUN_CAPABILITY] = {"capability", 'c', "NAMES",
                    "capabilities of this worker, separated by commas"},
    [RUN_CONSOLE] = {"console", 0, NULL, "serve the web console while running and print its URL"},
    [RUN_SHELL] = {"shell", 0, "SHELL", "run commands with this shell (default: /bin/sh)"},
    [CHECK] = {"check", 0, NULL, "check the job file without running it"},
    {NULL, 0, NULL, NULL},
};

/* ---- lines and counters ---- */
void run_settle(struct run *run, struct run_line *line, enum run_state state, const char *how,
                const char *last) {
  struct run_counts *c = &run->counts;
  bool ended = state != RUN_WAITING && state != RUN_RUNNING;
  if (line->state != RUN_WAITING && line->state != RUN_RUNNING) return;
  if (line->state == RUN_RUNNING) c->running--;
  if (state == RUN_RUNNING) c->running++;
  line->state = (uint8_t)state;
  if (how) {
    free(line->how);
    line->how = cli_copy(how, strlen(how));
  }
  if (last) {
    free(line->last);
    line->last = cli_copy(last, strlen(last));
  }
  if (ended) {
    if (line->unmatched) c->unmatched--;
    else c->left--;
    line->unmatched = false;
  }
  if (state == RUN_DONE) c->done++, c->done_before += line->before;
  if (state == RUN_FAILED) c->failed++, c->failed_before += line->before;
  if (state == RUN_SKIPPED) c->skipped++, c->skipped_before += line->before;
  if (line->asks) c->asking--;
  line->asks = false;
  if (state == RUN_FORGOTTEN) c->forgotten++;
  if (!c->left) runner_drain(&run->runner);
  pthread_cond_broadcast(&run->idle);
}

static bool has_capabilities(const struct run *run, const struct run_job *job) {
  for (size_t i = 0; i < job->capabilities.count; i++)
    if (!run_has_capability(run, job->capabilities.items[i])) return false;
  return true;
}

static void make_waiting(struct run *run, struct run_line *line) {
  struct run_counts *c = &run->counts;
  if (line->state == RUN_DONE) c->done--, c->done_before -= line->before;
  if (line->state == RUN_FAILED) c->failed--, c->failed_before -= line->before;
  if (line->state == RUN_SKIPPED) c->skipped--, c->skipped_before -= line->before;
  if (line->state == RUN_FORGOTTEN) c->forgotten--;
  line->unmatched = !has_capabilities(run, line->job);
  ++*(line->unmatched ? &c->unmatched : &c->left);
  line->before = line->lost_race = false;
  line->state = RUN_WAITING;
}

/* The retry may have revived skipped steps. run_reconcile settles the others again. */
void run_reopen(struct run *run, struct run_line *line) {
  if (line->state == RUN_WAITING || line->state == RUN_RUNNING) return;
  make_waiting(run, line);
  for (size_t i = 0; run->plan && i < run->file.job_count; i++)
    if (run->lines[i].state == RUN_SKIPPED) make_waiting(run, &run->lines[i]);
}

/* "exit 3\n…\nlast output" as a worker stored it. */
static void settle_by_reason(struct run *run, struct run_line *line, const struct ff_execution *e,
                             const char *word) {
  struct ff_str reason = cli_run_reason(e);
  if (run->cli->format == CLI_TABLE) reason = cli_reason(reason);
  char how[128], last[512] = "", short_how[96];
  const char *newline = reason.len ? memchr(reason.ptr, '\n', reason.len) : NULL;
  size_t first = newline ? (size_t)(newline - reason.ptr) : reason.len;
  cli_line((struct ff_str){reason.ptr, first}, short_how, sizeof(short_how));
  bool ours = e->public_state == FF_public_state_failed && first > 0;
  if (ours) snprintf(how, sizeof(how), "%s", short_how);
  else snprintf(how, sizeof(how), "%s%s%s", word, first ? ": " : "", short_how);
  if (newline) {
    size_t start = reason.len;
    while (start > first + 1 && reason.ptr[start - 1] != '\n') start--;
    cli_line((struct ff_str){reason.ptr + start, reason.len - start}, last, sizeof(last));
  }
  run_settle(run, line, RUN_FAILED, how, last);
}

void run_settle_as(struct run *run, struct run_line *line, const struct ff_execution *e) {
  if (line->attempts < e->total_attempt_count) line->attempts = e->total_attempt_count;
  line->lost_race = text_equal_c(e->cancellation_reason, "sibling_quorum_satisfied");
  if (e->lifecycle_phase != FF_lifecycle_phase_terminal)
    run_settle(run, line, RUN_WAITING, NULL, NULL);
  else if (e->public_state == FF_public_state_completed)
    run_settle(run, line, RUN_DONE, NULL, NULL);
  else if (e->public_state == FF_public_state_skipped || line->lost_race)
    run_settle(run, line, RUN_SKIPPED, NULL, NULL);
  else settle_by_reason(run, line, e, ff_word(FF_WORD_public_state, e->public_state));
}

int run_end(struct run *run) {
  int before = runner_end(&run->runner);
  pthread_mutex_lock(&run->lock);
  pthread_cond_broadcast(&run->idle);
  pthread_mutex_unlock(&run->lock);
  return before;
}

void run_fatal(struct run *run, const struct ff_error *error) {
  pthread_mutex_lock(&run->lock);
  bool first = run->code == CLI_OK;
  if (first) run->code = cli_exit_of(error);
  pthread_mutex_unlock(&run->lock);
  if (!first) return;
  cli_fail(run->cli, error);
  if (!atomic_load(&run->runner.ending)) run_end(run);
}

/* ---- options ---- */
static int add_capabilities(struct run *run, const char *value) {
  for (const char *at = value; *at;) {
    size_t len = strcspn(at, ",");
    if (len) {
      run->capabilities =
          cli_grow(run->capabilities, (run->capability_count + 1) * sizeof(*run->capabilities));
      run->capabilities[run->capability_count++] = (struct ff_str){at, len};
    }
    at += len + (at[len] == ',');
  }
  return CLI_OK;
}

int run_take_option(struct run *run, enum run_option option, const char *value) {
  int64_t number;
  switch (option) {
  case RUN_JOBS:
    if (!cli_parse_number(value, 1, RUN_WORKERS_MAX, &number))
      return cli_usage(run->cli, "-j expects a number from 1 to %d, got '%s'",
                       RUN_WORKERS_MAX, value);
    run->worker_count = (unsigned)number;
    return CLI_OK;
  case RUN_LEASE:
    if (!cli_parse_duration(value, &run->lease_ms) || run->lease_ms < 300 ||
        run->lease_ms > 86400000)
      return cli_usage(run->cli, "--lease expects a duration from 300ms to 1d, got '%s'", value);
    return CLI_OK;
  case RUN_RETRIES_OPTION:
    if (!cli_parse_number(value, 0, RUN_RETRIES_MAX, &number))
      return cli_usage(run->cli, "--retries expects a number from 0 to %d, got '%s'",
                       RUN_RETRIES_MAX, value);
    run->retries = (int32_t)number;
    return CLI_OK;
  case RUN_RETRY_FAILED: run->retry_failed = true; return CLI_OK;
  case RUN_CONSOLE: run->console = true; return CLI_OK;
  case RUN_SHELL: return interpreter_choose(run->cli, &run->shell, value);
  case RUN_CAPABILITY: return add_capabilities(run, value);
  default: return CLI_OK;
  }
}

/* ---- setting up ---- */
static void make_lines(struct run *run) {
  size_t count = run->file.job_count;
  run->lines = cli_alloc((count + 1) * sizeof(*run->lines));
  memset(run->lines, 0, (count + 1) * sizeof(*run->lines));
  run->ids_size = 64;
  while (run->ids_size < count * 2) run->ids_size *= 2;
  run->ids = cli_alloc(run->ids_size * sizeof(*run->ids));
  memset(run->ids, 0, run->ids_size * sizeof(*run->ids));
  run->counts.total = count;
  for (size_t i = 0; i < count; i++) {
    struct run_line *line = &run->lines[i];
    line->job = &run->file.jobs[i];
    line->unmatched = !has_capabilities(run, line->job);
    if (line->unmatched) run->counts.unmatched++;
    else run->counts.left++;
  }
}

static void name_instance(struct run *run) {
  char host[128] = "";
  if (gethostname(host, sizeof(host) - 1) != 0 || !host[0])
    snprintf(host, sizeof(host), "localhost");
  for (char *at = host; *at; at++)
    if (*at <= ' ' || *at == 0x7f) *at = '-';
  snprintf(run->instance, sizeof(run->instance), "%s:%ld", host, (long)getpid());
}

/* A server that is worked on has its own. */
static void say_console(const struct cli *cli) {
  const char *url = ff_console_url(cli->engine);
  bool server = strncmp(cli->url, "http", 4) == 0;
  /* cli_note would redact the token in this URL. */
  if (url[0] && !cli->quiet) fprintf(stderr, "console: %s\n", url);
  else if (server) cli_note(cli, "console: %s", cli->url);
}

static int open_store(struct run *run) {
  struct ff_open_options open_options = FF_OPEN_OPTIONS_INIT;
  open_options.share = true;
  open_options.console = run->console;
  int code = cli_open_worker(run->cli, &open_options);
  if (code == CLI_OK) run_place_keep(run->cli, run->file.path);
  if (code == CLI_OK && run->console) say_console(run->cli);
  return code;
}

/* ---- running ---- */
static void show_runtime_message(void *run, const char *message) {
  char clean[1024];
  run_show_event(run, NULL, "%s", cli_line(ff_text(message), clean, sizeof(clean)));
}

/* What ails the store is said at once, what became of single lines is shown with them. */
static void hear_runtime(void *user, enum ff_log_level level, const char *message) {
  struct run *run = user;
  if (level == FF_LOG_ERROR || run->cli->verbose) show_runtime_message(run, message);
}

static enum ff_rc start_runtime(struct run *run, struct ff_error *error) {
  struct ff_runtime_options o = FF_RUNTIME_OPTIONS_INIT;
  struct ff_str lanes[RUN_LANES_MAX];
  char path[4096];
  for (uint32_t i = 0; i < run->file.lane_count; i++) lanes[i] = ff_text(run->file.lanes[i]);
  o.lane_ids = (struct ff_strs){lanes, run->file.lane_count};
  o.capabilities = (struct ff_strs){run->capabilities, run->capability_count};
  o.max_concurrent = run->worker_count;
  o.worker_id = ff_text("ff-run");
  o.worker_instance_id = ff_text(run->instance);
  o.namespace_ = ff_text(run->cli->namespace_);
  o.lease_ttl_ms = (uint64_t)run->lease_ms;
  o.claim_wait_ms = RUN_SCOUT_MS;
  /* A server comes back; a file that cannot be written needs somebody to look after it. */
  o.patience_ms = cli_store_path(run->cli, path, sizeof(path)) ? FILE_PATIENCE_MS : 0;
  o.log = hear_runtime;
  o.log_unused_steps = show_runtime_message;
  o.log_user = run;
  return runner_start(&run->runner, run->cli->engine, &o, run->plan ? run_flow_handle : run_handle,
                      run, error);
}

static void stop(struct run *run) {
  int level = run_end(run);
  if (level == 0)
    run_show_event(run, NULL,
                   "stopping: commands have %d s to exit; press Ctrl-C again to kill them",
                   CHILD_GRACE_MS / 1000);
  if (level >= 3) {
    if (run->shown) fputc('\n', stderr);
    _exit(CLI_INTERRUPTED); /* the guard kills what is left */
  }
}

void run_poll_signals(struct run *run) {
  if (runner_await_signal(0)) stop(run);
}

/* Why the first line that is left does not run, in the engine's words; the others mostly wait for the same. */
static void say_idle(struct run *run) {
  struct ff_why_args args = FF_ARGS(why);
  struct ff_why_result why;
  struct run_line *first = NULL;
  char sentence[1024], others[48] = "";
  size_t waiting = 0;
  pthread_mutex_lock(&run->lock);
  for (size_t i = 0; i < run->file.job_count; i++) {
    struct run_line *line = &run->lines[i];
    if (line->state != RUN_WAITING || line->unmatched) continue;
    if (!first) first = line;
    waiting++;
  }
  pthread_mutex_unlock(&run->lock);
  if (!first) return;
  args.execution_id = ff_text(first->id.text);
  if (ff_why(run->cli->engine, &args, &why, NULL) != FF_OK) return;
  if (waiting > 1) snprintf(others, sizeof(others), "; other lines waiting: %zu", waiting - 1);
  run_show_event(run, first, "%s%s", cli_line(why.sentence, sentence, sizeof(sentence)), others);
  ff_clear(&why);
}

/* Nothing runs although lines are left: somebody else ended, held or paused them, or they wait for their next try. */
static void look_around(struct run *run, int64_t *quiet_since, bool *said) {
  int64_t now = cli_monotonic_ms();
  pthread_mutex_lock(&run->lock);
  bool quiet = run->counts.running == 0 && run->counts.left > 0, asking = run->counts.asking > 0;
  pthread_mutex_unlock(&run->lock);
  /* In a flow the end of one step may have ended others. */
  if (!quiet || !*quiet_since) *quiet_since = run->plan ? now - QUIET_MS : now;
  if (!quiet) *said = false;
  if (!quiet || now - *quiet_since < QUIET_MS) return;
  *quiet_since = now;
  run_reconcile(run);
  if (*said || asking || run->plan || atomic_load(&run->runner.ending)) return;
  say_idle(run);
  *said = true;
}

static void wait_for_end(struct run *run) {
  bool terminal = isatty(STDERR_FILENO), said = false;
  int64_t next_line = run->started + LINE_EVERY_MS, quiet_since = 0;
  for (;;) {
    if (atomic_load(&run->runner.over)) return;
    if (runner_await_signal(TICK_MS)) stop(run);
    if (terminal) run_show_progress(run, false);
    else if (cli_monotonic_ms() >= next_line) {
      run_show_progress(run, false);
      next_line += LINE_EVERY_MS;
    }
    look_around(run, &quiet_since, &said);
  }
}

static int run_lines(struct run *run) {
  struct ff_error error;
  run->started = cli_monotonic_ms();
  if (run->counts.left) {
    if (start_runtime(run, &error) != FF_OK) return cli_fail(run->cli, &error);
    wait_for_end(run);
    if (runner_join(&run->runner, &error) != FF_OK) run_fatal(run, &error);
    run_show_progress(run, true);
  }
  return run_show_summary(run);
}

static void say_begin(struct run *run) {
  size_t before = run->counts.done_before + run->counts.failed_before;
  char url[4200];
  cli_note(run->cli, "%zu %s%s%s, concurrency %u, store %s, %s %s", run->file.job_count,
           run->plan ? "step" : "line", run->file.job_count == 1 ? "" : "s",
           !before               ? ""
           : run->counts.left ? " (some already finished)"
                              : " (all already finished)",
           run->worker_count,
           cli_url_shown(run->cli, url, sizeof(url)), run->plan ? "flow" : "queue",
           run->plan ? run->flow_id : run->file.lanes[0]);
  for (size_t i = 0; i < run->file.job_count; i++)
    if (run->lines[i].asks) run_flow_show_question(run, &run->lines[i]);
}

static int prepare(struct run *run) {
  run_place_recover(run);
  int code = open_store(run);
  if (code != CLI_OK) return code;
  make_lines(run);
  code = run_read_clock(run);
  if (code == CLI_OK) code = run->plan ? run_flow_submit(run) : run_submit(run);
  if (code == CLI_OK && !run->plan) run_place_note(run);
  if (code == CLI_OK) code = run_resume(run);
  if (code != CLI_OK) return code;
  say_begin(run);
  return CLI_OK;
}

void run_fini(struct run *run) {
  guard_stop(&run->guard);
  runner_fini(&run->runner);
  for (size_t i = 0; run->lines && i < run->file.job_count; i++) {
    free(run->lines[i].how);
    free(run->lines[i].last);
  }
  free(run->lines);
  free(run->ids);
  free(run->capabilities);
  run_file_fini(&run->file);
}

int run_start(struct run *run) {
  if (run->plan && interpreter_choose_for_flow(run->cli, &run->shell) != CLI_OK) return CLI_USAGE;
  if (!runner_init(&run->runner))
    return cli_error(CLI_UNREACHABLE, "cannot create a file descriptor: %s", strerror(errno));
  const struct task_server *tasks = &run->runner.tasks;
  if (run->plan && !tasks->folder[0])
    return cli_error(CLI_UNREACHABLE, "cannot create a temporary directory in %s: %s",
                     getenv("TMPDIR") ? getenv("TMPDIR") : "/tmp", strerror(tasks->failed));
  if (!guard_start(&run->guard, tasks->folder))
    return cli_error(CLI_UNREACHABLE, "cannot start a process: %s", strerror(errno));
  pthread_mutex_init(&run->lock, NULL);
  pthread_cond_init(&run->idle, NULL);
  name_instance(run);
  int code = prepare(run);
  return code == CLI_OK ? run_lines(run) : code;
}

struct run run_new(struct cli *cli) {
  struct run run = {.cli = cli,
                    .lease_ms = LEASE_DEFAULT_MS,
                    .retries = RUN_RETRIES,
                    .shell = {.path = INTERPRETER_DEFAULT},
                    .runner = {.end_fd = -1}};
  long processors = os_processor_count();
  run.worker_count = processors < 1                 ? 1
                     : processors > RUN_WORKERS_MAX ? RUN_WORKERS_MAX
                                                    : (unsigned)processors;
  return run;
}

static int run_job_file(struct run *run, const char *name, bool check_only) {
  int code = run_file_load(run->cli, name, &run->shell, &run->file);
  if (code != CLI_OK && access(name, F_OK) != 0)
    fputs("    hint: a job file has one shell command per line, for example: echo 'echo hello' "
          "> jobs.txt\n", stderr);
  if (code != CLI_OK || !check_only) return code == CLI_OK ? run_start(run) : code;
  char shown[PATH_MAX];
  size_t count = run->file.job_count;
  printf("%s: valid, %zu command%s\n", cli_line(ff_text(name), shown, sizeof(shown)), count,
         count == 1 ? "" : "s");
  return CLI_OK;
}

static int run_run(struct cli *cli, int argc, char **argv) {
  struct run run = run_new(cli);
  bool check_only = false;
  struct cli_args args;
  cli_args_init(&args, cli, argc, argv);
  int option, code = CLI_OK;
  while (code == CLI_OK && (option = cli_args_next(&args)) >= 0)
    if (option == CHECK) check_only = true;
    else code = run_take_option(&run, (enum run_option)option, args.value);
  if (code == CLI_OK && option != CLI_ARGS_END) code = cli_args_stop(option);
  else if (code == CLI_OK && args.word_count != 1)
    code = cli_usage(cli, "run expects one job file");
  else if (code == CLI_OK) code = run_job_file(&run, args.words[0], check_only);
  cli_close(cli);
  run_fini(&run);
  return code;
}

const struct cli_verb cli_verb_run = {
    .name = "run",
    .summary = "run the commands in a job file, and resume after a crash",
    .usage = "run FILE [-j N] [--retry-failed] [--shell SHELL]",
    .examples = "ff run jobs.txt -j 8              if interrupted, run it again to resume\n"
                "ff run jobs.txt --retry-failed    retry the lines that failed\n"
                "ff run jobs.txt --shell bash      allow bash syntax such as &>\n"
                "ff list --run jobs.txt            show each line and its state",
    .notes = "Each line is a shell command, and becomes one run. A command can span lines\n"
             "(backslashes, quotes, loops). Blank lines and # comments are skipped. A line can\n"
             "also be a JSON object with \"command\" and any of these fields:\n"
             "  \"priority\": 5            0 to 9000; higher priorities start first\n"
             "  \"retries\": 3             0 to 1000\n"
             "  \"timeout\": \"10s\"         stop the command after this long\n"
             "  \"queue\": \"gpu\"           a separate queue that you can pause with ff queues\n"
             "  \"capabilities\": [\"gpu\"]  run only if --capability gpu is given\n"
             "  \"limits\": [\"openai\"]     apply limits defined with ff limit\n"
             "  \"share\": \"acme\"          the group for fair scheduling\n"
             "\n"
             "The whole file is checked first. Bash syntax that /bin/sh would silently misread,\n"
             "such as &>, [[ ]] or source, is rejected unless you use --shell bash.\n"
             "With --shell 'bash -o pipefail', a pipeline fails if any of its commands fails.\n"
             "A final & is awaited. Other background processes are killed 10 seconds after the\n"
             "command exits, which fails the line. So does a failed background job that the\n"
             "command has neither waited for nor killed.\n"
             "\n"
             "Exit status 0 completes a line. Statuses 64 to 78 (except 75), 126 and 127 fail it\n"
             "permanently. Other statuses, timeouts and signals are retried. The last 64 KiB of\n"
             "output are the result (ff result RUN), and ff logs RUN shows up to 16 MiB.\n"
             "\n"
             "Completed lines are not repeated, but an interrupted command restarts from the\n"
             "beginning. To skip the parts that it had finished, use steps: see ff help step.\n"
             "Ctrl-C stops the running commands without using up a retry.\n"
             "\n"
             "A line is identified by the file's path and its text. You can insert, delete and\n"
             "reorder lines. Only new lines, changed lines and additional copies run.\n"
             "\n"
             "Without --url, the store is .flowfabric/flowfabric.db in this directory, or in the\n"
             "directory where the file ran before. You can move the store with its directory.",
    .options = options,
    .run = run_run,
};
