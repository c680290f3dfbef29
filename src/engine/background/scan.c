/*
 * Due-time work: one index, one loop. The names of the scanners are labels on what falls due.
 *
 * Every item is an operation of its own that re-checks its condition, so doing it twice or late is
 * harmless (BG-2, BG-3).
 */
#include "engine/background/scan.h"

#include "engine/background/poll.h"
#include "engine/background/scan_budget.h"
#include "engine/background/scan_flow.h"
#include "engine/background/scan_quota.h"
#include "engine/background/scan_submission.h"
#include "engine/common/clock.h"
#include "engine/common/log.h"
#include "engine/composite/erase.h"
#include "engine/executor/audit.h"
#include "engine/executor/executor.h"
#include "engine/executor/internal.h"
#include "engine/executor/read.h"
#include "engine/executor/service_calls.h"
#include "engine/executor/settings.h"
#include "engine/executor/state.h"
#include "engine/unreadable.h"
#include "store/calls.h"

#define SCAN_BATCH 256
#define SCAN_ROUNDS 20
#define WAKE_AT_ONCE 1000
#define WAKE_LOTS 16 /* then others get their turn on the service thread */
#define PAUSE_MS 1000 /* before what failed is tried again */
#define REST_MS 5000 /* of a scanner whose writes are refused */
#define PURGE_REST_MS 5000 /* after expired runs were deleted, so that the next ones share a commit */
#define FULL_SCAN_EVERY_MS 60000 /* while the store keeps dead rows, and other scans skip the past */

struct due_scan {
  _Atomic int64_t ours_from; /* earlier due times are handled, or belong to scanners that are disabled here */
  int64_t next_full_scan;    /* only the poll uses it */
  _Atomic int64_t rests_until[SCANNER_COUNT]; /* after the store has rejected its writes */
};

const struct module due_scan_module = {.state_size = sizeof(struct due_scan)};

static enum scanner_id scanner_of(enum due_kind kind) {
  switch (kind) {
    case DUE_STEP_TIMER:
    case DUE_PROMOTE: return SCANNER_PROMOTE;
    case DUE_LEASE_EXPIRY: return SCANNER_LEASE;
    case DUE_ATTEMPT_TIMEOUT: return SCANNER_TIMEOUT;
    case DUE_DEADLINE: return SCANNER_DEADLINE;
    case DUE_AUTO_RECLAIM: return SCANNER_RECLAIM;
    case DUE_SUSPENSION: return SCANNER_SUSPENSION;
    case DUE_WAITPOINT: return SCANNER_WAITPOINT;
    case DUE_RECHECK:
    case DUE_GRANT: return SCANNER_UNBLOCK;
    case DUE_CHILDREN: return SCANNER_SIBLINGS;
    case DUE_PURGE:
    case DUE_STALE:
    case DUE_NONE: break;
  }
  return SCANNER_PURGE;
}

/* The kinds that are left to others by who runs these. */
static uint32_t kinds_without(uint32_t scanners) {
  uint32_t kinds = 0;
  for (int kind = DUE_PROMOTE; kind < DUE_STALE; kind++)
    if (!(scanners & SCANNER_BIT(scanner_of((enum due_kind)kind)))) kinds |= 1u << kind;
  return kinds;
}

int64_t scan_next(const struct engine *e) { return atomic_load(&e->due->next_due); }

