/*
 * ff erase: permanently deletes runs, or the published events of a subject.
 */
#include "cli/args.h"
#include "cli/inspect/select.h"
#include "cli/operation.h"
#include "cli/output/style.h"

#include <stdlib.h>

enum { TAG, SUBJECT, DRY_RUN };
static const struct cli_option options[] = {
    [TAG] = {"tag", 't', "KEY=VALUE", "erase every run with this tag"},
    [SUBJECT] = {"subject", 0, "SUBJECT", "erase the published events with this subject"},
    [DRY_RUN] = {"dry-run", 0, NULL, "list what would be erased, and change nothing"},
    {NULL, 0, NULL, NULL},
};

struct id_list {
  struct ff_id *items;
  size_t count, capacity;
};

static const char *plural(size_t count) { return count == 1 ? "" : "s"; }

static void print_erased(const struct cli *cli, size_t count, const char *noun) {
  if (cli->format == CLI_TABLE) printf("erased %zu %s%s\n", count, noun, plural(count));
  else printf("{\"erased\":%zu}\n", count);
}

static void print_selected(const struct cli *cli, struct id_list ids, const char *noun) {
  if (cli->format != CLI_TABLE) fputs("{\"selected\":[", stdout);
  for (size_t i = 0; i < ids.count; i++) {
    if (cli->format == CLI_TABLE) puts(cli_plain_ids(ids.items[i].text));
    else printf("%s\"%s\"", i ? "," : "", ids.items[i].text);
  }
  if (cli->format != CLI_TABLE) puts("]}");
  fflush(stdout);
  cli_note(cli, "ff: dry run: %zu %s%s selected, and nothing was changed", ids.count, noun,
           plural(ids.count));
}

static void add_id(struct id_list *ids, struct ff_str id) {
  if (ids->count == ids->capacity) {
    ids->capacity = 2 * ids->capacity + 16;
    ids->items = heap_realloc(ids->items, ids->capacity * sizeof *ids->items);
  }
  cli_str(id, ids->items[ids->count++].text, FF_ID_MAX);
}

/* ---- selecting runs ---- */

static bool add_run(void *ids, const struct ff_execution *run) {
  add_id(ids, ff_text(run->execution_id.text));
  return true;
}

static int add_orphans(struct cli *cli, const struct ff_query_executions_args *filter,
                       struct id_list *ids) {
  struct ff_find_orphaned_runs_args args = {FF_SIZES(find_orphaned_runs), filter->tag_key,
                                            filter->tag_value, filter->namespace_};
  struct ff_find_orphaned_runs_result found;
  struct ff_error error = {0};
  if (ff_find_orphaned_runs(cli->engine, &args, &found, &error) != FF_OK)
    return cli_fail(cli, &error);
  size_t tagged = ids->count;
  for (size_t i = 0; i < found.execution_ids.count; i++) {
    struct ff_str id = found.execution_ids.items[i];
    size_t at = 0;
    while (at < tagged && !text_equal_c(id, ids->items[at].text)) at++;
    if (at == tagged) add_id(ids, id);
  }
  ff_clear(&found);
  return CLI_OK;
}

static int select_by_tag(struct cli *cli, const char *tag, struct id_list *ids) {
  struct cli_selection selection = {.args = FF_ARGS(query_executions)};
  const char *equals = strchr(tag, '=');
  /* An unset variable in a script must not select every run that has the key. */
  if (!equals || equals == tag || !equals[1])
    return cli_usage(cli, "--tag expects KEY=VALUE, got '%s'", tag);
  selection.args.tag_key = text_of(tag, (size_t)(equals - tag));
  selection.args.tag_value = ff_text(equals + 1);
  int code = cli_open(cli, CLI_WRITE);
  if (code == CLI_OK) code = cli_select(cli, &selection, INT64_MAX, add_run, ids, NULL);
  return code == CLI_OK ? add_orphans(cli, &selection.args, ids) : code;
}

/* The start of an ID is not accepted. Otherwise erasing the key `17` twice would select an
 * unrelated run the second time. */
static int select_by_name(struct cli *cli, const char *name, struct id_list *ids) {
  struct ff_id found;
  struct ff_error error = {0};
  int code = cli_open_of(cli, CLI_WRITE, name);
  if (code != CLI_OK) return code;
  if (cli_resolve_run(cli->engine, cli->namespace_, name, true, &found, &error) == FF_OK) {
    add_id(ids, ff_text(found.text));
    return CLI_OK;
  }
  code = cli_fail(cli, &error);
  return error.code == FF_CODE_invalid_input ? CLI_USAGE : code;
}

/* ---- erasing ---- */

struct counts {
  size_t erased, unfinished;
};

/* The error names the unfinished run, which can be a relative of the selected run. */
static void report_unfinished(struct ff_id selected, const struct ff_error *error) {
  const char *id = cli_plain_ids(selected.text);
  if (strstr(error->detail, id)) (void)cli_error(CLI_REFUSED, "%s", error->detail);
  else (void)cli_error(CLI_REFUSED, "%s: %s", id, error->detail);
}

static int summarize_unfinished(size_t unfinished, size_t selected, const char *tag) {
  char quoted[1024];
  if (!tag) return CLI_REFUSED;
  return cli_error(CLI_REFUSED,
                   "%zu of %zu selected run%s %s unfinished, or part of an unfinished run or flow, "
                   "so none can be erased. Wait or run `ff cancel --tag %s`, and then try again",
                   unfinished, selected, plural(selected), unfinished == 1 ? "is" : "are",
                   cli_quoted(tag, quoted, sizeof quoted));
}

