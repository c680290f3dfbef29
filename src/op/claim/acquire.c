/*
 * acquire: the one core of claim, claim_task, claim_tasks and complete_and_claim.
 * Takes up to `max` leases over the given lanes and answers them as tasks.
 *
 * Three passes in one run: choose (reads), load what the chosen still need, claim (writes). So a
 * missing record costs one round for all of them, and nothing is staged before everything is there.
 */
#include "base/lines.h"
#include "op/access/access.h"
#include "op/tx/answers.h"
#include "op/claim/candidates.h"
#include "op/claim/isolation.h"
#include "op/claim/trial.h"
#include "op/claim/view_task.h"
#include "op/claim/worker_walk.h"
#include "op/tx/contention.h"
#include "op/execution/inherited.h"
#include "op/invocation/history.h"
#include "op/message/message.h"
#include "op/signal/suspension.h"
#include "op/step/step.h"
#include "op/step/undo.h"

enum {
  LANES_MAX = 64,
  KINDS_MAX = 1000,
  OF_WORKER_MAX = 10000, /* lanes, and kinds, of a claim through the worker protocol */
  KIND_MAX_BYTES = 256,
  TASKS_MAX = 1000,
  HIDDEN_MAX = 1000, /* runs of other tasks that a limited caller skips in a queue */
  BYTES_MAX = 16 << 20, /* of large payloads and of signals; one more than that ends a claim */
  BATCH_BYTES_MAX = 64 << 20, /* of all claims of a batch; over it each gets one */
  PAYLOAD_UNKNOWN = 1 << 20,  /* so large each is taken to be before any was loaded; */
  SIGNALS_UNKNOWN = 64 << 10, /* and those of a task, most of which have none or one */
  REPEATS_PASSED_MAX = 256    /* foreign or dead leases under one request id */
};

/* How a limited caller gets past the runs of other tasks in a shared queue. */
struct search_plan {
  uint32_t hidden_max; /* runs to skip in each queue; 0 for an unlimited caller */
  bool by_task;        /* use the index by task instead of walking the queue `default` */
};

struct chosen {
  struct search_plan plan;
  bool obstructed; /* a walk gave up among runs that the caller cannot see */
  const struct execution **items;
  const struct claim_batch **batches; /* of each item; NULL unless the claim takes batches */
  uint32_t count;
  struct task_claim by_task;
  struct isolation_claim isolation;
  struct claim_pass *pass;
  struct worker_walk *worker;
  struct candidates *walks; /* those used, NULL for a repeat */
  size_t walk_count;
  bool cut;                /* a walk ended early: there may be more */
  bool alone;              /* the only one must run alone */
  bool in_queues;          /* of limits and shares */
  size_t bytes;            /* of payloads with records of their own, and of signals */
  uint32_t known, unknown; /* payloads that are loaded, and those to come */
};

static enum ff_rc acquire_prepare(const struct op_config *config, const void *args, void *prep,
                                  struct arena *arena, struct ff_error *e) {
  const struct acquire_args *a = args;
  (void)config;
  int lanes_max = a->batches ? OF_WORKER_MAX : LANES_MAX;
  int kinds_max = a->batches ? OF_WORKER_MAX : KINDS_MAX;
  if (a->lane_ids.count < 1 || a->lane_ids.count > (size_t)lanes_max)
    return error_field(e, FF_CODE_invalid_input, "lane_ids", "must list 1 to %d queues, got %zu",
                       lanes_max, a->lane_ids.count);
  for (size_t i = 0; i < a->lane_ids.count; i++)
    TRY(lane_check(a->lane_ids.items[i], a->lane_ids.count == 1 ? "lane_id" : "lane_ids", e));
  if (a->kinds.count > (size_t)kinds_max)
    return error_field(e, FF_CODE_invalid_input, "kinds", "must list at most %d tasks, got %zu",
                       kinds_max, a->kinds.count);
  for (size_t i = 0; i < a->kinds.count; i++)
    TRY(text_check(a->kinds.items[i], "kinds", KIND_MAX_BYTES, e));
  TRY(worker_id_check(a->worker_id, "worker_id", e));
  TRY(worker_id_check(a->worker_instance_id, "worker_instance_id", e));
  if (a->lease_ttl_ms < 1 || a->lease_ttl_ms > UINT32_MAX)
    return error_field(e, FF_CODE_invalid_input, "lease_ttl_ms", "must be 1 to %u, got %llu",
                       UINT32_MAX, (unsigned long long)a->lease_ttl_ms);
  TRY(text_check(a->request_id, "request_id", REQUEST_ID_MAX_BYTES, e));
  if (a->max < 1 || a->max > TASKS_MAX)
    return error_field(e, FF_CODE_invalid_input, "max", "must be 1 to %d, got %llu", TASKS_MAX,
                       (unsigned long long)a->max);
  if (a->batches) *(struct claim_names *)prep = claim_names_prepare(a, arena);
  return FF_OK;
}

