/*
 * why: what an execution is waiting for (doc/guides/operations.md, WY-1 … WY-10).
 *
 * Judges with the predicates of the claim path: the candidate walk for the place in the lane, the
 * lane's gate, admission, the due times, the suspension's own bindings. Writes nothing.
 */
#include "op/access/access.h"
#include "op/claim/candidates.h"
#include "op/values/encrypted.h"
#include "op/execution/read.h"
#include "op/execution/status.h"
#include "op/execution/task_and_queue.h"
#include "op/flow/edge.h"
#include "op/limit/run_status.h"
#include "op/limit/undefined.h"
#include "op/publish/wait_name.h"
#include "op/query/runs_ahead.h"
#include "op/query/unfair_wait.h"
#include "op/query/why_handler.h"
#include "op/query/why_isolation.h"
#include "op/signal/suspension.h"
#include "op/step/cause.h"
#include "op/step/dismissal.h"
#include "op/step/open_steps.h"
#include "op/task/hold.h"
#include "op/task/task.h"
#include "op/worker/worker.h"

#include "flowfabric/why.h"

enum { BLOCKERS_MAX = 512, CAPABLE_MAX = 16, EDGES_EXPECTED_MAX = 10000 };

READ_TAKES_ID(why);

struct inquiry {
  struct tx *tx;
  const struct execution *x;
  struct ff_why_result *r;
  struct ff_blocker *blockers;
  struct ff_error *e;
};

/* ---- the answer ---- */

static void say(struct inquiry *q, enum ff_why_reason reason, int64_t until,
                struct ff_str sentence) {
  q->r->reason = (uint8_t)reason;
  q->r->until = until;
  q->r->sentence = sentence;
}
#define SAY(q, reason, until, ...) \
  say(q, FF_why_reason_##reason, until, arena_printf(tx_arena((q)->tx), __VA_ARGS__))
/* For %.*s. */
#define TEXT(text) (int)(text).len, (text).len ? (text).ptr : ""

static struct ff_blocker *blocker(struct inquiry *q, const char *kind) {
  size_t at = q->r->blockers.count;
  if (!q->blockers) q->blockers = ARENA_ARRAY(tx_arena(q->tx), struct ff_blocker, BLOCKERS_MAX);
  if (at < BLOCKERS_MAX) q->r->blockers.count++;
  struct ff_blocker *b = &q->blockers[at < BLOCKERS_MAX ? at : BLOCKERS_MAX - 1];
  *b = (struct ff_blocker){.kind = ff_text(kind)};
  q->r->blockers.items = q->blockers;
  return b;
}

/* " in 2.5 s"; nothing for a time that has come. */
static struct ff_str in_time(const struct inquiry *q, int64_t at) {
  struct arena *arena = tx_arena(q->tx);
  int64_t ms = at - tx_now(q->tx), s = ms / 1000;
  if (ms <= 0) return TEXT_LIT(" now");
  if (s < 60)
    return arena_printf(arena, " in %lld.%lld s", (long long)s, (long long)(ms % 1000 / 100));
  if (s < 3600)
    return arena_printf(arena, " in %lld min %lld s", (long long)(s / 60), (long long)(s % 60));
  if (s < 2 * 86400)
    return arena_printf(arena, " in %lld h %lld min", (long long)(s / 3600),
                        (long long)(s / 60 % 60));
  return arena_printf(arena, " in %lld days", (long long)((s + 43200) / 86400));
}

/* WY-7: the required capabilities, and the live workers that have them all. Says how many. */
static enum ff_rc list_capabilities(struct inquiry *q, struct ff_str *who) {
  struct ff_str rest = q->x->required_capabilities;
  while (rest.len) {
    const char *comma = memchr(rest.ptr, ',', rest.len);
    size_t len = comma ? (size_t)(comma - rest.ptr) : rest.len;
    blocker(q, "capability")->id = text_of(rest.ptr, len);
    size_t step = comma ? len + 1 : len;
    rest = text_of(rest.ptr + step, rest.len - step);
  }
  *who = TEXT_LIT("");
  if (!q->x->required_capabilities.len) return FF_OK;
  struct worker from = {.namespace_ = worker_namespace(q->x->namespace_)};
  struct tx_scan scan;
  uint32_t capable = 0;
  TRY(tx_scan_open(q->tx, INDEX_worker_by_namespace, &from, false, WORKERS_PAGE_MAX, &scan));
  for (uint32_t seen = 0; seen < WORKERS_EXAMINED_MAX; seen++) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    const struct worker *w = record;
    if (!w) break;
    if (!worker_is_live(w, tx_now(q->tx)) || !worker_can_take(w, q->x)) continue;
    if (++capable > CAPABLE_MAX || !access_controls_worker(q->tx, w)) continue;
    struct ff_blocker *b = blocker(q, "worker");
    b->id = w->worker_instance_id;
    b->until = w->expires_at;
  }
  *who = capable ? arena_printf(tx_arena(q->tx), " (%u registered)", capable)
                 : TEXT_LIT(" (none is registered)");
  return FF_OK;
}

