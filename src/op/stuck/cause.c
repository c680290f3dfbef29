/*
 * Decides whether a run is stuck: see cause.h.
 */
#include "op/stuck/cause.h"

#include "op/execution/status.h"
#include "op/execution/task_and_queue.h"
#include "op/limit/run_status.h"
#include "op/limit/undefined.h"
#include "op/step/blocked_undo.h"
#include "op/step/incomplete_undo.h"
#include "op/task/hold.h"
#include "op/task/task.h"
#include "op/worker/worker.h"

enum {
  CLAIM_MS = 5000,
  MINUTE_MS = 60000,
  STALL_MINUTES = 5,
  STALL_MS = STALL_MINUTES * MINUTE_MS
};

static const struct stuck_cause no_worker = {
    "no_worker", CLAIM_MS, "no worker serves the task and its queue", "start a worker"};
static const struct stuck_cause no_capability = {
    "no_capability", CLAIM_MS, "no worker has the capabilities", "start a worker that has them"};
static const struct stuck_cause no_key = {"no_key", CLAIM_MS, "no worker has the encryption key",
                                          "add the key to a worker"};
static const struct stuck_cause no_definition = {"no_definition", CLAIM_MS,
                                                 "no worker can decode the input or a signal",
                                                 "deploy a version of the task that accepts it"};
static const struct stuck_cause no_undoes = {
    "no_undoes", CLAIM_MS, "no worker supports `undoes` or `undoes_all`", "upgrade a worker's SDK"};
static const struct stuck_cause undo_incomplete = {
    "undo_incomplete", 0, "an undo did not complete",
    "retry the handler's run, or undo the step yourself and dismiss that run"};
static const struct stuck_cause undo_blocked = {"undo_blocked", STALL_MS,
                                                "an undo is waiting for a paused child run",
                                                "resume or cancel the child, which `ff why` names"};
static const struct stuck_cause unread_signals = {
    "unread_signals", 0, "the run failed with unread signals", "retry or dismiss it"};
static const struct stuck_cause no_slot = {"no_slot", STALL_MS,
                                           "the workers have started no run for 5 minutes",
                                           "restart them if they are hung, or add slots"};
static const struct stuck_cause blocked = {
    "blocked", MINUTE_MS, "a branch is blocked outside a step",
    "check the task for a channel or mutex that its branches share"};
static const struct stuck_cause worker_lost = {"worker_lost", MINUTE_MS,
                                               "the worker was lost and auto-reclaim is off",
                                               "reclaim or cancel the runs"};
static const struct stuck_cause over_budget = {
    "over_budget", MINUTE_MS, "a budget that never resets is exhausted", "raise or reset it"};
static const struct stuck_cause undefined_limit = {
    "undefined_limit", CLAIM_MS, "no definition exists for the limit",
    "define it with app.limit or `ff limit set`, or correct the name"};
static const struct stuck_cause undefined_budget = {
    "undefined_budget", CLAIM_MS, "no definition exists for the budget or quota",
    "define it with `ff budget create` or `ff quota create`, or correct the ID"};
static const struct stuck_cause overdue = {
    "overdue", MINUTE_MS, "a timer is overdue",
    "check that a server runs the scanners and that no shard is down"};

/* ---- workers ---- */

static bool serves_run(const struct roster_entry *entry, const struct execution *x,
                       struct ff_str queue) {
  bool polls = worker_serves(entry->worker, queue);
  if (!entry->tasks.count) return polls;
  /* Workers claim a run by its task if it was submitted without a queue. */
  return (polls || text_equal_c(execution_queue(x), "default")) &&
         roster_entry_definition(entry, x->execution_kind).len;
}

static bool has_taker_in_queue(const struct roster *workers, const struct registered_task *task,
                               const struct execution *x, struct ff_str queue) {
  for (size_t i = 0; i < workers->count; i++) {
    struct roster_entry *entry = &workers->items[i];
    if (serves_run(entry, x, queue) && hold_has_taker(&(struct roster){entry, 1}, task, x))
      return true;
  }
  return false;
}