static struct request *request_for(struct engine *e, struct call *call,
                                   const struct due_item *item) {
  struct arena *a = &call->arena;
  struct ff_id id;
  exec_id_format(item->execution, &id);
  struct ff_str text = arena_text(a, ff_text(id.text));
  if (item->kind == DUE_PROMOTE) {
    struct ff_promote_delayed_args *args = ARENA_NEW(a, struct ff_promote_delayed_args);
    *args = (struct ff_promote_delayed_args){sizeof *args, text};
    return call_request(e, call, OP_promote_delayed, args);
  }
  if (item->kind == DUE_LEASE_EXPIRY) {
    struct ff_mark_lease_expired_if_due_args *args =
        ARENA_NEW(a, struct ff_mark_lease_expired_if_due_args);
    *args = (struct ff_mark_lease_expired_if_due_args){sizeof *args, text};
    return call_request(e, call, OP_mark_lease_expired_if_due, args);
  }
  if (item->kind == DUE_AUTO_RECLAIM) {
    struct ff_auto_reclaim_args *args = ARENA_NEW(a, struct ff_auto_reclaim_args);
    *args = (struct ff_auto_reclaim_args){sizeof *args, text};
    return call_request(e, call, OP_auto_reclaim, args);
  }
  if (item->kind == DUE_PURGE) {
    struct purge_execution_args *args = ARENA_NEW(a, struct purge_execution_args);
    *args = (struct purge_execution_args){sizeof *args, item->execution, -1, true};
    return call_request(e, call, OP_purge_execution, args);
  }
  if (item->kind == DUE_SUSPENSION) {
    struct ff_expire_suspension_args *args = ARENA_NEW(a, struct ff_expire_suspension_args);
    *args = (struct ff_expire_suspension_args){sizeof *args, text};
    return call_request(e, call, OP_expire_suspension, args);
  }
  if (item->kind == DUE_WAITPOINT) {
    struct expire_waitpoints_args *args = ARENA_NEW(a, struct expire_waitpoints_args);
    *args = (struct expire_waitpoints_args){sizeof *args, item->execution};
    return call_request(e, call, OP_expire_waitpoints, args);
  }
  if (item->kind == DUE_RECHECK) {
    struct recheck_blocked_args *args = ARENA_NEW(a, struct recheck_blocked_args);
    *args = (struct recheck_blocked_args){sizeof *args, item->execution};
    return call_request(e, call, OP_recheck_blocked, args);
  }
  if (item->kind == DUE_CHILDREN) {
    struct cancel_children_args *args = ARENA_NEW(a, struct cancel_children_args);
    *args = (struct cancel_children_args){sizeof *args, item->execution};
    return call_request(e, call, OP_cancel_children, args);
  }
  if (item->kind == DUE_STEP_TIMER) {
    struct fire_step_timers_args *args = ARENA_NEW(a, struct fire_step_timers_args);
    *args = (struct fire_step_timers_args){sizeof *args, item->execution};
    return call_request(e, call, OP_fire_step_timers, args);
  }
  if (item->kind == DUE_STALE || item->kind == DUE_GRANT) {
    struct refresh_due_args *args = ARENA_NEW(a, struct refresh_due_args);
    *args = (struct refresh_due_args){sizeof *args, item->execution};
    return call_request(e, call, OP_refresh_due, args);
  }
  struct ff_expire_execution_args *args = ARENA_NEW(a, struct ff_expire_execution_args);
  *args = (struct ff_expire_execution_args){sizeof *args, text,
                                            item->kind == DUE_DEADLINE
                                                ? FF_expire_phase_execution_deadline
                                                : FF_expire_phase_attempt_timeout};
  return call_request(e, call, OP_expire_execution, args);
}

/* What the store refuses of one it refuses of all, mostly: its scanner pauses, which is said once. */
static bool begins_rest(struct engine *e, const struct due_item *item,
                        const struct ff_error *error) {
  _Atomic int64_t *rests_until = &modules_of(e)->due_scan->rests_until[scanner_of(item->kind)];
  int64_t now = store_now(e);
  /* Else it did not answer, or one row is bad. */
  if (store_classify(e->store, error) == STORE_FAILURE_UNSPECIFIED) return true;
  if (*rests_until > now) return false;
  *rests_until = now + REST_MS;
  return true;
}

/* A row that is spoiled stays so: it is said once, not every second. */
static void log_item(struct engine *e, const struct due_item *item, const struct ff_error *error) {
  struct ff_id id;
  if (!begins_rest(e, item, error)) return;
  uint64_t salt = hash_fnv1a64(item->execution.uuid.b, sizeof item->execution.uuid.b);
  if (error->code == FF_CODE_corruption && !unreadable_first(e, error, salt)) return;
  exec_id_format(item->execution, &id);
  engine_log(e, FF_LOG_WARN, "%s: %s: %s: %s", scanner_infos[scanner_of(item->kind)].name, id.text,
             ff_code_name(error->code), error->detail);
}

