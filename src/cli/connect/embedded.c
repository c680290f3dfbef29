/*
 * An SDK's embedded server stops once no process holds a shared lock on FILE.users. A command takes
 * that lock too, so that the server cannot stop between two of its calls.
 */
#include "store.h"

#include "base/os/file.h"
#include "cli/args.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

enum { STOP_PATIENCE_MS = 10000, STOP_PAUSE_MS = 5 };

static int held_users = -1;

void cli_hold_embedded_server(const char *path) {
  char users[4300];
  char *file = realpath(path, NULL);
  cli_release_embedded_server();
  if (!file) return;
  snprintf(users, sizeof users, "%s.users", file);
  free(file);
  held_users = open(users, O_RDWR | O_CLOEXEC);
  /* A server that is stopping holds the exclusive lock until it has exited. */
  int64_t until = cli_monotonic_ms() + STOP_PATIENCE_MS;
  while (held_users >= 0 && !os_lock(held_users, OS_LOCK_SHARED, false) && errno == EWOULDBLOCK &&
         cli_monotonic_ms() < until)
    cli_sleep_ms(STOP_PAUSE_MS);
}

void cli_release_embedded_server(void) {
  if (held_users >= 0) close(held_users);
  held_users = -1;
}
