/*
 * Packed steps on any text: decoding either reports corruption or returns steps that survive a round trip.
 *
 * Input: one byte whose low five bits are the run's step count, and then the text of the field.
 */
#include "fuzz.h"

#include "record/step_pack.h"

const struct ff_str fuzz_seeds[] = {
    SEED("A[[\"charge\",\"\",\"{\\\"id\\\":\\\"\\u00e9\\\"}\",0,0,1,0,1700000000000,12]]"),
    SEED("B[[\"b\",\"1\",\"\",4294967295,1,1,0,9223372036854775807,1],"
         "[\"a\",\"\",\"null\",0,0,2,1,0,0]]"),
    {NULL, 0}};

static void check_round_trip(struct execution *run, struct arena *arena) {
  struct step_pack first, second;
  struct ff_error error;
  if (step_pack_decode(run, arena, &first, &error) != FF_OK) {
    INVARIANT(error.code == FF_CODE_corruption && !first.count);
    return;
  }
  INVARIANT(first.count == run->step_count);
  bool must_fit = first.count && run->packed_steps.len < STEP_PACK_MAX_BYTES / 3;
  step_pack_sort(&first);
  run->packed_steps = step_pack_encode(&first, arena);
  if (!must_fit && !text_present(run->packed_steps)) return;
  INVARIANT(run->packed_steps.len <= STEP_PACK_MAX_BYTES);
  INVARIANT(step_pack_decode(run, arena, &second, &error) == FF_OK && second.count == first.count);
  for (uint32_t i = 0; i < first.count; i++)
    INVARIANT(record_equal(RECORD_KIND_step, first.steps[i], second.steps[i]));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  if (!size) return 0;
  struct execution run = {.step_count = data[0] & 31u,
                          .packed_steps = text_of((const char *)data + 1, size - 1)};
  struct arena arena;
  arena_init(&arena);
  check_round_trip(&run, &arena);
  arena_fini(&arena);
  return 0;
}
