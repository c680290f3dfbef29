/*
 * Layers around an engine (LB-22, Y-1 … Y-4): their order, what they see and refuse, closing, the four ready-made
 * ones, and a worker whose calls and renewals go through them.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/base.h"
#include "flowfabric/flowfabric.h"

static struct ff_engine *engine;
static struct ff_error error;
static char seen[8192];

#define OK(call)                                                                     \
  do {                                                                               \
    if ((call) != FF_OK) fail_msg("%s: %s", ff_code_name(error.code), error.detail); \
  } while (0)

static void sleep_ms(int64_t ms) { usleep((useconds_t)ms * 1000); }

static void note(const char *format, ...) __attribute__((format(printf, 1, 2)));
static void note(const char *format, ...) {
  size_t used = strlen(seen);
  va_list args;
  va_start(args, format);
  vsnprintf(seen + used, sizeof seen - used, format, args);
  va_end(args);
}

static int open_engine(void **state) {
  struct ff_open_options options = FF_OPEN_OPTIONS_INIT;
  (void)state;
  options.dev_mode = true;
  seen[0] = '\0';
  return ff_open("memory:layers", &options, &engine, &error);
}

static int close_engine(void **state) {
  (void)state;
  ff_close(engine);
  return 0;
}

static struct ff_engine *with(struct ff_engine *below, struct ff_layer layer) {
  struct ff_engine *out;
  OK(ff_engine_with_layers(below, &layer, 1, &out, &error));
  return out;
}

static enum ff_rc ping(struct ff_engine *e) {
  struct ff_ping_args args = FF_ARGS(ping);
  return ff_ping(e, &args, NULL, &error);
}

/* ---- the way of a call ---- */

struct spy {
  const char *name;
  enum ff_code refusal; /* none = lets all pass */
  atomic_bool released;
};

static bool look(void *user, struct ff_layer_call *call, struct ff_error *why) {
  const struct spy *spy = user;
  assert_non_null(call->args);
  call->mark = (uint64_t)spy->name[0];
  note("%s< ", spy->name);
  why->code = spy->refusal;
  return spy->refusal == FF_CODE_none;
}

static void look_back(void *user, const struct ff_layer_call *call, const struct ff_error *why) {
  const struct spy *spy = user;
  assert_int_equal(call->mark, spy->name[0]);
  assert_null(call->args);
  assert_true(call->elapsed_us >= 0);
  note(">%s(%s) ", spy->name, ff_code_name(why->code));
}

static void leave(void *user) {
  struct spy *spy = user;
  note("-%s ", spy->name);
  spy->released = true;
}

static struct ff_layer spy_on(struct spy *spy) {
  return (struct ff_layer){look, look_back, leave, spy};
}

static void the_last_is_outermost(void **state) {
  struct spy a = {.name = "a"}, b = {.name = "b"}, c = {.name = "c"};
  struct ff_layer layers[] = {spy_on(&a), spy_on(&b)};
  struct ff_engine *inner, *outer;
  (void)state;
  OK(ff_engine_with_layers(engine, layers, 2, &inner, &error));
  outer = with(inner, spy_on(&c));
  OK(ping(outer));
  assert_string_equal(seen, "c< b< a< >a(none) >b(none) >c(none) ");
  assert_string_equal(ff_backend_label(outer), "memory");
  /* a refusal is seen by those outside of it, and by nobody else */
  seen[0] = '\0';
  b.refusal = FF_CODE_lane_not_accepting;
  struct ff_server_time_ms_args args = FF_ARGS(server_time_ms);
  struct ff_server_time_ms_result result = {.now_ms = 7};
  assert_int_equal(ff_server_time_ms(outer, &args, &result, &error),
                   ff_code_family(FF_CODE_lane_not_accepting));
  assert_int_equal(error.code, FF_CODE_lane_not_accepting);
  assert_int_equal(result.now_ms, 0);
  assert_string_equal(seen, "c< b< >c(lane_not_accepting) ");
  seen[0] = '\0';
  OK(ping(engine));
  assert_string_equal(seen, "");
  ff_close(outer);
  ff_close(inner);
  assert_string_equal(seen, "-c -a -b ");
  /* taken over also when there are too many or none */
  struct ff_layer many[17] = {spy_on(&a)};
  seen[0] = '\0';
  assert_int_equal(ff_engine_with_layers(engine, many, 17, &outer, &error), FF_VALIDATION);
  assert_string_equal(seen, "-a ");
  assert_int_equal(ff_engine_with_layers(engine, many, 0, &outer, &error), FF_VALIDATION);
  assert_null(outer);
}

