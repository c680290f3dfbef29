/*
 * What an operation sees of the world: const reads, staged edits, one time, seeded randomness.
 *
 * An operation is a pure function over a transaction: no I/O, no clock, no static state. It may be
 * run several times (a read answers FF_MISS until the executor has loaded the key; debug builds run
 * everything twice) and must do the same each time.
 */
#ifndef OP_TX_TX_H
#define OP_TX_TX_H

#include "base/base.h"
#include "base/caller.h"
#include "base/error.h"
#include "base/ids/ids.h"
#include "base/metrics.h"
#include "record/features.h"
#include "record/record.h"

/* Internal answer of a read: not loaded yet. Return it up at once; the executor loads the key and
 * runs the operation again. */
#define FF_MISS ((enum ff_rc)1)
/* Internal answer of a read: what is stored there does not parse (CV-8). Return it up: the caller
 * gets the error of the row. Who walks over work of many goes on without that row instead. */
#define FF_UNREADABLE ((enum ff_rc)2)

/* For reads that are all made before one answer is handed up, so that what is lacking is loaded in one round: the first
 * failure outweighs what is not loaded yet. */
static inline void tx_note(enum ff_rc rc, enum ff_rc *worst) {
  if (rc != FF_OK && (*worst == FF_OK || *worst == FF_MISS)) *worst = rc;
}

/* What the deployment fixes for every operation. */
struct op_config {
  enum ff_backend backend;
  uint32_t flow_partitions;                                   /* 256 */
  uint32_t budget_partitions, quota_partitions;               /* 32 */
  uint64_t max_input_payload_bytes, max_result_payload_bytes; /* 16 MiB */
  uint32_t inline_bytes;         /* payloads and results up to this ride in the hot record (256) */
  /* The settings of the whole store. They can change while an engine runs (engine/executor/settings.h). */
  _Atomic int64_t retention_ms;          /* default retention (86,400,000) */
  _Atomic int64_t failed_retention_ms;   /* of failed and expired ones; 0 = retention_ms is configured */
  _Atomic int64_t event_retention_ms;    /* of history entries */
  _Atomic int64_t audit_retention_ms;
  _Atomic int64_t auto_reclaim_delay_ms; /* INT64_MAX = off (5,000) */
  _Atomic bool lease_renewed_events;     /* FF_LEASE_RENEWED_EVENTS */
  _Atomic bool audits_submissions;       /* FF_AUDIT=all */
  _Atomic bool audit_is_off;             /* FF_AUDIT_RETENTION_MS=0 */
  uint32_t cascade_steps;        /* of one transaction, 16..4,096 (256) */
  bool rivals; /* others write at the same time: who rests on a row that he has read writes it */
  const _Atomic int *raised_format; /* points to the store's trait; NULL means RECORD_FORMAT */
  bool ordinary_rows;               /* the store's trait */
  bool has_test_clock;
  /* The position of the newest published event. NULL if other engines can publish too. */
  _Atomic int64_t *newest_event;
  /* For each shard, the time up to which this shard has its events. NULL if timers need not wait for copies. */
  const _Atomic int64_t *relayed_through;
  /* Of a sharded store, and otherwise 0. The index of home is shard_count. */
  uint32_t shard_count, shard_index;
};

static inline bool config_is_shard(const struct op_config *c) {
  return c->shard_index < c->shard_count;
}
static inline bool config_is_home(const struct op_config *c) {
  return c->shard_count && c->shard_index == c->shard_count;
}
/* Whether the runs of that partition are in this store. */
static inline bool config_owns(const struct op_config *c, uint16_t partition) {
  return !c->shard_count || partition % c->shard_count == c->shard_index;
}
/* The partition itself, or in a shard a nearby one that the shard owns. */
static inline uint16_t config_own_partition(const struct op_config *c, uint16_t partition) {
  if (!config_is_shard(c)) return partition;
  uint32_t own = partition - partition % c->shard_count + c->shard_index;
  return (uint16_t)(own < c->flow_partitions ? own : c->shard_index);
}

