/*
 * submit: creates a run, unless another run holds its key. The holder is then returned, debounced, signalled, replaced
 * or reported as a conflict (RN-10 … RN-17).
 *
 * Whatever changes the holder writes its record, and whatever creates a run writes the key's. So a submission that
 * races with a claim, a completion or another submission conflicts in the store and runs again.
 */
#include "op/create/submit.h"

#include "op/access/access.h"
#include "op/audit/audit.h"
#include "op/create/supersede.h"
#include "op/execution/expiry.h"
#include "op/execution/policy_fields.h"
#include "op/execution/status.h"
#include "op/execution/task_and_queue.h"
#include "op/limit/run_status.h"
#include "op/publish/cancel_on.h"
#include "op/step/dismissal.h"
#include "op/task/run_settings.h"
#include "op/values/encrypted.h"

static enum ff_rc get_run(struct tx *tx, struct exec_id id, const struct execution **x) {
  return tx_get_execution(tx, &(struct execution){.partition = id.partition, .id = id.uuid}, x);
}

/* ---- the holder of the key ---- */

/* The submission's own unique_until overrides the holder's, which has set *held. */
static enum ff_rc apply_own_rule(const struct submit *s, struct exec_id holder, bool *held) {
  const struct execution *x = NULL;
  if (!s->prep->unique_until) return FF_OK;
  TRY(get_run(s->tx, holder, &x));
  if (s->prep->unique_until != FF_unique_until_elapsed)
    return key_check_holder(s->tx, x, (enum ff_unique_until)s->prep->unique_until, held);
  if (x) *held = tx_now(s->tx) < add_saturating(x->created_at, (int64_t)s->args->unique_ms);
  return FF_OK;
}

/* Sets *moved instead of *id if the result depends on a run in another shard. */
static enum ff_rc find_holder(const struct submit *s, struct exec_id *id, struct exec_id *moved) {
  struct exec_id elsewhere = {0};
  struct key_entry entry;
  bool held = false;
  if (!s->prep->key.key.len) return FF_OK;
  TRY(key_find(s->tx, &s->prep->key, &entry));
  struct exec_id holder = {entry.run_partition, entry.execution_id};
  if (entry.record) {
    TRY(key_holds(s->tx, &s->prep->key, &entry, &held));
    /* Retention may have deleted the run, and its creation time with it. */
    if (s->args->unique_ms && entry.unique_at && entry.unique_until != FF_unique_until_elapsed)
      held = tx_now(s->tx) < add_saturating(entry.unique_at, (int64_t)s->args->unique_ms);
    TRY(apply_own_rule(s, holder, &held));
  }
  if (!held) TRY(submit_find_elsewhere(s, &elsewhere));
  if (!config_owns(tx_config(s->tx), elsewhere.partition) && submit_has_key_options(s->args)) {
    *moved = elsewhere;
  } else if (!uuid_is_nil(elsewhere.uuid)) {
    holder = elsewhere;
    held = true;
    TRY(apply_own_rule(s, holder, &held));
  }
  if (held) *id = holder;
  return FF_OK;
}

enum ff_rc submit_find_holder(const struct submit *s, struct exec_id *id) {
  struct exec_id moved;
  return find_holder(s, id, &moved);
}

enum ff_rc submit_apply_earlier_cancellation(const struct submit *s, struct exec_id *holder) {
  const struct execution *x = NULL;
  struct cancelling_events events = {0};
  struct key_entry entry;
  if (uuid_is_nil(holder->uuid)) return FF_OK;
  TRY(key_find(s->tx, &s->prep->key, &entry));
  /* In the default window, a cancelled run holds its key too. */
  if (!s->prep->unique_until && !entry.unique_until && tx_now(s->tx) < entry.expires_at)
    return FF_OK;
  TRY(get_run(s->tx, *holder, &x));
  if (x) TRY(cancel_on_find_pending(s->tx, x, &events));
  if (!events.first) return FF_OK;
  TRY(cancel_on_apply(s->tx, x, events.first));
  *holder = (struct exec_id){0};
  TRY(submit_find_holder(s, holder));
  return access_check_duplicate(s->tx, *holder, s->error);
}

/* ---- a new run ---- */

static int64_t debounce_limit(const struct submit *s, const struct execution *x) {
  uint64_t max_ms = s->args->debounce_max_ms;
  return max_ms ? add_saturating(x->created_at, (int64_t)max_ms) : x->debounce_limit_at;
}

enum ff_rc submit_create(const struct submit *s, struct uuid id, struct execution **out) {
  struct key_entry previous = {0};
  if (s->prep->key.key.len) TRY(key_find(s->tx, &s->prep->key, &previous));
  TRY(submit_insert(s, id, out));
  struct execution *x = *out;
  x->tied_runs = submit_order_ties(&s->prep->order, x, s->prep->create.key_by_kind);
  if (!submit_has_key_options(s->args) || !s->prep->key.of_kind) return FF_OK;
  return submit_store_key_rule(s, x, previous.expires_at);
}

