/*
 * How far a run has got with a graceful cancellation.
 *
 * Each delivery of the request has a record, which is a step named CANCEL_RECORD_NAME. If the task function continues
 * with an operation that isn't cleanup, a record's `position` becomes the lowest seq that this operation can get.
 * Retrying the run and continuing it as new delete that note together with the records.
 */
#ifndef OP_STEP_CANCEL_PHASE_H
#define OP_STEP_CANCEL_PHASE_H

#include "op/step/step.h"

#define CANCEL_RECORD_NAME "cancel requested"

enum cancel_phase {
  CANCEL_PHASE_WORKING,   /* there is no request */
  CANCEL_PHASE_ASKED,     /* the task function hasn't received the request */
  CANCEL_PHASE_DELIVERED, /* only cleanup has been saved since the delivery */
  CANCEL_PHASE_DECLINED   /* an ordinary step has been saved since the delivery */
};

/* Reads all steps of a run that was asked to cancel. */
enum ff_rc cancel_phase_of(struct tx *, const struct execution *, enum cancel_phase *) MUST_USE;

/* Finds the record with the lowest key, or NULL if the request hasn't been delivered. */
enum ff_rc cancel_record_find(struct tx *, const struct execution *, const struct step **) MUST_USE;
/* Finishes a record, which delivers the request. */
void cancel_record_end(struct tx *, struct execution *, struct step *);
/* Notes that the task function has caught the request and is starting an ordinary operation. */
void cancel_record_note_declined(struct tx *, const struct execution *, const struct step *);

#endif
