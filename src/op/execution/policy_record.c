/*
 * Storing and reading the policy of a run: see policy_record.h.
 */
#include "op/execution/policy_record.h"

enum { SHARED_POLICY_MAX_BYTES = 1024, SHARD_BITS = 4 };

/* Returns 0 if the policy is not shared. Limits and shares often name a customer, so they must not outlive the run. */
static uint32_t shared_id(const struct op_config *config, const struct create_prep *p) {
  if (!p->policy.present || !p->definition.len || p->policy_bytes > SHARED_POLICY_MAX_BYTES)
    return 0;
  if (p->policy.place.len || p->policy.delay_until || p->policy.start_by) return 0;
  uint64_t hash = hash_mix64(hash_fnv1a64(p->definition.ptr, p->definition.len) + p->policy_bytes);
  /* A move merges the policies of all shards, so two shards must never choose the same ID. */
  return (uint32_t)(config->shard_count ? hash << SHARD_BITS | config->shard_index : hash);
}

void policy_record_declare(struct declare *d, const struct create_prep *p) {
  struct shared_policy key = {.id = shared_id(declare_config(d), p)};
  if (key.id) declare_get(d, RECORD_KIND_shared_policy, &key);
}

static uint32_t summarize_retries(const struct retry_policy *retry) {
  if (!retry->present) return POLICY_RETRIES_ABSENT;
  bool fits = retry->names_retries && retry->max_retries <= UINT32_MAX - POLICY_RETRIES_ZERO;
  return fits ? POLICY_RETRIES_ZERO + retry->max_retries : POLICY_RETRIES_UNKNOWN;
}

enum ff_rc policy_record_create(struct tx *tx, struct execution *x, const struct create_prep *p,
                                struct ff_str json) {
  struct shared_policy key = {.id = tx_config(tx)->ordinary_rows ? 0 : shared_id(tx_config(tx), p)};
  const struct shared_policy *shared = NULL;
  if (key.id) TRY(tx_get_shared_policy(tx, &key, &shared));
  if (!key.id || (shared && !text_equal(shared->json, json))) {
    tx_insert_new_policy(tx, EXECUTION_KEY(policy, execution_id_of(x)))->json = json;
    if (p->kind.len) x->policy_retries = summarize_retries(&p->policy.retry);
    return FF_OK;
  }
  if (!shared) tx_insert_shared_policy(tx, &key)->json = json;
  x->shared_policy = key.id;
  return FF_OK;
}

enum ff_rc policy_record_read(struct tx *tx, const struct execution *x, struct ff_str *json) {
  const struct shared_policy *shared = NULL;
  const struct policy *own = NULL;
  *json = (struct ff_str){0};
  if (x->shared_policy)
    TRY(tx_get_shared_policy(tx, &(struct shared_policy){.id = x->shared_policy}, &shared));
  else if (x->has_policy) TRY(tx_get_policy(tx, EXECUTION_KEY(policy, execution_id_of(x)), &own));
  if (shared) *json = shared->json;
  if (own) *json = own->json;
  return FF_OK;
}
