/*
 * count_runs: counts the runs that match a filter, from a bounded number of rows.
 *
 * It first walks the filter's own indexes, which is exact if few runs match. Otherwise it also reads the head of the
 * index range of each status, so that a common status cannot hide a rare one.
 */
#include "op/execution/status.h"
#include "op/execution/task_and_queue.h"
#include "op/limit/run_status.h"
#include "op/query/query.h"
#include "op/step/cause.h"
#include "op/task/task.h"

#include <stdlib.h>

enum {
  WALK_ROWS = 1000,
  RANGE_ROWS = 500,
  RANGE_ROWS_MAX = 1000,
  RANGES_MAX = 9 + FF_run_status_COUNT + FF_blocking_reason_COUNT,
  LANES_MAX = 100,
  LANE_ROWS = 20,
  ROWS_MAX = QUERY_ROWS_MAX + RANGES_MAX * RANGE_ROWS_MAX + LANES_MAX * LANE_ROWS,
  GROUPS_MAX = 1000
};
#define STATUSES_UNFINISHED (STATUS_BIT(completed) - 1)

struct count {
  struct tx *tx;
  const struct ff_query_executions_args *filter;
  const struct query_prep *prep;
  struct ff_error *e;
  uint32_t statuses, range_rows;
  const struct execution **rows; /* that match; a run can be here twice */
  uint32_t row_count;
  uint32_t partial; /* a bit for each status that has unread rows */
  enum ff_rc worst;
};

/* ---- finding rows ---- */

struct range_head {
  enum index_id index;
  struct execution from;
  uint32_t most;
  bool by_creation, by_finish; /* the order of the index, which is then read backwards */
  bool in_one_lane;
  bool before_due; /* read backwards from `from.next_due_at` */
};

static bool is_past_filter(const struct count *c, const struct range_head *r,
                           const struct execution *x) {
  return (r->by_creation && x->created_at < c->filter->created_from) ||
         (r->by_finish && x->completed_at < c->filter->ended_from) ||
         (r->in_one_lane && !text_equal(x->lane_id, r->from.lane_id));
}

/* *unread is the first row that was left out, or NULL. The statuses that occur in such a range count as partial. */
static enum ff_rc read_range(struct count *c, const struct range_head *r,
                             const struct execution **unread) {
  bool after = r->in_one_lane || r->before_due || r->from.created_at || r->from.completed_at;
  uint32_t statuses = 0;
  struct tx_scan scan;
  *unread = NULL;
  TRY((r->by_creation || r->by_finish || r->before_due ? tx_scan_open_backwards : tx_scan_open)(
      c->tx, r->index, &r->from, after, r->most + 1, &scan));
  for (uint32_t seen = 0;; seen++) {
    const void *record = NULL;
    bool match = false;
    uint8_t status;
    TRY(tx_scan_next(&scan, &record));
    const struct execution *x = record;
    if (!x || is_past_filter(c, r, x)) return FF_OK;
    tx_note(run_status(c->tx, x, &status), &c->worst);
    statuses |= UINT32_C(1) << status;
    if (seen == r->most) {
      bool all_finished = r->from.lifecycle_phase == FF_lifecycle_phase_terminal;
      c->partial |= all_finished ? STATUS_BIT(completed) : statuses;
      *unread = x;
      return FF_OK;
    }
    tx_note(query_matches(c->tx, c->filter, c->prep, x, &match, c->e), &c->worst);
    if (match) c->rows[c->row_count++] = x;
  }
}

static const struct execution *add_range(struct count *c, struct range_head r) {
  const struct execution *unread;
  if (!r.most) r.most = c->range_rows;
  if (r.by_creation) r.from.created_at = c->filter->created_to;
  if (r.by_finish) r.from.completed_at = c->filter->ended_to;
  tx_note(read_range(c, &r, &unread), &c->worst);
  return unread;
}

/* Ready runs are sorted by queue, so one long queue would hide those after it. */
static enum ff_rc add_later_lanes(struct count *c, struct ff_str lane_id) {
  struct tx_scan scan;
  TRY(tx_scan_open(c->tx, INDEX_lane_by_id, &(struct lane){.lane_id = lane_id}, true, LANES_MAX,
                   &scan));
  for (uint32_t i = 0; i < LANES_MAX; i++) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    if (!record) break;
    struct execution from = {.lane_id = ((const struct lane *)record)->lane_id,
                             .required_capabilities = TEXT_LIT(""),
                             .priority = INT32_MAX};
    add_range(
        c, (struct range_head){INDEX_execution_eligible_all, from, LANE_ROWS, .in_one_lane = true});
  }
  return FF_OK;
}

static void add_ready(struct count *c) {
  add_range(c, (struct range_head){.index = INDEX_execution_queued_all});
  const struct execution *unread =
      add_range(c, (struct range_head){.index = INDEX_execution_eligible_all});
  if (unread) tx_note(add_later_lanes(c, unread->lane_id), &c->worst);
}

