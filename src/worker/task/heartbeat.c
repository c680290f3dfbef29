/*
 * What the thread of ff_runtime_run reports: that the worker is alive or stopping, which steps have been
 * running for a while, and which handlers are still executing after they lost their lease. renew.c renews the leases.
 */
#include "worker/task/task.h"

enum { LONG_STEP_US = 1000000, STOPPING_PERIOD_US = 500000 };

/* A copy of a job's state, for use without the runtime's lock. */
struct snapshot {
  struct ff_job *job;
  uint64_t generation;
  struct ff_handle handle;
  struct ff_running_step step;
  struct ff_running_steps running;
  bool is_lost;
};

struct ff_running_steps task_view_running(const struct ff_job *job,
                                          struct ff_running_step *storage) {
  const struct run *run = job->commands.running;
  if (!run) return (struct ff_running_steps){NULL, 0};
  int64_t took_us = clock_monotonic_us() - job->commands.running_since_us;
  *storage = (struct ff_running_step){.handle = job->handle,
                                      .name = run->name,
                                      .key = run->key,
                                      .attempt = job->commands.running_attempt,
                                      .took_ms = (uint64_t)took_us / 1000,
                                      .started_after = job->commands.running_after};
  return (struct ff_running_steps){storage, 1};
}

void task_set_running(struct ff_job *job, const struct run *run) {
  struct job_commands *c = &job->commands;
  pthread_mutex_lock(&job->runtime->lock);
  c->running = run;
  c->is_running_reported = false;
  if (run) {
    c->running_since_us = run->began_us;
    c->running_attempt = run->shown.tries;
    c->running_after = run->behind;
  }
  pthread_mutex_unlock(&job->runtime->lock);
}

/* Call with the lock held. Returns NULL if the job has nothing to report. */
static struct snapshot *snapshot_job(struct ff_job *job, bool is_stopping, struct arena *arena) {
  struct job_commands *c = &job->commands;
  if (!job->held || !atomic_load(&job->at_work)) return NULL;
  int64_t now_us = clock_monotonic_us();
  bool is_lost = atomic_load(&job->lost);
  bool has_long_step =
      c->running && !c->is_running_reported && now_us - c->running_since_us >= LONG_STEP_US;
  if (is_lost && !c->lost_at_us) c->lost_at_us = now_us;
  if (is_lost ? now_us - c->lost_at_us > LOST_HANDLER_WAIT_US : !has_long_step && !is_stopping)
    return NULL;
  struct snapshot *s = ARENA_NEW(arena, struct snapshot);
  *s = (struct snapshot){
      .job = job, .generation = job->generation, .handle = job->handle, .is_lost = is_lost};
  if (!is_lost && !has_long_step) return s;
  c->is_running_reported = true;
  s->running = task_view_running(job, &s->step);
  s->step.name = arena_text(arena, s->step.name);
  s->step.key = arena_text(arena, s->step.key);
  return s;
}

struct snapshots {
  struct snapshot **items;
  size_t count;
};

/* Holds the failure handlers of these runs back for another lease duration. */
static void postpone_failure_handlers(struct ff_runtime *r, struct snapshots lost,
                                      struct arena *arena) {
  struct ff_apply_commands_args args = FF_ARGS(apply_commands);
  struct ff_command *commands = ARENA_ARRAY(arena, struct ff_command, lost.count);
  struct ff_command_options *options = ARENA_ARRAY(arena, struct ff_command_options, lost.count);
  for (size_t i = 0; i < lost.count; i++) {
    commands[i].type = FF_command_type_settle;
    commands[i].handle = lost.items[i]->handle;
    options[i].running = lost.items[i]->running;
  }
  for (size_t at = 0; at < lost.count; at += FF_COMMANDS_MAX) {
    size_t count = lost.count - at < FF_COMMANDS_MAX ? lost.count - at : FF_COMMANDS_MAX;
    args.commands = (struct ff_commands){commands + at, count};
    args.options = (struct ff_command_options_list){options + at, count};
    (void)!ff_apply_commands(r->engine, &args, NULL, NULL); /* the next heartbeat repeats it */
  }
}

static void note_successors(struct ff_runtime *r, struct snapshots held,
                            struct ff_handover_leases handover) {
  pthread_mutex_lock(&r->lock);
  for (size_t i = 0; i < held.count; i++) {
    struct ff_job *job = held.items[i]->job;
    bool is_listed = false;
    for (size_t k = 0; k < handover.count; k++) is_listed |= handover.items[k].index == i;
    if (job->generation == held.items[i]->generation)
      atomic_store(&job->commands.has_successor, is_listed);
  }
  pthread_mutex_unlock(&r->lock);
}

static enum ff_rc renew_registration(struct ff_runtime *r, struct snapshots held, bool is_stopping,
                                     struct arena *arena, struct ff_error *error) {
  struct ff_renew_worker_args args = FF_ARGS(renew_worker);
  struct ff_renew_worker_result result;
  struct ff_renew_item *leases = ARENA_ARRAY(arena, struct ff_renew_item, held.count + 1);
  struct ff_running_step *running = ARENA_ARRAY(arena, struct ff_running_step, held.count + 1);
  args.worker_instance_id = r->options.worker_instance_id;
  args.stopping = is_stopping;
  args.leases = (struct ff_renew_items){leases, held.count};
  args.running.items = running;
  for (size_t i = 0; i < held.count; i++) {
    leases[i].handle = held.items[i]->handle;
    if (held.items[i]->running.count) running[args.running.count++] = held.items[i]->step;
  }
  TRY(ff_renew_worker(r->engine, &args, &result, error));
  note_successors(r, held, result.handover);
  bool is_forgotten = r->tasks.count && result.outcome == FF_outcome_not_registered;
  ff_clear(&result);
  return is_forgotten && !is_stopping ? task_register(r, error) : FF_OK;
}

int64_t task_send_heartbeat(struct ff_runtime *r) {
  bool is_due = r->tasks.is_heartbeat_due;
  r->tasks.is_heartbeat_due = false;
  bool is_stopping = atomic_load(&r->tasks.drain_ends_us) != 0;
  uint32_t slots = r->options.max_concurrent;
  struct arena arena;
  struct ff_error error;
  arena_init(&arena);
  struct snapshots held = {ARENA_ARRAY(&arena, struct snapshot *, slots), 0};
  struct snapshots lost = {ARENA_ARRAY(&arena, struct snapshot *, slots), 0};
  pthread_mutex_lock(&r->lock);
  for (uint32_t i = 0; i < slots; i++) {
    struct snapshot *s = snapshot_job(&r->jobs[i], is_stopping, &arena);
    struct snapshots *list = s && s->is_lost ? &lost : &held;
    if (s) list->items[list->count++] = s;
  }
  pthread_mutex_unlock(&r->lock);
  if (lost.count) postpone_failure_handlers(r, lost, &arena);
  bool renews = (is_due || is_stopping || held.count) && !atomic_load(&r->given_up);
  if (renews && renew_registration(r, held, is_stopping, &arena, &error) && !is_stopping)
    runtime_log(r, FF_LOG_WARN, "could not send a heartbeat: %s", ff_code_name(error.code));
  arena_fini(&arena);
  return clock_boot_us() + (is_stopping ? STOPPING_PERIOD_US : CHECK_US);
}
