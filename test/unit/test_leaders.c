/*
 * The threads that lead while many call. Asynchronous calls where the store takes several writers: one batch that the
 * store holds up does not hold up the others. Callers that sleep: they need not wake up to lead. Run under
 * ThreadSanitizer by `./dev tsan`.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/park.h"
#include "engine/engine.h"
#include "op/values/values.h"

#include <pthread.h>
#include <stdatomic.h>

#define CALLS 100

struct scene {
  struct engine *engine;
  atomic_int applies; /* begun since the store holds up the first of them */
  atomic_bool held;
  atomic_int answers;
};

static void rest(void) {
  struct park pause = {0};
  (void)park_wait(&pause, 1000);
}

static enum ff_rc before_apply(void *user, struct ff_error *error) {
  struct scene *s = user;
  (void)error;
  if (atomic_load(&s->held) && atomic_fetch_add(&s->applies, 1) == 0)
    while (atomic_load(&s->held)) rest();
  return FF_OK;
}

static void answered(void *user, enum ff_rc rc, void *result, const struct ff_error *error) {
  struct scene *s = user;
  (void)result, (void)error;
  assert_int_equal(rc, FF_OK);
  atomic_fetch_add(&s->answers, 1);
}

static void submit_many(struct scene *s) {
  struct ff_submit_args submit = FF_ARGS(submit);
  struct ff_error error;
  for (int i = 0; i < CALLS; i++)
    assert_int_equal(engine_call_async(s->engine, OP_submit, &submit, answered, s, &error), FF_OK);
}

/* They are all there before the service thread, which is here, can lead a batch of some by itself. */
static void begin(void *user, enum ff_rc rc, void *result, const struct ff_error *error) {
  struct scene *s = user;
  (void)rc, (void)result, (void)error;
  atomic_store(&s->held, true);
  submit_many(s);
}

static void a_batch_that_is_held_up_holds_up_no_other(void **state) {
  (void)state;
  struct scene s = {0};
  struct store_faults faults = {.user = &s, .before_apply = before_apply, .writers = 2};
  struct engine_options options = {.faults = &faults, .open = FF_OPEN_OPTIONS_INIT};
  struct ff_submit_args submit = FF_ARGS(submit);
  struct ff_error error;
  options.open.dev_mode = options.open.no_scanners = true;
  if (engine_open(TEXT_LIT("memory:leaders"), &options, &s.engine, &error) != FF_OK)
    fail_msg("%s", error.detail);
  assert_int_equal(engine_call_async(s.engine, OP_submit, &submit, begin, &s, &error), FF_OK);
  while (!atomic_load(&s.applies)) rest();
  submit_many(&s);
  /* All but those of the first batch, which has at most three quarters of the first hundred. */
  for (int i = 0; i < 30000 && atomic_load(&s.answers) < CALLS; i++) rest();
  assert_in_range(s.answers, CALLS, 2 * CALLS - 1);
  atomic_store(&s.held, false);
  for (int i = 0; i < 30000 && atomic_load(&s.answers) < 2 * CALLS; i++) rest();
  assert_int_equal(s.answers, 2 * CALLS);
  engine_close(s.engine);
}

/* ---- many callers that sleep ---- */

#define CALLERS 32

struct many {
  struct engine *engine;
  atomic_uint led; /* batches whose leader is none of the callers */
  atomic_uint failures;
  atomic_bool over;
};
static _Thread_local bool is_caller;

static enum ff_rc count_leaders(void *user, struct ff_error *error) {
  struct many *s = user;
  (void)error;
  if (!is_caller) atomic_fetch_add(&s->led, 1);
  return FF_OK;
}

static void *submit_on(void *user) {
  struct many *s = user;
  struct ff_submit_args submit = FF_ARGS(submit);
  is_caller = true;
  while (!atomic_load(&s->over)) {
    struct ff_submit_result result = {0};
    struct ff_error error;
    if (engine_call(s->engine, OP_submit, &submit, &result, &error) != FF_OK)
      atomic_fetch_add(&s->failures, 1);
    values_free(result.memory);
  }
  return NULL;
}

static void many_callers_are_led(unsigned writers) {
  struct many s = {0};
  struct store_faults faults = {.user = &s, .before_apply = count_leaders, .writers = writers};
  struct engine_options options = {.faults = &faults, .open = FF_OPEN_OPTIONS_INIT};
  struct ff_error error;
  pthread_t threads[CALLERS];
  options.open.dev_mode = options.open.no_scanners = true;
  if (engine_open(TEXT_LIT("memory:many"), &options, &s.engine, &error) != FF_OK)
    fail_msg("%s", error.detail);
  for (int i = 0; i < CALLERS; i++)
    assert_int_equal(pthread_create(&threads[i], NULL, submit_on, &s), 0);
  for (int i = 0; i < 30000 && atomic_load(&s.led) < 100; i++) rest();
  atomic_store(&s.over, true);
  for (int i = 0; i < CALLERS; i++) pthread_join(threads[i], NULL);
  assert_true(atomic_load(&s.led) >= 100);
  assert_int_equal(atomic_load(&s.failures), 0);
  engine_close(s.engine);
}

static void callers_sleep_while_threads_lead(void **state) {
  (void)state;
  many_callers_are_led(1);
  many_callers_are_led(2);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_batch_that_is_held_up_holds_up_no_other),
      cmocka_unit_test(callers_sleep_while_threads_lead),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