/* ---- not waiting, or in somebody's hands ---- */

static const char *past_tense(uint8_t public_state) {
  switch (public_state) {
    case FF_public_state_cancelled: return "was cancelled";
    case FF_public_state_skipped: return "was skipped";
    case FF_public_state_expired: return "timed out";
    default: return ff_word(FF_WORD_public_state, public_state);
  }
}

static enum ff_rc why_ended(struct inquiry *q) {
  bool cancelled = q->r->public_state == FF_public_state_cancelled;
  struct ff_str why = cancelled ? q->x->cancellation_reason : q->x->failure_reason;
  if (value_is_encrypted(why) || (why.len && memchr(why.ptr, '\n', why.len)))
    why = error_summary(why);
  if (!why.len && q->r->public_state == FF_public_state_skipped)
    why = TEXT_LIT("its dependencies did not complete");
  struct ff_str how = text_equal_c(why, "max_reclaims_exceeded")
                          ? arena_printf(tx_arena(q->tx), " (workers lost while running it: %u)",
                                         q->x->lease_reclaim_count + 1)
                          : TEXT_LIT("");
  SAY(q, ended, 0, "the run %s%s%.*s%.*s", past_tense(q->r->public_state),
      why.len ? ": " : "", TEXT(why), TEXT(how));
  enum ff_dismissal dismissal = FF_dismissal_none;
  if (run_has_failed(q->x)) TRY(run_own_dismissal(q->tx, q->x, &dismissal));
  if (dismissal)
    q->r->sentence =
        arena_printf(tx_arena(q->tx), "%.*s; it is dismissed (%s), so a bulk retry skips it",
                     TEXT(q->r->sentence), ff_word(FF_WORD_dismissal, (int)dismissal));
  return FF_OK;
}

static enum ff_rc why_active(struct inquiry *q) {
  const struct execution *x = q->x;
  struct ff_str worker = x->worker_instance_id;
  bool leased = x->ownership_state == FF_ownership_state_leased;
  if (leased && !lease_is_overdue(q->tx, x)) {
    struct ff_blocker *b = blocker(q, "lease");
    b->id = worker;
    b->until = lease_overdue_at(q->tx, x);
    struct ff_str left = in_time(q, b->until);
    if (x->blocked_epoch && x->blocked_epoch == x->current_lease_epoch) {
      SAY(q, running, 0,
          "running on worker %.*s, but a branch is blocked outside a step and holds up the other "
          "branches; check the task for a channel or mutex that its branches share",
          TEXT(worker));
      return FF_OK;
    }
    SAY(q, running, 0, "running on worker %.*s; the lease expires%.*s unless it is renewed",
        TEXT(worker), TEXT(left));
    return FF_OK;
  }
  bool revoked = x->ownership_state == FF_ownership_state_lease_revoked;
  const char *lost = revoked ? "was revoked" : "expired";
  int64_t reclaim_at = execution_auto_reclaim_at(x, tx_config(q->tx));
  int64_t at = leased ? x->lease_expires_at : reclaim_at;
  struct ff_str when = leased ? TEXT_LIT(" soon") : in_time(q, at);
  if (reclaim_at == INT64_MAX)
    SAY(q, lease_lost, 0,
        "the worker's lease %s and auto-reclaim is off; call reclaim_execution to take the run "
        "over",
        lost);
  else if (x->lease_reclaim_count >= reclaim_cap(x, false, 0))
    SAY(q, lease_lost, at,
        "the worker's lease %s and max_reclaim_count is reached; the run fails%.*s", lost,
        TEXT(when));
  else
    SAY(q, lease_lost, at, "the worker's lease %s; the run returns to the queue%.*s", lost,
        TEXT(when));
  return FF_OK;
}

/* ---- suspended ---- */

