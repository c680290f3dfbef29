/*
 * count_stuck_runs: the one source of the alarms in the overview, `ff doctor` and ff_stuck_runs.
 */
#include "op/access/access.h"
#include "op/execution/internal_queue.h"
#include "op/query/query.h"
#include "op/stuck/cause.h"
#include "op/task/task.h"

#include "flowfabric/operate.h"

#include <stdlib.h>

enum { GROUPS_OF_EACH_CAUSE = 100, EXPIRING_WAIT_MIN_MS = 5000 };

struct stuck_run {
  const struct execution *run;
  struct stuck_finding finding;
  uint32_t count; /* includes the runs of the shared count that this one stands for */
};

static int compare_groups(const struct stuck_run *a, const struct stuck_run *b) {
  int order = strcmp(a->finding.cause->name, b->finding.cause->name);
  if (!order) order = text_compare(a->finding.queue, b->finding.queue);
  if (!order) order = text_compare(a->run->execution_kind, b->run->execution_kind);
  return order ? order : text_compare(a->finding.needs, b->finding.needs);
}

static int compare_runs(const void *left, const void *right) {
  const struct stuck_run *a = left, *b = right;
  int order = compare_groups(a, b);
  if (!order) order = (a->finding.since > b->finding.since) - (a->finding.since < b->finding.since);
  return order ? order : uuid_compare(a->run->id, b->run->id);
}

static struct ff_stuck_group describe_group(struct arena *arena, const struct stuck_run *oldest,
                                            uint32_t count) {
  const struct stuck_finding *f = &oldest->finding;
  struct ff_stuck_group group = {.cause = ff_text(f->cause->name),
                                 .task = oldest->run->execution_kind,
                                 .queue = f->queue,
                                 .needs = f->needs,
                                 .count = count,
                                 .oldest_at = f->since};
  group.message = f->needs.len ? arena_printf(arena, "%s \"" TEXT_FMT "\"; %s", f->cause->problem,
                                              TEXT_ARG(f->needs), f->cause->remedy)
                               : arena_printf(arena, "%s; %s", f->cause->problem, f->cause->remedy);
  exec_id_format(execution_id_of(oldest->run), &group.execution_id);
  return group;
}

/* A run that expires sooner than the usual wait is reported after half of its time. Otherwise, a task's runs could keep
 * expiring without an alarm. */
static int64_t reported_after_ms(const struct stuck_run *s, int64_t min_wait_ms) {
  const struct stuck_finding *f = &s->finding;
  int64_t usual_ms = f->cause->after_ms > min_wait_ms ? f->cause->after_ms : min_wait_ms;
  if (!s->run->start_by || !f->status) return usual_ms;
  int64_t half_ms = (s->run->start_by - f->since) / 2;
  if (half_ms < EXPIRING_WAIT_MIN_MS) half_ms = EXPIRING_WAIT_MIN_MS;
  return half_ms < usual_ms ? half_ms : usual_ms;
}

static void group_runs(struct tx *tx, struct stuck_run *runs, uint32_t count, int64_t min_wait_ms,
                       struct ff_count_stuck_runs_result *out) {
  VEC(struct ff_stuck_group) groups = {0};
  uint32_t of_cause = 0;
  qsort(runs, count, sizeof *runs, compare_runs);
  for (uint32_t first = 0, end = 0; first < count; first = end) {
    const struct stuck_finding *oldest = &runs[first].finding;
    uint32_t total = 0;
    while (end < count && !compare_groups(&runs[first], &runs[end])) total += runs[end++].count;
    if (first && runs[first - 1].finding.cause != oldest->cause) of_cause = 0;
    if (oldest->since > tx_now(tx) - reported_after_ms(&runs[first], min_wait_ms)) continue;
    if (of_cause++ >= GROUPS_OF_EACH_CAUSE) out->more = true;
    else VEC_PUSH(tx_arena(tx), groups, describe_group(tx_arena(tx), &runs[first], total));
  }
  out->groups = (struct ff_stuck_groups){groups.items, groups.count};
}

