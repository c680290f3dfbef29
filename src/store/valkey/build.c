/*
 * Making an index from the rows there are, for a store that was written without it.
 *
 * Every change is an apply that compares the schema's mark. Under the mark given here, every engine that writes rows
 * also maintains the index (schema.c).
 */
#include "store/valkey/connection.h"

enum { PAGE = 1000 }; /* rows of a request; twice as many words must fit Lua's stack */

struct build {
  struct valkey_store *s;
  struct valkey_wire *w;
  const struct valkey_layouts *layouts;
  const char *mark;
  enum index_id index;
  struct arena arena; /* of one page */
  struct buffer request, text;
  struct valkey_words words, entries;
  struct buffer from; /* where the next page begins in the index of keys */
};

static void put(struct build *b, struct ff_str word) { valkey_word(&b->words, word.ptr, word.len); }

static enum ff_rc ask(struct build *b, const struct valkey_reply **r, struct ff_error *e) {
  return valkey_ask(b->s, b->w, &b->request, &b->arena, r, 1, "build an index", e);
}

/* One command on the index with the entries gathered. *again: the mark is another by now. */
static enum ff_rc change(struct build *b, const char *command, bool *again, struct ff_error *e) {
  const struct valkey_names *n = &b->s->names;
  const struct valkey_reply *r;
  valkey_call(b->s, VALKEY_APPLY, 7, &b->words);
  put(b, n->fixed[VALKEY_MARK]);
  put(b, n->fixed[VALKEY_LAST]);
  put(b, n->fixed[VALKEY_EVENTS]);
  put(b, n->indexes[INDEX_event_by_execution]);
  put(b, n->fixed[VALKEY_APPLIES]);
  put(b, n->fixed[VALKEY_HEAD]);
  put(b, n->indexes[b->index]);
  valkey_word_c(&b->words, b->mark);
  valkey_word_c(&b->words, ""); /* at any time; no events, no rows to compare */
  valkey_word_c(&b->words, "0");
  valkey_word_c(&b->words, "0");
  valkey_word_number(&b->words, 2 + b->entries.count);
  valkey_word_c(&b->words, command);
  put(b, n->indexes[b->index]);
  buffer_clear(&b->request);
  valkey_words_begin(&b->words, b->entries.count, &b->request);
  buffer_append_text(&b->request, buffer_text(&b->entries.text));
  buffer_clear(&b->entries.text);
  b->entries.count = 0;
  TRY(ask(b, &r, e));
  const struct valkey_reply *said = valkey_item(r, 0);
  if (!valkey_is(said, VALKEY_INTEGER, 0)) return valkey_strange(b->s, "build an index", e);
  *again = said->integer != 1;
  return FF_OK;
}

/* Members of the index of keys. */
static enum ff_rc read_members(struct build *b, const struct valkey_reply **members,
                               struct ff_error *e) {
  put(b, TEXT_LIT("ZRANGEBYLEX"));
  put(b, b->s->names.indexes[INDEX_WALK(index_infos[b->index].kind)]);
  put(b, buffer_text(&b->from));
  put(b, TEXT_LIT("+"));
  put(b, TEXT_LIT("LIMIT"));
  put(b, TEXT_LIT("0"));
  valkey_word_number(&b->words, PAGE);
  buffer_clear(&b->request);
  valkey_words_flush(&b->words, &b->request);
  TRY(ask(b, members, e));
  bool ok = valkey_is(*members, VALKEY_ARRAY, 0);
  for (uint32_t i = 0; ok && i < (*members)->count; i++)
    ok = valkey_text((*members)->items[i]).len > 2;
  return ok ? FF_OK : valkey_strange(b->s, "build an index", e);
}

/* Their rows: a member is the key and the length of that in two bytes. */
static enum ff_rc read_rows(struct build *b, const struct valkey_reply *members,
                            const struct valkey_reply **rows, struct ff_error *e) {
  put(b, TEXT_LIT("MGET"));
  for (uint32_t i = 0; i < members->count; i++) {
    struct ff_str member = valkey_text(members->items[i]);
    buffer_clear(&b->text);
    buffer_append_text(&b->text, b->s->names.kinds[index_infos[b->index].kind]);
    buffer_append(&b->text, member.ptr, member.len - 2);
    put(b, buffer_text(&b->text));
  }
  buffer_clear(&b->request);
  valkey_words_flush(&b->words, &b->request);
  TRY(ask(b, rows, e));
  if (valkey_is(*rows, VALKEY_ARRAY, members->count)) return FF_OK;
  return valkey_strange(b->s, "build an index", e);
}

/* What does not parse gets no entry: who reads the row is told. */
static struct ff_str entry_of(struct build *b, struct ff_str row) {
  enum record_kind kind = index_infos[b->index].kind;
  const struct ff_str none = TEXT_LIT("");
  struct ff_error why;
  const void *record;
  if (row.len < VALKEY_HEADER) return none;
  struct ff_str body = text_of(row.ptr + VALKEY_HEADER, row.len - VALKEY_HEADER);
  if (valkey_row_decode(b->layouts, kind, 1, body, &b->arena, &record, &why)) return none;
  if (!index_matches(b->index, record)) return none;
  buffer_clear(&b->text);
  valkey_member(b->index, record, &b->text);
  return text_of(arena_copy(&b->arena, b->text.ptr, b->text.len), b->text.len);
}

