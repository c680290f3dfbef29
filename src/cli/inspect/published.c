/*
 * ff published: lists published events, or shows one event with its causes and receivers.
 */
#include "cli/args.h"
#include "cli/operation.h"
#include "cli/output/run_view.h"
#include "cli/output/style.h"

enum { PAGE_MAX = 1000, TEXT_BYTES = 260, VALUE_BYTES = 1024 };

enum { NAME, SUBJECT, LIMIT };
static const struct cli_option options[] = {
    [NAME] = {"name", 0, "NAME", "list only events with this name"},
    [SUBJECT] = {"subject", 0, "SUBJECT", "list only events with this subject"},
    [LIMIT] = {"limit", 'n', "N", "show at most N events or runs (default on a terminal: 50)"},
    {NULL, 0, NULL, NULL},
};

/* A narrow terminal drops columns from the right. */
static void begin_events(struct cli_table *table, const char *heading) {
  const char *headings[] = {heading, "NAME", "LOOP", "SUBJECT", "PUBLISHER", "PUBLISHED"};
  cli_table_init(table, headings, CLI_COUNT(headings));
}

static void add_event(struct cli_table *table, const struct ff_published_event *event) {
  char name[TEXT_BYTES];
  char subject[TEXT_BYTES];
  char task[TEXT_BYTES];
  char published[32];
  const char *cells[] = {event->id.text,
                         cli_line(event->name, name, sizeof name),
                         event->loop ? "yes" : "no",
                         cli_line(event->subject, subject, sizeof subject),
                         cli_line(event->cause_task, task, sizeof task),
                         cli_time_text(event->published_at, published)};
  cli_table_add(table, cells);
}

static int list_events(struct cli *cli, struct ff_list_published_events_args *call, int64_t limit) {
  struct cli_pager pager = {cli, "list_published_events", "events", call};
  const struct ff_struct *description = cli_described(pager.operation, pager.field);
  const struct ff_published_event *event;
  if (cli->format == CLI_TABLE) begin_events(&pager.table, "EVENT");
  else cli_list_begin(&pager.list, cli);
  for (int64_t left = limit; (event = cli_pager_next(&pager)) && left; left--)
    if (cli->format == CLI_TABLE) add_event(&pager.table, event);
    else cli_list_item(&pager.list, description, event);
  int code = cli_listing_end(&pager, "published events");
  if (event) cli_partial(cli, limit != CLI_LIMIT, "ff: note: there are more events; use --limit N");
  return code;
}

static void print_receivers(struct ff_event_receivers receivers) {
  static const char *const headings[] = {"RUN", "EFFECT", "TASK"};
  struct cli_table table;
  cli_table_init(&table, headings, CLI_COUNT(headings));
  for (size_t i = 0; i < receivers.count; i++) {
    const struct ff_event_receiver *receiver = &receivers.items[i];
    char effect[32];
    char task[TEXT_BYTES];
    const char *cells[] = {receiver->run.text[0] ? receiver->run.text : NULL,
                           cli_line(receiver->effect, effect, sizeof effect),
                           cli_line(receiver->task, task, sizeof task)};
    cli_table_add(&table, cells);
  }
  cli_table_print(&table, stdout);
}

static void print_event(const struct ff_describe_published_event_result *found) {
  const struct ff_published_event *event = &found->event;
  char text[VALUE_BYTES];
  cli_show(stdout, "event", event->id.text);
  cli_show(stdout, "name", cli_line(event->name, text, sizeof text));
  cli_show(stdout, "subject", cli_line(event->subject, text, sizeof text));
  cli_show(stdout, "key", cli_line(event->key, text, sizeof text));
  if (found->value.len < sizeof text)
    cli_line(text_of(found->value.ptr, found->value.len), text, sizeof text);
  else snprintf(text, sizeof text, "%zu bytes; use -o json to read them", found->value.len);
  cli_show(stdout, "value", text);
  cli_show_time("published", event->published_at);
  cli_show(stdout, "publisher", cli_line(event->cause_task, text, sizeof text));
  cli_show(stdout, "publisher's run", event->cause_run.text);
  cli_show(stdout, "loop", event->loop ? "yes" : "no");
  cli_show(stdout, "delivered", event->delivered ? "yes" : "not yet");
  if (found->receivers.count) {
    putchar('\n');
    print_receivers(found->receivers);
  } else {
    cli_show(stdout, "receivers", "none");
  }
  if (!found->chain.count) return;
  putchar('\n');
  struct cli_table causes;
  begin_events(&causes, "CAUSE");
  for (size_t i = 0; i < found->chain.count; i++) add_event(&causes, &found->chain.items[i]);
  cli_table_print(&causes, stdout);
}

static int show_event(struct cli *cli, const char *id, uint32_t limit) {
  struct ff_describe_published_event_args call = FF_ARGS(describe_published_event);
  struct ff_describe_published_event_result found;
  struct ff_error error = {0};
  call.event = ff_text(id);
  call.limit = limit;
  if (ff_describe_published_event(cli->engine, &call, &found, &error) != FF_OK)
    return cli_fail_about(cli, id, &error);
  if (cli->format == CLI_TABLE) print_event(&found);
  else cli_print_json("describe_published_event", &found);
  if (found.next_cursor.len)
    cli_partial(cli, false, "ff: note: there are more runs; use %s",
                limit < PAGE_MAX ? "--limit N" : "GET /v1/published/{event} to page through them");
  ff_clear(&found);
  return CLI_OK;
}

static int run_published(struct cli *cli, int argc, char **argv) {
  struct ff_list_published_events_args call = FF_ARGS(list_published_events);
  struct cli_args args;
  int64_t limit = cli_default_limit(cli);
  int option = 0;
  cli_args_init(&args, cli, argc, argv);
  while ((option = cli_args_next(&args)) >= 0) {
    if (option == NAME) call.name = ff_text(args.value);
    else if (option == SUBJECT) call.subject = ff_text(args.value);
    else if (!cli_parse_number(args.value, 1, INT64_MAX, &limit))
      return cli_usage(cli, "--limit expects a number from 1, got '%s'", args.value);
  }
  if (option != CLI_ARGS_END) return cli_args_stop(option);
  if (args.word_count > (call.name.ptr || call.subject.ptr ? 0 : 1))
    return cli_usage(cli, "published expects either one event ID, or --name and --subject");
  if (args.word_count && !cli_is_id(args.words[0]))
    return cli_usage(cli, "'%s' is not an event ID; to list events by name, use --name",
                     args.words[0]);
  call.limit = limit < PAGE_MAX ? (uint32_t)limit : PAGE_MAX;
  int code = cli_open(cli, CLI_READ);
  if (code != CLI_OK) return code;
  if (args.word_count) return show_event(cli, args.words[0], call.limit);
  return list_events(cli, &call, limit);
}

const struct cli_verb cli_verb_published = {
    .name = "published",
    .summary = "list published events, or show an event's causes and runs",
    .usage = "published [EVENT] [OPTIONS]",
    .examples =
        "ff published\n"
        "ff published --name user.created --subject user-7",
    .notes =
        "Lists events, newest first. LOOP marks an event whose name already occurs among\n"
        "its causes, and PUBLISHER is the task that published it. To stop a loop, pause\n"
        "that task with `ff tasks pause`.\n"
        "\n"
        "With an event's ID, ff shows the runs that the event started, woke and\n"
        "cancelled, and up to 16 events that led to it, nearest first.",
    .options = options,
    .run = run_published,
};
