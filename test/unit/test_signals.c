/*
 * The library's threads leave signals to the program. A program that blocks a signal after opening engines can read
 * that signal itself, however many threads the library has.
 */
#include <pthread.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/base.h"
#include "test/lib/server_world.h"

static atomic_int at_work;

static int work(struct ff_job *job, void *user) {
  (void)user;
  at_work++;
  while (!ff_job_cancelled(job)) usleep(500);
  return 0;
}

static void *run(void *runtime) {
  struct ff_error error;
  sigset_t all;
  sigfillset(&all);
  pthread_sigmask(SIG_BLOCK, &all, NULL); /* the program must do this for its own threads */
  assert_int_equal(ff_runtime_run(runtime, &error), FF_OK);
  return NULL;
}

static void submit(struct ff_engine *engine) {
  struct ff_submit_args args = FF_ARGS(submit);
  struct ff_submit_result result;
  args.lane_id = ff_text("lane");
  assert_int_equal(ff_submit(engine, &args, &result, NULL), FF_OK);
  ff_clear(&result);
}

/* A signal goes to any thread that doesn't block it. If a library thread received it, the process would exit here. */
static void the_program_reads_its_signals(void **state) {
  (void)state;
  struct ff_engine *file, *remote;
  struct ff_runtime *runtime;
  struct ff_runtime_options options = FF_RUNTIME_OPTIONS_INIT;
  struct ff_str lane = ff_text("lane");
  char url[64];
  pthread_t thread;
  snprintf(url, sizeof url, "sqlite:signals.%d.db", (int)getpid());
  assert_int_equal(ff_open(url, NULL, &file, NULL), FF_OK);
  snprintf(url, sizeof url, "http://127.0.0.1:%u", world.port);
  assert_int_equal(ff_open(url, NULL, &remote, NULL), FF_OK);
  options.lane_ids = (struct ff_strs){&lane, 1};
  options.max_concurrent = 2;
  assert_int_equal(ff_runtime_new(remote, &options, &runtime, NULL), FF_OK);
  ff_runtime_on(runtime, NULL, work, NULL);
  submit(file);
  submit(remote);
  assert_int_equal(pthread_create(&thread, NULL, run, runtime), 0);
  while (!at_work) usleep(500);

  sigset_t ours;
  sigemptyset(&ours);
  sigaddset(&ours, SIGTERM);
  sigaddset(&ours, SIGUSR1);
  pthread_sigmask(SIG_BLOCK, &ours, NULL);
  for (int i = 0; i < 100; i++) {
    int got = 0, sent = i % 2 ? SIGTERM : SIGUSR1;
    assert_int_equal(kill(getpid(), sent), 0);
    assert_int_equal(sigwait(&ours, &got), 0);
    assert_int_equal(got, sent);
  }
  ff_runtime_stop(runtime, 0);
  pthread_join(thread, NULL);
  ff_runtime_free(runtime);
  ff_close(remote);
  ff_close(file);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test_setup_teardown(the_program_reads_its_signals, world_open, world_close),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
