/*
 * The checks of `ff doctor`. They are a direct composite without state, so calls can run concurrently on any thread.
 */
#ifndef ENGINE_DOCTOR_DOCTOR_H
#define ENGINE_DOCTOR_DOCTOR_H

#include "engine/executor/operations.h"

composite_direct_fn doctor_run;

#endif
