/*
 * Decides which commits wake a call of worker_events, and finds its events in the rows of such a commit.
 *
 * The call's owner (call.h) begins and ends its table. Other threads read the table with the engine's lock held.
 */
#ifndef ENGINE_EXECUTOR_RUN_WATCH_H
#define ENGINE_EXECUTOR_RUN_WATCH_H

#include "engine/executor/call.h"

/* Builds call.run_watch, the table of the runs that the call watches. */
enum ff_rc run_watch_begin(struct engine *, struct call *, struct ff_error *) MUST_USE;
void run_watch_end(struct call *);
/* Whether the call must read again after a commit that wrote this run. */
bool run_watch_wakes(const struct call *, const struct execution *);
/* Gives the call copies of the rows that its events come from, if the commit wakes it. */
void run_watch_add_commit(struct call *, const struct record_changes *);
/* Returns the events in the rows that the call was given, or NULL if it has to read the store. The result omits the
 * events of other commits, which the worker's next call reads. */
const struct worker_events_result *run_watch_read_commit(struct engine *, const struct call *,
                                                         const struct caller *, struct arena *);
/* Whether the call lists this lease among its idle runs. */
bool run_watch_lists_idle(const struct call *, struct uuid run, uint64_t lease_epoch);

#endif
