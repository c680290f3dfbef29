/*
 * Writes the responses of /v1/runs. Absent fields are omitted, and payloads are passed through verbatim.
 */
#include "base/ids/ids.h"
#include "base/json/json_scan.h"
#include "op/child/original_error.h"
#include "op/execution/no_history.h"
#include "op/publish/wait_name.h"
#include "op/values/value_types.h"
#include "op/values/values.h"
#include "wire/json_writer.h"
#include "wire/runs.h"

void run_write_id(struct buffer *out, const char *name, struct ff_str text) {
  struct exec_id id;
  struct ff_id plain;
  if (!text.len) return;
  INVARIANT(exec_id_parse(text, name, UINT16_MAX + 1, &id, NULL) == FF_OK);
  exec_id_format_plain(id, &plain);
  write_text(out, name, ff_text(plain.text));
}

void run_write_begin(struct buffer *out, struct ff_str execution_id, int public_state, int status) {
  buffer_append_char(out, '{');
  run_write_id(out, "id", execution_id);
  write_text(out, "state", ff_text(ff_word(FF_WORD_public_state, public_state)));
  if (status) write_text(out, "status", ff_text(ff_word(FF_WORD_run_status, status)));
}

void run_write_created(struct buffer *out, bool created) {
  buffer_append_c(out, created ? ",\"created\":true" : ",\"created\":false");
}

static void put_time(struct buffer *out, const char *name, int64_t at) {
  if (at > 0) write_number(out, name, (uint64_t)at);
}

void run_write_original_error(struct buffer *out, struct ff_str type, struct ff_str message) {
  struct original_error original = original_error(type, message);
  if (original.message.len == message.len) return;
  write_open(out, "original", '{');
  write_text(out, "type", original.type);
  write_text(out, "message", original.message);
  buffer_append_char(out, '}');
}

static void put_error(struct buffer *out, struct ff_str type, struct ff_str message,
                      struct ff_str details) {
  struct ff_str json;
  if (!type.len && !message.len) return;
  write_open(out, "error", '{');
  write_text(out, "type", type);
  write_text(out, "message", message);
  run_write_original_error(out, type, message);
  if (details.len && json_scan_all(details, &json, NULL)) {
    write_name(out, "details");
    buffer_append_text(out, json);
  }
  buffer_append_char(out, '}');
}

/* ---- payloads ---- */

static bool is_any(struct ff_str word, const char *const *words, size_t count) {
  for (size_t i = 0; i < count; i++)
    if (text_equal_c(word, words[i])) return true;
  return false;
}

bool run_is_plain(struct ff_str encoding) {
  static const char *const words[] = {"text", "utf8", "utf-8", "text/plain"};
  return is_any(encoding, words, ARRAY_LEN(words));
}

/* Whether the text is UTF-8. NUL is allowed, because JSON can represent it. */
static bool is_text(struct ff_str text) {
  while (text.len) {
    const char *nul = memchr(text.ptr, '\0', text.len);
    size_t len = nul ? (size_t)(nul - text.ptr) : text.len;
    if (!text_is_utf8(text_of(text.ptr, len))) return false;
    text = text_of(text.ptr + len + (nul != NULL), text.len - len - (nul != NULL));
  }
  return true;
}

/* A payload without an encoding is written as JSON if it parses, unless `plain` is set. An empty payload without an
 * encoding is omitted. */
static void put_payload(struct buffer *out, const char *name, const char *name_of_text,
                        struct ff_bytes payload, struct ff_str encoding, bool plain) {
  struct ff_str text = {payload.ptr, payload.len}, value;
  if (!payload.ptr || (!payload.len && !encoding.len)) return;
  if (encoding.len) plain = run_is_plain(encoding);
  if (!plain && json_scan_all(text, &value, NULL)) {
    write_name(out, name);
    buffer_append_text(out, value);
  } else if (is_text(text)) {
    write_name(out, name_of_text);
    json_write_text(out, text);
  } else {
    write_name(out, name);
    out->len -= 2; /* its quote and colon */
    buffer_append_c(out, "_base64\":\"");
    base64_append(out, payload);
    buffer_append_char(out, '"');
  }
}

bool run_write_types(struct buffer *out, const char *name, struct ff_str encoding) {
  struct ff_str types = value_types_of(encoding);
  if (!types.len) return false;
  write_name(out, name);
  buffer_append_text(out, types);
  return true;
}

void run_write_input(struct buffer *out, struct ff_bytes payload, struct ff_str encoding) {
  put_payload(out, "input", "text", payload, encoding, false);
  if (payload.ptr) run_write_types(out, "input_types", encoding);
}

void run_write_event_value(struct buffer *out, struct ff_bytes value, struct ff_str encoding) {
  put_payload(out, "value", "value", value, encoding, false);
  if (value.ptr) run_write_types(out, "value_types", encoding);
}

