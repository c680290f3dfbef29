/*
 * What programs in the command of a task may ask of the runner that has started it: steps that run once (ff step).
 *
 * A command finds $FF_TASK and, first in its $PATH, the `ff` that runs it. The runner alone has the lease and the
 * store. Each question is a connection to a socket of this user, with a thread of its own here.
 */
#ifndef CLI_TASK_SERVER_H
#define CLI_TASK_SERVER_H

#include "cli/child/child.h"
#include "message.h"

#include <pthread.h>

struct task_server {
  char folder[96]; /* of this runner, for results that are handed on, too; "" = there is none */
  int failed;      /* errno of what is missing */
  bool serves; /* this thread listens to the socket */
  int fd, stop_fd;
  pthread_t thread;
  pthread_mutex_t lock; /* guards what follows, and the tasks and calls themselves where they say so */
  pthread_cond_t idle;  /* a call is over */
  uint64_t last;        /* number of a task */
  struct task *tasks;
  struct task_call *calls;
};

/* A step that was begun in this pass. */
struct task_step {
  struct task_step *next;
  char *name, *key;
};

/* The command of a task, from before its start until after its end. */
struct task {
  struct task *next;
  struct task_server *server;
  struct ff_job *job;
  const struct child *child;
  uint64_t number;
  pthread_mutex_t reading; /* the steps of the job, which are for one thread at a time */
  uint32_t step_count;     /* under `reading`; 0 until this pass has begun a new step */
  /* Under the server's lock: */
  struct task_step *steps;
  uint64_t saved;   /* so many steps of the execution were kept with the last one that is over */
  bool failed[256]; /* exit codes of steps that have failed for good */
  bool lost_step;   /* the process of a step ended before its result was saved */
  bool ended;       /* the command */
  bool waits;       /* the engine is being asked whether the task has to wait */
  char *question;   /* that people are asked meanwhile; NULL = none. Free it */
  atomic_bool given_back; /* it has: nothing more is begun, and the command is to end */
};

/* Makes the folder. Before there are threads. */
void task_server_init(struct task_server *server);
/* Begins to listen. When that fails commands run all the same, and are told why when they ask. */
void task_server_start(struct task_server *server);
void task_server_fini(struct task_server *server);

void task_begin(struct task *task, struct task_server *server, struct ff_job *job,
                const struct child *child);
/* Adds what the command needs to ask; before child_environment_inherit. */
void task_set_environment(const struct task *task, struct child_environment *environment);
/* The command has ended; nothing it has asked for is under way afterwards. The members stay. */
void task_end(struct task *task);
/* Whether one of its steps has failed for good with this exit code, so that there is no use in running it again. */
bool task_has_failed(const struct task *task, int code);
/* After task_end: a warning if the command exited by itself and a step was killed, or NULL. */
const char *task_lost_step_warning(const struct task *task);

/* ---- step.c ---- */

/* One connection. */
struct task_call {
  struct task_call *next;
  struct task_server *server;
  struct task *task; /* NULL until it has said which */
  int fd;
  bool runs; /* the step, or waits for its next try; under the server's lock */
  /* Of the step that it is about: */
  struct ff_str name, key;
  char effect_key[FF_EFFECT_KEY_SIZE]; /* set before it runs */
  uint32_t generation, tries;
  int64_t retries;
  uint64_t behind;
  int64_t began_at; /* monotonic ms */
};

void task_step_free(struct task_step *step);
/* Whether there is anything left to do of the step that is asked about; else it is answered. */
bool task_step_take_up(struct task_call *call, const struct task_message *asked,
                       struct task_message *answer);
/* Whether something new may begin; else the answer says that the execution is to end. */
bool task_step_may_begin(const struct task_call *call, const struct task_message *asked,
                         struct task_message *answer);
/* The same again, for a step that was taken up. */
bool task_step_is_over(struct task_call *call, struct task_message *answer);
/* Answers a message: of a step that begins, and of how it has ended. */
void task_step_begin(struct task_call *call, const struct task_message *asked,
                     struct task_message *answer);
void task_step_end(struct task_call *call, const struct task_message *asked,
                   struct task_message *answer);

/* ---- wait.c ---- */

/* Waits until no other step of the task is running, and holds new ones back until task_end_wait.
 * False if the task is already over. `over`: the command may continue. */
bool task_begin_wait(struct task_call *call);
void task_end_wait(struct task_call *call, bool over, const char *question);

/* Answers a step that waits for a time or a signal, unless the task has to be given back for it. */
void task_wait(struct task_call *call, const struct task_message *asked,
               struct task_message *answer);

#endif
