/*
 * The candidate walk: requirement sets of a lane, their heads, and the merge in claim order.
 *
 * Decides order and visibility, and blocks who may not be claimed now; who takes a candidate
 * re-checks nothing because it runs in the same transaction. Rounds of loading stay few: all heads are asked for
 * together, and a head is never read further than the caller needs.
 */
#include "op/claim/candidates.h"
#include "op/access/access.h"
#include "op/execution/task_and_queue.h"
#include "op/hooks.h"
#include "op/invocation/history.h"

#include "op/create/sql_order.h"
#include "op/claim/isolation.h"
#include "op/claim/sets.h"
#include "op/claim/trial.h"
#include "op/claim/worker_walk.h"
#include "op/execution/expiry.h"
#include "op/flow/cancel.h"
#include "op/limit/queue_budget.h"
#include "op/limit/quota.h"
#include "op/limit/share.h"
#include "op/signal/suspension.h"
#include "op/step/step.h"
#include "op/task/hold.h"

enum {
  PREFETCH_MAX = 256,   /* candidates per head */
  PREFETCH_LARGE = 16,  /* of these, with a payload in a record of its own */
  CANCELLING_MAX = 256, /* members of cancelled flows skipped per head and call: they are about to end */
  HELD_BACK_MAX = 256,  /* blocked by a walk: bounds what one transaction writes (S-46) */
  LINES_MAX = 256,      /* that replace a head with paused runs; with more, those runs are parked */
  PAUSED_NODES_MAX = 256, /* that a walk enters and skips; it parks the runs of further nodes */
  WAITING_MAX = 256     /* of what dead workers had: more are not held up */
};

/* ---- heads ---- */

static struct execution head_key(struct ff_str lane_id, struct ff_str required) {
  return (struct execution){.lane_id = lane_id, .required_capabilities = required};
}

static struct execution offer_key(struct ff_str kind, struct ff_str required, uint8_t state) {
  return (struct execution){.lane_id = TEXT_LIT("default"),
                            .execution_kind = kind,
                            .kind_offer = FF_kind_offer_open,
                            .required_capabilities = required,
                            .attempt_state = state};
}

/* A task's runs without a queue are in one range for each of these states. */
static const uint8_t ready_states[] = {
    FF_attempt_state_pending_first_attempt, FF_attempt_state_pending_retry_attempt,
    FF_attempt_state_pending_replay_attempt, FF_attempt_state_attempt_interrupted};

void candidates_declare_tree(struct declare *d, struct ff_str lane_id, struct ff_strs kinds,
                             uint32_t expect) {
  if (!declare_prefetches_tree(d, kinds.count ? TREE_BY_TASK : TREE_BY_LANE)) return;
  struct arena *arena = declare_arena(d);
  struct buffer only;
  buffer_init(&only);
  for (size_t i = 0; i < kinds.count; i++)
    buffer_append_text(&only, part_of_kind(kinds.items[i], arena));
  declare_subtree(d, (struct record_root){queue_root(arena, lane_id, TEXT_LIT("")),
                                          arena_text(arena, buffer_text(&only)), expect});
  declare_get(d, RECORD_KIND_lane_share,
              &(struct lane_share){.lane_id = lane_id, .name = TEXT_LIT("")});
  buffer_fini(&only);
}

void candidates_declare(struct declare *d, struct ff_str lane_id, const struct ff_str *capabilities,
                        uint32_t expect) {
  if (capabilities) declare_get(d, RECORD_KIND_lane, &(struct lane){.lane_id = lane_id});
  if (!capabilities || text_nonempty(*capabilities)) sets_declare(d, lane_id);
  declare_get(d, RECORD_KIND_setting, &(struct setting){.name = TEXT_LIT(ADMISSION_FLOW_SETTING)});
  struct execution from = head_key(lane_id, TEXT_LIT(""));
  declare_scan(d, INDEX_execution_eligible, &from, false, expect);
  if (capabilities) candidates_declare_tree(d, lane_id, (struct ff_strs){0}, expect);
}

