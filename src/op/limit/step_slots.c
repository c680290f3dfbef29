/*
 * Limits on single attempts of steps: see step_slots.h.
 */
#include "op/limit/step_slots.h"

#include "op/execution/status.h"
#include "op/hooks.h"
#include "op/limit/capacity.h"
#include "op/limit/limit.h"
#include "op/limit/queue.h"
#include "op/limit/turns.h"
#include "op/step/open_steps.h"
#include "op/task/hold.h"
#include "op/task/inherit.h"
#include "op/tx/vec.h"

enum {
  INVITATION_MS = 10000, /* how long capacity is reserved for a step whose worker may never come */
  OVERBOOK_AFTER_MS = 1000,
  INVITATIONS_PER_COMMIT = 256,
  LINE_EXPECTED = 16,
  ANCESTORS_MAX = 16 /* as for the slots that child runs share */
};

static const struct ff_str absent;

/* ---- lists of limit names, separated by spaces; `^` marks one whose open slot is an ancestor's ---- */

static struct ff_str with_name(struct arena *arena, struct ff_str list, struct ff_str name) {
  if (!list.len) return name;
  return arena_printf(arena, TEXT_FMT " " TEXT_FMT, TEXT_ARG(list), TEXT_ARG(name));
}

/* Removes one occurrence. */
static struct ff_str without_name(struct arena *arena, struct ff_str list, struct ff_str name) {
  struct ff_str rest = list;
  for (struct ff_str part; place_next(&rest, &part);) {
    if (!text_equal(part, name)) continue;
    if (part.ptr == list.ptr) return rest.len ? rest : absent;
    struct ff_str front = text_of(list.ptr, (size_t)(part.ptr - list.ptr) - 1);
    return rest.len ? with_name(arena, front, rest) : front;
  }
  return list;
}

static bool run_holds(const struct execution *x, struct ff_str name) {
  struct ff_str place = x->place;
  for (struct ff_str part; place_next(&place, &part);)
    if (part_is_limit(part) && text_equal(part_name(part), name)) return true;
  return false;
}

/* Whether the limit bounds open runs, and this run or an ancestor has one of those slots. */
static enum ff_rc find_open_slot(struct tx *tx, const struct execution *x, struct ff_str name,
                                 bool *found) {
  const struct named_limit *own = NULL, *bounds = NULL;
  TRY(limit_find(tx, name, &own, &bounds));
  if (!bounds || bounds->max_open < 0) x = NULL;
  bool is_above_retry = false;
  for (int depth = 0; x; depth++) {
    if (run_holds(x, name) && open_slots_are_shared(x, is_above_retry)) break;
    is_above_retry |= x->replay_count > 0;
    struct execution parent = {.partition = x->partition, .id = x->parent_id};
    x = NULL;
    if (depth == ANCESTORS_MAX || uuid_is_nil(parent.id)) break;
    if (tx_get_execution(tx, &parent, &x) == FF_MISS) return FF_MISS;
  }
  *found = x != NULL;
  return FF_OK;
}

/* A step under an open slot must not wait behind steps that need that slot. Halving its time moves it ahead of them,
 * and keeps the order among such steps. */
static bool is_at_front(const struct tx *tx, const struct step *s) {
  return s->throttled_at <= tx_now(tx) / 2 + 1;
}

static void move_to_front(const struct tx *tx, struct step *s) {
  if (!is_at_front(tx, s)) s->throttled_at = s->throttled_at / 2 + 1;
}

/* ---- capacity ---- */

/* One more attempt after `ahead` others. The run's own slot covers its steps, but each attempt still counts towards
 * a rate. */
static struct limit_want attempt_wants(bool covered, bool has_open_slot, uint32_t ahead) {
  return (struct limit_want){.opens = !has_open_slot,
                             .starts = true,
                             .has_slot = covered,
                             .running = ahead,
                             .open = ahead,
                             .started = ahead,
                             .party = PARTY_STEPS,
                             .yields = true};
}

static enum ff_rc open_line(struct tx *tx, struct ff_str name, struct tx_scan *scan) {
  struct step from = {.throttled_by = name};
  return tx_scan_open(tx, INDEX_step_throttled, &from, false, LINE_EXPECTED, scan);
}

