/*
 * Builds SQL identifiers, column types and defaults, and the keys of advisory locks.
 */
#include "store/postgres/sql.h"

const char *postgres_type(const struct field *f) {
  switch (f->type) {
    case FIELD_U8:
    case FIELD_ENUM: return "int2";
    case FIELD_U16:
    case FIELD_I32: return "int4";
    case FIELD_UUID: return "uuid";
    case FIELD_TEXT: return "text";
    case FIELD_BYTES: return "bytea";
    default: return "int8";
  }
}

void postgres_name(struct buffer *out, const char *name) {
  buffer_append_char(out, '"');
  for (; *name; name++) {
    if (*name == '"') buffer_append_char(out, '"');
    buffer_append_char(out, *name);
  }
  buffer_append_char(out, '"');
}

void postgres_table(struct buffer *out, const char *schema, const char *name, const char *suffix) {
  postgres_name(out, schema);
  buffer_printf(out, ".\"%s%s\"", name, suffix);
}

void postgres_type_name(enum record_kind kind, unsigned type, char out[POSTGRES_NAME_MAX + 1]) {
  unsigned since = postgres_layout(kind)->since;
  int n = snprintf(out, POSTGRES_NAME_MAX + 1, "%s%s", record_infos[kind].name,
                   postgres_shape_types[type]);
  if (since) snprintf(out + n, (size_t)(POSTGRES_NAME_MAX + 1 - n), "_%u", since);
}

bool postgres_default_is_null(const struct field *f) {
  return (f->flags & FIELD_OPT) || f->type == FIELD_TEXT || f->type == FIELD_BYTES;
}

void postgres_default(struct buffer *out, const struct field *f) {
  if (f->type == FIELD_UUID) buffer_append_c(out, "'00000000-0000-0000-0000-000000000000'");
  else buffer_printf(out, "%d", f->type == FIELD_IDX ? -1 : 0);
}

/* A name inside an SQL string. */
static void append_quoted(struct buffer *out, const struct buffer *name) {
  buffer_append_char(out, '\'');
  for (size_t i = 0; i < name->len; i++) {
    if (name->ptr[i] == '\'') buffer_append_char(out, '\'');
    buffer_append_char(out, name->ptr[i]);
  }
  buffer_append_char(out, '\'');
}

void postgres_sequence(const char *schema, const char *sequence, struct buffer *out) {
  struct buffer name;
  buffer_init(&name);
  postgres_table(&name, schema, sequence, "");
  append_quoted(out, &name);
  buffer_append_c(out, "::regclass");
  buffer_fini(&name);
}

void postgres_event_sequence(const char *schema, struct buffer *out) {
  postgres_sequence(schema, "event_id", out);
}

int64_t postgres_lock_key(const char *schema, const char *what) {
  uint64_t of_what = hash_mix64(hash_fnv1a64(what, strlen(what)));
  return (int64_t)hash_mix64(of_what ^ hash_fnv1a64(schema, strlen(schema)));
}

void postgres_columns(struct buffer *out, enum record_kind kind, const char *alias) {
  const struct postgres_layout *l = postgres_layout(kind);
  if (!l->log) buffer_printf(out, "%s.\"version\",", alias);
  for (unsigned i = 0; i < l->hot_count; i++)
    buffer_printf(out, "%s%s.\"%s\"", i ? "," : "", alias, l->hot[i]->name);
  if (l->log) buffer_printf(out, ",%s." POSTGRES_EARLIER_TAGS, alias);
  if (record_infos[kind].has_cold) buffer_printf(out, ",%s.\"cold\"", alias);
}

static void column(struct buffer *out, const char *alias, const char *name) {
  buffer_printf(out, "%s.\"%s\"", alias, name);
}

static void is_default(struct buffer *out, const char *alias, const struct field *f) {
  column(out, alias, f->name);
  if (postgres_default_is_null(f)) buffer_append_c(out, " IS NULL");
  else buffer_append_char(out, '='), postgres_default(out, f);
  buffer_append_c(out, " AND ");
}

void postgres_fresh_columns(struct buffer *out, enum record_kind kind, const char *alias) {
  const struct postgres_layout *l = postgres_layout(kind);
  column(out, alias, "version");
  for (unsigned i = 0; i < l->hot_count; i++)
    if (l->fresh >> i & 1) buffer_append_char(out, ','), column(out, alias, l->hot[i]->name);
  buffer_append_c(out, ",CASE WHEN ");
  for (unsigned i = 0; i < l->hot_count; i++)
    if (!(l->fresh >> i & 1)) is_default(out, alias, l->hot[i]);
  const char *glue = "true THEN NULL ELSE ROW(";
  for (unsigned i = 0; i < l->hot_count; i++) {
    if (l->fresh >> i & 1) continue;
    buffer_append_c(out, glue), column(out, alias, l->hot[i]->name);
    glue = ",";
  }
  buffer_append_c(out, ") END AS rest,");
  column(out, alias, "cold");
}
