/*
 * What the files of `ff schedule` share.
 */
#ifndef CLI_SCHEDULE_SCHEDULE_H
#define CLI_SCHEDULE_SCHEDULE_H

#include "cli/cli.h"

int cli_schedule_next(const struct cli *cli, const char *expression, const char *zone,
                      int64_t after_ms, int64_t count);
/* Brings the schedules of a store in line with those of a file. `options`: task, queue and zone of a crontab. */
int cli_schedule_apply(struct cli *cli, const char *file,
                       const struct ff_put_schedule_args *options);
/* Creates or replaces a schedule, and prints the outcome. */
int cli_schedule_put(struct cli *cli, const struct ff_put_schedule_args *args);
/* Deletes a schedule, and prints the outcome. */
int cli_schedule_delete(struct cli *cli, struct ff_str namespace_, const char *name);

#endif
