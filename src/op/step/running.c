/*
 * mark_running, and the functions of running.h.
 */
#include "op/step/running.h"

static bool is_leased_in(const struct execution *x, uint64_t epoch) {
  return x->ownership_state == FF_ownership_state_leased && x->current_lease_epoch == epoch;
}

enum ff_history_state step_shown_state(const struct tx *tx, const struct execution *x,
                                       const struct step *s) {
  if (!s->started_epoch) return step_history_state(tx, x, s);
  return !s->saved && is_leased_in(x, s->started_epoch) ? FF_history_state_running
                                                        : FF_history_state_interrupted;
}

/* ---- lost leases ---- */

enum ff_rc step_call_allow_lost_lease(struct step_call *c, struct ff_error *e) {
  const struct execution *x = NULL;
  uint64_t epoch = c->handle->lease_epoch;
  TRY(execution_load(c->tx, c->handle->execution, &x, e));
  bool is_live = is_leased_in(x, epoch) && !lease_is_over(c->tx, x);
  bool was_granted = epoch == x->current_lease_epoch ? uuid_equal(x->lease_id, c->handle->lease_id)
                                                     : epoch < x->current_lease_epoch;
  c->lease_lost = !is_live && was_granted && epoch > x->history_epoch &&
                  x->terminal_outcome != FF_terminal_outcome_success;
  return FF_OK;
}

void step_call_mark_started(struct step_call *c) {
  c->step->started_epoch = c->handle->lease_epoch;
  step_track(c->x, c->step);
}

/* ---- mark_running ---- */

static enum ff_rc prepare(const struct op_config *config, const void *args, void *prep,
                          struct arena *arena, struct ff_error *e) {
  const struct mark_running_args *a = args;
  (void)arena;
  return step_call_prepare(config, a->handle, a->step->name, a->step->key, prep, e);
}

static bool is_news(const struct step *s, const struct ff_running_step *entry, uint64_t epoch) {
  if (!s) return true;
  return s->state == FF_step_state_trying && entry->attempt >= s->tries && s->started_epoch < epoch;
}

static enum ff_rc run(struct tx *tx, const void *args, const void *prep, void *result,
                      struct ff_error *e) {
  const struct ff_running_step *entry = ((const struct mark_running_args *)args)->step;
  struct step_call c = {.tx = tx, .handle = prep};
  (void)result;
  TRY(step_call_allow_lost_lease(&c, e));
  TRY(step_call_read(&c, entry->name, entry->key, e));
  if (!is_news(c.stored, entry, c.handle->lease_epoch)) return FF_OK;
  step_call_write(&c, entry->name, entry->key, entry->started_after, entry->took_ms);
  step_call_mark_started(&c);
  return FF_OK;
}

const struct op_code op_code_mark_running = {sizeof(struct handle_body), prepare,
                                             declare_prepared_execution, run};
