/*
 * The router of a sharded store: its layout, placement, claims across shards and engines, copies
 * that a crash interrupts, and members that are unreachable.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "engine/common/clock.h"
#include "engine/executor/internal.h"
#include "engine/executor/read.h"
#include "engine/executor/state.h"
#include "engine/shards/shards.h"
#include "engine/transfer/reshard.h"
#include "op/create/idempotency.h"
#include "op/create/moved_key.h"
#include "op/publish/event.h"
#include "op/shard/definitions.h"
#include "store/copy.h"
#include "store/memory/impl.h"
#include "test/lib/members.h"
#include "test/lib/script.h"

#define URL "memory:routing?shards=3"
#define WORKER " worker_id=w worker_instance_id=w lease_ttl_ms=5000 "
#define CLAIM "claim_task lane_ids=q" WORKER
#define REGISTER "register_tasks worker_instance_id=w liveness_ttl_ms=600000 "

enum { SHARDS = 3, HOME = SHARDS };

static struct script *first, *second; /* two engines on one store */

static void run(struct script *script, const char *line) {
  if (!script_line(script, line, 0)) fail_msg("%s\n%s", line, script_error(script));
}

static int open_engines(void **state) {
  (void)state;
  first = script_open(URL, "memory");
  second = script_open("memory:routing", "memory");
  assert_true(first && second);
  run(first, "repeat 3 exec e$i $i 1");
  run(second, "repeat 3 exec e$i $i 1");
  run(first, "tick");
  run(second, "tick");
  return 0;
}

static int close_engines(void **state) {
  (void)state;
  script_close(first);
  script_close(second);
  return 0;
}

static enum ff_rc fail_to_connect(void *user, struct ff_error *error) {
  (void)user;
  return error_set(error, FF_CODE_transport, "connection refused");
}

static void set_reachable(struct script *script, uint32_t member, bool is_reachable) {
  struct memory_store *store = (void *)shards_member(script_engine(script), member)->store;
  store->faults.before_fetch = store->faults.before_apply = is_reachable ? NULL : fail_to_connect;
}

static uint64_t count_batches(uint32_t member) {
  return shards_member(script_engine(first), member)->counts->batches;
}

static void create_one_run_in_each_shard(void) {
  run(first, "create_execution execution_id=$e0 lane_id=q -> created");
  run(first, "create_execution execution_id=$e1 lane_id=q -> created");
  run(first, "create_execution execution_id=$e2 lane_id=q -> created");
}

static void expect_rejection(const char *url, uint32_t partitions, const char *detail) {
  struct engine_options options = {.manual = true, .open.flow_partitions = partitions};
  struct engine *engine;
  struct ff_error error;
  assert_int_not_equal(engine_open(ff_text(url), &options, &engine, &error), FF_OK);
  assert_int_equal(error.code, FF_CODE_config);
  if (!strstr(error.detail, detail)) fail_msg("%s", error.detail);
}

static void the_number_of_shards_is_fixed(void **state) {
  (void)state;
  assert_int_equal(engine_config(script_engine(second))->shard_count, SHARDS);
  expect_rejection("memory:routing?shards=4", 0, "created with 3 shards");
  expect_rejection("memory:new?shards=1", 0, "from 2 to 16");
  expect_rejection("memory:new?shards=17", 0, "from 2 to 16");
  expect_rejection("memory:new?shards=3", 2, "at least the number of shards");
  struct script *other = script_open("memory:ordinary", "memory");
  expect_rejection("memory:ordinary?shards=2", 0, "created with no shards");
  script_close(other);
  other = script_open("memory:largest?shards=16", "memory");
  run(other, REGISTER "-> registered");
  run(other, "repeat 16 submit lane_id=q -> created");
  run(other, "repeat 16 claim_tasks max=9 lane_ids=q" WORKER "request_id=r$i -> tasks.count=1");
  run(other, "renew_worker worker_instance_id=w -> refreshed");
  script_close(other);
}

