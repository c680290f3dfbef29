/*
 * Letting in and giving back: see quota.h.
 *
 * The count of a window may include starts that have left it; they are dropped when the count stands in
 * somebody's way, and by the sweep.
 */
#include "op/limit/quota.h"

#include "op/execution/execution.h"
#include "op/execution/task_and_queue.h"
#include "op/limit/admission.h"
#include "op/limit/quota_permits.h"

enum {
  SLOTS_AT_ONCE = 64,     /* looked at by one refusal */
  ENTRIES_AT_ONCE = 256,  /* dropped from one window by one sweep */
  WINDOWS_AT_ONCE = 32,   /* swept at once */
  WAKE_MAX = 256,         /* let try again by one transaction */
  ROOM_UNLIMITED = INT32_MAX,
  WAKE_AGAIN_MS = 5000,   /* who was let try may never come: then twice as many are */
  TRIES_MAX = 8,
  SWEEP_MS = 60000,
  SLOT_LOOK_MS = 30000    /* at a slot of running work that no end of ours gives back (QU-26) */
};

struct quota quota_key(const struct op_config *config, struct uuid id) {
  return (struct quota){.partition = partition_of_uuid(id, config->quota_partitions),
                        .quota_policy_id = id};
}

struct quota_limits quota_stored_limits(const struct quota *q) {
  struct quota_limits l = {.rate = q->max_requests_per_window,
                           .cap = q->active_concurrency_cap,
                           .jitter_ms = q->jitter_ms};
  if (l.rate)
    l.window_ms = q->requests_per_window_seconds ? (int64_t)q->requests_per_window_seconds * 1000
                                                 : QUOTA_WINDOW_MS;
  return l;
}

void quota_due_by(struct quota *q, int64_t at) {
  if (!q->next_due_at || at < q->next_due_at) q->next_due_at = at;
}

/* ---- one question ---- */

struct desk {
  struct tx *tx;
  const struct quota_request *r;
  bool writes;
  const struct quota *quota; /* NULL: nobody has defined it, and it has no slot taken */
  const struct quota_window *window;
  const struct quota_admission *held;
};

static struct quota_window window_key(const struct quota *q, struct ff_str dimension) {
  return (struct quota_window){.partition = q->partition,
                               .quota_policy_id = q->quota_policy_id,
                               .dimension = dimension};
}

static struct quota_admission admission_key(const struct quota *q, struct exec_id x) {
  return (struct quota_admission){.partition = q->partition,
                                  .quota_policy_id = q->quota_policy_id,
                                  .execution_partition = x.partition,
                                  .execution_id = x.uuid};
}

static enum ff_rc load(struct desk *d) {
  const struct quota_request *r = d->r;
  struct quota_window window = window_key(&r->policy, r->dimension);
  struct quota_admission held = admission_key(&r->policy, r->execution);
  enum ff_rc worst = FF_OK;
  tx_note(tx_get_quota(d->tx, &r->policy, &d->quota), &worst);
  if (r->limits.window_ms) tx_note(tx_get_quota_window(d->tx, &window, &d->window), &worst);
  tx_note(tx_get_quota_admission(d->tx, &held, &d->held), &worst);
  tx_note(quota_permits_prefetch(d->tx, r->policy.quota_policy_id), &worst);
  return worst;
}

/* Slots may be taken before anybody has defined the policy. */
static struct quota *edit_quota(struct tx *tx, const struct quota *key, const struct quota *read) {
  return read ? tx_edit_quota(tx, read) : tx_insert_quota(tx, key);
}

/* ---- the window ---- */

static enum ff_rc open_window(struct tx *tx, const struct quota *q, struct ff_str dimension,
                              uint32_t expect, struct tx_scan *scan) {
  struct quota_admission from = {.partition = q->partition,
                                 .quota_policy_id = q->quota_policy_id,
                                 .dimension = dimension};
  return tx_scan_open(tx, INDEX_quota_admission_window, &from, false, expect, scan);
}

