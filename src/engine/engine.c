/*
 * Opening and closing an engine, hand-driven steps.
 *
 * Calls enter in executor/entry.c. The work is in batch.c, call.c, read.c, wait.c, scan.c and service.c.
 */
#include "engine/background/duties.h"
#include "engine/background/scan.h"
#include "engine/background/scan_retention.h"
#include "engine/background/service.h"
#include "engine/background/time.h"
#include "engine/boot.h"
#include "engine/common/clock.h"
#include "engine/common/log.h"
#include "engine/executor/claim_history.h"
#include "engine/executor/entry.h"
#include "engine/executor/executor.h"
#include "engine/executor/gate.h"
#include "engine/executor/internal.h"
#include "engine/executor/prefetch.h"
#include "engine/executor/read.h"
#include "engine/executor/service_calls.h"
#include "engine/executor/settings.h"
#include "engine/executor/state.h"
#include "engine/executor/stats.h"
#include "engine/executor/test_clock.h"
#include "engine/executor/lanes.h"
#include "engine/executor/warm_up.h"
#include "engine/migrate/raise.h"
#include "engine/search/search.h"
#include "engine/executor/secret.h"
#include "store/calls.h"
#include "store/mark.h"
#include "store/shard_layout.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* ---- modules ---- */

#define X(name) extern const struct module name##_module;
ENGINE_MODULES(X)
#undef X

static void *new_state(const struct module *module) {
  void *state = heap_zalloc(module->state_size);
  if (module->init) module->init(state);
  return state;
}

static void free_state(const struct module *module, void *state) {
  if (module->fini) module->fini(state);
  free(state);
}

static void create_modules(struct modules *modules) {
#define X(name) modules->name = new_state(&name##_module);
  ENGINE_MODULES(X)
#undef X
}

static void free_modules(struct modules *modules) {
#define X(name) free_state(&name##_module, modules->name);
  ENGINE_MODULES(X)
#undef X
}

/* ---- opening ---- */

/* PT-3, PT-4: how many partitions each family has. */
struct partition_count {
  const char *setting, *variable;
  size_t offset; /* in op_config */
  uint32_t usual;
};
static const struct partition_count partition_counts[] = {
    {"num_flow_partitions", "FF_FLOW_PARTITIONS", offsetof(struct op_config, flow_partitions), 256},
    {"num_budget_partitions", "FF_BUDGET_PARTITIONS", offsetof(struct op_config, budget_partitions),
     32},
    {"num_quota_partitions", "FF_QUOTA_PARTITIONS", offsetof(struct op_config, quota_partitions),
     32}};

static uint32_t *count_of(struct engine *e, const struct partition_count *c) {
  return (uint32_t *)(void *)((uint8_t *)&e->config + c->offset);
}

static enum ff_rc environment_number(const char *name, int64_t min, int64_t max, int64_t *value,
                                     struct ff_error *error) {
  const char *text = getenv(name);
  int64_t parsed;
  if (!text || !*text) return FF_OK;
  if (!parse_i64(ff_text(text), &parsed) || parsed < min || parsed > max)
    return error_field(error, FF_CODE_config, name,
                       "must be an integer from %lld to %lld, got \"%.64s\"", (long long)min,
                       (long long)max, text);
  *value = parsed;
  return FF_OK;
}

