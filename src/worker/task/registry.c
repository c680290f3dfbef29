/*
 * The task definitions of a runtime, and their registration together with the worker's process.
 */
#include "base/os/socket.h"
#include "base/process.h"
#include "worker/task/task.h"

#include <stdlib.h>
#include <unistd.h>

#define HANDLER_SUFFIX ".after_failure"
enum { TASK_NAME_MAX_BYTES = 256, QUEUE_MAX_BYTES = 64 };

/* ---- definitions ---- */

static enum ff_rc check_runtime(const struct ff_runtime *r, struct ff_error *error) {
  if (r->has_plain_handlers) return runtime_reject_mixed_handlers(error);
  if (!r->options.capabilities.count && !r->options.namespace_.len) return FF_OK;
  return error_field(error, FF_CODE_invalid_input,
                     r->options.capabilities.count ? "capabilities" : "namespace",
                     "a runtime with tasks cannot have capabilities or a namespace; use queues");
}

static enum ff_rc check_spec(const struct ff_task_spec *spec, struct ff_error *error) {
  size_t max_bytes = TASK_NAME_MAX_BYTES - (spec->after_failure ? strlen(HANDLER_SUFFIX) : 0);
  size_t len = ff_text(spec->name).len;
  if (!len || len > max_bytes)
    return error_field(error, FF_CODE_invalid_input, "name",
                       "a task's name must have 1 to %zu bytes, got %zu", max_bytes, len);
  if (spec->run) return FF_OK;
  return error_field(error, FF_CODE_invalid_input, "run", "task \"%s\" needs a handler in `run`",
                     spec->name);
}

static enum ff_rc check_unique(const struct ff_runtime *r, struct ff_str name,
                               struct ff_error *error) {
  for (uint32_t i = 0; i < r->tasks.count; i++)
    if (text_equal(r->tasks.definitions[i].name, name))
      return error_field(error, FF_CODE_invalid_input, "name",
                         "the runtime already has a task \"" TEXT_FMT "\"", TEXT_ARG(name));
  return FF_OK;
}

/* The default is that of ff_task_definition.lane_id. */
static struct ff_str choose_queue(struct arena *arena, const struct ff_task_spec *spec) {
  if (spec->queue) return arena_text(arena, ff_text(spec->queue));
  size_t len = strnlen(spec->name, QUEUE_MAX_BYTES);
  char *queue = arena_copy(arena, spec->name, len);
  for (size_t i = 0; i < len; i++)
    if ((unsigned char)queue[i] > '~') queue[i] = '_';
  return text_of(queue, len);
}

static void add_definition(struct runtime_tasks *tasks, const struct ff_task_definition *definition,
                           bool has_failure_handler) {
  size_t count = ++tasks->count;
  tasks->definitions = heap_realloc(tasks->definitions, count * sizeof *tasks->definitions);
  tasks->options = heap_realloc(tasks->options, count * sizeof *tasks->options);
  tasks->definitions[count - 1] = *definition;
  tasks->options[count - 1] = (struct ff_task_options){.after_failure = has_failure_handler};
}

enum ff_rc ff_runtime_task(struct ff_runtime *runtime, const struct ff_task_spec *task,
                           struct ff_error *error) {
  struct ff_task_spec spec = FF_TASK_SPEC_INIT;
  struct arena *arena = &runtime->arena;
  char handler_name[TASK_NAME_MAX_BYTES + sizeof HANDLER_SUFFIX];
  if (!task) return error_field(error, FF_CODE_invalid_input, "task", "must not be NULL");
  TRY(api_sized_copy(&spec, sizeof spec, task, task->size, "task", error));
  TRY(check_runtime(runtime, error));
  TRY(check_spec(&spec, error));
  snprintf(handler_name, sizeof handler_name, "%s" HANDLER_SUFFIX, spec.name);
  TRY(check_unique(runtime, ff_text(spec.name), error));
  if (spec.after_failure) TRY(check_unique(runtime, ff_text(handler_name), error));

  struct ff_task_definition shared = {.lane_id = choose_queue(arena, &spec),
                                      .retries = spec.retries,
                                      .backoff = arena_text(arena, ff_text(spec.backoff))};
  struct ff_task_definition own = shared;
  struct ff_task_schedule schedule = {.cron = arena_text(arena, ff_text(spec.cron))};
  own.name = arena_text(arena, ff_text(spec.name));
  own.timeout_ms = spec.timeout_ms;
  own.deadline_ms = spec.deadline_ms;
  own.limits = runtime_copy_names(arena, spec.limits);
  if (spec.cron)
    own.schedules = (struct ff_task_schedules){arena_copy(arena, &schedule, sizeof schedule), 1};
  add_definition(&runtime->tasks, &own, spec.after_failure != NULL);
  runtime_set_handler(runtime, spec.name, spec.run, spec.user);
  if (!spec.after_failure) return FF_OK;
  shared.name = arena_text(arena, ff_text(handler_name));
  add_definition(&runtime->tasks, &shared, false);
  runtime_set_handler(runtime, handler_name, spec.after_failure, spec.user);
  return FF_OK;
}