/* Until when a slot needs no look; 0 = it is free. INT64_MAX: the end of the attempt will tell. */
static int64_t in_use_until(struct tx *tx, const struct execution *x, struct uuid policy) {
  if (!x) return 0;
  if (grant_is_live(x, tx_now(tx))) return x->grant_expires_at;
  if (x->lifecycle_phase != FF_lifecycle_phase_active) return 0;
  return uuid_equal(x->quota_policy_id, policy) ? INT64_MAX
                                                 : add_saturating(tx_now(tx), SLOT_LOOK_MS);
}

static enum ff_rc holder_until(struct tx *tx, const struct quota_admission *held, int64_t *until) {
  struct execution key = {.partition = held->execution_partition, .id = held->execution_id};
  const struct execution *x = NULL;
  enum ff_rc rc = tx_get_execution(tx, &key, &x);
  *until = rc == FF_UNREADABLE ? add_saturating(tx_now(tx), SLOT_LOOK_MS)
                               : in_use_until(tx, x, held->quota_policy_id);
  return rc == FF_UNREADABLE ? FF_OK : rc;
}

static void count_down(struct quota *q) {
  if (q->active_concurrency) q->active_concurrency--; /* a row edited by hand must not wrap */
}

/* Its slot, if it is time to look at it, is judged along: this transaction sees the row no more. */
static enum ff_rc leave_window(struct tx *tx, const struct quota *quota,
                               const struct quota_admission *entry) {
  int64_t until = INT64_MAX;
  bool due = entry->holds_slot && entry->slot_check_at && entry->slot_check_at <= tx_now(tx);
  if (due) TRY(holder_until(tx, entry, &until));
  if (due && !until && quota) count_down(tx_edit_quota(tx, quota));
  if (!entry->holds_slot || !until) {
    tx_delete_quota_admission(tx, entry);
    return FF_OK;
  }
  struct quota_admission *a = tx_edit_quota_admission(tx, entry);
  a->window_ends_at = a->guard_expires_at = 0;
  if (due) a->slot_check_at = until == INT64_MAX ? 0 : until;
  if (a->slot_check_at && quota) quota_due_by(tx_edit_quota(tx, quota), a->slot_check_at);
  return FF_OK;
}

/* QU-3, QU-4. *free_at 0: there is room. */
static enum ff_rc judge_rate(struct desk *d, int64_t *free_at) {
  const struct quota_limits *l = &d->r->limits;
  uint64_t admitted = d->window ? d->window->admitted : 0, before = admitted;
  struct tx_scan scan;
  *free_at = 0;
  if (!l->rate || !l->window_ms || admitted < l->rate) return FF_OK;
  TRY(open_window(d->tx, &d->r->policy, d->r->dimension, 2, &scan));
  while (admitted >= l->rate) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    const struct quota_admission *oldest = record;
    /* Those let in by this very operation are not listed yet. */
    int64_t admitted_at = oldest ? oldest->admitted_at : tx_now(d->tx);
    if (admitted_at > tx_now(d->tx) - l->window_ms) {
      *free_at = add_saturating(admitted_at, l->window_ms);
      break;
    }
    admitted--;
    if (d->writes) TRY(leave_window(d->tx, d->quota, oldest));
  }
  if (d->writes && admitted != before)
    tx_edit_quota_window(d->tx, d->window)->admitted = admitted;
  return FF_OK;
}

enum ff_rc quota_room_at(struct tx *tx, const struct quota *q, int64_t *room_at) {
  struct quota_request r = {
      .policy = *q, .dimension = TEXT_LIT("default"), .limits = quota_stored_limits(q)};
  struct quota_window key = window_key(q, r.dimension);
  struct desk d = {.tx = tx, .r = &r, .quota = q};
  if (r.limits.rate) TRY(tx_get_quota_window(tx, &key, &d.window));
  return judge_rate(&d, room_at);
}

