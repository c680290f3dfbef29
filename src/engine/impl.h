/*
 * The insides of the engine, shared by the files of src/engine only.
 *
 * Locks: engine.lock guards the calls that wait and those of the service thread; it is never held during store calls.
 * queue.h and slots.h say what is theirs. A reader session belongs to the thread that took it.
 */
#ifndef ENGINE_IMPL_H
#define ENGINE_IMPL_H

#include "engine/executor/owner.h"
#include "engine/executor/operations.h"
#include "base/scanners.def"
#include "engine/background/poll.h"
#include "engine/background/sample_queues.h"
#include "engine/background/scan_events.h"
#include "engine/background/scan_retention.h"
#include "engine/executor/drains.h"
#include "engine/executor/pools.h"
#include "engine/executor/queue.h"
#include "engine/executor/slots.h"
#include "engine/executor/stats.h"
#include "engine/composite/erase.h"
#include "engine/composite/tasks.h"
#include "engine/executor/waiters.h"
#include "op/execution/execution.h"

#include <pthread.h>
#include <stdatomic.h>

/* How often the store is looked at for changes that no hint tells of, so that they are found within 2 s; and a store
 * opened for reading, which gets no hints. */
#define POLL_MS 1000
#define POLL_READING_MS 250
#define ASSURE_AGAIN_MS 1000 /* before lanes that could not be registered again are tried once more */

/* Written by the thread that scans, read by all. */
struct scanner_stats {
  _Atomic uint64_t cycles, processed, errors;
  _Atomic int64_t last_started_at;
  _Atomic int64_t rests_until; /* the store refused what it wrote: others go on meanwhile */
};

/* How far a cycle of unblocking came; execution_blocked_by_route's order. */
struct unblock_position {
  bool set;
  int64_t created_at;
  struct exec_id execution;
};

/* Flows this engine has cancelled itself and drains at once, whatever their due time (FB-4). */
#define OWN_CANCELS 64
struct own_cancel {
  uint16_t partition;
  struct uuid flow_id, after;
};

/* Executions being counted for the metrics (sample.c), by the thread that has `taken` it. */
struct sample {
  struct gauge_sweep sweep;
  bool whole;
  bool counted; /* all, at least once */
  bool no_room; /* the store does not know its own: it is not asked again */
  int64_t next_whole, next_others;
  uint64_t batches;          /* engine.counts.batches at the last page */
  int64_t from, oldest; /* creation times: where the sweep began; the oldest that has not ended */
  uint32_t part;        /* what it looks at: `parts` of sample.c */
  char cursor[640];     /* in that part, as are */
  struct owing_flow last_owing;
  uint64_t found;
  struct sample_counts {
    uint64_t executions[METRIC_NAMES][METRIC_state_WORDS];
    int64_t since[METRIC_NAMES]; /* when the oldest became eligible that is */
  } lanes, works;
};

/* Moving dates to where a clock that was set has them (dates.c): through all that waits for a time. */
struct date_walk {
  int64_t ahead_ms;     /* of the clock when it began */
  int64_t began_at;     /* 0: none is under way */
  int64_t go_on_at;     /* not before */
  struct due_item last; /* that was seen; execution nil = none yet */
};

/* The calls inside the engine (gate.c). */
struct gate {
  _Atomic bool closing;
  _Atomic uint32_t calls;       /* taken and not answered, and threads not yet out of the engine */
  _Atomic uint32_t async_calls; /* of the _async forms whose callback has not begun, */
  _Atomic uint64_t async_bytes; /* and what their arguments occupy */
  _Atomic uint32_t stream_ops;  /* reads and tails of streams */
};

/* The service thread, and the threads that do its I/O on a network store (service.c). */
struct service {
  struct background_thread thread, writer, scanner, watcher;
  _Atomic bool started;
  _Atomic bool hinted;           /* another engine changed the store */
  _Atomic bool hinted_watches;   /* the same, while a watch was reading */
  _Atomic bool reconnected;      /* a failover may have reused the versions of rows */
  _Atomic uint64_t hint_count;
  _Atomic int64_t writing_since; /* time since boot; 0 = the writer's role is vacant (event_loop.h) */
  _Atomic bool loop_is_writer;   /* a server's thread has that role, and checks the queue afterwards */
  /* engine.lock */
  struct call_list deferred; /* async calls that it runs itself */
  struct call_list answered; /* async calls whose callback is due */
  int64_t until;             /* engine time at which it wakes by itself */
  /* its own; engine time */
  int64_t last_poll;
  int64_t looked_at, look_at; /* all watches, last and next */
};

