/*
 * Renewing the leases of all jobs in one call, and asking in between whether they still stand.
 *
 * A lease is lost only when the store rejects its renewal, because the store gives workers time to renew after an
 * outage (WK-31). A check writes nothing, and tells a handler promptly that its work is no longer wanted.
 */
#include "worker/worker.h"

#include "base/os/wakeup.h"

#include <stdlib.h>

struct asked {
  struct ff_job *job;
  uint64_t generation;
};

static int64_t ttl_us(const struct ff_runtime *r) {
  return (int64_t)r->options.lease_ttl_ms * 1000;
}

void job_tell_cancelled(struct ff_job *job) {
  if (job->cancel_fd >= 0) os_wakeup_signal(job->cancel_fd);
}

void job_lose_lease(struct ff_job *job) {
  pthread_mutex_lock(&job->runtime->lock);
  atomic_store(&job->lost, true);
  job_tell_cancelled(job);
  pthread_mutex_unlock(&job->runtime->lock);
}

/* To ask: those not heard of for a while. Most jobs are over before that. */
static size_t collect(struct ff_runtime *r, enum renewal how, struct ff_renew_item *items,
                      struct asked *asked) {
  size_t count = 0;
  int64_t fresh_us = clock_boot_us() + ttl_us(r) - CHECK_US;
  pthread_mutex_lock(&r->lock);
  for (uint32_t i = 0; i < r->options.max_concurrent; i++) {
    struct ff_job *job = &r->jobs[i];
    if (!job->held || atomic_load(&job->lost)) continue;
    if (how != RENEW && !job->at_work) continue;
    if (how == ASK_OLD && job->good_until_us > fresh_us) continue;
    items[count].handle = job->handle;
    asked[count++] = (struct asked){job, job->generation};
  }
  pthread_mutex_unlock(&r->lock);
  return count;
}

/* slot NULL: the store did not answer. good_until_us 0: it was only asked. */
static void settle(struct asked asked, const struct ff_renew_slot *slot, struct ff_str cancel_asked,
                   int64_t good_until_us) {
  struct ff_job *job = asked.job;
  if (!job->held || job->generation != asked.generation) return;
  if (!good_until_us && !job->at_work) return;
  if (slot && slot->error.rc == FF_OK) {
    if (good_until_us) job->good_until_us = good_until_us;
    job_hear_cancel(job, cancel_asked);
    return;
  }
  if (slot && !job_error_passes(&slot->error)) {
    const char *outcome = ff_error_context_get(&slot->error, "terminal_outcome");
    job->cancelled = outcome && strcmp(outcome, "cancelled") == 0;
    atomic_store(&job->lost, true);
    job_tell_cancelled(job);
  }
}

/* At most 1,000 handles a call. */
static bool renew_some(struct ff_runtime *r, bool check_only, const struct ff_renew_item *items,
                       const struct asked *asked, size_t count) {
  struct ff_renew_many_args args = FF_ARGS(renew_many);
  struct ff_renew_many_result result = {0};
  int64_t since_us = clock_boot_us();
  args.items = (struct ff_renew_items){items, count};
  args.check_only = check_only;
  bool answered = ff_renew_many(r->engine, &args, &result, NULL) == FF_OK;
  pthread_mutex_lock(&r->lock);
  for (size_t i = 0; i < count; i++)
    settle(asked[i], answered ? &result.slots.items[i] : NULL,
           i < result.cancel_asked.count ? result.cancel_asked.items[i] : (struct ff_str){NULL, 0},
           check_only ? 0 : since_us + ttl_us(r));
  pthread_mutex_unlock(&r->lock);
  if (answered) ff_clear(&result);
  return answered;
}

bool runtime_renew(struct ff_runtime *r, enum renewal how) {
  enum { CALL_MAX = 1000 };
  size_t room = r->options.max_concurrent;
  struct ff_renew_item *items = heap_alloc(room * sizeof *items);
  struct asked *asked = heap_alloc(room * sizeof *asked);
  size_t count = collect(r, how, items, asked);
  bool answered = true;
  for (size_t at = 0; at < count; at += CALL_MAX)
    answered &=
        renew_some(r, how != RENEW, items + at, asked + at,
                   count - at < CALL_MAX ? count - at : CALL_MAX);
  free(items);
  free(asked);
  return answered;
}

void job_renew(struct ff_job *job) {
  struct ff_renew_item item = {.handle = job->task->handle};
  struct asked asked = {job, job->generation};
  (void)renew_some(job->runtime, false, &item, &asked, 1);
}