static void one_queue_spreads_and_repeats_are_recognized(void **state) {
  uint64_t at_home = count_batches(HOME);
  (void)state;
  run(first, "repeat 30 submit lane_id=q request_id=r$i -> created");
  run(second, "repeat 30 submit lane_id=q request_id=r$i -> duplicate");
  run(first, "repeat 3 claim_tasks max=30 lane_ids=q" WORKER "-> claimed");
  run(first, CLAIM "-> none");
  run(first, "repeat 30 submit lane_id=q execution_kind=t idempotency_key=k$i -> created");
  run(second, "repeat 30 submit lane_id=q execution_kind=t idempotency_key=k$i -> duplicate");
  run(second,
      "repeat 30 submit lane_id=q execution_kind=t idempotency_key=k$i key_by_kind=true "
      "with_status=true -> duplicate public_state=waiting");
  run(second, "repeat 30 find_executions idempotency_key=k$i -> execution_ids.count=1");
  run(second, "repeat 30 submit lane_id=other idempotency_key=k$i -> created");
  run(first, "repeat 3 claim_tasks max=30 lane_ids=q" WORKER "-> claimed");
  assert_int_equal(count_batches(HOME), at_home);
}

static void run_one_limited_run(void) {
  run(first, "submit lane_id=q limits=tenant:a -> created");
  run(first, CLAIM "-> claimed");
  run(first, "save h = task.handle");
  run(first, "complete handle=$h -> completed");
}

static void the_runs_of_a_small_limit_stay_in_one_shard(void **state) {
  (void)state;
  run(first, "set_limit limit=tenant:* running=1");
  run(first, "repeat 9 submit lane_id=other limits=tenant:a request_id=r$i -> created");
  for (int i = 0; i < 2; i++) run_one_limited_run();
  uint64_t at_home = count_batches(HOME);
  for (int i = 0; i < 6; i++) run_one_limited_run();
  assert_int_equal(count_batches(HOME), at_home);
  run(first, "repeat 9 submit lane_id=other limits=tenant:a request_id=r$i -> duplicate");

  run(first, "set_limit limit=tenant:* running=90");
  run_one_limited_run();
  run(first, "repeat 6 submit lane_id=q limits=tenant:a -> created");
  run(first, "repeat 3 claim_tasks max=6 lane_ids=q" WORKER "-> tasks.count=2");
}

static void another_engine_repeats_a_claim(void **state) {
  (void)state;
  run(first, "create_execution execution_id=$e1 lane_id=q");
  run(first, CLAIM "request_id=r -> task.execution_id=$e1");
  run(first, "repeat 6 submit lane_id=q");
  run(second, "repeat 3 " CLAIM "request_id=r -> task.execution_id=$e1");
  run(second, "row execution lifecycle_phase=active -> 1");
}

static void a_waiting_claim_is_filled_once(void **state) {
  (void)state;
  run(second, "begin a " CLAIM "max_wait_ms=30000");
  run(second, "begin b " CLAIM "max_wait_ms=30000");
  run(second, "end a -> pending");
  create_one_run_in_each_shard();
  run(second, "end a -> claimed");
  run(second, "end b -> claimed");
  run(second, "row execution lifecycle_phase=active -> 2");
}

static void claims_skip_the_shards_that_were_empty(void **state) {
  (void)state;
  run(first, "begin a " CLAIM "max_wait_ms=500");
  uint64_t before = count_batches(0) + count_batches(2) + count_batches(HOME);
  run(first, "begin b " CLAIM "max_wait_ms=500");
  run(first, "create_execution execution_id=$e1 lane_id=q");
  run(first, "end a -> task.execution_id=$e1");
  run(first, "at 500");
  run(first, "end b -> none");
  assert_int_equal(count_batches(0) + count_batches(2) + count_batches(HOME), before);
}

