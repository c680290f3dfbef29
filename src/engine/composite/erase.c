/*
 * An erasure takes these steps:
 *
 * 1. The runs (erase_family.c) or the subject are marked, and each gets an `erasure` record.
 * 2. Their records, log events and search words are deleted, a page at a time.
 * 3. The bytes that the deletions have left behind are removed from the store's files.
 * 4. The `erasure` records are deleted.
 *
 * Steps 2 to 4 handle all `erasure` records and can be repeated. So any engine can finish an
 * erasure after a crash, and several engines can do so concurrently. If step 2 fails for one
 * erasure, as it does for a run with a corrupt row, its record stays and the others finish.
 */
#include "engine/composite/erase.h"

#include "engine/common/clock.h"
#include "engine/common/log.h"
#include "engine/composite/erase_family.h"
#include "engine/composite/event_delivery.h"
#include "engine/executor/executor.h"
#include "engine/executor/internal.h"
#include "engine/executor/read.h"
#include "engine/executor/state.h"
#include "engine/search/search.h"
#include "op/execution/erasing.h"
#include "op/tx/vec.h"
#include "store/calls.h"
#include "store/sqlite/backlog.h"

enum { ERASURES_PER_PAGE = 256, DELIVERY_ATTEMPTS = 100 };

struct erasures {
  const struct erasure **items;
  uint32_t count, capacity;
};

/* One pass over all `erasure` records. */
struct erasure_pass {
  const struct erasure *own; /* the run or subject that the caller is erasing; NULL = all */
  struct arena arena;
  struct erasures listed, deleted;
  struct ff_error failure; /* of the first skipped erasure that concerns the caller */
};

struct erasure_calls {
  _Atomic uint32_t running;
};

const struct module erasure_calls_module = {.state_size = sizeof(struct erasure_calls)};

/* The members of a sharded store are numbered from 0, which is `e`, to shard_count. */
static struct engine *member(struct engine *e, uint32_t number) {
  uint32_t index = (e->config.shard_index + number) % (e->config.shard_count + 1);
  return number ? engine_member(e, index) : e;
}

enum ff_rc erasure_check_open(const struct engine *e, struct ff_error *error) {
  if (!atomic_load(&e->gate.closing)) return FF_OK;
  return error_set(error, FF_CODE_unavailable, "the engine is closing; the erasure resumes later");
}

/* A row that can't be read would be left behind, so it is an error. */
enum ff_rc erasure_fetch(struct engine *e, struct record_scan *scans, uint32_t count,
                         struct arena *arena, struct ff_error *error) {
  struct read_loads loads = {.scans = scans, .scan_count = count};
  int64_t now = 0;
  if (count) TRY(reader_fetch(e, &loads, arena, &now, error));
  for (uint32_t i = 0; i < count; i++) {
    if (!scans[i].unreadable_count) continue;
    if (error) *error = *scans[i].unreadable[0];
    return scans[i].unreadable[0]->rc;
  }
  return FF_OK;
}

static void note_failure(struct erasure_pass *pass, const char *name, const struct ff_error *why) {
  if (pass->failure.rc != FF_OK) return;
  pass->failure = *why;
  snprintf(pass->failure.detail, sizeof pass->failure.detail,
           "cannot finish erasing %.50s, but other erasures are not affected: %.140s", name,
           why->detail);
}

/* A record that can't be read concerns every caller, because it may be the caller's own. */
static enum ff_rc list_erasures(struct engine *e, uint32_t most, struct erasure_pass *pass,
                                struct ff_error *error) {
  static const struct erasure first;
  struct erasures *out = &pass->listed;
  for (bool more = true; more && out->count < most;) {
    struct record_scan scan = {.index = INDEX_walk_erasure,
                               .from = out->count ? out->items[out->count - 1] : &first,
                               .after = out->count > 0,
                               .limit = SWEEP_BATCH};
    struct read_loads loads = {.scans = &scan, .scan_count = 1};
    int64_t now = 0;
    TRY(reader_fetch(e, &loads, &pass->arena, &now, error));
    if (scan.unreadable_count) note_failure(pass, "an unknown run or subject", scan.unreadable[0]);
    for (uint32_t i = 0; i < scan.count; i++) VEC_PUSH(&pass->arena, *out, scan.records[i]);
    more = scan.count && !scan.complete;
  }
  return FF_OK;
}

