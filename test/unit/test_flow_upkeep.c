/*
 * What time and mishaps do to flows: records that are still needed (FZ-1), large flows that go in
 * parts (FZ-4), ends that an edge was never told of (FK-10), cascades that lose a race or meet a row
 * that cannot be read (FK-6). Hand-driven engines.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "engine/engine.h"
#include "engine/executor/internal.h"
#include "test/lib/stores.h"

#include <sqlite3.h>
#include <stdio.h>

#define START INT64_C(1700000000000)
#define FLOW "0f100000-0000-7000-8000-000000000070" /* {fp:7} */
#define DAY 86400000
enum { CHILDREN = 40, MANY = 900 };

static int64_t now;
static uint32_t conflicts; /* to come */
static struct uuid spoiled;

static int64_t clock_of(void *user) { return (void)user, now; }
static char last_warning[300];
static void note_warning(void *user, enum ff_log_level level, const char *message) {
  (void)user;
  if (level == FF_LOG_WARN) snprintf(last_warning, sizeof last_warning, "%s", message);
}

static const char *spoiled_field(void *user, enum record_kind kind, const void *record) {
  (void)user;
  bool is = kind == RECORD_KIND_execution && !uuid_is_nil(spoiled) &&
            uuid_equal(((const struct execution *)record)->id, spoiled);
  return is ? "lifecycle_phase" : NULL;
}

/* Others were faster, as often as is asked for. */
static enum store_outcome group(void *user, const struct store_group *g, bool *really_apply) {
  (void)user, (void)g, (void)really_apply;
  if (!conflicts) return STORE_APPLIED;
  conflicts--;
  return STORE_CONFLICT;
}

static struct engine *open_engine(const char *url, bool no_scanners) {
  struct engine *e = NULL;
  struct ff_error error;
  struct store_faults faults = {.spoiled = spoiled_field, .group = group};
  struct engine_options options = {.manual = true, .open = FF_OPEN_OPTIONS_INIT};
  if (strcmp(url, "memory:") == 0) options.faults = &faults;
  options.open.dev_mode = true;
  options.open.clock_ms = clock_of;
  options.open.cascade_steps = 16;
  options.open.no_scanners = no_scanners;
  options.open.log = note_warning;
  if (engine_open(ff_text(url), &options, &e, &error) != FF_OK) fail_msg("%s", error.detail);
  return e;
}

static void call(struct engine *e, enum op_id op, const void *args, void *result) {
  struct ff_error error;
  if (engine_call(e, op, args, result, &error) != FF_OK)
    fail_msg("%s: %s", op_infos[op].name, error.detail);
}

static void settle(struct engine *e) {
  while (engine_step(e, now)) {
  }
}

/* ---- one member and many that wait for it ---- */

static struct ff_id root, children[CHILDREN];

static void make_fan(struct engine *e, const char *root_policy) {
  static char names[CHILDREN][16];
  struct ff_graph_member members[CHILDREN + 1] = {
      {.name = TEXT_LIT("root"), .lane_id = TEXT_LIT("r"), .policy = ff_text(root_policy)}};
  struct ff_graph_edge edges[CHILDREN];
  struct ff_create_flow_graph_args args = FF_ARGS(create_flow_graph);
  struct ff_create_flow_graph_result made;
  for (int i = 0; i < CHILDREN; i++) {
    snprintf(names[i], sizeof names[i], "c%d", i);
    members[i + 1] = (struct ff_graph_member){.name = ff_text(names[i])};
    edges[i] = (struct ff_graph_edge){TEXT_LIT("root"), ff_text(names[i]), TEXT_LIT("result")};
  }
  args.flow_id = ff_text(FLOW);
  args.flow_kind = args.namespace_ = TEXT_LIT("n");
  args.members = (struct ff_graph_members){members, CHILDREN + 1};
  args.edges = (struct ff_graph_edges){edges, CHILDREN};
  call(e, OP_create_flow_graph, &args, &made);
  root = made.execution_ids.items[0].id;
  for (int i = 0; i < CHILDREN; i++) children[i] = made.execution_ids.items[i + 1].id;
  ff_clear(&made);
}

static void complete_root(struct engine *e) {
  struct ff_claim_args claim = FF_ARGS(claim);
  struct ff_claim_result claimed;
  struct ff_complete_args complete = FF_ARGS(complete);
  struct ff_complete_result completed;
  claim.lane_id = TEXT_LIT("r");
  claim.worker_id = claim.worker_instance_id = TEXT_LIT("w");
  claim.lease_ttl_ms = 60000;
  call(e, OP_claim, &claim, &claimed);
  assert_int_equal(claimed.outcome, FF_outcome_claimed);
  complete.handle = claimed.handle;
  complete.result_payload = (struct ff_bytes){"out", 3};
  call(e, OP_complete, &complete, &completed);
  ff_clear(&completed);
  ff_clear(&claimed);
}

