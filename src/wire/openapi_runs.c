/*
 * /v1/runs in the OpenAPI document, by the table of runs.def.
 */
#include "base/json/json.h"
#include "op/values/values.h"
#include "wire/openapi_impl.h"
#include "wire/runs.h"

#define TEXT "{\"type\":\"string\"}"
#define COUNT "{\"type\":\"integer\",\"minimum\":0}"
#define OCTETS "{\"type\":\"string\",\"contentEncoding\":\"base64\"}"
#define REF(schema) "{\"$ref\":\"" SCHEMAS schema "\"}"
#define LIST_OF(items) "{\"type\":\"array\",\"items\":" items "}"
#define OBJECT(properties) "{\"type\":\"object\",\"properties\":{" properties "}}"
#define YES "{\"type\":\"boolean\"}"

static const char *const types[] = {
    [RUN_TEXT] = "\"type\":\"string\"",
    [RUN_PLAIN] = "\"type\":\"string\"",
    [RUN_LENGTH] = "\"type\":\"string\",\"examples\":[\"20s\"]",
    [RUN_POLICY] = "\"type\":\"object\",\"additionalProperties\":true",
    [RUN_YES] = "\"type\":\"boolean\"",
    [RUN_NAMES] = "\"type\":\"array\",\"items\":{\"type\":\"string\"}",
    [RUN_NUMBER] = "\"type\":\"integer\",\"minimum\":0,\"maximum\":9000",
    [RUN_TAGS] = "\"type\":\"object\",\"additionalProperties\":" TEXT,
    [RUN_TAG] = "\"type\":\"array\",\"items\":" TEXT,
    [RUN_WORD] = "\"type\":\"string\"",
    [RUN_SEQ] = "\"type\":\"integer\",\"minimum\":0",
    [RUN_UNTIL] = "\"type\":\"string\",\"examples\":[\"started\",\"finished\",\"1h\"]",
    [RUN_SIGNAL] =
        "\"type\":\"object\",\"additionalProperties\":false,\"required\":[\"name\"],"
        "\"properties\":{\"name\":" TEXT ",\"value\":{},\"value_types\":{},\"by\":" TEXT
        ",\"key\":" TEXT "}",
    [RUN_WHEN] = "\"type\":\"string\",\"examples\":[\"2031-05-06T09:00:00Z\"]",
    [RUN_PAGE] = "\"type\":\"integer\",\"minimum\":1,\"maximum\":1000",
    [RUN_TIME] = "\"type\":\"integer\",\"format\":\"int64\",\"minimum\":0",
    [RUN_ORDER] = "\"type\":\"string\",\"enum\":[\"newest\",\"oldest\"]",
    [RUN_TYPES] = NULL,
    [RUN_BATCH] = "\"type\":\"array\",\"maxItems\":1000,\"items\":" REF("submit_run")};

static void put_words(const struct run_member *m, struct buffer *out) {
  const struct ff_struct *args = ff_operation_find(ff_text(run_routes[m->route].op))->args;
  enum ff_word_enum words = (enum ff_word_enum)values_field(args, ff_text(m->argument))->words;
  for (int i = 0; ff_word(words, i); i++)
    buffer_printf(out, "%s\"%s\"", i ? "," : "\"enum\":[", ff_word(words, i));
  buffer_append_c(out, "],");
}

/* A field that accepts any JSON has no type. */
static void put_type(const struct run_member *m, struct buffer *out) {
  buffer_append_char(out, '{');
  if (types[m->type]) buffer_printf(out, "%s,", types[m->type]);
  if (m->type == RUN_WORD) put_words(m, out);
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
                  "\"%s of the %s\",\"schema\":" TEXT "}",
                  separator, (int)len, at + 1, run ? "ID or key" : "Name", run ? "run" : r->id);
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
  if (strcmp(r->method, "POST") != 0 || first->place == RUN_QUERY) return;
  buffer_printf(out,
                "\"requestBody\":{\"required\":%s,\"content\":{\"application/json\":{\"schema\":",
                is_required(first) || r->name == RUN_batch ? "true" : "false");
  if (first->place == RUN_ALL) put_type(first, out);
  else buffer_printf(out, "{\"$ref\":\"" SCHEMAS "%s_run\"}", r->id);
  buffer_append_c(out, "}}},");
}