static struct erasures page_at(struct erasures all, uint32_t first) {
  uint32_t left = all.count - first;
  return (struct erasures){.items = all.items + first,
                           .count = left < ERASURES_PER_PAGE ? left : ERASURES_PER_PAGE};
}

/* Applies erase_run_page or end_erasure to every erasure of a page. */
static enum ff_rc apply_step(struct engine *e, enum op_id op, struct erasures page, bool *wrote,
                             struct ff_error *error) {
  struct call call = {.op = OP_run_scanner};
  TRY(erasure_check_open(e, error));
  internal_pace(e);
  arena_init(&call.arena);
  call_reserve(&call, page.count);
  for (uint32_t i = 0; i < page.count; i++) call_request(e, &call, op, &page.items[i]);
  enum ff_rc rc = internal_run_all(e, &call, error);
  *wrote = false;
  for (uint32_t i = 0; i < page.count && rc == FF_OK; i++) *wrote |= call.requests[i].wrote;
  arena_fini(&call.arena);
  return rc;
}

/* ---- the event log and the files ---- */

struct writer_job {
  VEC(uint64_t) event_ids;
  enum ff_rc rc;
  struct ff_error *error;
};

/* A job blocks other writes, so it should not be left with SQLite's backlog or a checkpoint. */
void erasure_run_writer_job(struct engine *e, session_job_fn *run, void *job) {
  store_sqlite_write_backlog(e->store);
  executor_run_job(e, run, job);
}

static void delete_events_job(struct store_session *writer, void *user) {
  struct writer_job *job = user;
  job->rc = store_delete_events(writer, job->event_ids.items, job->event_ids.count, job->error);
}

static void clear_scratch_job(struct store_session *writer, void *user) {
  struct writer_job *job = user;
  job->rc = store_clear_scratch(writer, job->error);
}

static enum ff_rc delete_log_events(struct engine *e, struct erasures page, bool *more,
                                    struct ff_error *error) {
  struct record_scan scans[ERASURES_PER_PAGE];
  struct writer_job job = {.error = error};
  struct arena arena;
  uint32_t count = 0;
  arena_init(&arena);
  for (uint32_t i = 0; i < page.count; i++) {
    const struct erasure *run = page.items[i];
    if (run->is_subject || !run->position) continue;
    struct event from = {.execution_created_at = run->position,
                         .partition = run->partition,
                         .execution_id = run->id};
    scans[count++] = (struct record_scan){.index = INDEX_event_by_execution,
                                          .from = arena_copy(&arena, &from, sizeof from),
                                          .limit = COMMIT_ROWS / page.count};
  }
  job.rc = erasure_fetch(e, scans, count, &arena, error);
  for (uint32_t i = 0; i < count && job.rc == FF_OK; i++)
    for (uint32_t k = 0; k < scans[i].count; k++)
      VEC_PUSH(&arena, job.event_ids, ((const struct event *)scans[i].records[k])->event_id);
  *more = job.event_ids.count > 0;
  if (*more) erasure_run_writer_job(e, delete_events_job, &job);
  arena_fini(&arena);
  return job.rc;
}

static enum ff_rc scrub_store(struct engine *e, struct ff_error *error) {
  struct writer_job job = {.error = error};
  for (uint32_t i = 0; i <= e->config.shard_count && job.rc == FF_OK; i++)
    erasure_run_writer_job(member(e, i), clear_scratch_job, &job);
  TRY(job.rc);
  return store_is_sqlite_file(e->store) ? store_sqlite_scrub(e->store, error) : FF_OK;
}

/* ---- finishing ---- */

/* An acknowledged event must reach its receivers, because it may cancel the customer's runs. */
static enum ff_rc delete_published(struct engine *e, const struct erasure *subject,
                                   uint32_t *deleted, struct ff_error *error) {
  struct erase_subject_page_args args = {subject};
  struct erase_subject_page_result page = {0};
  for (uint32_t stalls = 0, errors = 0; !page.is_done;) {
    if (stalls == DELIVERY_ATTEMPTS || errors)
      return error_set(error, FF_CODE_store_busy,
                       "an event of an erased subject has not been delivered yet, so the erasure "
                       "will finish later; run `ff doctor` if this persists");
    TRY(erasure_check_open(e, error));
    TRY(run_step(e, OP_erase_subject_page, &args, &page, error));
    *deleted += page.deleted;
    if (page.awaits_delivery) (void)scan_events(e, store_now(e), &errors);
    stalls = page.awaits_delivery && !page.deleted ? stalls + 1 : 0;
  }
  return FF_OK;
}

