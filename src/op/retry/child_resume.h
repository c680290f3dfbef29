/*
 * The children of a run after it has been retried.
 */
#ifndef OP_RETRY_CHILD_RESUME_H
#define OP_RETRY_CHILD_RESUME_H

#include "op/child/child.h"

/* Sets branch_id, with which a search for undone steps skips the ancestors that have no failure handler. It names the
 * nearest ancestor whose parent has a handler or is the root. It is nil if that is true of the new child itself. */
enum ff_rc child_set_branch(struct tx *, struct execution *child,
                            const struct execution *parent) MUST_USE;
/* Whether the child no longer has the input that its parent passed. */
bool child_has_changed_input(const struct execution *);
/* Before a run continues as new, saves digests of the input that its parent passed in parent_input. */
enum ff_rc child_remember_input(struct tx *, struct execution *) MUST_USE;
/* For a step that a retry repeats: its child, if any, is resumed only if it has not completed and
 * is started again with the same input. An undone child counts as replaced at once. */
enum ff_rc child_mark_cleared(struct tx *, const struct step *, bool is_undone) MUST_USE;
/* Whether starting it again creates a new run. step_is_repeated: child_mark_cleared is still to be applied. */
bool child_restarts(const struct execution *child, bool step_is_repeated);
/* The earlier child that this call continues; NULL if a new one must be created. */
enum ff_rc child_find_resumable(struct tx *, const struct execution *parent,
                                const struct ff_start_child_args *,
                                const struct execution **) MUST_USE;
/* The input of the earlier child, if that search depends on it and only one of the two inputs is encrypted. */
enum ff_rc child_find_incomparable_input(struct tx *, const struct execution *parent,
                                         const struct ff_start_child_args *,
                                         struct ff_bytes *) MUST_USE;
/* For a call that creates a child: marks the earlier child whose work it takes over, if any, as replaced. */
enum ff_rc child_replace_earlier(struct tx *, const struct execution *parent,
                                 const struct ff_start_child_args *) MUST_USE;
/* Attaches a resumable child to a new, waiting step, and retries it if it has finished unsuccessfully. */
enum ff_rc child_resume(struct tx *, struct execution *parent, struct step *,
                        const struct execution *child, const struct ff_start_child_args *) MUST_USE;
/* replay_not_allowed if another child has taken over the work of this unsuccessful one. */
enum ff_rc child_reject_replaced(struct tx *, const struct execution *, struct ff_error *) MUST_USE;

#endif
