/*
 * The oracle's checks of limits: slots match a recount, and a claim can reach every waiting run (op/limit/queue.h).
 */
#include "op/budget/budget.h"
#include "op/limit/queue.h"
#include "op/limit/share.h"
#include "test/lib/oracle_impl.h"

struct world {
  struct record_scan executions, limits, queues, shares, budgets;
};

static struct record_scan walk(struct oracle *o, enum record_kind kind, void *from) {
  struct record_scan found = {.index = INDEX_WALK(kind), .from = from, .limit = 100000};
  struct ff_error error;
  int64_t now;
  record_init(kind, from);
  INVARIANT(store_fetch(o->session, &o->arena, NULL, 0, &found, 1, &now, &error) == FF_OK);
  return found;
}

static bool runs(const struct execution *x) {
  return x->lifecycle_phase == FF_lifecycle_phase_active ||
         (x->lifecycle_phase == FF_lifecycle_phase_runnable && x->grant_expires_at);
}

static bool is_open(const struct execution *x) {
  return x->lifecycle_phase != FF_lifecycle_phase_terminal &&
         (runs(x) || x->lifecycle_phase == FF_lifecycle_phase_suspended ||
          queue_stage_of(x) != QUEUE_FIRST);
}

/* A child that names the same limit as its parent shares the parent's `open` slot. */
static bool names(struct ff_str place, struct ff_str name, bool *with_parent) {
  for (struct ff_str part; place_next(&place, &part);) {
    *with_parent = part_is_parents(part);
    if (!part_is_share(part) && text_equal(part_name(part), name)) return true;
  }
  return false;
}

static bool limit_fits(struct oracle *o, const struct world *w, const struct named_limit *l) {
  uint32_t running = 0, open = 0;
  for (uint32_t i = 0; i < w->executions.count; i++) {
    const struct execution *x = w->executions.records[i];
    struct ff_str held = x->step_slots; /* WP-16 */
    bool with_parent;
    for (struct ff_str name; place_next(&held, &name);)
      if (text_equal(name, l->name)) running++, open++;
    if (!names(x->place, l->name, &with_parent)) continue;
    running += runs(x);
    open += is_open(x) && !with_parent;
  }
  MUST(o, NULL, running == l->running, "limit " TEXT_FMT ": %u run, it counts %u",
       TEXT_ARG(l->name), running, l->running);
  MUST(o, NULL, open == l->open, "limit " TEXT_FMT ": %u are open, it counts %u", TEXT_ARG(l->name),
       open, l->open);
  return true;
}

static const struct queue *queue_find(const struct world *w, struct uuid id) {
  for (uint32_t i = 0; i < w->queues.count; i++) {
    const struct queue *q = w->queues.records[i];
    if (uuid_equal(q->id, id)) return q;
  }
  return NULL;
}

static const struct named_limit *limit_find_in(const struct world *w, struct ff_str name) {
  for (uint32_t i = 0; i < w->limits.count; i++) {
    const struct named_limit *l = w->limits.records[i];
    if (text_equal(l->name, name)) return l;
  }
  return NULL;
}

static int64_t turn_of(const struct world *w, const struct execution *x) {
  struct ff_str name = place_share(x->place);
  int64_t turn = 0;
  for (uint32_t i = 0; i < w->shares.count; i++) {
    const struct lane_share *s = w->shares.records[i];
    if (!text_equal(s->lane_id, x->lane_id)) continue;
    if (text_equal(s->name, name) && s->turn > turn) turn = s->turn;
  }
  return turn;
}

