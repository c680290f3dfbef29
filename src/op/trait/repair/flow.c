/*
 * reconcile_sibling_cancel_group and project_flow_summary: looking after what the
 * transactions of flows keep right by themselves.
 */
#include "op/trait/repair/repair.h"
#include "op/flow/state.h"

#include "flowfabric/flow_repair.h"

/* PT-7: a partition given with a flow is the flow's. */
static enum ff_rc check_partition(const struct op_config *config, struct ff_str partition,
                                  const char *field, struct flow_id flow, struct ff_error *e) {
  uint16_t given;
  TRY(partition_parse(partition, field, config->flow_partitions, &given, e));
  if (given == flow.partition) return FF_OK;
  return error_field(e, FF_CODE_invalid_input, field,
                     "got partition {fp:%u}, but the flow is in partition {fp:%u}; pass the "
                     "flow's partition", given, flow.partition);
}

/* ---- reconcile_sibling_cancel_group, and the arguments of drain_sibling_cancel_group ---- */

enum ff_rc sibling_group_parse(const struct op_config *config,
                               const struct ff_drain_sibling_cancel_group_args *a,
                               struct sibling_group *out, struct ff_error *e) {
  TRY(flow_id_parse(a->flow_id, config, &out->flow, e));
  TRY(check_partition(config, a->flow_partition, "flow_partition", out->flow, e));
  TRY(exec_id_parse(a->downstream_execution_id, "downstream_execution_id",
                    config->flow_partitions, &out->downstream, e));
  return flow_check_partition(out->flow, out->downstream, "downstream_execution_id", e);
}

static_assert(sizeof(struct ff_drain_sibling_cancel_group_args) ==
                  sizeof(struct ff_reconcile_sibling_cancel_group_args),
              "the same arguments");

static enum ff_rc group_prepare(const struct op_config *config, const void *args, void *prep,
                                struct arena *arena, struct ff_error *e) {
  (void)arena;
  return sibling_group_parse(config, args, prep, e);
}

static struct pending_cancel_group pending_key(const struct sibling_group *g) {
  return (struct pending_cancel_group){.partition = g->flow.partition,
                                       .flow_id = g->flow.uuid,
                                       .downstream_execution_id = g->downstream.uuid};
}

static void group_declare(struct declare *d, const void *args, const void *prep) {
  const struct sibling_group *p = prep;
  struct pending_cancel_group key = pending_key(p);
  (void)args;
  declare_flow(d, p->flow);
  declare_edge_group(d, p->flow, p->downstream.uuid);
  declare_get(d, RECORD_KIND_pending_cancel_group, &key);
}

/* Whether somebody on the list is alive. A list that does not parse names nobody. */
static enum ff_rc any_alive(struct tx *tx, struct flow_id id, const struct edge_group *g,
                            bool *alive) {
  const struct uuid *ids = NULL;
  uint32_t count = 0;
  enum ff_rc worst = FF_OK;
  *alive = false;
  if (!siblings_decode(tx_arena(tx), g->sibling_cancel_members, &ids, &count)) return FF_OK;
  for (uint32_t i = 0; i < count; i++) {
    const struct flow_member *member = NULL;
    enum ff_rc rc = flow_member_get(tx, id, ids[i], &member);
    if (rc != FF_OK) worst = rc;
    *alive |= member && !member->last_outcome;
  }
  return worst;
}

static enum ff_rc reconcile_group(struct tx *tx, const void *args, const void *prep, void *result,
                                  struct ff_error *e) {
  const struct sibling_group *p = prep;
  struct ff_reconcile_sibling_cancel_group_result *r = result;
  struct pending_cancel_group key = pending_key(p);
  const struct pending_cancel_group *pending = NULL;
  const struct edge_group *group = NULL;
  bool alive = false;
  (void)args, (void)e;
  TRY(tx_get_pending_cancel_group(tx, &key, &pending));
  TRY(edge_group_get(tx, p->flow, p->downstream.uuid, &group));
  r->outcome = FF_outcome_no_op;
  if (!pending) return FF_OK;
  if (group && group->sibling_cancel_pending) {
    TRY(any_alive(tx, p->flow, group, &alive));
    if (alive) return FF_OK;
    edge_group_forget_siblings(tx, group);
    r->outcome = FF_outcome_completed_drain;
  } else {
    r->outcome = FF_outcome_sremmed_stale;
  }
  tx_delete_pending_cancel_group(tx, pending);
  return FF_OK;
}

/* M-14 */
static enum ff_rc group_run(struct tx *tx, const void *args, const void *prep, void *result,
                            struct ff_error *e) {
  const struct ff_reconcile_sibling_cancel_group_result *r = result;
  TRY(reconcile_group(tx, args, prep, result, e));
  tx_count(tx, METRIC_sibling_reconcile, (struct ff_str){0},
           r->outcome == FF_outcome_no_op             ? METRIC_action_no_op
           : r->outcome == FF_outcome_completed_drain ? METRIC_action_completed_drain
                                                      : METRIC_action_sremmed_stale,
           1);
  return FF_OK;
}

const struct op_code op_code_reconcile_sibling_cancel_group = {
    sizeof(struct sibling_group), group_prepare, group_declare, group_run};

/* ---- project_flow_summary ---- */

enum { LIVING_MAX = 10000 }; /* whose states are looked at */

