/*
 * The requests of the worker protocol: their fields, and how they become arguments of operations.
 *
 * The tables check types and the lengths of lists. The engine checks everything else.
 */
#include "flowfabric/message.h"
#include "flowfabric/run_stream.h"
#include "flowfabric/step.h"
#include "wire/lease_text.h"
#include "wire/meant.h"
#include "wire/worker.h"

#define NAMES_MAX 10000 /* tasks, queues, limits or tags; the engine's own limits may be lower */
#define LEASES_MAX 10000
#define WAIT_MAX_MS 30000
#define LEASE_MAX_MS 86400000
#define REQUEST_ID_MAX 128

#define AT(member) .offset = offsetof(S, member)
#define OBJECT(symbol, ...)                                                          \
  static const struct read_object symbol##_object = {                                \
      #symbol, symbol##_fields, ARRAY_LEN(symbol##_fields), sizeof(S), __VA_ARGS__}
#define WORKER_FIELD(member) \
  {"worker", READ_TEXT, AT(member), .required = true, .about = "The ID of the worker process."}

/* ---- register ---- */

#define S struct ff_task_schedule
static const struct read_field schedule_fields[] = {
    {"cron", READ_TEXT, AT(cron), .required = true},
    {"zone", READ_TEXT, AT(zone)},
};
OBJECT(schedule, false);
#undef S

/* `batch` is an object in JSON, but its fields are part of the definition. */
#define S struct ff_task_definition
static const struct read_field batch_fields[] = {
    {"size", READ_U32, AT(batch_size), .min = 1, .required = true},
    {"wait_ms", READ_U64, AT(batch_wait_ms)},
};
OBJECT(batch, false);
#undef S

struct task_body {
  struct ff_task_definition definition; /* first, for `batch` */
  struct ff_task_options options;
  struct ff_strict_level strict;
  struct ff_handler_start handler;
  struct ff_run_settings settings;
};
#define S struct task_body
static const struct read_field task_fields[] = {
    {"name", READ_TEXT, AT(definition.name), .required = true},
    {"definition", READ_TEXT, AT(definition.definition)},
    {"queue", READ_TEXT, AT(definition.lane_id)},
    {"retries", READ_U32, AT(definition.retries)},
    {"backoff", READ_JSON, AT(definition.backoff)},
    {"timeout_ms", READ_U64, AT(definition.timeout_ms)},
    {"deadline_ms", READ_U64, AT(definition.deadline_ms)},
    {"limits", READ_TEXTS, AT(definition.limits), .max = NAMES_MAX},
    {"share", READ_TEXT, AT(definition.share)},
    {"budget", READ_JSON, AT(definition.budget)},
    {"schedules", READ_OBJECTS, AT(definition.schedules), .max = NAMES_MAX, .of = &schedule_object},
    {"retention_ms", READ_U64, AT(definition.retention_ms)},
    {"failure_retention_ms", READ_U64, AT(settings.failure_retention_ms)},
    {"expires_ms", READ_U64, AT(settings.expires_ms)},
    {"inherit_tags", READ_TEXTS, AT(settings.inherit_tags), .max = NAMES_MAX},
    {"batch", READ_OBJECT, .of = &batch_object},
    {"input_schema", READ_JSON, AT(definition.input_schema)},
    {"no_history", READ_BOOL, AT(options.no_history)},
    {"cancellation", READ_TEXT, AT(options.cancellation)},
    {"after_failure", READ_BOOL, AT(options.after_failure)},
    {"immediate_after_failure", READ_BOOL, AT(handler.immediate)},
    {"limit_by", READ_PAIRS, AT(options.limit_by), .max = NAMES_MAX},
    {"on", READ_TEXTS, AT(options.on), .max = NAMES_MAX},
    {"cancel_on", READ_TEXTS, AT(options.cancel_on), .max = NAMES_MAX},
    {"strict", READ_U32, AT(strict.level), .about = "The strict level: 1, or 0 for none."},
};
OBJECT(task, false);
#undef S

#define S struct ff_limit_definition
static const struct read_field limit_fields[] = {
    {"name", READ_TEXT, AT(name), .required = true},
    {"running", READ_U32, AT(running)},
    {"open", READ_U32, AT(open)},
    {"per", READ_TEXT, AT(per)},
};
OBJECT(limit, false);
#undef S