/* A partition count stays 0 when nobody asks for one. */
static enum ff_rc config_make(struct engine *e, struct ff_error *error) {
  struct ff_open_options *o = &e->options.open;
  int64_t partitions = o->flow_partitions;
  if (!o->flow_partitions)
    TRY(environment_number(partition_counts[0].variable, 1, 65535, &partitions, error));
  if (partitions > 65535)
    return error_field(error, FF_CODE_config, "flow_partitions",
                       "must be from 1 to 65535, got %lld", (long long)partitions);
  int64_t counts[ARRAY_LEN(partition_counts)] = {partitions};
  for (size_t i = 1; i < ARRAY_LEN(partition_counts); i++)
    TRY(environment_number(partition_counts[i].variable, 1, 65535, &counts[i], error));
  if (o->inbox_limit == 0) o->inbox_limit = 65536;
  if (o->batch_limit == 0) o->batch_limit = 1024;
  if (o->async_limit == 0) o->async_limit = 65536;
  if (o->async_bytes_limit == 0) o->async_bytes_limit = 256u << 20;
  e->config = (struct op_config){.backend = e->store->traits.backend,
                                 .rivals = e->store->traits.shared ||
                                           e->store->traits.writers > 1,
                                 .flow_partitions = (uint32_t)counts[0],
                                 .budget_partitions = (uint32_t)counts[1],
                                 .quota_partitions = (uint32_t)counts[2],
                                 .shard_count = e->config.shard_count,
                                 .shard_index = e->config.shard_index,
                                 .inline_bytes = 256,
                                 .raised_format = &e->store->traits.raised_format,
                                 .ordinary_rows = e->store->traits.ordinary_rows};
  e->config.max_input_payload_bytes = o->max_payload_bytes ? o->max_payload_bytes : 16u << 20;
  e->config.max_result_payload_bytes = e->config.max_input_payload_bytes;
  if (o->cascade_steps == 0) o->cascade_steps = 256;
  if (o->cascade_steps < 16 || o->cascade_steps > 4096)
    return error_field(error, FF_CODE_config, "cascade_steps", "must be from 16 to 4096, got %u",
                       o->cascade_steps);
  e->config.cascade_steps = o->cascade_steps;
  TRY(gate_configure(e, error));
  TRY(intervals_read(e, error));
  return settings_configure(e, error);
}

static enum ff_rc stored_partitions(struct engine *e, struct arena *arena, const char *setting,
                                    uint64_t *count, struct ff_error *error) {
  struct setting key = {.name = ff_text(setting)};
  struct record_get get = {RECORD_KIND_setting, &key, NULL};
  *count = 0;
  enum ff_rc rc = prefetch_get(e, &get, arena, error);
  if (rc == FF_OK && get.unreadable) {
    if (error) *error = *get.unreadable;
    rc = get.unreadable->rc;
  }
  if (rc != FF_OK || !get.record) return rc;
  struct ff_str value = ((const struct setting *)get.record)->value;
  if (parse_u64(value, count) && *count >= 1 && *count <= 65535) return FF_OK;
  return error_field(error, FF_CODE_corruption, "value",
                     "setting: value: the stored partition count is invalid");
}

/* Who asks for no count gets the stored one. A reader has nothing to store and compares here. */
static enum ff_rc settle_count(struct engine *e, const struct partition_count *c, bool compare,
                               struct ff_error *error) {
  struct arena arena;
  uint64_t stored;
  arena_init(&arena);
  enum ff_rc rc = stored_partitions(e, &arena, c->setting, &stored, error);
  arena_fini(&arena);
  if (rc != FF_OK) return rc;
  uint32_t *wanted = count_of(e, c);
  if (compare && *wanted && stored && *wanted != stored)
    return error_set(error, FF_CODE_corruption,
                     "partition_mismatch: %s: stored=%u, config=%u; this setting cannot change "
                     "after the store is created, so leave it unset", c->setting, (unsigned)stored,
                     *wanted);
  if (!*wanted) *wanted = stored ? (uint32_t)stored : c->usual;
  return FF_OK;
}

enum ff_rc settle_partitions(struct engine *e, bool compare, struct ff_error *error) {
  for (size_t i = 0; i < ARRAY_LEN(partition_counts); i++)
    TRY(settle_count(e, &partition_counts[i], compare, error));
  return FF_OK;
}