static struct execution request_key(const struct acquire_args *a) {
  return (struct execution){.claim_request_id = a->request_id};
}

static void declare_eligible(struct declare *d, const struct acquire_args *a,
                             const struct claim_names *names) {
  declare_claim(d, (uint32_t)a->max);
  if (a->batches) {
    worker_walk_declare(d, a, names);
    return;
  }
  for (size_t i = 0; i < a->lane_ids.count; i++)
    candidates_declare(d, a->lane_ids.items[i], &a->capabilities, a->max);
  candidates_declare_kinds(d, a->kinds, &a->capabilities, a->max);
  task_claim_declare(d, a->kinds);
}

static void acquire_declare(struct declare *d, const void *args, const void *prep) {
  const struct acquire_args *a = args;
  if (!a->only_repeats) declare_eligible(d, a, prep);
  if (!text_nonempty(a->request_id)) return;
  struct execution from = request_key(a);
  declare_scan(d, INDEX_execution_claim_request, &from, false, a->max);
}

/* ---- choose ---- */

static uint32_t most_tasks(const struct acquire_args *a) { return a->batches ? TASKS_MAX : a->max; }

static size_t lane_place(const struct acquire_args *a, const struct execution *x) {
  size_t i = 0;
  while (i < a->lane_ids.count && !text_equal(a->lane_ids.items[i], x->lane_id)) i++;
  return i == a->lane_ids.count && x->kind_offer ? 0 : i; /* with the first lane's */
}

/* Puts x where the first answer had it: lanes as given, then in claim order. */
static void insert_claimed(const struct acquire_args *a, struct chosen *out,
                           const struct execution *x) {
  uint32_t at = out->count++;
  for (; at > 0; at--) {
    const struct execution *before = out->items[at - 1];
    size_t place = lane_place(a, x), its = lane_place(a, before);
    if (place > its || (place == its && !candidate_runs_before(x, before))) break;
    out->items[at] = before;
  }
  out->items[at] = x;
}

/* What this very request has claimed already (OP-8): leases that still live and are its own. */
static enum ff_rc choose_claimed(struct tx *tx, const struct acquire_args *a, struct chosen *out) {
  struct execution from = request_key(a);
  struct tx_scan scan;
  TRY(tx_scan_open(tx, INDEX_execution_claim_request, &from, false, a->max, &scan));
  for (uint32_t passed = 0; out->count < most_tasks(a) && passed < REPEATS_PASSED_MAX;) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    if (!record) break;
    const struct execution *x = record;
    if (x->ownership_state == FF_ownership_state_leased && !lease_is_over(tx, x) &&
        text_equal(x->worker_instance_id, a->worker_instance_id) && access_sees_run(tx, x))
      insert_claimed(a, out, x);
    else
      passed++;
  }
  return FF_OK;
}

static bool has_repeated_lanes(struct arena *arena, struct ff_strs lanes) {
  if (lanes.count == 1) return false;
  struct ff_str *copy = arena_copy(arena, lanes.items, lanes.count * sizeof *copy);
  return names_sort_unique(copy, lanes.count).count < lanes.count;
}

static bool lane_seen_before(const struct acquire_args *a, size_t index) {
  for (size_t i = 0; i < index; i++)
    if (text_equal(a->lane_ids.items[i], a->lane_ids.items[index])) return true;
  return false;
}

