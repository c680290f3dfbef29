/*
 * Decides what a worker's claim loads, and when: see worker_walk.h.
 *
 * The first round lists the lines, and also reads the lines that the previous such claim suggests. If those hints are
 * right, the claim needs no second round. Nothing here affects which runs it takes.
 */
#include "op/claim/worker_walk.h"
#include "op/tx/contention.h"
#include "op/execution/task_and_queue.h"
#include "op/task/task.h"

#include <stdlib.h>

enum {
  SPARE_QUEUES = 4,     /* with runs, listed beyond those that should fill the claim */
  EMPTY_HINTS_MAX = 4,  /* lines that are read because they recently had runs */
  ROOT_MISSES_MAX = 16, /* then claims stop loading an admission tree that has become empty */
  LATE_ROUND = 16,      /* from here on, a claim reads every source rather than run out of rounds */
  LATE_PAGE = 64
};

/* ---- the scope ---- */

struct claim_scope *claim_scope_of(struct declare *d, const struct acquire_args *a,
                                   const struct claim_names *names) {
  struct claim_scope **known = declare_claim_scope(d, a);
  struct arena *arena = declare_arena(d);
  if (*known) return *known;
  struct claim_scope *scope = *known = ARENA_NEW(arena, struct claim_scope);
  scope->args = a;
  scope->identity = names->identity;
  scope->queues = names->queues;
  scope->tasks = names->tasks;
  struct ff_str *sorted = arena_alloc(arena, names->distinct_queues * sizeof *sorted);
  for (uint32_t i = 0; i < names->distinct_queues; i++)
    sorted[i] = a->lane_ids.items[names->sorted[i]];
  scope->sorted_queues = (struct ff_strs){sorted, names->distinct_queues};
  scope->listed_queues = (uint32_t)a->lane_ids.count;
  if (a->history) scope->hints = a->history->copy_hints(a->history, scope->identity, arena);
  return scope;
}

uint32_t claim_scope_position(const struct claim_scope *scope, struct ff_str queue) {
  return name_table_find(scope->queues, name_hash(queue));
}

static bool is_listed(const struct claim_scope *scope, struct ff_str lane_id) {
  return text_equal_c(lane_id, "default") ||
         claim_scope_position(scope, lane_id) < scope->listed_queues;
}

/* ---- how many runs to read from each source ---- */

static int compare_sources(const void *left, const void *right) {
  const struct source *a = left, *b = right;
  if (a->position != b->position) return a->position < b->position ? -1 : 1;
  int order = queue_rank_before(b->rank, a->rank) - queue_rank_before(a->rank, b->rank);
  return order ? order : (a->sequence > b->sequence) - (a->sequence < b->sequence);
}

void sources_sort(struct sources sources) {
  for (uint32_t i = 0; i < sources.count; i++) sources.items[i].sequence = i;
  if (sources.count) qsort(sources.items, sources.count, sizeof *sources.items, compare_sources);
}

/* The n-th line gets 1/n of the runs. That is enough both if the first line supplies all of them and if the lines are
 * interleaved. Returns whether the queue has runs. */
static bool plan_queue(struct source *sources, uint32_t count, uint32_t runs) {
  uint32_t seen[QUEUE_STAGES] = {0}, width = runs;
  for (uint32_t i = 0; i < count; i++) width += sources[i].head ? 2 : 0;
  for (struct source *s = sources; s < sources + count; s++) {
    uint32_t nth = s->hint.is_empty ? 1 : ++seen[s->stage];
    s->expect = nth > width ? 0 : runs / nth + (nth > 1);
  }
  return seen[QUEUE_FIRST] || seen[QUEUE_RETRY] || seen[QUEUE_RESUMED];
}

/* Plans as many queues as should supply `runs`, and returns the end of their sources. */
static uint32_t plan_queues(struct sources sources, uint32_t at, uint32_t runs,
                            uint32_t runs_per_queue) {
  if (!runs_per_queue) runs_per_queue = runs;
  for (uint32_t busy = 0; at < sources.count && busy * runs_per_queue < runs;) {
    uint32_t end = sources_queue_end(sources, at), most = runs / (busy + 1) + 2 * runs_per_queue;
    busy += plan_queue(sources.items + at, end - at, most < runs ? most : runs);
    at = end;
  }
  return at;
}

static enum index_id index_of(const struct source *s) {
  return s->hint.type == SOURCE_LANE ? INDEX_execution_eligible : INDEX_execution_ready;
}

static void declare_definitions(struct declare *d, const struct source_hint *hint) {
  declare_get(d, RECORD_KIND_lane, &(struct lane){.lane_id = hint->line.lane_id});
  declare_get(d, RECORD_KIND_lane, &(struct lane){.lane_id = hint->queue});
  task_declare(d, hint->line.task);
}

/* ---- the first round ---- */

