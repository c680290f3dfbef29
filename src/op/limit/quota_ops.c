/*
 * The operations on quotas: create_quota_policy, update_quota_policy, delete_quota_policy,
 * check_admission, release_admission, read_quota_policy_limits, and the steps of the due loop.
 */
#include "op/limit/quota.h"

#define NUMBER_MAX ((uint64_t)1 << 53)

/* ---- arguments that begin with `size, quota_policy_id` ---- */

static enum ff_rc prepare_id(const struct op_config *config, const void *args, void *prep,
                             struct arena *arena, struct ff_error *e) {
  const struct ff_read_quota_policy_limits_args *a = args;
  struct uuid id;
  (void)arena;
  TRY(own_uuid_parse(a->quota_policy_id, "quota_policy_id", &id, e));
  *(struct quota *)prep = quota_key(config, id);
  return FF_OK;
}

static void declare_quota(struct declare *d, const void *args, const void *prep) {
  (void)args;
  declare_get(d, RECORD_KIND_quota, prep);
}

#define TAKES_ID(op)                                                                  \
  static_assert(offsetof(struct ff_##op##_args, quota_policy_id) ==                   \
                    offsetof(struct ff_read_quota_policy_limits_args, quota_policy_id), \
                "quota_policy_id comes first")
TAKES_ID(create_quota_policy);
TAKES_ID(update_quota_policy);
TAKES_ID(delete_quota_policy);
TAKES_ID(check_admission);
TAKES_ID(release_admission);

static enum ff_rc check_number(uint64_t value, const char *field, struct ff_error *e) {
  if (value < NUMBER_MAX) return FF_OK;
  return error_field(e, FF_CODE_invalid_input, field, "must be less than 2^53, got %llu",
                     (unsigned long long)value);
}

/* ---- create_quota_policy, update_quota_policy ---- */

static_assert(sizeof(struct ff_create_quota_policy_args) ==
                      sizeof(struct ff_update_quota_policy_args) &&
                  offsetof(struct ff_create_quota_policy_args, jitter_ms) ==
                      offsetof(struct ff_update_quota_policy_args, jitter_ms),
              "one definition");

static enum ff_rc define_prepare(const struct op_config *config, const void *args, void *prep,
                                 struct arena *arena, struct ff_error *e) {
  const struct ff_create_quota_policy_args *a = args;
  TRY(prepare_id(config, args, prep, arena, e));
  TRY(check_number(a->window_seconds, "window_seconds", e));
  TRY(check_number(a->max_requests_per_window, "max_requests_per_window", e));
  TRY(check_number(a->max_concurrent, "max_concurrent", e));
  return check_number(a->jitter_ms, "jitter_ms", e);
}

static void define(struct quota *q, const struct ff_create_quota_policy_args *a) {
  q->requests_per_window_seconds = a->window_seconds;
  q->max_requests_per_window = a->max_requests_per_window;
  q->active_concurrency_cap = a->max_concurrent;
  q->jitter_ms = a->jitter_ms;
}

static enum ff_rc create_run(struct tx *tx, const void *args, const void *prep, void *result,
                             struct ff_error *e) {
  const struct quota *key = prep, *stored = NULL;
  struct ff_create_quota_policy_result *r = result;
  (void)e;
  TRY(tx_get_quota(tx, key, &stored));
  uuid_format_id(key->quota_policy_id, &r->quota_policy_id);
  r->outcome = FF_outcome_already_satisfied;
  if (stored && stored->created_at) return FF_OK;
  struct quota *q = stored ? tx_edit_quota(tx, stored) : tx_insert_quota(tx, key);
  define(q, args);
  q->created_at = tx_now(tx);
  quota_reconsider(tx, q);
  r->outcome = FF_outcome_created;
  return FF_OK;
}

const struct op_code op_code_create_quota_policy = {sizeof(struct quota), define_prepare,
                                                    declare_quota, create_run};

static enum ff_rc update_run(struct tx *tx, const void *args, const void *prep, void *result,
                             struct ff_error *e) {
  const struct quota *key = prep, *stored = NULL;
  struct ff_update_quota_policy_result *r = result;
  TRY(tx_get_quota(tx, key, &stored));
  if (!stored || !stored->created_at)
    return error_set(e, FF_CODE_quota_policy_not_found, "not found: quota_policy");
  struct quota *q = tx_edit_quota(tx, stored);
  define(q, args);
  quota_reconsider(tx, q);
  uuid_format_id(key->quota_policy_id, &r->quota_policy_id);
  r->outcome = FF_outcome_updated;
  return FF_OK;
}

const struct op_code op_code_update_quota_policy = {sizeof(struct quota), define_prepare,
                                                    declare_quota, update_run};

/* ---- delete_quota_policy ---- */

/* A row remains, so that the runs which name the quota don't wait for a definition (undefined_ids.h). */
static enum ff_rc delete_run(struct tx *tx, const void *args, const void *prep, void *result,
                             struct ff_error *e) {
  const struct quota *key = prep, *stored = NULL;
  struct ff_delete_quota_policy_result *r = result;
  (void)args, (void)e;
  TRY(tx_get_quota(tx, key, &stored));
  uuid_format_id(key->quota_policy_id, &r->quota_policy_id);
  r->outcome = FF_outcome_already_satisfied;
  if (stored && !stored->created_at && stored->unbounded_at) return FF_OK;
  if (stored && stored->created_at) r->outcome = FF_outcome_deleted;
  struct quota *q = stored ? tx_edit_quota(tx, stored) : tx_insert_quota(tx, key);
  define(q, &(struct ff_create_quota_policy_args){.size = 0});
  q->created_at = 0;
  q->unbounded_at = tx_now(tx);
  quota_due_by(q, tx_now(tx));
  return FF_OK;
}

const struct op_code op_code_delete_quota_policy = {sizeof(struct quota), prepare_id,
                                                    declare_quota, delete_run};

/* ---- check_admission ---- */

static enum ff_rc check_prepare(const struct op_config *config, const void *args, void *prep,
                                struct arena *arena, struct ff_error *e) {
  const struct ff_check_admission_args *a = args;
  struct quota_request *r = prep;
  TRY(prepare_id(config, args, &r->policy, arena, e));
  TRY(text_check(a->dimension, "dimension", QUOTA_DIMENSION_MAX_BYTES, e));
  TRY(exec_id_parse(a->execution_id, "execution_id", config->flow_partitions, &r->execution, e));
  TRY(check_number(a->window_seconds, "window_seconds", e));
  TRY(check_number(a->rate_limit, "rate_limit", e));
  TRY(check_number(a->concurrency_cap, "concurrency_cap", e));
  TRY(check_number(a->jitter_ms, "jitter_ms", e));
  r->dimension = text_nonempty(a->dimension) ? a->dimension : TEXT_LIT("default");
  r->limits = (struct quota_limits){.rate = a->rate_limit,
                                    .cap = a->concurrency_cap,
                                    .jitter_ms = a->jitter_ms,
                                    .window_ms = (int64_t)a->window_seconds * 1000};
  return FF_OK;
}

static void check_declare(struct declare *d, const void *args, const void *prep) {
  const struct quota_request *r = prep;
  declare_quota(d, args, &r->policy);
}

/* U-61: what was not given is that of the stored policy. */
static void complete_limits(struct quota_limits *l, const struct quota *q) {
  struct quota_limits stored = quota_stored_limits(q);
  if (!l->rate) l->rate = stored.rate;
  if (!l->cap) l->cap = stored.cap;
  if (!l->jitter_ms) l->jitter_ms = stored.jitter_ms;
  if (!l->window_ms) l->window_ms = stored.window_ms;
}

static enum ff_rc check_run(struct tx *tx, const void *args, const void *prep, void *result,
                            struct ff_error *e) {
  static const uint8_t outcomes[] = {
      [QUOTA_ADMITTED] = FF_outcome_admitted,
      [QUOTA_ALREADY_ADMITTED] = FF_outcome_already_admitted,
      [QUOTA_RATE] = FF_outcome_rate_exceeded,
      [QUOTA_CONCURRENCY] = FF_outcome_concurrency_exceeded};
  struct quota_request request = *(const struct quota_request *)prep;
  struct ff_check_admission_result *r = result;
  struct quota_answer answer;
  const struct quota *stored = NULL;
  (void)args, (void)e;
  TRY(tx_get_quota(tx, &request.policy, &stored));
  if (stored && stored->created_at) complete_limits(&request.limits, stored);
  int64_t guard_ms = request.limits.window_ms ? request.limits.window_ms : QUOTA_WINDOW_MS;
  request.slot_check_at = add_saturating(tx_now(tx), guard_ms);
  TRY(quota_admit(tx, &request, &answer));
  r->outcome = outcomes[answer.word];
  r->retry_after_ms = answer.retry_after_ms;
  return FF_OK;
}

const struct op_code op_code_check_admission = {sizeof(struct quota_request), check_prepare,
                                                check_declare, check_run};

/* ---- release_admission ---- */

struct release_prep {
  struct quota quota; /* first: declare_quota */
  struct exec_id execution;
};

static enum ff_rc release_prepare(const struct op_config *config, const void *args, void *prep,
                                  struct arena *arena, struct ff_error *e) {
  const struct ff_release_admission_args *a = args;
  struct release_prep *p = prep;
  TRY(prepare_id(config, args, &p->quota, arena, e));
  return exec_id_parse(a->execution_id, "execution_id", config->flow_partitions, &p->execution, e);
}

static enum ff_rc release_run(struct tx *tx, const void *args, const void *prep, void *result,
                              struct ff_error *e) {
  const struct release_prep *p = prep;
  struct ff_release_admission_result *r = result;
  (void)args, (void)e;
  TRY(quota_release(tx, &p->quota, p->execution));
  r->outcome = FF_outcome_released;
  return FF_OK;
}

const struct op_code op_code_release_admission = {sizeof(struct release_prep), release_prepare,
                                                  declare_quota, release_run};

/* ---- read_quota_policy_limits ---- */

static enum ff_rc read_run(struct tx *tx, const void *args, const void *prep, void *result,
                           struct ff_error *e) {
  struct ff_read_quota_policy_limits_result *r = result;
  const struct quota *q = NULL;
  (void)args, (void)e;
  TRY(tx_get_quota(tx, prep, &q));
  r->outcome = FF_outcome_none;
  if (!q || !q->created_at) return FF_OK;
  *r = (struct ff_read_quota_policy_limits_result){
      .outcome = FF_outcome_ok,
      .max_requests_per_window = q->max_requests_per_window,
      .requests_per_window_seconds = q->requests_per_window_seconds,
      .active_concurrency_cap = q->active_concurrency_cap,
      .jitter_ms = q->jitter_ms,
      .active_concurrency = q->active_concurrency,
      .created_at = q->created_at};
  return FF_OK;
}

const struct op_code op_code_read_quota_policy_limits = {sizeof(struct quota), prepare_id,
                                                         declare_quota, read_run};

/* ---- settle_quota ---- */

static enum ff_rc settle_prepare(const struct op_config *config, const void *args, void *prep,
                                 struct arena *arena, struct ff_error *e) {
  const struct settle_quota_args *a = args;
  (void)arena, (void)e;
  *(struct quota *)prep = quota_key(config, a->quota_policy_id);
  return FF_OK;
}

static enum ff_rc settle_run(struct tx *tx, const void *args, const void *prep, void *result,
                             struct ff_error *e) {
  struct settle_quota_result *r = result;
  const struct quota *q = NULL;
  (void)args, (void)e;
  TRY(tx_get_quota(tx, prep, &q));
  r->outcome = FF_outcome_not_due;
  if (!q || !q->next_due_at || q->next_due_at > tx_now(tx)) return FF_OK;
  r->outcome = FF_outcome_updated;
  return quota_settle(tx, q);
}

const struct op_code op_code_settle_quota = {sizeof(struct quota), settle_prepare, declare_quota,
                                             settle_run};
