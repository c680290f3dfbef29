/*
 * Frees work that was blocked for want of a capable worker once one has registered (BG-60 … BG-67,
 * WR-13); who waits for a budget is looked at in the same cycle (scan_budget.c).
 *
 * Looks when a worker registers, and every few seconds while something is blocked; what it frees
 * passes every check of a claim again (BG-64). Nothing here lifts an operator's hold.
 */
#include "engine/background/unblock.h"

#include "engine/background/scan_budget.h"
#include "engine/common/log.h"
#include "engine/executor/internal.h"
#include "engine/executor/read.h"
#include "engine/executor/state.h"

#define PAGE 1000
#define PAGES_MAX 20

/* How far a cycle of unblocking came; execution_blocked_by_route's order. */
struct unblock_position {
  bool set;
  int64_t created_at;
  struct exec_id execution;
};

struct unblock_scan {
  pthread_mutex_t lock;
  struct unblock_position unblock_at;
};

const struct module unblock_scan_module = {
    .state_size = sizeof(struct unblock_scan), .init = module_init_lock, .fini = module_fini_lock};

/* Where a cycle that could not look at everything goes on (BG-67). */
static const struct execution *resume_at(const struct unblock_position *p, struct execution *key) {
  if (!p->set) return NULL;
  *key = (struct execution){.created_at = p->created_at,
                            .partition = p->execution.partition,
                            .id = p->execution.uuid};
  return key;
}

static void remember(struct unblock_position *p, const struct execution *x) {
  p->set = x != NULL;
  if (!p->set) return;
  p->created_at = x->created_at;
  p->execution = execution_id_of(x);
}

static void request_unblock(struct engine *e, struct call *call, struct exec_id execution) {
  struct ff_unblock_execution_args *args =
      ARENA_NEW(&call->arena, struct ff_unblock_execution_args);
  struct ff_id id;
  exec_id_format(execution, &id);
  *args = (struct ff_unblock_execution_args){sizeof *args,
                                             arena_text(&call->arena, ff_text(id.text)),
                                             TEXT_LIT("waiting_for_capable_worker")};
  call_request(e, call, OP_unblock_execution, args);
}

/* A lost race counts as done (BG-66). */
static bool settled(const struct request *r) {
  return r->rc == FF_OK || r->error.code == FF_CODE_execution_not_eligible ||
         r->error.code == FF_CODE_execution_not_found;
}

static uint32_t free_items(struct engine *e, const struct list_routable_result *found,
                           uint32_t *errors) {
  struct call call = {.op = OP_run_scanner};
  struct ff_error error;
  uint32_t done = 0;
  if (!found->count) return 0;
  arena_init(&call.arena);
  call.requests = ARENA_ARRAY(&call.arena, struct request, found->count);
  for (uint32_t i = 0; i < found->count; i++) request_unblock(e, &call, found->items[i]);
  enum ff_rc rc = internal_run(e, &call, &error);
  if (rc != FF_OK) scan_log_failure(e, SCANNER_UNBLOCK, &error);
  for (uint32_t i = 0; i < found->count && rc == FF_OK; i++) {
    if (settled(&call.requests[i])) done++;
    else scan_log_failure(e, SCANNER_UNBLOCK, &call.requests[i].error);
  }
  *errors += found->count - done;
  arena_fini(&call.arena);
  return done;
}

/* One page; false when it was the last. */
static bool unblock_page(struct engine *e, uint32_t *processed, uint32_t *left, uint32_t *errors) {
  struct unblock_scan *unblock_scan = modules_of(e)->unblock_scan;
  struct arena arena;
  struct ff_error error;
  struct execution key;
  pthread_mutex_lock(&unblock_scan->lock); /* run_scanner may look at the same time */
  struct unblock_position at = unblock_scan->unblock_at;
  pthread_mutex_unlock(&unblock_scan->lock);
  struct list_routable_args args = {sizeof args, PAGE, resume_at(&at, &key)};
  struct list_routable_result found;
  arena_init(&arena);
  if (read_step(e, OP_list_routable, &args, &found, &arena, &error) != FF_OK) {
    ++*errors;
    scan_log_failure(e, SCANNER_UNBLOCK, &error);
    found = (struct list_routable_result){0};
  }
  *processed += free_items(e, &found, errors);
  *left += found.seen - found.count;
  bool more = found.seen == PAGE;
  remember(&at, more ? found.last : NULL);
  pthread_mutex_lock(&unblock_scan->lock);
  unblock_scan->unblock_at = at;
  pthread_mutex_unlock(&unblock_scan->lock);
  arena_fini(&arena);
  return more;
}

uint32_t scan_unblock(struct engine *e, int64_t now, uint32_t *errors) {
  int64_t began_us = clock_monotonic_us();
  uint32_t processed = 0, left = 0, before = *errors;
  bool more = true, waiting = false;
  /* Before it looks: what is registered meanwhile asks for another look. */
  atomic_store(&e->due->next_unblock, INT64_MAX);
  for (int page = 0; more && page < PAGES_MAX; page++)
    more = unblock_page(e, &processed, &left, errors);
  processed += scan_blocked(e, &waiting, errors);
  if (more || left || waiting || *errors > before || e->store->traits.shared)
    unblock_hint(e, now + interval_ms(e, SCANNER_UNBLOCK));
  count_cycle(e, SCANNER_UNBLOCK, now, began_us);
  count_scanned(e, SCANNER_UNBLOCK, processed, *errors - before);
  return processed;
}
