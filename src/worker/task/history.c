/*
 * The steps that a run has saved, and those of the failed run that a failure handler reads.
 */
#include "worker/task/task.h"

#include <stdlib.h>

TRY_CALL(read_history)
TRY_CALL(read_step)

enum { LOGGED_NAMES_MAX = 3 };

struct history_page {
  struct history_page *next;
  struct ff_read_history_result result;
};

static int compare_entries(const void *left, const void *right) {
  const struct ff_history_step *a = ((const struct history_entry *)left)->step;
  const struct ff_history_step *b = ((const struct history_entry *)right)->step;
  int order = text_compare(a->name, b->name);
  return order ? order : text_compare(a->key, b->key);
}

static void add_page(struct arena *arena, struct task_history *h,
                     const struct ff_read_history_result *result) {
  struct history_page page = {h->pages, *result};
  h->pages = arena_copy(arena, &page, sizeof page);
  h->last = result->history.last;
}

static void build_index(struct arena *arena, struct task_history *h) {
  size_t total = 0;
  for (const struct history_page *page = h->pages; page; page = page->next)
    total += page->result.history.steps.count;
  h->entries = ARENA_ARRAY(arena, struct history_entry, total + 1);
  for (const struct history_page *page = h->pages; page; page = page->next)
    for (size_t i = 0; i < page->result.history.steps.count; i++)
      h->entries[h->count++].step = &page->result.history.steps.items[i];
  qsort(h->entries, h->count, sizeof *h->entries, compare_entries);
}

static bool read_pages(struct ff_job *job, struct task_history *h, bool failed_run) {
  struct ff_read_history_args args = FF_ARGS(read_history);
  struct ff_read_history_result page = {0};
  struct ff_error error;
  args.handle = job->task->handle;
  args.failed_run = failed_run;
  while (!page.history.complete) {
    if (try_read_history(job, &args, &page, &error) != FF_OK) {
      if (error.code == FF_CODE_replay_not_allowed) job_reject_step(job, &error);
      else job_give_up(job, &error);
      return false;
    }
    add_page(&job->steps->arena, h, &page);
    struct ff_history_steps steps = page.history.steps;
    if (steps.count) args.after = steps.items[steps.count - 1].seq;
  }
  return true;
}

static void load_call_records(struct job_steps *s) {
  for (size_t i = 0; i < s->task.own.count; i++) {
    struct history_entry *entry = &s->task.own.entries[i];
    if (!text_equal_c(entry->step->name, CALL_RECORD_NAME)) continue;
    task_load_calls(s, entry->step);
    entry->is_used = true;
    s->count--;
  }
}

bool task_load_history(struct ff_job *job) {
  struct ff_read_history_result claimed = {.history = job->invocation->history};
  /* An earlier invocation in this process may have saved its step just after the claim. */
  bool is_current = claimed.history.complete &&
                    job->commands.late_saves == atomic_load(&job->runtime->tasks.late_saves);
  if (is_current && !claimed.history.steps.count && !claimed.history.last) return true;
  struct job_steps *s = job_steps_of(job);
  if (is_current) add_page(&s->arena, &s->task.own, &claimed);
  else if (!read_pages(job, &s->task.own, false)) return false;
  build_index(&s->arena, &s->task.own);
  s->task.seen = s->task.own.last;
  s->task.stored_count = s->count = (uint32_t)s->task.own.count;
  load_call_records(s);
  return true;
}

bool task_load_failed_run(struct ff_job *job) {
  struct job_steps *s = job_steps_of(job);
  if (s->task.failed_run.entries) return true;
  if (!read_pages(job, &s->task.failed_run, true)) return false;
  build_index(&s->arena, &s->task.failed_run);
  return true;
}

const struct ff_history_step *task_history_find(struct task_history *h, struct ff_str name,
                                                struct ff_str key) {
  if (!h->count) return NULL;
  struct ff_history_step step = {.name = name, .key = key};
  struct history_entry wanted = {.step = &step};
  struct history_entry *found =
      bsearch(&wanted, h->entries, h->count, sizeof wanted, compare_entries);
  if (!found) return NULL;
  found->is_used = true;
  return found->step;
}

/* A reused step doesn't run its command, so the steps that the command has saved are not reached. The history doesn't
 * record nesting, so every step that finished while a reused step was running counts. */
static bool may_be_nested(const struct task_history *h, const struct ff_history_step *inner) {
  if (inner->kind != FF_step_kind_step || !inner->seq) return false;
  for (size_t i = 0; i < h->count; i++) {
    const struct ff_history_step *outer = h->entries[i].step;
    if (h->entries[i].is_used && outer->kind == FF_step_kind_step && inner->seq < outer->seq &&
        outer->began_at < inner->ended_at)
      return true;
  }
  return false;
}

struct ff_step_names task_list_unused(struct job_steps *s) {
  const struct task_history *h = &s->task.own;
  struct ff_step_name *names = ARENA_ARRAY(&s->arena, struct ff_step_name, h->count + 1);
  size_t count = 0;
  for (size_t i = 0; i < h->count; i++)
    if (!h->entries[i].is_used && !may_be_nested(h, h->entries[i].step))
      names[count++] = (struct ff_step_name){h->entries[i].step->name, h->entries[i].step->key};
  return (struct ff_step_names){names, count};
}

void task_log_unused(const struct ff_job *job, struct ff_step_names unused) {
  size_t len = 0, count = unused.count;
  if (!count) return;
  char names[400] = "";
  for (size_t i = 0; i < count && i < LOGGED_NAMES_MAX; i++) {
    struct ff_str name = text_cut(unused.items[i].name, 100);
    len += (size_t)snprintf(names + len, sizeof names - len, "%s`" TEXT_FMT "`", len ? ", " : "",
                            TEXT_ARG(name));
  }
  const struct ff_runtime_options *options = &job->runtime->options;
  char message[600];
  snprintf(message, sizeof message,
           "%s: %zu saved step%s not used (a renamed step runs again): %s%s",
           job->task->execution_id.text, count, count == 1 ? " was" : "s were", names,
           count > LOGGED_NAMES_MAX ? ", …" : "");
  if (options->log_unused_steps) options->log_unused_steps(options->log_user, message);
  else runtime_log(job->runtime, FF_LOG_WARN, "%s", message);
}

enum ff_rc ff_job_read_step(struct ff_job *job, struct ff_str name, struct ff_str key,
                            struct ff_read_step_result *result, struct ff_error *error) {
  struct ff_read_step_args args = FF_ARGS(read_step);
  struct ff_error ignored;
  if (job->steps) (void)task_history_find(&job->steps->task.own, name, key);
  args.execution_id = ff_text(job->task->execution_id.text);
  args.name = name;
  args.key = key;
  return try_read_step(job, &args, result, error ? error : &ignored);
}

void task_history_free(struct task_history *h) {
  for (struct history_page *page = h->pages; page; page = page->next) ff_clear(&page->result);
}
