/*
 * A page of runs in a listing, and how each run is shown.
 */
#ifndef OP_QUERY_PAGE_H
#define OP_QUERY_PAGE_H

#include "op/execution/read.h"

/* Collects the rows of a listing, which are converted to results once the page is complete. */
struct read_page {
  const char *op;
  uint32_t limit, count;
  const struct execution **rows; /* has space for `limit` rows */
};
struct read_page read_page_new(const char *op, uint32_t limit, struct arena *);
enum ff_rc read_page_view(struct tx *, const struct read_page *, struct ff_executions *,
                          struct ff_error *) MUST_USE;

/* ---- describe_run.c ---- */
enum ff_rc run_view_details(struct tx *, const struct execution *,
                            struct ff_run_details *) MUST_USE;
enum ff_rc run_view_page(struct tx *, const struct read_page *,
                         struct ff_run_details_list *) MUST_USE;

#endif
