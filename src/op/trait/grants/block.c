/*
 * block_execution_for_admission and block_route, with which a scheduler blocks a run that it can't
 * grant. A rejection is an outcome, so that the scheduler can continue with its next run (S-21).
 */
#include "op/execution/block.h"

#include "flowfabric/schedule.h"

/* The queue is only validated, because the run's own queue decides where the run is listed. */
static enum ff_rc check_arguments(const struct op_config *config, struct ff_str execution_id,
                                  struct ff_str lane_id, struct ff_str detail, struct block_prep *p,
                                  struct ff_error *e) {
  TRY(exec_id_parse(execution_id, "execution_id", config->flow_partitions, &p->id, e));
  if (text_nonempty(lane_id)) TRY(lane_check(lane_id, "lane_id", e));
  return text_check(detail, "reason_detail", BLOCK_DETAIL_MAX_BYTES, e);
}

/* Blocks the run, or sets *rejection to the reason why it can't be blocked. */
static enum ff_rc try_to_block(struct tx *tx, const struct block_prep *p, struct ff_str detail,
                               struct ff_str *rejection) {
  struct execution key = {.partition = p->id.partition, .id = p->id.uuid};
  const struct execution *x = NULL;
  if (p->known) TRY(tx_get_execution(tx, &key, &x));
  if (!p->known) *rejection = TEXT_LIT("invalid_blocking_reason");
  else if (!x) *rejection = TEXT_LIT("execution_not_found");
  else if (x->lifecycle_phase == FF_lifecycle_phase_terminal)
    *rejection = TEXT_LIT("execution_not_active");
  else if (!block_is_allowed(x)) *rejection = TEXT_LIT("execution_not_eligible");
  else return execution_block(tx, x, p->reason, execution_blocked_on(p->reason), detail);
  return FF_OK;
}

static enum ff_rc admission_prepare(const struct op_config *config, const void *args, void *prep,
                                    struct arena *arena, struct ff_error *e) {
  const struct ff_block_execution_for_admission_args *a = args;
  (void)arena;
  block_parse_reason(a->reason, prep);
  return check_arguments(config, a->execution_id, a->lane_id, a->reason_detail, prep, e);
}

static enum ff_rc admission_run(struct tx *tx, const void *args, const void *prep, void *result,
                                struct ff_error *e) {
  const struct ff_block_execution_for_admission_args *a = args;
  const struct block_prep *p = prep;
  struct ff_block_execution_for_admission_result *r = result;
  (void)e;
  TRY(try_to_block(tx, p, a->reason_detail, &r->message));
  r->outcome = text_present(r->message) ? FF_outcome_rejected : FF_outcome_blocked;
  exec_id_format(p->id, &r->execution_id);
  if (p->known) r->reason = ff_text(ff_word(FF_WORD_blocking_reason, p->reason));
  return FF_OK;
}

const struct op_code op_code_block_execution_for_admission = {
    sizeof(struct block_prep), admission_prepare, declare_prepared_execution, admission_run};

static enum ff_rc route_prepare(const struct op_config *config, const void *args, void *prep,
                                struct arena *arena, struct ff_error *e) {
  const struct ff_block_route_args *a = args;
  (void)arena;
  block_parse_reason(a->reason_code, prep);
  return check_arguments(config, a->execution_id, a->lane_id, a->reason_detail, prep, e);
}

static enum ff_rc route_run(struct tx *tx, const void *args, const void *prep, void *result,
                            struct ff_error *e) {
  const struct ff_block_route_args *a = args;
  const struct block_prep *p = prep;
  struct ff_block_route_result *r = result;
  (void)e;
  TRY(try_to_block(tx, p, a->reason_detail, &r->message));
  r->outcome = text_present(r->message) ? FF_outcome_rejected : FF_outcome_blocked;
  exec_id_format(p->id, &r->execution_id);
  return FF_OK;
}

const struct op_code op_code_block_route = {sizeof(struct block_prep), route_prepare,
                                            declare_prepared_execution, route_run};
