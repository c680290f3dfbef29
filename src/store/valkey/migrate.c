/*
 * Adds the missing parts of the schema, and raises its format (store/format.h).
 *
 * Each change replaces the schema's text only if its mark is unchanged, so programs can migrate concurrently and any of
 * them resumes an interrupted migration.
 *
 * Older engines don't maintain a new index, so it is listed as pending while they may write. A raise locks them out,
 * rebuilds the index while newer engines keep writing, and only then enables the new format's features.
 */
#include "store/valkey/schema.h"

static enum ff_rc store_schema(struct valkey_store *s, struct valkey_wire *w, const char *old,
                               struct ff_str schema, const char *mark, bool *applied,
                               struct ff_error *e) {
  struct valkey_words words = {.count = 0};
  int64_t stored = 0;
  buffer_init(&words.text);
  valkey_call(s, VALKEY_MIGRATE, 3, &words);
  valkey_word(&words, s->names.fixed[VALKEY_SCHEMA].ptr, s->names.fixed[VALKEY_SCHEMA].len);
  valkey_word(&words, s->names.fixed[VALKEY_MARK].ptr, s->names.fixed[VALKEY_MARK].len);
  valkey_word(&words, s->names.fixed[VALKEY_HEAD].ptr, s->names.fixed[VALKEY_HEAD].len);
  valkey_word_c(&words, old);
  valkey_word(&words, schema.ptr, schema.len);
  valkey_word_c(&words, mark);
  enum ff_rc rc = valkey_ask_number(s, w, &words, "store the schema", &stored, e);
  if (!rc) *applied = stored == 1;
  return rc;
}

static bool has_line(struct ff_str text, struct ff_str line) {
  for (size_t at = 0; at + line.len <= text.len; at++)
    if (memcmp(text.ptr + at, line.ptr, line.len) == 0) return true;
  return false;
}

/* Kinds that the stored schema does not know have no rows. */
static bool lacks(struct ff_str stored, enum index_id index) {
  struct buffer line;
  buffer_init(&line);
  buffer_printf(&line, "kind %s ", record_infos[index_infos[index].kind].name);
  bool lacking = index_is_kept(index) && has_line(stored, buffer_text(&line));
  buffer_clear(&line);
  valkey_schema_append_index(index, &line);
  lacking = lacking && !has_line(stored, buffer_text(&line));
  buffer_fini(&line);
  return lacking;
}

/* Builds the missing indexes up to `format` in a store that no older engine shares. The schema first
 * lists them as being built, which stops all writes. *again: the stored schema has changed. */
static enum ff_rc build_indexes(struct valkey_store *s, struct valkey_wire *w, struct ff_str stored,
                                const struct valkey_layouts *layouts, int64_t format, bool *again,
                                struct ff_error *e) {
  char mark[17], next[17], line[80];
  bool begins = false, applied;
  struct buffer schema;
  enum ff_rc rc = FF_OK;
  valkey_schema_mark(stored, mark);
  buffer_init(&schema);
  buffer_append_text(&schema, stored);
  for (unsigned i = 0; i < INDEX_COUNT && !rc && !*again; i++) {
    if (index_complete_at(i) > format || !lacks(stored, (enum index_id)i)) continue;
    snprintf(line, sizeof line, "building %s\n", index_infos[i].name);
    bool begun = has_line(stored, ff_text(line));
    if (begun) rc = valkey_build(s, w, layouts, mark, (enum index_id)i, again, e);
    else buffer_append_c(&schema, line);
    begins |= !begun;
  }
  if (!rc && !*again && begins) {
    valkey_schema_mark(buffer_text(&schema), next);
    rc = store_schema(s, w, mark, buffer_text(&schema), next, &applied, e);
    *again = true;
  }
  buffer_fini(&schema);
  return rc;
}

/* Replaces the schema if it still has `mark`, and sets `mark` to that of the new one. */
static enum ff_rc replace_schema(struct valkey_store *s, struct valkey_wire *w,
                                 const struct valkey_stored *stored, char mark[17], bool *replaced,
                                 struct ff_error *e) {
  struct buffer text;
  char old[17];
  memcpy(old, mark, sizeof old);
  buffer_init(&text);
  valkey_schema_format(stored, &text);
  valkey_schema_mark(buffer_text(&text), mark);
  enum ff_rc rc = store_schema(s, w, old, buffer_text(&text), mark, replaced, e);
  buffer_fini(&text);
  return rc;
}

