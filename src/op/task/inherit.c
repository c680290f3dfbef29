/*
 * Applying the current definition to a run that continues as new: see inherit.h.
 */
#include "op/task/inherit.h"

#include "base/json/json.h"
#include "base/lines.h"
#include "op/execution/policy_record.h"
#include "op/execution/rewrite.h"
#include "op/execution/task_and_queue.h"
#include "op/values/place.h"
#include "op/task/limit_by.h"
#include "op/task/roster.h"
#include "op/task/task.h"

/* ---- copies of a definition ----
 *
 * The Python SDK sends its task's settings with every run, so that they apply before a worker has registered the task.
 * A setting that equals that of the submitter's definition is therefore not an override. */

/* After a run has continued as new, `definition` is that of the worker which wrote the input. */
static bool has_submitted_settings(const struct execution *x) {
  return !x->generation || !x->payload_replaced ||
         x->inherited & (INHERITS_RESUBMITTED | INHERITS_EDITED);
}

static enum ff_rc read_policy_fields(struct tx *tx, const struct execution *x,
                                     const struct json **first) {
  struct ff_str stored;
  const struct json *policy;
  TRY(policy_record_read(tx, x, &stored));
  if (stored.ptr && json_parse_nul(stored, tx_arena(tx), &policy, &(struct json_error){0}))
    *first = policy->first;
  return FF_OK;
}

enum ff_rc task_find_submitted_definition(struct tx *tx, const struct execution *x,
                                          const struct task_definition **found) {
  struct task_definition key = {.name = x->execution_kind};
  const struct json *field = NULL;
  if (x->inherited & INHERITS_EDITED) TRY(read_policy_fields(tx, x, &field));
  else key.definition = x->definition;
  for (; field; field = field->next)
    if (text_equal_c(field->key, POLICY_SUBMITTER)) key.definition = field->text;
  return key.definition.len ? tx_get_task_definition(tx, &key, found) : FF_OK;
}

static void inherit_queue(struct execution *x, const struct task_definition *d) {
  if (!x->kind_offer && text_equal(x->lane_id, d->lane_id)) x->inherited |= INHERITS_QUEUE;
}

static enum ff_rc add_submitter_to_policy(struct tx *tx, struct execution *x,
                                          struct ff_str definition, struct ff_error *e) {
  const struct json *field = NULL;
  struct buffer policy;
  TRY(read_policy_fields(tx, x, &field));
  if (!field) return FF_OK;
  buffer_init(&policy);
  buffer_printf(&policy, "{\"" POLICY_SUBMITTER "\":");
  json_write_text(&policy, definition);
  for (; field; field = field->next)
    if (!text_equal_c(field->key, POLICY_SUBMITTER)) json_append_field(&policy, field);
  buffer_append_char(&policy, '}');
  struct ff_str json = arena_text(tx_arena(tx), buffer_text(&policy));
  buffer_fini(&policy);
  TRY(policy_parse(json, tx_arena(tx), &(struct policy_facts){0}, e));
  return execution_rewrite_policy(tx, x, json);
}

enum ff_rc task_remember_submitter(struct tx *tx, struct execution *x, struct ff_error *e) {
  const struct task_definition *submitted = NULL;
  if (!x->execution_kind.len || x->inherited & INHERITS_EDITED) return FF_OK;
  bool is_known = x->definition.len && has_submitted_settings(x);
  TRY(add_submitter_to_policy(tx, x, is_known ? x->definition : TEXT_LIT(""), e));
  /* Without a policy, only the queue can be a copy. */
  if (is_known && !x->has_policy) TRY(task_find_submitted_definition(tx, x, &submitted));
  if (submitted) inherit_queue(x, submitted);
  x->inherited |= INHERITS_EDITED;
  return FF_OK;
}

static bool has_same_retries(struct arena *arena, const struct retry_policy *own,
                             const struct task_definition *d) {
  struct retry_policy its;
  if (retry_policy_parse(d->retry_policy, arena, &its, NULL) != FF_OK) return false;
  if (own->delay_count != its.delay_count || own->retryable_category_count) return false;
  for (size_t i = 0; i < its.delay_count; i++)
    if (own->delays_ms[i] != its.delays_ms[i]) return false;
  return own->max_retries == its.max_retries && own->exponential == its.exponential &&
         own->delay_ms == its.delay_ms && own->initial_delay_ms == its.initial_delay_ms &&
         own->max_delay_ms == its.max_delay_ms && own->multiplier == its.multiplier &&
         own->jitter == its.jitter;
}

