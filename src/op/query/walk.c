/*
 * The rows of query_executions in creation order or against it, by the shortest way there is.
 *
 * The members of a flow are found by their own rows. For the others each filter that has an index is a way: the states
 * (but waiting), the lane, the kind, the namespace, a tag. Nobody knows which is the rarest, so all of them are
 * walked in step, and the first to arrive answers. Who waits, or runs, has an index in another order: a short one is
 * read whole and sorted, and a long one of ready runs is merged from its groups (ready_groups.c).
 */
#include "op/create/idempotency.h"
#include "op/execution/tag_rows.h"
#include "op/query/query.h"

#include <stdlib.h>

enum {
  CHUNK = QUERY_ROWS_SHORT, /* loaded at first when rows are filtered */
  FEW = 1000 /* so many members of a flow are looked at before any other way is tried */
};

/* ---- judging rows ---- */

enum { RANGES_MAX = KIND_PARTS };

struct rows {
  const struct execution **items;
  uint32_t count, at;
};

struct walk {
  const struct ff_query_executions_args *args;
  const struct query_prep *prep;
  struct tx *tx;
  /* ranges of indexes, each in creation order, and the next row of each */
  struct walked {
    struct tx_scan scan;
    bool of_tags;                  /* its rows name executions */
    const struct execution *group; /* if set, the range ends with this run's ready group */
    const struct execution *next;
  } ranges[RANGES_MAX];
  uint32_t range_count;
  struct rows listed; /* beside them, in the same order */
  struct read_page page;
  uint32_t rows, sure_rows; /* looked at: in all, and before the first guess */
  const struct execution *looked_at;
  bool over, more; /* more: behind looked_at */
  enum ff_rc guessed; /* FF_MISS: the status of a row is not known yet */
};

/* The next row of a way, NULL behind its last. */
static enum ff_rc look_at(struct walk *w, const struct execution *x, struct ff_error *e) {
  const struct ff_query_executions_args *a = w->args;
  const struct query_prep *p = w->prep;
  bool match = false;
  w->over = !x || (p->newest_first ? x->created_at < a->created_from
                                   : a->created_to && x->created_at >= a->created_to);
  if (w->over || x == w->looked_at) return FF_OK; /* two of its tags may have one mark */
  if (w->page.count == w->page.limit || w->rows == p->rows_max) {
    w->over = w->more = true;
    return FF_OK;
  }
  TRY(query_row_matches(w->tx, a, p, x, &match, &w->guessed, e));
  if (match) tx_note(run_filter_matches(w->tx, a, &p->filter, x, &match), &w->guessed);
  if (w->guessed == FF_OK) w->sure_rows++;
  /* Guesses may be wrong, so they fill the page only after the walk has doubled in length. */
  else if (w->page.count + 1 == w->page.limit && w->rows < 2 * w->sure_rows) match = false;
  if (match) w->page.rows[w->page.count++] = x;
  w->looked_at = x;
  w->rows++;
  return FF_OK;
}

static struct walk walk_new(struct tx *tx, const struct ff_query_executions_args *a,
                            const struct query_prep *p) {
  return (struct walk){.args = a,
                       .prep = p,
                       .tx = tx,
                       .page = read_page_new("query_executions", p->limit, tx_arena(tx))};
}

static int by_creation(const struct execution *a, const struct execution *b) {
  if (a->created_at != b->created_at) return a->created_at < b->created_at ? -1 : 1;
  if (a->partition != b->partition) return a->partition < b->partition ? -1 : 1;
  return uuid_compare(a->id, b->id);
}

static bool comes_first(const struct query_prep *p, const struct execution *a,
                        const struct execution *b) {
  return p->newest_first ? by_creation(a, b) > 0 : by_creation(a, b) < 0;
}

/* ---- ranges of indexes ---- */

/* Ranges that together hold all that a filter lets pass, and perhaps more. */
struct way {
  uint32_t count;
  uint32_t expect; /* rows of each */
  bool lists;      /* what runs or waits, too */
  bool may_skip_unfinished;
  bool of_key, of_parent; /* the runs that these filters name, too */
  struct ff_pair tag;
  struct ff_str lane;
  struct {
    enum index_id index;
    uint8_t value; /* what the range has in common, where that is a word or a part */
  } ranges[RANGES_MAX];
};

