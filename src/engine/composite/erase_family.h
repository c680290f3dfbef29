/*
 * Hiding a run and its descendants, which is the first step of their erasure (erase.c).
 */
#ifndef ENGINE_COMPOSITE_ERASE_FAMILY_H
#define ENGINE_COMPOSITE_ERASE_FAMILY_H

#include "engine/common/base.h"
#include "engine/executor/call.h"

struct descendants {
  struct descendant *items;
  uint32_t count, capacity;
};

/* Loads the runs with this run's prefix that another run has started, sorted by that starter. */
enum ff_rc family_load(struct engine *, struct exec_id, struct arena *, struct descendants *,
                       struct ff_error *) MUST_USE;
/* The part of such a list that one run has started. */
struct descendants family_children(struct descendants family, struct uuid starter);

/* Checks the family and hides it, unless the call is a dry run. */
enum ff_rc family_hide(struct engine *, const struct ff_erase_run_args *, struct exec_id root,
                       uint32_t *hidden, struct ff_error *) MUST_USE;
/* Hides the descendants that an interrupted call has left. */
enum ff_rc family_resume_hiding(struct engine *, const struct erasure *root,
                                struct ff_error *) MUST_USE;

/* These are in erase.c. */
enum ff_rc erasure_check_open(const struct engine *, struct ff_error *) MUST_USE;
enum ff_rc erasure_fetch(struct engine *, struct record_scan *, uint32_t count, struct arena *,
                         struct ff_error *) MUST_USE;
void erasure_run_writer_job(struct engine *, session_job_fn *run, void *job);

#endif
