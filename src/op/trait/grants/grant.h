/*
 * Grants, which reserve a run for one worker until they expire (RC-5).
 *
 * A scheduler issues a grant (issue.c), and the worker redeems it for a lease (redeem.c). A grant
 * doesn't change the state of the run, but other claims skip the run while the grant is live (S-6).
 */
#ifndef OP_TRAIT_GRANTS_GRANT_H
#define OP_TRAIT_GRANTS_GRANT_H

#include "op/flow/cancel.h"
#include "op/hooks.h"
#include "op/reclaim/reclaim.h"

/* Fails with `code` if the run's flow is cancelled, so that the run may not start (FX-15). */
static inline enum ff_rc grant_check_flow(struct tx *tx, const struct execution *x,
                                          enum ff_code code, struct ff_error *e) {
  bool cancelled = false;
  TRY(flow_refuses(tx, x, x->attempt_state == FF_attempt_state_attempt_interrupted, &cancelled));
  return cancelled ? error_set(e, code, "the run's flow is cancelled") : FF_OK;
}

static inline enum ff_rc grant_check_lane(const struct execution *x, struct ff_str lane_id,
                                          struct ff_error *e) {
  if (text_equal(x->lane_id, lane_id)) return FF_OK;
  return error_field(e, FF_CODE_invalid_input, "lane_id", "lane_mismatch");
}

#endif
