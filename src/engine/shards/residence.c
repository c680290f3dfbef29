/*
 * Where records are in a sharded store: see residence.h.
 */
#include "engine/shards/residence.h"

#include "op/claim/reserved_workers.h"
#include "op/stats/stats.h"

/* ---- combining rows ---- */

static void combine_lanes(void *into, const void *row, struct arena *arena) {
  (void)arena;
  ((struct lane *)into)->has_queues |= ((const struct lane *)row)->has_queues;
  ((struct lane *)into)->task_bits |= ((const struct lane *)row)->task_bits;
}

static void combine_limits(void *into, const void *row, struct arena *arena) {
  struct named_limit *sum = into;
  const struct named_limit *part = row;
  (void)arena;
  sum->running += part->running;
  sum->open += part->open;
  sum->closes |= part->closes;
  sum->steps_wait |= part->steps_wait;
}

static void combine_quotas(void *into, const void *row, struct arena *arena) {
  (void)arena;
  ((struct quota *)into)->active_concurrency += ((const struct quota *)row)->active_concurrency;
}

static void combine_windows(void *into, const void *row, struct arena *arena) {
  (void)arena;
  ((struct quota_window *)into)->admitted += ((const struct quota_window *)row)->admitted;
}

static void combine_stats(void *into, const void *row, struct arena *arena) {
  struct stats_sum sum = {0};
  stats_sum_add_row(&sum, into);
  stats_sum_add_row(&sum, row);
  stats_sum_to_row(&sum, into, arena);
}

static void combine_keys(void *into, const void *row, struct arena *arena) {
  struct idempotency *latest = into;
  const struct idempotency *other = row;
  (void)arena;
  if (other->expires_at > latest->expires_at) *latest = *other;
}

static void combine_topics(void *into, const void *row, struct arena *arena) {
  struct event_topic *newest = into;
  const struct event_topic *other = row;
  (void)arena;
  if (other->position > newest->position) *newest = *other;
}

static bool is_less_advanced(const struct event_delivery *a, const struct event_delivery *b) {
  if (a->stage != b->stage) return a->stage < b->stage;
  if (a->after_position != b->after_position) return a->after_position < b->after_position;
  if (a->after_partition != b->after_partition) return a->after_partition < b->after_partition;
  return uuid_compare(a->after_id, b->after_id) < 0;
}

/* Cancelling or waking a run again has no effect, and only one shard has tasks to start. */
static void combine_deliveries(void *into, const void *row, struct arena *arena) {
  struct event_delivery *slowest = into;
  const struct event_delivery *other = row;
  struct ff_str starts = slowest->starts.len ? slowest->starts : other->starts;
  (void)arena;
  if (is_less_advanced(other, slowest)) *slowest = *other;
  slowest->starts = starts;
}

static bool is_setting_of_each_shard(const struct setting *row) {
  return text_equal_c(row->name, RESERVED_WORKERS_SETTING);
}

static void combine_settings(void *into, const void *row, struct arena *arena) {
  struct setting *all = into;
  struct ff_str lines = ((const struct setting *)row)->value;
  if (is_setting_of_each_shard(all))
    all->value = arena_printf(arena, TEXT_FMT "\n" TEXT_FMT, TEXT_ARG(all->value), TEXT_ARG(lines));
}

/* ---- the table ---- */

