/*
 * Windows: the parts of each line (record/ready.h) that can hold ready runs.
 *
 * While any session holds an old snapshot, PostgreSQL keeps the index entries of claimed runs, and a scan from the
 * start of a line visits all of them. An engine then scans only the windows. See doc/internals/old-snapshots.md.
 *
 * A set of windows belongs to a snapshot, and covers every run that was ready in that snapshot. Any other ready run has
 * a stamp (index_key.h) that the snapshot couldn't see. A window may be too large, which only costs time.
 */
#ifndef STORE_POSTGRES_WINDOWS_H
#define STORE_POSTGRES_WINDOWS_H

#include "record/ready.h"

/* The runs of one line and priority that were created from line.created_at to last_created_at, inclusive. */
struct line_window {
  struct ready_line line;
  int64_t last_created_at;
};

struct window_set {
  struct line_window *items; /* after window_set_merge: disjoint, by line and then in claim order */
  uint32_t count;
  /* The snapshot. It couldn't see the transactions from xmax on, or the open ones. */
  int64_t xmax;
  int64_t *open_transactions;
  uint32_t open_count;
};

enum { WINDOWS_MAX = 1000 };

bool window_shares_line(const struct line_window *, const struct line_window *);
/* Sorts the windows and joins those that overlap. If there are many, it also joins the closest ones. */
void window_set_merge(struct window_set *);
struct window_set window_set_copy(const struct window_set *, struct arena *);
/* Whether a window contains the position of a run. */
bool window_set_covers(const struct window_set *, const struct ready_line *position);
bool window_set_could_see(const struct window_set *, int64_t transaction);
/* The windows of a range of execution_ready, execution_eligible or execution_eligible_in_lane, in claim order. The
 * result omits their lines. With `after`, it starts at the priority and creation time of `from`. */
struct window_set window_set_of_range(const struct window_set *, enum index_id,
                                      const struct execution *from, bool after, struct arena *);
/* Adds every line that has a window. */
void window_set_list_lines(const struct window_set *, struct ready_listing *, struct arena *);

#endif
