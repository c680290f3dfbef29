/*
 * Published events, which start, wake and cancel runs. See doc/guides/published-events.md.
 *
 * These are unrelated to the history entries of events.h, and to the items of a run's stream.
 */
#ifndef FLOWFABRIC_PUBLISH_H
#define FLOWFABRIC_PUBLISH_H

#include "flowfabric/engine.h"

#ifdef __cplusplus
extern "C" {
#endif

#define FF_SUBJECT_TAG "ff.subject" /* the tag that holds the subject of a run */

/*
 * Stores an event. The engine then delivers it in the background, and retains it for seven days.
 *
 * Outcomes: created; duplicate (an event has the same name, subject and key, and its ID is
 * returned).
 *
 * Errors: invalid_input.
 */
struct ff_publish_event_args {
  uint32_t size;
  struct ff_str name;    /* 1 to 128 bytes, without control characters */
  struct ff_str subject; /* up to 256 bytes, without control characters */
  struct ff_bytes value; /* up to 64 KiB */
  struct ff_str value_encoding;
  struct ff_str key;        /* an idempotency key of up to 256 bytes */
  struct ff_str request_id; /* up to 128 bytes; makes a call without a key safe to repeat */
  struct ff_str trace;      /* a W3C traceparent, for the runs that the event starts */
  struct ff_str run;        /* the ID of the run that publishes the event, if any */
};
struct ff_publish_event_result {
  struct ff_memory *memory;
  uint8_t outcome;
  struct ff_id event FF_ALWAYS;
};
FF_OPERATION(publish_event, .summary = "Publishes an event that starts, wakes or cancels runs",
             .class = "write", .scopes = "submit", .required = "name",
             .outcomes = "created duplicate", .route = "custom", .audit = "submission");

struct ff_published_event {
  struct ff_id id;
  struct ff_str name, subject, key;
  int64_t published_at;
  bool delivered;
  struct ff_id cause_run; /* the run that published it */
  struct ff_str cause_task;
  struct ff_id cause_event; /* the event that last started or woke that run */
  uint32_t depth;           /* the number of events in its chain of causes */
  bool loop;                /* an event in that chain has the same name */
};
struct ff_published_events {
  const struct ff_published_event *items;
  size_t count;
};

/*
 * Lists published events, newest first. `name` and `subject` are optional filters. `limit` is the
 * page size (0 = 50, at most 1,000).
 *
 * Errors: invalid_input.
 */
struct ff_list_published_events_args {
  uint32_t size;
  struct ff_str name, subject;
  struct ff_str cursor; /* next_cursor of the previous page */
  uint32_t limit;
};
struct ff_list_published_events_result {
  struct ff_memory *memory;
  struct ff_published_events events;
  struct ff_str next_cursor; /* absent on the last page */
};
FF_OPERATION(list_published_events, .summary = "Lists published events, newest first",
             .class = "read", .scopes = "read", .route = "all");

struct ff_event_receiver {
  struct ff_str effect; /* started, skipped, cancelled or woken */
  struct ff_id run;     /* absent in an old delivery that skipped the task, because its queue was closed */
  struct ff_str task;
  int64_t received_at;
};
struct ff_event_receivers {
  const struct ff_event_receiver *items;
  size_t count;
};

/*
 * Returns a published event with its value, its causes and a page of its receivers. `limit` is the
 * page size (0 = 100, at most 1,000).
 *
 * Errors: invalid_input; event_not_found.
 */
struct ff_describe_published_event_args {
  uint32_t size;
  struct ff_str event;
  struct ff_str cursor; /* next_cursor of the previous page */
  uint32_t limit;
};
struct ff_describe_published_event_result {
  struct ff_memory *memory;
  struct ff_published_event event FF_ALWAYS;
  struct ff_bytes value;
  struct ff_str value_encoding;
  struct ff_published_events chain; /* its nearest 16 causes, the nearest first */
  struct ff_event_receivers receivers;
  struct ff_str next_cursor; /* absent on the last page */
};
FF_OPERATION(describe_published_event, .summary = "Returns a published event with its receivers",
             .class = "read", .scopes = "read", .required = "event", .route = "all");

#ifdef __cplusplus
}
#endif
#endif
