/*
 * ff schedule: manages cron schedules.
 */
#include "schedule.h"

#include "cli/args.h"
#include "cli/operation.h"
#include "cli/output/out.h"
#include "cli/output/run_details.h"
#include "cli/output/style.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { TIMES = 5, TIMES_MAX = 1000 };
enum {
  ZONE,
  LANE,
  PAYLOAD,
  POLICY,
  TAG,
  PRIORITY,
  MISSED,
  OVERLAP,
  DYNAMIC,
  START_AT,
  END_AT,
  JITTER,
  NOTE,
  MAKE_UP,
  FROM,
  UNTIL,
  FORCE,
  COUNT,
  TASK,
  NAME,
  CRON
};
static const struct cli_option options[] = {
    [ZONE] = {"zone", 0, "ZONE", "time zone, such as Europe/Berlin (default: UTC)"},
    [LANE] = {"queue", 'l', "QUEUE", "queue for the runs (default: any worker of the task)"},
    [PAYLOAD] = {"payload", 'p', "DATA", "put: input for each run: text, @FILE or - for stdin"},
    [POLICY] = {"policy", 0, "JSON", "put: retries, timeouts and so on: JSON, @FILE or -"},
    [TAG] = {"tag", 't', "KEY=VALUE", "put: tag each run; can be repeated"},
    [PRIORITY] = {"priority", 0, "N", "put: 0 to 9000; higher priorities start first"},
    [MISSED] = {"missed", 0, "WHICH",
                "put, edit: catch up after downtime: latest (default), all or "
                "none"},
    [OVERLAP] = {"overlap", 0, "HOW",
                 "put, edit: if a run is unfinished: skip (default), queue, allow or cancel"},
    [DYNAMIC] = {"dynamic", 0, NULL, "put: create a dynamic schedule, as app.schedule does"},
    [START_AT] = {"start-at", 0, "WHEN", "put, edit: fire no earlier than this time"},
    [END_AT] = {"end-at", 0, "WHEN", "put, edit: fire no later than this time"},
    [JITTER] = {"jitter", 0, "DURATION",
                "put, edit: delay each run by a varying amount up to this"},
    [NOTE] = {"note", 0, "TEXT", "pause: the reason to record"},
    [MAKE_UP] = {"make-up", 0, NULL, "resume: also start the runs missed while paused"},
    [FROM] = {"from", 0, "WHEN", "next, backfill: the start time"},
    [UNTIL] = {"until", 0, "WHEN", "backfill: the end time (default: now)"},
    [FORCE] = {"force", 0, NULL, "backfill: also repeat fired times whose runs were deleted"},
    [COUNT] = {"count", 'n', "N", "next: number of times to show (default: 5)"},
    [TASK] = {"task", 0, "TASK", "list: only this task; apply: read FILE as its crontab"},
    [NAME] = {"name", 0, "NAME", "apply: identify the crontab by this name instead of its path"},
    [CRON] = {"cron", 0, "EXPRESSION", "edit: the new cron expression or interval"},
    {NULL, 0, NULL, NULL},
};

#define WITH(option) (1u << (option))

struct wishes {
  struct ff_put_schedule_args put; /* names come from positional arguments */
  struct cli_pairs tags;
  char *payload, *policy;
  const char *note;
  bool make_up;
  /* A bit for each option; lengths: its time is relative to now. */
  unsigned given, lengths;
  int64_t from_ms, until_ms, count; /* 0 = not given */
};

/* ---- put, edit, delete ---- */

int cli_schedule_put(struct cli *cli, const struct ff_put_schedule_args *args) {
  struct ff_error error = {0};
  struct ff_put_schedule_result result;
  char name[300], text[80], at[32];
  cli_line(args->name, name, sizeof(name));
  if (ff_put_schedule(cli->engine, args, &result, &error) != FF_OK)
    return cli_fail_about(cli, name, &error);
  const char *done = result.outcome == FF_outcome_created   ? "created"
                     : result.outcome == FF_outcome_updated ? "changed"
                                                            : "unchanged";
  snprintf(text, sizeof(text), "%s, next at %s", done, cli_time_text(result.next_at, at));
  if (!result.next_at && args->end_at) snprintf(text, sizeof(text), "%s, ended", done);
  cli_print_outcome(cli, "put_schedule", &result, name, text);
  ff_clear(&result);
  return CLI_OK;
}

