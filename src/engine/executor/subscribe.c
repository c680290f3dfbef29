/*
 * Subscriptions: looks at the event log behind a cursor, and waits for more.
 *
 * Between calls nothing of a subscription is kept here: the cursor is the caller's. While a call
 * waits it remembers how far it has looked, so that what the filter leaves out is read once.
 */
#include "engine/executor/subscribe.h"

#include "engine/common/clock.h"
#include "engine/common/counts.h"
#include "engine/common/thread.h"
#include "engine/executor/read.h"
#include "engine/unreadable.h"
#include "op/access/access.h"
#include "op/query/feed.h"
#include "store/calls.h"
#include "store/log_cursor.h"

#include <stdlib.h>

/* Events read at a time (SU-20), and pages in a row before others get their turn on the service
 * thread. */
#define PAGE_EVENTS 256
#define PAGES_MAX 16

/* A waiting subscription call. */
struct feed_wait {
  struct feed_args args;
  struct buffer position; /* a cursor */
};

/* SU-10: what commits after this is delivered, so the end is fixed before the caller goes on. */
static enum ff_rc begin_at_the_end(struct engine *e, struct buffer *position,
                                   struct ff_error *error) {
  struct store_session *session;
  const struct event **events;
  struct ff_bytes end;
  struct arena arena;
  uint32_t count;
  bool dropped;
  TRY(reader_take(e, &session, error));
  arena_init(&arena);
  enum ff_rc rc = store_read_log(session, &arena, (struct ff_bytes){NULL, 0}, 1, &events, &count,
                                 &end, &dropped, error);
  if (rc == FF_OK) buffer_append(position, end.ptr, end.len);
  arena_fini(&arena);
  reader_give(e, session);
  return rc;
}

enum ff_rc subscribe_begin(struct engine *e, struct call *call, struct ff_error *error) {
  struct feed_wait *w = heap_zalloc(sizeof *w);
  memcpy(&w->args, call->args, sizeof w->args);
  call->feed = w;
  TRY(feed_args_check(&w->args, error));
  call->deadline = engine_now(e) + (int64_t)w->args.max_wait_ms;
  if (w->args.cursor.len) buffer_append(&w->position, w->args.cursor.ptr, w->args.cursor.len);
  else if (w->args.from_start) buffer_append_char(&w->position, (char)e->store->traits.backend);
  else TRY(begin_at_the_end(e, &w->position, error));
  return FF_OK;
}

struct ff_str subscribe_position(const struct call *call) {
  return buffer_text(&call->feed->position);
}

void subscribe_end(struct call *call) {
  if (!call->feed) return;
  buffer_fini(&call->feed->position);
  free(call->feed);
  call->feed = NULL;
}

struct page {
  const struct event **events;
  uint32_t count, limit;
  struct ff_bytes next;
  bool dropped;
  bool *is_hidden; /* for each event; NULL if the caller sees all */
};

void subscribe_note_skipped(struct engine *e, const struct ff_error *why) {
  uint32_t noted = unreadable_note(e, why);
  e->counts->unreadable.events += noted;
  metric_add(METRIC_unreadable_events, 0, 0, noted);
}

/* Behind the event that cannot be read, when the store says which it is. */
static bool pass_over(struct engine *e, const struct ff_error *why, struct arena *arena,
                      struct ff_bytes *from) {
  const char *row = ff_error_context_get(why, "row");
  uint64_t event_id;
  if (!row || !parse_u64(ff_text(row), &event_id) || !event_id) return false;
  *from = log_cursor_mint(arena, e->store->traits.backend, event_id);
  subscribe_note_skipped(e, why);
  return true;
}

/* An event that does not parse stops nobody: the page ends before it, and the next one
 * begins behind it. */
