/*
 * A readiness probe. It opens no engine, so it also works on a worker's health address.
 */
#ifndef CLIENT_PROBE_H
#define CLIENT_PROBE_H

#include "base/base.h"
#include "flowfabric/flowfabric.h"

/* Sends GET /readyz once, without a token. The caller frees `body`, even after an error.
 * Errors: config, transport, timeout, unavailable (TLS is not installed). */
enum ff_rc client_probe(struct ff_str url, int64_t timeout_ms, int *status, struct buffer *body,
                        struct ff_error *error) MUST_USE;

#endif
