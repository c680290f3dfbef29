/*
 * The insides of the worker runtime, shared by src/worker/ only.
 *
 * Threads: the caller of ff_runtime_run renews leases and decides when it is over; one thread per job
 * claims, runs handlers and says how they ended. The lock guards what follows it in both structs; it
 * is never held during a call of the engine or of a handler.
 */
#ifndef WORKER_WORKER_H
#define WORKER_WORKER_H

#include "api/api.h"
#include "base/park.h"
#include "flowfabric/runtime.h"
#include "worker/task/state.h"

#include <pthread.h>
#include <stdatomic.h>

/* How an attempt ends, as the handler has it. */
enum job_end {
  JOB_RETURNED,
  JOB_FAILED,
  JOB_DELAYED,
  JOB_CHILDREN,
  JOB_CANCELLED,
  JOB_SUSPENDED, /* the lease has already been released */
  JOB_WAITING,   /* the run suspends when its handler has returned */
  JOB_RELEASED   /* the run returns to its queue */
};

struct ff_job {
  struct ff_runtime *runtime;
  pthread_t thread;
  uint32_t index;
  uint64_t claims;
  char request[64];     /* the id of the claim under way: repeated, it gives the first answer (OP-8) */
  struct ff_str *lanes; /* all of the runtime's, beginning at another one for each job */

  const struct ff_invocation *invocation; /* from the last claim; NULL = none */
  const struct ff_task *task;             /* its field */
  struct job_commands commands;

  enum job_end end;
  bool is_end_final;     /* the runtime has chosen `end`, so the handler can't change it */
  bool has_skipped_call; /* a step or wait followed the handler's own ending, so the run can't complete */
  struct buffer text;     /* the result, or why */
  bool has_result;
  struct ff_str category; /* points into category_text, or absent */
  char category_text[64];
  uint8_t failure_class;
  int64_t delay_until;

  ff_job_end_fn on_end; /* NULL = nobody wants to know */
  void *on_end_user;
  char encoding[64]; /* of the result */

  atomic_bool lost; /* the lease; set by whoever was told so */
  atomic_bool at_work; /* the handler: later a lease may be over because the engine has heard how it ended */
  /* Under the runtime's lock: the lease that the renewing thread keeps. */
  bool held;
  uint64_t generation; /* of the lease: an answer for an earlier one counts nothing */
  struct ff_handle handle;
  int64_t good_until_us; /* since boot: nobody else has it before, whatever becomes of renewals */
  struct job_steps *steps; /* of this pass; NULL = it has asked for none */
  int cancel_fd;         /* for handlers that poll; -1 = nobody has asked for it */
  bool cancelled;        /* that is why it is lost */
  _Atomic(char *) cancel_asked; /* why the execution is to end; NULL = it is not. Set once for a task, by any thread */
};

struct handler {
  char *kind; /* NULL: every other kind */
  ff_handler_fn fn;
  void *user;
};

struct ff_runtime {
  struct ff_engine *engine;
  struct ff_runtime_options options; /* texts and lists live in `arena` */
  struct arena arena;
  struct handler *handlers;
  uint32_t handler_count;
  bool has_plain_handlers; /* from ff_runtime_on */
  struct runtime_tasks tasks;
  struct ff_job *jobs; /* options.max_concurrent */

  struct park wake;        /* the renewing thread has something to decide */
  atomic_bool look;        /* leases may have ended with one that has: ask for all */
  atomic_bool stop;        /* asked for, by anybody */
  atomic_bool given_up;    /* handlers have had their time */
  _Atomic uint32_t drain_ms;
  _Atomic uint32_t busy; /* jobs that have a task */
  _Atomic int64_t strange_told_us; /* when a task without a handler was last told of; 0 = never */

  pthread_mutex_t lock;
  pthread_cond_t turn; /* who may look for work, or that it is over */
  bool looking;        /* one idle job waits for work in the engine, the others for their turn */
  uint64_t idle_us;    /* for exit_when_idle_ms; only the job that is looking uses it */
  bool over;           /* nothing new is begun */
  uint32_t at_work;    /* threads that have not ended */
  struct apart {       /* apart.c */
    pthread_cond_t over;
    const struct ff_job *job; /* nobody else begins, until then at most; NULL = none */
    int64_t until_us;
    uint32_t running; /* tasks that have begun */
  } apart;
  struct ff_error fatal; /* rc FF_OK = none */
};

