/*
 * The insides of `ff run` and `ff flow run`: one run, its lines and its workers. Shared by run*.c only. The steps of a
 * flow are lines here.
 *
 * Locks: run.lock guards the counters and every line's state. It is never held during an engine call, a fork or a wait.
 * Only the thread that runs a line touches its process.
 */
#ifndef CLI_RUN_RUN_H
#define CLI_RUN_RUN_H

#include "cli/args.h"
#include "runner.h"
#include "cli/output/out.h"
#include "file.h"
#include "interpreter.h"

#include <pthread.h>
#include <stdatomic.h>
#include <sys/types.h>

enum {
  RUN_WORKERS_MAX = GUARD_GROUPS_MAX,
  RUN_OUTPUT_MAX = 64 * 1024, /* of a command's output the last so many bytes are kept */
  RUN_FRAMES_KEPT = 10000,    /* frames of an attempt's output */
  RUN_READ_MAX = 16384,       /* bytes of output that are read at once */
  RUN_RESULT_MAX = 1024 * 1024, /* of a step's standard output; a longer one is not handed on */
  RUN_REASON_MAX = 4096,      /* bytes of a failure reason */
  RUN_RETRIES = 2,            /* unless --retries or the line says otherwise */
  RUN_SCOUT_MS = 50           /* how long the one idle worker that looks for work waits for it */
};
#define RUN_CUT "output-cut" /* the encoding of a step's result that is not all of it */
#define RUN_EXPIRED "output-expired" /* and of one that retention has deleted */
#define RUN_KEEP_MS (30LL * 86400000) /* the retention of output, and of runs that did not complete */

/* SKIPPED: a step that did not run because of how others ended. */
enum run_state { RUN_WAITING, RUN_RUNNING, RUN_DONE, RUN_FAILED, RUN_SKIPPED, RUN_FORGOTTEN };

/* One line of the file in this run. */
struct run_line {
  const struct run_job *job;
  struct ff_id id;
  uint8_t state;  /* enum run_state */
  bool before;    /* it had ended before this run began */
  bool duplicate; /* it was submitted before this run */
  bool asks;      /* a step that waits for people */
  bool is_kept;   /* a step that has a result from the previous version of its file */
  bool lost_race; /* a step that was cancelled because other steps were enough */
  bool unmatched; /* it needs a capability this run does not have */
  bool is_log_truncated; /* some output of an attempt is missing from its log */
  uint32_t attempts;
  char *how;  /* of a failed one: "exit 3" */
  char *last; /* of a failed one: its last output line */
};

struct run_counts {
  size_t total, done, failed, skipped, done_before, failed_before, skipped_before, forgotten,
      running, retried, unmatched, left, asking;
};

/* The streaming of the output of the command under way. */
struct run_stream {
  size_t sent;     /* bytes of its output */
  int64_t sent_at; /* monotonic ms */
  bool over;       /* refused */
  bool is_failing; /* the last frame could not be stored */
  bool has_gap;    /* some output was skipped */
  size_t frame_count;
};

struct run {
  struct cli *cli;
  struct run_file file;
  struct run_line *lines;
  uint32_t *ids; /* hash table of line indexes + 1 by execution id */
  size_t ids_size;
  unsigned worker_count;
  const struct flow_plan *plan; /* NULL: lines */
  const char *flow_key;         /* what tells runs of the same flow file apart; NULL: nothing */
  char flow_id[37];
  int64_t lease_ms;
  int32_t retries;
  bool retry_failed;
  bool console;
  struct interpreter shell;
  struct ff_str *capabilities;
  size_t capability_count;
  char instance[200];
  struct guard guard;
  struct runner runner;

  pthread_mutex_t lock;
  pthread_cond_t idle; /* a worker that waits for a line another one still ends */
  struct run_counts counts;
  int code;            /* not CLI_OK: the store failed, this is the exit code */
  size_t leftovers;    /* executions of lines that are no longer in the file */
  int64_t started;     /* monotonic ms */
  int64_t since_ms;    /* the store's clock before the first line was submitted */
  int64_t parked_until; /* when the last run that was released as unknown is due */
  bool shown;          /* a progress bar is on the terminal's last line */
  struct run_counts said; /* by the last progress line of a flow */
};

/* ---- run.c ---- */
struct flow_plan;
enum run_option {
  RUN_JOBS,
  RUN_RETRY_FAILED,
  RUN_LEASE,
  RUN_RETRIES_OPTION,
  RUN_CAPABILITY,
  RUN_CONSOLE,
  RUN_SHELL,
  RUN_OPTION_COUNT
};
/* A run before its options. */
struct run run_new(struct cli *cli);
int run_take_option(struct run *run, enum run_option option, const char *value);
/* Runs what the file has, once it was read without errors; answers the exit code. */
int run_start(struct run *run);
void run_fini(struct run *run);

/* Where a line goes: lines by execution id; NULL when the file has no such line. */
struct run_line *run_find(struct run *run, const char *execution_id);
/* Ends the run because of a store failure: prints it once. */
void run_fatal(struct run *run, const struct ff_error *error);
/* Commands are told to end, again: killed; lines under way are given back. Answers how often it was called before. */
int run_end(struct run *run);
/* Acts on signals that wait, without waiting for one. Main thread only. */
void run_poll_signals(struct run *run);
/* Changes a line's state and the counters. how and last may be NULL; both are copied. Call with run->lock held. */
void run_settle(struct run *run, struct run_line *line, enum run_state state, const char *how,
                const char *last);
