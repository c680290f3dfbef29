/*
 * The step behind reconcile_execution_index: whether every index finds an execution where its
 * state puts it.
 *
 * An index is a function of the record and kept in the same transaction. This asks the store for the
 * entry all the same, by looking at what follows the key just before it.
 */
#include "op/trait/repair/repair.h"

static struct execution start_of(const struct check_index_args *a) {
  return (struct execution){.partition = a->partition, .id = a->after};
}

static void check_declare(struct declare *d, const void *args, const void *prep) {
  const struct check_index_args *a = args;
  struct execution from = start_of(a);
  (void)prep;
  declare_scan(d, INDEX_execution_by_id, &from, !uuid_is_nil(a->after), a->limit + 1);
}

static bool has_tag(const struct check_index_args *a, const struct execution *x,
                    struct arena *arena) {
  struct ff_pairs tags = {0};
  if (text_present(x->tags)) tags = tags_decode(arena, x->tags);
  for (size_t i = 0; i < tags.count; i++)
    if (text_equal(tags.items[i].key, a->tag_key))
      return !text_present(a->tag_value) || text_equal(tags.items[i].value, a->tag_value);
  return false;
}

static bool is_asked_for(const struct check_index_args *a, const struct execution *x,
                         struct arena *arena) {
  if (text_present(a->namespace_) && !text_equal(a->namespace_, x->namespace_)) return false;
  if (text_present(a->tag_key) && !has_tag(a, x, arena)) return false;
  for (size_t i = 0; i < a->lane_ids.count; i++)
    if (text_equal(a->lane_ids.items[i], x->lane_id)) return true;
  return a->lane_ids.count == 0;
}

/* Every index ends with the id. */
struct uuid uuid_before(struct uuid id) {
  for (int i = 15; i >= 0 && id.b[i]-- == 0; i--) {
  }
  return id;
}

static enum ff_rc find_in(struct tx *tx, enum index_id index, const struct execution *x,
                          bool *found) {
  struct execution from = *x;
  const void *record = NULL;
  struct tx_scan scan;
  from.id = uuid_before(x->id);
  TRY(tx_scan_open(tx, index, &from, true, 1, &scan));
  TRY(tx_scan_next(&scan, &record));
  *found &= record && uuid_equal(((const struct execution *)record)->id, x->id);
  return FF_OK;
}

/* All are asked for before the first FF_MISS is handed up. */
static enum ff_rc check_one(struct tx *tx, const struct execution *x, bool *found) {
  enum ff_rc worst = FF_OK;
  *found = true;
  for (enum index_id i = 0; i < INDEX_COUNT; i++) {
    const struct index_info *info = &index_infos[i];
    if (info->kind != RECORD_KIND_execution || info->when == INDEX_PRIMARY || !index_matches(i, x))
      continue;
    enum ff_rc rc = find_in(tx, i, x, found);
    if (rc != FF_OK) worst = rc;
  }
  return worst;
}

static enum ff_rc check_run(struct tx *tx, const void *args, const void *prep, void *result,
                            struct ff_error *e) {
  const struct check_index_args *a = args;
  struct check_index_result *r = result;
  struct execution from = start_of(a);
  struct uuid *missing = ARENA_ARRAY(tx_arena(tx), struct uuid, a->limit + 1);
  enum ff_rc worst = FF_OK;
  struct tx_scan scan;
  (void)prep, (void)e;
  r->missing = missing;
  TRY(tx_scan_open(tx, INDEX_execution_by_id, &from, !uuid_is_nil(a->after), a->limit + 1,
                   &scan));
  for (uint32_t seen = 0;; seen++) {
    const void *record = NULL;
    bool found;
    TRY(tx_scan_next(&scan, &record));
    r->more = record && seen == a->limit;
    if (!record || r->more) return worst;
    const struct execution *x = record;
    r->last = x->id;
    if (!is_asked_for(a, x, tx_arena(tx))) continue;
    r->processed++;
    enum ff_rc rc = check_one(tx, x, &found);
    if (rc != FF_OK) worst = rc;
    if (!found) missing[r->missing_count++] = x->id;
  }
}

const struct op_code op_code_check_index = {0, NULL, check_declare, check_run};
