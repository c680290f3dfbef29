/*
 * Operations of a simulated next release (src/record/records.def), which the upgrade tests build.
 */
#ifndef OP_NEXT_H
#define OP_NEXT_H
#ifdef FF_TEST_NEXT

#include "flowfabric/flowfabric.h"

struct ff_count_next_args {
  uint32_t size;
  struct ff_str execution_id;
};
struct ff_count_next_result {
  struct ff_memory *memory;
  uint32_t column, row; /* the new values of both counters */
  struct ff_str note;
};
FF_OPERATION(count_next, .summary = "Counts in what the next format adds", .class = "write",
             .scopes = "work", .required = "execution_id", .route = "run");

struct ff_count_indexed_args {
  uint32_t size;
  struct ff_str lane_id;
};
struct ff_count_indexed_result {
  struct ff_memory *memory;
  uint32_t count;
};
FF_OPERATION(count_indexed, .summary = "Counts the runs of a queue with the next format's index",
             .class = "read", .scopes = "read", .required = "lane_id", .route = "all");

#endif
#endif