static bool exists(struct engine *e, const struct ff_id *id, uint8_t *public_state) {
  struct ff_read_execution_state_args args = FF_ARGS(read_execution_state);
  struct ff_read_execution_state_result state;
  args.execution_id = ff_text(id->text);
  call(e, OP_read_execution_state, &args, &state);
  bool found = state.outcome == FF_outcome_ok;
  *public_state = state.public_state;
  ff_clear(&state);
  return found;
}

static int released(struct engine *e) {
  int count = 0;
  for (int i = 0; i < CHILDREN; i++) {
    uint8_t state;
    assert_true(exists(e, &children[i], &state));
    count += state == FF_public_state_waiting;
  }
  return count;
}

/* Its retention is 0, and more edges wait for its result than one transaction tells. */
static void a_record_that_is_needed_stays(void **state) {
  (void)state;
  uint8_t shown;
  now = START;
  struct engine *e = open_engine("memory:", false);
  make_fan(e, "{\"stream_policy\":{\"retention_ttl_ms\":0}}");
  settle(e);
  complete_root(e);
  assert_in_range(released(e), 1, CHILDREN - 1);
  settle(e);
  assert_int_equal(released(e), CHILDREN);
  assert_true(exists(e, &root, &shown));
  for (int i = 0; i < CHILDREN; i++) {
    struct ff_read_execution_context_args args = FF_ARGS(read_execution_context);
    struct ff_read_execution_context_result context;
    args.execution_id = ff_text(children[i].text);
    call(e, OP_read_execution_context, &args, &context);
    assert_int_equal(context.input_payload.len, 3);
    ff_clear(&context);
  }
  now += 10000;
  settle(e);
  assert_false(exists(e, &root, &shown));
  engine_close(e);
}

/* FK-6: the end stands at the second try, what follows is left for later. */
static void a_lost_race_leaves_the_cascade(void **state) {
  (void)state;
  now = START;
  struct engine *e = open_engine("memory:", false);
  make_fan(e, NULL);
  settle(e);
  struct ff_claim_args claim = FF_ARGS(claim);
  struct ff_claim_result claimed;
  struct ff_complete_args complete = FF_ARGS(complete);
  struct ff_complete_result completed;
  claim.lane_id = TEXT_LIT("r");
  claim.worker_id = claim.worker_instance_id = TEXT_LIT("w");
  claim.lease_ttl_ms = 60000;
  call(e, OP_claim, &claim, &claimed);
  complete.handle = claimed.handle;
  conflicts = 1;
  call(e, OP_complete, &complete, &completed);
  assert_int_equal(conflicts, 0);
  assert_int_equal(released(e), 0);
  settle(e);
  assert_int_equal(released(e), CHILDREN);
  ff_clear(&completed);
  ff_clear(&claimed);
  engine_close(e);
}

/* One who waits for it cannot be read: the end stands, the others go on as soon as they can. */
static void a_spoiled_child_fails_nobody(void **state) {
  struct exec_id id;
  (void)state;
  now = START;
  struct engine *e = open_engine("memory:", false);
  make_fan(e, NULL);
  settle(e);
  assert_int_equal(exec_id_parse(ff_text(children[3].text), "id", 256, &id, NULL), FF_OK);
  spoiled = id.uuid;
  complete_root(e);
  spoiled = (struct uuid){{0}};
  now += 2000;
  settle(e);
  assert_int_equal(released(e), CHILDREN);
  engine_close(e);
}

/* ---- the audit ---- */

static void sql(const char *url, const char *statement) {
  sqlite3 *db;
  char path[600];
  snprintf(path, sizeof path, "%s", url + strlen("sqlite:"));
  path[strcspn(path, "?")] = '\0';
  assert_int_equal(sqlite3_open(path, &db), SQLITE_OK);
  assert_int_equal(sqlite3_exec(db, statement, NULL, NULL, NULL), SQLITE_OK);
  sqlite3_close(db);
}

static uint32_t run_scanner(struct engine *e, const char *name) {
  struct ff_run_scanner_args args = FF_ARGS(run_scanner);
  struct ff_run_scanner_result ran;
  args.name = ff_text(name);
  call(e, OP_run_scanner, &args, &ran);
  assert_int_equal(ran.errors, 0);
  uint32_t processed = ran.processed;
  ff_clear(&ran);
  return processed;
}

/* BG-70: somebody has removed the record of the debt by hand. */
static void ends_nobody_told_are_mended(void **state) {
  (void)state;
  char url[600];
  now = START;
  test_store_place(1, "upkeep", "", url, sizeof url);
  struct engine *e = open_engine(url, false);
  make_fan(e, NULL);
  complete_root(e);
  engine_close(e); /* before it goes on */
  sql(url, "DELETE FROM cascade_backlog");
  e = open_engine(url, false);
  settle(e);
  int before = released(e);
  assert_in_range(before, 1, CHILDREN - 1);
  assert_true(run_scanner(e, "dependency_reconciler") > 0);
  settle(e);
  assert_int_equal(released(e), CHILDREN);
  assert_non_null(strstr(last_warning, "without resolving"));
  assert_int_equal(run_scanner(e, "dependency_reconciler"), 0);
  engine_close(e);
  test_store_remove(1, "upkeep");
}

