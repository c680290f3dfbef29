/*
 * The request queue: calls that wait for a batch, oldest first.
 *
 * Callers add calls without a lock. Leaders take the lock only to remove calls. The queue doesn't depend on stores or
 * on how batches run.
 */
#ifndef ENGINE_EXECUTOR_QUEUE_H
#define ENGINE_EXECUTOR_QUEUE_H

#include "engine/executor/call.h"

#include <pthread.h>

#define WAKE_GROUPS 8

struct request_queue {
  _Atomic(struct call *) arrivals; /* a stack, newest first */
  pthread_mutex_t lock;            /* guards `calls`, to which leaders move the arrivals */
  struct call_list calls;
  _Atomic uint32_t requests;             /* of the queued calls */
  _Atomic uint32_t running_requests;     /* of the calls in batches */
  _Atomic uint32_t active_calls;         /* queued or in a batch */
  struct wake_group groups[WAKE_GROUPS]; /* callers that wait for the same batch share one */
};

void queue_push(struct request_queue *, struct call *);
/* Like queue_push, but fails if more than `limit` requests would be queued. An empty queue accepts any call, because a
 * call above the limit could otherwise never run. *waiting is the previous number of requests. */
bool queue_offer(struct request_queue *, struct call *, uint32_t limit, uint32_t *waiting) MUST_USE;
/* Moves calls to a batch, up to `limit` requests. The batch may already hold its leader's call. Returns the batch's
 * total number of requests. */
uint32_t queue_take(struct request_queue *, uint32_t limit, struct call_list *batch);
/* Moves the first blocking call to a batch, for its caller to lead. Returns NULL if there is none. */
struct call *queue_take_sleeper(struct request_queue *, struct call_list *batch);
/* Appends the arrivals to `calls`. The lock must be held. */
void queue_settle(struct request_queue *);
/* Called after a batch, when its calls have finished, are waiting or were queued again. */
void queue_batch_over(struct request_queue *, uint32_t calls, uint32_t requests);

#endif
