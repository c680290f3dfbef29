/*
 * Named routes over a socket: the exact JSON of each, and what they refuse.
 */
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "test/lib/server_world.h"

#define AT "/v1/executions/" EID

static void compatible_routes(void **state) {
  (void)state;
  static const char create[] =
      "{\"execution_id\":\"" EID "\",\"lane_id\":\"a\",\"namespace\":\"n\","
      "\"execution_kind\":\"k\",\"input_payload\":[104,105],\"priority\":3,"
      "\"policy\":{\"max_replay_count\":2},\"now\":1,\"partition_id\":9}";
  assert_ask("POST /v1/executions", JSON, create, 201,
             "\r\n\r\n{\"Created\":{\"execution_id\":\"" EID "\",\"public_state\":\"waiting\"}}");
  assert_ask("POST /v1/executions", JSON, create, 200,
             "\r\n\r\n{\"Duplicate\":{\"execution_id\":\"" EID "\"}}");
  assert_ask("GET " AT, "", NULL, 200,
             "\"priority\":3,\"execution_kind\":\"k\",\"state_vector\":{\"lifecycle_phase\":"
             "\"runnable\",\"ownership_state\":\"unowned\",\"eligibility_state\":\"eligible_now\"");
  assert_non_null(strstr(reply.body, "\"created_at\":\"1"));
  assert_non_null(strstr(reply.body, "\"flow_id\":null,\"blocking_detail\":\""));
  assert_null(strstr(reply.body, "started_at"));
  assert_ask("GET /v1/executions/%7Bfp%3a7%7d%3A01234567-89AB-7CDE-8f00-000000000001/state", "",
             NULL, 200, "\r\n\r\n\"waiting\"");
  assert_ask("GET /v1/executions?partition=7", "", NULL, 200,
             "\r\n\r\n{\"executions\":[\"" EID "\"],\"next_cursor\":null}");
  assert_ask("GET /v1/executions?partition=7&limit=0", "", NULL, 200,
             "{\"executions\":[],\"next_cursor\":null}");
  assert_ask("GET /v1/executions", "", NULL, 400, NULL);
  assert_ask("GET /v1/executions?partition=x", "", NULL, 400, "\"field\":\"partition\"");
  assert_ask("PUT " AT "/priority", JSON, "{\"new_priority\":5}", 200,
             "\r\n\r\n{\"Changed\":{\"execution_id\":\"" EID "\"}}");
  assert_ask("GET " AT "/result", "", NULL, 404, "{\"error\":\"execution result not found");
  assert_ask("GET " AT "/pending-waitpoints", "", NULL, 200, "\r\n\r\n[]");
  assert_ask("GET " AT "/waitpoints/01234567-89ab-7cde-8f00-0000000000aa/token", "", NULL, 404,
             "Cache-Control: no-store\r\n");
  assert_non_null(
      strstr(reply.body, "waitpoint token not found (consumed, expired, or unknown id)"));
  assert_ask("POST " AT "/revoke-lease", "", "any bytes", 200,
             "\r\n\r\n{\"AlreadySatisfied\":{\"reason\":\"no_active_lease\"}}");
  assert_ask("POST " AT "/cancel", JSON, "{\"execution_id\":\"{fp:7}:x\",\"reason\":\"r\"}", 400,
             "{\"error\":\"path execution_id does not match body execution_id\"");
  assert_ask("POST " AT "/cancel", JSON, "{\"execution_id\":\"" EID "\",\"reason\":\"r\"}", 200,
             "\r\n\r\n{\"Cancelled\":{\"execution_id\":\"" EID
             "\",\"public_state\":\"cancelled\"}}");
  assert_ask("POST " AT "/replay", "", NULL, 200,
             "\r\n\r\n{\"Replayed\":{\"public_state\":\"waiting\"}}");
  assert_ask("HEAD " AT "/state", "", NULL, 200, "Content-Length: 9\r\n");
  assert_string_equal(reply.body, "");
}

static void claiming_routes(void **state) {
  (void)state;
  static const char task[] = "{\"lane_ids\":[\"c\"],\"worker_instance_id\":\"i\","
                             "\"lease_ttl_ms\":30000}";
  static const char claim[] = "{\"lane_id\":\"c\",\"worker_instance_id\":\"i\",\"capabilities\":[],"
                              "\"grant_ttl_ms\":5000}";
  assert_ask("POST /v1/workers/w/claim", JSON, claim, 204, NULL);
  assert_string_equal(reply.body, "");
  assert_ask("POST /v1/workers/w/claim-task", JSON, task, 204, NULL);
  assert_ask("POST /v1/submit", JSON, "{\"lane_id\":\"c\"}", 201, "{\"Created\":");
  assert_ask("POST /v1/workers/w/claim", JSON, claim, 200, "\r\n\r\n{\"execution_id\":\"{fp:");
  assert_non_null(strstr(reply.body, "\"partition_key\":\"{fp:"));
  assert_ask("POST /v1/workers/a%20b/claim", JSON, claim, 400, "worker_id");
  assert_ask("POST /v1/submit", JSON, "{\"lane_id\":\"c\"}", 201, NULL);
  assert_ask("POST /v1/workers/w/claim-task", JSON, task, 200, "\r\n\r\n{\"execution_id\":\"{fp:");
  assert_non_null(strstr(reply.body, "\"handle\":{\"backend\":\"Memory\""));
}

