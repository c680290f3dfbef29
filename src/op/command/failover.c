/*
 * The field `received`, which detects messages that a worker has received and a database failover has lost.
 *
 * A failover loses only the latest commits. Once several outcomes have been found together, the newest of them
 * therefore stands for the others, and a command needs one read however long the history is.
 */
#include "op/command/command.h"
#include "op/command/outcome_digest.h"

enum ff_rc command_check_received(struct command_check *k) {
  struct ff_received_steps received = k->args->received;
  if (received.count > FF_STEPS_MAX)
    return error_field(k->e, FF_CODE_invalid_input, "received",
                       "must list at most %d steps, got %zu", FF_STEPS_MAX, received.count);
  for (size_t i = 0; i < received.count; i++)
    TRY(step_check_name(received.items[i].name, received.items[i].key, k->e));
  return FF_OK;
}

/* Most runs are in their first generation, so their steps are loaded in the same round as the run. */
void command_declare_received(struct declare *d, struct ff_received_steps received,
                              struct exec_id run) {
  if (!received.count) return;
  struct ff_str key = received.items->key;
  struct step first = {.partition = run.partition,
                       .execution_id = run.uuid,
                       .name = received.items->name,
                       .step_key = text_nonempty(key) ? key : TEXT_LIT("")};
  declare_get(d, RECORD_KIND_step, &first);
}

/* A withdrawal removes the message, but the command that withdrew the wait has passed this check. */
static bool has_outcome(const struct tx *tx, const struct execution *x, const struct step *s,
                        struct ff_str digest) {
  if (!s || !s->saved) return false;
  enum ff_history_state state = step_history_state(tx, x, s);
  struct outcome_digest stored = outcome_digest_of(step_kind_of(s), state, s->saved, s->result,
                                                   s->inbox.len ? s->signal : TEXT_LIT(""));
  return state == FF_history_state_withdrawn || text_equal_c(digest, stored.text);
}

void command_invalidate_history(struct execution *x) {
  x->history_revision++;
  x->history_epoch = x->current_lease_epoch;
}

static enum ff_rc requeue_run(struct command_call *c, const struct execution *read,
                              struct ff_str lost) {
  struct execution *x = tx_edit_execution(c->tx, read);
  command_invalidate_history(x);
  execution_delay(c->tx, x, STEP_FOREVER);
  execution_wake(c->tx, x);
  tx_commit_on_error(c->tx);
  return error_field(c->e, FF_CODE_stale_lease, "received",
                     "the store lacks the outcome of \"" TEXT_FMT
                     "\", probably after a failover; the run will resume from its stored steps",
                     TEXT_ARG(lost));
}

enum ff_rc command_verify_received(struct command_call *c) {
  struct ff_received_steps received = c->args->received;
  struct fence fence = fence_of_handle(&c->prep->handle);
  const struct ff_received_step *lost = NULL;
  const struct execution *x = NULL;
  struct ff_error ignored;
  enum ff_rc worst = FF_OK;
  TRY(execution_load(c->tx, c->prep->handle.execution, &x, c->e));
  /* Each command has its own rule for a lease that is over. */
  if (fence_check(c->tx, x, &fence, FENCE_LIGHT, &ignored) != FF_OK) return FF_OK;
  for (size_t i = 0; i < received.count; i++) {
    struct step key = step_key_of(x, received.items[i].name, received.items[i].key);
    const struct step *s = NULL;
    tx_note(tx_get_step(c->tx, &key, &s), &worst);
    if (!has_outcome(c->tx, x, s, received.items[i].digest)) lost = &received.items[i];
  }
  TRY(worst);
  return lost ? requeue_run(c, x, lost->name) : FF_OK;
}