struct readers {
  pthread_mutex_t lock; /* guards the rest */
  pthread_cond_t free;
  struct idle_reader {
    struct store_session *session;
    int64_t since;  /* engine time; only on a network store */
  } sessions[8];    /* the longest idle first */
  uint32_t count, idle;
  int64_t grow_at;         /* after a failure, no additional session is opened before then */
  _Atomic int64_t trim_at; /* when to close unused sessions; 0 = there is at most one */
};

/* The duties (duties.c) and the scanners: when each is due, and how far it has come. */
#define SCANNERS_MAX 32
struct duties {
  _Atomic bool scanners_started; /* at the open or by engine_start_scanners; never reset */
  /* store time; INT64_MAX = nothing is due */
  _Atomic int64_t next_due, next_sweep, next_unblock, next_cancel;
  _Atomic int64_t next_schedule; /* by the clock, which may be set */
  _Atomic int64_t ours_from; /* stored due times before it are only those of scanners that do not run here */
  _Atomic bool flow_work; /* a commit has left some, or may have before this engine was opened */
  _Atomic bool cancels_started; /* what could not be read was tried since the start */
  struct scanner_stats scanners[SCANNERS_MAX]; /* by enum scanner_id */
  int64_t intervals_ms[SCANNERS_MAX];          /* likewise; 0 = it does not run here */
  uint32_t scanning;                           /* the set of those that do */
  int64_t next_poll;                           /* store time; poll_due.c */
  struct claim_poll claim_poll;
  struct retention_scan retention;
  struct event_scan events;
  /* tidying up in the store */
  _Atomic bool housekeeping;
  int64_t tidy_at;         /* engine time; owned by the thread that runs duties, as the next */
  uint64_t tidied_batches; /* how many there were when it last looked */
  pthread_mutex_t lock;    /* guards the rest: run_scanner may look at the same time */
  struct unblock_position unblock_at;
  struct execution unblock_cursor; /* the same among work that waits for a budget; blocked_on nil = start */
  struct uuid untold_after;        /* the last flow that was looked at; nil = none */
  struct own_cancel own_cancels[OWN_CANCELS];
  uint32_t own_cancel_count;
};

/* Lanes that are registered for sure (lanes.c). */
#define LANE_BUCKETS 256
struct lanes {
  pthread_mutex_t lock; /* guards `known` */
  struct lane_key *known[LANE_BUCKETS];
  _Atomic bool doubted; /* a fail-over may have lost them */
  int64_t assure_at;    /* not before; engine time, owned by the thread that runs duties */
};

/* The store's time as it is written down (time.c). The thread that runs duties owns it. */
struct timekeeping {
  struct kept_time kept;
  _Atomic int64_t told_step; /* the last that is written down */
  _Atomic int64_t hear_at;   /* when to look again; engine time */
  struct date_walk dates;
};

/* Rows that cannot be read (unreadable.c). */
struct unreadable {
  _Atomic uint64_t seen[2048]; /* hashes of those reported; 0 = free */
  _Atomic uint64_t rows, events;
};

/* For engine_stats; batches also tell whether anything has happened since. */
struct counts {
  _Atomic uint64_t batches, operations, rounds, reruns, conflicts, reads, unknowns;
};

struct engine_vtable {
  enum ff_rc (*call)(struct engine *, enum op_id, const void *args, void *result,
                     struct ff_error *);
  enum ff_rc (*call_async)(struct engine *, enum op_id, const void *args, engine_done_fn *,
                           void *user, struct ff_error *);
  bool (*end_wait)(struct engine *, const void *user);
  bool (*start_scanners)(struct engine *); /* false if they were already running */
  bool (*quiesce)(struct engine *, int64_t grace_ms);
  bool (*step)(struct engine *, int64_t now);
  void (*close)(struct engine *);
};

