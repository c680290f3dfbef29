/*
 * Parses the commands of the worker protocol.
 *
 * A command's `type` can follow its other fields. So the reader first fills a command_body, which has room for every
 * field, and the shape of the type then says where each field goes in struct command.
 */
#include "flowfabric/message.h"
#include "flowfabric/run_stream.h"
#include "flowfabric/step.h"
#include "op/execution/meant.h"
#include "wire/worker_tables.h"

/* ---- fields ---- */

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
const struct read_object worker_step_name_object = DESCRIBE(step_name, false);
#undef S

#define S struct ff_running_step
static const struct read_field running_fields[] = {RUNNING_FIELDS};
OBJECT(running, false);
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

/* X(C type, name, how to read it). The fields of all types of commands, with the most frequent first. */
#define COMMAND_FIELDS(X)                                                                         \
  X(struct ff_str, type, READ_TEXT, .required = true)                                             \
  X(struct ff_handle, lease, READ_LEASE, .required = true)                                        \
  X(struct ff_bytes, value, READ_VALUE)                                                           \
  X(struct ff_str, name, READ_TEXT)                                                               \
  X(struct ff_str, key, READ_TEXT)                                                                \
  X(uint64_t, started_after, READ_U64)                                                            \
  X(uint64_t, took_ms, READ_U64)                                                                  \
  X(struct ff_failure, error, READ_OBJECT, .of = &error_object)                                   \
  X(uint32_t, attempt, READ_U32)                                                                  \
  X(uint32_t, retries, READ_U32)                                                                  \
  X(struct ff_str, backoff, READ_JSON)                                                            \
  X(uint64_t, retry_after_ms, READ_U64)                                                           \
  X(bool, final, READ_BOOL)                                                                       \
  X(struct ff_strs, limits, READ_TEXTS, .max = NAMES_MAX)                                         \
  X(struct ff_str, signal, READ_TEXT)                                                             \
  X(struct ff_str, question, READ_TEXT)                                                           \
  X(int64_t, duration_ms, READ_I64, .min = -INT64_MAX)                                            \
  X(int64_t, until, READ_I64, .min = -INT64_MAX)                                                  \
  X(struct ff_str, task, READ_TEXT)                                                               \
  X(struct ff_bytes, input, READ_VALUE)                                                           \
  X(struct ff_str, queue, READ_TEXT)                                                              \
  X(int32_t, priority, READ_I32, .max = 9000)                                                     \
  X(struct ff_pairs, tags, READ_PAIRS, .max = NAMES_MAX)                                          \
  X(struct ff_str, policy, READ_JSON)                                                             \
  X(struct ff_strs, extra_limits, READ_TEXTS, .max = NAMES_MAX)                                   \
  X(struct ff_str, share, READ_TEXT)                                                              \
  X(struct ff_str, definition, READ_TEXT)                                                         \
  X(struct ff_str, trace, READ_TEXT)                                                              \
  X(bool, detached, READ_BOOL)                                                                    \
  X(struct ff_str, unit, READ_TEXT)                                                               \
  X(uint64_t, amount, READ_U64)                                                                   \
  X(struct ff_str, text, READ_TEXT)                                                               \
  X(struct ff_str, id, READ_TEXT)                                                                 \
  X(struct ff_strs, values, READ_VALUES, .max = FF_EMIT_MAX_EVENTS)                               \
  X(uint64_t, position, READ_U64)                                                                 \
  X(uint32_t, percent, READ_U32, .max = 100)                                                      \
  X(struct ff_str, message, READ_TEXT)                                                            \
  X(uint64_t, blocked_ms, READ_U64)                                                               \
  X(uint64_t, after, READ_U64)                                                                    \
  X(uint32_t, children, READ_U32)                                                                 \
  X(bool, cancel_seen, READ_BOOL)                                                                 \
  X(uint64_t, known_steps, READ_U64)                                                              \
  X(struct ff_str, cancelled, READ_TEXT)                                                          \
  X(struct ff_step_names, unused, READ_OBJECTS, .max = FF_STEPS_MAX,                              \
    .of = &worker_step_name_object)                                                               \
  X(uint64_t, delay_ms, READ_U64)                                                                 \
  X(struct ff_str, request, READ_TEXT)                                                            \
  X(struct ff_strs, signals, READ_TEXTS, .max = NAMES_MAX)                                        \
  X(struct ff_strs, requests, READ_TEXTS, .max = NAMES_MAX)                                       \
  X(struct ff_str, wait, READ_TEXT)                                                               \
  X(struct ff_str, missing_key, READ_TEXT)                                                        \
  X(struct ff_running_steps, running, READ_OBJECTS, .max = FF_RUNNING_STEPS_MAX,                  \
    .of = &running_object)                                                                        \
  X(bool, late, READ_BOOL)                                                                        \
  X(bool, crashed, READ_BOOL)                                                                     \
  X(struct ff_str, event, READ_TEXT)                                                              \
  X(struct ff_str, subject, READ_TEXT)                                                            \
  X(struct ff_strs, approvers, READ_TEXTS, .max = FF_APPROVERS_MAX)                               \
  X(struct ff_str, value_types, READ_JSON)                                                        \
  X(struct ff_str, input_types, READ_JSON)                                                        \
  X(struct ff_open_operations, open, READ_OBJECTS, .max = FF_STEPS_MAX, .of = &operation_object)  \
  X(bool, cleanup, READ_BOOL)                                                                     \
  X(struct ff_strs, undoes, READ_TEXTS, .max = FF_UNDOES_MAX)                                     \
  X(struct ff_strs, undoes_all, READ_TEXTS, .max = FF_UNDOES_MAX)                                 \
  X(struct ff_str, inputs_digest, READ_TEXT)                                                      \
  X(struct ff_str, compare_input, READ_TEXT)                                                      \
  X(struct ff_step_name, unusable, READ_OBJECT, .of = &worker_step_name_object)                   \
  X(struct ff_step_names, compensations, READ_OBJECTS, .max = FF_STEPS_MAX,                       \
    .of = &worker_step_name_object)                                                               \
  X(uint64_t, emitted, READ_U64)                                                                  \
  X(bool, clock, READ_BOOL)                                                                       \
  X(bool, reopens, READ_BOOL)                                                                     \
  X(struct ff_step_names, steps, READ_OBJECTS, .max = FF_STEPS_MAX,                               \
    .of = &worker_step_name_object)                                                               \
  X(uint32_t, group_size, READ_U32, .max = FF_STEPS_MAX)                                          \
  X(struct ff_received_steps, received, READ_OBJECTS, .max = FF_STEPS_MAX,                        \
    .of = &received_object)                                                                       \
  X(struct ff_str, cancellation, READ_TEXT)                                                       \
  X(bool, spread, READ_BOOL)

