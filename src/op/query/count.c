/*
 * count_runs: counts the runs that match a filter, from a bounded number of rows.
 *
 * It first walks the filter's own indexes, which is exact if few runs match. Otherwise it also reads the head of the
 * index range of each status, so that a common status cannot hide a rare one. If a range of unfinished runs is too long
 * for that, the shared count takes its place (doc/internals/counting.md).
 */
#include "op/execution/status.h"
#include "op/execution/task_and_queue.h"
#include "op/limit/run_status.h"
#include "op/query/query.h"
#include "op/step/cause.h"
#include "op/task/hold.h"
#include "op/task/task.h"
#include "op/tx/vec.h"

#include <stdlib.h>

enum {
  WALK_ROWS = 1000,
  RANGE_ROWS = 500,
  RANGE_ROWS_MAX = 1000,
  RANGES_MAX = 9 + FF_run_status_COUNT + FF_blocking_reason_COUNT,
  LANES_MAX = 100,
  LANE_ROWS = 20,
  ROWS_MAX = QUERY_ROWS_MAX + RANGES_MAX * RANGE_ROWS_MAX + LANES_MAX * LANE_ROWS,
  GROUPS_MAX = 1000,
  SHARED_ROWS_MIN = 100 /* a lower `filter.limit` asks for a cheap lower bound */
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

  const struct execution *last_failure; /* the last one counted, if another page follows */

  struct shared_backlog backlog;
  uint32_t unread_places; /* a bit for each place of unfinished runs that has unread rows */
  uint32_t unread_reasons, unread_waits; /* the same for the ranges of held and of delayed runs */
  uint32_t unread_statuses;              /* that occur in those ranges, or among running runs */
  struct ff_str first_unread_lane;       /* of RUN_IN_LINE */
  VEC(struct ff_str) later_read_lanes;   /* those that have no unread rows */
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

static bool has_index(const struct ff_query_executions_args *a) {
  return a->execution_kind.len || a->lane_id.len || a->queue.len || a->namespace_.len ||
         a->tags.count || a->tag_key.len || a->idempotency_key.len || a->search.len ||
         a->search_hits.count || a->id_prefix.len || a->flow_id.len ||
         (a->parent.len && !text_equal_c(a->parent, "none"));
}

/* Such a count reads one range of execution_failures, in which a cursor is a position. */
static bool counts_in_pages(const struct ff_query_executions_args *a) {
  static const char *const statuses[] = {"failed", "failed,not_dismissed", "timed_out",
                                         "timed_out,not_dismissed"};
  for (size_t i = 0; i < ARRAY_LEN(statuses); i++)
    if (text_equal_c(a->status, statuses[i])) return a->ended_from && !has_index(a);
  return false;
}

static bool is_past_filter(const struct count *c, const struct range_head *r,
                           const struct execution *x) {
  return (r->by_creation && x->created_at < c->filter->created_from) ||
         (r->by_finish && x->completed_at < c->filter->ended_from) ||
         (r->in_one_lane && !text_equal(x->lane_id, r->from.lane_id));
}

/* `statuses` and `places` are those of the rows that were read, including the first one that was left out. */
static void note_unread(struct count *c, const struct range_head *r, uint32_t statuses,
                        uint32_t places) {
  if (r->from.lifecycle_phase == FF_lifecycle_phase_terminal) {
    c->partial |= STATUS_BIT(completed);
  } else if (r->from.terminal_outcome) {
    c->partial |= statuses;
  } else {
    c->unread_places |= places;
    c->unread_statuses |= statuses;
    if (r->index == INDEX_execution_delayed) c->unread_waits |= 1U << r->from.wait_status;
    else if (places & PLACE_BIT(RUN_HELD)) c->unread_reasons |= 1U << r->from.blocking_reason;
  }
}

/* *unread is the first row that was left out, or NULL. */
static enum ff_rc read_range(struct count *c, const struct range_head *r,
                             const struct execution **unread) {
  bool after = r->in_one_lane || r->before_due || r->from.created_at || r->from.completed_at;
  const struct execution *previous = NULL;
  uint32_t statuses = 0, places = 0;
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
    if (run_place_of(x) > RUN_PARKED) statuses |= UINT32_C(1) << status;
    places |= PLACE_BIT(run_place_of(x));
    if (seen == r->most) {
      note_unread(c, r, statuses, places);
      if (counts_in_pages(c->filter)) c->last_failure = previous;
      *unread = x;
      return FF_OK;
    }
    previous = x;
    tx_note(query_matches(c->tx, c->filter, c->prep, x, &match, c->e), &c->worst);
    if (match) c->rows[c->row_count++] = x;
  }
}

