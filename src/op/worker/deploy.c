/*
 * Electing the current definitions: see deploy.h.
 */
#include "op/worker/deploy.h"

#include "base/lines.h"
#include "op/execution/task_and_queue.h"
#include "op/publish/subscriptions.h"
#include "op/task/hold.h"
#include "op/task/task.h"
#include "op/worker/limits.h"
#include "op/worker/task_changes.h"

#include <stdlib.h>

/* Older hashes are forgotten, unless they are in use. One that returns after that counts as new. */
enum { APP_VERSIONS_KEPT = 256, APP_TASKS_EXPECTED = 128 };

/* A task enters or leaves a queue. Moves are applied together, so that each queue's list is built once. */
struct queue_move {
  struct ff_str lane_id, task;
  bool enters;
};
struct queue_moves {
  struct queue_move *items;
  size_t count;
};

/* ---- apps ---- */

struct ff_str worker_version(struct arena *arena, const struct worker *w) {
  uint64_t hash = hash_fnv1a64(w->tasks.ptr, w->tasks.len);
  return arena_printf(arena, "%016llx", (unsigned long long)hash);
}

static enum ff_rc record_app_version(struct tx *tx, const struct worker *w) {
  struct task_app key = {.name = w->app};
  const struct task_app *read;
  struct arena *arena = tx_arena(tx);
  TRY(tx_get_task_app(tx, &key, &read));
  struct task_app *app = read ? tx_edit_task_app(tx, read) : tx_insert_task_app(tx, &key);
  struct ff_str versions = lines_prepend(arena, app->versions, worker_version(arena, w));
  struct ff_strs all = lines_split(arena, versions);
  if (all.count > APP_VERSIONS_KEPT) all.count = APP_VERSIONS_KEPT;
  app->versions = lines_join(arena, all);
  return FF_OK;
}

/* The newest recorded version of an app that has a live worker. The tasks of one change mostly share it. */
struct current_app {
  struct ff_str name;
  const struct roster_entry *worker; /* NULL if the app has none */
  bool has_newer_version;            /* that has no live worker */
};

static enum ff_rc find_current_app(struct deploy *d, struct ff_str name, struct current_app *out) {
  const struct task_app *app;
  size_t newest = SIZE_MAX;
  if (text_equal(out->name, name)) return FF_OK;
  TRY(tx_get_task_app(d->tx, &(struct task_app){.name = name}, &app));
  *out = (struct current_app){.name = name};
  if (!app) return FF_OK;
  struct ff_strs versions = lines_split(tx_arena(d->tx), tx_edit_task_app(d->tx, app)->versions);
  for (size_t i = 0; i < d->roster.version_count; i++) {
    const struct roster_entry *entry = &d->roster.versions[i];
    if (!text_equal(entry->worker->app, name)) continue;
    struct ff_str version = worker_version(tx_arena(d->tx), entry->worker);
    size_t age = 0;
    while (age < versions.count && !text_equal(versions.items[age], version)) age++;
    if (age < versions.count && age < newest) out->worker = entry, newest = age;
  }
  out->has_newer_version = newest > 0;
  return FF_OK;
}

/* ---- one task ---- */

static struct ff_str elect(const struct roster *roster, const struct registered_task *task) {
  for (struct ff_str rest = task->definitions, hash; lines_next(&rest, &hash);)
    if (roster_count(roster, task->name, hash)) return hash;
  return task->definition;
}

/* A definition names the app that registered it last, although another app may still run it. */
static enum ff_rc transfer_definition(struct deploy *d, const struct task_definition **definition) {
  struct current_app other = {0};
  for (size_t i = 0; i < d->roster.version_count; i++) {
    const struct roster_entry *entry = &d->roster.versions[i];
    struct ff_str hash = roster_entry_definition(entry, (*definition)->name);
    if (!text_equal(hash, (*definition)->definition)) continue;
    if (entry->worker->app.len) TRY(find_current_app(d, entry->worker->app, &other));
    if (entry->worker->app.len && other.worker != entry) continue;
    struct task_definition *moved = tx_edit_task_definition(d->tx, *definition);
    moved->app = entry->worker->app;
    *definition = moved;
    break;
  }
  return FF_OK;
}

