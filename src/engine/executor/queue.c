/*
 * Adds calls to the request queue and moves them into batches. slots.c and executor.c choose the leaders.
 */
#include "engine/executor/queue.h"

static void push(struct request_queue *q, struct call *call) {
  struct call *head = atomic_load(&q->arrivals);
  call->state = CALL_QUEUED;
  q->active_calls++;
  do call->next = head;
  while (!atomic_compare_exchange_weak(&q->arrivals, &head, call));
}

void queue_push(struct request_queue *q, struct call *call) {
  q->requests += call->request_count;
  push(q, call);
}

bool queue_offer(struct request_queue *q, struct call *call, uint32_t limit, uint32_t *waiting) {
  *waiting = atomic_fetch_add(&q->requests, call->request_count);
  if (*waiting && *waiting + call->request_count > limit) {
    q->requests -= call->request_count;
    return false;
  }
  push(q, call);
  return true;
}

void queue_settle(struct request_queue *q) {
  struct call *first = NULL;
  for (struct call *c = atomic_exchange(&q->arrivals, NULL), *next; c; c = next) {
    next = c->next;
    c->next = first;
    first = c;
  }
  for (struct call *next; first; first = next) {
    next = first->next;
    list_push(&q->calls, first);
  }
}

static void move(struct request_queue *q, struct call *call, struct call_list *batch) {
  list_remove(&q->calls, call);
  call->state = CALL_RUNNING;
  list_push(batch, call);
  q->requests -= call->request_count;
}

uint32_t queue_take(struct request_queue *q, uint32_t limit, struct call_list *batch) {
  const struct call *leaders = batch->first;
  uint32_t requests = leaders ? leaders->request_count : 0;
  bool alone = leaders && leaders->alone;
  pthread_mutex_lock(&q->lock);
  queue_settle(q);
  for (struct call *c; (c = q->calls.first) && !alone;) {
    if (requests && (c->alone || requests + c->request_count > limit)) break;
    alone = c->alone;
    requests += c->request_count;
    move(q, c, batch);
  }
  pthread_mutex_unlock(&q->lock);
  q->running_requests += requests;
  return requests;
}

struct call *queue_take_sleeper(struct request_queue *q, struct call_list *batch) {
  pthread_mutex_lock(&q->lock);
  queue_settle(q);
  struct call *c = q->calls.first;
  while (c && !c->blocking) c = c->next;
  if (c) move(q, c, batch);
  pthread_mutex_unlock(&q->lock);
  return c;
}

void queue_batch_over(struct request_queue *q, uint32_t calls, uint32_t requests) {
  q->active_calls -= calls;
  q->running_requests -= requests;
}
