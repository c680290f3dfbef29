/*
 * put_schedule: creates or updates a schedule.
 *
 * The next time is an argument, because only the engine reads time zone rules. Putting the same definition again
 * changes nothing, even if the calls are concurrent.
 */
#include "base/lines.h"
#include "op/values/encrypted.h"
#include "op/execution/policy_fields.h"
#include "op/execution/task_and_queue.h"
#include "op/schedule/schedule.h"
#include "op/task/limit_by.h"
#include "op/task/task.h"

#define JITTER_MAX_MS 86400000u

struct put_prep {
  struct schedule key; /* first, for schedule_declare */
  struct ff_str lane, tags, extra_limits, place;
  uint64_t jitter_ms, requested_jitter_ms;
};

static enum ff_rc check_words(const struct ff_put_schedule_args *a, struct ff_error *e) {
  if (a->missed >= FF_schedule_missed_COUNT)
    return error_field(e, FF_CODE_invalid_input, "missed", "must be latest, all or none");
  if (a->overlap >= FF_schedule_overlap_COUNT)
    return error_field(e, FF_CODE_invalid_input, "overlap", "must be skip, queue, allow or cancel");
  if (a->dynamic && !a->execution_kind.len)
    return error_field(e, FF_CODE_invalid_input, "execution_kind", "must not be empty");
  if (a->jitter_ms > JITTER_MAX_MS)
    return error_field(e, FF_CODE_invalid_input, "jitter_ms",
                       "must be at most %u ms (one day), got %llu", JITTER_MAX_MS,
                       (unsigned long long)a->jitter_ms);
  return text_check(a->source, "source", NAME_MAX_BYTES, e);
}

/* Applies the checks that the schedule's runs must pass when they are created. */
static enum ff_rc check_runs(const struct op_config *config, const struct ff_put_schedule_args *a,
                             struct put_prep *p, struct arena *arena, struct ff_error *e) {
  struct ff_create_execution_args args = {.size = sizeof args,
                                          .namespace_ = a->namespace_,
                                          .lane_id = a->lane_id,
                                          .execution_kind = a->execution_kind,
                                          .input_payload = a->input_payload,
                                          .payload_encoding = a->payload_encoding,
                                          .creator_identity = a->creator_identity,
                                          .tags = a->tags,
                                          .policy = a->policy};
  struct create_prep create = {.id = {0}};
  TRY(create_check(config, ORIGIN_SCHEDULE, &args, &create, arena, e));
  TRY(policy_reject_unknown(a->policy, arena, e));
  if (a->extra_limits.count) {
    struct task_options options = {.extra_limits = a->extra_limits};
    TRY(task_options_prepare(&options, &create, arena, e));
    p->extra_limits = lines_join(arena, a->extra_limits);
  }
  p->lane = create.lane;
  p->place = create.policy.place;
  p->tags = tags_encode(arena, a->tags);
  return FF_OK;
}

static enum ff_rc store_prepare(const struct op_config *config, const void *args, void *prep,
                                struct arena *arena, struct ff_error *e) {
  const struct store_schedule_args *a = args;
  struct put_prep *p = prep;
  TRY(schedule_prepare(config, a->put, &p->key, arena, e));
  TRY(check_words(a->put, e));
  /* If jitter delayed a run past the next time, that time would count as missed or overlapping. */
  uint64_t most = (uint64_t)a->shortest_gap_ms - 1;
  p->jitter_ms = a->put->jitter_ms < most ? a->put->jitter_ms : most;
  p->requested_jitter_ms = p->jitter_ms < a->put->jitter_ms ? a->put->jitter_ms : 0;
  return check_runs(config, a->put, p, arena, e);
}

static bool same_times(const struct schedule *s, const struct ff_put_schedule_args *a) {
  return text_equal(s->expression, a->expression) && text_equal(s->zone, a->zone) &&
         s->start_at == a->start_at && s->end_at == a->end_at;
}