/* ---- asynchronous calls ---- */

struct answer {
  struct ff_engine *close; /* in the callback */
  atomic_int rc;           /* 1 = not yet */
};

static void answered(void *user, enum ff_rc rc, void *result, const struct ff_error *why) {
  struct answer *answer = user;
  (void)result;
  (void)why;
  ff_close(answer->close);
  answer->rc = rc;
}

static void await(struct answer *answer) {
  for (int i = 0; i < 2000 && answer->rc == 1; i++) sleep_ms(5);
  assert_int_equal(answer->rc, FF_OK);
}

static void asynchronous_calls_pass_too(void **state) {
  struct spy a = {.name = "a"};
  struct answer answer = {.rc = 1};
  struct ff_engine *watched = with(engine, spy_on(&a));
  struct ff_ping_args args = FF_ARGS(ping);
  const struct ff_operation *op = ff_operation_find(ff_text("ping"));
  (void)state;
  OK(ff_call_async(watched, op, &args, answered, &answer, &error));
  await(&answer);
  assert_string_equal(seen, "a< >a(none) ");
  a.refusal = FF_CODE_lane_not_accepting; /* then there is no callback */
  assert_int_not_equal(ff_call_async(watched, op, &args, answered, &answer, &error), FF_OK);
  a.refusal = FF_CODE_none;
  /* a wait is ended by what its caller knows it by */
  struct ff_claim_task_args claim = FF_ARGS(claim_task);
  struct ff_str lane = ff_text("nothing-here");
  claim.lane_ids = (struct ff_strs){&lane, 1};
  claim.worker_id = claim.worker_instance_id = ff_text("w");
  claim.lease_ttl_ms = 1000;
  claim.max_wait_ms = 30000;
  answer.rc = 1;
  answer.close = watched; /* its last call: the engine goes in the callback */
  seen[0] = '\0';
  OK(ff_call_async(watched, ff_operation_find(ff_text("claim_task")), &claim, answered, &answer,
                   &error));
  assert_false(ff_end_wait(watched, &args));
  for (int i = 0; i < 2000 && !ff_end_wait(watched, &answer); i++) sleep_ms(5);
  await(&answer);
  for (int i = 0; i < 2000 && !a.released; i++) sleep_ms(5); /* once the callback is over */
  assert_string_equal(seen, "a< >a(none) -a ");
}

struct slow_answer {
  atomic_bool began, over;
};

static void answered_slowly(void *user, enum ff_rc rc, struct ff_ping_result *result,
                            const struct ff_error *why) {
  struct slow_answer *answer = user;
  (void)rc, (void)result, (void)why;
  answer->began = true;
  sleep_ms(100);
  answer->over = true;
}

/* Who closes the engine frees what its callbacks use. */
static void closing_waits_for_callbacks(void **state) {
  struct spy a = {.name = "a"};
  struct slow_answer answer = {0};
  struct ff_engine *watched = with(engine, spy_on(&a));
  struct ff_ping_args args = FF_ARGS(ping);
  (void)state;
  OK(ff_ping_async(watched, &args, answered_slowly, &answer, &error));
  for (int i = 0; i < 2000 && !answer.began; i++) sleep_ms(5);
  assert_true(answer.began);
  ff_close(watched);
  assert_true(answer.over);
}

/* ---- many at once ---- */

struct crowd {
  atomic_bool all_here;
  atomic_int left;
  int64_t began_us, took_us; /* of processor time, on the thread that calls back */
};

static int64_t processor_us(void) {
  struct timespec t;
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
  return t.tv_sec * 1000000 + t.tv_nsec / 1000;
}

static void hold_back(void *user, enum ff_rc rc, struct ff_ping_result *result,
                      const struct ff_error *why) {
  struct crowd *crowd = user;
  (void)rc, (void)result, (void)why;
  while (!crowd->all_here) sleep_ms(1);
  crowd->began_us = processor_us();
}

