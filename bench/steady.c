/*
 * `steady`: a hundred workers whose tasks take half as long as their leases, for minutes. Nothing may be late, no
 * lease be lost, and the last minute be as quick as the first. `http.steady`: the workers call a server.
 *
 * Each worker is a runtime of its own, with its own renewals. Work arrives at nine tenths of what they can do.
 */
#include "cli/args.h"
#include "bench.h"

#include <flowfabric/runtime.h>

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#define WORKERS 100
#define TASK_MS 3000
#define LEASE_MS 6000
#define DEADLINE_MS 60000
#define LONG_S 300
#define SHORT_S 30 /* up to here everything is a tenth as long */
#define STOP_MS 1000
#define PARTS 5 /* of the whole time: the first is compared with the last */

struct steady {
  struct bench *b;
  struct bench_store store;
  const char *lane;
  int64_t seconds, task_ms, start_ns, end_ns;
  struct ff_runtime *workers[WORKERS];
  uint64_t submitted, missed, lost; /* missed: deadlines; lost: leases */
  pthread_mutex_t lock; /* of the times */
  struct bench_times first, last, all;
  uint64_t resident_first, resident_last;
  struct bench_usage used;
  struct bench_trouble trouble;
};

/* ---- the workers ---- */

static void note_start(struct steady *s, int64_t submitted_ns) {
  int64_t now = bench_now_ns(), part = (s->end_ns - s->start_ns) / PARTS;
  pthread_mutex_lock(&s->lock);
  bench_times_add(&s->all, now - submitted_ns);
  if (submitted_ns < s->start_ns + part) bench_times_add(&s->first, now - submitted_ns);
  if (submitted_ns >= s->end_ns - part) bench_times_add(&s->last, now - submitted_ns);
  pthread_mutex_unlock(&s->lock);
}

static int handle(struct ff_job *job, void *user) {
  struct steady *s = user;
  const struct ff_task *task = ff_job_task(job);
  int64_t submitted_ns;
  if (task->input_payload.len < sizeof(submitted_ns)) return 1;
  memcpy(&submitted_ns, task->input_payload.ptr, sizeof(submitted_ns));
  if (task->lease_epoch == 1) note_start(s, submitted_ns);
  bench_sleep_until_ns(bench_now_ns() + s->task_ms * 1000000);
  return 0;
}

static struct ff_runtime *hire(struct steady *s, unsigned index, struct ff_error *error) {
  struct ff_runtime_options options = FF_RUNTIME_OPTIONS_INIT;
  struct ff_str lane = ff_text(s->lane);
  struct ff_runtime *worker;
  char name[32];
  snprintf(name, sizeof(name), "bench-steady-%u", index);
  options.lane_ids = (struct ff_strs){&lane, 1};
  options.worker_id = ff_text(name);
  options.lease_ttl_ms = (uint64_t)(s->task_ms * LEASE_MS / TASK_MS);
  if (ff_runtime_new(s->store.engine, &options, &worker, error) != FF_OK) return NULL;
  ff_runtime_on(worker, NULL, handle, s);
  return worker;
}

/* ---- the work ---- */

static bool submit(struct steady *s) {
  struct ff_submit_args args = FF_ARGS(submit);
  struct ff_submit_result result;
  struct ff_error error;
  int64_t now = bench_now_ns();
  args.lane_id = ff_text(s->lane);
  args.input_payload = (struct ff_bytes){&now, sizeof(now)};
  args.deadline_at = cli_now_ms() + s->task_ms * DEADLINE_MS / TASK_MS;
  if (ff_submit(s->store.engine, &args, &result, &error) != FF_OK)
    return bench_give_up(&s->trouble, &error);
  ff_clear(&result);
  s->submitted++;
  return true;
}

static uint64_t resident(const struct steady *s) {
  return bench_resident_bytes(bench_server_pid(s->store.server));
}

/* Who did not end well missed its deadline. Each lease but the one that ended it well was lost, whether its worker
 * noticed or not. */
static bool count_missed(struct steady *s) {
  struct ff_query_executions_args args = FF_ARGS(query_executions);
  struct ff_query_executions_result page;
  struct ff_error error;
  char cursor[512] = "";
  args.lane_id = ff_text(s->lane);
  args.limit = 1000;
  uint64_t well = 0, leases = 0;
  do {
    args.cursor = ff_text(cursor);
    if (ff_query_executions(s->store.engine, &args, &page, &error) != FF_OK)
      return bench_give_up(&s->trouble, &error);
    for (size_t i = 0; i < page.executions.count; i++) {
      well += page.executions.items[i].terminal_outcome == FF_terminal_outcome_success;
      leases += page.executions.items[i].current_lease_epoch;
    }
    snprintf(cursor, sizeof(cursor), "%.*s", (int)page.next_cursor.len, page.next_cursor.ptr);
    ff_clear(&page);
  } while (cursor[0]);
  s->missed = s->submitted - well;
  s->lost = leases - well;
  return true;
}

