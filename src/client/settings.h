/*
 * Passes a process's settings for the whole store (base/store_settings.h) to an engine that it shares with others.
 */
#ifndef CLIENT_SETTINGS_H
#define CLIENT_SETTINGS_H

#include "base/base.h"
#include "flowfabric/engine.h"

/* Saves the settings of the options and the environment, as opening the store with them would. Without any, it doesn't
 * connect. *warning is NULL, or else names the settings that have no effect. Errors: config, and those of a call. */
enum ff_rc client_share_settings(const char *socket, const struct ff_open_options *, struct arena *,
                                 const char **warning, struct ff_error *) MUST_USE;

#endif
