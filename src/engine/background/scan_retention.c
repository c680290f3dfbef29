/*
 * Finds runs whose retention has expired although their stored purge time is still ahead.
 *
 * The due index has such a run under the time that the finishing engine calculated. So this scan
 * uses the creation index, where few runs are normally older than the retention. It changes no run
 * before that run is due, so restoring the longer setting saves all runs that are still stored.
 */
#include "engine/background/scan_retention.h"

#include "engine/common/clock.h"
#include "engine/common/log.h"
#include "engine/executor/internal.h"
#include "engine/executor/read.h"
#include "engine/executor/service_calls.h"
#include "engine/executor/settings.h"
#include "engine/executor/state.h"

enum {
  PAGE_ROWS = 256,
  PAGE_PAUSE_MS = 20,
  REST_MS_PER_ROW = 10 /* between passes, so that old runs which must stay cost little */
};

/* One pass over the runs that were created more than the retention ago. All zeros is its start. */
struct retention_pass {
  struct retention_cursor {
    bool has_begun, has_ended;
    int64_t created_at;
    struct exec_id id;
  } parts[KIND_PARTS];
  bool has_begun;
  int64_t rows; /* that were read and not deleted */
};

struct retention_scan {
  int64_t due_at; /* store time */
  struct retention_pass pass;
};

const struct module retention_scan_module = {.state_size = sizeof(struct retention_scan)};

static bool is_overdue(const struct engine *e, const struct execution *x, int64_t now) {
  int64_t due_at;
  return x->next_due_at > now && execution_due(x, &e->config, 0, &due_at) == DUE_PURGE &&
         due_at <= now;
}

/* The purge time is saved first, because a run with a long stream takes several transactions. */
static void request_purge(struct engine *e, struct call *call, struct exec_id id) {
  struct refresh_due_args *refresh = ARENA_NEW(&call->arena, struct refresh_due_args);
  struct purge_execution_args *purge = ARENA_NEW(&call->arena, struct purge_execution_args);
  *refresh = (struct refresh_due_args){sizeof *refresh, id};
  *purge = (struct purge_execution_args){sizeof *purge, id, -1, true};
  call_request(e, call, OP_refresh_due, refresh);
  call_request(e, call, OP_purge_execution, purge);
}

static bool is_recent(const struct engine *e, int64_t created_at, int64_t now) {
  return add_saturating(created_at, e->config.retention_ms) > now;
}

/* Skips the parts of the index that have no old run, which are usually all of them. */
static void begin_pass(struct engine *e, struct retention_pass *pass, int64_t now,
                       struct arena *arena) {
  struct execution *keys = ARENA_ARRAY(arena, struct execution, KIND_PARTS);
  struct store_probe oldest[KIND_PARTS];
  pass->has_begun = true;
  for (unsigned i = 0; i < KIND_PARTS; i++) {
    keys[i].kind_part = (uint8_t)i;
    oldest[i] =
        (struct store_probe){.is_range = true, .index = INDEX_execution_created, .key = &keys[i]};
  }
  if (!reader_probe(e, oldest, KIND_PARTS)) return;
  for (unsigned i = 0; i < KIND_PARTS; i++)
    pass->parts[i].has_ended = is_recent(e, oldest[i].value, now);
}

static struct read_loads next_ranges(const struct retention_pass *pass, struct arena *arena) {
  struct read_loads loads = {.scans = ARENA_ARRAY(arena, struct record_scan, KIND_PARTS)};
  for (unsigned i = 0; i < KIND_PARTS; i++) {
    const struct retention_cursor *at = &pass->parts[i];
    if (at->has_ended) continue;
    struct execution *from = ARENA_NEW(arena, struct execution);
    from->kind_part = (uint8_t)i;
    from->created_at = at->created_at;
    from->partition = at->id.partition;
    from->id = at->id.uuid;
    loads.scans[loads.scan_count++] = (struct record_scan){
        .index = INDEX_execution_created, .from = from, .after = at->has_begun};
  }
  for (uint32_t i = 0; i < loads.scan_count; i++)
    loads.scans[i].limit = PAGE_ROWS / loads.scan_count;
  return loads;
}