/* False for a handler of ff_runtime_on. It has no failure handler, so it receives a cancellation request itself. It may
 * also call the low-level step operations, so its replays aren't compared with earlier invocations. */
static inline bool job_has_definition(const struct ff_job *job) {
  return job->runtime->tasks.count > 0;
}

/* ---- runtime.c ---- */
void runtime_log(const struct ff_runtime *r, enum ff_log_level level, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Ends everything because of an error that does not pass. */
void runtime_fail(struct ff_runtime *r, const struct ff_error *error);
void runtime_pause(int64_t ms);
/* Before the same call again: `ms`, or longer when the error says when to come back (N-11). */
void runtime_pause_after(const struct ff_error *, int64_t ms);
bool runtime_is_over(struct ff_runtime *r);
/* The store has not answered since then (monotonic), which is too long. */
bool runtime_is_out_of_patience(const struct ff_runtime *r, int64_t since_us);
void runtime_set_handler(struct ff_runtime *r, const char *kind, ff_handler_fn handler, void *user);
enum ff_rc runtime_reject_mixed_handlers(struct ff_error *error) MUST_USE;
/* Copies a list that ends with NULL. The list itself may be NULL. */
struct ff_strs runtime_copy_names(struct arena *arena, const char *const *names);
uint64_t runtime_liveness_ms(const struct ff_runtime *r);

/* ---- renew.c ---- */
#define CHECK_US 1000000 /* a handler hears so soon that its lease is lost */
/* RENEW extends all leases, the others only ask whether they still stand: those not heard of for a while, or all. */
enum renewal { RENEW, ASK_OLD, ASK_ALL };
/* One round; false = the store did not answer. */
bool runtime_renew(struct ff_runtime *r, enum renewal how);
/* The same for one job, on its own thread. */
void job_renew(struct ff_job *job);
/* Handlers have had their time, or one has lost its lease: wakes who polls. Call with the lock held. */
void job_tell_cancelled(struct ff_job *job);
/* A call of the job has found that its lease is lost. */
void job_lose_lease(struct ff_job *job);

/* ---- job.c ---- */
void *job_main(void *job);
/* Nothing that is said later counts, and the lease is not kept any more: the task has been given back. */
void job_let_go(struct ff_job *job);
/* False if the job already has a final ending. */
bool job_set_final_end(struct ff_job *job, enum job_end end);

/* ---- apart.c ---- */
void apart_init(struct ff_runtime *r);
/* The job has a task, which may want no neighbours. Call with the lock held. */
void apart_claimed(struct ff_job *job);
/* Before the handler, and when the engine has heard how it ended: the job may have the next task then. */
void apart_begin(struct ff_job *job);
void apart_end(struct ff_job *job);
/* Another job wants no neighbours: nothing is claimed. Call with the lock held. */
bool apart_from(const struct ff_runtime *r, const struct ff_job *job);
/* Sleeps until that may be over. Call with the lock held. */
void apart_wait(struct ff_runtime *r, pthread_cond_t *cond);

/* ---- step.c ---- */
/* What a call has said of cancel_asked; the next job_hold forgets it. */
void job_hear_cancel(struct ff_job *job, struct ff_str reason);
/* The handler has returned `code`: a step that failed for good says why. */
void job_end_steps(struct ff_job *job, int code);
void job_free_steps(struct ff_job *job);

/* ---- effect_key.c ---- */
#define EFFECT_KEY_LEN 32
/* The same for every try of a step. */
void effect_key_make(struct ff_str prefix, struct ff_str name, struct ff_str key,
                     char out[EFFECT_KEY_LEN + 1]);

/* ---- report.c ---- */
/* Whether the same call may help later. */
bool job_error_passes(const struct ff_error *error);
/* Says how the attempt ended. The job has the next task afterwards, or none. */
void job_report(struct ff_job *job);
/* The lease that is to be kept from now on, that of job->task; NULL = none. since_us: when the call
 * that gave it began. */
void job_hold(struct ff_job *job, int64_t since_us);
/* Begins another claim. */
struct ff_str job_next_request(struct ff_job *job);
void job_drop(struct ff_job *job);

#endif
