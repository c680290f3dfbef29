/*
 * Redeeming a grant for a lease. There are three ways to start work, and two wrappers that generate
 * the IDs and report a run that is no longer available as the outcome `none`:
 *
 *   start an attempt     claim_execution
 *   resume an attempt    claim_resumed_execution   claim_from_resume_grant, claim_from_reclaim
 *   replace a lost one   reclaim_execution         claim_from_reclaim
 *
 * The stored grant decides, never the key that the client sends. issue_grant_and_claim needs no
 * grant. The checks are in the order of the rules, and execution/lease.c changes the run.
 */
#include "flowfabric/lifecycle.h"
#include "op/trait/grants/grant.h"
#include "op/execution/expiry.h"
#include "op/limit/queue.h"

enum {
  CLAIM_POLICY_MAX_BYTES = 256 * 1024,
  RECLAIM_POLICY_MAX_BYTES = 64 * 1024, /* LM-1 */
  UNUSED_TEXT_MAX_BYTES = 256           /* LM-5 */
};

struct claim_request {
  struct exec_id id; /* first, for declare_prepared_execution */
  struct ff_str lane_id;
  struct fresh_claim claim; /* its IDs are nil if the engine generates them */
  bool has_max_reclaim_count;
  uint32_t max_reclaim_count;
};

/* The public argument and result structs are different types with the same field names. */
#define CLAIMER_FIELDS(a) \
  .lane_id = (a)->lane_id, .claim.lease = {.worker_id = (a)->worker_id, \
                                           .worker_instance_id = (a)->worker_instance_id, \
                                           .ttl_ms = (a)->lease_ttl_ms}
#define REPORT_INPUT(r, tx, x) \
  do { \
    TRY(view_payload(tx, x, &(r)->input_payload)); \
    (r)->execution_kind = (x)->execution_kind; \
    (r)->payload_encoding = (x)->payload_encoding; \
    if (text_present((x)->tags)) (r)->tags = tags_decode(tx_arena(tx), (x)->tags); \
  } while (0)

static enum ff_rc check_claimer(const struct op_config *config, struct ff_str execution_id,
                                struct claim_request *p, struct ff_error *e) {
  TRY(exec_id_parse(execution_id, "execution_id", config->flow_partitions, &p->id, e));
  TRY(worker_id_check(p->claim.lease.worker_id, "worker_id", e));
  TRY(worker_id_check(p->claim.lease.worker_instance_id, "worker_instance_id", e));
  return lane_check(p->lane_id, "lane_id", e);
}

static enum ff_rc check_ttl(uint64_t ttl_ms, const char *field, struct ff_error *e) {
  return ttl_ms ? FF_OK : error_field(e, FF_CODE_invalid_input, field, "must be greater than 0");
}

static void declare_claim(struct declare *d, const void *args, const void *prep) {
  declare_prepared_execution(d, args, prep);
  declare_by_execution(d, RECORD_KIND_grant, ((const struct claim_request *)prep)->id);
}

/* Whether this request has already succeeded and its lease is still live (L-73). */
static bool is_repeat(const struct tx *tx, const struct execution *x, const struct fresh_claim *c) {
  return x->ownership_state == FF_ownership_state_leased && !lease_is_over(tx, x) &&
         uuid_equal(x->lease_id, c->lease.lease_id) &&
         text_equal(x->worker_id, c->lease.worker_id) &&
         (uuid_is_nil(c->attempt_id) || uuid_equal(x->attempt_id, c->attempt_id));
}

/* L-78, L-79. An error writes nothing, so it keeps an expired grant and another worker's grant. */
static enum ff_rc check_claim_grant(struct tx *tx, const struct execution *x,
                                    const struct claim_request *p, struct ff_error *e) {
  const struct grant *grant = NULL;
  TRY(grant_check_lane(x, p->lane_id, e));
  TRY(tx_get_grant(tx, EXECUTION_KEY(grant, p->id), &grant));
  if (!grant || !text_equal(grant->worker_id, p->claim.lease.worker_id))
    return error_set(e, FF_CODE_invalid_claim_grant, NULL);
  if (grant->expires_at <= tx_now(tx)) return error_set(e, FF_CODE_claim_grant_expired, NULL);
  if (grant->grant_kind == FF_grant_kind_reclaim)
    return error_set(e, FF_CODE_invalid_claim_grant,
                     "the grant is a reclaim grant; use reclaim_execution");
  tx_valid_before(tx, grant->expires_at);
  return FF_OK;
}