static enum ff_rc why_suspended(struct inquiry *q) {
  const struct suspension *s = NULL;
  struct bindings bindings;
  const struct signal **signals;
  size_t count = 0;
  struct exec_id id = execution_id_of(q->x);
  TRY(suspension_get(q->tx, id, &s));
  if (!suspension_is_open(s)) return read_corrupt("why", "current_suspension", "missing", q->e);
  TRY(bindings_decode(tx_arena(q->tx), s, &bindings, q->e));
  TRY(bindings_signals(q->tx, id, bindings, &signals, &count));
  for (size_t i = 0; i < bindings.count; i++) {
    struct ff_blocker *b = blocker(q, "waitpoint");
    char text[37];
    uuid_format(bindings.items[i].waitpoint_id, text);
    b->id = arena_text(tx_arena(q->tx), ff_text(text));
    b->detail = bindings.items[i].waitpoint_key;
    for (size_t n = 0; n < count; n++)
      b->current += uuid_equal(signals[n]->waitpoint_id, bindings.items[i].waitpoint_id);
  }
  struct ff_str first = bindings.count ? bindings.items[0].waitpoint_key : TEXT_LIT("");
  struct ff_str end = s->timeout_at ? in_time(q, s->timeout_at) : TEXT_LIT("");
  SAY(q, suspended, s->timeout_at,
      "suspended (%.*s), waiting for a signal at %zu waitpoint%s (%.*s%s); %zu received so "
      "far%s%.*s",
      TEXT(s->reason_code), bindings.count, bindings.count == 1 ? "" : "s", TEXT(first),
      bindings.count > 1 ? ", …" : "", count, s->timeout_at ? "; times out" : "", TEXT(end));
  return FF_OK;
}

/* ---- runnable ---- */

static enum ff_rc why_granted(struct inquiry *q) {
  const struct grant *grant = NULL;
  TRY(tx_get_grant(q->tx, EXECUTION_KEY(grant, execution_id_of(q->x)), &grant));
  struct ff_str worker = grant ? grant->worker_id : TEXT_LIT("a worker");
  struct ff_str when = in_time(q, q->x->grant_expires_at);
  struct ff_blocker *b = blocker(q, "grant");
  b->id = worker;
  b->until = q->x->grant_expires_at;
  SAY(q, granted, q->x->grant_expires_at,
      "reserved for %.*s, which has not claimed it yet; the reservation expires%.*s", TEXT(worker),
      TEXT(when));
  return FF_OK;
}

/* WY-9: what is used up, how much of it there is, and what must happen first or when time ends it. */
static void say_refused(struct inquiry *q, const struct verdict *v) {
  bool quota = v->reason == FF_blocking_reason_waiting_for_quota;
  struct ff_blocker *b = blocker(q, quota ? "quota" : "budget");
  char id[37];
  uuid_format(v->on, id);
  b->id = arena_text(tx_arena(q->tx), ff_text(id));
  b->detail = quota ? v->detail : v->dimension;
  b->current = v->used;
  b->limit = v->limit;
  b->until = v->until;
  struct ff_str when = v->until ? in_time(q, v->until) : TEXT_LIT("");
  if (v->is_undefined)
    say(q, quota ? FF_why_reason_quota : FF_why_reason_budget, 0,
        arena_printf(tx_arena(q->tx), "waiting for %s %s, which isn't defined; use `ff %s create`",
                     quota ? "quota" : "budget", id, quota ? "quota" : "budget"));
  else if (quota)
    SAY(q, quota, v->until, "throttled by %.*s; capacity is available%.*s", TEXT(v->detail),
        TEXT(v->until ? when : TEXT_LIT(" when another run finishes")));
  else
    SAY(q, budget, v->until, "over budget: %.*s; %s%.*s", TEXT(v->detail),
        v->until ? "the budget resets" : "reset or raise the budget to continue", TEXT(when));
}

/* Budgets first, as a claim asks. */
static enum ff_rc ask_admission(struct inquiry *q, struct verdict *v) {
  struct admission admission = {.tx = q->tx};
  TRY(admission_judge(&admission, q->x, v, q->e));
  return v->admitted ? admission_ask_quota(q->tx, q->x, v) : FF_OK;
}

/* Says so when it is. */
static bool lane_is_closed(struct inquiry *q) {
  if (lane_state_gives_work((enum ff_lane_state)q->r->lane_state)) return false;
  SAY(q, lane_closed, 0, "queue %.*s is %s; its runs do not start until the queue is resumed",
      TEXT(q->x->lane_id), ff_word(FF_WORD_lane_state, q->r->lane_state));
  return true;
}

