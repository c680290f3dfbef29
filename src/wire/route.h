/*
 * What all HTTP routes share: body limits, path templates and query strings.
 */
#ifndef WIRE_ROUTE_H
#define WIRE_ROUTE_H

#include "wire/wire.h"

/* 64 KiB, 256 KiB, 1 MiB, of many-forms 8 MiB, and 64 MiB for a value: 16 MiB after base64 or JSON escaping
 * (HT-9, U-1) */
enum route_limit { ROUTE_LIMIT_C, ROUTE_LIMIT_M, ROUTE_LIMIT_L, ROUTE_LIMIT_X, ROUTE_LIMIT_V };
size_t route_limit_bytes(enum route_limit);
/* The limit of POST /v1/ops/{operation}. */
enum route_limit route_limit_of_operation(const struct ff_operation *);

/* Whether a path fits a template such as /v1/runs/{run}. */
bool route_matches(const char *template, struct ff_str path) MUST_USE;
/* Advances past the next {name} of a template that matches the path. *raw is not decoded. */
bool route_next_param(const char **template, struct ff_str *path, struct ff_str *name,
                      struct ff_str *raw);
/* The decoded value of {name} in a path, or "" if there is none. */
struct ff_str route_param(const char *template, struct ff_str path, struct ff_str name,
                          struct arena *);
/* Takes the next parameter off a query string, without decoding it. */
bool route_next_query(struct ff_str *query, struct ff_str *name, struct ff_str *value);
/* Decodes percent escapes, and `+` if `plus` is set. False for a broken escape or invalid UTF-8. */
bool route_decode(struct ff_str raw, bool plus, struct arena *, struct ff_str *out) MUST_USE;

#endif