static inline int64_t config_failed_retention_ms(const struct op_config *c) {
  int64_t failed_ms = c->failed_retention_ms;
  return failed_ms ? failed_ms : c->retention_ms;
}

/* The format that every engine on this store understands. Use it only for reporting. */
int config_format(const struct op_config *);
/* As tx_has_feature and tx_require_feature, for the checks of arguments. */
bool config_has_feature(const struct op_config *, enum format_feature);
enum ff_rc config_require_feature(const struct op_config *, enum format_feature, const char *usage,
                                  struct ff_error *) MUST_USE;

struct tx;

int64_t tx_now(const struct tx *);
/* What the clock says at that time: for texts that people read. Times in arguments and results are turned
 * into the one and the other by the engine. */
int64_t tx_clock(const struct tx *, int64_t time);
/* The time at which the clock says that. */
int64_t tx_from_clock(const struct tx *, int64_t clock);
/* When the last standstill of at least min_ms ended, or 0 if none is known. For lease_over_at. */
int64_t tx_standstill_ended_at(const struct tx *, int64_t min_ms);
const struct caller *tx_caller(const struct tx *);
const struct op_config *tx_config(const struct tx *);
/* The value of op_config.newest_event, or 0. */
int64_t tx_newest_event(const struct tx *);
/* This store has all events that were published in that partition before the returned time. */
int64_t tx_relayed_through(const struct tx *, uint16_t partition);
/* False while engines that would misread the feature may share the store. It costs no read. */
bool tx_has_feature(const struct tx *, enum format_feature);
/* Fails with schema_upgrade_required if the feature needs a later format. `usage` is the subject of
 * the message, such as "the option `ordered`". */
enum ff_rc tx_require_feature(const struct tx *, enum format_feature, const char *usage,
                              struct ff_error *) MUST_USE;
/* Whether it runs again after a lost race, or has needed many loads: what may be left for later is
 * better left (FK-6). */
bool tx_contended(const struct tx *);
/* Whether it has few loads left: a walk writes down what it has found, and the next transaction goes on. */
bool tx_hurried(const struct tx *);
/* The flow as the first cascade of this run has loaded it, for those that follow: an operation that ends
 * many members must not load it for each. NULL before. */
struct graph;
struct graph **tx_graph(struct tx *);
/* Memory that lives until the reply has been copied out: results and everything staged records
 * point to. */
struct arena *tx_arena(struct tx *);
/* Deterministic per operation: the n-th call of a run gives the same value in every run. */
struct uuid tx_mint_uuid(struct tx *); /* version 7, ordered by minting within a process */
uint64_t tx_random(struct tx *);

/* ---- reading ---- */
/* key is a record with its KEY fields set. FF_OK with *out (NULL = absent), FF_MISS or FF_UNREADABLE.
 * What *out points to never changes: after tx_edit it is still the record as it was before this operation. An
 * earlier edit of this operation is what a later tx_get sees. */
enum ff_rc tx_get(struct tx *, enum record_kind, const void *key, const void **out) MUST_USE;
/* The same for a large row that the caller will only pass to tx_delete. Its data may be missing. */
enum ff_rc tx_get_for_deletion(struct tx *, enum record_kind, const void *key,
                               const void **out) MUST_USE;

/* ---- writing: staged, taken over when the operation succeeds, dropped when it refuses ---- */
/* Like declare_get_absent, for a key that depends on a loaded record. Call it before tx_get. */
void tx_expect_absent(struct tx *, enum record_kind, const void *key);
/* The staged copy of a record that was read; the same pointer when called again in this run. */
void *tx_edit(struct tx *, enum record_kind, const void *read);
/* A new record with defaults and key's KEY fields. The key must have been read as absent in this
 * run. */
void *tx_insert(struct tx *, enum record_kind, const void *key);
/* The same where the parent's state proves that the key is absent (no read needed). */
void *tx_insert_new(struct tx *, enum record_kind, const void *key);
void tx_delete(struct tx *, enum record_kind, const void *read);
/* A new event with defaults, appended behind those of this operation so far. */
struct event *tx_append_event(struct tx *);
/* Counts something once this operation has taken effect (base/metrics.h); `name` is that of an open
 * label, absent without one. */
