/*
 * Answers of subscriptions and tails as server-sent events.
 */
#ifndef WIRE_REST_EVENTS_H
#define WIRE_REST_EVENTS_H

#include "wire/wire.h"

/* Appends the event that ends a stream: its data names where to go on (EV-5). */
void events_write_end(const char *name, const struct buffer *position, bool frames,
                      struct buffer *);
/* Appends what a subscription or a tail has answered. `position`, if anything moved it, is where the
 * next call goes on: a cursor, or the id of a frame. *closed: there will be no more. */
void events_write(const struct ff_struct *, const void *result, struct buffer *out,
                  struct buffer *position, bool *closed);

#endif
