/*
 * Packed steps in the overlay: see packed_steps.h.
 */
#include "op/tx/packed_steps.h"

#include "record/step_pack.h"

/* The steps of a run that had no step rows when it was loaded. */
struct packed_run {
  struct slot *run;
  VEC(struct slot *) steps;
  uint32_t decoded_count; /* the first steps, which come from the stored run */
  const struct ff_error *unreadable;
  bool changed;
};

static struct slot *run_of(struct overlay *o, const struct step *s) {
  struct execution key = {.partition = s->partition, .id = s->execution_id};
  return overlay_slot(o, RECORD_KIND_execution, &key);
}

static bool has_packed_steps(const struct execution *x) {
  return x && text_present(x->packed_steps);
}

static void add_step(struct overlay *o, struct packed_run *packed, struct slot *step) {
  if (!step->packed_run) VEC_PUSH(o->arena, packed->steps, step);
  step->packed_run = packed;
}

static struct packed_run *unpack(struct overlay *o, struct slot *run) {
  if (run->packed_run) return run->packed_run;
  struct packed_run *packed = run->packed_run = ARENA_NEW(o->arena, struct packed_run);
  struct step_pack pack = {.count = 0};
  struct ff_error why;
  packed->run = run;
  if (run->stored && step_pack_decode(run->stored, o->arena, &pack, &why) != FF_OK)
    packed->unreadable = arena_copy(o->arena, &why, sizeof why);
  packed->decoded_count = pack.count;
  for (uint32_t i = 0; i < pack.count; i++) {
    struct slot *step = overlay_slot_of_row(o, RECORD_KIND_step, pack.steps[i]);
    /* A row exists if another engine has unpacked the steps since the run was loaded. */
    if (!step->stored) step->current = pack.steps[i];
    step->loaded = true;
    add_step(o, packed, step);
  }
  return packed;
}

/* ---- reading ---- */

/* *out is NULL if the run has no packed steps. The run must not be loaded later than its rows, because steps that are
 * unpacked in between would be found in neither place. */
static enum ff_rc load(struct tx *tx, const struct step *key, struct packed_run **out) {
  struct slot *run = run_of(tx->overlay, key);
  *out = NULL;
  if (!run->loaded && run->how == STAGED_NONE && !overlay_has(tx->overlay, run)) return FF_MISS;
  if (!has_packed_steps(run->stored)) return FF_OK;
  *out = unpack(tx->overlay, run);
  if (!(*out)->unreadable) return FF_OK;
  tx->unreadable = (*out)->unreadable;
  return FF_UNREADABLE;
}

enum ff_rc packed_steps_load_slot(struct tx *tx, struct slot *step) {
  struct packed_run *packed;
  if (step->stored) return FF_OK;
  enum ff_rc rc = load(tx, step->key_record, &packed);
  if (rc == FF_MISS) overlay_want(tx->overlay, step);
  if (packed) step->loaded = true;
  return rc;
}

enum ff_rc packed_steps_load_range(struct tx *tx, struct range *r) {
  const struct index_info *info = &index_infos[r->index];
  struct packed_run *packed;
  bool is_of_one_run = info->prefix_count >= 2 &&
                       info->parts[1].field->offset == offsetof(struct step, execution_id);
  if (!is_of_one_run || r->has_packed_steps) return FF_OK;
  TRY(load(tx, r->from, &packed));
  if (!packed) return FF_OK;
  r->has_packed_steps = true;
  range_load(tx->overlay, r, &(struct record_scan){.complete = true});
  for (uint32_t i = 0; i < packed->steps.count; i++)
    ranges_consider(tx->overlay, packed->steps.items[i]);
  return FF_OK;
}

/* ---- writing ---- */

/* Returns an absent string if the steps must be rows. */
static struct ff_str encode(struct overlay *o, const struct packed_run *packed) {
  static const struct ff_str none;
  const struct execution *x = packed->run->current;
  struct step_pack pack = {.count = 0};
  uint32_t unchanged = packed->decoded_count;
  if (!x || o->config->ordinary_rows) return none;
  for (uint32_t i = 0; i < packed->steps.count; i++) {
    const struct slot *step = packed->steps.items[i];
    if (step->stored || (step->current && pack.count == STEP_PACK_MAX_STEPS)) return none;
    if (step->current) pack.steps[pack.count++] = step->current;
    if (i < unchanged && step->dirty) unchanged = 0;
  }
  if (pack.count != x->step_count) return none;
  if (!unchanged) return step_pack_encode(&pack, o->arena);
  const struct execution *stored = packed->run->stored;
  return step_pack_extend(&pack, stored->packed_steps, unchanged, o->arena);
}

static void write_steps(struct overlay *o, const struct packed_run *packed) {
  struct slot *run = packed->run;
  struct ff_str text = encode(o, packed);
  for (uint32_t i = 0; i < packed->steps.count; i++) {
    struct slot *step = packed->steps.items[i];
    step->is_packed = text_present(text);
    if (!step->is_packed && !step->stored) overlay_mark_dirty(o, step);
  }
  if (!text_present(text) && !has_packed_steps(run->current)) return;
  struct execution *x = record_clone(RECORD_KIND_execution, run->current, o->arena);
  x->packed_steps = text;
  x->head.version += !run->dirty;
  run->current = x;
  overlay_mark_dirty(o, run);
}

void packed_steps_collect(struct overlay *o) {
  VEC(struct packed_run *) changed = {0};
  for (uint32_t i = 0; i < o->dirty_by_kind[RECORD_KIND_step].count; i++) {
    struct slot *step = o->dirty_by_kind[RECORD_KIND_step].items[i];
    struct slot *run = run_of(o, step->key_record);
    const struct execution *stored = run->stored;
    if (!run->loaded || (stored && stored->step_count && !has_packed_steps(stored))) continue;
    struct packed_run *packed = unpack(o, run);
    if (packed->unreadable) continue;
    add_step(o, packed, step);
    if (!packed->changed) VEC_PUSH(o->arena, changed, packed);
    packed->changed = true;
  }
  for (uint32_t i = 0; i < changed.count; i++) write_steps(o, changed.items[i]);
}
