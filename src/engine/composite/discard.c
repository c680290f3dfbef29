/*
 * discard_runs: deletes runs a page at a time, and then their entries in the event log.
 *
 * Each run is deleted atomically. If the call is interrupted, the log entries that it leaves behind expire as usual,
 * and so do the keys in other members of a sharded store.
 */
#include "engine/composite/discard.h"

#include "engine/composite/erase_family.h"
#include "engine/executor/executor.h"
#include "engine/executor/internal.h"
#include "engine/executor/owner.h"
#include "engine/executor/read.h"
#include "op/execution/execution.h"
#include "op/tx/vec.h"
#include "store/calls.h"

/* Other writes wait for each commit, so the commits are small. */
enum { RUNS_PER_COMMIT = 32, RUNS_PER_PAGE = 256, EVENTS_PER_RUN_MAX = 64 };

struct page {
  struct arena arena;
  const struct execution *runs[RUNS_PER_PAGE];
  uint32_t count;
};

/* ---- runs ---- */

/* Leaves out the runs that are missing, unreadable or of another task. */
static enum ff_rc load_page(struct engine *e, struct ff_strs ids, struct ff_str task,
                            struct page *page, struct ff_error *error) {
  struct record_get *gets = ARENA_ARRAY(&page->arena, struct record_get, ids.count);
  struct read_loads loads = {.gets = gets};
  int64_t now = 0;
  for (size_t i = 0; i < ids.count; i++) {
    struct exec_id id;
    TRY(exec_id_parse(ids.items[i], "execution_ids", e->config.flow_partitions, &id, error));
    if (!config_owns(&e->config, id.partition)) continue;
    struct execution key = {.partition = id.partition, .id = id.uuid};
    gets[loads.get_count++] = (struct record_get){
        .kind = RECORD_KIND_execution, .key = arena_copy(&page->arena, &key, sizeof key)};
  }
  if (loads.get_count) TRY(reader_fetch(e, &loads, &page->arena, &now, error));
  for (uint32_t i = 0; i < loads.get_count; i++) {
    const struct execution *run = gets[i].record;
    if (run && (!task.len || text_equal(run->execution_kind, task)))
      page->runs[page->count++] = run;
  }
  return FF_OK;
}

/* Afterwards, the page has only the runs that were deleted. */
static enum ff_rc delete_runs(struct engine *e, struct page *page, struct ff_error *error) {
  uint32_t listed = page->count;
  enum ff_rc rc = FF_OK;
  page->count = 0;
  for (uint32_t first = 0; first < listed && rc == FF_OK; first += RUNS_PER_COMMIT) {
    struct call call = {.op = OP_run_scanner};
    struct discard_run_args args[RUNS_PER_COMMIT];
    uint32_t count = listed - first < RUNS_PER_COMMIT ? listed - first : RUNS_PER_COMMIT;
    internal_pace(e);
    arena_init(&call.arena);
    call_reserve(&call, count);
    for (uint32_t i = 0; i < count; i++) {
      args[i].run = page->runs[first + i];
      call_request(e, &call, OP_discard_run, &args[i]);
    }
    rc = internal_run_all(e, &call, error);
    for (uint32_t i = 0; i < count && rc == FF_OK; i++)
      if (call.requests[i].wrote) page->runs[page->count++] = args[i].run;
    arena_fini(&call.arena);
  }
  return rc;
}

static enum ff_rc free_keys_in(struct engine *member, const struct page *page,
                               struct ff_error *error) {
  struct call call = {.op = OP_run_scanner};
  arena_init(&call.arena);
  call_reserve(&call, page->count);
  for (uint32_t i = 0; i < page->count; i++) {
    if (!page->runs[i]->idempotency_key.len) continue;
    struct execution *run = arena_copy(&call.arena, page->runs[i], sizeof *run);
    run->place = (struct ff_str){0}; /* forgetting its limit keys would reset their rate windows */
    struct forget_run_names_args args = {run};
    call_request(member, &call, OP_forget_run_names, arena_copy(&call.arena, &args, sizeof args));
  }
  enum ff_rc rc = internal_run_all(member, &call, error);
  arena_fini(&call.arena);
  return rc;
}

/* ---- the event log ---- */