static void apply_items(struct engine *e, const struct due_item *items, uint32_t count,
                        uint32_t *processed, uint32_t *errors) {
  struct call call = {.op = OP_run_scanner};
  struct ff_error error;
  arena_init(&call.arena);
  call.requests = ARENA_ARRAY(&call.arena, struct request, count);
  for (uint32_t i = 0; i < count; i++) request_for(e, &call, &items[i]);
  enum ff_rc rc = internal_run(e, &call, &error);
  for (uint32_t i = 0; i < count; i++) {
    bool failed = rc != FF_OK || call.requests[i].rc != FF_OK;
    count_scanned(e, scanner_of(items[i].kind), !failed, failed);
    *processed += !failed;
    *errors += failed;
    if (failed && rc == FF_OK) log_item(e, &items[i], &call.requests[i].error);
  }
  arena_fini(&call.arena);
}

/* A page of nothing but executions that wake up has more behind it, as a rule. False: something stands in the way, and
 * whoever takes them one by one finds out what. */
static bool wake_many(struct engine *e, const struct due_item *after, uint32_t *processed,
                      struct due_item *last) {
  struct wake_due_args args = {.size = sizeof args, .limit = WAKE_AT_ONCE};
  if (after && e->store->keeps_dead_rows) args.after = *after;
  struct wake_due_result result = {.has_more = true};
  struct ff_error error;
  bool ok = true;
  for (int lot = 0; ok && lot < WAKE_LOTS && result.has_more; lot++) {
    struct call call = {.op = OP_run_scanner, .out = &result};
    result = (struct wake_due_result){.woken = 0};
    arena_init(&call.arena);
    call_reserve(&call, 1);
    call_request(e, &call, OP_wake_due, &args);
    ok = internal_run(e, &call, &error) == FF_OK && call.requests[0].rc == FF_OK;
    arena_fini(&call.arena);
    if (!ok) break;
    if (result.seen) *last = args.after = result.last;
    count_scanned(e, SCANNER_PROMOTE, result.woken, 0);
    *processed += result.woken;
    duties_give_way(e);
  }
  return ok;
}

static bool all_wake_up(const struct list_due_result *due) {
  if (due->count < SCAN_BATCH) return false;
  uint32_t i = 0;
  while (i < due->count && due->items[i].kind == DUE_PROMOTE) i++;
  return i == due->count;
}

struct look {
  int64_t now;
  uint32_t without;     /* kinds */
  bool usual;           /* what runs here without being asked, and not everything does */
  struct due_item last; /* seen */
  bool behind;          /* it, else from the start */
  int64_t ours_from;    /* see list_due */
  uint32_t processed;
  bool batches_purges; /* retention may rest */
  bool only_finished;  /* see list_due */
  bool skips_future;   /* later polls find the due times that they can reach */
  uint32_t expired;    /* since the look began */
};

/* A full page of expired runs is worth a commit, so it ends the rest. */
static void update_purge_rest(struct engine *e, struct look *look, bool is_last_page) {
  bool rests = e->due->purge_from > look->now;
  if (rests && look->expired >= SCAN_BATCH) {
    e->due->purge_from = 0;
    look->batches_purges = false;
    scan_hint(e, look->now);
  } else if (!rests && look->expired && is_last_page) {
    e->due->purge_from = look->now + PURGE_REST_MS;
  }
}

static bool has_purge(const struct list_due_result *due) {
  for (uint32_t i = 0; i < due->count; i++)
    if (due->items[i].kind == DUE_PURGE) return true;
  return false;
}