static void add_range(struct way *way, enum index_id index, unsigned value) {
  INVARIANT(way->count < RANGES_MAX);
  way->ranges[way->count].index = index;
  way->ranges[way->count++].value = (uint8_t)value;
}

#define REASON(word) (UINT32_C(1) << FF_blocking_reason_##word)
/* Where executions of a state are: what holds them, or how they ended. Who waits for a worker, has one, or is done is
 * in neither index. */
static const struct {
  uint32_t reasons;
  uint8_t outcome;
} places[FF_public_state_COUNT] = {
    [FF_public_state_waiting] = {REASON(waiting_for_capable_worker) |
                                     REASON(waiting_for_locality_match) |
                                     REASON(paused_by_operator) | REASON(paused_by_policy) |
                                     REASON(paused_by_flow_cancel),
                                 0},
    [FF_public_state_delayed] = {REASON(waiting_for_retry_backoff) |
                                     REASON(waiting_for_resume_delay) | REASON(waiting_for_delay),
                                 0},
    [FF_public_state_rate_limited] = {REASON(waiting_for_budget) | REASON(waiting_for_quota), 0},
    [FF_public_state_waiting_children] = {REASON(waiting_for_children), 0},
    [FF_public_state_suspended] = {REASON(waiting_for_signal) | REASON(waiting_for_approval) |
                                       REASON(waiting_for_callback) |
                                       REASON(waiting_for_tool_result) | REASON(paused_by_policy) |
                                       REASON(paused_by_operator) | REASON(waiting_for_budget),
                                   0},
    [FF_public_state_failed] = {0, FF_terminal_outcome_failed},
    [FF_public_state_cancelled] = {0, FF_terminal_outcome_cancelled},
    [FF_public_state_expired] = {0, FF_terminal_outcome_expired},
    [FF_public_state_skipped] = {0, FF_terminal_outcome_skipped},
};

static bool has_state(const struct query_prep *p, enum ff_public_state state) {
  return p->states >> state & 1;
}

/* Of those there may be many. Then the first are found at once by any other way: they are listed only when that finds
 * few. */
static bool has_common_state(const struct query_prep *p) {
  return (has_state(p, FF_public_state_waiting) && !p->skips_ready) ||
         has_state(p, FF_public_state_completed);
}

/* Other finished runs have an index. */
static bool wants_only_finished(const struct query_prep *p) {
  return has_state(p, FF_public_state_completed) &&
         !(p->states & ((UINT32_C(1) << FF_public_state_completed) - 1));
}

/* Runs that an earlier release delayed are under `none`. */
static void add_delayed(const struct query_prep *p, struct way *way) {
  for (unsigned status = 0; status < FF_run_status_completed; status++)
    if (!status || p->filter.statuses >> status & 1)
      add_range(way, INDEX_execution_delayed, status);
}

static void add_states(const struct query_prep *p, struct way *way) {
  uint32_t reasons = 0;
  for (int state = 0; state < FF_public_state_COUNT; state++) {
    if (!has_state(p, (enum ff_public_state)state)) continue;
    if (state == FF_public_state_delayed && p->filter.statuses) add_delayed(p, way);
    else reasons |= places[state].reasons;
    if (places[state].outcome) add_range(way, INDEX_execution_unsuccessful, places[state].outcome);
  }
  for (unsigned i = 0; i < FF_blocking_reason_COUNT; i++)
    if (reasons >> i & 1) add_range(way, INDEX_execution_held, i);
}

/* Those stored before there were parts are in the first. */
static void add_parts(struct ff_str kind, struct way *way) {
  uint8_t part = execution_kind_part(kind);
  bool one = text_present(kind);
  for (unsigned i = 0; i < KIND_PARTS; i++)
    if (!one || i == 0 || i == part) add_range(way, INDEX_execution_created, i);
}

/* By anything but a lane or a kind. */
static bool is_filtered(const struct ff_query_executions_args *a, const struct query_prep *p) {
  return p->states != UINT32_MAX || p->by_flow || text_present(a->namespace_) ||
         text_present(a->tag_key) || a->ended_from || a->ended_to || a->tags.count ||
         p->filter.by_parent || a->queue.len || a->worker.len;
}

/* What the page needs, or of rows that are filtered a chunk: shared out, for most of it may be in one range. */
static uint32_t first_load(const struct query_prep *p, const struct way *way, bool filtered) {
  uint32_t rows = filtered && p->limit < CHUNK ? CHUNK : p->limit + 1;
  return way->count < 2 ? rows : rows / way->count + 8;
}

