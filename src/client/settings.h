/*
 * Passes a process's settings for the whole store (base/store_settings.h) to an engine that it shares with others.
 */
#ifndef CLIENT_SETTINGS_H
#define CLIENT_SETTINGS_H

#include "base/store_settings.h"
#include "client/client.h"

/* Saves the settings of the options and the environment, as opening the store with them would. *warning is NULL, or
 * else names the settings that have no effect. Errors: config, and those of a call. */
enum ff_rc client_share_settings(struct client *, const struct ff_open_options *, struct arena *,
                                 const char **warning, struct ff_error *) MUST_USE;
/* Copies the engine's retentions to this process's environment, where they are longer. An older engine has saved none,
 * so they would otherwise end with it. */
void client_adopt_retentions(struct client *, struct arena *);

#endif
