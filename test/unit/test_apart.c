/*
 * After a worker process dies, its runs are retried one at a time. A task that kills every worker therefore interrupts
 * other runs at most once, however long they take. Tasks with their own processes are not serialized.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/base.h"
#include "flowfabric/flowfabric.h"
#include "flowfabric/runtime.h"

#include <signal.h>
#include <stdlib.h>
#include <stdatomic.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define URL "sqlite:apart.db"
#define POLICY "{\"max_reclaim_count\":1,\"auto_reclaim_delay_ms\":0}"
enum { JOBS_MAX = 64, LEASE_MS = 2000, POISONED = 3 };

/* Shared with the workers. */
static struct {
  _Atomic uint32_t begun[JOBS_MAX], ended[JOBS_MAX];
  _Atomic uint32_t all, running, crowded; /* crowded: four repeated runs overlapped */
} *seen;

static struct ff_id ids[JOBS_MAX];
static char lane[16]; /* the file may be there from an earlier run */
static int jobs, poison, work_ms;
static bool apart;
static struct ff_runtime *runtime;
static struct ff_error error;

static void sleep_ms(int ms) {
  struct timespec span = {ms / 1000, ms % 1000 * 1000000L};
  while (nanosleep(&span, &span) != 0) {
  }
}

static bool all_ended(void) {
  for (int i = 0; i < jobs; i++)
    if (i == poison ? seen->begun[i] < 2 : !seen->ended[i]) return false;
  return true;
}

static void note_end(struct ff_job *job, const struct ff_job_ending *ending, void *user) {
  (void)job;
  _Atomic uint32_t *ended = user;
  if (ending->outcome == FF_outcome_completed) ++*ended;
  if (all_ended()) ff_runtime_stop(runtime, UINT32_MAX);
}

/* In the first round, all jobs are running when the process dies. */
static int handle(struct ff_job *job, void *user) {
  int i;
  (void)user;
  memcpy(&i, ff_job_task(job)->input_payload.ptr, sizeof i);
  seen->begun[i]++;
  if (ff_job_task(job)->attempt_index == 0)
    for (seen->all++; i != poison || (int)seen->all < jobs;) sleep_ms(5);
  if (i == poison) _exit(POISONED);
  if (++seen->running >= 4) seen->crowded = true;
  sleep_ms(work_ms);
  seen->running--;
  ff_job_on_end(job, note_end, &seen->ended[i]);
  return 0;
}

static struct ff_engine *opened(void) {
  struct ff_open_options options = FF_OPEN_OPTIONS_INIT;
  struct ff_engine *engine;
  options.dev_mode = true;
  if (ff_open(URL, &options, &engine, &error) != FF_OK) fail_msg("%s", error.detail);
  return engine;
}

static int work(ff_handler_fn handler) {
  struct ff_runtime_options options = FF_RUNTIME_OPTIONS_INIT;
  struct ff_str its_lane = ff_text(lane);
  options.lane_ids = (struct ff_strs){&its_lane, 1};
  options.max_concurrent = JOBS_MAX;
  options.lease_ttl_ms = LEASE_MS;
  options.apart = apart;
  struct ff_engine *engine = opened();
  if (ff_runtime_new(engine, &options, &runtime, &error) != FF_OK) return 1;
  alarm(60);
  ff_runtime_on(runtime, NULL, handler, NULL);
  if (ff_runtime_run(runtime, &error) != FF_OK) return 2;
  ff_runtime_free(runtime);
  ff_close(engine);
  return 0;
}

static pid_t start_worker(ff_handler_fn handler) {
  pid_t child = fork();
  if (child) return child;
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  _exit(work(handler));
}

static int status_of(pid_t worker) {
  int status;
  assert_int_equal(waitpid(worker, &status, 0), worker);
  return WIFSIGNALED(status) ? 100 + WTERMSIG(status) : WEXITSTATUS(status);
}

static void submit(int count, int poisoned, int ms) {
  jobs = count;
  poison = poisoned;
  work_ms = ms;
  memset(seen, 0, sizeof *seen);
  struct ff_engine *engine = opened();
  for (int i = 0; i < jobs; i++) {
    struct ff_submit_result made;
    struct ff_bytes payload = {(const char *)&i, sizeof i};
    if (ff_submit(engine,
                  FF_WITH(submit, .lane_id = ff_text(lane), .input_payload = payload,
                          .policy = ff_text(POLICY)),
                  &made, &error) != FF_OK)
      fail_msg("%s: %s", error.field, error.detail);
    ids[i] = made.execution_id;
    ff_clear(&made);
  }
  ff_close(engine);
}

