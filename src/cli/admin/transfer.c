/*
 * ff backup, ff restore and ff move: a whole deployment into a file, out of one, and to another store. ff export and
 * ff import: one execution or flow, as text.
 */
#include "cli/args.h"
#include "base/os/terminal.h"
#include "cli/output/out.h"
#include "cli/child/signals.h"
#include "cli/connect/store.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { BAR_MAX = 30, BAR_PAUSE_MS = 100, LINE_PAUSE_MS = 5000 };

static volatile sig_atomic_t interrupted;
static void interrupt(int signal) {
  (void)signal;
  interrupted = 1;
}

/* ---- progress ---- */

struct show {
  const struct cli *cli;
  const char *phase;
  int64_t began, last;
  bool bar, shown;
};

static void show_bar(const struct ff_transfer_progress *p, double rate) {
  size_t columns = os_terminal_size(STDERR_FILENO).columns;
  size_t width = columns ? columns : 80;
  char tail[160], bar[BAR_MAX + 1];
  uint64_t total = p->total ? p->total : 1, done = p->done < total ? p->done : total;
  snprintf(tail, sizeof(tail), " %s %" PRIu64 "/%" PRIu64 " %3" PRIu64 "%%  %.0f/s  %s", p->phase,
           p->done, p->total, done * 100 / total, rate, p->kind ? p->kind : "pages");
  size_t room = width > strlen(tail) + 4 ? width - strlen(tail) - 4 : 0;
  if (room > BAR_MAX) room = BAR_MAX;
  for (size_t i = 0; i < room; i++) bar[i] = i < done * room / total ? '#' : '-';
  bar[room] = '\0';
  fprintf(stderr, "\r[%s]%.*s\033[K", bar, (int)(width > room + 3 ? width - room - 3 : 0), tail);
  fflush(stderr);
}

static bool show_progress(void *user, const struct ff_transfer_progress *p) {
  struct show *show = user;
  int64_t now = cli_monotonic_ms();
  bool fresh = !show->phase || strcmp(show->phase, p->phase) != 0;
  if (interrupted || show->cli->quiet) return !interrupted;
  if (fresh) show->began = now;
  show->phase = p->phase;
  if (!fresh && now - show->last < (show->bar ? BAR_PAUSE_MS : LINE_PAUSE_MS)) return true;
  show->last = now;
  double rate = now > show->began ? (double)p->done * 1000.0 / (double)(now - show->began) : 0.0;
  if (show->bar) show_bar(p, rate);
  else if (p->total)
    fprintf(stderr, "ff: %s %" PRIu64 " of %" PRIu64 ", %.0f/s\n", p->phase, p->done, p->total,
            rate);
  else fprintf(stderr, "ff: %s\n", p->phase);
  show->shown = show->bar;
  return true;
}

static void begin(struct cli *cli, struct show *show, struct ff_transfer_options *options) {
  *show = (struct show){.cli = cli, .bar = isatty(STDERR_FILENO)};
  options->progress = show_progress;
  options->progress_user = show;
  cli_signal_catch(SIGINT, interrupt, true);
  cli_signal_catch(SIGTERM, interrupt, true);
}

static int end(struct cli *cli, const struct show *show, enum ff_rc rc,
               const struct ff_error *error) {
  if (show->shown) fputs("\r\033[K", stderr);
  if (rc == FF_OK) return CLI_OK;
  int code = cli_fail(cli, error);
  return interrupted ? CLI_INTERRUPTED : code;
}

/* ---- results ---- */

/* URLs may hold passwords: only files are named. */
static void report(struct cli *cli, const char *what, const char *file, const char *checked,
                   const struct ff_transfer_report *r) {
  if (cli->format != CLI_TABLE) {
    printf("{\"%s\":", what);
    cli_json_text(stdout, file, strlen(file));
    printf(",\"records\":%" PRIu64 ",\"events\":%" PRIu64 ",\"bytes\":%" PRIu64
           ",\"by_pages\":%s}\n",
           r->records, r->events, r->bytes, r->by_pages ? "true" : "false");
  } else if (r->by_pages && !r->records) {
    cli_print_line("%s %s: a SQLite database of %.1f MiB", what, file,
                   (double)r->bytes / 1048576.0);
  } else {
    cli_print_line("%s %s: %" PRIu64 " records, including %" PRIu64 " events%s", what, file,
                   r->records, r->events, checked);
  }
}

