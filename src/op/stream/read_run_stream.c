/*
 * read_run_stream: one page of the events of a run. The engine repeats it while the caller waits.
 *
 * The run is read before its frames. A finished run gets no more events, so a page that reaches the
 * last frame after that is the end of the stream.
 */
#include "op/run/status.h"
#include "op/signal/keystore.h"
#include "op/stream/run_stream.h"

#define LIMIT_DEFAULT 1000
#define LIMIT_MAX 10000
#define PAGE_BYTES (1u << 20)
#define FIRST_FRAMES 16 /* loaded before their size is known */

struct page {
  struct ff_stream_event *items;
  size_t count, capacity, limit, bytes;
};

static enum ff_rc prepare(const struct op_config *config, const void *args, void *prep,
                          struct arena *arena, struct ff_error *e) {
  const struct ff_read_run_stream_args *a = args;
  (void)arena;
  if (a->limit > LIMIT_MAX)
    return error_field(e, FF_CODE_invalid_input, "limit", "must be at most %d, got %u", LIMIT_MAX,
                       a->limit);
  if (a->after > INT64_MAX)
    return error_field(e, FF_CODE_invalid_input, "after", "must be at most 2^63-1, got %llu",
                       (unsigned long long)a->after);
  return exec_id_parse(a->execution_id, "execution_id", config->flow_partitions, prep, e);
}

static struct stream stream_key(struct exec_id id) {
  return (struct stream){
      .partition = id.partition, .execution_id = id.uuid, .attempt_index = RUN_STREAM_ATTEMPT};
}

static void declare(struct declare *d, const void *args, const void *prep) {
  const struct ff_read_run_stream_args *a = args;
  struct stream key = stream_key(*(const struct exec_id *)prep);
  declare_prepared_execution(d, args, prep);
  declare_get(d, RECORD_KIND_stream, &key);
  if (text_present(a->run_token)) keystore_declare(d);
}

static bool is_full(const struct page *page) {
  return page->count == page->limit || page->bytes >= PAGE_BYTES;
}

static void add_event(struct tx *tx, struct page *page, struct ff_stream_event event) {
  if (page->count == page->capacity) {
    page->capacity = 4 * page->capacity + 16;
    struct ff_stream_event *items = arena_alloc(tx_arena(tx), page->capacity * sizeof *items);
    if (page->count) memcpy(items, page->items, page->count * sizeof *items);
    page->items = items;
  }
  page->items[page->count++] = event;
  page->bytes += event.step.len + event.key.len + event.value.len;
}

/* False if the page became full before the frame's last event. */
static bool add_frame(struct tx *tx, struct page *page, const struct frame *f, uint64_t after) {
  struct ff_stream_event event = {.id = f->seq, .key = f->correlation_id};
  if (f->frame_type.len) event.step = f->frame_type;
  if (!f->payload.len) {
    event.id = f->n;
    event.discard_from = f->seq;
    add_event(tx, page, event);
    return true;
  }
  const char *at = f->payload.ptr, *end = at + f->payload.len;
  for (; !is_full(page); event.id++) {
    const char *separator = memchr(at, EVENT_SEPARATOR, (size_t)(end - at));
    event.value = text_of(at, (size_t)((separator ? separator : end) - at));
    if (event.id > after) add_event(tx, page, event);
    if (!separator) return true;
    at = separator + 1;
  }
  return false;
}

static enum ff_rc read_page(struct tx *tx, const struct execution *x, uint64_t after,
                            struct page *page, bool *at_end) {
  struct frame from = {.partition = x->partition,
                       .execution_id = x->id,
                       .attempt_index = RUN_STREAM_ATTEMPT,
                       .n = after};
  struct stream key = stream_key(execution_id_of(x));
  const struct stream *stream = NULL;
  struct tx_scan scan;
  TRY(tx_get_stream(tx, &key, &stream));
  if (stream && stream->last_n <= after) return FF_OK;
  TRY(tx_scan_open(tx, INDEX_frame_by_stream, &from, true, FIRST_FRAMES, &scan));
  for (;;) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    *at_end = !record;
    if (!record || is_full(page) || !add_frame(tx, page, record, after)) return FF_OK;
  }
}

static enum ff_rc run(struct tx *tx, const void *args, const void *prep, void *result,
                      struct ff_error *e) {
  const struct ff_read_run_stream_args *a = args;
  const struct exec_id *id = prep;
  struct ff_read_run_stream_result *r = result;
  struct page page = {.limit = a->limit ? a->limit : LIMIT_DEFAULT};
  const struct execution *x = NULL;
  bool at_end = true;
  if (text_present(a->run_token)) TRY(run_token_verify(tx, a->run_token, *id, e));
  TRY(execution_load(tx, *id, &x, e));
  if (x->has_stream) TRY(read_page(tx, x, a->after, &page, &at_end));
  r->events = (struct ff_stream_events){page.items, page.count};
  r->ended = at_end && x->lifecycle_phase == FF_lifecycle_phase_terminal;
  return run_status(tx, x, &r->status);
}

const struct op_code op_code_read_run_stream = {sizeof(struct exec_id), prepare, declare, run};
