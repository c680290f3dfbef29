/*
 * ff workers: who is registered and live, and removing one that is not coming back.
 */
#include "cli/args.h"
#include "cli/operation.h"
#include "cli/output/out.h"
#include "cli/output/style.h"

#include <inttypes.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

enum { NAMESPACE, REASON };
static const struct cli_option options[] = {
    [NAMESPACE] = {"namespace", 0, "NAME",
                   "namespace to list, or namespace of the worker to remove"},
    [REASON] = {"reason", 0, "TEXT", "reason for the removal, recorded with the event"},
    {NULL, 0, NULL, NULL},
};

struct listing {
  struct cli *cli;
  struct cli_table table;
  struct cli_list list;
};

/* a, b, c */
static const char *words_line(struct ff_strs words, char *line, size_t size) {
  size_t len = 0;
  line[0] = '\0';
  for (size_t i = 0; i < words.count && len < size; i++) {
    char word[80];
    int n = snprintf(line + len, size - len, "%s%s", i ? ", " : "",
                     cli_line(words.items[i], word, sizeof(word)));
    len += n > 0 ? (size_t)n : 0;
  }
  return line;
}

/* One JSON object with the fields of the worker and of its details. */
static void add_json(struct cli_list *list, const struct ff_worker *w,
                     const struct ff_worker_detail *detail) {
  struct row {
    struct ff_worker worker;
    struct ff_worker_detail detail;
  } row = {*w, *detail};
  const struct ff_struct *own = cli_described("list_workers", "workers");
  const struct ff_struct *more = cli_described("list_workers", "details");
  struct ff_field fields[32];
  struct ff_struct both = {own->name, sizeof(row), 0, fields};
  for (uint32_t i = 0; i < own->field_count; i++) fields[both.field_count++] = own->fields[i];
  for (uint32_t i = 0; i < more->field_count; i++) {
    fields[both.field_count] = more->fields[i];
    fields[both.field_count++].offset += offsetof(struct row, detail);
  }
  cli_list_item(list, &both, &row);
}

static const char *number_or_null(uint32_t number, char out[16]) {
  snprintf(out, 16, "%" PRIu32, number);
  return number ? out : NULL;
}

static void add(struct listing *listing, const struct ff_worker *w,
                const struct ff_worker_detail *detail) {
  char host[272], name[300], sdk[272], slots[16], tasks[512];
  char instance[272], namespace_[272], lanes[512], capabilities[512], heard[32];
  if (listing->cli->format != CLI_TABLE) {
    add_json(&listing->list, w, detail);
    return;
  }
  cli_line(w->worker_instance_id, instance, sizeof(instance));
  snprintf(name, sizeof(name), "%s:%" PRIu32, cli_line(detail->host, host, sizeof(host)),
           detail->pid);
  const char *cells[] = {*host && detail->pid ? name : instance,
                         number_or_null(detail->slots, slots),
                         words_line(detail->tasks, tasks, sizeof(tasks)),
                         cli_time_text(w->last_heartbeat_ms, heard),
                         words_line(w->lanes, lanes, sizeof(lanes)),
                         instance,
                         cli_line(w->namespace_, namespace_, sizeof(namespace_)),
                         words_line(w->capabilities, capabilities, sizeof(capabilities)),
                         cli_line(detail->sdk, sdk, sizeof(sdk))};
  cli_table_add(&listing->table, cells);
}

static int list_pages(struct listing *listing, struct ff_str namespace_) {
  struct ff_error error = {0};
  struct ff_list_workers_args call = FF_ARGS(list_workers);
  char *after = NULL;
  int code = CLI_OK;
  call.namespace_ = namespace_;
  call.limit = 1000;
  do {
    struct ff_list_workers_result page;
    if (ff_list_workers(listing->cli->engine, &call, &page, &error) != FF_OK) {
      code = cli_fail(listing->cli, &error);
      break;
    }
    for (size_t i = 0; i < page.workers.count && i < page.details.count; i++)
      add(listing, &page.workers.items[i], &page.details.items[i]);
    free(after);
    after = page.cursor.len ? cli_copy(page.cursor.ptr, page.cursor.len) : NULL;
    call.after = ff_text(after);
    ff_clear(&page);
  } while (after);
  free(after);
  return code;
}

static int list_workers(struct cli *cli, const char *namespace_) {
  /* A terminal drops columns from the right, so the most useful ones come first. */
  static const char *const headings[] = {"WORKER",    "SLOTS",        "TASKS",
                                         "LAST SEEN", "QUEUES",       "INSTANCE",
                                         "NAMESPACE", "CAPABILITIES", "SDK"};
  struct listing listing = {.cli = cli};
  if (cli->format == CLI_TABLE) cli_table_init(&listing.table, headings, CLI_COUNT(headings));
  else cli_list_begin(&listing.list, cli);
  int code = list_pages(&listing, ff_text(namespace_));
  return cli_end_rows(cli, code, &listing.table, &listing.list, "registered workers");
}

static int mark_dead(struct cli *cli, const char *instance, const char *namespace_,
                     const char *reason) {
  struct ff_mark_worker_dead_args call = FF_ARGS(mark_worker_dead);
  call.worker_instance_id = ff_text(instance);
  call.namespace_ = ff_text(namespace_);
  call.reason = ff_text(reason);
  struct cli_reply reply = {"not registered", FF_outcome_marked,
                            "removed; its leases will expire as usual"};
  return cli_apply(cli, "mark_worker_dead", &call, instance, reply);
}

static int run_workers(struct cli *cli, int argc, char **argv) {
  const char *namespace_ = NULL, *reason = NULL;
  struct cli_args args;
  int option;
  cli_args_init(&args, cli, argc, argv);
  while ((option = cli_args_next(&args)) >= 0) {
    if (option == NAMESPACE) namespace_ = args.value;
    else reason = args.value;
  }
  if (option != CLI_ARGS_END) return cli_args_stop(option);
  if (args.word_count == 0) {
    if (reason) return cli_usage(cli, "--reason applies only to `ff workers dead INSTANCE`");
    int code = cli_open(cli, CLI_READ);
    return code == CLI_OK ? list_workers(cli, namespace_) : code;
  }
  if (cli->watch) return cli_usage(cli, "--watch works only when listing workers");
  if (strcmp(args.words[0], "dead") != 0)
    return cli_usage(cli, "workers expects either no arguments or `dead INSTANCE`, got '%s'",
                     args.words[0]);
  if (args.word_count != 2) return cli_usage(cli, "workers dead expects one worker instance ID");
  int code = cli_open(cli, CLI_WRITE);
  return code == CLI_OK ? mark_dead(cli, args.words[1], namespace_, reason) : code;
}

const struct cli_verb cli_verb_workers = {
    .name = "workers",
    .summary = "list live workers, or remove a dead worker",
    .usage = "workers [dead INSTANCE] [--namespace NAME] [--reason TEXT]",
    .examples = "ff workers\nff workers dead host7-4711 --reason 'disk failed'",
    .notes = "Lists the workers that have registered and are still sending heartbeats.\n"
             "SDK workers also show their host, process ID, SDK, slots and tasks.\n"
             "`ff run` does not register as a worker.\n"
             "\n"
             "Removing a worker does not revoke its leases. They expire as usual.",
    .options = options,
    .words = "dead",
    .run = run_workers,
    .watches = true,
};