void candidates_declare_kinds(struct declare *d, struct ff_strs kinds,
                              const struct ff_str *capabilities, uint32_t expect) {
  if (!kinds.count) return;
  struct ff_str lane = TEXT_LIT("default");
  declare_get(d, RECORD_KIND_lane, &(struct lane){.lane_id = lane});
  if (text_nonempty(*capabilities)) sets_declare(d, lane);
  for (size_t i = 0; i < kinds.count; i++)
    for (size_t k = 0; k < ARRAY_LEN(ready_states); k++) {
      struct execution from = offer_key(kinds.items[i], TEXT_LIT(""), ready_states[k]);
      declare_scan(d, INDEX_execution_ready, &from, false, expect);
    }
  candidates_declare_tree(d, lane, kinds, expect);
}

static struct candidate_head *head_new(struct candidates *c) {
  if (c->count == c->capacity) {
    uint32_t capacity = c->capacity ? c->capacity * 2 : 8;
    struct candidate_head *grown =
        ARENA_ARRAY(tx_arena(c->tx), struct candidate_head, capacity);
    if (c->count) memcpy(grown, c->heads, c->count * sizeof *grown);
    c->heads = grown;
    c->capacity = capacity;
  }
  return &c->heads[c->count++];
}

static enum ff_rc head_open(struct candidates *c, enum index_id index,
                            const struct execution *from) {
  struct candidate_head *head = head_new(c);
  head->has_one_task = index != INDEX_execution_eligible;
  enum ff_rc rc = tx_scan_open(c->tx, index, from, false, c->expect, &head->scan);
  if (rc == FF_MISS) c->missing = true;
  return rc == FF_MISS ? FF_OK : rc;
}

/* kinds NULL = whatever kind; else what the lane offers to who knows one of them. */
static enum ff_rc heads_of_set(struct candidates *c, struct ff_str lane_id, struct ff_str required,
                               const struct ff_strs *kinds) {
  struct execution from = head_key(lane_id, required);
  struct queue_walk *queues = kinds ? c->offered : c->queues;
  enum ff_rc rc = queues ? queue_walk_add(queues, required) : FF_OK;
  if (rc == FF_MISS) c->missing = true;
  else TRY(rc);
  if (!kinds) return head_open(c, INDEX_execution_eligible, &from);
  for (size_t i = 0; i < kinds->count; i++)
    for (size_t k = 0; k < ARRAY_LEN(ready_states); k++) {
      from = offer_key(kinds->items[i], required, ready_states[k]);
      TRY(head_open(c, INDEX_execution_ready, &from));
    }
  return FF_OK;
}

struct opening {
  struct candidates *walk;
  struct ff_str lane_id;
  const struct ff_strs *kinds;
};

static enum ff_rc open_set(void *user, struct ff_str required) {
  const struct opening *o = user;
  return heads_of_set(o->walk, o->lane_id, required, o->kinds);
}

/* capabilities NULL = every set. */
static enum ff_rc heads_open(struct candidates *c, struct ff_str lane_id,
                             const struct ff_str *capabilities, const struct ff_strs *kinds) {
  struct sets_visitor to = {open_set, &(struct opening){c, lane_id, kinds}};
  TRY(heads_of_set(c, lane_id, TEXT_LIT(""), kinds));
  return capabilities ? sets_covered(c->tx, lane_id, *capabilities, to)
                      : sets_listed(c->tx, lane_id, to);
}

static void want_queued(void *user, const struct execution *x) {
  struct candidates *c = user;
  c->admission.tx = c->tx;
  (void)!candidate_load(c->tx, x, c->tasks);
  admission_want(&c->admission, x);
  task_claim_prefetch(c->tx, x);
}

struct queue_walk *candidates_new_tree(struct candidates *c, struct ff_str lane_id,
                                       struct let_in **let_in) {
  struct queue_walk *w = ARENA_NEW(tx_arena(c->tx), struct queue_walk);
  if (!let_in) let_in = ARENA_NEW(tx_arena(c->tx), struct let_in *);
  queue_walk_new(w, c->tx, lane_id, c->expect, let_in);
  w->want = want_queued;
  w->user = c;
  return w;
}

static struct queue_walk *queues_new(struct candidates *c, struct ff_str lane_id,
                                     const struct ff_strs *kinds, struct let_in **let_in) {
  struct queue_walk *w = candidates_new_tree(c, lane_id, let_in);
  if (kinds) queue_walk_only(w, *kinds);
  tx_note_tree_use(c->tx, kinds ? TREE_BY_TASK : TREE_BY_LANE);
  return w;
}

