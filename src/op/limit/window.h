/*
 * How many may start in a span of time: a sliding window in 32 slices.
 *
 * The count reaches back one slice further than the span, so that no span ever sees too many; room
 * comes at most a 32nd of it late.
 */
#ifndef OP_LIMIT_WINDOW_H
#define OP_LIMIT_WINDOW_H

#include "base/base.h"
#include "flowfabric/error.h"

enum { WINDOWS_MAX = 4 };
#define WINDOW_LENGTH_MAX_MS INT64_C(31622400000) /* 366 days */

/* Reads `1m=500 1d=100000`, also with commas between. Limits keep `60000=500 86400000=100000`; absent when empty. */
enum ff_rc windows_parse(struct ff_str text, const char *field, struct arena *, struct ff_str *out,
                         struct ff_error *) MUST_USE;
/* The other way: `1m=500`. */
struct ff_str windows_print(struct ff_str per, struct arena *);

/* When another one may start behind `more` that start now as well; 0 = now. */
int64_t windows_free_at(struct ff_str per, struct ff_bytes starts, int64_t now, uint32_t more);
/* The starts with another one, as they are kept. */
struct ff_bytes windows_add(struct ff_str per, struct ff_bytes starts, int64_t now, struct arena *);
struct ff_bytes windows_add_many(struct ff_str per, struct ff_bytes starts, int64_t now,
                                 uint32_t count, struct arena *);
/* How many more can start now. Negative if a window is over its maximum. */
int64_t windows_capacity(struct ff_str per, struct ff_bytes starts, int64_t now);
/* Does any of them still count? */
bool windows_count_any(struct ff_str per, struct ff_bytes starts, int64_t now);

#endif
