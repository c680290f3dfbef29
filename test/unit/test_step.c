/*
 * Steps of C handlers: a saved step never runs again, however the handler's invocations end.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/base.h"
#include "flowfabric/flowfabric.h"

static struct ff_engine *engine;
static struct ff_error error;

#define OK(call)                                                                     \
  do {                                                                               \
    if ((call) != FF_OK) fail_msg("%s: %s", ff_code_name(error.code), error.detail); \
  } while (0)

/* The side effects of the handlers. */
static struct {
  atomic_int passes, charged, mailed, refused;
  char effect_key[33];
} world;

static struct ff_bytes bytes(const char *text) { return (struct ff_bytes){text, strlen(text)}; }

static char said[512]; /* the last line of the runtime's log */

static void capture_log(void *user, enum ff_log_level level, const char *message) {
  (void)user, (void)level;
  snprintf(said, sizeof said, "%s", message);
}

/* Runs the handler until the execution finishes, and returns its final state. */
static struct ff_execution run(ff_handler_fn handler, const char *policy) {
  static struct ff_str lane = {"default", 7};
  struct ff_runtime_options options = FF_RUNTIME_OPTIONS_INIT;
  struct ff_runtime *runtime;
  struct ff_submit_args submit = FF_ARGS(submit);
  struct ff_submit_result submitted;
  struct ff_wait_execution_args wait = FF_ARGS(wait_execution);
  struct ff_wait_execution_result ended;
  memset(&world, 0, sizeof world);
  submit.execution_kind = ff_text("order");
  submit.policy = ff_text(policy);
  OK(ff_submit(engine, &submit, &submitted, &error));
  options.lane_ids = (struct ff_strs){&lane, 1};
  options.log = capture_log;
  OK(ff_runtime_new(engine, &options, &runtime, &error));
  ff_runtime_on(runtime, "order", handler, runtime);
  OK(ff_runtime_run(runtime, &error)); /* the last invocation stops it */
  ff_runtime_free(runtime);
  wait.execution_id = ff_text(submitted.execution_id.text);
  OK(ff_wait_execution(engine, &wait, &ended, &error));
  struct ff_execution execution = ended.execution;
  ff_clear(&ended);
  ff_clear(&submitted);
  return execution;
}

#define THREE_TRIES \
  "{\"retry_policy\":{\"max_retries\":3,\"backoff\":{\"type\":\"fixed\",\"delay_ms\":1}}}"

/* Charges and mails. The first invocation ends after both steps, as if it had crashed. */
static int order(struct ff_job *job, void *runtime) {
  struct ff_step_run *charge = NULL, *mail = NULL;
  bool last = ++world.passes == 2;
  while (ff_job_step(job, "charge", NULL, &charge)) {
    world.charged++;
    snprintf(world.effect_key, sizeof world.effect_key, "%s", charge->effect_key);
    ff_step_save(charge, bytes("receipt 7"));
  }
  assert_true(charge->done);
  assert_string_equal(charge->effect_key, world.effect_key);
  assert_memory_equal(charge->result.ptr, "receipt 7", charge->result.len);
  while (ff_job_step(job, "mail", "to the customer", &mail)) {
    world.mailed++;
    ff_step_save(mail, (struct ff_bytes){NULL, 0});
  }
  assert_true(mail->done);
  if (last) ff_runtime_stop(runtime, 10000);
  return last ? 0 : 1;
}

static void a_step_runs_once(void **state) {
  (void)state;
  assert_int_equal(run(order, THREE_TRIES).public_state, FF_public_state_completed);
  assert_int_equal(world.passes, 2);
  assert_int_equal(world.charged, 1);
  assert_int_equal(world.mailed, 1);
}

/* A step has its own attempts, so the execution needs only one. */
static int works_at_last(struct ff_job *job, void *runtime) {
  struct ff_step_run *step = NULL;
  while (ff_job_step(job, "charge", NULL, &step)) {
    if (++world.charged == 3) ff_step_save(step, bytes("paid"));
    else ff_step_fail(step, NULL, "the bank is closed");
  }
  assert_true(step->done);
  ff_runtime_stop(runtime, 10000);
  return 0;
}

static void a_try_costs_the_execution_nothing(void **state) {
  (void)state;
  struct ff_execution x = run(works_at_last, THREE_TRIES);
  assert_int_equal(x.public_state, FF_public_state_completed);
  assert_int_equal(x.total_attempt_count, 1);
  assert_int_equal(world.charged, 3);
}

