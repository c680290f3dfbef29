/*
 * doctor: is the store healthy, and is its work done (U-76, CL-30)?
 *
 * Reads the heads of the indexes of runs, so its cost doesn't grow with their number. Over HTTP
 * it runs on the thread that others wait for, who get their turn between two looks.
 */
#include "engine/doctor/doctor.h"

#include "engine/background/scan.h"
#include "engine/background/shared_count.h"
#include "engine/background/time.h"
#include "engine/boot.h"
#include "engine/common/clock.h"
#include "engine/common/counts.h"
#include "engine/common/due.h"
#include "engine/doctor/format_check.h"
#include "engine/doctor/shard_check.h"
#include "engine/doctor/stuck_check.h"
#include "engine/doctor/zone_check.h"
#include "engine/executor/owner.h"
#include "engine/executor/read.h"
#include "engine/executor/service_calls.h"
#include "engine/executor/settings.h"
#include "flowfabric/limit.h"
#include "flowfabric/publish.h"
#include "flowfabric/signal.h"
#include "flowfabric/worker.h"
#include "op/claim/candidates.h"
#include "op/values/place.h"
#include "store/calls.h"
#include "store/shard_layout.h"

#define LATE_MS 60000
#define SKEW_MS 2000
#define STEP_RECENT_MS 86400000
#define PAGE 100 /* of each index */
#define LIST_PAGE 1000
#define LIST_PAGES_MAX 20 /* of each list; the check then says that it is partial */
#define EVENTS_PAGE 1000
#define LOOP_RECENT_MS 600000
#define MIB 1048576.0
#define NEARLY_FULL 0.9

struct doctor {
  struct engine *e;
  struct arena *arena;
  struct ff_check *check; /* the one that is being made */
  struct ff_worker_details workers;
  struct find_overdue_result overdue;
  struct ff_count_stuck_runs_result stuck;
  bool has_stuck;
  uint32_t pages;  /* that the current check has read after the first of each list */
  bool is_partial; /* it has stopped before the end of a list */
  bool is_unsafe;  /* check_store has found that writes have stopped */
  struct ff_event_readers event_readers;
  struct find_overdue_result overdue_in[SHARDS_MAX + 1]; /* of each member of a sharded store */
};

#define SAY(d, word, ...)                                      \
  ((d)->check->status = (uint8_t)FF_check_status_##word,       \
   (d)->check->detail = arena_printf((d)->arena, __VA_ARGS__))

/* For "100 or more": a full page says nothing of what is behind it. */
static const char *or_more(uint32_t count) { return count == PAGE ? " or more" : ""; }

/* Whether a check should read the page at this cursor. */
static bool has_next_page(struct doctor *d, struct ff_str cursor) {
  d->is_partial |= cursor.len && ++d->pages >= LIST_PAGES_MAX;
  return cursor.len && !d->is_partial;
}

/* ---- the store ---- */

#define TRIM_ADVICE                                                                    \
  "delete a backlog with `ff discard`, or "                                            \
  "delete finished runs, apart from failures that are not dismissed, with `ff call "  \
  "trim_retention retention_ms=3600000 batch_size=1000`; runs that have their own " \
  "retention or a failure handler need `ff erase`"

