/*
 * `ff work`: any program becomes a worker. The runtime of the library claims and keeps the leases; for each task the
 * command runs once.
 */
#include "cli/args.h"
#include "cli/run/run.h"
#include "cli/output/terminal.h"
#include "work.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

enum { DRAIN_MS = 30000 };

static void hear_runtime(void *user, enum ff_log_level level, const char *message) {
  (void)user;
  if (level > FF_LOG_WARN) return;
  char *clean = cli_clean_copy(message);
  fprintf(stderr, "ff: %s\n", clean);
  free(clean);
}

/* The first signal lets what is under way finish for a while, the second tells commands to end, the third kills. */
static void wait_for_end(struct work *work) {
  struct runner *runner = &work->runner;
  int64_t end_at = INT64_MAX;
  while (!atomic_load(&runner->over)) {
    int64_t left = end_at == INT64_MAX ? DRAIN_MS : end_at - cli_monotonic_ms();
    bool told = runner_await_signal(left > 0 ? left : 0);
    if (told && end_at == INT64_MAX) {
      end_at = cli_monotonic_ms() + DRAIN_MS;
      runtime_set_step_grace(runner->runtime, DRAIN_MS);
      runner_drain(runner);
    } else if (told || cli_monotonic_ms() >= end_at) {
      end_at = INT64_MAX - 1;
      runner_end(runner);
    }
  }
}

static int work_on(struct work *work, const struct ff_runtime_options *options) {
  struct ff_error error;
  struct ff_str lane = options->lane_ids.items[0];
  struct ff_runtime_options heard = *options;
  heard.log = hear_runtime;
  if (runner_start(&work->runner, work->cli->engine, &heard, work_handle, work, &error) != FF_OK)
    return cli_fail(work->cli, &error);
  cli_note(work->cli, "working on %.*s%s, concurrency %u; press Ctrl-C to stop",
           (int)lane.len, lane.ptr,
           options->lane_ids.count > 1 ? " and others" : "", options->max_concurrent);
  wait_for_end(work);
  return runner_join(&work->runner, &error) ? cli_fail(work->cli, &error) : CLI_OK;
}

/* ---- the command line ---- */

enum { JOBS, CAPABILITY, LEASE, EXIT_WHEN_IDLE, RAW };
static const struct cli_option options_of_work[] = {
    {"jobs", 'j', "N", "number of concurrent commands (default: 1)"},
    {"capability", 'c', "NAME", "a capability of this worker; can be repeated"},
    {"lease", 0, "DURATION", "how long a lease lasts unless renewed (default: 30s)"},
    {"exit-when-idle", 0, "DURATION", "exit with 0 after this long without a run"},
    CLI_RAW_OPTION,
    {NULL, 0, NULL, NULL}};

static int take(struct cli *cli, struct ff_runtime_options *o, struct ff_str *capabilities,
                int option, const char *value) {
  int64_t n = 0;
  if (option == JOBS && !cli_parse_number(value, 1, RUN_WORKERS_MAX, &n))
    return cli_usage(cli, "--jobs expects a number from 1 to %d, got '%s'", RUN_WORKERS_MAX, value);
  if (option == JOBS) o->max_concurrent = (uint32_t)n;
  if (option == LEASE && (!cli_parse_duration(value, &n) || n < 1000))
    return cli_usage(cli, "--lease expects a duration of at least 1s, got '%s'", value);
  if (option == LEASE) o->lease_ttl_ms = (uint64_t)n;
  if (option == EXIT_WHEN_IDLE && (!cli_parse_duration(value, &n) || n < 1))
    return cli_usage(cli, "--exit-when-idle expects a positive duration such as 30s, got '%s'",
                     value);
  if (option == EXIT_WHEN_IDLE) o->exit_when_idle_ms = (uint64_t)n;
  if (option == CAPABILITY) capabilities[o->capabilities.count++] = ff_text(value);
  return CLI_OK;
}

