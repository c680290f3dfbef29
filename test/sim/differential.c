/*
 * The same random history on every store: identical answers after every call, identical dumps
 * (P9).
 *
 * usage: differential [--servers [K/N] | --engines] [--seed N] [--count N] [--steps N] [--verbose]
 *
 * With --engines, three engines share the reference and three share PostgreSQL, which holds an old snapshot. The calls
 * move between the engines, so their cached rows and windows are often outdated.
 *
 * The reference is compared with the stores that need no server, or with --servers with those that
 * do; K/N runs every N-th history, from the K-th: a history waits for one server at a time, so several
 * processes make better use of a machine.
 * Every store gets a manual engine, one injected clock, one seed and a history of its own; equal
 * answers keep the histories in step. SQLite runs with synchronous=off: this test compares what
 * operations do, and thousands of small commits would only measure the disk; what survives a crash
 * is the business of test/crash and the power-loss tests. Under AddressSanitizer fewer run, like the
 * simulator's.
 */
#include "engine/common/due.h"
#include "op/values/values.h"
#include "test/lib/history.h"
#include "test/lib/key_workload.h"
#include "test/lib/script.h"
#include "test/lib/seed.h"
#include "test/lib/stores.h"
#include "test/lib/stream_workload.h"

#include <libpq-fe.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#ifdef __SANITIZE_ADDRESS__
#define HISTORIES 100
#define HISTORIES_ON_SERVERS 15
#else
#define HISTORIES 500
#define HISTORIES_ON_SERVERS 60
#endif

static size_t chosen[TEST_STORES];
static int stores; /* how many of them */

enum { ENGINES_MAX = 3 };

struct side {
  struct engine *engines[ENGINES_MAX];
  struct history *history;
};

struct run {
  uint64_t seed;
  int64_t clock;
  uint32_t steps, step;
  uint32_t engine_count, current_engine;
  struct side sides[TEST_STORES];
  bool verbose, servers, has_erased;
};

static uint64_t calls_of[OP_COUNT], successes_of[OP_COUNT];

static int64_t run_clock(void *user) { return ((struct run *)user)->clock; }
static void quiet(void *user, enum ff_log_level level, const char *message) {
  (void)user, (void)level, (void)message;
}

/* ---- opening ---- */

/* What cascades leave for later depends on the rounds of loading: all have them, or none. */
static void side_open(struct run *r, int i) {
  static const struct store_faults in_rounds;
  struct side *side = &r->sides[i];
  struct ff_error error;
  struct engine_options options = {.open = {.size = sizeof options.open,
                                            .no_scanners = r->seed % 2,
                                            .dev_mode = true,
                                            /* Stores count the trimmed rows of tags differently. */
                                            .event_retention_ms = INT64_MAX / 2,
                                            .batch_limit = 1 + (uint32_t)(r->seed % 5),
                                            .log = quiet,
                                            .clock_ms = run_clock,
                                            .clock_user = r,
                                            .seed = r->seed + 1},
                                   .manual = true,
                                   .faults = r->servers ? &in_rounds : NULL};
  struct history_options history = {
      .seed = r->seed, .reads = true, .spoils = true, .strands = true, .unmodeled = true};
  char url[640];
  test_store_place(chosen[i], "differential", "?synchronous=off", url, sizeof url);
  for (uint32_t k = 0; k < r->engine_count; k++, options.open.seed += UINT32_MAX) {
    if (engine_open(ff_text(url), &options, &side->engines[k], &error) == FF_OK) continue;
    fprintf(stderr, "%s: %s: %s\n", url, ff_code_name(error.code), error.detail);
    exit(2);
  }
  side->history = history_new(&history);
}

static void side_close(struct run *r, int i) {
  for (uint32_t k = 0; k < r->engine_count; k++) engine_close(r->sides[i].engines[k]);
  history_free(r->sides[i].history);
}

