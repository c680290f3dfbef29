/*
 * A shard's permits for one limit: see holding.h.
 *
 * Concurrent claims can merge their counters only if neither changes the holding, so timers move in coarse steps.
 */
#include "op/limit/holding.h"

#include "op/limit/permit.h"
#include "op/limit/quota_permits.h"
#include "op/limit/step_slots.h"
#include "op/limit/turns.h"
#include "op/limit/waiting_runs.h"

enum {
  BATCH_MS = 20,          /* collects starts and spare permits for one report */
  IDLE_MS = 2000,         /* how long spare permits stay if no other shard and no local run waits */
  RESERVE_MS = 250,       /* how long a grant waits for a claim if another shard wants it */
  RESERVE_MAX_MS = 300000 /* the same for the slowest workers, or if no other shard wants it */
};

enum { TURN_MS = 250, TURN_REUSES = 16, OVERBOOK_MS = 5000 };

static void set_earlier(int64_t *time, int64_t at) {
  if (!*time || at < *time) *time = at;
}

static bool is_reached(const struct tx *tx, int64_t time) { return time && time <= tx_now(tx); }

/* A counter that will be merged can be negative (limit.c). */
static int64_t in_use(const struct named_limit *l, enum permit_kind kind) {
  if (!l || kind == PERMIT_START) return 0;
  uint32_t count = kind == PERMIT_RUNNING ? l->running : l->open;
  return count > INT32_MAX ? 0 : count;
}

static bool has_spares(const struct holding *h, const struct named_limit *l) {
  for (enum permit_kind kind = 0; kind < PERMIT_KINDS; kind++)
    if (h->held[kind] > in_use(l, kind)) return true;
  return false;
}

static bool is_empty(const struct holding *h) {
  return !(h->held[PERMIT_RUNNING] | h->held[PERMIT_OPEN] | h->held[PERMIT_START] | h->started |
           h->needs | h->standing_needs);
}

/* Slots can be in use without a permit after a new definition or an import. They count as held, but none is reused
 * before home has replied. */
struct holding holding_of(const struct named_limit *own, const struct named_limit *bounds) {
  struct holding h;
  bool stored = permit_state_decode(own, &h, sizeof h) > 0;
  int64_t hash = permit_bounds_hash(bounds);
  if (h.bounds_hash != hash)
    h = (struct holding){.bounds_hash = hash,
                         .started = h.started,
                         .acknowledged = h.acknowledged,
                         .report_at = stored};
  for (enum permit_kind kind = 0; kind < PERMIT_START; kind++) {
    if (permit_capacity(bounds, kind) < 0 || h.held[kind] >= in_use(own, kind)) continue;
    h.held[kind] = in_use(own, kind);
    h.sharers = PERMIT_SHARERS_OVERDRAWN;
    h.report_at = 1;
  }
  return h;
}

static enum ff_rc load(struct tx *tx, const struct named_limit *l, struct holding *h) {
  const struct named_limit *own = NULL, *bounds = NULL;
  TRY(limit_find(tx, l->name, &own, &bounds));
  *h = holding_of(l, bounds);
  return FF_OK;
}

static void store(struct tx *tx, struct named_limit *l, const struct holding *h) {
  const int64_t timers[] = {h->return_at, h->report_at, h->retry_at};
  bool needed = !is_empty(h);
  for (size_t i = 0; i < ARRAY_LEN(timers); i++) {
    if (timers[i]) limit_due_by(l, is_reached(tx, timers[i]) ? tx_now(tx) : timers[i]);
    needed |= timers[i] != 0;
  }
  permit_state_encode(tx, l, h, needed ? sizeof *h : 0);
}

/* ---- asking ---- */

unsigned holding_lacks(const struct named_limit *own, const struct named_limit *bounds,
                       const struct limit_want *w) {
  struct holding h = holding_of(own, bounds);
  const bool wanted[] = {!w->has_slot, w->opens && !w->has_slot, w->starts};
  const uint32_t ahead[] = {w->running, w->open, w->started};
  unsigned kinds = 0;
  for (enum permit_kind kind = 0; kind < PERMIT_KINDS; kind++)
    if (wanted[kind] && permit_capacity(bounds, kind) >= 0 &&
        in_use(own, kind) + ahead[kind] >= h.held[kind])
      kinds |= 1u << kind;
  return kinds;
}