bool task_mark_copied_limits(struct arena *arena, struct execution *x,
                             const struct task_definition *d) {
  if (x->inherited & INHERITS_LIMITS) return true;
  struct ff_strs all = place_limits(x->place, arena), its = place_limits(d->place, arena);
  struct ff_str defined = lines_join(arena, its), extra[PLACE_PARTS_MAX];
  size_t count = 0;
  for (size_t i = 0; i < all.count; i++)
    if (!lines_contain(defined, all.items[i])) extra[count++] = all.items[i];
  if (all.count - count < its.count) return false;
  x->inherited |= INHERITS_LIMITS;
  x->extra_limits = lines_join(arena, (struct ff_strs){extra, count});
  return true;
}

/* Returns whether a field of the policy is a copy, and marks its setting as inherited if so. */
static bool inherit_field(struct arena *arena, struct execution *x, struct ff_str field,
                          const struct policy_facts *own, const struct task_definition *d) {
  if (text_equal_c(field, POLICY_SUBMITTER)) return true;
  if (text_equal_c(field, "retry_policy")) return has_same_retries(arena, &own->retry, d);
  if (text_equal_c(field, "limits")) return task_mark_copied_limits(arena, x, d);
  if (text_equal_c(field, "share") && text_equal(place_share(x->place), place_share(d->place))) {
    x->inherited |= INHERITS_SHARE;
    return true;
  }
  if (!text_equal_c(field, "timeout_policy") || own->attempt_timeout_ms != d->timeout_ms ||
      own->execution_deadline_ms != d->deadline_ms || own->max_reclaim_count >= 0)
    return false;
  if (d->deadline_ms && x->deadline_ms == d->deadline_ms) x->inherited |= INHERITS_DEADLINE;
  return true;
}

/* Afterwards the run looks as if it had been submitted without the copies. */
static enum ff_rc remove_copies(struct tx *tx, struct execution *x, const struct task_definition *d,
                                struct policy_facts *own, struct ff_error *e) {
  struct arena *arena = tx_arena(tx);
  struct ff_str stored;
  const struct json *policy;
  struct buffer kept;
  inherit_queue(x, d);
  TRY(policy_record_read(tx, x, &stored));
  if (!stored.ptr || !json_parse(stored, arena, &policy, &(struct json_error){0})) return FF_OK;
  buffer_init(&kept);
  buffer_append_char(&kept, '{');
  for (const struct json *field = policy->first; field; field = field->next)
    if (!inherit_field(arena, x, field->key, own, d)) json_append_field(&kept, field);
  buffer_append_char(&kept, '}');
  struct ff_str json = arena_text(arena, buffer_text(&kept));
  buffer_fini(&kept);
  TRY(execution_rewrite_policy(tx, x, json));
  return policy_parse(json, arena, own, e);
}

enum ff_rc task_queue_is_overridden(struct tx *tx, const struct execution *x,
                                    const struct registered_task *task, bool *is_overridden) {
  const struct task_definition *own = NULL;
  *is_overridden = false;
  if (x->kind_offer || text_equal(x->lane_id, task->lane_id)) return FF_OK;
  TRY(task_find_submitted_definition(tx, x, &own));
  bool is_copy = x->inherited & INHERITS_QUEUE || (own && text_equal(x->lane_id, own->lane_id));
  *is_overridden = !is_copy || definition_is_of_other_app(own, task);
  return FF_OK;
}

/* ---- applying ---- */

/* A deploy can extend or remove a deadline. A new or shorter one could end a run that was accepted without it. */
static void extend_deadline(struct tx *tx, struct execution *x, int64_t deadline_ms) {
  if (x->deadline_ms && (!deadline_ms || deadline_ms > x->deadline_ms))
    x->deadline_ms = deadline_ms;
  x->execution_deadline_at = x->deadline_ms ? add_saturating(tx_now(tx), x->deadline_ms) : 0;
}

static enum ff_rc replace_inherited(struct tx *tx, struct execution *x,
                                    const struct registered_task *task,
                                    const struct policy_facts *own, struct ff_error *e) {
  struct arena *arena = tx_arena(tx);
  struct ff_strs limits = place_limits(x->place, arena);
  struct ff_str share = x->inherited & INHERITS_SHARE ? TEXT_LIT("") : place_share(x->place);
  bool names_limits = (own->names_limits || limits.count) && !(x->inherited & INHERITS_LIMITS);
  if (!names_limits) limits = lines_split(arena, x->extra_limits);
  TRY(place_make(limits, share, arena, &x->place, e));
  x->policy_attempt_timeout_ms = own->attempt_timeout_ms;
  x->policy_retention_ms = own->present ? own->retention_ms : -1;
  TRY(task_apply_to_stored(tx, x, task, names_limits));
  if (x->inherited & INHERITS_DEADLINE) extend_deadline(tx, x, task->deadline_ms);
  return FF_OK;
}

