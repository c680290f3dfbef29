/*
 * Which executions a verb means: the filters shared by list, cancel, replay and priority, and the walk over their
 * pages.
 */
#ifndef CLI_INSPECT_SELECT_H
#define CLI_INSPECT_SELECT_H

#include "cli/cli.h"

enum {
  CLI_SELECT_LANE,
  CLI_SELECT_STATE,
  CLI_SELECT_KIND,
  CLI_SELECT_TAG,
  CLI_SELECT_RUN,
  CLI_SELECT_FLOW,
  CLI_SELECT_OLDER,
  CLI_SELECT_NEWER,
  CLI_SELECT_ENDED,
  CLI_SELECT_STATUS,
  CLI_SELECT_PARENT,
  CLI_SELECT_KEY,
  CLI_SELECT_ERROR_TYPE,
  CLI_SELECT_THROTTLED_BY,
  CLI_SELECT_WORKER,
  CLI_SELECT_DISMISSED,
  CLI_SELECT_SEARCH,
  CLI_SELECT_TASK_QUEUE,
  CLI_SELECT_OPTIONS
};
#define CLI_SELECT_ROWS                                                                        \
  [CLI_SELECT_LANE] = {"queue", 'l', "QUEUE", "filter by queue"},                              \
  [CLI_SELECT_STATE] = {"state", 's', "STATES", "filter by state (comma-separated)"},          \
  [CLI_SELECT_KIND] = {"task", 'k', "TASK", "filter by task"},                                 \
  [CLI_SELECT_TAG] = {"tag", 't', "KEY=VALUE", "filter by tag"},                               \
  [CLI_SELECT_STATUS] = {"status", 0, "STATUSES", "filter by status (comma-separated)"},       \
  [CLI_SELECT_PARENT] = {"parent", 0, "RUN", "children of RUN, or top-level runs with none"},  \
  [CLI_SELECT_KEY] = {"key", 0, "KEY", "filter by key"},                                       \
  [CLI_SELECT_ERROR_TYPE] = {"error-type", 0, "TYPE", "filter by the original error's type"},  \
  [CLI_SELECT_THROTTLED_BY] = {"throttled-by", 0, "LIMIT", "runs that this limit holds back"}, \
  [CLI_SELECT_WORKER] = {"worker", 0, "INSTANCE", "runs that this worker runs or has lost"},   \
  [CLI_SELECT_DISMISSED] = {"dismissed", 0, "yes|no", "only dismissed runs, or all others"},   \
  [CLI_SELECT_SEARCH] = {"search", 0, "TEXT", "a key or ID, its start, or words to find"},     \
  [CLI_SELECT_RUN] = {"run", 'r', "FILE", "filter by the job file given to `ff run`"},         \
  [CLI_SELECT_FLOW] = {"flow", 0, "FLOW", "filter by flow ID"},                                \
  [CLI_SELECT_OLDER] = {"older", 0, "AGE", "created at least AGE ago, such as 90s, 2h or 7d"}, \
  [CLI_SELECT_NEWER] = {"newer", 0, "AGE", "created at most AGE ago"},                         \
  [CLI_SELECT_TASK_QUEUE] = {"include-task-queue", 0, NULL, NULL},                             \
  [CLI_SELECT_ENDED] = {"ended", 0, "AGE", "finished at most AGE ago"}

/* Zero it with .args = FF_ARGS(query_executions). */
struct cli_selection {
  struct ff_query_executions_args args;
  unsigned given;             /* bit CLI_SELECT_x: this filter was given; each can be once */
  bool by_older, by_newer, by_ended;    /* the ages below count */
  int64_t older_ms, newer_ms, ended_ms; /* judged by the store's clock, not ours */
  int64_t patience_ms;        /* then it stops where it is; 0 = it looks at all there is */
  bool stopped;               /* it did */
  bool is_for_change;         /* ends although new runs keep arriving */
  char run[80];               /* the lane of a job file; its lines' own lanes begin with it and ':' */
  char key[260];
  const char *dismissed; /* the word that --dismissed adds to args.status, or NULL */
  const struct ff_run_details *details; /* with args.with_details: of the run that `each` is given */
};

int cli_select_option(struct cli *cli, struct cli_selection *selection, int option,
                      const char *value);
void cli_select_fini(struct cli_selection *selection);
/* Sets *lost if the run's status is not one that the filter selects any more. */
enum ff_rc cli_select_lost_status(struct cli *cli, const struct cli_selection *selection,
                                  const char *id, bool *lost, struct ff_error *error);
/* Whether one in this state (a FF_public_state value) is still what the filter means. */
bool cli_select_has_state(const struct cli_selection *selection, uint8_t public_state);
/* Whether --state and --status allow completed runs. */
bool cli_select_has_completed(const struct cli_selection *);
/* Calls each for up to `limit` executions, page by page, until it answers false. *next (may be NULL) receives the
 * cursor when there are more; free it. CLI_OK or the exit code after the error was printed. */
int cli_select(struct cli *cli, struct cli_selection *selection, int64_t limit,
               bool (*each)(void *user, const struct ff_execution *execution), void *user,
               char **next);

#endif
