/*
 * Checking and showing task definitions: see definition.h.
 */
#include "op/worker/definition.h"

#include "base/json/json.h"
#include "base/lines.h"
#include "op/execution/task_and_queue.h"
#include "op/values/place.h"
#include "op/publish/subscriptions.h"
#include "op/task/limit_by.h"
#include "op/task/task.h"
#include "op/task/worker_options.h"

enum {
  BACKOFF_MAX_BYTES = 4096,
  BUDGET_MAX_BYTES = 4096,
  INHERITED_TAGS_MAX = 16,
  SCHEMA_MAX_BYTES = 256 * 1024,
  BATCH_WAIT_MAX_MS = 86400000
};

enum ff_rc definition_error_at(struct ff_error *e, const char *list, size_t index) {
  if (!e) return error_set(NULL, FF_CODE_invalid_input, NULL);
  if (e->code == FF_CODE_schema_upgrade_required) return e->rc;
  struct ff_error inner = *e;
  char path[2 * sizeof e->field];
  snprintf(path, sizeof path, "%s[%zu].%s", list, index, inner.field);
  return error_field(e, FF_CODE_invalid_input, path, "%s", inner.detail);
}

/* ---- checks ---- */

static bool has_byte_below(struct ff_str text, char lowest) {
  for (size_t i = 0; i < text.len; i++)
    if ((unsigned char)text.ptr[i] < (unsigned char)lowest || text.ptr[i] == 0x7f) return true;
  return false;
}

enum ff_rc definition_check_name(struct ff_str name, const char *field, struct ff_error *e) {
  if (!name.len) return error_field(e, FF_CODE_invalid_input, field, "must not be empty");
  TRY(text_check(name, field, NAME_MAX_BYTES, e));
  if (!has_byte_below(name, ' ')) return FF_OK;
  return error_field(e, FF_CODE_invalid_input, field, "must not contain control characters");
}

enum ff_rc definition_check_cancellation(struct ff_str rule, struct ff_error *e) {
  if (!rule.len || text_equal_c(rule, "all") || text_equal_c(rule, "once")) return FF_OK;
  rule = text_cut(rule, 40);
  return error_field(e, FF_CODE_invalid_input, "cancellation",
                     "must be \"all\" or \"once\", got \"" TEXT_FMT "\"", TEXT_ARG(rule));
}

static enum ff_rc check_at_most(uint64_t value, uint64_t max, const char *field,
                                struct ff_error *e) {
  if (value <= max) return FF_OK;
  return error_field(e, FF_CODE_invalid_input, field, "must be at most %llu, got %llu",
                     (unsigned long long)max, (unsigned long long)value);
}

static enum ff_rc parse_json_field(struct ff_str text, const char *field, size_t max,
                                   struct arena *arena, const struct json **out,
                                   struct ff_error *e) {
  struct json_error problem;
  TRY(text_check(text, field, max, e));
  if (json_parse(text, arena, out, &problem)) return FF_OK;
  return error_field(e, FF_CODE_invalid_input, field, "invalid JSON: %s at byte %zu",
                     problem.message, problem.offset);
}

static struct ff_str compact_json(struct arena *arena, const struct json *value) {
  struct buffer out;
  buffer_init(&out);
  json_write(&out, value);
  struct ff_str text = arena_text(arena, buffer_text(&out));
  buffer_fini(&out);
  return text;
}

static enum ff_rc parse_retries(const struct declared_task *in, struct arena *arena,
                                struct ff_str *out, struct ff_error *e) {
  const struct json *backoff;
  struct retry_policy parsed;
  struct ff_error problem;
  bool counts;
  *out = arena_printf(arena, "{\"max_retries\":%u}", in->retries);
  if (!in->backoff.len) return FF_OK;
  TRY(parse_json_field(in->backoff, "backoff", BACKOFF_MAX_BYTES, arena, &backoff, e));
  struct ff_str text = compact_json(arena, backoff);
  *out = arena_printf(arena, "{\"max_retries\":%u,\"backoff\":" TEXT_FMT "}", in->retries,
                      TEXT_ARG(text));
  if (retry_policy_parse_strictly(*out, arena, &parsed, &counts, &problem) == FF_OK) return FF_OK;
  return error_field(e, FF_CODE_invalid_input, "backoff",
                     "%s; use a value such as {\"type\":\"list\",\"delays_ms\":[1000,5000]}",
                     problem.detail);
}

static enum ff_rc parse_budget(struct ff_str text, struct arena *arena, struct ff_str *out,
                               struct ff_error *e) {
  const struct json *budget;
  int64_t amount;
  if (!text.len) return FF_OK;
  TRY(parse_json_field(text, "budget", BUDGET_MAX_BYTES, arena, &budget, e));
  bool valid = budget->type == JSON_OBJECT;
  for (const struct json *entry = budget->first; valid && entry; entry = entry->next)
    valid = json_i64(entry, &amount) && amount >= 0;
  if (!valid)
    return error_field(e, FF_CODE_invalid_input, "budget",
                       "must map units to integers of 0 or more, such as {\"tokens\":1000}");
  if (budget->count) *out = compact_json(arena, budget);
  return FF_OK;
}