static enum ff_rc heads_if_open(struct candidates *c, struct ff_str lane_id,
                                struct ff_str capabilities, const struct ff_strs *kinds,
                                struct let_in **let_in) {
  const struct lane *lane = NULL;
  TRY(tx_get_lane(c->tx, &(struct lane){.lane_id = lane_id}, &lane));
  if (lane && !lane_state_gives_work((enum ff_lane_state)lane->lane_state)) return FF_OK;
  if (lane && lane->has_queues)
    *(kinds ? &c->offered : &c->queues) = queues_new(c, lane_id, kinds, let_in);
  TRY(heads_open(c, lane_id, &capabilities, kinds));
  return c->missing ? FF_MISS : FF_OK;
}

enum ff_rc candidates_open(struct tx *tx, struct ff_str lane_id, struct ff_str capabilities,
                           uint32_t expect, struct let_in **let_in, struct candidates *c) {
  *c = (struct candidates){.tx = tx, .expect = expect};
  return heads_if_open(c, lane_id, capabilities, NULL, let_in);
}

enum ff_rc candidates_add_kinds(struct tx *tx, struct ff_strs kinds, struct ff_str capabilities,
                                struct let_in **let_in, struct candidates *c) {
  struct ff_strs *kept = arena_copy(tx_arena(tx), &kinds, sizeof kinds);
  c->tx = tx;
  return heads_if_open(c, TEXT_LIT("default"), capabilities, kept, let_in);
}

enum ff_rc candidates_open_all(struct tx *tx, struct ff_str lane_id, uint32_t expect,
                               struct candidates *c) {
  *c = (struct candidates){.tx = tx, .expect = expect};
  TRY(heads_open(c, lane_id, NULL, NULL));
  return c->missing ? FF_MISS : FF_OK;
}

/* ---- paused runs ---- */

/* Adds a head for each line of the set that is not paused. Adds none unless *added, which needs a paused line. */
static enum ff_rc add_unpaused_lines(struct candidates *c, struct ff_str lane_id,
                                     struct ff_str required, bool *added) {
  VEC(const struct ready_line *) active = {0};
  struct listed_lines lines;
  enum ff_rc worst = FF_OK;
  *added = false;
  TRY(tx_lines(c->tx, lane_id, &lines));
  if (lines.count > LINES_MAX) return FF_OK;
  for (uint32_t i = 0; i < lines.count; i++) {
    const struct ready_line *line = &lines.items[i].line;
    bool paused = false;
    if (line->is_root || !text_equal(line->required, required)) continue;
    tx_note(task_runs_are_paused(c->tx, line->task, line->kind_offer, &paused), &worst);
    if (!paused) VEC_PUSH(tx_arena(c->tx), active, line);
    *added |= paused;
  }
  TRY(worst);
  for (uint32_t i = 0; *added && i < active.count; i++) {
    struct execution from = ready_line_key(active.items[i]);
    TRY(head_open(c, INDEX_execution_ready, &from));
  }
  return FF_OK;
}

static enum ff_rc open_unpaused_set(void *user, struct ff_str required) {
  const struct opening *o = user;
  bool added = false;
  TRY(add_unpaused_lines(o->walk, o->lane_id, required, &added));
  return added ? FF_OK : open_set(user, required);
}

enum ff_rc candidates_open_unpaused(struct tx *tx, struct ff_str lane_id, uint32_t expect,
                                    struct candidates *c) {
  struct opening opening = {c, lane_id, NULL};
  *c = (struct candidates){.tx = tx, .expect = expect};
  TRY(open_unpaused_set(&opening, TEXT_LIT("")));
  TRY(sets_listed(tx, lane_id, (struct sets_visitor){open_unpaused_set, &opening}));
  return c->missing ? FF_MISS : FF_OK;
}

/* Ends the head that returned the paused run `x`. If it has other tasks too, their lines replace it. */
static enum ff_rc skip_paused_head(struct candidates *c, const struct execution *x, bool *skipped) {
  *skipped = c->heads[c->latest_head].has_one_task;
  if (!*skipped && !tx_hurried(c->tx))
    TRY(add_unpaused_lines(c, x->lane_id, x->required_capabilities, skipped));
  if (c->missing) return FF_MISS;
  c->heads[c->latest_head].ended |= *skipped;
  c->returned_before_split = c->returned.count;
  return FF_OK;
}

