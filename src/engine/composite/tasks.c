/*
 * worker_register, renew_worker and retire_worker as sequences of operations.
 */
#include "engine/composite/tasks.h"

#include "engine/composite/commands.h"
#include "engine/composite/local_workers.h"
#include "engine/composite/schedule_times.h"
#include "engine/executor/internal.h"
#include "engine/executor/read.h"
#include "engine/executor/test_clock.h"
#include "engine/executor/waiters.h"
#include "op/execution/read.h"
#include "op/task/task.h"
#include "op/worker/definition.h"
#include "op/worker/schedules.h"

enum { LEASES_MAX = 10000, CRON_MAX_BYTES = 512 };

/* ---- worker_register ---- */

/* The stored list separates its entries with tabs and newlines. */
static struct ff_str with_spaces(struct arena *arena, struct ff_str text) {
  char *copy = arena_alloc(arena, text.len + 1);
  for (size_t i = 0; i < text.len; i++)
    copy[i] = text.ptr[i] == '\t' || text.ptr[i] == '\n' ? ' ' : text.ptr[i];
  return text_of(copy, text.len);
}

static enum ff_rc compute_start(struct engine *e, struct arena *arena,
                                struct ff_task_schedule given, struct schedule_start *out,
                                struct ff_error *error) {
  TRY(text_check(given.cron, "cron", CRON_MAX_BYTES, error));
  TRY(text_check(given.zone, "zone", NAME_MAX_BYTES, error));
  struct ff_put_schedule_args put = {
      .name = TEXT_LIT("task"), .expression = with_spaces(arena, given.cron), .zone = given.zone};
  struct store_schedule_args store = {.put = &put};
  enum ff_rc rc = schedule_fill_times(e, &store, arena, error);
  if (rc != FF_OK && strcmp(error->field, "expression") == 0)
    snprintf(error->field, sizeof error->field, "cron");
  TRY(rc);
  out->schedule.cron = store.put->expression;
  out->schedule.zone = store.put->zone.len ? store.put->zone : TEXT_LIT("UTC");
  out->next_at = store.next_at;
  return FF_OK;
}

/* Replaces the task's schedules by their normal form, and appends their next times to `starts`. */
static enum ff_rc compute_starts(struct engine *e, struct arena *arena, struct declared_task *task,
                                 struct schedule_start *starts, struct ff_error *error) {
  size_t count = task->schedules.count;
  if (!count) return FF_OK;
  if (count > TASK_SCHEDULES_MAX)
    return error_field(error, FF_CODE_invalid_input, "schedules",
                       "must have at most %d items, got %zu", TASK_SCHEDULES_MAX, count);
  struct ff_task_schedule *normal = ARENA_ARRAY(arena, struct ff_task_schedule, count);
  for (size_t i = 0; i < count; i++) {
    if (compute_start(e, arena, task->schedules.items[i], &starts[i], error) != FF_OK)
      return definition_error_at(error, "schedules", i);
    starts[i].task = task->record.name;
    normal[i] = starts[i].schedule;
  }
  task->schedules.items = normal;
  return FF_OK;
}

static enum ff_rc compute_all_starts(struct engine *e, struct arena *arena,
                                     struct store_tasks_args *step, struct ff_error *error) {
  struct declared_tasks *given = &step->registration.tasks;
  size_t room = 1;
  if (!given->count || given->count > TASKS_OF_WORKER_MAX) return FF_OK; /* the step rejects that */
  for (size_t i = 0; i < given->count; i++)
    if (given->items[i].schedules.count <= TASK_SCHEDULES_MAX)
      room += given->items[i].schedules.count;
  struct declared_task *tasks = arena_copy(arena, given->items, given->count * sizeof *tasks);
  struct schedule_start *starts = ARENA_ARRAY(arena, struct schedule_start, room);
  for (size_t i = 0; i < given->count; i++) {
    if (compute_starts(e, arena, &tasks[i], starts + step->start_count, error) != FF_OK)
      return definition_error_at(error, "tasks", i);
    step->start_count += tasks[i].schedules.count;
  }
  given->items = tasks;
  step->starts = starts;
  return FF_OK;
}