static void put_response(const struct run_route *r, struct buffer *out) {
  static const char *const special[RUNS][2] = {
      [RUN_steps] = {"The steps of the run", "run_steps"},
      [RUN_history] = {"The run and a page of its steps", "worker_run"},
      [RUN_histories] = {"A page of runs with their steps", "run_histories"},
      [RUN_schedule] = {"The schedule was stored", "run_scheduled"},
      [RUN_unschedule] = {"Whether the schedule existed", "run_unscheduled"},
      [RUN_erase] = {"The number of runs that were erased", "run_erased"},
      [RUN_list] = {"A page of runs", "run_list"},
      [RUN_request] = {"The status of the request, and its reply", "run_reply"},
      [RUN_values] = {"The exposed values", "run_values"},
      [RUN_value] = {"The exposed value", "run_value"},
      [RUN_attempts] = {"The earlier attempts of the step", "run_step_attempts"},
      [RUN_retry] = {"The run, or with dry_run the plan", "run_or_plan"},
      [RUN_counts] = {"The number of runs with each status", "run_counts"},
      [RUN_approvals] = {"The approvals", "run_approvals"},
      [RUN_batch] = {"A run or an error for each submission", "run_batch"}};
  const char *const *response = special[r->name];
  buffer_printf(out,
                "\"responses\":{\"200\":{\"description\":\"%s\",\"content\":{"
                "\"application/json\":{\"schema\":{\"$ref\":\"" SCHEMAS "%s\"}}}}," FAILS "}",
                response[0] ? response[0] : "The run", response[0] ? response[1] : "run");
}

/* The route's operationId is its id followed by this suffix. */
static const char *id_suffix(const struct run_route *r) {
  return strstr(r->path, "{run}") || r->name == RUN_submit ? "_run" : "_runs";
}

bool openapi_runs_use_id(const char *id) {
  for (const struct run_route *r = run_routes; r < run_routes + RUNS; r++) {
    size_t length = strlen(r->id);
    if (strncmp(id, r->id, length) == 0 && strcmp(id + length, id_suffix(r)) == 0) return true;
  }
  return false;
}

/* Routes with the same path are adjacent in the table. */
void openapi_runs(struct wanted *w, struct buffer *out) {
  (void)w;
  for (size_t i = 0; i < RUNS; i++) {
    const struct run_route *r = &run_routes[i];
    bool first = !i || strcmp(r[-1].path, r->path) != 0;
    bool last = i + 1 == RUNS || strcmp(r[1].path, r->path) != 0;
    const char *method = strcmp(r->method, "GET") == 0 ? "get" : "post";
    buffer_append_char(out, ',');
    if (first) buffer_printf(out, "\"%s\":{", r->path);
    buffer_printf(out, "\"%s\":{\"operationId\":\"%s%s\",\"summary\":",
                  r->name == RUN_erase ? "delete" : method, r->id, id_suffix(r));
    json_write_text(out, ff_text(r->about));
    buffer_append_c(out, ",\"tags\":[\"runs\"],");
    put_parameters(r, out);
    put_body(r, out);
    put_response(r, out);
    buffer_append_c(out, last ? "}}" : "}");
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
    if (m->place != RUN_BODY || !m->about) continue;
    struct ff_str name = run_member_name(m);
    buffer_printf(out, "%s\"" TEXT_FMT "\":", separator, TEXT_ARG(name));
    put_type(m, out);
    separator = ",";
  }
  buffer_append_c(out, "}}");
}

// clang-format off: the line breaks follow the JSON
static void put_details(struct wanted *w, struct buffer *out) {
  buffer_append_c(out, ",\"status\":");
  openapi_word(w, FF_WORD_run_status, out);
  buffer_append_c(
      out, ",\"created\":" YES ",\"deleted\":" YES ",\"early_answer\":" YES ",\"key\":" TEXT
           ",\"outcome\":" TEXT
           ",\"tags\":{\"type\":\"object\",\"additionalProperties\":" TEXT "},\"attempt\":" COUNT
           ",\"parent\":" TEXT ",\"definition\":" TEXT ",\"trace\":" TEXT
           ",\"progress\":{\"type\":\"object\",\"properties\":{\"percent\":" COUNT
           ",\"message\":" TEXT "}},\"approvals\":" LIST_OF(REF("run_approval"))
           ",\"created_at\":" COUNT ",\"started_at\":" COUNT ",\"finished_at\":" COUNT
           ",\"resumes_at\":" COUNT ",\"retrying_since\":" COUNT ",\"error\":" REF("run_error"));
  buffer_append_c(
      out, ",\"cause\":" REF("run_error") ",\"step\":" REF("run_current_step")
      ",\"max_attempts\":" COUNT ",\"throttled_by\":" TEXT ",\"child_count\":" COUNT
      ",\"finished_child_count\":" COUNT
      ",\"dismissed\":" TEXT ",\"dismiss_reason\":" TEXT
      ",\"expires_at\":" COUNT ",\"warnings\":" LIST_OF(REF("run_warning"))
      ",\"flow\":" TEXT ",\"priority\":" COUNT ",\"retained_until\":" COUNT ",\"share\":" TEXT
      ",\"subject\":" TEXT ",\"event\":" TEXT ",\"paused\":{\"type\":\"boolean\"}"
      ",\"paused_at\":" COUNT
      ",\"worker\":" TEXT ",\"limits\":" LIST_OF(TEXT) ",\"derived_limits\":" LIST_OF(TEXT)
      ",\"ancestors\":" LIST_OF(OBJECT(
          "\"id\":" TEXT ",\"task\":" TEXT ",\"key\":" TEXT)));
}

