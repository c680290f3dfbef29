/*
 * Keeps an engine from writing to a store that has moved (mark.h).
 *
 * A move cannot see an engine that has no connection, so every new connection checks the marks. Where the server
 * rejects CLIENT, a move may overlook a connected engine too, so every write requires the source's mark to be absent.
 */
#include "store/valkey/connection.h"

void valkey_marks_init(struct valkey_store *s) {
  struct arena arena;
  arena_init(&arena);
  for (unsigned place = 0; place < MARK_PLACES; place++) {
    struct setting key = {.name = ff_text(mark_names[place])};
    buffer_init(&s->mark_keys[place]);
    buffer_append_text(&s->mark_keys[place],
                       valkey_row_key(&s->names, RECORD_KIND_setting, &key, &arena));
  }
  arena_fini(&arena);
}

void valkey_marks_fini(struct valkey_store *s) {
  for (unsigned place = 0; place < MARK_PLACES; place++) buffer_fini(&s->mark_keys[place]);
}

static enum ff_rc check_row(struct valkey_store *s, struct ff_str row, struct arena *arena,
                            struct ff_error *e) {
  const void *record;
  if (row.len < VALKEY_HEADER) return FF_OK;
  struct ff_str body = text_of(row.ptr + VALKEY_HEADER, row.len - VALKEY_HEADER);
  TRY(valkey_row_load(s, RECORD_KIND_setting, 1, body, arena, &record, e));
  return mark_check_value(((const struct setting *)record)->value, s->running, e);
}

/* A migrating slot redirects reads of absent keys. That is not an error here, because the marks are usually absent. */
static bool is_migrating(const struct valkey_reply *r) {
  return r && (valkey_error_is(r, "ASK ") || valkey_error_is(r, "TRYAGAIN"));
}

enum ff_rc valkey_check_marks(struct valkey_store *s, struct valkey_wire *w, struct ff_error *e) {
  const struct valkey_reply *r[MARK_PLACES] = {NULL};
  struct valkey_words words = {.count = 0};
  struct buffer request;
  struct arena arena;
  buffer_init(&words.text);
  buffer_init(&request);
  arena_init(&arena);
  for (unsigned place = 0; place < MARK_PLACES; place++) {
    valkey_word_c(&words, "GET");
    valkey_word(&words, s->mark_keys[place].ptr, s->mark_keys[place].len);
    valkey_words_flush(&words, &request);
  }
  enum ff_rc rc = valkey_ask(s, w, &request, &arena, r, MARK_PLACES, "check for a move", e);
  if (r[MARK_PLACES - 1] && (is_migrating(r[0]) || is_migrating(r[1]))) rc = FF_OK;
  for (unsigned place = 0; place < MARK_PLACES && !rc; place++)
    rc = check_row(s, valkey_text(r[place]), &arena, e);
  if (!rc) atomic_store(&s->running, true);
  buffer_fini(&words.text);
  buffer_fini(&request);
  arena_fini(&arena);
  return rc;
}

const struct buffer *valkey_move_fence(const struct valkey_store *s) {
  return atomic_load(&s->nameless) ? &s->mark_keys[MARK_SOURCE] : NULL;
}