static void check_states(void) {
  struct ff_engine *engine = opened();
  for (int i = 0; i < jobs; i++) {
    struct ff_wait_execution_result r;
    if (ff_wait_execution(
            engine,
            FF_WITH(wait_execution, .execution_id = ff_text(ids[i].text), .timeout_ms = 30000), &r,
            &error) != FF_OK)
      fail_msg("%s", error.detail);
    assert_int_equal(r.execution.public_state,
                     i == poison ? FF_public_state_failed : FF_public_state_completed);
    ff_clear(&r);
  }
  ff_close(engine);
}

/* The other runs are interrupted only once. */
static void live_with_a_poison(int count, int ms) {
  submit(count, count / 2, ms);
  for (int deaths = 0; deaths < 2; deaths++)
    assert_int_equal(status_of(start_worker(handle)), POISONED);
  /* If the poison was retried last, nothing is left for a third worker. */
  if (!all_ended()) assert_int_equal(status_of(start_worker(handle)), 0);
  assert_int_equal(seen->begun[poison], 2);
  for (int i = 0; i < jobs; i++)
    if (i != poison) assert_int_equal(seen->begun[i], 2);
  check_states();
}

static void a_poison_comes_back_alone(void **state) {
  (void)state;
  live_with_a_poison(11, 30);
}

static void long_neighbours_die_once_too(void **state) {
  (void)state;
  live_with_a_poison(5, 2500);
}

static void tasks_apart_do_not_queue_up(void **state) {
  (void)state;
  apart = true;
  submit(JOBS_MAX, -1, 1000);
  pid_t worker = start_worker(handle);
  while (seen->all < JOBS_MAX) sleep_ms(5);
  kill(worker, SIGKILL);
  assert_int_equal(status_of(worker), 100 + SIGKILL);
  assert_int_equal(status_of(start_worker(handle)), 0);
  assert_true(seen->crowded);
  check_states();
  apart = false;
}

/* Whether the worker leaves the run queued and drains for it. */
static bool is_draining_for(struct ff_engine *engine, const struct ff_id *id) {
  struct ff_why_result why;
  if (ff_why(engine, FF_WITH(why, .execution_id = ff_text(id->text)), &why, NULL)) return false;
  char sentence[512];
  snprintf(sentence, sizeof sentence, TEXT_FMT, TEXT_ARG(why.sentence));
  ff_clear(&why);
  return strstr(sentence, "is finishing its other runs first") != NULL;
}

/* The other run lifts the hold on ids[0], and keeps the worker busy until it drains. */
static int handle_in_turn(struct ff_job *job, void *user) {
  struct ff_engine *engine = ff_job_engine(job);
  struct ff_str suspect = ff_text(ids[0].text);
  (void)user;
  if (strcmp(ff_job_task(job)->execution_id.text, suspect.ptr) == 0) {
    ff_runtime_stop(runtime, UINT32_MAX);
    return 0;
  }
  if (ff_release_hold(engine, FF_WITH(release_hold, .execution_id = suspect), NULL, NULL)) _exit(4);
  while (!is_draining_for(engine, &ids[0])) sleep_ms(5);
  return 0;
}

/* TR-5 */
static void a_busy_worker_leaves_the_run_queued(void **state) {
  (void)state;
  submit(2, -1, 0);
  struct ff_engine *engine = opened();
  struct ff_str queue = ff_text(lane), gone = ff_text("gone");
  struct ff_claim_task_result claim;
  assert_int_equal(ff_claim_task(engine,
                                 FF_WITH(claim_task, .lane_ids = {&queue, 1}, .worker_id = gone,
                                         .worker_instance_id = gone, .lease_ttl_ms = 3600000),
                                 &claim, &error),
                   FF_OK);
  ids[0] = claim.task.execution_id;
  ff_clear(&claim);
  assert_int_equal(
      ff_retire_worker(engine, FF_WITH(retire_worker, .worker_instance_id = gone, .crashed = true),
                       NULL, &error),
      FF_OK);
  assert_int_equal(ff_place_hold(engine, FF_WITH(place_hold, .execution_id = ff_text(ids[0].text)),
                                 NULL, &error),
                   FF_OK);
  ff_close(engine);
  assert_int_equal(status_of(start_worker(handle_in_turn)), 0);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(a_poison_comes_back_alone),
                                     cmocka_unit_test(long_neighbours_die_once_too),
                                     cmocka_unit_test(tasks_apart_do_not_queue_up),
                                     cmocka_unit_test(a_busy_worker_leaves_the_run_queued)};
  snprintf(lane, sizeof lane, "l%d", (int)getpid());
  seen = mmap(NULL, sizeof *seen, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  return cmocka_run_group_tests(tests, NULL, NULL);
}