struct event_deletion {
  VEC(uint64_t) ids;
  enum ff_rc rc;
  struct ff_error *error;
};

static void delete_events_job(struct store_session *writer, void *user) {
  struct event_deletion *job = user;
  job->rc = store_delete_events(writer, job->ids.items, job->ids.count, job->error);
}

static uint64_t event_id_at(const struct record_scan *scan, uint32_t index) {
  return ((const struct event *)scan->records[index])->event_id;
}

static uint64_t last_event_id(const struct record_scan *scan) {
  return scan->count ? event_id_at(scan, scan->count - 1) : 0;
}

/* A store can't delete the newest event of its log, so the run with the page's newest event keeps its events. */
static enum ff_rc delete_events(struct engine *e, struct page *page, struct ff_error *error) {
  struct record_scan *scans = ARENA_ARRAY(&page->arena, struct record_scan, page->count);
  struct event_deletion job = {.error = error};
  uint32_t newest = 0;
  for (uint32_t i = 0; i < page->count; i++) {
    struct event from = {.execution_created_at = page->runs[i]->created_at,
                         .partition = page->runs[i]->partition,
                         .execution_id = page->runs[i]->id};
    scans[i] = (struct record_scan){.index = INDEX_event_by_execution,
                                    .from = arena_copy(&page->arena, &from, sizeof from),
                                    .limit = EVENTS_PER_RUN_MAX};
  }
  TRY(erasure_fetch(e, scans, page->count, &page->arena, error));
  for (uint32_t i = 1; i < page->count; i++)
    if (last_event_id(&scans[i]) > last_event_id(&scans[newest])) newest = i;
  for (uint32_t i = 0; i < page->count; i++)
    for (uint32_t k = 0; i != newest && scans[i].complete && k < scans[i].count; k++)
      VEC_PUSH(&page->arena, job.ids, event_id_at(&scans[i], k));
  if (job.ids.count) erasure_run_writer_job(e, delete_events_job, &job);
  return job.rc;
}

/* ---- the operation ---- */

static enum ff_rc discard_page(struct engine *e, struct ff_strs ids, struct ff_str task,
                               struct page *page, struct ff_error *error) {
  TRY(load_page(e, ids, task, page, error));
  TRY(delete_runs(e, page, error));
  if (!page->count) return FF_OK;
  for (uint32_t i = 0; e->config.shard_count && i <= e->config.shard_count; i++)
    if (i != e->config.shard_index) TRY(free_keys_in(engine_member(e, i), page, error));
  return delete_events(e, page, error);
}

static enum ff_rc check_arguments(const struct engine *e, const struct ff_discard_runs_args *a,
                                  struct ff_error *error) {
  struct ff_strs ids = a->execution_ids;
  struct exec_id id;
  if (ids.count > FF_DISCARD_RUNS_MAX)
    return error_field(error, FF_CODE_invalid_input, "execution_ids",
                       "must have at most %d items, got %zu; split the list into several calls",
                       FF_DISCARD_RUNS_MAX, ids.count);
  for (size_t i = 0; i < ids.count; i++)
    TRY(exec_id_parse(ids.items[i], "execution_ids", e->config.flow_partitions, &id, error));
  return text_check(a->execution_kind, "execution_kind", NAME_MAX_BYTES, error);
}

enum ff_rc discard_runs_run(struct engine *e, const void *args, void *result,
                            struct ff_error *error) {
  const struct ff_discard_runs_args *a = args;
  struct ff_discard_runs_result *out = result;
  enum ff_rc rc = FF_OK;
  TRY(engine_check_writable(e, error));
  TRY(check_arguments(e, a, error));
  for (size_t first = 0; first < a->execution_ids.count && rc == FF_OK; first += RUNS_PER_PAGE) {
    size_t left = a->execution_ids.count - first;
    struct ff_strs ids = {a->execution_ids.items + first,
                          left < RUNS_PER_PAGE ? left : RUNS_PER_PAGE};
    struct page page = {.count = 0};
    arena_init(&page.arena);
    rc = discard_page(e, ids, a->execution_kind, &page, error);
    out->discarded += page.count;
    arena_fini(&page.arena);
  }
  return rc;
}
