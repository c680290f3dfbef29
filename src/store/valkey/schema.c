/*
 * The schema in the store: a text that says its format, lists the fields of each kind in the order of their
 * numbers and the indexes with their parts, and a mark, the hash of it, that every apply compares.
 *
 * Fields a newer program has are added at the ends of the lists, so that rows stay as they are, with the shape
 * of their values: who does not know them carries them along. Who finds another mark reads the text again, and
 * goes on if it may (store_fit). migrate.c changes the text.
 */
#include "store/valkey/schema.h"

#include <stdlib.h>

#define OVERFLOW_FIELD "overflow:o" /* the list continues on a line that older releases ignore */
#define WIDE_FIELD "wide:o"         /* the same, from VALKEY_WIDE on */
#define FORMAT_ALONE 3 /* the last one whose programs work with no other */

static const char valkey_shapes[] = "nuo"; /* as the schema spells them */

/* ---- as text ---- */

void valkey_schema_append_index(enum index_id index, struct buffer *out) {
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
      if (n == VALKEY_WIDE) buffer_printf(out, " " WIDE_FIELD "\nwide %s", record_infos[k].name);
      if (l->field_of[n] >= VALKEY_FIELDS_MAX) continue;
      const struct field *f = &record_infos[k].fields[l->field_of[n]];
      buffer_printf(out, " %s", f->name);
      if (field_since(f)) buffer_printf(out, ":%c", valkey_shapes[shape_of(f)]);
    }
    buffer_append_char(out, '\n');
  }
  for (unsigned i = 0; i < INDEX_COUNT; i++)
    if (!index_infos[i].like) valkey_schema_append_index((enum index_id)i, out);
}

void valkey_schema_mark(struct ff_str schema, char out[17]) {
  snprintf(out, 17, "%016llx", (unsigned long long)hash_fnv1a64(schema.ptr, schema.len));
}

/* ---- layouts ---- */

static bool give_number(struct valkey_layout *l, unsigned position) {
  for (unsigned n = 0; n < l->field_count; n++)
    if (l->field_of[n] == position) return false;
  l->number_of[position] = (uint16_t)l->field_count;
  l->field_of[l->field_count++] = (uint16_t)position;
  return true;
}