/* Evenly, and then until all has ended or is too late anyway. */
static void feed(struct steady *s) {
  int64_t apart = s->task_ms * 1000000 * 10 / 9 / WORKERS;
  struct bench_usage start = bench_usage_now();
  struct bench_usage theirs = bench_usage_of(bench_server_pid(s->store.server));
  for (int64_t at = s->start_ns; at < s->end_ns && !bench_stopped(); at += apart) {
    bench_sleep_until_ns(at);
    if (!submit(s)) break;
    if (!s->resident_first && at > s->start_ns + (s->end_ns - s->start_ns) / PARTS)
      s->resident_first = resident(s);
  }
  s->resident_last = resident(s);
  s->used = bench_usage_since(&start);
  s->used.cpu_ns += bench_usage_of(bench_server_pid(s->store.server)).cpu_ns - theirs.cpu_ns;
  int64_t patience = bench_now_ns() + s->task_ms * DEADLINE_MS / TASK_MS * 1000000;
  do bench_sleep_until_ns(bench_now_ns() + s->task_ms * 1000000);
  while (!s->trouble.any && !bench_stopped() && count_missed(s) && s->missed &&
         bench_now_ns() < patience);
  for (unsigned i = 0; i < WORKERS; i++) ff_runtime_stop(s->workers[i], STOP_MS);
}

static void take_part(void *shared, unsigned index) {
  struct steady *s = shared;
  struct ff_error error;
  if (index == WORKERS) feed(s);
  else if (ff_runtime_run(s->workers[index], &error) != FF_OK) bench_give_up(&s->trouble, &error);
}

/* ---- what became of it ---- */

static void print(struct steady *s) {
  struct bench_line line;
  double minutes = (double)s->seconds / 60 * (PARTS - 1) / PARTS;
  bench_line_init(&line, s->store.server ? "http.steady" : "steady", s->store.durability,
                  s->submitted);
  line.per_s = (double)s->submitted / (double)s->seconds;
  line.p50_ms = bench_times_ms(&s->all, 0.5);
  line.p99_ms = bench_times_ms(&s->all, 0.99);
  line.p999_ms = bench_times_ms(&s->all, 0.999);
  bench_line_note(&line, "%llu deadlines missed; %llu leases lost", (unsigned long long)s->missed,
                  (unsigned long long)s->lost);
  bench_line_note(&line, "submit call to handler: p99 %.3f ms in the first fifth, %.3f in the last",
                  bench_times_ms(&s->first, 0.99), bench_times_ms(&s->last, 0.99));
  bench_line_note(&line, "%d workers for %lld s, tasks of %lld ms, leases of %lld ms", WORKERS,
                  (long long)s->seconds, (long long)s->task_ms,
                  (long long)(s->task_ms * LEASE_MS / TASK_MS));
  bench_line_note(&line, "%.2f%% of a core in total, including lease renewals",
                  100 * (double)s->used.cpu_ns / (double)s->used.wall_ns);
  bench_line_note(&line, "RSS %.1f MiB, %+.2f MiB per minute", (double)s->resident_last / 1048576,
                  ((double)s->resident_last - (double)s->resident_first) / 1048576 / minutes);
  bench_print(s->b, &line);
}

static int run(struct steady *s) {
  struct ff_error error;
  for (unsigned i = 0; i < WORKERS; i++)
    if ((s->workers[i] = hire(s, i, &error)) == NULL) return cli_fail(s->b->cli, &error);
  s->start_ns = bench_now_ns() + s->task_ms * 100000;
  s->end_ns = s->start_ns + s->seconds * 1000000000;
  if (bench_parallel(WORKERS + 1, take_part, s) < 0) return CLI_UNREACHABLE;
  if (!s->trouble.any && !bench_stopped()) print(s);
  return bench_outcome(s->b, &s->trouble);
}

static int measure(struct bench *b, bool http) {
  struct steady *s = cli_alloc(sizeof(*s));
  char lane[64];
  memset(s, 0, sizeof(*s));
  s->b = b, s->lane = lane;
  s->seconds = b->seconds ? b->seconds : LONG_S;
  s->task_ms = s->seconds > SHORT_S ? TASK_MS : TASK_MS / 10;
  pthread_mutex_init(&s->lock, NULL);
  bench_lane_name(b, lane);
  b->served = http;
  int code = bench_store_open(b, false, &s->store);
  b->served = false;
  if (code == CLI_OK) {
    code = run(s);
    for (unsigned i = 0; i < WORKERS; i++) ff_runtime_free(s->workers[i]);
    bench_store_close(&s->store);
  }
  pthread_mutex_destroy(&s->lock);
  free(s);
  return code;
}

int bench_steady(struct bench *b) { return measure(b, false); }
int bench_http_steady(struct bench *b) { return measure(b, true); }
