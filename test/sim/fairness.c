/*
 * Seeded histories in which overloaded workers must still give all runnable work its turn.
 *
 * Runs arrive faster than two engines hand them out, and some fail on every attempt of the run or of a step. They may
 * name their queue or a limit. Each queue may also have an older backlog of a task that the worker hasn't registered. A
 * ledger outside the engines checks that each queue's oldest new run and oldest due retry are rarely overtaken.
 *
 * In the histories with loops, other runs poll or snooze forever. New runs and retries must then keep one claim in
 * eight, and the runs that return from a wait must get most of the others. Old loops that are requeued must not starve
 * younger runs that have started.
 */
#include "engine/engine.h"
#include "op/values/values.h"
#include "test/lib/seed.h"

#include <stdio.h>
#include <stdlib.h>

enum { QUEUES = 3, TASKS = 2 * QUEUES, ENGINES = 2, SLOTS = 2, CLAIMS = 90, RUNS_MAX = 512 };
/* Every queue is first in one of QUEUES claims, and each engine may prefer the other kind of run once. */
enum { OVERTAKEN_MAX = SLOTS * QUEUES * (ENGINES + 1) };
/* Within a queue, each engine gives seven claims in eight to other runs. */
enum { OVERTAKEN_BY_LOOPS_MAX = 7 * ENGINES, LOOP_CLAIMS = 230, SHARES = 2 };
/* Tied shares keep that ratio only on average. */
enum { OVERTAKEN_IN_SHARE_MAX = 2 * OVERTAKEN_BY_LOOPS_MAX };

enum behavior { COMPLETES, FAILS, FAILS_STEP, POLLS, SNOOZES };

static const char *const queue_names[QUEUES] = {"bulk", "default", "urgent"};
static const char *const task_names[TASKS] = {"a", "b", "c", "d", "e", "f"};

struct ledger_run {
  uint32_t queue, share, invocations;
  enum behavior behavior;
  bool has_started, is_finished;
  int64_t due_at, created_at, queued_at;
};

struct world {
  uint64_t seed, random;
  int64_t now;
  struct arena arena;
  struct engine *engines[ENGINES];
  struct ledger_run runs[RUNS_MAX];
  uint32_t run_count, retries, claims;
  uint32_t overtaken[QUEUES][2]; /* for new runs and for retries */
  enum behavior last_behavior;   /* runs have this behavior or an earlier one */
  bool has_shares, checks_turns;
  uint32_t overtaken_in_share[QUEUES][SHARES][2];
  uint32_t waits, waits_due, waits_served;
};

static uint32_t draw(struct world *w, uint32_t below) {
  w->random = hash_mix64(w->random + 1);
  return (uint32_t)(w->random % below);
}

static void require(const struct world *w, bool holds, const char *violation) {
  if (holds) return;
  printf("VIOLATION with FF_SEED=%llu: %s\n", (unsigned long long)w->seed, violation);
  exit(1);
}

static int64_t read_clock(void *user) { return ((const struct world *)user)->now; }

static void call(struct world *w, enum op_id op, const void *args, void *result) {
  struct ff_error error;
  struct engine *engine = w->engines[draw(w, ENGINES)];
  require(w, engine_call(engine, op, args, result, &error) == FF_OK, error.detail);
}

static void register_worker(struct world *w) {
  struct ff_task_definition tasks[TASKS];
  struct ff_register_tasks_args args = FF_ARGS(register_tasks);
  struct ff_register_tasks_result result;
  for (uint32_t i = 0; i < TASKS; i++)
    tasks[i] = (struct ff_task_definition){.name = ff_text(task_names[i]),
                                           .lane_id = ff_text(queue_names[i % QUEUES]),
                                           .retries = 1000};
  args.worker_instance_id = TEXT_LIT("w");
  args.sdk = TEXT_LIT("python/1");
  args.liveness_ttl_ms = 86400000;
  args.tasks = (struct ff_task_definitions){tasks, TASKS};
  call(w, OP_register_tasks, &args, &result);
  values_free(result.memory);
}

