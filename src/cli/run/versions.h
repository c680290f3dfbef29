/*
 * The versions of a flow file. Each edit creates a flow, which keeps the unchanged results of the previous one. So does
 * rerunning a step that others depend on, because the engine never blocks a satisfied dependency again.
 *
 * The runs of all versions are in the file's queues, and their tags say which version they belong to. Only the newest
 * version is ever resumed, so restoring earlier contents is an edit like any other.
 */
#ifndef CLI_RUN_VERSIONS_H
#define CLI_RUN_VERSIONS_H

#include "cli/flow/file.h"
#include "run.h"

#define TAG_STEP "flow.step"
#define TAG_NEEDS "flow.needs"
#define TAG_VERSION "flow.version"       /* absent in the first version */
#define TAG_DEFINITION "flow.definition" /* absent in the runs of 0.6.0 and earlier */
#define TAG_KEPT "flow.kept"             /* the run whose result this run copies */
#define TAG_SAVED_IN "flow.saved_in"     /* the run whose saved steps this run copies; its own ID after the copy */
#define TAG_KEYS_OF "flow.keys_of"       /* "RUN GENERATION", from which its step idempotency keys are derived */
#define FLOW_REPLACED "replaced by a newer version of the flow file"

enum { DEFINITION_SIZE = 17 };

/* The run of a step in some version. */
struct stored_step {
  struct ff_id id, flow_id;
  struct ff_str name, needs, definition, saved_in, keys_of;
  struct ff_id result_id; /* the run that has its result; "" = none */
  int64_t version, completed_at;
  int64_t inputs_read_at; /* 0 = not yet */
  bool is_finished, is_completed, has_failed, was_restarted;
  bool was_rerun;       /* it was restarted after it had completed */
  struct ff_str worker; /* the instance that holds its lease; absent = none */
};

struct stored_steps {
  struct stored_step *items;
  size_t count;
};

struct flow_versions {
  struct stored_steps all;    /* sorted by flow, and then in the order of each file */
  struct stored_steps newest; /* a part of `all` */
  int64_t number;             /* of the file's version */
  bool is_stored;             /* that version is the newest */
};

/* What a step of a new version takes over, as the values of its tags. Any field may be absent. */
struct kept_work {
  struct ff_str result_in, saved_in, keys_of;
};

/* The outcome of an `ff step` or a wait within a step's command. */
struct saved_step {
  struct ff_str name, key;
  uint64_t order, started_after;
  bool is_done, is_wait;
};

struct saved_steps {
  struct saved_step *items; /* in the order in which they were saved */
  size_t count;
  uint32_t generation;
};

/* ---- versions.c ---- */
/* Sets run->flow_id. The result is in the file's arena. Returns an exit code. */
int flow_versions_find(struct run *run, struct flow_versions *out);
/* Makes the file a new version although it is unchanged. */
void flow_versions_advance(struct run *run, struct flow_versions *versions);

/* ---- replace.c; all functions return an exit code ---- */
/* Fails if another process is still running a step of an earlier version. */
int flow_versions_check_idle(const struct run *run, const struct flow_versions *versions);
/* Cancels the unfinished flows of earlier versions. */
int flow_versions_cancel_earlier(const struct run *run, const struct flow_versions *versions);
/* Dismisses the failed steps of the version that a new one has just replaced. */
int flow_versions_dismiss_failures(const struct run *run, const struct flow_versions *versions);
/* Adds TAG_DEFINITION to the runs of a resumed flow. */
int flow_record_definitions(struct run *run, const struct flow_versions *versions);

/* ---- kept_steps.c ---- */
/* A digest of the step's command, environment and dependencies. */
void flow_step_definition(const struct run *run, const struct run_job *job,
                          char out[DEFINITION_SIZE]);
/* Starts a new version if a step of the stored one depends on a result that a rerun has replaced. Returns
 * whether it did. */
bool flow_advance_if_stale(struct run *run, struct flow_versions *versions);
/* For a version that is not stored yet, says which steps it keeps. *out has an entry for each job.
 * Returns an exit code. */
int flow_choose_kept(struct run *run, const struct flow_versions *versions, struct kept_work **out);
/* The stored step's value of TAG_NEEDS. */
struct ff_str flow_needs_text(struct run *run, const struct flow_step *step);

/* ---- kept_progress.c ---- */
/* A run that has been deleted has no steps. */
enum ff_rc flow_read_saved_steps(struct ff_engine *engine, struct ff_str run_id,
                                 struct arena *arena, struct saved_steps *out,
                                 struct ff_error *error);
/* For an unchanged step without a result. Fails if its saved steps can't be kept. Returns an exit code. */
int flow_keep_progress(struct run *run, const struct stored_step *earlier, struct kept_work *out);

/* ---- copy_progress.c ---- */
/* Returns false if it has delayed the run, so that the command must not start yet. */
bool flow_copy_progress(struct run *run, struct ff_job *job);

/* ---- undefined_steps.c: for runs without TAG_DEFINITION; `earlier` has an entry or NULL for each job ---- */
/* Sets the definitions of the previous version's steps that match their jobs. Returns an exit code. */
int flow_recover_definitions(struct run *run, struct stored_steps previous,
                             struct stored_step *const *earlier);

#endif
