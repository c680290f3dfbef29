/*
 * The scanners of base/scanners.def, and their intervals. A scanner is a name under which operators see and
 * configure background work.
 *
 * The intervals are constant once the store is open, so any thread may read them without a lock.
 */
#ifndef ENGINE_COMMON_INTERVAL_H
#define ENGINE_COMMON_INTERVAL_H

#include "base/scanners.def"
#include "engine/common/base.h"

/* How often to poll for changes that no hint reports, so that they are found within 2 seconds. */
#define POLL_MS 1000
#define POLL_READING_MS 250 /* the same with mode=ro, which gets no hints */

enum scanner_id {
#define X(id, ...) SCANNER_##id,
  SCANNERS(X)
#undef X
      SCANNER_COUNT
};
/* A set of scanners has a bit for each. */
#define SCANNER_BIT(id) (1u << (id))
#define SCANNERS_DUE (SCANNER_BIT(SCANNER_SIBLINGS + 1) - 1) /* these share one scan */
#define SCANNERS_CASCADE (SCANNER_BIT(SCANNER_DEPENDENCIES) | SCANNER_BIT(SCANNER_SIBLINGS))
#define SCANNERS_SWEEP                                                                     \
  (SCANNER_BIT(SCANNER_DEDUP) | SCANNER_BIT(SCANNER_OUTBOX) | SCANNER_BIT(SCANNER_WORKERS) | \
   SCANNER_BIT(SCANNER_PURGE))

extern const struct scanner_info {
  const char *name, *variable;
  int64_t interval_ms; /* the default */
} scanner_infos[SCANNER_COUNT];

/* Reads the environment variables into due_times.intervals_ms and due_times.scanning. */
enum ff_rc intervals_read(struct engine *, struct ff_error *) MUST_USE;
void intervals_warn(const struct engine *);
/* The default interval if the scanner is disabled, because it is also the delay before a retry. */
int64_t interval_ms(const struct engine *, enum scanner_id);
/* The shortest interval among the enabled scanners of the set. */
int64_t interval_shortest_ms(const struct engine *, uint32_t scanners, int64_t otherwise);

#define SWEEP_BATCH 1000 /* the most records of one kind that a sweep deletes */
#define SWEEP_MS 60000 /* the interval if all sweeps are disabled */

#endif
