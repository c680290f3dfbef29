/*
 * Timers and signal delivery for the open steps of tracked runs: see open_steps.h.
 *
 * execution.step_timer_at is a lower bound. A step that finishes early leaves it in place, and the next firing corrects
 * it. While a run is suspended by a command, its delay stands for its first timer, so that a sleep until a date follows
 * the clock and many runs can wake in one commit.
 */
#include "op/step/open_steps.h"

#include "op/hooks.h"
#include "op/step/approvers.h"
#include "op/step/inbox.h"
#include "op/step/lenient.h"

#include <stdlib.h>

enum { TIMERS_EXPECTED = 4, HELD_TIMEOUT_MS = 1000 };

/* ---- what a step is ---- */

enum ff_step_kind step_kind_of(const struct step *s) {
  if (!uuid_is_nil(s->child_id)) return FF_step_kind_child;
  if (text_nonempty(s->signal)) return FF_step_kind_signal;
  return s->due_at ? FF_step_kind_sleep : FF_step_kind_step;
}

bool step_has_effect(const struct step *s) {
  enum ff_step_kind kind = step_kind_of(s);
  return s->state == FF_step_state_done &&
         (kind == FF_step_kind_step || kind == FF_step_kind_child);
}

enum ff_history_state step_history_state(const struct tx *tx, const struct execution *x,
                                         const struct step *s) {
  switch (s->state) {
    case FF_step_state_trying: break;
    case FF_step_state_waiting: return FF_history_state_waiting;
    case FF_step_state_done: return FF_history_state_completed;
    case FF_step_state_timed_out: return FF_history_state_timed_out;
    case FF_step_state_withdrawn: return FF_history_state_withdrawn;
    default: return FF_history_state_failed;
  }
  bool backs_off = x->steps_tracked ? s->next_try_at != 0 : s->next_try_at > tx_now(tx);
  if (backs_off || s->needs_start) return FF_history_state_retrying;
  bool throttled = text_present(s->throttled_by) && !s->invited_at;
  return throttled ? FF_history_state_throttled : FF_history_state_ready;
}

/* ---- tracking ---- */

static bool counts_as_open(const struct step *s) {
  return s->wake_at && s->wake_at != STEP_WAKES_WITH_CHILD;
}

static int64_t wake_time(const struct step *s) {
  if (!uuid_is_nil(s->child_id)) return STEP_WAKES_WITH_CHILD;
  int64_t at = s->state == FF_step_state_waiting ? s->due_at : s->next_try_at;
  return at && at < STEP_INVITED ? at : STEP_FOREVER;
}

static void include_timer(struct execution *x, const struct step *s) {
  if (!x->step_timer_at || s->wake_at < x->step_timer_at) x->step_timer_at = s->wake_at;
}

void step_track(struct execution *x, struct step *s) {
  if (!x->steps_tracked || s->saved) return;
  x->open_steps -= counts_as_open(s) && x->open_steps;
  s->wake_at = wake_time(s);
  x->open_steps += counts_as_open(s);
  if (!s->position && text_nonempty(s->signal)) s->position = x->step_count;
  if (step_has_timer(s)) include_timer(x, s);
}

void step_untrack(struct execution *x, struct step *s) {
  x->open_steps -= counts_as_open(s) && x->open_steps;
  if (!x->open_steps) x->step_timer_at = 0;
  s->wake_at = s->throttled_at = s->invited_at = 0;
  s->throttled_by = s->slots = (struct ff_str){NULL, 0};
  s->ready_epoch = s->slots_epoch = 0;
  s->needs_start = 0;
}

static bool opened_before(const struct step *a, const struct step *b) {
  return a->began_at != b->began_at ? a->began_at < b->began_at : a->position < b->position;
}

static int by_age(const void *a, const void *b) {
  const struct step *first = *(struct step *const *)a, *second = *(struct step *const *)b;
  if (opened_before(first, second)) return -1;
  if (opened_before(second, first)) return 1;
  int by_name = text_compare(first->name, second->name);
  return by_name ? by_name : text_compare(first->step_key, second->step_key);
}