/* A full store still reads: nothing else here would tell. */
static enum ff_rc check_store(struct doctor *d, struct ff_error *error) {
  struct find_overdue_args args = {.size = sizeof args, .limit = PAGE, .late_ms = LATE_MS};
  struct store_use use;
  int64_t began_us = clock_monotonic_us();
  TRY(read_step(d->e, OP_find_overdue, &args, &d->overdue, d->arena, error));
  long long took_ms = (clock_monotonic_us() - began_us) / 1000;
  TRY(store_room(d->e->store, &use, error));
  double used = (double)use.used / MIB, limit = (double)use.limit / MIB;
  d->is_unsafe |= use.unsafe[0] != '\0';
  if (use.eviction[0])
    SAY(d, fail, "maxmemory-policy is now %s, which lets the server delete runs when memory is "
        "low; set it to noeviction", use.eviction);
  else if (use.unsafe[0]) SAY(d, fail, "accepts no writes: %s", use.unsafe);
  else if (use.limit && use.used > use.limit)
    SAY(d, fail,
        "memory is full (%.1f of %.1f MiB used), so the store rejects new runs; raise %s, %s",
        used, limit, use.setting, TRIM_ADVICE);
  else if (use.is_full) SAY(d, fail, "accepts no writes: %s", use.refuses);
  else if (use.limit && used > NEARLY_FULL * limit)
    SAY(d, warn,
        "memory is nearly full (%.1f of %.1f MiB used), and a full store rejects new runs; raise "
        "%s, %s",
        used, limit, use.setting, TRIM_ADVICE);
  else if (use.refuses || use.waits) SAY(d, warn, "responds in %lld ms, but accepts no writes: %s",
                                         took_ms, use.refuses ? use.refuses : use.waits);
  else if (use.risk) SAY(d, warn, "responds in %lld ms, but %s", took_ms, use.risk);
  else if (use.slowdown[0]) SAY(d, warn, "responds in %lld ms, but %s", took_ms, use.slowdown);
  else SAY(d, ok, "responds in %lld ms", took_ms);
  return FF_OK;
}

static enum ff_rc check_durability(struct doctor *d, struct ff_error *error) {
  const char *durability = d->e->store->traits.durability, *remedy = d->e->store->traits.remedy;
  (void)error;
  if (d->is_unsafe)
    SAY(d, fail, "the database can now lose acknowledged work, so writes have stopped until you "
        "correct its settings");
  else if (strncmp(durability, "fsync", 5) == 0) SAY(d, ok, "%s", durability);
  else SAY(d, warn, "%s: acknowledged work can be lost%s%s", durability, remedy ? "; " : "",
           remedy ? remedy : "");
  return FF_OK;
}

static enum ff_rc check_schema(struct doctor *d, struct ff_error *error) {
  const struct op_config *c = &d->e->config;
  TRY(settle_partitions(d->e, true, error));
  TRY(doctor_check_format(d->e, d->arena, d->check, error));
  d->check->detail = arena_printf(
      d->arena, TEXT_FMT "; %u flow, %u budget and %u quota partitions, as configured",
      TEXT_ARG(d->check->detail), c->flow_partitions, c->budget_partitions, c->quota_partitions);
  return FF_OK;
}

/* The last time that somebody set it, seen by this process or written down by another; absent when nobody has. */
static struct ff_str last_step(const struct doctor *d, bool *recent) {
  const struct store_time *t = &d->e->store->time;
  int64_t at = atomic_load(&t->step_time), step_ms = atomic_load(&t->step_ms);
  if (!at) at = time_saved(d->e)->step_time, step_ms = time_saved(d->e)->step_ms;
  int64_t ago_ms = store_now(d->e) - at;
  *recent = at && ago_ms < STEP_RECENT_MS;
  if (!at) return TEXT_LIT("");
  const char *way = step_ms < 0 ? "back" : "forward";
  double by_s = (double)(step_ms < 0 ? -step_ms : step_ms) / 1000.0;
  return arena_printf(d->arena,
                      "; it was set %s by %.1f s, %.1f min ago, which shifts dates but not "
                      "durations (see doc/reference/guarantees.md#time-and-clocks)",
                      way, by_s, (double)ago_ms / 60000.0);
}

/* As the answers of this moment have shown it. */
static enum ff_rc check_clock(struct doctor *d, struct ff_error *error) {
  int64_t ahead = d->e->store->time.given
                      ? 0
                      : store_now(d->e) + store_clock_ahead(d->e) - clock_wall_ms();
  long long apart = ahead < 0 ? -ahead : ahead;
  const char *where = ahead < 0 ? "behind" : "ahead of";
  bool recent;
  struct ff_str step = last_step(d, &recent);
  (void)error;
  SAY(d, ok,
      "the store's clock is %lld ms %s this machine's"
      TEXT_FMT, apart, where, TEXT_ARG(step));
  if (apart > SKEW_MS || recent) d->check->status = FF_check_status_warn;
  return FF_OK;
}

