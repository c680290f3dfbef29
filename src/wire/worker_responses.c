/*
 * The responses of the worker protocol. Values are copied as they are stored.
 */
#include "base/ids/ids.h"
#include "base/json/json_scan.h"
#include "op/command/outcome_digest.h"
#include "op/publish/wait_name.h"
#include "op/values/values.h"
#include "wire/json_writer.h"
#include "wire/lease_text.h"
#include "wire/runs.h"
#include "wire/worker.h"

static void write_word(struct buffer *out, const char *name, enum ff_word_enum words, int word) {
  write_text(out, name, ff_text(ff_word(words, word)));
}

static void write_texts(struct buffer *out, const char *name, struct ff_strs texts) {
  write_open(out, name, '[');
  for (size_t i = 0; i < texts.count; i++) {
    write_item(out);
    json_write_text(out, texts.items[i]);
  }
  buffer_append_char(out, ']');
}

static void write_run_id(struct buffer *out, const char *name, const struct ff_id *id) {
  struct exec_id parsed;
  struct ff_id plain;
  if (exec_id_parse(ff_text(id->text), name, UINT16_MAX + 1, &parsed, NULL) != FF_OK) return;
  exec_id_format_plain(parsed, &plain);
  write_text(out, name, ff_text(plain.text));
}

/* A field whose presence matters even if it is empty. */
static void write_reason(struct buffer *out, const char *name, struct ff_str reason) {
  if (!reason.ptr) return;
  write_name(out, name);
  json_write_text(out, reason.len ? reason : TEXT_LIT("cancelled"));
}

/* ---- values ---- */

/* The fields for a value that is JSON, other UTF-8 or other bytes, and for its encoding. */
struct value_fields {
  const char *json, *text, *base64, *encoding, *types;
};
static const struct value_fields input_fields = {"input", "input_text", "input_base64",
                                                 "input_encoding", "input_types"};
static const struct value_fields value_fields = {"value", "value_text", "value_base64",
                                                 "value_encoding", "value_types"};

/* Any client can label any bytes as JSON, so the value is checked before it joins a response. */
static void write_value(struct buffer *out, const struct value_fields *fields,
                        struct ff_bytes value, struct ff_str encoding) {
  struct ff_str text = {value.ptr, value.len}, json;
  bool is_plain = encoding.len && run_is_plain(encoding);
  if (!value.ptr || (!value.len && !is_plain)) return;
  if (!is_plain && json_scan_all(text, &json, NULL)) {
    write_name(out, fields->json);
    buffer_append_text(out, json);
  } else if (text_is_utf8(text)) {
    write_name(out, fields->text);
    json_write_text(out, text);
  } else {
    write_open(out, fields->base64, '"');
    base64_append(out, value);
    buffer_append_char(out, '"');
  }
  if (text_equal_c(encoding, "json")) return;
  if (!run_write_types(out, fields->types, encoding)) write_text(out, fields->encoding, encoding);
}

/* ---- steps ---- */

static void write_failure(struct buffer *out, const struct ff_failure *failure) {
  struct ff_str details;
  if (!failure->type.len && !failure->message.len && !failure->details.len) return;
  write_open(out, "error", '{');
  write_text(out, "type", failure->type);
  write_text(out, "message", failure->message);
  run_write_original_error(out, failure->type, failure->message);
  if (failure->details.len && json_scan_all(failure->details, &details, NULL)) {
    write_name(out, "details");
    buffer_append_text(out, details);
  }
  buffer_append_char(out, '}');
}

/* Adds to the step that was written last. */
static void add_digest(struct buffer *out, const struct history_step *s) {
  if (!s->seq || s->state == FF_history_state_withdrawn) return;
  struct ff_str chosen_name = s->chose_signal || s->chose_request ? s->signal : TEXT_LIT("");
  struct outcome_digest digest =
      outcome_digest_of(s->kind, s->state, s->seq, s->value, chosen_name);
  out->len--; /* reopens the object */
  write_text(out, s->chose_request ? "request" : "signal", chosen_name);
  write_text(out, "digest", ff_text(digest.text));
  buffer_append_char(out, '}');
}

