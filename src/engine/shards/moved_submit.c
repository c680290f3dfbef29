/*
 * Follows a submission to the shard of a moved run: see moved_submit.h.
 */
#include "engine/shards/moved_submit.h"

#include "engine/executor/audit.h"
#include "engine/executor/internal.h"
#include "op/create/submit.h"

/* Returns NULL unless the error redirects a submission. */
static struct shard *redirect_target(struct shards *shards, const struct ff_error *error) {
  const char *run = error->rc == FF_OK ? NULL : ff_error_context_get(error, SUBMIT_MOVED_RUN);
  return run ? shard_of_run(shards, ff_text(run)) : NULL;
}

static enum ff_rc submit_in(struct shard *shard, const struct ff_submit_args *args,
                            struct moved_result moved, struct ff_submit_result *result,
                            struct ff_error *error) {
  TRY(shard_await_usable(shard, error));
  struct call call = {.op = OP_submit, .args = args, .out = result, .acknowledges = true};
  arena_init(&call.arena);
  call_reserve(&call, 1);
  const struct request *request = call_request(shard->engine, &call, OP_submit, args);
  ((struct submit_prep *)request->prep)->moved = moved;
  if (shard == shard_of_submission(shard->shards, args)) audit_mark_requests(shard->engine, &call);
  error_none(error);
  enum ff_rc rc = internal_run_all(shard->engine, &call, error);
  arena_fini(&call.arena);
  return rc;
}

static void mention_replaced_run(struct ff_error *error) {
  struct ff_error cause = *error;
  snprintf(
      error->detail, sizeof error->detail,
      "the key's run may have been cancelled without a replacement, so repeat the call: %.170s",
      cause.detail);
}

/* Repeats the first step, because an earlier item of the same call may have taken the key. */
static enum ff_rc follow_redirect(struct shards *shards, const struct ff_submit_args *args,
                                  struct ff_submit_result *result, struct ff_error *error) {
  struct shard *of_key = shard_of_submission(shards, args);
  struct moved_result moved = {0};
  struct ff_submit_result applied = {0};
  enum ff_rc rc = submit_in(of_key, args, moved, result, error);
  struct shard *of_run = redirect_target(shards, error);
  if (!of_run) return rc;
  TRY(submit_in(of_run, args, moved, &applied, error));
  moved.outcome = applied.outcome;
  TRY(exec_id_parse(ff_text(applied.execution_id.text), "execution_id",
                    shards->front.config.flow_partitions, &moved.run, error));
  rc = submit_in(of_key, args, moved, result, error);
  if (rc != FF_OK && args->on_conflict == FF_on_conflict_replace) mention_replaced_run(error);
  TRY(rc);
  if (applied.outcome == FF_outcome_duplicate) *result = applied; /* which has the run's status */
  return FF_OK;
}

/* ---- submit ---- */

/* An error may come from either shard, so it must not count against the shard of the job. */
static enum ff_rc follow_submission(struct route_part *part) {
  struct route_part *first = part->call->state;
  first->rc = follow_redirect(part->call->shards, part->args, first->result, &first->error);
  return FF_OK;
}

/* The redirect remains only if the job didn't start. */
static enum ff_rc adopt_followed(struct routed_call *call) {
  const struct route_part *first = call->state;
  struct shard *target = redirect_target(call->shards, &first->error);
  return route_adopt(call, target ? call->parts[target->index] : first);
}

static enum ff_rc check_submission(struct routed_call *call) {
  const struct route_part *first = call->state;
  struct shard *target = redirect_target(call->shards, &first->error);
  if (!target) return route_adopt(call, first);
  route_job(call, target, follow_submission);
  return route_then(call, adopt_followed);
}

enum ff_rc route_submit_with_key_options(struct routed_call *call) {
  struct shard *shard = shard_of_submission(call->shards, call->args);
  call->state = route_send(call, shard, call->op, call->args);
  return route_then(call, check_submission);
}

/* ---- submit_many ---- */

static enum ff_rc follow_items(struct route_part *part) {
  const struct ff_submit_many_args *args = part->args;
  const struct ff_submit_many_result *merged = part->call->result;
  struct shards *shards = part->call->shards;
  for (size_t i = 0; i < merged->slots.count; i++) {
    struct ff_submit_slot *slot = (struct ff_submit_slot *)&merged->slots.items[i];
    struct ff_submit_result result = {0};
    if (!redirect_target(shards, &slot->error)) continue;
    if (follow_redirect(shards, &args->items.items[i], &result, &slot->error) != FF_OK) continue;
    *slot = (struct ff_submit_slot){.outcome = result.outcome,
                                    .execution_id = result.execution_id,
                                    .public_state = result.public_state,
                                    .status = result.status};
  }
  return FF_OK;
}

/* Redirects remain only if the job didn't start. */
static enum ff_rc fail_remaining_items(struct routed_call *call) {
  const struct route_part *job = call->state;
  const struct ff_submit_many_result *merged = call->result;
  for (size_t i = 0; i < merged->slots.count; i++) {
    struct ff_submit_slot *slot = (struct ff_submit_slot *)&merged->slots.items[i];
    if (redirect_target(call->shards, &slot->error)) slot->error = job->error;
  }
  return FF_OK;
}

enum ff_rc route_redirected_items(struct routed_call *call) {
  const struct ff_submit_many_result *merged = call->result;
  for (size_t i = 0; i < merged->slots.count; i++) {
    struct shard *target = redirect_target(call->shards, &merged->slots.items[i].error);
    if (!target) continue;
    call->state = route_job(call, target, follow_items);
    return route_then(call, fail_remaining_items);
  }
  return FF_OK;
}