/* Who asks for the lane without which it was submitted finds it there. */
static bool asks_for_default(const struct acquire_args *a) {
  size_t i = 0;
  while (i < a->lane_ids.count && !text_equal_c(a->lane_ids.items[i], "default")) i++;
  return i < a->lane_ids.count;
}

/* All walks are opened before any is used, so that what they begin with loads in one round. */
static enum ff_rc open_walks(struct tx *tx, const struct acquire_args *a, struct candidates *walks,
                             size_t *count, struct chosen *out) {
  struct let_in **let_in = ARENA_NEW(tx_arena(tx), struct let_in *);
  bool missing = false, repeats = has_repeated_lanes(tx_arena(tx), a->lane_ids);
  for (size_t i = 0; i < a->lane_ids.count; i++) {
    if (repeats && lane_seen_before(a, i)) continue;
    struct ff_str lane = a->lane_ids.items[i];
    struct candidates *walk = &walks[(*count)++];
    enum ff_rc rc = FF_OK;
    if (out->plan.by_task && text_equal_c(lane, "default"))
      *walk = (struct candidates){.tx = tx, .expect = a->max};
    else rc = candidates_open(tx, lane, a->capabilities, a->max, let_in, walk);
    walk->hidden_max = out->plan.hidden_max;
    walk->tasks = true;
    walk->apart = a->apart;
    out->in_queues |= walk->queues != NULL;
    if (rc == FF_UNREADABLE && a->lane_ids.count > 1) continue; /* the other lanes give work */
    if (rc == FF_MISS)
      missing = true;
    else if (rc != FF_OK)
      return rc;
  }
  struct ff_strs kinds = {0};
  if (out->plan.by_task || !asks_for_default(a))
    TRY(task_claim_kinds(tx, a->lane_ids, a->kinds, &kinds));
  if (out->plan.hidden_max) kinds = access_filter_tasks(tx, kinds);
  if (!kinds.count) return missing ? FF_MISS : FF_OK;
  enum ff_rc rc = candidates_add_kinds(tx, kinds, a->capabilities, let_in, &walks[0]);
  return rc == FF_OK && missing ? FF_MISS : rc;
}

/* What its answer holds beside the row: a large payload, and signals. */
static void weigh_payload(struct tx *tx, struct chosen *out, const struct execution *x) {
  struct ff_bytes payload = {0};
  bool loaded = view_payload(tx, x, &payload) == FF_OK;
  out->bytes += payload.len;
  out->known += loaded;
  out->unknown += !loaded;
}

static void weigh_signals(struct tx *tx, struct chosen *out, const struct execution *x) {
  struct ff_resume_signals signals = {0};
  uint64_t next;
  bool loaded = suspension_signals(tx, execution_id_of(x), x->attempt_index, 0, &signals, &next,
                                   NULL) == FF_OK;
  out->bytes += loaded ? 0 : SIGNALS_UNKNOWN;
  for (size_t i = 0; i < signals.count; i++) out->bytes += signals.items[i].payload.len;
}

static void choose(struct tx *tx, struct chosen *out, const struct execution *x) {
  const struct claim_batch *batch = task_claim_take(&out->by_task, x);
  if (out->batches) out->batches[out->count] = batch;
  out->items[out->count++] = x;
  if (execution_has_payload_record(x)) weigh_payload(tx, out, x);
  if (execution_was_suspended(x)) weigh_signals(tx, out, x);
}

static bool room_for_more(const struct tx *tx, const struct chosen *out) {
  size_t each = out->known ? out->bytes / out->known : PAYLOAD_UNKNOWN;
  size_t bytes = out->bytes + out->unknown * each;
  if (out->isolation.is_draining) return false;
  return !out->alone && task_claim_has_room(&out->by_task) && bytes <= BYTES_MAX &&
         (!bytes || tx_answered(tx) + bytes <= BATCH_BYTES_MAX);
}

static enum ff_rc choose_from_walk(struct tx *tx, struct candidates *walk, struct chosen *out,
                                   struct ff_error *e) {
  while (room_for_more(tx, out)) {
    const struct execution *x = NULL;
    walk->isolation = &out->isolation;
    walk->in_company = out->count > 0;
    TRY(candidates_next_admitted(walk, &x, e));
    if (!x) break;
    choose(tx, out, x);
    out->alone = walk->alone;
  }
  out->cut |= walk->cut || out->by_task.moved;
  return FF_OK;
}