static void a_limited_claim_does_not_hide_work_from_others(void **state) {
  struct ff_str task = TEXT_LIT("billing"), queue = TEXT_LIT("q");
  struct name_limits limits = {.tasks = {&task, 1}, .queues = {&queue, 1}};
  const struct caller *team =
      caller_new(&(struct caller){.actor = TEXT_LIT("team"), .limits = &limits, .limit_count = 1});
  (void)state;
  const struct caller *previous = caller_swap(team);
  run(first, "begin a " CLAIM "max_wait_ms=30000");
  caller_swap(previous);
  run(first, "begin b " CLAIM "max_wait_ms=30000");
  run(first, "end b -> pending");
  run(first, "create_execution execution_id=$e1 lane_id=q execution_kind=search");
  run(first, "end b -> task.execution_id=$e1");
  run(first, "end a -> pending");
  caller_release(team);
}

static void another_engine_finishes_an_interrupted_change(void **state) {
  (void)state;
  create_one_run_in_each_shard();
  set_reachable(first, 1, false);
  run(first, "set_lane_state lane_id=q state=disabled -> !transport");
  script_close(first);
  first = NULL;
  run(second, "at 2000");
  run(second, "tick");
  run(second, CLAIM "-> none");
  run(second, "set_lane_state lane_id=q state=active -> set");
  run(second, "repeat 3 " CLAIM "-> claimed");
}

/* ---- a failover of home that loses a change ---- */

static struct engine *engine_of(uint32_t member) {
  return shards_member(script_engine(first), member);
}

static const void *load_row(struct engine *e, enum record_kind kind, const void *key,
                            struct arena *arena) {
  struct record_get get = {.kind = kind, .key = key};
  struct read_loads loads = {.gets = &get, .get_count = 1};
  struct ff_error error;
  int64_t now;
  assert_int_equal(reader_fetch(e, &loads, arena, &now, &error), FF_OK);
  assert_non_null(get.record);
  return get.record;
}

static struct ff_str read_home_stamps(struct arena *arena) {
  struct setting key = {.name = TEXT_LIT(DEFINITION_STAMPS_SETTING)};
  const struct setting *row = load_row(engine_of(HOME), RECORD_KIND_setting, &key, arena);
  return row->value;
}

/* Bypasses the router, so no shard gets a copy yet. */
static void set_state_at_home(const char *queue, const char *state) {
  struct ff_set_lane_state_args args = {
      .size = sizeof args, .lane_id = ff_text(queue), .state = ff_text(state)};
  struct ff_set_lane_state_result result;
  struct ff_error error;
  if (engine_call(engine_of(HOME), OP_set_lane_state, &args, &result, &error) != FF_OK)
    fail_msg("%s: %s", state, error.detail);
  values_free(result.memory);
}

static enum ff_rc disable_queue_before_read(void *reads_left, struct ff_error *error) {
  (void)error;
  if (!(*(int *)reads_left)--) set_state_at_home("q", "disabled");
  return FF_OK;
}

static void copy_a_change_that_home_then_loses(int reads_before_change) {
  struct memory_store *home = (void *)engine_of(HOME)->store;
  struct copy_definitions_args rollback = {0};
  struct copy_definitions_result result;
  struct ff_error error;
  struct arena arena;
  arena_init(&arena);
  create_one_run_in_each_shard();
  run(first, "register_lane lane_id=q");
  run(first, "register_lane lane_id=other");
  set_state_at_home("other", "paused");
  rollback.new_stamps = read_home_stamps(&arena);

  home->faults.before_fetch = disable_queue_before_read;
  home->faults.user = &reads_before_change;
  assert_int_equal(shard_copy_definitions(executor_of(engine_of(1))->shard, &error), FF_OK);
  home->faults.before_fetch = NULL;
  const struct lane *copied =
      load_row(engine_of(1), RECORD_KIND_lane, &(struct lane){.lane_id = TEXT_LIT("q")}, &arena);
  assert_int_equal(copied->lane_state, FF_lane_state_disabled);

  set_state_at_home("q", "active");
  rollback.old_stamps = read_home_stamps(&arena);
  assert_int_equal(run_step(engine_of(HOME), OP_copy_definitions, &rollback, &result, &error),
                   FF_OK);
  assert_true(result.is_applied);
  arena_fini(&arena);
  run(first, "at 2000");
  run(first, "tick");
  run(first, "repeat 3 " CLAIM "-> claimed");
}

