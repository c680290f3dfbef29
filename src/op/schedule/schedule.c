/*
 * Schedule records: loading them, starting a run, and reacting when that run finishes.
 *
 * A run is stored in its schedule's partition. An operation that makes other times wait for a run marks the run's
 * record. It therefore conflicts with a commit that finishes the run concurrently, and the end of the run always makes
 * the schedule due.
 */
#include "op/schedule/schedule.h"

#include "base/lines.h"
#include "base/time/zone.h"
#include "op/create/run_create.h"
#include "op/schedule/gaps.h"
#include "op/task/task.h"

/* ---- finding ---- */

enum ff_rc schedule_check_name(struct ff_str namespace_, struct ff_str name, struct ff_error *e) {
  if (!text_nonempty(name))
    return error_field(e, FF_CODE_invalid_input, "name", "must not be empty");
  TRY(text_check(name, "name", NAME_MAX_BYTES, e));
  for (size_t i = 0; i < name.len; i++)
    if ((unsigned char)name.ptr[i] < ' ' || name.ptr[i] == 0x7f)
      return error_field(e, FF_CODE_invalid_input, "name",
                         "must not contain control characters, found one at byte %zu", i);
  return text_check(namespace_, "namespace", NAME_MAX_BYTES, e);
}

enum ff_rc schedule_prepare(const struct op_config *config, const void *args, void *prep,
                            struct arena *arena, struct ff_error *e) {
  const struct ff_delete_schedule_args *a = args;
  TRY(schedule_check_name(a->namespace_, a->name, e));
  *(struct schedule *)prep = schedule_key(arena, config->flow_partitions, a->namespace_, a->name);
  return FF_OK;
}

void schedule_declare(struct declare *d, const void *args, const void *prep) {
  (void)args;
  declare_get(d, RECORD_KIND_schedule, prep);
}

enum ff_rc schedule_load(struct tx *tx, const void *prep, const struct schedule **out,
                         struct ff_error *e) {
  TRY(tx_get_schedule(tx, prep, out));
  if (*out && (*out)->withdrawn_at) *out = NULL;
  return *out ? FF_OK : error_set(e, FF_CODE_schedule_not_found, "no schedule has this name");
}

enum ff_rc schedule_check_undeclared(const struct schedule *s, struct ff_error *e) {
  if (!s || s->withdrawn_at || !schedule_belongs_to_task(s)) return FF_OK;
  return error_field(e, FF_CODE_invalid_input, "name",
                     "the schedule \"" TEXT_FMT
                     "\" is declared in the code of its task; change it "
                     "there, or use another name",
                     TEXT_ARG(s->name));
}

/* ---- runs ---- */

enum ff_rc schedule_running(struct tx *tx, const struct schedule *s, const struct execution **run) {
  struct execution key = {.partition = s->partition, .id = s->run_id};
  *run = NULL;
  if (uuid_is_nil(s->run_id)) return FF_OK;
  TRY(tx_get_execution(tx, &key, run));
  if (*run && (*run)->lifecycle_phase == FF_lifecycle_phase_terminal) *run = NULL;
  return FF_OK;
}

void schedule_await(struct schedule *s, struct execution *run) {
  run->awaited_by_schedule = s->name;
}

static struct ff_str date_text(struct arena *arena, int64_t at_ms) {
  int64_t at = at_ms / 1000, day = date_day_of(at);
  struct date date = date_of_days(day);
  int of_day = (int)(at - day * DAY_S);
  return arena_printf(arena, "%04lld-%02u-%02uT%02d:%02d:%02dZ", (long long)date.year, date.month,
                      date.day, of_day / 3600, of_day / 60 % 60, of_day % 60);
}

