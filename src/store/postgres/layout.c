/*
 * How records lie in tables: which fields are columns, which of them travel in a write, which indexes
 * are on a table of their own. Made once from the record tables.
 *
 * A column costs the server more on its way in than in the row: steps that most executions take have
 * shapes with the columns they need, the others are set to their defaults by the statement itself.
 */
#include "store/postgres/layout.h"

#include <pthread.h>

static struct postgres_layout layouts[RECORD_KIND_COUNT];
static pthread_once_t layouts_once = PTHREAD_ONCE_INIT;

const char *const postgres_shape_types[POSTGRES_TYPES] = {"_row", "_short_row", "_change",
                                                         "_short_change"};

/* Besides the keys; each name between spaces. Steps of one kind in one batch set the same states and
 * times: these travel once. */
static const struct {
  enum record_kind kind;
  enum postgres_shape_id shape;
  const char *fields, *alike;
} shorts[] = {
    {RECORD_KIND_execution, POSTGRES_SHORT_ROW,
     " lane_id execution_kind creator_identity required_capabilities created_at payload ",
     " kind_part lifecycle_phase eligibility_state blocking_reason attempt_state "
     "last_transition_at last_mutation_at "},
    {RECORD_KIND_execution, POSTGRES_SHORT_CHANGE,
     " attempt_id attempt_started_at lease_id worker_id worker_instance_id claim_request_id "
     "lease_acquired_at lease_last_renewed_at started_at result ",
     " lifecycle_phase ownership_state eligibility_state terminal_outcome attempt_state "
     "current_lease_epoch total_attempt_count attempt_index attempt_type attempt_lifecycle "
     "attempt_ended_at lease_expires_at last_transition_at last_mutation_at completed_at purge_at "
     "next_due_at receipt_op "},
    {RECORD_KIND_event, POSTGRES_SHORT_ROW,
     " at partition execution_id execution_created_at lease_event completion revoked_by lease_id "
     "lease_epoch attempt_id attempt_index worker_id worker_instance_id reason expires_at ",
     " "},
};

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

/* The rows of a lean shape bring `fields`, and share the values of `alike`. An empty column costs the server
 * half of a full one. New runs also share their cold column (apply.c). */
static const struct {
  enum record_kind kind;
  enum postgres_shape_id shape, type;
  const char *fields, *alike;
} leans[] = {
    {RECORD_KIND_execution, POSTGRES_LEAN_ROW, POSTGRES_SHORT_ROW, " id payload ",
     " partition lane_id execution_kind kind_part creator_identity required_capabilities "
     "created_at lifecycle_phase eligibility_state blocking_reason attempt_state "
     "last_transition_at last_mutation_at has_policy kind_offer "},
    {RECORD_KIND_execution, POSTGRES_LEASE, POSTGRES_SHORT_CHANGE,
     " partition id attempt_id lease_id worker_id worker_instance_id claim_request_id ",
     " lifecycle_phase ownership_state eligibility_state blocking_reason attempt_state "
     "current_lease_epoch total_attempt_count attempt_index attempt_type attempt_lifecycle "
     "attempt_started_at lease_acquired_at lease_last_renewed_at lease_expires_at "
     "last_transition_at last_mutation_at started_at next_due_at receipt_op kind_offer "},
    {RECORD_KIND_execution, POSTGRES_END, POSTGRES_SHORT_CHANGE, " id ",
     " partition lifecycle_phase ownership_state eligibility_state terminal_outcome attempt_state "
     "attempt_lifecycle attempt_ended_at claim_request_id lease_acquired_at "
     "lease_last_renewed_at lease_expires_at last_transition_at last_mutation_at completed_at "
     "purge_at next_due_at receipt_op result "},
    {RECORD_KIND_event, POSTGRES_LEAN_ROW, POSTGRES_SHORT_ROW,
     " execution_id execution_created_at lease_event completion lease_id attempt_id worker_id "
     "worker_instance_id reason expires_at ",
     " at partition revoked_by lease_epoch attempt_index "},
};

static void shape_lean(const struct postgres_shape *whole, const struct postgres_shape *type,
                       const char *fields, const char *alike, struct postgres_shape *s) {
  s->count = type->count;
  memcpy(s->fields, type->fields, sizeof s->fields);
  for (unsigned i = 0; i < s->count; i++)
    if (!names(fields, s->fields[i]->name)) s->empty |= (uint64_t)1 << i;
  for (unsigned i = 0; i < whole->count; i++) {
    if (!names(alike, whole->fields[i]->name)) continue;
    INVARIANT(s->alike_count < POSTGRES_ALIKE_MAX);
    s->alike[s->alike_count++] = whole->fields[i];
  }
}

