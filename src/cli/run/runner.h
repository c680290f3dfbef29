/*
 * Runs tasks in `ff`. The library's runtime uses its own threads, while the main thread handles signals.
 *
 * The runtime claims, renews and reports. A handler starts a command and reports how it exited. The handler may stop
 * the command at any time and release the task (ff_job_delay, ff_job_suspend), because the lease belongs to this
 * process and never to the command.
 */
#ifndef CLI_RUN_RUNNER_H
#define CLI_RUN_RUNNER_H

#include "cli/child/child.h"
#include "cli/task/server.h"

#include <pthread.h>
#include <stdatomic.h>

struct runner {
  struct ff_runtime *runtime; /* NULL until started */
  pthread_t thread, main_thread;
  atomic_bool over;  /* the runtime has stopped */
  atomic_int ending; /* 1 = commands are stopping gracefully; 2 = they are being killed */
  _Atomic int64_t stopped_at; /* monotonic ms; 0 = the runtime is still claiming */
  int end_fd;        /* readable once `ending` is nonzero */
  enum ff_rc rc;     /* the runtime's result, once it has stopped */
  struct ff_error error;
  struct task_server tasks; /* serves requests from the commands */
};

/* Creates the task directory, which the guard must remove, and blocks INT, TERM and HUP until runner_await_signal.
 * Call on the main thread before starting others. Sets errno on failure. */
bool runner_init(struct runner *runner);
void runner_fini(struct runner *runner);
/* Starts the runtime. Kinds are as in ff_runtime_on. Errors: those of ff_runtime_new, resource_exhausted. */
enum ff_rc runner_start(struct runner *runner, struct ff_engine *engine,
                      const struct ff_runtime_options *options, ff_handler_fn handler, void *user,
                      struct ff_error *error);
/* Waits up to wait_ms for a signal or for the runtime to stop. Returns true for a signal that counts. Main thread
 * only. */
bool runner_await_signal(int64_t wait_ms);
/* Stops claiming tasks, and lets running tasks continue. Thread-safe. */
void runner_drain(struct runner *runner);
/* Drains, and asks commands to stop. A second call kills them. Returns the number of earlier calls. Thread-safe. */
int runner_end(struct runner *runner);
/* Returns the result of ff_runtime_run. Call after the runtime has stopped. */
enum ff_rc runner_join(struct runner *runner, struct ff_error *error);

/* ---- for handlers ---- */

/* The descriptors that must wake the thread that watches a task's command. */
void runner_wakes(const struct runner *runner, const struct task *task, int wake[2]);
/* Why runner_stop_if_needed stopped a command. LOST: the lease was lost. GIVEN_BACK: a waiting step released the
 * task. */
enum runner_reason { RUNNER_GOES_ON, RUNNER_LOST, RUNNER_ENDS, RUNNER_GIVEN_BACK };
enum runner_reason runner_stop_if_needed(const struct runner *runner, const struct task *task,
                                         struct child *child);

#endif
