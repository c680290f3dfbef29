/*
 * Executes runs on embedded SQLite, for instructions.py. usage: workload task|handler RUNS STEPS
 */
#include <flowfabric/flowfabric.h>
#include <stdio.h>
#include <stdlib.h>

#if __has_include(<valgrind/callgrind.h>)
#include <valgrind/callgrind.h>
#else
#define CALLGRIND_START_INSTRUMENTATION abort()
#endif

static struct ff_runtime *runtime;
static long runs_left, steps;

static int execute_steps(struct ff_job *job, void *user) {
  (void)user;
  for (long i = 0; i < steps; i++) {
    struct ff_step_run *step = NULL;
    char key[] = {(char)('a' + i / 26), (char)('a' + i % 26), '\0'};
    while (ff_job_step(job, "row", key, &step)) ff_step_save(step, (struct ff_bytes){"1", 1});
    if (!step->done) abort();
  }
  ff_job_result(job, (struct ff_bytes){"1", 1});
  if (!--runs_left) ff_runtime_stop(runtime, UINT32_MAX);
  return 0;
}

static void submit_run(struct ff_engine *engine) {
  struct ff_str name = ff_text("job");
  if (ff_submit(engine, FF_WITH(submit, .execution_kind = name, .lane_id = name), NULL, NULL))
    abort();
}

/* The first run submits the others, so that the worker has registered by then. */
static int execute_run(struct ff_job *job, void *user) {
  static bool has_submitted;
  if (has_submitted) return execute_steps(job, user);
  has_submitted = true;
  CALLGRIND_START_INSTRUMENTATION;
  for (long i = 0; i < runs_left; i++) submit_run(ff_job_engine(job));
  return 0;
}

int main(int argc, char **argv) {
  struct ff_runtime_options options = FF_RUNTIME_OPTIONS_INIT;
  struct ff_open_options store = FF_OPEN_OPTIONS_INIT;
  struct ff_str queue = ff_text("job");
  struct ff_engine *engine = NULL;
  store.no_scanners = true; /* their work depends on the elapsed time */
  if (argc != 4 || ff_open("sqlite:bench.db", &store, &engine, NULL)) return 2;
  runs_left = strtol(argv[2], NULL, 10);
  steps = strtol(argv[3], NULL, 10);
  bool is_task = strcmp(argv[1], "task") == 0;
  if (!is_task) options.lane_ids = (struct ff_strs){&queue, 1};
  if (ff_runtime_new(engine, &options, &runtime, NULL)) return 1;
#ifdef FF_TASK /* absent in older releases */
  if (is_task && ff_runtime_task(runtime, FF_TASK(.name = "job", .run = execute_run), NULL))
    return 1;
#endif
  if (!is_task) ff_runtime_on(runtime, "job", execute_run, NULL);
  submit_run(engine);
  if (ff_runtime_run(runtime, NULL)) return 1;
  ff_runtime_free(runtime);
  ff_close(engine);
  return runs_left != 0;
}