#define X(c_type, name, ...) FIELD_##name,
enum { COMMAND_FIELDS(X) };
#undef X

struct command_body {
#define X(c_type, name, ...) c_type name;
  COMMAND_FIELDS(X)
#undef X
  struct field_set given;
  const struct ff_error *misfit;
};

#define S struct command_body
#define X(c_type, name, ...) {#name, __VA_ARGS__, AT(name)},
static const struct read_field command_fields[] = {COMMAND_FIELDS(X)};
#undef X
const struct read_object worker_command_object =
    DESCRIBE(command, true, offsetof(S, given), true, offsetof(S, misfit));
#undef S

_Static_assert(ARRAY_LEN(command_fields) <= READ_FIELDS_MAX, "raise READ_FIELDS_MAX");
#define HAS(body, name) field_set_has(&(body)->given, FIELD_##name)

/* ---- shapes ---- */

/* A field that a type of command accepts. */
struct binding {
  uint8_t field;
  bool is_required;
  uint16_t offset, size; /* of its member in struct command */
  uint16_t flag_offset;  /* of a bool that records its presence, or 0 */
};
_Static_assert(FIELD_type == 0, "0 ends a shape, because no shape has `type`");

/* The offset and size of a member. It doesn't compile unless the member has the field's type. */
#define PLACE(field, member)                                                                        \
  offsetof(struct command, member),                                                                 \
      _Generic(((struct command *)0)->member,                                                       \
          __typeof__(((struct command_body *)0)->field): sizeof(((struct command *)0)->member))