static void write_inbox(struct buffer *out, const struct history_step *s) {
  struct ff_str names;
  if (s->kind != FF_step_kind_signal || !json_scan_all(s->inbox, &names, NULL)) return;
  write_name(out, "inbox");
  buffer_append_text(out, names);
}

static void write_step(struct buffer *out, const struct history_step *s) {
  buffer_append_char(out, '{');
  write_text(out, "name", s->name);
  write_text(out, "key", s->key);
  write_word(out, "kind", FF_WORD_step_kind, s->kind);
  write_word(out, "state", FF_WORD_history_state, s->state);
  write_number(out, "seq", s->seq);
  write_value(out, &value_fields, s->value, s->value_encoding);
  write_failure(out, &s->error);
  if (s->state != FF_history_state_completed) write_number(out, "attempts", s->attempts);
  if (s->child_execution_id.text[0]) write_run_id(out, "child", &s->child_execution_id);
  if (s->kind == FF_step_kind_child) write_text(out, "inputs_digest", s->inputs_digest);
  if (s->kind == FF_step_kind_child) write_flag(out, "unconfirmed", s->unconfirmed);
  if (!s->seq && s->due_at > 0) write_number(out, "due_at", (uint64_t)s->due_at);
  if (!s->seq) write_text(out, "subject", awaited_event_of(s->signal).subject);
  if (!s->seq && s->inbox.len) write_inbox(out, s);
  buffer_append_char(out, '}');
  if (s->kind == FF_step_kind_signal) add_digest(out, s);
}

static void write_steps(struct buffer *out, struct history_steps steps) {
  write_open(out, "steps", '[');
  for (size_t i = 0; i < steps.count; i++) {
    write_item(out);
    write_step(out, &steps.items[i]);
  }
  buffer_append_char(out, ']');
}

static void write_history_fields(struct buffer *out, const struct step_history *history) {
  write_text(out, "id", history->id);
  write_number(out, "last", history->last);
  write_steps(out, history->steps);
}

/* ---- claimed runs ---- */

static void write_redone(struct buffer *out, struct redone_steps steps) {
  write_open(out, "redone", '[');
  for (const struct redone_step *step = steps.items; step < steps.items + steps.count; step++) {
    write_item(out);
    buffer_append_char(out, '{');
    write_text(out, "name", step->name);
    write_flag(out, "all_keys", step->has_all_keys);
    write_text(out, "key", step->key);
    write_text(out, "idempotency_prefix", step->idempotency_prefix);
    buffer_append_char(out, '}');
  }
  buffer_append_char(out, ']');
}

static void write_task_options(struct buffer *out, struct ff_pairs options) {
  for (size_t i = 0; i < options.count; i++) {
    write_name(out, options.items[i].key.ptr);
    buffer_append_text(out, options.items[i].value);
  }
}

