/*
 * fire_schedule: creates the due runs of a schedule and stores its next time, in one commit.
 *
 * Operations can't read time zone rules, so the engine evaluates the expression (engine/background/scan_schedule.c) and
 * passes in the times that are due. This file applies the schedule's policies to them: first for times during a pause,
 * then for missed times, then for overlap with an unfinished run. Each time starts a run, joins the list `waiting`, or
 * is skipped.
 *
 * Rules:
 * - The arguments include the revision and next_at that the engine read. If either has changed, the operation does
 *   nothing, so several engines can fire the same schedule concurrently.
 * - A run's ID is derived from the schedule and the time. A time whose run is still stored never gets a second run.
 * - Waiting times start one after another. The end of each run makes the schedule due again.
 * - Skipped times are counted by reason, with one event for a whole range. A run that is rejected, for example by a
 *   draining queue, counts as skipped and doesn't fail the operation.
 * - Skipped times become gaps, which a backfill can fill (gaps.h).
 * - All times are clock times, not store times (store/time.h).
 *
 * Costs: a call receives at most SCHEDULE_TIMES_MAX due times and as many backfill times, however long the outage was.
 * It checks at most LOOK_AHEAD waiting times for existing runs, and loads those in one round.
 */
#include "op/create/reused_id.h"
#include "op/schedule/gaps.h"
#include "op/schedule/schedule.h"

enum { LOOK_AHEAD = 16 };

struct fire {
  struct tx *tx;
  const struct fire_schedule_args *args;
  struct schedule *s;            /* the staged record */
  const struct execution *going; /* the schedule's unfinished run from before this call */
  struct execution *made;        /* the last run that this call created */
  int64_t now;
  int64_t skipped_from, skipped_until; /* the times skipped because of overlap; 0 if none */
  uint32_t skipped;
};

static bool is_busy(const struct fire *f) { return f->going || f->made; }

/* ---- skipped times ---- */

static int64_t first_due_time(const struct fire_schedule_args *a) {
  return a->next_at ? a->next_at : a->times[0];
}

/* The moment before the due time that follows `at`. Gaps end there, so that consecutive skips form one gap. */
static int64_t end_of_interval(const struct fire_schedule_args *a, int64_t at) {
  if (!a->count || at < first_due_time(a)) return at;
  for (uint32_t i = 0; i < a->count; i++)
    if (a->times[i] > at) return a->times[i] - 1;
  return a->following > at ? a->following - 1 : at;
}

static void add_skips_of_older_engines(struct fire *f) {
  const struct fire_schedule_args *a = f->args;
  for (size_t i = 0; f->s->events_in_gaps == a->events_in_gaps && i < a->skips.count; i++) {
    const struct ff_schedule_skip *skip = &a->skips.items[i];
    int64_t from = tx_clock(f->tx, skip->from), until = tx_clock(f->tx, skip->until);
    schedule_mark_unfired(tx_arena(f->tx), f->s, from > f->s->created_at ? from : until, until);
  }
  f->s->events_in_gaps = f->s->event_count;
}

static void skip(struct fire *f, enum metric_skip reason, int64_t from, int64_t until,
                 uint32_t count) {
  static const char *const reasons[] = {[METRIC_skip_missed] = "missed",
                                        [METRIC_skip_overlap] = "overlap",
                                        [METRIC_skip_paused] = "paused",
                                        [METRIC_skip_refused] = "refused"};
  struct schedule *s = f->s;
  uint64_t *const totals[] = {&s->missed_count, &s->overlap_count, &s->paused_count,
                              &s->refused_count};
  if (count > SCHEDULE_TIMES_MAX) count = SCHEDULE_TIMES_MAX;
  struct event *event = tx_append_event(f->tx);
  event->at = tx_now(f->tx);
  event->partition = s->partition;
  event->execution_id = s->schedule_id;
  event->execution_created_at = (int64_t)(s->event_count++ / SCHEDULE_EVENTS) + 1;
  event->namespace_ = text_nonempty(s->namespace_) ? s->namespace_ : (struct ff_str){0};
  event->operator_event = FF_operator_event_times_skipped;
  event->reason = ff_text(reasons[reason]);
  event->details = arena_printf(tx_arena(f->tx), "{\"from\":%lld,\"until\":%lld,\"count\":%u}",
                                (long long)from, (long long)until, count);
  s->events_in_gaps = s->event_count;
  schedule_mark_unfired(tx_arena(f->tx), s, from ? from : first_due_time(f->args),
                        end_of_interval(f->args, until));
  *totals[reason] += count;
  tx_count(f->tx, METRIC_schedule_skipped, s->name, reason, count);
}

