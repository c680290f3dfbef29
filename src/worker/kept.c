/*
 * The steps that earlier invocations of a job have saved (runtime.h). The claim includes the first page, and further
 * pages are read on demand.
 */
#include "worker/task/task.h"

TRY_CALL(list_steps)
TRY_CALL(read_step)
TRY_CALL(save_step)

enum { PAGE_STEPS = 1000, TOLD_MAX = 3 };

const struct ff_kept_steps *job_kept(const struct ff_job *job) {
  return job->task == &job->fused.task ? &job->fused.kept : &job->claimed.kept;
}

static void add_page(struct job_steps *s, struct page *page) {
  page->used = ARENA_ARRAY(&s->arena, bool, page->steps.steps.count + 1);
  page->next = s->pages;
  s->pages = page;
  s->count += (uint32_t)page->steps.steps.count;
}

void kept_begin(struct ff_job *job) {
  struct job_steps *s = job->steps;
  const struct ff_kept_steps *kept = job_kept(job);
  s->saved = kept->saved;
  s->generation = kept->generation;
  s->more = kept->more;
  struct page *page = ARENA_NEW(&s->arena, struct page);
  page->steps.steps = kept->steps;
  add_page(s, page);
}

void kept_end(struct job_steps *s) {
  for (struct page *page = s->pages; page; page = page->next) ff_clear(&page->steps);
}

static int compare_text(struct ff_str a, struct ff_str b) {
  size_t len = a.len < b.len ? a.len : b.len;
  int order = len ? memcmp(a.ptr, b.ptr, len) : 0;
  return order ? order : (a.len > b.len) - (a.len < b.len);
}

static int compare(const struct ff_step *step, struct ff_str name, struct ff_str key) {
  int order = compare_text(step->name, name);
  return order ? order : compare_text(step->key, key);
}

static const struct ff_step *last_of(const struct page *page) {
  const struct ff_steps *steps = &page->steps.steps;
  return steps->count ? &steps->items[steps->count - 1] : NULL;
}

static enum ff_rc read_page(struct ff_job *job, struct ff_error *error) {
  struct job_steps *s = job->steps;
  const struct ff_step *last = last_of(s->pages);
  struct page *page = ARENA_NEW(&s->arena, struct page);
  struct ff_list_steps_args args = FF_ARGS(list_steps);
  args.execution_id = ff_text(job->task->execution_id.text);
  args.limit = PAGE_STEPS;
  if (last) {
    args.after_name = last->name;
    args.after_key = last->key;
  }
  TRY(try_list_steps(job, &args, &page->steps, error));
  s->more = page->steps.more;
  add_page(s, page);
  return FF_OK;
}

static const struct ff_step *find_in(const struct ff_steps *steps, struct ff_str name,
                                     struct ff_str key) {
  size_t low = 0, high = steps->count;
  while (low < high) {
    size_t middle = (low + high) / 2;
    int order = compare(&steps->items[middle], name, key);
    if (order == 0) return &steps->items[middle];
    if (order < 0) low = middle + 1;
    else high = middle;
  }
  return NULL;
}

enum ff_rc kept_find(struct ff_job *job, struct ff_str name, struct ff_str key,
                     const struct ff_step **out, struct ff_error *error) {
  struct job_steps *s = job->steps;
  *out = NULL;
  for (const struct ff_step *last; s->more;) {
    last = last_of(s->pages);
    if (last && compare(last, name, key) >= 0) break;
    TRY(read_page(job, error));
  }
  for (const struct page *page = s->pages; page && !*out; page = page->next) {
    *out = find_in(&page->steps.steps, name, key);
    if (*out) page->used[*out - page->steps.steps.items] = true;
  }
  return FF_OK;
}

enum ff_rc kept_count_new(struct ff_job *job, struct ff_error *error) {
  struct job_steps *s = job->steps;
  while (s->more) TRY(read_page(job, error)); /* before adding any, so none counts twice */
  if (s->count++ < FF_STEPS_MAX) return FF_OK;
  return error_field(error, FF_CODE_step_limit_exceeded, "name",
                     "the run already has %d steps, which is the limit; move work into child runs",
                     FF_STEPS_MAX);
}

static bool mark_unused(struct ff_job *job, const struct ff_step *step) {
  struct ff_save_step_args args = FF_ARGS(save_step);
  struct ff_save_step_result saved;
  struct ff_error error;
  args.handle = job->task->handle;
  args.name = step->name;
  args.key = step->key;
  args.unused = true;
  if (try_save_step(job, &args, &saved, &error) != FF_OK) return false;
  ff_clear(&saved);
  return true;
}

void kept_report_unused(struct ff_job *job) {
  size_t count = 0;
  struct ff_error error;
  bool marks = true;
  if (!job_kept(job)->steps.count && !job_kept(job)->more) return;
  struct job_steps *s = job_steps_of(job);
  while (s->more && read_page(job, &error) == FF_OK) continue;
  struct ff_step_name *unused = arena_alloc(&s->arena, (s->count + 1) * sizeof *unused);
  for (const struct page *page = s->pages; page; page = page->next)
    for (size_t i = 0; i < page->steps.steps.count; i++) {
      const struct ff_step *step = &page->steps.steps.items[i];
      if (page->used[i]) continue;
      marks = marks && mark_unused(job, step);
      unused[count++] = (struct ff_step_name){step->name, step->key};
    }
  job_log_unused(job, (struct ff_step_names){unused, count});
}

void job_log_unused(const struct ff_job *job, struct ff_step_names unused) {
  size_t len = 0, count = unused.count;
  if (!count) return;
  char names[400] = "";
  for (size_t i = 0; i < count && i < TOLD_MAX; i++) {
    struct ff_str name = text_cut(unused.items[i].name, 100);
    len += (size_t)snprintf(names + len, sizeof names - len, "%s`" TEXT_FMT "`", len ? ", " : "",
                            TEXT_ARG(name));
  }
  const struct ff_runtime_options *options = &job->runtime->options;
  char message[600];
  snprintf(message, sizeof message,
           "%s: %zu saved step%s not used (a renamed step runs again): %s%s",
           job->task->execution_id.text, count, count == 1 ? " was" : "s were", names,
           count > TOLD_MAX ? ", …" : "");
  if (options->log_unused_steps) options->log_unused_steps(options->log_user, message);
  else runtime_log(job->runtime, FF_LOG_WARN, "%s", message);
}

/* Whether this copy of the step is complete and can no longer change. */
static bool is_whole(const struct ff_step *s) {
  return s->state != FF_step_state_trying && s->state != FF_step_state_waiting &&
         !s->child_execution_id.text[0] && s->result.len == s->result_size;
}

enum ff_rc ff_job_read_step(struct ff_job *job, struct ff_str name, struct ff_str key,
                            struct ff_read_step_result *result, struct ff_error *error) {
  struct job_steps *s = job_steps_of(job);
  struct ff_read_step_args args = FF_ARGS(read_step);
  const struct ff_step *step;
  struct ff_error unused;
  if (!error) error = &unused;
  memset(result, 0, sizeof *result);
  (void)task_history_find(&s->task.own, name, key); /* marks the step as used */
  TRY(kept_find(job, name, key, &step, error));
  if (step && is_whole(step)) {
    *result = (struct ff_read_step_result){
        .outcome = FF_outcome_ok, .step = *step, .generation = s->generation};
    return FF_OK;
  }
  args.execution_id = ff_text(job->task->execution_id.text);
  args.name = name;
  args.key = key;
  return try_read_step(job, &args, result, error);
}
