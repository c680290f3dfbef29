/*
 * See public_structs.h. Tables link each public field to its internal one.
 *
 * A public item is spread over several arrays, and some of its fields have a second meaning. No other code of the
 * engine needs to know that.
 */
#include "op/command/public_structs.h"

#include "op/values/values.h"

/* ---- links ---- */

/* A table of links ends with a size of 0. */
struct link {
  uint16_t public_offset, internal_offset, size;
};
/* Links a field of PUBLIC to a field of INTERNAL. It doesn't compile unless they have the same size. */
#define SIZE_OF(type, field) ((int)sizeof(((type *)0)->field))
#define SAME_SIZE(a, b) sizeof(char[(a) == (b) ? (a) : -1])
#define LINK(public_field, field)                             \
  {offsetof(PUBLIC, public_field), offsetof(INTERNAL, field), \
   SAME_SIZE(SIZE_OF(PUBLIC, public_field), SIZE_OF(INTERNAL, field))}
#define SAME(field) LINK(field, field)
#define LINKS(...) {__VA_ARGS__, {0}}

static void copy_from_public(const struct link *link, const void *from, void *to) {
  for (; link && link->size; link++)
    memcpy((char *)to + link->internal_offset, (const char *)from + link->public_offset,
           link->size);
}

static void copy_to_public(const struct link *link, const void *from, void *to) {
  for (; link && link->size; link++)
    memcpy((char *)to + link->public_offset, (const char *)from + link->internal_offset,
           link->size);
}

/* Gives a list zeroed room for `capacity` items, and returns them. */
#define RESERVE(arena, list, capacity) \
  ((void *)((list).items = arena_zalloc(arena, (capacity) * sizeof *(list).items)))
/* Appends to a list that is usually empty, and never has more than `capacity` items. */
#define APPEND(arena, list, capacity, item)                                               \
  do {                                                                                    \
    char *items_ = (list).count ? (void *)(list).items : RESERVE(arena, list, capacity);  \
    memcpy(items_ + ((list).count++ * sizeof *(list).items), item, sizeof *(list).items); \
  } while (0)

static enum ff_rc check_parallel(const char *field, size_t count, const char *owner, size_t owners,
                                 struct ff_error *e) {
  if (!count || count == owners) return FF_OK;
  return error_field(e, FF_CODE_invalid_input, field,
                     "must be empty or have one item for each of the %zu %s, got %zu", owners,
                     owner, count);
}

/* ---- steps ---- */

#define PUBLIC struct ff_history_step
#define INTERNAL struct history_step
static const struct link step_links[] =
    LINKS(SAME(name), SAME(key), SAME(kind), SAME(state), SAME(seq), SAME(value),
          SAME(value_encoding), SAME(error), SAME(attempts), SAME(child_execution_id), SAME(signal),
          SAME(question), LINK(limit, throttled_by), SAME(began_at), SAME(ended_at), SAME(due_at));
#undef PUBLIC
#undef INTERNAL

static struct ff_history_step step_to_public(const struct history_step *from) {
  struct ff_history_step to = {0};
  copy_to_public(step_links, from, &to);
  if (from->inputs_digest.len) to.limit = from->inputs_digest;
  if (from->inbox.len) to.limit = from->inbox;
  if (from->chose_signal) to.limit = TEXT_LIT("signal");
  if (from->chose_request) to.limit = TEXT_LIT("request");
  if (from->unconfirmed) to.signal = TEXT_LIT("unconfirmed");
  return to;
}

static struct ff_history history_to_public(const struct step_history *from, struct arena *arena) {
  size_t count = from->steps.count;
  struct ff_history_step *steps = count ? arena_alloc(arena, count * sizeof *steps) : NULL;
  for (size_t i = 0; i < count; i++) steps[i] = step_to_public(&from->steps.items[i]);
  return (struct ff_history){from->id, from->last, {steps, count}, from->complete};
}

/* ---- commands ---- */

struct public_command {
  struct ff_command command;
  struct ff_command_options options;
  struct ff_command_extras extras;
};

