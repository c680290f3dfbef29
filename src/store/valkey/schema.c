/*
 * The schema in the store: a text that says its format, lists the fields of each kind in the order of their
 * numbers and the indexes with their parts, and a mark, the hash of it, that every apply compares.
 *
 * Fields a newer program has are added at the ends of the lists, so that rows stay as they are, with the shape
 * of their values: who does not know them carries them along. Who finds another mark reads the text again, and
 * goes on if it may (store_fit). Indexes that are lacking are built from the rows.
 *
 * Older engines don't maintain a new index, so it is listed as pending while they may write. `ff schema upgrade` locks
 * them out, rebuilds the index while newer engines keep writing, and only then enables the new format's features.
 */
#include "store/valkey/connection.h"

#include <stdlib.h>

#define OVERFLOW_FIELD "overflow:o" /* the list continues on a line that older releases ignore */
#define FORMAT_ALONE 3 /* the last one whose programs work with no other */

static const struct store_format own = {RECORD_FORMAT, RECORD_OLDEST};
static const char valkey_shapes[] = "nuo"; /* as the schema spells them */

/* ---- as text ---- */

static void append_index(enum index_id index, struct buffer *out) {
  static const char *const whens[] = {"always", "set", "eq", "above", "key"};
  const struct index_info *info = &index_infos[index];
  buffer_printf(out, "index %s %s %s", info->name, record_infos[info->kind].name,
                whens[info->when]);
  if (info->when_field)
    buffer_printf(out, " %s=%u", info->when_field->name, info->when_value);
  for (unsigned i = 0; i < info->part_count; i++)
    buffer_printf(out, " %s%s", info->parts[i].descending ? "-" : "", info->parts[i].field->name);
  buffer_append_char(out, '\n');
}

/* The shape of a field's value in a row. */
static enum valkey_shape shape_of(const struct field *f) {
  if (f->type == FIELD_UUID) return VALKEY_SHAPE_UUID;
  if (f->type == FIELD_TEXT || f->type == FIELD_BYTES) return VALKEY_SHAPE_OCTETS;
  return VALKEY_SHAPE_NUMBER;
}

/* Programs before format 4 know no shapes, but all fields of theirs. */
static void append_schema(const struct valkey_layouts *layouts, struct store_format format,
                          struct buffer *out) {
  buffer_printf(out, "generation %lld\n", (long long)format.format);
  if (format.format > FORMAT_ALONE)
    buffer_printf(out, "oldest %lld\n", (long long)format.oldest);
  for (unsigned k = 0; k < RECORD_KIND_COUNT; k++) {
    const struct valkey_layout *l = &layouts->kinds[k];
    buffer_printf(out, "kind %s", record_infos[k].name);
    for (unsigned n = 0; n < l->field_count; n++) {
      if (n == VALKEY_OVERFLOW)
        buffer_printf(out, " " OVERFLOW_FIELD "\noverflow %s", record_infos[k].name);
      if (l->field_of[n] >= VALKEY_FIELDS_MAX) continue;
      const struct field *f = &record_infos[k].fields[l->field_of[n]];
      buffer_printf(out, " %s", f->name);
      if (field_since(f)) buffer_printf(out, ":%c", valkey_shapes[shape_of(f)]);
    }
    buffer_append_char(out, '\n');
  }
  for (unsigned i = 0; i < INDEX_COUNT; i++)
    if (!index_infos[i].like) append_index((enum index_id)i, out);
}

static void mark_of(struct ff_str schema, char out[17]) {
  snprintf(out, 17, "%016llx", (unsigned long long)hash_fnv1a64(schema.ptr, schema.len));
}

/* ---- layouts ---- */

static bool give_number(struct valkey_layout *l, unsigned position) {
  for (unsigned n = 0; n < l->field_count; n++)
    if (l->field_of[n] == position) return false;
  l->number_of[position] = (uint8_t)l->field_count;
  l->field_of[l->field_count++] = (uint8_t)position;
  return true;
}

