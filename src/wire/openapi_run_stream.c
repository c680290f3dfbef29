/*
 * The stream and the tokens of a run in the OpenAPI document (server/run_stream.c).
 */
#include "wire/openapi_impl.h"

#define PARAMETER(name, place, type, about)                                \
  "{\"name\":\"" name "\",\"in\":\"" place "\",\"description\":\"" about \
  "\",\"schema\":{\"type\":\"" type "\"}}"
#define RUN_PARAMETERS                                                                      \
  "{\"name\":\"run\",\"in\":\"path\",\"required\":true,\"description\":\"ID or key of the " \
  "run\",\"schema\":{\"type\":\"string\"}}," PARAMETER("task", "query", "string",           \
                                                       "Selects among runs with the same key.")

void openapi_run_stream(struct buffer *out) {
  buffer_append_c(
      out, ",\"/v1/runs/{run}/stream\":{\"get\":{\"operationId\":\"stream_run\",\"summary\":"
           "\"Follow the stream of a run as server-sent events\",\"tags\":[\"streams\"],"
           "\"parameters\":[" RUN_PARAMETERS
           "," PARAMETER("after", "query", "string", "Start after this ID or ID-DIGEST.")
           "," PARAMETER("Last-Event-ID", "header", "string", "Takes precedence over `after`.")
           "," PARAMETER("verify", "query", "boolean", "Send each `id` line as ID-DIGEST.")
           "," PARAMETER("token", "query", "string", "A run token, instead of the bearer token.")
           "],\"responses\":{\"200\":{\"description\":\"Events with the data {id, step, key, "
           "value, reset, discard_from}, followed by `end` with the data {status, truncated}\","
           "\"content\":{\"text/event-stream\":{\"schema\":{\"type\":\"string\"}}}}," FAILS "}}}");
  buffer_append_c(
      out,
      ",\"/v1/runs/{run}/token\":{\"post\":{\"operationId\":\"token_run\",\"summary\":"
      "\"Create a token that can read the stream and the status of one run\","
      "\"tags\":[\"streams\"],\"parameters\":[" RUN_PARAMETERS
      "],\"requestBody\":{"
      "\"required\":false,\"content\":{\"application/json\":{\"schema\":{\"type\":\"object\","
      "\"additionalProperties\":false,\"properties\":{\"progress\":{\"type\":\"boolean\","
      "\"description\":\"Whether the token can also read the run's progress.\"},"
      "\"ttl\":{\"type\":\"string\","
      "\"description\":\"How long the token is valid. The default is `1h`, and the maximum "
      "`30d`.\"}}}}}},\"responses\":{\"200\":{\"description\":\"The token\",\"content\":{"
      "\"application/json\":{\"schema\":{\"type\":\"object\",\"properties\":{\"token\":{"
      "\"type\":\"string\"},\"expires_at\":{\"type\":\"integer\"}},\"required\":[\"token\","
      "\"expires_at\"]}}}}," FAILS "}}}");
}
