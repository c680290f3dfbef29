/*
 * Makes the runs that 0.2.0 stranded in the admission tree claimable again (op/limit/stranded.c).
 */
#ifndef ENGINE_COMPOSITE_STRANDED_H
#define ENGINE_COMPOSITE_STRANDED_H

#include "engine/common/base.h"

/* Blocks, and commits a page of runs at a time. It writes nothing if no run is stranded. */
enum ff_rc stranded_runs_repair(struct engine *, struct ff_error *) MUST_USE;

#endif
