/*
 * Steps that an after_failure handler has undone.
 *
 * Before an undo is called, the failed run gets an undone_step record for each step that it names. The undo's own step
 * lists those names in `undoes`, and saving that step completes the records. A record is pending until the run is
 * retried. That retry deletes the step, and the record then gives the step a new idempotency prefix or a new child.
 * execution.undone_count is the number of records. They last until the run's next generation.
 *
 * An undo of every key uses the record with the empty key.
 * execution.undone_by_name is set if one of the records is of that sort. If a handler declares that it undoes nothing,
 * execution.nothing_undone_in is the replay_count that the run will have after its next retry.
 */
#ifndef OP_STEP_UNDO_H
#define OP_STEP_UNDO_H

#include "op/step/open_steps.h"
#include "op/step/undo_target.h"

struct undone_steps {
  const struct undone_step **items; /* sorted by name and key */
  uint32_t count;
};

enum ff_rc undo_check_names(struct ff_strs names, struct ff_error *) MUST_USE;
static inline bool undo_names_nothing(struct ff_strs names) {
  return names.count == 1 && text_equal_c(names.items[0], FF_ALL_KEYS);
}
/* Whether the named steps can no longer take effect, and their results have a seq of at most `seen`.
 * The handler's undo_waits lists the descendants that are still unchecked, so the next call continues the search. */
enum ff_rc undo_is_ready(struct tx *, struct execution *handler, const struct execution *failed,
                         struct ff_strs names, struct ff_str key, uint64_t seen,
                         bool *is_ready) MUST_USE;
/* The function of this step of the handler is about to be called. */
enum ff_rc undo_start(struct tx *, const struct execution *failed, struct step *undo,
                      struct ff_strs names, struct ff_error *) MUST_USE;
/* That step has just completed. */
enum ff_rc undo_complete(struct tx *, const struct execution *handler,
                         const struct step *undo) MUST_USE;

/* NULL if the step has never been undone. */
enum ff_rc undone_step_find(struct tx *, const struct execution *, struct ff_str name,
                            struct ff_str key, const struct undone_step **) MUST_USE;
static inline bool undone_step_is_pending(const struct undone_step *u, const struct execution *x) {
  return u->redone_in > x->replay_count;
}
enum ff_rc undone_steps_load_pending(struct tx *, const struct execution *,
                                     struct undone_steps *) MUST_USE;
bool undone_steps_contain(struct undone_steps, const struct step *);
/* "started" or "completed" for a step that these records name, and otherwise "". */
const char *undone_steps_progress(struct undone_steps, const struct step *);
/* The first of these records with an undo that has started and not completed, or NULL. */
const struct undone_step *undone_steps_find_open(struct undone_steps);
/* Finds a completed step that the next retry will redo, and that finished before `later` started. */
enum ff_rc undone_step_find_before(struct tx *, const struct execution *, const struct step *later,
                                   const struct step **) MUST_USE;
/* The idempotency prefixes for a claimed run. */
enum ff_rc undone_steps_view(struct tx *, const struct execution *, struct redone_steps *) MUST_USE;
/* For a new generation. The caller resets undone_count. */
enum ff_rc undone_steps_delete(struct tx *, const struct execution *) MUST_USE;

#endif