/* Runs that name the limit pass through its gate, which never holds them back. */
static void define_wide_limit(struct world *w) {
  struct ff_set_limit_args args = FF_ARGS(set_limit);
  struct ff_set_limit_result result;
  args.limit = TEXT_LIT("api");
  args.running = RUNS_MAX * 100;
  call(w, OP_set_limit, &args, &result);
  values_free(result.memory);
}

/* The input is the run's position in the ledger. */
static void submit(struct world *w, const char *task, uint32_t queue, uint32_t number) {
  struct ff_submit_args args = FF_ARGS(submit);
  struct ff_submit_result result;
  struct ff_str limit = TEXT_LIT("api");
  args.execution_kind = ff_text(task);
  args.input_payload = (struct ff_bytes){&number, sizeof number};
  args.offer_by_kind = draw(w, 2) && !w->has_shares;
  if (w->has_shares && number < RUNS_MAX) args.share = ff_text(w->runs[number].share ? "x" : "y");
  if (!args.offer_by_kind) args.lane_id = ff_text(queue_names[queue]);
  if (draw(w, 2) < w->seed % 3) args.limits = (struct ff_strs){&limit, 1};
  w->now++;
  call(w, OP_submit, &args, &result);
  values_free(result.memory);
}

/* The retry of a step can hide resumed runs, so the histories that count their claims have none. */
static enum behavior draw_behavior(struct world *w) {
  if (w->last_behavior != POLLS) return draw(w, w->last_behavior + 1);
  return (enum behavior[]){COMPLETES, FAILS, POLLS}[draw(w, 3)];
}

static void submit_work(struct world *w, uint32_t count) {
  while (count--) {
    uint32_t task = draw(w, 2) ? 0 : draw(w, TASKS);
    w->runs[w->run_count] =
        (struct ledger_run){.queue = task % QUEUES, .behavior = draw_behavior(w)};
    if (w->has_shares) w->runs[w->run_count].share = draw(w, SHARES);
    w->runs[w->run_count].created_at = w->runs[w->run_count].queued_at = w->now + 1;
    submit(w, task_names[task], task % QUEUES, w->run_count++);
  }
}

static void check_turn(struct world *w, const struct ledger_run *claimed) {
  const struct ledger_run *oldest[QUEUES][2] = {{NULL}};
  for (const struct ledger_run *run = w->runs; run < w->runs + w->run_count; run++) {
    const struct ledger_run **known = &oldest[run->queue][run->has_started];
    if (run->is_finished || run->due_at > w->now) continue;
    if (!*known || run->queued_at < (*known)->queued_at) *known = run;
  }
  for (uint32_t i = 0; i < 2 * QUEUES; i++) {
    const struct ledger_run *run = oldest[i / 2][i % 2];
    uint32_t *overtaken = &w->overtaken[i / 2][i % 2];
    if (!run) continue;
    *overtaken = run == claimed ? 0 : *overtaken + 1;
    require(w, *overtaken <= OVERTAKEN_MAX,
            run->has_started ? "a retry is starving" : "a new run is starving");
  }
}

/* Whether such a run is due in the queue and share of `own`. */
static bool has_due_run(const struct world *w, const struct ledger_run *own, bool has_started,
                        enum behavior behavior) {
  for (const struct ledger_run *run = w->runs; run < w->runs + w->run_count; run++)
    if (run->queue == own->queue && run->share == own->share && !run->is_finished &&
        run->due_at <= w->now && run->has_started == has_started &&
        (!has_started || run->behavior == behavior))
      return true;
  return false;
}

static void check_turn_among_loops(struct world *w, const struct ledger_run *claimed) {
  require(w, claimed != NULL, "the worker got a task that it hasn't registered");
  uint32_t *overtaken = w->overtaken_in_share[claimed->queue][claimed->share];
  uint32_t most = w->has_shares ? OVERTAKEN_IN_SHARE_MAX : OVERTAKEN_BY_LOOPS_MAX;
  bool is_resumed = claimed->has_started && claimed->behavior == POLLS;
  bool overtakes_new = claimed->has_started && has_due_run(w, claimed, false, COMPLETES);
  bool overtakes_retry =
      (is_resumed || !claimed->has_started) && has_due_run(w, claimed, true, FAILS);
  overtaken[0] = overtakes_new ? overtaken[0] + 1 : 0;
  overtaken[1] = overtakes_retry ? overtaken[1] + 1 : 0;
  require(w, overtaken[0] <= most, "loops are starving new runs");
  /* If both are due, the new run goes first. */
  require(w, overtaken[1] <= most + ENGINES, "loops are starving retries");
  w->waits_due += has_due_run(w, claimed, true, POLLS);
  w->waits_served += is_resumed;
}

