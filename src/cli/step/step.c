/*
 * ff step: runs a command within a task's command and saves its result, so that later invocations skip it.
 *
 * The enclosing runner decides whether the step runs, and saves its output (task/server.h). This process runs the
 * command with its own descriptors, directory and process group. Only the last attempt is saved, so the output of
 * earlier attempts must not reach a program or variable that captures our output.
 */
#include "cli/args.h"
#include "base/os/process.h"
#include "cli/child/child.h"
#include "cli/output/out.h"
#include "cli/child/signals.h"
#include "cli/task/client.h"
#include "leftovers.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

enum { KEY, RETRIES, STDIN, MAY_FAIL, CLEANUP };
static const struct cli_option options[] = {
    [KEY] = {"key", 'k', "KEY", "distinguishes steps with the same name, as in a loop"},
    [RETRIES] = {"retries", 0, "N", "number of retries after the first attempt"},
    [STDIN] = {"stdin", 0, NULL, "pass the script's standard input to the command"},
    [MAY_FAIL] = {"may-fail", 0, NULL, "let the script continue if the step fails"},
    [CLEANUP] = {"cleanup", 0, NULL, "run even after a failed step or a cancellation request"},
    {NULL, 0, NULL, NULL},
};

enum { RETRIES_MAX = 1000, READ_SIZE = 65536, LEFTOVER_POLL_MS = 100 };

struct step {
  struct cli *cli;
  const char *name, *key;
  int64_t retries;
  bool reads;             /* standard input */
  int input_pipe;         /* that input, until it has no writers left; -1 = none */
  int64_t input_ended_at; /* monotonic ms; 0 = not known */
  bool may_fail, cleanup;
  char **command;
  struct task_client runner;
  /* The current attempt: */
  struct child child;
  int out;
  bool had_leftovers; /* the command succeeded, but its background processes had to be killed */
  bool shows;         /* stream the output instead of printing it at the end */
  char *output;
  size_t size, capacity; /* size exceeds the limit by at most one */
};

/* ---- signals ---- */

static volatile sig_atomic_t command; /* its process ID; 0 = not running */
static volatile sig_atomic_t runner;  /* signals the whole group, including the command */
static volatile sig_atomic_t told;    /* the last signal */

/* Forwards signals while the command runs, so that this process survives to report its exit. */
static void forward_signal(int number, siginfo_t *info, void *context) {
  (void)context;
  if (!command) _exit(128 + number);
  told = number;
  bool from_terminal = number != SIGTERM && os_signal_is_from_keyboard(info->si_code);
  if (!from_terminal && info->si_pid != runner && info->si_pid != 0) kill(command, number);
}

static void catch_signals(void) {
  static const int ends[] = {SIGINT, SIGTERM, SIGHUP};
  struct sigaction action = {.sa_sigaction = forward_signal, .sa_flags = SA_SIGINFO | SA_RESTART};
  for (size_t i = 0; i < CLI_COUNT(ends); i++)
    if (cli_signal_counts(ends[i], SI_USER)) sigaction(ends[i], &action, NULL);
}

/* ---- the runner ---- */

static void call_runner(const struct step *step, const struct task_message *question,
                        struct task_message *answer) {
  if (task_client_ask(&step->runner, question, answer)) return;
  if (told) _exit(128 + told);
  task_client_wait_for_end();
}

/* ---- output ---- */

/* Ignores write errors, because the step counts even if the reader is gone. */
static void show(const char *data, size_t size) {
  while (size) {
    ssize_t put = write(STDOUT_FILENO, data, size);
    if (put < 0 && errno == EAGAIN) os_poll(&(struct pollfd){STDOUT_FILENO, POLLOUT, 0}, 1, -1);
    else if (put < 0 && errno != EINTR) return;
    if (put < 0) continue;
    data += put;
    size -= (size_t)put;
  }
}