static void put_operating(struct buffer *out) {
  buffer_append_c(
      out, ",\"run_counts\":" OBJECT("\"counts\":{\"type\":\"object\",\"additionalProperties\":"
                                     COUNT "},\"more\":" LIST_OF(TEXT))
      ",\"run_current_step\":" OBJECT(
          "\"name\":" TEXT ",\"key\":" TEXT ",\"attempts\":" COUNT ",\"max_attempts\":" COUNT)
      ",\"run_warning\":" OBJECT(
          "\"code\":" TEXT ",\"run\":" TEXT ",\"step\":" TEXT ",\"key\":" TEXT
          ",\"message\":" TEXT ",\"remedy\":" TEXT)
      ",\"run_planned_step\":" OBJECT(
          "\"name\":" TEXT ",\"key\":" TEXT ",\"status\":" TEXT ",\"count\":" COUNT)
      ",\"run_plan\":" OBJECT(
          "\"kept\":" COUNT ",\"repeated\":" COUNT ",\"from_step\":" TEXT ",\"from_key\":" TEXT
          ",\"outcome\":" TEXT ",\"reason\":" TEXT ",\"message\":" TEXT ",\"failed_steps\":" YES
          ",\"fresh\":" YES ",\"alternative_step\":" TEXT ",\"alternative_key\":" TEXT
          ",\"warnings\":" LIST_OF(REF("run_warning"))
          ",\"more\":" YES ",\"replaced\":" YES ",\"uncertain\":" YES ",\"runs\":" LIST_OF(OBJECT(
              "\"id\":" TEXT ",\"task\":" TEXT ",\"key\":" TEXT ",\"parent\":" TEXT
              ",\"action\":" TEXT ",\"reason\":" TEXT ",\"kept\":" COUNT ",\"repeated\":" COUNT
              ",\"kept_steps\":" LIST_OF(REF("run_planned_step"))
              ",\"repeated_steps\":" LIST_OF(REF("run_planned_step")))))
      ",\"run_or_plan\":{\"anyOf\":[" REF("run") "," REF("run_plan") "]}");
  buffer_append_c(
      out, ",\"run_step_attempts\":" OBJECT("\"input\":{},\"attempts\":" LIST_OF(OBJECT(
          "\"attempt\":" COUNT ",\"status\":" TEXT ",\"started_at\":" COUNT
          ",\"finished_at\":" COUNT ",\"error\":" REF("run_error") ",\"result\":{}"
          ",\"result_types\":{},\"result_discarded\":{\"type\":\"boolean\"}"
          ",\"result_base64\":" OCTETS ",\"result_size\":" COUNT ",\"superseded\":" YES)))
      ",\"run_approvals\":" OBJECT("\"more\":" YES ",\"next\":" TEXT
                                   ",\"approvals\":" LIST_OF(OBJECT(
          "\"run\":" TEXT ",\"task\":" TEXT ",\"run_key\":" TEXT ",\"name\":" TEXT ",\"key\":" TEXT
          ",\"question\":" TEXT ",\"asked_at\":" COUNT ",\"due_at\":" COUNT ",\"answer\":" TEXT
          ",\"actor\":" TEXT ",\"approvers\":" LIST_OF(TEXT)
          ",\"by\":" TEXT ",\"comment\":" TEXT ",\"answered_at\":" COUNT))));
}

static void put_messages(struct buffer *out) {
  buffer_append_c(
      out, ",\"run_value\":" OBJECT(
          "\"name\":" TEXT ",\"value\":{},\"value_types\":{},\"updated_at\":" COUNT
          ",\"finished\":" YES)
      ",\"run_values\":" OBJECT("\"values\":" LIST_OF(REF("run_value")) ",\"finished\":" YES)
      ",\"run_reply\":" OBJECT(
          "\"key\":" TEXT ",\"value\":{},\"value_types\":{},\"reason\":" TEXT
          ",\"status\":{\"type\":\"string\","
          "\"enum\":[\"replied\",\"rejected\",\"unanswered\",\"pending\"]}"));
}

