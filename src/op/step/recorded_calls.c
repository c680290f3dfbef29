/*
 * See recorded_calls.h.
 */
#include "op/step/recorded_calls.h"

/* Counting the records for each further step would take quadratic time. A worker counts the run's steps itself,
 * and saves about one record for each, so this only bounds the storage. */
enum { STEPS_AND_RECORDS_MAX = 3 * STEPS_MAX };

enum ff_rc recorded_calls_leave_room(struct tx *tx, const struct execution *x, struct ff_str name,
                                     bool *has_room) {
  struct step from = step_key_of(x, TEXT_LIT(RECORDED_CALLS_NAME), TEXT_LIT(""));
  struct tx_scan scan;
  const void *record = NULL;
  *has_room = x->step_count < STEPS_AND_RECORDS_MAX;
  if (!*has_room || step_is_recorded_calls(name)) return FF_OK;
  TRY(tx_scan_open(tx, INDEX_step_by_execution, &from, true, 1, &scan));
  TRY(tx_scan_next(&scan, &record));
  const struct step *next = record;
  *has_room = next && next->generation == x->generation && step_is_recorded_calls(next->name);
  return FF_OK;
}

struct step_list recorded_calls_remove(struct arena *arena, struct step_list *steps) {
  struct step_list records = {.items = ARENA_ARRAY(arena, const struct step *, steps->count + 1)};
  uint32_t kept = 0;
  for (uint32_t i = 0; i < steps->count; i++) {
    const struct step *s = steps->items[i];
    if (step_is_recorded_calls(s->name)) records.items[records.count++] = s;
    else steps->items[kept++] = s;
  }
  steps->count = kept;
  return records;
}
