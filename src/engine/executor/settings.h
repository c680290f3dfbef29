/*
 * Keeps an engine's op_config in step with the settings of the whole store (base/store_settings.h).
 *
 * An engine saves the values that its process asks for when it opens, unless the store has larger ones. Afterwards it
 * follows the store: it reads the settings before it deletes anything, and otherwise once a minute. The members and the
 * view of a sharded store use the settings of home.
 *
 * Any thread may call these functions, with no lock held. Those that read or write the store block.
 */
#ifndef ENGINE_EXECUTOR_SETTINGS_H
#define ENGINE_EXECUTOR_SETTINGS_H

#include "engine/executor/operations.h"

/* Reads the options and the environment. */
enum ff_rc settings_configure(struct engine *, struct ff_error *) MUST_USE;
/* Reads the store's settings and saves this process's. Only for home, or for a store without shards. */
enum ff_rc settings_open(struct engine *, struct ff_error *) MUST_USE;
/* Applies the settings that home last read. It doesn't block. */
void settings_apply(struct engine *);
/* Reads the settings if another engine could have changed them. */
enum ff_rc settings_refresh(struct engine *, struct ff_error *) MUST_USE;

/* The saved settings as NAME=VALUE, separated by commas. Empty if there are none. */
struct ff_str settings_describe(const struct engine *, struct arena *);

/* The duty that follows the store, and saves what is still unsaved. */
int64_t settings_left_ms(const struct engine *, int64_t now);
bool settings_follow(struct engine *, int64_t now);
void settings_follow_soon(struct engine *);

composite_direct_fn set_config_run;

#endif