static void put_parts(struct buffer *out) {
  buffer_append_c(
      out, ",\"run_histories\":" OBJECT("\"runs\":" LIST_OF(REF("worker_run")) ",\"next\":" TEXT)
           ",\"run_scheduled\":" OBJECT("\"created\":" YES ",\"next_at\":" COUNT)
           ",\"run_erased\":" OBJECT("\"erased\":" COUNT)
           ",\"run_unscheduled\":" OBJECT("\"deleted\":" YES));
  buffer_append_c(
      out, ",\"run_error\":{\"type\":\"object\",\"properties\":{\"type\":" TEXT ",\"message\":" TEXT
           ",\"original\":{\"type\":\"object\",\"properties\":{\"type\":" TEXT
           ",\"message\":" TEXT "}}"
           ",\"details\":{}}},\"run_approval\":{\"type\":\"object\",\"properties\":{\"name\":" TEXT
           ",\"key\":" TEXT ",\"question\":" TEXT ",\"asked_at\":" COUNT ",\"due_at\":" COUNT
           "},\"required\":[\"name\",\"question\"]}"
           ",\"run_list\":{\"type\":\"object\",\"properties\":{\"runs\":" LIST_OF(REF("run"))
           ",\"next\":" TEXT ",\"searched\":" TEXT ",\"search_behind_ms\":" COUNT
           "},\"required\":[\"runs\"]}"
           ",\"run_rejection\":{\"type\":\"object\",\"properties\":{\"error\":" REF("error")
           "},\"required\":[\"error\"]}"
           ",\"run_batch\":{\"type\":\"object\",\"properties\":{\"runs\":"
           LIST_OF("{\"anyOf\":[" REF("run") "," REF("run_rejection") "]}")
           "},\"required\":[\"runs\"]}");
}

void openapi_runs_schemas(struct wanted *w, struct buffer *out) {
  for (size_t i = 0; i < RUNS; i++) {
    size_t at = 0;
    const struct run_member *first = run_member_next(&run_routes[i], &at);
    if (first->place == RUN_BODY) put_request(&run_routes[i], out);
  }
  put_parts(out);
  put_messages(out);
  put_operating(out);
  buffer_append_c(out, ",\"run\":{\"type\":\"object\",\"properties\":{\"id\":" TEXT ",\"state\":");
  openapi_word(w, FF_WORD_public_state, out);
  put_details(w, out);
  buffer_append_c(out, ",\"task\":" TEXT ",\"queue\":" TEXT);
  buffer_append_c(out, ",\"unread_signals\":{\"type\":\"object\",\"properties\":{\"name\":" TEXT
                       ",\"count\":{\"type\":\"integer\"}}}");
  buffer_append_c(out, ",\"kind\":" TEXT ",\"input\":{},\"input_types\":{}"
                       ",\"text\":" TEXT ",\"input_base64\":" OCTETS
                       ",\"result\":{},\"result_types\":{}"
                       ",\"result_base64\":" OCTETS ",\"reason\":" TEXT
                       ",\"why\":" TEXT "},\"required\":[\"id\",\"state\"]}"
                       ",\"run_step\":{\"type\":\"object\",\"properties\":{\"name\":" TEXT
                       ",\"key\":" TEXT ",\"state\":");
  openapi_word(w, FF_WORD_step_state, out);
  buffer_append_c(out, ",\"result\":{},\"result_types\":{}"
                       ",\"result_base64\":" OCTETS ",\"result_size\":" COUNT
                       ",\"reason\":" TEXT ",\"tries\":" COUNT ",\"signal\":" TEXT
                       ",\"event\":" TEXT ",\"subject\":" TEXT
                       ",\"question\":" TEXT ",\"by\":" TEXT ",\"child\":" TEXT
                       ",\"comment\":" TEXT ",\"actor\":" TEXT ",\"approvers\":" LIST_OF(TEXT)
                       ",\"kind\":" TEXT ",\"status\":" TEXT ",\"attempts\":" COUNT
                       ",\"seq\":" COUNT ",\"error\":" REF("run_error") ",\"started_at\":" COUNT
                       ",\"finished_at\":" COUNT ",\"due_at\":" COUNT
                       ",\"undo\":" TEXT ",\"unused\":{\"type\":\"boolean\"}"
                       "},\"required\":[\"name\",\"state\"]}"
                       ",\"run_steps\":{\"type\":\"object\",\"properties\":{\"steps\":{\"type\":"
                       "\"array\",\"items\":{\"$ref\":\"" SCHEMAS "run_step\"}},\"more\":{\"type\":"
                       "\"boolean\"}},\"required\":[\"steps\"]}");
}
// clang-format on
