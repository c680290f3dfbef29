/*
 * The remote client: URLs, a server that is not there, answers that are none, connections that die
 * between calls, tokens, asynchronous calls.
 */
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <stdatomic.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/base.h"
#include "flowfabric/flowfabric.h"
#include "flowfabric/runtime.h"
#include "server/server.h"
#include "test/lib/canned_server.h"

#define T(literal) {literal, sizeof(literal) - 1}

static struct ff_error error;

static enum ff_rc open_url(const char *url, struct ff_engine **engine) {
  memset(&error, 0, sizeof error);
  return ff_open(url, NULL, engine, &error);
}

/* ---- URLs ---- */

static void bad_urls(void **state) {
  (void)state;
  static const char *const urls[] = {"http:",
                                     "http:/",
                                     "http://",
                                     "http:///",
                                     "http://?timeout_ms=1",
                                     "http://:9090",
                                     "http://a:0",
                                     "http://a:65536",
                                     "http://a:x",
                                     "http://a:",
                                     "http://a:1:2",
                                     "http://a/a path",
                                     "http://user@a",
                                     "http://user:secret@a:1",
                                     "http://a b",
                                     "http://a\nb",
                                     "http://\xc3\xa9",
                                     "http://a?x=y",
                                     "http://a?timeout_ms=0",
                                     "http://a?timeout_ms=",
                                     "http://a?timeout_ms=3600001",
                                     "http://a?tls_ca=x",
                                     "https:",
                                     "https://",
                                     "https://user:pass/secret@a",
                                     "https://user:secret@a",
                                     "https://a?tls_ca=",
                                     "https://a?tls_ca=/no/such/file",
                                     "https://a?tls_insecure=1"};
  for (size_t i = 0; i < ARRAY_LEN(urls); i++) {
    struct ff_engine *engine = (struct ff_engine *)&error;
    if (open_url(urls[i], &engine) != FF_CONFIG || error.code != FF_CODE_config)
      fail_msg("%s: %s: %s", urls[i], ff_code_name(error.code), error.detail);
    assert_null(engine);
    assert_null(strstr(error.detail, "secret"));
  }
}

static void nobody_there(void **state) {
  (void)state;
  struct ff_engine *engine;
  assert_int_equal(open_url("http://127.0.0.1:1", &engine), FF_TRANSPORT);
  assert_int_equal(error.code, FF_CODE_transport);
  assert_non_null(strstr(error.detail, "127.0.0.1:1"));
  assert_int_equal(open_url("http://no-such-host.invalid", &engine), FF_TRANSPORT);
  assert_null(engine);
}

/* ---- a server of canned answers ---- */

/* What a first answer makes of ff_open. */
static void assert_open(const char *answer, enum ff_code wanted) {
  struct canned c = {.answers = {answer}, .count = 1};
  struct ff_engine *engine;
  canned_start(&c);
  enum ff_rc rc = open_url(c.url, &engine);
  canned_stop(&c);
  if (rc == FF_OK || error.code != wanted)
    fail_msg("%s -> %s: %s", answer, ff_code_name(error.code), error.detail);
  assert_null(engine);
}

static void answers_that_are_none(void **state) {
  (void)state;
  static const char *const broken[] = {
      NULL, "", "\r\n\r\n", "hello\r\n\r\n", "HTTP/1.1 200 OK\r\n\r\n{\"family\":\"mem",
      "HTTP/1.1 101 Switching Protocols\r\n\r\n" ANSWER("200 OK", WHO, "59"),
      "HTTP/1.1 200 OK\nContent-Length: 2\n\n{}", "HTTP/1.1 200 OK\r\nContent-Length: 90\r\n\r\n{}",
      "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}{}",
      "HTTP/1.1 200 OK\r\nContent-Length: 99999999999\r\n\r\n{}",
      "HTTP/1.1 200 OK\r\nContent-Length: 2\r\nContent-Length: 3\r\n\r\n{}",
      "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nx\r\n",
      "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\n{}\r\n",
      ANSWER("200 OK", "[]", "2"), ANSWER("200 OK", "{\"supports\":7}", "14"),
      ANSWER("204 No Content", "", "0"), ANSWER("502 Bad Gateway", "<html>", "6")};
  for (size_t i = 0; i < ARRAY_LEN(broken); i++) assert_open(broken[i], FF_CODE_transport);
  assert_open(ANSWER("401 Unauthorized", "{}", "2"), FF_CODE_unauthorized);
  assert_open("HTTP/1.1 503 Service Unavailable\r\nRetry-After: 600\r\nContent-Length: 0\r\n\r\n",
              FF_CODE_unavailable); /* longer than the call may take */
}