/* Whatever octets a result has. */
static void results_are_raw(void **state) {
  (void)state;
  char body[2048], *handle, *end;
  assert_ask("POST /v1/executions", JSON, "{\"execution_id\":\"" EID "\",\"lane_id\":\"r\"}", 201,
             NULL);
  assert_ask("POST /v1/ops/claim", JSON,
             "{\"lane_id\":\"r\",\"worker_id\":\"w\",\"worker_instance_id\":\"i\","
             "\"lease_ttl_ms\":30000}",
             200, "{\"Claimed\":{\"handle\":");
  handle = strstr(reply.text, "{\"backend\"");
  end = strchr(handle, '}');
  end[1] = '\0';
  snprintf(body, sizeof body, "{\"handle\":%s,\"bytes\":\"aGkA/w==\",\"frame_type\":\"delta\"}",
           handle);
  char complete[2048];
  snprintf(complete, sizeof complete, "{\"handle\":%s,\"result_payload\":\"aGkA/w==\"}", handle);
  assert_ask("POST /v1/ops/append_frame", JSON, body, 200, "\"frame_count\":1");
  assert_ask("GET " AT "/attempts/0/stream", "", NULL, 200,
             "\"fields\":{\"encoding\":\"base64\",\"frame_type\":\"delta\"");
  assert_non_null(strstr(reply.body, "\"payload\":\"aGkA/w==\""));
  assert_non_null(strstr(reply.body, "}],\"count\":1}"));
  assert_ask("GET " AT "/attempts/0/stream/tail?after=start", "", NULL, 400, NULL);
  assert_ask("POST /v1/ops/complete", JSON, complete, 200, "{\"Completed\":");
  assert_ask("GET " AT "/attempts/0/stream/tail?block_ms=1000", "", NULL, 200,
             "\"closed_reason\":\"attempt_success\"");
  assert_ask("GET " AT "/result", "", NULL, 200, "Content-Type: application/octet-stream\r\n");
  assert_memory_equal(reply.body, "hi\0\xff", 4);
}

/* "handle":{…} of what it claims from a lane. */
static void claim_handle(const char *lane, char *handle, size_t size) {
  char body[200];
  snprintf(body, sizeof body,
           "{\"lane_ids\":[\"%s\"],\"worker_instance_id\":\"i\",\"lease_ttl_ms\":30000}", lane);
  assert_ask("POST /v1/workers/w/claim-task", JSON, body, 200, NULL);
  const char *at = strstr(reply.body, "{\"backend\"");
  assert_non_null(at);
  snprintf(handle, size, "\"handle\":%.*s", (int)(strchr(at, '}') - at) + 1, at);
}

static void append(const char *handle, const char *rest) {
  char body[2048];
  snprintf(body, sizeof body, "{%s,%s}", handle, rest);
  assert_ask("POST " AT "/attempt/frames", JSON, body, 200, NULL);
}

#define STREAM "GET " AT "/attempts/0/stream"

/* ST-130 … ST-134; RT-40, U-16 */
static void stream_routes(void **state) {
  (void)state;
  char handle[1200];
  assert_ask(STREAM, "", NULL, 200, "\r\n\r\n{\"frames\":[],\"count\":0}"); /* ST-132, ST-133 */
  assert_ask("POST /v1/executions", JSON, "{\"execution_id\":\"" EID "\",\"lane_id\":\"s\"}", 201,
             NULL);
  assert_ask("GET " AT "/attempts/0/summary", "", NULL, 404, "{\"error\":\"summary not found\"}");
  claim_handle("s", handle, sizeof handle);
  append(handle, "\"payload\":\"aGk=\",\"kind\":\"hologram\""); /* ST-10 */
  append(handle, "\"payload\":\"eyJhIjp7ImIiOjF9fQ==\",\"mode\":{\"summary\":{}}");
  assert_ask(STREAM, "", NULL, 200, "\"frame_type\":\"event\"");
  assert_non_null(strstr(reply.body, "],\"count\":2}"));
  static const char *const bad[] = {"?limit=0",  "?limit=1001", "?limit=", "?from=", "?to=",
                                    "?from=abc", "?from=1-",    "?from=%20start"};
  static const char *const bad_tails[] = {"?limit=0",       "?limit=1001", "?after=",
                                          "?after=start",   "?after=end",  "?after=1-2-3",
                                          "?block_ms=30001"};
  char line[200];
  for (size_t i = 0; i < ARRAY_LEN(bad); i++) {
    snprintf(line, sizeof line, STREAM "%s", bad[i]);
    assert_ask(line, "", NULL, 400, NULL);
  }
  for (size_t i = 0; i < ARRAY_LEN(bad_tails); i++) { /* ST-131 */
    snprintf(line, sizeof line, STREAM "/tail%s", bad_tails[i]);
    assert_ask(line, "", NULL, 400, NULL);
  }
  assert_ask(STREAM "?limit=1000", "", NULL, 200, "\"count\":2}");
  assert_ask(STREAM "/tail?limit=1000&visibility=", "", NULL, 200, "\"count\":2}");
  assert_ask("GET /v1/executions/x/attempts/0/stream", "", NULL, 400, NULL);
  assert_ask("GET " AT "/attempts/x/stream", "", NULL, 400, NULL);
  assert_ask("GET " AT "/attempts/0/summary", "", NULL, 200,
             "\r\n\r\n{\"document\":{\"a\":{\"b\":1}},\"version\":1,"
             "\"patch_kind\":\"json-merge-patch\",\"last_updated_ms\":1");
  /* ST-21: a payload is what its encoding says, on the generic route too. */
  assert_ask("POST /v1/ops/read_stream", JSON,
             "{\"execution_id\":\"" EID "\",\"from\":\"start\",\"to\":\"end\",\"count_limit\":9}",
             200, "\"payload\":\"hi\",\"encoding\":\"utf8\"");
  append(handle, "\"payload\":\"AP8=\"");
  assert_ask("POST /v1/ops/tail_stream", JSON,
             "{\"execution_id\":\"" EID "\",\"after\":\"0-0\",\"count_limit\":9}", 200,
             "\"payload\":\"AP8=\",\"encoding\":\"base64\"");
}