#define PUBLIC struct public_command
#define INTERNAL struct command
static const struct link shared_command_links[] = LINKS(
    LINK(command.type, type), LINK(command.handle, handle), LINK(command.key, key),
    LINK(command.has_started_after, has_started_after), LINK(command.started_after, started_after),
    LINK(options.running, running), LINK(extras.cleanup, cleanup), LINK(extras.received, received));

#define TYPE(type, ...) [FF_command_type_##type] = (const struct link[])LINKS(__VA_ARGS__)
#define STEP LINK(command.name, name)
#define FIELD(type, field) LINK(command.field, type.field)
#define OPTION(type, field) LINK(options.field, type.field)
#define EXTRA(type, field) LINK(extras.field, type.field)
#define DURATION(type) \
  LINK(command.has_duration_ms, type.duration.is_set), LINK(command.duration_ms, type.duration.ms)
static const struct link *const command_links[FF_command_type_COUNT] = {
    TYPE(save_step, STEP, FIELD(save_step, value), OPTION(save_step, value_types),
         FIELD(save_step, input), FIELD(save_step, took_ms), EXTRA(save_step, emitted),
         FIELD(save_step, values), OPTION(save_step, late),
         LINK(command.detached, save_step.is_clock)),
    TYPE(fail_step, STEP, FIELD(fail_step, error), FIELD(fail_step, value), FIELD(fail_step, input),
         FIELD(fail_step, took_ms), FIELD(fail_step, attempt), FIELD(fail_step, final),
         FIELD(fail_step, has_retries), FIELD(fail_step, retries),
         FIELD(fail_step, has_retry_after_ms), FIELD(fail_step, retry_after_ms),
         FIELD(fail_step, backoff)),
    TYPE(acquire, STEP, FIELD(acquire, limits), FIELD(acquire, attempt)),
    TYPE(start_step, STEP, EXTRA(start_step, undoes), FIELD(start_step, after)),
    TYPE(wait, STEP, DURATION(wait), FIELD(wait, until), FIELD(wait, signal), FIELD(wait, question),
         OPTION(wait, approvers), OPTION(wait, event), OPTION(wait, subject),
         LINK(command.values, wait.signals), LINK(command.limits, wait.requests)),
    TYPE(withdraw, STEP),
    TYPE(start_child, STEP, LINK(command.execution_kind, start_child.task),
         LINK(command.lane_id, start_child.queue), LINK(command.value, start_child.input),
         LINK(options.value_types, start_child.input_types), EXTRA(start_child, inputs_digest),
         EXTRA(start_child, compare_input), FIELD(start_child, tags), FIELD(start_child, policy),
         FIELD(start_child, limits), FIELD(start_child, extra_limits), FIELD(start_child, share),
         FIELD(start_child, definition), FIELD(start_child, trace), FIELD(start_child, priority),
         EXTRA(start_child, group_size), FIELD(start_child, detached),
         LINK(command.cancel_seen, start_child.reopens)),
    TYPE(take_signals, STEP, FIELD(take_signals, signal)),
    TYPE(take_request, STEP, LINK(command.signal, take_request.request), DURATION(take_request)),
    TYPE(reply, STEP, LINK(command.id, reply.wait), FIELD(reply, value), OPTION(reply, value_types),
         LINK(command.failed, reply.has_error), FIELD(reply, error)),
    TYPE(charge, FIELD(charge, unit), FIELD(charge, amount)),
    TYPE(log, FIELD(log, text), FIELD(log, id)),
    TYPE(emit, STEP, FIELD(emit, values), FIELD(emit, position), FIELD(emit, attempt)),
    TYPE(progress, FIELD(progress, has_percent), FIELD(progress, percent),
         LINK(command.text, progress.message), LINK(command.took_ms, progress.blocked_ms)),
    TYPE(expose, FIELD(expose, name), FIELD(expose, value), OPTION(expose, value_types),
         FIELD(expose, position)),
    TYPE(suspend, FIELD(suspend, after), EXTRA(suspend, known_steps), FIELD(suspend, children),
         FIELD(suspend, cancel_seen)),
    TYPE(finish, STEP, FIELD(finish, value), OPTION(finish, value_types), FIELD(finish, cancelled),
         FIELD(finish, error), LINK(command.failed, finish.has_error), FIELD(finish, final),
         FIELD(finish, has_retry_after_ms), FIELD(finish, retry_after_ms), EXTRA(finish, emitted),
         FIELD(finish, unused), EXTRA(finish, unusable), OPTION(finish, open)),
    TYPE(continue_as_new, LINK(command.value, continue_as_new.input),
         LINK(options.value_types, continue_as_new.input_types), FIELD(continue_as_new, definition),
         EXTRA(continue_as_new, emitted)),
    TYPE(release, FIELD(release, delay_ms), OPTION(release, crashed)),
    TYPE(snooze, FIELD(snooze, delay_ms), FIELD(snooze, unused), OPTION(snooze, open)),
    TYPE(reject, STEP, LINK(command.text, reject.message), LINK(command.id, reject.missing_key)),
    TYPE(settle, FIELD(settle, final)),
    TYPE(confirm_failures, LINK(command.unused, confirm_failures.steps)),
    TYPE(deliver_cancel, FIELD(deliver_cancel, after), OPTION(deliver_cancel, open),
         OPTION(deliver_cancel, cancellation), OPTION(deliver_cancel, spread)),
};
#undef PUBLIC
#undef INTERNAL

