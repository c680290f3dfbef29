/*
 * Counts a line with ZLEXCOUNT, whose cost doesn't depend on the line's length (store/line_count.h).
 */
#include "store/line_count.h"

#include "store/valkey/valkey.h"

/* Begins a command on the index, and puts the bounds of the current line into `low` and `high`. */
static void begin_command(struct valkey_session *c, const char *name, const struct execution *at) {
  struct ff_str key = c->store->names.indexes[INDEX_execution_ready];
  buffer_clear(&c->low);
  buffer_clear(&c->high);
  valkey_range(&(struct record_scan){.index = INDEX_execution_ready, .from = at}, &c->low,
               &c->high);
  valkey_word_c(&c->words, name);
  valkey_word(&c->words, key.ptr, key.len);
}

static enum ff_rc send_command(struct valkey_session *c, const struct valkey_reply **reply,
                               struct ff_error *e) {
  buffer_clear(&c->request);
  valkey_words_flush(&c->words, &c->request);
  enum ff_rc rc = valkey_ask(c->store, c->link.wire, &c->request, &c->scratch, reply, 1, "read", e);
  if (rc) valkey_session_drop(c);
  return rc;
}

static enum ff_rc enter_next_line(struct valkey_session *c, struct line_count *count,
                                  struct arena *arena, struct ff_error *e) {
  static const char *const first_only[] = {"+", "LIMIT", "0", "1"};
  const struct valkey_reply *members = NULL;
  struct ready_line line;
  begin_command(c, "ZRANGEBYLEX", &count->at);
  valkey_word(&c->words, c->high.ptr, c->high.len);
  for (size_t i = 0; i < ARRAY_LEN(first_only); i++) valkey_word_c(&c->words, first_only[i]);
  TRY(send_command(c, &members, e));
  if (!valkey_is(members, VALKEY_ARRAY, 0)) return valkey_strange(c->store, "read", e);
  count->is_done = !members->count;
  if (count->is_done) return FF_OK;
  if (!ready_line_decode(INDEX_execution_ready, valkey_text(members->items[0]), &line))
    return valkey_strange(c->store, "read", e);
  line_count_enter(count, &line, arena);
  return FF_OK;
}

enum ff_rc valkey_count_line(struct store_session *session, struct line_count *count,
                             struct arena *arena, struct ff_error *e) {
  struct valkey_session *c = valkey_session_of(session);
  const struct valkey_reply *number = NULL;
  count->runs = 0;
  if (!store_has_feature(&c->store->base, FEATURE_ready_lines)) return line_count_unavailable(e);
  TRY(valkey_session_ready(c, e));
  arena_reset(&c->scratch);
  TRY(enter_next_line(c, count, arena, e));
  if (count->is_done) return FF_OK;
  begin_command(c, "ZLEXCOUNT", &count->at);
  valkey_word(&c->words, c->low.ptr, c->low.len);
  valkey_word(&c->words, c->high.ptr, c->high.len);
  TRY(send_command(c, &number, e));
  if (!valkey_is(number, VALKEY_INTEGER, 0)) return valkey_strange(c->store, "read", e);
  count->runs = (uint32_t)number->integer;
  return FF_OK;
}