static enum ff_rc why_eligible(struct inquiry *q) {
  const struct execution *x = q->x;
  struct ff_why_result *r = q->r;
  if (x->grant_expires_at > tx_now(q->tx)) return why_granted(q);
  struct ff_str who;
  TRY(count_runs_ahead(q->tx, x, &r->ahead, &r->ahead_or_more));
  TRY(list_capabilities(q, &who));
  if (lane_is_closed(q)) return FF_OK;
  struct verdict v;
  TRY(ask_admission(q, &v)); /* whoever goes first */
  if (!v.admitted) {
    say_refused(q, &v);
    return FF_OK;
  }
  struct ff_str needs = x->required_capabilities, queue;
  TRY(run_queue(q->tx, x, &queue));
  if (!text_equal(queue, x->lane_id)) /* `ahead` also counts runs of other queues */
    say(q, r->ahead ? FF_why_reason_behind_others : FF_why_reason_claimable, 0,
        arena_printf(tx_arena(q->tx),
                     "in queue %.*s, waiting for a worker of task \"%.*s\"%s%.*s%.*s", TEXT(queue),
                     TEXT(x->execution_kind), needs.len ? " with " : "", TEXT(needs), TEXT(who)));
  else if (r->ahead)
    SAY(q, behind_others, 0,
        "queued behind %u%s run%s in queue %.*s, waiting for a worker%s%.*s%.*s", r->ahead,
        r->ahead_or_more ? " or more" : "", r->ahead == 1 ? "" : "s", TEXT(x->lane_id),
        needs.len ? " with " : "", TEXT(needs), TEXT(who));
  else
    SAY(q, claimable, 0,
        "next in queue %.*s, waiting for a worker%s%.*s to poll that queue%s%.*s%s%.*s",
        TEXT(x->lane_id), needs.len ? " with " : "", TEXT(needs),
        x->kind_offer ? " or task \"" : "", TEXT(x->kind_offer ? x->execution_kind : TEXT_LIT("")),
        x->kind_offer ? "\"" : "", TEXT(who));
  return FF_OK;
}

/* Its limits have room. */
static enum ff_rc why_behind_others(struct inquiry *q) {
  const struct execution *x = q->x;
  struct ff_str who, queue;
  struct verdict v;
  TRY(ask_admission(q, &v));
  if (!v.admitted) {
    say_refused(q, &v);
    return queue_shown_state(q->tx, x, &q->r->public_state);
  }
  TRY(list_capabilities(q, &who));
  TRY(run_queue(q->tx, x, &queue));
  struct ff_str task = TEXT_LIT("");
  if (x->execution_kind.len)
    task = arena_printf(tx_arena(q->tx), " that serves task \"%.*s\"", TEXT(x->execution_kind));
  SAY(q, behind_others, 0, "waiting for its turn and for a worker in queue %.*s%.*s%.*s",
      TEXT(queue), TEXT(task), TEXT(who));
  return mention_unfair_wait(q->tx, x, &q->r->sentence);
}

static enum ff_rc say_if_undefined(struct inquiry *q, struct ff_str limit, bool *is_undefined) {
  TRY(limit_awaits_definition(q->tx, limit, is_undefined));
  if (*is_undefined)
    SAY(q, limit, 0,
        "waiting for limit \"%.*s\", which isn't defined; use app.limit or `ff limit set`",
        TEXT(limit));
  return FF_OK;
}

/* It names limits or a share. */
static enum ff_rc why_in_turn(struct inquiry *q) {
  const struct execution *x = q->x;
  struct queue_blocker refusal;
  if (x->grant_expires_at > tx_now(q->tx)) return why_granted(q);
  TRY(queue_blocker(q->tx, x, &refusal));
  if (lane_is_closed(q)) return FF_OK;
  if (!refusal.name.len) return why_behind_others(q);
  int64_t until = refusal.free_at == INT64_MAX ? 0 : refusal.free_at;
  struct ff_str when = until ? in_time(q, until) : TEXT_LIT(" when another run releases a slot");
  struct ff_blocker *b = blocker(q, "limit");
  q->r->public_state = FF_public_state_rate_limited;
  b->id = refusal.name;
  b->detail = refusal.words;
  b->until = until;
  bool is_undefined = false;
  TRY(say_if_undefined(q, refusal.name, &is_undefined));
  if (is_undefined) return FF_OK;
  SAY(q, limit, until, "throttled by limit %.*s (%.*s); capacity is available%.*s",
      TEXT(refusal.name), TEXT(refusal.words), TEXT(when));
  return mention_unfair_wait(q->tx, x, &q->r->sentence);
}

