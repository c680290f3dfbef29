/*
 * The event log: a hash by ids that ascend by one, in the order of the applies.
 *
 * A group's events get their ids inside its function call, so no reader can pass an id that comes
 * later, and a refused group leaves no gap.
 */
#include "store/event_rows.h"
#include "store/valkey/valkey.h"

/* ---- reading ---- */

static enum ff_rc take(struct valkey_session *c, struct log_read *r,
                       const struct valkey_reply *answer, struct ff_error *e) {
  const struct valkey_reply *last = valkey_item(answer, 0), *trimmed = valkey_item(answer, 1);
  if (valkey_is(answer, VALKEY_ERROR, 0))
    return valkey_error(c->store, answer, "read the event log", e);
  if (!valkey_is(last, VALKEY_INTEGER, 0) || !valkey_is(trimmed, VALKEY_INTEGER, 0))
    return valkey_strange(c->store, "read the event log", e);
  if (!c->store->target.read_only) valkey_saw(c->store, (uint64_t)last->integer);
  /* SU-14. A read-only store may be a replica that is only behind. */
  r->dropped = !c->store->target.read_only && r->after > (uint64_t)last->integer;
  if (r->from_end || r->dropped) {
    r->after = (uint64_t)last->integer;
    return FF_OK;
  }
  if (r->after < (uint64_t)trimmed->integer) {
    r->dropped = !r->from_start;
    r->after = (uint64_t)trimmed->integer;
  }
  event_rows_begin_page(r, answer->count / 2);
  for (uint32_t i = 2; i + 1 < answer->count && r->count < r->limit; i += 2) {
    struct event *event;
    enum ff_rc rc = valkey_event_load(c->store, valkey_event_id(answer->items[i]),
                                      answer->items[i + 1], r->arena, &event, e);
    if (rc) return rc;
    TRY(event_row_add_to_page(event, UINT64_MAX, r, e));
  }
  return FF_OK;
}

/* A read is repeated once when the connection had gone. */
static enum ff_rc read_once(struct valkey_session *c, struct log_read *r, bool *lost,
                            struct ff_error *e) {
  const struct valkey_reply *answer;
  bool sent;
  *lost = false;
  enum ff_rc rc = valkey_session_ready(c, e);
  if (rc) return rc;
  arena_reset(&c->scratch);
  valkey_log_call(c->store, VALKEY_READ_LOG, &c->words);
  if (r->from_end) valkey_word(&c->words, "", 0);
  else valkey_word_number(&c->words, (int64_t)r->after);
  valkey_word_number(&c->words, r->limit);
  buffer_clear(&c->request);
  valkey_words_flush(&c->words, &c->request);
  rc = valkey_session_call(c, &c->scratch, &answer, 1, &sent, lost, e);
  if (!rc && *lost) rc = valkey_lost(c->store, c->link.wire, "read the event log", e);
  else if (!rc) rc = take(c, r, answer, e);
  if (*lost) valkey_session_drop(c);
  return rc;
}

enum ff_rc valkey_read_log(struct store_session *session, struct arena *arena,
                           struct ff_bytes cursor, uint32_t limit, const struct event ***events,
                           uint32_t *count, struct ff_bytes *next, bool *dropped,
                           struct ff_error *e) {
  struct valkey_session *c = valkey_session_of(session);
  struct log_read r = {.arena = arena, .limit = limit, .from_end = cursor.len == 0};
  enum ff_rc rc = FF_OK;
  bool lost = false;
  if (cursor.len) rc = log_cursor_read(cursor, FF_backend_valkey, &r.after, &r.from_start, e);
  if (!rc) rc = read_once(c, &r, &lost, e);
  if (rc && lost) rc = read_once(c, &r, &lost, e);
  if (rc) return rc;
  *next = log_cursor_mint(arena, FF_backend_valkey, r.after);
  *events = r.events;
  *count = r.count;
  *dropped = r.dropped;
  return FF_OK;
}

/* ---- trimming and restoring ---- */