#define PUBLIC struct ff_apply_commands_args
#define INTERNAL struct worker_commands_args
static const struct link claim_links[] =
    LINKS(SAME(max), SAME(lane_ids), SAME(kinds), SAME(capabilities), SAME(worker_id),
          SAME(worker_instance_id), SAME(lease_ttl_ms), SAME(max_wait_ms), SAME(request_id),
          SAME(apart), SAME(no_batches), SAME(own_processes));
#undef PUBLIC
#undef INTERNAL

/* The engine rejects a command of an unknown type. */
static const struct link *links_of_type(uint8_t type) {
  return type < FF_command_type_COUNT ? command_links[type] : NULL;
}

static void command_from_public(const struct public_command *from, struct command *to) {
  memset(to, 0, sizeof *to);
  copy_from_public(shared_command_links, from, to);
  copy_from_public(links_of_type(to->type), from, to);
  if (to->type == FF_command_type_suspend && !to->suspend.known_steps)
    to->suspend.known_steps = from->command.position;
}

static enum ff_rc commands_from_public(const struct ff_apply_commands_args *from,
                                       struct worker_commands_args *to, struct arena *arena,
                                       struct ff_error *e) {
  size_t count = from->commands.count;
  TRY(check_parallel("options", from->options.count, "commands", count, e));
  TRY(check_parallel("extras", from->extras.count, "commands", count, e));
  TRY(check_parallel("encodings", from->encodings.count, "commands", count, e));
  copy_from_public(claim_links, from, to);
  struct command *commands = arena_alloc(arena, count * sizeof *commands);
  struct public_command joined = {0};
  for (size_t i = 0; i < count; i++) {
    joined.command = from->commands.items[i];
    if (from->options.count) joined.options = from->options.items[i];
    if (from->extras.count) joined.extras = from->extras.items[i];
    command_from_public(&joined, &commands[i]);
    if (!from->encodings.count) continue;
    commands[i].encoding = from->encodings.items[i].len ? from->encodings.items[i] : TEXT_LIT("");
  }
  to->commands = (struct command_list){commands, count};
  return FF_OK;
}

/* ---- the results of commands ---- */

#define PUBLIC struct ff_command_slot
#define INTERNAL struct command_slot
#define RESULT(field) LINK(field, result.field)
static const struct link slot_links[] =
    LINKS(SAME(error), SAME(lease_lost), RESULT(saved), RESULT(used), RESULT(has_budget),
          RESULT(budget), RESULT(public_state), RESULT(action), RESULT(cancel_requested));
#undef PUBLIC
#undef INTERNAL