static void rank_before(struct arena *arena, struct registered_task *task, struct ff_str definition,
                        struct ff_str successor) {
  struct ff_strs all = lines_split(arena, task->definitions);
  task->definitions = (struct ff_str){0};
  for (size_t i = all.count; i-- > 0;) {
    if (!text_equal(all.items[i], definition))
      task->definitions = lines_prepend(arena, task->definitions, all.items[i]);
    if (text_equal(all.items[i], successor))
      task->definitions = lines_prepend(arena, task->definitions, definition);
  }
}

/* The lines of a task's schedules and `on` subscriptions in one worker's code. */
static enum ff_rc find_triggers(struct tx *tx, const struct roster_entry *worker,
                                struct ff_str task, struct ff_str *out) {
  struct task_definition key = {.name = task, .definition = roster_entry_definition(worker, task)};
  const struct task_definition *found = NULL;
  *out = (struct ff_str){0};
  if (key.definition.len) TRY(tx_get_task_definition(tx, &key, &found));
  if (!found) return FF_OK;
  *out = subscriptions_with_option(tx_arena(tx), found->subscriptions, "on");
  for (struct ff_str rest = found->schedules, line; lines_next(&rest, &line);)
    *out = lines_prepend(tx_arena(tx), *out, line);
  return FF_OK;
}

/* The triggers that a task has in the code of `with`, but not in the code of `without`. */
static enum ff_rc find_extra_triggers(struct tx *tx, const struct roster_entry *with,
                                      const struct roster_entry *without, struct ff_str task,
                                      struct ff_str *out) {
  struct ff_str own, other;
  *out = (struct ff_str){0};
  if (text_equal(roster_entry_definition(with, task), roster_entry_definition(without, task)))
    return FF_OK;
  enum ff_rc worst = find_triggers(tx, with, task, &own);
  tx_note(find_triggers(tx, without, task, &other), &worst);
  TRY(worst);
  for (struct ff_str line; lines_next(&own, &line);)
    if (!lines_contain(other, line)) *out = lines_prepend(tx_arena(tx), *out, line);
  return FF_OK;
}

/* Sets *moves if a trigger that the task has in the code of `from` belongs to another task in the code of `to`. */
static enum ff_rc detect_moved_trigger(struct tx *tx, const struct roster_entry *from,
                                       const struct roster_entry *to, struct ff_str task,
                                       bool *moves) {
  struct ff_str lost, gained;
  enum ff_rc worst = find_extra_triggers(tx, from, to, task, &lost);
  for (size_t i = 0; lost.len && i < to->tasks.count; i++) {
    tx_note(find_extra_triggers(tx, to, from, line_pair(to->tasks.items[i]).key, &gained), &worst);
    for (struct ff_str line; lines_next(&gained, &line);) *moves |= lines_contain(lost, line);
  }
  return worst;
}

/* A new version of a named app can revert a task to an earlier definition. That definition is elected at once only if
 * a trigger would otherwise start two tasks or none, because a hotfix beside a canary looks like a revert. */
