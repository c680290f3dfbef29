/*
 * Random graphs of 2 to 200 members run to their end on every store and are compared with a graph
 * oracle (FR-9 … FR-12, FP-12, FS-1 … FS-3, FK-7, FZ-1). Members succeed, fail, are cancelled or
 * expire; some lose their record the moment they have ended; engines are dropped in the middle.
 * Small cascade steps, so that most of it goes over the backlog (FK-1, FK-3).
 *
 * usage: test_dag [--servers]
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "engine/engine.h"
#include "op/op.h"
#include "op/values/values.h"
#include "test/lib/seed.h"
#include "test/lib/stores.h"

#include <stdio.h>

#define START INT64_C(1700000000000)
#define FLOW "0f100000-0000-7000-8000-000000000070"
enum {
  MEMBERS_MAX = 200,
  EDGES_MAX = 4000,
  DEADLINE_MS = 100000,
  RETENTION_MS = 14 * 86400000, /* of a flow with failed members */
  LEASE_MS = 600000
};
enum fate { SUCCEEDS, FAILS, CANCELLED, EXPIRES };

struct dag {
  uint64_t state;
  size_t store;
  struct engine *engine;
  uint32_t openings;
  bool large_steps;
  uint32_t n, edge_count;
  struct ff_graph_member members[MEMBERS_MAX];
  struct ff_graph_edge edges[EDGES_MAX];
  uint16_t up[EDGES_MAX], down[EDGES_MAX];
  uint32_t in[MEMBERS_MAX], needs[MEMBERS_MAX]; /* upstreams there are, that must succeed */
  bool cancels_rest[MEMBERS_MAX];               /* of its upstreams, once it is decided */
  enum fate fate[MEMBERS_MAX];                  /* if it gets that far */
  char names[MEMBERS_MAX][16], policies[MEMBERS_MAX][96];
  struct ff_id ids[MEMBERS_MAX];
  uint8_t ended[MEMBERS_MAX]; /* enum ff_terminal_outcome */
};

static size_t chosen[TEST_STORES], chosen_count;
static int64_t now;
static int64_t clock_of(void *user) { return (void)user, now; }

static uint32_t dice(struct dag *d, uint32_t bound) {
  d->state += 0x9e3779b97f4a7c15u;
  return (uint32_t)((hash_mix64(d->state) >> 32) * bound >> 32);
}

static struct ff_error error;
static void call(struct dag *d, enum op_id op, const void *args, void *result) {
  if (engine_call(d->engine, op, args, result, &error) != FF_OK)
    fail_msg("%s: %s: %s", op_infos[op].name, ff_code_name(error.code), error.detail);
}

/* A cascade never fails, whoever runs beside it: not even to be tried again (FK-6). */
static void no_warnings(void *user, enum ff_log_level level, const char *message) {
  (void)user;
  bool about_speed = strstr(message, "synchronous");
  if (level <= FF_LOG_WARN && !about_speed) fail_msg("%s", message);
}

static void open_engine(struct dag *d) {
  struct engine_options options = {.manual = true, .open = FF_OPEN_OPTIONS_INIT};
  static char url[600];
  if (!d->openings) test_store_place(d->store, "dag", "?synchronous=off", url, sizeof url);
  options.open.dev_mode = true;
  options.open.seed = d->state + ++d->openings;
  options.open.log = no_warnings;
  options.open.clock_ms = clock_of;
  options.open.cascade_steps = d->large_steps ? 256 : 16;
  if (engine_open(ff_text(url), &options, &d->engine, &error) != FF_OK)
    fail_msg("%s", error.detail);
}

/* What it was doing is dropped, like by a process that dies. */
static void reopen(struct dag *d) {
  if (d->store == 0) return; /* gone with its process */
  engine_close(d->engine);
  open_engine(d);
}

/* ---- the graph ---- */

