/*
 * trim_retention, which deletes finished runs on demand. It has no state, so calls can run concurrently on any
 * thread.
 */
#ifndef ENGINE_COMPOSITE_RETENTION_H
#define ENGINE_COMPOSITE_RETENTION_H

#include "engine/executor/operations.h"

enum { TRIM_BATCH_DEFAULT = 20 };
composite_direct_fn trim_retention_run;

#endif