static enum ff_rc check_secrets(struct doctor *d, struct ff_error *error) {
  struct ff_list_waitpoint_hmac_kids_args args = {.size = sizeof args};
  struct ff_list_waitpoint_hmac_kids_result kids;
  TRY(read_step(d->e, OP_list_waitpoint_hmac_kids, &args, &kids, d->arena, error));
  if (text_nonempty(kids.current_kid))
    SAY(d, ok, "waitpoint tokens are signed with key " TEXT_FMT "; older keys still accepted: %zu",
        TEXT_ARG(kids.current_kid), kids.verifying.count);
  else SAY(d, fail, "no signing key exists, so waitpoint tokens cannot be created or verified");
  return FF_OK;
}

static enum ff_rc check_settings(struct doctor *d, struct ff_error *error) {
  TRY(settings_refresh(d->e, error));
  struct ff_str saved = settings_describe(d->e, d->arena);
  if (saved.len) SAY(d, ok, "saved for every process: " TEXT_FMT, TEXT_ARG(saved));
  else SAY(d, ok, "the store has the default retentions");
  return FF_OK;
}

/* ---- what must happen by itself ---- */

/* When it should look next. What is due is looked for when it is, not at intervals. */
static int64_t next_look(const struct engine *e, int scanner) {
  if (scanner == SCANNER_CANCELS) return atomic_load(&e->due->next_cancel);
  if (scanner == SCANNER_SCHEDULES) return atomic_load(&e->due->next_schedule);
  if (scanner == SCANNER_EVENTS) return atomic_load(&e->due->next_event);
  if (scanner == SCANNER_UNBLOCK) return atomic_load(&e->due->next_unblock);
  if (scanner != SCANNER_PURGE && (SCANNERS_SWEEP & SCANNER_BIT(scanner)))
    return atomic_load(&e->due->next_sweep);
  return scan_next(e);
}

/* By three intervals. 0: the first look is just about to begin. */
static bool is_late(const struct engine *e, int scanner) {
  int64_t next = next_look(e, scanner);
  int64_t last = atomic_load(&e->counts->scanners[scanner].last_started_at);
  int64_t since = next > last ? next : last, now = store_now(e);
  return e->due->intervals_ms[scanner] && since && now > since &&
         now - since > 3 * e->due->intervals_ms[scanner];
}

static bool is_off(const struct engine *e, int scanner) { return !e->due->intervals_ms[scanner]; }

static struct ff_str name_scanners(const struct doctor *d,
                                   bool (*which)(const struct engine *, int scanner)) {
  struct ff_str names = {0};
  for (int i = 0; i < SCANNER_COUNT; i++)
    if (which(d->e, i))
      names = arena_printf(d->arena, TEXT_FMT "%s%s", TEXT_ARG(names), names.len ? ", " : "",
                           scanner_infos[i].name);
  return names;
}

/* They may run in another process: then only what they have left undone shows that they do not. */
static enum ff_rc check_scanners(struct doctor *d, struct ff_error *error) {
  const struct find_overdue_result *o = &d->overdue;
  bool here = d->e->due->scanners_started;
  struct ff_str late = {0}, off = {0};
  struct ff_id id;
  (void)error;
  if (here) late = name_scanners(d, is_late), off = name_scanners(d, is_off);
  exec_id_format(o->first_due, &id);
  if (late.len) SAY(d, fail,
                    "these scanners are more than three intervals late: "
                    TEXT_FMT, TEXT_ARG(late));
  else if (o->due)
    SAY(d, warn, "runs overdue by more than a minute: %u%s, for example %s%s", o->due,
        or_more(o->due), id.text, here ? "" : "; no scanners run in this process");
  else if (off.len) SAY(d, warn,
                        "nothing is overdue, but these scanners are disabled: "
                        TEXT_FMT, TEXT_ARG(off));
  else SAY(d, ok, "nothing is overdue%s", here ? "" : "; no scanners run in this process");
  return FF_OK;
}