void tx_count(struct tx *, enum metric, struct ff_str name, unsigned word, uint64_t n);
/* What ends here has run out of time, whatever category it is given (M-7). */
void tx_timed_out(struct tx *);
/* The caller renews its leases with heartbeats, so its steps need not extend a fresh lease. */
void tx_expect_heartbeats(struct tx *);
bool tx_expects_heartbeats(const struct tx *);
/* The staged edits stand even though the operation returns an error (L-2; CV-4). Call before
 * returning it. */
void tx_commit_on_error(struct tx *);
/* The decision rests on a time that has not come yet, e.g. a live lease: applying at or after
 * `time` must be refused. */
void tx_valid_before(struct tx *, int64_t time);

/* ---- scanning: store rows merged with what this batch has changed, in index order ---- */
struct tx_scan {
  struct tx *tx;
  void *range;
  uint32_t position;
  uint32_t served;
};
/* from: a record with the prefix fields set; after: its order fields too, start strictly behind it.
 * expect: how many records this operation will probably look at (the executor loads at least that
 * many). */
enum ff_rc tx_scan_open(struct tx *, enum index_id, const void *from, bool after, uint32_t expect,
                        struct tx_scan *) MUST_USE;
/* The same from the end of the range, or strictly before `from`; only in reads. */
enum ff_rc tx_scan_open_backwards(struct tx *, enum index_id, const void *from, bool after,
                                  uint32_t expect, struct tx_scan *) MUST_USE;
/* A range of execution_created that may lack unfinished runs (record/finished_scan.h); only in reads. */
enum ff_rc tx_scan_open_finished(struct tx *, const struct execution *from, bool after,
                                 bool backwards, uint32_t expect, struct tx_scan *) MUST_USE;
/* The next record, or NULL at the end. FF_MISS: more must be loaded first. FF_UNREADABLE: the range
 * holds a row that cannot be read; never of an index that is a queue of work (index_is_queue), where
 * such rows are passed over. */
enum ff_rc tx_scan_next(struct tx_scan *, const void **record) MUST_USE;
/* The next one that is loaded already, NULL when there is none: looks ahead without asking for
 * more. An operation about to hand up FF_MISS uses it to ask at once for what the others of its
 * batch will want next. */
const void *tx_scan_next_loaded(struct tx_scan *);
/* The same without what somebody of the batch has been given by this since the last load: who asks for
 * what lies ahead need not ask again for each that waits for the same work. */
enum tx_foresight { TX_FORESEE_CLAIM, TX_FORESEE_ADMISSION, TX_FORESEE_QUEUES, TX_FORESIGHTS };
const void *tx_scan_next_unseen(struct tx_scan *, enum tx_foresight);
/* True for the first of the batch since the last load: it asks for all. */
bool tx_scan_foresees(struct tx_scan *, enum tx_foresight);
/* The arguments of one that misses something, for those of the batch behind it that look for the same; NULL after each
 * load. */
void tx_misses_first(struct tx *, const void *args);
const void *tx_missed_first(const struct tx *);
/* Operations of the batch that have not run to their end, this one included. */
uint32_t tx_company(const struct tx *);

/* Asks for `more` beyond what is loaded: an operation about to hand up FF_MISS knows it will pass over
 * many. */
void tx_scan_want(struct tx_scan *, uint32_t more);
/* Scans omit the records that this operation has inserted or edited. This returns the next such record of a kind, or
 * NULL after the last one. Start with *position = 0. */
const void *tx_next_staged(const struct tx *, enum record_kind, uint32_t *position);

/* Reads the first `limit` keys of a range of execution_eligible (record/eligible_key.h). Only for reads. */
struct record_scan;
enum ff_rc tx_eligible_keys(struct tx *, struct ff_str lane_id, struct ff_str required,
                            uint32_t limit, struct record_scan *out) MUST_USE;

