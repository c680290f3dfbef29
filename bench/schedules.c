/*
 * `schedules`: the time until 10,000 schedules that are due at once have created their runs. On PostgreSQL and Valkey,
 * two servers compete. `schedules.idle`: the cost of a server with 100,000 schedules while none is due.
 */
#include "cli/args.h"
#include "bench.h"
#include "cli/output/out.h"

#include <inttypes.h>
#include <string.h>

enum { DUE = 10000, IDLE = 100000, CALLERS = 64, PAGE = 1000, SECONDS = 20 };
#define MINUTE_MS 60000
#define SETTLE_NS 5000000000
#define LOOK_NS 250000000
#define PATIENCE_MS 120000

struct schedules {
  struct bench *b;
  struct ff_engine *engine;
  const char *lane; /* also the namespace */
  char expression[64];
  uint64_t count;
  struct bench_trouble trouble;
};

/* ---- creating schedules ---- */

static void put(void *shared, unsigned caller) {
  struct schedules *s = shared;
  for (uint64_t i = caller; i < s->count && !s->trouble.any && !bench_stopped(); i += CALLERS) {
    struct ff_put_schedule_args args = FF_ARGS(put_schedule);
    struct ff_error error;
    char name[32];
    snprintf(name, sizeof name, "s-%06" PRIu64, i);
    args.name = ff_text(name);
    args.namespace_ = args.lane_id = ff_text(s->lane);
    args.execution_kind = ff_text("bench");
    args.expression = ff_text(s->expression);
    if (ff_put_schedule(s->engine, &args, NULL, &error) != FF_OK)
      bench_give_up(&s->trouble, &error);
  }
}

static int put_all(struct schedules *s) {
  if (bench_parallel(CALLERS, put, s) < 0) return CLI_UNREACHABLE;
  return bench_stopped() ? CLI_INTERRUPTED : bench_outcome(s->b, &s->trouble);
}

/* ---- due at once ---- */

static bool all_of_page_ran(const struct ff_schedules *page) {
  for (size_t i = 0; i < page->count; i++)
    if (!page->items[i].run_count) return false;
  return true;
}

/* Polls the first page that has a schedule without a run. */
static int wait_for_runs(struct schedules *s, int64_t until_ms) {
  struct ff_list_schedules_args args = FF_ARGS(list_schedules);
  struct ff_error error = {0};
  char cursor[600] = "";
  bool more = true;
  args.namespace_ = ff_text(s->lane);
  args.limit = PAGE;
  while (more && !bench_stopped()) {
    struct ff_list_schedules_result page;
    args.cursor = ff_text(cursor);
    if (ff_list_schedules(s->engine, &args, &page, &error) != FF_OK)
      return cli_fail(s->b->cli, &error);
    bool ran = all_of_page_ran(&page.schedules);
    if (ran) more = page.next_cursor.len != 0;
    if (ran) cli_str(page.next_cursor, cursor, sizeof cursor);
    ff_clear(&page);
    if (!ran && cli_now_ms() > until_ms)
      return cli_error(CLI_REFUSED, "some schedules did not fire within %d s", PATIENCE_MS / 1000);
    if (!ran) bench_sleep_until_ns(bench_now_ns() + LOOK_NS);
  }
  return bench_stopped() ? CLI_INTERRUPTED : CLI_OK;
}

/* Counts the runs, and finds when the last one was created. */
static int count_runs(struct schedules *s, uint64_t *count, int64_t *last_ms) {
  struct ff_query_executions_args args = FF_ARGS(query_executions);
  struct ff_error error = {0};
  char cursor[600] = "";
  args.lane_id = ff_text(s->lane);
  args.limit = PAGE;
  do {
    struct ff_query_executions_result page;
    args.cursor = ff_text(cursor);
    if (ff_query_executions(s->engine, &args, &page, &error) != FF_OK)
      return cli_fail(s->b->cli, &error);
    *count += page.executions.count;
    for (size_t i = 0; i < page.executions.count; i++)
      if (page.executions.items[i].created_at > *last_ms)
        *last_ms = page.executions.items[i].created_at;
    cli_str(page.next_cursor, cursor, sizeof cursor);
    ff_clear(&page);
  } while (cursor[0]);
  return CLI_OK;
}

