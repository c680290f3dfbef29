/*
 * Valkey and Redis as operators set them up: TLS with and without a client's certificate, a user with
 * the rights of doc/reference/stores.md and no others, an old server, a full disk, no persistence, other partition
 * counts. Each works, or says what to do.
 */
#define _GNU_SOURCE /* prlimit */
#include "base/error.h"
#include "flowfabric/flowfabric.h"
#include "test/lib/certificates.h"
#include "test/store/faults.h"

#include <arpa/inet.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

static struct ff_engine *open_engine(const char *url) {
  struct ff_open_options options = FF_OPEN_OPTIONS_INIT;
  struct ff_engine *engine;
  assert_fine(ff_open(url, &options, &engine, &error));
  return engine;
}

static enum ff_rc submit(struct ff_engine *engine, struct ff_error *e) {
  struct ff_submit_args args = FF_ARGS(submit);
  struct ff_submit_result result;
  args.lane_id = TEXT_LIT("lane");
  enum ff_rc rc = ff_submit(engine, &args, &result, e);
  if (rc == FF_OK) ff_clear(&result);
  return rc;
}

/* One execution from its submission to the end of some. A race lost three times is no answer. */
static enum ff_rc work(struct ff_engine *engine, struct ff_error *e) {
  struct ff_str lane = TEXT_LIT("lane");
  struct ff_claim_task_args claim = FF_ARGS(claim_task);
  struct ff_claim_task_result claimed;
  struct ff_complete_args complete = FF_ARGS(complete);
  struct ff_complete_result completed;
  enum ff_rc rc;
  claim.lane_ids = (struct ff_strs){&lane, 1};
  claim.worker_id = claim.worker_instance_id = TEXT_LIT("w");
  claim.lease_ttl_ms = 60000;
  claim.max_wait_ms = 30000;
  do rc = submit(engine, e);
  while (rc == FF_CONTENTION);
  if (rc) return rc;
  do rc = ff_claim_task(engine, &claim, &claimed, e);
  while (rc == FF_CONTENTION);
  if (rc) return rc;
  complete.handle = claimed.task.handle;
  if (claimed.outcome == FF_outcome_claimed) {
    do rc = ff_complete(engine, &complete, &completed, e);
    while (rc == FF_CONTENTION);
    if (rc == FF_OK) ff_clear(&completed);
  } else {
    rc = error_set(e, FF_CODE_execution_not_found, "nothing to claim");
  }
  ff_clear(&claimed);
  return rc;
}

static void ask(const char *commands, const char *want) {
  if (!server_ask(&server, 0, commands, want)) fail_msg("%s", commands);
}

/* ---- TLS ---- */

static uint16_t open_tls_port(void) {
  char commands[900];
  for (uint16_t port = 20000 + (uint16_t)(getpid() % 20000); port < 60000; port++) {
    snprintf(commands, sizeof commands, "CONFIG SET tls-port %u\r\n", port);
    if (server_ask(&server, 0, commands, "+OK")) return port;
  }
  fail_msg("no TLS port");
  return 0;
}

static void tls(void **state) {
  (void)state;
  char commands[2000], url[2000];
  const char *d = server.directory;
  certificates_need_openssl();
  certificates_make(d, "0");
  snprintf(commands, sizeof commands,
           "CONFIG SET tls-cert-file %s/server.pem tls-key-file %s/server.key tls-ca-cert-file "
           "%s/ca.pem tls-auth-clients no\r\n", d, d, d);
  ask(commands, "+OK");
  unsigned port = open_tls_port();
  static const char form[] = "valkeys://default:%s@%s:%u?prefix=tls&tls_ca=%s/%s";
  snprintf(url, sizeof url, form, server.password, "127.0.0.1", port, d, "ca.pem");
  struct ff_engine *engine = open_engine(url);
  assert_fine(work(engine, &error));
  ff_close(engine);
  snprintf(url, sizeof url, form, server.password, "127.0.0.1", port, d, "other.pem");
  assert_refused(try_open(url), FF_CODE_config, "certificate");
  snprintf(url, sizeof url, form, server.password, "localhost", port, d, "ca.pem");
  assert_refused(try_open(url), FF_CODE_config, "certificate");

  /* Who has no certificate is not let in, once the server wants one. */
  ask("CONFIG SET tls-auth-clients yes\r\n", "+OK");
  snprintf(url, sizeof url, form, server.password, "127.0.0.1", port, d, "ca.pem");
  assert_int_not_equal(try_open(url), FF_OK);
  size_t n = strlen(url);
  snprintf(url + n, sizeof url - n, "&tls_cert=%s/server.pem&tls_key=%s/server.key", d, d);
  assert_fine(try_open(url));
}

/* ---- access rights ---- */

