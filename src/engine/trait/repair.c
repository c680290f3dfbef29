/*
 * cascade_completion, drain_sibling_cancel_group, reconcile_execution_index: what the service thread
 * does by itself, or what need not be done at all, as calls.
 */
#include "engine/trait/repair.h"

#include "engine/executor/internal.h"
#include "engine/executor/read.h"
#include "op/trait/repair/repair.h"
#include "op/execution/read.h"

#define TRANSACTIONS_MAX 16 /* of cascade_completion (FR-17) */
#define WORK_MAX 4096
#define CHECKED_AT_ONCE 250
#define LOOKS 3

/* ---- cascade_completion ---- */

/* What else is left of the flow: the skips of one transaction leave the next. */
static enum ff_rc find_left(struct engine *e, struct flow_work_item *item, bool *any,
                            struct ff_error *error) {
  struct list_flow_work_args args = {sizeof args, WORK_MAX};
  struct list_flow_work_result left;
  struct uuid flow_id = item->flow_id;
  struct arena arena;
  *any = false;
  arena_init(&arena);
  enum ff_rc rc = read_step(e, OP_list_flow_work, &args, &left, &arena, error);
  for (uint32_t i = 0; rc == FF_OK && i < left.count && !*any; i++) {
    if (!uuid_equal(left.items[i].flow_id, flow_id)) continue;
    *item = left.items[i];
    *any = true;
  }
  arena_fini(&arena);
  return rc;
}

enum ff_rc cascade_completion_run(struct engine *e, const void *args, void *result,
                                  struct ff_error *error) {
  const struct ff_cascade_completion_args *a = args;
  struct ff_cascade_completion_result *r = result;
  struct flow_work_item item = {.kind = FLOW_WORK_CASCADE};
  struct flow_id flow;
  bool left = true;
  TRY(engine_check_writable(e, error));
  TRY(exec_id_parse(a->execution_id, "execution_id", e->config.flow_partitions, &item.member,
                    error));
  r->synchronous = true;
  if (!text_nonempty(a->flow_id)) return FF_OK;
  TRY(flow_id_parse(a->flow_id, &e->config, &flow, error));
  if (flow.partition != item.member.partition) return FF_OK;
  item.flow_id = flow.uuid;
  for (int i = 0; i < TRANSACTIONS_MAX && left; i++) {
    struct drain_flow_work_args step = {sizeof step, item, false};
    struct drain_flow_work_result done;
    TRY(run_step(e, OP_drain_flow_work, &step, &done, error));
    r->resolved += done.resolved;
    r->cascaded_children += done.ended;
    if (i == 0 && done.outcome == FF_outcome_noop) return FF_OK;
    TRY(find_left(e, &item, &left, error));
  }
  r->synchronous = !left;
  return FF_OK;
}

/* ---- drain_sibling_cancel_group ---- */

enum ff_rc drain_sibling_cancel_group_run(struct engine *e, const void *args, void *result,
                                          struct ff_error *error) {
  struct ff_drain_sibling_cancel_group_result *r = result;
  struct sibling_group group;
  struct drain_flow_work_result done = {.more = true};
  TRY(engine_check_writable(e, error));
  TRY(sibling_group_parse(&e->config, args, &group, error));
  struct drain_flow_work_args step = {
      sizeof step, {FLOW_WORK_SIBLINGS, group.downstream, group.flow.uuid, 0}, false};
  while (done.more) TRY(run_step(e, OP_drain_flow_work, &step, &done, error));
  r->outcome = FF_outcome_ok;
  return FF_OK;
}

/* ---- reconcile_execution_index ---- */

/* A record and its index entry are looked at one after the other: who was changed in between is looked
 * at again, alone. */
static enum ff_rc is_missing(struct engine *e, const struct check_index_args *page, struct uuid id,
                             bool *missing, struct ff_error *error) {
  struct check_index_args args = *page;
  struct check_index_result found;
  args.after = uuid_before(id);
  args.limit = 1;
  *missing = true;
  for (int i = 0; i < LOOKS && *missing; i++) {
    struct arena arena;
    arena_init(&arena);
    enum ff_rc rc = read_step(e, OP_check_index, &args, &found, &arena, error);
    *missing = rc == FF_OK && found.missing_count && uuid_equal(found.missing[0], id);
    arena_fini(&arena);
    TRY(rc);
  }
  return FF_OK;
}

static enum ff_rc check_arguments(const struct engine *e,
                                  const struct ff_reconcile_execution_index_args *a,
                                  struct check_index_args *out, struct ff_error *error) {
  struct exec_id cursor;
  *out = (struct check_index_args){.size = sizeof *out,
                                   .limit = CHECKED_AT_ONCE,
                                   .lane_ids = a->lane_ids,
                                   .namespace_ = a->namespace_,
                                   .tag_key = a->tag_key,
                                   .tag_value = a->tag_value};
  TRY(partition_parse(a->partition, "partition", e->config.flow_partitions, &out->partition,
                      error));
  for (size_t i = 0; i < a->lane_ids.count; i++)
    TRY(lane_check(a->lane_ids.items[i], "lane_ids", error));
  TRY(text_check(a->namespace_, "namespace", NAME_MAX_BYTES, error));
  TRY(text_check(a->tag_key, "tag_key", TAG_KEY_MAX_BYTES, error));
  TRY(text_check(a->tag_value, "tag_value", TAG_VALUE_MAX_BYTES, error));
  if (text_present(a->tag_value) && !text_present(a->tag_key))
    return error_field(error, FF_CODE_invalid_input, "tag_key",
                       "is required when tag_value is set");
  if (!text_nonempty(a->cursor)) return FF_OK;
  TRY(exec_id_parse(a->cursor, "cursor", e->config.flow_partitions, &cursor, error));
  out->after = cursor.uuid;
  if (cursor.partition == out->partition) return FF_OK;
  return error_field(error, FF_CODE_invalid_input, "cursor",
                     "partition mismatch: the cursor belongs to a different partition");
}

enum ff_rc reconcile_execution_index_run(struct engine *e, const void *args, void *result,
                                         struct ff_error *error) {
  struct ff_reconcile_execution_index_result *r = result;
  struct check_index_args page;
  struct check_index_result found;
  struct arena arena;
  TRY(check_arguments(e, args, &page, error));
  arena_init(&arena);
  enum ff_rc rc = read_step(e, OP_check_index, &page, &found, &arena, error);
  for (uint32_t i = 0; rc == FF_OK && i < found.missing_count; i++) {
    bool missing;
    rc = is_missing(e, &page, found.missing[i], &missing, error);
    r->errors += missing;
  }
  if (rc == FF_OK) {
    r->processed = found.processed;
    if (found.more) exec_id_format((struct exec_id){page.partition, found.last}, &r->next_cursor);
  }
  arena_fini(&arena);
  return rc;
}