/* What proxies make of an answer, and may. */
static void answers_of_proxies(void **state) {
  (void)state;
  static const char *const fine[] = {
      "HTTP/1.1 100 Continue\r\n\r\n" ANSWER("200 OK", WHO, "59"),
      "HTTP/1.1 102 Processing\r\n\r\nHTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n" ANSWER(
          "200 OK", WHO, "59"),
      "HTTP/1.1 200 OK\r\n\r\n" WHO,
      "HTTP/1.0 200 OK\r\nConnection: close\r\n\r\n" WHO,
      "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n3b  \r\n" WHO "\r\n0 \r\n\r\n",
      "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n3b ;a=b\r\n" WHO "\r\n0\r\n\r\n"};
  for (size_t i = 0; i < ARRAY_LEN(fine); i++) {
    struct canned c = {.answers = {fine[i]}, .count = 1};
    struct ff_engine *engine;
    canned_start(&c);
    if (open_url(c.url, &engine) != FF_OK) fail_msg("%s -> %s", fine[i], error.detail);
    ff_close(engine);
    canned_stop(&c);
  }
}

static struct ff_engine *open_canned(struct canned *c) {
  struct ff_engine *engine;
  canned_start(c);
  if (open_url(c->url, &engine) != FF_OK) fail_msg("%s", error.detail);
  return engine;
}

/* A kept connection that dies while a write is under way: the outcome is unknown, and said to be; a
 * read is asked again by itself. */
static void a_connection_that_dies(void **state) {
  (void)state;
  static const char keeps[] = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"
                              "3b\r\n" WHO "\r\n0\r\n\r\n";
  assert_int_equal(sizeof WHO - 1, 0x3b);
  struct canned c = {.answers = {keeps, ANSWER("200 OK", "{\"now_ms\":7}", "12")}, .count = 3};
  struct ff_engine *engine = open_canned(&c);
  assert_string_equal(ff_backend_label(engine), "memory");
  struct ff_server_time_ms_args time = FF_ARGS(server_time_ms);
  struct ff_server_time_ms_result now;
  assert_int_equal(ff_server_time_ms(engine, &time, &now, &error), FF_OK);
  assert_int_equal(now.now_ms, 7);
  struct ff_change_priority_args change = FF_ARGS(change_priority);
  struct ff_change_priority_result changed;
  change.execution_id = ff_text("{fp:7}:01234567-89ab-7cde-8f00-000000000001");
  assert_int_equal(ff_change_priority(engine, &change, &changed, &error), FF_TRANSPORT);
  ff_close(engine);
  canned_stop(&c);
  assert_int_equal(c.served, 3);
}

#define LATER "HTTP/1.1 503 Service Unavailable\r\nRetry-After: 1\r\nContent-Length: 0\r\n" \
              "Connection: close\r\n\r\n"

static enum ff_rc change_priority(struct ff_engine *engine) {
  struct ff_change_priority_args args = FF_ARGS(change_priority);
  struct ff_change_priority_result result;
  args.execution_id = ff_text("{fp:7}:01234567-89ab-7cde-8f00-000000000001");
  enum ff_rc rc = ff_change_priority(engine, &args, &result, &error);
  if (rc == FF_OK) ff_clear(&result);
  return rc;
}

static enum ff_rc ask_time(struct ff_engine *engine) {
  struct ff_server_time_ms_args args = FF_ARGS(server_time_ms);
  struct ff_server_time_ms_result result;
  return ff_server_time_ms(engine, &args, &result, &error);
}

/* N-11: who is told when to come back comes back then, if asking twice does no harm: a proxy may say so of
 * what its server has done. A refusal of the engine is the answer (N-12). */
