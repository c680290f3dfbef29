/*
 * What the commands that change runs have in common: selecting runs by ID or filter, asking for confirmation, making
 * the calls concurrently, and printing the outcomes in order.
 */
#ifndef CLI_CONTROL_CHANGE_H
#define CLI_CONTROL_CHANGE_H

#include "base/base.h"
#include "cli/args.h"
#include "cli/inspect/select.h"
#include "cli/output/out.h"
#include "spool.h"

#include <pthread.h>
#include <stdatomic.h>

/* OWN is the first of a command's own options. */
enum { STDIN = CLI_SELECT_OPTIONS, DRY_RUN, OWN };
#define TARGET_ROWS \
  CLI_SELECT_ROWS, \
  [STDIN] = {"stdin", 0, NULL, "read run IDs, or `ff list -o jsonl`, from standard input"}
#define CHANGE_ROWS                                                                 \
  TARGET_ROWS, [DRY_RUN] = {"dry-run", 0, NULL, "list the matching runs without changing them"}

#define BULK_NOTES                                                                    \
  "\n\nFILTER is one or more of the options from --queue to --search. A run must match\n" \
  "all of them. If you give a filter or more than one run, ff asks you to\n"            \
  "confirm. Pass --yes to skip the question; without a terminal it is required."

enum { CALLERS_MAX = 64 }; /* concurrent calls share a commit and a round trip */

struct change {
  struct cli *cli;
  const char *action; /* such as "cancel", for the confirmation; NULL = the command's name */
  const char *done;   /* such as "cancelled" */
  enum ff_code moot;  /* the error with which a filter skips a run */
  const char *why;    /* explains that error */
  const char *reason;
  const char *waits_for; /* a word of FF_WORD_blocking_reason */
  char by[256];          /* the user's name, for the run's history */
  bool ask;
  bool checks_outcome; /* `apply` calls cli_change_finished_at */
  bool checks_pause;   /* `apply` reads named_at, which a filter then sets too */
  bool previews; /* `apply` handles a dry run itself */
  int32_t priority;
  enum ff_rc (*apply)(struct change *, size_t index, struct ff_error *);

  /* The command's own data, and optional callbacks in the order of their calls. */
  void *own;
  int (*take_option)(struct change *, const char *name, const char *value); /* except --reason */
  int (*check_options)(struct change *);
  void (*count_selected)(struct change *, const struct ff_execution *); /* for a filter's runs */
  void (*describe_selection)(const struct change *, struct buffer *); /* extends the question */
  void (*before_applying)(struct change *);
  void (*add_second_pass)(struct change *); /* may call cli_change_repeat */
  void (*print_summary)(const struct change *);

  struct cli_selection selection;
  bool from_stdin, dry_run;
  struct cli_spool ids; /* of struct ff_id; a second pass appends to the selected runs */
  size_t count;         /* of the selected runs */
  struct cli_spool names;       /* the IDs and keys that the user gave */
  struct cli_spool seen;        /* of struct seen_run, for each ID */
  int64_t named_at;             /* the store's time when the user gave the IDs; 0 = unknown */
  struct ff_id current[CALLERS_MAX]; /* the runs that are being changed, by index modulo CALLERS_MAX */
  size_t changed, passed, moved;
  size_t spared_handlers; /* failure handlers and their descendants that the filter of `ff cancel` matched */
  struct ff_id last_parent; /* siblings are usually listed together, so they share one read of their ancestors */
  bool last_parent_is_in_handler;
  atomic_size_t unchanged; /* runs that `apply` skipped without an error */
  int code;                /* the exit status of the first failure */
  pthread_mutex_t lock;
  pthread_cond_t turns[CALLERS_MAX];
  size_t next, turn; /* the indexes of the next run to change, and of the next to print */
  bool stopped;      /* the store is unreachable */
  struct cli_list list;
  bool listing; /* the list has begun */
};

/* Parses the arguments and runs the command. A filter without --state or --status selects `states`. */
int cli_change_run(struct change *, const char *states, int argc, char **argv);
bool cli_is_handler_task(struct ff_str task);
/* The ID of the run for which `apply` was called. */
const char *cli_change_id(const struct change *, size_t index);
/* The latest time at which the run can have finished if it is still as the user saw it. 0 = unknown. */
int64_t cli_change_finished_at(const struct change *, size_t index);
/* The same for the run's last change of state. */
int64_t cli_change_last_transition_at(const struct change *, size_t index);
/* Calls `apply` again, under a new index, for a run that it left unchanged. */
void cli_change_repeat(struct change *, size_t index);
/* Waits for the runs before this index. Afterwards, `apply` may print and change shared data. */
void cli_change_await_turn(struct change *, size_t index);
/* Waits likewise, and prints the run's ID with the text `now`, or the operation's result as JSON. */
void cli_change_print(struct change *, const char *operation, size_t index, const char *now,
                      const void *result);

#endif