static enum ff_rc elect_with_app(struct deploy *d, struct registered_task *task,
                                 struct current_app *app, const struct task_definition **out) {
  struct task_definition key = {.name = task->name, .definition = elect(&d->roster, task)};
  TRY(tx_get_task_definition(d->tx, &key, out));
  if (!*out || !(*out)->app.len) return FF_OK;
  TRY(find_current_app(d, (*out)->app, app));
  if (!app->worker || (*out)->keeps_schedules) return FF_OK;
  key.definition = roster_entry_definition(app->worker, task->name);
  if (!key.definition.len) return transfer_definition(d, out);
  if (text_equal(key.definition, (*out)->definition)) return FF_OK;
  bool moves = false;
  struct roster_entry leaving = {.worker = d->before}; /* its triggers can move back */
  if (d->before) leaving.tasks = lines_split(tx_arena(d->tx), d->before->tasks);
  for (size_t i = 0; i <= d->roster.version_count && !moves; i++) {
    const struct roster_entry *other =
        i < d->roster.version_count ? &d->roster.versions[i] : &leaving;
    if (!other->worker || !text_equal(other->worker->app, app->name)) continue;
    if (!text_equal(roster_entry_definition(other, task->name), (*out)->definition)) continue;
    TRY(detect_moved_trigger(d->tx, other, app->worker, task->name, &moves));
    TRY(detect_moved_trigger(d->tx, app->worker, other, task->name, &moves));
  }
  if (!moves) return FF_OK;
  rank_before(tx_arena(d->tx), task, key.definition, (*out)->definition);
  return tx_get_task_definition(d->tx, &key, out);
}

static bool is_older_than_current(const struct registered_task *task, struct ff_str definition) {
  for (struct ff_str rest = task->definitions, hash; lines_next(&rest, &hash);)
    if (text_equal(hash, task->definition)) return lines_contain(rest, definition);
  return false;
}

static enum ff_rc forget_old_definitions(struct deploy *d, struct registered_task *task) {
  struct ff_strs all = lines_split(tx_arena(d->tx), task->definitions);
  if (all.count <= TASK_DEFINITIONS_KEPT) return FF_OK;
  struct ff_str *kept = arena_copy(tx_arena(d->tx), all.items, all.count * sizeof *kept);
  size_t count = TASK_DEFINITIONS_KEPT;
  enum ff_rc worst = FF_OK;
  for (size_t i = TASK_DEFINITIONS_KEPT; i < all.count; i++) {
    struct task_definition key = {.name = task->name, .definition = all.items[i]};
    const struct task_definition *old = NULL;
    bool in_use = text_equal(key.definition, task->definition) ||
                  roster_count(&d->roster, task->name, key.definition);
    if (in_use) kept[count++] = key.definition;
    else tx_note(tx_get_task_definition(d->tx, &key, &old), &worst);
    if (old) tx_delete_task_definition(d->tx, old);
  }
  task->definitions = lines_join(tx_arena(d->tx), (struct ff_strs){kept, count});
  return worst;
}

static void make_current(struct tx *tx, struct registered_task *task,
                         const struct task_definition *current, struct queue_moves *moves) {
  if (task->lane_id.len && !text_equal(task->lane_id, current->lane_id))
    moves->items[moves->count++] = (struct queue_move){task->lane_id, task->name, false};
  moves->items[moves->count++] = (struct queue_move){current->lane_id, task->name, true};
  if (!text_equal(task->definition, current->definition)) task->updated_at = tx_now(tx);
  task->definition = current->definition;
  task->app = current->app;
#define COPY(type, name, flags, words) task->name = current->name;
  RECORD_TASK_SETTINGS(COPY)
#undef COPY
}

/* A task whose workers have merely stopped is not orphaned. It is if newer workers run without it. */
static bool was_replaced(const struct deploy *d) {
  if (d->after || !d->before) return true;
  for (size_t i = 0; i < d->roster.count; i++)
    if (d->roster.items[i].worker->registered_at_ms >= d->before->registered_at_ms) return true;
  return false;
}

static struct schedule_starts starts_of(struct schedule_starts all, struct ff_str task) {
  while (all.count && !text_equal(all.items->task, task)) all.items++, all.count--;
  size_t count = 0;
  while (count < all.count && text_equal(all.items[count].task, task)) count++;
  return (struct schedule_starts){all.items, count};
}

