/*
 * ff value: prints the values that a run exposes.
 */
#include "cli/args.h"
#include "cli/output/out.h"
#include "watch.h"

#include <inttypes.h>

enum { POLL_MS = 20000 };

enum { WAIT };
static const struct cli_option options[] = {
    [WAIT] = {"wait", 'w', NULL, "wait until the value is set or the run finishes"},
    {NULL, 0, NULL, NULL},
};

static void print_table(struct ff_exposed_values values) {
  static const char *const headings[] = {"NAME", "UPDATED", "VALUE"};
  struct cli_table table;
  cli_table_init(&table, headings, 3);
  for (size_t i = 0; i < values.count; i++) {
    const struct ff_exposed_value *v = &values.items[i];
    char name[FF_STEP_NAME_MAX + 1], updated[32], value[200];
    const char *cells[] = {cli_line(v->name, name, sizeof name),
                           cli_time_text(v->updated_at, updated),
                           cli_line(v->value, value, sizeof value)};
    cli_table_add(&table, cells);
  }
  cli_table_print(&table, stdout);
}

static void print_json(struct ff_exposed_values values, bool as_array) {
  if (as_array) putchar('[');
  for (size_t i = 0; i < values.count; i++) {
    const struct ff_exposed_value *v = &values.items[i];
    printf("%s{\"name\":", as_array && i ? "," : "");
    cli_json_text(stdout, v->name.ptr, v->name.len);
    printf(",\"updated_at\":%" PRId64 ",\"value\":", v->updated_at);
    cli_json_on_one_line(stdout, v->value);
    puts("}");
  }
  if (as_array) puts("]");
}

static int print_values(const struct cli *cli, const char *name, struct ff_exposed_values values) {
  if (name && !values.count)
    return cli_error(CLI_MISSING, "the run has not exposed a value named '%s'", name);
  if (name) {
    cli_json_on_one_line(stdout, values.items[0].value);
    putchar('\n');
  } else if (cli->format == CLI_TABLE) {
    print_table(values);
  } else {
    print_json(values, cli->format == CLI_JSON);
  }
  return CLI_OK;
}

static int read_and_print(struct cli *cli, const char *id, const char *name, bool waits) {
  int64_t until = cli->timeout_ms < 0 ? INT64_MAX : cli_monotonic_ms() + cli->timeout_ms;
  for (;;) {
    struct ff_read_values_args args = FF_ARGS(read_values);
    struct ff_read_values_result found;
    struct ff_error error = {0};
    int64_t left_ms = until - cli_monotonic_ms();
    args.execution_id = ff_text(id);
    args.name = ff_text(name);
    if (waits && left_ms > 0) args.max_wait_ms = left_ms < POLL_MS ? (uint64_t)left_ms : POLL_MS;
    if (ff_read_values(cli->engine, &args, &found, &error) != FF_OK) {
      if (waits && cli_outlast(cli, until, &error)) continue;
      return cli_fail_about(cli, id, &error);
    }
    bool is_over = !waits || found.values.count || found.finished;
    int code = is_over ? print_values(cli, name, found.values) : CLI_OK;
    ff_clear(&found);
    if (is_over) return code;
    if (left_ms <= 0)
      return cli_error(CLI_UNREACHABLE, "timeout: %s has not exposed the value", id);
  }
}

static int run_value(struct cli *cli, int argc, char **argv) {
  struct cli_args args;
  bool waits = false;
  int option;
  cli_args_init(&args, cli, argc, argv);
  while ((option = cli_args_next(&args)) >= 0) waits = true;
  if (option != CLI_ARGS_END) return cli_args_stop(option);
  if (args.word_count != 1 && args.word_count != 2)
    return cli_usage(cli, "value expects a run ID or key, and optionally the name of a value");
  const char *id = args.words[0];
  int code = cli_open_execution(cli, waits ? CLI_WATCH : CLI_READ, &id);
  if (code != CLI_OK) return code;
  return read_and_print(cli, id, args.word_count == 2 ? args.words[1] : NULL, waits);
}

const struct cli_verb cli_verb_value = {
    .name = "value",
    .summary = "print the values that a run exposes",
    .usage = "value RUN [NAME] [--wait]",
    .examples =
        "ff value RUN\n"
        "ff value RUN total --wait --timeout 30s",
    .notes =
        "A task sets a value with task.expose. With NAME, ff prints that value as JSON,\n"
        "and exits with 3 if it is not set. Without NAME, it lists all values.",
    .options = options,
    .run = run_value,
};
