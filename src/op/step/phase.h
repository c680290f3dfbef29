/*
 * The phase of a run: how far it has got with a graceful cancellation, and with its failure handler.
 * Endings, retries, previews and the cancellation of children all decide from run_phase_of.
 *
 * Each delivery of the request has a record, which is a step named CANCEL_RECORD_NAME. If the task function continues
 * with an operation that isn't cleanup, a record's `position` becomes the lowest seq that this operation can get.
 * Retrying the run and continuing it as new delete that note together with the records.
 */
#ifndef OP_STEP_PHASE_H
#define OP_STEP_PHASE_H

#include "op/step/undo.h"

#define CANCEL_RECORD_NAME "cancel requested"

/* The bits of execution.phase_flags, which are stored. */
enum {
  RUN_HAS_CLEANUP = 1,      /* a step has been marked as cleanup */
  RUN_WAS_FORCED = 2,       /* its latest retry ignored the limit on manual retries */
  RUN_WAS_REVOKED = 4,      /* a retry has dropped its cancellation request */
  RUN_HAD_LOST_LEASE = 8,   /* before a retry reset lease_reclaim_count */
  RUN_HAS_NEW_INPUT = 16,   /* its parent resumed it after an ancestor's step was undone */
  RUN_HAD_BUSY_CHILD = 32,  /* a finished child or its descendants may still call steps */
  RUN_WAS_EDITED = 64,      /* its new input comes from an edit of the run or of an ancestor */
  RUN_HAD_PROTOCOL_2 = 128, /* see lenient.h */
};

enum cancel_phase {
  CANCEL_PHASE_WORKING,  /* there is no request */
  CANCEL_PHASE_ASKED,    /* the task function hasn't received the request */
  CANCEL_PHASE_CLEANING, /* a step that followed the delivery is open or has failed */
  CANCEL_PHASE_DELIVERED /* there is no such step */
};

enum handler_phase {
  HANDLER_PHASE_NONE,
  HANDLER_PHASE_UNFINISHED,
  HANDLER_PHASE_UNDO_INCOMPLETE, /* it has finished, but an undo that started did not complete */
  HANDLER_PHASE_UNDONE,
  HANDLER_PHASE_UNDECLARED /* it has run and declared no undo */
};

struct run_phase {
  enum cancel_phase cancel;
  uint64_t delivery_seq; /* of the first finished record, or 0 */
  int64_t progress_at;   /* the time of the delivery, or of the last marked step after it */
  bool has_declined;     /* an ordinary step has been saved since the delivery */
  bool has_followers, has_open_follower; /* see step_follows_delivery */
  bool has_open_cleanup; /* a marked step is open, or a step is running that can only be cleanup */

  enum handler_phase handler;
  struct undone_steps undone; /* by the handler of the run's latest ending */
  const struct undone_step *incomplete;
};

/* Reads all steps of a run that was asked to cancel, so call it before changing them. It reads nothing for a run that
 * has neither a request nor a handler. */
enum ff_rc run_phase_of(struct tx *, const struct execution *, struct run_phase *) MUST_USE;
/* Whether the step started after the delivery, or is marked as cleanup and was unfinished then. */
bool step_follows_delivery(const struct run_phase *, const struct step *);
/* The run's last step, if it is a completed cleanup step that follows a completed step of the task's own work. */
const struct step *steps_find_compensation(struct step_list);
/* Whether the run is waiting to retry a reported error, and no step can have started. */
bool run_has_nothing_to_undo(const struct execution *);

static inline bool step_is_cancel_record(const struct step *s) {
  return text_equal_c(s->name, CANCEL_RECORD_NAME);
}
/* Finds the record with the lowest key, or NULL if the request hasn't been delivered. */
enum ff_rc cancel_record_find(struct tx *, const struct execution *, const struct step **) MUST_USE;
/* Finishes a record, which delivers the request. */
void cancel_record_end(struct tx *, struct execution *, struct step *);
/* Notes that the task function has caught the request and is starting an ordinary operation. */
void cancel_record_note_declined(struct tx *, const struct execution *, const struct step *);

/* Like execution_cancel, but a run that has started is only asked, so that it can clean up. */
enum ff_rc execution_ask_to_cancel(struct tx *, const struct execution *read, struct ff_str reason,
                                   struct ff_str cancelled_by, enum ff_revoked_by) MUST_USE;

/* NULL if the run has no handler, or if the handler has been deleted. */
enum ff_rc after_failure_find(struct tx *, const struct execution *,
                              const struct execution **handler) MUST_USE;

/* Call for a further cancellation request. Warns if the run may have declined the first one. */
enum ff_rc cancel_request_warn_if_ignored(struct tx *, const struct execution *) MUST_USE;

#endif