/* ---- slots ---- */

/* Could it be claimed, if the quota let it in? Its lane may be paused, its budget used up. */
static enum ff_rc could_start(struct admission *a, const struct execution *x, bool *out) {
  const struct lane *lane = NULL;
  struct ff_error ignored;
  struct verdict v;
  TRY(tx_get_lane(a->tx, &(struct lane){.lane_id = x->lane_id}, &lane));
  *out = !lane || lane_state_gives_work((enum ff_lane_state)lane->lane_state);
  if (!*out) return FF_OK;
  enum ff_rc rc = admission_judge(a, x, &v, &ignored);
  *out = rc == FF_OK && v.admitted;
  return rc == FF_MISS ? rc : FF_OK;
}

/* Room is offered to those who can use it. The others are let go, too, and take none: they wait for something else.
 * lane_id: where they wait, as a rule. */
static enum ff_rc wake(struct tx *tx, struct quota *q, uint64_t room, struct ff_str lane_id) {
  struct execution from = {
      .blocked_on = q->quota_policy_id, .priority = INT32_MAX, .created_at = INT64_MIN};
  struct admission admission = {.tx = tx};
  struct tx_scan scan;
  enum ff_rc worst = FF_OK;
  const struct lane *ignored = NULL;
  if (!q->waiting || !room) return FF_OK;
  (void)!tx_get_lane(tx, &(struct lane){.lane_id = lane_id}, &ignored); /* in the same round */
  TRY(tx_scan_open(tx, INDEX_execution_blocked, &from, true,
                   room < WAKE_MAX ? (uint32_t)room : WAKE_MAX, &scan));
  for (uint32_t seen = 0; room && seen < WAKE_MAX; seen++) {
    const void *record = NULL;
    bool can = false;
    TRY(tx_scan_next(&scan, &record));
    const struct execution *x = record;
    if (!x || !uuid_equal(x->blocked_on, q->quota_policy_id)) {
      q->waiting = 0;
      return worst;
    }
    tx_note(could_start(&admission, x, &can), &worst); /* all ask for what they need in one round */
    execution_unblock(tx, x);
    room -= can;
  }
  TRY(worst);
  /* Without a limit nobody is blocked again: the next ones need not wait for these. */
  bool limited = !quota_is_unlimited(quota_stored_limits(q));
  quota_due_by(q, add_saturating(tx_now(tx), limited && !room ? WAKE_AGAIN_MS : 0));
  return FF_OK;
}

static enum ff_rc give_back(struct tx *tx, const struct quota *quota,
                            const struct quota_admission *held, struct ff_str lane_id) {
  struct quota *q = tx_edit_quota(tx, quota);
  uint64_t cap = q->active_concurrency_cap;
  count_down(q);
  if (held->window_ends_at) {
    struct quota_admission *a = tx_edit_quota_admission(tx, held);
    a->holds_slot = 0;
    a->slot_check_at = 0;
  } else {
    tx_delete_quota_admission(tx, held);
  }
  if (!q->created_at && !q->active_concurrency)
    quota_due_by(q, add_saturating(tx_now(tx), SWEEP_MS));
  if (!q->waiting || (cap && q->active_concurrency >= cap)) return FF_OK;
  if (lane_id.len && !q->max_requests_per_window) return wake(tx, q, 1, lane_id);
  quota_due_by(q, tx_now(tx)); /* whether the rate has room is for the sweep to see */
  return FF_OK;
}

/* Slots that may be in nobody's hands. */
struct look {
  uint64_t active; /* in: slots taken; out: less those that are free */
  int64_t next;    /* when the next one must be looked at, 0 = never */
  bool wrote;
};

