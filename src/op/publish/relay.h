/*
 * What publish_event needs to know from the other shards of a sharded store.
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

#endif