static void shards_drop_a_change_that_home_has_lost(void **state) {
  (void)state;
  copy_a_change_that_home_then_loses(0);
}

static void shards_drop_a_lost_change_that_was_newer_than_the_stamps(void **state) {
  (void)state;
  copy_a_change_that_home_then_loses(1);
}

/* ---- concurrent changes ---- */

struct rival {
  bool is_copying;
  int changes;
};

static enum ff_rc change_and_copy_before_read(void *user, struct ff_error *error) {
  struct rival *rival = user;
  if (rival->is_copying) return FF_OK;
  rival->is_copying = true;
  set_state_at_home("other", rival->changes++ % 2 ? "active" : "paused");
  assert_int_equal(shard_copy_definitions(executor_of(engine_of(1))->shard, error), FF_OK);
  rival->is_copying = false;
  return FF_OK;
}

static void a_copy_succeeds_if_other_copies_keep_overtaking_it(void **state) {
  (void)state;
  struct memory_store *home = (void *)engine_of(HOME)->store;
  struct rival rival = {0};
  struct ff_error error;
  struct arena arena;
  run(first, "register_lane lane_id=q");
  run(first, "register_lane lane_id=other");
  set_state_at_home("q", "disabled");
  home->faults.before_fetch = change_and_copy_before_read;
  home->faults.user = &rival;
  enum ff_rc rc = shard_copy_definitions(executor_of(engine_of(1))->shard, &error);
  home->faults.before_fetch = NULL;
  assert_int_equal(rc, FF_OK);
  assert_true(rival.changes > 1);
  arena_init(&arena);
  const struct lane *copied =
      load_row(engine_of(1), RECORD_KIND_lane, &(struct lane){.lane_id = TEXT_LIT("q")}, &arena);
  assert_int_equal(copied->lane_state, FF_lane_state_disabled);
  arena_fini(&arena);
}

/* ---- a key of a queue after a move ---- */

#define SUBMIT_MOVED "submit lane_id=q idempotency_key=moved "

/* On an ordinary store, the run and its key are in the queue's partition. */
static void create_moved_run(const char *policy) {
  const struct op_config *config = engine_config(script_engine(first));
  struct idempotency key = {.partition = partition_of_lane(TEXT_LIT("q"), config->flow_partitions),
                            .namespace_ = TEXT_LIT(""),
                            .idempotency_key = TEXT_LIT("moved")};
  struct reshard reshard = {.shards = SHARDS, .partitions = config->flow_partitions};
  uint32_t of_run = key.partition % SHARDS;
  uint32_t of_key = key_partition(key.idempotency_key, config) % SHARDS;
  struct ff_error error;
  struct arena arena;
  arena_init(&arena);
  assert_int_not_equal(of_run, of_key);
  run(first, arena_printf(&arena, "exec moved %u 1", key.partition).ptr);
  const char *create = "create_execution execution_id=$moved lane_id=q idempotency_key=moved";
  run(first, arena_printf(&arena, "%s %s -> created", create, policy).ptr);
  const void *row = load_row(engine_of(of_run), RECORD_KIND_idempotency, &key, &arena);
  row = reshard_convert(&reshard, of_key, RECORD_KIND_idempotency, row, &arena);
  struct store_session *writer = executor_of(engine_of(of_key))->slots.batches[0].writer;
  assert_int_equal(copy_insert(writer, RECORD_KIND_idempotency, &row, 1, &error), FF_OK);
  arena_fini(&arena);
  run(first, SUBMIT_MOVED "-> duplicate execution_id=$moved");
}

static void sweep_at(const char *time_step) {
  run(first, time_step);
  run(first, "run_scanner name=dedup_sweep");
}

static void a_moved_key_holds_until_its_run_has_finished(void **state) {
  (void)state;
  create_moved_run("");
  run(first, "at 90000000"); /* 25 hours */
  run(first, SUBMIT_MOVED "-> duplicate execution_id=$moved");
  sweep_at("at 90000000");
  sweep_at("at 90060000");
  run(first, SUBMIT_MOVED "-> duplicate execution_id=$moved");
  run(first, "cancel_execution execution_id=$moved reason=done -> cancelled");
  sweep_at("at 90120000");
  run(first, SUBMIT_MOVED "-> created");
}

