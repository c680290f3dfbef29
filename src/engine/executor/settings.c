/*
 * The engine's side of the settings of a whole store: see settings.h.
 */
#include "engine/executor/settings.h"

#include "engine/common/clock.h"
#include "engine/common/log.h"
#include "engine/executor/internal.h"
#include "engine/executor/prefetch.h"
#include "engine/executor/state.h"

enum { FOLLOW_MS = SWEEP_MS + 5000 }; /* so that an engine that sweeps needs no other read */

struct settings {
  _Atomic int64_t due_at; /* engine time */
  _Atomic uint64_t reads; /* that have begun */
  pthread_mutex_t lock;   /* guards the rest; never held during a store call */
  uint64_t latest_read;   /* the number of the read behind `saved` */
  int64_t saved[STORE_SETTINGS];
  uint32_t wanted_defaults, chosen; /* as in read_settings_result */
  int64_t unsaved[STORE_SETTINGS];  /* what this process asks for, until the store has as much */
  uint32_t unsaved_defaults;        /* likewise, a bit for each retention that it doesn't set */
};

static void init_settings(void *state) {
  struct settings *s = state;
  pthread_mutex_init(&s->lock, NULL);
  for (unsigned i = 0; i < STORE_SETTINGS; i++) s->saved[i] = s->unsaved[i] = SETTING_UNSET;
}

static void free_settings(void *state) { pthread_mutex_destroy(&((struct settings *)state)->lock); }

const struct module settings_module = {
    .state_size = sizeof(struct settings), .init = init_settings, .fini = free_settings};

/* ---- following the store ---- */

/* Lock held. Whether the setting is a retention that can't be shorter than its default. */
static bool keeps_default(const struct settings *s, unsigned setting) {
  return (s->wanted_defaults & ~s->chosen) >> setting & 1;
}

/* The saved value, or SETTING_UNSET if the default is longer and applies instead. */
static int64_t saved_value(struct settings *s, enum store_setting setting) {
  pthread_mutex_lock(&s->lock);
  int64_t value = s->saved[setting];
  if (keeps_default(s, setting) && value < store_setting_longest_default(setting))
    value = SETTING_UNSET;
  pthread_mutex_unlock(&s->lock);
  return value;
}

void settings_apply(struct engine *e) {
  struct settings *s = modules_of(engine_home(e))->settings;
  struct op_config *config = &e->config;
  int64_t values[STORE_SETTINGS];
  pthread_mutex_lock(&s->lock);
  for (unsigned i = 0; i < STORE_SETTINGS; i++) {
    values[i] = s->saved[i] > s->unsaved[i] ? s->saved[i] : s->unsaved[i];
    if (keeps_default(s, i) && values[i] < store_setting_infos[i].default_value)
      values[i] = SETTING_UNSET;
  }
  int64_t failed_ms = store_setting_longest_default(SETTING_RETENTION);
  bool has_retention =
      values[SETTING_RETENTION] >= (keeps_default(s, SETTING_RETENTION) ? failed_ms : 0);
  config->audit_is_off = values[SETTING_AUDIT_RETENTION] == 0;
  if (config->audit_is_off) values[SETTING_AUDIT_RETENTION] = SETTING_UNSET; /* for older entries */
  for (unsigned i = 0; i < STORE_SETTINGS; i++)
    if (values[i] == SETTING_UNSET) values[i] = store_setting_infos[i].default_value;
  /* In this order, a concurrent operation never sees one day as the retention of failed runs. */
  if (!has_retention) config->failed_retention_ms = failed_ms;
  config->retention_ms = values[SETTING_RETENTION];
  if (has_retention) config->failed_retention_ms = 0;
  config->event_retention_ms = values[SETTING_EVENT_RETENTION];
  config->audit_retention_ms = values[SETTING_AUDIT_RETENTION];
  config->audits_submissions = values[SETTING_AUDITS_SUBMISSIONS];
  config->lease_renewed_events = values[SETTING_RENEWAL_EVENTS];
  config->auto_reclaim_delay_ms = values[SETTING_RECLAIM_DELAY];
  pthread_mutex_unlock(&s->lock);
}