static uint32_t invocations_per_turn(enum behavior behavior) { return behavior == POLLS ? 64 : 8; }

/* Returns the number of commands. */
static uint32_t end_invocation(struct world *w, struct ledger_run *run, struct ff_command *out) {
  uint32_t delay_ms = 0;
  out->type = FF_command_type_finish;
  if (run->behavior == FAILS) {
    out->failed = out->has_retry_after_ms = true;
    out->retry_after_ms = delay_ms = 1 + draw(w, 6000);
  } else if (run->behavior == FAILS_STEP) {
    out[1] = (struct ff_command){.type = FF_command_type_suspend, .handle = out->handle};
    out->type = FF_command_type_fail_step;
    out->name = TEXT_LIT("call");
    out->error.message = TEXT_LIT("down");
    out->attempt = run->invocations;
    out->has_retry_after_ms = true;
    out->retry_after_ms = delay_ms = 1 + draw(w, 6000);
  } else if (run->behavior == SNOOZES) {
    out->type = FF_command_type_snooze;
    out->delay_ms = delay_ms = draw(w, 3) * 1000;
  } else if (run->behavior == POLLS) {
    out[1] = (struct ff_command){.type = FF_command_type_suspend, .handle = out->handle};
    out->type = FF_command_type_wait;
    out->name = TEXT_LIT("poll");
    out->key = arena_printf(&w->arena, "%u", w->waits++);
    out->has_duration_ms = true;
    out->duration_ms = delay_ms = draw(w, 3) * 1000;
  }
  w->now++; /* requeued runs get distinct times */
  w->retries += run->has_started;
  run->has_started = true;
  run->invocations++;
  bool is_requeued = run->invocations % invocations_per_turn(run->behavior) == 0;
  if (run->behavior == FAILS_STEP) is_requeued = run->invocations > 1;
  run->queued_at = is_requeued ? w->now : run->created_at;
  run->is_finished = run->behavior == COMPLETES;
  run->due_at = w->now + delay_ms + !delay_ms; /* later than the other runs of this claim */
  return run->behavior == POLLS || run->behavior == FAILS_STEP ? 2 : 1;
}

static void execute(struct world *w, const struct ff_task *task) {
  /* The SDKs release an unknown task like this. */
  struct ff_command commands[2] = {
      {.type = FF_command_type_release, .handle = task->handle, .delay_ms = 10000}};
  struct ff_apply_commands_args args = FF_ARGS(apply_commands);
  struct ff_apply_commands_result result;
  uint32_t number;
  memcpy(&number, task->input_payload.ptr, sizeof number);
  struct ledger_run *run = number < RUNS_MAX ? &w->runs[number] : NULL;
  if (w->checks_turns) (w->last_behavior >= POLLS ? check_turn_among_loops : check_turn)(w, run);
  if (run) commands->delay_ms = 0;
  args.commands = (struct ff_commands){commands, run ? end_invocation(w, run, commands) : 1};
  call(w, OP_apply_commands, &args, &result);
  for (size_t i = 0; i < args.commands.count; i++)
    require(w, result.results.items[i].error.rc == FF_OK, result.results.items[i].error.detail);
  values_free(result.memory);
}

static void claim(struct world *w, uint32_t first_queue) {
  struct ff_str queues[QUEUES], tasks[TASKS];
  struct ff_apply_commands_args args = FF_ARGS(apply_commands);
  struct ff_apply_commands_result result;
  for (uint32_t i = 0; i < QUEUES; i++)
    queues[i] = ff_text(queue_names[(first_queue + i) % QUEUES]);
  for (uint32_t i = 0; i < TASKS; i++) tasks[i] = ff_text(task_names[i]);
  args.lane_ids = (struct ff_strs){queues, QUEUES};
  args.kinds = (struct ff_strs){tasks, TASKS};
  args.worker_id = args.worker_instance_id = TEXT_LIT("w");
  args.request_id = arena_printf(&w->arena, "claim-%u", w->claims++);
  args.lease_ttl_ms = 60000;
  args.max = 1 + draw(w, SLOTS);
  call(w, OP_apply_commands, &args, &result);
  require(w, result.runs.count == args.max, "a claim left slots empty during a backlog");
  for (size_t i = 0; i < result.runs.count; i++) execute(w, &result.runs.items[i].task);
  values_free(result.memory);
}