static enum ff_rc summary_prepare(const struct op_config *config, const void *args, void *prep,
                                  struct arena *arena, struct ff_error *e) {
  const struct ff_project_flow_summary_args *a = args;
  struct flow_id *id = prep;
  (void)arena;
  TRY(flow_id_parse(a->flow_id, config, id, e));
  return check_partition(config, a->partition, "partition", *id, e);
}

static void summary_declare(struct declare *d, const void *args, const void *prep) {
  (void)args;
  declare_flow(d, *(const struct flow_id *)prep);
}

struct recount {
  uint32_t ended[FF_terminal_outcome_COUNT], lost_quorum;
  uint32_t living[FF_public_state_COUNT], living_seen;
  uint32_t members;
  enum ff_flow_public_state state; /* of the living */
};

static enum ff_rc count_member(struct tx *tx, const struct flow_member *m, struct recount *c) {
  struct execution key = {.partition = m->partition, .id = m->execution_id};
  const struct execution *x = NULL;
  c->members++;
  c->lost_quorum += m->lost_quorum;
  if (m->last_outcome) {
    c->ended[m->last_outcome]++;
    return FF_OK;
  }
  if (c->living_seen == LIVING_MAX) return FF_OK;
  c->living_seen++;
  TRY(tx_get_execution(tx, &key, &x));
  if (!x) return FF_OK;
  c->living[execution_public_state(x)]++;
  c->state = flow_state_with(c->state, x);
  return FF_OK;
}

/* All executions are asked for before the first FF_MISS is handed up. */
static enum ff_rc count_members(struct tx *tx, const struct flow *f, struct recount *c) {
  struct flow_member from = {.partition = f->partition, .flow_id = f->flow_id};
  enum ff_rc worst = FF_OK;
  struct tx_scan scan;
  *c = (struct recount){.state = FF_flow_public_state_open};
  TRY(tx_scan_open(tx, INDEX_flow_member_by_flow, &from, false, f->node_count + 1, &scan));
  for (;;) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    if (!record) return worst;
    tx_note(count_member(tx, record, c), &worst);
  }
}

/* FD-10 */
static void correct(uint32_t *counter, uint32_t counted, uint32_t *corrected) {
  *corrected += *counter != counted;
  *counter = counted;
}

static uint32_t correct_all(struct flow *f, const struct recount *c) {
  uint32_t corrected = 0;
  correct(&f->node_count, c->members, &corrected);
  correct(&f->t_completed, c->ended[FF_terminal_outcome_success], &corrected);
  correct(&f->t_failed, c->ended[FF_terminal_outcome_failed], &corrected);
  correct(&f->t_cancelled, c->ended[FF_terminal_outcome_cancelled], &corrected);
  correct(&f->t_expired, c->ended[FF_terminal_outcome_expired], &corrected);
  correct(&f->t_skipped, c->ended[FF_terminal_outcome_skipped], &corrected);
  correct(&f->t_cancelled_quorum, c->lost_quorum, &corrected);
  return corrected;
}

static struct ff_flow_summary summarize(const struct flow *f, const struct recount *c,
                                        int64_t now) {
  enum ff_flow_public_state settled = flow_settled_state(f);
  return (struct ff_flow_summary){
      .total_members = c->members,
      .sampled_members = c->members - flow_alive(f) + c->living_seen,
      .members_completed = f->t_completed,
      .members_failed = f->t_failed,
      .members_cancelled = f->t_cancelled,
      .members_expired = f->t_expired,
      .members_skipped = f->t_skipped,
      .members_active = c->living[FF_public_state_active],
      .members_suspended = c->living[FF_public_state_suspended],
      .members_waiting =
          c->living[FF_public_state_waiting] + c->living[FF_public_state_resumable],
      .members_delayed = c->living[FF_public_state_delayed],
      .members_rate_limited = c->living[FF_public_state_rate_limited],
      .members_waiting_children = c->living[FF_public_state_waiting_children],
      .public_flow_state = (uint8_t)(settled ? settled : c->state),
      .last_summary_update_at = now};
}

static void store(struct flow *f, const struct ff_flow_summary *s) {
  f->total_members = s->total_members;
  f->sampled_members = s->sampled_members;
  f->members_completed = s->members_completed;
  f->members_failed = s->members_failed;
  f->members_cancelled = s->members_cancelled;
  f->members_expired = s->members_expired;
  f->members_skipped = s->members_skipped;
  f->members_active = s->members_active;
  f->members_suspended = s->members_suspended;
  f->members_waiting = s->members_waiting;
  f->members_delayed = s->members_delayed;
  f->members_rate_limited = s->members_rate_limited;
  f->members_waiting_children = s->members_waiting_children;
  f->public_flow_state = s->public_flow_state;
  f->last_summary_update_at = s->last_summary_update_at;
}

static enum ff_rc summary_run(struct tx *tx, const void *args, const void *prep, void *result,
                              struct ff_error *e) {
  struct ff_project_flow_summary_result *r = result;
  const struct flow *read = NULL;
  struct recount c;
  (void)args, (void)e;
  TRY(flow_get(tx, *(const struct flow_id *)prep, &read));
  if (!read) return FF_OK;
  TRY(count_members(tx, read, &c));
  if (!c.members) return FF_OK;
  struct flow *f = tx_edit_flow(tx, read);
  r->written = true;
  r->corrected = correct_all(f, &c);
  r->summary = summarize(f, &c, tx_now(tx));
  store(f, &r->summary);
  return FF_OK;
}

const struct op_code op_code_project_flow_summary = {sizeof(struct flow_id), summary_prepare,
                                                     summary_declare, summary_run};
