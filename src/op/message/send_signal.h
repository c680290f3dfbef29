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
};
/* Counts a signal or request with start that has arrived at an existing run. */
void message_count_start(struct execution *, uint64_t position);
/* send_signal after its argument checks. */
enum ff_rc signal_send(struct tx *, struct exec_id, const struct ff_send_signal_args *,
                       struct signal_origin, struct ff_send_signal_result *,
                       struct ff_error *) MUST_USE;

#endif
