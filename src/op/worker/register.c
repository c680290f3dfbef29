/*
 * store_tasks: the transaction behind worker_register. The engine has checked the schedules and computed their times.
 */
#include "base/lines.h"
#include "op/access/access.h"
#include "op/execution/task_and_queue.h"
#include "op/limit/limit.h"
#include "op/schedule/schedule.h"
#include "op/task/task.h"
#include "op/tx/vec.h"
#include "op/worker/definition.h"
#include "op/worker/deploy.h"
#include "op/worker/limits.h"
#include "op/worker/offered_features.h"
#include "op/worker/worker.h"

#include <stdlib.h>

enum { LIMITS_OF_WORKER_MAX = 1000, TTL_MAX_MS = 86400000, WARNINGS_MAX = 20 };

struct limit_call {
  struct ff_set_limit_args args;
  void *prep;
};

struct register_prep {
  struct task_definition *definitions; /* sorted by name */
  struct limit_call *limits;
  struct ff_str lanes, tasks; /* as in the worker's record */
};

/* ---- arguments ---- */

static enum ff_rc check_count(size_t count, size_t max, const char *field, struct ff_error *e) {
  if (count <= max) return FF_OK;
  return error_field(e, FF_CODE_invalid_input, field, "must have at most %zu items, got %zu", max,
                     count);
}

static enum ff_rc check_worker(const struct worker_register_args *a, struct ff_error *e) {
  TRY(worker_id_check(a->worker_instance_id, "worker_instance_id", e));
  if (text_present(a->worker_id)) TRY(worker_id_check(a->worker_id, "worker_id", e));
  if (a->liveness_ttl_ms < 1 || a->liveness_ttl_ms > TTL_MAX_MS)
    return error_field(e, FF_CODE_invalid_input, "liveness_ttl_ms", "must be 1 to %d, got %llu",
                       TTL_MAX_MS, (unsigned long long)a->liveness_ttl_ms);
  TRY(text_check(a->host, "host", NAME_MAX_BYTES, e));
  TRY(text_check(a->sdk, "sdk", NAME_MAX_BYTES, e));
  TRY(text_check(a->machine, "machine", NAME_MAX_BYTES, e));
  TRY(text_check(a->process_start, "process_start", NAME_MAX_BYTES, e));
  TRY(text_check(a->app, "app", NAME_MAX_BYTES, e));
  TRY(check_count(a->lanes.count, TASKS_OF_WORKER_MAX, "lanes", e));
  for (size_t i = 0; i < a->lanes.count; i++) TRY(lane_check(a->lanes.items[i], "lanes", e));
  TRY(check_count(a->tasks.count, TASKS_OF_WORKER_MAX, "tasks", e));
  return check_count(a->limits.count, LIMITS_OF_WORKER_MAX, "limits", e);
}

static int compare_definitions(const void *a, const void *b) {
  return text_compare(((const struct task_definition *)a)->name,
                      ((const struct task_definition *)b)->name);
}

static enum ff_rc prepare_tasks(const struct worker_register_args *a, struct register_prep *p,
                                struct arena *arena, struct ff_error *e) {
  size_t count = a->tasks.count;
  struct ff_str *lines = ARENA_ARRAY(arena, struct ff_str, count + 1);
  p->definitions = ARENA_ARRAY(arena, struct task_definition, count + 1);
  for (size_t i = 0; i < count; i++)
    if (definition_parse(&a->tasks.items[i], arena, &p->definitions[i], e) != FF_OK)
      return definition_error_at(e, "tasks", i);
  qsort(p->definitions, count, sizeof *p->definitions, compare_definitions);
  for (size_t i = 0; i < count; i++) {
    const struct task_definition *d = &p->definitions[i];
    if (i && text_equal(d[-1].name, d->name))
      return error_field(e, FF_CODE_invalid_input, "tasks",
                         "the task \"" TEXT_FMT "\" is listed twice", TEXT_ARG(d->name));
    lines[i] =
        arena_printf(arena, TEXT_FMT "\t" TEXT_FMT, TEXT_ARG(d->name), TEXT_ARG(d->definition));
  }
  p->tasks = count ? lines_join(arena, (struct ff_strs){lines, count}) : TEXT_LIT("");
  return FF_OK;
}

static struct ff_str join_lanes(const struct worker_register_args *a, const struct register_prep *p,
                                struct arena *arena) {
  size_t count = a->lanes.count ? a->lanes.count : a->tasks.count;
  struct ff_str *lanes = ARENA_ARRAY(arena, struct ff_str, count + 1);
  for (size_t i = 0; i < count; i++)
    lanes[i] = a->lanes.count ? a->lanes.items[i] : p->definitions[i].lane_id;
  return count ? lines_join(arena, names_sort_unique(lanes, count)) : TEXT_LIT("");
}

