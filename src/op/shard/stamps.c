/*
 * Stamps the changes of definitions at home, and applies them in a shard: see definitions.h.
 */
#include "base/lines.h"
#include "op/tx/overlay_impl.h"
#include "op/shard/definitions.h"

static const struct setting stamps_key = {
    .name = {DEFINITION_STAMPS_SETTING, sizeof DEFINITION_STAMPS_SETTING - 1}};

bool definition_differs(const struct definition_kind *type, const struct op_config *config,
                        const void *a, const void *b) {
  if (a && type->includes && !type->includes(config, a)) a = NULL;
  if (b && type->includes && !type->includes(config, b)) b = NULL;
  if (!a || !b) return a != b;
  return type->equals ? !type->equals(a, b) : !record_equal(type->kind, a, b);
}

struct ff_str definition_stamp(struct ff_str stamps, enum record_kind kind) {
  for (struct ff_str line; lines_next(&stamps, &line);)
    if (text_equal_c(line_pair(line).key, record_infos[kind].name)) return line;
  return (struct ff_str){0};
}

static struct setting *edit_stamps(struct tx *tx, const struct setting *stored) {
  return stored ? tx_edit_setting(tx, stored) : tx_insert_setting(tx, &stamps_key);
}

/* ---- home ---- */

static bool has_staged_change(const struct tx *tx, const struct definition_kind *type) {
  for (uint32_t i = 0; i < tx->staged.count; i++) {
    const struct slot *slot = tx->staged.items[i];
    if (slot->kind != type->kind) continue;
    if (definition_differs(type, tx_config(tx), slot->current, slot->staged)) return true;
  }
  return false;
}

static enum ff_rc replace_stamp(struct tx *tx, enum record_kind kind) {
  const char *name = record_infos[kind].name;
  const struct setting *stored;
  TRY(tx_get_setting(tx, &stamps_key, &stored));
  struct setting *stamps = edit_stamps(tx, stored);
  struct ff_str old = stamps->value;
  /* An engine with a fixed seed repeats its random numbers after a restart. */
  unsigned long long stamp = tx_random(tx) ^ hash_fnv1a64(old.ptr, old.len);
  stamps->value = arena_printf(tx_arena(tx), "%s\t%llx", name, stamp);
  for (struct ff_str line; lines_next(&old, &line);)
    if (!text_equal_c(line_pair(line).key, name))
      stamps->value = lines_prepend(tx_arena(tx), stamps->value, line);
  return FF_OK;
}

enum ff_rc definitions_stamp(struct tx *tx) {
  for (size_t i = 0; i < definition_kind_count; i++)
    if (has_staged_change(tx, &definition_kinds[i]))
      TRY(replace_stamp(tx, definition_kinds[i].kind));
  return FF_OK;
}

/* ---- copy_definitions ---- */

void *definition_replace(struct tx *tx, enum record_kind kind, const void *copy,
                         const void *original) {
  if (copy) tx_delete(tx, kind, copy); /* an update would omit the FIXED fields */
  if (!original) return NULL;
  struct record_head *row = tx_insert(tx, kind, original);
  const struct record_head *source = record_copy(kind, original, tx_arena(tx));
  memcpy(row + 1, source + 1, record_infos[kind].size - sizeof *row);
  return row;
}

static enum ff_rc apply_change(struct tx *tx, const struct definition_change *change,
                               struct ff_error *error) {
  const struct definition_kind *type = change->type;
  const void *copy;
  TRY(tx_get(tx, type->kind, change->key, &copy));
  if (!definition_differs(type, tx_config(tx), copy, change->original)) return FF_OK;
  if (type->apply) return type->apply(tx, copy, change->original, error);
  definition_replace(tx, type->kind, copy, change->original);
  return FF_OK;
}

static enum ff_rc copy_definitions(struct tx *tx, const void *args, const void *prep, void *result,
                                   struct ff_error *error) {
  const struct copy_definitions_args *a = args;
  const struct setting *stored;
  enum ff_rc worst = FF_OK;
  (void)prep;
  TRY(tx_get_setting(tx, &stamps_key, &stored));
  if (stored ? !text_equal(stored->value, a->old_stamps) : a->old_stamps.len > 0) return FF_OK;
  for (size_t i = 0; i < a->count; i++) tx_note(apply_change(tx, &a->changes[i], error), &worst);
  edit_stamps(tx, stored)->value = a->new_stamps;
  ((struct copy_definitions_result *)result)->is_applied = true;
  return worst;
}

const struct op_code op_code_copy_definitions = {.run = copy_definitions};
