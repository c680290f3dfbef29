/*
 * The one background thread: callbacks of async calls, duties, time-outs of async calls that wait.
 *
 * It sleeps until the earliest of these; an idle engine wakes once a minute and writes nothing.
 */
#include "engine/impl.h"
#include "store/calls.h"

#include "base/thread.h"

static struct call *take_first(struct engine *e, struct call_list *list) {
  pthread_mutex_lock(&e->lock);
  struct call *c = list->first;
  if (c) list_remove(list, c);
  pthread_mutex_unlock(&e->lock);
  return c;
}

static _Thread_local bool calling_back;

bool engine_in_callback(void) { return calling_back; }

/* Of one round of the service thread: why the store, which is away, let it wait in vain. Each further look would
 * wait as long, and everybody whose answer comes from this thread with it. */
struct silence {
  struct ff_error error;
  bool told;
};
static _Thread_local struct silence *silence; /* NULL on every other thread */

#define SILENT_US 100000 /* what fails sooner may be tried again: it holds up nobody */

bool service_store_silent(struct ff_error *error) {
  if (!silence || silence->error.rc == FF_OK) return false;
  if (error) *error = silence->error;
  return true;
}

void service_waited(const struct engine *e, int64_t since_us, const struct ff_error *error) {
  if (!silence || !error || error->code != FF_CODE_transport) return;
  /* A store that has responded may respond to other calls, too. */
  if (store_classify(e->store, error) != STORE_FAILURE_UNSPECIFIED) return;
  if (clock_monotonic_us() - since_us >= SILENT_US) silence->error = *error;
}

bool service_told(const struct ff_error *error) {
  if (!silence || error->code != FF_CODE_transport) return false;
  bool told = silence->told;
  silence->told = true;
  return told;
}

static void answer(struct engine *e, struct call *c) {
  gate_leave_async(e, c);
  if (c->rc == FF_OK) time_result(e, c->op, c->out);
  calling_back = true;
  c->done(c->user, c->rc, c->rc == FF_OK ? c->out : NULL, c->rc == FF_OK ? NULL : &c->error);
  calling_back = false;
  call_free_async(c);
}

/* A deferred call that comes back for more has its turn in the next round: answers and due work go
 * first. */
bool service_answer(struct engine *e) {
  bool any = false;
  uint32_t turns = e->service.deferred.count;
  for (struct call *c; turns && (c = take_first(e, &e->service.deferred)); turns--, any = true)
    call_run_deferred(e, c);
  for (struct call *c; (c = take_first(e, &e->service.answered)); any = true) answer(e, c);
  return any;
}

/* Not from within a callback: the others would begin before it has returned. */
void service_give_way(struct engine *e) {
  static _Thread_local bool giving;
  if (!silence || giving || calling_back) return;
  giving = true;
  (void)service_answer(e);
  giving = false;
}

static int64_t min64(int64_t a, int64_t b) { return a < b ? a : b; }

static int64_t poll_ms(const struct engine *e) {
  return e->slots.count ? POLL_MS : POLL_READING_MS;
}

/* Between two looks of all who watch a store that others write, however often they are told of
 * something new: together they look some 5,000 times a second. One read serves all runs of a watch_runs call, so
 * four of them count as one look. */
static int64_t pause_ms(struct engine *e) {
  pthread_mutex_lock(&e->lock);
  uint32_t looks = e->waiters.watch_count + watches_count_runs(e) / 4;
  pthread_mutex_unlock(&e->lock);
  return min64(looks / 5, POLL_MS);
}

/* How long to sleep, in ms; -1 = until woken. */
static int64_t sleep_ms(struct engine *e, int64_t now) {
  struct service *s = &e->service;
  int64_t left = duties_left_ms(e, now);
  pthread_mutex_lock(&e->lock);
  int64_t deadline = waiters_deadline(e);
  if (deadline != INT64_MAX) left = min64(left, deadline - engine_now(e));
  if (e->waiters.claims.first || (watches_blind(e) && e->waiters.watch_count))
    left = min64(left, min64(s->last_poll + poll_ms(e), s->look_at) - engine_now(e));
  if (left < 0) left = 0;
  if (test_clock_moves(e)) left = min64(left, 1);
  s->until = left == INT64_MAX ? INT64_MAX : engine_now(e) + left;
  pthread_mutex_unlock(&e->lock);
  return left == INT64_MAX ? -1 : left;
}

void service_look_by(struct engine *e, const struct call *waiting) {
  /* What was told before it waited may be for it. */
  int64_t by = engine_now(e) + (atomic_load(&e->service.hinted) ? 0 : poll_ms(e));
  if (!waiting->blocking) by = min64(by, waiting->deadline);
  if (!e->service.started || e->service.until <= by) return;
  e->service.until = by;
  service_wake(e);
}

/* Grants that die and lanes other processes change wake nobody: once a second one claim of each kind
 * tries for all that wait (L-83). */
static void poll_waiters(struct engine *e) {
  struct service *s = &e->service;
  int64_t now = engine_now(e);
  bool told = atomic_exchange(&s->hinted, false), due = now - s->last_poll >= poll_ms(e);
  if (told) s->look_at = min64(s->look_at, s->looked_at + pause_ms(e));
  if (due) s->look_at = s->last_poll = now;
  bool look = now >= s->look_at;
  if (look) s->looked_at = now, s->look_at = INT64_MAX;
  pthread_mutex_lock(&e->lock);
  if (told || due) claims_poll(e);
  if (look && watches_blind(e)) watches_look_again(e);
  pthread_mutex_unlock(&e->lock);
}

static void *service_main(void *user) {
  struct engine *e = user;
  struct silence round;
  e->service.last_poll = engine_now(e);
  e->service.look_at = INT64_MAX;
  for (silence = &round;;) {
    round.error.rc = FF_OK;
    round.told = false;
    pthread_mutex_lock(&e->lock);
    waiters_expire(e, engine_now(e));
    bool stop = e->service.stopping;
    pthread_mutex_unlock(&e->lock);
    time_keep(e);
    (void)duties_run(e, store_now(e));
    poll_waiters(e);
    leaders_serve(e);
    bool any = service_answer(e);
    test_clock_go_on(e);
    if (stop && !any) return NULL;
    int64_t ms = sleep_ms(e, store_now(e));
    if (stop) continue;
    store_time_sleeps(&e->store->time, store_boot_ms(e->store), ms);
    (void)park_wait(&e->service.park, ms < 0 ? -1 : ms * 1000);
    store_time_wakes(&e->store->time, store_boot_ms(e->store));
  }
}

enum ff_rc service_start(struct engine *e, struct ff_error *error) {
  if (thread_start(&e->service.thread, NULL, service_main, e) != 0)
    return error_set(error, FF_CODE_resource_exhausted,
                     "cannot start the engine's background thread; check the process's limits on "
                     "threads and memory");
  e->service.started = true;
  return FF_OK;
}

void service_stop(struct engine *e) {
  if (!e->service.started) return;
  pthread_mutex_lock(&e->lock);
  e->service.stopping = true;
  pthread_mutex_unlock(&e->lock);
  service_wake(e);
  pthread_join(e->service.thread, NULL);
  leaders_stop(e);
  e->service.started = false;
}
