/*
 * signal_run: send_signal and describe_run in one transaction.
 */
#ifndef ENGINE_COMPOSITE_SIGNAL_RUN_H
#define ENGINE_COMPOSITE_SIGNAL_RUN_H

#include "engine/executor/call.h"

enum ff_rc signal_run_build(struct engine *, struct call *, struct ff_error *);
enum ff_rc signal_run_finish(struct engine *, struct call *, void *view, struct arena *,
                             struct ff_error *);

#endif