/* An engine would notice the old snapshot only after thousands of updates. */
static struct engine *engine_of(const struct run *r, int i) {
  struct engine *engine = r->sides[i].engines[r->current_engine];
  if (r->engine_count > 1) engine->store->keeps_dead_rows = true;
  return engine;
}

/* An engine makes a few calls in a row, so that it also uses the rows that it has just cached. */
static void choose_engine(struct run *r, uint32_t call) {
  uint64_t random = hash_mix64(hash_mix64(r->seed) + call);
  if (!call || random % 3 == 0) r->current_engine = (uint32_t)(random / 3 % r->engine_count);
}

/* Leaves PostgreSQL as the only store besides the reference. Returns NULL if it is not installed. */
static PGconn *hold_old_snapshot(void) {
  char url[640];
  if (strcmp(test_store(chosen[1]), "postgres") != 0) return NULL;
  stores = 2;
  test_store_place(chosen[1], "differential", "", url, sizeof url);
  strstr(url, "schema=")[-1] = '\0';
  PGconn *report = PQconnectdb(url);
  PQclear(PQexec(report, "BEGIN ISOLATION LEVEL REPEATABLE READ;SELECT 1"));
  INVARIANT(PQtransactionStatus(report) == PQTRANS_INTRANS);
  return report;
}

/* ---- comparing ---- */

static bool same_as_first(struct run *r, const char *what, struct buffer *texts, size_t i) {
  if (text_equal(buffer_text(&texts[0]), buffer_text(&texts[i]))) return true;
  const char *p = buffer_text(&texts[0]).ptr, *q = buffer_text(&texts[i]).ptr;
  while (*p && *p == *q) p++, q++;
  while (p > buffer_text(&texts[0]).ptr && p[-1] != '\n') p--, q--;
  printf("DIFFERENCE seed %llu step %u: %s\n", (unsigned long long)r->seed, r->step, what);
  printf("  %s: %.*s\n  %s: %.*s\n", test_store(chosen[0]), (int)strcspn(p, "\n"), p,
         test_store(chosen[i]), (int)strcspn(q, "\n"), q);
  return false;
}

static bool same(struct run *r, const char *what, struct buffer *texts) {
  for (size_t i = 1; i < (size_t)stores; i++)
    if (!same_as_first(r, what, texts, i)) return false;
  return true;
}

/* A store that guesses can execute a submission and then discard it, which marks later runs as tied (order.h). */
static void remove_tie_hints(struct buffer *dump) {
  for (char *at = dump->ptr; dump->len && (at = strstr(at, " tied_runs="));) {
    size_t len = 1 + strcspn(at + 1, " \n");
    memmove(at, at + len, strlen(at + len) + 1);
    dump->len -= len;
  }
}

static bool same_dumps(struct run *r) {
  struct buffer dumps[TEST_STORES];
  for (int i = 0; i < stores; i++) {
    buffer_init(&dumps[i]);
    engine_dump(engine_of(r, i), &dumps[i]);
    remove_tie_hints(&dumps[i]);
  }
  bool ok = same(r, "dump", dumps);
  for (int i = 0; i < stores; i++) buffer_fini(&dumps[i]);
  return ok;
}

/* ---- one step ---- */

static void call_side(struct run *r, int i, struct buffer *text, char *name, size_t name_size) {
  struct side *side = &r->sides[i];
  struct history_call *call = history_next(side->history, r->clock);
  const struct op_info *info = &op_infos[call->op];
  struct ff_error error = {.retry_after_ms = -1};
  void *result = heap_zalloc(info->result_size);
  enum ff_rc rc = engine_call(engine_of(r, i), call->op, call->args, result, &error);
  history_print_call(call, text);
  buffer_append_c(text, " -> ");
  history_print_answer(call->op, rc, result, &error, text);
  test_store_hide(text->ptr);
  history_learn(side->history, call, rc == FF_OK ? result : NULL);
  snprintf(name, name_size, "%s", info->name);
  if (i == 0) calls_of[call->op]++;
  if (i == 0 && rc == FF_OK) successes_of[call->op]++;
  values_free(*(struct ff_memory **)result);
  free(result);
  history_call_release(call);
}

