/*
 * The details of claimed runs: see details.h.
 */
#include "op/invocation/details.h"

#include "op/execution/policy_record.h"

/* Reads the integer that follows `opening` at the start of a policy, ignoring spaces. Definitions and SDKs write the
 * retries first, and parsing the whole policy would slow down every claim. */
static bool read_leading_count(struct ff_str json, const char *opening, uint32_t *count) {
  size_t at = 0;
  for (; at < json.len && (*opening || json.ptr[at] == ' '); at++)
    if (json.ptr[at] != ' ' && json.ptr[at] != *opening++) return false;
  for (*count = 0; at < json.len && json.ptr[at] >= '0' && json.ptr[at] <= '9'; at++)
    *count = *count * 10 + (uint32_t)(json.ptr[at] - '0');
  return at < json.len && (json.ptr[at] == ',' || json.ptr[at] == '}');
}

static enum ff_rc find_retries(struct tx *tx, const struct execution *x, uint32_t *retries) {
  struct ff_str json;
  struct retry_policy parsed;
  if (x->policy_retries >= POLICY_RETRIES_ZERO) {
    *retries = x->policy_retries - POLICY_RETRIES_ZERO;
    return FF_OK;
  }
  if (!x->has_policy || x->policy_retries == POLICY_RETRIES_ABSENT) {
    if (!x->task_retry.len || read_leading_count(x->task_retry, "{\"max_retries\":", retries))
      return FF_OK;
  } else {
    TRY(policy_record_read(tx, x, &json));
    if (read_leading_count(json, "{\"retry_policy\":{\"max_retries\":", retries)) return FF_OK;
  }
  TRY(execution_retry_policy(tx, x, &parsed, NULL));
  *retries = parsed.present ? parsed.max_retries : 0;
  return FF_OK;
}

enum ff_rc claim_details_view(struct tx *tx, const struct execution *read,
                              struct claimed_run *out) {
  const struct execution *x = read;
  /* This claim may have applied the task's definition. */
  if (!text_present(x->task_retry)) TRY(tx_get_execution(tx, x, &x));
  /* A corrupt policy must not fail the claim of the other runs. */
  if (find_retries(tx, x, &out->retries) == FF_MISS) return FF_MISS;
  out->retries_left = out->retries > x->retry_count ? out->retries - x->retry_count : 0;
  out->created_at = x->created_at;
  out->replays_before = x->replays_before;
  return FF_OK;
}
