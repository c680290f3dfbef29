/*
 * The tools that change nothing. Each one can be called again with a smaller page if its result is too large.
 */
#include "base/ids/ids.h"
#include "cli/mcp/mcp.h"
#include "wire/tasks.h"

#include <stdlib.h>

/* ---- finding a run ---- */

static enum ff_rc reject_missing_run(struct mcp_call *call) {
  return error_field(&call->error, FF_CODE_execution_not_found, "run",
                     "no run has the ID or key `" TEXT_FMT "`; find it with search_runs",
                     TEXT_ARG(mcp_string(call, "run")));
}

static enum ff_rc resolve_run(struct mcp_call *call, struct ff_str name, struct ff_str task,
                              struct ff_str *id) {
  struct ff_resolve_run_args args = *FF_WITH(resolve_run, .run = name, .execution_kind = task,
                                             .namespace_ = call->server->namespace_);
  struct ff_resolve_run_result found;
  TRY(ff_resolve_run(call->engine, &args, &found, &call->error));
  *id = arena_text(call->arena, ff_text(found.execution_id.text));
  ff_clear(&found);
  return FF_OK;
}

enum ff_rc mcp_find_run(struct mcp_call *call, struct ff_str name) {
  struct exec_id id;
  call->run_id = name;
  if (exec_id_parse(name, "run", UINT16_MAX + 1, &id, NULL) == FF_OK) return FF_OK;
  enum ff_rc rc = resolve_run(call, name, mcp_string(call, "task"), &call->run_id);
  return rc == FF_NOT_FOUND ? reject_missing_run(call) : rc;
}

/* ---- one run ---- */

enum ff_rc mcp_write_run(struct mcp_call *call, bool with_values) {
  struct ff_describe_run_args args = FF_ARGS(describe_run);
  struct ff_describe_run_result r;
  struct ff_why_args why_args = FF_ARGS(why);
  struct ff_why_result why;
  struct buffer *out = &call->data;
  args.execution_id = why_args.execution_id = call->run_id;
  args.with_input = args.with_result = args.with_ancestors = with_values;
  TRY(ff_describe_run(call->engine, &args, &r, &call->error));
  if (r.outcome == FF_outcome_none) {
    ff_clear(&r);
    return reject_missing_run(call);
  }
  write_name(out, "run");
  run_write_begin(out, call->run_id, r.execution.public_state, r.details.status);
  run_write_details(out, &r.execution, &r.details);
  run_write_warnings(out, r.warnings);
  run_write_context(out, &r);
  run_write_input(out, r.input_payload, r.payload_encoding);
  run_write_result(out, r.result_payload, r.result_encoding, run_is_plain(r.payload_encoding));
  buffer_append_char(out, '}');
  ff_clear(&r);
  TRY(ff_why(call->engine, &why_args, &why, &call->error));
  write_text(out, "why", why.sentence);
  ff_clear(&why);
  return FF_OK;
}

/* Moves the fields of a whole JSON object into the result. */
static void move_fields(struct mcp_call *call, struct buffer *object) {
  if (call->data.len > 1) buffer_append_char(&call->data, ',');
  buffer_append(&call->data, object->ptr + 1, object->len - 2);
  buffer_fini(object);
}

/* Steps that are not saved yet have the number 0, and go last. */
static int compare_saved_first(const void *a, const void *b) {
  const struct ff_step *x = *(const struct ff_step *const *)a;
  const struct ff_step *y = *(const struct ff_step *const *)b;
  if (x->saved == y->saved) return (x > y) - (x < y);
  return !y->saved || (x->saved && x->saved < y->saved) ? -1 : 1;
}

static void sort_by_seq(struct ff_list_steps_result *page, struct arena *arena) {
  size_t count = page->steps.count;
  const struct ff_step **order = ARENA_ARRAY(arena, const struct ff_step *, count + 1);
  struct ff_step *steps = ARENA_ARRAY(arena, struct ff_step, count + 1);
  struct ff_step_detail *details = ARENA_ARRAY(arena, struct ff_step_detail, count + 1);
  struct ff_wait_access *access = ARENA_ARRAY(arena, struct ff_wait_access, count + 1);
  struct ff_str *undo = ARENA_ARRAY(arena, struct ff_str, count + 1);
  for (size_t i = 0; i < count; i++) order[i] = &page->steps.items[i];
  qsort(order, count, sizeof *order, compare_saved_first);
  for (size_t i = 0; i < count; i++) {
    size_t from = (size_t)(order[i] - page->steps.items);
    steps[i] = *order[i];
    if (from < page->access.count) access[i] = page->access.items[from];
    if (from < page->undo.count) undo[i] = page->undo.items[from];
    details[i] =
        from < page->details.count ? page->details.items[from] : (struct ff_step_detail){0};
  }
  page->steps.items = steps;
  page->details.items = details;
  page->details.count = count;
  page->access = (struct ff_wait_access_list){access, count};
  page->undo = (struct ff_strs){undo, count};
}

