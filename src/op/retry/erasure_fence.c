/*
 * See erasure_fence.h.
 */
#include "op/retry/erasure_fence.h"

#include "op/execution/erasing.h"
#include "op/execution/status.h"

enum { ANCESTORS_MAX = 16 }; /* each takes a round of loading */

/* If retention had deleted the ancestor before its erasure, only the `erasure` record exists. */
static enum ff_rc load_ancestor(struct tx *tx, const struct execution **x, bool *is_erased) {
  struct execution key = {.partition = (*x)->partition, .id = run_parent(*x)};
  struct erasure erasure_key = {.partition = key.partition, .id = key.id};
  const struct erasure *erasure = NULL;
  TRY(tx_get_execution(tx, &key, x));
  if (!*x) TRY(tx_get_erasure(tx, &erasure_key, &erasure));
  *is_erased = *x ? (*x)->erasing == HIDDEN_BY_ERASURE : erasure && erasure->has_descendants;
  return FF_OK;
}

/* Further ancestors are not loaded, so any erasure in the family counts. */
static enum ff_rc check_family(struct tx *tx, const struct execution *x, struct ff_error *e) {
  struct erasure from = {.partition = x->partition};
  struct tx_scan scan;
  const void *record = NULL;
  memcpy(from.id.b, x->id.b, FAMILY_PREFIX_BYTES);
  enum ff_rc rc = tx_scan_open(tx, INDEX_walk_erasure, &from, true, 1, &scan);
  if (rc == FF_OK) rc = tx_scan_next(&scan, &record);
  if (rc != FF_OK) return rc == FF_UNREADABLE ? FF_OK : rc;
  const struct erasure *next = record;
  if (!next || next->partition != x->partition || !family_has_same_prefix(next->id, x->id))
    return FF_OK;
  return error_set(e, FF_CODE_replay_not_allowed,
                   "a run of this family is being erased; retry after the erasure has finished");
}

enum ff_rc erasure_fence_retry(struct tx *tx, const struct execution *x, struct ff_error *e) {
  for (int depth = 0; x && !uuid_is_nil(run_parent(x)); depth++) {
    if (depth == ANCESTORS_MAX) return check_family(tx, x, e);
    bool is_erased = false;
    enum ff_rc rc = load_ancestor(tx, &x, &is_erased);
    if (rc != FF_OK) return rc == FF_UNREADABLE ? FF_OK : rc;
    if (is_erased) return error_set(e, FF_CODE_execution_not_found, "the run is being erased");
    if (x && x->lifecycle_phase == FF_lifecycle_phase_terminal) (void)tx_edit_execution(tx, x);
  }
  return FF_OK;
}
