/*
 * Traces (M-43): reading traceparent, the one of a thread and how it travels with remote calls and through
 * layers, the spans that a server makes of requests, who samples, and a queue that nobody empties.
 */
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/metrics.h"
#include "daemon/export.h"
#include "test/lib/server_world.h"

#define TRACE "0af7651916cd43dd8448eb211c80319c"
#define SPAN "b7ad6b7169203331"
#define PARENT "00-" TRACE "-" SPAN "-01"

static struct ff_error error;

/* ---- traceparent ---- */

static void vectors(void **state) {
  (void)state;
  static const char *const none[] = {
      "",
      "00",
      "00-" TRACE "-" SPAN,                   /* no flags */
      "00-" TRACE "-" SPAN "-1",              /* one digit */
      "00-" TRACE "-" SPAN "-01 ",            /* more */
      "00-" TRACE "-" SPAN "-01-x",           /* a later version may */
      "01-" TRACE "-" SPAN "-01",             /* a later version */
      "ff-" TRACE "-" SPAN "-01",             /* forbidden */
      "0--" TRACE "-" SPAN "-01",
      "00_" TRACE "-" SPAN "-01",
      "00-" TRACE "_" SPAN "-01",
      "00-" TRACE "-" SPAN "_01",
      "00-0AF7651916CD43DD8448EB211C80319C-" SPAN "-01",
      "00-" TRACE "-B7AD6B7169203331-01",
      "00-" TRACE "-" SPAN "-0A",
      "00-0af7651916cd43dd8448eb211c80319g-" SPAN "-01",
      "00-" TRACE "- 7ad6b7169203331-01",
      "00-" TRACE "-" SPAN "-0x",
      "00-00000000000000000000000000000000-" SPAN "-01",
      "00-" TRACE "-0000000000000000-01",
      PARENT "," PARENT};
  struct trace_context t;
  for (size_t i = 0; i < ARRAY_LEN(none); i++)
    if (traceparent_parse(ff_text(none[i]), &t)) fail_msg("`%s` is one", none[i]);
  assert_false(traceparent_parse((struct ff_str){NULL, 0}, &t));
  assert_true(traceparent_parse(TEXT_LIT(PARENT), &t));
  assert_true(t.trace_high == 0x0af7651916cd43ddu && t.trace_low == 0x8448eb211c80319cu);
  assert_true(t.span == 0xb7ad6b7169203331u && t.sampled);
  assert_true(traceparent_parse(TEXT_LIT("00-" TRACE "-" SPAN "-fe"), &t) && !t.sampled);
  assert_true(traceparent_parse(TEXT_LIT("00-" TRACE "-" SPAN "-ff"), &t) && t.sampled);
  assert_true(traceparent_parse(
      TEXT_LIT("00-00000000000000000000000000000001-0000000000000001-00"), &t));
}

static void *have_none(void *user) {
  (void)user;
  return (void *)(uintptr_t)*ff_trace_get();
}

static void of_a_thread(void **state) {
  (void)state;
  pthread_t thread;
  void *had;
  assert_string_equal(ff_trace_get(), "");
  assert_int_equal(ff_trace_set(PARENT, &error), FF_OK);
  assert_string_equal(ff_trace_get(), PARENT);
  assert_int_equal(pthread_create(&thread, NULL, have_none, NULL), 0);
  assert_int_equal(pthread_join(thread, &had), 0);
  assert_null(had);
  assert_int_equal(ff_trace_set("00-" TRACE, &error), FF_VALIDATION);
  assert_int_equal(error.code, FF_CODE_invalid_input);
  assert_string_equal(error.field, "traceparent");
  assert_string_equal(ff_trace_get(), "");
  assert_int_equal(ff_trace_set(PARENT, NULL), FF_OK);
  assert_int_equal(ff_trace_set("", NULL), FF_OK);
  assert_string_equal(ff_trace_get(), "");
}

/* ---- who samples ---- */

static void samplers(void **state) {
  (void)state;
  const struct trace_context in = {1, 2, 3, true}, out = {1, 2, 3, false};
  const struct sampler always = {false, SAMPLE_ALL}, never = {false, 0};
  const struct sampler half = {false, SAMPLE_ALL / 2};
  const struct sampler follows = {true, 0}, leads = {true, SAMPLE_ALL};
  assert_true(sampler_takes(&always, &out, UINT64_MAX) && sampler_takes(&always, NULL, 0));
  assert_false(sampler_takes(&never, &in, 0));
  assert_true(sampler_takes(&half, &out, UINT64_MAX / 2 - 1));
  assert_false(sampler_takes(&half, &in, UINT64_MAX / 2 + 1));
  assert_true(sampler_takes(&follows, &in, 9) && !sampler_takes(&follows, NULL, 0));
  assert_true(sampler_takes(&leads, NULL, UINT64_MAX) && !sampler_takes(&leads, &out, 0));
}

