/*
 * Every record of a store as text: what parity means. Goes through the vtable like
 * anybody else, by a reader of the engine's: a new connection takes a server longer than a dump.
 */
#include "engine/executor/read.h"
#include "engine/shards/shards.h"
#include "op/execution/execution.h"
#include "store/calls.h"
#include "test/lib/script.h"

#include <stdio.h>
#include <stdlib.h>

struct dumper {
  struct store_session *session;
  struct arena arena;
  struct buffer *out;
};

static void print(struct dumper *d, enum record_kind kind, const void *record) {
  if (record_is_of_admission(kind)) { /* their versions depend on how the store handles races */
    struct record_head *copy = record_clone(kind, record, &d->arena);
    copy->version = 1;
    record = copy;
  }
  record_dump(kind, record, d->out);
  buffer_append_char(d->out, '\n');
}

/* Ranges to be read in one fetch: a script dumps its store thousands of times, and a server is a round trip
 * away. */
struct ranges {
  struct record_scan *scans;
  uint32_t count;
};

static void add(struct dumper *d, struct ranges *r, enum index_id index, const void *from) {
  enum record_kind kind = index_infos[index].kind;
  void *copy = arena_alloc(&d->arena, record_infos[kind].size);
  memcpy(copy, from, record_infos[kind].size);
  r->scans[r->count++] = (struct record_scan){.index = index, .from = copy, .limit = 100000};
}

static bool fetch(struct dumper *d, struct record_get *gets, uint32_t count,
                  const struct ranges *r) {
  struct ff_error error;
  int64_t now;
  if (store_fetch(d->session, &d->arena, gets, count, r->scans, r->count, &now, &error) == FF_OK)
    return true;
  buffer_printf(d->out, "!%s %s\n", ff_code_name(error.code), error.detail);
  return false;
}

static void print_ranges(struct dumper *d, const struct ranges *r);

/* What belongs to an execution: the last ranges are what suspensions leave behind, steps and signals for them. */
static void dump_execution(struct dumper *d, const struct execution *x) {
  struct exec_id id = execution_id_of(x);
  struct record_scan scans[17];
  struct ranges r = {scans, 0};
#define OF_EXECUTION(type) (&(struct type){.partition = id.partition, .execution_id = id.uuid})
  struct record_get gets[] = {{RECORD_KIND_payload, EXECUTION_KEY(payload, id), NULL},
                             {RECORD_KIND_result, EXECUTION_KEY(result, id), NULL},
                             {RECORD_KIND_policy, EXECUTION_KEY(policy, id), NULL},
                             {RECORD_KIND_grant, EXECUTION_KEY(grant, id), NULL},
                             {RECORD_KIND_restart, OF_EXECUTION(restart), NULL},
                             {RECORD_KIND_suspension, OF_EXECUTION(suspension), NULL}};
  add(d, &r, INDEX_attempt_by_execution, OF_EXECUTION(attempt));
  add(d, &r, INDEX_waitpoint_by_execution, OF_EXECUTION(waitpoint));
  add(d, &r, INDEX_signal_by_execution, OF_EXECUTION(signal));
  add(d, &r, INDEX_signal_dedup_by_execution, OF_EXECUTION(signal_dedup));
  add(d, &r, INDEX_suspend_replay_by_execution, OF_EXECUTION(suspend_replay));
  add(d, &r, INDEX_step_by_execution, OF_EXECUTION(step));
  add(d, &r, INDEX_step_result_by_execution, OF_EXECUTION(step_result));
  add(d, &r, INDEX_mail_by_execution, OF_EXECUTION(mail));
  add(d, &r, INDEX_undone_step_by_execution, OF_EXECUTION(undone_step));
  add(d, &r, INDEX_exposed_value_by_execution, OF_EXECUTION(exposed_value));
  add(d, &r, INDEX_inbound_request_by_execution, OF_EXECUTION(inbound_request));
  add(d, &r, INDEX_sent_key_by_execution, OF_EXECUTION(sent_key));
  add(d, &r, INDEX_step_output_by_execution, OF_EXECUTION(step_output));
  add(d, &r, INDEX_step_log_by_execution, OF_EXECUTION(step_log));
  add(d, &r, INDEX_tag_row_by_execution, OF_EXECUTION(tag_row));
#undef OF_EXECUTION
  if (!fetch(d, gets, ARRAY_LEN(gets), &r)) return;
  for (size_t i = 0; i < ARRAY_LEN(gets); i++)
    if (gets[i].record) print(d, gets[i].kind, gets[i].record);
    else if (gets[i].unreadable) buffer_printf(d->out, "!%s\n", gets[i].unreadable->detail);
  print_ranges(d, &r);
}