#define WAITPOINT "01234567-89ab-7cde-8f00-0000000000a1"
#define OTHER "{fp:7}:01234567-89ab-7cde-8f00-000000000009"

/* U-42, RT-6 */
static void suspending_routes(void **state) {
  (void)state;
  char body[4096], handle[1200], token[200];
  assert_ask("POST /v1/executions", JSON, "{\"execution_id\":\"" EID "\",\"lane_id\":\"w\"}", 201,
             NULL);
  claim_handle("w", handle, sizeof handle);
  snprintf(body, sizeof body,
           "{%s,\"suspend\":{\"suspension_id\":\"01234567-89ab-7cde-8f00-0000000000a0\","
           "\"waitpoints\":[{\"Fresh\":{\"waitpoint_key\":\"k\"}}],"
           "\"resume_condition\":\"OperatorOnly\",\"reason_code\":\"WaitingForSignal\"}}",
           handle);
  assert_ask("POST " AT "/attempt/suspend", JSON, body, 400,
             "waitpoints[0].waitpoint_id is missing; generate one, for example with uuidgen");
  snprintf(body, sizeof body,
           "{%s,\"suspend\":{\"suspension_id\":\"01234567-89ab-7cde-8f00-0000000000a0\","
           "\"waitpoints\":[{\"Fresh\":{\"waitpoint_id\":\"" WAITPOINT "\","
           "\"waitpoint_key\":\"k\"}}],"
           "\"resume_condition\":{\"Single\":{\"waitpoint_key\":\"k\",\"matcher\":\"Wildcard\"}},"
           "\"resume_policy\":{\"resume_target\":\"Runnable\"},\"requested_by\":\"Worker\","
           "\"reason_code\":\"WaitingForSignal\",\"timeout_behavior\":\"Fail\"}}",
           handle);
  assert_ask("POST " AT "/attempt/suspend", JSON, body, 200, "Cache-Control: no-store\r\n");
  assert_non_null(strstr(reply.body, "{\"Suspended\":{\"details\":{\"suspension_id\":"));
  assert_non_null(strstr(reply.body, "\"handle\":{"));
  assert_int_equal(
      sscanf(strstr(reply.body, "\"waitpoint_token\":"), "\"waitpoint_token\":\"%190[^\"]", token),
      1);
  assert_ask("GET " AT "/waitpoints/" WAITPOINT "/token", "", NULL, 200, token);
  assert_ask("GET /v1/executions/" OTHER "/waitpoints/" WAITPOINT "/token", "", NULL, 404,
             "waitpoint token not found");
  snprintf(body, sizeof body,
           "{\"items\":[{\"execution_id\":\"" EID "\",\"waitpoint_id\":\"" WAITPOINT "\","
           "\"signal_id\":\"01234567-89ab-7cde-8f00-0000000000a2\",\"signal_name\":\"s\","
           "\"waitpoint_token\":\"%s\"},{\"execution_id\":\"x\"}]}",
           token);
  assert_ask("POST /v1/signals/batch", JSON, body, 200,
             "\r\n\r\n{\"slots\":[{\"outcome\":\"accepted\"");
  assert_non_null(strstr(reply.body, "{\"error\":{\"code\":\"invalid_input\""));
  assert_ask("GET " AT "/state", "", NULL, 200, "\"waiting\"");
  assert_ask("POST /v1/signals/batch", JSON "Content-Length: 67108865\r\n", NULL, 413,
             "\"limit_bytes\":67108864");
}