static enum ff_rc check_numbers(const struct task_definition *in, struct ff_error *e) {
  TRY(check_at_most((uint64_t)in->timeout_ms, INT64_MAX, "timeout_ms", e));
  TRY(check_at_most((uint64_t)in->deadline_ms, INT64_MAX, "deadline_ms", e));
  TRY(check_at_most((uint64_t)in->retention_ms, INT64_MAX, "retention_ms", e));
  TRY(check_at_most(in->batch_size, TASK_BATCH_MAX, "batch_size", e));
  TRY(check_at_most((uint64_t)in->batch_wait_ms, BATCH_WAIT_MAX_MS, "batch_wait_ms", e));
  if (in->batch_size || !in->batch_wait_ms) return FF_OK;
  return error_field(e, FF_CODE_invalid_input, "batch_size",
                     "must be 1 to %d if batch_wait_ms is set, got 0", TASK_BATCH_MAX);
}

/* ---- defaults ---- */

static struct ff_str lane_of_name(struct arena *arena, struct ff_str name) {
  size_t len = name.len < LANE_MAX_BYTES ? name.len : LANE_MAX_BYTES;
  char *lane = arena_copy(arena, name.ptr, len);
  for (size_t i = 0; i < len; i++)
    if ((unsigned char)lane[i] > '~') lane[i] = '_';
  return text_of(lane, len);
}

static struct ff_str join_schedules(struct arena *arena, struct ff_task_schedules schedules) {
  struct ff_str lines[TASK_SCHEDULES_MAX];
  size_t count = 0;
  for (size_t i = 0; i < schedules.count; i++) {
    const struct ff_task_schedule *s = &schedules.items[i];
    struct ff_str line =
        arena_printf(arena, TEXT_FMT "\t" TEXT_FMT, TEXT_ARG(s->cron), TEXT_ARG(s->zone));
    size_t seen = 0;
    while (seen < count && !text_equal(lines[seen], line)) seen++;
    if (seen == count) lines[count++] = line;
  }
  return lines_join(arena, (struct ff_strs){lines, count});
}

/* Hashes are stored, so an option changes the hash only if it is set. */
static struct ff_str hash_definition(struct arena *arena, const struct task_definition *d,
                                     bool no_history) {
  struct ff_str all = arena_printf(
      arena, "%.*s\r%.*s\r%lld %lld %lld %u %lld\r%.*s\r%.*s\r%.*s\r%.*s", TEXT_ARG(d->lane_id),
      TEXT_ARG(d->retry_policy), (long long)d->timeout_ms, (long long)d->deadline_ms,
      (long long)d->retention_ms, d->batch_size, (long long)d->batch_wait_ms, TEXT_ARG(d->place),
      TEXT_ARG(d->budget), TEXT_ARG(d->schedules), TEXT_ARG(d->input_schema));
  if (d->cancels_once || d->after_failure || d->limit_by.len)
    all = arena_printf(arena, TEXT_FMT "\r%d %d\r" TEXT_FMT, TEXT_ARG(all), d->cancels_once,
                       d->after_failure, TEXT_ARG(d->limit_by));
  if (d->subscriptions.len)
    all = arena_printf(arena, TEXT_FMT "\r" TEXT_FMT, TEXT_ARG(all), TEXT_ARG(d->subscriptions));
  if (d->strict_level)
    all = arena_printf(arena, TEXT_FMT "\rstrict %d", TEXT_ARG(all), d->strict_level);
  if (d->expires_ms || d->failure_retention_ms || d->inherit_tags.len)
    all = arena_printf(arena, TEXT_FMT "\rsettings %lld %lld " TEXT_FMT, TEXT_ARG(all),
                       (long long)d->expires_ms, (long long)d->failure_retention_ms,
                       TEXT_ARG(d->inherit_tags));
  struct ff_pairs options = worker_options_of(d, arena);
  for (size_t i = 0; i < options.count; i++)
    all = arena_printf(arena, TEXT_FMT "\r" TEXT_FMT " " TEXT_FMT, TEXT_ARG(all),
                       TEXT_ARG(options.items[i].key), TEXT_ARG(options.items[i].value));
  return arena_printf(arena, "%016llx%s%s", (unsigned long long)hash_fnv1a64(all.ptr, all.len),
                      no_history ? "n" : "", d->immediate_after_failure ? "i" : "");
}

