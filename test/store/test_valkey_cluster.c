/*
 * A cluster of six nodes: any node as the URL, a slot that moves to another node under load, a
 * primary that dies under load. Outcomes are counted: nothing happens twice, nothing acknowledged is
 * lost (wait=1: a replica has it).
 */
#include "test/lib/cluster.h"
#include "test/store/faults.h"

#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <unistd.h>

static void url_on(uint32_t node, const char *prefix, const char *more, char *out, size_t size) {
  snprintf(out, size, "valkey://default:%s@127.0.0.1:%u?prefix=%s%s", server.password,
           server.port[node], prefix, more);
}

static void any_node_will_do(void **state) {
  (void)state;
  for (uint32_t i = 0; i < SERVER_NODES; i++) {
    struct place p;
    char url[256];
    url_on(i, "nodes", "", url, sizeof url);
    place_open(&p, url, NULL);
    insert_one(&p, i);
    assert_true(is_there(&p, numbered(0)));
    place_close(&p);
  }
  assert_int_not_equal(cluster_owner(&server, "nodes"), SERVER_NODES);
}

static void allow_everywhere(const char *acl) {
  char command[600];
  snprintf(command, sizeof command, "%s\r\n", acl);
  for (uint32_t i = 0; i < SERVER_NODES; i++) assert_true(server_ask(&server, i, command, "+OK"));
}

static void the_documented_rights_are_enough(void **state) {
  (void)state;
  char url[256];
  struct place p;
  allow_everywhere(documented_acl());
  snprintf(url, sizeof url, "valkey://app:secret@127.0.0.1:%u", server.port[0]);
  place_open(&p, url, NULL);
  insert_one(&p, 1);
  assert_true(is_there(&p, numbered(1)));
  place_close(&p);
  check_hints(url);
}

/* Who is redirected goes where he is told, also when nobody says how the slots lie. */
static void redirections_name_the_node(void **state) {
  (void)state;
  struct place p;
  char url[256];
  allow_everywhere("ACL SETUSER told on >secret ~* &* +@all");
  snprintf(url, sizeof url, "valkey://told:secret@127.0.0.1:%u?prefix=told", server.port[0]);
  place_open(&p, url, NULL);
  insert_one(&p, 1);
  allow_everywhere("ACL SETUSER told -cluster");
  uint32_t to = cluster_other_primary(&server, cluster_owner(&server, "told"));
  cluster_move(&server, "told", to, 100);
  insert_one(&p, 2);
  assert_true(is_there(&p, numbered(1)));
  place_close(&p);
}

/* The node that was known lets everybody in and serves the slot no longer, like a primary that has come back as a
 * replica. No old connection is left to be redirected. */
static void new_connections_are_redirected(void **state) {
  (void)state;
  struct place p;
  char url[256];
  url_on(0, "anew", "", url, sizeof url);
  place_open(&p, url, NULL);
  insert_one(&p, 1);
  uint32_t from = cluster_owner(&server, "anew");
  cluster_move(&server, "anew", cluster_other_primary(&server, from), 100);
  redisContext *c = cluster_dial(&server, from);
  cluster_command(c, "CLIENT KILL TYPE normal");
  redisFree(c);
  assert_true(is_there(&p, numbered(1)));
  place_close(&p);
}

/* ---- load: one row that counts ---- */

struct load {
  struct place place;
  struct arena arena;
  pthread_t thread;
  atomic_bool stop;
  atomic_uint applied, unknown, errors;
};

