/*
 * Passes a process's settings to a shared engine: see settings.h.
 */
#include "client/settings.h"

#include "base/store_settings.h"
#include "client/client.h"
#include "op/values/values.h"

/* A full store, or a server of 0.6.0, must not keep a process from starting. Only an outage is worth a retry. */
static enum ff_rc raise_setting(struct client *client, enum store_setting setting, int64_t value,
                                struct arena *arena, struct ff_str *warning,
                                struct ff_error *error) {
  const char *variable = store_setting_infos[setting].variable;
  struct ff_set_config_args args = FF_ARGS(set_config);
  struct ff_set_config_result result;
  struct ff_error why;
  int64_t saved;
  args.name = ff_text(variable);
  args.value = store_setting_format(setting, value, arena);
  args.only_raise = true;
  enum ff_rc rc = client_call(client, OP_set_config, &args, &result, &why);
  if (rc == FF_OK) {
    if (store_setting_parse(setting, result.value, &saved) && saved != value)
      *warning = store_setting_describe_conflict(setting, value, saved, arena);
    values_free(result.memory);
  } else if (why.code == FF_CODE_transport || why.code == FF_CODE_store_busy) {
    if (error) *error = why;
    return rc;
  } else {
    *warning = arena_printf(arena, "%s=%s has no effect, because it could not be saved: %s",
                            variable, args.value.ptr, why.detail);
  }
  return FF_OK;
}

enum ff_rc client_share_settings(const char *socket, const struct ff_open_options *options,
                                 struct arena *arena, const char **warning,
                                 struct ff_error *error) {
  struct client *client = NULL;
  int64_t values[STORE_SETTINGS];
  *warning = NULL;
  enum ff_rc rc = store_settings_requested(options, values, error);
  for (unsigned setting = 0; setting < STORE_SETTINGS && rc == FF_OK; setting++) {
    struct ff_str text = {0};
    if (!store_setting_is_shared(setting, values[setting], !options->no_scanners)) continue;
    if (!client) rc = client_open_socket(socket, options, &client, error);
    if (rc == FF_OK) rc = raise_setting(client, setting, values[setting], arena, &text, error);
    if (text.len)
      *warning = *warning ? arena_printf(arena, "%s; %s", *warning, text.ptr).ptr : text.ptr;
  }
  if (client) client_close(client);
  return rc;
}
