/*
 * The responses of the routes that operators use: counts, the retry preview, a step's attempts and approvals.
 */
#include "op/publish/subject.h"
#include "wire/json_writer.h"
#include "wire/runs.h"

static void begin_item(struct buffer *out) {
  write_item(out);
  buffer_append_char(out, '{');
}

static void write_time(struct buffer *out, const char *name, int64_t at) {
  if (at > 0) write_number(out, name, (uint64_t)at);
}

static void write_count(struct buffer *out, const char *name, uint64_t count) {
  write_name(out, name);
  buffer_append_u64(out, count);
}

static bool lists(struct ff_strs words, const char *word) {
  for (size_t i = 0; i < words.count; i++)
    if (text_equal_c(words.items[i], word)) return true;
  return false;
}

void run_write_counts(struct buffer *out, const struct ff_count_runs_result *r) {
  uint32_t counts[FF_run_status_COUNT] = {0};
  for (size_t i = 0; i < r->groups.count; i++)
    if (r->groups.items[i].status < FF_run_status_COUNT)
      counts[r->groups.items[i].status] += r->groups.items[i].count;
  buffer_append_c(out, "{\"counts\":{");
  for (int status = 1; status < FF_run_status_COUNT; status++)
    write_number(out, ff_word(FF_WORD_run_status, status), counts[status]);
  buffer_append_c(out, "},\"more\":[");
  for (int status = 1; status < FF_run_status_COUNT; status++) {
    const char *word = ff_word(FF_WORD_run_status, status);
    if (!lists(r->more, word)) continue;
    write_item(out);
    json_write_text(out, ff_text(word));
  }
  buffer_append_c(out, "]}");
}

static void write_planned_steps(struct buffer *out, const char *name,
                                struct ff_planned_steps steps) {
  write_open(out, name, '[');
  for (size_t i = 0; i < steps.count; i++) {
    begin_item(out);
    write_text(out, "name", steps.items[i].name);
    write_text(out, "key", steps.items[i].key);
    write_text(out, "status", steps.items[i].status);
    write_number(out, "count", steps.items[i].count);
    buffer_append_char(out, '}');
  }
  buffer_append_char(out, ']');
}

void run_write_warnings(struct buffer *out, struct ff_run_warnings warnings) {
  if (!warnings.count) return;
  write_open(out, "warnings", '[');
  for (size_t i = 0; i < warnings.count; i++) {
    const struct ff_run_warning *warning = &warnings.items[i];
    begin_item(out);
    write_text(out, "code", warning->code);
    run_write_id(out, "run", ff_text(warning->execution_id.text));
    write_text(out, "step", warning->step);
    write_text(out, "key", warning->key);
    write_text(out, "message", warning->message);
    write_text(out, "remedy", warning->remedy);
    buffer_append_char(out, '}');
  }
  buffer_append_char(out, ']');
}

void run_write_preview(struct buffer *out, const struct ff_preview_retry_result *r) {
  buffer_append_char(out, '{');
  write_count(out, "kept", r->kept);
  write_count(out, "repeated", r->repeated);
  write_text(out, "outcome", r->retry_outcome);
  write_text(out, "reason", r->reason);
  write_text(out, "message", r->message);
  write_flag(out, "failed_steps", r->failed_steps);
  write_text(out, "from_step", r->from_step);
  write_text(out, "from_key", r->from_key);
  write_text(out, "alternative_step", r->alternative_step);
  write_text(out, "alternative_key", r->alternative_key);
  run_write_warnings(out, r->warnings);
  write_flag(out, "fresh", r->runs.count && r->runs.items[0].reason.len);
  write_flag(out, "more", r->more);
  write_flag(out, "replaced", r->replaced);
  write_flag(out, "uncertain", r->uncertain);
  write_open(out, "runs", '[');
  for (size_t i = 0; i < r->runs.count; i++) {
    const struct ff_planned_run *run = &r->runs.items[i];
    begin_item(out);
    run_write_id(out, "id", ff_text(run->execution_id.text));
    write_text(out, "task", run->task);
    write_text(out, "key", run->key);
    run_write_id(out, "parent", ff_text(run->parent.text));
    write_text(out, "action", run->action);
    write_text(out, "reason", run->reason);
    write_count(out, "kept", run->kept);
    write_count(out, "repeated", run->repeated);
    write_planned_steps(out, "kept_steps", run->kept_steps);
    write_planned_steps(out, "repeated_steps", run->repeated_steps);
    buffer_append_char(out, '}');
  }
  buffer_append_c(out, "]}");
}

