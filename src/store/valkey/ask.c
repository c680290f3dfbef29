/*
 * Sends a request on a dedicated connection, and reads all its replies.
 */
#include "store/valkey/connection.h"

enum ff_rc valkey_ask(struct valkey_store *s, struct valkey_wire *w, const struct buffer *request,
                      struct arena *arena, const struct valkey_reply **replies, uint32_t count,
                      const char *doing, struct ff_error *e) {
  if (!valkey_wire_send(w, request->ptr, request->len)) return valkey_lost(s, w, doing, e);
  enum ff_rc rc = FF_OK;
  for (uint32_t i = 0; i < count; i++) {
    replies[i] = valkey_wire_receive(w, arena);
    if (!replies[i]) return valkey_lost(s, w, doing, e);
    if (!rc && replies[i]->type == VALKEY_ERROR) rc = valkey_error(s, replies[i], doing, e);
  }
  return rc;
}

enum ff_rc valkey_ask_number(struct valkey_store *s, struct valkey_wire *w,
                             struct valkey_words *words, const char *doing, int64_t *out,
                             struct ff_error *e) {
  struct buffer request;
  struct arena arena;
  const struct valkey_reply *r;
  buffer_init(&request);
  arena_init(&arena);
  valkey_words_flush(words, &request);
  enum ff_rc rc = valkey_ask(s, w, &request, &arena, &r, 1, doing, e);
  if (!rc && !valkey_is(r, VALKEY_INTEGER, 0)) rc = valkey_strange(s, doing, e);
  if (!rc) *out = r->integer;
  buffer_fini(&words->text);
  buffer_fini(&request);
  arena_fini(&arena);
  return rc;
}