/* ---- a server with spans, which the tests take themselves ---- */

static struct spans spans;

static int open_traced(void **state) {
  struct server_options options = SERVER_OPTIONS_INIT;
  (void)state;
  spans_init(&spans, (struct sampler){true, SAMPLE_ALL});
  options.spans = &spans;
  world_start(true, &options);
  return 0;
}

static int close_traced(void **state) {
  (void)state;
  world_stop();
  spans_fini(&spans);
  return 0;
}

/* What is there; the answers must have come. */
static size_t taken(struct span *out, size_t max) {
  pthread_mutex_lock(&spans.lock);
  size_t count = spans.count;
  assert_true(count <= max);
  memcpy(out, spans.items, count * sizeof *out);
  spans.count = 0;
  pthread_mutex_unlock(&spans.lock);
  return count;
}

/* A request and the one call in it, below the parent of these tests or by themselves. */
static void assert_pair(const struct span *s, bool below, const char *op, const char *path,
                        int status, enum ff_code code) {
  const struct span *call = &s[0], *request = &s[1];
  assert_string_equal(call->op, op);
  assert_null(request->op);
  assert_string_equal(request->path, path);
  assert_int_equal(request->status, status);
  assert_int_equal(call->code, code);
  assert_int_equal(request->code, code);
  assert_true(call->parent == request->id && call->id && call->id != request->id);
  assert_true(call->trace_high == request->trace_high && call->trace_low == request->trace_low);
  assert_int_equal(request->trace_high == 0x0af7651916cd43ddu, below);
  assert_true(request->parent == (below ? 0xb7ad6b7169203331u : 0));
  assert_true(request->from_us <= call->from_us && call->from_us <= call->to_us &&
              call->to_us <= request->to_us);
}

#define SUBMIT "{\"lane_id\":\"a\",\"execution_kind\":\"k\"}"
#define OPS "/v1/ops/{operation}"

static void requests(void **state) {
  (void)state;
  struct span s[8];
  assert_ask("POST /v1/ops/submit", AS(TOKEN) "Traceparent: " PARENT "\r\n", SUBMIT, 200, NULL);
  assert_int_equal(taken(s, 8), 2);
  assert_pair(s, true, "submit", OPS, 200, FF_CODE_none);
  assert_string_equal(s[1].method, "POST");
  assert_ask("POST /v1/ops/submit", AS(TOKEN), SUBMIT, 200, NULL);
  assert_int_equal(taken(s, 8), 2);
  assert_pair(s, false, "submit", OPS, 200, FF_CODE_none);
  assert_ask("POST /v1/executions/" EID "/replay", AS(TOKEN) "traceparent: " PARENT "\r\n", "{}",
             404, NULL);
  assert_int_equal(taken(s, 8), 2);
  assert_pair(s, true, "replay_execution", "/v1/executions/{id}/replay", 404,
              FF_CODE_execution_not_found);
  /* refused at the door: no call */
  assert_ask("POST /v1/ops/submit", "traceparent: " PARENT "\r\n" JSON, SUBMIT, 401, NULL);
  assert_ask("BREW /pot", AS(TOKEN), NULL, 404, NULL);
  assert_int_equal(taken(s, 8), 2);
  assert_int_equal(s[0].status, 401);
  assert_true(!s[1].path && strcmp(s[1].method, "OTHER") == 0);
}

/* Never an error: a trace of its own begins. What a caller does not record is not recorded here. */
static void headers(void **state) {
  (void)state;
  struct span s[8];
  static const char *const none[] = {"traceparent: \r\n",
                                     "traceparent: 01-" TRACE "-" SPAN "-01\r\n",
                                     "traceparent: " PARENT "\r\ntraceparent: " PARENT "\r\n"};
  for (size_t i = 0; i < ARRAY_LEN(none); i++) {
    char lines[400];
    snprintf(lines, sizeof lines, "%s%s", AS(TOKEN), none[i]);
    assert_ask("POST /v1/ops/server_time_ms", lines, "{}", 200, NULL);
    assert_int_equal(taken(s, 8), 2);
    assert_pair(s, false, "server_time_ms", OPS, 200, FF_CODE_none);
  }
  assert_ask("POST /v1/ops/submit", AS(TOKEN) "traceparent: 00-" TRACE "-" SPAN "-00\r\n", SUBMIT,
             200, NULL);
  assert_ask("GET /healthz", "traceparent: " PARENT "\r\n", NULL, 200, NULL);
  assert_ask("GET /readyz", "traceparent: " PARENT "\r\n", NULL, 200, NULL);
  assert_ask("GET /metrics", AS(TOKEN) "traceparent: " PARENT "\r\n", NULL, 200, NULL);
  assert_int_equal(taken(s, 8), 0);
}

