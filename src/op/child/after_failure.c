/*
 * See after_failure.h.
 */
#include "op/child/after_failure.h"

#include "base/json/json_scan.h"
#include "op/child/child.h"
#include "op/child/original_error.h"
#include "op/create/run_create.h"
#include "op/execution/rewrite.h"
#include "op/execution/settle.h"
#include "op/execution/task_and_queue.h"
#include "op/hooks.h"
#include "op/step/descendants.h"
#include "op/step/phase.h"
#include "op/step/running.h"
#include "op/task/handler_version.h"
#include "op/task/inherit.h"
#include "op/task/roster.h"
#include "op/task/task.h"
#include "op/values/value_types.h"

enum { ANCESTORS_MAX = 16 }; /* each takes a round of loading */
enum { CHILDREN_WAIT_MS = 30000, CHILDREN_RECHECK_MS = 5000 };

/* NULL for an outcome that has no handler. */
static const char *status_of(enum ff_terminal_outcome outcome) {
  switch (outcome) {
    case FF_terminal_outcome_failed: return "failed";
    case FF_terminal_outcome_expired: return "timed_out";
    case FF_terminal_outcome_cancelled: return "cancelled";
    default: return NULL;
  }
}

/* A corrupt record must not keep the run from ending. */
static enum ff_rc unless_unreadable(enum ff_rc rc) { return rc == FF_UNREADABLE ? FF_OK : rc; }

static struct ff_str handler_task(struct arena *arena, const struct execution *x) {
  return arena_printf(arena, TEXT_FMT AFTER_FAILURE_SUFFIX, TEXT_ARG(x->execution_kind));
}

enum ff_rc after_failure_load(struct tx *tx, const struct execution *x,
                              enum ff_terminal_outcome outcome, struct after_failure *out) {
  const struct registered_task *task = NULL;
  *out = (struct after_failure){.task = {NULL, 0}};
  if (!status_of(outcome)) return FF_OK;
  TRY(unless_unreadable(task_find(tx, x->execution_kind, &task)));
  bool may_be_running = x->unsettled.len || x->lease_expires_at;
  if (may_be_running && task && (task->after_failure || !uuid_is_nil(x->parent_id)))
    TRY(unless_unreadable(roster_compensates(tx, x->worker_instance_id, &out->worker_settles)));
  if (!task || !task->after_failure) return FF_OK;
  out->is_immediate = task->immediate_after_failure;
  out->outdated_definitions = handler_version_list_outdated(task, x);
  bool keeps_queue;
  enum ff_rc worst = unless_unreadable(task_queue_is_overridden(tx, x, task, &keeps_queue));
  if (keeps_queue) out->queue = x->lane_id;
  out->task = handler_task(tx_arena(tx), x);
  tx_note(task_find(tx, out->task, &task), &worst);
  tx_note(unless_unreadable(view_payload(tx, x, &out->input)), &worst);
  tx_note(unless_unreadable(steps_load_all(tx, x, &out->steps)), &worst);
  return worst;
}

/* ---- the handler's input ---- */

static void write_text_or_null(struct buffer *out, const char *name, struct ff_str text) {
  buffer_printf(out, ",\"%s\":", name);
  if (text.len) json_write_text(out, text);
  else buffer_append_c(out, "null");
}

static void write_input(struct buffer *out, const struct execution *x, struct ff_bytes input) {
  struct ff_str text = text_of(input.ptr, input.len), json;
  struct ff_str types = value_types_of(x->payload_encoding);
  if (json_scan_all(text, &json, NULL)) {
    buffer_append_c(out, ",\"input\":");
    buffer_append_text(out, json);
  } else {
    write_text_or_null(out, "input", text_is_utf8(text) ? text : TEXT_LIT(""));
  }
  if (types.len) buffer_printf(out, ",\"input_types\":" TEXT_FMT, TEXT_ARG(types));
}

