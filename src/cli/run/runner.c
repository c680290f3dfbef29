/*
 * Starting, stopping and waiting for the workers of this process.
 */
#include "runner.h"

#include "base/os/process.h"
#include "base/os/wait.h"
#include "base/os/wakeup.h"
#include "cli/args.h"
#include "cli/child/signals.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

/* How long stopped commands have to exit and report their outcomes. It bounds the wait for an unreachable store. */
enum { REPORT_MS = 3 * CHILD_GRACE_MS };

/* INT, TERM, HUP, and USR1, which means that the runtime has stopped. Threads created later inherit the mask. */
static sigset_t awaited_signals(void) {
  sigset_t set = cli_signals_of_end();
  sigaddset(&set, SIGUSR1);
  return set;
}

bool runner_init(struct runner *runner) {
  sigset_t set = awaited_signals();
  *runner = (struct runner){.end_fd = os_wakeup_open(), .main_thread = pthread_self()};
  pthread_sigmask(SIG_BLOCK, &set, NULL);
  task_server_init(&runner->tasks);
  return runner->end_fd >= 0;
}

void runner_fini(struct runner *runner) {
  ff_runtime_free(runner->runtime);
  runner->runtime = NULL;
  task_server_fini(&runner->tasks);
  os_wakeup_close(runner->end_fd);
  runner->end_fd = -1;
}

static void *run(void *user) {
  struct runner *runner = user;
  runner->rc = ff_runtime_run(runner->runtime, &runner->error);
  atomic_store(&runner->over, true);
  pthread_kill(runner->main_thread, SIGUSR1);
  return NULL;
}

enum ff_rc runner_start(struct runner *runner, struct ff_engine *engine,
                        const struct ff_runtime_options *options, ff_handler_fn handler, void *user,
                        struct ff_error *error) {
  struct ff_runtime_options own = *options;
  own.apart = true;
  enum ff_rc rc = ff_runtime_new(engine, &own, &runner->runtime, error);
  if (rc != FF_OK) return rc;
  ff_runtime_on(runner->runtime, NULL, handler, user);
  task_server_start(&runner->tasks);
  int failed = os_thread_create(&runner->thread, NULL, run, runner);
  if (!failed) return FF_OK;
  *error = (struct ff_error){.rc = FF_RESOURCE_EXHAUSTED, .code = FF_CODE_resource_exhausted};
  snprintf(error->detail, sizeof error->detail, "cannot start a thread: %s", strerror(failed));
  return error->rc;
}

bool runner_await_signal(int64_t wait_ms) {
  sigset_t set = awaited_signals();
  int code = 0, number = os_signal_wait(&set, wait_ms, &code);
  return number > 0 && number != SIGUSR1 && cli_signal_counts(number, code);
}

static void stop_runtime(struct runner *runner, int64_t left_ms) {
  int64_t never = 0, now = cli_monotonic_ms();
  atomic_compare_exchange_strong(&runner->stopped_at, &never, now);
  int64_t drain_ms = now - atomic_load(&runner->stopped_at) + left_ms;
  if (runner->runtime)
    ff_runtime_stop(runner->runtime, drain_ms < UINT32_MAX ? (uint32_t)drain_ms : UINT32_MAX);
}

void runner_drain(struct runner *runner) { stop_runtime(runner, UINT32_MAX); }

int runner_end(struct runner *runner) {
  int before = atomic_fetch_add(&runner->ending, 1);
  stop_runtime(runner, REPORT_MS);
  os_wakeup_signal(runner->end_fd);
  return before;
}

enum ff_rc runner_join(struct runner *runner, struct ff_error *error) {
  pthread_join(runner->thread, NULL);
  *error = runner->error;
  return runner->rc;
}

void runner_wakes(const struct runner *runner, const struct task *task, int wake[2]) {
  wake[0] = ff_job_cancel_fd(task->job); /* task_wait writes to it, too */
  wake[1] = runner->end_fd;
}

enum runner_reason runner_stop_if_needed(const struct runner *runner, const struct task *task,
                                         struct child *child) {
  int ending = atomic_load(&runner->ending);
  if (task->given_back) { /* a shell trap must not get to run */
    child_kill(child);
    return RUNNER_GIVEN_BACK;
  }
  bool lost = ff_job_cancelled(task->job);
  if (lost || ending) child_end(child, ending > 1 ? 0 : CHILD_GRACE_MS);
  return lost ? RUNNER_LOST : ending ? RUNNER_ENDS : RUNNER_GOES_ON;
}
