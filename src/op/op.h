/*
 * The operation table as data, the shape of an operation's code, and the arguments of internal
 * steps.
 *
 * An operation's file defines op_code_<name>; nothing outside src/op knows what an operation does,
 * only what the table says.
 */
#ifndef OP_OP_H
#define OP_OP_H

#include "flowfabric/flowfabric.h"
#include "op/args/audit.h"
#include "op/args/backlog.h"
#include "op/args/erase.h"
#include "op/args/migrate.h"
#include "op/args/permit.h"
#include "op/args/publish.h"
#include "op/args/settings.h"
#include "op/args/shard.h"
#include "op/args/stats.h"
#include "op/args/worker.h"
#include "op/tx/key_name.h"
#include "op/next.h"
#include "op/steps.def"
#include "op/tx/tx.h"
#include "op_table.h" /* generated: OP_TABLE, op_args_<name>, op_result_<name>, op_struct_<name> */

/*
 * The three phases, all pure. prep is prep_size zeroed bytes of the operation's own, the same for
 * all phases of one call. prepare  checks the arguments (before anything is loaded, OP-4) and
 * parses what the later phases need into prep. Texts in prep may point into args or the arena.
 * declare  names the keys and ranges that can be read off the arguments. NULL = none.
 * run      reads, checks, stages, fills *result (zeroed before each run). FF_MISS is handed up as
 * it is.
 */
struct op_code {
  uint32_t prep_size;
  enum ff_rc (*prepare)(const struct op_config *, const void *args, void *prep, struct arena *,
                        struct ff_error *);
  void (*declare)(struct declare *, const void *args, const void *prep);
  enum ff_rc (*run)(struct tx *, const void *args, const void *prep, void *result,
                    struct ff_error *);
};

enum op_id {
#define X(name, ...) OP_##name,
  OP_TABLE(X)
#undef X
      OP_COUNT, /* of the public operations */
  OP_WORKER_CALL_BASE = OP_COUNT - 1,
#define X(name, ...) OP_##name,
  OP_WORKER_CALLS(X)
#undef X
      OP_CALL_COUNT, /* of the operations that an engine can be called with */
  OP_STEP_BASE = OP_CALL_COUNT - 1,
#define X(name, how) OP_##name,
  OP_STEPS(X)
#undef X
      OP_ALL_COUNT
};

enum op_how { OP_HOW_TX, OP_HOW_READER, OP_HOW_ENGINE };
struct op_info {
  const char *name;
  const char *summary; /* NULL for steps */
  enum ff_operation_class class_;
  enum op_how how;
  const struct op_code *code;   /* NULL for OP_HOW_ENGINE */
  const struct ff_struct *args; /* NULL for steps */
  const struct ff_struct *result;
  uint32_t args_size, result_size;
};
extern const struct op_info op_infos[OP_ALL_COUNT];

