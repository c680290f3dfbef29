/*
 * ff tail and ff summary: what an attempt puts out, and the document it builds.
 *
 * A follower never owns a SQLite file, or nobody could work on what it follows: it reads beside the owner.
 */
#include "cli/args.h"
#include "cli/output/log_lines.h"
#include "cli/output/out.h"
#include "cli/output/run_details.h"
#include "cli/output/style.h"
#include "cli/output/terminal.h"
#include "watch.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { PAGE = 500, SLICE_MS = 1000 };
enum { PAGE_BYTES = 8 << 20 }; /* tail_stream ends a page early once it has more */

enum { ATTEMPT, AFTER, FOLLOW, EXCLUDE, RAW, LINES, TIMESTAMPS };
#define TAIL_ROWS                                                                               \
  [AFTER] = {"after", 0, "ID", "print only the frames after this frame ID"},                    \
  [FOLLOW] = {"follow", 'f', NULL, "keep printing until the run finishes"},                     \
  [EXCLUDE] = {"exclude-best-effort", 0, NULL,                                                  \
               "omit best-effort frames, which can be incomplete"},                             \
  [RAW] = CLI_RAW_OPTION,                                                                       \
  [LINES] = {"lines", 'n', "N", "start with the last N lines"},                                 \
  [TIMESTAMPS] = {"timestamps", 't', NULL, "start each line with the time it was stored"}
static const struct cli_option tail_options[] = {
    [ATTEMPT] = {"attempt", 'a', "N", "attempt index, from 0 (default: the latest)"},
    TAIL_ROWS,
    {NULL, 0, NULL, NULL},
};
static const struct cli_option logs_options[] = {
    [ATTEMPT] = {"attempt", 'a', "N", "attempt number, from 1 (default: the latest)"},
    TAIL_ROWS,
    {NULL, 0, NULL, NULL},
};

struct tail {
  struct cli *cli;
  const char *execution_id;
  char after[64];
  bool follow, one_attempt; /* one that was asked for: later ones are not followed */
  uint32_t attempt;
  enum ff_tail_visibility visibility;
  int64_t until; /* monotonic ms */
  struct cli_list list;
  struct cli_output output;
  struct log_lines lines;
};

/* What is known of the execution. */
struct about {
  bool started, ended, completed;
  uint32_t attempt;
  uint64_t version;
};

static bool is_to_ask_again(struct tail *t, const struct ff_error *error) {
  return t->follow && cli_outlast(t->cli, t->until, error);
}

static int look(struct tail *t, struct about *about) {
  struct ff_error error = {0};
  struct ff_describe_execution_args args = FF_ARGS(describe_execution);
  struct ff_describe_execution_result found;
  args.execution_id = ff_text(t->execution_id);
  while (ff_describe_execution(t->cli->engine, &args, &found, &error) != FF_OK)
    if (!is_to_ask_again(t, &error)) return cli_fail_about(t->cli, t->execution_id, &error);
  const struct ff_execution *x = &found.execution;
  bool none = found.outcome == FF_outcome_none;
  *about = (struct about){.started = x->total_attempt_count > 0,
                          .ended = x->lifecycle_phase == FF_lifecycle_phase_terminal,
                          .completed = x->public_state == FF_public_state_completed,
                          .attempt = x->current_attempt_index,
                          .version = x->version};
  ff_clear(&found);
  return none ? cli_missing(t->cli, t->execution_id) : CLI_OK;
}

static int64_t slice(const struct tail *t) {
  int64_t left = t->until - cli_monotonic_ms();
  return left < 1 ? 0 : left < SLICE_MS ? left : SLICE_MS;
}

static int timed_out(const struct tail *t) {
  return cli_error(CLI_UNREACHABLE, "timeout: %s has not finished", t->execution_id);
}

static void print_frame(struct tail *t, const struct ff_frame *f) {
  if (t->cli->format != CLI_TABLE)
    cli_list_item(&t->list, cli_described("tail_stream", "frames"), f);
  else log_lines_add(&t->lines, &t->output, f);
  cli_str(f->id, t->after, sizeof(t->after));
}

