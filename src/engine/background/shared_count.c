/*
 * Decides when a count uses, starts or waits for a sweep of the backlog: see shared_count.h.
 */
#include "engine/background/shared_count.h"

#include "base/park.h"
#include "engine/background/sample_queues.h"
#include "engine/executor/read.h"
#include "engine/executor/state.h"
#include "op/query/query.h"
#include "op/values/values.h"

enum {
  PAUSE_MIN_US = 250000,
  CHEAP_US = 100000,        /* callers wait for a sweep that takes less than this */
  WAIT_US = 3000000,        /* and for any sweep if none is recent, but only this long */
  WAIT_PAUSE_US = 30000000, /* after such a wait has timed out */
  GRACE_US = 3000000,       /* a count stays in use this long after the next is due, */
  GRACE_FACTOR = 10,        /* plus this multiple of its cost */
  BUSY_POLL_US = 1000
};

struct shared_count {
  pthread_mutex_t lock;
  uint64_t awaited; /* the number of the sweep that callers wait for, or 0 */
  int64_t wait_until_us;
  bool is_unclaimed; /* no caller has used that sweep yet */
};

const struct module shared_count_module = {
    .state_size = sizeof(struct shared_count), .init = module_init_lock, .fini = module_fini_lock};

static int64_t due_us(const struct backlog_count *count) {
  if (!count->number) return 0;
  return count->finished_us + (count->pause_us > PAUSE_MIN_US ? count->pause_us : PAUSE_MIN_US);
}

static struct backlog_count recent_count(const struct engine *e, struct arena *arena) {
  struct backlog_count count = queue_sample_latest(e, arena);
  if (clock_monotonic_us() > due_us(&count) + GRACE_US + count.busy_us * GRACE_FACTOR)
    count.backlog = (struct shared_backlog){0};
  return count;
}

/* Reads a page of that sweep, unless it has finished. The service thread reads the rest. Returns false if another
 * thread is reading. */
static bool advance_sweep(struct engine *e, uint64_t number) {
  struct gauge_sweep *sweep = queue_sample_sweep(e);
  if (atomic_exchange(&sweep->taken, true)) return false;
  sweep->asked_until_us = 0; /* a scrape that finds the sweep taken doesn't come back for it */
  if (queue_sample_latest(e, NULL).number < number) queue_sample_step(e);
  bool has_more = sweep->under_way;
  atomic_store(&sweep->taken, false);
  if (has_more) duties_wake(e);
  return true;
}

static bool help_awaited_sweep(struct engine *e) {
  struct shared_count *s = modules_of(e)->shared_count;
  pthread_mutex_lock(&s->lock);
  uint64_t awaited = clock_monotonic_us() < s->wait_until_us ? s->awaited : 0;
  pthread_mutex_unlock(&s->lock);
  if (queue_sample_latest(e, NULL).number >= awaited) return false;
  if (!advance_sweep(e, awaited)) (void)park_wait(&(struct park){0}, BUSY_POLL_US);
  return true;
}

/* Starts the next sweep if it is due. Returns true if the caller should wait for it. */
static bool request_sweep(struct engine *e, const struct backlog_count *used, int64_t began_us) {
  struct shared_count *s = modules_of(e)->shared_count;
  bool waits = !used->backlog.is_known || used->busy_us < CHEAP_US;
  int64_t now_us = clock_monotonic_us();
  pthread_mutex_lock(&s->lock);
  /* The first caller after a wait accepts a result that is already due again, so that every wait makes progress. */
  bool was_awaited = s->awaited && s->awaited == used->number && began_us < s->wait_until_us;
  bool is_due = began_us >= due_us(used) && !(was_awaited && s->is_unclaimed);
  if (s->awaited == used->number) s->is_unclaimed = false;
  bool may_begin = s->awaited <= used->number || now_us > s->wait_until_us + WAIT_PAUSE_US;
  if (is_due && waits && may_begin) {
    s->awaited = used->number + 1;
    s->wait_until_us = now_us + WAIT_US;
    s->is_unclaimed = true;
  }
  waits = is_due && waits && now_us < s->wait_until_us;
  pthread_mutex_unlock(&s->lock);
  bool is_paced = atomic_load(&queue_sample_sweep(e)->next_page) != INT64_MAX;
  if (is_due && !waits && !(is_paced && executor_of(e)->service.started))
    (void)advance_sweep(e, used->number + 1);
  return waits;
}

/* The sweep sees all runs, so a limited caller can't use it. */
static bool may_share(void) { return !caller_is_limited(caller_current()); }

bool count_runs_ahead_of_call(struct engine *e, const void *args) {
  return may_share() && count_can_share(args) && help_awaited_sweep(e);
}

bool count_stuck_runs_ahead_of_call(struct engine *e, const void *args) {
  (void)args;
  return may_share() && help_awaited_sweep(e);
}

enum ff_rc count_runs_run(struct engine *e, const void *args, void *result,
                          struct ff_error *error) {
  if (!may_share() || !count_can_share(args))
    return read_call(e, OP_count_runs, args, result, error);
  int64_t began_us = clock_monotonic_us();
  struct count_runs_shared_result found = {0};
  struct arena arena;
  arena_init(&arena);
  struct backlog_count count = recent_count(e, &arena);
  struct count_runs_shared_args shared = {*(const struct ff_count_runs_args *)args, count.backlog};
  enum ff_rc rc = read_step(e, OP_count_runs_shared, &shared, &found, &arena, error);
  if (rc == FF_OK && found.needs_backlog && request_sweep(e, &count, began_us)) rc = FF_MISS;
  if (rc == FF_OK)
    values_deep_copy(op_infos[OP_count_runs].result, &found.counts, result,
                     (struct ff_memory **)result);
  arena_fini(&arena);
  return rc;
}

static enum ff_rc read_stuck_runs(struct engine *e, const struct backlog_count *count,
                                  int64_t min_wait_ms, struct count_stuck_runs_shared_result *found,
                                  struct arena *arena, struct ff_error *error) {
  struct count_stuck_runs_shared_args args = {{sizeof args}, count->backlog, min_wait_ms};
  return read_step(e, OP_count_stuck_runs_shared, &args, found, arena, error);
}

enum ff_rc count_stuck_runs_run(struct engine *e, const void *args, void *result,
                                struct ff_error *error) {
  if (!may_share()) return read_call(e, OP_count_stuck_runs, args, result, error);
  int64_t began_us = clock_monotonic_us();
  struct count_stuck_runs_shared_result found = {0};
  struct arena arena;
  arena_init(&arena);
  struct backlog_count count = recent_count(e, &arena);
  enum ff_rc rc = read_stuck_runs(e, &count, 0, &found, &arena, error);
  if (rc == FF_OK && found.needs_backlog && request_sweep(e, &count, began_us)) rc = FF_MISS;
  if (rc == FF_OK)
    values_deep_copy(op_infos[OP_count_stuck_runs].result, &found.counts, result,
                     (struct ff_memory **)result);
  arena_fini(&arena);
  return rc;
}

enum ff_rc shared_count_stuck_runs(struct engine *e, int64_t min_wait_ms,
                                   struct ff_count_stuck_runs_result *result, struct arena *arena,
                                   struct ff_error *error) {
  struct count_stuck_runs_shared_result found = {0};
  struct backlog_count count = recent_count(e, arena);
  TRY(read_stuck_runs(e, &count, min_wait_ms, &found, arena, error));
  *result = found.counts;
  return FF_OK;
}