/* SQLite also reports a gap if erasure has removed the oldest events (SU-17). It may never omit one. */
static void expect_gap_on_sqlite(const struct run *r, struct buffer *texts) {
  static const char gap[] = " dropped=true";
  if (r->has_erased && !r->servers && strstr(texts[1].ptr, gap) && !strstr(texts[0].ptr, gap))
    buffer_append_c(&texts[0], gap);
}

static bool step_call(struct run *r) {
  struct buffer texts[TEST_STORES];
  char name[64];
  for (int i = 0; i < stores; i++) {
    buffer_init(&texts[i]);
    call_side(r, i, &texts[i], name, sizeof name);
  }
  if (r->verbose)
    printf("%4u %lld %s\n", r->step, (long long)(r->clock - HISTORY_START),
           buffer_text(&texts[0]).ptr);
  r->has_erased |= strstr(texts[0].ptr, " erased=") != NULL;
  expect_gap_on_sqlite(r, texts);
  bool ok = same(r, name, texts);
  /* Within a millisecond, only an engine that is alone on its store orders all topics and runs. */
  if (strcmp(name, "publish_event") == 0) r->clock++;
  for (int i = 0; i < stores; i++) buffer_fini(&texts[i]);
  return ok;
}

/* Time passes; sometimes the engines do what has fallen due. */
static void step_time(struct run *r) {
  int64_t later = r->clock;
  for (int i = 0; i < stores; i++) later = history_later(r->sides[i].history, r->clock);
  r->clock = later;
  bool due = false;
  for (int i = 0; i < stores; i++) due = history_dice(r->sides[i].history, 3) == 0;
  for (int i = 0; due && i < stores; i++) {
    /* On a shared store, this scan is periodic. On SQLite, its interval starts when a run is blocked. */
    unblock_hint(engine_of(r, i), r->clock);
    for (int n = 0; n < 100 && engine_step(engine_of(r, i), r->clock); n++) {
    }
  }
  if (r->verbose)
    printf("%4u time %lld%s\n", r->step, (long long)(r->clock - HISTORY_START), due ? " tick" : "");
}

/* ---- clients that race for keys ---- */

/* False when all clients are done. */
static bool call_for_key(struct run *r, int i, struct key_workload *w, struct buffer *text) {
  struct ff_error error = {.retry_after_ms = -1};
  enum op_id op;
  int client = key_workload_pick(w);
  if (client < 0) return false;
  const void *args = key_workload_call(w, client, &op);
  void *result = heap_zalloc(op_infos[op].result_size);
  enum ff_rc rc = engine_call(engine_of(r, i), op, args, result, &error);
  history_print_answer(op, rc, result, &error, text);
  key_workload_answer(w, client, rc == FF_OK ? result : NULL, &error);
  values_free(*(struct ff_memory **)result);
  free(result);
  for (int n = 0; n < 100 && engine_step(engine_of(r, i), r->clock); n++) {
  }
  return true;
}

static bool race_for_keys(struct run *r) {
  enum { CALLS_MAX = 2000 };
  struct buffer texts[TEST_STORES];
  int64_t start = r->clock;
  bool ok = true;
  for (int i = 0; i < stores; i++) {
    struct key_workload *w = key_workload_new(r->seed);
    int calls = 0;
    choose_engine(r, 0);
    buffer_init(&texts[i]);
    for (r->clock = start; calls < CALLS_MAX && call_for_key(r, i, w, &texts[i]); r->clock++) {
      choose_engine(r, (uint32_t)++calls);
      buffer_append_char(&texts[i], '\n');
    }
    const char *violation = key_workload_violation(w);
    if (!violation && calls == CALLS_MAX) violation = "an input or a message was never delivered";
    if (violation) printf("VIOLATION on %s: %s\n", test_store(chosen[i]), violation);
    ok &= !violation;
    test_store_hide(texts[i].ptr);
    key_workload_free(w);
  }
  ok = ok && same(r, "keys", texts);
  for (int i = 0; i < stores; i++) buffer_fini(&texts[i]);
  return ok;
}