static void come_back_later(void **state) {
  (void)state;
  static const char full[] = ANSWER("429 Full", "{\"code\":\"resource_exhausted\"}", "29");
  struct canned c = {.answers = {ANSWER("200 OK", WHO, "59"), LATER,
                                 ANSWER("200 OK", "{\"now_ms\":7}", "12"), LATER, full},
                     .count = 5};
  struct ff_engine *engine = open_canned(&c);
  int64_t since = clock_monotonic_us();
  if (ask_time(engine) != FF_OK) fail_msg("%s", error.detail);
  assert_true(clock_monotonic_us() - since >= 900000);
  assert_int_equal(change_priority(engine), FF_UNAVAILABLE);
  assert_int_equal(error.retry_after_ms, 1000);
  assert_int_equal(c.served, 4);
  assert_int_equal(change_priority(engine), FF_RESOURCE_EXHAUSTED);
  ff_close(engine);
  canned_stop(&c);
  assert_int_equal(c.served, 5);
}

/* The same for a worker, which asks again until it is told something that does not pass. */
static void a_worker_comes_back_later(void **state) {
  (void)state;
  static const char full[] = "HTTP/1.1 429 Full\r\nRetry-After: 1\r\nContent-Length: 0\r\n"
                             "Connection: close\r\n\r\n";
  static const char never[] = ANSWER("400 No", "{\"code\":\"invalid_input\"}", "24");
  struct canned c = {.answers = {ANSWER("200 OK", WHO, "59"), full, never}, .count = 3};
  struct ff_engine *engine = open_canned(&c);
  struct ff_runtime_options options = FF_RUNTIME_OPTIONS_INIT;
  struct ff_runtime *runtime;
  struct ff_str lane = ff_text("a");
  options.lane_ids = (struct ff_strs){&lane, 1};
  assert_int_equal(ff_runtime_new(engine, &options, &runtime, &error), FF_OK);
  int64_t since = clock_monotonic_us();
  assert_int_equal(ff_runtime_run(runtime, &error), FF_VALIDATION);
  assert_true(clock_monotonic_us() - since >= 900000);
  ff_runtime_free(runtime);
  ff_close(engine);
  canned_stop(&c);
  assert_int_equal(c.served, 3);
}

/* OP-8: usage is charged again unless a key tells repeats apart; so without one it is not repeated. */
static void usage_is_charged_once(void **state) {
  (void)state;
  static const char fine[] = ANSWER("200 OK", "\"Ok\"", "4");
  struct canned c = {.answers = {ANSWER("200 OK", WHO, "59"), NULL, NULL, fine}, .count = 4};
  struct ff_engine *engine = open_canned(&c);
  struct ff_report_usage_args usage = FF_ARGS(report_usage);
  struct ff_report_usage_result result;
  usage.budget_id = ff_text("01234567-89ab-7cde-8f00-000000000001");
  usage.input_tokens = 1;
  assert_int_equal(ff_report_usage(engine, &usage, &result, &error), FF_TRANSPORT);
  assert_int_equal(c.served, 2);
  usage.dedup_key = ff_text("once");
  enum ff_rc rc = ff_report_usage(engine, &usage, &result, &error);
  if (rc != FF_OK) fail_msg("%s", error.detail);
  ff_clear(&result);
  ff_close(engine);
  canned_stop(&c);
  assert_int_equal(c.served, 4);
}

/* The answer to a suspension has the tokens; a repeat would answer without them (SP-25). */
static void suspensions_are_not_repeated(void **state) {
  (void)state;
  struct canned c = {.answers = {ANSWER("200 OK", WHO, "59")}, .count = 3};
  struct ff_engine *engine = open_canned(&c);
  struct ff_suspend_args suspend = FF_ARGS(suspend);
  struct ff_suspend_result suspended;
  struct ff_suspend_waitpoints_args waitpoints = FF_ARGS(suspend_waitpoints);
  struct ff_suspend_waitpoints_result waiting;
  assert_int_equal(ff_suspend(engine, &suspend, &suspended, &error), FF_TRANSPORT);
  assert_int_equal(c.served, 2);
  assert_int_equal(ff_suspend_waitpoints(engine, &waitpoints, &waiting, &error), FF_TRANSPORT);
  assert_int_equal(c.served, 3);
  ff_close(engine);
  canned_stop(&c);
}

