/*
 * Making an index from the rows there are, for a store that was written without it.
 *
 * Every change is an apply that compares the schema's mark. Under the mark given here, every engine that writes rows
 * also maintains the index (migrate.c). A page is added only if its rows haven't changed since they were read, and the
 * same apply saves the progress. The index therefore never has a wrong entry, so an interrupted build can resume and
 * several programs can build at once.
 */
#include "store/valkey/connection.h"
#include "store/own_objects.h"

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
  struct valkey_words compared_keys, expected_headers;
  struct buffer progress_key;
  struct buffer progress; /* the mark, followed by where the next page begins in the index of keys */
  uint32_t page_size;
  bool has_conflict; /* the last change wasn't made, because a compared key had changed */
};

static void put(struct build *b, struct ff_str word) { valkey_word(&b->words, word.ptr, word.len); }

static enum ff_rc ask(struct build *b, const struct valkey_reply **r, struct ff_error *e) {
  return valkey_ask(b->s, b->w, &b->request, &b->arena, r, 1, "build an index", e);
}

static void move_words(struct build *b, struct valkey_words *words) {
  buffer_append_text(&b->words.text, buffer_text(&words->text));
  b->words.count += words->count;
  buffer_clear(&words->text);
  words->count = 0;
}

/* Makes the next change depend on the key still beginning like `value`. */
static void compare_header(struct build *b, struct ff_str key, struct ff_str value) {
  valkey_word(&b->compared_keys, key.ptr, key.len);
  valkey_word(&b->expected_headers, value.len ? value.ptr : "",
              value.len < VALKEY_HEADER ? value.len : VALKEY_HEADER);
}

/* Saves the progress, and runs `command`, if any, on the index with the gathered entries.
 * *again: the mark has changed. */
static enum ff_rc change(struct build *b, const char *command, struct ff_str progress, bool *again,
                         struct ff_error *e) {
  const struct valkey_names *n = &b->s->names;
  const struct valkey_reply *r;
  uint32_t compared = b->compared_keys.count;
  valkey_call(b->s, VALKEY_APPLY, 8 + compared, &b->words);
  put(b, n->fixed[VALKEY_MARK]);
  put(b, n->fixed[VALKEY_LAST]);
  put(b, n->fixed[VALKEY_EVENTS]);
  put(b, n->indexes[INDEX_event_by_execution]);
  put(b, n->fixed[VALKEY_APPLIES]);
  put(b, n->fixed[VALKEY_HEAD]);
  move_words(b, &b->compared_keys);
  put(b, n->indexes[b->index]);
  put(b, buffer_text(&b->progress_key));
  valkey_word_c(&b->words, b->mark);
  valkey_word_c(&b->words, ""); /* no deadline and no events */
  valkey_word_c(&b->words, "0");
  valkey_word_number(&b->words, compared);
  move_words(b, &b->expected_headers);
  if (command) {
    valkey_word_number(&b->words, 2 + b->entries.count);
    valkey_word_c(&b->words, command);
    put(b, n->indexes[b->index]);
    move_words(b, &b->entries);
  }
  valkey_word_number(&b->words, 3);
  put(b, TEXT_LIT("SET"));
  put(b, buffer_text(&b->progress_key));
  put(b, progress);
  buffer_clear(&b->request);
  valkey_words_flush(&b->words, &b->request);
  TRY(ask(b, &r, e));
  const struct valkey_reply *said = valkey_item(r, 0);
  if (!valkey_is(said, VALKEY_INTEGER, 0)) return valkey_strange(b->s, "build an index", e);
  *again = said->integer < 0;
  b->has_conflict = said->integer == 0;
  return FF_OK;
}

/* Loads the progress under this mark. If there is none, it empties the index, whose entries may be stale. */
static enum ff_rc resume_or_begin(struct build *b, bool *again, struct ff_error *e) {
  _Static_assert(VALKEY_HEADER == 16, "the mark is compared as if it were a row's header");
  do {
    const struct valkey_reply *r;
    buffer_clear(&b->request);
    valkey_command(&b->request, "GET", buffer_text(&b->progress_key).ptr, NULL);
    TRY(ask(b, &r, e));
    struct ff_str saved = valkey_text(r);
    buffer_clear(&b->progress);
    if (saved.len > VALKEY_HEADER && memcmp(saved.ptr, b->mark, VALKEY_HEADER) == 0) {
      buffer_append_text(&b->progress, saved);
      return FF_OK;
    }
    buffer_printf(&b->progress, "%s-", b->mark);
    compare_header(b, buffer_text(&b->progress_key), saved);
    TRY(change(b, "DEL", buffer_text(&b->progress), again, e));
  } while (b->has_conflict);
  return FF_OK;
}

/* Members of the index of keys. */
static enum ff_rc read_members(struct build *b, const struct valkey_reply **members,
                               struct ff_error *e) {
  put(b, TEXT_LIT("ZRANGEBYLEX"));
  put(b, b->s->names.indexes[INDEX_WALK(index_infos[b->index].kind)]);
  put(b, text_of(b->progress.ptr + VALKEY_HEADER, b->progress.len - VALKEY_HEADER));
  put(b, TEXT_LIT("+"));
  put(b, TEXT_LIT("LIMIT"));
  put(b, TEXT_LIT("0"));
  valkey_word_number(&b->words, b->page_size);
  buffer_clear(&b->request);
  valkey_words_flush(&b->words, &b->request);
  TRY(ask(b, members, e));
  bool ok = valkey_is(*members, VALKEY_ARRAY, 0);
  for (uint32_t i = 0; ok && i < (*members)->count; i++)
    ok = valkey_text((*members)->items[i]).len > 2;
  return ok ? FF_OK : valkey_strange(b->s, "build an index", e);
}

