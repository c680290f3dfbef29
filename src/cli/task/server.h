/*
 * Serves step requests (ff step) from the programs in a task's command.
 *
 * A command gets $FF_TASK, and the `ff` that runs it comes first in its $PATH. Only the runner holds the lease and
 * accesses the store. Each request connects to a socket that is private to this user, and is served by its own thread.
 */
#ifndef CLI_TASK_SERVER_H
#define CLI_TASK_SERVER_H

#include "cli/child/child.h"
#include "message.h"
#include "worker/concurrent_steps.h"

#include <pthread.h>

struct task_server {
  char folder[96]; /* also holds the results passed to other steps; "" = none */
  int failed;      /* errno if the setup failed */
  bool serves; /* this thread listens to the socket */
  int fd, stop_fd;
  pthread_t thread;
  pthread_mutex_t lock; /* guards the fields below, and the marked fields of tasks and calls */
  pthread_cond_t idle;  /* signaled when a call finishes */
  uint64_t last;        /* the latest task number */
  struct task *tasks;
  struct task_call *calls;
};

/* The first step that failed, was rejected or was killed without --may-fail. */
struct task_failure {
  int code;      /* its exit code; 0 = there is none */
  bool is_final; /* a retry of the command would fail in the same way */
  char name[FF_STEP_NAME_MAX + 1];
  char reason[600];
};

/* A task's command. This object exists from before the command starts until after it exits. */
struct task {
  struct task *next;
  struct task_server *server;
  struct ff_job *job;
  struct child *child;
  uint64_t number;
  pthread_mutex_t steps_lock; /* guards the job's steps, which are not thread-safe */
  /* Under the server's lock: */
  bool cut_step;    /* after the command was asked to stop, a step or wait ended without an outcome */
  struct task_failure failure;
  bool ended;       /* the command has exited */
  bool waits;       /* a call is deciding whether to end the invocation */
  char *question;   /* the pending question, or NULL; the caller frees it */
  atomic_bool given_back; /* released, so no step may start and the command must stop */
};

/* Creates the directory. Call before starting threads. */
void task_server_init(struct task_server *server);
/* Starts listening. If that fails, commands still run, and get the error when they make a request. */
void task_server_start(struct task_server *server);
void task_server_fini(struct task_server *server);

void task_begin(struct task *task, struct task_server *server, struct ff_job *job,
                struct child *child);
/* Adds the variables that the command needs for requests. Call before child_environment_inherit. */
void task_set_environment(const struct task *task, struct child_environment *environment);
/* Call after the command exits. On return, none of its requests is in progress. The task's fields stay valid. */
void task_end(struct task *task);

/* After task_end: applies the outcomes of the steps to the command's status from waitpid. */
struct task_verdict {
  int status;
  bool is_final;      /* retrying the command is pointless */
  const char *reason; /* set if a step has replaced a status of 0 */
};
struct task_verdict task_apply_steps(const struct task *task, int status);

/* ---- step.c ---- */

/* A failed step that another step encloses, or may have read from. */
struct task_dependency {
  int code;          /* its exit code; 0 = there is none */
  int64_t failed_at; /* monotonic ms; an input that ended earlier came from elsewhere */
  char name[FF_STEP_NAME_MAX + 1];
};

/* One connection. */
struct task_call {
  struct task_call *next;
  struct task_server *server;
  struct task *task; /* NULL until the client names its task */
  int fd;
  bool runs; /* the step is running or backing off; under the server's lock */
  bool reads_input; /* the same; the step may be part of a pipeline */
  struct task_dependency failed_dependency; /* under the server's lock */
  /* The requested step: */
  struct ff_step_run *step;
  char name[FF_STEP_NAME_MAX + 1];
  char within[64];                 /* the idempotency key of the enclosing step, or "" */
  int64_t input_pipe, output_pipe; /* from task_pipe_id */
  bool may_fail;
  int64_t retries;
};

/* Returns true if the requested step is unfinished. Otherwise, fills in the response. */
bool task_step_open(struct task_call *call, enum ff_step_kind kind,
                    const struct task_message *asked, struct task_message *answer);
/* Responds with the outcome of a finished step. */
void task_step_reply_saved(struct task_call *call, const struct task_message *asked,
                           struct task_message *answer);
/* Handle the messages for the start of a step, the end of its backoff and the end of an attempt. */
void task_step_begin(struct task_call *call, const struct task_message *asked,
                     struct task_message *answer);
void task_step_retry(struct task_call *call, struct task_message *answer);
void task_step_end(struct task_call *call, const struct task_message *asked,
                   struct task_message *answer);

/* ---- failure.c ---- */

/* Stops later steps and fails the run, unless the call's step may fail. */
void task_note_failure(const struct task_call *call, int code, bool is_final, const char *reason);
/* Responds that the call's step is invalid, which counts as its failure. */
void task_reject_step(const struct task_call *call, const char *why, struct task_message *answer);
/* Whether a new step or wait may start. If not, fills in the response. */
bool task_step_may_begin(const struct task_call *call, const struct task_message *asked,
                         struct task_message *answer);

/* Responds that the result isn't saved, and returns true, if the step depends on a failed step. */
bool task_reject_dependent_result(struct task_call *call, const struct task_message *asked,
                                  struct task_message *answer);

/* ---- dependents.c ---- */

/* Call when a step fails or can't start, before responding to it. */
void task_mark_dependents(const struct task_call *call, int code);
/* `input_ended_at`: when the last writer closed the step's input, in monotonic ms; 0 = not known. */
struct task_dependency task_find_failed_dependency(struct task_call *call, int64_t input_ended_at);
bool task_has_nested_step(const struct task_call *call);

/* ---- wait.c ---- */

/* Whether the request comes from the command of a running step. */
bool task_is_within_step(const struct task_call *call);
/* Waits until no other step of the task is running, and holds new ones back until task_end_wait.
 * False if the task is already over. `over`: the command may continue. */
bool task_begin_wait(struct task_call *call);
void task_end_wait(struct task_call *call, bool over, const char *question);

/* Responds to a step that waits for a time or a signal, or releases the task for the duration of the wait. */
void task_wait(struct task_call *call, const struct task_message *asked,
               struct task_message *answer);

#endif