/* The two forms of an operation in OP_WORKER_CALLS. Both functions return any other operation unchanged. */
static inline enum op_id op_internal_form(enum op_id op) {
#define X(name, public_name, ...) \
  if (op == OP_##public_name) return OP_##name;
  OP_WORKER_CALLS(X)
#undef X
  return op;
}

static inline enum op_id op_public_form(enum op_id op) {
#define X(name, public_name, ...) \
  if (op == OP_##name) return OP_##public_name;
  OP_WORKER_CALLS(X)
#undef X
  return op;
}

/* These operations read a whole SQLite file, which can take minutes. */
static inline bool op_erases(enum op_id op) {
  return op == OP_erase_run || op == OP_erase_subject || op == OP_finish_erasures;
}

/* How long a public operation asks to wait for something to happen; 0: it does not. */
int64_t op_wait_ms(enum op_id op, const void *args);

/* ---- internal steps ---- */
struct acquire_args {
  uint32_t size;
  struct ff_strs lane_ids;    /* tried in this order */
  struct ff_str capabilities; /* sorted CSV of the worker's */
  struct ff_str worker_id, worker_instance_id;
  uint64_t lease_ttl_ms;
  struct ff_str request_id;
  uint32_t max;
  bool apart;
  struct ff_strs kinds; /* also what was submitted for these without a lane */
  bool batches; /* a batch counts as one towards max, so there may be up to 1,000 tasks; up to 10,000 lanes and kinds */
  bool no_batches, own_processes; /* as in ff_apply_commands_args */
  bool invocations; /* return `runs` instead of `kept` */
  bool only_repeats; /* claim nothing new, but return what this request ID has already claimed */
  uint8_t drain;     /* enum claim_drain */
  struct claim_history *history; /* of the engine, or NULL (op/claim/history.h) */
};
/* Whether the worker was last seen draining for a run of this claim's shard and queues, or of others. */
enum claim_drain { DRAIN_NONE, DRAIN_HERE, DRAIN_ELSEWHERE };
/* A run that a claim left for a worker with another definition, or for an idle worker. */
struct declined_run {
  const struct declined_run *next;
  const struct execution *execution;
};
struct acquire_result {
  struct ff_memory *memory;
  struct ff_tasks tasks; /* in the tx arena */
  struct ff_kept_lists kept;
  struct claimed_runs runs;
  bool more; /* it has blocked as many as it may in one go: who found nothing tries again */
  const struct claim_notes *notes; /* for the engine's history, or NULL */
  struct ff_str only_tasks;        /* the worker's registered tasks, if they made the claim skip a run */
  const struct declined_run *declined;
  bool awaits_idle_worker, is_draining; /* op/claim/isolation.h */
};
struct renew_unless_recent_args {
  struct ff_renew_args renew;
};
struct renew_unless_recent_result {
  struct ff_renew_result renew;
};
static inline bool op_renews_handle(enum op_id op) {
  return op == OP_renew || op == OP_renew_unless_recent;
}
struct purge_execution_args {
  uint32_t size;
  struct exec_id execution;
  int64_t retention_ms; /* for executions without an override; -1 = as configured */
  bool postpones; /* one its flow still needs: due again after a while */
};
struct purge_execution_result {
  struct ff_memory *memory;
  uint8_t outcome; /* purged, not_due, not_found */
};
struct refresh_due_args {
  uint32_t size;
  struct exec_id execution;
};
struct refresh_due_result {
  struct ff_memory *memory;
  uint8_t outcome; /* updated, not_found */
};
struct expire_waitpoints_args {
  uint32_t size;
  struct exec_id execution;
};
struct expire_waitpoints_result {
  struct ff_memory *memory;
  uint32_t count; /* closed */
};
struct install_secret_args {
  uint32_t size;
  struct ff_bytes secret;
  bool configured; /* by somebody who wants to know that another one is stored: invalid_secret */
};
struct install_secret_result {
  struct ff_memory *memory;
  uint8_t outcome; /* seeded, already_seeded */
};
struct drop_idempotency_args {
  uint32_t size;
  struct key_name name;
};
struct drop_idempotency_result {
  struct ff_memory *memory;
  uint8_t outcome; /* purged, not_due, not_found */
};
struct list_expired_streams_args {
  uint32_t size;
  uint32_t limit;
};
struct list_expired_streams_result {
  struct ff_memory *memory;
  const struct stream *const *items; /* tx arena */
  uint32_t count;
};
struct look_at_stream_args {
  struct ff_tail_stream_args tail;
};
struct look_at_stream_result {
  struct ff_tail_stream_result tail;
  struct ff_str passed; /* the last frame that was left out when no other is there, else absent */
};
struct expire_stream_args {
  uint32_t size;
  struct exec_id execution;
  uint32_t attempt_index;
};
struct expire_stream_result {
  struct ff_memory *memory;
  uint8_t outcome; /* purged, not_due, not_found */
};
struct list_expired_workers_args {
  uint32_t size;
  uint32_t limit;
};
struct list_expired_workers_result {
  struct ff_memory *memory;
  const struct worker *const *items; /* tx arena */
  uint32_t count;
};
struct expire_worker_args {
  uint32_t size;
  struct ff_str namespace_, worker_instance_id;
};
struct expire_worker_result {
  struct ff_memory *memory;
  uint8_t outcome; /* purged, not_due, not_found */
};
struct list_stale_sets_args {
  uint32_t size;
  uint32_t limit;
};
struct list_stale_sets_result {
  struct ff_memory *memory;
  const struct requirement_set *const *items; /* tx arena */
  uint32_t count;
};
struct drop_set_args {
  uint32_t size;
  struct ff_str lane_id, required;
};
struct drop_set_result {
  struct ff_memory *memory;
  uint8_t outcome; /* purged, not_due, not_found */
};
struct list_routable_args {
  uint32_t size;
  uint32_t limit;
  const struct execution *after; /* NULL = from the first */
};
struct list_routable_result {
  struct ff_memory *memory;
  const struct exec_id *items; /* somebody could take them; tx arena */
  uint32_t count;
  uint32_t seen; /* looked at; limit = there may be more */
  const struct execution *last;
};
struct flip_flow_args {
  uint32_t size;
  struct ff_str flow_id, reason, cancellation_policy;
};
struct flip_flow_result {
  struct ff_memory *memory;
  uint8_t outcome; /* cancelled, already_terminal */
  uint8_t cancellation_policy; /* as stored now */
  struct ff_str cancel_reason; /* of already_terminal */
  bool owes;
};
struct drain_flow_args {
  uint32_t size;
  uint16_t partition;
  struct uuid flow_id;
  struct uuid after;   /* where the walk is believed to be: loads less */
  bool unreadable_too; /* also when only those are left that could not be read */
};
struct drain_flow_result {
  struct ff_memory *memory;
  uint32_t count; /* cancelled */
  bool more;
  struct uuid last;
};
struct owing_flow {
  uint16_t partition;
  struct uuid flow_id;
  int64_t due_at;
  bool only_unreadable;
};
struct list_owing_flows_args {
  uint32_t size;
  uint32_t limit;
  const struct owing_flow *after; /* NULL = from the first */
};
struct list_owing_flows_result {
  struct ff_memory *memory;
  const struct owing_flow *items; /* by due time; tx arena */
  uint32_t count;
};
struct list_failed_members_args {
  uint32_t size;
  uint16_t partition;
  struct uuid flow_id;
  uint32_t limit;
};
struct list_failed_members_result {
  struct ff_memory *memory;
  struct ff_execution_refs members; /* tx arena */
};
/* What falls due at execution.next_due_at (see execution_due in op/execution/execution.h). */
enum due_kind {
  DUE_NONE,
  DUE_PROMOTE,
  DUE_LEASE_EXPIRY,
  DUE_ATTEMPT_TIMEOUT,
  DUE_DEADLINE,
  DUE_AUTO_RECLAIM,
  DUE_PURGE,
  DUE_SUSPENSION,
  DUE_WAITPOINT, /* of those no suspension uses */
  DUE_RECHECK,   /* an admission block that somebody else decided on */
  DUE_CHILDREN,  /* that go on after their parent */
  DUE_GRANT,     /* nobody has used it: the places it has taken come back */
  DUE_STEP_TIMER, /* of an open step, unless the run's delay stands for it */
  DUE_STALE /* the stored time rests on another configuration: not due after all */
};
struct due_item {
  struct exec_id execution;
  enum due_kind kind;
  int64_t due_at;    /* by the present configuration */
  int64_t stored_at; /* where the due index has it */
};
struct list_due_args {
  uint32_t size;
  uint32_t limit;
  const struct due_item *after; /* NULL = from the oldest; else what is behind this one */
  uint32_t without; /* a bit for each kind that is left to others */
  int64_t purge_from; /* no expired run is due before this time */
  int64_t until; /* if it isn't 0, next_due_at may ignore later times */
  bool only_finished; /* reads only the runs that have finished */
};
struct list_due_result {
  struct ff_memory *memory;
  const struct due_item *items; /* due at the store's now, oldest first; tx arena */
  uint32_t count;
  uint32_t seen; /* with those left to others; less than limit = no more is due */
  struct due_item last; /* of them */
  int64_t from; /* stored time of the first that is or will be more than what is left; INT64_MAX = none */
  uint32_t expired; /* how many of those seen only await their deletion */
  int64_t now;
  int64_t next_due_at; /* of what was seen or is behind it, INT64_MAX = none */
};
struct wake_due_args {
  uint32_t size;
  uint32_t limit;
  struct due_item after; /* stored_at 0 = from the oldest; else what is behind this one */
};
struct wake_due_result {
  struct ff_memory *memory;
  uint32_t woken, seen;  /* seen: less than limit = no more is due */
  struct due_item last;  /* seen */
  bool has_more;
};
/* What nobody has seen to although it has been due for so long: one page of each. */
struct find_overdue_args {
  uint32_t size;
  uint32_t limit;
  int64_t late_ms;
};
struct find_overdue_result {
  struct ff_memory *memory;
  int64_t now;
  uint32_t due;    /* executions, for whatever reason */
  uint32_t leases; /* that have expired, and nobody took the work over */
  struct exec_id first_due, first_lease;
};
struct list_stale_idempotency_args {
  uint32_t size;
  uint32_t limit;
};
struct list_stale_idempotency_result {
  struct ff_memory *memory;
  const struct key_name *items; /* tx arena */
  uint32_t count;
};
/* What a cascade has left. */
enum flow_work_kind { FLOW_WORK_CASCADE, FLOW_WORK_SIBLINGS };
struct flow_work_item {
  enum flow_work_kind kind;
  struct exec_id member; /* that has ended; the downstream of a group that has fired */
  struct uuid flow_id;
  int64_t due_at;
};
struct list_flow_work_args {
  uint32_t size;
  uint32_t limit;
};
struct list_flow_work_result {
  struct ff_memory *memory;
  const struct flow_work_item *items; /* due at the store's now; tx arena */
  uint32_t count;
  int64_t now;
  int64_t next_due_at; /* of the first that is not listed, INT64_MAX = none */
};
struct drain_flow_work_args {
  uint32_t size;
  struct flow_work_item item;
  bool untold; /* of a member that has no record of its debt */
};
struct drain_flow_work_result {
  struct ff_memory *memory;
  uint8_t outcome;          /* applied, noop */
  uint32_t resolved, ended; /* edges; members forced to end */
  bool more;                /* something is left */
};
/* Members that have ended without an edge being told (FK-10), looked for flow by flow. */
struct list_untold_ends_args {
  uint32_t size;
  uint32_t limit;           /* flows */
  const struct flow *after; /* NULL = from the first */
};
struct list_untold_ends_result {
  struct ff_memory *memory;
  const struct flow_work_item *items; /* tx arena */
  uint32_t count;
  bool more;        /* flows, behind `last` */
  struct flow last; /* its key */
};
/* The head of an index that begins with a time (due/head.c). */
#define DUE_HEAD(op)                                                       \
  struct op##_args {                                                       \
    uint32_t size;                                                         \
    uint32_t limit;                                                        \
  };                                                                       \
  struct op##_result {                                                     \
    struct ff_memory *memory;                                              \
    const void *const *items; /* records due at the store's now; tx arena */ \
    uint32_t count;                                                        \
    int64_t next_due_at; /* of the first that is not due yet, INT64_MAX = none; only when count < limit */ \
  };
