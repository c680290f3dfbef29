/*
 * Reports a failure that lasts until the store is reopened, so that a supervised program can exit and be restarted.
 */
#ifndef BASE_RESTART_H
#define BASE_RESTART_H

/* Can be called from any thread, with locks held. */
typedef void restart_handler_fn(const char *reason);

void restart_set_handler(restart_handler_fn *handler);
/* Does nothing without a handler. The reason must be a static string. */
void restart_request(const char *reason);

#endif