static bool contains(struct ff_strs list, struct ff_str name) {
  for (size_t i = 0; i < list.count; i++)
    if (text_equal(list.items[i], name)) return true;
  return false;
}

void task_choose_queues(struct ff_runtime *r) {
  struct ff_runtime_options *o = &r->options;
  struct ff_str *queues = ARENA_ARRAY(&r->arena, struct ff_str, r->tasks.count);
  struct ff_str *names = ARENA_ARRAY(&r->arena, struct ff_str, r->tasks.count + o->kinds.count);
  bool serves_all = !o->lane_ids.count;
  if (serves_all) o->lane_ids.items = queues;
  o->kinds.items = memcpy(names, o->kinds.items, o->kinds.count * sizeof *names);
  for (uint32_t i = 0; i < r->tasks.count; i++) {
    const struct ff_task_definition *task = &r->tasks.definitions[i];
    if (serves_all && !contains(o->lane_ids, task->lane_id))
      queues[o->lane_ids.count++] = task->lane_id;
    if (contains(o->lane_ids, task->lane_id) && !contains(o->kinds, task->name))
      names[o->kinds.count++] = task->name;
  }
  /* A program may call ff_submit before its tasks are first registered, which leaves those runs in `default`. The
   * engine gives this worker only its own tasks. An older server wouldn't, and a token may not allow that queue. */
  r->tasks.claims_default =
      serves_all && !r->engine->client && !contains(o->lane_ids, TEXT_LIT("default"));
}

/* ---- registration ---- */

void task_retire(struct ff_runtime *r, struct ff_str worker_instance_id, bool crashed) {
  struct ff_retire_worker_args args = FF_ARGS(retire_worker);
  args.worker_instance_id = worker_instance_id;
  args.crashed = crashed;
  (void)!ff_retire_worker(r->engine, &args, NULL, NULL); /* the registration expires otherwise */
}

/* A server on another machine can't see that these processes have exited. */
static void retire_dead_neighbors(struct ff_runtime *r, struct ff_neighbors neighbors) {
  for (size_t i = 0; i < neighbors.count; i++) {
    const struct ff_neighbor *neighbor = &neighbors.items[i];
    char start_time[PROCESS_START_SIZE];
    snprintf(start_time, sizeof start_time, TEXT_FMT, TEXT_ARG(neighbor->process_start));
    if ((int)neighbor->pid > 0 && process_has_exited((int)neighbor->pid, start_time))
      task_retire(r, neighbor->worker_instance_id, true);
  }
}

enum ff_rc task_register(struct ff_runtime *r, struct ff_error *error) {
  const struct ff_str features[] = {TEXT_LIT("compensation"), TEXT_LIT("undoes_all")};
  struct ff_register_tasks_args args = FF_ARGS(register_tasks);
  struct ff_register_tasks_result result;
  struct process_identity self;
  char host[256] = "";
  uint32_t count = r->tasks.count;
  if (gethostname(host, sizeof host - 1) == 0) args.host = ff_text(host);
  if (process_identify_self(&self)) {
    args.machine = ff_text(self.machine);
    args.process_start = ff_text(self.start_time);
  }
  args.worker_instance_id = r->options.worker_instance_id;
  args.liveness_ttl_ms = runtime_liveness_ms(r);
  args.sdk = TEXT_LIT("flowfabric-c/" PROGRAM_VERSION);
  args.pid = (uint32_t)getpid();
  args.slots = r->options.max_concurrent;
  args.lanes = r->options.lane_ids;
  args.features = (struct ff_strs){features, ARRAY_LEN(features)};
  args.tasks = (struct ff_task_definitions){r->tasks.definitions, count};
  args.options = (struct ff_task_options_list){r->tasks.options, count};
  TRY(api_register_as_worker(r->engine, &args, &result, error));
  for (size_t i = 0; i < result.warnings.count; i++)
    runtime_log(r, FF_LOG_WARN, TEXT_FMT, TEXT_ARG(result.warnings.items[i]));
  retire_dead_neighbors(r, result.neighbors);
  ff_clear(&result);
  return FF_OK;
}