/* QU-22, QU-23 */
static enum ff_rc look_at_slots(struct tx *tx, const struct quota *quota, bool writes,
                                struct look *look) {
  struct quota_admission from = {.partition = quota->partition,
                                 .quota_policy_id = quota->quota_policy_id};
  struct tx_scan scan;
  enum ff_rc worst = FF_OK;
  TRY(tx_scan_open(tx, INDEX_quota_admission_slots, &from, false, 4, &scan));
  for (int i = 0; i < SLOTS_AT_ONCE; i++) {
    const void *record = NULL;
    int64_t until = 0;
    TRY(tx_scan_next(&scan, &record));
    const struct quota_admission *held = record;
    look->next = held ? held->slot_check_at : 0;
    if (!held || held->slot_check_at > tx_now(tx)) break;
    enum ff_rc rc = holder_until(tx, held, &until);
    if (rc != FF_OK) {
      worst = rc;
      continue;
    }
    if (!until && look->active) look->active--;
    if (!writes) continue;
    look->wrote = true;
    if (!until) {
      TRY(give_back(tx, quota, held, (struct ff_str){0}));
      continue;
    }
    tx_edit_quota_admission(tx, held)->slot_check_at = until == INT64_MAX ? 0 : until;
    if (until != INT64_MAX) quota_due_by(tx_edit_quota(tx, quota), until);
  }
  return worst;
}

/* QU-5, QU-26 */
static enum ff_rc judge_slots(struct desk *d, uint64_t *active, bool *full) {
  const struct quota *quota = NULL;
  TRY(tx_get_quota(d->tx, &d->r->policy, &quota)); /* as the window has left it */
  struct look look = {.active = quota ? quota->active_concurrency : 0};
  if (quota && look.active >= d->r->limits.cap)
    TRY(look_at_slots(d->tx, quota, d->writes, &look));
  *active = look.active;
  *full = look.active >= d->r->limits.cap;
  return FF_OK;
}

/* ---- judging ---- */

static enum ff_rc judge(struct desk *d, struct quota_answer *a) {
  const struct quota_limits *l = &d->r->limits;
  int64_t now = tx_now(d->tx);
  bool full = false;
  *a = (struct quota_answer){.word = QUOTA_ALREADY_ADMITTED};
  TRY(load(d));
  bool guarded = d->held && d->held->guard_expires_at > now;
  bool slot = d->held && d->held->holds_slot;
  if ((guarded || !l->window_ms) && slot) return FF_OK; /* QU-1, QU-12 */
  if (!guarded) TRY(judge_rate(d, &a->free_at));
  if (a->free_at) {
    a->word = QUOTA_RATE;
    a->retry_after_ms = (uint64_t)(a->free_at > now ? a->free_at - now : 0);
    if (l->jitter_ms) a->retry_after_ms += tx_random(d->tx) % (l->jitter_ms + 1);
    return FF_OK;
  }
  if (l->cap && !slot) TRY(judge_slots(d, &a->active, &full));
  a->word = full ? QUOTA_CONCURRENCY : guarded ? QUOTA_ALREADY_ADMITTED : QUOTA_ADMITTED;
  if (full || !config_is_shard(tx_config(d->tx))) return FF_OK;
  struct quota_demand demand = {.slot = l->cap && !slot, .start = !guarded, .requests = d->writes};
  return quota_permits_check(d->tx, d->r, demand, a);
}

enum ff_rc quota_judge(struct tx *tx, const struct quota_request *r, struct quota_answer *a) {
  struct desk d = {.tx = tx, .r = r};
  return judge(&d, a);
}