static void a_user_with_few_rights(void **state) {
  (void)state;
  char url[256], command[600];
  snprintf(command, sizeof command, "%s\r\n", documented_acl());
  ask(command, "+OK");
  snprintf(url, sizeof url, "valkey://app:secret@127.0.0.1:%u", server.port[0]);
  struct ff_engine *engine = open_engine(url);
  assert_fine(work(engine, &error));
  ff_close(engine);
  check_hints(url);
  snprintf(url, sizeof url, "valkey://app:secret@127.0.0.1:%u?prefix=others", server.port[0]);
  assert_refused(try_open(url), FF_CODE_config, "permission");
  snprintf(url, sizeof url, "valkey://app:wrong@127.0.0.1:%u", server.port[0]);
  assert_refused(try_open(url), FF_CODE_config, "check the user name and password");
}

/* Who may watch and may not begin a transaction works through the function; loose commands would write over
 * what others have committed. */
static void a_user_without_transactions(void **state) {
  static const char *const less[] = {"-multi", "-exec", "-watch", "-bitop"};
  (void)state;
  for (size_t i = 0; i < ARRAY_LEN(less); i++) {
    char url[256], command[200];
    snprintf(command, sizeof command, "ACL SETUSER less reset on >secret ~* &* +@all %s\r\n",
             less[i]);
    ask(command, "+OK");
    snprintf(url, sizeof url, "valkey://less:secret@127.0.0.1:%u?prefix=less%zu", server.port[0],
             i);
    struct ff_engine *one = open_engine(url), *other = open_engine(url);
    for (int k = 0; k < 5; k++) {
      assert_fine(work(one, &error));
      assert_fine(work(other, &error));
    }
    ff_close(one);
    ff_close(other);
  }
}

/* ---- long silence ---- */

/* Who keeps engines out has nothing to say for as long as a store is copied. */
static void a_guard_outlives_idle_time_outs(void **state) {
  (void)state;
  struct store_options visitor = {.visitor = true};
  struct store *store;
  char url[300], none;
  bool any;
  snprintf(url, sizeof url, "%s?prefix=guarded", server.url);
  ask("CONFIG SET timeout 1\r\n", "+OK");
  assert_fine(store_open(ff_text(url), &visitor, &store, &error));
  assert_fine(store_others(store, &any, &error));
  assert_false(any);
  struct sockaddr_in address = {.sin_family = AF_INET,
                                .sin_port = htons(server.port[0]),
                                .sin_addr = {htonl(INADDR_LOOPBACK)}};
  int idle = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  assert_int_equal(connect(idle, (struct sockaddr *)&address, sizeof address), 0);
  assert_int_equal(recv(idle, &none, 1, 0), 0); /* the server has closed it */
  close(idle);
  struct ff_open_options options = FF_OPEN_OPTIONS_INIT;
  struct ff_engine *engine;
  assert_refused(ff_open(url, &options, &engine, &error), FF_CODE_store_busy,
                 "moved, backed up or restored");
  store_close(store);
  ask("CONFIG SET timeout 0\r\n", "+OK");
}

/* ---- what is promised ---- */

static void assert_check(struct ff_engine *engine, const char *name, uint8_t status,
                         const char *detail) {
  struct ff_doctor_args args = FF_ARGS(doctor);
  struct ff_doctor_result found;
  size_t i = 0;
  assert_fine(ff_doctor(engine, &args, &found, &error));
  while (i < found.checks.count && !text_equal_c(found.checks.items[i].name, name)) i++;
  assert_true(i < found.checks.count);
  const struct ff_check *check = &found.checks.items[i];
  if (check->status != status || !strstr(check->detail.ptr, detail))
    fail_msg("%s: %s", name, check->detail.ptr);
  ff_clear(&found);
}

static void no_persistence(void **state) {
  (void)state;
  static const struct {
    const char *set, *said;
    uint8_t status;
  } levels[] = {
      {"CONFIG SET appendonly no\r\n",
       "none (no persistence): acknowledged work can be lost; run `CONFIG SET appendonly yes",
       FF_check_status_warn},
      {"CONFIG SET appendonly yes\r\n", "fsync (appendfsync=always)", FF_check_status_ok}};
  for (size_t i = 0; i < ARRAY_LEN(levels); i++) {
    char url[300];
    ask(levels[i].set, "+OK");
    snprintf(url, sizeof url, "%s?prefix=lasts&wait=0", server.url);
    struct ff_engine *engine = open_engine(url);
    assert_check(engine, "durability", levels[i].status, levels[i].said);
    ff_close(engine);
  }
}

/* Its files may not grow by a byte, as on a full disk; or they may again. */
static void fill_disk(bool full) {
  struct rlimit limit;
  assert_int_equal(prlimit(server.pid[0], RLIMIT_FSIZE, NULL, &limit), 0);
  limit.rlim_cur = full ? 0 : limit.rlim_max;
  assert_int_equal(prlimit(server.pid[0], RLIMIT_FSIZE, &limit, NULL), 0);
}

