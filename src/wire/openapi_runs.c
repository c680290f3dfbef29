/*
 * /v1/runs in the OpenAPI document, by the table of runs.def. Every route but the one of steps answers a `run`.
 */
#include "base/json.h"
#include "wire/openapi_impl.h"
#include "wire/runs.h"

#define TEXT "{\"type\":\"string\"}"
#define COUNT "{\"type\":\"integer\",\"minimum\":0}"
#define OCTETS "{\"type\":\"string\",\"contentEncoding\":\"base64\"}"

static const char *const types[] = {
    [RUN_TEXT] = "\"type\":\"string\"",
    [RUN_PLAIN] = "\"type\":\"string\"",
    [RUN_LENGTH] = "\"type\":\"string\",\"examples\":[\"20s\"]",
    [RUN_POLICY] = "\"type\":\"object\",\"additionalProperties\":true",
    [RUN_YES] = "\"type\":\"boolean\"",
    [RUN_NAMES] = "\"type\":\"array\",\"items\":{\"type\":\"string\"}",
    [RUN_NUMBER] = "\"type\":\"integer\",\"minimum\":0,\"maximum\":9000"};

/* Any JSON has no type. */
static void put_type(const struct run_member *m, struct buffer *out) {
  buffer_append_char(out, '{');
  if (types[m->type]) buffer_printf(out, "%s,", types[m->type]);
  buffer_append_c(out, "\"description\":");
  json_write_text(out, ff_text(m->about));
  buffer_append_char(out, '}');
}

static bool is_required(const struct run_member *m) { return m->name[strlen(m->name) - 1] == '!'; }

/* ---- requests ---- */

static void put_parameters(const struct run_route *r, struct buffer *out) {
  const struct run_member *m;
  const char *separator = "";
  buffer_append_c(out, "\"parameters\":[");
  for (const char *at = strchr(r->path, '{'); at; at = strchr(at + 1, '{')) {
    size_t len = strcspn(at + 1, "}");
    bool run = strncmp(at + 1, "run}", 4) == 0;
    buffer_printf(out,
                  "%s{\"name\":\"%.*s\",\"in\":\"path\",\"required\":true,\"description\":"
                  "\"%s\",\"schema\":" TEXT "}",
                  separator, (int)len, at + 1, run ? "ID or key of the run" : "Name of the signal");
    separator = ",";
  }
  for (size_t at = 0; (m = run_member_next(r, &at));) {
    if (m->place != RUN_QUERY) continue;
    buffer_printf(out, "%s{\"name\":\"" TEXT_FMT "\",\"in\":\"query\",\"schema\":", separator,
                  TEXT_ARG(run_member_name(m)));
    put_type(m, out);
    buffer_append_char(out, '}');
    separator = ",";
  }
  buffer_append_c(out, "],");
}

static void put_body(const struct run_route *r, struct buffer *out) {
  size_t at = 0;
  const struct run_member *first = run_member_next(r, &at);
  if (strcmp(r->method, "POST") != 0) return;
  buffer_printf(out,
                "\"requestBody\":{\"required\":%s,\"content\":{\"application/json\":{\"schema\":",
                is_required(first) ? "true" : "false");
  if (first->place == RUN_ALL) put_type(first, out);
  else buffer_printf(out, "{\"$ref\":\"" SCHEMAS "%s_run\"}", r->id);
  buffer_append_c(out, "}}},");
}

void openapi_runs(struct wanted *w, struct buffer *out) {
  (void)w;
  for (size_t i = 0; i < RUNS; i++) {
    const struct run_route *r = &run_routes[i];
    bool get = strcmp(r->method, "GET") == 0;
    buffer_printf(out, ",\"%s\":{\"%s\":{\"operationId\":\"%s_run\",\"summary\":", r->path,
                  get ? "get" : "post", r->id);
    json_write_text(out, ff_text(r->about));
    buffer_append_c(out, ",\"tags\":[\"runs\"],");
    put_parameters(r, out);
    put_body(r, out);
    buffer_printf(out,
                  "\"responses\":{\"200\":{\"description\":\"%s\",\"content\":{"
                  "\"application/json\":{\"schema\":{\"$ref\":\"" SCHEMAS "%s\"}}}}," FAILS
                  "}}}",
                  r->name == RUN_steps ? "The steps of the run" : "The run",
                  r->name == RUN_steps ? "run_steps" : "run");
  }
}

/* ---- schemas ---- */

/* `task` is not listed as required, because its alias `kind` satisfies the requirement too. */
static void put_request(const struct run_route *r, struct buffer *out) {
  const struct run_member *m;
  const char *separator = "";
  buffer_printf(out,
                ",\"%s_run\":{\"type\":\"object\",\"additionalProperties\":false,\"properties\":{",
                r->id);
  for (size_t at = 0; (m = run_member_next(r, &at));) {
    if (m->place != RUN_BODY) continue;
    struct ff_str name = run_member_name(m);
    buffer_printf(out, "%s\"" TEXT_FMT "\":", separator, TEXT_ARG(name));
    put_type(m, out);
    separator = ",";
  }
  buffer_append_c(out, "}}");
}

void openapi_runs_schemas(struct wanted *w, struct buffer *out) {
  for (size_t i = 0; i < RUNS; i++) {
    size_t at = 0;
    const struct run_member *first = run_member_next(&run_routes[i], &at);
    if (first->place == RUN_BODY) put_request(&run_routes[i], out);
  }
  buffer_append_c(out, ",\"run\":{\"type\":\"object\",\"properties\":{\"id\":" TEXT ",\"state\":");
  openapi_word(w, FF_WORD_public_state, out);
  buffer_append_c(out, ",\"task\":" TEXT ",\"queue\":" TEXT);
  buffer_append_c(out, ",\"kind\":" TEXT ",\"input\":{},\"text\":" TEXT ",\"input_base64\":" OCTETS
                       ",\"result\":{},\"result_base64\":" OCTETS ",\"reason\":" TEXT
                       ",\"why\":" TEXT "},\"required\":[\"id\",\"state\"]}"
                       ",\"run_step\":{\"type\":\"object\",\"properties\":{\"name\":" TEXT
                       ",\"key\":" TEXT ",\"state\":");
  openapi_word(w, FF_WORD_step_state, out);
  buffer_append_c(out, ",\"result\":{},\"result_base64\":" OCTETS ",\"result_size\":" COUNT
                       ",\"reason\":" TEXT ",\"tries\":" COUNT ",\"signal\":" TEXT
                       ",\"question\":" TEXT ",\"by\":" TEXT ",\"child\":" TEXT
                       ",\"unused\":{\"type\":\"boolean\"}"
                       "},\"required\":[\"name\",\"state\"]}"
                       ",\"run_steps\":{\"type\":\"object\",\"properties\":{\"steps\":{\"type\":"
                       "\"array\",\"items\":{\"$ref\":\"" SCHEMAS "run_step\"}},\"more\":{\"type\":"
                       "\"boolean\"}},\"required\":[\"steps\"]}");
}
