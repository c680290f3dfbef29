/*
 * A line of `ff run` against an engine in this process: cancelling it and revoking its lease must kill the command's
 * whole group at once and leave nothing half told.
 */
#include "cli/run/attempt.c"

#include "cli/child/shield.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <sys/eventfd.h>

#include <cmocka.h>

/* The table is in main.c. */
const struct cli_verb *const *cli_verbs(size_t *count) {
  *count = 0;
  return NULL;
}

const struct cli_group *cli_groups(size_t *count) {
  *count = 0;
  return NULL;
}
const struct cli_verb *cli_verb_find(const char *name) {
  (void)name;
  return NULL;
}

/* ---- one line, one worker ---- */
struct fixture {
  struct cli cli;
  struct run run;
  struct run_line line;
  struct run_job job;
  uint32_t ids[64];
  char lanes[1][80];
  char marker[64]; /* a file the command makes when it runs */
};

static void submit(struct fixture *f, const char *command, const char *policy) {
  struct ff_submit_args args = FF_ARGS(submit);
  struct ff_submit_result result;
  args.lane_id = ff_text(f->lanes[0]);
  args.execution_kind = ff_text("ff-run");
  args.input_payload = (struct ff_bytes){command, strlen(command)};
  args.policy = ff_text(policy);
  assert_int_equal(ff_submit(f->cli.engine, &args, &result, NULL), FF_OK);
  f->line.id = result.execution_id;
  run_remember(&f->run, 0);
  ff_clear(&result);
}

static void start_worker(struct fixture *f, uint64_t lease_ms) {
  struct ff_runtime_options options = FF_RUNTIME_OPTIONS_INIT;
  struct ff_str lane = ff_text(f->lanes[0]);
  struct ff_error error;
  options.lane_ids = (struct ff_strs){&lane, 1};
  options.lease_ttl_ms = lease_ms;
  options.claim_wait_ms = RUN_SCOUT_MS;
  assert_int_equal(
      runner_start(&f->run.runner, f->cli.engine, &options, run_handle, &f->run, &error), FF_OK);
}

static void finish(struct fixture *f) {
  struct ff_error error;
  assert_int_equal(runner_join(&f->run.runner, &error), FF_OK);
}

static int setup(void **state) {
  struct fixture *f = calloc(1, sizeof *f);
  snprintf(f->lanes[0], sizeof f->lanes[0], "run-test");
  snprintf(f->marker, sizeof f->marker, "/tmp/ff-run-worker.%d", (int)getpid());
  unlink(f->marker);
  f->cli.quiet = true;
  f->run = run_new(&f->cli);
  assert_true(guard_start(&f->run.guard, ""));
  assert_true(runner_init(&f->run.runner));
  struct ff_open_options options = FF_OPEN_OPTIONS_INIT;
  options.dev_mode = true;
  options.auto_reclaim_delay_ms = 1;
  assert_int_equal(ff_open("memory:", &options, &f->cli.engine, NULL), FF_OK);
  pthread_mutex_init(&f->run.lock, NULL);
  pthread_cond_init(&f->run.idle, NULL);
  f->job.line = 1;
  f->line.job = &f->job;
  f->run.lines = &f->line;
  f->run.ids = f->ids;
  f->run.ids_size = CLI_COUNT(f->ids);
  f->run.file.path = f->marker;
  f->run.counts.left = 1;
  *state = f;
  return 0;
}

static int teardown(void **state) {
  struct fixture *f = *state;
  runner_fini(&f->run.runner);
  ff_close(f->cli.engine);
  guard_stop(&f->run.guard);
  unlink(f->marker);
  free(f->line.how);
  free(f->line.last);
  free(f);
  return 0;
}

/* The pids the command wrote into its file, once there are `count` of them. */
static void read_pids(const struct fixture *f, pid_t *pids, size_t count) {
  for (int tries = 0; tries < 6000; tries++) {
    FILE *file = fopen(f->marker, "r");
    size_t got = 0;
    int pid;
    while (file && got < count && fscanf(file, "%d", &pid) == 1) pids[got++] = pid;
    if (file) fclose(file);
    if (got == count) return;
    usleep(10000);
  }
  fail_msg("the command did not start");
}

