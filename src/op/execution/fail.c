/*
 * fail: the attempt ends with a failure, and the retry policy says whether another one follows.
 */
#include "op/execution/execution.h"
#include "op/hooks.h"

#include "flowfabric/lifecycle.h"

/* L-114 … L-116, behind the checks. *answer is what a repeat will be told. */
static enum ff_rc fail_now(struct tx *tx, const struct lease_holder *holder,
                           const struct attempt_failure *f, const struct retry_policy *retry,
                           struct receipt_answer *answer) {
  struct execution *x = tx_edit_execution(tx, holder->execution);
  attempt_end(tx, x, FF_attempt_lifecycle_ended_failure, f->reason, f->category);
  x->failure_reason = f->reason;
  x->failure_category = f->category;
  x->failure_details = f->extras.details;
  TRY(cause_find(tx, x, f->extras.step_name, f->extras.step_key));
  if (f->class_ == FF_failure_class_timeout) tx_timed_out(tx);
  bool ends = !retry_decide(retry, f->class_, f->category, x->retry_count) ||
              execution_is_superseded_job(x);
  if (!ends) TRY(flow_refuses(tx, x, false, &ends)); /* FX-16 */
  if (!ends) {
    int64_t delay_ms = retry_backoff_ms(tx, retry, x->retry_count);
    uint64_t after_ms = f->extras.retry_after_ms;
    if (f->extras.has_retry_after_ms)
      delay_ms = after_ms > INT64_MAX ? INT64_MAX : (int64_t)after_ms;
    if (delay_ms < f->extras.min_delay_ms) delay_ms = f->extras.min_delay_ms;
    execution_schedule_retry(tx, x, f->reason, delay_ms, f->next_attempt_policy_json,
                             TEXT_LIT("failed_retry_scheduled"), holder->released_by);
    *answer = (struct receipt_answer){x->delay_until, x->total_attempt_count};
    receipt_store(x, FF_receipt_op_fail, answer->delay_until, answer->next_attempt_index);
    return FF_OK;
  }
  *answer = (struct receipt_answer){0, -1};
  struct event *event = lease_release(tx, x, TEXT_LIT("failed_terminal"), holder->released_by);
  receipt_store(x, FF_receipt_op_fail, 0, -1);
  return execution_terminate(tx, x, FF_terminal_outcome_failed, FF_attempt_lifecycle_ended_failure,
                             event);
}

enum ff_rc attempt_fail(struct tx *tx, const struct lease_holder *holder,
                        const struct attempt_failure *f, struct ff_fail_result *result,
                        struct ff_error *e) {
  const struct execution *x = holder->execution;
  struct receipt_answer answer;
  if (holder->is_override || !receipt_match(x, &holder->fence, FF_receipt_op_fail, &answer)) {
    struct retry_policy stored;
    TRY(fence_check(tx, x, &holder->fence, FENCE_FULL, e));
    if (!f->retry) TRY(execution_retry_policy(tx, x, &stored, e));
    TRY(fail_now(tx, holder, f, f->retry ? f->retry : &stored, &answer));
  }
  bool retries = answer.next_attempt_index >= 0;
  result->outcome = retries ? FF_outcome_retry_scheduled : FF_outcome_terminal_failed;
  result->delay_until = answer.delay_until;
  result->next_attempt_index = retries ? (uint32_t)answer.next_attempt_index : 0;
  return FF_OK;
}

static enum ff_rc fail_prepare(const struct op_config *config, const void *args, void *prep,
                               struct arena *arena, struct ff_error *e) {
  const struct ff_fail_args *a = args;
  (void)arena;
  TRY(handle_check_tag(config, &a->handle, e));
  TRY(text_check(a->reason, "reason", FAILURE_REASON_MAX_BYTES, e));
  TRY(text_check(a->detail, "detail", FAILURE_CATEGORY_MAX_BYTES, e));
  if (a->failure_class >= FF_failure_class_COUNT)
    return error_field(e, FF_CODE_invalid_input, "failure_class",
                       "must be transient, permanent, infra_crash, timeout or cancelled, got %u",
                       a->failure_class);
  return handle_decode(&a->handle, config->backend, config->flow_partitions, prep, e);
}

/* The policy is asked for at once: an execution without one costs a lookup, one with it saves a
 * round. */
static void fail_declare(struct declare *d, const void *args, const void *prep) {
  const struct handle_body *handle = prep;
  (void)args;
  declare_execution(d, handle->execution);
  declare_by_execution(d, RECORD_KIND_policy, handle->execution);
}

enum ff_rc execution_fail(struct tx *tx, const struct ff_fail_args *a,
                          const struct handle_body *handle, struct failure_extras extras,
                          struct ff_fail_result *result, struct ff_error *e) {
  struct lease_holder holder;
  struct attempt_failure f = {.reason = a->reason,
                              .category = a->detail,
                              .class_ = (enum ff_failure_class)a->failure_class,
                              .extras = extras};
  if (!f.category.len) f.category = ff_text(ff_word(FF_WORD_failure_class, a->failure_class));
  TRY(lease_holder_load(tx, handle, &holder, e));
  return attempt_fail(tx, &holder, &f, result, e);
}

static enum ff_rc fail_run(struct tx *tx, const void *args, const void *prep, void *result,
                           struct ff_error *e) {
  return execution_fail(tx, args, prep, (struct failure_extras){.has_retry_after_ms = false},
                        result, e);
}

const struct op_code op_code_fail = {sizeof(struct handle_body), fail_prepare, fail_declare,
                                     fail_run};