/* One page, waiting for it when there is none yet; *over: the attempt has no more. */
static int read_page(struct tail *t, bool *over) {
  struct ff_error error = {0};
  struct ff_tail_stream_args args = FF_ARGS(tail_stream);
  struct ff_tail_stream_result page;
  args.execution_id = ff_text(t->execution_id);
  args.attempt_index = t->attempt;
  args.after = ff_text(t->after);
  args.count_limit = PAGE;
  args.visibility = (uint8_t)t->visibility;
  args.block_ms = t->follow ? (uint64_t)slice(t) : 0;
  while (ff_tail_stream(t->cli->engine, &args, &page, &error) != FF_OK)
    if (!is_to_ask_again(t, &error)) return cli_fail_about(t->cli, t->execution_id, &error);
  size_t bytes = 0;
  for (size_t i = 0; i < page.frames.count; i++) {
    print_frame(t, &page.frames.items[i]);
    bytes += page.frames.items[i].payload.len;
  }
  bool last = page.frames.count < PAGE && bytes <= PAGE_BYTES;
  *over = last && (page.closed_at || !t->follow);
  bool late = last && page.frames.count == 0 && !*over && slice(t) == 0;
  ff_clear(&page);
  /* Nobody who reads it is left: no use in going on. */
  if (fflush(stdout) != 0) *over = t->one_attempt = true;
  return late ? timed_out(t) : CLI_OK;
}

static int read_attempt(struct tail *t) {
  bool over = false;
  int code = CLI_OK;
  while (!over && code == CLI_OK) code = read_page(t, &over);
  cli_output_end(&t->output);
  return code;
}

static int read_last_lines(struct tail *t) {
  bool over = false, follow = t->follow;
  int code = CLI_OK;
  t->follow = false;
  while (!over && code == CLI_OK) {
    code = read_page(t, &over);
    log_lines_trim(&t->lines);
  }
  log_lines_flush(&t->lines, &t->output);
  t->follow = follow;
  return code;
}

/* Until there is an attempt after this one, or the execution has ended without. */
static int await_attempt(struct tail *t, uint32_t next, struct about *about) {
  for (;;) {
    int code = look(t, about);
    if (code != CLI_OK || about->ended || (about->started && about->attempt >= next)) return code;
    if (slice(t) == 0) return timed_out(t);
    struct ff_error error = {0};
    struct ff_wait_execution_args args = FF_ARGS(wait_execution);
    struct ff_wait_execution_result waited;
    args.execution_id = ff_text(t->execution_id);
    args.timeout_ms = (uint64_t)slice(t);
    args.until_change = true;
    args.after_version = about->version;
    if (ff_wait_execution(t->cli->engine, &args, &waited, &error) == FF_OK) ff_clear(&waited);
    else if (!is_to_ask_again(t, &error)) return cli_fail_about(t->cli, t->execution_id, &error);
  }
}

/* Every attempt from the latest on: a retry has a stream of its own. */
static int follow_all(struct tail *t, struct about about) {
  for (uint32_t next = about.attempt;; next = t->attempt + 1) {
    int code = await_attempt(t, next, &about);
    if (code != CLI_OK) return code;
    if (!about.started || about.attempt < next)
      return about.completed ? CLI_OK : CLI_NOT_COMPLETED;
    if (next != t->attempt) snprintf(t->after, sizeof(t->after), "0-0");
    t->attempt = next;
    code = read_attempt(t);
    if (code != CLI_OK || t->one_attempt) return code;
  }
}

/* The stream of an attempt that never was reads as empty and open (ST-90). */
static int follow_one(struct tail *t) {
  struct about about;
  int code = await_attempt(t, t->attempt, &about);
  if (code != CLI_OK) return code;
  if (about.started && about.attempt >= t->attempt) return read_attempt(t);
  return cli_error(CLI_MISSING, "%s finished without reaching attempt %" PRIu32, t->execution_id,
                   t->attempt + (t->cli->verb == &cli_verb_logs));
}

