/*
 * The subject of a run, and the run's position among published events.
 *
 * The subject is the tag FF_SUBJECT_TAG, so every way of creating a run can set it. While a run
 * with a subject is unfinished, or has failed and is not marked as dismissed, a subject_run record
 * lets cancel_on find it.
 */
#ifndef OP_PUBLISH_SUBJECT_H
#define OP_PUBLISH_SUBJECT_H

#include "op/publish/event.h"

/* Empty if the tag is missing, or if its value can't be a subject and is therefore a plain tag. */
struct ff_str subject_of_tags(struct ff_pairs tags);
/* Empty if the run has none. */
struct ff_str subject_of_run(struct arena *arena, const struct execution *x);
/* The events of the topic up to this position were published before the run was created. */
int64_t run_position_in(const struct execution *x, struct uuid topic);
/* The position that follows all events so far. It is exact for the subject of the run. */
enum ff_rc subject_current_position(struct tx *tx, const struct execution *x,
                                    int64_t *position) MUST_USE;
/* Makes the commit that creates the run conflict with a concurrent publish to its subject. */
enum ff_rc subject_guard_topic(struct tx *tx, struct execution *x, struct uuid topic) MUST_USE;
/* Updates the records of a run that an operation has created (`before` is NULL) or changed. */
enum ff_rc subject_follow(struct tx *tx, const struct execution *before,
                          struct execution *after) MUST_USE;
/* For a run that is being deleted. */
enum ff_rc subject_forget(struct tx *tx, const struct execution *x) MUST_USE;

#endif
