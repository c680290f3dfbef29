/*
 * The oracle's view of the steps of one run: each finished step has its own seq, and no open step can be forgotten
 * (WP-4, WP-5, WP-7, WP-16).
 */
#include "op/step/open_steps.h"
#include "test/lib/oracle_impl.h"

static const void *fetch_first(struct oracle *o, enum index_id index, const void *after) {
  struct record_scan found = {.index = index, .from = after, .after = true, .limit = 1};
  struct ff_error error;
  int64_t now;
  INVARIANT(store_fetch(o->session, &o->arena, NULL, 0, &found, 1, &now, &error) == FF_OK);
  return found.count ? found.records[0] : NULL;
}

static const struct named_limit *fetch_limit(struct oracle *o, struct ff_str name) {
  struct named_limit key = {.name = name};
  struct record_get get = {.kind = RECORD_KIND_named_limit, .key = &key};
  struct ff_error error;
  int64_t now;
  INVARIANT(store_fetch(o->session, &o->arena, &get, 1, NULL, 0, &now, &error) == FF_OK);
  return get.record;
}

/* Defining such a limit wakes the steps that wait for it. A new pattern does so when it is settled. */
static bool is_undefined(struct oracle *o, const struct named_limit *l) {
  if (l->defined_at || memchr(l->name.ptr, ':', l->name.len)) return false;
  const struct named_limit *pattern =
      fetch_limit(o, arena_printf(&o->arena, TEXT_FMT ":*", TEXT_ARG(l->name)));
  return !pattern || !pattern->defined_at || pattern->next_due_at;
}

static bool limit_will_look(struct oracle *o, struct ff_str name) {
  const struct named_limit *l = fetch_limit(o, name);
  return l && l->steps_wait && (l->next_due_at || l->running || l->open || is_undefined(o, l));
}

static bool open_step_fits(struct oracle *o, struct model *m, const struct execution *x,
                           const struct step *s) {
  MUST(o, m, s->wake_at, "an open step of a tracked run is not in the index");
  if (step_has_timer(s))
    MUST(o, m, x->step_timer_at && x->step_timer_at <= s->wake_at, "a timer would fire late");
  if (text_present(s->throttled_by))
    MUST(o, m, limit_will_look(o, s->throttled_by), "nothing will wake a throttled step");
  if (step_kind_of(s) != FF_step_kind_signal) return true;
  struct mail from = {.partition = x->partition, .execution_id = x->id, .name = s->signal};
  MUST(o, m, !fetch_first(o, INDEX_mail_by_name, &from), "a wait is open beside its signal");
  return true;
}

bool steps_fit(struct oracle *o, const struct execution *x, const struct record_scan *steps) {
  struct model *m = model_find(o, execution_id_of(x));
  uint32_t open = 0;
  for (uint32_t i = 0; i < steps->count; i++) {
    const struct step *s = steps->records[i];
    bool is_open = s->state == FF_step_state_trying || s->state == FF_step_state_waiting;
    MUST(o, m, is_open == !s->saved && s->saved <= x->steps_saved, "a step has a wrong seq");
    for (uint32_t k = 0; k < i && s->saved; k++)
      MUST(o, m, ((const struct step *)steps->records[k])->saved != s->saved,
           "two steps have one seq");
    if (!is_open || !x->steps_tracked)
      MUST(o, m, !text_present(s->throttled_by), "a step stays in the line of a limit");
    if (!is_open || !x->steps_tracked) continue;
    if (!open_step_fits(o, m, x, s)) return false;
    open += step_kind_of(s) != FF_step_kind_child;
  }
  MUST(o, m, open == x->open_steps, "%u open steps, counted %u", open, x->open_steps);
  MUST(o, m, !x->step_slots.len || x->ownership_state == FF_ownership_state_leased,
       "its steps hold slots without a lease");
  if (!x->awaits_open_steps) return true;
  MUST(o, m, x->eligibility_state == FF_eligibility_state_not_eligible_until_time,
       "it awaits its steps without being delayed");
  MUST(o, m, open || x->awaited_children, "it is suspended, and nothing can wake it");
  return true;
}
