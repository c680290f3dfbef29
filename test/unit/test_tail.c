/*
 * tail_stream under threads: writers against slow readers, a thousand that wait, closing, a second engine on the same
 * store.
 *
 * Run under ThreadSanitizer by `./dev tsan`. What one tail answers is test/script/tail.ff.
 */
#include "api/api.h"
#include "base/base.h"
#include "base/metrics.h"
#include "base/park.h"
#include "engine/engine.h"
#include "engine/executor/state.h"
#include "flowfabric/flowfabric.h"
#include "test/lib/timers.h"

#include <pthread.h>
#include <setjmp.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>

#define FRAMES 300
#define READERS 6
#define CROWD 1000

static struct ff_error error;

/* While it stands still nothing falls due, and the statistics that `reads_of` asks for are made once. */
static int64_t still_clock(void *user) {
  (void)user;
  return 1700000000000;
}

static struct ff_engine *open_with(const char *url, bool alone) {
  struct ff_open_options options = FF_OPEN_OPTIONS_INIT;
  struct ff_engine *engine;
  options.dev_mode = true;
  options.no_scanners = alone;
  if (alone) options.clock_ms = still_clock;
  options.max_stream_ops = CROWD + READERS;
  if (ff_open(url, &options, &engine, &error) != FF_OK) fail_msg("%s: %s", url, error.detail);
  return engine;
}

static struct ff_engine *open_engine(const char *url) { return open_with(url, false); }

static void remove_store(const char *path) {
  static const char *const suffixes[] = {"", "-wal", "-shm", ".lock"};
  for (size_t i = 0; i < ARRAY_LEN(suffixes); i++) {
    char name[256];
    snprintf(name, sizeof name, "%s%s", path, suffixes[i]);
    unlink(name);
  }
}

static void each_store(void (*run)(struct ff_engine *)) {
  char path[128], url[160];
  struct ff_engine *engine = open_engine("memory:tails");
  run(engine);
  ff_close(engine);
  snprintf(path, sizeof path, "/tmp/ff-tail-%d.db", (int)getpid());
  snprintf(url, sizeof url, "sqlite:%s?synchronous=off", path);
  remove_store(path);
  engine = open_engine(url);
  run(engine);
  ff_close(engine);
  remove_store(path);
}

/* A leased execution: who holds it and its id. */
static struct ff_handle begin(struct ff_engine *engine, struct ff_id *id) {
  struct ff_submit_args submit = FF_ARGS(submit);
  struct ff_submit_result submitted;
  struct ff_claim_args claim = FF_ARGS(claim);
  struct ff_claim_result claimed;
  submit.lane_id = claim.lane_id = ff_text("tails");
  assert_int_equal(ff_submit(engine, &submit, &submitted, &error), FF_OK);
  *id = submitted.execution_id;
  ff_clear(&submitted);
  claim.worker_id = claim.worker_instance_id = ff_text("w");
  claim.lease_ttl_ms = 600000;
  assert_int_equal(ff_claim(engine, &claim, &claimed, &error), FF_OK);
  struct ff_handle handle = claimed.handle;
  ff_clear(&claimed);
  return handle;
}

static void append(struct ff_engine *engine, const struct ff_handle *handle, int number) {
  char text[16];
  struct ff_append_frame_args args = FF_ARGS(append_frame);
  struct ff_append_frame_result result;
  struct ff_error e;
  snprintf(text, sizeof text, "%d", number);
  args.handle = *handle;
  args.bytes = (struct ff_bytes){text, strlen(text)};
  assert_int_equal(ff_append_frame(engine, &args, &result, &e), FF_OK);
  ff_clear(&result);
}

static void finish(struct ff_engine *engine, const struct ff_handle *handle) {
  struct ff_complete_args args = FF_ARGS(complete);
  struct ff_complete_result result;
  args.handle = *handle;
  assert_int_equal(ff_complete(engine, &args, &result, &error), FF_OK);
  ff_clear(&result);
}

static void rest(int64_t ms) {
  struct park pause = {0};
  (void)park_wait(&pause, ms * 1000);
}