static enum ff_rc fail_after_batch(void *user, struct ff_error *error) {
  const struct op_config *config = engine_config(script_engine(first));
  uint32_t of_run = partition_of_lane(TEXT_LIT("q"), config->flow_partitions) % SHARDS;
  return count_batches(of_run) > ((uint64_t *)user)[of_run] ? fail_to_connect(NULL, error) : FF_OK;
}

static void an_interrupted_replacement_asks_for_a_repeat(void **state) {
  uint32_t of_key = key_partition(TEXT_LIT("moved"), engine_config(script_engine(first))) % SHARDS;
  struct memory_store *store = (void *)engine_of(of_key)->store;
  (void)state;
  create_moved_run("");
  uint64_t batches[SHARDS] = {count_batches(0), count_batches(1), count_batches(2)};
  store->faults.user = batches;
  store->faults.before_apply = fail_after_batch;
  run(first, SUBMIT_MOVED "on_conflict=replace -> !transport ~ cancelled without a replacement");
  set_reachable(first, of_key, true);
  store->faults.user = NULL;
  run(first, "describe_execution execution_id=$moved -> execution.public_state=cancelled");
  run(second, SUBMIT_MOVED "on_conflict=replace -> created");
}

static void a_recovered_shard_reports_the_failure(void **state) {
  struct ff_error error;
  (void)state;
  assert_int_equal(shard_error(executor_of(engine_of(0))->shard, &error), FF_TRANSPORT);
  assert_non_null(strstr(error.detail, "was unavailable"));
}

static void a_moved_key_with_its_own_window_expires(void **state) {
  (void)state;
  create_moved_run("policy={\"dedup_window_ms\":1000}");
  sweep_at("at 1000");
  sweep_at("at 61000");
  run(first, SUBMIT_MOVED "-> created");
}

/* ---- conflicts between exchanges ---- */

static enum store_outcome inject_conflict(void *user, const struct store_group *group,
                                          bool *applies) {
  int *remaining = user;
  (void)group;
  *applies = (*remaining)-- <= 0;
  return *applies ? STORE_APPLIED : STORE_CONFLICT;
}

/* The first exchange of a store starts an audit, in which every engine writes the same record. */
static void an_exchange_survives_repeated_conflicts_at_home(void **state) {
  struct memory_store *home = (void *)engine_of(HOME)->store;
  static int conflicts = 10;
  (void)state;
  run(first, "set_limit limit=gpu running=1");
  run(first, "submit lane_id=q limits=gpu");
  run(first, "tick");
  home->faults.group = inject_conflict;
  home->faults.user = &conflicts;
  run(first, CLAIM "-> claimed");
  assert_true(conflicts < 0);
}

/* ---- unreachable members ---- */

static void work_continues_without_one_shard(void **state) {
  (void)state;
  run(first, "create_execution execution_id=$e1 lane_id=q");
  run(first, CLAIM "-> claimed");
  run(first, "save h = task.handle");
  run(first, "let done = [{\"type\":\"finish\",\"handle\":$h}]");
  set_reachable(first, 1, false);
  run(first, CLAIM "request_id=r -> none");
  run(first, "ping -> ok");
  run(first, REGISTER "-> registered");
  run(first, "repeat 6 submit lane_id=q -> created");
  run(first, "repeat 5 " CLAIM "request_id=r$i -> claimed");
  run(first,
      "create_executions items=[{\"execution_id\":\"$e1\"},{\"execution_id\":\"$e2\"}] -> "
      "slots.0.error~transport slots.1.outcome=created");
  run(first, "renew_worker worker_instance_id=w leases=[{\"handle\":$h}] -> refreshed -lost");
  run(first, "apply_commands commands=$done -> results.0.error~transport");
  run(first, "at 5000");
  run(first, "tick");
  run(first, "renew_worker worker_instance_id=w leases=[{\"handle\":$h}] -> lost.count=1");
  run(first, "apply_commands commands=$done max=1 lane_ids=q" WORKER
             "-> claimed results.0.lease_lost=true");
  run(first, "begin a " CLAIM "max_wait_ms=30000");
  run(second, "exec late 1 2");
  run(second, "create_execution execution_id=$late lane_id=q");
  run(first, "end a -> pending");
  set_reachable(first, 1, true);
  run(first, "at 5200");
  run(first, "end a -> task.execution_id~{fp:1}");
}

