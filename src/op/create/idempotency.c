/*
 * Looks up and stores idempotency keys, and removes expired ones (drop_idempotency, list_stale_idempotency).
 */
#include "op/create/idempotency.h"

#include "op/create/create.h"
#include "op/step/dismissal.h"

#define STILL_HELD_MS 3600000 /* between checks of a key whose run outlasts the window */
#define MOVED_KEY_CHECK_MS 60000

uint16_t key_partition(struct ff_str key, const struct op_config *config) {
  return partition_of_lane(key, config->flow_partitions);
}

uint64_t key_mark(struct ff_str key) { return hash_fnv1a64(key.ptr, key.len) >> 1 | 1; }

bool key_is_held_by(const struct execution *x, enum ff_unique_until until) {
  return x && x->lifecycle_phase != FF_lifecycle_phase_terminal &&
         (until != FF_unique_until_started || !x->total_attempt_count);
}

enum ff_rc key_check_holder(struct tx *tx, const struct execution *x, enum ff_unique_until until,
                            bool *holds) {
  enum ff_dismissal dismissal = FF_dismissal_none;
  *holds = key_is_held_by(x, until);
  if (until != FF_unique_until_resolved || !x || x->erasing || !run_has_failed(x)) return FF_OK;
  TRY(run_own_dismissal(tx, x, &dismissal));
  *holds = !dismissal;
  return FF_OK;
}

static struct idempotency plain_key(const struct key_name *n) {
  return (struct idempotency){
      .partition = n->partition, .namespace_ = n->namespace_, .idempotency_key = n->key};
}

static struct kind_key kind_key(const struct key_name *n) {
  return (struct kind_key){.partition = n->partition,
                           .namespace_ = n->namespace_,
                           .idempotency_key = n->key,
                           .execution_kind = n->kind};
}

static void declare_key(struct declare *d, const struct key_name *n,
                        void (*declare)(struct declare *, enum record_kind, const void *)) {
  struct idempotency plain = plain_key(n);
  struct kind_key of_kind = kind_key(n);
  if (n->of_kind) declare(d, RECORD_KIND_kind_key, &of_kind);
  else declare(d, RECORD_KIND_idempotency, &plain);
}

void key_declare(struct declare *d, const struct key_name *n) {
  declare_key(d, n, declare_get_absent);
}

enum ff_rc key_find(struct tx *tx, const struct key_name *n, struct key_entry *out) {
  struct idempotency plain = plain_key(n);
  struct kind_key of_kind = kind_key(n);
  const struct idempotency *p = NULL;
  const struct kind_key *k = NULL;
  *out = (struct key_entry){.run_partition = n->partition};
  if (n->of_kind) TRY(tx_get_kind_key(tx, &of_kind, &k));
  else TRY(tx_get_idempotency(tx, &plain, &p));
  if (k)
    *out = (struct key_entry){
        k, k->execution_id, k->expires_at, k->unique_until, k->unique_at, n->partition};
  if (p) *out = (struct key_entry){p, p->execution_id, p->expires_at, 0, 0, n->partition};
  if (p && p->run_partition >= 0) out->run_partition = (uint16_t)p->run_partition;
  return FF_OK;
}

/* Only the run's shard knows whether such a key holds: see engine/shards/moved_keys.h. */
static bool is_moved_key(struct tx *tx, const struct key_name *n, const struct key_entry *entry) {
  return !n->of_kind && !config_owns(tx_config(tx), entry->run_partition);
}

