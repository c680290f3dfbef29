/*
 * The oracle's view of parents and children: a parent never waits for a child that has finished, and
 * it counts exactly the children that it waits for, also after retries (KS-12, KS-13).
 */
#include "record/step_pack.h"
#include "test/lib/oracle_impl.h"

bool family_fits(struct oracle *o, const struct execution *x) {
  struct step from = {.partition = x->partition, .execution_id = x->id};
  struct record_scan steps = {.index = INDEX_step_by_execution, .from = &from, .limit = 100000};
  struct model *m = model_find(o, execution_id_of(x));
  struct ff_error error;
  uint32_t open = 0;
  int64_t now;
  INVARIANT(store_fetch(o->session, &o->arena, NULL, 0, &steps, 1, &now, &error) == FF_OK);
  struct step_pack pack;
  MUST(o, m, step_pack_decode(x, &o->arena, &pack, &error) == FF_OK, "%s", error.detail);
  MUST(o, m, !pack.count || !steps.count, "it has both packed steps and step rows");
  for (uint32_t i = 0; i < pack.count; i++) store_scan_push(&steps, pack.steps[i], &o->arena);
  MUST(o, m, steps.count == x->step_count, "%u steps, counted %u", steps.count, x->step_count);
  for (uint32_t i = 0; i < steps.count; i++) {
    const struct step *s = steps.records[i];
    if (uuid_is_nil(s->child_id) || s->state != FF_step_state_waiting) continue;
    const struct model *child = model_find(o, (struct exec_id){s->partition, s->child_id});
    MUST(o, m, child && child->exists && !child->ended, "waits for a child that has finished");
    open++;
  }
  MUST(o, m, open == x->open_children, "%u open children, counted %u", open, x->open_children);
  return steps_fit(o, x, &steps);
}