static void skip_overlap(struct fire *f, int64_t at) {
  if (!f->skipped++) f->skipped_from = at;
  f->skipped_until = at;
}

/* ---- runs ---- */

/* Sets *there if that time already has a run. Skips the time if its lane doesn't accept runs. */
static enum ff_rc start(struct fire *f, int64_t at, bool *there) {
  struct schedule *s = f->s;
  struct execution key = {.partition = s->partition, .id = schedule_run_id(s, at)};
  const struct execution *read = NULL;
  struct execution *run = NULL;
  struct ff_error refused;
  TRY(tx_get_execution(f->tx, &key, &read));
  if (there) *there = read != NULL;
  if (read) return FF_OK;
  enum ff_rc rc = schedule_start(f->tx, s, key.id, at, &run, &refused);
  if (rc == FF_MISS || rc == FF_UNREADABLE) return rc;
  if (rc != FF_OK) {
    skip(f, METRIC_skip_refused, at, at, 1);
    return FF_OK;
  }
  /* A forced backfill can repeat the time of a deleted run. */
  if (there) TRY(reused_id_start_generation(f->tx, run));
  f->made = run;
  s->run_id = key.id;
  s->run_at = at;
  return FF_OK;
}

static enum ff_rc cancel_previous(struct fire *f) {
  if (!f->going) return FF_OK;
  TRY(execution_cancel(f->tx, f->going, TEXT_LIT("replaced by the next run of its schedule"),
                       TEXT_LIT("schedule"), FF_revoked_by_reconciler));
  f->going = NULL;
  return FF_OK;
}

static enum ff_rc start_unless_busy(struct fire *f, int64_t at) {
  struct schedule *s = f->s;
  if (!is_busy(f) && !text_nonempty(s->waiting)) return start(f, at, NULL);
  if (s->overlap != FF_schedule_overlap_queue || s->queued) return skip_overlap(f, at), FF_OK;
  s->waiting = waiting_add(tx_arena(f->tx), s->waiting, &at, 1);
  s->queued = 1;
  return FF_OK;
}

/* Applies the overlap policy to a time that is punctual, or that substitutes for the missed times. */
static enum ff_rc apply_overlap_policy(struct fire *f, int64_t at, bool last) {
  if (f->s->overlap == FF_schedule_overlap_allow) return start(f, at, NULL);
  if (f->s->overlap != FF_schedule_overlap_cancel) return start_unless_busy(f, at);
  if (!last) return skip_overlap(f, at), FF_OK;
  TRY(cancel_previous(f));
  return start(f, at, NULL);
}

/* ---- applying the policies to the due times ---- */

static bool is_late(const struct fire *f, int64_t at) {
  /* A change that shortens the jitter must not make the waiting time late. */
  return f->now - schedule_due_at(f->s, at) > SCHEDULE_LATE_MS &&
         (f->s->earlier_times.len || f->now - f->s->starts_after > SCHEDULE_LATE_MS);
}

