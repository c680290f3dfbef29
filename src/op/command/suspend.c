/*
 * The suspend command: the run gives up its lease until one of its open steps can continue.
 *
 * The check for news and the suspension are one transaction on the run's record, and everything that finishes a step or
 * makes it ready writes that record too. A wake-up therefore either is seen here or finds the run suspended.
 */
#include "op/child/child.h"
#include "op/command/command.h"
#include "op/publish/wait_name.h"
#include "op/step/cause.h"
#include "op/step/inbox.h"
#include "op/tx/contention.h"

/* What a run waits for, in ascending order of interest to a person. */
enum wait_rank { RANK_NONE, RANK_SLEEP, RANK_LIMIT, RANK_RETRY, RANK_SIGNAL, RANK_APPROVAL };

struct suspension_plan {
  const struct suspend_command *args;
  bool has_staged_steps;
  bool has_news;
  bool needs_start;         /* a step's retry waits for a claim that counts towards a rate limit */
  uint32_t children;        /* that still have to finish; 0 = children don't wake the run */
  const struct step *timer; /* the step with the earliest timer */
  const struct step *shown; /* the step that explains the suspension */
  enum wait_rank rank;
};

/* Children that finished unseen count towards `children`. Any other finished step is news. */
static enum ff_rc check_finished(struct command_call *c, struct suspension_plan *p) {
  const struct execution *x = c->x;
  uint32_t wanted = p->args->children ? p->args->children : 1;
  uint64_t unseen = x->steps_saved > p->args->after ? x->steps_saved - p->args->after : 0;
  p->has_news = unseen >= wanted;
  if (p->has_news) return FF_OK;
  p->children = wanted - (uint32_t)unseen;
  if (!unseen) return FF_OK;
  struct tx_scan scan;
  TRY(steps_open_finished(c->tx, x, p->args->after, (uint32_t)unseen, &scan));
  for (const void *record; unseen && !p->has_news; unseen--) {
    TRY(tx_scan_next(&scan, &record));
    p->has_news = !record || step_kind_of(record) != FF_step_kind_child;
  }
  return FF_OK;
}

static enum wait_rank rank_of(const struct step *s, enum ff_history_state state) {
  if (state == FF_history_state_ready) return RANK_NONE;
  if (state == FF_history_state_throttled) return RANK_LIMIT;
  if (state == FF_history_state_retrying) return RANK_RETRY;
  if (text_nonempty(s->question)) return RANK_APPROVAL;
  return text_nonempty(s->signal) ? RANK_SIGNAL : RANK_SLEEP;
}

/* A step that was ready before this invocation began is not news, because the task function didn't ask for it. */
static enum ff_rc check_open(struct command_call *c, struct suspension_plan *p) {
  struct step_list open;
  TRY(steps_load_open(c->tx, c->x, false, &open));
  if (p->has_staged_steps) steps_add_staged_open(c->tx, c->x, &open);
  for (uint32_t i = 0; i < open.count; i++) {
    const struct step *s = open.items[i];
    enum ff_history_state state = step_history_state(c->tx, c->x, s);
    enum wait_rank rank = rank_of(s, state);
    if (step_has_timer(s) && (!p->timer || s->wake_at < p->timer->wake_at)) p->timer = s;
    if (rank > p->rank) p->rank = rank, p->shown = s;
    if (rank >= RANK_SIGNAL && !s->asked_at) tx_edit_step(c->tx, s)->asked_at = tx_now(c->tx);
    p->needs_start |= s->needs_start;
    p->has_news |= s->needs_start && !s->next_try_at;
    p->has_news |= state == FF_history_state_ready && s->ready_epoch == c->x->current_lease_epoch;
  }
  /* Timers that fired in this operation are missing from the list. */
  p->has_news |= open.count < c->x->open_steps;
  return FF_OK;
}

static struct ff_str explain(struct arena *arena, const struct execution *x,
                             const struct suspension_plan *p) {
  const struct step *s = p->shown;
  if (p->rank == RANK_APPROVAL)
    return arena_printf(arena, "waiting for an answer: " TEXT_FMT, TEXT_ARG(s->question));
  if (p->rank == RANK_SIGNAL && s->inbox.len) return inbox_explain(arena, s);
  if (p->rank == RANK_SIGNAL && s->takes_request)
    return arena_printf(arena, "waiting for request \"" TEXT_FMT "\"", TEXT_ARG(s->signal));
  if (p->rank == RANK_SIGNAL && s->listens) return awaited_event_explain(arena, s->signal);
  if (p->rank == RANK_SIGNAL)
    return arena_printf(arena, "waiting for signal \"" TEXT_FMT "\"", TEXT_ARG(s->signal));
  if (p->children) return children_explain(arena, x);
  if (p->rank == RANK_RETRY)
    return arena_printf(arena, "waiting to retry after attempt %u failed", s->tries);
  if (p->rank == RANK_LIMIT)
    return arena_printf(arena, "throttled by limit " TEXT_FMT, TEXT_ARG(s->throttled_by));
  return TEXT_LIT("sleeping");
}

