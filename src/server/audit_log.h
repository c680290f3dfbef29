/*
 * The lines of the log target `audit`. Unlike stored entries, they also cover denied and failed
 * requests. All functions run on the thread of a loop.
 */
#ifndef SERVER_AUDIT_LOG_H
#define SERVER_AUDIT_LOG_H

#include "server/impl.h"

/* Saves what the lines of an audited call need from its arguments, in exchange.audit. */
void audit_log_begin_call(const struct connection *, struct exchange *, const void *args);
/* Writes those lines and frees exchange.audit. `error` is NULL if the call succeeded. */
void audit_log_end_call(struct connection *, struct exchange *, const struct ff_error *error);
/* Writes the line of a request that no call has logged, such as a denied request. */
void audit_log_response(struct connection *, int status);
/* Logs how many denials got no line, once their second is over or the server is stopping. */
void audit_log_suppressed(const struct loop *);

#endif