static enum ff_rc request(struct tx *tx, struct named_limit *l, const struct limit_want *w,
                          bool standing) {
  const struct named_limit *own = NULL, *bounds = NULL;
  TRY(limit_find(tx, l->name, &own, &bounds));
  unsigned lacks = holding_lacks(l, bounds, w);
  if (!lacks) return FF_OK;
  struct holding h = holding_of(l, bounds);
  int64_t need = INT64_C(1) << lacks;
  if (standing) h.standing_needs |= need;
  else h.needs |= need;
  if (!(h.known_needs & need)) set_earlier(&h.report_at, tx_now(tx));
  /* The last grant left before this claim came, so the next one must wait longer. */
  if (h.offered_at && !has_spares(&h, l)) {
    int64_t missed_ms = tx_now(tx) - h.offered_at;
    h.reserve_ms = missed_ms < RESERVE_MAX_MS / 2 ? 2 * missed_ms : RESERVE_MAX_MS;
    h.offered_at = 0;
  }
  store(tx, l, &h);
  return FF_OK;
}

enum ff_rc holding_is_first_request(struct tx *tx, struct ff_str name, bool *is_first) {
  const struct named_limit *own = NULL, *bounds = NULL;
  TRY(limit_find(tx, name, &own, &bounds));
  struct holding h = holding_of(own, bounds);
  *is_first = !(h.held[PERMIT_RUNNING] | h.held[PERMIT_OPEN] | h.held[PERMIT_START] | h.started |
                h.exhausted | h.sharers);
  return FF_OK;
}

enum ff_rc holding_request(struct tx *tx, struct named_limit *l, const struct limit_want *w) {
  return request(tx, l, w, false);
}

enum ff_rc holding_request_standing(struct tx *tx, struct ff_str name, const struct limit_want *w) {
  struct named_limit *l = NULL;
  TRY(permit_edit_limit(tx, name, &l));
  TRY(request(tx, l, w, true));
  limit_drop_if_unused(tx, l);
  return FF_OK;
}

/* ---- using and returning ---- */

static void return_by(struct holding *h, int64_t at) {
  set_earlier(&h->return_at, at > h->reserved_until ? at : h->reserved_until);
}

static void schedule_return(const struct tx *tx, struct holding *h) {
  if (h->sharers) return_by(h, tx_now(tx) + BATCH_MS);
  else return_by(h, h->offered_at ? h->offered_at + RESERVE_MAX_MS : tx_now(tx) + IDLE_MS);
}

/* Blocked work keeps the grant just long enough to fetch the permits of its next limit. Waiting for that limit with
 * a longer reservation would delay other runs, and two shards could wait for each other. */
enum ff_rc holding_note_unused(struct tx *tx, struct ff_str name, bool blocked) {
  const struct named_limit *own = NULL, *bounds = NULL;
  TRY(limit_find(tx, name, &own, &bounds));
  struct holding h = holding_of(own, bounds);
  bool was_kept = !blocked && h.return_at > tx_now(tx) + IDLE_MS; /* see return_spares_if_due */
  if (!h.offered_at && !was_kept) return FF_OK;
  if (h.offered_at) h.reserved_until = blocked ? tx_now(tx) + RESERVE_MS / 2 : 0;
  h.offered_at = h.return_at = 0;
  schedule_return(tx, &h);
  store(tx, tx_edit_named_limit(tx, own), &h);
  return FF_OK;
}

void holding_keep_spares(struct tx *tx, struct named_limit *l, const struct named_limit *bounds,
                         int64_t until) {
  struct holding h = holding_of(l, bounds);
  if (h.reserved_until < until) h.reserved_until = until;
  if (h.return_at < until) h.return_at = until;
  store(tx, l, &h);
}

static void note_use(const struct tx *tx, struct holding *h, const struct named_limit *l) {
  h->offered_at = h->reserve_ms = 0;
  if (!l->steps_wait) h->reserved_until = 0; /* other invited steps may be on their way */
  bool expires_soon = h->return_at > tx_now(tx) && h->return_at < tx_now(tx) + IDLE_MS / 2;
  if (!h->sharers && expires_soon) h->return_at = 0;
}

/* Moving a permit costs several commits, so short runs that are already waiting can use it first. */
static bool continues_turn(const struct tx *tx, struct holding *h, const struct named_limit *l) {
  if (!l->closes || !h->turn_reuses || h->turn_until <= tx_now(tx)) return false;
  h->turn_reuses--;
  return h->sharers != PERMIT_SHARERS_OVERDRAWN;
}

static bool exceeds_share(const struct holding *h, const struct named_limit *bounds,
                          enum permit_kind kind) {
  return h->sharers && h->held[kind] && h->held[kind] > permit_capacity(bounds, kind) / h->sharers;
}

