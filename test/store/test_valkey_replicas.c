/*
 * Valkey and Redis with a replica, with one that is gone, and a Sentinel in place of a server.
 */
#include "flowfabric/flowfabric.h"
#include "test/store/faults.h"

#include <signal.h>
#include <unistd.h>

static struct server replica;

static void url_on(const struct server *s, const char *more, char out[256]) {
  snprintf(out, 256, "valkey://default:%s@127.0.0.1:%u?prefix=replicas%s", s->password, s->port[0],
           more);
}

static struct ff_engine *open_engine(const char *url) {
  struct ff_open_options options = FF_OPEN_OPTIONS_INIT;
  struct ff_engine *engine;
  assert_fine(ff_open(url, &options, &engine, &error));
  return engine;
}

static enum ff_rc submit(struct ff_engine *engine, const char *key) {
  struct ff_submit_args args = FF_ARGS(submit);
  struct ff_submit_result result;
  args.lane_id = TEXT_LIT("lane");
  args.idempotency_key = ff_text(key);
  enum ff_rc rc = ff_submit(engine, &args, &result, &error);
  if (rc == FF_OK) ff_clear(&result);
  return rc;
}

static void submit_soon(struct ff_engine *engine, const char *key) {
  for (int i = 0; i < 600 && submit(engine, key) != FF_OK; i++) usleep(50000);
  assert_fine(submit(engine, key));
}

/* The error changes once the replica has been silent for long enough to count as missing. */
static void assert_unconfirmed(enum ff_rc rc) {
  bool is_missing = rc && ff_error_context_get(&error, "waits_for");
  assert_refused(rc, FF_CODE_transport, is_missing ? "has 0 replicas" : "unknown");
}

/* The first call's write has not reached a replica. No call that finds the write, in any process, may be
 * acknowledged until it has. */
static void a_repeated_call_waits_for_the_replica(void **state) {
  (void)state;
  char url[256], plain[256];
  url_on(&server, "&wait=1&timeout_ms=2000", url);
  url_on(&server, "", plain);
  struct ff_engine *engine = open_engine(plain); /* initializes the store */
  assert_fine(submit(engine, "before"));
  ff_close(engine);
  start_replica(&replica);
  engine = open_engine(url);
  struct ff_engine *other = open_engine(url);
  submit_soon(engine, "first");
  server_signal(&replica, 0, SIGSTOP); /* connected, and has all earlier writes */
  assert_refused(submit(engine, "second"), FF_CODE_transport, "unknown");
  assert_unconfirmed(submit(engine, "second"));
  assert_unconfirmed(submit(other, "second"));
  url_on(&server, "&wait=1", plain);
  assert_int_equal(run_ff(plain, "--timeout 2s submit third", 15), 5);
  server_signal(&replica, 0, SIGCONT);
  submit_soon(other, "second");
  assert_fine(submit(engine, "second"));
  ff_close(engine);
  ff_close(other);
  server_stop(&replica);
}

static void assert_store_check(struct ff_engine *engine, uint8_t status, const char *detail) {
  struct ff_doctor_args args = FF_ARGS(doctor);
  struct ff_doctor_result found;
  assert_fine(ff_doctor(engine, &args, &found, &error));
  const struct ff_check *check = &found.checks.items[0];
  if (check->status != status || !strstr(check->detail.ptr, detail))
    fail_msg("%s", check->detail.ptr);
  ff_clear(&found);
}

static void the_doctor_names_what_bounds_a_fail_over(void **state) {
  (void)state;
  char url[256];
  url_on(&server, "", url);
  struct ff_engine *engine = open_engine(url);
  assert_store_check(engine, FF_check_status_ok, "responds in");
  start_replica(&replica);
  assert_store_check(engine, FF_check_status_warn, "set min-replicas-to-write 1");
  assert_true(server_ask(&server, 0,
                         "CONFIG SET min-replicas-to-write 1 min-replicas-max-lag 2\r\n", "+OK"));
  assert_store_check(engine, FF_check_status_ok, "responds in");
  assert_true(server_ask(&server, 0, "CONFIG SET min-replicas-to-write 2\r\n", "+OK"));
  assert_store_check(engine, FF_check_status_warn, "fewer replicas than min-replicas-to-write");
  assert_true(server_ask(&server, 0, "CONFIG SET min-replicas-to-write 0\r\n", "+OK"));
  ff_close(engine);
  server_stop(&replica);
}

static void a_sentinel_is_named(void **state) {
  (void)state;
  struct server sentinel;
  char url[256];
  assert_true(server_start_sentinel(&sentinel));
  url_on(&sentinel, "", url);
  assert_refused(try_open(url), FF_CODE_config, "the port of a Sentinel");
  snprintf(url, sizeof url, "valkey://default:%s@127.0.0.1:%u/3", sentinel.password,
           sentinel.port[0]);
  assert_refused(try_open(url), FF_CODE_config, "the port of a Sentinel");
  server_stop(&sentinel);
}

static const struct CMUnitTest tests[] = {
    cmocka_unit_test(the_doctor_names_what_bounds_a_fail_over),
    cmocka_unit_test(a_repeated_call_waits_for_the_replica),
    cmocka_unit_test(a_sentinel_is_named),
};

int main(int argc, char **argv) {
  if (argc > 1) cmocka_set_test_filter(argv[1]);
  arena_init(&arena);
  int valkey = test_server(SERVER_VALKEY, tests, ARRAY_LEN(tests)),
      redis = test_server(SERVER_REDIS, tests, 2); /* the Sentinel test uses Valkey */
  arena_fini(&arena);
  return valkey == 1 || redis == 1 ? 1 : valkey ? valkey : redis;
}
