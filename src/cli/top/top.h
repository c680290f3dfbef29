/*
 * The insides of `ff top`: what is known of a store, and how it is shown.
 */
#ifndef CLI_TOP_TOP_H
#define CLI_TOP_TOP_H

#include "cli/cli.h"

enum { TOP_FAILURES = 10 };

struct top_lane {
  char name[65];
  uint8_t state; /* enum ff_lane_state */
  size_t counts[FF_run_status_COUNT];
  size_t ended; /* since the last look */
};

struct top_worker {
  char instance[257];
  char lanes[257];  /* a,b */
  int64_t heard_ms; /* 0 = it is not registered */
  size_t running;
};

struct top_failure {
  struct ff_id id;
  int64_t at;
  char lane[65], kind[65], reason[257];
};
/* The newest first. */
struct top_failures {
  struct top_failure items[TOP_FAILURES];
  size_t count;
};

struct top {
  struct cli *cli;
  struct ff_error error; /* of a look that failed */
  int64_t at;            /* the store's clock at this look, ms */

  struct top_lane *lanes;
  struct top_worker *workers;
  size_t lane_count, lane_room, worker_count, worker_room;
  bool lanes_by_name; /* they are in that order; top_lane */
  struct top_failures failures;
  size_t unfinished;
  bool is_lower_bound[FF_run_status_COUNT];
  bool has_lower_bounds;

  unsigned char *cursor; /* behind the last event of the last look */
  size_t cursor_size;
  int64_t ended_at, span_ms; /* monotonic ms of that look; `ended` is of so long */
};

/* Makes them when they are new. */
struct top_lane *top_lane(struct top *top, struct ff_str name);
struct top_worker *top_worker(struct top *top, struct ff_str instance);

/* Each answers false when the store cannot be read: top->error says why. */
bool top_look(struct top *top);       /* lanes, workers, what has ended since the last look */
bool top_count(struct top *top);      /* unfinished runs, and the latest failures */
void top_fini(struct top *top);

/* On standard output. rows: of the terminal, 0 = show everything. */
void top_show(struct top *top, size_t rows);
void top_show_json(struct top *top);

#endif
