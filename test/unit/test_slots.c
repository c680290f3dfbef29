/*
 * A free slot is not left lying while leader threads lead: a call that comes gets it, and where the system refuses
 * threads callers lead. The store takes two writers and holds up one. Run under ThreadSanitizer by `./dev tsan`.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "engine/engine.h"
#include "engine/executor/executor.h"
#include "engine/executor/state.h"
#include "op/values/values.h"

#include <dlfcn.h>
#include <errno.h>
#include <pthread.h>
#include <sched.h>
#include <stdatomic.h>

#define MANY 8 /* calls at work with which leader threads lead */
#define ENOUGH 1000

static _Thread_local bool is_test;
static atomic_int engine_threads = ENOUGH; /* so many more may the engine create */

/* Stands before the C library's. */
int pthread_create(pthread_t *thread, const pthread_attr_t *attributes, void *(*run)(void *),
                   void *user) {
  typedef int create_fn(pthread_t *, const pthread_attr_t *, void *(*)(void *), void *);
  create_fn *create = (create_fn *)dlsym(RTLD_NEXT, "pthread_create");
  if (!is_test && atomic_fetch_sub(&engine_threads, 1) <= 0) return EAGAIN;
  return create(thread, attributes, run, user);
}

struct scene {
  struct engine *engine;
  atomic_int begun, ended; /* rounds; or calls that were answered */
  atomic_bool over, held;
};

static void open_scene(struct scene *s, struct store_faults *faults) {
  struct engine_options options = {.faults = faults, .open = FF_OPEN_OPTIONS_INIT};
  struct ff_error error;
  faults->user = s;
  faults->writers = 2;
  options.open.dev_mode = options.open.no_scanners = true;
  if (engine_open(TEXT_LIT("memory:slots"), &options, &s->engine, &error) != FF_OK)
    fail_msg("%s", error.detail);
}

static bool comes_to(atomic_int *count, int wanted) {
  int64_t until = clock_monotonic_us() + 60000000;
  while (atomic_load(count) < wanted && clock_monotonic_us() < until) sched_yield();
  return atomic_load(count) >= wanted;
}

/* ---- a call comes while a slot is given up ---- */

#define ROUNDS 20000
#define ROUNDS_MIN 200
#define ROUNDS_US 5000000

static void count_job(struct store_session *writer, void *user) {
  struct scene *s = user;
  assert_non_null(writer);
  atomic_fetch_add(&s->ended, 1);
}

static void *run_jobs(void *user) {
  struct scene *s = user;
  for (int i = 1;; i++) {
    while (atomic_load(&s->begun) < i) {
      if (atomic_load(&s->over)) return NULL;
      sched_yield();
    }
    executor_run_job(s->engine, count_job, s);
  }
}

/* A round takes microseconds, but milliseconds where others keep the processors busy: then fewer do, save in soaks. */
static bool goes_on(int round, int64_t since_us) {
  if (round > ROUNDS) return false;
  return round <= ROUNDS_MIN || getenv("FF_SOAK") || clock_monotonic_us() - since_us < ROUNDS_US;
}

static struct batch *take_slot(struct engine *e) {
  struct batch *b;
  while (!(b = slot_take(e))) sched_yield();
  return b;
}

/* The other slot is held up, with so many calls that leader threads lead. */
static void a_call_that_comes_gets_the_free_slot(void **state) {
  (void)state;
  static struct scene s; /* the thread stays when this fails */
  struct store_faults faults = {0};
  pthread_t thread;
  open_scene(&s, &faults);
  struct batch *held = slot_take(s.engine);
  executor_of(s.engine)->queue.active_calls += MANY;
  while (!leaders_lead(s.engine)) sched_yield();
  assert_int_equal(pthread_create(&thread, NULL, run_jobs, &s), 0);
  int64_t since_us = clock_monotonic_us();
  for (int i = 1; goes_on(i, since_us); i++) {
    struct batch *b = take_slot(s.engine);
    atomic_store(&s.begun, i);
    for (int pause = i % 64; pause; pause--) (void)clock_monotonic_us();
    slot_give(b);
    if (!comes_to(&s.ended, i)) fail_msg("round %d: a slot is free, and a call waits", i);
  }
  atomic_store(&s.over, true);
  pthread_join(thread, NULL);
  executor_of(s.engine)->queue.active_calls -= MANY;
  slot_give(held);
  engine_close(s.engine);
}

/* ---- fewer leader threads than slots ---- */

#define CALLERS 32

static enum ff_rc hold_up_the_thread(void *user, struct ff_error *error) {
  struct scene *s = user;
  (void)error;
  const struct slots *slots = s->engine ? &executor_of(s->engine)->slots : NULL;
  if (!slots || !slots->leader_count) return FF_OK;
  if (!pthread_equal(slots->leaders[0].thread, pthread_self())) return FF_OK;
  atomic_store(&s->held, true);
  while (!atomic_load(&s->over)) sched_yield();
  return FF_OK;
}

static void *submit_on(void *user) {
  struct scene *s = user;
  struct ff_submit_args submit = FF_ARGS(submit);
  while (!atomic_load(&s->over)) {
    struct ff_submit_result result = {0};
    struct ff_error error;
    if (engine_call(s->engine, OP_submit, &submit, &result, &error) == FF_OK)
      atomic_fetch_add(&s->ended, 1);
    values_free(result.memory);
  }
  return NULL;
}

static void callers_lead_where_threads_are_refused(void **state) {
  (void)state;
  struct scene s = {0};
  struct store_faults faults = {.before_apply = hold_up_the_thread};
  pthread_t threads[CALLERS];
  open_scene(&s, &faults);
  atomic_store(&engine_threads, 1);
  for (int i = 0; i < CALLERS; i++)
    assert_int_equal(pthread_create(&threads[i], NULL, submit_on, &s), 0);
  while (!executor_of(s.engine)->slots.leader_count) sched_yield();
  /* It need not lead at all; if it does, then soon. */
  int64_t until = clock_monotonic_us() + 500000;
  while (!s.held && clock_monotonic_us() < until) sched_yield();
  bool go_on = comes_to(&s.ended, atomic_load(&s.ended) + ENOUGH);
  atomic_store(&s.over, true);
  for (int i = 0; i < CALLERS; i++) pthread_join(threads[i], NULL);
  atomic_store(&engine_threads, ENOUGH);
  assert_int_equal(executor_of(s.engine)->slots.leader_count, 1);
  engine_close(s.engine);
  assert_true(go_on);
}

int main(void) {
  is_test = true;
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_call_that_comes_gets_the_free_slot),
      cmocka_unit_test(callers_lead_where_threads_are_refused),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
