/*
 * The insides of named routes, shared by this folder only.
 */
#ifndef WIRE_REST_ROUTE_IMPL_H
#define WIRE_REST_ROUTE_IMPL_H

#include "wire/rest/named_route.h"

struct json;

#define ROUTE_FRAMES_MAX 1000         /* of a stream in one answer (RT-40) */
#define ROUTE_TAIL_BLOCK_MAX_MS 30000 /* tail_stream refuses more */

/* ---- route_reply.c: the replies of a row, for what answers and for what describes the answers ---- */

/* One alternative. */
struct reply {
  struct ff_str when, form, words; /* words: what stands behind the form */
  int status;
};
bool reply_next(const char **replies, struct reply *) MUST_USE;

struct reply_member {
  struct ff_str name;     /* in the answer */
  struct ff_str field;    /* of the result; absent: none */
  struct ff_str constant; /* JSON, or {param}; absent: none */
  char mark;              /* ! ? ~ * ' or 0 */
  char open;              /* { or [ when it has members, else 0 */
  struct ff_str inner;    /* these */
  bool splice;            /* its members stand among the others */
};
bool reply_member_next(struct ff_str *words, struct reply_member *) MUST_USE;
/* The field of a name with dots; s and values (NULL: only the description is wanted) become those of the
 * struct it is in. */
const struct ff_field *reply_field(const struct ff_struct **s, const void **values,
                                   struct ff_str name);

/* ---- route_args.c ---- */
/* Does a row read this name of the query? */
bool route_reads(const struct route *, struct ff_str name);

/* ---- route_check.c: false: the error says what is wrong ---- */
struct exec_id;
bool route_check_execution(struct ff_str text, const char *name, struct exec_id *,
                           struct ff_error *) MUST_USE;
/* An argument from the path. */
bool route_check_param(struct ff_str argument, struct ff_str text, struct ff_error *) MUST_USE;
/* Do path and body name the same? Ids do in either case (WT-1, WT-2). */
bool route_same(const char *name, struct ff_str path, struct ff_str body) MUST_USE;
/* Ids and lanes that the body has (WT-2, WT-4): 422. */
struct json;
bool route_check_ids(const struct ff_struct *args, const void *values, const struct json *body,
                     struct ff_error *) MUST_USE;
/* A word that is none (RT-43): 422. */
bool route_check_policy(const struct ff_struct *args, const void *values,
                        struct ff_error *) MUST_USE;
/* Who asks for a grant, and for how long; nothing when the operation grants nothing. */
bool route_check_grant(const struct ff_struct *args, const void *values,
                       struct ff_error *) MUST_USE;

/* ---- route_shape.c ---- */
/* The JSON Schema of a shape. */
const char *route_shape_schema(struct ff_str name);
void route_shape(struct ff_str name, const void *result, struct route_answer *);

/* route_budget.c */
/* `{"tokens":5}` where a list of names with numbers is meant: that list. */
const struct json *route_amounts(const struct ff_field *, struct json *member, struct arena *);
/* `dimensions`, `hard_limits`, `soft_limits` become `limits`. False: their lengths differ. */
bool route_limits(struct json *body, struct arena *) MUST_USE;
void route_shape_budget(const void *result, struct route_answer *);

/* route_suspend.c */
/* A body with SuspendArgs (U-42) as the operation has them. */
void route_suspension(struct json *body, struct arena *);

#endif
