/*
 * Notices when a worker process on this machine exits, so that its runs don't wait for their leases to expire.
 */
#include "engine/background/worker_exits.h"

#include "base/process.h"
#include "engine/common/clock.h"
#include "engine/common/log.h"
#include "engine/composite/local_workers.h"
#include "engine/composite/tasks.h"
#include "engine/executor/state.h"

enum { RETRY_MS = 2000 };

int64_t local_workers_left_ms(const struct engine *e, int64_t now) {
  int64_t at = atomic_load(&e->due->next_worker_check);
  (void)now;
  return !at || atomic_load(&e->gate.closing) ? INT64_MAX : at - engine_now(e);
}

bool local_workers_check(struct engine *e, int64_t now) {
  struct arena arena;
  bool retired = false;
  (void)now;
  arena_init(&arena);
  for (const struct local_worker *w = local_workers_begin_check(e, &arena); w; w = w->next) {
    struct ff_retire_worker_args args = {sizeof args, ff_text(w->instance), true};
    struct ff_retire_worker_result result = {0};
    struct ff_error error;
    if (!process_has_exited(w->pid, w->process_start)) continue;
    if (local_workers_awaits_report(e, ff_text(w->instance))) continue;
    enum ff_rc rc = executor_of(e)->owner
                        ? engine_call(e->front, OP_retire_worker, &args, &result, &error)
                        : retire_worker_run(e, &args, &result, &error);
    if (rc != FF_OK) {
      scan_log_failure(e, SCANNER_WORKERS, &error);
      atomic_store(&e->due->next_worker_check, engine_now(e) + RETRY_MS);
      break;
    }
    retired = true;
    if (result.reclaimed)
      engine_log(e, FF_LOG_WARN, "worker %s (pid %d) has exited; requeued %u of its runs",
                 w->instance, w->pid, result.reclaimed);
  }
  arena_fini(&arena);
  return retired;
}