/* Attempts by their handle, by their fence, and by the handle of another execution. */
static void attempt_routes(void **state) {
  (void)state;
  static char body[3000], handle[1200], fence[400];
  char lease[64], attempt[64];
  assert_ask("POST /v1/executions", JSON, "{\"execution_id\":\"" EID "\",\"lane_id\":\"t\"}", 201,
             NULL);
  assert_ask("POST /v1/workers/w/claim-task", JSON,
             "{\"lane_ids\":[\"t\"],\"worker_instance_id\":\"i\",\"lease_ttl_ms\":30000}", 200,
             NULL);
  const char *at = strstr(reply.body, "{\"backend\"");
  assert_non_null(at);
  snprintf(handle, sizeof handle, "\"handle\":%.*s", (int)(strchr(at, '}') - at) + 1, at);
  assert_int_equal(sscanf(strstr(reply.body, "\"lease_id\":\""), "\"lease_id\":\"%36s", lease), 1);
  assert_int_equal(
      sscanf(strstr(reply.body, "\"attempt_id\":\""), "\"attempt_id\":\"%36s", attempt), 1);
  snprintf(fence, sizeof fence,
           "\"fence\":{\"lease_id\":\"%.36s\",\"lease_epoch\":1,\"attempt_id\":\"%.36s\"}", lease,
           attempt);
  snprintf(body, sizeof body, "{%s}", handle);
  assert_ask("POST " AT "/attempt/renew", JSON, body, 200, "\r\n\r\n{\"expires_at_ms\":1");
  assert_ask("POST /v1/executions/{fp:7}:01234567-89ab-7cde-8f00-000000000002/attempt/renew", JSON,
             body, 400, "path execution_id does not match the handle");
  assert_ask("POST /v1/executions/x/attempt/renew", JSON, body, 400, NULL);
  snprintf(body, sizeof body, "{%s,\"lease_ttl_ms\":30000}", fence);
  assert_ask("POST " AT "/attempt/renew", JSON, body, 200, "\"lease_epoch\":1}");
  snprintf(body, sizeof body, "{%s,\"percent\":5,\"message\":\"m\"}", handle);
  assert_ask("POST " AT "/attempt/progress", JSON, body, 200, "\r\n\r\n\"Updated\"");
  snprintf(body, sizeof body, "{%s,\"payload\":[104,105],\"kind\":\"stdout\"}", handle);
  assert_ask("POST " AT "/attempt/frames", JSON, body, 200, "\"frame_count\":1}");
  snprintf(body, sizeof body, "{%s,\"waitpoint_key\":\"k\",\"expires_in_ms\":60000}", handle);
  assert_ask("POST " AT "/attempt/waitpoints", JSON, body, 201, "Cache-Control: no-store\r\n");
  assert_non_null(strstr(reply.body, "{\"Created\":{\"waitpoint_id\":\""));
  snprintf(body, sizeof body, "{%s,\"failure_reason\":\"r\",\"class\":\"permanent\"}", handle);
  assert_ask("POST " AT "/attempt/fail", JSON, body, 200, "\r\n\r\n\"TerminalFailed\"");
  snprintf(body, sizeof body, "{%s}", fence);
  assert_ask("POST " AT "/attempt/complete", JSON, body, 409, "\"code\":\"execution_not_active\"");
  assert_ask("POST " AT "/attempt/complete", JSON, "{}", 400, "fence_required");
}

static void worker_routes(void **state) {
  (void)state;
  assert_ask("PUT /v1/worker-instances/i1", JSON,
             "{\"worker_id\":\"w\",\"lanes\":[\"a\"],\"capabilities\":[],"
             "\"liveness_ttl_ms\":60000,\"namespace\":\"n\"}",
             200, "\r\n\r\n\"Registered\"");
  assert_ask("POST /v1/worker-instances/i1/heartbeat", JSON, "{\"namespace\":\"n\"}", 200,
             "\r\n\r\n{\"Refreshed\":{\"next_expiry_ms\":1");
  assert_ask("GET /v1/worker-instances?namespace=n", "", NULL, 200,
             "\"worker_instance_id\":\"i1\"");
  assert_ask("POST /v1/worker-instances/i1/dead", JSON, "{\"namespace\":\"n\",\"reason\":\"r\"}",
             200, "\r\n\r\n\"Marked\"");
  assert_ask("POST /v1/worker-instances/i1/heartbeat", JSON, "{\"namespace\":\"n\"}", 200,
             "\r\n\r\n\"NotRegistered\"");
}

static void other_routes(void **state) {
  (void)state;
  assert_ask("POST /v1/executions", JSON, "{\"execution_id\":\"" EID "\",\"lane_id\":\"o\"}", 201,
             NULL);
  assert_ask("PUT " AT "/tags", JSON, "{\"tags\":{\"app.a\":\"1\"}}", 200, "\r\n\r\n{\"count\":1}");
  assert_ask("PUT " AT "/tags/app.b", JSON, "{\"value\":\"2\"}", 200, "\r\n\r\n{\"ok\":true}");
  assert_ask("GET " AT "/tags", "", NULL, 200,
             "\r\n\r\n{\"tags\":{\"app.a\":\"1\",\"app.b\":\"2\"}}");
  assert_ask("GET " AT "/tags/app.b", "", NULL, 200, "\r\n\r\n{\"value\":\"2\"}");
  assert_ask("GET " AT "/tags/app.c", "", NULL, 200, "\r\n\r\n{\"value\":null}");
  assert_ask("GET " AT "/tags/bad%20key", "", NULL, 400, "invalid tag key");
  assert_ask("POST " AT "/hold", JSON, "{}", 200, "{\"Held\":{\"execution_id\":\"" EID "\"");
  assert_ask("POST " AT "/release-hold", JSON, "{}", 200,
             "\r\n\r\n{\"Released\":{\"execution_id\":\"" EID "\"}}");
  assert_ask("POST " AT "/expire", JSON, "{\"phase\":\"execution_deadline\"}", 200,
             "\r\n\r\n\"NotDue\"");
  assert_ask("POST " AT "/expire", JSON, "{\"phase\":\"x\"}", 422, "\"field\":\"phase\"");
  assert_ask("GET /v1/lanes/o", "", NULL, 200,
             "\r\n\r\n{\"lane_id\":\"o\",\"state\":\"active\",\"registered_at_ms\":");
  assert_ask("GET /v1/lanes/nope", "", NULL, 404, "\"code\":\"lane_not_found\"");
  assert_ask("PUT /v1/lanes/o/state", JSON, "{\"state\":\"paused\"}", 200,
             "{\"Set\":{\"lane_id\":\"o\",\"state\":\"paused\",\"previous_state\":\"active\"}}");
  assert_ask("GET /v1/lanes", "", NULL, 200, "\"next_cursor\":null}");
  char identity[100];
  snprintf(identity, sizeof identity,
           "\r\n\r\n{\"identity\":{\"family\":\"memory\",\"version\":{\"major\":%ld,\"minor\":%ld,",
           strtol(PROGRAM_VERSION, NULL, 10), strtol(strchr(PROGRAM_VERSION, '.') + 1, NULL, 10));
  assert_ask("GET /v1/capabilities", "", NULL, 200, identity);
  assert_non_null(strstr(reply.body, "\"cancel_execution\":true"));
  assert_ask("GET /v1/time", "", NULL, 200, "\r\n\r\n{\"now_ms\":1");
  assert_ask("POST /v1/executions/query", JSON, "{\"lane_id\":\"o\"}", 200, "{\"executions\":[{");
  assert_ask("POST /v1/admin/prepare", "", NULL, 200, "\r\n\r\n\"NoOp\"");
  assert_ask("POST " AT "/signal", JSON,
             "{\"waitpoint_id\":\"01234567-89ab-7cde-8f00-0000000000aa\",\"signal_id\":"
             "\"01234567-89ab-7cde-8f00-0000000000bb\",\"signal_name\":\"s\"}",
             400, "{\"error\":\"invalid_token: missing_token\",\"code\":\"missing_token\"");
}

