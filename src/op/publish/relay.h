/*
 * What the operations on published events need on a sharded store.
 */
#ifndef OP_PUBLISH_RELAY_H
#define OP_PUBLISH_RELAY_H

#include "op/publish/event.h"

struct publish_context {
  const struct execution *run;         /* that publishes the event, or NULL */
  const struct published_event *cause; /* that last started or woke the run, or NULL */
  int64_t newest_position;             /* that a run in any shard can have by now */
};

/* `prep` is that of a prepared publish_event. */
void publish_set_context(void *prep, const struct publish_context *context);

/* A shard's erasure mark keeps a slow engine from copying an erased event again. It is at least the
 * position of every erased event, and each erasure raises it. An event up to the mark is copied only
 * if its relay was read after the mark, because an event is erased only once its relay is gone. */
#define ERASURE_MARK_SETTING "shards.erased_events"
int64_t erasure_mark_of(const struct setting *stored);
enum ff_rc erasure_mark_raise(struct tx *tx, uint16_t partition, int64_t position) MUST_USE;

#endif
