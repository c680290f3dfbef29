/*
 * Engines on a cluster: while they work, the slot of their deployment moves to another primary and back, then its
 * primary dies and a replica takes over.
 *
 * Replication is asynchronous: a primary that dies takes along what it had answered and not passed on. Here it
 * loses its replica first and answers for a moment more, so that this happens every time. What was told
 * then is counted as lost; all else that was told must be stored. The result of a completion is the id of
 * its lease: of two workers who were told that they had completed one execution, one would not find its own.
 *
 * usage: cluster [--rounds N]
 * FF_SOAK=1 runs 4 rounds, each with a deployment of its own.
 */
#include "test/crash/crash.h"
#include "test/lib/cluster.h"

#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define ENGINES 3
#define HANDS (3 * ENGINES)
#define HELD_MS 3000 /* about as long as a fail-over takes: some leases outlive it, others do not */
#define WORK_US 20000
#define STEP 60           /* completions between two events */
#define PATIENCE_MS 60000 /* for each of them */
#define TAKE_OVER_MS 2000 /* cluster-node-timeout: no replica takes over before */

enum answer { SUBMITTED, COMPLETED, REFUSED };

struct told {
  enum answer answer;
  char execution[FF_ID_MAX], lease[FF_ID_MAX];
  int64_t at;
};

struct worker {
  struct run *run;
  struct ff_engine *engine;
  pthread_t thread;
  uint32_t number, serial, count, capacity;
  struct told *told;
  char last[600]; /* its last call and the answer; under the run's lock */
  int64_t last_at;
};

struct run {
  struct server server;
  char prefix[16], url[300];
  struct ff_engine *engines[ENGINES];
  struct worker workers[HANDS];
  pthread_mutex_t lock;
  atomic_bool stop, broken;
  atomic_uint completed, noticed; /* noticed: losses that the stores logged */
  int64_t alone_from, alone_until; /* when the primary that died answered and had no replica */
  uint32_t answers[REFUSED + 1], lost[REFUSED + 1];
};

/* ---- workers ---- */

static void tell(struct worker *w, enum answer answer, const char *execution, const char *lease) {
  if (w->count == w->capacity) {
    w->capacity = w->capacity ? 2 * w->capacity : 256;
    w->told = heap_realloc(w->told, w->capacity * sizeof *w->told);
  }
  struct told *t = &w->told[w->count++];
  *t = (struct told){.answer = answer, .at = clock_monotonic_us()};
  snprintf(t->execution, sizeof t->execution, "%s", execution);
  snprintf(t->lease, sizeof t->lease, "%s", lease);
}

static bool is_unanswered(enum ff_rc rc, const struct ff_error *e) {
  return rc == FF_TRANSPORT || rc == FF_TIMEOUT ||
         (rc != FF_OK && e->code == FF_CODE_retry_exhausted);
}

static void note_answer(struct worker *w, const char *call, enum ff_rc rc,
                        const struct ff_error *e) {
  pthread_mutex_lock(&w->run->lock);
  snprintf(w->last, sizeof w->last, "%s: %s %.500s", call, rc ? ff_code_name(e->code) : "ok",
           rc ? e->detail : "");
  w->last_at = clock_monotonic_us();
  pthread_mutex_unlock(&w->run->lock);
}

/* Without an answer the same is asked again, and must do no harm (P7). */
static bool again(struct worker *w, const char *call, enum ff_rc rc, const struct ff_error *e) {
  note_answer(w, call, rc, e);
  if (!is_unanswered(rc, e)) return false;
  usleep(10000);
  return !atomic_load(&w->run->stop);
}

static void must_not_be(struct worker *w, const char *call, const struct ff_error *e) {
  if (is_unanswered(e->rc, e)) return; /* stopped meanwhile */
  (void)wrong("%s answers %s: %s", call, ff_code_name(e->code), e->detail);
  atomic_store(&w->run->broken, true);
}