/* Parks the run if the claim can't skip it together with the others of its task. */
static enum ff_rc skip_paused(struct candidates *c, const struct execution *x,
                              struct queue_walk *in) {
  bool skipped = false;
  if (in && (tx_hurried(c->tx) || in->paused_nodes == PAUSED_NODES_MAX)) queue_walk_pass(in);
  else if (in) in->paused_nodes += skipped = queue_walk_pass_task(in);
  else if (!c->worker) TRY(skip_paused_head(c, x, &skipped));
  c->held_back += !skipped;
  return skipped ? FF_OK : hold_park(c->tx, x);
}

static bool was_returned(const struct candidates *c, const struct execution *x) {
  for (uint32_t i = 0; i < c->returned_before_split; i++)
    if (uuid_equal(c->returned.items[i]->id, x->id) &&
        c->returned.items[i]->partition == x->partition)
      return true;
  return false;
}

/* ---- the merge ---- */

/* FX-15. What is not loaded yet counts as good: candidate_load asks for it. */
static bool refused(struct tx *tx, const struct execution *x) {
  bool is = false;
  bool resumes = x->attempt_state == FF_attempt_state_attempt_interrupted;
  return flow_refuses(tx, x, resumes, &is) == FF_OK && is;
}

/* Any number of granted runs is skipped (S-6): they stay in the index until their grants end, and stopping among them
 * would hide the runnable work after them. */
enum ff_rc candidate_head_fill(struct tx *tx, struct candidate_head *head) {
  int64_t now = tx_now(tx);
  while (!head->next && !head->ended) {
    const struct execution *x = NULL;
    TRY(candidate_head_read(tx, head, &x));
    bool granted = x && x->grant_expires_at > now;
    if (!x)
      head->ended = true;
    else if (!granted && !refused(tx, x))
      head->next = x;
    else if (!granted)
      head->ended = ++head->cancelling >= CANCELLING_MAX;
    head->passed += x && !head->next;
  }
  return FF_OK;
}

static void queues_foresee(struct candidates *c) {
  if (c->worker) worker_walk_foresee(c->worker);
  if (c->queues) queue_walk_foresee(c->queues);
  if (c->offered) queue_walk_foresee(c->offered);
}

static void candidates_expand(struct candidates *c) {
  queues_foresee(c);
  for (uint32_t i = 0; i < c->count; i++) {
    struct candidate_head *head = &c->heads[i];
    do {
      if (head->next && c->by_task) task_claim_prefetch(c->tx, head->next);
      head->next = NULL;
    } while (candidate_head_fill(c->tx, head) == FF_OK && !head->ended);
  }
}

/* The order of execution_eligible behind its prefix. */
bool candidate_runs_before(const struct execution *a, const struct execution *b) {
  if (a->priority != b->priority) return a->priority > b->priority;
  if (execution_rank_time(a) != execution_rank_time(b))
    return execution_rank_time(a) < execution_rank_time(b);
  if (a->created_at != b->created_at) return a->created_at < b->created_at;
  if (a->partition != b->partition && !a->tied_runs && !b->tied_runs)
    return a->partition < b->partition;
  return tied_runs_compare(a, b) < 0;
}

static enum ff_rc find_first(struct candidates *c, struct candidate_head **out) {
  struct candidate_head *best = NULL;
  *out = NULL;
  for (uint32_t i = 0; i < c->count; i++) {
    struct candidate_head *head = &c->heads[i];
    enum ff_rc rc = candidate_head_fill(c->tx, head);
    while (rc == FF_OK && head->next && was_returned(c, head->next)) {
      head->next = NULL;
      rc = candidate_head_fill(c->tx, head);
    }
    if (rc == FF_MISS) candidates_expand(c);
    if (rc != FF_OK) return rc;
    if (head->next && (!best || candidate_runs_before(head->next, best->next))) best = head;
  }
  *out = best;
  return FF_OK;
}

enum ff_rc candidates_next(struct candidates *c, const struct execution **out) {
  struct candidate_head *head;
  *out = NULL;
  TRY(find_first(c, &head));
  if (!head) return FF_OK;
  *out = head->next;
  head->next = NULL;
  c->latest_head = (uint32_t)(head - c->heads);
  if (!head->has_one_task) VEC_PUSH(tx_arena(c->tx), c->returned, *out);
  return FF_OK;
}

