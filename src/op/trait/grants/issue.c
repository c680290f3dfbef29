/*
 * Issuing grants: issue_claim_grant for a given run, claim_for_worker for the next run in a queue,
 * and issue_reclaim_grant for a run whose lease was lost.
 */
#include "flowfabric/lifecycle.h"
#include "flowfabric/schedule.h"
#include "op/claim/candidates.h"
#include "op/trait/grants/grant.h"
#include "op/execution/inherited.h"
#include "op/limit/queue.h"

enum {
  GRANT_TTL_MAX_MS = 60000, /* LM-11 */
  HASH_MAX_BYTES = 256,
  SNAPSHOT_MAX_BYTES = 64 * 1024 /* route_snapshot_json and admission_summary are only stored */
};

struct grant_request {
  struct exec_id id; /* first, for declare_prepared_execution; not set by claim_for_worker */
  struct ff_str worker_id, worker_instance_id, lane_id;
  struct ff_strs capability_list;
  struct ff_str capabilities;    /* the list as sorted CSV */
  struct ff_str capability_hash; /* computed from the capabilities if absent (CA-9) */
  struct ff_str route_snapshot_json, admission_summary;
  uint64_t ttl_ms;
};

/* The public argument and result structs are different types with the same field names. */
#define WORKER_FIELDS(a) \
  .worker_id = (a)->worker_id, .worker_instance_id = (a)->worker_instance_id, \
  .lane_id = (a)->lane_id, .capability_list = (a)->worker_capabilities, .ttl_ms = (a)->grant_ttl_ms
#define SCHEDULER_FIELDS(a) \
  .capability_hash = (a)->capability_hash, .route_snapshot_json = (a)->route_snapshot_json, \
  .admission_summary = (a)->admission_summary
#define REPORT_GRANT(r, tx, x, key_suffix) \
  do { \
    (r)->outcome = FF_outcome_granted; \
    exec_id_format(execution_id_of(x), &(r)->execution_id); \
    (r)->partition_key = arena_printf(tx_arena(tx), "{fp:%u}", (x)->partition); \
    (r)->grant_key = arena_printf(tx_arena(tx), "ff:exec:{fp:%u}:%s:%s", (x)->partition, \
                                  (r)->execution_id.text, key_suffix); /* ID-23 */ \
    (r)->expires_at_ms = (x)->grant_expires_at; \
  } while (0)

static enum ff_rc check_request(struct grant_request *p, struct arena *arena, struct ff_error *e) {
  TRY(lane_check(p->lane_id, "lane_id", e));
  TRY(worker_id_check(p->worker_id, "worker_id", e));
  TRY(worker_id_check(p->worker_instance_id, "worker_instance_id", e));
  TRY(text_check(p->capability_hash, "capability_hash", HASH_MAX_BYTES, e));
  TRY(text_check(p->route_snapshot_json, "route_snapshot_json", SNAPSHOT_MAX_BYTES, e));
  TRY(text_check(p->admission_summary, "admission_summary", SNAPSHOT_MAX_BYTES, e));
  if (p->ttl_ms < 1 || p->ttl_ms > GRANT_TTL_MAX_MS)
    return error_field(e, FF_CODE_invalid_input, "grant_ttl_ms", "must be 1 to %d, got %llu",
                       GRANT_TTL_MAX_MS, (unsigned long long)p->ttl_ms);
  return capabilities_csv(p->capability_list, "worker", arena, &p->capabilities, e);
}

static struct ff_str hash_capabilities(struct arena *arena, struct ff_str capabilities) {
  char hex[9];
  hash_xor8hex(capabilities.ptr ? capabilities.ptr : "", capabilities.len, hex);
  return arena_text(arena, text_of(hex, 8));
}

