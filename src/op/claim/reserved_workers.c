/*
 * See reserved_workers.h. A line has the run, its crash count and `until`, and then a tab and the worker.
 */
#include "op/claim/reserved_workers.h"

#include "base/lines.h"
#include "op/claim/trial.h"
#include "op/task/hold.h"

#include <stdlib.h>

static const struct setting setting_key = {
    .name = {RESERVED_WORKERS_SETTING, sizeof RESERVED_WORKERS_SETTING - 1}};

static enum ff_rc load_entry(struct tx *tx, struct ff_str line, struct reserved_workers *all) {
  struct ff_pair parts = line_pair(line);
  struct worker worker_key = roster_key(parts.value);
  struct execution run_key = {0};
  struct reserved_worker entry = {0};
  char *rest = NULL;
  const char *fields = arena_printf(tx_arena(tx), TEXT_FMT, TEXT_ARG(parts.key)).ptr;
  if (parts.key.len < 36 || !uuid_parse(text_of(fields, 36), &run_key.id)) return FF_OK;
  run_key.partition = (uint16_t)strtoul(fields + 36, &rest, 10);
  unsigned long crashes = strtoul(rest, &rest, 10);
  entry.until = strtoll(rest, NULL, 10);
  enum ff_rc worst = tx_get_execution(tx, &run_key, &entry.run);
  tx_note(tx_get_worker(tx, &worker_key, &entry.worker), &worst);
  if (worst != FF_OK) return worst == FF_UNREADABLE ? FF_OK : worst;
  const struct execution *x = entry.run;
  if (!x || x->lease_reclaim_count != crashes) return FF_OK;
  if (!worker_is_live(entry.worker, tx_now(tx)) || entry.worker->stopping) return FF_OK;
  entry.is_isolating = trial_is_running(tx, x) && tx_now(tx) < entry.until &&
                       entry.until == x->lease_acquired_at + TRIAL_MS &&
                       text_equal(x->worker_instance_id, parts.value);
  bool waits = execution_is_ready(x) && execution_lost_its_worker(x), paused = false;
  if (waits) TRY(task_runs_are_paused(tx, x->execution_kind, x->kind_offer, &paused));
  if (entry.is_isolating || (waits && !paused)) all->items[all->count++] = entry;
  return FF_OK;
}

enum ff_rc reserved_workers_load(struct tx *tx, struct reserved_workers *all) {
  const struct setting *stored = NULL;
  enum ff_rc worst = FF_OK;
  all->count = 0;
  TRY(tx_get_setting(tx, &setting_key, &stored));
  if (!stored) return FF_OK;
  for (struct ff_str rest = stored->value, line; lines_next(&rest, &line);)
    if (all->count < RESERVED_WORKERS_MAX) tx_note(load_entry(tx, line, all), &worst);
  return worst;
}

enum ff_rc reserved_workers_save(struct tx *tx, const struct reserved_workers *all) {
  const struct setting *stored = NULL;
  struct ff_str lines[RESERVED_WORKERS_MAX];
  TRY(tx_get_setting(tx, &setting_key, &stored));
  for (uint32_t i = 0; i < all->count; i++) {
    const struct reserved_worker *entry = &all->items[i];
    char id[37];
    uuid_format(entry->run->id, id);
    lines[i] = arena_printf(tx_arena(tx), "%s %u %u %lld\t" TEXT_FMT, id, entry->run->partition,
                            entry->run->lease_reclaim_count, (long long)entry->until,
                            TEXT_ARG(entry->worker->worker_instance_id));
  }
  struct setting *row = stored ? tx_edit_setting(tx, stored) : tx_insert_setting(tx, &setting_key);
  row->value =
      all->count ? lines_join(tx_arena(tx), (struct ff_strs){lines, all->count}) : TEXT_LIT("");
  return FF_OK;
}

void reserved_workers_set(struct reserved_workers *all, struct reserved_worker entry) {
  const struct reserved_worker *old = reserved_workers_find(all, entry.run);
  if (old || all->count == RESERVED_WORKERS_MAX) { /* a full list loses its oldest entry */
    size_t at = old ? (size_t)(old - all->items) : 0;
    memmove(all->items + at, all->items + at + 1, (--all->count - at) * sizeof entry);
  }
  if (entry.worker) all->items[all->count++] = entry;
}

const struct reserved_worker *reserved_workers_find(const struct reserved_workers *all,
                                                    const struct execution *run) {
  for (uint32_t i = 0; i < all->count; i++)
    if (uuid_equal(all->items[i].run->id, run->id)) return &all->items[i];
  return NULL;
}

bool worker_is_registered_for(const struct worker *w, const struct execution *x,
                              struct ff_str queue) {
  if (!lines_contain(w->lanes, queue) && !lines_contain(w->lanes, x->lane_id)) return false;
  if (!text_present(w->tasks)) return true;
  for (struct ff_str rest = w->tasks, line; lines_next(&rest, &line);)
    if (text_equal(line_pair(line).key, x->execution_kind)) return true;
  return false;
}

/* Containers can have the same host name and pid, but `machine` includes the pid namespace. */
bool workers_share_process(const struct worker *a, const struct worker *b) {
  if (!a->pid || !a->host.len) return text_equal(a->worker_instance_id, b->worker_instance_id);
  return a->pid == b->pid && text_equal(a->host, b->host) && text_equal(a->machine, b->machine) &&
         text_equal(a->process_start, b->process_start);
}

bool workers_are_replicas(const struct worker *a, const struct worker *b) {
  return text_equal(a->worker_id, b->worker_id) && text_equal(a->lanes, b->lanes) &&
         text_equal(a->capabilities, b->capabilities);
}
