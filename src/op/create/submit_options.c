/*
 * Validates the options of submit that decide what a repeated key means (RN-10).
 */
#include "op/create/submit.h"
#include "op/step/step.h"

enum { SIGNAL_PAYLOAD_MAX_BYTES = 65536 };
#define DURATION_MAX_MS UINT64_C(3200000000000) /* about 100 years */

/* The first of these options that is set; NULL if there is none. */
static const char *first_key_option(const struct ff_submit_args *a) {
  if (text_present(a->signal_name)) return "signal_name";
  if (a->debounce_ms) return "debounce_ms";
  if (a->on_conflict) return "on_conflict";
  return a->unique_until || a->unique_ms ? "unique_until" : NULL;
}

bool submit_has_key_options(const struct ff_submit_args *a) { return first_key_option(a) != NULL; }

static enum ff_rc reject(struct ff_error *e, const char *field, const char *problem) {
  return error_field(e, FF_CODE_invalid_input, field, "%s", problem);
}

static enum ff_rc check_duration(uint64_t ms, const char *field, struct ff_error *e) {
  if (ms <= DURATION_MAX_MS) return FF_OK;
  return error_field(e, FF_CODE_invalid_input, field, "must be at most %llu ms, got %llu",
                     (unsigned long long)DURATION_MAX_MS, (unsigned long long)ms);
}

static enum ff_rc check_values(const struct ff_submit_args *a, struct ff_error *e) {
  if (a->on_conflict >= FF_on_conflict_COUNT)
    return reject(e, "on_conflict", "must be use_existing, replace or reject");
  if (a->unique_until >= FF_unique_until_COUNT)
    return reject(e, "unique_until", "must be started, finished, resolved or elapsed");
  if (a->unique_ms && a->unique_until && a->unique_until != FF_unique_until_elapsed)
    return reject(e, "unique_ms", "cannot be combined with another unique_until");
  if (a->unique_until == FF_unique_until_elapsed && !a->unique_ms)
    return reject(e, "unique_ms", "is required if unique_until is elapsed");
  if (a->debounce_max_ms && !a->debounce_ms) return reject(e, "debounce_max_ms", "needs debounce");
  if (!text_present(a->signal_name) && a->signal_payload.ptr)
    return reject(e, "signal_name", "is required with a signal value");
  TRY(check_duration(a->unique_ms, "unique_ms", e));
  TRY(check_duration(a->debounce_ms, "debounce_ms", e));
  TRY(check_duration(a->debounce_max_ms, "debounce_max_ms", e));
  return request_id_check(a, e);
}

/* Debounce and signals decide for themselves what happens to the holder of the key, and for how long it holds it. */
static enum ff_rc check_implied(const struct ff_submit_args *a, const char *option,
                                enum ff_unique_until implied, struct submit_prep *p,
                                struct ff_error *e) {
  if (a->on_conflict)
    return error_field(e, FF_CODE_invalid_input, "on_conflict",
                       "must be use_existing with %s, got %s", option,
                       ff_word(FF_WORD_on_conflict, a->on_conflict));
  bool allows_finished = implied == FF_unique_until_resolved;
  if (allows_finished && p->unique_until == FF_unique_until_finished) return FF_OK;
  if (p->unique_until && p->unique_until != implied)
    return error_field(
        e, FF_CODE_invalid_input, "unique_until", "must be %s with %s, got %s",
        allows_finished ? "finished or resolved" : ff_word(FF_WORD_unique_until, implied), option,
        a->unique_ms ? "a duration" : ff_word(FF_WORD_unique_until, a->unique_until));
  p->unique_until = (uint8_t)implied;
  return FF_OK;
}

static enum ff_rc check_debounce(const struct ff_submit_args *a, struct submit_prep *p,
                                 struct ff_error *e) {
  if (text_present(a->signal_name))
    return reject(e, "debounce_ms", "cannot be combined with a signal");
  if (a->delay_ms || a->delay_until || p->create.policy.delay_until)
    return reject(e, "debounce_ms", "cannot be combined with a delay");
  if (a->debounce_max_ms && a->debounce_max_ms < a->debounce_ms)
    return error_field(e, FF_CODE_invalid_input, "debounce_max_ms",
                       "must be at least the debounce delay of %llu ms, got %llu ms",
                       (unsigned long long)a->debounce_ms, (unsigned long long)a->debounce_max_ms);
  return check_implied(a, "debounce", FF_unique_until_started, p, e);
}

static enum ff_rc check_signal(const struct ff_submit_args *a, struct submit_prep *p,
                               struct ff_error *e) {
  if (!a->signal_name.len) return reject(e, "signal_name", "must not be empty");
  TRY(text_check(a->signal_name, "signal_name", STEP_NAME_MAX_BYTES, e));
  TRY(text_check(a->signal_sender, "signal_sender", NAME_MAX_BYTES, e));
  if (a->signal_payload.len > SIGNAL_PAYLOAD_MAX_BYTES)
    return error_field(e, FF_CODE_invalid_input, "signal_payload",
                       "%zu bytes exceeds the limit of %d; store the data elsewhere and send a "
                       "reference to it",
                       a->signal_payload.len, SIGNAL_PAYLOAD_MAX_BYTES);
  return check_implied(a, "a signal", FF_unique_until_resolved, p, e);
}

enum ff_rc submit_check_options(const struct ff_submit_args *a, struct submit_prep *p,
                                struct ff_error *e) {
  const char *option = first_key_option(a);
  TRY(check_values(a, e));
  if (!option) return FF_OK;
  if (!text_nonempty(a->idempotency_key)) return reject(e, option, "needs a key");
  if (text_present(a->flow_id) || a->join)
    return reject(e, option, "cannot be used for a run in a flow");
  p->unique_until = a->unique_ms ? FF_unique_until_elapsed : a->unique_until;
  if (a->debounce_ms) TRY(check_debounce(a, p, e));
  if (text_present(a->signal_name)) TRY(check_signal(a, p, e));
  if (p->unique_until && p->create.policy.dedup_window_ms > 0)
    return reject(e, option, "cannot be combined with the policy's dedup_window_ms");
  return FF_OK;
}
