/*
 * The remote client behind proxies and gateways: retries, path prefixes and proxy variables.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "client/proxy.h"
#include "flowfabric/flowfabric.h"
#include "test/lib/canned_server.h"

static struct ff_error error;

static enum ff_rc open_url(const char *url, struct ff_engine **engine) {
  memset(&error, 0, sizeof error);
  return ff_open(url, NULL, engine, &error);
}

static struct ff_engine *open_canned(struct canned *c) {
  struct ff_engine *engine;
  canned_start(c);
  if (open_url(c->url, &engine) != FF_OK) fail_msg("%s", error.detail);
  return engine;
}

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

#define UNTIL_CLOSE(status, body) "HTTP/1.1 " status "\r\nConnection: close\r\n\r\n" body
#define FULL(pool) "{\"code\":\"resource_exhausted\",\"context\":{\"pool\":\"" pool "\"}}"

/* How often a call is sent if it first gets `response`. */
static int count_requests(const char *response, enum ff_rc (*call)(struct ff_engine *)) {
  static const char final[] = UNTIL_CLOSE("400 No", "{\"code\":\"invalid_input\"}");
  struct canned c = {.answers = {ANSWER("200 OK", WHO, "59"), response, final}, .count = 3};
  struct ff_engine *engine = open_canned(&c);
  assert_int_not_equal(call(engine), FF_OK);
  ff_close(engine);
  canned_stop(&c);
  return c.served - 1;
}

/* N-11, N-12 */
static void temporary_failures_are_retried_where_that_is_safe(void **state) {
  (void)state;
  static const struct {
    const char *response;
    int reads, writes; /* requests for an idempotent call, and for one that is not */
  } rows[] = {{UNTIL_CLOSE("429 Slow Down", "<html>"), 2, 2},
              {UNTIL_CLOSE("429 Full", FULL("bodies")), 2, 2},
              {UNTIL_CLOSE("429 Full", FULL("answers")), 2, 1},
              {UNTIL_CLOSE("429 Quota", "{\"code\":\"rate_limit_exceeded\"}"), 1, 1},
              {UNTIL_CLOSE("500 Store", "{\"code\":\"transport\"}"), 2, 1},
              {UNTIL_CLOSE("500 Disk", "{\"code\":\"store_full\"}"), 1, 1},
              {UNTIL_CLOSE("502 Bad Gateway", "{\"code\":\"bad_gateway\"}"), 2, 1},
              {UNTIL_CLOSE("503 Unavailable", ""), 2, 1},
              {UNTIL_CLOSE("503 Unsupported", "{\"code\":\"unavailable\"}"), 1, 1},
              {UNTIL_CLOSE("504 Gateway Timeout", "<html>"), 2, 1},
              {UNTIL_CLOSE("504 Timeout", "{\"code\":\"timeout\"}"), 1, 1},
              {UNTIL_CLOSE("429 Past\r\nRetry-After: Sun, 06 Nov 1994 08:49:37 GMT", ""), 2, 2},
              {UNTIL_CLOSE("429 Future\r\nRetry-After: Fri, 31 Dec 9999 23:59:59 GMT", ""), 1, 1}};
  size_t checked = 0;
  for (; checked < ARRAY_LEN(rows); checked++) {
    int reads = count_requests(rows[checked].response, ask_time);
    int writes = count_requests(rows[checked].response, change_priority);
    if (reads != rows[checked].reads || writes != rows[checked].writes)
      fail_msg("%s: %d reads, %d writes", rows[checked].response, reads, writes);
  }
  assert_int_equal(checked, 13);
}

/* Every command of `ff` opens a client first, so that request meets a proxy's 502 too. */
static void opening_retries_and_keeps_a_path_prefix(void **state) {
  (void)state;
  struct canned c = {.answers = {UNTIL_CLOSE("502 Bad Gateway", ""), ANSWER("200 OK", WHO, "59")},
                     .count = 2};
  struct ff_engine *engine;
  char url[96];
  canned_start(&c);
  snprintf(url, sizeof url, "%s/jobs/ff/?timeout_ms=20000", c.url);
  if (open_url(url, &engine) != FF_OK) fail_msg("%s", error.detail);
  ff_close(engine);
  canned_stop(&c);
  assert_non_null(strstr(c.requests[1], "POST /jobs/ff/v1/ops/capabilities HTTP/1.1\r\n"));
}

static void proxy_variables(void **state) {
  (void)state;
  static const struct {
    const char *proxy, *exempt, *host, *chosen;
  } rows[] = {{"http://p:3128/", "", "a.example", "p:3128"},
              {"p", "", "a.example", "p:80"},
              {"http://u:p@[::1]:8080", "", "a.example", "::1:8080"},
              {"socks5://p:1080", "", "a.example", NULL},
              {"socks5://p:1080", "example", "a.example", ":"},
              {"http://p:99999", "", "a.example", NULL},
              {"p:1", "*", "10.0.0.1", ":"},
              {"p:1", "other, .EXAMPLE", "a.example", ":"},
              {"p:1", "*.example", "a.example", ":"},
              {"p:1", "ample", "a.example", "p:1"},
              {"p:1", "a.example:443", "a.example", ":"},
              {"p:1", "a.example:444", "a.example", "p:1"},
              {"p:1", "10.0.0.0/9", "10.127.0.1", ":"},
              {"p:1", "10.0.0.0/9", "10.128.0.1", "p:1"},
              {"p:1", "::1", "::1", ":"},
              {"p:1", "fd00::/8", "fd12::1", ":"}};
  size_t checked = 0;
  for (; checked < ARRAY_LEN(rows); checked++) {
    struct proxy proxy;
    char chosen[300];
    setenv("https_proxy", rows[checked].proxy, 1);
    setenv("no_proxy", *rows[checked].exempt ? rows[checked].exempt : ",", 1);
    enum ff_rc rc = proxy_from_environment(rows[checked].host, "443", &proxy, NULL);
    snprintf(chosen, sizeof chosen, "%s:%s", proxy.host, proxy.port);
    if (rows[checked].chosen ? rc != FF_OK || strcmp(chosen, rows[checked].chosen) != 0
                             : rc != FF_CONFIG)
      fail_msg("row %zu: %s", checked, chosen);
  }
  assert_int_equal(checked, 16);
  unsetenv("https_proxy");
  unsetenv("no_proxy");
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(temporary_failures_are_retried_where_that_is_safe),
      cmocka_unit_test(opening_retries_and_keeps_a_path_prefix), cmocka_unit_test(proxy_variables)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
