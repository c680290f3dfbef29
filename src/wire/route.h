/*
 * The named routes as one table: which operation, where each argument comes from,
 * what each outcome looks like. The generic route POST /v1/ops/{operation} is not among them.
 */
#ifndef WIRE_ROUTE_H
#define WIRE_ROUTE_H

#include "flowfabric/stream.h"
#include "wire/wire.h"

/* 64 KiB, 256 KiB, 1 MiB, of many-forms 8 MiB, and 64 MiB for a value: 16 MiB after base64 or JSON escaping
 * (HT-9, U-1) */
enum route_limit { ROUTE_LIMIT_C, ROUTE_LIMIT_M, ROUTE_LIMIT_L, ROUTE_LIMIT_X, ROUTE_LIMIT_V };
size_t route_limit_bytes(enum route_limit);
/* The limit of POST /v1/ops/{operation}. */
enum route_limit route_limit_of_operation(const struct ff_operation *);

struct route {
  const char *method, *path; /* the template */
  enum route_limit limit;
  const char *op;
  const char *params;  /* arguments the {…} of the path fill; `*handle`, `*cursor`: route_args.c */
  const char *query;   /* `name`, `name:argument`, with `=default`, or `!`: required; NULL: none */
  const char *body;    /* NULL: none, or ignored; else renamed members, `name:argument`; `name!`: required */
  const char *fixed;   /* `argument=text`, `argument=$VARIABLE` */
  const char *replies; /* see route_reply.c */
};

/* The route of a method and a path (without its query). NULL: none; then *allow names the methods
 * the path has, "" when there is no such path. HEAD finds GET. */
const struct route *route_find(struct ff_str method, struct ff_str path, char *allow, size_t size);
/* The second row of the same method and path, NULL when there is none. */
const struct route *route_second(const struct route *);
/* Every route, for what is made from them. */
const struct route *route_all(size_t *count);

/* What is wrong with a request's arguments. */
struct route_problem {
  int status; /* 400, 422 */
  enum wire_fault fault; /* of the body */
  struct ff_str ignored; /* no problem: members of the body that mean nothing (meant.h) */
  struct ff_error error;
};
struct route_request {
  struct ff_str path, query, body;
  enum ff_backend backend; /* of the store: a fence becomes a handle of it (WT-14) */
};
/* The arguments of a request, in the arena. False: the problem says what to answer. *route becomes its
 * second row when there is one and it is meant: the body has no handle, or the query has what only the
 * second row knows. */
bool route_args(const struct route **route, const struct route_request *, struct arena *,
                void **args, struct route_problem *) MUST_USE;

/* An answer to a request for `path`. `body` is appended to. */
struct route_answer {
  struct ff_str path;
  struct arena *arena;
  int status;
  const char *content_type; /* NULL: none */
  char headers[160];        /* whole lines */
  struct buffer *body;
};
/* Does it answer a stream of events (events.h) instead of a result? */
bool route_is_stream(const struct route *);
/* What a result is told as. */
void route_reply(const struct route *, const struct ff_struct *, const void *result,
                 struct route_answer *);

/* A frame as JSON, every value of it text (RT-41). */
void route_frame(struct buffer *, const struct ff_frame *);

#endif