static void one_less(void *user, enum ff_rc rc, struct ff_ping_result *result,
                     const struct ff_error *why) {
  struct crowd *crowd = user;
  (void)rc, (void)result, (void)why;
  if (crowd->left == 1) crowd->took_us = processor_us() - crowd->began_us;
  crowd->left--;
}

/* How long it takes to answer so many calls that are under way together. */
static int64_t answer_crowd(struct ff_engine *e, int count) {
  struct crowd crowd = {.left = count};
  struct ff_ping_args args = FF_ARGS(ping);
  OK(ff_ping_async(e, &args, hold_back, &crowd, &error));
  for (int i = 0; i < count; i++) OK(ff_ping_async(e, &args, one_less, &crowd, &error));
  crowd.all_here = true;
  for (int i = 0; i < 20000 && crowd.left; i++) sleep_ms(5);
  assert_int_equal(crowd.left, 0);
  return crowd.took_us;
}

/* The machine has other work: the shortest of some. */
static int64_t answer_crowds(struct ff_engine *e) {
  int64_t best_us = INT64_MAX;
  for (int i = 0; i < 3; i++) {
    int64_t took_us = answer_crowd(e, 10000);
    if (took_us < best_us) best_us = took_us;
  }
  return best_us;
}

/* The end of a call costs the same however many others are under way. A walk over them took 60 times
 * as long as the calls. */
static void many_calls_under_way(void **state) {
  struct ff_engine *watched = with(engine, (struct ff_layer){0});
  (void)state;
  int64_t bare_us = answer_crowds(engine), took_us = answer_crowds(watched);
  if (took_us > 10 * bare_us) fail_msg("%d µs, without layers %d", (int)took_us, (int)bare_us);
  ff_close(watched);
}

/* ---- Y-1, Y-3 ---- */

static void take_line(void *user, enum ff_log_level level, const char *message) {
  (void)user;
  assert_int_equal(level, FF_LOG_DEBUG);
  note("%s\n", message);
}

static void take_measure(void *user, const char *method, int64_t elapsed_us, const char *category) {
  (void)user;
  assert_true(elapsed_us >= 0);
  note("%s %s\n", method, category ? category : "ok");
}

static void get_unknown(struct ff_engine *e) {
  struct ff_cancel_execution_args args = FF_ARGS(cancel_execution);
  args.execution_id = ff_text("{fp:7}:550e8400-e29b-41d4-a716-446655440000");
  args.reason = ff_text("a-secret-reason");
  assert_int_equal(ff_cancel_execution(e, &args, NULL, &error), FF_NOT_FOUND);
}

static void traces_and_measures(void **state) {
  struct ff_engine *traced = with(engine, ff_layer_trace(FF_LOG_DEBUG, take_line, NULL));
  (void)state;
  OK(ping(traced));
  get_unknown(traced);
  assert_non_null(strstr(seen, "ff_sdk.backend engine_backend.call method=ping elapsed_us="));
  assert_non_null(strstr(seen, " ok=true\n"));
  assert_non_null(strstr(seen, " ok=false code=execution_not_found\n"));
  assert_null(strstr(seen, "secret"));
  ff_close(traced);
  struct ff_engine *measured = with(engine, ff_layer_metrics(take_measure, NULL));
  seen[0] = '\0';
  OK(ping(measured));
  get_unknown(measured);
  assert_string_equal(seen, "ping ok\ncancel_execution not_found\n");
  ff_close(measured);
}

/* ---- Y-2 ---- */

static const char *by_class(void *user, const struct ff_operation *operation) {
  (void)user;
  return strcmp(operation->name, "ping") == 0 ? "probes" : "work";
}

/* It is full at first; on a slow machine some comes back before it is empty. */
static void use_up(struct ff_engine *limited, int64_t a_second) {
  int64_t since_us = clock_monotonic_us(), passed = 0;
  while (ping(limited) == FF_OK) passed++;
  assert_int_equal(error.rc, FF_CONTENTION);
  int64_t back = (clock_monotonic_us() - since_us) * a_second / 1000000;
  assert_in_range(passed, a_second, a_second + back);
}