/* One page of what is due; answers how much it was, with what is left to others. */
static uint32_t scan_page(struct engine *e, struct look *look, uint32_t *errors) {
  struct arena arena;
  struct ff_error error;
  struct list_due_args args = {.size = sizeof args,
                               .limit = SCAN_BATCH,
                               .after = look->behind ? &look->last : NULL,
                               .without = look->without,
                               .purge_from = look->batches_purges ? e->due->purge_from : 0,
                               .until = look->skips_future ? poll_due_until(e, store_now(e)) : 0,
                               .only_finished = look->only_finished};
  struct list_due_result due;
  arena_init(&arena);
  enum ff_rc rc = read_step(e, OP_list_due, &args, &due, &arena, &error);
  /* Another process may have extended the retention. Each purge checks its run again. */
  if (rc == FF_OK && has_purge(&due)) rc = settings_refresh(e, &error);
  uint32_t seen = rc == FF_OK ? due.seen : 0;
  if (rc != FF_OK) {
    ++*errors;
    if (!outage_was_logged(&error))
      engine_log(e, FF_LOG_WARN, "scanner: %s: %s", ff_code_name(error.code), error.detail);
    scan_hint(e, look->now + PAUSE_MS);
  } else if (seen) {
    uint32_t before = look->processed;
    struct due_item last = due.last;
    bool woken = all_wake_up(&due) && wake_many(e, args.after, &look->processed, &last);
    if (woken && look->processed > before) due.last = last;
    else if (due.count) apply_items(e, due.items, due.count, &look->processed, errors);
    if (due.from < look->ours_from) look->ours_from = due.from;
    look->last = due.last;
    look->behind = true;
    look->expired += due.expired;
  }
  if (rc == FF_OK && look->batches_purges) update_purge_rest(e, look, seen < SCAN_BATCH);
  if (rc == FF_OK && due.next_due_at != INT64_MAX) scan_runs_hint(e, due.next_due_at);
  arena_fini(&arena);
  return seen;
}

/* What is left to others may be more every day (retention): a usual look begins behind it. What others
 * are about to commit may have fallen due a moment ago. */
#define LATE_MS 60000
#define BRIEFLY_LATE_MS 5000 /* while the store keeps dead rows; the next full scan finds later commits */

static void look_begin(struct engine *e, struct look *look) {
  /* Before it looks: a commit that lowers it meanwhile must not be overwritten. */
  int64_t told = atomic_exchange(&e->due->next_due, INT64_MAX);
  int64_t from = atomic_load(&modules_of(e)->due_scan->ours_from);
  if (told < from) atomic_store(&modules_of(e)->due_scan->ours_from, from = told);
  look->behind = look->usual && from > 0;
  look->last = (struct due_item){.stored_at = from};
  look->ours_from = INT64_MAX;
  look->expired = 0;
}

static void look_end(struct engine *e, const struct look *look) {
  int64_t late_ms = e->store->keeps_dead_rows ? BRIEFLY_LATE_MS : LATE_MS;
  int64_t from = look->now - late_ms, told = atomic_load(&e->due->next_due);
  if (look->ours_from < from) from = look->ours_from;
  atomic_store(&modules_of(e)->due_scan->ours_from, told < from ? told : from);
}

/* On a network store, every read is a round trip, and poll_due_times finds the work that no hint has announced. */
static bool reads_only_what_is_due(const struct engine *e, bool is_requested) {
  return e->is_remote && !is_requested && !e->clock && !e->options.manual;
}

/* Resets the due time of the scanners other than those of runs, if it has come. Otherwise the timer is set for it. */
static bool take_other_due_time(struct engine *e, int64_t now) {
  int64_t due_at = e->due->next_other_due;
  if (due_at <= now) e->due->next_other_due = INT64_MAX;
  else scan_runs_hint(e, due_at);
  return due_at <= now;
}

/* Page by page, behind what it has seen: items that fail stay where they are, and what comes later
 * must not wait for them. At the end again from the start, as long as that gets something done: what
 * was applied may have made more due. Only rounds that got something done are counted, so that any
 * number of failing items is passed. */
