/*
 * Sending a signal to a run's waiting step or to its mailbox.
 */
#ifndef OP_MESSAGE_SEND_SIGNAL_H
#define OP_MESSAGE_SEND_SIGNAL_H

#include "op/step/step.h"

/* Stores a signal in the run's mailbox. */
void step_buffer_signal(struct tx *, struct execution *, const struct mail *);

struct signal_origin {
  bool starts_run;          /* it is the signal of a submit (op/create/signal_start.c) */
  const struct mail *moved; /* its record in an earlier run; NULL = the caller is sending it now */
  const struct step *question; /* the only wait that may take it; NULL = the oldest with its name */
};
/* Counts a signal or request with start that has arrived at an existing run. */
void message_count_start(struct execution *, uint64_t position);
/* Checks the lengths of the name, the sender, the comment and the idempotency key. */
enum ff_rc signal_check_texts(const struct ff_send_signal_args *, struct ff_error *) MUST_USE;
/* Whether the run has received a signal with this idempotency key. */
enum ff_rc signal_was_sent(struct tx *, const struct execution *, struct ff_str key,
                           bool *was_sent) MUST_USE;
/* The error for an answer to one particular question that is no longer pending. */
enum ff_rc signal_reject_closed_question(struct ff_error *) MUST_USE;
/* send_signal after its argument checks. */
enum ff_rc signal_send(struct tx *, struct exec_id, const struct ff_send_signal_args *,
                       struct signal_origin, struct ff_send_signal_result *,
                       struct ff_error *) MUST_USE;

#endif
