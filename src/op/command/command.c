/*
 * apply_command: checks one command of a batch and runs the code for its type.
 */
#include "op/command/command.h"

#include "base/json/json_scan.h"
#include "op/command/requeue.h"
#include "op/invocation/history.h"
#include "op/step/lenient.h"
#include "op/values/value_types.h"

enum { ERROR_TYPE_MAX_BYTES = 256, ERROR_MESSAGE_MAX_BYTES = 65536 };

static const struct command_code *const codes[FF_command_type_COUNT] = {
    [FF_command_type_save_step] = &command_save_step,
    [FF_command_type_fail_step] = &command_fail_step,
    [FF_command_type_acquire] = &command_acquire,
    [FF_command_type_wait] = &command_wait,
    [FF_command_type_withdraw] = &command_withdraw,
    [FF_command_type_start_child] = &command_start_child,
    [FF_command_type_take_signals] = &command_take_signals,
    [FF_command_type_charge] = &command_charge,
    [FF_command_type_log] = &command_log,
    [FF_command_type_emit] = &command_emit,
    [FF_command_type_progress] = &command_progress,
    [FF_command_type_suspend] = &command_suspend,
    [FF_command_type_finish] = &command_finish,
    [FF_command_type_continue_as_new] = &command_continue_as_new,
    [FF_command_type_release] = &command_release,
    [FF_command_type_reject] = &command_reject,
    [FF_command_type_start_step] = &command_start_step,
    [FF_command_type_deliver_cancel] = &command_deliver_cancel,
    [FF_command_type_confirm_failures] = &command_confirm_failures,
    [FF_command_type_expose] = &command_expose,
    [FF_command_type_take_request] = &command_take_request,
    [FF_command_type_reply] = &command_reply,
    [FF_command_type_settle] = &command_settle,
    [FF_command_type_snooze] = &command_snooze,
    [FF_command_type_read_children] = &command_read_children,
};

/* ---- delegating ---- */

/* An error names the field as the worker protocol does. */
static enum ff_rc rename_field(enum ff_rc rc, struct ff_error *e) {
  static const char *const names[][2] = {
      {"result_payload", "value"}, {"input_payload", "input"}, {"execution_kind", "task"},
      {"lane_id", "queue"},        {"bytes", "text"},          {"request_id", "id"},
      {"wait_ms", "duration_ms"},  {"reason", "cancelled"},    {"retry_policy_json", "backoff"}};
  if (rc == FF_OK || !e) return rc;
  for (size_t i = 0; i < ARRAY_LEN(names); i++)
    if (strcmp(e->field, names[i][0]) == 0) snprintf(e->field, sizeof e->field, "%s", names[i][1]);
  return rc;
}

enum ff_rc command_delegate(struct command_check *k, enum op_id op, const void *args) {
  struct command_prep *p = k->prep;
  p->delegate = op_infos[op].code;
  p->delegate_args = args;
  p->delegate_prep = arena_zalloc(k->arena, p->delegate->prep_size + 1);
  return p->delegate->prepare(k->config, args, p->delegate_prep, k->arena, k->e);
}

enum ff_rc command_run_delegate(struct command_call *c, const void *args, void *result) {
  const struct command_prep *p = c->prep;
  return p->delegate->run(c->tx, args ? args : p->delegate_args, p->delegate_prep, result, c->e);
}

/* ---- what commands share ---- */

enum ff_rc command_check_failure(struct command_check *k, const struct ff_failure *f) {
  struct ff_str value;
  struct json_error problem;
  TRY(text_check(f->type, "error.type", ERROR_TYPE_MAX_BYTES, k->e));
  TRY(text_check(f->message, "error.message", ERROR_MESSAGE_MAX_BYTES, k->e));
  TRY(text_check(f->details, "error.details", FF_ERROR_DETAILS_MAX, k->e));
  if (!text_present(f->details) || json_scan_all(f->details, &value, &problem)) return FF_OK;
  return error_field(k->e, FF_CODE_invalid_input, "error.details", "invalid JSON at byte %zu: %s",
                     problem.offset, problem.message);
}