struct engine {
  const struct engine_vtable *vtable;
  struct store *store;
  struct op_config config;
  struct engine_options options;
  bool is_remote, is_writable;
  int64_t step_now;
  uint64_t seed;
  struct gate gate;
  struct drains drains;
  struct duties duties;
  struct lanes lanes;
  struct local_workers local_workers;
  struct timekeeping time;
  struct unreadable unreadable;
  struct counts counts;
  struct sample sample;
  _Atomic int64_t stuck_gauge_due_at;
  struct queue_sample queue_sample;
  struct pending_stats stats;
  _Atomic uint32_t erasures_running;
  _Atomic int64_t commits_end_until;
  struct test_clock *clock;
  struct search *search;
  struct engine *front, *viewed_home;
};

struct executor {
  struct engine base;
  const struct composite *composites;
  const struct engine_owner *owner;
  struct shard *shard;
  bool listening;
  uint64_t seed_count;
  _Atomic int64_t newest_run;
  struct request_queue queue;
  struct slots slots;
  pthread_mutex_t lock;
  struct waiters waiters;
  struct claim_history *claim_history;
  struct service service;
  struct call_pool pools[CALL_CLASSES];
  struct readers readers;
};

static inline struct executor *executor_of(const struct engine *e) { return (void *)(uintptr_t)e; }
static inline void engine_lock(struct engine *e) { pthread_mutex_lock(&executor_of(e)->lock); }
static inline void engine_unlock(struct engine *e) { pthread_mutex_unlock(&executor_of(e)->lock); }

void engine_base_init(struct engine *, const struct engine_vtable *, const struct engine_options *);
void engine_base_fini(struct engine *);
enum ff_rc executor_call(struct engine *, enum op_id, const void *args, void *result,
                         struct ff_error *) MUST_USE;
enum ff_rc executor_call_async(struct engine *, enum op_id, const void *args, engine_done_fn *,
                               void *user, struct ff_error *) MUST_USE;
/* The steps of engine_call_async. An error frees the call. */
struct call *call_new_async(const struct engine *, enum op_id, const void *args, engine_done_fn *,
                            void *user);
