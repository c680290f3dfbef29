/*
 * Reads a user's crontab as schedules of one task. The input of each run is a script for `ff work TASK -- sh`.
 */
#ifndef CLI_SCHEDULE_CRONTAB_H
#define CLI_SCHEDULE_CRONTAB_H

#include "cli/run/file.h"

/* Whether the first line that is not blank or a comment can only be from a crontab. */
bool crontab_recognize(struct ff_str text);
/* Returns the schedules, allocated in the arena of the reader's file, and reports errors to the reader. Each is a copy
 * of `defaults` with its name, expression, zone and input filled in. */
struct ff_put_schedule_args *crontab_read(struct run_reader *reader,
                                          const struct ff_put_schedule_args *defaults,
                                          size_t *count);
/* Gives the lines of a named crontab the names of the stored schedules that they take over, and warns about schedules
 * of other files that duplicate a line. `source` is the crontab's name or path. Returns the exit code. */
int crontab_match_stored(struct cli *cli, struct arena *arena, struct ff_str source,
                         struct ff_put_schedule_args *lines, size_t count);

#endif
