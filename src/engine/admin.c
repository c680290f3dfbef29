/*
 * Process-local operations: what this instance is, how it is set, what its scanners and its
 * executor did.
 */
#include "engine/admin.h"

#include "engine/background/scan.h"
#include "engine/background/scan_flow.h"
#include "engine/background/scan_retention.h"
#include "engine/background/scan_schedule.h"
#include "engine/background/unblock.h"
#include "engine/common/clock.h"
#include "engine/common/counts.h"
#include "engine/common/due.h"
#include "engine/composite/cancel_flow.h"
#include "engine/composite/erase.h"
#include "engine/composite/event_delivery.h"
#include "engine/migrate/migrate.h"
#include "engine/migrate/raise.h"
#include "engine/executor/owner.h"
#include "engine/executor/read.h"
#include "engine/shards/health.h"
#include "store/calls.h"
#include "store/format.h"

#include <stdio.h>
#include <stdlib.h>

#define COMMITS_LOOK_MS 2000

static struct ff_str number(struct arena *a, uint64_t n) {
  return arena_printf(a, "%llu", (unsigned long long)n);
}

static enum ff_rc give(enum op_id op, const void *view, void *result, struct arena *arena) {
  values_deep_copy(op_infos[op].result, view, result, (struct ff_memory **)result);
  arena_fini(arena);
  return FF_OK;
}

/* CP-3: the flags in their order, true iff this build offers the operation of that name. */
static const char *const flags[] = {"cancel_execution",
                                    "change_priority",
                                    "replay_execution",
                                    "revoke_lease",
                                    "read_execution_state",
                                    "read_execution_info",
                                    "get_execution_result",
                                    "budget_admin",
                                    "quota_admin",
                                    "rotate_waitpoint_hmac_secret_all",
                                    "seed_waitpoint_hmac_secret",
                                    "list_pending_waitpoints",
                                    "cancel_flow_header",
                                    "cancel_flow_wait_timeout",
                                    "cancel_flow_wait_indefinite",
                                    "ack_cancel_member",
                                    "claim_for_worker",
                                    "issue_reclaim_grant",
                                    "prepare",
                                    "subscribe_lease_history",
                                    "subscribe_completion",
                                    "subscribe_signal_delivery",
                                    "subscribe_instance_tags",
                                    "stream_durable_summary",
                                    "stream_best_effort_live",
                                    "register_worker",
                                    "heartbeat_worker",
                                    "mark_worker_dead",
                                    "list_expired_leases",
                                    "list_workers",
                                    "release_admission",
                                    "read_quota_policy_limits",
                                    "block_execution_for_admission",
                                    "read_budget_usage_and_limits"};

/* Flags that are no operation are offered with one. */
static bool offered(const char *flag) {
  static const char *const others[][2] = {{"stream_durable_summary", "append_frame"},
                                          {"stream_best_effort_live", "append_frame"},
                                          {"cancel_flow_wait_timeout", "cancel_flow"},
                                          {"cancel_flow_wait_indefinite", "cancel_flow"},
                                          {"budget_admin", "create_budget"},
                                          {"quota_admin", "create_quota_policy"}};
  for (size_t i = 0; i < ARRAY_LEN(others); i++)
    if (strcmp(others[i][0], flag) == 0) flag = others[i][1];
  for (int i = 0; i < OP_COUNT; i++)
    if (strcmp(op_infos[i].name, flag) == 0) return true;
  return false;
}

enum ff_rc capabilities_run(struct engine *e, const void *args, void *result,
                            struct ff_error *error) {
  (void)args, (void)error;
  struct ff_pair pairs[ARRAY_LEN(flags)];
  struct arena arena;
  arena_init(&arena);
  for (size_t i = 0; i < ARRAY_LEN(flags); i++)
    pairs[i] = (struct ff_pair){ff_text(flags[i]),
                                offered(flags[i]) ? TEXT_LIT("true") : TEXT_LIT("false")};
  struct ff_capabilities_result view = {
      .family = ff_text(ff_word(FF_WORD_backend, (int)e->config.backend)),
      .version = TEXT_LIT(PROGRAM_VERSION),
      .stage = TEXT_LIT("E-shipped"),
      .store_format = (uint32_t)config_format(&e->config),
      .supports = {pairs, ARRAY_LEN(flags)}};
  if (e->store->traits.sql_schema) {
    view.sql_schema = ff_text(e->store->traits.sql_schema);
    view.database_id = ff_text(e->store->traits.database_id);
  }
  return give(OP_capabilities, &view, result, &arena);
}

