/*
 * Runs one simulated history of a sharded store: see shard_world.h.
 */
#include "engine/engine.h"
#include "engine/executor/read.h"
#include "engine/executor/state.h"
#include "op/limit/holding.h"
#include "store/calls.h"
#include "test/lib/members.h"
#include "test/sim/shard_world.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#define START_MS INT64_C(1700000000000)
enum {
  COMMITS_PER_FAULT = 25,
  FAULTS_MS = 30000,
  DEADLINE_MS = 900000,
  STEPS_MAX = 200000,
  IDLE_PERIODS = 8,
  IDLE_PERIOD_MS = 150000
};

uint32_t world_draw(struct world *w, uint32_t below) {
  return (uint32_t)(hash_mix64(hash_mix64(w->seed) + ++w->draws) % below);
}

struct record_scan world_rows(struct world *w, uint32_t member, enum record_kind kind) {
  struct record_scan scan = {.index = INDEX_WALK(kind), .limit = 64};
  struct read_loads loads = {.scans = &scan, .scan_count = 1};
  int64_t now;
  scan.from = arena_zalloc(&w->arena, record_infos[kind].size);
  enum ff_rc rc = reader_fetch(shards_member(w->observer, member), &loads, &w->arena, &now, NULL);
  INVARIANT(rc == FF_OK && scan.count < scan.limit);
  return scan;
}

static void print_limits(struct world *w) {
  for (uint32_t member = 0; member <= w->shards; member++) {
    struct record_scan rows = world_rows(w, member, RECORD_KIND_named_limit);
    for (uint32_t i = 0; i < rows.count; i++) {
      const struct named_limit *l = rows.records[i];
      printf("  member %u: %.*s running=%u open=%u closes=%u due=%lld permits=%.*s\n", member,
             (int)l->name.len, l->name.ptr, l->running, l->open, l->closes,
             (long long)l->next_due_at, (int)l->permits.len, l->permits.len ? l->permits.ptr : "");
    }
  }
}

static void print_records(struct world *w, enum record_kind kind) {
  struct buffer out;
  buffer_init(&out);
  for (uint32_t member = 0; member <= w->shards; member++) {
    struct record_scan rows = world_rows(w, member, kind);
    for (uint32_t i = 0; i < rows.count; i++) {
      buffer_printf(&out, "\n  member %u: ", member);
      record_dump(kind, rows.records[i], &out);
    }
  }
  if (out.len) printf("%.*s\n", (int)out.len, buffer_text(&out).ptr);
  buffer_fini(&out);
}

void world_require(struct world *w, bool holds, const char *format, ...) {
  va_list args;
  if (holds) return;
  printf("seed %llu fails at %lld: ", (unsigned long long)w->seed, (long long)w->now);
  va_start(args, format);
  vprintf(format, args);
  va_end(args);
  printf("\n");
  if (!w->observer) exit(1);
  print_limits(w);
  print_records(w, RECORD_KIND_execution);
  print_records(w, RECORD_KIND_quota);
  print_records(w, RECORD_KIND_shard_notice);
  print_records(w, RECORD_KIND_queue);
  exit(1);
}

/* ---- faults ---- */

static enum ff_rc fail_after_crash(void *user, struct ff_error *error) {
  const struct process *p = user;
  return p->has_crashed ? error_set(error, FF_CODE_store_busy, "the engine has crashed") : FF_OK;
}

static void check_new_commits(struct world *w) {
  if (w->has_new_commits && w->traces) print_limits(w);
  if (w->has_new_commits && w->traces) print_records(w, RECORD_KIND_queue);
  if (w->has_new_commits && !w->forgot_permits) oracle_check_permits(w);
  w->has_new_commits = false;
}

/* Runs before every commit of every member, also in the middle of a step that makes several. */
static enum store_outcome decide_commit(void *user, const struct store_group *group,
                                        bool *applies) {
  struct process *p = user;
  struct world *w = p->world;
  if (!(group->changes.write_count + group->changes.merge_count) || !p->engine)
    return STORE_APPLIED;
  check_new_commits(w);
  if (w->traces) printf("%lld engine %d commits\n", (long long)w->now, (int)(p - w->processes));
  w->has_new_commits = true;
  w->commits++;
  if (!w->has_faults || world_draw(w, COMMITS_PER_FAULT)) return STORE_APPLIED;
  uint32_t fault = world_draw(w, 4);
  if (w->traces) printf("fault %u\n", fault);
  if (fault == 0) { /* its next message arrives late */
    p->frozen_until = w->now + world_draw(w, 5000);
    return STORE_APPLIED;
  }
  p->has_crashed = fault > 1; /* otherwise only the reply is lost */
  *applies = world_draw(w, 2);
  return STORE_UNKNOWN;
}

