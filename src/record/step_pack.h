/*
 * The format of execution.packed_steps, which holds a run's steps while they are few, small and completed.
 *
 * A run has either all of its steps in that field, or all of them as rows. op/tx/packed_steps.h hides the difference
 * from operations. The field is a JSON array, so that SQL views can expand it. Each item is an array in the order of
 * enum step_pack_position. The newest step comes first, because PostgreSQL doesn't log the unchanged end of a row.
 */
#ifndef RECORD_STEP_PACK_H
#define RECORD_STEP_PACK_H

#include "record/record.h"

/* Every write of the run repeats the field, so rows are cheaper beyond these sizes. */
enum { STEP_PACK_MAX_STEPS = 16, STEP_PACK_MAX_BYTES = 1024 };

enum step_pack_position {
  STEP_PACK_NAME,
  STEP_PACK_KEY,
  STEP_PACK_RESULT, /* the last string */
  STEP_PACK_GENERATION,
  STEP_PACK_ATTEMPT_INDEX,
  STEP_PACK_SAVED,
  STEP_PACK_BEHIND,
  STEP_PACK_BEGAN_AT,
  STEP_PACK_TOOK_MS,
  STEP_PACK_POSITIONS
};

struct step_pack {
  const struct step *steps[STEP_PACK_MAX_STEPS];
  uint32_t count;
};

/* Returns an absent string if there are no steps, if they are too large, or if any field would be lost. */
struct ff_str step_pack_encode(const struct step_pack *, struct arena *);
/* The same, if `encoded` already holds the first `encoded_count` steps. */
struct ff_str step_pack_extend(const struct step_pack *, struct ff_str encoded,
                               uint32_t encoded_count, struct arena *);
/* The result is empty if the run has no packed steps. Fails with corruption. */
enum ff_rc step_pack_decode(const struct execution *, struct arena *, struct step_pack *,
                            struct ff_error *) MUST_USE;
/* Sorts the steps as their rows would be sorted. */
void step_pack_sort(struct step_pack *);

#endif
