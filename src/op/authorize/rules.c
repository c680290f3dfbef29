/*
 * Applies the rules of rules.def before the operation of a limited caller runs. Its arguments are already validated.
 */
#include "op/authorize/rules.h"
#include "op/access/access.h"
#include "op/command/command.h"
#include "op/create/submit.h"
#include "op/execution/task_and_queue.h"
#include "op/hooks.h"
#include "op/tx/overlay_impl.h"
#include "op/task/roster.h"
#include "op/task/task.h"
#include "op/worker/definition.h"
#include "op/worker/worker.h"

enum { SHOWN_MAX_BYTES = 70, APP_TASKS_EXPECTED = 128 };

struct check {
  struct tx *tx;
  const struct caller *caller;
  const void *args, *prep; /* for RUN and LEASE, `args` points to the field */
  struct ff_error *error;
};

static enum ff_rc deny(const struct check *c, const char *action, struct ff_str name) {
  struct ff_str actor = text_cut(c->caller->actor, SHOWN_MAX_BYTES);
  struct ff_str shown = text_cut(name, SHOWN_MAX_BYTES);
  return error_set(c->error, FF_CODE_forbidden,
                   TEXT_FMT " may not %s \"" TEXT_FMT "\"; check its limits in the access file",
                   TEXT_ARG(actor), action, TEXT_ARG(shown));
}

static enum ff_rc deny_feature(const struct check *c, const char *feature) {
  struct ff_str actor = text_cut(c->caller->actor, SHOWN_MAX_BYTES);
  return error_set(c->error, FF_CODE_forbidden,
                   "%s needs an unlimited token, but " TEXT_FMT
                   " is limited to certain tasks, queues or events",
                   feature, TEXT_ARG(actor));
}

static enum ff_rc check_nothing(const struct check *c) {
  (void)c;
  return FF_OK;
}

/* ---- existing runs ---- */

static enum ff_rc find_run(struct tx *tx, struct exec_id id, const struct execution **run) {
  return tx_get_execution(tx, &(struct execution){.partition = id.partition, .id = id.uuid}, run);
}

/* A missing run is rejected too, because some of its records may outlive it. */
static enum ff_rc require_run(const struct check *c, struct exec_id id) {
  const struct execution *run = NULL;
  TRY(find_run(c->tx, id, &run));
  if (caller_sees_run(c->caller, run)) return FF_OK;
  return error_set(c->error, FF_CODE_execution_not_found, "not found: execution");
}

/* If the run is missing, the operation itself reports the lost lease. */
static enum ff_rc require_leased_run(const struct check *c, struct exec_id id) {
  const struct execution *run = NULL;
  TRY(find_run(c->tx, id, &run));
  return run ? require_run(c, id) : FF_OK;
}

static enum ff_rc require_id(const struct check *c, struct ff_str text) {
  struct exec_id id;
  TRY(exec_id_parse(text, "execution_id", tx_config(c->tx)->flow_partitions, &id, c->error));
  return require_run(c, id);
}

static enum ff_rc require_lease(const struct check *c, const struct ff_handle *handle) {
  const struct op_config *config = tx_config(c->tx);
  struct handle_body lease;
  TRY(handle_decode(handle, config->backend, config->flow_partitions, &lease, c->error));
  return require_leased_run(c, lease.execution);
}

static enum ff_rc check_id_field(const struct check *c) {
  return require_id(c, *(const struct ff_str *)c->args);
}

static enum ff_rc check_lease_field(const struct check *c) { return require_lease(c, c->args); }

static enum ff_rc check_prepared_run(const struct check *c) {
  return require_run(c, *(const struct exec_id *)c->prep);
}

static enum ff_rc check_tail(const struct check *c) {
  return require_id(c, ((const struct look_at_stream_args *)c->args)->tail.execution_id);
}

static enum ff_rc check_running_step(const struct check *c) {
  return require_lease(c, ((const struct mark_running_args *)c->args)->handle);
}

static enum ff_rc check_renewal(const struct check *c) {
  return require_lease(c, &((const struct renew_unless_recent_args *)c->args)->renew.handle);
}

/* ---- new runs ---- */

static enum ff_rc require_task(const struct check *c, struct ff_str task) {
  return caller_allows_task(c->caller, task) ? FF_OK : deny(c, "use the task", task);
}

static enum ff_rc require_queues(const struct check *c, struct ff_strs queues) {
  for (size_t i = 0; i < queues.count; i++)
    if (!caller_allows_queue(c->caller, queues.items[i]))
      return deny(c, "use the queue", queues.items[i]);
  return FF_OK;
}

static enum ff_rc require_events(const struct check *c, struct ff_strs events) {
  for (size_t i = 0; i < events.count; i++)
    if (!caller_allows_event(c->caller, events.items[i]))
      return deny(c, "use the event", events.items[i]);
  return FF_OK;
}