DUE_HEAD(list_flows_due)
struct purge_flow_args {
  uint32_t size;
  uint16_t partition;
  struct uuid flow_id;
};
struct purge_flow_result {
  struct ff_memory *memory;
  uint8_t outcome; /* purged, updated (there is more of it), not_due, not_found */
};
struct check_index_args {
  uint32_t size;
  uint16_t partition;
  struct uuid after; /* nil = from the first */
  uint32_t limit;
  struct ff_strs lane_ids;
  struct ff_str namespace_, tag_key, tag_value;
};
struct check_index_result {
  struct ff_memory *memory;
  uint32_t processed;
  struct uuid last; /* looked at; nil = none */
  bool more;
  const struct uuid *missing; /* not where their states put them; tx arena */
  uint32_t missing_count;
};
struct check_setting_args {
  uint32_t size;
  struct ff_str name, value;
};
struct check_setting_result {
  struct ff_memory *memory;
  uint8_t outcome; /* set (first time), already_set */
};
/* Executions with times that the clock, set meanwhile, has elsewhere (date.c): one page of all that wait for a time. */
struct list_dates_args {
  uint32_t size;
  uint32_t limit;
  const struct due_item *after; /* as in list_due */
};
struct list_dates_result {
  struct ff_memory *memory;
  const struct exec_id *items; /* tx arena */
  uint32_t count;
  uint32_t seen; /* less than limit = there are no more */
  struct due_item last;
};
struct move_dates_args {
  uint32_t size;
  struct exec_id execution;
};
struct move_dates_result {
  struct ff_memory *memory;
  uint8_t outcome; /* updated, not_found (any more) */
};
/* How far the store's clock is ahead of its time, as it is written down (src/store/time.h). */
struct kept_time {
  int64_t ahead_ms;
  int64_t step_ms, step_time; /* the last step of the clock, and when; 0 = there was none */
  int64_t dates_ahead_ms;     /* all dates were moved to where it has them with this */
};
struct read_time_args {
  uint32_t size;
  bool latest; /* the next too */
};
struct read_time_result {
  struct ff_memory *memory;
  struct kept_time kept; /* all 0 when nothing is written down */
  int64_t latest;        /* when the newest execution was created; 0 = there is none */
};
struct keep_time_args {
  uint32_t size;
  struct kept_time time;
  bool dates;      /* dates_ahead_ms alone, else all but that */
  int64_t near_ms; /* what differs by less from what is written down is the same */
};
struct keep_time_result {
  struct ff_memory *memory;
  struct kept_time kept; /* from now on */
};
DUE_HEAD(list_budgets_due)
struct reset_budget_due_args {
  uint32_t size;
  struct uuid budget_id;
};
struct reset_budget_due_result {
  struct ff_memory *memory;
  uint8_t outcome; /* reset, purged (a deleted one, or a part of it), not_due, not_found */
};
struct list_stale_budget_args {
  uint32_t size;
  uint32_t limit; /* half of it of each */
};
struct list_stale_budget_result {
  struct ff_memory *memory;
  const struct budget_dedup *const *dedups;
  const struct budget_ledger *const *ledgers;
  uint32_t dedup_count, ledger_count;
};
struct drop_budget_dedup_args {
  uint32_t size;
  struct uuid budget_id;
  struct ff_str dedup_key;
};
struct drop_budget_dedup_result {
  struct ff_memory *memory;
  uint8_t outcome; /* purged, not_due, not_found */
};
struct drop_budget_ledger_args {
  uint32_t size;
  struct uuid budget_id;
  struct exec_id execution;
};
struct drop_budget_ledger_result {
  struct ff_memory *memory;
  uint8_t outcome; /* purged, not_due, not_found */
};