static bool is_recent(const struct stuck_sample *s, int64_t at) {
  return at > tx_now(s->tx) - STALL_MS;
}

static bool has_recent_start(const struct stuck_sample *s, const struct worker *w) {
  for (uint32_t i = 0; i < s->running.count; i++) {
    const struct execution *x = s->running.items[i];
    if (is_recent(s, x->lease_acquired_at) &&
        text_equal(x->worker_instance_id, w->worker_instance_id))
      return true;
  }
  return is_recent(s, w->registered_at_ms);
}

/* A worker with short runs may hold none at the moment of the sample. */
static enum ff_rc find_recent_finish(struct tx *tx, struct ff_str task, bool *found) {
  struct task_stats from = {.minutes = 1,
                            .starts_at = tx_clock(tx, tx_now(tx)) - STALL_MS - MINUTE_MS,
                            .task = task.len ? task : TEXT_LIT("")};
  struct tx_scan scan;
  TRY(tx_scan_open(tx, INDEX_stats_by_task, &from, true, STALL_MINUTES + 1, &scan));
  for (uint32_t i = 0; i <= STALL_MINUTES && !*found; i++) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    const struct task_stats *stats = record;
    if (!stats) break;
    *found = stats->completed || stats->failed || stats->retried;
  }
  return FF_OK;
}

static enum ff_rc check_workers(const struct stuck_sample *s, const struct execution *x,
                                struct ff_str queue, const struct stuck_cause **cause) {
  struct ff_str required = x->required_capabilities;
  bool is_polled = false, is_served = false, progresses = false;
  for (size_t i = 0; i < s->workers.count && !progresses; i++) {
    const struct roster_entry *entry = &s->workers.items[i];
    is_polled |= worker_serves(entry->worker, queue);
    if (!serves_run(entry, x, queue) || !capabilities_cover(entry->worker->capabilities, required))
      continue;
    is_served = true;
    progresses = has_recent_start(s, entry->worker);
  }
  /* A worker that doesn't register is known only by the runs that it holds. */
  for (uint32_t i = 0; i < s->running.count && !progresses; i++) {
    const struct execution *held = s->running.items[i];
    if (!text_equal(execution_queue(held), execution_queue(x))) continue;
    if (is_polled && !text_equal(held->execution_kind, x->execution_kind)) continue;
    if (!capabilities_cover(held->required_capabilities, required)) continue;
    is_served = true;
    progresses = is_recent(s, held->lease_acquired_at);
  }
  *cause = NULL;
  if (!progresses && (is_served || s->omits_running))
    TRY(find_recent_finish(s->tx, x->execution_kind, &progresses));
  if (progresses) return FF_OK;
  if (is_served) *cause = &no_slot;
  else *cause = is_polled && required.len ? &no_capability : &no_worker;
  return FF_OK;
}

/* ---- runs ---- */

static enum ff_rc classify_queued(struct stuck_classifier *c, const struct execution *x,
                                  struct stuck_finding *out) {
  const struct registered_task *task = NULL;
  if (!c->route || stuck_compare_routes(c->route, x)) {
    c->route = x;
    TRY(check_workers(c->sample, x, out->queue, &c->route_cause));
  }
  bool is_unrouted = x->eligibility_state == FF_eligibility_state_blocked_by_route;
  out->cause = is_unrouted && c->route_cause != &no_worker ? &no_capability : c->route_cause;
  if (out->cause == &no_capability) out->needs = x->required_capabilities;
  out->is_of_route = out->cause == &no_worker || !hold_needs_definition(x);
  if (out->is_of_route) return FF_OK;
  TRY(task_find(c->sample->tx, x->execution_kind, &task));
  if (!task || has_taker_in_queue(&c->sample->workers, task, x, out->queue)) return FF_OK;
  out->needs = hold_missing_key(x);
  if (out->needs.len) out->cause = &no_key;
  else out->cause = x->rejected_by.len || x->needs_current ? &no_definition : &no_undoes;
  return FF_OK;
}

