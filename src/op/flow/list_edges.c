/*
 * list_edges, describe_edge: an edge is found by its ends through indexes over the edges
 * themselves, so that no list of neighbours can disagree with them (FQ-11).
 */
#include "op/flow/edge.h"

#include "flowfabric/flow_read.h"

#include <stdlib.h>

enum { PAGE_MAX = 10000 };

static void view_edge(const struct edge *edge, struct ff_edge *out) {
  *out = (struct ff_edge){.dependency_kind = edge->dependency_kind,
                          .satisfaction_condition = edge->satisfaction_condition,
                          .data_passing_ref = edge->data_passing_ref,
                          .edge_state = (uint8_t)edge_state(edge),
                          .created_at = edge->created_at,
                          .created_by = TEXT_LIT("engine")};
  uuid_format_id(edge->edge_id, &out->edge_id);
  uuid_format_id(edge->flow_id, &out->flow_id);
  exec_id_format((struct exec_id){edge->partition, edge->upstream_execution_id},
                 &out->upstream_execution_id);
  exec_id_format((struct exec_id){edge->partition, edge->downstream_execution_id},
                 &out->downstream_execution_id);
}

/* ---- list_edges ---- */

struct list_prep {
  struct flow_id flow;
  enum index_id index;
  struct edge from; /* edge_id: the cursor */
  bool nobody;      /* of another partition: no member of the flow */
};

static enum ff_rc list_prepare(const struct op_config *config, const void *args, void *prep,
                               struct arena *arena, struct ff_error *e) {
  const struct ff_list_edges_args *a = args;
  struct list_prep *p = prep;
  struct exec_id node = {0};
  bool named = text_nonempty(a->execution_id);
  (void)arena;
  TRY(flow_id_parse(a->flow_id, config, &p->flow, e));
  if (a->direction >= FF_edge_direction_COUNT)
    return error_field(e, FF_CODE_invalid_input, "direction", "must be outgoing or incoming");
  if (named != (a->direction != FF_edge_direction_none))
    return error_field(e, FF_CODE_invalid_input, named ? "direction" : "execution_id",
                       "direction and execution_id must be passed together");
  if (named)
    TRY(exec_id_parse(a->execution_id, "execution_id", config->flow_partitions, &node, e));
  p->nobody = named && node.partition != p->flow.partition;
  p->from = (struct edge){.partition = p->flow.partition, .flow_id = p->flow.uuid};
  p->index = INDEX_edge_by_flow;
  if (a->direction == FF_edge_direction_outgoing) {
    p->index = INDEX_edge_out;
    p->from.upstream_execution_id = node.uuid;
  } else if (a->direction == FF_edge_direction_incoming) {
    p->index = INDEX_edge_in;
    p->from.downstream_execution_id = node.uuid;
  }
  if (!text_nonempty(a->cursor)) return FF_OK;
  return uuid_parse_field(a->cursor, "cursor", &p->from.edge_id, e);
}

/* Inbound edges are indexed by their upstream: all of them are looked at, whatever the cursor. */
static bool starts_behind(const struct list_prep *p) {
  return p->index != INDEX_edge_in && !uuid_is_nil(p->from.edge_id);
}

static void list_declare(struct declare *d, const void *args, const void *prep) {
  const struct list_prep *p = prep;
  (void)args;
  declare_flow(d, p->flow);
  if (!p->nobody) declare_scan(d, p->index, &p->from, starts_behind(p), PAGE_MAX + 1);
}

static int by_id(const void *a, const void *b) {
  return uuid_compare((*(const struct edge *const *)a)->edge_id,
                      (*(const struct edge *const *)b)->edge_id);
}

/* Those behind the cursor, in the order of their ids; of the indexes in that order one page. */
static enum ff_rc collect(struct tx *tx, const struct list_prep *p, const struct edge ***out,
                          size_t *count) {
  size_t capacity = 64;
  struct tx_scan scan;
  TRY(tx_scan_open(tx, p->index, &p->from, starts_behind(p), PAGE_MAX + 1, &scan));
  *out = ARENA_ARRAY(tx_arena(tx), const struct edge *, capacity);
  for (*count = 0; p->index == INDEX_edge_in || *count <= PAGE_MAX;) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    if (!record) break;
    if (uuid_compare(((const struct edge *)record)->edge_id, p->from.edge_id) <= 0) continue;
    if (*count == capacity) {
      const struct edge **more = ARENA_ARRAY(tx_arena(tx), const struct edge *, 2 * capacity);
      memcpy(more, *out, capacity * sizeof(const struct edge *));
      *out = more;
      capacity *= 2;
    }
    (*out)[(*count)++] = record;
  }
  if (p->index == INDEX_edge_in && *count) qsort(*out, *count, sizeof **out, by_id);
  return FF_OK;
}

static enum ff_rc list_run(struct tx *tx, const void *args, const void *prep, void *result,
                           struct ff_error *e) {
  const struct list_prep *p = prep;
  struct ff_list_edges_result *r = result;
  const struct flow *f = NULL;
  const struct edge **edges = NULL;
  size_t count = 0;
  (void)args, (void)e;
  if (p->nobody) return FF_OK;
  TRY(flow_get(tx, p->flow, &f));
  if (!f) return FF_OK;
  TRY(collect(tx, p, &edges, &count));
  size_t shown = count < PAGE_MAX ? count : PAGE_MAX;
  struct ff_edge *page = ARENA_ARRAY(tx_arena(tx), struct ff_edge, shown + 1);
  for (size_t i = 0; i < shown; i++) view_edge(edges[i], &page[i]);
  r->edges = (struct ff_edges){page, shown};
  if (count > shown) r->next_cursor = ff_text(page[shown - 1].edge_id.text);
  return FF_OK;
}

const struct op_code op_code_list_edges = {sizeof(struct list_prep), list_prepare, list_declare,
                                           list_run};

/* ---- describe_edge ---- */

struct describe_prep {
  struct flow_id flow;
  struct edge key;
};

static enum ff_rc describe_prepare(const struct op_config *config, const void *args, void *prep,
                                   struct arena *arena, struct ff_error *e) {
  const struct ff_describe_edge_args *a = args;
  struct describe_prep *p = prep;
  (void)arena;
  TRY(flow_id_parse(a->flow_id, config, &p->flow, e));
  p->key = (struct edge){.partition = p->flow.partition, .flow_id = p->flow.uuid};
  return own_uuid_parse(a->edge_id, "edge_id", &p->key.edge_id, e);
}

static void describe_declare(struct declare *d, const void *args, const void *prep) {
  const struct describe_prep *p = prep;
  (void)args;
  declare_flow(d, p->flow);
  declare_get(d, RECORD_KIND_edge, &p->key);
}

static enum ff_rc describe_run(struct tx *tx, const void *args, const void *prep, void *result,
                               struct ff_error *e) {
  const struct describe_prep *p = prep;
  struct ff_describe_edge_result *r = result;
  const struct flow *f = NULL;
  const struct edge *edge = NULL;
  (void)args, (void)e;
  TRY(flow_get(tx, p->flow, &f));
  TRY(tx_get_edge(tx, &p->key, &edge));
  if (!f || !edge) return FF_OK;
  r->outcome = FF_outcome_ok;
  view_edge(edge, &r->edge);
  return FF_OK;
}

const struct op_code op_code_describe_edge = {sizeof(struct describe_prep), describe_prepare,
                                              describe_declare, describe_run};
