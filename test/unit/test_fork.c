/*
 * Programs that fork after opening an engine, as web servers and daemons do. The parent's engine keeps working, the
 * child gets an error or uses its own connections, and nothing hangs.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "api/api.h"
#include "base/base.h"
#include "client/impl.h"
#include "flowfabric/flowfabric.h"
#include "flowfabric/metrics.h"
#include "test/lib/servers.h"

#include <pthread.h>
#include <stdatomic.h>
#include <signal.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define FILE_URL "sqlite:fork.db"
enum { CHILDREN = 4, SUBMITS = 50, ALARM_S = 60, HANGS = 8 /* an exit status */ };

static struct ff_error error;

static struct ff_engine *opened(const char *url, bool share) {
  struct ff_open_options options = FF_OPEN_OPTIONS_INIT;
  struct ff_engine *engine = NULL;
  options.share = share;
  options.dev_mode = true;
  if (ff_open(url, &options, &engine, &error) != FF_OK) {
    print_error("%s: %s\n", url, error.detail);
    _exit(3);
  }
  return engine;
}

static enum ff_rc submit(struct ff_engine *engine, const char *lane) {
  struct ff_submit_result made;
  enum ff_rc rc = ff_submit(engine, FF_WITH(submit, .lane_id = ff_text(lane)), &made, &error);
  ff_clear(&made);
  return rc;
}

static uint64_t waiting(struct ff_engine *engine, const char *lane) {
  struct ff_query_executions_result r;
  assert_int_equal(
      ff_query_executions(
          engine, FF_WITH(query_executions, .lane_id = ff_text(lane), .limit = 1000), &r, &error),
      FF_OK);
  uint64_t count = r.executions.count;
  ff_clear(&r);
  return count;
}

/* The child reports through its exit status, which is 0 on success. */
static int status_of(pid_t child) {
  int status = -1;
  if (waitpid(child, &status, 0) != child) return 9;
  if (WIFSIGNALED(status)) return WTERMSIG(status) == SIGALRM ? HANGS : 100 + WTERMSIG(status);
  return WEXITSTATUS(status);
}

static void expect(int status, struct ff_engine *engine) {
  ff_close(engine);
  assert_int_equal(status, 0);
}

static int child_of_a_file(struct ff_engine *engine) {
  struct ff_engine *again;
  alarm(ALARM_S);
  if (submit(engine, "l") != FF_UNAVAILABLE) return 1;
  if (!strstr(error.detail, "forked")) return 2;
  if (ff_start_scanners(engine, NULL, &error) != FF_UNAVAILABLE) return 9;
  if (ff_shutdown_prepare(engine, 2000 * ALARM_S, &error) != FF_OK) return 3;
  ff_close(engine);
  if (ff_open(FILE_URL, NULL, &again, &error) == FF_OK || error.code != FF_CODE_store_busy)
    return 4;
  if (ff_open("sqlite:child.db", NULL, &again, &error) != FF_OK || submit(again, "l") != FF_OK)
    return 5;
  ff_close(again);
  return 0;
}

static void an_engine_stays_with_the_parent(void **state) {
  (void)state;
  struct ff_engine *engine = opened(FILE_URL, false);
  assert_int_equal(submit(engine, "l"), FF_OK);
  pid_t child = fork();
  if (child == 0) _exit(child_of_a_file(engine));
  int status = status_of(child);
  assert_int_equal(submit(engine, "l"), FF_OK);
  assert_int_equal(waiting(engine, "l"), 2);
  expect(status, engine);
}

/* As with daemon(), the parent exits first. The child must shut down cleanly. */
static void a_daemon_is_told(void **state) {
  (void)state;
  pid_t parent = fork();
  if (parent == 0) {
    struct ff_engine *engine = opened(FILE_URL, false), *again;
    int ends[2];
    if (pipe(ends) != 0) _exit(9);
    pid_t daemon = fork();
    if (daemon) {
      char verdict = HANGS;
      close(ends[1]);
      (void)!read(ends[0], &verdict, 1);
      _exit(verdict);
    }
    alarm(ALARM_S);
    char verdict = submit(engine, "l") == FF_UNAVAILABLE ? 0 : 1;
    ff_close(engine);
    if (ff_open(FILE_URL, NULL, &again, &error) == FF_OK) verdict = 2;
    (void)!write(ends[1], &verdict, 1);
    _exit(0);
  }
  int status = status_of(parent);
  expect(status, opened(FILE_URL, false));
}