/* Returns whether the range has more old runs. */
static bool visit_range(struct engine *e, struct retention_pass *pass,
                        const struct record_scan *scan, int64_t now, struct call *call) {
  struct retention_cursor *at = &pass->parts[((const struct execution *)scan->from)->kind_part];
  for (uint32_t i = 0; i < scan->count && !at->has_ended; i++) {
    const struct execution *x = scan->records[i];
    *at = (struct retention_cursor){true, is_recent(e, x->created_at, now), x->created_at,
                                    execution_id_of(x)};
    if (is_overdue(e, x, now)) request_purge(e, call, at->id);
    else pass->rows++;
  }
  at->has_ended |= scan->complete;
  return !at->has_ended;
}

/* Returns whether the pass continues. */
static bool purge_page(struct engine *e, struct retention_pass *pass, int64_t now,
                       uint32_t *processed, uint32_t *errors) {
  struct call call = {.op = OP_run_scanner};
  struct ff_error error;
  uint32_t rows = 0, done = 0;
  bool more = false;
  arena_init(&call.arena);
  if (!pass->has_begun) begin_pass(e, pass, now, &call.arena);
  struct read_loads loads = next_ranges(pass, &call.arena);
  enum ff_rc rc = reader_fetch(e, &loads, &call.arena, &now, &error);
  for (uint32_t i = 0; i < loads.scan_count; i++) rows += loads.scans[i].count;
  call_reserve(&call, 2 * rows + 1);
  for (uint32_t i = 0; i < loads.scan_count && rc == FF_OK; i++)
    more |= visit_range(e, pass, &loads.scans[i], now, &call);
  if (call.request_count) rc = settings_refresh(e, &error);
  if (call.request_count && rc == FF_OK) rc = internal_run(e, &call, &error);
  uint32_t failed = rc != FF_OK;
  for (uint32_t i = 1; i < call.request_count && rc == FF_OK; i += 2) {
    if (call.requests[i].rc == FF_OK) done++;
    else if (!failed++) error = call.requests[i].error;
  }
  if (failed) scan_log_failure(e, SCANNER_PURGE, &error);
  count_scanned(e, SCANNER_PURGE, done, failed);
  *processed += done;
  *errors += failed;
  arena_fini(&call.arena);
  return more;
}

/* The default never shortens the retention under which a run has finished. */
static bool is_enabled(const struct engine *e) { return !e->config.failed_retention_ms; }

void scan_retention_start(struct engine *e) {
  modules_of(e)->retention_scan->due_at = store_now(e) + POLL_MS; /* short-lived programs skip it */
}

int64_t scan_retention_left_ms(const struct engine *e, int64_t now) {
  const struct retention_scan *scan = modules_of(e)->retention_scan;
  bool runs = is_enabled(e) && engine_scans(e, SCANNER_PURGE) && !e->gate.closing;
  return runs ? scan->due_at - now : INT64_MAX;
}

bool scan_retention_page(struct engine *e, int64_t now) {
  struct retention_scan *scan = modules_of(e)->retention_scan;
  uint32_t processed = 0, errors = 0;
  int64_t pause_ms = PAGE_PAUSE_MS;
  if (!purge_page(e, &scan->pass, now, &processed, &errors)) {
    pause_ms = interval_ms(e, SCANNER_PURGE) + scan->pass.rows * REST_MS_PER_ROW;
    scan->pass = (struct retention_pass){.rows = 0};
  }
  scan->due_at = store_now(e) + pause_ms;
  return processed > 0;
}

uint32_t scan_retention(struct engine *e, int64_t now, uint32_t *errors) {
  struct retention_pass pass = {.rows = 0};
  uint32_t processed = 0;
  while (is_enabled(e) && purge_page(e, &pass, now, &processed, errors)) service_give_way(e);
  return processed;
}