static enum ff_rc read_page(struct engine *e, const struct feed_wait *w, struct arena *arena,
                            struct page *page, struct ff_error *error) {
  struct store_session *session;
  struct ff_bytes from = {w->position.ptr, w->position.len};
  struct ff_error why;
  enum ff_rc rc = FF_OK;
  if (service_store_silent(error)) return FF_TRANSPORT;
  int64_t began_us = clock_monotonic_us();
  TRY(reader_take(e, &session, error));
  page->limit = PAGE_EVENTS;
  for (uint32_t passed = 0; passed < STORE_UNREADABLE_MAX;) {
    rc = store_read_log(session, arena, from, page->limit, &page->events, &page->count,
                        &page->next, &page->dropped, &why);
    e->counts->reads++;
    if (rc == FF_OK || why.code != FF_CODE_corruption) break;
    if (page->limit > 1) {
      page->limit /= 2;
      continue;
    }
    if (!pass_over(e, &why, arena, &from)) break;
    page->limit = PAGE_EVENTS;
    passed++;
  }
  reader_give(e, session);
  if (rc != FF_OK) service_waited(e, began_us, &why);
  if (rc != FF_OK && error) *error = why;
  return rc;
}

/* What the index has up to the end of the log, which is read first: behind it lower ids may still come. What was
 * trimmed meanwhile may have been among them. */
static enum ff_rc scan_rare(struct engine *e, struct store_session *session, struct ff_bytes from,
                            struct record_scan *scan, struct arena *arena, struct page *page,
                            struct ff_error *error) {
  static const struct ff_bytes end = {NULL, 0};
  enum ff_backend backend = e->store->traits.backend;
  const struct event **events;
  struct event after = {.event_id = 0};
  struct ff_bytes next;
  uint64_t last = 0;
  uint32_t count;
  int64_t now;
  bool beginning;
  TRY(log_cursor_read(from, backend, &after.event_id, &beginning, error));
  TRY(store_read_log(session, arena, end, 1, &events, &count, &page->next, &page->dropped, error));
  TRY(log_cursor_read(page->next, backend, &last, &beginning, error));
  scan->from = &after;
  scan->after = true;
  TRY(store_fetch(session, arena, NULL, 0, scan, 1, &now, error));
  page->events = (const struct event **)scan->records;
  while (page->count < scan->count && page->events[page->count]->event_id <= last) page->count++;
  if (page->count == page->limit)
    page->next = log_cursor_mint(arena, backend, page->events[page->count - 1]->event_id);
  return store_read_log(session, arena, from, 1, &events, &count, &next, &page->dropped, error);
}

/* The same for events that are few among all, without those in between. */
static enum ff_rc read_rare(struct engine *e, const struct call *call, struct arena *arena,
                            struct page *page, struct ff_error *error) {
  struct ff_bytes from = {call->feed->position.ptr, call->feed->position.len};
  struct record_scan scan = {.index = feed_index(call->op), .limit = PAGE_EVENTS};
  struct store_session *session;
  if (service_store_silent(error)) return FF_TRANSPORT;
  int64_t began_us = clock_monotonic_us();
  TRY(reader_take(e, &session, error));
  page->limit = PAGE_EVENTS;
  enum ff_rc rc = scan_rare(e, session, from, &scan, arena, page, error);
  e->counts->reads++;
  reader_give(e, session);
  if (rc != FF_OK) service_waited(e, began_us, error);
  for (uint32_t i = 0; rc == FF_OK && i < scan.unreadable_count; i++)
    subscribe_note_skipped(e, scan.unreadable[i]);
  return rc;
}

/* The cursor after each event of a sharded store's page. NULL for other stores. */
static const struct ff_bytes *sharded_cursors(const struct page *page, struct arena *arena) {
  if (!log_cursor_is_sharded(page->next.len)) return NULL;
  struct ff_bytes *cursors = ARENA_ARRAY(arena, struct ff_bytes, page->count + 1);
  struct ff_bytes cursor = page->next;
  for (uint32_t i = page->count; i-- > 0;) {
    cursors[i] = cursor;
    cursor = log_cursor_rewind(arena, cursor, page->events[i]->event_id);
  }
  return cursors;
}