/* by_seq applies only if there are no more steps, because the next page starts after the last name. */
static enum ff_rc write_steps(struct mcp_call *call, struct ff_list_steps_args args,
                              const char *more_field, bool by_seq) {
  struct ff_list_steps_result page;
  struct buffer json;
  args.execution_id = call->run_id;
  args.limit = call->page;
  TRY(ff_list_steps(call->engine, &args, &page, &call->error));
  bool more = page.more;
  page.more = false;
  if (by_seq && !more) sort_by_seq(&page, call->arena);
  buffer_init(&json);
  run_write_steps(&json, &page);
  move_fields(call, &json);
  write_flag(&call->data, more_field, more);
  ff_clear(&page);
  return FF_OK;
}

enum ff_rc mcp_describe_run(struct mcp_call *call) {
  struct ff_list_steps_args first_page = FF_ARGS(list_steps);
  TRY(mcp_write_run(call, true));
  TRY(write_steps(call, first_page, "more_steps", true));
  return mcp_write_logs(call, -1, UINT64_MAX);
}

enum ff_rc mcp_list_steps(struct mcp_call *call) {
  return write_steps(call, *(const struct ff_list_steps_args *)call->request.args, "more", false);
}

static void limit_count(size_t *count, size_t most, bool *more) {
  if (*count <= most) return;
  *count = most;
  *more = true;
}

enum ff_rc mcp_preview_retry(struct mcp_call *call) {
  const struct ff_replay_execution_args *retry = call->request.args;
  struct ff_preview_retry_args args = FF_ARGS(preview_retry);
  struct ff_preview_retry_result preview;
  args.execution_id = call->run_id;
  args.from_step = retry->from_step;
  args.from_key = retry->from_key;
  args.fresh = retry->fresh;
  args.failed_steps = retry->failed_steps;
  args.reject_completed = retry->reject_completed;
  args.reject_unwanted = retry->reject_unwanted;
  args.completed_at = retry->completed_at;
  TRY(ff_preview_retry(call->engine, &args, &preview, &call->error));
  limit_count(&preview.runs.count, call->page, &preview.more);
  struct ff_planned_run *runs =
      ARENA_ARRAY(call->arena, struct ff_planned_run, preview.runs.count + 1);
  for (size_t i = 0; i < preview.runs.count; i++) {
    runs[i] = preview.runs.items[i];
    limit_count(&runs[i].kept_steps.count, call->page, &preview.more);
    limit_count(&runs[i].repeated_steps.count, call->page, &preview.more);
  }
  preview.runs.items = runs;
  write_name(&call->data, "preview");
  run_write_preview(&call->data, &preview);
  if (preview.kept && !preview.repeated)
    write_text(&call->data, "hint",
               TEXT_LIT("Every saved step is kept. To repeat steps, pass `from_step` or `fresh`."));
  ff_clear(&preview);
  return FF_OK;
}

/* ---- lists ---- */

enum ff_rc mcp_list_tasks(struct mcp_call *call) {
  struct ff_list_tasks_args args = FF_ARGS(list_tasks);
  struct ff_list_tasks_result page;
  struct buffer json;
  args.name = mcp_string(call, "task");
  args.cursor = mcp_string(call, "after");
  args.limit = call->page;
  TRY(ff_list_tasks(call->engine, &args, &page, &call->error));
  buffer_init(&json);
  task_write_list(&json, &page);
  move_fields(call, &json);
  ff_clear(&page);
  return FF_OK;
}

static struct ff_str first_line(struct ff_str text) {
  const char *end = text.len ? memchr(text.ptr, '\n', text.len) : NULL;
  return end ? text_of(text.ptr, (size_t)(end - text.ptr)) : text;
}