static void make_bounds_absolute(struct wishes *w) {
  if (w->lengths & WITH(START_AT)) w->put.start_at += cli_now_ms();
  if (w->lengths & WITH(END_AT)) w->put.end_at += cli_now_ms();
}

static int put(struct cli *cli, char **words, struct wishes *w) {
  w->put.name = ff_text(words[0]);
  w->put.expression = ff_text(words[1]);
  w->put.execution_kind = ff_text(words[2]);
  w->put.tags = (struct ff_pairs){w->tags.items, w->tags.count};
  make_bounds_absolute(w);
  return cli_schedule_put(cli, &w->put);
}

static int edit(struct cli *cli, char **words, struct wishes *w) {
  const struct ff_put_schedule_args *given = &w->put;
  struct ff_edit_schedule_result result;
  struct ff_error error = {0};
  char text[80];
  char at[32];
  if (!w->given) return cli_usage(cli, "schedule edit expects an option, such as --cron or --zone");
  make_bounds_absolute(w);
  struct ff_edit_schedule_args call =
      *FF_WITH(edit_schedule, .namespace_ = given->namespace_, .name = ff_text(words[0]),
               .expression = given->expression, .zone = given->zone,
               .has_start_at = w->given & WITH(START_AT), .start_at = given->start_at,
               .has_end_at = w->given & WITH(END_AT), .end_at = given->end_at,
               .has_jitter_ms = w->given & WITH(JITTER), .jitter_ms = given->jitter_ms);
  if (w->given & WITH(MISSED))
    call.missed = ff_text(ff_word(FF_WORD_schedule_missed, given->missed));
  if (w->given & WITH(OVERLAP))
    call.overlap = ff_text(ff_word(FF_WORD_schedule_overlap, given->overlap));
  if (ff_edit_schedule(cli->engine, &call, &result, &error) != FF_OK)
    return cli_fail_about(cli, words[0], &error);
  snprintf(text, sizeof(text), "%s, %s%s",
           result.outcome == FF_outcome_updated ? "changed" : "unchanged",
           result.next_at ? "next at " : "ended", cli_time_text(result.next_at, at));
  cli_print_outcome(cli, "edit_schedule", &result, words[0], text);
  ff_clear(&result);
  return CLI_OK;
}

int cli_schedule_delete(struct cli *cli, struct ff_str namespace_, const char *name) {
  struct ff_delete_schedule_args call = FF_ARGS(delete_schedule);
  call.namespace_ = namespace_;
  call.name = ff_text(name);
  struct cli_reply reply = {"does not exist", FF_outcome_deleted, "deleted"};
  return cli_apply(cli, "delete_schedule", &call, name, reply);
}

static int delete(struct cli *cli, char **words, struct wishes *w) {
  (void)w;
  return cli_schedule_delete(cli, ff_text(cli->namespace_), words[0]);
}

/* ---- get, list ---- */

static const char *skipped_line(const struct ff_schedule *s, char *line, size_t size) {
  snprintf(line, size,
           "%" PRIu64 " missed, %" PRIu64 " overlapping, %" PRIu64 " while paused, %" PRIu64
           " "
           "rejected",
           s->missed_count, s->overlap_count, s->paused_count, s->refused_count);
  return s->missed_count + s->overlap_count + s->paused_count + s->refused_count ? line : "";
}

static const char *next_time_text(const struct ff_schedule *s, char text[32]) {
  return s->next_at ? cli_time_text(s->next_at, text) : "ended";
}