static struct way way_of_states(const struct query_prep *p) {
  struct way way = {.lists = has_common_state(p) || has_state(p, FF_public_state_active) ||
                             (has_state(p, FF_public_state_rate_limited) && !p->skips_ready)};
  add_states(p, &way);
  way.expect = first_load(p, &way, true);
  return way;
}

static struct way way_of_parts(const struct ff_query_executions_args *a,
                               const struct query_prep *p) {
  struct way way = {.may_skip_unfinished = wants_only_finished(p)};
  add_parts(a->execution_kind, &way);
  way.expect = first_load(p, &way, is_filtered(a, p));
  return way;
}

static struct way way_by(enum index_id index, const struct query_prep *p, bool filtered) {
  struct way way = {.count = 0};
  add_range(&way, index, 0);
  way.expect = first_load(p, &way, filtered);
  return way;
}

/* The rows of the tag, and the executions with tags that have no such rows. */
static struct way way_of_tag(struct ff_pair tag, const struct query_prep *p) {
  bool pair = text_present(tag.value);
  struct way way = way_by(pair ? INDEX_tag_row_by_pair : INDEX_tag_row_by_key, p, true);
  add_range(&way, INDEX_execution_by_tag_rows, 0);
  way.tag = tag;
  return way;
}

/* The second range of a queue is the default lane, where runs wait that were submitted without one. */
static struct way way_of_lane(struct ff_str lane, bool with_default, const struct query_prep *p,
                              bool filtered) {
  struct way way = way_by(INDEX_execution_by_lane, p, filtered);
  way.lane = lane;
  if (with_default && !text_equal_c(lane, "default")) add_range(&way, INDEX_execution_by_lane, 1);
  return way;
}

static struct way way_of_queue_tasks(struct ff_str queue, const struct query_prep *p) {
  struct way way = way_of_lane(queue, false, p, true);
  for (unsigned i = 0; i < KIND_PARTS; i++)
    if (p->queue_parts >> i & 1) add_range(&way, INDEX_execution_created, i);
  way.expect = first_load(p, &way, true);
  return way;
}

enum { TAG_WAYS_MAX = 3, WAYS_MAX = 8 + TAG_WAYS_MAX };

static uint32_t find_ways(const struct ff_query_executions_args *a, const struct query_prep *p,
                          struct way ways[WAYS_MAX]) {
  uint32_t count = 0;
  bool filtered = is_filtered(a, p) || text_present(a->execution_kind);
  if (a->idempotency_key.len) {
    ways[0] = way_by(INDEX_execution_by_key, p, filtered);
    ways[0].of_key = true;
    return 1;
  }
  if (!uuid_is_nil(p->filter.parent.uuid)) ways[count++] = (struct way){.of_parent = true};
  if (p->states != UINT32_MAX && (!has_common_state(p) || p->walks_ready))
    ways[count++] = way_of_states(p);
  if (text_present(a->lane_id)) ways[count++] = way_of_lane(a->lane_id, false, p, filtered);
  if (p->queue_parts) ways[count++] = way_of_queue_tasks(a->queue, p);
  if (a->queue.len) ways[count++] = way_of_lane(a->queue, true, p, filtered);
  if (text_nonempty(a->namespace_)) /* an empty one is none */
    ways[count++] = way_by(INDEX_execution_by_namespace, p, filtered);
  if (text_present(a->tag_key))
    ways[count++] = way_of_tag((struct ff_pair){a->tag_key, a->tag_value}, p);
  for (size_t i = 0; i < a->tags.count && i < TAG_WAYS_MAX; i++)
    ways[count++] = way_of_tag(a->tags.items[i], p);
  if (text_present(a->execution_kind) || !count || p->walks_finished)
    ways[count++] = way_of_parts(a, p);
  return count;
}

static bool is_of_tags(enum index_id index) {
  return index_infos[index].kind == RECORD_KIND_tag_row;
}

union range_start {
  struct execution execution;
  struct tag_row tag;
};

