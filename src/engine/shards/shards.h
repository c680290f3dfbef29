/*
 * A sharded store: its members, and the calls that are routed to them (doc/internals/shards.md).
 *
 * Each shard is an ordinary engine on a store of its own, and so is home. Callers hold the front,
 * an engine without an executor that passes every call to the route named in its FF_OPERATION.
 *
 * Lock order: shards.lock, then a member's engine.lock. Neither is held while a stage runs.
 */
#ifndef ENGINE_SHARDS_SHARDS_H
#define ENGINE_SHARDS_SHARDS_H

#include "engine/common/thread.h"
#include "engine/executor/call.h"
#include "engine/shards/health.h"
#include "engine/shards/relay.h"
#include "engine/shards/small_limits.h"
#include "op_routes.h" /* generated: OP_ROUTES */
#include "store/shard_layout.h"

enum { ROUTE_BUCKETS = 1024 };

/* Duties that can wait for different members have different threads (background.c). */
enum duty_group { DUTIES_PROBE, DUTIES_RELAY, DUTIES_WITH_HOME, DUTY_GROUPS };

struct duty_thread {
  struct background_thread base;
  struct shard *shard;
};

/* The first attempt to open a shard, which can continue after the engine has started (open.c). */
struct shard_opener {
  pthread_t thread;
  bool has_thread;
  struct engine *engine; /* NULL after an error */
  struct ff_error error;
  _Atomic bool is_done;
  _Atomic bool is_awaited;                    /* calls that need the shard wait for this attempt */
  struct route_part *first_part, *last_part; /* of such asynchronous calls; under shards.lock */
};

/* Shard `index` of a store, or home. */
struct shard {
  struct duty_thread threads[DUTY_GROUPS];
  struct shards *shards;
  /* Until the shard is open, `engine` is the stand-in, whose reads and writes all fail. */
  struct engine *_Atomic engine;
  struct engine *stand_in;
  _Atomic bool is_open;
  struct shard_opener opener;
  uint32_t index; /* shards.count for home */
  char name[12];  /* the index, or "home" */
  struct shard_health health;
  struct relay_pass relays;
  _Atomic int64_t relayed_through[SHARDS_MAX]; /* see op_config */
  /* Engine times. INT64_MAX means never. */
  _Atomic int64_t copy_at;
  _Atomic int64_t exchange_at, heartbeat_at, reservations_end_at;
  struct permit_exchange *exchange;
};

struct routed_call;

struct shards {
  struct engine front;                               /* first */
  enum ff_rc (*const *routes)(struct routed_call *); /* the first stage of each operation */
  uint32_t count;                       /* without home */
  struct shard members[SHARDS_MAX + 1]; /* the shards, and then home */
  struct shard *home;
  struct buffer url;   /* for the shards that are opened late */
  bool has_membership; /* see membership.h; constant once the members have started */
  _Atomic uint32_t permit_steps, permit_grants, budget_notices; /* counted by permits.c */
  struct shard view; /* not a member, but a part can be sent to it (view.h) */
  _Atomic uint32_t next_placement;
  struct small_limits small_limits;
  struct shard *fixed_placement; /* replaces the rotation, for tests that depend on order */
  _Atomic uint32_t busy_calls; /* routed writes that are not suspended, for the test clock */
  uint32_t next_step;          /* of a manual engine */
  struct claim_waits *claim_waits;
  struct park opener_finished;
  pthread_mutex_t lock;
  struct routed_call *calls[ROUTE_BUCKETS]; /* by their `user` */
};

static inline struct shards *shards_of(struct engine *front) { return (struct shards *)front; }

/* ---- routed calls (route.c) ---- */

/* For the front's vtable. */
enum ff_rc shards_call(struct engine *front, enum op_id op, const void *args, void *result,
                       struct ff_error *error) MUST_USE;
enum ff_rc shards_call_async(struct engine *front, enum op_id op, const void *args,
                             bool is_converted, engine_done_fn *done, void *user,
                             struct ff_error *error) MUST_USE;
bool shards_end_wait(struct engine *front, const void *user);

struct route_part;

/* One stage of a routed call. A stage must not block. It ends in one of three ways:
 * - It returns an error, with call->error filled in.
 * - It fills in call->result and returns FF_OK.
 * - It adds parts and returns route_then(call, next). `next` runs when they have all finished. */
typedef enum ff_rc route_fn(struct routed_call *call);

/* A part that may block, for example in engine_call, read_step or run_step on any member. It
 * reports errors in part->error. The jobs of a stage run concurrently, so only a stage's sole job
 * may use call->arena and call->result. */
typedef enum ff_rc route_job_fn(struct route_part *part);

/* A call to one member. It stays valid, with its result, until the routed call ends. */
struct route_part {
  struct routed_call *call;
  struct shard *shard;
  enum op_id op;
  const void *args;
  route_job_fn *job;
  bool only_repeats; /* a claim returns only the runs that its request ID has already leased */
  /* The part fails as soon as its member is skipped, although it may still take effect. Such a job
   * can outlive the call's stages and arguments, but not its arena. */
  bool may_abandon;
  void (*on_late_result)(const struct route_part *part, const void *result); /* can be NULL */
  enum ff_rc rc;
  void *result; /* of `op`; zeroed after an error */
  struct ff_error error;
  /* private to route.c */
  struct route_part *next, *next_abandoned, *next_postponed;
  struct route_part *job_copy; /* what an asynchronous job works on */
  struct call *watch;
  bool is_done, is_running, is_abandoned;
};

