/*
 * See key_change.h.
 */
#include "op/limit/key_change.h"

#include "op/args/permit.h"
#include "op/limit/queue.h"

/* The attempt_suspension_id of a run that has continued as new, and is admitted like a new run. */
#define SUSPENDED_FOR_OPEN_SLOT "open_slot"

static bool has_own_slot(const struct execution *x, struct ff_str name) {
  for (struct ff_str rest = x->place, part; place_next(&rest, &part);)
    if (text_equal(part, name)) return true;
  return false;
}

static bool has_limit(const struct execution *x, struct ff_str name) {
  for (struct ff_str rest = x->place, part; place_next(&rest, &part);)
    if (part_is_limit(part) && text_equal(part_name(part), name)) return true;
  return false;
}

enum ff_rc key_change_readmit(struct tx *tx, const struct execution *before,
                              struct execution *after) {
  static const struct limit_want want = {.opens = true};
  if (after->generation == before->generation) return FF_OK;
  for (struct ff_str rest = after->place, part; place_next(&rest, &part);) {
    const struct named_limit *own = NULL, *bounds = NULL;
    if (!part_is_limit(part) || part_is_parents(part)) continue;
    if (has_own_slot(before, part) || !has_limit(before, limit_base(part))) continue;
    TRY(limit_find(tx, part, &own, &bounds));
    if (bounds && limit_lacks(tx, own, bounds, &want) >> PERMIT_OPEN & 1)
      after->attempt_suspension_id = TEXT_LIT(SUSPENDED_FOR_OPEN_SLOT);
  }
  return FF_OK;
}

bool key_change_needs_slot(const struct execution *x) {
  return text_equal(x->attempt_suspension_id, TEXT_LIT(SUSPENDED_FOR_OPEN_SLOT));
}