static void submit(struct worker *w) {
  char key[40];
  struct ff_submit_args args = FF_ARGS(submit);
  struct ff_submit_result result;
  struct ff_error error;
  enum ff_rc rc;
  snprintf(key, sizeof key, "%u-%u", w->number, ++w->serial);
  args.lane_id = TEXT_LIT(LANE);
  args.idempotency_key = ff_text(key);
  args.input_payload = (struct ff_bytes){key, strlen(key)};
  do rc = ff_submit(w->engine, &args, &result, &error);
  while (again(w, "submit", rc, &error));
  if (rc != FF_OK) {
    must_not_be(w, "submit", &error);
    return;
  }
  tell(w, SUBMITTED, result.execution_id.text, "");
  ff_clear(&result);
}

static void complete(struct worker *w, const struct ff_task *task) {
  struct ff_complete_args args = FF_ARGS(complete);
  struct ff_complete_result result;
  struct ff_error error;
  enum ff_rc rc;
  args.handle = task->handle;
  args.result_payload = (struct ff_bytes){task->lease_id.text, strlen(task->lease_id.text)};
  do rc = ff_complete(w->engine, &args, &result, &error);
  while (again(w, "complete", rc, &error));
  if (rc == FF_OK) {
    tell(w, COMPLETED, task->execution_id.text, task->lease_id.text);
    atomic_fetch_add(&w->run->completed, 1);
    ff_clear(&result);
  } else if (rc == FF_STATE || rc == FF_NOT_FOUND || error.code == FF_CODE_execution_not_active) {
    tell(w, REFUSED, task->execution_id.text, task->lease_id.text);
  } else {
    must_not_be(w, "complete", &error);
  }
}

static void claim(struct worker *w) {
  char request[40], name[16];
  struct ff_str lane = TEXT_LIT(LANE);
  struct ff_claim_task_args args = FF_ARGS(claim_task);
  struct ff_claim_task_result result;
  struct ff_error error;
  enum ff_rc rc;
  snprintf(name, sizeof name, "hand-%u", w->number);
  snprintf(request, sizeof request, "claim-%u-%u", w->number, w->serial);
  args.lane_ids = (struct ff_strs){&lane, 1};
  args.worker_id = args.worker_instance_id = ff_text(name);
  args.lease_ttl_ms = HELD_MS;
  args.max_wait_ms = 100;
  args.request_id = ff_text(request);
  do rc = ff_claim_task(w->engine, &args, &result, &error);
  while (again(w, "claim", rc, &error));
  if (rc != FF_OK) {
    must_not_be(w, "claim", &error);
    return;
  }
  if (result.outcome == FF_outcome_claimed) {
    usleep(WORK_US);
    complete(w, &result.task);
  }
  ff_clear(&result);
}

static void *work(void *user) {
  struct worker *w = user;
  while (!atomic_load(&w->run->stop)) {
    submit(w);
    claim(w);
  }
  return NULL;
}

/* ---- engines ---- */

static void hear(void *user, enum ff_log_level level, const char *message) {
  struct run *r = user;
  if (strstr(message, "lost acknowledged writes")) atomic_fetch_add(&r->noticed, 1);
  else if (level == FF_LOG_ERROR) printf("%s\n", message);
}

/* Each begins at another node of the cluster. */
static bool open_engine(struct run *r, uint32_t number) {
  struct ff_open_options options = FF_OPEN_OPTIONS_INIT;
  struct ff_error error;
  options.auto_reclaim_delay_ms = 1; /* at once */
  options.log = hear;
  options.log_user = r;
  snprintf(r->url, sizeof r->url, "valkey://default:%s@127.0.0.1:%u?prefix=%s", r->server.password,
           r->server.port[number], r->prefix);
  return ff_open(r->url, &options, &r->engines[number], &error) == FF_OK ||
         wrong("cannot open: %s", error.detail);
}

static bool start(struct run *r) {
  for (uint32_t i = 0; i < ENGINES; i++)
    if (!open_engine(r, i)) return false;
  for (uint32_t i = 0; i < HANDS; i++) {
    struct worker *w = &r->workers[i];
    *w = (struct worker){.run = r, .engine = r->engines[i % ENGINES], .number = i};
    INVARIANT(pthread_create(&w->thread, NULL, work, w) == 0);
  }
  return true;
}