enum ff_rc register_tasks_build(struct engine *e, struct call *call, struct ff_error *error) {
  struct store_tasks_args *step = ARENA_NEW(&call->arena, struct store_tasks_args);
  struct ff_error problem;
  step->registration = *(const struct worker_register_args *)call->args;
  enum ff_rc rc = compute_all_starts(e, &call->arena, step, &problem);
  if (rc != FF_OK && error) *error = problem;
  TRY(rc);
  call_reserve(call, 1);
  struct request *r = call_request(e, call, OP_store_tasks, step);
  if (r->refused && error) *error = r->error;
  return r->rc;
}

enum ff_rc register_tasks_finish(struct engine *e, struct call *call, void *view,
                                 struct arena *arena, struct ff_error *error) {
  const struct worker_register_args *a = call->args;
  const struct request *r = &call->requests[0];
  struct worker_register_result *out = view;
  (void)arena;
  if (r->rc != FF_OK) *error = r->error;
  TRY(r->rc);
  *out = ((const struct store_tasks_result *)r->result)->registration;
  struct ff_neighbor self = {a->worker_instance_id, a->pid, a->process_start};
  local_workers_add(e, a->machine, &self);
  for (size_t i = 0; i < a->features.count; i++)
    if (text_equal_c(a->features.items[i], "exit_report"))
      local_workers_expect_report(e, a->worker_instance_id);
  if (e->clock) test_clock_set_registered(e, a->worker_instance_id, true, a->slots);
  /* They may have died while no engine was watching. */
  for (size_t i = 0; i < out->neighbors.count; i++)
    local_workers_add(e, a->machine, &out->neighbors.items[i]);
  return FF_OK;
}

/* ---- renew_worker ---- */

enum ff_rc renew_worker_build(struct engine *e, struct call *call, struct ff_error *error) {
  const struct ff_renew_worker_args *a = call->args;
  if (a->leases.count > LEASES_MAX)
    return error_field(error, FF_CODE_invalid_input, "leases",
                       "must have at most %d items, got %zu", LEASES_MAX, a->leases.count);
  struct refresh_worker_args *refresh = ARENA_NEW(&call->arena, struct refresh_worker_args);
  struct ff_renew_args *each = ARENA_ARRAY(&call->arena, struct ff_renew_args, a->leases.count + 1);
  refresh->heartbeat.worker_instance_id = a->worker_instance_id;
  refresh->claims = a->claims;
  refresh->stopping = a->stopping;
  refresh->leases = a->leases;
  TRY(running_check_count(a->running, error));
  call_reserve(call, (uint32_t)(a->leases.count + a->running.count) + 1);
  struct request *r = call_request(e, call, OP_refresh_worker, refresh);
  if (r->refused && error) *error = r->error;
  TRY(r->rc);
  for (size_t i = 0; i < a->leases.count; i++) {
    each[i] = (struct ff_renew_args){.size = sizeof each[i], .handle = a->leases.items[i].handle};
    call_request(e, call, OP_renew_unless_recent, &each[i]);
  }
  running_request(e, call, a->running, NULL);
  return FF_OK;
}

/* Any other error comes from the store, and must not make the worker drop a run. */
static bool means_lost(const struct request *r) {
  switch (r->error.code) {
    case FF_CODE_execution_not_found:
    case FF_CODE_execution_not_active:
    case FF_CODE_lease_revoked:
    case FF_CODE_lease_expired:
    case FF_CODE_stale_lease:
    case FF_CODE_corruption: return true;
    default: return r->refused;
  }
}

static bool is_stale_report(const struct request *r) {
  return r->op == OP_mark_running &&
         (means_lost(r) || r->error.code == FF_CODE_step_limit_exceeded);
}

