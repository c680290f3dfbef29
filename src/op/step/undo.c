/*
 * See undo.h.
 */
#include "op/step/undo.h"

#include "base/lines.h"
#include "op/step/descendants.h"
#include "op/digest.h"
#include "op/execution/settle.h"
#include "op/vec.h"

#include <stdlib.h>

/* ---- the records ---- */

static struct undone_step key_of(const struct execution *x, struct ff_str name, struct ff_str key) {
  return (struct undone_step){.partition = x->partition,
                              .execution_id = x->id,
                              .name = name,
                              .step_key = key.len ? key : TEXT_LIT("")};
}

enum ff_rc undone_step_find(struct tx *tx, const struct execution *x, struct ff_str name,
                            struct ff_str key, const struct undone_step **out) {
  struct undone_step at = key_of(x, name, key);
  *out = NULL;
  return x->undone_count ? tx_get_undone_step(tx, &at, out) : FF_OK;
}

static enum ff_rc load_all(struct tx *tx, const struct execution *x, struct undone_steps *out) {
  struct undone_step from = key_of(x, TEXT_LIT(""), TEXT_LIT(""));
  struct tx_scan scan;
  *out = (struct undone_steps){0};
  if (!x->undone_count) return FF_OK;
  TRY(tx_scan_open(tx, INDEX_undone_step_by_execution, &from, false, x->undone_count + 1, &scan));
  out->items = ARENA_ARRAY(tx_arena(tx), const struct undone_step *, x->undone_count);
  for (const void *record; out->count < x->undone_count;) {
    TRY(tx_scan_next(&scan, &record));
    if (!record) break;
    out->items[out->count++] = record;
  }
  return FF_OK;
}

enum ff_rc undone_steps_load_pending(struct tx *tx, const struct execution *x,
                                     struct undone_steps *out) {
  struct undone_steps all;
  TRY(load_all(tx, x, &all));
  *out = (struct undone_steps){all.items, 0};
  for (uint32_t i = 0; i < all.count; i++)
    if (undone_step_is_pending(all.items[i], x)) out->items[out->count++] = all.items[i];
  return FF_OK;
}

static int compare_with_step(const void *step, const void *item) {
  const struct step *s = step;
  const struct undone_step *u = *(const struct undone_step *const *)item;
  int order = text_compare(s->name, u->name);
  return order ? order : text_compare(s->step_key, u->step_key);
}

bool undone_steps_contain(struct undone_steps undone, const struct step *s) {
  return undone.count &&
         bsearch(s, undone.items, undone.count, sizeof *undone.items, compare_with_step);
}

enum ff_rc undone_steps_view(struct tx *tx, const struct execution *const *runs, size_t count,
                             struct ff_redone_steps *out) {
  enum ff_rc worst = FF_OK;
  size_t total = 0;
  for (size_t i = 0; i < count; i++) total += runs[i]->undone_count;
  if (!total) return FF_OK;
  struct ff_redone_step *items = ARENA_ARRAY(tx_arena(tx), struct ff_redone_step, total);
  *out = (struct ff_redone_steps){items, 0};
  for (uint32_t i = 0; i < count; i++) {
    struct undone_steps all;
    struct ff_id id;
    exec_id_format(execution_id_of(runs[i]), &id);
    tx_note(load_all(tx, runs[i], &all), &worst);
    for (uint32_t j = 0; j < all.count; j++) {
      const struct undone_step *u = all.items[j];
      struct ff_str prefix =
          arena_printf(tx_arena(tx), "%s\n%u.%u\n", id.text, runs[i]->generation, u->redone_in);
      items[out->count++] = (struct ff_redone_step){i, u->name, u->step_key, prefix};
    }
  }
  return worst;
}

enum ff_rc undone_steps_delete(struct tx *tx, const struct execution *x) {
  struct undone_steps all;
  TRY(load_all(tx, x, &all));
  for (uint32_t i = 0; i < all.count; i++) tx_delete_undone_step(tx, all.items[i]);
  return FF_OK;
}

/* ---- undoing ---- */

enum ff_rc undo_check_names(struct ff_strs names, struct ff_error *e) {
  if (names.count > FF_UNDOES_MAX)
    return error_field(e, FF_CODE_invalid_input, "undoes", "must name at most %d steps, got %zu",
                       FF_UNDOES_MAX, names.count);
  for (size_t i = 0; i < names.count; i++) {
    struct ff_str name = names.items[i];
    TRY(text_check(name, "undoes", STEP_NAME_MAX_BYTES, e));
    if (!name.len || memchr(name.ptr, '\n', name.len))
      return error_field(e, FF_CODE_invalid_input, "undoes",
                         "item %zu must be the name of a step, without a line break", i);
  }
  return FF_OK;
}

