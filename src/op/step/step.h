/*
 * Helpers for the operations on steps (flowfabric/step.h).
 */
#ifndef OP_STEP_STEP_H
#define OP_STEP_STEP_H

#include "op/execution/execution.h"

#include "flowfabric/step.h"

enum {
  STEP_NAME_MAX_BYTES = FF_STEP_NAME_MAX,
  STEP_KEY_MAX_BYTES = FF_STEP_KEY_MAX,
  STEPS_MAX = FF_STEPS_MAX
};
#define STEP_BYTES_MAX (64u << 20) /* results of all steps of an execution */
#define STEP_INLINE_BYTES 65536   /* larger results get a separate record */
#define STEP_CHARGE_PREFIX "charge " /* of the name of a charge (op/command/charge.c) */

enum ff_rc step_check_name(struct ff_str name, struct ff_str key, struct ff_error *) MUST_USE;
/* The key of a step in the current generation. An absent `key` becomes an empty string. */
struct step step_key_of(const struct execution *, struct ff_str name, struct ff_str key);
/* Omits a result that is stored in a separate record. */
void step_view(const struct step *, struct ff_step *);

/* Whether a claim has any step state to return, and that state (kept_steps.c). */
bool steps_are_kept(const struct execution *);
enum ff_rc steps_bring(struct tx *, const struct execution *, struct ff_kept_steps *) MUST_USE;
/* Prefetches the steps of a run that is being woken, if there are few. A waiting claim runs in the
 * same batch and reads all of them. */
enum ff_rc steps_foresee(struct tx *, const struct execution *) MUST_USE;

/* A worker's call on one of its steps. */
struct step_call {
  struct tx *tx;
  const struct handle_body *handle;
  const struct execution *read;
  struct execution *x;       /* the staged run, with its lease extended */
  const struct step *stored; /* NULL = there is none */
  struct step *step;         /* the staged step; NULL if it has already finished */
  bool lease_lost;           /* the caller has allowed a lost lease, so it is neither checked nor extended */
  bool is_likely_new;        /* the step usually has no record yet */
};
enum ff_rc step_call_prepare(const struct op_config *, const struct ff_handle *, struct ff_str name,
                             struct ff_str key, void *prep, struct ff_error *) MUST_USE;
/* Declares a step that the call will probably create. */
void step_declare_new(struct declare *, struct exec_id run, struct ff_str name, struct ff_str key);
/* Do all reads before step_call_write. */
enum ff_rc step_call_read(struct step_call *, struct ff_str name, struct ff_str key,
                          struct ff_error *) MUST_USE;
void step_call_write(struct step_call *, struct ff_str name, struct ff_str key, uint64_t behind,
                     uint64_t took_ms);

/* Completes c->step, or fails it if the result is too large. */
enum ff_rc step_call_save(struct step_call *, struct ff_bytes result,
                          struct ff_str encoding) MUST_USE;

/* Fails c->step permanently with its last error. Output that does not fit is dropped, and the reason says so. */
void step_call_fail(struct step_call *, struct ff_bytes output, struct ff_str encoding);

/* Gives the step its final state. */
void step_end(struct tx *, struct execution *, struct step *, enum ff_step_state);
/* A result of up to 64 KiB is stored inline in the step. */
void step_put_result(struct tx *, struct execution *, struct step *, struct ff_bytes result,
                     struct ff_str encoding);

static inline uint32_t retry_max_attempts(const struct retry_policy *retry) {
  return !retry->present ? 1 : retry->max_retries + (retry->max_retries < UINT32_MAX);
}

/* ---- waiting (wait.c) ---- */

enum ff_rc step_check_wait(const struct op_config *, const struct ff_await_step_args *,
                           struct handle_body *, struct ff_error *) MUST_USE;
/* Call after step_call_read. Opens the wait unless it is open, and ends it if its signal or its time has come. */
enum ff_rc step_open_wait(struct step_call *, const struct ff_await_step_args *) MUST_USE;
/* The category of a wait that was withdrawn for a cancellation request without a record. A retry reopens it. */
#define WAIT_INTERRUPTED "CancelAsked"

/* The step that an execution waits in; NULL = none. */
enum ff_rc step_awaited(struct tx *, const struct execution *, const struct step **) MUST_USE;
/* Records that the wait of an untracked run has elapsed, in the commit that resumes the run. */
enum ff_rc step_wait_over(struct tx *, struct execution *, const struct step *) MUST_USE;
/* Finishes a sleep, or times out a wait for a signal. */
enum ff_rc step_time_is_over(struct tx *, struct execution *, struct step *) MUST_USE;
/* If the step is a question, records that it is closed (KS-8). */
enum ff_rc step_note_lapse(struct tx *, struct execution *, const struct step *) MUST_USE;
/* The oldest unread signal of that name; NULL = none. */
enum ff_rc step_find_mail(struct tx *, const struct execution *, struct ff_str signal,
                          const struct mail **) MUST_USE;
/* Rejects a late answer, which the next question would drop (KS-8). */
enum ff_rc step_reject_late_answer(struct tx *, const struct execution *, struct ff_str signal,
                                   struct ff_error *) MUST_USE;
/* Deletes the unread signals with that name, or all unread signals if the name is absent. */
enum ff_rc step_drop_mail(struct tx *, struct execution *, struct ff_str name) MUST_USE;
/* The run stops waiting although the wait is unfinished. Its question is hidden until the run waits again. */
void step_forget_wait(struct tx *, struct execution *, const struct step *);
/* Wakes a run with several waits, after an event that may end a wait other than the one in which it was suspended. */
void step_wake_any(struct tx *, struct execution *);
/* Completes the step with a signal. */
enum ff_rc step_take(struct tx *, struct execution *, struct step *, const struct mail *) MUST_USE;

/* Whether the step is a child that counts as open. */
bool child_is_open(const struct step *);

#endif
