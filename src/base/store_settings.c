/*
 * The settings that concern a whole store: see store_settings.h.
 */
#include "base/store_settings.h"

#include "base/error.h"

#include <stdlib.h>

#define DAY_MS INT64_C(86400000)

const struct store_setting_info store_setting_infos[STORE_SETTINGS] = {
    [SETTING_RETENTION] = {.variable = "FF_RETENTION_MS",
                           .row = "retention_ms",
                           .default_value = DAY_MS,
                           .min_ms = 1,
                           .expected = "a positive number of milliseconds"},
    [SETTING_EVENT_RETENTION] = {.variable = "FF_OUTBOX_RETENTION_MS",
                                 .row = "event_retention_ms",
                                 .default_value = DAY_MS,
                                 .expected = "a number of milliseconds"},
    [SETTING_AUDIT_RETENTION] = {.variable = "FF_AUDIT_RETENTION_MS",
                                 .row = "audit_retention_ms",
                                 .default_value = 90 * DAY_MS,
                                 .expected = "a number of milliseconds, or 0 to store no entries"},
    [SETTING_AUDITS_SUBMISSIONS] = {.variable = "FF_AUDIT",
                                    .row = "audit",
                                    .default_value = false,
                                    .min_ms = SETTING_UNSET,
                                    .words = {{"changes", false}, {"all", true}},
                                    .expected = "changes or all"},
    [SETTING_RENEWAL_EVENTS] = {.variable = "FF_LEASE_RENEWED_EVENTS",
                                .row = "lease_renewed_events",
                                .default_value = true,
                                .min_ms = SETTING_UNSET,
                                .words = {{"off", false}, {"on", true}},
                                .expected = "on or off"},
    [SETTING_RECLAIM_DELAY] = {.variable = "FF_AUTO_RECLAIM_DELAY_MS",
                               .row = "auto_reclaim_delay_ms",
                               .default_value = 5000,
                               .words = {{"off", INT64_MAX}},
                               .expected = "a number of milliseconds, or off"}};

enum store_setting store_setting_find(struct ff_str variable) {
  unsigned setting = 0;
  while (setting < STORE_SETTINGS && !text_equal_c(variable, store_setting_infos[setting].variable))
    setting++;
  return setting;
}

bool store_setting_parse(enum store_setting setting, struct ff_str text, int64_t *value) {
  const struct store_setting_info *info = &store_setting_infos[setting];
  for (size_t i = 0; i < ARRAY_LEN(info->words) && info->words[i].text; i++) {
    *value = info->words[i].value;
    if (text_equal_c(text, info->words[i].text)) return true;
  }
  return info->min_ms != SETTING_UNSET && parse_i64(text, value) && *value >= info->min_ms;
}

struct ff_str store_setting_format(enum store_setting setting, int64_t value, struct arena *arena) {
  const struct store_setting_info *info = &store_setting_infos[setting];
  for (size_t i = 0; i < ARRAY_LEN(info->words) && info->words[i].text; i++)
    if (value == info->words[i].value) return ff_text(info->words[i].text);
  return arena_printf(arena, "%lld", (long long)value);
}

static enum ff_rc read_options(const struct ff_open_options *o, int64_t values[STORE_SETTINGS],
                               struct ff_error *error) {
  int64_t delay_ms = o->auto_reclaim_delay_ms;
  if (o->event_retention_ms < 0)
    return error_field(error, FF_CODE_config, "event_retention_ms", "must not be negative");
  if (o->retention_ms < 0)
    return error_field(error, FF_CODE_config, "retention_ms", "must not be negative");
  if (delay_ms < -1)
    return error_field(error, FF_CODE_config, "auto_reclaim_delay_ms",
                       "must be a delay in milliseconds, 0 for the default or -1 to disable "
                       "auto-reclaim, got %lld",
                       (long long)delay_ms);
  if (o->retention_ms) values[SETTING_RETENTION] = o->retention_ms;
  if (o->event_retention_ms) values[SETTING_EVENT_RETENTION] = o->event_retention_ms;
  if (delay_ms == -1) values[SETTING_RECLAIM_DELAY] = INT64_MAX;
  else if (delay_ms) values[SETTING_RECLAIM_DELAY] = delay_ms == 1 ? 0 : delay_ms;
  return FF_OK;
}

enum ff_rc store_settings_requested(const struct ff_open_options *options,
                                    int64_t values[STORE_SETTINGS], struct ff_error *error) {
  for (unsigned setting = 0; setting < STORE_SETTINGS; setting++) {
    const struct store_setting_info *info = &store_setting_infos[setting];
    struct ff_str text = ff_text(getenv(info->variable));
    values[setting] = SETTING_UNSET;
    if (text.len && !store_setting_parse(setting, text, &values[setting]))
      return error_field(error, FF_CODE_config, info->variable, "must be %s, got \"%.64s\"",
                         info->expected, text.ptr);
  }
  return read_options(options, values, error);
}

int64_t store_setting_longest_default(enum store_setting setting) {
  return setting == SETTING_RETENTION ? 14 * DAY_MS : store_setting_infos[setting].default_value;
}

bool store_setting_is_shared(enum store_setting setting, int64_t value, bool runs_scanners) {
  return value > (runs_scanners ? SETTING_UNSET : store_setting_longest_default(setting));
}

struct ff_str store_setting_describe_conflict(enum store_setting setting, int64_t requested,
                                              int64_t stored, struct arena *arena) {
  const char *variable = store_setting_infos[setting].variable;
  const char *ours = store_setting_format(setting, requested, arena).ptr;
  if (stored == SETTING_UNSET)
    return arena_printf(arena,
                        "%s=%s doesn't shorten the default, because a process without that "
                        "variable has used the store; to apply it to every process, run `ff call "
                        "set_config name=%s value=%s`",
                        variable, ours, variable, ours);
  return arena_printf(arena,
                      "%s=%s has no effect, because the store has the value %s; to change it for "
                      "every process, run `ff call set_config name=%s value=%s`",
                      variable, ours, store_setting_format(setting, stored, arena).ptr, variable,
                      ours);
}