struct register_body {
  struct ff_register_tasks_args args;
  uint32_t protocol;
  struct {
    const struct task_body *items;
    size_t count;
  } tasks;
};
#define S struct register_body
static const struct read_field register_fields[] = {
    {"protocol", READ_U32, AT(protocol), .required = true, .about = "Must be 1."},
    WORKER_FIELD(args.worker_instance_id),
    {"host", READ_TEXT, AT(args.host)},
    {"pid", READ_U32, AT(args.pid)},
    {"sdk", READ_TEXT, AT(args.sdk)},
    {"slots", READ_U32, AT(args.slots)},
    {"lease_ms", READ_U64, AT(args.liveness_ttl_ms), 1, LEASE_MAX_MS, .required = true},
    {"machine", READ_TEXT, AT(args.machine)},
    {"process_start", READ_TEXT, AT(args.process_start)},
    {"app", READ_TEXT, AT(args.app)},
    {"queues", READ_TEXTS, AT(args.lanes), .max = NAMES_MAX},
    {"features", READ_TEXTS, AT(args.features), .max = NAMES_MAX},
    {"tasks", READ_OBJECTS, AT(tasks), .max = NAMES_MAX, .of = &task_object},
    {"limits", READ_OBJECTS, AT(args.limits), .max = NAMES_MAX, .of = &limit_object},
};
OBJECT(register, false);
#undef S

/* Another version may have other fields, so its number is the error to report. */
static enum read_outcome check_version(struct ff_str body, struct arena *arena,
                                       enum read_outcome otherwise, struct ff_error *e) {
  const struct json *object = NULL;
  struct json_error problem;
  int64_t version;
  if (!json_parse_last_wins(body, arena, &object, &problem)) return otherwise;
  const struct json *field = json_member(object, "protocol");
  if (!field || !json_i64(field, &version) || version == WORKER_PROTOCOL_VERSION) return otherwise;
  (void)error_field(e, FF_CODE_invalid_input, "protocol",
                    "this server supports version %d of the worker protocol, but the worker uses "
                    "version %lld; upgrade the %s",
                    WORKER_PROTOCOL_VERSION, (long long)version,
                    version > WORKER_PROTOCOL_VERSION ? "server" : "worker");
  return READ_UNSUPPORTED;
}

static enum read_outcome read_register(struct ff_str text, struct arena *arena,
                                       struct worker_request *out, struct ff_error *e) {
  struct register_body body = {.args.size = sizeof body.args};
  enum read_outcome outcome = json_read(text, &register_object, &body, arena, e);
  if (outcome != READ_OK || body.protocol != WORKER_PROTOCOL_VERSION)
    return check_version(text, arena, outcome == READ_OK ? READ_MISFIT : outcome, e);
  size_t count = body.tasks.count;
  struct ff_task_definition *tasks = ARENA_ARRAY(arena, struct ff_task_definition, count + 1);
  struct ff_task_options *options = ARENA_ARRAY(arena, struct ff_task_options, count + 1);
  struct ff_handler_start *handlers = ARENA_ARRAY(arena, struct ff_handler_start, count + 1);
  struct ff_strict_level *strict = ARENA_ARRAY(arena, struct ff_strict_level, count + 1);
  struct ff_run_settings *settings = ARENA_ARRAY(arena, struct ff_run_settings, count + 1);
  for (size_t i = 0; i < count; i++) {
    tasks[i] = body.tasks.items[i].definition;
    options[i] = body.tasks.items[i].options;
    handlers[i] = body.tasks.items[i].handler;
    if (handlers[i].immediate) body.args.handlers = (struct ff_handler_starts){handlers, count};
    settings[i] = body.tasks.items[i].settings;
    if (settings[i].expires_ms || settings[i].failure_retention_ms ||
        settings[i].inherit_tags.count)
      body.args.settings = (struct ff_run_settings_list){settings, count};
    strict[i] = body.tasks.items[i].strict;
    if (strict[i].level) body.args.strict = (struct ff_strict_levels){strict, count};
  }
  body.args.tasks = (struct ff_task_definitions){tasks, count};
  body.args.options = (struct ff_task_options_list){options, count};
  out->args.register_tasks = body.args;
  return READ_OK;
}

/* ---- claim ---- */

#define S struct ff_apply_commands_args
#define CLAIM_FIELDS                                                                  \
  {"request_id", READ_TEXT, AT(request_id), .about = "Makes the claim safe to repeat."}, \
  {"max", READ_U32, AT(max), 1, FF_COMMANDS_MAX, .about = "The default is 1."},        \
  {"lease_ms", READ_U64, AT(lease_ttl_ms), 1, LEASE_MAX_MS, .required = true},         \
  {"queues", READ_TEXTS, AT(lane_ids), .max = NAMES_MAX},                              \
  {"tasks", READ_TEXTS, AT(kinds), .max = NAMES_MAX},                                  \
  {"idle", READ_BOOL, AT(apart)}
static const struct read_field next_claim_fields[] = {CLAIM_FIELDS};
OBJECT(next_claim, false);

static const struct read_field claim_fields[] = {
    WORKER_FIELD(worker_instance_id),
    CLAIM_FIELDS,
    {"wait_ms", READ_U64, AT(max_wait_ms), .max = WAIT_MAX_MS},
};
OBJECT(claim, false);
#undef S

/* The store finds a repeated claim by its request ID alone. The prefix keeps that lookup short when
 * many workers number their requests in the same way. */
