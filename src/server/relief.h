/*
 * A relief thread serves an event loop while the loop's main thread commits a write.
 *
 * Handing over wakes no thread. The relief thread wakes only if the loop gets an event or reaches a deadline during the
 * commit. It never waits for the store, so a stalled store delays no other connection. One lock makes sure that only
 * one of the two threads touches the loop and its connections.
 */
#ifndef SERVER_RELIEF_H
#define SERVER_RELIEF_H

#include "server/impl.h"

struct relief;

/* Only the main thread calls these functions. `serve` handles the loop's events without waiting for more.
 * Returns NULL if the system can't provide a relief thread. */
struct relief *relief_start(struct loop *, void (*serve)(struct loop *));
/* The main thread must not touch the loop between these two calls. */
void relief_hand_over(struct relief *);
void relief_take_back(struct relief *);
void relief_stop(struct relief *);

#endif