/* Each line of undo_waits has a digest of the named children, a tab, and an ID that remains of their search. */
static enum ff_rc check_children_are_idle(struct tx *tx, struct execution *handler,
                                          struct ff_str ids, bool *are_idle) {
  struct arena *arena = tx_arena(tx);
  struct ff_str digest = text_cut(sha256_hex(arena, ids), 16);
  VEC(struct ff_str) own = {0}, kept = {0};
  for (struct ff_str rest = handler->undo_waits, line; lines_next(&rest, &line);) {
    if (text_equal(line_pair(line).key, digest)) VEC_PUSH(arena, own, line_pair(line).value);
    else VEC_PUSH(arena, kept, line);
  }
  if (own.count) ids = lines_join(arena, (struct ff_strs){own.items, own.count});
  bool has_busy = false;
  TRY(descendants_drop_idle(tx, handler->partition, &ids, &has_busy));
  *are_idle = !ids.len;
  /* After a wait the search restarts, because an idle run may have been retried in the meantime. */
  for (struct ff_str id; !has_busy && lines_next(&ids, &id);)
    VEC_PUSH(arena, kept,
             arena_printf(arena, TEXT_FMT "\t" TEXT_FMT, TEXT_ARG(digest), TEXT_ARG(id)));
  handler->undo_waits = lines_join(arena, (struct ff_strs){kept.items, kept.count});
  return FF_OK;
}

enum ff_rc undo_is_ready(struct tx *tx, struct execution *handler, const struct execution *failed,
                         struct ff_strs names, struct ff_str key, uint64_t seen, bool *is_ready) {
  struct step_list named = {.items = ARENA_ARRAY(tx_arena(tx), const struct step *, names.count)};
  enum ff_rc worst = FF_OK;
  *is_ready = execution_is_settled(tx, failed);
  for (size_t i = 0; i < names.count; i++) {
    struct step at = step_key_of(failed, names.items[i], key);
    const struct step *s = NULL;
    tx_note(tx_get_step(tx, &at, &s), &worst);
    if (s && s->state == FF_step_state_done && s->saved > seen) *is_ready = false;
    if (s) named.items[named.count++] = s;
  }
  TRY(worst);
  struct ff_str children = descendants_of_steps(tx_arena(tx), named);
  if (!*is_ready || !children.len) return FF_OK;
  return check_children_are_idle(tx, handler, children, is_ready);
}

static enum ff_rc open_record(struct tx *tx, struct execution *x, const struct step *undo,
                              struct ff_str name, struct ff_error *e) {
  struct undone_step key = key_of(x, name, undo->step_key);
  const struct undone_step *read = NULL;
  TRY(tx_get_undone_step(tx, &key, &read));
  if (!read && x->undone_count++ >= 2 * STEPS_MAX)
    return error_field(e, FF_CODE_step_limit_exceeded, "undoes",
                       "the failed run already has %d undone steps, which is the limit",
                       2 * STEPS_MAX);
  struct undone_step *u = read ? tx_edit_undone_step(tx, read) : tx_insert_undone_step(tx, &key);
  u->redone_in = x->replay_count + 1;
  u->open_undos = lines_prepend(tx_arena(tx), u->open_undos, sha256_hex(tx_arena(tx), undo->name));
  return FF_OK;
}

enum ff_rc undo_start(struct tx *tx, const struct execution *failed, struct step *undo,
                      struct ff_strs names, struct ff_error *e) {
  /* Always written, so that a concurrent retry or late result conflicts with this transaction. */
  struct execution *x = tx_edit_execution(tx, failed);
  enum ff_rc worst = FF_OK;
  for (size_t i = 0; i < names.count; i++) {
    undo->undoes = lines_prepend(tx_arena(tx), undo->undoes, names.items[i]);
    tx_note(open_record(tx, x, undo, names.items[i], e), &worst);
  }
  return worst;
}

static struct ff_str without_line(struct arena *arena, struct ff_str lines, struct ff_str removed) {
  struct ff_str kept = {0};
  for (struct ff_str line; lines_next(&lines, &line);)
    if (!text_equal(line, removed)) kept = lines_prepend(arena, kept, line);
  return kept;
}

enum ff_rc undo_complete(struct tx *tx, const struct execution *handler, const struct step *undo) {
  struct execution key = {.partition = handler->partition, .id = handler->detached_from};
  struct ff_str own = sha256_hex(tx_arena(tx), undo->name);
  const struct execution *x = NULL;
  enum ff_rc worst = FF_OK;
  TRY(tx_get_execution(tx, &key, &x));
  if (!x || !uuid_equal(x->after_failure_id, handler->id)) return FF_OK;
  for (struct ff_str rest = undo->undoes, name; lines_next(&rest, &name);) {
    const struct undone_step *u = NULL;
    tx_note(undone_step_find(tx, x, name, undo->step_key, &u), &worst);
    if (u) tx_edit_undone_step(tx, u)->open_undos = without_line(tx_arena(tx), u->open_undos, own);
  }
  return worst;
}
