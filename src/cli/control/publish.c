/*
 * ff publish: publishes an event, which starts, wakes or cancels runs.
 */
#include "base/json/json.h"
#include "cli/args.h"
#include "cli/operation.h"
#include "cli/output/out.h"

#include <stdlib.h>
#include <string.h>

enum { SUBJECT, KEY };
static const struct cli_option options[] = {
    [SUBJECT] = {"subject", 0, "SUBJECT", "what the event is about, such as a user's ID"},
    [KEY] = {"key", 0, "KEY", "idempotency key; a repeat prints the first event's ID"},
    {NULL, 0, NULL, NULL},
};

static void warn_about_invalid_json(const char *value, size_t size) {
  struct arena arena = {0};
  struct json_error problem;
  const struct json *root = NULL;
  char first = value[strspn(value, " \t\r\n")];
  if ((first == '{' || first == '[') &&
      !json_parse_last_wins(text_of(value, size), &arena, &root, &problem))
    cli_error(CLI_OK,
              "warning: the value is not valid JSON (%s at byte %zu), so receivers will not get an "
              "object or array",
              problem.message, problem.offset + 1);
  arena_fini(&arena);
}

static int publish(struct cli *cli, const struct ff_publish_event_args *call) {
  struct ff_publish_event_result published;
  struct ff_error error = {0};
  int code = cli_open(cli, CLI_WRITE);
  if (code != CLI_OK) return code;
  if (ff_publish_event(cli->engine, call, &published, &error) != FF_OK)
    return cli_fail(cli, &error);
  if (cli->format == CLI_TABLE) puts(published.event.text);
  else cli_print_json("publish_event", &published);
  ff_clear(&published);
  return CLI_OK;
}

static int run_publish(struct cli *cli, int argc, char **argv) {
  struct ff_publish_event_args call = FF_ARGS(publish_event);
  struct cli_args args;
  char *value = NULL;
  int option = 0;
  int code = CLI_OK;
  cli_args_init(&args, cli, argc, argv);
  while ((option = cli_args_next(&args)) >= 0) {
    if (option == SUBJECT) call.subject = ff_text(args.value);
    else call.key = ff_text(args.value);
  }
  if (option != CLI_ARGS_END) return cli_args_stop(option);
  if (args.word_count != 1 && args.word_count != 2)
    return cli_usage(cli, "publish expects an event name, and optionally a value");
  if (args.word_count == 2)
    code = cli_read_value(cli, "the value", args.words[1], &value, &call.value.len);
  if (code == CLI_OK && value) warn_about_invalid_json(value, call.value.len);
  call.name = ff_text(args.words[0]);
  call.value.ptr = value;
  if (code == CLI_OK) code = publish(cli, &call);
  free(value);
  return code;
}

const struct cli_verb cli_verb_publish = {
    .name = "publish",
    .summary = "publish an event that starts, wakes or cancels runs",
    .usage = "publish NAME [JSON|@FILE|-] [OPTIONS]",
    .examples =
        "ff publish user.created '{\"plan\": \"pro\"}' --subject user-7\n"
        "ff publish user.deleted --subject user-7 --key delivery-41",
    .notes =
        "Prints the event's ID once it is stored, even if it has no receivers. A task\n"
        "subscribes with its options `on` and `cancel_on`, and a run waits for an event\n"
        "with task.listen.\n"
        "\n"
        "A value that is not JSON is published as a string, with a warning if it starts\n"
        "with { or [. JSON can be UTF-8, or UTF-16 with a byte order mark.\n"
        "\n"
        "To send a value to one specific run, use `ff send`.",
    .options = options,
    .run = run_publish,
};