static enum ff_rc check_leases(struct doctor *d, struct ff_error *error) {
  const struct find_overdue_result *o = &d->overdue;
  struct ff_id id;
  (void)error;
  exec_id_format(o->first_lease, &id);
  if (o->leases)
    SAY(d, warn, "runs that lost their worker more than a minute ago: %u%s, for example %s",
        o->leases, or_more(o->leases), id.text);
  else SAY(d, ok, "no lease has been expired for more than a minute");
  return FF_OK;
}

static enum ff_rc check_cancels(struct doctor *d, struct ff_error *error) {
  struct list_owing_flows_args args = {.size = sizeof args, .limit = PAGE};
  struct list_owing_flows_result owing;
  uint32_t stuck = 0;
  struct ff_id id;
  TRY(read_step(d->e, OP_list_owing_flows, &args, &owing, d->arena, error));
  while (stuck < owing.count && owing.items[stuck].due_at < d->overdue.now - LATE_MS) stuck++;
  if (stuck) uuid_format_id(owing.items[0].flow_id, &id);
  if (stuck)
    SAY(d, warn, "cancelled flows that still have runs to cancel: %u%s, for example %s", stuck,
        or_more(stuck), id.text);
  else SAY(d, ok, "no flow cancellation is overdue");
  return FF_OK;
}

static enum ff_rc check_event_loops(struct doctor *d, struct ff_error *error) {
  struct ff_list_published_events_args args = {.size = sizeof args, .limit = EVENTS_PAGE};
  struct ff_list_published_events_result newest;
  TRY(read_step(d->e, OP_list_published_events, &args, &newest, d->arena, error));
  int64_t since = store_now(d->e) - LOOP_RECENT_MS;
  for (size_t i = 0; i < newest.events.count; i++) {
    const struct ff_published_event *event = &newest.events.items[i];
    if (!event->loop || event->published_at < since) continue;
    SAY(d, warn,
        "task " TEXT_FMT " recently published \"" TEXT_FMT "\" in a loop of events; see "
        "`ff published %s`, and pause the task if the loop is a mistake",
        TEXT_ARG(event->cause_task), TEXT_ARG(event->name), event->id.text);
    break;
  }
  d->is_partial = newest.events.count == EVENTS_PAGE &&
                  newest.events.items[EVENTS_PAGE - 1].published_at >= since;
  return FF_OK;
}

static enum ff_rc check_events(struct doctor *d, struct ff_error *error) {
  struct list_event_readers_args all = {sizeof all};
  struct list_event_readers_result found;
  TRY(read_step(d->e, OP_list_event_readers, &all, &found, d->arena, error));
  d->event_readers = found.readers;
  struct find_undelivered_args args = {sizeof args};
  struct find_undelivered_result oldest;
  TRY(read_step(d->e, OP_find_undelivered, &args, &oldest, d->arena, error));
  if (oldest.age_ms > LATE_MS)
    SAY(d, warn,
        "event %s is still undelivered after %lld s; check that a server runs the scanner "
        "published_events, and read its log",
        oldest.event.text, (long long)(oldest.age_ms / 1000));
  else
    SAY(d, ok, "no published event is overdue%s",
        found.is_sample ? "; access to events is checked for only a sample of their readers" : "");
  return oldest.age_ms > LATE_MS ? FF_OK : check_event_loops(d, error);
}

/* What SQL has handed in, and nobody could take. */
static enum ff_rc check_submissions(struct doctor *d, struct ff_error *error) {
  struct list_refused_args args = {.size = sizeof args, .limit = PAGE};
  struct list_refused_result refused;
  struct ff_id id;
  TRY(read_step(d->e, OP_list_refused, &args, &refused, d->arena, error));
  const struct submission *first = refused.count ? refused.items[0] : NULL;
  if (first) exec_id_format((struct exec_id){first->partition, first->execution_id}, &id);
  if (first)
    SAY(d, warn, "SQL submissions that could not become runs: %u%s, for example %s: " TEXT_FMT,
        refused.count, or_more(refused.count), id.text, TEXT_ARG(first->problem));
  else SAY(d, ok, "no SQL submission was rejected");
  return FF_OK;
}