/* Each invitation keeps a slot in the shard, so above its share a shard can overbook only just after a grant. */
enum ff_rc holding_may_overbook(struct tx *tx, const struct named_limit *l, bool *may) {
  const struct named_limit *own = NULL, *bounds = NULL;
  *may = false;
  TRY(limit_find(tx, l->name, &own, &bounds));
  struct holding h = holding_of(l, bounds);
  if (!bounds || h.sharers == PERMIT_SHARERS_OVERDRAWN) return FF_OK;
  *may = tx_now(tx) < h.turn_until + OVERBOOK_MS ||
         !(exceeds_share(&h, bounds, PERMIT_RUNNING) || exceeds_share(&h, bounds, PERMIT_OPEN));
  return FF_OK;
}

/* A slot above the shard's share leaves in the commit that releases it, so that no local claim can take it first.
 * It stays only if an invited step would otherwise find no slot. */
static enum ff_rc return_excess(struct tx *tx, struct holding *h, const struct named_limit *l,
                                const struct named_limit *bounds, struct limit_change c) {
  const int changes[] = {c.running, c.open};
  for (enum permit_kind kind = 0; kind < PERMIT_START; kind++) {
    struct invited_steps invited = {0};
    if (changes[kind] >= 0 || !exceeds_share(h, bounds, kind)) continue;
    if (h->sharers != PERMIT_SHARERS_OVERDRAWN) TRY(step_slots_find_invited(tx, l, &invited));
    if (h->held[kind] <= in_use(l, kind) + invited.count) continue;
    h->held[kind]--;
    set_earlier(&h->report_at, tx_now(tx));
  }
  return FF_OK;
}

enum ff_rc holding_count(struct tx *tx, struct named_limit *l, const struct named_limit *bounds,
                         struct limit_change c) {
  if (!bounds && !l->permits.len) return FF_OK;
  struct holding h = holding_of(l, bounds);
  if (c.running > 0 || c.starts) note_use(tx, &h, l);
  if (c.starts && bounds && bounds->per.len) {
    h.started++;
    if (h.held[PERMIT_START]) h.held[PERMIT_START]--; /* a takeover needs no permit */
    set_earlier(&h.report_at, tx_now(tx) + (h.held[PERMIT_START] ? BATCH_MS : 0));
  }
  if (h.sharers && (c.running < 0 || c.open < 0) && !continues_turn(tx, &h, l))
    TRY(return_excess(tx, &h, l, bounds, c));
  if (has_spares(&h, l)) schedule_return(tx, &h);
  store(tx, l, &h);
  return FF_OK;
}

static void return_spares(const struct tx *tx, struct holding *h, const struct named_limit *l) {
  if (has_spares(h, l) || is_empty(h)) set_earlier(&h->report_at, tx_now(tx));
  for (enum permit_kind kind = 0; kind < PERMIT_KINDS; kind++)
    if (h->held[kind] > in_use(l, kind)) h->held[kind] = in_use(l, kind);
  h->return_at = 0;
}

/* Spare permits stay while a step is invited. Its run has to be claimed and replayed first, and may need a permit of
 * another limit for that. The step would otherwise arrive too late, and be throttled again.
 *
 * They also stay while a local run waits, unless home has prompted the shard or another shard wants them. */
static enum ff_rc return_spares_if_due(struct tx *tx, struct holding *h,
                                       const struct named_limit *l) {
  struct invited_steps invited = {0};
  if (has_spares(h, l)) TRY(step_slots_find_invited(tx, l, &invited));
  bool is_due = is_reached(tx, h->return_at), is_awaited = false;
  bool may_keep = !h->sharers && !h->report_at && !limit_is_internal(l->name);
  if (is_due && !invited.count && may_keep && has_spares(h, l))
    TRY(limit_has_waiting_run(tx, l->name, &is_awaited));
  if (is_due && is_reached(tx, h->offered_at + RESERVE_MAX_MS)) h->offered_at = 0;
  if (is_due && invited.count) h->return_at = invited.until;
  else if (is_awaited) h->return_at = tx_now(tx) + RESERVE_MAX_MS;
  else if (is_due) return_spares(tx, h, l);
  else if (l->steps_wait && !invited.count && has_spares(h, l)) schedule_return(tx, h);
  return FF_OK;
}