/* With unique_until, the expiry only schedules the record's removal. A key that is reused often keeps its expiry for a
 * minute, so that its updates write no index. PostgreSQL checks a new index entry against every dead version. */
static int64_t steady_expiry(int64_t wanted, int64_t previous) {
  enum { SLACK_MS = 60000 };
  if (previous < wanted - SLACK_MS || previous - SLACK_MS > wanted) return wanted;
  return previous >= wanted ? previous : add_saturating(wanted, SLACK_MS);
}

enum ff_rc submit_store_key_rule(const struct submit *s, struct execution *x,
                                 int64_t previous_expiry) {
  struct key_entry entry;
  x->key_mark = key_mark(s->prep->key.key);
  x->unique_until = s->prep->unique_until;
  x->debounce_count = s->args->debounce_ms != 0;
  x->debounce_limit_at = debounce_limit(s, x);
  TRY(key_find(s->tx, &s->prep->key, &entry));
  struct kind_key *key = tx_edit_kind_key(s->tx, entry.record);
  key->unique_until = s->prep->unique_until;
  if (s->args->unique_ms)
    key->unique_at = add_saturating(x->created_at, (int64_t)s->args->unique_ms);
  if (key->expires_at < key->unique_at) key->expires_at = key->unique_at;
  if (key->unique_until) key->expires_at = steady_expiry(key->expires_at, previous_expiry);
  return FF_OK;
}

/* ---- an existing run ---- */

static enum ff_rc replace_input(struct tx *tx, struct execution *x,
                                const struct ff_submit_args *a) {
  struct payload *key = EXECUTION_KEY(payload, execution_id_of(x));
  const struct payload *stored = NULL;
  if (execution_has_payload_record(x)) TRY(tx_get_payload(tx, key, &stored));
  struct payload *input = stored ? tx_edit_payload(tx, stored) : tx_insert_new_payload(tx, key);
  input->data = a->input_payload.ptr ? a->input_payload : (struct ff_bytes){"", 0};
  x->payload_replaced = 1;
  x->payload_encoding = a->payload_encoding;
  x->definition = a->definition;
  x->trace = a->trace;
  return FF_OK;
}

static bool is_blocked_by_pause(const struct execution *x) {
  return x->paused_at && x->eligibility_state == FF_eligibility_state_blocked_by_operator;
}

/* A run that is blocked, or reserved for a worker, stays where it is. The exceptions are the run's pause and its
 * task's hold, because both are checked again after the delay. */
static void restart_delay(struct tx *tx, struct execution *x, int64_t until) {
  bool delayed = x->eligibility_state == FF_eligibility_state_not_eligible_until_time;
  bool leaves_hold = (x->task_hold || is_blocked_by_pause(x)) && until > tx_now(tx);
  if (!delayed && !leaves_hold && (!execution_is_ready(x) || x->grant_expires_at)) return;
  if (leaves_hold) x->task_hold = FF_task_hold_none;
  if (until <= tx_now(tx)) {
    execution_wake(tx, x);
    return;
  }
  struct execution_vector to = {.phase = FF_lifecycle_phase_runnable,
                                .eligibility = FF_eligibility_state_not_eligible_until_time,
                                .blocking = FF_blocking_reason_waiting_for_delay,
                                .attempt = (enum ff_attempt_state)x->attempt_state};
  execution_move(tx, x, to,
                 arena_printf(tx_arena(tx), "delayed until %lld", (long long)tx_clock(tx, until)));
  x->dates &= (uint8_t)~DATE_DELAY;
  x->delay_until = until;
}

/* Otherwise a long series of submissions would time out the run before it starts, and lose the last input. */
static void restart_deadline(struct tx *tx, struct execution *x) {
  if (!x->execution_deadline_at || x->dates & DATE_DEADLINE) return;
  if (!x->deadline_ms) x->deadline_ms = x->execution_deadline_at - x->created_at;
  x->execution_deadline_at = add_saturating(tx_now(tx), x->deadline_ms);
}

static bool waits_in_same_line(const struct execution *a, const struct execution *b) {
  return text_equal(a->lane_id, b->lane_id) && text_equal(a->place, b->place) &&
         text_equal(a->required_capabilities, b->required_capabilities) &&
         !a->kind_offer == !b->kind_offer;
}

