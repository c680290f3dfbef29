/*
 * The wrappers that stop the engines' timers. See timers.h.
 */
#include "test/lib/timers.h"

#include "base/base.h"
#include "base/park.h"

#include <stdatomic.h>

enum { LONG_WAIT_US = 10000000 }; /* shorter waits are pauses, which must still end */

struct engine;
int64_t __real_engine_now(const struct engine *engine);
int64_t __wrap_engine_now(const struct engine *engine);
uint32_t __real_park_wait(struct park *park, int64_t timeout_us);
uint32_t __wrap_park_wait(struct park *park, int64_t timeout_us);

static _Atomic int64_t stopped_at_ms; /* 0 while the timers run */

void timers_stop(void) { stopped_at_ms = clock_monotonic_us() / 1000; }

void timers_resume(void) { stopped_at_ms = 0; }

int64_t __wrap_engine_now(const struct engine *engine) {
  int64_t at_ms = stopped_at_ms;
  return at_ms ? at_ms : __real_engine_now(engine);
}

uint32_t __wrap_park_wait(struct park *park, int64_t timeout_us) {
  return __real_park_wait(park, stopped_at_ms && timeout_us > LONG_WAIT_US ? -1 : timeout_us);
}