/* What is refused says why; reading goes on, also for who comes now, and the doctor knows. */
static void full_disk(void **state) {
  (void)state;
  char url[300];
  struct ff_query_executions_args query = FF_ARGS(query_executions);
  struct ff_query_executions_result page;
  ask("CONFIG SET appendfsync everysec\r\n", "+OK"); /* with always it would give up and end */
  snprintf(url, sizeof url, "%s?prefix=disk&wait=0", server.url);
  struct ff_engine *engine = open_engine(url);
  assert_fine(work(engine, &error));
  assert_check(engine, "store", FF_check_status_ok, "responds in");
  fill_disk(true);
  enum ff_rc rc = FF_OK;
  for (int i = 0; i < 500 && !rc; i++, usleep(10000)) rc = submit(engine, &error);
  assert_refused(rc, FF_CODE_store_full, "free space on its disk");
  assert_fine(try_open(url));
  snprintf(url, sizeof url, "%s?prefix=disk&wait=0&writers=1", server.url); /* its own engine */
  struct ff_engine *late = open_engine(url);
  assert_check(late, "store", FF_check_status_fail, "free space on its disk");
  assert_fine(ff_query_executions(late, &query, &page, &error));
  assert_true(page.executions.count > 0);
  ff_clear(&page);
  assert_refused(submit(late, &error), FF_CODE_store_full, "free space on its disk");
  fill_disk(false);
  for (int i = 0; i < 500 && submit(late, &error); i++) usleep(10000);
  assert_fine(work(engine, &error));
  assert_fine(work(late, &error));
  ff_close(late);
  ff_close(engine);
  ask("CONFIG SET appendfsync always\r\n", "+OK");
}

/* ---- partition counts ---- */

static void partition_counts(void **state) {
  (void)state;
  struct ff_open_options options = FF_OPEN_OPTIONS_INIT;
  struct ff_engine *engine;
  char url[300];
  snprintf(url, sizeof url, "%s?prefix=counts", server.url);
  options.flow_partitions = 64;
  assert_fine(ff_open(url, &options, &engine, &error));
  ff_close(engine);
  options.flow_partitions = 32;
  assert_refused(ff_open(url, &options, &engine, &error), FF_CODE_corruption,
                 "partition_mismatch: num_flow_partitions: stored=64, config=32; this setting "
                 "cannot change after the store is created, so leave it unset");
  snprintf(url, sizeof url, "%s?prefix=counts&mode=ro", server.url);
  assert_refused(ff_open(url, &options, &engine, &error), FF_CODE_corruption, "partition_mismatch");
  options.flow_partitions = 0;
  assert_fine(ff_open(url, &options, &engine, &error));
  ff_close(engine);
}

/* ---- an old server ---- */

/* Says what Redis 6.2 says to a PING and to a look at it, and no more. */
static void *old_server(void *user) {
  static const char *const answers[] = {
      "+PONG\r\n", "$32\r\n# Server\r\nredis_version:6.2.14\r\n\r\n*0\r\n*0\r\n*0\r\n"};
  char request[1024];
  int fd = accept(*(int *)user, NULL, NULL);
  if (fd < 0) return NULL;
  for (size_t i = 0; i < ARRAY_LEN(answers) && recv(fd, request, sizeof request, 0) > 0; i++)
    (void)!send(fd, answers[i], strlen(answers[i]), MSG_NOSIGNAL);
  (void)!recv(fd, request, sizeof request, 0); /* until it hangs up */
  close(fd);
  return NULL;
}

static void an_old_server(void **state) {
  (void)state;
  uint16_t port;
  pthread_t thread;
  char url[64];
  int listener = bound_socket(&port);
  assert_int_equal(listen(listener, 1), 0);
  assert_int_equal(pthread_create(&thread, NULL, old_server, &listener), 0);
  snprintf(url, sizeof url, "redis://127.0.0.1:%u", port);
  assert_refused(try_open(url), FF_CODE_config,
                 "Redis 6.2.14 is not supported; upgrade the server to Redis 7.0 or later");
  pthread_join(thread, NULL);
  close(listener);
}

static const struct CMUnitTest tests[] = {
    cmocka_unit_test(an_old_server),
    cmocka_unit_test(partition_counts),
    cmocka_unit_test(no_persistence),
    cmocka_unit_test(full_disk),
    cmocka_unit_test(tls),
    cmocka_unit_test(a_user_with_few_rights),
    cmocka_unit_test(a_user_without_transactions),
    cmocka_unit_test(a_guard_outlives_idle_time_outs),
};

int main(void) {
  arena_init(&arena);
  signal(SIGXFSZ, SIG_IGN); /* in the servers too: a file that may not grow is an error there, not the end */
  int valkey = test_server(SERVER_VALKEY, tests, ARRAY_LEN(tests)),
      redis = test_server(SERVER_REDIS, tests, ARRAY_LEN(tests));
  arena_fini(&arena);
  return valkey == 1 || redis == 1 ? 1 : valkey ? valkey : redis;
}