static void report_lease(struct tx *tx, const struct execution *x, const struct claim_request *p,
                         enum ff_handle_kind kind, struct ff_claimed *out) {
  view_claimed(x, tx_config(tx)->backend, kind, p->claim.lease.ttl_ms, out);
}

/* ---- claim_execution ---- */

static enum ff_rc claim_prepare(const struct op_config *config, const void *args, void *prep,
                                struct arena *arena, struct ff_error *e) {
  const struct ff_claim_execution_args *a = args;
  struct claim_request *p = prep;
  (void)arena;
  *p = (struct claim_request){CLAIMER_FIELDS(a), .claim.attempt_timeout_ms = a->attempt_timeout_ms,
                              .claim.attempt_policy_json = a->attempt_policy_json};
  TRY(check_claimer(config, a->execution_id, p, e));
  TRY(own_uuid_parse(a->lease_id, "lease_id", &p->claim.lease.lease_id, e));
  TRY(check_ttl(a->lease_ttl_ms, "lease_ttl_ms", e));
  TRY(own_uuid_parse(a->attempt_id, "attempt_id", &p->claim.attempt_id, e));
  return text_check(a->attempt_policy_json, "attempt_policy_json", CLAIM_POLICY_MAX_BYTES, e);
}

/* L-74 … L-77 */
static enum ff_rc check_startable(const struct execution *x, struct ff_error *e) {
  if (x->lifecycle_phase != FF_lifecycle_phase_runnable)
    return error_set(e, FF_CODE_execution_not_leaseable, NULL);
  if (x->ownership_state != FF_ownership_state_unowned)
    return error_set(e, FF_CODE_lease_conflict, NULL);
  if (!execution_is_ready(x) || x->terminal_outcome != FF_terminal_outcome_none)
    return error_set(e, FF_CODE_execution_not_leaseable, NULL);
  if (x->attempt_state == FF_attempt_state_running_attempt)
    return error_set(e, FF_CODE_active_attempt_exists, NULL);
  if (x->attempt_state == FF_attempt_state_attempt_interrupted)
    return error_set(e, FF_CODE_use_claim_resumed_execution, NULL);
  return FF_OK;
}

static enum ff_rc claim_run(struct tx *tx, const void *args, const void *prep, void *result,
                            struct ff_error *e) {
  const struct ff_claim_execution_args *a = args;
  const struct claim_request *p = prep;
  struct ff_claim_execution_result *r = result;
  const struct execution *x = NULL;
  TRY(execution_load(tx, p->id, &x, e));
  if (!is_repeat(tx, x, &p->claim)) {
    TRY(check_startable(x, e));
    if (expiry_has_passed(tx, x))
      return error_set(e, FF_CODE_execution_not_leaseable, EXPIRY_REASON);
    TRY(grant_check_flow(tx, x, FF_CODE_execution_not_leaseable, e));
    TRY(check_claim_grant(tx, x, p, e));
    struct execution *claimed = tx_edit_execution(tx, x);
    TRY(grant_drop(tx, claimed));
    if (a->execution_deadline_at > 0) {
      claimed->execution_deadline_at = a->execution_deadline_at;
      execution_add_date(tx, claimed, DATE_DEADLINE);
    }
    lease_claim_fresh(tx, claimed, &p->claim);
    x = claimed;
  }
  r->outcome = FF_outcome_claimed;
  report_lease(tx, x, p, FF_handle_kind_fresh, &r->claimed);
  REPORT_INPUT(r, tx, x);
  return FF_OK;
}

const struct op_code op_code_claim_execution = {sizeof(struct claim_request), claim_prepare,
                                                declare_claim, claim_run};