static void draw_policy(struct dag *d, uint32_t i) {
  static const char *const rest[] = {"let_run", "cancel_remaining"};
  uint32_t kind = d->in[i] ? dice(d, 4) : 0;
  d->needs[i] = d->in[i];
  d->policies[i][0] = '\0';
  if (kind >= 2) {
    d->cancels_rest[i] = dice(d, 3) == 0;
    d->needs[i] = kind == 2 ? 1 : 1 + dice(d, d->in[i]);
    snprintf(d->policies[i], sizeof d->policies[i],
             "{\"kind\":\"quorum\",\"k\":%u,\"on_satisfied\":\"%s\"}", d->needs[i],
             rest[d->cancels_rest[i]]);
  }
  if (kind == 2)
    snprintf(d->policies[i], sizeof d->policies[i], "{\"kind\":\"any_of\",\"on_satisfied\":\"%s\"}",
             rest[d->cancels_rest[i]]);
  d->members[i].edge_policy = ff_text(d->policies[i]);
}

static void draw_member(struct dag *d, uint32_t i) {
  uint32_t fate = dice(d, 100);
  d->fate[i] = fate < 12 ? FAILS : fate < 15 ? CANCELLED : fate < 18 ? EXPIRES : SUCCEEDS;
  snprintf(d->names[i], sizeof d->names[i], "m%u", i);
  d->members[i] = (struct ff_graph_member){.name = ff_text(d->names[i])};
  if (d->fate[i] == EXPIRES) d->members[i].deadline_at = START + DEADLINE_MS;
  if (dice(d, 4) == 0)
    d->members[i].policy = TEXT_LIT("{\"stream_policy\":{\"retention_ttl_ms\":0}}");
}

static void add_edge(struct dag *d, uint32_t up, uint32_t down) {
  d->up[d->edge_count] = (uint16_t)up;
  d->down[d->edge_count] = (uint16_t)down;
  d->edges[d->edge_count++] =
      (struct ff_graph_edge){ff_text(d->names[up]), ff_text(d->names[down]), {NULL, 0}};
  d->in[down]++;
}

/* Edges go from lower to higher places; each member has a few, a join has many. */
static void draw_graph(struct dag *d) {
  d->n = 2 + dice(d, dice(d, 8) ? 50 : MEMBERS_MAX - 1);
  for (uint32_t i = 0; i < d->n; i++) {
    uint32_t most = dice(d, 10) ? 4 : 60;
    draw_member(d, i);
    for (uint32_t k = 0; k < i && d->in[i] < most && d->edge_count < EDGES_MAX; k++)
      if (dice(d, i) < most) add_edge(d, k, i);
    draw_policy(d, i);
  }
}

static void create(struct dag *d) {
  struct ff_create_flow_graph_args args = {.size = sizeof args,
                                           .flow_id = TEXT_LIT(FLOW),
                                           .flow_kind = TEXT_LIT("dag"),
                                           .namespace_ = TEXT_LIT("n"),
                                           .members = {d->members, d->n},
                                           .edges = {d->edges, d->edge_count}};
  struct ff_create_flow_graph_result made;
  call(d, OP_create_flow_graph, &args, &made);
  assert_int_equal(made.execution_ids.count, d->n);
  for (uint32_t i = 0; i < d->n; i++) d->ids[i] = made.execution_ids.items[i].id;
  values_free(made.memory);
}

/* ---- running it ---- */

static uint32_t place_of(const struct dag *d, const char *id) {
  for (uint32_t i = 0; i < d->n; i++)
    if (strcmp(d->ids[i].text, id) == 0) return i;
  fail_msg("%s is no member", id);
  return 0;
}

static void cancel_one(struct dag *d, uint32_t i) {
  struct ff_cancel_execution_args args = {
      .size = sizeof args, .execution_id = ff_text(d->ids[i].text), .reason = TEXT_LIT("drawn")};
  struct ff_cancel_execution_result done;
  if (engine_call(d->engine, OP_cancel_execution, &args, &done, &error) == FF_OK)
    values_free(done.memory);
  else if (error.code != FF_CODE_execution_not_active && error.code != FF_CODE_execution_not_found)
    fail_msg("cancel_execution: %s: %s", ff_code_name(error.code), error.detail);
}

