/*
 * The relief thread of an event loop: see relief.h.
 */
#include "server/relief.h"

#include "base/os/poller.h"
#include "base/os/wakeup.h"
#include "base/thread.h"

#include <stdlib.h>

struct relief {
  struct loop *loop;
  void (*serve)(struct loop *);
  pthread_t thread;
  pthread_mutex_t lock;     /* the main thread holds it unless it has handed over */
  struct os_poller *poller; /* for `wake` and the loop's poller */
  int wake;
  _Atomic int64_t tick_ms;     /* the loop's, when the lock was last released */
  _Atomic int64_t wakes_at_ms; /* INT64_MAX while the thread is awake or has no timeout */
  _Atomic bool stopping;
};

/* Returns the next timeout. A future tick keeps its timeout between commits, so that handovers need no wake-up. */
static int serve_if_handed_over(struct relief *r) {
  r->wakes_at_ms = INT64_MAX;
  bool serves = pthread_mutex_trylock(&r->lock) == 0;
  if (serves) {
    r->serve(r->loop);
    r->tick_ms = r->loop->tick_ms;
    pthread_mutex_unlock(&r->lock);
  }
  int64_t tick_ms = r->tick_ms, left_ms = tick_ms - clock_monotonic_us() / 1000;
  if (left_ms <= 0) return serves ? 0 : -1;
  r->wakes_at_ms = tick_ms;
  return (int)left_ms;
}

static void *run_relief(void *user) {
  struct relief *r = user;
  struct os_event events[OS_POLLER_EVENTS_MAX];
  while (!r->stopping) {
    size_t count = os_poller_wait(r->poller, events, serve_if_handed_over(r));
    for (size_t i = 0; i < count; i++)
      if (events[i].user) (void)os_wakeup_take(r->wake);
  }
  return NULL;
}

static void free_relief(struct relief *r) {
  os_poller_close(r->poller);
  os_wakeup_close(r->wake);
  pthread_mutex_unlock(&r->lock);
  pthread_mutex_destroy(&r->lock);
  free(r);
}

struct relief *relief_start(struct loop *loop, void (*serve)(struct loop *)) {
  struct relief *r = heap_zalloc(sizeof *r);
  r->loop = loop;
  r->serve = serve;
  r->poller = os_poller_open();
  r->wake = r->poller && os_poller_add_poller(r->poller, loop->poller) ? os_wakeup_open() : -1;
  r->wakes_at_ms = INT64_MAX;
  pthread_mutex_init(&r->lock, NULL);
  pthread_mutex_lock(&r->lock);
  if (r->wake >= 0 && os_poller_add_level(r->poller, r->wake, false, r) &&
      thread_start(&r->thread, NULL, run_relief, r) == 0)
    return r;
  free_relief(r);
  return NULL;
}

/* Events are enabled only while the main thread doesn't hold the lock, or the relief thread would spin. */
void relief_hand_over(struct relief *r) {
  int64_t tick_ms = r->loop->tick_ms;
  r->tick_ms = tick_ms;
  pthread_mutex_unlock(&r->lock);
  os_poller_enable_poller(r->poller, r->loop->poller, true);
  if (tick_ms < r->wakes_at_ms) os_wakeup_signal(r->wake);
}

void relief_take_back(struct relief *r) {
  os_poller_enable_poller(r->poller, r->loop->poller, false);
  pthread_mutex_lock(&r->lock);
}

void relief_stop(struct relief *r) {
  if (!r) return;
  r->stopping = true;
  os_wakeup_signal(r->wake);
  pthread_join(r->thread, NULL);
  free_relief(r);
}
