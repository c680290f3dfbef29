/*
 * Records and rows: binding fields to parameters, reading columns into records.
 *
 * Reading is strict (CV-8): a column of the wrong type, out of range or with an unknown word is
 * corruption that names the kind and the field, never a default.
 */
#include "record/worker_instance.h"
#include "store/sql.h"
#include "store/sqlite/connection.h"

static struct sqlite_layout layouts[RECORD_KIND_COUNT];
static pthread_once_t layouts_once = PTHREAD_ONCE_INIT;

static bool is_text(const struct field *f) {
  return f->type == FIELD_TEXT || f->type == FIELD_BYTES;
}

/* Each name between spaces. usual: an execution that nobody has claimed yet, and what happens to leases; tagged:
 * what tags, a key and an SDK's options add to those, together with the cold column; still: what
 * plain work has at its default whenever nobody is at work on it. */
static const struct {
  enum record_kind kind;
  const char *usual, *tagged, *still;
} plain[] = {
    {RECORD_KIND_execution,
     " partition id lane_id execution_kind creator_identity required_capabilities created_at "
     "payload kind_part lifecycle_phase eligibility_state blocking_reason attempt_state "
     "last_transition_at last_mutation_at ",
     " tags tag_rows key_mark has_policy kind_offer queue_id ",
     " priority ownership_state claim_request_id lease_acquired_at lease_last_renewed_at "
     "lease_expires_at grant_expires_at delay_until execution_deadline_at attempt_timeout_at "
     "result_external tags tag_rows flow_id payload_replaced blocked_on wait_status packed_steps "},
    {RECORD_KIND_event,
     " event_id at partition execution_id execution_created_at lease_event completion revoked_by "
     "lease_id lease_epoch attempt_id attempt_index worker_id worker_instance_id reason "
     "expires_at ",
     " tags tag_key tag_value ", ""},
};

static bool has_name(const char *names, const struct field *f) {
  char word[80];
  snprintf(word, sizeof word, " %s ", f->name);
  return strstr(names, word) != NULL;
}

static void add_bits(struct sqlite_blank *b, const struct field *f) {
  static const uint8_t sizes[] = {
      [FIELD_U8] = 1,    [FIELD_U16] = 2,    [FIELD_U32] = 4, [FIELD_U64] = 8,
      [FIELD_I32] = 4,   [FIELD_I64] = 8,    [FIELD_IDX] = 8, [FIELD_UUID] = 16,
      [FIELD_TEXT] = 16, [FIELD_BYTES] = 16, [FIELD_ENUM] = 1};
  for (unsigned i = 0; i < sizes[f->type]; i++) {
    unsigned word = (f->offset + i) / 8u;
    if (!b->count || b->word[b->count - 1] != word) {
      INVARIANT(b->count < SQLITE_HOT_WORDS);
      b->word[b->count++] = (uint16_t)word;
    }
    ((uint8_t *)&b->bits[b->count - 1])[(f->offset + i) % 8u] = 0xff;
  }
}

static void add_column(struct sqlite_column_list *list, const struct field *f, bool is_listed) {
  if (is_listed) list->fields[list->count++] = f;
  else add_bits(&list->omitted, f);
}

static void layout_plain(const char *usual, const char *tagged, const char *still,
                         struct sqlite_layout *layout) {
  for (unsigned i = 0; i < layout->hot_count; i++) {
    const struct field *f = layout->hot[i];
    bool is_usual = has_name(usual, f);
    add_column(&layout->inserted[SQLITE_COLUMNS_PLAIN], f, is_usual);
    add_column(&layout->inserted[SQLITE_COLUMNS_TAGGED], f, is_usual || has_name(tagged, f));
    if (has_name(still, f)) {
      layout->still[layout->still_count++] = f;
      add_bits(&layout->still_blank, f);
    } else if (!(f->flags & FIELD_FIXED)) {
      layout->moving[layout->moving_count++] = f;
    }
  }
}

/* Are those fields as in a blank record? */
static bool is_blank(const struct sqlite_layout *layout, const struct sqlite_blank *b,
                     const void *record) {
  const uint8_t *blank = layout->blank;
  for (unsigned i = 0; i < b->count; i++) {
    uint64_t is, was;
    memcpy(&is, (const uint8_t *)record + 8 * (size_t)b->word[i], 8);
    memcpy(&was, blank + 8 * (size_t)b->word[i], 8);
    if ((is ^ was) & b->bits[i]) return false;
  }
  return true;
}

enum sqlite_columns sqlite_columns_for(enum record_kind kind, const void *record) {
  const struct sqlite_layout *layout = sqlite_layout(kind);
  for (unsigned i = 0; i < SQLITE_COLUMNS_ALL; i++) {
    const struct sqlite_column_list *list = &layout->inserted[i];
    if (list->count && is_blank(layout, &list->omitted, record) &&
        (list->has_cold || record_cold_is_default(kind, record)))
      return (enum sqlite_columns)i;
  }
  return SQLITE_COLUMNS_ALL;
}

