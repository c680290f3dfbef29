/*
 * `feed`: from the end of an execution in this process to a subscriber in another one, one at a time.
 *
 * The other process opens the same store itself, for reading only. What both say to each other stands in memory they
 * share; the clock is one.
 */
#include "cli/args.h"
#include "bench.h"
#include "cli/output/out.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#define APART_NS 5000000
#define PATIENCE_NS 5000000000

struct shared {
  char url[PATH_MAX + 64];
  _Atomic bool opened, ready, over, lost; /* the store; the subscription; the measurement; the reader */
  _Atomic int64_t called, returned; /* of the completion under way */
  _Atomic uint64_t seen;
  struct bench_times whole, behind; /* since the call; since the commit was known to the caller */
};

/* ---- the other process ---- */

static void note(struct shared *s, int64_t now) {
  int64_t returned = s->returned;
  bench_times_add(&s->whole, now - s->called);
  bench_times_add(&s->behind, returned > s->called ? now - returned : 0);
  s->seen++;
}

static void follow(struct shared *s, struct ff_engine *engine) {
  struct ff_subscribe_completion_args args = FF_ARGS(subscribe_completion);
  struct ff_subscribe_completion_result page;
  unsigned char cursor[256];
  args.limit = 10;
  while (!s->over) {
    if (ff_subscribe_completion(engine, &args, &page, NULL) != FF_OK) return;
    int64_t now = bench_now_ns();
    if (page.next_cursor.len > sizeof(cursor)) return;
    memcpy(cursor, page.next_cursor.ptr, page.next_cursor.len);
    args.cursor = (struct ff_bytes){cursor, page.next_cursor.len};
    for (size_t i = 0; i < page.events.count; i++) note(s, now);
    ff_clear(&page);
    args.max_wait_ms = 1000;
    s->ready = true;
  }
}

static void reader(struct shared *s, const char *token, pid_t parent) {
  struct ff_open_options options = FF_OPEN_OPTIONS_INIT;
  struct ff_engine *engine;
  while (!s->opened && !s->over && getppid() == parent)
    bench_sleep_until_ns(bench_now_ns() + 1000000);
  options.dev_mode = true;
  options.api_token = token;
  if (!s->over && ff_open(s->url, &options, &engine, NULL) == FF_OK) {
    follow(s, engine);
    ff_close(engine);
  }
  s->lost = true;
  _exit(0);
}

/* ---- this one ---- */

static bool one(struct shared *s, struct ff_engine *engine, const char *lane,
                struct ff_error *error) {
  struct ff_submit_args submit = FF_ARGS(submit);
  struct ff_submit_result submitted;
  struct ff_claim_args claim = FF_ARGS(claim);
  struct ff_claim_result claimed;
  struct ff_complete_args complete = FF_ARGS(complete);
  struct ff_complete_result completed;
  submit.lane_id = claim.lane_id = ff_text(lane);
  if (ff_submit(engine, &submit, &submitted, error) != FF_OK) return false;
  ff_clear(&submitted);
  claim.worker_id = claim.worker_instance_id = ff_text("bench-feed");
  claim.lease_ttl_ms = 60000;
  if (ff_claim(engine, &claim, &claimed, error) != FF_OK) return false;
  complete.handle = claimed.handle;
  ff_clear(&claimed);
  bench_sleep_until_ns(bench_now_ns() + APART_NS); /* what the claim told is over */
  s->called = bench_now_ns();
  if (ff_complete(engine, &complete, &completed, error) != FF_OK) return false;
  s->returned = bench_now_ns();
  ff_clear(&completed);
  return true;
}

static bool await(struct shared *s, uint64_t seen) {
  int64_t end = bench_now_ns() + PATIENCE_NS;
  while (!(seen ? s->seen >= seen : s->ready) && !s->lost && !bench_stopped()) {
    if (bench_now_ns() > end) return false;
    bench_sleep_until_ns(bench_now_ns() + 50000);
  }
  return !s->lost;
}

static int end_all(struct shared *s, struct bench *b, struct ff_engine *engine, uint64_t n) {
  struct ff_error error = {0};
  char lane[64];
  bench_lane_name(b, lane);
  bool heard = await(s, 0);
  for (uint64_t i = 1; i <= n && heard && !bench_stopped(); i++) {
    if (!one(s, engine, lane, &error)) return cli_fail(b->cli, &error);
    heard = await(s, i);
  }
  if (heard) return bench_stopped() ? CLI_INTERRUPTED : CLI_OK;
  return cli_error(CLI_UNREACHABLE, "the subscriber process received no events");
}

static void print(struct bench *b, const struct shared *s, const char *durability) {
  struct bench_line line;
  bench_line_init(&line, "feed", durability, s->seen);
  line.p50_ms = bench_times_ms(&s->whole, 0.5);
  line.p99_ms = bench_times_ms(&s->whole, 0.99);
  line.p999_ms = bench_times_ms(&s->whole, 0.999);
  bench_line_note(&line,
                  "time from calling complete until a subscriber in another process receives "
                  "the event");
  bench_line_note(&line, "after the call returns: p50 %.3f p99 %.3f ms",
                  bench_times_ms(&s->behind, 0.5), bench_times_ms(&s->behind, 0.99));
  bench_print(b, &line);
}

static int measure(struct bench *b, struct shared *s) {
  struct bench_store store;
  int code = bench_store_open(b, false, &store);
  if (code != CLI_OK) return code;
  if (store.path[0]) snprintf(s->url, sizeof(s->url), "sqlite:%s?mode=ro", store.path);
  else snprintf(s->url, sizeof(s->url), "%s", b->url);
  s->opened = true;
  code = end_all(s, b, store.engine, b->n ? (uint64_t)b->n : 500);
  if (code == CLI_OK) print(b, s, ff_durability(store.engine));
  bench_store_close(&store);
  return code;
}

/* The other process is made while this one has no threads. */
int bench_feed(struct bench *b) {
  struct shared *s;
  pid_t parent = getpid();
  if (b->kind == BENCH_STORE_MEMORY) return CLI_OK; /* nobody else sees it */
  s = mmap(NULL, sizeof(*s), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  if (s == MAP_FAILED) return CLI_UNREACHABLE;
  pid_t pid = fork();
  if (pid == 0) reader(s, b->cli->token, parent);
  int code = pid < 0 ? CLI_UNREACHABLE : measure(b, s);
  s->over = true;
  if (pid > 0) waitpid(pid, NULL, 0);
  munmap(s, sizeof(*s));
  return code;
}