static void count_once(struct load *l) {
  struct record_get get = {.kind = RECORD_KIND_execution, .key = NULL};
  struct execution key;
  struct ff_error e;
  int64_t now;
  record_init(RECORD_KIND_execution, &key);
  key.id.b[0] = 1;
  get.key = &key;
  if (store_fetch(l->place.writer, &l->arena, &get, 1, NULL, 0, &now, &e) || !get.record) {
    atomic_fetch_add(&l->errors, 1);
    return;
  }
  struct execution *x = record_copy(RECORD_KIND_execution, get.record, &l->arena);
  uint64_t base = x->head.version++;
  x->total_attempt_count++;
  x->next_due_at = (int64_t)x->head.version;
  struct record_write write = {RECORD_UPDATE, RECORD_KIND_execution, x, base};
  struct store_group group = {
      .changes.writes = &write, .changes.write_count = 1, .changes.valid_until = INT64_MAX};
  if (store_apply(l->place.writer, &group, 1, &e)) atomic_fetch_add(&l->errors, 1);
  else if (group.outcome == STORE_APPLIED) atomic_fetch_add(&l->applied, 1);
  else if (group.outcome == STORE_UNKNOWN) atomic_fetch_add(&l->unknown, 1);
}

static void *count(void *user) {
  struct load *l = user;
  while (!atomic_load(&l->stop)) {
    count_once(l);
    arena_reset(&l->arena);
  }
  return NULL;
}

static void load_start(struct load *l, const char *url) {
  memset(l, 0, sizeof *l);
  arena_init(&l->arena);
  place_open(&l->place, url, NULL);
  insert_one(&l->place, 0);
  assert_int_equal(pthread_create(&l->thread, NULL, count, l), 0);
}

/* Until so many more have been acknowledged; a minute at most. */
static void load_goes_on(struct load *l, uint32_t more) {
  uint32_t from = atomic_load(&l->applied);
  for (int i = 0; i < 1200 && atomic_load(&l->applied) < from + more; i++) usleep(50000);
  assert_true(atomic_load(&l->applied) >= from + more);
}

static void load_stop(struct load *l) {
  const void *record;
  atomic_store(&l->stop, true);
  pthread_join(l->thread, NULL);
  assert_fine(load(l->place.reader, numbered(0), &record));
  assert_non_null(record);
  uint32_t counted = ((const struct execution *)record)->total_attempt_count;
  uint32_t applied = atomic_load(&l->applied), unknown = atomic_load(&l->unknown);
  if (counted < applied || counted > applied + unknown)
    fail_msg("%u acknowledged and %u unknown, but %u counted", applied, unknown, counted);
  struct record_scan s = {.index = INDEX_execution_due, .from = numbered(0), .limit = 9};
  int64_t now;
  assert_fine(store_fetch(l->place.reader, &arena, NULL, 0, &s, 1, &now, &error));
  assert_int_equal(s.count, 1); /* the index followed every time */
  place_close(&l->place);
  arena_fini(&l->arena);
}

/* ---- resharding ---- */

static void a_slot_moves_under_load(void **state) {
  (void)state;
  struct load l;
  char url[256];
  url_on(0, "moves", "", url, sizeof url);
  load_start(&l, url);
  load_goes_on(&l, 20);
  uint32_t to = cluster_other_primary(&server, cluster_owner(&server, "moves"));
  cluster_move(&server, "moves", to, 1);
  load_goes_on(&l, 20);
  assert_int_equal(cluster_owner(&server, "moves"), to);
  load_stop(&l);
}

/* Where keys are missing because their slot moves, the server refuses to watch them. What was sent behind a
 * transaction that failed for that must fail too. */