static void only_so_many_a_second(void **state) {
  const struct ff_rate_limit one[] = {{NULL, 4}};
  const struct ff_rate_limit probes[] = {{"probes", 1}};
  struct ff_engine *limited = with(engine, ff_layer_rate_limit(one, 1, NULL, NULL));
  (void)state;
  use_up(limited, 4);
  assert_int_equal(error.code, FF_CODE_rate_limit_exceeded);
  assert_non_null(strstr(error.detail, "ping"));
  assert_in_range(error.retry_after_ms, 1, 251);
  sleep_ms(error.retry_after_ms);
  OK(ping(limited));
  ff_close(limited);
  /* what has no bucket, with no default, passes */
  limited = with(engine, ff_layer_rate_limit(probes, 1, by_class, NULL));
  use_up(limited, 1);
  assert_non_null(strstr(error.detail, "probes"));
  for (int i = 0; i < 10; i++) get_unknown(limited);
  ff_close(limited);
}

/* ---- Y-4 ---- */

#define OPEN_MS 1000 /* long enough for the next call of a slow machine */

struct store { /* one that fails on demand, and tries the breaker while it is asked */
  enum ff_code code;
  struct ff_engine *around;
  int asked;
};

static bool fail_on_demand(void *user, struct ff_layer_call *call, struct ff_error *why) {
  struct store *store = user;
  (void)call;
  store->asked++;
  if (store->around) {
    struct ff_engine *around = store->around;
    store->around = NULL;
    assert_int_equal(ping(around), FF_TRANSPORT); /* others stay refused during the trial */
    assert_string_equal(error.detail, "ff-sdk-layer: circuit open");
  }
  why->code = store->code;
  return store->code == FF_CODE_none;
}

static void fail_times(struct ff_engine *e, struct store *store, enum ff_code code, int times) {
  store->code = code;
  for (int i = 0; i < times; i++) assert_int_not_equal(ping(e), FF_OK);
  store->code = FF_CODE_none;
}

static void a_silent_store_is_left_alone(void **state) {
  struct store store = {0};
  struct ff_layer layers[] = {{.before = fail_on_demand, .user = &store},
                              ff_layer_circuit_breaker(0, OPEN_MS)};
  struct ff_engine *e;
  (void)state;
  OK(ff_engine_with_layers(engine, layers, 2, &e, &error));
  fail_times(e, &store, FF_CODE_transport, 4);
  OK(ping(e)); /* a success resets */
  fail_times(e, &store, FF_CODE_transport, 4);
  fail_times(e, &store, FF_CODE_lane_not_accepting, 3); /* neither counts nor resets */
  fail_times(e, &store, FF_CODE_timeout, 1);
  store.asked = 0;
  assert_int_equal(ping(e), FF_TRANSPORT);
  assert_string_equal(error.detail, "ff-sdk-layer: circuit open");
  assert_in_range(error.retry_after_ms, 1, OPEN_MS + 1);
  assert_int_equal(store.asked, 0);
  sleep_ms(OPEN_MS + 10);
  fail_times(e, &store, FF_CODE_transport, 1); /* the trial: open again */
  assert_int_equal(store.asked, 1);
  assert_int_equal(ping(e), FF_TRANSPORT);
  assert_int_equal(store.asked, 1);
  sleep_ms(OPEN_MS + 10);
  store.around = e;
  fail_times(e, &store, FF_CODE_lane_not_accepting, 1); /* it answers, in whatever way */
  OK(ping(e));
  assert_int_equal(store.asked, 3);
  ff_close(e);
}

/* ---- a worker ---- */

struct work {
  struct ff_runtime *runtime;
  int left, added;
  atomic_int refused, claims, reports;
};

static int handle(struct ff_job *job, void *user) {
  struct work *work = user;
  assert_int_equal(ff_job_progress(job, 1, NULL, NULL), FF_OK);
  /* On a slow machine the bucket fills again between two of them: one more, until it has refused. */
  if (work->left == 1 && !work->refused && work->added < 100) {
    OK(ff_submit(engine, FF_WITH(submit, .lane_id = ff_text("layered")), NULL, &error));
    work->added++;
  } else if (--work->left == 0) {
    ff_runtime_stop(work->runtime, 10000);
  }
  return 0;
}

static void count(void *user, const char *method, int64_t elapsed_us, const char *category) {
  struct work *work = user;
  (void)elapsed_us;
  if (strcmp(method, "apply_commands") == 0) work->claims++;
  if (strcmp(method, "progress") == 0) work->reports++;
  if (category && strcmp(category, "contention") == 0) work->refused++;
}

