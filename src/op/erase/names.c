/*
 * Deleting the key, limit keys and share of an erased run: see names.h.
 */
#include "op/erase/names.h"

#include "op/create/submission.h"
#include "op/limit/queue.h"

static enum ff_rc free_key(struct tx *tx, const struct execution *x, struct key_name name) {
  struct key_entry entry;
  TRY(key_find(tx, &name, &entry));
  if (entry.record && uuid_equal(entry.execution_id, x->id))
    tx_delete(tx, name.of_kind ? RECORD_KIND_kind_key : RECORD_KIND_idempotency, entry.record);
  return FF_OK;
}

/* A run doesn't record whether its key belongs to its task or to its queue. In a sharded store,
 * the run is not in its queue's partition. */
enum ff_rc erased_run_free_key(struct tx *tx, const struct execution *x) {
  struct ff_str none = TEXT_LIT("");
  struct ff_str task = x->execution_kind.len ? x->execution_kind : none;
  struct ff_str namespaces[] = {x->namespace_.len ? x->namespace_ : none,
                                submission_key_namespace(tx_config(tx), x)};
  enum ff_rc worst = FF_OK;
  for (size_t i = 0; x->idempotency_key.len && i < ARRAY_LEN(namespaces); i++) {
    struct key_name name = {.partition = x->partition,
                            .namespace_ = namespaces[i],
                            .key = x->idempotency_key,
                            .kind = none};
    tx_note(free_key(tx, x, name), &worst);
    name.partition = partition_of_lane(x->lane_id, tx_config(tx)->flow_partitions);
    tx_note(free_key(tx, x, name), &worst);
    name.partition = x->partition;
    name.of_kind = true;
    name.kind = task;
    tx_note(free_key(tx, x, name), &worst);
  }
  return worst;
}

static enum ff_rc first_record(struct tx *tx, enum index_id index, const void *from, bool after,
                               const void **record) {
  struct tx_scan scan;
  TRY(tx_scan_open(tx, index, from, after, QUEUE_STAGES + 1, &scan));
  return tx_scan_next(&scan, record);
}

static enum ff_rc remove_node_if_empty(struct tx *tx, const struct queue *key) {
  enum { LEAVES_MAX = 4 }; /* each is a round of loading */
  const struct queue *node = NULL;
  const void *run = NULL;
  const void *inner_node = NULL;
  TRY(tx_get_queue(tx, key, &node));
  if (!node) return FF_OK;
  struct execution runs = {.queue_id = node->id};
  struct queue nodes = {.around = node->id};
  enum ff_rc worst = first_record(tx, INDEX_execution_queued, &runs, false, &run);
  tx_note(first_record(tx, INDEX_queue_inside, &nodes, false, &inner_node), &worst);
  /* A run doesn't record the nodes in which it waited after it continued as new. */
  for (int n = 0; worst == FF_OK && !run && inner_node && n < LEAVES_MAX; n++) {
    const struct queue *leaf = inner_node;
    if (!part_is_time(queue_name(leaf))) break;
    runs.queue_id = leaf->id;
    TRY(first_record(tx, INDEX_execution_queued, &runs, false, &run));
    if (!run) TRY(queue_remove(tx, leaf));
    TRY(first_record(tx, INDEX_queue_inside, &nodes, false, &inner_node));
  }
  return worst != FF_OK || run || inner_node ? worst : queue_remove(tx, node);
}

/* Otherwise only a claim removes empty nodes of the admission tree, and none may ever come. */
static enum ff_rc prune_admission_tree(struct tx *tx, const struct execution *x) {
  static const uint8_t state_of_stage[QUEUE_STAGES] = {
      [QUEUE_FIRST] = FF_attempt_state_pending_first_attempt,
      [QUEUE_RETRY] = FF_attempt_state_pending_retry_attempt,
      [QUEUE_RESUMED] = FF_attempt_state_attempt_interrupted};
  struct execution waiting = {.lane_id = x->lane_id,
                              .required_capabilities = x->required_capabilities,
                              .execution_kind = x->execution_kind,
                              .kind_offer = x->kind_offer,
                              .budget_ids = x->budget_ids,
                              .place = x->place};
  enum ff_rc worst = FF_OK;
  for (size_t stage = 0; stage < QUEUE_STAGES; stage++) {
    struct queue path[PLACE_PARTS_MAX];
    waiting.attempt_state = state_of_stage[stage];
    for (unsigned variant = 0; variant < queue_path_variants(x); variant++) {
      uint32_t count = queue_path(tx_arena(tx), &waiting, variant, path);
      for (uint32_t i = 0; i < count; i++) tx_note(remove_node_if_empty(tx, &path[i]), &worst);
    }
  }
  return worst;
}

static enum ff_rc forget_share(struct tx *tx, struct ff_str lane_id, struct ff_str name) {
  const struct lane_share *share = NULL;
  TRY(tx_get_lane_share(tx, &(struct lane_share){.lane_id = lane_id, .name = name}, &share));
  if (share && name.len && !share->queues && !share->weight) tx_delete_lane_share(tx, share);
  return FF_OK;
}

static enum ff_rc forget_limit_key(struct tx *tx, struct ff_str name) {
  const struct named_limit *stored = NULL;
  const void *closed = NULL;
  TRY(tx_get_named_limit(tx, &(struct named_limit){.name = name}, &stored));
  if (!stored || stored->defined_at || stored->running || stored->open || stored->steps_wait)
    return FF_OK;
  TRY(first_record(tx, INDEX_queue_closed, &(struct queue){.closed_by = name}, true, &closed));
  if (closed && text_equal(((const struct queue *)closed)->closed_by, name)) return FF_OK;
  struct named_limit *limit = tx_edit_named_limit(tx, stored);
  if (limit->permits.len) { /* another shard may be using it, or this one can stop waiting for it */
    limit_due_by(limit, tx_now(tx));
    return FF_OK;
  }
  limit->closes = 0;
  limit->turns = (struct ff_str){0};
  limit->starts = (struct ff_bytes){0};
  (void)limit_drop_if_unused(tx, limit);
  return FF_OK;
}

enum ff_rc erased_run_forget_limits(struct tx *tx, const struct execution *x) {
  if (!x->place.len) return FF_OK;
  enum ff_rc worst = prune_admission_tree(tx, x);
  for (struct ff_str rest = x->place, part; place_next(&rest, &part);) {
    if (part_is_share(part)) tx_note(forget_share(tx, x->lane_id, part_name(part)), &worst);
    else tx_note(forget_limit_key(tx, part_name(part)), &worst);
  }
  return worst;
}

static enum ff_rc forget_names(struct tx *tx, const void *args, const void *prep, void *result,
                               struct ff_error *e) {
  const struct execution *x = ((const struct forget_run_names_args *)args)->run;
  (void)prep, (void)result, (void)e;
  enum ff_rc worst = erased_run_free_key(tx, x);
  tx_note(erased_run_forget_limits(tx, x), &worst);
  return worst;
}

const struct op_code op_code_forget_run_names = {.run = forget_names};
