/*
 * What each token scope can obtain from the server. A reader inspects running work through every operation, route and
 * stream, and must find no secret that lets it act. Operator overrides need the admin scope, and are logged.
 */
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <sys/socket.h>

#include <cmocka.h>

#include "op/values/values.h"
#include "test/lib/route_path.h"
#include "test/lib/server_world.h"

#define SUSPENDED EID
#define HELD "{fp:7}:01234567-89ab-7cde-8f00-000000000002"

/* ---- secrets that only their owner may know ---- */

static char secrets[64][800];
static int secret_count;

static void learn(const char *name) {
  for (const char *at = reply.body; (at = strstr(at, name)); at++) {
    char *secret = secrets[secret_count++];
    assert_in_range(secret_count, 1, ARRAY_LEN(secrets) - 1);
    snprintf(secret, sizeof secrets[0], "%.*s", (int)strcspn(at + strlen(name), "\""),
             at + strlen(name));
  }
}

static void learn_all(void) {
  learn("\"lease_id\":\"");
  learn("\"opaque\":\"");
  learn("\"waitpoint_token\":\"");
}

static const char *secret_in(const char *text) {
  for (int i = 0; i < secret_count; i++)
    if (strstr(text, secrets[i])) return secrets[i];
  return NULL;
}

static void claim(const char *id, char *handle, size_t size) {
  char body[300];
  snprintf(body, sizeof body, "{\"execution_id\":\"%s\",\"lane_id\":\"a\"}", id);
  assert_ask("POST /v1/ops/create_execution", AS(TOKEN), body, 200, NULL);
  assert_ask("POST /v1/ops/claim_task", AS(TOKEN),
             "{\"lane_ids\":[\"a\"],\"worker_id\":\"w\",\"worker_instance_id\":\"i\","
             "\"lease_ttl_ms\":60000}",
             200, "\"lease_id\"");
  const char *at = strstr(reply.body, "\"handle\":");
  snprintf(handle, size, "%.*s}", (int)strcspn(at, "}"), at);
  learn_all();
}

/* One execution waits for a signal, a worker has the other one. */
static void put_work_under_way(void) {
  char handle[1024], body[2048];
  secret_count = 0;
  claim(SUSPENDED, handle, sizeof handle);
  snprintf(body, sizeof body, "{%s,\"frame_type\":\"f\",\"bytes\":\"eA==\"}", handle);
  assert_ask("POST /v1/ops/append_frame", AS(TOKEN), body, 200, NULL);
  snprintf(body, sizeof body,
           "{%s,\"suspension_id\":\"01234567-89ab-7cde-8f00-0000000000a0\",\"waitpoints\":[{"
           "\"waitpoint_id\":\"01234567-89ab-7cde-8f00-0000000000a1\",\"waitpoint_key\":\"k\"}],"
           "\"resume_condition\":\"{\\\"Single\\\":{\\\"waitpoint_key\\\":\\\"k\\\","
           "\\\"matcher\\\":\\\"Wildcard\\\"}}\",\"reason_code\":\"waiting_for_signal\"}",
           handle);
  assert_ask("POST /v1/ops/suspend", AS(TOKEN), body, 200, "waitpoint_token");
  learn_all();
  claim(HELD, handle, sizeof handle);
}

/* ---- reading ---- */

/* Supplies a value for each required argument. */
static void put_argument(const struct ff_field *f, const char *id, struct buffer *out) {
  static const char *const fields =
      "[\"current_lease_id\",\"lease_id\",\"current_lease_epoch\",\"current_attempt_id\","
      "\"claim_request_id\",\"receipt_lease_id\",\"ownership_state\"]";
  const char *name = f->name;
  if (strcmp(name, "execution_id") == 0) buffer_printf(out, ",\"%s\":\"%s\"", name, id);
  else if (strcmp(name, "lane_id") == 0) buffer_printf(out, ",\"%s\":\"a\"", name);
  else if (strcmp(name, "names") == 0) buffer_printf(out, ",\"%s\":%s", name, fields);
  else if (strcmp(name, "from_start") == 0) buffer_printf(out, ",\"%s\":true", name);
  else if (strcmp(name, "partition") == 0) buffer_printf(out, ",\"%s\":\"{fp:7}\"", name);
  else if (strcmp(name, "as_of") == 0) buffer_printf(out, ",\"%s\":9000000000000", name);
  else if (strstr(name, "limit") && f->type == FF_FIELD_U32) buffer_printf(out, ",\"%s\":9", name);
}

/* Whether the operation's response to this token contains a secret. */
static bool shows(const struct ff_operation *op, const char *id, const char *headers) {
  char line[100];
  struct buffer body;
  buffer_init(&body);
  for (uint32_t i = 0; i < op->args->field_count; i++)
    put_argument(&op->args->fields[i], id, &body);
  buffer_append_c(&body, "}");
  body.ptr[0] = '{';
  buffer_append_char(&body, '\0');
  snprintf(line, sizeof line, "POST /v1/ops/%s", op->name);
  (void)ask(line, headers, body.len > 2 ? body.ptr : "{}");
  buffer_fini(&body);
  return secret_in(reply.text) != NULL;
}