static void an_answer_that_does_not_come(void **state) {
  (void)state;
  struct sockaddr_in at = {.sin_family = AF_INET};
  socklen_t size = sizeof at;
  struct ff_engine *engine;
  char url[64];
  at.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  assert_int_equal(bind(fd, (struct sockaddr *)&at, sizeof at), 0);
  assert_int_equal(listen(fd, 16), 0); /* connects, and nobody accepts */
  assert_int_equal(getsockname(fd, (struct sockaddr *)&at, &size), 0);
  snprintf(url, sizeof url, "http://127.0.0.1:%u?timeout_ms=200", ntohs(at.sin_port));
  assert_int_equal(open_url(url, &engine), FF_TIMEOUT);
  assert_string_equal(ff_error_context_get(&error, "op"), "http");
  close(fd);
}

/* ---- a real server ---- */

struct world {
  struct ff_engine *engine, *remote;
  struct server *server;
  struct auth auth;
  struct log log;
  char url[64];
};
static struct world world;
static bool store_is_gone;

static enum ff_rc call_engine(void *user, const struct ff_operation *op, const void *args,
                              void (*done)(void *, enum ff_rc, void *, const struct ff_error *),
                              void *done_user, struct ff_error *e) {
  if (store_is_gone) return error_set(e, FF_CODE_store_read_only, "db 7: it is a replica now");
  return ff_call_async(user, op, args, done, done_user, e);
}

static void start_server_at(uint16_t port, int idle_ms) {
  struct server_options o = SERVER_OPTIONS_INIT;
  struct sockaddr_in *address = (struct sockaddr_in *)&o.address;
  address->sin_family = AF_INET;
  address->sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  address->sin_port = htons(port);
  o.address_size = sizeof *address;
  o.backend = (struct backend){world.engine, call_engine};
  o.label = "memory";
  o.auth = &world.auth;
  o.log = &world.log;
  if (idle_ms) o.idle_ms = idle_ms;
  world.server = httpd_start(&o, &error);
  assert_non_null(world.server);
  snprintf(world.url, sizeof world.url, "http://localhost:%u", httpd_port(world.server));
}

/* *state: after how many ms idle connections are closed, if not as usual. A write that meets that is lost. */
static int open_world(void **state) {
  const int *idle_ms = *state;
  memset(&world, 0, sizeof world);
  assert_int_equal(open_url("memory:test-client", &world.engine), FF_OK);
  start_server_at(0, idle_ms ? *idle_ms : 0);
  assert_int_equal(open_url(world.url, &world.remote), FF_OK);
  return 0;
}

static int close_world(void **state) {
  (void)state;
  ff_close(world.remote);
  assert_int_equal(ff_shutdown_prepare(world.engine, 10000, NULL), FF_OK);
  httpd_stop(world.server, 10000);
  ff_close(world.engine);
  auth_fini(&world.auth);
  return 0;
}

static void one_handle_per_url(void **state) {
  (void)state;
  struct ff_engine *again;
  assert_int_equal(open_url(world.url, &again), FF_OK);
  assert_ptr_equal(again, world.remote);
  ff_close(again);
  assert_string_equal(ff_backend_label(world.remote), "memory");
}

/* A client is sent to the server's log for what only that may say, so it stands there. */
static void the_log_says_why(void **state) {
  (void)state;
  struct ff_ping_args args = FF_ARGS(ping);
  struct ff_ping_result result;
  char *text = NULL;
  size_t size;
  world.log.out = open_memstream(&text, &size);
  store_is_gone = true;
  assert_int_equal(ff_ping(world.remote, &args, &result, &error), FF_TRANSPORT);
  store_is_gone = false;
  assert_int_equal(error.code, FF_CODE_store_read_only);
  assert_string_equal(error.detail,
                      "the store is not accepting writes; check that the database is a writable "
                      "primary with free disk space, and run `ff doctor` for the cause");
  FILE *log = world.log.out;
  world.log.out = NULL;
  fclose(log);
  assert_non_null(strstr(text, "code=store_read_only detail=\"db 7: it is a replica now\""));
  free(text);
}

/* The server closes what lies idle; the next call does not notice. */
static void idle_connections(void **state) {
  (void)state;
  struct ff_ping_args args = FF_ARGS(ping);
  struct ff_ping_result result;
  for (int i = 0; i < 3; i++) {
    assert_int_equal(ff_ping(world.remote, &args, &result, &error), FF_OK);
    sleep(i == 0 ? 3 : 0);
  }
}

