/*
 * The step record, and the operations save_step and fail_step.
 *
 * A step is identified by its run, the run's generation, a name and a key. It is open while it is `trying` or
 * `waiting`, and step_end gives it its outcome. A call on a step has two phases: step_call_read loads the records and
 * checks the lease, and step_call_write stages the changes.
 *
 * Rules:
 * - The first outcome wins. For a finished step, step_call_write leaves `step` NULL, so a repeated or concurrent call
 *   gets the outcome that was saved first.
 * - `saved` numbers the steps of a generation in the order in which they finished, starting at 1.
 * - A call extends the lease in the same commit, so a handler that saves steps often enough keeps its lease. The
 *   extension is skipped if the lease is still fresh and the worker sends heartbeats.
 * - A result that is too large fails the step permanently, because a retry would repeat the step's side effects.
 * - A run has at most STEPS_MAX steps. A result is too large if it would bring their total above STEP_BYTES_MAX.
 *
 * Costs: saving a step reads and writes the run and that step, however many steps the run has. In the first generation,
 * save_step loads both in one round. A result above STEP_INLINE_BYTES gets a separate record, so that scans of the
 * steps don't load it.
 */
#include "base/debug_invariant.h"
#include "op/hooks.h"
#include "op/step/cause.h"
#include "op/step/lenient.h"
#include "op/step/open_steps.h"
#include "op/step/race_warnings.h"
#include "op/step/recorded_calls.h"
#include "op/step/step_log.h"
#include "op/step/undo.h"
#include "op/values/value_types.h"

#define REASON_MAX_BYTES 65536
#define WORD_MAX_BYTES 256
#define PAUSE_KEPT_MS 10000 /* a longer backoff releases the lease */

enum ff_rc step_check_name(struct ff_str name, struct ff_str key, struct ff_error *e) {
  if (!text_nonempty(name))
    return error_field(e, FF_CODE_invalid_input, "name", "must not be empty");
  TRY(text_check(name, "name", STEP_NAME_MAX_BYTES, e));
  return text_check(key, "key", STEP_KEY_MAX_BYTES, e);
}

struct step step_key_of(const struct execution *x, struct ff_str name, struct ff_str key) {
  return (struct step){.partition = x->partition,
                       .execution_id = x->id,
                       .generation = x->generation,
                       .name = name,
                       .step_key = text_nonempty(key) ? key : TEXT_LIT("")};
}

void step_view(const struct step *s, struct ff_step *out) {
  *out = (struct ff_step){.name = s->name,
                          .key = s->step_key,
                          .state = s->state,
                          .result = s->result,
                          .result_encoding = s->result_encoding,
                          .result_size = s->result_size,
                          .reason = s->reason,
                          .category = s->category,
                          .tries = s->tries,
                          .attempt_index = s->attempt_index,
                          .saved = s->saved,
                          .behind = s->behind,
                          .began_at = s->began_at,
                          .ended_at = s->ended_at,
                          .next_try_at = s->next_try_at,
                          .due_at = s->due_at,
                          .signal = s->signal,
                          .question = s->question,
                          .sender = s->sender};
  if (uuid_is_nil(s->child_id)) return;
  exec_id_format((struct exec_id){s->partition, s->child_id}, &out->child_execution_id);
}

/* ---- helpers for all calls on a step ---- */

enum ff_rc step_call_prepare(const struct op_config *config, const struct ff_handle *handle,
                             struct ff_str name, struct ff_str key, void *prep,
                             struct ff_error *e) {
  TRY(handle_check_tag(config, handle, e));
  TRY(step_check_name(name, key, e));
  return handle_decode(handle, config->backend, config->flow_partitions, prep, e);
}

enum ff_rc step_call_read(struct step_call *c, struct ff_str name, struct ff_str key,
                          struct ff_error *e) {
  struct fence fence = fence_of_handle(c->handle);
  TRY(execution_load(c->tx, c->handle->execution, &c->read, e));
  if (!c->lease_lost) TRY(fence_check(c->tx, c->read, &fence, FENCE_FULL, e));
  struct step at = step_key_of(c->read, name, key);
  if (c->is_likely_new && at.generation) tx_expect_absent(c->tx, RECORD_KIND_step, &at);
  TRY(tx_get_step(c->tx, &at, &c->stored));
  bool has_room = c->stored || c->read->step_count < STEPS_MAX;
  if (!has_room) TRY(recorded_calls_leave_room(c->tx, c->read, name, &has_room));
  if (has_room) return FF_OK;
  return error_field(e, FF_CODE_step_limit_exceeded, "name",
                     "the run already has %d steps, which is the limit; move work into child runs",
                     STEPS_MAX);
}

