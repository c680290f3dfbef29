/*
 * The deliver_cancel command: chooses which of a run's open operations receive a graceful cancellation.
 *
 * Each receiver gets a record, which is a failed step with a seq, so a replay raises the cancellation at the same
 * point. Stored runs have records that SDKs wrote, so the name and key must not change.
 */
#include "op/child/child.h"
#include "op/child/child_cancel.h"
#include "op/command/command.h"
#include "op/command/mailbox.h"
#include "op/values/digest.h"
#include "op/execution/task_and_queue.h"
#include "op/invocation/history.h"
#include "op/task/task.h"
#include "op/worker/definition.h"

enum { RECORD_KEY_MAX_BYTES = 200, CHILDREN_WAIT_MS = 30000 };

struct operation {
  const struct ff_open_operation *given;
  struct step record_key;
  const struct step *record, *step; /* as they were before the command; NULL = absent */
  const struct step **children;
  uint32_t child_count, open_children;
  bool receives, spares_child;
};

struct delivery {
  struct command_call *call;
  struct operation *operations;
  size_t count;
  const struct step **reported;
  size_t reported_count;
  const struct step *earlier; /* under the rule `once`, the record that leaves no receivers */
};

/* ---- arguments ---- */

static enum ff_rc check(struct command_check *k) {
  struct ff_open_operations open = k->args->deliver_cancel.open;
  size_t children = 0;
  TRY(definition_check_cancellation(k->args->deliver_cancel.cancellation, k->e));
  for (size_t i = 0; i < open.count; i++) children += open.items[i].children.count;
  if (open.count > FF_STEPS_MAX || children > FF_STEPS_MAX)
    return error_field(k->e, FF_CODE_invalid_input, "open",
                       "must list at most %d operations and as many children, got %zu and %zu",
                       FF_STEPS_MAX, open.count, children);
  for (size_t i = 0; i < open.count; i++) {
    const struct ff_open_operation *o = &open.items[i];
    TRY(step_check_name(o->name, o->key, k->e));
    for (size_t j = 0; j < o->children.count; j++)
      TRY(text_check(o->children.items[j], "children", STEP_KEY_MAX_BYTES, k->e));
  }
  return FF_OK;
}

/* ---- loading ---- */

static struct ff_str record_key(struct arena *arena, const struct ff_open_operation *o) {
  struct ff_str key = arena_printf(arena, TEXT_FMT "/" TEXT_FMT "/%llu", TEXT_ARG(o->name),
                                   TEXT_ARG(o->key), (unsigned long long)o->ordinal);
  return key.len <= RECORD_KEY_MAX_BYTES ? key : sha256_hex(arena, key);
}

static enum ff_rc load_child(struct command_call *c, struct operation *o, struct ff_str key) {
  struct step at = step_key_of(c->x, o->given->name, key);
  const struct step *s = NULL;
  const struct execution *child = NULL;
  TRY(tx_get_step(c->tx, &at, &s));
  if (!s || step_kind_of(s) != FF_step_kind_child) return FF_OK;
  o->children[o->child_count++] = s;
  o->open_children += child_is_open(s);
  return children_add(c->tx, s, &(struct children){&child, 0});
}

/* A wait for a child that an earlier operation started leaves that child running. A request from the run's parent is
 * passed on anyway, because the parent must not compensate while its descendants are working. The same holds
 * for an after_failure handler, which starts as soon as the run ends. */
static enum ff_rc decide_to_spare_child(struct command_call *c, struct operation *o) {
  const struct registered_task *task = NULL;
  bool is_inherited = false;
  if (!o->step || step_kind_of(o->step) != FF_step_kind_child) return FF_OK;
  if (!o->given->ordinal || o->given->children.count) return FF_OK;
  TRY(child_was_asked(c->tx, c->x, &is_inherited));
  TRY(task_find(c->tx, c->x->execution_kind, &task));
  o->spares_child = !is_inherited && !(task && task->after_failure);
  return FF_OK;
}

static enum ff_rc load_operation(struct command_call *c, struct operation *o) {
  struct arena *arena = tx_arena(c->tx);
  struct step at = step_key_of(c->x, o->given->name, o->given->key);
  struct ff_strs keys = o->given->children;
  bool lists_first = false;
  o->record_key = step_key_of(c->x, TEXT_LIT(CANCEL_RECORD_NAME), record_key(arena, o->given));
  o->children = ARENA_ARRAY(arena, const struct step *, keys.count + 1);
  enum ff_rc worst = tx_get_step(c->tx, &o->record_key, &o->record);
  tx_note(tx_get_step(c->tx, &at, &o->step), &worst);
  for (size_t i = 0; i < keys.count; i++) {
    tx_note(load_child(c, o, keys.items[i]), &worst);
    lists_first |= text_equal(keys.items[i], at.step_key);
  }
  tx_note(decide_to_spare_child(c, o), &worst);
  if (o->step && child_is_open(o->step) && !lists_first && !o->spares_child)
    tx_note(load_child(c, o, at.step_key), &worst);
  return worst;
}

