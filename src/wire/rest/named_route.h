/*
 * The named routes as one table, which gives each route's operation, the source of each argument
 * and the response for each outcome.
 */
#ifndef WIRE_REST_NAMED_ROUTE_H
#define WIRE_REST_NAMED_ROUTE_H

#include "flowfabric/stream.h"
#include "wire/route.h"

struct route {
  const char *method, *path; /* the path is a template */
  enum route_limit limit;
  const char *op;
  const char *params; /* the arguments that the path fills; route_args.c explains `*name` */
  const char *query;  /* `name` or `name:argument`, then `=default`, or `!` if required */
  const char *body;   /* NULL = ignored; otherwise renamed and required fields, as in `query` */
  const char *fixed;  /* `argument=text` or `argument=$VARIABLE` */
  const char *replies; /* see routes.def */
};

/* Finds the route for a method and a path without its query. HEAD finds GET. If the result is NULL,
 * `allow` lists the methods that the path has, and is empty if the path is unknown. */
const struct route *route_find(struct ff_str method, struct ff_str path, char *allow, size_t size);
/* The second row with the same method and path, or NULL. */
const struct route *route_second(const struct route *);
const struct route *route_table(size_t *count);
/* Whether the response is a stream of events (events.h). */
bool route_is_stream(const struct route *);

struct route_request {
  struct ff_str path, query, body;
  enum ff_backend backend; /* for converting a fence to a handle (WT-14) */
};
struct route_problem {
  int status;            /* 400 or 422 */
  enum wire_fault fault; /* of the body */
  struct ff_error error;
};
/* Parses the arguments into the arena, or fills in the problem and returns false. *route becomes
 * its second row if the body has no handle, or if the query has a parameter of that row only. */
bool route_args(const struct route **route, const struct route_request *, struct arena *,
                void **args, struct route_problem *) MUST_USE;

struct route_answer {
  struct ff_str path; /* of the request */
  struct arena *arena;
  int status;
  const char *content_type; /* NULL = none */
  char headers[160];        /* whole lines */
  struct buffer *body;      /* appended to */
};
void route_reply(const struct route *, const struct ff_struct *, const void *result,
                 struct route_answer *);
/* Writes a frame as JSON in which every value is a string (RT-41). */
void route_frame(struct buffer *, const struct ff_frame *);

struct wanted;
/* Appends the OpenAPI paths of all named routes, each after a comma. */
void openapi_routes(struct wanted *, struct buffer *);

#endif