void run_write_result(struct buffer *out, struct ff_bytes payload, struct ff_str encoding,
                      bool plain) {
  put_payload(out, "result", "result", payload, encoding, plain);
  if (payload.ptr) run_write_types(out, "result_types", encoding);
  else if (text_equal_c(encoding, DISCARDED_RESULT_ENCODING))
    buffer_append_c(out, ",\"result_discarded\":true");
}

/* ---- outcomes ---- */

static void put_reason(struct buffer *out, const struct ff_execution *x) {
  if (x->public_state < FF_public_state_failed) return;
  struct ff_str reason = x->failure_reason.len ? x->failure_reason : x->failure_category;
  if (x->public_state == FF_public_state_cancelled) reason = x->cancellation_reason;
  write_text(out, "reason", reason.len ? reason : x->blocking_detail);
}

/* ---- runs ---- */

void run_write_progress(struct buffer *out, bool has_percent, uint32_t percent,
                        struct ff_str message) {
  if (!has_percent && !message.len) return;
  write_open(out, "progress", '{');
  if (has_percent) buffer_printf(out, "\"percent\":%u", percent);
  write_text(out, "message", message);
  buffer_append_char(out, '}');
}

static void put_approvals(struct buffer *out, struct ff_pending_approvals approvals) {
  if (!approvals.count) return;
  write_name(out, "approvals");
  for (size_t i = 0; i < approvals.count; i++) {
    const struct ff_pending_approval *approval = &approvals.items[i];
    buffer_append_c(out, i ? ",{" : "[{");
    write_text(out, "name", approval->name);
    write_text(out, "key", approval->key);
    write_text(out, "question", approval->question);
    put_time(out, "asked_at", approval->asked_at);
    put_time(out, "due_at", approval->due_at);
    buffer_append_char(out, '}');
  }
  buffer_append_char(out, ']');
}

void run_write_details(struct buffer *out, const struct ff_execution *x,
                       const struct ff_run_details *details) {
  write_text(out, "task", x->execution_kind);
  write_text(out, "queue", details->queue);
  write_text(out, "kind", x->execution_kind);
  write_text(out, "key", details->key);
  write_tags(out, x->tags);
  write_name(out, "attempt");
  buffer_append_u64(out, x->current_attempt_index);
  run_write_id(out, "parent", ff_text(details->parent.text));
  write_text(out, "definition", details->definition);
  write_text(out, "trace", details->trace);
  run_write_progress(out, x->has_progress, x->progress_percent, x->progress_message);
  put_approvals(out, details->approvals);
  put_time(out, "created_at", x->created_at);
  put_time(out, "started_at", x->started_at);
  put_time(out, "finished_at", x->completed_at);
  put_time(out, "resumes_at", x->delay_until);
  if (details->status == FF_run_status_retrying)
    put_time(out, "retrying_since", x->last_transition_at);
  put_error(out, details->error_type, details->error_message, details->error_details);
  put_reason(out, x);
  if (details->dismissed)
    write_text(out, "dismissed", ff_text(ff_word(FF_WORD_dismissal, details->dismissed)));
  run_write_cause(out, details);
  write_number(out, "max_attempts", details->max_attempts);
  write_text(out, "throttled_by", details->throttled_by);
  write_number(out, "child_count", details->child_count);
  write_number(out, "finished_child_count", details->finished_child_count);
  write_text(out, "flow", ff_text(x->flow_id.text));
  write_number(out, "priority", x->priority > 0 ? (uint64_t)x->priority : 0);
}

/* The engine's `TIME:ID` as `TIME_ID` with the plain id, which needs no escaping in a URL or a shell. */
void run_write_cursor(struct buffer *out, struct ff_str cursor) {
  struct exec_id id;
  struct ff_id plain;
  if (!cursor.len) return;
  size_t time_len = (size_t)((const char *)memchr(cursor.ptr, ':', cursor.len) - cursor.ptr);
  struct ff_str last = text_of(cursor.ptr + time_len + 1, cursor.len - time_len - 1);
  INVARIANT(exec_id_parse(last, "next", UINT16_MAX + 1, &id, NULL) == FF_OK);
  exec_id_format_plain(id, &plain);
  buffer_printf(out, ",\"next\":\"%.*s_%s\"", (int)time_len, cursor.ptr, plain.text);
}

void run_write_list(struct buffer *out, const struct ff_query_executions_result *r) {
  buffer_append_c(out, "{\"runs\":[");
  for (size_t i = 0; i < r->details.count; i++) {
    const struct ff_execution *x = &r->executions.items[i];
    if (i) buffer_append_char(out, ',');
    run_write_begin(out, ff_text(x->execution_id.text), x->public_state,
                    r->details.items[i].status);
    run_write_details(out, x, &r->details.items[i]);
    buffer_append_char(out, '}');
  }
  buffer_append_char(out, ']');
  run_write_cursor(out, r->next_cursor);
  write_text(out, "searched", r->searched);
  write_number(out, "search_behind_ms", r->search_behind_ms);
  buffer_append_char(out, '}');
}

