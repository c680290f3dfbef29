/*
 * read_rollback_window and update_rollback_window: record when an older engine last used the store.
 *
 * The setting's value is "FORMAT STARTED_AT CHECKED_AT". The window of another format counts as absent.
 */
#include "op/op.h"

#include <stdio.h>

#define WINDOW_SETTING "migration.rollback_window"
static const struct setting window_key = {.name = {WINDOW_SETTING, sizeof WINDOW_SETTING - 1}};

static struct rollback_window parse_window(struct tx *tx, const struct setting *stored) {
  int format;
  long long started_at, checked_at;
  if (!stored ||
      sscanf(arena_text(tx_arena(tx), stored->value).ptr, "%4d %18lld %18lld", &format, &started_at,
             &checked_at) != 3 ||
      format != RECORD_FORMAT)
    return (struct rollback_window){0};
  return (struct rollback_window){started_at, checked_at};
}

static void declare_window(struct declare *d, const void *args, const void *prep) {
  (void)args, (void)prep;
  declare_get(d, RECORD_KIND_setting, &window_key);
}

static enum ff_rc read_window(struct tx *tx, const void *args, const void *prep, void *result,
                              struct ff_error *e) {
  const struct setting *stored = NULL;
  (void)args, (void)prep, (void)e;
  TRY(tx_get_setting(tx, &window_key, &stored));
  ((struct read_rollback_window_result *)result)->window = parse_window(tx, stored);
  return FF_OK;
}

const struct op_code op_code_read_rollback_window = {.declare = declare_window, .run = read_window};

static enum ff_rc update_window(struct tx *tx, const void *args, const void *prep, void *result,
                                struct ff_error *e) {
  const struct update_rollback_window_args *a = args;
  const struct setting *stored = NULL;
  (void)prep, (void)e;
  TRY(tx_get_setting(tx, &window_key, &stored));
  struct rollback_window window = parse_window(tx, stored);
  if (!window.started_at || a->has_older_engine ||
      rollback_window_has_missed(window, a->last_write_at))
    window.started_at = tx_now(tx);
  window.checked_at = tx_now(tx);
  struct setting *row = stored ? tx_edit_setting(tx, stored) : tx_insert_setting(tx, &window_key);
  row->value = arena_printf(tx_arena(tx), "%d %lld %lld", RECORD_FORMAT,
                            (long long)window.started_at, (long long)window.checked_at);
  ((struct update_rollback_window_result *)result)->window = window;
  return FF_OK;
}

const struct op_code op_code_update_rollback_window = {.declare = declare_window,
                                                       .run = update_window};