/* The subject's own shard goes first, because it copies its pending events to the others. */
static enum ff_rc delete_subject(struct engine *e, const struct erasure *subject, uint32_t *deleted,
                                 struct ff_error *error) {
  struct clear_erased_subject_args clear = {subject};
  struct clear_erased_subject_result cleared;
  TRY(delete_published(e, subject, deleted, error));
  for (uint32_t i = 1, copies = 0; i <= e->config.shard_count; i++)
    TRY(delete_published(member(e, i), subject, &copies, error));
  return run_step(e, OP_clear_erased_subject, &clear, &cleared, error);
}

static enum ff_rc forget_names_in_other_members(struct engine *e, const struct erasure *run,
                                                struct ff_error *error) {
  struct execution key = {.partition = run->partition, .id = run->id};
  struct record_get get = {.kind = RECORD_KIND_execution, .key = &key};
  struct read_loads loads = {.gets = &get, .get_count = 1};
  struct forget_run_names_result forgotten;
  struct arena arena;
  int64_t now = 0;
  arena_init(&arena);
  enum ff_rc rc = reader_fetch(e, &loads, &arena, &now, error);
  const struct execution *x = rc == FF_OK ? get.record : NULL;
  struct forget_run_names_args args = {x};
  bool has_names = x && x->erasing && (x->idempotency_key.len || x->place.len);
  for (uint32_t i = 1; has_names && i <= e->config.shard_count && rc == FF_OK; i++)
    rc = run_step(member(e, i), OP_forget_run_names, &args, &forgotten, error);
  arena_fini(&arena);
  return rc;
}

static enum ff_rc delete_page(struct engine *e, struct erasures page, struct ff_error *error) {
  for (uint32_t i = 0; e->config.shard_count && i < page.count; i++)
    TRY(forget_names_in_other_members(e, page.items[i], error));
  for (bool more = true; more;) TRY(apply_step(e, OP_erase_run_page, page, &more, error));
  for (bool more = true; more;) TRY(delete_log_events(e, page, &more, error));
  for (uint32_t i = 0, deleted = 0; i < page.count; i++)
    if (page.items[i]->subject.len) TRY(delete_subject(e, page.items[i], &deleted, error));
  return FF_OK;
}

/* Whether the error comes from the erasure's own data, as opposed to the store as a whole. */
static bool is_specific_to(const struct erasure *erasure, const struct ff_error *why) {
  return why->code == FF_CODE_corruption ||
         (erasure->is_subject && why->code == FF_CODE_store_busy);
}

static void skip_erasure(struct erasure_pass *pass, const struct erasure *erasure,
                         const struct ff_error *why) {
  const struct erasure *own = pass->own;
  struct ff_id id;
  if (own &&
      (own->partition != erasure->partition || !family_has_same_prefix(own->id, erasure->id)))
    return;
  exec_id_format_plain((struct exec_id){erasure->partition, erasure->id}, &id);
  note_failure(pass, erasure->is_subject ? "a subject" : id.text, why);
}

/* If the page fails as a whole, its erasures are repeated one at a time. */
static enum ff_rc delete_or_skip(struct engine *e, struct erasure_pass *pass, struct erasures page,
                                 struct ff_error *error) {
  struct ff_error why = {0};
  bool has_failed = page.count == 1 || delete_page(e, page, &why) != FF_OK;
  for (uint32_t i = 0; i < page.count; i++) {
    struct erasures one = {.items = page.items + i, .count = 1};
    enum ff_rc rc = has_failed ? delete_page(e, one, &why) : FF_OK;
    if (rc == FF_OK) {
      VEC_PUSH(&pass->arena, pass->deleted, page.items[i]);
    } else if (is_specific_to(page.items[i], &why)) {
      skip_erasure(pass, page.items[i], &why);
    } else {
      if (error) *error = why;
      return rc;
    }
  }
  return FF_OK;
}