static void show(const struct ff_get_schedule_result *r) {
  const struct ff_schedule *s = &r->schedule;
  char line[400], at[32], until[32];
  cli_show(stdout, "schedule", cli_line(s->name, line, sizeof(line)));
  cli_show(stdout, "times", cli_line(s->expression, line, sizeof(line)));
  cli_show(stdout, "zone", cli_line(s->zone, line, sizeof(line)));
  cli_show(stdout, "start", cli_time_text(r->start_at, at));
  cli_show(stdout, "end", cli_time_text(r->end_at, at));
  cli_show(stdout, "task", cli_line(s->execution_kind, line, sizeof(line)));
  cli_show(stdout, "queue", cli_line(s->lane_id, line, sizeof(line)));
  cli_show(stdout, "missed", ff_word(FF_WORD_schedule_missed, s->missed));
  cli_show(stdout, "overlap", ff_word(FF_WORD_schedule_overlap, s->overlap));
  cli_show(stdout, "jitter", s->jitter_ms ? cli_span_text((int64_t)s->jitter_ms, at) : "");
  cli_show(stdout, "file", cli_line(s->source, line, sizeof(line)));
  cli_show(stdout, "next", s->paused_at ? "" : next_time_text(s, at));
  cli_show(stdout, "paused", cli_time_text(s->paused_at, at));
  cli_show(stdout, "note", cli_line(s->note, line, sizeof(line)));
  cli_show(stdout, "last", cli_time_text(s->run_at, at));
  cli_show(stdout, "last run", s->execution_id.text);
  snprintf(line, sizeof(line), "%" PRIu64, s->run_count);
  cli_show(stdout, "started", line);
  if (s->waiting) snprintf(line, sizeof(line), "%u", s->waiting);
  cli_show(stdout, "waiting", s->waiting ? line : "");
  cli_show(stdout, "not started", skipped_line(s, line, sizeof(line)));
  for (size_t i = 0; i < r->skips.count; i++) {
    const struct ff_schedule_skip *k = &r->skips.items[i];
    char reason[40];
    snprintf(line, sizeof(line), "%s: %u from %s until %s",
             cli_line(k->reason, reason, sizeof(reason)), k->count, cli_time_text(k->from, at),
             cli_time_text(k->until, until));
    cli_show(stdout, "skipped", line);
  }
}

static int get(struct cli *cli, char **words, struct wishes *w) {
  struct ff_error error = {0};
  struct ff_get_schedule_args call = FF_ARGS(get_schedule);
  struct ff_get_schedule_result r;
  (void)w;
  call.namespace_ = ff_text(cli->namespace_);
  call.name = ff_text(words[0]);
  if (ff_get_schedule(cli->engine, &call, &r, &error) != FF_OK)
    return cli_fail_about(cli, words[0], &error);
  if (cli->format == CLI_TABLE) show(&r);
  else cli_print_json("get_schedule", &r);
  ff_clear(&r);
  return CLI_OK;
}

/* Times are local, so the next one names the local zone. */
static void add_row(struct cli *cli, struct cli_table *table, const struct ff_schedule *s) {
  char name[300], times[300], zone[80], kind[300], next[48] = "paused", last[32];
  struct ff_describe_run_result run = {0};
  struct tm parts;
  if (!s->paused_at) snprintf(next, sizeof(next), "%s", next_time_text(s, last));
  if (!s->paused_at && s->next_at && localtime_r(&(time_t){(time_t)(s->next_at / 1000)}, &parts))
    strftime(next, sizeof(next), "%Y-%m-%d %H:%M %Z", &parts);
  bool known = s->execution_id.text[0] && cli_describe_run(cli, s->execution_id.text, false, &run,
                                                           &(struct ff_error){0}) == FF_OK;
  const char *cells[] = {
      cli_line(s->name, name, sizeof(name)),
      next,
      cli_time_text(s->run_at, last),
      known && run.details.status ? ff_word(FF_WORD_run_status, run.details.status) : NULL,
      cli_line(s->execution_kind, kind, sizeof(kind)),
      cli_line(s->expression, times, sizeof(times)),
      cli_line(s->zone, zone, sizeof(zone))};
  cli_table_add(table, cells);
  ff_clear(&run);
}

static int list(struct cli *cli, char **words, struct wishes *w) {
  static const char *const headings[] = {"SCHEDULE", "NEXT",  "LAST", "STATUS",
                                         "TASK",     "TIMES", "ZONE"};
  struct ff_list_schedules_args call = FF_ARGS(list_schedules);
  struct cli_pager pager = {cli, "list_schedules", "schedules", &call};
  (void)words;
  call.task = w->put.execution_kind;
  call.namespace_ = ff_text(cli->namespace_);
  call.limit = 1000;
  cli_listing_begin(&pager, headings, CLI_COUNT(headings));
  for (const struct ff_schedule *s; (s = cli_listing_next(&pager));) add_row(cli, &pager.table, s);
  return cli_listing_end(&pager, "schedules");
}

/* ---- pause, resume, run, backfill ---- */

static int run_pause(struct cli *cli, char **words, struct wishes *w) {
  struct ff_pause_schedule_args call = FF_ARGS(pause_schedule);
  call.namespace_ = ff_text(cli->namespace_);
  call.name = ff_text(words[0]);
  call.note = ff_text(w->note);
  const char *unchanged =
      call.note.len ? "already paused; the note was not changed" : "already paused";
  struct cli_reply reply = {unchanged, FF_outcome_updated, "paused"};
  return cli_apply(cli, "pause_schedule", &call, words[0], reply);
}

