/*
 * The runs that a call of worker_events watches, as a hash table.
 *
 * The call waits among the other watches and has no thread. After a commit, each written run is looked up here, and the
 * call reads again only if the run's new state can have an event for it.
 */
#include "engine/executor/run_watch.h"
#include "op/command/watch.h"
#include "op/step/open_steps.h"
#include "op/tx/vec.h"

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

/* ---- events from a commit ---- */

static bool is_watched(const struct run_watch *w, struct uuid run) {
  for (size_t at = home_of(w, run); w->entries[at].run; at = (at + 1) & w->mask)
    if (uuid_equal(w->entries[at].id, run)) return true;
  return false;
}

/* The value of a child's step is in the child's own row. */
static bool is_source_of_events(const void *call, const struct record_write *write) {
  const struct run_watch *w = ((const struct call *)call)->run_watch;
  const struct execution *run = write->record;
  const struct step *step = write->record;
  if (write->record_kind == RECORD_KIND_step)
    return step->saved && is_watched(w, step->execution_id);
  if (write->record_kind != RECORD_KIND_execution) return false;
  return run_watch_wakes(call, run) ||
         (run->lifecycle_phase == FF_lifecycle_phase_terminal && is_watched(w, run->parent_id));
}

void run_watch_add_commit(struct call *call, const struct record_changes *changes) {
  for (uint32_t i = 0; i < changes->write_count; i++) {
    const struct record_write *w = &changes->writes[i];
    if (w->record_kind != RECORD_KIND_execution || !run_watch_wakes(call, w->record)) continue;
    watch_cache_add_commit(&call->watch_cache, changes, is_source_of_events, call);
    return;
  }
}

/* A read of only the watched runs that one commit has changed. */
struct commit_read {
  struct arena *arena;
  struct record_changes commit;
  VEC(struct watched_run) runs;
  VEC(const struct watched_run *) originals; /* in the call's arguments */
  VEC(struct record_get) gets;
  VEC(struct record_scan) scans;
};

static const struct step *find_finished_step(const struct record_changes *commit,
                                             const struct execution *x, uint64_t seq) {
  for (uint32_t i = 0; i < commit->write_count; i++) {
    const struct step *s = commit->writes[i].record;
    if (commit->writes[i].record_kind == RECORD_KIND_step && s->saved == seq &&
        s->generation == x->generation && uuid_equal(s->execution_id, x->id))
      return s;
  }
  return NULL;
}

/* Each seq belongs to one step, so the range is known if the commit has a step for each. */
static void add_finished_steps(struct commit_read *r, const struct execution *x, uint64_t after) {
  if (x->last_wait_seq <= after || x->last_wait_seq - after > r->commit.write_count) return;
  uint32_t count = (uint32_t)(x->last_wait_seq - after);
  const void **steps = ARENA_ARRAY(r->arena, const void *, count);
  for (uint32_t i = 0; i < count; i++) {
    steps[i] = find_finished_step(&r->commit, x, after + 1 + i);
    if (!steps[i]) return;
  }
  struct step from = steps_finished_start(x, after);
  struct record_scan scan = {.index = INDEX_step_finished,
                             .from = arena_copy(r->arena, &from, sizeof from),
                             .after = true,
                             .limit = count,
                             .records = steps,
                             .count = count};
  VEC_PUSH(r->arena, r->scans, scan);
}

/* A commit can be reported late. Its row may then be older than the worker's lease, which would look lost. */
static bool is_newer_than_last_read(const struct call *call, const struct execution *x) {
  const struct seen_row *seen = (const void *)call->seen_rows.ptr;
  for (size_t i = 0; i < call->seen_rows.len / sizeof *seen; i++)
    if (seen[i].kind == RECORD_KIND_execution && uuid_equal(seen[i].id.uuid, x->id))
      return seen[i].version > 0 && (uint64_t)seen[i].version < x->head.version;
  return false;
}

static void add_run(struct commit_read *r, const struct call *call, const struct execution *x) {
  const struct run_watch *w = call->run_watch;
  struct record_get get = {.kind = RECORD_KIND_execution, .key = x, .record = x};
  VEC_PUSH(r->arena, r->gets, get);
  if (!run_watch_wakes(call, x) || !is_newer_than_last_read(call, x)) return;
  for (size_t at = home_of(w, x->id); w->entries[at].run; at = (at + 1) & w->mask) {
    const struct watched_lease *l = &w->entries[at];
    if (!uuid_equal(l->id, x->id) || !watch_may_have_events(l->run, l->lease_epoch, x)) continue;
    VEC_PUSH(r->arena, r->runs, *l->run);
    VEC_PUSH(r->arena, r->originals, l->run);
    add_finished_steps(r, x, l->run->after);
  }
}

const struct worker_events_result *run_watch_read_commit(struct engine *e, const struct call *call,
                                                         const struct caller *caller,
                                                         struct arena *arena) {
  const struct worker_events_args *all = call->args;
  struct commit_read r = {.arena = arena, .commit = watch_cache_given(&call->watch_cache)};
  for (uint32_t i = 0; i < r.commit.write_count; i++)
    if (r.commit.writes[i].record_kind == RECORD_KIND_execution)
      add_run(&r, call, r.commit.writes[i].record);
  if (!r.runs.count) return NULL;

  struct worker_events_args args = {.size = all->size, .runs = {r.runs.items, r.runs.count}};
  struct read_loads rows = {r.gets.items, r.scans.items, r.gets.count, r.scans.count};
  struct read read = {.op = OP_worker_events, .args = &args, .caller = caller};
  read_run_on_rows(e, &read, &rows, arena);
  struct worker_events_result *result = read.result;
  if (read.rc != FF_OK || !result->events.count) return NULL;
  struct watch_event *events =
      arena_copy(arena, result->events.items, result->events.count * sizeof *events);
  for (size_t i = 0; i < result->events.count; i++)
    events[i].run = (uint32_t)(r.originals.items[events[i].run] - all->runs.items);
  result->events.items = events;
  return result;
}