/* Hiding adds erasures, so they are listed again. A root stays until its descendants are hidden. */
static enum ff_rc list_hidden(struct engine *e, struct erasure_pass *pass, struct ff_error *error) {
  struct erasures *listed = &pass->listed;
  bool has_resumed = false;
  TRY(list_erasures(e, UINT32_MAX, pass, error));
  for (uint32_t i = 0; i < listed->count; i++) {
    struct ff_error why = {0};
    if (!listed->items[i]->has_descendants) continue;
    has_resumed = true;
    if (family_resume_hiding(e, listed->items[i], &why) != FF_OK)
      skip_erasure(pass, listed->items[i], &why);
  }
  if (!has_resumed) return FF_OK;
  *listed = (struct erasures){0};
  arena_reset(&pass->arena);
  TRY(list_erasures(e, UINT32_MAX, pass, error));
  uint32_t count = 0;
  for (uint32_t i = 0; i < listed->count; i++)
    if (!listed->items[i]->has_descendants) listed->items[count++] = listed->items[i];
  listed->count = count;
  return FF_OK;
}

static enum ff_rc run_pass(struct engine *e, struct erasure_pass *pass, struct ff_error *error) {
  bool wrote = false;
  TRY(list_hidden(e, pass, error));
  for (uint32_t i = 0; i < pass->listed.count; i += ERASURES_PER_PAGE)
    TRY(delete_or_skip(e, pass, page_at(pass->listed, i), error));
  if (pass->deleted.count) {
    TRY(search_erase(e, error));
    TRY(scrub_store(e, error));
  }
  for (uint32_t i = 0; i < pass->deleted.count; i += ERASURES_PER_PAGE)
    TRY(apply_step(e, OP_end_erasure, page_at(pass->deleted, i), &wrote, error));
  if (error && pass->failure.rc != FF_OK) *error = pass->failure;
  return pass->failure.rc;
}

static enum ff_rc finish_all(struct engine *e, const struct erasure *own,
                             struct ff_finish_erasures_result *result, struct ff_error *error) {
  struct erasure_pass pass = {.own = own};
  arena_init(&pass.arena);
  modules_of(e)->erasure_calls->running++;
  enum ff_rc rc = run_pass(e, &pass, error);
  modules_of(e)->erasure_calls->running--;
  arena_fini(&pass.arena);
  if (rc == FF_OK && result) result->finished = pass.deleted.count;
  return rc;
}

enum ff_rc finish_erasures_run(struct engine *e, const void *args, void *result,
                               struct ff_error *error) {
  (void)args;
  TRY(engine_check_writable(e, error));
  return finish_all(e, NULL, result, error);
}

enum ff_rc erase_run_run(struct engine *e, const void *args, void *result, struct ff_error *error) {
  const struct ff_erase_run_args *a = args;
  uint32_t hidden = 0;
  struct exec_id id;
  TRY(engine_check_writable(e, error));
  TRY(exec_id_parse(a->execution_id, "execution_id", e->config.flow_partitions, &id, error));
  modules_of(e)->erasure_calls->running++;
  enum ff_rc rc = family_hide(e, a, id, &hidden, error);
  modules_of(e)->erasure_calls->running--;
  TRY(rc);
  struct erasure own = {.partition = id.partition, .id = id.uuid};
  if (!a->dry_run && !a->defer) TRY(finish_all(e, &own, NULL, error));
  ((struct ff_erase_run_result *)result)->erased = hidden;
  return FF_OK;
}

enum ff_rc erase_subject_run(struct engine *e, const void *args, void *result,
                             struct ff_error *error) {
  struct mark_erased_subject_result marked;
  uint32_t deleted = 0;
  TRY(engine_check_writable(e, error));
  TRY(run_step(e, OP_mark_erased_subject, args, &marked, error));
  marked.key.subject = ((const struct ff_erase_subject_args *)args)->subject;
  TRY(delete_subject(e, &marked.key, &deleted, error));
  TRY(finish_all(e, &marked.key, NULL, error));
  ((struct ff_erase_subject_result *)result)->erased = deleted;
  return FF_OK;
}

/* ---- resuming ---- */

static void log_failure(void *engine, enum ff_rc rc, void *result, const struct ff_error *error) {
  (void)result;
  if (rc != FF_OK) scan_log_failure(engine, SCANNER_PURGE, error);
}

void erasures_resume(struct engine *e) {
  struct ff_finish_erasures_args args = FF_ARGS(finish_erasures);
  struct erasure_pass pass = {0};
  struct ff_error error;
  if (modules_of(e)->erasure_calls->running) return;
  arena_init(&pass.arena);
  enum ff_rc rc = list_erasures(e, 1, &pass, &error);
  arena_fini(&pass.arena);
  if (pass.listed.count || pass.failure.rc != FF_OK)
    rc = engine_call_async(e, OP_finish_erasures, &args, log_failure, e, &error);
  log_failure(e, rc, NULL, &error);
}
