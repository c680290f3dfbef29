/*
 * See changed_limits.h.
 */
#include "op/worker/changed_limits.h"

#include "base/lines.h"
#include "op/execution/execution.h"
#include "op/limit/limit.h"
#include "op/values/place.h"

enum { RUNS_EXAMINED_MAX = 100 };

static struct ff_str find_added_limit(struct arena *arena, const struct registered_task *current,
                                      const struct task_definition *next) {
  struct ff_str before = lines_join(arena, place_limits(current->place, arena));
  struct ff_strs after = place_limits(next->place, arena);
  for (size_t i = 0; i < after.count; i++)
    if (!lines_contain(before, after.items[i])) return after.items[i];
  for (struct ff_str rest = next->limit_by, line; lines_next(&rest, &line);)
    if (!lines_contain(current->limit_by, line)) return line_pair(line).key;
  return TEXT_LIT("");
}

/* No index has all unfinished runs of a task, so a large or sharded store is assumed to have some. */
static enum ff_rc may_have_unfinished_runs(struct tx *tx, struct ff_str task, bool *may_have) {
  struct execution from = {.kind_part = execution_kind_part(task)};
  struct tx_scan scan;
  *may_have = true;
  if (tx_config(tx)->shard_count) return FF_OK;
  TRY(tx_scan_open(tx, INDEX_execution_created, &from, false, RUNS_EXAMINED_MAX, &scan));
  for (uint32_t seen = 0; seen < RUNS_EXAMINED_MAX && *may_have; seen++) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    const struct execution *x = record;
    *may_have = x != NULL;
    if (x && x->lifecycle_phase != FF_lifecycle_phase_terminal &&
        text_equal(x->execution_kind, task))
      break;
  }
  return FF_OK;
}

enum ff_rc added_limit_warning(struct tx *tx, const struct registered_task *current,
                               const struct task_definition *next, struct ff_str *warning) {
  bool may_have = false;
  *warning = TEXT_LIT("");
  if (!current || text_equal(current->definition, next->definition)) return FF_OK;
  struct ff_str limit = find_added_limit(tx_arena(tx), current, next);
  /* A corrupt run must not keep a worker from starting. */
  if (limit.len && may_have_unfinished_runs(tx, next->name, &may_have) == FF_MISS) return FF_MISS;
  if (!may_have) return FF_OK;
  *warning = arena_printf(tx_arena(tx),
                          "the limit \"" TEXT_FMT "\" was added to task \"" TEXT_FMT
                          "\", but applies only to new runs; to limit any runs that are already "
                          "queued, cancel them and submit them again",
                          TEXT_ARG(limit), TEXT_ARG(next->name));
  return FF_OK;
}

static bool has_limit_by(struct ff_str limit_by, struct ff_str name) {
  for (struct ff_str line; lines_next(&limit_by, &line);)
    if (text_equal(line_pair(line).key, name)) return true;
  return false;
}

static enum ff_rc find_removed_limit(struct tx *tx, const struct registered_task *current,
                                     const struct task_definition *next,
                                     const struct named_limit **limit) {
  struct arena *arena = tx_arena(tx);
  struct ff_strs before = place_limits(current->place, arena);
  struct ff_str after = lines_join(arena, place_limits(next->place, arena));
  const struct named_limit *own = NULL;
  for (size_t i = 0; i < before.count && !*limit; i++)
    if (!lines_contain(after, before.items[i])) TRY(limit_find(tx, before.items[i], &own, limit));
  for (struct ff_str rest = current->limit_by, line; !*limit && lines_next(&rest, &line);) {
    struct ff_str name = line_pair(line).key;
    if (!has_limit_by(next->limit_by, name))
      TRY(limit_find(tx, arena_printf(arena, TEXT_FMT ":*", TEXT_ARG(name)), &own, limit));
  }
  return FF_OK;
}

enum ff_rc removed_limit_warning(struct tx *tx, const struct registered_task *current,
                                 const struct task_definition *next, struct ff_str *warning) {
  const struct named_limit *limit = NULL;
  bool may_have = false;
  *warning = TEXT_LIT("");
  if (!current || text_equal(current->definition, next->definition)) return FF_OK;
  if (find_removed_limit(tx, current, next, &limit) == FF_MISS) return FF_MISS;
  if (limit && may_have_unfinished_runs(tx, next->name, &may_have) == FF_MISS) return FF_MISS;
  if (!may_have) return FF_OK;
  *warning = arena_printf(tx_arena(tx),
                          "the limit \"" TEXT_FMT "\" was removed from task \"" TEXT_FMT
                          "\", but still applies to any existing runs; if nothing else needs the "
                          "limit, release them with `ff limit delete '" TEXT_FMT "'`",
                          TEXT_ARG(limit->name), TEXT_ARG(next->name), TEXT_ARG(limit->name));
  return FF_OK;
}