/* If stdout and stderr are the same file, they are a log or a terminal. */
static bool is_log(void) {
  struct stat out, err;
  return fstat(STDOUT_FILENO, &out) == 0 && fstat(STDERR_FILENO, &err) == 0 &&
         out.st_dev == err.st_dev && out.st_ino == err.st_ino;
}

static void buffer_output(struct step *step, const char *data, size_t size) {
  size_t room = (size_t)TASK_BYTES_MAX + 1 - step->size;
  if (size > room) size = room;
  if (step->size + size > step->capacity) {
    step->capacity = 2 * (step->size + size);
    step->output = cli_grow(step->output, step->capacity);
  }
  memcpy(step->output + step->size, data, size);
  step->size += size;
}

static void take_output(void *user) {
  struct step *step = user;
  static char data[READ_SIZE];
  ssize_t got = read(step->out, data, sizeof data);
  if (got < 0 && (errno == EINTR || errno == EAGAIN)) return;
  if (got <= 0) {
    child_close(&step->out);
    return;
  }
  if (step->shows) show(data, (size_t)got);
  buffer_output(step, data, (size_t)got);
}

/* ---- one attempt ---- */

/* The runner sends only responses, so a readable socket means that the connection was closed. */
static int64_t supervise_command(void *user) {
  struct step *step = user;
  if (os_peek(step->runner.fd) == 0) child_end(&step->child, CHILD_GRACE_MS);
  leftovers_reap(step->child.pid);
  return cli_monotonic_ms() + LEFTOVER_POLL_MS;
}

static bool has_nested_step(const struct step *step) {
  struct task_message request = {0}, answer = {0};
  task_message_add(&request, "ask", "nested");
  call_runner(step, &request, &answer);
  bool found = task_message_number(&answer, "nested");
  task_message_fini(&request);
  task_message_fini(&answer);
  return found;
}

/* As after a run's command, the time limit doesn't apply while a step is running. Returns false if it was exceeded. */
static bool await_leftovers(struct step *step) {
  int64_t since = cli_monotonic_ms();
  for (int pause_ms = 1; leftovers_are_running();) {
    if (has_nested_step(step)) since = cli_monotonic_ms();
    if (cli_monotonic_ms() >= since + CHILD_LEFTOVER_MS) {
      leftovers_kill();
      return false;
    }
    if (os_poll(&(struct pollfd){step->out, POLLIN, 0}, 1, pause_ms) > 0) take_output(step);
    if (pause_ms < LEFTOVER_POLL_MS) pause_ms *= 2;
  }
  if (step->out >= 0) take_output(step);
  return true;
}

/* A step that fails after this time has not written to the input. */
static void note_input_end(void *user) {
  struct step *step = user;
  step->input_pipe = -1;
  step->input_ended_at = cli_monotonic_ms();
}

/* Returns 0 or an errno value. */
static int start(struct step *step) {
  extern char **environ;
  int out = -1, failed = 0, in = step->reads ? fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 4) : -1;
  struct child_program program = {step->command[0], step->command, environ, {in, -1, -1, -1}};
  if ((step->reads && in < 0) || !child_pipe(&step->out, &out, true)) failed = errno;
  program.files[1] = out;
  if (!failed) failed = child_start(&step->child, NULL, &program);
  if (!failed) command = step->child.pid;
  child_close(&in);
  child_close(&out);
  return failed;
}

/* Returns the exit code, or -1 if the command could not be started. */
static int run_try(struct step *step) {
  struct child_stream streams[] = {{&step->out, POLLIN, take_output},
                                   {&step->input_pipe, 0, note_input_end}};
  struct child_care care = {streams, 2, {step->runner.fd, -1}, supervise_command, step};
  step->size = 0;
  int status = start(step);
  if (status) {
    child_close(&step->out);
    errno = status;
    return -1;
  }
  status = child_watch(&step->child, &care);
  command = 0;
  bool has_exited = WIFEXITED(status) && !step->child.ending;
  step->had_leftovers = has_exited && !await_leftovers(step) && !status;
  if (step->had_leftovers) status = CHILD_LEFTOVER_STATUS << 8;
  child_close(&step->out);
  return WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
}