/* If other running apps define a task with this name, their current schedules and subscriptions stay too. */
static enum ff_rc add_schedules_of_other_apps(struct deploy *d, const struct registered_task *task,
                                              struct ff_str *wanted, struct ff_str *events) {
  struct current_app other = {0};
  for (size_t i = 0; i < d->roster.version_count; i++) {
    const struct roster_entry *entry = &d->roster.versions[i];
    const struct task_definition *definition;
    if (!entry->worker->app.len || text_equal(entry->worker->app, task->app)) continue;
    struct task_definition key = {.name = task->name,
                                  .definition = roster_entry_definition(entry, task->name)};
    if (!key.definition.len) continue;
    TRY(find_current_app(d, entry->worker->app, &other));
    if (other.worker != entry) continue;
    TRY(tx_get_task_definition(d->tx, &key, &definition));
    if (!definition) continue;
    for (struct ff_str rest = definition->schedules, line; lines_next(&rest, &line);)
      *wanted = lines_prepend(tx_arena(d->tx), *wanted, line);
    for (struct ff_str rest = definition->subscriptions, line; lines_next(&rest, &line);)
      *events = lines_prepend(tx_arena(d->tx), *events, line);
  }
  return FF_OK;
}

/* Sets *moves if another task in the app's current version has taken over a trigger of an omitted task. Without a
 * worker to compare with, that is decided only once, when the task is first omitted. */
static enum ff_rc detect_takeover(struct deploy *d, const struct registered_task *task,
                                  const struct current_app *app, bool *moves) {
  struct arena *arena = tx_arena(d->tx);
  struct roster_entry leaving = {.worker = d->before};
  bool has_worker = false;
  if (d->before) leaving.tasks = lines_split(arena, d->before->tasks);
  for (size_t i = 0; i <= d->roster.version_count; i++) {
    const struct roster_entry *other =
        i < d->roster.version_count ? &d->roster.versions[i] : &leaving;
    if (!other->worker || !text_equal(roster_entry_definition(other, task->name), task->definition))
      continue;
    has_worker = true;
    TRY(detect_moved_trigger(d->tx, other, app->worker, task->name, moves));
  }
  if (has_worker || task->dropped) return FF_OK;
  struct ff_str line =
      arena_printf(arena, TEXT_FMT "\t" TEXT_FMT, TEXT_ARG(task->name), TEXT_ARG(task->definition));
  return detect_moved_trigger(d->tx, &(struct roster_entry){.tasks = {&line, 1}}, app->worker,
                              task->name, moves);
}

static enum ff_rc decide_drop(struct deploy *d, struct registered_task *task,
                              const struct current_app *app, bool is_defined) {
  bool is_taken_over = false;
  if (!task->app.len || (app->worker && roster_entry_definition(app->worker, task->name).len)) {
    task->dropped = TASK_IN_APP;
    return FF_OK;
  }
  if (!app->worker) {
    if (task->dropped == TASK_LINGERING) task->dropped = TASK_OMITTED;
    return FF_OK;
  }
  TRY(detect_takeover(d, task, app, &is_taken_over));
  bool is_rollback = app->has_newer_version && !is_defined; /* which has its own grace period */
  if (is_taken_over || is_rollback) {
    task->dropped = TASK_DROPPED;
  } else if (is_defined) {
    task->dropped = TASK_OMITTED;
  } else if (task->dropped == TASK_LINGERING) {
    if (tx_now(d->tx) - task->updated_at >= TASK_LINGER_MS) task->dropped = TASK_DROPPED;
  } else if (task->dropped != TASK_DROPPED) {
    bool has_triggers = task->schedule_slots || task->subscriptions.len;
    task->dropped = has_triggers ? TASK_LINGERING : TASK_DROPPED;
    if (!has_triggers) return FF_OK;
    task->updated_at = tx_now(d->tx);
    return hold_check_task_by(d->tx, task->name, task->updated_at + TASK_LINGER_MS);
  }
  return FF_OK;
}

