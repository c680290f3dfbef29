/*
 * How an engine finds the changes that other engines make in a network store.
 *
 * Hints name no run and can be lost. So the engine probes the store (store/probe.h), and repeats a
 * read, a claim or a scan only if its result may have changed. A failed probe counts as a change.
 */
#ifndef ENGINE_BACKGROUND_POLL_H
#define ENGINE_BACKGROUND_POLL_H

#include "engine/executor/read_batch.h"
#include "store/probe.h"

/* ---- poll_watches.c ---- */
/* Wakes the watches whose rows have changed since they were read. */
void poll_watches(struct engine *);

/* ---- poll_claims.c ---- */
/* Retries the waiting claims, unless there is still no work for them. */
void poll_claims(struct engine *);

/* ---- poll_due.c ---- */
/* Schedules the scanners for the earliest due times in the store. */
void poll_due_times(struct engine *, int64_t now);
/* How far polls and scans look ahead while the store keeps dead rows. Returns 0 if the engine doesn't poll. */
int64_t poll_due_until(const struct engine *, int64_t now);

#endif