/* Whether the limit has capacity for this step and for all steps that have waited longer. */
static enum ff_rc may_pass(struct tx *tx, const struct execution *x, const struct step *s,
                           struct ff_str name, bool *passes) {
  const struct named_limit *own = NULL, *bounds = NULL;
  struct tx_scan line;
  int64_t free_at;
  bool covered = run_holds(x, name), has_open_slot;
  bool invited = s->invited_at && text_equal(s->throttled_by, name);
  TRY(limit_find(tx, name, &own, &bounds));
  TRY(find_open_slot(tx, x, name, &has_open_slot));
  struct limit_want want = attempt_wants(covered, has_open_slot, 0);
  want.yields = !invited;
  TRY(limit_ask(tx, name, &want, &free_at));
  *passes = !free_at;
  if (free_at || invited || !bounds || !own || !own->steps_wait) return FF_OK;
  bool needs_slot = !covered && (bounds->max_running >= 0 || !has_open_slot);
  if (!needs_slot && !bounds->per.len) return FF_OK;
  TRY(open_line(tx, name, &line));
  for (uint32_t ahead = 1; *passes; ahead++) {
    const void *record = NULL;
    TRY(tx_scan_next(&line, &record));
    const struct step *other = record;
    if (!other || (s->throttled_at && other->throttled_at > s->throttled_at)) break;
    want = attempt_wants(covered, has_open_slot, ahead);
    TRY(limit_ask(tx, name, &want, &free_at));
    *passes = !free_at;
  }
  return FF_OK;
}

/* Always writes the limit, so that a slot which is returned concurrently conflicts with this transaction. */
static enum ff_rc reconsider_line(struct tx *tx, struct ff_str name,
                                  const struct limit_want *throttled) {
  struct named_limit key = {.name = name};
  const struct named_limit *read = NULL;
  TRY(tx_get_named_limit(tx, &key, &read));
  struct named_limit *l = limit_edit(tx, name, read);
  l->steps_wait = 1;
  limit_due_by(l, tx_now(tx));
  return throttled ? turns_wait(tx, l, throttled) : FF_OK;
}

enum ff_rc step_slots_leave_line(struct tx *tx, struct step *s) {
  if (s->invited_at) TRY(reconsider_line(tx, s->throttled_by, NULL));
  s->throttled_by = absent;
  s->invited_at = 0;
  return FF_OK;
}

enum ff_rc step_slots_rejoin(struct tx *tx, const struct execution *x, const struct step *s) {
  bool has_open_slot;
  TRY(find_open_slot(tx, x, s->throttled_by, &has_open_slot));
  if (!has_open_slot) return FF_OK;
  (void)tx_edit_execution(tx, x);
  move_to_front(tx, tx_edit_step(tx, s));
  return reconsider_line(tx, s->throttled_by, NULL);
}

/* ---- acquiring and releasing ---- */

bool step_holds_slots(const struct execution *x, const struct step *s) {
  return s->slots_epoch == x->current_lease_epoch;
}

static enum ff_rc throttle(struct tx *tx, struct execution *x, struct step *s, struct ff_str name) {
  bool has_open_slot;
  TRY(find_open_slot(tx, x, name, &has_open_slot));
  TRY(step_slots_leave_line(tx, s));
  s->throttled_by = name;
  if (!s->throttled_at) s->throttled_at = tx_now(tx) > 0 ? tx_now(tx) : 1;
  if (has_open_slot) move_to_front(tx, s);
  step_track(x, s);
  tx_count(tx, METRIC_limit_full, limit_base(name), 0, 1);
  struct limit_want want = attempt_wants(run_holds(x, name), has_open_slot, 0);
  return reconsider_line(tx, name, &want);
}

static enum ff_rc take_slots(struct tx *tx, struct execution *x, struct step *s,
                             struct ff_str place) {
  s->slots = s->throttled_by = absent;
  s->throttled_at = s->invited_at = 0;
  s->slots_epoch = x->current_lease_epoch;
  step_make_ready(x, s);
  for (struct ff_str name; place_next(&place, &name);) {
    int slot = !run_holds(x, name);
    bool has_open_slot;
    TRY(find_open_slot(tx, x, name, &has_open_slot));
    struct limit_change taken = {.running = slot, .open = slot && !has_open_slot, .starts = true};
    struct limit_want want = attempt_wants(!slot, has_open_slot, 0);
    TRY(turns_note_start(tx, name, &want));
    TRY(limit_count(tx, name, taken));
    if (!slot) continue;
    if (has_open_slot) name = arena_printf(tx_arena(tx), "^" TEXT_FMT, TEXT_ARG(name));
    s->slots = with_name(tx_arena(tx), s->slots, name);
    x->step_slots = with_name(tx_arena(tx), x->step_slots, name);
  }
  return FF_OK;
}

