/*
 * The parts of the worker protocol that the C runtime needs and that no public operation offers.
 */
#ifndef API_WORKER_PROTOCOL_H
#define API_WORKER_PROTOCOL_H

#include "api/api.h"

/* register_tasks. A remote engine uses /v1/worker/register, which needs only the scope `work`. */
enum ff_rc api_register_as_worker(struct ff_engine *, const struct ff_register_tasks_args *,
                                  struct ff_register_tasks_result *, struct ff_error *) MUST_USE;
/* The digest of a finished wait for one signal, for ff_received_step. */
struct ff_str api_outcome_digest(const struct ff_history_step *, struct arena *);

#endif