enum ff_rc call_start_async(struct engine *, struct call *, struct ff_error *) MUST_USE;
int64_t engine_now(const struct engine *);
void engine_log(const struct engine *, enum ff_log_level, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* ---- call.c ---- */
/* Makes an error say nothing without touching its texts: they are large, and few calls need them. */
static inline void error_none(struct ff_error *e) {
  e->rc = FF_OK;
  e->code = FF_CODE_none;
  e->retry_after_ms = -1;
  e->field[0] = e->detail[0] = '\0';
  e->context_count = 0;
}
struct request *call_request(struct engine *, struct call *, enum op_id,
                             const void *args); /* within the count set by call_reserve */
void call_reserve(struct call *, uint32_t count);
enum ff_rc call_prepare(struct engine *, struct call *, struct ff_error *) MUST_USE;
/* Makes the answer of a call whose requests are done. */
void call_conclude(struct engine *, struct call *, struct arena *);
/* The end of an async call; the service thread calls it back. Lock held. */
void call_answered(struct engine *, struct call *);
/* Passes its result to its callback, and frees the call. */
void call_run_callback(struct engine *, struct call *);
/* Hands an async call to its pool or the service thread (manual engines: to engine_step). */
void call_defer(struct engine *, struct call *);
void call_defer_locked(struct engine *, struct call *);
/* Runs a deferred call: reads, direct composites, looks of wait_execution. */
void call_run_deferred(struct engine *, struct call *);
/* Releases an async call and what its result still owns. */
void call_free_async(struct call *);

/* ---- batch.c ---- */
/* Lets go of the arenas that hold answers of the call. */
void call_drop_kept(struct call *);

/* ---- executor.c ---- */
/* Runs a call of the engine's own to its end, also in a manual engine. */
enum ff_rc internal_run(struct engine *, struct call *, struct ff_error *) MUST_USE;
/* Also fails with the error of the first request that failed. The call may have no requests. */
enum ff_rc internal_run_all(struct engine *, struct call *, struct ff_error *) MUST_USE;
/* One step as a transaction of its own. *out: its result, without texts and lists. */
enum ff_rc run_step(struct engine *, enum op_id, const void *args, void *out,
                    struct ff_error *) MUST_USE;
/* For internal_run, which divides a call among as many commits as op/commit_budget.h requires. */
enum ff_rc executor_run_internal(struct engine *, struct call *, struct ff_error *) MUST_USE;
/* Queues a prepared call and returns at once. */
enum ff_rc executor_submit(struct engine *, struct call *, struct ff_error *) MUST_USE;
/* The same, then leads or sleeps until it is answered. */
enum ff_rc executor_run(struct engine *, struct call *, struct ff_error *) MUST_USE;
/* Gives `job` a writer session to itself, when it is its turn in the queue. */
void executor_run_job(struct engine *, session_job_fn *job, void *user);
/* Leads one batch when a slot is free and anything waits; for the service thread. */
void executor_drain(struct engine *);
/* Leads batches as long as callers sleep for them, at least one; false when no slot is free. For leader threads. */
bool executor_lead(struct engine *);
/* Wakes the callers that the batch has answered, then publishes its effects. */
void batch_announce(struct batch *b);

/* ---- read.c ---- */
enum ff_rc reader_take(struct engine *, struct store_session **, struct ff_error *) MUST_USE;
void reader_give(struct engine *, struct store_session *);
/* One store call on a session from the pool. */
enum ff_rc reader_fetch(struct engine *, const struct read_loads *, struct arena *, int64_t *now,
                        struct ff_error *) MUST_USE;
bool reader_probe(struct engine *, struct store_probe *, uint32_t count) MUST_USE;
/* The duty that closes the unused connections to a network store. */
int64_t readers_trim_left_ms(const struct engine *, int64_t now);
bool readers_trim(struct engine *, int64_t now);
enum ff_rc read_too_deep(struct ff_error *) MUST_USE;
enum ff_rc read_call(struct engine *, enum op_id, const void *args, void *result,
                     struct ff_error *) MUST_USE;
/* Runs a read step; its result lives in the arena. */
enum ff_rc read_step(struct engine *, enum op_id, const void *args, void *result, struct arena *,
                     struct ff_error *) MUST_USE;
/* Asks the store for what the overlay wants. */
enum ff_rc overlay_fetch(struct engine *, struct store_session *, struct overlay *, struct arena *,
                         struct ff_error *) MUST_USE;
/* Its second half, after the store has returned the records at `now`. */
void overlay_fetched(struct engine *, struct overlay *, int64_t now);

/* ---- unreadable.c ---- */
/* Counts and logs what the last load could not read. */
void unreadable_report(struct engine *, struct overlay *);
bool unreadable_note(struct engine *, const struct ff_error *why); /* one such row; new? */
/* True once per row; salt tells apart what the error does not. */
bool unreadable_first(struct engine *, const struct ff_error *, uint64_t salt);

/* ---- wait.c: calls that watch ---- */
/* wait_execution, tail_stream and subscriptions: they look, and look again when what they watch has changed. */
bool op_watches(enum op_id);
enum ff_rc wait_arguments(struct engine *, struct call *, struct ff_error *) MUST_USE;
enum ff_rc wait_look(struct engine *, struct call *, bool *over, struct ff_error *) MUST_USE;
/* The parts of wait_look, for calls whose look is one read. wait_take_result returns whether the wait is over. */
bool wait_is_read(enum op_id);
void wait_plan_read(struct call *, struct arena *, struct read *);
bool wait_take_result(struct call *, const void *result);
/* Around each look of an asynchronous call. Afterwards the call is answered, waits or is deferred again. */
void wait_begin_look(struct engine *, struct call *);
void wait_end_look(struct engine *, struct call *);
void wait_fini(struct call *);
enum ff_rc wait_blocking(struct engine *, struct call *, struct ff_error *) MUST_USE;

/* ---- gate.c: which calls come in ---- */
enum ff_rc gate_configure(struct engine *, struct ff_error *) MUST_USE;
/* For each call, until it is answered and its thread is out. unavailable. */
enum ff_rc gate_enter(struct engine *, struct ff_error *) MUST_USE;
void gate_leave(struct engine *);
/* Asynchronous calls, until their callback begins. resource_exhausted. */
enum ff_rc gate_enter_async(struct engine *, const struct call *, struct ff_error *) MUST_USE;
void gate_leave_async(struct engine *, const struct call *);
/* Operations on streams that need a place. resource_exhausted, unavailable. */
enum ff_rc gate_enter_stream(struct engine *, enum op_id, struct ff_error *) MUST_USE;
void gate_leave_stream(struct engine *, enum op_id);

/* ---- subscribe.c: what subscriptions look at ---- */
enum ff_rc subscribe_begin(struct engine *, struct call *, struct ff_error *) MUST_USE;
/* Reads on behind what it has seen; *over when there is an answer. */
enum ff_rc subscribe_look(struct engine *, struct call *, bool *over, struct ff_error *) MUST_USE;
struct ff_str subscribe_position(const struct call *); /* a cursor */
void subscribe_end(struct call *);
void subscribe_note_skipped(struct engine *, const struct ff_error *why); /* a corrupt event */

/* ---- scan.c ---- */
enum scanner_id {
#define X(id, ...) SCANNER_##id,
  SCANNERS(X)
#undef X
      SCANNER_COUNT
};
/* A set of them has a bit for each. */
#define SCANNER_BIT(id) (1u << (id))
#define SCANNERS_DUE (SCANNER_BIT(SCANNER_SIBLINGS + 1) - 1) /* one look for all of them */
#define SCANNERS_CASCADE (SCANNER_BIT(SCANNER_DEPENDENCIES) | SCANNER_BIT(SCANNER_SIBLINGS))
#define SCANNERS_SWEEP                                                                     \
  (SCANNER_BIT(SCANNER_DEDUP) | SCANNER_BIT(SCANNER_OUTBOX) | SCANNER_BIT(SCANNER_WORKERS) | \
   SCANNER_BIT(SCANNER_PURGE))
/* Applies the work of these scanners that is due at `now`, bounded; answers how much. */
uint32_t scan_due(struct engine *, uint32_t scanners, int64_t now, uint32_t *errors);
/* Dedup entries, old events, dead workers: at most SWEEP_BATCH of each. As many as that: there may be more. */
#define SWEEP_BATCH 1000
#define SWEEP_MS 60000 /* when none of them says how often */
uint32_t scan_sweep(struct engine *, uint32_t scanners, int64_t now, uint32_t *errors);
/* Goes on with what cascades have left, until nothing is left (scan_flow.c). */
uint32_t scan_flow_work(struct engine *, int64_t now, uint32_t *errors);
/* Removes the flows that retention lets go. */
uint32_t scan_flow_purge(struct engine *, int64_t now, uint32_t *errors);
/* Looks at some flows for members whose end an edge was never told of, and makes up for it: a repair,
 * as no code leaves any (FK-10). */
uint32_t scan_untold_ends(struct engine *, uint32_t *errors);
/* The earliest time anything is due, in store time; INT64_MAX when nothing is. */
int64_t scan_next(const struct engine *);

/* ---- common/log.c ---- */
void scan_log_failure(const struct engine *, enum scanner_id, const struct ff_error *);

/* ---- common/due.c ---- */
/* The duty with this time in engine.duties is due at `at`, or earlier. */
void duty_due(struct engine *, _Atomic int64_t *next, int64_t at);
void scan_hint(struct engine *, int64_t due_at);
/* There is reason to look at `at`, in store time. */
void unblock_hint(struct engine *, int64_t at);
void cancels_hint(struct engine *, int64_t at);
void schedules_hint(struct engine *, int64_t clock_at);

/* ---- interval.c ---- */
extern const struct scanner_info {
  const char *name, *variable;
  int64_t interval_ms; /* usually */
} scanner_infos[SCANNER_COUNT];
/* From the environment into intervals_ms and scanning. */
enum ff_rc intervals_read(struct engine *, struct ff_error *) MUST_USE;
void intervals_warn(const struct engine *);
static inline bool engine_scans(const struct engine *e, enum scanner_id scanner) {
  return e->duties.scanning & SCANNER_BIT(scanner);
}
/* Also of a scanner that does not run here: the pause before failed work is tried again. */
int64_t interval_ms(const struct engine *, enum scanner_id);
/* The shortest of the scanners in the set that run here. */
int64_t interval_shortest_ms(const struct engine *, uint32_t scanners, int64_t otherwise);

/* ---- scan_budget.c ---- */
/* Resets the budgets that are due, and unblocks work that waited for one that has something again;
 * answers how many. */
uint32_t scan_budgets(struct engine *, int64_t now, uint32_t *errors);
/* Looks at the work that waits for a budget, bounded; answers how much it freed. *left: some still
 * waits. */
uint32_t scan_blocked(struct engine *, bool *left, uint32_t *errors);
/* Asks for what list_stale_budget has found to be dropped. */
void ask_budgets(struct engine *, struct call *, const void *listed);

/* ---- scan_submission.c ---- */
/* Makes executions of what SQL has handed in; answers of how much. */
uint32_t scan_submissions(struct engine *, int64_t now, uint32_t *errors);

/* ---- scan_quota.c ---- */
/* Does for quotas what time has made due; answers for how many. */
uint32_t scan_quotas(struct engine *, int64_t now, uint32_t *errors);

/* ---- unblock.c ---- */
/* Looks at everything that is blocked for want of a capable worker, bounded; answers how much it freed. */
uint32_t scan_unblock(struct engine *, int64_t now, uint32_t *errors);

/* ---- service.c ---- */
/* There is something for the service thread. */
static inline void service_wake(struct engine *e) { background_wake(&executor_of(e)->service.thread); }
/* Asynchronous calls are in the queue. */
static inline void writes_wake(struct engine *e) {
  if (executor_of(e)->service.loop_is_writer) return;
  background_wake(e->is_remote ? &executor_of(e)->service.writer : &executor_of(e)->service.thread);
}
/* A duty is due earlier than before. */
static inline void duties_wake(struct engine *e) {
  background_wake(e->is_remote ? &executor_of(e)->service.scanner : &executor_of(e)->service.thread);
}
enum ff_rc service_start(struct engine *, struct ff_error *) MUST_USE;
void service_stop(struct engine *);
/* A call came to wait: the service thread polls for it, and ends it when it is async. Lock held. */
void service_look_by(struct engine *, const struct call *);
/* Answers due callbacks, runs deferred calls; true when there was anything. */
bool service_answer(struct engine *);
void service_attach(const struct engine *);
int64_t service_poll_ms(const struct engine *);
/* Between the steps of a long call: when the service thread carries it out, others get their answers. */
void service_give_way(struct engine *);
/* The same between the commits of a duty. */
void duties_give_way(struct engine *);

/* ---- duties.c ---- */
/* Runs those that are due (a manual engine: up to the first that got anything done); did any? */
bool duties_run(struct engine *, int64_t now);
int64_t duties_left_ms(const struct engine *, int64_t now); /* until the next; INT64_MAX = there is none */
/* The same of those that a test clock must not pass. */
int64_t duties_stop_ms(const struct engine *, int64_t now);

/* ---- search.c ---- */
/* Reads $FF_SEARCH. */
enum ff_rc search_configure(struct engine *, struct ff_str url, struct ff_error *) MUST_USE;
/* The service thread runs: the index is to follow from now on, if it shall without a search. */
void search_start(struct engine *);
enum ff_rc search_run(struct engine *, const void *args, void *result, struct ff_error *) MUST_USE;
/* Takes a deferred search off the service thread; false: it is none, or nobody else can run it. */
bool search_takes(struct engine *, struct call *);
/* No call is under way any more; the sessions of the store are still open. */
void search_stop(struct engine *);

/* ---- time.c: the store's time (src/store/time.h) ---- */
/* Finds where the time goes on from; before anything is written. */
enum ff_rc time_open(struct engine *, struct ff_error *) MUST_USE;
/* Sees whether somebody has set the clock, and writes that down. For the thread that runs duties. */
void time_keep(struct engine *);

/* ---- dates.c ---- */
/* One page of the walk; true when it has moved any. */
bool dates_keep(struct engine *);
int64_t dates_due(const struct engine *); /* when to call that again; INT64_MAX = the clock must be set first */

/* ---- common/clock.c ---- */
/* The clock was set, and nobody has written it down yet. */
bool time_stepped(const struct engine *);
/* The store's time, as far as it can be told without asking the store. */
int64_t store_now(const struct engine *);
/* How far the store's clock is ahead of it. */
int64_t store_clock_ahead(const struct engine *);
/* Callers name times as the clock shows them, and are answered so. A copy of the arguments in the store's time,
 * to be freed with *memory; NULL when the two are the same. */
void *time_args(const struct engine *, enum op_id, const void *args, struct ff_memory **memory);
/* In place, of arguments and results that belong to the engine. */
void time_args_move(const struct engine *, enum op_id, void *args);
void time_result(const struct engine *, enum op_id, void *result);

/* Direct composites (admin.c, doctor.c, retention.c). */
enum { TRIM_BATCH_DEFAULT = 20 };
enum ff_rc trim_retention_run(struct engine *, const void *args, void *result,
                              struct ff_error *) MUST_USE;
enum ff_rc capabilities_run(struct engine *, const void *args, void *result,
                            struct ff_error *) MUST_USE;
enum ff_rc prepare_run(struct engine *, const void *args, void *result, struct ff_error *) MUST_USE;
enum ff_rc read_config_run(struct engine *, const void *args, void *result,
                           struct ff_error *) MUST_USE;
enum ff_rc list_scanners_run(struct engine *, const void *args, void *result,
                             struct ff_error *) MUST_USE;
enum ff_rc run_scanner_run(struct engine *, const void *args, void *result,
                           struct ff_error *) MUST_USE;
enum ff_rc engine_stats_run(struct engine *, const void *args, void *result,
                            struct ff_error *) MUST_USE;
enum ff_rc doctor_run(struct engine *, const void *args, void *result, struct ff_error *) MUST_USE;
enum ff_rc ping_run(struct engine *, const void *args, void *result, struct ff_error *) MUST_USE;

/* ---- cancel_flow.c ---- */
enum ff_rc cancel_flow_run(struct engine *, const void *args, void *result,
                           struct ff_error *) MUST_USE;
enum ff_rc cancel_flow_header_run(struct engine *, const void *args, void *result,
                                  struct ff_error *) MUST_USE;
/* Cancels more members of flows that owe them: a transaction each; answers how many it ended. asked:
 * by somebody, so that it looks for what others have left even when that scanner does not run here. */
uint32_t scan_cancels(struct engine *, bool asked, int64_t now, uint32_t *errors);

/* ---- scan_schedule.c ---- */
/* Starts the runs of schedules whose time has come, some pages at once. */
uint32_t scan_schedules(struct engine *, int64_t now, uint32_t *errors);

/* ---- secret.c ---- */
/* The key store of waitpoint tokens gets its first secret, unless it has one (K-10, K-11). */
enum ff_rc secret_seed(struct engine *, struct ff_error *) MUST_USE;

/* ---- count.c: what operators see ---- */
/* Names that are known from the start, so that their zeros are shown. */
void count_init(void);
/* A call comes; those that claim are timed. */
void count_begin(struct call *);
/* Adds what the operations of a batch have counted, once it has taken effect. */
void count_batch(const struct overlay *);
/* A call that is over, or goes on waiting. */
void count_call(const struct call *, int64_t now_us);
/* A look of a scanner that has ended; what it did. */
void count_cycle(struct engine *, enum scanner_id, int64_t now, int64_t began_us);
void count_scanned(struct engine *, enum scanner_id, uint32_t processed, uint32_t errors);

/* ---- sample.c ---- */
/* Somebody reads the metrics: looks again at what is older than a second, a few hundred rows. True: there
 * is more, and time for it. */
bool sample_refresh(struct engine *, const void *args);
/* The next page of a store that is too large for a moment, if it is time. */
void sample_go_on(struct engine *, int64_t now);

/* ---- lanes.c ---- */
bool lane_known(struct engine *, struct ff_str lane);
void lane_learn(struct engine *, struct ff_str lane);
/* The store was away, and may have come back without its newest writes. Any thread. */
void lanes_doubt(struct engine *);
/* Registers what is known again, if that was doubted. A duty. */
void lanes_assure(struct engine *);
/* Registers the lanes of $FF_LANES, a comma list (ID-10, RC-16; LN-2). */
enum ff_rc lanes_seed(struct engine *, struct ff_error *) MUST_USE;
void lanes_fini(struct engine *);
enum ff_rc engine_check_writable(const struct engine *e, struct ff_error *error);

#endif