/* ---- the step ---- */

/* Nothing has run, so there is nothing to save. */
static int not_started(const struct step *step) {
  int failed = errno;
  int code = child_may_start_later(failed) ? TASK_TRY_LATER : failed == ENOENT ? 127 : 126;
  char why[400];
  snprintf(why, sizeof why, "%.300s: %s", step->command[0], strerror(failed));
  task_client_report_unstarted(&step->runner, code, why);
  return cli_error(code, "step '%s': %s", step->name, why);
}

/* Handles the runner's final response. `before`: the result was already saved, so no attempt ran. */
static int finish(const struct step *step, const struct task_message *answer, bool before) {
  int code = (int)task_message_number(answer, "exit");
  const char *why = task_message_text(answer, "why");
  if (before) show(answer->bytes, answer->size);
  else if (!step->shows && step->size <= TASK_BYTES_MAX) show(step->output, step->size);
  if (code && !task_message_number(answer, "command_failed"))
    cli_note(step->cli, "ff: step '%s' failed permanently: %s", step->name, why);
  return code;
}

/* Replaces `answer` with the runner's decision about the next attempt. */
static void back_off(const struct step *step, int code, struct task_message *answer) {
  struct task_message request = {0};
  int64_t delay_ms = task_message_number(answer, "pause_ms");
  char span[32];
  cli_note(step->cli, "ff: step '%s': exit %d; retrying in %s", step->name, code,
           cli_span_text(delay_ms, span));
  cli_sleep_ms(delay_ms);
  task_message_add(&request, "ask", "retry");
  task_message_fini(answer);
  call_runner(step, &request, answer);
  task_message_fini(&request);
}

/* Runs attempts until an outcome is saved. */
static int run_tries(struct step *step, struct task_message *answer) {
  for (bool before = true;; before = false) {
    const char *state = task_message_text(answer, "state");
    if (strcmp(state, "refused") == 0) return task_client_refused(step->name, answer);
    if (strcmp(state, "kept") == 0) return finish(step, answer, before);
    step->shows = is_log() || task_message_number(answer, "last");
    setenv("FF_STEP_KEY", task_message_text(answer, "effect_key"), 1);
    int code = run_try(step);
    if (code < 0) return not_started(step);
    struct task_message ended = {0};
    bool cut = step->size > TASK_BYTES_MAX;
    task_message_add(&ended, "ask", "end");
    task_message_add_number(&ended, "exit", code);
    task_message_add_number(&ended, "cut", cut);
    task_message_add_number(&ended, "leftovers", step->had_leftovers);
    task_message_add_number(&ended, "input_ended_at", step->input_ended_at);
    ended.bytes = step->output;
    ended.size = cut ? 0 : step->size;
    task_message_fini(answer);
    call_runner(step, &ended, answer);
    ended.bytes = NULL;
    task_message_fini(&ended);
    if (strcmp(task_message_text(answer, "state"), "backoff") == 0) back_off(step, code, answer);
  }
}

static int run_in_task(struct step *step) {
  struct task_message question = {0}, answer = {0};
  int code = task_client_open(step->cli, &step->runner);
  if (code != CLI_OK) return code;
  runner = step->runner.runner;
  task_client_begin(&question, "step", step->name, step->key);
  task_message_add_number(&question, "retries", step->retries);
  task_message_add_number(&question, "may_fail", step->may_fail);
  task_message_add_number(&question, "cleanup", step->cleanup);
  task_message_add_number(&question, "stdin", step->reads);
  int64_t pipe_id = step->reads ? task_pipe_id(STDIN_FILENO) : 0;
  task_message_add_number(&question, "input_pipe", pipe_id);
  step->input_pipe = pipe_id ? STDIN_FILENO : -1;
  catch_signals();
  leftovers_begin();
  call_runner(step, &question, &answer);
  code = run_tries(step, &answer);
  task_message_fini(&question);
  task_message_fini(&answer);
  free(step->output);
  task_client_close(&step->runner);
  return code;
}