/* The keys of one name count as one definition. */
static enum ff_rc count_limits(struct doctor *d, const char *only, size_t *count,
                               struct ff_error *error) {
  struct ff_list_limits_args args = {
      .size = sizeof args, .limit = LIST_PAGE, .only = ff_text(only)};
  struct ff_str counted = {0};
  bool counts_names = !strcmp(only, "defined");
  do {
    struct ff_list_limits_result page;
    TRY(read_step(d->e, OP_list_limits, &args, &page, d->arena, error));
    for (size_t i = 0; i < page.limits.count; i++) {
      struct ff_str name = page.limits.items[i].limit;
      *count += !counts_names || !text_equal(limit_base(name), counted);
      counted = limit_base(name);
    }
    args.cursor = page.next_cursor;
  } while (has_next_page(d, args.cursor));
  return FF_OK;
}

/* The check `stuck` reports the runs that wait for an undefined limit. */
static enum ff_rc check_limits(struct doctor *d, struct ff_error *error) {
  struct list_adopted_names_args all = {sizeof all};
  struct list_adopted_names_result adopted;
  size_t defined = 0, full = 0;
  TRY(count_limits(d, "defined", &defined, error));
  TRY(count_limits(d, "waiting", &full, error));
  TRY(read_step(d->e, OP_list_adopted_names, &all, &adopted, d->arena, error));
  SAY(d, ok, "%zu defined, %zu with waiting runs", defined, full);
  if (!adopted.names.len) return FF_OK;
  SAY(d, ok,
      TEXT_FMT
      "; these names were undefined at the upgrade, and restrict nothing until you define "
      "them: " TEXT_FMT "%s",
      TEXT_ARG(d->check->detail), TEXT_ARG(adopted.names), adopted.is_partial ? " and others" : "");
  if (adopted.has_grace) d->check->status = FF_check_status_warn;
  return FF_OK;
}

/* ---- who works ---- */

static enum ff_rc check_lanes(struct doctor *d, struct ff_error *error) {
  struct ff_list_lanes_args args = {.size = sizeof args, .limit = LIST_PAGE};
  size_t states[FF_lane_state_COUNT] = {0}, total = 0;
  do {
    struct ff_list_lanes_result page;
    TRY(read_step(d->e, OP_list_lanes, &args, &page, d->arena, error));
    for (size_t i = 0; i < page.lanes.count; i++) states[page.lanes.items[i].state]++;
    total += page.lanes.count;
    args.cursor = page.next_cursor;
  } while (has_next_page(d, args.cursor));
  SAY(d, ok, "queues: %zu in total, %zu paused, %zu draining, %zu disabled", total,
      states[FF_lane_state_paused], states[FF_lane_state_draining], states[FF_lane_state_disabled]);
  if (states[FF_lane_state_active] < total) d->check->status = FF_check_status_warn;
  return FF_OK;
}

static enum ff_rc read_stuck_runs(struct doctor *d, struct ff_error *error) {
  if (!d->has_stuck) TRY(shared_count_stuck_runs(d->e, LATE_MS, &d->stuck, d->arena, error));
  d->has_stuck = true;
  return FF_OK;
}

static enum ff_rc check_workers(struct doctor *d, struct ff_error *error) {
  struct ff_list_workers_args args = {.size = sizeof args, .limit = LIST_PAGE};
  struct ff_list_workers_result found;
  TRY(read_step(d->e, OP_list_workers, &args, &found, d->arena, error));
  d->workers = found.details;
  size_t total = found.workers.count;
  while (has_next_page(d, found.cursor)) {
    args.after = found.cursor;
    TRY(read_step(d->e, OP_list_workers, &args, &found, d->arena, error));
    total += found.workers.count;
  }
  TRY(read_stuck_runs(d, error));
  SAY(d, ok, "%zu registered; no queue has waited a minute for one", total);
  stuck_check_workers(d->stuck.groups, d->arena, d->check);
  return FF_OK;
}

