/*
 * ff stream: prints the events of a run, one JSON object per line.
 */
#include "cli/args.h"
#include "cli/output/out.h"
#include "watch.h"

#include <inttypes.h>

enum { SLICE_MS = 1000 };

enum { AFTER, FOLLOW };
static const struct cli_option options[] = {
    [AFTER] = {"after", 0, "ID", "print only the events after this event ID"},
    [FOLLOW] = {"follow", 'f', NULL, "keep printing until the run finishes"},
    {NULL, 0, NULL, NULL},
};

struct reader {
  struct cli *cli;
  const char *execution_id;
  uint64_t after;
  char digest[32]; /* of that event, or empty */
  bool follow;
  int64_t until; /* monotonic ms */
  size_t printed;
};

static void print_text(const char *name, struct ff_str text) {
  if (!text.len) return;
  printf(",\"%s\":", name);
  cli_json_text(stdout, text.ptr, text.len);
}

static void print_event(struct reader *r, const struct ff_stream_event *event) {
  bool in_array = r->cli->format == CLI_JSON;
  printf("%s{\"id\":%" PRIu64, in_array && r->printed ? "," : "", event->id);
  print_text("step", event->step);
  print_text("key", event->key);
  if (event->discard_from) printf(",\"reset\":true,\"discard_from\":%" PRIu64, event->discard_from);
  if (event->value.len) {
    fputs(",\"value\":", stdout);
    cli_json_on_one_line(stdout, event->value);
  }
  puts("}");
  r->printed++;
  r->after = event->id;
}

static int print_events(struct reader *r) {
  for (;;) {
    struct ff_error error = {0};
    struct ff_read_run_stream_args args = FF_ARGS(read_run_stream);
    struct ff_read_run_stream_result page;
    int64_t left_ms = r->until - cli_monotonic_ms();
    args.execution_id = ff_text(r->execution_id);
    args.after = r->after;
    args.verify = r->follow;
    if (r->follow && r->digest[0]) args.digest = ff_text(r->digest);
    if (r->follow && left_ms > 0)
      args.max_wait_ms = left_ms < SLICE_MS ? (uint64_t)left_ms : SLICE_MS;
    if (ff_read_run_stream(r->cli->engine, &args, &page, &error) != FF_OK) {
      if (r->follow && cli_outlast(r->cli, r->until, &error)) continue;
      return cli_fail_about(r->cli, r->execution_id, &error);
    }
    for (size_t i = 0; i < page.events.count; i++) print_event(r, &page.events.items[i]);
    if (page.digests.count)
      (void)cli_line(page.digests.items[page.digests.count - 1], r->digest, sizeof r->digest);
    if (page.truncated)
      cli_note(r->cli,
               "ff: note: events are missing, because a failover lost them or the stream reached "
               "its size limit");
    bool ended = page.ended, empty = !page.events.count;
    bool completed = page.status == FF_run_status_completed;
    ff_clear(&page);
    if (fflush(stdout) != 0 || (!r->follow && (ended || empty))) return CLI_OK;
    if (ended) return completed ? CLI_OK : CLI_NOT_COMPLETED;
    if (r->follow && left_ms <= 0)
      return cli_error(CLI_UNREACHABLE, "timeout: %s has not finished", r->execution_id);
  }
}

static int run_stream(struct cli *cli, int argc, char **argv) {
  struct reader r = {.cli = cli, .until = INT64_MAX};
  struct cli_args args;
  int option;
  int64_t after = 0;
  cli_args_init(&args, cli, argc, argv);
  while ((option = cli_args_next(&args)) >= 0) {
    if (option == FOLLOW) r.follow = true;
    if (option == AFTER && !cli_parse_number(args.value, 0, INT64_MAX, &after))
      return cli_usage(cli, "--after expects an event ID such as 12, got '%s'", args.value);
  }
  if (option != CLI_ARGS_END) return cli_args_stop(option);
  if (args.word_count != 1) return cli_usage(cli, "stream expects one run ID or key");
  if (cli->timeout_ms >= 0) r.until = cli_monotonic_ms() + cli->timeout_ms;
  r.after = (uint64_t)after;
  r.execution_id = args.words[0];
  int code = cli_open_execution(cli, r.follow ? CLI_WATCH : CLI_READ, &r.execution_id);
  if (code != CLI_OK) return code;
  if (cli->format == CLI_JSON) putchar('[');
  code = print_events(&r);
  if (cli->format == CLI_JSON) puts("]");
  return code;
}

const struct cli_verb cli_verb_stream = {
    .name = "stream",
    .summary = "print or follow the events that a run has emitted",
    .usage = "stream RUN [--follow] [--after ID]",
    .examples =
        "ff stream RUN\n"
        "ff stream RUN --follow --timeout 10m",
    .notes =
        "Each line is a JSON object with the event's id, step, key and value. An event\n"
        "with \"reset\":true means that a step is running again. Discard the events of\n"
        "that step and key whose id is at least discard_from.\n"
        "\n"
        "--follow continues until the run finishes. It then exits with 0 if the run\n"
        "completed, and with 6 otherwise. To read a run's logs, use `ff tail`.",
    .options = options,
    .run = run_stream,
};
