/*
 * Every call from the transaction and a run's lifecycle to the code above them.
 *
 * These are direct calls, which the linker resolves. If several features react at the same point, a
 * function in hooks/ calls them in order. Otherwise the feature defines the function itself.
 * tool/check-layers rejects any other call to a higher folder, and any entry that is not needed.
 *
 * Creating and deleting a run need no hooks, because create/run_create.c and erase/purge.c are above
 * the features that they call.
 */
#ifndef OP_HOOKS_H
#define OP_HOOKS_H

#include "op/tx/tx.h"

/* ---- any operation runs (hooks/change.c) ---- */

/* Rejects a corrupt record before an operation can read it. */
enum ff_rc hook_check_loaded(enum record_kind, const void *record, struct ff_error *) MUST_USE;
/* authorize/rules.c: runs before the operation of a limited caller. */
enum ff_rc access_apply_rule(struct tx *, struct ff_error *) MUST_USE;
/* The operation has returned `rc`. Features can still load records and stage further changes. */
enum ff_rc hook_operation_ran(struct tx *, enum ff_rc rc, void *result) MUST_USE;
/* Sets the derived fields of a staged record. `before` is NULL for a new record. */
void hook_seal_record(struct tx *, enum record_kind, const void *before, void *after);
/* An insert or update has become part of the batch. Only metrics and statistics may change. */
void hook_record_changed(struct tx *, enum record_kind, const void *before, const void *after);

/* ---- a run ends (hooks/end.c) ---- */

struct run_ending;
/* Requests the records that ending the run will read, so that many runs load in one round. */
enum ff_rc hook_run_may_end(struct tx *, const struct execution *) MUST_USE;
/* The run is about to end, and still has its previous state. */
enum ff_rc hook_run_ending(struct tx *, struct execution *, enum ff_terminal_outcome,
                           const struct run_ending **) MUST_USE;
/* The run has its outcome. Changes that are staged here are part of the same commit. */
enum ff_rc hook_run_ended(struct tx *, struct execution *, const struct run_ending *) MUST_USE;
/* flow/cascade.c: ends a member of a flow, and resolves the dependencies on it. */
enum ff_rc flow_terminate_member(struct tx *, struct execution *, enum ff_terminal_outcome,
                                 enum ff_attempt_lifecycle open_attempt, struct event *) MUST_USE;

/* ---- an attempt starts, continues or fails ---- */

/* flow/cancel.c: whether the run's flow is cancelled, so that an attempt may not start or resume
 * (FX-15). Loads nothing for a run without a flow. */
enum ff_rc flow_refuses(struct tx *, const struct execution *x, bool resumes,
                        bool *refused) MUST_USE;
/* step/cause.c: an attempt of the run has failed, and failure_category and failure_reason are set.
 * The step's name is empty if the worker didn't report it. */
enum ff_rc cause_find(struct tx *, struct execution *, struct ff_str step_name,
                      struct ff_str step_key) MUST_USE;

/* ---- a step waits, retries or finishes ---- */

/* child/after_failure.c: the run's delay is due. A failure handler may still have to wait for children. */
enum ff_rc after_failure_extend_delay(struct tx *, struct execution *, bool *is_extended) MUST_USE;
/* message/requests.c: completes an open wait with the oldest unread request of its name, if there
 * is one. */
enum ff_rc request_take_unread(struct tx *, struct execution *, struct step *wait) MUST_USE;
/* publish/listener.c: completes a wait that is timing out if an event was stored in time, even an
 * undelivered one. */
enum ff_rc listener_take_at_timeout(struct tx *tx, struct execution *x, struct step *wait) MUST_USE;
/* publish/timer_hold.c: timers that are due up to *through may fire. It is INT64_MAX if no event
 * can be outstanding. */
enum ff_rc timer_hold_find_limit(struct tx *tx, const struct execution *x,
                                 int64_t *through) MUST_USE;
/* publish/timer_hold.c: sets the time of the next attempt to fire the timer that was due at
 * `due_at`. */
void timer_hold(struct tx *tx, struct execution *x, int64_t due_at);
/* task/roster.c: reads one worker, and reports whether it implements the feature `compensation`. */
enum ff_rc roster_compensates(struct tx *, struct ff_str instance, bool *compensates) MUST_USE;
/* limit/retry_rate.c: whether one of the run's limits has a rate. */
enum ff_rc step_retry_is_rate_limited(struct tx *, const struct execution *, bool *) MUST_USE;
/* limit/run_status.c: fails with state_changed unless the run's status is in the comma-separated list. */
enum ff_rc run_check_expected_status(struct tx *, const struct execution *, struct ff_str list,
                                     struct ff_error *) MUST_USE;
/* limit/step_slots.c: takes the step out of a limit's line. If the step was invited,
 * its capacity goes to the next step. */
enum ff_rc step_slots_leave_line(struct tx *, struct step *) MUST_USE;
/* stream/emit_events.c: a step has just finished. Appends a reset event if the
 * step's latest events are not those of the call whose outcome was saved. It reads nothing unless
 * a step has emitted events. */
enum ff_rc run_stream_step_finished(struct tx *, const struct execution *,
                                    const struct step *) MUST_USE;

#endif