static enum ff_rc settle_task(struct deploy *d, struct ff_str name, struct current_app *app,
                              struct queue_moves *moves) {
  const struct registered_task *read;
  const struct task_definition *current;
  enum ff_rc worst = hold_recheck(d->tx, name);
  TRY(task_find(d->tx, name, &read));
  if (!read) return worst;
  struct registered_task *task = tx_edit_registered_task(d->tx, read);
  TRY(elect_with_app(d, task, app, &current));
  if (!current) return worst;
  bool is_fallback = is_older_than_current(task, current->definition);
  bool stays_in_app = task->app.len && text_equal(task->app, current->app);
  struct registered_task before = *task;
  make_current(d->tx, task, current, moves);
  tx_note(task_record_changes(d->tx, &d->roster, &before, task), &worst);
  tx_note(forget_old_definitions(d, task), &worst);
  if (task->app.len) TRY(find_current_app(d, task->app, app));
  if (stays_in_app && !app->has_newer_version) is_fallback = false;
  bool is_defined = roster_count(&d->roster, name, (struct ff_str){0}) > 0;
  TRY(decide_drop(d, task, app, is_defined));
  bool is_dropped = task->dropped == TASK_DROPPED;
  task->orphaned = !is_defined && !task->app.len && current->schedules.len &&
                   (task->orphaned || was_replaced(d));
  if (current->keeps_schedules && !is_dropped) return worst;
  struct ff_str wanted = is_dropped ? (struct ff_str){0} : current->schedules;
  /* A dropped task keeps cancel_on for its unfinished runs. */
  struct arena *arena = tx_arena(d->tx);
  struct ff_str events = current->subscriptions;
  if (is_dropped) events = subscriptions_with_option(arena, task->subscriptions, "cancel_on");
  TRY(add_schedules_of_other_apps(d, task, &wanted, &events));
  if (is_dropped) is_fallback = app->has_newer_version && !is_defined;
  if (is_dropped && is_defined &&
      subscriptions_with_option(arena, events, "on").len <
          subscriptions_with_option(arena, task->subscriptions, "on").len)
    d->unsubscribed = lines_prepend(arena, d->unsubscribed, name);
  tx_note(subscriptions_follow(d->tx, task, events, is_fallback, &d->gained_events), &worst);
  tx_note(schedules_follow(d->tx, task, wanted, starts_of(d->starts, name), is_fallback,
                           &d->schedule_changes, d->error),
          &worst);
  return worst;
}

/* ---- queues ---- */

static int compare_moves(const void *a, const void *b) {
  const struct queue_move *x = a, *y = b;
  int order = text_compare(x->lane_id, y->lane_id);
  return order ? order : text_compare(x->task, y->task);
}

static enum ff_rc move_in_lane(struct tx *tx, const struct queue_move *moves, size_t count) {
  struct arena *arena = tx_arena(tx);
  struct lane key = {.lane_id = moves->lane_id};
  const struct lane *read;
  TRY(tx_get_lane(tx, &key, &read));
  struct ff_strs before = lines_split(arena, read ? read->tasks : (struct ff_str){0});
  struct ff_str *names = ARENA_ARRAY(arena, struct ff_str, before.count + count);
  size_t kept = 0;
  for (size_t i = 0; i < before.count; i++) {
    struct queue_move same = {key.lane_id, before.items[i], false};
    if (!bsearch(&same, moves, count, sizeof same, compare_moves)) names[kept++] = same.task;
  }
  for (size_t i = 0; i < count; i++)
    if (moves[i].enters) names[kept++] = moves[i].task;
  struct ff_str after = lines_join(arena, names_sort_unique(names, kept));
  if (read && text_equal(read->tasks, after)) return FF_OK;
  struct lane *lane = read ? tx_edit_lane(tx, read) : tx_insert_lane(tx, &key);
  lane->tasks = after;
  if (read) return FF_OK;
  lane->registered_at = tx_now(tx);
  lane->registered_by = TEXT_LIT("register_tasks");
  return FF_OK;
}