bool sqlite_is_still(enum record_kind kind, const void *record) {
  const struct sqlite_layout *layout = sqlite_layout(kind);
  return layout->still_count && is_blank(layout, &layout->still_blank, record) &&
         record_cold_is_default(kind, record);
}

/* Kept until the process ends. */
static void layout_make(enum record_kind kind, struct sqlite_layout *layout) {
  const struct record_info *info = &record_infos[kind];
  layout->log = info->tag == RECORD_TAG_LOG;
  layout->hot_size = info->size;
  layout->texts = heap_alloc(sizeof *layout->texts * info->field_count);
  for (unsigned i = 0; i < info->field_count; i++) {
    const struct field *f = &info->fields[i];
    bool cold = (f->flags & FIELD_COLD) != 0;
    if (cold && f->offset < layout->hot_size) layout->hot_size = f->offset;
    INVARIANT(cold || (f->offset < layout->hot_size && layout->hot_count < SQLITE_HOT_MAX));
    if (!cold) layout->hot[layout->hot_count++] = f;
    if (!cold) add_column(&layout->inserted[SQLITE_COLUMNS_ALL], f, true);
    if (!cold && !(f->flags & FIELD_FIXED)) layout->open[layout->open_count++] = f;
    if (is_text(f)) layout->texts[layout->text_count++] = f;
    if (is_text(f) && !cold) layout->hot_text_count++;
  }
  for (size_t i = 0; i < ARRAY_LEN(plain); i++)
    if (plain[i].kind == kind)
      layout_plain(plain[i].usual, plain[i].tagged, plain[i].still, layout);
  layout->inserted[SQLITE_COLUMNS_TAGGED].has_cold = info->has_cold;
  layout->inserted[SQLITE_COLUMNS_ALL].has_cold = info->has_cold;
  void *blank = heap_alloc(info->size);
  record_init(kind, blank);
  layout->blank = blank;
  INVARIANT(!layout->log || (info->key_count == 1 && layout->hot[0]->type == FIELD_U64));
}

static void layouts_make(void) {
  for (unsigned kind = 0; kind < RECORD_KIND_COUNT; kind++) {
    layout_make((enum record_kind)kind, &layouts[kind]);
  }
}

const struct sqlite_layout *sqlite_layout(enum record_kind kind) {
  pthread_once(&layouts_once, layouts_make);
  return &layouts[kind];
}

static void bind_null(struct sqlite_prepared *p, int at) {
  if (p->bound[at] == SQLITE_BOUND_NULL) return;
  sqlite3_bind_null(p->st, at);
  p->bound[at] = SQLITE_BOUND_NULL;
}

static void bind_octets(struct sqlite_prepared *p, int at, const struct field *f,
                        const void *where) {
  sqlite3_stmt *st = p->st;
  const struct ff_bytes *octets = where; /* a text has the same layout */
  if (!octets->ptr && !(f->flags & FIELD_KEY)) {
    bind_null(p, at);
    return;
  }
  p->bound[at] = SQLITE_BOUND_OTHER;
  /* An absent key text is stored empty: NULLs would slip through the unique index. */
  if (f->type == FIELD_TEXT)
    sqlite3_bind_text(st, at, octets->ptr ? octets->ptr : "", (int)octets->len, SQLITE_STATIC);
  else if (octets->len == 0) sqlite3_bind_zeroblob(st, at, 0);
  else sqlite3_bind_blob(st, at, octets->ptr, (int)octets->len, SQLITE_STATIC);
}

static void bind_number(struct sqlite_prepared *p, int at, const struct field *f,
                        const void *where) {
  int64_t n = field_number(f, where);
  if ((f->flags & FIELD_OPT) && n == (f->type == FIELD_IDX ? -1 : 0)) {
    bind_null(p, at);
    return;
  }
  if (n == 0 && p->bound[at] == SQLITE_BOUND_ZERO) return;
  sqlite3_bind_int64(p->st, at, n);
  p->bound[at] = n == 0 ? SQLITE_BOUND_ZERO : SQLITE_BOUND_OTHER;
}

static inline void bind(struct sqlite_prepared *p, int at, const struct field *f,
                        const void *record) {
  const void *where = field_at(f, record);
  if (is_text(f)) {
    bind_octets(p, at, f, p->writes_short_rows ? worker_instance_shorten(f, where) : where);
  } else if (f->type != FIELD_UUID) {
    bind_number(p, at, f, where);
  } else if ((f->flags & FIELD_OPT) && uuid_is_nil(*(const struct uuid *)where)) {
    bind_null(p, at);
  } else {
    sqlite3_bind_blob(p->st, at, where, 16, SQLITE_STATIC);
    p->bound[at] = SQLITE_BOUND_OTHER;
  }
}

void sqlite_bind_field(struct sqlite_prepared *p, int at, const struct field *f,
                       const void *record) {
  bind(p, at, f, record);
}

