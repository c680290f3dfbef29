/*
 * How records lie in tables: which fields are columns, which of them travel in a write, which indexes
 * are on a table of their own. Made once from the record tables.
 */
#include "store/postgres/layout.h"

#include <pthread.h>

#include "record/worker_instance.h"

static struct postgres_layout layouts[RECORD_KIND_COUNT];
static pthread_once_t layouts_once = PTHREAD_ONCE_INIT;

const char *const postgres_shape_types[POSTGRES_TYPES] = {"_row", "_change"};

/* What an execution has before its first claim; other columns cost as much to answer, and say nothing. */
static const char fresh[] =
    " partition id lane_id execution_kind creator_identity required_capabilities created_at "
    "payload kind_part lifecycle_phase eligibility_state blocking_reason attempt_state "
    "last_transition_at last_mutation_at has_policy kind_offer ";

static bool names(const char *fields, const char *name) {
  char word[POSTGRES_NAME_MAX + 3];
  snprintf(word, sizeof word, " %s ", name);
  return strstr(fields, word) != NULL;
}

/* Kept until the process ends. */
static void layout_make(enum record_kind kind, struct postgres_layout *l) {
  const struct record_info *info = &record_infos[kind];
  struct postgres_shape *row = &l->shapes[POSTGRES_ROW], *change = &l->shapes[POSTGRES_CHANGE];
  l->log = info->tag == RECORD_TAG_LOG;
  l->since = record_since(kind);
  for (unsigned i = 0; i < info->field_count; i++) {
    const struct field *f = &info->fields[i];
    l->column_of_field[i] = (uint8_t)(f->flags & FIELD_COLD ? POSTGRES_HOT_MAX : l->hot_count);
    if (f->flags & FIELD_COLD) continue;
    INVARIANT(l->hot_count < POSTGRES_HOT_MAX);
    uint64_t bit = (uint64_t)1 << l->hot_count;
    if (names(fresh, f->name)) l->fresh |= bit;
    if (names(" last_transition_at last_mutation_at ", f->name)) l->change_times |= bit;
    if (f->flags & FIELD_FIXED) l->fixed |= bit;
    if (field_is_worker_instance(f)) l->worker_instance = bit;
    l->hot[l->hot_count++] = f;
    bool fixed = (f->flags & (FIELD_KEY | FIELD_FIXED)) == FIELD_FIXED;
    if (!l->log || !(f->flags & FIELD_KEY)) row->fields[row->count++] = f;
    if (!l->log && !fixed) change->fields[change->count++] = f;
  }
  row->cold = change->cold = info->has_cold;
  /* Budgets and quotas too: many count on one row, in turn; else one of two would run again. */
  bool shared = info->tag != RECORD_TAG_G && info->tag != RECORD_TAG_LOG;
  l->locks = shared && (info->has_cold || change->count > info->key_count);
  void *blank = heap_alloc(info->size);
  record_init(kind, blank);
  l->blank = blank;
  INVARIANT(!l->log || (info->key_count == 1 && l->hot[0]->type == FIELD_U64));
}

static void layouts_make(void) {
  for (unsigned kind = 0; kind < RECORD_KIND_COUNT; kind++)
    layout_make((enum record_kind)kind, &layouts[kind]);
}

const struct postgres_layout *postgres_layout(enum record_kind kind) {
  pthread_once(&layouts_once, layouts_make);
  return &layouts[kind];
}

/* ---- the table aside ---- */

bool postgres_index_is_aside(enum index_id index) {
  const struct index_info *info = &index_infos[index];
  bool fixed = info->kind == POSTGRES_ASIDE_KIND && info->when == INDEX_ALWAYS;
  for (unsigned i = 0; i < info->part_count; i++)
    fixed &= (info->parts[i].field->flags & FIELD_FIXED) != 0;
  return fixed;
}

bool postgres_field_is_aside(const struct field *f) {
  for (unsigned index = 0; index < INDEX_COUNT; index++)
    for (unsigned i = 0; i < index_infos[index].part_count; i++)
      if (index_infos[index].parts[i].field == f && postgres_index_is_aside((enum index_id)index))
        return true;
  return false;
}