static bool belongs_to(const struct stuck_run *s, const struct counted_runs *group) {
  return run_place_of(s->run) == group->place && !s->run->kind_offer == !group->kind_offer &&
         text_equal(s->run->execution_kind, group->task) &&
         text_equal(s->run->lane_id, group->lane_id) &&
         text_equal(s->finding.queue, group->queue) &&
         text_equal(s->run->required_capabilities, group->required);
}

/* Adds the group's runs that the sample omits, if the sampled ones are all stuck for one cause. */
static void add_unsampled(struct stuck_run *runs, uint32_t count,
                          const struct counted_runs *group) {
  struct stuck_run *first = NULL;
  uint32_t sampled = 0;
  bool is_alike = true;
  for (struct stuck_run *s = runs; s < runs + count; s++) {
    if (!belongs_to(s, group) || s->finding.status != counted_runs_status(group)) continue;
    if (!first) first = s;
    sampled++;
    is_alike &= s->finding.cause == first->finding.cause &&
                text_equal(s->finding.needs, first->finding.needs);
  }
  if (first && is_alike && first->finding.is_of_route && sampled < group->count)
    first->count += group->count - sampled;
}

static enum ff_rc count_shared(struct tx *tx, const void *args, const void *prep, void *result,
                               struct ff_error *error) {
  const struct count_stuck_runs_shared_args *a = args;
  struct count_stuck_runs_shared_result *out = result;
  struct stuck_sample sample;
  struct stuck_classifier classifier = {.sample = &sample, .admission = {.tx = tx}};
  VEC(struct stuck_run) seen = {0};
  uint32_t stuck = 0;
  bool is_loaded = true;
  (void)prep, (void)error;
  TRY(stuck_sample_load(tx, &a->backlog, &sample));
  for (uint32_t i = 0; i < sample.runs.count; i++) {
    struct stuck_run one = {.run = sample.runs.items[i], .count = 1};
    if (!access_sees_run(tx, one.run) || queue_is_internal(one.run->lane_id)) continue;
    /* An unreadable task or budget must not hide the other alarms. */
    enum ff_rc rc = stuck_classify(&classifier, one.run, &one.finding);
    if (rc == FF_MISS) is_loaded = false;
    if (rc == FF_OK) VEC_PUSH(tx_arena(tx), seen, one);
  }
  if (!is_loaded) return FF_MISS;
  out->needed_places = sample.omits_backlog ? PLACES_OF_BACKLOG : 0;
  for (uint32_t i = 0; sample.omits_backlog && i < a->backlog.count; i++)
    if (a->backlog.groups[i].place <= RUN_PARKED)
      add_unsampled(seen.items, seen.count, &a->backlog.groups[i]);
  for (uint32_t i = 0; i < seen.count; i++)
    if (seen.items[i].finding.cause) seen.items[stuck++] = seen.items[i];
  /* The shared count names a run of every group of the backlog, so no cause can hide there. */
  out->counts.more = sample.omits_held || out->needed_places & ~a->backlog.known_places ||
                     (stuck && sample.omits_waiting);
  if (stuck) group_runs(tx, seen.items, stuck, a->min_wait_ms, &out->counts);
  return FF_OK;
}

static enum ff_rc count_stuck_runs(struct tx *tx, const void *args, const void *prep, void *result,
                                   struct ff_error *error) {
  struct count_stuck_runs_shared_result found = {0};
  struct ff_count_stuck_runs_result *out = result;
  (void)args;
  TRY(count_shared(tx, &(struct count_stuck_runs_shared_args){0}, prep, &found, error));
  out->groups = found.counts.groups;
  out->more = found.counts.more;
  return FF_OK;
}

const struct op_code op_code_count_stuck_runs = {.run = count_stuck_runs};
const struct op_code op_code_count_stuck_runs_shared = {.run = count_shared};