enum ff_rc holdings_end_reservations(struct tx *tx) {
  struct tx_scan scan;
  TRY(tx_scan_open(tx, INDEX_limit_due, &(struct named_limit){0}, false, PERMIT_PAGE, &scan));
  for (;;) {
    const void *record = NULL;
    struct holding h;
    TRY(tx_scan_next(&scan, &record));
    if (!record) return FF_OK;
    TRY(load(tx, record, &h));
    bool was_held = turns_end_holds(tx, record);
    if (!was_held && (!h.sharers || !has_spares(&h, record))) continue;
    h.reserved_until = h.return_at = tx_now(tx);
    store(tx, tx_edit_named_limit(tx, record), &h);
  }
}

/* ---- exchanging ---- */

/* Opens nodes and invites steps as far as the permits allow. The others request permits again. */
static enum ff_rc settle(struct tx *tx, struct named_limit *l, struct holding *h) {
  h->needs = 0;
  permit_state_encode(tx, l, h, sizeof *h);
  TRY(limit_settle(tx, l));
  TRY(load(tx, l, h));
  if ((h->needs | h->standing_needs) != h->known_needs) set_earlier(&h->report_at, tx_now(tx));
  return FF_OK;
}

enum ff_rc holding_prompt(struct tx *tx, struct ff_str name) {
  struct named_limit *l = NULL;
  struct holding h;
  TRY(permit_edit_limit(tx, name, &l));
  TRY(load(tx, l, &h));
  set_earlier(&h.report_at, tx_now(tx));
  return_by(&h, tx_now(tx));
  store(tx, l, &h);
  return FF_OK;
}

enum ff_rc holding_report(struct tx *tx, struct ff_str name, bool audits, int64_t retry_at,
                          struct permit_message *report) {
  struct named_limit *l = NULL;
  struct holding h;
  TRY(permit_edit_limit(tx, name, &l));
  TRY(load(tx, l, &h));
  if (audits && l->permits.len) h.report_at = 1;
  TRY(return_spares_if_due(tx, &h, l));
  TRY(settle(tx, l, &h));
  if (h.report_at || h.retry_at) {
    struct permit_item *item = &report->items[report->count++];
    *item = (struct permit_item){.name = l->name,
                                 .started = h.started,
                                 .acknowledged = h.acknowledged,
                                 .needs = h.needs | h.standing_needs,
                                 .max_running = l->max_running,
                                 .per = l->per};
    memcpy(item->held, h.held, sizeof item->held);
    h.known_needs = item->needs;
    h.report_at = 0;
    h.retry_at = retry_at;
  }
  store(tx, l, &h);
  limit_drop_if_unused(tx, l);
  return FF_OK;
}

static bool add_grant(const struct tx *tx, struct holding *h, const struct named_limit *l,
                      const struct permit_item *reply) {
  bool granted = false;
  for (enum permit_kind kind = 0; kind < PERMIT_KINDS; kind++) {
    h->held[kind] += reply->granted[kind];
    granted |= reply->granted[kind] > 0;
  }
  if (!granted) return false;
  if (!l->closes && !l->steps_wait && !h->standing_needs) return true; /* no claim will come */
  h->turn_until = tx_now(tx) + TURN_MS;
  h->turn_reuses = TURN_REUSES;
  h->offered_at = tx_now(tx);
  h->reserved_until = tx_now(tx) + (h->reserve_ms > RESERVE_MS ? h->reserve_ms : RESERVE_MS);
  h->standing_needs = h->return_at = h->reserve_ms = 0;
  return true;
}

enum ff_rc holding_accept(struct tx *tx, const struct permit_item *reply, int64_t sequence) {
  struct named_limit *l = NULL;
  struct holding h;
  TRY(permit_edit_limit(tx, reply->name, &l));
  TRY(load(tx, l, &h));
  h.started -= reply->started;
  h.acknowledged = sequence;
  /* If one side has a newer definition, the report is repeated. */
  if (reply->bounds_hash == h.bounds_hash || !reply->has_loan) {
    h.retry_at = 0;
    h.known_needs = reply->unmet_needs;
    h.exhausted = reply->exhausted;
    h.start_at = reply->start_at;
    h.sharers = reply->sharers;
    if (add_grant(tx, &h, l, reply)) TRY(quota_permits_arrived(tx, l->name));
  }
  TRY(settle(tx, l, &h));
  if (has_spares(&h, l)) schedule_return(tx, &h);
  else if (h.offered_at) h.return_at = h.offered_at + RESERVE_MAX_MS;
  else if (is_empty(&h)) h.return_at = reply->has_loan ? tx_now(tx) + IDLE_MS : 0;
  store(tx, l, &h);
  limit_drop_if_unused(tx, l);
  return FF_OK;
}
