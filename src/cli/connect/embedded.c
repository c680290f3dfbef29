/*
 * A command counts as a user of an SDK's embedded server, so that the server cannot stop between two of its calls.
 */
#include "store.h"

#include "open/share.h"

#include <unistd.h>

static int held_users = -1;

void cli_hold_embedded_server(const char *path) {
  cli_release_embedded_server();
  held_users = share_hold_server(path);
}

void cli_release_embedded_server(void) {
  if (held_users >= 0) close(held_users);
  held_users = -1;
}