static void stop(struct run *r) {
  atomic_store(&r->stop, true);
  for (uint32_t i = 0; i < HANDS; i++)
    if (r->workers[i].run) pthread_join(r->workers[i].thread, NULL);
}

/* ---- what happens to them ---- */

static bool goes_on(struct run *r, const char *after) {
  uint32_t from = atomic_load(&r->completed);
  int64_t until = clock_monotonic_us() + PATIENCE_MS * 1000;
  while (atomic_load(&r->completed) < from + STEP && !atomic_load(&r->broken)) {
    if (clock_monotonic_us() > until) return wrong("no work is done after %s", after);
    usleep(10000);
  }
  return !atomic_load(&r->broken);
}

static bool slot_moves(struct run *r) {
  uint32_t home = cluster_owner(&r->server, r->prefix);
  cluster_move(&r->server, r->prefix, cluster_other_primary(&r->server, home), CLUSTER_KEYS_MAX);
  if (!goes_on(r, "the slot had moved")) return false;
  cluster_move(&r->server, r->prefix, home, CLUSTER_KEYS_MAX);
  return goes_on(r, "the slot had moved back");
}

/* Until a node serves the deployment. */
static bool is_served(struct run *r) {
  int64_t until = clock_monotonic_us() + PATIENCE_MS * 1000;
  while (cluster_owner(&r->server, r->prefix) == SERVER_NODES) {
    if (clock_monotonic_us() > until) return wrong("no replica takes over");
    usleep(50000);
  }
  return true;
}

/* Back from the dead, a node follows the one that has taken its place, and is its heir in a later round. */
static bool returns(struct run *r, uint32_t dead, uint32_t heir) {
  int64_t until = clock_monotonic_us() + PATIENCE_MS * 1000;
  if (!server_restart(&r->server, dead)) return wrong("a node does not start again");
  while (cluster_replica(&r->server, heir) != dead) {
    if (clock_monotonic_us() > until) return wrong("a node does not join again");
    usleep(50000);
  }
  return true;
}

static bool primary_dies(struct run *r) {
  struct server *s = &r->server;
  uint32_t dying = cluster_owner(s, r->prefix), heir = cluster_replica(s, dying);
  if (heir == SERVER_NODES) return wrong("the primary has no replica");
  redisContext *c = cluster_dial(s, dying);
  r->alone_from = clock_monotonic_us();
  server_signal(s, heir, SIGSTOP);
  cluster_command(c, "CLIENT KILL TYPE replica");
  redisFree(c);
  bool ok = goes_on(r, "the replica had stopped");
  server_signal(s, dying, SIGKILL);
  r->alone_until = clock_monotonic_us() + TAKE_OVER_MS * 1000 / 2; /* its last answers are read */
  server_signal(s, heir, SIGCONT);
  server_allow_fail_over(s);
  return ok && is_served(r) && goes_on(r, "a replica had taken over") &&
         returns(r, dying, heir) && goes_on(r, "the dead node was back");
}

/* ---- what they were told, and what is stored ---- */

/* Did this lease begin, as the log has it? */
static bool was_given(struct ff_engine *e, const char *execution, const char *lease) {
  struct ff_list_events_args args = FF_ARGS(list_events);
  struct ff_list_events_result found;
  struct ff_error error;
  bool given = false;
  args.execution_id = ff_text(execution);
  args.limit = 1000;
  if (ff_list_events(e, &args, &found, &error) != FF_OK) return wrong("%s", error.detail);
  for (size_t i = 0; i < found.events.count; i++)
    given |= found.events.items[i].lease_event == FF_lease_event_acquired &&
             strcmp(found.events.items[i].lease_id.text, lease) == 0;
  ff_clear(&found);
  return given || wrong("%s was completed by %s, which the log does not know", execution, lease);
}

static bool is_completed_by(struct ff_engine *e, const char *execution, const char *lease) {
  struct ff_get_execution_result_args args = FF_ARGS(get_execution_result);
  struct ff_get_execution_result_result found;
  struct ff_error error;
  args.execution_id = ff_text(execution);
  if (ff_get_execution_result(e, &args, &found, &error) != FF_OK) return false;
  bool same = found.payload.len == strlen(lease) &&
              memcmp(found.payload.ptr, lease, found.payload.len) == 0;
  ff_clear(&found);
  return same;
}