static void refusals_arrive_whole(void **state) {
  (void)state;
  struct ff_renew_args renewal = FF_ARGS(renew);
  struct ff_renew_result result;
  struct ff_error near, far;
  enum ff_rc rc = ff_renew(world.engine, &renewal, &result, &near);
  assert_int_equal(ff_renew(world.remote, &renewal, &result, &far), rc);
  assert_int_equal(far.code, near.code);
  assert_string_equal(far.field, near.field);
  assert_string_equal(far.detail, near.detail);
  assert_null(result.memory);
  struct ff_submit_args bad = FF_ARGS(submit);
  struct ff_submit_result submitted;
  bad.lane_id = text_of("\xff", 1);
  assert_int_equal(ff_submit(world.remote, &bad, &submitted, &error), FF_VALIDATION);
}

/* A busy machine may take seconds for any answer; so the waits are long, and pass at the same time. */
enum { ANSWER_MS = 3500, WAIT_MS = ANSWER_MS + 300 };

struct long_wait {
  struct ff_engine *engine;
  struct ff_id id;
  pthread_t thread;
  enum ff_rc rc;
  uint8_t outcome;
};

static void *wait_for_end(void *user) {
  struct long_wait *w = user;
  struct ff_wait_execution_result result;
  w->rc = ff_wait_execution(
      w->engine,
      FF_WITH(wait_execution, .execution_id = ff_text(w->id.text), .timeout_ms = WAIT_MS), &result,
      NULL);
  w->outcome = result.outcome;
  ff_clear(&result);
  return NULL;
}

static void *wait_for_cancel(void *user) {
  struct long_wait *w = user;
  struct ff_wait_for_flow_cancellation_result result;
  w->rc = ff_wait_for_flow_cancellation(
      w->engine,
      FF_WITH(wait_for_flow_cancellation, .flow_id = ff_text(w->id.text), .timeout_ms = WAIT_MS),
      &result, NULL);
  w->outcome = result.outcome;
  ff_clear(&result);
  return NULL;
}

/* A call may wait for longer than an answer may take. */
static void waits_come_on_top(void **state) {
  (void)state;
  char url[96];
  struct ff_engine *hasty;
  struct ff_submit_result made;
  snprintf(url, sizeof url, "%s?timeout_ms=%d", world.url, ANSWER_MS);
  assert_int_equal(open_url(url, &hasty), FF_OK);
  assert_int_equal(ff_submit(hasty, FF_WITH(submit, .priority = 1), &made, &error), FF_OK);
  struct long_wait end = {.engine = hasty, .id = made.execution_id}, cancel = {.engine = hasty};
  ff_clear(&made);
  ff_new_uuid(&cancel.id);
  assert_int_equal(ff_create_flow(hasty,
                                  FF_WITH(create_flow, .flow_id = ff_text(cancel.id.text),
                                          .flow_kind = ff_text("k"), .namespace_ = ff_text("n")),
                                  NULL, &error),
                   FF_OK);
  assert_int_equal(pthread_create(&end.thread, NULL, wait_for_end, &end), 0);
  assert_int_equal(pthread_create(&cancel.thread, NULL, wait_for_cancel, &cancel), 0);
  enum ff_rc heard = ff_subscribe_completion(
      hasty, FF_WITH(subscribe_completion, .max_wait_ms = WAIT_MS), NULL, &error);
  pthread_join(end.thread, NULL);
  pthread_join(cancel.thread, NULL);
  assert_int_equal(heard, FF_OK);
  assert_int_equal(end.rc, FF_OK);
  assert_int_equal(end.outcome, FF_outcome_timed_out);
  assert_int_equal(cancel.rc, FF_OK);
  assert_int_equal(cancel.outcome, FF_outcome_timed_out);
  ff_close(hasty);
}

