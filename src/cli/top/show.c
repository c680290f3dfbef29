/*
 * How `ff top` shows what it has seen: three tables that fit the terminal, or one JSON object.
 */
#include "cli/args.h"
#include "cli/output/out.h"
#include "cli/output/status.h"
#include "cli/output/style.h"
#include "top.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

/* AROUND: rows that are no lane, worker or failure. OLD_MS: older counts say so. */
enum { AROUND = 12, OLD_MS = 3000 };

/* They are what has changed since another look. */
static bool has_rates(const struct top *top) { return top->span_ms > 0; }

static double rate_of(const struct top *top, size_t ended) {
  return has_rates(top) ? (double)ended * 1000.0 / (double)top->span_ms : 0.0;
}

static bool is_idle(const struct top_lane *lane) {
  const struct top_counts *c = &lane->counts;
  return c->waiting + c->running + c->delayed + c->blocked + lane->ended == 0;
}

/* Lanes where something happens first, else by name: a lane stays where it is while it is looked at. */
static int by_use(const void *a, const void *b) {
  const struct top_lane *x = a, *y = b;
  return is_idle(x) != is_idle(y) ? is_idle(x) - is_idle(y) : strcmp(x->name, y->name);
}

/* Live ones first: the others are gone, unless they work without having registered. */
static int by_life(const void *a, const void *b) {
  const struct top_worker *x = a, *y = b;
  bool x_gone = !x->heard_ms && !x->running, y_gone = !y->heard_ms && !y->running;
  return x_gone != y_gone ? x_gone - y_gone : strcmp(x->instance, y->instance);
}

/* How many workers there are to show. */
static size_t arrange(struct top *top) {
  size_t live = 0;
  if (top->lane_count) qsort(top->lanes, top->lane_count, sizeof *top->lanes, by_use);
  top->lanes_by_name = false;
  if (top->worker_count) qsort(top->workers, top->worker_count, sizeof *top->workers, by_life);
  while (live < top->worker_count && (top->workers[live].heard_ms || top->workers[live].running))
    live++;
  return live;
}

static void print_rest(size_t shown, size_t count, const char *what) {
  if (shown < count) printf("… and %zu more %s\n", count - shown, what);
}

/* "2 retrying, 1 sleeping". The statuses that need attention come first, because a narrow terminal cuts the end. */
static const char *list_waits(const struct top_counts *counts, char *out, size_t out_size) {
  static const uint8_t order[] = {FF_run_status_retrying,          FF_run_status_awaiting_approval,
                                  FF_run_status_throttled,         FF_run_status_paused,
                                  FF_run_status_awaiting_signal,   TOP_DEPENDENCIES,
                                  FF_run_status_awaiting_children, FF_run_status_sleeping,
                                  FF_run_status_scheduled,         FF_run_status_none};
  out[0] = '\0';
  for (size_t i = 0; i < CLI_COUNT(order); i++) {
    size_t count = counts->statuses[order[i]], used = strlen(out);
    const char *word = order[i] == TOP_DEPENDENCIES ? CLI_AWAITING_DEPENDENCIES
                       : order[i]                   ? ff_word(FF_WORD_run_status, order[i])
                                                    : "other";
    if (count) snprintf(out + used, out_size - used, "%s%zu %s", used ? ", " : "", count, word);
  }
  return out;
}

static void add_lane(const struct top *top, const struct top_lane *lane, struct cli_table *table) {
  const struct top_counts *c = &lane->counts;
  const size_t counts[] = {true ? c->statuses[FF_run_status_queued] : c->waiting,
                           c->running, c->delayed, c->blocked};
  char numbers[CLI_COUNT(counts)][24], rate[24] = "", waits[400];
  for (size_t k = 0; k < CLI_COUNT(counts); k++)
    snprintf(numbers[k], sizeof numbers[k], "%zu", counts[k]);
  if (has_rates(top)) snprintf(rate, sizeof rate, "%.1f", rate_of(top, lane->ended));
  const char *state = ff_word(FF_WORD_lane_state, lane->state);
  const char *states[] = {lane->name, numbers[0], numbers[1], numbers[2], numbers[3], rate, state};
  const char *statuses[] = {lane->name, numbers[0], numbers[1],
                            rate,       state,      list_waits(c, waits, sizeof waits)};
  cli_table_add(table, true ? statuses : states);
}

static void show_lanes(const struct top *top, size_t most) {
  static const char *const states[] = {"QUEUE",   "WAITING", "RUNNING", "DELAYED",
                                       "BLOCKED", "DONE/S",  "STATE"};
  static const char *const statuses[] = {"QUEUE",  "QUEUED", "RUNNING",
                                         "DONE/S", "STATE",  "WAITING"};
  struct cli_table table;
  size_t i = 0;
  if (true) cli_table_init(&table, statuses, CLI_COUNT(statuses));
  else cli_table_init(&table, states, CLI_COUNT(states));
  for (; i < top->lane_count && i < most; i++) add_lane(top, &top->lanes[i], &table);
  cli_table_print(&table, stdout);
  print_rest(i, top->lane_count, "queues");
}