/* A member is the row's key, followed by its length in two bytes. */
static struct ff_str row_key(struct build *b, const struct valkey_reply *item) {
  struct ff_str member = valkey_text(item);
  buffer_clear(&b->text);
  buffer_append_text(&b->text, b->s->names.kinds[index_infos[b->index].kind]);
  buffer_append(&b->text, member.ptr, member.len - 2);
  return buffer_text(&b->text);
}

static enum ff_rc read_rows(struct build *b, const struct valkey_reply *members,
                            const struct valkey_reply **rows, struct ff_error *e) {
  put(b, TEXT_LIT("MGET"));
  for (uint32_t i = 0; i < members->count; i++) put(b, row_key(b, members->items[i]));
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
  return buffer_text(&b->text);
}

/* Rows without an entry aren't compared, because an engine that gives a row one also adds it. */
static enum ff_rc fill_page(struct build *b, const struct valkey_reply *members, bool *again,
                            struct ff_error *e) {
  const struct valkey_reply *rows;
  TRY(read_rows(b, members, &rows, e));
  for (uint32_t i = 0; i < members->count; i++) {
    struct ff_str row = valkey_text(rows->items[i]), entry = entry_of(b, row);
    if (!entry.len) continue;
    valkey_word(&b->entries, "0", 1);
    valkey_word(&b->entries, entry.ptr, entry.len);
    compare_header(b, row_key(b, members->items[i]), row);
  }
  buffer_clear(&b->text);
  buffer_printf(&b->text, "%s(", b->mark);
  buffer_append_text(&b->text, valkey_text(members->items[members->count - 1]));
  TRY(change(b, b->entries.count ? "ZADD" : NULL, buffer_text(&b->text), again, e));
  if (b->has_conflict) return FF_OK;
  buffer_clear(&b->progress);
  buffer_append_text(&b->progress, buffer_text(&b->text));
  return FF_OK;
}

/* Pages shrink where engines are changing the rows, so that the build still advances. */
static enum ff_rc fill(struct build *b, bool *again, struct ff_error *e) {
  for (b->page_size = PAGE; !*again;) {
    const struct valkey_reply *members;
    arena_reset(&b->arena);
    TRY(read_members(b, &members, e));
    if (!members->count) break;
    TRY(fill_page(b, members, again, e));
    if (b->has_conflict) b->page_size = (members->count + 3) / 4;
    else if (members->count < b->page_size) break;
    else b->page_size = b->page_size < PAGE / 2 ? b->page_size * 2 : PAGE;
  }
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
    if (b->entries.count) TRY(change(b, "ZADD", buffer_text(&b->progress), again, e));
  } while (!*again && r->count == 2 + 2 * PAGE && last);
  return FF_OK;
}

static void append_progress_key(const struct valkey_store *s, enum index_id index,
                                struct buffer *out) {
  buffer_append_text(out, s->names.indexes[index]);
  buffer_append_c(out, "/progress");
}

enum ff_rc valkey_build(struct valkey_store *s, struct valkey_wire *w,
                        const struct valkey_layouts *layouts, const char *mark, enum index_id index,
                        bool *again, struct ff_error *e) {
  if (index == INDEX_event_by_execution)
    return error_set(e, FF_CODE_unavailable,
                     "%s: the event log under prefix {%s} lacks the index %s; run `ff backup` with "
                     "the version that wrote it, then `ff restore` with this version under another "
                     "prefix",
                     s->target.shown, s->target.prefix, index_infos[index].name);
  struct build b = {.s = s, .w = w, .layouts = layouts, .mark = mark, .index = index};
  struct buffer *buffers[] = {&b.request, &b.text, &b.words.text, &b.entries.text,
                              &b.compared_keys.text, &b.expected_headers.text, &b.progress_key,
                              &b.progress};
  for (size_t i = 0; i < ARRAY_LEN(buffers); i++) buffer_init(buffers[i]);
  arena_init(&b.arena);
  *again = false;
  append_progress_key(s, index, &b.progress_key);
  enum ff_rc rc = resume_or_begin(&b, again, e);
  if (!rc && !*again) rc = index_is_rare(index) ? fill_rare(&b, again, e) : fill(&b, again, e);
  for (size_t i = 0; i < ARRAY_LEN(buffers); i++) buffer_fini(buffers[i]);
  arena_fini(&b.arena);
  return rc;
}

enum ff_rc valkey_build_clean_up(struct valkey_store *s, struct valkey_wire *w,
                                 struct ff_error *e) {
  struct valkey_words words = {.count = 0};
  struct buffer key;
  int64_t deleted;
  buffer_init(&words.text);
  buffer_init(&key);
  valkey_word_c(&words, "DEL");
  for (unsigned i = 0; i < INDEX_COUNT; i++) {
    buffer_clear(&key);
    append_progress_key(s, (enum index_id)i, &key);
    valkey_word(&words, key.ptr, key.len);
  }
  for (size_t i = 0; i < ARRAY_LEN(store_retired_indexes); i++) {
    buffer_clear(&key);
    buffer_printf(&key, "{%s}/index/%s", s->target.prefix, store_retired_indexes[i]);
    valkey_word(&words, key.ptr, key.len);
  }
  buffer_fini(&key);
  return valkey_ask_number(s, w, &words, "finish building indexes", &deleted, e);
}