enum ff_rc steps_start_tracking(struct tx *tx, struct execution *x, struct step_list all) {
  enum ff_rc worst = FF_OK;
  struct step **waits = NULL;
  size_t wait_count = 0;
  x->steps_tracked = run_earlier_protocol(x);
  for (uint32_t i = 0; i < all.count; i++) {
    if (all.items[i]->saved) continue;
    struct step *s = tx_edit_step(tx, all.items[i]);
    if (s->next_try_at <= tx_now(tx)) s->next_try_at = 0;
    step_track(x, s);
    if (step_kind_of(s) != FF_step_kind_signal) continue;
    if (!s->asked_at) s->asked_at = tx_now(tx);
    if (!waits) waits = ARENA_ARRAY(tx_arena(tx), struct step *, all.count);
    waits[wait_count++] = s;
  }
  if (waits) qsort(waits, wait_count, sizeof *waits, by_age);
  for (size_t i = 0; i < wait_count; i++) tx_note(step_take_buffered(tx, x, waits[i]), &worst);
  return worst;
}

void steps_add_staged_open(struct tx *tx, const struct execution *x, struct step_list *open) {
  uint32_t position = 0;
  for (const struct step *s;
       open->count < x->open_steps && (s = tx_next_staged(tx, RECORD_KIND_step, &position));)
    if (s->partition == x->partition && uuid_equal(s->execution_id, x->id) && counts_as_open(s))
      open->items[open->count++] = s;
}

enum ff_rc steps_stop_tracking(struct tx *tx, struct execution *x, bool completed) {
  struct step_list open;
  if (!x->steps_tracked) return FF_OK;
  TRY(steps_load_open(tx, x, false, &open));
  steps_add_staged_open(tx, x, &open); /* whose timers have fired in this operation */
  for (uint32_t i = 0; i < open.count; i++) {
    struct step *s = tx_edit_step(tx, open.items[i]);
    TRY(step_slots_leave_line(tx, s));
    if (completed) step_end(tx, x, s, FF_step_state_withdrawn);
    else step_untrack(x, s);
    s->asked_at = 0;
  }
  run_remember_protocol(x, completed);
  x->steps_tracked = 0;
  x->open_steps = 0;
  x->step_timer_at = 0;
  steps_forget_suspension(x);
  return FF_OK;
}

/* ---- loading ---- */

static enum ff_rc load(struct tx *tx, const struct execution *x, enum index_id index, uint32_t most,
                       int64_t wakes_by, struct step_list *out) {
  struct step from = step_key_of(x, TEXT_LIT(""), TEXT_LIT(""));
  struct tx_scan scan;
  *out = (struct step_list){0};
  if (!most) return FF_OK;
  TRY(tx_scan_open(tx, index, &from, false, most + 1, &scan));
  out->items = ARENA_ARRAY(tx_arena(tx), const struct step *, most);
  for (const void *record; out->count < most;) {
    TRY(tx_scan_next(&scan, &record));
    const struct step *s = record;
    if (!s || s->generation != x->generation || s->wake_at > wakes_by) break;
    out->items[out->count++] = s;
  }
  return FF_OK;
}

enum ff_rc steps_load_all(struct tx *tx, const struct execution *x, struct step_list *out) {
  return load(tx, x, INDEX_step_by_execution, x->step_count, INT64_MAX, out);
}

enum ff_rc steps_load_open(struct tx *tx, const struct execution *x, bool with_children,
                           struct step_list *out) {
  if (!with_children) return load(tx, x, INDEX_step_open, x->open_steps, STEP_FOREVER, out);
  return load(tx, x, INDEX_step_open, x->open_steps + x->open_children, INT64_MAX, out);
}

struct step steps_finished_start(const struct execution *x, uint64_t after) {
  /* No name is empty, so this position comes before the step whose seq is after + 1. */
  struct step from = step_key_of(x, TEXT_LIT(""), TEXT_LIT(""));
  from.saved = after + 1;
  return from;
}

enum ff_rc steps_open_finished(struct tx *tx, const struct execution *x, uint64_t after,
                               uint32_t expect, struct tx_scan *scan) {
  struct step from = steps_finished_start(x, after);
  return tx_scan_open(tx, INDEX_step_finished, &from, true, expect, scan);
}

/* ---- waking ---- */

bool execution_awaits_steps(const struct execution *x) {
  return x->awaits_open_steps || x->awaits_any || text_nonempty(x->awaited_step);
}

void execution_wake_for_step(struct tx *tx, struct execution *x) {
  execution_touch(tx, x);
  if (!execution_awaits_steps(x)) return;
  steps_forget_suspension(x);
  execution_wake(tx, x);
}

/* ---- timers ---- */