/* Numbers for the fields that have none yet. */
static void complete(struct valkey_layouts *layouts) {
  for (unsigned k = 0; k < RECORD_KIND_COUNT; k++) {
    INVARIANT(record_infos[k].field_count <= VALKEY_FIELDS_MAX);
    for (unsigned i = 0; i < record_infos[k].field_count; i++)
      if (field_since(&record_infos[k].fields[i]) < VALKEY_OVERFLOW_FORMAT)
        (void)give_number(&layouts->kinds[k], i);
    for (unsigned i = 0; i < record_infos[k].field_count; i++)
      (void)give_number(&layouts->kinds[k], i);
  }
}

static struct ff_str next_word(struct ff_str *line) {
  const char *space = line->len ? memchr(line->ptr, ' ', line->len) : NULL;
  struct ff_str word = text_of(line->ptr, space ? (size_t)(space - line->ptr) : line->len);
  size_t taken = word.len + (space != NULL);
  *line = text_of(line->ptr + taken, line->len - taken);
  return word;
}

/* What the text says. */
struct stored {
  struct store_format format; /* 0: nothing is stored */
  struct valkey_layouts layouts;
  bool pending[INDEX_COUNT];
  uint64_t usable; /* if any index is pending, the format whose indexes are complete */
};

static void append_stored(const struct stored *stored, struct buffer *out) {
  append_schema(&stored->layouts, stored->format, out);
  if (!stored->usable) return;
  buffer_printf(out, "usable %llu\n", (unsigned long long)stored->usable);
  for (unsigned i = 0; i < INDEX_COUNT; i++)
    if (stored->pending[i]) buffer_printf(out, "pending %s\n", index_infos[i].name);
}

/* Of a schema whose format this program should know. */
static enum ff_rc too_new(const struct valkey_store *s, struct ff_str what, struct ff_error *e) {
  return error_set(e, FF_CODE_schema_too_new,
                   "%s: a newer version wrote the data under prefix {%s} (unknown: %.*s), so this "
                   "version has stopped writing; upgrade FlowFabric",
                   s->target.shown, s->target.prefix, what.len < 64 ? (int)what.len : 64, what.ptr);
}

/* A field that only newer programs know: `name:shape`. */
static bool give_unknown(struct valkey_layout *l, struct ff_str word) {
  const char *shape = word.len > 2 && word.ptr[word.len - 2] == ':'
                          ? strchr(valkey_shapes, word.ptr[word.len - 1])
                          : NULL;
  if (!shape || l->field_count == VALKEY_FIELDS_MAX) return false;
  l->field_of[l->field_count++] = (uint8_t)(VALKEY_FIELDS_MAX + (shape - valkey_shapes));
  return true;
}

static enum ff_rc read_kind(const struct valkey_store *s, struct ff_str line, struct stored *out,
                            struct ff_error *e) {
  bool newer = out->format.format > own.format;
  struct ff_str name = next_word(&line);
  unsigned k = 0;
  while (k < RECORD_KIND_COUNT && !text_equal_c(name, record_infos[k].name)) k++;
  if (k == RECORD_KIND_COUNT) return newer ? FF_OK : too_new(s, name, e);
  struct valkey_layout *l = &out->layouts.kinds[k];
  while (line.len) {
    struct ff_str word = next_word(&line);
    if (text_equal_c(word, OVERFLOW_FIELD)) continue;
    const char *colon = memchr(word.ptr, ':', word.len);
    struct ff_str field = text_of(word.ptr, colon ? (size_t)(colon - word.ptr) : word.len);
    const struct field *f = record_field((enum record_kind)k, field);
    if (!f && newer && give_unknown(l, word)) continue;
    if (!f) return too_new(s, word, e);
    if (!give_number(l, (unsigned)(f - record_infos[k].fields)))
      return error_set(e, FF_CODE_corruption, "%s: the schema under prefix {%s} lists %s twice",
                       s->target.shown, s->target.prefix, f->name);
  }
  return FF_OK;
}

