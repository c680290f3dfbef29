/*
 * Converts records to another number of shards: see reshard.h.
 */
#include "engine/transfer/reshard.h"

#include "engine/shards/residence.h"
#include "engine/transfer/export.h"
#include "op/budget/budget.h"
#include "op/create/idempotency.h"
#include "op/create/moved_key.h"
#include "op/limit/permit.h"
#include "op/limit/queue.h"

enum { DUE_NOW = 1 }; /* makes the first engine that opens the store review the row */

enum counter {
  LIMIT_RUNNING,
  LIMIT_OPEN,
  LIMIT_WAITING_STEPS,
  NODE_RUNS,
  SHARE_NODES,
  QUOTA_SLOTS,
  QUOTA_ADMITTED,
  COUNTERS
};

/* The tally also has a group for each partition, with the task hashes of its runs that have keys. */
enum { FIRST_TASK_GROUP = UNION_MEMBERS_MAX * COUNTERS };

/* One member of the target. */
struct target {
  struct reshard *reshard;
  uint32_t member;
  struct arena *arena;
};

static bool is_home(const struct target *t) {
  return t->reshard->shards && t->member == t->reshard->shards;
}

static bool is_shard(const struct target *t) { return t->member < t->reshard->shards; }

static bool owns(const struct target *t, uint16_t partition) {
  return !t->reshard->shards || partition % t->reshard->shards == t->member;
}

static void add(const struct target *t, enum counter counter, struct ff_str name) {
  tally_add(&t->reshard->tally, t->member * COUNTERS + counter, name);
}

static uint32_t total(const struct target *t, enum counter counter, struct ff_str name) {
  return tally_get(&t->reshard->tally, t->member * COUNTERS + counter, name);
}

static struct ff_str id_name(const struct uuid *id) {
  return text_of((const char *)id->b, sizeof id->b);
}

static struct ff_str pair_name(const struct target *t, struct ff_str a, struct ff_str b) {
  return arena_printf(t->arena, TEXT_FMT "\n" TEXT_FMT, TEXT_ARG(a), TEXT_ARG(b));
}

static struct ff_str window_name(const struct target *t, struct uuid quota,
                                 struct ff_str dimension) {
  char id[37];
  uuid_format(quota, id);
  return pair_name(t, ff_text(id), dimension);
}

/* ---- observing ---- */

static void observe_slots(const struct target *t, struct ff_str place, bool runs, bool is_open) {
  for (struct ff_str part; place_next(&place, &part);) {
    if (part_is_share(part)) continue;
    if (runs) add(t, LIMIT_RUNNING, part_name(part));
    if (is_open && !part_is_parents(part)) add(t, LIMIT_OPEN, part_name(part));
  }
}

static void observe_run(const struct target *t, const struct execution *x) {
  struct queue nodes[PLACE_PARTS_MAX];
  uint32_t count = uuid_is_nil(x->queue_id) ? 0 : queue_rows(t->arena, x, nodes);
  for (uint32_t i = 0; i < count; i++) add(t, NODE_RUNS, id_name(&nodes[i].id));
  observe_slots(t, x->place, execution_runs(x), execution_is_open(x));
  observe_slots(t, x->step_slots, true, true);
  if (x->idempotency_key.len && t->reshard->shards)
    tally_set(&t->reshard->tally, FIRST_TASK_GROUP + x->partition, id_name(&x->id),
              moved_key_hash_task(x->execution_kind));
}

static void observe_step(const struct target *t, const struct step *step) {
  if (step->throttled_by.len) add(t, LIMIT_WAITING_STEPS, step->throttled_by);
}

static void observe_node(struct target t, const struct queue *node) {
  struct ff_str part = queue_name(node);
  if (part.len < 2 || !part_is_share(part)) return;
  for (t.member = 0; t.member <= t.reshard->shards; t.member++)
    if (total(&t, NODE_RUNS, id_name(&node->id)))
      add(&t, SHARE_NODES, pair_name(&t, node->lane_id, part_name(part)));
}

static void observe_admission(const struct target *t, const struct quota_admission *a) {
  if (a->holds_slot) add(t, QUOTA_SLOTS, id_name(&a->quota_policy_id));
  if (a->window_ends_at) add(t, QUOTA_ADMITTED, window_name(t, a->quota_policy_id, a->dimension));
}

static void observe_setting(struct reshard *r, const struct setting *setting) {
  uint64_t count = 0;
  if (text_equal(setting->name, EXPORT_PARTITIONS) && parse_u64(setting->value, &count))
    r->partitions = (uint16_t)count;
}

void reshard_observe(struct reshard *r, enum record_kind kind, const void *record,
                     struct arena *arena) {
  struct target t = {r, r->shards ? residence_shard(kind, record, r->shards) : 0, arena};
  switch (kind) {
    case RECORD_KIND_execution: observe_run(&t, record); break;
    case RECORD_KIND_step: observe_step(&t, record); break;
    case RECORD_KIND_queue: observe_node(t, record); break;
    case RECORD_KIND_quota_admission: observe_admission(&t, record); break;
    case RECORD_KIND_setting: observe_setting(r, record); break;
    default: break;
  }
}

/* ---- converting: each function edits a copy, and returns whether the member needs the row ---- */

/* The engines of a sharded store recreate these settings. */
static bool convert_setting(const struct target *t, void *row) {
  const struct setting *setting = row;
  (void)t;
  return !text_starts_with(setting->name, "shards.");
}

