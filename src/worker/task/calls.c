/*
 * Keeps a replay from repeating the submissions, events and signals that a handler sends outside its steps. The calls
 * are saved just before the run's next step, so a job without steps stores nothing. See "Recorded calls" in the worker
 * protocol.
 */
#include "worker/task/task.h"

#include <inttypes.h>
#include <stdlib.h>

enum { MAX_CALLS_PER_RECORD = 500 };

/* Every string is hexadecimal or an ID, so none needs escaping. A call without a key has the digest of an empty one. */
#define CALL_FORMAT(hash, number, id)                                                          \
  "{\"target\":\"" hash "\",\"key\":\"" hash "\",\"digest\":\"" hash "\",\"timeless_digest\":" \
  "\"" hash "\",\"after\":" number ",\"result\":\"" id "\"}"

struct recorded_call {
  struct recorded_call *next;
  char target[EFFECT_KEY_LEN + 1], key[EFFECT_KEY_LEN + 1];
  struct input_digests digests;
  uint64_t after;
  struct ff_id id; /* of the run or event */
  bool has_key, is_used;
};

static _Thread_local struct ff_job *current_job;

static void append_call(struct arena *arena, struct call_list *list,
                        const struct recorded_call *call) {
  struct recorded_call *copy = arena_copy(arena, call, sizeof *call);
  *(list->first ? &list->last->next : &list->first) = copy;
  list->last = copy;
}

/* ---- records ---- */

void task_load_calls(struct job_steps *s, const struct ff_history_step *record) {
  char *text = arena_zalloc(&s->arena, record->value.len + record->key.len + 2);
  memcpy(text, record->key.ptr, record->key.len);
  uint64_t number = strtoull(text, NULL, 10);
  if (number > s->task.last_call_record) s->task.last_call_record = number;
  if (record->value.len) memcpy(text, record->value.ptr, record->value.len);
  for (char *at = text, *end; (at = strchr(at, '{')) && (end = strstr(at, "\"}")); at = end + 1) {
    struct recorded_call call = {0};
    char after[21];
    *end = '\0'; /* sscanf would otherwise measure the whole record for each call */
    if (sscanf(at, CALL_FORMAT("%32[0-9a-f]", "%20[0-9]", "%63[^\"]"), call.target, call.key,
               call.digests.exact, call.digests.timeless, after, call.id.text) < 5)
      continue; /* another SDK has saved it */
    call.after = strtoull(after, NULL, 10);
    append_call(&s->arena, &s->task.saved_calls, &call);
  }
}

/* Returns the first call that the record doesn't have. */
static struct recorded_call *write_record(struct buffer *out, struct recorded_call *call) {
  uint64_t after = call->after;
  for (int i = 0; call && call->after == after && i < MAX_CALLS_PER_RECORD; i++, call = call->next)
    buffer_printf(out, "%c" CALL_FORMAT("%s", "%" PRIu64, "%s"), i ? ',' : '[', call->target,
                  call->key, call->digests.exact, call->digests.timeless, after, call->id.text);
  buffer_append_char(out, ']');
  return call;
}

enum ff_rc task_save_calls(struct ff_job *job, struct ff_error *error) {
  struct task_steps *s = &job->steps->task;
  enum ff_rc rc = FF_OK;
  while (s->unsaved_calls.first && rc == FF_OK) {
    struct buffer value;
    char key[21];
    snprintf(key, sizeof key, "%" PRIu64, ++s->last_call_record);
    struct task_call call = {.command = {.type = FF_command_type_save_step,
                                         .name = TEXT_LIT(CALL_RECORD_NAME),
                                         .key = ff_text(key),
                                         .has_started_after = true,
                                         .started_after = s->unsaved_calls.first->after}};
    buffer_init(&value);
    s->unsaved_calls.first = write_record(&value, s->unsaved_calls.first);
    call.command.value = (struct ff_bytes){value.ptr, value.len};
    rc = task_send(job, &call, error);
    s->stored_count += rc == FF_OK;
    if (rc == FF_OK && call.result.results.items->step.seq == s->seen + 1) s->seen++;
    ff_clear(&call.result);
    buffer_fini(&value);
  }
  return rc;
}

