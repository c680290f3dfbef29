/*
 * Gives a step's run the saved steps and the step idempotency keys of its run in the previous version: see
 * kept_progress.c. Copying is idempotent, and the command starts only in an invocation that follows a complete copy.
 */
#include "versions.h"

#include "cli/task/server.h"

#include <string.h>

static bool copy_step(struct run *run, struct ff_job *job, struct ff_str source,
                      const struct saved_step *saved) {
  struct ff_read_step_args args = FF_ARGS(read_step);
  struct ff_read_step_result found;
  struct ff_step_run *step = NULL;
  struct ff_error error;
  args.execution_id = source;
  args.name = saved->name;
  args.key = saved->key;
  if (ff_read_step(run->cli->engine, &args, &found, NULL) != FF_OK) return false;
  enum ff_rc rc =
      concurrent_step_open(job, saved->name, saved->key, FF_step_kind_step, &step, &error);
  if (rc == FF_OK && !step->done && found.outcome == FF_outcome_ok) {
    concurrent_step_begin_attempt(step);
    rc = concurrent_step_save(step, found.step.result, &error);
  }
  ff_clear(&found);
  return rc == FF_OK;
}

static bool copy_steps(struct run *run, struct ff_job *job, struct ff_str source) {
  struct ff_set_execution_tag_args args = FF_ARGS(set_execution_tag);
  struct arena arena = {0};
  struct saved_steps saved;
  bool is_copied = flow_read_saved_steps(run->cli->engine, source, &arena, &saved, NULL) == FF_OK;
  for (size_t i = 0; i < saved.count && is_copied; i++)
    if (saved.items[i].is_done) is_copied = copy_step(run, job, source, &saved.items[i]);
  arena_fini(&arena);
  args.execution_id = args.value = ff_text(ff_job_task(job)->execution_id.text);
  args.key = ff_text(TAG_SAVED_IN);
  return is_copied && ff_set_execution_tag(run->cli->engine, &args, NULL, NULL) == FF_OK;
}

bool flow_copy_progress(struct run *run, struct ff_job *job) {
  enum { RETRY_MS = 1000 };
  const struct ff_task *task = ff_job_task(job);
  struct ff_str source = run_tag(task->tags, TAG_SAVED_IN);
  char keys_of[FF_ID_MAX + 16];
  int64_t generation;
  if (source.len && !text_equal_c(source, task->execution_id.text)) {
    ff_job_delay(job, copy_steps(run, job, source) ? 1 : cli_now_ms() + RETRY_MS);
    return false;
  }
  cli_str(run_tag(task->tags, TAG_KEYS_OF), keys_of, sizeof keys_of);
  char *space = strchr(keys_of, ' ');
  if (!space || !cli_parse_number(space + 1, 0, UINT32_MAX, &generation)) return true;
  *space = '\0';
  concurrent_steps_inherit_keys(job, keys_of, (uint32_t)generation);
  return true;
}