struct list_blocked_args {
  uint32_t size;
  uint32_t limit;
  bool all;       /* whatever they wait for; else `on` */
  struct uuid on; /* a budget or a quota */
  bool after;     /* behind `cursor`, an earlier answer's `last` */
  struct execution cursor;
};
struct list_blocked_result {
  struct ff_memory *memory;
  const struct execution *const *items; /* that nothing holds back any more, or something else */
  uint32_t count;
  struct execution last; /* looked at; its order fields only */
  bool more;             /* may lie behind it */
};
struct recheck_blocked_args {
  uint32_t size;
  struct exec_id execution;
};
struct recheck_blocked_result {
  struct ff_memory *memory;
  uint8_t outcome; /* unblocked, blocked, not_found */
};
struct cancel_children_args {
  uint32_t size;
  struct exec_id execution; /* their parent */
};
struct cancel_children_result {
  struct ff_memory *memory;
  uint8_t outcome; /* cancelled, noop */
};
struct apply_command_args {
  const struct command *command;
};
struct apply_command_result {
  struct ff_memory *memory;
  struct command_result result;
};
struct mark_running_args {
  const struct ff_handle *handle;
  const struct ff_running_step *step;
};
struct mark_running_result {
  struct ff_memory *memory;
};
struct fire_step_timers_args {
  uint32_t size;
  struct exec_id execution;
};
struct fire_step_timers_result {
  struct ff_memory *memory;
};
struct end_unblocking_args {
  uint32_t size;
  struct uuid budget_id;
  int64_t unblock_at; /* as it was when the blocked were listed */
};
struct end_unblocking_result {
  struct ff_memory *memory;
  uint8_t outcome; /* updated, not_due */
};