/* The words of a verb with flags of its own: flags[i] is set for option i. */
static int read_words(struct cli *cli, struct cli_args *args, int argc, char **argv, bool *flags,
                      int words, const char *expected) {
  int option;
  cli_args_init(args, cli, argc, argv);
  while ((option = cli_args_next(args)) >= 0) flags[option] = true;
  int code = cli_args_stop(option);
  if (code != CLI_OK || option != CLI_ARGS_END) return code == CLI_OK ? -1 : code;
  if (args->word_count == words) return CLI_OK;
  return cli_usage(cli, "%s expects %s", cli->verb->name, expected);
}

/* ---- the verbs ---- */

enum { BACKUP_FORCE, BACKUP_PORTABLE };
static const struct cli_option backup_options[] = {
    {"force", 'f', NULL, "overwrite FILE if it exists"},
    {"portable", 0, NULL, "use the portable format for a SQLite store too"},
    {0},
};

static int run_backup(struct cli *cli, int argc, char **argv) {
  struct ff_transfer_options options = FF_TRANSFER_OPTIONS_INIT;
  struct ff_transfer_report done = {.size = sizeof(done)};
  struct ff_error error = {0};
  struct cli_args args;
  struct show show;
  bool flags[2] = {false};
  int code = read_words(cli, &args, argc, argv, flags, 1, "the name of the file to write");
  if (code != CLI_OK) return code < 0 ? CLI_OK : code;
  options.force = flags[BACKUP_FORCE];
  options.portable = flags[BACKUP_PORTABLE];
  cli_choose_store(cli, NULL, CLI_TO_SAY);
  begin(cli, &show, &options);
  const char *url = cli_timed_url(cli, cli->url);
  enum ff_rc rc = ff_backup(url, args.words[0], &options, &done, &error);
  code = end(cli, &show, rc, &error);
  if (code == CLI_OK) report(cli, "saved", args.words[0], "", &done);
  return code;
}

static int run_compact(struct cli *cli, int argc, char **argv) {
  struct ff_transfer_options options = FF_TRANSFER_OPTIONS_INIT;
  struct ff_transfer_report done = {.size = sizeof(done)};
  struct ff_error error = {0};
  struct cli_args args;
  struct show show;
  int code =
      read_words(cli, &args, argc, argv, NULL, 0, "no arguments; use --url to choose the file");
  if (code != CLI_OK) return code < 0 ? CLI_OK : code;
  cli_choose_store(cli, NULL, CLI_TO_SAY);
  begin(cli, &show, &options);
  enum ff_rc rc = ff_compact(cli->url, &options, &done, &error);
  code = end(cli, &show, rc, &error);
  if (code != CLI_OK) return code;
  if (cli->format != CLI_TABLE)
    printf("{\"bytes_before\":%" PRIu64 ",\"bytes\":%" PRIu64 "}\n", done.bytes_before, done.bytes);
  else
    printf("%.1f MiB (was %.1f MiB)\n", (double)done.bytes / 1048576.0,
           (double)done.bytes_before / 1048576.0);
  return CLI_OK;
}

static void choose_target(struct cli *cli) {
  cli_choose_store(cli, NULL, CLI_TO_SAY);
  if (cli->url && strcmp(cli->url, CLI_RUN_URL) == 0) (void)cli_make_own_store();
}