/* ---- matching ---- */

static struct recorded_call describe_call(struct ff_job *job, struct ff_str kind,
                                          struct ff_str receiver, struct ff_str name,
                                          struct ff_str key, struct ff_bytes input) {
  struct recorded_call call = {.after = job_steps_of(job)->task.children_after, .has_key = key.len};
  effect_key_make(kind, receiver, name, call.target);
  effect_key_make(key, TEXT_LIT(""), TEXT_LIT(""), call.key);
  task_digest_input(input, &call.digests);
  return call;
}

static void use_saved_call(struct call_list *list, struct recorded_call *saved,
                           struct recorded_call *call) {
  saved->is_used = call->is_used = true;
  call->id = saved->id;
  list->first_unused = list->first_unused ? list->first_unused : list->first;
  while (list->first_unused->is_used && list->first_unused->next)
    list->first_unused = list->first_unused->next;
}

static bool is_candidate(const struct recorded_call *saved, const struct recorded_call *call) {
  return strcmp(saved->target, call->target) == 0 && strcmp(saved->key, call->key) == 0;
}

static void match_exactly(struct call_list *list, struct recorded_call *call) {
  struct recorded_call *saved = list->first_unused ? list->first_unused : list->first;
  for (; saved && !call->is_used; saved = saved->next)
    if (!saved->is_used && is_candidate(saved, call) &&
        (call->has_key || strcmp(saved->digests.exact, call->digests.exact) == 0))
      use_saved_call(list, saved, call);
}

/* Sets is_used if an earlier invocation has made the call. Fails the run if that is impossible to tell. */
static enum ff_rc match_call(struct ff_job *job, struct recorded_call *call,
                             struct ff_error *error) {
  struct call_list *list = &job->steps->task.saved_calls;
  size_t neighbors = 0, unused = 0;
  if (!call->is_used) match_exactly(list, call);
  for (struct recorded_call *saved = list->first; saved && !call->is_used; saved = saved->next) {
    if (!is_candidate(saved, call) || saved->after != call->after) continue;
    neighbors++;
    unused += !saved->is_used;
    if (!saved->is_used && strcmp(saved->digests.timeless, call->digests.timeless) == 0)
      use_saved_call(list, saved, call);
  }
  if (call->is_used || neighbors != 1 || unused != 1) return FF_OK;
  struct ff_error problem;
  (void)error_field(&problem, FF_CODE_invalid_input, "input",
                    "a call outside a step has another input than in an earlier invocation, so it "
                    "may be either a repeat or a new call; give it a key, or move it into a step");
  job_reject_step(job, &problem);
  if (error) *error = problem;
  return problem.rc;
}

static void remember_call(struct ff_job *job, struct recorded_call *call, struct ff_id id) {
  call->id = id;
  append_call(&job->steps->arena, &job->steps->task.unsaved_calls, call);
}

/* ---- operations ---- */

static struct recorded_call describe_submission(struct ff_job *job,
                                                const struct ff_submit_args *a) {
  if (a->signal_name.len) /* the key identifies the receiver, and not the signal */
    return describe_call(job, a->execution_kind, a->idempotency_key, a->signal_name, TEXT_LIT(""),
                         a->signal_payload);
  return describe_call(job, TEXT_LIT("submit "), a->execution_kind, a->lane_id, a->idempotency_key,
                       a->input_payload);
}

