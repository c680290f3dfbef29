/*
 * Finds the lines and tree nodes that a worker can use, and the queue under which it serves each: see worker_walk.h.
 */
#include "base/lines.h"
#include "op/access/access.h"
#include "op/claim/worker_walk.h"
#include "op/tx/contention.h"
#include "op/execution/task_and_queue.h"
#include "op/task/hold.h"
#include "op/task/task.h"

enum { ROOT_PAGE = 64, TASKLESS_NODES_MAX = 32 };

struct finder {
  struct worker_walk *walk;
  struct tx *tx;
  const struct claim_scope *scope;
  struct name_table queue_tasks; /* the position of each task's queue; built when first needed */
};

/* ---- which tasks ---- */

static enum ff_rc load_registration(struct finder *f) {
  struct worker key = roster_key(f->scope->args->worker_instance_id);
  const struct worker *worker = NULL;
  if (f->walk->notes.hints.read_worker) return FF_OK;
  if (tx_get_worker(f->tx, &key, &worker) == FF_MISS) return FF_MISS;
  f->walk->notes.hints.read_worker = true;
  if (!worker_uses_sdk(worker)) return FF_OK;
  struct ff_strs tasks = lines_split(tx_arena(f->tx), worker->tasks);
  struct ff_strs named = f->scope->args->kinds;
  struct name_table known = name_table_new(tx_arena(f->tx), tasks.count + named.count);
  for (size_t i = 0; i < tasks.count; i++)
    name_table_add(known, name_hash(line_pair(tasks.items[i]).key), 0);
  for (size_t i = 0; i < named.count; i++) name_table_add(known, name_hash(named.items[i]), 0);
  f->walk->known_tasks = known;
  f->walk->registered = worker->tasks.len ? worker->tasks : TEXT_LIT("");
  return FF_OK;
}

static bool names_task(const struct finder *f, uint64_t task) {
  return name_table_find(f->scope->tasks, task) != NAME_ABSENT;
}

/* The SDKs would only release a run of a task that they haven't registered. Other workers may handle any task. */
static enum ff_rc drop_if_unregistered(struct finder *f, uint64_t task, uint32_t *position) {
  if (*position == NAME_ABSENT || names_task(f, task)) return FF_OK;
  TRY(load_registration(f));
  struct name_table known = f->walk->known_tasks;
  if (!known.entries || name_table_find(known, task) != NAME_ABSENT) return FF_OK;
  f->walk->only_tasks = f->walk->registered;
  *position = NAME_ABSENT;
  return FF_OK;
}

/* For runs without a queue, if the claim doesn't serve their task's queue. An SDK worker of `default` would execute
 * them beyond that queue's concurrency. A failure handler can inherit `default` from its run, so it is exempt. */
static enum ff_rc drop_other_queue(struct finder *f, const struct registered_task *task,
                                   uint32_t *position) {
  if (*position == NAME_ABSENT || !task || task_is_failure_handler(task->name)) return FF_OK;
  TRY(load_registration(f));
  if (!f->walk->known_tasks.entries) return FF_OK;
  f->walk->only_tasks = f->walk->registered; /* makes the engine wake another claim */
  *position = NAME_ABSENT;
  return FF_OK;
}

/* A node has only the hash of its task, so the name comes from the worker's registration. */
static enum ff_rc drop_node_of_other_queue(struct finder *f, uint64_t hash, uint32_t *position) {
  const struct registered_task *task = NULL;
  if (*position == NAME_ABSENT) return FF_OK;
  TRY(load_registration(f));
  for (struct ff_str rest = f->walk->registered, line; !task && lines_next(&rest, &line);) {
    struct ff_str name = line_pair(line).key;
    if (name_hash(name) == hash && task_find(f->tx, name, &task) == FF_MISS) return FF_MISS;
  }
  if (task && claim_scope_position(f->scope, task->lane_id) != NAME_ABSENT) return FF_OK;
  return drop_other_queue(f, task, position);
}

/* ---- which queue ---- */