static union range_start range_from(const struct way *way, uint32_t i,
                                    const struct ff_query_executions_args *a,
                                    const struct execution *start) {
  uint8_t value = way->ranges[i].value;
  if (is_of_tags(way->ranges[i].index)) {
    uint64_t mark = tag_mark(way->tag.key, way->tag.value);
    return (union range_start){.tag = {.key_mark = mark,
                                       .pair_mark = mark,
                                       .created_at = start->created_at,
                                       .partition = start->partition,
                                       .execution_id = start->id,
                                       .position = a->newest_first ? 0 : UINT32_MAX}};
  }
  return (union range_start){.execution = {.kind_part = value,
                                           .terminal_outcome = value,
                                           .blocking_reason = value,
                                           .wait_status = value,
                                           .key_mark = key_mark(a->idempotency_key),
                                           .lane_id = value ? TEXT_LIT("default") : way->lane,
                                           .namespace_ = a->namespace_,
                                           .created_at = start->created_at,
                                           .partition = start->partition,
                                           .id = start->id}};
}

static struct execution start_of(const struct query_prep *p) {
  return (struct execution){
      .created_at = p->start_at, .partition = p->start.partition, .id = p->start.uuid};
}

static enum ff_rc open_ranges(struct walk *w, const struct way *way, const struct execution *start,
                              bool after) {
  enum ff_rc worst = FF_OK;
  w->range_count = way->count;
  for (uint32_t i = 0; i < way->count; i++) {
    union range_start from = range_from(way, i, w->args, start);
    w->ranges[i].of_tags = is_of_tags(way->ranges[i].index);
    enum ff_rc rc =
        way->may_skip_unfinished
            ? tx_scan_open_finished(w->tx, &from.execution, after, w->prep->newest_first,
                                    way->expect, &w->ranges[i].scan)
            : (w->prep->newest_first ? tx_scan_open_backwards : tx_scan_open)(
                  w->tx, way->ranges[i].index, &from, after, way->expect, &w->ranges[i].scan);
    if (rc != FF_OK && worst != FF_MISS) worst = rc;
  }
  return worst;
}

/* One range has come to the end of what is loaded: the others soon will, and each by itself would take a round. */
static void want_more(struct walk *w) {
  for (uint32_t i = 0; i < w->range_count; i++)
    tx_scan_want(&w->ranges[i].scan, w->ranges[i].scan.served);
}

static enum ff_rc get_tagged(struct tx *tx, const struct tag_row *row,
                             const struct execution **out) {
  struct execution key = {.partition = row->partition, .id = row->execution_id};
  return tx_get_execution(tx, &key, out);
}

/* Sets r->next, NULL at the end. An execution may have been purged since its tag was read. */
static enum ff_rc advance(struct tx *tx, struct walked *r) {
  while (!r->next) {
    const void *record = NULL;
    TRY(tx_scan_next(&r->scan, &record));
    if (record && r->group && !ready_group_has(r->group, record)) record = NULL;
    if (!record || !r->of_tags) {
      r->next = record;
      break;
    }
    enum ff_rc rc = get_tagged(tx, record, &r->next);
    const struct execution *later;
    while (rc == FF_MISS && (record = tx_scan_next_loaded(&r->scan))) /* all in one round */
      tx_note(get_tagged(tx, record, &later), &rc);
    TRY(rc);
  }
  return FF_OK;
}

/* The first of the rows that come next in each range, and of those listed. */
static enum ff_rc next_row(struct walk *w, const struct execution **out) {
  const struct execution **first = NULL;
  enum ff_rc worst = FF_OK;
  for (uint32_t i = 0; i < w->range_count; i++) {
    struct walked *r = &w->ranges[i];
    enum ff_rc rc = advance(w->tx, r);
    if (rc != FF_OK && worst != FF_MISS) worst = rc;
    if (r->next && (!first || comes_first(w->prep, r->next, *first))) first = &r->next;
    if (r->next || rc != FF_OK) continue;
    *r = w->ranges[--w->range_count]; /* its end: the last one takes its place */
    i--;
  }
  if (worst == FF_MISS) want_more(w);
  struct rows *listed = &w->listed;
  bool more = listed->at < listed->count;
  if (more && (!first || comes_first(w->prep, listed->items[listed->at], *first))) {
    *out = listed->items[listed->at++];
    return worst;
  }
  *out = first ? *first : NULL;
  if (first) *first = NULL;
  return worst;
}

static int compare(const void *a, const void *b) {
  return by_creation(*(const struct execution *const *)a, *(const struct execution *const *)b);
}

static int compare_newest(const void *a, const void *b) { return compare(b, a); }

static void sort_rows(const struct query_prep *p, struct rows *rows) {
  qsort(rows->items, rows->count, sizeof *rows->items, p->newest_first ? compare_newest : compare);
}