/* Queues these times to run one after another. If the list has no space for all, the oldest are skipped. */
static void queue_missed(struct fire *f, const int64_t *times, uint32_t count, uint32_t older) {
  struct schedule *s = f->s;
  uint32_t there = waiting_count(s->waiting);
  uint32_t room = there < SCHEDULE_TIMES_MAX ? SCHEDULE_TIMES_MAX - there : 0;
  uint32_t over = count > room ? count - room : 0;
  int64_t until = over ? times[over - 1] : f->args->older_until;
  if (older || over)
    skip(f, METRIC_skip_missed, older ? f->args->next_at : times[0], until, older + over);
  s->waiting = waiting_add(tx_arena(f->tx), s->waiting, times + over, count - over);
}

/* Handles the times that fell in the pause before a resume, and returns their number. */
static uint32_t take_pause(struct fire *f, uint32_t older) {
  struct schedule *s = f->s;
  const struct fire_schedule_args *a = f->args;
  uint32_t count = 0;
  while (count < a->count && a->times[count] <= s->resumed_at) count++;
  if (count && s->makes_up) queue_missed(f, a->times, count, older);
  else if (count) skip(f, METRIC_skip_paused, a->next_at, a->times[count - 1], older + count);
  s->resumed_at = 0;
  s->makes_up = 0;
  return count;
}

/* Skips or queues the missed times, and returns their number. */
static uint32_t take_missed(struct fire *f, const int64_t *times, uint32_t count, uint32_t older) {
  struct schedule *s = f->s;
  int64_t from = older ? f->args->next_at : times[0];
  uint32_t missed = 0;
  if (s->missed == FF_schedule_missed_all && (count > 1 || is_late(f, times[0]))) {
    queue_missed(f, times, count, older);
    return count;
  }
  if (s->missed == FF_schedule_missed_none)
    while (missed < count && is_late(f, times[missed])) missed++;
  else missed = count - 1;
  if (missed) skip(f, METRIC_skip_missed, from, times[missed - 1], older + missed);
  return missed;
}

static enum ff_rc take_times(struct fire *f) {
  const struct fire_schedule_args *a = f->args;
  uint32_t older = a->older_count, i = 0;
  if (a->count) /* after a change of the expression, a gap can reach beyond the next time */
    schedule_mark_fired(tx_arena(f->tx), f->s, first_due_time(a),
                        end_of_interval(a, a->times[a->count - 1]));
  if (f->s->resumed_at) i = take_pause(f, older);
  if (i < a->count) i += take_missed(f, a->times + i, a->count - i, i ? 0 : older);
  for (; i < a->count; i++) TRY(apply_overlap_policy(f, a->times[i], i + 1 == a->count));
  if (f->skipped) skip(f, METRIC_skip_overlap, f->skipped_from, f->skipped_until, f->skipped);
  return FF_OK;
}

/* ---- times that wait for the previous run ---- */

static void take_span(struct fire *f) {
  const struct fire_schedule_args *a = f->args;
  if (!f->s->backfill_from || text_nonempty(f->s->waiting)) return;
  f->s->waiting = waiting_add(tx_arena(f->tx), f->s->waiting, a->span, a->span_count);
  schedule_mark_fired(tx_arena(f->tx), f->s, f->s->backfill_from,
                      (a->span_goes_on ? a->span_goes_on : f->s->backfill_until) - 1);
  f->s->backfill_from = a->span_goes_on;
}

static void continue_or_end_backfill(struct fire *f) {
  struct schedule *s = f->s;
  if (s->backfill_from) return;
  if (s->backfill_rest_until && schedule_backfill_next_gap(tx_arena(f->tx), s)) return;
  s->backfill_rest_from = s->backfill_rest_until = 0;
  s->backfill_expression = s->backfill_zone = (struct ff_str){0};
}