static void write_run(struct buffer *out, const struct claimed_run *run) {
  const struct ff_task *task = &run->task;
  buffer_append_char(out, '{');
  write_run_id(out, "run", &task->execution_id);
  if (task->handle.len) {
    write_open(out, "lease", '"');
    lease_text_write(&task->handle, out);
    buffer_append_char(out, '"');
  }
  write_text(out, "task", task->execution_kind);
  write_text(out, "queue", task->lane_id);
  write_text(out, "key", run->key);
  write_tags(out, task->tags);
  write_value(out, &input_fields, task->input_payload, task->payload_encoding);
  write_number(out, "attempt", task->attempt_index);
  write_number(out, "retried", run->retried);
  if (run->scheduled_for > 0) write_number(out, "scheduled_for", (uint64_t)run->scheduled_for);
  write_text(out, "trace", run->trace);
  if (run->parent_execution_id.text[0]) write_run_id(out, "parent", &run->parent_execution_id);
  if (run->limits.count) write_texts(out, "limits", run->limits);
  write_number(out, "batch", run->batch);
  write_number(out, "emitted", run->emitted);
  write_number(out, "exposed_after", run->exposed_after);
  write_text(out, "idempotency_prefix", run->idempotency_prefix);
  write_reason(out, "cancel_requested", run->cancel_requested);
  write_number(out, "alone_ms", run->alone_ms);
  write_number(out, "timeout_ms", run->timeout_ms);
  if (run->history.id.len) {
    write_open(out, "history", '{');
    write_history_fields(out, &run->history);
    write_flag(out, "complete", run->history.complete);
    buffer_append_char(out, '}');
  }
  write_flag(out, "lenient", run->lenient);
  write_flag(out, "from_event", run->from_event);
  write_text(out, "definition", run->definition);
  write_text(out, "current_definition", run->current_definition);
  write_number(out, "created_at", (uint64_t)run->created_at);
  write_number(out, "retries", run->retries);
  write_number(out, "retries_left", run->retries_left);
  write_number(out, "replays_before", run->replays_before);
  if (run->redone.count) write_redone(out, run->redone);
  write_task_options(out, run->task_options);
  buffer_append_char(out, '}');
}

static void write_runs(struct buffer *out, struct claimed_runs runs) {
  write_open(out, "runs", '[');
  for (size_t i = 0; i < runs.count; i++) {
    write_item(out);
    write_run(out, &runs.items[i]);
  }
  buffer_append_char(out, ']');
}

/* ---- runs without a lease ---- */

void run_write_history(struct buffer *out, const struct run_history *page) {
  write_run(out, &page->run);
  out->len--; /* reopens the object */
  write_word(out, "status", FF_WORD_run_status, page->status);
  write_text(out, "error_type", page->error_type);
  write_flag(out, "names_queue", page->names_queue);
  write_flag(out, "more", page->more);
  buffer_append_char(out, '}');
}

void run_write_histories(struct buffer *out, struct run_histories runs, struct ff_str cursor) {
  buffer_append_c(out, "{\"runs\":[");
  for (size_t i = 0; i < runs.count; i++) {
    write_item(out);
    run_write_history(out, &runs.items[i]);
  }
  buffer_append_char(out, ']');
  run_write_cursor(out, cursor);
  buffer_append_char(out, '}');
}

/* ---- errors ---- */

void worker_error_rename(struct ff_error *e) {
  static const char *const names[][2] = {{"handle", "lease"},
                                         {"execution_kind", "task"},
                                         {"lane_id", "queue"},
                                         {"lane_ids", "queues"},
                                         {"lanes", "queues"},
                                         {"kinds", "tasks"},
                                         {"worker_id", "worker"},
                                         {"worker_instance_id", "worker"},
                                         {"lease_ttl_ms", "lease_ms"},
                                         {"liveness_ttl_ms", "lease_ms"},
                                         {"max_wait_ms", "wait_ms"},
                                         {"input_payload", "input"},
                                         {"result", "value"},
                                         {"result_payload", "value"},
                                         {"reason", "error.message"},
                                         {"category", "error.type"},
                                         {"execution_id", "run"},
                                         {"batch_size", "batch.size"},
                                         {"batch_wait_ms", "batch.wait_ms"}};
  char *dot = strrchr(e->field, '.'), *last = dot ? dot + 1 : e->field;
  for (size_t i = 0; i < ARRAY_LEN(names); i++) {
    if (strcmp(last, names[i][0]) != 0) continue;
    snprintf(last, sizeof e->field - (size_t)(last - e->field), "%s", names[i][1]);
    return;
  }
}

bool worker_error_is_retryable(const struct ff_error *e) {
  return e->rc == FF_TRANSPORT || e->rc == FF_UNAVAILABLE || e->rc == FF_TIMEOUT ||
         e->rc == FF_RESOURCE_EXHAUSTED || e->rc == FF_NO_MEMORY ||
         (e->rc == FF_CONTENTION && ff_code_class(e->code) == FF_CLASS_RETRYABLE);
}