/* Stores the grant, replacing an expired one. The caller has checked that no grant is live. */
static enum ff_rc store_grant(struct tx *tx, struct execution *x, const struct grant_request *p,
                              enum ff_grant_kind kind) {
  const struct grant *expired = NULL;
  struct exec_id id = execution_id_of(x);
  if (x->grant_expires_at) TRY(tx_get_grant(tx, EXECUTION_KEY(grant, id), &expired));
  struct grant *g =
      expired ? tx_edit_grant(tx, expired) : tx_insert_new_grant(tx, EXECUTION_KEY(grant, id));
  g->grant_kind = (uint8_t)kind;
  g->worker_id = p->worker_id;
  g->worker_instance_id = p->worker_instance_id;
  g->lane_id = p->lane_id;
  g->capability_hash = text_nonempty(p->capability_hash)
                           ? p->capability_hash
                           : hash_capabilities(tx_arena(tx), p->capabilities);
  g->worker_capabilities = p->capabilities;
  g->route_snapshot_json = p->route_snapshot_json;
  g->admission_summary = p->admission_summary;
  g->created_at = tx_now(tx);
  g->expires_at = add_saturating(tx_now(tx), (int64_t)p->ttl_ms);
  x->grant_expires_at = g->expires_at;
  execution_touch(tx, x);
  return FF_OK;
}

/* Returns whether the worker lacks a required capability, and records that on the run (S-11). */
static bool record_mismatch(struct tx *tx, struct execution *x, const struct grant_request *p,
                            struct ff_str *missing) {
  if (capabilities_cover(p->capabilities, x->required_capabilities)) return false;
  *missing = capabilities_missing(p->capabilities, x->required_capabilities, tx_arena(tx));
  x->last_capability_mismatch_at = tx_now(tx);
  return true;
}

/* ---- issue_claim_grant ---- */

static enum ff_rc claim_grant_prepare(const struct op_config *config, const void *args, void *prep,
                                      struct arena *arena, struct ff_error *e) {
  const struct ff_issue_claim_grant_args *a = args;
  struct grant_request *p = prep;
  *p = (struct grant_request){WORKER_FIELDS(a), SCHEDULER_FIELDS(a)};
  TRY(exec_id_parse(a->execution_id, "execution_id", config->flow_partitions, &p->id, e));
  return check_request(p, arena, e);
}

static enum ff_rc claim_grant_run(struct tx *tx, const void *args, const void *prep, void *result,
                                  struct ff_error *e) {
  const struct grant_request *p = prep;
  struct ff_issue_claim_grant_result *r = result;
  const struct execution *read = NULL;
  struct ff_str missing;
  (void)args;
  TRY(execution_load(tx, p->id, &read, e));
  if (read->lifecycle_phase != FF_lifecycle_phase_runnable || !execution_is_ready(read))
    return error_set(e, FF_CODE_execution_not_eligible, NULL);
  TRY(grant_check_flow(tx, read, FF_CODE_execution_not_eligible, e));
  if (grant_is_live(read, tx_now(tx))) return error_set(e, FF_CODE_grant_already_exists, NULL);
  if (!text_equal(read->lane_id, p->lane_id))
    return error_field(e, FF_CODE_execution_not_in_eligible_set, "lane_id", NULL);
  TRY(queue_check_room(tx, read, e));
  struct execution *x = tx_edit_execution(tx, read);
  if (record_mismatch(tx, x, p, &missing)) {
    tx_commit_on_error(tx);
    return error_set(e, FF_CODE_capability_mismatch, TEXT_FMT, TEXT_ARG(missing));
  }
  TRY(store_grant(tx, x, p, FF_grant_kind_claim));
  REPORT_GRANT(r, tx, x, "claim_grant");
  return FF_OK;
}

const struct op_code op_code_issue_claim_grant = {sizeof(struct grant_request), claim_grant_prepare,
                                                  declare_prepared_execution, claim_grant_run};

/* ---- claim_for_worker ---- */

static enum ff_rc next_grant_prepare(const struct op_config *config, const void *args, void *prep,
                                     struct arena *arena, struct ff_error *e) {
  const struct ff_claim_for_worker_args *a = args;
  (void)config;
  *(struct grant_request *)prep = (struct grant_request){WORKER_FIELDS(a)};
  return check_request(prep, arena, e);
}

