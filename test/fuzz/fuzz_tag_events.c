/*
 * A row of several tag events with any tags: it is either corrupt, or expands to events that combine into it again.
 *
 * Input: one byte whose low three bits are the number of earlier events, and then the text of the tags.
 */
#include "fuzz.h"

#include "record/tag_events.h"

const struct ff_str fuzz_seeds[] = {
    SEED("A{\"a\":\"\\u00e9\",\"m\":\"1\"}"),
    SEED("C{\"\":\"\",\"a\":\"1\",\"b\":\"2\",\"c\":\"3\",\"m\":\"1\",\"z\":\"\"}"),
    {NULL, 0}};

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  if (!size) return 0;
  int earlier = data[0] & 7;
  struct event row = {.head.store_row = (uint64_t)earlier,
                      .event_id = 10,
                      .tag_key = TEXT_LIT("m"),
                      .tags = text_of((const char *)data + 1, size - 1)};
  struct event_row expanded;
  struct arena arena;
  arena_init(&arena);
  if (tag_events_expand(&row, 0, &arena, &expanded)) {
    INVARIANT(expanded.count == 1u + (unsigned)earlier);
    for (uint32_t i = 0; i < expanded.count; i++) {
      struct event *unsaved = arena_copy(&arena, expanded.events[i], sizeof row);
      unsaved->event_id = 0;
      expanded.events[i] = unsaved;
    }
    const int16_t *plan = tag_events_plan(expanded.events, expanded.count, &arena);
    INVARIANT((plan ? plan[earlier] : 0) == earlier);
  }
  arena_fini(&arena);
  return 0;
}