static bool told_fits(struct run *r, struct ledger *all, const struct told *t) {
  struct ff_engine *e = r->engines[0];
  bool there = ledger_find(all, t->execution)->round; /* the audit has learned all that are */
  bool stored = there && (t->answer == SUBMITTED || is_completed_by(e, t->execution, t->lease));
  r->answers[t->answer]++;
  if (t->answer == REFUSED)
    return !stored || wrong("%s was completed by %s, which was refused", t->execution, t->lease);
  if (stored) return t->answer == SUBMITTED || was_given(e, t->execution, t->lease);
  r->lost[t->answer]++;
  return (t->at >= r->alone_from && t->at <= r->alone_until) ||
         wrong("%s: %s was told, and is not stored", t->execution,
               t->answer == SUBMITTED ? "its submission" : t->lease);
}

/* Everything ends; each execution ended once and was held by one at a time; nobody was told otherwise. */
static bool fits(struct run *r) {
  struct ledger all;
  ledger_init(&all);
  bool ok = audit_drain(&all, r->url) && audit(&all, r->url, 1, true);
  for (uint32_t i = 0; i < HANDS && ok; i++)
    for (uint32_t k = 0; k < r->workers[i].count && ok; k++)
      ok = told_fits(r, &all, &r->workers[i].told[k]);
  if (ok && !r->lost[COMPLETED]) ok = wrong("the primary took nothing along");
  if (ok && !atomic_load(&r->noticed)) ok = wrong("nobody noticed that writes were lost");
  ledger_fini(&all);
  return ok;
}

/* Whether the engines or the cluster stood still. */
static void explain(struct run *r) {
  pthread_mutex_lock(&r->lock);
  for (const struct worker *w = r->workers; w < r->workers + HANDS && w->run; w++)
    printf("engine %u, hand %u, %.1f s ago: %s\n", w->number % ENGINES, w->number,
           (double)(clock_monotonic_us() - w->last_at) / 1e6, w->last);
  pthread_mutex_unlock(&r->lock);
  cluster_show(&r->server, r->prefix);
}

static bool round_of(struct run *r, uint32_t round) {
  int64_t begun = clock_monotonic_us();
  snprintf(r->prefix, sizeof r->prefix, "load%u", round);
  bool ok = start(r) && goes_on(r, "the start") && slot_moves(r) && primary_dies(r);
  if (!ok) explain(r);
  stop(r);
  ok = ok && fits(r);
  for (uint32_t i = 0; i < HANDS; i++) free(r->workers[i].told);
  for (uint32_t i = 0; i < ENGINES; i++) ff_close(r->engines[i]);
  printf("cluster: round %u: told: %u submissions, %u completions, %u refusals; "
         "lost with the primary: %u and %u; %.1f s: %s\n",
         round, r->answers[SUBMITTED], r->answers[COMPLETED], r->answers[REFUSED],
         r->lost[SUBMITTED], r->lost[COMPLETED], (double)(clock_monotonic_us() - begun) / 1e6,
         ok ? "no outcome twice, nothing stuck" : "VIOLATIONS");
  return ok;
}

int main(int argc, char **argv) {
  uint32_t rounds = getenv("FF_SOAK") ? 4 : 1;
  if (argc == 3 && strcmp(argv[1], "--rounds") == 0) rounds = (uint32_t)strtoul(argv[2], NULL, 10);
  if (!server_installed(SERVER_CLUSTER)) return server_missing(SERVER_CLUSTER);
  struct server server;
  if (!server_start(&server, SERVER_CLUSTER)) return fprintf(stderr, "%s\n", server.reason), 1;
  bool ok = true;
  for (uint32_t i = 1; i <= rounds && ok; i++) {
    struct run r = {.server = server, .lock = PTHREAD_MUTEX_INITIALIZER};
    ok = round_of(&r, i);
    server = r.server; /* the processes are others now */
  }
  server_stop(&server);
  return !ok;
}
