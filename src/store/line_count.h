/*
 * Counts the ready runs of each line (record/ready.h) without loading them.
 *
 * Each call of the store's count_line counts one line, or a bounded part of it. The calls share no snapshot. If one
 * fails, which includes a store that can't count at the moment, the caller reads the runs instead.
 */
#ifndef STORE_LINE_COUNT_H
#define STORE_LINE_COUNT_H

#include "base/error.h"
#include "record/ready.h"
#include "store/calls.h"

/* Zero-initialize it, and pass the same arena to every call. */
struct line_count {
  uint32_t runs;       /* out: counted by this call, all in the line of `at`; can be 0 */
  bool is_done;        /* out: there are no more lines */
  struct execution at; /* the position in execution_ready; lane_id is absent before the first line */
  bool is_in_line;     /* the line may have more runs after `at` */
  uint32_t member;     /* of a sharded store */
  uint64_t awaited;    /* SQLite: the entry of the redo log that the tables must have */
};

/* Moves to the position before the line's first run. */
static inline void line_count_enter(struct line_count *count, const struct ready_line *line,
                                    struct arena *arena) {
  struct ready_line copy = ready_line_copy(line, arena);
  count->at = ready_line_key(&copy);
  count->at.priority = INT32_MAX;
}

static inline enum ff_rc line_count_unavailable(struct ff_error *e) {
  return error_set(e, FF_CODE_unavailable, "the store cannot count runs from its index");
}

static inline enum ff_rc store_count_line(struct store_session *session, struct line_count *count,
                                          struct arena *arena, struct ff_error *e) {
  const struct store_vtable *vtable = store_of(session)->vtable;
  if (!vtable->count_line) return line_count_unavailable(e);
  return vtable->count_line(session, count, arena, e);
}

#endif