static enum ff_rc check_stuck(struct doctor *d, struct ff_error *error) {
  TRY(read_stuck_runs(d, error));
  SAY(d, ok, "no run has been stuck for a minute%s",
      d->stuck.more ? " among those that were examined; `ff queues` counts them all" : "");
  stuck_check_runs(&d->stuck, d->arena, d->check);
  return FF_OK;
}

/* Both lists are sorted. Returns NULL if they have no name in common. */
static const struct ff_str *first_common_name(struct ff_strs a, struct ff_strs b) {
  for (size_t i = 0, k = 0; i < a.count && k < b.count;) {
    int order = text_compare(a.items[i], b.items[k]);
    if (!order) return &a.items[i];
    if (order < 0) i++;
    else k++;
  }
  return NULL;
}

static void warn_of_shared_task(struct doctor *d) {
  for (size_t i = 0; i < d->workers.count; i++) {
    const struct ff_worker_detail *a = &d->workers.items[i];
    for (const struct ff_worker_detail *b = d->workers.items; a->app.len && b < a; b++) {
      if (!b->app.len || text_equal(a->app, b->app)) continue;
      const struct ff_str *task = first_common_name(a->tasks, b->tasks);
      if (!task) continue;
      SAY(d, warn,
          TEXT_FMT "; the apps \"" TEXT_FMT "\" and \"" TEXT_FMT "\" both define the task \""
          TEXT_FMT "\" and take each other's runs; rename one task, unless it is moving between "
          "the apps",
          TEXT_ARG(d->check->detail), TEXT_ARG(b->app), TEXT_ARG(a->app), TEXT_ARG(*task));
      return;
    }
  }
}

/* Schedules that outlived their task fire for ever, and nothing executes their runs. */
static enum ff_rc warn_of_orphans(struct doctor *d, struct ff_error *error) {
  struct ff_list_schedules_args args = {
      .size = sizeof args, .limit = LIST_PAGE, .omit = TEXT_LIT("dynamic")};
  struct ff_str first = {0};
  size_t orphans = 0;
  do {
    struct ff_list_schedules_result page;
    TRY(read_step(d->e, OP_list_schedules, &args, &page, d->arena, error));
    if (!orphans && page.orphaned.count) first = page.orphaned.items[0];
    orphans += page.orphaned.count;
    args.cursor = page.next_cursor;
  } while (has_next_page(d, args.cursor));
  if (orphans)
    SAY(d, warn,
        "schedules whose task no running worker defines: %zu, for example " TEXT_FMT "; if the "
        "task was removed, delete the schedule with `ff schedule delete`",
        orphans, TEXT_ARG(first));
  return FF_OK;
}

static enum ff_rc check_tasks(struct doctor *d, struct ff_error *error) {
  struct ff_list_tasks_args args = {.size = sizeof args, .limit = LIST_PAGE};
  size_t total = 0, paused = 0;
  do {
    struct ff_list_tasks_result page;
    TRY(read_step(d->e, OP_list_tasks, &args, &page, d->arena, error));
    for (size_t i = 0; i < page.tasks.count; i++) paused += page.tasks.items[i].paused_at != 0;
    total += page.tasks.count;
    args.cursor = page.next_cursor;
  } while (has_next_page(d, args.cursor));
  SAY(d, ok, "%zu registered, %zu paused", total, paused);
  TRY(warn_of_orphans(d, error));
  if (paused) d->check->status = FF_check_status_warn;
  warn_of_shared_task(d);
  return FF_OK;
}

/* ---- */

/* Of the rows that the looks before this one, and the calls and scanners of this process, came upon. */
static enum ff_rc check_rows(struct doctor *d, struct ff_error *error) {
  unsigned long long count = atomic_load(&d->e->counts->unreadable.rows);
  (void)error;
  for (uint32_t i = 0; view_member(d->e, i); i++)
    count += view_member(d->e, i)->counts->unreadable.rows;
  if (count)
    SAY(d, fail, "unreadable rows in the store: %llu; the log names each row and field", count);
  else SAY(d, ok, "no unreadable rows found");
  return FF_OK;
}