/* Meanwhile a group that was decided may have cancelled it. */
static void end_one(struct dag *d, const struct ff_task *task) {
  enum fate fate = d->fate[place_of(d, task->execution_id.text)];
  enum ff_rc rc = FF_OK;
  if (fate == CANCELLED) {
    cancel_one(d, place_of(d, task->execution_id.text));
  } else if (fate == SUCCEEDS) {
    struct ff_complete_args args = {.size = sizeof args, .handle = task->handle};
    struct ff_complete_result done;
    rc = engine_call(d->engine, OP_complete, &args, &done, &error);
    if (rc == FF_OK) values_free(done.memory);
  } else if (fate == FAILS) {
    struct ff_fail_args args = {.size = sizeof args,
                                .handle = task->handle,
                                .reason = TEXT_LIT("drawn"),
                                .failure_class = FF_failure_class_permanent};
    struct ff_fail_result failed;
    rc = engine_call(d->engine, OP_fail, &args, &failed, &error);
    if (rc == FF_OK) values_free(failed.memory);
  }
  if (rc != FF_OK && error.code != FF_CODE_execution_not_active &&
      error.code != FF_CODE_execution_not_found)
    fail_msg("%s: %s", ff_code_name(error.code), error.detail);
}

static size_t claim_some(struct dag *d) {
  static const struct ff_str lane = {"default", 7};
  struct ff_claim_tasks_args args = {.size = sizeof args,
                                     .lane_ids = {&lane, 1},
                                     .worker_id = TEXT_LIT("w"),
                                     .worker_instance_id = TEXT_LIT("w-1"),
                                     .lease_ttl_ms = LEASE_MS,
                                     .max = 1 + dice(d, 20)};
  struct ff_claim_tasks_result found;
  call(d, OP_claim_tasks, &args, &found);
  size_t count = found.tasks.count;
  for (size_t first = dice(d, 20), i = 0; i < count; i++)
    end_one(d, &found.tasks.items[(first + i) % count]);
  values_free(found.memory);
  return count;
}

static void settle(struct dag *d) {
  for (int i = 0; i < 10000 && engine_step(d->engine, now); i++) {
  }
}

static struct ff_flow describe(struct dag *d, uint8_t *outcome) {
  struct ff_describe_flow_args args = {.size = sizeof args, .flow_id = TEXT_LIT(FLOW)};
  struct ff_describe_flow_result found;
  call(d, OP_describe_flow, &args, &found);
  struct ff_flow flow = found.flow; /* its numbers */
  *outcome = found.outcome;
  values_free(found.memory);
  return flow;
}

/* Several are held at a time and end in any order, the engine's own work comes in between. */
static void run(struct dag *d) {
  uint8_t outcome;
  bool late = false;
  for (int round = 0; describe(d, &outcome).members_alive; round++) {
    if (round == 2000) fail_msg("members stay alive"); /* every node ends */
    bool idle = claim_some(d) == 0;
    uint32_t any = dice(d, d->n);
    if (d->fate[any] == CANCELLED) cancel_one(d, any);
    if (dice(d, 60) == 0) reopen(d);
    if (idle || dice(d, 2)) settle(d);
    if (!idle || dice(d, 4)) continue;
    for (uint32_t i = 0; i < d->n; i++)
      if (d->fate[i] == CANCELLED) cancel_one(d, i);
    if (!late) now = START + DEADLINE_MS;
    late = true;
    settle(d);
  }
  settle(d);
}

/* ---- the oracle ---- */