static uint32_t scan_rounds(struct engine *e, uint32_t scanners, int64_t now, bool is_requested,
                            uint32_t *errors) {
  struct look look = {.now = now, .without = kinds_without(scanners)};
  bool skips_past = look.without || (e->store->keeps_dead_rows && !is_requested);
  look.usual = skips_past && scanners == e->due->scanning;
  look.skips_future = e->store->keeps_dead_rows && reads_only_what_is_due(e, is_requested);
  look.batches_purges = !is_requested && !e->clock && !e->options.manual;
  uint32_t before = *errors, at_start = 0;
  bool begins = true;
  for (int round = 0; round < SCAN_ROUNDS;) {
    uint32_t done = look.processed;
    bool is_one_page = begins;
    if (begins) look_begin(e, &look);
    uint32_t seen = scan_page(e, &look, errors);
    round += look.processed > done;
    if (look.processed > done) duties_give_way(e);
    begins = seen < SCAN_BATCH;
    if (!begins) continue;
    if (*errors > before) scan_hint(e, now + PAUSE_MS);
    else if (look.usual) look_end(e, &look);
    if (*errors > before || look.processed == at_start) return look.processed;
    /* A commit announces what it makes due. Only a scan of several pages takes long enough to miss other work. */
    if (is_one_page && reads_only_what_is_due(e, is_requested)) return look.processed;
    at_start = look.processed;
  }
  scan_hint(e, now);
  return look.processed;
}

/* Nobody tells an engine what falls due by the commits of others: one that died may have been the only
 * one to know of its leases. What its own commits have left of a cascade it finishes in any case. */
uint32_t scan_due(struct engine *e, uint32_t scanners, int64_t now, bool is_requested,
                  uint32_t *errors) {
  int64_t began_us = clock_monotonic_us();
  for (int i = 0; i < SCANNER_COUNT; i++) {
    if (modules_of(e)->due_scan->rests_until[i] <= now) continue;
    scanners &= ~SCANNER_BIT(i);
    scan_hint(e, modules_of(e)->due_scan->rests_until[i]);
  }
  uint32_t processed = scan_rounds(e, scanners, now, is_requested, errors);
  /* Behind that look, which forgets what it was told before: what is handed in from now on is told anew. */
  uint32_t others = scanners;
  if (reads_only_what_is_due(e, is_requested) && !take_other_due_time(e, now)) others = 0;
  if (others & SCANNER_BIT(SCANNER_SUBMISSIONS)) processed += scan_submissions(e, now, errors);
  if (atomic_load(&e->due->flow_work) || (others & SCANNERS_CASCADE))
    processed += scan_flow_work(e, now, errors);
  for (int i = SCANNER_PROMOTE; i <= SCANNER_SIBLINGS; i++) /* one look for all of them */
    if (scanners & SCANNER_BIT(i)) count_cycle(e, (enum scanner_id)i, now, began_us);
  if (others & SCANNER_BIT(SCANNER_BUDGET_RESET)) processed += scan_budgets(e, now, errors);
  if (others & SCANNER_BIT(SCANNER_QUOTAS)) processed += scan_quotas(e, now, errors);
  if (others & SCANNER_BIT(SCANNER_PURGE)) processed += scan_flow_purge(e, now, errors);
  int64_t next_ms = interval_shortest_ms(e, SCANNERS_DUE | SCANNER_BIT(SCANNER_SUBMISSIONS), 0);
  if (e->store->traits.shared && !e->is_remote && next_ms) scan_hint(e, now + next_ms);
  return processed;
}

void scan_finished_runs(struct engine *e, int64_t now) {
  int64_t from = e->store->keeps_dead_rows ? modules_of(e)->due_scan->ours_from : 0;
  struct look look = {.now = now,
                      .without = kinds_without(e->due->scanning),
                      .last = {.stored_at = from},
                      .behind = from > 0,
                      .batches_purges = true,
                      .only_finished = true,
                      .skips_future = from > 0};
  uint32_t errors = 0;
  if (scan_page(e, &look, &errors) == SCAN_BATCH || look.processed || errors) scan_hint(e, now);
}

int64_t scan_poll_from(struct engine *e, int64_t now) {
  struct due_scan *scan = modules_of(e)->due_scan;
  if (!e->store->keeps_dead_rows) {
    scan->next_full_scan = 0;
    return 0;
  }
  if (now < scan->next_full_scan) return scan->ours_from;
  scan->next_full_scan = now + FULL_SCAN_EVERY_MS;
  scan->ours_from = 0;
  scan_hint(e, now);
  return now;
}

