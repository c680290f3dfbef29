/*
 * See descendants.h.
 */
#include "op/step/descendants.h"

#include "base/lines.h"
#include "op/execution/settle.h"
#include "op/step/phase.h"
#include "op/tx/vec.h"

/* The limits of one transaction. Each level takes two rounds of loading. */
enum { LEVELS_MAX = 8, RUNS_PER_LEVEL = 1000, STEPS_PER_LEVEL = 2000 };

/* A cleanup step has no time limit, so the wait of a failure handler needs one. */
enum { CLEANUP_WAIT_MS = 5 * 60 * 1000 };

typedef VEC(struct ff_str) id_list;

struct search {
  struct tx *tx;
  uint16_t partition;
  bool
      finds_reruns; /* also reads below the runs whose children were all idle when they completed */
  bool finds_only_stopping; /* see descendants_have_stopped */
  bool skips_unfinished;
  int64_t awaits_cleanup_until; /* until then, a run that a worker is cancelling is not skipped */
  id_list busy;
};

static void add_lines(struct arena *arena, id_list *to, struct ff_str lines) {
  for (struct ff_str line; lines_next(&lines, &line);) VEC_PUSH(arena, *to, line);
}

static void add_children(struct arena *arena, id_list *to, struct step_list steps) {
  for (uint32_t i = 0; i < steps.count; i++) {
    struct ff_id id;
    uuid_format_id(steps.items[i]->child_id, &id);
    if (id.text[0]) VEC_PUSH(arena, *to, arena_text(arena, ff_text(id.text)));
  }
}

static struct ff_str join_ids(struct arena *arena, id_list ids) {
  return lines_join(arena, (struct ff_strs){ids.items, ids.count});
}

struct ff_str descendants_of_steps(struct arena *arena, struct step_list steps) {
  id_list ids = {0};
  add_children(arena, &ids, steps);
  return join_ids(arena, ids);
}

static bool may_have_busy_children(const struct execution *x) {
  return x->open_children || x->phase_flags & RUN_HAD_BUSY_CHILD;
}

void descendants_note_end(struct tx *tx, struct execution *parent, const struct execution *child,
                          enum ff_terminal_outcome outcome) {
  if (uuid_is_nil(parent->parent_id)) return;
  if (outcome != FF_terminal_outcome_success || !execution_is_settled(tx, child) ||
      may_have_busy_children(child) || child->former_descendants.len)
    parent->phase_flags |= RUN_HAD_BUSY_CHILD;
}

/* NULL for a run that is detached or has been deleted. */
static enum ff_rc load_run(struct search *s, struct ff_str id, const struct execution **out) {
  struct execution key = {.partition = s->partition};
  *out = NULL;
  TRY(uuid_parse_field(id, "id", &key.id, NULL));
  TRY(tx_get_execution(s->tx, &key, out));
  if (*out && uuid_is_nil((*out)->parent_id)) *out = NULL;
  return FF_OK;
}

static bool is_busy(const struct search *s, const struct execution *x) {
  if (x->lifecycle_phase != FF_lifecycle_phase_terminal) {
    bool is_cancelling = x->cancel_asked.len && x->lease_expires_at > tx_now(s->tx);
    return !s->skips_unfinished || (is_cancelling && tx_now(s->tx) < s->awaits_cleanup_until);
  }
  if (!s->finds_only_stopping) return !execution_is_settled(s->tx, x);
  return x->lease_was_lost && lease_settles_at(x, x->current_lease_epoch) > tx_now(s->tx);
}

/* Children come before the unchecked runs, so that the list stays short. */
static enum ff_rc search_level(struct search *s, id_list *ids) {
  struct arena *arena = tx_arena(s->tx);
  uint32_t count = ids->count < RUNS_PER_LEVEL ? ids->count : RUNS_PER_LEVEL, at = 0;
  const struct execution **runs = ARENA_ARRAY(arena, const struct execution *, count);
  id_list next = {0};
  enum ff_rc worst = FF_OK;
  for (uint32_t i = 0; i < count; i++) tx_note(load_run(s, ids->items[i], &runs[i]), &worst);
  TRY(worst);
  for (uint32_t step_count = 0; at < count && step_count < STEPS_PER_LEVEL; at++) {
    const struct execution *x = runs[at];
    struct step_list steps = {0};
    if (!x) continue;
    if (is_busy(s, x)) {
      VEC_PUSH(arena, s->busy, ids->items[at]);
      continue;
    }
    add_lines(arena, &next, x->former_descendants);
    if (!may_have_busy_children(x) && !(s->finds_reruns && x->child_count)) continue;
    step_count += x->step_count;
    tx_note(steps_load_all(s->tx, x, &steps), &worst);
    if (worst == FF_OK) add_children(arena, &next, steps);
  }
  if (next.count) next.count = (uint32_t)names_sort_unique(next.items, next.count).count;
  for (; at < ids->count; at++) VEC_PUSH(arena, next, ids->items[at]);
  *ids = next;
  return worst;
}

static enum ff_rc search_levels(struct search *s, id_list ids, struct ff_str *remaining) {
  for (int level = 0; level < LEVELS_MAX && ids.count; level++) TRY(search_level(s, &ids));
  for (uint32_t i = 0; i < s->busy.count; i++) VEC_PUSH(tx_arena(s->tx), ids, s->busy.items[i]);
  *remaining = join_ids(tx_arena(s->tx), ids);
  return FF_OK;
}

enum ff_rc descendants_drop_idle(struct tx *tx, uint16_t partition, struct ff_str *ids,
                                 bool *has_busy) {
  struct search search = {.tx = tx, .partition = partition, .finds_reruns = true};
  id_list list = {0};
  add_lines(tx_arena(tx), &list, *ids);
  TRY(search_levels(&search, list, ids));
  *has_busy = search.busy.count != 0;
  return FF_OK;
}

enum ff_rc descendants_have_stopped(struct tx *tx, const struct execution *x, bool is_overdue,
                                    bool *have_stopped) {
  struct search search = {.tx = tx,
                          .partition = x->partition,
                          .finds_only_stopping = true,
                          .skips_unfinished = is_overdue,
                          .awaits_cleanup_until = add_saturating(x->completed_at, CLEANUP_WAIT_MS)};
  struct step_list steps = {0};
  struct ff_str remaining = {0};
  id_list list = {0};
  *have_stopped = false;
  if (x->open_children && !is_overdue) return FF_OK;
  TRY(steps_load_all(tx, x, &steps));
  for (uint32_t i = 0; i < steps.count; i++)
    if (steps.items[i]->state != FF_step_state_done)
      add_children(tx_arena(tx), &list, (struct step_list){&steps.items[i], 1});
  TRY(search_levels(&search, list, &remaining));
  *have_stopped = is_overdue ? !search.busy.count : !remaining.len;
  return FF_OK;
}

enum ff_rc descendants_remember(struct tx *tx, struct execution *x, struct step_list deleted) {
  struct search search = {.tx = tx, .partition = x->partition};
  id_list list = {0};
  if (uuid_is_nil(x->parent_id)) return FF_OK;
  add_lines(tx_arena(tx), &list, x->former_descendants);
  if (may_have_busy_children(x)) add_children(tx_arena(tx), &list, deleted);
  return search_levels(&search, list, &x->former_descendants);
}