#define B "/v1/budgets/11111111-1111-4111-8111-111111111111"
#define Q "/v1/quotas/22222222-2222-4222-8222-222222222222"

/* budgets and quotas */
static void budgets_and_quotas(void **state) {
  (void)state;
  static const char create[] =
      "{\"budget_id\":\"11111111-1111-4111-8111-111111111111\",\"scope_type\":\"team\","
      "\"dimensions\":[\"cost\",\"t\"],\"hard_limits\":[0,10],\"soft_limits\":[0,5],\"now\":1}";
  assert_ask("POST /v1/budgets", JSON, create, 201,
             "{\"Created\":{\"budget_id\":\"11111111-1111-4111-8111-111111111111\"}}");
  assert_ask("POST /v1/budgets", JSON, create, 200, "{\"AlreadySatisfied\":{\"budget_id\":");
  assert_ask("POST /v1/budgets", JSON,
             "{\"budget_id\":\"11111111-1111-4111-8111-111111111112\",\"dimensions\":[\"a\"]}",
             400, "dimension_limit_array_mismatch");
  assert_ask("POST " B "/usage", JSON, "{\"dimensions\":{\"t\":4},\"dedup_key\":\"k\"}", 200,
             "\r\n\r\n\"Ok\"");
  assert_ask("POST " B "/usage", JSON, "{\"dimensions\":{\"t\":4},\"dedup_key\":\"k\"}", 200,
             "\r\n\r\n\"AlreadyApplied\"");
  assert_ask("POST " B "/spend", JSON, "{\"execution_id\":\"" EID "\",\"deltas\":{\"t\":3}}", 200,
             "{\"SoftBreach\":{\"dimension\":\"t\",\"current_usage\":7,\"soft_limit\":5}}");
  assert_ask("POST " B "/usage", JSON, "{\"dimensions\":{\"t\":4}}", 200,
             "{\"HardBreach\":{\"dimension\":\"t\",\"current_usage\":7,\"hard_limit\":10}}");
  assert_ask("GET " B, "", NULL, 200,
             "\"usage\":{\"t\":7},\"hard_limits\":{\"cost\":0,\"t\":10},\"soft_limits\":{"
             "\"cost\":0,\"t\":5},\"breach_count\":1,\"soft_breach_count\":1,"
             "\"last_breach_at\":\"1");
  assert_non_null(strstr(reply.body, "\"last_breach_dim\":\"t\",\"next_reset_at\":null,"));
  assert_ask("GET " B "/limits", "", NULL, 200, "\"usage\":{\"t\":\"7\"}}");
  assert_ask("PATCH " B, JSON,
             "{\"dimensions\":[\"t\"],\"hard_limits\":[20],\"soft_limits\":[0]}", 200,
             "{\"Updated\":{\"budget_id\":");
  assert_ask("POST " B "/release", JSON, "{\"execution_id\":\"" EID "\"}", 200,
             "\r\n\r\n{\"ok\":true}");
  assert_ask("POST " B "/reset", "", NULL, 200, "{\"Reset\":{\"next_reset_at\":0}}");
  assert_ask("GET /v1/budgets", "", NULL, 200, "{\"budgets\":[{\"budget_id\":");
  assert_ask("DELETE " B, "", NULL, 200,
             "{\"Deleted\":{\"budget_id\":\"11111111-1111-4111-8111-111111111111\"}}");
  assert_ask("DELETE " B, "", NULL, 200, "{\"AlreadySatisfied\":{\"budget_id\":");
  assert_ask("DELETE /v1/budgets/x", "", NULL, 400, "\"field\":\"budget_id\"");
  assert_ask("DELETE /v1/budgets", "", NULL, 405, "Allow: POST, GET, HEAD\r\n");
  assert_ask("GET /v1/budgets/11111111-1111-4111-8111-111111111119", "", NULL, 404,
             "\"code\":\"budget_not_found\"");

  assert_ask("POST /v1/quotas", JSON,
             "{\"quota_policy_id\":\"22222222-2222-4222-8222-222222222222\",\"max_concurrent\":1,"
             "\"max_requests_per_window\":1,\"window_seconds\":60}",
             201, "{\"Created\":{\"quota_policy_id\":\"22222222-2222-4222-8222-222222222222\"}}");
  assert_ask("GET " Q, "", NULL, 200,
             "{\"max_requests_per_window\":1,\"requests_per_window_seconds\":60,"
             "\"active_concurrency_cap\":1,\"jitter_ms\":0,\"active_concurrency\":0}");
  assert_ask("POST " Q "/admit", JSON, "{\"execution_id\":\"" EID "\"}", 200,
             "\r\n\r\n\"Admitted\"");
  assert_ask("POST " Q "/admit", JSON, "{\"execution_id\":\"" EID "\"}", 200,
             "\r\n\r\n\"AlreadyAdmitted\"");
  assert_ask("POST " Q "/release", JSON, "{\"execution_id\":\"" EID "\"}", 200,
             "\r\n\r\n\"Released\"");
  assert_ask("POST " Q "/admit", JSON,
             "{\"execution_id\":\"{fp:7}:01234567-89ab-7cde-8f00-000000000077\"}", 200,
             "{\"RateExceeded\":{\"retry_after_ms\":");
  /* It replaces all: what is left out must not become "no limit". */
  assert_ask("PATCH " Q, JSON, "{\"max_concurrent\":2}", 422, "\"field\":\"window_seconds\"");
  assert_ask("PATCH " Q, JSON,
             "{\"max_concurrent\":2,\"max_requests_per_window\":1,\"window_seconds\":60}", 200,
             "{\"Updated\":{\"quota_policy_id\":");
  assert_ask("GET /v1/quotas", "", NULL, 200, "{\"quota_policies\":[{\"quota_policy_id\":");
  assert_ask("DELETE " Q, "", NULL, 200,
             "{\"Deleted\":{\"quota_policy_id\":\"22222222-2222-4222-8222-222222222222\"}}");
  assert_ask("DELETE " Q, "", NULL, 200, "{\"AlreadySatisfied\":{\"quota_policy_id\":");
  assert_ask("GET /v1/quotas/22222222-2222-4222-8222-222222222229", "", NULL, 404,
             "\"code\":\"quota_policy_not_found\"");
}