/* The owner's socket works like a server: each response reaches its caller, and none is lost. */
static void children_share_a_file(void **state) {
  (void)state;
  struct ff_engine *engine = opened(FILE_URL, true);
  pid_t children[CHILDREN];
  for (int i = 0; i < CHILDREN; i++) {
    children[i] = fork();
    if (children[i]) continue;
    alarm(ALARM_S);
    struct ff_engine *own = opened(FILE_URL, false);
    pid_t grandchild = fork(); /* with the connections that its parent uses */
    if (!grandchild) alarm(ALARM_S);
    int wrong = 0;
    char lane[16];
    snprintf(lane, sizeof lane, "%s%d", grandchild ? "a" : "b", i);
    for (int n = 0; n < SUBMITS; n++) wrong += submit(own, lane) != FF_OK;
    wrong += waiting(own, lane) != SUBMITS;
    ff_close(own);
    _exit(wrong ? 1 : grandchild ? status_of(grandchild) : 0);
  }
  int worst = 0;
  for (int i = 0; i < CHILDREN; i++) {
    int status = status_of(children[i]);
    if (status > worst) worst = status;
  }
  for (int i = 0; i < CHILDREN && !worst; i++) {
    char lane[16];
    snprintf(lane, sizeof lane, "b%d", i);
    assert_int_equal(waiting(engine, lane), SUBMITS);
  }
  expect(worst, engine);
}

/* ---- servers ---- */

static int child_of_a_server(struct ff_engine *engine, const char *url, const char *lane) {
  alarm(ALARM_S);
  if (submit(engine, lane) != FF_UNAVAILABLE || !strstr(error.detail, "forked")) return 1;
  ff_close(engine);
  struct ff_engine *own = opened(url, false);
  int wrong = 0;
  for (int n = 0; n < SUBMITS; n++) wrong += submit(own, lane) != FF_OK;
  if (waiting(own, lane) != SUBMITS) wrong++;
  ff_close(own);
  return wrong ? 2 : 0;
}

/* Each child opens its own connections, and neither uses nor closes the parent's. */
static void children_open_a_server_anew(void **state) {
  enum server_kind kind = *(const enum server_kind *)*state;
  struct server server;
  pid_t children[CHILDREN];
  char lane[24];
  if (!server_installed(kind)) {
    assert_int_equal(server_missing(kind), SERVER_SKIP);
    skip();
  }
  if (!server_start(&server, kind)) fail_msg("%s", server.reason);
  struct ff_engine *engine = opened(server.url, false);
  assert_int_equal(submit(engine, "parent"), FF_OK);
  for (int i = 0; i < CHILDREN; i++) {
    snprintf(lane, sizeof lane, "child%d", i);
    children[i] = fork();
    if (children[i] == 0) _exit(child_of_a_server(engine, server.url, lane));
    for (int n = 0; n < SUBMITS; n++) assert_int_equal(submit(engine, "parent"), FF_OK);
  }
  int worst = 0;
  for (int i = 0; i < CHILDREN; i++) {
    int status = status_of(children[i]);
    if (status > worst) worst = status;
    snprintf(lane, sizeof lane, "child%d", i);
    if (!status) assert_int_equal(waiting(engine, lane), SUBMITS);
  }
  assert_int_equal(waiting(engine, "parent"), 1 + CHILDREN * SUBMITS);
  ff_close(engine);
  server_stop(&server);
  assert_int_equal(worst, 0);
}

/* A surviving child must not hold its parent's port. */
static void a_port_is_free_again(void **state) {
  (void)state;
  struct ff_metrics_server *server, *again;
  char address[32];
  assert_int_equal(ff_metrics_serve("127.0.0.1:0", NULL, &server, &error), FF_OK);
  snprintf(address, sizeof address, "127.0.0.1:%u", ff_metrics_port(server));
  pid_t child = fork();
  if (child == 0) {
    alarm(60);
    ff_metrics_stop(server);
    for (;;) pause();
  }
  ff_metrics_stop(server);
  enum ff_rc rc = FF_CONFIG;
  for (int i = 0; rc != FF_OK && i < 1000; i++) { /* the child may not have run yet */
    rc = ff_metrics_serve(address, NULL, &again, &error);
    if (rc != FF_OK) usleep(10000);
  }
  if (rc == FF_OK) ff_metrics_stop(again);
  assert_int_equal(rc, FF_OK);
  kill(child, SIGKILL);
  waitpid(child, NULL, 0);
}

/*
 * For tests that only need a second process. Forking before the engine starts its threads keeps the child from
 * inheriting a locked allocator. The child continues when the parent has opened the file.
 */