enum ff_rc command_value_encoding(struct command_check *k, struct ff_str types, const char *field,
                                  struct ff_str *out) {
  struct ff_str given = k->args->encoding;
  if (!text_present(given)) return value_types_encode(types, field, k->arena, out, k->e);
  *out = given.len ? given : (struct ff_str){NULL, 0};
  return encoding_check(given, "encodings", k->e);
}

enum ff_rc command_begin(struct command_call *c) {
  struct fence fence = fence_of_handle(&c->prep->handle);
  const struct execution *read = NULL;
  TRY(execution_load(c->tx, c->prep->handle.execution, &read, c->e));
  TRY(fence_check(c->tx, read, &fence, FENCE_FULL, c->e));
  if (read->step_count && !read->steps_tracked)
    return error_field(c->e, FF_CODE_invalid_input, "lease",
                       "the run has steps and was not claimed through the worker protocol; "
                       "release it and claim it again");
  c->x = tx_edit_execution(c->tx, read);
  run_note_protocol(c->x, c->args->protocol);
  read = c->x;
  return steps_fire_due_timers(c->tx, &read);
}

/* A database failover can lose finished steps while the lease survives. A task that continued from their results would
 * take a message twice, or reply to a request that it hasn't taken, so it has to replay from the stored steps. */
static enum ff_rc reject_worker_ahead_of_store(struct command_call *c) {
  if (!c->args->has_started_after || c->args->started_after <= c->x->steps_saved) return FF_OK;
  return error_field(c->e, FF_CODE_stale_lease, "started_after",
                     "is %llu, but the run's highest seq is %llu; the database may have lost steps "
                     "in a failover",
                     (unsigned long long)c->args->started_after,
                     (unsigned long long)c->x->steps_saved);
}

/* A worker sends these commands only for steps that its history lacks, unless it repeats a request. */
static bool creates_step(enum ff_command_type type) {
  return type == FF_command_type_save_step || type == FF_command_type_wait ||
         type == FF_command_type_start_child || type == FF_command_type_take_signals ||
         type == FF_command_type_take_request || type == FF_command_type_reply;
}

enum ff_rc command_begin_step(struct command_call *c, struct ff_str name, enum ff_step_kind kind) {
  TRY(command_begin(c));
  TRY(reject_worker_ahead_of_store(c));
  c->step = (struct step_call){
      .tx = c->tx, .handle = &c->prep->handle, .is_likely_new = creates_step(c->args->type)};
  TRY(step_call_read(&c->step, name, c->args->key, c->e));
  const struct step *s = c->step.stored;
  if (!s || s->saved || kind == FF_step_kind_COUNT || step_kind_of(s) == kind) return FF_OK;
  return error_field(c->e, FF_CODE_invalid_input, "name",
                     "\"" TEXT_FMT
                     "\" is already a %s of this run, not a %s; use another name or "
                     "key",
                     TEXT_ARG(name), ff_word(FF_WORD_step_kind, step_kind_of(s)),
                     ff_word(FF_WORD_step_kind, kind));
}

uint64_t command_started_after(const struct command_call *c) {
  if (c->args->has_started_after) return c->args->started_after;
  return c->step.stored ? 0 : c->x->steps_saved;
}

enum ff_rc command_report_step(struct command_call *c, struct ff_str name) {
  struct step key = step_key_of(c->x, name, c->args->key);
  struct history_reader reader = {.tx = c->tx};
  const struct step *s = NULL;
  TRY(tx_get_step(c->tx, &key, &s));
  if (c->args->cleanup && !s->is_cleanup) {
    tx_edit_step(c->tx, s)->is_cleanup = 1;
    c->x->phase_flags |= RUN_HAS_CLEANUP;
  }
  return history_view_step(&reader, c->x, s, &c->result->step);
}

