/*
 * A position in the list of pending approvals, which merges two indexes.
 */
#ifndef OP_QUERY_APPROVAL_CURSOR_H
#define OP_QUERY_APPROVAL_CURSOR_H

#include "op/tx/tx.h"

/* The last question and the last run at a waitpoint that were listed. A time of 0 means none. */
struct approval_cursor {
  struct step step;
  struct execution run;
};

/* The result needs no escaping in a URL. */
struct ff_str approval_cursor_format(const struct approval_cursor *, struct arena *);
enum ff_rc approval_cursor_parse(const struct op_config *, struct ff_str, struct arena *,
                                 struct approval_cursor *, struct ff_error *) MUST_USE;

#endif