static enum ff_rc parse_options(const struct declared_task *in, struct arena *arena,
                                struct task_definition *out, struct ff_error *e) {
  size_t longest = NAME_MAX_BYTES - (sizeof AFTER_FAILURE_SUFFIX - 1);
  TRY(definition_check_cancellation(in->cancellation, e));
  if (out->after_failure && out->name.len > longest)
    return error_field(e, FF_CODE_invalid_input, "name",
                       "must be at most %zu bytes for a task with after_failure, got %zu", longest,
                       out->name.len);
  out->cancels_once = text_equal_c(in->cancellation, "once");
  TRY(subscriptions_parse(in, arena, &out->subscriptions, e));
  return limit_by_parse(in->limit_by, place_limits(out->place, arena).count, arena, &out->limit_by,
                        e);
}

static enum ff_rc parse_run_settings(const struct declared_task *in, struct arena *arena,
                                     struct task_definition *out, struct ff_error *e) {
  TRY(check_at_most((uint64_t)out->expires_ms, INT64_MAX, "expires_ms", e));
  TRY(check_at_most((uint64_t)out->failure_retention_ms, INT64_MAX, "failure_retention_ms", e));
  if (in->inherit_tags.count > INHERITED_TAGS_MAX)
    return error_field(e, FF_CODE_invalid_input, "inherit_tags",
                       "must have at most %d names, got %zu", INHERITED_TAGS_MAX,
                       in->inherit_tags.count);
  for (size_t i = 0; i < in->inherit_tags.count; i++)
    TRY(definition_check_name(in->inherit_tags.items[i], "inherit_tags", e));
  out->inherit_tags = lines_join(arena, in->inherit_tags);
  return FF_OK;
}

enum ff_rc definition_parse(const struct declared_task *in, struct arena *arena,
                            struct task_definition *out, struct ff_error *e) {
  const struct json *schema = NULL;
  *out = in->record;
  TRY(definition_check_name(out->name, "name", e));
  TRY(text_check(out->definition, "definition", DEFINITION_MAX_BYTES, e));
  if (has_byte_below(out->definition, '!'))
    return error_field(e, FF_CODE_invalid_input, "definition",
                       "must not contain white space or control characters");
  TRY(check_numbers(out, e));
  TRY(check_at_most(in->strict, 1, "strict", e));
  out->strict_level = (uint8_t)in->strict;
  out->schedules = join_schedules(arena, in->schedules);
  if (!text_present(out->lane_id)) out->lane_id = lane_of_name(arena, out->name);
  TRY(lane_check(out->lane_id, "lane_id", e));
  TRY(parse_retries(in, arena, &out->retry_policy, e));
  TRY(place_make(in->limits, in->share, arena, &out->place, e));
  TRY(parse_options(in, arena, out, e));
  TRY(parse_run_settings(in, arena, out, e));
  TRY(worker_options_check(out, e));
  TRY(parse_budget(in->budget, arena, &out->budget, e));
  if (in->input_schema.len)
    TRY(parse_json_field(in->input_schema, "input_schema", SCHEMA_MAX_BYTES, arena, &schema, e));
  if (schema) out->input_schema = compact_json(arena, schema);
  if (!out->definition.len) out->definition = hash_definition(arena, out, in->no_history);
  if (in->no_history) out->no_history_definition = out->definition;
  return FF_OK;
}

/* ---- showing ---- */

static struct ff_task_schedules view_schedules(struct arena *arena, struct ff_str text) {
  struct ff_strs lines = lines_split(arena, text);
  struct ff_task_schedule *items = ARENA_ARRAY(arena, struct ff_task_schedule, lines.count + 1);
  for (size_t i = 0; i < lines.count; i++) {
    struct ff_pair pair = line_pair(lines.items[i]);
    items[i] = (struct ff_task_schedule){pair.key, pair.value};
  }
  return (struct ff_task_schedules){items, lines.count};
}

struct ff_task_definition definition_view(const struct task_definition *d, struct arena *arena) {
  struct ff_str share = place_share(d->place);
  struct ff_task_definition out = {.name = d->name,
                                   .definition = d->definition,
                                   .lane_id = d->lane_id,
                                   .timeout_ms = (uint64_t)d->timeout_ms,
                                   .deadline_ms = (uint64_t)d->deadline_ms,
                                   .limits = place_limits(d->place, arena),
                                   .share = share.len ? share : (struct ff_str){0},
                                   .budget = d->budget,
                                   .schedules = view_schedules(arena, d->schedules),
                                   .retention_ms = (uint64_t)d->retention_ms,
                                   .batch_size = d->batch_size,
                                   .batch_wait_ms = (uint64_t)d->batch_wait_ms,
                                   .input_schema = d->input_schema};
  const struct json *retry;
  struct json_error problem;
  uint64_t retries;
  if (!json_parse(d->retry_policy, arena, &retry, &problem)) return out;
  const struct json *count = json_member(retry, "max_retries");
  const struct json *backoff = json_member(retry, "backoff");
  if (count && json_u64(count, &retries)) out.retries = (uint32_t)retries;
  if (backoff) out.backoff = compact_json(arena, backoff);
  return out;
}