/* ---- slow and fast readers ---- */

struct reader {
  struct ff_engine *engine;
  struct ff_id id;
  int slow_ms, seen;
  uint64_t count_limit;
  bool closed;
};

/* The loop of ST-110. */
static void *follow(void *user) {
  struct reader *r = user;
  char after[64] = "0-0";
  while (!r->closed) {
    struct ff_tail_stream_args args = FF_ARGS(tail_stream);
    struct ff_tail_stream_result result;
    struct ff_error e;
    args.execution_id = ff_text(r->id.text);
    args.after = ff_text(after);
    args.block_ms = 20000;
    args.count_limit = r->count_limit;
    assert_int_equal(ff_tail_stream(r->engine, &args, &result, &e), FF_OK);
    for (size_t i = 0; i < result.frames.count; i++) {
      const struct ff_frame *f = &result.frames.items[i];
      char wanted[16];
      snprintf(wanted, sizeof wanted, "%d", r->seen++);
      assert_int_equal(f->payload.len, strlen(wanted));
      assert_memory_equal(f->payload.ptr, wanted, f->payload.len);
      snprintf(after, sizeof after, "%.*s", (int)f->id.len, f->id.ptr);
    }
    r->closed = result.closed_at && result.frames.count < r->count_limit;
    ff_clear(&result);
    if (r->slow_ms) rest(r->slow_ms);
  }
  return NULL;
}

static void run_readers(struct ff_engine *engine) {
  struct reader readers[READERS];
  pthread_t threads[READERS];
  struct ff_id id;
  struct ff_handle handle = begin(engine, &id);
  for (int i = 0; i < READERS; i++) {
    readers[i] = (struct reader){.engine = engine, .id = id, .slow_ms = i % 3 * 5};
    readers[i].count_limit = i % 2 ? 7 : 1000;
    pthread_create(&threads[i], NULL, follow, &readers[i]);
  }
  for (int i = 0; i < FRAMES; i++) append(engine, &handle, i);
  finish(engine, &handle);
  for (int i = 0; i < READERS; i++) {
    pthread_join(threads[i], NULL);
    assert_int_equal(readers[i].seen, FRAMES);
  }
}

/* ST-102, ST-107, ST-110: every frame once, in order, whoever is slow; more readers than sessions. */
static void readers_miss_nothing(void **state) {
  (void)state;
  each_store(run_readers);
}

/* ---- a crowd that waits ---- */

struct crowd {
  atomic_int answers, frames, closed, failed;
};

static void take_tail(void *user, enum ff_rc rc, void *answer, const struct ff_error *e) {
  const struct ff_tail_stream_result *result = answer;
  struct crowd *c = user;
  (void)e;
  if (rc != FF_OK) atomic_fetch_add(&c->failed, 1);
  if (rc == FF_OK) atomic_fetch_add(&c->frames, (int)result->frames.count);
  if (rc == FF_OK && result->closed_at) atomic_fetch_add(&c->closed, 1);
  atomic_fetch_add(&c->answers, 1);
}

static void gather_one(struct ff_engine *engine, const struct ff_id *id, const char *after,
                       struct crowd *c) {
  struct ff_tail_stream_args args = FF_ARGS(tail_stream);
  args.execution_id = ff_text(id->text);
  args.after = ff_text(after);
  args.block_ms = 30000;
  args.count_limit = 10;
  const struct ff_operation *op = ff_operation_find(ff_text("tail_stream"));
  assert_int_equal(ff_call_async(engine, op, &args, take_tail, c, &error), FF_OK);
}

static void gather_crowd(struct ff_engine *engine, const struct ff_id *id, const char *after,
                         struct crowd *c) {
  *c = (struct crowd){0};
  for (int i = 0; i < CROWD; i++) gather_one(engine, id, after, c);
}

static void await_crowd(struct crowd *c) {
  for (int i = 0; i < 20000 && atomic_load(&c->answers) < CROWD; i++) rest(1);
  assert_int_equal(atomic_load(&c->answers), CROWD);
  assert_int_equal(atomic_load(&c->failed), 0);
}