/* ---- declaring: what can be read off the arguments, loaded before the first run ---- */
struct declare;
const struct op_config *declare_config(const struct declare *);
void declare_get(struct declare *, enum record_kind, const void *key);
/* For a row that usually doesn't exist. Some stores then check that in the commit instead of loading it. */
void declare_get_absent(struct declare *, enum record_kind, const void *key);
void declare_absent_execution(struct declare *, struct exec_id);
void declare_scan(struct declare *, enum index_id, const void *from, bool after, uint32_t expect);
/* Lets a store end a declared range at this time. Only for reads of an index that is ordered by time. */
void declare_scan_until(struct declare *, enum index_id, const void *from, bool after,
                        int64_t until);
void declare_scan_backwards(struct declare *, enum index_id, const void *from, bool after,
                            uint32_t expect);

/* ---- typed shorthand ---- */
#define TX_KIND(kind)                                                                      \
  static inline enum ff_rc tx_get_##kind(struct tx *tx, const struct kind *key,            \
                                         const struct kind **out) {                        \
    const void *found = NULL;                                                              \
    enum ff_rc rc = tx_get(tx, RECORD_KIND_##kind, key, &found);                           \
    *out = (const struct kind *)found;                                                     \
    return rc;                                                                             \
  }                                                                                        \
  static inline struct kind *tx_edit_##kind(struct tx *tx, const struct kind *read) {      \
    return (struct kind *)tx_edit(tx, RECORD_KIND_##kind, read);                           \
  }                                                                                        \
  static inline struct kind *tx_insert_##kind(struct tx *tx, const struct kind *key) {     \
    return (struct kind *)tx_insert(tx, RECORD_KIND_##kind, key);                          \
  }                                                                                        \
  static inline struct kind *tx_insert_new_##kind(struct tx *tx, const struct kind *key) { \
    return (struct kind *)tx_insert_new(tx, RECORD_KIND_##kind, key);                      \
  }                                                                                        \
  static inline void tx_delete_##kind(struct tx *tx, const struct kind *read) {            \
    tx_delete(tx, RECORD_KIND_##kind, read);                                               \
  }
TX_KIND(execution)
TX_KIND(attempt)
TX_KIND(payload)
TX_KIND(result)
TX_KIND(policy)
TX_KIND(shared_policy)
TX_KIND(grant)
TX_KIND(idempotency)
TX_KIND(lane)
TX_KIND(requirement_set)
TX_KIND(setting)
TX_KIND(stream)
TX_KIND(frame)
TX_KIND(summary)
TX_KIND(step_output)
TX_KIND(step_log)
TX_KIND(suspension)
TX_KIND(waitpoint)
TX_KIND(signal)
TX_KIND(signal_dedup)
TX_KIND(suspend_replay)
TX_KIND(step)
TX_KIND(step_result)
TX_KIND(mail)
TX_KIND(exposed_value)
TX_KIND(undone_step)
TX_KIND(deleted_parent)
TX_KIND(incomplete_undo)
TX_KIND(inbound_request)
TX_KIND(audit_entry)
TX_KIND(sent_key)
TX_KIND(erasure)
TX_KIND(restart)
TX_KIND(schedule)
TX_KIND(kind_key)
TX_KIND(tag_row)
TX_KIND(token_key)
TX_KIND(worker)
TX_KIND(flow)
TX_KIND(flow_member)
TX_KIND(edge)
TX_KIND(edge_group)
TX_KIND(cascade_backlog)
TX_KIND(pending_cancel_group)
TX_KIND(cancel_backlog)
TX_KIND(pending_cancel)
TX_KIND(budget)
TX_KIND(submission)
TX_KIND(budget_dedup)
TX_KIND(budget_ledger)
TX_KIND(named_limit)
TX_KIND(shard_notice)
TX_KIND(queue)
TX_KIND(lane_share)
TX_KIND(registered_task)
TX_KIND(task_definition)
TX_KIND(task_app)
TX_KIND(task_backlog)
TX_KIND(task_stats)
TX_KIND(quota)
TX_KIND(quota_window)
TX_KIND(quota_admission)
TX_KIND(published_event)
TX_KIND(event_topic)
TX_KIND(event_delivery)
TX_KIND(event_relay)
TX_KIND(event_receipt)
TX_KIND(event_listener)
TX_KIND(subject_run)
TX_KIND(event_subscription)
#undef TX_KIND

#endif
