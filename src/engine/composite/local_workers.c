/*
 * The list of worker processes on this machine.
 */
#include "engine/composite/local_workers.h"

#include "base/os/os.h"
#include "base/process.h"
#include "engine/common/clock.h"
#include "engine/executor/state.h"

#include <stdlib.h>

enum { CHECK_INTERVAL_MS = 200, REPORT_WAIT_MS = 5000 };

struct local_workers {
  struct local_worker *first;
};

static void free_workers(void *state) {
  struct local_workers *all = state;
  for (struct local_worker *w; (w = all->first); free(w)) all->first = w->next;
}

const struct module local_workers_module = {.state_size = sizeof(struct local_workers),
                                            .fini = free_workers};

static struct local_worker **find_link(struct engine *e, struct ff_str instance) {
  struct local_worker **link = &modules_of(e)->local_workers->first;
  while (*link && !text_equal_c(instance, (*link)->instance)) link = &(*link)->next;
  return link;
}

void local_workers_add(struct engine *e, struct ff_str machine, const struct ff_neighbor *worker) {
  if (!worker->pid || worker->pid > INT32_MAX || config_is_shard(&e->config)) return;
  /* macOS and Windows have no /proc, so a worker reports that it uses the embedded server. */
  bool is_embedded = os_is_portable() && text_equal_c(machine, "embedded");
  if (!is_embedded && !(worker->process_start.len && process_is_local(machine))) return;
  engine_lock(e);
  struct local_worker **link = find_link(e, worker->worker_instance_id);
  bool is_new = !*link;
  if (is_new) *link = heap_zalloc(sizeof **link);
  struct local_worker *w = *link;
  w->pid = (int)worker->pid;
  snprintf(w->process_start, sizeof w->process_start, TEXT_FMT, TEXT_ARG(worker->process_start));
  snprintf(w->instance, sizeof w->instance, TEXT_FMT, TEXT_ARG(worker->worker_instance_id));
  if (is_new) atomic_store(&e->due->next_worker_check, 1);
  engine_unlock(e);
  if (is_new) duties_wake(e);
}

void local_workers_expect_report(struct engine *e, struct ff_str worker_instance_id) {
  engine_lock(e);
  struct local_worker *w = *find_link(e, worker_instance_id);
  if (w) w->reports_exit = true;
  engine_unlock(e);
}

bool local_workers_awaits_report(struct engine *e, struct ff_str worker_instance_id) {
  int64_t now = engine_now(e);
  engine_lock(e);
  struct local_worker *w = *find_link(e, worker_instance_id);
  if (w && !w->exited_at) w->exited_at = now;
  bool awaits = w && w->reports_exit && now - w->exited_at < REPORT_WAIT_MS;
  engine_unlock(e);
  return awaits;
}

void local_workers_remove(struct engine *e, struct ff_str worker_instance_id) {
  engine_lock(e);
  struct local_worker **link = find_link(e, worker_instance_id), *w = *link;
  if (w) *link = w->next;
  engine_unlock(e);
  free(w);
}

struct local_worker *local_workers_begin_check(struct engine *e, struct arena *arena) {
  struct local_worker *copy = NULL;
  engine_lock(e);
  for (const struct local_worker *w = modules_of(e)->local_workers->first; w; w = w->next) {
    struct local_worker *item = arena_copy(arena, w, sizeof *w);
    item->next = copy;
    copy = item;
  }
  atomic_store(&e->due->next_worker_check, copy ? engine_now(e) + CHECK_INTERVAL_MS : 0);
  engine_unlock(e);
  return copy;
}
