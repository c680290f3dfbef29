/*
 * A run that a transaction has submitted is only a row until the scanner creates it. A lookup by key
 * or ID that finds no run therefore creates the waiting runs, and then reads again.
 */
#ifndef ENGINE_BACKGROUND_KEY_LOOKUP_H
#define ENGINE_BACKGROUND_KEY_LOOKUP_H

#include "engine/common/base.h"

/* Whether this successful read may have missed such a run. */
bool key_lookup_has_missed(const struct engine *e, enum op_id op, const void *args,
                           const void *result);
/* Blocks, so the thread must not hold a reader session. */
void key_lookup_create_waiting_runs(struct engine *e);

#endif
