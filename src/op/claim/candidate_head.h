/*
 * A cursor over the eligible runs of one requirement set or one queue, in claim order.
 */
#ifndef OP_CLAIM_CANDIDATE_HEAD_H
#define OP_CLAIM_CANDIDATE_HEAD_H

#include "op/execution/execution.h"

struct candidate_head {
  struct tx_scan scan;
  const struct execution *next; /* NULL if not read yet, or at the end */
  uint32_t passed;              /* skipped because of a live grant or a cancelled flow */
  uint32_t cancelling;          /* of the skipped runs, members of a cancelled flow */
  bool ended;
  bool has_one_task; /* a pause applies to all its runs or to none */
  /* Runs that were read from the scan and sorted (op/create/order.h). They come before the rest of the scan. */
  const struct execution **tied;
  uint32_t tied_count;
};

/* The claim order within a lane: priority, age, id (S-2). */
bool candidate_runs_before(const struct execution *, const struct execution *);
/* The next run in claim order, or NULL at the end. */
enum ff_rc candidate_head_read(struct tx *, struct candidate_head *,
                               const struct execution **) MUST_USE;
/* Like tx_scan_next_unseen, for prefetching. */
const struct execution *candidate_head_foresee(struct candidate_head *, enum tx_foresight);
/* Sets head->next to the first run that may be claimed, or sets head->ended. */
enum ff_rc candidate_head_fill(struct tx *, struct candidate_head *) MUST_USE;

#endif