static void read_ends(struct dag *d) {
  struct ff_list_flow_members_args args = {
      .size = sizeof args, .flow_id = TEXT_LIT(FLOW), .limit = 1000};
  struct ff_list_flow_members_result found;
  call(d, OP_list_flow_members, &args, &found);
  assert_int_equal(found.members.count, d->n);
  for (size_t i = 0; i < d->n; i++)
    d->ended[place_of(d, found.members.items[i].execution_id.text)] =
        found.members.items[i].last_outcome;
  values_free(found.memory);
}

/* Join sets: an edge is satisfied exactly when its upstream has succeeded. */
static void check_edges(struct dag *d) {
  struct ff_list_edges_args args = {.size = sizeof args, .flow_id = TEXT_LIT(FLOW)};
  struct ff_list_edges_result found;
  call(d, OP_list_edges, &args, &found);
  assert_int_equal(found.edges.count, d->edge_count);
  for (size_t i = 0; i < d->edge_count; i++) {
    const struct ff_edge *edge = &found.edges.items[i];
    uint32_t up = place_of(d, edge->upstream_execution_id.text);
    assert_int_equal(edge->edge_state, d->ended[up] == FF_terminal_outcome_success
                                           ? FF_edge_state_satisfied
                                           : FF_edge_state_impossible);
  }
  values_free(found.memory);
}

/* Whether a group that was decided has cancelled it: then it is one of those upstreams. */
static bool lost(const struct dag *d, uint32_t i) {
  for (uint32_t k = 0; k < d->edge_count; k++)
    if (d->up[k] == i && d->cancels_rest[d->down[k]]) return true;
  return false;
}

/* What a member became follows from how its upstreams ended and from its own fate alone. */
static const char *judge(const struct dag *d, uint32_t i) {
  uint32_t succeeded = 0;
  for (uint32_t k = 0; k < d->edge_count; k++)
    succeeded += d->down[k] == i && d->ended[d->up[k]] == FF_terminal_outcome_success;
  bool satisfied = succeeded >= d->needs[i];
  switch (d->ended[i]) {
    case FF_terminal_outcome_success:
      return satisfied && d->fate[i] == SUCCEEDS ? NULL : "succeeded";
    case FF_terminal_outcome_failed: return satisfied && d->fate[i] == FAILS ? NULL : "failed";
    case FF_terminal_outcome_skipped: return satisfied ? "skipped" : NULL;
    case FF_terminal_outcome_expired: return d->fate[i] == EXPIRES ? NULL : "expired";
    case FF_terminal_outcome_cancelled:
      return d->fate[i] == CANCELLED || lost(d, i) ? NULL : "cancelled";
    default: return "alive";
  }
}

static void check(struct dag *d, uint64_t seed) {
  uint32_t counts[FF_terminal_outcome_COUNT] = {0};
  uint8_t outcome;
  read_ends(d);
  for (uint32_t i = 0; i < d->n; i++) {
    const char *wrong = judge(d, i);
    counts[d->ended[i]]++;
    if (wrong)
      fail_msg("%s, seed %llu: member %u of %u is wrongly %s", test_store(d->store),
               (unsigned long long)seed, i, d->n, wrong);
  }
  check_edges(d);
  struct ff_flow flow = describe(d, &outcome);
  assert_int_equal(flow.members_completed, counts[FF_terminal_outcome_success]);
  assert_int_equal(flow.members_failed, counts[FF_terminal_outcome_failed]);
  assert_int_equal(flow.members_cancelled, counts[FF_terminal_outcome_cancelled]);
  assert_int_equal(flow.members_expired, counts[FF_terminal_outcome_expired]);
  assert_int_equal(flow.members_skipped, counts[FF_terminal_outcome_skipped]);
  now += RETENTION_MS; /* FZ-3 */
  settle(d);
  (void)describe(d, &outcome);
  assert_int_equal(outcome, FF_outcome_none);
}