/* The access table marks the responses that contain secrets. It must be accurate, and a reader must never see them. */
static void a_reader_asks_everything(void **state) {
  size_t count, checked = 0;
  const struct ff_operation *ops = ff_operations(&count);
  (void)state;
  put_work_under_way();
  for (size_t i = 0; i < count; i++) {
    struct access a = access_of(&ops[i]);
    if (!(a.asks & SCOPE_READ)) continue;
    checked++;
    if (shows(&ops[i], SUSPENDED, AS(READER)) || shows(&ops[i], HELD, AS(READER)))
      fail_msg("%s shows a reader %s", ops[i].name, secret_in(reply.text));
    bool any = shows(&ops[i], SUSPENDED, AS(TOKEN)) || shows(&ops[i], HELD, AS(TOKEN));
    if (any != (a.sees != 0))
      fail_msg("%s: .credentials in its declaration says otherwise\n%s", ops[i].name, reply.text);
  }
  assert_in_range(checked, 40, count);
}

static void a_reader_takes_every_route(void **state) {
  size_t checked = 0;
  static const char *const others[] = {"GET /v1/runs/7.01234567-89ab-7cde-8f00-000000000002",
                                       "GET /v1/runs/7.01234567-89ab-7cde-8f00-000000000002/steps",
                                       "GET /v1/runs"};
  size_t count;
  const struct route *routes = route_table(&count);
  (void)state;
  put_work_under_way();
  for (size_t i = 0; i < ARRAY_LEN(others); i++) {
    assert_ask(others[i], AS(READER), NULL, 200, NULL);
    if (secret_in(reply.text)) fail_msg("%s shows a reader %s", others[i], secret_in(reply.text));
  }
  for (size_t i = 0; i < count; i++) {
    struct buffer line;
    if (strcmp(routes[i].method, "GET") != 0 || route_is_stream(&routes[i])) continue;
    buffer_init(&line);
    buffer_append_c(&line, "GET ");
    route_path(&routes[i], &line);
    buffer_append_char(&line, '\0');
    (void)ask(line.ptr, AS(READER), NULL);
    if (secret_in(reply.text)) fail_msg("%s shows a reader %s", line.ptr, secret_in(reply.text));
    buffer_fini(&line);
    checked++;
  }
  assert_in_range(checked, 20, count);
}

/* Reads all events up to the latest, which is the claim of HELD. */
static const char *leases_told_to(const char *token) {
  static char seen[65536];
  struct buffer request;
  size_t len = 0;
  buffer_init(&request);
  buffer_printf(&request,
                "GET /v1/events/leases?cursor=start HTTP/1.1\r\nHost: localhost\r\n"
                "Authorization: Bearer %s\r\n\r\n",
                token);
  int fd = wire_connect(world.port);
  wire_send(fd, request.ptr, request.len);
  buffer_fini(&request);
  for (seen[0] = '\0'; !strstr(seen, HELD); seen[len] = '\0') {
    assert_true(wire_has_input(fd, 20000));
    ssize_t n = recv(fd, seen + len, sizeof seen - 1 - len, 0);
    assert_true(n > 0);
    len += (size_t)n;
  }
  wire_close(fd);
  return seen;
}

static void a_reader_follows_leases(void **state) {
  (void)state;
  put_work_under_way();
  assert_null(secret_in(leases_told_to(READER)));
  assert_non_null(secret_in(leases_told_to(TOKEN)));
}

/* ---- operator overrides ---- */

static void overriding(void **state) {
  static const char *const ends[] = {"complete", "fail"};
  char line[80], said[4096];
  (void)state;
  put_work_under_way();
  world.log = (struct log){.out = tmpfile()};
  for (size_t i = 0; i < ARRAY_LEN(ends); i++) {
    snprintf(line, sizeof line, "POST /v1/ops/%s_execution", ends[i]);
    assert_ask(line, AS(WORKER), "{\"execution_id\":\"" HELD "\",\"source\":\"operator_override\"}",
               403, "lacks the scope admin");
  }
  assert_ask("POST /v1/ops/read_execution_state", AS(READER), "{\"execution_id\":\"" HELD "\"}",
             200, "active");
  assert_ask("POST /v1/ops/complete_execution", AS(ADMIN), "{\"execution_id\":\"" HELD "\"}", 403,
             "lacks the scope work");
  assert_ask("POST /v1/ops/complete_execution", AS(ADMIN),
             "{\"execution_id\":\"" HELD "\",\"source\":\"operator_override\"}", 200, "Completed");
  assert_ask("POST /v1/ops/doctor", AS(READER), "{}", 200, "checks");
  rewind(world.log.out);
  said[fread(said, 1, sizeof said - 1, world.log.out)] = '\0';
  const char *told = strstr(said, " execution_id=" HELD); /* after the lines of the denials */
  if (!told || !strstr(told, " result=completed ") || !strstr(told, " outcome=ok"))
    fail_msg("%s", said);
  assert_non_null(strstr(said, "audit complete_execution "));
  assert_null(strstr(told + 1, "audit"));
  fclose(world.log.out);
  world.log.out = NULL;
}

int main(void) {
#define GUARDED(test) cmocka_unit_test_setup_teardown(test, world_open_guarded, world_close)
  const struct CMUnitTest tests[] = {GUARDED(a_reader_asks_everything),
                                     GUARDED(a_reader_takes_every_route),
                                     GUARDED(a_reader_follows_leases), GUARDED(overriding)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