enum ff_rc renew_worker_finish(struct engine *e, struct call *call, void *view, struct arena *arena,
                               struct ff_error *error) {
  struct ff_renew_worker_result *out = view;
  struct ff_lost_lease *lost = ARENA_ARRAY(arena, struct ff_lost_lease, call->request_count);
  for (uint32_t i = 0; i < call->request_count; i++) {
    const struct request *r = &call->requests[i];
    if (r->rc == FF_OK || is_stale_report(r)) continue;
    if (i == 0 || !means_lost(r)) {
      *error = r->error;
      return r->rc;
    }
    lost[out->lost.count++].index = i - 1;
  }
  const struct refresh_worker_result *refreshed = call->requests[0].result;
  const struct worker *w = refreshed->worker;
  out->lost.items = lost;
  out->handover = refreshed->handover;
  out->outcome = refreshed->heartbeat.outcome;
  if (w)
    local_workers_add(e, w->machine,
                      &(struct ff_neighbor){w->worker_instance_id, w->pid, w->process_start});
  return FF_OK;
}

/* ---- retire_worker ---- */

static void request_revoke(struct engine *e, struct call *call, const struct execution *x) {
  struct ff_revoke_lease_args *revoke = ARENA_NEW(&call->arena, struct ff_revoke_lease_args);
  revoke->execution_id = execution_id_text(x, &call->arena);
  revoke->worker_instance_id = x->worker_instance_id;
  revoke->reason = TEXT_LIT("worker process exited");
  call_request(e, call, OP_revoke_lease, revoke);
}

static void request_reclaim(struct engine *e, struct call *call, const struct execution *x) {
  struct ff_auto_reclaim_args *reclaim = ARENA_NEW(&call->arena, struct ff_auto_reclaim_args);
  reclaim->execution_id = execution_id_text(x, &call->arena);
  call_request(e, call, OP_auto_reclaim, reclaim);
}

static void request_release(struct engine *e, struct call *call, const struct execution *x) {
  struct command *release = ARENA_NEW(&call->arena, struct command);
  struct apply_command_args *args = ARENA_NEW(&call->arena, struct apply_command_args);
  release->type = FF_command_type_release;
  view_handle(x, e->config.backend, FF_handle_kind_fresh, 1, &release->handle);
  args->command = release;
  call_request(e, call, OP_apply_command, args);
}

/* Whether the run counts as one that lost its worker. */
static bool is_to_blame(const struct engine *e, const struct ff_retire_worker_args *a,
                        const struct execution *x) {
  for (size_t i = 0; !a->crashed && i < a->overdue.count; i++) {
    struct handle_body lease;
    if (handle_decode(&a->overdue.items[i].handle, e->config.backend, e->config.flow_partitions,
                      &lease, NULL) == FF_OK &&
        uuid_equal(lease.lease_id, x->lease_id))
      return true;
  }
  return a->crashed || x->ownership_state != FF_ownership_state_leased;
}

/* Runs the requests and frees the call. Losing a race for a lease is no error. */
static enum ff_rc run_on_leases(struct engine *e, struct call *call, uint32_t *revoked,
                                struct ff_error *error) {
  enum ff_rc rc = call->request_count ? internal_run(e, call, error) : FF_OK;
  for (uint32_t i = 0; i < call->request_count && rc == FF_OK; i++) {
    const struct request *r = &call->requests[i];
    *revoked += r->op == OP_revoke_lease && r->rc == FF_OK && r->wrote;
    if (r->rc == FF_OK || means_lost(r) || is_stale_report(r)) continue;
    if (error) *error = r->error;
    rc = r->rc;
  }
  arena_fini(&call->arena);
  return rc;
}

static enum ff_rc record_running(struct engine *e, struct ff_running_steps running,
                                 struct ff_error *error) {
  struct call call = {.op = OP_run_scanner};
  uint32_t revoked = 0;
  TRY(running_check_count(running, error));
  arena_init(&call.arena);
  call_reserve(&call, (uint32_t)running.count);
  running_request(e, &call, running, NULL);
  return run_on_leases(e, &call, &revoked, error);
}

