/*
 * Changing the FIXED fields of a run: see rewrite.h.
 */
#include "op/execution/rewrite.h"

#include "op/execution/policy_record.h"

struct execution *execution_rewrite(struct tx *tx, const struct execution *staged) {
  tx_delete_execution(tx, staged);
  struct execution *copy = tx_insert_execution(tx, staged);
  *copy = *staged;
  return copy;
}

enum ff_rc execution_rewrite_policy(struct tx *tx, struct execution *x, struct ff_str json) {
  const struct policy *key = EXECUTION_KEY(policy, execution_id_of(x)), *stored = NULL;
  if (!x->has_policy && !json.len) return FF_OK;
  struct ff_str current;
  TRY(policy_record_read(tx, x, &current));
  if (current.ptr && text_equal(current, json)) return FF_OK;
  TRY(tx_get_policy(tx, key, &stored));
  x->shared_policy = 0;
  x->policy_retries = POLICY_RETRIES_UNKNOWN;
  if (stored) tx_delete_policy(tx, stored);
  if (json.len) tx_insert_policy(tx, key)->json = json;
  return FF_OK;
}

enum ff_rc execution_replace_input(struct tx *tx, struct execution *x, struct ff_bytes input) {
  const struct payload *read = NULL;
  TRY(execution_payload_record(tx, x, &read));
  struct payload *p = read ? tx_edit_payload(tx, read)
                           : tx_insert_new_payload(tx, EXECUTION_KEY(payload, execution_id_of(x)));
  p->data = input.ptr ? input : (struct ff_bytes){"", 0};
  x->payload_replaced = 1;
  return FF_OK;
}