static enum ff_rc prepare_limits(const struct op_config *config, struct ff_limit_definitions limits,
                                 struct register_prep *p, struct arena *arena, struct ff_error *e) {
  p->limits = ARENA_ARRAY(arena, struct limit_call, limits.count + 1);
  for (size_t i = 0; i < limits.count; i++) {
    const struct ff_limit_definition *l = &limits.items[i];
    struct limit_call *call = &p->limits[i];
    call->args =
        (struct ff_set_limit_args){sizeof call->args, l->name, l->running, l->open, l->per};
    call->prep = arena_zalloc(arena, op_code_set_limit.prep_size);
    if (op_code_set_limit.prepare(config, &call->args, call->prep, arena, e) == FF_OK) continue;
    if (e && strcmp(e->field, "limit") == 0) snprintf(e->field, sizeof e->field, "name");
    return definition_error_at(e, "limits", i);
  }
  return FF_OK;
}

static enum ff_rc register_prepare(const struct op_config *config, const void *args, void *prep,
                                   struct arena *arena, struct ff_error *e) {
  const struct worker_register_args *a = &((const struct store_tasks_args *)args)->registration;
  struct register_prep *p = prep;
  TRY(check_worker(a, e));
  TRY(prepare_tasks(a, p, arena, e));
  p->lanes = join_lanes(a, p, arena);
  return prepare_limits(config, a->limits, p, arena, e);
}

/* ---- the parts of a registration ---- */

struct registration {
  struct tx *tx;
  const struct worker_register_args *args;
  const struct register_prep *prep;
  struct worker_register_result *result;
  struct ff_str *warnings;
};

static void add_warning(struct registration *r, struct ff_str text) {
  if (r->result->warnings.count < WARNINGS_MAX) r->warnings[r->result->warnings.count++] = text;
}

static struct ff_str absent_if_empty(struct ff_str text) {
  return text.len ? text : (struct ff_str){0};
}

static bool implements(const struct registration *r, const char *feature) {
  for (size_t i = 0; i < r->args->features.count; i++)
    if (text_equal_c(r->args->features.items[i], feature)) return true;
  return false;
}

static const struct worker *store_worker(struct registration *r, const struct worker *read) {
  const struct worker_register_args *a = r->args;
  struct worker key = roster_key(a->worker_instance_id);
  bool was_live = worker_is_live(read, tx_now(r->tx));
  struct worker *w = read ? tx_edit_worker(r->tx, read) : tx_insert_worker(r->tx, &key);
  w->worker_id = text_present(a->worker_id) ? a->worker_id : a->worker_instance_id;
  w->lanes = r->prep->lanes;
  w->capabilities = TEXT_LIT("");
  w->liveness_ttl_ms = (int64_t)a->liveness_ttl_ms;
  w->host = absent_if_empty(a->host);
  w->pid = a->pid;
  w->sdk = absent_if_empty(a->sdk);
  w->slots = a->slots;
  w->machine = absent_if_empty(a->machine);
  w->process_start = absent_if_empty(a->process_start);
  w->app = absent_if_empty(a->app);
  w->tasks = r->prep->tasks;
  w->stopping = 0;
  w->knows_features = offered_features_level(r->tx);
  w->compensates = implements(r, "compensation");
  w->confirms_failures = implements(r, "child_reopening");
  w->undoes_all = implements(r, "undoes_all");
  w->limits = a->keep_limits ? (struct ff_str){0} : task_limits_encode(tx_arena(r->tx), a->limits);
  worker_announce(r->tx, w, was_live);
  r->result->outcome = was_live ? FF_outcome_refreshed : FF_outcome_registered;
  r->result->next_expiry_ms = w->expires_at;
  return w;
}

