/*
 * Steps as workers see them, with their values.
 */
#ifndef OP_INVOCATION_HISTORY_H
#define OP_INVOCATION_HISTORY_H

#include "op/step/open_steps.h"

/* Counts the bytes of one response. The size of a child's large result is unknown until it is loaded. */
struct history_reader {
  struct tx *tx;
  size_t bytes;
  size_t loaded_bytes;      /* of such results */
  uint32_t loaded, pending; /* how many of them */
  bool with_started;        /* also list the steps that have only started */
};
bool history_has_room(const struct history_reader *);

/* After FF_MISS the caller may continue with other steps, so that all values load in one round. */
enum ff_rc history_view_step(struct history_reader *, const struct execution *, const struct step *,
                             struct history_step *) MUST_USE;
/* The steps after the seq `after`, as worker_steps returns them. */
enum ff_rc history_read_page(struct history_reader *, const struct execution *, uint64_t after,
                             struct step_history *) MUST_USE;
/* Sets `id` and `last`. */
void history_identify(struct tx *, const struct execution *, struct step_history *);

/* Fills in the fields that a run also has without a claim, and changes nothing. */
void invocation_describe(struct tx *, const struct execution *, const struct ff_task *,
                         struct claimed_run *);
/* Whether a claim returns the steps. */
bool history_is_small(const struct execution *);
/* The runs that a claim through worker_commands has just staged. `read` has their records from before the claim. */
enum ff_rc invocations_view(struct tx *, const struct execution *const *read, struct ff_tasks,
                            uint64_t alone_ms, struct claimed_runs *) MUST_USE;

#endif