/* An unhandled permanent step failure fails the execution, even if it has retries left. */
static int is_refused(struct ff_job *job, void *runtime) {
  struct ff_step_run *step = NULL;
  world.passes++;
  while (ff_job_step(job, "charge", NULL, &step)) {
    world.refused++;
    ff_step_fail(step, "permanent", "the card is stolen");
  }
  assert_false(step->done);
  assert_string_equal(step->failure, "the card is stolen");
  ff_runtime_stop(runtime, 10000);
  return 1;
}

static void a_final_failure_ends_it(void **state) {
  (void)state;
  assert_int_equal(run(is_refused, THREE_TRIES).public_state, FF_public_state_failed);
  assert_int_equal(world.refused, 1);
  assert_int_equal(world.passes, 1);
}

/* A handler that catches the failure takes the same branch in every invocation. */
static int refunds(struct ff_job *job, void *runtime) {
  struct ff_step_run *charge = NULL, *refund = NULL;
  bool last = ++world.passes == 2;
  while (ff_job_step(job, "charge", NULL, &charge)) {
    world.refused++;
    ff_step_fail(charge, "permanent", "no");
  }
  assert_string_equal(charge->failure, "no");
  while (ff_job_step(job, "refund", NULL, &refund)) {
    world.mailed++;
    ff_step_save(refund, bytes(""));
  }
  if (last) ff_runtime_stop(runtime, 10000);
  else ff_job_fail(job, FF_failure_class_transient, NULL, "power cut");
  return last ? 0 : 1;
}

static void a_caught_failure_stays(void **state) {
  (void)state;
  assert_int_equal(run(refunds, THREE_TRIES).public_state, FF_public_state_completed);
  assert_int_equal(world.refused, 1);
  assert_int_equal(world.mailed, 1);
}

static int begins_twice(struct ff_job *job, void *runtime) {
  struct ff_step_run *one = NULL, *two = NULL;
  while (ff_job_step(job, "charge", NULL, &one)) ff_step_save(one, bytes("1"));
  while (ff_job_step(job, "charge", NULL, &two)) world.charged++;
  ff_runtime_stop(runtime, 10000);
  return 0;
}

static void one_name_is_one_step(void **state) {
  (void)state;
  assert_int_equal(run(begins_twice, THREE_TRIES).public_state, FF_public_state_failed);
  assert_int_equal(world.charged, 0);
}

/* Sleeps, waits for a signal that is sent meanwhile, and then waits for one that never arrives. */
static int waits(struct ff_job *job, void *runtime) {
  struct ff_await_step_args paid = FF_ARGS(await_step), shipped = FF_ARGS(await_step);
  struct ff_step_run *payment = NULL, *parcel = NULL;
  world.passes++;
  if (!ff_job_sleep(job, "cool off", 20)) return 1;
  paid.name = paid.signal = ff_text("paid");
  if (world.passes == 2) {
    struct ff_send_signal_args send = FF_ARGS(send_signal);
    struct ff_send_signal_result sent;
    send.execution_id = ff_text(ff_job_task(job)->execution_id.text);
    send.name = ff_text("paid");
    send.payload = bytes("42");
    OK(ff_send_signal(ff_job_engine(job), &send, &sent, &error));
  }
  if (!ff_job_wait(job, &paid, &payment)) return 1;
  assert_true(payment->done);
  assert_memory_equal(payment->result.ptr, "42", 2);
  shipped.name = shipped.signal = ff_text("shipped");
  shipped.wait_ms = 20;
  if (!ff_job_wait(job, &shipped, &parcel)) return 1;
  assert_false(parcel->done);
  ff_runtime_stop(runtime, 10000);
  return 0;
}

static void a_wait_holds_nothing(void **state) {
  (void)state;
  struct ff_execution x = run(waits, THREE_TRIES);
  assert_int_equal(x.public_state, FF_public_state_completed);
  assert_int_equal(x.total_attempt_count, 1);
  assert_int_equal(world.passes, 3);
}

static int saves_a_step_itself(struct ff_job *job, void *runtime) {
  struct ff_read_step_result saved;
  struct ff_str name = ff_text("charge"), none = {NULL, 0};
  OK(ff_job_read_step(job, name, none, &saved, &error));
  if (saved.outcome == FF_outcome_not_found) {
    world.charged++;
    OK(ff_save_step(engine, FF_WITH(save_step, .handle = ff_job_task(job)->handle, .name = name),
                    NULL, &error));
  }
  ff_clear(&saved);
  if (ff_job_sleep(job, "nap", 20)) ff_runtime_stop(runtime, 10000);
  return 0;
}

