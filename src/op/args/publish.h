/*
 * The arguments and results of the internal steps that deliver and delete published events.
 */
#ifndef OP_ARGS_PUBLISH_H
#define OP_ARGS_PUBLISH_H

#include "base/ids/ids.h"
#include "flowfabric/schedule.h"
#include "record/record.h"

enum { EVENT_WORK_PAGE = 100 };
#define EVENT_RETENTION_MS INT64_C(604800000)
/* The limit for an event whose subject has an older unfinished run: 90 days. */
#define EVENT_KEPT_MAX_MS INT64_C(7776000000)

/* A position is a time in milliseconds, times this number, plus a counter that breaks ties. */
#define POSITIONS_PER_MS 1000
static inline int64_t event_expires_at(int64_t position) {
  return position / POSITIONS_PER_MS + EVENT_RETENTION_MS;
}

struct event_work {
  const void **items; /* tx arena */
  uint32_t count;
};
/* The expired events up to this one are kept for unfinished runs. Position 0 = none. */
struct kept_events {
  int64_t position;
  struct exec_id event;
};
struct list_event_work_args {
  struct uuid after_topic; /* list the deliveries of later topics; nil = from the first */
  struct kept_events kept;
};
struct list_event_work_result {
  struct ff_memory *memory;
  struct event_work deliveries, listeners, expired;
  struct kept_events kept;
  struct uuid last_topic; /* nil = no topic follows this page */
  int64_t next_due_at;    /* of the listeners and events that aren't listed; INT64_MAX = none */
};

struct find_undelivered_args {
  uint32_t size;
};
struct find_undelivered_result {
  struct ff_memory *memory;
  struct ff_id event; /* the oldest; empty if every event is delivered */
  int64_t age_ms;
};

struct list_event_readers_args {
  uint32_t size;
};
struct list_event_readers_result {
  struct ff_memory *memory;
  struct ff_event_readers readers;
  bool is_sample;
};

/* One item of list_event_work. */
struct event_work_item {
  const void *listed;
  uint32_t limit; /* of the receivers to handle */
};
#define EVENT_WORK_STEP(name)    \
  struct name##_args {           \
    struct event_work_item item; \
  };                             \
  struct name##_result {         \
    struct ff_memory *memory;    \
  };
EVENT_WORK_STEP(deliver_event)
EVENT_WORK_STEP(check_listener)
EVENT_WORK_STEP(purge_event)
#undef EVENT_WORK_STEP

/* Within a topic they are in order, and the target already has all earlier events. */
struct relayed_events {
  const struct event_relay **relays;
  const struct published_event **events; /* NULL for an event that has been deleted */
  uint32_t count;
  int64_t erasure_mark; /* of the target, from before the relays were read (relay.h) */
};
#define RELAY_STEP(name)          \
  struct name##_args {            \
    struct relayed_events events; \
  };                              \
  struct name##_result {          \
    struct ff_memory *memory;     \
  };
RELAY_STEP(confirm_events)
RELAY_STEP(copy_events)
RELAY_STEP(delete_relays)
#undef RELAY_STEP

#endif