static void shape_short(const struct postgres_shape *whole, const char *fields, const char *alike,
                        struct postgres_shape *s) {
  for (unsigned i = 0; i < whole->count; i++) {
    const struct field *f = whole->fields[i];
    if ((f->flags & FIELD_KEY) || names(fields, f->name)) {
      s->fields[s->count++] = f;
    } else if (names(alike, f->name)) {
      INVARIANT(s->alike_count < POSTGRES_ALIKE_MAX);
      s->alike[s->alike_count++] = f;
    } else {
      s->defaults[s->default_count++] = f;
    }
  }
}

/* Kept until the process ends. */
static void layout_make(enum record_kind kind, struct postgres_layout *l) {
  const struct record_info *info = &record_infos[kind];
  struct postgres_shape *row = &l->shapes[POSTGRES_ROW], *change = &l->shapes[POSTGRES_CHANGE];
  l->log = info->tag == RECORD_TAG_LOG;
  l->since = record_since(kind);
  for (unsigned i = 0; i < info->field_count; i++) {
    const struct field *f = &info->fields[i];
    if (f->flags & FIELD_COLD) continue;
    INVARIANT(l->hot_count < POSTGRES_HOT_MAX);
    if (names(fresh, f->name)) l->fresh |= (uint64_t)1 << l->hot_count;
    l->hot[l->hot_count++] = f;
    bool fixed = (f->flags & (FIELD_KEY | FIELD_FIXED)) == FIELD_FIXED;
    if (!l->log || !(f->flags & FIELD_KEY)) row->fields[row->count++] = f;
    if (!l->log && !fixed) change->fields[change->count++] = f;
  }
  row->cold = change->cold = info->has_cold;
  for (size_t i = 0; i < ARRAY_LEN(shorts); i++)
    if (shorts[i].kind == kind)
      shape_short(postgres_shape_changes(shorts[i].shape) ? change : row, shorts[i].fields,
                  shorts[i].alike, &l->shapes[shorts[i].shape]);
  for (unsigned i = 0; i < POSTGRES_TYPES; i++) l->shapes[i].type = i;
  for (size_t i = 0; i < ARRAY_LEN(leans); i++) {
    if (leans[i].kind != kind) continue;
    struct postgres_shape *s = &l->shapes[leans[i].shape];
    s->type = leans[i].type;
    shape_lean(postgres_shape_changes(leans[i].shape) ? change : row, &l->shapes[s->type],
               leans[i].fields, leans[i].alike, s);
  }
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

enum postgres_shape_id postgres_shape_for(enum record_kind kind, bool change, const void *record) {
  enum postgres_shape_id whole = change ? POSTGRES_CHANGE : POSTGRES_ROW,
                         shorter = change ? POSTGRES_SHORT_CHANGE : POSTGRES_SHORT_ROW;
  const struct postgres_shape *s = &postgres_layout(kind)->shapes[shorter];
  if (!s->count) return whole;
  for (unsigned i = 0; i < s->default_count; i++)
    if (!field_is_default(s->defaults[i], record)) return whole;
  return !record_infos[kind].has_cold || record_cold_is_default(kind, record) ? shorter : whole;
}

bool postgres_shape_alike(const struct postgres_shape *s, const void *a, const void *b) {
  for (unsigned i = 0; i < s->alike_count; i++)
    if (!field_equal(s->alike[i], a, b)) return false;
  return true;
}

/* Most fields of a changed run are bit for bit copies, and no field is wider than this comparison. */
static bool is_copied(const struct field *f, size_t record_size, const char *a, const char *b) {
  enum { WIDEST = 16 };
  static_assert(sizeof(struct ff_bytes) <= WIDEST && sizeof(struct uuid) <= WIDEST, "field sizes");
  return (size_t)f->offset + WIDEST <= record_size &&
         memcmp(a + f->offset, b + f->offset, WIDEST) == 0;
}

bool postgres_cold_equal(enum record_kind kind, const void *a, const void *b) {
  const struct record_info *info = &record_infos[kind];
  for (const struct field *f = info->fields; f < info->fields + info->field_count; f++) {
    if (!(f->flags & FIELD_COLD) || is_copied(f, info->size, a, b)) continue;
    if (!field_equal(f, a, b)) return false;
  }
  return bytes_equal(((const struct record_head *)a)->unknown,
                     ((const struct record_head *)b)->unknown);
}

static bool holds(const struct postgres_shape *s, const struct field *f) {
  for (unsigned i = 0; i < s->alike_count; i++)
    if (s->alike[i] == f) return true;
  for (unsigned i = 0; i < s->count; i++)
    if (s->fields[i] == f) return !(s->empty >> i & 1);
  return false;
}

bool postgres_shape_covers(const struct postgres_shape *s, enum record_kind kind,
                           const void *before, const void *after) {
  const struct record_info *info = &record_infos[kind];
  for (const struct field *f = info->fields; f < info->fields + info->field_count; f++) {
    if (is_copied(f, info->size, before, after)) continue;
    if (!field_equal(f, before, after) && !holds(s, f)) return false;
  }
  return true;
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