/* The built-in tags come last, so they override user tags with the same key. */
static struct ff_pairs tags_of_run(struct arena *arena, const struct schedule *s, int64_t at) {
  struct ff_pairs own = tags_decode(arena, s->tags);
  struct ff_pair *all = ARENA_ARRAY(arena, struct ff_pair, own.count + 2);
  if (own.count) memcpy(all, own.items, own.count * sizeof *all);
  all[own.count] = (struct ff_pair){TEXT_LIT("schedule"), s->name};
  all[own.count + 1] = (struct ff_pair){TEXT_LIT("scheduled_for"), date_text(arena, at)};
  return (struct ff_pairs){all, own.count + 2};
}

enum ff_rc schedule_start(struct tx *tx, struct schedule *s, struct uuid id, int64_t at,
                          struct execution **run, struct ff_error *e) {
  struct create_prep prep = {.id = {s->partition, id}};
  struct ff_create_execution_args args = {.size = sizeof args,
                                          .namespace_ = s->namespace_,
                                          .lane_id = s->lane_id,
                                          .execution_kind = s->execution_kind,
                                          .input_payload = s->payload,
                                          .payload_encoding = s->payload_encoding,
                                          .priority = s->priority,
                                          .creator_identity = s->creator_identity,
                                          .policy = s->policy};
  if (!text_nonempty(s->namespace_)) args.namespace_ = (struct ff_str){0};
  TRY(create_check(tx_config(tx), ORIGIN_SCHEDULE, &args, &prep, tx_arena(tx), e));
  struct task_options options = {.extra_limits = lines_split(tx_arena(tx), s->extra_limits)};
  if (options.extra_limits.count) TRY(task_options_prepare(&options, &prep, tx_arena(tx), e));
  /* put_schedule has checked its own tags, and the two that are added don't count toward the limit. */
  args.tags = tags_of_run(tx_arena(tx), s, at);
  TRY(run_create(tx, &(struct new_run){.id = prep.id, .args = &args, .prep = &prep}, run, e));
  s->run_count++;
  return FF_OK;
}

static void save_earlier_times(struct arena *arena, struct schedule *s, int64_t until) {
  enum { CHANGES_MAX = 100 };
  struct ff_str lines = s->earlier_times, oldest;
  if (lines_split(arena, lines).count >= CHANGES_MAX) (void)lines_next(&lines, &oldest);
  int64_t after = s->start_at > s->starts_after ? s->start_at - 1 : s->starts_after;
  int64_t last = s->end_at && s->end_at < until ? s->end_at : until;
  s->earlier_times = arena_printf(arena, TEXT_FMT "%s%lld\t%lld\t" TEXT_FMT "\t" TEXT_FMT,
                                  TEXT_ARG(lines), lines.len ? "\n" : "", (long long)after,
                                  (long long)last, TEXT_ARG(s->zone), TEXT_ARG(s->expression));
  s->starts_after = until;
}

/* Nothing has fired outside the bounds since they were set. */
static void add_gaps_outside_bounds(struct arena *arena, struct schedule *s, int64_t now) {
  int64_t unchanged_from = s->updated_at + 1;
  schedule_mark_unfired(arena, s, unchanged_from, s->start_at > now ? now : s->start_at - 1);
  int64_t ended_from = s->end_at < unchanged_from ? unchanged_from : s->end_at + 1;
  if (s->end_at) schedule_mark_unfired(arena, s, ended_from, now);
}

void schedule_change_times(struct tx *tx, struct schedule *s, int64_t first_at,
                           int64_t changed_at) {
  add_gaps_outside_bounds(tx_arena(tx), s, changed_at);
  bool fires = !s->paused_at && !s->resumed_at && !config_is_home(tx_config(tx));
  bool is_in_jitter = fires && s->jitter_ms && s->next_at && s->next_at <= changed_at &&
                      changed_at - schedule_due_at(s, s->next_at) <= SCHEDULE_LATE_MS;
  int64_t unhandled = s->next_at ? s->next_at : s->starts_after;
  bool is_behind = s->earlier_times.len || (!is_in_jitter && unhandled && unhandled <= changed_at);
  if (is_behind && !config_is_home(tx_config(tx))) {
    save_earlier_times(tx_arena(tx), s, changed_at);
    return;
  }
  if (!is_in_jitter) s->next_at = first_at;
  s->starts_after = is_in_jitter || !first_at ? changed_at : 0;
}