static enum ff_rc store_definition(struct registration *r, const struct task_definition *given) {
  const struct registered_task *read;
  const struct task_definition *stored;
  struct tx *tx = r->tx;
  enum ff_rc worst = task_find(tx, given->name, &read);
  TRY(tx_get_task_definition(tx, given, &stored));
  TRY(worst);
  struct registered_task key = {.name = given->name};
  struct registered_task *task =
      read ? tx_edit_registered_task(tx, read) : tx_insert_registered_task(tx, &key);
  if (!read) task->registered_at = tx_now(tx);
  task->definitions = lines_prepend(tx_arena(tx), task->definitions, given->definition);
  struct task_definition next = *given;
  next.app = absent_if_empty(r->args->app);
  /* Moving the task to an app that doesn't define it would remove its schedules. */
  if (r->args->keep_schedules && (task->schedule_slots || task->subscriptions.len))
    next.app = stored ? stored->app : task->app;
  next.keeps_schedules = r->args->keep_schedules && (!stored || stored->keeps_schedules);
  if (r->args->keep_schedules) next.schedules = stored ? stored->schedules : (struct ff_str){0};
  if (r->args->keep_schedules)
    next.subscriptions = stored ? stored->subscriptions : (struct ff_str){0};
  if (next.keeps_schedules && (task->schedule_slots || task->subscriptions.len))
    add_warning(r, arena_printf(tx_arena(tx),
                                "the %s of task \"" TEXT_FMT "\" were not removed, because "
                                "this worker's token lacks the submit scope",
                                task->schedule_slots ? "schedules" : "subscriptions",
                                TEXT_ARG(task->name)));
  if (stored && record_equal(RECORD_KIND_task_definition, stored, &next)) return FF_OK;
  struct task_definition *d =
      stored ? tx_edit_task_definition(tx, stored) : tx_insert_task_definition(tx, given);
  next.head = d->head;
  *d = next;
  return FF_OK;
}

/* For a worker that may not change limits. Those of other workers follow deploys (limits.h). */
static enum ff_rc create_limit(struct registration *r, const struct limit_call *call,
                               struct ff_error *e) {
  struct ff_set_limit_result ignored = {0};
  const struct named_limit *stored;
  TRY(tx_get_named_limit(r->tx, &(struct named_limit){.name = call->args.limit}, &stored));
  if (!limit_is_bounded(stored))
    return op_code_set_limit.run(r->tx, &call->args, call->prep, &ignored, e);
  if (!limit_is_defined_as(stored, &call->args, call->prep))
    add_warning(r, arena_printf(tx_arena(r->tx),
                                "the limit \"" TEXT_FMT "\" keeps its stored definition, because "
                                "changing it needs the admin scope",
                                TEXT_ARG(stored->name)));
  return FF_OK;
}

static enum ff_rc enable_task_lookups(struct tx *tx) {
  struct setting key = {.name = TEXT_LIT(TASKS_SETTING)};
  const struct setting *stored;
  TRY(tx_get_setting(tx, &key, &stored));
  if (!stored) tx_insert_setting(tx, &key)->value = TEXT_LIT("1");
  return FF_OK;
}

/* The schedules of a named app are not orphans while the app is down, because its next deploy removes them. */
static enum ff_rc report_if_orphan(struct registration *r, const struct roster *roster,
                                   const struct schedule *listed) {
  const struct registered_task *task;
  const struct schedule *s;
  TRY(tx_get_schedule(r->tx, listed, &s));
  if (!s || s->withdrawn_at || !schedule_belongs_to_task(s)) return FF_OK;
  if (roster_count(roster, s->execution_kind, (struct ff_str){0})) return FF_OK;
  TRY(task_find(r->tx, s->execution_kind, &task));
  if (task && task->app.len) return FF_OK;
  if (!caller_allows_run(tx_caller(r->tx), s->execution_kind, s->lane_id)) return FF_OK;
  if (task && !task->orphaned) tx_edit_registered_task(r->tx, task)->orphaned = 1;
  if (!s->orphaned) tx_edit_schedule(r->tx, s)->orphaned = 1;
  add_warning(r, arena_printf(tx_arena(r->tx),
                              "the schedule \"" TEXT_FMT "\" still fires, but no running worker "
                              "defines its task; if the task was removed, delete the schedule with "
                              "`ff schedule delete`",
                              TEXT_ARG(s->name)));
  return FF_OK;
}

/* Opens the scan, and loads all that the orphan check will look at. */
static enum ff_rc list_task_schedules(struct tx *tx, const struct schedule ***out, size_t *count) {
  struct tx_scan scan;
  VEC(const struct schedule *) found = {0};
  TRY(tx_scan_open(tx, INDEX_schedule_by_origin, &(struct schedule){0}, false, 256, &scan));
  for (;;) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    const struct schedule *s = record;
    if (!s || s->namespace_.len) break;
    if (schedule_belongs_to_task(s)) VEC_PUSH(tx_arena(tx), found, s);
  }
  *out = found.items, *count = found.count;
  return FF_OK;
}