/* Also sets *until if the key of a task outlasts its first window. */
static enum ff_rc check_key(struct tx *tx, const struct key_name *n, const struct key_entry *entry,
                            bool *holds, int64_t *until) {
  struct execution key = {.partition = entry->run_partition, .id = entry->execution_id};
  const struct execution *x = NULL;
  struct policy_facts policy;
  bool elapses = entry->unique_until == FF_unique_until_elapsed;
  *holds = is_moved_key(tx, n, entry);
  if (*holds) return FF_OK;
  *holds = tx_now(tx) < (elapses ? entry->unique_at : entry->expires_at);
  /* The key of a queue has no field in which postpone_removal could note that its window is over. */
  bool may_be_postponed = !n->of_kind && entry->expires_at - tx_now(tx) <= STILL_HELD_MS;
  if (elapses || (*holds && !entry->unique_until && !may_be_postponed)) return FF_OK;
  if (text_equal_c(n->namespace_, KEY_NAMESPACE_OF_REQUESTS)) return FF_OK;
  TRY(tx_get_execution(tx, &key, &x));
  if (entry->unique_until)
    return key_check_holder(tx, x, (enum ff_unique_until)entry->unique_until, holds);
  if (!x) return FF_OK;
  bool is_finished = x->lifecycle_phase == FF_lifecycle_phase_terminal;
  int64_t day_after =
      add_saturating(is_finished ? x->completed_at : tx_now(tx), DEDUP_WINDOW_DEFAULT_MS);
  bool lasts = n->of_kind ? tx_now(tx) < day_after : !is_finished;
  if (!lasts && (!*holds || tx_now(tx) - x->created_at < DEDUP_WINDOW_DEFAULT_MS)) return FF_OK;
  TRY(execution_policy(tx, x, &policy, NULL));
  if (policy.dedup_window_ms > 0) return FF_OK;
  *holds = lasts;
  if (n->of_kind) *until = day_after;
  return FF_OK;
}

enum ff_rc key_holds(struct tx *tx, const struct key_name *n, const struct key_entry *entry,
                     bool *holds) {
  int64_t until = 0;
  return check_key(tx, n, entry, holds, &until);
}

void key_put(struct tx *tx, const struct key_name *n, const struct key_entry *found,
             struct uuid execution_id, int64_t expires_at) {
  struct idempotency plain = plain_key(n);
  struct kind_key of_kind = kind_key(n);
  if (n->of_kind) {
    struct kind_key *entry =
        found->record ? tx_edit_kind_key(tx, found->record) : tx_insert_kind_key(tx, &of_kind);
    if (!uuid_equal(entry->execution_id, execution_id)) {
      entry->unique_until = 0;
      entry->unique_at = tx_now(tx); /* the creation time, unless the caller sets a duration */
    }
    entry->execution_id = execution_id;
    entry->expires_at = expires_at;
  } else {
    struct idempotency *entry =
        found->record ? tx_edit_idempotency(tx, found->record) : tx_insert_idempotency(tx, &plain);
    if (!uuid_equal(entry->execution_id, execution_id)) {
      entry->run_partition = -1;
      entry->task_hash = 0;
    }
    entry->execution_id = execution_id;
    entry->expires_at = expires_at;
  }
}

void key_set_run_partition(struct tx *tx, const struct key_name *n, uint16_t partition) {
  struct idempotency staged = plain_key(n);
  tx_edit_idempotency(tx, &staged)->run_partition = partition;
}

/* ---- drop_idempotency ---- */

static void drop_declare(struct declare *d, const void *args, const void *prep) {
  (void)prep;
  declare_key(d, &((const struct drop_idempotency_args *)args)->name, declare_get);
}

/* The new expires_at only schedules the next check, and must not extend the key's window. */
static enum ff_rc postpone_removal(struct tx *tx, const struct key_name *name,
                                   struct key_entry *entry) {
  int64_t delay_ms = is_moved_key(tx, name, entry) ? MOVED_KEY_CHECK_MS : STILL_HELD_MS;
  key_put(tx, name, entry, entry->execution_id, add_saturating(tx_now(tx), delay_ms));
  TRY(key_find(tx, name, entry));
  if (name->of_kind && !entry->unique_until)
    tx_edit_kind_key(tx, entry->record)->unique_until = FF_unique_until_finished;
  return FF_OK;
}

/* A later submission needs the record to supersede a failed run, even though that run no longer holds the key. */
static enum ff_rc has_failed_run(struct tx *tx, const struct key_entry *entry, bool *has) {
  struct execution key = {.partition = entry->run_partition, .id = entry->execution_id};
  const struct execution *x = NULL;
  if (tx_get_execution(tx, &key, &x) == FF_MISS) return FF_MISS;
  return x && run_has_failed(x) ? key_check_holder(tx, x, FF_unique_until_resolved, has) : FF_OK;
}

