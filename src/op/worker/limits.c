/*
 * The limits that workers define: see limits.h.
 */
#include "op/worker/limits.h"

#include "base/lines.h"
#include "op/limit/limit.h"
#include "op/limit/window.h"

#include <stdlib.h>

enum {
  DEFINITIONS_KEPT = 8
}; /* and older ones that are in use; few, because claims write this record */

static struct ff_str encode_bounds(struct arena *arena, int64_t running, int64_t open,
                                   struct ff_str per) {
  if (per.len) per = windows_print(per, arena);
  return arena_printf(arena, "%lld %lld " TEXT_FMT, (long long)(running > 0 ? running : 0),
                      (long long)(open > 0 ? open : 0), TEXT_ARG(per));
}

struct ff_str task_limits_encode(struct arena *arena, struct ff_limit_definitions limits) {
  struct ff_str *lines = ARENA_ARRAY(arena, struct ff_str, limits.count + 1);
  for (size_t i = 0; i < limits.count; i++) {
    const struct ff_limit_definition *l = &limits.items[i];
    struct ff_str per = {0};
    INVARIANT(windows_parse(l->per, "per", arena, &per, NULL) == FF_OK);
    struct ff_str bounds = encode_bounds(arena, l->running, l->open, per);
    lines[i] = arena_printf(arena, TEXT_FMT "\t" TEXT_FMT, TEXT_ARG(l->name), TEXT_ARG(bounds));
  }
  return lines_join(arena, (struct ff_strs){lines, limits.count});
}

static enum ff_rc apply_bounds(struct deploy *d, struct ff_str name, struct ff_str bounds) {
  const struct op_code *code = &op_code_set_limit;
  struct arena *arena = tx_arena(d->tx);
  struct ff_set_limit_args args = {.size = sizeof args, .limit = name};
  char *rest;
  args.running = (uint32_t)strtoul(arena_text(arena, bounds).ptr, &rest, 10);
  args.open = (uint32_t)strtoul(rest, &rest, 10);
  args.per = ff_text(rest + (*rest == ' '));
  void *prep = arena_zalloc(arena, code->prep_size);
  TRY(code->prepare(tx_config(d->tx), &args, prep, arena, d->error));
  return code->run(d->tx, &args, prep, &(struct ff_set_limit_result){0}, d->error);
}

/* The workers of one version have the same list, so each distinct list is kept once. */
struct election {
  struct deploy *deploy;
  struct ff_strs live_lists;
};

static bool is_in_use(const struct election *e, struct ff_str name, struct ff_str bounds) {
  struct ff_str line = arena_printf(tx_arena(e->deploy->tx), TEXT_FMT "\t" TEXT_FMT, TEXT_ARG(name),
                                    TEXT_ARG(bounds));
  for (size_t i = 0; i < e->live_lists.count; i++)
    if (lines_contain(e->live_lists.items[i], line)) return true;
  return false;
}

/* `also` counts as in use. Returns an absent string if no definition is. */
static struct ff_str elect(const struct election *e, struct ff_str name, struct ff_str definitions,
                           struct ff_str also) {
  for (struct ff_str bounds; lines_next(&definitions, &bounds);)
    if (text_equal(bounds, also) || is_in_use(e, name, bounds)) return bounds;
  return (struct ff_str){0};
}

static struct ff_str forget_old(const struct election *e, struct ff_str name,
                                struct ff_str definitions) {
  struct arena *arena = tx_arena(e->deploy->tx);
  struct ff_strs all = lines_split(arena, definitions);
  struct ff_str *kept = ARENA_ARRAY(arena, struct ff_str, all.count);
  size_t count = 0;
  for (size_t i = 0; i < all.count; i++)
    if (i < DEFINITIONS_KEPT || is_in_use(e, name, all.items[i])) kept[count++] = all.items[i];
  return lines_join(arena, (struct ff_strs){kept, count});
}

static enum ff_rc add_definition(const struct election *e, struct ff_pair limit) {
  struct tx *tx = e->deploy->tx;
  struct named_limit key = {.name = limit.key};
  const struct named_limit *stored;
  TRY(tx_get_named_limit(tx, &key, &stored));
  bool is_defined = limit_is_bounded(stored);
  struct ff_str known = is_defined ? stored->definitions : (struct ff_str){0};
  if (is_defined && !known.len) /* its workers registered with an engine of format 7 */
    known = encode_bounds(tx_arena(tx), stored->max_running, stored->max_open, stored->per);
  known = forget_old(e, key.name, lines_prepend(tx_arena(tx), known, limit.value));
  if (text_equal(elect(e, key.name, known, limit.value), limit.value))
    TRY(apply_bounds(e->deploy, key.name, limit.value));
  TRY(tx_get_named_limit(tx, &key, &stored));
  tx_edit_named_limit(tx, stored)->definitions = known;
  return FF_OK;
}

/* Bounds that an operator has set stay, unless another definition becomes current. */
static enum ff_rc remove_definition(const struct election *e, struct ff_pair limit) {
  const struct named_limit *stored;
  TRY(tx_get_named_limit(e->deploy->tx, &(struct named_limit){.name = limit.key}, &stored));
  if (!limit_is_bounded(stored)) return FF_OK;
  struct ff_str known = tx_edit_named_limit(e->deploy->tx, stored)->definitions; /* see deploy.h */
  struct ff_str current = elect(e, limit.key, known, (struct ff_str){0});
  if (!current.len || text_equal(current, elect(e, limit.key, known, limit.value))) return FF_OK;
  return apply_bounds(e->deploy, limit.key, current);
}

enum ff_rc task_limits_settle(struct deploy *d) {
  struct ff_str removed = d->before ? d->before->limits : (struct ff_str){0};
  struct ff_str added = d->after ? d->after->limits : (struct ff_str){0};
  if (!removed.len && !added.len) return FF_OK;
  struct ff_str *lists = ARENA_ARRAY(tx_arena(d->tx), struct ff_str, d->roster.count + 1);
  size_t count = 0;
  for (size_t i = 0; i < d->roster.count; i++)
    if (d->roster.items[i].worker->limits.len) lists[count++] = d->roster.items[i].worker->limits;
  struct election e = {d, names_sort_unique(lists, count)};
  enum ff_rc worst = FF_OK;
  for (struct ff_str line; lines_next(&added, &line);)
    tx_note(add_definition(&e, line_pair(line)), &worst);
  for (struct ff_str line; lines_next(&removed, &line);)
    tx_note(remove_definition(&e, line_pair(line)), &worst);
  return worst;
}
