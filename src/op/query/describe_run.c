/*
 * describe_run, and the details of a run that it shares with query_executions.
 */
#include "base/lines.h"
#include "op/access/access.h"
#include "op/execution/no_history.h"
#include "op/execution/pause.h"
#include "op/execution/status.h"
#include "op/execution/task_and_queue.h"
#include "op/limit/queue.h"
#include "op/limit/run_status.h"
#include "op/query/page.h"
#include "op/step/cause.h"
#include "op/step/dismissal.h"
#include "op/step/incomplete_undo.h"
#include "op/step/step.h"
#include "op/step/warnings.h"
#include "op/task/task.h"
#include "op/tx/vec.h"

enum { OPEN_WAITS_EXPECTED = 4, ANCESTORS_MAX = 16 };

READ_TAKES_ID(describe_run);

static enum ff_rc list_approvals(struct tx *tx, const struct execution *x,
                                 struct ff_pending_approvals *out) {
  struct step from = step_key_of(x, TEXT_LIT(""), TEXT_LIT(""));
  VEC(struct ff_pending_approval) pending = {0};
  struct tx_scan scan;
  if (!x->step_count || x->lifecycle_phase == FF_lifecycle_phase_terminal) return FF_OK;
  TRY(tx_scan_open(tx, INDEX_step_asked_by_run, &from, false, OPEN_WAITS_EXPECTED, &scan));
  for (;;) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    const struct step *s = record;
    if (!s) break;
    if (s->state != FF_step_state_waiting || !text_nonempty(s->question)) continue;
    struct ff_pending_approval item = {s->name, s->step_key, s->question, s->asked_at, s->due_at};
    VEC_PUSH(tx_arena(tx), pending, item);
  }
  *out = (struct ff_pending_approvals){pending.items, pending.count};
  return FF_OK;
}

static void view_error(const struct execution *x, struct ff_run_details *out) {
  out->error_type = x->failure_category;
  out->error_message = x->failure_reason;
  out->error_details = x->failure_details;
  if (!cause_applies(x)) return;
  out->step_name = x->cause_step;
  out->step_key = x->cause_key;
  out->cause_type = x->cause_type;
  out->cause_message = x->cause_message;
  out->step_attempts = x->cause_attempts;
  out->step_max_attempts = x->cause_max_attempts;
}

enum ff_rc run_view_details(struct tx *tx, const struct execution *x, struct ff_run_details *out) {
  struct exec_id parent = {x->partition, run_parent(x)};
  *out = (struct ff_run_details){
      .key = x->idempotency_key, .definition = x->definition, .trace = x->trace};
  if (!uuid_is_nil(parent.uuid)) exec_id_format(parent, &out->parent);
  view_error(x, out);
  out->child_count = execution_child_count(x);
  out->finished_child_count = execution_finished_child_count(x);
  if (x->place.len) {
    out->limits = place_limits(x->place, tx_arena(tx));
    out->share = place_share(x->place);
  }
  if (x->completed_at) {
    int64_t at = execution_purge_at(x, tx_config(tx));
    out->retained_until = at < STEP_FOREVER ? at : 0;
  }
  enum ff_rc worst = run_status(tx, x, &out->status);
  tx_note(run_queue(tx, x, &out->queue), &worst);
  bool awaits_undo = false;
  tx_note(incomplete_undo_retains(tx, x, &awaits_undo), &worst);
  if (awaits_undo) out->retained_until = 0;
  if (out->status == FF_run_status_throttled)
    tx_note(run_throttled_by(tx, x, &out->throttled_by), &worst);
  if (x->retry_count || x->failure_category.len)
    tx_note(run_max_attempts(tx, x, &out->max_attempts), &worst);
  struct run_dismissal dismissal = {0};
  if (run_is_unsuccessful(x)) tx_note(run_dismissal_of(tx, x, &dismissal), &worst);
  out->dismissed = (uint8_t)dismissal.reason;
  tx_note(list_approvals(tx, x, &out->approvals), &worst);
  return worst;
}