/* The detail of a store failure can name hosts and files, so only the log shows it. */
void worker_command_error_write(const struct ff_error *error, bool lease_lost, struct buffer *out) {
  struct ff_error e = *error;
  const char *code = ff_code_name(e.code);
  worker_error_rename(&e);
  text_make_utf8(e.field);
  text_make_utf8(e.detail);
  buffer_append_c(out, "{\"error\":{");
  if (lease_lost) {
    buffer_printf(out, "\"code\":\"lease_lost\",\"message\":\"" LEASE_LOST_MESSAGE " (%s)\"}}",
                  code);
    return;
  }
  write_text(out, "code", ff_text(code));
  write_text(out, "field", ff_text(e.field));
  const char *detail = wire_error_detail(&e);
  write_text(out, "message", ff_text(detail[0] ? detail : code));
  write_flag(out, "retryable", worker_error_is_retryable(&e));
  buffer_append_c(out, "}}");
}

/* ---- commands ---- */

static void write_stored_input(struct buffer *out, struct ff_bytes input) {
  struct ff_str json;
  bool is_json = json_scan_all(text_of(input.ptr, input.len), &json, NULL);
  write_name(out, "stored_input");
  buffer_append_text(out, is_json ? json : TEXT_LIT("null"));
}

static void write_children(struct buffer *out, struct started_children children) {
  write_open(out, "children", '[');
  for (size_t i = 0; i < children.count; i++) {
    const struct started_child *child = &children.items[i];
    write_item(out);
    buffer_append_char(out, '{');
    write_text(out, "key", child->key);
    write_text(out, "task", child->task);
    write_value(out, &input_fields, child->input, child->input_encoding);
    write_flag(out, "input_unknown", child->is_input_unknown);
    buffer_append_char(out, '}');
  }
  buffer_append_char(out, ']');
}

static void write_result(struct buffer *out, int type, const struct command_result *r) {
  buffer_append_char(out, '{');
  if (r->step.name.len) {
    write_name(out, "step");
    write_step(out, &r->step);
    if (type == FF_command_type_take_signals && r->step.kind == FF_step_kind_step)
      add_digest(out, &r->step);
  }
  if (r->stored_input.ptr) write_stored_input(out, r->stored_input);
  if (r->warnings.count) run_write_warnings(out, (struct ff_run_warnings){r->warnings.items, 1});
  write_flag(out, "saved", r->saved);
  write_flag(out, "acquired", r->acquired);
  write_flag(out, "started", r->started);
  write_flag(out, "stay", r->stay);
  write_flag(out, "confirmed", r->confirmed);
  write_flag(out, "awaited", r->awaited);
  if (type == FF_command_type_deliver_cancel) write_steps(out, r->steps);
  if (type == FF_command_type_read_children) write_children(out, r->children);
  write_flag(out, "more", r->more);
  write_number(out, "used", r->used);
  if (r->has_budget) {
    write_name(out, "budget");
    buffer_append_u64(out, r->budget);
  }
  if (type == FF_command_type_finish)
    write_word(out, "state", FF_WORD_public_state, r->public_state);
  if (type == FF_command_type_reject) write_word(out, "action", FF_WORD_reject_action, r->action);
  write_reason(out, "cancel_requested", r->cancel_requested);
  write_flag(out, "paused", r->paused);
  buffer_append_char(out, '}');
}