/* Its first call, with the head; nothing while it goes on. */
static void a_stream(void **state) {
  (void)state;
  struct span s[8];
  struct wire_reply *head = heap_alloc(sizeof *head);
  static const char get[] = "GET /v1/events/completions?cursor=start HTTP/1.1\r\n"
                            "Host: localhost\r\nAuthorization: Bearer " TOKEN "\r\n"
                            "traceparent: " PARENT "\r\n\r\n";
  int fd = wire_connect(world.port);
  wire_send(fd, get, sizeof get - 1);
  wire_read_head(fd, head);
  assert_int_equal(head->status, 200);
  wire_close(fd);
  free(head);
  assert_int_equal(taken(s, 8), 2);
  assert_pair(s, true, "subscribe_completion", "/v1/events/completions", 200, FF_CODE_none);
}

/* ---- remote calls ---- */

static void answered(void *user, enum ff_rc rc, void *result, const struct ff_error *e) {
  (void)result;
  (void)e;
  atomic_store((atomic_int *)user, rc == FF_OK && !*ff_trace_get() ? 1 : -1);
}

static struct ff_engine *open_remote(void) {
  char url[64];
  struct ff_engine *remote;
  struct ff_open_options options = FF_OPEN_OPTIONS_INIT;
  options.api_token = TOKEN;
  snprintf(url, sizeof url, "http://127.0.0.1:%u", world.port);
  assert_int_equal(ff_open(url, &options, &remote, &error), FF_OK);
  return remote;
}

static void remote_calls(void **state) {
  (void)state;
  struct span s[8];
  struct ff_engine *remote = open_remote();
  struct ff_submit_args submit = FF_ARGS(submit);
  atomic_int done = 0;
  submit.lane_id = ff_text("a");
  (void)taken(s, 8);
  assert_int_equal(ff_submit(remote, &submit, NULL, &error), FF_OK);
  assert_int_equal(taken(s, 8), 2);
  assert_pair(s, false, "submit", OPS, 200, FF_CODE_none);
  assert_int_equal(ff_trace_set(PARENT, NULL), FF_OK);
  assert_int_equal(ff_submit(remote, &submit, NULL, &error), FF_OK);
  assert_int_equal(taken(s, 8), 2);
  assert_pair(s, true, "submit", OPS, 200, FF_CODE_none);
  /* what the caller had when it called */
  assert_int_equal(ff_call_async(remote, ff_operation_find(ff_text("submit")), &submit, answered,
                                 &done, &error),
                   FF_OK);
  assert_int_equal(ff_trace_set(NULL, NULL), FF_OK);
  while (!done) usleep(1000);
  assert_int_equal(done, 1);
  assert_int_equal(taken(s, 8), 2);
  assert_pair(s, true, "submit", OPS, 200, FF_CODE_none);
  ff_close(remote);
}

/* ---- a program with spans of its own makes them in a layer ---- */

#define OWN_SPAN "00000000000000aa"

static bool begin_span(void *user, struct ff_layer_call *call, struct ff_error *why) {
  (void)call;
  assert_string_equal(ff_trace_get(), PARENT);
  ++*(int *)user;
  return ff_trace_set("00-" TRACE "-" OWN_SPAN "-01", why) == FF_OK;
}

static void spans_of_a_layer(void **state) {
  (void)state;
  int begun = 0;
  struct span s[8];
  struct ff_engine *remote = open_remote(), *traced;
  struct ff_layer tracer = {.before = begin_span, .user = &begun};
  struct ff_submit_args submit = FF_ARGS(submit);
  atomic_int done = 0;
  submit.lane_id = ff_text("a");
  assert_int_equal(ff_engine_with_layers(remote, &tracer, 1, &traced, &error), FF_OK);
  assert_int_equal(ff_trace_set(PARENT, NULL), FF_OK);
  (void)taken(s, 8);
  assert_int_equal(ff_submit(traced, &submit, NULL, &error), FF_OK);
  assert_string_equal(ff_trace_get(), PARENT); /* the layer's was for that call */
  assert_int_equal(ff_call_async(traced, ff_operation_find(ff_text("submit")), &submit, answered,
                                 &done, &error),
                   FF_OK);
  assert_string_equal(ff_trace_get(), PARENT);
  while (!done) usleep(1000);
  assert_int_equal(begun, 2);
  assert_int_equal(taken(s, 8), 4);
  for (int i = 1; i < 4; i += 2) /* the requests */
    assert_true(s[i].parent == 0xaa && s[i].trace_high == 0x0af7651916cd43ddu);
  assert_int_equal(ff_trace_set(NULL, NULL), FF_OK);
  ff_close(traced);
  ff_close(remote);
}

