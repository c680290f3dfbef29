/*
 * See run_details.h.
 */
#include "run_details.h"

#include "out.h"

#include <string.h>

#define DETAIL(name, type, words) \
  (struct ff_field) { #name, FF_FIELD_##type, offsetof(struct cli_run, details.name), words, NULL }

const struct ff_struct *cli_run_description(void) {
  static struct ff_field fields[64];
  static struct ff_struct description = {"cli_run", sizeof(struct cli_run), 0, fields};
  if (description.field_count) return &description;
  const struct ff_struct *execution = cli_described("describe_execution", "execution");
  uint32_t count = execution->field_count;
  memcpy(fields, execution->fields, count * sizeof *fields);
  fields[count++] = DETAIL(status, WORD, FF_WORD_run_status);
  fields[count++] = DETAIL(key, TEXT, -1);
  fields[count++] = DETAIL(parent, ID, -1);
  fields[count++] = DETAIL(dismissed, WORD, FF_WORD_dismissal);
  description.field_count = count;
  return &description;
}

enum ff_rc cli_describe_run(struct cli *cli, const char *id, bool whole,
                            struct ff_describe_run_result *run, struct ff_error *error) {
  struct ff_describe_run_args args = FF_ARGS(describe_run);
  args.execution_id = ff_text(id);
  args.with_input = args.with_result = args.with_ancestors = whole;
  return ff_describe_run(cli->engine, &args, run, error);
}

/* Errors name the option that the user typed. */
static void name_option(struct ff_error *error) {
  static const char *const names[][2] = {
      {"on_conflict", "--on-conflict"}, {"unique_until", "--unique-until"},
      {"unique_ms", "--unique-until"},  {"debounce_ms", "--debounce"},
      {"signal_key", "--signal-key"},   {"debounce_max_ms", "--max-wait"}};
  for (size_t i = 0; i < CLI_COUNT(names); i++)
    if (strcmp(error->field, names[i][0]) == 0)
      snprintf(error->field, sizeof error->field, "%s", names[i][1]);
}

enum ff_rc cli_submit_with_options(struct cli *cli, struct ff_submit_args *args,
                                   struct ff_submit_result *result, struct ff_error *error) {
  args->with_status = true;
  enum ff_rc rc = ff_submit(cli->engine, args, result, error);
  if (rc != FF_OK) name_option(error);
  return rc;
}
