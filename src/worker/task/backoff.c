/*
 * Waits through the backoff of a step without giving up the lease.
 */
#include "worker/task/task.h"

enum { SHORT_BACKOFF_MS = 10000, SLICE_MS = 50, CLOCK_PROBE_MS = 20 };

/* Repeating the last failure changes nothing, and returns the step's current state. */
enum ff_rc task_refresh_retry(struct run *run, struct ff_error *error) {
  struct task_call call = {
      .command = {.type = FF_command_type_fail_step, .attempt = run->shown.tries - 1}};
  return task_update_step(run, &call, error);
}

/* Returns 0 after an error. */
static int64_t read_store_time_ms(const struct ff_job *job) {
  struct ff_server_time_ms_args args = FF_ARGS(server_time_ms);
  struct ff_server_time_ms_result result;
  if (ff_server_time_ms(job->runtime->engine, &args, &result, NULL) != FF_OK) return 0;
  int64_t now_ms = result.now_ms;
  ff_clear(&result);
  return now_ms;
}

/* Only a memory store can have a test clock, which doesn't move while a handler executes. */
static bool has_test_clock(const struct ff_job *job, int64_t earlier_ms) {
  if (job->task->handle.backend != FF_backend_memory) return false;
  runtime_pause(CLOCK_PROBE_MS);
  return read_store_time_ms(job) == earlier_ms;
}

/* Under a test clock, the backoff is skipped. Suspending instead would block tests that never advance the clock. */
void task_await_short_backoff(struct run *run) {
  struct ff_job *job = run->job;
  struct ff_error error;
  int64_t now_ms = read_store_time_ms(job), left_ms = run->due_at - now_ms;
  int64_t until_us = clock_monotonic_us() + left_ms * 1000;
  if (!run->due_at || left_ms > SHORT_BACKOFF_MS) return;
  if (has_test_clock(job, now_ms)) {
    run->is_blocked = false;
    return;
  }
  for (int64_t left_us; !ff_job_cancelled(job) && (left_us = until_us - clock_monotonic_us()) > 0;)
    runtime_pause(left_us / 1000 < SLICE_MS ? left_us / 1000 + 1 : SLICE_MS);
  if (task_refresh_retry(run, &error) != FF_OK) task_abort(job, &error);
}