/* The run's next timer can belong to another step than the wait that the run shows, such as a sleep in a race. */
static enum ff_rc describe_timers(struct inquiry *q, int64_t at, struct ff_str *out) {
  const struct execution *x = q->x;
  const struct step *next = NULL;
  struct step_list open = {0};
  int64_t timeout_at = at;
  if (at && x->awaits_open_steps) TRY(steps_load_open(q->tx, x, false, &open));
  for (uint32_t i = 0; i < open.count; i++) {
    const struct step *s = open.items[i];
    if (text_equal(s->name, x->awaited_step) && text_equal(s->step_key, x->awaited_key))
      timeout_at = s->wake_at < STEP_FOREVER ? s->wake_at : 0;
    else if (!next && s->wake_at == at) next = s;
  }
  struct ff_str timeout = timeout_at ? in_time(q, timeout_at) : TEXT_LIT(""), when = in_time(q, at);
  *out = arena_printf(tx_arena(q->tx), "%s%.*s", timeout_at ? "; times out" : "", TEXT(timeout));
  if (!next) return FF_OK;
  const char *verb = next->signal.len ? "times out" : next->tries ? "is retried" : "wakes the run";
  *out = arena_printf(tx_arena(q->tx), "%.*s; step \"%.*s\" %s%.*s", TEXT(*out), TEXT(next->name),
                      verb, TEXT(when));
  return FF_OK;
}

/* It waits in a step for somebody else. */
static enum ff_rc why_asked(struct inquiry *q) {
  const struct execution *x = q->x;
  int64_t at = x->delay_until == STEP_FOREVER ? 0 : x->delay_until;
  struct ff_str timers;
  TRY(describe_timers(q, at, &timers));
  struct ff_blocker *b = blocker(q, "step");
  b->id = x->awaited_step;
  b->detail = x->blocking_detail;
  SAY(q, delayed, at, "%.*s (step \"%.*s\")%.*s", TEXT(x->blocking_detail), TEXT(x->awaited_step),
      TEXT(timers));
  return FF_OK;
}

/* A command has suspended it for a sleep, a retry or a limit. */
static enum ff_rc why_in_step(struct inquiry *q) {
  const struct execution *x = q->x;
  int64_t at = x->delay_until == STEP_FOREVER ? 0 : x->delay_until;
  struct ff_str when = at ? in_time(q, at) : (struct ff_str){"", 0};
  struct ff_blocker *b = blocker(q, "step");
  b->id = x->awaited_step;
  b->detail = x->blocking_detail;
  SAY(q, delayed, at, "%.*s (step \"%.*s\")%s%.*s", TEXT(x->blocking_detail), TEXT(x->awaited_step),
      at ? "; resumes" : "", TEXT(when));
  if (run_stored_status(x) != FF_run_status_throttled) return FF_OK;
  struct ff_str limit;
  q->r->reason = FF_why_reason_limit;
  TRY(run_throttled_by(q->tx, x, &limit));
  return limit.len ? say_if_undefined(q, limit, &(bool){false}) : FF_OK;
}

/* A deadline waits for no delay (L-117). */
static enum ff_rc why_not_yet(struct inquiry *q) {
  const struct execution *x = q->x;
  bool ends = x->execution_deadline_at && x->execution_deadline_at <= x->delay_until;
  if (x->awaits_open_steps && !ends) return why_in_step(q);
  int64_t at = ends ? x->execution_deadline_at : x->delay_until;
  struct ff_str when = in_time(q, at);
  if (x->blocking_reason == FF_blocking_reason_waiting_for_retry_backoff) {
    struct ff_blocker *b = blocker(q, "attempt");
    b->current = x->total_attempt_count;
    b->detail = x->failure_reason;
    uint32_t max_attempts;
    TRY(run_max_attempts(q->tx, x, &max_attempts));
    b->limit = max_attempts;
    struct ff_str summary = error_summary(x->failure_reason);
    SAY(q, retry_backoff, at, "attempt %u failed (%.*s); %s%.*s", x->attempt_index + 1,
        TEXT(summary),
        ends ? "the deadline comes before the next attempt, so the run times out" : "retrying",
        TEXT(when));
  } else if (x->debounce_count && !x->total_attempt_count && !ends) {
    blocker(q, "debounce")->current = x->debounce_count;
    SAY(q, delayed, at, "debounced (%llu submission%s); ready to run%.*s%s",
        (unsigned long long)x->debounce_count, x->debounce_count == 1 ? "" : "s", TEXT(when),
        at == x->debounce_limit_at ? ", when max_wait is reached"
                                   : " unless it is submitted again");
  } else {
    SAY(q, delayed, at, "%s; %s%.*s",
        run_is_snoozed(x) ? "snoozed by its task, which uses no retry" : "delayed",
        ends ? "the deadline comes first, so the run times out" : "ready to run", TEXT(when));
  }
  return FF_OK;
}

/* ---- what it depends on ---- */