/* The next full minute by which all schedules will have been created. */
static int64_t choose_instant(struct schedules *s) {
  int64_t at_ms = (cli_now_ms() + 10000 + (int64_t)s->count) / MINUTE_MS * MINUTE_MS + MINUTE_MS;
  int64_t minute = at_ms / MINUTE_MS;
  snprintf(s->expression, sizeof s->expression, "%d %d * * *", (int)(minute % 60),
           (int)(minute / 60 % 24));
  return at_ms;
}

static int race(struct schedules *s, const struct bench_store *store, int servers) {
  struct bench_line line;
  uint64_t runs = 0;
  int64_t last_ms = 0, at_ms = choose_instant(s);
  int code = put_all(s);
  if (code == CLI_OK && cli_now_ms() > at_ms)
    code = cli_error(CLI_REFUSED, "creating the schedules took too long; try a smaller -n");
  if (code == CLI_OK) bench_sleep_until_ns(bench_now_ns() + (at_ms - cli_now_ms()) * 1000000);
  if (code == CLI_OK) code = wait_for_runs(s, at_ms + PATIENCE_MS);
  if (code == CLI_OK) code = count_runs(s, &runs, &last_ms);
  if (code != CLI_OK) return code;
  double seconds = (double)(last_ms - at_ms) / 1e3;
  bench_line_init(&line, "schedules", store->durability, s->count);
  line.per_s = (double)runs / seconds;
  bench_line_note(&line,
                  "%" PRIu64 " runs from %" PRIu64
                  " schedules, the last %.2f s after the due "
                  "time",
                  runs, s->count, seconds);
  bench_line_note(&line, "%d server%s", servers, servers == 1 ? "" : "s");
  bench_print(s->b, &line);
  return CLI_OK;
}

static bool is_shared(const struct bench *b) {
  return b->kind == BENCH_STORE_OTHER && strncmp(b->url, "sqlite:", 7) != 0;
}

static int open_served(struct bench *b, struct bench_store *store) {
  b->served = true;
  int code = bench_store_open(b, false, store);
  b->served = false;
  return code;
}

int bench_schedules(struct bench *b) {
  struct schedules s = {.b = b, .count = b->n ? (uint64_t)b->n : DUE};
  struct bench_store store;
  struct bench_server *rival = NULL;
  char lane[64];
  int code = open_served(b, &store);
  if (code != CLI_OK) return code;
  bench_lane_name(b, lane);
  s.engine = store.engine;
  s.lane = lane;
  if (is_shared(b)) code = bench_server_start(b, b->url, &rival);
  if (code == CLI_OK) code = race(&s, &store, rival ? 2 : 1);
  bench_server_stop(rival);
  bench_store_close(&store);
  return code;
}

/* ---- idle schedules ---- */

/* Returns the server's CPU time in ms. */
static double watch(const struct bench_store *store, int64_t seconds) {
  pid_t pid = bench_server_pid(store->server);
  bench_sleep_until_ns(bench_now_ns() + SETTLE_NS);
  struct bench_usage before = bench_usage_of(pid);
  bench_sleep_until_ns(bench_now_ns() + seconds * 1000000000);
  struct bench_usage now = bench_usage_of(pid);
  return (double)(now.cpu_ns - before.cpu_ns) / 1e6;
}

int bench_schedules_idle(struct bench *b) {
  struct schedules s = {.b = b, .count = b->n ? (uint64_t)b->n : IDLE, .expression = "@yearly"};
  int64_t seconds = b->seconds ? b->seconds : SECONDS;
  struct bench_store store;
  struct bench_line line;
  char lane[64];
  int code = open_served(b, &store);
  if (code != CLI_OK) return code;
  bench_lane_name(b, lane);
  s.engine = store.engine;
  s.lane = lane;
  double without_ms = watch(&store, seconds);
  code = put_all(&s);
  if (code == CLI_OK) {
    double with_ms = watch(&store, seconds);
    bench_line_init(&line, "schedules.idle", store.durability, s.count);
    bench_line_note(&line,
                    "an idle server uses %.0f ms of CPU time in %" PRId64 " s with %" PRIu64
                    " schedules, %.0f ms without",
                    with_ms, seconds, s.count, without_ms);
    bench_print(b, &line);
  }
  bench_store_close(&store);
  return bench_stopped() ? CLI_INTERRUPTED : code;
}