/* ---- a worker that streams, and its reader ---- */

static bool stream_output(struct run *r) {
  struct buffer texts[TEST_STORES];
  bool ok = true;
  for (int i = 0; i < stores; i++) {
    struct stream_workload *w = stream_workload_new(r->seed);
    const void *args;
    enum op_id op;
    buffer_init(&texts[i]);
    for (uint32_t call = 0; (args = stream_workload_call(w, &op)); call++) {
      choose_engine(r, call);
      struct ff_error error = {.retry_after_ms = -1};
      void *result = heap_zalloc(op_infos[op].result_size);
      enum ff_rc rc = engine_call(engine_of(r, i), op, args, result, &error);
      history_print_answer(op, rc, result, &error, &texts[i]);
      buffer_append_char(&texts[i], '\n');
      stream_workload_answer(w, rc == FF_OK ? result : NULL, &error);
      values_free(*(struct ff_memory **)result);
      free(result);
    }
    if (r->verbose) fputs(texts[i].ptr, stdout);
    const char *violation = stream_workload_violation(w);
    if (violation) printf("VIOLATION on %s: %s\n", test_store(chosen[i]), violation);
    ok &= !violation;
    test_store_hide(texts[i].ptr);
    stream_workload_free(w);
  }
  ok = ok && same(r, "stream", texts);
  for (int i = 0; i < stores; i++) buffer_fini(&texts[i]);
  return ok;
}

static bool run_history(struct run *r) {
  bool ok = true;
  r->clock = HISTORY_START;
  for (int i = 0; i < stores; i++) side_open(r, i);
  for (r->step = 1; ok && r->step <= r->steps; r->step++) {
    bool time = false;
    choose_engine(r, r->step);
    for (int i = 0; i < stores; i++) time = history_dice(r->sides[i].history, 100) < 18;
    if (time)
      step_time(r);
    else
      ok = step_call(r);
    if (ok && r->step % 50 == 0) ok = same_dumps(r);
  }
  if (ok && r->seed % 20 == 0) ok = race_for_keys(r); /* an even seed has scanners */
  if (ok && r->seed % 10 == 4) ok = stream_output(r);
  if (ok) ok = same_dumps(r);
  for (int i = 0; i < stores; i++) side_close(r, i);
  return ok;
}

/* ---- all of them ---- */

/* Not drawn: these need a clock for tests, answer what differs between stores by nature, or count an
 * engine's own work (a store that others may change is looked at more often); or they mend what only
 * hands can break. */
static bool exempt(enum op_id op) {
  return op == OP_advance_clock || op == OP_capabilities || op == OP_read_config ||
         op == OP_engine_stats || op == OP_list_scanners || op == OP_doctor ||
         op == OP_search || op == OP_read_stats || /* stats.ff compares it on every store */
         op == OP_retry_now || /* a backoff is rarely hit; operating.ff compares it */
         op == OP_set_config || /* the model has fixed settings; set_config.ff compares it */
         op == OP_promote_blocked_to_eligible;
}

/* A generator that never gets an operation to succeed proves nothing about it. */
static int uncovered(void) {
  int missing = 0;
  for (int op = 0; op < OP_COUNT; op++) {
    if (exempt((enum op_id)op) || successes_of[op]) continue;
    printf("never succeeded: %s (%llu calls)\n", op_infos[op].name,
           (unsigned long long)calls_of[op]);
    missing++;
  }
  return missing;
}

struct plan {
  uint64_t seed, count, steps;
  uint32_t part, parts; /* every parts-th history, from the part-th */
  bool one, servers, several_engines, verbose;
};

static uint64_t number(const char *text) { return text ? strtoull(text, NULL, 10) : 0; }

