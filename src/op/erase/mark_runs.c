/*
 * mark_erased_runs: hides a run and its descendants, frees their keys, and records that they must
 * be deleted.
 *
 * It is one commit, so either all of the runs are erased or none is. A concurrent retry of any of
 * them conflicts with that commit.
 */
#include "op/erase/family.h"
#include "op/erase/names.h"
#include "op/flow/state.h"
#include "op/query/read.h"
#include "op/step/child.h"
#include "op/vec.h"

#include <stdlib.h>

enum { FAMILY_EXPECTED = 8 };

struct runs {
  const struct execution **items;
  uint32_t count, capacity;
};

READ_TAKES_ID(erase_run);

/* ---- finding the descendants ---- */

static struct uuid starter_of(const struct execution *x) {
  return uuid_is_nil(x->parent_id) ? x->detached_from : x->parent_id;
}

static int compare_starters(const void *a, const void *b) {
  const struct execution *x = *(const struct execution *const *)a;
  const struct execution *y = *(const struct execution *const *)b;
  int order = uuid_compare(starter_of(x), starter_of(y));
  return order ? order : uuid_compare(x->id, y->id);
}

/* Sorted by starter. Steps would name only the children since the last retry or continue-as-new. */
static enum ff_rc load_relatives(struct tx *tx, struct exec_id root, struct runs *out) {
  struct execution from = {.partition = root.partition};
  struct tx_scan scan;
  memcpy(from.id.b, root.uuid.b, FAMILY_PREFIX_BYTES);
  TRY(tx_scan_open(tx, INDEX_execution_by_id, &from, true, FAMILY_EXPECTED, &scan));
  for (const void *record = NULL;;) {
    TRY(tx_scan_next(&scan, &record));
    const struct execution *x = record;
    if (!x || !family_has_same_prefix(x->id, root.uuid)) break;
    if (!uuid_is_nil(starter_of(x)) && !uuid_equal(x->id, root.uuid))
      VEC_PUSH(tx_arena(tx), *out, x);
  }
  if (out->count) qsort(out->items, out->count, sizeof *out->items, compare_starters);
  return FF_OK;
}

static void add_children(struct arena *arena, struct runs relatives, struct uuid starter,
                         struct runs *out) {
  uint32_t i = 0;
  for (uint32_t end = relatives.count; i < end;) {
    uint32_t middle = i + (end - i) / 2;
    if (uuid_compare(starter_of(relatives.items[middle]), starter) < 0) i = middle + 1;
    else end = middle;
  }
  for (; i < relatives.count && uuid_equal(starter_of(relatives.items[i]), starter); i++)
    if (!relatives.items[i]->erasing) VEC_PUSH(arena, *out, relatives.items[i]);
}

static enum ff_rc find_descendants(struct tx *tx, struct exec_id root, struct runs *out) {
  struct runs relatives = {0};
  TRY(load_relatives(tx, root, &relatives));
  add_children(tx_arena(tx), relatives, root.uuid, out);
  for (uint32_t i = 0; i < out->count; i++)
    add_children(tx_arena(tx), relatives, out->items[i]->id, out);
  return FF_OK;
}

/* ---- checking ---- */

static enum ff_rc reject_unfinished(const char *relation, const char *id, struct ff_error *e) {
  return error_set(e, FF_CODE_execution_not_terminal,
                   "cannot erase the run, because %s %s has not finished; wait for it or cancel it",
                   relation, id);
}

static enum ff_rc require_finished(const struct execution *x, const char *relation,
                                   struct ff_error *e) {
  struct ff_id id;
  if (!x || x->lifecycle_phase == FF_lifecycle_phase_terminal) return FF_OK;
  exec_id_format_plain(execution_id_of(x), &id);
  return reject_unfinished(relation, id.text, e);
}

/* The flow is written so that a concurrent retry of another member conflicts. */
static enum ff_rc require_finished_flow(struct tx *tx, const struct execution *x, bool writes,
                                        struct ff_error *e) {
  const struct flow *flow = NULL;
  bool is_needed = false;
  struct ff_id id;
  if (uuid_is_nil(x->flow_id)) return FF_OK;
  TRY(flow_keeps(tx, x, &is_needed));
  TRY(flow_get(tx, flow_of_member(x), &flow));
  uuid_format_id(x->flow_id, &id);
  if (is_needed || (flow && flow_alive(flow))) return reject_unfinished("its flow", id.text, e);
  if (flow && writes) (void)tx_edit_flow(tx, flow);
  return FF_OK;
}