static struct ff_str stored_request_id(struct ff_str worker, struct ff_str given,
                                       struct arena *arena) {
  if (!given.len || given.len > REQUEST_ID_MAX - 8) return given;
  char *id = arena_alloc(arena, given.len + 9);
  hash_xor8hex(worker.ptr, worker.len, id);
  memcpy(id + 8, given.ptr, given.len);
  return text_of(id, given.len + 8);
}

static void finish_claim(struct ff_apply_commands_args *a, struct arena *arena) {
  a->worker_id = a->worker_instance_id;
  if (!a->max) a->max = 1;
  a->request_id = stored_request_id(a->worker_id, a->request_id, arena);
}

static void finish_heartbeat(struct ff_renew_worker_args *a, struct arena *arena) {
  if (!a->claims.count) return;
  struct ff_str *ids = ARENA_ARRAY(arena, struct ff_str, a->claims.count);
  for (size_t i = 0; i < a->claims.count; i++)
    ids[i] = stored_request_id(a->worker_instance_id, a->claims.items[i], arena);
  a->claims.items = ids;
}

static enum read_outcome read_claim(struct ff_str text, struct arena *arena,
                                    struct worker_request *out, struct ff_error *e) {
  struct ff_apply_commands_args *a = &out->args.apply_commands;
  a->size = sizeof *a;
  enum read_outcome outcome = json_read(text, &claim_object, a, arena, e);
  if (outcome == READ_OK) finish_claim(a, arena);
  out->claims = true;
  return outcome;
}

/* ---- commands ---- */

#define S struct ff_failure
static const struct read_field error_fields[] = {
    {"type", READ_TEXT, AT(type)},
    {"message", READ_TEXT, AT(message)},
    {"details", READ_JSON, AT(details)},
};
OBJECT(error, false);
#undef S

#define S struct ff_step_name
static const struct read_field step_name_fields[] = {
    {"name", READ_TEXT, AT(name), .required = true},
    {"key", READ_TEXT, AT(key)},
};
OBJECT(step_name, false);
#undef S

#define S struct ff_running_step
#define RUNNING_FIELDS \
  {"name", READ_TEXT, AT(name), .required = true}, {"key", READ_TEXT, AT(key)}, \
  {"attempt", READ_U32, AT(attempt)}, {"took_ms", READ_U64, AT(took_ms)}, \
  {"started_after", READ_U64, AT(started_after)}
static const struct read_field running_fields[] = {RUNNING_FIELDS};
OBJECT(running, false);

static const struct read_field leased_running_fields[] = {
    {"lease", READ_LEASE, AT(handle), .required = true},
    RUNNING_FIELDS,
};
OBJECT(leased_running, false);
#undef S

#define S struct ff_open_operation
static const struct read_field operation_fields[] = {
    {"name", READ_TEXT, AT(name), .required = true},
    {"key", READ_TEXT, AT(key)},
    {"ordinal", READ_U64, AT(ordinal)},
    {"cleanup", READ_BOOL, AT(cleanup)},
    {"children", READ_TEXTS, AT(children), .max = FF_STEPS_MAX},
};
OBJECT(operation, false);
#undef S

#define S struct ff_received_step
static const struct read_field received_fields[] = {
    {"name", READ_TEXT, AT(name), .required = true},
    {"key", READ_TEXT, AT(key)},
    {"digest", READ_TEXT, AT(digest), .required = true},
};
OBJECT(received, false);
#undef S

struct command_body {
  struct ff_command command;
  struct ff_command_options options;
  struct ff_command_extras extras;
  struct ff_strs undoes_all; /* directly after `extras`, to which it is added */
  struct ff_str type;
  struct field_set given;
  const struct ff_error *error;
};

