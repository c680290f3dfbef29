/*
 * The mailbox of a run's requests.
 *
 * One record follows a request from unread to taken to answered, and then holds the reply. A wait
 * for a request is a wait for a signal with `takes_request`, so timers, withdrawal and cancellation
 * treat both alike. Finishing a run changes only the requests that move to its next run. read_reply
 * sees that the run has finished, and a retry can still reply.
 */
#ifndef OP_MESSAGE_REQUESTS_H
#define OP_MESSAGE_REQUESTS_H

#include "op/message/message.h"

/* Opens an inserted request with the contents of `message`, and gives it to the oldest wait for its name, if any.
 * `message` has a seq if it moves from an earlier run. */
enum ff_rc request_send(struct tx *, struct execution *, struct inbound_request *,
                        const struct mail *message) MUST_USE;
/* Call before inserting a request. */
enum ff_rc request_check_capacity(const struct execution *, struct ff_error *) MUST_USE;
/* The contents of an open request. */
struct mail request_as_mail(const struct inbound_request *);
/* Closes an unread request, and refers its callers to the run `next`. */
void request_close_as_moved(struct tx *, struct execution *, const struct inbound_request *,
                            struct exec_id next);
/* The request that a step has taken. NULL if there is none, or if it has been answered. */
enum ff_rc request_taken_by(struct tx *, const struct step *,
                            const struct inbound_request **) MUST_USE;
/* Returns the request of a withdrawn wait to its former position. */
enum ff_rc request_put_back(struct tx *, struct execution *, struct step *wait) MUST_USE;

struct request_answer {
  enum ff_outcome outcome; /* ok, rejected or closed */
  struct ff_bytes value;
  struct ff_str encoding, reason;
};
/* Answers the request that a step has taken, if any. The first answer is final. */
enum ff_rc request_answer(struct tx *, struct execution *, const struct step *,
                          struct request_answer) MUST_USE;
/* The run restarts without its steps. Closes the taken requests, and on a retry the unread ones. */
enum ff_rc requests_close_for_restart(struct tx *, struct execution *) MUST_USE;
/* A retry clears this step. */
enum ff_rc request_close_for_retry(struct tx *, struct execution *, const struct step *) MUST_USE;

#endif