#define MAY(field, member) {FIELD_##field, false, PLACE(field, member)}
#define MUST(field, member) {FIELD_##field, true, PLACE(field, member)}
#define FLAGGED(field, member, flag) \
  {FIELD_##field, false, PLACE(field, member), offsetof(struct command, flag)}
#define ACCEPTS(field) {FIELD_##field} /* without copying it */
#define SHAPE(type, ...) [FF_command_type_##type] = (const struct binding[]){__VA_ARGS__, {0}}

#define STARTED_AFTER FLAGGED(started_after, started_after, has_started_after)
#define STEP MUST(name, name), MAY(key, key), STARTED_AFTER, MAY(cleanup, cleanup)
#define NAMED_STEP MAY(name, name), MAY(key, key)
#define RUNNING MAY(running, running)

/* Every type also has `lease` and `received`. */
static const struct binding *const shapes[FF_command_type_COUNT] = {
    SHAPE(save_step, STEP, MAY(value, save_step.value), MAY(value_types, save_step.value_types),
          MAY(input, save_step.input), MAY(took_ms, save_step.took_ms), MAY(late, save_step.late),
          MAY(values, save_step.values), MAY(emitted, save_step.emitted),
          MAY(clock, save_step.is_clock)),
    SHAPE(
        fail_step, STEP, MAY(error, fail_step.error), MAY(attempt, fail_step.attempt),
        FLAGGED(retries, fail_step.retries, fail_step.has_retries), MAY(backoff, fail_step.backoff),
        FLAGGED(retry_after_ms, fail_step.retry_after_ms, fail_step.has_retry_after_ms),
        MAY(final, fail_step.final), MAY(took_ms, fail_step.took_ms), MAY(input, fail_step.input)),
    SHAPE(acquire, STEP, MAY(limits, acquire.limits), MAY(attempt, acquire.attempt)),
    SHAPE(start_step, STEP, ACCEPTS(attempt), MAY(undoes, start_step.undoes), ACCEPTS(undoes_all),
          MAY(after, start_step.after)),
    SHAPE(wait, STEP, FLAGGED(duration_ms, wait.duration.ms, wait.duration.is_set),
          MAY(until, wait.until), MAY(signal, wait.signal), MAY(question, wait.question),
          MAY(approvers, wait.approvers), MAY(event, wait.event), MAY(subject, wait.subject),
          MAY(signals, wait.signals), MAY(requests, wait.requests)),
    SHAPE(withdraw, STEP, RUNNING),
    SHAPE(start_child, STEP, MUST(task, start_child.task), MAY(queue, start_child.queue),
          MAY(input, start_child.input), MAY(input_types, start_child.input_types),
          MAY(inputs_digest, start_child.inputs_digest),
          MAY(compare_input, start_child.compare_input), MAY(priority, start_child.priority),
          MAY(tags, start_child.tags), MAY(policy, start_child.policy),
          MAY(limits, start_child.limits), MAY(extra_limits, start_child.extra_limits),
          MAY(share, start_child.share), MAY(definition, start_child.definition),
          MAY(trace, start_child.trace), MAY(detached, start_child.detached),
          MAY(group_size, start_child.group_size), MAY(reopens, start_child.reopens)),
    SHAPE(read_children, MUST(name, name), MAY(position, read_children.position)),
    SHAPE(take_signals, STEP, MUST(signal, take_signals.signal)),
    SHAPE(take_request, STEP, MUST(request, take_request.request),
          FLAGGED(duration_ms, take_request.duration.ms, take_request.duration.is_set)),
    SHAPE(reply, STEP, MUST(wait, reply.wait), MAY(value, reply.value),
          MAY(value_types, reply.value_types), FLAGGED(error, reply.error, reply.has_error)),
    SHAPE(charge, MUST(key, key), STARTED_AFTER, MAY(cleanup, cleanup), MUST(unit, charge.unit),
          MAY(amount, charge.amount)),
    SHAPE(log, MAY(text, log.text), MAY(id, log.id)),
    SHAPE(emit, NAMED_STEP, MAY(values, emit.values), MAY(position, emit.position),
          MAY(attempt, emit.attempt)),
    SHAPE(progress, FLAGGED(percent, progress.percent, progress.has_percent),
          MAY(message, progress.message), MAY(blocked_ms, progress.blocked_ms), STARTED_AFTER),
    SHAPE(expose, MUST(value, expose.value), MUST(name, expose.name),
          MAY(value_types, expose.value_types), MAY(position, expose.position), STARTED_AFTER),
    SHAPE(suspend, NAMED_STEP, RUNNING, MAY(after, suspend.after), MAY(children, suspend.children),
          MAY(cancel_seen, suspend.cancel_seen), MAY(known_steps, suspend.known_steps)),
    SHAPE(finish, NAMED_STEP, RUNNING, MAY(value, finish.value),
          MAY(value_types, finish.value_types), FLAGGED(error, finish.error, finish.has_error),
          MAY(cancelled, finish.cancelled), MAY(final, finish.final),
          FLAGGED(retry_after_ms, finish.retry_after_ms, finish.has_retry_after_ms),
          MAY(unused, finish.unused), MAY(open, finish.open), MAY(unusable, finish.unusable),
          MAY(emitted, finish.emitted), MAY(compensations, finish.compensations)),
    SHAPE(continue_as_new, RUNNING, MAY(input, continue_as_new.input),
          MAY(input_types, continue_as_new.input_types),
          MAY(definition, continue_as_new.definition), MAY(emitted, continue_as_new.emitted)),
    SHAPE(release, RUNNING, MAY(delay_ms, release.delay_ms), MAY(crashed, release.crashed)),
    SHAPE(snooze, RUNNING, MAY(delay_ms, snooze.delay_ms), MAY(unused, snooze.unused),
          MAY(open, snooze.open)),
    SHAPE(reject, NAMED_STEP, RUNNING, MAY(message, reject.message),
          MAY(missing_key, reject.missing_key)),
    SHAPE(settle, RUNNING, MAY(final, settle.final)),
    SHAPE(confirm_failures, MUST(steps, confirm_failures.steps)),
    SHAPE(deliver_cancel, RUNNING, MAY(after, deliver_cancel.after), MAY(open, deliver_cancel.open),
          MAY(cancellation, deliver_cancel.cancellation), MAY(spread, deliver_cancel.spread)),
};

/* ---- building a command ---- */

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

/* Fails if a field is not in the shape of the command's type, or if a required one is missing. */
static enum ff_rc copy_fields(const struct command_body *b, struct command *out,
                              struct ff_error *e) {
  struct field_set copied = {{0}};
  const struct binding *missing = NULL;
  field_set_add(&copied, FIELD_type);
  field_set_add(&copied, FIELD_lease);
  field_set_add(&copied, FIELD_received);
  out->handle = b->lease;
  out->received = b->received;
  for (const struct binding *to = shapes[out->type]; to->field; to++) {
    if (field_set_has(&b->given, to->field)) {
      field_set_add(&copied, to->field);
      memcpy((char *)out + to->offset, (const char *)b + command_fields[to->field].offset,
             to->size);
      if (to->flag_offset) *((bool *)out + to->flag_offset) = true;
    } else if (to->is_required && !missing) {
      missing = to;
    }
  }
  for (size_t i = 0; i < ARRAY_LEN(copied.words); i++) {
    uint64_t foreign = b->given.words[i] & ~copied.words[i];
    if (!foreign) continue;
    const char *field = command_fields[64 * i + (size_t)__builtin_ctzll(foreign)].name;
    return error_field(e, FF_CODE_invalid_input, field, "is not a field of `%s`",
                       ff_word(FF_WORD_command_type, out->type));
  }
  if (!missing) return FF_OK;
  return error_field(e, FF_CODE_invalid_input, command_fields[missing->field].name,
                     "is required for `%s`", ff_word(FF_WORD_command_type, out->type));
}

static enum ff_rc check_contradictions(const struct command_body *b, struct ff_error *e) {
  struct ff_str value = {b->value.ptr, b->value.len};
  bool has_value = HAS(b, value) && !text_equal_c(value, "null");
  if (has_value + HAS(b, error) + HAS(b, cancelled) > 1)
    return error_field(e, FF_CODE_invalid_input, has_value ? "value" : "error",
                       "send only one of value, error and cancelled");
  if (HAS(b, duration_ms) && HAS(b, until))
    return error_field(e, FF_CODE_invalid_input, "until", "send only one of duration_ms and until");
  if ((HAS(b, signals) || HAS(b, requests)) && !b->signals.count && !b->requests.count)
    return error_field(e, FF_CODE_invalid_input, "signals",
                       "signals and requests must list 1 to %d names in total, got 0",
                       FF_RECEIVE_NAMES_MAX);
  if (HAS(b, approvers) && !b->approvers.count)
    return error_field(e, FF_CODE_invalid_input, "approvers",
                       "must not be empty; omit it to let any caller answer");
  return FF_OK;
}

/* An undo is stored with one list for both fields: see FF_ALL_KEYS. */
static enum ff_rc merge_undoes(const struct command_body *b, struct arena *arena,
                               struct ff_strs *out, struct ff_error *e) {
  size_t count = b->undoes.count;
  struct ff_str *items = ARENA_ARRAY(arena, struct ff_str, count + b->undoes_all.count + 1);
  for (size_t i = 0; i < count; i++) items[i] = b->undoes.items[i];
  for (size_t i = 0; i < b->undoes_all.count; i++) {
    struct ff_str name = b->undoes_all.items[i];
    if (!name.len || memchr(name.ptr, '\0', name.len))
      return error_field(e, FF_CODE_invalid_input, "undoes_all",
                         "item %zu must be the name of a step", i);
    items[count++] = arena_printf(arena, TEXT_FMT FF_ALL_KEYS, TEXT_ARG(name));
  }
  if (!count) items[count++] = TEXT_LIT(FF_ALL_KEYS);
  *out = (struct ff_strs){items, count};
  return FF_OK;
}

static enum ff_rc build_command(const struct command_body *b, struct arena *arena,
                                struct command *out, struct ff_error *e) {
  int type = ff_word_parse(FF_WORD_command_type, b->type);
  if (type <= FF_command_type_none || !shapes[type]) return reject_type(b->type, e);
  memset(out, 0, sizeof *out);
  out->type = (uint8_t)type;
  TRY(copy_fields(b, out, e));
  TRY(check_contradictions(b, e));
  if (type == FF_command_type_finish && (HAS(b, error) || HAS(b, cancelled)))
    out->finish.value = (struct ff_bytes){NULL, 0}; /* it was absent or null */
  if (HAS(b, until) && b->until <= 0) {             /* in the past, but 0 would mean absent */
    out->wait.duration.is_set = true;
    out->wait.until = 0;
  }
  return HAS(b, undoes_all) ? merge_undoes(b, arena, &out->start_step.undoes, e) : FF_OK;
}

struct command_list worker_commands_build(struct command_bodies bodies, uint32_t protocol,
                                          struct arena *arena, struct buffer *notes) {
  struct command *commands = arena_alloc(arena, bodies.count * sizeof *commands);
  size_t count = 0;
  for (size_t i = 0; i < bodies.count; i++) {
    const struct command_body *b = &bodies.items[i];
    struct ff_error problem;
    if (!b->misfit && build_command(b, arena, &commands[count], &problem) == FF_OK) {
      commands[count].protocol = protocol;
      buffer_append_char(notes, (char)commands[count++].type);
      continue;
    }
    buffer_append_char(notes, '\0');
    worker_command_error_write(b->misfit ? b->misfit : &problem, false, notes);
    buffer_append_char(notes, '\0');
  }
  return (struct command_list){commands, count};
}
