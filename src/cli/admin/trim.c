/*
 * Splits a large trim_retention into calls: see trim.h. Short calls stay within the timeouts of proxies, and an
 * interrupted command leaves nothing running on the server.
 */
#include "trim.h"

enum { BATCH_MAX = 1000 }; /* the operation's limit */

enum ff_rc cli_trim_in_batches(struct cli *cli, const struct ff_trim_retention_args *args,
                               struct ff_trim_retention_result *total, struct ff_error *error) {
  struct ff_trim_retention_args batch = *args;
  batch.size = FF_SIZES(trim_retention); /* ff call states only the size of the arguments */
  *total = (struct ff_trim_retention_result){.outcome = FF_outcome_ok};
  for (int short_batches = 0;;) {
    struct ff_trim_retention_result deleted;
    uint32_t left = args->batch_size - total->count;
    batch.batch_size = left < BATCH_MAX ? left : BATCH_MAX;
    enum ff_rc rc = ff_trim_retention(cli->engine, &batch, &deleted, error);
    if (rc != FF_OK) return rc;
    uint32_t count = deleted.count;
    ff_clear(&deleted);
    /* Deleting a failure handler or a parent can release a run that the same call has skipped, so one more
     * call follows a short batch. Further calls would only chase the runs that are finishing now. */
    short_batches += count < batch.batch_size;
    bool is_done = short_batches == 2 || args->batch_size <= BATCH_MAX || count >= left;
    bool is_milestone = total->count % CLI_PROGRESS_RUNS + count >= CLI_PROGRESS_RUNS;
    total->count += count;
    if (is_done) return FF_OK;
    if (is_milestone) cli_note(cli, "ff: note: %u deleted so far", total->count);
  }
}
