/*
 * Claims that reserve their runs: see reserve.h.
 */
#include "op/claim/reserve.h"

enum ff_rc claim_pass_filter(struct claim_pass *pass, struct queue_walk *walk,
                             const struct execution *x, bool *skipped) {
  enum run_holder holder = tx_run_holder(walk->tx, x);
  *skipped = pass->reserved_only ? holder != RUN_OURS : holder == RUN_THEIRS;
  if (!*skipped) return FF_OK;
  pass->skipped = true;
  walk->taken_by_others++;
  /* The other transaction is about to use up this run's slots and its share's turn. */
  if (!pass->reserved_only) return queue_walk_take(walk);
  walk->loaded_only = true;
  queue_walk_pass(walk);
  return FF_OK;
}

void claim_pass_note_chosen(struct claim_pass *pass, struct tx *tx, const struct execution *x) {
  struct record_reservation *p = &pass->proposal;
  if (tx_run_holder(tx, x) != RUN_UNRESERVED) return;
  if (p->count == pass->proposal_room) {
    pass->proposal_room = 2 * p->count + 16;
    const struct execution **grown =
        ARENA_ARRAY(tx_arena(tx), const struct execution *, pass->proposal_room);
    for (uint32_t i = 0; i < p->count; i++) grown[i] = p->candidates[i];
    p->candidates = grown;
  }
  p->candidates[p->count++] = x;
}

void claim_pass_add_spares(struct claim_pass *pass, struct queue_walk *walk, uint32_t total) {
  if (walk) walk->stored_only = true;
  while (walk && pass->proposal.count < total) {
    const struct execution *x = NULL;
    struct queue_rank rank;
    if (queue_walk_first(walk, &x, &rank) != FF_OK) {
      queue_walk_foresee(walk);
      return;
    }
    if (!x || queue_walk_take(walk) != FF_OK) return;
    walk->taken_by_others++;
    claim_pass_note_chosen(pass, walk->tx, x);
  }
}

static struct reservation *find_reservation(struct tx *tx, const struct claimant *claim) {
  struct reservation *r = tx_reservations(tx);
  while (r && !claim->is_equivalent(claim->args, r->claim)) r = r->earlier;
  return r;
}

static enum ff_rc propose(struct tx *tx, const struct claimant *claim) {
  struct claim_pass pass = {0};
  TRY(claim->choose(claim->user, &pass));
  if (pass.proposal.count) {
    pass.proposal.wanted = pass.proposal.count;
    claim->add_spares(claim->user, &pass,
                      pass.proposal.count + tx_spare_candidates(tx, claim->max));
    tx_reserve(tx, claim->args, pass.proposal);
    return FF_MISS;
  }
  if (!pass.skipped) return FF_OK;
  /* The pass counted the claims of other transactions, which must not be written. */
  tx_discard(tx);
  if (!pass.found) return FF_OK;
  return claim->choose(claim->user, &(struct claim_pass){.reserved_only = true});
}

enum ff_rc claim_choose_reserved(struct tx *tx, const struct claimant *claim) {
  if (!tx_merges(tx) || tx_hurried(tx)) return claim->choose(claim->user, NULL);
  struct reservation *r = find_reservation(tx, claim);
  if (r && !r->answered) {
    r->request.wanted += claim->max;
    r->shared = true;
    return FF_MISS;
  }
  if (r && r->shared) {
    struct claim_pass pass = {.reserved_only = true};
    TRY(claim->choose(claim->user, &pass));
    if (pass.found || !pass.skipped) return FF_OK;
    tx_discard(tx);
  }
  return propose(tx, claim);
}
