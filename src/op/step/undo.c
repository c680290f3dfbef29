/*
 * See undo.h.
 */
#include "op/step/undo.h"

#include "base/lines.h"
#include "op/step/blocked_undo.h"
#include "op/step/descendants.h"
#include "op/step/incomplete_undo.h"
#include "op/values/digest.h"
#include "op/execution/settle.h"
#include "op/tx/vec.h"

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
  struct undone_step at = key_of(x, name, key), keyless = key_of(x, name, TEXT_LIT(""));
  const struct undone_step *all = NULL;
  *out = NULL;
  if (!x->undone_count) return FF_OK;
  enum ff_rc worst = tx_get_undone_step(tx, &at, out);
  if (x->undone_by_name) tx_note(tx_get_undone_step(tx, &keyless, &all), &worst);
  if (!all || all->all_redone_in <= (*out ? (*out)->redone_in : 0)) return worst;
  at.redone_in = all->all_redone_in;
  *out = arena_copy(tx_arena(tx), &at, sizeof at);
  return worst;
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

static const struct undone_step *search(struct undone_steps undone, const struct step *s) {
  const struct undone_step *const *found =
      bsearch(s, undone.items, undone.count, sizeof *undone.items, compare_with_step);
  return found ? *found : NULL;
}

static bool covers_all_keys(const struct undone_step *u) {
  return u && u->all_redone_in == u->redone_in;
}

bool undone_steps_contain(struct undone_steps undone, const struct step *s) {
  if (!undone.count) return false;
  struct step keyless = {.name = s->name, .step_key = TEXT_LIT("")};
  return search(undone, s) || covers_all_keys(search(undone, &keyless));
}

const char *undone_steps_progress(struct undone_steps undone, const struct step *s) {
  if (!undone_steps_contain(undone, s)) return "";
  const struct undone_step *u = search(undone, s);
  if (!u) u = search(undone, &(struct step){.name = s->name, .step_key = TEXT_LIT("")});
  return u && u->open_undos.len ? "started" : "completed";
}

const struct undone_step *undone_steps_find_open(struct undone_steps undone) {
  for (uint32_t i = 0; i < undone.count; i++)
    if (undone.items[i]->open_undos.len) return undone.items[i];
  return NULL;
}

typedef VEC(const struct step *) step_vector;

static enum ff_rc add_steps(struct tx *tx, const struct execution *x, struct undo_target target,
                            struct ff_str key, step_vector *out) {
  struct step at = step_key_of(x, target.name, key);
  struct step_list all = {0};
  const struct step *s = NULL;
  TRY(target.has_all_keys ? steps_load_all(tx, x, &all) : tx_get_step(tx, &at, &s));
  if (s) VEC_PUSH(tx_arena(tx), *out, s);
  for (uint32_t i = 0; i < all.count; i++)
    if (text_equal(all.items[i]->name, target.name)) VEC_PUSH(tx_arena(tx), *out, all.items[i]);
  return FF_OK;
}

enum ff_rc undone_step_find_before(struct tx *tx, const struct execution *x,
                                   const struct step *later, const struct step **out) {
  struct undone_steps undone;
  step_vector steps = {0};
  enum ff_rc worst = FF_OK;
  *out = NULL;
  TRY(undone_steps_load_pending(tx, x, &undone));
  for (uint32_t i = 0; i < undone.count; i++) {
    const struct undone_step *u = undone.items[i];
    struct undo_target target = {u->name, covers_all_keys(u)};
    tx_note(add_steps(tx, x, target, u->step_key, &steps), &worst);
  }
  for (uint32_t i = 0; i < steps.count && !*out; i++) {
    const struct step *s = steps.items[i];
    if (s->state == FF_step_state_done && step_started_after(later, s)) *out = s;
  }
  return worst;
}

static struct ff_str format_prefix(struct tx *tx, const struct execution *x, uint32_t redone_in) {
  struct ff_id id;
  exec_id_format(execution_id_of(x), &id);
  return arena_printf(tx_arena(tx), "%s\n%u.%u\n", id.text, x->generation, redone_in);
}

