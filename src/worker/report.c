/*
 * Telling the engine how an attempt ended, until it is known to have heard.
 *
 * A call whose outcome is unknown is repeated as it was: the handle makes it safe (WK-33, WK-34). The
 * lease is kept meanwhile. A completion takes the next task in the same commit.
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
  ff_clear(&job->claimed);
  ff_clear(&job->fused);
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

static struct ff_bytes result_of(const struct ff_job *job) {
  struct ff_str text = buffer_text(&job->text);
  return job->has_result ? (struct ff_bytes){text.ptr, text.len} : (struct ff_bytes){NULL, 0};
}

static struct ff_str encoding_of(const struct ff_job *job) {
  return job->has_result && job->encoding[0] ? ff_text(job->encoding) : (struct ff_str){NULL, 0};
}

static enum ff_rc complete(struct ff_job *job, struct ff_job_ending *ending) {
  struct ff_complete_args args = FF_ARGS(complete);
  struct ff_complete_result result;
  args.handle = job->task->handle;
  args.result_payload = result_of(job);
  args.result_encoding = encoding_of(job);
  TRY(ff_complete(job->runtime->engine, &args, &result, &ending->error));
  ending->outcome = result.outcome;
  ff_clear(&result);
  return FF_OK;
}

static enum ff_rc complete_and_claim(struct ff_job *job, struct ff_complete_and_claim_result *next,
                                     struct ff_job_ending *ending) {
  const struct ff_runtime_options *o = &job->runtime->options;
  struct ff_complete_and_claim_args args = FF_ARGS(complete_and_claim);
  args.handle = job->task->handle;
  args.result_payload = result_of(job);
  args.result_encoding = encoding_of(job);
  args.lane_ids = (struct ff_strs){job->lanes, o->lane_ids.count};
  args.capabilities = o->capabilities;
  args.kinds = o->kinds;
  args.worker_id = o->worker_id;
  args.worker_instance_id = o->worker_instance_id;
  args.lease_ttl_ms = o->lease_ttl_ms;
  args.request_id = ff_text(job->request);
  args.apart = o->apart || job->runtime->busy == 1;
  TRY(ff_complete_and_claim(job->runtime->engine, &args, next, &ending->error));
  ending->outcome = FF_outcome_completed;
  return FF_OK;
}

static enum ff_rc fail(struct ff_job *job, struct ff_job_ending *ending) {
  struct ff_fail_args args = FF_ARGS(fail);
  struct ff_fail_result result;
  args.handle = job->task->handle;
  args.reason = buffer_text(&job->text);
  args.detail = job->category;
  args.failure_class = job->failure_class;
  TRY(ff_fail(job->runtime->engine, &args, &result, &ending->error));
  ending->delay_until = result.delay_until;
  ending->outcome = result.outcome;
  ff_clear(&result);
  return FF_OK;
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

static enum ff_rc cancel(struct ff_job *job, struct ff_job_ending *ending) {
  struct ff_cancel_args args = FF_ARGS(cancel);
  struct ff_cancel_result result;
  args.handle = job->task->handle;
  args.reason = buffer_text(&job->text);
  TRY(ff_cancel(job->runtime->engine, &args, &result, &ending->error));
  ending->outcome = result.outcome;
  ff_clear(&result);
  return FF_OK;
}

/* How an end is told, and what came of it. */
struct report {
  bool alone; /* a completion takes no next task; said once, it stays so: a repeat is the same call */
  struct ff_complete_and_claim_result next; /* may have a task, of a completion */
  struct ff_job_ending ending;
};

static enum ff_rc say(struct ff_job *job, struct report *r) {
  if (job->invocation && task_ends_with_command(job))
    return task_send_ending(job, !r->alone, &r->ending);
  switch (job->end) {
  case JOB_RETURNED:
    return r->alone || job->invocation ? complete(job, &r->ending)
                                       : complete_and_claim(job, &r->next, &r->ending);
  case JOB_FAILED: return fail(job, &r->ending);
  case JOB_DELAYED: return delay(job, &r->ending);
  case JOB_CHILDREN: return wait_children(job, &r->ending);
  case JOB_CANCELLED: return cancel(job, &r->ending);
  case JOB_WAITING:
  case JOB_RELEASED: break; /* only tasks end like this */
  case JOB_SUSPENDED: r->ending.outcome = FF_outcome_suspended; break;
  }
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
  for (int64_t pause = 50; job->end == JOB_SUSPENDED || !lease_is_lost(job);
       pause = pause < 500 ? 2 * pause : 1000) {
    r->ending.error = (struct ff_error){0};
    if (say(job, r) == FF_OK) return;
    if (fail_instead(job, &r->ending.error)) continue;
    if (!job_error_passes(&r->ending.error)) {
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
  if (job->invocation && report.ending.outcome == FF_outcome_none) task_settle(job);
  look_at_others(job);
  if (job->on_end) job->on_end(job, &report.ending, job->on_end_user);
  job_drop(job);
  job->fused = report.next;
  if (report.next.outcome == FF_outcome_claimed) job->task = &job->fused.task;
  if (job->commands.next_claim.runs.count) {
    job->commands.claim = job->commands.next_claim;
    job->commands.next_claim = (struct ff_apply_commands_result){0};
    task_accept_claim(job);
  }
  job_hold(job, since_us);
}
