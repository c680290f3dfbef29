/*
 * edit_schedule: merges the given fields into the stored definition.
 *
 * The next time depends on the merged expression and zone, and a transaction cannot read time zone rules. So the engine
 * reads and merges first, and the commit fails if the definition has changed in between.
 */
#include "engine/composite/edit_schedule.h"

#include "engine/composite/schedule_times.h"
#include "engine/executor/internal.h"
#include "engine/executor/read.h"
#include "op/edit_conflict.h"

enum { ATTEMPTS_MAX = 20 };

static struct ff_put_schedule_args stored_definition(const struct ff_get_schedule_result *r) {
  const struct ff_schedule *s = &r->schedule;
  return (struct ff_put_schedule_args){
      .size = sizeof(struct ff_put_schedule_args),
      .namespace_ = s->namespace_,
      .name = s->name,
      .expression = s->expression,
      .zone = s->zone,
      .lane_id = s->lane_id,
      .execution_kind = s->execution_kind,
      .input_payload = s->input_payload,
      .payload_encoding = s->payload_encoding,
      .priority = s->priority,
      .creator_identity = s->creator_identity,
      .tags = s->tags,
      .policy = s->policy,
      .missed = s->missed,
      .overlap = s->overlap,
      .jitter_ms = r->requested_jitter_ms ? r->requested_jitter_ms : s->jitter_ms,
      .source = s->source,
      .extra_limits = r->extra_limits,
      .dynamic = r->dynamic,
      .start_at = r->start_at,
      .end_at = r->end_at};
}

/* An unknown word becomes a value that store_schedule rejects. */
static void merge_word(enum ff_word_enum words, struct ff_str given, uint8_t *value) {
  if (text_present(given)) *value = (uint8_t)ff_word_parse(words, given);
}

static enum ff_rc merge_edit(const struct ff_edit_schedule_args *a,
                             struct ff_put_schedule_args *put, struct ff_error *error) {
  struct ff_str zone = a->zone;
  if (text_present(a->expression)) {
    put->expression = a->expression;
    TRY(cron_split_zone(&put->expression, &zone, error));
  }
  if (text_present(zone)) put->zone = zone.len ? zone : text_of(NULL, 0);
  if (a->has_start_at) put->start_at = a->start_at;
  if (a->has_end_at) put->end_at = a->end_at;
  if (a->has_jitter_ms) put->jitter_ms = a->jitter_ms;
  merge_word(FF_WORD_schedule_missed, a->missed, &put->missed);
  merge_word(FF_WORD_schedule_overlap, a->overlap, &put->overlap);
  return FF_OK;
}

static enum ff_rc check_conflicts(struct arena *arena, struct ff_pairs expected,
                                  const struct ff_put_schedule_args *before,
                                  const struct ff_put_schedule_args *after,
                                  struct ff_error *error) {
  struct edited_field fields[] = {
      {TEXT_LIT("expression"), before->expression, after->expression},
      {TEXT_LIT("zone"), before->zone, after->zone},
      {TEXT_LIT("start_at"), edited_number(arena, (uint64_t)before->start_at),
       edited_number(arena, (uint64_t)after->start_at)},
      {TEXT_LIT("end_at"), edited_number(arena, (uint64_t)before->end_at),
       edited_number(arena, (uint64_t)after->end_at)}};
  return edit_check_conflicts("schedule", expected, fields, ARRAY_LEN(fields), error);
}

static enum ff_rc try_edit(struct engine *e, const struct ff_edit_schedule_args *a,
                           struct store_schedule_result *stored, struct arena *arena,
                           struct ff_error *error) {
  struct ff_get_schedule_args get = {sizeof get, a->namespace_, a->name};
  struct ff_get_schedule_result current;
  TRY(read_step(e, OP_get_schedule, &get, &current, arena, error));
  struct ff_put_schedule_args before = stored_definition(&current), put = before;
  struct store_schedule_args store = {
      .size = sizeof store, .put = &put, .edited_revision = current.revision};
  TRY(merge_edit(a, &put, error));
  TRY(check_conflicts(arena, a->expected, &before, &put, error));
  TRY(schedule_fill_times(e, &store, arena, error));
  return run_step(e, OP_store_schedule, &store, stored, error);
}

enum ff_rc edit_schedule_run(struct engine *e, const void *args, void *result,
                             struct ff_error *error) {
  struct ff_edit_schedule_result *r = result;
  TRY(engine_check_writable(e, error));
  for (int attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    struct store_schedule_result stored;
    struct arena arena;
    arena_init(&arena);
    enum ff_rc rc = try_edit(e, args, &stored, &arena, error);
    arena_fini(&arena);
    TRY(rc);
    if (stored.put.outcome == FF_outcome_noop) continue;
    r->outcome = stored.put.outcome;
    r->next_at = stored.put.next_at;
    return FF_OK;
  }
  return error_set(error, FF_CODE_retry_exhausted,
                   "other callers keep changing the schedule; try again");
}