static bool is_open(const struct step *s) {
  return s->state == FF_step_state_trying || s->state == FF_step_state_waiting;
}

static int64_t before(const struct tx *tx, uint64_t took_ms) {
  int64_t now = tx_now(tx);
  return took_ms < (uint64_t)now ? now - (int64_t)took_ms : now;
}

/* An extension costs an event, and moves the run in an index, which prevents a HOT update on PostgreSQL. */
static void keep_lease_alive(struct tx *tx, struct execution *x, uint64_t ttl_ms) {
  bool is_fresh = x->lease_expires_at - tx_now(tx) > (int64_t)(ttl_ms - ttl_ms / 3);
  if (is_fresh && tx_expects_heartbeats(tx)) execution_touch(tx, x);
  else lease_extend(tx, x, ttl_ms);
}

void step_call_write(struct step_call *c, struct ff_str name, struct ff_str key, uint64_t behind,
                     uint64_t took_ms) {
  struct execution *x = c->x = tx_edit_execution(c->tx, c->read);
  if (!c->lease_lost) keep_lease_alive(c->tx, x, c->handle->lease_ttl_ms);
  if (c->stored && !is_open(c->stored)) return;
  struct step at = step_key_of(x, name, key);
  struct step *s = c->stored ? tx_edit_step(c->tx, c->stored) : tx_insert_step(c->tx, &at);
  c->step = s;
  if (behind > x->steps_saved) behind = x->steps_saved;
  if (behind > s->behind) s->behind = behind;
  s->attempt_index = x->attempt_index;
  if (c->stored) return;
  if (!x->step_count++ && !x->steps_tracked && x->lifecycle_phase != FF_lifecycle_phase_terminal)
    x->steps_tracked = TRACKED_WITH_PROTOCOL_1;
  s->began_at = before(c->tx, took_ms);
}

static unsigned metric_of(enum ff_step_state state) {
  return state == FF_step_state_done     ? METRIC_step_done
         : state == FF_step_state_failed ? METRIC_step_failed
                                         : METRIC_step_timed_out;
}

void step_end(struct tx *tx, struct execution *x, struct step *s, enum ff_step_state state) {
  if (state != FF_step_state_withdrawn && !step_is_recorded_calls(s->name))
    tx_count(tx, METRIC_step_outcome, x->lane_id, metric_of(state), 1);
  if (child_is_open(s) && x->open_children) x->open_children--; /* also if save_step ends it */
  s->state = (uint8_t)state;
  s->saved = ++x->steps_saved;
  s->ended_at = tx_now(tx);
  s->next_try_at = s->asked_at = 0;
  s->asked_children = 0;
  if (state != FF_step_state_withdrawn) s->started_epoch = 0;
  if (s->question.len && state != FF_step_state_withdrawn) s->answered_at = s->ended_at;
  if (step_kind_of(s) != FF_step_kind_step) x->last_wait_seq = s->saved;
  if (s->was_outranked && state != FF_step_state_done) race_warn_of_outranked_wait(tx, x, s);
  step_untrack(x, s);
}

void step_put_result(struct tx *tx, struct execution *x, struct step *s, struct ff_bytes result,
                     struct ff_str encoding) {
  x->step_bytes += result.len;
  s->result_size = result.len;
  s->result_encoding = encoding;
  s->reason = s->category = s->details = (struct ff_str){NULL, 0};
  if (result.len <= STEP_INLINE_BYTES) {
    s->result = result;
    return;
  }
  struct step_result key = {.partition = s->partition,
                            .execution_id = s->execution_id,
                            .generation = s->generation,
                            .name = s->name,
                            .step_key = s->step_key};
  tx_insert_new_step_result(tx, &key)->data = result;
}

/* ---- save_step ---- */

static enum ff_rc save_prepare(const struct op_config *config, const void *args, void *prep,
                               struct arena *arena, struct ff_error *e) {
  const struct ff_save_step_args *a = args;
  (void)arena;
  TRY(encoding_check(a->result_encoding, "result_encoding", e));
  return step_call_prepare(config, &a->handle, a->name, a->key, prep, e);
}

