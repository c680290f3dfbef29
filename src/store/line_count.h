/*
 * Finds the lines of ready runs (record/ready.h), and counts waiting runs without loading them.
 *
 * Each call does a bounded amount of work, and the calls share no snapshot. If one fails, which includes a store that
 * can't count at the moment, the caller reads the runs instead.
 */
#ifndef STORE_LINE_COUNT_H
#define STORE_LINE_COUNT_H

#include "base/error.h"
#include "record/ready.h"
#include "store/calls.h"

/* The last parts of each index that can be counted: the creation time, the partition and the ID. */
enum { LINE_POSITION_PARTS = 3 };

/* Zero-initialize it for store_find_line. Repeat a call until `is_done`. */
struct line_count {
  /* execution_ready, execution_queued or execution_task_held. store_find_line ignores it. */
  enum index_id index;
  const struct execution *start; /* where the count began */
  struct execution at;           /* the position; lane_id is absent before the first line */
  uint32_t runs;                 /* out: counted by all calls so far */
  bool is_done;                  /* out */
  uint32_t member;               /* of a sharded store */
  uint64_t awaited;              /* SQLite: the entry of the redo log that the tables must have */
};

static inline void line_count_enter(struct line_count *count, const struct ready_line *line,
                                    struct arena *arena) {
  struct ready_line copy = ready_line_copy(line, arena);
  count->at = ready_line_key(&copy);
}

static inline enum ff_rc line_count_unavailable(struct ff_error *e) {
  return error_set(e, FF_CODE_unavailable, "the store cannot count runs from its index");
}

/* Moves `at` to the next line, unless the store isn't ready yet. Each shard reports its own lines. */
static inline enum ff_rc store_find_line(struct store_session *session, struct line_count *count,
                                         struct arena *arena, struct ff_error *e) {
  const struct store_vtable *vtable = store_of(session)->vtable;
  if (!vtable->find_line) return line_count_unavailable(e);
  return vtable->find_line(session, count, arena, e);
}

/* Counts the entries after `at` that differ from it only in their LINE_POSITION_PARTS. */
static inline enum ff_rc store_count_line(struct store_session *session, struct line_count *count,
                                          struct ff_error *e) {
  const struct store_vtable *vtable = store_of(session)->vtable;
  if (!vtable->count_line) return line_count_unavailable(e);
  return vtable->count_line(session, count, e);
}

#endif
