/*
 * Makes packed steps (record/step_pack.h) look like rows to operations. Only the overlay uses this.
 *
 * The first read of a run's steps puts its packed steps into slots that have no stored row. The commit packs them
 * again. If they no longer fit, it inserts them all as rows, and they remain rows. Both cases write the run, so its
 * version detects a concurrent change.
 *
 * An index over the steps of all runs doesn't see packed steps, so its condition must be a field that they lack.
 */
#ifndef OP_TX_PACKED_STEPS_H
#define OP_TX_PACKED_STEPS_H

#include "op/tx/overlay_impl.h"

/* Call these before reading a step or a range of steps. They return FF_OK, FF_MISS or FF_UNREADABLE. */
enum ff_rc packed_steps_load_slot(struct tx *, struct slot *step) MUST_USE;
enum ff_rc packed_steps_load_range(struct tx *, struct range *) MUST_USE;

/* Packs or unpacks the steps that the batch has changed, and sets slot.is_packed for those that need no row. */
void packed_steps_collect(struct overlay *);

#endif
