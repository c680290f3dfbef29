/*
 * Rate limits, counted in sliding windows of 32 slices.
 *
 * The count reaches back one slice further than the window, so that the limit is never exceeded. Capacity therefore
 * returns up to about one slice late.
 */
#ifndef OP_LIMIT_WINDOW_H
#define OP_LIMIT_WINDOW_H

#include "base/base.h"
#include "flowfabric/error.h"

enum { WINDOWS_MAX = 4 };
#define WINDOW_LENGTH_MAX_MS INT64_C(31622400000) /* 366 days */

/* Parses `1m=500 1d=100000`, with spaces or commas, into the stored form `60000=500
 * 86400000=100000`. *out is absent if the input is empty. */
enum ff_rc windows_parse(struct ff_str text, const char *field, struct arena *, struct ff_str *out,
                         struct ff_error *) MUST_USE;
/* Formats the stored form for users, such as `1m=500`. */
struct ff_str windows_print(struct ff_str per, struct arena *);

/* The earliest time for another start, if `more` others start now. 0 means now. */
int64_t windows_free_at(struct ff_str per, struct ff_bytes starts, int64_t now, uint32_t more);
/* Returns the stored counters with one start added. */
struct ff_bytes windows_add(struct ff_str per, struct ff_bytes starts, int64_t now, struct arena *);
struct ff_bytes windows_add_many(struct ff_str per, struct ff_bytes starts, int64_t now,
                                 uint32_t count, struct arena *);
/* How many more can start now. Negative if a window is over its maximum. */
int64_t windows_capacity(struct ff_str per, struct ff_bytes starts, int64_t now);
/* Whether any start is still within its window. */
bool windows_count_any(struct ff_str per, struct ff_bytes starts, int64_t now);

#endif