/* ---- claim_resumed_execution ---- */

static enum ff_rc resumed_prepare(const struct op_config *config, const void *args, void *prep,
                                  struct arena *arena, struct ff_error *e) {
  const struct ff_claim_resumed_execution_args *a = args;
  struct claim_request *p = prep;
  (void)arena;
  *p = (struct claim_request){CLAIMER_FIELDS(a),
                              .claim.attempt_timeout_ms = a->remaining_attempt_timeout_ms};
  TRY(check_claimer(config, a->execution_id, p, e));
  TRY(own_uuid_parse(a->lease_id, "lease_id", &p->claim.lease.lease_id, e));
  return check_ttl(a->lease_ttl_ms, "lease_ttl_ms", e);
}

/* L-85 */
static enum ff_rc check_resumable(const struct execution *x, struct ff_error *e) {
  if (x->lifecycle_phase != FF_lifecycle_phase_runnable)
    return error_set(e, FF_CODE_execution_not_leaseable, NULL);
  if (x->attempt_state != FF_attempt_state_attempt_interrupted)
    return error_set(e, FF_CODE_not_a_resumed_execution, NULL);
  return execution_is_ready(x) ? FF_OK : error_set(e, FF_CODE_execution_not_leaseable, NULL);
}

/* On success, *x is the staged record. */
static enum ff_rc resume_attempt(struct tx *tx, const struct execution **x,
                                 const struct claim_request *p, struct ff_error *e) {
  struct resumed_claim claim = {.lease = p->claim.lease,
                                .remaining_timeout_ms = p->claim.attempt_timeout_ms};
  TRY(check_claim_grant(tx, *x, p, e));
  if (uuid_is_nil(claim.lease.lease_id)) claim.lease.lease_id = tx_mint_uuid(tx);
  struct execution *claimed = tx_edit_execution(tx, *x);
  TRY(grant_drop(tx, claimed));
  lease_claim_resumed(tx, claimed, &claim);
  *x = claimed;
  return FF_OK;
}

static enum ff_rc resumed_run(struct tx *tx, const void *args, const void *prep, void *result,
                              struct ff_error *e) {
  const struct claim_request *p = prep;
  struct ff_claim_resumed_execution_result *r = result;
  const struct execution *x = NULL;
  (void)args;
  TRY(execution_load(tx, p->id, &x, e));
  if (!is_repeat(tx, x, &p->claim)) {
    TRY(check_resumable(x, e));
    TRY(grant_check_flow(tx, x, FF_CODE_execution_not_leaseable, e));
    TRY(resume_attempt(tx, &x, p, e));
  }
  r->outcome = FF_outcome_claimed;
  report_lease(tx, x, p, FF_handle_kind_resumed, &r->claimed);
  REPORT_INPUT(r, tx, x);
  return FF_OK;
}

const struct op_code op_code_claim_resumed_execution = {
    sizeof(struct claim_request), resumed_prepare, declare_claim, resumed_run};

/* ---- reclaim_execution ---- */

static enum ff_rc reclaim_prepare(const struct op_config *config, const void *args, void *prep,
                                  struct arena *arena, struct ff_error *e) {
  const struct ff_reclaim_execution_args *a = args;
  struct claim_request *p = prep;
  (void)arena;
  *p = (struct claim_request){
      CLAIMER_FIELDS(a), .claim.attempt_policy_json = a->attempt_policy_json,
      .has_max_reclaim_count = a->has_max_reclaim_count, .max_reclaim_count = a->max_reclaim_count};
  TRY(check_claimer(config, a->execution_id, p, e));
  TRY(own_uuid_parse(a->lease_id, "lease_id", &p->claim.lease.lease_id, e));
  TRY(own_uuid_parse(a->attempt_id, "attempt_id", &p->claim.attempt_id, e));
  TRY(text_check(a->attempt_policy_json, "attempt_policy_json", RECLAIM_POLICY_MAX_BYTES, e));
  TRY(text_check(a->capability_hash, "capability_hash", UNUSED_TEXT_MAX_BYTES, e));
  TRY(text_check(a->old_worker_instance_id, "old_worker_instance_id", UNUSED_TEXT_MAX_BYTES, e));
  return check_ttl(a->lease_ttl_ms, "lease_ttl_ms", e);
}

