/*
 * The loop of a background thread, and what a round remembers about an unreachable store.
 */
#include "engine/common/thread.h"

#include "base/thread.h"
#include "engine/common/base.h"
#include "store/calls.h"

#define SILENT_US 100000 /* a read that fails sooner is cheap to try again */

struct outage {
  struct ff_error error;
  bool is_logged;
};
static _Thread_local struct outage *outage; /* NULL outside background threads */

bool service_store_silent(struct ff_error *error) {
  if (!outage || outage->error.rc == FF_OK) return false;
  if (error) *error = outage->error;
  return true;
}

void service_waited(const struct engine *e, int64_t since_us, const struct ff_error *error) {
  if (!outage || !error || error->code != FF_CODE_transport) return;
  /* A store that has responded may respond to other calls, too. */
  if (store_classify(e->store, error) != STORE_FAILURE_UNSPECIFIED) return;
  if (clock_monotonic_us() - since_us >= SILENT_US) outage->error = *error;
}

bool outage_was_logged(const struct ff_error *error) {
  if (!outage || error->code != FF_CODE_transport) return false;
  bool was_logged = outage->is_logged;
  outage->is_logged = true;
  return was_logged;
}

static void *run_rounds(void *user) {
  struct background_thread *t = user;
  struct outage of_round;
  outage = &of_round;
  for (;;) {
    bool is_last = t->stopping;
    of_round.error.rc = FF_OK;
    of_round.is_logged = false;
    int64_t ms = t->round(t->engine, t);
    if (is_last) break;
    (void)park_wait(&t->park, ms > INT64_MAX / 2000 ? -1 : ms * 1000);
  }
  outage = NULL;
  return NULL;
}

bool background_start(struct engine *e, struct background_thread *t, background_round_fn *round) {
  t->engine = e;
  t->round = round;
  t->stopping = false;
  t->started = thread_start(&t->id, NULL, run_rounds, t) == 0;
  return t->started;
}

void background_stop(struct background_thread *t) {
  if (!t->started) return;
  t->stopping = true;
  background_wake(t);
  pthread_join(t->id, NULL);
  t->started = false;
}