static uint64_t reads_of(struct ff_engine *engine) {
  struct ff_engine_stats_args args = FF_ARGS(engine_stats);
  struct ff_engine_stats_result result;
  uint64_t reads = 0;
  assert_int_equal(ff_engine_stats(engine, &args, &result, &error), FF_OK);
  for (size_t i = 0; i < result.stats.count; i++)
    if (text_equal_c(result.stats.items[i].key, "reads"))
      assert_true(parse_u64(result.stats.items[i].value, &reads));
  ff_clear(&result);
  return reads;
}

static void await_reads(struct ff_engine *engine, uint64_t count) {
  for (int i = 0; i < 20000 && reads_of(engine) < count; i++) rest(1);
  assert_true(reads_of(engine) >= count);
}

#define QUIET_MS 10000 /* longer than any poll */
#ifdef __SANITIZE_THREAD__
#define QUIET_PERCENT 50 /* of a core; ThreadSanitizer has work of its own */
#else
#define QUIET_PERCENT 3
#endif

static int64_t cpu_us(void) {
  struct timespec t;
  clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &t);
  return t.tv_sec * INT64_C(1000000) + t.tv_nsec / 1000;
}

/* A store that nobody else writes: they look once when they come and once when they are woken. */
static void a_crowd_costs_nothing(void **state) {
  (void)state;
  char path[128], url[160];
  struct ff_id id, other;
  struct crowd c;
  snprintf(path, sizeof path, "/tmp/ff-crowd-%d.db", (int)getpid());
  snprintf(url, sizeof url, "sqlite:%s?synchronous=off", path);
  remove_store(path);
  struct ff_engine *engine = open_with(url, true); /* whose own reads would be counted too */
  struct ff_handle handle = begin(engine, &id), elsewhere = begin(engine, &other);
  rest(1000); /* the first look for due work is behind it */
  uint64_t before = reads_of(engine);
  gather_crowd(engine, &id, "0-0", &c);
  await_reads(engine, before + CROWD);
  for (int i = 0; i < 20; i++) append(engine, &elsewhere, i);
  int64_t used = cpu_us();
  rest(QUIET_MS);
  used = cpu_us() - used;
  assert_int_equal(reads_of(engine), before + CROWD);
  assert_in_range(used, 0, QUIET_MS * 10 * QUIET_PERCENT);
  assert_int_equal(atomic_load(&c.answers), 0);
  append(engine, &handle, 0);
  await_crowd(&c);
  assert_int_equal(atomic_load(&c.frames), CROWD);
  assert_int_equal(reads_of(engine), before + 2 * CROWD);
  ff_close(engine);
  remove_store(path);
}

static void run_crowd(struct ff_engine *engine) {
  struct ff_id id;
  struct crowd c;
  struct ff_handle handle = begin(engine, &id);
  gather_crowd(engine, &id, "0-0", &c);
  finish(engine, &handle);
  await_crowd(&c);
  assert_int_equal(atomic_load(&c.closed), CROWD);
}

/* ST-74 */
static void the_end_wakes_everybody(void **state) {
  (void)state;
  each_store(run_crowd);
}

struct ending {
  struct ff_engine *engine;
  struct ff_handle handle;
};

static void *end_it(void *user) {
  const struct ending *e = user;
  finish(e->engine, &e->handle);
  return NULL;
}

#define RACES 300

static void run_races(struct ff_engine *engine) {
  timers_stop();
  for (int i = 0; i < RACES; i++) {
    struct reader r = {.engine = engine, .count_limit = 10};
    struct ending ending = {.engine = engine, .handle = begin(engine, &r.id)};
    pthread_t thread;
    pthread_create(&thread, NULL, end_it, &ending);
    (void)follow(&r);
    pthread_join(thread, NULL);
  }
  timers_resume();
}

/* Who looks just before the commit is woken by it. */
static void racing_ends_are_seen(void **state) {
  (void)state;
  each_store(run_races);
}

/* ---- closing ---- */

