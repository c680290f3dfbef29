/*
 * Filters that name few enough runs to load and sort them all: a search, the start of an ID, and recent failures.
 */
#include "op/access/access.h"
#include "op/query/query.h"

enum {
  SEARCH_HITS_MAX = 100000, /* all hits of one millisecond must fit */
  SEARCH_MAX_BYTES = 1024,
  PREFIX_MATCHES_MAX = 20,
  FAILURES_MAX = 1000,
  FAILURES_EXPECTED = 64
};

/* ---- the start of an ID ---- */

static enum ff_rc add_by_id_prefix(struct tx *tx, struct ff_str text, struct run_candidates *out) {
  uint32_t partitions = tx_config(tx)->flow_partitions, most = out->count + PREFIX_MATCHES_MAX;
  struct id_prefix prefix;
  enum ff_rc worst = FF_OK;
  if (!id_prefix_parse(text, partitions, &prefix)) return FF_OK;
  struct execution from = {.id = prefix.least};
  bool after = !uuid_is_nil(from.id);
  for (int i = 15; after && !from.id.b[i]--;) i--; /* a scan starts after its key */
  for (uint32_t i = 0; i < partitions && out->count < most; i++) {
    struct tx_scan scan;
    if (prefix.partition >= 0 && prefix.partition != i) continue;
    from.partition = (uint16_t)i;
    enum ff_rc rc = tx_scan_open(tx, INDEX_execution_by_id, &from, after, 2, &scan);
    for (const void *record; rc == FF_OK && out->count < most;) {
      rc = tx_scan_next(&scan, &record);
      const struct execution *x = record;
      if (rc != FF_OK || !x || !id_prefix_matches(&prefix, x)) break;
      if (access_sees_run(tx, x)) out->items[out->count++] = x;
    }
    tx_note(rc, &worst);
  }
  return worst;
}

/* ---- a search ---- */

static enum ff_rc list_search(struct tx *tx, const struct ff_query_executions_args *a,
                              struct run_candidates *out) {
  struct ff_find_executions_args key = {.idempotency_key = a->search, .namespace_ = a->namespace_};
  struct run_candidates holders = {0};
  bool may_be_key = a->search.len && a->search.len <= NAME_MAX_BYTES;
  enum ff_rc worst = may_be_key ? key_find_runs(tx, &key, &holders) : FF_OK;
  out->items = ARENA_ARRAY(tx_arena(tx), const struct execution *,
                           holders.count + a->search_hits.count + PREFIX_MATCHES_MAX);
  for (uint32_t i = 0; i < holders.count; i++) out->items[out->count++] = holders.items[i];
  for (size_t i = 0; i < a->search_hits.count; i++) {
    const struct execution *x = NULL;
    struct exec_id id;
    TRY(exec_id_parse(a->search_hits.items[i], "search_hits", UINT16_MAX + 1, &id, NULL));
    tx_note(tx_get_execution(tx, &(struct execution){.partition = id.partition, .id = id.uuid}, &x),
            &worst);
    if (x) out->items[out->count++] = x;
  }
  tx_note(add_by_id_prefix(tx, a->search, out), &worst);
  return worst;
}

/* ---- recent failures ---- */

static const struct {
  enum ff_public_state state;
  enum ff_terminal_outcome outcome;
} failures[] = {{FF_public_state_failed, FF_terminal_outcome_failed},
                {FF_public_state_cancelled, FF_terminal_outcome_cancelled},
                {FF_public_state_expired, FF_terminal_outcome_expired},
                {FF_public_state_skipped, FF_terminal_outcome_skipped}};

static bool asks_for_recent_failures(const struct ff_query_executions_args *a,
                                     const struct query_prep *p) {
  uint32_t others = p->states;
  for (size_t i = 0; i < ARRAY_LEN(failures); i++) others &= ~(UINT32_C(1) << failures[i].state);
  return a->ended_from && !others && !a->idempotency_key.len;
}

static enum ff_rc list_failures(struct tx *tx, const struct ff_query_executions_args *a,
                                const struct query_prep *p, struct run_candidates *out) {
  out->items = arena_alloc(tx_arena(tx), FAILURES_MAX * sizeof *out->items);
  for (size_t i = 0; i < ARRAY_LEN(failures) && out->complete; i++) {
    struct execution from = {.terminal_outcome = (uint8_t)failures[i].outcome,
                             .completed_at = a->ended_to};
    struct tx_scan scan;
    if (!(p->states >> failures[i].state & 1)) continue;
    TRY(tx_scan_open_backwards(tx, INDEX_execution_failures, &from, a->ended_to != 0,
                               FAILURES_EXPECTED, &scan));
    for (const void *record; out->complete;) {
      TRY(tx_scan_next(&scan, &record));
      const struct execution *x = record;
      if (!x || x->completed_at < a->ended_from) break;
      out->complete = out->count < FAILURES_MAX;
      if (out->complete) out->items[out->count++] = x;
    }
  }
  return FF_OK;
}

/* ---- together ---- */

enum ff_rc shortlist_check(const struct op_config *config, const struct ff_query_executions_args *a,
                           struct ff_error *e) {
  struct exec_id id;
  TRY(text_check(a->search, "search", SEARCH_MAX_BYTES, e));
  TRY(text_check(a->id_prefix, "id_prefix", NAME_MAX_BYTES, e));
  if (a->search.len && a->id_prefix.len)
    return error_field(e, FF_CODE_invalid_input, "id_prefix", "cannot be combined with search");
  if (a->search_hits.count > SEARCH_HITS_MAX)
    return error_field(e, FF_CODE_invalid_input, "search_hits", "must have at most %d IDs, got %zu",
                       SEARCH_HITS_MAX, a->search_hits.count);
  for (size_t i = 0; i < a->search_hits.count; i++)
    TRY(exec_id_parse(a->search_hits.items[i], "search_hits", config->flow_partitions, &id, e));
  return FF_OK;
}

bool shortlist_applies(const struct ff_query_executions_args *a, const struct query_prep *p) {
  return a->search.len || a->search_hits.count || a->id_prefix.len ||
         asks_for_recent_failures(a, p);
}

enum ff_rc shortlist_load(struct tx *tx, const struct ff_query_executions_args *a,
                          const struct query_prep *p, struct run_candidates *out) {
  *out = (struct run_candidates){.complete = true};
  if (a->search.len || a->search_hits.count) return list_search(tx, a, out);
  if (!a->id_prefix.len) return list_failures(tx, a, p, out);
  out->items = ARENA_ARRAY(tx_arena(tx), const struct execution *, PREFIX_MATCHES_MAX);
  TRY(add_by_id_prefix(tx, a->id_prefix, out));
  out->complete = out->count < PREFIX_MATCHES_MAX;
  return FF_OK;
}
