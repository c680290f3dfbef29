/*
 * The key of a retried run: see retry_key.h.
 */
#include "op/retry/retry_key.h"

#include "op/create/submission.h"

struct run_key {
  bool is_needed; /* the run holds a key while it is unfinished */
  enum ff_unique_until until;
  struct key_name name;
  struct key_entry entry;
};

/* A key that is scoped to a queue can be in the same partition by chance. Only its record shows
 * that, so a key without a record is assumed to be scoped to the task, which is far more likely. */
static enum ff_rc lacks_queue_key(struct tx *tx, const struct execution *x, struct key_name name,
                                  bool *lacks) {
  struct key_entry entry;
  name.of_kind = false;
  TRY(key_find(tx, &name, &entry));
  *lacks = !entry.record || !uuid_equal(entry.execution_id, x->id);
  return FF_OK;
}

static enum ff_rc load_key(struct tx *tx, const struct execution *x, struct run_key *key,
                           struct ff_error *e) {
  struct policy_facts policy;
  *key = (struct run_key){.until = x->debounce_count ? FF_unique_until_started : x->unique_until};
  if (!x->idempotency_key.len || x->partition != key_partition(x->idempotency_key, tx_config(tx)))
    return FF_OK;
  if (key->until == FF_unique_until_elapsed) return FF_OK;
  if (key->until == FF_unique_until_started && x->total_attempt_count) return FF_OK;
  key->name = (struct key_name){x->partition, true, submission_key_namespace(tx_config(tx), x),
                                x->idempotency_key,
                                x->execution_kind.len ? x->execution_kind : TEXT_LIT("")};
  enum ff_rc worst = key_find(tx, &key->name, &key->entry);
  tx_note(execution_policy(tx, x, &policy, e), &worst);
  TRY(worst);
  bool is_by_task = true;
  if (!key->entry.record) TRY(lacks_queue_key(tx, x, key->name, &is_by_task));
  key->is_needed = is_by_task && (policy.dedup_window_ms <= 0 || x->unique_until);
  if (!key->until) key->until = FF_unique_until_finished;
  return FF_OK;
}

enum ff_rc retry_check_key(struct tx *tx, const struct execution *x, struct ff_error *e) {
  const struct execution *holder = NULL;
  struct run_key key;
  struct ff_id id;
  TRY(load_key(tx, x, &key, e));
  if (!key.is_needed || !key.entry.record) return FF_OK;
  struct execution at = {.partition = x->partition, .id = key.entry.execution_id};
  TRY(tx_get_execution(tx, &at, &holder));
  if (!key_is_held_by(holder, key.until)) return FF_OK;
  exec_id_format_plain(execution_id_of(holder), &id);
  enum ff_rc rc = error_set(e, FF_CODE_duplicate_run,
                            "the unfinished run %s now has this run's key; wait for that run to "
                            "finish, or cancel it",
                            id.text);
  error_context(e, "run_id", "%s", id.text);
  return rc;
}

/* The key's record is always written, so that a concurrent submission conflicts with the retry. */
enum ff_rc retry_take_key(struct tx *tx, const struct execution *x, struct ff_error *e) {
  struct run_key key;
  bool held = false;
  TRY(load_key(tx, x, &key, e));
  if (!key.is_needed) return FF_OK;
  if (key.entry.record) TRY(key_holds(tx, &key.name, &key.entry, &held));
  bool keeps_time = held || (uuid_equal(key.entry.execution_id, x->id) &&
                             key.entry.unique_until != FF_unique_until_elapsed);
  /* The run's first submission decides, whether or not a sweep has deleted the key's record. */
  uint8_t own_rule = x->unique_until && x->unique_until != FF_unique_until_elapsed
                         ? x->unique_until
                         : FF_unique_until_finished;
  key_put(tx, &key.name, &key.entry, x->id, key.entry.record ? key.entry.expires_at : tx_now(tx));
  struct key_entry before = key.entry;
  TRY(key_find(tx, &key.name, &key.entry));
  struct kind_key *record = tx_edit_kind_key(tx, key.entry.record);
  record->unique_until = held ? before.unique_until : own_rule;
  record->unique_at = keeps_time ? before.unique_at : 0;
  if (record->unique_until != FF_unique_until_elapsed) return FF_OK;
  /* The key's duration came from another run, and would release the key while this run is
   * unfinished. The default rule holds the key until expires_at and until the run finishes. */
  record->expires_at = record->unique_at;
  record->unique_until = 0;
  record->unique_at = 0;
  return FF_OK;
}