static void *close_soon(void *user) {
  const struct ff_engine *engine = user;
  struct ff_error e;
  for (int i = 0; i < 20000 && !executor_of(engine->engine)->waiters.watch_count; i++) rest(1);
  assert_int_equal(ff_shutdown_prepare(user, 10000, &e), FF_OK);
  assert_int_equal(ff_shutdown_prepare(user, 10000, &e), FF_OK);
  return NULL;
}

/* ST-122: who waits is let go, who comes is refused. */
static void run_closing(struct ff_engine *engine) {
  struct ff_id id;
  pthread_t thread;
  struct ff_tail_stream_args args = FF_ARGS(tail_stream);
  struct ff_tail_stream_result result;
  (void)begin(engine, &id);
  args.execution_id = ff_text(id.text);
  args.after = ff_text("0-0");
  args.block_ms = 30000;
  args.count_limit = 1;
  pthread_create(&thread, NULL, close_soon, engine);
  timers_stop();
  assert_int_equal(ff_tail_stream(engine, &args, &result, &error), FF_OK);
  assert_int_equal(result.frames.count, 0);
  ff_clear(&result);
  timers_resume();
  pthread_join(thread, NULL);
  assert_int_equal(ff_tail_stream(engine, &args, &result, &error), FF_UNAVAILABLE);
  assert_string_equal(ff_error_context_get(&error, "op"), "stream_ops");
  struct ff_read_stream_args read = FF_ARGS(read_stream);
  struct ff_read_stream_result page;
  read.execution_id = args.execution_id;
  read.from = ff_text("start");
  read.to = ff_text("end");
  read.count_limit = 1;
  assert_int_equal(ff_read_stream(engine, &read, &page, &error), FF_UNAVAILABLE);
}

static void closing_lets_tails_go(void **state) {
  (void)state;
  each_store(run_closing);
}

/* ---- who is not interested any more; ST-108 ---- */

static void run_leaving(struct ff_engine *engine) {
  struct ff_id id;
  struct crowd c;
  (void)begin(engine, &id);
  gather_crowd(engine, &id, "0-0", &c);
  for (int i = 0; i < READERS; i++) gather_one(engine, &id, "0-0", &c);
  struct ff_read_stream_args read = FF_ARGS(read_stream);
  struct ff_read_stream_result page;
  read.execution_id = ff_text(id.text);
  read.from = ff_text("start");
  read.to = ff_text("end");
  read.count_limit = 1;
  assert_int_equal(ff_read_stream(engine, &read, &page, &error), FF_RESOURCE_EXHAUSTED);
  bool ended = false; /* none waits before its first look, nor while a poll has them look again */
  for (int i = 0; i < 20000 && !(ended = ff_end_wait(engine, &c)); i++) rest(1);
  assert_true(ended);
  for (int i = 0; i < 20000 && !atomic_load(&c.answers); i++) rest(1);
  assert_int_equal(atomic_load(&c.answers), 1);
  assert_int_equal(ff_read_stream(engine, &read, &page, &error), FF_OK);
  ff_clear(&page);
  while (atomic_load(&c.answers) < CROWD + READERS)
    if (!ff_end_wait(engine, &c)) rest(1); /* one may not wait yet */
  assert_int_equal(atomic_load(&c.answers), CROWD + READERS);
  assert_int_equal(atomic_load(&c.frames) + atomic_load(&c.failed), 0);
}

static void leaving_frees_the_place(void **state) {
  (void)state;
  each_store(run_leaving);
}

/* ---- what is kept without a policy: LM-25 ---- */

#define KEPT 10000
#define AT_ONCE 1000

