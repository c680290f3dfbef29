/*
 * Counts a line with ZLEXCOUNT, whose cost doesn't depend on the line's length (store/line_count.h).
 */
#include "store/line_count.h"

#include "store/valkey/valkey.h"

static enum ff_rc begin_command(struct valkey_session *c, const char *name, enum index_id index,
                                struct ff_error *e) {
  struct ff_str key = c->store->names.indexes[index];
  TRY(valkey_session_ready(c, e));
  arena_reset(&c->scratch);
  valkey_word_c(&c->words, name);
  valkey_word(&c->words, key.ptr, key.len);
  return FF_OK;
}

/* Puts the bounds of the scan into `low` and `high`. */
static void set_bounds(struct valkey_session *c, struct record_scan scan) {
  buffer_clear(&c->low);
  buffer_clear(&c->high);
  valkey_range(&scan, &c->low, &c->high);
}

static enum ff_rc send_command(struct valkey_session *c, const struct valkey_reply **reply,
                               struct ff_error *e) {
  buffer_clear(&c->request);
  valkey_words_flush(&c->words, &c->request);
  enum ff_rc rc = valkey_ask(c->store, c->link.wire, &c->request, &c->scratch, reply, 1, "read", e);
  if (rc) valkey_session_drop(c);
  return rc;
}

enum ff_rc valkey_find_line(struct store_session *session, struct line_count *count,
                            struct arena *arena, struct ff_error *e) {
  static const char *const first_only[] = {"+", "LIMIT", "0", "1"};
  struct valkey_session *c = valkey_session_of(session);
  const struct valkey_reply *members = NULL;
  struct ready_line line;
  TRY(begin_command(c, "ZRANGEBYLEX", INDEX_execution_ready, e));
  set_bounds(c, (struct record_scan){.index = INDEX_execution_ready, .from = &count->at});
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
                             struct ff_error *e) {
  struct valkey_session *c = valkey_session_of(session);
  const struct valkey_reply *number = NULL;
  struct execution end = count->at;
  end.created_at = INT64_MAX;
  TRY(begin_command(c, "ZLEXCOUNT", count->index, e));
  set_bounds(c, (struct record_scan){.index = count->index, .from = &count->at, .after = true});
  valkey_word(&c->words, c->low.ptr, c->low.len);
  set_bounds(c, (struct record_scan){
                    .index = count->index, .from = &end, .after = true, .backwards = true});
  valkey_word(&c->words, c->high.ptr, c->high.len);
  TRY(send_command(c, &number, e));
  if (!valkey_is(number, VALKEY_INTEGER, 0)) return valkey_strange(c->store, "read", e);
  count->runs += (uint32_t)number->integer;
  count->is_done = true;
  return FF_OK;
}