/* A single key is listed only if it was undone after the latest undo of every key. */
enum ff_rc undone_steps_view(struct tx *tx, const struct execution *x, struct redone_steps *out) {
  struct undone_steps all;
  uint32_t all_redone_in = 0;
  TRY(load_all(tx, x, &all));
  struct redone_step *items =
      ARENA_ARRAY(tx_arena(tx), struct redone_step, (2 * (size_t)all.count) + 1);
  *out = (struct redone_steps){items, 0};
  for (uint32_t i = 0; i < all.count; i++) {
    const struct undone_step *u = all.items[i];
    if (!i || !text_equal(all.items[i - 1]->name, u->name)) all_redone_in = u->all_redone_in;
    if (u->all_redone_in)
      items[out->count++] =
          (struct redone_step){u->name, u->step_key, format_prefix(tx, x, all_redone_in), true};
    if (u->redone_in > all_redone_in)
      items[out->count++] =
          (struct redone_step){u->name, u->step_key, format_prefix(tx, x, u->redone_in), false};
  }
  return FF_OK;
}

enum ff_rc undone_steps_delete(struct tx *tx, const struct execution *x) {
  struct undone_steps all;
  TRY(load_all(tx, x, &all));
  for (uint32_t i = 0; i < all.count; i++) tx_delete_undone_step(tx, all.items[i]);
  return all.count ? incomplete_undo_waive(tx, x) : FF_OK;
}

/* ---- undoing ---- */

enum ff_rc undo_check_names(struct ff_strs names, struct ff_error *e) {
  if (names.count > FF_UNDOES_MAX)
    return error_field(e, FF_CODE_invalid_input, "undoes", "must name at most %d steps, got %zu",
                       FF_UNDOES_MAX, names.count);
  for (size_t i = 0; i < names.count && !undo_names_nothing(names); i++) {
    struct undo_target target = undo_target_of(names.items[i]);
    struct ff_str name = target.name;
    const char *field = target.has_all_keys ? "undoes_all" : "undoes";
    TRY(text_check(name, field, STEP_NAME_MAX_BYTES, e));
    if (!name.len || memchr(name.ptr, '\n', name.len))
      return error_field(e, FF_CODE_invalid_input, field,
                         "item %zu must be the name of a step, without a line break", i);
  }
  return FF_OK;
}

/* Each line of undo_waits has a digest of the named children, a tab, and an ID that remains of their search.
 * See blocked_undo.h for the other lines. */
static enum ff_rc check_children_are_idle(struct tx *tx, struct execution *handler,
                                          struct ff_str ids, bool *are_idle) {
  struct arena *arena = tx_arena(tx);
  struct ff_str digest = text_cut(sha256_hex(arena, ids), 16);
  struct ff_str busy_key = arena_printf(arena, BLOCKED_UNDO_PREFIX TEXT_FMT, TEXT_ARG(digest));
  VEC(struct ff_str) own = {0}, kept = {0};
  for (struct ff_str rest = handler->undo_waits, line; lines_next(&rest, &line);) {
    if (text_equal(line_pair(line).key, digest)) VEC_PUSH(arena, own, line_pair(line).value);
    else if (!text_equal(line_pair(line).key, busy_key)) VEC_PUSH(arena, kept, line);
  }
  if (own.count) ids = lines_join(arena, (struct ff_strs){own.items, own.count});
  bool has_busy = false;
  TRY(descendants_drop_idle(tx, handler->partition, &ids, &has_busy));
  *are_idle = !ids.len;
  /* After a wait the search restarts, because an idle run may have been retried in the meantime. */
  struct ff_str key = has_busy ? busy_key : digest;
  for (struct ff_str id; lines_next(&ids, &id);) {
    if (has_busy && ids.len) continue; /* the list ends with a busy run */
    VEC_PUSH(arena, kept, arena_printf(arena, TEXT_FMT "\t" TEXT_FMT, TEXT_ARG(key), TEXT_ARG(id)));
  }
  handler->undo_waits = lines_join(arena, (struct ff_strs){kept.items, kept.count});
  return FF_OK;
}

enum ff_rc undo_is_ready(struct tx *tx, struct execution *handler, const struct execution *failed,
                         struct ff_strs names, struct ff_str key, uint64_t seen, bool *is_ready) {
  step_vector named = {0};
  enum ff_rc worst = FF_OK;
  *is_ready = undo_names_nothing(names);
  if (*is_ready) return FF_OK;
  *is_ready = execution_is_settled(tx, failed);
  for (size_t i = 0; i < names.count; i++)
    tx_note(add_steps(tx, failed, undo_target_of(names.items[i]), key, &named), &worst);
  TRY(worst);
  for (uint32_t i = 0; i < named.count; i++) {
    const struct step *s = named.items[i];
    if (s->state == FF_step_state_done && s->saved > seen) *is_ready = false;
  }
  struct ff_str children = descendants_of_steps(
      tx_arena(tx), (struct step_list){.items = named.items, .count = named.count});
  if (!*is_ready || !children.len) return FF_OK;
  return check_children_are_idle(tx, handler, children, is_ready);
}