/* Calls what was put into the words; its answer is a number. */
static enum ff_rc change_log(struct valkey_session *c, const char *doing, int64_t *out,
                             struct ff_error *e) {
  const struct valkey_reply *answer;
  bool sent, lost = false;
  buffer_clear(&c->request);
  valkey_words_flush(&c->words, &c->request);
  enum ff_rc rc = valkey_session_call(c, &c->scratch, &answer, 1, &sent, &lost, e);
  if (!rc && lost) rc = valkey_lost(c->store, c->link.wire, doing, e);
  else if (!rc && answer->type == VALKEY_ERROR) rc = valkey_error(c->store, answer, doing, e);
  else if (!rc && !valkey_is(answer, VALKEY_INTEGER, 0)) rc = valkey_strange(c->store, doing, e);
  else if (!rc) *out = answer->integer;
  if (lost) valkey_session_drop(c);
  return rc;
}

enum ff_rc valkey_trim_log(struct valkey_session *c, int64_t before, uint64_t keep,
                           uint32_t limit, uint32_t *removed, struct ff_error *e) {
  int64_t count = 0;
  INVARIANT(c->writer);
  *removed = 0;
  enum ff_rc rc = valkey_session_ready(c, e);
  if (rc) return rc;
  arena_reset(&c->scratch);
  valkey_log_call(c->store, VALKEY_TRIM_LOG, &c->words);
  valkey_word_number(&c->words, before);
  valkey_word_number(&c->words, keep > INT64_MAX ? INT64_MAX : (int64_t)keep);
  valkey_word_number(&c->words, limit);
  rc = change_log(c, "trim the event log", &count, e);
  *removed = (uint32_t)count;
  return rc;
}

enum ff_rc valkey_restore_log(struct valkey_session *c, const struct event *const *events,
                              uint32_t count, uint64_t end, struct ff_error *e) {
  int64_t done = 0;
  INVARIANT(c->writer);
  enum ff_rc rc = valkey_session_ready(c, e);
  if (rc) return rc;
  arena_reset(&c->scratch);
  valkey_log_call(c->store, VALKEY_RESTORE_LOG, &c->words);
  valkey_word_number(&c->words, (int64_t)end);
  valkey_word_number(&c->words, count);
  for (uint32_t i = 0; i < count; i++) {
    valkey_word_id(&c->words, events[i]->event_id);
    valkey_put_event(c, events[i], 0);
  }
  for (uint32_t i = 0; i < count; i++)
    for (uint32_t r = 0; r < RARE_EVENTS; r++) {
      if (!index_matches(rare_events[r], events[i])) continue;
      valkey_word_number(&c->words, r);
      valkey_word_id(&c->words, events[i]->event_id);
    }
  rc = change_log(c, "restore the event log", &done, e);
  if (rc || done == 1) return rc;
  return error_set(e, FF_CODE_invalid_input,
                   "%s: the event log already has ids above %llu; restore into an empty store",
                   c->store->target.shown, (unsigned long long)(count ? events[0]->event_id : end));
}

/* ---- erasing ---- */

enum ff_rc valkey_delete_events(struct store_session *session, const uint64_t *ids,
                                uint32_t count, struct ff_error *e) {
  struct valkey_session *c = valkey_session_of(session);
  int64_t ignored;
  valkey_line_enter(c);
  enum ff_rc rc = valkey_session_ready(c, e);
  if (!rc) {
    arena_reset(&c->scratch);
    valkey_log_call(c->store, VALKEY_DELETE_EVENTS, &c->words);
    for (uint32_t i = 0; i < count; i++) valkey_word_id(&c->words, ids[i]);
    rc = change_log(c, "delete events", &ignored, e);
  }
  valkey_line_leave(c, !rc);
  return rc;
}

/* BITOP copies a row to VALKEY_CLASH when a commit wrongly assumes that the row is absent (apply.c).
 * This engine deletes the copy in the same request, but an older engine or a lost connection can leave it. */
enum ff_rc valkey_clear_scratch(struct store_session *session, struct ff_error *e) {
  struct valkey_session *c = valkey_session_of(session);
  struct ff_str clash = c->store->names.fixed[VALKEY_CLASH];
  int64_t ignored;
  valkey_line_enter(c);
  enum ff_rc rc = valkey_session_ready(c, e);
  if (!rc) {
    arena_reset(&c->scratch);
    valkey_word_c(&c->words, "DEL");
    valkey_word(&c->words, clash.ptr, clash.len);
    rc = change_log(c, "delete a scratch key", &ignored, e);
  }
  valkey_line_leave(c, !rc);
  return rc;
}