static int resume(struct cli *cli, char **words, struct wishes *w) {
  struct ff_resume_schedule_args call = FF_ARGS(resume_schedule);
  call.namespace_ = ff_text(cli->namespace_);
  call.name = ff_text(words[0]);
  call.make_up = w->make_up;
  struct cli_reply reply = {"was not paused", FF_outcome_resumed, "resumed"};
  return cli_apply(cli, "resume_schedule", &call, words[0], reply);
}

static int run_now(struct cli *cli, char **words, struct wishes *w) {
  struct ff_error error = {0};
  struct ff_run_schedule_args call = FF_ARGS(run_schedule);
  struct ff_run_schedule_result result;
  (void)w;
  call.namespace_ = ff_text(cli->namespace_);
  call.name = ff_text(words[0]);
  if (ff_run_schedule(cli->engine, &call, &result, &error) != FF_OK)
    return cli_fail_about(cli, words[0], &error);
  if (cli->format == CLI_TABLE) puts(result.execution_id.text);
  else cli_print_json("run_schedule", &result);
  ff_clear(&result);
  return CLI_OK;
}

/* Only the past can be backfilled, so a duration means `ago`. */
static int64_t time_back(const struct wishes *w, int option, int64_t ms) {
  return w->lengths & WITH(option) ? cli_now_ms() - ms : ms;
}

static int backfill(struct cli *cli, char **words, struct wishes *w) {
  struct ff_backfill_schedule_args call = FF_ARGS(backfill_schedule);
  if (!(w->given & WITH(FROM))) return cli_usage(cli, "backfill expects --from WHEN");
  call.namespace_ = ff_text(cli->namespace_);
  call.name = ff_text(words[0]);
  call.from = time_back(w, FROM, w->from_ms);
  call.until = time_back(w, UNTIL, w->until_ms);
  call.force = w->given & WITH(FORCE);
  struct cli_reply reply = {
      "backfill accepted; its runs start one at a time unless the schedule is paused"};
  return cli_apply(cli, "backfill_schedule", &call, words[0], reply);
}

/* ---- the command ---- */

static int next(struct cli *cli, char **words, struct wishes *w) {
  char zone[300];
  int64_t from = w->from_ms + (w->lengths & WITH(FROM) ? cli_now_ms() : 0);
  return cli_schedule_next(cli, words[0], cli_str(w->put.zone, zone, sizeof(zone)), from,
                           w->count ? w->count : TIMES);
}

static int apply(struct cli *cli, char **words, struct wishes *w) {
  if (w->given && !w->put.execution_kind.len)
    return cli_usage(cli, "schedule apply accepts options only for a crontab, with --task TASK");
  return cli_schedule_apply(cli, words[0], &w->put);
}

#define EXPRESSION "'EXPRESSION' (quoted as one argument)"
static const struct action {
  const char *name, *expects;
  int words;
  enum { NO_STORE, READS, WRITES } opens;
  int (*run)(struct cli *, char **words, struct wishes *);
  unsigned takes; /* options */
} actions[] = {
    {"next", EXPRESSION, 1, NO_STORE, next, WITH(ZONE) | WITH(FROM) | WITH(COUNT)},
    {"put", "NAME " EXPRESSION " TASK", 3, WRITES, put, WITH(JITTER + 1) - 1},
    {"edit", "NAME", 1, WRITES, edit,
     WITH(CRON) | WITH(ZONE) | WITH(START_AT) | WITH(END_AT) | WITH(JITTER) | WITH(MISSED) |
         WITH(OVERLAP)},
    {"list", "no arguments", 0, READS, list, WITH(TASK)},
    {"get", "NAME", 1, READS, get, 0},
    {"pause", "NAME", 1, WRITES, run_pause, WITH(NOTE)},
    {"resume", "NAME", 1, WRITES, resume, WITH(MAKE_UP)},
    {"run", "NAME", 1, WRITES, run_now, 0},
    {"backfill", "NAME", 1, WRITES, backfill, WITH(FROM) | WITH(UNTIL) | WITH(FORCE)},
    {"delete", "NAME", 1, WRITES, delete, 0},
    {"apply", "FILE", 1, WRITES, apply, WITH(TASK) | WITH(LANE) | WITH(ZONE) | WITH(NAME)},
};

