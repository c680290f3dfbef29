/*
 * See retry_advice.h. The advice comes from a preview of the retry, so it follows the engine's rules.
 */
#include "retry_advice.h"

#include "cli/output/style.h"

#include <inttypes.h>
#include <string.h>

enum { WORD_MAX = 4 * FF_STEP_KEY_MAX + 8 }; /* a quoted name or key */
enum { STEPS_EXAMINED = 1000 };

struct command {
  char id[WORD_MAX];
  const char *option, *url;
};

static void print_command(const struct command *command, const char *when, const char *options) {
  printf("  %s: ff retry %s %s%s%s\n", when, command->id, options, command->option, command->url);
}

static void print_from(const struct command *command, const char *when, struct ff_str name,
                       struct ff_str key) {
  char text[FF_STEP_KEY_MAX + 1], name_word[WORD_MAX], key_word[WORD_MAX], options[3 * WORD_MAX];
  cli_str(name, text, sizeof text);
  cli_quoted(text, name_word, sizeof name_word);
  cli_str(key, text, sizeof text);
  snprintf(options, sizeof options, "--from %s%s%s", name_word, key.len ? " --from-key " : "",
           key.len ? cli_quoted(text, key_word, sizeof key_word) : "");
  print_command(command, when, options);
}

/* The step that failed the run is the first failure that the script didn't handle. */
static void print_from_cause(const struct run *run, const struct run_line *line,
                             const struct command *command) {
  struct ff_list_steps_args args = FF_ARGS(list_steps);
  struct ff_list_steps_result found;
  const struct ff_step *cause = NULL;
  char details[64];
  args.execution_id = ff_text(line->id.text);
  args.omit = ff_text("results");
  args.limit = STEPS_EXAMINED;
  if (ff_list_steps(run->cli->engine, &args, &found, NULL) != FF_OK) return;
  for (size_t i = 0; i < found.details.count && !found.more; i++) {
    const struct ff_step *step = &found.steps.items[i];
    cli_str(found.details.items[i].error_details, details, sizeof details);
    if (step->state == FF_step_state_failed && strstr(details, "\"fails_run\"") &&
        (!cause || step->saved < cause->saved))
      cause = step;
  }
  if (cause) print_from(command, "if nothing was undone", cause->name, cause->key);
  ff_clear(&found);
}

/* A run that was asked to cancel may have cleaned up. */
static void print_forced(const struct command *command,
                         const struct ff_preview_retry_result *plan) {
  bool may_be_undone = false;
  for (size_t i = 0; i < plan->warnings.count; i++)
    may_be_undone |= text_equal_c(plan->warnings.items[i].code, "retried_after_request");
  bool needs_fresh = plan->runs.count && text_equal_c(plan->runs.items->action, "restart");
  if (may_be_undone) print_command(command, "if earlier steps were undone", "--force --fresh");
  print_command(command, may_be_undone ? "if nothing was undone" : "to retry it anyway",
                needs_fresh ? "--force --fresh" : "--force");
}

static void print_choices(const struct run *run, const struct run_line *line,
                          const struct command *command,
                          const struct ff_preview_retry_result *plan) {
  char text[512];
  if (line->job->step) printf("%s: ", cli_line(line->job->name, text, sizeof text));
  else printf("line %" PRIu32 ": ", line->job->line);
  if (!text_equal_c(plan->reason, "needs_option")) {
    puts(cli_line(plan->message, text, sizeof text));
    print_forced(command, plan);
  } else if (plan->from_step.len) {
    printf("the script continued after step \"%s\" failed\n",
           cli_line(plan->from_step, text, sizeof text));
    print_command(command, "if a fallback replaced that step", "--keep");
    print_command(command, "if earlier steps were undone", "--fresh");
    print_from(command, "to repeat that step and all later steps", plan->from_step, plan->from_key);
  } else {
    puts(cli_line(plan->message, text, sizeof text));
    print_command(command, "if earlier steps were undone", "--fresh");
    print_from_cause(run, line, command);
  }
}

/* Returns false if the line needs no advice, or if its retry can't be previewed. */
static bool advise_line(const struct run *run, const struct run_line *line,
                        struct command *command) {
  struct ff_preview_retry_args args = FF_ARGS(preview_retry);
  struct ff_preview_retry_result plan;
  char shown[FF_ID_MAX];
  args.execution_id = ff_text(line->id.text);
  args.reject_unwanted = true;
  if (ff_preview_retry(run->cli->engine, &args, &plan, NULL) != FF_OK) return false;
  bool is_rejected = text_equal_c(plan.retry_outcome, "reject");
  cli_quoted(cli_id(line->id.text, shown), command->id, sizeof command->id);
  if (is_rejected) print_choices(run, line, command, &plan);
  ff_clear(&plan);
  return is_rejected;
}

struct retry_advice run_advise_retries(const struct run *run, size_t limit, const char *option,
                                       const char *url) {
  struct command command = {.option = option, .url = url};
  size_t failed = 0, advised = 0;
  for (size_t i = 0; i < run->file.job_count; i++)
    if (run->lines[i].state == RUN_FAILED && failed++ < limit)
      advised += advise_line(run, &run->lines[i], &command);
  return (struct retry_advice){advised > 0, !advised || advised < failed};
}
