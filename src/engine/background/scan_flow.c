/*
 * Flows as time goes by: going on with what cascades have left (FK-3, FS-6), removing those whose
 * time is over, and the audit of the backlog (FK-10). Page by page, each piece a transaction of
 * its own.
 */
#include "engine/background/scan_flow.h"

#include "engine/common/log.h"
#include "engine/executor/internal.h"
#include "engine/executor/read.h"
#include "engine/executor/state.h"
#include "engine/unreadable.h"

#define WORK_PAGE 256
#define WORK_ROUNDS 20
#define PAUSE_MS 1000 /* before what failed is tried again */

static enum scanner_id scanner_of(enum flow_work_kind kind) {
  return kind == FLOW_WORK_CASCADE ? SCANNER_DEPENDENCIES : SCANNER_SIBLINGS;
}

/* A row that is spoiled stays so: it is said once. */
static void log_item(struct engine *e, const struct flow_work_item *item,
                     const struct ff_error *error) {
  struct ff_id id;
  uint64_t salt = hash_fnv1a64(item->member.uuid.b, sizeof item->member.uuid.b);
  if (error->code == FF_CODE_corruption && !unreadable_first(e, error, salt)) return;
  exec_id_format(item->member, &id);
  engine_log(e, FF_LOG_WARN, "%s: %s: %s: %s", scanner_infos[scanner_of(item->kind)].name, id.text,
             ff_code_name(error->code), error->detail);
}

static uint32_t drain(struct engine *e, const struct flow_work_item *items, uint32_t count,
                      uint32_t *errors) {
  struct call call = {.op = OP_run_scanner};
  struct ff_error error;
  uint32_t done = 0;
  arena_init(&call.arena);
  call.requests = ARENA_ARRAY(&call.arena, struct request, count);
  for (uint32_t i = 0; i < count; i++) {
    struct drain_flow_work_args *args = ARENA_NEW(&call.arena, struct drain_flow_work_args);
    *args = (struct drain_flow_work_args){sizeof *args, items[i], false};
    call_request(e, &call, OP_drain_flow_work, args);
  }
  enum ff_rc rc = internal_run(e, &call, &error);
  for (uint32_t i = 0; i < count; i++) {
    bool failed = rc != FF_OK || call.requests[i].rc != FF_OK;
    count_scanned(e, scanner_of(items[i].kind), !failed, failed);
    *errors += failed;
    done += !failed;
    if (failed) log_item(e, &items[i], rc == FF_OK ? &call.requests[i].error : &error);
  }
  arena_fini(&call.arena);
  return done;
}

/* One page; *full when there may be more that is due. */
static uint32_t drain_page(struct engine *e, int64_t now, bool *full, uint32_t *errors) {
  struct list_flow_work_args args = {sizeof args, WORK_PAGE};
  struct list_flow_work_result found;
  struct arena arena;
  struct ff_error error;
  uint32_t done = 0;
  arena_init(&arena);
  *full = false;
  if (read_step(e, OP_list_flow_work, &args, &found, &arena, &error) != FF_OK) {
    ++*errors;
    engine_log(e, FF_LOG_WARN, "%s: %s: %s", scanner_infos[SCANNER_DEPENDENCIES].name,
               ff_code_name(error.code), error.detail);
    scan_hint(e, now + PAUSE_MS);
  } else {
    if (found.count) done = drain(e, found.items, found.count, errors);
    *full = found.count > 0;
    if (found.next_due_at != INT64_MAX) { /* it must be looked for then */
      atomic_store(&e->due->flow_work, true);
      scan_hint(e, found.next_due_at);
    }
  }
  arena_fini(&arena);
  return done;
}

/* What one round does may leave more: on until nothing is left, or nothing moves. */
uint32_t scan_flow_work(struct engine *e, int64_t now, uint32_t *errors) {
  uint32_t processed = 0;
  bool more = atomic_exchange(&e->due->flow_work, false) || e->store->traits.shared;
  for (int round = 0; more && round < WORK_ROUNDS; round++) {
    uint32_t before = *errors, done = drain_page(e, now, &more, errors);
    processed += done;
    if (*errors == before && (done || !more)) continue;
    atomic_store(&e->due->flow_work, true);
    scan_hint(e, now + PAUSE_MS);
    return processed;
  }
  if (more) {
    atomic_store(&e->due->flow_work, true);
    scan_hint(e, now);
  }
  return processed;
}