static int run_words(struct cli *cli, const struct cli_args *args, struct wishes *w) {
  const char *name = args->word_count ? args->words[0] : "list";
  const struct action *a = NULL;
  for (size_t i = 0; i < CLI_COUNT(actions); i++)
    if (strcmp(actions[i].name, name) == 0) a = &actions[i];
  int given = args->word_count ? args->word_count - 1 : 0;
  if (!a) return cli_usage(cli, "schedule expects one of %s, got '%s'", cli->verb->words, name);
  if (given != a->words) return cli_usage(cli, "schedule %s expects %s", a->name, a->expects);
  for (int option = 0; options[option].name; option++)
    if (w->given & ~a->takes & WITH(option))
      return cli_usage(cli, "--%s does not apply to schedule %s", cli_option_name(&options[option]),
                       a->name);
  int code =
      a->opens == NO_STORE ? CLI_OK : cli_open(cli, a->opens == WRITES ? CLI_WRITE : CLI_READ);
  return code == CLI_OK ? a->run(cli, args->words + 1, w) : code;
}

static int take_word(struct cli *cli, int option, const char *value, uint8_t *out) {
  bool missed = option == MISSED;
  int word =
      ff_word_parse(missed ? FF_WORD_schedule_missed : FF_WORD_schedule_overlap, ff_text(value));
  if (word < 0)
    return cli_usage(cli, "--%s expects %s, got '%s'", options[option].name,
                     missed ? "latest, all or none" : "skip, queue, allow or cancel", value);
  *out = (uint8_t)word;
  return CLI_OK;
}

static int take_time(struct cli *cli, struct wishes *w, int option, const char *value,
                     int64_t *out) {
  *out = 0;
  if ((option == START_AT || option == END_AT) && strcmp(value, "none") == 0) return CLI_OK;
  w->lengths |= WITH(option);
  if (cli_parse_duration(value, out)) return CLI_OK;
  w->lengths &= ~WITH(option);
  if (cli_parse_time(value, out)) return CLI_OK;
  return cli_usage(cli,
                   "--%s expects a time such as 2027-03-28T00:00:30Z, 10s or @MILLISECONDS, got "
                   "'%s'",
                   options[option].name, value);
}

static int take_data(struct cli *cli, struct wishes *w, int option, const char *value) {
  char **data = option == PAYLOAD ? &w->payload : &w->policy;
  size_t size = 0;
  free(*data);
  *data = NULL;
  int code =
      cli_read_value(cli, option == PAYLOAD ? "the payload" : "the policy", value, data, &size);
  if (code != CLI_OK) return code;
  if (option == PAYLOAD) w->put.input_payload = (struct ff_bytes){*data, size};
  else w->put.policy = (struct ff_str){*data, size};
  return option == PAYLOAD ? CLI_OK : cli_check_policy(cli, w->put.policy);
}

static int parse_option(struct cli *cli, struct wishes *w, int option, const char *value) {
  int64_t n = 0;
  w->given |= WITH(option);
  switch (option) {
    case ZONE: w->put.zone = ff_text(value); return CLI_OK;
    case CRON: w->put.expression = ff_text(value); return CLI_OK;
    case LANE: w->put.lane_id = ff_text(value); return CLI_OK;
    case PAYLOAD:
    case POLICY: return take_data(cli, w, option, value);
    case TAG:
      return cli_pairs_add(&w->tags, value)
                 ? CLI_OK
                 : cli_usage(cli, "--tag expects KEY=VALUE, got '%s'", value);
    case PRIORITY:
      if (!cli_parse_number(value, 0, 9000, &n))
        return cli_usage(cli, "--priority expects a number from 0 to 9000, got '%s'", value);
      w->put.priority = (int32_t)n;
      return CLI_OK;
    case FORCE: return CLI_OK;
    case MISSED: return take_word(cli, option, value, &w->put.missed);
    case OVERLAP: return take_word(cli, option, value, &w->put.overlap);
    case JITTER:
      if (!cli_parse_duration(value, &n))
        return cli_usage(cli, "--jitter expects a duration such as 30s, got '%s'", value);
      w->put.jitter_ms = (uint64_t)n;
      return CLI_OK;
    case TASK: w->put.execution_kind = ff_text(value); return CLI_OK;
    case DYNAMIC: w->put.dynamic = true; return CLI_OK;
    case NOTE: w->note = value; return CLI_OK;
    case MAKE_UP: w->make_up = true; return CLI_OK;
    case NAME:
      w->put.source = ff_text(value);
      if (*value && !strpbrk(value, "/\\") && strcmp(value, "task") != 0) return CLI_OK;
      return cli_usage(cli, "--name expects a name other than 'task', without slashes, got '%s'",
                       value);
    case FROM: return take_time(cli, w, option, value, &w->from_ms);
    case UNTIL: return take_time(cli, w, option, value, &w->until_ms);
    case START_AT: return take_time(cli, w, option, value, &w->put.start_at);
    case END_AT: return take_time(cli, w, option, value, &w->put.end_at);
    default:
      return cli_parse_number(value, 1, TIMES_MAX, &w->count)
                 ? CLI_OK
                 : cli_usage(cli, "--count expects a number from 1 to %d, got '%s'", TIMES_MAX,
                             value);
  }
}