/* The fields of all types of commands, with the most frequent first. */
#define COMMAND_FIELDS(X)                                                                  \
  X(type, READ_TEXT, AT(type), .required = true)                                           \
  X(lease, READ_LEASE, AT(command.handle), .required = true)                               \
  X(value, READ_VALUE, AT(command.value))                                                  \
  X(name, READ_TEXT, AT(command.name))                                                     \
  X(key, READ_TEXT, AT(command.key))                                                       \
  X(started_after, READ_U64, AT(command.started_after))                                    \
  X(took_ms, READ_U64, AT(command.took_ms))                                                \
  X(error, READ_OBJECT, AT(command.error), .of = &error_object)                            \
  X(attempt, READ_U32, AT(command.attempt))                                                \
  X(retries, READ_U32, AT(command.retries))                                                \
  X(backoff, READ_JSON, AT(command.backoff))                                               \
  X(retry_after_ms, READ_U64, AT(command.retry_after_ms))                                  \
  X(final, READ_BOOL, AT(command.final))                                                   \
  X(limits, READ_TEXTS, AT(command.limits), .max = NAMES_MAX)                              \
  X(signal, READ_TEXT, AT(command.signal))                                                 \
  X(question, READ_TEXT, AT(command.question))                                             \
  X(duration_ms, READ_I64, AT(command.duration_ms), .min = -INT64_MAX)                     \
  X(until, READ_I64, AT(command.until), .min = -INT64_MAX)                                 \
  X(task, READ_TEXT, AT(command.execution_kind))                                           \
  X(input, READ_VALUE, AT(command.input))                                                  \
  X(queue, READ_TEXT, AT(command.lane_id))                                                 \
  X(priority, READ_I32, AT(command.priority), .max = 9000)                                 \
  X(tags, READ_PAIRS, AT(command.tags), .max = NAMES_MAX)                                  \
  X(policy, READ_JSON, AT(command.policy))                                                 \
  X(extra_limits, READ_TEXTS, AT(command.extra_limits), .max = NAMES_MAX)                  \
  X(share, READ_TEXT, AT(command.share))                                                   \
  X(definition, READ_TEXT, AT(command.definition))                                         \
  X(trace, READ_TEXT, AT(command.trace))                                                   \
  X(detached, READ_BOOL, AT(command.detached))                                             \
  X(unit, READ_TEXT, AT(command.unit))                                                     \
  X(amount, READ_U64, AT(command.amount))                                                  \
  X(text, READ_TEXT, AT(command.text))                                                     \
  X(id, READ_TEXT, AT(command.id))                                                         \
  X(values, READ_VALUES, AT(command.values), .max = FF_EMIT_MAX_EVENTS)                    \
  X(position, READ_U64, AT(command.position))                                              \
  X(percent, READ_U32, AT(command.percent), .max = 100)                                    \
  X(message, READ_TEXT, AT(command.text))                                                  \
  X(blocked_ms, READ_U64, AT(command.took_ms))                                             \
  X(after, READ_U64, AT(command.after))                                                    \
  X(children, READ_U32, AT(command.children))                                              \
  X(cancel_seen, READ_BOOL, AT(command.cancel_seen))                                       \
  X(known_steps, READ_U64, AT(extras.known_steps))                                         \
  X(cancelled, READ_TEXT, AT(command.cancelled))                                           \
  X(unused, READ_OBJECTS, AT(command.unused), .max = FF_STEPS_MAX, .of = &step_name_object) \
  X(delay_ms, READ_U64, AT(command.delay_ms)) \
  X(request, READ_TEXT, AT(command.signal))                                                \
  X(signals, READ_TEXTS, AT(command.values), .max = NAMES_MAX)                             \
  X(requests, READ_TEXTS, AT(command.limits), .max = NAMES_MAX)                            \
  X(wait, READ_TEXT, AT(command.id))                                                       \
  X(missing_key, READ_TEXT, AT(command.id))                                                \
  X(running, READ_OBJECTS, AT(options.running), .max = FF_RUNNING_STEPS_MAX, \
    .of = &running_object) \
  X(late, READ_BOOL, AT(options.late)) \
  X(crashed, READ_BOOL, AT(options.crashed)) \
  X(event, READ_TEXT, AT(options.event))     \
  X(subject, READ_TEXT, AT(options.subject)) \
  X(approvers, READ_TEXTS, AT(options.approvers), .max = FF_APPROVERS_MAX) \
  X(value_types, READ_JSON, AT(options.value_types)) \
  X(input_types, READ_JSON, AT(options.value_types)) \
  X(open, READ_OBJECTS, AT(options.open), .max = FF_STEPS_MAX, .of = &operation_object) \
  X(cleanup, READ_BOOL, AT(extras.cleanup)) \
  X(undoes, READ_TEXTS, AT(extras.undoes), .max = FF_UNDOES_MAX) \
  X(undoes_all, READ_TEXTS, AT(undoes_all), .max = FF_UNDOES_MAX) \
  X(inputs_digest, READ_TEXT, AT(extras.inputs_digest)) \
  X(compare_input, READ_TEXT, AT(extras.compare_input)) \
  X(unusable, READ_OBJECT, AT(extras.unusable), .of = &step_name_object) \
  X(emitted, READ_U64, AT(extras.emitted)) \
  X(clock, READ_BOOL, AT(command.detached)) \
  X(reopens, READ_BOOL, AT(command.cancel_seen)) \
  X(steps, READ_OBJECTS, AT(command.unused), .max = FF_STEPS_MAX, .of = &step_name_object) \
  X(group_size, READ_U32, AT(extras.group_size), .max = FF_STEPS_MAX) \
  X(received, READ_OBJECTS, AT(extras.received), .max = FF_STEPS_MAX, .of = &received_object) \
  X(cancellation, READ_TEXT, AT(options.cancellation)) \
  X(spread, READ_BOOL, AT(options.spread))

#define X(name, ...) FIELD_##name,
enum { COMMAND_FIELDS(X) };
#undef X
#define S struct command_body
#define X(name, ...) {#name, __VA_ARGS__},
static const struct read_field command_fields[] = {COMMAND_FIELDS(X)};
#undef X
OBJECT(command, true, offsetof(S, given), true, offsetof(S, error));
#undef S