static void add_unfinished(struct count *c) {
  const struct execution active = {.lifecycle_phase = FF_lifecycle_phase_active};
  if (c->statuses & STATUS_BIT(running)) {
    add_range(c, (struct range_head){.index = INDEX_execution_due, .from = active});
    add_range(c, (struct range_head){.index = INDEX_execution_lease_lost});
  }
  if (c->statuses & STATUSES_READY) add_ready(c);
  for (unsigned status = 0; status < FF_run_status_completed; status++)
    if (!status || c->statuses >> status & 1)
      add_range(
          c, (struct range_head){
                 INDEX_execution_delayed, {.wait_status = (uint8_t)status}, .by_creation = true});
  for (unsigned reason = FF_blocking_reason_waiting_for_worker + 1;
       reason < FF_blocking_reason_COUNT; reason++) {
    bool delayed = reason == FF_blocking_reason_waiting_for_retry_backoff ||
                   reason == FF_blocking_reason_waiting_for_resume_delay ||
                   reason == FF_blocking_reason_waiting_for_delay;
    if (delayed) continue;
    add_range(c,
              (struct range_head){
                  INDEX_execution_held, {.blocking_reason = (uint8_t)reason}, .by_creation = true});
  }
}

static uint32_t count_completed(const struct count *c) {
  uint32_t completed = 0;
  for (uint32_t i = 0; i < c->row_count; i++)
    completed += c->rows[i]->terminal_outcome == FF_terminal_outcome_success;
  return completed;
}

/* Completed runs have only the index of deletion times. If its oldest runs don't match, tries those that have just
 * finished with the default retention. */
static void add_completed(struct count *c) {
  struct range_head head = {INDEX_execution_due, {.lifecycle_phase = FF_lifecycle_phase_terminal}};
  if (!add_range(c, head) || count_completed(c)) return;
  head.from.next_due_at = add_saturating(tx_now(c->tx) + 1, tx_config(c->tx)->retention_ms);
  head.before_due = true;
  add_range(c, head);
}

static void add_finished(struct count *c) {
  struct execution finished = {.lifecycle_phase = FF_lifecycle_phase_terminal};
  bool by_finish = c->filter->ended_from || c->filter->ended_to;
  if (count_completed(c) > c->range_rows) c->partial |= STATUS_BIT(completed);
  else if (c->statuses & STATUS_BIT(completed)) add_completed(c);
  for (unsigned outcome = FF_terminal_outcome_success + 1; outcome < FF_terminal_outcome_COUNT;
       outcome++) {
    finished.terminal_outcome = (uint8_t)outcome;
    if (!(c->statuses >> run_stored_status(&finished) & 1)) continue;
    add_range(
        c, (struct range_head){by_finish ? INDEX_execution_failures : INDEX_execution_unsuccessful,
                               {.terminal_outcome = (uint8_t)outcome},
                               .by_creation = !by_finish,
                               .by_finish = by_finish});
  }
}

static bool has_index(const struct ff_query_executions_args *a, const struct query_prep *p) {
  return a->execution_kind.len || a->lane_id.len || a->queue.len || a->namespace_.len ||
         a->tags.count || a->tag_key.len || a->idempotency_key.len || a->search.len ||
         a->id_prefix.len || p->by_flow || !uuid_is_nil(p->filter.parent.uuid);
}

static enum ff_rc find_rows(struct count *c) {
  struct query_prep *walk = arena_copy(tx_arena(c->tx), c->prep, sizeof *c->prep);
  const struct execution *last = NULL;
  struct read_page page;
  if (!c->prep->filter.statuses || has_index(c->filter, c->prep)) {
    bool loads_all =
        c->filter->search.len || c->filter->id_prefix.len || !uuid_is_nil(walk->filter.parent.uuid);
    walk->limit = walk->rows_max = loads_all ? QUERY_ROWS_MAX : WALK_ROWS;
    TRY(query_walk(c->tx, c->filter, walk, &page, &last, c->e));
    for (uint32_t i = 0; i < page.count; i++) c->rows[c->row_count++] = page.rows[i];
    if (!last) return FF_OK;
  }
  add_finished(c);
  if (c->statuses & STATUSES_UNFINISHED && !c->filter->ended_from && !c->filter->ended_to)
    add_unfinished(c);
  return c->worst;
}

/* ---- grouping ---- */

static int compare_rows(const void *left, const void *right) {
  const struct execution *a = *(const struct execution *const *)left;
  const struct execution *b = *(const struct execution *const *)right;
  return a->partition != b->partition ? a->partition - b->partition : uuid_compare(a->id, b->id);
}

static int compare_keys(const struct ff_run_group *a, const struct ff_run_group *b) {
  int order = a->status - b->status;
  if (!order) order = text_compare(a->task, b->task);
  if (!order) order = text_compare(a->queue, b->queue);
  if (!order) order = text_compare(a->error_type, b->error_type);
  return order ? order : text_compare(a->throttled_by, b->throttled_by);
}