static void the_newest_are_kept(void **state) {
  (void)state;
  struct ff_engine *engine = open_engine("memory:kept");
  struct ff_id id;
  struct ff_frame_input frames[AT_ONCE] = {{.has_seq = true}};
  struct ff_append_frames_args args = FF_ARGS(append_frames);
  struct ff_append_frames_result result;
  struct ff_read_stream_args read = FF_ARGS(read_stream);
  struct ff_read_stream_result page;
  args.handle = begin(engine, &id);
  args.frames = (struct ff_frame_inputs){frames, AT_ONCE};
  for (uint64_t seq = 0; seq < KEPT + AT_ONCE; seq += AT_ONCE) {
    for (uint64_t i = 0; i < AT_ONCE; i++)
      frames[i] = (struct ff_frame_input){.has_seq = true, .seq = seq + i};
    assert_int_equal(ff_append_frames(engine, &args, &result, &error), FF_OK);
    ff_clear(&result);
  }
  read.execution_id = ff_text(id.text);
  read.from = ff_text("start");
  read.to = ff_text("end");
  read.count_limit = KEPT;
  assert_int_equal(ff_read_stream(engine, &read, &page, &error), FF_OK);
  assert_int_equal(page.frames.count, KEPT);
  assert_int_equal(page.frames.items[0].seq, AT_ONCE);
  ff_clear(&page);
  ff_close(engine);
}

/* ---- frames that are left out ---- */

/* One that waits and leaves out best-effort frames does not read them again with each that comes. */
static void what_is_left_out_is_read_once(void **state) {
  enum { MORE = 20, FETCHES_EACH = 5 };
  struct ff_frame_input frames[AT_ONCE], one;
  struct ff_append_frames_args args = FF_ARGS(append_frames);
  struct ff_append_frames_result result;
  struct ff_tail_stream_args tail = FF_ARGS(tail_stream);
  struct ff_engine *engine = open_with("memory:left-out", true); /* reads are counted */
  struct crowd c = {0};
  struct ff_id id;
  (void)state;
  one = (struct ff_frame_input){.mode = FF_frame_mode_best_effort, .maxlen_floor = 2 * AT_ONCE};
  for (int i = 0; i < AT_ONCE; i++) frames[i] = one;
  args.handle = begin(engine, &id);
  args.frames = (struct ff_frame_inputs){frames, AT_ONCE};
  assert_int_equal(ff_append_frames(engine, &args, &result, &error), FF_OK);
  ff_clear(&result);
  uint64_t reads = reads_of(engine);
  tail.execution_id = ff_text(id.text);
  tail.after = ff_text("0-0");
  tail.block_ms = 30000;
  tail.count_limit = 1;
  tail.visibility = FF_tail_visibility_exclude_best_effort;
  const struct ff_operation *op = ff_operation_find(ff_text("tail_stream"));
  assert_int_equal(ff_call_async(engine, op, &tail, take_tail, &c, &error), FF_OK);
  await_reads(engine, ++reads);
  uint64_t fetches = metric_get(METRIC_store_call, 0, METRIC_store_fetch);
  args.frames.count = 1;
  for (int i = 0; i < MORE; i++) {
    assert_int_equal(ff_append_frames(engine, &args, &result, &error), FF_OK);
    ff_clear(&result);
    await_reads(engine, ++reads);
  }
  fetches = metric_get(METRIC_store_call, 0, METRIC_store_fetch) - fetches;
  assert_in_range(fetches, MORE, MORE * FETCHES_EACH);
  append(engine, &args.handle, 7);
  for (int i = 0; i < 20000 && !atomic_load(&c.answers); i++) rest(1);
  assert_int_equal(atomic_load(&c.frames), 1);
  ff_close(engine);
}

/* ---- two engines on one store ---- */

static struct engine *second_engine(const char *url) {
  struct engine_options options = {.open = FF_OPEN_OPTIONS_INIT};
  struct engine *engine;
  options.open.no_scanners = true;
  if (engine_open(ff_text(url), &options, &engine, &error) != FF_OK) fail_msg("%s", error.detail);
  return engine;
}

struct stranger {
  struct engine *engine;
  struct ff_id id;
  size_t frames;
};

static void *tail_there(void *user) {
  struct stranger *s = user;
  struct ff_tail_stream_args args = FF_ARGS(tail_stream);
  struct ff_tail_stream_result result;
  struct ff_error e;
  args.execution_id = ff_text(s->id.text);
  args.after = ff_text("0-0");
  args.block_ms = 20000;
  args.count_limit = 10;
  assert_int_equal(engine_call(s->engine, OP_tail_stream, &args, &result, &e), FF_OK);
  s->frames = result.frames.count;
  ff_clear(&result);
  return NULL;
}

