/*
 * The automatic raise of a store's format: see raise.h.
 */
#include "engine/migrate/raise.h"

#include "engine/background/time.h"
#include "engine/common/clock.h"
#include "engine/common/log.h"
#include "engine/common/thread.h"
#include "engine/executor/internal.h"
#include "engine/executor/owner.h"
#include "engine/executor/prefetch.h"
#include "engine/executor/state.h"
#include "store/calls.h"
#include "store/format.h"

enum { CHECK_MS = 60 * 1000, RETRY_MS = 3600 * 1000 };

struct format_raise {
  struct background_thread thread;
  int64_t retry_at; /* engine time; only the thread uses it */
};

const struct module format_raise_module = {.state_size = sizeof(struct format_raise)};

enum ff_rc raise_members(struct engine *home, int format, bool *applied, struct ff_error *error) {
  for (uint32_t i = 0; i <= home->config.shard_count; i++) {
    struct store *store = engine_member(home, i)->store;
    if (store->traits.backend != home->store->traits.backend) /* a stand-in */
      return error_set(error, FF_CODE_unavailable,
                       "shard %u is unavailable, and raising the format needs every shard", i);
    TRY(store_raise(store, format, applied, error));
  }
  return FF_OK;
}

/* A test clock must not end the window of a real store. */
static bool awaits_raise(const struct engine *home) {
  return home->is_writable && home->is_remote && !store_is_raised(home->store);
}

static enum ff_rc read_window(struct engine *home, struct rollback_window *window,
                              struct ff_error *error) {
  struct read_rollback_window_args args = {sizeof args};
  struct read_rollback_window_result result = {0};
  struct arena arena;
  arena_init(&arena);
  enum ff_rc rc = prefetch_read(home, OP_read_rollback_window, &args, &result, &arena, error);
  arena_fini(&arena);
  *window = result.window;
  return rc;
}

static int64_t end_of(struct rollback_window window) {
  return window.started_at ? window.started_at + ROLLBACK_WINDOW_MS : 0;
}

static int64_t last_write_before_open(const struct engine *home) {
  int64_t latest = 0;
  for (uint32_t i = 0; i <= home->config.shard_count; i++) {
    int64_t at = time_of_last_write_before_open(engine_member(home, i));
    if (at > latest) latest = at;
  }
  return latest;
}

enum ff_rc raise_due_at(struct engine *home, int64_t *due_at, struct ff_error *error) {
  struct rollback_window window;
  TRY(read_window(home, &window, error));
  *due_at = rollback_window_has_missed(window, last_write_before_open(home)) ? 0 : end_of(window);
  return FF_OK;
}

/* Records the check. The raise is never due if the store can't list its engines. */
static enum ff_rc check_engines(struct engine *home, int64_t last_write_at, bool *is_due,
                                struct ff_error *error) {
  struct older_engine older;
  struct ff_error ignored;
  struct update_rollback_window_result result;
  bool can_tell = store_find_older_engine(home->store, RECORD_FORMAT, &older, &ignored) == FF_OK;
  struct update_rollback_window_args args = {sizeof args, older.is_connected, last_write_at};
  TRY(run_step(home, OP_update_rollback_window, &args, &result, error));
  *is_due = can_tell && result.window.checked_at >= end_of(result.window);
  return FF_OK;
}

/* Engines share the checks, so most of them only read. */
static enum ff_rc check_unless_recent(struct engine *home, int64_t last_write_at,
                                      struct ff_error *error) {
  struct rollback_window window;
  TRY(read_window(home, &window, error));
  if (store_now(home) - window.checked_at < CHECK_MS / 2) return FF_OK;
  return check_engines(home, last_write_at, &(bool){false}, error);
}

void raise_note_open(struct engine *home) {
  struct ff_error error;
  if (!awaits_raise(home)) return;
  /* A store that rejects writes must still open, so that it can be emptied. */
  if (check_unless_recent(home, last_write_before_open(home), &error) != FF_OK)
    engine_log(home, FF_LOG_WARN, "cannot record the check for older engines: %s", error.detail);
}

enum ff_rc raise_if_due(struct engine *home, bool *applied, struct ff_error *error) {
  bool is_due = false;
  if (awaits_raise(home)) TRY(check_engines(home, 0, &is_due, error));
  if (!is_due) return FF_OK;
  TRY(raise_members(home, RECORD_FORMAT, applied, error));
  engine_log(home, FF_LOG_INFO,
             "raised the store to format %d, because no older engine has connected for seven days",
             RECORD_FORMAT);
  return FF_OK;
}

/* A program without scanners is usually short-lived, so it doesn't start a raise. */
static bool should_try_raise(struct engine *home) {
  struct ff_error ignored;
  int64_t due_at;
  return home->due->scanners_started &&
         engine_now(home) >= modules_of(home)->format_raise->retry_at &&
         raise_due_at(home, &due_at, &ignored) == FF_OK && due_at && store_now(home) >= due_at;
}

static int64_t run_round(struct engine *home, struct background_thread *thread) {
  struct ff_error error;
  if (thread->stopping || !awaits_raise(home)) return UNTIL_WOKEN;
  if (!should_try_raise(home)) {
    if (check_unless_recent(home, 0, &error) != FF_OK && error.rc != FF_TRANSPORT)
      engine_log(home, FF_LOG_WARN, "cannot record the check for older engines: %s", error.detail);
  } else if (raise_if_due(home, &(bool){false}, &error) != FF_OK && error.rc != FF_TRANSPORT) {
    modules_of(home)->format_raise->retry_at = engine_now(home) + RETRY_MS;
    engine_log(home, FF_LOG_WARN, "cannot raise the store to format %d: %s", RECORD_FORMAT,
               error.detail);
  }
  return CHECK_MS;
}

void raise_start(struct engine *home) {
  struct background_thread *thread = &modules_of(home)->format_raise->thread;
  if (awaits_raise(home) && !background_start(home, thread, run_round))
    engine_log(home, FF_LOG_WARN, "cannot start the thread that raises the store's format");
}

void raise_stop(struct engine *home) { background_stop(&modules_of(home)->format_raise->thread); }
