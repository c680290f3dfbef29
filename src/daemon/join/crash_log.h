/*
 * Preserves the log of an embedded server that died, because its replacement starts with an empty log.
 */
#ifndef DAEMON_JOIN_CRASH_LOG_H
#define DAEMON_JOIN_CRASH_LOG_H

#include "daemon/join/target.h"

/* Call it before starting a server. Returns whether the last one died. */
bool crash_log_save(struct arena *, const struct join_target *);
/* Whether a server died within the last minute, so that all processes that reconnect can report it. */
bool crash_log_is_recent(const struct join_target *);
const char *crash_log_warning(struct arena *, const struct join_target *);

#endif