_Static_assert(ARRAY_LEN(command_fields) <= READ_FIELDS_MAX, "raise READ_FIELDS_MAX");
_Static_assert(FIELD_type == 0, "0 ends a list of fields, because no list has `type`");
#define F(name) FIELD_##name
#define HAS(body, name) field_set_has(&(body)->given, F(name))
#define STEP F(key), F(started_after), F(cleanup)
static const struct {
  uint8_t required[4], optional[24];
} command_shapes[FF_command_type_COUNT] = {
    [FF_command_type_save_step] = {{F(name)},
                                   {STEP, F(value), F(took_ms), F(input), F(late), F(value_types),
                                    F(values), F(emitted), F(clock)}},
    [FF_command_type_fail_step] = {{F(name)},
                                   {STEP, F(error), F(attempt), F(retries), F(backoff),
                                    F(retry_after_ms), F(final), F(took_ms), F(input)}},
    [FF_command_type_acquire] = {{F(name)}, {STEP, F(limits), F(attempt)}},
    [FF_command_type_wait] = {{F(name)},
                              {STEP, F(signal), F(question), F(duration_ms), F(until), F(event),
                               F(subject), F(approvers), F(signals), F(requests)}},
    [FF_command_type_withdraw] = {{F(name)}, {STEP, F(running)}},
    [FF_command_type_start_child] = {{F(name), F(task)},
                                     {STEP, F(input), F(queue), F(priority), F(tags), F(policy),
                                      F(limits), F(extra_limits), F(share), F(definition), F(trace),
                                      F(detached), F(input_types), F(inputs_digest),
                                      F(compare_input), F(group_size), F(reopens)}},
    [FF_command_type_take_signals] = {{F(name), F(signal)}, {STEP}},
    [FF_command_type_charge] = {{F(key), F(unit)}, {STEP, F(amount)}},
    [FF_command_type_log] = {{0}, {F(text), F(id)}},
    [FF_command_type_emit] = {{0}, {F(values), F(position), F(name), F(key), F(attempt)}},
    [FF_command_type_progress] = {{0}, {F(percent), F(message), F(blocked_ms)}},
    [FF_command_type_expose] = {{F(value), F(name)},
                                {F(position), F(started_after), F(value_types)}},
    [FF_command_type_take_request] = {{F(name), F(request)}, {STEP, F(duration_ms)}},
    [FF_command_type_reply] = {{F(name), F(wait)}, {STEP, F(value), F(error), F(value_types)}},
    [FF_command_type_suspend] = {{0},
                                 {F(after), F(children), F(cancel_seen), F(known_steps),
                                  F(running)}},
    [FF_command_type_finish] = {{0},
                                {F(value), F(error), F(cancelled), F(final), F(name), F(key),
                                 F(retry_after_ms), F(unused), F(running), F(open), F(unusable),
                                 F(value_types), F(emitted)}},
    [FF_command_type_continue_as_new] = {{0},
                                         {F(input), F(definition), F(running), F(input_types),
                                          F(emitted)}},
    [FF_command_type_release] = {{0}, {F(delay_ms), F(running), F(crashed)}},
    [FF_command_type_snooze] = {{0}, {F(delay_ms), F(running), F(unused), F(open)}},
    [FF_command_type_reject] = {{0}, {F(message), F(name), F(key), F(running), F(missing_key)}},
    [FF_command_type_start_step] = {{F(name)},
                                    {STEP, F(attempt), F(undoes), F(undoes_all), F(after)}},
    [FF_command_type_confirm_failures] = {{F(steps)}, {0}},
    [FF_command_type_settle] = {{0}, {F(running), F(final)}},
    [FF_command_type_deliver_cancel] = {{0},
                                        {F(after), F(open), F(cancellation), F(spread),
                                         F(running)}},
};

static enum ff_rc reject_type(struct ff_str type, struct ff_error *e) {
  char shown[41];
  snprintf(shown, sizeof shown, TEXT_FMT, TEXT_ARG(type));
  text_make_utf8(shown);
  for (int known = 1; known < FF_command_type_COUNT; known++) {
    const char *word = ff_word(FF_WORD_command_type, known);
    if (meant_distance(type, ff_text(word)) == MEANT_NOT) continue;
    return error_field(e, FF_CODE_invalid_input, "type",
                       "unknown command type `%s`; did you mean `%s`?", shown, word);
  }
  return error_field(e, FF_CODE_invalid_input, "type", "unknown command type `%s`", shown);
}