/* ---- choosing the receivers ---- */

static void report(struct delivery *d, const struct step *s) {
  d->reported[d->reported_count++] = s;
}

/* The task function must get the outcome of an effect that has happened, so that it can undo it. */
static bool report_unseen_outcomes(struct delivery *d) {
  uint64_t after = d->call->args->deliver_cancel.after;
  for (size_t i = 0; i < d->count; i++) {
    const struct operation *o = &d->operations[i];
    if (o->record || o->open_children) continue;
    bool has_effect = o->step && (step_kind_of(o->step) == FF_step_kind_step || o->spares_child);
    if (has_effect && o->step->saved > after) report(d, o->step);
    for (uint32_t j = 0; j < o->child_count; j++)
      if (o->children[j]->saved > after) report(d, o->children[j]);
  }
  return d->reported_count > 0;
}

static enum ff_rc count_receivers(struct delivery *d, size_t *count) {
  struct command_call *c = d->call;
  const struct deliver_cancel_command *options = &c->args->deliver_cancel;
  const struct registered_task *task = NULL;
  if (!options->cancellation.len) TRY(task_find(c->tx, c->x->execution_kind, &task));
  bool once = task ? task->cancels_once : text_equal_c(options->cancellation, "once");
  *count = SIZE_MAX;
  if (!once || options->spread) return FF_OK;
  TRY(cancel_record_find(c->tx, c->x, &d->earlier));
  *count = !d->earlier;
  return FF_OK;
}

/* Whether the task function has caught the request, and continues with an operation that isn't cleanup. */
static bool is_declined(const struct delivery *d) {
  bool has_ordinary = false;
  for (size_t i = 0; i < d->count; i++) {
    if (d->operations[i].record) return false; /* the command is a repeat of the delivery */
    has_ordinary |= !d->operations[i].given->cleanup;
  }
  return d->earlier && has_ordinary;
}

/* ---- delivering ---- */

/* Reads the step again, because the request may list it twice. */
static enum ff_rc withdraw_if_open(struct delivery *d, const struct operation *o) {
  const struct step *s = NULL;
  TRY(tx_get_step(d->call->tx, o->step, &s));
  if (s->saved || step_kind_of(s) == FF_step_kind_child) return FF_OK;
  report(d, s);
  return command_withdraw_step(d->call, tx_edit_step(d->call->tx, s));
}

static enum ff_rc put_signal_back(struct delivery *d, const struct operation *o) {
  const struct step *read = NULL;
  TRY(tx_get_step(d->call->tx, o->step, &read));
  if (!step_has_signal(read)) return FF_OK;
  struct step *s = tx_edit_step(d->call->tx, read);
  s->state = FF_step_state_withdrawn;
  report(d, s);
  return mailbox_put_back(d->call->tx, d->call->x, s);
}

/* Counts the children that will count the record down. Each counts for one record only. */
static enum ff_rc attach_children(struct tx *tx, const struct operation *o, struct step *record) {
  for (uint32_t i = 0; i < o->child_count; i++) {
    const struct step *s = NULL;
    TRY(tx_get_step(tx, o->children[i], &s));
    if (!child_is_open(s) || s->cancel_record.len) continue;
    tx_edit_step(tx, s)->cancel_record = record->step_key;
    record->asked_children++;
  }
  return FF_OK;
}

static enum ff_rc write_record(struct delivery *d, const struct operation *o) {
  struct command_call *c = d->call;
  const struct step *twin = NULL;
  TRY(tx_get_step(c->tx, &o->record_key, &twin));
  if (twin) return FF_OK;
  struct step *record = tx_insert_step(c->tx, &o->record_key);
  c->x->step_count++;
  record->attempt_index = c->x->attempt_index;
  record->behind = c->args->deliver_cancel.after < c->x->steps_saved ? c->args->deliver_cancel.after
                                                                     : c->x->steps_saved;
  record->began_at = tx_now(c->tx);
  report(d, record);
  TRY(attach_children(c->tx, o, record));
  if (!record->asked_children) {
    cancel_record_end(c->tx, c->x, record);
    return FF_OK;
  }
  record->state = FF_step_state_waiting;
  record->due_at = command_time_after(c->tx, CHILDREN_WAIT_MS);
  step_track(c->x, record);
  return FF_OK;
}

