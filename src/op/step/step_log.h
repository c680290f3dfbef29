/*
 * The step log of a run: step inputs, failed attempts that were retried, and outcomes that a retry of the run cleared.
 *
 * Only people read it, so it is separate from the steps, which workers load. A step that succeeds at once and has no
 * recorded input writes nothing here. When the log is full, further entries are dropped.
 */
#ifndef OP_STEP_STEP_LOG_H
#define OP_STEP_STEP_LOG_H

#include "op/step/step.h"

void step_log_input(struct tx *, struct execution *, const struct step *, struct ff_bytes input);
/* The step's latest attempt has just failed, and another will follow. */
void step_log_failure(struct tx *, struct execution *, const struct step *, uint64_t took_ms);
/* A retry of the run is about to delete the step. */
void step_log_superseded(struct tx *, struct execution *, const struct step *);
/* A rerun is about to clear the run's own result. In a full log, it replaces the oldest results. */
enum ff_rc step_log_result(struct tx *, struct execution *, struct ff_bytes result) MUST_USE;
enum ff_rc step_log_delete(struct tx *, const struct execution *) MUST_USE;

#endif
