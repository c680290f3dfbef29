/*
 * Cuts a worker's connection at each of its requests in turn. Every task must finish once with its handler's outcome,
 * and no handler may run twice (WK-33, WK-34).
 */
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/base.h"
#include "test/lib/cut_proxy.h"
#include "test/lib/server_world.h"

enum { REQUESTS = 10 }; /* the four tasks need at least this many */

static const char *const ends[] = {"complete", "fail", "delay", "cancel"};
static struct ff_error error;

#define OK(call)                                                                     \
  do {                                                                               \
    if ((call) != FF_OK) fail_msg("%s: %s", ff_code_name(error.code), error.detail); \
  } while (0)

static atomic_int runs, failures;

static int end_by_kind(struct ff_job *job, void *user) {
  struct ff_str kind = ff_job_task(job)->execution_kind;
  (void)user;
  int run = ++runs;
  struct ff_append_frame_args frame = FF_ARGS(append_frame);
  struct ff_append_frame_result appended;
  frame.handle = ff_job_task(job)->handle;
  frame.bytes = (struct ff_bytes){"at work", 7};
  if (ff_append_frame(ff_job_engine(job), &frame, &appended, NULL) == FF_OK) ff_clear(&appended);
  else failures++;
  ff_job_result(job, (struct ff_bytes){"done", 4});
  if (text_equal_c(kind, "fail"))
    ff_job_fail(job, FF_failure_class_permanent, "gone", "it is gone");
  if (text_equal_c(kind, "delay") && run == 1) ff_job_delay(job, 1);
  if (text_equal_c(kind, "cancel")) ff_job_cancel(job, "not wanted");
  return 0;
}

static void *run(void *runtime) {
  struct ff_error problem;
  assert_int_equal(ff_runtime_run(runtime, &problem), FF_OK);
  return NULL;
}

/* Submits directly on the server, bypassing the worker's faulty connection. */
static struct ff_id submit(const char *kind) {
  struct ff_submit_args args = FF_ARGS(submit);
  struct ff_submit_result result;
  args.lane_id = ff_text("lane");
  args.execution_kind = ff_text(kind);
  OK(ff_submit(world.engine, &args, &result, &error));
  struct ff_id id = result.execution_id;
  ff_clear(&result);
  return id;
}

static void assert_ended_once(struct ff_id id, const char *kind) {
  struct ff_wait_execution_args args = FF_ARGS(wait_execution);
  struct ff_wait_execution_result result;
  args.execution_id = ff_text(id.text);
  args.timeout_ms = 30000;
  OK(ff_wait_execution(world.engine, &args, &result, &error));
  enum ff_public_state end = strcmp(kind, "fail") == 0     ? FF_public_state_failed
                             : strcmp(kind, "cancel") == 0 ? FF_public_state_cancelled
                                                           : FF_public_state_completed;
  assert_int_equal(result.execution.public_state, end);
  assert_int_equal(result.execution.total_attempt_count, 1);
  ff_clear(&result);
  struct ff_read_stream_args read = FF_ARGS(read_stream);
  struct ff_read_stream_result frames;
  read.execution_id = ff_text(id.text);
  read.from = ff_text("start");
  read.to = ff_text("end");
  read.count_limit = 100;
  OK(ff_read_stream(world.engine, &read, &frames, &error));
  assert_int_equal(frames.frames.count, strcmp(kind, "delay") == 0 ? 2 : 1);
  ff_clear(&frames);
}

static void each_request_is_cut(void **state) {
  struct ff_runtime_options options = FF_RUNTIME_OPTIONS_INIT;
  struct ff_str lane = ff_text("lane");
  struct ff_engine *engine;
  struct ff_runtime *runtime;
  pthread_t thread;
  uint16_t port;
  char url[64];
  (void)state;
  struct cut_proxy *proxy = cut_proxy_start(world.port, &port);
  assert_non_null(proxy);
  snprintf(url, sizeof url, "http://127.0.0.1:%u", port);
  OK(ff_open(url, NULL, &engine, &error));
  options.lane_ids = (struct ff_strs){&lane, 1};
  OK(ff_runtime_new(engine, &options, &runtime, &error));
  ff_runtime_on(runtime, NULL, end_by_kind, NULL);
  assert_int_equal(pthread_create(&thread, NULL, run, runtime), 0);
  for (int i = 0; i < CUT_KINDS * REQUESTS; i++) {
    cut_proxy_arm(proxy, (enum cut_kind)(i % CUT_KINDS), 1 + (uint32_t)(i / CUT_KINDS));
    for (size_t k = 0; k < ARRAY_LEN(ends); k++) {
      runs = 0;
      assert_ended_once(submit(ends[k]), ends[k]);
      assert_int_equal(runs, strcmp(ends[k], "delay") == 0 ? 2 : 1);
    }
    assert_true(cut_proxy_fired(proxy));
  }
  ff_runtime_stop(runtime, 10000);
  pthread_join(thread, NULL);
  assert_int_equal(failures, 0);
  ff_runtime_free(runtime);
  ff_close(engine);
  cut_proxy_stop(proxy);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test_setup_teardown(each_request_is_cut, world_open, world_close),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