static void begin(struct dag *d, size_t store, uint64_t seed) {
  memset(d, 0, sizeof *d);
  now = START;
  d->state = hash_mix64(seed);
  d->store = store;
  d->large_steps = seed % 2 == 0;
  open_engine(d);
}

static void finish(struct dag *d) {
  engine_close(d->engine);
  test_store_remove(d->store, "dag");
}

static void random_graphs(void **state) {
  (void)state;
  struct dag *d = heap_zalloc(sizeof *d);
  for (size_t s = 0; s < chosen_count; s++) {
    uint32_t graphs = getenv("FF_SOAK") ? 2000 : chosen[s] == 0 ? 60 : 15;
    for (uint64_t seed = test_first_seed(); seed < test_first_seed() + graphs; seed++) {
      begin(d, chosen[s], seed);
      draw_graph(d);
      create(d);
      run(d);
      check(d, seed);
      finish(d);
    }
  }
  free(d);
}

static void add_member(struct dag *d, uint32_t needs) {
  uint32_t i = d->n++;
  snprintf(d->names[i], sizeof d->names[i], "m%u", i);
  d->members[i] = (struct ff_graph_member){.name = ff_text(d->names[i])};
  d->needs[i] = needs;
}

/* FK-7: a chain of skips of any length, over many transactions. */
static void a_long_chain(void **state) {
  (void)state;
  struct dag *d = heap_zalloc(sizeof *d);
  for (size_t s = 0; s < chosen_count; s++) {
    begin(d, chosen[s], 1);
    for (uint32_t i = 0; i < MEMBERS_MAX; i++) {
      add_member(d, i > 0);
      if (i) add_edge(d, i - 1, i);
    }
    d->fate[0] = FAILS;
    create(d);
    run(d);
    check(d, 0);
    finish(d);
  }
  free(d);
}

/* Joins behind each other that cancel the rest, each of more upstreams than one transaction ends, of which
 * those that come first are over: the rounds of loading must not grow with that, or all is left for later. */
static void crowds_in_a_row(void **state) {
  enum { JOINS = 10, CROWD = 17, JOIN = CROWD + 2 };
  (void)state;
  uint8_t outcome;
  struct dag *d = heap_zalloc(sizeof *d);
  for (size_t s = 0; s < chosen_count; s++) {
    begin(d, chosen[s], 1);
    add_member(d, 0);
    d->fate[0] = d->fate[JOIN - 1] = CANCELLED;
    for (uint32_t join = JOIN; join <= JOINS * JOIN; join += JOIN) {
      for (uint32_t i = 1; i <= CROWD; i++) add_member(d, 1);
      add_member(d, 0); /* it runs, and the next join waits for it too */
      add_member(d, 1);
      d->cancels_rest[join] = true;
      d->members[join].edge_policy =
          TEXT_LIT("{\"kind\":\"any_of\",\"on_satisfied\":\"cancel_remaining\"}");
      for (uint32_t i = join - JOIN + 1; i < join; i++) {
        if (i < join - 1) add_edge(d, 0, i);
        add_edge(d, i, join);
      }
      if (join > JOIN) add_edge(d, join - JOIN - 1, join);
    }
    create(d);
    cancel_one(d, 0);
    settle(d);
    cancel_one(d, JOIN - 1); /* the last that the first join could wait for: FR-1 */
    assert_int_equal(describe(d, &outcome).members_skipped, JOINS * CROWD + 1);
    run(d);
    check(d, 0);
    finish(d);
  }
  free(d);
}

int main(int argc, char **argv) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(random_graphs),
                                     cmocka_unit_test(a_long_chain),
                                     cmocka_unit_test(crowds_in_a_row)};
  int missing = 0;
  bool servers = argc > 1 && strcmp(argv[1], "--servers") == 0;
  chosen_count = test_stores_choose(servers, chosen, &missing);
  if (missing && chosen_count == 1) return missing;
  int failed = cmocka_run_group_tests(tests, NULL, NULL);
  return failed ? failed : missing;
}