static void write_results(struct buffer *out, const struct worker_commands_result *r,
                          struct ff_str notes) {
  size_t next = 0;
  write_open(out, "results", '[');
  for (size_t at = 0; at < notes.len;) {
    int type = (unsigned char)notes.ptr[at++];
    write_item(out);
    if (type != FF_command_type_none) {
      INVARIANT(next < r->results.count);
      const struct command_slot *slot = &r->results.items[next++];
      if (slot->error.rc == FF_OK) write_result(out, type, &slot->result);
      else worker_command_error_write(&slot->error, slot->lease_lost, out);
      continue;
    }
    struct ff_str malformed = ff_text(notes.ptr + at);
    buffer_append_text(out, malformed);
    at += malformed.len + 1;
  }
  buffer_append_char(out, ']');
}

/* ---- the other routes ---- */

static struct ff_str noted_lease(struct ff_str notes, size_t index) {
  INVARIANT(index < notes.len / LEASE_TEXT_LEN);
  return text_of(notes.ptr + index * LEASE_TEXT_LEN, LEASE_TEXT_LEN);
}

static void write_events(struct buffer *out, struct watch_events events, struct ff_str notes) {
  write_open(out, "events", '[');
  for (size_t i = 0; i < events.count; i++) {
    const struct watch_event *event = &events.items[i];
    write_item(out);
    buffer_append_char(out, '{');
    write_word(out, "type", FF_WORD_run_event_type, event->type);
    write_text(out, "lease", noted_lease(notes, event->run));
    if (event->type == FF_run_event_type_cancel) write_reason(out, "reason", event->reason);
    else write_text(out, "reason", event->reason);
    write_flag(out, "paused", event->paused);
    if (event->step.name.len) {
      write_name(out, "step");
      write_step(out, &event->step);
    }
    buffer_append_char(out, '}');
  }
  buffer_append_char(out, ']');
}

static void write_heartbeat(struct buffer *out, const struct ff_renew_worker_result *r,
                            struct ff_str notes) {
  write_open(out, "lost", '[');
  for (size_t i = 0; i < r->lost.count; i++) {
    write_item(out);
    json_write_text(out, noted_lease(notes, r->lost.items[i].index));
  }
  buffer_append_char(out, ']');
  write_flag(out, "register", r->outcome == FF_outcome_not_registered);
  if (!r->handover.count) return;
  write_open(out, "handover", '[');
  for (size_t i = 0; i < r->handover.count; i++) {
    write_item(out);
    json_write_text(out, noted_lease(notes, r->handover.items[i].index));
  }
  buffer_append_char(out, ']');
}

static void write_registration(struct buffer *out, const struct worker_register_result *r) {
  write_number(out, "protocol", r->protocol);
  if (r->features.count) write_texts(out, "features", r->features);
  write_texts(out, "warnings", r->warnings);
  write_open(out, "neighbors", '[');
  for (size_t i = 0; i < r->neighbors.count; i++) {
    const struct ff_neighbor *neighbor = &r->neighbors.items[i];
    write_item(out);
    buffer_append_char(out, '{');
    write_text(out, "worker", neighbor->worker_instance_id);
    write_number(out, "pid", neighbor->pid);
    write_text(out, "process_start", neighbor->process_start);
    buffer_append_char(out, '}');
  }
  buffer_append_char(out, ']');
}

static void write_page(struct buffer *out, const struct worker_steps_result *r) {
  write_history_fields(out, &r->history);
  write_name(out, "more");
  buffer_append_c(out, r->history.complete ? "false" : "true");
}

void worker_response_write(enum worker_route route, const void *result, struct ff_str notes,
                           bool claims, struct buffer *out) {
  const struct worker_commands_result *applied = result;
  const struct worker_events_result *watched = result;
  buffer_append_char(out, '{');
  switch (route) {
    case WORKER_REGISTER: write_registration(out, result); break;
    case WORKER_STEPS: write_page(out, result); break;
    case WORKER_COMMANDS: write_results(out, applied, notes); break;
    case WORKER_EVENTS: write_events(out, watched->events, notes); break;
    case WORKER_HEARTBEAT: write_heartbeat(out, result, notes); break;
    default: break;
  }
  if (claims) write_runs(out, applied->runs);
  buffer_append_char(out, '}');
}
