/*
 * Datagrams to the service manager. Nothing here can fail the server: a manager that hears nothing
 * acts by its own deadlines.
 */
#include "daemon/notify.h"

#include "base/os/os.h"
#include "flowfabric/schedule.h"

#include <stdlib.h>
#include <unistd.h>

void notify_state(const char *state) { os_notify_service_manager(state, true); }

int64_t notify_watchdog_ms(void) {
  const char *us = getenv("WATCHDOG_USEC"), *pid = getenv("WATCHDOG_PID");
  int64_t limit_us, whose;
  if (!us || !parse_i64(ff_text(us), &limit_us) || limit_us <= 0) return 0;
  if (pid && (!parse_i64(ff_text(pid), &whose) || whose != getpid())) return 0;
  return limit_us < 3000 ? 1 : limit_us / 3000;
}

/* On a thread of the engine, which must not wait for the manager: the next sign comes soon. */
static void answered(void *user, enum ff_rc rc, void *result, const struct ff_error *e) {
  (void)user, (void)result, (void)e;
  if (rc == FF_OK) os_notify_service_manager("WATCHDOG=1", false);
}

void notify_watchdog(const struct backend *b) {
  const struct ff_ping_args args = FF_ARGS(ping);
  struct ff_error e;
  (void)!b->call(b->user, ff_operation_find(TEXT_LIT("ping")), &args, answered, NULL, &e);
}
