/*
 * Quotas and limits as time goes by: who may try again because a start has left the window, and slots taken for
 * work that nobody has begun (BG-62, QU-22, QU-23).
 *
 * Like scan_budget.c: every item is an operation of its own that re-checks its condition.
 */
#include "engine/background/scan_quota.h"

#include "engine/common/log.h"
#include "engine/executor/internal.h"
#include "engine/executor/read.h"
#include "engine/executor/service_calls.h"
#include "engine/executor/state.h"
#include "engine/unreadable.h"

#define PAGE 256
#define ROUNDS 20
#define PAUSE_MS 1000 /* before what failed is tried again */

static void log_failure(struct engine *e, const struct ff_error *error) {
  bool told = error->code == FF_CODE_corruption && !unreadable_first(e, error, 0);
  if (!told) scan_log_failure(e, SCANNER_QUOTAS, error);
}

static void ask_quota(struct engine *e, struct call *call, const void *due) {
  struct settle_quota_args *args = ARENA_NEW(&call->arena, struct settle_quota_args);
  *args = (struct settle_quota_args){sizeof *args, ((const struct quota *)due)->quota_policy_id};
  call_request(e, call, OP_settle_quota, args);
}

static void ask_limit(struct engine *e, struct call *call, const void *due) {
  struct settle_limit_args *args = ARENA_NEW(&call->arena, struct settle_limit_args);
  *args = (struct settle_limit_args){sizeof *args, ((const struct named_limit *)due)->name};
  call_request(e, call, OP_settle_limit, args);
}

static void ask_task(struct engine *e, struct call *call, const void *due) {
  struct settle_task_backlog_args *args = ARENA_NEW(&call->arena, struct settle_task_backlog_args);
  *args = (struct settle_task_backlog_args){sizeof *args, ((const struct task_backlog *)due)->name};
  call_request(e, call, OP_settle_task_backlog, args);
}

static const struct source {
  enum op_id list; /* their arguments and answers are alike */
  void (*ask)(struct engine *, struct call *, const void *due);
} sources[] = {{OP_list_quotas_due, ask_quota},
               {OP_list_limits_due, ask_limit},
               {OP_list_task_backlogs_due, ask_task}};

static uint32_t settle(struct engine *e, const struct source *source,
                       const struct list_quotas_due_result *due, uint32_t *failed) {
  struct call call = {.op = OP_run_scanner};
  struct ff_error error;
  uint32_t done = 0;
  if (!due->count) return 0;
  arena_init(&call.arena);
  call_reserve(&call, due->count);
  for (uint32_t i = 0; i < due->count; i++) source->ask(e, &call, due->items[i]);
  enum ff_rc rc = internal_run(e, &call, &error);
  if (rc != FF_OK) log_failure(e, &error);
  for (uint32_t i = 0; i < due->count && rc == FF_OK; i++) {
    done += call.requests[i].rc == FF_OK;
    if (call.requests[i].rc != FF_OK) log_failure(e, &call.requests[i].error);
  }
  *failed += due->count - done;
  arena_fini(&call.arena);
  return done;
}

/* *count is how many were due. */
static uint32_t settle_page(struct engine *e, const struct source *source, uint32_t *count,
                            uint32_t *failed) {
  struct executor *executor = executor_of(e);
  struct list_quotas_due_args args = {sizeof args, PAGE};
  struct list_quotas_due_result due;
  struct ff_error error;
  struct arena arena;
  uint32_t done = 0;
  bool needs_exchange = executor->owner && source->list == OP_list_limits_due;
  enum op_id list = needs_exchange ? OP_find_exchange_due : source->list;
  arena_init(&arena);
  if (read_step(e, list, &args, &due, &arena, &error) != FF_OK) {
    ++*failed;
    log_failure(e, &error);
  } else if (needs_exchange && due.count) {
    executor->owner->limits_due(executor->shard); /* an exchange of permits settles them */
  } else {
    *count += due.count;
    if (due.count < PAGE && due.next_due_at != INT64_MAX) scan_hint(e, due.next_due_at);
    done = settle(e, source, &due, failed);
  }
  arena_fini(&arena);
  return done;
}

uint32_t scan_quotas(struct engine *e, int64_t now, uint32_t *errors) {
  int64_t began_us = clock_monotonic_us();
  uint32_t processed = 0, failed = 0, count = 1;
  for (int round = 0; round < ROUNDS && count && !failed; round++) {
    count = 0;
    for (size_t i = 0; i < ARRAY_LEN(sources); i++)
      processed += settle_page(e, &sources[i], &count, &failed);
    if (count) duties_give_way(e);
  }
  if (failed) scan_hint(e, now + PAUSE_MS);
  else if (count) scan_hint(e, now);
  count_cycle(e, SCANNER_QUOTAS, now, began_us);
  count_scanned(e, SCANNER_QUOTAS, processed, failed);
  *errors += failed;
  return processed;
}