/* The step's side effects have happened, so an oversized result must not cause a retry. */
static bool too_large(const struct step_call *c, size_t size, struct ff_str *reason) {
  uint64_t each = tx_config(c->tx)->max_result_payload_bytes;
  bool alone = size > each;
  if (!alone && c->x->step_bytes + size <= STEP_BYTES_MAX) return false;
  *reason = arena_printf(tx_arena(c->tx),
                         "the result of %zu bytes exceeds the limit of %llu for %s; store it "
                         "elsewhere and return a reference",
                         size, (unsigned long long)(alone ? each : STEP_BYTES_MAX),
                         alone ? "one result" : "all steps of a run");
  return true;
}

static enum ff_rc note_unused(struct step_call *c, struct ff_error *e) {
  if (!c->stored)
    return error_field(e, FF_CODE_invalid_input, "name",
                       "only an existing step can be marked as unused");
  c->x = tx_edit_execution(c->tx, c->read);
  lease_extend(c->tx, c->x, c->handle->lease_ttl_ms);
  tx_edit_step(c->tx, c->stored)->unused_in = c->x->attempt_index + 1;
  return FF_OK;
}

bool step_is_charge(struct ff_str name) {
  struct ff_str prefix = TEXT_LIT(STEP_CHARGE_PREFIX);
  return name.len > prefix.len && text_equal(text_of(name.ptr, prefix.len), prefix);
}

enum ff_rc step_call_save(struct step_call *c, struct ff_bytes result, struct ff_str encoding) {
  struct step *s = c->step;
  struct ff_str reason;
  DEBUG_INVARIANT(!c->stored || is_open(c->stored));
  s->tries++;
  if (step_is_charge(s->name)) c->x->charge_totals = (struct ff_str){NULL, 0};
  bool large = too_large(c, result.len, &reason);
  step_end(c->tx, c->x, s, large ? FF_step_state_failed : FF_step_state_done);
  if (large) s->reason = reason, s->category = TEXT_LIT("permanent");
  else step_put_result(c->tx, c->x, s, result, encoding);
  if (s->undoes.len && !large) TRY(undo_complete(c->tx, c->x, s));
  return run_stream_step_finished(c->tx, c->x, s);
}

/* Most runs are in their first generation, so the step is loaded in the same round as its run. */
void step_declare_new(struct declare *d, struct exec_id run, struct ff_str name,
                      struct ff_str key) {
  struct step step = {.partition = run.partition,
                      .execution_id = run.uuid,
                      .name = name,
                      .step_key = text_nonempty(key) ? key : TEXT_LIT("")};
  declare_get_absent(d, RECORD_KIND_step, &step);
}

static void save_declare(struct declare *d, const void *args, const void *prep) {
  const struct ff_save_step_args *a = args;
  const struct handle_body *handle = prep;
  declare_execution(d, handle->execution);
  step_declare_new(d, handle->execution, a->name, a->key);
}

static enum ff_rc save_run(struct tx *tx, const void *args, const void *prep, void *result,
                           struct ff_error *e) {
  const struct ff_save_step_args *a = args;
  struct ff_save_step_result *r = result;
  struct step_call c = {.tx = tx, .handle = prep, .is_likely_new = true};
  TRY(step_call_read(&c, a->name, a->key, e));
  if (a->unused) TRY(note_unused(&c, e));
  else step_call_write(&c, a->name, a->key, a->behind, a->took_ms);
  r->lease_expires_at = c.x->lease_expires_at;
  r->outcome = FF_outcome_duplicate;
  if (c.step) {
    TRY(step_call_save(&c, a->result, a->result_encoding));
    r->outcome =
        c.step->state == FF_step_state_done ? FF_outcome_created : FF_outcome_terminal_failed;
  }
  r->cancel_asked = c.x->cancel_asked;
  step_view(c.step ? c.step : c.stored, &r->step);
  return FF_OK;
}

const struct op_code op_code_save_step = {sizeof(struct handle_body), save_prepare, save_declare,
                                          save_run};

/* ---- fail_step ---- */

struct fail_prep {
  struct handle_body handle; /* first, for declare_prepared_execution */
  struct retry_policy retry;
  bool counts; /* the policy sets the number of retries */
};

static enum ff_rc fail_prepare(const struct op_config *config, const void *args, void *prep,
                               struct arena *arena, struct ff_error *e) {
  const struct ff_fail_step_args *a = args;
  struct fail_prep *p = prep;
  TRY(text_check(a->reason, "reason", REASON_MAX_BYTES, e));
  TRY(text_check(a->category, "category", WORD_MAX_BYTES, e));
  TRY(text_check(a->result_encoding, "result_encoding", WORD_MAX_BYTES, e));
  TRY(retry_policy_parse_strictly(a->retry_policy_json, arena, &p->retry, &p->counts, e));
  return step_call_prepare(config, &a->handle, a->name, a->key, &p->handle, e);
}

