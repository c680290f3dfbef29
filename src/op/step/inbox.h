/*
 * Waits for the oldest message with one of several names.
 *
 * step.inbox has the names, as in {"signals":["add"],"requests":["total"]}. While the wait has no message, its `signal`
 * is only a label. Afterwards `signal` and `takes_request` name the message, so replies, withdrawals and retries treat
 * the step like a wait for that one name.
 */
#ifndef OP_STEP_INBOX_H
#define OP_STEP_INBOX_H

#include "op/step/unread.h"

static inline struct message_name step_message_name(const struct step *s) {
  return (struct message_name){s->signal, s->takes_request};
}

struct ff_str inbox_encode(struct arena *, struct ff_strs signals, struct ff_strs requests);
/* Gives a wait that is opened or reopened its label, such as `add | request total`. */
void inbox_set_label(struct arena *, struct step *);
/* The sentence for `why`. */
struct ff_str inbox_explain(struct arena *, const struct step *);

/* These two also accept a wait for one name. */
struct message_names wait_names(struct arena *, const struct step *);
bool wait_accepts(struct arena *, const struct step *, struct message_name);

#endif