/* ---- handlers ---- */

static int handle(struct ff_job *job, void *user) {
  atomic_int *clean = user;
  (void)job;
  if (!*ff_trace_get()) ++*clean;
  return ff_trace_set(PARENT, NULL);
}

static void *run_worker(void *runtime) {
  return (void *)(intptr_t)ff_runtime_run(runtime, NULL);
}

/* Of one thread: no job sees what another has set. */
static void handlers(void **state) {
  (void)state;
  static const struct ff_str lane = {"jobs", 4};
  struct ff_runtime_options options = FF_RUNTIME_OPTIONS_INIT;
  struct ff_runtime *runtime;
  pthread_t thread;
  void *rc;
  atomic_int clean = 0;
  options.lane_ids = (struct ff_strs){&lane, 1};
  options.max_concurrent = 1;
  for (int i = 0; i < 3; i++)
    assert_int_equal(ff_submit(world.engine, FF_WITH(submit, .lane_id = lane), NULL, &error),
                     FF_OK);
  assert_int_equal(ff_runtime_new(world.engine, &options, &runtime, &error), FF_OK);
  ff_runtime_on(runtime, NULL, handle, &clean);
  assert_int_equal(pthread_create(&thread, NULL, run_worker, runtime), 0);
  for (int i = 0; clean < 3 && i < 60000; i++) usleep(1000);
  ff_runtime_stop(runtime, 10000);
  assert_int_equal(pthread_join(thread, &rc), 0);
  assert_null(rc);
  assert_int_equal(clean, 3);
  ff_runtime_free(runtime);
}

/* ---- nobody takes them ---- */

static void a_full_queue(void **state) {
  (void)state;
  struct span one = {.trace_low = 1, .id = 1, .method = "GET"}, *empty;
  uint64_t dropped = metric_get(METRIC_spans_dropped, 0, 0);
  for (int i = 0; i < SPANS_MAX - 1; i++) spans_add(&spans, &one);
  assert_int_equal(metric_get(METRIC_spans_dropped, 0, 0), dropped);
  for (int i = 0; i < 3; i++)
    assert_ask("POST /v1/ops/submit", AS(TOKEN), SUBMIT, 200, NULL);
  assert_int_equal(metric_get(METRIC_spans_dropped, 0, 0), dropped + 5);
  empty = heap_alloc(SPANS_MAX * sizeof *empty);
  assert_int_equal(spans_take(&spans, &empty), SPANS_MAX);
  spans_add(&spans, &one);
  spans_close(&spans);
  assert_int_equal(spans_take(&spans, &empty), 1);
  assert_int_equal(spans_take(&spans, &empty), 0);
  free(empty);
}

/* ---- sending: any server that takes JSON is a collector (test/e2e/trace.sh has one that reads it) ---- */

static void send_one(const char *path, enum metric counted) {
  struct log silent = {0};
  char url[64];
  struct export_options options = {.service = "s", .backend = "memory"};
  struct client_other other = {.headers = TEXT_LIT("Authorization: Bearer " TOKEN "\r\n"),
                               .ca = ""};
  struct span one = {.trace_low = 1, .id = 1, .op = "submit"};
  uint64_t before = metric_get(counted, 0, 0);
  snprintf(url, sizeof url, "http://127.0.0.1:%u", world.port);
  snprintf(options.path, sizeof options.path, "%s", path);
  other.url = ff_text(url);
  assert_int_equal(client_open_other(&other, &options.collector, &error), FF_OK);
  struct exporter *exporter = export_start(&options, &silent);
  assert_non_null(exporter);
  spans_add(export_spans(exporter), &one);
  while (metric_get(counted, 0, 0) == before) usleep(1000);
  spans_add(export_spans(exporter), &one);
  export_stop(exporter);
  assert_int_equal(metric_get(counted, 0, 0), before + 2);
}

static void sending(void **state) {
  (void)state;
  send_one("/v1/admin/prepare", METRIC_spans_exported);
  send_one("/v1/traces", METRIC_spans_dropped);
  export_stop(NULL);
}

#define TRACED(name) cmocka_unit_test_setup_teardown(name, open_traced, close_traced)

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(vectors), cmocka_unit_test(of_a_thread),
                                     cmocka_unit_test(samplers), TRACED(requests), TRACED(headers),
                                     TRACED(a_stream), TRACED(remote_calls),
                                     TRACED(spans_of_a_layer), TRACED(handlers),
                                     TRACED(a_full_queue), TRACED(sending)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