struct routed_call {
  struct shards *shards;
  enum op_id op;
  const void *args;
  void *result; /* starts zeroed, and may point into the arena, the arguments and the parts */
  struct ff_error error;
  struct arena arena;
  void *state;                              /* for the route's own use */
  struct route_part *parts[SHARDS_MAX + 2]; /* the latest part of each member, or NULL */
  _Atomic bool is_wait_over;                /* engine_end_wait was called */
  /* private to route.c */
  route_fn *then;
  struct route_part *added, *started;
  bool is_race, has_winner;
  _Atomic bool was_accepted;
  _Atomic uint32_t pending;
  _Atomic uint32_t references; /* the call itself, and its abandoned parts */
  enum ff_rc rc;
  struct park park;
  engine_done_fn *done; /* NULL for a blocking call */
  bool is_converted; /* see engine_vtable.call_async */
  void *user;
  const struct caller *caller;
  struct ff_memory *args_memory;
  struct routed_call *next, **link;
};

/* Adds a public operation as a part. The arguments must stay valid until the next stage. */
struct route_part *route_send(struct routed_call *call, struct shard *shard, enum op_id op,
                              const void *args);
/* The same for every shard, without home. The parts are call->parts[0 … count). */
void route_scatter(struct routed_call *call, enum op_id op, const void *args);
/* Adds a job, which runs on a thread of that member. Its `op` and `args` are those of the call. */
struct route_part *route_job(struct routed_call *call, struct shard *shard, route_job_fn *job);

enum ff_rc route_then(struct routed_call *call, route_fn *next) MUST_USE;
/* The same for parts that wait for a change. The first to finish ends the waits of the others. */
enum ff_rc route_race(struct routed_call *call, route_fn *next) MUST_USE;
/* Returns the first error among call->parts. It can also serve as the last stage. */
enum ff_rc route_check(struct routed_call *call) MUST_USE;
/* Whether the part failed because its member is unhealthy, while other shards can continue. */
bool route_part_is_excused(const struct route_part *part);
/* Like route_check, but ignores the excused parts. */
enum ff_rc route_check_reachable(struct routed_call *call) MUST_USE;
/* Makes the result or error of the part that of the call. */
enum ff_rc route_adopt(struct routed_call *call, const struct route_part *part) MUST_USE;
/* Passes the whole call to one member. */
enum ff_rc route_forward(struct routed_call *call, struct shard *shard) MUST_USE;
/* Returns a shallow copy of the call's arguments, for a part that needs different ones. */
void *route_copy_args(struct routed_call *call);

/* Delays the next stage until route_resume, which any thread may call once. */
void route_suspend(struct routed_call *call);
void route_resume(struct routed_call *call);
/* Fails the member's running parts that have may_abandon. */
void routes_abandon_parts(struct shard *shard);
/* Ends all waits for the shard's opener. */
void routes_start_postponed_parts(struct shard *shard);
/* Runs stages for a background duty, with `state` as call->state. Blocks. */
enum ff_rc route_run_stages(struct shards *shards, route_fn *first, void *state,
                            struct ff_error *error) MUST_USE;
/* For the engine's shutdown: ends all waits, or frees the calls of a manual engine. */
void routes_end_waits(struct shards *shards);
void routes_drop(struct shards *shards);

/* .route = "NAME" selects route_NAME, and .route = "custom" selects route_OPERATION. */
#define X(route) route_fn route_##route;
OP_ROUTE_NAMES(X)
#undef X

/* ---- choosing a shard (routes.c) ---- */

static inline struct shard *shard_of_partition(struct shards *shards, uint16_t partition) {
  return &shards->members[partition % shards->count];
}
/* An invalid argument selects the first shard, where the operation reports the error. */
struct shard *shard_of_run(struct shards *shards, struct ff_str execution_id);
struct shard *shard_of_handle(struct shards *shards, const struct ff_handle *handle);
struct shard *shard_of_flow(struct shards *shards, struct ff_str flow_id);
/* For any struct with a field `handle` or `execution_id`. */
struct shard *shard_of_fields(struct shards *shards, const struct ff_struct *type,
                              const void *values);
struct shard *shard_of_submission(struct shards *shards, const struct ff_submit_args *args);
/* Rotates over the shards that accept new runs. */
struct shard *shard_next(struct shards *shards);

/* ---- definitions (definitions.c) ---- */

/* A last stage, which brings the copies of every shard up to date and keeps call->result. */
route_fn route_copy_definitions;
/* Returns when one shard has the definitions that home had at the call, or newer ones. */
enum ff_rc shard_copy_definitions(struct shard *shard, struct ff_error *error) MUST_USE;
route_job_fn definitions_copy_job;
/* The duty that finishes interrupted changes, and the hooks that make it due. */
void definitions_check(struct shard *shard);
void definitions_committed(struct shard *shard, const struct record_changes *changes);
void definitions_hinted(struct shard *shard, const struct store_hint *hint);

/* ---- background work (background.c) ---- */

enum ff_rc shard_start_duties(struct shard *shard, struct ff_error *error) MUST_USE;
void shard_stop_duties(struct shard *shard);
/* Runs one duty that is due. Returns false if there is none. */
bool shard_run_duty(struct shard *shard);
/* See engine_owner.is_busy. */
bool shards_are_busy(struct shard *member);
/* Moves the engine time of one of the member's duties forward to `at`, if that is earlier. */
void shard_duty_due(struct shard *shard, _Atomic int64_t *due_at, int64_t at);

#endif