DUE_HEAD(list_quotas_due)
struct settle_quota_args {
  uint32_t size;
  struct uuid quota_policy_id;
};
struct settle_quota_result {
  struct ff_memory *memory;
  uint8_t outcome; /* updated, not_due */
};

DUE_HEAD(list_limits_due)
DUE_HEAD(find_exchange_due) /* returns no items; `count` is 1 if a limit or notice is due */
struct settle_limit_args {
  uint32_t size;
  struct ff_str name;
};
struct settle_limit_result {
  struct ff_memory *memory;
  uint8_t outcome; /* updated, not_due */
};

/* ---- task definitions (src/op/task) ---- */
struct store_tasks_args {
  struct worker_register_args registration; /* with its schedules in normal form */
  const struct schedule_start *starts;        /* those of one task are adjacent */
  size_t start_count;
};
struct store_tasks_result {
  struct worker_register_result registration;
};
struct refresh_worker_args {
  struct ff_heartbeat_worker_args heartbeat;
  struct ff_strs claims; /* request IDs */
  bool stopping;
  struct ff_renew_items leases;
};
struct refresh_worker_result {
  struct ff_heartbeat_worker_result heartbeat;
  struct ff_handover_leases handover; /* tx arena */
  const struct worker *worker; /* NULL = none; tx arena */
};
struct list_worker_leases_args {
  uint32_t size;
  struct ff_str worker_instance_id;
  const struct execution *after; /* NULL = from the first */
};
struct list_worker_leases_result {
  struct ff_memory *memory;
  const struct execution **items; /* tx arena */
  uint32_t count;
  const struct execution *last; /* NULL = there are no more */
};
DUE_HEAD(list_task_backlogs_due)
struct settle_task_backlog_args {
  uint32_t size;
  struct ff_str name;
};
struct settle_task_backlog_result {
  struct ff_memory *memory;
};

