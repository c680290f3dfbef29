/*
 * Detects the two ways in which a race between waits mishandles messages. The server does this, so the warnings cover
 * every SDK and each language's own races.
 */
#ifndef OP_STEP_RACE_WARNINGS_H
#define OP_STEP_RACE_WARNINGS_H

#include "op/step/inbox.h"

/* A wait has just taken an arriving message. Marks the younger waits for that name, which later scans then omit. */
enum ff_rc race_mark_outranked_waits(struct tx *, const struct execution *,
                                     const struct step *taker) MUST_USE;
/* A marked wait ends without a message. */
void race_warn_of_outranked_wait(struct tx *, struct execution *, const struct step *);

/* A wait is about to return its message. Warns if an earlier outcome was a newer message. */
enum ff_rc race_check_returned_message(struct tx *, struct execution *,
                                       const struct step *) MUST_USE;
/* The run has completed. Warns if it received a message that is newer than an unread one. */
enum ff_rc race_check_unread_messages(struct tx *, struct execution *) MUST_USE;

/* The first of these warnings that the run has, if any. */
struct ff_run_warnings race_stored_warning(struct arena *, const struct execution *);

#endif