static enum ff_rc check_shape(const struct command_body *b, int type, struct ff_error *e) {
  const uint8_t *required = command_shapes[type].required;
  struct field_set allowed = {{0}};
  field_set_add(&allowed, F(type));
  field_set_add(&allowed, F(lease));
  field_set_add(&allowed, F(received));
  for (const uint8_t *f = required; *f; f++) field_set_add(&allowed, *f);
  for (const uint8_t *f = command_shapes[type].optional; *f; f++) field_set_add(&allowed, *f);
  for (size_t i = 0; i < ARRAY_LEN(allowed.words); i++) {
    uint64_t foreign = b->given.words[i] & ~allowed.words[i];
    if (!foreign) continue;
    const char *field = command_fields[64 * i + (size_t)__builtin_ctzll(foreign)].name;
    return error_field(e, FF_CODE_invalid_input, field, "is not a field of `%s`",
                       ff_word(FF_WORD_command_type, type));
  }
  for (const uint8_t *f = required; *f; f++)
    if (!field_set_has(&b->given, *f))
      return error_field(e, FF_CODE_invalid_input, command_fields[*f].name, "is required for `%s`",
                         ff_word(FF_WORD_command_type, type));
  return FF_OK;
}

static enum ff_rc check_contradictions(const struct command_body *b, struct ff_error *e) {
  struct ff_str value = {b->command.value.ptr, b->command.value.len};
  bool has_value = HAS(b, value) && !text_equal_c(value, "null");
  if (has_value + HAS(b, error) + HAS(b, cancelled) > 1)
    return error_field(e, FF_CODE_invalid_input, has_value ? "value" : "error",
                       "send only one of value, error and cancelled");
  if (HAS(b, duration_ms) && HAS(b, until))
    return error_field(e, FF_CODE_invalid_input, "until", "send only one of duration_ms and until");
  if ((HAS(b, signals) || HAS(b, requests)) && !b->command.values.count && !b->command.limits.count)
    return error_field(e, FF_CODE_invalid_input, "signals",
                       "signals and requests must list 1 to %d names in total, got 0",
                       FF_RECEIVE_NAMES_MAX);
  if (HAS(b, approvers) && !b->options.approvers.count)
    return error_field(e, FF_CODE_invalid_input, "approvers",
                       "must not be empty; omit it to let any caller answer");
  return FF_OK;
}

static enum ff_rc finish_command(struct command_body *b, struct ff_error *e) {
  struct ff_command *c = &b->command;
  int type = ff_word_parse(FF_WORD_command_type, b->type);
  if (type <= FF_command_type_none) return reject_type(b->type, e);
  TRY(check_shape(b, type, e));
  TRY(check_contradictions(b, e));
  c->type = (uint8_t)type;
  if (type == FF_command_type_start_child || type == FF_command_type_continue_as_new) {
    c->value = c->input;
    c->input = (struct ff_bytes){NULL, 0};
  }
  if (type == FF_command_type_finish && (HAS(b, error) || HAS(b, cancelled)))
    c->value = (struct ff_bytes){NULL, 0}; /* it was absent or null */
  c->has_started_after = HAS(b, started_after);
  c->failed = HAS(b, error);
  c->has_retry_after_ms = HAS(b, retry_after_ms);
  c->has_retries = HAS(b, retries);
  c->has_percent = HAS(b, percent);
  c->has_duration_ms = HAS(b, duration_ms);
  if (HAS(b, until) && c->until <= 0) { /* in the past, but 0 would mean absent */
    c->has_duration_ms = true;
    c->until = 0;
  }
  return FF_OK;
}

/* The C API has one list for both fields: see FF_ALL_KEYS. */
static enum ff_rc merge_undoes(struct command_body *b, struct arena *arena, struct ff_error *e) {
  size_t count = b->extras.undoes.count;
  struct ff_str *items = ARENA_ARRAY(arena, struct ff_str, count + b->undoes_all.count + 1);
  for (size_t i = 0; i < count; i++) items[i] = b->extras.undoes.items[i];
  for (size_t i = 0; i < b->undoes_all.count; i++) {
    struct ff_str name = b->undoes_all.items[i];
    if (!name.len || memchr(name.ptr, '\0', name.len))
      return error_field(e, FF_CODE_invalid_input, "undoes_all",
                         "item %zu must be the name of a step", i);
    items[count++] = arena_printf(arena, TEXT_FMT FF_ALL_KEYS, TEXT_ARG(name));
  }
  if (!count) items[count++] = TEXT_LIT(FF_ALL_KEYS);
  b->extras.undoes = (struct ff_strs){items, count};
  return FF_OK;
}

struct commands_body {
  struct ff_apply_commands_args args;
  struct {
    struct command_body *items;
    size_t count;
  } commands;
};
#define S struct commands_body
static const struct read_field commands_fields[] = {
    WORKER_FIELD(args.worker_instance_id),
    {"commands", READ_OBJECTS, AT(commands), .max = FF_COMMANDS_MAX, .of = &command_object},
    {"claim", READ_OBJECT, AT(args), .of = &next_claim_object},
};
OBJECT(commands, false);
#undef S

/* Most batches have no options or extras, and then need no list of them. `offset` and `size` locate that part of a
 * command_body. */