/* How its upstream is doing: what somebody may have to look after. */
static enum ff_rc describe_upstream(struct inquiry *q, const struct edge *edge,
                                    struct ff_blocker *b) {
  struct execution key = {.partition = edge->partition, .id = edge->upstream_execution_id};
  const struct execution *up = NULL;
  struct ff_id id;
  exec_id_format((struct exec_id){key.partition, key.id}, &id);
  b->id = arena_text(tx_arena(q->tx), ff_text(id.text));
  enum ff_rc rc = tx_get_execution(q->tx, &key, &up);
  if (rc != FF_OK && rc != FF_UNREADABLE) return rc;
  const char *state = rc == FF_UNREADABLE ? "unreadable" : "purged";
  if (up) state = ff_word(FF_WORD_public_state, execution_public_state(up));
  if (up && !access_sees_run(q->tx, up)) state = "hidden";
  b->detail = arena_printf(tx_arena(q->tx), "%s%s", state,
                           edge->applied_at ? "" : ", edge not applied");
  return FF_OK;
}

/* A blocker for each edge that is not resolved, as far as they go. */
static enum ff_rc list_open_edges(struct inquiry *q, uint32_t edges) {
  struct edge from = {.partition = q->x->partition,
                      .flow_id = q->x->flow_id,
                      .downstream_execution_id = q->x->id};
  uint32_t most = edges < EDGES_EXPECTED_MAX ? edges : EDGES_EXPECTED_MAX;
  enum ff_rc worst = FF_OK;
  struct tx_scan scan;
  TRY(tx_scan_open(q->tx, INDEX_edge_in, &from, false, most + 1, &scan));
  for (uint32_t seen = 0; seen < edges && q->r->blockers.count < BLOCKERS_MAX; seen++) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    const struct edge *edge = record;
    if (!edge) break;
    enum ff_edge_state state = edge_state(edge);
    if (state == FF_edge_state_satisfied || state == FF_edge_state_impossible) continue;
    enum ff_rc rc = describe_upstream(q, edge, blocker(q, "dependency"));
    if (rc != FF_OK) worst = rc; /* the others ask for theirs in the same round */
  }
  return worst;
}

static enum ff_rc why_dependent(struct inquiry *q) {
  const struct edge_group *g = NULL;
  struct flow_id flow = {.partition = q->x->partition, .uuid = q->x->flow_id};
  TRY(edge_group_get(q->tx, flow, q->x->id, &g));
  if (!g) return read_corrupt("why", "edge_group", "missing", q->e);
  TRY(list_open_edges(q, g->n));
  uint32_t needed = g->policy == FF_edge_policy_all_of   ? g->n
                    : g->policy == FF_edge_policy_any_of ? 1
                                                         : g->k;
  const struct ff_blocker *first = q->r->blockers.count ? q->r->blockers.items : NULL;
  struct ff_str open = TEXT_LIT("");
  if (first)
    open = arena_printf(tx_arena(q->tx), " (%.*s %.*s%s)", TEXT(first->id), TEXT(first->detail),
                        q->r->blockers.count > 1 ? ", …" : "");
  SAY(q, dependencies, 0,
      "waiting for dependencies: %u of %u required have completed, %u pending%.*s",
      g->succeeded, needed, g->n - edge_group_resolved(g), TEXT(open));
  return FF_OK;
}

/* ---- blocked ---- */

/* What it was blocked for, as it is now; the words of who blocked it when nothing else is found. */
static enum ff_rc why_not_admitted(struct inquiry *q) {
  struct ff_str detail = q->x->blocking_detail;
  struct verdict v;
  TRY(ask_admission(q, &v));
  if (!v.admitted)
    say_refused(q, &v);
  else if (q->x->eligibility_state == FF_eligibility_state_blocked_by_quota)
    SAY(q, quota, 0, "throttled by a quota%s%.*s", detail.len ? ": " : "", TEXT(detail));
  else
    SAY(q, budget, 0, "over budget%s%.*s", detail.len ? ": " : "",
        TEXT(detail));
  return FF_OK;
}

/* What somebody has to lift, with the words of who blocked it. */
static enum ff_rc why_blocked(struct inquiry *q) {
  const struct execution *x = q->x;
  struct ff_str detail = x->blocking_detail;
  struct ff_str who;
  switch ((enum ff_eligibility_state)x->eligibility_state) {
    case FF_eligibility_state_blocked_by_dependencies: return why_dependent(q);
    case FF_eligibility_state_blocked_by_budget:
    case FF_eligibility_state_blocked_by_quota: return why_not_admitted(q);
    case FF_eligibility_state_blocked_by_route:
      TRY(list_capabilities(q, &who));
      SAY(q, capability, 0, "waiting for a worker with the required capabilities: %.*s%.*s",
          TEXT(x->required_capabilities), TEXT(who));
      break;
    default:
      SAY(q, held, 0, "on hold (%s)%s%.*s; release the hold to continue",
          ff_word(FF_WORD_blocking_reason, x->blocking_reason), detail.len ? ": " : "",
          TEXT(detail));
      break;
  }
  return FF_OK;
}