static void begin_choosing(struct tx *tx, const struct acquire_args *a, struct chosen *out) {
  out->by_task = (struct task_claim){.tx = tx,
                                     .worker_instance_id = a->worker_instance_id,
                                     .slots = a->max,
                                     .takes_batches = a->batches && !a->no_batches};
  out->isolation.args = a;
  if (a->batches) out->batches = arena_alloc(tx_arena(tx), TASKS_MAX * sizeof *out->batches);
}

/* A worker has one walk for all its queues. */
static enum ff_rc choose_for_worker(struct tx *tx, const struct acquire_args *a,
                                    const struct claim_names *names, struct chosen *out,
                                    struct ff_error *e) {
  struct candidates *walk = out->walks = ARENA_NEW(tx_arena(tx), struct candidates);
  *walk = (struct candidates){.tx = tx,
                              .expect = a->max,
                              .tasks = true,
                              .apart = a->apart || a->own_processes,
                              .by_task = &out->by_task,
                              .pass = out->pass,
                              .hidden_max = caller_is_limited(tx_caller(tx)) ? HIDDEN_MAX : 0};
  out->walk_count = 1;
  begin_choosing(tx, a, out);
  TRY(worker_walk_open(walk, claim_scope_of(tx_declare(tx), a, names)));
  out->worker = walk->worker;
  enum ff_rc rc = choose_from_walk(tx, walk, out, e);
  for (uint32_t i = 0; i < out->worker->sources.count; i++)
    out->in_queues |= out->worker->sources.items[i].tree != NULL;
  return rc;
}

static enum ff_rc choose_from_lanes(struct tx *tx, const struct acquire_args *a, struct chosen *out,
                                    struct ff_error *e) {
  struct candidates *walks = ARENA_ARRAY(tx_arena(tx), struct candidates, a->lane_ids.count);
  uint32_t hidden_max = out->plan.hidden_max;
  size_t count = 0;
  TRY(open_walks(tx, a, walks, &count, out));
  out->walks = walks;
  begin_choosing(tx, a, out);
  for (size_t i = 0; i < count; i++) {
    walks[i].by_task = &out->by_task;
    walks[i].pass = out->pass;
  }
  for (size_t i = 0; i < count && room_for_more(tx, out); i++) {
    out->walk_count = i + 1;
    enum ff_rc rc = choose_from_walk(tx, &walks[i], out, e);
    if (rc == FF_MISS)
      for (size_t later = i + 1; later < count; later++) candidates_foresee(&walks[later]);
    if (rc != FF_OK) return rc;
    out->obstructed |= walks[i].hidden > (walks[i].cut && !walks[i].held_back ? 0 : hidden_max);
  }
  return FF_OK;
}

/* The index by task reaches past any backlog, but it has only the runs that were submitted without a queue. */
static enum ff_rc choose_within_limits(struct tx *tx, const struct acquire_args *a,
                                       struct chosen *out, struct ff_error *e) {
  static const struct search_plan plans[] = {{64, false}, {64, true}, {HIDDEN_MAX, false}};
  for (size_t i = 0; i < ARRAY_LEN(plans); i++) {
    if (i) tx_discard(tx);
    *out = (struct chosen){.plan = plans[i], .items = out->items, .pass = out->pass};
    TRY(choose_from_lanes(tx, a, out, e));
    bool is_final = !out->obstructed && (!plans[i].by_task || out->cut);
    if (out->count || is_final || out->isolation.is_draining) break;
  }
  return FF_OK;
}

static bool same_texts(struct ff_strs a, struct ff_strs b) {
  size_t i = 0;
  if (a.count != b.count) return false;
  while (i < a.count && text_equal(a.items[i], b.items[i])) i++;
  return i == a.count;
}

static bool is_equivalent(const void *args, const void *other) {
  const struct acquire_args *a = args, *b = other;
  return same_texts(a->lane_ids, b->lane_ids) && same_texts(a->kinds, b->kinds) &&
         text_equal(a->capabilities, b->capabilities) && a->batches == b->batches;
}