/* Appends events only for changed tags, so that the store doesn't grow with the number of submissions. */
static enum ff_rc debounce(const struct submit *s, const struct execution *holder) {
  struct execution *x = tx_edit_execution(s->tx, holder);
  int64_t until = add_saturating(tx_now(s->tx), (int64_t)s->args->debounce_ms);
  enum ff_rc worst = replace_input(s->tx, x, s->args);
  /* A run that is reserved for a worker has already taken slots in its limits. */
  if (!x->grant_expires_at) tx_note(submit_replace_options(s, &x), &worst);
  TRY(worst);
  x->debounce_count = (x->debounce_count ? x->debounce_count : 1) + 1;
  x->debounce_limit_at = debounce_limit(s, x);
  if (x->debounce_limit_at && until > x->debounce_limit_at) until = x->debounce_limit_at;
  /* The end of a delay or a pause is what makes the run visible to the workers of its new queue. */
  if (until <= tx_now(s->tx) && !waits_in_same_line(holder, x) && !is_blocked_by_pause(x))
    until = tx_now(s->tx) + 1;
  restart_delay(s->tx, x, until);
  restart_deadline(s->tx, x);
  expiry_apply(s->tx, x, &s->prep->create.policy);
  const struct registered_task *task;
  TRY(task_find(s->tx, x->execution_kind, &task));
  task_apply_expiry(s->tx, x, task);
  execution_touch(s->tx, x);
  return FF_OK;
}

static enum ff_rc reject_duplicate(const struct submit *s, struct exec_id holder) {
  struct ff_id id;
  exec_id_format_plain(holder, &id);
  enum ff_rc rc = error_field(s->error, FF_CODE_duplicate_run, "idempotency_key",
                              "run %s already has the key \"" TEXT_FMT "\"", id.text,
                              TEXT_ARG(s->args->idempotency_key));
  error_context(s->error, "run_id", "%s", id.text);
  return rc;
}

/* A run that has finished or released the key is only marked, because retrying it would undo the newer run. */
static enum ff_rc replace_previous(const struct submit *s, struct exec_id holder,
                                   struct exec_id next) {
  const struct execution *x = NULL;
  struct key_entry entry;
  struct ff_id id;
  bool is_held = !uuid_is_nil(holder.uuid);
  TRY(key_find(s->tx, &s->prep->key, &entry));
  if (!is_held) holder = (struct exec_id){entry.run_partition, entry.execution_id};
  if (!uuid_is_nil(holder.uuid)) TRY(get_run(s->tx, holder, &x));
  if (!access_sees_run(s->tx, x)) return FF_OK;
  if (!is_held || x->lifecycle_phase == FF_lifecycle_phase_terminal) {
    tx_edit_execution(s->tx, x)->replaced = 1;
    return FF_OK;
  }
  exec_id_format_plain(next, &id);
  TRY(execution_cancel(s->tx, x, arena_printf(tx_arena(s->tx), "replaced by run %s", id.text),
                       TEXT_LIT("replace"), FF_revoked_by_operator));
  struct audit_action cancellation = {
      .op = OP_cancel_execution, .subject_field = "execution_id", .run = holder};
  audit_add_detail(&cancellation, "replaced_by", ff_text(id.text));
  return audit_record(s->tx, &cancellation, NULL);
}

/* A run also counts while it cleans up, and before a cancelling event has reached it. */
static enum ff_rc check_if_cancelled(struct tx *tx, const struct execution *x, bool *is_cancelled) {
  struct cancelling_events events = {0};
  enum ff_dismissal dismissal = (enum ff_dismissal)x->dismissal;
  if (x->terminal_outcome == FF_terminal_outcome_success) return FF_OK;
  if (x->terminal_outcome) TRY(run_own_dismissal(tx, x, &dismissal));
  if (x->has_subject_run) TRY(cancel_on_find_pending(tx, x, &events));
  *is_cancelled = x->terminal_outcome == FF_terminal_outcome_cancelled ||
                  dismissal == FF_dismissal_cancelled || events.first;
  return FF_OK;
}

/* Returning a cancelled run would drop a corrected input without an error. */
static enum ff_rc reject_new_input_if_cancelled(const struct submit *s, const struct execution *x) {
  struct ff_bytes input = {0}, given = s->args->input_payload;
  struct ff_id id;
  bool is_cancelled = false;
  if (x && !x->erasing) TRY(check_if_cancelled(s->tx, x, &is_cancelled));
  if (!is_cancelled) return FF_OK;
  TRY(view_payload(s->tx, x, &input));
  if ((!input.len && !given.len) || values_are_equal(tx_arena(s->tx), text_of(input.ptr, input.len),
                                                     text_of(given.ptr, given.len)))
    return FF_OK;
  exec_id_format_plain(execution_id_of(x), &id);
  enum ff_rc rc = error_field(s->error, FF_CODE_duplicate_run, "idempotency_key",
                              "the cancelled run %s has this key and a different input; to submit "
                              "the new input, set on_conflict to replace",
                              id.text);
  error_context(s->error, "run_id", "%s", id.text);
  return rc;
}

