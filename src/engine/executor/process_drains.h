/*
 * Extends a drain or an isolation to the other workers of the same process. drains.c implements it.
 *
 * The SDKs name a worker HOST/PID/RANDOM. Containers can share a host name and a pid, so a common prefix only makes a
 * claim check the registrations in the store (isolation_check_drain). Other claims read nothing extra. Any thread.
 */
#ifndef ENGINE_EXECUTOR_PROCESS_DRAINS_H
#define ENGINE_EXECUTOR_PROCESS_DRAINS_H

#include "engine/executor/drains.h"

void drains_watch_process(struct engine *, struct ff_str worker_instance_id, int64_t duration_ms);

#endif