/* ---- what waits, runs or is done ---- */

enum { LISTED_FIRST = 64 }; /* rows */

/* Adds what lies behind the start. *all false: the list would have more than `most` rows. */
static enum ff_rc list_range(struct walk *w, enum index_id index, enum ff_lifecycle_phase phase,
                             const struct execution *start, bool after, uint32_t most, bool *all) {
  const struct execution from = {.lifecycle_phase = (uint8_t)phase};
  struct tx_scan scan;
  TRY(tx_scan_open(w->tx, index, &from, false, LISTED_FIRST, &scan));
  for (uint32_t seen = 0; *all; seen++) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    if (!record) break;
    *all = w->listed.count < QUERY_ROWS_MAX && seen < most;
    if (*all && (!after || comes_first(w->prep, start, record)))
      w->listed.items[w->listed.count++] = record;
  }
  return FF_OK;
}

/* Lists the ready runs of an index if they are few. Otherwise adds a range for each group. */
static enum ff_rc add_ready(struct walk *w, enum index_id index, const struct execution *start,
                            bool after, bool *all) {
  uint32_t listed = w->listed.count;
  struct ready_groups groups;
  TRY(list_range(w, index, FF_lifecycle_phase_runnable, start, after, CHUNK - 1, all));
  if (*all) return FF_OK;
  w->listed.count = listed;
  *all = true;
  TRY(ready_groups_find(w->tx, index, &groups));
  if (!groups.complete || w->range_count + groups.count > RANGES_MAX)
    return list_range(w, index, FF_lifecycle_phase_runnable, start, after, UINT32_MAX, all);
  enum ff_rc worst = FF_OK;
  for (uint32_t i = 0; i < groups.count; i++) {
    struct walked *r = &w->ranges[w->range_count++];
    *r = (struct walked){.group = groups.first[i]};
    tx_note(ready_group_open(w->tx, index, r->group, after ? start : NULL, w->prep->newest_first,
                             w->prep->limit / groups.count + 8, &r->scan),
            &worst);
  }
  return worst;
}

/* Whose lease is lost has a due time of its own only when it goes back by itself: it may be found twice. */
static void drop_doubles(struct rows *rows) {
  uint32_t kept = 0;
  for (uint32_t i = 0; i < rows->count; i++)
    if (!kept || rows->items[kept - 1] != rows->items[i]) rows->items[kept++] = rows->items[i];
  rows->count = kept;
}

/* Leases end and records are purged at their time, so the index of those has whoever runs or is done. */
static enum ff_rc list_open(struct walk *w, const struct execution *start, bool after, bool *all) {
  static const struct {
    enum ff_public_state state;
    enum index_id index;
    enum ff_lifecycle_phase phase;
  } lists[] = {
      {FF_public_state_active, INDEX_execution_due, FF_lifecycle_phase_active},
      {FF_public_state_active, INDEX_execution_lease_lost, FF_lifecycle_phase_active},
      {FF_public_state_waiting, INDEX_execution_eligible_all, FF_lifecycle_phase_runnable},
      {FF_public_state_waiting, INDEX_execution_queued_all, FF_lifecycle_phase_runnable},
      {FF_public_state_rate_limited, INDEX_execution_queued_all, FF_lifecycle_phase_runnable},
      {FF_public_state_completed, INDEX_execution_due, FF_lifecycle_phase_terminal},
  };
  enum ff_rc worst = FF_OK;
  *all = true;
  w->listed.items = ARENA_ARRAY(tx_arena(w->tx), const struct execution *, QUERY_ROWS_MAX);
  for (size_t i = 0; i < ARRAY_LEN(lists) && *all; i++) {
    if (!has_state(w->prep, lists[i].state)) continue;
    if (i && lists[i].index == lists[i - 1].index && lists[i].phase == lists[i - 1].phase &&
        has_state(w->prep, lists[i - 1].state))
      continue;
    enum ff_rc rc =
        lists[i].phase == FF_lifecycle_phase_runnable && w->prep->walks_ready
            ? add_ready(w, lists[i].index, start, after, all)
            : list_range(w, lists[i].index, lists[i].phase, start, after, UINT32_MAX, all);
    if (rc != FF_OK && worst != FF_MISS) worst = rc;
  }
  sort_rows(w->prep, &w->listed);
  drop_doubles(&w->listed);
  return worst;
}