static void a_handler_can_mix_low_level_steps_and_waits(void **state) {
  (void)state;
  said[0] = '\0';
  assert_int_equal(run(saves_a_step_itself, THREE_TRIES).public_state, FF_public_state_completed);
  assert_int_equal(world.charged, 1);
  assert_string_equal(said, "");
}

/* A result that is too large for the step's row is still returned in full. */
static int keeps_much(struct ff_job *job, void *runtime) {
  enum { SIZE = 3 << 20 };
  struct ff_step_run *step = NULL;
  bool last = ++world.passes == 2;
  while (ff_job_step(job, "render", NULL, &step)) {
    char *picture = malloc(SIZE);
    memset(picture, 'p', SIZE);
    ff_step_save(step, (struct ff_bytes){picture, SIZE});
    free(picture);
    world.charged++;
  }
  assert_true(step->done);
  assert_int_equal(step->result.len, SIZE);
  assert_int_equal(((const char *)step->result.ptr)[SIZE - 1], 'p');
  if (last) ff_runtime_stop(runtime, 10000);
  return last ? 0 : 1;
}

static void a_large_result_is_kept(void **state) {
  (void)state;
  assert_int_equal(run(keeps_much, THREE_TRIES).public_state, FF_public_state_completed);
  assert_int_equal(world.charged, 1);
}

/* ---- steps returned with a claim ---- */

enum { MANY = 3000 };
static struct {
  atomic_int lists, reads;
} asked;

static bool count(void *user, struct ff_layer_call *call, struct ff_error *e) {
  (void)user, (void)e;
  asked.lists += strcmp(call->operation->name, "read_history") == 0;
  asked.reads += strcmp(call->operation->name, "read_step") == 0;
  return true;
}

static int has_many(struct ff_job *job, void *runtime) {
  bool last = ++world.passes == 2;
  char name[16];
  for (int i = 0; i < MANY; i++) {
    struct ff_step_run *step = NULL;
    snprintf(name, sizeof name, "%d", (i * 7) % MANY);
    while (ff_job_step(job, "part", name, &step)) {
      world.charged++;
      ff_step_save(step, bytes(name));
    }
    assert_true(step->done);
    assert_memory_equal(step->result.ptr, name, step->result.len);
  }
  if (last) ff_runtime_stop(runtime, 10000);
  else assert_int_equal(asked.lists + asked.reads, 0);
  return last ? 0 : 1;
}

/* The steps that the claim omits are read in a few large pages, not with one call each. */
static void kept_steps_are_passed_by_few_calls(void **state) {
  struct ff_layer layer = {.before = count};
  struct ff_engine *plain = engine;
  (void)state;
  OK(ff_engine_with_layers(plain, &layer, 1, &engine, &error));
  assert_int_equal(run(has_many, THREE_TRIES).public_state, FF_public_state_completed);
  ff_close(engine);
  engine = plain;
  assert_int_equal(world.charged, MANY);
  assert_in_range(asked.lists, 1, 4);
  assert_int_equal(asked.reads, 0);
}

/* ---- unused steps ---- */

static int is_changed(struct ff_job *job, void *runtime) {
  static const char *const names[][2] = {{"charge", "mail"}, {"pay", "mail"}};
  bool last = ++world.passes == 2;
  for (int i = 0; i < 2; i++) {
    struct ff_step_run *step = NULL;
    while (ff_job_step(job, names[last][i], NULL, &step)) {
      world.charged++;
      ff_step_save(step, bytes("done"));
    }
    assert_true(step->done);
  }
  if (last) ff_runtime_stop(runtime, 10000);
  return last ? 0 : 1;
}

static void an_unused_step_is_told(void **state) {
  (void)state;
  said[0] = '\0';
  assert_int_equal(run(is_changed, THREE_TRIES).public_state, FF_public_state_completed);
  assert_int_equal(world.charged, 3);
  assert_non_null(strstr(said, "1 saved step was not used (a renamed step runs again): `charge`"));
  said[0] = '\0';
  assert_int_equal(run(order, THREE_TRIES).public_state, FF_public_state_completed);
  assert_string_equal(said, "");
}

/* ---- cancellation requests ---- */

