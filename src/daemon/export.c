/*
 * The thread that sends spans. A collector that is away for a moment is asked again; what it does not take is
 * dropped and counted, and said once.
 */
#include "daemon/export.h"

#include "base/json/json.h"
#include "base/metrics.h"
#include "base/park.h"
#include "base/thread.h"

#include <stdlib.h>
#include <time.h>

#define POST_MS 10000 /* with all its tries */
#define AGAIN_MS 500  /* the first pause between two; each is twice as long as the one before */
#define DRIFT_US 5000 /* the system clock was set when it moves by more */
#define STOP_S 3

struct exporter {
  struct spans spans;
  struct export_options options;
  struct log log;
  pthread_t thread;
  struct park finished;
  struct span *batch; /* SPANS_MAX */
  struct buffer body;
  int64_t wall_us; /* what clock_monotonic_us lacks to Unix time */
  bool refused; /* the last batch was not taken */
};

/* Of the thread. */
static void say(struct exporter *x, bool refused, const char *reason) {
  struct log_field why = {"reason", ff_text(reason)};
  if (refused == x->refused) return;
  x->refused = refused;
  log_write(&x->log, refused ? FF_LOG_WARN : FF_LOG_INFO, "server",
            refused ? "trace export failed; spans are being dropped" : "trace export has recovered",
            &why, refused);
}

/* The same for all spans, so that no call begins before its request, until somebody sets the clock. */
static void follow_clock(struct exporter *x) {
  struct timespec now;
  clock_gettime(CLOCK_REALTIME, &now);
  int64_t us = (int64_t)now.tv_sec * 1000000 + now.tv_nsec / 1000 - clock_monotonic_us();
  if (us > x->wall_us + DRIFT_US || us < x->wall_us - DRIFT_US) x->wall_us = us;
}

/* What OTLP calls retryable. */
static bool may_pass(enum ff_rc rc, int status) {
  return rc != FF_OK || status == 429 || (status >= 502 && status <= 504);
}

/* Retries within POST_MS. The first wait that the collector asks for comes on top of that. */
static enum ff_rc post_batch(struct exporter *x, struct client_response *response,
                             struct ff_error *e) {
  int64_t until_ms = clock_monotonic_us() / 1000 + POST_MS;
  bool extended = false;
  for (int64_t backoff_ms = AGAIN_MS;; backoff_ms *= 2) {
    enum ff_rc rc = client_post(x->options.collector, x->options.path, buffer_text(&x->body),
                                until_ms - clock_monotonic_us() / 1000, response, e);
    if (!may_pass(rc, response->status)) return rc;
    int64_t asked_ms = rc == FF_OK ? response->retry_after_ms : -1;
    int64_t pause_ms = asked_ms > backoff_ms ? asked_ms : backoff_ms;
    if (asked_ms > 0 && !extended) until_ms += asked_ms;
    extended |= asked_ms > 0;
    if (clock_monotonic_us() / 1000 + pause_ms >= until_ms || !spans_pause(&x->spans, pause_ms))
      return rc;
    buffer_fini(&response->body);
  }
}

/* How many spans a successful response reports as rejected. Protobuf's JSON writes the count as a string. */
static size_t read_rejected(struct ff_str body, size_t sent, char *reason, size_t size) {
  struct arena arena;
  const struct json *root = NULL;
  struct json_error problem;
  uint64_t rejected = 0;
  arena_init(&arena);
  if (!json_parse(body, &arena, &root, &problem)) root = NULL;
  const struct json *partial = json_member(root, "partialSuccess");
  const struct json *count = json_member(partial, "rejectedSpans");
  const struct json *message = json_member(partial, "errorMessage");
  if (!count || !parse_u64(count->text, &rejected)) rejected = 0;
  if (rejected > sent) rejected = sent;
  struct ff_str why = message && message->text.len ? message->text : TEXT_LIT("no reason given");
  snprintf(reason, size, "%zu of %zu spans rejected: " TEXT_FMT, (size_t)rejected, sent,
           TEXT_ARG(why));
  arena_fini(&arena);
  return (size_t)rejected;
}

static void send_batch(struct exporter *x, size_t count) {
  struct ff_error e;
  struct client_response response;
  char reason[400] = "";
  size_t dropped = count;
  follow_clock(x);
  buffer_clear(&x->body);
  otlp_write(&x->options, x->batch, count, x->wall_us, &x->body);
  enum ff_rc rc = post_batch(x, &response, &e);
  if (rc != FF_OK) ff_error_format(&e, reason, sizeof reason);
  else if (response.status / 100 != 2) snprintf(reason, sizeof reason, "HTTP %d", response.status);
  else dropped = read_rejected(buffer_text(&response.body), count, reason, sizeof reason);
  buffer_fini(&response.body);
  metric_add(METRIC_spans_dropped, 0, 0, dropped);
  metric_add(METRIC_spans_exported, 0, 0, count - dropped);
  say(x, dropped > 0, reason);
  /* The batch is given up, but the request to wait applies to the next one too. */
  if (rc == FF_OK && may_pass(rc, response.status) && response.retry_after_ms > 0)
    (void)spans_pause(&x->spans, response.retry_after_ms);
}

static void *export_run(void *user) {
  struct exporter *x = user;
  for (size_t count; (count = spans_take(&x->spans, &x->batch));) send_batch(x, count);
  park_wake(&x->finished, 1);
  return NULL;
}

static void release(struct exporter *x) {
  spans_fini(&x->spans);
  client_close(x->options.collector);
  buffer_fini(&x->body);
  free(x->batch);
  free(x);
}

struct exporter *export_start(const struct export_options *options, const struct log *log) {
  struct exporter *x = heap_zalloc(sizeof *x);
  x->options = *options;
  x->log = *log;
  x->batch = heap_alloc(SPANS_MAX * sizeof *x->batch);
  buffer_init(&x->body);
  spans_init(&x->spans, options->sampler);
  if (thread_start(&x->thread, NULL, export_run, x) == 0) return x;
  release(x);
  return NULL;
}

struct spans *export_spans(struct exporter *x) { return &x->spans; }

/* A thread that still waits for a name or a silent collector is left to the end of the process, with all it
 * uses. */
void export_stop(struct exporter *x) {
  if (!x) return;
  spans_close(&x->spans);
  (void)client_quiesce(x->options.collector, 0); /* no more pauses between tries */
  if (park_wait(&x->finished, STOP_S * 1000000) && pthread_join(x->thread, NULL) == 0) release(x);
  else
    log_write(&x->log, FF_LOG_WARN, "server", "timed out exporting the last spans at shutdown",
              NULL, 0);
}
