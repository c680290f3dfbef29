/*
 * The runs that a call of worker_events watches, as a hash table.
 *
 * The call waits among the other watches and has no thread. After a commit, each written run is looked up here, and the
 * call reads again only if the run's new state can have an event for it.
 */
#include "engine/executor/run_watch.h"
#include "op/command/watch.h"

#include <stdlib.h>

struct watched_lease {
  const struct watched_run *run; /* NULL = the entry is free */
  struct uuid id;
  uint64_t lease_epoch;
};

struct run_watch {
  size_t mask;
  struct watched_lease entries[];
};

static size_t home_of(const struct run_watch *w, struct uuid id) {
  return (size_t)hash_fnv1a64(id.b, sizeof id.b) & w->mask;
}

static struct run_watch *make_table(struct watched_runs runs, const struct handle_body *leases) {
  size_t size = 4;
  while (size < 2 * runs.count) size *= 2;
  struct run_watch *w = heap_zalloc(sizeof *w + size * sizeof *w->entries);
  w->mask = size - 1;
  for (size_t i = 0; i < runs.count; i++) {
    if (!leases[i].lease_epoch) continue;
    size_t at = home_of(w, leases[i].execution.uuid);
    while (w->entries[at].run) at = (at + 1) & w->mask;
    w->entries[at] =
        (struct watched_lease){&runs.items[i], leases[i].execution.uuid, leases[i].lease_epoch};
  }
  return w;
}

enum ff_rc run_watch_begin(struct engine *e, struct call *call, struct ff_error *error) {
  const struct worker_events_args *a = call->args;
  struct handle_body *leases = NULL;
  struct arena arena;
  arena_init(&arena);
  enum ff_rc rc = watch_decode(&e->config, a, &arena, &leases, error);
  if (rc == FF_OK) call->run_watch = make_table(a->runs, leases);
  call->watched_runs = (uint32_t)a->runs.count;
  arena_fini(&arena);
  return rc;
}

void run_watch_end(struct call *call) {
  free(call->run_watch);
  call->run_watch = NULL;
}

bool run_watch_wakes(const struct call *call, const struct execution *x) {
  const struct run_watch *w = call->run_watch;
  for (size_t at = home_of(w, x->id); w->entries[at].run; at = (at + 1) & w->mask) {
    const struct watched_lease *l = &w->entries[at];
    if (uuid_equal(l->id, x->id) && watch_may_have_events(l->run, l->lease_epoch, x)) return true;
  }
  return false;
}

bool run_watch_lists_idle(const struct call *call, struct uuid run, uint64_t lease_epoch) {
  const struct worker_events_args *a = call->args;
  const struct run_watch *w = call->run_watch;
  for (size_t at = home_of(w, run); w->entries[at].run; at = (at + 1) & w->mask) {
    const struct watched_lease *l = &w->entries[at];
    if (uuid_equal(l->id, run) && l->lease_epoch == lease_epoch)
      return (uint64_t)(l->run - a->runs.items) < a->idle_runs;
  }
  return false;
}
