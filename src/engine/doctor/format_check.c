/*
 * See format_check.h.
 */
#include "engine/doctor/format_check.h"

#include "engine/common/clock.h"
#include "engine/migrate/raise.h"
#include "store/format.h"

enum { HOUR_MS = 3600 * 1000, DAY_MS = 24 * HOUR_MS };

/* An hour allows for the next check and for most index builds. */
static bool is_overdue(int64_t left_ms) { return left_ms < -HOUR_MS; }

static struct ff_str describe_wait(struct arena *arena, bool can_list_engines, int64_t left_ms) {
  if (!can_list_engines)
    return TEXT_LIT(
        "the store can't list its engines, so run `ff schema upgrade` once you have stopped all "
        "older ones");
  if (is_overdue(left_ms))
    return arena_printf(arena,
                        "the raise was due %.1f days ago; run `ff schema` as the owner of the "
                        "tables, and check the engines' logs if that fails",
                        (double)-left_ms / DAY_MS);
  return arena_printf(arena,
                      "no older engine is connected, so it is safe to run `ff schema upgrade`; "
                      "otherwise an engine raises it in %.1f days",
                      left_ms > 0 ? (double)left_ms / DAY_MS : 0.0);
}

enum ff_rc doctor_check_format(struct engine *e, struct arena *arena, struct ff_check *check,
                               struct ff_error *error) {
  struct older_engine older;
  struct ff_error ignored;
  int64_t due_at;
  int format = e->store->traits.schema_generation;
  check->status = FF_check_status_ok;
  check->detail = arena_printf(arena, "format %d", format);
  if (store_is_raised(e->store) || config_is_shard(&e->config)) return FF_OK;
  TRY(raise_due_at(e, &due_at, error));
  bool can_list = store_find_older_engine(e->store, RECORD_FORMAT, &older, &ignored) == FF_OK;
  struct ff_str wait = TEXT_LIT("older engines are still connected; see `ff schema status`");
  if (!older.is_connected) {
    int64_t left_ms = due_at ? due_at - store_now(e) : ROLLBACK_WINDOW_MS;
    wait = describe_wait(arena, can_list, left_ms);
    if (is_overdue(left_ms)) check->status = FF_check_status_fail;
  }
  check->detail =
      arena_printf(arena, "format %d (not raised: " TEXT_FMT ")", format, TEXT_ARG(wait));
  return FF_OK;
}
