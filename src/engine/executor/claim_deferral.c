/*
 * Defers the reads of claims by one round: see claim_deferral.h.
 */
#include "engine/executor/claim_deferral.h"

#include "engine/executor/state.h"

enum { CACHED_ROUND_US = 200, UNCACHED_ROUNDS_MAX = 7 };

void claim_deferral_begin(struct batch *b) {
  const struct engine *e = b->engine;
  uint32_t claims = 0;
  b->defers_claims = false;
  if (!executor_of(e)->slots.contention.spares || e->options.manual || !e->store->traits.merges)
    return;
  for (const struct call *c = b->calls.first; c; c = c->next)
    for (uint32_t i = 0; i < c->request_count; i++) claims += c->requests[i].op == OP_acquire;
  if (!claims || claims == b->last_size) return;
  if (b->undeferred_batches) b->undeferred_batches--;
  else b->defers_claims = true;
}

/* Lanes are cached too, and a submission would otherwise need another round for the lane of its task. */
static void declare_lanes(struct declare *d, const void *args, const void *prep) {
  const struct acquire_args *claim = args;
  (void)prep;
  for (size_t i = 0; i < claim->lane_ids.count; i++)
    declare_get(d, RECORD_KIND_lane, &(struct lane){.lane_id = claim->lane_ids.items[i]});
}

void claim_deferral_declare(struct batch *b, const struct request *r) {
  static const struct op_code only_lanes = {.declare = declare_lanes};
  bool is_deferred = b->defers_claims && r->op == OP_acquire;
  overlay_declare(b->overlay, is_deferred ? &only_lanes : op_infos[r->op].code, r->args, r->prep);
}

/* If the first round was a round trip after all, deferring may have added one. The slot then backs off. */
void claim_deferral_end(struct batch *b, int64_t round_us) {
  if (round_us <= CACHED_ROUND_US) {
    b->uncached_rounds = 0;
  } else {
    b->undeferred_batches = (uint8_t)((1u << b->uncached_rounds) - 1);
    b->uncached_rounds += b->uncached_rounds < UNCACHED_ROUNDS_MAX;
  }
  b->defers_claims = false;
  for (uint32_t i = 0; i < b->pending_count; i++)
    if (b->pending[i]->op == OP_acquire) claim_deferral_declare(b, b->pending[i]);
}
