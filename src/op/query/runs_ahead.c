/*
 * Counts index keys where they are enough, and otherwise loads the runs as a claim does.
 *
 * A key doesn't show whether its run is granted, paused, hidden from the caller or part of a cancelled flow.
 */
#include "op/query/runs_ahead.h"

#include "op/create/sql_order.h"
#include "op/access/access.h"
#include "op/claim/candidates.h"
#include "op/claim/sets.h"
#include "op/limit/run_status.h"
#include "op/query/run_filter.h"
#include "op/tx/vec.h"
#include "record/access.h"

enum { AHEAD_MAX = 1000, FIRST_PAGE = 50 };

/* The last size leaves room for tied runs that come first in the index but are claimed later. */
static const uint32_t page_sizes[] = {FIRST_PAGE, AHEAD_MAX + 1, 3 * AHEAD_MAX};

struct key_range {
  struct ff_str required;
  uint32_t ahead;
  bool is_counted;
};

struct key_count {
  struct tx *tx;
  const struct execution *run;
  VEC(struct key_range) ranges;
  uint32_t total;
  bool needs_rows;
};

static enum ff_rc add_range(void *user, struct ff_str required) {
  struct key_count *c = user;
  struct key_range range = {.required = required};
  VEC_PUSH(tx_arena(c->tx), c->ranges, range);
  return FF_OK;
}

static enum ff_rc need_rows_unless_empty(struct key_count *c, enum index_id index,
                                         const void *from) {
  struct tx_scan scan;
  const void *record = NULL;
  enum ff_rc rc = tx_scan_open(c->tx, index, from, false, 1, &scan);
  if (rc == FF_OK) rc = tx_scan_next(&scan, &record);
  if (record || rc == FF_UNREADABLE) c->needs_rows = true;
  return rc == FF_UNREADABLE ? FF_OK : rc;
}

/* Ties are counted in the order of their IDs, which claims follow once they meet a run with tied_runs (LN-4). */
static enum ff_rc need_rows_unless_marked(struct key_count *c, const struct execution *key) {
  const struct execution *run = NULL;
  enum ff_rc rc = tx_get_execution(c->tx, key, &run);
  if (rc == FF_MISS) return rc;
  if (!run || !run->tied_runs) c->needs_rows = true;
  return FF_OK;
}

static enum ff_rc count_range(struct key_count *c, struct key_range *range, uint32_t limit) {
  struct record_scan keys;
  const struct execution *misplaced = NULL; /* the first whose partition and ID disagree */
  uint32_t at = 0;
  if (range->is_counted) return FF_OK;
  TRY(tx_eligible_keys(c->tx, c->run->lane_id, range->required, limit, &keys));
  for (range->ahead = 0; at < keys.count; at++) {
    const struct execution *key = keys.records[at];
    bool is_ahead = candidate_runs_before(key, c->run);
    bool is_tied = key->priority == c->run->priority && key->created_at == c->run->created_at;
    if (!is_ahead && !is_tied) break;
    if (is_tied && run_is_tied_by_sql(c->run) && !uuid_equal(key->id, c->run->id))
      c->needs_rows = true;
    if (is_tied && is_ahead != (uuid_compare(key->id, c->run->id) < 0)) {
      if (!misplaced) misplaced = key;
      is_ahead = !is_ahead;
    }
    range->ahead += is_ahead;
  }
  range->is_counted = at < keys.count || keys.complete;
  return misplaced ? need_rows_unless_marked(c, misplaced) : FF_OK;
}

static enum ff_rc count_keys(struct key_count *c) {
  enum ff_rc worst = add_range(c, TEXT_LIT(""));
  tx_note(sets_listed(c->tx, c->run->lane_id, (struct sets_visitor){add_range, c}), &worst);
  tx_note(need_rows_unless_empty(c, INDEX_walk_grant, &(struct grant){0}), &worst);
  tx_note(need_rows_unless_empty(c, INDEX_cancel_backlog_due, &(struct cancel_backlog){0}), &worst);
  for (size_t page = 0; page < ARRAY_LEN(page_sizes) && !c->needs_rows; page++) {
    bool is_counted = true;
    c->total = 0;
    for (uint32_t i = 0; i < c->ranges.count; i++) {
      struct key_range *range = &c->ranges.items[i];
      tx_note(count_range(c, range, page_sizes[page]), &worst);
      c->total += range->ahead;
      is_counted &= range->is_counted;
    }
    if (worst != FF_OK || is_counted || c->total > AHEAD_MAX) return worst;
  }
  c->needs_rows = true;
  return worst;
}

static enum ff_rc open_lane(struct tx *tx, struct ff_str lane, bool has_pause,
                            struct candidates *walk) {
  return (has_pause ? candidates_open_unpaused : candidates_open_all)(tx, lane, FIRST_PAGE, walk);
}

static enum ff_rc count_rows(struct tx *tx, const struct execution *run, bool has_pause,
                             uint32_t *count, bool *has_more) {
  struct candidates walk;
  const struct execution *next = NULL;
  *count = 0;
  TRY(open_lane(tx, run->lane_id, has_pause, &walk));
  for (uint32_t seen = 0;; seen++) {
    TRY(candidates_next(&walk, &next));
    *has_more = next && candidate_runs_before(next, run);
    if (!*has_more || seen == AHEAD_MAX) return FF_OK;
    *count += access_sees_run(tx, next);
  }
}

static enum ff_rc count_in_own_lane(struct tx *tx, const struct execution *run, uint32_t *count,
                                    bool *has_more) {
  struct key_count keys = {.tx = tx, .run = run, .needs_rows = caller_is_limited(tx_caller(tx))};
  bool has_pause = false;
  if (!keys.needs_rows) TRY(count_keys(&keys));
  if (keys.needs_rows || keys.total) TRY(store_may_have_pause(tx, &has_pause));
  if (keys.needs_rows || has_pause) return count_rows(tx, run, has_pause, count, has_more);
  *has_more = keys.total > AHEAD_MAX;
  *count = *has_more ? AHEAD_MAX : keys.total;
  return FF_OK;
}

/* Failure handlers and runs that named no queue are stored in `default`, but wait in the queue of their task. */
static enum ff_rc add_runs_in_default(struct tx *tx, const struct execution *run, uint32_t *count,
                                      bool *has_more) {
  struct candidates walk;
  const struct execution *next = NULL;
  bool has_pause = false;
  uint32_t own = *count;
  enum ff_rc worst = FF_OK;
  TRY(store_may_have_pause(tx, &has_pause));
  TRY(open_lane(tx, TEXT_LIT("default"), has_pause, &walk));
  for (uint32_t seen = 0;; seen++) {
    struct ff_str queue;
    TRY(candidates_next(&walk, &next));
    if (!next || !candidate_runs_before(next, run)) return worst;
    if (seen == AHEAD_MAX || *count == AHEAD_MAX) break;
    tx_note(run_queue(tx, next, &queue), &worst);
    *count += text_equal(queue, run->lane_id) && access_sees_run(tx, next);
  }
  *has_more = *count > own;
  return worst;
}

enum ff_rc count_runs_ahead(struct tx *tx, const struct execution *run, uint32_t *count,
                            bool *has_more) {
  TRY(count_in_own_lane(tx, run, count, has_more));
  if (*has_more || text_equal_c(run->lane_id, "default")) return FF_OK;
  return add_runs_in_default(tx, run, count, has_more);
}