static bool read_plan(char **argv, struct plan *p) {
  for (char **arg = argv + 1; *arg; arg++) {
    if (strcmp(*arg, "--verbose") == 0) {
      p->verbose = true;
    } else if (strcmp(*arg, "--servers") == 0) {
      p->servers = true;
      if (arg[1] && sscanf(arg[1], "%u/%u", &p->part, &p->parts) == 2) arg++;
    } else if (strcmp(*arg, "--engines") == 0) {
      p->servers = p->several_engines = true;
    } else if (strcmp(*arg, "--seed") == 0 && arg[1]) {
      p->seed = number(*++arg);
      p->one = true;
    } else if (strcmp(*arg, "--count") == 0 && arg[1]) {
      p->count = number(*++arg);
    } else if (strcmp(*arg, "--steps") == 0 && arg[1]) {
      p->steps = number(*++arg);
    } else {
      return false;
    }
  }
  bool soak = getenv("FF_SOAK") != NULL;
  if (!p->count && p->one) p->count = 1;
  if (!p->count && p->servers) p->count = soak ? 60 : HISTORIES_ON_SERVERS;
  if (!p->count) p->count = soak ? 2 * HISTORIES : HISTORIES;
  return p->part < p->parts;
}

/* How many histories differed; three are enough to know. */
static uint64_t run_all(const struct plan *p, uint64_t *histories) {
  uint64_t differences = 0;
  for (uint64_t i = p->part; i < p->count && differences < 3; i += p->parts, ++*histories) {
    struct run r = {.seed = p->seed + i,
                    .steps = (uint32_t)p->steps,
                    .engine_count = p->several_engines ? ENGINES_MAX : 1,
                    .verbose = p->verbose,
                    .servers = p->servers};
    if (run_history(&r)) continue;
    differences++;
    printf("again: differential%s --seed %llu --steps %llu --verbose\n",
           p->several_engines ? " --engines" : p->servers ? " --servers" : "",
           (unsigned long long)r.seed,
           (unsigned long long)p->steps);
  }
  for (int i = 0; i < stores; i++) test_store_remove(chosen[i], "differential");
  return differences;
}

int main(int argc, char **argv) {
  struct plan p = {.seed = test_first_seed(), .steps = 150, .parts = 1};
  uint64_t histories = 0, calls = 0;
  int missing = 0;
  if (argc == 0 || !read_plan(argv, &p))
    return fprintf(stderr, "usage: differential [--servers [K/N] | --engines] [--seed N] "
                           "[--count N] [--steps N] [--verbose]\n"),
           2;
  stores = (int)test_stores_choose(p.servers, chosen, &missing);
  if (missing && stores == 1) return missing;
  PGconn *report = p.several_engines ? hold_old_snapshot() : NULL;
  if (p.several_engines && !report) return missing;
  int64_t start = clock_monotonic_us();
  uint64_t differences = run_all(&p, &histories);
  PQfinish(report);
  for (int op = 0; op < OP_COUNT; op++) calls += calls_of[op];
  printf("cases: %llu tried, %llu failed\n", (unsigned long long)histories,
         (unsigned long long)differences);
  printf("differential on");
  for (int i = 0; i < stores; i++) printf(" %s", test_store(chosen[i]));
  printf(": %llu histories, %llu calls, %llu differences, %.1f s\n", (unsigned long long)histories,
         (unsigned long long)calls, (unsigned long long)differences,
         (double)(clock_monotonic_us() - start) / 1e6);
  if (p.verbose && histories > 1)
    for (int op = 0; op < OP_COUNT; op++)
      printf("%-32s %8llu calls %8llu succeeded\n", op_infos[op].name,
             (unsigned long long)calls_of[op], (unsigned long long)successes_of[op]);
  /* The parts share what they cover. */
  if (p.parts == 1 && histories >= 200 && uncovered()) return 1;
  return differences != 0 || missing == 1;
}