static void show_workers(const struct top *top, size_t live, size_t most) {
  static const char *const headings[] = {"WORKER", "RUNNING", "HEARTBEAT", "QUEUES"};
  struct cli_table table;
  size_t i = 0;
  if (!live) {
    puts("no live workers");
    return;
  }
  cli_table_init(&table, headings, CLI_COUNT(headings));
  for (; i < live && i < most; i++) {
    const struct top_worker *worker = &top->workers[i];
    char running[24], span[32] = "", heard[40] = "";
    snprintf(running, sizeof running, "%zu", worker->running);
    if (worker->heard_ms)
      snprintf(heard, sizeof heard, "%s ago", cli_span_text(top->at - worker->heard_ms, span));
    const char *cells[] = {worker->instance, running, heard, worker->lanes};
    cli_table_add(&table, cells);
  }
  cli_table_print(&table, stdout);
  print_rest(i, live, "workers");
}

static void show_failures(const struct top *top, size_t most) {
  static const char *const headings[] = {"FAILED", "RUN", "QUEUE", "TASK", "ERROR"};
  struct cli_table table;
  if (!top->failures.count) return;
  putchar('\n');
  cli_table_init(&table, headings, CLI_COUNT(headings));
  for (size_t i = 0; i < top->failures.count && i < most; i++) {
    const struct top_failure *f = &top->failures.items[i];
    char span[32], when[40];
    snprintf(when, sizeof when, "%s ago", cli_span_text(top->at - f->at, span));
    const char *cells[] = {when, f->id.text, f->lane, f->kind, f->reason};
    cli_table_add(&table, cells);
  }
  cli_table_print(&table, stdout);
}

static size_t least(size_t a, size_t b) { return a < b ? a : b; }

static void show_heading(const struct top *top, bool once) {
  char url[4200], at[32], span[32];
  struct top_counts all = {0};
  size_t ended = 0;
  int64_t age = cli_monotonic_ms() - top->counted_at;
  for (size_t i = 0; i < top->lane_count; i++) {
    all.waiting += top->lanes[i].counts.waiting;
    for (size_t k = 0; k < TOP_STATUSES; k++) all.statuses[k] += top->lanes[i].counts.statuses[k];
    all.running += top->lanes[i].counts.running;
    ended += top->lanes[i].ended;
  }
  printf("%s  %s  %zu %s, %zu running", cli_time_text(top->at, at),
         cli_url_shown(top->cli, url, sizeof url),
         true ? all.statuses[FF_run_status_queued] : all.waiting,
         true ? "queued" : "waiting", all.running);
  if (true && all.statuses[FF_run_status_paused])
    printf(", %zu paused", all.statuses[FF_run_status_paused]);
  if (has_rates(top)) printf(", %.1f done/s", rate_of(top, ended));
  putchar('\n');
  const char *subject = top->has_indexed_counts ? "other statuses: " : "";
  if (!top->counted_at && once)
    printf("%scounted only the oldest %zu unfinished runs; use --timeout 10s to count more\n",
           subject, top->sweep.seen);
  else if (!top->counted_at)
    printf("%sstill counting: showing the oldest %zu unfinished runs\n", subject, top->sweep.seen);
  else if (age > OLD_MS) printf("%scounted %s ago\n", subject, cli_span_text(age, span));
  putchar('\n');
}

void top_show(struct top *top, size_t rows) {
  size_t live = arrange(top);
  /* Lanes have what the others leave. */
  size_t workers = least(live, rows ? 3 + rows / 8 : SIZE_MAX);
  size_t failures = least(top->failures.count, rows ? 3 + rows / 8 : SIZE_MAX);
  size_t taken = AROUND + workers + failures;
  show_heading(top, !rows);
  show_lanes(top, !rows ? SIZE_MAX : rows > taken + 3 ? rows - taken : 3);
  putchar('\n');
  show_workers(top, live, workers);
  show_failures(top, failures);
}

/* ---- JSON ---- */

static void text_member(const char *name, const char *text) {
  printf("\"%s\":", name);
  cli_json_text(stdout, text, strlen(text));
}

void top_show_json(struct top *top) {
  size_t live = arrange(top);
  printf("{\"at\":%" PRId64 ",\"lanes\":[", top->at);
  for (size_t i = 0; i < top->lane_count; i++) {
    const struct top_lane *lane = &top->lanes[i];
    fputs(i ? ",{" : "{", stdout);
    text_member("lane_id", lane->name);
    printf(",\"state\":\"%s\",\"waiting\":%zu,\"running\":%zu,\"delayed\":%zu,\"blocked\":%zu,"
           "\"done_per_s\":%.2f}",
           ff_word(FF_WORD_lane_state, lane->state), lane->counts.waiting, lane->counts.running,
           lane->counts.delayed, lane->counts.blocked, rate_of(top, lane->ended));
  }
  fputs("],\"workers\":[", stdout);
  for (size_t i = 0; i < live; i++) {
    fputs(i ? ",{" : "{", stdout);
    text_member("worker_instance_id", top->workers[i].instance);
    printf(",\"running\":%zu,\"last_heartbeat_ms\":%" PRId64 "}", top->workers[i].running,
           top->workers[i].heard_ms);
  }
  fputs("],\"failures\":[", stdout);
  for (size_t i = 0; i < top->failures.count; i++) {
    const struct top_failure *f = &top->failures.items[i];
    printf("%s{\"execution_id\":\"%s\",\"completed_at\":%" PRId64 ",", i ? "," : "", f->id.text,
           f->at);
    text_member("lane_id", f->lane);
    putchar(',');
    text_member("execution_kind", f->kind);
    putchar(',');
    text_member("failure_reason", f->reason);
    putchar('}');
  }
  printf("],\"counted_all\":%s}\n", top->counted_at ? "true" : "false");
}
