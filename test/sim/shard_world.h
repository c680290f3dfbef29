/*
 * The simulation of a sharded store: manual engines that crash and freeze (shard_world.c), their clients
 * (shard_clients.c), and the checks of what is stored (shard_oracle.c). A seed decides everything.
 */
#ifndef TEST_SIM_SHARD_WORLD_H
#define TEST_SIM_SHARD_WORLD_H

#include "engine/common/base.h"

#define WORLD_BUDGET "11111111-1111-4111-8111-111111111111"
#define WORLD_QUOTA "22222222-2222-4222-8222-222222222222"
enum { WORLD_ENGINES = 2, WORLD_WORKERS = 3, WORLD_RUNS = 8, WORLD_EVENTS = 2 };
enum { WORLD_WINDOW_MS = 2000, WORLD_RATE = 2, WORLD_QUOTA_SLOTS = 1, WORLD_BUDGET_LIMIT = 2 };

enum feature {
  FEATURE_RUNNING = 1 << 0,
  FEATURE_KEYS = 1 << 1,
  FEATURE_RATE = 1 << 2,
  FEATURE_STEPS = 1 << 3,
  FEATURE_QUOTA = 1 << 4,
  FEATURE_BUDGET = 1 << 5,
  FEATURE_EVENTS = 1 << 6,
  FEATURES_ALL = (1 << 7) - 1
};

struct process {
  struct world *world;
  struct engine *engine;
  struct store_faults faults;
  bool has_crashed; /* its store calls fail until it is restarted */
  int64_t frozen_until;
};

struct client {
  struct world *world;
  struct process *process; /* that has its call; NULL if there is none */
  enum op_id op;
  int stage;
  int64_t resume_at;
  struct ff_handle handle;
  int run; /* -1 for a run that an event has started */
};

struct world {
  uint64_t seed, draws;
  int64_t now;
  bool traces, has_faults;
  bool forgot_permits;    /* a member has lost commits, so limits may have been exceeded */
  bool has_new_commits;   /* since the last check */
  uint32_t shards, features;
  uint32_t max_running;   /* the most that the limit `shared` ever allows */
  uint32_t charged_runs;  /* a bit for each run whose charge was acknowledged */
  uint64_t commits, crashes;
  struct arena arena;
  struct engine *observer; /* keeps the store alive, and never takes a step after the setup */
  struct process processes[WORLD_ENGINES];
  struct client admin, workers[WORLD_WORKERS];
};

/* ---- shard_world.c ---- */
void world_simulate(struct world *);
uint32_t world_draw(struct world *, uint32_t below);
void world_require(struct world *, bool holds, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* All records of one kind in a member. Home is number `shards`. */
struct record_scan world_rows(struct world *, uint32_t member, enum record_kind);

/* ---- shard_clients.c ---- */
void clients_set_up(struct world *);
/* Starts a call for each client that is ready for one. */
void clients_act(struct world *);
void clients_disconnect(struct world *, const struct process *);
bool clients_admin_is_done(const struct world *);

/* ---- shard_oracle.c ---- */
/* Holds between any two commits. */
void oracle_check_permits(struct world *);
bool oracle_all_runs_finished(struct world *);
/* Holds once the store has been idle for a while. */
void oracle_check_idle_store(struct world *);

#endif