void step_make_ready(struct execution *x, struct step *s) {
  s->next_try_at = 0;
  s->ready_epoch = x->current_lease_epoch;
  step_track(x, s);
}

static bool has_ordinary_timeout(const struct step *s) {
  return !s->saved && s->due_at && step_kind_of(s) == FF_step_kind_signal && !s->is_cleanup;
}

/* A timeout that overtook an earlier cancellation request would end the task function without its cleanup. A wait may
 * be unmarked cleanup if the run has suspended since the request, or if its worker sends no marks. */
static enum ff_rc should_hold_waits(struct tx *tx, const struct execution *x, bool *holds) {
  const struct step *record = NULL;
  *holds = text_nonempty(x->cancel_asked) && !x->awaits_open_steps;
  if (*holds && x->ownership_state == FF_ownership_state_leased)
    TRY(roster_compensates(tx, x->worker_instance_id, holds));
  if (*holds) TRY(cancel_record_find(tx, x, &record));
  *holds &= !record;
  return FF_OK;
}

static void hold_timeout(struct tx *tx, struct execution *x, struct step *s) {
  s->wake_at = STEP_FOREVER; /* until steps_rearm_timeouts */
  if (x->ownership_state != FF_ownership_state_leased) return;
  s->wake_at = tx_now(tx) + HELD_TIMEOUT_MS;
  include_timer(x, s);
}

void steps_rearm_timeouts(struct tx *tx, struct execution *x, struct step_list steps) {
  for (uint32_t i = 0; i < steps.count; i++) {
    const struct step *s = steps.items[i];
    if (has_ordinary_timeout(s) && s->wake_at == STEP_FOREVER && s->due_at < STEP_FOREVER)
      hold_timeout(tx, x, tx_edit_step(tx, s));
  }
}

static enum ff_rc fire_timers(struct tx *tx, struct execution *x, int64_t through) {
  struct step from = step_key_of(x, TEXT_LIT(""), TEXT_LIT(""));
  struct tx_scan scan;
  enum ff_rc worst = FF_OK;
  bool holds_timeouts;
  TRY(tx_scan_open(tx, INDEX_step_open, &from, false, TIMERS_EXPECTED, &scan));
  TRY(should_hold_waits(tx, x, &holds_timeouts));
  x->step_timer_at = 0;
  for (const void *record;;) {
    TRY(tx_scan_next(&scan, &record));
    const struct step *next = record;
    bool has_timer = next && step_has_timer(next);
    if (!has_timer || next->wake_at > through) {
      if (has_timer) include_timer(x, next);
      return worst;
    }
    struct step *s = tx_edit_step(tx, next);
    if (holds_timeouts && has_ordinary_timeout(s)) {
      hold_timeout(tx, x, s);
      continue;
    }
    if (s->state == FF_step_state_waiting) tx_note(step_time_is_over(tx, x, s), &worst);
    else step_make_ready(x, s);
    execution_wake_for_step(tx, x);
  }
}

enum ff_rc steps_fire_due_timers(struct tx *tx, const struct execution **read) {
  const struct execution *x = *read;
  int64_t due_at = x->awaits_open_steps ? x->delay_until : x->step_timer_at;
  if (!x->step_timer_at || due_at > tx_now(tx)) return FF_OK;
  struct execution *staged = tx_edit_execution(tx, x);
  int64_t limit = 0;
  *read = staged;
  /* A step of the clock has brought a date forward. */
  if (x->step_timer_at > tx_now(tx)) return fire_timers(tx, staged, x->step_timer_at);
  TRY(timer_hold_find_limit(tx, x, &limit));
  TRY(fire_timers(tx, staged, limit < tx_now(tx) ? limit : tx_now(tx)));
  bool is_held = staged->step_timer_at && staged->step_timer_at <= tx_now(tx);
  if (is_held) timer_hold(tx, staged, staged->step_timer_at);
  else staged->timers_held_until = 0;
  return FF_OK;
}

enum ff_rc steps_end_delay(struct tx *tx, struct execution *x, const struct step *awaited,
                           bool *has_ended) {
  const struct execution *staged = x;
  int64_t limit = 0;
  bool is_extended = false;
  *has_ended = false;
  TRY(after_failure_extend_delay(tx, x, &is_extended));
  if (is_extended) return FF_OK;
  TRY(timer_hold_find_limit(tx, x, &limit));
  *has_ended = x->delay_until <= limit;
  if (!*has_ended) {
    timer_hold(tx, x, x->delay_until);
    return FF_OK;
  }
  x->timers_held_until = 0;
  if (x->awaits_open_steps) TRY(steps_fire_due_timers(tx, &staged));
  else if (awaited) TRY(step_wait_over(tx, x, awaited));
  execution_wake(tx, x);
  return FF_OK;
}

