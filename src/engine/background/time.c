/*
 * Persists the store's time (src/store/time.h). Restores the clock's offset when the store is opened, and saves it when
 * the clock is set.
 *
 * A running process tracks the offset in memory. The stored offset is for processes that start later, and keeps all
 * processes on a shared store in agreement.
 */
#include "engine/background/time.h"

#include "engine/common/clock.h"
#include "engine/common/log.h"
#include "engine/executor/internal.h"
#include "engine/executor/prefetch.h"
#include "engine/executor/read.h"
#include "engine/executor/state.h"
#include "store/calls.h"
#include "store/log_cursor.h"

#define NEWEST_EVENTS 64 /* the last IDs of a log may be unused */
#define LOOK_MS 1000     /* between reads of the offset, which other processes may change */

struct timekeeping {
  struct kept_time saved;
  int64_t last_write_before_open;
};

const struct module timekeeping_module = {.state_size = sizeof(struct timekeeping)};

struct kept_time *time_saved(const struct engine *e) { return &modules_of(e)->timekeeping->saved; }

int64_t time_of_last_write_before_open(const struct engine *e) {
  return modules_of(e)->timekeeping->last_write_before_open;
}

/* ---- opening ---- */

/* The time of the last event, which approximates the last write. */
static enum ff_rc latest_event(struct engine *e, struct store_session *reader, struct arena *arena,
                               int64_t *at, struct ff_error *error) {
  enum ff_backend backend = e->store->traits.backend;
  const struct event **events;
  struct ff_bytes end;
  uint64_t last;
  uint32_t count;
  bool unused;
  *at = 0;
  struct ff_bytes from = {0}; /* the end */
  TRY(store_read_log(reader, arena, from, 1, &events, &count, &end, &unused, error));
  TRY(log_cursor_read(end, backend, &last, &unused, error));
  if (!last) return FF_OK;
  from = log_cursor_mint(arena, backend, last > NEWEST_EVENTS ? last - NEWEST_EVENTS : 0);
  TRY(store_read_log(reader, arena, from, NEWEST_EVENTS, &events, &count, &end, &unused, error));
  if (count) *at = events[count - 1]->at;
  return FF_OK;
}

/* Finds the latest stored time, from the newest execution and the newest event. A corrupt row or the unreadable log of
 * a replica is ignored, so that the store still opens. */
static enum ff_rc find_latest_time(struct engine *e, struct arena *arena,
                                   struct read_time_result *found, struct ff_error *error) {
  struct read_time_args args = {sizeof args, true};
  struct store_session *reader;
  int64_t at;
  enum ff_rc rc = prefetch_read(e, OP_read_time, &args, found, arena, error);
  args.latest = false;
  if (rc != FF_OK && error->code == FF_CODE_corruption)
    rc = read_step(e, OP_read_time, &args, found, arena, error);
  if (rc == FF_OK) rc = reader_take(e, &reader, error);
  if (rc != FF_OK) return rc;
  rc = latest_event(e, reader, arena, &at, error);
  reader_give(e, reader);
  if (rc == FF_OK && at > found->latest) found->latest = at;
  bool silent = error->code == FF_CODE_corruption || error->code == FF_CODE_store_read_only;
  return rc != FF_OK && silent ? FF_OK : rc;
}

enum ff_rc time_open(struct engine *e, struct ff_error *error) {
  struct read_time_result found;
  struct ff_error problem;
  struct arena arena;
  if (e->store->time.given) return FF_OK;
  arena_init(&arena);
  enum ff_rc rc = find_latest_time(e, &arena, &found, &problem);
  arena_fini(&arena);
  if (rc != FF_OK && error) *error = problem;
  if (rc != FF_OK) return rc;
  *time_saved(e) = found.kept;
  modules_of(e)->timekeeping->last_write_before_open = found.latest;
  store_time_begin(&e->store->time, found.kept.ahead_ms, found.latest, store_boot_ms(e->store));
  atomic_store(&e->store->time.opened_at, store_now(e));
  if (e->options.is_standalone_server) atomic_store(&e->store->time.serving_from, store_now(e));
  return FF_OK;
}

/* ---- while the engine runs ---- */

static void log_step(const struct engine *e, const struct kept_time *time) {
  long long ms = time->step_ms;
  engine_log(e, FF_LOG_INFO,
             "the store's clock was set %s by %lld ms; leases, timeouts and delays keep their "
             "durations",
             ms < 0 ? "back" : "forward", ms < 0 ? -ms : ms);
}

/* Saves the offset that this process has measured, unless another process already has. A read-only
 * engine saves nothing. */
static void save_offset(struct engine *e) {
  const struct store_time *t = &e->store->time;
  struct keep_time_args args = {
      sizeof args,
      {store_time_ahead(t), atomic_load(&t->step_ms), atomic_load(&t->step_time), 0},
      false,
      TIME_STEP_MS};
  struct keep_time_result kept;
  struct ff_error error;
  if (!e->is_writable) {
    atomic_store(&e->due->saved_step, args.time.step_time);
    return;
  }
  if (run_step(e, OP_keep_time, &args, &kept, &error) != FF_OK) {
    if (!outage_was_logged(&error))
      engine_log(e, FF_LOG_WARN, "cannot save the offset of the store's clock: %s", error.detail);
    return;
  }
  atomic_store(&e->due->saved_step, args.time.step_time);
  *time_saved(e) = kept.kept;
  store_time_agree(&e->store->time, kept.kept.ahead_ms, store_boot_ms(e->store));
  log_step(e, &args.time);
}

/* Adopts an offset that another process has saved. The read also samples the clock. */
static void reload_offset(struct engine *e) {
  struct read_time_args args = {sizeof args, false};
  struct read_time_result found;
  struct ff_error error;
  struct arena arena;
  arena_init(&arena);
  enum ff_rc rc = read_step(e, OP_read_time, &args, &found, &arena, &error);
  arena_fini(&arena);
  if (rc != FF_OK || time_stepped(e)) return;
  bool same = found.kept.ahead_ms == time_saved(e)->ahead_ms;
  *time_saved(e) = found.kept;
  if (!same) store_time_agree(&e->store->time, found.kept.ahead_ms, store_boot_ms(e->store));
}

void time_keep(struct engine *e) {
  int64_t now = engine_now(e);
  if (e->store->time.given) return;
  if (now >= e->due->next_offset_check) {
    e->due->next_offset_check = now + LOOK_MS;
    reload_offset(e);
  }
  if (time_stepped(e)) save_offset(e);
}