/* Numbers for the fields that have none yet. */
void valkey_number_new_fields(struct valkey_layouts *layouts) {
  for (unsigned k = 0; k < RECORD_KIND_COUNT; k++) {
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

void valkey_schema_format(const struct valkey_stored *stored, struct buffer *out) {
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
  l->field_of[l->field_count++] = (uint16_t)(VALKEY_FIELDS_MAX + (shape - valkey_shapes));
  return true;
}

static enum ff_rc read_kind(const struct valkey_store *s, struct ff_str line,
                            struct valkey_stored *out, struct ff_error *e) {
  bool newer = out->format.format > RECORD_FORMAT;
  struct ff_str name = next_word(&line);
  unsigned k = 0;
  while (k < RECORD_KIND_COUNT && !text_equal_c(name, record_infos[k].name)) k++;
  if (k == RECORD_KIND_COUNT) return newer ? FF_OK : too_new(s, name, e);
  struct valkey_layout *l = &out->layouts.kinds[k];
  while (line.len) {
    struct ff_str word = next_word(&line);
    if (text_equal_c(word, OVERFLOW_FIELD) || text_equal_c(word, WIDE_FIELD)) continue;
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

static enum ff_rc read_line(const struct valkey_store *s, struct ff_str line,
                            struct valkey_stored *out, struct ff_error *e) {
  struct ff_str word = next_word(&line);
  uint64_t number;
  bool format = text_equal_c(word, "generation");
  if (text_equal_c(word, "kind") || text_equal_c(word, "overflow") || text_equal_c(word, "wide"))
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

enum ff_rc valkey_schema_parse(const struct valkey_store *s, struct ff_str schema,
                               struct valkey_stored *out, struct ff_error *e) {
  memset(out, 0, sizeof *out);
  while (schema.len) {
    const char *end = memchr(schema.ptr, '\n', schema.len);
    struct ff_str line = text_of(schema.ptr, end ? (size_t)(end - schema.ptr) : schema.len);
    schema = text_of(line.ptr + line.len + (end != NULL), schema.len - line.len - (end != NULL));
    TRY(read_line(s, line, out, e));
    /* Of a format that this program cannot work with nothing else need make sense. */
    if (out->format.format > RECORD_FORMAT && out->format.oldest > RECORD_FORMAT &&
        !text_equal_c(next_word(&line), "generation"))
      return FF_OK;
  }
  return FF_OK;
}

/* ---- what is stored ---- */

enum ff_rc valkey_schema_read(struct valkey_store *s, struct valkey_wire *w, struct arena *arena,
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
enum store_fit valkey_schema_fit(const struct valkey_stored *stored, struct ff_str text) {
  struct buffer same;
  struct valkey_stored *completed = heap_alloc(sizeof *completed); /* too large for the stack */
  *completed = *stored;
  if (stored->format.format <= RECORD_FORMAT) valkey_number_new_fields(&completed->layouts);
  buffer_init(&same);
  valkey_schema_format(completed, &same);
  free(completed);
  enum store_fit fit =
      store_fit(RECORD_FORMAT, stored->format, text_equal(buffer_text(&same), text));
  buffer_fini(&same);
  return fit;
}

struct valkey_schema_name valkey_schema_name(const struct valkey_store *s) {
  struct valkey_schema_name name;
  snprintf(name.text, sizeof name.text, "%s, prefix {%s}", s->target.shown, s->target.prefix);
  return name;
}

/* Schema lock held. Others may be in the middle of a row: what they use stays until the store is closed. */
static void adopt(struct valkey_store *s, const struct valkey_stored *stored, const char *mark) {
  struct valkey_schema *new = heap_zalloc(sizeof *new);
  new->layouts = stored->layouts;
  memcpy(new->mark, mark, sizeof new->mark);
  new->older = s->schemas;
  s->schemas = new;
  s->base.traits.schema_generation = (int)stored->format.format;
  s->base.traits.raised_format = valkey_raised_format(stored);
  atomic_store(&s->schema, new);
}

void valkey_schema_fini(struct valkey_store *s) {
  for (struct valkey_schema *at = s->schemas, *older; at; at = older) {
    older = at->older;
    free(at);
  }
}

/* A reader can open a server that `ff schema` would reject. */
static void advise_durability_first(const struct valkey_store *s, const char *shown,
                                    struct ff_error *e) {
  if (!e || s->base.traits.durable || s->target.has_wait || s->dev_mode) return;
  snprintf(e->detail, sizeof e->detail,
           "%.60s: the store has not been created yet, and could lose runs in a crash; follow "
           "doc/reference/stores.md#persistence or add ?wait=0 to the URL, then run `ff schema`",
           shown);
}

static enum ff_rc judge(struct valkey_store *s, struct ff_str text, struct ff_error *e) {
  struct valkey_stored stored;
  char mark[17];
  valkey_schema_mark(text, mark);
  if (text.len && strcmp(mark, valkey_schema(s)->mark) == 0) return FF_OK;
  TRY(valkey_schema_parse(s, text, &stored, e));
  enum store_fit fit = valkey_schema_fit(&stored, text);
  /* Rows without the newest fields can be read. */
  bool reads =
      s->target.read_only && fit == STORE_ADDS && stored.format.format >= FIRST_ONLINE_FORMAT;
  struct valkey_schema_name name = valkey_schema_name(s);
  if (fit != STORE_FITS && !reads) {
    enum ff_rc rc = store_fit_error(fit, name.text, stored.format, e);
    if (stored.format.format) return rc;
    advise_durability_first(s, name.text, e);
    error_context(e, "store_is_empty", "true");
    return rc;
  }
  TRY(store_check_still_migrated(&s->base, name.text, valkey_raised_format(&stored), e));
  adopt(s, &stored, mark);
  return FF_OK;
}

void valkey_schema_accept(struct valkey_store *s, const struct valkey_stored *stored,
                          struct ff_str text) {
  char mark[17];
  valkey_schema_mark(text, mark);
  pthread_mutex_lock(&s->schema_lock);
  if (strcmp(mark, valkey_schema(s)->mark) != 0) adopt(s, stored, mark);
  pthread_mutex_unlock(&s->schema_lock);
}

enum ff_rc valkey_schema_check(struct valkey_store *s, struct valkey_wire *w, struct ff_error *e) {
  struct arena arena;
  struct ff_str text;
  arena_init(&arena);
  enum ff_rc rc = valkey_schema_read(s, w, &arena, &text, e);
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