static const struct execution *add_range(struct count *c, struct range_head r) {
  const struct execution *unread;
  if (!r.most) r.most = c->range_rows;
  if (r.by_creation) r.from.created_at = c->filter->created_to;
  if (r.by_finish) r.from.completed_at = c->filter->ended_to;
  if (r.by_finish && c->filter->cursor.len) {
    r.from.completed_at = c->prep->start_at;
    r.from.partition = c->prep->start.partition;
    r.from.id = c->prep->start.uuid;
  }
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
    struct range_head head = {INDEX_execution_eligible_all, from, LANE_ROWS, .in_one_lane = true};
    if (!add_range(c, head)) VEC_PUSH(tx_arena(c->tx), c->later_read_lanes, from.lane_id);
  }
  return FF_OK;
}

static void add_ready(struct count *c) {
  add_range(c, (struct range_head){.index = INDEX_execution_queued_all});
  const struct execution *unread =
      add_range(c, (struct range_head){.index = INDEX_execution_eligible_all});
  if (!unread) return;
  c->first_unread_lane = unread->lane_id;
  tx_note(add_later_lanes(c, unread->lane_id), &c->worst);
}

/* Such runs are read from execution_delayed, which separates their statuses. */
static bool is_delay_reason(unsigned reason) {
  return reason == FF_blocking_reason_waiting_for_retry_backoff ||
         reason == FF_blocking_reason_waiting_for_resume_delay ||
         reason == FF_blocking_reason_waiting_for_delay;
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
    if (is_delay_reason(reason)) continue;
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

static enum ff_rc find_rows(struct count *c) {
  struct query_prep *walk = arena_copy(tx_arena(c->tx), c->prep, sizeof *c->prep);
  const struct execution *last = NULL;
  struct read_page page;
  if (!c->prep->filter.statuses || has_index(c->filter)) {
    bool loads_all = c->filter->search.len || c->filter->search_hits.count ||
                     c->filter->id_prefix.len || !uuid_is_nil(walk->filter.parent.uuid);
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
  *g = (struct ff_run_group){
      .task = x->execution_kind, .count = 1, .children = !uuid_is_nil(run_parent(x))};
  enum ff_rc worst = run_status(tx, x, &g->status);
  tx_note(run_queue(tx, x, &g->queue), &worst);
  uint32_t errors = STATUS_BIT(failed) | STATUS_BIT(timed_out) | STATUS_BIT(retrying);
  if (g->status == FF_run_status_throttled)
    tx_note(run_throttled_by(tx, x, &g->throttled_by), &worst);
  if (errors >> g->status & 1) {
    g->error_type = run_error_type(x);
    g->message = run_error_summary(x);
  }
  g->oldest_at = g->latest_at = x->completed_at ? x->completed_at : x->last_transition_at;
  return worst;
}

/* `groups` stays sorted by key. False if there is no capacity for another group. */
static bool add_to_groups(struct ff_run_group *groups, size_t *count,
                          const struct ff_run_group *one) {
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
    return true;
  }
  g->count += one->count;
  g->children += one->children;
  if (one->oldest_at < g->oldest_at) g->oldest_at = one->oldest_at;
  if (one->latest_at > g->latest_at) g->latest_at = one->latest_at, g->message = one->message;
  return true;
}

struct group_list {
  struct ff_run_group *items;
  size_t count;
};

static struct group_list new_group_list(struct count *c) {
  struct ff_run_group *items = arena_alloc(tx_arena(c->tx), GROUPS_MAX * sizeof *items);
  return (struct group_list){items, 0};
}

static void add_group(struct count *c, struct group_list *list, const struct ff_run_group *one) {
  if (!add_to_groups(list->items, &list->count, one)) c->partial |= UINT32_C(1) << one->status;
}

/* ---- the backlog ---- */

/* A delayed run can be in two ranges. It has been loaded if one of them was read to its end. */
static bool is_in_unread_range(const struct count *c, const struct counted_runs *runs) {
  bool is_unread_by_reason = c->unread_reasons >> runs->reason & 1;
  if (!runs->is_delayed) return is_unread_by_reason;
  return c->unread_waits >> runs->wait_status & 1 &&
         (is_unread_by_reason || is_delay_reason(runs->reason));
}

/* Whether these runs are taken from the shared count. */
static bool is_shared(const struct count *c, const struct counted_runs *runs) {
  unsigned place = runs->place;
  struct ff_str lane_id = runs->lane_id;
  if (!(c->backlog.known_places & c->unread_places & PLACE_BIT(place))) return false;
  if (place == RUN_HELD) return is_in_unread_range(c, runs);
  if (place != RUN_IN_LINE) return true;
  for (uint32_t i = 0; i < c->later_read_lanes.count; i++)
    if (text_equal(c->later_read_lanes.items[i], lane_id)) return false;
  return text_compare(lane_id, c->first_unread_lane) >= 0;
}

static bool is_selected(struct ff_str wanted, struct ff_str value) {
  return !text_present(wanted) || text_equal(wanted, value);
}

/* The pause is looked up again, so that a count reflects a pause or a resume at once. */
static void add_shared_runs(struct count *c, struct group_list *list,
                            const struct counted_runs *runs) {
  const struct ff_query_executions_args *f = c->filter;
  struct execution key = {
      .lane_id = runs->lane_id, .execution_kind = runs->task, .kind_offer = runs->kind_offer};
  struct ff_run_group g = {.task = runs->task,
                           .queue = runs->queue,
                           .error_type = runs->error_type,
                           .message = runs->message,
                           .count = runs->count,
                           .children = runs->children,
                           .oldest_at = runs->oldest_at,
                           .latest_at = runs->latest_at};
  struct counted_runs now = *runs;
  if (!is_shared(c, runs) || !is_selected(f->execution_kind, runs->task) ||
      !is_selected(f->lane_id, runs->lane_id) || !is_selected(f->queue, runs->queue) ||
      !(c->prep->states >> runs->public_state & 1))
    return;
  if (runs->place < RUN_PARKED) tx_note(run_is_paused(c->tx, &key, &now.is_paused), &c->worst);
  g.status = (uint8_t)counted_runs_status(&now);
  if (g.status == FF_run_status_throttled) g.throttled_by = runs->throttled_by;
  if (f->throttled_by.len && !text_equal(f->throttled_by, g.throttled_by)) return;
  if (c->statuses >> g.status & 1) add_group(c, list, &g);
}

/* A pause or a limit changes the status of ready runs without any having arrived. */
static bool is_like(const struct ff_run_group *a, const struct ff_run_group *b) {
  bool are_ready = STATUSES_READY >> a->status & STATUSES_READY >> b->status & 1;
  return (are_ready || a->status == b->status) && text_equal(a->task, b->task) &&
         text_equal(a->queue, b->queue);
}

static uint64_t count_like(const struct group_list *list, const struct ff_run_group *like) {
  uint64_t runs = 0;
  for (const struct ff_run_group *g = list->items; g < list->items + list->count; g++)
    if (is_like(g, like)) runs += g->count;
  return runs;
}

/* If more runs of a task and queue were just loaded than the shared count has, they arrived after that count. */
static void add_backlog(struct count *c, struct group_list *all, const struct group_list *loaded) {
  struct group_list shared = new_group_list(c);
  for (uint32_t i = 0; i < c->backlog.count; i++)
    add_shared_runs(c, &shared, &c->backlog.groups[i]);
  for (const struct ff_run_group *g = shared.items; g < shared.items + shared.count; g++)
    if (count_like(&shared, g) >= count_like(loaded, g)) add_group(c, all, g);
  for (const struct ff_run_group *g = loaded->items; g < loaded->items + loaded->count; g++) {
    uint64_t runs = count_like(loaded, g);
    if (count_like(&shared, g) >= runs) continue;
    add_group(c, all, g);
    if (runs >= LANE_ROWS) c->partial |= UINT32_C(1) << g->status;
  }
}

/* Marks what neither the ranges nor the shared count have covered. Unread ready runs can have statuses that the loaded
 * ones don't have. */
static void mark_unknown_places(struct count *c) {
  uint32_t unknown = c->unread_places & ~c->backlog.known_places;
  bool has_pause = true;
  if (unknown & PLACE_BIT(RUN_HELD)) c->partial |= c->unread_statuses;
  if (unknown & PLACE_BIT(RUN_ACTIVE)) c->partial |= STATUS_BIT(running);
  if (!(unknown & PLACES_OF_BACKLOG)) return;
  if (!(unknown & PLACE_BIT(RUN_PARKED))) tx_note(pause_may_exist(c->tx, &has_pause), &c->worst);
  c->partial |= STATUS_BIT(queued) | (has_pause ? STATUS_BIT(paused) : 0);
  if (unknown & PLACE_BIT(RUN_IN_TREE)) c->partial |= STATUS_BIT(throttled);
}

/* The unread places whose runs can have a selected status. */
static uint32_t find_needed_places(const struct count *c) {
  uint32_t places = c->unread_places;
  if (!(c->statuses & STATUSES_READY)) places &= ~PLACES_OF_BACKLOG;
  if (!(c->statuses & c->unread_statuses)) places &= ~PLACE_BIT(RUN_HELD);
  return places;
}

/* ---- the result ---- */

static struct group_list collect_groups(struct count *c) {
  bool shares = c->unread_places & c->backlog.known_places;
  struct group_list all = new_group_list(c), loaded = shares ? new_group_list(c) : all;
  qsort(c->rows, c->row_count, sizeof *c->rows, compare_rows);
  for (uint32_t i = 0; i < c->row_count; i++) {
    const struct execution *x = c->rows[i];
    struct ff_run_group one;
    if (i && x == c->rows[i - 1]) continue;
    tx_note(group_of(c->tx, x, &one), &c->worst);
    struct counted_runs where = run_position_of(x);
    bool is_finished = x->lifecycle_phase == FF_lifecycle_phase_terminal;
    add_group(c, !is_finished && is_shared(c, &where) ? &loaded : &all, &one);
  }
  if (shares) add_backlog(c, &all, &loaded);
  mark_unknown_places(c);
  return all;
}

void count_mark_partial(struct ff_count_runs_result *r, uint32_t statuses, struct arena *arena) {
  struct ff_str *more = ARENA_ARRAY(arena, struct ff_str, FF_run_status_COUNT);
  struct ff_run_group *groups = ARENA_ARRAY(arena, struct ff_run_group, r->groups.count + 1);
  for (size_t i = 0; i < r->groups.count; i++) {
    groups[i] = r->groups.items[i];
    groups[i].more = statuses >> groups[i].status & 1;
  }
  r->groups.items = groups;
  r->more = (struct ff_strs){more, 0};
  for (int status = 1; status < FF_run_status_COUNT; status++)
    if (statuses >> status & 1)
      more[r->more.count++] = ff_text(ff_word(FF_WORD_run_status, status));
}

static enum ff_rc group_rows(struct count *c, struct ff_count_runs_result *r) {
  struct group_list all = collect_groups(c);
  qsort(all.items, all.count, sizeof *all.items, compare_sizes);
  r->groups = (struct ff_run_groups){all.items, all.count};
  count_mark_partial(r, c->partial & c->statuses, tx_arena(c->tx));
  if (c->last_failure)
    r->next_cursor = query_cursor(c->last_failure->completed_at, c->last_failure, tx_arena(c->tx));
  return c->worst;
}

/* ---- the operation ---- */

static struct ff_query_executions_args filter_of(const void *args) {
  struct ff_query_executions_args filter = ((const struct ff_count_runs_args *)args)->filter;
  if (!counts_in_pages(&filter)) filter.cursor = (struct ff_str){NULL, 0};
  filter.newest_first = true;
  return filter;
}

static enum ff_rc prepare(const struct op_config *config, const void *args, void *prep,
                          struct arena *arena, struct ff_error *e) {
  struct ff_query_executions_args filter = filter_of(args);
  if (filter.cursor.len) filter.created_to = 0; /* it would replace the cursor */
  return op_infos[OP_query_executions].code->prepare(config, &filter, prep, arena, e);
}

bool count_can_share(const struct ff_count_runs_args *args) {
  const struct ff_query_executions_args *a = &args->filter;
  return (!a->limit || a->limit >= SHARED_ROWS_MIN) && !text_present(a->namespace_) &&
         !text_present(a->tag_key) && !a->tags.count && !text_present(a->flow_id) &&
         !text_present(a->parent) && !a->idempotency_key.len && !a->error_type.len &&
         !a->worker.len && !a->id_prefix.len && !a->search.len && !a->search_hits.count &&
         !a->created_from && !a->created_to && !a->ended_from && !a->ended_to;
}

static enum ff_rc count_shared(struct tx *tx, const void *args, const void *prep, void *result,
                               struct ff_error *e) {
  const struct shared_backlog *backlog = &((const struct count_runs_shared_args *)args)->backlog;
  struct count_runs_shared_result *out = result;
  struct ff_query_executions_args filter = filter_of(args);
  struct count c = {.tx = tx, .filter = &filter, .prep = prep, .e = e};
  bool can_share =
      !c.prep->filter.only_dismissed && !(filter.throttled_by.len && backlog->omits_limit_keys);
  if (can_share) c.backlog = *backlog;
  c.statuses = c.prep->filter.statuses ? c.prep->filter.statuses : UINT32_MAX;
  c.range_rows = filter.limit ? filter.limit : RANGE_ROWS;
  if (c.range_rows > RANGE_ROWS_MAX) c.range_rows = RANGE_ROWS_MAX;
  c.rows = arena_alloc(tx_arena(tx), ROWS_MAX * sizeof *c.rows);
  TRY(find_rows(&c));
  out->needed_places = can_share ? find_needed_places(&c) : 0;
  return group_rows(&c, &out->counts);
}

static enum ff_rc run(struct tx *tx, const void *args, const void *prep, void *result,
                      struct ff_error *e) {
  struct count_runs_shared_args alone = {.call = *(const struct ff_count_runs_args *)args};
  struct count_runs_shared_result found = {0};
  struct ff_count_runs_result *out = result;
  TRY(count_shared(tx, &alone, prep, &found, e));
  out->groups = found.counts.groups;
  out->more = found.counts.more;
  out->next_cursor = found.counts.next_cursor;
  return FF_OK;
}

const struct op_code op_code_count_runs = {sizeof(struct query_prep), prepare, NULL, run};
const struct op_code op_code_count_runs_shared = {sizeof(struct query_prep), prepare, NULL,
                                                  count_shared};