/* A share that lost its record while it has a queue would always be served first. */
static bool share_is_kept(struct oracle *o, const struct world *w, const struct queue *q) {
  struct ff_str name = queue_name(q);
  uint32_t queues = 0, counted = 0;
  if (!part_is_share(name) || !part_name(name).len) return true;
  for (uint32_t i = 0; i < w->queues.count; i++) {
    const struct queue *other = w->queues.records[i];
    queues += text_equal(other->lane_id, q->lane_id) && text_equal(queue_name(other), name);
  }
  for (uint32_t i = 0; i < w->shares.count; i++) {
    const struct lane_share *s = w->shares.records[i];
    if (text_equal(s->lane_id, q->lane_id) && text_equal(s->name, part_name(name)))
      counted = s->queues;
  }
  MUST(o, NULL, queues == counted, "share " TEXT_FMT ": %u queues, it counts %u", TEXT_ARG(name),
       queues, counted);
  return true;
}

/* LI-9: the budget is exhausted, or has recorded that it has capacity again. */
static bool budget_will_open(struct oracle *o, const struct world *w, struct ff_str closed_by) {
  struct budget_dimensions d;
  struct uuid id;
  INVARIANT(uuid_parse(text_of(closed_by.ptr + 1, closed_by.len - 1), &id));
  for (uint32_t i = 0; i < w->budgets.count; i++) {
    const struct budget *b = w->budgets.records[i];
    if (!uuid_equal(b->budget_id, id)) continue;
    INVARIANT(budget_decode(b, &o->arena, &d, NULL) == FF_OK);
    return b->unblock_at || budget_stops(b, &d);
  }
  return false;
}

/* Every enclosing queue, up to a closed one or the lane, must lead a claim to the run. */
static bool is_found(struct oracle *o, const struct world *w, const struct execution *x) {
  struct uuid root = queue_root(&o->arena, x->lane_id, x->required_capabilities);
  const struct model *m = model_find(o, execution_id_of(x));
  struct queue_rank rank = {turn_of(w, x), x->priority, execution_rank_time(x)};
  bool refused =
      !uuid_is_nil(x->flow_id); /* its flow may be cancelled, which hides it from claims */
  for (struct uuid at = x->queue_id; !uuid_equal(at, root);) {
    const struct queue *q = queue_find(w, at);
    MUST(o, m, q, "it waits, and a queue around it is not there");
    if (text_present(q->closed_by)) {
      const struct named_limit *l = limit_find_in(w, q->closed_by);
      bool known =
          part_is_budgets(q->closed_by) ? budget_will_open(o, w, q->closed_by) : l && l->closes;
      MUST(o, m, known, "its queue is closed and " TEXT_FMT " knows nothing of it",
           TEXT_ARG(q->closed_by));
      return true;
    }
    MUST(o, m, !q->idle || refused, "it waits, and claims take the queue " TEXT_FMT " for empty",
         TEXT_ARG(q->place));
    MUST(o, m, refused || !queue_rank_before(queue_rank_at(q->place, rank), queue_rank_of(q)),
         "it comes before the rank of its queue " TEXT_FMT, TEXT_ARG(q->place));
    at = q->around;
  }
  return true;
}

bool limits_fit(struct oracle *o) {
  struct execution execution;
  struct named_limit limit;
  struct queue queue;
  struct lane_share share;
  struct budget budget;
  struct world w = {.executions = walk(o, RECORD_KIND_execution, &execution),
                    .limits = walk(o, RECORD_KIND_named_limit, &limit),
                    .queues = walk(o, RECORD_KIND_queue, &queue),
                    .shares = walk(o, RECORD_KIND_lane_share, &share),
                    .budgets = walk(o, RECORD_KIND_budget, &budget)};
  for (uint32_t i = 0; i < w.limits.count; i++)
    if (!limit_fits(o, &w, w.limits.records[i])) return false;
  for (uint32_t i = 0; i < w.queues.count; i++)
    if (!share_is_kept(o, &w, w.queues.records[i])) return false;
  for (uint32_t i = 0; i < w.executions.count; i++) {
    const struct execution *x = w.executions.records[i];
    bool waits = x->eligibility_state == FF_eligibility_state_eligible_in_turn;
    if (waits && !x->grant_expires_at && !is_found(o, &w, x)) return false;
  }
  return true;
}
