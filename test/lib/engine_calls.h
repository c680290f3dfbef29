/*
 * Calls for tests of an engine's internals. Any error fails the cmocka test.
 */
#ifndef TEST_LIB_ENGINE_CALLS_H
#define TEST_LIB_ENGINE_CALLS_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "engine/common/base.h"
#include "engine/engine.h"

#define AWAIT(condition)                                              \
  for (int tries_ = 0; !(condition); tries_++) {                      \
    struct park pause_ = {0};                                         \
    if (tries_ == 60000) fail_msg("never happened: %s", #condition); \
    (void)park_wait(&pause_, 1000);                                   \
  }

struct test_run {
  struct ff_id id;
  struct ff_handle handle;
};

/* A clock_ms function whose user is an _Atomic int64_t. */
static inline int64_t read_atomic_clock(void *now) { return *(_Atomic int64_t *)now; }

static inline struct engine_options options_with_clock(_Atomic int64_t *now) {
  struct engine_options options = {.open = FF_OPEN_OPTIONS_INIT};
  options.open.dev_mode = true;
  options.open.clock_ms = read_atomic_clock;
  options.open.clock_user = (void *)now;
  return options;
}

static inline struct engine *must_open(const char *url, const struct engine_options *options) {
  struct engine *e = NULL;
  struct ff_error error;
  if (engine_open(ff_text(url), options, &e, &error) != FF_OK) fail_msg("%s", error.detail);
  return e;
}

static inline void must_call(struct engine *e, enum op_id op, const void *args, void *result) {
  struct ff_error error;
  if (engine_call(e, op, args, result, &error) != FF_OK)
    fail_msg("%s: %s", op_infos[op].name, error.detail);
}

static inline void count_success(void *counter, enum ff_rc rc, void *result,
                                 const struct ff_error *error) {
  (void)result, (void)error;
  if (rc == FF_OK) ++*(atomic_int *)counter;
}

/* Starts an asynchronous call, which increments the counter when it succeeds. */
static inline void must_start(struct engine *e, enum op_id op, const void *args,
                              atomic_int *successes) {
  struct ff_error error;
  if (engine_call_async(e, op, args, count_success, (void *)successes, &error) != FF_OK)
    fail_msg("%s: %s", op_infos[op].name, error.detail);
}

static inline struct ff_id submit_run(struct engine *e, struct ff_submit_args args) {
  struct ff_submit_result result;
  args.size = sizeof args;
  must_call(e, OP_submit, &args, &result);
  struct ff_id id = result.execution_id;
  ff_clear(&result);
  return id;
}

static inline struct ff_claim_args default_claim(void) {
  struct ff_claim_args args = FF_ARGS(claim);
  args.lane_id = TEXT_LIT("default");
  args.worker_id = args.worker_instance_id = TEXT_LIT("worker");
  args.lease_ttl_ms = 600000;
  return args;
}

/* Submits and claims a run. The policy may be NULL. */
static inline struct test_run start_run(struct engine *e, const char *policy) {
  struct test_run run = {.id = submit_run(e, (struct ff_submit_args){.policy = ff_text(policy)})};
  struct ff_claim_args args = default_claim();
  struct ff_claim_result result;
  must_call(e, OP_claim, &args, &result);
  run.handle = result.handle;
  ff_clear(&result);
  return run;
}

static inline void complete_run(struct engine *e, const struct test_run *run) {
  struct ff_complete_args args = {.size = sizeof args, .handle = run->handle};
  struct ff_complete_result result;
  must_call(e, OP_complete, &args, &result);
  ff_clear(&result);
}

#endif
