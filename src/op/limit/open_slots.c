/*
 * The open slots that a run shares with its ancestors after a retry: see open_slots.h.
 */
#include "op/limit/open_slots.h"

#include "op/limit/queue.h"
#include "op/limit/step_slots.h"
#include "op/step/open_steps.h"
#include "op/task/inherit.h"

enum {
  ANCESTORS_MAX = 16,     /* as in child_share_open_slots */
  DESCENDANTS_MAX = 10000 /* bounds what one transaction loads */
};

static enum ff_rc load_parent(struct tx *tx, const struct execution *x,
                              const struct execution **parent) {
  struct execution key = {.partition = x->partition, .id = x->parent_id};
  *parent = NULL;
  return uuid_is_nil(key.id) ? FF_OK : tx_get_execution(tx, &key, parent);
}

enum ff_rc open_slots_update(struct tx *tx, struct execution *x) {
  const struct execution *parent = NULL;
  struct ff_strs limits = place_limits(x->place, tx_arena(tx));
  if (!limits.count) return FF_OK;
  TRY(load_parent(tx, x, &parent));
  TRY(place_override(limits, TEXT_LIT(""), tx_arena(tx), &x->place, NULL));
  return child_share_open_slots(tx, x, parent);
}

static enum ff_rc rejoin_unstarted(struct tx *tx, const struct execution *x) {
  struct execution updated = *x;
  TRY(open_slots_update(tx, &updated));
  if (!text_equal(updated.place, x->place)) tx_edit_execution(tx, x)->place = updated.place;
  return FF_OK;
}

static enum ff_rc rejoin_tree(struct tx *tx, const struct execution *x, int depth, uint32_t *left) {
  struct step_list steps;
  enum ff_rc worst = FF_OK;
  if (x->lifecycle_phase == FF_lifecycle_phase_terminal) return FF_OK;
  if (!execution_is_open(x)) TRY(rejoin_unstarted(tx, x));
  /* Written so that a concurrent new step or child conflicts with this transaction. */
  if (execution_runs(x)) (void)tx_edit_execution(tx, x);
  TRY(x->steps_tracked ? steps_load_open(tx, x, true, &steps) : steps_load_all(tx, x, &steps));
  for (uint32_t i = 0; i < steps.count && *left; i++) {
    const struct step *s = steps.items[i];
    struct execution key = {.partition = x->partition, .id = s->child_id};
    const struct execution *child = NULL;
    if (s->throttled_by.len) tx_note(step_slots_rejoin(tx, x, s), &worst);
    if (s->saved || uuid_is_nil(key.id) || depth == ANCESTORS_MAX) continue;
    --*left;
    enum ff_rc rc = tx_get_execution(tx, &key, &child);
    if (rc == FF_OK && child) rc = rejoin_tree(tx, child, depth + 1, left);
    if (rc != FF_UNREADABLE) tx_note(rc, &worst);
  }
  return worst;
}

enum ff_rc open_slots_rejoin(struct tx *tx, const struct execution *parent,
                             const struct execution *child) {
  uint32_t left = DESCENDANTS_MAX;
  for (int n = 0; parent && n < ANCESTORS_MAX; n++) {
    if (place_limits(parent->place, tx_arena(tx)).count) return rejoin_tree(tx, child, 1, &left);
    TRY(load_parent(tx, parent, &parent));
  }
  return FF_OK;
}