static void next_grant_declare(struct declare *d, const void *args, const void *prep) {
  const struct grant_request *p = prep;
  (void)args;
  candidates_declare(d, p->lane_id, &p->capabilities, 1);
  task_claim_declare(d, (struct ff_strs){0});
}

static enum ff_rc next_grant_run(struct tx *tx, const void *args, const void *prep, void *result,
                                 struct ff_error *e) {
  const struct grant_request *p = prep;
  struct ff_claim_for_worker_result *r = result;
  const struct execution *read = NULL;
  struct candidates walk;
  (void)args;
  TRY(candidates_open(tx, p->lane_id, p->capabilities, 1, NULL, &walk));
  walk.by_task =
      &(struct task_claim){.tx = tx, .worker_instance_id = p->worker_instance_id, .slots = 1};
  walk.slot_check_at = add_saturating(tx_now(tx), (int64_t)p->ttl_ms);
  TRY(candidates_next_admitted(&walk, &read, e));
  r->outcome = FF_outcome_no_work;
  if (!read) return FF_OK;
  enum ff_rc rc = candidate_load(tx, read, false);
  if (rc == FF_MISS) candidates_prefetch(&walk, false);
  TRY(rc);
  struct execution *x = tx_edit_execution(tx, read);
  if (x->generation) x->inherited |= INHERITS_CLAIM_ORDER;
  TRY(store_grant(tx, x, p, FF_grant_kind_claim));
  REPORT_GRANT(r, tx, x, "claim_grant");
  return FF_OK;
}

const struct op_code op_code_claim_for_worker = {sizeof(struct grant_request), next_grant_prepare,
                                                 next_grant_declare, next_grant_run};

/* ---- issue_reclaim_grant ---- */

static enum ff_rc reclaim_grant_prepare(const struct op_config *config, const void *args,
                                        void *prep, struct arena *arena, struct ff_error *e) {
  const struct ff_issue_reclaim_grant_args *a = args;
  struct grant_request *p = prep;
  *p = (struct grant_request){WORKER_FIELDS(a), SCHEDULER_FIELDS(a)};
  TRY(exec_id_parse(a->execution_id, "execution_id", config->flow_partitions, &p->id, e));
  return check_request(p, arena, e);
}

static enum ff_rc reclaim_grant_run(struct tx *tx, const void *args, const void *prep, void *result,
                                    struct ff_error *e) {
  const struct ff_issue_reclaim_grant_args *a = args;
  const struct grant_request *p = prep;
  struct ff_issue_reclaim_grant_result *r = result;
  const struct execution *read = NULL;
  struct ff_str missing;
  TRY(execution_load(tx, p->id, &read, e));
  if (lease_is_lost(read) || lease_is_due(tx, read)) TRY(grant_check_lane(read, p->lane_id, e));
  exec_id_format(p->id, &r->execution_id);
  r->outcome = FF_outcome_not_reclaimable;
  TRY(reclaim_begin(tx, &read, &r->detail));
  if (text_present(r->detail)) return FF_OK;
  uint32_t cap = reclaim_cap(read, a->has_max_reclaim_count, a->max_reclaim_count);
  if (read->lease_reclaim_count >= cap) {
    r->outcome = FF_outcome_reclaim_cap_exceeded;
    r->reclaim_count = cap;
    return reclaim_fail_at_cap(tx, tx_edit_execution(tx, read));
  }
  if (grant_is_live(read, tx_now(tx))) return error_set(e, FF_CODE_grant_already_exists, NULL);
  struct execution *x = tx_edit_execution(tx, read);
  if (record_mismatch(tx, x, p, &missing)) {
    r->detail = arena_printf(tx_arena(tx), "capability_mismatch: " TEXT_FMT, TEXT_ARG(missing));
    return FF_OK;
  }
  TRY(store_grant(tx, x, p, FF_grant_kind_reclaim));
  REPORT_GRANT(r, tx, x, "reclaim_grant");
  r->lane_id = x->lane_id;
  return FF_OK;
}

const struct op_code op_code_issue_reclaim_grant = {sizeof(struct grant_request),
                                                    reclaim_grant_prepare,
                                                    declare_prepared_execution, reclaim_grant_run};