#define FLOW "11111111-1111-1111-1111-111111111111"
#define MEMBER "{fp:6}:01234567-89ab-7cde-8f00-000000000001"

static void flow_routes(void **state) {
  (void)state;
  static const char flow[] = "{\"flow_id\":\"" FLOW "\",\"flow_kind\":\"k\",\"namespace\":\"n\"}";
  assert_ask("POST /v1/flows", JSON, flow, 201,
             "\r\n\r\n{\"Created\":{\"flow_id\":\"" FLOW "\"}}");
  assert_ask("POST /v1/flows", JSON, flow, 200,
             "\r\n\r\n{\"AlreadySatisfied\":{\"flow_id\":\"" FLOW "\"}}");
  assert_ask("POST /v1/executions", JSON, "{\"execution_id\":\"" MEMBER "\",\"lane_id\":\"f\"}",
             201, NULL);
  assert_ask("POST /v1/flows/" FLOW "/members", JSON, "{\"execution_id\":\"" MEMBER "\"}", 201,
             "\r\n\r\n{\"Added\":{\"execution_id\":\"" MEMBER "\",\"new_node_count\":1}}");
  assert_ask("POST /v1/flows/" FLOW "/members", JSON, "{\"execution_id\":\"" MEMBER "\"}", 200,
             "\r\n\r\n{\"AlreadyMember\":{\"execution_id\":\"" MEMBER "\",\"node_count\":1}}");
  assert_ask("POST /v1/flows/" FLOW "/members", JSON, "{\"execution_id\":\"" EID "\"}", 400,
             "\"code\":\"invalid_input\"");
  assert_ask("POST /v1/flows/" FLOW "/members", JSON, "{\"flow_id\":\"x\"}", 400,
             "{\"error\":\"path flow_id does not match body flow_id\"");
}

/* HT-6, WT-2, WT-4: C would take a member that is missing for 0 and act on it. */
static void missing_members(void **state) {
  static const struct {
    const char *line, *body, *answer;
  } bad[] = {
      {"PUT " AT "/priority", "{}", "priority: is missing"},
      {"PUT " AT "/priority", "{\"new_priority\":null}", "\"field\":\"new_priority\""},
      {"PUT " AT "/tags/a.b", "{\"valu\":\"x\"}", "\"field\":\"value\""},
      {"POST /v1/budgets/" FLOW "/usage", "{\"dimension\":{\"t\":1}}",
       "\"field\":\"dimensions\""},
      {"POST /v1/budgets/" FLOW "/spend", "{\"execution_id\":\"" EID "\"}",
       "\"field\":\"deltas\""},
      {"POST /v1/quotas", "{\"quota_policy_id\":\"" FLOW "\"}", "\"field\":\"window_seconds\""},
      {"POST /v1/flows", "{}", "\"field\":\"flow_id\""},
      {"POST /v1/flows", "{\"flow_id\":\"x\"}", "\"field\":\"flow_id\""},
      {"POST /v1/executions", "{\"execution_id\":\"" EID "\",\"lane_id\":\"\\u00e9\"}",
       "\"field\":\"lane_id\""}};
  (void)state;
  for (size_t i = 0; i < ARRAY_LEN(bad); i++) {
    assert_ask(bad[i].line, JSON, bad[i].body, 422, bad[i].answer);
    assert_non_null(strstr(reply.body, "{\"error\":\"invalid JSON: Unprocessable Entity\""));
  }
  assert_ask("GET /v1/executions", "", NULL, 400, "{\"error\":\"partition: is missing\"");
  /* WT-1: the same id in either case */
  assert_ask("PUT " AT "/priority", JSON,
             "{\"new_priority\":5,"
             "\"execution_id\":\"{fp:7}:01234567-89AB-7CDE-8F00-000000000001\"}",
             404, "execution_not_found");
  /* HD-4: whatever a client sends, it is no failure of the server's. */
  assert_ask("POST " AT "/attempt/renew", JSON,
             "{\"handle\":{\"backend\":\"Memory\",\"kind\":\"Fresh\",\"opaque\":\"AAAA\"}}", 400,
             "\"code\":\"corruption\"");
}