static enum ff_rc read_saved(struct engine *home, struct ff_error *error) {
  struct settings *s = modules_of(home)->settings;
  struct read_settings_args args = {sizeof args};
  struct read_settings_result found;
  struct arena arena;
  uint64_t number = ++s->reads;
  arena_init(&arena);
  enum ff_rc rc = prefetch_read(home, OP_read_settings, &args, &found, &arena, error);
  arena_fini(&arena);
  TRY(rc);
  pthread_mutex_lock(&s->lock);
  if (number > s->latest_read) {
    memcpy(s->saved, found.values, sizeof s->saved);
    s->wanted_defaults = found.wanted_defaults;
    s->chosen = found.chosen;
    s->latest_read = number;
  }
  pthread_mutex_unlock(&s->lock);
  settings_apply(home);
  return FF_OK;
}

static bool has_unsaved(struct settings *s) {
  pthread_mutex_lock(&s->lock);
  bool found = s->unsaved_defaults & ~s->wanted_defaults;
  for (unsigned i = 0; i < STORE_SETTINGS; i++) found |= s->unsaved[i] != SETTING_UNSET;
  pthread_mutex_unlock(&s->lock);
  return found;
}

/* While home is down, the settings can't change, and the shards must not wait for it. */
enum ff_rc settings_refresh(struct engine *e, struct ff_error *error) {
  struct engine *home = engine_home(e);
  struct settings *s = modules_of(e)->settings;
  if (home->store->traits.shared && engine_is_readable(home)) TRY(read_saved(home, error));
  settings_apply(e);
  if (e != home || !has_unsaved(s)) s->due_at = engine_now(e) + FOLLOW_MS;
  return FF_OK;
}

struct ff_str settings_describe(const struct engine *e, struct arena *arena) {
  struct settings *s = modules_of(engine_home(e))->settings;
  struct ff_str list = TEXT_LIT("");
  for (unsigned i = 0; i < STORE_SETTINGS; i++) {
    int64_t value = saved_value(s, i);
    if (value != SETTING_UNSET)
      list =
          arena_printf(arena, "%s%s%s=%s", list.ptr, list.len ? ", " : "",
                       store_setting_infos[i].variable, store_setting_format(i, value, arena).ptr);
  }
  return list;
}

/* ---- saving ---- */

static enum ff_rc save_setting(struct engine *home, const struct save_setting_args *args,
                               struct ff_error *error) {
  struct save_setting_result result;
  TRY(run_step(home, OP_save_setting, args, &result, error));
  return read_saved(home, error);
}

static void forget_unsaved(struct engine *home, enum store_setting setting) {
  struct settings *s = modules_of(home)->settings;
  pthread_mutex_lock(&s->lock);
  s->unsaved[setting] = SETTING_UNSET;
  pthread_mutex_unlock(&s->lock);
  settings_apply(home);
}

/* A full store must still open, so a failure only leaves the value for the next attempt. */
static void save_requested(struct engine *home, enum store_setting setting) {
  struct settings *s = modules_of(home)->settings;
  struct save_setting_args args = {.setting = setting, .only_raise = true};
  struct ff_error error;
  struct arena arena;
  pthread_mutex_lock(&s->lock);
  args.value = s->unsaved[setting];
  int64_t saved = s->saved[setting];
  pthread_mutex_unlock(&s->lock);
  if (!home->is_writable ||
      !store_setting_is_shared(setting, args.value, home->due->scanners_started))
    return;
  if (args.value > saved && save_setting(home, &args, &error) != FF_OK) {
    engine_log(home, FF_LOG_WARN, "cannot save %s in the store, and will try again: %s",
               store_setting_infos[setting].variable, error.detail);
    return;
  }
  forget_unsaved(home, setting);
  saved = saved_value(s, setting);
  if (args.value == saved) return;
  arena_init(&arena);
  engine_log(home, FF_LOG_WARN, "%s",
             store_setting_describe_conflict(setting, args.value, saved, &arena).ptr);
  arena_fini(&arena);
}

/* Only a process that deletes data has an opinion on the retentions that it doesn't set. */
static void save_all_requested(struct engine *home) {
  struct settings *s = modules_of(home)->settings;
  struct save_setting_args args = {.value = SETTING_UNSET, .only_raise = true};
  struct ff_error error;
  pthread_mutex_lock(&s->lock);
  args.wanted_defaults = s->unsaved_defaults & ~s->wanted_defaults;
  pthread_mutex_unlock(&s->lock);
  if (args.wanted_defaults && home->is_writable && home->due->scanners_started)
    (void)!save_setting(home, &args, &error); /* the duty tries again */
  for (unsigned setting = 0; setting < STORE_SETTINGS; setting++) save_requested(home, setting);
}