static const struct residence residences[RECORD_KIND_COUNT] = {
    [RECORD_KIND_setting] = {RESIDES_DEFINED, .combine = combine_settings},
    [RECORD_KIND_token_key] = {RESIDES_DEFINED},
    [RECORD_KIND_worker] = {RESIDES_DEFINED},
    [RECORD_KIND_registered_task] = {RESIDES_DEFINED},
    [RECORD_KIND_task_definition] = {RESIDES_DEFINED},
    [RECORD_KIND_task_app] = {RESIDES_DEFINED},
    [RECORD_KIND_event_subscription] = {RESIDES_DEFINED},
    [RECORD_KIND_budget] = {RESIDES_DEFINED},
    [RECORD_KIND_quota] = {RESIDES_EVERYWHERE, .combine = combine_quotas},
    [RECORD_KIND_lane] = {RESIDES_EVERYWHERE, .combine = combine_lanes},
    [RECORD_KIND_named_limit] = {RESIDES_EVERYWHERE, .combine = combine_limits},
    [RECORD_KIND_shard_notice] = {RESIDES_EVERYWHERE},
    [RECORD_KIND_lane_share] = {RESIDES_EVERYWHERE},
    [RECORD_KIND_idempotency] = {RESIDES_IN_SHARDS, .combine = combine_keys},
    [RECORD_KIND_queue] = {RESIDES_IN_SHARDS},
    [RECORD_KIND_requirement_set] = {RESIDES_IN_SHARDS},
    [RECORD_KIND_task_backlog] = {RESIDES_IN_SHARDS},
    [RECORD_KIND_shared_policy] = {RESIDES_IN_SHARDS},
    [RECORD_KIND_quota_window] = {RESIDES_IN_SHARDS, .combine = combine_windows},
    [RECORD_KIND_quota_admission] = {RESIDES_IN_SHARD,
                                     offsetof(struct quota_admission, execution_partition)},
    [RECORD_KIND_task_stats] = {RESIDES_IN_ANY, .combine = combine_stats},
    [RECORD_KIND_audit_entry] = {RESIDES_IN_ANY},
    [RECORD_KIND_schedule] = {RESIDES_MIRRORED},
    [RECORD_KIND_published_event] = {RESIDES_REPLICATED},
    [RECORD_KIND_event_topic] = {RESIDES_REPLICATED, .combine = combine_topics},
    [RECORD_KIND_event_delivery] = {RESIDES_IN_SHARDS, .combine = combine_deliveries},
    [RECORD_KIND_event_receipt] = {RESIDES_IN_SHARD, offsetof(struct event_receipt, run_partition)},
};

struct residence residence_of(enum record_kind kind) {
  const struct record_info *info = &record_infos[kind];
  struct residence residence = residences[kind];
  bool has_run_partition = info->tag == RECORD_TAG_FP || info->tag == RECORD_TAG_LOG;
  if (residence.rule == RESIDES_BY_TAG)
    residence.rule = has_run_partition ? RESIDES_IN_SHARD : RESIDES_AT_HOME;
  if (!residence.partition_offset) residence.partition_offset = info->partition_offset;
  return residence;
}

uint32_t residence_shard(enum record_kind kind, const void *record, uint32_t shards) {
  uint16_t partition = 0;
  if (record_infos[kind].tag != RECORD_TAG_G)
    memcpy(&partition, (const char *)record + residence_of(kind).partition_offset,
           sizeof partition);
  return partition % shards;
}

/* `located` is NULL if the read doesn't name a partition. */
static uint32_t members_of(enum record_kind kind, const void *located, uint32_t shards) {
  uint32_t home = 1U << shards;
  uint32_t all_shards = home - 1;
  switch (residence_of(kind).rule) {
    case RESIDES_AT_HOME:
    case RESIDES_DEFINED: return home;
    case RESIDES_IN_SHARDS: return all_shards;
    case RESIDES_EVERYWHERE:
    case RESIDES_IN_ANY: return home | all_shards;
    default: return located ? 1U << residence_shard(kind, located, shards) : all_shards;
  }
}

uint32_t residence_members_of_key(enum record_kind kind, const void *key, uint32_t shards) {
  if (kind == RECORD_KIND_setting && is_setting_of_each_shard(key)) return (1U << shards) - 1;
  return members_of(kind, key, shards);
}

uint32_t residence_members_of_range(enum index_id index, const void *from, uint32_t shards) {
  const struct index_info *info = &index_infos[index];
  for (unsigned i = 0; i < info->prefix_count; i++)
    if (info->parts[i].field->offset == residence_of(info->kind).partition_offset)
      return members_of(info->kind, from, shards);
  return members_of(info->kind, NULL, shards);
}

uint32_t residence_holders(enum record_kind kind, const void *record, uint32_t shards) {
  uint32_t home = 1U << shards;
  uint32_t all_shards = home - 1;
  uint32_t own_shard = 1U << residence_shard(kind, record, shards);
  switch (residence_of(kind).rule) {
    case RESIDES_REPLICATED: return all_shards;
    case RESIDES_MIRRORED: return home | own_shard;
    case RESIDES_DEFINED: return home | all_shards;
    case RESIDES_IN_ANY: return own_shard;
    default: return members_of(kind, record, shards);
  }
}