enum ff_rc step_slots_acquire(struct tx *tx, struct execution *x, struct step *s,
                              struct ff_str place, bool *acquired) {
  struct ff_str rest = place, full = absent;
  enum ff_rc worst = FF_OK;
  for (struct ff_str name; place_next(&rest, &name);) {
    bool passes = true;
    tx_note(may_pass(tx, x, s, name, &passes), &worst);
    if (!passes) full = name; /* keys come last, and a key's line holds up fewer steps */
  }
  TRY(worst);
  *acquired = !full.len;
  if (full.len) TRY(capacity_note_blocked(tx, place, full));
  return full.len ? throttle(tx, x, s, full) : take_slots(tx, x, s, place);
}

static enum ff_rc return_slots(struct tx *tx, struct ff_str names) {
  enum ff_rc worst = FF_OK;
  for (struct ff_str part; place_next(&names, &part);) {
    struct limit_change returned = {.running = -1, .open = part_is_parents(part) ? 0 : -1};
    tx_note(limit_count(tx, part_name(part), returned), &worst);
  }
  return worst;
}

enum ff_rc step_slots_release(struct tx *tx, struct execution *x, struct step *s) {
  struct ff_str held = step_holds_slots(x, s) ? s->slots : absent, rest = held;
  for (struct ff_str name; place_next(&rest, &name);)
    x->step_slots = without_name(tx_arena(tx), x->step_slots, name);
  s->slots = absent;
  s->slots_epoch = 0;
  s->throttled_at = 0;
  TRY(step_slots_leave_line(tx, s));
  return return_slots(tx, held);
}

enum ff_rc step_slots_follow(struct tx *tx, const struct execution *before,
                             struct execution *after) {
  if (!after) return return_slots(tx, before->step_slots);
  bool same_lease = after->ownership_state == FF_ownership_state_leased &&
                    after->current_lease_epoch == before->current_lease_epoch;
  if (same_lease) return FF_OK;
  struct ff_str held = after->step_slots;
  after->step_slots = absent;
  return return_slots(tx, held);
}

/* ---- inviting ---- */

static void invite(struct tx *tx, const struct execution *read, const struct step *waiting) {
  struct execution *x = tx_edit_execution(tx, read);
  struct step *s = tx_edit_step(tx, waiting);
  s->invited_at = tx_now(tx);
  step_make_ready(x, s);
  if (s->wake_at) s->wake_at = STEP_INVITED;
  execution_wake_for_step(tx, x);
}

/* The step stays ready, and gets its position back if it is throttled again. */
static void expire_invitation(struct tx *tx, const struct step *invited) {
  struct step *s = tx_edit_step(tx, invited);
  s->throttled_by = absent;
  s->invited_at = 0;
}

struct invitations {
  struct named_limit *limit;
  uint32_t ahead;   /* steps with reserved capacity */
  uint32_t delayed; /* those among them whose slot is offered to another step too */
  uint32_t handled;
  int64_t next_delayed_at;
  bool full, overbooks;
  bool has_dismissed; /* so runs that are not loaded yet are probably stalled too */
  VEC(const struct execution *) unclaimed; /* runs that no worker claimed during their invitation */
};

/* On a shard, a woken run can wait for seconds for a permit of its own limits. Its step's slot would be idle
 * meanwhile, so the next step is invited too, and the first to arrive takes the slot. */
static void count_if_delayed(struct tx *tx, struct invitations *v, const struct execution *x,
                             int64_t invited_at) {
  if (!v->overbooks || !x || execution_runs(x) || !place_limits(x->place, tx_arena(tx)).count)
    return;
  int64_t delayed_at = invited_at + OVERBOOK_AFTER_MS;
  if (delayed_at <= tx_now(tx)) v->delayed++;
  else if (!v->next_delayed_at || delayed_at < v->next_delayed_at) v->next_delayed_at = delayed_at;
}

static bool resembles_unclaimed(const struct invitations *v, const struct execution *x) {
  for (uint32_t i = 0; i < v->unclaimed.count; i++) {
    const struct execution *other = v->unclaimed.items[i];
    if (text_equal(x->execution_kind, other->execution_kind) &&
        text_equal(x->lane_id, other->lane_id) && queue_same_limits(x, other))
      return true;
  }
  return false;
}

/* Reserves no capacity for a run that is unlikely to use it in time. The step acquires again when a worker has claimed
 * the run. */