/* Starts the first waiting time that has no run yet, checking up to LOOK_AHEAD of them. */
static enum ff_rc start_next_waiting(struct fire *f) {
  struct schedule *s = f->s;
  int64_t times[LOOK_AHEAD];
  uint32_t count = is_busy(f) ? 0 : waiting_read(s->waiting, times, LOOK_AHEAD), i = 0;
  enum ff_rc worst = FF_OK;
  bool there = true;
  for (uint32_t n = 0; n < count; n++) { /* loads all of them in one round */
    struct execution key = {.partition = s->partition, .id = schedule_run_id(s, times[n])};
    const struct execution *read = NULL;
    enum ff_rc rc = tx_get_execution(f->tx, &key, &read);
    if (rc != FF_OK && worst != FF_MISS) worst = rc;
  }
  TRY(worst);
  while (i < count && there) TRY(start(f, times[i++], &there));
  s->waiting = waiting_drop(s->waiting, i);
  if (!text_nonempty(s->waiting)) s->queued = 0;
  return FF_OK;
}

static void settle(struct fire *f) {
  struct schedule *s = f->s;
  if (schedule_has_more(s) && f->made) schedule_await(s, f->made);
  else if (schedule_has_more(s) && f->going && !text_present(f->going->awaited_by_schedule))
    schedule_await(s, tx_edit_execution(f->tx, f->going));
  s->next_at = f->args->following;
  if (!s->next_at || s->next_at > s->starts_after) s->starts_after = 0;
  if (!s->starts_after) s->earlier_times = (struct ff_str){0};
  schedule_settle(s, is_busy(f), f->now);
}

/* ---- the operation ---- */

static enum ff_rc fire_prepare(const struct op_config *config, const void *args, void *prep,
                               struct arena *arena, struct ff_error *e) {
  const struct fire_schedule_args *a = args;
  (void)config, (void)arena, (void)e;
  INVARIANT(a->count <= SCHEDULE_TIMES_MAX && a->span_count <= SCHEDULE_TIMES_MAX);
  *(struct schedule *)prep =
      (struct schedule){.partition = a->partition, .schedule_id = a->schedule_id};
  return FF_OK;
}

static struct execution key_of_last(const struct schedule *s, const struct fire_schedule_args *a) {
  return (struct execution){.partition = s->partition,
                            .id = schedule_run_id(s, a->times[a->count - 1])};
}

/* Usually, the last time is the one that gets a run. */
static void fire_declare(struct declare *d, const void *args, const void *prep) {
  const struct fire_schedule_args *a = args;
  schedule_declare(d, args, prep);
  if (!a->count) return;
  struct execution run = key_of_last(prep, a);
  declare_get(d, RECORD_KIND_execution, &run);
}

/* Loads the previous run and the lane of the next run in one round. */
static enum ff_rc load_run_and_lane(struct fire *f, const struct schedule *s) {
  const struct lane *lane = NULL;
  enum ff_rc rc = schedule_running(f->tx, s, &f->going);
  return tx_get_lane(f->tx, &(struct lane){.lane_id = s->lane_id}, &lane) == FF_MISS ? FF_MISS : rc;
}

static enum ff_rc fire_run(struct tx *tx, const void *args, const void *prep, void *result,
                           struct ff_error *e) {
  const struct fire_schedule_args *a = args;
  struct fire_schedule_result *r = result;
  struct fire f = {.tx = tx, .args = a, .now = tx_clock(tx, tx_now(tx))};
  const struct schedule *read = NULL;
  (void)e;
  TRY(tx_get_schedule(tx, prep, &read));
  r->outcome = FF_outcome_not_due;
  if (!read || read->revision != a->revision || read->next_at != a->next_at || !read->due_at ||
      read->due_at > f.now)
    return FF_OK;
  TRY(load_run_and_lane(&f, read));
  r->outcome = FF_outcome_applied;
  f.s = tx_edit_schedule(tx, read);
  if (a->again_at) {
    f.s->due_at = a->again_at;
    return FF_OK;
  }
  add_skips_of_older_engines(&f);
  TRY(take_times(&f));
  take_span(&f);
  continue_or_end_backfill(&f);
  TRY(start_next_waiting(&f));
  settle(&f);
  return FF_OK;
}

const struct op_code op_code_fire_schedule = {sizeof(struct schedule), fire_prepare, fire_declare,
                                              fire_run};