/* ---- what a claim needs beside the row ---- */

enum ff_rc candidate_load(struct tx *tx, const struct execution *x, bool task) {
  struct exec_id id = execution_id_of(x);
  struct ff_bytes ignored_payload;
  struct ff_resume_signals ignored_signals;
  uint64_t ignored_next;
  const struct grant *ignored_grant = NULL;
  struct ff_kept_steps ignored_steps;
  bool ignored_refusal = false;
  enum ff_rc worst = FF_OK;
  if (task) tx_note(view_payload(tx, x, &ignored_payload), &worst);
  if (task && x->step_count && (!x->steps_tracked || history_is_small(x)))
    tx_note(steps_bring(tx, x, &ignored_steps), &worst);
  if (task && execution_was_suspended(x))
    tx_note(suspension_signals(tx, id, x->attempt_index, 0, &ignored_signals, &ignored_next, NULL),
            &worst);
  if (x->grant_expires_at)
    tx_note(tx_get_grant(tx, EXECUTION_KEY(grant, id), &ignored_grant), &worst);
  tx_note(flow_refuses(tx, x, false, &ignored_refusal), &worst);
  return worst == FF_OK || worst == FF_MISS ? worst : FF_UNREADABLE;
}

void candidates_prefetch(struct candidates *c, bool tasks) {
  int64_t now = tx_now(c->tx);
  for (uint32_t i = 0; i < c->count; i++) {
    struct candidate_head *head = &c->heads[i];
    const struct execution *x = head->next;
    for (uint32_t seen = 0, large = 0; seen < PREFETCH_MAX && large < PREFETCH_LARGE; seen++) {
      if (x && x->grant_expires_at <= now) (void)!candidate_load(c->tx, x, tasks);
      large += x && tasks && execution_has_payload_record(x);
      x = candidate_head_foresee(head, TX_FORESEE_CLAIM);
      if (!x) break;
    }
  }
}

/* ---- admission ---- */

/* What is not loaded yet counts as good: the walk runs again once it is. */
static bool spoiled(const struct candidates *c, const struct execution *x) {
  return candidate_load(c->tx, x, c->tasks) == FF_UNREADABLE;
}

/* Before FF_MISS is handed up: what the judgement of those behind will read is asked for at once, and
 * more of them, so that the rounds do not grow with what is held back. */
static void want_more(struct candidates *c, bool rows) {
  int64_t now = tx_now(c->tx);
  for (uint32_t i = 0; i < c->count; i++) {
    struct candidate_head *head = &c->heads[i];
    struct candidate_head ahead = *head;
    const struct execution *x = head->next;
    for (uint32_t seen = 0; seen < PREFETCH_MAX; seen++) {
      if (x && x->grant_expires_at <= now) admission_want(&c->admission, x);
      if (x) task_claim_prefetch(c->tx, x);
      x = candidate_head_foresee(&ahead, TX_FORESEE_ADMISSION);
      if (!x) break;
    }
    if (rows && !head->ended) tx_scan_want(&ahead.scan, HELD_BACK_MAX);
  }
}

/* Who may not be claimed now is blocked and stays out of sight until that is
 * over; a member that was at work when its budget ended the flow ends as well. */
static enum ff_rc hold_back(struct candidates *c, const struct execution *x,
                            const struct verdict *v) {
  c->held_back++;
  bool cancelled = false;
  if (v->ends_flow) TRY(flow_cancel_deserted(c->tx, x, &cancelled));
  if (cancelled) return FF_OK;
  struct quota quota = quota_key(tx_config(c->tx), v->on);
  if (v->reason == FF_blocking_reason_waiting_for_quota)
    TRY(quota_waits(c->tx, &quota, v->until));
  return execution_block(c->tx, x, v->reason, v->on, v->detail);
}

/* in: the walk that found it, which goes on to other work; NULL when it is in no queue. */
static enum ff_rc refuse(struct candidates *c, const struct execution *x, struct queue_walk *in,
                         const struct verdict *v) {
  if (in && queue_budget_blocks_all(x, v)) return queue_budget_close(in, v->on);
  if (in) queue_walk_pass(in);
  return hold_back(c, x, v);
}