/* Sends the items that are new, and answers the others from their records. */
static enum ff_rc submit_many_once(struct ff_job *job, struct ff_engine *engine,
                                   const struct ff_submit_many_args *args,
                                   struct ff_submit_many_result *result, struct ff_error *error) {
  struct job_steps *s = job_steps_of(job);
  struct ff_submit_many_args rest = *args;
  size_t count = args->items.count;
  struct recorded_call *calls = heap_alloc((count + 1) * sizeof *calls);
  struct ff_submit_args *items = heap_alloc((count + 1) * sizeof *items);
  enum ff_rc rc = FF_OK;
  rest.items = (struct ff_submit_list){items, 0};
  for (size_t i = 0; i < count; i++) {
    calls[i] = describe_submission(job, &args->items.items[i]);
    match_exactly(&s->task.saved_calls, &calls[i]);
  }
  for (size_t i = 0; i < count && rc == FF_OK; i++) {
    rc = match_call(job, &calls[i], error);
    if (!calls[i].is_used) items[rest.items.count++] = args->items.items[i];
  }
  if (rc == FF_OK) rc = api_dispatch(engine, OP_submit_many, &rest, result, NULL, NULL, error);
  const struct ff_submit_slot *sent = result->slots.items;
  struct ff_submit_slot *merged = NULL;
  if (rc == FF_OK && rest.items.count < count) {
    merged = ARENA_ARRAY(&s->arena, struct ff_submit_slot, count);
    result->slots = (struct ff_submit_slots){merged, count};
  }
  for (size_t i = 0; i < count && rc == FF_OK; i++) {
    struct ff_submit_slot slot = {.outcome = FF_outcome_duplicate, .execution_id = calls[i].id};
    if (!calls[i].is_used) slot = *sent++;
    if (!calls[i].is_used && slot.error.rc == FF_OK)
      remember_call(job, &calls[i], slot.execution_id);
    if (merged) merged[i] = slot;
  }
  free(calls);
  free(items);
  return rc;
}

union call_result {
  struct ff_submit_result submit;
  struct ff_submit_many_result submit_many;
  struct ff_publish_event_result publish;
  struct ff_send_signal_result signal;
};

static enum ff_rc send_once(struct ff_job *job, struct ff_engine *engine, enum op_id op,
                            const void *args, union call_result *result, struct ff_error *error) {
  struct recorded_call call;
  struct ff_id no_id = {0}, *id = &no_id;
  uint8_t *outcome = &result->signal.outcome;
  if (op == OP_submit) {
    call = describe_submission(job, args);
    id = &result->submit.execution_id;
    outcome = &result->submit.outcome;
  } else if (op == OP_publish_event) {
    const struct ff_publish_event_args *a = args;
    call = describe_call(job, TEXT_LIT("publish "), a->name, a->subject, a->key, a->value);
    id = &result->publish.event;
    outcome = &result->publish.outcome;
  } else {
    const struct ff_send_signal_args *a = args;
    call = describe_call(job, TEXT_LIT("signal "), a->execution_id, a->name, a->idempotency_key,
                         a->payload);
  }
  TRY(match_call(job, &call, error));
  if (call.is_used) {
    *id = call.id;
    *outcome = FF_outcome_duplicate;
    return FF_OK;
  }
  TRY(api_dispatch(engine, op, args, result, NULL, NULL, error));
  remember_call(job, &call, *id);
  return FF_OK;
}

static enum ff_rc intercept_call(struct ff_engine *engine, enum op_id op, const void *args,
                                 void *result, struct ff_error *error) {
  bool sends_work =
      op == OP_submit || op == OP_submit_many || op == OP_publish_event || op == OP_send_signal;
  if (!sends_work || current_job->commands.running)
    return api_dispatch(engine, op, args, result, NULL, NULL, error);
  union call_result own;
  memset(&own, 0, sizeof own);
  enum ff_rc rc = op == OP_submit_many
                      ? submit_many_once(current_job, engine, args, &own.submit_many, error)
                      : send_once(current_job, engine, op, args, &own, error);
  if (result) memcpy(result, &own, op_infos[op].result_size);
  else ff_clear(&own);
  return rc;
}

void task_set_current_job(struct ff_job *job) {
  current_job = job;
  api_interceptor = job ? intercept_call : NULL;
}

bool task_is_outside_steps(const struct ff_job *job) {
  return job == current_job && !job->commands.running;
}