/* Who does not want the answer passes NULL, here and there; a refusal is told all the same. */
static void unwanted_answers(void **state) {
  (void)state;
  struct ff_engine *const engines[] = {world.engine, world.remote};
  for (size_t i = 0; i < ARRAY_LEN(engines); i++) {
    assert_int_equal(
        ff_submit(engines[i], FF_WITH(submit, .execution_kind = ff_text("k")), NULL, &error),
        FF_OK);
    assert_int_equal(ff_submit(engines[i], FF_WITH(submit, .lane_id = ff_text("")), NULL, &error),
                     FF_VALIDATION);
    assert_string_equal(error.field, "lane_id");
    assert_int_equal(ff_submit(engines[i], FF_WITH(submit, .lane_id = {NULL, 1}), NULL, &error),
                     FF_VALIDATION);
  }
}

/* A claim without a request id gets one: repeating it by hand with another claims another. */
static void claims_carry_request_ids(void **state) {
  (void)state;
  struct ff_submit_args submit = FF_ARGS(submit);
  struct ff_submit_result submitted;
  struct ff_claim_args claim = FF_ARGS(claim);
  struct ff_claim_result first, second;
  submit.lane_id = claim.lane_id = ff_text("l");
  claim.worker_id = claim.worker_instance_id = ff_text("w");
  claim.lease_ttl_ms = 30000;
  for (int i = 0; i < 2; i++) {
    assert_int_equal(ff_submit(world.remote, &submit, &submitted, &error), FF_OK);
    ff_clear(&submitted);
  }
  assert_int_equal(ff_claim(world.remote, &claim, &first, &error), FF_OK);
  assert_int_equal(ff_claim(world.remote, &claim, &second, &error), FF_OK);
  assert_int_equal(first.outcome, FF_outcome_claimed);
  assert_int_equal(second.outcome, FF_outcome_claimed);
  assert_memory_not_equal(first.handle.opaque, second.handle.opaque, first.handle.len);
  ff_clear(&first);
  ff_clear(&second);
}

/* ST-21: a frame has its octets, whatever form they travel in. */
static void frames_arrive_exactly(void **state) {
  (void)state;
  static const struct ff_str payloads[] = {T("hi"),          T(""),     T("\xc3\xa9\x01\"\\\n"),
                                           T("a\0b"), T("\xff"), T("aGk=")};
  struct ff_submit_args submit = FF_ARGS(submit);
  struct ff_submit_result submitted;
  struct ff_claim_task_args claim = FF_ARGS(claim_task);
  struct ff_claim_task_result claimed;
  struct ff_append_frame_args append = FF_ARGS(append_frame);
  struct ff_append_frame_result appended;
  struct ff_read_stream_args read = FF_ARGS(read_stream);
  struct ff_read_stream_result near, far;
  struct ff_str lane = submit.lane_id = ff_text("frames");
  claim.lane_ids = (struct ff_strs){&lane, 1};
  claim.worker_id = claim.worker_instance_id = ff_text("w");
  claim.lease_ttl_ms = 30000;
  assert_int_equal(ff_submit(world.remote, &submit, &submitted, &error), FF_OK);
  assert_int_equal(ff_claim_task(world.remote, &claim, &claimed, &error), FF_OK);
  append.handle = claimed.task.handle;
  for (size_t i = 0; i < ARRAY_LEN(payloads); i++) {
    append.bytes = (struct ff_bytes){payloads[i].ptr, payloads[i].len};
    assert_int_equal(ff_append_frame(world.remote, &append, &appended, &error), FF_OK);
    ff_clear(&appended);
  }
  read.execution_id = ff_text(submitted.execution_id.text);
  read.from = ff_text("start");
  read.to = ff_text("end");
  read.count_limit = 10;
  assert_int_equal(ff_read_stream(world.engine, &read, &near, &error), FF_OK);
  assert_int_equal(ff_read_stream(world.remote, &read, &far, &error), FF_OK);
  assert_int_equal(far.frames.count, ARRAY_LEN(payloads));
  for (size_t i = 0; i < ARRAY_LEN(payloads); i++) {
    const struct ff_frame *f = &far.frames.items[i];
    assert_true(text_equal(text_of(f->payload.ptr, f->payload.len), payloads[i]));
    assert_true(text_equal(f->encoding, near.frames.items[i].encoding));
  }
  ff_clear(&near);
  ff_clear(&far);
  ff_clear(&claimed);
  ff_clear(&submitted);
}

struct counted {
  _Atomic int done, fine;
};

