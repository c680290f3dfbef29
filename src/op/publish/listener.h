/*
 * Waits for published events.
 *
 * A listener record belongs to one run and one channel. It holds the position of the last event
 * that the run took, and counts the run's open waits.
 *
 * Opening a wait and delivering an event write no common record, so concurrent commits can miss
 * each other. A new wait therefore sets check_at, and the scanner reads the channel again after the
 * wait has been committed.
 */
#ifndef OP_PUBLISH_LISTENER_H
#define OP_PUBLISH_LISTENER_H

#include "op/publish/event.h"

/* Completes a new wait if an event is ready for it. */
enum ff_rc listener_take_ready(struct tx *tx, struct execution *x, struct step *wait) MUST_USE;
/* Gives the event that is being delivered to the listener's run. */
enum ff_rc listener_deliver(struct tx *tx, const struct event_listener *listener,
                            const struct published_event *event) MUST_USE;
/* Updates the listener of a step that an operation has changed. NULL stands for an absent step. */
enum ff_rc listener_follow(struct tx *tx, const struct step *before,
                           const struct step *after) MUST_USE;
/* Keeps the new run `next` from taking the events that `x` has taken. */
enum ff_rc listeners_inherit(struct tx *tx, const struct execution *x,
                             struct execution *next) MUST_USE;
enum ff_rc listeners_delete(struct tx *tx, const struct execution *x) MUST_USE;

#endif
