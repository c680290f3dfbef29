/*
 * Reads the event log for the watch of a subscription (wait.h).
 *
 * The call's owner uses its position. Other threads may read the position while the call waits, with the engine's
 * lock held.
 */
#ifndef ENGINE_EXECUTOR_SUBSCRIBE_H
#define ENGINE_EXECUTOR_SUBSCRIBE_H

#include "engine/executor/call.h"

enum ff_rc subscribe_begin(struct engine *, struct call *, struct ff_error *) MUST_USE;
/* Continues after the events that the call has seen. Sets *over if it has a result. */
enum ff_rc subscribe_look(struct engine *, struct call *, bool *over, struct ff_error *) MUST_USE;
struct ff_str subscribe_position(const struct call *);
void subscribe_end(struct call *);
/* Reports a corrupt event. */
void subscribe_note_skipped(struct engine *, const struct ff_error *why);

#endif
