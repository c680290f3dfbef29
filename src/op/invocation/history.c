/*
 * worker_steps, and the views of history.h.
 *
 * A read has no snapshot on every store, so it reports only the steps that had finished when the run's record was read.
 * A step that finishes during the read can be missing. A worker then sends its command again, and gets the outcome.
 */
#include "op/invocation/history.h"

#include "op/access/access.h"
#include "op/child/after_failure.h"
#include "op/child/reopen_child.h"
#include "op/execution/read.h"
#include "op/execution/task_and_queue.h"
#include "op/step/phase.h"
#include "op/step/running.h"
#include "op/task/inherit.h"

enum {
  PAGE_STEPS = 1000,
  PAGE_BYTES = 8 << 20,
  STEP_OVERHEAD_BYTES = 128,
  UNKNOWN_FIRST_BYTES = 1 << 20, /* assumed for a result before any has been loaded */
  UNKNOWN_LEAST_BYTES = 64 << 10
};

/* ---- one step ---- */

bool history_has_room(const struct history_reader *r) {
  size_t each = r->loaded ? r->loaded_bytes / r->loaded : UNKNOWN_FIRST_BYTES;
  if (each < UNKNOWN_LEAST_BYTES) each = UNKNOWN_LEAST_BYTES;
  return r->bytes + r->pending * each < PAGE_BYTES;
}

/* A detached child has no value here, because its step completes when it starts. */
static enum ff_rc view_child_result(struct history_reader *r, const struct step *s,
                                    struct history_step *out) {
  struct execution key = {.partition = s->partition, .id = s->child_id};
  const struct execution *child = NULL;
  const struct result *large = NULL;
  TRY(tx_get_execution(r->tx, &key, &child));
  if (!child || uuid_is_nil(child->parent_id)) return FF_OK;
  if (child->result_external) {
    enum ff_rc rc = tx_get_result(r->tx, EXECUTION_KEY(result, execution_id_of(child)), &large);
    r->pending += rc == FF_MISS;
    TRY(rc);
    r->loaded++;
    r->loaded_bytes += large ? large->data.len : 0;
  }
  out->value = large ? large->data : child->result;
  out->value_encoding = child->result_encoding;
  r->bytes += out->value.len;
  return FF_OK;
}

static enum ff_rc view_value(struct history_reader *r, const struct step *s,
                             struct history_step *out) {
  if (!uuid_is_nil(s->child_id)) return view_child_result(r, s, out);
  struct step_result key = {.partition = s->partition,
                            .execution_id = s->execution_id,
                            .generation = s->generation,
                            .name = s->name,
                            .step_key = s->step_key};
  const struct step_result *large = NULL;
  r->bytes += s->result_size;
  if (s->result_size > STEP_INLINE_BYTES) TRY(tx_get_step_result(r->tx, &key, &large));
  out->value = large ? large->data : s->result;
  out->value_encoding = s->result_encoding;
  return FF_OK;
}

/* After an undo, a group's inputs are expected to change. A digest that is comparable to no other makes a worker match
 * the children by index. An edit gets no such exemption, because adding or removing an item shifts the others onto the
 * wrong children. */
static struct ff_str view_inputs_digest(const struct execution *x, const struct step *s) {
  if (x->phase_flags & RUN_WAS_EDITED) return s->inputs_digest;
  bool may_change = x->undone_count || x->phase_flags & RUN_HAS_NEW_INPUT;
  return may_change && x->replay_count ? TEXT_LIT("may change:") : s->inputs_digest;
}

enum ff_rc history_view_step(struct history_reader *r, const struct execution *x,
                             const struct step *s, struct history_step *out) {
  enum ff_history_state state = step_history_state(r->tx, x, s);
  *out = (struct history_step){.name = s->name,
                               .key = s->step_key,
                               .kind = (uint8_t)step_kind_of(s),
                               .state = (uint8_t)state,
                               .unconfirmed = child_failure_is_unconfirmed(x, s),
                               .seq = s->saved,
                               .error = {s->category, s->reason, s->details},
                               .attempts = s->tries,
                               .signal = s->signal,
                               .question = s->question,
                               .began_at = s->began_at,
                               .ended_at = s->ended_at};
  if (state == FF_history_state_throttled) out->throttled_by = s->throttled_by;
  if (s->inputs_digest.len) out->inputs_digest = view_inputs_digest(x, s);
  if (s->inbox.len && state == FF_history_state_completed) {
    out->chose_request = s->takes_request;
    out->chose_signal = !s->takes_request;
  }
  if (s->inbox.len && state == FF_history_state_waiting) out->inbox = s->inbox;
  if (state == FF_history_state_waiting) out->due_at = s->due_at;
  if (state == FF_history_state_retrying) out->due_at = s->next_try_at;
  if (!uuid_is_nil(s->child_id))
    exec_id_format((struct exec_id){s->partition, s->child_id}, &out->child_execution_id);
  r->bytes += STEP_OVERHEAD_BYTES + s->name.len + s->step_key.len + s->reason.len + s->details.len;
  return state == FF_history_state_completed ? view_value(r, s, out) : FF_OK;
}

void history_identify(struct tx *tx, const struct execution *x, struct step_history *out) {
  out->last = x->steps_saved;
  if (!x->step_count) return;
  out->id = arena_printf(tx_arena(tx), "%llx.%u.%u.%u", (unsigned long long)x->created_at,
                         x->generation, x->replay_count, x->history_revision);
}

/* ---- worker_steps ---- */

static bool has_handle(const struct worker_steps_args *a) {
  return a->handle.len && a->handle.backend != FF_backend_none;
}

