/*
 * Decides when a count uses, starts or waits for a sweep of the backlog: see shared_count.h.
 */
#include "engine/background/shared_count.h"

#include "base/park.h"
#include "engine/background/sample.h"
#include "engine/executor/read.h"
#include "engine/executor/state.h"
#include "engine/search/search.h"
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
  struct sweep_wait {
    uint64_t awaited; /* the number of the sweep that callers wait for, or 0 */
    int64_t until_us;
    bool is_unclaimed; /* no caller has used that sweep yet */
  } waits[SWEEP_PARTS];
};

const struct module shared_count_module = {
    .state_size = sizeof(struct shared_count), .init = module_init_lock, .fini = module_fini_lock};

static int64_t due_us(const struct backlog_count *count) {
  if (!count->number) return 0;
  return count->finished_us + (count->pause_us > PAUSE_MIN_US ? count->pause_us : PAUSE_MIN_US);
}

/* The recent counts of all parts. */
struct recent_counts {
  struct backlog_count parts[SWEEP_PARTS];
  struct shared_backlog all;
  int64_t began_us;
};

static struct recent_counts read_recent_counts(const struct engine *e, struct arena *arena) {
  struct recent_counts recent = {.began_us = clock_monotonic_us()};
  VEC(struct counted_runs) groups = {0};
  for (enum sweep_part part = 0; part < SWEEP_PARTS; part++) {
    struct backlog_count *count = &recent.parts[part];
    *count = gauge_sweep_latest(sample_sweep(e, part), arena);
    if (recent.began_us > due_us(count) + GRACE_US + count->busy_us * GRACE_FACTOR)
      count->backlog = (struct shared_backlog){0};
    for (uint32_t i = 0; i < count->backlog.count; i++)
      VEC_PUSH(arena, groups, count->backlog.groups[i]);
    recent.all.known_places |= count->backlog.known_places;
    recent.all.omits_limit_keys |= count->backlog.omits_limit_keys;
  }
  recent.all.groups = groups.items;
  recent.all.count = groups.count;
  return recent;
}

/* Reads a page of that sweep, unless it has finished. The service thread reads the rest. Returns false if another
 * thread is reading. */
static bool advance_sweep(struct engine *e, enum sweep_part part, uint64_t number) {
  struct gauge_sweep *sweep = sample_sweep(e, part);
  if (atomic_exchange(&sweep->taken, true)) return false;
  sweep->asked_until_us = 0; /* a scrape that finds the sweep taken doesn't come back for it */
  if (gauge_sweep_latest(sweep, NULL).number < number) sample_step(e, part);
  bool has_more = sweep->under_way;
  atomic_store(&sweep->taken, false);
  if (has_more) duties_wake(e);
  return true;
}

static bool help_awaited_sweeps(struct engine *e, uint32_t places) {
  struct shared_count *s = modules_of(e)->shared_count;
  for (enum sweep_part part = 0; part < SWEEP_PARTS; part++) {
    if (!(places & sweep_places(part))) continue;
    pthread_mutex_lock(&s->lock);
    uint64_t awaited = clock_monotonic_us() < s->waits[part].until_us ? s->waits[part].awaited : 0;
    pthread_mutex_unlock(&s->lock);
    if (gauge_sweep_latest(sample_sweep(e, part), NULL).number >= awaited) continue;
    if (!advance_sweep(e, part, awaited)) (void)park_wait(&(struct park){0}, BUSY_POLL_US);
    return true;
  }
  return false;
}

/* Starts the next sweep if it is due. Returns true if the caller should wait for it. */
static bool request_sweep(struct engine *e, enum sweep_part part, const struct backlog_count *used,
                          int64_t began_us) {
  struct shared_count *s = modules_of(e)->shared_count;
  struct sweep_wait *w = &s->waits[part];
  bool waits = !used->backlog.known_places || used->busy_us < CHEAP_US;
  int64_t now_us = clock_monotonic_us();
  pthread_mutex_lock(&s->lock);
  /* The first caller after a wait accepts a result that is already due again, so that every wait makes progress. */
  bool was_awaited = w->awaited && w->awaited == used->number && began_us < w->until_us;
  bool is_due = began_us >= due_us(used) && !(was_awaited && w->is_unclaimed);
  bool may_begin = w->awaited <= used->number || now_us > w->until_us + WAIT_PAUSE_US;
  if (is_due && waits && may_begin)
    *w = (struct sweep_wait){used->number + 1, now_us + WAIT_US, .is_unclaimed = true};
  waits = is_due && waits && now_us < w->until_us;
  pthread_mutex_unlock(&s->lock);
  bool is_paced = atomic_load(&sample_sweep(e, part)->next_page) != INT64_MAX;
  if (is_due && !waits && !(is_paced && executor_of(e)->service.started))
    (void)advance_sweep(e, part, used->number + 1);
  return waits;
}