DUE_HEAD(list_submissions)
DUE_HEAD(list_refused)
DUE_HEAD(list_schedules_due)
struct store_schedule_args {
  uint32_t size;
  const struct ff_put_schedule_args *put;
  int64_t next_at; /* the next time that it names, by the clock; 0 = none */
  int64_t shortest_gap_ms; /* between two of its times */
  uint64_t edited_revision; /* of an edit, else 0; the outcome is noop if the schedule has changed since */
};
struct store_schedule_result {
  struct ff_put_schedule_result put;
};
/* What a schedule's expression and zone say, which no operation reads. Times are those of the clock. Does nothing when
 * the definition or the next time is not the one that was looked at. */
struct fire_schedule_args {
  uint32_t size;
  uint16_t partition;
  struct uuid schedule_id;
  uint32_t revision;
  int64_t next_at;       /* as it was */
  const int64_t *times;  /* that have come since: the last ones, ascending */
  uint32_t count;
  uint32_t older_count;  /* how many came before them, at most SCHEDULE_TIMES_MAX */
  int64_t older_until;   /* the last of those before them; 0 = there are none */
  int64_t following;     /* the first that has not come; 0 = none ever */
  const int64_t *span;   /* the next ones of its backfill */
  uint32_t span_count;
  int64_t span_goes_on;  /* from there; 0 = that was all */
  uint64_t events_in_gaps;         /* as it was */
  struct ff_schedule_skips skips; /* those that an older engine has recorded since then */
  int64_t again_at;      /* it could not be found out: look again then; 0 = it could */
};
struct fire_schedule_result {
  struct ff_memory *memory;
  uint8_t outcome; /* applied, not_due */
};
/* Of a row that is as it was listed; execution_not_found when it has gone, or is another by now. */
struct settle_submission_args {
  uint32_t size;
  const struct submission *row;
  enum { SUBMISSION_TAKEN, SUBMISSION_REFUSED } state; /* taken: its execution is created, the row deleted */
  struct ff_str problem; /* refused: why */
  int64_t again_at;      /* refused: when that may be over; 0 = never */
};
struct settle_submission_result {
  struct ff_memory *memory;
};

#endif
