/*
 * What the examples share: the store they work on, an end with a clear line when a call fails, and
 * one line per step that says what has just been seen to be true.
 */
#ifndef EXAMPLES_EXAMPLE_H
#define EXAMPLES_EXAMPLE_H

#include <flowfabric/flowfabric.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

static struct ff_engine *engine;
static _Thread_local struct ff_error error;

/* For calls that must succeed. */
static inline void check(enum ff_rc rc) {
  char text[512];
  if (rc == FF_OK) return;
  ff_error_format(&error, text, sizeof text);
  fprintf(stderr, "FAILED: %s\n", text);
  exit(1);
}

/* The same for an operation, with its arguments: call(ff_submit, &result, .lane_id = lane).
 * Like FF_WITH, it passes the sizes of both the arguments and the result. */
#define call(...) call_(__VA_ARGS__, )
#define call_(op, result, ...) \
  check(op(engine, &(const struct op##_args){.size = sizes_(op), __VA_ARGS__}, result, &error))
#define sizes_(op) ((uint32_t)(sizeof(struct op##_args) | sizeof(struct op##_result) << 16))

/* One step of the program: it holds and is told, or the program ends. */
FF_PRINTF(2, 3) static inline void step(bool holds, const char *format, ...) {
  va_list values;
  va_start(values, format);
  fflush(stdout);
  if (!holds) fputs("FAILED, expected: ", stderr);
  vfprintf(holds ? stdout : stderr, format, values);
  fputc('\n', holds ? stdout : stderr);
  va_end(values);
  if (!holds) exit(1);
}

/* A server, `http://host:9090`, or any other store may be named in the environment. */
static inline void open_store(const char *file) {
  const char *url = getenv("FF_URL");
  check(ff_open(url ? url : file, NULL, &engine, &error));
}

/* What a worker begins with: the next execution of a lane, if there is one within 5 seconds. */
static inline struct ff_claim_task_result claim(const char *lane) {
  struct ff_str lane_id = ff_text(lane), worker = ff_text("worker-1");
  struct ff_claim_task_result claimed;
  call(ff_claim_task, &claimed, .lane_ids = {&lane_id, 1}, .worker_id = worker,
       .worker_instance_id = worker, .lease_ttl_ms = 30000, .max_wait_ms = 5000);
  step(claimed.outcome == FF_outcome_claimed, "a worker claimed a run from the queue %s", lane);
  return claimed;
}

/* Gives work back until signals at a new waitpoint of this name meet the condition (JSON, see
 * ff_suspend). The answer has the waitpoint's id, and the token for those who may signal it. */
static inline struct ff_suspend_result suspend(struct ff_handle handle, const char *name,
                                               const char *condition) {
  struct ff_id waitpoint, suspension;
  struct ff_suspend_result suspended;
  ff_new_uuid(&waitpoint);
  ff_new_uuid(&suspension);
  struct ff_waitpoint_binding binding = {ff_text(waitpoint.text), ff_text(name), false};
  call(ff_suspend, &suspended, .handle = handle, .suspension_id = ff_text(suspension.text),
       .waitpoints = {&binding, 1}, .resume_condition = ff_text(condition),
       .reason_code = ff_text("waiting_for_approval"));
  step(suspended.outcome == FF_outcome_suspended, "the run is suspended and holds no worker");
  return suspended;
}

#endif
