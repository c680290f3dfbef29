/*
 * See cause.h.
 */
#include "op/step/cause.h"

#include "op/values/encrypted.h"
#include "op/hooks.h"
#include "op/step/open_steps.h"

enum { SUMMARY_MAX_BYTES = 300 };
#define STEP_FAILED "StepFailed"

struct ff_str error_summary(struct ff_str message) {
  if (value_is_encrypted(message)) return TEXT_LIT(ENCRYPTED_SUMMARY);
  const char *end = message.len ? memchr(message.ptr, '\n', message.len) : NULL;
  if (end) message.len = (size_t)(end - message.ptr);
  return text_cut(message, SUMMARY_MAX_BYTES);
}

void cause_set(struct execution *x, const struct step *s) {
  x->cause_step = s->name;
  x->cause_key = s->step_key.len ? s->step_key : (struct ff_str){NULL, 0};
  x->cause_type = s->category;
  x->cause_message = error_summary(s->reason);
  x->cause_attempts = s->tries;
  x->cause_max_attempts = s->max_attempts;
}

static bool contains(struct ff_str text, struct ff_str part) {
  for (size_t at = 0; part.len && at + part.len <= text.len; at++)
    if (text.ptr[at] == part.ptr[0] && !memcmp(text.ptr + at, part.ptr, part.len)) return true;
  return false;
}

/* Older SDKs don't name the step, but they quote its error in the first line of the run's. If no step matches, the last
 * failure is the best guess. */
static const struct step *guess_failed_step(struct step_list steps, struct ff_str reason) {
  const struct step *best = NULL;
  struct ff_str head = text_cut(reason, 4 * SUMMARY_MAX_BYTES);
  int best_score = -1;
  for (uint32_t i = 0; i < steps.count; i++) {
    const struct step *s = steps.items[i];
    if (s->state != FF_step_state_failed) continue;
    int score = 2 * contains(head, error_summary(s->reason)) + contains(head, s->name);
    if (score > best_score || (score == best_score && s->saved > best->saved))
      best = s, best_score = score;
  }
  return best;
}

static enum ff_rc find_failed_step(struct tx *tx, const struct execution *x, struct ff_str name,
                                   struct ff_str key, const struct step **out) {
  struct step named = step_key_of(x, name, key);
  struct step_list steps;
  if (name.len) return tx_get_step(tx, &named, out);
  TRY(steps_load_all(tx, x, &steps));
  *out = guess_failed_step(steps, x->failure_reason);
  return FF_OK;
}

enum ff_rc cause_find(struct tx *tx, struct execution *x, struct ff_str step_name,
                      struct ff_str step_key) {
  const struct step *s = NULL;
  const struct execution *child = NULL;
  if (x->cause_step.ptr) cause_set(x, &(struct step){0});
  bool is_step_failure = text_equal_c(x->failure_category, STEP_FAILED);
  if (!is_step_failure && !step_name.len) return FF_OK;
  enum ff_rc rc = find_failed_step(tx, x, step_name, step_key, &s);
  if (rc != FF_OK)
    return rc == FF_MISS ? rc : FF_OK; /* an unreadable step must not keep the run from failing */
  if (!s || s->state != (is_step_failure ? FF_step_state_failed : FF_step_state_timed_out))
    return FF_OK;
  cause_set(x, s);
  if (uuid_is_nil(s->child_id) || !text_equal_c(s->category, STEP_FAILED)) return FF_OK;
  rc = tx_get_execution(tx, &(struct execution){.partition = s->partition, .id = s->child_id},
                        &child);
  if (child && cause_applies(child)) {
    x->cause_type = child->cause_type;
    x->cause_message = child->cause_message;
  }
  return rc == FF_MISS ? rc : FF_OK;
}

bool cause_is_timeout_of(const struct execution *x, const struct step *wait) {
  return wait->state == FF_step_state_timed_out &&
         x->terminal_outcome == FF_terminal_outcome_failed &&
         text_equal(x->cause_step, wait->name) && text_equal(x->cause_key, wait->step_key);
}

bool cause_applies(const struct execution *x) {
  bool retrying = x->wait_status == FF_run_status_retrying;
  if (!x->cause_step.len) return false;
  if (retrying && x->attempt_state == FF_attempt_state_attempt_interrupted) return true;
  return (retrying || x->terminal_outcome == FF_terminal_outcome_failed) &&
         text_equal_c(x->failure_category, STEP_FAILED);
}

/* Attempt numbers keep rising after a manual retry or a lost worker, which use no retry. */
enum ff_rc run_max_attempts(struct tx *tx, const struct execution *x, uint32_t *out) {
  struct retry_policy retry;
  enum ff_rc rc = execution_retry_policy(tx, x, &retry, NULL);
  *out = 0;
  if (rc != FF_OK) return rc == FF_MISS ? rc : FF_OK;
  bool pending =
      x->lifecycle_phase != FF_lifecycle_phase_terminal && !execution_has_current_attempt(x);
  uint64_t last = (uint64_t)x->total_attempt_count + pending;
  if (retry.present && retry.max_retries > x->retry_count)
    last += retry.max_retries - x->retry_count;
  *out = last < UINT32_MAX ? (uint32_t)last : UINT32_MAX;
  return FF_OK;
}
