/*
 * The operations of flowfabric/erase.h.
 */
#ifndef ENGINE_COMPOSITE_ERASE_H
#define ENGINE_COMPOSITE_ERASE_H

#include "engine/common/base.h"

enum ff_rc erase_run_run(struct engine *, const void *args, void *result,
                         struct ff_error *) MUST_USE;
enum ff_rc erase_subject_run(struct engine *, const void *args, void *result,
                             struct ff_error *) MUST_USE;
enum ff_rc finish_erasures_run(struct engine *, const void *args, void *result,
                               struct ff_error *) MUST_USE;

/* These two are in orphans.c. The second deletes the deleted_parent records that lead to no run. */
enum ff_rc find_orphaned_runs_run(struct engine *, const void *args, void *result,
                                  struct ff_error *) MUST_USE;
uint32_t deleted_parents_sweep(struct engine *, int64_t now, uint32_t *errors);

/* Starts finish_erasures in the background if the store has an unfinished erasure. */
void erasures_resume(struct engine *);

#endif