/* The holders of the key, or the children of the parent. */
static enum ff_rc list_named(struct walk *w, const struct way *way, const struct execution *start,
                             bool after, bool *all) {
  struct ff_find_executions_args key = {.idempotency_key = w->args->idempotency_key,
                                        .namespace_ = w->args->namespace_,
                                        .execution_kind = w->args->execution_kind};
  struct run_candidates found = {0};
  TRY(way->of_key ? key_find_runs(w->tx, &key, &found)
                  : run_filter_family(w->tx, &w->prep->filter, &found));
  *all = found.complete || way->of_key; /* the index of keys has the others */
  w->listed.items = found.items;
  for (uint32_t i = 0; i < found.count; i++)
    if (!after || comes_first(w->prep, start, found.items[i]))
      w->listed.items[w->listed.count++] = found.items[i];
  sort_rows(w->prep, &w->listed);
  return FF_OK;
}

/* ---- the shortest way ---- */

/* False: what runs is too much to be listed, so this way does not find all. */
static enum ff_rc open_way(struct walk *w, const struct way *way, const struct execution *start,
                           bool after, bool *all) {
  enum ff_rc ranges = open_ranges(w, way, start, after), listed = FF_OK;
  *all = true;
  if (way->lists) listed = list_open(w, start, after, all);
  if (way->of_key || way->of_parent) listed = list_named(w, way, start, after, all);
  return ranges == FF_OK ? listed : ranges;
}

static enum ff_rc walk_ranges(struct tx *tx, const struct ff_query_executions_args *a,
                              const struct query_prep *p, struct walk *out, struct ff_error *e) {
  struct execution start = start_of(p);
  struct way ways[WAYS_MAX];
  struct walk *walks = ARENA_ARRAY(tx_arena(tx), struct walk, WAYS_MAX);
  enum ff_rc worst = FF_OK;
  uint32_t count = find_ways(a, p, ways), open = 0;
  for (uint32_t i = 0; i < count; i++) {
    bool all;
    walks[open] = walk_new(tx, a, p);
    enum ff_rc rc = open_way(&walks[open], &ways[i], &start, p->after, &all);
    if (rc != FF_OK && worst != FF_MISS) worst = rc;
    open += all;
  }
  TRY(worst);
  if (!open) {
    struct way parts = way_of_parts(a, p);
    walks[open] = walk_new(tx, a, p);
    TRY(open_ranges(&walks[open++], &parts, &start, p->after));
  }
  for (uint32_t at = 0;; at = (at + 1) % open) {
    const struct execution *x = NULL;
    TRY(next_row(&walks[at], &x));
    TRY(look_at(&walks[at], x, e));
    if (!walks[at].over) continue;
    *out = walks[at];
    return FF_OK;
  }
}

/* So many rows were looked at that the page is not full because there is little to find: what waits, runs or is done is
 * listed, and the others have an index. */
static enum ff_rc finish(struct walk *w, bool *all, struct ff_error *e) {
  struct execution start = *w->looked_at;
  struct way way = way_of_states(w->prep);
  struct walk rest = walk_new(w->tx, w->args, w->prep);
  TRY(open_way(&rest, &way, &start, true, all));
  if (!*all) return FF_OK; /* the walk goes on in the next call */
  rest.page = w->page;
  rest.guessed = w->guessed;
  rest.looked_at = w->looked_at;
  while (!rest.over) {
    const struct execution *x = NULL;
    TRY(next_row(&rest, &x));
    TRY(look_at(&rest, x, e));
  }
  *w = rest;
  return FF_OK;
}

/* ---- the members of a flow ---- */

static struct flow_member first_member(const struct query_prep *p) {
  return (struct flow_member){.partition = p->flow.partition, .flow_id = p->flow.uuid};
}

/* Of a large flow few members are in a state that is rare, and there are few of those anywhere. *known false: there
 * are many. */
static enum ff_rc walk_states(struct tx *tx, const struct ff_query_executions_args *a,
                              const struct query_prep *p, struct walk *out, bool *known,
                              struct ff_error *e) {
  struct query_prep *few = ARENA_NEW(tx_arena(tx), struct query_prep);
  struct execution start = start_of(p);
  *few = *p;
  few->rows_max = FEW;
  struct way way = way_of_states(few);
  *out = walk_new(tx, a, few);
  TRY(open_way(out, &way, &start, p->after, known));
  while (*known && !out->over) {
    const struct execution *x = NULL;
    TRY(next_row(out, &x));
    TRY(look_at(out, x, e));
  }
  *known &= !out->more || out->page.count == out->page.limit;
  return FF_OK;
}

