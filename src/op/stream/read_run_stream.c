/*
 * read_run_stream: one page of the events of a run. The engine repeats it while the caller waits.
 *
 * The run is read no later than its frames. A finished run gets no more events, so a page that reaches the
 * last frame after that is the end of the stream.
 */
#include "op/execution/status.h"
#include "op/limit/run_status.h"
#include "op/signal/keystore.h"
#include "op/stream/run_stream.h"
#include "op/tx/vec.h"

#define LIMIT_DEFAULT 1000
#define LIMIT_MAX 10000
#define PAGE_BYTES (1u << 20)
#define FIRST_FRAMES 16 /* loaded before their size is known */

struct page {
  struct ff_stream_event *items;
  size_t count, capacity, limit, bytes;
  VEC(struct ff_str) digests;
  bool truncated;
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

static bool checks_position(const struct ff_read_run_stream_args *a) {
  return a->after && (a->verify || a->digest.len);
}

/* The page's frames follow this position. */
static struct frame scan_start(struct exec_id run, const struct ff_read_run_stream_args *a) {
  return (struct frame){.partition = run.partition,
                        .execution_id = run.uuid,
                        .attempt_index = RUN_STREAM_ATTEMPT,
                        .n = checks_position(a) ? a->after - 1 : a->after};
}

static void declare(struct declare *d, const void *args, const void *prep) {
  const struct ff_read_run_stream_args *a = args;
  struct stream key = run_stream_key(*(const struct exec_id *)prep);
  declare_prepared_execution(d, args, prep);
  declare_get(d, RECORD_KIND_stream, &key);
  struct frame from = scan_start(*(const struct exec_id *)prep, a);
  declare_scan(d, INDEX_frame_by_stream, &from, true, FIRST_FRAMES);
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
  struct ff_str rest = text_of(f->payload.ptr, f->payload.len);
  for (; rest.len && !is_full(page); event.id++) {
    event.value = run_stream_next_value(&rest);
    if (event.id > after) add_event(tx, page, event);
  }
  return !rest.len;
}

/* The events of a frame share a digest. A failover loses only the end of a stream, so if a frame is
 * unchanged, all earlier frames are too. The time distinguishes frames with equal values. */
static struct ff_str digest_of(struct tx *tx, const struct frame *f) {
  uint64_t values = f->payload.len ? hash_fnv1a64(f->payload.ptr, f->payload.len) : 0;
  uint64_t hash = hash_mix64(hash_mix64(values ^ f->seq) ^ (uint64_t)f->appended_at);
  return arena_printf(tx_arena(tx), "%0*x", EVENT_DIGEST_LENGTH, (uint32_t)hash);
}

static enum ff_rc diverged(const struct ff_read_run_stream_args *a, struct ff_error *e) {
  return error_field(e, FF_CODE_stream_diverged, "after",
                     "event %llu is missing or was replaced, which can happen after a failover or "
                     "a restore; discard the events and read the stream from its start",
                     (unsigned long long)a->after);
}

static enum ff_rc read_page(struct tx *tx, const struct execution *x,
                            const struct ff_read_run_stream_args *a, struct page *page,
                            bool *at_end, struct ff_error *e) {
  bool checks = checks_position(a);
  struct frame from = scan_start(execution_id_of(x), a);
  struct stream key = run_stream_key(execution_id_of(x));
  const struct stream *stream = NULL;
  struct tx_scan scan;
  TRY(tx_get_stream(tx, &key, &stream));
  page->truncated = stream && stream->truncated;
  if (stream && stream->last_n < a->after) return checks ? diverged(a, e) : FF_OK;
  /* An idle reader's digest is compared before it gets an event or the end. */
  bool ends_unchecked = a->digest.len && x->lifecycle_phase == FF_lifecycle_phase_terminal;
  if (stream && stream->last_n == a->after && !ends_unchecked) return FF_OK;
  TRY(tx_scan_open(tx, INDEX_frame_by_stream, &from, true, FIRST_FRAMES, &scan));
  for (bool added = true; added; checks = false) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    const struct frame *f = record;
    *at_end = !f;
    if (checks && (!f || (a->digest.len && !text_equal(a->digest, digest_of(tx, f)))))
      return diverged(a, e);
    if (!f || is_full(page)) break;
    if (f->n == a->after) continue;
    added = add_frame(tx, page, f, a->after);
    if (!a->verify) continue;
    struct ff_str digest = digest_of(tx, f);
    while (page->digests.count < page->count) VEC_PUSH(tx_arena(tx), page->digests, digest);
  }
  return FF_OK;
}

static enum ff_rc run(struct tx *tx, const void *args, const void *prep, void *result,
                      struct ff_error *e) {
  const struct ff_read_run_stream_args *a = args;
  const struct exec_id *id = prep;
  struct ff_read_run_stream_result *r = result;
  struct page page = {.limit = a->limit ? a->limit : LIMIT_DEFAULT};
  const struct execution *x = NULL;
  bool at_end = true, reads_progress = false;
  if (text_present(a->run_token)) TRY(run_token_verify(tx, a->run_token, *id, &reads_progress, e));
  TRY(execution_load(tx, *id, &x, e));
  if (x->has_stream) TRY(read_page(tx, x, a, &page, &at_end, e));
  else if (checks_position(a)) return diverged(a, e);
  r->digests = (struct ff_strs){page.digests.items, page.digests.count};
  r->events = (struct ff_stream_events){page.items, page.count};
  r->ended = at_end && x->lifecycle_phase == FF_lifecycle_phase_terminal;
  r->truncated = r->ended && page.truncated;
  r->has_progress_percent = reads_progress && x->progress_pct >= 0;
  if (r->has_progress_percent) r->progress_percent = (uint32_t)x->progress_pct;
  if (reads_progress) {
    r->progress_message = x->progress_message;
    r->child_count = execution_child_count(x);
    r->finished_child_count = execution_finished_child_count(x);
  }
  return run_status(tx, x, &r->status);
}

const struct op_code op_code_read_run_stream = {sizeof(struct exec_id), prepare, declare, run};
