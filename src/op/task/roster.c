/*
 * The workers of task definitions: see roster.h.
 */
#include "op/task/roster.h"

#include "base/lines.h"
#include "op/hooks.h"

#include <stdlib.h>

enum { WORKERS_EXPECTED = 256, VERSIONS_COMPARED_MAX = 32 };

static struct roster_entry *find_version(const struct roster *roster, const struct worker *w) {
  for (size_t age = 1; age <= roster->version_count && age <= VERSIONS_COMPARED_MAX; age++) {
    struct roster_entry *version = &roster->versions[roster->version_count - age];
    if (text_equal(version->worker->app, w->app) && text_equal(version->worker->tasks, w->tasks))
      return version;
  }
  return NULL;
}

void roster_add(struct arena *arena, struct roster *roster, const struct worker *w) {
  struct roster_entry *version = find_version(roster, w);
  if (!version) {
    version = &roster->versions[roster->version_count++];
    *version = (struct roster_entry){.worker = w, .tasks = lines_split(arena, w->tasks)};
  }
  version->replicas++;
  roster->items[roster->count++] = (struct roster_entry){.worker = w, .tasks = version->tasks};
}

void roster_declare(struct declare *d) {
  struct worker from = roster_key((struct ff_str){0});
  declare_scan(d, INDEX_worker_by_namespace, &from, false, WORKERS_EXPECTED);
}

static enum ff_rc load_workers(struct tx *tx, struct ff_str without, bool with_tasks,
                               struct roster *roster) {
  struct worker from = roster_key((struct ff_str){0});
  struct tx_scan scan;
  const void *record = NULL;
  size_t stored = 0;
  TRY(tx_scan_open(tx, INDEX_worker_by_namespace, &from, false, WORKERS_EXPECTED, &scan));
  struct tx_scan again = scan;
  do {
    TRY(tx_scan_next(&scan, &record));
    stored++;
  } while (record);
  *roster = (struct roster){.items = ARENA_ARRAY(tx_arena(tx), struct roster_entry, stored),
                            .versions = ARENA_ARRAY(tx_arena(tx), struct roster_entry, stored)};
  for (const struct worker *w; (w = tx_scan_next_loaded(&again));) {
    bool counts = text_present(w->tasks) == with_tasks && worker_is_live(w, tx_now(tx));
    if (counts && !text_equal(w->worker_instance_id, without)) roster_add(tx_arena(tx), roster, w);
  }
  return FF_OK;
}

enum ff_rc roster_load(struct tx *tx, struct ff_str without, struct roster *roster) {
  return load_workers(tx, without, true, roster);
}

enum ff_rc roster_load_taskless(struct tx *tx, struct ff_str without, struct roster *roster) {
  return load_workers(tx, without, false, roster);
}

static int compare_with_line(const void *name, const void *line) {
  return text_compare(*(const struct ff_str *)name, line_pair(*(const struct ff_str *)line).key);
}

struct ff_str roster_entry_definition(const struct roster_entry *entry, struct ff_str task) {
  if (!entry->tasks.count) return (struct ff_str){0};
  const struct ff_str *line =
      bsearch(&task, entry->tasks.items, entry->tasks.count, sizeof *line, compare_with_line);
  return line ? line_pair(*line).value : (struct ff_str){0};
}

uint32_t roster_count(const struct roster *roster, struct ff_str task, struct ff_str definition) {
  uint32_t count = 0;
  for (size_t i = 0; i < roster->version_count; i++) {
    struct ff_str has = roster_entry_definition(&roster->versions[i], task);
    if (has.len && (!definition.len || text_equal(has, definition)))
      count += roster->versions[i].replicas;
  }
  return count;
}

enum ff_rc roster_compensates(struct tx *tx, struct ff_str instance, bool *compensates) {
  struct worker key = roster_key(instance);
  const struct worker *w = NULL;
  if (instance.len) TRY(tx_get_worker(tx, &key, &w));
  *compensates = w && w->compensates;
  return FF_OK;
}

enum ff_rc roster_definition_of(struct tx *tx, struct ff_str instance, struct ff_str task,
                                struct ff_str *definition) {
  struct worker key = roster_key(instance);
  const struct worker *w = NULL;
  *definition = (struct ff_str){0};
  if (instance.len) TRY(tx_get_worker(tx, &key, &w));
  if (!w) return FF_OK;
  for (struct ff_str rest = w->tasks, line; lines_next(&rest, &line);)
    if (text_equal(line_pair(line).key, task)) *definition = line_pair(line).value;
  return FF_OK;
}