static void *make_list_if_used(const struct commands_body *body, size_t offset, size_t size,
                               struct arena *arena) {
  struct field_set used = {{0}};
  for (size_t i = 0; i < body->commands.count; i++)
    for (size_t word = 0; word < ARRAY_LEN(used.words); word++)
      used.words[word] |= body->commands.items[i].given.words[word];
  for (size_t i = 0; i < ARRAY_LEN(command_fields); i++) {
    size_t at = command_fields[i].offset;
    if (field_set_has(&used, i) && at >= offset && at < offset + size)
      return arena_zalloc(arena, body->commands.count * size);
  }
  return NULL;
}

/* Packs the well-formed commands into the front of the array that they were read into. */
static enum read_outcome read_commands(struct ff_str text, struct arena *arena,
                                       struct worker_request *out, struct ff_error *e) {
  struct commands_body body = {.args.size = sizeof body.args};
  enum read_outcome outcome = json_read(text, &commands_object, &body, arena, e);
  if (outcome != READ_OK) return outcome;
  struct ff_command *packed = (void *)body.commands.items;
  struct ff_command_options *options =
      make_list_if_used(&body, offsetof(struct command_body, options), sizeof *options, arena);
  struct ff_command_extras *extras =
      make_list_if_used(&body, offsetof(struct command_body, extras),
                        sizeof *extras + sizeof body.commands.items->undoes_all, arena);
  size_t count = 0;
  for (size_t i = 0; i < body.commands.count; i++) {
    struct command_body *b = &body.commands.items[i];
    struct ff_error problem;
    if (!b->error && finish_command(b, &problem) == FF_OK &&
        (!HAS(b, undoes_all) || merge_undoes(b, arena, &problem) == FF_OK)) {
      buffer_append_char(out->notes, (char)b->command.type);
      if (options) options[count] = b->options;
      if (extras) extras[count] = b->extras;
      memmove(&packed[count++], &b->command, sizeof *packed);
      continue;
    }
    buffer_append_char(out->notes, '\0');
    worker_command_error_write(b->error ? b->error : &problem, false, out->notes);
    buffer_append_char(out->notes, '\0');
  }
  body.args.commands = (struct ff_commands){packed, count};
  body.args.options = (struct ff_command_options_list){options, options ? count : 0};
  body.args.extras = (struct ff_command_extras_list){extras, extras ? count : 0};
  out->claims = body.args.lease_ttl_ms != 0;
  if (out->claims) finish_claim(&body.args, arena);
  out->args.apply_commands = body.args;
  return READ_OK;
}

/* ---- steps, events, heartbeat and leave ---- */

struct watched_body {
  struct ff_watched_run run;
  struct ff_watch_options options;
};

/* A field that only makes a request easier to read is parsed into `ignored`. */
struct small_body {
  struct worker_request request;
  struct ff_str ignored;
  uint64_t ignored_ms;
  struct {
    const struct watched_body *items;
    size_t count;
  } watched;
};
#define S struct small_body

static const struct read_field steps_fields[] = {
    {"run", READ_TEXT, AT(request.args.read_history.execution_id),
     .about = "Optional, because the lease identifies the run."},
    {"lease", READ_LEASE, AT(request.args.read_history.handle), .required = true},
    {"after", READ_U64, AT(request.args.read_history.after)},
    {"failed_run", READ_BOOL, AT(request.args.read_history.failed_run),
     .about = "In a failure handler, reads the steps of the failed run."},
};
OBJECT(steps, false);

static const struct read_field heartbeat_fields[] = {
    WORKER_FIELD(request.args.renew_worker.worker_instance_id),
    {"lease_ms", READ_U64, AT(ignored_ms), .about = "Ignored. A lease keeps its duration."},
    {"leases", READ_LEASES, AT(request.args.renew_worker.leases), .max = LEASES_MAX},
    {"claims", READ_TEXTS, AT(request.args.renew_worker.claims), .max = FF_RENEW_CLAIMS_MAX,
     .about = "The request IDs of claims whose responses the worker has not read yet."},
    {"running", READ_OBJECTS, AT(request.args.renew_worker.running), .max = FF_RUNNING_STEPS_MAX,
     .of = &leased_running_object},
    {"stopping", READ_BOOL, AT(request.args.renew_worker.stopping),
     .about = "The worker is shutting down, and asks which runs it can hand over."},
};
OBJECT(heartbeat, false);
_Static_assert(sizeof(struct ff_renew_item) == sizeof(struct ff_handle), "read as handles");

static const struct read_field leave_fields[] = {
    WORKER_FIELD(request.args.retire_worker.worker_instance_id),
    {"crashed", READ_BOOL, AT(request.args.retire_worker.crashed)},
    {"frozen", READ_BOOL, AT(request.args.retire_worker.frozen)},
    {"overdue", READ_LEASES, AT(request.args.retire_worker.overdue), .max = LEASES_MAX},
    {"running", READ_OBJECTS, AT(request.args.retire_worker.running), .max = FF_RUNNING_STEPS_MAX,
     .of = &leased_running_object},
};
OBJECT(leave, false);
#undef S