static void reclaim_declare(struct declare *d, const void *args, const void *prep) {
  struct lane key = {.lane_id = ((const struct claim_request *)prep)->lane_id};
  declare_claim(d, args, prep);
  declare_get(d, RECORD_KIND_lane, &key);
}

/* Sets *obstacle to the reason why the run can't be reclaimed, if there is one. */
static enum ff_rc find_obstacle(struct tx *tx, const struct execution *x,
                                const struct claim_request *p, struct ff_str *obstacle,
                                struct ff_error *e) {
  const struct lane *lane = NULL;
  bool cancelled = false;
  if (!lease_is_lost(x)) {
    *obstacle = unreclaimable_state(x);
    return FF_OK;
  }
  TRY(grant_check_lane(x, p->lane_id, e));
  TRY(tx_get_lane(tx, &(struct lane){.lane_id = x->lane_id}, &lane));
  if (lane && lane->lane_state == FF_lane_state_disabled) { /* LN-12 */
    *obstacle = TEXT_LIT("lane_disabled");
    return FF_OK;
  }
  TRY(flow_refuses(tx, x, false, &cancelled)); /* FX-15 */
  if (cancelled) *obstacle = TEXT_LIT("flow_cancelled");
  return FF_OK;
}

/* L-143 … L-146. Deletes an expired grant, and keeps another worker's grant. */
static enum ff_rc replace_lost_attempt(struct tx *tx, const struct execution *read,
                                       const struct claim_request *p,
                                       struct ff_reclaim_execution_result *r, struct ff_error *e) {
  const struct grant *grant = NULL;
  r->outcome = FF_outcome_not_reclaimable;
  TRY(find_obstacle(tx, read, p, &r->detail, e));
  if (text_present(r->detail)) return FF_OK;
  r->outcome = FF_outcome_grant_not_found;
  if (read->grant_expires_at) TRY(tx_get_grant(tx, EXECUTION_KEY(grant, p->id), &grant));
  if (!grant) return FF_OK;
  if (tx_now(tx) >= grant->expires_at) {
    struct execution *ungranted = tx_edit_execution(tx, read);
    execution_touch(tx, ungranted);
    return grant_drop(tx, ungranted);
  }
  if (grant->grant_kind != FF_grant_kind_reclaim ||
      !text_equal(grant->worker_id, p->claim.lease.worker_id))
    return FF_OK;
  tx_valid_before(tx, grant->expires_at);
  uint32_t cap = reclaim_cap(read, p->has_max_reclaim_count, p->max_reclaim_count);
  struct execution *x = tx_edit_execution(tx, read);
  if (x->lease_reclaim_count >= cap) {
    r->outcome = FF_outcome_reclaim_cap_exceeded;
    r->reclaim_count = cap;
    return reclaim_fail_at_cap(tx, x);
  }
  TRY(grant_drop(tx, x));
  lease_reclaim(tx, x, &p->claim);
  r->outcome = FF_outcome_claimed;
  report_lease(tx, x, p, FF_handle_kind_reclaimed, &r->claimed);
  return FF_OK;
}

static enum ff_rc reclaim_run(struct tx *tx, const void *args, const void *prep, void *result,
                              struct ff_error *e) {
  const struct claim_request *p = prep;
  struct ff_reclaim_execution_result *r = result;
  const struct execution *x = NULL;
  (void)args;
  TRY(execution_load(tx, p->id, &x, e));
  exec_id_format(p->id, &r->execution_id);
  if (!is_repeat(tx, x, &p->claim)) return replace_lost_attempt(tx, x, p, r, e);
  r->outcome = FF_outcome_claimed;
  report_lease(tx, x, p, FF_handle_kind_reclaimed, &r->claimed);
  return FF_OK;
}

