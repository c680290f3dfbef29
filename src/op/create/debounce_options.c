/*
 * The options that a debounced run keeps: see debounce_options.h.
 */
#include "op/create/debounce_options.h"

#include "base/json/json.h"
#include "base/lines.h"
#include "op/execution/policy_record.h"
#include "op/values/place.h"
#include "op/task/limit_by.h"

enum {
  QUEUE = INHERITS_QUEUE,
  LIMITS = INHERITS_LIMITS,
  SHARE = INHERITS_SHARE,
  POLICY = 256 /* the fields that belong to no other option */
};

/* The options of the run or of the submission, without those that the engine took from the task. */
struct options {
  unsigned given, defaults;
  const struct json *policy_fields;
  struct ff_strs limits;
  bool names_limits; /* otherwise they add to the task's */
  struct ff_str share;
};

/* Returns 0 for a field that is never kept. */
static unsigned option_of_field(struct ff_str name) {
  if (text_equal_c(name, "limits")) return LIMITS;
  if (text_equal_c(name, "share")) return SHARE;
  if (text_equal_c(name, POLICY_SUBMITTER)) return 0;
  bool is_timing = text_equal_c(name, "delay_until") || text_equal_c(name, "start_by") ||
                   text_equal_c(name, "start_within_ms");
  return is_timing || text_equal_c(name, POLICY_TASK_DEFAULTS) ? 0 : POLICY;
}

static void find_given(struct arena *arena, struct ff_str policy, struct options *options) {
  const struct json *object = NULL;
  uint64_t bits;
  if (options->names_limits || options->limits.count) options->given |= LIMITS;
  if (options->share.len) options->given |= SHARE;
  if (!policy.len || !json_parse_nul(policy, arena, &object, &(struct json_error){0})) return;
  options->policy_fields = object->first;
  for (const struct json *field = object->first; field; field = field->next) {
    if (field->type != JSON_NULL) options->given |= option_of_field(field->key);
    if (text_equal_c(field->key, POLICY_TASK_DEFAULTS) && json_u64(field, &bits))
      options->defaults |= (unsigned)bits & (QUEUE | LIMITS | SHARE);
  }
}

static enum ff_rc read_run_options(struct tx *tx, const struct execution *run,
                                   struct policy_facts *facts, struct options *out,
                                   struct ff_error *e) {
  struct arena *arena = tx_arena(tx);
  struct execution own = *run;
  struct ff_str policy;
  TRY(policy_record_read(tx, run, &policy));
  TRY(policy_parse(policy, arena, facts, e));
  TRY(limit_by_remove(arena, &own, e));
  *out = (struct options){.given = run->kind_offer ? 0 : QUEUE, .defaults = run->inherited & QUEUE};
  if (run->inherited & INHERITS_LIMITS) {
    out->limits = lines_split(arena, run->extra_limits);
  } else {
    out->limits = place_limits(own.place, arena);
    out->names_limits = facts->names_limits || (out->limits.count && !run->adds_limits);
  }
  if (!(run->inherited & INHERITS_SHARE)) out->share = place_share(run->place);
  find_given(arena, policy, out);
  return FF_OK;
}

static struct ff_str merge_policies(struct arena *arena, const struct options *earlier,
                                    const struct options *later, unsigned kept) {
  unsigned defaults = (earlier->defaults & kept) | (later->defaults & ~kept);
  struct buffer json;
  buffer_init(&json);
  buffer_append_char(&json, '{');
  if (defaults) buffer_printf(&json, "\"" POLICY_TASK_DEFAULTS "\":%u", defaults);
  for (const struct json *field = later->policy_fields; field; field = field->next)
    if (!(option_of_field(field->key) & kept) && !text_equal_c(field->key, POLICY_TASK_DEFAULTS))
      json_append_field(&json, field);
  for (const struct json *field = earlier->policy_fields; field; field = field->next)
    if (option_of_field(field->key) & kept) json_append_field(&json, field);
  buffer_append_char(&json, '}');
  struct ff_str text = arena_text(arena, buffer_text(&json));
  buffer_fini(&json);
  return text;
}

/* A deadline from the task or the policy is applied again from there. */
static void keep_deadline(struct tx *tx, const struct execution *run, int64_t policy_deadline_ms,
                          struct ff_create_execution_args *args, struct create_prep *prep) {
  if (!run->execution_deadline_at || run->inherited & INHERITS_DEADLINE) return;
  int64_t duration_ms =
      run->deadline_ms ? run->deadline_ms : run->execution_deadline_at - run->created_at;
  prep->deadline_lasts = !(run->dates & DATE_DEADLINE);
  if (!prep->deadline_lasts) args->deadline_at = run->execution_deadline_at;
  else if (duration_ms != policy_deadline_ms)
    args->deadline_at = add_saturating(tx_now(tx), duration_ms);
}

enum ff_rc debounce_keep_options(struct tx *tx, const struct execution *run,
                                 struct ff_create_execution_args *args, struct create_prep *prep,
                                 bool *keeps_limits, struct ff_error *e) {
  struct arena *arena = tx_arena(tx);
  struct policy_facts stored;
  struct options earlier;
  struct options later = {.given = prep->queue == QUEUE_NAMED ? QUEUE : 0,
                          .limits = place_limits(prep->policy.place, arena),
                          .names_limits = prep->policy.names_limits,
                          .share = place_share(prep->policy.place)};
  TRY(read_run_options(tx, run, &stored, &earlier, e));
  find_given(arena, args->policy, &later);
  later.given |= later.defaults; /* a task's default can be to have no limits or share */
  unsigned kept = earlier.given & (~later.given | (later.defaults & ~earlier.defaults));

  if (!args->priority) args->priority = run->priority;
  if (!args->tags.count) args->tags = tags_decode(arena, run->tags);
  if (!args->deadline_at && !prep->policy.execution_deadline_ms)
    keep_deadline(tx, run, stored.execution_deadline_ms, args, prep);
  if (prep->queue != QUEUE_NAMED && run->kind_offer) prep->queue = QUEUE_OF_TASK;
  *keeps_limits = kept & LIMITS;
  if (!kept) return FF_OK;
  if (kept & QUEUE) {
    prep->lane = run->lane_id;
    prep->queue = QUEUE_NAMED;
  }
  args->policy = merge_policies(arena, &earlier, &later, kept);
  TRY(policy_parse(args->policy, arena, &prep->policy, e));
  const struct options *with_limits = kept & LIMITS ? &earlier : &later;
  prep->policy.names_limits = with_limits->names_limits;
  return place_make(with_limits->limits, kept & SHARE ? earlier.share : later.share, arena,
                    &prep->policy.place, e);
}