static struct undone_step key_of_target(const struct execution *x, const struct step *undo,
                                        struct undo_target target) {
  return key_of(x, target.name, target.has_all_keys ? TEXT_LIT("") : undo->step_key);
}

/* The line for open_undos. Undos with different keys can share the record of every key. */
static struct ff_str identify_undo(struct arena *arena, const struct step *undo,
                                   struct undo_target target) {
  if (!target.has_all_keys) return sha256_hex(arena, undo->name);
  return sha256_hex(arena, arena_printf(arena, TEXT_FMT "\n" TEXT_FMT, TEXT_ARG(undo->name),
                                        TEXT_ARG(undo->step_key)));
}

static enum ff_rc open_record(struct tx *tx, struct execution *x, const struct step *undo,
                              struct undo_target target, struct ff_error *e) {
  struct undone_step key = key_of_target(x, undo, target);
  const struct undone_step *read = NULL;
  TRY(tx_get_undone_step(tx, &key, &read));
  if (!read && x->undone_count++ >= 2 * STEPS_MAX)
    return error_field(e, FF_CODE_step_limit_exceeded, "undoes",
                       "the failed run already has %d undone steps, which is the limit",
                       2 * STEPS_MAX);
  struct undone_step *u = read ? tx_edit_undone_step(tx, read) : tx_insert_undone_step(tx, &key);
  u->redone_in = x->replay_count + 1;
  if (target.has_all_keys) u->all_redone_in = u->redone_in;
  u->open_undos =
      lines_prepend(tx_arena(tx), u->open_undos, identify_undo(tx_arena(tx), undo, target));
  return FF_OK;
}

enum ff_rc undo_start(struct tx *tx, const struct execution *failed, struct step *undo,
                      struct ff_strs names, struct ff_error *e) {
  /* Always written, so that a concurrent retry or late result conflicts with this transaction. */
  struct execution *x = tx_edit_execution(tx, failed);
  enum ff_rc worst = FF_OK;
  if (undo_names_nothing(names)) {
    x->nothing_undone_in = x->replay_count + 1;
    return FF_OK;
  }
  if (!x->undone_count) x->undone_by_name = 0; /* it is from an earlier generation */
  for (size_t i = 0; i < names.count; i++) {
    struct undo_target target = undo_target_of(names.items[i]);
    undo->undoes = lines_prepend(tx_arena(tx), undo->undoes, target.name);
    if (target.has_all_keys) x->undone_by_name = 1;
    tx_note(open_record(tx, x, undo, target, e), &worst);
  }
  return worst;
}

static struct ff_str without_line(struct arena *arena, struct ff_str lines, struct ff_str removed) {
  struct ff_str kept = {0};
  for (struct ff_str line; lines_next(&lines, &line);)
    if (!text_equal(line, removed)) kept = lines_prepend(arena, kept, line);
  return kept;
}

static enum ff_rc close_record(struct tx *tx, const struct execution *x, const struct step *undo,
                               struct undo_target target) {
  struct undone_step key = key_of_target(x, undo, target);
  struct ff_str own = identify_undo(tx_arena(tx), undo, target);
  const struct undone_step *u = NULL;
  TRY(tx_get_undone_step(tx, &key, &u));
  if (u) tx_edit_undone_step(tx, u)->open_undos = without_line(tx_arena(tx), u->open_undos, own);
  return FF_OK;
}

enum ff_rc undo_complete(struct tx *tx, const struct execution *handler, const struct step *undo) {
  struct execution key = {.partition = handler->partition, .id = handler->detached_from};
  const struct execution *x = NULL;
  enum ff_rc worst = FF_OK;
  TRY(tx_get_execution(tx, &key, &x));
  if (!x || !uuid_equal(x->after_failure_id, handler->id)) return FF_OK;
  for (struct ff_str rest = undo->undoes, name; lines_next(&rest, &name);) {
    /* Both sorts are closed, because a deploy can change the option between two attempts. */
    tx_note(close_record(tx, x, undo, (struct undo_target){name, false}), &worst);
    if (x->undone_by_name)
      tx_note(close_record(tx, x, undo, (struct undo_target){name, true}), &worst);
  }
  return worst;
}