struct choice {
  struct tx *tx;
  const struct acquire_args *args;
  const struct claim_names *names;
  struct chosen *chosen;
  struct ff_error *error;
};

/* Queues are gone through by one claim after the other. The first of a batch that misses something there asks for all
 * that look for the same, and these need not find out for themselves. */
static enum ff_rc choose_once(void *user, struct claim_pass *pass) {
  const struct choice *c = user;
  const void *first = tx_missed_first(c->tx);
  if (first && is_equivalent(first, c->args)) return FF_MISS;
  *c->chosen = (struct chosen){.items = c->chosen->items, .pass = pass};
  enum ff_rc rc;
  if (c->args->batches) rc = choose_for_worker(c->tx, c->args, c->names, c->chosen, c->error);
  else if (caller_is_limited(tx_caller(c->tx)))
    rc = choose_within_limits(c->tx, c->args, c->chosen, c->error);
  else rc = choose_from_lanes(c->tx, c->args, c->chosen, c->error);
  if (rc == FF_MISS && c->chosen->in_queues) tx_misses_first(c->tx, c->args);
  if (pass) pass->found = c->chosen->count || c->chosen->cut;
  return rc;
}

static void add_spares(void *user, struct claim_pass *pass, uint32_t total) {
  const struct choice *c = user;
  const struct worker_walk *worker = c->chosen->worker;
  for (uint32_t i = 0; worker && i < worker->sources.count; i++)
    claim_pass_add_spares(pass, worker->sources.items[i].tree, total);
  for (size_t i = 0; !worker && i < c->args->lane_ids.count; i++) {
    claim_pass_add_spares(pass, c->chosen->walks[i].queues, total);
    claim_pass_add_spares(pass, c->chosen->walks[i].offered, total);
  }
}

static enum ff_rc choose_eligible(struct tx *tx, const struct acquire_args *a,
                                  const struct claim_names *names, struct chosen *out,
                                  struct ff_error *e) {
  struct claimant claim = {.user = &(struct choice){tx, a, names, out, e},
                           .args = a,
                           .max = (uint32_t)a->max,
                           .is_equivalent = is_equivalent,
                           .choose = choose_once,
                           .add_spares = add_spares};
  out->isolation.args = a;
  out->isolation.is_draining = a->drain == DRAIN_ELSEWHERE;
  if (a->drain == DRAIN_HERE) TRY(isolation_check_drain(tx, &out->isolation));
  if (out->isolation.is_draining) return FF_OK;
  TRY(claim_choose_reserved(tx, &claim));
  if (!out->isolation.fleet) return FF_OK;
  return isolation_save(tx, &out->isolation, out->alone ? out->items[0] : NULL);
}

/* ---- load ---- */

/* Only a repeat can meet something spoiled here; showing it says what. */
static enum ff_rc load(struct tx *tx, const struct chosen *chosen) {
  bool missing = false;
  for (uint32_t i = 0; i < chosen->count; i++)
    if (candidate_load(tx, chosen->items[i], true) == FF_MISS) missing = true;
  if (!missing) return FF_OK;
  for (size_t i = 0; i < chosen->walk_count; i++) candidates_prefetch(&chosen->walks[i], true);
  return FF_MISS;
}

/* ---- claim ---- */

static enum ff_rc claim_one(struct tx *tx, const struct acquire_args *a,
                            const struct execution *read, const struct claim_batch *batch,
                            struct ff_task *task, uint64_t *next_signal, struct ff_error *e) {
  struct execution *x = tx_edit_execution(tx, read);
  if (x->grant_expires_at) TRY(grant_drop(tx, x));
  struct lease_grant lease = {
      .lease_id = tx_mint_uuid(tx),
      .worker_id = a->worker_id,
      .worker_instance_id = a->worker_instance_id,
      .request_id = text_nonempty(a->request_id) ? a->request_id : (struct ff_str){0},
      .ttl_ms = a->lease_ttl_ms};
  if (execution_resumes(x))
    lease_claim_resumed(tx, x, &(struct resumed_claim){.lease = lease});
  else
    lease_claim_fresh(tx, x, &(struct fresh_claim){.lease = lease, .attempt_id = tx_mint_uuid(tx)});
  /* Without a request ID, nothing else shows that the run has an ordinary worker (begin_again.c). */
  if (x->generation && !lease.request_id.len) x->inherited |= INHERITS_CLAIM_ORDER;
  x->batch_number = batch ? batch->number : 0;
  x->batch_size = batch ? batch->size : 0;
  return view_task(tx, x, a->lease_ttl_ms, task, next_signal, e);
}