static int run_restore(struct cli *cli, int argc, char **argv) {
  struct ff_transfer_options options = FF_TRANSFER_OPTIONS_INIT;
  struct ff_transfer_report done = {.size = sizeof(done)};
  struct ff_error error = {0};
  struct cli_args args;
  struct show show;
  int code = read_words(cli, &args, argc, argv, NULL, 1, "one file written by `ff backup`");
  if (code != CLI_OK) return code < 0 ? CLI_OK : code;
  choose_target(cli);
  begin(cli, &show, &options);
  const char *url = cli_timed_url(cli, cli->url);
  enum ff_rc rc = ff_restore(args.words[0], url, &options, &done, &error);
  code = end(cli, &show, rc, &error);
  if (code == CLI_OK) report(cli, "restored", args.words[0], "; complete", &done);
  return code;
}

static const struct cli_option export_options[] = {
    {"force", 'f', NULL, "overwrite FILE if it exists"},
    {0},
};

/* An export opens the store by itself, and refuses a server: an engine is needed only to find the id of a key. */
static int choose_source(struct cli *cli, const char **id) {
  cli_choose_store(cli, *id, CLI_TO_READ);
  if (cli_is_id(*id) || cli_store_is_server(cli)) return CLI_OK;
  int code = cli_open_execution(cli, CLI_READ, id);
  ff_close(cli->engine);
  cli->engine = NULL;
  return code;
}

static int run_export(struct cli *cli, int argc, char **argv) {
  struct ff_transfer_options options = FF_TRANSFER_OPTIONS_INIT;
  struct ff_transfer_report done = {.size = sizeof(done)};
  struct ff_error error = {0};
  struct cli_args args;
  struct show show;
  int code = read_words(cli, &args, argc, argv, &options.force, 2,
                        "a run or flow ID, and the name of the file to write");
  if (code != CLI_OK) return code < 0 ? CLI_OK : code;
  const char *id = args.words[0];
  code = choose_source(cli, &id);
  if (code != CLI_OK) return code;
  begin(cli, &show, &options);
  const char *url = cli_timed_url(cli, cli->url);
  enum ff_rc rc = ff_export(url, id, args.words[1], &options, &done, &error);
  code = end(cli, &show, rc, &error);
  if (code == CLI_OK) report(cli, "saved", args.words[1], "", &done);
  return code;
}

static int run_import(struct cli *cli, int argc, char **argv) {
  struct ff_transfer_options options = FF_TRANSFER_OPTIONS_INIT;
  struct ff_transfer_report done = {.size = sizeof(done)};
  struct ff_error error = {0};
  struct cli_args args;
  struct show show;
  int code = read_words(cli, &args, argc, argv, NULL, 1, "one file written by `ff export`");
  if (code != CLI_OK) return code < 0 ? CLI_OK : code;
  choose_target(cli);
  begin(cli, &show, &options);
  const char *url = cli_timed_url(cli, cli->url);
  enum ff_rc rc = ff_import(args.words[0], url, &options, &done, &error);
  code = end(cli, &show, rc, &error);
  if (code == CLI_OK) report(cli, "imported", args.words[0], "", &done);
  return code;
}

static const struct cli_option move_options[] = {
    {"cancel", 0, NULL, "cancel an unfinished move and make FROM usable again"},
    {0},
};

static int run_move(struct cli *cli, int argc, char **argv) {
  struct ff_transfer_options options = FF_TRANSFER_OPTIONS_INIT;
  struct ff_transfer_report done = {.size = sizeof(done)};
  struct ff_error error = {0};
  struct cli_args args;
  struct show show;
  bool flags[1] = {false};
  int code = read_words(cli, &args, argc, argv, flags, 2, "two store URLs, FROM and TO");
  if (code != CLI_OK) return code < 0 ? CLI_OK : code;
  cli->url = args.words[0]; /* what hints are about */
  options.cancel = flags[0];
  if (!options.cancel)
    code = cli_confirm(cli, "move all data and permanently disable the old store");
  if (code != CLI_OK) return code;
  begin(cli, &show, &options);
  const char *from = cli_timed_url(cli, args.words[0]), *to = cli_timed_url(cli, args.words[1]);
  enum ff_rc rc = ff_move(from, to, &options, &done, &error);
  code = end(cli, &show, rc, &error);
  if (code == CLI_OK && options.cancel)
    cli_note(cli, "ff: move cancelled; the old store can be used again");
  else if (code == CLI_OK) report(cli, "moved", "everything", "; all verified", &done);
  if (code == CLI_OK && !options.cancel && !done.records)
    cli_note(cli, "ff: warning: no records were copied; check the URL of the old store");
  return code;
}