static enum ff_rc dismiss_if_stalled(struct tx *tx, const struct invitations *v,
                                     const struct execution *x, const struct step *s,
                                     bool *stalled) {
  if (execution_runs(x)) return FF_OK;
  if (run_is_paused(tx, x, stalled) == FF_MISS) return FF_MISS;
  bool is_delayed = x->delay_until > tx_now(tx) && !execution_awaits_steps(x);
  *stalled |=
      run_stored_status(x) == FF_run_status_paused || is_delayed || resembles_unclaimed(v, x);
  if (!*stalled) return FF_OK;
  invite(tx, x, s);
  expire_invitation(tx, s);
  return FF_OK;
}

static enum ff_rc consider(struct tx *tx, struct invitations *v, const struct step *s) {
  struct execution key = {.partition = s->partition, .id = s->execution_id};
  const struct execution *x = NULL;
  int64_t now = tx_now(tx), free_at;
  enum ff_rc loaded = FF_OK;
  if (s->invited_at && now - s->invited_at >= INVITATION_MS) {
    expire_invitation(tx, s);
    v->handled++;
    if (tx_get_execution(tx, &key, &x) == FF_MISS) return FF_MISS;
    if (x && !execution_runs(x) && !resembles_unclaimed(v, x))
      VEC_PUSH(tx_arena(tx), v->unclaimed, x);
    return FF_OK;
  }
  if (!s->invited_at || v->overbooks) loaded = tx_get_execution(tx, &key, &x);
  if (!s->invited_at) {
    if (loaded == FF_UNREADABLE || (loaded == FF_OK && !x)) return FF_OK;
    bool stalled = false;
    if (x) loaded = dismiss_if_stalled(tx, v, x, s, &stalled);
    v->has_dismissed |= stalled;
    if (stalled || v->full || (loaded == FF_MISS && v->has_dismissed)) {
      v->handled++;
      return loaded;
    }
    struct ff_str name = v->limit->name;
    bool has_open_slot =
        is_at_front(tx, s); /* a guess, so that one round loads the runs of many steps */
    if (x) tx_note(find_open_slot(tx, x, name, &has_open_slot), &loaded);
    if (loaded != FF_OK) x = NULL;
    struct limit_want want = attempt_wants(x && run_holds(x, name), has_open_slot, v->ahead);
    want.running = want.open = v->ahead - v->delayed; /* a start can't be used twice */
    TRY(limit_ask(tx, name, &want, &free_at));
    if (free_at) TRY(turns_wait(tx, v->limit, &want));
    if (free_at) TRY(capacity_request(tx, v->limit, &want));
    v->full = free_at != 0;
    if (free_at && free_at != INT64_MAX) limit_due_by(v->limit, free_at);
    if (free_at && v->next_delayed_at) limit_due_by(v->limit, v->next_delayed_at);
    if (free_at) return loaded;
    v->handled++;
    if (x) invite(tx, x, s);
  }
  v->ahead++;
  int64_t invited_at = s->invited_at ? s->invited_at : now;
  count_if_delayed(tx, v, x, invited_at);
  limit_due_by(v->limit, invited_at + INVITATION_MS);
  if (s->invited_at) return loaded == FF_UNREADABLE ? FF_OK : loaded;
  return x ? FF_OK : FF_MISS;
}

enum ff_rc step_slots_invite(struct tx *tx, struct named_limit *l) {
  struct invitations v = {.limit = l};
  struct tx_scan line;
  enum ff_rc worst = FF_OK;
  TRY(open_line(tx, l->name, &line));
  TRY(capacity_may_overbook(tx, l, &v.overbooks));
  while ((!v.full || v.unclaimed.count) && v.handled < INVITATIONS_PER_COMMIT) {
    const void *record = NULL;
    TRY(tx_scan_next(&line, &record));
    if (!record) {
      if (v.full) break;
      if (!v.ahead) TRY(turns_leave(tx, l->name, PARTY_STEPS));
      l->steps_wait = v.ahead > 0;
      return worst;
    }
    tx_note(consider(tx, &v, record), &worst);
  }
  if (!v.full) limit_due_by(l, tx_now(tx));
  return worst;
}

enum ff_rc step_slots_find_invited(struct tx *tx, const struct named_limit *l,
                                   struct invited_steps *invited) {
  struct tx_scan line;
  *invited = (struct invited_steps){0};
  if (!l->steps_wait) return FF_OK;
  TRY(open_line(tx, l->name, &line));
  for (int count = 0; count < LINE_EXPECTED; count++) {
    const void *record = NULL;
    TRY(tx_scan_next(&line, &record));
    const struct step *s = record;
    if (!s) break;
    if (!s->invited_at || tx_now(tx) - s->invited_at >= INVITATION_MS) continue;
    if (!invited->count++) invited->until = s->invited_at + INVITATION_MS;
  }
  return FF_OK;
}
