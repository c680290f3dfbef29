/*
 * The service thread, and on a network store the threads that do its I/O.
 *
 * The thread that opens or closes the engine calls these functions, with no lock held.
 */
#ifndef ENGINE_BACKGROUND_SERVICE_H
#define ENGINE_BACKGROUND_SERVICE_H

#include "engine/common/base.h"

enum ff_rc service_start(struct engine *, struct ff_error *) MUST_USE;
/* Also stops the pools and the leader threads. Calling it again is harmless. */
void service_stop(struct engine *);

#endif