static enum ff_run_status status_of(const struct suspension_plan *p) {
  if (p->rank == RANK_APPROVAL) return FF_run_status_awaiting_approval;
  if (p->rank == RANK_SIGNAL) return FF_run_status_awaiting_signal;
  if (p->children) return FF_run_status_awaiting_children;
  if (p->rank == RANK_RETRY) return FF_run_status_retrying;
  return p->rank == RANK_LIMIT ? FF_run_status_throttled : FF_run_status_sleeping;
}

static void await_steps(struct command_call *c, const struct suspension_plan *p) {
  struct execution *x = c->x;
  x->awaits_any = 1;
  x->awaited_children = p->children;
  x->awaits_open_steps = 1;
  x->wait_status = (uint8_t)status_of(p);
  x->blocking_detail = explain(tx_arena(c->tx), x, p);
  if (x->wait_status == FF_run_status_retrying) cause_set(x, p->shown);
  if (p->children && p->rank < RANK_SIGNAL) return;
  x->awaited_step = p->shown->name;
  x->awaited_key = p->shown->step_key;
  x->awaited_signal = p->shown->signal;
}

/* A database failover can lose acknowledged commands while the lease survives. */
static bool has_lost_steps(const struct execution *x, const struct suspend_command *a) {
  return a->known_steps && (a->known_steps > x->step_count || a->after > x->steps_saved);
}

/* A dry run doesn't see the wait that the same request opens, so it would ask for no open steps. Each run of the
 * request would then need a round trip of its own. */
static void prefetch_open_steps(struct command_call *c) {
  struct step from = step_key_of(c->x, TEXT_LIT(""), TEXT_LIT(""));
  struct tx_scan ignored;
  (void)!tx_scan_open(c->tx, INDEX_step_open, &from, false, c->x->open_steps + 1, &ignored);
}

enum ff_rc command_suspend_run(struct command_call *c, const struct suspend_command *a,
                               bool has_staged_steps) {
  struct suspension_plan p = {.args = a, .has_staged_steps = has_staged_steps};
  struct execution *x = c->x;
  uint64_t saved = x->steps_saved;
  prefetch_open_steps(c);
  TRY(steps_take_held_signals(c->tx, x));
  p.has_news = x->steps_saved > saved;
  enum ff_rc worst = check_finished(c, &p);
  tx_note(check_open(c, &p), &worst);
  TRY(worst);
  x->replays_before = has_lost_steps(x, a) ? 0 : a->after + 1;
  if (has_lost_steps(x, a)) {
    command_invalidate_history(x);
    p.has_news = true;
  }
  p.has_news |= text_nonempty(x->cancel_asked) && !a->cancel_seen;
  /* More children than are open can never finish. Then only the other steps wake the run, if it has any. */
  if (p.children > x->open_children) p.children = p.shown ? 0 : x->open_children;
  p.has_news |= !p.shown && !p.children && x->steps_saved > a->after;
  if (!p.has_news && !p.shown && !p.children)
    return error_field(c->e, FF_CODE_invalid_input, "type",
                       "cannot suspend a run that has nothing to wait for; open a wait first");
  execution_delay(c->tx, x, p.timer ? p.timer->wake_at : STEP_FOREVER);
  if (p.needs_start) x->attempt_suspension_id = TEXT_LIT(SUSPENDED_FOR_STEP_RETRY);
  if (p.has_news) {
    execution_wake(c->tx, x);
    return FF_OK;
  }
  x->step_timer_at = p.timer ? p.timer->wake_at : 0;
  if (p.timer && p.timer->due_is_date) execution_add_date(c->tx, x, DATE_DELAY);
  await_steps(c, &p);
  return FF_OK;
}

static enum ff_rc check(struct command_check *k) {
  const struct command *a = k->args;
  return text_present(a->name) ? step_check_name(a->name, a->key, k->e) : FF_OK;
}

/* The worker has sent this command together with the one that opens the named wait, so it hasn't seen that result.
 * If the wait was rejected or the run can continue, nothing changes and the worker keeps the lease. */
static enum ff_rc suspend_for_new_wait(struct command_call *c) {
  struct step key = step_key_of(c->x, c->args->name, c->args->key);
  const struct step *wait = NULL;
  prefetch_open_steps(c);
  tx_expect_absent(c->tx, RECORD_KIND_step, &key); /* in a dry run, the wait doesn't exist yet */
  TRY(tx_get_step(c->tx, &key, &wait));
  if (wait && wait->state == FF_step_state_waiting)
    TRY(command_suspend_run(c, &c->args->suspend, false));
  c->result->stay = !c->x->awaits_open_steps;
  if (c->result->stay) tx_discard(c->tx);
  return FF_OK;
}

static enum ff_rc run(struct command_call *c) {
  TRY(command_begin(c));
  if (text_present(c->args->name)) return suspend_for_new_wait(c);
  return command_suspend_run(c, &c->args->suspend, false);
}

const struct command_code command_suspend = {check, run};