static int compare_sizes(const void *left, const void *right) {
  const struct ff_run_group *a = left, *b = right;
  return a->count != b->count ? (a->count < b->count ? 1 : -1) : compare_keys(a, b);
}

static enum ff_rc group_of(struct tx *tx, const struct execution *x, struct ff_run_group *g) {
  *g = (struct ff_run_group){.task = x->execution_kind};
  enum ff_rc worst = run_status(tx, x, &g->status);
  tx_note(run_queue(tx, x, &g->queue), &worst);
  uint32_t errors = STATUS_BIT(failed) | STATUS_BIT(timed_out) | STATUS_BIT(retrying);
  if (g->status == FF_run_status_throttled)
    tx_note(run_throttled_by(tx, x, &g->throttled_by), &worst);
  if (errors >> g->status & 1) {
    g->error_type = run_error_type(x);
    g->message = cause_applies(x) ? x->cause_message : error_summary(x->failure_reason);
  }
  g->oldest_at = g->latest_at = x->completed_at ? x->completed_at : x->last_transition_at;
  return worst;
}

/* `groups` stays sorted by key. False if there is no capacity for another group. */
static bool add_to_groups(struct ff_run_group *groups, size_t *count,
                          const struct ff_run_group *one, bool is_child) {
  size_t low = 0, high = *count;
  while (low < high) {
    size_t middle = (low + high) / 2;
    if (compare_keys(&groups[middle], one) < 0) low = middle + 1;
    else high = middle;
  }
  struct ff_run_group *g = &groups[low];
  if (low == *count || compare_keys(g, one)) {
    if (*count == GROUPS_MAX) return false;
    memmove(g + 1, g, ((*count)++ - low) * sizeof *g);
    *g = *one;
  }
  g->count++;
  g->children += is_child;
  if (one->oldest_at < g->oldest_at) g->oldest_at = one->oldest_at;
  if (one->latest_at > g->latest_at) g->latest_at = one->latest_at, g->message = one->message;
  return true;
}

static enum ff_rc group_rows(struct count *c, struct ff_count_runs_result *r) {
  struct arena *arena = tx_arena(c->tx);
  struct ff_run_group *groups = arena_alloc(arena, GROUPS_MAX * sizeof *groups), one;
  struct ff_str *more = ARENA_ARRAY(arena, struct ff_str, FF_run_status_COUNT);
  size_t count = 0;
  qsort(c->rows, c->row_count, sizeof *c->rows, compare_rows);
  for (uint32_t i = 0; i < c->row_count; i++) {
    if (i && c->rows[i] == c->rows[i - 1]) continue;
    tx_note(group_of(c->tx, c->rows[i], &one), &c->worst);
    if (!add_to_groups(groups, &count, &one, !uuid_is_nil(run_parent(c->rows[i]))))
      c->partial |= UINT32_C(1) << one.status;
  }
  for (size_t i = 0; i < count; i++) groups[i].more = c->partial >> groups[i].status & 1;
  qsort(groups, count, sizeof *groups, compare_sizes);
  r->groups = (struct ff_run_groups){groups, count};
  r->more.items = more;
  for (int status = 1; status < FF_run_status_COUNT; status++)
    if ((c->partial & c->statuses) >> status & 1)
      more[r->more.count++] = ff_text(ff_word(FF_WORD_run_status, status));
  return c->worst;
}

/* ---- the operation ---- */

static struct ff_query_executions_args filter_of(const void *args) {
  struct ff_query_executions_args filter = ((const struct ff_count_runs_args *)args)->filter;
  filter.cursor = (struct ff_str){NULL, 0};
  filter.newest_first = true;
  return filter;
}

static enum ff_rc prepare(const struct op_config *config, const void *args, void *prep,
                          struct arena *arena, struct ff_error *e) {
  struct ff_query_executions_args filter = filter_of(args);
  return op_infos[OP_query_executions].code->prepare(config, &filter, prep, arena, e);
}

static enum ff_rc run(struct tx *tx, const void *args, const void *prep, void *result,
                      struct ff_error *e) {
  struct ff_query_executions_args filter = filter_of(args);
  struct count c = {.tx = tx, .filter = &filter, .prep = prep, .e = e};
  c.statuses = c.prep->filter.statuses ? c.prep->filter.statuses : UINT32_MAX;
  c.range_rows = filter.limit ? filter.limit : RANGE_ROWS;
  if (c.range_rows > RANGE_ROWS_MAX) c.range_rows = RANGE_ROWS_MAX;
  c.rows = arena_alloc(tx_arena(tx), ROWS_MAX * sizeof *c.rows);
  TRY(find_rows(&c));
  return group_rows(&c, result);
}

const struct op_code op_code_count_runs = {sizeof(struct query_prep), prepare, NULL, run};
