/*
 * Isolates a run that may have crashed its previous worker. It starts when nothing else is running here, and nothing
 * is claimed until it finishes. The claim's alone_ms bounds both waits. If the run crashes this process too while it
 * is alone, no other run is affected.
 */
#include "worker/worker.h"

#include "base/os/wait.h"

void apart_init(struct ff_runtime *r) {
  os_cond_init(&r->turn);
  os_cond_init(&r->apart.over);
}

bool apart_from(const struct ff_runtime *r, const struct ff_job *job) {
  return r->apart.job && r->apart.job != job && clock_monotonic_us() < r->apart.until_us;
}

void apart_wait(struct ff_runtime *r, pthread_cond_t *cond) {
  if (r->apart.job && clock_monotonic_us() < r->apart.until_us)
    (void)os_cond_wait_until(cond, &r->lock, r->apart.until_us);
  else pthread_cond_wait(cond, &r->lock);
}

static int64_t alone_us(const struct ff_job *job) {
  return (int64_t)job->invocation->alone_ms * 1000;
}

void apart_claimed(struct ff_job *job) {
  struct ff_runtime *r = job->runtime;
  if (!job->task || !alone_us(job) || apart_from(r, job)) return;
  r->apart.job = job;
  r->apart.until_us = clock_monotonic_us() + alone_us(job);
}

void apart_begin(struct ff_job *job) {
  struct ff_runtime *r = job->runtime;
  struct apart *a = &r->apart;
  pthread_mutex_lock(&r->lock);
  while (apart_from(r, job) && !r->over) apart_wait(r, &a->over);
  if (alone_us(job)) {
    if (a->job != job) apart_claimed(job);
    while (a->running && !r->over && clock_monotonic_us() < a->until_us) apart_wait(r, &a->over);
    a->until_us = clock_monotonic_us() + alone_us(job);
  }
  a->running++;
  pthread_mutex_unlock(&r->lock);
}

void apart_end(struct ff_job *job) {
  struct ff_runtime *r = job->runtime;
  struct apart *a = &r->apart;
  pthread_mutex_lock(&r->lock);
  a->running--;
  if (a->job) pthread_cond_broadcast(&a->over);
  if (a->job == job) {
    a->job = NULL;
    pthread_cond_signal(&r->turn);
  }
  apart_claimed(job);
  pthread_mutex_unlock(&r->lock);
}