static void report_name_clash(struct registration *r, const struct roster *others,
                              struct ff_str task) {
  struct ff_str app = r->args->app;
  for (size_t i = 0; app.len && i < others->version_count; i++) {
    struct ff_str other = others->versions[i].worker->app;
    if (!other.len || text_equal(other, app)) continue;
    if (!roster_entry_definition(&others->versions[i], task).len) continue;
    add_warning(r, arena_printf(tx_arena(r->tx),
                                "the apps \"" TEXT_FMT "\" and \"" TEXT_FMT "\" both define the "
                                "task \"" TEXT_FMT "\", so they can take each other's runs; "
                                "rename the task in one of them",
                                TEXT_ARG(app), TEXT_ARG(other), TEXT_ARG(task)));
    return;
  }
}

/* In other job queues, `default` is where every task goes unless it names a queue. */
static void report_empty_default_queue(struct registration *r) {
  if (!r->args->tasks.count || !text_equal_c(r->prep->lanes, "default")) return;
  for (size_t i = 0; i < r->args->tasks.count; i++)
    if (text_equal_c(r->prep->definitions[i].lane_id, "default")) return;
  add_warning(r, TEXT_LIT("this worker serves only the queue \"default\", but none of its "
                          "tasks has that queue, so it skips their runs; set the queue of the "
                          "tasks to \"default\", or remove the worker's list of queues"));
}

/* Two services that share an app name and an event look like a deploy that has renamed a task. */
static void report_unsubscribed(struct registration *r, struct ff_str tasks) {
  for (struct ff_str task; lines_next(&tasks, &task);)
    if (caller_allows_task(tx_caller(r->tx), task))
      add_warning(r, arena_printf(tx_arena(r->tx),
                                  "the task \"" TEXT_FMT "\" is unsubscribed from its events, "
                                  "because another task has taken them over in the current version "
                                  "of its app; unless you renamed the task, give this service its "
                                  "own app name",
                                  TEXT_ARG(task)));
}

static struct ff_neighbors list_neighbors(struct tx *tx, const struct roster *others,
                                          struct ff_str machine) {
  struct ff_neighbor *items = ARENA_ARRAY(tx_arena(tx), struct ff_neighbor, others->count + 1);
  size_t count = 0;
  for (size_t i = 0; machine.len && i < others->count; i++) {
    const struct worker *w = others->items[i].worker;
    if (text_equal(w->machine, machine) && access_controls_worker(tx, w))
      items[count++] = (struct ff_neighbor){w->worker_instance_id, w->pid, w->process_start};
  }
  return (struct ff_neighbors){items, count};
}

static enum ff_rc register_run(struct tx *tx, const void *args, const void *prep, void *result,
                               struct ff_error *e) {
  const struct store_tasks_args *step = args;
  const struct worker_register_args *a = &step->registration;
  struct registration r = {tx, a, prep, result,
                           ARENA_ARRAY(tx_arena(tx), struct ff_str, WARNINGS_MAX)};
  struct deploy d = {.tx = tx,
                     .starts = {step->starts, step->start_count},
                     .keeps_schedules = a->keep_schedules,
                     .error = e};
  struct worker key = roster_key(a->worker_instance_id);
  const struct schedule **schedules;
  size_t schedule_count = 0;
  r.result->warnings.items = r.warnings;
  r.result->protocol = a->protocol;
  r.result->features = offered_features_list(tx);
  enum ff_rc worst = tx_get_worker(tx, &key, &d.before);
  tx_note(roster_load(tx, a->worker_instance_id, &d.roster), &worst);
  tx_note(list_task_schedules(tx, &schedules, &schedule_count), &worst);
  if (a->tasks.count) tx_note(enable_task_lookups(tx), &worst);
  for (size_t i = 0; i < a->tasks.count; i++)
    tx_note(store_definition(&r, &r.prep->definitions[i]), &worst);
  for (size_t i = 0; a->keep_limits && i < a->limits.count; i++)
    tx_note(create_limit(&r, &r.prep->limits[i], e), &worst);
  TRY(worst);
  r.result->neighbors = list_neighbors(tx, &d.roster, a->machine);
  for (size_t i = 0; i < a->tasks.count; i++)
    report_name_clash(&r, &d.roster, a->tasks.items[i].record.name);
  report_empty_default_queue(&r);
  d.after = store_worker(&r, d.before);
  roster_add(tx_arena(tx), &d.roster, d.after);
  TRY(deploy_settle(&d));
  report_unsubscribed(&r, d.unsubscribed);
  for (size_t i = 0; i < schedule_count; i++)
    tx_note(report_if_orphan(&r, &d.roster, schedules[i]), &worst);
  return worst;
}

const struct op_code op_code_store_tasks = {sizeof(struct register_prep), register_prepare, NULL,
                                            register_run};
