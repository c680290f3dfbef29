/*
 * Batch operations, whose items succeed or fail separately. Each shard commits its own items.
 */
#include "engine/shards/split.h"

#include "engine/shards/moved_submit.h"
#include "engine/shards/placement.h"
#include "op/execution/read.h"

struct split *split_new(struct routed_call *call, size_t capacity) {
  struct split *split = ARENA_NEW(&call->arena, struct split);
  split->arena = &call->arena;
  split->capacity = capacity;
  return split;
}

void split_add(struct split *split, const struct shard *shard, size_t position) {
  uint32_t **positions = &split->positions[shard->index];
  if (!*positions) *positions = ARENA_ARRAY(split->arena, uint32_t, split->capacity);
  (*positions)[split->counts[shard->index]++] = (uint32_t)position;
}

void *split_items(const struct split *split, uint32_t shard, const void *items, size_t item_size) {
  char *own = arena_alloc(split->arena, split->counts[shard] * item_size + 1);
  for (size_t i = 0; i < split->counts[shard]; i++)
    memcpy(own + i * item_size, (const char *)items + split->positions[shard][i] * item_size,
           item_size);
  return own;
}

enum ff_rc route_validate(struct routed_call *call) {
  struct engine *e = call->shards->members[0].engine;
  struct call trial = {.op = call->op, .args = call->args};
  TRY(engine_check_writable(&call->shards->front, &call->error));
  arena_init(&trial.arena);
  enum ff_rc rc = call_prepare(e, &trial, &call->error);
  arena_fini(&trial.arena);
  return rc;
}

/* ---- operations with `items` and `slots` ---- */

struct any_list {
  char *items;
  size_t count;
};

static struct any_list get_list(const void *values, const struct ff_field *field) {
  struct any_list list;
  memcpy(&list, (const char *)values + field->offset, sizeof list);
  return list;
}

static void set_list(void *values, const struct ff_field *field, struct any_list list) {
  memcpy((char *)values + field->offset, &list, sizeof list);
}

/* Each list of the result is either empty or has one entry for each item. */
static void merge_list(struct routed_call *call, const struct ff_field *field) {
  const struct split *split = call->state;
  const struct ff_field *error =
      field->fields ? values_field(field->fields, TEXT_LIT("error")) : NULL;
  size_t size = field->fields ? field->fields->size : sizeof(struct ff_str);
  struct any_list merged = {arena_zalloc(&call->arena, split->capacity * size), 0};
  for (uint32_t shard = 0; shard < call->shards->count; shard++) {
    const struct route_part *part = call->parts[shard];
    if (!part) continue;
    struct any_list own = get_list(part->result, field);
    if (own.count) merged.count = split->capacity;
    for (size_t i = 0; i < split->counts[shard]; i++) {
      char *entry = merged.items + split->positions[shard][i] * size;
      if (own.count) memcpy(entry, own.items + i * size, size);
      else if (error) memcpy(entry + error->offset, &part->error, sizeof part->error);
    }
  }
  set_list(call->result, field, merged);
}

static enum ff_rc offer_other_shards(struct routed_call *call) {
  const struct ff_submit_many_args *args = call->args;
  const struct ff_submit_many_result *result = call->result;
  struct ff_submit_slot *slots = (struct ff_submit_slot *)result->slots.items;
  for (size_t i = 0; i < result->slots.count; i++)
    placement_offer_if_full(call->shards, &args->items.items[i], &slots[i].error);
  return route_redirected_items(call);
}

static enum ff_rc finish_submissions(struct routed_call *call) {
  const struct ff_submit_many_args *args = call->args;
  const struct ff_submit_many_result *result = call->result;
  bool may_repeat = placement_may_repeat(call);
  for (size_t i = 0; may_repeat && i < result->slots.count; i++)
    if (placement_prepare_offer(call, &args->items.items[i], &result->slots.items[i].error))
      return route_then(call, offer_other_shards);
  return route_redirected_items(call);
}