static void note_empty_log(struct tail *t) {
  struct ff_describe_run_result run;
  char id[FF_ID_MAX];
  if (cli_describe_run(t->cli, t->execution_id, false, &run, &(struct ff_error){0}) != FF_OK)
    return;
  cli_note(t->cli, "ff: note: attempt %" PRIu32 " has no logs%s", t->attempt + 1,
           t->attempt && !t->one_attempt ? "; use --attempt N for an earlier attempt" : "");
  if (run.details.child_count) {
    cli_note(t->cli, "ff: note: each child run has its own logs; to list the children, run");
    cli_note(t->cli, "  ff list --parent %s", cli_id(t->execution_id, id));
  }
  ff_clear(&run);
}

static int tail(struct tail *t) {
  struct about about;
  int code = look(t, &about);
  if (code != CLI_OK) return code;
  if (!t->one_attempt) t->attempt = about.attempt;
  if (t->lines.last >= 0 && (code = read_last_lines(t)) != CLI_OK) return code;
  if (t->cli->format != CLI_TABLE) cli_list_begin(&t->list, t->cli);
  code = !t->follow ? read_attempt(t) : t->one_attempt ? follow_one(t) : follow_all(t, about);
  if (t->cli->format != CLI_TABLE) cli_list_end(&t->list);
  bool empty = code == CLI_OK && !t->follow && strcmp(t->after, "0-0") == 0;
  if (empty && t->cli->verb == &cli_verb_logs && t->cli->format == CLI_TABLE) note_empty_log(t);
  return code;
}

static bool take_attempt(const char *text, uint32_t *attempt) {
  int64_t number;
  if (!cli_parse_number(text, 0, UINT32_MAX, &number)) return false;
  *attempt = (uint32_t)number;
  return true;
}

static int run_tail(struct cli *cli, int argc, char **argv) {
  struct tail t = {.cli = cli, .after = "0-0", .until = INT64_MAX, .lines.last = -1};
  bool from_one = cli->verb == &cli_verb_logs;
  struct cli_args args;
  cli_args_init(&args, cli, argc, argv);
  int option;
  bool raw = false;
  while ((option = cli_args_next(&args)) >= 0) {
    if (option == FOLLOW) t.follow = true;
    if (option == RAW) raw = true;
    if (option == TIMESTAMPS) t.lines.timestamps = true;
    if (option == LINES && !cli_parse_number(args.value, 0, INT64_MAX, &t.lines.last))
      return cli_usage(cli, "--lines expects a number, got '%s'", args.value);
    if (option == EXCLUDE) t.visibility = FF_tail_visibility_exclude_best_effort;
    if (option == AFTER) snprintf(t.after, sizeof(t.after), "%s", args.value);
    if (option != ATTEMPT) continue;
    t.one_attempt = true;
    if (!take_attempt(args.value, &t.attempt))
      return cli_usage(cli, "--attempt expects a number, got '%s'", args.value);
    if (from_one && !t.attempt--) return cli_usage(cli, "--attempt counts from 1, got '0'");
  }
  if (option != CLI_ARGS_END) return cli_args_stop(option);
  if (args.word_count != 1) return cli_usage(cli, "%s expects one run ID or key", cli->verb->name);
  if (t.lines.last >= 0 && cli->format != CLI_TABLE)
    return cli_usage(cli, "--lines cannot be combined with JSON output, which prints frames");
  cli_output_begin(&t.output, stdout, raw);
  if (cli->timeout_ms >= 0) t.until = cli_monotonic_ms() + cli->timeout_ms;
  t.execution_id = args.words[0];
  int code = cli_open_execution(cli, t.follow ? CLI_WATCH : CLI_READ, &t.execution_id);
  return code == CLI_OK ? tail(&t) : code;
}

const struct cli_verb cli_verb_logs = {
    .name = "logs",
    .summary = "print or follow the logs of a run",
    .usage = "logs RUN [--follow] [--lines N] [--timestamps] [--attempt N] [--raw]",
    .examples = "ff logs RUN -n 20 --timestamps\n"
                "ff logs RUN --follow --timeout 10m",
    .notes = "A pipe or file receives the exact bytes. On a terminal, escape sequences other\n"
             "than colors are removed unless you pass --raw.\n"
             "\n"
             "--follow continues through retries until the run finishes. It then exits with\n"
             "0 if the run completed, and with 6 otherwise.",
    .options = logs_options,
    .run = run_tail,
};