static void blocking_calls_wait_for_a_slow_shard(void **state) {
  struct shard_health *health = &executor_of(engine_of(1))->shard->health;
  (void)state;
  run(first, "create_execution execution_id=$e1 lane_id=q");
  run(first, CLAIM "-> claimed");
  run(first, "save h = task.handle");
  health->state = SHARD_SILENT;
  health->unhealthy_since = health->down_since = engine_now(engine_of(1));
  run(first, "repeat 9 submit request_id=01900000-0000-7000-8000-00000000000$i -> created");
  run(first, "watch_runs runs=[{\"handle\":$h}]");
  run(first, "apply_commands commands=[{\"type\":\"finish\",\"handle\":$h}] -> -results.0.error");
}

static int64_t topic_position(uint32_t member, struct uuid topic) {
  struct event_topic key = event_topic_key(engine_config(engine_of(member)), topic);
  struct arena arena;
  arena_init(&arena);
  const struct event_topic *row =
      load_row(engine_of(member), RECORD_KIND_event_topic, &key, &arena);
  int64_t position = row->position;
  arena_fini(&arena);
  return position;
}

static void relays_are_not_copied_again_while_a_shard_is_down(void **state) {
  const struct op_config *config = engine_config(script_engine(first));
  struct arena arena;
  (void)state;
  arena_init(&arena);
  struct uuid topic = event_topic_id(&arena, TEXT_LIT("news"), TEXT_LIT("bob"));
  uint32_t origin = event_topic_key(config, topic).partition % SHARDS;
  uint32_t healthy = (origin + 1) % SHARDS, down = (origin + 2) % SHARDS;
  arena_fini(&arena);
  set_reachable(first, down, false);
  run(first, "repeat 150 publish_event name=news subject=bob");
  run(first, "at 2000");
  run(first, "tick");
  assert_int_equal(topic_position(healthy, topic), topic_position(origin, topic));
  uint64_t before = count_batches(healthy);
  run(first, "at 4000");
  run(first, "tick");
  assert_int_equal(count_batches(healthy), before);
  set_reachable(first, down, true);
  run(first, "at 6000");
  run(first, "tick");
  run(first, "at 8000");
  run(first, "tick");
  assert_int_equal(topic_position(down, topic), topic_position(origin, topic));
}

static void work_continues_without_home(void **state) {
  (void)state;
  run(first, REGISTER "-> registered");
  set_reachable(first, HOME, false);
  create_one_run_in_each_shard();
  run(first, "repeat 3 " CLAIM "-> claimed");
  run(first, "renew_worker worker_instance_id=w -> refreshed");
  run(first, "set_lane_state lane_id=q state=paused -> !transport");
}

static void leases_survive_an_outage_of_all_shards(void **state) {
  (void)state;
  run(first, "create_execution execution_id=$e1 lane_id=q");
  run(first, CLAIM "-> claimed");
  run(first, "save h = task.handle");
  for (uint32_t i = 0; i < SHARDS; i++) set_reachable(first, i, false);
  run(first, "repeat 2 " CLAIM "-> !transport");
  run(first, "renew_worker worker_instance_id=w -> !transport");
  run(first, "ping -> !transport");
  run(first, "at 9000");
  set_reachable(first, 0, true);
  run(first, "tick");
  run(first, "renew_worker worker_instance_id=w leases=[{\"handle\":$h}] -> -lost");
}

/* ---- with threads ---- */