/* ---- marking ---- */

/* An existing record is written too, so that a pass which has already handled it can't end it. */
static enum ff_rc record_erasure(struct tx *tx, struct exec_id id, int64_t created_at) {
  struct erasure key = {.partition = id.partition, .id = id.uuid, .position = created_at};
  const struct erasure *stored = NULL;
  TRY(tx_get_erasure(tx, &key, &stored));
  if (stored) (void)tx_edit_erasure(tx, stored);
  else (void)tx_insert_erasure(tx, &key);
  return FF_OK;
}

/* The event lacks the run's creation time, so it isn't deleted with the run's own events. */
static enum ff_rc mark_run(struct tx *tx, const struct execution *x) {
  struct event *event = tx_append_event(tx);
  event->at = tx_now(tx);
  event->partition = x->partition;
  event->execution_id = x->id;
  event->reason = TEXT_LIT(EVENT_REASON_ERASED);
  tx_edit_execution(tx, x)->erasing = 1;
  enum ff_rc worst = erased_run_free_key(tx, x);
  tx_note(record_erasure(tx, execution_id_of(x), x->created_at), &worst);
  return worst;
}

/* The parent's step has a copy of the child's error. Writing the parent also makes a concurrent
 * retry of it conflict. */
static enum ff_rc clear_error_in_parent(struct tx *tx, const struct execution *parent,
                                        const struct execution *child) {
  struct step key = step_key_of(parent, child->parent_step, child->parent_key);
  const struct step *stored = NULL;
  TRY(tx_get_step(tx, &key, &stored));
  tx_edit_execution(tx, parent)->history_revision++;
  if (!stored || !uuid_equal(stored->child_id, child->id) || !stored->reason.len) return FF_OK;
  struct step *step = tx_edit_step(tx, stored);
  step->reason = TEXT_LIT("the child run was erased");
  step->details = (struct ff_str){0};
  return FF_OK;
}

/* A submission from SQL may not have become a run. If retention has deleted the run, the store's
 * files and the search index may still hold its data. */
static enum ff_rc mark_missing_run(struct tx *tx, struct exec_id id, bool writes,
                                   struct ff_error *e) {
  const struct submission *submission = NULL;
  struct ff_id text;
  TRY(tx_get_submission(tx, EXECUTION_KEY(submission, id), &submission));
  exec_id_format_plain(id, &text);
  if (submission && submission->due_at) return reject_unfinished("run", text.text, e);
  if (!writes) return FF_OK;
  if (submission) tx_delete_submission(tx, submission);
  return record_erasure(tx, id, 0);
}

static enum ff_rc mark_runs(struct tx *tx, const void *args, const void *prep, void *result,
                            struct ff_error *e) {
  bool writes = !((const struct ff_erase_run_args *)args)->dry_run;
  struct exec_id id = *(const struct exec_id *)prep;
  struct execution key = {.partition = id.partition, .id = id.uuid};
  const struct execution *root = NULL;
  const struct execution *parent = NULL;
  struct runs runs = {0};
  TRY(tx_require_feature(tx, FEATURE_erasure, "erasure", e));
  TRY(tx_get_execution(tx, &key, &root));
  if (root && root->erasing) return FF_OK;
  TRY(require_finished(root, "run", e));
  if (root && !uuid_is_nil(root->parent_id)) {
    key.id = root->parent_id;
    TRY(tx_get_execution(tx, &key, &parent));
    TRY(require_finished(parent, "its parent", e));
  }
  TRY(find_descendants(tx, id, &runs));
  if (root) VEC_PUSH(tx_arena(tx), runs, root);
  else TRY(mark_missing_run(tx, id, writes, e));
  for (uint32_t i = 0; i < runs.count; i++) {
    TRY(require_finished(runs.items[i], "its descendant", e));
    TRY(require_finished_flow(tx, runs.items[i], writes, e));
  }
  ((struct ff_erase_run_result *)result)->erased = runs.count;
  if (!writes) return FF_OK;
  enum ff_rc worst = parent ? clear_error_in_parent(tx, parent, root) : FF_OK;
  for (uint32_t i = 0; i < runs.count; i++) tx_note(mark_run(tx, runs.items[i]), &worst);
  return worst;
}

const struct op_code op_code_mark_erased_runs = {sizeof(struct exec_id), read_prepare_id,
                                                 declare_prepared_execution, mark_runs};