static enum ff_rc check_limit_is_defined(struct tx *tx, const struct execution *x,
                                         struct stuck_finding *out) {
  struct ff_str limit;
  bool is_undefined = false;
  TRY(run_throttled_by(tx, x, &limit));
  if (limit.len) TRY(limit_awaits_definition(tx, limit, &is_undefined));
  if (!is_undefined) return FF_OK;
  out->cause = &undefined_limit;
  out->needs = limit;
  return FF_OK;
}

static enum ff_rc classify_throttled(struct stuck_classifier *c, const struct execution *x,
                                     struct stuck_finding *out) {
  struct verdict verdict;
  struct ff_error ignored;
  TRY(admission_judge(&c->admission, x, &verdict, &ignored));
  if (!verdict.admitted && !verdict.until) out->cause = &over_budget;
  if (verdict.admitted) TRY(admission_ask_quota(c->sample->tx, x, &verdict));
  if (!verdict.is_undefined) return check_limit_is_defined(c->sample->tx, x, out);
  char id[37];
  uuid_format(verdict.on, id);
  out->cause = &undefined_budget;
  out->needs = arena_text(tx_arena(c->sample->tx), ff_text(id));
  return FF_OK;
}

static void classify_running(struct tx *tx, const struct execution *x, struct stuck_finding *out) {
  if (x->ownership_state == FF_ownership_state_leased) {
    if (x->blocked_epoch && x->blocked_epoch == x->current_lease_epoch) out->cause = &blocked;
  } else if (execution_auto_reclaim_at(x, tx_config(tx)) == INT64_MAX) {
    out->cause = &worker_lost;
  }
}

/* A child that lacks a worker raises its own alarm, but a paused child doesn't. */
static enum ff_rc check_undo_is_blocked(struct tx *tx, const struct execution *x,
                                        struct stuck_finding *out) {
  const struct execution *blocker = NULL;
  uint8_t status = 0;
  TRY(blocked_undo_find_blocker(tx, x, &blocker));
  if (blocker) TRY(run_status(tx, blocker, &status));
  if (status != FF_run_status_paused) return FF_OK;
  out->cause = &undo_blocked;
  out->since = x->created_at;
  return FF_OK;
}

enum ff_rc stuck_classify(struct stuck_classifier *c, const struct execution *x,
                          struct stuck_finding *out) {
  struct tx *tx = c->sample->tx;
  bool is_delayed = x->eligibility_state == FF_eligibility_state_not_eligible_until_time;
  int64_t due_at = is_delayed && x->timers_held_until ? x->delay_until : x->next_due_at;
  uint8_t status;
  *out = (struct stuck_finding){.since = x->last_transition_at};
  enum ff_rc worst = run_queue(tx, x, &out->queue);
  if (x->lifecycle_phase == FF_lifecycle_phase_terminal) {
    if (undo_is_incomplete(x) && !x->erasing)
      out->cause = run_has_stuck_signals(x) ? &unread_signals : &undo_incomplete;
    return worst;
  }
  /* After an outage, a lease stays due while its worker has time to reconnect. */
  bool is_lease_due =
      x->ownership_state == FF_ownership_state_leased && due_at == x->lease_expires_at;
  if (is_lease_due && !lease_is_overdue(tx, x)) due_at = 0;
  if (due_at && due_at <= tx_now(tx) - overdue.after_ms) {
    *out = (struct stuck_finding){.cause = &overdue, .queue = out->queue, .since = due_at};
    return worst;
  }
  tx_note(check_undo_is_blocked(tx, x, out), &worst);
  if (out->cause) return worst;
  if (is_delayed && x->wait_status == FF_run_status_throttled)
    tx_note(check_limit_is_defined(tx, x, out), &worst);
  if (is_delayed || x->grant_expires_at > tx_now(tx)) return worst;
  tx_note(run_status(tx, x, &status), &worst);
  TRY(worst);
  out->status = status;
  if (status == FF_run_status_queued) return classify_queued(c, x, out);
  if (status == FF_run_status_throttled) return classify_throttled(c, x, out);
  if (status == FF_run_status_running) classify_running(tx, x, out);
  return FF_OK;
}