enum ff_rc query_flow_has(struct tx *tx, struct flow_id flow, uint32_t states, bool *known,
                          bool *has, struct ff_error *e) {
  static const struct ff_query_executions_args all;
  struct query_prep *p = ARENA_NEW(tx_arena(tx), struct query_prep);
  struct walk walk;
  *p = (struct query_prep){.limit = 1, .states = states, .by_flow = true, .flow = flow};
  TRY(walk_states(tx, &all, p, &walk, known, e));
  *has = walk.page.count > 0;
  return walk.guessed;
}

struct members {
  struct tx_scan scan;
  struct uuid *ids;
  uint32_t count;
  bool all; /* behind the last one there is none */
};

/* As far as there are `max`. */
static enum ff_rc list_members(struct members *m, uint32_t max) {
  while (!m->all && m->count < max) {
    const void *record = NULL;
    TRY(tx_scan_next(&m->scan, &record));
    m->all = !record;
    if (record) m->ids[m->count++] = ((const struct flow_member *)record)->execution_id;
  }
  return FF_OK;
}

/* Their executions, sorted. */
static enum ff_rc load_members(struct tx *tx, const struct query_prep *p, const struct members *m,
                               struct rows *rows) {
  struct execution key = {.partition = p->flow.partition};
  struct execution start = start_of(p);
  enum ff_rc worst = FF_OK;
  rows->items = ARENA_ARRAY(tx_arena(tx), const struct execution *, m->count + 1);
  for (uint32_t i = 0; i < m->count; i++) { /* all are asked for before FF_MISS is handed up */
    const struct execution *x = NULL;
    key.id = m->ids[i];
    enum ff_rc rc = tx_get_execution(tx, &key, &x);
    if (rc != FF_OK && worst != FF_MISS) worst = rc;
    if (x && (!p->after || comes_first(p, &start, x))) rows->items[rows->count++] = x;
  }
  sort_rows(p, rows);
  return worst;
}

/* *known false: there are too many members to sort for a page. */
static enum ff_rc walk_members(struct tx *tx, const struct ff_query_executions_args *a,
                               const struct query_prep *p, struct walk *out, bool *known,
                               struct ff_error *e) {
  struct flow_member from = first_member(p);
  struct members m = {.count = 0};
  struct rows rows = {.count = 0};
  TRY(tx_scan_open(tx, INDEX_flow_member_by_flow, &from, false, CHUNK, &m.scan));
  m.ids = arena_alloc(tx_arena(tx), (QUERY_ROWS_MAX + 1) * sizeof *m.ids);
  TRY(list_members(&m, FEW));
  if (!m.all && p->states != UINT32_MAX && !has_common_state(p)) {
    TRY(walk_states(tx, a, p, out, known, e));
    if (*known) return FF_OK;
    *out = walk_new(tx, a, p);
  }
  TRY(list_members(&m, QUERY_ROWS_MAX + 1)); /* only one more tells that there are too many */
  *known = m.all;
  if (!m.all) return FF_OK;
  TRY(load_members(tx, p, &m, &rows));
  while (!out->over) TRY(look_at(out, rows.at < rows.count ? rows.items[rows.at++] : NULL, e));
  return FF_OK;
}

/* ---- a shortlist ---- */

/* Runs whose key is the text of a search come first. A cursor is therefore looked up before it is compared. */
static enum ff_rc walk_shortlist(struct walk *w, bool *known, struct ff_error *e) {
  const struct ff_query_executions_args *a = w->args;
  struct execution start = start_of(w->prep);
  struct run_candidates found;
  TRY(shortlist_load(w->tx, a, w->prep, &found));
  *known = found.complete;
  if (!*known) return FF_OK;
  struct rows rows = {found.items, found.count, 0};
  sort_rows(w->prep, &rows);
  drop_doubles(&rows);
  for (uint32_t i = 0; a->search.len && i < rows.count; i++) {
    const struct execution *x = rows.items[i];
    if (!text_equal(x->idempotency_key, a->search)) continue;
    memmove(rows.items + rows.at + 1, rows.items + rows.at, (i - rows.at) * sizeof *rows.items);
    rows.items[rows.at++] = x;
  }
  uint32_t exact = rows.at, at = 0;
  if (a->cursor.len) {
    while (at < exact && by_creation(rows.items[at], &start)) at++;
    if (at < exact) at++;
    else
      while (at < rows.count && !comes_first(w->prep, &start, rows.items[at])) at++;
  }
  for (; at < rows.count && !w->over; at++)
    if (query_is_created_within(a, rows.items[at])) TRY(look_at(w, rows.items[at], e));
  return FF_OK;
}