void scan_note_idle_poll(struct engine *e, int64_t from, int64_t now) {
  int64_t later = now - BRIEFLY_LATE_MS;
  if (from < later)
    atomic_compare_exchange_strong(&modules_of(e)->due_scan->ours_from, &from, later);
}

/* Runs the requests a sweep has made, one for each thing to be removed; answers how many went well. */
static uint32_t drop_listed(struct engine *e, enum scanner_id scanner, struct call *call,
                            uint32_t *errors) {
  struct ff_error error;
  uint32_t processed = 0;
  if (!call->request_count) return 0;
  enum ff_rc rc = internal_run(e, call, &error);
  if (rc != FF_OK) scan_log_failure(e, scanner, &error);
  for (uint32_t i = 0; i < call->request_count && rc == FF_OK; i++) {
    const struct request *r = &call->requests[i];
    if (r->rc != FF_OK) scan_log_failure(e, scanner, &r->error);
    processed += r->rc == FF_OK;
  }
  *errors += call->request_count - processed;
  return processed;
}

static void ask_idempotency(struct engine *e, struct call *call, const void *listed) {
  struct executor *executor = executor_of(e);
  const struct list_stale_idempotency_result *stale = listed;
  struct ff_error error;
  if (executor->owner && executor->owner->release_keys(executor->shard, stale, &error) != FF_OK)
    scan_log_failure(e, SCANNER_DEDUP, &error);
  call_reserve(call, stale->count);
  for (uint32_t i = 0; i < stale->count; i++) {
    struct drop_idempotency_args *drop = ARENA_NEW(&call->arena, struct drop_idempotency_args);
    *drop = (struct drop_idempotency_args){sizeof *drop, stale->items[i]};
    call_request(e, call, OP_drop_idempotency, drop);
  }
}

/* Streams of best-effort frames whose time is over: a part of the retention trimmer (ST-49). */
static void ask_streams(struct engine *e, struct call *call, const void *listed) {
  const struct list_expired_streams_result *found = listed;
  call_reserve(call, found->count);
  for (uint32_t i = 0; i < found->count; i++) {
    struct expire_stream_args *drop = ARENA_NEW(&call->arena, struct expire_stream_args);
    const struct stream *s = found->items[i];
    *drop = (struct expire_stream_args){
        sizeof *drop, {s->partition, s->execution_id}, s->attempt_index};
    call_request(e, call, OP_expire_stream, drop);
  }
}

static void ask_workers(struct engine *e, struct call *call, const void *listed) {
  const struct list_expired_workers_result *found = listed;
  call_reserve(call, found->count);
  for (uint32_t i = 0; i < found->count; i++) {
    struct expire_worker_args *drop = ARENA_NEW(&call->arena, struct expire_worker_args);
    *drop = (struct expire_worker_args){sizeof *drop, found->items[i]->namespace_,
                                        found->items[i]->worker_instance_id};
    call_request(e, call, OP_expire_worker, drop);
  }
}

static void ask_sets(struct engine *e, struct call *call, const void *listed) {
  const struct list_stale_sets_result *stale = listed;
  call_reserve(call, stale->count);
  for (uint32_t i = 0; i < stale->count; i++) {
    struct drop_set_args *drop = ARENA_NEW(&call->arena, struct drop_set_args);
    *drop = (struct drop_set_args){sizeof *drop, stale->items[i]->lane_id,
                                   stale->items[i]->required_capabilities};
    call_request(e, call, OP_drop_set, drop);
  }
}

/* What is looked for by its own index of expiry: the read step that lists it (its arguments are a
 * limit), and who asks for each to be removed. */