/* For runs without a queue. *position is initially that of the lane that stores them. */
static enum ff_rc place_by_task(struct finder *f, struct ff_str name, uint32_t *position) {
  const struct registered_task *task = NULL;
  if (task_find(f->tx, name, &task) == FF_MISS) return FF_MISS;
  uint32_t own = task ? claim_scope_position(f->scope, task->lane_id) : NAME_ABSENT;
  if (own != NAME_ABSENT) *position = own;
  else if (names_task(f, name_hash(name))) *position = *position == NAME_ABSENT ? 0 : *position;
  else if (task && !access_sees_task(f->tx, task)) *position = NAME_ABSENT;
  else return drop_other_queue(f, task, position);
  return FF_OK;
}

static enum ff_rc load_queue_tasks(struct finder *f) {
  struct ff_strs queues = f->scope->args->lane_ids;
  if (f->queue_tasks.entries) return FF_OK;
  struct ff_strs *tasks = ARENA_ARRAY(tx_arena(f->tx), struct ff_strs, queues.count);
  size_t count = 0;
  bool is_missing = false;
  for (size_t i = 0; i < queues.count; i++) {
    const struct lane *lane = NULL;
    is_missing |= tx_get_lane(f->tx, &(struct lane){.lane_id = queues.items[i]}, &lane) == FF_MISS;
    if (lane) tasks[i] = lines_split(tx_arena(f->tx), lane->tasks);
    count += tasks[i].count;
  }
  if (is_missing) return FF_MISS;
  f->queue_tasks = name_table_new(tx_arena(f->tx), count);
  for (uint32_t i = 0; i < queues.count; i++)
    for (size_t k = 0; k < tasks[i].count; k++)
      name_table_add(f->queue_tasks, name_hash(tasks[i].items[k]), i);
  return FF_OK;
}

/* The runs of such a line can belong to different queues, so each run is checked when it is read. */
static bool has_failure_handlers(const struct ready_line *line) {
  return line->kind_offer && task_is_failure_handler(line->task);
}

static enum ff_rc place_line(struct finder *f, struct source *s) {
  const struct ready_line *line = &s->hint.line;
  uint32_t *position = &s->position;
  const struct caller *caller = tx_caller(f->tx);
  bool is_allowed = line->kind_offer ? caller_allows_task(caller, line->task)
                                     : caller_allows_run(caller, line->task, line->lane_id);
  *position = is_allowed ? claim_scope_position(f->scope, line->lane_id) : NAME_ABSENT;
  if (is_allowed && line->kind_offer) TRY(place_by_task(f, line->task, position));
  s->is_of_other_queue = is_allowed && *position == NAME_ABSENT && has_failure_handlers(line);
  if (s->is_of_other_queue) *position = 0;
  return drop_if_unregistered(f, name_hash(line->task), position);
}

/* Sets the position of a root's child, and its task if the claim names that. */
static enum ff_rc place_node(struct finder *f, const struct queue *node, struct source *s) {
  s->position = claim_scope_position(f->scope, node->lane_id);
  if (!node->place.len || !part_is_kind(node->place)) return FF_OK;
  uint64_t task = part_task_hash(node->place);
  uint32_t named = name_table_find(f->scope->tasks, task);
  if (named != NAME_ABSENT) s->hint.line.task = f->scope->args->kinds.items[named];
  if (!part_is_task_in_queue(node->place)) {
    s->hint.line.kind_offer = FF_kind_offer_kept;
    if (named != NAME_ABSENT) return place_by_task(f, s->hint.line.task, &s->position);
    TRY(load_queue_tasks(f));
    uint32_t own = name_table_find(f->queue_tasks, task);
    uint64_t inherited = part_queue_hash(node->place);
    if (own == NAME_ABSENT && inherited) own = name_table_find(f->scope->queues, inherited);
    if (own != NAME_ABSENT) s->position = own;
    else TRY(drop_node_of_other_queue(f, task, &s->position));
  }
  return drop_if_unregistered(f, task, &s->position);
}