void schedule_reinstate(struct arena *arena, struct schedule *s, bool is_same, int64_t first_at,
                        int64_t now) {
  bool continues = is_same && schedule_can_return(s, now);
  if (!continues && !s->had_substitute && s->next_at)
    schedule_mark_unfired(arena, s, s->next_at, now);
  if (!continues)
    *s = (struct schedule){.head = s->head,
                           .partition = s->partition,
                           .schedule_id = s->schedule_id,
                           .namespace_ = s->namespace_,
                           .name = s->name,
                           .created_at = s->created_at,
                           .revision = s->revision,
                           .gaps = s->gaps};
  if (!continues || (s->had_substitute && s->next_at > s->withdrawn_at)) {
    s->next_at = first_at;
    s->starts_after = first_at ? 0 : now;
  }
  s->withdrawn_at = 0;
  s->had_substitute = 0;
}

void schedule_settle(struct schedule *s, bool running, int64_t now) {
  s->due_at = s->next_at ? schedule_due_at(s, s->next_at) : 0;
  if (schedule_has_more(s) && !running) s->due_at = now;
  if (s->resumed_at || (s->starts_after && !s->next_at)) s->due_at = now;
  if (s->paused_at || s->withdrawn_at) s->due_at = 0;
}

enum ff_rc schedule_run_ended(struct tx *tx, struct execution *x) {
  const struct schedule *s = NULL;
  if (!text_present(x->awaited_by_schedule)) return FF_OK;
  struct schedule key = schedule_key(tx_arena(tx), tx_config(tx)->flow_partitions, x->namespace_,
                                     x->awaited_by_schedule);
  TRY(tx_get_schedule(tx, &key, &s));
  x->awaited_by_schedule = (struct ff_str){0};
  if (s && uuid_equal(s->run_id, x->id))
    schedule_settle(tx_edit_schedule(tx, s), false, tx_clock(tx, tx_now(tx)));
  return FF_OK;
}

/* ---- times that wait ---- */

uint32_t waiting_count(struct ff_str waiting) {
  uint32_t count = text_nonempty(waiting);
  for (size_t i = 0; i < waiting.len; i++) count += waiting.ptr[i] == ',';
  return count;
}

struct ff_str waiting_add(struct arena *arena, struct ff_str waiting, const int64_t *times,
                          uint32_t count) {
  enum { LONGEST = 21 };
  if (!count) return waiting;
  char *text = arena_alloc(arena, waiting.len + count * LONGEST + 1);
  size_t len = waiting.len;
  if (len) memcpy(text, waiting.ptr, len);
  for (uint32_t i = 0; i < count; i++)
    len += (size_t)snprintf(text + len, LONGEST + 1, "%s%lld", len ? "," : "", (long long)times[i]);
  return text_of(text, len);
}

static size_t first_len(struct ff_str waiting) {
  const char *comma = waiting.len ? memchr(waiting.ptr, ',', waiting.len) : NULL;
  return comma ? (size_t)(comma - waiting.ptr) : waiting.len;
}

uint32_t waiting_read(struct ff_str waiting, int64_t *times, uint32_t max) {
  uint32_t count = 0;
  while (waiting.len && count < max) {
    size_t len = first_len(waiting);
    if (parse_i64(text_of(waiting.ptr, len), &times[count])) count++;
    waiting = waiting_drop(waiting, 1);
  }
  return count;
}

struct ff_str waiting_drop(struct ff_str waiting, uint32_t count) {
  for (; count && waiting.len; count--) {
    size_t len = first_len(waiting);
    bool last = len == waiting.len;
    waiting = last ? (struct ff_str){0} : text_of(waiting.ptr + len + 1, waiting.len - len - 1);
  }
  return waiting;
}

bool schedule_belongs_to_task(const struct schedule *s) {
  return text_equal_c(s->source, "task") ||
         (text_equal_c(s->source, "python") && text_equal(s->name, s->execution_kind));
}
