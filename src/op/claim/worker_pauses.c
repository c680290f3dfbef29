/*
 * Skips the lines and tree nodes of paused tasks and queues: see worker_walk.h.
 */
#include "base/lines.h"
#include "op/claim/worker_walk.h"
#include "op/task/hold.h"

/* The hint makes the next claim load the task and its queue, but not the runs. */
static void note_pause(struct worker_walk *w, const struct source *s, struct ff_str task) {
  struct source_hint hint = {.line = s->hint.line, .queue = s->hint.queue, .type = SOURCE_PAUSED};
  hint.line.task = task;
  VEC_PUSH(tx_arena(w->tx), w->notes.hints.sources, hint);
}

static enum ff_rc skip_paused_line(struct worker_walk *w, struct source *s) {
  const struct ready_line *line = &s->hint.line;
  TRY(task_runs_are_paused(w->tx, line->task, line->kind_offer, &s->hint.is_empty));
  if (s->hint.is_empty) note_pause(w, s, line->task);
  return FF_OK;
}

/* A node has only the hash of its task. If the name is unknown, candidates.c skips the node at its first run. */
static struct ff_str task_of_node(const struct worker_walk *w, const struct queue *node) {
  if (!node->place.len || !part_is_kind(node->place)) return TEXT_LIT("");
  uint64_t hash = part_task_hash(node->place);
  uint32_t named = name_table_find(w->scope->tasks, hash);
  if (named != NAME_ABSENT) return w->scope->args->kinds.items[named];
  for (struct ff_str rest = w->registered, line; lines_next(&rest, &line);)
    if (name_hash(line_pair(line).key) == hash) return line_pair(line).key;
  return TEXT_LIT("");
}

static enum ff_rc skip_paused_nodes(struct worker_walk *w, struct source *s) {
  enum ff_rc worst = FF_OK;
  uint32_t active = 0;
  for (uint32_t i = 0; i < s->nodes.count; i++) {
    struct ff_str task = task_of_node(w, s->nodes.items[i]);
    bool paused = false;
    tx_note(task_runs_are_paused(w->tx, task, s->hint.line.kind_offer, &paused), &worst);
    if (paused) note_pause(w, s, task);
    else s->nodes.items[active++] = s->nodes.items[i];
  }
  s->nodes.count = active;
  s->hint.is_empty = !active;
  return worst;
}

enum ff_rc source_skip_paused(struct worker_walk *w, struct source *s) {
  if (s->hint.type == SOURCE_LINE) return skip_paused_line(w, s);
  return s->nodes.count ? skip_paused_nodes(w, s) : FF_OK;
}
