/*
 * The queue of requests: calls that wait for a batch, oldest first.
 *
 * Callers add to it without a lock. The lock is the leaders', who take calls out of it, and is held for that alone.
 * Knows neither stores nor batches.
 */
#ifndef ENGINE_EXECUTOR_QUEUE_H
#define ENGINE_EXECUTOR_QUEUE_H

#include "engine/executor/call.h"

#include <pthread.h>

#define WAKE_GROUPS 8

struct request_queue {
  _Atomic(struct call *) arrivals; /* a stack, newest first */
  pthread_mutex_t lock;            /* guards `calls`, into which leaders turn the arrivals */
  struct call_list calls;
  _Atomic uint32_t requests;             /* of the calls that wait */
  _Atomic uint32_t running_requests;     /* of those in batches */
  _Atomic uint32_t active_calls;         /* both */
  struct wake_group groups[WAKE_GROUPS]; /* callers that wait for the same batch share one */
};

void queue_push(struct request_queue *, struct call *);
/* The same unless more than `limit` requests would wait then. An empty queue takes any call: a larger one would be
 * refused for ever. *waiting: how many there were. */
bool queue_offer(struct request_queue *, struct call *, uint32_t limit, uint32_t *waiting) MUST_USE;
/* Moves calls of up to `limit` requests to a batch, which may have its leader's already; answers how many requests it
 * has then. */
uint32_t queue_take(struct request_queue *, uint32_t limit, struct call_list *batch);
/* The first call whose caller sleeps goes to a batch, for that caller to lead; NULL = there is none. */
struct call *queue_take_sleeper(struct request_queue *, struct call_list *batch);
/* Turns the arrivals into the end of `calls`. Lock held. */
void queue_settle(struct request_queue *);
/* A batch is over: its calls have been answered, wait or have been pushed again. */
void queue_batch_over(struct request_queue *, uint32_t calls, uint32_t requests);

#endif
