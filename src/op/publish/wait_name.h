/*
 * A wait for a published event is stored as a wait for the signal `event:NAME<tab>SUBJECT`. It
 * therefore shares the status, withdrawal and rejection of signal waits.
 */
#ifndef OP_PUBLISH_WAIT_NAME_H
#define OP_PUBLISH_WAIT_NAME_H

#include "base/base.h"

struct awaited_event {
  struct ff_str name, subject;
};

struct ff_str awaited_event_signal(struct arena *arena, struct awaited_event event);
/* The name is empty for an ordinary signal. */
struct awaited_event awaited_event_of(struct ff_str signal);
/* The sentence for `why`. */
struct ff_str awaited_event_explain(struct arena *arena, struct ff_str signal);

#endif
