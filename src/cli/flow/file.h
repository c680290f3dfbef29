/*
 * A flow file: steps, what they need, and how often each runs. Everything is checked before anything is submitted.
 */
#ifndef CLI_FLOW_FILE_H
#define CLI_FLOW_FILE_H

#include "cli/run/file.h"

enum {
  FLOW_FILE_MAX = 1024 * 1024,         /* bytes of a flow file */
  FLOW_MEMBERS_MAX = 1000,             /* steps after their matrices are multiplied */
  FLOW_EDGES_MAX = 5000,               /* pairs of them that wait for one another */
  FLOW_COMMANDS_MAX = 6 * 1024 * 1024, /* bytes of their commands together */
  FLOW_NAME_MAX = 60                   /* bytes of a step's name */
};

struct flow_need {
  struct ff_str name;
  size_t offset;
  const struct flow_step *step;
};

struct flow_step {
  struct ff_str name;
  size_t offset;
  struct ff_str run, approve; /* one of both */
  int32_t approvals;          /* how many people */
  struct ff_pairs env;
  struct run_job job; /* what all its members have: lane, retries, timeout … */
  const struct json *matrix;

  struct flow_need *needs;
  size_t need_count, needs_offset;
  enum { FLOW_ALL_OF, FLOW_ANY_OF, FLOW_QUORUM } policy;
  int32_t quorum;
  bool cancel_rest; /* those no longer needed */

  size_t first, count; /* its members: run_file.jobs[first …] */
  uint8_t mark;        /* of the search for cycles */
};

struct flow_plan {
  struct ff_str name;
  struct ff_pairs env;
  struct flow_step *steps;
  size_t step_count;
};

/* How many runs of the steps that it needs must complete before it starts. */
static inline size_t flow_needed_count(const struct flow_step *step) {
  size_t all = 0;
  for (size_t i = 0; i < step->need_count; i++) all += step->needs[i].step->count;
  return step->policy == FLOW_ANY_OF ? 1 : step->policy == FLOW_QUORUM ? (size_t)step->quorum : all;
}

/* Reads and checks the whole file: file->jobs become the members of the flow. As run_file_load. `key` as
 * below: flows that are to run beside each other share no lane. */
int flow_file_load(struct cli *cli, const char *name, const char *key, struct run_file *file,
                   struct flow_plan *plan);
/* The same for file->data, which is JSON or YAML; what is wrong is counted in the reader. */
void flow_file_read(struct run_reader *reader, bool json, struct flow_plan *plan);

/* The id of the flow: of this content at this path, under this key (NULL: none). */
void flow_file_id(const struct run_file *file, const char *key, char out[37]);

#endif