void claim_scope_declare_root(struct declare *d, const struct claim_scope *scope,
                              const struct ready_line *root) {
  bool is_own = claim_scope_position(scope, root->lane_id) != NAME_ABSENT;
  declare_get(d, RECORD_KIND_lane, &(struct lane){.lane_id = root->lane_id});
  if (root->required.len) return;
  candidates_declare_tree(d, root->lane_id, is_own ? (struct ff_strs){0} : scope->args->kinds,
                          scope->args->max);
}

static struct sources hinted_sources(const struct claim_scope *scope, struct arena *arena) {
  struct sources sources = {0};
  for (uint32_t i = 0; i < scope->hints.sources.count; i++) {
    struct source s = {.hint = scope->hints.sources.items[i]};
    s.position = claim_scope_position(scope, s.hint.queue);
    s.stage = line_stage(&s.hint.line);
    s.rank = (struct queue_rank){0, s.hint.line.priority, s.hint.line.created_at};
    if (s.hint.type <= SOURCE_TREE && s.position != NAME_ABSENT) VEC_PUSH(arena, sources, s);
  }
  sources_sort(sources);
  return sources;
}

bool claim_scope_declare_queues(struct declare *d, const struct claim_scope *scope) {
  bool lists_all = scope->listed_queues == scope->args->lane_ids.count;
  bool is_new = lists_all && declare_sorted_lines(d, scope->sorted_queues);
  for (uint32_t i = 0; !lists_all && i < scope->listed_queues; i++)
    is_new |= declare_lines(d, scope->args->lane_ids.items[i]);
  return declare_lines(d, TEXT_LIT("default")) || is_new;
}

void worker_walk_declare(struct declare *d, const struct acquire_args *a,
                         const struct claim_names *names) {
  struct claim_scope *scope = claim_scope_of(d, a, names);
  struct sources sources = hinted_sources(scope, declare_arena(d));
  uint32_t planned = plan_queues(sources, 0, a->max, scope->hints.runs_per_queue), end = planned;
  for (int i = 0; i < SPARE_QUEUES; i++) end = sources_queue_end(sources, end);
  if (scope->hints.was_full && end < sources.count)
    scope->listed_queues = sources.items[end].position;
  declare_get(d, RECORD_KIND_setting, &(struct setting){.name = TEXT_LIT(ADMISSION_FLOW_SETTING)});
  task_claim_declare(d, (struct ff_strs){0});
  if (!claim_scope_declare_queues(d, scope)) return;
  for (uint32_t i = 0; i < planned; i++) {
    const struct source *s = &sources.items[i];
    struct execution from = ready_line_key(&s->hint.line);
    if (!s->expect) continue;
    declare_definitions(d, &s->hint);
    if (s->hint.type != SOURCE_TREE) declare_scan(d, index_of(s), &from, false, s->expect);
  }
  for (uint32_t i = 0; i < scope->hints.sources.count; i++) {
    const struct source_hint *hint = &scope->hints.sources.items[i];
    if (!is_listed(scope, hint->line.lane_id)) continue;
    if (hint->type == SOURCE_ROOT) claim_scope_declare_root(d, scope, &hint->line);
    if (hint->type == SOURCE_PAUSED) declare_definitions(d, hint);
    if (hint->type == SOURCE_TASK || hint->line.kind_offer) task_declare(d, hint->line.task);
  }
  struct worker worker = roster_key(a->worker_instance_id);
  if (scope->hints.read_worker) declare_get(d, RECORD_KIND_worker, &worker);
}

/* ---- later rounds ---- */

static uint32_t runs_wanted(const struct worker_walk *w) {
  const struct task_claim *claim = w->candidates->by_task;
  return claim->slots + claim->batch_room;
}

static uint32_t runs_per_queue(const struct worker_walk *w, uint32_t queues) {
  return w->queues_finished ? w->candidates->by_task->taken / queues + 1 : 0;
}

static enum ff_rc open_tree(struct worker_walk *w, struct source *s) {
  struct queue_walk *tree = candidates_new_tree(w->candidates, s->hint.line.lane_id, &w->let_in);
  for (uint32_t i = 0; i < w->sources.count && !tree->peer; i++) {
    struct queue_walk *other = w->sources.items[i].tree;
    if (other && !other->peer && text_equal(other->lane_id, tree->lane_id)) tree->peer = other;
  }
  tree->queue = s->hint.queue;
  tree->yields_turns = true;
  if (!s->nodes.count && w->known_tasks.entries) tree->tasks = &w->known_tasks;
  s->tree = tree;
  return s->nodes.count ? queue_walk_add_nodes(tree, s->nodes.items, s->nodes.count)
                        : queue_walk_add(tree, s->hint.line.required);
}

static enum ff_rc open_line(struct worker_walk *w, struct source *s) {
  struct execution from = ready_line_key(&s->hint.line);
  if (!s->expect) {
    struct source *queue = s;
    while (queue > w->sources.items && queue[-1].position == s->position) queue--;
    (void)plan_queue(queue, (uint32_t)(s - queue) + 1, runs_wanted(w));
  }
  s->head = &w->candidates->heads[w->candidates->count++];
  return tx_scan_open(w->tx, index_of(s), &from, false, s->expect, &s->head->scan);
}

