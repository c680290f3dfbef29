/*
 * Telling the engine how an attempt ended, until it is known to have heard.
 *
 * A call whose outcome is unknown is repeated as it was: the handle makes it safe (WK-33, WK-34). The
 * lease is kept meanwhile. A command that ends the invocation claims the next run in the same commit.
 */
#include "worker/task/task.h"

#include "base/os/wakeup.h"

#include <stdlib.h>

bool job_error_passes(const struct ff_error *error) {
  switch (error->rc) {
  case FF_TRANSPORT:
  case FF_TIMEOUT:
  case FF_UNAVAILABLE:
  case FF_RESOURCE_EXHAUSTED: return true;
  /* the second is that of a layer (Y-2): the engine refuses no worker's call with it */
  default:
    return error->code == FF_CODE_retry_exhausted || error->code == FF_CODE_rate_limit_exceeded;
  }
}

void job_drop(struct ff_job *job) {
  if (job->steps) job_free_steps(job);
  ff_clear(&job->commands.claim);
  job->invocation = NULL;
  job->task = NULL;
}

void job_hold(struct ff_job *job, int64_t since_us) {
  struct ff_runtime *r = job->runtime;
  pthread_mutex_lock(&r->lock);
  job->held = job->task != NULL;
  job->generation++;
  if (job->task) job->handle = job->task->handle;
  job->good_until_us = since_us + (int64_t)r->options.lease_ttl_ms * 1000;
  if (job->cancel_fd >= 0 && !atomic_load(&r->given_up)) (void)os_wakeup_take(job->cancel_fd);
  atomic_store(&job->lost, false);
  free(atomic_exchange(&job->cancel_asked, NULL));
  job->cancelled = false;
  if (job->invocation) {
    job->commands.run_id = job->task->execution_id;
    job->commands.lost_at_us = 0;
    atomic_store(&job->commands.saw_cancelled, false);
    atomic_store(&job->commands.has_successor, false);
  }
  pthread_mutex_unlock(&r->lock);
}

struct ff_str job_next_request(struct ff_job *job) {
  struct ff_str instance = job->runtime->options.worker_instance_id;
  uint64_t parts[] = {hash_fnv1a64(instance.ptr, instance.len), ++job->claims << 16 | job->index};
  hex_encode(parts, sizeof parts, job->request);
  return ff_text(job->request);
}

static bool time_is_over(struct ff_job *job) {
  pthread_mutex_lock(&job->runtime->lock);
  bool over = clock_boot_us() >= job->good_until_us;
  pthread_mutex_unlock(&job->runtime->lock);
  return over;
}

/* Whose time is over does not know yet whether somebody else has the execution: it asks, by renewing. */
static bool lease_is_lost(struct ff_job *job) {
  if (!atomic_load(&job->lost) && time_is_over(job)) {
    if (atomic_load(&job->runtime->given_up)) return true; /* nobody renews any more */
    job_renew(job);
  }
  return atomic_load(&job->lost);
}

static enum ff_rc delay(struct ff_job *job, struct ff_job_ending *ending) {
  struct ff_delay_args args = FF_ARGS(delay);
  struct ff_delay_result result;
  args.handle = job->task->handle;
  args.delay_until = job->delay_until;
  TRY(ff_delay(job->runtime->engine, &args, &result, &ending->error));
  ending->outcome = result.outcome;
  ff_clear(&result);
  return FF_OK;
}

static enum ff_rc wait_children(struct ff_job *job, struct ff_job_ending *ending) {
  struct ff_wait_children_args args = FF_ARGS(wait_children);
  struct ff_wait_children_result result;
  args.handle = job->task->handle;
  TRY(ff_wait_children(job->runtime->engine, &args, &result, &ending->error));
  ending->outcome = result.outcome;
  ff_clear(&result);
  return FF_OK;
}

/* How an end is told, and what came of it. */
struct report {
  bool alone; /* the command claims no next run; said once, it stays so: a repeat is the same call */
  struct ff_job_ending ending;
};

/* No command waits until a date or for the dependencies of a flow. */
static enum ff_rc say(struct ff_job *job, struct report *r) {
  if (job->end == JOB_DELAYED) return delay(job, &r->ending);
  if (job->end == JOB_CHILDREN) return wait_children(job, &r->ending);
  if (job->end != JOB_SUSPENDED) return task_send_ending(job, !r->alone, &r->ending);
  r->ending.outcome = FF_outcome_suspended;
  return FF_OK;
}

/* An end that cannot be taken (a result too large, a delay until no time) will not be taken from the next
 * attempt either: without this the work would run again whenever its lease is over. */
static bool fail_instead(struct ff_job *job, const struct ff_error *error) {
  bool large = error->code == FF_CODE_payload_too_large;
  if (job->end == JOB_FAILED || (!large && error->code != FF_CODE_invalid_input)) return false;
  job->is_end_final = false;
  ff_job_fail(job, FF_failure_class_permanent, large ? "result_too_large" : "end_refused", "%s: %s",
              large ? "the result is too large" : "the handler's outcome was rejected",
              error->detail);
  return true;
}

/* Until the engine has heard it, refuses it, or the lease is lost. */
static void say_until_heard(struct ff_job *job, struct report *r) {
  int64_t since_us = clock_monotonic_us();
  for (int64_t pause = 50; job->end == JOB_SUSPENDED || !lease_is_lost(job);
       pause = pause < 500 ? 2 * pause : 1000) {
    r->ending.error = (struct ff_error){0};
    if (say(job, r) == FF_OK) return;
    if (fail_instead(job, &r->ending.error)) continue;
    if (!job_error_passes(&r->ending.error) || runtime_is_out_of_patience(job->runtime, since_us)) {
      const struct ff_error *why = &r->ending.error;
      runtime_log(job->runtime, FF_LOG_WARN, "%s attempt %u: could not record the outcome: %s%s%s",
                  job->task->execution_id.text, job->task->attempt_index, ff_code_name(why->code),
                  why->detail[0] ? ": " : "", why->detail);
      return;
    }
    runtime_pause_after(&r->ending.error, pause);
  }
  r->ending.error = (struct ff_error){0};
  runtime_log(job->runtime, FF_LOG_WARN,
              "%s attempt %u: %s, so the handler's outcome was not recorded",
              job->task->execution_id.text, job->task->attempt_index,
              job->cancelled ? "the run was cancelled" : "the lease was lost");
}

/* The end of a member of a flow may end others, which work here. */
static void look_at_others(struct ff_job *job) {
  struct ff_runtime *r = job->runtime;
  if (job->task->flow_id.text[0] && r->busy > 1 && !atomic_exchange(&r->look, true))
    park_wake(&r->wake, 1);
}

static bool may_claim(const struct ff_job *job) {
  struct ff_runtime *r = job->runtime;
  pthread_mutex_lock(&r->lock);
  bool may = !r->over && !apart_from(r, job);
  pthread_mutex_unlock(&r->lock);
  return may;
}

void job_report(struct ff_job *job) {
  struct report report = {.alone = !may_claim(job)};
  int64_t since_us = clock_boot_us();
  job_next_request(job);
  say_until_heard(job, &report);
  if (report.ending.outcome == FF_outcome_none && !job_error_passes(&report.ending.error))
    task_settle(job);
  look_at_others(job);
  if (job->on_end) job->on_end(job, &report.ending, job->on_end_user);
  job_drop(job);
  if (job->commands.next_claim.runs.count) {
    job->commands.claim = job->commands.next_claim;
    job->commands.next_claim = (struct ff_apply_commands_result){0};
    task_accept_claim(job);
  }
  job_hold(job, since_us);
}