static enum ff_rc revoke_page(struct engine *e, const struct ff_retire_worker_args *a,
                              const struct list_worker_leases_result *page, uint32_t *revoked,
                              struct ff_error *error) {
  struct call call = {.op = OP_run_scanner};
  arena_init(&call.arena);
  call_reserve(&call, page->count);
  for (uint32_t i = 0; i < page->count; i++)
    if (is_to_blame(e, a, page->items[i])) request_revoke(e, &call, page->items[i]);
  return run_on_leases(e, &call, revoked, error);
}

static enum ff_rc reclaim_page(struct engine *e, const struct ff_retire_worker_args *a,
                               const struct list_worker_leases_result *page, uint32_t *reclaimed,
                               struct ff_error *error) {
  struct call call = {.op = OP_run_scanner};
  TRY(revoke_page(e, a, page, reclaimed, error));
  /* A claim that was still executing has now begun to wait. If it took one of these runs, the
   * crash could count twice. */
  claims_end_of_worker(e, a->worker_instance_id);
  arena_init(&call.arena);
  call_reserve(&call, page->count);
  for (uint32_t i = 0; i < page->count; i++) {
    if (is_to_blame(e, a, page->items[i])) request_reclaim(e, &call, page->items[i]);
    else request_release(e, &call, page->items[i]);
  }
  return run_on_leases(e, &call, reclaimed, error);
}

static enum ff_rc reclaim_runs(struct engine *e, const struct ff_retire_worker_args *a,
                               uint32_t *reclaimed, struct ff_error *error) {
  struct list_worker_leases_args args = {sizeof args, a->worker_instance_id, NULL};
  struct execution position;
  enum ff_rc rc;
  do {
    struct list_worker_leases_result page;
    struct arena arena;
    arena_init(&arena);
    rc = read_step(e, OP_list_worker_leases, &args, &page, &arena, error);
    if (rc == FF_OK) rc = reclaim_page(e, a, &page, reclaimed, error);
    args.after = rc == FF_OK && page.last ? &position : NULL;
    if (args.after) position = *page.last; /* only its numbers are used */
    arena_fini(&arena);
  } while (args.after);
  return rc;
}

/* The record goes last, so that an interrupted call leaves a worker that can be retired again. */
enum ff_rc retire_worker_run(struct engine *e, const void *args, void *result,
                             struct ff_error *error) {
  const struct ff_retire_worker_args *a = args;
  struct ff_retire_worker_result *out = result;
  struct ff_mark_worker_dead_args mark = {.size = sizeof mark,
                                          .worker_instance_id = a->worker_instance_id,
                                          .reason = ff_text(a->crashed  ? "crashed"
                                                            : a->frozen ? "frozen"
                                                                        : "stopped")};
  struct ff_mark_worker_dead_result marked;
  TRY(engine_check_writable(e, error));
  TRY(worker_id_check(a->worker_instance_id, "worker_instance_id", error));
  if (a->overdue.count > LEASES_MAX)
    return error_field(error, FF_CODE_invalid_input, "overdue",
                       "must have at most %d items, got %zu", LEASES_MAX, a->overdue.count);
  if (a->running.count) TRY(record_running(e, a->running, error));
  if (a->crashed || a->frozen) {
    claims_end_of_worker(e, a->worker_instance_id);
    TRY(reclaim_runs(e, a, &out->reclaimed, error));
  }
  if (config_is_shard(&e->config)) return FF_OK; /* home owns the worker's record */
  TRY(run_step(e, OP_mark_worker_dead, &mark, &marked, error));
  local_workers_remove(e, a->worker_instance_id);
  if (e->clock) test_clock_set_registered(e, a->worker_instance_id, false, 0);
  out->outcome = marked.outcome;
  return FF_OK;
}