/* ---- a large flow goes ---- */

static void make_chain(struct engine *e) {
  static char names[MANY][16];
  struct ff_graph_member *members = heap_zalloc(MANY * sizeof *members);
  struct ff_graph_edge *edges = heap_zalloc(2 * MANY * sizeof *edges);
  struct ff_create_flow_graph_args args = FF_ARGS(create_flow_graph);
  struct ff_create_flow_graph_result made;
  size_t count = 0;
  for (int i = 0; i < MANY; i++) {
    snprintf(names[i], sizeof names[i], "m%d", i);
    members[i].name = ff_text(names[i]);
    for (int k = i - 2; k < i; k++)
      if (k >= 0) edges[count++] = (struct ff_graph_edge){ff_text(names[k]), members[i].name, {0}};
  }
  args.flow_id = ff_text(FLOW);
  args.flow_kind = args.namespace_ = TEXT_LIT("n");
  args.members = (struct ff_graph_members){members, MANY};
  args.edges = (struct ff_graph_edges){edges, count};
  call(e, OP_create_flow_graph, &args, &made);
  ff_clear(&made);
  free(members);
  free(edges);
}

static uint8_t describe(struct engine *e) {
  struct ff_describe_flow_args args = FF_ARGS(describe_flow);
  struct ff_describe_flow_result found;
  args.flow_id = ff_text(FLOW);
  call(e, OP_describe_flow, &args, &found);
  uint8_t outcome = found.outcome;
  ff_clear(&found);
  return outcome;
}

static enum ff_rc create(struct engine *e, struct ff_error *error) {
  struct ff_create_flow_args args = FF_ARGS(create_flow);
  struct ff_create_flow_result made;
  args.flow_id = ff_text(FLOW);
  args.flow_kind = args.namespace_ = TEXT_LIT("new");
  enum ff_rc rc = engine_call(e, OP_create_flow, &args, &made, error);
  if (rc == FF_OK) assert_int_equal(made.outcome, FF_outcome_created);
  ff_clear(&made);
  return rc;
}

/* FZ-4, FZ-5: in parts, over the death of a process; for everybody else it is gone at once. */
static void a_large_flow_goes_in_parts(void **state) {
  struct ff_cancel_flow_args cancel = FF_ARGS(cancel_flow);
  struct ff_cancel_flow_result cancelled;
  struct purge_flow_args purge = {.size = sizeof purge, .partition = 7};
  struct purge_flow_result part;
  struct ff_error error;
  char url[600];
  (void)state;
  now = START;
  test_store_place(1, "upkeep", "?synchronous=off", url, sizeof url);
  struct engine *e = open_engine(url, false);
  make_chain(e);
  cancel.flow_id = ff_text(FLOW);
  cancel.cancellation_policy = TEXT_LIT("cancel_all");
  cancel.wait = FF_flow_wait_wait_indefinite;
  call(e, OP_cancel_flow, &cancel, &cancelled);
  ff_clear(&cancelled);
  now += DAY - 1;
  settle(e);
  assert_int_equal(describe(e), FF_outcome_ok);
  engine_close(e);

  e = open_engine(url, true); /* nothing happens by itself */
  now += 1;
  assert_true(uuid_parse(ff_text(FLOW), &purge.flow_id));
  assert_int_equal(run_step(e, OP_purge_flow, &purge, &part, &error), FF_OK);
  assert_int_equal(part.outcome, FF_outcome_not_due); /* the records of its members are there */
  engine_close(e);
  sql(url, "DELETE FROM execution; UPDATE flow SET purge_at=1");
  e = open_engine(url, true);
  assert_int_equal(run_step(e, OP_purge_flow, &purge, &part, &error), FF_OK);
  assert_int_equal(part.outcome, FF_outcome_updated); /* a part */
  assert_int_equal(describe(e), FF_outcome_none);
  assert_int_not_equal(create(e, &error), FF_OK);
  assert_int_equal(error.code, FF_CODE_retry_exhausted);
  assert_int_equal(error.rc, FF_CONTENTION);
  engine_close(e); /* in the middle */

  e = open_engine(url, false);
  settle(e);
  assert_int_equal(create(e, &error), FF_OK);
  engine_close(e);
  sql(url, "CREATE TABLE left_over(n CHECK(n=0)); INSERT INTO left_over SELECT count(*) FROM edge;"
           "INSERT INTO left_over SELECT count(*) FROM edge_group;"
           "INSERT INTO left_over SELECT count(*) FROM flow_member");
  test_store_remove(1, "upkeep");
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(a_record_that_is_needed_stays),
                                     cmocka_unit_test(a_lost_race_leaves_the_cascade),
                                     cmocka_unit_test(a_spoiled_child_fails_nobody),
                                     cmocka_unit_test(ends_nobody_told_are_mended),
                                     cmocka_unit_test(a_large_flow_goes_in_parts)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
