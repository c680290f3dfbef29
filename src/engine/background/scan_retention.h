/*
 * Applies an explicitly configured retention to runs that finished under a longer one.
 */
#ifndef ENGINE_BACKGROUND_SCAN_RETENTION_H
#define ENGINE_BACKGROUND_SCAN_RETENTION_H

#include "op/execution/execution.h"

struct engine;

/* One pass over the runs that were created more than the retention ago. All zeros is its start. */
struct retention_pass {
  struct retention_cursor {
    bool has_begun, has_ended;
    int64_t created_at;
    struct exec_id id;
  } parts[KIND_PARTS];
  bool has_begun;
  int64_t rows; /* that were read and not deleted */
};

struct retention_scan {
  bool is_enabled;
  int64_t due_at; /* store time */
  struct retention_pass pass;
};

/* The duty: one page at a time. */
int64_t scan_retention_left_ms(const struct engine *, int64_t now);
bool scan_retention_page(struct engine *, int64_t now);
/* A whole pass, for run_scanner. Returns the number of runs that it processed. */
uint32_t scan_retention(struct engine *, int64_t now, uint32_t *errors);

#endif