/* Stored at first boot, compared at every boot. */
static enum ff_rc check_deployment(struct engine *e, struct ff_error *error) {
  char values[ARRAY_LEN(partition_counts)][16];
  struct check_setting_args args[ARRAY_LEN(partition_counts)];
  struct call call = {.op = OP_prepare};
  bool is_stored = true;
  for (size_t i = 0; i < ARRAY_LEN(partition_counts); i++) {
    const struct partition_count *c = &partition_counts[i];
    snprintf(values[i], sizeof values[i], "%u", *count_of(e, c));
    args[i] = (struct check_setting_args){sizeof args[i], ff_text(c->setting), ff_text(values[i])};
    is_stored = is_stored && prefetch_makes_redundant(e, OP_check_setting, &args[i]);
  }
  if (is_stored) return FF_OK;
  arena_init(&call.arena);
  call_reserve(&call, ARRAY_LEN(partition_counts));
  for (size_t i = 0; i < ARRAY_LEN(partition_counts); i++)
    call_request(e, &call, OP_check_setting, &args[i]);
  enum ff_rc rc = internal_run(e, &call, error);
  size_t checked = rc == FF_OK ? ARRAY_LEN(partition_counts) : 0;
  for (size_t i = 0; i < checked; i++) { /* an error has room for one, the log for the others (B-5) */
    const struct request *r = &call.requests[i];
    if (r->rc == FF_OK) continue;
    if (rc != FF_OK) engine_log(e, FF_LOG_ERROR, "%s", r->error.detail);
    else if (error) *error = r->error;
    rc = r->rc;
  }
  arena_fini(&call.arena);
  return rc;
}

/* A store that is being moved, has moved or is not whole yet takes no engine. Looked at behind the
 * opening of the writer sessions: a move that begins later finds them. */
static enum ff_rc check_marks(struct engine *e, struct ff_error *error) {
  struct store_session *session;
  if (prefetch_lacks_setting(e, mark_names[MARK_SOURCE]) &&
      prefetch_lacks_setting(e, mark_names[MARK_TARGET]))
    return FF_OK;
  TRY(reader_take(e, &session, error));
  enum ff_rc rc = mark_check(session, error);
  reader_give(e, session);
  return rc;
}

static void warn(void *user, const char *text) { engine_log(user, FF_LOG_WARN, "%s", text); }

enum ff_rc engine_open_store(struct engine *e, struct ff_str url, struct ff_error *error) {
  struct executor *executor = executor_of(e);
  if (!executor->owner) TRY(test_clock_open(e, url, error));
  struct store_options so = {.clock_ms = e->options.open.clock_ms,
                             .clock_user = e->options.open.clock_user,
                             .boot_ms = e->options.boot_ms,
                             .faults = e->options.faults,
                             .dev_mode = e->options.open.dev_mode,
                             .upgrades = e->options.open.upgrade,
                             .keeps_schema = e->options.open.keep_schema,
                             .shard_count = e->config.shard_count,
                             .shard_index = e->config.shard_index,
                             .warn = warn,
                             .warn_user = e};
  TRY(store_open(url, &so, &e->store, error));
  if (e->clock) e->store->traits.shared = false; /* others would not have the clock */
  e->is_remote = e->store->traits.remote && !e->options.manual && !e->clock;
  TRY(config_make(e, error));
  e->config.has_test_clock = e->clock != NULL;
  if (!e->store->traits.remote || e->clock) e->config.newest_event = &executor->newest_event;
  return FF_OK;
}

static void declare_boot_rows(struct declare *d, const void *args, const void *prep) {
  const char *const names[] = {partition_counts[0].setting, partition_counts[1].setting,
                               partition_counts[2].setting, mark_names[MARK_SOURCE],
                               mark_names[MARK_TARGET],     SHARD_LAYOUT_SETTING,
                               ROWS_CONVERTED_SETTING};
  (void)args, (void)prep;
  for (size_t i = 0; i < ARRAY_LEN(names); i++)
    declare_get(d, RECORD_KIND_setting, &(struct setting){.name = ff_text(names[i])});
  lanes_declare_seeds(d);
}

static enum ff_rc read_store_state(struct engine *e, bool reads_only, struct ff_error *error) {
  if (e->is_remote && !executor_of(e)->owner)
    TRY(prefetch_begin(e, &(struct op_code){.declare = declare_boot_rows}, error));
  TRY(settle_partitions(e, reads_only, error));
  return time_open(e, error);
}

