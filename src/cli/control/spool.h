/*
 * An array of fixed-size records that overflows into a temporary file, so that a selection of millions of runs
 * needs little memory. If the file cannot be created, all records stay in memory. If a read or write of the file
 * fails, the program exits.
 *
 * Threads may read concurrently, and may replace different records concurrently. Appending needs exclusive access.
 */
#ifndef CLI_CONTROL_SPOOL_H
#define CLI_CONTROL_SPOOL_H

#include <stdbool.h>
#include <stddef.h>

/* Set record_size, and leave the other fields zero. */
struct cli_spool {
  size_t record_size, count;
  char *memory; /* the first `capacity` records */
  size_t capacity;
  bool has_file;
  int file;
};

/* Appends records whose bytes are all zero. */
void cli_spool_extend(struct cli_spool *, size_t added);
void cli_spool_append(struct cli_spool *, const void *record);
void cli_spool_get(const struct cli_spool *, size_t index, void *record);
void cli_spool_set(struct cli_spool *, size_t index, const void *record);
void cli_spool_fini(struct cli_spool *);

#endif