static enum ff_rc merge_slots(struct routed_call *call) {
  const struct ff_struct *result = op_infos[call->op].result;
  bool has_results = false;
  for (uint32_t i = 0; i < call->shards->count; i++) {
    struct route_part *part = call->parts[i];
    if (part && part->may_abandon) placement_explain_failure(part);
    has_results |= part && part->rc == FF_OK;
  }
  if (!has_results) return route_check(call);
  for (uint32_t i = 0; i < result->field_count; i++) {
    INVARIANT(result->fields[i].type == FF_FIELD_LIST || result->fields[i].type == FF_FIELD_STRS);
    merge_list(call, &result->fields[i]);
  }
  return call->op == OP_submit_many ? finish_submissions(call) : FF_OK;
}

static struct shard *shard_of_item(struct routed_call *call, const struct ff_struct *type,
                                   const void *item) {
  const struct ff_create_execution_args *create = item;
  if (call->op == OP_submit_many) return shard_of_submission(call->shards, item);
  if (call->op != OP_create_executions || create->execution_id.len)
    return shard_of_fields(call->shards, type, item);
  struct ff_submit_args submission = {.idempotency_key = create->idempotency_key};
  return shard_of_submission(call->shards, &submission);
}

enum ff_rc route_items(struct routed_call *call) {
  const struct ff_field *field = values_field(op_infos[call->op].args, TEXT_LIT("items"));
  struct any_list all = get_list(call->args, field);
  size_t size = field->fields->size;
  if (all.count != 1) TRY(route_validate(call));
  bool may_repeat = placement_may_repeat(call);
  if (may_repeat && placement_rejects_batch(call)) return FF_OK;
  struct split *split = call->state = split_new(call, all.count);
  for (size_t i = 0; i < all.count; i++)
    split_add(split, shard_of_item(call, field->fields, all.items + i * size), i);
  for (uint32_t i = 0; i < call->shards->count; i++) {
    if (!split->counts[i]) continue;
    void *args = route_copy_args(call);
    set_list(args, field,
             (struct any_list){split_items(split, i, all.items, size), split->counts[i]});
    route_send(call, &call->shards->members[i], call->op, args)->may_abandon = may_repeat;
  }
  return route_then(call, merge_slots);
}

/* ---- worker_open_histories, which omits the runs that are not open ---- */

static bool is_same_run(struct ff_str given, const struct ff_id *found) {
  struct exec_id a, b;
  return exec_id_parse(given, "", UINT16_MAX + 1, &a, NULL) == FF_OK &&
         exec_id_parse(ff_text(found->text), "", UINT16_MAX + 1, &b, NULL) == FF_OK &&
         exec_id_equal(a, b);
}

static enum ff_rc merge_histories(struct routed_call *call) {
  struct ff_strs ids = ((const struct worker_open_histories_args *)call->args)->execution_ids;
  struct worker_open_histories_result *result = call->result;
  struct run_history *runs = ARENA_ARRAY(&call->arena, struct run_history, ids.count + 1);
  TRY(route_check(call));
  result->runs.items = runs;
  for (size_t i = 0; i < ids.count; i++) {
    struct worker_open_histories_result *rest =
        call->parts[shard_of_run(call->shards, ids.items[i])->index]->result;
    if (!rest->runs.count) continue;
    if (!is_same_run(ids.items[i], &rest->runs.items->run.task.execution_id)) continue;
    runs[result->runs.count++] = *rest->runs.items++;
    rest->runs.count--;
  }
  return FF_OK;
}

enum ff_rc route_read_open_histories(struct routed_call *call) {
  struct ff_strs ids = ((const struct worker_open_histories_args *)call->args)->execution_ids;
  if (ids.count > READ_PAGE_MAX) return route_any(call); /* which rejects it */
  struct split *split = split_new(call, ids.count);
  for (size_t i = 0; i < ids.count; i++)
    split_add(split, shard_of_run(call->shards, ids.items[i]), i);
  for (uint32_t i = 0; i < call->shards->count; i++) {
    struct worker_open_histories_args *args = route_copy_args(call);
    SPLIT_LIST(split, i, args->execution_ids);
    if (split->counts[i]) route_send(call, &call->shards->members[i], call->op, args);
  }
  return route_then(call, merge_histories);
}