/* ---- sources ---- */

static void add_hint(struct finder *f, const struct ready_line *line, enum source_type type) {
  struct source_hint hint = {.line = *line, .queue = line->lane_id, .type = type};
  VEC_PUSH(tx_arena(f->tx), f->walk->notes.hints.sources, hint);
}

static void add_source(struct finder *f, struct source s) {
  s.hint.queue = f->scope->args->lane_ids.items[s.position];
  s.rank = (struct queue_rank){0, s.hint.line.priority, s.hint.line.created_at};
  VEC_PUSH(tx_arena(f->tx), f->walk->sources, s);
}

static bool are_served_alike(const struct source *a, const struct source *b) {
  return a->position == b->position && a->stage == b->stage &&
         a->hint.line.kind_offer == b->hint.line.kind_offer;
}

/* The sources of the node's root begin at `first`. */
static enum ff_rc add_node(struct finder *f, const struct ready_line *root, uint32_t first,
                           const struct queue *node) {
  struct sources *all = &f->walk->sources;
  struct source s = {.hint = {.line = *root, .type = SOURCE_TREE},
                     .stage = (enum queue_stage)node->stage};
  TRY(place_node(f, node, &s));
  if (s.position == NAME_ABSENT) return FF_OK;
  while (first < all->count && !are_served_alike(&all->items[first], &s)) first++;
  if (first == all->count) add_source(f, s);
  struct source *tree = &all->items[first];
  if (node->priority > tree->rank.priority) tree->rank.priority = node->priority;
  VEC_PUSH(tx_arena(f->tx), tree->nodes, node);
  return FF_OK;
}

/* Runs without a task, and runs that were queued before format 9, can give a root a child for every share. Such a root
 * is walked as a whole, because sorting its children into sources would read them all. */
static enum ff_rc add_root(struct finder *f, const struct ready_line *root, bool *has_nodes) {
  struct queue from = {.around = queue_root(tx_arena(f->tx), root->lane_id, root->required)};
  struct source whole = {.hint = {.line = *root, .type = SOURCE_TREE},
                         .position = claim_scope_position(f->scope, root->lane_id)};
  uint32_t first = f->walk->sources.count;
  enum ff_rc worst = FF_OK;
  struct tx_scan scan;
  tx_note_tree_use(f->tx, whole.position == NAME_ABSENT ? TREE_BY_TASK : TREE_BY_LANE);
  add_hint(f, root, SOURCE_ROOT);
  enum ff_rc rc = tx_scan_open(f->tx, INDEX_queue_inside, &from, false, ROOT_PAGE, &scan);
  if (rc == FF_MISS) claim_scope_declare_root(tx_declare(f->tx), f->scope, root);
  TRY(rc);
  for (uint32_t taskless = 0; taskless < TASKLESS_NODES_MAX || whole.position == NAME_ABSENT;) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    const struct queue *node = record;
    *has_nodes |= node != NULL; /* a listing may include a root that has become empty */
    if (!node || node->shut) return worst;
    taskless += node->place.len && !part_is_kind(node->place);
    tx_note(add_node(f, root, first, node), &worst);
  }
  TRY(load_registration(f));
  f->walk->only_tasks = f->walk->registered;
  f->walk->sources.count = first;
  add_source(f, whole);
  return FF_OK;
}

static enum ff_rc add_line(struct finder *f, const struct listed_line *listed, bool has_shares) {
  struct source s = {.hint = {.line = listed->line, .type = SOURCE_LINE},
                     .stage = line_stage(&listed->line),
                     .is_stored = listed->is_stored,
                     .has_shares = has_shares};
  TRY(place_line(f, &s));
  if (s.position != NAME_ABSENT) add_source(f, s);
  else if (listed->line.kind_offer) add_hint(f, &listed->line, SOURCE_TASK);
  return FF_OK;
}

/* The sources from `first` on are all the lines of a lane. If the claim treats them alike, it reads them as one range,
 * which locks no more runs than it takes. */