static void slots_to_public(struct command_slots from, struct ff_apply_commands_result *to,
                            struct arena *arena) {
  struct ff_command_slot *slots = RESERVE(arena, to->results, from.count);
  size_t steps = 0;
  to->results.count = from.count;
  for (size_t i = 0; i < from.count; i++) steps += from.items[i].result.steps.count;
  for (uint32_t i = 0; i < from.count; i++) {
    const struct command_result *r = &from.items[i].result;
    copy_to_public(slot_links, &from.items[i], &slots[i]);
    slots[i].step = step_to_public(&r->step);
    slots[i].acquired = r->acquired || r->started || r->stay || r->confirmed;
    if (r->retry_at) slots[i].step.due_at = r->retry_at;
    if (r->stored_input.ptr) slots[i].step.value = r->stored_input;
    for (size_t j = 0; j < r->steps.count; j++) {
      struct ff_reported_step reported = {i, step_to_public(&r->steps.items[j])};
      APPEND(arena, to->steps, steps, &reported);
    }
    if (r->warnings.count)
      APPEND(arena, to->warnings, from.count,
             (&(struct ff_command_warning){i, *r->warnings.items}));
    if (r->paused) APPEND(arena, to->paused, from.count, &(struct ff_paused_command){i});
  }
}

/* ---- claimed runs ---- */

#define INTERNAL struct claimed_run
#define PUBLIC struct ff_invocation
static const struct link run_links[] =
    LINKS(SAME(task), SAME(key), SAME(parent_execution_id), SAME(idempotency_prefix), SAME(trace),
          SAME(scheduled_for), SAME(batch), SAME(emitted), SAME(limits), SAME(retried),
          SAME(cancel_requested), SAME(alone_ms));
#undef PUBLIC
#define PUBLIC struct ff_claim_details
static const struct link detail_links[] =
    LINKS(SAME(created_at), SAME(retries), SAME(retries_left), SAME(replays_before));
#undef PUBLIC
#define PUBLIC struct ff_input_origin
static const struct link origin_links[] =
    LINKS(SAME(from_event), SAME(definition), SAME(current_definition));
#undef PUBLIC
#undef INTERNAL

static struct ff_redone_step redone_to_public(uint32_t run, const struct redone_step *step,
                                              struct arena *arena) {
  struct ff_str name = step->name;
  if (step->has_all_keys) name = arena_printf(arena, TEXT_FMT FF_ALL_KEYS, TEXT_ARG(name));
  return (struct ff_redone_step){run, name, step->key, step->idempotency_prefix};
}

static void runs_to_public(struct claimed_runs from, struct ff_apply_commands_result *to,
                           struct arena *arena) {
  struct ff_invocation *runs = RESERVE(arena, to->runs, from.count);
  struct ff_claim_details *details = RESERVE(arena, to->details, from.count);
  size_t redone = 0;
  to->runs.count = to->details.count = from.count;
  to->outcome = from.count ? FF_outcome_claimed : FF_outcome_none;
  for (size_t i = 0; i < from.count; i++) redone += from.items[i].redone.count;
  for (uint32_t i = 0; i < from.count; i++) {
    const struct claimed_run *run = &from.items[i];
    struct ff_input_origin origin = {.run = i};
    copy_to_public(run_links, run, &runs[i]);
    runs[i].history = history_to_public(&run->history, arena);
    copy_to_public(detail_links, run, &details[i]);
    copy_to_public(origin_links, run, &origin);
    if (text_present(origin.current_definition)) APPEND(arena, to->origins, from.count, &origin);
    if (run->timeout_ms)
      APPEND(arena, to->timeouts, from.count, (&(struct ff_run_timeout){i, run->timeout_ms}));
    if (run->exposed_after)
      APPEND(arena, to->exposed, from.count, (&(struct ff_exposed_mark){i, run->exposed_after}));
    for (size_t j = 0; j < run->redone.count; j++) {
      struct ff_redone_step step = redone_to_public(i, &run->redone.items[j], arena);
      APPEND(arena, to->redone, redone, &step);
    }
  }
}

/* ---- registration ---- */

struct public_task {
  struct ff_task_definition task;
  struct ff_task_options options;
  struct ff_strict_level strict;
  struct ff_handler_start handler;
  struct ff_run_settings settings;
};