enum ff_rc source_open(struct worker_walk *w, struct source *s) {
  const struct lane *lane = NULL;
  if (s->head || s->tree || s->hint.is_empty) return FF_OK;
  enum ff_rc worst = tx_get_lane(w->tx, &(struct lane){.lane_id = s->hint.line.lane_id}, &lane);
  /* A corrupt queue must not stop the others. */
  s->hint.is_empty = (worst == FF_UNREADABLE && w->scope->args->lane_ids.count > 1) ||
                     (lane && !lane_state_gives_work((enum ff_lane_state)lane->lane_state));
  if (!s->hint.is_empty) tx_note(source_skip_paused(w, s), &worst);
  if (s->hint.is_empty) {
    s->is_stored = false; /* its runs are not worth prefetching */
    return FF_OK;
  }
  tx_note(s->hint.type == SOURCE_TREE ? open_tree(w, s) : open_line(w, s), &worst);
  return worst;
}

void worker_walk_foresee(struct worker_walk *w) {
  uint32_t estimate = runs_per_queue(w, w->queues_finished);
  if (!estimate) estimate = w->scope->hints.runs_per_queue;
  /* The number of queues at least doubles in each round, even if they yield nothing. */
  uint32_t runs = runs_wanted(w) + w->queues_finished;
  bool is_late = tx_round(w->tx) >= LATE_ROUND;
  uint32_t end = plan_queues(w->sources, w->current, runs, estimate);
  for (uint32_t i = w->current; i < w->sources.count; i++) {
    struct source *s = &w->sources.items[i];
    if (s->hint.is_empty || !(s->head || s->tree || is_late || (i < end && s->expect))) continue;
    if (s->head && is_late && i < end) tx_scan_want(&s->head->scan, LATE_PAGE);
    declare_definitions(tx_declare(w->tx), &s->hint);
    (void)!source_open(w, s);
    if (s->tree) queue_walk_foresee(s->tree);
  }
}

enum ff_rc worker_walk_list_all(struct worker_walk *w) {
  w->scope->listed_queues = (uint32_t)w->scope->args->lane_ids.count;
  (void)claim_scope_declare_queues(tx_declare(w->tx), w->scope);
  return FF_MISS;
}

/* ---- hints for the next claim ---- */

static bool is_replaced_by_pause(const struct source_hint *hint, struct ff_str paused_task) {
  return hint->type == SOURCE_LANE ||
         (hint->type == SOURCE_LINE && text_equal(hint->line.task, paused_task));
}

static bool has_hint(const struct claim_hints *hints, const struct source_hint *hint) {
  for (uint32_t i = 0; i < hints->sources.count; i++) {
    const struct source_hint *other = &hints->sources.items[i];
    if (!text_equal(other->line.lane_id, hint->line.lane_id)) continue;
    if (other->type == SOURCE_PAUSED && is_replaced_by_pause(hint, other->line.task)) return true;
    if (other->type == hint->type &&
        (hint->type != SOURCE_LINE || (text_equal(other->line.task, hint->line.task) &&
                                       other->line.attempt_state == hint->line.attempt_state)))
      return true;
  }
  return false;
}

const struct claim_notes *worker_walk_finish(struct worker_walk *w) {
  struct claim_hints *hints = &w->notes.hints;
  const struct claim_hints *old = &w->scope->hints;
  uint32_t empty = 0;
  bool took_only_new_runs = w->candidates->by_task->taken > 0;
  w->notes.identity = w->scope->identity;
  hints->was_full = !runs_wanted(w);
  hints->runs_per_queue = w->sources.count ? runs_per_queue(w, w->queues_finished + hints->was_full)
                                           : old->runs_per_queue;
  for (uint32_t i = 0; i < w->sources.count; i++) {
    const struct source *s = &w->sources.items[i];
    if (s->hint.type != SOURCE_TREE && !s->is_stored) continue;
    took_only_new_runs = false;
    if (!s->hint.is_empty || empty++ < EMPTY_HINTS_MAX)
      VEC_PUSH(tx_arena(w->tx), hints->sources, s->hint);
  }
  /* Runs that go straight to waiting claims never reach the store's lines. */
  if (took_only_new_runs) empty = EMPTY_HINTS_MAX;
  for (uint32_t i = 0; i < old->sources.count; i++) {
    struct source_hint hint = old->sources.items[i];
    if (is_listed(w->scope, hint.line.lane_id)) {
      if (empty >= EMPTY_HINTS_MAX || hint.type >= SOURCE_TASK || has_hint(hints, &hint)) continue;
      hint.misses += hint.type == SOURCE_ROOT && w->candidates->by_task->taken;
      if (hint.misses == ROOT_MISSES_MAX) continue;
      hint.is_empty = true;
      empty++;
    } else if (hint.is_empty) {
      continue;
    }
    VEC_PUSH(tx_arena(w->tx), hints->sources, hint);
  }
  return &w->notes;
}