static enum ff_rc drop_run(struct tx *tx, const void *args, const void *prep, void *result,
                           struct ff_error *e) {
  const struct key_name *name = &((const struct drop_idempotency_args *)args)->name;
  struct drop_idempotency_result *r = result;
  struct key_entry entry;
  bool held = false;
  int64_t until = 0;
  (void)prep, (void)e;
  TRY(key_find(tx, name, &entry));
  /* A run that has released its key is still found by it, for the window and until it finishes. */
  if (entry.unique_until) entry.unique_until = FF_unique_until_finished;
  if (entry.record) TRY(check_key(tx, name, &entry, &held, &until));
  held |= tx_now(tx) < entry.expires_at;
  if (entry.record && !held && name->of_kind &&
      !text_equal_c(name->namespace_, KEY_NAMESPACE_OF_REQUESTS))
    TRY(has_failed_run(tx, &entry, &held));
  if (!entry.record) {
    r->outcome = FF_outcome_not_found;
  } else if (held) {
    r->outcome = FF_outcome_not_due;
    if (until > tx_now(tx)) key_put(tx, name, &entry, entry.execution_id, until);
    else if (entry.expires_at <= tx_now(tx)) TRY(postpone_removal(tx, name, &entry));
  } else {
    tx_delete(tx, name->of_kind ? RECORD_KIND_kind_key : RECORD_KIND_idempotency, entry.record);
    r->outcome = FF_outcome_purged;
  }
  return FF_OK;
}

const struct op_code op_code_drop_idempotency = {0, NULL, drop_declare, drop_run};

/* ---- list_stale_idempotency ---- */

static void stale_declare(struct declare *d, const void *args, const void *prep) {
  const struct list_stale_idempotency_args *a = args;
  (void)prep;
  declare_scan(d, INDEX_idempotency_expiry, &(struct idempotency){0}, false, a->limit);
  declare_scan(d, INDEX_kind_key_expiry, &(struct kind_key){0}, false, a->limit);
}

static bool add_plain(const void *record, int64_t now, struct key_name *out) {
  const struct idempotency *i = record;
  if (!i || i->expires_at > now) return false;
  *out = (struct key_name){i->partition, false, i->namespace_, i->idempotency_key, TEXT_LIT("")};
  return true;
}

static bool add_of_kind(const void *record, int64_t now, struct key_name *out) {
  const struct kind_key *k = record;
  if (!k || k->expires_at > now) return false;
  *out =
      (struct key_name){k->partition, true, k->namespace_, k->idempotency_key, k->execution_kind};
  return true;
}

static enum ff_rc stale_run(struct tx *tx, const void *args, const void *prep, void *result,
                            struct ff_error *e) {
  const struct list_stale_idempotency_args *a = args;
  struct list_stale_idempotency_result *r = result;
  struct key_name *items = ARENA_ARRAY(tx_arena(tx), struct key_name, a->limit);
  struct tx_scan plain, of_kind;
  const void *record = NULL;
  (void)prep, (void)e;
  TRY(tx_scan_open(tx, INDEX_idempotency_expiry, &(struct idempotency){0}, false, a->limit,
                   &plain));
  TRY(tx_scan_open(tx, INDEX_kind_key_expiry, &(struct kind_key){0}, false, a->limit, &of_kind));
  while (r->count < a->limit) {
    TRY(tx_scan_next(&plain, &record));
    if (!add_plain(record, tx_now(tx), &items[r->count])) break;
    r->count++;
  }
  while (r->count < a->limit) {
    TRY(tx_scan_next(&of_kind, &record));
    if (!add_of_kind(record, tx_now(tx), &items[r->count])) break;
    r->count++;
  }
  r->items = items;
  return FF_OK;
}

const struct op_code op_code_list_stale_idempotency = {0, NULL, stale_declare, stale_run};