static enum ff_rc check_zones(struct doctor *d, struct ff_error *error) {
  (void)error;
  zone_check(store_now(d->e) + store_clock_ahead(d->e), d->arena, d->check);
  return FF_OK;
}

static enum ff_rc check_shards(struct doctor *d, struct ff_error *error) {
  return shard_check(d->e->viewed_home, d->arena, d->check, error);
}

static const struct check {
  const char *name;
  enum ff_rc (*look)(struct doctor *, struct ff_error *);
  bool in_each_member; /* of a sharded store */
} checks[] = {{"store", check_store, true}, {"durability", check_durability, true},
              {"schema", check_schema, true}, {"clock", check_clock, true},
              {"secrets", check_secrets},   {"scanners", check_scanners, true},
              {"leases", check_leases, true}, {"cancels", check_cancels},
              {"lanes", check_lanes},       {"workers", check_workers},
              {"limits", check_limits},     {"rows", check_rows},
              {"submissions", check_submissions},
              {"zones", check_zones},       {"tasks", check_tasks},
              {"events", check_events},     {"stuck", check_stuck},
              {"settings", check_settings}, {"shards", check_shards}};

/* Returns false if the check could not be made. */
static bool run_check(struct doctor *d, const struct check *check) {
  struct ff_error why;
  d->pages = 0;
  d->is_partial = false;
  enum ff_rc rc = check->look(d, &why);
  if (rc == FF_OK && d->is_partial)
    d->check->detail = arena_printf(d->arena, TEXT_FMT "; there are too many to check them all",
                                    TEXT_ARG(d->check->detail));
  if (rc == FF_OK) return true;
  SAY(d, fail, "%s: %s", ff_code_name(why.code), why.detail);
  return false;
}

/* Reports the worst finding, and names its shard unless home has a finding that is as bad. */
static bool run_check_in_members(struct doctor *d, const struct check *check) {
  struct engine *view = d->e;
  struct ff_check worst = {0};
  uint32_t home = view->viewed_home->config.shard_count;
  bool seen = true;
  for (uint32_t i = home + 1; i-- > 0 && seen;) {
    d->e = view_member(view, i);
    d->overdue = d->overdue_in[i];
    seen = run_check(d, check);
    d->overdue_in[i] = d->overdue;
    if (i != home && d->check->status <= worst.status) continue;
    worst = *d->check;
    if (i != home)
      worst.detail = arena_printf(d->arena, "shard %u: " TEXT_FMT, i, TEXT_ARG(worst.detail));
  }
  d->e = view;
  *d->check = worst;
  return seen;
}

enum ff_rc doctor_run(struct engine *e, const void *args, void *result, struct ff_error *error) {
  struct ff_check items[ARRAY_LEN(checks)];
  struct arena arena;
  struct doctor d = {.e = e, .arena = &arena};
  size_t count = 0;
  bool answers = true;
  (void)args, (void)error;
  arena_init(&arena);
  if (view_is_partial(e)) { /* the other checks would wait for the shard, or fail */
    d.check = &items[count++];
    d.check->name = TEXT_LIT("shards");
    (void)run_check(&d, &(struct check){.look = check_shards});
    answers = false;
  }
  while (answers && count < ARRAY_LEN(checks)) {
    if (checks[count].look == check_shards && !e->viewed_home) break; /* it is the last */
    d.check = &items[count];
    d.check->name = ff_text(checks[count].name);
    bool in_members = e->viewed_home && checks[count].in_each_member;
    bool seen = (in_members ? run_check_in_members : run_check)(&d, &checks[count]);
    answers = seen || count > 0; /* each further look would wait as long in vain */
    count++;
    service_give_way(e);
  }
  struct ff_doctor_result view = {.checks = {items, count}, .event_readers = d.event_readers};
  values_deep_copy(op_infos[OP_doctor].result, &view, result, (struct ff_memory **)result);
  arena_fini(&arena);
  return FF_OK;
}
