/*
 * Tests one run against the filters of query_executions.
 */
#include "op/access/access.h"
#include "op/limit/queue.h"
#include "op/query/query.h"

static bool tag_matches(const struct ff_query_executions_args *a, const struct ff_pairs *tags) {
  for (size_t i = 0; i < tags->count; i++)
    if (text_equal(tags->items[i].key, a->tag_key))
      return !text_present(a->tag_value) || text_equal(tags->items[i].value, a->tag_value);
  return false;
}

/* Whether work waits behind a full limit is looked up only when that makes a difference. */
static enum ff_rc state_matches(struct tx *tx, uint32_t states, const struct execution *x,
                                bool *match) {
  uint8_t state = (uint8_t)execution_public_state(x);
  uint32_t either = 1U << FF_public_state_waiting | 1U << FF_public_state_rate_limited;
  enum ff_rc rc = FF_OK;
  if (execution_uses_tree(x) && (states & either) && (states & either) != either)
    rc = queue_shown_state(tx, x, &state);
  *match = states >> state & 1;
  return rc;
}

enum ff_rc query_row_matches(struct tx *tx, const struct ff_query_executions_args *a,
                             const struct query_prep *p, const struct execution *x, bool *match,
                             enum ff_rc *guessed, struct ff_error *e) {
  bool ended = a->ended_from || a->ended_to;
  *match = access_sees_run(tx, x);
  if (*match) tx_note(state_matches(tx, p->states, x, match), guessed);
  if (!*match) return FF_OK;
  *match = false;
  if (text_present(a->namespace_) && !text_equal(a->namespace_, x->namespace_)) return FF_OK;
  if (text_present(a->lane_id) && !text_equal(a->lane_id, x->lane_id)) return FF_OK;
  if (text_present(a->execution_kind) && !text_equal(a->execution_kind, x->execution_kind))
    return FF_OK;
  if (p->by_flow && !uuid_equal(p->flow.uuid, x->flow_id)) return FF_OK;
  if (ended && (x->completed_at == 0 || x->completed_at < a->ended_from)) return FF_OK;
  if (a->ended_to && x->completed_at >= a->ended_to) return FF_OK;
  *match = true;
  if (!text_present(a->tag_key)) return FF_OK;
  struct ff_pairs tags;
  TRY(read_tags("query_executions", x, tx_arena(tx), &tags, e));
  *match = tag_matches(a, &tags);
  return FF_OK;
}

bool query_is_created_within(const struct ff_query_executions_args *a, const struct execution *x) {
  return x->created_at >= a->created_from && (!a->created_to || x->created_at < a->created_to);
}

enum ff_rc query_matches(struct tx *tx, const struct ff_query_executions_args *a,
                         const struct query_prep *p, const struct execution *x, bool *match,
                         struct ff_error *e) {
  enum ff_rc guessed = FF_OK;
  *match = query_is_created_within(a, x);
  if (*match) TRY(query_row_matches(tx, a, p, x, match, &guessed, e));
  TRY(guessed);
  return *match ? run_filter_matches(tx, a, &p->filter, x, match) : FF_OK;
}