/* ---- all together ---- */

/* No flow has the nil id: it asks for executions that belong to none. */
static bool goes_by_members(const struct query_prep *p) {
  return p->by_flow && !uuid_is_nil(p->flow.uuid);
}

/* The ways of ready runs, of finished runs and of a queue's tasks take extra reads, so a short walk comes first. */
static enum ff_rc walk_widening(struct tx *tx, const struct ff_query_executions_args *a,
                                const struct query_prep *p, bool wants_ready, struct walk *out,
                                struct ff_error *e) {
  bool by_tasks = a->queue.len && !text_equal_c(a->queue, "default");
  bool by_finished =
      wants_only_finished(p) &&
      (a->queue.len || a->lane_id.len || a->namespace_.len || a->tags.count || a->tag_key.len);
  if (!(wants_ready || by_tasks || by_finished) || p->rows_max <= CHUNK)
    return walk_ranges(tx, a, p, out, e);
  struct query_prep *own = arena_copy(tx_arena(tx), p, sizeof *p);
  /* The extra row lets a way that fills the page finish before a less selective way runs out of rows. */
  if (p->limit < p->rows_max) own->rows_max = p->limit >= CHUNK ? p->limit + 1 : CHUNK;
  TRY(walk_ranges(tx, a, own, out, e));
  if (!out->more || out->page.count == out->page.limit) return FF_OK;
  own->rows_max = p->rows_max;
  own->walks_ready = wants_ready;
  own->walks_finished = by_finished;
  if (by_tasks) TRY(queue_find_kind_parts(tx, a->queue, &own->queue_parts));
  return walk_ranges(tx, a, own, out, e);
}

void query_declare(struct declare *d, const void *args, const void *prep) {
  const struct query_prep *p = prep;
  struct execution start = start_of(p);
  struct flow_member member = first_member(p);
  struct way ways[WAYS_MAX];
  if (shortlist_applies(args, p)) return;
  if (goes_by_members(p)) {
    declare_scan(d, INDEX_flow_member_by_flow, &member, false, CHUNK);
    return;
  }
  uint32_t count = find_ways(args, p, ways);
  for (uint32_t i = 0; i < count; i++)
    for (uint32_t k = 0; k < ways[i].count && !ways[i].may_skip_unfinished; k++) {
      union range_start from = range_from(&ways[i], k, args, &start);
      (p->newest_first ? declare_scan_backwards : declare_scan)(d, ways[i].ranges[k].index, &from,
                                                                p->after, ways[i].expect);
    }
}

enum ff_rc query_walk(struct tx *tx, const struct ff_query_executions_args *a,
                      const struct query_prep *p, struct read_page *page,
                      const struct execution **last, struct ff_error *e) {
  struct query_prep *narrowed = arena_copy(tx_arena(tx), p, sizeof *p);
  TRY(run_filter_skips_ready(tx, &p->filter, &narrowed->skips_ready));
  p = narrowed;
  struct walk walk = walk_new(tx, a, p);
  bool known = false;
  bool wants_ready = p->rows_max > FEW && has_common_state(p) &&
                     !has_state(p, FF_public_state_completed) && !a->idempotency_key.len;
  if (shortlist_applies(a, p)) TRY(walk_shortlist(&walk, &known, e));
  if (!known && goes_by_members(p)) TRY(walk_members(tx, a, p, &walk, &known, e));
  if (!known) TRY(walk_widening(tx, a, p, wants_ready, &walk, e));
  bool short_of = walk.more && walk.rows == QUERY_ROWS_MAX && walk.page.count < walk.page.limit;
  if (short_of && has_common_state(p) && p->states != UINT32_MAX && !a->idempotency_key.len &&
      !wants_ready)
    TRY(finish(&walk, &known, e));
  *page = walk.page;
  *last = walk.more ? walk.looked_at : NULL;
  return walk.guessed;
}
