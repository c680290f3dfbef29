/*
 * Compares the events that a new attempt emits outside steps with those of the earlier attempts.
 *
 * A new attempt usually repeats those events, but it may take another path. So the stored events are
 * unconfirmed until the worker sends them again, and the first difference resets the rest.
 *
 *   execution.emit_attempt       the attempt that emits_unconfirmed refers to
 *   execution.emits_unconfirmed  how many of the `emitted` events are unconfirmed; they are the last
 *   stream.outside_first_id      the ID of the generation's first event, or an earlier ID
 *   stream.outside_confirmed_id  the ID of the last confirmed event, if there is one
 *   stream.outside_reset_id      the ID of the latest reset outside steps
 */
#ifndef OP_STREAM_UNCONFIRMED_H
#define OP_STREAM_UNCONFIRMED_H

#include "op/stream/run_stream.h"

/* Confirms the events before `position`, and those that equal `values`. *differing_id is the ID of the
 * first event that differs, or 0. If the stream is too long to search, all events are confirmed. */
enum ff_rc unconfirmed_compare(struct tx *, struct execution *, struct stream *, uint64_t position,
                               struct ff_strs values, uint64_t *differing_id) MUST_USE;

/* Finds the ID from which a reset discards exactly the unconfirmed events. It is 0 if unknown. */
enum ff_rc unconfirmed_first_id(struct tx *, const struct execution *, const struct stream *,
                                uint64_t *id) MUST_USE;

#endif