/* ---- held by its task ---- */

static void say_other_definition(struct inquiry *q) {
  const struct execution *x = q->x;
  int64_t deadline = x->execution_deadline_at;
  struct ff_str when = deadline ? in_time(q, deadline) : TEXT_LIT("");
  struct ff_blocker *b = blocker(q, "definition");
  b->id = x->definition;
  b->detail = x->rejected_by;
  struct ff_str key = hold_missing_key(x);
  if (key.len) {
    SAY(q, definition, deadline,
        "waiting for a worker of task \"%.*s\" that has the encryption key \"%.*s\"%s%.*s",
        TEXT(x->execution_kind), TEXT(key), deadline ? "; times out" : "", TEXT(when));
    return;
  }
  SAY(q, definition, deadline,
      "waiting for a worker with another definition of task \"%.*s\", because a worker could not "
      "decode %s%s%.*s",
      TEXT(x->execution_kind), x->needs_current && x->mail_seq ? "a signal" : "the input",
      deadline ? "; times out" : "", TEXT(when));
}

/* Says nothing if the task does not hold the run back. */
static enum ff_rc why_task(struct inquiry *q) {
  const struct execution *x = q->x;
  const struct registered_task *task;
  enum task_pause pause;
  if (!x->task_hold && !execution_is_ready(x)) return FF_OK;
  TRY(task_find(q->tx, x->execution_kind, &task));
  if (!task) return FF_OK;
  TRY(hold_find_pause(q->tx, task, x, &pause));
  if (pause == TASK_PAUSED) {
    blocker(q, "task")->id = task->name;
    SAY(q, task_paused, 0, "task \"%.*s\" is paused; its runs do not start until it is resumed",
        TEXT(task->name));
  } else if (pause == TASK_QUEUE_DRAINING) {
    SAY(q, lane_closed, 0,
        "queue %.*s of task \"%.*s\" is draining; runs from new events wait until it is resumed",
        TEXT(task->lane_id), TEXT(task->name));
  } else if (pause) {
    SAY(q, lane_closed, 0,
        "queue %.*s of task \"%.*s\" is paused; its runs do not start until the queue is resumed",
        TEXT(task->lane_id), TEXT(task->name));
  } else if (x->task_hold == FF_task_hold_batch) {
    struct ff_str when = in_time(q, x->delay_until);
    SAY(q, batch, x->delay_until, "waiting for a batch of %u runs; a smaller batch is ready%.*s",
        task->batch_size, TEXT(when));
  } else if (x->rejected_by.len || x->needs_current) {
    say_other_definition(q);
  } else if (x->undone_count && x->task_hold) {
    SAY(q, definition, 0,
        "waiting for a worker of task \"%.*s\" whose SDK supports `%s`, to redo undone steps",
        TEXT(task->name), x->undone_by_name ? "undoes_all" : "undoes");
  } else if (x->task_hold) {
    SAY(q, held, 0, "task \"%.*s\" was resumed, and the run is about to return to its queue",
        TEXT(task->name));
  }
  return FF_OK;
}

/* A run waits for a signal or for children either in a step, or through the low-level API. */
static enum ff_rc why_waiting(struct inquiry *q, enum ff_run_status status) {
  if (q->x->lifecycle_phase == FF_lifecycle_phase_suspended) return why_suspended(q);
  if (execution_is_ready(q->x)) return execution_uses_tree(q->x) ? why_in_turn(q) : why_eligible(q);
  if (q->x->eligibility_state != FF_eligibility_state_not_eligible_until_time)
    return why_blocked(q);
  if (q->x->timers_held_until && q->x->delay_until <= tx_now(q->tx)) {
    SAY(q, delayed, 0, "%s",
        "its timer is due, but waits for the delivery of earlier events; if this lasts, run "
        "`ff doctor` to check for a shard that is down");
    return FF_OK;
  }
  switch (status) {
    case FF_run_status_awaiting_approval:
    case FF_run_status_awaiting_signal: return why_asked(q);
    case FF_run_status_awaiting_children:
      SAY(q, delayed, 0, "%.*s", TEXT(q->x->blocking_detail));
      return FF_OK;
    default: return why_not_yet(q);
  }
}

static enum ff_rc why_paused(struct inquiry *q) {
  struct ff_str reason = q->x->pause_reason;
  const char *colon = reason.len ? ": " : "";
  if (q->x->lifecycle_phase == FF_lifecycle_phase_active) {
    TRY(why_active(q));
    q->r->sentence = arena_printf(tx_arena(q->tx), "%.*s; about to pause%s%.*s",
                                  TEXT(q->r->sentence), colon, TEXT(reason));
    return FF_OK;
  }
  SAY(q, held, 0, "paused%s%.*s; unpause the run to %s", colon, TEXT(reason),
      q->x->cancel_asked.len ? "deliver its cancellation request" : "continue");
  return FF_OK;
}

