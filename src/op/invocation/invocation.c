/*
 * What a claim through worker_commands does besides taking the lease, and what it returns.
 *
 * A claim returns all of a small history and none of a large one. The worker may have a large one cached, so resuming
 * costs only what is new.
 */
#include "base/lines.h"
#include "base/time/zone.h"
#include "op/child/reopen_child.h"
#include "op/execution/task_and_queue.h"
#include "op/invocation/details.h"
#include "op/invocation/history.h"
#include "op/limit/queue.h"
#include "op/publish/subject.h"
#include "op/step/lenient.h"
#include "op/step/running.h"
#include "op/step/undo.h"
#include "op/stream/run_stream.h"
#include "op/task/roster.h"
#include "op/task/task.h"
#include "op/task/worker_options.h"

#include <stdio.h>
#include <stdlib.h>

enum { SMALL_HISTORY_BYTES = 16 << 10, STEP_BYTES = 128, RETURNED_BYTES_MAX = 64 << 10 };

bool history_is_small(const struct execution *x) {
  return (uint64_t)x->step_count * STEP_BYTES + x->step_bytes <= SMALL_HISTORY_BYTES;
}

/* KS-14: a claim that counts as a start lets one step retry. */
static void release_one_retry(struct tx *tx, struct execution *x, struct step_list steps) {
  for (uint32_t i = 0; i < steps.count; i++) {
    if (!steps.items[i]->needs_start || steps.items[i]->next_try_at > tx_now(tx)) continue;
    struct step *s = tx_edit_step(tx, steps.items[i]);
    s->needs_start = 0;
    s->next_try_at = 0;
    step_track(x, s);
    return;
  }
}

static int by_seq(const void *left, const void *right) {
  const struct history_step *a = left, *b = right;
  if (a->seq != b->seq)
    return a->seq - 1 < b->seq - 1 ? -1 : 1; /* 0 wraps, so open steps come last */
  int order = text_compare(a->name, b->name);
  return order ? order : text_compare(a->key, b->key);
}

static enum ff_rc view_all(struct tx *tx, const struct execution *x, struct step_list all,
                           struct step_history *out) {
  struct history_step *items = ARENA_ARRAY(tx_arena(tx), struct history_step, all.count + 1);
  struct history_reader reader = {.tx = tx};
  enum ff_rc worst = FF_OK;
  size_t count = 0;
  for (uint32_t i = 0; i < all.count; i++) {
    const struct step *s = NULL;
    TRY(tx_get_step(tx, all.items[i], &s)); /* the claim may have changed it */
    if (step_is_only_started(s)) continue;
    tx_note(history_view_step(&reader, x, s, &items[count++]), &worst);
    if (reader.bytes > RETURNED_BYTES_MAX || !history_has_room(&reader)) return worst;
  }
  TRY(worst);
  qsort(items, count, sizeof *items, by_seq);
  out->steps = (struct history_steps){items, count};
  out->complete = true;
  return FF_OK;
}

static enum ff_rc resume_steps(struct tx *tx, const struct execution *read, struct execution *x,
                               struct step_history *out) {
  bool small = history_is_small(x);
  bool starts = x->place.len && read->lifecycle_phase == FF_lifecycle_phase_runnable &&
                queue_stage_of(read) != QUEUE_RESUMED;
  struct step_list steps = {0};
  if (small || !x->steps_tracked) TRY(steps_load_all(tx, x, &steps));
  else if (starts || x->cancel_asked.len) TRY(steps_load_open(tx, x, false, &steps));
  if (x->cancel_asked.len) steps_rearm_timeouts(tx, x, steps);
  if (!x->steps_tracked) TRY(steps_start_tracking(tx, x, steps));
  if (starts) release_one_retry(tx, x, steps);
  return small ? view_all(tx, x, steps, out) : FF_OK;
}

/* A schedule tags its runs with the time in UTC, such as 2030-01-31T09:00:00Z. */
static int64_t scheduled_for(struct ff_pairs tags) {
  for (size_t i = 0; i < tags.count; i++) {
    struct ff_str value = tags.items[i].value;
    char text[21] = "";
    unsigned year, month, day, hour, minute, second;
    if (!text_equal_c(tags.items[i].key, "scheduled_for") || value.len != sizeof text - 1) continue;
    memcpy(text, value.ptr, value.len);
    int fields =
        sscanf(text, "%4u-%2u-%2uT%2u:%2u:%2u", &year, &month, &day, &hour, &minute, &second);
    if (fields != 6 || year > 9999 || month - 1 > 11 || day - 1 > 30) return 0;
    int64_t minutes = (date_to_days((struct date){year, month, day}) * 24 + hour) * 60 + minute;
    return (minutes * 60 + second) * 1000;
  }
  return 0;
}

void invocation_describe(struct tx *tx, const struct execution *x, const struct ff_task *task,
                         struct claimed_run *out) {
  int64_t scheduled_at = scheduled_for(task->tags);
  out->task = *task;
  out->key = x->idempotency_key;
  out->idempotency_prefix =
      arena_printf(tx_arena(tx), "%s\n%u\n", task->execution_id.text, x->generation);
  out->trace = x->trace;
  out->scheduled_for = scheduled_at ? tx_from_clock(tx, scheduled_at) : 0;
  out->emitted = x->emitted - x->emits_unconfirmed;
  out->limits = place_limits(x->place, tx_arena(tx));
  out->retried = x->replay_count;
  out->lenient = run_may_be_lenient(x);
  out->cancel_requested = x->cancel_asked;
  out->task.lane_id = execution_queue(x);
  if (!uuid_is_nil(x->parent_id))
    exec_id_format((struct exec_id){x->partition, x->parent_id}, &out->parent_execution_id);
}

