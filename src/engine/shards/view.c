/*
 * Opens the view (view.h), and routes the calls that cover all shards.
 */
#include "engine/shards/view.h"

#include "engine/boot.h"
#include "engine/common/clock.h"
#include "engine/composite/retention.h"
#include "engine/executor/read.h"
#include "engine/executor/state.h"
#include "engine/executor/subscribe.h"
#include "engine/search/search.h"
#include "engine/shards/union.h"

static_assert(UNION_MEMBERS_MAX == SHARDS_MAX + 1, "the union has every shard and home");

static int64_t home_time(void *user) { return store_now(((struct shards *)user)->home->engine); }

static void note_skipped_event(void *user, const struct ff_error *why) {
  subscribe_note_skipped(((struct shards *)user)->view.engine, why);
}

static enum ff_rc check_member(void *user, uint32_t member, struct ff_error *error) {
  return shard_await_usable(&((struct shards *)user)->members[member], error);
}

static _Thread_local bool reads_available_members;

static bool omits_member(void *user, uint32_t member) {
  return reads_available_members && !shard_is_readable(&((struct shards *)user)->members[member]);
}

/* In a complete outage, an empty result would look like an idle store. */
enum ff_rc view_read_readable(struct shard *home, enum op_id op, const void *args, void *result,
                              struct arena *arena, struct ff_error *error) {
  reads_available_members = !shards_are_all_down(home->shards);
  enum ff_rc rc = read_step(home->shards->view.engine, op, args, result, arena, error);
  reads_available_members = false;
  return rc;
}

void view_add_member(struct shard *shard) {
  union_replace_member(shard->shards->view.engine->store, shard->index, shard->engine->store);
}

enum ff_rc view_open(struct shards *shards, struct ff_error *error) {
  struct engine *home = shards->home->engine;
  struct engine *e = engine_new(&home->options, executor_of(home)->composites);
  struct union_options members = {.shards = shards->count,
                                  .check_member = check_member,
                                  .omits_member = omits_member,
                                  .now_ms = home_time,
                                  .skipped_event = note_skipped_event,
                                  .user = shards};
  for (uint32_t i = 0; i <= shards->count; i++)
    members.members[i] = shards->members[i].engine->store;
  shards->view =
      (struct shard){.shards = shards, .engine = e, .is_open = true, .index = shards->count};
  e->viewed_home = home;
  e->store = union_open(&members);
  e->is_remote = home->is_remote;
  e->config = home->config;
  e->config.shard_count = e->config.shard_index = 0;
  e->options.open.clock_ms = home_time;
  e->options.open.clock_user = shards;
  TRY(search_configure(e, TEXT_LIT(""), error));
  TRY(engine_start(e, error));
  if (!e->options.manual) search_start(e);
  return FF_OK;
}

void view_close(struct shards *shards) {
  engine_close(shards->view.engine);
  shards->view.engine = NULL;
}

/* ---- reads ---- */

/* engine_stats samples the gauges, and is abandoned when a member becomes unreadable. The next
 * attempt skips both that member and the sample that is still waiting for it. */
static enum ff_rc sample_gauges(struct routed_call *call) {
  struct route_part *part = call->state;
  if (part && !part->is_abandoned) return route_adopt(call, part);
  part = call->state = route_send(call, &call->shards->view, call->op, call->args);
  part->may_abandon = true;
  return route_then(call, sample_gauges);
}

enum ff_rc route_all(struct routed_call *call) {
  if (call->op == OP_engine_stats) return sample_gauges(call);
  return route_forward(call, &call->shards->view);
}

/* Only the view sees a limit's whole usage, but one run should stay explainable in an outage. */
enum ff_rc route_why(struct routed_call *call) {
  for (uint32_t i = 0; i <= call->shards->count; i++)
    if (!shard_is_readable(&call->shards->members[i])) return route_run(call);
  return route_all(call);
}

/* ---- counters of this process ---- */

static enum ff_rc ask_members(struct routed_call *call, route_fn *merge) {
  for (struct shard *member = call->shards->members; member <= call->shards->home; member++)
    if (!shard_is_skipped(member)) route_send(call, member, call->op, call->args);
  return route_then(call, merge);
}

static enum ff_rc add_up_scanners(struct routed_call *call) {
  struct ff_list_scanners_result *result = call->result;
  struct ff_scanner *sums = ARENA_ARRAY(&call->arena, struct ff_scanner, SCANNER_COUNT);
  TRY(route_check(call));
  for (uint32_t member = 0; member <= call->shards->count; member++) {
    if (!call->parts[member]) continue;
    const struct ff_list_scanners_result *part = call->parts[member]->result;
    for (size_t i = 0; i < SCANNER_COUNT; i++) {
      const struct ff_scanner *one = &part->scanners.items[i];
      struct ff_scanner *sum = &sums[i];
      sum->name = one->name;
      sum->cycles += one->cycles;
      sum->processed += one->processed;
      sum->errors += one->errors;
      if (one->interval_ms) sum->interval_ms = one->interval_ms;
      if (one->last_started_at > sum->last_started_at) sum->last_started_at = one->last_started_at;
    }
  }
  result->scanners = (struct ff_scanners){sums, SCANNER_COUNT};
  return FF_OK;
}

enum ff_rc route_list_scanners(struct routed_call *call) {
  return ask_members(call, add_up_scanners);
}

/* ---- retention ---- */

/* The shards take turns, so that together they delete no more than one batch. */
static enum ff_rc trim_shards(struct route_part *part) {
  struct routed_call *call = part->call;
  struct ff_trim_retention_args *args = route_copy_args(call);
  struct ff_trim_retention_result *total = call->result;
  total->outcome = FF_outcome_ok;
  if (!args->batch_size) args->batch_size = TRIM_BATCH_DEFAULT;
  for (uint32_t i = 0; i < call->shards->count && args->batch_size; i++) {
    struct ff_trim_retention_result one;
    TRY(engine_call(call->shards->members[i].engine, call->op, args, &one, &part->error));
    total->count += one.count;
    args->batch_size -= one.count;
  }
  return FF_OK;
}

enum ff_rc route_trim_retention(struct routed_call *call) {
  route_job(call, &call->shards->view, trim_shards);
  return route_then(call, route_check);
}
