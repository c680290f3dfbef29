/*
 * `ff work`: one command for one task, and what it says on the way.
 */
#ifndef CLI_WORK_WORK_H
#define CLI_WORK_WORK_H

#include "cli/run/runner.h"

struct work {
  struct cli *cli;
  char **command; /* ended by NULL; no shell */
  bool raw;       /* pass the command's standard error to a terminal unfiltered */
  struct guard guard;
  struct runner runner;
};

/* What the command of one task has said on descriptor 3. */
struct work_reports {
  struct cli *cli;
  struct ff_job *job;
  unsigned charges; /* reports of usage */
  bool warned;      /* a limit was passed and it was said */
  char breach[300]; /* the hard limit it has come to; empty = none */
};
/* Acts on one line. */
void work_report(struct work_reports *reports, const char *line, size_t len);

/* A handler of the worker runtime: user is the struct work. */
int work_handle(struct ff_job *job, void *user);

#endif