/* An engine may change a row between our read and our write. It adds the row's new entry itself, but ours is then
 * stale. So each write is followed by another read, and is undone for the rows that no longer agree with it. */
static enum ff_rc fill_page(struct build *b, const struct valkey_reply *members, bool *again,
                            struct ff_error *e) {
  struct ff_str *unsettled = ARENA_ARRAY(&b->arena, struct ff_str, members->count);
  for (unsigned round = 0; !*again; round++) {
    const struct valkey_reply *rows;
    bool adds = round % 2 == 0;
    TRY(read_rows(b, members, &rows, e));
    for (uint32_t i = 0; i < members->count; i++) {
      if (round && !unsettled[i].len) continue;
      struct ff_str entry = entry_of(b, valkey_text(rows->items[i]));
      if (!round) unsettled[i] = entry;
      else if (text_equal(entry, unsettled[i]) != adds) unsettled[i].len = 0;
      if (!unsettled[i].len) continue;
      if (adds) valkey_word(&b->entries, "0", 1);
      valkey_word(&b->entries, unsettled[i].ptr, unsettled[i].len);
    }
    if (!b->entries.count) break;
    TRY(change(b, adds ? "ZADD" : "ZREM", again, e));
  }
  return FF_OK;
}

static enum ff_rc fill(struct build *b, bool *again, struct ff_error *e) {
  const struct valkey_reply *members;
  buffer_append_char(&b->from, '-');
  do {
    arena_reset(&b->arena);
    TRY(read_members(b, &members, e));
    if (!members->count) return FF_OK;
    TRY(fill_page(b, members, again, e));
    buffer_clear(&b->from);
    buffer_append_char(&b->from, '(');
    buffer_append_text(&b->from, valkey_text(members->items[members->count - 1]));
  } while (!*again && members->count == PAGE);
  return FF_OK;
}

/* What does not parse is told of by who reads the log. */
static void add_event(struct build *b, uint64_t id, struct ff_str row) {
  struct ff_str body = valkey_event_body(row);
  struct ff_error why;
  const void *event;
  if (!id || !body.ptr ||
      valkey_row_decode(b->layouts, RECORD_KIND_event, 0, body, &b->arena, &event, &why) ||
      !index_matches(b->index, event))
    return;
  buffer_clear(&b->text);
  valkey_event_tail(&b->text, id);
  valkey_word(&b->entries, "0", 1);
  valkey_word(&b->entries, b->text.ptr, b->text.len);
}

/* The index of rare events, from the log. */
static enum ff_rc fill_rare(struct build *b, bool *again, struct ff_error *e) {
  const struct valkey_reply *r;
  uint64_t last = 0;
  do {
    arena_reset(&b->arena);
    valkey_log_call(b->s, VALKEY_READ_LOG, &b->words);
    valkey_word_number(&b->words, (int64_t)last);
    valkey_word_number(&b->words, PAGE);
    buffer_clear(&b->request);
    valkey_words_flush(&b->words, &b->request);
    TRY(ask(b, &r, e));
    if (!valkey_is(r, VALKEY_ARRAY, 0)) return valkey_strange(b->s, "build an index", e);
    for (uint32_t i = 2; i + 1 < r->count; i += 2) {
      last = valkey_event_id(r->items[i]);
      add_event(b, last, valkey_text(r->items[i + 1]));
    }
    if (b->entries.count) TRY(change(b, "ZADD", again, e));
  } while (!*again && r->count == 2 + 2 * PAGE && last);
  return FF_OK;
}

enum ff_rc valkey_build(struct valkey_store *s, struct valkey_wire *w,
                        const struct valkey_layouts *layouts, const char *mark, enum index_id index,
                        bool empty, bool *again, struct ff_error *e) {
  if (index == INDEX_event_by_execution)
    return error_set(e, FF_CODE_unavailable,
                     "%s: the event log under prefix {%s} lacks the index %s; run `ff backup` with "
                     "the version that wrote it, then `ff restore` with this version under another "
                     "prefix",
                     s->target.shown, s->target.prefix, index_infos[index].name);
  struct build b = {.s = s, .w = w, .layouts = layouts, .mark = mark, .index = index};
  struct buffer *buffers[] = {&b.request, &b.text, &b.words.text, &b.entries.text, &b.from};
  for (size_t i = 0; i < ARRAY_LEN(buffers); i++) buffer_init(buffers[i]);
  arena_init(&b.arena);
  *again = false;
  enum ff_rc rc = empty                  ? change(&b, "DEL", again, e)
                  : index_is_rare(index) ? fill_rare(&b, again, e)
                                         : fill(&b, again, e);
  for (size_t i = 0; i < ARRAY_LEN(buffers); i++) buffer_fini(buffers[i]);
  arena_fini(&b.arena);
  return rc;
}