/* An absent queue stands for the task's own. */
static enum ff_rc require_task_in_queue(const struct check *c, struct ff_str task,
                                        struct ff_str queue) {
  TRY(require_task(c, task));
  if (!text_present(queue)) TRY(access_default_queue(c->tx, task, &queue));
  return caller_allows_run(c->caller, task, queue) ? FF_OK : deny(c, "use the queue", queue);
}

static enum ff_rc reject_shared_budgets(const struct check *c, const struct policy_facts *policy) {
  if (!policy->budget_ids.len && uuid_is_nil(policy->quota_policy_id)) return FF_OK;
  return deny_feature(c, "a policy with budget_ids or quota_policy_id");
}

static enum ff_rc require_new_run(const struct check *c, struct ff_str task, struct ff_str queue,
                                  struct ff_str policy) {
  struct policy_facts facts;
  TRY(require_task_in_queue(c, task, queue));
  if (!policy.len) return FF_OK;
  TRY(policy_parse(policy, tx_arena(c->tx), &facts, c->error));
  return reject_shared_budgets(c, &facts);
}

static enum ff_rc check_create(const struct check *c) {
  const struct ff_create_execution_args *a = c->args;
  TRY(require_task_in_queue(c, a->execution_kind, a->lane_id));
  return reject_shared_budgets(c, &((const struct create_prep *)c->prep)->policy);
}

static enum ff_rc check_submit(const struct check *c) {
  const struct ff_submit_args *a = c->args;
  if (text_present(a->flow_id) || a->join) return deny_feature(c, "submitting to a flow");
  TRY(require_task_in_queue(c, a->execution_kind, a->lane_id));
  return reject_shared_budgets(c, &((const struct submit_prep *)c->prep)->create.policy);
}

static enum ff_rc check_child(const struct check *c) {
  const struct ff_start_child_args *a = c->args;
  TRY(require_lease(c, &a->handle));
  return require_new_run(c, a->execution_kind, a->lane_id, a->policy);
}

static enum ff_rc check_publish(const struct check *c) {
  const struct ff_publish_event_args *a = c->args;
  return require_events(c, (struct ff_strs){&a->name, 1});
}

/* ---- schedules and queues ---- */

/* The prep of each operation on a schedule starts with the schedule's key. */
static enum ff_rc is_schedule_hidden(const struct check *c, bool *hidden) {
  const struct schedule *stored = NULL;
  bool sees = true;
  TRY(tx_get_schedule(c->tx, c->prep, &stored));
  if (stored) TRY(access_sees_schedule(c->tx, stored, &sees));
  *hidden = !sees;
  return FF_OK;
}

static enum ff_rc check_schedule(const struct check *c) {
  bool hidden = true;
  TRY(is_schedule_hidden(c, &hidden));
  if (!hidden) return FF_OK;
  return error_set(c->error, FF_CODE_schedule_not_found, "no schedule has this name");
}

static enum ff_rc check_new_schedule(const struct check *c) {
  const struct ff_put_schedule_args *a = ((const struct store_schedule_args *)c->args)->put;
  struct ff_str queue = text_equal_c(a->lane_id, "default") ? text_of(NULL, 0) : a->lane_id;
  bool hidden = true;
  TRY(require_new_run(c, a->execution_kind, queue, a->policy));
  TRY(is_schedule_hidden(c, &hidden));
  return hidden ? deny(c, "replace the schedule", a->name) : FF_OK;
}

/* A submission without a queue registers `default`, whatever its task's queue is. */
static enum ff_rc check_new_queue(const struct check *c) {
  const struct ff_register_lane_args *a = c->args;
  if (a->required_capabilities.len) return deny_feature(c, "registering capabilities");
  if (text_equal_c(a->lane_id, "default")) return FF_OK;
  return require_queues(c, (struct ff_strs){&a->lane_id, 1});
}

/* Runs that were submitted without a queue are stored in `default`, so its state affects every queue. */
static enum ff_rc check_whole_queue(const struct check *c) {
  struct ff_str queue = ((const struct ff_set_lane_state_args *)c->args)->lane_id;
  if (caller_owns_queue(c->caller, queue) && !text_equal_c(queue, "default")) return FF_OK;
  return deny(c, "control all runs of the queue", queue);
}

/* ---- workers ---- */

static enum ff_rc require_worker(const struct check *c, const struct worker *key) {
  const struct worker *stored = NULL;
  TRY(tx_get_worker(c->tx, key, &stored));
  if (!stored || access_controls_worker(c->tx, stored)) return FF_OK;
  return deny(c, "act as the worker", key->worker_instance_id);
}

/* The prep starts with the worker's key. */
static enum ff_rc check_worker(const struct check *c) { return require_worker(c, c->prep); }