/* A sweep counts as used only when the call ends. Otherwise two parts could keep expiring during each other's waits. */
static bool request_sweeps(struct engine *e, const struct recent_counts *used, uint32_t places) {
  struct shared_count *s = modules_of(e)->shared_count;
  bool waits = false;
  for (enum sweep_part part = 0; part < SWEEP_PARTS; part++)
    if (places & sweep_places(part))
      waits |= request_sweep(e, part, &used->parts[part], used->began_us);
  pthread_mutex_lock(&s->lock);
  for (enum sweep_part part = 0; part < SWEEP_PARTS && !waits; part++)
    if (places & sweep_places(part) && s->waits[part].awaited == used->parts[part].number)
      s->waits[part].is_unclaimed = false;
  pthread_mutex_unlock(&s->lock);
  return waits;
}

/* The sweep sees all runs, so a limited caller can't use it. */
static bool may_share(void) { return !caller_is_limited(caller_current()); }

bool count_runs_ahead_of_call(struct engine *e, const void *args) {
  return may_share() && count_can_share(args) && help_awaited_sweeps(e, UINT32_MAX);
}

bool count_stuck_runs_ahead_of_call(struct engine *e, const void *args) {
  (void)args;
  return may_share() && help_awaited_sweeps(e, PLACES_OF_BACKLOG);
}

enum ff_rc count_runs_run(struct engine *e, const void *args, void *result,
                          struct ff_error *error) {
  if (search_is_needed(&((const struct ff_count_runs_args *)args)->filter))
    return search_count_runs(e, args, result, error);
  if (!may_share() || !count_can_share(args))
    return read_call(e, OP_count_runs, args, result, error);
  struct count_runs_shared_result found = {0};
  struct arena arena;
  arena_init(&arena);
  struct recent_counts recent = read_recent_counts(e, &arena);
  struct count_runs_shared_args shared = {*(const struct ff_count_runs_args *)args, recent.all};
  enum ff_rc rc = read_step(e, OP_count_runs_shared, &shared, &found, &arena, error);
  if (rc == FF_OK && request_sweeps(e, &recent, found.needed_places)) rc = FF_MISS;
  if (rc == FF_OK)
    values_deep_copy(op_infos[OP_count_runs].result, &found.counts, result,
                     (struct ff_memory **)result);
  arena_fini(&arena);
  return rc;
}

static enum ff_rc read_stuck_runs(struct engine *e, const struct recent_counts *recent,
                                  int64_t min_wait_ms, struct count_stuck_runs_shared_result *found,
                                  struct arena *arena, struct ff_error *error) {
  struct count_stuck_runs_shared_args args = {{sizeof args}, recent->all, min_wait_ms};
  return read_step(e, OP_count_stuck_runs_shared, &args, found, arena, error);
}

enum ff_rc count_stuck_runs_run(struct engine *e, const void *args, void *result,
                                struct ff_error *error) {
  if (!may_share()) return read_call(e, OP_count_stuck_runs, args, result, error);
  struct count_stuck_runs_shared_result found = {0};
  struct arena arena;
  arena_init(&arena);
  struct recent_counts recent = read_recent_counts(e, &arena);
  enum ff_rc rc = read_stuck_runs(e, &recent, 0, &found, &arena, error);
  if (rc == FF_OK && request_sweeps(e, &recent, found.needed_places)) rc = FF_MISS;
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
  struct recent_counts recent = read_recent_counts(e, arena);
  TRY(read_stuck_runs(e, &recent, min_wait_ms, &found, arena, error));
  *result = found.counts;
  return FF_OK;
}