static enum ff_rc prepare(const struct op_config *config, const void *args, void *prep,
                          struct arena *arena, struct ff_error *e) {
  const struct worker_steps_args *a = args;
  struct handle_body *handle = prep;
  struct exec_id named;
  (void)arena;
  if (!has_handle(a))
    return exec_id_parse(a->execution_id, "execution_id", config->flow_partitions,
                         &handle->execution, e);
  TRY(handle_decode(&a->handle, config->backend, config->flow_partitions, handle, e));
  if (!text_nonempty(a->execution_id)) return FF_OK;
  TRY(exec_id_parse(a->execution_id, "execution_id", config->flow_partitions, &named, e));
  if (uuid_equal(named.uuid, handle->execution.uuid)) return FF_OK;
  return error_field(e, FF_CODE_invalid_input, "execution_id", "the lease belongs to another run");
}

static enum ff_rc load_open(const struct history_reader *r, const struct execution *x,
                            struct step_list *open) {
  struct tx *tx = r->tx;
  TRY(x->steps_tracked ? steps_load_open(tx, x, true, open) : steps_load_all(tx, x, open));
  uint32_t count = 0;
  for (uint32_t i = 0; i < open->count; i++)
    if (!open->items[i]->saved && (r->with_started || !step_is_only_started(open->items[i])))
      open->items[count++] = open->items[i];
  open->count = count;
  return FF_OK;
}

/* The number of finished steps that the page will probably hold. */
static uint32_t expected_steps(const struct execution *x, uint64_t after) {
  uint64_t fit = PAGE_BYTES / (STEP_OVERHEAD_BYTES + x->step_bytes / x->step_count) + 1;
  uint64_t unread = x->steps_saved - after;
  if (fit > PAGE_STEPS) fit = PAGE_STEPS;
  return (uint32_t)(unread < fit ? unread : fit);
}

static enum ff_rc read_finished(struct history_reader *reader, const struct execution *x,
                                uint64_t after, struct history_step *items,
                                struct step_history *out) {
  struct tx_scan scan;
  enum ff_rc worst = FF_OK;
  out->complete = true;
  if (after >= x->steps_saved) return FF_OK;
  TRY(steps_open_finished(reader->tx, x, after, expected_steps(x, after), &scan));
  for (const void *record; after < x->steps_saved;) {
    out->complete = out->steps.count < PAGE_STEPS && history_has_room(reader);
    if (!out->complete) break;
    TRY(tx_scan_next(&scan, &record));
    const struct step *s = record;
    if (!s || s->saved > x->steps_saved) break;
    after = s->saved;
    tx_note(history_view_step(reader, x, s, &items[out->steps.count++]), &worst);
  }
  return worst;
}

enum ff_rc history_read_page(struct history_reader *reader, const struct execution *x,
                             uint64_t after, struct step_history *out) {
  struct tx *tx = reader->tx;
  struct step_list open = {0};
  history_identify(tx, x, out);
  out->complete = true;
  if (!x->step_count) return FF_OK;
  uint64_t unread = x->steps_saved > after ? x->steps_saved - after : 0;
  size_t room = unread < PAGE_STEPS ? (size_t)unread : PAGE_STEPS;
  struct history_step *finished = arena_alloc(tx_arena(tx), (room + 1) * sizeof *finished);
  enum ff_rc worst = read_finished(reader, x, after, finished, out);
  if (out->complete) tx_note(load_open(reader, x, &open), &worst);
  TRY(worst);
  out->steps.items = finished;
  if (!open.count) return FF_OK;
  struct history_step *all =
      arena_alloc(tx_arena(tx), (out->steps.count + open.count) * sizeof *all);
  out->steps.items = memcpy(all, finished, out->steps.count * sizeof *all);
  for (uint32_t i = 0; i < open.count; i++)
    TRY(history_view_step(reader, x, open.items[i], &all[out->steps.count++]));
  return FF_OK;
}

/* A handler follows its task to a new queue, unless the submitter chose the failed run's queue. */
static enum ff_rc check_failed_run_access(struct tx *tx, const struct execution *failed,
                                          struct ff_error *e) {
  const struct registered_task *task;
  bool is_overridden = true;
  if (access_sees_run(tx, failed)) return FF_OK;
  TRY(task_find(tx, failed->execution_kind, &task));
  if (access_sees_task(tx, task)) TRY(task_queue_is_overridden(tx, failed, task, &is_overridden));
  if (!is_overridden) return FF_OK;
  return error_field(e, FF_CODE_invalid_input, "failed_run",
                     "this token cannot read the failed run");
}

static enum ff_rc run(struct tx *tx, const void *args, const void *prep, void *result,
                      struct ff_error *e) {
  const struct worker_steps_args *a = args;
  struct step_history *out = &((struct worker_steps_result *)result)->history;
  const struct handle_body *handle = prep;
  struct fence fence = fence_of_handle(handle);
  struct history_reader reader = {.tx = tx, .with_started = a->failed_run};
  const struct execution *x = NULL;
  TRY(execution_load(tx, handle->execution, &x, e));
  if (has_handle(a)) TRY(fence_check(tx, x, &fence, FENCE_LIGHT, e));
  if (a->failed_run) TRY(after_failure_find_run(tx, x, "failed_run", &x, e));
  if (a->failed_run) TRY(check_failed_run_access(tx, x, e));
  return history_read_page(&reader, x, a->after, out);
}

const struct op_code op_code_worker_steps = {sizeof(struct handle_body), prepare,
                                             declare_prepared_execution, run};