enum ff_rc prepare_run(struct engine *e, const void *args, void *result, struct ff_error *error) {
  bool applied = false;
  (void)args;
  TRY(engine_check_writable(e, error));
  TRY(migrate_add_parts(e, &applied, error));
  TRY(migrate_raise_to_oldest(e, &applied, error));
  TRY(migrate_convert_rows(e, false, error));
  if (!config_is_shard(&e->config)) TRY(raise_if_due(e, &applied, error));
  struct arena arena;
  arena_init(&arena);
  struct ff_prepare_result view = {.outcome = applied ? FF_outcome_applied : FF_outcome_none};
  if (applied) view.description = TEXT_LIT("schema brought up to date");
  return give(OP_prepare, &view, result, &arena);
}

/* A question costs a connection to the store; many may ask. */
static enum ff_rc look_at_commits(struct engine *e, struct ff_error *error) {
  const char *reason;
  struct ff_error why = {0};
  int64_t now = engine_now(e);
  if (now < atomic_load(&e->due->next_commit_check)) return FF_OK;
  if (store_commit_wait(e->store, &reason, &why) != FF_OK) {
    const char *awaited = ff_error_context_get(&why, "waits_for");
    if (!awaited || strcmp(awaited, "persistence") != 0) return FF_OK; /* it has just answered */
    if (error) *error = why;
    return why.rc;
  }
  if (reason) {
    enum ff_rc rc = error_set(error, FF_CODE_unavailable, "%s", reason);
    error_context(error, "waits_for", "standby");
    return rc;
  }
  atomic_store(&e->due->next_commit_check, now + COMMITS_LOOK_MS);
  return FF_OK;
}

enum ff_rc ping_run(struct engine *e, const void *args, void *result, struct ff_error *error) {
  const struct ff_ping_args *a = args;
  TRY(read_call(e, OP_ping, args, result, error));
  return a->commits ? look_at_commits(e, error) : FF_OK;
}

static struct ff_pair setting_pair(enum store_setting setting, int64_t value, struct arena *arena) {
  return (struct ff_pair){ff_text(store_setting_infos[setting].row),
                          store_setting_format(setting, value, arena)};
}

enum ff_rc read_config_run(struct engine *e, const void *args, void *result,
                           struct ff_error *error) {
  (void)args, (void)error;
  struct arena arena;
  arena_init(&arena);
  struct ff_str unhealthy = shards_describe_unhealthy(e, &arena);
  const struct op_config *c = &e->config;
  const struct ff_pair pairs[] = {
      setting_pair(SETTING_AUDITS_SUBMISSIONS, c->audits_submissions, &arena),
      setting_pair(SETTING_AUDIT_RETENTION, c->audit_is_off ? 0 : c->audit_retention_ms, &arena),
      setting_pair(SETTING_RECLAIM_DELAY, c->auto_reclaim_delay_ms, &arena),
      {TEXT_LIT("backend"), ff_text(ff_word(FF_WORD_backend, (int)e->config.backend))},
      {TEXT_LIT("cascade_steps"), number(&arena, e->config.cascade_steps)},
      {TEXT_LIT("durability"), ff_text(e->store->traits.durability)},
      setting_pair(SETTING_EVENT_RETENTION, c->event_retention_ms, &arena),
      {TEXT_LIT("failed_retention_ms"),
       number(&arena, (uint64_t)config_failed_retention_ms(&e->config))},
      {TEXT_LIT("lanes"), ff_text(getenv("FF_LANES"))}, /* those it registers */
      setting_pair(SETTING_RENEWAL_EVENTS, c->lease_renewed_events, &arena),
      {TEXT_LIT("max_payload_bytes"), number(&arena, e->config.max_input_payload_bytes)},
      {TEXT_LIT("max_stream_ops"), number(&arena, e->options.open.max_stream_ops)},
      {TEXT_LIT("num_budget_partitions"), number(&arena, e->config.budget_partitions)},
      {TEXT_LIT("num_flow_partitions"), number(&arena, e->config.flow_partitions)},
      {TEXT_LIT("num_quota_partitions"), number(&arena, e->config.quota_partitions)},
      setting_pair(SETTING_RETENTION, c->retention_ms, &arena),
      {TEXT_LIT("schema_generation"),
       number(&arena, (uint64_t)e->store->traits.schema_generation)},
      {TEXT_LIT("schema_newest"),
       number(&arena, (uint64_t)e->store->traits.newest_generation)},
      {TEXT_LIT("schema_raised"), store_is_raised(e->store) ? TEXT_LIT("yes") : TEXT_LIT("no")},
      {TEXT_LIT("store_version"), ff_text(e->store->traits.version)},
      {TEXT_LIT("version"), TEXT_LIT(PROGRAM_VERSION)},
      {TEXT_LIT("unhealthy_shards"), unhealthy}}; /* omitted if there are none */
  struct ff_read_config_result view = {.config = {pairs, ARRAY_LEN(pairs) - !unhealthy.len}};
  return give(OP_read_config, &view, result, &arena);
}