static void dump_flow(struct dumper *d, const struct flow *flow) {
  struct record_scan scans[4];
  struct ranges r = {scans, 0};
#define OF_FLOW(type) (&(struct type){.partition = flow->partition, .flow_id = flow->flow_id})
  add(d, &r, INDEX_flow_member_by_flow, OF_FLOW(flow_member));
  add(d, &r, INDEX_edge_by_flow, OF_FLOW(edge));
  add(d, &r, INDEX_edge_group_by_flow, OF_FLOW(edge_group));
  add(d, &r, INDEX_pending_cancel_by_flow, OF_FLOW(pending_cancel));
#undef OF_FLOW
  if (fetch(d, NULL, 0, &r)) print_ranges(d, &r);
}

static void dump_quota(struct dumper *d, const struct quota *quota) {
  struct record_scan scans[2];
  struct ranges r = {scans, 0};
#define OF_QUOTA(type) \
  (&(struct type){.partition = quota->partition, .quota_policy_id = quota->quota_policy_id})
  add(d, &r, INDEX_quota_window_by_policy, OF_QUOTA(quota_window));
  add(d, &r, INDEX_quota_admission_by_policy, OF_QUOTA(quota_admission));
#undef OF_QUOTA
  if (fetch(d, NULL, 0, &r)) print_ranges(d, &r);
}

static void dump_lane(struct dumper *d, const struct lane *lane) {
  struct record_scan scan;
  struct ranges r = {&scan, 0};
  add(d, &r, INDEX_requirement_set_by_lane, &(struct requirement_set){.lane_id = lane->lane_id});
  if (fetch(d, NULL, 0, &r)) print_ranges(d, &r);
}

static void print_ranges(struct dumper *d, const struct ranges *r) {
  for (const struct record_scan *scan = r->scans; scan < r->scans + r->count; scan++) {
    enum record_kind kind = index_infos[scan->index].kind;
    for (uint32_t i = 0; i < scan->unreadable_count; i++)
      buffer_printf(d->out, "!%s\n", scan->unreadable[i]->detail);
    for (uint32_t i = 0; i < scan->count; i++) {
      print(d, kind, scan->records[i]);
      if (kind == RECORD_KIND_execution) dump_execution(d, scan->records[i]);
      if (kind == RECORD_KIND_flow) dump_flow(d, scan->records[i]);
      if (kind == RECORD_KIND_quota) dump_quota(d, scan->records[i]);
      if (kind == RECORD_KIND_lane) dump_lane(d, scan->records[i]);
    }
  }
}

/* From the lowest record of its kind. */
static void add_all(struct dumper *d, struct ranges *r, enum index_id index) {
  void *from = arena_alloc(&d->arena, record_infos[index_infos[index].kind].size);
  record_init(index_infos[index].kind, from);
  add(d, r, index, from);
}

void engine_dump(struct engine *e, struct buffer *out) {
  static const enum index_id whole[] = {
      INDEX_token_key_by_kid,   INDEX_lane_by_id,         INDEX_walk_execution,
      INDEX_idempotency_expiry, INDEX_kind_key_expiry,    INDEX_flow_all,
      INDEX_cascade_backlog_due, INDEX_walk_shared_policy, INDEX_walk_erasure,
      INDEX_pending_cancel_group_due, INDEX_cancel_backlog_due, INDEX_event_by_id,
      INDEX_budget_dedup_expiry, INDEX_limit_by_name, INDEX_walk_queue, INDEX_walk_lane_share,
      INDEX_walk_published_event, INDEX_walk_event_topic, INDEX_walk_event_delivery,
      INDEX_walk_event_receipt, INDEX_walk_event_listener, INDEX_walk_subject_run,
      INDEX_walk_event_subscription, INDEX_walk_incomplete_undo, INDEX_walk_deleted_parent,
      INDEX_walk_registered_task, INDEX_walk_task_definition, INDEX_walk_task_app,
      INDEX_walk_task_backlog};
  const struct op_config *config = engine_config(e);
  if (config->shard_count && e->front == e) {
    engine_dump(shards_of(e)->view.engine, out);
    return;
  }
  uint32_t budgets = config->budget_partitions, quotas = config->quota_partitions;
  struct dumper d = {.out = out};
  struct ff_error error;
  arena_init(&d.arena);
  INVARIANT(reader_take(e, &d.session, &error) == FF_OK);
  struct ranges r = {
      ARENA_ARRAY(&d.arena, struct record_scan, ARRAY_LEN(whole) + 2 * budgets + quotas), 0};
  for (size_t i = 0; i < ARRAY_LEN(whole); i++) add_all(&d, &r, whole[i]);
  for (uint32_t i = 0; i < budgets; i++) {
    add(&d, &r, INDEX_budget_by_id, &(struct budget){.partition = (uint16_t)i});
    add(&d, &r, INDEX_budget_ledger_by_id, &(struct budget_ledger){.partition = (uint16_t)i});
  }
  for (uint32_t i = 0; i < quotas; i++)
    add(&d, &r, INDEX_quota_by_id, &(struct quota){.partition = (uint16_t)i});
  if (fetch(&d, NULL, 0, &r)) print_ranges(&d, &r);
  reader_give(e, d.session);
  arena_fini(&d.arena);
}

void script_dump(struct script *s, struct buffer *out) { engine_dump(script_engine(s), out); }