/* One entry an execution: counted again, it counts where it is counted now. */
static enum ff_rc enter_window(struct desk *d, struct quota_admission *a) {
  struct quota_window key = window_key(&d->r->policy, d->r->dimension);
  bool counted = a->window_ends_at && text_equal(a->dimension, d->r->dimension);
  if (a->window_ends_at && !counted) {
    const struct quota_window *former = NULL;
    struct quota_window from = window_key(&d->r->policy, a->dimension);
    TRY(tx_get_quota_window(d->tx, &from, &former));
    if (former && former->admitted) tx_edit_quota_window(d->tx, former)->admitted--;
  }
  struct quota_window *w = d->window ? tx_edit_quota_window(d->tx, d->window)
                                     : tx_insert_quota_window(d->tx, &key);
  w->admitted += !counted;
  a->dimension = d->r->dimension;
  a->admitted_at = tx_now(d->tx);
  a->window_ends_at = add_saturating(a->admitted_at, d->r->limits.window_ms);
  a->guard_expires_at = a->window_ends_at;
  bool waiting = d->quota && d->quota->waiting; /* for a start to leave the window */
  if (!waiting && d->quota && d->quota->next_due_at) return FF_OK;
  quota_due_by(edit_quota(d->tx, &d->r->policy, d->quota),
         add_saturating(a->window_ends_at, waiting ? 0 : SWEEP_MS));
  return FF_OK;
}

/* QU-6 */
static enum ff_rc enter(struct desk *d, bool counts) {
  const struct quota_request *r = d->r;
  struct quota_admission key = admission_key(&r->policy, r->execution);
  if (!r->limits.window_ms && !r->limits.cap) return FF_OK;
  TRY(tx_get_quota_admission(d->tx, &key, &d->held)); /* judging may have dropped it */
  struct quota_admission *a = d->held ? tx_edit_quota_admission(d->tx, d->held)
                                      : tx_insert_quota_admission(d->tx, &key);
  if (!a->admitted_at) a->admitted_at = tx_now(d->tx);
  if (counts && r->limits.window_ms) TRY(enter_window(d, a));
  if (counts && config_is_shard(tx_config(d->tx))) TRY(quota_permits_count_start(d->tx, r));
  if (!r->limits.cap) return FF_OK;
  TRY(tx_get_quota(d->tx, &r->policy, &d->quota));
  struct quota *q = edit_quota(d->tx, &r->policy, d->quota);
  if (!a->holds_slot) q->active_concurrency++;
  q->tries = 0;
  a->holds_slot = 1;
  a->slot_check_at = r->slot_check_at;
  if (r->slot_check_at) quota_due_by(q, r->slot_check_at);
  return FF_OK;
}

/* A slot that was reserved for a grant or an admission check is freed once its check time has passed and the run is
 * not active. A claim admits all of its runs before it leases any, so reusing such a slot must be recorded at once.
 * Otherwise the next run of the same claim would free the slot and take it too. */
static bool must_confirm_slot(const struct desk *d) {
  int64_t check_at = d->held->slot_check_at;
  return check_at && (!d->r->slot_check_at || check_at <= tx_now(d->tx));
}

enum ff_rc quota_admit(struct tx *tx, const struct quota_request *r, struct quota_answer *a) {
  struct desk d = {.tx = tx, .r = r, .writes = true};
  TRY(judge(&d, a));
  bool refused = a->word == QUOTA_RATE || a->word == QUOTA_CONCURRENCY;
  if (refused) /* M-10 */
    tx_count(tx, METRIC_quota_hit, (struct ff_str){0},
             a->word == QUOTA_RATE ? METRIC_quota_rate : METRIC_quota_concurrency, 1);
  bool slot = d.held && d.held->holds_slot;
  if (a->word == QUOTA_ADMITTED) return enter(&d, true);
  if (a->word != QUOTA_ALREADY_ADMITTED || !r->limits.cap) return FF_OK;
  return !slot || must_confirm_slot(&d) ? enter(&d, false) : FF_OK;
}

/* ---- executions ---- */