static enum ff_rc merge_lines(struct finder *f, uint32_t first) {
  struct sources *all = &f->walk->sources;
  struct source merged = all->items[first];
  enum ff_rc worst = FF_OK;
  uint32_t stored = 0;
  for (uint32_t i = first; i < all->count; i++) {
    const struct source *s = &all->items[i];
    const struct registered_task *task = NULL;
    bool paused = false;
    if (has_failure_handlers(&s->hint.line)) return FF_OK;
    if (task_find(f->tx, s->hint.line.task, &task) == FF_MISS) worst = FF_MISS;
    if (!are_served_alike(s, &merged) || s->hint.line.required.len || (task && task->batch_size))
      return FF_OK;
    tx_note(task_runs_are_paused(f->tx, s->hint.line.task, s->hint.line.kind_offer, &paused),
            &worst);
    if (paused) return FF_OK;
    if (queue_rank_before(s->rank, merged.rank)) merged = *s;
    stored += s->is_stored;
  }
  if (stored < 2) return FF_OK;
  for (uint32_t i = first; i < all->count; i++) add_hint(f, &all->items[i].hint.line, SOURCE_TASK);
  merged.hint.type = SOURCE_LANE;
  merged.is_stored = true;
  all->items[first] = merged;
  all->count = first + 1;
  return worst;
}

static enum ff_rc add_lane(struct finder *f, struct ff_str lane_id) {
  struct listed_lines lines;
  enum ff_rc worst = FF_OK;
  uint32_t first = f->walk->sources.count, roots = 0;
  bool has_nodes = false;
  TRY(tx_lines(f->tx, lane_id, &lines));
  for (uint32_t i = 0; i < lines.count; i++) {
    const struct ready_line *line = &lines.items[i].line;
    if (capabilities_cover(f->scope->args->capabilities, line->required))
      tx_note(
          line->is_root ? add_root(f, line, &has_nodes) : add_line(f, &lines.items[i], has_nodes),
          &worst);
    if (line->is_root) roots++, first = f->walk->sources.count;
  }
  uint32_t usable = f->walk->sources.count - first;
  if (usable > 1 && usable == lines.count - roots) tx_note(merge_lines(f, first), &worst);
  return worst;
}

/* Returns a flag for each listed queue, or NULL if their lines are not all loaded yet. */
static const bool *find_queues_with_lines(struct tx *tx, const struct claim_scope *scope) {
  if (claim_scope_declare_queues(tx_declare(tx), scope)) return NULL;
  bool *has_lines = ARENA_ARRAY(tx_arena(tx), bool, scope->listed_queues + 1);
  struct ff_strs lanes = tx_lanes_with_lines(tx);
  for (size_t i = 0; i < lanes.count; i++) {
    uint32_t position = claim_scope_position(scope, lanes.items[i]);
    if (position < scope->listed_queues) has_lines[position] = true;
  }
  return has_lines;
}

enum ff_rc worker_walk_open(struct candidates *c, struct claim_scope *scope) {
  struct worker_walk *w = c->worker = ARENA_NEW(tx_arena(c->tx), struct worker_walk);
  *w = (struct worker_walk){.tx = c->tx, .candidates = c, .scope = scope};
  struct finder f = {.walk = w, .tx = c->tx, .scope = w->scope};
  enum ff_rc worst = add_lane(&f, TEXT_LIT("default"));
  const bool *has_lines = find_queues_with_lines(c->tx, scope);
  for (uint32_t i = 0; i < scope->listed_queues; i++) {
    if (has_lines && !has_lines[i]) continue;
    struct ff_str queue = scope->args->lane_ids.items[i];
    if (claim_scope_position(w->scope, queue) == i && !text_equal_c(queue, "default"))
      tx_note(add_lane(&f, queue), &worst);
  }
  sources_sort(w->sources);
  c->heads = ARENA_ARRAY(tx_arena(c->tx), struct candidate_head, w->sources.count + 1);
  return worst;
}
