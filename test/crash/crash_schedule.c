/*
 * Schedules in the crash test. Processes put, pause and resume them, and are killed while runs are being created.
 *
 * The definition never changes, and missed or paused times are caught up. Every scheduled time must therefore have
 * exactly one run, regardless of crashes.
 */
#include "test/crash/crash.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#define SETTLE_US 60000000

static const char *const names[] = {"tick-0", "tick-1"};

/* A schedule catches up on at most 1,000 times, and the long tier can take an hour on a busy machine. */
static int period_s(void) { return getenv("FF_SOAK") ? 10 : 1; }

static enum ff_rc put(struct ff_engine *engine, struct ff_str name, struct ff_error *error) {
  struct ff_put_schedule_args args = FF_ARGS(put_schedule);
  char every[16];
  snprintf(every, sizeof every, "every %ds", period_s());
  args.name = name;
  args.expression = ff_text(every);
  args.lane_id = TEXT_LIT(LANE);
  args.execution_kind = TEXT_LIT(SCHEDULED_KIND);
  args.priority = 10; /* ahead of other runs, because the next run waits for this one */
  args.missed = FF_schedule_missed_all;
  args.overlap = FF_schedule_overlap_allow;
  return ff_put_schedule(engine, &args, NULL, error);
}

static enum ff_rc go_on(struct ff_engine *engine, struct ff_str name, struct ff_error *error) {
  struct ff_resume_schedule_args args = FF_ARGS(resume_schedule);
  args.name = name;
  args.make_up = true;
  return ff_resume_schedule(engine, &args, NULL, error);
}

static enum ff_rc hold(struct ff_engine *engine, struct ff_str name, struct ff_error *error) {
  struct ff_pause_schedule_args args = FF_ARGS(pause_schedule);
  args.name = name;
  return ff_pause_schedule(engine, &args, NULL, error);
}

void schedule_touch(struct hand *h) {
  static enum ff_rc (*const calls[])(struct ff_engine *, struct ff_str, struct ff_error *) = {
      put, put, hold, go_on, go_on};
  struct ff_str name = ff_text(names[hand_dice(h, ARRAY_LEN(names))]);
  uint32_t what = hand_dice(h, ARRAY_LEN(calls));
  struct ff_error error;
  bool unknown; /* the schedule doesn't exist yet */
  enum ff_rc rc;
  do {
    rc = calls[what](h->engine, name, &error);
    unknown = rc != FF_OK && error.code == FF_CODE_schedule_not_found;
  } while (!unknown && hand_again(h, rc, &error));
}

void scheduled_key(const struct ff_execution *x, char *out, size_t size) {
  struct ff_str name = {NULL, 0}, at = {NULL, 0};
  for (size_t i = 0; i < x->tags.count; i++) {
    const struct ff_pair *tag = &x->tags.items[i];
    if (text_equal_c(tag->key, "schedule")) name = tag->value;
    if (text_equal_c(tag->key, "scheduled_for")) at = tag->value;
  }
  snprintf(out, size, TEXT_FMT " " TEXT_FMT, TEXT_ARG(name), TEXT_ARG(at));
}

/* ---- final checks ---- */

/* *settled: every time up to now has its run, or there is no such schedule. */
static bool check_settled(struct ff_engine *e, struct ff_str name, bool *settled) {
  struct ff_get_schedule_args args = FF_ARGS(get_schedule);
  struct ff_get_schedule_result found;
  struct ff_error error;
  args.name = name;
  *settled = true;
  enum ff_rc rc = ff_get_schedule(e, &args, &found, &error);
  if (rc != FF_OK)
    return error.code == FF_CODE_schedule_not_found || wrong("get_schedule: %s", error.detail);
  const struct ff_schedule *s = &found.schedule;
  uint64_t others = s->overlap_count + s->paused_count + s->refused_count;
  bool whole = !(s->missed_count + others) ||
               wrong("times of " TEXT_FMT " made no run: %llu missed, %llu others", TEXT_ARG(name),
                     (unsigned long long)s->missed_count, (unsigned long long)others);
  *settled = !s->waiting && s->next_at > clock_wall_ms();
  ff_clear(&found);
  return whole;
}

static bool settle_one(struct ff_engine *e, struct ff_str name, bool (*work)(struct ff_engine *)) {
  int64_t until = clock_monotonic_us() + SETTLE_US;
  struct ff_error error;
  bool settled = false;
  if (go_on(e, name, &error) != FF_OK && error.code != FF_CODE_schedule_not_found)
    return wrong("resume_schedule: %s", error.detail);
  while (!settled) {
    if (!work(e) || !check_settled(e, name, &settled)) return false;
    if (!settled && clock_monotonic_us() > until)
      return wrong(TEXT_FMT " does not catch up", TEXT_ARG(name));
    if (!settled) usleep(10000);
  }
  if (hold(e, name, &error) != FF_OK && error.code != FF_CODE_schedule_not_found)
    return wrong("pause_schedule: %s", error.detail);
  return true;
}

bool schedules_settle(struct ff_engine *e, bool (*work)(struct ff_engine *)) {
  for (size_t i = 0; i < ARRAY_LEN(names); i++)
    if (!settle_one(e, ff_text(names[i]), work)) return false;
  return true;
}

static int64_t second_of(const char *key) {
  struct tm t = {0};
  const char *text = strchr(key, ' ');
  if (!text || sscanf(text, " %d-%d-%dT%d:%d:%dZ", &t.tm_year, &t.tm_mon, &t.tm_mday, &t.tm_hour,
                      &t.tm_min, &t.tm_sec) != 6)
    return -1;
  t.tm_year -= 1900;
  t.tm_mon--;
  return timegm(&t);
}

/* Consecutive runs of a schedule must be one period apart. */
bool schedules_fit(struct known *const *sorted, uint32_t count) {
  const struct known *before = NULL;
  uint32_t runs = 0;
  for (uint32_t i = 0; i < count; i++) {
    const struct known *k = sorted[i];
    if (!k->scheduled) continue;
    runs++;
    bool same = before && strncmp(before->key, k->key, strlen(names[0])) == 0;
    if (same && second_of(k->key) != second_of(before->key) + period_s())
      return wrong("no run between '%s' and '%s'", before->key, k->key);
    before = k;
  }
  if (runs) printf("schedules: %u runs, one for each time\n", runs);
  return true;
}