/* Refused for now by a layer, a worker tries again: nothing is lost, and run() does not end. */
static void a_worker_works_through_layers(void **state) {
  const struct ff_rate_limit slow[] = {{"apply_commands", 2}};
  struct work work = {.left = 4};
  struct ff_layer layers[] = {ff_layer_rate_limit(slow, 1, NULL, NULL),
                              ff_layer_metrics(count, &work)};
  struct ff_runtime_options options = FF_RUNTIME_OPTIONS_INIT;
  struct ff_str lane = ff_text("layered");
  struct ff_engine *e;
  (void)state;
  options.lane_ids = (struct ff_strs){&lane, 1};
  for (int i = 0; i < 4; i++)
    OK(ff_submit(engine, FF_WITH(submit, .lane_id = lane, .execution_kind = ff_text("k")), NULL,
                 &error));
  OK(ff_engine_with_layers(engine, layers, 2, &e, &error));
  OK(ff_runtime_new(e, &options, &work.runtime, &error));
  ff_runtime_on(work.runtime, NULL, handle, &work);
  OK(ff_runtime_run(work.runtime, &error));
  ff_runtime_free(work.runtime);
  ff_close(e);
  struct ff_query_executions_args args = FF_ARGS(query_executions);
  struct ff_query_executions_result found;
  args.lane_id = lane;
  args.public_state = ff_text("completed");
  args.limit = 1000;
  OK(ff_query_executions(engine, &args, &found, &error));
  assert_int_equal(found.executions.count, 4 + work.added);
  ff_clear(&found);
  assert_int_equal(work.reports, 4 + work.added); /* what handlers call passes too */
  assert_true(work.claims > 0 && work.refused > 0);
}

/* ---- a tracer's view of a worker: M-43 ---- */

struct renewals {
  struct ff_runtime *runtime;
  struct ff_id id; /* of the only execution */
  atomic_int seen;
};

static bool see_renewal(void *user, struct ff_layer_call *call, struct ff_error *why) {
  struct renewals *r = user;
  const struct ff_renew_many_args *args = call->args;
  struct ff_id id;
  (void)why;
  if (strcmp(call->operation->name, "renew_many") != 0) return true;
  assert_int_equal(args->items.count, 1);
  ff_handle_execution(&args->items.items[0].handle, &id);
  assert_string_equal(id.text, r->id.text);
  r->seen++;
  return true;
}

static int wait_for_renewal(struct ff_job *job, void *user) {
  struct renewals *r = user;
  (void)job;
  for (int i = 0; i < 60000 && !r->seen; i++) sleep_ms(1);
  ff_runtime_stop(r->runtime, 10000);
  return 0;
}

static void renewals_say_whose(void **state) {
  struct renewals r = {0};
  struct ff_engine *e = with(engine, (struct ff_layer){.before = see_renewal, .user = &r});
  struct ff_runtime_options options = FF_RUNTIME_OPTIONS_INIT;
  struct ff_submit_result submitted;
  struct ff_str lane = ff_text("long");
  struct ff_handle none = {.len = 3};
  (void)state;
  ff_handle_execution(&none, &r.id);
  assert_string_equal(r.id.text, "");
  options.lane_ids = (struct ff_strs){&lane, 1};
  options.lease_ttl_ms = 6000;
  OK(ff_submit(engine, FF_WITH(submit, .lane_id = lane), &submitted, &error));
  r.id = submitted.execution_id;
  ff_clear(&submitted);
  OK(ff_runtime_new(e, &options, &r.runtime, &error));
  ff_runtime_on(r.runtime, NULL, wait_for_renewal, &r);
  OK(ff_runtime_run(r.runtime, &error));
  assert_true(r.seen);
  ff_runtime_free(r.runtime);
  ff_close(e);
}

int main(void) {
#define LAYERED(name) cmocka_unit_test_setup_teardown(name, open_engine, close_engine)
  const struct CMUnitTest tests[] = {
      LAYERED(the_last_is_outermost),      LAYERED(asynchronous_calls_pass_too),
      LAYERED(closing_waits_for_callbacks), LAYERED(many_calls_under_way),
      LAYERED(traces_and_measures),        LAYERED(only_so_many_a_second),
      LAYERED(a_silent_store_is_left_alone), LAYERED(a_worker_works_through_layers),
      LAYERED(renewals_say_whose),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