enum ff_rc quota_of(struct tx *tx, const struct execution *x, struct quota_request *r,
                    bool *bound) {
  *bound = false;
  if (uuid_is_nil(x->quota_policy_id)) return FF_OK;
  *r = (struct quota_request){.policy = quota_key(tx_config(tx), x->quota_policy_id),
                              .execution = execution_id_of(x),
                              .dimension = TEXT_LIT("default"),
                              .limits = {.window_ms = QUOTA_WINDOW_MS}}; /* asks for all at once */
  struct desk d = {.tx = tx, .r = r};
  TRY(load(&d));
  const struct quota *q = d.quota;
  if (!q || !q->created_at) return FF_OK;
  r->limits = quota_stored_limits(q);
  *bound = !quota_is_unlimited(r->limits);
  return FF_OK;
}

/* Written each time: an end that gives a slot back at the same moment must see it or be seen. */
enum ff_rc quota_waits(struct tx *tx, const struct quota *key, int64_t free_at) {
  const struct quota *read = NULL;
  TRY(tx_get_quota(tx, key, &read));
  struct quota *q = edit_quota(tx, key, read);
  q->waiting = 1;
  if (free_at) quota_due_by(q, free_at);
  return FF_OK;
}

static enum ff_rc load_held(struct tx *tx, const struct quota *key, struct exec_id execution,
                            const struct quota **quota, const struct quota_admission **held) {
  struct quota_admission of = admission_key(key, execution);
  enum ff_rc worst = FF_OK;
  tx_note(tx_get_quota(tx, key, quota), &worst);
  tx_note(tx_get_quota_admission(tx, &of, held), &worst);
  tx_note(quota_permits_prefetch(tx, key->quota_policy_id), &worst);
  return worst;
}

enum ff_rc quota_follow(struct tx *tx, const struct execution *before) {
  struct quota key = quota_key(tx_config(tx), before->quota_policy_id);
  const struct quota *quota = NULL;
  const struct quota_admission *held = NULL;
  enum ff_rc rc = load_held(tx, &key, execution_id_of(before), &quota, &held);
  if (rc == FF_MISS) return rc;
  /* What cannot be read must not keep work from ending. */
  if (rc != FF_OK || !quota || !held || !held->holds_slot) return FF_OK;
  return give_back(tx, quota, held, before->lane_id);
}

enum ff_rc quota_release(struct tx *tx, const struct quota *key, struct exec_id execution) {
  const struct quota *quota = NULL;
  const struct quota_admission *held = NULL;
  TRY(load_held(tx, key, execution, &quota, &held));
  if (!held) return FF_OK;
  if (held->guard_expires_at && held->window_ends_at)
    tx_edit_quota_admission(tx, held)->guard_expires_at = 0;
  return held->holds_slot && quota ? give_back(tx, quota, held, TEXT_LIT("default")) : FF_OK;
}

/* ---- as time goes by ---- */

static enum ff_rc sweep_window(struct tx *tx, struct quota *q, const struct quota_window *window) {
  struct tx_scan scan;
  uint64_t dropped = 0;
  int64_t now = tx_now(tx), next = add_saturating(now, SWEEP_MS);
  TRY(open_window(tx, q, window->dimension, ENTRIES_AT_ONCE, &scan));
  for (; dropped < ENTRIES_AT_ONCE; dropped++) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    const struct quota_admission *entry = record;
    if (!entry) {
      tx_delete_quota_window(tx, window);
      return FF_OK;
    }
    if (entry->window_ends_at > now) {
      if (entry->window_ends_at > next) next = entry->window_ends_at;
      break;
    }
    TRY(leave_window(tx, q, entry));
  }
  quota_due_by(q, dropped == ENTRIES_AT_ONCE ? now : next);
  if (!dropped) return FF_OK;
  struct quota_window *w = tx_edit_quota_window(tx, window);
  w->admitted -= w->admitted < dropped ? w->admitted : dropped;
  return FF_OK;
}

