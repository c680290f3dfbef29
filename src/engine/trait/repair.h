/*
 * The repair calls that the engine runs itself, for the table in open.c.
 */
#ifndef ENGINE_TRAIT_REPAIR_H
#define ENGINE_TRAIT_REPAIR_H

#include "engine/common/base.h"

enum ff_rc cascade_completion_run(struct engine *, const void *args, void *result,
                                  struct ff_error *) MUST_USE;
enum ff_rc drain_sibling_cancel_group_run(struct engine *, const void *args, void *result,
                                          struct ff_error *) MUST_USE;
enum ff_rc reconcile_execution_index_run(struct engine *, const void *args, void *result,
                                         struct ff_error *) MUST_USE;

#endif