enum ff_rc settings_configure(struct engine *e, struct ff_error *error) {
  struct settings *s = modules_of(e)->settings;
  TRY(store_settings_requested(&e->options.open, s->unsaved, error));
  for (unsigned i = 0; i < STORE_RETENTIONS; i++)
    s->unsaved_defaults |= (uint32_t)(s->unsaved[i] == SETTING_UNSET) << i;
  settings_apply(e);
  return FF_OK;
}

enum ff_rc settings_open(struct engine *e, struct ff_error *error) {
  modules_of(e)->settings->due_at = engine_now(e) + FOLLOW_MS;
  TRY(read_saved(e, error));
  save_all_requested(e);
  return FF_OK;
}

/* ---- the duty ---- */

int64_t settings_left_ms(const struct engine *e, int64_t now) {
  (void)now;
  return e->gate.closing ? INT64_MAX : modules_of(e)->settings->due_at - engine_now(e);
}

bool settings_follow(struct engine *e, int64_t now) {
  struct ff_error error;
  (void)now;
  modules_of(e)->settings->due_at = engine_now(e) + FOLLOW_MS;
  if (e != engine_home(e)) settings_apply(e);
  else if (settings_refresh(e, &error) == FF_OK) /* the scanners report an outage */
    save_all_requested(e);
  return false;
}

void settings_follow_soon(struct engine *e) {
  struct settings *s = modules_of(e)->settings;
  if (e == engine_home(e) && has_unsaved(s)) s->due_at = engine_now(e);
}

/* ---- set_config ---- */

static enum ff_rc parse_change(const struct ff_set_config_args *a, struct save_setting_args *change,
                               struct ff_error *error) {
  TRY(text_check(a->name, "name", NAME_MAX_BYTES, error));
  TRY(text_check(a->value, "value", NAME_MAX_BYTES, error));
  *change = (struct save_setting_args){
      .setting = store_setting_find(a->name), .value = SETTING_UNSET, .only_raise = a->only_raise};
  if (change->setting == STORE_SETTINGS)
    return error_field(error, FF_CODE_invalid_input, "name",
                       "must be FF_RETENTION_MS, FF_OUTBOX_RETENTION_MS, FF_AUDIT_RETENTION_MS, "
                       "FF_AUDIT, FF_LEASE_RENEWED_EVENTS or FF_AUTO_RECLAIM_DELAY_MS, got "
                       "\"" TEXT_FMT "\"",
                       TEXT_ARG(text_cut(a->name, 64)));
  bool is_default = text_equal_c(a->value, "default");
  if (is_default && a->only_raise && (unsigned)change->setting < STORE_RETENTIONS)
    change->wanted_defaults = 1u << change->setting;
  if (is_default || store_setting_parse(change->setting, a->value, &change->value)) return FF_OK;
  return error_field(
      error, FF_CODE_invalid_input, "value", "must be %s, or default, got \"" TEXT_FMT "\"",
      store_setting_infos[change->setting].expected, TEXT_ARG(text_cut(a->value, 64)));
}

enum ff_rc set_config_run(struct engine *e, const void *args, void *result,
                          struct ff_error *error) {
  struct save_setting_args change;
  struct arena arena;
  TRY(engine_check_writable(e, error));
  TRY(parse_change(args, &change, error));
  TRY(save_setting(e, &change, error));
  int64_t saved = saved_value(modules_of(e)->settings, change.setting);
  if (!change.only_raise) forget_unsaved(e, change.setting);
  for (uint32_t i = 0; engine_member(e, i) != e; i++) settings_apply(engine_member(e, i));
  duties_wake(e); /* a retention enables scan_retention */
  arena_init(&arena);
  struct ff_set_config_result view = {
      .value = saved == SETTING_UNSET ? TEXT_LIT("default")
                                      : store_setting_format(change.setting, saved, &arena)};
  values_deep_copy(op_infos[OP_set_config].result, &view, result, (struct ff_memory **)result);
  arena_fini(&arena);
  return FF_OK;
}