static enum ff_rc read_line(const struct valkey_store *s, struct ff_str line, struct stored *out,
                            struct ff_error *e) {
  struct ff_str word = next_word(&line);
  uint64_t number;
  bool format = text_equal_c(word, "generation");
  if (text_equal_c(word, "kind") || text_equal_c(word, "overflow"))
    return read_kind(s, line, out, e);
  if (text_equal_c(word, "usable") && parse_u64(line, &number)) out->usable = number;
  for (unsigned i = 0; i < INDEX_COUNT && text_equal_c(word, "pending"); i++)
    out->pending[i] |= text_equal_c(line, index_infos[i].name);
  if (!format && !text_equal_c(word, "oldest")) return FF_OK; /* an index: compared as a whole */
  if (!parse_u64(line, &number) || number == 0 || number > INT32_MAX)
    return error_set(e, FF_CODE_corruption, "%s: the schema under prefix {%s} cannot be parsed",
                     s->target.shown, s->target.prefix);
  out->format.oldest = (int64_t)number; /* the format's line comes first */
  if (format) out->format.format = (int64_t)number;
  return FF_OK;
}

static enum ff_rc parse(const struct valkey_store *s, struct ff_str schema, struct stored *out,
                        struct ff_error *e) {
  *out = (struct stored){.format = {0, 0}};
  while (schema.len) {
    const char *end = memchr(schema.ptr, '\n', schema.len);
    struct ff_str line = text_of(schema.ptr, end ? (size_t)(end - schema.ptr) : schema.len);
    schema = text_of(line.ptr + line.len + (end != NULL), schema.len - line.len - (end != NULL));
    TRY(read_line(s, line, out, e));
    /* Of a format that this program cannot work with nothing else need make sense. */
    if (out->format.format > own.format && out->format.oldest > own.format &&
        !text_equal_c(next_word(&line), "generation"))
      return FF_OK;
  }
  return FF_OK;
}

/* ---- what is stored ---- */

static enum ff_rc read_stored(struct valkey_store *s, struct valkey_wire *w, struct arena *arena,
                              struct ff_str *schema, struct ff_error *e) {
  struct buffer request;
  const struct valkey_reply *r;
  buffer_init(&request);
  valkey_command(&request, "GET", s->names.fixed[VALKEY_SCHEMA].ptr, NULL);
  enum ff_rc rc = valkey_ask(s, w, &request, arena, &r, 1, "read the schema", e);
  buffer_fini(&request);
  if (rc) return rc;
  *schema = valkey_is(r, VALKEY_STRING, 0) ? r->text : text_of("", 0);
  return FF_OK;
}

/* Is it what this program would write, but for the numbers? */
static enum store_fit fit_of(const struct stored *stored, struct ff_str text) {
  struct buffer same;
  struct stored completed = *stored;
  if (stored->format.format <= own.format) complete(&completed.layouts);
  buffer_init(&same);
  append_stored(&completed, &same);
  enum store_fit fit = store_fit(own, stored->format, text_equal(buffer_text(&same), text));
  buffer_fini(&same);
  return fit;
}

static enum ff_rc unfit(const struct valkey_store *s, enum store_fit fit,
                        struct store_format stored, struct ff_error *e) {
  char shown[sizeof s->target.shown + VALKEY_PREFIX_MAX + 16];
  snprintf(shown, sizeof shown, "%s, prefix {%s}", s->target.shown, s->target.prefix);
  enum ff_rc rc = store_fit_error(fit, shown, own, stored, e);
  if (!stored.format) error_context(e, "store_is_empty", "true");
  return rc;
}

/* Schema lock held. Others may be in the middle of a row: what they use stays until the store is closed. */
static void adopt(struct valkey_store *s, const struct stored *stored, const char *mark) {
  struct valkey_schema *new = heap_zalloc(sizeof *new);
  new->layouts = stored->layouts;
  memcpy(new->mark, mark, sizeof new->mark);
  new->older = s->schemas;
  s->schemas = new;
  s->base.traits.schema_generation = (int)stored->format.format;
  s->base.traits.raised_format = stored->usable ? (int)stored->usable : (int)stored->format.oldest;
  atomic_store(&s->schema, new);
}

void valkey_schema_fini(struct valkey_store *s) {
  for (struct valkey_schema *at = s->schemas, *older; at; at = older) {
    older = at->older;
    free(at);
  }
}