const struct op_code op_code_reclaim_execution = {sizeof(struct claim_request), reclaim_prepare,
                                                  reclaim_declare, reclaim_run};

/* ---- claim_from_resume_grant ---- */

static enum ff_rc check_key_claim(const struct op_config *config, struct ff_str execution_id,
                                  struct ff_str grant_key, struct claim_request *p,
                                  struct ff_error *e) {
  TRY(check_claimer(config, execution_id, p, e));
  TRY(text_check(grant_key, "grant_key", UNUSED_TEXT_MAX_BYTES, e));
  return check_ttl(p->claim.lease.ttl_ms, "lease_ttl_ms", e);
}

static enum ff_rc find_execution(struct tx *tx, struct exec_id id, const struct execution **x) {
  return tx_get_execution(tx, &(struct execution){.partition = id.partition, .id = id.uuid}, x);
}

static enum ff_rc resume_key_prepare(const struct op_config *config, const void *args, void *prep,
                                     struct arena *arena, struct ff_error *e) {
  const struct ff_claim_from_resume_grant_args *a = args;
  (void)arena;
  *(struct claim_request *)prep = (struct claim_request){CLAIMER_FIELDS(a)};
  return check_key_claim(config, a->execution_id, a->grant_key, prep, e);
}

/* A run that is gone or can't be resumed is not an error, but a wrong grant is (L-88). */
static enum ff_rc resume_key_run(struct tx *tx, const void *args, const void *prep, void *result,
                                 struct ff_error *e) {
  const struct claim_request *p = prep;
  struct ff_claim_from_resume_grant_result *r = result;
  const struct execution *x = NULL;
  bool cancelled = false;
  (void)args;
  r->outcome = FF_outcome_none;
  TRY(find_execution(tx, p->id, &x));
  if (!x || check_resumable(x, NULL) != FF_OK) return FF_OK;
  TRY(flow_refuses(tx, x, true, &cancelled));
  if (cancelled) return FF_OK;
  TRY(resume_attempt(tx, &x, p, e));
  r->outcome = FF_outcome_claimed;
  report_lease(tx, x, p, FF_handle_kind_resumed, &r->claimed);
  r->handle = r->claimed.handle;
  return FF_OK;
}

const struct op_code op_code_claim_from_resume_grant = {
    sizeof(struct claim_request), resume_key_prepare, declare_claim, resume_key_run};

/* ---- claim_from_reclaim, which accepts either kind of grant (L-89) ---- */

static enum ff_rc any_key_prepare(const struct op_config *config, const void *args, void *prep,
                                  struct arena *arena, struct ff_error *e) {
  const struct ff_claim_from_reclaim_args *a = args;
  (void)arena;
  *(struct claim_request *)prep = (struct claim_request){CLAIMER_FIELDS(a)};
  return check_key_claim(config, a->execution_id, a->grant_key, prep, e);
}

static enum ff_rc any_key_run(struct tx *tx, const void *args, const void *prep, void *result,
                              struct ff_error *e) {
  struct claim_request p = *(const struct claim_request *)prep;
  struct ff_claim_from_reclaim_result *r = result;
  const struct execution *x = NULL;
  const struct grant *grant = NULL;
  TRY(find_execution(tx, p.id, &x));
  TRY(tx_get_grant(tx, EXECUTION_KEY(grant, p.id), &grant));
  if (!x || !grant || grant->grant_kind != FF_grant_kind_reclaim) {
    struct ff_claim_from_resume_grant_result resumed = {0};
    TRY(resume_key_run(tx, args, prep, &resumed, e));
    r->outcome = resumed.outcome;
    r->handle = resumed.handle;
    return FF_OK;
  }
  struct ff_reclaim_execution_result reclaimed = {0};
  p.claim.lease.lease_id = tx_mint_uuid(tx);
  p.claim.attempt_id = tx_mint_uuid(tx);
  TRY(replace_lost_attempt(tx, x, &p, &reclaimed, e));
  r->outcome = reclaimed.outcome == FF_outcome_claimed ? FF_outcome_claimed : FF_outcome_none;
  r->handle = reclaimed.claimed.handle;
  return FF_OK;
}