static void count_submit(void *user, enum ff_rc rc, struct ff_submit_result *result,
                         const struct ff_error *e) {
  struct counted *c = user;
  (void)e;
  if (rc == FF_OK && result->outcome == FF_outcome_created) c->fine++;
  c->done++;
}

static void the_server_controls_its_scanners(void **state) {
  (void)state;
  bool started = true;
  assert_int_equal(ff_start_scanners(world.remote, &started, &error), FF_OK);
  assert_false(started);
}

static void asynchronous_calls(void **state) {
  (void)state;
  struct counted c = {0};
  int taken = 0;
  for (int i = 0; i < 100; i++) {
    struct ff_submit_args args = FF_ARGS(submit);
    args.lane_id = ff_text("async");
    enum ff_rc rc = ff_submit_async(world.remote, &args, count_submit, &c, &error);
    assert_true(rc == FF_OK || error.code == FF_CODE_resource_exhausted);
    taken += rc == FF_OK;
  }
  assert_int_equal(ff_shutdown_prepare(world.remote, 60000, &error), FF_OK);
  assert_int_equal(c.done, taken);
  assert_int_equal(c.fine, taken);
  assert_true(taken > 0);
  struct ff_ping_args args = FF_ARGS(ping);
  struct ff_ping_result result;
  assert_int_equal(ff_ping(world.remote, &args, &result, &error), FF_UNAVAILABLE);
}

static void close_in_callback(void *user, enum ff_rc rc, struct ff_submit_result *result,
                              const struct ff_error *e) {
  struct counted *c = user;
  (void)result, (void)e;
  c->fine += rc == FF_OK;
  ff_close(world.remote);
  world.remote = NULL;
  c->done++;
}

static void a_callback_may_close(void **state) {
  (void)state;
  struct counted c = {0};
  struct ff_submit_args args = FF_ARGS(submit);
  args.lane_id = ff_text("close");
  assert_int_equal(ff_submit_async(world.remote, &args, close_in_callback, &c, &error), FF_OK);
  while (!c.done) usleep(1000);
  assert_int_equal(c.fine, 1);
}

/* AU-2: the token of a waitpoint is all that its signal needs. */
static void without_a_token(void) {
  struct ff_engine *engine;
  struct ff_ping_args ping = FF_ARGS(ping);
  struct ff_ping_result pong;
  struct ff_deliver_signal_args signal = FF_ARGS(deliver_signal);
  struct ff_deliver_signal_result delivered;
  assert_int_equal(open_url(world.url, &engine), FF_OK);
  assert_string_equal(ff_backend_label(engine), "memory");
  assert_int_equal(ff_ping(engine, &ping, &pong, &error), FF_VALIDATION);
  assert_int_equal(error.code, FF_CODE_unauthorized);
  signal.execution_id = ff_text("{fp:7}:01234567-89ab-7cde-8f00-000000000001");
  signal.waitpoint_id = signal.signal_id = ff_text("01234567-89ab-7cde-8f00-000000000002");
  signal.signal_name = ff_text("s");
  signal.waitpoint_token = ff_text("k1:00");
  assert_int_not_equal(ff_deliver_signal(engine, &signal, &delivered, &error), FF_OK);
  assert_int_not_equal(error.code, FF_CODE_unauthorized); /* the engine has judged it */
  ff_close(engine);
}

/* The token comes from the environment; a wrong one is refused when the engine is opened. */
static void tokens(void **state) {
  (void)state;
  struct ff_engine *engine;
  auth_add_token(&world.auth, ff_text("canary-token"));
  ff_close(world.remote);
  world.remote = NULL;
  unsetenv("FF_API_TOKEN");
  without_a_token();
  setenv("FF_API_TOKEN", "wrong", 1);
  assert_int_equal(open_url(world.url, &engine), FF_VALIDATION);
  assert_int_equal(error.code, FF_CODE_unauthorized);
  setenv("FF_API_TOKEN", "wrong token", 1);
  assert_int_equal(open_url(world.url, &engine), FF_CONFIG);
  assert_null(strstr(error.detail, "wrong"));
  setenv("FF_API_TOKEN", "canary-token", 1);
  assert_int_equal(open_url(world.url, &engine), FF_OK);
  struct ff_open_options options = FF_OPEN_OPTIONS_INIT;
  struct ff_engine *other;
  /* a token of one's own beats the environment, and never borrows the engine of another */
  options.api_token = "wrong";
  assert_int_equal(ff_open(world.url, &options, &other, &error), FF_VALIDATION);
  assert_int_equal(error.code, FF_CODE_unauthorized);
  options.api_token = "wrong token";
  assert_int_equal(ff_open(world.url, &options, &other, &error), FF_CONFIG);
  assert_non_null(strstr(error.detail, "api_token"));
  ff_close(engine);
  unsetenv("FF_API_TOKEN");
  options.api_token = "canary-token";
  assert_int_equal(ff_open(world.url, &options, &engine, &error), FF_OK);
  assert_int_equal(ff_open(world.url, &options, &other, &error), FF_OK);
  assert_ptr_equal(engine, other);
  ff_close(other);
  ff_close(engine);
}