static enum ff_rc sweep_windows(struct tx *tx, struct quota *q) {
  struct quota_window from = window_key(q, q->swept_to);
  const struct quota_window *window = NULL;
  struct tx_scan scan;
  enum ff_rc worst = FF_OK;
  TRY(tx_scan_open(tx, INDEX_quota_window_by_policy, &from, text_present(q->swept_to),
                   WINDOWS_AT_ONCE, &scan));
  for (int i = 0; i < WINDOWS_AT_ONCE; i++) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    window = record;
    if (!window) break;
    tx_note(sweep_window(tx, q, window), &worst);
  }
  if (window) quota_due_by(q, tx_now(tx));
  q->swept_to = window ? window->dimension : (struct ff_str){0};
  return worst;
}

/* How many more may start now, by the rate alone; the quota is due when there is room for another. */
static enum ff_rc starts_left(struct tx *tx, struct quota *q, const struct quota_request *r,
                              uint64_t *starts) {
  struct desk d = {.tx = tx, .r = r, .writes = true, .quota = q};
  struct quota_window key = window_key(q, r->dimension);
  const void *record = NULL;
  struct tx_scan scan;
  int64_t free_at = 0;
  TRY(tx_get_quota_window(tx, &key, &d.window));
  TRY(judge_rate(&d, &free_at));
  TRY(open_window(tx, q, r->dimension, 2, &scan));
  TRY(tx_scan_next(&scan, &record));
  TRY(tx_get_quota_window(tx, &key, &d.window));
  const struct quota_admission *oldest = record;
  int64_t next = oldest ? add_saturating(oldest->admitted_at, r->limits.window_ms) : 0;
  if (next > tx_now(tx)) quota_due_by(q, next);
  *starts = free_at ? 0 : r->limits.rate - (d.window ? d.window->admitted : 0);
  return FF_OK;
}

/* BG-62: as many as there is room for, and no more: the others would only be blocked again. */
static enum ff_rc let_try(struct tx *tx, struct quota *q) {
  struct quota_request r = {.policy = *q,
                            .dimension = TEXT_LIT("default"),
                            .limits = quota_stored_limits(q)};
  uint64_t room = ROOM_UNLIMITED, starts = ROOM_UNLIMITED;
  if (!q->waiting) return FF_OK;
  if (r.limits.cap)
    room = q->active_concurrency < r.limits.cap ? r.limits.cap - q->active_concurrency : 0;
  if (r.limits.rate) TRY(starts_left(tx, q, &r, &starts));
  if (starts < room) room = starts;
  /* With more room than one transaction can offer, wake() makes the quota due again at once. That goes on until no run
   * waits or claims have used up the room, and it is not a failed offer that should double the next one. */
  uint64_t more = room << q->tries;
  q->tries += room && room <= WAKE_MAX && q->tries < TRIES_MAX;
  return wake(tx, q, more, TEXT_LIT("default"));
}

/* Windows first: what they drop has its slot looked at, and is not listed among the slots then. Rows
 * this transaction has changed are not listed for whoever would be let in: that is for the next. */
enum ff_rc quota_settle(struct tx *tx, const struct quota *read) {
  struct quota *q = tx_edit_quota(tx, read);
  struct look look = {.active = q->active_concurrency};
  enum ff_rc worst = FF_OK;
  q->next_due_at = 0;
  tx_note(sweep_windows(tx, q), &worst);
  tx_note(look_at_slots(tx, read, true, &look), &worst);
  TRY(worst);
  if (look.next) quota_due_by(q, look.next);
  if (look.wrote) quota_due_by(q, tx_now(tx));
  else TRY(let_try(tx, q));
  /* Nobody has defined it, or does any more, and nothing hangs on it (QP-12). */
  if (!q->created_at && !q->unbounded_at && !q->next_due_at && !q->active_concurrency)
    tx_delete_quota(tx, read);
  return FF_OK;
}

enum ff_rc quota_unblock_runs(struct tx *tx, struct quota *q) {
  q->tries = 0;
  return let_try(tx, q);
}

void quota_reconsider(struct tx *tx, struct quota *q) {
  if (q->waiting) quota_due_by(q, tx_now(tx));
}
