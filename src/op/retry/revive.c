/*
 * See revive.h. The whole revival is one transaction, and its rounds of loading don't grow with the flow's depth.
 */
#include "op/retry/revive.h"

#include "op/flow/cascade.h"
#include "op/retry/erasure_fence.h"
#include "op/retry/replay_steps.h"
#include "op/retry/retry_key.h"

/* A skipped member after the retried one. */
struct candidate {
  const struct execution *run;
  struct edge_group group; /* counts the dependencies that are still lost as failed */
};

struct planner {
  struct tx *tx;
  struct flow_id flow;
  struct graph graph;
  struct candidate *candidates; /* for each node; `run` is NULL unless the member can restart */
  struct graph_node **queue;
  uint32_t queue_length;
};

static struct graph_node *downstream_of(const struct planner *p, const struct graph_node *node,
                                        uint32_t i) {
  return graph_find(&p->graph, p->graph.out[node->out + i]->downstream_execution_id);
}

static enum ff_rc is_lost(struct planner *p, const struct edge *edge, bool *lost) {
  const struct flow_member *upstream = NULL;
  TRY(flow_member_get(p->tx, p->flow, edge->upstream_execution_id, &upstream));
  *lost = edge->resolution != FF_edge_resolution_satisfied && upstream && upstream->last_outcome &&
          upstream->last_outcome != FF_terminal_outcome_success;
  return FF_OK;
}

static enum ff_rc load_candidate(struct planner *p, const struct graph_node *node) {
  struct execution key = {.partition = p->flow.partition, .id = node->id};
  const struct execution *run = NULL;
  const struct edge_group *group = NULL;
  uint32_t lost_count = 0;
  enum ff_rc worst = tx_get_execution(p->tx, &key, &run);
  tx_note(edge_group_get(p->tx, p->flow, node->id, &group), &worst);
  for (uint32_t i = 0; i < node->in_count; i++) {
    bool lost = false;
    tx_note(is_lost(p, p->graph.in[node->in + i], &lost), &worst);
    lost_count += lost;
  }
  TRY(worst);
  if (!run || !group || run->terminal_outcome != FF_terminal_outcome_skipped || run->erasing)
    return FF_OK;
  struct candidate *c = &p->candidates[node - p->graph.nodes];
  *c = (struct candidate){run, *group};
  c->group.succeeded = c->group.skipped = 0;
  c->group.failed = lost_count;
  return FF_OK;
}

/* Loads every member after the first of the queue at once. */
static enum ff_rc load_candidates(struct planner *p) {
  enum ff_rc worst = FF_OK;
  for (uint32_t at = 0; at < p->queue_length; at++)
    for (uint32_t i = 0; i < p->queue[at]->out_count; i++) {
      struct graph_node *next = downstream_of(p, p->queue[at], i);
      if (next->reached) continue;
      next->reached = true;
      p->queue[p->queue_length++] = next;
      tx_note(load_candidate(p, next), &worst);
    }
  return worst;
}

/* A member stays skipped while another failure still makes its dependencies impossible. */
static enum ff_rc choose_members(struct planner *p, struct revival *out) {
  p->queue_length = 1;
  for (uint32_t at = 0; at < p->queue_length; at++)
    for (uint32_t i = 0; i < p->queue[at]->out_count; i++) {
      struct graph_node *next = downstream_of(p, p->queue[at], i);
      struct candidate *c = &p->candidates[next - p->graph.nodes];
      bool was_lost = false;
      if (!c->run) continue;
      TRY(is_lost(p, p->graph.out[p->queue[at]->out + i], &was_lost));
      c->group.failed -= was_lost;
      if (edge_group_judge(&c->group) == FF_edge_group_state_impossible) continue;
      out->members[out->count++] = c->run;
      c->run = NULL;
      p->queue[p->queue_length++] = next;
    }
  return FF_OK;
}

enum ff_rc revival_plan(struct tx *tx, const struct execution *retried, struct revival *out) {
  struct planner p = {.tx = tx, .flow = flow_of_member(retried)};
  const struct flow *flow = NULL;
  *out = (struct revival){0};
  if (!uuid_is_nil(retried->flow_id)) TRY(flow_get(tx, p.flow, &flow));
  if (!flow || !flow->t_skipped) return FF_OK;
  TRY(graph_load(tx, flow, &p.graph));
  struct graph_node *first = graph_find(&p.graph, retried->id);
  if (!first) return FF_OK;
  p.candidates = ARENA_ARRAY(tx_arena(tx), struct candidate, p.graph.node_count);
  p.queue = ARENA_ARRAY(tx_arena(tx), struct graph_node *, p.graph.node_count);
  out->members = ARENA_ARRAY(tx_arena(tx), const struct execution *, p.graph.node_count);
  first->reached = true;
  p.queue[p.queue_length++] = first;
  TRY(load_candidates(&p));
  return choose_members(&p, out);
}

/* A skipped member was only waiting, so it keeps its steps and isn't bound by max_replay_count. */
static enum ff_rc revive(struct tx *tx, const struct execution *run, struct ff_str by,
                         struct ff_error *e) {
  struct retry_request request = {.args = {.keep = true, .force = true, .source_identity = by},
                                  .is_revival = true};
  struct retry_plan plan;
  TRY(erasure_fence_retry(tx, run, e));
  TRY(retry_plan_make(tx, run, &request, &plan, e));
  TRY(retry_take_key(tx, run, e));
  return execution_replay(tx, run, &plan, e);
}

enum ff_rc revival_carry_out(struct tx *tx, const struct revival *revival, struct ff_str by,
                             struct ff_error *e) {
  enum ff_rc worst = FF_OK;
  for (uint32_t i = 0; i < revival->count; i++) {
    enum ff_rc rc = revive(tx, revival->members[i], by, e);
    if (rc == FF_MISS) worst = rc;
    else TRY(rc);
  }
  return worst;
}