enum ff_rc list_scanners_run(struct engine *e, const void *args, void *result,
                             struct ff_error *error) {
  (void)args, (void)error;
  struct ff_scanner items[SCANNER_COUNT];
  struct arena arena;
  arena_init(&arena);
  for (int i = 0; i < SCANNER_COUNT; i++) {
    struct scanner_stats *s = &e->counts->scanners[i];
    items[i] = (struct ff_scanner){.name = ff_text(scanner_infos[i].name),
                                   .interval_ms = (uint64_t)e->due->intervals_ms[i],
                                   .cycles = s->cycles,
                                   .processed = s->processed,
                                   .errors = s->errors,
                                   .last_started_at = s->last_started_at};
  }
  struct ff_list_scanners_result view = {.scanners = {items, SCANNER_COUNT}};
  return give(OP_list_scanners, &view, result, &arena);
}

enum ff_rc run_scanner_run(struct engine *e, const void *args, void *result,
                           struct ff_error *error) {
  const struct ff_run_scanner_args *a = args;
  struct ff_run_scanner_result *out = result;
  bool all = !text_nonempty(a->name);
  int which = -1;
  TRY(engine_check_writable(e, error));
  for (int i = 0; i < SCANNER_COUNT; i++)
    if (text_equal_c(a->name, scanner_infos[i].name)) which = i;
  if (!all && which < 0)
    return error_field(error, FF_CODE_invalid_input, "name", "unknown scanner \"" TEXT_FMT "\"",
                       TEXT_ARG(a->name));
  uint32_t asked = all ? e->due->scanning : SCANNER_BIT(which), run = e->due->scanning | asked;
  bool unblock = asked & SCANNER_BIT(SCANNER_UNBLOCK);
  bool cancels = asked & SCANNER_BIT(SCANNER_CANCELS);
  bool schedules = asked & SCANNER_BIT(SCANNER_SCHEDULES);
  bool sweep = which >= SCANNER_DEDUP && which <= SCANNER_WORKERS;
  bool due = !unblock && !cancels && !schedules && !sweep && which != SCANNER_EVENTS;
  int64_t now = store_now(e);
  if (asked & SCANNERS_CASCADE) atomic_store(&e->due->flow_work, true);
  if (all || due) out->processed += scan_due(e, run, now, true, &out->errors);
  if (which == SCANNER_DEPENDENCIES) out->processed += scan_untold_ends(e, &out->errors);
  if (which == SCANNER_PURGE) out->processed += scan_retention(e, now, &out->errors);
  if (which == SCANNER_PURGE) erasures_resume(e);
  if (cancels) out->processed += scan_cancels(e, true, now, &out->errors);
  if (schedules) out->processed += scan_schedules(e, now, &out->errors);
  if (asked & SCANNER_BIT(SCANNER_EVENTS)) out->processed += scan_events(e, now, &out->errors);
  if (unblock) out->processed += scan_unblock(e, now, &out->errors);
  if (all || sweep) out->processed += scan_sweep(e, run, now, &out->errors);
  return FF_OK;
}

/* The view of a sharded store adds the counters of the members to its own. */
static uint64_t counter_at(const struct engine *e, size_t offset) {
  uint64_t sum = *(const _Atomic uint64_t *)(const void *)((const char *)e->counts + offset);
  for (uint32_t i = 0; view_member(e, i); i++) sum += counter_at(view_member(e, i), offset);
  return sum;
}
#define COUNTER(field) number(&arena, counter_at(e, offsetof(struct counts, field)))

enum ff_rc engine_stats_run(struct engine *e, const void *args, void *result,
                            struct ff_error *error) {
  (void)args, (void)error;
  struct arena arena;
  arena_init(&arena);
  const struct ff_pair pairs[] = {{TEXT_LIT("batches"), COUNTER(batches)},
                                  {TEXT_LIT("conflicts"), COUNTER(conflicts)},
                                  {TEXT_LIT("operations"), COUNTER(operations)},
                                  {TEXT_LIT("reads"), COUNTER(reads)},
                                  {TEXT_LIT("reruns"), COUNTER(reruns)},
                                  {TEXT_LIT("rounds"), COUNTER(rounds)},
                                  {TEXT_LIT("unknown_commits"), COUNTER(unknowns)},
                                  {TEXT_LIT("unreadable_events"), COUNTER(unreadable.events)},
                                  {TEXT_LIT("unreadable_rows"), COUNTER(unreadable.rows)}};
  struct ff_engine_stats_result view = {.stats = {pairs, ARRAY_LEN(pairs)}};
  return give(OP_engine_stats, &view, result, &arena);
}