static bool is_gone(pid_t pid) {
  for (int tries = 0; tries < 6000; tries++) {
    if (kill(pid, 0) != 0) return true;
    char path[64], state[256] = "";
    snprintf(path, sizeof path, "/proc/%d/stat", (int)pid);
    FILE *file = fopen(path, "r");
    if (file && !fgets(state, sizeof state, file)) state[0] = '\0';
    if (file) fclose(file);
    if (strstr(state, ") Z ")) return true; /* only its parent has not looked yet */
    usleep(10000);
  }
  return false;
}

/* Says who it is and starts one more process of its group, both for ever. */
static void submit_endless(struct fixture *f, const char *policy) {
  char command[256];
  snprintf(command, sizeof command, "sleep 7200 & echo $! $$ >>%s; wait", f->marker);
  submit(f, command, policy);
}

static void completes(void **state) {
  struct fixture *f = *state;
  submit(f, "echo out; echo err >&2", "");
  start_worker(f, 15000);
  finish(f);
  assert_int_equal(f->line.state, RUN_DONE);
  struct ff_get_execution_result_args args = FF_ARGS(get_execution_result);
  struct ff_get_execution_result_result result;
  args.execution_id = ff_text(f->line.id.text);
  assert_int_equal(ff_get_execution_result(f->cli.engine, &args, &result, NULL), FF_OK);
  assert_int_equal(result.payload.len, 8);
  assert_memory_equal(result.payload.ptr, "out\nerr\n", 8);
  ff_clear(&result);
}

static void cancel_kills_the_group(void **state) {
  struct fixture *f = *state;
  pid_t pids[2];
  submit_endless(f, "");
  start_worker(f, 900);
  read_pids(f, pids, 2);
  struct ff_cancel_execution_args args = FF_ARGS(cancel_execution);
  struct ff_cancel_execution_result result;
  args.execution_id = ff_text(f->line.id.text);
  args.reason = ff_text("enough");
  assert_int_equal(ff_cancel_execution(f->cli.engine, &args, &result, NULL), FF_OK);
  ff_clear(&result);
  finish(f);
  assert_true(is_gone(pids[0]));
  assert_true(is_gone(pids[1]));
  assert_int_equal(f->line.state, RUN_FAILED);
  assert_string_equal(f->line.how, "cancelled: enough");
}

static void revoked_lease_kills_and_runs_again(void **state) {
  struct fixture *f = *state;
  char command[256];
  pid_t pids[2];
  snprintf(command, sizeof command,
           "test $FF_ATTEMPT -gt 0 || { sleep 600 & echo $! $$ >>%s; wait; }", f->marker);
  submit(f, command, "{\"auto_reclaim_delay_ms\":0}");
  start_worker(f, 900);
  read_pids(f, pids, 2);
  struct ff_revoke_lease_args args = FF_ARGS(revoke_lease);
  struct ff_revoke_lease_result result;
  args.execution_id = ff_text(f->line.id.text);
  assert_int_equal(ff_revoke_lease(f->cli.engine, &args, &result, NULL), FF_OK);
  assert_int_equal(result.outcome, FF_outcome_revoked);
  ff_clear(&result);
  finish(f);
  assert_true(is_gone(pids[0]));
  assert_true(is_gone(pids[1]));
  assert_int_equal(f->line.state, RUN_DONE);
  assert_true(f->line.attempts >= 2);
}

