/*
 * read_flow_graph: the data needed to draw a flow. It returns the members with their states and depths, and the edges
 * between them.
 */
#include "op/execution/read.h"
#include "op/flow/edge.h"
#include "op/flow/graph.h"
#include "op/limit/run_status.h"

#include "flowfabric/flow_read.h"

enum { MEMBERS_MAX = 10000 };

static enum ff_rc graph_prepare(const struct op_config *config, const void *args, void *prep,
                                struct arena *arena, struct ff_error *e) {
  const struct ff_read_flow_graph_args *a = args;
  (void)arena;
  return flow_id_parse(a->flow_id, config, prep, e);
}

static void graph_declare(struct declare *d, const void *args, const void *prep) {
  struct flow_id id = *(const struct flow_id *)prep;
  struct flow_member from = {.partition = id.partition, .flow_id = id.uuid};
  (void)args;
  declare_flow(d, id);
  declare_scan(d, INDEX_flow_member_by_flow, &from, false, MEMBERS_MAX + 1);
}

/* ---- levels ---- */

/* A node's level is the length of the longest path to it from a node without upstreams. Nodes are
 * visited in topological order. */
static void set_levels(struct tx *tx, const struct graph *g, uint32_t *levels) {
  uint32_t *left = ARENA_ARRAY(tx_arena(tx), uint32_t, g->node_count + 1);
  uint32_t *queue = ARENA_ARRAY(tx_arena(tx), uint32_t, g->node_count + 1), count = 0;
  for (uint32_t i = 0; i < g->node_count; i++) {
    left[i] = g->nodes[i].in_count;
    if (!left[i]) queue[count++] = i;
  }
  for (uint32_t at = 0; at < count; at++) {
    const struct graph_node *node = &g->nodes[queue[at]];
    for (uint32_t i = 0; i < node->out_count; i++) {
      uint32_t next =
          (uint32_t)(graph_find(g, g->out[node->out + i]->downstream_execution_id) - g->nodes);
      uint32_t level = levels[queue[at]] + 1;
      if (levels[next] < level) levels[next] = level;
      if (!--left[next]) queue[count++] = next;
    }
  }
}

/* ---- members ---- */

/* For a purged execution, the member record still has the outcome. */
static enum ff_public_state state_of(const struct flow_member *m, const struct execution *x) {
  static const uint8_t ends[FF_terminal_outcome_COUNT] = {
      [FF_terminal_outcome_success] = FF_public_state_completed,
      [FF_terminal_outcome_failed] = FF_public_state_failed,
      [FF_terminal_outcome_cancelled] = FF_public_state_cancelled,
      [FF_terminal_outcome_expired] = FF_public_state_expired,
      [FF_terminal_outcome_skipped] = FF_public_state_skipped};
  return x ? execution_public_state(x) : (enum ff_public_state)ends[m->last_outcome];
}

static void view_member(struct tx *tx, const struct flow_member *m, const struct execution *x,
                        struct ff_drawn_member *out) {
  *out = (struct ff_drawn_member){.public_state = (uint8_t)state_of(m, x)};
  exec_id_format((struct exec_id){m->partition, m->execution_id}, &out->execution_id);
  if (!x) return;
  out->execution_kind = x->execution_kind;
  out->lane_id = x->lane_id;
  out->created_at = x->created_at;
  out->started_at = x->started_at;
  out->completed_at = x->completed_at;
  out->failure_reason = x->failure_reason;
  if (text_present(x->tags)) out->tags = tags_decode(tx_arena(tx), x->tags);
}

/* Fills `places` with each graph node's index among the members, plus 1. */
static enum ff_rc read_members(struct tx *tx, struct flow_id id, const struct graph *g,
                               uint32_t *places, struct ff_read_flow_graph_result *r) {
  struct flow_member from = {.partition = id.partition, .flow_id = id.uuid};
  struct ff_drawn_member *members = ARENA_ARRAY(tx_arena(tx), struct ff_drawn_member, MEMBERS_MAX);
  struct ff_str *statuses = ARENA_ARRAY(tx_arena(tx), struct ff_str, MEMBERS_MAX);
  uint32_t *levels = ARENA_ARRAY(tx_arena(tx), uint32_t, g->node_count + 1), count = 0;
  enum ff_rc worst = FF_OK;
  struct tx_scan scan;
  set_levels(tx, g, levels);
  TRY(tx_scan_open(tx, INDEX_flow_member_by_flow, &from, false, MEMBERS_MAX + 1, &scan));
  for (;;) {
    const void *record = NULL;
    const struct execution *x = NULL;
    TRY(tx_scan_next(&scan, &record));
    const struct flow_member *m = record;
    r->more = m && count == MEMBERS_MAX;
    if (!m || r->more) break;
    struct execution key = {.partition = m->partition, .id = m->execution_id};
    enum ff_rc rc =
        tx_get_execution(tx, &key, &x); /* requests all members before returning FF_MISS */
    if (rc == FF_MISS) worst = rc;
    const struct graph_node *node = graph_find(g, m->execution_id);
    if (run_status_word(tx, x, &statuses[count]) == FF_MISS) worst = FF_MISS;
    view_member(tx, m, x, &members[count++]);
    if (!node) continue;
    members[count - 1].level = levels[node - g->nodes];
    places[node - g->nodes] = count;
  }
  r->members = (struct ff_drawn_members){members, count};
  r->statuses = (struct ff_strs){statuses, count};
  return worst;
}

static void view_edges(struct tx *tx, const struct graph *g, const uint32_t *places,
                       struct ff_read_flow_graph_result *r) {
  struct ff_drawn_edge *edges = ARENA_ARRAY(tx_arena(tx), struct ff_drawn_edge, g->edge_count + 1);
  size_t count = 0;
  for (uint32_t i = 0; i < g->edge_count; i++) {
    const struct edge *edge = g->out[i];
    uint32_t from = places[graph_find(g, edge->upstream_execution_id) - g->nodes];
    uint32_t to = places[graph_find(g, edge->downstream_execution_id) - g->nodes];
    if (from && to)
      edges[count++] = (struct ff_drawn_edge){from - 1, to - 1, (uint8_t)edge_state(edge)};
  }
  r->edges = (struct ff_drawn_edges){edges, count};
}

static enum ff_rc graph_run(struct tx *tx, const void *args, const void *prep, void *result,
                            struct ff_error *e) {
  struct ff_read_flow_graph_result *r = result;
  struct flow_id id = *(const struct flow_id *)prep;
  const struct flow *f = NULL;
  struct graph g;
  (void)args, (void)e;
  TRY(flow_get(tx, id, &f));
  if (!f) return FF_OK;
  TRY(graph_load(tx, f, &g));
  uint32_t *places = ARENA_ARRAY(tx_arena(tx), uint32_t, g.node_count + 1);
  TRY(read_members(tx, id, &g, places, r));
  view_edges(tx, &g, places, r);
  r->outcome = FF_outcome_ok;
  return FF_OK;
}

const struct op_code op_code_read_flow_graph = {sizeof(struct flow_id), graph_prepare,
                                                graph_declare, graph_run};
