/*
 * Reads a head in claim order, which differs from the order of its index among tied runs (op/create/order.h).
 */
#include "op/claim/candidate_head.h"

#include "op/create/sql_order.h"

#include <stdlib.h>

enum { TIED_MAX = 2048 }; /* two full calls of submit_many */

static int compare_tied(const void *a, const void *b) {
  return tied_runs_compare(*(const struct execution *const *)a,
                           *(const struct execution *const *)b);
}

/* `scan` is a copy, so a miss leaves the head as it was. */
static enum ff_rc count_tied(struct tx_scan scan, const struct execution *first, uint32_t *count) {
  uint32_t expected = run_is_tied_by_sql(first) ? SQL_SUBMISSIONS_PAGE : first->tied_runs;
  for (*count = 0; *count < TIED_MAX; ++*count) {
    const void *record = NULL;
    enum ff_rc rc = tx_scan_next(&scan, &record);
    if (rc == FF_MISS && *count < expected) tx_scan_want(&scan, expected - *count + 1);
    const struct execution *x = record;
    if (!x || x->created_at != first->created_at || x->priority != first->priority) return rc;
  }
  return FF_OK;
}

static enum ff_rc sort_tied(struct tx *tx, struct candidate_head *head,
                            const struct execution *first) {
  uint32_t count;
  TRY(count_tied(head->scan, first, &count));
  head->tied = ARENA_ARRAY(tx_arena(tx), const struct execution *, count);
  head->tied_count = count;
  for (uint32_t i = 0; i < count; i++) head->tied[i] = tx_scan_next_loaded(&head->scan);
  qsort(head->tied, count, sizeof *head->tied, compare_tied);
  return FF_OK;
}

static const struct execution *pop_tied(struct candidate_head *head) {
  head->tied_count--;
  return *head->tied++;
}

enum ff_rc candidate_head_read(struct tx *tx, struct candidate_head *head,
                               const struct execution **out) {
  while (head->tied_count) {
    const struct execution *x = pop_tied(head);
    TRY(tx_get_execution(tx, x, out));
    if (*out == x) return FF_OK; /* a scan would also omit a run that this operation has changed */
  }
  struct tx_scan start = head->scan;
  const void *record = NULL;
  TRY(tx_scan_next(&head->scan, &record));
  *out = record;
  /* A run that resumes or is retried has lost its place among the others anyway, unlike a released one. */
  if (!*out || !(*out)->tied_runs || (*out)->step_count || (*out)->retry_count) return FF_OK;
  head->scan = start;
  TRY(sort_tied(tx, head, *out));
  *out = pop_tied(head);
  return FF_OK;
}

const struct execution *candidate_head_foresee(struct candidate_head *head,
                                               enum tx_foresight what) {
  return head->tied_count ? pop_tied(head) : tx_scan_next_unseen(&head->scan, what);
}