static enum ff_rc admit(struct candidates *c, const struct execution *x, struct queue_walk *in,
                        bool *admitted, struct ff_error *e) {
  struct verdict v;
  *admitted = true;
  if (admission_is_free(x)) return FF_OK;
  c->admission.tx = c->tx;
  enum ff_rc rc = admission_judge(&c->admission, x, &v, e);
  if (rc == FF_MISS && in && tx_hurried(c->tx)) {
    *admitted = false;
    in->cut = true;
    return FF_OK;
  }
  if (rc == FF_OK && v.admitted) rc = admission_enter(&c->admission, x, c->slot_check_at, &v);
  if (rc == FF_OK && !v.admitted) rc = refuse(c, x, in, &v);
  if (rc == FF_MISS) want_more(c, false);
  *admitted = v.admitted;
  return rc;
}

static enum ff_rc judge_by_task(struct candidates *c, const struct execution *x,
                                enum task_verdict *verdict) {
  enum ff_rc rc = task_claim_check(c->by_task, x, verdict);
  c->admission.tx = c->tx;
  if (rc == FF_MISS) want_more(c, false);
  if (rc == FF_MISS) return rc;
  if (rc != FF_OK) *verdict = TASK_SKIP; /* a task that cannot be read holds up no other */
  c->held_back += *verdict == TASK_CHANGED || *verdict == TASK_OUTDATED;
  return FF_OK;
}

/* Background work moves the rest of an outdated backlog, so that it doesn't delay the worker's other queues. */
static void skip_outdated(struct candidates *c, struct queue_walk *in) {
  bool has_moved_enough = c->by_task->outdated >= OUTDATED_RUNS_MAX;
  if (in && has_moved_enough) (void)queue_walk_pass_task(in);
  else if (in) queue_walk_pass(in);
  else if (c->worker && has_moved_enough) worker_walk_skip_line(c->worker);
}

/* What a dead worker had may have killed it. */
static enum ff_rc judge_death(struct candidates *c, const struct execution *x, enum trial *out) {
  *out = TRIAL_NONE;
  if (!c->tasks || !trial_is_needed(x) || c->waiting >= WAITING_MAX) return FF_OK;
  enum isolation_verdict verdict = ISOLATION_TAKE;
  TRY(trial_decide(c, x, out));
  if (*out == TRIAL_ALONE) TRY(isolation_decide(c->tx, c->isolation, x, c->in_company, &verdict));
  if (verdict != ISOLATION_TAKE) {
    struct declined_run declined = {c->by_task->declined, x};
    c->by_task->declined = arena_copy(tx_arena(c->tx), &declined, sizeof declined);
    *out = TRIAL_WAITS;
  }
  c->waiting += *out == TRIAL_WAITS;
  return FF_OK;
}

/* ---- work that names limits or a share, and work that does not ---- */

/* The first work in queues, and in which; NULL when there is none. */
static enum ff_rc first_queued(struct candidates *c, struct queue_walk **in,
                               const struct execution **out, struct queue_rank *rank) {
  struct queue_walk *walks[] = {c->queues, c->offered};
  enum ff_rc worst = FF_OK;
  *out = NULL;
  for (size_t i = 0; i < ARRAY_LEN(walks); i++) {
    const struct execution *x = NULL;
    struct queue_rank found;
    enum ff_rc rc = walks[i] ? queue_walk_first(walks[i], &x, &found) : FF_OK;
    if (rc != FF_OK && worst != FF_MISS) worst = rc;
    c->cut |= walks[i] && walks[i]->cut;
    if (!x || (*out && !queue_rank_before(found, *rank))) continue;
    *in = walks[i];
    *out = x;
    *rank = found;
  }
  return worst;
}

/* *in NULL: it names neither limits nor a share; their share takes its turn like the others. */
static enum ff_rc next_of_lane(struct candidates *c, const struct execution **out,
                               struct queue_walk **in) {
  struct queue_rank first, rank = {0};
  const struct execution *x = NULL;
  struct queue_walk *queues = NULL;
  struct candidate_head *head;
  *in = NULL;
  if (c->worker) return worker_walk_next(c->worker, out, in);
  if (!c->queues && !c->offered) return candidates_next(c, out);
  enum ff_rc rc = first_queued(c, &queues, &x, &first);
  TRY(find_first(c, &head));
  TRY(rc);
  if (c->cut) return FF_OK; /* what comes first is not known */
  if (head) {
    rank = (struct queue_rank){.priority = head->next->priority,
                               .created_at = head->next->created_at};
    TRY(share_turn(c->tx, head->next->lane_id, TEXT_LIT(""), &rank.turn));
  }
  if (!x || (head && queue_rank_before(rank, first))) return candidates_next(c, out);
  *in = queues;
  *out = x;
  return FF_OK;
}

