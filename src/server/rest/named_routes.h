/*
 * The named routes as endpoints.
 */
#ifndef SERVER_REST_NAMED_ROUTES_H
#define SERVER_REST_NAMED_ROUTES_H

#include "server/endpoint.h"

/* Fills in the request and *limit. If the method is wrong, it only fills in `allow`. */
bool named_route_find(struct connection *, struct ff_str method, struct ff_str path,
                      enum route_limit *limit) MUST_USE;

/* Parses the request's arguments into the loop's arena. If they are invalid, it responds. */
bool named_route_parse(struct connection *, struct ff_str body, void **args) MUST_USE;

/* The handlers of the routes that respond with server-sent events (event_stream.c). */
extern const struct endpoint named_stream_endpoint;

#endif