static enum ff_rc use_holder(const struct submit *s, struct exec_id holder) {
  const struct execution *x = NULL;
  if (s->args->on_conflict == FF_on_conflict_reject) return reject_duplicate(s, holder);
  if (text_present(s->args->signal_name)) return signal_start_existing(s, holder);
  TRY(get_run(s->tx, holder, &x));
  return s->args->debounce_ms ? debounce(s, x) : reject_new_input_if_cancelled(s, x);
}

/* ---- the operation ---- */

/* A key can outlive its run, and the status is then none. */
static enum ff_rc return_existing(const struct submit *s, struct exec_id id,
                                  struct ff_submit_result *r) {
  const struct execution *x = NULL;
  r->outcome = FF_outcome_duplicate;
  exec_id_format(id, &r->execution_id);
  if (s->args->with_status) TRY(get_run(s->tx, id, &x));
  if (!x) return FF_OK;
  r->public_state = (uint8_t)execution_public_state(x);
  return run_status(s->tx, x, &r->status);
}

static enum ff_rc create_new(const struct submit *s, struct exec_id holder,
                             struct ff_submit_result *r) {
  struct exec_id id = {s->prep->create.id.partition, s->prep->requested_id};
  struct execution *x = NULL;
  if (uuid_is_nil(id.uuid)) id.uuid = s->prep->moved.run.uuid;
  if (uuid_is_nil(id.uuid)) id.uuid = tx_mint_uuid(s->tx);
  if (s->args->on_conflict == FF_on_conflict_replace) TRY(replace_previous(s, holder, id));
  r->outcome = FF_outcome_created;
  exec_id_format(id, &r->execution_id);
  if (submit_is_redirected(s)) return FF_OK; /* the key's shard creates the run next */
  struct key_entry previous = {0};
  if (s->prep->key.key.len && !text_present(s->args->signal_name))
    TRY(key_find(s->tx, &s->prep->key, &previous));
  TRY(submit_create(s, id.uuid, &x));
  if (previous.record) TRY(supersede_previous(s->tx, &previous, x));
  if (text_present(s->args->signal_name)) TRY(signal_start_new(s, x));
  TRY(request_id_remember(s, id));
  r->public_state = (uint8_t)execution_public_state(x);
  return s->args->with_status ? run_status(s->tx, x, &r->status) : FF_OK;
}

/* A replacement that would be rejected must not cancel the moved run, so it is tried first. The
 * error discards its changes. */
static enum ff_rc redirect_to_moved_run(const struct submit *s, struct exec_id moved) {
  struct ff_submit_result discarded = {0};
  struct ff_id id;
  if (s->args->on_conflict == FF_on_conflict_replace)
    TRY(create_new(s, (struct exec_id){0}, &discarded));
  enum ff_rc rc = reject_duplicate(s, moved);
  exec_id_format(moved, &id);
  error_context(s->error, SUBMIT_MOVED_RUN, "%s", id.text);
  return rc;
}

static enum ff_rc submit_run(struct tx *tx, const void *args, const void *prep, void *result,
                             struct ff_error *e) {
  const struct submit s = {tx, args, prep, e};
  struct exec_id earlier = {0}, holder = {0}, moved = {0};
  TRY(request_id_find(&s, &earlier));
  TRY(access_check_duplicate(tx, earlier, e));
  if (!uuid_is_nil(earlier.uuid)) return return_existing(&s, earlier, result);
  if (s.prep->moved.outcome == FF_outcome_duplicate) {
    TRY(request_id_remember(&s, s.prep->moved.run));
    return return_existing(&s, s.prep->moved.run, result);
  }
  TRY(find_holder(&s, &holder, &moved));
  if (!uuid_is_nil(moved.uuid) && !s.prep->moved.outcome) return redirect_to_moved_run(&s, moved);
  TRY(access_check_duplicate(tx, holder, e));
  TRY(submit_apply_earlier_cancellation(&s, &holder));
  if (uuid_is_nil(holder.uuid) || s.args->on_conflict == FF_on_conflict_replace)
    return create_new(&s, holder, result);
  TRY(use_holder(&s, holder));
  if (!submit_is_redirected(&s)) TRY(request_id_remember(&s, holder));
  return return_existing(&s, holder, result);
}

/* submit_prepare alone also serves the stored arguments of a signal with start. */
static enum ff_rc prepare_call(const struct op_config *config, const void *args, void *prep,
                               struct arena *arena, struct ff_error *e) {
  const struct ff_submit_args *submit = args;
  TRY(submit_prepare(config, args, prep, arena, e));
  return policy_reject_unknown(submit->policy, arena, e);
}

const struct op_code op_code_submit = {sizeof(struct submit_prep), prepare_call, submit_declare,
                                       submit_run};