static enum ff_rc judge(struct valkey_store *s, struct ff_str text, struct ff_error *e) {
  struct stored stored;
  char mark[17];
  mark_of(text, mark);
  if (text.len && strcmp(mark, valkey_schema(s)->mark) == 0) return FF_OK;
  TRY(parse(s, text, &stored, e));
  enum store_fit fit = fit_of(&stored, text);
  /* Rows without the newest fields can be read. */
  bool reads = s->target.read_only && fit == STORE_ADDS && stored.format.format;
  if (fit != STORE_FITS && !reads) return unfit(s, fit, stored.format, e);
  adopt(s, &stored, mark);
  return FF_OK;
}

enum ff_rc valkey_schema_check(struct valkey_store *s, struct valkey_wire *w, struct ff_error *e) {
  struct arena arena;
  struct ff_str text;
  arena_init(&arena);
  enum ff_rc rc = read_stored(s, w, &arena, &text, e);
  pthread_mutex_lock(&s->schema_lock);
  if (!rc) rc = judge(s, text, e);
  pthread_mutex_unlock(&s->schema_lock);
  arena_fini(&arena);
  return rc;
}

enum ff_rc valkey_schema_learn(struct valkey_store *s, struct ff_error *e) {
  struct valkey_wire *w;
  enum ff_rc rc = valkey_connect(s, &w, e);
  if (!rc) rc = valkey_schema_check(s, w, e);
  valkey_wire_close(w);
  return rc;
}

enum ff_rc valkey_row_load(struct valkey_store *s, enum record_kind kind, uint64_t version,
                           struct ff_str body, struct arena *arena, const void **out,
                           struct ff_error *e) {
  const struct valkey_schema *before = valkey_schema(s);
  enum ff_rc rc = valkey_row_decode(&before->layouts, kind, version, body, arena, out, e);
  struct ff_error ignored;
  /* Somebody has just added a field. */
  if (!rc || strcmp(e->field, "row") != 0 || valkey_schema_learn(s, &ignored)) return rc;
  const struct valkey_schema *now = valkey_schema(s);
  return now == before ? rc : valkey_row_decode(&now->layouts, kind, version, body, arena, out, e);
}

/* ---- migrating ---- */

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
  append_index(index, &line);
  lacking = lacking && !has_line(stored, buffer_text(&line));
  buffer_fini(&line);
  return lacking;
}

/* Builds the missing indexes of a store that no older engine shares. The schema first lists them as
 * being built, which stops all writes. *again: the stored schema has changed. */
static enum ff_rc build_indexes(struct valkey_store *s, struct valkey_wire *w, struct ff_str stored,
                                const struct valkey_layouts *layouts, bool *again,
                                struct ff_error *e) {
  char mark[17], next[17], line[80];
  bool begins = false, applied;
  struct buffer schema;
  enum ff_rc rc = FF_OK;
  mark_of(stored, mark);
  buffer_init(&schema);
  buffer_append_text(&schema, stored);
  for (unsigned i = 0; i < INDEX_COUNT && !rc && !*again; i++) {
    if (!lacks(stored, (enum index_id)i)) continue;
    snprintf(line, sizeof line, "building %s\n", index_infos[i].name);
    bool begun = has_line(stored, ff_text(line));
    if (begun) rc = valkey_build(s, w, layouts, mark, (enum index_id)i, again, e);
    else buffer_append_c(&schema, line);
    begins |= !begun;
  }
  if (!rc && !*again && begins) {
    mark_of(buffer_text(&schema), next);
    rc = store_schema(s, w, mark, buffer_text(&schema), next, &applied, e);
    *again = true;
  }
  buffer_fini(&schema);
  return rc;
}

/* Replaces the schema if it still has `mark`, and sets `mark` to that of the new one. */
static enum ff_rc replace_schema(struct valkey_store *s, struct valkey_wire *w,
                                 const struct stored *stored, char mark[17], bool *replaced,
                                 struct ff_error *e) {
  struct buffer text;
  char old[17];
  memcpy(old, mark, sizeof old);
  buffer_init(&text);
  append_stored(stored, &text);
  mark_of(buffer_text(&text), mark);
  enum ff_rc rc = store_schema(s, w, old, buffer_text(&text), mark, replaced, e);
  buffer_fini(&text);
  return rc;
}