struct busy {
  pthread_t thread;
  atomic_bool ends;
  atomic_uint answers;
  struct ff_error other; /* than that there is no such execution */
};

static void *keep_asking(void *user) {
  struct busy *b = user;
  while (!b->ends && !b->other.code) {
    struct ff_change_priority_args args = FF_ARGS(change_priority);
    struct ff_change_priority_result result;
    struct ff_error e = {0};
    args.execution_id = ff_text("{fp:7}:01234567-89ab-7cde-8f00-000000000001");
    if (ff_change_priority(world.remote, &args, &result, &e) != FF_NOT_FOUND) b->other = e;
    b->answers++;
  }
  return NULL;
}

/* Calls that nobody may repeat are each answered, by the server that ends or by the next one. */
static void a_planned_restart(void **state) {
  (void)state;
  struct busy clients[4] = {0};
  for (size_t i = 0; i < ARRAY_LEN(clients); i++)
    assert_int_equal(pthread_create(&clients[i].thread, NULL, keep_asking, &clients[i]), 0);
  for (size_t i = 0; i < ARRAY_LEN(clients); i++)
    while (clients[i].answers < 10) usleep(1000);
  uint16_t port = httpd_port(world.server);
  httpd_leave(world.server, 300);
  httpd_stop(world.server, 10000);
  start_server_at(port, 0);
  for (size_t i = 0; i < ARRAY_LEN(clients); i++) {
    unsigned before = clients[i].answers;
    while (clients[i].answers < before + 10 && !clients[i].other.code) usleep(1000);
  }
  for (size_t i = 0; i < ARRAY_LEN(clients); i++) clients[i].ends = true;
  for (size_t i = 0; i < ARRAY_LEN(clients); i++) pthread_join(clients[i].thread, NULL);
  for (size_t i = 0; i < ARRAY_LEN(clients); i++)
    if (clients[i].other.code) fail_msg("%s", clients[i].other.detail);
}

int main(void) {
#define WITH_SERVER(name) cmocka_unit_test_setup_teardown(name, open_world, close_world)
  static int soon_ms = 1000;
  const struct CMUnitTest tests[] = {cmocka_unit_test(bad_urls),
                                     cmocka_unit_test(nobody_there),
                                     cmocka_unit_test(answers_that_are_none),
      cmocka_unit_test(answers_of_proxies),
                                     cmocka_unit_test(a_connection_that_dies),
                                     cmocka_unit_test(come_back_later),
                                     cmocka_unit_test(a_worker_comes_back_later),
                                     cmocka_unit_test(usage_is_charged_once),
                                     cmocka_unit_test(suspensions_are_not_repeated),
                                     cmocka_unit_test(an_answer_that_does_not_come),
                                     WITH_SERVER(the_log_says_why),
                                     WITH_SERVER(one_handle_per_url),
                                     cmocka_unit_test_prestate_setup_teardown(
                                         idle_connections, open_world, close_world, &soon_ms),
                                     WITH_SERVER(refusals_arrive_whole),
                                     WITH_SERVER(waits_come_on_top),
                                     WITH_SERVER(unwanted_answers),
                                     WITH_SERVER(claims_carry_request_ids),
                                     WITH_SERVER(frames_arrive_exactly),
                                     WITH_SERVER(the_server_controls_its_scanners),
                                     WITH_SERVER(asynchronous_calls),
                                     WITH_SERVER(a_callback_may_close),
                                     WITH_SERVER(a_planned_restart),
                                     WITH_SERVER(tokens)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