static bool convert_event(const struct target *t, void *row) {
  ((struct event *)row)->event_id = ++t->reshard->last_event[t->member];
  return true;
}

/* submit looks in the key's shard, and create_execution in the shard of the row's partition. */
static bool convert_key(const struct target *t, void *row) {
  struct idempotency *key = row;
  struct op_config config = {.flow_partitions = t->reshard->partitions};
  uint16_t partition = moved_key_run_partition(key);
  uint32_t task_hash =
      tally_get(&t->reshard->tally, FIRST_TASK_GROUP + partition, id_name(&key->execution_id));
  moved_key_set_task(key, owns(t, partition) ? 0 : task_hash);
  if (owns(t, partition)) return true;
  return config.flow_partitions && owns(t, key_partition(key->idempotency_key, &config));
}

static bool convert_limit(const struct target *t, void *row) {
  struct named_limit *limit = row;
  if (limit_is_internal(limit->name)) return false;
  *limit = (struct named_limit){.head = limit->head,
                                .name = limit->name,
                                .defined_at = limit->defined_at,
                                .max_running = limit->max_running,
                                .max_open = limit->max_open,
                                .per = limit->per,
                                .definitions = limit->definitions,
                                .starts = is_shard(t) ? (struct ff_bytes){0} : limit->starts,
                                .running = total(t, LIMIT_RUNNING, limit->name),
                                .open = total(t, LIMIT_OPEN, limit->name),
                                .steps_wait = total(t, LIMIT_WAITING_STEPS, limit->name) > 0,
                                .next_due_at = DUE_NOW};
  return limit->defined_at || limit->definitions.len || limit->starts.len || limit->running ||
         limit->open || limit->steps_wait;
}

/* An open node with the earliest rank is always valid, and claims correct it. */
static bool convert_node(const struct target *t, void *row) {
  struct queue *node = row;
  node->closed_by = (struct ff_str){0};
  node->closed_at = node->turn = node->created_at = 0;
  node->idle = node->shut = 0;
  node->priority = INT32_MAX;
  return total(t, NODE_RUNS, id_name(&node->id)) > 0;
}

static bool convert_share(const struct target *t, void *row) {
  struct lane_share *share = row;
  share->turn = share->latest = 0; /* the turns of different shards can't be compared */
  share->queues = total(t, SHARE_NODES, pair_name(t, share->lane_id, share->name));
  return share->queues || share->weight || (!share->name.len && !is_home(t));
}

static bool convert_backlog(const struct target *t, void *row) {
  struct task_backlog *backlog = row;
  (void)t;
  *backlog = (struct task_backlog){.head = backlog->head,
                                   .name = backlog->name,
                                   .check_at = DUE_NOW,
                                   .follow_since = backlog->follow_since};
  return true;
}

/* Shards know only the budgets that are exhausted. */
static bool convert_budget(const struct target *t, void *row) {
  struct budget *budget = row;
  struct budget_dimensions dimensions;
  if (!is_shard(t)) return true;
  budget->next_due_at = budget->unblock_at; /* only home resets it */
  return budget_decode(budget, t->arena, &dimensions, NULL) == FF_OK &&
         budget_stops(budget, &dimensions);
}

static bool convert_quota(const struct target *t, void *row) {
  struct quota *quota = row;
  quota->active_concurrency = total(t, QUOTA_SLOTS, id_name(&quota->quota_policy_id));
  quota->waiting = 1;
  quota->next_due_at = DUE_NOW;
  return true;
}

static bool convert_window(const struct target *t, void *row) {
  struct quota_window *window = row;
  window->admitted =
      total(t, QUOTA_ADMITTED, window_name(t, window->quota_policy_id, window->dimension));
  return window->admitted > 0;
}

static bool convert_delivery(const struct target *t, void *row) {
  struct event_delivery *delivery = row;
  if (!owns(t, delivery->partition)) delivery->starts = (struct ff_str){0};
  return true;
}

static bool (*const converters[RECORD_KIND_COUNT])(const struct target *t, void *row) = {
    [RECORD_KIND_setting] = convert_setting,
    [RECORD_KIND_event] = convert_event,
    [RECORD_KIND_idempotency] = convert_key,
    [RECORD_KIND_named_limit] = convert_limit,
    [RECORD_KIND_queue] = convert_node,
    [RECORD_KIND_lane_share] = convert_share,
    [RECORD_KIND_task_backlog] = convert_backlog,
    [RECORD_KIND_budget] = convert_budget,
    [RECORD_KIND_quota] = convert_quota,
    [RECORD_KIND_quota_window] = convert_window,
    [RECORD_KIND_event_delivery] = convert_delivery,
};

const void *reshard_convert(struct reshard *r, uint32_t member, enum record_kind kind,
                            const void *record, struct arena *arena) {
  struct target t = {r, member, arena};
  if (kind == RECORD_KIND_event_relay) return NULL;  /* the union also returns it as a delivery */
  if (kind == RECORD_KIND_shard_notice) return NULL; /* it refers to the shards of the source */
  if (r->shards && !(residence_holders(kind, record, r->shards) >> member & 1)) return NULL;
  if (!converters[kind]) return record;
  void *row = record_clone(kind, record, arena);
  return converters[kind](&t, row) ? row : NULL;
}
