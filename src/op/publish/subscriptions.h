/*
 * The events that start and cancel the runs of a task.
 *
 * A task stores its subscriptions as lines of the form `on<tab>NAME` and `cancel_on<tab>NAME`. An
 * event_subscription record holds the reverse mapping, so that publishing reads a single record.
 *
 * A subscription that is about to end has the line `TIME<tab>OPTION<tab>NAME` in its task, and
 * `TIME<tab>OPTION<tab>TASK` in event_subscription.ending.
 */
#ifndef OP_PUBLISH_SUBSCRIPTIONS_H
#define OP_PUBLISH_SUBSCRIPTIONS_H

#include "op/op.h"

enum ff_rc subscriptions_parse(const struct declared_task *task, struct arena *arena,
                               struct ff_str *lines, struct ff_error *e) MUST_USE;
/* The events that a task names in "on" or "cancel_on", one on each line. The task may be NULL. */
struct ff_str subscribed_events(struct tx *tx, const struct registered_task *task,
                                const char *option);
/* The lines that have this option and no end time. */
struct ff_str subscriptions_with_option(struct arena *arena, struct ff_str lines,
                                        const char *option);
/* The tasks that the event starts or cancels now, one on each line. */
struct ff_str subscription_starts(struct tx *tx, const struct event_subscription *subscription);
struct ff_str subscription_cancels(struct tx *tx, const struct event_subscription *subscription);

/* Replaces the task's subscriptions, and adds a line to *gained for each new event in `on`.
 * is_fallback: they change only because the newest workers are gone. That may be a restart, so the
 * lost subscriptions continue for ten minutes. */
enum ff_rc subscriptions_follow(struct tx *tx, struct registered_task *task, struct ff_str wanted,
                                bool is_fallback, struct ff_str *gained) MUST_USE;
/* Ends such an `on` at once if one of the changed `tasks` has gained its event, because a renamed
 * task would otherwise get the event twice. */
enum ff_rc subscriptions_settle(struct tx *tx, struct ff_str gained, struct ff_strs tasks) MUST_USE;

#endif
