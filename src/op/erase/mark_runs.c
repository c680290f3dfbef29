/*
 * mark_erased_runs: hides a run and its descendants, frees their keys, and records that they must
 * be deleted.
 *
 * One call handles as many descendants as fit in a commit. engine/composite/erase_family.c finds them
 * and repeats the call.
 */
#include "op/child/child.h"
#include "op/tx/commit_budget.h"
#include "op/erase/names.h"
#include "op/execution/erasing.h"
#include "op/execution/read.h"
#include "op/flow/state.h"
#include "op/step/open_steps.h"

enum { ROWS_PER_MARK = 3, MARKS_PER_COMMIT = COMMIT_ROWS / ROWS_PER_MARK };

READ_TAKES_ID(erase_run);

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
  tx_edit_execution(tx, x)->erasing = HIDDEN_BY_ERASURE;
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

/* ---- one call ---- */

struct marking {
  struct tx *tx;
  const struct mark_erased_runs_args *args;
  struct mark_erased_runs_result *result;
  struct exec_id id;
  bool writes;
  const struct execution *root, *parent;
  const struct execution **page;
  uint32_t page_size;
};

/* Runs from before format 7 have no child_count, and a retry forgets the failure handler. */
static enum ff_rc may_have_descendants(struct tx *tx, const struct execution *x, bool *may) {
  struct step_list steps = {0};
  *may =
      !x || x->child_count || x->replay_count || x->generation || !uuid_is_nil(x->after_failure_id);
  if (!*may) TRY(steps_load_all(tx, x, &steps));
  for (uint32_t i = 0; i < steps.count; i++) *may |= !uuid_is_nil(steps.items[i]->child_id);
  return FF_OK;
}

static enum ff_rc check_root(struct marking *m, struct ff_error *e) {
  const struct execution *root = m->root;
  TRY(require_finished(root, "run", e));
  if (root && !uuid_is_nil(root->parent_id)) {
    struct execution key = {.partition = root->partition, .id = root->parent_id};
    TRY(tx_get_execution(m->tx, &key, &m->parent));
    TRY(require_finished(m->parent, "its parent", e));
  }
  TRY(root ? require_finished_flow(m->tx, root, false, e)
           : mark_missing_run(m->tx, m->id, false, e));
  m->result->root_version = root ? root->head.version : 0;
  if (!m->args->has_searched) return may_have_descendants(m->tx, root, &m->result->needs_search);
  m->result->needs_search = m->result->root_version != m->args->root_version;
  return FF_OK;
}

static enum ff_rc reject_descendant(const struct marking *m, const struct execution *x,
                                    struct ff_error *e) {
  struct ff_id id;
  exec_id_format_plain(execution_id_of(x), &id);
  if (!m->result->root_erasure.has_descendants)
    return reject_unfinished("its descendant", id.text, e);
  return error_set(e, FF_CODE_execution_not_terminal,
                   "the erasure has begun, and continues after the retried descendant %s has "
                   "finished; wait for it or cancel it",
                   id.text);
}

static enum ff_rc check_page(struct marking *m, struct ff_error *e) {
  const struct descendant *seen = m->args->descendants;
  enum ff_rc worst = FF_OK;
  m->page_size = m->args->count;
  if (m->page_size > MARKS_PER_COMMIT) m->page_size = MARKS_PER_COMMIT;
  m->page = ARENA_ARRAY(tx_arena(m->tx), const struct execution *, m->page_size + 1);
  for (uint32_t i = 0; i < m->page_size; i++) {
    struct execution key = {.partition = m->id.partition, .id = seen[i].id};
    tx_note(tx_get_execution(m->tx, &key, &m->page[i]), &worst);
  }
  TRY(worst);
  for (uint32_t i = 0; i < m->page_size; i++) {
    const struct execution *x = m->page[i];
    if (x && x->lifecycle_phase != FF_lifecycle_phase_terminal) return reject_descendant(m, x, e);
    m->result->needs_search |=
        seen[i].is_unfinished || (x && x->replay_count != seen[i].replay_count);
  }
  return FF_OK;
}

static enum ff_rc add_run(struct marking *m, const struct execution *x, struct ff_error *e) {
  if (!x || x->erasing == HIDDEN_BY_ERASURE) return FF_OK;
  TRY(require_finished_flow(m->tx, x, m->writes, e));
  m->result->erased++;
  return m->writes ? mark_run(m->tx, x) : FF_OK;
}

static enum ff_rc mark_page(struct marking *m, bool with_root, struct ff_error *e) {
  struct mark_erased_runs_result *r = m->result;
  const struct erasure *stored = NULL;
  enum ff_rc worst = FF_OK;
  while (r->handled < m->page_size && !tx_is_full(m->tx))
    tx_note(add_run(m, m->page[r->handled++], e), &worst);
  if (with_root && !m->root) tx_note(mark_missing_run(m->tx, m->id, m->writes, e), &worst);
  tx_note(add_run(m, m->root, e), &worst);
  if (!m->writes) return worst;
  if (m->parent) tx_note(clear_error_in_parent(m->tx, m->parent, m->root), &worst);
  tx_note(tx_get_erasure(m->tx, &r->root_erasure, &stored), &worst);
  bool has_more = r->handled < m->args->count;
  r->root_erasure.has_descendants = has_more;
  if (stored && (with_root || !has_more))
    tx_edit_erasure(m->tx, stored)->has_descendants = has_more;
  return worst;
}

/* A repeated call helps to hide the remaining descendants, so that it too returns with all hidden. */
static enum ff_rc join_erasure(struct marking *m, bool *has_work) {
  const struct erasure *stored = NULL;
  TRY(tx_get_erasure(m->tx, &m->result->root_erasure, &stored));
  *has_work = stored && stored->has_descendants;
  m->result->root_erasure.has_descendants = *has_work;
  m->result->needs_search = *has_work && !m->args->has_searched;
  if (!*has_work) m->result->handled = m->args->count;
  return FF_OK;
}

static enum ff_rc mark_runs(struct tx *tx, const void *args, const void *prep, void *result,
                            struct ff_error *e) {
  const struct mark_erased_runs_args *a = args;
  struct exec_id id = *(const struct exec_id *)prep;
  struct marking m = {.tx = tx, .args = a, .result = result, .id = id, .writes = !a->erase.dry_run};
  struct execution key = {.partition = id.partition, .id = id.uuid};
  bool has_begun = a->root_erasure.has_descendants;
  bool has_work = true;
  if (!has_begun) TRY(tx_get_execution(tx, &key, &m.root));
  m.result->root_erasure = (struct erasure){.partition = id.partition, .id = id.uuid};
  if (has_begun) m.result->root_erasure.position = a->root_erasure.position;
  if (m.root) m.result->root_erasure.position = m.root->created_at;
  has_begun |= m.root && m.root->erasing == HIDDEN_BY_ERASURE;
  TRY(has_begun ? join_erasure(&m, &has_work) : check_root(&m, e));
  if (has_work) TRY(check_page(&m, e));
  return has_work && !m.result->needs_search ? mark_page(&m, !has_begun, e) : FF_OK;
}

const struct op_code op_code_mark_erased_runs = {sizeof(struct exec_id), read_prepare_id,
                                                 declare_prepared_execution, mark_runs};
