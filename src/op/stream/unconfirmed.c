/*
 * Finds and confirms the events of earlier attempts: see unconfirmed.h.
 */
#include "op/stream/unconfirmed.h"

#include "op/values/encrypted.h"
#include "op/tx/vec.h"

/* These bound the work of one transaction. */
enum { SEARCH_MAX_EVENTS = 20000, SEARCH_MAX_BYTES = 8 << 20, FIRST_FRAMES = 64 };

struct stored_event {
  uint64_t id;
  struct ff_str value;
};

struct found {
  VEC(struct stored_event) events;
};

const struct execution *run_stream_begin_attempt(struct tx *tx, const struct execution *read) {
  if (!read->emitted || read->emit_attempt == read->attempt_index) return read;
  struct execution *x = tx_edit_execution(tx, read);
  x->emit_attempt = x->attempt_index;
  x->emits_unconfirmed = (uint32_t)x->emitted;
  return x;
}

/* Adds the frame's events, or applies its reset. */
static void apply_frame(struct tx *tx, const struct frame *f, uint64_t after, struct found *found) {
  struct ff_str rest = text_of(f->payload.ptr, f->payload.len);
  while (!rest.len && found->events.count &&
         found->events.items[found->events.count - 1].id >= f->seq)
    found->events.count--;
  for (uint64_t id = f->seq; rest.len; id++) {
    struct stored_event event = {id, run_stream_next_value(&rest)};
    if (id > after) VEC_PUSH(tx_arena(tx), found->events, event);
  }
}

/* Finds the first `wanted` unconfirmed events. *out is NULL if the search exceeds its bounds. Until
 * one is confirmed, they can only be identified by counting from the end of the stream. */
static enum ff_rc find_events(struct tx *tx, const struct execution *x, const struct stream *s,
                              uint64_t wanted, const struct stored_event **out) {
  bool resumes = x->emits_unconfirmed < x->emitted;
  uint64_t before_first = s->outside_first_id ? s->outside_first_id - 1 : 0;
  struct frame from = {.partition = x->partition,
                       .execution_id = x->id,
                       .attempt_index = RUN_STREAM_ATTEMPT,
                       .n = resumes ? s->outside_confirmed_id : before_first};
  struct found found = {0};
  struct tx_scan scan;
  *out = NULL;
  if (!resumes && s->last_n - from.n > SEARCH_MAX_EVENTS) return FF_OK;
  TRY(tx_scan_open(tx, INDEX_frame_by_stream, &from, true, FIRST_FRAMES, &scan));
  for (size_t bytes = 0; bytes <= SEARCH_MAX_BYTES;) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    const struct frame *f = record;
    if (!f) {
      if (found.events.count >= x->emits_unconfirmed)
        *out = found.events.items + (found.events.count - x->emits_unconfirmed);
      break;
    }
    bytes += f->payload.len;
    if (!f->frame_type.len) apply_frame(tx, f, from.n, &found);
    if (resumes && found.events.count >= wanted && f->n >= s->outside_reset_id) {
      *out = found.events.items;
      break;
    }
  }
  return FF_OK;
}

enum ff_rc unconfirmed_compare(struct tx *tx, struct execution *x, struct stream *s,
                               uint64_t position, struct ff_strs values, uint64_t *differing_id) {
  uint64_t at = x->emitted - x->emits_unconfirmed, end = position + values.count;
  const struct stored_event *event;
  *differing_id = 0;
  if (end > x->emitted) end = x->emitted;
  if (end <= at) return FF_OK;
  TRY(find_events(tx, x, s, end - at, &event));
  if (!event) x->emits_unconfirmed = 0;
  for (; event && at < end; at++, event++) {
    if (at >= position &&
        !values_are_equal(tx_arena(tx), event->value, values.items[at - position])) {
      *differing_id = event->id;
      break;
    }
    s->outside_confirmed_id = event->id;
    x->emits_unconfirmed--;
  }
  return FF_OK;
}

enum ff_rc unconfirmed_first_id(struct tx *tx, const struct execution *x, const struct stream *s,
                                uint64_t *id) {
  const struct stored_event *first;
  TRY(find_events(tx, x, s, 1, &first));
  if (first) *id = first->id;
  else *id = x->emits_unconfirmed < x->emitted ? s->outside_confirmed_id + 1 : s->outside_first_id;
  return FF_OK;
}