static enum ff_rc add_missing(struct valkey_store *s, struct valkey_wire *w, struct ff_str text,
                              struct valkey_stored *stored, bool *applied, struct ff_error *e) {
  char mark[17] = "";
  bool again = false, replaced = false;
  bool is_shared =
      stored->format.format >= FIRST_ONLINE_FORMAT && stored->format.oldest < RECORD_FORMAT;
  stored->format = store_format_after(stored->format);
  int64_t built_format = is_shared ? 0 : stored->format.oldest;
  TRY(build_indexes(s, w, text, &stored->layouts, built_format, &again, e));
  if (again) return FF_OK;
  for (unsigned i = 0; i < INDEX_COUNT; i++) {
    if (index_complete_at(i) <= built_format || !lacks(text, (enum index_id)i)) continue;
    stored->pending[i] = true;
    if (!stored->usable) stored->usable = (uint64_t)stored->format.oldest;
  }
  valkey_number_new_fields(&stored->layouts);
  if (text.len) valkey_schema_mark(text, mark);
  TRY(replace_schema(s, w, stored, mark, &replaced, e));
  *applied |= replaced;
  return replaced && text.len && !is_shared ? valkey_build_clean_up(s, w, e) : FF_OK;
}

/* Builds the pending indexes that every engine maintains by now. *has_changed: the mark has changed. */
static enum ff_rc build_pending(struct valkey_store *s, struct valkey_wire *w, const char *mark,
                                struct valkey_stored *stored, bool *has_changed,
                                struct ff_error *e) {
  stored->usable = 0;
  for (unsigned i = 0; i < INDEX_COUNT && !*has_changed; i++) {
    if (!stored->pending[i]) continue;
    if (index_complete_at(i) > stored->format.oldest) {
      stored->usable = (uint64_t)stored->format.oldest;
      continue;
    }
    TRY(valkey_build(s, w, &stored->layouts, mark, (enum index_id)i, has_changed, e));
    stored->pending[i] = false;
  }
  return FF_OK;
}

/* Takes the next of two steps: locking out the older engines, and building the pending indexes. */
static enum ff_rc raise_format(struct valkey_store *s, struct valkey_wire *w, struct ff_str text,
                               struct valkey_stored *stored, int format, bool *applied,
                               struct ff_error *e) {
  char mark[17];
  bool replaced = false, has_changed = false;
  valkey_schema_mark(text, mark);
  if (stored->format.oldest < format) stored->format.oldest = format;
  else TRY(build_pending(s, w, mark, stored, &has_changed, e));
  if (!has_changed) TRY(replace_schema(s, w, stored, mark, &replaced, e));
  *applied |= replaced;
  return FF_OK;
}

/* Makes the next change. *done: none was left, and this program can work on the schema. */
static enum ff_rc bring_up(struct valkey_store *s, struct valkey_wire *w, struct ff_str text,
                           int raise_to, bool *applied, bool *done, struct ff_error *e) {
  struct valkey_stored stored;
  struct valkey_schema_name name = valkey_schema_name(s);
  TRY(valkey_schema_parse(s, text, &stored, e));
  enum store_fit fit = valkey_schema_fit(&stored, text);
  if (fit == STORE_BEYOND) return store_fit_error(fit, name.text, stored.format, e);
  if (!s->upgrades) TRY(store_check_may_migrate(&s->base, name.text, stored.format, s->visitor, e));
  if (fit == STORE_ADDS || stored.format.format < RECORD_FORMAT)
    return add_missing(s, w, text, &stored, applied, e);
  if (stored.format.format == RECORD_FORMAT && valkey_raised_format(&stored) < raise_to)
    return raise_format(s, w, text, &stored, raise_to, applied, e);
  valkey_schema_accept(s, &stored, text);
  *done = true;
  return FF_OK;
}

static enum ff_rc migrate_fully(struct valkey_store *s, struct valkey_wire *w, int raise_to,
                                bool *applied, struct ff_error *e) {
  enum ff_rc rc = FF_OK;
  for (bool done = false; !rc && !done;) {
    struct arena arena;
    struct ff_str text;
    arena_init(&arena);
    rc = valkey_schema_read(s, w, &arena, &text, e);
    if (!rc) rc = bring_up(s, w, text, raise_to, applied, &done, e);
    arena_fini(&arena);
  }
  return rc;
}

enum ff_rc valkey_schema_migrate(struct valkey_store *s, struct valkey_wire *w, bool *applied,
                                 struct ff_error *e) {
  *applied = false;
  return s->target.read_only ? valkey_schema_check(s, w, e) : migrate_fully(s, w, 0, applied, e);
}

enum ff_rc valkey_raise(struct store *store, int format, bool *applied, struct ff_error *e) {
  struct valkey_store *s = valkey_store_of(store);
  struct valkey_wire *w;
  TRY(valkey_connect(s, &w, e));
  enum ff_rc rc = migrate_fully(s, w, format, applied, e);
  if (!rc && store->traits.schema_generation == RECORD_FORMAT) rc = valkey_build_clean_up(s, w, e);
  valkey_wire_close(w);
  return rc;
}
