/*
 * Combining and expanding the events of tags: see tag_events.h.
 */
#include "record/tag_events.h"

#include "base/json/json.h"

/* Finds the tags that precede the event's own tag, the nearest first, and returns their number. */
static uint32_t find_earlier_tags(const struct event *event, struct arena *arena,
                                  const struct json *out[TAG_EVENTS_EARLIER_MAX]) {
  const struct json *tags;
  uint32_t count = 0;
  if (!event->tags.len || !json_parse(event->tags, arena, &tags, NULL) || tags->type != JSON_OBJECT)
    return 0;
  for (const struct json *tag = tags->first; tag; tag = tag->next) {
    /* The SQL view relies on sorted keys, and can't parse an object that contains a NUL. */
    if (tag->type != JSON_STRING || (tag->next && text_compare(tag->key, tag->next->key) >= 0) ||
        memchr(tag->key.ptr, 0, tag->key.len) || memchr(tag->text.ptr, 0, tag->text.len))
      return 0;
    if (text_compare(tag->key, event->tag_key) >= 0) continue;
    count += count < TAG_EVENTS_EARLIER_MAX;
    for (uint32_t i = count - 1; i > 0; i--) out[i] = out[i - 1];
    out[0] = tag;
  }
  return count;
}

/* Comparing whole records keeps events apart that differ in any other field. */
static uint32_t count_earlier(const struct event *const *events, uint32_t last,
                              struct arena *arena) {
  if (!last || !text_present(events[last]->tag_key) || !text_present(events[last - 1]->tag_key) ||
      !uuid_equal(events[last]->execution_id, events[last - 1]->execution_id))
    return 0;
  const struct json *tags[TAG_EVENTS_EARLIER_MAX] = {NULL};
  uint32_t found = find_earlier_tags(events[last], arena, tags), count = 0;
  for (struct event expected = *events[last]; count < found && count < last; count++) {
    expected.tag_key = tags[count]->key;
    expected.tag_value = tags[count]->text;
    if (!record_equal(RECORD_KIND_event, &expected, events[last - 1 - count])) break;
  }
  return count;
}

const int16_t *tag_events_plan(const struct event *const *events, uint32_t count,
                               struct arena *arena) {
  int16_t *plan = NULL;
  for (uint32_t at = count; at-- > 0;) {
    uint32_t earlier = count_earlier(events, at, arena);
    if (!earlier) continue;
    if (!plan) plan = ARENA_ARRAY(arena, int16_t, count);
    plan[at] = (int16_t)earlier;
    for (; earlier; earlier--) plan[--at] = TAG_EVENT_OMITTED;
  }
  return plan;
}

bool tag_events_expand(const struct event *row, uint64_t after, struct arena *arena,
                       struct event_row *out) {
  const struct json *tags[TAG_EVENTS_EARLIER_MAX] = {NULL};
  uint64_t earlier = row->head.store_row;
  out->count = 0;
  if (earlier && (earlier >= row->event_id || earlier > find_earlier_tags(row, arena, tags)))
    return false;
  for (; earlier; earlier--) {
    if (row->event_id - earlier <= after) continue;
    struct event *event = arena_copy(arena, row, sizeof *row);
    event->event_id -= earlier;
    event->tag_key = arena_text(arena, tags[earlier - 1]->key);
    event->tag_value = arena_text(arena, tags[earlier - 1]->text);
    out->events[out->count++] = event;
  }
  out->events[out->count++] = row;
  return true;
}