#define PUBLIC struct public_task
#define INTERNAL struct declared_task
#define GIVEN(part, field) LINK(part.field, field)
#define STORED(part, field) LINK(part.field, record.field)
static const struct link task_links[] =
    LINKS(STORED(task, name), STORED(task, definition), STORED(task, lane_id), GIVEN(task, retries),
          GIVEN(task, backoff), STORED(task, timeout_ms), STORED(task, deadline_ms),
          GIVEN(task, limits), GIVEN(task, share), GIVEN(task, budget), GIVEN(task, schedules),
          STORED(task, retention_ms), STORED(task, batch_size), STORED(task, batch_wait_ms),
          GIVEN(task, input_schema), GIVEN(options, cancellation), GIVEN(options, no_history),
          STORED(options, after_failure), GIVEN(options, limit_by), GIVEN(options, on),
          GIVEN(options, cancel_on), LINK(strict.level, strict),
          LINK(handler.immediate, record.immediate_after_failure), STORED(settings, expires_ms),
          STORED(settings, failure_retention_ms), GIVEN(settings, inherit_tags));
#undef PUBLIC
#undef INTERNAL

#define PUBLIC struct ff_register_tasks_args
#define INTERNAL struct worker_register_args
static const struct link worker_links[] =
    LINKS(SAME(worker_instance_id), SAME(worker_id), SAME(liveness_ttl_ms), SAME(host), SAME(sdk),
          SAME(pid), SAME(slots), SAME(machine), SAME(process_start), SAME(app), SAME(lanes),
          SAME(features), SAME(limits), SAME(keep_schedules), SAME(keep_limits));
#undef PUBLIC
#undef INTERNAL

#define PUBLIC struct ff_register_tasks_result
#define INTERNAL struct worker_register_result
static const struct link registered_links[] =
    LINKS(SAME(outcome), SAME(next_expiry_ms), SAME(warnings), SAME(features), SAME(neighbors));
#undef PUBLIC
#undef INTERNAL

static enum ff_rc tasks_from_public(const struct ff_register_tasks_args *from,
                                    struct worker_register_args *to, struct arena *arena,
                                    struct ff_error *e) {
  size_t count = to->tasks.count = from->tasks.count;
  TRY(check_parallel("options", from->options.count, "tasks", count, e));
  TRY(check_parallel("strict", from->strict.count, "tasks", count, e));
  TRY(check_parallel("handlers", from->handlers.count, "tasks", count, e));
  TRY(check_parallel("settings", from->settings.count, "tasks", count, e));
  copy_from_public(worker_links, from, to);
  struct declared_task *tasks = RESERVE(arena, to->tasks, count);
  for (size_t i = 0; i < count; i++) {
    struct public_task joined = {.task = from->tasks.items[i]};
    if (from->options.count) joined.options = from->options.items[i];
    if (from->strict.count) joined.strict = from->strict.items[i];
    if (from->handlers.count) joined.handler = from->handlers.items[i];
    if (from->settings.count) joined.settings = from->settings.items[i];
    copy_from_public(task_links, &joined, &tasks[i]);
  }
  return FF_OK;
}

/* ---- events ---- */

struct public_watch {
  struct ff_watched_run run;
  struct ff_watch_options options;
};

#define PUBLIC struct public_watch
#define INTERNAL struct watched_run
static const struct link watch_links[] =
    LINKS(GIVEN(run, handle), GIVEN(run, after), GIVEN(run, cancel_seen), GIVEN(run, retrying),
          GIVEN(options, throttled), GIVEN(options, ready));
#undef PUBLIC
#undef INTERNAL

static enum ff_rc watches_from_public(const struct ff_watch_runs_args *from,
                                      struct worker_events_args *to, struct arena *arena,
                                      struct ff_error *e) {
  size_t count = to->runs.count = from->runs.count;
  TRY(check_parallel("options", from->options.count, "runs", count, e));
  to->max_wait_ms = from->max_wait_ms;
  to->idle_runs = from->idle_runs;
  struct watched_run *runs = RESERVE(arena, to->runs, count);
  for (size_t i = 0; i < count; i++) {
    struct public_watch joined = {.run = from->runs.items[i]};
    if (from->options.count) joined.options = from->options.items[i];
    copy_from_public(watch_links, &joined, &runs[i]);
  }
  return FF_OK;
}

static void events_to_public(struct watch_events from, struct ff_run_events *to,
                             struct arena *arena) {
  for (size_t i = 0; i < from.count; i++) {
    const struct watch_event *given = &from.items[i];
    struct ff_run_event event = {given->run, given->type, step_to_public(&given->step),
                                 given->reason};
    if (given->paused) event.reason = TEXT_LIT("paused");
    APPEND(arena, *to, from.count, &event);
  }
}