static const struct sweep {
  enum scanner_id scanner;
  enum op_id list;
  void (*ask)(struct engine *, struct call *, const void *listed);
} sweeps[] = {{SCANNER_DEDUP, OP_list_stale_idempotency, ask_idempotency},
              {SCANNER_DEDUP, OP_list_stale_budget, ask_budgets},
              {SCANNER_DEDUP, OP_list_stale_sets, ask_sets},
              {SCANNER_PURGE, OP_list_expired_audit, audit_request_deletions},
              {SCANNER_PURGE, OP_list_expired_streams, ask_streams},
              {SCANNER_WORKERS, OP_list_expired_workers, ask_workers}};
union sweep_listed {
  struct list_stale_idempotency_result idempotency;
  struct list_expired_streams_result streams;
  struct list_expired_workers_result workers;
  struct list_stale_budget_result budgets;
  struct list_expired_audit_result audit;
  struct list_stale_sets_result sets;
};

static uint32_t sweep_one(struct engine *e, const struct sweep *sweep, uint32_t *errors) {
  struct arena arena;
  struct ff_error error;
  struct list_stale_idempotency_args args = {sizeof args, SWEEP_BATCH};
  union sweep_listed listed;
  uint32_t processed = 0;
  arena_init(&arena);
  if (read_step(e, sweep->list, &args, &listed, &arena, &error) != FF_OK) {
    ++*errors;
    scan_log_failure(e, sweep->scanner, &error);
  } else {
    struct call call = {.op = OP_run_scanner};
    arena_init(&call.arena);
    sweep->ask(e, &call, &listed);
    processed = drop_listed(e, sweep->scanner, &call, errors);
    arena_fini(&call.arena);
  }
  arena_fini(&arena);
  return processed;
}

struct trim {
  int64_t before;
  uint32_t removed;
  enum ff_rc rc;
  struct ff_error error;
};

static void trim_log(struct store_session *writer, void *user) {
  struct trim *t = user;
  t->rc = store_trim_log(writer, t->before, 0, SWEEP_BATCH, &t->removed, &t->error);
}

static uint32_t trim_events(struct engine *e, int64_t now, uint32_t *errors) {
  struct trim trim = {.before = now - e->config.event_retention_ms};
  executor_run_job(e, trim_log, &trim);
  if (trim.rc != FF_OK) {
    ++*errors;
    scan_log_failure(e, SCANNER_OUTBOX, &trim.error);
  }
  return trim.removed;
}

uint32_t scan_sweep(struct engine *e, uint32_t scanners, int64_t now, uint32_t *errors) {
  int64_t began_us = clock_monotonic_us();
  uint32_t all = 0;
  uint32_t deleting = scanners & (SCANNER_BIT(SCANNER_OUTBOX) | SCANNER_BIT(SCANNER_PURGE));
  struct ff_error error;
  if (deleting && settings_refresh(e, &error) != FF_OK) { /* the retentions are unknown */
    ++*errors;
    scan_log_failure(e, SCANNER_PURGE, &error);
    count_scanned(e, SCANNER_PURGE, 0, 1);
    scanners &= ~deleting;
  }
  if (scanners & SCANNER_BIT(SCANNER_OUTBOX)) {
    uint32_t failed = 0;
    all = trim_events(e, now, &failed);
    count_cycle(e, SCANNER_OUTBOX, now, began_us);
    count_scanned(e, SCANNER_OUTBOX, all, failed);
    *errors += failed;
  }
  for (size_t i = 0; i < ARRAY_LEN(sweeps); i++) {
    if (!(scanners & SCANNER_BIT(sweeps[i].scanner))) continue;
    began_us = clock_monotonic_us();
    uint32_t failed = 0, dropped = sweep_one(e, &sweeps[i], &failed);
    count_cycle(e, sweeps[i].scanner, now, began_us);
    count_scanned(e, sweeps[i].scanner, dropped, failed);
    *errors += failed;
    all += dropped;
  }
  if (scanners & SCANNER_BIT(SCANNER_PURGE)) erasures_resume(e);
  if (scanners & SCANNER_BIT(SCANNER_DEDUP)) all += deleted_parents_sweep(e, now, errors);
  if (scanners & SCANNER_BIT(SCANNER_DEPENDENCIES)) (void)scan_untold_ends(e, errors);
  return all;
}