static uint64_t time_left_ms(const struct tx *tx, const struct execution *x) {
  int64_t at = x->attempt_timeout_at, deadline = x->execution_deadline_at;
  if (!at || (deadline && deadline < at)) at = deadline;
  if (!at) return 0;
  return at > tx_now(tx) ? (uint64_t)(at - tx_now(tx)) : 1;
}

static enum ff_rc exempt_strict_run(struct tx *tx, const struct execution *x,
                                    struct claimed_run *out) {
  struct task_definition key = {.name = x->execution_kind, .definition = x->definition};
  const struct task_definition *definition = NULL;
  if (out->lenient && key.definition.len) TRY(tx_get_task_definition(tx, &key, &definition));
  if (!definition || !definition->strict_level) return FF_OK;
  out->lenient = false;
  /* It loses its definition if it continues as new. */
  struct execution *staged = tx_edit_execution(tx, x);
  if (staged->steps_tracked) staged->steps_tracked = TRACKED_WITH_PROTOCOL_2;
  else staged->phase_flags |= RUN_HAD_PROTOCOL_2;
  return FF_OK;
}

static enum ff_rc view_one(struct tx *tx, const struct execution *read, const struct ff_task *task,
                           struct claimed_run *out) {
  const struct execution *x = NULL;
  TRY(tx_get_execution(tx, read, &x));
  out->timeout_ms = time_left_ms(tx, x);
  x = run_stream_begin_attempt(tx, x);
  invocation_describe(tx, x, task, out);
  out->batch = x->batch_number;
  out->history.complete = !x->step_count;
  enum ff_rc rc = exempt_strict_run(tx, x, out);
  if (x->step_count) {
    struct execution *staged = tx_edit_execution(tx, x);
    x = staged;
    if (x->confirms_since) tx_note(children_note_claim(tx, staged), &rc);
    tx_note(resume_steps(tx, read, staged, &out->history), &rc);
  }
  history_identify(tx, x, &out->history);
  /* The other runs of the claim must not suffer. The worker gets the error from worker_steps. */
  return rc == FF_UNREADABLE ? FF_OK : rc;
}

/* Whether a worker with the current definition serves the queue of a run that has just been claimed. */
static enum ff_rc find_current_worker(struct tx *tx, const struct registered_task *task,
                                      const struct execution *x, struct roster *roster,
                                      bool *found) {
  struct ff_str own = {0}, queue = x->kind_offer ? task->lane_id : x->lane_id;
  if (lines_split(tx_arena(tx), task->definitions).count > 1)
    TRY(roster_definition_of(tx, x->worker_instance_id, task->name, &own));
  *found = !own.len || text_equal(own, task->definition);
  if (!*found && !roster->items) TRY(roster_load(tx, (struct ff_str){0}, roster));
  for (size_t i = 0; i < roster->count && !*found; i++)
    *found = lines_contain(roster->items[i].worker->lanes, queue) &&
             text_equal(roster_entry_definition(&roster->items[i], task->name), task->definition);
  return FF_OK;
}

static enum ff_rc view_origin(struct tx *tx, const struct execution *x, struct roster *roster,
                              struct claimed_run *out) {
  const struct registered_task *task = NULL;
  bool from_event = run_has_event_input(tx_arena(tx), x);
  if (!from_event && !x->definition.len) return FF_OK;
  TRY(tx_get_execution(tx, x, &x));
  if (text_present(x->task_retry)) TRY(task_find(tx, x->execution_kind, &task));
  if (!task) return FF_OK;
  if (from_event) TRY(find_current_worker(tx, task, x, roster, &out->from_event));
  out->definition = x->definition;
  out->current_definition = task->definition;
  return FF_OK;
}

/* Each loop loads what all the runs lack in one round. The last one changes the runs. */
enum ff_rc invocations_view(struct tx *tx, const struct execution *const *read,
                            struct ff_tasks tasks, uint64_t alone_ms, struct claimed_runs *out) {
  struct claimed_run *runs = ARENA_ARRAY(tx_arena(tx), struct claimed_run, tasks.count);
  struct roster roster = {0};
  enum ff_rc worst = FF_OK;
  for (size_t i = 0; i < tasks.count; i++) {
    runs[i].exposed_after = read[i]->exposed_after;
    TRY(view_origin(tx, read[i], &roster, &runs[i]));
    tx_note(worker_options_view(tx, read[i]->execution_kind, &runs[i].task_options), &worst);
  }
  for (size_t i = 0; i < tasks.count; i++)
    tx_note(claim_details_view(tx, read[i], &runs[i]), &worst);
  TRY(worst);
  for (size_t i = 0; i < tasks.count; i++)
    if (read[i]->undone_count) tx_note(undone_steps_view(tx, read[i], &runs[i].redone), &worst);
  TRY(worst);
  for (size_t i = 0; i < tasks.count; i++)
    tx_note(view_one(tx, read[i], &tasks.items[i], &runs[i]), &worst);
  runs[0].alone_ms = alone_ms;
  *out = (struct claimed_runs){runs, tasks.count};
  return worst;
}