const struct op_code op_code_claim_from_reclaim = {sizeof(struct claim_request), any_key_prepare,
                                                   declare_claim, any_key_run};

/* ---- issue_grant_and_claim ---- */

static enum ff_rc operator_prepare(const struct op_config *config, const void *args, void *prep,
                                   struct arena *arena, struct ff_error *e) {
  const struct ff_issue_grant_and_claim_args *a = args;
  struct claim_request *p = prep;
  (void)arena;
  TRY(exec_id_parse(a->execution_id, "execution_id", config->flow_partitions, &p->id, e));
  TRY(lane_check(a->lane_id, "lane_id", e));
  return check_ttl(a->lease_duration_ms, "lease_duration_ms", e);
}

/* L-92. */
static enum ff_rc check_operator_claim(struct tx *tx, const struct execution *x,
                                       struct ff_str lane_id, struct ff_error *e) {
  if (x->lifecycle_phase != FF_lifecycle_phase_runnable)
    return error_set(e, FF_CODE_execution_not_eligible, NULL);
  if (x->ownership_state != FF_ownership_state_unowned)
    return error_set(e, FF_CODE_lease_conflict, NULL);
  if (x->attempt_state == FF_attempt_state_running_attempt)
    return error_set(e, FF_CODE_active_attempt_exists, NULL);
  if (grant_is_live(x, tx_now(tx))) return error_set(e, FF_CODE_grant_already_exists, NULL);
  if (!execution_is_ready(x)) return error_set(e, FF_CODE_execution_not_in_eligible_set, NULL);
  if (!text_equal(x->lane_id, lane_id))
    return error_field(e, FF_CODE_execution_not_in_eligible_set, "lane_id", NULL);
  return queue_check_room(tx, x, e);
}

/* L-93. Ignores the state of the queue, capabilities, budgets and quotas. */
static enum ff_rc operator_run(struct tx *tx, const void *args, const void *prep, void *result,
                               struct ff_error *e) {
  const struct ff_issue_grant_and_claim_args *a = args;
  const struct claim_request *p = prep;
  struct ff_issue_grant_and_claim_result *r = result;
  const struct execution *read = NULL;
  TRY(execution_load(tx, p->id, &read, e));
  TRY(check_operator_claim(tx, read, a->lane_id, e));
  if (expiry_has_passed(tx, read))
    return error_set(e, FF_CODE_execution_not_leaseable, EXPIRY_REASON);
  TRY(grant_check_flow(tx, read, FF_CODE_execution_not_leaseable, e));
  struct execution *x = tx_edit_execution(tx, read);
  TRY(grant_drop(tx, x));
  struct lease_grant lease = {.lease_id = tx_mint_uuid(tx),
                              .worker_id = TEXT_LIT("operator"),
                              .worker_instance_id = TEXT_LIT("operator"),
                              .ttl_ms = a->lease_duration_ms};
  bool interrupted = x->attempt_state == FF_attempt_state_attempt_interrupted;
  if (interrupted)
    lease_claim_resumed(
        tx, x,
        &(struct resumed_claim){.lease = lease,
                                .event_reason = TEXT_LIT("issue_grant_and_claim_resumed")});
  else
    lease_claim_fresh(tx, x,
                      &(struct fresh_claim){.lease = lease,
                                            .attempt_id = tx_mint_uuid(tx),
                                            .event_reason = TEXT_LIT("issue_grant_and_claim")});
  r->outcome = FF_outcome_claimed;
  uuid_format_id(x->lease_id, &r->lease_id);
  r->lease_epoch = x->current_lease_epoch;
  r->attempt_index = x->attempt_index;
  view_handle(x, tx_config(tx)->backend,
              interrupted ? FF_handle_kind_resumed : FF_handle_kind_fresh, a->lease_duration_ms,
              &r->handle);
  return FF_OK;
}

const struct op_code op_code_issue_grant_and_claim = {
    sizeof(struct claim_request), operator_prepare, declare_prepared_execution, operator_run};
