/*
 * A worker: a handler per kind of work, four at once, leases kept while they work. Ctrl-C lets what
 * is under way finish. Submit work for it from another program, or with ff:
 *
 *   cc worker.c $(pkg-config --cflags --libs flowfabric) -o worker && ./worker
 *   ff submit enrich --lane demo -p '{"name":"Ada"}' --wait        (with the URL of a server in
 * $FF_URL)
 *
 * `./worker demo` is its own customer: it submits work of three kinds, sees how each ends, and
 * stops.
 */
#include "example.h"

#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <time.h>

static struct ff_runtime *runtime;
static atomic_int started; /* calls of enrich */

/* What it sets is the result; 0 completes the execution. `user` is what all its calls share. */
static int enrich(struct ff_job *job, void *user) {
  const struct ff_task *task = ff_job_task(job);
  char text[512];
  started++;
  nanosleep(&(struct timespec){.tv_nsec = 50 * 1000000}, NULL); /* it asks somebody, say */
  int len = snprintf(text, sizeof text, "{\"region\":\"%s\",\"customer\":%.*s}", (const char *)user,
                     FF_SHOW(task->input_payload));
  if (len >= (int)sizeof text) return 1;
  printf("enriched: %s\n", text);
  ff_job_result(job, (struct ff_bytes){text, (size_t)len});
  return 0;
}

/* Anything but 0 is a failure, retried as the policy of the execution says. */
static int bad(struct ff_job *job, void *user) {
  (void)job, (void)user;
  return 1;
}

/* What the runtime has to tell; without this it goes to standard error. */
static void tell(void *user, enum ff_log_level level, const char *message) {
  (void)user, (void)level;
  printf("runtime log: %s\n", message);
}

static void interrupted(int number) {
  (void)number;
  ff_runtime_stop(runtime, 10000);
}

/* ---- the customer ---- */

static struct ff_id last; /* what was begun when the worker was told to stop */

static struct ff_id submit(const char *kind) {
  struct ff_submit_result result;
  call(ff_submit, &result, .lane_id = ff_text("demo"), .execution_kind = ff_text(kind),
       .input_payload = {"{\"name\":\"Ada\"}", 14});
  struct ff_id id = result.execution_id;
  ff_clear(&result);
  return id;
}

static void expect_end(struct ff_id id, enum ff_public_state state, const char *category) {
  struct ff_wait_execution_result end;
  call(ff_wait_execution, &end, .execution_id = ff_text(id.text), .timeout_ms = 10000);
  step(end.execution.public_state == state && ff_text_is(end.execution.failure_category, category),
       "a run of the task %.*s is %s%s%s", FF_SHOW(end.execution.execution_kind),
       ff_word(FF_WORD_public_state, state), *category ? ": " : "", category);
  ff_clear(&end);
}

/* What this worker has no handler for is left to others. */
static void expect_alive(struct ff_id id) {
  struct ff_describe_execution_result found;
  call(ff_describe_execution, &found, .execution_id = ff_text(id.text));
  step(found.execution.lifecycle_phase != FF_lifecycle_phase_terminal,
       "a run of the task %.*s is left for another worker",
       FF_SHOW(found.execution.execution_kind));
  ff_clear(&found);
}

static void *customer(void *user) {
  struct ff_id fine = submit("enrich"), wrong = submit("bad"), foreign = submit("unheard-of");
  expect_end(fine, FF_public_state_completed, "");
  expect_end(wrong, FF_public_state_failed, "handler_error");
  expect_alive(foreign);
  last = submit("enrich");
  while (started < 2) nanosleep(&(struct timespec){.tv_nsec = 1000000}, NULL);
  ff_runtime_stop(runtime, 10000);
  return user;
}

int main(int argc, char **argv) {
  bool demo = argc > 1 && strcmp(argv[1], "demo") == 0;
  struct ff_str lanes[] = {ff_text("demo")};
  struct ff_runtime_options options = FF_RUNTIME_OPTIONS_INIT;
  pthread_t thread;
  open_store("sqlite:worker.db");
  options.lane_ids = (struct ff_strs){lanes, 1};
  options.max_concurrent = 4;
  options.log = tell;
  check(ff_runtime_new(engine, &options, &runtime, &error));
  ff_runtime_on(runtime, "enrich", enrich, "north");
  ff_runtime_on(runtime, "bad", bad, NULL);
  signal(SIGINT, interrupted);
  signal(SIGTERM, interrupted);
  if (demo && pthread_create(&thread, NULL, customer, NULL)) return 1;
  check(ff_runtime_run(runtime, &error));
  if (demo) {
    pthread_join(thread, NULL);
    expect_end(last, FF_public_state_completed, ""); /* stopping has waited for it */
  }
  ff_runtime_free(runtime);
  ff_close(engine);
  return 0;
}