/* The prefetch includes the marks, so a network store opens its writers first. */
enum ff_rc engine_open_sessions(struct engine *e, struct ff_str url, struct ff_error *error) {
  bool reads_only = engine_url_says(url, "mode=ro");
  if (!reads_only && e->is_remote) TRY(warm_up_open_writers(e, error));
  struct batch *slot = warm_up_borrow_writer(e);
  enum ff_rc rc = read_store_state(e, reads_only, error);
  warm_up_return_writer(slot);
  TRY(rc);
  if (!reads_only && !e->is_remote) TRY(warm_up_open_writers(e, error));
  TRY(search_configure(e, url, error));
  TRY(check_marks(e, error));
  e->due->scanners_started = !reads_only && !e->options.open.no_scanners;
  return FF_OK;
}

enum ff_rc engine_check_deployment(struct engine *e, struct ff_error *error) {
  return e->is_writable ? check_deployment(e, error) : FF_OK;
}

enum ff_rc engine_seed(struct engine *e, struct ff_error *error) {
  if (!e->is_writable) return FF_OK;
  TRY(secret_seed(e, error));
  return lanes_seed(e, error);
}

/* The first cycle finds the work that became due while no scanner ran. Any thread. */
static void schedule_first_scans(struct engine *e) {
  struct due_times *d = e->due;
  atomic_store(&d->next_due, 0);
  atomic_store(&d->next_unblock, engine_scans(e, SCANNER_UNBLOCK) ? 0 : INT64_MAX);
  if (d->scanners_started && (d->scanning & SCANNERS_CASCADE)) atomic_store(&d->flow_work, true);
  atomic_store(&d->next_cancel, 0);
  atomic_store(&d->next_schedule, engine_scans(e, SCANNER_SCHEDULES) ? 0 : INT64_MAX);
  atomic_store(&d->next_event, engine_scans(e, SCANNER_EVENTS) ? 0 : INT64_MAX);
  d->next_sweep = store_now(e) + interval_shortest_ms(e, SCANNERS_SWEEP, SWEEP_MS);
  if (d->scanners_started && !config_is_shard(&e->config)) intervals_warn(e);
}

enum ff_rc engine_start(struct engine *e, struct ff_error *error) {
  prefetch_end(e);
  TRY(warm_up_start(e, error));
  if (!e->is_writable) return e->options.manual ? FF_OK : service_start(e, error);
  e->due->next_poll = store_now(e) + interval_shortest_ms(e, UINT32_MAX, POLL_MS);
  scan_retention_start(e);
  schedule_first_scans(e);
  if (e->options.manual) return FF_OK;
  TRY(service_start(e, error));
  if (!executor_of(e)->owner) search_start(e);
  return FF_OK;
}

void member_start_scanners(struct engine *member) {
  member->due->scanners_started = true;
  schedule_first_scans(member);
  settings_follow_soon(member);
  duties_wake(member);
  if (executor_of(member)->owner)
    executor_of(member)->owner->scanners_started(executor_of(member)->shard);
}

static bool start_scanners(struct engine *e) {
  warm_up_now(e);
  if (atomic_exchange(&e->due->scanners_started, true)) return false;
  member_start_scanners(e);
  return true;
}

/* ---- closing ---- */

static void end_waits(struct engine *e) {
  claims_retry_all(e);
  watches_wake_all(e);
}

/* Calls or threads inside, or a slot taken by the service thread. */
static bool busy(const struct engine *e) {
  return e->gate.calls || !slots_all_free(&executor_of(e)->slots);
}

static bool quiesce(struct engine *e, int64_t grace_ms) {
  int64_t until = clock_monotonic_us() / 1000 + grace_ms;
  struct park pause = {0};
  engine_lock(e);
  e->gate.closing = true;
  end_waits(e);
  /* Who leads may have been answered already and still be at work. */
  while (busy(e) && clock_monotonic_us() / 1000 < until) {
    engine_unlock(e);
    service_wake(e);
    (void)park_wait(&pause, 1000);
    engine_lock(e);
    end_waits(e);
  }
  bool done = !busy(e);
  engine_unlock(e);
  return done;
}