static void run_strangers(const char *url, const char *second_url) {
  struct ff_engine *engine = open_engine(url);
  struct engine *second = second_engine(second_url);
  pthread_t threads[2];
  struct stranger strangers[2] = {{.engine = second}, {.engine = second}};
  struct ff_handle handle = begin(engine, &strangers[0].id);
  strangers[1].id = strangers[0].id;
  for (int i = 0; i < 2; i++) pthread_create(&threads[i], NULL, tail_there, &strangers[i]);
  rest(30);
  append(engine, &handle, 0);
  for (int i = 0; i < 2; i++) {
    pthread_join(threads[i], NULL);
    assert_int_equal(strangers[i].frames, 1);
  }
  engine_close(second);
  ff_close(engine);
}

/* ST-109: by the store's hints; without any, a store opened for reading is looked at again. */
static void another_engine_sees_it(void **state) {
  (void)state;
  char path[128], url[160], reader_url[192];
  run_strangers("memory:strangers", "memory:strangers");
  snprintf(path, sizeof path, "/tmp/ff-strangers-%d.db", (int)getpid());
  snprintf(url, sizeof url, "sqlite:%s?synchronous=off", path);
  snprintf(reader_url, sizeof reader_url, "sqlite:%s?mode=ro", path);
  remove_store(path);
  run_strangers(url, reader_url);
  remove_store(path);
}

/* ---- options ---- */

/* ST-120: the newer name before the older one. */
static void the_gate_is_configured(void **state) {
  (void)state;
  static const struct {
    const char *newer, *older, *places; /* places NULL: refused, naming the variable */
  } cases[] = {{NULL, NULL, "64"}, {"7", "8", "7"}, {NULL, "8", "8"}, {"", "9", "9"},
               {"0", "8", NULL},   {"x", "8", NULL}};
  for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
    struct ff_open_options options = FF_OPEN_OPTIONS_INIT;
    struct ff_engine *engine;
    options.dev_mode = true;
    unsetenv("FF_MAX_CONCURRENT_STREAM_OPS");
    unsetenv("FF_MAX_CONCURRENT_TAIL");
    if (cases[i].newer) setenv("FF_MAX_CONCURRENT_STREAM_OPS", cases[i].newer, 1);
    if (cases[i].older) setenv("FF_MAX_CONCURRENT_TAIL", cases[i].older, 1);
    enum ff_rc rc = ff_open("memory:gate", &options, &engine, &error);
    if (!cases[i].places) {
      assert_int_equal(rc, FF_CONFIG);
      assert_string_equal(error.field, "FF_MAX_CONCURRENT_STREAM_OPS");
      continue;
    }
    assert_int_equal(rc, FF_OK);
    struct ff_read_config_args args = FF_ARGS(read_config);
    struct ff_read_config_result result;
    assert_int_equal(ff_read_config(engine, &args, &result, &error), FF_OK);
    bool found = false;
    for (size_t k = 0; k < result.config.count; k++)
      found |= text_equal_c(result.config.items[k].key, "max_stream_ops") &&
               text_equal_c(result.config.items[k].value, cases[i].places);
    assert_true(found);
    ff_clear(&result);
    ff_close(engine);
  }
  unsetenv("FF_MAX_CONCURRENT_STREAM_OPS");
  unsetenv("FF_MAX_CONCURRENT_TAIL");
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(readers_miss_nothing),    cmocka_unit_test(a_crowd_costs_nothing),
      cmocka_unit_test(the_end_wakes_everybody), cmocka_unit_test(racing_ends_are_seen),
      cmocka_unit_test(closing_lets_tails_go),   cmocka_unit_test(leaving_frees_the_place),
      cmocka_unit_test(the_newest_are_kept),
      cmocka_unit_test(what_is_left_out_is_read_once),
      cmocka_unit_test(another_engine_sees_it),  cmocka_unit_test(the_gate_is_configured)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
