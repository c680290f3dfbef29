/*
 * ff stats: throughput, failures and latency for each task, or for one task over time.
 */
#include "cli/args.h"
#include "cli/operation.h"
#include "cli/output/out.h"
#include "cli/output/style.h"

#include <inttypes.h>

enum { PERIOD, INTERVAL };
static const struct cli_option options[] = {
    [PERIOD] = {"period", 0, "DURATION", "how far to look back, from 1m to 30d (default: 1h)"},
    [INTERVAL] = {"interval", 0, "1m|1h|6h", "resolution (default: at most 120 intervals)"},
    {NULL, 0, NULL, NULL},
};

static const char *count_text(uint64_t count, char out[32]) {
  snprintf(out, 32, "%" PRIu64, count);
  return out;
}

static const char *percentile_text(const struct ff_percentiles *p, uint64_t ms, char out[32]) {
  return p->count ? cli_span_text((int64_t)ms, out) : NULL;
}

static void add_row(struct cli_table *table, const char *label, const struct ff_stats *s) {
  char text[8][32];
  uint64_t failed = s->failed + s->timed_out, finished = s->completed + failed;
  if (finished) snprintf(text[2], 32, "%.1f%%", 100.0 * (double)failed / (double)finished);
  const char *cells[] = {label,
                         count_text(s->completed, text[0]),
                         count_text(failed, text[1]),
                         finished ? text[2] : NULL,
                         count_text(s->retried, text[3]),
                         percentile_text(&s->duration, s->duration.p50_ms, text[4]),
                         percentile_text(&s->duration, s->duration.p95_ms, text[5]),
                         percentile_text(&s->queue_delay, s->queue_delay.p95_ms, text[6])};
  cli_table_add(table, cells);
}

static bool is_idle(const struct ff_stats *s) {
  return !(s->started + s->completed + s->failed + s->timed_out + s->cancelled + s->retried);
}

static void print_table(const struct ff_read_stats_result *stats, bool over_time) {
  const char *headings[] = {over_time ? "TIME" : "TASK",
                            "COMPLETED",
                            "FAILED",
                            "FAILURE RATE",
                            "RETRIES",
                            "P50",
                            "P95",
                            "QUEUE P95"};
  const struct ff_stats_list *rows = over_time ? &stats->series : &stats->tasks;
  struct cli_table table;
  char label[272];
  cli_table_init(&table, headings, CLI_COUNT(headings));
  for (const struct ff_stats *s = rows->items; s < rows->items + rows->count; s++) {
    if (is_idle(s)) continue;
    if (over_time) add_row(&table, cli_time_text((int64_t)s->at, label), s);
    else add_row(&table, s->task.len ? cli_line(s->task, label, sizeof label) : "(no task)", s);
  }
  if (rows->count > 1) add_row(&table, "total", &stats->total);
  cli_table_print(&table, stdout);
}

static void show_oldest_run(struct cli *cli, struct ff_query_executions_args filter) {
  struct ff_query_executions_result page;
  char age[32], line[FF_ID_MAX + 64];
  filter.limit = 1;
  if (ff_query_executions(cli->engine, &filter, &page, NULL) != FF_OK) return;
  if (page.executions.count) {
    const struct ff_execution *run = page.executions.items;
    snprintf(line, sizeof line, "%s, created %s ago", run->execution_id.text,
             cli_span_text(cli_now_ms() - run->created_at, age));
    cli_show(stdout, "oldest", line);
  }
  ff_clear(&page);
}

/* The queue delay covers only runs that have started, so it looks healthy while a queue is stuck. */
static int show_backlog(struct cli *cli, struct ff_str task) {
  static const uint8_t statuses[] = {FF_run_status_queued, FF_run_status_throttled,
                                     FF_run_status_paused};
  struct ff_count_runs_args call = FF_ARGS(count_runs);
  struct ff_count_runs_result counted;
  struct ff_error error = {0};
  char line[128];
  size_t used = 0;
  call.filter = *FF_WITH(query_executions, .status = ff_text("queued,throttled,paused"),
                         .execution_kind = task);
  if (ff_count_runs(cli->engine, &call, &counted, &error) != FF_OK) return cli_fail(cli, &error);
  for (size_t i = 0; i < CLI_COUNT(statuses); i++) {
    const char *status = ff_word(FF_WORD_run_status, statuses[i]);
    uint64_t runs = 0;
    bool more = false;
    for (size_t k = 0; k < counted.groups.count; k++)
      if (counted.groups.items[k].status == statuses[i]) runs += counted.groups.items[k].count;
    for (size_t k = 0; k < counted.more.count; k++)
      more |= text_equal_c(counted.more.items[k], status);
    if (!i || runs || more)
      used += (size_t)snprintf(line + used, sizeof line - used, "%s%" PRIu64 "%s %s", i ? ", " : "",
                               runs, more ? "+" : "", status);
  }
  putchar('\n');
  cli_show(stdout, "backlog", line);
  if (counted.groups.count) show_oldest_run(cli, call.filter);
  ff_clear(&counted);
  return CLI_OK;
}

static int show_stats(struct cli *cli, const struct ff_read_stats_args *call) {
  struct ff_read_stats_result stats;
  struct ff_error error = {0};
  char from[32];
  if (ff_read_stats(cli->engine, call, &stats, &error) != FF_OK) return cli_fail(cli, &error);
  if (cli->format != CLI_TABLE) {
    cli_print_json("read_stats", &stats);
  } else if (is_idle(&stats.total)) {
    cli_print_line("No runs started or finished since %s. Use --period to look further back.",
                   cli_time_text((int64_t)stats.from, from));
  } else {
    print_table(&stats, call->task.ptr != NULL);
  }
  ff_clear(&stats);
  return cli->format == CLI_TABLE ? show_backlog(cli, call->task) : CLI_OK;
}

static int run_stats(struct cli *cli, int argc, char **argv) {
  struct ff_read_stats_args call = FF_ARGS(read_stats);
  struct cli_args args;
  int option;
  cli_args_init(&args, cli, argc, argv);
  while ((option = cli_args_next(&args)) >= 0) {
    if (option == PERIOD) call.period = ff_text(args.value);
    else call.interval = ff_text(args.value);
  }
  if (option != CLI_ARGS_END) return cli_args_stop(option);
  if (args.word_count > 1)
    return cli_usage(cli, "stats expects at most one task, got '%s' and '%s'", args.words[0],
                     args.words[1]);
  if (args.word_count) call.task = ff_text(args.words[0]);
  int code = cli_open(cli, CLI_READ);
  return code == CLI_OK ? show_stats(cli, &call) : code;
}

const struct cli_verb cli_verb_stats = {
    .name = "stats",
    .summary = "show throughput, failures and latency for each task",
    .usage = "stats [TASK] [--period DURATION] [--interval 1m|1h|6h]",
    .examples = "ff stats\nff stats report --period 7d",
    .notes =
        "With a task, shows one row for each interval in which the task was active.\n"
        "\n"
        "FAILED includes runs that timed out. RETRIES counts failed attempts of runs\n"
        "and steps that were retried. P50 and P95 are the duration of a run's last\n"
        "attempt, including its waits. QUEUE P95 is the delay before the first attempt.\n"
        "It omits runs that are still queued, so the table also shows the backlog.\n"
        "\n"
        "Statistics cover all servers, are stored for 30 days and can lag by 5 seconds.",
    .options = options,
    .run = run_stats,
    .watches = true,
};
