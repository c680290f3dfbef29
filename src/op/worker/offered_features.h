/*
 * The features that register_tasks reports to a worker. A feature is offered only once its format
 * is raised, because an older engine may get the worker's next request until then.
 */
#ifndef OP_WORKER_OFFERED_FEATURES_H
#define OP_WORKER_OFFERED_FEATURES_H

#include "op/tx/tx.h"

struct ff_strs offered_features_list(struct tx *tx);
/* Identifies that list in worker.knows_features. The level is the format of the newest feature
 * minus 7, so the features that every store has are level 3. */
uint8_t offered_features_level(const struct tx *tx);

#endif