static enum ff_rc change(struct valkey_store *s, struct valkey_wire *w, struct ff_str text,
                         struct stored *stored, bool *applied, struct ff_error *e) {
  char mark[17] = "";
  bool again = false, replaced = false;
  stored->format = store_format_after(own, stored->format);
  bool shared = stored->format.oldest < own.format;
  if (!shared) TRY(build_indexes(s, w, text, &stored->layouts, &again, e));
  if (again) return FF_OK;
  for (unsigned i = 0; i < INDEX_COUNT && shared; i++) {
    if (!lacks(text, (enum index_id)i)) continue;
    stored->pending[i] = true;
    if (!stored->usable) stored->usable = (uint64_t)stored->format.oldest;
  }
  complete(&stored->layouts);
  if (text.len) mark_of(text, mark);
  TRY(replace_schema(s, w, stored, mark, &replaced, e));
  *applied |= replaced;
  bool has_built = replaced && text.len && !shared && !stored->usable;
  return has_built ? valkey_build_clean_up(s, w, e) : FF_OK;
}

/* Takes the next of two steps: locking out the older engines, and building the pending indexes. */
static enum ff_rc raise_format(struct valkey_store *s, struct valkey_wire *w, struct ff_str text,
                               struct stored *stored, bool *applied, struct ff_error *e) {
  char mark[17];
  bool replaced = false, has_changed = false;
  mark_of(text, mark);
  if (stored->format.oldest == own.format) {
    for (unsigned i = 0; i < INDEX_COUNT && !has_changed; i++)
      if (stored->pending[i])
        TRY(valkey_build(s, w, &stored->layouts, mark, (enum index_id)i, &has_changed, e));
    stored->usable = 0;
  }
  stored->format.oldest = own.format;
  if (!has_changed) TRY(replace_schema(s, w, stored, mark, &replaced, e));
  *applied |= replaced;
  return FF_OK;
}

static bool should_raise(const struct valkey_store *s, const struct stored *stored) {
  if (!s->upgrades || stored->format.format != own.format) return false;
  bool may_have_shards = feature_is_enabled(FEATURE_shards, (int)stored->format.oldest, false);
  if (s->base.postpones_raise && may_have_shards && stored->format.oldest < own.format)
    return false;
  return stored->format.oldest < own.format || stored->usable;
}

/* One step; *again when there is another, or another program was quicker. */
static enum ff_rc bring_up(struct valkey_store *s, struct valkey_wire *w, bool *applied,
                           bool *again, struct ff_error *e) {
  struct arena arena;
  struct ff_str text;
  struct stored stored;
  enum store_fit fit = STORE_FITS;
  arena_init(&arena);
  *again = false;
  enum ff_rc rc = read_stored(s, w, &arena, &text, e);
  if (!rc) rc = parse(s, text, &stored, e);
  if (!rc) fit = fit_of(&stored, text);
  bool upgrades = s->upgrades && !rc && stored.format.format < own.format;
  if (fit == STORE_WAITS && !upgrades && !s->visitor)
    upgrades = store_can_upgrade_unasked(&s->base, own, stored.format);
  if (rc) {
  } else if (fit == STORE_BEYOND || (fit == STORE_WAITS && !upgrades)) {
    rc = unfit(s, fit, stored.format, e);
  } else if (fit != STORE_FITS || upgrades) {
    rc = change(s, w, text, &stored, applied, e);
    *again = true;
  } else if (should_raise(s, &stored)) {
    rc = raise_format(s, w, text, &stored, applied, e);
    *again = true;
  } else {
    rc = judge(s, text, e);
  }
  arena_fini(&arena);
  return rc;
}

enum ff_rc valkey_schema_migrate(struct valkey_store *s, struct valkey_wire *w, bool *applied,
                                 struct ff_error *e) {
  *applied = false;
  if (s->target.read_only) return valkey_schema_check(s, w, e);
  enum ff_rc rc;
  bool again;
  pthread_mutex_lock(&s->schema_lock);
  do rc = bring_up(s, w, applied, &again, e);
  while (!rc && again);
  bool is_complete = s->base.traits.schema_generation == own.format && store_is_raised(&s->base);
  if (!rc && is_complete && s->upgrades) rc = valkey_build_clean_up(s, w, e);
  pthread_mutex_unlock(&s->schema_lock);
  return rc;
}
