/*
 * How `ff top` shows what it has seen: three tables that fit the terminal, or one JSON object.
 */
#include "cli/args.h"
#include "cli/output/out.h"
#include "cli/output/style.h"
#include "top.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

/* AROUND: rows that are no lane, worker or failure. */
enum { AROUND = 12 };

/* They are what has changed since another look. */
static bool has_rates(const struct top *top) { return top->span_ms > 0; }

static double rate_of(const struct top *top, size_t ended) {
  return has_rates(top) ? (double)ended * 1000.0 / (double)top->span_ms : 0.0;
}

static bool is_idle(const struct top_lane *lane) {
  size_t runs = lane->ended;
  for (size_t i = 0; i < FF_run_status_COUNT; i++) runs += lane->counts[i];
  return !runs;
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

static const char *format_count(const struct top *top, const size_t *counts, uint8_t status,
                                char out[24]) {
  snprintf(out, 24, "%zu%s", counts[status], top->is_lower_bound[status] ? "+" : "");
  return out;
}

/* "2 retrying, 1 sleeping". The statuses that need attention come first, because a narrow terminal cuts the end. */
static const char *list_waits(const struct top *top, const size_t *counts, char *out,
                              size_t out_size) {
  static const uint8_t order[] = {
      FF_run_status_retrying, FF_run_status_awaiting_approval, FF_run_status_throttled,
      FF_run_status_paused,   FF_run_status_awaiting_signal,   FF_run_status_awaiting_children,
      FF_run_status_sleeping, FF_run_status_scheduled,         FF_run_status_none};
  out[0] = '\0';
  for (size_t i = 0; i < CLI_COUNT(order); i++) {
    size_t used = strlen(out);
    if (counts[order[i]])
      snprintf(out + used, out_size - used, "%s%s %s", used ? ", " : "",
               format_count(top, counts, order[i], (char[24]){0}),
               order[i] ? ff_word(FF_WORD_run_status, order[i]) : "other");
  }
  return out;
}

static void add_lane(const struct top *top, const struct top_lane *lane, struct cli_table *table) {
  char queued[24], running[24], rate[24] = "", waits[400];
  if (has_rates(top)) snprintf(rate, sizeof rate, "%.1f", rate_of(top, lane->ended));
  const char *cells[] = {lane->name,
                         format_count(top, lane->counts, FF_run_status_queued, queued),
                         format_count(top, lane->counts, FF_run_status_running, running),
                         rate,
                         ff_word(FF_WORD_lane_state, lane->state),
                         list_waits(top, lane->counts, waits, sizeof waits)};
  cli_table_add(table, cells);
}

static void show_lanes(const struct top *top, size_t most) {
  static const char *const headings[] = {"QUEUE",  "QUEUED", "RUNNING",
                                         "DONE/S", "STATE",  "WAITING"};
  struct cli_table table;
  size_t i = 0;
  cli_table_init(&table, headings, CLI_COUNT(headings));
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

static void show_lower_bounds(const struct top *top) {
  const char *separator = "only partly counted: ";
  for (int status = 1; status < FF_run_status_COUNT; status++) {
    if (!top->is_lower_bound[status]) continue;
    printf("%s%s", separator, ff_word(FF_WORD_run_status, status));
    separator = ", ";
  }
  putchar('\n');
}

static void show_heading(const struct top *top) {
  char url[4200], at[32], queued[24], running[24], paused[24];
  size_t all[FF_run_status_COUNT] = {0}, ended = 0;
  for (size_t i = 0; i < top->lane_count; i++) {
    for (size_t k = 0; k < FF_run_status_COUNT; k++) all[k] += top->lanes[i].counts[k];
    ended += top->lanes[i].ended;
  }
  printf("%s  %s  %s queued, %s running", cli_time_text(top->at, at),
         cli_url_shown(top->cli, url, sizeof url),
         format_count(top, all, FF_run_status_queued, queued),
         format_count(top, all, FF_run_status_running, running));
  if (all[FF_run_status_paused])
    printf(", %s paused", format_count(top, all, FF_run_status_paused, paused));
  if (has_rates(top)) printf(", %.1f done/s", rate_of(top, ended));
  putchar('\n');
  if (top->has_lower_bounds) show_lower_bounds(top);
  putchar('\n');
}

void top_show(struct top *top, size_t rows) {
  size_t live = arrange(top);
  /* Lanes have what the others leave. */
  size_t workers = least(live, rows ? 3 + rows / 8 : SIZE_MAX);
  size_t failures = least(top->failures.count, rows ? 3 + rows / 8 : SIZE_MAX);
  size_t taken = AROUND + workers + failures;
  show_heading(top);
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
    const size_t *c = lane->counts;
    size_t waiting = c[FF_run_status_queued] + c[FF_run_status_paused];
    size_t delayed = c[FF_run_status_scheduled] + c[FF_run_status_sleeping] +
                     c[FF_run_status_retrying] + c[FF_run_status_throttled];
    size_t blocked = c[FF_run_status_awaiting_signal] + c[FF_run_status_awaiting_approval] +
                     c[FF_run_status_awaiting_children];
    fputs(i ? ",{" : "{", stdout);
    text_member("lane_id", lane->name);
    printf(
        ",\"state\":\"%s\",\"waiting\":%zu,\"running\":%zu,\"delayed\":%zu,\"blocked\":%zu,"
        "\"done_per_s\":%.2f}",
        ff_word(FF_WORD_lane_state, lane->state), waiting, c[FF_run_status_running], delayed,
        blocked, rate_of(top, lane->ended));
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
  printf("],\"counted_all\":%s}\n", top->has_lower_bounds ? "false" : "true");
}