/* Of a manual engine, which may be dropped in the middle like a process that dies: nothing is
 * applied, nobody is answered. */
static void drop_calls(struct call_list *list) {
  while (list->first) {
    struct call *c = list->first;
    list_remove(list, c);
    call_drop_kept(c);
    call_free_async(c);
  }
}

static void close_engine(struct engine *e) {
  struct executor *executor = executor_of(e);
  raise_stop(e);
  if (executor->service.started) (void)engine_quiesce(e, INT64_MAX / 4096);
  service_stop(e);
  if (!e->options.manual) stats_write_at_close(e);
  search_stop(e);
  if (e->store) {
    if (executor->listening) e->store->vtable->unlisten(e->store, e);
    for (uint32_t i = 0; i < executor->readers.idle; i++)
      e->store->vtable->session_close(executor->readers.sessions[i].session);
    for (uint32_t i = 0; i < executor->slots.count; i++)
      e->store->vtable->session_close(executor->slots.batches[i].writer);
    store_close(e->store);
  }
  struct call_list *lists[] = {&executor->service.deferred, &executor->queue.calls,
                               &executor->slots.batches[0].calls, &executor->waiters.claims,
                               &executor->service.answered};
  queue_settle(&executor->queue);
  for (size_t i = 0; i < ARRAY_LEN(lists); i++) drop_calls(lists[i]);
  watches_drop(e, drop_calls);
  claim_history_free(executor->claim_history);
  free_modules(modules_of(e));
  test_clock_close(e);
  for (uint32_t i = 0; i < SLOTS_MAX; i++) arena_fini(&executor->slots.batches[i].arena);
  pthread_mutex_destroy(&executor->queue.lock);
  pthread_mutex_destroy(&executor->lock);
  pthread_mutex_destroy(&executor->readers.lock);
  pthread_cond_destroy(&executor->readers.free);
  engine_base_fini(e);
  free(e);
}

/* ---- hand-driven ---- */

static bool step(struct engine *e, int64_t now) {
  struct executor *executor = executor_of(e);
  struct batch *b = &executor->slots.batches[0];
  if (b->loaded) {
    batch_end(b);
    batch_announce(b);
    return true;
  }
  if (service_answer(e)) return true;
  if (e->store->time.boot_ms) time_keep(e);
  if (e->is_writable && batch_begin(b)) return true;
  uint32_t waiting = waiters_count(&executor->waiters);
  waiters_expire(e, now);
  if (waiters_count(&executor->waiters) != waiting) return true;
  if (atomic_exchange(&executor->service.hinted, false) && waiting) {
    claims_poll(e);
    watches_wake_all(e);
    return true;
  }
  return duties_run(e, now);
}

/* ---- creating ---- */

static const struct engine_vtable vtable = {
    .call = executor_call,
    .call_async = executor_call_async,
    .end_wait = waiters_end_for_user,
    .start_scanners = start_scanners,
    .quiesce = quiesce,
    .step = step,
    .close = close_engine,
};

struct engine *engine_new(const struct engine_options *options,
                          const struct composite *composites) {
  struct executor *executor = heap_zalloc(sizeof *executor);
  struct engine *e = &executor->base;
  engine_base_init(e, &vtable, options);
  e->counts = &executor->counts;
  e->due = &executor->due;
  e->due->local_runner = &executor->service.thread;
  e->due->remote_runner = &executor->service.scanner;
  e->due->next_due = e->due->next_stats = INT64_MAX;
  executor->composites = composites;
  pthread_mutex_init(&executor->queue.lock, NULL);
  pthread_mutex_init(&executor->lock, NULL);
  pthread_mutex_init(&executor->readers.lock, NULL);
  executor->claim_history = claim_history_new();
  pthread_cond_init(&executor->readers.free, NULL);
  for (uint32_t i = 0; i < SLOTS_MAX; i++) {
    executor->slots.batches[i].engine = e;
    arena_init(&executor->slots.batches[i].arena);
  }
  count_init();
  create_modules(modules_of(e));
  return e;
}
