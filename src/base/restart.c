/*
 * The process's handler for restart requests.
 */
#include "base/restart.h"

static restart_handler_fn *_Atomic installed;

void restart_set_handler(restart_handler_fn *handler) { installed = handler; }

void restart_request(const char *reason) {
  restart_handler_fn *handler = installed;
  if (handler) handler(reason);
}
