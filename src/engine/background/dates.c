/*
 * After the clock is set, scans all runs that wait for a time and adjusts the absolute dates that users have given.
 *
 * The scan runs page by page in the background. A process that hasn't noticed the change still converts dates with the
 * old offset, so the final scan starts only when all processes have noticed. The offset of that scan is then stored, so
 * that the next engine to open the store knows whether dates still need adjusting.
 */
#include "engine/background/dates.h"

#include "engine/background/time.h"
#include "engine/common/clock.h"
#include "engine/common/log.h"
#include "engine/executor/internal.h"
#include "engine/executor/read.h"
#include "engine/executor/state.h"
#include "store/calls.h"

#define PAGE 256
#define ALL_KNOW_MS 5000 /* until every process has noticed that the clock was set */
#define PAUSE_MS 1000    /* before a retry */

struct date_walk {
  int64_t ahead_ms;     /* of the clock when it began */
  int64_t began_at;     /* 0: none is in progress */
  int64_t go_on_at;     /* not before */
  struct due_item last; /* that was seen; execution nil = none yet */
};

const struct module date_walk_module = {.state_size = sizeof(struct date_walk)};

static bool is_near(int64_t a, int64_t b) { return a - b <= TIME_STEP_MS && b - a <= TIME_STEP_MS; }

int64_t dates_due(const struct engine *e) {
  bool idle = !e->is_writable || !e->due->scanners_started ||
              is_near(store_clock_ahead(e), time_saved(e)->dates_ahead_ms);
  return idle ? INT64_MAX : modules_of(e)->date_walk->go_on_at;
}

static enum ff_rc move(struct engine *e, const struct list_dates_result *found,
                       struct ff_error *error) {
  struct call call = {.op = OP_run_scanner};
  arena_init(&call.arena);
  call_reserve(&call, found->count);
  for (uint32_t i = 0; i < found->count; i++) {
    struct move_dates_args *args = ARENA_NEW(&call.arena, struct move_dates_args);
    *args = (struct move_dates_args){sizeof *args, found->items[i]};
    call_request(e, &call, OP_move_dates, args);
  }
  enum ff_rc rc = internal_run(e, &call, error);
  for (uint32_t i = 0; rc == FF_OK && i < found->count; i++) {
    if (call.requests[i].rc == FF_OK) continue;
    if (call.requests[i].error.code == FF_CODE_corruption)
      continue; /* a row that cannot be read has no date */
    *error = call.requests[i].error;
    rc = call.requests[i].rc;
  }
  arena_fini(&call.arena);
  return rc;
}

static enum ff_rc next_page(struct engine *e, bool *ended, bool *any, struct ff_error *error) {
  struct date_walk *w = modules_of(e)->date_walk;
  bool begins = uuid_is_nil(w->last.execution.uuid);
  struct list_dates_args args = {sizeof args, PAGE, begins ? NULL : &w->last};
  struct list_dates_result found;
  struct arena arena;
  arena_init(&arena);
  enum ff_rc rc = read_step(e, OP_list_dates, &args, &found, &arena, error);
  if (rc == FF_OK && found.count) rc = move(e, &found, error);
  if (rc == FF_OK) *ended = found.seen < PAGE, *any = found.count > 0;
  if (rc == FF_OK && found.seen) w->last = found.last;
  arena_fini(&arena);
  return rc;
}

static enum ff_rc save_offset(struct engine *e, int64_t ahead_ms, struct ff_error *error) {
  struct keep_time_args args = {sizeof args, {.dates_ahead_ms = ahead_ms}, true, TIME_STEP_MS};
  struct keep_time_result kept;
  TRY(run_step(e, OP_keep_time, &args, &kept, error));
  *time_saved(e) = kept.kept;
  return FF_OK;
}

bool dates_keep(struct engine *e) {
  struct date_walk *w = modules_of(e)->date_walk;
  struct ff_error error;
  int64_t now = store_now(e), ahead_ms = store_clock_ahead(e);
  bool ended = false, any = false;
  if (!w->began_at || !is_near(ahead_ms, w->ahead_ms))
    *w = (struct date_walk){.ahead_ms = ahead_ms, .began_at = now};
  enum ff_rc rc = next_page(e, &ended, &any, &error);
  if (rc == FF_OK && ended) {
    bool last = w->began_at - time_saved(e)->step_time >= ALL_KNOW_MS;
    *w = (struct date_walk){.go_on_at = now + ALL_KNOW_MS};
    if (last) rc = save_offset(e, ahead_ms, &error);
  }
  if (rc == FF_OK) return any;
  w->go_on_at = now + PAUSE_MS;
  if (!outage_was_logged(&error))
    engine_log(e, FF_LOG_WARN, "cannot adjust scheduled times after a clock change: %s",
               error.detail);
  return any;
}