/* ---- retention ---- */

#define PURGE_PAGE 64

/* One transaction of each flow that is due. *count is how many were. */
static uint32_t purge_page(struct engine *e, uint32_t *count, uint32_t *errors) {
  struct list_flows_due_args args = {sizeof args, PURGE_PAGE};
  struct list_flows_due_result due;
  struct arena arena;
  struct ff_error error;
  uint32_t done = 0;
  arena_init(&arena);
  enum ff_rc rc = read_step(e, OP_list_flows_due, &args, &due, &arena, &error);
  *count = rc == FF_OK ? due.count : 0;
  if (rc != FF_OK) {
    ++*errors;
    scan_log_failure(e, SCANNER_PURGE, &error);
  } else if (due.next_due_at != INT64_MAX) {
    scan_hint(e, due.next_due_at);
  }
  for (uint32_t i = 0; i < *count; i++) {
    const struct flow *f = due.items[i];
    struct purge_flow_args purge = {sizeof purge, f->partition, f->flow_id};
    struct purge_flow_result purged;
    rc = run_step(e, OP_purge_flow, &purge, &purged, &error);
    done += rc == FF_OK;
    *errors += rc != FF_OK;
    if (rc != FF_OK) scan_log_failure(e, SCANNER_PURGE, &error);
  }
  arena_fini(&arena);
  return done;
}

uint32_t scan_flow_purge(struct engine *e, int64_t now, uint32_t *errors) {
  uint32_t processed = 0, failed = 0, count = 1;
  for (int round = 0; round < WORK_ROUNDS && count && !failed; round++)
    processed += purge_page(e, &count, &failed);
  if (count) scan_hint(e, failed ? now + PAUSE_MS : now);
  count_scanned(e, SCANNER_PURGE, processed, failed);
  *errors += failed;
  return processed;
}

/* ---- the audit ---- */

#define AUDIT_FLOWS 50

struct flow_audit {
  pthread_mutex_t lock;
  struct uuid untold_after; /* the last flow that was checked, or nil */
};

const struct module flow_audit_module = {
    .state_size = sizeof(struct flow_audit), .init = module_init_lock, .fini = module_fini_lock};

static struct flow audit_start(struct engine *e) {
  struct flow_audit *flow_audit = modules_of(e)->flow_audit;
  pthread_mutex_lock(&flow_audit->lock); /* run_scanner may look at the same time */
  struct uuid after = flow_audit->untold_after;
  pthread_mutex_unlock(&flow_audit->lock);
  return (struct flow){.partition = partition_of_uuid(after, e->config.flow_partitions),
                       .flow_id = after};
}

static void audit_remember(struct engine *e, struct uuid after) {
  struct flow_audit *flow_audit = modules_of(e)->flow_audit;
  pthread_mutex_lock(&flow_audit->lock);
  flow_audit->untold_after = after;
  pthread_mutex_unlock(&flow_audit->lock);
}

uint32_t scan_untold_ends(struct engine *e, uint32_t *errors) {
  struct flow start = audit_start(e);
  struct list_untold_ends_args args = {sizeof args, AUDIT_FLOWS,
                                       uuid_is_nil(start.flow_id) ? NULL : &start};
  struct list_untold_ends_result found;
  struct arena arena;
  struct ff_error error;
  uint32_t repaired = 0;
  arena_init(&arena);
  enum ff_rc rc = read_step(e, OP_list_untold_ends, &args, &found, &arena, &error);
  for (uint32_t i = 0; rc == FF_OK && i < found.count; i++) {
    struct drain_flow_work_args args_of = {sizeof args_of, found.items[i], true};
    struct drain_flow_work_result done;
    struct ff_id id;
    rc = run_step(e, OP_drain_flow_work, &args_of, &done, &error);
    if (rc != FF_OK || !done.resolved) continue;
    exec_id_format(found.items[i].member, &id);
    repaired++;
    engine_log(e, FF_LOG_WARN,
               "%s: run %s had finished without resolving %u dependencies; they are now resolved",
               scanner_infos[SCANNER_DEPENDENCIES].name, id.text, done.resolved);
  }
  if (rc != FF_OK) {
    ++*errors;
    scan_log_failure(e, SCANNER_DEPENDENCIES, &error);
  } else {
    audit_remember(e, found.more ? found.last.flow_id : (struct uuid){{0}});
  }
  arena_fini(&arena);
  return repaired;
}
