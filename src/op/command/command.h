/*
 * What the commands of the worker protocol share (op/args/worker.h).
 *
 * Each command is an operation of its own within the call's commit, so a command that fails changes nothing. Where a
 * public operation already does the work, the command delegates to that operation's code.
 */
#ifndef OP_COMMAND_COMMAND_H
#define OP_COMMAND_COMMAND_H

#include "op/step/warnings.h"

struct command_prep {
  struct handle_body handle; /* first: declare_prepared_execution */
  const struct op_code *delegate;
  const void *delegate_args;
  void *delegate_prep;
  struct ff_str place;              /* acquire: its limits */
  struct ff_str encoding;           /* fail_step, continue_as_new, expose and reply: of the value */
  const struct retry_policy *retry; /* fail_step: the defaults, with the command's backoff */
};

/* The context of the argument checks. */
struct command_check {
  const struct op_config *config;
  const struct command *args;
  struct command_prep *prep;
  struct arena *arena;
  struct ff_error *e;
};

struct command_call {
  struct tx *tx;
  const struct command *args;
  const struct command_prep *prep;
  struct command_result *result;
  struct ff_error *e;
  /* set by command_begin and command_begin_step */
  struct execution *x;
  struct step_call step;
};

struct command_code {
  enum ff_rc (*check)(struct command_check *); /* NULL = it has no arguments to check */
  enum ff_rc (*run)(struct command_call *);
};
extern const struct command_code command_save_step, command_fail_step, command_acquire,
    command_charge, command_start_child, command_wait, command_withdraw, command_take_signals,
    command_suspend, command_finish, command_continue_as_new, command_release, command_reject,
    command_log, command_emit, command_progress, command_start_step, command_deliver_cancel;
extern const struct command_code command_expose, command_take_request, command_reply,
    command_settle;
extern const struct command_code command_confirm_failures, command_snooze, command_read_children;
void command_declare_expose(struct declare *, const struct command *, struct exec_id);
extern const struct command_code command_listen; /* a wait for a published event */
extern const struct command_code command_receive; /* a wait for several messages */
bool command_is_receive(const struct wait_command *);

/* Checks `args` of another operation and remembers them. They must live in the check's arena. */
enum ff_rc command_delegate(struct command_check *, enum op_id, const void *args) MUST_USE;
/* Runs that operation. `args` replaces the checked arguments unless it is NULL. */
enum ff_rc command_run_delegate(struct command_call *, const void *args, void *result) MUST_USE;
enum ff_rc command_check_failure(struct command_check *, const struct ff_failure *) MUST_USE;
/* The encoding of a value with these types, unless the command names another. An error names `field`. */
enum ff_rc command_value_encoding(struct command_check *, struct ff_str types, const char *field,
                                  struct ff_str *out) MUST_USE;

/* Checks the lease, stages the run and fires its due timers. */
enum ff_rc command_begin(struct command_call *) MUST_USE;
/* Also reads the step, which must be of this kind if it is open. FF_step_kind_COUNT accepts any. */
enum ff_rc command_begin_step(struct command_call *, struct ff_str name,
                              enum ff_step_kind) MUST_USE;
/* The `behind` of the command's step. */
uint64_t command_started_after(const struct command_call *);
/* Stages the command's step as a wait for `signal`, which times out after the duration. */
struct step *command_begin_wait(struct command_call *, struct ff_str signal, struct wait_duration);
/* Stores the command's cleanup mark, and puts the step's current state into the result. */
enum ff_rc command_report_step(struct command_call *, struct ff_str name) MUST_USE;

/* Stores a warning about the step, unless the step is NULL, and reports the warning if it is new. */
void command_warn(struct command_call *, const struct execution *, enum warning_code,
                  const struct step *);
/* Warns if the run has a cleanup step that started after the seq `after`. */
enum ff_rc command_warn_of_cleanup(struct command_call *, const struct execution *,
                                   enum warning_code, uint64_t after) MUST_USE;

/* If the store lacks an outcome in `received`, the verification requeues the run and fails with stale_lease. */
enum ff_rc command_check_received(struct command_check *) MUST_USE;
void command_declare_received(struct declare *, struct ff_received_steps, struct exec_id);
enum ff_rc command_verify_received(struct command_call *) MUST_USE;
/* Makes workers drop their cached histories, and rejects the late results of the current lease. */
void command_invalidate_history(struct execution *);

/* Marks the `compensations` of a failing finish as cleanup, and sets *found if the run must not be retried. */
enum ff_rc command_check_compensations(struct command_check *) MUST_USE;
enum ff_rc command_find_compensation(struct command_call *, const struct execution *,
                                     bool *found) MUST_USE;

/* Gives up the lease until an open step can continue. With `has_staged_steps`, the caller has opened or changed some of
 * those steps in this operation. */
enum ff_rc command_suspend_run(struct command_call *, const struct suspend_command *,
                               bool has_staged_steps) MUST_USE;

/* Ends an open step that is not a child. */
enum ff_rc command_withdraw_step(struct command_call *, struct step *) MUST_USE;
/* The withdrawn steps that a failing finish or a snooze lists in `open`. */
enum ff_rc command_check_reopened(struct command_check *, struct ff_open_operations) MUST_USE;
enum ff_rc command_reopen_steps(struct command_call *, struct ff_open_operations) MUST_USE;

static inline int64_t command_time_after(const struct tx *tx, uint64_t ms) {
  return add_saturating(tx_now(tx), ms > INT64_MAX ? INT64_MAX : (int64_t)ms);
}

#endif