/* Stands for a failover without `wait=1`, in which one member loses all it knew about permits. */
static void forget_permits(struct world *w) {
  uint32_t member = world_draw(w, w->shards + 1);
  struct record_scan rows = world_rows(w, member, RECORD_KIND_named_limit);
  struct store_session *writer =
      executor_of(shards_member(w->observer, member))->slots.batches[0].writer;
  if (w->traces) printf("member %u forgets its permits\n", member);
  for (uint32_t i = 0; i < rows.count; i++) {
    struct named_limit *l = record_clone(RECORD_KIND_named_limit, rows.records[i], &w->arena);
    /* The needs of blocked runs are lost only together with their causes. */
    if (member < w->shards && holding_of(l, l).standing_needs) continue;
    struct record_write write = {RECORD_UPDATE, RECORD_KIND_named_limit, l, l->head.version, false};
    struct store_group group = {
        .changes = {.writes = &write, .write_count = 1, .valid_until = INT64_MAX}};
    l->head.version++;
    l->permits = (struct ff_str){NULL, 0};
    INVARIANT(store_apply(writer, &group, 1, NULL) == FF_OK && group.outcome == STORE_APPLIED);
  }
  w->forgot_permits = true;
}

/* ---- engines ---- */

static int64_t read_clock(void *world) { return ((const struct world *)world)->now; }

static void ignore_log(void *user, enum ff_log_level level, const char *message) {
  (void)user, (void)level, (void)message;
}

static struct engine *open_engine(struct world *w, const struct store_faults *faults) {
  struct engine_options options = {.manual = true, .open = FF_OPEN_OPTIONS_INIT, .faults = faults};
  struct ff_str url = arena_printf(&w->arena, "memory:world?shards=%u", w->shards);
  struct engine *e = NULL;
  struct ff_error error = {0};
  options.open.clock_ms = read_clock;
  options.open.clock_user = w;
  options.open.log = ignore_log;
  options.open.seed = 1 + world_draw(w, INT32_MAX);
  options.open.dev_mode = true;
  world_require(w, engine_open(url, &options, &e, &error) == FF_OK, "open: %s", error.detail);
  return e;
}

static void start_process(struct world *w, struct process *p) {
  static const int merging_engines[4] = {0, 1, 2, 0};
  *p = (struct process){.world = w,
                        .faults = {.user = p,
                                   .before_fetch = fail_after_crash,
                                   .before_apply = fail_after_crash,
                                   .group = decide_commit,
                                   .merges = p - w->processes < merging_engines[w->seed % 4]}};
  p->engine = open_engine(w, &p->faults);
}

static void stop_process(struct world *w, struct process *p) {
  p->has_crashed = true;
  engine_close(p->engine);
  clients_disconnect(w, p);
}

/* Returns whether any engine had something to do. */
static bool step_engines(struct world *w) {
  uint32_t first = world_draw(w, WORLD_ENGINES);
  arena_reset(&w->arena);
  for (uint32_t i = 0; i < WORLD_ENGINES; i++) {
    struct process *p = &w->processes[(first + i) % WORLD_ENGINES];
    bool stepped = p->frozen_until <= w->now && engine_step(p->engine, w->now);
    if (p->has_crashed) {
      w->crashes++;
      stop_process(w, p);
      start_process(w, p);
    }
    if (stepped) return true;
  }
  return false;
}

/* ---- a history ---- */

static void run_until_finished(struct world *w) {
  uint64_t forget_at = world_draw(w, 8) ? UINT64_MAX : 40 + world_draw(w, 60);
  for (int steps = 0;; steps++) {
    world_require(w, steps < STEPS_MAX && w->now < START_MS + DEADLINE_MS, "runs never finish");
    w->has_faults = w->now < START_MS + FAULTS_MS;
    if (w->commits >= forget_at && !w->forgot_permits) forget_permits(w);
    clients_act(w);
    if (step_engines(w)) {
      if (!world_draw(w, 16)) w->now += world_draw(w, 20);
      continue;
    }
    if (clients_admin_is_done(w) && oracle_all_runs_finished(w)) return;
    w->now += 1 + world_draw(w, w->has_faults ? 800 : 4000);
  }
}

static void run_idle(struct world *w) {
  w->has_faults = false;
  for (int period = 0; period < IDLE_PERIODS; period++) {
    w->now += IDLE_PERIOD_MS;
    for (int steps = 0; step_engines(w); steps++)
      world_require(w, steps < STEPS_MAX, "the engines never become idle");
  }
}

void world_simulate(struct world *w) {
  arena_init(&w->arena);
  w->now = START_MS;
  w->shards = 2 + world_draw(w, 2);
  w->features = 1 + world_draw(w, FEATURES_ALL);
  w->max_running = 1 + world_draw(w, 3);
  w->observer = open_engine(w, NULL);
  clients_set_up(w);
  for (int i = 0; i < WORLD_ENGINES; i++) start_process(w, &w->processes[i]);
  run_until_finished(w);
  run_idle(w);
  check_new_commits(w);
  oracle_check_idle_store(w);
  for (int i = 0; i < WORLD_ENGINES; i++) stop_process(w, &w->processes[i]);
  engine_close(w->observer);
  arena_fini(&w->arena);
}