static void put_rejection(struct buffer *out, const struct ff_error *error) {
  struct ff_error renamed = *error;
  run_error_name(&(struct run_request){.route = &run_routes[RUN_submit]}, &renamed);
  buffer_append_c(out, "{\"error\":");
  wire_error_write(&renamed, out);
}

void run_write_batch(struct buffer *out, const struct run_request *request,
                     const struct ff_submit_many_result *r) {
  buffer_append_c(out, "{\"runs\":[");
  for (size_t i = 0, next = 0; i < request->batch_count; i++) {
    const struct ff_submit_slot *slot = request->rejected[i] ? NULL : &r->slots.items[next++];
    if (i) buffer_append_char(out, ',');
    if (!slot || slot->error.rc != FF_OK) {
      put_rejection(out, slot ? &slot->error : request->rejected[i]);
    } else {
      run_write_begin(out, ff_text(slot->execution_id.text), slot->public_state, slot->status);
      run_write_created(out, slot->outcome == FF_outcome_created);
      write_flag(out, "deleted", slot->outcome != FF_outcome_created && !slot->status);
    }
    buffer_append_char(out, '}');
  }
  buffer_append_c(out, "]}");
}

/* ---- steps ---- */

static const char *step_kind(const struct ff_step *s) {
  if (s->child_execution_id.text[0]) return "child";
  if (s->signal.len) return "signal";
  return s->due_at || s->state == FF_step_state_waiting ? "sleep" : "step";
}

static const char *step_status(const struct ff_step *s, const struct ff_step_detail *detail) {
  if (detail->state == FF_history_state_throttled) return "throttled";
  if (detail->state == FF_history_state_running) return "running";
  if (detail->state == FF_history_state_interrupted) return "interrupted";
  if (s->state == FF_step_state_trying && !s->tries) return "ready";
  if (s->state == FF_step_state_done) return "completed";
  return s->state == FF_step_state_trying ? "retrying" : ff_word(FF_WORD_step_state, s->state);
}

void run_write_access(struct buffer *out, struct ff_wait_access_list list, size_t index) {
  if (index >= list.count) return;
  const struct ff_wait_access *access = &list.items[index];
  write_text(out, "actor", access->actor);
  if (!access->approvers.count) return;
  write_open(out, "approvers", '[');
  for (size_t i = 0; i < access->approvers.count; i++) {
    write_item(out);
    json_write_text(out, access->approvers.items[i]);
  }
  buffer_append_char(out, ']');
}

static void put_step(struct buffer *out, const struct ff_list_steps_result *r, size_t index) {
  static const struct ff_step_detail no_detail;
  const struct ff_step *s = &r->steps.items[index];
  const struct ff_step_detail *detail =
      index < r->details.count ? &r->details.items[index] : &no_detail;
  buffer_append_char(out, '{');
  write_text(out, "name", s->name);
  write_text(out, "key", s->key);
  write_text(out, "state", ff_text(ff_word(FF_WORD_step_state, s->state)));
  run_write_result(out, s->result, s->result_encoding, false);
  if (!s->result.ptr) write_number(out, "result_size", s->result_size);
  write_text(out, "reason", s->reason);
  write_number(out, "tries", s->tries);
  struct awaited_event event = awaited_event_of(s->signal);
  if (!event.name.len) write_text(out, "signal", s->signal);
  write_text(out, "event", event.name);
  write_text(out, "subject", event.subject);
  write_text(out, "question", s->question);
  write_text(out, "by", s->sender);
  run_write_access(out, r->access, index);
  write_text(out, "comment", detail->comment);
  run_write_id(out, "child", ff_text(s->child_execution_id.text));
  write_text(out, "kind", ff_text(step_kind(s)));
  write_text(out, "status", ff_text(step_status(s, detail)));
  write_number(out, "attempts", s->tries);
  write_number(out, "seq", s->saved);
  put_error(out, s->category, s->reason, detail->error_details);
  put_time(out, "started_at", s->began_at);
  put_time(out, "finished_at", s->ended_at);
  put_time(out, "due_at", s->due_at ? s->due_at : s->next_try_at);
  if (index < r->undo.count && r->undo.items[index].len)
    write_text(out, "undo", r->undo.items[index]);
  if (s->unused) buffer_append_c(out, ",\"unused\":true");
  buffer_append_char(out, '}');
}

void run_write_steps(struct buffer *out, const struct ff_list_steps_result *r) {
  buffer_append_c(out, "{\"steps\":[");
  for (size_t i = 0; i < r->steps.count; i++) {
    if (i) buffer_append_char(out, ',');
    put_step(out, r, i);
  }
  buffer_append_char(out, ']');
  if (r->more) buffer_append_c(out, ",\"more\":true");
  buffer_append_char(out, '}');
}
