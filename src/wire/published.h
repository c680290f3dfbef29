/*
 * The JSON of /v1/publish and /v1/published.
 */
#ifndef WIRE_PUBLISHED_H
#define WIRE_PUBLISHED_H

#include "flowfabric/publish.h"
#include "wire/json_reader.h"

enum read_outcome published_read_request(struct ff_str text, struct arena *arena,
                                         struct ff_publish_event_args *out,
                                         struct ff_error *e) MUST_USE;
void published_write_id(struct buffer *out, const struct ff_publish_event_result *r);
void published_write_list(struct buffer *out, const struct ff_list_published_events_result *r);
void published_write_event(struct buffer *out, const struct ff_describe_published_event_result *r);

#endif
