/*
 * Decides how an unchanged step that had not completed resumes in a new version of its file: see versions.h.
 *
 * Its new run copies the results of the `ff step` calls that had succeeded (copy_progress.c). That is right only if a
 * retry of the old run would continue after them, and the outcome of a wait can't be copied.
 */
#include "versions.h"

#include <inttypes.h>
#include <stdlib.h>

static int compare_order(const void *left, const void *right) {
  const struct saved_step *a = left;
  const struct saved_step *b = right;
  return (a->order > b->order) - (a->order < b->order);
}

static struct saved_step describe_saved(struct arena *arena, const struct ff_step *step) {
  return (struct saved_step){.name = arena_printf(arena, TEXT_FMT, TEXT_ARG(step->name)),
                             .key = arena_printf(arena, TEXT_FMT, TEXT_ARG(step->key)),
                             .order = step->saved,
                             .started_after = step->behind,
                             .is_done = step->state == FF_step_state_done,
                             .is_wait = step->signal.len || step->due_at};
}

enum ff_rc flow_read_saved_steps(struct ff_engine *engine, struct ff_str run_id,
                                 struct arena *arena, struct saved_steps *out,
                                 struct ff_error *error) {
  struct ff_list_steps_args args = FF_ARGS(list_steps);
  *out = (struct saved_steps){0};
  args.execution_id = run_id;
  args.limit = 1000;
  args.omit = ff_text("results");
  for (bool has_more = true; has_more;) {
    struct ff_list_steps_result page;
    enum ff_rc rc = ff_list_steps(engine, &args, &page, error);
    if (rc != FF_OK) return rc == FF_NOT_FOUND ? FF_OK : rc;
    struct saved_step *items = ARENA_ARRAY(arena, struct saved_step, out->count + page.steps.count);
    for (size_t i = 0; i < out->count; i++) items[i] = out->items[i];
    out->items = items;
    for (size_t i = 0; i < page.steps.count; i++) {
      struct saved_step step = describe_saved(arena, &page.steps.items[i]);
      args.after_name = step.name;
      args.after_key = step.key;
      if (step.order) items[out->count++] = step;
    }
    out->generation = page.generation;
    has_more = page.more;
    ff_clear(&page);
  }
  if (out->count) qsort(out->items, out->count, sizeof *out->items, compare_order);
  return FF_OK;
}

/* A step that started after a failure may be its cleanup or its fallback. Returns NULL if all can be kept. */
static const struct saved_step *find_obstacle(struct saved_steps saved) {
  uint64_t first_failure = UINT64_MAX;
  for (size_t i = 0; i < saved.count; i++) {
    const struct saved_step *step = &saved.items[i];
    if (step->is_done && (step->is_wait || step->started_after >= first_failure)) return step;
    if (!step->is_done && step->order < first_failure) first_failure = step->order;
  }
  return NULL;
}

static int reject_version(const struct run *run, const struct stored_step *earlier,
                          const struct saved_step *obstacle) {
  char name[256], inner[256];
  return cli_error(CLI_REFUSED,
                   "a new version of %s would repeat the saved steps of \"%s\", because \"%s\" %s. "
                   "If you edited the file, undo the edit and complete run %s first, with "
                   "--retry-failed if it has failed. To repeat those steps, change its command",
                   run->file.name, cli_line(earlier->name, name, sizeof name),
                   cli_line(obstacle->name, inner, sizeof inner),
                   obstacle->is_wait ? "is a wait that has finished" : "ran after a failed step",
                   earlier->id.text);
}

int flow_keep_progress(struct run *run, const struct stored_step *earlier, struct kept_work *out) {
  struct arena *arena = &run->file.arena;
  struct ff_str source = earlier->saved_in.len ? earlier->saved_in : ff_text(earlier->id.text);
  struct saved_steps saved;
  struct ff_error error = {0};
  if (!earlier->inputs_read_at) return CLI_OK;
  if (flow_read_saved_steps(run->cli->engine, source, arena, &saved, &error) != FF_OK)
    return cli_fail_about(run->cli, earlier->id.text, &error);
  const struct saved_step *obstacle = find_obstacle(saved);
  if (obstacle) return reject_version(run, earlier, obstacle);
  if (saved.count) out->saved_in = source;
  bool has_own_keys =
      !earlier->keys_of.len || (saved.generation && text_equal_c(source, earlier->id.text));
  out->keys_of = has_own_keys
                     ? arena_printf(arena, "%s %" PRIu32, earlier->id.text, saved.generation)
                     : earlier->keys_of;
  return CLI_OK;
}
