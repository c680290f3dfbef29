/*
 * The registry of queues. A submission registers its queue only in its own shard, so that it never
 * needs home. The registry is therefore the union of all members, and home's row takes precedence.
 */
#include "engine/shards/shards.h"

static enum ff_rc ask_members(struct routed_call *call, route_fn *merge) {
  route_scatter(call, call->op, call->args);
  route_send(call, call->shards->home, call->op, call->args);
  return route_then(call, merge);
}

/* Home must come last. */
static void merge_lane(struct ff_lane *merged, const struct ff_lane *lane) {
  if (!merged->lane_id.len || lane->registered_at_ms < merged->registered_at_ms) *merged = *lane;
  merged->state = lane->state;
}

static struct ff_lane merge_described(const struct routed_call *call) {
  struct ff_lane merged = {0};
  for (uint32_t i = 0; i <= call->shards->count; i++) {
    const struct ff_describe_lane_result *found = call->parts[i] ? call->parts[i]->result : NULL;
    if (found && found->outcome == FF_outcome_ok) merge_lane(&merged, &found->lane);
  }
  return merged;
}

static enum ff_rc finish_describe(struct routed_call *call) {
  struct ff_describe_lane_result *result = call->result;
  result->lane = merge_described(call);
  result->outcome = result->lane.lane_id.len ? FF_outcome_ok : FF_outcome_none;
  return route_check(call);
}

enum ff_rc route_describe_lane(struct routed_call *call) {
  return ask_members(call, finish_describe);
}

/* ---- list_lanes ---- */

/* Removes the first queue from all pages that have it. Returns false if they are empty. */
static bool take_first(struct ff_lanes *pages, uint32_t count, struct ff_lane *merged) {
  struct ff_str first = {0};
  for (uint32_t i = 0; i < count; i++)
    if (pages[i].count && (!first.len || text_compare(pages[i].items->lane_id, first) < 0))
      first = pages[i].items->lane_id;
  for (uint32_t i = 0; i < count; i++) {
    if (!pages[i].count || !text_equal(pages[i].items->lane_id, first)) continue;
    merge_lane(merged, pages[i].items++);
    pages[i].count--;
  }
  return first.len > 0;
}

/* Home's page can reach further than the merged page. `last` is empty on the last page. */
static struct ff_lane_pauses pauses_up_to(struct ff_lane_pauses pauses, struct ff_str last) {
  while (last.len && pauses.count && text_compare(pauses.items[pauses.count - 1].lane_id, last) > 0)
    pauses.count--;
  return pauses;
}

static enum ff_rc merge_pages(struct routed_call *call) {
  struct ff_list_lanes_result *result = call->result;
  struct ff_lanes pages[SHARDS_MAX + 1] = {0};
  size_t limit = ((const struct ff_list_lanes_args *)call->args)->limit, total = 0, count = 0;
  uint32_t members = call->shards->count + 1;
  bool has_more = false;
  TRY(route_check(call));
  for (uint32_t i = 0; i < members; i++) {
    const struct ff_list_lanes_result *page = call->parts[i]->result;
    pages[i] = page->lanes;
    total += page->lanes.count;
    if (page->next_cursor.len) limit = page->lanes.count; /* it may have capped the limit */
    has_more |= page->next_cursor.len > 0;
  }
  struct ff_lane *lanes = ARENA_ARRAY(&call->arena, struct ff_lane, total + 1);
  while (count < limit && take_first(pages, members, &lanes[count])) count++;
  if (has_more || take_first(pages, members, &lanes[count]))
    result->next_cursor = lanes[count - 1].lane_id;
  result->lanes = (struct ff_lanes){lanes, count};
  const struct ff_list_lanes_result *home = call->parts[members - 1]->result;
  result->pauses = pauses_up_to(home->pauses, result->next_cursor);
  return FF_OK;
}

enum ff_rc route_list_lanes(struct routed_call *call) { return ask_members(call, merge_pages); }

/* ---- changing a queue that only the shards may know ---- */

static enum ff_rc change_at_home(struct routed_call *call) {
  const struct route_part *registration = call->parts[call->shards->count];
  return registration->rc == FF_OK ? route_definition(call) : route_adopt(call, registration);
}

static enum ff_rc register_at_home(struct routed_call *call) {
  struct ff_lane lane = merge_described(call);
  if (!lane.lane_id.len) {
    TRY(route_check(call));
    return route_definition(call);
  }
  struct ff_register_lane_args *args = ARENA_NEW(&call->arena, struct ff_register_lane_args);
  args->size = sizeof *args;
  args->lane_id = lane.lane_id;
  args->registered_by = lane.registered_by;
  route_send(call, call->shards->home, OP_register_lane, args);
  return route_then(call, change_at_home);
}

enum ff_rc route_lane(struct routed_call *call) {
  const struct ff_field *field = values_field(op_infos[call->op].args, TEXT_LIT("lane_id"));
  struct ff_describe_lane_args *args = ARENA_NEW(&call->arena, struct ff_describe_lane_args);
  args->size = sizeof *args;
  memcpy(&args->lane_id, (const char *)call->args + field->offset, sizeof args->lane_id);
  route_scatter(call, OP_describe_lane, args);
  return route_then(call, register_at_home);
}
