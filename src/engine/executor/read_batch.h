/*
 * Reads that share their round trips to the store.
 *
 * Each read has its own overlay, so it loads the same records and returns the same result as it
 * would alone. Only the fetches are merged.
 */
#ifndef ENGINE_EXECUTOR_READ_BATCH_H
#define ENGINE_EXECUTOR_READ_BATCH_H

#include "op/tx/overlay.h"

struct engine;

#define READ_ROUNDS_MAX 64

/* The rows and ranges of one round. */
struct read_loads {
  struct record_get *gets;
  struct record_scan *scans;
  uint32_t get_count, scan_count;
};

struct read {
  enum op_id op; /* if it stages changes, they are discarded */
  const void *args;
  const struct caller *caller;
  void *user;
  const struct record_get *extra_row; /* optional; loaded in the first round */
  const struct execution *known_run;  /* optional; replaces a first round that loads only this run */
  /* Optional. Called after each round, before the operation runs. */
  void (*on_loaded)(void *user, const struct read_loads *);
  /* Optional. Called as soon as this read has finished. `args` is not used afterwards. */
  void (*on_done)(struct engine *, const struct read *);
  /* Out. */
  enum ff_rc rc;
  void *result; /* in the arena */
  bool wrote;
  struct ff_error error;
  /* Private. */
  void *prep;
  struct overlay *overlay;
  struct read_loads loads;
};

void read_batch_run(struct engine *, struct read *, uint32_t count, struct arena *);
/* Sets get->record, and returns false if the key is not among the rows. */
bool read_find_row(const struct read_loads *rows, struct record_get *get);
/* Runs a read on these rows and complete ranges instead of the store. Its rc is FF_MISS if it needs others. */
void read_run_on_rows(struct engine *, struct read *, const struct read_loads *, struct arena *);

#endif