enum { THREADS = 4, RUNS = 200 };
static _Atomic int completions;

/* Returns when the engine closes, which also ends its wait. */
static void *work(void *engine) {
  struct ff_claim_args claim = {.lane_id = TEXT_LIT("default"),
                                .worker_id = TEXT_LIT("w"),
                                .worker_instance_id = TEXT_LIT("w"),
                                .lease_ttl_ms = 3600000,
                                .max_wait_ms = 30000};
  struct ff_claim_result claimed;
  struct ff_complete_result completed;
  while (engine_call(engine, OP_claim, &claim, &claimed, NULL) == FF_OK) {
    struct ff_complete_args complete = {.handle = claimed.handle};
    if (claimed.outcome != FF_outcome_claimed) continue;
    completions += engine_call(engine, OP_complete, &complete, &completed, NULL) == FF_OK;
  }
  return NULL;
}

static void blocking_callers_complete_each_run_once(void **state) {
  struct engine *engine;
  pthread_t threads[THREADS];
  struct ff_submit_result runs[RUNS];
  (void)state;
  assert_int_equal(engine_open(TEXT_LIT(URL), &(struct engine_options){0}, &engine, NULL), FF_OK);
  for (int i = 0; i < THREADS; i++) pthread_create(&threads[i], NULL, work, engine);
  for (int i = 0; i < RUNS; i++)
    assert_int_equal(engine_call(engine, OP_submit, FF_WITH(submit), &runs[i], NULL), FF_OK);
  for (int i = 0; i < RUNS; i++) {
    struct ff_wait_execution_args wait = {.execution_id = ff_text(runs[i].execution_id.text),
                                          .timeout_ms = 3600000};
    struct ff_wait_execution_result result;
    assert_int_equal(engine_call(engine, OP_wait_execution, &wait, &result, NULL), FF_OK);
    assert_int_equal(result.execution.public_state, FF_public_state_completed);
    values_free(result.memory);
  }
  assert_true(engine_quiesce(engine, 3600000));
  for (int i = 0; i < THREADS; i++) pthread_join(threads[i], NULL);
  engine_close(engine);
  assert_int_equal(completions, RUNS);
}

#define WITH_ENGINES(test) cmocka_unit_test_setup_teardown(test, open_engines, close_engines)

int main(void) {
  const struct CMUnitTest tests[] = {
      WITH_ENGINES(the_number_of_shards_is_fixed),
      WITH_ENGINES(one_queue_spreads_and_repeats_are_recognized),
      WITH_ENGINES(the_runs_of_a_small_limit_stay_in_one_shard),
      WITH_ENGINES(another_engine_repeats_a_claim),
      WITH_ENGINES(a_waiting_claim_is_filled_once),
      WITH_ENGINES(claims_skip_the_shards_that_were_empty),
      WITH_ENGINES(a_limited_claim_does_not_hide_work_from_others),
      WITH_ENGINES(another_engine_finishes_an_interrupted_change),
      WITH_ENGINES(shards_drop_a_change_that_home_has_lost),
      WITH_ENGINES(shards_drop_a_lost_change_that_was_newer_than_the_stamps),
      WITH_ENGINES(a_copy_succeeds_if_other_copies_keep_overtaking_it),
      WITH_ENGINES(a_moved_key_holds_until_its_run_has_finished),
      WITH_ENGINES(an_interrupted_replacement_asks_for_a_repeat),
      WITH_ENGINES(a_recovered_shard_reports_the_failure),
      WITH_ENGINES(a_moved_key_with_its_own_window_expires),
      WITH_ENGINES(an_exchange_survives_repeated_conflicts_at_home),
      WITH_ENGINES(work_continues_without_one_shard),
      WITH_ENGINES(blocking_calls_wait_for_a_slow_shard),
      WITH_ENGINES(relays_are_not_copied_again_while_a_shard_is_down),
      WITH_ENGINES(work_continues_without_home),
      WITH_ENGINES(leases_survive_an_outage_of_all_shards),
      cmocka_unit_test(blocking_callers_complete_each_run_once),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