/* The worker waits through a short backoff. A long backoff suspends the run, which frees the worker's slot. */
static void schedule_retry(struct step_call *c, const struct ff_fail_step_args *a, int64_t pause_ms,
                           struct ff_fail_step_result *r) {
  int64_t at = add_saturating(tx_now(c->tx), pause_ms);
  c->step->next_try_at = at;
  r->pause_ms = (uint64_t)pause_ms;
  r->outcome = FF_outcome_retry_scheduled;
  /* The `ff step` of 0.6.0 sends this encoding. It cannot handle a suspension here, so it repeats the call without the
   * encoding when it is ready. */
  bool suspends = r->rate_limited && !text_equal_c(a->result_encoding, "output");
  if (pause_ms <= PAUSE_KEPT_MS && !suspends) return;
  execution_delay(c->tx, c->x, at);
  c->x->wait_status = FF_run_status_retrying;
  cause_set(c->x, c->step);
  if (r->rate_limited) c->x->attempt_suspension_id = TEXT_LIT(SUSPENDED_FOR_STEP_RETRY);
  r->outcome = FF_outcome_delayed;
}

void step_call_fail(struct step_call *c, struct ff_bytes output, struct ff_str encoding) {
  struct step *s = c->step;
  struct ff_failure failure = {s->category, s->reason, s->details};
  step_end(c->tx, c->x, s, FF_step_state_failed);
  if (output.ptr && !too_large(c, output.len, &failure.message))
    step_put_result(c->tx, c->x, s, output, encoding);
  s->category = failure.type;
  s->reason = failure.message;
  s->details = failure.details;
}

static enum ff_rc fail_run(struct tx *tx, const void *args, const void *prep, void *result,
                           struct ff_error *e) {
  const struct ff_fail_step_args *a = args;
  const struct fail_prep *p = prep;
  struct ff_fail_step_result *r = result;
  struct step_call c = {.tx = tx, .handle = &p->handle};
  struct retry_policy retry = p->retry, usual = {0};
  TRY(step_call_read(&c, a->name, a->key, e));
  bool rate_limited;
  TRY(step_retry_is_rate_limited(tx, c.read, &rate_limited));
  if (!p->counts) TRY(execution_retry_policy(tx, c.read, &usual, e));
  if (!retry.present) retry = usual;
  else if (usual.present) retry.max_retries = usual.max_retries;
  step_call_write(&c, a->name, a->key, a->behind, a->took_ms);
  r->outcome = FF_outcome_duplicate;
  if (c.step) {
    bool repeated = a->tries && c.stored && c.stored->tries >= a->tries;
    if (!repeated) c.step->tries++;
    c.step->started_epoch = 0;
    c.step->reason = a->reason;
    c.step->category = a->category;
    c.step->details = (struct ff_str){NULL, 0};
    bool again = !a->final && retry_decide(&retry, failure_class_of(a->category), a->category,
                                           c.step->tries - 1);
    r->outcome = FF_outcome_terminal_failed;
    r->rate_limited = again && rate_limited;
    if (again && !repeated) tx_count(tx, METRIC_step_outcome, c.x->lane_id, METRIC_step_retry, 1);
    if (again && !repeated) step_log_failure(tx, c.x, c.step, a->took_ms);
    c.step->max_attempts = retry_max_attempts(&retry);
    if (again) schedule_retry(&c, a, retry_backoff_ms(tx, &retry, c.step->tries - 1), r);
    else step_call_fail(&c, a->result, a->result_encoding);
    step_track(c.x, c.step);
    TRY(run_stream_step_finished(tx, c.x, c.step));
  }
  r->lease_expires_at = r->outcome == FF_outcome_delayed ? 0 : c.x->lease_expires_at;
  r->cancel_asked = c.x->cancel_asked;
  step_view(c.step ? c.step : c.stored, &r->step);
  return FF_OK;
}

const struct op_code op_code_fail_step = {sizeof(struct fail_prep), fail_prepare,
                                          declare_prepared_execution, fail_run};

bool child_is_open(const struct step *s) {
  return !uuid_is_nil(s->child_id) && s->state == FF_step_state_waiting;
}