static void drop_stack_traces(struct ff_query_executions_result *page, struct arena *arena) {
  size_t count = page->details.count;
  struct ff_execution *runs = ARENA_ARRAY(arena, struct ff_execution, count + 1);
  struct ff_run_details *details = ARENA_ARRAY(arena, struct ff_run_details, count + 1);
  for (size_t i = 0; i < count; i++) {
    runs[i] = page->executions.items[i];
    runs[i].failure_reason = first_line(runs[i].failure_reason);
    details[i] = page->details.items[i];
    details[i].error_message = first_line(details[i].error_message);
  }
  page->executions.items = runs;
  page->details.items = details;
}

enum ff_rc mcp_search_runs(struct mcp_call *call) {
  struct ff_query_executions_args filter = *(struct ff_query_executions_args *)call->request.args;
  struct ff_query_executions_result page;
  struct buffer json;
  filter.namespace_ = call->server->namespace_;
  filter.limit = call->page;
  if (run_parent_to_resolve(&filter).len)
    TRY(resolve_run(call, filter.parent, text_of(NULL, 0), &filter.parent));
  TRY(ff_query_executions(call->engine, &filter, &page, &call->error));
  drop_stack_traces(&page, call->arena);
  buffer_init(&json);
  run_write_list(&json, &page);
  move_fields(call, &json);
  ff_clear(&page);
  return FF_OK;
}

/* ---- statistics ---- */

static void write_percentiles(struct buffer *out, const char *name,
                              const struct ff_percentiles *p) {
  if (!p->count) return;
  write_open(out, name, '{');
  write_number(out, "p50_ms", p->p50_ms);
  write_number(out, "p95_ms", p->p95_ms);
  write_number(out, "p99_ms", p->p99_ms);
  write_number(out, "max_ms", p->max_ms);
  buffer_append_char(out, '}');
}

static void write_statistics(struct buffer *out, const struct ff_stats *s) {
  buffer_append_char(out, '{');
  write_text(out, "task", s->task);
  write_number(out, "started", s->started);
  write_number(out, "completed", s->completed);
  write_number(out, "failed", s->failed);
  write_number(out, "timed_out", s->timed_out);
  write_number(out, "cancelled", s->cancelled);
  write_number(out, "retried", s->retried);
  write_percentiles(out, "queue_delay", &s->queue_delay);
  write_percentiles(out, "duration", &s->duration);
  buffer_append_char(out, '}');
}

static int compare_busiest_first(const void *a, const void *b) {
  const struct ff_stats *x = a, *y = b;
  if (x->started != y->started) return x->started > y->started ? -1 : 1;
  return text_compare(x->task, y->task);
}

static void write_task_statistics(struct mcp_call *call, struct ff_stats_list list) {
  struct ff_stats *tasks = ARENA_ARRAY(call->arena, struct ff_stats, list.count + 1);
  for (size_t i = 0; i < list.count; i++) tasks[i] = list.items[i];
  qsort(tasks, list.count, sizeof *tasks, compare_busiest_first);
  write_open(&call->data, "tasks", '[');
  for (size_t i = 0; i < list.count && i < call->page; i++) {
    write_item(&call->data);
    write_statistics(&call->data, &tasks[i]);
  }
  buffer_append_char(&call->data, ']');
  write_flag(&call->data, "more_tasks", list.count > call->page);
}

enum ff_rc mcp_get_statistics(struct mcp_call *call) {
  struct ff_read_stats_args args = FF_ARGS(read_stats);
  struct ff_read_stats_result stats;
  struct ff_count_runs_args count_args = {.size = FF_SIZES(count_runs),
                                          .filter = FF_ARGS(query_executions)};
  struct ff_count_runs_result counts;
  args.task = count_args.filter.execution_kind = mcp_string(call, "task");
  args.period = mcp_string(call, "period");
  count_args.filter.namespace_ = call->server->namespace_;
  TRY(ff_read_stats(call->engine, &args, &stats, &call->error));
  write_number(&call->data, "from", stats.from);
  write_number(&call->data, "to", stats.to);
  write_name(&call->data, "total");
  write_statistics(&call->data, &stats.total);
  write_task_statistics(call, stats.tasks);
  ff_clear(&stats);
  TRY(ff_count_runs(call->engine, &count_args, &counts, &call->error));
  write_name(&call->data, "runs");
  run_write_counts(&call->data, &counts);
  ff_clear(&counts);
  return FF_OK;
}