static pid_t fork_then_share(struct ff_engine **engine) {
  int ready[2];
  char byte = 0;
  assert_int_equal(pipe(ready), 0);
  pid_t child = fork();
  assert_true(child >= 0);
  if (child == 0) {
    close(ready[1]);
    if (read(ready[0], &byte, 1) != 1) _exit(9);
  } else {
    *engine = opened(FILE_URL, true);
    assert_int_equal(write(ready[1], &byte, 1), 1);
    close(ready[1]);
  }
  close(ready[0]);
  return child;
}

/* ---- closing ---- */

struct waiter {
  struct ff_engine *engine;
  _Atomic bool over;
  enum ff_rc rc;
};

static void *wait_for_work(void *user) {
  struct waiter *w = user;
  struct ff_str lane = ff_text("nothing");
  struct ff_claim_task_result r;
  w->rc = ff_claim_task(
      w->engine,
      FF_WITH(claim_task, .lane_ids = {&lane, 1}, .worker_id = ff_text("w"),
              .worker_instance_id = ff_text("w"), .lease_ttl_ms = 1000, .max_wait_ms = 30000),
      &r, NULL);
  ff_clear(&r);
  w->over = true;
  return NULL;
}

static bool somebody_waits(struct client *c) {
  pthread_mutex_lock(&c->lock);
  bool waits = c->waits != NULL;
  pthread_mutex_unlock(&c->lock);
  return waits;
}

static void close_ends_a_wait(void **state) {
  (void)state;
  struct ff_engine *engine = NULL;
  pid_t child = fork_then_share(&engine);
  if (child == 0) {
    struct waiter w = {.engine = opened(FILE_URL, false)};
    pthread_t thread;
    alarm(ALARM_S);
    if (pthread_create(&thread, NULL, wait_for_work, &w) != 0) _exit(1);
    /* No call may start after ff_close. */
    while (!w.over && !somebody_waits(w.engine->client)) usleep(1000);
    ff_close(w.engine);
    pthread_join(thread, NULL);
    _exit(w.rc == FF_UNAVAILABLE ? 0 : 2);
  }
  expect(status_of(child), engine);
}

/* ---- descriptors 0 to 2 ---- */

static int low_descriptors_of_ours(void) {
  int found = 0;
  for (int fd = 0; fd <= 2; fd++) {
    struct stat st;
    if (fstat(fd, &st) == 0 && !S_ISCHR(st.st_mode)) found++;
  }
  return found;
}

static void a_program_without_output(void **state) {
  (void)state;
  struct ff_engine *engine = NULL;
  pid_t child = fork_then_share(&engine);
  if (child == 0) {
    struct ff_metrics_server *server;
    struct ff_engine *remote, *file;
    alarm(ALARM_S);
    for (int fd = 0; fd <= 2; fd++) close(fd);
    if (ff_open(FILE_URL, NULL, &remote, &error) != FF_OK || submit(remote, "quiet") != FF_OK)
      _exit(10);
    if (low_descriptors_of_ours()) _exit(11);
    if (ff_metrics_serve("127.0.0.1:0", NULL, &server, &error) != FF_OK) _exit(12);
    if (ff_open("sqlite:quiet.db", NULL, &file, &error) != FF_OK) _exit(13);
    if (low_descriptors_of_ours()) _exit(14);
    ff_metrics_stop(server);
    ff_close(file);
    ff_close(remote);
    _exit(0);
  }
  expect(status_of(child), engine);
}

/* Removes the files of an earlier test run. */
static int begin(void **state) {
  static const char *const names[] = {"fork.db", "child.db", "quiet.db"};
  static const char *const ends[] = {"", "-wal", "-shm", "-redo0", "-redo1"};
  (void)state;
  for (size_t i = 0; i < ARRAY_LEN(names) * ARRAY_LEN(ends); i++) {
    char path[64];
    snprintf(path, sizeof path, "%s%s", names[i / ARRAY_LEN(ends)], ends[i % ARRAY_LEN(ends)]);
    (void)unlink(path);
  }
  return 0;
}

#define SERVER_TEST(kind) cmocka_unit_test_prestate(children_open_a_server_anew, kind)

int main(void) {
  static enum server_kind postgres = SERVER_POSTGRES, valkey = SERVER_VALKEY;
  const struct CMUnitTest tests[] = {cmocka_unit_test(an_engine_stays_with_the_parent),
                                     cmocka_unit_test(a_daemon_is_told),
                                     cmocka_unit_test(children_share_a_file),
                                     cmocka_unit_test(a_port_is_free_again),
                                     cmocka_unit_test(close_ends_a_wait),
                                     cmocka_unit_test(a_program_without_output),
                                     SERVER_TEST(&postgres),
                                     SERVER_TEST(&valkey)};
  return cmocka_run_group_tests(tests, begin, NULL);
}