void command_warn(struct command_call *c, const struct execution *x, enum warning_code code,
                  const struct step *s) {
  struct ff_run_warnings added = {0};
  if (!s) return;
  warning_append(tx_arena(c->tx), x, code, s, &added);
  if (warning_store(tx_arena(c->tx), tx_edit_execution(c->tx, x), added.items))
    c->result->warnings = added;
}

enum ff_rc command_warn_of_cleanup(struct command_call *c, const struct execution *x,
                                   enum warning_code code, uint64_t after) {
  struct step_list steps = {0};
  const struct step *last = NULL;
  if (x->phase_flags & RUN_HAS_CLEANUP) TRY(steps_load_all(c->tx, x, &steps));
  for (uint32_t i = 0; i < steps.count; i++) {
    const struct step *s = steps.items[i];
    if (s->is_cleanup && s->behind >= after && (!last || s->behind > last->behind)) last = s;
  }
  command_warn(c, x, code, last);
  return FF_OK;
}

/* ---- the operation ---- */

static enum ff_rc prepare(const struct op_config *config, const void *args, void *prep,
                          struct arena *arena, struct ff_error *e) {
  const struct command *a = ((const struct apply_command_args *)args)->command;
  struct command_check check = {config, a, prep, arena, e};
  const struct command_code *code = a->type < FF_command_type_COUNT ? codes[a->type] : NULL;
  if (!code)
    return error_field(e, FF_CODE_invalid_input, "type",
                       "must be a command such as save_step or finish, got %u", a->type);
  TRY(handle_decode(&a->handle, config->backend, config->flow_partitions, &check.prep->handle, e));
  TRY(command_check_received(&check));
  return code->check ? rename_field(code->check(&check), e) : FF_OK;
}

static void declare(struct declare *d, const void *args, const void *prep) {
  const struct command *a = ((const struct apply_command_args *)args)->command;
  const struct command_prep *p = prep;
  if (a->type == FF_command_type_save_step)
    p->delegate->declare(d, p->delegate_args, p->delegate_prep);
  else declare_prepared_execution(d, args, prep);
  if (a->type != FF_command_type_save_step && creates_step(a->type))
    step_declare_new(d, p->handle.execution, a->name, a->key);
  if (a->type == FF_command_type_emit) p->delegate->declare(d, p->delegate_args, p->delegate_prep);
  if (a->type == FF_command_type_expose) command_declare_expose(d, a, p->handle.execution);
  command_declare_received(d, a->received, p->handle.execution);
}

static bool can_start_delay(const struct command *a) {
  return a->type == FF_command_type_suspend || a->type == FF_command_type_snooze ||
         a->type == FF_command_type_finish;
}

static enum ff_rc run(struct tx *tx, const void *args, const void *prep, void *result,
                      struct ff_error *e) {
  const struct apply_command_args *a = args;
  struct command_call c = {.tx = tx,
                           .args = a->command,
                           .prep = prep,
                           .result = &((struct apply_command_result *)result)->result,
                           .e = e};
  const struct execution *x = NULL;
  tx_expect_heartbeats(tx);
  if (c.args->received.count) TRY(command_verify_received(&c));
  if (can_start_delay(c.args)) TRY(execution_load(tx, c.prep->handle.execution, &x, e));
  bool may_requeue = x && command_may_requeue(x);
  TRY(codes[c.args->type]->run(&c));
  TRY(execution_load(tx, c.prep->handle.execution, &x, e));
  if (may_requeue) command_requeue_if_due(&c, x);
  c.result->public_state = (uint8_t)execution_public_state(x);
  c.result->cancel_requested = x->cancel_asked;
  c.result->paused = x->paused_at != 0;
  return FF_OK;
}

const struct op_code op_code_apply_command = {sizeof(struct command_prep), prepare, declare, run};