static struct ff_str describe_timeout(struct ff_str reason) {
  if (text_equal_c(reason, "attempt_timeout"))
    return TEXT_LIT("the last attempt exceeded its timeout");
  if (text_equal_c(reason, "execution_deadline"))
    return TEXT_LIT("the run did not finish before its deadline");
  return reason;
}

static void write_error(struct buffer *out, const struct execution *x) {
  struct original_error error = {{NULL, 0}, x->cancellation_reason};
  if (x->terminal_outcome != FF_terminal_outcome_cancelled)
    error = original_error(x->failure_category, x->failure_reason);
  if (x->terminal_outcome == FF_terminal_outcome_expired)
    error.message = describe_timeout(x->failure_reason);
  write_text_or_null(out, "error_type", error.type);
  buffer_append_c(out, ",\"message\":");
  json_write_text(out, error.message);
}

/* The steps are sorted by name, and each name is listed once. */
static void write_interrupted(struct buffer *out, struct step_list steps) {
  const struct step *last = NULL;
  buffer_append_c(out, ",\"interrupted\":[");
  for (uint32_t i = 0; i < steps.count; i++) {
    const struct step *s = steps.items[i];
    bool interrupted = s->started_epoch || text_equal_c(s->category, STEP_INTERRUPTED);
    if (!interrupted || (last && text_equal(last->name, s->name))) continue;
    if (last) buffer_append_char(out, ',');
    json_write_text(out, s->name);
    last = s;
  }
  buffer_append_char(out, ']');
}

static void write_tags(struct buffer *out, struct ff_pairs tags) {
  buffer_append_c(out, ",\"tags\":{");
  for (size_t i = 0; i < tags.count; i++) {
    if (i) buffer_append_char(out, ',');
    json_write_text(out, tags.items[i].key);
    buffer_append_char(out, ':');
    json_write_text(out, tags.items[i].value);
  }
  buffer_append_char(out, '}');
}

static struct ff_bytes describe(struct arena *arena, const struct execution *x,
                                const struct after_failure *loaded) {
  struct buffer out;
  struct ff_id id;
  exec_id_format_plain(execution_id_of(x), &id);
  buffer_init(&out);
  buffer_printf(&out, "{\"run_id\":\"%s\",\"status\":\"%s\"", id.text,
                status_of(x->terminal_outcome));
  write_text_or_null(&out, "key", x->idempotency_key);
  write_error(&out, x);
  write_interrupted(&out, loaded->steps);
  if (!x->total_attempt_count) buffer_append_c(&out, ",\"never_started\":true");
  if (x->tags.len) write_tags(&out, tags_decode(arena, x->tags));
  write_input(&out, x, loaded->input);
  buffer_append_char(&out, '}');
  struct ff_str json = arena_text(arena, buffer_text(&out));
  buffer_fini(&out);
  return (struct ff_bytes){json.ptr, json.len};
}

/* ---- the handler's run ---- */

/* No child has this generation, and each ending of the run has another number of retries. */
static struct uuid handler_id(struct arena *arena, const struct execution *x, uint32_t retries) {
  struct step origin = {
      .execution_id = x->id, .generation = UINT32_MAX, .name = handler_task(arena, x)};
  return child_id_by_creation(arena, &origin, retries, x->created_at);
}

/* Postpones *start_at while the run's children may be calling steps. */
static enum ff_rc wait_for_children(struct tx *tx, const struct execution *x, int64_t *start_at) {
  int64_t limit = add_saturating(x->completed_at, CHILDREN_WAIT_MS);
  bool is_overdue = limit <= tx_now(tx), have_stopped = false;
  if (!x->child_count || limit <= *start_at) return FF_OK;
  enum ff_rc rc = descendants_have_stopped(tx, x, is_overdue, &have_stopped);
  if (rc != FF_OK) return unless_unreadable(rc);
  if (!have_stopped) *start_at = is_overdue ? tx_now(tx) + CHILDREN_RECHECK_MS : limit;
  return FF_OK;
}

