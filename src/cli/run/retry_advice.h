/*
 * The commands that the summary suggests for the failed lines that --retry-failed would reject.
 */
#ifndef CLI_RUN_RETRY_ADVICE_H
#define CLI_RUN_RETRY_ADVICE_H

#include "run.h"

struct retry_advice {
  bool needs_resume;    /* commands were printed, after which the file must be run again */
  bool has_plain_retry; /* --retry-failed has something to retry */
};

/* Examines the first `limit` failed lines. `option` and `url` end each command, and select the store. */
struct retry_advice run_advise_retries(const struct run *run, size_t limit, const char *option,
                                       const char *url);

#endif