/* What a claim has to tell beside its tasks. */
static enum ff_rc bring_kept(struct tx *tx, const struct chosen *chosen,
                             const uint64_t *next_signals, struct ff_kept_lists *out) {
  struct ff_kept_steps *items = NULL;
  for (uint32_t i = 0; i < chosen->count; i++) {
    if (!chosen->alone && !next_signals[i] && !steps_are_kept(chosen->items[i])) continue;
    if (!items) items = ARENA_ARRAY(tx_arena(tx), struct ff_kept_steps, chosen->count);
    out->items = items;
    TRY(steps_bring(tx, chosen->items[i], &items[out->count]));
    items[out->count++].next_signal = next_signals[i];
  }
  if (!chosen->alone) return FF_OK;
  items[0].alone_ms = TRIAL_MS;
  items[0].deaths = chosen->items[0]->lease_reclaim_count;
  return FF_OK;
}

static enum ff_rc acquire_run(struct tx *tx, const void *args, const void *prep, void *result,
                              struct ff_error *e) {
  const struct acquire_args *a = args;
  struct acquire_result *r = result;
  struct chosen chosen = {.items = arena_alloc(tx_arena(tx), most_tasks(a) * sizeof *chosen.items)};
  if (text_nonempty(a->request_id)) TRY(choose_claimed(tx, a, &chosen));
  bool repeated = chosen.count > 0;
  if (!repeated && a->only_repeats) return FF_OK;
  if (!repeated)
    TRY(choose_eligible(tx, a, prep, &chosen, e));
  else if (chosen.count == 1)
    TRY(trial_is_on(tx, chosen.items[0], &chosen.alone));
  r->more = chosen.cut;
  r->is_draining = chosen.isolation.is_draining;
  r->awaits_idle_worker =
      (r->is_draining && !chosen.isolation.yields_to_sibling) || chosen.isolation.has_left_run;
  r->declined = chosen.by_task.declined;
  if (chosen.worker) {
    r->notes = worker_walk_finish(chosen.worker);
    r->only_tasks = chosen.worker->only_tasks;
  }
  if (chosen.count == 0) return FF_OK;
  TRY(load(tx, &chosen));

  struct ff_task *tasks = arena_alloc(tx_arena(tx), sizeof *tasks * chosen.count);
  uint64_t *next_signals = ARENA_ARRAY(tx_arena(tx), uint64_t, chosen.count);
  for (uint32_t i = 0; i < chosen.count; i++) {
    if (repeated)
      TRY(view_task(tx, chosen.items[i], a->lease_ttl_ms, &tasks[i], &next_signals[i], e));
    else
      TRY(claim_one(tx, a, chosen.items[i], chosen.batches ? chosen.batches[i] : NULL, &tasks[i],
                    &next_signals[i], e));
  }
  r->tasks = (struct ff_tasks){tasks, chosen.count};
  tx_answers(tx, chosen.bytes);
  if (chosen.alone && !repeated) TRY(trial_begin(tx, chosen.items[0]));
  if (!a->invocations) return bring_kept(tx, &chosen, next_signals, &r->kept);
  bool is_isolated = chosen.alone && chosen.items[0] != chosen.isolation.overdue;
  if (a->own_processes && chosen.items[0]->lease_reclaim_count < 2) is_isolated = false;
  return invocations_view(tx, chosen.items, r->tasks, is_isolated ? TRIAL_MS : 0, &r->runs);
}

const struct op_code op_code_acquire = {sizeof(struct claim_names), acquire_prepare,
                                        acquire_declare, acquire_run};
