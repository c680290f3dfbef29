/*
 * discard_runs, which deletes runs that have never started. It has no state, so calls can run concurrently.
 */
#ifndef ENGINE_COMPOSITE_DISCARD_H
#define ENGINE_COMPOSITE_DISCARD_H

#include "engine/executor/operations.h"

composite_direct_fn discard_runs_run;

#endif