static enum ff_rc require_taskless_worker(const struct check *c, struct ff_strs queues) {
  if (!queues.count) return deny_feature(c, "a worker without tasks or queues");
  for (size_t i = 0; i < queues.count; i++)
    if (!access_controls_worker(c->tx, &(struct worker){.lanes = queues.items[i]}))
      return deny(c, "register a worker for the whole queue", queues.items[i]);
  return FF_OK;
}

static enum ff_rc check_queue_worker(const struct check *c) {
  TRY(require_taskless_worker(c, ((const struct ff_register_worker_args *)c->args)->lanes));
  return check_worker(c);
}

static enum ff_rc require_definition(const struct check *c, const struct declared_task *task) {
  const struct registered_task *stored = NULL;
  struct task_definition parsed;
  TRY(definition_parse(task, tx_arena(c->tx), &parsed, c->error));
  TRY(require_task_in_queue(c, parsed.name, parsed.lane_id));
  TRY(task_find(c->tx, parsed.name, &stored));
  return !stored || access_sees_task(c->tx, stored) ? FF_OK : deny(c, "use the task", parsed.name);
}

/* A new version of an app removes the schedules of the tasks that it no longer has. */
static enum ff_rc require_app(const struct check *c, struct ff_str app) {
  struct tx_scan scan;
  if (!app.len) return FF_OK;
  TRY(tx_scan_open(c->tx, INDEX_task_by_app, &(struct registered_task){.app = app}, false,
                   APP_TASKS_EXPECTED, &scan));
  for (const void *record = NULL;;) {
    TRY(tx_scan_next(&scan, &record));
    const struct registered_task *task = record;
    if (!task) return FF_OK;
    if (!task->dropped && !access_sees_task(c->tx, task))
      return deny(c, "use some tasks of the app", app);
  }
}

static enum ff_rc check_registration(const struct check *c) {
  const struct worker_register_args *a = &((const struct store_tasks_args *)c->args)->registration;
  struct worker key = roster_key(a->worker_instance_id);
  if (a->limits.count && !a->keep_limits) return deny_feature(c, "changing a limit");
  TRY(a->tasks.count ? require_queues(c, a->lanes) : require_taskless_worker(c, a->lanes));
  enum ff_rc worst = FF_OK;
  for (size_t i = 0; i < a->tasks.count && (worst == FF_OK || worst == FF_MISS); i++)
    tx_note(require_definition(c, &a->tasks.items[i]), &worst);
  TRY(worst);
  for (size_t i = 0; i < a->tasks.count; i++) {
    TRY(require_events(c, a->tasks.items[i].on));
    TRY(require_events(c, a->tasks.items[i].cancel_on));
  }
  TRY(require_worker(c, &key));
  return require_app(c, a->app);
}

/* The claim itself skips the runs of other tasks in these queues. */
static enum ff_rc check_claim(const struct check *c) {
  const struct acquire_args *a = c->args;
  for (size_t i = 0; i < a->kinds.count; i++) TRY(require_task(c, a->kinds.items[i]));
  return require_queues(c, a->lane_ids);
}

static enum ff_rc check_command(const struct check *c) {
  const struct command *a = ((const struct apply_command_args *)c->args)->command;
  const struct command_prep *prep = c->prep;
  TRY(require_leased_run(c, prep->handle.execution));
  if (a->type == FF_command_type_wait && text_present(a->wait.event))
    TRY(require_events(c, (struct ff_strs){&a->wait.event, 1}));
  if (a->type != FF_command_type_start_child) return FF_OK;
  const struct ff_start_child_args *child = prep->delegate_args;
  return require_new_run(c, child->execution_kind, child->lane_id, child->policy);
}

/* ---- the table ---- */

static const struct rule {
  enum ff_rc (*check)(const struct check *); /* NULL denies */
  size_t field_offset;
} rules[OP_ALL_COUNT] = {
#define RUN(op) [OP_##op] = {check_id_field, offsetof(struct ff_##op##_args, execution_id)},
#define LEASE(op) [OP_##op] = {check_lease_field, offsetof(struct ff_##op##_args, handle)},
#define CHECK(op, function) [OP_##op] = {function, 0},
#define FILTERS(op) CHECK(op, check_nothing)
#define OPEN(op) CHECK(op, check_nothing)
#define DENY(op) CHECK(op, NULL)
#include "op/authorize/rules.def"
};

enum ff_rc access_check_operation(const struct caller *caller, enum op_id op,
                                  struct ff_error *error) {
  if (!caller_is_limited(caller) || rules[op].check) return FF_OK;
  return deny_feature(&(struct check){.caller = caller, .error = error}, op_infos[op].name);
}

enum ff_rc access_apply_rule(struct tx *tx, struct ff_error *error) {
  const struct overlay_run *run = tx->run;
  const struct rule *rule = &rules[run->op];
  struct check c = {tx, run->caller, run->args, run->prep, error};
  if (!rule->check) return deny_feature(&c, op_infos[run->op].name);
  c.args = (const char *)run->args + rule->field_offset;
  return rule->check(&c);
}