static void open_world(struct world *w, uint64_t seed, enum behavior last_behavior) {
  *w = (struct world){
      .seed = seed, .random = seed, .now = INT64_C(1700000000000), .last_behavior = last_behavior};
  struct engine_options options = {.manual = true, .open = FF_OPEN_OPTIONS_INIT};
  struct ff_error error;
  w->has_shares = last_behavior >= POLLS && seed % 4 == 3;
  w->checks_turns = true;
  arena_init(&w->arena);
  options.open.clock_ms = read_clock;
  options.open.clock_user = w;
  options.open.dev_mode = true;
  for (uint32_t i = 0; i < ENGINES; i++) {
    options.open.seed = ENGINES * seed + i + 1;
    enum ff_rc rc = engine_open(TEXT_LIT("memory:fairness"), &options, &w->engines[i], &error);
    require(w, rc == FF_OK, error.detail);
  }
  register_worker(w);
  define_wide_limit(w);
}

static void close_world(struct world *w) {
  for (uint32_t i = 0; i < ENGINES; i++) engine_close(w->engines[i]);
  arena_fini(&w->arena);
}

static void advance(struct world *w, int64_t ms) {
  w->now += ms;
  for (uint32_t i = 0; i < ENGINES; i++)
    while (engine_step(w->engines[i], w->now)) continue;
}

static void run_history(uint64_t seed, enum behavior last_behavior) {
  struct world w;
  open_world(&w, seed, last_behavior);
  for (uint32_t i = 0; i < 30 && seed % 2 == 0; i++) submit(&w, "unknown", i % QUEUES, RUNS_MAX);
  submit_work(&w, 40);
  for (uint32_t i = 0; i < (last_behavior >= POLLS ? LOOP_CLAIMS : CLAIMS); i++) {
    submit_work(&w, SLOTS);
    advance(&w, 2000);
    claim(&w, i);
  }
  require(&w, w.retries > 0, "the history had no retries");
  /* A snoozed run can hide the younger runs of its line. */
  if (last_behavior == POLLS)
    require(&w, 3 * w.waits_served > 2 * w.waits_due, "resumed runs don't go first");
  close_world(&w);
}

/* Older runs with this behavior are always due and fill the worker. Younger runs must still resume after each wait. */
static void run_behind_loops(uint64_t seed, enum behavior behavior) {
  enum { OLDER = 4, RUNS = OLDER + 2, INVOCATIONS = 4 };
  uint32_t claims_max = invocations_per_turn(behavior) * RUNS * INVOCATIONS;
  struct world w;
  open_world(&w, seed, behavior);
  w.checks_turns = false;
  for (; w.run_count < RUNS; w.run_count++) {
    w.runs[w.run_count].behavior = w.run_count < OLDER ? behavior : POLLS;
    submit(&w, task_names[0], 0, w.run_count);
  }
  for (uint32_t i = OLDER; i < RUNS; i++)
    while (w.runs[i].invocations < INVOCATIONS) {
      require(&w, w.claims < claims_max, "older loops are starving a started run");
      advance(&w, 10000);
      claim(&w, 0);
    }
  close_world(&w);
}

int main(void) {
  uint64_t count = getenv("FF_SOAK") ? 300 : 12;
  unsigned long long cases = 0;
  for (uint64_t i = 0; i < count; i++)
    for (enum behavior last = FAILS; last <= SNOOZES; last++) {
      run_history(test_first_seed() + i, last);
      run_behind_loops(test_first_seed() + i, last);
      cases += 2;
    }
  printf("cases: %llu tried, 0 failed\n", cases);
  return 0;
}