static enum ff_rc ask_children(struct delivery *d, const struct operation *o) {
  struct tx *tx = d->call->tx;
  enum ff_rc worst = FF_OK;
  for (uint32_t i = 0; i < o->child_count; i++) {
    const struct step *s = NULL;
    TRY(tx_get_step(tx, o->children[i], &s));
    if (!child_is_open(s)) continue;
    report(d, s);
    tx_note(child_ask(tx, d->call->x, tx_edit_step(tx, s)), &worst);
  }
  return worst;
}

/* All waits close before a signal goes back, so that no other receiver takes it. */
static enum ff_rc deliver(struct delivery *d) {
  enum ff_rc worst = FF_OK;
  const struct operation *end = d->operations + d->count;
  for (const struct operation *o = d->operations; o < end; o++)
    if (o->receives && o->step) tx_note(withdraw_if_open(d, o), &worst);
  TRY(worst);
  for (const struct operation *o = d->operations; o < end; o++)
    if (o->receives && o->step) TRY(put_signal_back(d, o));
  for (const struct operation *o = d->operations; o < end; o++) {
    if (o->record) report(d, o->record); /* the command is a repeat */
    if (o->receives) TRY(write_record(d, o));
  }
  for (const struct operation *o = d->operations; o < end; o++)
    if (o->receives) tx_note(ask_children(d, o), &worst);
  return worst;
}

static enum ff_rc view_reported(const struct delivery *d) {
  struct command_call *c = d->call;
  struct history_reader reader = {.tx = c->tx};
  struct history_step *items =
      ARENA_ARRAY(tx_arena(c->tx), struct history_step, d->reported_count + 1);
  enum ff_rc worst = FF_OK;
  c->result->steps.items = items;
  for (size_t i = 0; i < d->reported_count; i++) {
    const struct step *s = NULL;
    TRY(tx_get_step(c->tx, d->reported[i], &s));
    /* The worker gets the remaining results from its next command. */
    if (s->state == FF_step_state_done && !history_has_room(&reader)) continue;
    tx_note(history_view_step(&reader, c->x, s, &items[c->result->steps.count++]), &worst);
  }
  return worst;
}

/* A run that may not decline is cancelled, unless it still has cleanup to do. Its worker then gets the record again. */
static enum ff_rc decline(struct delivery *d) {
  struct command_call *c = d->call;
  bool may_decline = false, has_cleanup = false;
  for (size_t i = 0; i < d->count; i++) has_cleanup |= d->operations[i].given->cleanup;
  TRY(child_may_decline(c->tx, c->x, &may_decline));
  if (has_cleanup && !may_decline) {
    report(d, d->earlier);
    return view_reported(d);
  }
  cancel_record_note_declined(c->tx, c->x, d->earlier);
  return may_decline ? steps_take_held_signals(c->tx, c->x) : child_enforce_request(c->tx, c->x);
}

static enum ff_rc run(struct command_call *c) {
  struct ff_open_operations open = c->args->deliver_cancel.open;
  struct arena *arena = tx_arena(c->tx);
  struct delivery d = {.call = c, .count = open.count};
  size_t receivers = 0, steps = 1;
  TRY(command_begin(c));
  if (!text_nonempty(c->x->cancel_asked))
    return error_field(c->e, FF_CODE_invalid_input, "type",
                       "cannot deliver a cancellation, because none was requested");
  d.operations = ARENA_ARRAY(arena, struct operation, open.count + 1);
  enum ff_rc worst = count_receivers(&d, &receivers);
  for (size_t i = 0; i < open.count; i++) {
    d.operations[i].given = &open.items[i];
    tx_note(load_operation(c, &d.operations[i]), &worst);
    steps += 2 + open.items[i].children.count;
  }
  TRY(worst);
  d.reported = ARENA_ARRAY(arena, const struct step *, steps);
  if (report_unseen_outcomes(&d)) return view_reported(&d);
  if (is_declined(&d)) return decline(&d);
  for (size_t i = 0; i < open.count && receivers; i++) {
    d.operations[i].receives = !open.items[i].cleanup && !d.operations[i].record;
    receivers -= d.operations[i].receives;
  }
  TRY(deliver(&d));
  return view_reported(&d);
}

const struct command_code command_deliver_cancel = {check, run};
