/*
 * read_settings and save_setting: the records of the settings of a whole store (base/store_settings.h).
 *
 * Each setting has its own record. The engines of 0.6.0 use that of the audit retention, and ignore the others.
 */
#include "op/op.h"

static struct setting key_of(enum store_setting setting) {
  return (struct setting){.name = ff_text(store_setting_infos[setting].row)};
}

/* A corrupt retention must not let the default delete data. */
static int64_t parse_row(enum store_setting setting, const struct setting *row) {
  int64_t value;
  if (!row) return SETTING_UNSET;
  if (store_setting_parse(setting, row->value, &value)) return value;
  return setting <= SETTING_AUDIT_RETENTION ? INT64_MAX : SETTING_UNSET;
}

/* One record has read_settings_result.wanted_defaults, and above it the bits of `chosen`. */
static const struct setting flags_key = {.name = {"retention_flags", sizeof "retention_flags" - 1}};
enum { ALL_RETENTIONS = (1 << STORE_RETENTIONS) - 1 };

static uint64_t parse_flags(const struct setting *row) {
  uint64_t flags = 0;
  return !row || parse_u64(row->value, &flags) ? flags : ALL_RETENTIONS;
}

static void read_declare(struct declare *d, const void *args, const void *prep) {
  (void)args, (void)prep;
  for (unsigned setting = 0; setting < STORE_SETTINGS; setting++) {
    struct setting key = key_of(setting);
    declare_get(d, RECORD_KIND_setting, &key);
  }
  declare_get(d, RECORD_KIND_setting, &flags_key);
}

static enum ff_rc read_run(struct tx *tx, const void *args, const void *prep, void *result,
                           struct ff_error *e) {
  struct read_settings_result *out = result;
  (void)args, (void)prep, (void)e;
  for (unsigned setting = 0; setting < STORE_SETTINGS; setting++) {
    struct setting key = key_of(setting);
    const struct setting *row;
    enum ff_rc rc = tx_get_setting(tx, &key, &row);
    if (rc != FF_UNREADABLE) TRY(rc);
    out->values[setting] = parse_row(setting, rc == FF_OK ? row : &key);
  }
  const struct setting *row;
  enum ff_rc rc = tx_get_setting(tx, &flags_key, &row);
  if (rc != FF_UNREADABLE) TRY(rc);
  uint64_t flags = parse_flags(rc == FF_OK ? row : &flags_key);
  out->wanted_defaults = flags & ALL_RETENTIONS;
  out->chosen = flags >> STORE_RETENTIONS & ALL_RETENTIONS;
  return FF_OK;
}

const struct op_code op_code_read_settings = {0, NULL, read_declare, read_run};

static enum ff_rc save_flags(struct tx *tx, const struct save_setting_args *a) {
  const struct setting *row;
  TRY(tx_get_setting(tx, &flags_key, &row));
  uint64_t before = parse_flags(row), flags = before | a->wanted_defaults;
  if (!a->only_raise && (unsigned)a->setting < STORE_RETENTIONS) {
    uint64_t chosen = 1u << (STORE_RETENTIONS + a->setting);
    flags = a->value == SETTING_UNSET ? flags & ~chosen : flags | chosen;
  }
  if (flags == before) return FF_OK;
  struct setting *edit = row ? tx_edit_setting(tx, row) : tx_insert_setting(tx, &flags_key);
  edit->value = arena_printf(tx_arena(tx), "%u", (unsigned)flags);
  return FF_OK;
}

static enum ff_rc save_run(struct tx *tx, const void *args, const void *prep, void *result,
                           struct ff_error *e) {
  const struct save_setting_args *a = args;
  struct setting key = key_of(a->setting);
  const struct setting *row;
  (void)prep, (void)result, (void)e;
  TRY(tx_get_setting(tx, &key, &row));
  TRY(save_flags(tx, a));
  int64_t saved = parse_row(a->setting, row);
  if (a->value == saved || (a->only_raise && a->value < saved)) return FF_OK;
  if (a->value == SETTING_UNSET) {
    tx_delete_setting(tx, row);
    return FF_OK;
  }
  struct setting *edit = row ? tx_edit_setting(tx, row) : tx_insert_setting(tx, &key);
  edit->value = store_setting_format(a->setting, a->value, tx_arena(tx));
  return FF_OK;
}

const struct op_code op_code_save_setting = {0, NULL, NULL, save_run};