static void misused_routes(void **state) {
  (void)state;
  static const char *const missing[] = {"GET " AT, "GET " AT "/state", "POST " AT "/replay",
                                        "POST " AT "/revoke-lease"};
  for (size_t i = 0; i < ARRAY_LEN(missing); i++)
    assert_ask(missing[i], "", NULL, 404, "not found");
  assert_ask("DELETE " AT, "", NULL, 405, "Allow: GET, HEAD\r\n");
  assert_ask("PATCH /v1/executions", JSON, "{}", 405, "Allow: GET, HEAD, POST\r\n");
  assert_ask("GET /v1/executions/nonsense", "", NULL, 400, "execution_id");
  assert_ask("GET /v1/executions/%ff", "", NULL, 400, "not valid percent-encoded UTF-8");
  assert_ask("POST " AT "/cancel", "", "{}", 415, NULL);
  assert_ask("POST " AT "/cancel", JSON, "{", 400, "invalid JSON: Bad Request");
  assert_ask("POST " AT "/cancel", JSON, "[]", 422, "invalid JSON: Unprocessable Entity");
  assert_ask("POST " AT "/cancel", JSON "Content-Length: 65537\r\n", NULL, 413,
             "{\"error\":\"payload_too_large\",\"limit_bytes\":65536,"
             "\"route\":\"/v1/executions/{id}/cancel\"}");
}

static void scopes_of_named_routes(void **state) {
  (void)state;
  assert_ask("GET /v1/time", "", NULL, 401, NULL);
  assert_ask("GET /v1/time", AS(READER), NULL, 200, NULL);
  assert_ask("POST /v1/submit", AS(READER), "{}", 403, "submit");
  assert_ask("POST /v1/admin/prepare", AS(WORKER), NULL, 403, "admin");
  assert_ask("POST " AT "/signal", JSON, "{\"waitpoint_token\":\"k1:00\"}", 400, NULL);
  assert_ask("POST " AT "/signal", JSON, "{}", 401, NULL);
}

/* A replaced key is valid through the last millisecond of its grace period, even if that period is 0. */
static void wait_for_zero_grace_to_end(void) { usleep(5000); }

/* RT-27, RT-46; K-12 */
static void rotating(void **state) {
  (void)state;
  static const char route[] = "POST /v1/admin/rotate-waitpoint-secret";
  static const char second[] = "{\"new_kid\":\"k2\",\"new_secret_hex\":\"a1b2\"}";
  static const char third[] = "{\"new_kid\":\"k3\",\"new_secret_hex\":\"a1b3\"}";
  static const char done[] = "\r\n\r\n{\"rotated\":256,\"failed\":[],\"new_kid\":\"k2\"}";
  assert_ask(route, JSON, second, 200, done);
  assert_ask(route, JSON, second, 200, done);
  assert_ask(route, JSON, "{\"new_kid\":\"k:2\",\"new_secret_hex\":\"a1b2\"}", 400, "new_kid");
  assert_null(strstr(reply.body, "\"kind\""));
  assert_ask(route, JSON, "{\"new_kid\":\"k4\",\"new_secret_hex\":\"a1b\"}", 400,
             "new_secret_hex");
  assert_ask(route, JSON, third, 200, NULL);
  assert_ask(route, JSON, second, 409, "rotation_conflict");
  /* k2 verifies for a day more, k3 for as long as the variable says. */
  setenv("FF_WAITPOINT_HMAC_GRACE_MS", "0", 1);
  assert_ask(route, JSON, "{\"new_kid\":\"k4\",\"new_secret_hex\":\"a1b4\"}", 200, NULL);
  unsetenv("FF_WAITPOINT_HMAC_GRACE_MS");
  wait_for_zero_grace_to_end();
  assert_ask("GET /v1/admin/waitpoint-kids", "", NULL, 200, "\"kid\":\"k2\"");
  assert_null(strstr(reply.body, "\"kid\":\"k3\""));
}

/* K-12: what is left out is the usual grace, not none; M-40: the log names kid and counts. */
static void rotating_by_operation(void **state) {
  (void)state;
  static const char route[] = "POST /v1/ops/rotate_waitpoint_hmac_secret_all";
  char said[4096];
  world.log = (struct log){.out = tmpfile()};
  assert_ask(route, JSON, "{\"new_kid\":\"k2\",\"new_secret_hex\":\"5eedc0ffee02\"}", 200, NULL);
  assert_ask("GET /v1/admin/waitpoint-kids", "", NULL, 200, "\"kid\":\"k1\"");
  assert_ask(route, JSON,
             "{\"new_kid\":\"k3\",\"new_secret_hex\":\"5eedc0ffee03\",\"grace_ms\":0}", 200, NULL);
  wait_for_zero_grace_to_end();
  assert_ask(route, JSON, "{\"new_kid\":\"k1\",\"new_secret_hex\":\"5eedc0ffee04\"}", 200, NULL);
  assert_ask("GET /v1/admin/waitpoint-kids", "", NULL, 200, "\"kid\":\"k1\"");
  assert_null(strstr(reply.body, "\"kid\":\"k2\""));
  rewind(world.log.out);
  said[fread(said, 1, sizeof said - 1, world.log.out)] = '\0';
  if (!strstr(said, " new_kid=k2 rotated=256 failed=0 duration_ms=")) fail_msg("%s", said);
  if (!strstr(said, "waitpoint_hmac_rotation_failed ") ||
      !strstr(said, " new_kid=k1 rotated=0 failed=256 "))
    fail_msg("%s", said);
  assert_null(strstr(said, "5eedc0ffee"));
  fclose(world.log.out);
  world.log.out = NULL;
}

