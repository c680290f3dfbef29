/*
 * Sends the commands and claims through apply_commands.
 */
#include "worker/task/task.h"

enum {
  DEFAULT_QUEUE_PERIOD = 64
}; /* `default` rarely has runs, so a busy thread skips it in most claims */
enum { UNCHECKED_VALUE_BYTES = 65536 };

/* ---- claims ---- */

static void add_claim(struct ff_job *job, struct ff_apply_commands_args *args) {
  const struct ff_runtime_options *o = &job->runtime->options;
  args->max = 1;
  args->lane_ids = (struct ff_strs){job->lanes, o->lane_ids.count};
  if (job->runtime->tasks.claims_default && (!job->task || job->claims % DEFAULT_QUEUE_PERIOD == 0))
    args->lane_ids = (struct ff_strs){job->lanes - 1, o->lane_ids.count + 1};
  args->kinds = o->kinds;
  args->capabilities = o->capabilities;
  args->worker_id = job_has_definition(job) ? o->worker_instance_id : o->worker_id;
  args->worker_instance_id = o->worker_instance_id;
  args->lease_ttl_ms = o->lease_ttl_ms;
  args->request_id = ff_text(job->request);
  args->apart = job->runtime->busy == (job->task ? 1 : 0);
  args->own_processes = o->apart;
  args->no_batches = true;
  job->commands.late_saves = atomic_load(&job->runtime->tasks.late_saves);
}

/* A claim serves its queues in order, so the queues take turns only if the worker rotates them. */
static void move_queue_to_end(struct ff_job *job, struct ff_str queue) {
  for (size_t i = 0; i + 1 < job->runtime->options.lane_ids.count; i++) {
    struct ff_str current = job->lanes[i];
    if (!text_equal(current, queue)) continue;
    job->lanes[i] = job->lanes[i + 1];
    job->lanes[i + 1] = current;
  }
}

void task_accept_claim(struct ff_job *job) {
  if (!job->commands.claim.runs.count) return;
  job->invocation = job->commands.claim.runs.items;
  job->task = &job->invocation->task;
  job->commands.is_paused = false;
  move_queue_to_end(job, job->task->lane_id);
}

enum ff_rc task_claim(struct ff_job *job, uint64_t wait_ms, struct ff_error *error) {
  struct ff_apply_commands_args args = FF_ARGS(apply_commands);
  add_claim(job, &args);
  args.max_wait_ms = wait_ms;
  TRY(ff_apply_commands(job->runtime->engine, &args, &job->commands.claim, error));
  task_accept_claim(job);
  return FF_OK;
}

/* ---- commands ---- */

static enum ff_rc read_result(struct ff_job *job, const struct ff_apply_commands_result *result,
                              struct ff_error *error) {
  if (result->results.count != 1)
    return error_set(error, FF_CODE_transport, "expected the result of one command, got %zu",
                     result->results.count);
  const struct ff_command_slot *slot = result->results.items;
  if (slot->lease_lost) job_lose_lease(job);
  if (slot->error.rc != FF_OK) {
    *error = slot->error;
    return error->rc;
  }
  job->commands.is_paused = result->paused.count > 0;
  job_hear_cancel(job, slot->cancel_requested);
  for (size_t i = 0; i < result->warnings.count; i++) {
    const struct ff_run_warning *warning = &result->warnings.items[i].warning;
    runtime_log(job->runtime, FF_LOG_WARN, "%s: " TEXT_FMT " " TEXT_FMT,
                job->task->execution_id.text, TEXT_ARG(warning->message),
                TEXT_ARG(warning->remedy));
  }
  return FF_OK;
}

/* A lost lease is no reason to stop yet. The store accepts a late result, and a lost response may hold the next run. */
static bool may_repeat(const struct ff_job *job, int64_t failing_since_us) {
  const struct ff_runtime *r = job->runtime;
  int64_t failing_us = clock_monotonic_us() - failing_since_us;
  if (atomic_load(&r->given_up)) return false;
  bool is_lost = atomic_load(&job->lost);
  if (!is_lost && failing_us < (int64_t)r->options.lease_ttl_ms * 1000) return true;
  return !runtime_is_out_of_patience(r, failing_since_us) &&
         (!is_lost || failing_us < LOST_HANDLER_WAIT_US);
}

/* The public function checks every pointer and size of the command. In the two most frequent commands, only the value
 * comes from the handler. */
static enum ff_rc call_engine(struct ff_engine *engine, const struct ff_apply_commands_args *args,
                              struct ff_apply_commands_result *result, struct ff_error *error) {
  const struct ff_command *c = args->commands.items;
  bool is_frequent = c->type == FF_command_type_save_step || c->type == FF_command_type_finish;
  bool is_small = c->value.ptr ? c->value.len <= UNCHECKED_VALUE_BYTES : !c->value.len;
  if (is_frequent && is_small && !api_is_left_behind(engine))
    return api_dispatch(engine, OP_apply_commands, args, result, NULL, NULL, error);
  return ff_apply_commands(engine, args, result, error);
}

enum ff_rc task_send(struct ff_job *job, struct task_call *call, struct ff_error *error) {
  struct ff_apply_commands_args args = FF_ARGS(apply_commands);
  struct ff_command_extras extras = {.undoes = call->undoes, .inputs_digest = call->inputs_digest};
  const struct task_steps *steps = job->steps ? &job->steps->task : NULL;
  int64_t failing_since_us = 0;
  if (steps && steps->received.name.len)
    extras.received = (struct ff_received_steps){&steps->received, 1};
  if (steps && call->command.type == FF_command_type_suspend)
    extras.known_steps = steps->stored_count;
  call->command.handle = job->task->handle;
  args.commands = (struct ff_commands){&call->command, 1};
  if (call->options) args.options = (struct ff_command_options_list){call->options, 1};
  if (extras.undoes.count || extras.received.count || extras.known_steps ||
      extras.inputs_digest.len)
    args.extras = (struct ff_command_extras_list){&extras, 1};
  if (call->encoding.ptr) args.encodings = (struct ff_strs){&call->encoding, 1};
  if (call->claims) add_claim(job, &args);
  for (int64_t pause = 50;; pause = pause < PAUSE_MAX_MS / 2 ? 2 * pause : PAUSE_MAX_MS) {
    enum ff_rc rc = call_engine(job->runtime->engine, &args, &call->result, error);
    if (rc == FF_OK) rc = read_result(job, &call->result, error);
    if (rc == FF_OK || !job_error_passes(error)) return rc;
    if (!failing_since_us) failing_since_us = clock_monotonic_us();
    if (!may_repeat(job, failing_since_us)) return rc;
    ff_clear(&call->result);
    call->result = (struct ff_apply_commands_result){0};
    runtime_pause_after(error, pause);
  }
}

struct ff_str task_choose_encoding(const struct ff_job *job, struct ff_str given) {
  if (given.len) return given;
  return job_has_definition(job) ? (struct ff_str){NULL, 0} : TEXT_LIT("");
}

void task_abort(struct ff_job *job, const struct ff_error *error) {
  if (atomic_load(&job->lost)) return;
  if (job_error_passes(error) || error->code == FF_CODE_unauthorized) {
    job_give_up(job, error);
    return;
  }
  job_reject_step(job, error);
  /* A retry may succeed, for example once the queue of a child accepts runs again. */
  if (error->rc != FF_VALIDATION && error->code != FF_CODE_replay_not_allowed)
    job->failure_class = FF_failure_class_transient;
}