void run_write_attempts(struct buffer *out, const struct ff_list_step_attempts_result *r) {
  buffer_append_char(out, '{');
  run_write_input(out, r->input, TEXT_LIT("json"));
  write_open(out, "attempts", '[');
  for (size_t i = 0; i < r->attempts.count; i++) {
    const struct ff_step_attempt *a = &r->attempts.items[i];
    begin_item(out);
    write_count(out, "attempt", a->attempt);
    write_text(out, "status", ff_text(ff_word(FF_WORD_history_state, a->status)));
    write_time(out, "started_at", a->started_at);
    write_time(out, "finished_at", a->finished_at);
    if (a->error_type.len || a->error_message.len) {
      write_open(out, "error", '{');
      write_text(out, "type", a->error_type);
      write_text(out, "message", a->error_message);
      buffer_append_char(out, '}');
    }
    run_write_result(out, a->result, a->result_encoding, false);
    if (!a->result.len) write_number(out, "result_size", a->result_size);
    write_flag(out, "superseded", a->superseded);
    buffer_append_char(out, '}');
  }
  buffer_append_c(out, "]}");
}

void run_write_approvals(struct buffer *out, const struct ff_list_approvals_result *r) {
  buffer_append_c(out, "{\"approvals\":[");
  for (size_t i = 0; i < r->approvals.count; i++) {
    const struct ff_approval *a = &r->approvals.items[i];
    begin_item(out);
    run_write_id(out, "run", ff_text(a->execution_id.text));
    write_text(out, "task", a->task);
    write_text(out, "run_key", a->run_key);
    write_text(out, "name", a->name);
    write_text(out, "key", a->key);
    write_text(out, "question", a->question);
    write_time(out, "asked_at", a->asked_at);
    write_time(out, "due_at", a->due_at);
    write_text(out, "answer", a->answer);
    write_text(out, "by", a->by);
    run_write_access(out, r->access, i);
    write_text(out, "comment", a->comment);
    write_time(out, "answered_at", a->answered_at);
    buffer_append_char(out, '}');
  }
  buffer_append_char(out, ']');
  write_flag(out, "more", r->more);
  write_text(out, "next", r->next_cursor);
  buffer_append_char(out, '}');
}

void run_write_cause(struct buffer *out, const struct ff_run_details *details) {
  if (!details->step_name.len) return;
  write_open(out, "cause", '{');
  write_text(out, "type", details->cause_type);
  write_text(out, "message", details->cause_message);
  buffer_append_char(out, '}');
  write_open(out, "step", '{');
  write_text(out, "name", details->step_name);
  write_text(out, "key", details->step_key);
  write_number(out, "attempts", details->step_attempts);
  write_number(out, "max_attempts", details->step_max_attempts);
  buffer_append_char(out, '}');
}

void run_write_why(struct buffer *out, const struct ff_why_result *r) {
  write_text(out, "why", r->sentence);
  for (size_t i = 0; i < r->blockers.count; i++) {
    const struct ff_blocker *blocker = &r->blockers.items[i];
    if (!text_equal_c(blocker->kind, "unread_signal")) continue;
    write_open(out, "unread_signals", '{');
    write_text(out, "name", blocker->id);
    write_number(out, "count", blocker->current);
    buffer_append_char(out, '}');
  }
}

static void write_limits(struct buffer *out, const char *name, struct ff_strs limits) {
  if (!limits.count) return;
  write_open(out, name, '[');
  for (size_t i = 0; i < limits.count; i++) {
    write_item(out);
    json_write_text(out, limits.items[i]);
  }
  buffer_append_char(out, ']');
}

void run_write_context(struct buffer *out, const struct ff_describe_run_result *r) {
  write_time(out, "expires_at", r->expires_at);
  write_flag(out, "paused", r->paused);
  write_time(out, "paused_at", r->paused_at);
  write_time(out, "retained_until", r->details.retained_until);
  write_text(out, "dismiss_reason", r->dismiss_reason);
  write_text(out, "share", r->details.share);
  write_text(out, "event", ff_text(r->event.text));
  write_text(out, "subject", subject_of_tags(r->execution.tags));
  write_text(out, "worker", r->execution.worker_instance_id);
  write_limits(out, "limits", r->details.limits);
  write_limits(out, "derived_limits", r->derived_limits);
  if (!r->ancestors.count) return;
  write_open(out, "ancestors", '[');
  for (size_t i = 0; i < r->ancestors.count; i++) {
    begin_item(out);
    run_write_id(out, "id", ff_text(r->ancestors.items[i].execution_id.text));
    write_text(out, "task", r->ancestors.items[i].task);
    write_text(out, "key", r->ancestors.items[i].key);
    buffer_append_char(out, '}');
  }
  buffer_append_char(out, ']');
}
