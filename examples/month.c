/*
 * Tests a month of work in milliseconds, using an engine whose clock moves only when the test advances it.
 *
 * Sending a bill fails at first and is retried daily. A reminder follows after thirty days.
 */
#include "example.h"

#include <pthread.h>

#define DAY_MS INT64_C(86400000)

/* ---- the code under test ---- */

static int send_letter(struct ff_job *job, void *user) {
  int *failures = user;
  bool is_bill = ff_text_is(ff_job_task(job)->execution_kind, "bill");
  return is_bill && (*failures)-- > 0;
}

/* ---- the test ---- */

static void *run_worker(void *runtime) {
  check(ff_runtime_run(runtime, &error));
  return NULL;
}

static struct ff_id submit(const char *kind, int64_t delay_ms) {
  struct ff_submit_result result;
  call(ff_submit, &result, .lane_id = ff_text("letters"), .execution_kind = ff_text(kind),
       .delay_ms = (uint64_t)delay_ms,
       .policy = ff_text("{\"retry_policy\":{\"max_retries\":5,"
                         "\"backoff\":{\"type\":\"fixed\",\"delay_ms\":86400000}}}"));
  struct ff_id id = result.execution_id;
  ff_clear(&result);
  return id;
}

static void expect(struct ff_id id, enum ff_public_state state, uint32_t attempts,
                   const char *what) {
  struct ff_describe_execution_result found;
  call(ff_describe_execution, &found, .execution_id = ff_text(id.text));
  step(found.execution.public_state == state && found.execution.total_attempt_count == attempts,
       "%s", what);
  ff_clear(&found);
}

int main(void) {
  struct ff_str lane = ff_text("letters");
  struct ff_open_options options = FF_OPEN_OPTIONS_INIT;
  struct ff_runtime_options worker = FF_RUNTIME_OPTIONS_INIT;
  struct ff_advance_clock_result moved;
  struct ff_runtime *runtime;
  pthread_t thread;
  int failures = 2;

  setenv("FF_TEST_CLOCK", "1", 1);
  options.retention_ms = 365 * DAY_MS; /* the default deletes finished runs after a day */
  check(ff_open("memory:", &options, &engine, &error));
  worker.lane_ids = (struct ff_strs){&lane, 1};
  check(ff_runtime_new(engine, &worker, &runtime, &error));
  ff_runtime_on(runtime, NULL, send_letter, &failures);
  if (pthread_create(&thread, NULL, run_worker, runtime)) return 1;

  struct ff_id bill = submit("bill", 0), reminder = submit("reminder", 30 * DAY_MS);
  call(ff_advance_clock, &moved, .by_ms = 29 * DAY_MS);
  step(moved.stops == 2, "the test clock stopped twice, once for each retry");
  expect(bill, FF_public_state_completed, 3, "the bill was sent on the third attempt");
  expect(reminder, FF_public_state_delayed, 0, "the reminder has not been sent yet");
  call(ff_advance_clock, &moved, .by_ms = DAY_MS);
  expect(reminder, FF_public_state_completed, 1, "after 30 days, the reminder was sent");

  ff_runtime_stop(runtime, 0);
  pthread_join(thread, NULL);
  ff_runtime_free(runtime);
  ff_close(engine);
  return 0;
}
