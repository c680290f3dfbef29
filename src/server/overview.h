/*
 * The data of /v1/overview and /v1/changes (doc/reference/http.md). One thread reads the store for all clients, at
 * most once a second while a client is waiting, and once a minute during a backlog.
 *
 *   overview.c            the thread, its waiters and the responses
 *   overview_read.c       store reads: runs that need attention, and the newest runs
 *   overview_lanes.c      lanes, with finished attempts and waiting times for each minute of the last hour
 *   overview_incidents.c  runs that need attention, by cause, and the backlog
 *   overview_failures.c   the failures of the last hour, counted in pages
 *   overview_trends.c     the recent sizes of each backlog, and its time to drain
 */
#ifndef SERVER_OVERVIEW_H
#define SERVER_OVERVIEW_H

#include "base/metrics.h"
#include "flowfabric/operate.h"
#include "op/tx/vec.h"
#include "server/impl.h"

/* ---- overview_lanes.c ---- */

#define CURVE_MINUTES 60
struct lane_curves {
  int64_t minute;                             /* of the last column, counted from boot */
  uint64_t ended[METRIC_NAMES];               /* attempts finished before that minute */
  /* Ring buffers. Column `minute % CURVE_MINUTES` is the current minute. */
  uint32_t past[METRIC_NAMES][CURVE_MINUTES];      /* attempts finished in the minute */
  uint32_t waited_ms[METRIC_NAMES][CURVE_MINUTES]; /* longest wait of those started in it */
};
void curves_begin(struct lane_curves *, int64_t now_ms);
void curves_advance(struct lane_curves *, int64_t now_ms);

struct overview_parts;
/* Appends the lists `lanes` and `lanes_without_worker` to their buffers, without brackets. `ages` includes the
 * oldest run's waiting time, which changes on every refresh. */
void lanes_write(const struct lane_curves *, const struct overview_parts *, bool ages,
                 struct buffer *lanes, struct buffer *without);
/* Whether the gauges showed enough waiting runs at their last refresh to follow their trend. */
bool lanes_have_backlog(void);

/* ---- overview_trends.c ---- */

struct backlog_trends;
/* Records a count of the unfinished runs. Allocates *trends on the first call. */
void trends_add(struct backlog_trends **trends, struct ff_run_groups, int64_t now_ms);
void trends_free(struct backlog_trends *);
/* Appends an item to `incidents` for each backlog that keeps growing. */
void trends_write_incidents(const struct backlog_trends *, struct buffer *);
/* Appends the field `trends`. Without `ages`, it omits what changes with time alone. */
void trends_write(const struct backlog_trends *, bool ages, struct buffer *);

/* ---- overview_read.c ---- */

struct skipped_schedule;
struct overview_parts {
  const struct backend *backend;
  const struct caller *caller; /* whose limits apply; NULL for all unlimited callers */
  struct ff_error error; /* set if the last refresh failed */
  struct buffer failed, approvals, full, schedules, newest; /* lists without brackets */
  uint32_t approvals_count;                                 /* `approvals` lists only the first */
  bool more_failed, more_approvals;                         /* the counts are incomplete */
  bool more_budgets; /* some budgets or quotas were not examined */
  VEC(struct ff_pair) labels; /* of the limits with hashed keys that hold runs */
  struct arena labels_arena;
  struct failure_counts *failures; /* NULL until they were read */
  struct skipped_schedule *skipped;
  size_t skipped_count;
  struct incident_sources *incidents; /* NULL until they were read */
  struct backlog_trends *trends;      /* the same */
  int64_t incidents_at;               /* when they are read again */
  int64_t rare_at;   /* when to reread data that rarely changes */
  int64_t failed_at; /* when to reread the failures */
  bool known;        /* everything was read at least once */
};
void parts_init(struct overview_parts *, const struct backend *);
void parts_fini(struct overview_parts *);
/* False: the store cannot be read; what was known stays. `failed` can take 20,000 rows, so it is read on request. */
bool parts_read(struct overview_parts *, int64_t now_ms, bool with_failed) MUST_USE;
/* Calls an operation and waits for it. On failure, the error is in the parts. */
bool parts_call(struct overview_parts *, const char *op, const void *args, void *result) MUST_USE;

/* ---- overview_failures.c ---- */

/* Continues to count the failures since that time that aren't dismissed. */
bool failures_read(struct overview_parts *, int64_t since_ms) MUST_USE;
/* The groups stay valid until the next read. *more: there may be further causes. */
struct ff_run_groups failures_of(const struct failure_counts *, uint8_t status, bool *more);
void failures_free(struct failure_counts *);

/* ---- overview_incidents.c ---- */

bool incidents_read(struct overview_parts *, int64_t now_ms) MUST_USE;
void incidents_fini(struct overview_parts *);
/* Appends the fields `incidents`, `backlog` and `partial`. */
void incidents_write(const struct overview_parts *, bool ages, struct buffer *);
bool incidents_queue_lacks_worker(const struct overview_parts *, struct ff_str queue);

#endif