enum ff_rc run_view_page(struct tx *tx, const struct read_page *page,
                         struct ff_run_details_list *out) {
  struct ff_run_details *items = ARENA_ARRAY(tx_arena(tx), struct ff_run_details, page->count);
  enum ff_rc worst = FF_OK;
  for (uint32_t i = 0; i < page->count; i++)
    tx_note(run_view_details(tx, page->rows[i], &items[i]), &worst);
  *out = (struct ff_run_details_list){items, page->count};
  return worst;
}

static enum ff_rc view_result(struct tx *tx, const struct execution *x,
                              struct ff_describe_run_result *r, struct ff_error *e) {
  const struct result *large = NULL;
  if (x->terminal_outcome != FF_terminal_outcome_success) return FF_OK;
  if (x->result_external) TRY(tx_get_result(tx, EXECUTION_KEY(result, execution_id_of(x)), &large));
  if (x->result_external && !large) return read_corrupt("describe_run", "result", "missing", e);
  r->result_payload = large ? large->data : x->result;
  r->result_encoding = x->no_history ? TEXT_LIT(DISCARDED_RESULT_ENCODING) : x->result_encoding;
  return FF_OK;
}

static enum ff_rc list_ancestors(struct tx *tx, const struct execution *x,
                                 struct ff_run_ancestors *out) {
  if (uuid_is_nil(run_parent(x))) return FF_OK;
  struct ff_run_ancestor *items = ARENA_ARRAY(tx_arena(tx), struct ff_run_ancestor, ANCESTORS_MAX);
  while (out->count < ANCESTORS_MAX && !uuid_is_nil(run_parent(x))) {
    struct execution key = {.partition = x->partition, .id = run_parent(x)};
    enum ff_rc rc = tx_get_execution(tx, &key, &x);
    if (!access_sees_run(tx, x)) return rc == FF_MISS ? rc : FF_OK;
    struct ff_run_ancestor *ancestor = &items[ANCESTORS_MAX - ++out->count];
    *ancestor = (struct ff_run_ancestor){.task = x->execution_kind, .key = x->idempotency_key};
    exec_id_format(execution_id_of(x), &ancestor->execution_id);
    out->items = ancestor;
  }
  return FF_OK;
}

static enum ff_rc describe_run(struct tx *tx, const void *args, const void *prep, void *result,
                               struct ff_error *e) {
  const struct ff_describe_run_args *a = args;
  struct ff_describe_run_result *r = result;
  const struct execution *x = NULL;
  TRY(read_execution(tx, prep, &x));
  if (!x) return FF_OK;
  r->outcome = FF_outcome_ok;
  r->payload_encoding = x->payload_encoding;
  r->dismiss_reason = x->dismiss_reason;
  r->expires_at = x->start_by;
  r->paused = pause_or_hold_applies(x);
  r->paused_at = x->paused_at;
  r->derived_limits = lines_split(tx_arena(tx), x->derived_limits);
  r->left_unread_signals = x->mail_count && x->lifecycle_phase == FF_lifecycle_phase_terminal;
  r->warnings = warnings_view(tx_arena(tx), x);
  if (!uuid_is_nil(x->last_event))
    exec_id_format_plain((struct exec_id){x->last_event_partition, x->last_event}, &r->event);
  TRY(read_view("describe_run", x, tx_arena(tx), &r->execution, e));
  enum ff_rc worst = run_view_details(tx, x, &r->details);
  tx_note(queue_shown_state(tx, x, &r->execution.public_state), &worst);
  if (a->with_input) tx_note(view_payload(tx, x, &r->input_payload), &worst);
  if (a->with_result) tx_note(view_result(tx, x, r, e), &worst);
  if (a->with_ancestors) tx_note(list_ancestors(tx, x, &r->ancestors), &worst);
  return worst;
}

const struct op_code op_code_describe_run = {sizeof(struct exec_id), read_prepare_id,
                                             declare_prepared_execution, describe_run};