static enum ff_rc apply_moves(struct tx *tx, struct queue_moves moves) {
  enum ff_rc worst = FF_OK;
  qsort(moves.items, moves.count, sizeof *moves.items, compare_moves);
  for (size_t first = 0, end; first < moves.count; first = end) {
    end = first + 1;
    while (end < moves.count && text_equal(moves.items[end].lane_id, moves.items[first].lane_id))
      end++;
    tx_note(move_in_lane(tx, moves.items + first, end - first), &worst);
  }
  return worst;
}

/* ---- all tasks of a change ---- */

struct names {
  struct ff_str *items;
  size_t count, capacity;
};

static void add_name(struct arena *arena, struct names *names, struct ff_str name) {
  if (names->count == names->capacity) {
    names->capacity = 2 * names->capacity + 16;
    struct ff_str *grown = ARENA_ARRAY(arena, struct ff_str, names->capacity);
    if (names->count) memcpy(grown, names->items, names->count * sizeof *grown);
    names->items = grown;
  }
  names->items[names->count++] = name;
}

/* The scan omits tasks that this operation has changed, but those are in the worker's own list. */
static enum ff_rc add_tasks_of(struct tx *tx, const struct worker *w, struct names *names) {
  struct registered_task from = {.app = w->app};
  struct tx_scan scan;
  for (struct ff_str rest = w->tasks, line; lines_next(&rest, &line);)
    add_name(tx_arena(tx), names, line_pair(line).key);
  if (!w->app.len) return FF_OK;
  TRY(tx_scan_open(tx, INDEX_task_by_app, &from, false, APP_TASKS_EXPECTED, &scan));
  for (;;) {
    const void *task = NULL;
    TRY(tx_scan_next(&scan, &task));
    if (!task) return FF_OK;
    add_name(tx_arena(tx), names, ((const struct registered_task *)task)->name);
  }
}

static enum ff_rc settle_tasks(struct deploy *d, struct ff_strs tasks) {
  struct current_app app = {0};
  enum ff_rc worst = FF_OK;
  struct queue_moves moves = {
      .items = ARENA_ARRAY(tx_arena(d->tx), struct queue_move, 2 * tasks.count + 1)};
  for (size_t i = 0; i < tasks.count; i++)
    tx_note(settle_task(d, tasks.items[i], &app, &moves), &worst);
  tx_note(apply_moves(d->tx, moves), &worst);
  TRY(worst);
  TRY(schedules_mark_substitutes(d->tx, &d->schedule_changes));
  return subscriptions_settle(d->tx, d->gained_events, tasks);
}

enum ff_rc deploy_settle(struct deploy *d) {
  struct names names = {0};
  enum ff_rc worst = task_limits_settle(d);
  if (d->after && d->after->app.len && !d->keeps_schedules)
    tx_note(record_app_version(d->tx, d->after), &worst);
  if (d->before) tx_note(add_tasks_of(d->tx, d->before, &names), &worst);
  if (d->after) tx_note(add_tasks_of(d->tx, d->after, &names), &worst);
  TRY(worst);
  return settle_tasks(d, names_sort_unique(names.items, names.count));
}

enum ff_rc deploy_end_lingering(struct tx *tx, struct ff_str task, struct ff_error *e) {
  struct deploy d = {.tx = tx, .error = e};
  TRY(roster_load(tx, (struct ff_str){0}, &d.roster));
  return settle_tasks(&d, (struct ff_strs){&task, 1});
}

enum ff_rc deploy_remove_worker(struct tx *tx, const struct worker *w, struct ff_error *e) {
  struct deploy d = {.tx = tx, .before = w, .error = e};
  if (!text_present(w->tasks)) return FF_OK;
  TRY(roster_load(tx, w->worker_instance_id, &d.roster));
  return deploy_settle(&d);
}