static void a_slot_begins_to_move_between_two_writers(void **state) {
  (void)state;
  struct place p;
  struct store_session *sessions[2];
  enum store_outcome outcome;
  const void *record;
  char url[256], target[64];
  url_on(0, "behind", "", url, sizeof url);
  place_open(&p, url, NULL);
  for (int i = 0; i < 2; i++)
    assert_fine(store_session_open(p.store, STORE_RECALLER, &sessions[i], &error));
  assert_fine(load(sessions[0], leased(1, 1), &record));
  assert_fine(write_one(sessions[0], RECORD_INSERT, leased(1, 1), 0, &outcome));
  assert_int_equal(outcome, STORE_APPLIED);

  uint32_t from = cluster_owner(&server, "behind"), slot = cluster_slot("behind");
  redisContext *a = cluster_dial(&server, from),
               *b = cluster_dial(&server, cluster_other_primary(&server, from));
  cluster_node_id(b, target);
  cluster_command(a, "CLUSTER SETSLOT %u MIGRATING %s", slot, target);
  cluster_command(a, "CLIENT PAUSE 60000 WRITE");
  struct changer first = {sessions[0], leased(1, 2), leased(2, 1), INT64_MAX, 0, 0},
                 second = {sessions[1], leased(1, 3), NULL, INT64_MAX, 0, 0};
  changer_start(&first);
  await_unanswered(p.store, 1);
  changer_start(&second);
  await_unanswered(p.store, 2);
  cluster_command(a, "CLIENT UNPAUSE");
  usleep(300000);
  cluster_command(a, "CLUSTER SETSLOT %u STABLE", slot);
  pthread_join(first.thread, NULL);
  pthread_join(second.thread, NULL);
  redisFree(a);
  redisFree(b);

  assert_fine(load(p.reader, leased(1, 1), &record));
  uint64_t version = ((const struct record_head *)record)->version;
  assert_int_equal(version, first.outcome == STORE_APPLIED ? 2 : 1);
  assert_int_equal(is_there(&p, leased(2, 1)), first.outcome == STORE_APPLIED);
  for (int i = 0; i < 2; i++) store_session_close(sessions[i]);
  place_close(&p);
}

static void a_move_that_is_left_open_is_named(void **state) {
  (void)state;
  struct place p;
  const void *record;
  char url[256], target[64];
  url_on(0, "open", "", url, sizeof url);
  place_open(&p, url, NULL);
  uint32_t from = cluster_owner(&server, "open"), slot = cluster_slot("open");
  redisContext *a = cluster_dial(&server, from),
               *b = cluster_dial(&server, cluster_other_primary(&server, from));
  cluster_node_id(b, target);
  cluster_command(a, "CLUSTER SETSLOT %u MIGRATING %s", slot, target);
  assert_int_equal(load(p.reader, numbered(1), &record), FF_TRANSPORT);
  assert_non_null(strstr(error.detail, "--cluster fix"));
  cluster_command(a, "CLUSTER SETSLOT %u STABLE", slot);
  insert_one(&p, 1);
  redisFree(a);
  redisFree(b);
  place_close(&p);
}

/* ---- a primary dies ---- */

static void a_primary_dies_under_load(void **state) {
  (void)state;
  struct load l;
  char url[256];
  url_on(5, "dies", "&wait=1&timeout_ms=2000", url, sizeof url);
  load_start(&l, url);
  load_goes_on(&l, 20);
  uint32_t dead = cluster_owner(&server, "dies");
  assert_int_not_equal(dead, SERVER_NODES);
  server_signal(&server, dead, SIGKILL);
  server_allow_fail_over(&server);
  for (int i = 0; i < 600 && cluster_owner(&server, "dies") == SERVER_NODES; i++) usleep(100000);
  assert_int_not_equal(cluster_owner(&server, "dies"), SERVER_NODES);
  assert_true(server_restart(&server, dead)); /* comes back as a replica: wait=1 has somebody */
  load_goes_on(&l, 20);
  load_stop(&l);
}

int main(int argc, char **argv) {
  if (!server_installed(SERVER_CLUSTER)) return server_missing(SERVER_CLUSTER);
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(any_node_will_do),
      cmocka_unit_test(the_documented_rights_are_enough),
      cmocka_unit_test(redirections_name_the_node),
      cmocka_unit_test(new_connections_are_redirected),
      cmocka_unit_test(a_slot_moves_under_load),
      cmocka_unit_test(a_slot_begins_to_move_between_two_writers),
      cmocka_unit_test(a_move_that_is_left_open_is_named),
      cmocka_unit_test(a_primary_dies_under_load),
  };
  arena_init(&arena);
  if (argc > 1) cmocka_set_test_filter(argv[1]);
  if (!server_start(&server, SERVER_CLUSTER)) {
    fprintf(stderr, "%s\n", server.reason);
    return 1;
  }
  int failed = cmocka_run_group_tests(tests, NULL, NULL);
  server_stop(&server);
  arena_fini(&arena);
  return failed != 0;
}