static void fire_declare(struct declare *d, const void *args, const void *prep) {
  (void)prep;
  declare_execution(d, ((const struct fire_step_timers_args *)args)->execution);
}

static enum ff_rc fire_run(struct tx *tx, const void *args, const void *prep, void *result,
                           struct ff_error *e) {
  const struct fire_step_timers_args *a = args;
  struct execution key = {.partition = a->execution.partition, .id = a->execution.uuid};
  const struct execution *x = NULL;
  (void)prep, (void)result, (void)e;
  TRY(tx_get_execution(tx, &key, &x));
  return x ? steps_fire_due_timers(tx, &x) : FF_OK;
}

const struct op_code op_code_fire_step_timers = {0, NULL, fire_declare, fire_run};

/* ---- signals ---- */

enum ff_rc step_find_listener(struct tx *tx, const struct execution *x, struct ff_str signal,
                              const struct step **out) {
  if (x->steps_tracked) return step_find_open_wait(tx, x, signal, false, out);
  TRY(step_awaited(tx, x, out));
  if (*out && !text_equal((*out)->signal, signal)) *out = NULL;
  return FF_OK;
}

enum ff_rc step_find_open_wait(struct tx *tx, const struct execution *x, struct ff_str signal,
                               bool takes_request, const struct step **out) {
  struct step_list open;
  *out = NULL;
  TRY(steps_load_open(tx, x, false, &open));
  for (uint32_t i = 0; i < open.count; i++) {
    const struct step *s = open.items[i];
    if (*out && !opened_before(s, *out)) continue;
    if (wait_accepts(tx_arena(tx), s, (struct message_name){signal, takes_request})) *out = s;
  }
  return FF_OK;
}

enum ff_rc step_take_buffered(struct tx *tx, struct execution *x, struct step *s) {
  const struct mail *m = NULL;
  if (s->inbox.len) {
    const struct message_name *oldest = NULL;
    TRY(unread_choose(tx, x, wait_names(tx_arena(tx), s), &oldest));
    if (!oldest) return FF_OK;
    s->signal = oldest->text;
    s->takes_request = oldest->is_request;
  }
  if (s->takes_request) return request_take_unread(tx, x, s);
  if (step_has_approvers(s)) return FF_OK;
  TRY(step_find_mail(tx, x, s->signal, &m));
  if (!m) return FF_OK;
  x->mail_count--;
  tx_delete_mail(tx, m);
  return step_take(tx, x, s, m);
}

static bool is_message_wait(const struct step *s) {
  return s && s->signal.len && !s->question.len && !s->listens;
}

static bool may_have_held_signals(const struct execution *x) {
  return x->start_signals && (x->mail_count || x->open_requests) &&
         (x->cancel_asked.len || x->phase_flags & RUN_WAS_REVOKED);
}

enum ff_rc step_should_hold_signal(struct tx *tx, const struct execution *x,
                                   const struct step *wait, bool starts_run, bool *holds) {
  const struct message_name *earlier = NULL;
  *holds = false;
  if (!x->steps_tracked || execution_awaits_steps(x) || !is_message_wait(wait)) return FF_OK;
  if (may_have_held_signals(x)) TRY(unread_find(tx, x, wait_names(tx_arena(tx), wait), &earlier));
  if (starts_run && !wait->is_cleanup) TRY(should_hold_waits(tx, x, holds));
  *holds |= earlier != NULL;
  return FF_OK;
}

enum ff_rc steps_take_held_signals(struct tx *tx, struct execution *x) {
  struct step_list open = {0};
  if (may_have_held_signals(x)) TRY(steps_load_open(tx, x, false, &open));
  for (uint32_t i = 0; i < open.count; i++) {
    const struct step *oldest = NULL;
    const struct message_name *held = NULL;
    if (is_message_wait(open.items[i]))
      TRY(unread_find(tx, x, wait_names(tx_arena(tx), open.items[i]), &held));
    if (held) TRY(step_find_open_wait(tx, x, held->text, held->is_request, &oldest));
    if (is_message_wait(oldest)) TRY(step_take_buffered(tx, x, tx_edit_step(tx, oldest)));
  }
  return FF_OK;
}
