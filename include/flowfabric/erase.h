/*
 * Permanently deleting a customer's runs and published events (doc/guides/customer-data.md), or a backlog.
 */
#ifndef FLOWFABRIC_ERASE_H
#define FLOWFABRIC_ERASE_H

#include "flowfabric/engine.h"

#ifdef __cplusplus
extern "C" {
#endif

/*
 * Deletes a finished run, its descendants and their after_failure runs, with everything that is
 * stored about them. The first commit hides the run and up to 500 descendants, and frees its key.
 * If the call fails after that commit, the retention scanner finishes the erasure. Repeating the
 * call is safe.
 *
 * Errors: execution_not_terminal (one of the runs, the parent or the flow is unfinished, and
 * nothing has changed).
 */
struct ff_erase_run_args {
  uint32_t size;
  struct ff_str execution_id;
  bool dry_run; /* only check and count the runs */
  bool defer;   /* return once the runs are hidden, so that one finish_erasures can serve many */
};
struct ff_erase_run_result {
  struct ff_memory *memory;
  uint32_t erased; /* the number of runs; 0 for a repeated call or an unknown ID */
};
FF_OPERATION(erase_run, .summary = "Erases a finished run and its descendants",
             .class = "composite", .runs_in = "engine", .scopes = "admin", .audit = "always",
             .route = "run", .required = "execution_id");

/*
 * Deletes the published events that have this subject, after delivering any that are pending. The
 * runs that received them keep their copies. Repeating the call is safe.
 */
struct ff_erase_subject_args {
  uint32_t size;
  struct ff_str subject;
};
struct ff_erase_subject_result {
  struct ff_memory *memory;
  uint32_t erased; /* the number of events that this call deleted */
};
FF_OPERATION(erase_subject, .summary = "Erases the published events of a subject",
             .class = "composite", .runs_in = "engine", .scopes = "admin", .audit = "always",
             .route = "custom", .required = "subject");

/*
 * Finds the stored descendants of the runs with this tag that retention has deleted. Pass each to
 * erase_run, which includes its own descendants. It finds nothing for runs that an earlier
 * release deleted without recording their children.
 */
struct ff_find_orphaned_runs_args {
  uint32_t size;
  struct ff_str tag_key, tag_value;
  struct ff_str namespace_; /* of the deleted runs; absent = any */
};
struct ff_find_orphaned_runs_result {
  struct ff_memory *memory;
  struct ff_strs execution_ids;
};
FF_OPERATION(find_orphaned_runs, .summary = "Finds the descendants of deleted runs with a tag",
             .class = "composite", .runs_in = "engine", .scopes = "admin", .route = "custom",
             .required = "tag_key tag_value");

/* Finishes every erasure that was deferred or interrupted. */
struct ff_finish_erasures_args {
  uint32_t size;
};
struct ff_finish_erasures_result {
  struct ff_memory *memory;
  uint32_t finished; /* the number of runs and subjects */
};
FF_OPERATION(finish_erasures, .summary = "Finishes deferred and interrupted erasures",
             .class = "composite", .runs_in = "engine", .scopes = "admin", .route = "custom");

#define FF_DISCARD_RUNS_MAX 1000

/*
 * Deletes runs that have never started, with their keys and history. The runs get no outcome, and no failure handler
 * starts. A run that was cancelled or timed out before its start is deleted together with its queued handler. The call
 * works in a full Valkey, and stores one audit entry. Repeating the call is safe.
 *
 * It skips a run that is missing, has started or was retried, belongs to a parent or a flow, or is a failure handler.
 * It also skips a run whose failure handler has started.
 */
struct ff_discard_runs_args {
  uint32_t size;
  struct ff_strs execution_ids; /* at most FF_DISCARD_RUNS_MAX */
  struct ff_str execution_kind; /* skip the runs of other tasks, and name this one in the audit entry; absent = any */
};
struct ff_discard_runs_result {
  struct ff_memory *memory;
  uint32_t discarded; /* the number of runs, without their failure handlers */
};
FF_OPERATION(discard_runs, .summary = "Deletes runs that have never started", .class = "composite",
             .runs_in = "engine", .scopes = "admin", .audit = "always", .route = "custom");

#ifdef __cplusplus
}
#endif
#endif