void candidates_foresee(struct candidates *c) {
  struct queue_walk *in;
  const struct execution *x;
  struct queue_rank rank;
  (void)!first_queued(c, &in, &x, &rank);
  candidates_expand(c);
}

/* Whose turn comes next follows from who is served. */
static enum ff_rc serve(struct candidates *c, const struct execution *x, struct queue_walk *in) {
  int64_t ignored;
  if (c->worker) TRY(worker_walk_take(c->worker));
  if (in && c->pass) claim_pass_note_chosen(c->pass, c->tx, x);
  if (in) return c->tasks ? queue_walk_dequeue(in) : queue_walk_take(in);
  bool turns = c->worker ? c->worker->has_shares : c->queues || c->offered;
  return turns ? share_served(c->tx, x->lane_id, TEXT_LIT(""), &ignored) : FF_OK;
}

static enum ff_rc skip_if_hidden(struct candidates *c, const struct execution *x,
                                 struct queue_walk *in, bool *skipped) {
  bool allowed = false;
  enum ff_rc rc = access_may_claim(c->tx, x, &allowed);
  if (rc == FF_MISS) return rc;
  *skipped = !allowed;
  c->hidden += *skipped;
  if (!*skipped || !in) return FF_OK;
  /* Runs without a queue differ if their task has moved to another queue. */
  if (x->kind_offer && caller_allows_task(tx_caller(c->tx), x->execution_kind)) queue_walk_pass(in);
  else queue_walk_pass_task(in);
  return FF_OK;
}

static enum ff_rc next_admitted(struct candidates *c, const struct execution **out,
                                struct ff_error *e) {
  for (;;) {
    struct queue_walk *in = NULL;
    bool admitted = false;
    *out = NULL;
    c->cut = c->held_back >= HELD_BACK_MAX;
    if (c->cut || !task_claim_has_room(c->by_task) || c->hidden > c->hidden_max) return FF_OK;
    enum ff_rc rc = next_of_lane(c, out, &in);
    if (rc == FF_MISS && c->held_back) want_more(c, true);
    if (rc != FF_OK) return rc;
    if (!*out) return FF_OK;
    bool skipped = false;
    if (c->hidden_max) TRY(skip_if_hidden(c, *out, in, &skipped));
    if (!skipped && in && c->pass) TRY(claim_pass_filter(c->pass, in, *out, &skipped));
    if (skipped) continue;
    enum trial trial = TRIAL_NONE;
    bool good = !spoiled(c, *out);
    if (good && expiry_has_passed(c->tx, *out)) {
      TRY(expiry_dequeue(c->tx, *out));
      c->held_back++;
      good = false;
    }
    enum task_verdict verdict = TASK_SKIP;
    if (good) TRY(judge_by_task(c, *out, &verdict));
    if (verdict == TASK_PAUSED_RUN) TRY(skip_paused(c, *out, in));
    if (verdict == TASK_OUTDATED) skip_outdated(c, in);
    if (verdict == TASK_PAUSED_RUN || verdict == TASK_OUTDATED) continue;
    good = verdict == TASK_TAKE;
    if (good) TRY(judge_death(c, *out, &trial));
    c->alone = trial == TRIAL_ALONE;
    if (c->alone && c->in_company) *out = NULL;
    if (trial == TRIAL_WAITS && c->isolation->is_draining) *out = NULL;
    if (!*out) return FF_OK;
    if (good && trial != TRIAL_WAITS)
      TRY(admit(c, *out, in, &admitted, e));
    else if (in && !c->by_task->slots &&
             !task_claim_fills_batch(c->by_task, (*out)->execution_kind))
      queue_walk_pass_task(in);
    else if (in)
      queue_walk_pass(in);
    if (admitted) return serve(c, *out, in);
  }
}

enum ff_rc candidates_next_admitted(struct candidates *c, const struct execution **out,
                                    struct ff_error *e) {
  enum ff_rc rc = next_admitted(c, out, e);
  if (rc == FF_MISS) queues_foresee(c);
  return rc;
}