/* Reports and counts every run that is in the way, and stops at any other error. */
static int mark_runs(struct cli *cli, struct id_list ids, bool dry_run, bool defer,
                     struct counts *counts) {
  *counts = (struct counts){0};
  for (size_t i = 0; i < ids.count; i++) {
    struct ff_erase_run_args args = {FF_SIZES(erase_run), ff_text(ids.items[i].text), dry_run,
                                     defer};
    struct ff_erase_run_result result;
    struct ff_error error = {0};
    if (ff_erase_run(cli->engine, &args, &result, &error) == FF_OK) {
      counts->erased += result.erased;
    } else if (error.code == FF_CODE_execution_not_terminal) {
      report_unfinished(ids.items[i], &error);
      counts->unfinished++;
    } else {
      return cli_fail(cli, &error);
    }
    ff_clear(&result);
  }
  return CLI_OK;
}

static int erase_runs(struct cli *cli, struct id_list ids, const char *tag, bool dry_run) {
  struct ff_finish_erasures_args finish = FF_ARGS(finish_erasures);
  struct ff_error error = {0};
  struct counts counts;
  int code = mark_runs(cli, ids, true, true, &counts);
  if (code != CLI_OK) return code;
  if (dry_run) print_selected(cli, ids, "run");
  if (counts.unfinished) return summarize_unfinished(counts.unfinished, ids.count, tag);
  if (dry_run) return CLI_OK;
  if (tag && ids.count)
    code = cli_confirm(cli, "permanently erase %zu run%s with the tag %s, and any descendants",
                       ids.count, plural(ids.count), tag);
  if (code != CLI_OK) return code;
  /* The runs of a tag are finished together, so that a SQLite file is read only once. */
  code = mark_runs(cli, ids, false, tag != NULL, &counts);
  if (code == CLI_OK && counts.unfinished) code = CLI_REFUSED;
  if (!tag && code != CLI_OK) return code;
  if (tag && ff_finish_erasures(cli->engine, &finish, NULL, &error) != FF_OK)
    return cli_fail(cli, &error);
  print_erased(cli, counts.erased, "run");
  return code;
}

static int list_events(struct cli *cli, const char *subject, struct id_list *ids) {
  struct ff_list_published_events_args args = FF_ARGS(list_published_events);
  struct cli_pager pager = {
      .cli = cli, .operation = "list_published_events", .field = "events", .args = &args};
  args.subject = ff_text(subject);
  for (const struct ff_published_event *event; (event = cli_pager_next(&pager));)
    add_id(ids, ff_text(event->id.text));
  int code = cli_pager_end(&pager);
  if (code == CLI_OK) print_selected(cli, *ids, "event");
  return code;
}

static int erase_events(struct cli *cli, const char *subject) {
  struct ff_erase_subject_args args = {FF_SIZES(erase_subject), ff_text(subject)};
  struct ff_erase_subject_result result;
  struct ff_error error = {0};
  if (ff_erase_subject(cli->engine, &args, &result, &error) != FF_OK) return cli_fail(cli, &error);
  print_erased(cli, result.erased, "event");
  ff_clear(&result);
  return CLI_OK;
}

static int run_erase(struct cli *cli, int argc, char **argv) {
  const char *given[DRY_RUN] = {NULL};
  struct id_list ids = {0};
  struct cli_args args;
  bool dry_run = false;
  int selectors = 0;
  int option = 0;
  cli_args_init(&args, cli, argc, argv);
  while ((option = cli_args_next(&args)) >= 0) {
    dry_run |= option == DRY_RUN;
    if (option == DRY_RUN) continue;
    if (!*args.value) return cli_usage(cli, "--%s must not be empty", options[option].name);
    given[option] = args.value;
    selectors++;
  }
  if (option != CLI_ARGS_END) return cli_args_stop(option);
  if (selectors + args.word_count != 1)
    return cli_usage(cli, "erase expects one run, one --tag or one --subject");
  int code = CLI_OK;
  if (given[SUBJECT]) {
    code = cli_open(cli, CLI_WRITE);
    if (code == CLI_OK)
      code = dry_run ? list_events(cli, given[SUBJECT], &ids) : erase_events(cli, given[SUBJECT]);
  } else {
    code = given[TAG] ? select_by_tag(cli, given[TAG], &ids)
                      : select_by_name(cli, args.words[0], &ids);
    if (code == CLI_OK) code = erase_runs(cli, ids, given[TAG], dry_run);
  }
  free(ids.items);
  return code;
}

const struct cli_verb cli_verb_erase = {
    .name = "erase",
    .summary = "permanently delete runs, or the events of a subject",
    .usage = "erase RUN | --tag KEY=VALUE | --subject SUBJECT [--dry-run]",
    .examples =
        "ff erase --tag customer=c-17 --dry-run\n"
        "ff erase --tag customer=c-17 --yes\n"
        "ff erase --subject c-17",
    .notes =
        "Deletes each run, its descendants and their after_failure runs, with their\n"
        "steps, signals, streams, logs, tags, keys and history. It cannot be undone.\n"
        "RUN is a key or a full ID. --tag asks for confirmation.\n"
        "\n"
        "Nothing is erased if any of the runs, or its parent or flow, is unfinished.\n"
        "If the command is interrupted, run it again. Backups are not changed.",
    .options = options,
    .run = run_erase,
};
