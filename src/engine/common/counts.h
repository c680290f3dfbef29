/*
 * The counters of one engine, for engine_stats, list_scanners and the doctor.
 *
 * They only grow. They are atomic, so any thread may use them without a lock.
 */
#ifndef ENGINE_COMMON_COUNTS_H
#define ENGINE_COMMON_COUNTS_H

#include "engine/common/interval.h"

struct scanner_stats {
  _Atomic uint64_t cycles, processed, errors;
  _Atomic int64_t last_started_at;
};

struct counts {
  _Atomic uint64_t batches, operations, rounds, reruns, conflicts, reads, unknowns;
  struct scanner_stats scanners[SCANNER_COUNT];
  struct {
    _Atomic uint64_t rows, events;
    _Atomic uint64_t seen[2048]; /* hashes of the reported rows; 0 is a free entry */
  } unreadable;
};

/* Registers the labels that are known in advance, so that the metrics show their zeros. */
void count_init(void);
/* A scan that began at `began_us` has finished. */
void count_cycle(struct engine *, enum scanner_id, int64_t now, int64_t began_us);
void count_scanned(struct engine *, enum scanner_id, uint32_t processed, uint32_t errors);

#endif