enum ff_rc after_failure_start(struct tx *tx, struct execution *x,
                               const struct after_failure *loaded) {
  uint64_t epoch = x->current_lease_epoch;
  bool is_awaited = loaded->worker_settles || !x->lease_was_lost;
  lease_set_settles_at(tx, x, epoch, is_awaited ? lease_settles_at(x, epoch) : 0);
  if (!loaded->task.len) return FF_OK;
  struct arena *arena = tx_arena(tx);
  struct uuid id = handler_id(arena, x, x->replay_count);
  struct ff_create_execution_args args = {
      .size = sizeof args,
      .execution_kind = loaded->task,
      .delay_until = x->lease_was_lost && !loaded->is_immediate ? lease_settles_at(x, epoch) : 0,
      .input_payload = describe(arena, x, loaded),
      .payload_encoding = TEXT_LIT("json")};
  struct create_prep prep;
  if (!loaded->is_immediate) TRY(wait_for_children(tx, x, &args.delay_until));
  TRY(run_prepare(ORIGIN_FAILURE_HANDLER, &args, &prep, arena));
  prep.delay_lasts = true;
  struct new_run run = {
      .id = {x->partition, id}, .args = &args, .prep = &prep, .creator = x, .is_detached = true};
  struct execution *handler;
  x->after_failure_id = id;
  TRY(run_create(tx, &run, &handler, NULL));
  handler->outdated_definitions = loaded->outdated_definitions;
  if (!loaded->queue.len) return FF_OK;
  handler->task_lane = loaded->queue;
  handler->inherited |= INHERITS_FAILED_QUEUE;
  return FF_OK;
}

enum ff_rc after_failure_stored_until(struct tx *tx, const struct execution *x, int64_t *until) {
  enum ff_rc worst = FF_OK;
  *until = 0;
  for (uint32_t retries = 0; x->execution_kind.len && retries <= x->replay_count; retries++) {
    struct execution key = {.partition = x->partition, .id = x->after_failure_id};
    const struct execution *handler = NULL;
    if (retries < x->replay_count) key.id = handler_id(tx_arena(tx), x, retries);
    if (uuid_is_nil(key.id)) continue;
    tx_note(unless_unreadable(tx_get_execution(tx, &key, &handler)), &worst);
    if (!handler) continue;
    bool is_finished = handler->lifecycle_phase == FF_lifecycle_phase_terminal;
    int64_t purge_at = is_finished ? execution_purge_at(handler, tx_config(tx)) : INT64_MAX;
    if (purge_at > *until) *until = purge_at;
  }
  return worst;
}

static bool is_handler(const struct execution *x) {
  return !uuid_is_nil(x->detached_from) && task_is_failure_handler(x->execution_kind);
}

enum ff_rc after_failure_find_run(struct tx *tx, const struct execution *handler, const char *field,
                                  const struct execution **out, struct ff_error *e) {
  struct execution key = {.partition = handler->partition, .id = handler->detached_from};
  struct ff_id id;
  if (!is_handler(handler))
    return error_field(e, FF_CODE_invalid_input, field,
                       "is allowed only in an after_failure handler that a failed run has started");
  TRY(tx_get_execution(tx, &key, out));
  bool exists = *out && !(*out)->erasing;
  if (exists && uuid_equal((*out)->after_failure_id, handler->id)) return FF_OK;
  exec_id_format_plain((struct exec_id){key.partition, key.id}, &id);
  return error_field(e, FF_CODE_replay_not_allowed, field,
                     "run %s has been %s, so this handler can no longer read or undo its steps",
                     id.text, exists ? "retried" : "deleted");
}

/* ---- waiting for running steps ---- */

bool after_failure_is_delayed(const struct execution *x) {
  return x && is_handler(x) && !x->total_attempt_count &&
         x->blocking_reason == FF_blocking_reason_waiting_for_delay;
}