const struct cli_verb cli_verb_backup = {
    .name = "backup",
    .summary = "back up the whole store to a file",
    .usage = "backup FILE [--force] [--portable]",
    .examples = "ff backup monday.db\nff backup --url postgres://ff@db/ff monday.ffdump",
    .notes = "The backup of a SQLite store is a SQLite database. It is a consistent\n"
             "snapshot, and you can take it while the store is in use. Other stores are\n"
             "backed up in a portable format. Stop all their servers and workers first.\n"
             "\n"
             "A backup contains the secrets that sign waitpoint tokens, so protect it as you\n"
             "protect the store.",
    .options = backup_options,
    .run = run_backup,
};

const struct cli_verb cli_verb_compact = {
    .name = "compact",
    .summary = "shrink a SQLite file by removing unused space",
    .usage = "compact",
    .examples = "ff compact --url sqlite:app.db",
    .notes = "New runs reuse the space of deleted runs. This command returns that space to\n"
             "the file system, and from then on the file shrinks automatically.\n"
             "\n"
             "Stop the program that owns the file first. Compacting needs free disk space of\n"
             "twice the new size, both in the file's directory and in /var/tmp or\n"
             "$SQLITE_TMPDIR.",
    .run = run_compact,
};

const struct cli_verb cli_verb_restore = {
    .name = "restore",
    .summary = "restore a backup into an empty store",
    .usage = "restore FILE",
    .examples = "ff restore monday.db --url sqlite:new.db\n"
                "ff restore monday.ffdump --url postgres://ff@db/ff",
    .notes = "You can restore either backup format into any type of store. If the file is\n"
             "corrupt or truncated, the error reports the offset. The store cannot be opened\n"
             "until the restore is complete.",
    .run = run_restore,
};

const struct cli_verb cli_verb_export = {
    .name = "export",
    .summary = "export all records of a run or flow as JSON Lines",
    .usage = "export RUN|FLOW FILE [--force]",
    .examples = "ff export RUN case.jsonl\n"
                "jq 'select(.kind == \"attempt\").record' case.jsonl",
    .notes = "Use an export to investigate a problem on another machine, with `ff import`.\n"
             "The file has one record per line. It includes inputs, results and logs, but\n"
             "not the store's secrets. The export of a flow includes all its runs.\n"
             "\n"
             "You can export while the store is in use. --url must point to the store, not\n"
             "to a server.",
    .options = export_options,
    .run = run_export,
};

const struct cli_verb cli_verb_import = {
    .name = "import",
    .summary = "import a file written by ff export",
    .usage = "import FILE",
    .examples = "ff import case.jsonl --url sqlite:case.db\n"
                "ff list --url sqlite:case.db",
    .notes = "Records are imported unchanged, including leases. Import into a separate\n"
             "store, because a server or worker on that store will resume the unfinished\n"
             "runs.",
    .run = run_import,
};

const struct cli_verb cli_verb_move = {
    .name = "move",
    .summary = "move all data to another store",
    .usage = "move FROM TO [--cancel]",
    .examples = "ff move sqlite:app.db postgres://ff@db/ff\n"
                "ff move --cancel sqlite:app.db postgres://ff@db/ff",
    .notes = "FROM and TO are store URLs. Stop all servers and workers on both stores first.\n"
             "TO must be empty. Every record is verified after it has been copied. If the\n"
             "move is interrupted, run the same command again to resume.\n"
             "\n"
             "After the move, opening FROM fails with an error that points to TO. If the two\n"
             "stores are of different types, the new store rejects lease handles and event\n"
             "cursors from the old store.",
    .options = move_options,
    .run = run_move,
};