#define S struct watched_body
static const struct read_field watched_run_fields[] = {
    {"lease", READ_LEASE, AT(run.handle), .required = true},
    {"after", READ_U64, AT(run.after)},
    {"cancel_seen", READ_BOOL, AT(run.cancel_seen)},
    {"retrying", READ_OBJECTS, AT(run.retrying), .max = FF_STEPS_MAX, .of = &step_name_object},
    {"throttled", READ_BOOL, AT(options.throttled)},
    {"ready", READ_OBJECTS, AT(options.ready), .max = FF_STEPS_MAX, .of = &step_name_object},
};
OBJECT(watched_run, false);
#undef S

#define S struct small_body
static const struct read_field events_fields[] = {
    {"worker", READ_TEXT, AT(ignored), .about = "Optional. The ID of the worker process."},
    {"wait_ms", READ_U64, AT(request.args.watch_runs.max_wait_ms), .max = WAIT_MAX_MS},
    {"runs", READ_OBJECTS, AT(watched), .max = FF_WATCHED_RUNS_MAX, .of = &watched_run_object},
    {"idle_runs", READ_U64, AT(request.args.watch_runs.idle_runs), .max = FF_WATCHED_RUNS_MAX,
     .about = "How many of the first runs only wait for an event. A test clock uses it."},
};
OBJECT(events, false);
#undef S

static void finish_events(const struct small_body *body, struct arena *arena,
                          struct worker_request *out) {
  size_t count = body->watched.count;
  struct ff_watched_run *runs = ARENA_ARRAY(arena, struct ff_watched_run, count + 1);
  struct ff_watch_options *options = ARENA_ARRAY(arena, struct ff_watch_options, count + 1);
  for (size_t i = 0; i < count; i++) {
    runs[i] = body->watched.items[i].run;
    options[i] = body->watched.items[i].options;
    lease_text_write(&runs[i].handle, out->notes);
  }
  out->args.watch_runs.runs = (struct ff_watched_runs){runs, count};
  out->args.watch_runs.options = (struct ff_watch_options_list){options, count};
}

static enum read_outcome read_small(enum worker_route route, uint32_t args_size, struct ff_str text,
                                    struct arena *arena, struct worker_request *out,
                                    struct ff_error *e) {
  struct small_body body = {.request = *out};
  memcpy(&body.request.args, &args_size, sizeof args_size);
  enum read_outcome outcome = json_read(text, worker_routes[route].body, &body, arena, e);
  if (outcome != READ_OK) return outcome;
  *out = body.request;
  if (route == WORKER_HEARTBEAT) finish_heartbeat(&out->args.renew_worker, arena);
  if (route == WORKER_EVENTS) finish_events(&body, arena, out);
  for (size_t i = 0; route == WORKER_HEARTBEAT && i < out->args.renew_worker.leases.count; i++)
    lease_text_write(&out->args.renew_worker.leases.items[i].handle, out->notes);
  return READ_OK;
}

/* ---- all routes ---- */

const struct worker_route_info worker_routes[WORKER_ROUTES] = {
    [WORKER_REGISTER] = {"register", "Register a worker and its tasks", &register_object},
    [WORKER_CLAIM] = {"claim", "Claim runs, waiting if there are none", &claim_object},
    [WORKER_STEPS] = {"steps", "Read the history of a claimed run", &steps_object},
    [WORKER_COMMANDS] = {"commands", "Apply a batch of commands in one commit", &commands_object},
    [WORKER_EVENTS] = {"events", "Wait for events of claimed runs", &events_object},
    [WORKER_HEARTBEAT] = {"heartbeat", "Keep a worker and its leases alive", &heartbeat_object},
    [WORKER_LEAVE] = {"leave", "Remove a worker from the registry", &leave_object},
};

enum read_outcome worker_request_read(enum worker_route route, struct ff_str body,
                                      struct arena *arena, struct worker_request *out,
                                      struct ff_error *e) {
  memset(&out->args, 0, sizeof out->args);
  out->claims = false;
  switch (route) {
    case WORKER_REGISTER: return read_register(body, arena, out, e);
    case WORKER_CLAIM: return read_claim(body, arena, out, e);
    case WORKER_COMMANDS: return read_commands(body, arena, out, e);
    case WORKER_STEPS: return read_small(route, sizeof out->args.read_history, body, arena, out, e);
    case WORKER_EVENTS: return read_small(route, sizeof out->args.watch_runs, body, arena, out, e);
    case WORKER_HEARTBEAT:
      return read_small(route, sizeof out->args.renew_worker, body, arena, out, e);
    default: return read_small(route, sizeof out->args.retire_worker, body, arena, out, e);
  }
}