/* Is it at its default, and bound so already? Of most fields that is all there is to find out. */
static inline bool is_bound(const struct sqlite_prepared *p, int at, const struct field *f,
                            const void *record) {
  const void *where = field_at(f, record);
  uint64_t low, high = 0;
  enum sqlite_bound blank = SQLITE_BOUND_NULL;
  if (f->type == FIELD_I64 || f->type == FIELD_U64 || is_text(f)) {
    memcpy(&low, where, 8);
  } else if (f->type == FIELD_UUID) {
    memcpy(&low, where, 8);
    memcpy(&high, (const uint8_t *)where + 8, 8);
  } else if (f->type == FIELD_ENUM || f->type == FIELD_U8) {
    low = *(const uint8_t *)where;
  } else {
    return false;
  }
  if (!(f->flags & FIELD_OPT)) blank = SQLITE_BOUND_ZERO;
  return !(low | high) && p->bound[at] == blank && !(f->flags & FIELD_KEY);
}

int sqlite_bind_fields(struct sqlite_prepared *p, int at, const struct field *const *fields,
                       unsigned count, const void *record) {
  for (unsigned i = 0; i < count; i++, at++)
    if (!is_bound(p, at, fields[i], record)) bind(p, at, fields[i], record);
  return at;
}

static const char *load_text(sqlite3_value *v, const struct field *f, void *at,
                             struct arena *arena) {
  if (sqlite3_value_type(v) != SQLITE_TEXT) return "not a string";
  const char *text = (const char *)sqlite3_value_text(v);
  size_t len = (size_t)sqlite3_value_bytes(v);
  if (len && memchr(text, 0, len)) return "contains a NUL byte";
  if (f->flags & FIELD_KEY && len == 0) *(struct ff_str *)at = TEXT_LIT("");
  else *(struct ff_str *)at = arena_text(arena, text_of(len ? text : "", len));
  worker_instance_restore(f, at);
  return NULL;
}

static const char *load_blob(sqlite3_value *v, const struct field *f, void *at,
                             struct arena *arena) {
  if (sqlite3_value_type(v) != SQLITE_BLOB) return "not a blob";
  const void *blob = sqlite3_value_blob(v);
  size_t len = (size_t)sqlite3_value_bytes(v);
  if (f->type == FIELD_UUID) {
    if (len != 16) return "not 16 bytes";
    memcpy(at, blob, 16);
    return NULL;
  }
  *(struct ff_bytes *)at = arena_bytes(arena, (struct ff_bytes){len ? blob : "", len});
  return NULL;
}

/* NULL when the column was good, else what is wrong with it. The record holds the field's default.
 */
static const char *load_field(sqlite3_value *v, const struct field *f, void *record,
                              struct arena *arena) {
  void *at = (uint8_t *)record + f->offset;
  int type = sqlite3_value_type(v);
  if (type == SQLITE_NULL) {
    if ((f->flags & FIELD_OPT) ||
        ((f->type == FIELD_TEXT || f->type == FIELD_BYTES) && !(f->flags & FIELD_KEY)))
      return NULL;
    return "is NULL";
  }
  if (f->type == FIELD_TEXT) return load_text(v, f, at, arena);
  if (f->type == FIELD_UUID || f->type == FIELD_BYTES) return load_blob(v, f, at, arena);
  if (type != SQLITE_INTEGER) return "not an integer";
  return sql_load_number(f, sqlite3_value_int64(v), at);
}

/* `row` is where an operator finds it: SELECT * FROM <kind> WHERE rowid=<row>. */
static enum ff_rc corrupt(enum record_kind kind, int64_t row, const char *field,
                          const char *problem, struct ff_error *e) {
  enum ff_rc rc = error_field(e, FF_CODE_corruption, field, "%s: %s: %s", record_infos[kind].name,
                              field, problem);
  error_context(e, "row", "%lld", (long long)row);
  return rc;
}

enum ff_rc sqlite_row_load(sqlite3_stmt *st, enum record_kind kind, struct arena *arena,
                           const void **out, struct ff_error *e) {
  const struct sqlite_layout *layout = sqlite_layout(kind);
  void *record = arena_copy(arena, layout->blank, record_infos[kind].size);
  struct record_head *head = record;
  int64_t row = sqlite3_column_int64(st, 0), version = sqlite3_column_int64(st, 1);
  head->store_row = (uint64_t)row;
  if (version <= 0 && !layout->log) return corrupt(kind, row, "version", "out of range", e);
  head->version = (uint64_t)version;
  for (int i = 0; i < layout->hot_count; i++) {
    const char *problem =
        load_field(sqlite3_column_value(st, i + 2), layout->hot[i], record, arena);
    if (problem) return corrupt(kind, row, layout->hot[i]->name, problem, e);
  }
  if (record_infos[kind].has_cold) {
    sqlite3_value *v = sqlite3_column_value(st, layout->hot_count + 2);
    int type = sqlite3_value_type(v);
    if (type != SQLITE_NULL && type != SQLITE_TEXT)
      return corrupt(kind, row, "cold", "not a string", e);
    if (type == SQLITE_TEXT) {
      struct ff_str cold =
          text_of((const char *)sqlite3_value_text(v), (size_t)sqlite3_value_bytes(v));
      const char *bad = "cold";
      if (!record_cold_decode(kind, cold, record, arena, &bad))
        return corrupt(kind, row, bad, "cannot be parsed", e);
    }
  }
  *out = record;
  return FF_OK;
}