/* ---- reading histories ---- */

#define PUBLIC struct ff_read_history_args
#define INTERNAL struct worker_steps_args
static const struct link read_steps_links[] =
    LINKS(SAME(handle), SAME(execution_id), SAME(after), SAME(failed_run));
#undef PUBLIC
#undef INTERNAL

#define PUBLIC struct ff_read_run_history_args
#define INTERNAL struct worker_run_history_args
static const struct link read_run_links[] = LINKS(SAME(execution_id), SAME(after));
#undef PUBLIC
#undef INTERNAL

#define PUBLIC struct ff_read_open_histories_args
#define INTERNAL struct worker_open_histories_args
static const struct link read_open_links[] = LINKS(SAME(execution_ids));
#undef PUBLIC
#undef INTERNAL

#define PUBLIC struct ff_run_history
#define INTERNAL struct run_history
#define RUN(field) LINK(field, run.field)
#define TASK(field) LINK(field, run.task.field)
static const struct link page_links[] = LINKS(
    TASK(execution_id), TASK(execution_kind), TASK(lane_id), TASK(tags), TASK(input_payload),
    TASK(payload_encoding), TASK(attempt_index), RUN(parent_execution_id), RUN(key),
    RUN(idempotency_prefix), RUN(trace), RUN(cancel_requested), RUN(retried), RUN(scheduled_for),
    RUN(emitted), RUN(limits), SAME(status), SAME(error_type), SAME(more), SAME(names_queue));
#undef PUBLIC
#undef INTERNAL

static void page_to_public(const struct run_history *from, struct ff_run_history *to,
                           struct arena *arena) {
  copy_to_public(page_links, from, to);
  to->history = history_to_public(&from->run.history, arena);
}

static void pages_to_public(struct run_histories from, struct ff_run_histories *to,
                            struct arena *arena) {
  struct ff_run_history *pages = RESERVE(arena, *to, from.count);
  to->count = from.count;
  for (size_t i = 0; i < from.count; i++) page_to_public(&from.items[i], &pages[i], arena);
}

/* ---- operations ---- */

enum ff_rc args_from_public(enum op_id op, const void **args, struct arena *arena,
                            struct ff_error *e) {
  const void *from = *args;
  void *to = arena_zalloc(arena, op_infos[op].args_size);
  *args = to;
  if (op == OP_worker_commands) return commands_from_public(from, to, arena, e);
  if (op == OP_worker_register) return tasks_from_public(from, to, arena, e);
  if (op == OP_worker_events) return watches_from_public(from, to, arena, e);
  if (op == OP_worker_steps) copy_from_public(read_steps_links, from, to);
  else if (op == OP_worker_run_history) copy_from_public(read_run_links, from, to);
  else copy_from_public(read_open_links, from, to);
  return FF_OK;
}

void result_to_public(enum op_id op, const void *result, void *out) {
  const struct op_info *info = &op_infos[op_public_form(op)];
  struct arena arena;
  arena_init(&arena);
  memset(out, 0, info->result_size);
  if (op == OP_worker_commands) {
    const struct worker_commands_result *applied = result;
    slots_to_public(applied->results, out, &arena);
    runs_to_public(applied->runs, out, &arena);
  } else if (op == OP_worker_register) {
    copy_to_public(registered_links, result, out);
  } else if (op == OP_worker_events) {
    events_to_public(((const struct worker_events_result *)result)->events,
                     &((struct ff_watch_runs_result *)out)->events, &arena);
  } else if (op == OP_worker_steps) {
    ((struct ff_read_history_result *)out)->history =
        history_to_public(&((const struct worker_steps_result *)result)->history, &arena);
  } else if (op == OP_worker_run_history) {
    page_to_public(&((const struct worker_run_history_result *)result)->page,
                   &((struct ff_read_run_history_result *)out)->page, &arena);
  } else {
    pages_to_public(((const struct worker_open_histories_result *)result)->runs,
                    &((struct ff_read_open_histories_result *)out)->runs, &arena);
  }
  values_deep_copy(info->result, out, out, (struct ff_memory **)out);
  arena_fini(&arena);
}