static int run_schedule(struct cli *cli, int argc, char **argv) {
  struct wishes w = {.put = FF_ARGS(put_schedule), .lengths = WITH(FROM) | WITH(UNTIL)};
  struct cli_args args;
  int option, code = CLI_OK;
  cli_args_init(&args, cli, argc, argv);
  while (code == CLI_OK && (option = cli_args_next(&args)) >= 0)
    code = parse_option(cli, &w, option, args.value);
  w.put.namespace_ = ff_text(cli->namespace_);
  if (code == CLI_OK)
    code = option == CLI_ARGS_END ? run_words(cli, &args, &w) : cli_args_stop(option);
  cli_pairs_fini(&w.tags);
  free(w.payload);
  free(w.policy);
  return code;
}

const struct cli_verb cli_verb_schedule = {
    .name = "schedule",
    .summary = "run tasks on a cron schedule or at an interval",
    .usage =
        "schedule put NAME 'EXPRESSION' TASK [--zone ZONE] [--queue QUEUE] …\n"
        "       | edit NAME [--cron 'EXPRESSION'] [--zone ZONE] [--end-at WHEN] …\n"
        "       | list | get NAME | pause NAME | resume NAME [--make-up] | run NAME\n"
        "       | backfill NAME --from WHEN [--until WHEN] [--force] | delete NAME\n"
        "       | apply FILE [--task TASK] | next 'EXPRESSION' [--zone ZONE] [--from WHEN] [-n "
        "N]",
    .examples =
        "ff schedule put report '30 2 * * *' report --zone Europe/Berlin\n"
        "ff schedule put sync 'every 90s' sync --overlap queue --payload '{\"full\":false}'\n"
        "ff schedule edit report --cron '0 3 * * *'\n"
        "ff schedule pause report --note 'until the disk is replaced'\n"
        "ff schedule resume report --make-up\n"
        "ff schedule next '0 9 * * mon-fri' --zone America/New_York -n 10",
    .notes =
        "A cron expression has five fields: minute, hour, day of month, month and day of\n"
        "week. If daylight saving time (DST) skips a scheduled time, the run starts at the\n"
        "end of the gap. If DST repeats a time, the run starts at the first occurrence.\n"
        "Expressions with * as the hour follow elapsed time instead.\n"
        "The day of month can be L (the last day) or L-2. The day of week can be fri#2 (the\n"
        "second Friday) or fri#L (the last one).\n"
        "\n"
        "WHEN is a time (2027-03-28T00:00:30Z or @MILLISECONDS) or a duration such as 2h,\n"
        "which means \"from now\" for put and next, and \"ago\" for backfill.\n"
        "\n"
        "put replaces the whole definition, and edit changes only the options that you\n"
        "pass. To remove a date, use edit with --start-at none or --end-at none.\n"
        "\n"
        "next previews an expression without opening a store. run starts a run now, even if\n"
        "the schedule is paused. apply creates and updates the schedules in a YAML or JSON\n"
        "file, and deletes the schedules that were removed from that file.\n"
        "\n"
        "backfill creates runs only for the times that have never fired.\n"
        "\n"
        "apply --task cron reads a crontab instead. Each line becomes a schedule, and\n"
        "`ff work cron -- sh` runs the commands. Name the time zone with --zone or\n"
        "CRON_TZ. Set --name if the file's path can change. See doc/guides/shell-jobs.md.",
    .options = options,
    .words = "put edit list get pause resume run backfill delete apply next",
    .run = run_schedule,
};
