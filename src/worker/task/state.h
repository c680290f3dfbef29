/*
 * The fields that the worker protocol needs in a runtime, a job and a step table.
 */
#ifndef WORKER_TASK_STATE_H
#define WORKER_TASK_STATE_H

#include "api/worker_protocol.h"

#include <stdatomic.h>

struct runtime_tasks {
  struct ff_task_definition *definitions; /* their strings are in the runtime's arena */
  struct ff_task_options *options;
  uint32_t count;
  bool claims_default; /* also claim from the queue `default` */
  bool is_heartbeat_due; /* even if there is nothing to report */
  _Atomic int64_t drain_ends_us; /* since boot; 0 = the worker is not stopping */
  _Atomic uint32_t step_grace_ms; /* see runtime_set_step_grace; 0 = the whole drain */
  _Atomic uint64_t late_saves;   /* steps that were saved after their lease was lost */
};

struct job_commands {
  struct ff_apply_commands_result claim, next_claim;
  uint64_t late_saves; /* of the runtime, before the claim was sent */
  bool is_paused;
  uint32_t awaited_children; /* for JOB_WAITING */
  bool ignores_cancel;       /* for JOB_WAITING: a cancellation request must not resume the run */
  uint32_t release_delay_ms; /* for JOB_RELEASED */
  atomic_bool saw_cancelled; /* ff_job_cancelled has returned true */
  atomic_bool has_successor; /* another worker can take the run over from this stopping worker */

  /* Written under the runtime's lock. */
  struct ff_id run_id;
  const struct run *running;
  int64_t running_since_us;
  uint32_t running_attempt;
  uint64_t running_after;
  bool is_running_reported;
  int64_t lost_at_us; /* when the heartbeat noticed the lost lease; 0 = it hasn't */
};

struct history_entry {
  const struct ff_history_step *step;
  bool is_used;
};

struct task_history {
  struct history_page *pages;
  struct history_entry *entries; /* sorted by name and key; NULL = not loaded */
  size_t count;
  uint64_t last; /* the highest seq */
};

struct call_list {
  struct recorded_call *first, *last;
  struct recorded_call *first_unused; /* NULL = start at the first */
};

enum { TIMED_ATTEMPTS = 5 };

struct task_steps {
  struct task_history own, failed_run;
  uint64_t seen;         /* every finished step up to this seq is known */
  uint64_t stored_count; /* steps that the engine has reported */
  /* The started_after of children. It omits siblings that weren't joined, so that a retry treats them as concurrent. */
  uint64_t children_after;
  uint32_t open_children;
  struct call_list saved_calls, unsaved_calls;
  uint64_t last_call_record; /* the highest key */
  struct ff_received_step received; /* the last signal wait that finished in this invocation */
  uint64_t attempts_ms[TIMED_ATTEMPTS];
  uint32_t attempt_count;
};

#endif