static int run_with(struct cli *cli, struct ff_runtime_options *options, char **command, bool raw) {
  struct work work = {.cli = cli, .command = command, .raw = raw, .runner = {.end_fd = -1}};
  int code = CLI_OK;
  if (!runner_init(&work.runner))
    code = cli_error(CLI_UNREACHABLE, "cannot create a file descriptor: %s", strerror(errno));
  else if (!guard_start(&work.guard, work.runner.tasks.folder))
    code = cli_error(CLI_UNREACHABLE, "cannot start a process: %s", strerror(errno));
  if (code == CLI_OK) code = cli_open_beside(cli);
  if (code == CLI_OK) code = work_on(&work, options);
  runner_fini(&work.runner);
  guard_stop(&work.guard);
  cli_close(cli);
  return code;
}

/* Everything up to `--` is ours, what follows is the command. */
static int run_work(struct cli *cli, int argc, char **argv) {
  struct ff_runtime_options options = FF_RUNTIME_OPTIONS_INIT;
  struct cli_args args;
  int own = 0, option, code = CLI_OK;
  bool raw = false;
  while (own < argc && strcmp(argv[own], "--") != 0) own++;
  struct ff_str *texts = cli_alloc(2 * (size_t)argc * sizeof *texts);
  options.capabilities.items = texts;
  options.max_concurrent = 1;
  options.worker_id = ff_text("ff-work");
  if (cli->namespace_) options.namespace_ = ff_text(cli->namespace_);
  cli_args_init(&args, cli, own, argv);
  while (code == CLI_OK && (option = cli_args_next(&args)) >= 0)
    if (option == RAW) raw = true;
    else code = take(cli, &options, texts, option, args.value);
  if (code == CLI_OK && option != CLI_ARGS_END) {
    free(texts);
    return cli_args_stop(option);
  }
  for (int i = 0; i < args.word_count; i++) texts[argc + i] = ff_text(args.words[i]);
  options.kinds = options.lane_ids = (struct ff_strs){texts + argc, (size_t)args.word_count};
  if (code == CLI_OK && !args.word_count) code = cli_usage(cli, "work expects a task or queue "
                                                                "name");
  if (code == CLI_OK && own + 1 >= argc) code = cli_usage(cli, "work expects a command after --");
  if (code == CLI_OK) code = run_with(cli, &options, argv + own + 1, raw);
  free(texts);
  return code;
}

const struct cli_verb cli_verb_work = {
    "work",
    "start a worker that executes a command for each run",
    "work NAME… [-j N] [--capability NAME] -- COMMAND [ARG…]",
    "ff work thumbs -j 4 -- python3 thumb.py    input on stdin, result on stdout\n"
    "ff submit resize --queue thumbs -p @photo.jpg --wait > small.jpg\n"
    "ff work gpu -c cuda --url http://host:9090 -- ./train.sh\n",
    "The worker claims runs from the queue NAME, and runs of the task NAME that were\n"
    "submitted without --queue (or its alias --lane). It starts COMMAND directly,\n"
    "without a shell.\n"
    "\n"
    "The command reads the run's input from standard input. Its standard output, up to\n"
    "16 MiB, becomes the result. Its environment has FF_EXECUTION_ID (the run's ID),\n"
    "FF_KIND (the task), FF_LANE (the queue), FF_FLOW_ID, FF_ATTEMPT and a variable for\n"
    "each tag, such as FF_TAG_app_owner for app.owner.\n"
    "\n"
    "The command can write reports to file descriptor 3, one JSON object per line:\n"
    "  {\"progress\": 40, \"message\": \"half way\"}      shown by ff get\n"
    "  {\"frame\": \"any text\"}                        shown by ff logs\n"
    "  {\"usage\": {\"tokens\": 90}, \"budget_id\": \"…\"}  charges a budget\n"
    "At the budget's hard limit, the command is stopped and the run fails permanently.\n"
    "\n"
    "Exit status 0 completes the run. Statuses 64 to 78 (except 75), 126 and 127 fail it\n"
    "permanently. Other statuses and signals are retried under the run's retry policy.\n"
    "The last line of standard error is saved as the failure reason. A retried command\n"
    "restarts from the beginning. To skip finished parts, use steps: see ff help step.\n"
    "\n"
    "If a run is cancelled, its command gets SIGTERM within 2 s and SIGKILL 5 s later.\n"
    "Ctrl-C gives running commands 30 s to finish. Press it again to stop them.\n",
    options_of_work, NULL, run_work};