static void stopping_gives_the_line_back(void **state) {
  struct fixture *f = *state;
  pid_t pids[2];
  submit_endless(f, "");
  start_worker(f, 15000);
  read_pids(f, pids, 2);
  assert_int_equal(run_end(&f->run), 0);
  finish(f);
  assert_true(is_gone(pids[0]));
  assert_int_equal(f->line.state, RUN_WAITING);
  struct ff_describe_execution_args args = FF_ARGS(describe_execution);
  struct ff_describe_execution_result result;
  args.execution_id = ff_text(f->line.id.text);
  assert_int_equal(ff_describe_execution(f->cli.engine, &args, &result, NULL), FF_OK);
  assert_int_equal(result.execution.lifecycle_phase, FF_lifecycle_phase_runnable);
  assert_int_equal(result.execution.retry_count, 0);
  ff_clear(&result);
}

/* Output is bounded and the verdicts are those of the table, without running anything. */
static void judges_ends(void **state) {
  struct fixture *f = *state;
  static const struct {
    int status;
    enum ff_failure_class class_;
  } ends[] = {{1, FF_failure_class_transient},   {63, FF_failure_class_transient},
              {64, FF_failure_class_permanent},  {74, FF_failure_class_permanent},
              {75, FF_failure_class_transient},  {76, FF_failure_class_permanent},
              {78, FF_failure_class_permanent},  {79, FF_failure_class_transient},
              {125, FF_failure_class_transient}, {126, FF_failure_class_permanent},
              {127, FF_failure_class_permanent}, {128, FF_failure_class_transient},
              {255, FF_failure_class_transient}};
  for (size_t i = 0; i < CLI_COUNT(ends); i++) {
    struct run_outcome outcome = {RUN_EXITED, ends[i].status << 8};
    assert_int_equal(run_judge(&f->line, outcome).class_, ends[i].class_);
  }
  assert_int_equal(run_judge(&f->line, (struct run_outcome){RUN_EXITED, SIGKILL}).class_,
                   FF_failure_class_transient);
  assert_int_equal(run_judge(&f->line, (struct run_outcome){RUN_TIMED_OUT, 0}).class_,
                   FF_failure_class_timeout);
}

static void keeps_the_end_of_the_output(void **state) {
  struct fixture *f = *state;
  struct run_attempt a = {.run = &f->run, .line = &f->line, .output = cli_alloc(RUN_OUTPUT_MAX)};
  char reason[RUN_REASON_MAX + 1], last[512];
  size_t size;
  for (size_t i = 0; i < RUN_OUTPUT_MAX; i++) a.output[i] = (char)('a' + i % 26);
  a.output_total = RUN_OUTPUT_MAX + 3;
  memcpy(a.output, "XYZ", 3);
  char *output = run_output(&a, &size);
  assert_true(size > RUN_OUTPUT_MAX && size < RUN_OUTPUT_MAX + 100);
  assert_memory_equal(output, "[ff run: the first 3 bytes", 26);
  assert_memory_equal(output + size - 3, "XYZ", 3);
  free(output);
  make_reason(&a, "exit 1", reason, last);
  assert_int_equal(strlen(reason), RUN_REASON_MAX);
  assert_string_equal(reason + RUN_REASON_MAX - 3, "XYZ");
  memcpy(a.output, "one\ntwo \377\n\n", 11);
  a.output_total = 11;
  make_reason(&a, "exit 1", reason, last);
  assert_string_equal(reason, "exit 1\none\ntwo ?");
  free(a.output);
}

int main(int argc, char **argv) {
  if (shield_is_meant(argc, argv)) return shield_run(argv); /* as ff: a command's shield is this program again */
  const struct CMUnitTest tests[] = {
      cmocka_unit_test_setup_teardown(completes, setup, teardown),
      cmocka_unit_test_setup_teardown(cancel_kills_the_group, setup, teardown),
      cmocka_unit_test_setup_teardown(revoked_lease_kills_and_runs_again, setup, teardown),
      cmocka_unit_test_setup_teardown(stopping_gives_the_line_back, setup, teardown),
      cmocka_unit_test_setup_teardown(judges_ends, setup, teardown),
      cmocka_unit_test_setup_teardown(keeps_the_end_of_the_output, setup, teardown),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
