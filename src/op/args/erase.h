/*
 * The arguments and results of the internal steps of an erasure (engine/composite/erase.c).
 */
#ifndef OP_ARGS_ERASE_H
#define OP_ARGS_ERASE_H

#include "flowfabric/erase.h"
#include "record/record.h"

/* The reason of the log event that tells every engine's search index to remove a run. */
#define EVENT_REASON_ERASED "erased"

/* A run as the search of its family has seen it. */
struct descendant {
  struct uuid id, starter;
  int64_t created_at;
  uint32_t replay_count;
  bool is_unfinished, has_just_finished, is_in_flow, is_erased;
  bool is_deleted; /* only its deleted_parent record is left */
};

struct mark_erased_runs_args {
  struct ff_erase_run_args erase;
  bool has_searched;
  const struct descendant *descendants; /* all that are left to hide */
  uint32_t count;
  uint64_t root_version;       /* before the search; 0 if the root doesn't exist */
  struct erasure root_erasure; /* with has_descendants once the root is hidden */
};
struct mark_erased_runs_result {
  struct ff_memory *memory;
  bool needs_search; /* nothing was written, because the descendants are unknown or have changed */
  uint32_t handled;  /* of the descendants */
  uint32_t erased;
  uint64_t root_version;
  struct erasure root_erasure;
};

struct mark_erased_subject_args {
  struct ff_erase_subject_args erase;
};
struct mark_erased_subject_result {
  struct ff_memory *memory;
  struct erasure key;
};

/* Both of these steps write nothing once their work is done. */
struct erase_run_page_args {
  const struct erasure *key;
};
struct erase_run_page_result {
  struct ff_memory *memory;
};
struct end_erasure_args {
  const struct erasure *key;
};
struct end_erasure_result {
  struct ff_memory *memory;
};

/* Writes nothing if the run can't be discarded. */
struct discard_run_args {
  const struct execution *run;
};
struct discard_run_result {
  struct ff_memory *memory;
};

struct review_deleted_parent_args {
  const struct deleted_parent *key;
  bool has_descendants;
};
struct review_deleted_parent_result {
  struct ff_memory *memory;
};

/* For the other members of a sharded store, which may hold the run's key and limit keys. */
struct forget_run_names_args {
  const struct execution *run;
};
struct forget_run_names_result {
  struct ff_memory *memory;
};

struct erase_subject_page_args {
  const struct erasure *erasure;
};
struct erase_subject_page_result {
  struct ff_memory *memory;
  uint32_t deleted;
  bool is_done, awaits_delivery;
};

struct clear_erased_subject_args {
  const struct erasure *key;
};
struct clear_erased_subject_result {
  struct ff_memory *memory;
};

#endif