/* Makes a finished line wait again, because its run is being retried. Call with run->lock held. */
void run_reopen(struct run *run, struct run_line *line);
/* Settles a line by what the engine says of its execution. Call with run->lock held. */
void run_settle_as(struct run *run, struct run_line *line, const struct ff_execution *execution);

/* ---- store.c: submitting, and going on from an earlier run ---- */
int run_read_clock(struct run *run);
int run_submit(struct run *run);
/* The policy of an execution that is this line. */
struct ff_str run_policy(const struct run *run, const struct run_job *job, struct arena *arena);
/* The line has its id: run_find finds it. */
void run_remember(struct run *run, uint32_t index);
int run_resume(struct run *run);
/* Asks the engine about every line that has not ended: something else may have ended it. */
void run_reconcile(struct run *run);
bool run_worker_is_dead(const struct run *run, struct ff_str instance);
bool run_is_held_as_removed(const struct ff_execution *execution);

/* ---- walk.c ---- */
/* `key` is absent unless the query has with_details and the server supports it. */
typedef void run_visitor(void *user, const struct ff_execution *execution, struct ff_str key);
/* Visits the runs in the file's queues that match the query. Returns an exit code. */
int run_walk(struct run *run, struct ff_query_executions_args *args, run_visitor *each, void *user);
int run_walk_queue(struct run *run, struct ff_str queue, struct ff_query_executions_args *args,
                   run_visitor *each, void *user);
/* The value of a tag, which is absent if there is no such tag. */
struct ff_str run_tag(struct ff_pairs tags, const char *key);

/* ---- match.c ---- */
/* Gives each line that has a stored run its ID. Such a line must not be submitted. Returns an exit code. */
int run_match_lines(struct run *run);

/* ---- attempt.c ---- */
enum run_end {
  RUN_EXITED,
  RUN_TIMED_OUT,
  RUN_LOST,
  RUN_STOPPED,
  RUN_GIVEN_BACK,  /* one of its steps waits for something */
  RUN_NOT_STARTED, /* for now */
  RUN_IMPOSSIBLE,  /* to start */
  RUN_DENIED
};
struct run_outcome {
  enum run_end end;
  int status; /* of waitpid; errno of what did not start */
  bool final; /* a step of the command has failed for good, and it has ended so */
};
/* How a command ended, for people, for the engine's category, and as a failure class. */
struct verdict {
  char how[64], category[32];
  enum ff_failure_class class_;
};
/* One attempt of a line, from its claim until the engine has heard how it ended. */
struct run_attempt {
  struct run *run;
  struct run_line *line;
  struct ff_job *job;
  struct run_outcome outcome;
  struct verdict verdict; /* of a failure */
  char last[512];         /* the last line of its output, then */
  char *output;           /* RUN_OUTPUT_MAX bytes, a ring */
  size_t output_total;
  char *result; /* a step's standard output alone, while it fits RUN_RESULT_MAX */
  size_t result_total, result_capacity;
  struct run_stream stream;
  char *question; /* that a step waits for the answer to; NULL = none */
};
/* The handler of the runtime; user: the run. */
int run_handle(struct ff_job *job, void *run);
struct verdict run_judge(const struct run_line *line, struct run_outcome outcome);
/* Is there no use in running a command again that ended with this exit status? */
bool run_exit_is_final(int status);
/* The last line of an output that is not empty, without control characters. */
void run_last_line(const char *output, size_t size, char out[512]);

/* ---- child.c: one command ---- */
/* Runs the command of a task to its end, whatever ends it; its output is in attempt->output. results: the folder of
 * what other steps have put out, or "". */
struct run_outcome run_command(struct run_attempt *attempt, const char *results);
/* The kept output as one piece; a marker in front when some was cut. Free it. */
char *run_output(const struct run_attempt *attempt, size_t *size);
/* What is stored as the result of a line: its output, or a step's standard output. Free it. */
char *run_result(const struct run_attempt *attempt, size_t *size, const char **encoding);
/* As if a command had put this out. */
void run_output_set(struct run_attempt *attempt, const char *text);

/* ---- frames.c: the output as frames while the command runs ---- */
void run_frames_begin(struct run_attempt *attempt);
/* When the next frame is due, monotonic ms; INT64_MAX = there is nothing to send. */
int64_t run_frames_due(const struct run_attempt *attempt);
/* last: the output has ended, everything goes. */
void run_frames_send(struct run_attempt *attempt, bool last);
/* Call after each read. Sends a frame early if the next read could overflow it. */
void run_frames_send_if_full(struct run_attempt *attempt);
bool run_frames_are_truncated(const struct run_attempt *attempt);

/* ---- show.c: everything people see; never call with run->lock held ---- */
void run_show_progress(struct run *run, bool last);
void run_show_event(struct run *run, const struct run_line *line, const char *format, ...)
    CLI_PRINTF(3, 4);
int run_show_summary(struct run *run);

static inline bool run_has_capability(const struct run *run, struct ff_str token) {
  for (size_t i = 0; i < run->capability_count; i++)
    if (text_equal(run->capabilities[i], token)) return true;
  return false;
}

#endif