static bool same(const struct schedule *s, const struct ff_put_schedule_args *a,
                 const struct put_prep *p) {
  struct ff_str payload = {s->payload.ptr, s->payload.len},
                given = {a->input_payload.ptr, a->input_payload.len};
  return same_times(s, a) && text_equal(s->lane_id, p->lane) && text_equal(s->tags, p->tags) &&
         text_equal(s->execution_kind, a->execution_kind) && text_equal(payload, given) &&
         text_equal(s->payload_encoding, a->payload_encoding) && s->priority == a->priority &&
         text_equal(s->creator_identity, a->creator_identity) && text_equal(s->policy, a->policy) &&
         s->missed == a->missed && s->overlap == a->overlap && s->jitter_ms == p->jitter_ms &&
         text_equal(s->source, a->source) && s->is_dynamic == a->dynamic &&
         text_equal(s->extra_limits, p->extra_limits) &&
         s->requested_jitter_ms == p->requested_jitter_ms;
}

static void define(struct schedule *s, const struct ff_put_schedule_args *a,
                   const struct put_prep *p) {
  s->expression = a->expression;
  s->zone = a->zone;
  s->start_at = a->start_at;
  s->end_at = a->end_at;
  s->lane_id = p->lane;
  s->execution_kind = a->execution_kind;
  s->payload = a->input_payload;
  s->payload_encoding = a->payload_encoding;
  s->priority = a->priority;
  s->creator_identity = a->creator_identity;
  s->tags = p->tags;
  s->policy = a->policy;
  s->missed = a->missed;
  s->overlap = a->overlap;
  s->jitter_ms = p->jitter_ms;
  s->requested_jitter_ms = p->requested_jitter_ms;
  s->source = a->source;
  s->is_dynamic = a->dynamic;
  s->extra_limits = p->extra_limits;
  s->revision++;
}

/* When the schedule fires, there is no caller to report the error to. */
static enum ff_rc check_encrypted_input(struct tx *tx, const struct ff_put_schedule_args *a,
                                        const struct put_prep *p, struct ff_error *e) {
  struct ff_str input = text_of(a->input_payload.ptr, a->input_payload.len);
  const struct registered_task *task = NULL;
  if (value_is_encrypted(input)) TRY(task_find(tx, a->execution_kind, &task));
  return task ? limit_by_check_encrypted(tx_arena(tx), task->limit_by, input, p->place, e) : FF_OK;
}

static enum ff_rc store_run(struct tx *tx, const void *args, const void *prep, void *result,
                            struct ff_error *e) {
  const struct store_schedule_args *a = args;
  const struct put_prep *p = prep;
  struct ff_put_schedule_result *r = result;
  const struct schedule *stored = NULL;
  const struct execution *run = NULL;
  int64_t now = tx_clock(tx, tx_now(tx));
  TRY(tx_get_schedule(tx, &p->key, &stored));
  r->outcome = FF_outcome_noop;
  if (a->edited_revision &&
      (!stored || stored->withdrawn_at || stored->revision != a->edited_revision))
    return FF_OK;
  if (a->put->dynamic) TRY(schedule_check_undeclared(stored, e));
  TRY(check_encrypted_input(tx, a->put, p, e));
  if (stored && !stored->withdrawn_at && same(stored, a->put, p)) {
    r->outcome = FF_outcome_already_set;
    r->next_at = schedule_shown_start(tx, stored, stored->next_at);
    return FF_OK;
  }
  if (stored) TRY(schedule_running(tx, stored, &run));
  struct schedule *s = stored ? tx_edit_schedule(tx, stored) : tx_insert_schedule(tx, &p->key);
  if (!stored) {
    s->namespace_ = text_present(a->put->namespace_) ? a->put->namespace_ : TEXT_LIT("");
    s->name = a->put->name;
    s->created_at = now;
  }
  r->outcome = stored && !stored->withdrawn_at ? FF_outcome_updated : FF_outcome_created;
  if (s->withdrawn_at)
    schedule_reinstate(tx_arena(tx), s,
                       same_times(s, a->put) && text_equal(s->source, a->put->source), a->next_at,
                       now);
  else if (!stored || !same_times(stored, a->put)) schedule_change_times(tx, s, a->next_at, now);
  else if (a->put->missed == FF_schedule_missed_none && p->jitter_ms < s->jitter_ms)
    schedule_change_times(tx, s, s->next_at, now); /* a waiting time must not become late */
  s->orphaned = 0;
  s->updated_at = now;
  define(s, a->put, p);
  schedule_settle(s, run != NULL, now);
  r->next_at = schedule_shown_start(tx, s, s->earlier_times.len ? a->next_at : s->next_at);
  return FF_OK;
}

const struct op_code op_code_store_schedule = {sizeof(struct put_prep), store_prepare,
                                               schedule_declare, store_run};
