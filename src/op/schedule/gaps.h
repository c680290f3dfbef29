/*
 * Records which times of a schedule have fired, so that a backfill repeats none of them.
 *
 * The record stores the gaps between the fired ranges, and every other time before next_at counts as fired. So a time
 * that fires adds nothing to the record, and the times that an engine of format 11 fires are counted too. The first gap
 * ends with the schedule's creation. A time leaves its gap as soon as a backfill has committed to running it.
 *
 * A backfill covers one gap at a time. backfill_from and backfill_until hold that gap, so any engine can run it.
 */
#ifndef OP_SCHEDULE_GAPS_H
#define OP_SCHEDULE_GAPS_H

#include "op/tx/tx.h"

/* Both ends are included, and an empty range changes nothing. */
void schedule_mark_unfired(struct arena *, struct schedule *, int64_t first, int64_t last);
void schedule_mark_fired(struct arena *, struct schedule *, int64_t first, int64_t last);

/* Moves the first gap of the backfill's remaining range to backfill_from and backfill_until. Returns false and changes
 * nothing if that range has no gap. */
bool schedule_backfill_next_gap(struct arena *, struct schedule *);

#endif
