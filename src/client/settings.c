/*
 * Passes a process's settings to a shared engine: see settings.h.
 */
#include "client/settings.h"

#include "op/values/values.h"

#include <stdlib.h>

/* A full store, or a server of 0.6.0, must not keep a process from starting. Only an outage is worth a retry. */
static enum ff_rc raise_setting(struct client *client, enum store_setting setting, int64_t value,
                                struct arena *arena, struct ff_str *warning,
                                struct ff_error *error) {
  const char *variable = store_setting_infos[setting].variable;
  struct ff_set_config_args args = FF_ARGS(set_config);
  struct ff_set_config_result result;
  struct ff_error why;
  int64_t saved = SETTING_UNSET;
  bool is_set = value != SETTING_UNSET;
  args.name = ff_text(variable);
  args.value = is_set ? store_setting_format(setting, value, arena) : TEXT_LIT("default");
  args.only_raise = true;
  enum ff_rc rc = client_call(client, OP_set_config, &args, &result, &why);
  if (rc == FF_OK) {
    if (!store_setting_parse(setting, result.value, &saved)) saved = SETTING_UNSET;
    if (is_set && saved != value)
      *warning = store_setting_describe_conflict(setting, value, saved, arena);
    values_free(result.memory);
  } else if (why.code == FF_CODE_transport || why.code == FF_CODE_store_busy) {
    if (error) *error = why;
    return rc;
  } else if (is_set) {
    *warning = arena_printf(arena, "%s=%s has no effect, because it could not be saved: %s",
                            variable, args.value.ptr, why.detail);
  }
  return FF_OK;
}

/* The longest times for which the engine stores runs, history entries and audit entries. SETTING_UNSET if unknown. */
static void read_retentions(struct client *client, int64_t retentions[STORE_RETENTIONS]) {
  const struct ff_read_config_args args = FF_ARGS(read_config);
  struct ff_read_config_result found = {0};
  if (client_call(client, OP_read_config, &args, &found, NULL) != FF_OK) found.config.count = 0;
  for (unsigned setting = 0; setting < STORE_RETENTIONS; setting++) {
    const char *name =
        setting == SETTING_RETENTION ? "failed_retention_ms" : store_setting_infos[setting].row;
    const struct ff_pair *pair = found.config.items;
    size_t at = 0;
    while (at < found.config.count && !text_equal_c(pair[at].key, name)) at++;
    if (at == found.config.count || !parse_i64(pair[at].value, &retentions[setting]))
      retentions[setting] = SETTING_UNSET;
  }
  values_free(found.memory);
}

void client_adopt_retentions(struct client *client, struct arena *arena) {
  int64_t theirs[STORE_RETENTIONS];
  read_retentions(client, theirs);
  for (unsigned setting = 0; setting < STORE_RETENTIONS; setting++) {
    const char *variable = store_setting_infos[setting].variable;
    int64_t ours = SETTING_UNSET;
    if (getenv(variable) && !parse_i64(ff_text(getenv(variable)), &ours)) continue;
    if (theirs[setting] > store_setting_longest_default(setting) && theirs[setting] > ours)
      setenv(variable, store_setting_format(setting, theirs[setting], arena).ptr, 1);
  }
}

/* A process asks for a default only if the engine has less, because each request is an entry of the audit log. */
enum ff_rc client_share_settings(struct client *client, const struct ff_open_options *options,
                                 struct arena *arena, const char **warning,
                                 struct ff_error *error) {
  int64_t values[STORE_SETTINGS], current[STORE_RETENTIONS];
  bool runs_scanners = !options->no_scanners;
  *warning = NULL;
  TRY(store_settings_requested(options, values, error));
  if (runs_scanners) read_retentions(client, current);
  for (unsigned setting = 0; setting < STORE_SETTINGS; setting++) {
    struct ff_str text = {0};
    bool lacks_default = runs_scanners && setting < STORE_RETENTIONS &&
                         current[setting] < store_setting_longest_default(setting);
    if (lacks_default || store_setting_is_shared(setting, values[setting], runs_scanners))
      TRY(raise_setting(client, setting, values[setting], arena, &text, error));
    if (text.len)
      *warning = *warning ? arena_printf(arena, "%s; %s", *warning, text.ptr).ptr : text.ptr;
  }
  return FF_OK;
}
