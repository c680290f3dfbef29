/*
 * read_step and list_steps: read the saved steps of an execution.
 */
#include "op/execution/read.h"
#include "op/step/approvers.h"
#include "op/step/recorded_calls.h"
#include "op/step/running.h"
#include "op/step/undo.h"

enum { PAGE_DEFAULT = 100, PAGE_MAX = 1000, PAGE_BYTES = 1 << 20 };

READ_TAKES_ID(read_step);
READ_TAKES_ID(list_steps);

/* A step counts as unused only in the attempt that marked it, because a later attempt may use it. */
static void view(const struct execution *x, const struct step *s, struct ff_step *out) {
  step_view(s, out);
  out->unused = s->unused_in == x->attempt_index + 1;
}

/* ---- read_step ---- */

static enum ff_rc read_prepare(const struct op_config *config, const void *args, void *prep,
                               struct arena *arena, struct ff_error *e) {
  const struct ff_read_step_args *a = args;
  TRY(step_check_name(a->name, a->key, e));
  return read_prepare_id(config, args, prep, arena, e);
}

static enum ff_rc read_child(struct tx *tx, const struct step *s, struct ff_step *out,
                             struct ff_error *e) {
  struct exec_id id = {s->partition, s->child_id};
  const struct execution *x;
  const struct result *large = NULL;
  if (s->state != FF_step_state_done) return FF_OK;
  TRY(execution_load(tx, id, &x, e));
  if (x->result_external) TRY(tx_get_result(tx, EXECUTION_KEY(result, id), &large));
  out->result = large ? large->data : x->result;
  out->result_size = out->result.len;
  out->result_encoding = x->result_encoding;
  return FF_OK;
}

static enum ff_rc read_run(struct tx *tx, const void *args, const void *prep, void *result,
                           struct ff_error *e) {
  const struct ff_read_step_args *a = args;
  struct ff_read_step_result *r = result;
  const struct execution *x;
  const struct step *s = NULL;
  TRY(execution_load(tx, *(const struct exec_id *)prep, &x, e));
  struct step at = step_key_of(x, a->name, a->key);
  TRY(tx_get_step(tx, &at, &s));
  r->generation = x->generation;
  r->step_count = x->step_count;
  r->outcome = s ? FF_outcome_ok : FF_outcome_not_found;
  if (!s) return FF_OK;
  view(x, s, &r->step);
  if (!uuid_is_nil(s->child_id)) return read_child(tx, s, &r->step, e);
  if (s->result_size <= STEP_INLINE_BYTES) return FF_OK;
  struct step_result key = {.partition = at.partition,
                            .execution_id = at.execution_id,
                            .generation = at.generation,
                            .name = at.name,
                            .step_key = at.step_key};
  const struct step_result *large = NULL;
  TRY(tx_get_step_result(tx, &key, &large));
  if (!large) return error_field(e, FF_CODE_corruption, "data", "step_result: data: missing");
  r->step.result = large->data;
  return FF_OK;
}

const struct op_code op_code_read_step = {sizeof(struct exec_id), read_prepare,
                                          declare_prepared_execution, read_run};

/* ---- list_steps ---- */

static uint32_t limit_of(const struct ff_list_steps_args *a) {
  return a->limit == 0 ? PAGE_DEFAULT : a->limit < PAGE_MAX ? a->limit : PAGE_MAX;
}

static enum ff_rc list_prepare(const struct op_config *config, const void *args, void *prep,
                               struct arena *arena, struct ff_error *e) {
  const struct ff_list_steps_args *a = args;
  TRY(text_check(a->after_name, "after_name", STEP_NAME_MAX_BYTES, e));
  TRY(text_check(a->after_key, "after_key", STEP_KEY_MAX_BYTES, e));
  if (a->omit.len && !text_equal_c(a->omit, "results"))
    return error_field(e, FF_CODE_invalid_input, "omit", "must be `results` or absent");
  return read_prepare_id(config, args, prep, arena, e);
}

static enum ff_rc list_run(struct tx *tx, const void *args, const void *prep, void *result,
                           struct ff_error *e) {
  const struct ff_list_steps_args *a = args;
  struct ff_list_steps_result *r = result;
  const struct execution *x;
  uint32_t limit = limit_of(a);
  size_t bytes = 0, count = 0;
  struct tx_scan scan;
  TRY(execution_load(tx, *(const struct exec_id *)prep, &x, e));
  r->generation = x->generation;
  r->cancel_asked = x->cancel_asked;
  if (!x->step_count) return FF_OK;
  bool after = text_present(a->after_name);
  struct step from = step_key_of(x, after ? a->after_name : TEXT_LIT(""), a->after_key);
  struct ff_step *items = ARENA_ARRAY(tx_arena(tx), struct ff_step, limit);
  struct ff_step_detail *details = ARENA_ARRAY(tx_arena(tx), struct ff_step_detail, limit);
  struct ff_wait_access *access = ARENA_ARRAY(tx_arena(tx), struct ff_wait_access, limit);
  bool has_details = false, has_access = false;
  struct undone_steps undone;
  TRY(undone_steps_load_pending(tx, x, &undone));
  struct ff_str *undo = undone.count ? ARENA_ARRAY(tx_arena(tx), struct ff_str, limit) : NULL;
  TRY(tx_scan_open(tx, INDEX_step_by_execution, &from, after, limit + 1, &scan));
  for (;;) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    const struct step *s = record;
    if (!s || s->generation != x->generation) break;
    if (step_is_recorded_calls(s->name)) continue;
    bool omits = a->omit.len && !s->question.len;
    bytes += (omits ? 0 : s->result.len) + s->details.len + s->approvers.len;
    r->more = count == limit || (count && bytes > PAGE_BYTES);
    if (r->more) break;
    details[count] =
        (struct ff_step_detail){(uint8_t)step_shown_state(tx, x, s), s->details, s->comment};
    has_details |= s->details.len || s->comment.len || s->throttled_at || s->started_epoch ||
                   (s->state == FF_step_state_trying && !s->tries);
    access[count] = step_view_access(tx_arena(tx), s);
    has_access |= s->actor.len || s->approvers.len;
    if (undo) undo[count] = ff_text(undone_steps_progress(undone, s));
    view(x, s, &items[count]);
    if (omits) items[count].result = (struct ff_bytes){NULL, 0};
    count++;
  }
  r->steps = (struct ff_steps){items, count};
  if (has_details) r->details = (struct ff_step_details){details, count};
  if (has_access) r->access = (struct ff_wait_access_list){access, count};
  if (undo) r->undo = (struct ff_strs){undo, count};
  return FF_OK;
}

const struct op_code op_code_list_steps = {sizeof(struct exec_id), list_prepare,
                                           declare_prepared_execution, list_run};