/* U-76 */
static void doctoring(void **state) {
  (void)state;
  static const char route[] = "GET /v1/admin/doctor";
  assert_ask(route, AS(READER), NULL, 200, "\"checks\"");
  assert_ask(route, AS(ADMIN), NULL, 200,
             "\r\n\r\n{\"checks\":[{\"name\":\"store\",\"status\":\"ok\","
             "\"detail\":\"responds in ");
  assert_non_null(strstr(reply.body, "{\"name\":\"durability\",\"status\":\"warn\",\"detail\":\""));
}

static void doctor_tells_who_is_let_in(void **state) {
  (void)state;
  struct server_options options = SERVER_OPTIONS_INIT;
  static const char route[] = "GET /v1/admin/doctor";
  static const char access[] = "{\"name\":\"access\",\"status\":\"warn\"";
  options.open_to_all = true;
  world_start(false, &options);
  assert_ask(route, "", NULL, 200, access);
  world_stop();
  world_start(false, &(struct server_options)SERVER_OPTIONS_INIT);
  assert_ask(route, "", NULL, 200, "\"rows\"");
  assert_null(strstr(reply.body, "\"access\""));
  world_stop();
}

/* U-74 */
static void seeding(void **state) {
  (void)state;
  static const char route[] = "POST /v1/admin/seed-waitpoint-secret";
  char body[200];
  assert_ask(route, JSON, "{\"kid\":\"k1\",\"secret_hex\":\"a1\"}", 400, "secret_hex");
  snprintf(body, sizeof body, "{\"kid\":\"k1\",\"secret_hex\":\"%064d\"}", 7);
  assert_ask(route, JSON, body, 200, "\r\n\r\n{\"Seeded\":{\"kid\":\"k1\"}}");
  snprintf(body, sizeof body, "{\"kid\":\"k1\",\"secret_hex\":\"%064d\"}", 8);
  assert_ask(route, JSON, body, 200,
             "\r\n\r\n{\"AlreadySeeded\":{\"kid\":\"k1\",\"same_secret\":false}}");
}

/* WL-8: whom the scope lets ask sees the answer, and nobody else. */
static void waitpoint_tokens_are_for_operators(void **state) {
  (void)state;
  char body[2048], handle[1200];
  assert_ask("POST /v1/executions", AS(WORKER),
             "{\"execution_id\":\"" EID "\",\"lane_id\":\"w\"}", 201, NULL);
  assert_ask("POST /v1/workers/w/claim-task", AS(WORKER),
             "{\"lane_ids\":[\"w\"],\"worker_instance_id\":\"i\",\"lease_ttl_ms\":30000}", 200,
             NULL);
  const char *at = strstr(reply.body, "{\"backend\"");
  snprintf(handle, sizeof handle, "%.*s", (int)(strchr(at, '}') - at) + 1, at);
  snprintf(body, sizeof body,
           "{\"handle\":%s,\"waitpoint_key\":\"k\",\"expires_in_ms\":60000}", handle);
  assert_ask("POST " AT "/attempt/waitpoints", AS(WORKER), body, 201, "\"waitpoint_token\":\"k1:");
  char id[40], line[300];
  assert_int_equal(
      sscanf(strstr(reply.body, "\"waitpoint_id\":"), "\"waitpoint_id\":\"%36s", id), 1);
  snprintf(line, sizeof line, "GET " AT "/waitpoints/%s/token", id);
  assert_ask(line, AS(WORKER), NULL, 403, "lacks the scope admin");
  assert_ask(line, AS(ADMIN), NULL, 200, "{\"token\":\"k1:");
  assert_ask("GET " AT "/pending-waitpoints", AS(READER), NULL, 200, "\"token_kid\":\"k1\"");
  assert_null(strstr(reply.body, "k1:"));
  snprintf(line, sizeof line, "POST " AT "/waitpoints/%s/close", id);
  assert_ask(line, AS(WORKER), "{}", 200, "\"Closed\"");
}

static int open_without_secret(void **state) {
  unsetenv("FF_WAITPOINT_HMAC_SECRET");
  return world_open(state);
}

int main(void) {
#define OPEN(name) cmocka_unit_test_setup_teardown(name, world_open, world_close)
#define GUARDED(name) cmocka_unit_test_setup_teardown(name, world_open_guarded, world_close)
  const struct CMUnitTest tests[] = {OPEN(compatible_routes),
                                     OPEN(claiming_routes),
                                     OPEN(results_are_raw),
                                     OPEN(attempt_routes),
                                     OPEN(worker_routes),
                                     OPEN(other_routes),
                                     OPEN(stream_routes),
                                     OPEN(suspending_routes),
                                     OPEN(rotating),
                                     OPEN(rotating_by_operation),
                                     cmocka_unit_test_setup_teardown(
                                         seeding, open_without_secret, world_close),
                                     OPEN(flow_routes),
                                     OPEN(budgets_and_quotas),
                                     OPEN(missing_members),
                                     OPEN(misused_routes),
                                     GUARDED(doctoring),
                                     cmocka_unit_test(doctor_tells_who_is_let_in),
                                     GUARDED(scopes_of_named_routes),
                                     GUARDED(waitpoint_tokens_are_for_operators)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
