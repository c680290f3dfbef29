/*
 * The last lines of an attempt's logs.
 *
 * A stream can only be read forward, so the lines pass through a ring that holds one page.
 */
#include "base/utf8.h"
#include "cli/mcp/mcp.h"

enum { FRAMES_PER_READ = 1000, LINE_MAX_BYTES = 2000 };

struct line {
  size_t len; /* of the whole line, of which `text` has the start */
  char text[LINE_MAX_BYTES];
};

struct line_ring {
  struct line *lines;
  uint32_t capacity;
  uint64_t total, before; /* lines are numbered from 1, and only those below `before` are stored */
  bool in_line;
};

static void add_text(struct line_ring *ring, const char *text, size_t len) {
  for (size_t i = 0; i < len; i++) {
    bool starts_line = !ring->in_line;
    ring->total += starts_line;
    ring->in_line = text[i] != '\n';
    if (ring->total >= ring->before) continue;
    struct line *line = &ring->lines[ring->total % ring->capacity];
    if (starts_line) line->len = 0;
    if (!ring->in_line) continue;
    if (line->len < LINE_MAX_BYTES) line->text[line->len] = text[i];
    line->len++;
  }
}

static enum ff_rc read_attempt(struct mcp_call *call, uint32_t attempt, struct line_ring *ring) {
  struct ff_tail_stream_args args = FF_ARGS(tail_stream);
  struct ff_tail_stream_result page;
  args.execution_id = call->run_id;
  args.attempt_index = attempt;
  args.after = TEXT_LIT("0-0");
  args.count_limit = FRAMES_PER_READ;
  /* A short read ends the loop, so that a run that keeps logging can't keep it going. */
  for (bool more = true; more;) {
    size_t bytes = 0;
    TRY(ff_tail_stream(call->engine, &args, &page, &call->error));
    for (size_t i = 0; i < page.frames.count; i++) {
      add_text(ring, page.frames.items[i].payload.ptr, page.frames.items[i].payload.len);
      bytes += page.frames.items[i].payload.len;
    }
    more = page.frames.count == FRAMES_PER_READ || bytes > (8 << 20); /* tail_stream's page */
    if (more) args.after = arena_text(call->arena, page.frames.items[page.frames.count - 1].id);
    ff_clear(&page);
  }
  return FF_OK;
}

/* Logs can be any bytes, so each byte that is not UTF-8 becomes U+FFFD. */
static void write_line(struct buffer *out, const struct line *line) {
  size_t len = line->len < LINE_MAX_BYTES ? line->len : LINE_MAX_BYTES, step;
  struct buffer text;
  uint32_t code_point;
  buffer_init(&text);
  for (size_t at = 0; at < len; at += step ? step : 1) {
    step = utf8_step(line->text + at, len - at, &code_point);
    buffer_append_text(&text, step ? text_of(line->text + at, step) : TEXT_LIT("\xef\xbf\xbd"));
  }
  if (line->len > len) buffer_printf(&text, "[... %zu bytes omitted]", line->len - len);
  write_item(out);
  json_write_text(out, buffer_text(&text));
  buffer_fini(&text);
}

static enum ff_rc find_latest_attempt(struct mcp_call *call, int64_t *attempt) {
  struct ff_describe_run_args args = FF_ARGS(describe_run);
  struct ff_describe_run_result r;
  args.execution_id = call->run_id;
  TRY(ff_describe_run(call->engine, &args, &r, &call->error));
  bool exists = r.outcome != FF_outcome_none;
  *attempt = r.execution.current_attempt_index;
  ff_clear(&r);
  return exists ? FF_OK : error_set(&call->error, FF_CODE_execution_not_found, NULL);
}

enum ff_rc mcp_write_logs(struct mcp_call *call, int64_t attempt, uint64_t before) {
  struct line_ring ring = {.lines = ARENA_ARRAY(call->arena, struct line, call->page),
                           .capacity = call->page,
                           .before = before};
  struct buffer *out = &call->data;
  int64_t latest = 0;
  TRY(find_latest_attempt(call, &latest));
  if (attempt > latest)
    return error_field(&call->error, FF_CODE_invalid_input, "attempt",
                       "the run's latest attempt is %d, got %d", (int)latest, (int)attempt);
  bool wants_latest = attempt < 0;
  if (wants_latest) attempt = latest;
  TRY(read_attempt(call, (uint32_t)attempt, &ring));
  /* A retry that has not logged anything yet would hide the attempt that failed. */
  if (wants_latest && attempt > 0 && !ring.total)
    TRY(read_attempt(call, (uint32_t)--attempt, &ring));
  uint64_t last = ring.total < before ? ring.total : before - 1;
  uint64_t first = last > ring.capacity ? last - ring.capacity + 1 : 1;
  write_open(out, "logs", '{');
  write_name(out, "attempt");
  buffer_append_i64(out, attempt);
  write_number(out, "total_lines", ring.total);
  write_number(out, "first_line", last ? first : 0);
  write_open(out, "lines", '[');
  for (uint64_t n = first; n <= last; n++) write_line(out, &ring.lines[n % ring.capacity]);
  buffer_append_c(out, "]}");
  return FF_OK;
}

enum ff_rc mcp_read_logs(struct mcp_call *call) {
  return mcp_write_logs(call, mcp_integer(call, "attempt", -1),
                        (uint64_t)mcp_integer(call, "before", INT64_MAX));
}