/* The status says what the run waits for (op/execution/status.c). This file only adds the details. */
static enum ff_rc explain_status(struct inquiry *q) {
  enum ff_run_status status = run_stored_status(q->x);
  if (q->x->lifecycle_phase == FF_lifecycle_phase_terminal) return why_ended(q);
  if (q->x->paused_at) return why_paused(q);
  if (status == FF_run_status_running) return why_active(q);
  TRY(why_task(q));
  return q->r->reason ? FF_OK : why_waiting(q, status);
}

/* A signal or an answer with a misspelled name is stored without an error, and the run keeps
 * waiting. A finished run reads its remaining signals only if it is retried. */
static enum ff_rc mention_unread_signal(struct inquiry *q) {
  const struct execution *x = q->x;
  enum ff_run_status status = run_stored_status(x);
  bool waits = status == FF_run_status_awaiting_approval || status == FF_run_status_awaiting_signal;
  if (!(waits || x->lifecycle_phase == FF_lifecycle_phase_terminal) || !x->mail_count) return FF_OK;
  struct mail from = {.partition = x->partition, .execution_id = x->id, .name = TEXT_LIT("")};
  struct arena *arena = tx_arena(q->tx);
  struct tx_scan scan;
  TRY(tx_scan_open(q->tx, INDEX_mail_by_execution, &from, false, 4, &scan));
  for (;;) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    const struct mail *signal = record;
    if (!signal) break;
    if (!signal->seq) continue; /* only marks a question that is over */
    if (awaited_event_of(signal->name).name.len) continue; /* a withdrawn listen returned it */
    struct ff_blocker *b = blocker(q, "unread_signal");
    b->id = signal->name;
    b->current = x->mail_count;
    struct ff_str others =
        x->mail_count > 1 ? arena_printf(arena, " and %u more", x->mail_count - 1) : TEXT_LIT("");
    q->r->sentence = arena_printf(arena, "%.*s; unread signal \"%.*s\"%.*s", TEXT(q->r->sentence),
                                  TEXT(signal->name), TEXT(others));
    break;
  }
  return FF_OK;
}

static void mention_expiry(struct inquiry *q) {
  if (!q->x->start_by || q->x->lifecycle_phase == FF_lifecycle_phase_terminal) return;
  struct ff_str when = in_time(q, q->x->start_by);
  q->r->sentence = q->x->start_by <= tx_now(q->tx)
                       ? TEXT_LIT("expired before it started, and is about to time out")
                       : arena_printf(tx_arena(q->tx), "%.*s; expires%.*s unless it has started",
                                      TEXT(q->r->sentence), TEXT(when));
}

static enum ff_rc why_run(struct tx *tx, const void *args, const void *prep, void *result,
                          struct ff_error *e) {
  struct ff_why_result *r = result;
  struct inquiry q = {.tx = tx, .r = r, .e = e};
  const struct lane *lane = NULL;
  (void)args;
  TRY(read_execution(tx, prep, &q.x));
  if (!q.x) return FF_OK;
  TRY(tx_get_lane(tx, &(struct lane){.lane_id = q.x->lane_id}, &lane));
  r->outcome = FF_outcome_ok;
  r->public_state = (uint8_t)execution_public_state(q.x);
  r->lane_id = q.x->lane_id;
  r->lane_state = lane ? lane->lane_state : FF_lane_state_active;
  TRY(explain_status(&q));
  struct ff_blocker handler = {0};
  TRY(mention_failure_handler(tx, q.x, &r->sentence, &handler));
  if (handler.id.len) *blocker(&q, "handler") = handler;
  TRY(mention_isolation(tx, q.x, r));
  mention_expiry(&q);
  /* Invalid events and signals share one counter. */
  const char *one = q.x->has_listened ? "event or signal was" : "signal was";
  const char *several = q.x->has_listened ? "events or signals were" : "signals were";
  if (q.x->signals_set_aside && q.x->lifecycle_phase != FF_lifecycle_phase_terminal)
    r->sentence = arena_printf(tx_arena(tx),
                               "%.*s; %u invalid %s set aside (see the steps named "
                               "\"rejected signal\")",
                               TEXT(r->sentence), q.x->signals_set_aside,
                               q.x->signals_set_aside == 1 ? one : several);
  return mention_unread_signal(&q);
}

const struct op_code op_code_why = {sizeof(struct exec_id), read_prepare_id,
                                    declare_prepared_execution, why_run};