/* This handler has no steps through which it could learn of the request. */
static int is_asked_to_end(struct ff_job *job, void *runtime) {
  struct ff_cancel_execution_args cancel = FF_ARGS(cancel_execution);
  struct ff_cancel_execution_result answer;
  struct ff_step_run *refund = NULL;
  cancel.execution_id = ff_text(ff_job_task(job)->execution_id.text);
  cancel.reason = ff_text("changed my mind");
  cancel.source = ff_text("operator_override");
  cancel.ask = true;
  assert_null(ff_job_cancel_asked(job));
  OK(ff_cancel_execution(engine, &cancel, &answer, &error));
  for (int i = 0; i < 1000 && !ff_job_cancel_asked(job); i++) usleep(10000);
  assert_string_equal(ff_job_cancel_asked(job), "changed my mind");
  while (ff_job_step(job, "refund", NULL, &refund)) ff_step_save(refund, bytes("42"));
  assert_true(refund->done);
  ff_runtime_stop(runtime, 10000);
  return 1;
}

static void a_busy_handler_hears_that_it_is_to_end(void **state) {
  (void)state;
  assert_int_equal(run(is_asked_to_end, THREE_TRIES).public_state, FF_public_state_cancelled);
}

static int open_engine(void **state) {
  (void)state;
  return ff_open("memory:", NULL, &engine, &error) == FF_OK ? 0 : 1;
}

static int close_engine(void **state) {
  (void)state;
  ff_close(engine);
  return 0;
}

static struct {
  const char *name, *key;
  int before; /* steps that are saved first */
} candidate;

static int tries_the_candidate(struct ff_job *job, void *runtime) {
  struct ff_step_run *step = NULL;
  char key[16];
  for (int i = 0; i < candidate.before; i++, step = NULL) {
    snprintf(key, sizeof key, "%d", i);
    while (ff_job_step(job, "filler", key, &step)) ff_step_save(step, bytes(""));
  }
  if (candidate.before && ++world.passes == 1) return 1; /* the count must survive an attempt */
  while (ff_job_step(job, candidate.name, candidate.key, &step)) {
    world.charged++;
    ff_step_save(step, bytes("done"));
  }
  ff_runtime_stop(runtime, 10000);
  return !step->done;
}

static void an_invalid_step_is_rejected_before_its_effect(void **state) {
  char text[FF_STEP_KEY_MAX + 2] = "";
  const char *end = (char *)memset(text, 'x', sizeof text - 1) + sizeof text - 1;
  const struct {
    const char *name, *key;
    int before;
    bool valid;
  } rows[] = {{end - FF_STEP_NAME_MAX, end - FF_STEP_KEY_MAX, 0, true},
              {end - FF_STEP_NAME_MAX - 1, NULL, 0, false},
              {"charge", end - FF_STEP_KEY_MAX - 1, 0, false},
              {"", NULL, 0, false},
              {"charge", "\xff", 0, false},
              {"charge", NULL, FF_STEPS_MAX - 1, true},
              {"charge", NULL, FF_STEPS_MAX, false}};
  size_t ran = 0;
  (void)state;
  for (; ran < ARRAY_LEN(rows); ran++) {
    candidate.name = rows[ran].name;
    candidate.key = rows[ran].key;
    candidate.before = rows[ran].before;
    struct ff_execution x = run(tries_the_candidate, THREE_TRIES);
    assert_int_equal(world.charged, rows[ran].valid);
    assert_int_equal(x.public_state,
                     rows[ran].valid ? FF_public_state_completed : FF_public_state_failed);
  }
  assert_int_equal(ran, 7);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_step_runs_once),
      cmocka_unit_test(a_try_costs_the_execution_nothing),
      cmocka_unit_test(a_final_failure_ends_it),
      cmocka_unit_test(a_caught_failure_stays),
      cmocka_unit_test(one_name_is_one_step),
      cmocka_unit_test(an_invalid_step_is_rejected_before_its_effect),
      cmocka_unit_test(a_wait_holds_nothing),
      cmocka_unit_test(a_handler_can_mix_low_level_steps_and_waits),
      cmocka_unit_test(a_large_result_is_kept),
      cmocka_unit_test(kept_steps_are_passed_by_few_calls),
      cmocka_unit_test(an_unused_step_is_told),
      cmocka_unit_test(a_busy_handler_hears_that_it_is_to_end),
  };
  return cmocka_run_group_tests(tests, open_engine, close_engine);
}