const struct cli_verb cli_verb_tail = {
    .name = "tail",
    .summary = "like logs, but counts attempts from 0",
    .usage = "tail RUN [--follow] [--attempt N] [--after ID] [--raw]",
    .examples = "ff tail RUN\n"
                "ff tail RUN --follow --timeout 10m",
    .notes = "A run writes its logs as a stream of frames. -o jsonl prints one frame per\n"
             "line, with its ID.\n"
             "\n"
             "A pipe or file receives the exact bytes. On a terminal, escape sequences other\n"
             "than colors are removed unless you pass --raw.\n"
             "\n"
             "--follow continues through retries until the run finishes. It then exits with\n"
             "0 if the run completed, and with 6 otherwise.",
    .options = tail_options,
    .run = run_tail,
};

/* ---- summary ---- */

static const struct cli_option summary_options[] = {
    [ATTEMPT] = {"attempt", 'a', "N", "attempt index, from 0 (default: the latest)"},
    {NULL, 0, NULL, NULL},
};

static void print_summary(const struct cli *cli, const struct ff_read_summary_result *summary,
                          uint32_t attempt) {
  if (cli->format == CLI_TABLE) {
    cli_json_document(stdout, summary->document_json.ptr, summary->document_json.len);
    putchar('\n');
    return;
  }
  printf("{\"attempt_index\":%" PRIu32 ",\"version\":%" PRIu64
         ",\"patch_kind\":\"json-merge-patch\",\"first_applied_ms\":%" PRId64
         ",\"last_updated_ms\":%" PRId64 ",\"document\":",
         attempt, summary->version, summary->first_applied_ms, summary->last_updated_ms);
  cli_json_document(stdout, summary->document_json.ptr, summary->document_json.len);
  puts("}");
}

static int show_summary(struct tail *t) {
  struct about about;
  int code = look(t, &about);
  if (code != CLI_OK) return code;
  struct ff_error error = {0};
  struct ff_read_summary_args args = FF_ARGS(read_summary);
  struct ff_read_summary_result summary;
  args.execution_id = ff_text(t->execution_id);
  args.attempt_index = t->one_attempt ? t->attempt : about.attempt;
  if (ff_read_summary(t->cli->engine, &args, &summary, &error) != FF_OK)
    return cli_fail_about(t->cli, t->execution_id, &error);
  if (summary.outcome == FF_outcome_none)
    code = cli_error(CLI_MISSING, "attempt %" PRIu32 " of %s has no summary", args.attempt_index,
                     t->execution_id);
  else
    print_summary(t->cli, &summary, args.attempt_index);
  ff_clear(&summary);
  return code;
}

static int run_summary(struct cli *cli, int argc, char **argv) {
  struct tail t = {.cli = cli};
  struct cli_args args;
  cli_args_init(&args, cli, argc, argv);
  int option;
  while ((option = cli_args_next(&args)) >= 0) {
    t.one_attempt = true;
    if (!take_attempt(args.value, &t.attempt))
      return cli_usage(cli, "--attempt expects a number, got '%s'", args.value);
  }
  if (option != CLI_ARGS_END) return cli_args_stop(option);
  if (args.word_count != 1) return cli_usage(cli, "summary expects one run ID or key");
  t.execution_id = args.words[0];
  int code = cli_open_execution(cli, CLI_READ, &t.execution_id);
  return code == CLI_OK ? show_summary(&t) : code;
}

const struct cli_verb cli_verb_summary = {
    .name = "summary",
    .summary = "print the JSON summary that a run has streamed",
    .usage = "summary RUN [--attempt N]",
    .examples = "ff summary RUN | jq .",
    .notes = "The summary is built from the attempt's summary frames, each of which is a\n"
             "JSON merge patch. Exits with 3 if the attempt has no summary frames.",
    .options = summary_options,
    .run = run_summary,
};