/* Two apps can use one task name with different queues, and neither app's definition replaces the other's. So if the
 * run's worker belongs to another app, the settings of that worker's definition replace those in `task`. */
static enum ff_rc use_settings_of_own_app(struct tx *tx, const struct execution *x,
                                          struct registered_task *task) {
  struct worker worker_key = roster_key(x->worker_instance_id);
  struct task_definition key = {.name = task->name};
  const struct worker *worker = NULL;
  const struct task_definition *own = NULL;
  if (task->app.len && x->worker_instance_id.len) TRY(tx_get_worker(tx, &worker_key, &worker));
  if (!worker || !worker->app.len || text_equal(worker->app, task->app)) return FF_OK;
  TRY(roster_definition_of(tx, x->worker_instance_id, task->name, &key.definition));
  if (key.definition.len) TRY(tx_get_task_definition(tx, &key, &own));
  if (!own) return FF_OK;
#define COPY(type, name, flags, words) task->name = own->name;
  RECORD_TASK_SETTINGS(COPY)
#undef COPY
  return FF_OK;
}

enum ff_rc task_inherit_current(struct tx *tx, const struct execution *before,
                                struct execution **run, struct ff_error *e) {
  struct execution *x = *run;
  const struct registered_task *task;
  const struct task_definition *submitted = NULL;
  struct policy_facts own;
  if (!x->execution_kind.len) return FF_OK;
  enum ff_rc worst = task_find(tx, x->execution_kind, &task);
  if (x->generation == 1 || has_submitted_settings(before))
    tx_note(task_find_submitted_definition(tx, x, &submitted), &worst);
  x->inherited &= (uint8_t)~(INHERITS_RESUBMITTED | INHERITS_EDITED);
  tx_note(execution_policy(tx, x, &own, e), &worst);
  if (worst != FF_OK || !task) return worst;
  struct registered_task settings = *task;
  TRY(use_settings_of_own_app(tx, before, &settings));
  struct ff_str queue = settings.lane_id;
  settings.lane_id = task->lane_id; /* a run without a queue is always offered to this one */
  TRY(limit_by_remove(tx_arena(tx), x, e));
  if (submitted) TRY(remove_copies(tx, x, submitted, &own, e));
  TRY(replace_inherited(tx, x, &settings, &own, e));
  if (x->inherited & INHERITS_QUEUE && !text_equal(x->lane_id, queue)) {
    *run = execution_rewrite(tx, x);
    (*run)->lane_id = queue;
  }
  return FF_OK;
}

enum ff_rc task_lengthen_timeout(struct tx *tx, struct execution *x, struct ff_error *e) {
  const struct registered_task *task = NULL;
  const struct task_definition *submitted = NULL;
  struct policy_facts own;
  if (x->policy_attempt_timeout_ms) TRY(task_find(tx, x->execution_kind, &task));
  if (!task) return FF_OK;
  struct registered_task settings = *task;
  TRY(use_settings_of_own_app(tx, x, &settings));
  if (settings.timeout_ms && settings.timeout_ms <= x->policy_attempt_timeout_ms) return FF_OK;
  TRY(task_find_submitted_definition(tx, x, &submitted));
  TRY(execution_policy(tx, x, &own, e));
  if (!own.attempt_timeout_ms || (submitted && own.attempt_timeout_ms == submitted->timeout_ms))
    x->policy_attempt_timeout_ms = settings.timeout_ms;
  return FF_OK;
}

bool open_slots_are_shared(const struct execution *ancestor, bool is_above_retry) {
  if (!is_above_retry) return true;
  if (ancestor->lifecycle_phase != FF_lifecycle_phase_runnable)
    return ancestor->lifecycle_phase != FF_lifecycle_phase_terminal;
  return ancestor->attempt_state == FF_attempt_state_attempt_interrupted ||
         ancestor->attempt_state == FF_attempt_state_pending_retry_attempt;
}

/* A mutex that an ancestor holds must not block the child. */
enum ff_rc child_share_open_slots(struct tx *tx, struct execution *x,
                                  const struct execution *parent) {
  enum { PARENTS_MAX = 16 }; /* each costs a round of loading */
  bool is_above_retry = x->replay_count > 0;
  for (int n = 0; x->place.len && parent && n < PARENTS_MAX; n++) {
    struct execution above = {.partition = parent->partition, .id = parent->parent_id};
    if (open_slots_are_shared(parent, is_above_retry))
      x->place = place_of_child(x->place, parent->place, tx_arena(tx));
    is_above_retry |= parent->replay_count > 0;
    if (uuid_is_nil(above.id)) break;
    TRY(tx_get_execution(tx, &above, &parent));
  }
  return FF_OK;
}
