/*
 * Applies cancel_on to one run. Normally the event's delivery does this. The other callers would
 * otherwise overtake a delivery, or create their run after it.
 */
#ifndef OP_PUBLISH_CANCEL_ON_H
#define OP_PUBLISH_CANCEL_ON_H

#include "op/publish/event.h"

enum ff_rc cancel_on_apply(struct tx *tx, const struct execution *x,
                           const struct published_event *event) MUST_USE;

struct cancelling_events {
  struct uuid topic;                   /* nil if no event can cancel the run */
  const struct published_event *first; /* or NULL */
};
/* Finds the first stored event that is going to cancel the run. */
enum ff_rc cancel_on_find_pending(struct tx *tx, const struct execution *x,
                                  struct cancelling_events *out) MUST_USE;
/* Applies that event before a signal or request. *x becomes the staged record if it changes. */
enum ff_rc cancel_on_apply_pending(struct tx *tx, const struct execution **x) MUST_USE;
/* Applies the events that were published between the position of a new run and its creation. */
enum ff_rc cancel_on_catch_up(struct tx *tx, struct execution *x) MUST_USE;

/* `next` starts for the signals that `x` left unread. Cancels `next` if an event followed the last
 * of those signals, unless `x` has received a request and still completed. */
enum ff_rc cancel_on_apply_to_successor(struct tx *tx, const struct execution *x,
                                        const struct execution *next) MUST_USE;

#endif
