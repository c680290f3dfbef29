/*
 * The operations that describe and maintain this engine. They are direct composites without state of their own, so
 * calls can run concurrently on any thread.
 */
#ifndef ENGINE_ADMIN_H
#define ENGINE_ADMIN_H

#include "engine/executor/operations.h"

composite_direct_fn capabilities_run, engine_stats_run, list_scanners_run, ping_run, prepare_run,
    read_config_run, run_scanner_run;

#endif
