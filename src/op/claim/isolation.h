/*
 * Finds a worker for a run that must execute alone (trial.h).
 *
 * The run stays queued until an idle worker claims it. Meanwhile the least busy worker drains, which means that it gets
 * no new runs. This applies only to the SDKs and the C runtime, because other workers may never report that they are
 * idle. A claim names no namespace, so a worker that is registered in a namespace doesn't take part.
 *
 * A crash ends a whole process, so the other workers in it, called siblings, must be idle too and get no new runs.
 */
#ifndef OP_CLAIM_ISOLATION_H
#define OP_CLAIM_ISOLATION_H

#include "op/task/roster.h"

enum isolation_verdict {
  ISOLATION_TAKE,  /* the claim gets the run */
  ISOLATION_LEAVE, /* the claim continues with other runs */
  ISOLATION_DRAIN  /* the claim gets no further runs */
};

/* Shared by all walks of a claim. */
struct isolation_claim {
  const struct acquire_args *args;
  struct isolation_fleet *fleet;     /* loaded when it is first needed */
  const struct execution *drain_for; /* a drain to save, or NULL */
  const struct worker *worker_to_drain;
  const struct execution *overdue; /* its drain has timed out, so it starts beside other runs */
  bool has_left_run, is_draining;
  bool yields_to_sibling; /* the reason for is_draining */
};

/* Sets is_draining if the worker is still busy, and its drain is still needed, or if a sibling is reserved. */
enum ff_rc isolation_check_drain(struct tx *, struct isolation_claim *) MUST_USE;
/* `has_runs`: the claim has already chosen other runs. */
enum ff_rc isolation_decide(struct tx *, struct isolation_claim *, const struct execution *,
                            bool has_runs, enum isolation_verdict *) MUST_USE;
/* Saves the decisions of a claim that has a fleet. `taken` is the run that it has chosen to execute alone, or NULL. */
enum ff_rc isolation_save(struct tx *, const struct isolation_claim *,
                          const struct execution *taken) MUST_USE;

#endif