/* Arguments before `--` are ours, and the rest are the command. Sets the command only if there is a step to run. */
static int parse_step(struct cli *cli, int argc, char **argv, struct step *step) {
  struct cli_args args;
  int own = 0, option;
  while (own < argc && strcmp(argv[own], "--") != 0) own++;
  cli_args_init(&args, cli, own, argv);
  while ((option = cli_args_next(&args)) >= 0) {
    if (option == KEY) step->key = args.value;
    else if (option == STDIN) step->reads = true;
    else if (option == MAY_FAIL) step->may_fail = true;
    else if (option == CLEANUP) step->cleanup = true;
    else if (!cli_parse_number(args.value, 0, RETRIES_MAX, &step->retries))
      return cli_usage(cli, "--retries expects a number from 0 to %d, got '%s'", RETRIES_MAX,
                       args.value);
  }
  if (option != CLI_ARGS_END) return cli_args_stop(option);
  if (args.word_count != 1)
    return cli_usage(cli, "step expects a name, followed by -- and a command");
  if (own + 1 >= argc) return cli_usage(cli, "step expects a command after --");
  step->name = args.words[0];
  step->command = argv + own + 1;
  return CLI_OK;
}

static int run_step(struct cli *cli, int argc, char **argv) {
  struct step step = {.cli = cli, .key = "", .runner.fd = -1, .out = -1};
  int code = parse_step(cli, argc, argv, &step);
  return step.command ? run_in_task(&step) : task_client_report_usage(cli, code);
}

const struct cli_verb cli_verb_step = {
    .name = "step",
    .summary = "run a command as a step and save its output",
    .usage = "step NAME [OPTIONS] -- COMMAND [ARG...]",
    .examples =
        "order=$(ff step order -- ./order.sh)\n"
        "ff step pay --retries 5 -- ./pay.sh \"$order\"\n"
        "ff step card --may-fail -- ./card.sh || ff step invoice -- ./invoice.sh\n"
        "while read -r to; do ff step mail --key \"$to\" -- ./mail.sh \"$to\"; done < list",
    .notes =
        "Call `ff step` from a script started by `ff run`, `ff work` or `ff flow run`.\n"
        "It runs COMMAND and saves the exit code and standard output. When the script\n"
        "runs again after a crash or a retry, the step prints the saved output and\n"
        "exits with the saved code instead of running COMMAND.\n"
        "\n"
        "A step runs at least once. If it is interrupted before its result is saved, it\n"
        "runs again. $FF_STEP_KEY is the same on every attempt, so pass it as the\n"
        "idempotency key to payment APIs and similar services.\n"
        "\n"
        "If COMMAND exits with a nonzero code, the step fails. It is retried only if you\n"
        "pass --retries, after 1, 2, 4 and 8 seconds and then every 10 seconds. The\n"
        "retries of the run (`ff run --retries`) do not apply to its steps. The last\n"
        "failure is saved too.\n"
        "\n"
        "After a step has failed or been rejected, later steps and waits exit with 2\n"
        "unless they have --cleanup, and the run fails whatever the script exits with.\n"
        "To handle the failure in the script instead, pass --may-fail. The script's\n"
        "own exit code then decides the outcome, so append `|| true` to its last step.\n"
        "\n"
        "A step can save up to 16 MiB of output. A variable, pipe or file receives only\n"
        "the output of the last attempt, after that attempt finishes. Standard input is\n"
        "empty unless you pass --stdin. Use & to run steps concurrently. The run waits\n"
        "for them even if the script exits. `ff steps RUN` lists a run's steps.\n"
        "\n"
        "After `ff cancel --ask`, a new step exits with 143 without running COMMAND,\n"
        "unless it has --cleanup. The run is then cancelled, unless that step has\n"
        "--may-fail and the script exits with 0.",
    .options = options,
    .storeless = true,
    .run = run_step,
};