enum ff_rc after_failure_awaits_steps(struct tx *tx, const struct execution *x, bool *awaits) {
  *awaits = false;
  if (x->terminal_outcome != FF_terminal_outcome_cancelled) return FF_OK;
  /* An unfinished ancestor counts, because the cancellation of its child usually fails it. */
  for (int level = 0; x && x->terminal_outcome != FF_terminal_outcome_success; level++) {
    const struct registered_task *task = NULL;
    enum ff_rc worst = unless_unreadable(task_find(tx, x->execution_kind, &task));
    struct execution parent = {.partition = x->partition, .id = x->parent_id};
    x = NULL;
    if (!uuid_is_nil(parent.id))
      tx_note(unless_unreadable(tx_get_execution(tx, &parent, &x)), &worst);
    TRY(worst);
    bool has_handler = task && task->after_failure && !task->immediate_after_failure;
    *awaits = has_handler || level == ANCESTORS_MAX;
    if (*awaits) break;
  }
  return FF_OK;
}

enum ff_rc after_failure_extend_delay(struct tx *tx, struct execution *handler, bool *is_extended) {
  struct execution key = {.partition = handler->partition, .id = handler->detached_from};
  const struct execution *x = NULL;
  int64_t start_at = 0;
  if (after_failure_is_delayed(handler)) TRY(unless_unreadable(tx_get_execution(tx, &key, &x)));
  if (x) TRY(wait_for_children(tx, x, &start_at));
  *is_extended = start_at != 0;
  if (start_at) handler->delay_until = start_at;
  return FF_OK;
}

/* The timer does the search, so that many runs that stop together share one. */
enum ff_rc after_failure_notify_ancestors(struct tx *tx, const struct execution *x) {
  enum ff_rc worst = FF_OK;
  for (int level = 0; level < ANCESTORS_MAX && !uuid_is_nil(x->parent_id); level++) {
    struct execution parent = {.partition = x->partition, .id = x->parent_id};
    const struct execution *handler = NULL;
    x = NULL;
    tx_note(unless_unreadable(tx_get_execution(tx, &parent, &x)), &worst);
    if (!x || x->lifecycle_phase != FF_lifecycle_phase_terminal) break;
    tx_note(after_failure_find(tx, x, &handler), &worst);
    if (!after_failure_is_delayed(handler)) continue;
    int64_t start_at = x->lease_was_lost ? lease_settles_at(x, x->current_lease_epoch) : 0;
    tx_edit_execution(tx, handler)->delay_until = start_at > tx_now(tx) ? start_at : tx_now(tx);
  }
  return worst;
}

static enum ff_rc update_input(struct tx *tx, const struct execution *x,
                               struct execution *handler) {
  struct after_failure loaded = {.task = handler->execution_kind};
  struct ff_bytes stored = {0};
  enum ff_rc worst = view_payload(tx, handler, &stored);
  tx_note(view_payload(tx, x, &loaded.input), &worst);
  tx_note(steps_load_all(tx, x, &loaded.steps), &worst);
  TRY(worst);
  struct ff_bytes input = describe(tx_arena(tx), x, &loaded);
  return bytes_equal(stored, input) ? FF_OK : execution_replace_input(tx, handler, input);
}

enum ff_rc after_failure_settle(struct tx *tx, const struct execution *x, uint64_t epoch,
                                int64_t until) {
  const struct execution *read = NULL;
  bool is_latest = epoch == x->current_lease_epoch;
  bool is_held = is_latest && x->ownership_state == FF_ownership_state_leased;
  if (!is_held && !lease_settles_at(x, epoch)) return FF_OK;
  TRY(after_failure_find(tx, x, &read));
  lease_set_settles_at(tx, tx_edit_execution(tx, x), epoch, until);
  if (!until && x->terminal_outcome) TRY(after_failure_notify_ancestors(tx, x));
  if (!read || read->total_attempt_count || read->lifecycle_phase == FF_lifecycle_phase_terminal)
    return FF_OK;
  struct execution *handler = tx_edit_execution(tx, read);
  bool awaits_children = false;
  if (is_latest && !until) TRY(after_failure_extend_delay(tx, handler, &awaits_children));
  if (is_latest && !until && !awaits_children) execution_wake(tx, handler);
  if (is_latest && until && handler->delay_until) handler->delay_until = until;
  return update_input(tx, x, handler);
}