/* Marks the events of runs that a limited caller cannot see. An event does not name its task. */
static enum ff_rc hide_other_runs(struct engine *e, struct page *page, struct arena *arena,
                                  struct ff_error *error) {
  if (!caller_is_limited(caller_current()) || !page->count) return FF_OK;
  struct read_loads runs = {.gets = ARENA_ARRAY(arena, struct record_get, page->count),
                            .get_count = page->count};
  int64_t now;
  for (uint32_t i = 0; i < page->count; i++) {
    struct execution *key = ARENA_NEW(arena, struct execution);
    key->partition = page->events[i]->partition;
    key->id = page->events[i]->execution_id;
    runs.gets[i] = (struct record_get){.kind = RECORD_KIND_execution, .key = key};
  }
  TRY(reader_fetch(e, &runs, arena, &now, error));
  page->is_hidden = ARENA_ARRAY(arena, bool, page->count);
  for (uint32_t i = 0; i < page->count; i++)
    page->is_hidden[i] = !caller_sees_run(caller_current(), runs.gets[i].record);
  return FF_OK;
}

/* Every item begins with its cursor. What lies behind the last one that fits is left to the next
 * call. */
static void view_page(struct engine *e, struct call *call, const struct page *page,
                      struct arena *arena, struct feed_result *view) {
  size_t size = feed_item_size(call->op);
  char *items = arena_alloc(arena, size * (page->count + 1));
  struct ff_bytes last = page->next;
  const struct ff_bytes *cursors = sharded_cursors(page, arena);
  uint32_t i = 0;
  for (; i < page->count && view->events.count < call->feed->args.limit; i++) {
    char *item = items + size * view->events.count;
    if (page->is_hidden && page->is_hidden[i]) continue;
    if (!feed_view(call->op, &call->feed->args.filter, page->events[i], arena, item)) continue;
    struct ff_bytes cursor =
        cursors ? cursors[i]
                : log_cursor_mint(arena, e->store->traits.backend, page->events[i]->event_id);
    memcpy(item, &cursor, sizeof cursor);
    view->events.count++;
    last = cursor;
  }
  view->events.items = items;
  view->next_cursor = i < page->count ? last : page->next;
  view->dropped = page->dropped;
}

/* rare: the next page is one of the index. */
static enum ff_rc look_once(struct engine *e, struct call *call, bool rare, bool *over, bool *more,
                            struct ff_error *error) {
  struct feed_wait *w = call->feed;
  struct arena arena;
  struct page page = {0};
  struct feed_result view = {0};
  arena_init(&arena);
  enum ff_rc rc = rare ? read_rare(e, call, &arena, &page, error)
                       : read_page(e, w, &arena, &page, error);
  if (rc == FF_OK) rc = hide_other_runs(e, &page, &arena, error);
  if (rc == FF_OK) {
    view_page(e, call, &page, &arena, &view);
    *over = view.events.count || view.dropped;
    *more = !*over && page.count == page.limit;
    buffer_clear(&w->position);
    buffer_append(&w->position, view.next_cursor.ptr, view.next_cursor.len);
    values_free(*(struct ff_memory **)call->out);
    values_deep_copy(op_infos[call->op].result, &view, call->out, (struct ff_memory **)call->out);
  }
  arena_fini(&arena);
  return rc;
}

enum ff_rc subscribe_look(struct engine *e, struct call *call, bool *over,
                          struct ff_error *error) {
  bool more = true, has_index = index_is_rare(feed_index(call->op)) && !e->viewed_home;
  *over = false;
  for (int pages = 0; more && pages < PAGES_MAX; pages++)
    TRY(look_once(e, call, has_index && pages, over, &more, error));
  call->look_again = more;
  if (*over || !e->gate.closing) return FF_OK;
  return error_set(error, FF_CODE_unavailable, "the engine is closing");
}
