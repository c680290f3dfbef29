/*
 * Lookups by key or ID that follow a transaction's commit: see key_lookup.h.
 */
#include "engine/background/key_lookup.h"

#include "engine/background/scan_submission.h"
#include "engine/common/clock.h"
#include "engine/common/due.h"

bool key_lookup_has_missed(const struct engine *e, enum op_id op, const void *args,
                           const void *result) {
  if (e->config.backend != FF_backend_postgres || !e->due->scanners_started ||
      !engine_scans(e, SCANNER_SUBMISSIONS))
    return false;
  if (!result) return op == OP_resolve_run;
  /* An SDK tries the ID first. The key could still find the run that has just released it. */
  if (op == OP_describe_run)
    return ((const struct ff_describe_run_result *)result)->outcome == FF_outcome_none;
  if (op == OP_describe_execution)
    return ((const struct ff_describe_execution_result *)result)->outcome == FF_outcome_none;
  if (op == OP_find_executions)
    return !((const struct ff_find_executions_result *)result)->execution_ids.count;
  return op == OP_query_executions &&
         ((const struct ff_query_executions_args *)args)->idempotency_key.len &&
         !((const struct ff_query_executions_result *)result)->executions.count;
}

void key_lookup_create_waiting_runs(struct engine *e) {
  /* The rows are not this caller's, and the scanner logs their errors. */
  const struct caller *reader = caller_swap(NULL);
  uint32_t errors = 0;
  (void)scan_submissions(e, store_now(e), &errors);
  caller_swap(reader);
}
